"""`raftd probe`, whose facts raftd-node decides by. A node of unknown state must never look empty or unused."""

import os
import pathlib
import subprocess
import tempfile
import unittest

import canned_node
from credentials import make_certs
from harness import RAFTD, ClusterTest, free_ports, wait_for

TOKEN = "5e2d9c4b1a7f4836b0c1d2e3f4a56789"


def probe(*arguments, **environment):
    output = subprocess.check_output([RAFTD, "probe", *arguments], env={**os.environ, **environment}, text=True)
    return dict(line.split(" ", 1) for line in output.splitlines())


class ProbeTest(ClusterTest):
    def assert_facts(self, facts, **expected):
        self.assertEqual({name: facts.get(name) for name in expected}, expected)

    def test_a_node_from_its_first_start_to_damage(self):
        cluster = self.cluster(1)
        node = cluster.nodes[0]
        url = f"http://127.0.0.1:{node.port}"
        cluster.start()
        status = node.status()
        identity = {"id": "1", "cluster": status["cluster_id"], "voter": f"1 {status['url']}", "last_term": str(status["last_term"])}
        self.assert_facts(probe(url), state="running", ready="true", has_leader="true", last_index=str(status["last_index"]), **identity)
        self.assert_facts(probe("--data-dir", node.directory), state="unreadable", unused="true")

        index = node.propose({"op": "put", "key": "color", "value": "blue"}).json()["index"]
        self.assert_facts(probe("--data-dir", node.directory), unused="false")
        self.assertEqual(node.ask("POST", "/v1/snapshot").status, 200)
        node.stop()
        self.assert_facts(probe(url), state="unreachable", cluster=None)
        self.assert_facts(probe("--data-dir", node.directory), state="stopped", ready="false", unused="false", last_index=str(index), **identity)

        pathlib.Path(node.directory, "identity").write_text("damaged")
        self.assert_facts(probe("--data-dir", node.directory), state="unreadable", unused="false", cluster=None)

    def test_a_waiting_node_is_in_no_cluster_and_needs_its_token_and_authority(self):
        cluster = self.cluster(0)
        certificates = pathlib.Path(make_certs(cluster.directory, 1))
        (certificates / "tokens").write_text(f"admin {TOKEN}\npeer {TOKEN[::-1]}\n")
        (certificates / "admin.token").write_text(TOKEN)
        port, absent_port = free_ports(2)
        url = f"https://127.0.0.1:{port}"
        node = cluster.add_node(1, "--join", f"https://127.0.0.1:{absent_port}", "--advertise", url, port=port)
        node.use_tls(*(str(certificates / name) for name in ("node1.pem", "node1.key", "ca.pem")))
        node.use_tokens(str(certificates / "tokens"))
        hosts = subprocess.check_output([RAFTD, "probe", "--certificate", certificates / "node1.pem"], text=True)
        self.assertEqual(hosts, "host localhost\nhost node1\nhost 127.0.0.1\nhost ::1\n")
        node.start()
        wait_for(lambda: probe(url)["state"] == "untrusted", "the certificate is rejected")
        self.assert_facts(probe(url, RAFTD_TLS_CA=certificates / "ca.pem"), state="unauthorized", cluster=None)
        self.assert_facts(probe(url, RAFTD_TLS_CA=certificates / "ca.pem", RAFTCTL_TOKEN_FILE=certificates / "admin.token"),
                          state="running", id="1", cluster="", ready="false", has_leader="false", voter=None)


class InputTest(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="raftd-test-")
        self.addCleanup(folder.cleanup)
        self.folder = folder.name

    def probe_certificate(self, name, *arguments):
        """Returns the exit code and the output."""
        done = subprocess.run([RAFTD, "probe", "--certificate", name, *arguments], cwd=self.folder, capture_output=True, text=True, check=False)
        return done.returncode, done.stdout

    def test_only_a_status_with_an_id_is_a_running_node(self):
        for status, body, state in ((200, b'{"id":1}', "running"), (200, b"<html>", "failed"), (503, b'{"id":1}', "failed"),
                                    (403, b"{}", "unauthorized")):
            with self.subTest(status=status, body=body), canned_node.serve((status, body)) as address:
                self.assertEqual(probe(f"http://{address}")["state"], state)

    def test_other_names_of_a_certificate_are_no_hosts(self):
        """The URI is longer than any host name, and the e-mail address has the size of an IPv6 address."""
        names = f"subjectAltName=URI:raftd://{'a' * 300},email:ops@example.test,DNS:node1"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-pkeyopt", "ec_param_enc:named_curve",
                        "-nodes", "-subj", "/CN=node1", "-addext", names, "-keyout", "node1.key", "-out", "node1.pem"],
                       cwd=self.folder, check=True, capture_output=True)
        self.assertEqual(self.probe_certificate("node1.pem"), (0, "host node1\n"))
        self.assertEqual(self.probe_certificate("node1.key"), (0, ""))
        self.assertEqual(self.probe_certificate("missing.pem"), (0, ""))

    def test_a_certificate_is_verified_against_the_authorities(self):
        own, other = (make_certs(tempfile.mkdtemp(dir=self.folder), 1) for _ in range(2))
        for certificate, authorities, output in [(f"{own}/node1.pem", f"{own}/ca.pem", "state trusted"),
                                                 (f"{own}/node1.pem", f"{other}/ca.pem", "state untrusted\nreason .*not signed by"),
                                                 (f"{own}/node1.pem", "missing.pem", "state untrusted\nreason the authorities cannot be read"),
                                                 ("missing.pem", f"{own}/ca.pem", "state untrusted\nreason the certificate cannot be read")]:
            self.assertRegex(self.probe_certificate(certificate, "--authorities", authorities)[1], output)

    def test_unknown_option_is_rejected(self):
        self.assertEqual(self.probe_certificate("missing.pem", "--unknown"), (2, ""))


class WaitTest(unittest.TestCase):
    def test_progress_omits_the_leaders_advice_for_a_learner(self):
        """A real node is a learner only for a moment, so a function stands in for `raftd probe`."""
        script = """. server/package/node/probe.sh
            own_id=1
            get_url() { echo "$1"; }
            get_host() { echo "node$1"; }
            is_progress_due() { true; }
            sleep() { exit; }
            probe_own_node() { probe_url 1; own[cluster]=${node[cluster]} own[voters]=${node[voters]}; }
            raftd() {
                printf '%s\\n' "state running" "id $2"
                if (($2 == 3)); then
                    echo "reason node1 does not resolve"
                else
                    printf '%s\\n' "cluster 7" "has_leader true" "voter 1 url" "learner 2 url" "reason restart with a shorter --cluster"
                fi
            }
            wait_for_voters 1 2 3"""
        output = subprocess.check_output(["bash", "-c", script], cwd=pathlib.Path(__file__).parents[2], text=True)
        self.assertEqual(output.splitlines()[1:], ["    node2: it is catching up with the leader", "    node3: node1 does not resolve"])


if __name__ == "__main__":
    unittest.main()
