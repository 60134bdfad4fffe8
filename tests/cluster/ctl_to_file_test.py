"""raftctl get --to."""

import os
import signal
import struct
import subprocess
import unittest

from harness import DEADLINE, wait_for
from key_consumers import ConsumerTest
from processes import AS_USER
from raftctl import FAILED, UNAVAILABLE, WRONG

GET = ("get", "key", "--to", "file")
RECORD = "cat file >>seen"
HELD = "cat file >>seen; until [ -e release ]; do sleep 0.05; done; echo >>done"


class OnceTest(ConsumerTest):
    def test_a_new_file_has_the_exact_bytes_and_is_private(self):
        for machine, value in (("hashmap", b"$(touch ran) '\"\r\n\0\n"), ("etcd", b"\xff\0")):
            self.begin(machine=machine)
            self.put("key", value)
            for _ in range(2):
                ran = self.ctl(*GET, "--then", 'echo "$#" >>seen', within=["sh", "-c", 'umask 277; exec "$@"', "sh"])
            self.assertEqual((ran.stdout, ran.stderr, self.read("seen")), (b"", b"", "0\n0\n"))
            self.assertEqual((self.folder / "file").read_bytes(), value)
            self.assertEqual((self.folder / "file").stat().st_mode & 0o7777, 0o600)
            self.assertEqual(sorted(os.listdir(self.folder)), ["file", "seen"])

    def test_a_link_is_followed_and_the_permissions_stay(self):
        self.begin()
        (self.folder / "sub").mkdir()
        (self.folder / "file").symlink_to("sub/link")
        (self.folder / "sub/link").symlink_to("real")
        real = self.folder / "sub/real"
        self.put("key", "old")
        self.folder.chmod(0o500)  # Only the folder of the real file must be writable.
        self.ctl(*GET, within=AS_USER)
        self.folder.chmod(0o700)
        owner = (1234, 4321) if os.geteuid() == 0 else (os.geteuid(), os.getegid())
        os.chown(real, *owner)
        real.chmod(0o2754)
        self.put("key", "")
        with real.open() as reader:
            self.ctl(*GET)
            self.assertEqual((reader.read(), real.read_text()), ("old", ""))
        self.assertEqual((real.stat().st_mode & 0o7777, real.stat().st_uid, real.stat().st_gid), (0o2754, *owner))
        self.assertTrue((self.folder / "file").is_symlink() and (self.folder / "sub/link").is_symlink())

    def test_the_access_control_list_stays(self):
        self.begin()
        access = "system.posix_acl_access"
        entries = ((1, 6, -1), (2, 4, 1234), (4, 0, -1), (16, 4, -1), (32, 0, -1))  # u::rw,u:1234:r,g::-,m::r,o::-
        acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
        file = self.folder / "file"
        file.touch()
        os.setxattr(self.folder, "system.posix_acl_default", acl)
        self.put("key", "1")
        self.ctl(*GET)
        self.assertNotIn(access, os.listxattr(file))
        os.setxattr(file, access, acl)
        os.removexattr(self.folder, "system.posix_acl_default")
        self.put("key", "2")
        self.ctl(*GET)
        self.assertEqual((file.read_text(), os.getxattr(file, access)), ("2", acl))

    def test_a_failure_leaves_the_file_and_runs_nothing(self):
        node = self.begin().nodes[0]
        (self.folder / "file").write_text("old")
        os.mkfifo(self.folder / "pipe")
        then = ("--then", "touch ran", "--watch")
        self.assertIn(b"key_not_found", self.ctl(*GET, *then, code=FAILED).stderr)
        self.put("key", "longer than the limit")
        for arguments in ((*GET, "--prefix"), (*GET, "--raw"), (*GET, "--output", "json"), ("get", "key", *then), ("get", "key", "--to", "-")):
            self.ctl(*arguments, code=WRONG)
        for path, cause in (("pipe", b"not a regular file"), (".", b"not a regular file"), ("no/file", b"No such file")):
            self.assertIn(cause, self.ctl("get", "key", "--to", path, *then, code=FAILED).stderr)
        self.assertIn(b"too large", self.ctl(*GET, *then, code=FAILED, within=["prlimit", "--fsize=5"]).stderr)
        node.stop()
        self.ctl(*GET, *then, "--timeout", "200ms", code=UNAVAILABLE)
        self.assertEqual((sorted(os.listdir(self.folder)), self.read("file")), (["file", "pipe"], "old"))

    def test_a_failing_command_fails_the_call(self):
        self.begin()
        self.put("key", "1")
        for _ in range(2):  # The retry finds the file up to date.
            self.assertIn(b"exit code 9", self.ctl(*GET, "--then", "exit 9", code=FAILED).stderr)


class WatchTest(ConsumerTest):
    def watch(self, then, **launch):
        self.put("key", "1")
        process = self.launch(*GET, "--watch", "--then", then, **launch)
        self.wait_file("seen", "1")
        return process

    def test_each_new_value_is_written_and_a_deletion_is_logged(self):
        for machine in ("hashmap", "etcd"):
            self.begin(machine=machine)
            process = self.watch(RECORD + "; exit 3")
            process.send_signal(signal.SIGCONT)  # A shell sends it with fg or bg.
            self.put("key", "1")
            self.put("key", "secret")
            self.wait_file("seen", "1secret")
            self.ctl("del", "key")
            self.wait_log("'key' was deleted")
            self.assertEqual(self.read("file"), "secret")
            self.put("key", "secret")
            pretty = '{\r\n  "a": 1\n}'
            self.ctl("put", "key", "--json", pretty)
            self.wait_log("failed with exit code 3", 3)
            self.assertEqual((self.folder / "seen").read_bytes().decode(), "1secret" + pretty)
            self.assertNotIn("secret", self.read("log"))
            process.send_signal(signal.SIGINT)
            self.assertEqual(process.wait(DEADLINE), -signal.SIGINT)

    def test_a_slow_command_gets_the_last_value_next(self):
        self.begin()
        self.watch(HELD)
        for value in "234":
            self.put("key", value)
        self.assertEqual(self.read("file"), "1")
        (self.folder / "release").touch()
        wait_for(lambda: self.read("seen").endswith("4"), "the last value")

    def test_sigterm_lets_the_command_finish(self):
        self.begin()
        process = self.watch(HELD)
        process.terminate()
        self.put("key", "2")
        (self.folder / "release").touch()
        self.assertEqual(process.wait(DEADLINE), -signal.SIGTERM)
        self.assertEqual((self.read("done"), self.read("file")), ("\n", "1"))

    def test_sigterm_ends_a_command_that_hangs(self):
        self.begin()
        process = self.watch(RECORD + "; sleep 1000; true", stdout=subprocess.PIPE)
        process.terminate()
        process.communicate(timeout=DEADLINE)  # Returns once no process has the pipe.
        self.assertEqual(process.returncode, -signal.SIGTERM)

    def test_a_failed_write_is_repeated(self):
        self.begin()
        self.watch(RECORD, within=AS_USER)
        self.folder.chmod(0o500)
        self.put("key", "2")
        self.wait_log("Permission denied")
        self.folder.chmod(0o700)
        self.wait_file("seen", "12")


if __name__ == "__main__":
    unittest.main()
