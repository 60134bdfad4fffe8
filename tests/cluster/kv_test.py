"""/v1/kv on real clusters: forwarding, retries, waits, expiry and HTTP/2. tests/unit/api/kv has the details of the translation."""

import base64
import concurrent.futures
import json
import subprocess
import unittest

from harness import Client, ClusterTest, wait_for


class KeysTest(ClusterTest):
    def start(self, machine):
        self.nodes = self.cluster(extra=["--machine", machine]).start()
        self.first, self.second = self.nodes.followers()

    def write(self, node, method, path, body=None, **headers):
        """Repeats a write with one Idempotency-Key until it has a definite response, because the leader may change."""
        headers = {"Idempotency-Key": f"{method} {path}", **{name.replace("_", "-"): value for name, value in headers.items()}}
        return wait_for(lambda: (response := node.ask(method, "/v1/kv/" + path, body, headers)).status < 500 and response, "a response")

    def read(self, node, path):
        return wait_for(lambda: (response := node.ask("GET", "/v1/kv/" + path)).status < 500 and response, "a response")

    def check_retries(self):
        created = self.write(self.first, "PUT", "lock?ttl=1h", "me", If_None_Match="*")
        retried = self.write(self.second, "PUT", "lock?ttl=1h", "me", If_None_Match="*")
        self.assertEqual(retried.json(), {**created.json(), "duplicate": True})
        self.assertEqual({response.headers["ETag"] for response in (retried, self.read(self.second, "lock"))}, {created.headers["ETag"]})
        self.assertEqual(self.write(self.second, "PUT", "lock?ttl=1h", "you", If_None_Match="*").json()["code"], "key_reused")
        self.assertEqual(self.write(self.second, "PUT", "lock", "you", If_None_Match="*").status, 412)
        for node in (self.first, self.second):
            self.assertEqual(self.write(node, "DELETE", "lock", If_Match=created.headers["ETag"]).json()["deleted"], 1)

    def check_etags_on_one_connection(self):
        """A connection reuses its previous response."""
        client = Client(self.first.port)
        self.addCleanup(client.close)
        responses = [client.ask("PUT", f"/v1/kv/many/{number}", "v") for number in range(4)]
        for number, response in enumerate(responses):
            if response.status == 200:
                self.assertEqual(response.headers.get_all("ETag"), [self.read(self.second, f"many/{number}").headers["ETag"]])

    def check_largest_value(self):
        value = b"\x01" * (1 << 20)  # Its command is larger than --max-command-bytes.
        self.assertEqual(self.write(self.first, "PUT", "large", value).status, 200)
        self.assertEqual(self.read(self.second, "large").body, value)
        for node in (self.first, self.second):  # The result for the retry would be too large with the value.
            self.assertEqual(self.write(node, "DELETE", "large").json()["deleted"], 1)

    def check_wait_and_expiry(self):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waiter = pool.submit(self.second.ask, "GET", "/v1/kv/new?wait=19s", None, {"If-None-Match": '"0"'})
            wait_for(lambda: b"\nraftd_query_watches 1\n" in self.second.ask("GET", "/metrics").body or waiter.done(), "the wait")
            self.write(self.first, "PUT", "new", "here")
            if waiter.result().status < 500:
                self.assertEqual(waiter.result().body, b"here")
        self.write(self.first, "PUT", "new?ttl=50ms", "soon gone")
        wait_for(lambda: self.read(self.second, "new").status == 404, "the expiry")

    def check_all(self):
        self.check_retries()
        self.check_etags_on_one_connection()
        self.check_largest_value()
        self.check_wait_and_expiry()
        self.assertGreater(self.write(self.first, "DELETE", "?prefix&all").json()["deleted"], 0)
        self.assertEqual(self.read(self.second, "?prefix").json()["entries"], [])
        self.nodes.wait_equal()

    def test_hashmap(self):
        self.start("hashmap")
        self.check_all()

    def test_etcd(self):
        self.start("etcd")
        self.check_all()
        curl = ["curl", "-sS", "--fail", "--retry", "9", "--http2-prior-knowledge", f"http://127.0.0.1:{self.first.port}/v1/kv//registry/%FF"]
        value = bytes(range(256))
        subprocess.run([*curl, "-X", "PUT", "--data-binary", "@-"], input=value, check=True, capture_output=True)
        self.assertEqual(subprocess.run(curl, check=True, capture_output=True).stdout, value)
        request = json.dumps({"key": base64.b64encode(b"/registry/\xff").decode()})
        pair = wait_for(lambda: self.second.ask("POST", "/v3/kv/range", request).json().get("kvs"), "the key in etcd's API")[0]
        self.assertEqual(base64.b64decode(pair["value"]), value)
        head = subprocess.run([*curl, "--head"], check=True, capture_output=True, text=True).stdout
        self.assertIn(f'etag: "{pair["mod_revision"]}"', head)
        self.assertIn("content-length: 256", head)


if __name__ == "__main__":
    unittest.main()
