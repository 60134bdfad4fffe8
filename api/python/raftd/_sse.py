"""Parses Server-Sent Events as raftd sends them."""

import re
from collections.abc import Iterator

Block = tuple[bytes | None, bytes | None, bytes | None]  # The fields `event`, `id` and `data`.

# Matches the three fields in a node's order, which is several times as fast as a loop over them, or else the lines of any block.
_BLOCK = re.compile(rb"event: (.+)\nid: (.*)\ndata: (.*)\n\n|((?:.+\n)*)\n")


class Parser:
    """Splits one response into blocks. Only LF ends a line, because values contain other line separators unescaped."""

    def __init__(self) -> None:
        self._buffer = bytearray()

    def feed(self, chunk: bytes) -> Iterator[Block]:
        """Yields each block that this chunk completes."""
        searched = max(len(self._buffer) - 1, 0)
        self._buffer += chunk
        if (last := self._buffer.rfind(b"\n\n", searched)) < 0:
            return
        blocks = _BLOCK.findall(bytes(self._buffer), 0, last + 2)
        del self._buffer[:last + 2]
        for name, event_id, data, lines in blocks:
            yield (name, event_id, data) if name else _parse_lines(lines)


def _parse_lines(lines: bytes) -> Block:
    fields: dict[bytes, bytes] = {}
    for line in lines.split(b"\n"):
        name, _, value = line.partition(b":")
        value = value.removeprefix(b" ")
        if name == b"data" and name in fields:
            value = fields[name] + b"\n" + value
        fields[name] = value
    return fields.get(b"event"), fields.get(b"id"), fields.get(b"data")
