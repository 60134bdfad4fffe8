"""The parsers of events, beside plain models on seeded random input."""

import random
import unittest

from raftd._sse import Parser
from raftd._stream import _parse_data
from raftd._transport import parse_object

STREAM_PARTS = [b"event: put\nid: 1\ndata: {}\n\n", b"event: put\nid: 2\ndata: ", b"event: ", b"event:", b"id: ", b"id", b"data: ", b"data:",
                b"\n", b"\n", b"\n\n", b"\r", b":", b" ", b"x", b"\xff", "\u2028".encode()]
DATA_PARTS = [b'{"a":1}', b'{"a":"', b'"}', b"{", b"}", b"[1]", b",", b" ", b"\n", b"\\", b"\\u00e5", b"\xff", b"\xed\xa0\x80", "😀".encode()]
EMPTY = None, None, None


def parse_by_lines(stream):
    fields = {}
    for line in stream.split(b"\n")[:-1]:
        name, _, value = line.partition(b":")
        fields.setdefault(name, []).append(value.removeprefix(b" "))
        if not line:
            yield fields.get(b"event", [None])[-1], fields.get(b"id", [None])[-1], b"\n".join(fields[b"data"]) if b"data" in fields else None
            fields = {}


class ParserTest(unittest.TestCase):
    def test_blocks_are_those_of_the_lines_in_chunks_of_any_size(self):
        generator = random.Random(1)
        for _ in range(2000):
            stream = b"".join(generator.choices(STREAM_PARTS, k=12))
            size = generator.choice([1, 2, 7, 30, 1000])
            parser = Parser()
            blocks = [block for start in range(0, len(stream), size) for block in parser.feed(stream[start:start + size])]
            self.assertEqual([block for block in blocks if block != EMPTY], [block for block in parse_by_lines(stream) if block != EMPTY], stream)

    def test_data_is_parsed_like_any_response(self):
        generator = random.Random(1)
        for _ in range(3000):
            text = b"".join(generator.choices(DATA_PARTS, k=generator.randrange(4)))
            self.assertEqual(_parse_data(text), parse_object(text), text)
