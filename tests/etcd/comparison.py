"""Runs Debian 13's etcd next to a raftd with the state machine `etcd`, and sends the same JSON requests to both. The responses must be
equal. The IDs and the term in a header must be those that the server's Status reports."""

import json
import os
import socket
import subprocess
import sys
import threading
from http import HTTPStatus

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
from harness import Client, Cluster  # noqa: E402

REFERENCE = subprocess.run([os.path.join(os.path.dirname(os.path.abspath(__file__)), "reference")], stdout=subprocess.PIPE, text=True,
                           check=True).stdout.strip()
ETCD, ETCDCTL = os.path.join(REFERENCE, "etcd"), os.path.join(REFERENCE, "etcdctl")
SERVER_SPECIFIC_FIELDS = {"cluster_id", "member_id", "raft_term"}


def remove_additions(status, body):
    """Returns the status and the body of raftd's JSON response as etcd sends them. For its clients, raftd keeps the members of an error
    that other builds of etcd have, and the status 412 (api/etcd/README.md). Fails if they are missing or wrong."""
    if not isinstance(body, dict) or "error" not in body:
        return status, body
    if isinstance(body["error"], dict):  # An error of a stream.
        error = dict(body["error"])
        assert error.pop("grpc_code") == error["code"] and status in (200, error["http_code"]), body
        assert error.pop("http_status") == HTTPStatus(error.pop("http_code")).phrase, body
        return status, {**body, "error": error}
    assert body["error"] == body["message"] and (status == 412) == (body["code"] == 9), body
    return 400 if status == 412 else status, {name: value for name, value in body.items() if name != "error"}


def normalize(response):
    """Checks the remaining TTL against the granted one, and sorts a lease's keys, whose order is random in etcd."""
    if isinstance(response, dict):
        response = {name: normalize(member) for name, member in response.items()}
        if "grantedTTL" in response:
            response["TTL"] = 0 <= int(response["grantedTTL"]) - int(response["TTL"]) < 300 or response["TTL"]
            response["keys"] = sorted(response.get("keys", []))
    elif isinstance(response, list):
        response = [normalize(element) for element in response]
    return response


class Comparison:
    """One raftd and one etcd, in this order."""

    def __init__(self):
        self.cluster = Cluster(0, heartbeat=None, election=None)
        self.directory, self.nodes = self.cluster.directory, self.cluster.nodes
        self.cluster.add_node(1, "--machine", "etcd")
        etcd = self.cluster.add_member(2, "other")
        etcd.program, etcd.arguments = ETCD, ["--unsafe-no-fsync", "--log-level", "error"]
        self.log = []
        try:
            self.cluster.start()
        except BaseException:
            self.cluster.destroy()
            raise
        self.clients = [Client(node.port) for node in self.nodes]
        self.headers = [client.ask("POST", "/v3/maintenance/status", "{}").json()["header"] for client in self.clients]

    def describe(self, side, value):
        """Returns a response of server 0 or 1 with a fixed text for each of SERVER_SPECIFIC_FIELDS that has the value from Status."""
        if isinstance(value, dict):
            return {name: "that of Status" if name in SERVER_SPECIFIC_FIELDS and member == self.headers[side][name] else self.describe(side, member)
                    for name, member in value.items()}
        return [self.describe(side, element) for element in value] if isinstance(value, list) else value

    def close(self):
        for client in self.clients:
            client.close()
        self.cluster.destroy()

    def request_each(self, path, body, method="POST"):
        text = body if isinstance(body, str) or body is None else json.dumps(body)
        self.log.append((path, text))
        responses = [client.ask(method, path, text) for client in self.clients]
        found = []
        for side, response in enumerate(responses):
            try:
                found.append((response.status, self.describe(side, response.json())))
            except ValueError:
                found.append((response.status, response.body.decode()))
        return remove_additions(*found[0]), found[1]

    def request(self, path, body, method="POST"):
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
        self.client.connection.request("POST", "/v3/watch", body if isinstance(body, str) else json.dumps(body), node.headers)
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
