"""Parses Server-Sent Events as raftd sends them."""

from collections.abc import Iterator


class Parser:
    """Splits one response into blocks. Only LF ends a line, because values contain other line separators unescaped."""

    def __init__(self) -> None:
        self._line = bytearray()
        self._fields: dict[bytes, bytes] = {}

    def feed(self, chunk: bytes) -> Iterator[dict[bytes, bytes]]:
        """Yields the fields of each block that this chunk completes."""
        *line_ends, rest = chunk.split(b"\n")
        for line_end in line_ends:
            line = bytes(self._line) + line_end
            self._line.clear()
            if line:
                self._add_field(line)
            else:
                fields, self._fields = self._fields, {}
                yield fields
        self._line += rest

    def _add_field(self, line: bytes) -> None:
        name, _, value = line.partition(b":")
        value = value.removeprefix(b" ")
        if name == b"data" and name in self._fields:
            value = self._fields[name] + b"\n" + value
        self._fields[name] = value
