"""Permissions on all ways into a node, generated from the API's tables. permissions/README.md describes the test."""

import glob
import itertools
import json
import os
import random
import re
import unittest

from credentials import token_id
from harness import ROOT, ClusterTest, wait_for
from permissions.audit import AuditChecks
from permissions.bodies import TABLES
from permissions.calls import METHODS, ROUTES, list_calls
from permissions.client import INCLUDES, Client, Principal, contains, presentations_of, with_role
from permissions.fixture import ROLES, Fixture
from permissions.limited import LimitedChecks
from permissions.listeners import ListenersTest  # noqa: F401 (unittest runs it)
from permissions.machines import Etcd, Hashmap, Register, Service, Sqlite
from permissions.operations import OperationChecks
from permissions.service import ServiceChecks
from permissions.users import MACHINE_CALLS, NEEDS, UsersChecks, UsersFixture

UNISSUED_TOKEN = "raftd_" + "0" * 64
SEED = int(os.environ.get("PERMISSIONS_SEED", "1"))
SCALE = int(os.environ.get("PERMISSIONS_SCALE", "1"))  # Multiplies the number of odd bodies.
SAMPLE = 3 * SCALE ** 2  # The number of calls that `sample` draws.
WRITABLE = {"state", "sessions", "log"}  # The parts that the role `write` may change.
# The role of a token or certificate before and after a change of the token file.
DOWNGRADES = [("write", None), ("write", "read"), ("admin", "write"), ("read", "peer"), ("peer", "admin")]


class TablesTest(unittest.TestCase):
    def test_every_table_is_known(self):
        found = set()
        for path in glob.glob(os.path.join(ROOT, "api", "**", "*.c"), recursive=True):
            with open(path, encoding="utf-8") as file:
                found.update(re.findall(r"^(?:static )?(?:const )?struct (?:route|grpc_method|gateway_method) (\w+)\S* =", file.read(), re.M))
        self.assertEqual(found, {"route_table", "route_service_keys", "root_routes", "methods", "health"},
                         "add the new table to permissions/tables.c")

    def test_every_row_has_its_documented_role_and_a_generator(self):
        machine = Etcd("key")
        calls = list_calls(machine)
        for call in calls:
            self.assertEqual(call.table_role, call.role, f"{call}: the table and permissions/calls.py differ")
            self.assertTrue(call.has_generator, f"{call} needs a request in permissions/calls.py, or a schema in permissions/tables.c")
        self.assertLessEqual(set(ROUTES), {call.name for call in calls})
        self.assertLessEqual(set(METHODS), {row["rpc"].rpartition(".")[2] for row in TABLES["methods"] + TABLES["health"]})

    def test_every_call_has_an_entry_for_users(self):
        machine = Etcd("key")
        self.assertEqual({call.key for call in list_calls(machine) if call.role != "peer"}, set(NEEDS), "update NEEDS in permissions/users.py")
        sampled = {name for sample in machine.samples() + MACHINE_CALLS for name in sample}
        self.assertEqual({call["name"] for call in TABLES["machine_calls"]}, sampled,
                         "update the samples in permissions/machines.py, or MACHINE_CALLS in permissions/users.py")


class PermissionsTest(AuditChecks, LimitedChecks, OperationChecks, ServiceChecks, UsersChecks, ClusterTest):
    def start(self, machine, fixture=Fixture, **options):
        self.random = random.Random(f"{SEED} {self.id()}")
        self.fixture = fixture(self, machine, self.random, **options)
        self.calls = list_calls(self.fixture.machine)
        self.by_token = {role: with_role(f"a {role} token", role, (self.fixture.tokens[role],)) for role in ROLES}
        admin = self.fixture.tokens["admin"]
        self.wrong = with_role("a wrong token", None, (admin[:-1], admin + "0", admin.swapcase(), "admin", "admin-user", "certificate"))
        self.anonymous = with_role("no token", None)

    def connect(self, principal):
        client = Client(self.fixture, principal)
        self.addCleanup(client.connections.close)
        return client

    def assert_unchanged(self, what, except_parts=()):
        changes = {part: text for part, text in self.fixture.changes().items() if part not in except_parts}
        self.assertFalse(changes, f"{what} has changed {', '.join(changes)} (seed {SEED})")

    def assert_denied(self, client, sent):
        sent.wait_for_response()
        self.assertEqual(sent.denial(), client.expected_denial(sent.call), sent)

    def assert_reveals(self, sent, secret):
        sent.wait(lambda: contains(sent.exchange.received(), secret))
        self.assertTrue(contains(sent.exchange.received(), secret), f"no secret in the response: {sent}")

    # -- What a principal may not do --

    def check_limits(self, principals, calls, thorough=SCALE > 1):
        """Sends the calls as each principal, except the uses with an effect that it may have. Nothing may change, and a principal that may
        not read must receive no secret. Unless `thorough`, each use goes to one node in one way."""
        fixture = self.fixture
        requests = {self.connect(principal): [] for principal in principals}
        fixture.mark()
        for call, (client, sent) in itertools.product(sorted(calls, key=lambda call: not call.is_slow), requests.items()):
            for transport in client.transports_of(call, every=thorough and not call.is_slow):
                sent += self.send_valid(client, call, transport, thorough)
        for (client, sent), call in itertools.product(requests.items(), calls):
            if not any((use.effect or call.is_slow) and client.may(use.role) for use in call.uses):
                sent += self.send_odd(client, call, thorough)
        for client, sent in requests.items():
            for request in (request for request in sent if request.call.is_slow and client.may(request.call.role)):
                request.wait_for_response()
                self.assertIsNone(request.denial(), request)
        self.assert_unchanged("a client with " + " or ".join(principal.name for principal in principals))
        for client, sent in requests.items():
            secrets = [*fixture.tokens.values(), *([] if client.may(fixture.machine.reader) else fixture.secrets)]
            for request in sent:
                self.assertFalse(request.reveals(secrets), request)
            client.connections.close()

    def send_valid(self, client, call, transport, thorough):
        fixture, requests = self.fixture, []
        for use in call.uses:
            if use.effect and client.may(use.role):
                continue
            ways = [(self.random.choice([fixture.leader, fixture.follower]), call.spellings[0], None)]
            if use.at:
                ways.append((getattr(fixture, use.at), call.spellings[0], None))
            if thorough and use is call.uses[0] and not (call.is_slow and client.may(use.role)):
                nodes = itertools.cycle([fixture.leader, fixture.follower])
                ways = [(next(nodes), call.spellings[0], presentation) for presentation in presentations_of(call)]
                ways += [(next(nodes), spelling, None) for spelling in call.spellings[1:] or call.spellings]
            for node, spelling, presentation in ways:
                sent = client.send(call, transport, node, use.request(fixture, node), spelling, presentation)
                requests.append(sent)
                if not client.may(use.role):
                    self.assert_denied(client, sent)
                    continue
                if call.is_slow:  # It runs beside the other calls, and check_limits waits for it.
                    continue
                sent.wait_for_response()
                self.assertIsNone(sent.denial(), sent)
                if use.reveals and spelling[0] != "HEAD" and client.may(fixture.machine.reader):
                    sent.wait(lambda: any(contains(sent.exchange.body, secret) for secret in fixture.secrets))
                    self.assertTrue(any(contains(sent.exchange.body, secret) for secret in fixture.secrets), f"no secret: {sent}")
        return requests

    def send_odd(self, client, call, thorough):
        fixture, requests = self.fixture, []
        allowed = client.may(call.role)
        count = call.count_bodies(fixture) * (0.4 if thorough else 0.1) if allowed else 1
        for pair in (call.pairs(fixture) if allowed and thorough else []) + [None] * max(1, round(count)) * SCALE:
            node, transport = self.random.choice(fixture.nodes), self.random.choice(client.transports_of(call))
            odd_path = not allowed and self.random.random() < 0.5
            sent = client.send(call, transport, node, pair or call.draw(self.random, fixture, node), odd=True, odd_path=odd_path)
            requests.append(sent)
            if not allowed and not odd_path:
                self.assert_denied(client, sent)
            elif not allowed or not (call.blocks or call.streams):
                sent.wait_for_response()
            else:
                for _ in range(self.random.randrange(3) if call.client_streams else 0):
                    sent.send_message(client.encode(call, call.draw(self.random, fixture, node))[0])
        return requests

    def check_writer(self, principal):
        """Sends odd bodies to the calls that write. They may change the data, but not the cluster."""
        client = self.connect(principal)
        self.fixture.mark()
        for call in self.calls:
            if any(use.role == "write" and use.effect for use in call.uses):
                self.send_odd(client, call, thorough=False)
        self.assert_unchanged(f"a client with {principal.name}", WRITABLE)
        client.connections.close()
        self.fixture.reset()

    # -- What a principal may do. This shows that the requests above are valid, and that the fixture detects their effects. --

    def check_effects(self, principal_of, calls):
        """Sends each use that has an effect, as `principal_of(role)`."""
        fixture = self.fixture
        uses = [(call, use) for call in calls for use in call.uses if use.effect]
        for call, use in sorted(uses, key=lambda pair: pair[1].effect == "term"):
            client = self.connect(principal_of(use.role))
            for transport in client.transports_of(call, every=SCALE > 1):
                if use.effect == "term":
                    self.check_new_term(client, call, transport, use)
                    continue
                node = getattr(fixture, use.at or self.random.choice(["leader", "follower"]))
                fixture.mark([node])
                sent = client.send(call, transport, node, use.request(fixture, node), call.spellings[0])
                if call.blocks:
                    self.wait_for_candidates(1)
                else:
                    sent.wait_for_response()
                    self.assertTrue(sent.succeeded(), sent)
                if use.reveals:
                    self.assert_reveals(sent, fixture.value_prefix)
                if use.effect == "leader":
                    wait_for(lambda: fixture.status(fixture.follower)["role"] == "leader", f"the follower leads: {sent}")
                self.assertIn(use.effect, fixture.changes(), sent)
                client.connections.close()
                if call.blocks:
                    self.wait_for_candidates(0)
                (fixture.plant if use.effect == "state" else fixture.reset)()

    def check_new_term(self, client, call, transport, use):
        node = self.fixture.follower
        self.fixture.term = self.fixture.status(node)["term"]
        sent = client.send(call, transport, node, use.request(self.fixture, node))
        sent.wait()
        self.assertGreater(self.fixture.status(node)["term"], self.fixture.term, sent)

    # -- Credentials that lose their role --

    def open_requests(self, client, calls, loses):
        """Starts the uses whose role the client is about to lose. Returns those whose body is withheld, and the streams."""
        fixture, withheld, streams = self.fixture, [], []
        for call in calls:
            use = next((use for use in call.uses if use.role in loses), None)
            for transport in client.transports_of(call) if use else []:
                node = self.random.choice([fixture.leader, fixture.follower])
                withheld.append(client.send(call, transport, node, use.request(fixture, node), call.spellings[0], withhold=True))
                if (use.effect is None and not call.is_slow) or call.client_streams or call.blocks:
                    sent = client.send(call, transport, node, use.request(fixture, node), call.spellings[0])
                    if not call.blocks:
                        sent.wait_for_response()
                    if call.blocks or (not use.ends and (call.streams if call.kind == "grpc" else sent.exchange.is_stream())):
                        streams.append((use, sent))
        return withheld, streams

    def check_downgrades(self, downgrades, create, calls, kept_role="write"):
        """Opens requests and streams, changes the token file, and continues them. `create(name)` returns a principal without a role, and
        the format of its line in the file."""
        fixture, withheld, streams = self.fixture, [], []
        holders = [(*create(f"holder{number}"), *roles) for number, roles in enumerate([*downgrades, (kept_role, kept_role)])]
        fixture.reload_tokens([line.format(before) for _, line, before, _ in holders])
        for principal, _, before, after in holders[:-1]:
            client = self.connect(with_role(f"{principal.name} that goes from {before} to {after}", after, principal.tokens, principal.certificate))
            bodies, opened = self.open_requests(client, calls, INCLUDES[before] - INCLUDES[after])
            withheld += [(client, sent) for sent in bodies]
            streams += opened
        keeper = self.connect(holders[-1][0])
        kept = [(use, keeper.send(sent.call, transport, sent.node, use.request(fixture, sent.node), sent.call.spellings[0]))
                for use, sent in {sent.call: (use, sent) for use, sent in streams if use.reveals}.values()
                for transport in keeper.transports_of(sent.call)]
        for _, sent in kept:
            self.assert_reveals(sent, fixture.value_prefix)
        self.wait_for_candidates(sum(sent.call.blocks for _, sent in streams))

        fixture.reload_tokens([line.format(after) for _, line, _, after in holders if after])
        self.wait_for_candidates(0)
        fixture.mark()
        for _, sent in streams:
            if sent.call.client_streams:
                sent.send_body()
        for client, sent in withheld:
            sent.send_body()
            self.assert_denied(client, sent)
        self.assert_unchanged("a client whose role was removed")

        fixture.plant()
        for _, sent in kept:
            self.assert_reveals(sent, fixture.machine.value)
        for _, sent in streams:
            sent.wait(lambda: sent.reveals([fixture.machine.value]))
            self.assertFalse(sent.reveals([fixture.machine.value]), sent)
            self.assertFalse(sent.succeeded() and (sent.call.blocks or sent.call.kind == "grpc"), sent)

    def wait_for_candidates(self, count):
        """Waits until so many calls wait for the planted election. Each has a key beside the two planted ones."""
        fixture = self.fixture
        if isinstance(fixture.machine, Etcd):
            query = b'{"key":"AA==","range_end":"AA==","count_only":true}'
            wait_for(lambda: int(fixture.request(fixture.leader, "POST", "/v3/kv/range", query)["count"]) == 2 + count, f"{count} candidates")

    def create_token(self, name):
        token = self.fixture.draw_secret()
        return with_role("a token", None, (token,)), f"{{}} {token} {name}"

    def issue_tokens(self):
        """Returns principals with issued tokens: one that may read, and one with a revoked admin token or one that was never issued."""
        fixture = self.fixture
        reader, revoked = fixture.issue_token("reader", "read"), fixture.issue_token("former", "admin")
        for node in fixture.nodes:
            fixture.request(node, "DELETE", f"/v1/tokens/{token_id(revoked)}?timeout=25s")
        return with_role("an issued token", "read", (reader,)), with_role("a revoked token", None, (revoked, UNISSUED_TOKEN))

    def create_certificate(self, name):
        self.fixture.issue(name, name)
        return with_role("a certificate", None, certificate=name), f"certificate {{}} {name}"

    # -- The clusters --

    def named(self, pattern):
        return [call for call in self.calls if re.search(pattern, call.name, re.IGNORECASE)]

    def sample(self, pattern="kv/txn|kv/range$|/v1/propose|POST /v1/snapshot"):
        """Returns the calls whose names match, and some others. This is for credentials that differ from those of another check only
        in code that all calls share."""
        others = [call for call in self.calls if SCALE > 1 or not call.is_slow]
        return list(dict.fromkeys(self.named(pattern) + self.random.sample(others, min(SAMPLE, len(others)))))

    def machine_routes(self):
        return [call for call in self.calls if call.is_machine_route]

    def check_machine(self):
        """Checks the routes whose bodies depend on the state machine, and that no route reveals its data."""
        self.check_limits([self.anonymous], self.calls)
        self.check_limits([self.by_token["read"]], self.machine_routes(), thorough=True)
        self.check_effects(self.by_token.get, self.machine_routes())

    def check_all_operations_have_samples(self):
        """The error for an unknown operation lists the known ones."""
        fixture = self.fixture
        for path, samples in (("/v1/propose", fixture.machine.commands()), ("/v1/query", fixture.machine.queries())):
            detail = json.loads(fixture.exchange(fixture.leader, "POST", path, b'{"op":"?"}').body)["detail"]
            self.assertEqual(set(re.findall(r'"(\w+)"', detail)) - {"op"}, {sample["op"] for sample in samples}, detail)

    def test_etcd(self):
        self.start(Etcd)
        self.check_limits([self.by_token["read"]], self.calls, thorough=True)
        self.check_limits([self.anonymous], self.calls, thorough=True)
        self.check_limits([self.wrong, self.by_token["peer"], self.by_token["write"], self.by_token["admin"]], self.calls)
        self.check_limits([self.by_token["metrics"], *self.issue_tokens()], self.calls)
        self.check_downgrades(DOWNGRADES, self.create_token, self.calls)
        self.check_effects(self.by_token.get, [call for call in self.calls if call.api != "raftd" or call.is_machine_route])
        self.check_narrowing(self.calls)
        self.check_limited(self.calls)
        self.check_invalid_queries([{"rang": {}}, {"range": {"key": 1}}, {"compaction": {"revision": 1}}], {"leases": {}})
        self.check_retry_with_other_prefixes()
        self.check_operations_without_service(self.calls)
        self.check_lease_ids()
        self.check_outcomes_of_etcd()
        self.check_denials_of_etcd()
        self.check_writer(self.by_token["write"])  # It comes last, because it leaves leases that expire.

    def test_etcd_with_certificates(self):
        self.start(Etcd, tls=True)
        fixture = self.fixture
        for name in ("read", "write", "admin", "unlisted"):
            fixture.issue(name, f"{name}-client")
        fixture.issue("forged", "admin-client", trusted=False)
        fixture.reload_tokens([f"certificate {role} {role}-client" for role in ("read", "write", "admin")])
        by_certificate = {role: with_role(f"a {role} certificate", role, certificate=role) for role in ("read", "write", "admin")}
        self.check_limits([*by_certificate.values(), self.anonymous,
                           *(with_role(f"the certificate {name}", None, certificate=name) for name in ("unlisted", "node2")),
                           self.by_token["read"]._replace(name="a read token and an admin certificate", certificate="admin"),
                           self.wrong._replace(name="a wrong token and an admin certificate", certificate="admin"),
                           Principal("a peer token without a node's certificate", set(), "forbidden", (fixture.tokens["peer"],), "admin")],
                          self.sample())
        self.check_effects(by_certificate.get, self.named("kv/put|defragment"))
        self.check_downgrades([("write", None), ("write", "read")], self.create_certificate, self.sample("kv/txn|v3/watch|Watch/Watch|keepalive"))
        self.check_limited(self.named("kv/put|kv/range|/v1/log"), self.create_certificate)
        # After each gRPC call with an invalid certificate, the node delays the next connection by a second.
        self.check_limits([with_role("a forged certificate", None, certificate="forged")],
                          self.sample() if SCALE > 1 else self.named("kv/put|/v1/propose|POST /v1/snapshot"))

    def test_etcd_with_optional_tokens(self):
        self.start(Etcd, extra=["--tokens-optional"])
        everybody = Principal("no token where tokens are optional", set(ROLES), None)
        self.check_limits([self.wrong, self.by_token["read"], everybody], self.sample())
        self.check_effects(lambda role: everybody, self.named("kv/put|defragment|/raft/v1/propose"))

    def test_etcd_with_users(self):
        self.start(Etcd, UsersFixture)
        self.check_users()

    def test_hashmap(self):
        self.start(Hashmap)
        self.check_all_operations_have_samples()
        self.check_machine()
        self.check_narrowing(self.calls)
        self.check_limited(self.calls)
        self.check_stored_results()
        self.check_messages()
        self.check_history_ranges()
        self.check_invalid_queries([{"op": "gett"}, {"op": "get"}, {"op": "put", "key": "own/a", "value": 1}], {"op": "count"})
        self.check_outcomes_of_hashmap()
        self.check_hidden_hash()
        self.check_operations_without_service(self.calls)
        self.check_writer(self.by_token["write"])
        self.check_effects(self.by_token.get, [call for call in self.calls if not call.is_machine_route])

    def test_service(self):
        self.start(Service)
        self.check_service()
        self.check_operations(self.create_token)
        self.check_results_of_operations()

    def test_service_with_certificates(self):
        self.start(Service, tls=True)
        self.check_operations(self.create_certificate)

    def test_register(self):
        self.start(Register)
        self.check_operations_without_service(self.machine_routes())
        self.check_machine_without_keys()
        self.check_all_operations_have_samples()
        self.check_machine()

    @unittest.skipUnless(os.path.exists(Sqlite.argument), "the machine sqlite was left out")
    def test_sqlite(self):
        self.start(Sqlite)
        self.check_operations_without_service(self.machine_routes())
        self.check_machine_without_keys()
        self.check_machine()


if __name__ == "__main__":
    unittest.main()
