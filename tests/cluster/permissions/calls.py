"""The calls of the API's tables, with the roles that the manual gives them and with valid requests.

A row of the tables that is not named here counts as a call that needs the role `read` and changes nothing. The test fails if the row has
another role, or a body without a schema."""

import urllib.parse
from collections import namedtuple

from permissions.bodies import TABLES, count_fields, draw_message, list_pairs, splice
from permissions.machines import LEASE, TTL_S, Service

ANYBODY = ""

# One valid use of a call.
#   role     the role that it needs
#   effect   the part of Fixture.observe that it changes; None: it changes nothing
#   request  a function of the fixture and the receiving node. Returns the message. The members "{id}" and "?" go into the URL instead
#   reveals  the response contains a secret
#   at       the only node that accepts it: "leader" or "follower"
#   ends     the response is a stream that ends by itself
Use = namedtuple("Use", "role effect request reveals at ends", defaults=(None, lambda f, node: {}, False, None, False))


def peer_message(fixture, node, **members):
    """Returns a message from another voter."""
    sender = 2 if node.number == 1 else 1
    return {"cluster_id": fixture.cluster_id, "from": sender, "from_incarnation": fixture.incarnations[sender], "to": node.number,
            "to_incarnation": fixture.incarnations[node.number], "round": 1,
            **{name: sender if value == "sender" else value for name, value in members.items()}}


def forwarded_command(f, node):
    return peer_message(f, node, term=f.term, run=f.random.randrange(1, 1 << 50), sequence=1, timeout_ms=25000, commands=f.machine.commands()[:1])


def forwarded_query(f, node):
    return peer_message(f, node, query=f.machine.queries()[0], timeout_ms=25000)


def snapshot_chunk(f, node):
    return {"?": peer_message(f, node, term=f.term + 1, snapshot_index=1000000, snapshot_term=f.term, length=1000, crc=1, offset=0, done="false")}


def by_key(**parameters):
    return lambda f, node: {"?": parameters}


# The effect "term" leaves the cluster without a leader.
ROUTES = {
    "GET /v1/kv/{key}": [*(Use("read", None, by_key(**dict.fromkeys(names, "")), reveals=True)
                           for names in (["watch"], [], ["prefix"], ["prefix", "watch"], ["prefix", "whole"])),
                         Use("read", None, by_key(prefix="", whole="", keys="")), Use("read", None, by_key(prefix="", usage=""))],
    "PUT /v1/kv/{key}": [Use("write", "state"), Use("write", "state", by_key(ttl=f"{TTL_S}s"))],
    "DELETE /v1/kv/{key}": [Use("write", "state"), Use("write", "state", by_key(prefix=""))],

    "GET /metrics": [Use("metrics")],
    "GET /v1/whoami": [Use("metrics")],

    "POST /v1/sessions": [Use("write", "sessions")],
    "GET /v1/sessions/{id}": [Use("write", None, lambda f, node: {"{id}": f.session})],
    "DELETE /v1/sessions/{id}": [Use("write", "sessions", lambda f, node: {"{id}": f.session})],
    "GET /v1/log": [Use("read", None, lambda f, node: {"?": {"from": f.index}}, reveals=True)],
    "GET /v1/watch": [Use("read", None, lambda f, node: {"?": {"from": f.index}}, reveals=True)],

    "POST /v1/leader/transfer": [Use("admin", "leader", lambda f, node: {"to": f.ids[f.follower.number]})],
    "POST /v1/upgrade": [Use("admin")],  # It only waits for the newest level.
    "POST /v1/snapshot": [Use("admin", "snapshot")],
    "GET /v1/snapshot": [Use("admin", "snapshot", reveals=True)],
    "GET /v1/tracebacks": [Use("admin")],
    "POST /v1/tokens": [Use("admin", "sessions", lambda f, node: {"name": "new", "role": "admin"})],  # That section of a snapshot has the tokens.
    "GET /v1/tokens": [Use("admin")],
    "DELETE /v1/tokens/{token_id}": [Use("admin", "sessions")],
    "POST /v1/members": [Use("admin", "members", lambda f, node: {"id": f.ids[f.follower.number], "url": f.url(f.follower), "role": "learner"})],
    "PUT /v1/members": [Use("admin", "members", lambda f, node: f.members([1, 2, 3], []))],
    "POST /v1/members/{id}/promote": [Use("admin", "members", lambda f, node: {"{id}": f.ids[3]})],
    "POST /v1/members/{id}/snapshot": [Use("admin", "snapshot", lambda f, node: {"{id}": f.ids[node.number]})],
    "DELETE /v1/members/{id}": [Use("admin", "members", lambda f, node: {"{id}": f.ids[3]})],

    "POST /raft/v1/propose": [Use("peer", "state", forwarded_command, at="leader")],
    "POST /raft/v1/transfer": [Use("peer", "leader", lambda f, node: peer_message(f, node, transfer_to="sender", timeout_ms=25000), at="leader")],
    "POST /raft/v1/members": [Use("peer", "members", lambda f, node: peer_message(f, node, change={"kind": "promote", "id": 3}, timeout_ms=25000),
                                  at="leader")],
    "POST /raft/v1/timeout_now": [Use("peer", "leader", lambda f, node: peer_message(f, node, term=f.term, leader_id="sender"), at="follower")],
    "POST /raft/v1/request_vote": [Use("peer", "term", lambda f, node: peer_message(
        f, node, term=f.term + 1, candidate_id="sender", last_log_index=1000000, last_log_term=f.term, pre_vote=False, transfer=True))],
    "POST /raft/v1/append_entries": [Use("peer", "term", lambda f, node: peer_message(
        f, node, term=f.term + 1, leader_id="sender", prev_log_index=0, prev_log_term=0, leader_commit=0, entries=[]))],
    "POST /raft/v1/install_snapshot": [Use("peer", "term", snapshot_chunk)],
    "POST /raft/v1/snapshot": [Use("peer", "snapshot")],
    "POST /raft/v1/read_index": [Use("peer", None, peer_message), Use("peer", None, forwarded_query, at="leader")],
    "POST /raft/v1/waiters": [Use("peer", None, lambda f, node: peer_message(f, node, term=f.term, notices=[{"type": "leave", "waiter": 1}]))],
    "POST /raft/v1/probe": [Use("peer", None, lambda f, node: peer_message(f, node, machine="any", list=f.members([1], [])))],
    **{f"GET /raft/v1/{name}": [Use("peer")]
       for name in ("status", "events", "reach", "trace/{id}", "failover", "tracebacks", "settings", "token_uses")},

    **{f"GET {path}": [Use(ANYBODY)] for path in ("/healthz", "/readyz", "/openapi.json", "/", "/{file}", "/version", "/health", "/livez")},
}

HASHMAP_KEYS = [*ROUTES["GET /v1/kv/{key}"], Use("read", None, by_key(history=""), reveals=True),
                Use("read", None, by_key(prefix="", history=""), reveals=True)]
SERVICE_KEYS = [*(use._replace(role="admin") for use in ROUTES["GET /v1/kv/{key}"]),
                Use("admin", None, lambda f, node: {"{key}": "", "?": {"q": '{"op":"list"}'}}, reveals=True)]


def put(f, node):
    return {"key": f.machine.key, "value": b"1"}


def election(f, node):
    return {"name": f.machine.election}


METHODS = {
    "KV/Range": [Use("read", None, lambda f, node: {"key": f.machine.key}, reveals=True)],
    "KV/RangeStream": [Use("read", None, lambda f, node: {"key": f.machine.key}, reveals=True, ends=True)],
    "KV/Txn": [Use("read", None, lambda f, node: {"success": [{"request_range": {"key": f.machine.key}}]}, reveals=True),
               Use("write", "state", lambda f, node: {"success": [{"request_put": put(f, node)}]}),
               Use("write", "state", lambda f, node: {"compare": [{"key": f.machine.key}], "failure": [
                   {"request_txn": {"success": [{"request_delete_range": {"key": f.machine.key}}]}}]})],
    "KV/Put": [Use("write", "state", put)],
    "KV/DeleteRange": [Use("write", "state", lambda f, node: {"key": f.machine.key, "prev_kv": True}, reveals=True)],
    "KV/Compact": [Use("write", "state", lambda f, node: {"revision": f.machine.revision})],
    "Watch/Watch": [Use("read", None, lambda f, node: {"create_request": {"key": f.machine.key, "start_revision": f.machine.revision - 1}},
                        reveals=True)],
    "Lease/LeaseGrant": [Use("write", "state", lambda f, node: {"TTL": TTL_S})],
    "Lease/LeaseRevoke": [Use("write", "state", lambda f, node: {"ID": LEASE})],
    "Lease/LeaseKeepAlive": [Use("write", "state", lambda f, node: {"ID": LEASE})],
    "Lease/LeaseTimeToLive": [Use("read", None, lambda f, node: {"ID": LEASE, "keys": True}, reveals=True)],

    "Lock/Lock": [Use("write", "state", lambda f, node: f.machine.candidate())],
    "Lock/Unlock": [Use("write", "state", lambda f, node: {"key": f.machine.leader_key})],
    "Election/Campaign": [Use("write", "state", lambda f, node: f.machine.candidate())],
    "Election/Proclaim": [Use("write", "state", lambda f, node: {"leader": f.machine.leader(), "value": b"1"})],
    "Election/Resign": [Use("write", "state", lambda f, node: {"leader": f.machine.leader()})],
    "Election/Leader": [Use("read", None, election, reveals=True)],
    "Election/Observe": [Use("read", None, election, reveals=True)],

    "Cluster/MemberAdd": [Use("admin", "members", lambda f, node: {"peerURLs": [f"http://localhost:{node.port}"]})],
    "Cluster/MemberRemove": [Use("admin", "members", lambda f, node: {"ID": f.ids[3]})],
    "Cluster/MemberPromote": [Use("admin", "members", lambda f, node: {"ID": f.ids[3]})],
    "Maintenance/MoveLeader": [Use("admin", "leader", lambda f, node: {"targetID": f.ids[f.follower.number]}, at="leader")],
    "Maintenance/Defragment": [Use("admin", "snapshot")],
    "Maintenance/Snapshot": [Use("admin", "snapshot", reveals=True)],
    **{name: [Use("admin")] for name in ("Cluster/MemberUpdate", "Maintenance/Downgrade", "Auth/AuthDisable", "Auth/UserList", "Auth/RoleList")},

    "Auth/Authenticate": [Use(ANYBODY, None, lambda f, node: {"name": "admin-user", "password": f.tokens["read"]})],
    **{name: [Use(ANYBODY)] for name in ("Cluster/MemberList", "Health/Check", "Health/Watch")},
}


def machine_uses(row, machine):
    """Returns the uses of a route that takes the state machine's own commands or queries. A query route also gets every command."""
    def sample(kind, number):
        return lambda f, node: getattr(f.machine, kind)()[number]
    commands, queries = range(len(machine.commands())), range(len(machine.queries()))
    if row["body"] == "command":
        waiting = Use("write", "state", lambda f, node: {"?": {"wait": "20s"}, **f.machine.write_if_present()})
        return [Use("write", "state", sample("commands", number)) for number in commands] + [waiting] * (machine.argument == "hashmap")
    return [Use("read", None, sample("queries", number), reveals=number == 0) for number in queries] + [
        Use("read", None, sample("commands", number)) for number in commands]


class Call:
    """A row of a table, as the transports of one kind carry it."""

    def __init__(self, api, name, row, spellings, uses, properties=None):
        properties = properties or {}
        self.api, self.name, self.spellings = api, name, spellings
        self.key = properties["rpc"].rpartition(".")[2] if "rpc" in properties else name  # As in ROUTES and METHODS.
        self.kind = "grpc" if api == "grpc" else "http"
        self.table_role, self.body = row["role"], row.get("body", "other")
        self.schema = properties.get("schema")
        self.streams, self.blocks = properties.get("streams", False), properties.get("blocks", False)
        self.client_streams = api == "grpc" and row["client_streams"]
        self.is_machine_route = self.body in ("command", "query", "q")
        self.has_generator = self.schema is not None or (api == "raftd" and uses is not None) or (self.body == "none" and spellings[0][0] == "GET")
        self.is_slow = name == "GET /v1/doctor"  # It takes a second.
        self.uses = uses or [Use("read")]
        self.role = self.uses[0].role

    def __str__(self):
        return self.name

    def count_bodies(self, fixture):
        """Returns how many odd bodies the call deserves from a client that may use it."""
        return fixture.machine.bodies if self.is_machine_route else 2 if self.schema is None else 1 + 2 * count_fields(self.schema)

    def pairs(self, fixture):
        """Returns the odd messages that need no luck: all pairs of nested messages."""
        return fixture.machine.pairs() if self.is_machine_route else [] if self.schema is None else list_pairs(self.schema, fixture.machine.key)

    def draw(self, random, fixture, node):
        """Returns an odd message."""
        if self.is_machine_route:
            return fixture.machine.draw(random)
        if self.schema is not None:
            return draw_message(random, self.schema, fixture.machine)
        return splice(random, [use.request(fixture, node) for use in self.uses])

    def fill_path(self, random, fixture, path, in_url):
        path = path.replace("{id}", str(in_url.get("{id}", fixture.index))).replace("/{file}", random.choice(TABLES["assets"]))
        path = path.replace("{key}", in_url.get("{key}", fixture.secrets[0])).replace("{token_id}", fixture.spare_token_id)
        return path + ("?" + urllib.parse.urlencode(in_url["?"]) if in_url.get("?") else "")


def route_call(api, row, machine, routes=ROUTES):
    name = f"{row['method']} {row['path']}"
    spellings = [(row["method"], row["path"])] + [("HEAD", row["path"])] * (row["method"] == "GET")
    return Call(api, name, row, spellings, machine_uses(row, machine) if row["body"] in ("command", "query", "q") else routes.get(name))


def method_calls(row):
    uses = METHODS.get(row["rpc"].rpartition(".")[2])
    calls = [Call("grpc", row["rpc"], row, [("POST", row["rpc"])], uses, row)]
    if "json" in row:
        route, legacy = row["json"], TABLES["legacy_prefix"]
        paths = [route["path"]] + ["/kv" + route["path"]] * ("/kv" + route["path"]).startswith(legacy)
        spellings = [(route["method"], prefix + path) for path in paths for prefix in TABLES["version_prefixes"]]
        calls.append(Call("etcd", " ".join(spellings[0]), route, spellings, uses, row))
    return calls


def list_calls(machine):
    """Returns all calls of a node with that state machine."""
    has_keys = machine.argument in ("hashmap", "etcd")
    routes = {**ROUTES, "GET /v1/kv/{key}": HASHMAP_KEYS} if machine.argument == "hashmap" else ROUTES
    calls = [route_call("raftd", row, machine, routes) for row in TABLES["route_table"] if has_keys or "{key}" not in row["path"]]
    if isinstance(machine, Service):
        calls += [route_call("raftd", row, machine, {"GET /v1/kv/{key}": SERVICE_KEYS}) for row in TABLES["route_service_keys"]]
    if machine.argument == "etcd":
        calls += [route_call("etcd", row, machine) for row in TABLES["root_routes"]]
        calls += [call for row in TABLES["methods"] + TABLES["health"] for call in method_calls(row)]
    return calls
