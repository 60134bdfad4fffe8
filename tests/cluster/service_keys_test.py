"""The keys of a service, through /v1/kv and raftctl. permissions/service.py checks who may read them."""

import http.client
import json
import os
import pathlib
import signal
import tempfile
import unittest
import urllib.parse

import key_service
from harness import DEADLINE, Cluster, ClusterTest, Node, wait_for
from kv_stream import Stream
from processes import list_children
from raftctl import FAILED, ctl, url
from replays import commit, list_commands

KEYS = {"a/1": "Zoë", "a/2": {"seats": [1, 2]}, "b": None}
COUNT = "/v1/kv/?q=" + urllib.parse.quote('{"op":"count"}')


def export_keys(node: Node, *arguments: str) -> dict[str, object]:
    lines = map(json.loads, ctl("export", *arguments, endpoints=url(node))[0].splitlines())
    return {line["key"]: line["value"] for line in lines if "key" in line}


class ServiceKeysTest(ClusterTest):
    def start(self, count: int = 1) -> Cluster:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        environment = {"BROKEN_IF_EXISTS": str(self.folder / "broken")}
        cluster = self.cluster(count, extra=["--machine", key_service.ARGUMENT], environment=environment).start()
        for key, value in KEYS.items():
            commit(cluster.nodes[0], {"op": "put", "key": key, "value": value})
        return cluster

    def send(self, node: Node, path: str, body: str | None = None, headers: dict[str, str] | None = None) -> http.client.HTTPConnection:
        """Sends a request, and does not wait for its response."""
        connection = http.client.HTTPConnection("127.0.0.1", node.port, timeout=DEADLINE)
        self.addCleanup(connection.close)
        connection.request("POST" if body else "GET", path, body, headers or {})
        return connection

    def open_stream(self, node: Node, target: str = "?prefix&watch") -> Stream:
        stream = Stream(node, target)
        self.addCleanup(stream.close)
        return stream

    def assert_readable(self, node: Node) -> None:
        self.assertEqual(ctl("get", "a/1", endpoints=url(node))[0].strip(), "Zoë")
        self.assertEqual(ctl("ls", "a/", endpoints=url(node))[0].split(), ["a/1", "a/2"])
        self.assertEqual(export_keys(node), KEYS)
        self.assertEqual(node.ask("GET", COUNT).json()["result"]["count"], 3)
        self.assertEqual(node.ask("GET", "/v1/kv/c").json()["code"], "key_not_found")
        page = node.ask("GET", "/v1/kv/?prefix&limit=1&after=a/1").json()
        self.assertEqual(([entry["value"] for entry in page["entries"]], page["more"]), ([KEYS["a/2"]], True))

    def test_every_node_serves_keys_also_while_all_programs_are_down(self) -> None:
        nodes = self.start(3).nodes
        for node in nodes:
            self.assert_readable(node)
        (self.folder / "broken").touch()
        for node in nodes:
            for process in list_children(node.process):
                os.kill(process, signal.SIGKILL)
        for node in nodes:
            wait_for(lambda node=node: "are sent to other nodes" in node.log(), "the node reports an outage")
        for node in nodes:
            self.assert_readable(node)
            self.assertEqual(node.query({"op": "pid"}).status, 503)

    def test_writes_are_rejected(self) -> None:
        node = self.start().nodes[0]
        for method, path in (("PUT", "b"), ("POST", "b"), ("DELETE", "b"), ("DELETE", "?prefix&all")):
            response = node.ask(method, "/v1/kv/" + path, "1")
            self.assertEqual((response.status, response.headers["Allow"]), (405, "GET, HEAD"))
            self.assertIn("/v1/propose", response.json()["detail"])
        for arguments in (("put", "b", "1"), ("del", "b"), ("del", "--prefix", "a/"), ("import", "-")):
            self.assertIn("only a service's own commands", ctl(*arguments, endpoints=url(node), given='{"b":1}', code=FAILED)[1])
        self.assertEqual(node.ask("GET", "/v1/kv/?q=" + urllib.parse.quote('{"op":"delete","key":"b"}')).status, 422)
        self.assertEqual(export_keys(node), KEYS)

    def test_query_excludes_other_parameters_and_state_machines(self) -> None:
        node = self.start().nodes[0]
        for parameter in ("key=b", "prefix", "watch", "limit=1", "after=a", "meta", "unknown"):
            self.assertEqual(node.ask("GET", f"{COUNT}&{parameter}").status, 400, parameter)
        self.assertIn("unknown parameter q", self.cluster(1).start().nodes[0].ask("GET", COUNT).json()["detail"])

    def test_stream_follows_commands_and_expiry(self) -> None:
        node = self.start().nodes[0]
        stream = self.open_stream(node, "a/?prefix&watch&meta")
        stream.until(commit(node, {"op": "delete", "prefix": "a/1"}))
        self.assertEqual(list(stream.keys), ["a/2"])
        (_, entry), = stream.until(commit(node, {"op": "put", "key": "a/2", "value": 2, "seconds": 1000}))
        self.assertIn(entry["ttl_ms"], range(1, 1000001))
        commit(node, {"op": "put", "key": "a/2", "value": 2, "seconds": 0.01})
        while stream.keys:
            stream.next()

    def test_log_and_replay_show_the_commands_of_timers(self) -> None:
        node = self.start().nodes[0]
        for command in {"op": "put", "key": "rung", "value": 1}, {"op": "refuse"}:
            scheduled = commit(node, {"op": "defer", "key": "timer", "command": command, "at": 10**9})
            watch = self.send(node, f"/v1/watch?from={scheduled + 1}").getresponse()
            event = next(json.loads(line[5:]) for line in watch if line.startswith(b"data:"))
            entry = node.ask("GET", f"/v1/log?from={event['index']}").json()["entries"][0]
            self.assertEqual([shown["command"] for shown in (event, entry, list_commands(node)[event["index"]])], [command] * 3)
            self.assertNotIn("timer", export_keys(node))

    def test_watches_of_keys_and_of_a_handler_share_no_result(self) -> None:
        node = self.start().nodes[0]
        for key, order in (("x", 1), ("y", -1)):
            query = urllib.parse.quote(json.dumps({"op": "get", "key": key}))
            waits = []
            for path in (f"/v1/kv/?q={query}", f"/v1/query?q={query}")[::order]:
                waits.append(self.send(node, path + "&wait=60s", headers={"If-None-Match": node.ask("GET", path).headers["ETag"]}))
            commit(node, {"op": "put", "key": key, "value": "secret"})
            self.assertEqual([json.load(wait.getresponse())["result"] for wait in waits[::order]], [{"found": True, "value": "secret"}, True])

    def test_reads_and_streams_during_a_slow_handler(self) -> None:
        node = self.start().nodes[0]
        commit(node, {"op": "fill", "first": 0, "end": 500, "value": "v" * 10000})
        commit(node, {"op": "fill", "first": 500, "end": 1000, "value": "v" * 10000})
        paused, abandoned = self.open_stream(node), self.open_stream(node)
        expiring = self.send(node, "/v1/kv/missing?wait=300ms", headers={"If-None-Match": '"0"'})
        gate = self.folder / "gate"
        command = self.send(node, "/v1/propose", json.dumps({"op": "hold", "path": str(gate)}))
        wait_for(gate.exists, "the handler runs")

        reads = [self.send(node, path) for path in ("/v1/kv/b", "/v1/kv/b?consistency=stale", "/v1/kv/a/?prefix", COUNT)]
        waiting = self.send(node, "/v1/kv/held?wait=60s", headers={"If-None-Match": '"0"'})
        late = self.send(node, "/v1/kv/held?watch")
        abandoned.close()
        paused.next()
        self.assertIn("is busy", node.ask("GET", "/v1/kv/b?timeout=400ms").json()["detail"])
        self.assertEqual(node.ask("GET", "/metrics").status, 200)
        gate.unlink()

        paused.until(json.load(command.getresponse())["index"])
        self.assertEqual((len(paused.keys), paused.keys["held"]), (1004, 1))
        self.assertEqual([read.getresponse().status for read in [*reads, expiring]], [200, 200, 200, 200, 404])
        self.assertEqual(waiting.getresponse().read(), b"1")
        self.assertIn(b"event: put\n", late.getresponse())


if __name__ == "__main__":
    unittest.main()
