"""Runs Debian's etcd next to a raftd with the state machine `etcd`, and sends the same requests to both. The responses must be equal,
except for cluster ID, member ID, term and server-chosen lease IDs."""

import json
import os
import shutil
import socket
import sys
import tempfile
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
from harness import Client, Node, free_ports, wait_for  # noqa: E402

SERVER_SPECIFIC_FIELDS = {"cluster_id", "member_id", "raft_term"}


class Etcd(Node):
    """A single etcd member, without fsync."""

    def __init__(self, directory):
        port, peers = free_ports(2)
        url, peer_url = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{peers}"
        super().__init__(2, port, os.path.join(directory, "etcd"), [
            "--name", "other", "--data-dir", os.path.join(directory, "etcd"), "--listen-client-urls", url, "--advertise-client-urls", url,
            "--listen-peer-urls", peer_url, "--initial-advertise-peer-urls", peer_url, "--initial-cluster", f"other={peer_url}",
            "--unsafe-no-fsync", "--log-level", "error"])
        self.program = shutil.which("etcd")

    def ready(self):
        return self.ask("GET", "/health", timeout=2.0).status == 200


def strip_ids(value):
    """Returns a response without the fields that may differ."""
    if isinstance(value, dict):
        return {name: strip_ids(member) for name, member in value.items() if name not in SERVER_SPECIFIC_FIELDS}
    if isinstance(value, list):
        return [strip_ids(element) for element in value]
    return value


class Comparison:
    """One raftd and one etcd, in this order."""

    normalize = staticmethod(strip_ids)

    def __init__(self):
        self.directory = tempfile.mkdtemp(prefix="raftd-gateway-")
        port = free_ports(1)[0]
        raftd = Node(1, port, os.path.join(self.directory, "raftd"), [
            "--listen", f"127.0.0.1:{port}", "--data-dir", os.path.join(self.directory, "raftd"), "--machine", "etcd"])
        self.nodes = [raftd, Etcd(self.directory)]
        self.log = []
        for node in self.nodes:
            node.start()
        for node in self.nodes:
            wait_for(node.ready, f"{node.program} serves")
        self.clients = [Client(node.port) for node in self.nodes]

    def close(self):
        for client in self.clients:
            client.close()
        for node in self.nodes:
            if node.process is not None:
                node.kill()
        shutil.rmtree(self.directory, ignore_errors=True)

    def request_each(self, path, body, method="POST"):
        text = body if isinstance(body, str) or body is None else json.dumps(body)
        self.log.append((path, text))
        responses = [client.ask(method, path, text) for client in self.clients]
        found = []
        for response in responses:
            try:
                found.append((response.status, response.json()))
            except ValueError:
                found.append((response.status, response.body.decode()))
        return found

    def request(self, path, body, method="POST", normalize=strip_ids):
        """Sends a request to both servers, asserts that the responses are equal, and returns the body."""
        ours, theirs = ((status, normalize(response)) for status, response in self.request_each(path, body, method))
        if ours != theirs:
            raise AssertionError(f"{method} {path} {self.log[-1][1]}\nraftd: {ours}\netcd:  {theirs}\nbefore it: {self.log[-12:-1]}")
        return ours[1]


class Watch(threading.Thread):
    """Reads the messages of one watch, chunk by chunk."""

    def __init__(self, node, body):
        super().__init__(daemon=True)
        self.client = Client(node.port, timeout=60.0)
        self.client.connection.request("POST", "/v3/watch", body if isinstance(body, str) else json.dumps(body))
        self.socket = self.client.connection.sock
        self.response = self.client.connection.getresponse()
        self.messages, self.ended = [], False
        self.start()

    def run(self):
        try:
            for line in self.response:
                self.messages.append(json.loads(line))
        except (OSError, ValueError, AttributeError):
            pass
        self.ended = True

    def events(self):
        return [(event.get("type", "PUT"), event["kv"], event.get("prev_kv")) for message in self.messages
                for event in message.get("result", {}).get("events", [])]

    def close(self):
        try:
            self.socket.shutdown(socket.SHUT_RDWR)
        except OSError:
            pass  # The server has already closed the connection.
        self.join()
        self.response.close()
        self.client.close()
