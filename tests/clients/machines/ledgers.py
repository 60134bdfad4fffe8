"""Runs the service `ledger` under clients that verify every outcome."""

import http.client
import itertools
import random
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from harness import Cluster, Node, wait_for
from support import MachineTest

ACCOUNTS = ["ann", "bob", "cy", "fees"]
CLIENTS = 4
PAUSE_S = 0.02  # Keeps the idempotency keys of a long run within the number that a cluster remembers.
STALE = "?consistency=stale"


def make_transfer(name: str) -> dict[str, Any]:
    generator = random.Random(name)
    return {"op": "transfer", "name": name, "amount": generator.randrange(1, 150),
            "source": generator.choice(ACCOUNTS), "target": generator.choice([*ACCOUNTS, "missing"])}


class Clients:
    """Sends commands to random nodes, each with its key until it has an outcome. Also repeats earlier commands."""

    def __init__(self, nodes: list[Node], make_command: Callable[[str], dict[str, Any]] = make_transfer) -> None:
        self.nodes, self.make_command = nodes, make_command
        self.outcomes: dict[str, dict[str, Any]] = {}
        self.names: list[str] = []  # Includes the commands without an outcome yet.
        self.stopping = threading.Event()
        self.pool = ThreadPoolExecutor(CLIENTS)
        self.futures = [self.pool.submit(self.run_client, number) for number in range(CLIENTS)]

    def run_client(self, client: int) -> None:
        for name in (f"{client}-{number}" for number in itertools.count()):
            self.names.append(name)
            while not self.send_command(name) and not self.stopping.wait(PAUSE_S):
                pass
            self.send_command(random.choice(self.names[-100:]))
            if self.stopping.wait(PAUSE_S):
                return

    def send_command(self, name: str) -> bool:
        """Returns true if the response has an outcome, which must equal any earlier one."""
        is_known = name in self.outcomes
        try:
            response = random.choice(self.nodes).propose(self.make_command(name), "?timeout=2s", headers={"Idempotency-Key": name})
        except (OSError, http.client.HTTPException):
            return False
        if response.status in (503, 504):
            return False
        body = response.json()
        assert response.status == 200 or body.get("recorded"), response
        assert body.get("duplicate") or not is_known, response
        outcome = {member: body[member] for member in ("index", "result", "detail", "refusal") if member in body}
        assert self.outcomes.setdefault(name, outcome) == outcome, (self.outcomes[name], response)
        return True

    def wait_for_outcomes(self) -> None:
        goal = len(self.outcomes) + 20
        wait_for(lambda: len(self.outcomes) >= goal or any(future.done() for future in self.futures), "more commands have an outcome")
        if any(future.done() for future in self.futures):
            self.stop()

    def stop(self) -> None:
        """Raises the error of a client that has failed."""
        self.stopping.set()
        self.pool.shutdown()
        for future in self.futures:
            future.result()

    def finish(self) -> None:
        """Stops, and repeats each command until it has an outcome."""
        self.stop()
        for name in self.names:
            wait_for(lambda name=name: self.send_command(name), f"{name} has an outcome")


class LedgerTest(MachineTest):
    def open_accounts(self, node: Node) -> None:
        self.get_result(node.propose({"op": "put", "values": {f"account/{name}": {"balance": 0} for name in ACCOUNTS}}))

    def start_clients(self, cluster: Cluster) -> Clients:
        self.open_accounts(cluster.leader())
        clients = Clients(cluster.nodes)
        self.addCleanup(clients.stop)
        clients.wait_for_outcomes()
        return clients

    def set_fee(self, fee: int) -> None:
        self.set_constants("ledger", FEE=fee)

    def describe(self, node: Node) -> dict[str, int]:
        return wait_for(lambda: node.query({"op": "describe"}, STALE).json()["result"], f"the program of node {node.number} responds")

    def dump(self, node: Node, prefix: str) -> dict[str, Any]:
        return self.get_result(node.query({"op": "dump", "prefix": prefix}, STALE))

    def check_books(self, cluster: Cluster, clients: Clients) -> None:
        """Checks that each retry gets its first outcome, and that every node has exactly the acknowledged transfers."""
        clients.finish()
        outcomes = clients.outcomes.values()
        self.assertTrue(any("refusal" in outcome for outcome in outcomes))
        self.assertTrue(any("Error in transfer" in outcome.get("detail", "") for outcome in outcomes))
        receipts = [receipt for _, receipt in sorted((outcome["index"], outcome["result"]) for outcome in outcomes if "result" in outcome)]
        self.assertGreater(len({receipt["fee"] for receipt in receipts}), 1)
        balances = dict.fromkeys(ACCOUNTS, 0)
        for receipt in receipts:
            balances[receipt["source"]] -= receipt["amount"] + receipt["fee"]
            self.assertEqual(receipt["left"], balances[receipt["source"]], receipt)
            balances["fees"] += receipt["fee"]
            balances[receipt["target"]] += receipt["amount"]
        cluster.wait_equal()
        for node in cluster.nodes:
            stored = [receipt for digit in "0123456789abcdef" for receipt in self.dump(node, f"receipt/{digit}").values()]
            self.assertEqual(stored, sorted(receipts, key=lambda receipt: receipt["id"]))
            self.assertEqual(self.dump(node, "account/"), {f"account/{name}": {"balance": balance} for name, balance in balances.items()})
