"""Which failures a call retries, where it goes next, and when it gives up."""

from driver import Call
from proxy import problem
from scenario import BRIEF_MS, LOST_RESPONSE, PATIENT_MS, Scenario

RETRY_LATER = {"Retry-After": "600"}


class Retries(Scenario):
    def connect_with_bypass(self, **options: object) -> Call:
        """Returns a client whose first URL leads to the proxy, and whose second leads past it."""
        return self.connect([*self.rig.proxied, *self.rig.urls], **options)

    def test_transient_failures_are_retried_with_the_same_key_and_bytes(self) -> None:
        faults = [LOST_RESPONSE, {"status": 502, "body": "<html>"}, *(problem(status, "transient") for status in (429, 500, 503, 504))]
        for count, fault in enumerate(faults, 1):
            self.inject(fault)
            self.assertEqual(self.db.call("add", key="n"), count)
        self.assertEqual(len({(request["headers"]["idempotency-key"], request["body"]) for request in self.rig.requests()}), len(faults))
        self.assertEqual(self.connect().call("add", key="n"), len(faults) + 1)

    def test_full_disk_and_errors_of_the_caller_are_final(self) -> None:
        for status in (400, 401, 403, 413, 507):
            self.inject(problem(status, "final"))
            failure = self.fails(self.db.start("add", key="n"), "Rejected", "final")
            self.assertEqual(failure.status, status)
            self.assertIn("injected", failure.message)
        self.assertIsNone(self.read("n"))

    def test_redirect_is_not_followed(self) -> None:
        for status in (302, 307):
            self.rig.fault(status=status, forward=False, headers={"Location": self.rig.urls[0] + "/v1/propose"})
            self.assertEqual(self.fails(self.db.start("add", key="n"), "Rejected", "bad_response").status, status)
        self.assertIsNone(self.read("n"))

    def test_client_stays_at_a_node_until_that_fails(self) -> None:
        db = self.connect_with_bypass()
        self.inject(problem(429, "overloaded", match="failing"))
        keys = ["first", "second", "failing", "later"]
        for key in keys:
            db.call("add", key=key)
        self.assertEqual([len(self.rig.requests(key)) for key in keys], [1, 1, 1, 0])

    def test_retry_after_does_not_delay_the_next_node(self) -> None:
        self.inject(problem(503, "no_leader", times=None, headers=RETRY_LATER))
        self.assertEqual(self.connect_with_bypass().call("add", key="n"), 1)

    def test_retry_after_counts_once_all_nodes_have_failed_and_the_timeout_names_the_error_of_a_node(self) -> None:
        self.inject(problem(503, "no_leader", times=None, headers=RETRY_LATER))
        write = self.connect([*self.rig.proxied, self.rig.dead_url()]).start("add", key="n", timeout_ms=4000)
        self.assertEqual(self.fails(write, "Unavailable", "no_leader").status, 503)
        self.assertEqual(len(self.rig.requests()), 1)

    def test_attempts_get_longer_with_each_round_and_pauses_with_each_failure(self) -> None:
        self.inject(problem(503, "no_leader", times=6))
        self.connect([*self.rig.proxied, self.rig.proxied[0].replace("127.0.0.1", "localhost")], timeout_ms=PATIENT_MS).call("add", key="n")
        attempts = self.rig.requests()
        self.assertEqual([attempt["parameters"]["timeout"] for attempt in attempts], [f"{s}000ms" for s in (2, 2, 4, 4, 8, 8, 16)])
        for least_ms, before, after in zip((20, 40, 80, 160, 320, 500), attempts, attempts[1:]):  # A busy machine only adds to a pause.
            self.assertGreater((after["time"] - before["time"]) * 1000, 0.9 * least_ms)

    def test_node_that_stays_silent_or_stalls_in_the_body_is_left(self) -> None:
        self.write({"op": "set", "key": "k", "value": "x" * 5000})
        self.inject({"match": "/v1/propose", "stall_after": 0, "times": None}, {"stall_after": 1000, "times": None})
        write, read = self.connect_with_bypass().start("add", key="n"), self.connect_with_bypass().start("get", key="k")
        self.assertEqual((write.result(), len(read.result())), (1, 5000))

    def test_short_call_leaves_a_silent_node_or_every_such_call_would_fail_there(self) -> None:
        self.rig.fault(stall_after=0, times=None)
        clients = {verb: self.connect_with_bypass(timeout_ms=3 * BRIEF_MS) for verb in ("add", "get", "mirror", "watch")}
        for call in [db.start(verb, key="short") for verb, db in clients.items()]:
            call.failure()  # It succeeds if the client tries a second node meanwhile.
        for verb, db in clients.items():
            db.start("get", key="next").failure()
            self.assertEqual(self.rig.requests("next"), [], verb)

    def test_short_timeout_of_a_registration_does_not_limit_its_deletion(self) -> None:
        registration = self.db.open("register", key="r", value=1, ttl_ms=PATIENT_MS, timeout_ms=3000)
        self.inject(problem(503, "no_leader", times=2, headers={"Retry-After": "2"}))
        registration.call("close")
        self.assertIsNone(self.read("r"))

    def test_response_that_arrives_steadily_is_cut_off_only_by_the_timeout(self) -> None:
        value = "€" * 12_000
        self.write({"op": "set", "key": "long", "value": value})
        self.rig.fault(rate=len(self.rig.nodes[0].query({"op": "get", "key": "long"}).body) // 4, times=None)  # Outlasts an attempt.
        hasty = self.connect().start("get", key="long", stale=True, timeout_ms=BRIEF_MS)
        self.assertEqual(self.db.call("get", key="long"), value)
        self.fails(hasty, "Unavailable")
        self.assertEqual(len(self.rig.requests("long")) - len(self.rig.requests("stale")), 1)
