"""etcd's snapshots in and out: real etcd and raftd take over each other's data. ETCD_PROGRAMS lists more folders with versions of etcd."""

import base64
import gzip
import hashlib
import json
import os
import shutil
import signal
import socket
import struct
import subprocess
import tempfile
import time
import unittest

from switching import ALL, JUMP, LEASES, REFERENCE, VERSIONS, Installation, call, delete, encode, fill, put, read_contents, run
from harness import RAFTD, Node, free_ports, run_raftd, wait_for
from node_logs import LoggedTest
from raftctl import RAFTCTL


def read_first_watch_response(node, revision):
    """Returns the first response after the one that confirms the watch."""
    client = node.make_client(node.port)
    try:
        client.connection.request("POST", "/v3/watch", json.dumps({"create_request": {**ALL, "start_revision": revision}}))
        with client.connection.getresponse() as stream:
            results = (json.loads(line)["result"] for line in stream)
            return next(result for result in results if "events" in result or "compact_revision" in result)
    finally:
        client.close()


class SwitchTest(LoggedTest):
    def setUp(self):
        self.directory = self.enterContext(tempfile.TemporaryDirectory(prefix="raftd-switch-"))

    def install(self, count=1, programs=REFERENCE):
        installation = Installation(tempfile.mkdtemp(dir=self.directory), count, programs)
        self.addCleanup(installation.kill)
        return installation

    def create_raftd(self, *options, machine="etcd", data=None):
        port = free_ports(1)[0]
        data = data or os.path.join(tempfile.mkdtemp(dir=self.directory), "data")
        node = Node(1, port, data, ["--listen", f"127.0.0.1:{port}", "--data-dir", data, "--machine", machine, *options])
        self.addCleanup(lambda: node.process and node.kill())
        return node

    def start_raftd(self, *options, **more):
        node = self.create_raftd(*options, **more).start()
        wait_for(node.ready, "raftd is ready")
        return node

    def save(self, node):
        """Returns the path of a snapshot from the JSON gateway."""
        lines = node.ask("POST", "/v3/maintenance/snapshot", "{}").body.splitlines()
        return self.write(b"".join(base64.b64decode(json.loads(line)["result"]["blob"]) for line in lines))

    def write(self, data):
        with tempfile.NamedTemporaryFile(dir=self.directory, delete=False) as file:
            file.write(data)
        return file.name

    def assert_rejected(self, path, words, *options, machine="etcd", by_raftctl=True):
        node = self.create_raftd("--restore", path, *options, machine=machine).start()
        self.assertEqual(node.wait_exit(), 1)
        self.assertIn(words, node.log())
        self.assertFalse(os.path.exists(node.directory))
        if by_raftctl:
            result = subprocess.run([RAFTCTL, "snapshot", "verify", path], capture_output=True, text=True, check=False)
            self.assertEqual(result.returncode, 1)
            self.assertIn(words, result.stderr)

    def move_there_and_back(self, installation):
        node = installation.start_etcd().nodes[-1]
        fill(node)
        revision, contents = read_contents(node)
        path = installation.save()
        report = json.loads(run(RAFTCTL, "snapshot", "verify", path, "--output", "json"))
        self.assertEqual((report["revision"], report["keys"], report["leases"]), (revision, len(contents["keys"]), len(LEASES)))
        self.assertEqual(len(run(RAFTCTL, "export", "--from", path).splitlines()), len(contents["keys"]))

        installation.switch_to_raftd(path)
        for member in installation.nodes:
            self.assertEqual(read_contents(member), (revision + JUMP, contents))
        self.assertEqual(int(read_first_watch_response(node, revision + 1)["compact_revision"]), revision + JUMP)
        put(node, "changed", "4", lease="7")
        revision = delete(node, "again")
        contents = read_contents(node)[1]
        path = installation.save()
        self.assertEqual(json.loads(installation.etcdutl("snapshot", "status", path, "-w", "json"))["revision"], revision)

        bump = installation.has_etcdutl()
        installation.switch_to_etcd(path, bump)
        self.assertEqual(read_contents(node), (revision + bump * JUMP, contents))
        # etcd can take the tree apart, and its result is a snapshot again.
        call(node, "/lease/revoke", {"ID": "7"})
        revision = int(call(node, "/kv/deleterange", {"key": encode("k/"), "range_end": encode("k0")})["header"]["revision"])
        call(node, "/kv/compaction", {"revision": revision, "physical": True})
        contents = read_contents(node)[1]
        self.assertEqual(read_contents(self.start_raftd("--restore", installation.save())), (revision + JUMP, contents))
        installation.kill()

    def test_each_version_moves_to_raftd_and_back(self):
        for programs in VERSIONS:
            with self.subTest(programs):
                self.move_there_and_back(self.install(1, programs))

    def test_three_members_move_to_raftd_and_back(self):
        self.move_there_and_back(self.install(3))

    def test_etcd_continues_at_the_revision_of_raftd(self):
        raftd, etcd = self.start_raftd(), self.install()
        empty = self.save(raftd)
        put(raftd, "kept")
        call(raftd, "/lease/grant", {"ID": "-2", "TTL": 600})
        put(raftd, "deleted")
        revision = delete(raftd, "deleted")
        etcd.switch_to_etcd(self.save(raftd), bump=False)
        self.assertEqual(read_contents(etcd.nodes[0]), read_contents(raftd))
        events = read_first_watch_response(etcd.nodes[0], revision)["events"]
        self.assertEqual([(event["type"], event["kv"]["key"]) for event in events], [("DELETE", encode("deleted"))])
        self.assertEqual(put(etcd.nodes[0], "next"), revision + 1)
        etcd.switch_to_etcd(empty, bump=False)
        self.assertEqual(read_contents(etcd.nodes[0]), (1, {"keys": [], "leases": {}}))

    def test_files_of_etcd_stop_the_start(self):
        installation = self.install()
        node, wal = installation.nodes[0], os.path.join(self.directory, "wal")
        for options in installation.identities[0], installation.options[0]:
            options += ["--wal-dir", wal]
        put(installation.start_etcd().nodes[0], "key", "old")
        path = installation.save()
        installation.remove_data()
        node.program, node.arguments = RAFTD, ["etcd", *installation.options[0], "--restore", path]
        self.assertEqual(node.start().wait_exit(), 1)
        self.assertIn(f"{wal} holds a log of etcd", node.log())
        shutil.rmtree(wal)
        installation.switch_to_raftd(path)
        put(node, "key", "new")
        path = installation.save()

        node.kill()
        os.makedirs(os.path.join(node.directory, "member/snap"))
        self.assertEqual(node.start().wait_exit(), 1)
        self.assertIn("etcd has run on raftd's data directory", node.log())
        installation.switch_to_etcd(path)
        self.assertEqual(read_contents(node)[1]["keys"][0]["value"], encode("new"))

    def test_restore_extends_the_start_timeout_of_systemd(self):
        manager = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        manager.bind(os.path.join(self.directory, "notify"))
        manager.setblocking(False)
        node = self.create_raftd("--restore", self.write(bytes(3 << 20)))
        run_raftd(*node.arguments, env={"NOTIFY_SOCKET": manager.getsockname()})
        self.assertEqual(manager.recv(100), b"EXTEND_TIMEOUT_USEC=603000000")

    def test_sessions_come_back_unless_etcd_has_run(self):
        def retry(node):
            command = json.dumps({"put": {"key": encode("once"), "value": encode("v")}})
            return node.ask("POST", "/v1/propose", command, {"Idempotency-Key": "once"}).json()["index"]

        def read_ttl(node):
            return int(call(node, "/lease/timetolive", {"ID": "7"})["TTL"])

        def take_over(path, programs, *options):
            installation = self.install(1, programs)
            installation.etcdutl("snapshot", "restore", path, *installation.identities[0], *options)
            return installation.start(RAFTD, ["etcd"]).nodes[0]

        old = self.start_raftd()
        call(old, "/lease/grant", {"ID": "7", "TTL": 600})
        index = retry(old)
        remaining = wait_for(lambda: read_ttl(old) <= 597 and read_ttl(old), "a part of the TTL has passed")
        put(old, "logs the cluster time")
        revision, contents = read_contents(old)
        path = self.save(old)
        report = json.loads(run(RAFTCTL, "snapshot", "verify", path, "--output", "json"))
        self.assertEqual(report["cluster_id"], old.status()["cluster_id"])

        new = self.start_raftd("--restore", path)
        self.assertLessEqual(read_ttl(new), remaining)
        self.assertEqual(retry(new), index)
        self.assertEqual(read_contents(new), (revision + JUMP, contents))
        wait_for(lambda: new.status()["level"] == old.status()["level"], "the restored cluster has the newest level")

        for programs, *options in [*zip(VERSIONS), (REFERENCE, "--bump-revision", "1000", "--mark-compacted")]:
            begun = time.monotonic()
            node = take_over(path, programs, *options)
            self.assertGreaterEqual(read_ttl(node), 599 - (time.monotonic() - begun))
            self.assertEqual(retry(node), index)
            self.assertEqual(read_contents(node), (revision + JUMP + (1000 if options else 0), contents))
            self.assertNotIn("the backup has", node.log())

        etcd = self.install()
        etcd.switch_to_etcd(self.save(new))
        delete(etcd.nodes[0], "once")
        call(etcd.nodes[0], "/lease/revoke", {"ID": "7"})
        call(etcd.nodes[0], "/lease/grant", {"ID": "7", "TTL": 9000})
        for newest in self.start_raftd("--restore", etcd.save()), take_over(etcd.save(), REFERENCE):
            self.assertGreater(read_ttl(newest), 8000)
            self.assertGreater(retry(newest), new.status()["last_index"] + JUMP // 2)

    def test_file_that_etcdctl_saved_from_an_earlier_release_is_restored(self):
        old = self.start_raftd()
        put(old, "key")
        revision, contents = read_contents(old)
        data = old.ask("GET", "/v1/snapshot").body
        self.assertEqual(data[:8], b"raftsnap")
        data += bytes(-(len(data) + 16) % 512) + b"raftdend" + struct.pack(">Q", len(data))
        path = self.write(data + hashlib.sha256(data).digest())
        self.assertIn("is complete", run(RAFTCTL, "snapshot", "verify", path))
        self.assertEqual(read_contents(self.start_raftd("--restore", path)), (revision + JUMP, contents))

    def test_errors_name_the_remedy_and_change_nothing(self):
        etcd = self.install().start_etcd()
        node = etcd.nodes[0]
        put(node, "key")
        path = etcd.save()
        with open(path, "rb") as file:
            data = file.read()
        self.assert_rejected(self.write(data[:9000] + bytes([data[9000] ^ 1]) + data[9001:]), "fails its SHA-256 checksum")
        self.assert_rejected(self.write(bytes(100) + data[100:]), "is not a ")
        self.assert_rejected(self.write(gzip.compress(data)), "is compressed")
        self.assert_rejected(self.write(data[:-1000]), "It is cut off")
        self.assert_rejected(self.write(data[:8192] + hashlib.sha256(data[:8192]).digest()), "is damaged: it has fewer pages")
        self.assert_rejected(path, "Start it with --machine etcd", machine="hashmap", by_raftctl=False)
        for part in ("", "member", "member/snap/db"):
            self.assert_rejected(os.path.join(node.directory, part), "run `etcdctl snapshot save FILE`")
        for options in ([], ["--restore", path]):
            raftd = self.create_raftd(*options, data=node.directory).start()
            self.assertEqual(raftd.wait_exit(), 1)
            self.assertIn("is a data directory of etcd", raftd.log())
            self.assertEqual(os.listdir(node.directory), ["member"])

        put(node, "\n" + "K" * 4080)
        self.assert_rejected(etcd.save(), 'has a key of 4081 bytes that begins with "?KKK')
        delete(node, "\n" + "K" * 4080)
        call(node, "/auth/user/add", {"name": "root", "password": "secret"})
        call(node, "/auth/user/grant", {"user": "root", "role": "root"})
        path = etcd.save()
        self.assertIn("users and roles are restored only with etcd's options", run(RAFTCTL, "snapshot", "verify", path))
        self.assertIn("warning restore etcd's users (1) and roles are dropped", self.start_raftd("--restore", path).log())
        call(node, "/auth/enable")
        path = os.path.join(self.directory, "users.db")
        etcd.etcdctl("--user", "root:secret", "snapshot", "save", path)
        tokens = self.write(b"admin 0123456789abcdef0123 root\n")
        self.assertIn("Authentication is enabled", run(RAFTCTL, "snapshot", "verify", path))
        for options in ([], ["--token-file", tokens, "--tokens-optional"]):
            self.assert_rejected(path, "authentication enabled", *options, by_raftctl=False)
        raftd = self.start_raftd("--restore", path, "--token-file", tokens)
        raftd.headers = {"Authorization": "Bearer 0123456789abcdef0123"}
        self.assertEqual([pair["key"] for pair in read_contents(raftd)[1]["keys"]], [encode("key")])

    def test_replaced_and_deleted_values_take_no_memory(self):
        def read_peak_kib(node):
            with open(f"/proc/{node.process.pid}/status", encoding="ascii") as file:
                return next(int(line.split()[1]) for line in file if line.startswith("VmHWM"))

        etcd = self.install().start_etcd()
        small = etcd.save()
        for number in range(48):
            put(etcd.nodes[0], f"key{number % 24}", "x" * 1_000_000)
        call(etcd.nodes[0], "/kv/deleterange", ALL)
        path = etcd.save()
        node = self.start_raftd("--restore", path)
        self.assertLess(read_peak_kib(node), read_peak_kib(self.start_raftd("--restore", small)) + 12_000)
        self.assertGreaterEqual(node.log().count(f"reading {path}: "), 8)

        # A signal that is blocked stays pending across exec, as if it had arrived at the start of the import.
        def raise_blocked_signal():
            signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
            os.kill(os.getpid(), signal.SIGTERM)
        stopped = self.create_raftd("--restore", path)
        subprocess.run([RAFTD, *stopped.arguments], preexec_fn=raise_blocked_signal, capture_output=True, timeout=60, check=True)
        self.assertFalse(os.path.exists(stopped.directory))


if __name__ == "__main__":
    unittest.main()
