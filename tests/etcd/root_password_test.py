"""ETCD_ROOT_PASSWORD, with the scripts of the image but without a container."""

import json
import os
import pathlib
import tempfile
import unittest

from switching import ALL, PASSWORD, TOKEN, Installation, call, log_in, put, run
from harness import RAFTD, wait_for
from node_logs import LoggedTest

SCRIPTS = pathlib.Path(__file__).resolve().parents[2] / "server/package/image"
SILENT_MEMBER = """#!/usr/bin/env python3
import os, signal, socket, sys
signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
listener = socket.create_server(("127.0.0.2", 0))
with open(sys.argv[sys.argv.index("--data-dir") + 1] + "/lock", "w") as lock:
    print(f"http://127.0.0.2:{listener.getsockname()[1]}", file=lock)
connection, _ = listener.accept()
print("got a request", file=sys.stderr, flush=True)
while connection.recv(1024):
    pass
"""


class RootPasswordTest(LoggedTest):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="raftd-root-")))
        for name in "raftd", "etcd":
            (self.directory / name).symlink_to(os.path.abspath(RAFTD))
        for source, name in ("etcd.sh", "entry"), ("root-password.sh", "root-password"):
            text = (SCRIPTS / source).read_text().replace("/usr/bin", str(self.directory)).replace("/usr/libexec/raftd", str(self.directory))
            os.chmod(self.write(name, text), 0o700)

    def write(self, name, text):
        (self.directory / name).write_text(text)
        return str(self.directory / name)

    def create_nodes(self, count=1):
        installation = Installation(str(self.directory), count)
        for node, options in zip(installation.nodes, installation.options):
            node.program, node.arguments, node.environment = str(self.directory / "entry"), options, {"ETCD_ROOT_PASSWORD": PASSWORD}
            options += ["--bcrypt-cost", "4"]
            self.addCleanup(lambda node=node: node.process and node.stop())
        return installation.nodes

    def assert_protected(self, node, password=PASSWORD):
        first = wait_for(lambda: node.ask("POST", "/v3/kv/range", json.dumps({**ALL, "serializable": True}), {}), "the port opens", 90)
        self.assertNotEqual(first.status, 200)
        login = json.dumps({"name": "root", "password": password})
        wait_for(lambda: node.ask("POST", "/v3/auth/authenticate", login, {}).status == 200, "root logs in")
        run(RAFTD, "health", f"http://127.0.0.1:{node.port}")
        self.assertNotIn(password, node.log())

    def test_three_members_open_their_ports_only_with_authentication(self):
        nodes = self.create_nodes(3)
        first = nodes[0].start()
        wait_for(lambda: "listening on" in first.log(), "the first member waits for the others")
        self.assertRaises(ConnectionRefusedError, first.ready)
        self.assertEqual(first.stop(), 0)
        for node in nodes:
            node.start()
        for node in nodes:
            self.assert_protected(node)
        for node in nodes:
            node.kill()
        first.start()
        wait_for(lambda: first.ask("GET", "/livez").status == 200, "a later start needs no majority")

    def test_existing_data_is_protected_and_a_changed_password_stays(self):
        node, = self.create_nodes()
        node.environment = {}
        wait_for(node.start().ready, "it serves without a password")
        put(node, "key")
        call(node, "/auth/user/add", {"name": "root", "password": "old"})
        node.stop()
        node.environment = {"ETCD_ROOT_PASSWORD_FILE": self.write("password", PASSWORD + "\n")}
        self.assert_protected(node.start())
        self.assertEqual(call(log_in(node), "/kv/range", ALL)["count"], "1")
        call(node, "/auth/user/changepw", {"name": "root", "password": "second secret"})
        node.kill()
        self.assert_protected(node.start(), "second secret")

    def test_configuration_file(self):
        node, = self.create_nodes()
        lines = "\n".join(f"{flag[2:]}: {value}" for flag, value in zip(node.arguments[::2], node.arguments[1::2]))
        node.arguments = []
        node.environment["ETCD_CONFIG_FILE"] = self.write("etcd.yaml", f"---\n{lines}\nlisten-client-http-urls: http://127.0.0.3:0\n...")
        self.assert_protected(node.start())
        self.assertEqual(node.log().count("serving clients on"), 1 + 2)

    def test_token_file_replaces_the_password(self):
        node, = self.create_nodes()
        node.environment["RAFTD_TOKEN_FILE"] = self.write("tokens", f"admin {TOKEN} root\n")
        self.assert_protected(node.start(), TOKEN)

    def test_a_stop_interrupts_a_request_that_gets_no_response(self):
        node, = self.create_nodes()
        (self.directory / "raftd").unlink()
        os.chmod(self.write("raftd", SILENT_MEMBER), 0o700)
        node.start()
        wait_for(lambda: "got a request" in node.log(), "the script waits for a response")
        self.assertEqual(node.stop(), 0)
        self.assertEqual(list(self.directory.rglob("root-password-applied")), [])

    def test_errors_stop_the_start(self):
        node, = self.create_nodes()
        node.arguments.append("--unknown")
        self.assertEqual(node.start().wait_exit(), 2)
        node.arguments.pop()
        for count, text in enumerate(["", "ü" * 37, "secret\r\n"], 1):
            node.environment = {"ETCD_ROOT_PASSWORD_FILE": self.write("password", text)}
            self.assertEqual(node.start().wait_exit(), 1)
            self.assertEqual(node.log().count("1 to 72 bytes"), count)


if __name__ == "__main__":
    unittest.main()
