"""The clients of api/examples: while leaders are killed, nothing is lost, nothing is applied twice, and a watch shows everything once, in order."""

import http.server
import json
import os
import select
import shutil
import socket
import subprocess
import tempfile
import threading
import time
import unittest

from client_test import COUNTER
from harness import ROOT, ClusterTest, free_ports, wait_for
from tokens_test import TOKENS, bearer, put_tokens

COMMANDS = 90
KILLS = 2
CRATES = "/usr/share/cargo/registry"  # Of Debian's librust-ureq-dev.
EXAMPLES = os.path.join(ROOT, "api", "examples")
JVM_FLAGS = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]  # These programs end before the optimizing compiler pays off.
HAS_TOOLS = {"raft.sh": shutil.which("curl"), "raft.py": True, "raft.mjs": shutil.which("node"), "raft.go": shutil.which("go"),
             "Raft.java": shutil.which("javac"), "raft.rs": shutil.which("cargo") and os.path.isdir(CRATES),
             "Raft.cs": shutil.which("mcs") and shutil.which("mono")}
# The arguments and the input of each call. The large command does not fit into the buffers of a connection.
FROZEN_CALLS = {"propose": (["propose"], "1\n"), "large propose": (["propose"], "1" + " " * 1_000_000 + "\n"), "query": (["query"], "null\n"),
                "follow": (["follow", "null"], ""), "watch": (["watch", "1"], "")}
# Calls the example's Main and exits without Mono's shutdown, which can fail an assertion while it aborts the I/O thread.
MONO_ENTRY = """
using System.Reflection;
static class Entry {
    [System.Runtime.InteropServices.DllImport("libc")]
    static extern void _exit(int code);
    static void Main(string[] arguments) {
        var main = typeof(Raft).GetMethod("Main", BindingFlags.Static | BindingFlags.NonPublic);
        _exit((int)main.Invoke(null, new object[] { arguments }));
    }
}
"""


class FreezingNode:
    """Stands in for a node that freezes after the first bytes of each response."""

    def __init__(self, head):
        self.head = head.encode()
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)  # As on Ethernet. On loopback, buffers would hold megabytes.
        self.listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
        self.port = self.listener.getsockname()[1]
        self.connections = []
        self.thread = threading.Thread(target=self.serve)
        self.thread.start()

    def serve(self):
        while True:
            try:
                connection, _ = self.listener.accept()
            except OSError:  # The listener was shut down.
                return
            self.connections.append(connection)
            connection.recv(65536)
            connection.sendall(self.head)

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.thread.join()
        for each in [self.listener, *self.connections]:
            each.close()


class ForgetfulNode(http.server.BaseHTTPRequestHandler):
    """Stands in for a node that loses a write's outcome, and has dropped its idempotency key a second later."""

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.server.ages.append(int(self.headers.get("Raft-Retry-Age", 0)))
        body = json.dumps({"code": "retry_too_late" if self.server.ages[-1] >= 1000 else "timeout"}).encode()
        self.send_response(504 if len(self.server.ages) <= 2 else 400)
        self.send_header("Retry-After", "1")
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class ScriptsTest(ClusterTest):
    commands = {}  # By the client's name. Each is built once.

    def begin(self, name):
        cluster = self.cluster(extra=["--machine", COUNTER])
        path = os.path.join(cluster.directory, "tokens")
        put_tokens(path, TOKENS)
        for node in cluster.nodes:
            node.arguments += ["--token-file", path]
            node.headers = bearer("r-1-0123456789ab")
        self.command = self.get_command(name)
        self.urls = " ".join(f"http://127.0.0.1:{node.port}" for node in cluster.nodes)
        return cluster.start()

    def build(self, *command, **options):
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=600, check=False, **options)
        self.assertEqual(done.returncode, 0, done.stdout)

    def get_command(self, name):
        if name not in self.commands:
            self.commands[name] = self.prepare(name)
        return self.commands[name]

    def prepare(self, name):
        """What runs the client; those that are compiled are built first."""
        path, folder = os.path.join(EXAMPLES, name), self.folder()
        program = os.path.join(folder, "raft")
        if name.endswith(".go"):
            self.build("go", "build", "-ldflags=-s -w", "-o", program, path,
                       env={**os.environ, "GO111MODULE": "off", "GOCACHE": os.path.join(folder, "cache")})
            return [program]
        if name.endswith(".java"):
            self.build("javac", *(f"-J{flag}" for flag in JVM_FLAGS), "-Xlint:all", "-Werror", "-d", folder, path)
            return ["java", *JVM_FLAGS, "-cp", folder, "Raft"]
        if name.endswith(".rs"):
            # Without TLS the packages are built in seconds.
            with open(os.path.join(folder, "Cargo.toml"), "w", encoding="utf-8") as file:
                file.write(f'''[package]\nname = "raft"\nversion = "0.0.0"\nedition = "2021"\n[[bin]]\nname = "raft"\npath = "{path}"\n
[profile.dev]\ndebug = false\nincremental = false\ncodegen-units = 1\n
[dependencies]\nureq = {{ version = "2", default-features = false }}\n''')
            self.build("cargo", "build", "--offline", "--config", "source.crates-io.replace-with='debian'", "--config",
                       f"source.debian.directory='{CRATES}'", cwd=folder, env={**os.environ, "GLIBC_TUNABLES": "glibc.malloc.hugetlb=1"})
            return [os.path.join(folder, "target", "debug", "raft")]
        if name.endswith(".cs"):
            with open(f"{program}.cs", "w", encoding="utf-8") as file:
                file.write(MONO_ENTRY)
            self.build("mcs", "-r:System.Net.Http.dll", "-main:Entry", f"-out:{program}.exe", path, f"{program}.cs")
            return ["mono", f"{program}.exe"]
        return [{"sh": "bash", "py": "python3", "mjs": "node"}[name.rsplit(".", 1)[1]], path]

    def folder(self):
        folder = tempfile.mkdtemp(prefix="raftd-client-")
        self.addClassCleanup(shutil.rmtree, folder)
        return folder

    def start(self, *arguments, token="w-1-0123456789ab", **options):
        process = subprocess.Popen([*self.command, *arguments], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                   env={**os.environ, "RAFTD_URLS": self.urls, "RAFTD_TOKEN": token, "no_proxy": "127.0.0.1"}, start_new_session=True, **options)
        self.addCleanup(lambda: process.poll() is None and os.killpg(process.pid, 9))
        return process

    def ask(self, what, lines, **options):
        process = self.start(what, **options)
        out, error = process.communicate(lines, timeout=120)
        answers = [json.loads(line) for line in out.splitlines()]
        # Some print the whole answer, the others take the result out of it.
        return process.returncode, [answer["result"] if isinstance(answer, dict) else answer for answer in answers], error

    def check(self, name):
        cluster = self.begin(name)
        watcher, seen = self.start("watch", "1"), []
        reader = threading.Thread(target=lambda: seen.extend(json.loads(line) for line in watcher.stdout), daemon=True)
        reader.start()
        follower, results_seen = self.start("follow", "null"), []
        follower_reader = threading.Thread(target=lambda: results_seen.extend(json.loads(line) for line in follower.stdout), daemon=True)
        follower_reader.start()

        def sum_at(node):
            return node.query(None, "?consistency=stale").json()["result"]

        def kill_leaders():
            for kill in range(1, KILLS + 1):
                wait_for(lambda kill=kill: max(sum_at(node) for node in cluster.nodes) >= kill * COMMANDS // (KILLS + 2), "it proposes")
                leader = cluster.leader()
                leader.kill()
                wait_for(lambda leader=leader: any(node.status()["role"] == "leader" for node in cluster.nodes if node is not leader), "another leads")
                leader.start()
                cluster.wait_ready()
        killer = threading.Thread(target=kill_leaders)
        killer.start()
        code, results, error = self.ask("propose", "1\n" * COMMANDS)
        killer.join()
        self.assertEqual((code, error), (0, ""))
        self.assertEqual(results, list(range(1, COMMANDS + 1)), "each result is the sum: none is missing, none comes twice")
        self.assertEqual(self.ask("query", "null\n\nnull"), (0, [COMMANDS, COMMANDS], ""))
        wait_for(lambda: len(seen) >= COMMANDS, "the watch has seen all")
        wait_for(lambda: results_seen and results_seen[-1]["result"] == COMMANDS, "who follows the sum has the last one")
        for process, thread in ((watcher, reader), (follower, follower_reader)):
            self.assertEqual(process.poll(), None)
            os.killpg(process.pid, 9)
            thread.join()
            process.communicate()
        self.assertEqual([event["result"] for event in results_seen], sorted({event["result"] for event in results_seen}), "none is older than the one before")
        told = cluster.nodes[0].committed()
        # A retry of what had been applied is an entry too, under the same key; the watch shows it as it is.
        self.assertEqual([event["index"] for event in seen], [entry["index"] for entry in told if entry["type"] == "command"][:len(seen)])
        self.assertEqual(len({event["idempotency_key"] for event in seen}), COMMANDS)
        # What is refused ends it, and is not tried again and again.
        code, results, error = self.ask("propose", '1\n"no number"\n1\n')
        self.assertEqual(code, 1)
        self.assertEqual(results, [COMMANDS + 1])
        self.assertIn("invalid_command", error)
        code, _, error = self.ask("propose", "1\n", token="r-1-0123456789ab")
        self.assertEqual(code, 1)
        self.assertIn("forbidden", error)
        for wrong in ("prepose", "follow"):
            code, _, error = self.ask(wrong, "1\n")
            self.assertEqual(code, 2, wrong)
            self.assertIn("usage: ", error)
        refused = self.start("follow", '"no query"')
        self.assertIn("invalid_command", refused.communicate(timeout=60)[1])
        self.assertEqual(refused.returncode, 1)
        refused = self.start("watch", token="nobody")
        self.assertNotEqual(refused.wait(timeout=60), 0)
        refused.communicate()
        # In another cluster the same indexes are of other commands.
        misled = self.start("watch", "1")
        self.assertIn('"index"', misled.stdout.readline())
        for node in cluster.nodes:
            node.kill()
            shutil.rmtree(node.directory)
        cluster.start()
        _, error = misled.communicate(timeout=60)
        self.assertNotEqual(misled.returncode, 0)
        self.assertIn("wrong_cluster", error)

    def start_behind(self, ports, node, call):
        """Starts a call that tries `ports` first. Returns the process."""
        self.urls = " ".join(f"http://127.0.0.1:{port}" for port in (*ports, node.port))
        arguments, line = FROZEN_CALLS[call]
        process = self.start(*arguments)
        self.addCleanup(process.stdout.close)
        self.addCleanup(process.stderr.close)
        with process.stdin:
            process.stdin.write(line)
        return process

    def start_freezing_node(self, status, node, length=100):
        freezing = FreezingNode(f"HTTP/1.1 {status}\r\nRaft-Cluster: {node.status()['cluster_id']}\r\nContent-Length: {length}\r\n\r\n{{}}")
        self.addCleanup(freezing.close)
        return freezing.port

    def test_each_call_of_each_client_leaves_a_frozen_node(self):
        """All run at once, because a stream leaves a node only after 30 s of silence."""
        node, frozen = (self.cluster(1, extra=["--machine", COUNTER]).start().nodes[0] for _ in range(2))
        self.assertEqual(node.propose(1).status, 200)
        frozen.freeze()
        self.addCleanup(frozen.thaw)
        ports = {status: [self.start_freezing_node(status, node)] for status in ("200 OK", "410 Gone", "503 No leader")}
        ports["no response"] = [frozen.port]
        ports["a whole 503"] = [self.start_freezing_node("503 No leader", node, length=2)] * 2  # The second attempt may reuse the connection.
        cases = [("no response", call) for call in ("propose", "query", "follow", "watch")]
        cases += [("200 OK", "propose"), ("200 OK", "follow"), ("503 No leader", "propose"), ("503 No leader", "follow")]
        cases += [("410 Gone", "watch"), ("200 OK", "large propose"), ("a whole 503", "propose")]

        commands = {name: self.get_command(name) for name in HAS_TOOLS if HAS_TOOLS[name]}
        processes = {}
        for name, command in commands.items():
            self.command = command
            processes.update({(name, head, call): self.start_behind(ports[head], node, call) for head, call in cases})
        deadline = time.monotonic() + 120
        for (name, head, call), process in processes.items():
            with self.subTest(client=name, frozen_after=head, call=call):
                self.assertTrue(select.select([process.stdout], [], [], max(0, deadline - time.monotonic()))[0], "it still waits")
                if head != "410 Gone":  # After a rejection, it may also exit.
                    self.assertRegex(process.stdout.readline(), r'^\d+$|"index"')
            if process.poll() is None:
                os.killpg(process.pid, 9)
            process.wait()

    def test_each_client_takes_urls_with_commas_and_spaces(self):
        node = self.cluster(1, extra=["--machine", COUNTER]).start().nodes[0]
        self.assertEqual(node.propose(7).status, 200)
        dead, live = (f"http://127.0.0.1:{port}" for port in (*free_ports(1), node.port))
        for name in filter(HAS_TOOLS.get, HAS_TOOLS):
            self.command = self.get_command(name)
            for urls in (f"{dead},{live}", f"{dead} {live}", f", {live},\t{dead},"):
                with self.subTest(client=name, urls=urls):
                    self.urls = urls
                    self.assertEqual(self.ask("query", "null\n"), (0, [7], ""))

    def test_each_client_states_the_age_of_a_retry_and_stops_if_it_is_too_late(self):
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), ForgetfulNode))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        self.urls = f"http://127.0.0.1:{server.server_port}"
        for name in filter(HAS_TOOLS.get, HAS_TOOLS):
            with self.subTest(client=name):
                self.command, server.ages = self.get_command(name), []
                code, _, error = self.ask("propose", "1\n")
                self.assertEqual(code, 3, (error, server.ages))
                self.assertIn("do not retry", error)

    def test_each_has_a_test(self):
        self.assertEqual(set(os.listdir(EXAMPLES)) - {"recipes"}, set(HAS_TOOLS))  # The tests of the manual run those.

    @unittest.skipUnless(HAS_TOOLS["raft.sh"], "there is no curl")
    def test_bash(self):
        self.check("raft.sh")

    def test_python(self):
        self.check("raft.py")

    @unittest.skipUnless(HAS_TOOLS["raft.mjs"], "there is no node")
    def test_javascript(self):
        self.check("raft.mjs")

    @unittest.skipUnless(HAS_TOOLS["raft.go"], "there is no go")
    def test_go(self):
        self.check("raft.go")

    @unittest.skipUnless(HAS_TOOLS["Raft.java"], "there is no javac")
    def test_java(self):
        self.check("Raft.java")

    @unittest.skipUnless(HAS_TOOLS["raft.rs"], "there is no cargo, or no librust-ureq-dev")
    def test_rust(self):
        self.check("raft.rs")

    @unittest.skipUnless(HAS_TOOLS["Raft.cs"], "there is no mono")
    def test_csharp(self):
        self.check("Raft.cs")


if __name__ == "__main__":
    unittest.main()
