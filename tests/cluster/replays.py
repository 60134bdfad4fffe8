"""Runs `raftd replay` on the data directory of a node."""

import json
import pathlib
import subprocess
from typing import Any

from harness import DEADLINE, RAFTD, Node


def run_replay(node: Node, *options: object, **popen: Any) -> subprocess.CompletedProcess[str]:
    return subprocess.run([RAFTD, "replay", "--data-dir", node.directory, *map(str, options)], text=True, timeout=DEADLINE, check=False,
                          **{"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **popen})


def list_commands(node: Node, *options: object) -> dict[int, Any]:
    """Returns the lines by index."""
    result = run_replay(node, *options)
    assert result.returncode == 0, result.stderr
    return {line["index"]: line for line in map(json.loads, result.stdout.splitlines())}


def replay_state(node: Node, index: int, *options: object) -> bytes:
    """Returns the backup of a replay that gives no warning."""
    path = pathlib.Path(node.directory + ".replayed")
    result = run_replay(node, "--until", index, "--output", path, *options)
    assert (result.returncode, result.stderr) == (0, ""), result
    return path.read_bytes()


def save_backup(node: Node) -> tuple[int, pathlib.Path]:
    """Returns the index and the file of a backup from the running node."""
    response = node.ask("GET", "/v1/snapshot")
    assert response.status == 200, response
    index = int.from_bytes(response.body[9:17], "big")
    path = pathlib.Path(f"{node.directory}.{index}.snapshot")
    path.write_bytes(response.body)
    return index, path


def commit(node: Node, command: object) -> int:
    """Returns the command's index."""
    response = node.propose(command, "?timeout=20s")
    assert response.status == 200, response
    return int(response.json()["index"])
