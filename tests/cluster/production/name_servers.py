"""Two name servers for the sandbox, which resolve nodeN and can be slow, lossy or dead."""

import contextlib
import pathlib
import random
import socket
import struct
import threading
from typing import Iterator, NamedTuple

import network

ADDRESSES = ("10.77.0.251", "10.77.0.252")
HEADER_BYTES = 12
TYPE_A = b"\0\1\0\1"  # With the class IN.
FOUND, NO_SUCH_NAME = 0x8180, 0x8183


class Condition(NamedTuple):
    delay: float = 0.0  # Seconds until a response.
    loss: float = 0.0   # The share of queries without a response.


# The conditions of the first and the second server.
NAME_FAULTS = {
    "healthy": (Condition(), Condition()),
    "slow": (Condition(delay=3), Condition(delay=3)),
    "lossy": (Condition(loss=0.5), Condition(loss=0.5)),
    "first-dead": (Condition(loss=1), Condition()),
    "dead": (Condition(loss=1), Condition(loss=1)),
}


class NameServers:
    def __init__(self, directory: pathlib.Path, hosts: dict[str, str]) -> None:
        self.hosts = hosts
        self.conditions = NAME_FAULTS["healthy"]
        files = {"resolv.conf": "".join(f"nameserver {address}\n" for address in ADDRESSES),
                 "hosts": "127.0.0.1 localhost\n",
                 "nsswitch.conf": "hosts: files dns\n"}
        for name, text in files.items():
            (directory / name).write_text(text, encoding="ascii")
            network.shell("mount", "--bind", directory / name, f"/etc/{name}")
        for place, address in enumerate(ADDRESSES):
            network.shell("ip", "address", "add", f"{address}/24", "dev", "bridge")
            server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            server.bind((address, 53))
            threading.Thread(target=self.serve, args=(server, place), daemon=True).start()

    @contextlib.contextmanager
    def inject(self, fault: str) -> Iterator[None]:
        self.conditions = NAME_FAULTS[fault]
        try:
            yield
        finally:
            self.conditions = NAME_FAULTS["healthy"]

    def serve(self, server: socket.socket, place: int) -> None:
        while True:
            query, sender = server.recvfrom(512)
            condition = self.conditions[place]
            if random.random() >= condition.loss:
                timer = threading.Timer(condition.delay, server.sendto, (self.make_response(query), sender))
                timer.start()

    def make_response(self, query: bytes) -> bytes:
        """Returns the response to a query for one name (RFC 1035, 4.1)."""
        name_end = query.index(0, HEADER_BYTES)
        section = query[HEADER_BYTES:name_end + 1 + len(TYPE_A)]
        address = self.hosts.get(query[HEADER_BYTES + 1:name_end].decode("ascii"))
        record = b""
        if address and section.endswith(TYPE_A):
            record = struct.pack(">H4sIH4s", 0xC000 | HEADER_BYTES, TYPE_A, 60, 4, socket.inet_aton(address))
        return query[:2] + struct.pack(">5H", FOUND if address else NO_SUCH_NAME, 1, bool(record), 0, 0) + section + record
