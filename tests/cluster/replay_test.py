"""`raftd replay`: the manual's recipe, running nodes, errors, and state machines that change or crash."""

import json
import os
import pathlib
import re
import resource
import signal
import sqlite3
import subprocess
import time
import unittest
from typing import Any

import key_service
import manual
from harness import DEADLINE, RAFTD, Node, Writer, free_ports, wait_for
from replays import commit, list_commands, replay_state, run_replay, save_backup
from shop import ShopTest, edit
from terminal import Terminal

BUILD = os.path.dirname(os.path.abspath(RAFTD))
RECIPE = manual.page("docs/backup.md", "Undo a mistake: recover deleted keys or a point in time").partition("\n### ")[2]
FIND_BY_TIME = manual.find_block(manual.page("server/package/node/README.md"), "journalctl")
RECIPE_BLOCKS = re.findall(r"^```sh\n(.*?)^```$", RECIPE, re.MULTILINE | re.DOTALL)


def put(node: Node, key: str, value: object = 1) -> int:
    return commit(node, {"op": "put", "key": key, "value": value})


def read_files(node: Node) -> dict[pathlib.Path, object]:
    return {path: (path.stat().st_ctime_ns, path.is_file() and path.name != "ballast" and path.read_bytes())
            for path in pathlib.Path(node.directory).rglob("*")}


def flip_byte(path: pathlib.Path, offset: int) -> None:
    data = bytearray(path.read_bytes())
    data[offset] ^= 1
    path.write_bytes(data)


class LargeWriter(Writer):
    """Makes LevelDB create and delete files all the time."""

    def command(self, key: str, number: int) -> object:
        return {"op": "set", "key": "large", "value": [key, "x" * 200_000]}


class ReplayTest(ShopTest):
    def start_node(self, *options: str) -> Node:
        return self.cluster(1, extra=options).start().nodes[0]

    def start_as_etcd(self) -> Node:
        return self.cluster(1, heartbeat=None, election=None, etcd=True).start().nodes[0]

    def assert_fails(self, node: Node, cause: str, *options: object, **popen: object) -> None:
        """Asserts the message, and that neither a backup nor a temporary file stays."""
        folder = pathlib.Path(node.directory + ".output")
        folder.mkdir(exist_ok=True)
        result = run_replay(node, "--output", folder / "backup", *options, env={**os.environ, "TMPDIR": str(folder)}, **popen)
        self.assertRegex(result.stderr, cause)
        self.assertEqual((result.returncode, result.stdout), (1, ""))
        wait_for(lambda: not list(folder.iterdir()), "no file stays")


class RecipeTest(ReplayTest):
    def run_script(self, node: Node, script: str) -> str:
        environment = {**os.environ, "PATH": f"{BUILD}:{os.environ['PATH']}", "RAFTCTL_ENDPOINTS": f"http://127.0.0.1:{node.port}"}
        port, = free_ports(1)
        script = script.replace("/var/lib/raftd", node.directory).replace(":8009", f":{port}")
        result = subprocess.run(["timeout", str(DEADLINE), "bash", "-ec", "trap 'jobs -p | xargs -r kill' EXIT\n" + script], env=environment,
                                cwd=os.path.dirname(node.directory), capture_output=True, text=True, check=False)
        self.assertEqual(result.returncode, 0, result)
        return result.stdout

    def test_undo_a_mistake(self) -> None:
        find, save, bring_back = RECIPE_BLOCKS[:3]
        cluster = self.cluster().start()
        node = cluster.followers()[0]
        self.run_script(node, "raftctl put app/a 1; raftctl put app/b 2; raftctl del --prefix app/; raftctl put app/later 3")
        wait_for(lambda: "app/later" in run_replay(node).stdout, "the follower has stored all")

        line = self.run_script(node, find)
        self.assertRegex(line, manual.pattern(find.splitlines()[-1].removeprefix("# ")))
        self.run_script(node, save.replace("811", str(json.loads(line)["index"] - 1)) + bring_back)
        self.assertEqual(self.run_script(node, "raftctl get --prefix app/").split(), ["app/a", "1", "app/b", "2", "app/later", "3"])

        restored = self.start_node("--restore", os.path.join(cluster.directory, "undo.snapshot"))
        self.assertEqual(self.run_script(restored, "raftctl get --prefix app/").split(), ["app/a", "1", "app/b", "2"])

    def test_find_a_mistake_by_its_time(self) -> None:
        """Reads the nodes' output in place of the journal. tests/packaging/machines uses a real one."""
        _, save, bring_back = RECIPE_BLOCKS[:3]
        cluster = self.cluster(extra=["--audit-log", "-"], environment={"RAFTD_AUDIT_WRITES": "true", "TZ": "JST-9"}).start()
        first, second, third = cluster.nodes
        start = time.time()
        indexes = [put(third, "app/a"), second.ask("DELETE", "/v1/kv/app/?prefix").json()["index"], put(first, "app/later", 3)]
        periods = sorted({time.strftime("%Y-%m-%dT%H:%M", time.gmtime(moment))[:-1] for moment in (start, time.time() + 1)})
        cluster.wait_equal()

        def list_writes(*periods: str) -> list[Any]:
            script = "".join(FIND_BY_TIME.replace("2026-11-23T09:1", period) for period in periods)
            return [json.loads(line) for line in self.run_script(first, "ssh() { cat $1.log; }\n" + script).splitlines()]

        wait_for(lambda: len(list_writes(*periods)) >= len(indexes), "each write is in a log")
        writes = list_writes(*periods)
        self.assertEqual(sorted((line["index"], line["node"]) for line in writes), list(zip(indexes, (3, 2, 1))))
        self.assertEqual(writes, sorted(writes, key=lambda line: line["time"]))
        self.assertEqual(list_writes("2001-01-01T00:0"), [])
        shown = json.loads(manual.list_shown_lines(FIND_BY_TIME)[0])
        [mistake] = [line for line in writes if line["keys"] == shown["keys"]]
        self.assertEqual((list(mistake), mistake["request"], mistake["outcome"]), (list(shown), shown["request"], shown["outcome"]))
        self.run_script(first, save.replace("811", str(mistake["index"] - 1)) + bring_back)
        self.assertEqual(self.run_script(first, "raftctl get --prefix app/").split(), ["app/a", "1", "app/later", "3"])

    def test_undo_with_etcd_users(self) -> None:
        find, save, bring_back = RECIPE_BLOCKS[:3]
        node = self.start_as_etcd()
        for path, body in (("user/add", {"name": "root", "password": "secret"}), ("user/grant", {"user": "root", "role": "root"}), ("enable", {})):
            self.assertEqual(node.ask("POST", f"/v3/auth/{path}", json.dumps(body)).status, 200)
        login = "export RAFTCTL_TOKEN=root:secret\n"
        self.run_script(node, login + "raftctl put app/a 1; raftctl del --prefix app/; raftctl put app/later 3")

        index = json.loads(self.run_script(node, find))["index"]
        self.run_script(node, login + save.replace("811", str(index - 1)) + bring_back)
        self.assertEqual(self.run_script(node, login + "raftctl get --prefix app/").split(), ["app/a", "1", "app/later", "3"])

    def test_undo_with_a_service(self) -> None:
        find, save, bring_back, propose = RECIPE_BLOCKS[:4]
        handler, = re.findall(r"^```python\n(.*?)^```$", RECIPE, re.MULTILINE | re.DOTALL)
        node = self.start_node("--machine", key_service.ARGUMENT)
        put(node, "app/a", {"guest": "Zoë"})
        commit(node, {"op": "put", "key": "app/b", "value": None, "seconds": 1000})
        put(node, "app/c", "old")
        commit(node, {"op": "defer", "key": "app/d", "command": {"op": "refuse"}, "at": 10**10})
        commit(node, {"op": "delete", "prefix": "app/"})
        put(node, "app/c", "new")

        index = json.loads(self.run_script(node, find))["index"]
        export = bring_back.partition("raftctl import")[0]
        self.run_script(node, save.replace("811", str(index - 1)) + export)
        program = pathlib.Path(node.directory).with_name("deployed.py")
        program.write_text(f"import runpy\nservice = runpy.run_path('{key_service.FILE}')['service']\n{handler}service.run()\n")
        node.stop()
        node.arguments = [argument.replace(str(key_service.FILE), str(program)) for argument in node.arguments]
        wait_for(node.start().ready, "the node runs the new command")
        self.run_script(node, propose)
        lines = map(json.loads, self.run_script(node, "raftctl export app/").splitlines())
        self.assertEqual([(line["value"], "ttl_ms" in line, line.get("at_ms")) for line in lines],
                         [({"guest": "Zoë"}, False, None), (None, True, None), ("new", False, None), ({"op": "refuse"}, False, 10**13)])

    def test_undo_with_sqlite(self) -> None:
        node = self.start_node("--machine", "sqlite")
        commit(node, {"sql": "CREATE TABLE lost AS SELECT 7"})
        index = commit(node, {"sql": "DROP TABLE lost"})
        save = RECIPE_BLOCKS[1].replace("811", str(index - 1))
        self.run_script(node, save + RECIPE_BLOCKS[4])
        database = sqlite3.connect(pathlib.Path(node.directory).with_name("lost.db"))
        self.addCleanup(database.close)
        self.assertEqual(database.execute("SELECT * FROM lost").fetchall(), [(7,)])

    def test_large_table_can_be_restored_after_a_backup_and_a_restart(self) -> None:
        node = self.start_node("--machine", "sqlite")
        commit(node, {"sql": "CREATE TABLE lost (text)"})
        for _ in range(100):
            commit(node, {"sql": "INSERT INTO lost VALUES (?)", "args": ["x" * 800_000]})
        index = commit(node, {"sql": "DROP TABLE lost"})
        node.stop()
        wait_for(node.start().ready, "the node has started from its checkpoint")
        wait_for(lambda: b"\nraftd_snapshots_taken_total 1\n" in node.ask("GET", "/metrics").body, "the idle node takes a snapshot")
        commit(node, {"sql": "CREATE TABLE later (text)"})
        save_backup(node)
        node.stop()
        self.assertGreater(len(replay_state(node, index - 1)), 80_000_000)

    def test_restart_loads_the_small_snapshot_and_replay_the_large_one(self) -> None:
        node = self.start_node("--history-bytes", "0")
        for number in range(50):
            put(node, f"old/{number}", "x" * 800_000)
        large = json.loads(node.ask("POST", "/v1/snapshot").body)["index"]
        index = commit(node, {"op": "delete", "prefix": "old/"})
        wait_for(lambda: node.status()["snapshot"]["index"] >= index, "the idle node takes a snapshot")
        node.kill()
        wait_for(node.start().ready, "the node has started")
        self.assertLess(node.status()["snapshot"]["size_bytes"], 10_000)
        self.assertGreater(len(replay_state(node, index - 1)), 40_000_000)

        node.stop()
        flip_byte(next(pathlib.Path(node.directory).glob(f"snapshots/{large}-*.snapshot")), 1000)
        wait_for(node.start().ready, "the node has started without the older snapshot")
        self.assertLess(len(replay_state(node, index)), 10_000)

    def test_delete_at_the_end_of_a_job_can_be_undone_later(self) -> None:
        node = self.start_node()
        for number in range(130):
            put(node, f"app/{number % 20}", "x" * 800_000)
        index = commit(node, {"op": "delete", "prefix": "app/"})
        wait_for(lambda: (node.status()["snapshot"] or {}).get("index", 0) >= index, "the idle node takes a snapshot")
        node.kill()
        wait_for(node.start().ready, "the node has started")
        save_backup(node)
        self.assertGreater(len(replay_state(node, index - 1)), 16_000_000)

    def test_few_deleted_rows_at_the_end_of_a_job_can_be_restored(self) -> None:
        node = self.start_node("--machine", "sqlite")
        commit(node, {"sql": "CREATE TABLE reports (id INTEGER PRIMARY KEY, text)"})
        commit(node, {"sql": "CREATE TABLE users AS SELECT 'Ada Lovelace' AS name"})
        for number in range(130):
            commit(node, {"sql": "INSERT OR REPLACE INTO reports VALUES (?, ?)", "args": [number % 20, "x" * 800_000]})
        index = commit(node, {"sql": "DELETE FROM users"})
        wait_for(lambda: (node.status()["snapshot"] or {}).get("index", 0) >= index, "the idle node takes a snapshot")
        node.stop()
        self.assertTrue(b"Ada Lovelace" in replay_state(node, index - 1))

    def test_wait_ends_if_the_side_node_fails(self) -> None:
        start_side, wait = RECIPE_BLOCKS[4].splitlines()[:2]
        self.assertIn("undo.snapshot", self.run_script(self.start_node(), f"exec 2>&1\n{start_side}\n{wait}"))

    def test_import_recognises_a_backup(self) -> None:
        node = self.start_node()
        self.assertRegex(self.run_script(node, f"! raftctl import {save_backup(node)[1]} 2>&1"), "this is a backup.*Undo a mistake")
        self.run_script(node, "echo raftsnap=1 | raftctl import -")

    def test_terminal_gets_progress_and_no_backup(self) -> None:
        node = self.start_node()
        index = put(node, "a")
        terminal = Terminal(os.path.dirname(node.directory), {"RAFTD_DATA_DIR": node.directory, "RAFTCTL_ENDPOINTS": f"http://127.0.0.1:{node.port}"})
        self.addCleanup(terminal.close)
        terminal.run(f"raftd replay --until {index} --output backup")
        terminal.wait(f"applying entry 1 of {index}")
        terminal.run("raftctl snapshot save -")
        terminal.wait("docker exec -t")


class StoreTest(ReplayTest):
    def test_running_node_under_writes_and_compactions(self) -> None:
        node = self.start_node("--snapshot-entries", "40")
        writer = LargeWriter(node, "writer")
        writer.start()
        self.addCleanup(writer.stop)
        wait_for(lambda: writer.acknowledged, "the first write records a commit index")
        replayed = {}

        def replay_once() -> bool:
            replayed.update({line["command"]["value"][0]: index for index, line in list_commands(node).items()})
            return len(replayed) >= 150

        wait_for(replay_once, "the replays span several snapshots", 4 * DEADLINE)
        writer.stop()
        self.assertLessEqual({(key, index) for key, index in replayed.items() if key not in writer.unknown}, writer.acknowledged.items())

    def test_replay_outlives_the_files_that_it_reads(self) -> None:
        cluster = self.start_shop(1)
        node = cluster.nodes[0]
        node.arguments[:0] = ["--snapshot-entries", "4"]
        for _ in range(5):
            self.book(node, "ann", 1)
        self.deploy(node)
        index, expected = save_backup(node)
        node.ask("POST", "/v1/snapshot")
        wait_for(lambda: node.ask("GET", "/v1/log").json()["first_index"] > 1, "the log is compacted")
        node.stop()
        script = pathlib.Path(cluster.directory, "deleting.sh")  # It starts after the copy, and before the first read.
        script.write_text(f"rm -rf '{node.directory}'; exec {node.arguments[-1].removeprefix('exec:')}")
        self.assertEqual(replay_state(node, index, "--machine", f"exec:/bin/sh {script}"), expected.read_bytes())

    def test_unfinished_table_is_not_overwritten(self) -> None:
        node = self.start_node()
        index = put(node, "a")
        node.kill()
        for number in range(1, 30):  # LevelDB gives one of these numbers to its next table.
            path = pathlib.Path(node.directory, "log.db", f"{number:06}.ldb")
            if not path.exists():
                path.write_text("the node is writing this table")
        before = read_files(node)
        self.assertIn(index, list_commands(node))
        subprocess.run([RAFTD, "inspect", "--data-dir", node.directory], capture_output=True, check=True)
        self.assertEqual({path for path, _ in read_files(node).items() ^ before.items()}, set())

    def test_uncommitted_command_is_listed_but_not_applied(self) -> None:
        cluster = self.cluster(2, election="2s").start()
        leader, follower = cluster.leader(), cluster.followers()[0]
        committed = put(leader, "kept")
        follower.kill()
        command = {"op": "put", "key": "doubtful", "value": 1}
        self.assertEqual(leader.propose(command, "?timeout=300ms").json()["outcome"], "unknown")
        line = wait_for(lambda: list_commands(leader)[committed + 1], "the leader has stored the command")
        self.assertEqual(line, {"index": committed + 1, "command": command, "outcome": "unknown"})
        self.assert_fails(leader, f"--until can be 1 to {committed}; .* next write", "--until", committed + 1)
        path = pathlib.Path(cluster.directory, "backup")
        self.assertIn(f"after index {committed} are left out", run_replay(leader, "--output", path).stderr)
        self.assertEqual(path.read_bytes(), replay_state(leader, committed))

    def test_backup_extends_the_reach_of_a_compacted_log(self) -> None:
        node = self.start_node("--snapshot-entries", "40")
        too_old = save_backup(node)[1]
        for number in range(20):
            put(node, "a", number)
        reached = save_backup(node)[1]
        put(node, "b")
        wanted, expected = save_backup(node)
        put(node, "c")
        save_backup(node)
        self.assertEqual(replay_state(node, wanted), expected.read_bytes(), "a backup does not shorten the reach")
        first = node.ask("POST", "/v1/snapshot").json()["index"]
        last = put(node, "d")

        self.assertEqual(list(list_commands(node)), [last])
        self.assert_fails(node, f"--until can be {first} to {last}; give --from a backup", "--until", wanted)
        for index in (0, last + 1):
            self.assert_fails(node, f"index {index} is out of reach: --until can be {first} to {last}\n", "--until", index)
        self.assert_fails(node, rf"reaches only backups from index \d+ to {last}", "--from", too_old)
        self.assertEqual(replay_state(node, wanted, "--from", reached), expected.read_bytes())

        node.stop()
        snapshot = next(pathlib.Path(node.directory, "snapshots").glob(f"{first}-*"))
        flip_byte(snapshot, -10)
        self.assert_fails(node, re.escape(str(snapshot)) + ".*checksum")
        snapshot.unlink()
        self.assert_fails(node, re.escape(str(snapshot)) + " is missing")
        self.assertIn(last, list_commands(node, "--from", reached))

    def test_failures_name_their_cause(self) -> None:
        node = self.start_node()
        put(node, "a", "needle")
        backup = save_backup(node)[1]
        self.assert_fails(node, "is a backup of cluster .*, but this log belongs to", "--from", save_backup(self.start_node())[1])
        self.assert_fails(node, "No such file", "--from", f"{backup}.absent")
        self.assert_fails(node, "belongs to the state machine hashmap", "--machine", "etcd")
        self.assert_fails(node, "is not a data directory", "--data-dir", backup.parent)
        self.assert_fails(node, "not a regular file", "--output", backup.parent)
        self.assert_fails(node, "would replace", "--output", os.path.join(node.directory, "identity"))
        self.assert_fails(node, "would replace", "--from", backup, "--output", backup)
        for options in (["--until", "-1"], ["--machine", "hashmop"], ["--output", "-"], ["word"]):
            self.assertEqual(run_replay(node, *options).returncode, 2, options)
        flip_byte(backup, -10)
        self.assert_fails(node, "checksum", "--from", backup)
        node.kill()
        log = max(pathlib.Path(node.directory, "log.db").glob("*.log"))
        flip_byte(log, log.read_bytes().index(b"needle"))
        self.assert_fails(node, re.escape(str(log)) + " is damaged")

    def test_failed_writes(self) -> None:
        def limit_files() -> None:
            resource.setrlimit(resource.RLIMIT_FSIZE, (300_000, 300_000))

        node = self.start_node()
        put(node, "a", "x" * 500_000)
        self.assert_fails(node, "cannot make a temporary copy .* File too large", preexec_fn=limit_files)
        node.stop()
        wait_for(node.start().ready, "the node has moved the entry to a table")
        self.assert_fails(node, "cannot write .*backup: .*File too large", preexec_fn=limit_files)
        with open("/dev/full", "wb") as full:
            self.assertIn("No space left on device", run_replay(node, stdout=full).stderr)
        read_end, write_end = os.pipe()
        os.close(read_end)
        with open(write_end, "wb") as closed:
            result = run_replay(node, stdout=closed)
        self.assertEqual((result.returncode, result.stderr), (-signal.SIGPIPE, ""))

    def test_secrets_are_hidden_as_in_the_log(self) -> None:
        node = self.start_as_etcd()
        response = node.ask("POST", "/v3/auth/user/add", json.dumps({"name": "ann", "password": "secret"}))
        self.assertEqual(response.status, 200, response)
        shown = {entry["index"]: entry["command"] for entry in node.committed() if entry["type"] == "command"}
        self.assertIn({"useradd": {"name": "ann"}}, shown.values())
        self.assertEqual({index: line["command"] for index, line in list_commands(node).items()}, shown)


class OwnMachineTest(ReplayTest):
    def test_new_code_shows_in_the_output(self) -> None:
        node = self.start_shop(1, VERSION="1").nodes[0]
        machine = node.arguments[-2:]
        small, large = self.book(node, "ann", 5), self.book(node, "bob", 500)
        self.assert_fails(node, "belongs to the state machine shop")
        old = list_commands(node, *machine)
        edit(node, VERSION="2", LIMIT=100)
        rejected = {"index": large, "command": ["bob", 500], "outcome": "rejected", "code": "invalid_command", "detail": "too much"}
        self.assertEqual(list_commands(node, *machine), {small: old[small], large: rejected})
        self.assertRegex(run_replay(node, *machine).stderr, "warning: .* version 1 .* runs version 2")

    def test_commands_of_earlier_code_are_not_applied_again(self) -> None:
        for count, old, new in ((1, None, None), (1, "1", "2"), (3, "1", "2")):
            with self.subTest(count=count, version=old):
                cluster = self.start_shop(count, VERSION=old)
                early = self.book(cluster.nodes[0], "ann", 10)
                self.book(cluster.nodes[0], "ann", 10)
                for node in [*cluster.followers(), cluster.leader()]:
                    self.deploy(node, VERSION=new, FEE=1)
                self.book(cluster.leader(), "ann", 10)
                index = cluster.wait_equal()
                self.book(cluster.leader(), "bob", 10)
                for node in cluster.nodes:
                    machine = node.arguments[-2:]
                    wait_for(lambda: '"bob"' in run_replay(node, *machine).stdout, "the node has stored all")
                    self.assertIn(b'{"ann": 29}', replay_state(node, index, *machine))
                    self.assertRegex(run_replay(node, "--until", early, *machine).stderr, "warning: an earlier version|out of reach")

    def test_state_before_a_command_that_halts_a_program(self) -> None:
        node = self.start_shop(1).nodes[0]
        machine = node.arguments[-2:]
        good = self.book(node, "ann", 5)
        node.propose(["bob", "7"], "?timeout=200ms")
        wait_for(lambda: b'"halted"' in node.ask("GET", "/v1/doctor").body, "the node halts")
        self.assert_fails(node, f"failed at index {good + 1}: .*--until {good} gives", *machine)
        self.assertIn(b'{"ann": 5}', replay_state(node, good, *machine))
        edit(node, ACCEPTS_TEXT=True, SNAPSHOT="crash")
        self.assertEqual(list_commands(node, *machine)[good + 1]["result"], "booked")
        self.assert_fails(node, "failed to write its snapshot", *machine)

    def test_state_before_a_command_that_crashes_a_library(self) -> None:
        machine = ["--machine", os.path.join(BUILD, "tests", "support", "machines", "crashing.so")]
        node = self.start_node(*machine)
        good = commit(node, "count")
        expected = save_backup(node)[1]
        self.assertRaises(OSError, node.propose, "abort")
        node.wait_exit()
        self.assert_fails(node, rf"\(SIGABRT\) in apply at index {good + 1}\n", *machine)
        self.assertEqual(json.loads(run_replay(node, *machine).stdout)["index"], good)
        self.assertEqual(replay_state(node, good, *machine), expected.read_bytes())


if __name__ == "__main__":
    unittest.main()
