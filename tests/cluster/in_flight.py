"""Requests that one thread sends in a known order, and whose responses it reads later."""

from harness import DEADLINE, Answer, Node

NDJSON = {"Content-Type": "application/x-ndjson"}


class Request:
    """Is sent at once, on a connection of its own."""

    def __init__(self, node: Node, method: str, path: str, body: str | None = None, headers: dict[str, str] | None = None) -> None:
        self.connection = node.make_client(node.port, 2 * DEADLINE, node.host).connection
        self.connection.request(method, path, body, {**node.headers, **(headers or {})})

    def receive(self) -> Answer:
        try:
            return Answer(self.connection.getresponse())
        finally:
            self.connection.close()

    def receive_event(self) -> bytes:
        """Returns the first event of a stream, or the body of an error."""
        try:
            event = b""
            for line in self.connection.getresponse():
                event += line
                if line.startswith(b"data: "):
                    break
            return event
        finally:
            self.connection.close()


def wait_received(*nodes: Node) -> None:
    """Waits until each node in turn has read the requests that were sent to it, and has forwarded what it can."""
    for node in nodes:
        node.ask("GET", "/livez")
        node.settle()
