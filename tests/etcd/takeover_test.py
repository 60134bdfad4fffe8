"""raftd starts on a data directory that `snapshot restore` has made. ETCD_PROGRAMS lists more folders with versions of etcd."""

import glob
import hashlib
import os
import pathlib
import shutil
import socket
import subprocess
import tempfile
import unittest

from switching import JUMP, REFERENCE, VERSIONS, Installation, call, fill, put, read_contents
from harness import RAFTD, run_raftd, wait_for
from node_logs import LoggedTest


def describe_files(node):
    """Returns the time and hash of each of etcd's files."""
    return {path: (path.stat().st_mtime_ns, hashlib.sha256(path.read_bytes()).digest())
            for path in pathlib.Path(node.directory, "member").rglob("*") if path.is_file() and path.name != "raftd-takeover"}


def remove_options(options, *names):
    for name in names:
        del options[options.index(name):options.index(name) + 2]


class TakeoverTest(LoggedTest):
    @classmethod
    def setUpClass(cls):
        source = Installation(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="raftd-takeover-")))
        try:
            fill(source.start_etcd().nodes[0])
            revision, contents = read_contents(source.nodes[0])
            cls.snapshot, cls.restored = source.save(), (revision + JUMP, contents)
        finally:
            source.kill()

    def restore(self, count=1, programs=REFERENCE):
        """Returns members whose directories etcd's tool has made. They are not started."""
        installation = Installation(self.enterContext(tempfile.TemporaryDirectory(prefix="raftd-takeover-")), count, programs)
        self.addCleanup(installation.kill)
        for identity in installation.identities:
            installation.etcdutl("snapshot", "restore", self.snapshot, *identity)
        return installation

    def launch(self, installation, number, *more):
        node = installation.nodes[number]
        node.program, node.arguments = RAFTD, ["etcd", *installation.options[number], *more]
        return node.start()

    def expect_cluster(self, installation, contents):
        installation.start(RAFTD, ["etcd"])
        for node in installation.nodes:
            self.assertEqual(read_contents(node), contents)
            self.assertEqual(len(call(node, "/cluster/member/list")["members"]), len(installation.nodes))

    def expect_rejection(self, installation, words, *more):
        before = describe_files(installation.nodes[0]), sorted(os.listdir(installation.nodes[0].directory))
        node = self.launch(installation, 0, *more)
        self.assertEqual(node.wait_exit(), 1)
        self.assertIn(words, node.log().splitlines()[-1])
        self.assertEqual((describe_files(node), sorted(os.listdir(node.directory))), before)

    def test_one_member_of_each_version(self):
        for programs in VERSIONS:
            with self.subTest(programs):
                installation = self.restore(1, programs)
                node = installation.nodes[0]
                pathlib.Path(node.directory, "etcd.conf").touch()
                files = describe_files(node)
                self.expect_cluster(installation, self.restored)
                put(node, "later")
                contents = read_contents(node)
                installation.kill()
                self.expect_cluster(installation, contents)
                self.assertEqual(describe_files(node), files)
                self.assertNotIn("is ignored", node.log())

    def test_three_members_without_initial_options(self):
        """As in etcd's guide to recovery. etcd 3.4 has the new members only in its log."""
        installation = self.restore(3, "/usr/bin")
        for options in installation.options:
            remove_options(options, "--initial-cluster", "--initial-advertise-peer-urls")
        self.expect_cluster(installation, self.restored)
        installation.kill()
        for node in installation.nodes:
            shutil.rmtree(os.path.join(node.directory, "member"))
        self.expect_cluster(installation, self.restored)
        put(installation.nodes[2], "later")

    def test_members_with_other_names_and_urls_form_one_cluster(self):
        installation = self.restore(3)
        for number, options in enumerate(installation.options):
            url = options[options.index("--listen-peer-urls") + 1].replace("127.0.0.1", "localhost")
            remove_options(options, "--name", "--initial-cluster", "--initial-advertise-peer-urls", "--listen-peer-urls")
            options += ["--name", f"machine{number}", "--listen-peer-urls", url]
            if number == 0:
                options += ["--initial-cluster", f"machine0={url}", "--initial-advertise-peer-urls", url]
        self.expect_cluster(installation, self.restored)
        installation.kill()
        self.expect_cluster(installation, self.restored)
        put(installation.nodes[0], "later")

    def test_killed_members_continue(self):
        installation = self.restore(3)
        for number, line in enumerate(["waits at most", "creates cluster"]):
            node = self.launch(installation, number)
            wait_for(lambda node=node, line=line: line in node.log(), line, 90)
            node.kill()
        self.expect_cluster(installation, self.restored)

    def test_restore_without_options_makes_a_cluster_of_one(self):
        installation = self.restore(3)
        del installation.nodes[1:]
        shutil.rmtree(installation.nodes[0].directory)
        installation.etcdutl("snapshot", "restore", self.snapshot, "--data-dir", installation.nodes[0].directory)
        self.expect_cluster(installation, self.restored)

    def test_writes_of_etcd_stop_the_start(self):
        for programs in VERSIONS:
            with self.subTest(programs):
                installation = self.restore(1, programs)
                database = pathlib.Path(installation.nodes[0].directory, "member/snap/db")
                before = database.read_bytes()
                put(installation.start_etcd().nodes[0], "later")
                installation.kill()
                database.write_bytes(before)  # Only the log has the write.
                self.expect_rejection(installation, "etcdctl snapshot save")

    def test_etcd_starts_on_a_marked_directory(self):
        for programs in VERSIONS:
            with self.subTest(programs):
                installation = self.restore(1, programs)
                self.expect_cluster(installation, self.restored)
                installation.kill()
                self.assertTrue(pathlib.Path(installation.nodes[0].directory, "member/snap/raftd-takeover").exists())
                put(installation.start_etcd().nodes[0], "later")
                installation.kill()

    def test_etcd_or_a_second_restore_after_the_takeover_stops_the_start(self):
        installation = self.restore()
        node = installation.nodes[0]
        member, other = os.path.join(node.directory, "member"), os.path.join(installation.directory, "other")
        os.utime(os.path.join(member, "snap/db"), (0, 1_000_000))  # The two restores are not in the same second.
        self.expect_cluster(installation, self.restored)
        put(node, "later")
        contents = read_contents(node)
        installation.kill()
        put(installation.start_etcd().nodes[0], "other")
        installation.kill()
        self.expect_rejection(installation, "etcd has run on raftd's data directory")
        shutil.rmtree(member)
        self.expect_cluster(installation, contents)
        installation.kill()

        installation.etcdutl("snapshot", "restore", self.snapshot, *installation.identities[0], "--data-dir", other)
        shutil.move(os.path.join(other, "member"), member)
        self.expect_rejection(installation, "move everything else away")
        for path in set(glob.glob(node.directory + "/*")) - {member}:
            shutil.move(path, other)
        self.expect_cluster(installation, self.restored)

    def test_impossible_restore_creates_no_data_directory(self):
        installation = self.restore()
        data = os.path.join(installation.directory, "data")
        cases = [(["--machine", machine], 1, "Start it with --machine etcd") for machine in ("hashmap", "register", "sqlite")]
        cases.append((["--machine", "etcd", "--id", "2", "--join", f"http://127.0.0.1:{installation.nodes[0].port}"], 2, "remove --join"))
        for source in installation.nodes[0].directory, self.snapshot:
            for options, code, words in cases:
                done = run_raftd("--data-dir", data, "--restore", source, *options)
                self.assertIn(words, done.stderr)
                self.assertEqual((done.returncode, os.path.exists(data)), (code, False))

    def test_size_of_the_database_extends_the_start_timeout_of_systemd(self):
        installation = self.restore()
        pathlib.Path(installation.nodes[0].directory, "member/snap/db").write_bytes(bytes(5 << 20))
        manager = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        manager.bind(os.path.join(installation.directory, "notify"))
        manager.setblocking(False)
        subprocess.run([RAFTD, "etcd", *installation.options[0]], env={"NOTIFY_SOCKET": manager.getsockname()},
                       capture_output=True, timeout=60, check=False)
        self.assertEqual(manager.recv(100), b"EXTEND_TIMEOUT_USEC=605000000")

    def test_member_without_the_files_of_raftd_stops_the_start(self):
        installation = self.restore()
        self.expect_cluster(installation, self.restored)
        installation.kill()
        directory = installation.nodes[0].directory
        os.rename(directory, directory + ".old")
        for part in "snap", "wal":
            shutil.copytree(f"{directory}.old/member/{part}", f"{directory}/member/{part}")
        self.expect_rejection(installation, "member is outdated")

    def test_copy_without_times_names_the_cause_and_the_remedy(self):
        installation = self.restore()
        directory = installation.nodes[0].directory
        os.utime(os.path.join(directory, "member/snap/db"), (0, 1_000_000))
        self.expect_cluster(installation, self.restored)
        installation.kill()
        os.rename(directory, directory + ".old")
        subprocess.run(["cp", "-r", directory + ".old", directory], check=True)
        self.expect_rejection(installation, "it was copied")
        shutil.rmtree(os.path.join(directory, "member"))
        self.expect_cluster(installation, self.restored)

    def test_takeover_continues_after_a_crash_while_the_store_is_replaced(self):
        installation = self.restore()
        self.expect_cluster(installation, self.restored)
        installation.kill()
        pathlib.Path(installation.nodes[0].directory, "creating").touch()
        pathlib.Path(installation.nodes[0].directory, "identity").unlink()
        self.expect_cluster(installation, self.restored)

    def test_existing_member_of_a_restore_of_one_probes_its_list(self):
        installation = self.restore(2)
        self.expect_cluster(installation, self.restored)
        node = installation.nodes[0]
        node.kill()
        shutil.rmtree(node.directory)
        installation.etcdutl("snapshot", "restore", self.snapshot, "--data-dir", node.directory)
        self.assertEqual(self.launch(installation, 0, "--initial-cluster-state=existing").wait_exit(), 1)
        self.assertIn("has already started with another data directory", node.log())

    def test_second_source_stops_the_start(self):
        self.expect_rejection(self.restore(), "and no --restore", "--restore", self.snapshot)

    @unittest.skipUnless(os.geteuid() == 0, "needs a second user")
    def test_directory_that_root_has_restored_stops_the_start(self):
        installation = self.restore()
        os.chmod(installation.directory, 0o755)
        os.chown(installation.nodes[0].directory, 65534, 65534)
        done = subprocess.run([shutil.copy(RAFTD, installation.directory), "etcd", *installation.options[0]], user=65534,
                              capture_output=True, text=True, timeout=30, check=False)
        self.assertIn("chown -R", done.stderr)


if __name__ == "__main__":
    unittest.main()
