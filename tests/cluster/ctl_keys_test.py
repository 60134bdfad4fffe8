"""raftctl put, get, del, ls, import and export, with both state machines."""

import base64
import http.server
import json
import os
import pty
import select
import signal
import subprocess
import threading
import unittest

from harness import DEADLINE, ROOT, Client, ClusterTest, freeze_process, wait_for
from key_stream_proxy import relay_until_synced, send_head
from raftctl import DONE, FAILED, RAFTCTL, UNAVAILABLE, UNKNOWN, WRONG, url

SMALL_LIMITS = ["--max-command-bytes", "64KiB", "--max-state-bytes", "1MiB"]


def lines_of(entries):
    return "".join(json.dumps({"op": "put", "key": key, "value": value}) + "\n" for key, value in entries).encode()


class OmittingProxy(http.server.BaseHTTPRequestHandler):
    """Responds to the first `omissions` batches like a node that has omitted their result, which is an error."""

    def forward(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if "watch" in self.path:
            relay_until_synced(self)
            return
        if "session=" in self.path and self.server.omissions > 0:
            self.server.omissions -= 1
            status, body = 200, b'{"index":9,"term":1,"result_omitted":true}'
            headers = {"Content-Length": len(body), "Raft-Node": 1, "Raft-Leader": 1}
        else:
            response = self.server.node.ask(self.command, self.path, body, dict(self.headers))
            status, body, headers = response.status, response.body, response.headers
        send_head(self, status, headers.items())
        self.wfile.write(body)

    do_GET = do_POST = do_DELETE = forward


class KeysTest(ClusterTest):
    def begin(self, machine, count=1, extra=()):
        cluster = self.cluster(count, extra=["--machine", machine, *extra]).start()
        self.environment = {"RAFTCTL_ENDPOINTS": ",".join(url(node) for node in cluster.nodes)}
        return cluster

    def ctl(self, *arguments, given=b"", code=DONE):
        """Returns standard output, or standard error if the expected exit code is not 0."""
        ran = subprocess.run([RAFTCTL, *arguments], input=given, capture_output=True, timeout=120, check=False, env=self.environment)
        self.assertEqual(ran.returncode, code, (arguments, ran.stderr))
        return ran.stdout if code == DONE else ran.stderr

    def spawn(self, *arguments, **options):
        options = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **options}
        process = self.enterContext(subprocess.Popen([RAFTCTL, *arguments], **options, bufsize=0, env=self.environment,
                                                     preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)))  # As in a terminal.
        self.addCleanup(process.kill)
        return process

    def expect(self, process, *lines):
        for line in lines:
            self.assertTrue(select.select([process.stdout], [], [], DEADLINE)[0], line)
            self.assertEqual(process.stdout.readline(), line + b"\n")

    def exported(self, *prefix):
        return [json.loads(line) for line in self.ctl("export", *prefix).splitlines()]

    def check_single_keys(self):
        for key in ("a", "..", "/x//y", "q?%41 #ä"):
            self.assertEqual(self.ctl("put", key, "-5"), b"OK\n")
            self.assertEqual(self.ctl("get", key), b"-5\n")
        self.assertEqual(self.ctl("ls").decode(), "..\n/x//y\na\nq?%41 #ä\n")
        self.assertIn(b"does not exist", self.ctl("get", "b", code=FAILED))
        self.assertIn(b"exists", self.ctl("put", "a", "1", "--if-absent", code=FAILED))
        self.ctl("put", "b", "1", "--if-exists", code=FAILED)
        modified = str(json.loads(self.ctl("get", "a", "--output", "json"))["modified"])
        self.ctl("put", "a", "--if-match", modified, given=b"two\nlines\n")
        self.assertEqual(self.ctl("get", "a"), b"two\nlines\n")
        self.ctl("del", "a", "--if-match", modified, code=FAILED)
        for _ in range(2):  # The retry gets the first response.
            self.assertEqual(self.ctl("del", "a", "--key", "once"), b"1\n")
        self.ctl("del", "a", code=FAILED)
        self.ctl("put", "p/\n", "--", "-")
        self.ctl("put", "p/e", code=WRONG)
        self.ctl("put", "p/e", "")
        self.assertEqual(self.ctl("get", "--prefix", "p/"), b"p/\\x0A\n-\np/e\n\n")
        self.assertEqual(self.ctl("del", "--prefix", "p/"), b"2\n")
        self.assertIn(b"--all", self.ctl("del", "--prefix", "", code=WRONG))
        self.assertEqual(self.ctl("del", "--prefix", "", "--all"), b"3\n")

    def check_import_limits(self):
        """The node runs with SMALL_LIMITS."""
        error = self.ctl("import", "-", given=b"A=1\nB=" + b"x" * 70000, code=FAILED)
        self.assertRegex(error, b"line 2: key 'B': the value is too large")
        self.assertIn(b"quota", self.ctl("import", "-", given=b"".join(b"K%d=%s\n" % (n, b"x" * 30000) for n in range(40)), code=FAILED))
        self.assertIn(b"would import 1 key", self.ctl("import", "-", "--dry-run", given=b"A=1"))
        self.assertRegex(self.ctl("import", "-", given=b'{"a":1,\n"":2}', code=FAILED), b"line 2: key '': the key is empty")
        keys_only = b'{"header":{"revision":2},"kvs":[{"key":"YQ==","version":1}],"count":1}'
        self.assertIn(b"--keys-only", self.ctl("import", "-", given=keys_only, code=FAILED))
        self.assertIn(b"would import 1 key", self.ctl("import", "-", "--dry-run", "--empty-values", given=keys_only))
        self.assertIn(b"omit --json", self.ctl("put", "k", "{", "--json", code=FAILED))
        self.assertEqual(self.ctl("ls"), b"")
        entries = [(f"k{number % 1500:04}", str(number)) for number in range(1600)]
        self.assertIn(b"imported 1600 keys", self.ctl("--prefix", "i/", "import", "-", given=lines_of(entries)))
        self.assertEqual({line["key"]: line["value"] for line in self.exported("i/")}, {"i/" + key: value for key, value in entries})
        self.assertEqual(len(self.ctl("ls", "i/").splitlines()), 1500)
        self.ctl("del", "--prefix", "i/")
        largest = b'"\n' * 32768  # Its command is larger than the limit.
        self.ctl("put", "i/large", "--ttl", "1h", given=largest)
        self.ctl("import", "-", "--prefix", "i/", given=self.ctl("export", "i/") + lines_of([("small", "x")]))
        self.assertEqual(self.ctl("get", "i/i/large"), largest)
        self.assertIn("ttl_ms", self.exported("i/i/")[0])
        self.assertEqual(self.ctl("del", "--prefix", "i/"), b"3\n")

    def check_import_encodings(self):
        text = "A=1\r\nCITY=Köln €\r\n"
        for encoding, name in [("utf-16", "UTF-16"), ("utf-16-le", "UTF-16LE"), ("utf-32-be", "utf-32be"), ("cp1252", "windows-1252")]:
            error = self.ctl("import", "-", given=text.encode(encoding), code=FAILED)
            self.assertRegex(error, b"not text in UTF-8.*--encoding.*\n.*nothing was written")
            self.assertEqual(self.ctl("ls"), b"")
            self.ctl("import", "-", "--encoding", name, given=text.encode(encoding))
            self.assertEqual(self.ctl("get", "--raw", "CITY").decode(), "Köln €")
            self.assertEqual(self.ctl("del", "--prefix", "--all"), b"2\n")
        self.assertIn(b"line 2: this is not text in ASCII", self.ctl("import", "-", "--encoding", "ASCII", given=text.encode(), code=FAILED))
        self.assertEqual(self.ctl("ls"), b"")

    def test_hashmap(self):
        self.begin("hashmap", extra=SMALL_LIMITS)
        self.check_single_keys()
        self.check_import_limits()
        self.check_import_encodings()
        self.assertRegex(self.ctl("import", "-", given=b'[\n{"key":"B","flags":0,"value":"5A=="}]', code=FAILED),
                         b"line 2: key 'B': the value is not UTF-8")
        self.ctl("put", "--json", "n", '{"a": 10000000000000000001}')
        self.ctl("put", "t", "x", "--ttl", "2h")
        self.ctl("import", "-", given=b'{"\\ud800":1.0,"deep":' + b"[" * 511 + b"]" * 511 + b',"z":null}')
        before = self.ctl("export")
        self.assertIn(b'{"op":"put","key":"n","value":{"a": 10000000000000000001}}\n', before)
        self.ctl("del", "--prefix", "--all")
        self.ctl("import", "-", given=before)
        after = self.ctl("export").splitlines()
        self.assertEqual([line.split(b'"ttl_ms"')[0] for line in after], [line.split(b'"ttl_ms"')[0] for line in before.splitlines()])
        self.assertEqual(len(after), 5)
        self.assertTrue(3600000 < json.loads(after[2])["ttl_ms"] <= 7200000)

    def test_etcd(self):
        self.begin("etcd", extra=[*SMALL_LIMITS, "--max-txn-ops", "21"])
        self.check_single_keys()
        self.check_import_limits()
        self.check_import_encodings()
        data = bytes(range(256))
        self.ctl("put", b"\xff", given=data)
        self.assertEqual(self.ctl("get", b"\xff"), data)
        self.ctl("put", "t", "x", "--ttl", "2h")
        page = [{"grant": {"ID": "7", "TTL": "7200"}}, *({"put": {"key": key, "value": "", "lease": "7"}} for key in ("YQ==", "Yg=="))]
        self.ctl("import", "-", given="\n".join(map(json.dumps, page)).encode())
        before = self.ctl("export")
        self.ctl("del", "--prefix", "--all")
        self.ctl("import", "-", given=before)
        first, second, own, binary = self.exported()
        self.assertEqual(binary, {"op": "put", "key_base64": "/w==", "value_base64": base64.b64encode(data).decode()})
        self.assertTrue(first["lease"] == second["lease"] != own["lease"])
        self.assertTrue(all(3600000 < line["ttl_ms"] <= 7200000 for line in (first, second, own)))

    def import_beyond_quota(self):
        """Fills a new node by imports. Returns the exit code and standard error of the one that exceeds the quota."""
        node = self.begin("etcd", extra=SMALL_LIMITS).nodes[0]

        def measure_state():
            self.ctl("ls", "none")  # The status is updated after the turn that applies a command.
            return json.loads(node.ask("GET", "/v1/status").body)["state"]["bytes"]

        lines = [{"op": "set", "key": f"k{number:02}", "value": "ä", "ttl_ms": 3600000 + 400 * number} for number in range(30)]
        for number, line in enumerate(lines[:20]):
            line["lease"] = str(1 + number % 15)
        text = "".join(json.dumps(line) + "\n" for line in lines).encode()
        states = []
        for _ in range(2):
            self.ctl("import", "-", given=text)
            states.append((measure_state(), [line["lease"] for line in self.exported()]))
        self.assertEqual(states[0], states[1])
        used, leases = states[0]
        self.assertEqual((leases[:5], len(set(leases[:20])), len(set(leases[20:]))), (leases[15:20], 15, 5))

        def pad(size):
            return lines_of((f"pad{number:02}", "x" * (size // 40 + (number < size % 40))) for number in range(40))

        space = (1 << 20) - used - 40 * (80 + len("pad00"))
        self.ctl("import", "-", "--dry-run", given=text + pad(space))
        self.assertIn(b"quota", self.ctl("import", "-", "--dry-run", given=text + pad(space + 1), code=FAILED))
        self.ctl("import", "-", given=pad(space - 1000))
        excess = lines_of((f"z{number}", "") for number in range(1000))
        process = self.spawn("import", "-", "--lossy", "--timeout", "3s", stdin=subprocess.PIPE)
        _, error = process.communicate(excess, timeout=DEADLINE)
        self.assertLess(measure_state(), 1.02 * (1 << 20))
        return process.returncode, error

    def test_etcd_import_repeats_without_new_leases_and_counts_as_the_quota_does(self):
        code, error = self.import_beyond_quota()
        if code == UNKNOWN and b"no answer came in time" in error:  # Pauses are random, so the timeout can interrupt a retry.
            code, error = self.import_beyond_quota()
        self.assertEqual(code, FAILED, error)
        self.assertIn(b"--max-state-bytes", error)

    def test_etcd_import_has_lease_ids_that_only_its_token_derives(self):
        self.begin("etcd")
        text = b"".join(b'{"op":"set","key":"k%d","value":"","ttl_ms":3600000,"lease":"%d"}\n' % (number, number) for number in (1, 2))
        leases = []
        for token in ("a" * 20, "a" * 20, "b" * 20):
            self.environment["RAFTCTL_TOKEN"] = token
            self.ctl("del", "--prefix", "k")
            self.ctl("import", "-", given=text)
            leases.append([int(line["lease"]) for line in self.exported()])
        self.assertEqual(leases[0], leases[1])
        self.assertFalse(set(leases[0]) & set(leases[2]))
        self.assertGreater(abs(leases[0][0] - leases[0][1]), 1)

    def test_etcd_import_repeats_a_batch_with_leases_if_its_result_is_omitted(self):
        proxy = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), OmittingProxy))
        proxy.node = self.begin("etcd").nodes[0]
        threading.Thread(target=proxy.serve_forever, args=[0.01], daemon=True).start()
        self.addCleanup(proxy.shutdown)
        self.environment = {"RAFTCTL_ENDPOINTS": f"http://127.0.0.1:{proxy.server_port}"}
        text = b'{"op":"set","key":"k","value":"v","ttl_ms":3600000,"lease":"1"}'
        proxy.omissions = 2
        self.ctl("import", "-", given=text)
        self.assertEqual((proxy.omissions, proxy.node.ask("GET", "/v1/kv/k").body), (0, b"v"))
        proxy.omissions = float("inf")
        self.assertIn(b"may have been written", self.ctl("import", "-", "--timeout", "2s", given=text, code=UNKNOWN))

    def test_files_json_output_and_completion(self):
        cluster = self.begin("hashmap")
        path = os.path.join(cluster.directory, "value")
        with open(path, "wb") as file:
            file.write(b"A=${B}")
        modified = json.loads(self.ctl("put", "d/e/f", "--file", path, "--output", "json"))["modified"]
        self.assertEqual(self.ctl("get", "d/e/f", "--raw", "--consistency", "stale", "--min-index", str(modified)), b"A=${B}")
        entry = {"key": "d/e/f", "value": "A=${B}", "modified": modified}
        self.assertEqual(json.loads(self.ctl("get", "--prefix", "d", "--output", "json")), entry)
        self.assertEqual(json.loads(self.ctl("ls", "--output", "json")), {"key": "d/e/f", "modified": modified})
        watch = self.spawn("get", "--watch", "d/e/f", "--output", "json")
        self.expect(watch, json.dumps({"event": "put", **entry}, separators=(",", ":")).encode())
        self.assertEqual(json.loads(self.ctl("del", "d/e/f", "--output", "json"))["deleted"], 1)
        self.expect(watch, b'{"event":"delete","key":"d/e/f"}')
        self.assertEqual(json.loads(self.ctl("import", path, "--lossy", "--output", "json")),
                         {"format": ".env", "keys": 1, "skipped": 0, "dry_run": False})
        for arguments in (("put", "k", "--file", path + "x"), ("import", path + "x"), ("import", path + "/x")):
            self.assertIn(b"cannot be read", self.ctl(*arguments, code=FAILED))
        self.assertIn(b"get --watch", self.ctl("watch", "k", code=WRONG))
        self.assertIn(b">FILE", self.spawn("export", "out.json").communicate(timeout=60)[1])
        self.assertEqual(self.ctl("get", "A", "--endpoints", url(cluster.nodes[0]).split("//")[1]), b"${B}\n")
        for arguments in (("put", "k", "@" + path), ("put", "k", "a", "b"), ("put", "", "a"), ("put", "k", "a", "--key", "ä"),
                          ("put", "k", "a", "--if-absent", "--if-exists"), ("get",), ("get", "k" * 4097), ("get", "k", "--raw", "--watch"),
                          ("del",), ("del", "k", "--all"), ("del", "k", "--prefix", "--if-match", "1"), ("ls", "a", "b"), ("import",),
                          ("export", "a", "b")):
            self.ctl(*arguments, code=WRONG)

        self.ctl("import", "-", given=b'{"app/db/a":1,"app/db/b":1,"app/x":1,"app/$(x)":1}')
        script = '. "$0"; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); COMP_LINE="$*"; _raftctl; echo "${COMPREPLY[@]}"'
        command = ["bash", "-c", script, os.path.join(ROOT, "server", "package", "raftctl.bash"), RAFTCTL]
        for words, offered in ((["get", "app/"], "app/db/ app/x"), (["import", path[:-1]], path), (["put", "--if-a"], "--if-absent"),
                               (["put", "--output", "json", "--if-absent", "--ttl", "=", "1s", "app/x"], "app/x"),
                               (["put", "k", "--json", "app/x"], ""), (["export", "--from", path[:-1]], path),
                               (["export", "--from", path, "app/"], ""), (["watch", "--from", "n"], "now")):
            printed = subprocess.check_output(command + words, env={**self.environment, "PATH": os.environ["PATH"]}, text=True)
            self.assertEqual(printed, offered + "\n")

    def test_another_state_machine_is_named(self):
        self.begin("register")
        self.assertIn(b"runs register", self.ctl("import", "-", given=b"A=1", code=FAILED))
        for arguments in (("put", "k", "v"), ("ls",), ("export",)):
            self.assertIn(b"/v1/propose", self.ctl(*arguments, code=FAILED))

    def test_limited_token_imports_all_or_nothing(self):
        cluster = self.cluster(1)
        path = os.path.join(cluster.directory, "tokens")
        with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="ascii") as file:
            file.write("write:app/,read:shared/ team-token-01234\nread reader-token-012\npeer peer-token-01234\n")
        cluster.nodes[0].arguments += ["--token-file", path, "--machine", "etcd"]
        cluster.start()
        self.environment = {"RAFTCTL_ENDPOINTS": url(cluster.nodes[0]), "RAFTCTL_TOKEN": "team-token-01234"}
        many = lines_of((f"app/{number}", "") for number in range(5000))
        self.assertRegex(self.ctl("import", "-", given=many + lines_of([("shared/x", "")]), code=FAILED), b"line 5001: key 'shared/x': forbidden")
        self.assertEqual(self.ctl("ls", "app/"), b"")
        self.ctl("import", "-", "--prefix", "app/", given=b'{"op":"set","key":"a","value":"1","ttl_ms":900000}')
        self.ctl("put", "app/b", "2", "--ttl", "1h")
        self.assertEqual([(line["key"], "ttl_ms" in line) for line in self.exported("app/")], [("app/a", True), ("app/b", True)])
        self.assertIn(b"forbidden", self.ctl("export", code=FAILED))
        self.environment["RAFTCTL_TOKEN"] = "reader-token-012"
        self.assertIn(b"forbidden", self.ctl("import", "-", "--dry-run", given=b"A=1", code=FAILED))

    def test_watch_and_import_survive_the_leader(self):
        cluster = self.begin("hashmap", 3, ["--max-command-bytes", "4KiB"])
        self.ctl("import", "-", given=b"w/a=1\nw/b=2")
        leader = cluster.leader()
        prefix = self.spawn("get", "--watch", "--prefix", "w/", "--endpoints", url(leader))
        single = self.spawn("get", "--watch", "w/a", "--endpoints", url(leader))
        self.expect(prefix, b"PUT", b"w/a", b"1", b"PUT", b"w/b", b"2")
        self.expect(single, b"1")
        path = os.path.join(cluster.directory, "keys")
        with open(path, "wb") as file:
            file.write(lines_of((f"k{number}", number) for number in range(3000)))
        importer = self.spawn("import", path)
        wait_for(lambda: leader.ask("GET", "/v1/kv/k0").status == 200, "the import has begun")
        leader.kill()
        self.assertIn(b"imported 3000 keys", importer.communicate(timeout=120)[0])
        self.assertEqual(len(self.ctl("ls", "k").splitlines()), 3000)
        self.ctl("put", "w/a", "3")
        self.expect(prefix, b"PUT", b"w/a", b"3")
        self.expect(single, b"3")

        # Restarted nodes reset the stream. The watch must print the deletion, and must not print w/a again.
        freeze_process(prefix.pid)
        leader.start()
        for node in cluster.nodes:
            node.kill()
            node.start()
        self.ctl("del", "w/b")
        for node in cluster.nodes:
            wait_for(lambda: node.ask("GET", "/v1/kv/w/b").status == 404 and node.ask("POST", "/v1/snapshot").status == 200, "a snapshot")
        for node in cluster.nodes:
            node.kill()
            node.start()
        cluster.wait_ready()
        prefix.send_signal(signal.SIGCONT)
        self.expect(prefix, b"DELETE", b"w/b")

    def test_interrupted_import_reports_its_position_and_shows_progress(self):
        self.begin("hashmap", extra=SMALL_LIMITS)
        self.ctl("import", "-", given=b"".join(b"old%d=%s\n" % (number, b"x" * 50000) for number in range(18)))
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        self.addCleanup(os.close, theirs)
        shown = bytearray()

        def read_until(text):
            while text not in shown:
                self.assertTrue(select.select([ours], [], [], DEADLINE)[0], shown)
                shown.extend(os.read(ours, 65536))

        # The keys do not fit beside the old ones, so the import cannot end before the signal.
        importer = self.spawn("import", "-", "--lossy", "--timeout", "1h", stdin=subprocess.PIPE, stderr=theirs)
        with importer.stdin, open(importer.stdin.fileno(), "wb", closefd=False) as pipe:
            pipe.write(b"".join(b"k%d=%s\n" % (number, b"x" * 5000) for number in range(100)))
        read_until(b"retrying until the timeout")
        importer.send_signal(signal.SIGINT)
        self.assertEqual(importer.wait(timeout=DEADLINE), -signal.SIGINT)
        read_until(b"safe to repeat")
        self.assertIn(b"\rimporting [", shown)
        written = int(shown.split(b" of 100 keys were written")[0].split()[-1])
        self.assertTrue(0 < written == len(self.ctl("ls", "k").splitlines()))

    def test_streams_leave_a_node_without_a_leader_and_end_without_a_majority(self):
        healthy = url(self.begin("hashmap").nodes[0])
        self.ctl("put", "a", "1")
        alone, absent, _ = self.cluster(3).nodes
        alone.start()
        wait_for(lambda: alone.ask("GET", "/v1/status").status == 200, "the node responds")
        watch = self.spawn("get", "--watch", "a", "--timeout", "20s", "--endpoints", f"{url(alone)},{healthy}")
        failing = [self.spawn(*arguments, "--timeout", "3s", "--endpoints", f"{url(alone)},{url(absent)}")
                   for arguments in (("export",), ("get", "--watch", "a"))]
        for process in failing:
            self.assertRegex(process.communicate(timeout=DEADLINE)[1], b"no_leader|not_ready|timeout")
            self.assertEqual(process.returncode, UNAVAILABLE)
        self.expect(watch, b"1")

    def test_export_is_one_state_under_writes(self):
        node = self.begin("hashmap").nodes[0]
        self.ctl("import", "-", given=lines_of([("a", 0), *((f"m{number}", "x" * 50) for number in range(20000)), ("z", 0)]))
        stopping = threading.Event()

        def write():
            client, number = Client(node.port), 0
            while not stopping.is_set():
                number += 1
                client.ask("POST", "/v1/propose", json.dumps({"op": "txn", "then": [{"op": "put", "key": key, "value": number} for key in "az"]}))
            client.close()

        writer = threading.Thread(target=write)
        writer.start()
        try:
            wait_for(lambda: node.ask("GET", "/v1/kv/a").body != b"0", "the writer has begun")
            lines = self.ctl("export").splitlines()
        finally:
            stopping.set()
            writer.join()
        self.assertEqual(len(lines), 20002)
        self.assertEqual(json.loads(lines[0])["value"], json.loads(lines[-1])["value"])


if __name__ == "__main__":
    unittest.main()
