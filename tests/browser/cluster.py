"""Real nodes for the page to show: started on free ports, killed, paused and continued."""

import json
import pathlib
import signal
import urllib.request

from webdriver import PATIENCE, free_ports, wait_for  # Also puts tests/cluster on the path.

import harness
import node_logs
from credentials import bearer

# So long that a busy machine neither starts an election nor looks like a stalled disk. A killed leader is replaced at once anyway.
ELECTION_SECONDS = 3


class Cluster:
    """`size` nodes with ids from 1. A context manager: on leaving, all of them have ended and their data is gone."""

    def __init__(self, raftd, size, *flags, token=None, parent=None, ports=None, election=f"{ELECTION_SECONDS}s"):
        self.raftd, self.size = raftd, size
        self.headers = bearer(token) if token else {}
        self.processes = harness.Cluster(0, heartbeat=None, election=election, extra=flags, program=raftd, parent=parent)
        self.folder = pathlib.Path(self.processes.directory)
        self.ports = dict(enumerate(ports or free_ports(size), 1))
        self.within = []  # The command through which `start` runs a node.
        self.nodes = {}  # The latest process of each ID.

    def __enter__(self):
        try:
            with node_logs.printed_on_error():
                for node_id in self.ports:
                    self.start(node_id)
                wait_for(lambda: self.leader() is not None, PATIENCE, "a leader")
                for node_id in self.ports:
                    wait_for(lambda: self.is_ready(node_id), PATIENCE, f"node {node_id} is ready")  # noqa: B023
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.processes.destroy()

    def url(self, node_id):
        return f"http://127.0.0.1:{self.ports[node_id]}"

    def start(self, node_id, *how):
        if not how:
            how = ("--cluster", ",".join(f"{i}={self.url(i)}" for i in range(1, self.size + 1)))
        node = self.processes.add_node(node_id, *how, port=self.ports[node_id], folder=f"node{node_id}")
        node.within = self.within
        self.nodes[node_id] = node.start().process

    def start_member(self, node_id, names, peer_ports):
        """Starts a node with etcd's options. `names` and `peer_ports` have those of all members, by the keys of `ports`."""
        member = self.processes.add_member(node_id, names[node_id], (self.ports[node_id], peer_ports[node_id]))
        member.flags.update(harness.initial_cluster({names[i]: f"http://127.0.0.1:{port}" for i, port in peer_ports.items()}))
        self.nodes[node_id] = member.start().process

    def start_with(self, node_id, arguments):
        """Starts a node with exactly these arguments."""
        node = self.processes.add_node(node_id, port=self.ports[node_id], folder=f"node{node_id}")
        node.arguments = arguments
        self.nodes[node_id] = node.start().process

    def join(self, *how):
        """One more node, which asks a member to be taken in."""
        member = wait_for(self.leader, PATIENCE, "a leader")
        node_id = max(self.ports) + 1
        self.ports[node_id] = free_ports(1)[0]
        self.start(node_id, "--join", self.url(member), *how)
        return node_id

    def kill(self, node_id):
        self.nodes[node_id].kill()
        self.nodes[node_id].wait()

    def pause(self, node_id):
        harness.freeze_process(self.nodes[node_id].pid)

    def go_on(self, node_id):
        self.nodes[node_id].send_signal(signal.SIGCONT)

    def ask(self, node_id, path, body=None, method=None):
        request = urllib.request.Request(self.url(node_id) + path, body, self.headers, method=method)
        with urllib.request.urlopen(request, timeout=PATIENCE) as answer:
            return json.load(answer)

    def is_listening(self, node_id):
        return self.is_ready(node_id, "/v1/status")

    def is_ready(self, node_id, path="/readyz"):
        try:
            with urllib.request.urlopen(self.url(node_id) + path, timeout=2):
                return True
        except OSError:
            return False

    def leader(self, among=None):
        """The id that every node asked agrees on; None: they do not."""
        told = set()
        for node_id in among or self.ports:
            try:
                told.add((self.ask(node_id, "/v1/status")["leader"] or {}).get("id"))
            except OSError:
                told.add(None)
        return told.pop() if len(told) == 1 else None

    def propose(self, node_id, count, size=16):
        lines = b"".join(b'{"op":"put","key":"key-%d","value":"%s"}\n' % (i % 50, b"x" * size) for i in range(count))
        request = urllib.request.Request(self.url(node_id) + "/v1/propose", lines, {"Content-Type": "application/x-ndjson"})
        with urllib.request.urlopen(request, timeout=2 * PATIENCE) as answer:
            return answer.read().count(b'"result"')
