"""Clients that follow the result of a query, from node to node: by streaming, or by long polling with `wait=`."""

import http.client
import json
import time
import urllib.parse

from clients import NO_ANSWER, Failure, Worker

ENDS = ("shutting_down", "timeout", "not_ready", "no_leader")


class Follower(Worker):
    """Goes to the next node whenever a stream or a response breaks. Its indexes never go back, and no result comes twice in a row."""

    def __init__(self, nodes, query, first=0, timeout=20.0):
        super().__init__(f"follower {first}")
        self.nodes, self.at, self.timeout = nodes, first, timeout
        self.question = urllib.parse.urlencode({"q": json.dumps(query)})
        self.index, self.result, self.results, self.breaks = 0, None, 0, 0

    def step(self):
        node = self.nodes[self.at % len(self.nodes)]
        connection = http.client.HTTPConnection(node.host, node.port, timeout=self.timeout)
        try:
            self.ask(connection)
        except NO_ANSWER:
            pass
        finally:
            connection.close()
        self.breaks += 1
        self.at += 1
        time.sleep(0.05)

    def saw(self, answer):
        if answer["index"] < self.index:
            raise Failure(f"{answer} after index {self.index}")
        if answer["result"] == self.result:
            raise Failure(f"{answer} once more")
        self.index, self.result = answer["index"], answer["result"]
        self.results += 1

    def ask(self, connection):
        raise NotImplementedError


class Streamer(Follower):
    """By GET /v1/query/watch."""

    last = None

    def ask(self, connection):
        connection.request("GET", "/v1/query/watch?" + self.question, headers={} if self.last is None else {"Last-Event-ID": self.last})
        response = connection.getresponse()
        if response.status != 200:
            if response.status not in (429, 503, 504):
                raise Failure(f"{response.status} {response.read()!r}")
            return
        fields = {}
        while not self.stopping.is_set():
            line = response.readline()
            if not line.endswith(b"\n"):
                return
            name, _, value = line.decode().rstrip("\n").partition(": ")
            if name:
                fields[name] = value
                continue
            if fields.get("event") == "end":
                if json.loads(fields["data"])["code"] not in ENDS:
                    raise Failure(fields["data"])
                return
            if fields.get("event") == "result":
                self.saw(json.loads(fields["data"]))
            self.last = fields.get("id", self.last)
            fields = {}


class Waiter(Follower):
    """By GET /v1/query with If-None-Match, on a stale state that is not older than the last one."""

    etag = '"none"'

    def ask(self, connection):
        while not self.stopping.is_set():
            path = f"/v1/query?wait=5s&consistency=stale&min_index={self.index}&{self.question}"
            connection.request("GET", path, headers={"If-None-Match": self.etag})
            response = connection.getresponse()
            body = response.read()
            if response.status not in (200, 304):
                if response.status not in (429, 503, 504):
                    raise Failure(f"{response.status} {body!r}")
                return
            if response.status == 200:
                self.saw(json.loads(body))
            elif int(response.headers["Raft-Index"]) < self.index:
                raise Failure(f"304 of index {response.headers['Raft-Index']} after {self.index}")
            self.index = max(self.index, int(response.headers["Raft-Index"]))
            self.etag = response.headers["ETag"]
