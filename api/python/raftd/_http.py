"""One request and its response in HTTP/1.1. The standard library's client cannot run on asyncio."""

import re
import time
from collections.abc import Mapping
from contextlib import suppress

from ._connection import Connection

MAX_LINE = 65536
MAX_FIELDS = 200


class Exchange:
    """Raises OSError if the response is invalid or incomplete, after `silence` seconds without a byte, and at the `deadline`."""

    def __init__(self, connection: Connection, silence: float, deadline: float) -> None:
        self.silence = silence
        self.deadline = deadline
        self.status = 0
        self.reason = ""
        self.headers: dict[str, str] = {}  # The names are in lower case.
        self._connection = connection
        self._buffer = bytearray()
        self._chunked = False
        self._left: int | None = None  # Unread bytes of the body or its present chunk. None if the connection's end delimits it.
        self._keep_alive = False

    async def send_request(self, target: str, headers: Mapping[str, str], body: bytes | None, deadline: float) -> None:
        """Sends a POST, or a GET if there is no body."""
        node = self._connection.node
        fields = {"Host": node.authority, "Accept-Encoding": "identity", **headers}
        if body is not None:
            fields["Content-Length"] = str(len(body))
        head = f"{'GET' if body is None else 'POST'} {node.path}{target} HTTP/1.1\r\n"
        head += "".join(f"{name}: {value}\r\n" for name, value in fields.items())
        self._connection.idle = False
        # If an abandoned write arrived after its idempotency key had expired, it would be applied again.
        self._connection.set_reset_on_close(True)
        # A node or proxy may reject a large body and close the connection without reading it. Its response has the reason.
        with suppress(ConnectionError):
            await self._connection.send(head.encode("latin-1") + b"\r\n" + (body or b""), deadline)

    async def wait_response(self, deadline: float) -> bool:
        """Returns True once the response has begun or the connection has ended, and False at this deadline."""
        try:
            with suppress(ConnectionResetError):
                if not self._buffer:
                    self._buffer += await self._connection.receive(deadline)
        except TimeoutError:
            return False
        return True

    async def begin_response(self, deadline: float) -> None:
        """Reads the head of the response, which must begin by this deadline."""
        if not await self.wait_response(deadline):
            raise TimeoutError("timed out")
        if not self._buffer:
            hint = "" if self._connection.node.tls else "; if the node uses TLS, its URL must begin with https://"
            raise ConnectionError(f"the connection was closed without a response{hint}")
        while self.status < 200:
            await self._read_head()
        self._connection.set_reset_on_close(False)

    async def read_chunk(self) -> bytes:
        """Returns the next bytes of the body, or none at its end."""
        if self._chunked and not self._left:
            await self._begin_chunk()
        if self._left == 0:
            return b""
        if not self._buffer:
            await self._fill_buffer(may_end=self._left is None)
        chunk = bytes(self._buffer[:self._left])
        del self._buffer[:len(chunk)]
        if self._left is not None:
            self._left -= len(chunk)
        return chunk

    async def read_body(self) -> bytes:
        chunks = []
        while chunk := await self.read_chunk():
            chunks.append(chunk)
        if not chunks and self._left is None:  # The outcome of a write may be in the missing body.
            raise ConnectionError("the response is incomplete")
        self._connection.idle = self._keep_alive and self._left == 0 and not self._buffer
        return b"".join(chunks)

    async def _read_head(self) -> None:
        version, status, self.reason = _parse(r"HTTP/(1\.[01]) +([0-9]{3}) ?(.*)", await self._read_line()).groups()
        self.status = int(status)
        self.headers = await self._read_fields()
        self._keep_alive = version == "1.1" and "close" not in self.headers.get("connection", "").lower()
        self._chunked = self.headers.get("transfer-encoding", "").lower() == "chunked"
        length = "0" if self.status in (204, 304) else self.headers.get("content-length")
        self._left = None if self._chunked or length is None else int(_parse("[0-9]{1,18}", length)[0])

    async def _read_fields(self) -> dict[str, str]:
        fields: dict[str, str] = {}
        for _ in range(MAX_FIELDS):
            if not (line := await self._read_line()):
                return fields
            name, _separator, value = line.partition(":")
            fields.setdefault(name.lower(), value.strip())
        raise ConnectionError("the response has too many headers")

    async def _begin_chunk(self) -> None:
        if self._left == 0:  # An empty line follows the previous chunk.
            _parse("", await self._read_line())
        self._left = int(_parse("([0-9a-fA-F]{1,16}) *(;.*)?", await self._read_line())[1], 16)
        if self._left == 0:
            self._chunked = False
            await self._read_fields()

    async def _read_line(self) -> str:
        while (end := self._buffer.find(b"\n")) < 0:
            if len(self._buffer) > MAX_LINE:
                raise ConnectionError("a line of the response is too long")
            await self._fill_buffer(may_end=False)
        line = self._buffer[:end].decode("latin-1")
        del self._buffer[:end + 1]
        return line.removesuffix("\r")

    async def _fill_buffer(self, *, may_end: bool) -> None:
        data = await self._connection.receive(min(time.monotonic() + self.silence, self.deadline))
        if not data and not may_end:
            raise ConnectionError("the response is incomplete")
        self._buffer += data


def _parse(pattern: str, text: str) -> re.Match[str]:
    if match := re.fullmatch(pattern, text):
        return match
    raise ConnectionError("the response is not valid HTTP/1.1")
