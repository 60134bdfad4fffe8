"""The backup of a Machine restores into the Service of its name.

backups/ has what `fill` stored in the ledger, as a Machine with the libraries of 0.6.0. Each file names its library and the node's release.
A node of 0.6.0 stores chunks, and one of 0.5.0 a plain snapshot."""

from pathlib import Path

from backups import all_vote, download, restoring
from harness import Answer, Node, wait_for
from support import JAVASCRIPT, PYTHON, MachineTest, edit

BACKUPS = Path(__file__).parent / "backups"
# The last two keys have another order in UTF-16.
VALUES = {"": None, 'a"\n\0': {"list": [1, 2.5, "é\\"]}, "\uffff": True, "😀": "text"}


def put_with_key(node: Node) -> Answer:
    return node.propose({"op": "put", "values": VALUES}, headers={"Idempotency-Key": "first"})


def put_in_session(node: Node, session: int, sequence: int) -> Answer:
    return node.propose({"op": "put", "values": {"session": session}, "seconds": 86400}, f"?session={session}&seq={sequence}")


def fill(node: Node) -> None:
    session = node.ask("POST", "/v1/sessions").json()["session"]
    for response in put_with_key(node), put_in_session(node, session, 1), node.propose({"op": "put", "values": {"brief": 1}, "seconds": 1}):
        assert response.status == 200, response


class MachineBackupTests:
    def check_restore(self, backup: Path, count: int) -> None:
        cluster = restoring(self.make_cluster(count, program="ledger"), 1, str(backup)).start()
        all_vote(cluster)
        node = cluster.nodes[-1]
        wait_for(lambda: "brief" not in self.get_result(node.query({"op": "dump"})), "the key expires")
        values = self.get_result(node.query({"op": "dump"}))
        session = values.pop("session")
        self.assertEqual(values, VALUES)
        for response, result in (put_with_key(node), 4), (put_in_session(node, session, 1), 5):
            self.assertEqual((self.get_result(response), response.json()["duplicate"]), (result, True))
        self.assertEqual(self.get_result(put_in_session(node, session, 2)), 5)

    def start_machine(self) -> Node:
        """Starts the ledger as a Machine. Later clusters run the Service."""
        edit(self.get_path("ledger"), "Service", "Machine")
        node = self.make_cluster(1, program="ledger").start().nodes[0]
        self.folder = self.copy_programs()
        return node

    def test_stored_chunks(self) -> None:
        self.check_restore(BACKUPS / f"{self.language.folder}-0.6.0.snapshot", 1)

    def test_stored_plain_snapshot(self) -> None:
        self.check_restore(BACKUPS / f"{self.language.folder}-0.5.0.snapshot", 3)

    def test_current_library(self) -> None:
        node = self.start_machine()
        fill(node)
        self.check_restore(download(node, self.folder / "backup"), 1)

    def test_long_key_is_named_and_nothing_is_created(self) -> None:
        old = self.start_machine()
        self.get_result(old.propose({"op": "put", "values": {"long/".ljust(4097, "x"): 1}}))
        node = self.make_cluster(1, "--restore", str(download(old, self.folder / "backup")), program="ledger").nodes[0]
        self.assertEqual(node.start().wait_exit(), 1)
        self.assertRegex(node.log(), "long/x+.* 4096 bytes.* take a new backup")
        self.assertFalse(Path(node.directory).exists())


class PythonMachineBackupTest(MachineBackupTests, MachineTest):
    language = PYTHON


class JavaScriptMachineBackupTest(MachineBackupTests, MachineTest):
    language = JAVASCRIPT
