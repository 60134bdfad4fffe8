"""Sends random requests to etcd and raftd. GATEWAY_SEEDS is the number of seeds, and GATEWAY_SEED the first one."""

import base64
import json
import os
import random
import unittest

from comparison import Comparison, Watch
from harness import wait_for
from node_logs import LoggedTest

KEYS = [b"a", b"a\x00", b"aa", b"ab", b"b", b"ba", b"c", b"\x00", b"\xff", b"\xff\xff", b"k/1", b"k/2", b"k/3", b"k0"]
ENDS = [b"", b"\x00", b"b", b"a", b"c", b"k0", b"k/2", b"\xff", b"aa"]
VALUES = [b"", b"1", b"2", b"x" * 50, b"\x00\xff", b"10"]
LEASES = [7001, 7002, 7003, 7004]
SORTS = [("sort_order", ["NONE", "ASCEND", "DESCEND", 0, 1, 2]), ("sort_target", ["KEY", "VERSION", "CREATE", "MOD", "VALUE", 0, 1, 2, 3, 4])]


def text(data):
    return base64.b64encode(data).decode()


class RequestGenerator:
    """Generates the requests of one seed, with names and numbers in every allowed spelling."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.revision = 1

    def maybe(self, chance=0.3):
        return self.random.random() < chance

    def number(self, value):
        return value if self.maybe(0.5) else str(value)

    def near(self):
        """Returns a revision close to the current one."""
        return self.number(max(0, self.revision + self.random.randint(-8, 2)))

    def spell(self, body):
        """Sometimes converts the member names to camelCase."""
        if not self.maybe(0.2):
            return body
        return {name.split("_")[0] + "".join(part.capitalize() for part in name.split("_")[1:]): value for name, value in body.items()}

    def key_and_end(self, chance=0.6):
        body = {"key": text(self.random.choice(KEYS))}
        if self.maybe(chance):
            body["range_end"] = text(self.random.choice(ENDS))
        if self.maybe(0.02):
            del body["key"]
        return body

    def range(self):
        body = self.key_and_end()
        if self.maybe():
            body["limit"] = self.number(self.random.randint(0, 4))
        if self.maybe(0.4):
            body["revision"] = self.near()
        for name, values in SORTS:
            if self.maybe():
                body[name] = self.random.choice(values)
        for name in ("serializable", "keys_only", "count_only"):
            if self.maybe(0.15):
                body[name] = True
        for name in ("min_mod_revision", "max_mod_revision", "min_create_revision", "max_create_revision"):
            if self.maybe(0.1):
                body[name] = self.near()
        return self.spell(body)

    def put(self):
        body = {"key": text(self.random.choice(KEYS)), "value": text(self.random.choice(VALUES))}
        if self.maybe():
            body["lease"] = self.number(self.random.choice([*LEASES, 0]))
        if self.maybe():
            body["prev_kv"] = True
        if self.maybe(0.1):
            body["ignore_value"] = True
            if self.maybe(0.8):
                del body["value"]
        if self.maybe(0.1):
            body["ignore_lease"] = True
        return self.spell(body)

    def delete(self):
        body = self.key_and_end(0.4)
        if self.maybe():
            body["prev_kv"] = True
        return self.spell(body)

    def compare(self):
        name, number, value = self.random.choice([
            ("VERSION", 0, ("version", self.number(self.random.randint(0, 3)))), ("CREATE", 1, ("create_revision", self.near())),
            ("CREATE", 1, ("create_revision", self.number(0))), ("MOD", 2, ("mod_revision", self.near())),
            ("VALUE", 3, ("value", text(self.random.choice(VALUES)))), ("LEASE", 4, ("lease", self.number(self.random.choice([*LEASES, 0]))))])
        body = {"target": self.random.choice([name, number]), "key": text(self.random.choice(KEYS))}
        if self.maybe(0.9):
            body[value[0]] = value[1]
        if self.maybe(0.6):
            body["result"] = self.random.choice(["EQUAL", "GREATER", "LESS", "NOT_EQUAL", 0, 1, 2, 3])
        if self.maybe(0.2):
            body["range_end"] = text(self.random.choice(ENDS))
        return self.spell(body)

    def operation(self, depth):
        kind = self.random.choices(["range", "put", "delete_range", "txn"], [3, 5, 2, 1 if depth < 3 else 0])[0]
        made = {"range": self.range, "put": self.put, "delete_range": self.delete, "txn": lambda: self.txn(depth + 1)}[kind]()
        return self.spell({f"request_{kind}": made})

    def txn(self, depth=0):
        body = {}
        if self.maybe(0.7):
            body["compare"] = [self.compare() for _ in range(self.random.choice([1, 1, 1, 2, 3]))]
        for branch in ("success", "failure"):
            if self.maybe(0.8):
                body[branch] = [self.operation(depth) for _ in range(self.random.choice([0, 1, 1, 2, 3, 4]))]
        return body

    def safe_txn(self):
        """Returns a transaction that does not crash etcd, as an open-ended delete followed by a put with ignore_value does."""
        while True:
            body = self.txn()
            written = json.dumps(body)
            if "ignore" not in written or '"AA=="' not in written:
                return body

    def request(self):
        lease = {"ID": self.number(self.random.choice(LEASES))}
        return self.random.choices([
            ("/v3/kv/range", self.range()), ("/v3/kv/put", self.put()), ("/v3/kv/deleterange", self.delete()), ("/v3/kv/txn", self.safe_txn()),
            ("/v3/lease/grant", {"TTL": self.number(self.random.randint(600, 900)), **lease}),
            (self.random.choice(["/v3/lease/revoke", "/v3/kv/lease/revoke"]), lease), ("/v3/lease/keepalive", lease),
            (self.random.choice(["/v3/lease/timetolive", "/v3/kv/lease/timetolive"]), {**lease, "keys": True}),
            ("/v3/kv/compaction", {"revision": self.near()})], [20, 25, 8, 30, 6, 2, 2, 3, 0.7])[0]


class RandomTest(LoggedTest):
    def test_random_requests_get_the_same_responses(self):
        first, count = int(os.environ.get("GATEWAY_SEED", "1")), int(os.environ.get("GATEWAY_SEEDS", "4"))
        for seed in range(first, first + count):
            with self.subTest(seed=seed):
                comparison = Comparison()
                try:
                    self.run_seed(comparison, seed, int(os.environ.get("GATEWAY_REQUESTS", "1500")))
                finally:
                    comparison.close()

    def run_seed(self, comparison, seed, count):
        generator = RequestGenerator(seed)
        watched = {"create_request": {"key": text(b"\x00"), "range_end": text(b"\x00"), "prev_kv": True}}
        narrow = {"create_request": {"key": text(b"a"), "range_end": text(b"b"), "filters": ["NOPUT"]}}
        watches = [[Watch(node, body) for node in comparison.nodes] for body in (watched, narrow)]
        for _ in range(count):
            response = comparison.request(*generator.request())
            header = response.get("header") or response.get("result", {}).get("header") or {}
            generator.revision = int(header.get("revision", generator.revision))
        # The deletion of this key is the last event of every watch.
        last_key = text(b"a/last")
        comparison.request("/v3/kv/put", {"key": last_key})
        comparison.request("/v3/kv/deleterange", {"key": last_key})
        for ours, theirs in watches:
            for watch in (ours, theirs):
                wait_for(lambda watch=watch: any(kind == "DELETE" and kv["key"] == last_key for kind, kv, _ in watch.events()), "the last event")
            self.assertEqual(ours.events(), theirs.events())
            self.assertEqual(comparison.describe(0, ours.messages), comparison.describe(1, theirs.messages))
            ours.close()
            theirs.close()


if __name__ == "__main__":
    unittest.main()
