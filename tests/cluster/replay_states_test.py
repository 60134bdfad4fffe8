"""A replay to a random index gives the state that the cluster had there, and the results that its clients got.

One node serves backups during random commands, retries and expiries. Replays on another node's directory must equal them
byte for byte. REPLAY_SEED selects other commands."""

import base64
import os
import random
import sys
import unittest
from typing import Any, Callable
from unittest import mock

from harness import ROOT, ClusterTest, Node, wait_for
from replays import commit, list_commands, replay_state, save_backup

SEED = int(os.environ.get("REPLAY_SEED", "1"))
STEPS = 80
BACKUPS = 4


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class ReplayStatesTest(ClusterTest):
    def setUp(self) -> None:
        self.random = random.Random(SEED)
        self.sent: list[tuple[object, str, dict[str, str]]] = []
        self.results: dict[int, Any] = {}

    def send_request(self, node: Node, session: int, command: object) -> None:
        """Sends the command plainly, in the session or with an idempotency key; or retries a recent request instead."""
        number = len(self.sent) + 1
        choices = [(command, "", {}), (command, f"?session={session}&seq={number}", {}), (command, "", {"Idempotency-Key": f"key-{number}"})]
        self.sent.append(self.random.choice(choices + self.sent[-2:]))
        command, parameters, headers = self.sent[-1]
        response = node.propose(command, parameters, headers=headers)
        if response.status == 200:
            self.results[response.json()["index"]] = response.json()["result"]

    def check_machine(self, machine: str, make_commands: Callable[[str, int], list[Any]], interlude: Callable[[Node], None]) -> None:
        """`make_commands` returns the choices for a key and a number. `interlude` runs halfway."""
        cluster = self.cluster(extra=["--machine", machine]).start()
        serving, replayed = self.random.sample(cluster.nodes, 2)
        session = serving.ask("POST", "/v1/sessions").json()["session"]
        backup_steps = [*self.random.sample(range(STEPS - 1), BACKUPS), STEPS - 1]
        backups = []
        for step in range(STEPS):
            commands = make_commands(self.random.choice("abcde"), self.random.randint(1, 50))
            self.send_request(self.random.choice(cluster.nodes), session, self.random.choice(commands))
            if step == STEPS // 2:
                interlude(serving)
            if step in backup_steps:
                backups.append(save_backup(serving))
        cluster.wait_equal()
        self.assertEqual(replayed.stop(), 0)

        for at, (index, path) in enumerate(backups):
            start = ["--from", self.random.choice(backups[:at])[1]] if at % 2 == 1 else []
            self.assertEqual(replay_state(replayed, index, "--machine", machine, *start), path.read_bytes(), f"index {index}, {start}")
        lines = list_commands(replayed, "--machine", machine)
        self.assertEqual({index: lines[index]["result"] for index in self.results}, self.results)
        retries = [line for line in lines.values() if "duplicate_of" in line]
        self.assertTrue(retries)
        for line in retries:
            self.assertEqual(line["result"], lines[line["duplicate_of"]]["result"])

    def test_hashmap(self) -> None:
        def expire_key(node: Node) -> None:
            index = commit(node, {"op": "set", "key": "brief", "value": 1, "ttl_ms": 100})
            wait_for(lambda: not node.query({"op": "get", "key": "brief"}).json()["result"]["found"], f"the key of entry {index} expires")

        self.check_machine("hashmap", lambda key, number: [
            {"op": "add", "key": key, "by": number},
            {"op": "put", "key": key, "value": "no number"},
            {"op": "set", "key": key, "value": number, "ttl_ms": 100 + number},
            {"op": "delete", "key": key}], expire_key)

    def test_etcd(self) -> None:
        def expire_lease(node: Node) -> None:
            commit(node, {"grant": {"ID": "99", "TTL": "1"}})
            commit(node, {"put": {"key": encode("brief"), "lease": "99"}})
            wait_for(lambda: b'"kvs"' not in node.query({"range": {"key": encode("brief")}}).body, "the lease expires")

        self.check_machine("etcd", lambda key, number: [
            {"put": {"key": encode(key), "value": encode(str(number)), "prev_kv": True}},
            {"grant": {"ID": str(number % 3), "TTL": "1"}},
            {"put": {"key": encode(key), "lease": str(number % 3)}},
            {"deleterange": {"key": encode(key)}}], expire_lease)

    def test_sqlite(self) -> None:
        def drop_table(node: Node) -> None:
            commit(node, {"sql": "DROP TABLE IF EXISTS items"})

        create = {"sql": "CREATE TABLE IF NOT EXISTS items (name TEXT PRIMARY KEY, amount, noise, created)"}
        self.check_machine("sqlite", lambda key, number: [
            {"batch": [create, {"sql": "INSERT INTO items VALUES (?, ?, random(), julianday('now'))", "args": [key, number]}]},
            {"sql": "UPDATE items SET amount = amount + ? RETURNING *", "args": [number]},
            {"sql": "DELETE FROM items WHERE name = ?", "args": [key]}], drop_table)

    @mock.patch.dict(os.environ, PYTHONPATH=os.path.join(ROOT, "api", "python"), PYTHONHASHSEED="0")
    def test_program(self) -> None:
        def expire_key(node: Node) -> None:
            commit(node, {"op": "append", "key": "brief", "seconds": 0.1})
            wait_for(lambda: not node.query({"op": "exists", "key": "brief"}).json()["result"], "the key expires")

        program = os.path.join(ROOT, "tests", "support", "machines", "expiring_program.py")
        self.check_machine(f"exec:{sys.executable} -B -S {program}", lambda key, number: [
            {"op": "append", "key": key},
            {"op": "append", "key": key, "seconds": number / 100}], expire_key)


if __name__ == "__main__":
    unittest.main()
