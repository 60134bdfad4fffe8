"""Runs the relays of docs/relay.md, and simulates their browser tabs."""

import os
import re
import selectors
import socket
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable
from contextlib import ExitStack, closing, suppress
from pathlib import Path

import manual
from harness import DEADLINE, ROOT, Answer, Client, Cluster, Node, free_ports, wait_for

PYTHON = "/usr/bin/python3"  # Debian's interpreter has FastAPI.
NODE_PATH = "/usr/share/nodejs"
FILES = {"Python": "relay.py", "JavaScript": "relay.mjs"}
LANGUAGES = tuple(FILES)
BALANCE = re.compile(rb'^data: "?(\d+)', re.MULTILINE)


def extract_code(page: str, heading: str) -> str:
    return re.findall(r"^```\w+\n(.*?)^```$", manual.page(page, heading), re.MULTILINE | re.DOTALL)[0]


BANK = extract_code("docs/own-state-machine.md", "A bank in fifteen lines")


def count_watches(node: Node) -> int:
    return int(re.findall(rb"\nraftd_query_watches (\d+)", node.ask("GET", "/metrics").body)[0])


class Tab:
    def __init__(self, port: int, account: str) -> None:
        self.account = account
        self.arrivals: list[tuple[int, float]] = []  # Each balance, and when it came.
        self.has_ended = False
        self.partial_line = b""
        self.socket = socket.create_connection(("127.0.0.1", port))
        self.socket.sendall(f"GET /balance/{account} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n".encode())

    def receive(self) -> None:
        chunk = b""
        with suppress(ConnectionError):
            chunk = self.socket.recv(1 << 16)
        self.has_ended = not chunk
        lines, _, self.partial_line = (self.partial_line + chunk).rpartition(b"\n")
        self.arrivals += [(int(balance), time.monotonic()) for balance in BALANCE.findall(lines)]

    def find_arrival(self, balance: int) -> float:
        """Returns when the tab first showed at least this balance, or 0 if it has not."""
        return next((arrival for shown, arrival in self.arrivals if shown >= balance), 0)


class Relay:
    """A bank of three nodes, and a relay whose client starts at the leader. They end with the stack."""

    def __init__(self, stack: ExitStack, language: str, bank: str = BANK, addition: str = "") -> None:
        self.stack = stack
        self.local = threading.local()
        self.selector = stack.enter_context(selectors.DefaultSelector())
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="raftd-relay-")))
        (self.folder / "bank.py").write_text(bank)
        environment = {"PYTHONPATH": f"{ROOT}/api/python", "PYTHONDONTWRITEBYTECODE": "1", "NODE_PATH": NODE_PATH}
        self.cluster = Cluster(3, None, None, ["--machine", f"exec:{PYTHON} {self.folder}/bank.py"], environment)
        stack.callback(self.cluster.destroy)
        self.nodes = [self.cluster.start().leader(), *self.cluster.followers()]
        [self.port] = free_ports(1)
        environment |= {"RAFTD_URLS": ",".join(f"http://127.0.0.1:{node.port}" for node in self.nodes), "PORT": str(self.port)}
        self.process = stack.enter_context(subprocess.Popen(self.install(language, addition), cwd=self.folder, env=os.environ | environment))
        stack.callback(self.process.kill)
        wait_for(lambda: self.ask("GET", "/"), "the relay listens")

    def install(self, language: str, addition: str) -> list[str]:
        """Returns the command that starts the relay. `addition` is further code of the application."""
        name = FILES[language]
        (self.folder / name).write_text((manual.RECIPES / name).read_text() + addition)
        if language == "Python":
            return [PYTHON, "-m", "uvicorn", "relay:app", "--port", str(self.port), "--log-level", "warning"]
        (self.folder / "node_modules").mkdir()
        (self.folder / "node_modules/express").symlink_to(f"{NODE_PATH}/express")
        (self.folder / "node_modules/raftd-client").symlink_to(f"{ROOT}/api/javascript")
        return ["node", "relay.mjs"]

    def ask(self, method: str, path: str) -> Answer:
        with closing(Client(self.port, DEADLINE)) as client:
            return client.ask(method, path)

    def deposit(self, account: str) -> int:
        """Reuses the thread's connection, as a browser would, unless the relay may be about to close it."""
        if time.monotonic() > getattr(self.local, "expiry", 0):
            self.local.client = self.stack.enter_context(closing(Client(self.port, DEADLINE)))
        self.local.expiry = time.monotonic() + 1
        response = self.local.client.ask("POST", f"/deposit/{account}")
        assert response.status == 200, response
        return response.json()

    def open_tab(self, account: str) -> Tab:
        tab = Tab(self.port, account)
        self.stack.enter_context(tab.socket)
        self.resume(tab)
        return tab

    def pause(self, tab: Tab) -> None:
        self.selector.unregister(tab.socket)

    def resume(self, tab: Tab) -> None:
        self.selector.register(tab.socket, selectors.EVENT_READ, tab)

    def close_tab(self, tab: Tab) -> None:
        self.pause(tab)
        tab.socket.close()

    def read_until(self, condition: Callable[[], object]) -> None:
        deadline = time.monotonic() + DEADLINE
        while not condition():
            assert time.monotonic() < deadline, "a tab waits in vain"
            for key, _ in self.selector.select(0.02):
                key.data.receive()
                if key.data.has_ended:
                    self.close_tab(key.data)

    def wait_for_balance(self, tabs: list[Tab], balance: int) -> None:
        for tab in tabs:
            self.read_until(lambda: tab.find_arrival(balance))

    def count_watches(self) -> int:
        return sum(map(count_watches, self.nodes))

    def count_threads(self) -> int:
        return len(os.listdir(f"/proc/{self.process.pid}/task"))

    def kill_watched_node(self) -> float:
        """Kills the node with most watches, and returns the time of that."""
        node = max(self.nodes, key=count_watches)
        self.nodes.remove(node)
        killed = time.monotonic()
        node.kill()
        return killed
