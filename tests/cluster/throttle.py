"""A slow network: everything sent to a port passes through here, so many bytes a second on each connection."""

import contextlib
import socket
import threading
import time

PIECE = 16 * 1024


class Throttle:
    """Forwards connections to `target`; `rate` bytes per second towards it on each, None: as fast as it goes.

    It listens at `address`, and `target` is a port of `target_host`."""

    def __init__(self, target, rate=None, address=("127.0.0.1", 0), target_host="127.0.0.1"):
        self.is_open = threading.Event()  # While it is clear, nothing is forwarded.
        self.is_open.set()
        self.target = target
        self.target_host = target_host
        self.rate = rate
        self.forwarded_bytes = 0
        self.listener = socket.socket()
        self.listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.listener.bind(address)
        self.listener.listen(64)
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            try:
                client, _ = self.listener.accept()
            except OSError:
                return
            try:
                server = socket.create_connection((self.target_host, self.target))
            except OSError:
                client.close()
                continue
            for end in (client, server):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self.forward, args=(client, server, True), daemon=True).start()
            threading.Thread(target=self.forward, args=(server, client, False), daemon=True).start()

    def forward(self, source, sink, slow):
        try:
            while True:
                piece = source.recv(PIECE)
                if not piece:
                    break
                if slow and self.rate:
                    time.sleep(len(piece) / self.rate)
                self.is_open.wait()
                self.forwarded_bytes += len(piece)
                sink.sendall(piece)
        except OSError:
            pass
        for end in (source, sink):
            try:
                end.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass
            if not slow:
                end.close()

    def close(self):
        self.is_open.set()
        with contextlib.suppress(OSError):  # Without this, the thread in accept() would keep the port.
            self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
