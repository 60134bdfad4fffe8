"""Frames the messages from and to the node."""

import os
from collections.abc import Callable
from time import monotonic

READ_BYTES = 64 * 1024
MAX_RESPONSE_DELAY = 0.005  # Seconds after which buffered responses are sent although more requests are waiting.


def serve_pipe(requests: int, responses: int, respond: Callable[[str], str]) -> None:
    """Serves requests until their end. Those that arrive together share a write. `respond` must return ASCII."""
    received = bytearray()
    with open(responses, "w", encoding="ascii") as output:
        while data := os.read(requests, READ_BYTES):
            received += data
            flush_time = monotonic() + MAX_RESPONSE_DELAY
            start = 0
            while (header_end := received.find(b"\n", start)) >= 0:
                end = header_end + 1 + int(received[start:header_end])
                if end >= len(received):
                    break
                response = respond(received[header_end + 1:end].decode())
                output.write(f"{len(response)}\n{response}\n")
                start = end + 1
                if monotonic() > flush_time:
                    output.flush()
                    flush_time = monotonic() + MAX_RESPONSE_DELAY
            output.flush()
            del received[:start]
