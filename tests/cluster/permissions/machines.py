"""For each state machine: the commands that plant secrets, and samples of its commands and queries.

Each sample command changes the planted state. The first sample query returns a secret."""

import os

import key_service
from harness import RAFTD
from permissions.bodies import TABLES, Members, count_fields, draw_message, list_pairs, splice

TTL_S = 100000
LEASE = 77
SPARE_LEASES = range(1000000, 1000024)


class Machine:
    """`key` and `value` are the secrets. Each planting has another value."""

    argument = None
    has_time = False  # The state in a snapshot starts with the cluster's time.
    head_bytes = 0  # They precede that state.
    reader = "read"  # The least role that may see the secrets.
    bodies = 100  # Odd bodies for a route that takes queries.

    def __init__(self, key):
        self.key = key
        self.value = None
        self.revision = 0
        self.index = 0  # The last command of the planting.

    def samples(self):
        return self.commands() + self.queries()

    def draw(self, random):
        return splice(random, self.samples())

    def pairs(self):
        return []

    def planted(self, result):
        """Receives the result of the last command of `plant`."""


class Hashmap(Machine):
    argument = "hashmap"
    has_time = True

    def plant(self):
        """The first command puts the secret into the history."""
        return [{"op": "put", "key": self.key, "value": self.value}, {"op": "set", "key": self.key, "value": self.value, "ttl_ms": TTL_S * 1000}]

    def write_if_present(self):
        return {"op": "set", "key": self.key, "value": 1, "if": {"absent": False}}

    def commands(self):
        put = {"op": "put", "key": self.key, "value": 1}
        return [put, {"op": "cas", "key": self.key, "expected": self.value, "value": 1}, {"op": "delete", "key": self.key},
                self.write_if_present(), {"op": "touch", "key": self.key, "ttl_ms": TTL_S * 2000},
                {"op": "txn", "if": [{"key": self.key, "absent": False}], "then": [put], "else": [put]},
                {"op": "set", "key": self.key, "value": "1", "untyped": True},
                {"op": "set", "key": self.key + "-lasting", "value": 1, "unless_ttl": True},
                {"op": "set", "key": self.key, "value": 1, "keep_ttl": True},
                {"op": "add", "key": self.key + "-count", "by": 1}, {"op": "delete", "prefix": self.key},
                {"op": "delete", "prefix": self.key, "count": 1},
                {"op": "revert", "key": self.key, "before": self.index},
                {"op": "revert", "prefix": self.key, "before": self.index, "except": [self.key + "a"]},
                {"op": "purge", "key": self.key}, {"op": "purge", "prefix": self.key}]

    def queries(self):
        return [{"op": "get", "key": self.key, "meta": True}, {"op": "list", "prefix": "", "limit": 5, "folders": "/"}, {"op": "count"},
                {"op": "count", "prefix": self.key}, {"op": "history", "key": self.key}, {"op": "history", "prefix": self.key, "limit": 5},
                {"op": "history", "prefix": ""}, {"op": "revertible", "prefix": self.key}]


class Service(Hashmap):
    """Its queries are those that would reveal a secret if they bypassed the handlers."""

    argument = key_service.ARGUMENT
    head_bytes = 20
    reader = "admin"

    def plant(self):
        return [{"op": "put_reversed", "key": self.key[::-1], "value": self.value[::-1]}]

    def commands(self):
        return [{"op": "put", "key": "other", "value": 1}]

    def queries(self):
        return [{"op": "list", "prefix": ""}, {"op": "list", "prefix": "", "reads_keys": True}]


class Register(Machine):
    argument = "register"
    bodies = 30

    def plant(self):
        return [{"op": "write", "value": self.value}]

    def commands(self):
        return [{"op": "write", "value": 1}, {"op": "cas", "expected": self.value, "value": 1}]

    def queries(self):
        return [{"op": "read"}]


class Sqlite(Machine):
    argument = os.path.join(os.path.dirname(RAFTD), "machines", "sqlite.so")
    CHANGES = ["INSERT INTO t VALUES (2, 2)", "UPDATE t SET v = 1 RETURNING k", "DELETE FROM t", "DROP TABLE t", "CREATE INDEX i ON t (v)",
               "WITH n AS (SELECT 2) REPLACE INTO t SELECT 2, * FROM n", "ALTER TABLE t ADD COLUMN w"]
    OTHERS = ["SELECT * FROM t", "SELECT 1", "BEGIN", "COMMIT", "VACUUM", "REINDEX", "ANALYZE", "PRAGMA user_version = 7", "PRAGMA query_only = 0",
              "PRAGMA writable_schema = 1", "SELECT * FROM pragma_optimize", "CREATE TEMP TABLE t (k, v)", "SAVEPOINT s"]

    def plant(self):
        return [{"batch": [{"sql": "DROP TABLE IF EXISTS t"}, {"sql": "CREATE TABLE t (k, v)"},
                           {"sql": "INSERT INTO t VALUES (?, ?)", "args": [self.key, self.value]}]}]

    def commands(self):
        return [{"sql": sql} for sql in self.CHANGES] + [
            {"batch": [{"sql": "SELECT 1"}, {"sql": "DELETE FROM t"}]}, {"script": "SELECT 1; DELETE FROM t;"}, {"sql": "PRAGMA user_version = 7"}]

    def queries(self):
        return [{"sql": "SELECT * FROM t WHERE k = ?", "args": [self.key]}]

    def draw(self, random):
        statements = [random.choice(["", "", "", "EXPLAIN ", "/* SELECT */ "]) + random.choice(self.CHANGES + self.OTHERS) for _ in range(2)]
        return splice(random, [{"sql": statements[0]}, {"sql": "; ".join(statements)}, {"script": "; ".join(statements)},
                               {"batch": [{"sql": sql} for sql in statements]}])


class Etcd(Machine):
    """Besides a key with a lease, it plants an election whose leader has the secret value."""

    argument = "etcd"
    bodies = count_fields(*(call["schema"] for call in TABLES["machine_calls"]))

    def __init__(self, key):
        super().__init__(key.encode())
        self.election = self.key + b"-election"
        self.leader_key = self.election + b"/%x" % LEASE
        self.spare = 0

    def plant(self):
        value = self.value.encode()
        spare = [{"grant": {"ID": lease, "TTL": TTL_S}} for lease in SPARE_LEASES] if self.revision == 0 else []
        return [*spare, {"deleterange": {"key": b"\0", "range_end": b"\0"}}, {"grant": {"ID": LEASE, "TTL": TTL_S}},
                {"put": {"key": self.key, "value": value, "lease": LEASE}}, {"put": {"key": self.leader_key, "value": value, "lease": LEASE}}]

    def planted(self, result):
        self.revision = int(result["header"]["revision"])

    def leader(self):
        return {"name": self.election, "key": self.leader_key, "rev": self.revision, "lease": LEASE}

    def candidate(self):
        """Returns a request for the planted election, with a lease that no recent request has had."""
        self.spare += 1
        return {"name": self.election, "lease": SPARE_LEASES[self.spare % len(SPARE_LEASES)], "value": b"1"}

    def commands(self):
        put = {"key": self.key, "value": b"1"}
        return [{"put": put}, {"deleterange": {"key": self.key}}, {"txn": {"success": [{"request_put": put}]}},
                {"compaction": {"revision": self.revision}}, {"grant": {"TTL": TTL_S}}, {"revoke": {"ID": LEASE}}, {"keepalive": {"ID": LEASE}},
                {"putexpiring": {**put, "ttl_ms": TTL_S * 1000}}, {"deleteprefix": {"prefix": self.key}}]

    def queries(self):
        return [{"range": {"key": self.key}}, {"timetolive": {"ID": LEASE, "keys": True}}, {"leases": {}}, {"browse": {}}]

    def draw(self, random):
        calls = TABLES["machine_calls"]
        chosen = random.choices(calls, [count_fields(call["schema"]) for call in calls], k=random.choice([1, 1, 1, 2]))
        return Members((call["name"], draw_message(random, call["schema"], self)) for call in chosen)

    def pairs(self):
        return [{call["name"]: pair} for call in TABLES["machine_calls"] for pair in list_pairs(call["schema"], self.key)]

    def keys(self):
        return [self.key, self.key, self.election, self.leader_key, b"\0", b"other"]

    def numbers(self):
        return [LEASE, self.revision]
