"""The checks for etcd's users and roles. They are part of PermissionsTest."""

import json
import os

from credentials import bearer
from harness import etcd_flags, format_flags, free_ports, initial_cluster, wait_for
from permissions.bodies import to_json
from permissions.calls import Use
from permissions.client import contains, with_role
from permissions.fixture import Fixture
from permissions.limited import KEYED, is_about_all_keys
from permissions.transports import HTTP1

NOTHING, LOGIN, KEYS, ROOT = "nothing", "any login", "permissions for its keys", "the role root"

# Valid requests of the Auth service. In this order, the changes leave the users and roles as they were.
AUTH_READS = {"UserGet": {"name": "root"}, "RoleGet": {"role": "owner"}, "UserList": {}, "RoleList": {}}
AUTH_CHANGES = {
    "UserAdd": {"name": "spare", "options": {"no_password": True}}, "RoleAdd": {"name": "spare"}, "UserChangePassword": {"name": "spare"},
    "RoleGrantPermission": {"name": "spare", "perm": {"key": b"a"}}, "UserGrantRole": {"user": "spare", "role": "spare"},
    "UserRevokeRole": {"name": "spare", "role": "spare"}, "RoleRevokePermission": {"role": "spare", "key": b"a"},
    "RoleDelete": {"role": "spare"}, "UserDelete": {"name": "spare"}, "AuthDisable": {}, "AuthEnable": {},
}
AUTH = {**AUTH_READS, **AUTH_CHANGES}

# What each call needs while Auth is enabled. The port for clients does not serve the calls of peers.
TOKEN_CALLS = ["POST /v1/tokens", "GET /v1/tokens", "DELETE /v1/tokens/{token_id}"]  # Without a token file, they change nothing.
NEEDS = {
    **dict.fromkeys([*(f"GET /{path}" for path in ("", "{file}", "healthz", "readyz", "livez", "health", "version", "metrics", "openapi.json")),
                     "Health/Check", "Health/Watch", "Auth/Authenticate", "Auth/AuthStatus", "Cluster/MemberList"], NOTHING),
    **dict.fromkeys([*(f"GET /v1/{path}" for path in ("status", "whoami", "cluster", "cluster/watch", "members", "events", "failover", "trace/{id}")),
                     "GET /v1/doctor/steps", "POST /v1/sessions", "DELETE /v1/sessions/{id}", "Lease/LeaseGrant", "Maintenance/Status",
                     "Maintenance/Alarm"], LOGIN),
    **dict.fromkeys([*KEYED, "Lease/LeaseLeases"], KEYS),
    **dict.fromkeys([*(f"GET /v1/{path}" for path in ("log", "watch", "doctor", "tracebacks", "snapshot", "sessions/{id}")),  # The session is root's.
                     *(f"POST /v1/{path}" for path in ("leader/transfer", "upgrade", "snapshot", "members", "members/{id}/promote",
                                                       "members/{id}/snapshot")),
                     "PUT /v1/members", "DELETE /v1/members/{id}", "KV/Compact", *TOKEN_CALLS,
                     *(f"Cluster/Member{name}" for name in ("Add", "Remove", "Promote", "Update")),
                     *(f"Maintenance/{name}" for name in ("Hash", "HashKV", "Defragment", "MoveLeader", "Downgrade", "Snapshot")),
                     *(f"Auth/{name}" for name in AUTH)], ROOT),
}
# The state machine's calls that machines.py has no sample of. For a limited user, they change and show nothing.
MACHINE_CALLS = [*({name.lower(): request} for name, request in AUTH.items()), {"authstatus": {}}, {"tokenkey": {"key": bytes(32)}},
                 {"adopt": {}}, {"watch": {"key": b"\0", "range_end": b"\0", "start_revision": 1}}]


class UsersFixture(Fixture):
    """Members with etcd's options and with Auth enabled. The token for the role `admin` is root's."""

    def url(self, node):
        return f"http://127.0.0.1:{self.peer_ports[node.number - 1]}"

    def call(self, path, message):
        return self.request(self.nodes[0], "POST", "/v3/" + path, to_json(message).encode())

    def start(self):
        self.peer_ports, self.password = free_ports(3), self.draw_secret()
        for node in self.nodes:
            if node.number > 1:
                self.call("cluster/member/add", {"peerURLs": [self.url(node)], "isLearner": node.number == 3})
            flags = etcd_flags(f"m{node.number}", node.directory, f"http://127.0.0.1:{node.port}", self.url(node))
            if node.number > 1:
                flags.update(initial_cluster({f"m{other.number}": self.url(other) for other in self.nodes[:node.number]}, existing=True))
            node.arguments = ["etcd", *format_flags(flags), "--heartbeat-interval=200", "--election-timeout=50000", "--bcrypt-cost=4"]
            node.environment = {"RAFTD_AUDIT_LOG": self.audit_log, "RAFTD_AUDIT_WRITES": "true"}
            node.start()
            wait_for(node.ready, f"node {node.number} is ready")
            wait_for(lambda: len(self.request(node, "GET", "/v1/members")["voters"]) == min(node.number, 2), "the node has joined")
            self.ids[node.number] = self.status(node)["id"]
        self.call("auth/user/add", {"name": "root", "password": self.password})
        self.call("auth/user/grant", {"user": "root", "role": "root"})
        self.call("auth/enable", {})
        self.log_in_root()
        self.reset()

    def issue_spare_token(self):
        return "0" * 12

    def log_in(self, name):
        return self.call("auth/authenticate", {"name": name, "password": self.password})["token"]

    def log_in_root(self):
        self.tokens["admin"] = self.log_in("root")
        for node in self.nodes:
            node.headers = bearer(self.tokens["admin"])

    def add_user(self, name, role, **prefixes):
        """Returns the principal of a new user. `prefixes` maps a type of permission to a prefix."""
        self.call("auth/user/add", {"name": name, "password": self.password})
        self.call("auth/role/add", {"name": role})
        self.call("auth/user/grant", {"user": name, "role": role})
        for kind, key in prefixes.items():
            permission = {"permType": ["READ", "WRITE", "READWRITE"].index(kind), "key": key, "range_end": key[:-1] + bytes([key[-1] + 1])}
            self.call("auth/role/grant", {"name": role, "perm": permission})
        return with_role(f"the user {name}", "write", (self.log_in(name),))


def read_denial(sent):
    """Waits for the response, and returns its denial. etcd denies a watch by a message on its stream."""
    sent.wait_for_response()
    if sent.call.key == "Watch/Watch":
        sent.wait(lambda: sent.exchange.body)
        for text, denial in ((b"permission denied", "forbidden"), (b"invalid auth token", "unknown")):
            if text in sent.exchange.body:
                return denial
    return sent.denial()


def find_need(call, message):
    if "leases" in message:  # A watch needs a query whose keys are known in advance.
        return ROOT if call.key == "GET /v1/query/watch" else KEYS
    if call.is_machine_route:
        return LOGIN if "grant" in message else ROOT if is_about_all_keys(message) else KEYS
    return NEEDS[call.key]


class UsersChecks:
    def check_users(self):
        fixture, key = self.fixture, self.fixture.machine.key
        calls = [call for call in self.calls if call.role != "peer"]
        for call in calls:
            if (name := call.key.removeprefix("Auth/")) in AUTH:
                call.uses = [Use("admin", "users" if name in AUTH_CHANGES else None, lambda f, node, name=name: AUTH[name])]
        owner = fixture.add_user("team2", "owner", READWRITE=key)
        outsider = fixture.add_user("outsider", "outsider", READWRITE=b"own/", READ=b"shared/")
        ended = fixture.add_user("former", "former", READWRITE=key).tokens
        fixture.call("auth/user/changepw", {"name": "former", "password": "new"})
        root = fixture.tokens["admin"]
        wrong = with_role("a wrong token", None, (*ended, root[:-4], root + "AAAA", root.swapcase(), "root", fixture.password))

        self.check_user(self.anonymous, calls, {NOTHING})
        self.check_user(wrong, [call for call in calls if NEEDS[call.key] != NOTHING], set(), every=False)
        self.check_user(outsider, calls, {NOTHING, LOGIN})
        self.check_user(fixture.add_user("no-ranges", "empty"), calls, {NOTHING, LOGIN}, every=False)
        self.check_user(fixture.add_user("reader", "reader", READ=key), calls, {NOTHING, LOGIN}, may_read=True, every=False)
        self.check_user(self.by_token["admin"], calls, {NOTHING, LOGIN, KEYS, ROOT}, may_read=True, every=False)
        self.check_other_ways_in([self.anonymous, outsider])
        self.check_owner(owner, calls)
        self.check_write_without_read(fixture.add_user("writer", "writer", WRITE=key), calls)
        self.check_revocation(calls)
        self.check_effects(lambda role: outsider, self.named("POST /v1/sessions|lease/?grant"))
        self.check_odd_bodies(outsider, calls)
        self.check_effects(lambda role: self.by_token["admin"],
                           [call for call in calls if not call.key.startswith("Auth/") and call.key not in TOKEN_CALLS])
        self.check_auth_changes()

    def check_user(self, principal, calls, has, may_read=False, every=True):
        """Sends each use, except those with an effect that the principal may have. `has` is the set of needs that it meets."""
        fixture, client = self.fixture, self.connect(principal)
        secrets = [fixture.password, fixture.tokens["admin"], *([] if may_read else fixture.secrets)]
        fixture.mark()
        for call, use in ((call, use) for call in calls for use in call.uses):
            message = use.request(fixture, fixture.leader)
            need = find_need(call, message)
            allowed = need in has or (need == KEYS and may_read and not use.effect)
            if allowed and use.effect and (ROOT in has or call.key != "DELETE /v1/sessions/{id}"):
                continue
            for transport in client.transports_of(call, every=every and use is call.uses[0]):
                with self.subTest(principal=principal.name, call=call.name):
                    sent = self.send_use(client, call, transport, use)
                    denial = read_denial(sent)
                    if call.body in ("query", "q") and message in fixture.machine.commands():
                        self.assertFalse(sent.succeeded(), sent)
                    else:
                        self.assertEqual(denial, None if allowed else client.expected_denial(call), sent)
                    if allowed and use.reveals:
                        sent.wait(lambda: any(contains(sent.exchange.body, secret) for secret in fixture.secrets))
                        self.assertTrue(any(contains(sent.exchange.body, secret) for secret in fixture.secrets), f"no secret: {sent}")
                    self.assertFalse(sent.reveals(secrets), sent)
        self.assert_unchanged(principal.name, {"log"} if LOGIN in has else ())  # The state machine denies a user's command.
        client.connections.close()

    def check_other_ways_in(self, principals):
        """Sends the calls of peers, the state machine's own calls, and requests that name another sender."""
        fixture = self.fixture
        names = ["as", "\\u0061s", "As"]
        senders = [f'"{name}":{to_json(sender)}' for name in names for sender in ({"node": True}, {"user": b"root", "revision": "0"})]
        senders.append('"within":{}')

        def with_senders(message):
            members = to_json(message)[1:-1]
            return [form % {"sender": sender, "members": members} for sender in senders
                    for form in ("{%(sender)s,%(members)s}", " { %(sender)s,%(members)s}", "{%(members)s,%(sender)s}")]

        key = {"key": fixture.machine.key}
        own = [to_json(message) for message in MACHINE_CALLS]
        commands = own + with_senders({"put": key})
        requests = [*(("/v1/propose", body, []) for body in commands), *(("/v1/query", body, []) for body in own + with_senders({"range": key})),
                    ("/v1/propose", "\n".join(commands + [to_json(command) for command in fixture.machine.commands() if "grant" not in command]),
                     [("content-type", "application/x-ndjson")]),
                    *((path, body, []) for path in ("/v3/kv/put", "/v3/kv/range") for body in with_senders(key))]
        fixture.mark()
        for principal in principals:
            client = self.connect(principal)
            headers = [("authorization", f"Bearer {token}") for token in principal.tokens if token]
            for path, body, more in requests:
                exchange = client.connections.get(HTTP1, self.random.choice(fixture.nodes[:2])).start("POST", path, headers + more, body.encode())
                exchange.wait()
                results = [line for line in map(json.loads, exchange.body.splitlines()) if "code" not in line and "authRevision" not in str(line)]
                self.assertEqual(results, [], f"{principal.name}: {path} {body}")
        for principal in (*principals, self.by_token["admin"]):
            client = self.connect(principal)
            for call in (call for call in self.calls if call.role == "peer"):
                sent = client.send(call, *client.transports_of(call, every=False), fixture.leader, {})
                sent.wait()
                self.assertEqual(sent.exchange.status(), 404, sent)
        self.assert_unchanged("a request on another way", {"log"})

    def check_write_without_read(self, principal, calls):
        """The permission WRITE shows no value, also not in the response to a write."""
        client, succeeded = self.connect(principal), set()
        for call, use in ((call, use) for call in calls if call.key in KEYED for use in call.uses):
            sent = self.send_use(client, call, *client.transports_of(call, every=False), use)
            denial = read_denial(sent)
            self.assertTrue(denial == "forbidden" or not (use.reveals or call.blocks), sent)
            self.assertFalse(sent.reveals([self.fixture.value_prefix]), sent)
            if use.effect and denial is None:
                succeeded.add(call.key)
                self.fixture.plant()
        self.assertLessEqual({"KV/Put", "KV/Txn", "Lock/Unlock", "Lease/LeaseRevoke", "POST /v1/propose"}, succeeded)
        client.connections.close()

    def check_revocation(self, calls):
        """Opens requests and streams, takes the user's role away, and continues them."""
        fixture = self.fixture
        limited, admin = fixture.add_user("holder", "holder", READWRITE=fixture.machine.key), fixture.add_user("deputy", "root")
        for principal, name, role, needs in ((limited, "holder", "holder", {KEYS}), (admin, "deputy", "root", {KEYS, ROOT})):
            client = self.connect(principal)
            withheld, streams = self.open_requests(client, [call for call in calls if NEEDS[call.key] in needs], {"read", "write", "admin"})
            self.wait_for_candidates(sum(sent.call.blocks for _, sent in streams))
            fixture.call("auth/user/revoke", {"name": name, "role": role})
            self.wait_for_candidates(0)
            fixture.mark()
            for _, sent in streams:
                if sent.call.client_streams:
                    sent.send_body()
            for sent in withheld:
                sent.send_body()
                self.assertEqual(read_denial(sent), "forbidden", sent)
            self.assert_unchanged(f"{principal.name} without its role", {"log"})
            fixture.plant()
            for _, sent in streams:
                sent.wait(lambda: sent.reveals([fixture.machine.value]) or b"permission denied" in sent.exchange.body)
                self.assertFalse(sent.reveals([fixture.machine.value]), sent)
            self.assertTrue(streams)
            client.connections.close()

    def check_auth_changes(self):
        """Each change succeeds for root, and has a line in the audit log."""
        fixture = self.fixture
        for kind in ("grpc", "http"):
            client = self.connect(with_role("root", "admin", (fixture.tokens["admin"],)))
            for name in AUTH_CHANGES:
                call, = (call for call in self.calls if (call.key, call.kind) == (f"Auth/{name}", kind))
                self.audit_offset = os.path.getsize(fixture.audit_log)
                sent = self.send_use(client, call, *client.transports_of(call, every=False), call.uses[0])
                sent.wait()
                self.assertTrue(sent.succeeded(), sent)
                wait_for(lambda: self.read_audit_log(**{} if name == "AuthEnable" else {"who": "root"}), f"a line in the audit log for {sent}")
            fixture.log_in_root()
