"""The checks for tokens and certificates that are limited to prefixes. They are part of PermissionsTest."""

import base64
import copy
import json
import os

from credentials import token_id
from harness import wait_for
from permissions.bodies import to_json
from permissions.calls import ANYBODY
from permissions.client import contains, with_role
from permissions.machines import LEASE, TTL_S, Etcd
from permissions.transports import HTTP1

ELSEWHERE = "write:own/,read:shared/"  # No planted key has these prefixes.

# The calls that show no key. Any limited token may use them.
OPEN = {*(f"GET /v1/{path}" for path in ("status", "whoami", "cluster", "cluster/watch", "members", "events", "failover", "trace/{id}")),
        "GET /v1/doctor/steps", "GET /metrics", "Maintenance/Status", "Maintenance/Alarm", "Auth/AuthStatus"}
# The calls that create something for the client, or that find nothing of another client.
OWN = {"POST /v1/sessions", "DELETE /v1/sessions/{id}", "Lease/LeaseGrant"}
# The calls whose keys decide. All calls that are not named on this page are forbidden.
KEYED = {"POST /v1/propose", "POST /v1/query", "GET /v1/query", "GET /v1/query/watch",
         *(f"{verb} /v1/kv/{{key}}" for verb in ("GET", "PUT", "DELETE")),
         "KV/Range", "KV/RangeStream", "KV/Txn", "KV/Put", "KV/DeleteRange", "Watch/Watch", "Lease/LeaseRevoke", "Lease/LeaseKeepAlive",
         "Lease/LeaseTimeToLive", "Lock/Lock", "Lock/Unlock",
         *(f"Election/{name}" for name in ("Campaign", "Proclaim", "Resign", "Leader", "Observe"))}


def is_about_all_keys(message):
    """Returns true for the samples that no prefix allows."""
    return (bool({"compaction", "leases"} & set(message)) or message.get("browse") == {}
            or (message.get("op") in ("list", "count", "history") and not message.get("prefix") and "key" not in message))


class LimitedChecks:
    def create_limited(self, *roles, create=None):
        """Returns a principal for each list of prefixes, and puts them into the token file."""
        self.audit_offset = os.path.getsize(self.fixture.audit_log)
        made = [(create or self.create_token)(f"team{number}") for number in range(len(roles))]
        self.fixture.reload_tokens([line.format(role) for (_, line), role in zip(made, roles)])
        return [with_role(f"{principal.name} for {role}", "write", principal.tokens, principal.certificate)
                for (principal, _), role in zip(made, roles)]

    def planted_prefix(self):
        return self.fixture.secrets[0]

    def send_use(self, client, call, transport, use):
        node = self.random.choice([self.fixture.leader, self.fixture.follower])
        return client.send(call, transport, node, use.request(self.fixture, node), call.spellings[0])

    def check_limited(self, calls, create=None):
        """Runs the checks that every state machine with `keys` must pass."""
        prefix = self.planted_prefix()
        outsider, reader, owner = self.create_limited(ELSEWHERE, f"read:{prefix}", f"read:shared/,write:{prefix}", create=create)
        self.check_outsider(outsider, calls)
        self.check_reader(reader, calls)
        self.check_owner(owner, calls)
        self.check_odd_bodies(outsider, calls)

    # -- Valid requests for the planted keys --

    def check_outsider(self, principal, calls):
        """Each call is forbidden unless it is known to show no key."""
        client = self.connect(principal)
        self.fixture.mark()
        for call in calls:
            for use in call.uses:
                message = use.request(self.fixture, self.fixture.leader)
                if call.key in OWN - {"DELETE /v1/sessions/{id}"} or (call.key == "POST /v1/propose" and "grant" in message):
                    continue
                for transport in client.transports_of(call, every=call.key in KEYED and use is call.uses[0]):
                    sent = self.send_use(client, call, transport, use)
                    sent.wait_for_response()
                    allowed = use.role == ANYBODY or call.key in OPEN | OWN
                    if call.body in ("query", "q") and message in self.fixture.machine.commands():
                        self.assertIn(sent.exchange.status(), (403, 422), sent)
                    elif not (use.role == "peer" and principal.certificate):
                        self.assertEqual(sent.denial(), None if allowed else "forbidden", sent)
                    self.assertFalse(sent.reveals([*self.fixture.secrets, *self.fixture.tokens.values()]), sent)
        self.assert_unchanged(f"a client with {principal.name}", {"log"})  # The state machine rejects a command for its lease.
        client.connections.close()

    def check_reader(self, principal, calls):
        client = self.connect(principal)
        self.fixture.mark()
        for call in (call for call in calls if call.key in KEYED | OWN):
            for use in (use for use in call.uses if use.role == "write" or use.reveals):
                sent = self.send_use(client, call, *client.transports_of(call, every=False), use)
                if use.role == "write":
                    sent.wait_for_response()
                    self.assertEqual(sent.denial(), "forbidden", sent)
                elif not is_about_all_keys(use.request(self.fixture, sent.node)):
                    sent.wait(lambda: any(contains(sent.exchange.body, secret) for secret in self.fixture.secrets))
                    self.assertTrue(any(contains(sent.exchange.body, secret) for secret in self.fixture.secrets), f"no secret: {sent}")
                    self.assertIsNone(sent.denial(), sent)
        self.assert_unchanged(f"a client with {principal.name}", {"log"})
        client.connections.close()

    def check_owner(self, principal, calls):
        """Each write within the prefixes succeeds, and has a line in the audit log."""
        fixture, client = self.fixture, self.connect(principal)
        for call in (call for call in calls if call.key in KEYED):
            for use in (use for use in call.uses if use.effect):
                message = use.request(fixture, fixture.leader)
                if is_about_all_keys(message) or "grant" in message:
                    continue
                self.audit_offset = os.path.getsize(fixture.audit_log)
                sent = self.send_use(client, call, *client.transports_of(call, every=False), use)
                if call.blocks:
                    self.wait_for_candidates(1)
                else:
                    sent.wait_for_response()
                    self.assertTrue(sent.succeeded(), sent)
                line = wait_for(lambda: self.read_audit_log(event="write", who="team2"), f"a line in the audit log for {sent}")[-1]
                self.assertGreater(line["index"], fixture.index, sent)
                self.assertTrue(self.planted_prefix() in str(line["keys"]) or line["keys"] == [{"group": f"lease {LEASE}"}], line)
                client.connections.close()
                if call.blocks:
                    self.wait_for_candidates(0)
                fixture.plant()
        with open(fixture.audit_log, "rb") as file:
            self.assertFalse(contains(file.read(), fixture.value_prefix), "the audit log has a value")

    # -- Odd requests, which mix the client's keys with others --

    def read_foreign_state(self):
        """Returns all keys outside `own/`. Also returns the planted key's history, or for etcd the planted lease and the oldest revision."""
        fixture = self.fixture

        def query(message):
            return fixture.request(fixture.leader, "POST", "/v1/query", to_json(message).encode())["result"]
        if not isinstance(fixture.machine, Etcd):
            return ([entry for entry in query({"op": "list", "limit": 1000, "meta": True})["entries"] if not entry["key"].startswith("own/")],
                    query({"op": "history", "key": fixture.machine.key})["entries"])
        everything = {"key": b"\0", "range_end": b"\0"}
        return ([pair for pair in query({"range": everything})["kvs"] if not base64.b64decode(pair["key"]).startswith(b"own/")],
                query({"timetolive": {"ID": LEASE, "keys": True}})["keys"], query({"range": {**everything, "revision": 2}}).get("error"))

    def check_odd_bodies(self, principal, calls):
        fixture, client = self.fixture, self.connect(principal)
        planted, before = fixture.machine, self.read_foreign_state()
        own = copy.copy(planted)
        own.key = b"own/a" if isinstance(planted, Etcd) else "own/a"
        own.value = "own"
        mixed = fixture.machine = copy.copy(planted)
        mixed.samples = lambda: own.commands() + own.queries() + self.random.sample(planted.samples(), 2)
        mixed.keys = lambda: [b"own/", b"own/a", b"own/a", b"own/b", b"own/b", b"own0", b"own0", b"shared/a", self.random.choice(planted.keys())]
        requests = [sent for call in calls if call.key in KEYED for _ in range(2) for sent in self.send_odd(client, call, thorough=False)]
        fixture.machine = planted
        for node in fixture.nodes:
            fixture.barrier(node)
        self.assertEqual(self.read_foreign_state(), before, f"a client with {principal.name} has changed other keys")
        for sent in requests:
            self.assertFalse(sent.reveals([fixture.value_prefix]), sent)
            self.assertFalse(sent.denial() is None and sent.reveals(fixture.secrets), sent)
        self.assertLessEqual({None, "forbidden"}, {sent.denial() for sent in requests if sent.exchange.ended})
        client.connections.close()
        fixture.reset()

    # -- Prefixes that change --

    def check_narrowing(self, calls):
        """A stream ends if a reload takes its keys away, and continues if they stay allowed."""
        fixture, prefix = self.fixture, self.planted_prefix()
        changes = [("write", ELSEWHERE), (f"write:{prefix}", ELSEWHERE), ("read", f"read:{prefix}")]
        holders = [(*self.create_token(f"holder{number}"), *roles) for number, roles in enumerate(changes)]
        fixture.reload_tokens([line.format(before) for _, line, before, _ in holders])
        lost, kept, withheld = [], [], []
        for principal, _, before, after in holders:
            client = self.connect(with_role(f"a token that goes from {before} to {after}", "write", principal.tokens))
            wanted = [call for call in calls if call.key in KEYED or (before == "write" and call.key == "GET /v1/watch")]
            bodies, streams = self.open_requests(client, wanted, {"read", "write"} if after == ELSEWHERE else {"read"})
            withheld += bodies if after == ELSEWHERE else []
            (lost if after == ELSEWHERE else kept).extend(streams)
        self.wait_for_candidates(sum(sent.call.blocks for _, sent in lost))
        fixture.reload_tokens([line.format(after) for _, line, _, after in holders])
        self.wait_for_candidates(0)
        fixture.mark()
        for sent in withheld + [sent for _, sent in lost if sent.call.client_streams]:
            sent.send_body()
            sent.wait()
            self.assertFalse(sent.succeeded(), sent)
        self.assert_unchanged("a client whose prefixes were narrowed", {"log"})
        fixture.plant()
        for _, sent in lost:
            sent.wait(lambda: sent.reveals([fixture.machine.value]))
            self.assertFalse(sent.reveals([fixture.machine.value]), sent)
        for _, sent in kept:
            self.assert_reveals(sent, fixture.machine.value)
        self.assertTrue(lost and kept)

    # -- Stored results, batches and messages --

    def call_as(self, principal, method, path, message=None, headers=(), node=None):
        """Sends a request, by default to the follower. Returns the status and the lines of the response."""
        client = self.connect(principal)
        body = message if isinstance(message, bytes) else b"" if message is None else to_json(message).encode()
        exchange = client.connections.get(HTTP1, node or self.fixture.follower).start(
            method, path, [("authorization", f"Bearer {principal.tokens[0]}"), *headers], body)
        exchange.wait()
        return exchange.status(), *(json.loads(line) for line in exchange.body.splitlines())

    def check_stored_results(self):
        """No client reads or blocks the session or the idempotency key of another one."""
        fixture = self.fixture
        intruder, neighbour = self.create_limited(ELSEWHERE, f"write:{self.planted_prefix()}")
        secret = {"op": "cas", "key": fixture.machine.key, "expected": 0, "value": 0}  # Its result has the planted value.
        own = {"op": "put", "key": "own/a", "value": 1}
        for victim in (self.by_token["write"], neighbour):
            session = self.call_as(victim, "POST", "/v1/sessions")[1]["session"]
            self.assertIn(fixture.machine.value, str(self.call_as(victim, "POST", f"/v1/propose?session={session}&seq=1", secret)))
            self.assertEqual(self.call_as(intruder, "GET", f"/v1/sessions/{session}")[0], 403)
            for sequence in (1, 9):
                self.assertEqual(self.call_as(intruder, "POST", f"/v1/propose?session={session}&seq={sequence}", own)[0], 410)
            self.assertEqual(self.call_as(intruder, "DELETE", f"/v1/sessions/{session}")[0], 410)
            self.assertTrue(self.call_as(victim, "POST", f"/v1/propose?session={session}&seq=1", secret)[1]["duplicate"])
            status, last = self.call_as(victim, "GET", f"/v1/sessions/{session}")
            self.assertEqual((status, last["session"], last["result"]["current"]), (200, session, fixture.machine.value))
            self.assertEqual(self.call_as(victim, "DELETE", f"/v1/sessions/{session}")[0], 204)
            self.assertEqual(self.call_as(victim, "POST", f"/v1/propose?session={session}&seq=2", secret)[0], 410)

            key = [("idempotency-key", f"key-{session}")]
            for principal, command in ((intruder, own), (victim, secret)):
                first, second = (self.call_as(principal, "POST", "/v1/propose", command, key, node)[1] for node in fixture.nodes[:2])
                self.assertEqual({**first, "duplicate": True}, second)

    def check_retry_with_other_prefixes(self):
        """A command with a lease carries the token's prefixes, but they are no part of what a retry must repeat."""
        team, = self.create_limited(ELSEWHERE)
        lease = self.call_as(team, "POST", "/v1/propose", {"grant": {"TTL": TTL_S}})[1]["result"]["ID"]
        session = self.call_as(team, "POST", "/v1/sessions")[1]["session"]
        put, key = {"key": b"own/a", "lease": lease}, [("idempotency-key", "leased")]
        _, first = self.call_as(team, "POST", "/v1/propose", {"put": put}, key)
        for role, session_status in (("read:shared/,write:own/,read:shared/", 200), (ELSEWHERE + ",read:more/", 403)):
            self.fixture.reload_tokens([f"{role} {team.tokens[0]} team0"])
            self.assertEqual(self.call_as(team, "POST", "/v1/propose", {"put": put}, key), (200, {**first, "duplicate": True}))
            self.assertEqual(self.call_as(team, "GET", f"/v1/sessions/{session}")[0], session_status)
        self.assertEqual(self.call_as(team, "POST", "/v1/propose", {"put": {**put, "value": b"1"}}, key)[1]["code"], "key_reused")

    def check_lease_ids(self):
        """The lease of a foreign key looks absent under the ID that follows from the key below level 4."""
        team, = self.create_limited(ELSEWHERE)
        writer, derived = self.by_token["write"], {"ID": "6319093600277820999"}  # The key is "a".
        self.assertEqual(self.call_as(writer, "PUT", f"/v1/kv/a?ttl={TTL_S}s", b"1")[0], 200)
        self.assertEqual(self.call_as(writer, "POST", "/v3/lease/timetolive", derived)[1]["TTL"], "-1")
        self.call_as(writer, "POST", "/v3/lease/grant", {**derived, "TTL": TTL_S})
        self.call_as(writer, "POST", "/v3/kv/put", {"key": b"a", "lease": derived["ID"]})
        for principal, is_hidden in ((team, True), (writer, False)):
            call = self.call_as(principal, "POST", "/v3/lease/timetolive", derived)[1]
            query = self.call_as(principal, "POST", "/v1/query", {"timetolive": derived})[1]["result"]
            self.assertEqual((call["TTL"] == "-1", query["TTL"] == "-1"), (is_hidden, is_hidden))
        self.assertEqual(self.call_as(writer, "POST", "/v3/lease/revoke", derived)[0], 200)
        self.assertEqual(self.call_as(writer, "POST", "/v1/propose", {"leasesecret": "A" * 32})[0], 422)

    def check_invalid_queries(self, invalid, about_all_keys):
        """A limited token gets the same error for a malformed query as any other."""
        team, = self.create_limited(ELSEWHERE)
        for query in invalid:
            limited, other = (self.call_as(principal, "POST", "/v1/query", query) for principal in (team, self.by_token["read"]))
            self.assertEqual((limited[0], limited[1]["detail"]), (422, other[1]["detail"]))
        self.assertEqual(self.call_as(team, "POST", "/v1/query", about_all_keys)[0], 403)

    def check_messages(self):
        fixture = self.fixture
        team, reader = self.create_limited("write:own/,read:a%20b%2C%FF", "read:own/")
        self.assertEqual(self.call_as(team, "GET", "/v1/whoami"), (200, {
            "name": "team0", "role": "write", "credential": "token", "token_id": token_id(team.tokens[0]), "prefixes": [
                {"prefix": "own/", "access": "write"}, {"prefix_base64": base64.b64encode(b"a b,\xff").decode(), "access": "read"}]}))
        self.assertEqual(self.call_as(self.by_token["read"], "GET", "/v1/whoami"),
                         (200, {"name": "read-user", "role": "read", "credential": "token", "token_id": token_id(fixture.tokens["read"])}))
        for principal, key in ((team, "other/ä"), (reader, "own/a")):
            status, problem = self.call_as(principal, "POST", "/v1/propose", {"op": "delete", "key": key})
            self.assertEqual((status, problem["code"], problem["outcome"]), (403, "forbidden", "rejected"))
            self.assertIn(f'may not write the key "{key}"', problem["detail"])

        lines = [b'{"op":"put","key":"own/1","value":1}', b'{"op":"put","k\\u0065y":"other","value":1}',
                 b'{"op":"delete","key":"own/1"}']
        status, *results = self.call_as(team, "POST", "/v1/propose", b"\n".join(lines), [("content-type", "application/x-ndjson")])
        self.assertEqual((status, [result.get("code") for result in results]), (422, [None, "forbidden", None]))
        with open(fixture.audit_log, encoding="utf-8") as file:
            audited = {line.get("index"): line for line in map(json.loads, file) if line["event"] == "write" and line["who"] == "team0"}
        for result in results[::2]:
            self.assertEqual(audited[result["index"]]["keys"], [{"key": "own/1"}])

    def check_history_ranges(self) -> None:
        """A range must lie within one prefix of the token. A dry run needs the permission to write."""
        team, = self.create_limited(ELSEWHERE)
        index = self.call_as(team, "PUT", "/v1/kv/own/undone", b"1")[1]["index"]
        commands = [{"op": "revert", "before": index, "dry_run": True}, {"op": "revert", "before": index}, {"op": "purge"}]
        for keys, may_read, may_write in (({"prefix": "own/"}, True, True), ({"key": "shared/a"}, True, False), ({"prefix": "shared/"}, True, False),
                                          ({"prefix": "own"}, False, False), ({"prefix": ""}, False, False), ({"key": "own"}, False, False)):
            for op in ("history", "revertible"):
                self.assertEqual(self.call_as(team, "POST", "/v1/query", {"op": op, **keys})[0], 200 if may_read else 403, (op, keys))
            keys |= {"all": True} if keys == {"prefix": ""} else {}
            for command in commands:
                self.assertEqual(self.call_as(team, "POST", "/v1/propose", command | keys)[0], 200 if may_write else 403, (command, keys))
        for path, message in [("/v1/query", {"op": "history"}), *(("/v1/propose", command) for command in commands)]:
            for keys in ({"key": "own/a", "prefix": ""}, {"key": self.planted_prefix(), "prefix": "own/"}):
                self.assertIn(self.call_as(team, "POST", path, message | keys)[0], (403, 422), (message, keys))

    def check_hidden_hash(self):
        """The hash over all commands would help to guess a value."""
        fixture = self.fixture
        team, = self.create_limited(ELSEWHERE)
        self.call_as(team, "POST", "/v1/propose", b'{"op":"delete","key":"own/x"}\n' * 70, [("content-type", "application/x-ndjson")])
        wait_for(lambda: all(fixture.status(node)["state_hash"] for node in fixture.nodes), "each node has a hash")
        self.assertIsNone(self.call_as(team, "GET", "/v1/status")[1]["state_hash"])
        self.assertEqual({(node["status"] or {}).get("state_hash") for node in self.call_as(team, "GET", "/v1/cluster")[1]["nodes"]}, {None})

    def check_machine_without_keys(self):
        team, = self.create_limited(ELSEWHERE)
        for path, message in (("/v1/propose", self.fixture.machine.commands()[0]), ("/v1/query", self.fixture.machine.queries()[0])):
            status, problem = self.call_as(team, "POST", path, message)
            self.assertEqual(status, 403)
            self.assertIn("does not report the keys", problem["detail"])
            self.assertNotIn("service:", problem["detail"])
