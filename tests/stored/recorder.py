"""Records the fixtures of one release. The script `record` starts it."""

import contextlib
import json
import shutil
import subprocess
import sys
import tempfile
import time
import zlib
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import node_logs
from backups import download
from harness import LIBRARIES, ROOT, wait_for
from nodes import (FIXTURES, ORDERS, REPLAY_DEADLINE, SMALL_MEMORY, Build, Site, get_level, omit_history, read, send, send_until_decided,
                   wait_until_equal)
from workloads import EDGE_STATEMENTS, PAST, SPARE_BITS, WORKLOADS, make_charge, propose, query

# Two releases have the version 0.1.0. The second one has feature level 1 and etcd, and counts as 0.1.1 here.
SECOND_RELEASE = "f7056e35"
# The release with which each state machine began.
FIRST_RELEASES = {"hashmap": "8d134542", "sqlite": "8d134542", "etcd": SECOND_RELEASE, "service": "8953d480"}
# These releases also take over a cluster of that first release, once without finishing the upgrade, and once with it.
UPGRADES = {(0, 3, 0): ["hashmap", "etcd"], (0, 5, 0): ["sqlite"], (1, 2, 0): ["hashmap", "etcd", "sqlite", "service"]}
# In these releases the level rises by itself. They take over a cluster of the release before, whose commit this is.
PREDECESSORS = {(2, 0, 0): "b9df0384"}
# These releases stored a state beyond today's default quota, at the two levels that have a rule for it.
LARGE_STATES = [(0, 2, 0), (0, 3, 0)]
# The nodes' time of day is in the past, so a timer can be due in the test but not before. Their cluster time is 25 times slower, so
# brief keys outlast the recording.
OLD_SLOW_CLOCK = {"LD_PRELOAD": f"{LIBRARIES}/clock_ahead.so {LIBRARIES}/drift_clock.so", "TEST_DRIFT_PERCENT": "4",
                  "TEST_AHEAD_SECONDS": str(PAST - 10**7 - int(time.time()))}
SLOW_ELECTION_MS = 100


def run(*command, **options):
    return subprocess.check_output(command, cwd=ROOT, **options)


class Release:
    """The programs of a commit, and its libraries in a new folder below `scratch`."""

    def __init__(self, commit, scratch):
        self.commit = run("git", "rev-parse", f"{commit}^{{commit}}", text=True)[:8]
        version = run("git", "show", f"{commit}:VERSION", text=True).strip()
        self.name = f"{version}-{self.commit}"
        self.version = (0, 1, 1) if self.commit == SECOND_RELEASE else tuple(map(int, version.split(".")))
        programs = run("tests/cluster/upgrade/build-release", commit, text=True).strip()
        self.build = Build(Path(programs, "raftd"), Path(tempfile.mkdtemp(dir=scratch)))
        run("tar", "-x", "-C", self.build.sources, input=run("git", "archive", commit, "api"))


class Recording:
    """Makes one fixture in `folder`. Each method `record_KIND` leaves data directories there, and returns what the test needs to know."""

    def __init__(self, release, folder, machine):
        self.release, self.folder, self.machine = release, folder, machine
        self.host = "127.{}.{}.{}".format(*(1 + byte % 254 for byte in zlib.crc32(f"{release.name}/{folder.name}".encode()).to_bytes(4, "big")))
        self.site = Site(folder, self.host, machine)
        self.commands = []

    def record(self, kind, *arguments):
        self.folder.mkdir()
        expected = getattr(self, f"record_{kind}")(*arguments)
        expected |= {"kind": kind, "machine": self.machine, "host": self.host, "commands": self.commands}
        (self.folder / "expected.json").write_text(json.dumps(expected, indent=1))

    @contextlib.contextmanager
    def open_copy(self):
        """Yields a site with a copy of the fixture."""
        with tempfile.TemporaryDirectory() as scratch:
            with Site(shutil.copytree(self.folder, Path(scratch, "copy")), self.host, self.machine) as site:
                yield site

    def start_cluster(self, release):
        """Starts the three nodes with the slow clock. Returns node 1, which then leads."""
        options = WORKLOADS[self.machine](release.version).make_options()
        nodes = [self.site.start(release.build, number, *options, environment=OLD_SLOW_CLOCK, election_ms=SLOW_ELECTION_MS) for number in (1, 2, 3)]
        for node in nodes:
            node.wait_ready()
        transfer = {"path": "/v1/leader/transfer", "body": {"to": nodes[0].status()["id"]}}
        wait_for(lambda: nodes[0].status()["role"] == "leader" or send(nodes[0], transfer)["status"] == 200, "node 1 leads")
        return nodes[0]

    def commit(self, node, request):
        response = send(node, request)
        assert response["status"] in (200, 201, 400, 422), (request, response)
        self.commands.append({"request": request, "response": response})
        return response

    def commit_batch(self, node, workload, name):
        """Sends a write in a new session, and the batch. Every other command has an idempotency key."""
        session = node.ask("POST", "/v1/sessions").json()["session"]
        assert self.commit(node, workload.make_write(name) | {"path": f"/v1/propose?session={session}&seq=1"})["status"] == 200
        self.commands[-1]["is_remembered"] = True
        for number, step in enumerate(workload.make_batch(name)):
            request = step(self.commands[-1]["response"]) if callable(step) else step
            has_key = "key" in request or (request["path"] == "/v1/propose" and (number + len(name)) % 2 == 0)
            response = self.commit(node, request | ({"key": f"{name}-{number}"} if has_key else {}))
            self.commands[-1]["is_remembered"] = has_key and (response["status"] == 200 or workload.remembers_rejections)
        wait_until_equal(self.site.nodes.values())

    def append_tail(self, leader, requests):
        """Sends the requests to a leader without followers. Returns once its log has them."""
        for request in requests:
            index = leader.status()["last_index"]
            with contextlib.suppress(TimeoutError):
                raise AssertionError(f"the tail got a response: {send(leader, request, timeout=0.1)}")
            wait_for(lambda index=index: leader.status()["last_index"] > index, "the leader appends the command")
        leader.settle()

    def fill_cluster(self, workload, founder, finishes):
        """Leaves node 1 with a snapshot, a log and a tail, node 2 with the whole log, and node 3 without the last batch."""
        leader = self.start_cluster(founder or self.release)
        first_workload = WORKLOADS[self.machine](founder.version) if founder else workload
        for request in first_workload.make_setup():
            assert self.commit(leader, request)["status"] == 200, self.commands[-1]
        self.commit_batch(leader, first_workload, "first")
        if founder:
            self.site.kill(1, 2, 3)
            leader = self.start_cluster(self.release)
        assert leader.ask("POST", "/v1/snapshot").status == 200
        self.commit_batch(leader, first_workload, "second")
        if finishes:
            wait_for(lambda: leader.ask("POST", "/v1/upgrade").status == 200, "the upgrade is finished")
            wait_until_equal(self.site.nodes.values())
        download(self.site.nodes[3], self.folder / "backup.snapshot")
        backup_commands = len(self.commands)
        self.site.kill(3)
        self.commit_batch(leader, workload, "third")
        if brief := workload.make_brief_read():
            assert any(read(leader, brief).values()), "the brief keys have expired"
        level = get_level(leader)
        self.site.kill(2)
        tail = [request | {"key": f"tail-{number}"} for number, request in enumerate(workload.make_tail())]
        self.append_tail(leader, tail)
        return {"level": level, "backup_commands": backup_commands}, tail

    def record_cluster(self, founder=None, finishes=False):
        """With `founder`, that older release begins the cluster. The expected states are those in which the release finds its own data."""
        workload = WORKLOADS[self.machine](founder.version if founder else self.release.version)
        with self.site:
            expected, tail = self.fill_cluster(workload, founder, finishes)
        brief = workload.make_brief_read()
        reads = workload.make_reads() + ([brief] if brief else [])

        def read_state(node, requests):
            wait_for(lambda: not brief or not any(read(node, brief).values()), "the brief keys expire")
            return [read(node, request) for request in requests]

        expected |= {"reads": reads, "write": workload.make_new_write() | {"key": "new"}, "states": {}}
        for scenario, order in ORDERS.items():
            with self.open_copy() as site:
                node = site.start_in_order(self.release.build, order)[0]
                expected["states"][scenario] = read_state(node, reads)
                if scenario == "tail_committed":
                    retry = send_until_decided(node, tail[0])
                    assert retry["duplicate"], retry
                    expected["tail"] = {"request": tail[0], "response": retry, "is_remembered": True}
                    expected["logins"] = [{"request": request, "status": send(node, request)["status"]} for request in workload.make_logins()]
        assert expected["states"]["tail_committed"] != expected["states"]["tail_dropped"]
        with self.open_copy() as site:
            shutil.rmtree(site.folder / "data1")
            node = site.start(self.release.build, 1, "--restore", site.folder / "backup.snapshot", size=1)
            node.wait_ready()
            expected["states"]["restored"] = read_state(node, omit_history(reads))
        return expected

    def start_single(self, site, **options):
        node = site.start(self.release.build, 1, size=1, **options)
        wait_for(node.ready, "the node has replayed its log", REPLAY_DEADLINE)
        return node

    def record_sqlite_rules(self):
        """One node whose log has statements at the edges of the rules, and the most steps that a command may take."""
        with self.open_copy() as site:
            node, spare = self.start_single(site, election_ms=1000), 0
            for bit in reversed(range(SPARE_BITS)):
                spare += 2**bit if send(node, make_charge(spare + 2**bit))["status"] == 200 else 0
            assert get_level(node) < 4 or 0 < spare < 2**SPARE_BITS - 1, spare  # Lower levels have a smaller budget.
        with self.site:
            node = self.start_single(self.site, election_ms=1000)
            for request in make_charge(spare), make_charge(spare + 1), *(propose({"sql": sql}) for sql in EDGE_STATEMENTS):
                self.commit(node, request)
            rows = query({"sql": "SELECT a FROM t"}, "rows")
            expected = {"sqlite": find_sqlite_version(), "reads": [rows], "state": [read(node, rows)]}
            send(node, propose({"sql": "SELECT 1"}))  # Its write records that the others are committed.
        with self.open_copy() as site:
            download(self.start_single(site, election_ms=1000), self.folder / "backup.snapshot")
        return expected

    def record_large_state(self):
        """One node with 13 MiB, and a default quota of 8 MiB if the release has any."""
        with self.site:
            node = self.start_single(self.site, environment=SMALL_MEMORY | {"RAFTD_MAX_STATE_BYTES": "0"})
            for number in range(26):
                assert send(node, propose({"op": "put", "key": f"old{number}", "value": "v" * 2**19}))["status"] == 200
            download(node, self.folder / "backup.snapshot")
        return {"keys": 26}

    def record_forming(self):
        """Two nodes of a new cluster that wait for the third."""
        with self.site:
            for node in [self.site.start(self.release.build, number) for number in (1, 2)]:
                wait_for(lambda node=node: len(node.status()["waiting_for"]) == 1, "only node 3 is missing")
        return {}

    def record_restoring(self):
        """Two nodes of a restored cluster that wait for the third."""
        with self.open_copy() as site:
            node = self.start_single(site)
            assert send(node, propose({"op": "put", "key": "k", "value": "restored"}))["status"] == 200
            backup = download(node, self.folder / "backup.snapshot")
        with self.site:
            first = self.site.start(self.release.build, 1, "--restore", backup)
            self.site.start(self.release.build, 2)
            wait_for(lambda: [missing["id"] for missing in first.status()["waiting_for"]] == [3], "node 2 has joined")
        return {}

    def record_recovered(self):
        """The survivor of a cluster after `raftd recover`, before its first start."""
        with self.site:
            node = self.start_cluster(self.release)
            assert send(node, propose({"op": "put", "key": "k", "value": "recovered"}))["status"] == 200
        run(self.release.build.raftd, "recover", "--data-dir", node.directory, "--yes", stderr=subprocess.STDOUT)
        for number in 2, 3:
            shutil.rmtree(self.folder / f"data{number}")
        return {}


def find_sqlite_version():
    return run("pkg-config", "--modversion", "sqlite3", text=True).strip()


def list_fixtures(release, scratch):
    """Yields the name, the state machine, the kind and the arguments of each fixture that the release gets."""
    for machine, workload in WORKLOADS.items():
        if release.version >= workload.since:
            yield machine, machine, "cluster"
    for machine in UPGRADES.get(release.version, []):
        founder = Release(FIRST_RELEASES[machine], scratch)
        yield f"{machine}_unfinished", machine, "cluster", founder, False
        yield f"{machine}_finished", machine, "cluster", founder, True
    if release.version in PREDECESSORS:
        founder = Release(PREDECESSORS[release.version], scratch)
        for machine in "hashmap", "etcd_users", "sqlite", "python", "service":
            yield f"{machine}_finished", machine, "cluster", founder, True
    yield "sqlite_rules", "sqlite", "sqlite_rules"
    for kind in "forming", "restoring", "recovered", *(["large_state"] if release.version in LARGE_STATES else []):
        yield kind, "hashmap", kind


def write_archive(folder, path):
    """Leaves out the nodes' output and the reserve files, and checks that no other file has a path of this machine."""
    private = [tempfile.gettempdir() + "/", ROOT, str(Path.home()) + "/"]
    files = [file for file in sorted(folder.rglob("*")) if file.name not in ("ballast", "LOG", "LOG.old") and not file.match("node?.log")]

    for file in filter(Path.is_file, files):
        assert not (found := [text for text in private if text.encode() in file.read_bytes()]), f"{file} has {found}"
    run("tar", "-c", "-J", "-f", path, "-C", folder, "--no-recursion", "--owner=0", "--group=0", "--numeric-owner", f"--mtime=@{PAST}",
        *(file.relative_to(folder) for file in files))


def main(commit):
    with tempfile.TemporaryDirectory() as scratch:
        release, folder = Release(commit, scratch), Path(scratch, "fixtures")
        folder.mkdir()

        def record(fixture):
            name, machine, *arguments = fixture
            try:
                Recording(release, folder / name, machine).record(*arguments)
            except Exception as error:
                node_logs.print_logs(map(str, (folder / name).glob("node?.log")))
                raise RuntimeError(f"the fixture {name} failed") from error

        with ThreadPoolExecutor(4) as pool:
            list(pool.map(record, list_fixtures(release, scratch)))
        path = FIXTURES / f"{release.name}.tar.xz"
        write_archive(folder, path)
        print(f"{path.relative_to(ROOT)}: {path.stat().st_size} bytes")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: tests/stored/record COMMIT")
    main(sys.argv[1])
