"""Runs a bank in FastAPI and in Express on the same accounts, behind HAProxy in TCP mode, while leaders fail."""

import http.client
import random
import shutil
import socket
import subprocess
import threading
import unittest
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

from rig import Rig  # Also puts tests/cluster on the path.

from harness import DEADLINE, free_ports, wait_for

ACCOUNTS, BALANCE = 12, 100
# The balancer never closes an established connection, so the clients have to leave a failed node themselves.
HAPROXY = """
global
    maxconn 200
listen raftd
    mode tcp
    bind 127.0.0.1:{port}
    balance roundrobin
    timeout connect 5s
    timeout client 1h
    timeout server 1h
    option httpchk GET /readyz
    default-server check inter 500ms fall 2 rise 1
"""


class Banks:
    """`folder` has both packages installed, the one for Python in the interpreter `python`."""

    def __init__(self, test: unittest.TestCase, folder: Path, python: Path, environment: dict[str, str]) -> None:
        self.test, self.folder = test, folder
        self.rig = Rig(3)
        test.addCleanup(self.rig.close)
        self.stopping = threading.Event()
        balancer, fastapi, express = free_ports(3)
        # The acknowledged transfers of each teller, by its server's port and its number.
        self.ledgers: dict[tuple[int, int], list] = {(port, teller): [] for port in (fastapi, express) for teller in range(4)}
        self.environment = {**environment, "RAFTD_URLS": f"http://127.0.0.1:{balancer}", "NODE_PATH": "/usr/share/nodejs"}
        shutil.copytree(Path(__file__).parent / "banks", folder / "banks")
        servers = "".join(f"    server node{node.number} 127.0.0.1:{node.port}\n" for node in self.rig.nodes)
        (folder / "banks/haproxy.cfg").write_text(HAPROXY.format(port=balancer) + servers)
        self.start(balancer, "/usr/sbin/haproxy", "-q", "-db", "-f", "haproxy.cfg")
        self.servers = [self.start(fastapi, python, "-m", "uvicorn", "--port", fastapi, "--log-level", "warning", "bank:app"),
                        self.start(express, "node", "bank.js", express)]

    def start(self, port: int, *command: object) -> subprocess.Popen:
        process = subprocess.Popen(list(map(str, command)), cwd=self.folder / "banks", env=self.environment)
        self.test.addCleanup(process.wait)
        self.test.addCleanup(process.kill)
        wait_for(lambda: socket.create_connection(("127.0.0.1", port)), f"{command[0]} listens").close()
        return process

    def read_values(self, prefix: str) -> list:
        page = wait_for(lambda: self.rig.nodes[0].query({"op": "list", "prefix": prefix}).json()["result"], "a read succeeds")
        return [entry["value"] for entry in page["entries"]]

    def run_teller(self, port: int, ledger: list) -> None:
        while not self.stopping.wait(0.05):
            (source, target), amount = random.sample(range(ACCOUNTS), 2), random.randint(1, BALANCE // 2)
            with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=2 * DEADLINE)) as connection:
                connection.request("POST", f"/transfer/{source:02}/{target:02}/{amount}")
                status = connection.getresponse().status
            self.test.assertIn(status, (200, 409))
            if status == 200:
                ledger.append({source: -amount, target: amount})

    def wait_progress(self, tellers: list[Future]) -> None:
        goals = [(ledger, len(ledger) + 3) for ledger in self.ledgers.values()]
        wait_for(lambda: any(map(Future.done, tellers)) or all(len(ledger) >= goal for ledger, goal in goals), "each teller makes progress")

    def inject_faults(self, tellers: list[Future]) -> None:
        for fault in (self.rig.freeze, self.rig.cut_off, self.rig.kill):
            self.wait_progress(tellers)
            leader = self.rig.leader()
            fault(leader)
            self.rig.wait_new_leader(leader)
            self.wait_progress(tellers)
            self.rig.heal()
            self.test.assertEqual(sum(account["balance"] for account in self.read_values("accounts/")), ACCOUNTS * BALANCE)

    def check_transfers(self) -> None:
        commands = [{"op": "set", "key": f"accounts/{number:02}", "value": {"balance": BALANCE, "transfers": 0}} for number in range(ACCOUNTS)]
        self.test.assertEqual(self.rig.nodes[0].propose({"op": "txn", "then": commands}, "?timeout=20s").status, 200)
        with ThreadPoolExecutor(len(self.ledgers)) as pool:
            tellers = [pool.submit(self.run_teller, port, ledger) for (port, _), ledger in self.ledgers.items()]
            try:
                self.inject_faults(tellers)
            finally:
                self.stopping.set()
        for teller in tellers:
            teller.result()
        for number, account in enumerate(self.read_values("accounts/")):
            changes = [transfer[number] for ledger in self.ledgers.values() for transfer in ledger if number in transfer]
            self.test.assertEqual(account, {"balance": BALANCE + sum(changes), "transfers": len(changes)})

    def check_registrations(self) -> None:
        wait_for(lambda: len(self.read_values("servers/")) == 2, "both servers are registered")
        for server in self.servers:
            server.terminate()
            server.wait(DEADLINE)
        self.test.assertEqual(self.read_values("servers/"), [])
