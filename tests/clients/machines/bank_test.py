"""A bank under writes: every response stays true through killed leaders, failing commands and a rolling change of its code."""

import http.client
import itertools
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from harness import Node, wait_for
from support import JAVASCRIPT, PYTHON, MachineTest, edit

OPENING_BALANCES = {"ann": 300, "bob": 300, "cy": 300, "fees": 0}
CLIENTS = 4
RETRY_PAUSE_S = 0.05


class Clients:
    """Sends transfers and audits to random nodes. Half of the clients retry with an idempotency key, and the others send once."""

    def __init__(self, nodes: list[Node]) -> None:
        self.nodes = nodes
        self.receipts: dict[str, Any] = {}
        self.rejections: dict[str, str] = {}
        self.totals: set[int] = set()
        self.stopping = threading.Event()
        self.pool = ThreadPoolExecutor(CLIENTS)
        self.futures = [self.pool.submit(self.run_client, number) for number in range(CLIENTS)]

    def run_client(self, client: int) -> None:
        generator = random.Random(client)
        accounts = list(OPENING_BALANCES)
        for number in itertools.takewhile(lambda _: not self.stopping.is_set(), itertools.count()):
            transfer = {"op": "transfer", "name": f"{client}-{number}", "amount": generator.randrange(1, 150),
                        "source": generator.choice(accounts), "target": generator.choice([*accounts, "missing"])}
            self.send_transfer(transfer, is_keyed=client % 2 == 0)
            if number % 5 == 0 and "result" in (audit := self.send_request(Node.query, {"op": "dump", "prefix": "account/"}, {})):
                self.totals.add(sum(account["balance"] for account in audit["result"].values()))

    def send_transfer(self, transfer: dict[str, Any], is_keyed: bool) -> None:
        name = transfer["name"]
        headers = {"Idempotency-Key": name} if is_keyed else {}
        response = self.send_request(Node.propose, transfer, headers)
        if response.get("outcome") == "rejected":  # The rejection of a retry would cover only that attempt.
            self.rejections[name] = response["detail"]
            return
        while is_keyed and "result" not in response and response.get("status") != 422 and not self.stopping.wait(RETRY_PAUSE_S):
            response = self.send_request(Node.propose, transfer, headers)
        if "result" in response:
            self.receipts[name] = response["result"]

    def send_request(self, method: Any, body: dict[str, Any], headers: dict[str, str]) -> dict[str, Any]:
        """Returns the response, which is empty if it was lost."""
        try:
            return method(random.choice(self.nodes), body, "?timeout=2s", headers=headers).json()
        except (OSError, http.client.HTTPException):
            self.stopping.wait(RETRY_PAUSE_S)
            return {}

    def wait_for_transfers(self) -> None:
        goal = len(self.receipts) + 30
        wait_for(lambda: len(self.receipts) >= goal, "more transfers are acknowledged")

    def stop(self) -> None:
        self.stopping.set()
        self.pool.shutdown()
        for future in self.futures:
            future.result()


class BankTests:
    def start_bank(self, *options: str) -> None:
        self.bank = self.make_cluster(3, *options, program="bank").start()
        self.get_result(self.bank.leader().propose({"op": "create", "balances": OPENING_BALANCES}))
        self.clients = Clients(self.bank.nodes)
        self.addCleanup(self.clients.stop)
        self.clients.wait_for_transfers()

    def restart_later(self, node: Node) -> None:
        self.clients.wait_for_transfers()
        self.bank.wait_ready([node.start()])
        self.clients.wait_for_transfers()

    def kill_leader(self) -> None:
        leader = self.bank.leader()
        leader.kill()
        self.restart_later(leader)

    def deploy_fee(self, fee: int, nodes: list[Node]) -> None:
        """Restarts one node after the other with a new file. As on separate hosts, the remaining nodes keep the old one."""
        old = str(self.get_path("bank"))
        self.folder = self.copy_programs()
        edit(self.get_path("bank"), "FEE = 1", f"FEE = {fee}")
        for node in nodes:
            self.assertEqual(node.stop(), 0)
            node.arguments = [argument.replace(old, str(self.get_path("bank"))) for argument in node.arguments]
            self.restart_later(node)
        self.bank.wait_ready()

    def check_books(self, fees: set[int]) -> None:
        self.clients.stop()
        self.assertEqual(self.clients.totals, {sum(OPENING_BALANCES.values())})
        self.assertEqual({receipt["fee"] for receipt in self.clients.receipts.values()}, fees)
        for cause in ("insufficient funds", "blocked amount", "Error in transfer"):
            self.assertTrue(any(cause in detail for detail in self.clients.rejections.values()), cause)
        self.bank.wait_ready()
        self.bank.wait_equal()
        for node in self.bank.nodes:
            accounts, receipts = (self.get_result(node.query({"op": "dump", "prefix": prefix}, "?consistency=stale"))
                                  for prefix in ("account/", "receipt/"))
            for name, receipt in self.clients.receipts.items():
                self.assertEqual(receipts.get(name), receipt, f"acknowledged transfer {name} on node {node.number}")
            self.assertFalse(receipts.keys() & self.clients.rejections.keys(), f"rejected transfers on node {node.number}")

            # A transfer that was applied twice, or in part, leaves balances that its receipt does not explain.
            expected = dict(OPENING_BALANCES)
            for receipt in receipts.values():
                expected[receipt["source"]] -= receipt["amount"] + receipt["fee"]
                expected[receipt["target"]] += receipt["amount"]
                expected["fees"] += receipt["fee"]
            self.assertEqual({name: account["balance"] for name, account in accounts.items()}, expected, f"node {node.number}")

    def test_killed_leaders(self) -> None:
        self.start_bank("--snapshot-entries", "100")
        for _ in range(3):
            self.kill_leader()
        self.check_books(fees={1})

    def test_rolling_changes_with_the_leader_last_and_first(self) -> None:
        self.start_bank()
        self.deploy_fee(2, [*self.bank.followers(), self.bank.leader()])
        self.deploy_fee(3, [self.bank.leader(), *self.bank.followers()])
        self.kill_leader()
        self.check_books(fees={1, 2, 3})


class PythonTest(BankTests, MachineTest):
    language = PYTHON


class JavaScriptTest(BankTests, MachineTest):
    language = JAVASCRIPT
