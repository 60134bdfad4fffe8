"""All nodes are restarted one after the other, by SIGTERM and under load: no request fails of a client that retries once on
503."""

import http.client
import json
import multiprocessing
import socket
import threading
import time
import unittest

from harness import Client, ClusterTest, wait_for


class Caller(threading.Thread):
    """Calls the nodes in turn, each request on a connection of its own. Where nobody listens it takes the next node, as
    nothing was sent; a 503 is tried once again at the next one. All else that is not 200 is a failure."""

    def __init__(self, nodes, name):
        super().__init__(daemon=True)
        self.nodes, self.label = nodes, name
        self.stopping = threading.Event()
        self.acknowledged, self.failures, self.cut, self.retried, self.turn = {}, [], [], 0, 0

    def ask(self, path, body):
        """The answer; None if no node listens."""
        for _ in self.nodes:
            self.turn += 1
            client = Client(self.nodes[self.turn % len(self.nodes)].port, timeout=10.0)
            try:
                return client.ask("POST", path, body)
            except ConnectionRefusedError:
                continue
            finally:
                client.close()
        return None

    def request(self, path, body):
        try:
            answer = self.ask(path, body)
            if answer is not None and answer.status == 503:
                self.retried += 1
                time.sleep(float(answer.headers.get("Retry-After", "0")) / 10)
                answer = self.ask(path, body)
        except (OSError, http.client.HTTPException) as error:
            self.cut.append(repr(error))
            return None
        if answer is None or answer.status != 200:
            self.failures.append(repr(answer))
            return None
        return answer.json()

    def run(self):
        number = 0
        while not self.stopping.is_set():
            number += 1
            key = f"{self.label}-{number}"
            written = self.request("/v1/propose", json.dumps({"op": "put", "key": key, "value": number}))
            if written is not None:
                self.acknowledged[key] = written["index"]
                read = self.request("/v1/query", json.dumps({"op": "get", "key": key}))
                if read is not None and read["result"].get("value") != number:
                    self.failures.append(f"{key} was {read}")

    def stop(self):
        self.stopping.set()
        self.join(timeout=30)


def connect_again_and_again(port, stopping, cut):
    """Each connection has one request. Refused is fine, whatever else goes wrong is cut."""
    body = b'{"op":"get","key":"a"}'
    request = b"POST /v1/query HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%b" % (len(body), body)
    while not stopping.is_set():
        try:
            with socket.create_connection(("127.0.0.1", port), timeout=10.0) as connection:
                connection.sendall(request)
                if not connection.recv(4096).startswith(b"HTTP/1.1 "):
                    cut.put("no answer")
        except ConnectionRefusedError:
            time.sleep(0.001)
        except OSError as error:
            cut.put(repr(error))


class RollingTest(ClusterTest):
    def roll(self, cluster, callers):
        for node in cluster.nodes:
            self.assertEqual(node.stop(), 0)
            self.call_on(callers)
            node.start()
            wait_for(node.ready, f"node {node.number} serves again")
            self.call_on(callers)

    def call_on(self, callers):
        before = [len(caller.acknowledged) for caller in callers]
        wait_for(lambda: all(len(caller.acknowledged) > count + 5 for caller, count in zip(callers, before)), "writes go on")

    def calling(self, cluster):
        callers = [Caller(cluster.nodes, f"caller{number}") for number in range(3)]
        for caller in callers:
            caller.start()
        self.addCleanup(lambda: [caller.stop() for caller in callers])
        self.call_on(callers)
        return callers

    def check(self, cluster, callers):
        for caller in callers:
            caller.stop()
            self.assertEqual(caller.failures, [])
            self.assertEqual(caller.cut, [])
        cluster.wait_equal()
        for node in cluster.nodes:
            client = Client(node.port)
            for caller in callers:
                for key in caller.acknowledged:
                    answer = client.ask("POST", "/v1/query?consistency=stale", json.dumps({"op": "get", "key": key})).json()
                    self.assertEqual(answer["result"].get("value"), int(key.rsplit("-")[-1]), f"{key} on node {node.number}")
            client.close()
        self.assertEqual(len({node.status()["state_hash"]["hash"] for node in cluster.nodes}), 1)

    def test_no_request_fails_while_all_nodes_are_restarted(self):
        cluster = self.cluster(heartbeat="50ms", election="1s").start()
        callers = self.calling(cluster)
        self.roll(cluster, callers)
        self.check(cluster, callers)

    def test_who_is_just_connecting_is_not_cut_off(self):
        node = self.cluster(1).start().nodes[0]
        stopping, cut = multiprocessing.Event(), multiprocessing.SimpleQueue()
        callers = [multiprocessing.Process(target=connect_again_and_again, args=(node.port, stopping, cut), daemon=True) for _ in range(3)]
        for caller in callers:
            caller.start()
        for _ in range(40):  # A node that just closes its port cuts off somebody in one of ten stops.
            wait_for(node.ready, "it serves")
            self.assertEqual(node.stop(), 0)
            node.start()
        stopping.set()
        for caller in callers:
            caller.join()
        self.assertTrue(cut.empty(), cut.empty() or cut.get())


if __name__ == "__main__":
    unittest.main()
