"""raftctl sync, and folders as the input of import, with both state machines."""

import base64
import http.server
import json
import os
import pathlib
import shlex
import tempfile
import threading
import unittest

from harness import ClusterTest
from key_stream_proxy import relay_until_synced, send_head
from processes import AS_USER
from raftctl import FAILED, UNKNOWN, WRONG, ctl, url

MACHINES = ("hashmap", "etcd")
ADMIN, READER, WRITER = "a-1-0123456789ab", "r-1-0123456789ab", "w-1-0123456789ab"
FILES = {
    "db/host": b"db1\n", "db/a b%?#": "grün\r\n".encode(), "db.conf": b"\xef\xbb\xbfx\0y", "empty": b"", "port": b"8",
    "limits.json": b'{\r\n\t"users": 10,\n  "name": "\\u00e4"\n}\n', "name.json": b'\xef\xbb\xbf"x"\n',
}


def encode(text):
    return base64.b64encode(text.encode()).decode()


def replace_result(response, **members):
    response.body = json.dumps({"index": response.json()["index"], "term": 2, **members}).encode()
    response.headers.replace_header("Content-Length", str(len(response.body)))
    return response


class Proxy(http.server.BaseHTTPRequestHandler):
    """Forwards to `server.node`. Passes the first proposal to `server.intercept`, as a function that forwards it."""

    def forward(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if "watch" in self.path:
            relay_until_synced(self)
            return

        def send():
            return self.server.node.ask(self.command, self.path, body, dict(self.headers))
        is_first = self.path.startswith("/v1/propose") and self.server.intercept
        response = self.server.intercept.pop()(send) if is_first else send()
        if response is not None:
            send_head(self, response.status, response.headers.items())
            self.wfile.write(response.body)

    do_GET = do_POST = forward


class SyncCase(ClusterTest):
    def start(self, machine="hashmap", *extra, **options):
        self.node = self.cluster(1, extra=["--machine", machine, *extra], **options).start().nodes[0]
        self.endpoints = url(self.node)

    def ctl(self, *arguments, **options):
        return ctl(*arguments, endpoints=self.endpoints, **options)

    def make_folder(self, files):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, content in files.items():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_bytes(content)
        return folder

    def sync(self, source, *arguments, **options):
        """Syncs app/ to a folder, or to a text on standard input. Returns the lines of the output, and standard error."""
        is_text = isinstance(source, str)
        output, error = self.ctl("sync", "app/", "-" if is_text else source, *arguments, given=source if is_text else None, **options)
        return output.splitlines(), error

    def read_keys(self):
        """Returns the value and the version of each key."""
        entries = self.node.ask("GET", "/v1/kv/?prefix&whole").json()["entries"]
        return {entry.get("key"): (entry.get("value"), entry["modified"]) for entry in entries}

    def read_values(self):
        return {key: value for key, (value, _) in self.read_keys().items()}

    def assert_rejects(self, source, cause, *arguments):
        before = self.read_keys()
        for dry_run in [], ["--dry-run"]:
            lines, error = self.sync(source, *arguments, *dry_run, code=FAILED)
            self.assertRegex(error, f"(?s){cause}.*nothing was written")
            self.assertEqual(lines, [])
        self.assertEqual(self.read_keys(), before)
        return error

    def start_proxy(self, intercept):
        proxy = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy))
        proxy.node, proxy.intercept = self.node, [intercept]
        threading.Thread(target=proxy.serve_forever, args=[0.01], daemon=True).start()
        self.addCleanup(proxy.shutdown)
        self.endpoints = f"http://127.0.0.1:{proxy.server_port}"
        return proxy


class FolderTest(SyncCase):
    def test_each_file_is_a_key_and_a_second_sync_changes_nothing(self):
        folder = self.make_folder({**FILES, ".git/config": b"x", "db/.hidden": b"x"})
        for machine in MACHINES:
            with self.subTest(machine):
                self.start(machine)
                self.assertEqual(self.sync(folder)[0], [f"+ app/{name}" for name in sorted(FILES)])
                keys = self.read_keys()
                self.assertEqual(len({modified for _, modified in keys.values()}), 1)
                expected = {f"app/{name}": content.decode() for name, content in FILES.items()} | {"app/name.json": '"x"\n'}
                if machine == "hashmap":
                    expected |= {"app/limits.json": {"users": 10, "name": "ä"}, "app/name.json": "x"}
                self.assertEqual(self.read_values(), expected)
                self.assertEqual(self.node.ask("GET", "/v1/kv/app/limits.json").body.strip(), FILES["limits.json"].strip())
                self.assertEqual(self.sync(folder, "--prune"), ([], "raftctl: 0 added, 0 changed, 0 deleted, 7 unchanged\n"))
                self.assertEqual(self.read_keys(), keys)

                self.ctl("del", "--prefix", "app/")
                self.assertRegex(self.ctl("import", "--prefix", "app/", folder)[0], r"imported 7 keys from .* \(folder\)")
                self.assertEqual(self.read_values(), expected)

    def test_a_file_states_its_type(self):
        self.start("hashmap", "--max-command-bytes", "4KiB")
        self.sync('{"a":8,"b.json":"8","c":[]}')
        self.assertEqual(self.sync(self.make_folder({"a": b"8", "b.json": b"8"}))[0], ["~ app/a", "~ app/b.json"])
        self.assertEqual(self.read_values(), {"app/a": "8", "app/b.json": 8, "app/c": []})
        self.sync('{"a":8}')
        self.ctl("import", "--prefix", "app/", self.make_folder({"a": b"9", "c": b"x" * 4096}))  # The second fits only in a PUT.
        self.assertEqual(self.read_values(), {"app/a": "9", "app/b.json": 8, "app/c": "x" * 4096})

    def test_only_etcd_stores_any_bytes(self):
        self.start()
        self.assert_rejects(self.make_folder({"a": b"1", "img/logo": b"\xff"}), "/img/logo: .*the value is not UTF-8")
        folder = self.make_folder({os.fsdecode(b"\xe4\n"): b"\xff\x1b"})
        self.assert_rejects(folder, r"/\\xE4\\x0A: .*the key is not UTF-8")
        self.start("etcd")
        self.assertEqual(self.sync(folder, "--show-values")[0], [r"+ app/\xE4\x0A = \xFF\x1B"])
        self.assertEqual(self.node.ask("GET", "/v1/kv/app/%E4%0A").body, b"\xff\x1b")
        self.assertEqual(self.sync(folder, "--prune")[0], [])

    def test_invalid_json_is_named_but_not_quoted(self):
        for machine in MACHINES:
            self.start(machine)
            error = self.assert_rejects(self.make_folder({"a": b"1", "d/x.json": b'{\n"a": secret}'}), "/d/x.json, line 2: invalid JSON at byte 6")
            self.assertNotIn("secret", error)
            self.assert_rejects(self.make_folder({"x.json": b""}), "x.json, line 1: invalid JSON: the file ends too early")

    def test_links_work_as_in_a_volume_of_kubernetes(self):
        self.start()
        folder = self.make_folder({"..2027_01_09/host": b"db1", "..2027_01_09/tls/ca": b"pem"})
        for name, target in {"..data": "..2027_01_09", "host": "..data/host", "tls": "..data/tls"}.items():
            (folder / name).symlink_to(target)
        link = self.make_folder({}) / "link"
        link.symlink_to(folder)
        self.sync(link)
        self.assertEqual(self.read_values(), {"app/host": "db1", "app/tls/ca": "pem"})

    def test_other_links_and_special_files_are_errors(self):
        self.start()
        self.ctl("put", "app/d/x", "kept")
        parent = self.make_folder({"config/d/a": b"1", "config/.git/config": b"token", "config-secret": b"token"})
        folder, item = parent / "config", parent / "config/d/x"
        causes = {"../../config-secret": "leads out of the folder", parent: "leads out of the folder", "../.git/config": "begins with a dot",
                  "missing": "cannot be followed", "x": "cannot be followed", ".": "may be a loop", "..": "may be a loop"}
        for target, cause in causes.items():
            with self.subTest(target):
                item.symlink_to(target)
                self.assert_rejects(folder, f"config/d/x.*{cause}", "--prune")
                item.unlink()
        os.mkfifo(item)
        self.assert_rejects(folder, "config/d/x: it is a pipe", "--prune")
        self.assertIn("config/d/x: it is a pipe", self.ctl("import", folder, code=FAILED)[1])
        self.assertIn("cannot be read", self.sync(parent / "missing", "--prune", code=FAILED)[1])

    def test_an_unreadable_file_or_folder_prunes_nothing(self):
        self.start()
        folder = self.make_folder({"a": b"1", "d/b": b"2"})
        self.sync(folder)
        for name, mode in ("d/b", 0), ("d", 0), ("d", 0o400):  # The last can be opened, but not listed.
            with self.subTest(name=name, mode=mode):
                (folder / name).chmod(mode)
                error = self.sync(folder, "--prune", code=FAILED, within=AS_USER)[1]
                (folder / name).chmod(0o700)
                self.assertIn(f"{folder / name}: it cannot be read: Permission denied", error)
                self.assertEqual(self.read_values(), {"app/a": "1", "app/d/b": "2"})


class ChangeTest(SyncCase):
    def test_changes_are_listed_in_order_and_values_only_on_request(self):
        source = "same=1\nb=new\\\x1b\nd=secret"
        for machine in MACHINES:
            with self.subTest(machine):
                self.start(machine)
                self.ctl("import", "-", given="app/a=old\napp/b=old\napp/same=1\napp/z=old\napple=1")
                before = self.read_keys()
                lines, error = self.sync(source, "--dry-run")
                self.assertEqual(lines, ["~ app/b", "+ app/d"])
                self.assertRegex(error, "dry run: 1 added, 1 changed, 0 deleted, 1 unchanged\n.*kept 2 keys")
                self.assertEqual(self.sync(source, "--dry-run", "--prune", "--show-values")[0],
                                 ['- app/a = "old"', r'~ app/b = "old" -> "new\\\u001b"', '+ app/d = "secret"', '- app/z = "old"'])
                self.assertEqual(json.loads(self.sync(source, "--dry-run", "--show-values", "--output", "json")[0][0]),
                                 {"change": "update", "key": "app/b", "previous": "old", "value": "new\\\x1b"})
                self.assertEqual(self.read_keys(), before)
                self.assertEqual(list(map(json.loads, self.sync(source, "--output", "json")[0])),
                                 [{"change": "update", "key": "app/b"}, {"change": "add", "key": "app/d"}])
                self.assertEqual(self.sync(source, "--prune")[0], ["- app/a", "- app/z"])
                self.assertEqual(self.read_values(), {"app/b": "new\\\x1b", "app/d": "secret", "app/same": "1", "apple": "1"})
                self.assertEqual(self.read_keys()["app/same"], before["app/same"])

    def test_each_format_is_stable(self):
        sources = [
            '{"k": {\n"a": [1, "\\ud800"]}}', "k=env", json.dumps([{"key": "app/k", "flags": 0, "value": encode("consul")}]),
            json.dumps({"header": {"revision": 9}, "kvs": [{"key": encode("app/k"), "value": encode("etcdctl")}]}),
            '{"index":9,"entries":[{"key":"app/k","value":"list","modified":7}],"more":false}', '{"op":"put","key":"app/k","value":null}',
        ]
        for machine in MACHINES:
            self.start(machine)
            for source in sources:
                with self.subTest(machine=machine, source=source):
                    self.assertEqual(self.sync(source, "--lossy")[0], ["+ app/k"])
                    self.assertEqual(self.sync(source, "--lossy", "--prune")[0], [])
                    self.assertEqual(self.sync(self.ctl("export", "app/")[0], "--prune")[0], [])
                    self.ctl("del", "app/k")
            self.assert_rejects('{"op":"put","key":"apple","value":1}', "line 1: key 'apple': it does not begin with the prefix")
            self.assert_rejects("a=${HOME}", "not expanded")

    def test_json_differs_in_all_but_its_layout(self):
        self.start()
        self.sync('{"k":{"a":1,"b":"ä c"}}')
        self.assertEqual(self.sync('{"k": {\n\t"\\u0061": 1,  "b": "\\u00e4 c" }}')[0], [])
        for value in '{"a":1.0,"b":"ä c"}', '{"a":"1","b":"ä c"}', '{"b":"ä c","a":1}', '{"a":1,"b":"äc"}', json.dumps('{"a":1,"b":"ä c"}'):
            self.assertEqual(self.sync(f'{{"k":{value}}}', "--dry-run")[0], ["~ app/k"], value)

    def test_untyped_values_keep_the_type(self):
        self.start()
        self.sync('{"DEBUG":true,"NAME":"1","PORT":80}')
        self.assertEqual(self.sync("DEBUG=false\nNAME=1\nNEW=2\nPORT=80")[0], ["~ app/DEBUG", "+ app/NEW"])
        self.assertEqual(self.read_values(), {"app/DEBUG": False, "app/NAME": "1", "app/NEW": "2", "app/PORT": 80})
        self.assert_rejects("A=1\nDEBUG=no", "line 2: key 'app/DEBUG': the key holds a Boolean", "--lossy")

    def test_keys_with_a_ttl_are_never_touched(self):
        for machine in MACHINES:
            with self.subTest(machine):
                self.start(machine)
                self.ctl("put", "app/lock", "holder", "--ttl", "1h")
                lock = self.read_keys()["app/lock"]
                self.assertEqual(self.sync("a=1", "--prune")[0], ["+ app/a"])
                self.assertEqual(self.sync("a=1\nlock=holder")[0], [])
                self.assertIn("add --lossy", self.assert_rejects("a=2\nlock=other", "line 2: key 'app/lock': it has a TTL in the cluster"))
                export = self.ctl("export", "app/")[0]
                self.assertEqual(self.sync("a=2\nlock=other", "--lossy")[0], ["~ app/a"])
                self.assertEqual(self.read_keys()["app/lock"], lock)
                self.ctl("del", "app/lock")
                lines, error = self.sync(export, "--prune")
                self.assertEqual(lines, ["~ app/a"])
                self.assertIn("left out 1 key with a TTL", error)

    def test_the_printed_command_undoes_a_sync(self):
        self.start()
        self.sync("a=1\nb=2")
        command = self.sync("b=3\nc=4", "--prune")[1].split(": raftctl ")[1]
        self.ctl(*shlex.split(command))
        self.assertEqual(self.read_values(), {"app/a": "1", "app/b": "2"})


class GuardTest(SyncCase):
    def test_an_empty_or_incomplete_source_prunes_nothing(self):
        self.start()
        self.sync("a=1\nb=2")
        for source in "", "# comment", "{}", "[]", self.make_folder({}), self.make_folder({".keep": b"", "d/.keep": b""}), \
                '{"op":"set","key":"app/lock","value":1,"ttl_ms":9000}', '{"header":{"revision":9}}':
            with self.subTest(source):
                self.assert_rejects(source, "the source is empty", "--prune", "--lossy")
                self.assertEqual(self.sync(source)[0], [])
        self.assert_rejects('{"index":9,"entries":[{"key":"app/a","value":1,"modified":7}],"more":true}', "this list lacks", "--prune", "--lossy")
        self.assertIn("the folder has no files", self.ctl("import", self.make_folder({}), code=FAILED)[1])

    def test_a_likely_slip_is_a_wrong_option(self):
        self.start()
        for prefix in "app", "app2", "café":
            for arguments in ("sync", prefix, "-"), ("import", "--prefix", prefix, "-"):
                self.assertIn(f"did you mean {prefix}/?", self.ctl(*arguments, given="a=1", code=WRONG)[1])
        self.assertIn("--all", self.ctl("sync", "", "-", "--prune", given="a=1", code=WRONG)[1])
        self.sync(self.make_folder({"a": b"1"}), "--encoding", "UTF-16", code=WRONG)
        self.ctl("sync", "app/", code=WRONG)
        self.assertEqual(self.read_keys(), {})
        self.ctl("import", "--prefix", "/staging", "-", given="/registry/a=1")
        self.ctl("sync", "app:", "-", given="a=1")
        self.assertEqual(self.ctl("sync", "", "-", "--prune", "--all", given="a=1")[0], "- /staging/registry/a\n+ a\n- app:a\n")

    def test_a_change_beyond_one_transaction_names_import(self):
        def format_keys(count, value="1"):
            return "".join(f"service-{number}/setting={value}\n" for number in range(count))
        self.start("etcd")
        self.assert_rejects(format_keys(129), "129 keys is too large.*--max-txn-ops.*raftctl import")
        self.assertEqual(len(self.sync(format_keys(128))[0]), 128)
        self.assertEqual(len(self.sync(format_keys(256))[0]), 128)
        self.start()
        self.assertEqual(len(self.sync(format_keys(5000, "x" * 50))[0]), 5000)
        self.assertEqual(len(self.sync(format_keys(5000, "y" * 50))[0]), 5000)
        self.assert_rejects(format_keys(5000, "z" * 200), "--max-command-bytes.*raftctl import")
        self.assert_rejects('{"deep":' + "[" * 511 + "]" * 511 + "}", "too deeply.*raftctl import")
        folder = self.make_folder({"large": b""})
        for size in 2 << 20, 1 << 40:
            os.truncate(folder / "large", size)
            self.assert_rejects(folder, "/large: .*too large.*--max-command-bytes")

    def test_a_change_beyond_the_quota_is_rejected(self):
        self.start("hashmap", "--max-command-bytes", "64KiB", "--max-state-bytes", "1MiB")
        text = "".join(f"k{number}={'x' * 50000}\n" for number in range(20))
        self.ctl("import", "--prefix", "app/", "-", given=text)
        self.assert_rejects(f"new={'x' * 60000}", "--max-state-bytes")
        self.assertEqual(len(self.sync(f"new={'x' * 60000}", "--prune")[0]), 21)

    def test_a_full_cluster_takes_only_a_sync_in_which_no_key_grows(self):
        self.start("hashmap", "--max-command-bytes", "64KiB", "--max-state-bytes", "1MiB")
        for number in range(18):
            self.ctl("put", f"app/k{number}", "x" * 60000)
        for options in (["--dry-run"], []):
            self.assertIn("delete keys", self.sync("k0=1\nnew=1", "--prune", *options, code=FAILED)[1])
        self.assertEqual(len(self.sync("k0=1", "--prune")[0]), 18)

    def test_a_dry_run_needs_only_a_read_token(self):
        for machine in MACHINES:
            with self.subTest(machine):
                self.start(machine, tokens=f"admin {ADMIN}\nread:app/ {READER}\nwrite:app/ {WRITER}\n", token=ADMIN)
                reader, writer = {"RAFTCTL_TOKEN": READER}, {"RAFTCTL_TOKEN": WRITER}
                self.assertRegex(self.sync("a=1", code=FAILED)[1], r"\Araftctl: unauthorized: .*\n\Z")
                self.assertEqual(self.sync("a=1", environment=writer)[0], ["+ app/a"])
                self.assertEqual(self.sync("b=1", "--prune", "--dry-run", environment=reader)[0], ["- app/a", "+ app/b"])
                lines, error = self.sync("b=1", "--prune", environment=reader, code=FAILED)
                self.assertEqual((lines, "forbidden" in error, self.read_values()), ([], True, {"app/a": "1"}))
                self.assertIn("forbidden", self.ctl("sync", "other/", "-", "--dry-run", given="a=1", environment=writer, code=FAILED)[1])
                self.assertEqual(self.sync("b=1", "--prune", environment=writer)[0], ["- app/a", "+ app/b"])


class RaceTest(SyncCase):
    def sync_after(self, request, **options):
        """Another client sends `request` after the sync has read the keys."""
        def interfere(send):
            self.assertEqual(self.node.ask(*request).status, 200)
            self.seen = self.read_keys()
            return send()
        self.endpoints = url(self.node)
        self.ctl("del", "--prefix", "app/")
        self.sync("changed=1\npruned=1\nsame=1")
        self.start_proxy(interfere)
        return self.sync("added=1\nchanged=2\nsame=1", "--prune", **options)

    def test_only_a_change_of_a_changed_key_fails_the_sync(self):
        for machine in MACHINES:
            self.start(machine)
            conflicts = [(key, ("PUT", f"/v1/kv/app/{key}", b"1")) for key in ("added", "changed", "pruned")]
            conflicts.append(("changed", ("DELETE", "/v1/kv/app/changed")))
            if machine == "hashmap":
                conflicts += [(key, ("POST", "/v1/propose", json.dumps({"op": "touch", "key": f"app/{key}", "ttl_ms": 3600000})))
                              for key in ("changed", "pruned")]
            for key, request in conflicts:
                with self.subTest(machine=machine, request=request):
                    lines, error = self.sync_after(request, code=FAILED)
                    self.assertRegex(error, f"changed the key 'app/{key}'.*\n.*nothing was written")
                    self.assertEqual((lines, self.read_keys()), ([], self.seen))
            self.sync_after(("PUT", "/v1/kv/app/same", b"other"))
            self.assertEqual(self.read_values(), {"app/added": "1", "app/changed": "2", "app/same": "other"})

    def test_without_a_result_the_keys_show_the_outcome(self):
        def omit_result(send):
            return replace_result(send(), result_omitted=True)
        self.start()
        self.start_proxy(omit_result)
        self.assertEqual(self.sync("a=1")[0], ["+ app/a"])
        self.start_proxy(lambda send: self.node.ask("PUT", "/v1/kv/app/a", b"other") and omit_result(send))
        self.assertEqual(self.sync("a=2", code=UNKNOWN)[0], [])

    def test_a_limit_in_the_result_names_import(self):
        self.start("etcd")
        self.start_proxy(lambda send: replace_result(send(), result={"error": "etcdserver: too many keys", "code": 8}))
        lines, error = self.sync("a=1", code=FAILED)
        self.assertEqual(lines, [])
        self.assertRegex(error, "1 key is too large for one transaction: etcdserver: too many keys; raftctl import.*\n.*nothing was written")

    def test_an_unknown_outcome_prints_no_change(self):
        def apply_and_fail(send):
            send()
            self.node.kill()
            proxy.shutdown()
        self.start()
        proxy = self.start_proxy(apply_and_fail)
        lines, error = self.sync("a=1", "--timeout", "3s", code=UNKNOWN)
        self.assertEqual(lines, [])
        self.assertIn("safe to repeat", error)
        self.assertNotIn("nothing was written", error)

    def test_it_is_applied_once_through_a_killed_and_a_frozen_leader(self):
        for machine in MACHINES:
            cluster = self.cluster(3, extra=["--machine", machine]).start()
            for fault, repair in ("kill", "start"), ("freeze", "thaw"):
                with self.subTest(machine=machine, fault=fault):
                    def apply_and_fail(send):
                        send()
                        leader.ask("PUT", f"/v1/kv/app/{fault}", b"later")  # A second application would overwrite it.
                        getattr(leader, fault)()
                        proxy.node = self.node = others[0]
                    self.node = leader = cluster.leader()
                    others = cluster.followers()
                    proxy = self.start_proxy(apply_and_fail)
                    self.assertEqual(self.sync(f"{fault}=1")[0], [f"+ app/{fault}"])
                    self.assertEqual((proxy.intercept, self.read_values()[f"app/{fault}"]), ([], "later"))
                    self.endpoints = ",".join(url(node) for node in (leader, *others))
                    self.assertEqual(self.sync(f"{fault}=2")[0], [f"~ app/{fault}"])
                    getattr(leader, repair)()
                    cluster.wait_ready()


if __name__ == "__main__":
    unittest.main()
