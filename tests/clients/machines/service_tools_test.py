"""Backups, `raftd inspect`, `recover` and `replay` work for a service, and only a running node needs its program."""

import json
import subprocess
from pathlib import Path
from typing import Any

from backups import recover
from harness import DEADLINE, RAFTD, Node, wait_for
from ledgers import LedgerTest
from raftctl import ctl, url
from replays import commit, list_commands, run_replay, save_backup
from support import PYTHON

ACCEPTED = {"op": "transfer", "name": "accepted", "source": "ann", "target": "bob", "amount": 5}
REFUSED = ACCEPTED | {"name": "refused", "amount": 4}


def send_transfers(node: Node) -> tuple[Any, Any]:
    """Returns the result and the refusal. Both have a random ID."""
    accepted, refused = (node.propose(command, headers={"Idempotency-Key": command["name"]}).json() for command in (ACCEPTED, REFUSED))
    return accepted["result"], refused["refusal"]


class ServiceToolsTest(LedgerTest):
    language = PYTHON

    def start_filled(self, count: int, *options: str) -> Node:
        self.ledger = self.make_cluster(count, *options, program="ledger").start()
        node = self.ledger.leader()
        self.open_accounts(node)
        self.outcomes = send_transfers(node)
        self.values = self.dump(node, "")
        return node

    def check_new_code(self, node: Node) -> None:
        self.set_fee(2)
        self.ledger.wait_ready([node.start()])
        self.assertEqual(send_transfers(node), self.outcomes)
        self.assertEqual(self.dump(node, ""), self.values)
        self.assertEqual(self.get_result(node.propose(REFUSED))["fee"], 2)

    def check_restore(self, backup: Path) -> None:
        self.check_new_code(self.make_cluster(1, "--restore", str(backup), program="ledger").nodes[0])

    def test_save_and_verify(self) -> None:
        backup = self.folder / "backup"
        ctl("snapshot", "save", backup, endpoints=url(self.start_filled(1)))
        report = json.loads(ctl("--output", "json", "snapshot", "verify", backup)[0])
        self.assertEqual((report["machine"], report["service"], report["state_loaded"]), ("ledger", True, True))
        self.assertRegex(ctl("snapshot", "verify", backup)[0], "(?s)of the Service ledger,.* --machine exec:PROGRAM ")
        self.check_restore(backup)

    def test_scheduled_backup(self) -> None:
        folder = self.folder / "backups"
        index = self.start_filled(1, "--backup-dir", str(folder), "--backup-every", "1s").status()["applied_index"]
        paths = wait_for(lambda: [path for path in folder.glob("*.snapshot") if int(path.name.split("-")[2]) >= index], "a backup has all writes")
        self.check_restore(paths[0])

    def test_inspect_and_recover(self) -> None:
        node = self.start_filled(3)
        self.assertEqual(node.ask("POST", "/v1/snapshot").status, 200)
        commit(node, ACCEPTED)
        self.values = self.dump(node, "")
        for member in self.ledger.nodes:
            member.kill()
        report = json.loads(subprocess.check_output([RAFTD, "inspect", "--json", "--data-dir", node.directory], timeout=DEADLINE))
        self.assertEqual((report["snapshot"]["machine"], report["snapshot"]["service"]), ("ledger", True))
        result = recover("--data-dir", node.directory, "--yes")
        self.assertEqual(result.returncode, 0, result)
        self.check_new_code(node)

    def test_replay_lists_outcomes_without_effects(self) -> None:
        node = self.start_filled(1)
        send_transfers(node)
        commit(node, {"op": "put", "values": {"brief": 1}, "seconds": 0})
        wait_for(lambda: not self.dump(node, "brief"), "the key expires")
        self.assertEqual(node.stop(), 0)
        self.get_path("ledger").unlink()
        _, accepted, refused, *retries, _ = list_commands(node).values()
        self.assertEqual(accepted, {"index": accepted["index"], "command": ACCEPTED, "result": self.outcomes[0]})
        self.assertEqual((refused["command"], refused["outcome"], refused["refusal"]), (REFUSED, "rejected", self.outcomes[1]))
        for first, retry in zip((accepted, refused), retries, strict=True):
            self.assertEqual(retry, first | {"index": retry["index"], "duplicate_of": first["index"]})
        result = run_replay(node, "--machine", f"exec:{self.get_path('ledger')}")
        self.assertEqual(result.returncode, 0, result)
        self.assertIn("tries no new code", result.stderr)
        self.assertNotIn("receipt/", result.stdout)

    def test_replay_undoes_a_command(self) -> None:
        node = self.start_filled(1)
        index, backup = save_backup(node)
        commit(node, ACCEPTED)
        output = self.folder / "replayed"
        for options in [], ["--from", backup]:
            self.assertEqual(run_replay(node, "--until", index, "--output", output, *options).returncode, 0)
            self.assertEqual(output.read_bytes(), backup.read_bytes())
        self.check_restore(output)
