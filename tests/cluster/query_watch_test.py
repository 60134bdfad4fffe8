"""Watched queries: whichever node fails, a client eventually has the current result, and its results never go back in time."""

import json
import time
import unittest
import urllib.parse

from followers import Streamer, Waiter
from harness import SLOW_CLOCK, Client, ClusterTest, Writer, wait_for

LIST = {"op": "list", "prefix": "through", "limit": 1000}


def url(query, parameters=""):
    return f"/v1/query?{urllib.parse.urlencode({'q': json.dumps(query)})}{parameters}"


class QueryWatchTest(ClusterTest):
    def check_watches_survive_failures(self, *extra):
        cluster = self.cluster(extra=extra).start()
        followers = [kind(cluster.nodes, LIST, first) for first in range(3) for kind in (Streamer, Waiter)]
        writers = [Writer(node, f"through{node.number}") for node in cluster.nodes]
        for thread in followers + writers:
            thread.start()
        self.addCleanup(lambda: [writer.stop() for writer in writers if writer.is_alive()])
        self.addCleanup(lambda: [follower.stopping.set() for follower in followers])
        for round_number in range(6):
            seen = [follower.results for follower in followers]
            wait_for(lambda seen=seen: self.failures(followers) or all(follower.results > before for follower, before in zip(followers, seen)),
                     "all receive changes")
            node = cluster.nodes[round_number % 3]
            if round_number % 3 == 2:
                node.freeze()
                wait_for(lambda node=node: any(other.status()["role"] == "leader" for other in cluster.nodes if other is not node), "another leads")
                node.thaw()
            else:
                node.kill()
                wait_for(lambda node=node: any(other.status()["role"] == "leader" for other in cluster.nodes if other is not node), "another leads")
                node.start()
            cluster.wait_ready()
        for writer in writers:
            writer.stop()
        cluster.wait_equal()
        last = cluster.nodes[0].query(LIST).json()["result"]
        wait_for(lambda: all(follower.result == last for follower in followers) or self.failures(followers), "all have the last result")
        self.assertEqual(self.failures(followers), [])
        print(f"{sum(follower.results for follower in followers)} results seen by {len(followers)} followers through "
              f"{sum(follower.breaks for follower in followers)} breaks")
        if not extra:  # With snapshots, the start of the log is compacted away.
            self.check_history(cluster, writers)

    @staticmethod
    def failures(followers):
        return [follower.failure for follower in followers if follower.failure is not None]

    def test_the_last_result_matches_the_state_after_node_failures(self):
        self.check_watches_survive_failures()

    def test_the_last_result_matches_the_state_with_frequent_snapshots(self):
        self.check_watches_survive_failures("--snapshot-entries", "50", "--cache-bytes", "0")

    def test_long_poll_works_on_any_node_with_any_consistency(self):
        cluster = self.cluster().start()
        query = {"op": "get", "key": "a"}
        cluster.nodes[0].propose({"op": "put", "key": "a", "value": 0})
        cluster.wait_equal()
        value = 0
        for node in cluster.nodes:
            for consistency in ("linearizable", "lease", "stale"):
                client = Client(node.port)
                response = client.ask("GET", url(query, f"&consistency={consistency}"))
                self.assertEqual(response.json()["result"]["value"], value)
                headers = {"If-None-Match": response.headers["ETag"]}
                self.assertEqual(client.ask("GET", url(query, f"&consistency={consistency}&wait=100ms"), headers=headers).status, 304)
                value += 1
                client.connection.request("GET", url(query, f"&consistency={consistency}&wait=60s"), headers=headers)
                time.sleep(0.05)  # Usually enough for the request to start waiting. If not, the response is the same.
                cluster.nodes[0].propose({"op": "put", "key": "a", "value": value})
                response = client.connection.getresponse()
                self.assertEqual((response.status, json.loads(response.read())["result"]["value"]), (200, value))
                client.close()

    def test_sigterm_ends_streams_and_long_polls(self):
        cluster = self.cluster(count=1, heartbeat="10ms", election="100ms", environment=SLOW_CLOCK).start()
        node = cluster.nodes[0]
        etag = node.ask("GET", url({"op": "count"})).headers["ETag"]
        waiter, streamer = Client(node.port), Client(node.port)
        waiter.connection.request("GET", url({"op": "count"}, "&wait=60s"), headers={"If-None-Match": etag})
        streamer.connection.request("GET", url({"op": "count"}).replace("query?", "query/watch?"))
        stream = streamer.connection.getresponse()
        wait_for(lambda: stream.readline().startswith(b"data: "), "the first result")
        self.assertEqual(node.stop(), 0)
        self.assertEqual(json.loads(waiter.connection.getresponse().read())["code"], "shutting_down")
        self.assertIn(b"event: end\n", stream.read())
        waiter.close()
        streamer.close()


if __name__ == "__main__":
    unittest.main()
