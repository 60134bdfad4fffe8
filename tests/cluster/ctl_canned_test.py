"""Tests raftctl token, history, revert and purge against responses that a real node does not give on demand."""

import json
import os
import re
import signal
import subprocess
import unittest

import canned_node
from harness import DEADLINE, wait_for
from raftctl import DONE, FAILED, RAFTCTL, UNKNOWN, WRONG, ctl

STATUS = 200, {"machine": "hashmap"}
FORBIDDEN = 403, {"code": "forbidden", "detail": "no access", "outcome": "rejected"}
TOO_EARLY = 422, {"code": "invalid_command", "detail": "nothing was changed", "outcome": "rejected"}
TIMEOUT = 504, {"code": "timeout", "detail": "too late", "outcome": "unknown"}
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("RAFTCTL_")}
CREATE = "token", "create", "ci", "--role", "read"
REVERT = "revert", "a", "--before", "5"


def result(**members):
    return 200, {"index": 9, "term": 1, "result": members}


def serve(*responses, requests=None):
    encoded = [(status, body if isinstance(body, bytes) else json.dumps(body).encode()) for status, body in responses]
    return canned_node.serve(*encoded, missing="/v1/cluster", requests=requests)  # raftctl may first look for the leader.


def run(arguments, *responses, code=DONE, requests=None):
    with serve(*responses, requests=requests) as endpoint:
        return ctl(*arguments, "--timeout", "10s", endpoints=endpoint, given="", code=code)


def run_with_full_output(arguments, *responses, launcher=()):
    """Returns the exit code and the standard error."""
    with serve(*responses) as endpoint, open("/dev/full", "wb") as full:
        ran = subprocess.run([*launcher, RAFTCTL, *arguments, "--timeout", "10s", "--endpoints", endpoint], stdin=subprocess.DEVNULL,
                             stdout=full, stderr=subprocess.PIPE, text=True, timeout=DEADLINE, check=False, env=ENVIRONMENT)
    return ran.returncode, ran.stderr


class TokenTest(unittest.TestCase):
    def test_wrong_arguments_send_nothing(self):
        cases = [(["list", "--role", "read"], "options of token create"), (["list", "all"], "token takes"), (["revoke"], "token takes"),
                 (["rotate", "0123456789ab"], "token takes"), (["revoke", "0123456789aZ"], "12 hexadecimal digits"),
                 (["revoke", "0123456789ab-"], "12 hexadecimal digits")]
        for arguments, cause in cases:
            self.assertIn(cause, run(["token", *arguments], code=WRONG)[1])

    def test_list_is_the_default_and_marks_what_is_missing(self):
        output = run(["token"], (200, {"tokens": [{"id": "0123456789ab", "name": "", "role": "read", "source": "file"}]}))[0]
        self.assertEqual(output.splitlines()[1].split(), ["0123456789ab", "-", "read", "file", "never", "-"])

    def test_response_without_a_secret_is_an_error(self):
        output, errors = run(CREATE, (201, {}), code=FAILED)
        self.assertEqual(output, "")
        self.assertIn("has no token", errors)

    def test_response_without_json_is_no_empty_list(self):
        self.assertIn("not a list of tokens", run(["token", "list"], (200, b"<html>"), code=FAILED)[1])

    def test_unknown_outcome_of_a_creation_is_not_retried(self):
        requests = []
        self.assertIn("an unused token, revoke it", run(CREATE, TIMEOUT, code=UNKNOWN, requests=requests)[1])
        (path, _), = requests
        self.assertRegex(path, r"^/v1/tokens\?timeout=\d+ms$")

    def test_lost_secret_is_not_taken_for_a_rejection(self):
        self.assertEqual(run_with_full_output(CREATE, (201, {"token": "secret"})),
                         (UNKNOWN, "raftctl: it was done, but its result could not be written\n"))

    def test_signal_ends_a_creation_after_its_outcome_is_printed(self):
        requests = []
        no_leader = 503, {"code": "no_leader", "detail": "no leader is known", "outcome": "rejected"}
        with serve(*[no_leader] * 1000, requests=requests) as endpoint, \
                subprocess.Popen([RAFTCTL, *CREATE, "--endpoints", endpoint], stderr=subprocess.PIPE, text=True, env=ENVIRONMENT) as process:
            wait_for(lambda: requests, "the request has arrived")
            process.terminate()
            self.assertIn("interrupted", process.communicate(timeout=DEADLINE)[1])
        self.assertEqual(process.returncode, -signal.SIGTERM)

    def test_creation_that_is_interrupted_in_flight_may_have_left_a_token(self):
        requests = []
        with canned_node.serve(canned_node.SILENCE, missing="/v1/cluster", requests=requests) as endpoint, \
                subprocess.Popen([RAFTCTL, *CREATE, "--endpoints", endpoint], stderr=subprocess.PIPE, text=True, env=ENVIRONMENT) as process:
            wait_for(lambda: requests, "the request has arrived")
            process.terminate()
            self.assertIn("an unused token, revoke it", process.communicate(timeout=DEADLINE)[1])
        self.assertEqual(process.returncode, -signal.SIGTERM)


class HistoryTest(unittest.TestCase):
    def test_missing_members_are_marked(self):
        output, errors = run(["history", "a"], STATUS, result(entries=[7, {"key": "a", "index": 3, "utc_ms": "late"}], since=2))
        self.assertEqual([re.split(" +", line) for line in output.splitlines()], [["0", "-", "-", "-", "deleted"], ["3", "-", "-", "a", "deleted"]])
        self.assertEqual(errors, "raftctl: the history of this key is complete since index 2\n")

    def test_nothing_is_sent_unless_the_state_machine_is_known(self):
        for arguments in ["history", "a"], REVERT, ["purge", "a"]:
            self.assertEqual(run(arguments, FORBIDDEN, result(entries=[], since=2), code=FAILED)[0], "")

    def test_failed_page_is_not_called_complete(self):
        errors = run(["history", "a"], STATUS, result(entries=[], since=2, more=True, after="1"), FORBIDDEN, code=FAILED)[1]
        self.assertNotIn("complete", errors)

    def test_lost_output_is_not_called_complete(self):
        for options in [], ["--output", "json"]:
            self.assertEqual(run_with_full_output(["history", "a", *options], STATUS, result(entries=[{"key": "a"}], since=2)),
                             (FAILED, "raftctl: the output could not be written\n"))


class RevertTest(unittest.TestCase):
    def test_nothing_to_revert_suggests_a_prefix(self):
        output, errors = run(["revert", "a/", "--before", "5"], STATUS, result(keys=[], restored=0, deleted=0))
        self.assertEqual(output, "restored 0 keys and deleted 0\n")
        self.assertIn("add --prefix", errors)

    def test_result_without_keys_still_has_its_counts(self):
        for members in {}, {"keys": 7}:
            self.assertEqual(run([*REVERT, "--dry-run"], STATUS, result(restored=1, **members))[0], "would restore 1 key and delete 0:\n")

    def test_omitted_result_is_not_taken_for_zero_keys(self):
        for arguments in ["revert", "a/", "--before", "5", "--dry-run"], ["purge", "a"]:
            output, errors = run(arguments, STATUS, (200, {"index": 9, "term": 1, "result_omitted": True}))
            self.assertNotRegex(output + errors, " 0|add --prefix")

    def test_range_is_required(self):
        for arguments in ["revert", "--before", "5"], ["purge"]:
            self.assertIn("one key", run(arguments, code=WRONG)[1])

    def test_exception_must_be_a_key_of_the_range(self):
        for arguments in [*REVERT, "--except", "ab"], [*REVERT, "--prefix", "--except", "a\udcff"]:
            self.assertIn("none of the keys to revert", run(arguments, code=WRONG)[1])

    def test_rejection_gets_advice_only_if_the_history_is_too_short(self):
        self.assertIn("choose a later --before. ", run(REVERT, STATUS, TOO_EARLY, result(entries=[], since=6), code=FAILED)[1])
        self.assertNotIn("--before", run(REVERT, STATUS, TOO_EARLY, result(entries=[], since=5), code=FAILED)[1])
        self.assertNotIn("--before", run(REVERT, STATUS, TOO_EARLY, FORBIDDEN, code=FAILED)[1])
        self.assertNotIn("--before", run(REVERT, STATUS, FORBIDDEN, result(entries=[], since=6), code=FAILED)[1])
        self.assertNotIn("--before", run(REVERT, STATUS, TIMEOUT, TOO_EARLY, result(entries=[], since=6), code=UNKNOWN)[1])

    def test_only_an_index_beyond_the_log_is_taken_for_a_time(self):
        for before, is_beyond in ("9", False), ("10", True):
            errors = run(["revert", "a", "--before", before], STATUS, TOO_EARLY, result(entries=[], since=2), code=FAILED)[1]
            self.assertEqual("a time has the form" in errors, is_beyond, errors)

    def test_only_an_empty_prefix_confirms_all_keys(self):
        for prefix, confirmation in ("a/", {}), ("", {"all": True}):
            requests = []
            run(["purge", "--prefix", prefix, "--all"], STATUS, result(purged=0), requests=requests)
            self.assertEqual(json.loads(requests[-1][1]), {"op": "purge", "prefix": prefix, **confirmation})

    def test_full_storage_is_reported_before_the_retry(self):
        full = 507, {"code": "storage_full", "detail": "the disk is full", "outcome": "rejected"}
        self.assertIn("retrying until the timeout: the disk is full", run(REVERT, STATUS, full, result())[1])

    def test_lost_output_is_not_taken_for_a_rejection(self):
        # With line buffering, as on a terminal, the write fails before the flush. stdbuf preloads a library, which ASan must allow.
        line_buffered = ["env", f"ASAN_OPTIONS={os.environ.get('ASAN_OPTIONS', '')}:verify_asan_link_order=0", "stdbuf", "-oL"]
        for launcher in [], line_buffered:
            for arguments in REVERT, ["purge", "a"]:
                code, errors = run_with_full_output(arguments, STATUS, result(), launcher=launcher)
                self.assertEqual(code, UNKNOWN, errors)
                self.assertRegex(errors, "it was done.*\n.*again with --key")

    def test_purge_prints_json_and_suggests_a_prefix(self):
        output, errors = run(["purge", "a/", "--output", "json"], STATUS, result(purged=0))
        self.assertEqual(json.loads(output)["result"], {"purged": 0})
        self.assertIn("add --prefix", errors)


if __name__ == "__main__":
    unittest.main()
