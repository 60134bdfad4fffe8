"""Tests --listen with port 0, and runs the fixture of docs/recipes.md."""

import json
import os
import re
import socket
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from pathlib import Path
from unittest import mock

import manual
from harness import RAFTD, Client, ClusterTest, Node, findings, has_ipv6, run_raftd, wait_for
from raftctl import ctl

FIXTURE = (manual.RECIPES / "raftd_node.py").read_text()


class FreePortTest(ClusterTest):
    def setUp(self):
        self.group = self.cluster(0)

    def create(self, host="127.0.0.1", *options):
        data = os.path.join(self.group.directory, f"data-{host}")
        return self.group.add(Node(1, 0, data, ["--listen", f"{host}:0", "--data-dir", data, *options], host=host.strip("[]")))

    def start(self, node):
        """Returns the URL in the node's log, once the node is ready."""
        offset = len(node.log()) if os.path.exists(node.log_path) else 0
        node.start()
        found = wait_for(lambda: re.search(r"listening on \S+ port (\d+) as (\S+:\1),", node.log()[offset:]), "the log has the URL")
        node.port = int(found[1])
        self.assertEqual(node.ask("GET", "/healthz").status, 200)
        node.wait_ready()
        return found[2]

    def check_urls(self, node, url):
        status = node.status()
        self.assertEqual([status["url"], status["client_url"], status["configuration"]["voters"][0]["url"]], [url] * 3)
        for path in "/v1/status", "/v1/members", "/v1/cluster":
            self.assertEqual(set(re.findall(r'"(http://[^"]+)"', node.ask("GET", path).body.decode())), {url}, path)
        self.assertEqual(node.ask("GET", "/").status, 200)
        self.assertEqual(node.ask("PUT", "/v1/kv/page", "1", {"Origin": url}).status, 200)
        self.assertEqual(node.ask("PUT", "/v1/kv/page", "1", {"Origin": url.rpartition(":")[0] + ":1"}).status, 403)
        self.assertEqual(ctl("get", "page", endpoints=url)[0].strip(), "1")
        self.assertEqual(findings(node) - {"disk_slow", "disk_paused"}, {"one_voter"})

    def test_every_url_has_the_real_port(self):
        for host in ["127.0.0.1", "localhost"] + (["[::1]"] if has_ipv6() else []):
            node = self.create(host)
            url = self.start(node)
            self.assertEqual(url, f"http://{host}:{node.port}")
            self.check_urls(node, url)

    def test_a_restart_advertises_the_new_port(self):
        node = self.create()
        self.start(node)
        node.ask("PUT", "/v1/kv/kept", "value")
        for end in node.stop, node.kill:
            end()
            with socket.create_server(("127.0.0.1", node.port)):  # The node cannot get the same port again.
                self.check_urls(node, self.start(node))
            self.assertEqual(node.ask("GET", "/v1/kv/kept").body, b"value")

    def test_a_backup_is_restored(self):
        original = self.cluster(1).start().nodes[0]
        original.ask("PUT", "/v1/kv/kept", "value")
        backup = Path(self.group.directory, "backup")
        backup.write_bytes(original.ask("GET", "/v1/snapshot").body)
        node = self.create("127.0.0.1", "--restore", str(backup))
        self.check_urls(node, self.start(node))
        self.assertEqual(node.ask("GET", "/v1/kv/kept").body, b"value")

    def test_a_member_of_several_needs_a_fixed_port(self):
        node = self.create()
        second = self.group.add_node(2, "--join", self.start(node)).start()
        second.wait_ready()
        node.stop()
        self.assertEqual(node.start().wait_exit(), 1)
        self.assertRegex(node.log(), "port 0 .* cluster has several members: choose a port")
        node.arguments[1] = f"127.0.0.1:{node.port}"
        self.start(node)
        self.assertEqual(second.ask("PUT", "/v1/kv/k", "v").status, 200)

    def test_an_unusable_address_creates_no_cluster(self):
        node = self.create("[fe80::1]", "--insecure")  # A link-local address needs an interface.
        self.assertEqual(node.start().wait_exit(), 1)
        self.assertRegex(node.log(), r"cannot listen on \S*fe80::1")
        self.assertFalse(os.path.exists(node.directory))

    def test_health_and_doctor_need_the_data_directory(self):
        node = self.create()
        self.start(node)
        environment = {"RAFTD_LISTEN": "127.0.0.1:0"}
        for command in "health", "doctor":
            done = run_raftd(command, env=environment)
            self.assertEqual(done.returncode, 2)
            self.assertIn("RAFTD_LISTEN has port 0", done.stderr)
        environment["RAFTD_DATA_DIR"] = node.directory
        self.assertEqual(run_raftd("health", env=environment).returncode, 0)
        self.assertIn("only one voter", run_raftd("doctor", env=environment).stdout)


class FixtureTest(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(mock.patch.object(tempfile, "tempdir", str(self.folder)))
        path = os.path.dirname(os.path.abspath(RAFTD)) + os.pathsep + os.environ["PATH"]
        self.enterContext(mock.patch.dict(os.environ, PATH=path, RAFTD_LOG_LEVEL="error"))  # The node must not inherit that level.
        names = {}
        exec(FIXTURE, names)
        self.raftd_node = names["raftd_node"]

    def ask(self, url, *request):
        with closing(Client(int(url.rpartition(":")[2]))) as client:
            return client.ask(*request)

    def test_several_nodes_run_at_once_and_leave_nothing(self):
        with ExitStack() as stack, ThreadPoolExecutor(4) as pool:
            urls = list(pool.map(lambda _: stack.enter_context(self.raftd_node()), range(4)))
            for url in urls:
                self.assertEqual(self.ask(url, "GET", "/readyz").status, 200)
                added = self.ask(url, "POST", "/v1/propose", json.dumps({"op": "add", "key": "visits", "by": 1}))
                self.assertEqual(added.json()["result"], {"value": 1})
        self.assertEqual(list(self.folder.iterdir()), [])
        for url in urls:
            self.assertRaises(ConnectionRefusedError, self.ask, url, "GET", "/readyz")

    def test_options_reach_the_node(self):
        url = self.enterContext(self.raftd_node("--machine", "register"))
        self.assertEqual(self.ask(url, "GET", "/v1/status").json()["machine"], "register")

    def test_a_failed_start_raises_its_cause(self):
        with self.assertRaisesRegex(RuntimeError, "'misspelled' is not a state machine"):
            self.enterContext(self.raftd_node("--machine", "misspelled", timeout=3600))

    def test_the_wait_ends_if_the_node_stays_silent(self):
        with self.assertRaisesRegex(RuntimeError, "did not become ready"):
            self.enterContext(self.raftd_node("--log-level", "error", timeout=0.1))
        self.assertEqual(list(self.folder.iterdir()), [])


if __name__ == "__main__":
    unittest.main()
