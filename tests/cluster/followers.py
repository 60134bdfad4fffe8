"""Clients that watch the result of a query and fail over between nodes, by streaming or by long polling with `wait=`."""

import json
import time
import urllib.parse

from clients import NO_ANSWER, Failure, Worker

EXPECTED_END_CODES = ("shutting_down", "timeout", "not_ready", "no_leader")


class Follower(Worker):
    """Switches to the next node when a stream or request fails. Checks that indexes never decrease and no result repeats in a row."""

    def __init__(self, nodes, query, first=0, timeout=20.0):
        super().__init__(f"follower {first}")
        self.nodes, self.node_index, self.timeout = nodes, first, timeout
        self.query_string = urllib.parse.urlencode({"q": json.dumps(query)})
        self.index, self.result, self.results, self.breaks = 0, None, 0, 0

    def step(self):
        node = self.nodes[self.node_index % len(self.nodes)]
        connection = node.make_client(node.port, self.timeout, node.host).connection
        try:
            self.watch(connection)
        except NO_ANSWER:
            pass
        finally:
            connection.close()
        self.breaks += 1
        self.node_index += 1
        time.sleep(0.05)

    def record_update(self, update):
        if update["index"] < self.index:
            raise Failure(f"{update} after index {self.index}")
        if update["result"] == self.result:
            raise Failure(f"{update} once more")
        self.index, self.result = update["index"], update["result"]
        self.results += 1

    def watch(self, connection):
        raise NotImplementedError


class Streamer(Follower):
    """Watches the query with GET /v1/query/watch."""

    last_event_id = None

    def watch(self, connection):
        connection.request("GET", "/v1/query/watch?" + self.query_string,
                           headers={} if self.last_event_id is None else {"Last-Event-ID": self.last_event_id})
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
                if json.loads(fields["data"])["code"] not in EXPECTED_END_CODES:
                    raise Failure(fields["data"])
                return
            if fields.get("event") == "result":
                self.record_update(json.loads(fields["data"]))
            self.last_event_id = fields.get("id", self.last_event_id)
            fields = {}


class Waiter(Follower):
    """Long-polls GET /v1/query with If-None-Match. Uses stale reads, with the last seen index as min_index."""

    etag = '"none"'

    def watch(self, connection):
        while not self.stopping.is_set():
            path = f"/v1/query?wait=5s&consistency=stale&min_index={self.index}&{self.query_string}"
            connection.request("GET", path, headers={"If-None-Match": self.etag})
            response = connection.getresponse()
            body = response.read()
            if response.status not in (200, 304):
                if response.status not in (429, 503, 504):
                    raise Failure(f"{response.status} {body!r}")
                return
            if response.status == 200:
                self.record_update(json.loads(body))
            elif int(response.headers["Raft-Index"]) < self.index:
                raise Failure(f"304 of index {response.headers['Raft-Index']} after {self.index}")
            self.index = max(self.index, int(response.headers["Raft-Index"]))
            self.etag = response.headers["ETag"]
