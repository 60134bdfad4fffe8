"""`raftd --dry-run` rejects what a start would reject, beside a running node, and changes no file. failed_starts.py has the other cases."""

import json
import os
import pathlib
import shutil
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

import key_service
from harness import LIBRARIES, RAFTD, ClusterTest, free_ports, wait_for
from processes import AS_USER
from sample_machines import COUNTER


def run(*arguments, within=(), **environment):
    return subprocess.run([*within, RAFTD, *arguments], capture_output=True, text=True, timeout=60, check=False, env={**os.environ, **environment})


def read_tree(folder):
    return {path: (path.stat().st_mtime_ns, path.is_file() and path.read_bytes()) for path in [folder, *folder.rglob("*")]}


class DryRunTest(ClusterTest):
    def start_node(self, machine):
        cluster = self.cluster(1, extra=["--machine", machine]).start()
        self.folder, self.node = pathlib.Path(cluster.directory), cluster.nodes[0]

    def check(self, code, pattern, *arguments, **environment):
        """Runs with the node's options, followed by `arguments`. The node must be stopped or frozen."""
        before = read_tree(self.folder)
        done = run(*self.node.arguments, *arguments, within=self.node.within, RAFTD_DRY_RUN="true", **environment)
        self.assertEqual(done.returncode, code, done.stderr)
        self.assertRegex(done.stderr if code else done.stdout, pattern)
        self.assertEqual(done.stdout.count("\n"), 0 if code else 1)
        self.assertEqual({path for path, _ in read_tree(self.folder).items() ^ before.items()}, set())
        return done.stderr

    def start_with_snapshot(self) -> pathlib.Path:
        """Starts a node that has a table, a log and a snapshot. Returns its data directory."""
        self.start_node("hashmap")
        self.assertEqual(self.node.ask("POST", "/v1/snapshot").status, 200)
        self.assertEqual(self.node.propose({"op": "put", "key": "a", "value": os.urandom(4000).hex()}).status, 200)
        return pathlib.Path(self.node.directory)

    def can_start(self) -> bool:
        self.node.start()
        wait_for(lambda: self.node.process.poll() is not None or self.node.status(), "the node serves or exits")
        is_running = self.node.process.poll() is None
        self.node.kill()
        return is_running

    def test_compares_the_name_beside_a_running_node(self):
        self.start_node(key_service.ARGUMENT)
        self.assertEqual(run(*self.node.arguments, "--dry-run").stdout, "service seats\n")
        self.node.freeze()
        self.check(0, "^service seats$")
        self.check(1, f"the data in {self.node.directory} belongs to the Service seats", "--machine", "hashmap")
        self.check(1, "belongs to node 1, not to node 2", "--id", "2", "--cluster", f"2=http://127.0.0.1:{self.node.port}")
        self.check(2, "--machine: exec:false", "--machine", "exec:false")
        self.node.thaw()
        self.assertEqual(self.node.propose({"op": "put", "key": "a", "value": 1}).status, 200)

    def test_data_without_a_marker_or_with_a_damaged_one(self):
        self.start_node("register")
        self.assertEqual(self.node.ask("POST", "/v1/snapshot").status, 200)
        self.node.stop()
        marker = pathlib.Path(self.node.directory, "machine")
        marker.write_text("")
        self.check(1, "machine is damaged")
        marker.unlink()
        self.check(0, "^machine register$")
        self.check(1, f"the data in {self.node.directory} belongs to the state machine register", "--machine", "hashmap")

    def test_node_without_a_log_accepts_any_state_machine(self):
        cluster = self.cluster(0)
        self.folder, self.node = pathlib.Path(cluster.directory), cluster.add_node(2, "--join", f"http://127.0.0.1:{free_ports(1)[0]}")
        self.node.start()
        wait_for(lambda: "listening on" in self.node.log(), "the node has started")
        self.node.stop()
        self.check(0, "^machine register$", "--machine", "register")

    def test_checks_paths_without_creating_them(self):
        self.start_node("hashmap")
        self.node.stop()
        new, file = self.folder / "new", self.node.log_path
        self.check(0, "^machine hashmap$", "--data-dir", new / "data", "--backup-dir", new, "--audit-log", self.folder / "audit")
        self.check(1, "Not a directory", "--data-dir", f"{file}/data")
        self.check(1, "--backup-dir: .*Not a directory", "--backup-dir", file)
        self.check(2, "--audit-log: .*No such file", "--audit-log", new / "audit")
        self.check(2, "--audit-log: .*Is a directory", "--audit-log", self.folder)
        self.check(2, "--audit-log: .*Is a directory", "--audit-log", f"{new}/")
        self.check(2, "--token-file", "--token-file", new)
        self.check(2, "often", RAFTD_IDLE_TIMEOUT="often")

    def test_backup_directory_needs_a_parent_unless_the_start_creates_that(self) -> None:
        self.start_node("hashmap")
        self.node.stop()
        self.node.within = ["env", "-C", self.folder]
        (self.folder / "link").symlink_to(".")
        for backups in "new/backups", "new/data/backups/", "./new/./data//backups", "new/data/../backups", self.folder / "link/new/backups":
            self.check(0, "hashmap", "--data-dir", "new/data", "--backup-dir", backups)
        for backups in "other/backups", "new/dat/backups", "new/data/backups/raftd":
            self.check(1, "--backup-dir: cannot make .*No such file", "--data-dir", "new/data", "--backup-dir", backups)

    def test_directory_without_an_identity(self) -> None:
        data = self.start_with_snapshot()
        self.node.stop()
        self.check(1, "its subdirectory data1 is a data directory", "--data-dir", self.folder)
        (data / "identity").unlink()
        self.check(1, "lacks the file identity")
        (data / "creating").touch()
        self.check(0, "register", "--machine", "register")

    def test_agrees_with_the_start_on_the_permissions_of_each_file(self) -> None:
        data = self.start_with_snapshot()
        self.node.stop()
        self.node.within = AS_USER
        for unused in "snapshots/1-1-1-00000000.snapshot", "log.db/000001.ldb", "log.db/000001.log", "notes":
            (data / unused).touch()
        (data / "ballast").unlink(missing_ok=True)
        outcomes = set()
        for number, path in enumerate(sorted(data.rglob("*"))):
            for mode in 0, 0o500:
                copy = shutil.copytree(data, self.folder / f"{number}-{mode}")
                changed = copy / path.relative_to(data)
                changed.chmod(mode)
                self.node.arguments[self.node.arguments.index("--data-dir") + 1] = copy
                done = run(*self.node.arguments, "--dry-run", within=AS_USER)
                self.assertEqual(done.returncode == 0, self.can_start(), f"{changed}: {done.stderr}")
                self.assertNotIn("not checked", done.stderr)
                outcomes.add(done.returncode)
                if path.is_dir():
                    changed.chmod(0o700)
                shutil.rmtree(copy)
        self.assertEqual(outcomes, {0, 1})

    def test_waits_until_the_node_has_repaired_its_files(self) -> None:
        dry_runs = []
        with ThreadPoolExecutor() as pool:
            for pattern in "snapshots/*.snapshot", "identity":
                lost, = self.start_with_snapshot().glob(pattern)
                lost.unlink()
                dry_runs.append(pool.submit(run, *self.node.arguments, "--dry-run"))
        for dry_run in dry_runs:
            self.assertEqual(dry_run.result().returncode, 0, dry_run.result().stderr)
            self.assertNotIn("not checked", dry_run.result().stderr)

    def test_lasting_damage_fails_with_advice_for_a_running_node(self) -> None:
        data = self.start_with_snapshot()
        self.node.freeze()
        snapshot, = data.glob("snapshots/*.snapshot")
        snapshot.write_bytes(snapshot.read_bytes().replace(b"voters", b"Voters"))
        advice, clock = "--replace.*take a backup first", {"LD_PRELOAD": f"{LIBRARIES}/leaping_clock.so"}
        self.assertNotIn("POST", self.check(1, f"{data}.*snapshot.*{advice}", **clock))
        for lost in snapshot, data / "log.db", data / "identity":
            moved = lost.rename(self.folder / "moved")
            self.check(1, f"{lost.name}.*{advice}", **clock)
            moved.rename(lost)
        self.node.thaw()

    def test_path_in_a_message_is_not_taken_for_damage(self) -> None:
        data = self.start_with_snapshot()
        self.node.freeze()
        link = self.folder / "this node's data is damaged"
        link.symlink_to(data)
        self.assertNotIn("still running", self.check(1, "belongs to node 1", "--data-dir", link, "--id", "2", "--cluster", "2=http://127.0.0.1:1"))
        self.node.thaw()

    def test_damaged_snapshot_of_a_stopped_node(self) -> None:
        data = self.start_with_snapshot()
        self.node.stop()
        snapshot, = data.glob("snapshots/*.snapshot")
        snapshot.write_bytes(snapshot.read_bytes().replace(b"voters", b"Voters"))
        self.assertNotIn("still running", self.check(1, f"{data}.*snapshot.*data is damaged"))
        moved = snapshot.rename(self.folder / "moved")
        self.check(1, f"{data}.*snapshot is missing")
        snapshot.symlink_to(moved)
        self.check(1, "symbolic links")

    def test_reads_the_whole_log(self) -> None:
        data = self.start_with_snapshot()
        for _ in range(20):
            self.assertEqual(self.node.propose({"op": "put", "key": "a", "value": os.urandom(50_000).hex()}).status, 200)
        self.node.kill()
        self.assertTrue(self.can_start())  # Moves the entries to a table.
        table = max(data.glob("log.db/*.ldb"), key=os.path.getsize)
        with table.open("r+b") as file:
            file.seek(table.stat().st_size // 2)
            file.write(bytes(16))
        self.check(1, "error raftd .*data is damaged")
        self.assertEqual(self.node.start().wait_exit(), 1)

    def test_passes_beside_a_node_that_writes_and_takes_snapshots(self) -> None:
        node = self.cluster(1, extra=["--snapshot-entries", "20"]).start().nodes[0]
        value, writes = os.urandom(50_000).hex(), 0
        with ThreadPoolExecutor(1) as pool:
            while writes < 400:  # Enough for several tables.
                dry_run = pool.submit(run, *node.arguments, "--dry-run")
                while not dry_run.done():
                    writes += 1
                    self.assertEqual(node.propose({"op": "put", "key": str(writes % 5), "value": value}).status, 200)
                self.assertEqual(dry_run.result().stdout, "machine hashmap\n", dry_run.result().stderr)
                self.assertNotIn("damaged", dry_run.result().stderr)

    def test_passes_if_the_store_cannot_be_copied(self) -> None:
        self.start_with_snapshot()
        self.node.stop()
        self.node.within = ["prlimit", "--fsize=1000"]
        self.assertIn("not checked: cannot make a temporary copy", self.check(0, "hashmap"))
        self.check(1, "belongs to the state machine hashmap", "--machine", "register")
        for descriptors in range(10, 24):  # Each step of the copy fails in turn.
            self.node.within = ["prlimit", f"--nofile={descriptors}"]
            self.check(0, "hashmap")

    def test_passes_if_the_start_would_finish_a_repair(self) -> None:
        database = self.start_with_snapshot() / "log.db"
        self.node.stop()
        shutil.copytree(database, self.folder / "salvage").rename(database / "salvage")
        (database / "CURRENT").write_text("salvage: deleting the old files\n")
        self.assertIn("not checked: their files are changing", self.check(0, "hashmap"))
        self.assertTrue(self.can_start())

    def test_loads_a_backup(self):
        for machine, name in ("hashmap", "hashmap"), ("sqlite", "sqlite-2"), (key_service.ARGUMENT, "seats"):
            self.start_node(machine)
            whole, short = self.folder / "whole", self.folder / "short"
            whole.write_bytes(self.node.ask("GET", "/v1/snapshot").body)
            short.write_bytes(whole.read_bytes()[:-1])
            self.node.stop()
            for directory in self.node.directory, self.folder / "new":
                self.check(0, f" {name}$", "--data-dir", directory, "--restore", whole)
                self.check(1, "short", "--data-dir", directory, "--restore", short)
                self.check(1, "belongs to", "--data-dir", directory, "--restore", whole, "--machine", COUNTER)

    def test_long_check_records_no_progress(self):
        """That record would make `raftd health` wait for a node that hangs."""
        self.start_node("hashmap")
        backup, clock = self.folder / "backup", {"LD_PRELOAD": f"{LIBRARIES}/leaping_clock.so"}
        backup.write_bytes(self.node.ask("GET", "/v1/snapshot").body)
        self.node.stop()
        self.check(0, "^machine hashmap$", "--restore", backup, **clock)
        self.node.environment.update(clock)
        self.node.start()
        wait_for(lambda: " info start " in self.node.log(), "a start with that clock reports its progress")

    def test_etcd_rejects_the_variable(self):
        data = pathlib.Path(self.cluster(0).directory, "data")
        done = run("etcd", "--data-dir", data, RAFTD_DRY_RUN="true")
        self.assertEqual((done.returncode, data.exists()), (1, False))
        self.assertIn("RAFTD_DRY_RUN cannot be used", done.stderr)

    def test_inspect_names_the_state_machine_without_a_snapshot(self):
        for machine, name, is_service in ("register", "register", False), (key_service.ARGUMENT, "seats", True):
            self.start_node(machine)
            self.node.kill()
            report = json.loads(run("inspect", "--json", "--data-dir", self.node.directory).stdout)
            self.assertEqual((report["snapshot"], report["machine"], report.get("service", False)), (None, name, is_service))
            self.assertRegex(run("inspect", "--data-dir", self.node.directory).stdout, f"\n{'service' if is_service else 'machine'} +{name}\n")


if __name__ == "__main__":
    unittest.main()
