"""raftctl import loses nothing unless it is told to, and text without a stated type keeps the type of its key."""

import base64
import http.server
import json
import re
import string
import threading
import unittest

from harness import ClusterTest, wait_for
from key_stream_proxy import relay_until_synced, send_head
from raftctl import DONE, FAILED, WRONG, ctl, url

MACHINES = ("hashmap", "etcd")
CONSUL_LOCK, CONSUL_SEMAPHORE = 0x2DDCCBC058A50C18, 0xE0F69A2BAA414DE0
# Each file has the key a, which --lossy imports.
LOSSY_FILES = {
    '{"header":{"revision":9},"kvs":[{"key":"YQ==","value":"MQ=="}],"more":true,"count":250}': "lacks the rest of the keys",
    '{"index":9,"entries":[{"key":"a","value":1,"modified":7}],"more":true}': "lacks the rest of the keys",
    '{"index":9,"entries":[{"key":"a","value":1,"modified":7}],"more":false}': "does not show TTLs",
    '{"key":"a","value":1,"modified":7}': "does not show TTLs",
    '{"header":{"revision":9},"kvs":[{"key":"YQ==","value":"MQ==","lease":7}]}': "would never expire",
    '{"op":"set","key":"a","value":1,"lease":"7"}': "would never expire",
    '[{"Key":"a","Flags":0,"Value":"MQ==","LockIndex":1,"Session":"adf4238a"}]': "a session has acquired",
    '[{"Key":"a","Flags":0,"Value":"MQ==","LockIndex":3}]': "a session has acquired",
    '[{"key":"a","flags":42,"value":"MQ=="}]': "lose its flags",
    '{"op":"put","key":"a","value":1,"at_ms":5}': "never run",
    "a=1\nb": "line 2: the name has no '='",
    "a=${HOME}/x": "are not expanded",
}


def format_lines(*entries):
    return "".join(json.dumps({"op": "set", **entry}) + "\n" for entry in entries)


class InterferingProxy(http.server.BaseHTTPRequestHandler):
    """Calls `interfere` once, just before the first write of an import. Records the `streams`, and reports `level` if it is set."""

    def forward(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if "watch" in self.path:
            self.server.streams.append(self.path)
            relay_until_synced(self)
            return
        if (self.command == "PUT" or "session=" in self.path) and self.server.interfere:
            self.server.interfere.pop()()
        response = self.server.node.ask(self.command, self.path, body, dict(self.headers))
        if self.path.startswith("/v1/status") and self.server.level is not None:
            response.body = re.sub(rb'"reached":\d+', b'"reached":%d' % self.server.level, response.body)
            response.headers.replace_header("Content-Length", str(len(response.body)))
        send_head(self, response.status, response.headers.items())
        self.wfile.write(response.body)

    do_GET = do_POST = do_PUT = do_DELETE = forward


class ImportCase(ClusterTest):
    def start(self, machine="hashmap", *extra):
        self.node = self.cluster(1, extra=["--machine", machine, *extra]).start().nodes[0]
        self.endpoints = url(self.node)

    def ctl(self, *arguments, **options):
        return ctl(*arguments, endpoints=self.endpoints, **options)

    def start_proxy(self, *interfere, level=None):
        proxy = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), InterferingProxy))
        proxy.node, proxy.interfere, proxy.level, proxy.streams = self.node, list(interfere), level, []
        threading.Thread(target=proxy.serve_forever, args=[0.01], daemon=True).start()
        self.addCleanup(proxy.shutdown)
        self.endpoints = f"http://127.0.0.1:{proxy.server_port}"
        return proxy

    def read_keys(self):
        """Returns the value and the version of each key."""
        entries = self.node.ask("GET", "/v1/kv/?prefix&limit=1000").json()["entries"]
        return {entry["key"]: (entry["value"], entry["modified"]) for entry in entries}

    def read_values(self):
        return {key: value for key, (value, _) in self.read_keys().items()}

    def assert_rejects(self, text, cause, *arguments):
        before = self.read_keys()
        error = self.ctl("import", "-", *arguments, given=text, code=FAILED)[1]
        self.assertIn(cause, error)
        self.assertIn("nothing was written", error)
        self.assertEqual(self.read_keys(), before)
        return error


class LossTest(ImportCase):
    def test_a_loss_is_rejected_unless_it_is_accepted(self):
        self.start()
        for text, cause in LOSSY_FILES.items():
            with self.subTest(text):
                self.assertIn("add --lossy", self.assert_rejects(text, cause))
                self.assert_rejects(text, cause, "--dry-run")
                self.assertEqual(self.ctl("import", "-", "--lossy", given=text)[1], "")
                self.ctl("del", "a")
        self.assert_rejects("", "is empty")
        self.assertIn("imported 0 keys", self.ctl("import", "-", "--lossy", given="")[0])

    def test_each_cause_is_printed_once(self):
        self.start()
        error = self.assert_rejects("a=$X\nb=$Y\nc\n", "line 3")
        self.assertEqual([line.split(": ")[1] for line in error.splitlines()[:-1]], ["standard input, line 1", "standard input, line 3"])

    def test_keys_that_fit_only_in_part_are_rejected_but_may_replace_others(self):
        self.start("hashmap", "--max-command-bytes", "64KiB", "--max-state-bytes", "1MiB")
        text = "".join(f"old{number}={'x' * 50000}\n" for number in range(15))
        self.ctl("import", "-", given=text)
        wait_for(lambda: self.node.ask("GET", "/v1/status").json()["state"]["bytes"] > 750000, "the status shows the keys")
        self.assert_rejects(text.replace("old", "new"), "--max-state-bytes")
        self.ctl("import", "-", given=text.replace("x", "y"))

    def test_locks_and_semaphores_of_consul_are_left_out(self):
        self.start()
        flags = {"config": 0, "job/.lock": CONSUL_LOCK, "pool/.lock": CONSUL_SEMAPHORE, "pool/adf4238a": CONSUL_SEMAPHORE}
        text = json.dumps([{"key": key, "flags": number, "value": base64.b64encode(b"v").decode()} for key, number in flags.items()])
        self.assertIn("left out 3 keys of Consul's locks and semaphores", self.ctl("import", "-", given=text)[0])
        summary = json.loads(self.ctl("import", "-", "--lossy", "--output", "json", given=text)[0])
        self.assertEqual((summary["keys"], summary["skipped"]), (1, 3))
        self.assertEqual(self.read_values(), {"config": "v"})
        self.ctl("lock", "job/.lock", "--timeout", "0s", "--", "true")


class TtlTest(ImportCase):
    def test_an_edited_export_leaves_a_lock_as_it_is(self):
        for machine in MACHINES:
            with self.subTest(machine):
                self.start(machine)
                self.ctl("put", "app/batch", "small")
                self.ctl("put", "app/lock", "holder", "--ttl", "1h")
                lock, export = self.read_keys()["app/lock"], self.ctl("export")[0]
                self.assertRegex(self.ctl("import", "-", given=export.replace("small", "large"))[0], "imported 1 key .*\nleft out 1 key with a TTL")
                for text in (export.replace("holder", "other"), "app/batch=1\napp/lock=holder"):
                    self.assert_rejects(text, "line 2: key 'app/lock': it has a TTL in the cluster")
                self.assertEqual(self.read_values()["app/batch"], "large")
                self.ctl("import", "-", "--lossy", given="app/batch=1\napp/lock=other")
                self.assertEqual((self.read_values()["app/batch"], self.read_keys()["app/lock"]), ("1", lock))
                self.assert_rejects(format_lines({"key": "k", "value": 1, "ttl_ms": 9000}, {"key": "k", "value": 2}), "an earlier entry")

    def test_a_lock_is_found_among_many_prefixes(self):
        self.start()
        keys = [f"{first}{number}/{last}" for first in "aä" for number in range(30) for last in "äö"]
        for key in keys[0], keys[61], keys[-1]:
            self.ctl("put", key, "holder", "--ttl", "1h")
            self.assert_rejects("".join(f"{one}=1\n" for one in keys), f"key '{key}': it has a TTL")
            self.ctl("del", key)

    def test_the_keys_are_read_once_and_in_few_streams(self):
        text = "".join(f"{first}/{last}=1\n" for first in string.ascii_lowercase for last in "ab")
        for machine in MACHINES:
            with self.subTest(machine):
                self.start(machine)
                proxy = self.start_proxy()
                self.ctl("import", "-", given=text)
                self.assertCountEqual(proxy.streams, set(proxy.streams))
                self.assertIn(len(proxy.streams), range(1, 33))

    def test_only_hashmap_needs_level_8_to_keep_a_lock(self):
        for machine, code in ("hashmap", FAILED), ("etcd", DONE):
            with self.subTest(machine):
                self.start(machine)
                self.ctl("put", "lock", "holder", "--ttl", "1h")
                self.start_proxy(level=7)
                error = self.ctl("import", "-", "--lossy", given="lock=other", code=code)[1]
                self.assertEqual(("finish the upgrade" in error, self.read_values()), (code == FAILED, {"lock": "holder"}))

    def import_while_a_lock_is_taken(self, value):
        self.start_proxy(lambda: self.node.ask("PUT", "/v1/kv/lock?ttl=1h", b"holder"))
        return self.ctl("import", "-", given=f"lock={value}\nz=1", code=FAILED)[1]

    def test_a_lock_that_is_taken_during_the_import_stays(self):
        for machine in MACHINES:
            self.start(machine, "--max-command-bytes", "4KiB")
            for value in "x", "x" * 4096:  # The second fits only in a PUT.
                with self.subTest(machine=machine, size=len(value)):
                    self.assertIn("line 1: key 'lock': another client", self.import_while_a_lock_is_taken(value))
                    self.assertEqual(self.read_values(), {"lock": "holder", "z": "1"})
                    self.ctl("del", "--prefix", "--all")


class TypeTest(ImportCase):
    def test_put_keeps_the_type_unless_one_is_stated(self):
        self.start()
        self.ctl("put", "flag", "--json", "true")
        self.ctl("put", "flag", "false")
        self.assertIs(self.read_values()["flag"], False)
        self.assertRegex(self.ctl("put", "flag", "True", code=FAILED)[1], "holds a Boolean.*--text")
        self.ctl("put", "flag", given="true\n")
        self.assertIs(self.read_values()["flag"], True)
        self.ctl("put", "flag", "false", "--text", "--json", code=WRONG)
        self.ctl("put", "flag", "false", "--text")
        self.ctl("put", "new", "5")
        self.assertEqual(self.read_values(), {"flag": "false", "new": "5"})

    def put(self, body, content_type=None, **headers):
        fields = {name.replace("_", "-"): value for name, value in headers.items()}
        return self.node.ask("PUT", "/v1/kv/k", body, {**fields, **({"Content-Type": content_type} if content_type else {})})

    def test_http_keeps_the_type_with_conditions_retries_and_after_a_restart(self):
        self.start()
        for content_type, stored in (None, 9), ("application/x-www-form-urlencoded; charset=UTF-8", 9), ("text/plain", "9"):
            self.put(b"8", "application/json")
            self.assertEqual((self.put(b"9", content_type).status, self.read_values()["k"]), (200, stored))
        etag = self.put(b"8", "application/json").headers["ETag"]
        self.assertEqual([self.put(b"x", If_None_Match="*").status, self.put(b"x", If_Match=etag).status], [412, 422])
        self.assertEqual(self.put(b"9", If_Match=etag, Idempotency_Key="once").status, 200)
        self.put(b"true", "application/json")
        self.assertTrue(self.put(b"9", If_Match=etag, Idempotency_Key="once").json()["duplicate"])
        self.assertEqual(self.node.ask("POST", "/v1/snapshot").status, 200)
        self.node.kill()
        self.node.start()
        self.ctl("put", "k", "false")
        self.assertIs(self.read_values()["k"], False)

    def test_import_keeps_the_type_or_writes_nothing(self):
        self.start("hashmap", "--max-command-bytes", "4KiB")
        self.ctl("import", "-", given='{"DEBUG":true,"HOSTS":[],"NAME":"x","PORT":80}')
        hosts = ["h"] * 800  # They fit only in a PUT.
        self.ctl("import", "-", given=f"DEBUG=false\nHOSTS={json.dumps(hosts)}\nNAME=1\nNEW=2\nPORT='81'")
        self.assertEqual(self.read_values(), {"DEBUG": False, "HOSTS": hosts, "NAME": "1", "NEW": "2", "PORT": 81})
        for text in "A=1\nDEBUG=no", "DEBUG=no\nDEBUG=true":
            self.assertNotIn("--lossy", self.assert_rejects(text, "line 2: key 'DEBUG': the key holds a Boolean", "--lossy"))
        self.ctl("import", "-", given='{"DEBUG":"false"}')
        self.assertEqual(self.read_values()["DEBUG"], "false")


if __name__ == "__main__":
    unittest.main()
