"""Debian's build of etcd's Go client, with callers of different kinds on one connection."""

import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

import comparison  # noqa: F401  (finds the harness)
from kubeadm import KubeadmTest

GOPATH = "/usr/share/gocode"
PACKAGES = ("go.etcd.io/etcd/client/v3", "go.etcd.io/etcd/clientv3")  # Since etcd 3.5, and before.
PROGRAM = ""


def setUpModule():
    global PROGRAM
    package = next((name for name in PACKAGES if os.path.exists(f"{GOPATH}/src/{name}/client.go")), None)
    if not package or not shutil.which("go"):
        raise unittest.SkipTest("needs golang-go and golang-etcd-server-dev")
    folder = tempfile.mkdtemp(prefix="raftd-go-client.")
    unittest.addModuleCleanup(shutil.rmtree, folder)
    source = pathlib.Path(__file__).with_name("go_client.go").read_text(encoding="utf-8")
    pathlib.Path(folder, "main.go").write_text(source.replace(PACKAGES[0], package), encoding="utf-8")
    PROGRAM = os.path.join(folder, "client")
    subprocess.run(["go", "build", "-ldflags=-s -w", "-o", PROGRAM, "main.go"], cwd=folder, check=True,
                   env={**os.environ, "GO111MODULE": "off", "GOPATH": GOPATH, "CGO_ENABLED": "0"})


class GoClientTest(KubeadmTest):
    def check_client(self, node, *options):
        done = subprocess.run([PROGRAM, "-address", f"{node.host}:{node.port}", *options], capture_output=True, text=True, timeout=300, check=False)
        self.assertEqual(done.returncode, 0, done.stderr[-2000:])
        counts = json.loads(done.stdout)
        self.assertEqual((counts["applied_twice"], counts["connections"], counts["events"]), (0, 1, counts["creations"]), counts)

    def test_creations_beside_cancelled_calls_are_applied_once(self):
        cluster = self.cluster(1, extra=["--machine", "etcd"]).start()
        self.check_client(cluster.leader(), "-renewals", "25000")  # More than the node's limit on cancelled calls.

    def test_client_that_also_offers_http_1_is_served_with_etcds_options(self):
        member, = self.start_cluster([self.create_member(1)])
        certificate, key = self.client_certificate
        self.check_client(member, "-ca", self.authority.file, "-cert", certificate, "-key", key)


if __name__ == "__main__":
    unittest.main()
