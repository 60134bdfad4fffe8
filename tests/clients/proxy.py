"""An HTTP proxy in front of one node. It records requests, and injects faults."""

import contextlib
import dataclasses
import http.client
import json
import socket
import threading
import time
import urllib.parse

UPLOAD_CHUNK = 8192  # Bytes of a request that take one turn on a slow link.


@dataclasses.dataclass
class Fault:
    """What happens to the next `times` requests whose head or body contains `match`. With times=None, to all of them."""

    match: str = ""
    times: int | None = 1
    hold: bool = False  # The request waits in the proxy until the faults are cleared.
    delay: float = 0  # The request waits in the proxy for so many seconds.
    forward: bool = True  # If false, the node never gets the request. Without `status`, the connection is then closed.
    cut_after: int | None = None  # Closes the connection after so many bytes of the response, including its head.
    stall_after: int | None = None  # Passes on so many bytes of the response, and then stays silent.
    rate: int | None = None  # Passes on the response at so many bytes a second.
    upload_rate: int | None = None  # The requests share a link of so many bytes a second. One that its client abandons is lost.
    status: int | None = None  # Replaces the response. `body` is text, or any other JSON.
    headers: dict = dataclasses.field(default_factory=dict)
    body: object = ""

    def response(self):
        body = (self.body if isinstance(self.body, str) else json.dumps(self.body)).encode()
        headers = {"Content-Length": len(body), "Connection": "close", **self.headers}
        lines = [f"HTTP/1.1 {self.status} Injected", *(f"{name}: {value}" for name, value in headers.items()), "", ""]
        return ("\r\n".join(lines).encode() + body)[:self.cut_after]


def problem(status: int, code: str, outcome: str = "rejected", **fault: object) -> dict:
    """Returns the arguments of a Fault that responds with an error of raftd. Only one with an unknown outcome reaches the node."""
    return {"status": status, "body": {"code": code, "detail": "injected", "outcome": outcome}, "forward": outcome == "unknown", **fault}


class Proxy:
    def __init__(self, port, target, record=True, host="127.0.0.1"):
        self.port, self.target, self.record = port, target, record
        self.url = f"http://{host}:{port}"
        self.link_busy_until = 0.0  # When the slow link has carried the chunks that wait for it.
        self.changed = threading.Condition()
        self.faults, self.requests, self.connections = [], [], set()
        self.listener = socket.create_server((host, port))
        threading.Thread(target=self.accept, daemon=True).start()

    def add(self, fault):
        with self.changed:
            self.faults.append(fault)

    def clear(self):
        with self.changed:
            for fault in self.faults:
                fault.hold = False
            self.faults.clear()
            self.changed.notify_all()

    def disconnect(self):
        for connection in list(self.connections):
            connection.shut_down()

    def silence(self):
        for connection in list(self.connections):
            connection.fault = Fault(stall_after=0)

    def close(self):
        shut_down(self.listener)
        self.listener.close()
        self.disconnect()
        self.clear()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=Connection(self, *self.listener.accept()).run, daemon=True).start()

    def admit(self, request):
        """Returns the fault for a request, after any wait."""
        with self.changed:
            for fault in self.faults:
                if fault.times != 0 and fault.match.encode() in request:
                    fault.times = fault.times and fault.times - 1
                    self.changed.wait_for(lambda: not fault.hold)
                    return fault
        return Fault()

    def occupy_link(self, seconds: float) -> None:
        """Returns after the link has carried the earlier chunks, and then one that takes so long."""
        with self.changed:
            end = self.link_busy_until = max(self.link_busy_until, time.monotonic()) + seconds
        time.sleep(max(0, end - time.monotonic()))


class Connection:
    def __init__(self, proxy, client, address):
        self.port = address[1]
        self.proxy, self.client, self.node = proxy, client, socket.socket()
        self.fault, self.passed = Fault(), 0
        for end in (self.client, self.node):
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def shut_down(self):
        shut_down(self.client)
        shut_down(self.node)

    def run(self):
        self.proxy.connections.add(self)
        responses = threading.Thread(target=self.pass_responses, daemon=True)
        with self.client, self.node, self.client.makefile("rb") as reader:
            with contextlib.suppress(OSError, ValueError, http.client.HTTPException):
                self.node.connect(("127.0.0.1", self.proxy.target))
                responses.start()
                self.pass_requests(reader)
            self.shut_down()
            if responses.is_alive():
                responses.join()
            self.proxy.connections.discard(self)

    def read_request(self, reader):
        lines = []
        while line := reader.readline().rstrip():
            lines.append(line.decode("latin-1"))
        if not lines:
            return None
        headers = {name.lower(): value.strip() for name, _, value in (line.partition(":") for line in lines[1:])}
        body = reader.read(int(headers.get("content-length", 0)))
        if self.proxy.record:
            method, path, _ = lines[0].split(" ")
            self.proxy.requests.append({"method": method, "path": path, "headers": headers, "body": body.decode(errors="replace"),
                                        "parameters": dict(urllib.parse.parse_qsl(path.partition("?")[2])),
                                        "time": time.monotonic(), "port": self.port})
        return "\r\n".join([*lines, "", ""]).encode("latin-1") + body

    def pass_requests(self, reader):
        while request := self.read_request(reader):
            self.fault, self.passed = self.proxy.admit(request), 0
            if self.fault.delay:
                time.sleep(self.fault.delay)
            if self.fault.upload_rate and not self.upload(len(request), self.fault.upload_rate):
                return
            if not self.fault.forward:
                if self.fault.status:
                    self.send_at_rate(self.fault.response(), self.fault.rate)
                return
            self.node.sendall(request)

    def upload(self, size: int, rate: int) -> bool:
        """Takes as long as a request on the slow link. Returns False as soon as the client has hung up."""
        for offset in range(0, size, UPLOAD_CHUNK):
            self.proxy.occupy_link(min(UPLOAD_CHUNK, size - offset) / rate)
            with contextlib.suppress(BlockingIOError):
                if not self.client.recv(1, socket.MSG_PEEK | socket.MSG_DONTWAIT):
                    return False
        return True

    def send_at_rate(self, data: bytes, rate: int | None) -> None:
        while rate and len(data) > rate // 10:
            self.client.sendall(data[:rate // 10])
            data = data[rate // 10:]
            time.sleep(0.1)
        self.client.sendall(data)

    def pass_responses(self):
        with contextlib.suppress(OSError):
            while data := self.node.recv(65536):
                fault, passed = self.fault, self.passed
                if fault.status:
                    self.send_at_rate(fault.response(), fault.rate)
                    break
                self.passed += len(data)
                limit = fault.stall_after if fault.cut_after is None else fault.cut_after
                self.send_at_rate(data if limit is None else data[:max(0, limit - passed)], fault.rate)
                if fault.cut_after is not None and passed + len(data) >= limit:
                    break
        if self.fault.stall_after is None:
            self.shut_down()


def shut_down(end):
    with contextlib.suppress(OSError):
        end.shutdown(socket.SHUT_RDWR)
