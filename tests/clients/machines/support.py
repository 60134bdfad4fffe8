"""Runs the programs of both languages, under real nodes or on a pipe."""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from harness import DEADLINE, ROOT, Answer, Cluster, ClusterTest, Node

ENVIRONMENT = {"PYTHONPATH": f"{ROOT}/api/python", "PYTHONHASHSEED": "random"}


@dataclass(frozen=True)
class Language:
    folder: str
    interpreter: str
    suffix: str


PYTHON = Language("python", sys.executable, ".py")
JAVASCRIPT = Language("javascript", "node", ".mjs")


def script(*steps: list[Any]) -> dict[str, Any]:
    """Returns a command or query that makes the probe run these steps."""
    return {"op": "script", "steps": steps}


def edit(path: Path, old: str, new: str) -> None:
    text = path.read_text()
    assert old in text, f"{path} lacks {old}"
    path.write_text(text.replace(old, new))


class Pipe:
    """Plays the node, for orders of messages that a real one cannot be made to send."""

    def __init__(self, command: list[str], log: Path, environment: dict[str, str]) -> None:
        with open(log, "ab") as errors:
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors,
                                            env=os.environ | ENVIRONMENT | {"RAFTD_RESPONSE_PIPE": ""} | environment)

    def send(self, *messages: dict[str, Any]) -> None:
        self.process.stdin.write("".join(f"{len(text)}\n{text}\n" for text in map(json.dumps, messages)).encode())
        self.process.stdin.flush()

    def receive(self) -> Any:
        """Returns the next response, or None if the program has ended."""
        header = self.process.stdout.readline()
        return json.loads(self.process.stdout.read(int(header) + 1)) if header else None

    def call(self, do: str, **members: Any) -> Any:
        self.send({"do": do, **members})
        return self.receive()

    def apply(self, command: dict[str, Any]) -> Any:
        return self.call("apply", index=1, time_ms=0, utc_ms=0, seed="0" * 32, command=command)

    def close(self) -> None:
        self.process.kill()
        self.process.communicate(timeout=DEADLINE)


class MachineTest(ClusterTest):
    """Each test has its own copy of the language's programs in `folder`, and may edit it."""

    language: Language

    def setUp(self) -> None:
        self.folder = self.copy_programs()

    def copy_programs(self) -> Path:
        folder = Path(tempfile.mkdtemp(prefix="raftd-machine-"))
        self.addCleanup(shutil.rmtree, folder)
        shutil.copytree(Path(__file__).parent / self.language.folder, folder, dirs_exist_ok=True)
        shutil.copytree(f"{ROOT}/api/javascript", folder / "node_modules/raftd-client")
        return folder

    def get_path(self, name: str) -> Path:
        return self.folder / (name + self.language.suffix)

    def set_constants(self, program: str, **constants: int) -> None:
        """Replaces the program atomically, because a node may start it at any time."""
        text, draft = self.get_path(program).read_text(), self.get_path("draft")
        for name, value in constants.items():
            text = re.sub(rf"{name} = \d+", f"{name} = {value}", text)
        draft.write_text(text)
        draft.replace(self.get_path(program))

    def get_command(self, name: str = "probe") -> list[str]:
        return [self.language.interpreter, str(self.get_path(name))]

    def make_cluster(self, count: int, *options: str, program: str = "probe", **settings: Any) -> Cluster:
        machine = "exec:" + shlex.join(self.get_command(program))
        return self.cluster(count, extra=["--machine", machine, *options], environment=ENVIRONMENT, **settings)

    def start_node(self, *options: str) -> Node:
        return self.make_cluster(1, *options).start().nodes[0]

    def open_pipe(self, **environment: str) -> tuple[Pipe, Any]:
        """Starts the probe. Returns it with its response to hello."""
        pipe = Pipe(self.get_command(), self.folder / "log", environment)
        self.addCleanup(pipe.close)
        return pipe, pipe.call("hello", version=1)

    def get_result(self, response: Answer) -> Any:
        self.assertEqual(response.status, 200, response)
        return response.json()["result"]

    def get_refusal(self, response: Answer) -> str:
        self.assertEqual(response.status, 422, response)
        return response.json()["detail"]

    def write(self, node: Node, *steps: list[Any]) -> list[Any]:
        return self.get_result(node.propose(script(*steps)))

    def read(self, node: Node, *steps: list[Any]) -> list[Any]:
        return self.get_result(node.query(script(*steps)))
