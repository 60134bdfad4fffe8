"""`raftctl export --from` prints from a backup what a live export prints."""

import base64
import gzip
import json
import os
import pathlib
import unittest

import key_service
from harness import ROOT, ClusterTest, Node, wait_for
from raftctl import FAILED, ctl, url
from replays import commit, save_backup


def save_for_etcd(node: Node) -> pathlib.Path:
    path = pathlib.Path(node.directory + ".db")
    lines = node.ask("POST", "/v3/maintenance/snapshot", {}).body.splitlines()
    path.write_bytes(b"".join(base64.b64decode(json.loads(line)["result"]["blob"]) for line in lines))
    return path


class ExportBackupTest(ClusterTest):
    def start_node(self, machine: str) -> Node:
        return self.cluster(1, extra=["--machine", machine]).start().nodes[0]

    def assert_same_exports(self, node: Node, count: int, has_etcd_format: bool = False) -> None:
        """Compares all keys, and the `count` keys below a/."""
        def capture() -> tuple[dict[str, str], list[pathlib.Path]] | None:
            exports = {prefix: ctl("export", prefix, endpoints=url(node))[0] for prefix in ("", "a/")}
            paths = [save_backup(node)[1], *([save_for_etcd(node)] if has_etcd_format else [])]
            return (exports, paths) if ctl("export", endpoints=url(node))[0] == exports[""] else None

        exports, paths = wait_for(capture, "no TTL changes between the exports and the backups")
        node.stop()
        self.assertEqual(exports["a/"].count("\n"), count)
        for path in paths:
            for prefix, lines in exports.items():
                self.assertEqual(ctl("export", "--from", path, prefix, endpoints=url(node)), (lines, ""))
            self.assertIn("no key begins with", ctl("export", "--from", path, "absent", endpoints=url(node))[1])

    def test_hashmap(self) -> None:
        node = self.start_node("hashmap")
        ctl("import", "-", given='{"a":1.0,"a/\\ud800":null,"a/ä":"\\u00e4","a0":10000000000000000001}', endpoints=url(node))
        ctl("put", "--json", "a/lines", '{"x":\r\n[1, 2]}', "--ttl", "2h", endpoints=url(node))
        self.assert_same_exports(node, 3)

    def test_etcd(self) -> None:
        node = self.start_node("etcd")
        ctl("put", b"a/\xff", b"\xfe\n", endpoints=url(node))
        ctl("put", "a/empty", "", endpoints=url(node))
        ctl("put", "b", '"ä"\t\x01\x7f', endpoints=url(node))
        ctl("put", "a/leased", "1", "--ttl", "2h", endpoints=url(node))
        self.assert_same_exports(node, 3, has_etcd_format=True)

    def test_service(self) -> None:
        node = self.start_node(key_service.ARGUMENT)
        commit(node, {"op": "put", "key": "b", "value": {"guest": "Zoë"}})
        commit(node, {"op": "put", "key": "a/brief", "value": None, "seconds": 1000})
        commit(node, {"op": "defer", "key": "a/timer", "command": {"op": "refuse"}, "at": 10**10})
        self.assert_same_exports(node, 2)

    def test_a_wrong_file_yields_its_cause_and_no_key(self) -> None:
        node = self.start_node("etcd")
        ctl("put", "a", "marker", endpoints=url(node))
        path = save_backup(node)[1]
        backup, database = path.read_bytes(), save_for_etcd(node).read_bytes()

        def assert_fails(cause: str) -> None:
            output, error = ctl("export", "--from", path, endpoints=url(node), code=FAILED)
            self.assertEqual(output, "")
            self.assertRegex(error, cause)

        for data, cause in ((b"", "too short"), (backup[:-1], "cut off"), (backup.replace(b"marker", b"market"), "damaged"),
                            (database[:len(database) // 2], "cut off"), (database.replace(b"marker", b"market"), "damaged"),
                            (gzip.compress(backup), "compressed"), (b'{"op":"put","key":"a","value":1}\n' * 50, "not a backup"),
                            (save_backup(self.start_node("register"))[1].read_bytes(), "the state machine register"),
                            (pathlib.Path(ROOT, "tests/clients/machines/backups/python-0.6.0.snapshot").read_bytes(), "reads only")):
            path.write_bytes(data)
            assert_fails(cause)
        path.unlink()
        assert_fails("No such file")
        os.mkfifo(path)
        assert_fails("not a file")


if __name__ == "__main__":
    unittest.main()
