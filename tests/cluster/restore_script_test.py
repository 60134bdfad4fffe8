"""server/package/restore.sh stops no node unless node 1 accepts the file. A stand-in for docker runs the containers' commands on this host."""

import os
import pathlib
import subprocess
import unittest

from harness import RAFTD, ClusterTest
from sample_machines import COUNTER

SCRIPT = pathlib.Path(__file__).resolve().parents[2] / "server/package/restore.sh"
DOCKER = r"""#!/usr/bin/env bash
set -- "${@//\/backups/$WORK/backups}"
case $2 in
version) ;;
config) echo "command: $NODE_OPTIONS" ;;
run)
    shift 5
    while [[ $1 == -e ]]; do export "$2" && shift 2; done
    [[ $# == 1 ]] || exec "${@:2}"
    exec raftd $NODE_OPTIONS ;;
*) echo "$*" >>"$WORK/calls" ;;
esac
"""
PARSE = r"""
. "$1"
find_running_container() { echo "$RAFTCTL_ENDPOINTS"; }
docker() { "${@:5}"; }
run_in() { sh -ec "$2"; }
report=$(describe_node "$2")
has_cluster_log "$report" && echo $(for name in cluster_id last_index last_term; do get_member "$report" $name; done) $(list_voters "$report")
"""


def parse_report(node, running):
    """Returns what compose.sh reads from the status that the node `running` reports, or without one from the data."""
    environment = {"PATH": f"{os.path.dirname(os.path.abspath(RAFTD))}:{os.environ['PATH']}", "RAFTD_DATA_DIR": node.directory,
                   "RAFTCTL_ENDPOINTS": f"http://127.0.0.1:{running.port}" if running else ""}
    return subprocess.check_output(["bash", "-c", PARSE, "bash", SCRIPT.with_name("compose.sh"), f"node{node.number}"],
                                   env={**os.environ, **environment}, text=True, timeout=60)


class RestoreScriptTest(ClusterTest):
    def setUp(self):
        super().setUp()
        cluster = self.cluster(count=1).start()
        self.work, self.port = pathlib.Path(cluster.directory, "work"), cluster.nodes[0].port
        for name in "backups", "data":
            (self.work / name).mkdir(parents=True)
        (self.work / "file").write_bytes(cluster.nodes[0].ask("GET", "/v1/snapshot").body)
        (self.work / "docker").write_text(DOCKER)
        (self.work / "docker").chmod(0o755)

    def run_script(self, options="", **variables):
        members = ",".join(f"{number}=http://127.0.0.{number}:{self.port}" for number in (1, 2, 3))
        environment = {**os.environ, **variables, "WORK": self.work, "RAFTD_DATA_DIR": self.work / "data",
                       "PATH": f"{self.work}:{os.path.dirname(os.path.abspath(RAFTD))}:{os.environ['PATH']}",
                       "NODE_OPTIONS": f"--id 1 --listen 127.0.0.1:{self.port} --cluster {members} {options}"}
        return subprocess.run([SCRIPT, self.work / "file"], env=environment, capture_output=True, text=True, timeout=60, check=False)

    def test_rejection_by_the_node_changes_nothing(self):
        for settings, cause in (({"RAFTD_MACHINE": COUNTER}, "hashmap"), ({"options": "--machine register"}, "hashmap"),
                                ({"RAFTD_REPLACE": "true"}, "RAFTD_REPLACE"), ({"RAFTD_HEARTBEAT": "often"}, "often")):
            with self.subTest(settings):
                done = self.run_script(**settings)
                self.assertRegex(done.stderr, f"(?s){cause}.*the cluster is unchanged")
                self.assertEqual((done.returncode, (self.work / "calls").exists(), os.listdir(self.work / "backups")), (1, False, []))

    def test_check_never_runs_a_node_on_its_data_directory(self):
        done = self.run_script(f"--data-dir {self.work}/data")
        self.assertEqual((done.returncode, list(self.work.rglob("identity"))), (0, []), done.stderr)

    def test_accepted_file_replaces_the_data_of_all_nodes(self):
        logs = {"RAFTD_LOG_FORMAT": "json", "RAFTD_LOG_LEVEL": "error", "RAFTD_AUDIT_LOG": self.work / "audit"}
        for settings in {"COMPOSE_PROFILES": "node4"}, logs:
            done = self.run_script(**settings)
            self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("rm --stop --force node1 node2 node3 node4\n", (self.work / "calls").read_text())
        self.assertEqual((self.work / "backups/restore.snapshot").read_bytes(), (self.work / "file").read_bytes())

    def test_scripts_parse_the_real_reports(self):
        cluster = self.cluster(election="3s").start()  # An election would change the log.
        leader = cluster.leader()
        self.assertEqual(leader.propose({"op": "put", "key": "a", "value": 1}).status, 200)
        cluster.wait_equal()
        expected = "{cluster_id} {last_index} {last_term} 1 2 3\n".format(**leader.status())
        self.assertEqual([parse_report(node, leader) for node in cluster.nodes], [expected] * 3)
        leader.kill()
        self.assertEqual(parse_report(leader, None), expected)


if __name__ == "__main__":
    unittest.main()
