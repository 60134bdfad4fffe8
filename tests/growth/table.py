"""The requests that the growth test sends for each call. README.md explains the kinds of rows.

A request is a function of the sizes `s`. It returns a message as in permissions/bodies.py, whose members "{key}", "?", "headers" and "body" go
into those parts of an HTTP request. The state has `s.keys` keys with the prefix k/, and the large values of LARGE_KEYS."""

import os
from collections import namedtuple

from permissions.bodies import to_json

IS_LONG = bool(os.environ.get("GROWTH_LONG"))
LEASE, TTL_S, LARGE_BYTES = 1, 100000, 100000
NDJSON = {"content-type": "application/x-ndjson"}
LARGE_KEYS = [f"large/{i}" for i in range(4)]


class Sizes(namedtuple("Sizes", "keys key_bytes value_bytes operations lines calls serial first_revision revision", defaults=(0, 0, 0))):
    """`serial` counts the requests. The keys were written from `first_revision` to `revision`, which are log indexes except with etcd."""

    def text(self, prefix="new/"):
        """Returns a key that no other request has. Such keys differ only at their ends."""
        return prefix + str(self.serial).rjust(self.key_bytes - len(prefix), "0")

    def key(self, prefix="new/"):
        return self.text(prefix).encode()

    def planted(self):
        """Returns a planted key, which the request may delete."""
        return f"k/{1 + self.serial % 400:07}"

    def value(self):
        return "v" * self.value_bytes

    def each(self, count):
        """Returns the sizes for each of `count` parts of a request."""
        return [self._replace(serial=self.serial * count + i) for i in range(count)]


USUAL = Sizes(keys=1000, key_bytes=100, value_bytes=1000, operations=12, lines=100, calls=10)
TENFOLD = Sizes(*(10 * size for size in USUAL))
# A key that is stored has at most 4,080 bytes, but only the size of a message limits the key of a read or a watch.
LIMITS = [Sizes(keys=1000000, key_bytes=4080, value_bytes=1000000, operations=128, lines=100000, calls=9900), USUAL._replace(key_bytes=1000000)]

Point = namedtuple("Point", "name request")
Scan = namedtuple("Scan", "name request")
Wipe = namedtuple("Wipe", "name request")
Held = namedtuple("Held", "name request remove", defaults=(None,))  # `remove` is the message that ends one item of a stream.
Burst = namedtuple("Burst", "name request")

ALL = {"key": b"k/", "range_end": b"k0"}
LARGE = {"key": b"large/", "range_end": b"large0"}
BY_VALUE = {"sort_order": 2, "sort_target": 4}
PLAIN = [Scan("", lambda s: {})]
PLAIN_STREAM = [Held("", lambda s: {})]


def put(s):
    return {"key": s.key(), "value": s.value().encode()}


def txn(kind, requests):
    return {"success": [{"request_" + kind: request} for request in requests]}


def compare(s):
    return [{**ALL, "target": 2, "result": 1}] * s.operations


def copy_large_values(s):
    return txn("put", [{"key": key.encode(), "ignore_value": True} for key in LARGE_KEYS])


def leader(s, key):
    return {"leader": {"name": b"k", "key": key.encode(), "rev": s.first_revision + int(key[2:]), "lease": LEASE}}


def watch(s, **members):
    return {"create_request": {"watch_id": 1 + s.serial, **members}}


def cancel_watch(s):
    return {"cancel_request": {"watch_id": 1 + s.serial}}


RANGES = [
    Point("one key", lambda s: {"key": s.key("k/")}),
    Scan("all keys", lambda s: ALL),
    Scan("large values", lambda s: LARGE),
    Scan("a page", lambda s: {**ALL, "limit": 500}),
    Scan("an old revision", lambda s: {**ALL, "revision": s.revision - 1, "count_only": True}),
]

METHODS = {
    "KV/Range": [*RANGES, Scan("sorted", lambda s: {**ALL, **BY_VALUE, "limit": 1}),
                 Scan("filtered", lambda s: {**ALL, "min_mod_revision": s.revision + 1})],
    "KV/RangeStream": RANGES,
    "KV/Put": [Point("", put), Point("with a lease", lambda s: {**put(s), "lease": LEASE}), Burst("", put)],
    "KV/DeleteRange": [Point("one key", lambda s: {"key": s.planted().encode()}), Wipe("all keys", lambda s: ALL),
                       Wipe("with values", lambda s: {**ALL, "prev_kv": True})],
    "KV/Txn": [
        Point("puts", lambda s: txn("put", map(put, s.each(s.operations)))),
        Scan("large values", lambda s: txn("range", [LARGE])),
        Scan("sorted ranges", lambda s: txn("range", [{**ALL, **BY_VALUE, "limit": 1}] * s.operations)),
        Scan("comparisons", lambda s: {"compare": compare(s)}),
        Scan("nested comparisons", lambda s: txn("txn", [{"compare": compare(s)[::2]}] * (s.operations // 2))),
        Scan("comparisons and a put", lambda s: {"compare": compare(s), **txn("put", [{"key": b"new/"}])}),
        Burst("ignore_value", copy_large_values),
    ],
    "KV/Compact": [Wipe("", lambda s: {"revision": s.revision})],
    "Watch/Watch": [Held("other keys", lambda s: watch(s, key=s.key()), cancel_watch),
                    Held("one key", lambda s: watch(s, key=b"large/0"), cancel_watch),
                    Held("one range", lambda s: watch(s, **LARGE, prev_kv=True), cancel_watch),
                    Held("the history", lambda s: watch(s, key=s.key("k/"), start_revision=s.first_revision), cancel_watch)],
    "Lease/LeaseGrant": [Point("", lambda s: {"TTL": TTL_S})],
    "Lease/LeaseRevoke": [Wipe("", lambda s: {"ID": LEASE})],
    "Lease/LeaseKeepAlive": [Held("", lambda s: {"ID": LEASE + s.serial})],
    "Lease/LeaseTimeToLive": [Point("", lambda s: {"ID": LEASE}), Scan("with keys", lambda s: {"ID": LEASE, "keys": True})],
    "Lock/Lock": [Held("", lambda s: {"name": b"k"})],
    "Lock/Unlock": [Point("", lambda s: {"key": s.key()})],
    "Election/Campaign": [Held("", lambda s: {"name": b"k", "value": s.value().encode()})],
    "Election/Proclaim": [Point("", lambda s: {**leader(s, "k/0000000"), "value": s.value().encode()})],
    "Election/Resign": [Point("", lambda s: leader(s, s.planted()))],
    "Election/Leader": [Scan("", lambda s: {"name": b"k"})],
    "Election/Observe": [Held("other names", lambda s: {"name": s.key()}), Held("one name", lambda s: {"name": b"large"})],
    "Health/Watch": PLAIN_STREAM,
    **dict.fromkeys(["Lease/LeaseLeases", "Cluster/MemberList", "Maintenance/Status", "Maintenance/Alarm", "Maintenance/Hash", "Maintenance/HashKV",
                     "Maintenance/Defragment", "Maintenance/Snapshot", "Health/Check"], PLAIN),
}


def grant(role, key):
    return {"name": role, "perm": {"permType": 2, "key": key}}


# The JSON path and the request of each Auth call. users.py sends them in this order.
AUTH = {
    "AuthStatus": ("status", {}), "UserList": ("user/list", {}), "RoleList": ("role/list", {}),
    "UserGet": ("user/get", {"name": "many"}), "RoleGet": ("role/get", {"role": "all"}),
    "UserAdd": ("user/add", {"name": "new"}), "UserDelete": ("user/delete", {"name": "new"}),
    "UserChangePassword": ("user/changepw", {"name": "many", "password": "p"}),
    "UserGrantRole": ("user/grant", {"user": "many", "role": "all"}), "UserRevokeRole": ("user/revoke", {"name": "many", "role": "all"}),
    "RoleGrantPermission": ("role/grant", grant("all", b"!")), "RoleRevokePermission": ("role/revoke", {"role": "all", "key": b"!"}),
    "RoleDelete": ("role/delete", {"role": "all"}), "RoleAdd": ("role/add", {"name": "all"}),
    "AuthDisable": ("disable", {}), "AuthEnable": ("enable", {}),
}


def put_entry(s):
    return {"op": "put", "key": s.text(), "value": s.value()}


def schedule(prefix, count, value, seconds=TTL_S):
    return {"prefix": prefix, "count": count, "value": value, "seconds": seconds}


def conditions(s):
    return [{"key": LARGE_KEYS[0], "absent": False}] * s.operations


def revert_planting(s: Sizes) -> dict[str, object]:
    return {"prefix": "k/", "before": s.first_revision}


# The commands and queries of each state machine. A text names the method whose rows apply in the long form.
COMMANDS = {
    "register": {"write": [Point("", lambda s: {"value": s.value()}), Scan("large", lambda s: {"value": "v" * LARGE_BYTES})],
                 "cas": [Point("", lambda s: {"expected": [s.value()] * s.operations, "value": 1})]},
    "hashmap": {
        "put": [Point("", put_entry), Burst("", put_entry)],
        "cas": [Point("", lambda s: {**put_entry(s), "op": "cas"}), Scan("large", lambda s: {"key": LARGE_KEYS[0], "expected": 1, "value": 1})],
        "set": [kind("", lambda s: {**put_entry(s), "op": "set", "ttl_ms": 1000 * TTL_S}) for kind in (Point, Burst)],
        "add": [Point("", lambda s: {"key": s.text("count/"), "by": 1})],
        "touch": [Point("", lambda s: {"key": s.planted(), "ttl_ms": 1000 * TTL_S})],
        "delete": [Point("one key", lambda s: {"key": s.planted()}), Wipe("all keys", lambda s: {"prefix": "k/"}),
                   Scan("a wrong count", lambda s: {"prefix": "k/", "count": 0})],
        "txn": [Point("puts", lambda s: {"if": conditions(s), "then": list(map(put_entry, s.each(s.operations)))}),
                Wipe("deletions", lambda s: {"then": [{"op": "delete", "prefix": "k/"}] * s.operations}),
                Burst("", lambda s: {"then": [put_entry(s)]})],
        "revert": [Scan("one key", lambda s: {"key": s.planted(), "before": s.revision}),
                   Scan("a dry run", lambda s: {**revert_planting(s), "dry_run": True, "except": [part.text("k/") for part in s.each(100)]}),
                   Wipe("all keys", revert_planting)],
        "purge": [Scan("large values", lambda s: {"prefix": "large/"}), Wipe("all keys", lambda s: {"prefix": "k"})],
    },
    "service": {"put": [Point("", put_entry), Burst("", put_entry)],
                "fill": [Scan("", lambda s: {"first": 0, "end": 100 * s.operations, "value": "v"})],
                "schedule": [*(kind("one timer", lambda s: schedule(s.text(), 1, s.value())) for kind in (Point, Burst)),
                             Scan("many timers", lambda s: schedule("k/", 100 * s.operations, "v"))],
                "delete": [Point("one key", lambda s: {"prefix": s.planted()}), Wipe("many keys", lambda s: {"prefix": "k/000"})]},
    "etcd": {"put": "KV/Put", "deleterange": "KV/DeleteRange", "txn": "KV/Txn", "compaction": "KV/Compact", "grant": "Lease/LeaseGrant",
             "revoke": "Lease/LeaseRevoke", "keepalive": [Point("", lambda s: {"ID": LEASE})],
             "adopt": [], "tokenkey": [],  # Only a node proposes them.
             "putexpiring": [Scan("comparisons", lambda s: {"key": b"new/", "ttl_ms": 1000 * TTL_S, "compare": compare(s)}),
                             Burst("", lambda s: {**put(s), "ttl_ms": 1000 * TTL_S})],
             "deleteprefix": [Wipe("", lambda s: {"prefix": b"k/"})]},
}
QUERIES = {
    "register": {"read": [Point("", lambda s: {"comment": s.text()})]},
    "hashmap": {"get": [Point("", lambda s: {"key": s.text("k/")})],
                "count": [Scan("", lambda s: {"prefix": "k/"})],
                "list": [Point("a page", lambda s: {"prefix": "k/", "limit": 500}), Scan("large values", lambda s: {"prefix": "large/"}),
                         Scan("folders", lambda s: {"folders": "0"}), Scan("a search", lambda s: {"contains": s.text()})],
                "history": [Scan("one key", lambda s: {"key": s.text("k/")}), Scan("all keys", lambda s: {"prefix": "", "limit": 1000}),
                            Scan("large values", lambda s: {"prefix": "large/"})],
                "revertible": [Scan("", lambda s: {"prefix": "k/"})]},
    "service": {"get": [Point("", lambda s: {"key": s.text("k/")}), Scan("large", lambda s: {"key": LARGE_KEYS[0]})],
                "count_last": [Point("a page", lambda s: {"prefix": "k/", "limit": 50}),
                               Scan("many keys", lambda s: {"prefix": "k/", "limit": 100 * s.operations})]},
    "etcd": {"range": "KV/Range", "timetolive": "Lease/LeaseTimeToLive", "leases": "Lease/LeaseLeases",
             "watch": [Scan("", lambda s: watch(s, key=s.key("k/"), start_revision=s.first_revision))],
             "browse": [Scan("folders", lambda s: {"folders": b"0"}), Scan("a search", lambda s: {"contains": s.key()})]},
}


def wrap(machine, name, message):
    """Returns the message as the command or query with that name."""
    return {name: message} if machine == "etcd" else {"op": name, **message}


def list_machine_rows(table, machine):
    return [row._replace(name=f"{name} {row.name}", request=lambda s, name=name, row=row: wrap(machine, name, row.request(s)))
            for name, rows in table[machine].items() for row in (METHODS[rows] * IS_LONG if isinstance(rows, str) else rows)]


def as_batch(commands):
    return {"headers": NDJSON, "body": "\n".join(map(to_json, commands)).encode()}


def write(machine, key, value):
    """Returns the command that stores the value."""
    if machine == "etcd":
        return {"put": {"key": key.encode(), "value": value.encode()}}
    return {"op": "write", "value": value} if machine == "register" else {"op": "put", "key": key, "value": value}


def list_routes(machine):
    """Returns the rows of each route of raftd's own API, and of etcd's routes without a method."""
    def read(key):
        return {"register": {"op": "read", "comment": key}, "etcd": {"range": {"key": key.encode()}}}.get(machine, {"op": "get", "key": key})

    def in_url(query, **parameters):
        return {"?": {"q": to_json(query), **parameters}}

    def writes(s, count):
        return as_batch(write(machine, part.text(), part.value()) for part in s.each(count))

    def watch_keys(prefix):
        return {"{key}": prefix, "?": {"prefix": "", "watch": ""}}

    def put_when_present(key, value):
        return {"{key}": key, "?": {"wait": "60s"}, "headers": {"if-match": "*"}, "body": value.encode()}

    in_path = [row._replace(request=lambda s, row=row: in_url(row.request(s))) for row in list_machine_rows(QUERIES, "hashmap")
               if not row.name.startswith(("history", "revertible"))]  # A service has no history.
    queries = list_machine_rows(QUERIES, machine)
    waiting = {"headers": {"if-none-match": "*"}}
    return {
        "POST /v1/propose": [*list_machine_rows(COMMANDS, machine),
                             Scan("a batch", lambda s: writes(s._replace(key_bytes=10, value_bytes=1), s.lines)),
                             *[Burst("a batch", lambda s: writes(s, 3))] * (machine != "register")],
        "POST /v1/query": [*queries, Held("a future index", lambda s: {**read(s.text()), "?": {"min_index": 10 ** 9, "timeout": "60s"}})],
        "GET /v1/query": [Point("", lambda s: in_url(read(s.text()))), Held("waiting", lambda s: {**in_url(read(s.text()), wait="60s"), **waiting})],
        "GET /v1/query/watch": [Held("other keys", lambda s: in_url(read(s.text()))), Held("one key", lambda s: in_url(read(LARGE_KEYS[0]))),
                                *[Held("many reads", lambda s: in_url({"op": "count_present", "prefix": s.text(), "count": s.operations}))]
                                * (machine == "service")],
        "GET /v1/kv/{key}": [Point("one key", lambda s: {"{key}": "k/0000500"}),
                             Scan("large values", lambda s: {"{key}": "large/", "?": {"prefix": ""}}),
                             Scan("whole list", lambda s: {"{key}": "", "?": {"prefix": "", "whole": ""}}),
                             Scan("whole list of large values", lambda s: {"{key}": "large/", "?": {"prefix": "", "whole": ""}}),
                             Scan("whole list without values", lambda s: {"{key}": "", "?": {"prefix": "", "whole": "", "keys": ""}}),
                             Scan("usage", lambda s: {"{key}": "", "?": {"prefix": "", "usage": ""}}),
                             Held("waiting", lambda s: {"{key}": s.text(), "?": {"wait": "60s"}, "headers": {"if-none-match": '"0"'}}),
                             Held("other keys", lambda s: watch_keys(s.text())), Held("one range", lambda s: watch_keys("large/")),
                             *[Scan("a history", lambda s: {"{key}": "large/", "?": {"prefix": "", "history": ""}})] * (machine == "hashmap"),
                             *in_path * (machine == "service")],
        "PUT /v1/kv/{key}": [*(kind("", lambda s: {"{key}": s.text(), "?": {"ttl": f"{TTL_S}s"}, "body": s.value().encode()})
                               for kind in (Point, Burst)),
                             Held("waiting for other keys", lambda s: put_when_present(s.text(), s.value())),
                             Held("waiting for one key", lambda s: put_when_present("absent", s.value()))],
        "DELETE /v1/kv/{key}": [Point("one key", lambda s: {"{key}": s.planted()}),
                                Wipe("all keys", lambda s: {"{key}": "k/", "?": {"prefix": ""}})],
        "GET /v1/log": [Scan("", lambda s: {"?": {"limit": 1000}})],
        "GET /v1/watch": PLAIN_STREAM,
        "GET /v1/cluster/watch": PLAIN_STREAM,
        "POST /v1/sessions": [Point("", lambda s: {})],
        "POST /v1/snapshot": [Scan("", lambda s: {"?": {"timeout": "60s"}})],
        **{f"GET {path}": PLAIN for path in ("/v1/snapshot", "/v1/status", "/v1/whoami", "/v1/cluster", "/v1/events", "/v1/members",
                                             "/healthz", "/readyz", "/metrics", "/openapi.json", "/", "/version", "/health", "/livez")},
    }


# The short form has time to keep calls open, or to send a burst, only for the rows that match.
SHORT = "|".join(["Watch/Watch one range", "KV/Range large", "KV/Txn ignore_value", "hashmap: POST /v1/query (list|history) large",
                  "hashmap: GET /v1/kv/.* one range", "hashmap: PUT", "service: POST /v1/propose put"])

# The calls without rows, by the reason.
EXEMPT = {
    "only members send it": [
        *(f"POST /raft/v1/{name}" for name in "append_entries request_vote read_index propose probe timeout_now transfer members install_snapshot "
          "snapshot waiters".split()), *(f"GET /raft/v1/{name}" for name in "status events reach trace/{id} failover tracebacks settings".split()),
        "GET /raft/v1/token_uses"],
    "it changes the cluster, and has no size": [
        "POST /v1/leader/transfer", "POST /v1/upgrade", "POST /v1/members", "PUT /v1/members", "POST /v1/members/{id}/promote",
        "POST /v1/members/{id}/snapshot", "DELETE /v1/members/{id}", "Maintenance/MoveLeader", "Maintenance/Downgrade",
        *(f"Cluster/Member{name}" for name in "Add Remove Promote Update".split())],
    "it has no size, and reads no key": [
        "GET /v1/sessions/{id}", "DELETE /v1/sessions/{id}", "GET /v1/doctor", "GET /v1/trace/{id}", "GET /v1/failover",
        "GET /v1/doctor/steps", "GET /v1/tracebacks", "GET /{file}"],
    "tokens.py sends it": ["POST /v1/tokens", "GET /v1/tokens", "DELETE /v1/tokens/{token_id}"],
    "users.py logs in": ["Auth/Authenticate"],
}
