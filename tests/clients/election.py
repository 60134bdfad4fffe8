"""Tests the recipe "Publish the address of a lock's holder" of docs/recipes.md."""

import subprocess
import unittest
from typing import Any

from rig import Rig  # Also puts tests/cluster on the path.

from harness import DEADLINE, wait_for


def check(test: unittest.TestCase, rig: Rig, command: list[str], environment: dict[str, str]) -> None:
    """With an address as its argument, `command` leads and ignores the loss of its lock. Without, it prints the leader's address, if any."""
    node = rig.nodes[0]

    def start_candidate(address: str) -> subprocess.Popen[bytes]:
        process = subprocess.Popen([*command, address], env=environment)
        test.addCleanup(process.wait)
        test.addCleanup(process.kill)
        return process

    def find_leader() -> str:
        return subprocess.check_output(command, env=environment, text=True, timeout=DEADLINE)

    def list_entries() -> Any:
        return node.query({"op": "list", "prefix": "web/"}).json()["result"]["entries"]

    def expire_keys() -> None:
        """Checks that all keys expire, and deletes them, which saves the wait."""
        for entry in list_entries():
            test.assertIn("expires_ms", node.query({"op": "get", "key": entry["key"], "meta": True}).json()["result"])
            test.assertEqual(node.propose({"op": "delete", "key": entry["key"]}).status, 200)

    test.assertEqual(find_leader(), "")
    first = start_candidate("first:9000")
    wait_for(lambda: find_leader() == "first:9000", "the first candidate leads")
    expire_keys()
    second = start_candidate("second:9000")
    wait_for(lambda: find_leader() == "second:9000", "the second candidate leads")
    wait_for(lambda: any(entry["value"] == "first:9000" for entry in list_entries()), "the deposed holder registers again")
    test.assertEqual(find_leader(), "second:9000")

    for process in first, second:
        process.kill()
        process.wait()
    expire_keys()
    test.assertEqual(find_leader(), "")
