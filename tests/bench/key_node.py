"""One node with keys, and the interfaces through which the rows of BENCH=wide call it."""

import itertools
import json
import os
import subprocess
import sys
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import Any

from bench import Client
from servers import Raftd

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "api/python"))

import raftd  # noqa: E402

KEYS_PER_WRITE = 1000


class KeyNode:
    def __init__(self, port: int, token: str | None, stack: ExitStack) -> None:
        self.port, self.token = port, token
        self.url = f"http://127.0.0.1:{port}"
        self.http = stack.enter_context(closing(Client(port)))
        self.python = stack.enter_context(raftd.Client(self.url, token=token))

    def request(self, method: str, path: str, body: str | None = None, token: str | None = None) -> bytes:
        """Returns the body of the response, which must be a success."""
        token = token or self.token
        response = self.http.ask(method, path, body, {"Authorization": f"Bearer {token}"} if token else {})
        assert response.status in (200, 201), response
        return bytes(response.body)

    def propose(self, command: object) -> Any:
        return json.loads(self.request("POST", "/v1/propose", json.dumps(command)))

    def write(self, pairs: Iterable[tuple[str, object]]) -> None:
        steps = ({"op": "set", "key": key, "value": value} for key, value in pairs)
        while part := list(itertools.islice(steps, KEYS_PER_WRITE)):
            self.propose({"op": "txn", "then": part})

    def raftctl(self, *arguments: str | Path, text: str = "", lines: int | None = None) -> str:
        """Sends `text` as the input. Returns the output, which must have so many lines."""
        environment = {**os.environ, "RAFTCTL_ENDPOINTS": self.url, **({"RAFTCTL_TOKEN": self.token} if self.token else {})}
        result = subprocess.run([Path(os.environ["RAFTD"]).with_name("raftctl"), *arguments], env=environment, input=text,
                                capture_output=True, text=True, check=False)
        assert result.returncode == 0, result.stderr
        assert lines is None or result.stdout.count("\n") == lines, (arguments, result.stdout[:1000])
        return result.stdout


@contextmanager
def start_node(**credentials: str) -> Iterator[KeyNode]:
    """The node takes no snapshots, which would delay one side of a round."""
    with ExitStack() as stack:
        server = Raftd(1, keep_log=True, **credentials)
        stack.callback(server.stop)
        yield KeyNode(server.start().ports()[0], credentials.get("token"), stack)
