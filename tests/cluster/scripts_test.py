"""The clients of api/examples: while leaders are killed, nothing is lost, nothing is applied twice, and a watch shows everything once, in order."""

import json
import os
import shutil
import subprocess
import tempfile
import threading
import unittest

from client_test import COUNTER
from harness import ROOT, ClusterTest, wait_for
from tokens_test import TOKENS, bearer, put_tokens

COMMANDS = 90
KILLS = 2
CRATES = "/usr/share/cargo/registry"  # Of Debian's librust-ureq-dev.
EXAMPLES = os.path.join(ROOT, "api", "examples")
JVM_FLAGS = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]  # These programs end before the optimizing compiler pays off.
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


class ScriptsTest(ClusterTest):
    def begin(self, name):
        cluster = self.cluster(extra=["--machine", COUNTER])
        path = os.path.join(cluster.directory, "tokens")
        put_tokens(path, TOKENS)
        for node in cluster.nodes:
            node.arguments += ["--token-file", path]
            node.headers = bearer("r-1")
        self.command = self.prepare(name)
        self.urls = " ".join(f"http://127.0.0.1:{node.port}" for node in cluster.nodes)
        return cluster.start()

    def build(self, *command, **options):
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=600, check=False, **options)
        self.assertEqual(done.returncode, 0, done.stdout)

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
        self.addCleanup(shutil.rmtree, folder)
        return folder

    def start(self, *arguments, token="w-1", **options):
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
        code, _, error = self.ask("propose", "1\n", token="r-1")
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

    def test_each_has_a_test(self):
        self.assertEqual(set(os.listdir(EXAMPLES)), {"raft.sh", "raft.py", "raft.mjs", "raft.go", "Raft.java", "raft.rs", "Raft.cs"})

    @unittest.skipUnless(shutil.which("curl"), "there is no curl")
    def test_bash(self):
        self.check("raft.sh")

    def test_python(self):
        self.check("raft.py")

    @unittest.skipUnless(shutil.which("node"), "there is no node")
    def test_javascript(self):
        self.check("raft.mjs")

    @unittest.skipUnless(shutil.which("go"), "there is no go")
    def test_go(self):
        self.check("raft.go")

    @unittest.skipUnless(shutil.which("javac"), "there is no javac")
    def test_java(self):
        self.check("Raft.java")

    @unittest.skipUnless(shutil.which("cargo") and os.path.isdir(CRATES), "there is no cargo, or no librust-ureq-dev")
    def test_rust(self):
        self.check("raft.rs")

    @unittest.skipUnless(shutil.which("mcs") and shutil.which("mono"), "there is no mono")
    def test_csharp(self):
        self.check("Raft.cs")


if __name__ == "__main__":
    unittest.main()
