"""Three nodes as docs/running.md sets them up, with host names, TLS and tokens, behind the TCP balancer of docs/proxies.md."""

import argparse
import functools
import http.client
import pathlib
import re
import secrets
import ssl
import time
from typing import Any, Callable

import faults
import nemeses
import network
from clients import Watcher
from harness import ROOT, Client, Node
from invariants import HostMonitor, Page, ReadinessCheck, TermCheck
from name_servers import NameServers

HAPROXY = "/usr/sbin/haproxy"
BALANCER_ADDRESS = "10.77.0.254"
NEW_KEY = ("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-pkeyopt", "ec_param_enc:named_curve",
           "-nodes", "-days", "365")
ADMIN_TOKEN = secrets.token_hex(16)
DEADLINE = 45.0        # Seconds, without those that the host takes from the nodes.
LAST_DEADLINE = 300.0  # Seconds, on any host.


class AuthorizedConnection(http.client.HTTPSConnection):
    def putrequest(self, *arguments: Any, **options: Any) -> None:
        super().putrequest(*arguments, **options)
        self.putheader("Authorization", f"Bearer {ADMIN_TOKEN}")


class Deployment(faults.World):
    def __init__(self, options: argparse.Namespace) -> None:
        super().__init__(options, count=3)
        self.write_secrets()
        self.context = ssl.create_default_context(cafile=self.folder / "ca.pem")
        self.name_servers = NameServers(self.folder, {f"node{node.number}": node.host for node in self.nodes})
        self.balancer = self.make_balancer()
        for node in [*self.nodes, self.balancer]:
            node.make_client = self.make_client
            node.within.insert(0, "setsid")  # Linux divides the processor among sessions first.
        self.balancer.start()
        for user in self.users[len(self.nodes):]:
            user.home = self.balancer
        self.host = HostMonitor(self.nodes, options.election / 1000)
        self.term = TermCheck(self.host)
        self.lost_directories = dict.fromkeys(self.nodes, 0)  # By node: how often it has had that fault.
        self.readiness = {node: ReadinessCheck(node, self.host) for node in self.nodes}
        self.pages = [Page(node) for node in self.nodes]
        # Lockers and readers of the log make a TLS handshake for each request, which would be most of the load.
        self.lockers = self.lockers[:2]
        watchers = [Watcher(node, self.committed) for node in self.nodes]
        self.workers = [*self.users, *self.lockers, *watchers, self.host, self.term, *self.readiness.values(), *self.pages]

    @functools.cached_property
    def folder(self) -> pathlib.Path:
        return pathlib.Path(self.directory)

    def network_arguments(self, number: int) -> list[str]:
        urls = {n: f"https://node{n}:{network.PORT}" for n in self.network.numbers}
        return ["--listen", f"0.0.0.0:{network.PORT}", "--advertise", urls[number], "--cluster", ",".join(f"{n}={url}" for n, url in urls.items()),
                "--token-file", f"{self.folder}/tokens", "--tls-ca", f"{self.folder}/ca.pem",
                "--tls-cert", f"{self.folder}/node{number}.pem", "--tls-key", f"{self.folder}/node{number}.key"]

    def write_secrets(self) -> None:
        """Writes the tokens and certificates. Those also have addresses, so that the clients need no name server."""
        tokens = self.folder / "tokens"
        tokens.touch(0o600)
        tokens.write_text(f"peer {secrets.token_hex(16)}\nadmin {ADMIN_TOKEN}\n", encoding="ascii")
        authority, key = self.folder / "ca.pem", self.folder / "ca.key"
        network.shell(*NEW_KEY, "-subj", "/CN=authority", "-addext", "keyUsage=critical,keyCertSign", "-keyout", key, "-out", authority)
        for node in self.nodes:
            name = f"node{node.number}"
            network.shell(*NEW_KEY, "-subj", f"/CN={name}", "-CA", authority, "-CAkey", key, "-addext", "basicConstraints=CA:FALSE",
                          "-addext", f"subjectAltName=DNS:{name},URI:raftd://node/{node.number},IP:{node.host},IP:{BALANCER_ADDRESS}",
                          "-keyout", self.folder / f"{name}.key", "-out", self.folder / f"{name}.pem")

    def make_balancer(self) -> Node:
        manual = pathlib.Path(ROOT, "docs", "proxies.md").read_text(encoding="utf-8")
        example = re.findall(r"```haproxy\n([^`]*mode tcp[^`]*)```", manual)[0]
        path = self.folder / "haproxy.conf"
        path.write_text("global\n    maxconn 400\n" + example.replace("/etc/raftd", self.directory), encoding="utf-8")
        balancer = Node(0, network.PORT, self.directory, ["-db", "-f", str(path)], host=BALANCER_ADDRESS)
        balancer.program, balancer.log_path = HAPROXY, str(self.folder / "haproxy.log")
        return balancer

    def make_client(self, port: int, timeout: float, host: str) -> Client:
        client = Client(port, timeout, host)
        client.connection = AuthorizedConnection(host, port, timeout=timeout, context=self.context)
        return client

    def wait_until(self, condition: Callable[[], Any], what: str) -> Any:
        """Returns the first true result of `condition`. Raises AssertionError at the deadline, or once any check has failed."""
        begin = time.monotonic()
        while not (result := condition()):
            self.wait(0.1)
            if self.failures or self.host.measure_runtime(begin) > DEADLINE or time.monotonic() > begin + LAST_DEADLINE:
                raise AssertionError(f"gave up waiting until {what}")
        return result

    def wait_served(self, nodes: list[Node]) -> None:
        begin = time.monotonic()
        self.wait_until(lambda: all(self.readiness[node].served_at > begin for node in nodes), f"nodes {nemeses.names(nodes)} are ready and serve")

    def find_leader(self) -> tuple[Node, int] | None:
        """Returns the leader and its term, if all nodes agree on them."""
        responses = [nemeses.ask(node, "GET", "/v1/status") for node in self.nodes]
        views = {(int(response.headers["Raft-Leader"]), int(response.headers["Raft-Term"])) if response else (0, 0) for response in responses}
        number, term = views.pop()
        return (self.nodes[number - 1], term) if number and not views else None

    def settle(self) -> Node:
        """Waits until the cluster is healthy, and every page is open. Returns the leader, which then has to stay."""
        begin = time.monotonic()
        self.wait_served(self.nodes)
        self.wait_until(lambda: all(page.updated_at > begin for page in self.pages), "every page gets an update")
        leader, term = self.wait_until(self.find_leader, "all nodes have the same leader")
        self.wait_until(lambda: self.term.expected is None or self.term.confirmed_at > begin, "the leader confirms its term")
        if self.term.expected is None:
            self.term.expect(leader, term)
        return leader

    def destroy(self) -> None:
        self.balancer.kill()
        super().destroy()
