"""The requests with which the recorder fills a cluster. A fixture stores them with the responses, so the test does not use this file.

A workload gets the version of the release, such as (0, 5, 0). Each of its batches has a name, which keeps the keys apart. Keys with
`kept/` outlast the test, and those with `brief/` expire a second after the cluster starts again."""

import base64
from collections.abc import Callable
from typing import Any

from nodes import ADMIN_TOKEN

Message = dict[str, Any]
# A batch may have a function in place of a request. It gets the previous response, and returns the request.
Step = Message | Callable[[Message], Message]

DAY = 86400
VALUES = {"null": None, 'a"\n\0': {"list": [1, 2.5, "é\\"]}, "\uffff": 2**53 - 1, "😀": "x" * 70_000,
          "base64": base64.b64encode(bytes(range(256))).decode()}  # The log packs long runs of base64.
PAST, FUTURE = 1_700_000_000, 4_000_000_000  # In seconds since 1970. The recorder's clock is before both.


def propose(command):
    return {"path": "/v1/propose", "body": command}


def query(body, *members):
    return {"path": "/v1/query", "body": body} | ({"select": members} if members else {})


class Workload:
    since = (0, 1, 0)
    remembers_rejections = False  # A retry of a rejected command gets the first response.

    def __init__(self, version):
        self.version = version

    def make_options(self) -> list[str]:
        """Returns options that make the recorded nodes store something."""
        return []

    def make_setup(self):
        return []

    def make_batch(self, name):
        """Returns commands, which the release may accept or reject."""
        raise NotImplementedError

    def make_write(self, name):
        """Returns a command that every release accepts, and that changes the result of the first read."""
        raise NotImplementedError

    def make_new_write(self):
        """Like `make_write`, for the version under test."""
        return self.make_write("new")

    def make_tail(self):
        """Returns the commands that only one node stores."""
        return [self.make_write("tail")]

    def make_reads(self):
        """Returns requests that read the whole state."""
        raise NotImplementedError

    def make_brief_read(self):
        """Returns a read whose selected members are empty once the brief keys have expired, or None without such keys."""
        return None

    def make_logins(self):
        """Returns the requests that come last, and of which only the status is compared."""
        return []


class Hashmap(Workload):
    def __init__(self, version):
        super().__init__(version)
        self.has_expiry = version >= (0, 1, 1)
        self.has_level_8 = version >= (2, 0, 0)

    def make_batch(self, name):
        key = f"kept/{name}"
        commands = [{"op": "put", "key": f"{key}/{suffix}", "value": value} for suffix, value in VALUES.items()]
        commands += [
            {"op": "put", "key": key, "value": 2**64 + 1},
            {"op": "cas", "key": key, "expected": 2**64, "value": "wrong"},
            {"op": "cas", "key": key, "expected": 2**64 + 1, "value": "swapped", "comment": "ignored"},
            {"op": "delete", "key": f"{key}/null"},
            {"op": "put", "key": f"{key}/lenient", "value": 1, "expected": 0},  # Releases since 0.3.0 reject it.
            {"op": "put", "key": f"{key}/no ttl", "value": 1, "ttl_ms": 1},  # Releases since 0.2.0 reject it.
        ]
        if self.has_expiry:
            commands += [
                {"op": "set", "key": f"{key}/lease", "value": 1, "ttl_ms": 1000 * DAY, "if": {"absent": True}},
                {"op": "touch", "key": key, "ttl_ms": 2000 * DAY},
                {"op": "txn", "if": [{"key": key, "equals": "swapped"}], "then": [{"op": "put", "key": f"{key}/then", "value": 1}]},
                {"op": "add", "key": "kept/counter", "by": 5},
                {"op": "add", "key": key, "by": 1},
                {"op": "delete", "prefix": f"{key}/a"},
                {"op": "set", "key": f"brief/{name}", "value": 1, "ttl_ms": 1000},
            ]
        if self.has_level_8:
            commands += [
                {"op": "set", "key": f"{key}/then", "value": "2", "untyped": True},
                {"op": "set", "key": f"{key}/then", "value": "no number", "untyped": True},
                {"op": "set", "key": f"{key}/lease", "value": 2, "unless_ttl": True},
                {"op": "set", "key": f"{key}/lasting", "value": 2, "unless_ttl": True},
                {"op": "set", "key": f"{key}/lease", "value": 3, "keep_ttl": True},
                {"op": "delete", "prefix": f"{key}/lasting", "count": 2},
                {"op": "put", "key": f"{key}/counted", "value": 1},
                {"op": "delete", "prefix": f"{key}/counted", "count": 1},
            ]
        return list(map(propose, commands)) + (self.make_history(f"kept/history/{name}/") if self.has_level_8 else [])

    def make_history(self, prefix: str) -> list[Step]:
        """Leaves each kind of change, a counter, and a purged key that is the cause of a rejected revert."""
        def write(*keys: str, value: object) -> list[Message]:
            return [{"op": "put", "key": prefix + key, "value": value} for key in keys]

        mistake = [*write("changed", "new", "excepted", value={"wrong": "é"}), {"op": "delete", "key": prefix + "deleted"},
                   {"op": "touch", "key": prefix + "expiring", "ttl_ms": 1000 * DAY}, {"op": "add", "key": prefix + "counter", "by": 1}]
        return [
            propose({"op": "txn", "then": write("changed", "deleted", "expiring", "secret", value="first")}),
            propose({"op": "txn", "then": mistake}),
            lambda last: propose({"op": "revert", "prefix": prefix, "before": last["index"], "except": [prefix + "excepted"]}),
            *map(propose, write("secret", value="second")),
            propose({"op": "purge", "key": prefix + "secret"}),
            lambda last: propose({"op": "revert", "prefix": prefix, "before": last["index"] - 1}),
        ]

    def make_write(self, name):
        return propose({"op": "put", "key": "kept/last", "value": name})

    def make_tail(self):
        return [self.make_write("tail"), propose({"op": "delete", "key": "kept/first"})]

    def make_reads(self):
        keys = query({"op": "list", "prefix": "kept/", "limit": 1000} | ({"meta": True} if self.has_expiry else {}), "entries", "more")
        history = query({"op": "history", "prefix": "kept/history/", "limit": 1000}, "entries", "more", "since", "since_ms")
        return [keys, history] if self.has_level_8 else [keys]

    def make_brief_read(self):
        return query({"op": "list", "prefix": "brief/"}, "entries") if self.has_expiry else None


class Tokens(Workload):
    """`hashmap` with issued tokens, which are the authors in its history."""

    since = (2, 0, 0)

    def __init__(self, version: tuple[int, ...]) -> None:
        super().__init__(version)
        self.tokens: list[str] = []

    def make_batch(self, name: str) -> list[Step]:
        def issue(**body: str) -> Message:
            return {"path": "/v1/tokens", "body": body, "token": ADMIN_TOKEN}

        def write(issued: Message) -> Message:
            self.tokens.append(issued["token"])
            return self.make_write(f"by {issued['name']}") | {"token": issued["token"]}

        def revoke(issued: Message) -> Message:
            self.tokens.append(issued["token"])
            return {"method": "DELETE", "path": f"/v1/tokens/{issued['id']}", "token": ADMIN_TOKEN}

        def write_anonymously(issued: Message) -> Message:
            self.tokens.append(issued["token"])
            return self.make_write("anonymous")

        return [issue(name=name, role="write"), write,
                issue(name=f"{name}-limited", role="write:kept/,read:shared/", ttl="30000d"), write,
                issue(name=f"{name}-expired", role="read", ttl="1d"), write_anonymously,  # The recorder's clock is far in the past.
                issue(name=f"{name}-revoked", role="admin"), revoke]

    def make_write(self, name: str) -> Message:
        return propose({"op": "put", "key": "kept/last", "value": name})

    def make_reads(self) -> list[Message]:
        logins = [{"method": "GET", "path": "/v1/whoami", "token": token, "select": ["status", "name", "role", "prefixes"]} for token in self.tokens]
        return [query({"op": "history", "key": "kept/last"}, "entries"), *logins, query({"op": "get", "key": "kept/last"})]


class Register(Workload):
    def make_batch(self, name):
        commands = [{"op": "write", "value": value} for value in (*VALUES.values(), name)]
        commands += [{"op": "cas", "expected": name, "value": [name]}, {"op": "cas", "expected": name, "value": "wrong"}]
        return list(map(propose, commands))

    def make_write(self, name):
        return propose({"op": "write", "value": name})

    def make_reads(self):
        return [query({"op": "read"})]


def encode(text):
    return base64.b64encode(text.encode()).decode()


def put(key, value="", **members):
    return {"key": encode(key), "value": encode(value), **members}


def select_prefix(prefix):
    return {"key": encode(prefix + "/"), "range_end": encode(prefix + "0")}


class Etcd(Workload):
    since = (0, 1, 1)
    LEASES = {"first": 10, "second": 20, "third": 30}  # The ID of each batch's lasting lease. The next two are brief and revoked.
    COMPACTED_REVISION = 4

    def make_setup(self):
        commands = [{"put": put("kept/history", str(number))} for number in range(5)] + [{"compaction": {"revision": self.COMPACTED_REVISION}}]
        return list(map(propose, commands))

    def make_batch(self, name):
        key, lease = f"kept/{name}", self.LEASES[name]
        commands = [
            {"put": put(key, "\0é" * 300)},
            {"put": put(key, "second", prev_kv=True)},
            {"put": put(f"{key}/deleted")},
            {"deleterange": {"key": encode(f"{key}/deleted"), "prev_kv": True}},
            {"txn": {"compare": [{"key": encode(key), "target": "VERSION", "version": 2}], "success": [{"request_put": put(f"{key}/then")}]}},
            {"txn": {"success": [{"request_put": put(f"{key}/twice")}] * 2}},
            {"put": put(f"{key}/no lease", lease=99)},
            {"put": put(f"{key}/two calls"), "deleterange": {"key": encode(key)}},  # Releases since 0.3.0 reject it.
            {"grant": {"ID": lease, "TTL": DAY}},
            {"put": put(f"{key}/leased", lease=lease)},
            {"keepalive": {"ID": lease}},
            {"grant": {"TTL": DAY}},
            {"grant": {"ID": lease + 2, "TTL": DAY}},
            {"put": put(f"{key}/revoked", lease=lease + 2)},
            {"revoke": {"ID": lease + 2}},
            {"grant": {"ID": lease + 1, "TTL": 1}},
            {"put": put(f"brief/{name}", lease=lease + 1)},
        ]
        # The ID of this lease follows from the key below level 4, and from a secret later.
        expiring = {"method": "PUT", "path": f"/v1/kv/{key}/ttl?ttl=24h", "body": 1, "key": f"ttl-{name}"}
        return ([expiring] if self.version >= (0, 3, 0) else []) + list(map(propose, commands))

    def make_write(self, name):
        return propose({"put": put("kept/last", name)})

    def make_tail(self):
        return [self.make_write("tail"), propose({"revoke": {"ID": self.LEASES["second"]}})]

    def make_reads(self):
        return [query({"range": select_prefix("kept")}, "kvs", "count"), {"path": "/v3/lease/leases", "body": {}, "select": ["leases"]},
                {"path": "/v3/lease/timetolive", "body": {"ID": self.LEASES["first"], "keys": True}, "select": ["grantedTTL", "keys"]},
                query({"range": select_prefix("kept") | {"revision": self.COMPACTED_REVISION}}, "kvs") | {"is_history": True}]

    def make_brief_read(self):
        return query({"range": select_prefix("brief")}, "kvs")


def call_auth(*calls):
    return [{"path": f"/v3/auth/{path}", "body": body} for path, body in calls]


class EtcdUsers(Etcd):
    since = (0, 5, 0)

    def make_options(self) -> list[str]:
        return ["--auto-compaction-retention=0"] if self.version >= (2, 0, 0) else []  # The leader appends `keephistory`.

    def make_setup(self):
        root = call_auth(("user/add", {"name": "root", "password": "secret"}), ("user/grant", {"user": "root", "role": "root"}))
        return super().make_setup() + root

    def make_batch(self, name):
        permission = {"permType": "READ", **select_prefix(f"kept/{name}")}
        user = call_auth(("role/add", {"name": name}), ("role/grant", {"name": name, "perm": permission}),
                         ("user/add", {"name": name, "password": name}), ("user/grant", {"user": name, "role": name}))
        return user + super().make_batch(name)

    def make_reads(self):
        calls = call_auth(("user/list", {}), ("user/get", {"name": "first"}), ("role/list", {}), ("role/get", {"role": "second"}))
        return super().make_reads() + [call | {"select": ["users", "roles", "perm"]} for call in calls]

    def make_logins(self):
        logins = [("root", "wrong"), ("root", "secret"), ("third", "third")]
        return call_auth(("enable", {}), *(("authenticate", {"name": name, "password": password}) for name, password in logins))


class Sqlite(Workload):
    """Uses only statements whose outcome is the same in every version of SQLite."""

    # The effect of each depends on the feature level. Only SQLite's own LIKE reads in the order of the index.
    WRITES = ["INSERT INTO seen SELECT b FROM names WHERE a LIKE 'x%'", "INSERT INTO seen VALUES (last_insert_rowid())",
              "INSERT INTO seen SELECT * FROM completion", "INSERT INTO seen VALUES (instr(zeroblob(900000), zeroblob(900000)))",
              "INSERT INTO seen VALUES (random())", "INSERT INTO seen VALUES (CURRENT_TIMESTAMP)", "INSERT INTO seen VALUES (changes())"]

    def make_setup(self):
        statements = ["CREATE TABLE seen (n)", "CREATE TABLE completion AS SELECT 7", "CREATE TABLE names (a TEXT COLLATE NOCASE UNIQUE, b)",
                      "INSERT INTO names VALUES ('xb', 1), ('xa', 2)"]
        return [propose({"sql": sql}) for sql in statements]

    def make_batch(self, name):
        insert = {"sql": "INSERT INTO seen VALUES (?), (?), (?), (?), (x'00ff')", "args": [name, 2**63 - 1, 2.5, "é" * 35_000]}
        commands = [insert, *({"sql": sql} for sql in self.WRITES),
                    {"batch": [insert, {"sql": "INSERT INTO names VALUES ('XA', 3)"}]},
                    {"sql": f"CREATE TABLE {name} (a PRIMARY KEY, b DEFAULT CURRENT_TIMESTAMP)"},
                    {"script": f"BEGIN; INSERT INTO seen VALUES ('script {name}'); COMMIT;"},
                    {"script": f"CREATE TABLE orphans_{name} (a REFERENCES names (a)); INSERT INTO orphans_{name} VALUES ('missing');"}]
        return list(map(propose, commands))

    def make_write(self, name):
        return propose({"sql": "INSERT INTO seen VALUES (?)", "args": [name]})

    def make_tail(self):
        return [self.make_write("tail"), *(propose({"sql": sql}) for sql in self.WRITES)]

    def make_reads(self):
        statements = ["SELECT rowid, n FROM seen", "SELECT * FROM names ORDER BY a", "SELECT type, name, sql FROM sqlite_master"]
        return [query({"sql": sql}, "rows") for sql in statements]


class Program(Workload):
    """The programs in the folder `programs`."""

    since = (0, 6, 0)

    def make_batch(self, name):
        key = f"kept/{name}"
        commands = [{"op": "put", "key": f"{key}/{suffix}", "value": value} for suffix, value in VALUES.items()]
        commands += [
            {"op": "draw", "key": key},
            {"op": "count", "key": "kept/counter"},
            {"op": "remove", "key": f"{key}/null"},
            {"op": "remove", "key": "missing"},
            {"op": "reject", "key": f"{key}/rejected"},
            {"op": "put", "key": f"{key}/lease", "value": 1, "seconds": DAY},
            {"op": "put", "key": f"brief/{name}", "value": 1, "seconds": 1},
        ]
        return list(map(propose, commands))

    def make_write(self, name):
        return propose({"op": "draw", "key": f"kept/{name}"})

    def make_reads(self):
        return [query({"op": "dump", "prefix": "kept/"})]

    def make_brief_read(self):
        return query({"op": "dump", "prefix": "brief/"})


class Service(Program):
    since = (0, 7, 0)
    remembers_rejections = True

    def make_batch(self, name):
        count = {"op": "count", "key": "kept/timers that ran"}
        timers = [propose({"op": "defer", "key": key, "command": count, "at": at})
                  for key, at in ((f"brief/timer {name}", PAST), (f"kept/timer/{name}", FUTURE)) if self.version >= (0, 8, 0)]
        return timers + super().make_batch(name)

    def make_new_write(self):
        return propose({"op": "defer", "key": "kept/new", "command": {"op": "count", "key": "never"}, "at": FUTURE})

    def make_reads(self):
        timers = [{"method": "GET", "path": "/v1/kv/kept/timer/?prefix", "select": ["entries"]}] if self.version >= (0, 8, 0) else []
        return super().make_reads() + timers


WORKLOADS = {"hashmap": Hashmap, "tokens": Tokens, "register": Register, "etcd": Etcd, "etcd_users": EtcdUsers, "sqlite": Sqlite,
             "python": Program, "javascript": Program, "service": Service}

# Statements at the edges of SQLite's rules. Their outcomes depend on the feature level, and some on the version of SQLite.
COUNT = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < {}) "
EDGE_STATEMENTS = [
    "CREATE TABLE t (a UNIQUE, b DEFAULT CURRENT_TIMESTAMP CHECK (b\n!= 7))", "INSERT INTO t VALUES (1, date(2451545))",
    "INSERT INTO t VALUES (2, 7)", "INSERT INTO t (a) VALUES (3)", "CREATE INDEX i ON t (date(b))", "SELECT 0 * random()", "SELECT changes()",
    "SELECT 0 * date('now')", "SELECT time(0, 'localtime')", "SELECT sqrt(4)", "SELECT unhex('00')", "SELECT * FROM pragma_table_info('t')",
    "PRAGMA foreign_keys = OFF", "PRAGMA user_version = 1", "CREATE TEMP TABLE u (a)", "ANALYZE", "VACUUM", "BEGIN", "EXPLAIN SELECT 1",
    "ALTER TABLE t ADD COLUMN c CHECK (c > 0)", "SELECT 1 LIKE hex(zeroblob(26))", "SELECT 1" + " UNION SELECT 1" * 50, "SELECT 1" + ", 1" * 500,
    COUNT.format(10001) + "SELECT n FROM c", COUNT.format(1100000) + "SELECT max(n) FROM c", COUNT.format(1300000) + "SELECT max(n) FROM c",
    COUNT.format(4000) + "SELECT count(DISTINCT n || zeroblob(20000)) FROM c", "SELECT a, length(b) FROM t",
    "SELECT printf('%2000000d', 1)", "SELECT last_insert_rowid()", "CREATE TABLE w (a CHECK (instr(a)))", "ALTER TABLE t ADD h TEXT AS (md5(a))",
    "CREATE TABLE completion (a)", "SELECT * FROM completion", "SELECT * FROM dbstat", "SELECT instr(zeroblob(900000), zeroblob(900000))",
    "SELECT unistr('\\u00e9')", "PRAGMA max_page_count = 1000",
]
WRAPPED_CALLS = COUNT.format(20) + """SELECT substr(a, 1, 1), substr(a, 2), length(a), a = lower(a) COLLATE NOCASE, trim(a), trim(a, '0'),
    a LIKE '%1', hex(a), printf('%d', n), printf('%d%s', n, a) FROM (SELECT n, hex(zeroblob(99)) || n AS a FROM c)"""
SPARE_BITS = 19


def make_charge(steps):
    """Returns a command that takes the steps of WRAPPED_CALLS, a fixed number, and `steps` more. printf takes one for a precision of 30."""
    charge = {"sql": "SELECT printf('%.*s%.*s%.*s', 1995e6, '', 1995e6, '', 1995e6 + 30 * ?, '')", "args": [steps]}
    return propose({"batch": [{"sql": WRAPPED_CALLS}, charge]})
