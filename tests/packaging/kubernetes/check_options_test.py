"""Runs the chart's dry-run.sh without a Kubernetes. RAFTD names the program."""

import os
import unittest

from kubectl import run
from release import CHART


def check(*variables, scheme="http", image=()):
    """Returns the script's error. `image` has the variables that the image sets."""
    folder = os.path.dirname(os.environ["RAFTD"])
    return run("env", "-i", f"PATH={folder}:{os.defpath}", f"CLUSTER_SCHEME={scheme}", *image,
               "bash", os.path.join(CHART, "scripts", "dry-run.sh"), *variables)


class DryRunTest(unittest.TestCase):
    def test_invalid_options_are_found(self):
        self.assertIn("RAFTD_HEARTBEAT: 'soon'", check("RAFTD_HEARTBEAT=soon"))
        self.assertIn("RAFTD_HEARTBEAT: 'soon'", check(image=["RAFTD_HEARTBEAT=soon"]))
        self.assertIn("two heartbeats", check("RAFTD_HEARTBEAT=2s"))
        self.assertIn("needs --audit-log", check("RAFTD_AUDIT_WRITES=true"))
        self.assertIn("needs --tls-cert", check("RAFTD_TLS_OPTIONAL=true"))

    def test_options_that_need_the_pod_of_a_node_pass(self):
        self.assertEqual(check(), "")
        self.assertEqual(check("RAFTD_AUDIT_LOG=/mounted/audit.log", "RAFTD_AUDIT_WRITES=true", "RAFTD_TOKENS_OPTIONAL=true"), "")
        self.assertEqual(check("RAFTD_BACKUP_DIR=/mounted/backups", "RAFTD_BACKUP_KEEP=3"), "")
        self.assertEqual(check("RAFTD_TLS_OPTIONAL=true", "RAFTD_PREFER_HTTP2=true", scheme="https"), "")
        self.assertEqual(check("RAFTD_MAX_STATE_BYTES=60000GiB", "RAFTD_MAX_COMMAND_BYTES=64MiB", "RAFTD_MAX_TXN_OPS=500"), "")
        self.assertEqual(check(image=["RAFTD_MACHINE=exec:/mounted/service", "RAFTD_LISTEN=0.0.0.0:8001", "RAFTD_TLS_CERT=/mounted/tls.crt"]), "")
        self.assertEqual(check(image=["TMPDIR=/mounted/tmp"]), "")

    def test_an_unknown_value_hides_only_errors_that_may_depend_on_it(self):
        unknown = "RAFTD_ELECTION_TIMEOUT=$(RAFTD_ELECTION_TIMEOUT)"
        self.assertEqual(check(unknown, "RAFTD_HEARTBEAT=2s"), "")
        self.assertIn("'soon'", check(unknown, "RAFTD_HEARTBEAT=soon"))


if __name__ == "__main__":
    unittest.main()
