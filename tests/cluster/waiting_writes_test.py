"""Conditional writes with the parameter wait: their order, clients that leave, retries, failing nodes and permissions."""

import http.client
import json
import unittest

from credentials import bearer, put_tokens
from harness import DEADLINE, Answer, ClusterTest, wait_for

ABSENT = {"If-None-Match": "*"}
TOKENS = {role: f"{number}-0123456789abcdef" for number, role in enumerate(("admin", "peer", "read", "write:locks/", "write:other/"))}


def list_tokens(*omitted):
    return "".join(f"{role} {token}\n" for role, token in TOKENS.items() if role not in omitted)


def read_metric(node, name):
    [line] = [line for line in node.ask("GET", "/metrics").body.decode().splitlines() if line.startswith(name + " ")]
    return float(line.split()[-1])


class WaitCase(ClusterTest):
    def start(self, count=3, **options):
        self.group = self.cluster(count, **options).start()
        self.leader = self.group.leader()
        self.nodes = [*self.group.followers(), self.leader]

    def wait_for_waiters(self, count):
        wait_for(lambda: read_metric(self.leader, "raftd_waiting_writes") == count, f"{count} writes wait")

    def send(self, node, method, path, body, headers):
        """Sends a request, and returns its connection."""
        connection = http.client.HTTPConnection(node.host, node.port, timeout=2 * DEADLINE)
        self.addCleanup(connection.close)
        connection.request(method, path, body, {**node.headers, **headers})
        return connection

    def enqueue(self, node, body, method="PUT", path="/v1/kv/locks/a?wait=60s", headers=ABSENT):
        count = read_metric(self.leader, "raftd_waiting_writes")
        connection = self.send(node, method, path, body, headers)
        self.wait_for_waiters(count + 1)
        return connection

    def take(self, value="holder"):
        response = self.leader.ask("PUT", "/v1/kv/locks/a?wait=1ms", value, {**self.leader.headers, **ABSENT})
        self.assertEqual(response.status, 200, response)
        return response.json()["index"]

    def release(self):
        self.assertEqual(self.leader.ask("DELETE", "/v1/kv/locks/a").json()["deleted"], 1)

    def read_holder(self):
        response = self.leader.ask("GET", "/v1/kv/locks/a")
        return response.status == 200 and response.body

    def assert_next_holder(self, connection, value):
        """Releases the lock, and returns the index at which that waiter has taken it."""
        self.release()
        self.assertEqual(wait_for(self.read_holder, "a holder"), value.encode())
        response = Answer(connection.getresponse())
        self.assertEqual(response.status, 200, response)
        return response.json()["index"]

    def assert_problem(self, response, status, code):
        self.assertEqual((response.status, response.json()["code"], response.json()["outcome"]), (status, code, "rejected"), response)


class OrderTest(WaitCase):
    def check_order(self, count, **options):
        self.start(**options)
        self.take()
        waiters = [self.enqueue(self.nodes[number % 3], f"worker-{number}") for number in range(count)]
        indexes = [self.assert_next_holder(waiter, f"worker-{number}") for number, waiter in enumerate(waiters)]
        self.assertEqual(indexes, list(range(indexes[0], indexes[0] + 2 * count, 2)), "a handover takes two entries")

    def test_waiters_of_all_nodes_take_turns(self):
        self.check_order(64)

    def test_waiters_take_turns_with_the_state_machine_etcd(self):
        self.check_order(4, extra=["--machine", "etcd"])

    def test_a_wait_that_is_over_adds_no_entry_and_keeps_its_place(self):
        self.start()
        taken = self.take()
        for node in self.nodes:
            self.assert_problem(node.ask("PUT", "/v1/kv/locks/a?wait=1ms", "early", ABSENT), 412, "condition_failed")
        self.assertEqual(self.leader.ask("GET", "/v1/kv/locks/?prefix").json()["index"], taken)
        late = self.send(self.nodes[0], "PUT", "/v1/kv/locks/a?wait=60s", "late", ABSENT)
        self.wait_for_waiters(1)
        early = self.enqueue(self.nodes[1], "early")
        self.assert_next_holder(early, "early")
        self.assert_next_holder(late, "late")

    def test_a_waiter_that_has_gone_does_not_take_the_lock(self):
        self.start()
        self.take()
        gone = [self.enqueue(node, "gone") for node in self.nodes]
        staying = self.enqueue(self.nodes[0], "staying")
        for connection in gone:
            connection.close()
        self.wait_for_waiters(1)
        self.assert_next_holder(staying, "staying")
        self.release()
        self.take()

    def test_a_waiter_that_has_just_gone_does_not_use_its_grant(self):
        self.start(election="5s")
        self.take()
        gone, staying = self.enqueue(self.nodes[0], "gone"), self.enqueue(self.nodes[1], "staying")
        self.nodes[0].freeze()  # It finds the closed connection and the grant at the same time.
        gone.close()
        self.release()
        self.nodes[0].thaw()
        self.assertEqual(wait_for(self.read_holder, "a holder"), b"staying")
        self.assertEqual(staying.getresponse().status, 200)

    def test_a_lock_that_expires_passes_on(self):
        self.start()
        self.leader.ask("PUT", "/v1/kv/locks/a?ttl=300ms", "dead")
        self.assertEqual(self.nodes[0].ask("PUT", "/v1/kv/locks/a?wait=20s", "next", ABSENT).status, 200)

    def test_a_waiter_that_loses_to_a_plain_write_keeps_its_place(self):
        self.start(election="5s")
        self.take()
        first, second = self.enqueue(self.nodes[0], "first"), self.enqueue(self.nodes[1], "second")
        self.nodes[0].freeze()  # It gets the grant only after the plain write.
        self.release()
        taken = self.leader.ask("PUT", "/v1/kv/locks/a", "plain", ABSENT).json()["index"]
        self.nodes[0].thaw()
        wait_for(lambda: self.leader.ask("GET", "/v1/kv/locks/?prefix").json()["index"] > taken, "the waiter's write has failed")
        self.assert_next_holder(first, "first")
        self.assert_next_holder(second, "second")


class ConditionsTest(WaitCase):
    def test_each_kind_of_condition_waits_until_it_holds(self):
        self.start()
        idle = {"key": "job", "equals": {"state": "idle", "run": 1}}
        commands = [{"op": "cas", "key": "job", "expected": 2, "value": 3}, {"op": "set", "key": "job", "value": 2, "if": {"equals": 1}},
                    {"op": "txn", "if": [idle], "then": [{"op": "put", "key": "job", "value": 1}]}]
        waiters = [self.enqueue(self.nodes[0], json.dumps(command), "POST", "/v1/propose?wait=60s", {}) for command in commands]
        self.leader.propose({"op": "put", "key": "job", "value": {"run": 1, "state": "idle"}})
        self.assertEqual([next(iter(Answer(waiter.getresponse()).json()["result"].values())) for waiter in waiters], [True] * 3)

        version = self.leader.ask("GET", "/v1/kv/job").headers["ETag"]
        changed = self.enqueue(self.nodes[1], None, "DELETE", "/v1/kv/job?wait=60s", {"If-None-Match": version})
        self.assertEqual(self.leader.ask("PUT", "/v1/kv/job?wait=60s", "4", {"If-Match": version}).status, 200)
        self.assertEqual(Answer(changed.getresponse()).json()["deleted"], 1)

        present = self.enqueue(self.nodes[1], "6", path="/v1/kv/job?wait=60s", headers={"If-Match": "*"})
        self.leader.ask("PUT", "/v1/kv/job", "5")
        self.assertEqual(present.getresponse().status, 200)

    def test_a_version_beyond_the_log_ends_like_any_other_wait(self):
        self.start()
        self.assert_problem(self.nodes[0].ask("PUT", "/v1/kv/a?wait=1ms", "1", {"If-Match": f'"{2 ** 63 - 1}"'}), 412, "condition_failed")

    def test_a_write_that_cannot_wait_is_rejected(self):
        self.start(1)
        absent, put = {"key": "a", "absent": True}, {"op": "put", "key": "a", "value": 1}
        for command, detail in ((put, "wait needs"), ({"op": "txn", "if": [absent, absent], "then": [put]}, "wait needs"),
                                ({"op": "txn", "if": [absent], "else": [put]}, "excludes else"), ({"op": "unheard"}, '"op" of a command'),
                                ({"op": "cas", "key": "a", "expected": "x" * 4095, "value": 1}, "at most 4096 bytes")):
            response = self.leader.propose(command, "?wait=60s")
            self.assertIn(detail, response.json()["detail"])
            self.assertEqual(response.json()["outcome"], "rejected")
        for method, path, headers in (("PUT", "/v1/kv/a?wait=1s", {}), ("DELETE", "/v1/kv/a?prefix&wait=1s", {}),
                                      ("PUT", "/v1/kv/a?wait=1s", {"If-Match": '"1", "2"'}), ("PUT", "/v1/kv/a?wait=61s", ABSENT),
                                      ("POST", "/v1/propose?wait=1s", {"Content-Type": "application/x-ndjson"})):
            response = self.leader.ask(method, path, None if method == "DELETE" else json.dumps(put), headers)
            self.assert_problem(response, 400, "bad_request")
            self.assertIn("wait", response.json()["detail"])
        self.assertEqual(self.leader.ask("GET", "/v1/kv/a").status, 404)

    def test_another_state_machine_rejects_the_parameter(self):
        self.start(1, extra=["--machine", "register"])
        self.assertIn("only with --machine hashmap", self.leader.propose({"op": "write", "value": 1}, "?wait=1s").json()["detail"])

    def test_without_forwarding_a_follower_redirects(self):
        self.start()
        self.assertEqual(self.nodes[0].ask("PUT", "/v1/kv/a?wait=60s&forward=false", "1", ABSENT).status, 307)

    def test_a_node_without_space_for_streams_still_grants_a_free_key(self):
        self.start(1, extra=["--max-connections", "16"])
        self.take()
        for number in range(16):
            self.enqueue(self.leader, f"worker-{number}")
        self.assert_problem(self.leader.ask("PUT", "/v1/kv/locks/a?wait=60s", "one too many", ABSENT), 429, "overloaded")
        self.assert_problem(self.leader.ask("PUT", "/v1/kv/locks/a?wait=250ms", "only trying", ABSENT), 412, "condition_failed")
        self.assertEqual(self.leader.ask("PUT", "/v1/kv/locks/b?wait=60s", "free", ABSENT).status, 200)


class RetryTest(WaitCase):
    def test_a_retry_gets_its_first_result_and_does_not_wait_for_itself(self):
        self.start()
        headers = {**ABSENT, "Idempotency-Key": "once"}
        first, *retries = (node.ask("PUT", "/v1/kv/locks/a?wait=60s", "worker", headers).json() for node in (*self.nodes, self.nodes[0]))
        self.assertEqual(retries, [{**first, "duplicate": True}] * 3)

    def test_two_attempts_that_wait_take_the_lock_once(self):
        self.start()
        self.take()
        attempts = [self.enqueue(node, "worker", headers={**ABSENT, "Idempotency-Key": "once"}) for node in self.nodes[:2]]
        index = self.assert_next_holder(attempts[0], "worker")
        self.assertEqual(Answer(attempts[1].getresponse()).json()["index"], index)
        self.release()
        self.take()

    def test_a_wait_that_is_over_leaves_its_idempotency_key_unused(self):
        self.start(1)
        self.take()
        headers = {**ABSENT, "Idempotency-Key": "once"}
        self.assert_problem(self.leader.ask("PUT", "/v1/kv/locks/a?wait=1ms", "worker", headers), 412, "condition_failed")
        self.assert_next_holder(self.enqueue(self.leader, "worker", headers=headers), "worker")


class FaultsTest(WaitCase):
    def check_lost_leader(self, disturb):
        self.start(election="500ms")
        self.take()
        waiters = [self.enqueue(self.nodes[0], f"worker-{number}") for number in range(3)]
        disturb(self.leader)
        self.leader = wait_for(lambda: next((node for node in self.nodes[:2] if node.status()["role"] == "leader"), None), "a new leader")
        # An election that takes long ends the waits, and rejects the writes.
        for number, waiter in enumerate(waiters):
            self.leader.ask("DELETE", "/v1/kv/locks/a")
            response = Answer(waiter.getresponse())
            if response.status == 200:
                self.assertEqual(self.leader.ask("GET", "/v1/kv/locks/a").body, f"worker-{number}".encode())
            else:
                self.assertEqual((response.status, response.json()["outcome"]), (503, "rejected"))

    def test_waiters_survive_a_killed_leader(self):
        self.check_lost_leader(lambda node: node.kill())

    def test_waiters_survive_a_frozen_leader(self):
        self.check_lost_leader(lambda node: node.freeze())

    def check_lost_follower(self, disturb):
        self.start()
        self.take()
        for number in range(20):
            self.enqueue(self.nodes[0], f"lost-{number}")
        last = self.enqueue(self.nodes[1], "last")
        disturb(self.nodes[0])
        self.assert_next_holder(last, "last")

    def test_the_waiters_of_a_killed_follower_are_passed_over(self):
        self.check_lost_follower(lambda node: node.kill())

    def test_the_waiters_of_a_frozen_follower_are_passed_over(self):
        self.check_lost_follower(lambda node: node.freeze())

    def test_a_node_that_stops_rejects_its_waiters(self):
        self.start()
        self.take()
        waiter = self.enqueue(self.nodes[0], "worker")
        self.nodes[0].stop()
        self.assert_problem(Answer(waiter.getresponse()), 503, "shutting_down")

    def test_without_a_majority_no_wait_is_called_over(self):
        self.start()
        self.take()
        for node in self.nodes[:2]:
            node.freeze()
        response = self.leader.ask("PUT", "/v1/kv/locks/a?wait=1ms&timeout=500ms", "worker", ABSENT)
        self.assertIn(response.json()["code"], ("timeout", "no_leader"))
        self.assertEqual(response.json()["outcome"], "rejected")


class PermissionsTest(WaitCase):
    def start_with_tokens(self):
        self.start(tokens=list_tokens(), token=TOKENS["admin"])
        self.take()

    def test_a_token_that_may_not_write_the_key_does_not_wait(self):
        self.start_with_tokens()
        for role in ("read", "write:other/"):
            response = self.nodes[0].ask("PUT", "/v1/kv/locks/a?wait=60s", "worker", {**ABSENT, **bearer(TOKENS[role])})
            self.assert_problem(response, 403, "forbidden")

    def test_a_revocation_ends_the_wait(self):
        self.start_with_tokens()
        waiter = self.enqueue(self.nodes[0], "worker", headers={**ABSENT, **bearer(TOKENS["write:locks/"])})
        put_tokens(self.group.token_file, list_tokens("write:locks/"))
        self.assert_problem(Answer(waiter.getresponse()), 401, "unauthorized")
        self.wait_for_waiters(0)

    def test_a_user_of_etcd_needs_the_permission_to_wait(self):
        self.start(1, etcd=True)
        self.take()
        for path, message in (("user/add", {"name": "root", "password": "root"}), ("user/grant", {"user": "root", "role": "root"}),
                              ("user/add", {"name": "app", "password": "app"}), ("enable", {})):
            self.assertEqual(self.leader.ask("POST", "/v3/auth/" + path, json.dumps(message)).status, 200)
        token = self.leader.ask("POST", "/v3/auth/authenticate", json.dumps({"name": "app", "password": "app"})).json()["token"]
        self.assert_problem(self.leader.ask("PUT", "/v1/kv/locks/a?wait=60s", "worker", {**ABSENT, **bearer(token)}), 403, "forbidden")


if __name__ == "__main__":
    unittest.main()
