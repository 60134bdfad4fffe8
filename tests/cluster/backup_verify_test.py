"""raftctl snapshot verify loads the state of a built-in state machine, and explains why it rejects a file."""

import base64
import hashlib
import json
import os
import struct
import unittest

from backups import crc32c
from harness import ClusterTest, run_raftd
from raftctl import FAILED, ctl, url
from sample_machines import COUNTER

HEADER_SIZE = 153


def with_state(backup, change):
    """Returns a copy of the backup whose state is change(state), with a correct checksum."""
    offset = HEADER_SIZE
    for _ in ("configuration", "sessions", "state"):
        start, section = offset, b""
        while size := struct.unpack_from(">I", backup, offset)[0]:
            section += backup[offset + 4:offset + 4 + size]
            offset += 4 + size
        offset += 4
    state = change(section)
    body = backup[:start] + struct.pack(">I", len(state)) + state + bytes(4)
    return body + struct.pack(">I", crc32c(body))


def to_etcdctl_format(backup):
    padded = backup + bytes(-(len(backup) + 16) % 512) + b"raftdend" + struct.pack(">Q", len(backup))
    return padded + hashlib.sha256(padded).digest()


class BackupVerifyTest(ClusterTest):
    def save(self, machine, command):
        cluster = self.cluster(count=1, extra=["--machine", machine]).start()
        self.node = cluster.nodes[0]
        self.path = os.path.join(cluster.directory, "backup")
        ctl("propose", json.dumps(command), endpoints=url(cluster.nodes[0]))
        ctl("snapshot", "save", self.path, endpoints=url(cluster.nodes[0]))
        with open(self.path, "rb") as file:
            return file.read()

    def verify(self, content, *arguments, **options):
        with open(self.path, "wb") as file:
            file.write(content)
        return ctl("snapshot", "verify", self.path, *arguments, **options)

    def test_an_unreadable_state_with_a_correct_checksum_is_rejected(self):
        commands = {"hashmap": {"op": "put", "key": "k", "value": 1}, "register": {"op": "write", "value": 1}, "etcd": {"put": {"key": "YQ=="}}}
        for machine, command in commands.items():
            backup = self.save(machine, command)
            self.assertEqual(backup, with_state(backup, bytes))
            for wrap in (bytes, to_etcdctl_format):
                with self.subTest(machine=machine, format=wrap.__name__):
                    self.assertNotIn("not loaded", self.verify(wrap(backup))[0])
                    self.assertIs(True, json.loads(self.verify(wrap(backup), "--output", "json")[0])["state_loaded"])
                    for change in (lambda state: state[:-1], lambda state: state + b"x", lambda state: b"x" + state[1:]):
                        output, error = self.verify(wrap(with_state(backup, change)), code=FAILED)
                        self.assertEqual("", output)
                        self.assertRegex(error, rf"has a correct checksum, but .* {machine} cannot load it: \w+")

    def test_damage_by_a_shell_is_named_by_raftctl_and_the_node(self):
        ours = self.save("etcd", {"put": {"key": "YQ==", "value": base64.b64encode(b"one\ntwo\r\n\xff").decode()}})
        lines = self.node.ask("POST", "/v3/maintenance/snapshot", "{}").body.splitlines()
        for backup in ours, b"".join(base64.b64decode(json.loads(line)["result"]["blob"]) for line in lines):
            cases = [b"\xff\xfe" + backup.decode("cp437").encode("utf-16-le"), backup.decode("cp437").encode("utf-8-sig"),
                     (backup[:40] + b"\xff" + backup[41:]).decode(errors="replace").encode(), backup.replace(b"\n", b"\r\n"),
                     backup.replace(b"\0", b""), b"Welcome\n" + backup, backup + b"a warning\n"]
            for number, content in enumerate(cases):
                with self.subTest(number, is_ours=backup is ours):
                    error = self.verify(content, code=FAILED)[1]
                    node = run_raftd("--machine", "etcd", "--restore", self.path, "--data-dir", self.path + ".data")
                    self.assertEqual(node.returncode, 1)
                    for text in error, node.stderr:
                        self.assertIn("shell or terminal", text)

    def test_state_of_a_custom_state_machine_is_not_loaded(self):
        backup = self.save(COUNTER, 5)
        self.assertIn("The state itself was not loaded", self.verify(backup)[0])
        self.assertIs(False, json.loads(self.verify(backup, "--output", "json")[0])["state_loaded"])
        malformed = backup[:HEADER_SIZE] + b"\xff" * 100
        self.assertIn("cannot be restored", self.verify(malformed + struct.pack(">I", crc32c(malformed)), code=FAILED)[1])


if __name__ == "__main__":
    unittest.main()
