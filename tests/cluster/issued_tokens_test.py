"""Tests the tokens that the cluster issues and revokes: /v1/tokens, raftctl token, and the checks of every kind of request."""

import base64
import hashlib
import itertools
import json
import re
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from credentials import bearer, context_with, put_tokens, sign, token_id
from harness import Client, SecureClient, wait_for
from permissions.transports import Grpc, Http1, Http2
from raftctl import FAILED, WRONG, ctl, url
from tokens_case import FILE, FORMER, KEPT, OPS, PEER, RANGE, WATCH, TokensCase

NEVER_ISSUED = "raftd_" + "0" * 64


def get_status(exchange):
    """Waits for the response, and returns its gRPC code as text, or else its HTTP status."""
    exchange.wait()
    return exchange.headers.get("grpc-status", exchange.status())


class InterfaceTest(TokensCase):
    def test_a_token_is_created_listed_and_revoked(self):
        self.start()
        first, second = self.followers
        created = first.ask("POST", "/v1/tokens", '{"name":"ci","role":"write:web/","ttl":"1h"}').json()
        token = created.pop("token")
        self.assertRegex(token, "^raftd_[0-9a-f]{64}$")
        self.assertEqual(created, {"id": token_id(token), "name": "ci", "role": "write:web/", "expires": created["expires"]})
        self.assertEqual(self.list_tokens(second)[token_id(token)], {**created, "source": "cluster", "last_used": None})
        self.assertEqual(self.list_tokens()[token_id(FORMER)],
                         {"id": token_id(FORMER), "name": "former", "role": "admin", "source": "file", "expires": None, "last_used": None})

        self.assertEqual(self.identify(second, token).json()["token_id"], token_id(token))
        self.assertEqual([second.ask("PUT", f"/v1/kv/{key}", "1", bearer(token)).status for key in ("web/a", "other")], [200, 403])
        self.assertEqual(second.ask("GET", "/v1/tokens", headers=bearer(token)).status, 403)
        self.assertLess(self.list_tokens(first)[token_id(token)]["last_used"], created["expires"])

        for node in self.group.nodes:
            self.revoke(token, node)
            self.assertEqual(self.identify(node, token).json()["detail"], "the token is revoked")
        self.assertNotIn(token_id(token), self.list_tokens())
        self.assertEqual(first.ask("DELETE", f"/v1/tokens/{token_id(NEVER_ISSUED)}").status, 404)
        self.assertEqual(first.ask("DELETE", f"/v1/tokens/{token_id(PEER)}").status, 409)

    def test_the_audit_log_has_the_id_and_no_file_has_the_secret(self):
        self.start(1)
        token = self.issue()
        self.assertEqual(self.leader.ask("PUT", "/v1/kv/k", "1", bearer(token)).status, 200)
        self.assertIn("12 hexadecimal digits", self.leader.ask("DELETE", f"/v1/tokens/{token}").json()["detail"])
        self.revoke(token)
        self.assertEqual(self.identify(self.leader, token).status, 401)
        wait_for(lambda: self.read_audit_log(status=401, token_id=token_id(token)), "the audit log has the revoked token's request")
        self.assertTrue(self.read_audit_log(event="write", who="app", token_id=token_id(token)))
        self.assertTrue(self.read_audit_log(token_id=token_id(OPS), detail=f"created the token {token_id(token)}, named app"))
        self.assertNotIn(hashlib.sha256(token.encode()).hexdigest().encode(), self.leader.ask("GET", "/v1/log").body)
        self.leader.stop()
        for path in filter(Path.is_file, Path(self.group.directory).rglob("*")):
            self.assertNotIn(token.removeprefix("raftd_").encode(), path.read_bytes(), path)

    def test_invalid_requests_create_nothing(self):
        self.start(1)
        before = self.list_tokens().keys()
        for members, cause in (({"role": "peer"}, "peer"), ({"role": "raed"}, "role"), ({"role": "write:"}, "prefix"), ({"role": None}, "role"),
                               ({"role": "read\0"}, "role"), ({"name": ""}, "name"), ({"name": "n" * 65}, "name"), ({"name": "a\nb"}, "name"),
                               ({"name": "read-only"}, "name"), ({"ttl": 60}, "ttl"), ({"ttl": "0s"}, "ttl"), ({"ttl": ""}, "ttl"),
                               ({"ttl": "40000d"}, "ttl"), ({"expires": "1h"}, "expires"), ({"name": FORMER}, "name"),
                               ({"name": "ci " + "0123456789abcdef" * 2}, "name")):
            response = self.leader.ask("POST", "/v1/tokens", json.dumps({"name": "app", "role": "write", **members}))
            self.assertEqual(response.status, 400, members)
            self.assertIn(cause, response.json()["detail"], members)
        for body in "", "{", "[]":
            self.assertEqual(self.leader.ask("POST", "/v1/tokens", body).status, 400, body)
        self.assertEqual(self.list_tokens().keys(), before)

    def test_a_node_without_a_token_file_names_the_cause(self):
        node = self.cluster(1).start().nodes[0]
        for request in ("POST", "/v1/tokens", '{"name":"a","role":"read"}'), ("GET", "/v1/tokens"), ("DELETE", "/v1/tokens/0123456789ab"):
            response = node.ask(*request)
            self.assertEqual(response.status, 409)
            self.assertIn("--token-file", response.json()["detail"])

    def test_raftctl(self):
        self.start(1)

        def run(*arguments, **options):
            return ctl("token", *arguments, endpoints=url(self.leader), environment={"RAFTCTL_TOKEN": OPS}, **options)
        output, errors = run("create", "ci", "--role", "write:web/", "--ttl", "1h")
        self.assertRegex(output + errors, r"\Araftd_[0-9a-f]{64}\n\Z")
        token = output.strip()
        table = run("list")[0]
        self.assertEqual(re.split("  +", table.splitlines()[0]), ["ID", "NAME", "ROLE", "SOURCE", "EXPIRES", "LAST USED"])
        self.assertRegex(table, rf"{token_id(token)} +ci +write:web/ +cluster +\d+-[-T:\d]+Z +-\n")
        self.assertRegex(table, rf"{token_id(OPS)} +ops +admin +file +never +\d+-[-T:\d]+Z\n")
        self.assertNotIn(token, run("revoke", token, code=WRONG)[1])
        for arguments in ("create", "ci"), ("create", "--role", "read"), ("list", "--ttl", "1h"), ("rotate",):
            run(*arguments, code=WRONG)
        self.assertIsNone(json.loads(run("create", "lasting", "--role", "read", "--output", "json")[0])["expires"])
        run("create", "ci", "--role", "peer", code=FAILED)
        run("revoke", token_id(NEVER_ISSUED), code=FAILED)
        self.assertEqual(run("revoke", token_id(token))[0], "OK\n")
        self.assertEqual(self.identify(self.leader, token).status, 401)


class NewTokenTest(TokensCase):
    def test_each_request_on_a_connection_has_its_own_token(self):
        self.start(1)
        first, second = self.issue("first"), self.issue("second")
        near = second[:-1] + ("0" if second[-1] != "0" else "1")
        connection = Client(self.leader.port)
        self.addCleanup(connection.close)

        def find_name(token):
            return connection.ask("GET", "/v1/whoami", None, bearer(token)).json().get("name")

        self.assertEqual([find_name(token) for token in (first, first, second, near, second)], ["first", "first", "second", None, "second"])
        self.revoke(second)
        self.assertIsNone(find_name(second))

    def test_it_works_at_once_on_a_node_that_was_down(self):
        self.start(3, "--machine", "etcd")
        late = self.followers[0]
        late.stop()
        token = self.issue()
        self.leader.freeze()  # The node gets the requests before any entry.
        late.start()
        wait_for(lambda: late.ask("GET", "/healthz").status == 200, "the node serves")
        exchanges = self.send_each_way(late, token)
        other_host = Client(late.port)
        self.addCleanup(other_host.close)
        with ThreadPoolExecutor() as pool:
            by_name = pool.submit(other_host.ask, "GET", "/v1/whoami", None, {**bearer(token), "Host": "balancer.example"})
            self.leader.thaw()
        self.assertEqual([*map(get_status, exchanges), by_name.result().status], [200, 200, "0", 200, "0", 200])

    def test_an_unknown_one_gets_401_only_with_a_leader(self):
        self.start(3, "--machine", "etcd")
        node, token = self.followers[0], self.issue()
        self.assertEqual(self.identify(node, token).status, 200)
        self.assertEqual([*map(get_status, self.send_each_way(node, NEVER_ISSUED))], [401, 401, "16", 400, "3"])
        self.assertEqual(node.ask("GET", "/", headers={**bearer(NEVER_ISSUED), "Host": "other.example"}).status, 421)
        self.assertEqual(node.ask("DELETE", "/v1/members/nameless", headers=bearer(NEVER_ISSUED)).status, 401)
        self.assertEqual(node.ask("POST", "/v3/auth/authenticate", json.dumps({"name": "other", "password": token})).status, 400)
        self.leader.kill()
        self.followers[1].kill()
        statuses = [*map(get_status, self.send_each_way(node, NEVER_ISSUED))]
        self.assertIn(statuses.pop(2), ("14", 0))  # Once the outage is known, the node resets the stream, so that the client moves on.
        self.assertEqual(statuses, [503, 503, 503, "14"])
        self.assertEqual([self.identify(node, each).status for each in (token, OPS, "wrong-0123456789abcdef")], [200, 200, 401])

    def test_a_flood_of_wrong_tokens_shares_few_read_indexes(self):
        self.start()

        def count_peer_requests():
            metrics = self.leader.ask("GET", "/metrics").body.decode()
            return int(re.search(r'^raftd_http_requests_total{route="peer",status="2xx"} (\d+)', metrics, re.MULTILINE)[1])

        def guess(_):
            client = Client(self.followers[0].port)
            self.addCleanup(client.close)
            return {client.ask("GET", "/v1/status", None, bearer(NEVER_ISSUED)).status for _ in range(50)}
        self.assertEqual(self.identify(self.followers[0], NEVER_ISSUED).status, 401)
        began, before = time.monotonic(), count_peer_requests()
        with ThreadPoolExecutor(8) as pool:
            self.assertEqual(set().union(*pool.map(guess, range(8))), {401})
        self.assertLessEqual(count_peer_requests() - before, 10 + (time.monotonic() - began) / 0.02)

    def test_a_large_body_waits_for_the_verdict_on_its_token(self):
        self.start(1)
        self.assertEqual(self.leader.ask("PUT", "/v1/kv/k", "v" * 500000, bearer(self.issue())).status, 200)
        connection = Http1(self.leader.port, None)
        self.addCleanup(connection.socket.close)
        exchange = connection.start("PUT", "/v1/kv/k", bearer(NEVER_ISSUED).items(), b"w" * 500000, withhold=True)
        exchange.send(b"w" * 1000)
        self.assertEqual(self.identify(self.leader, NEVER_ISSUED).status, 401)  # Both have their verdict now.
        exchange.send(b"w" * 70000)
        self.assertEqual(get_status(exchange), 401)
        self.assertEqual(self.leader.ask("GET", "/v1/kv/k").body[:1], b"v")

    def test_an_invalid_request_with_a_large_body_waits_for_the_verdict_too(self):
        self.start(1)
        token = self.issue(role="admin")
        for method, path, size, status in (("POST", "/v1/propose?timeout=x", 100000, 400), ("DELETE", "/v1/members/nameless", 100000, 404),
                                           ("PUT", "/v1/kv/k", 5000000, 413)):
            for kind, (sent, expected) in itertools.product((Http1, Http2), ((NEVER_ISSUED, 401), (token, status))):
                with self.subTest(path=path, kind=kind, expected=expected):
                    connection = kind(self.leader.port, None)
                    self.addCleanup(connection.socket.close)
                    length = [("content-length", str(size))] if kind is Http2 else []
                    exchange = connection.start(method, path, [("authorization", f"Bearer {sent}"), *length], b"w" * size, withhold=True)
                    self.assertEqual(get_status(exchange), expected)


class EndTest(TokensCase):
    def open_requests(self, node, token):
        streams = [self.send(node, Http1, token, "GET", "/v1/kv/k?watch"), self.send(node, Http2, token, "GET", "/v1/kv/k?watch"),
                   self.send(node, Grpc, token, "POST", "/etcdserverpb.Watch/Watch", WATCH, keep_open=True)]
        waiting = self.send(node, Http1, token, "GET", "/v1/kv/k?min_index=1000000&timeout=60s")
        for stream in streams:
            stream.wait(lambda stream=stream: stream.body)
            self.assertFalse(stream.ended, stream.received())
        return [*streams, waiting]

    def assert_ended(self, requests):
        self.assertEqual(self.leader.ask("PUT", "/v1/kv/k", "written-later").status, 200)
        self.assertEqual([*map(get_status, requests)], [200, 200, "16", 401])
        for request in requests[:2]:
            self.assertIn(b"unauthorized", request.body)
        for request in requests:
            self.assertNotIn(b"written-later", request.body)

    def test_a_revocation_ends_open_requests(self):
        self.start(3, "--machine", "etcd")
        for token in self.issue(role="read:k"), FORMER:
            self.assertEqual(self.leader.ask("PUT", "/v1/kv/k", "earlier").status, 200)
            requests = self.open_requests(self.followers[0], token)
            self.revoke(token, self.followers[1])
            self.assert_ended(requests)
            self.assertEqual([*map(get_status, self.send_each_way(self.followers[0], token))], [401, 401, "16", 400, "3"])

    def test_expiry_ends_open_requests(self):
        self.start(1, "--machine", "etcd")
        token = self.issue(role="read:k", ttl="3s")
        requests = self.open_requests(self.leader, token)
        requests[0].wait()
        self.assert_ended(requests)
        self.assertIn("expired", self.identify(self.leader, token).json()["detail"])
        self.assertNotIn(token_id(token), self.list_tokens())

    def test_a_certificate_is_revoked_by_its_id(self):
        self.start(1, lines=FILE + "certificate read reports\n", tls=True)
        sign(self.group.certificates, "reports", "/CN=reports", "extendedKeyUsage=clientAuth\n")
        client = SecureClient(self.leader.port, context_with(self.group.certificates, "reports"))
        self.addCleanup(client.close)
        identifier = client.ask("GET", "/v1/whoami").json()["token_id"]
        self.assertEqual(self.list_tokens()[identifier]["name"], "reports")
        self.assertEqual(self.leader.ask("DELETE", f"/v1/tokens/{identifier}").status, 200)
        self.assertEqual(client.ask("GET", "/v1/whoami").json()["detail"], "the certificate is revoked")


class OutdatedNodeTest(TokensCase):
    def replace_files(self, nodes, lines):
        """Returns when the change has reached the log."""
        index = self.leader.status()["commit_index"]
        for node in nodes:
            put_tokens(node.token_file, lines)
        wait_for(lambda: b"revoke_line" in self.leader.ask("GET", f"/v1/log?from={index}").body, "the old line is revoked")

    def assert_gets_nothing(self, late, token):
        """Starts the node while the leader is frozen, so that it accepts the requests by its old state."""
        self.assertEqual(self.leader.ask("PUT", "/v1/kv/k", "written-later").status, 200)
        self.leader.freeze()
        late.start()
        wait_for(lambda: self.identify(late, token).status == 200, "the node accepts the token")
        put = json.dumps({"key": "YQ==", "value": "YQ=="}).encode()
        requests = [self.send(late, Http1, token, *request) for request in (
            ("PUT", "/v1/kv/a", b"1"), ("POST", "/v3/kv/put", put), ("GET", "/v1/kv/k"), ("GET", "/v1/snapshot"), ("GET", "/v1/tokens"),
            ("DELETE", f"/v1/members/{self.followers[1].number}"), ("POST", "/v1/leader/transfer"), ("POST", "/v1/sessions"),
            ("POST", "/v1/tokens", b'{"name":"heir","role":"admin"}'), ("DELETE", f"/v1/tokens/{token_id(OPS)}"))]
        calls = [self.send(late, Grpc, token, "POST", f"/etcdserverpb.KV/{name}", body) for name, body in (("Range", RANGE), ("Put", b"\x0a\x01a"))]
        late.ask("GET", "/healthz")
        self.leader.thaw()
        self.assertEqual([*map(get_status, requests + calls)], [401] * len(requests) + ["16"] * len(calls))
        for path in "/v1/kv/k?consistency=stale", "/v1/log":
            body = late.ask("GET", path, headers=bearer(token)).body
            self.assertFalse(b"written-later" in body or base64.b64encode(b"written-later") in body, path)
        self.assertEqual(self.leader.ask("GET", "/v1/kv/a").status, 404)
        self.assertEqual(len(self.leader.ask("GET", "/v1/members").json()["voters"]), 3)
        self.assertNotIn("heir", [listed["name"] for listed in self.list_tokens().values()])

    def test_a_token_that_has_left_the_other_files(self):
        self.start(3, "--machine", "etcd", election="3s")
        self.assertEqual(self.leader.ask("PUT", "/v1/kv/k", "earlier").status, 200)
        self.group.wait_equal()
        late = self.followers[0]
        late.stop()
        self.replace_files([self.leader, self.followers[1]], KEPT)
        self.assert_gets_nothing(late, FORMER)

    def test_an_issued_token(self):
        self.start(3, "--machine", "etcd", election="3s")
        self.assertEqual(self.leader.ask("PUT", "/v1/kv/k", "earlier").status, 200)
        late, token = self.followers[0], self.issue(role="admin")
        self.assertEqual(self.identify(late, token).status, 200)
        late.stop()
        self.revoke(token)
        self.assert_gets_nothing(late, token)

    def test_the_members_withhold_their_reports_from_a_node_without_the_revocation(self):
        self.start(3)
        removed, member = self.followers
        while self.leader.status()["state_hash"] is None:
            self.assertEqual(self.leader.ask("PUT", "/v1/kv/k", "1").status, 200)

        def get_report(path, through=removed, token=FORMER):
            reports = through.ask("GET", path, headers=bearer(token)).json()
            return next(node for node in reports["nodes"] if node["id"] == self.leader.number)

        self.assertEqual(self.leader.ask("DELETE", f"/v1/members/{removed.number}").status, 200)
        wait_for(lambda: b"was removed" in removed.ask("GET", "/readyz").body, "the node knows of its removal")
        wait_for(lambda: get_report("/v1/cluster")["status"]["state_hash"], "the node shows the leader's hash")
        self.assertEqual(get_report("/v1/tracebacks")["state"], "recorded")

        self.revoke(FORMER)
        wait_for(lambda: get_report("/v1/cluster")["status"]["state_hash"] is None, "the node no longer shows the hash")
        self.assertEqual(get_report("/v1/tracebacks")["state"], "refused")
        response = removed.ask("POST", f"/v1/members/{self.leader.number}/snapshot", headers=bearer(FORMER))
        self.assertEqual((response.status, response.json()["outcome"]), (503, "rejected"))

        wait_for(lambda: get_report("/v1/cluster", member, OPS)["status"]["state_hash"], "a member shows the hash")
        self.assertEqual(get_report("/v1/tracebacks", member, OPS)["state"], "recorded")

    def test_a_changed_role_gives_503(self):
        self.start(3, "--machine", "etcd")
        outdated = self.followers[0]
        self.replace_files([self.leader], KEPT + f"read {FORMER} app\n")
        wait_for(lambda: self.identify(outdated, FORMER).status == 503, "the outdated node has applied the revocation")
        self.assertEqual([*map(get_status, self.send_each_way(outdated, FORMER))], [503, 503, "14", 503, "14"])
        self.assertEqual(self.identify(self.leader, FORMER).json()["role"], "read")


if __name__ == "__main__":
    unittest.main()
