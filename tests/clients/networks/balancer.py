"""A load balancer that passes on TCP, and so also TLS."""

import contextlib
import socket
import threading

from harness import free_ports
from proxy import shut_down


class Balancer:
    """Sends each new connection to the first port of `targets`, and removes that port unless it is the last."""

    def __init__(self, target: int) -> None:
        self.targets = [target]
        self.port = free_ports(1)[0]
        self._sockets: list[socket.socket] = []
        self._listener = socket.create_server(("127.0.0.1", self.port))
        threading.Thread(target=self._accept, daemon=True).start()

    def disconnect(self) -> None:
        while self._sockets:
            with self._sockets.pop() as end:
                shut_down(end)

    def close(self) -> None:
        with self._listener:
            shut_down(self._listener)
        self.disconnect()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                node = socket.create_connection(("127.0.0.1", self.targets.pop(0) if self.targets[1:] else self.targets[0]))
                self._sockets += [client, node]
                for ends in (client, node), (node, client):
                    threading.Thread(target=copy_bytes, args=ends, daemon=True).start()


def copy_bytes(source: socket.socket, destination: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            destination.sendall(data)
    shut_down(destination)
