"""Checks the manual against the program: the output of its examples, and figures that stand in two places."""

import json
import os
import re
import signal
import subprocess
import tempfile
import unittest

import manual
from credentials import bearer, put_tokens
from harness import ROOT, ClusterTest
from raftctl import RAFTCTL, url


def read(*path):
    with open(os.path.join(ROOT, *path), encoding="utf-8") as file:
        return file.read()


class ManualTest(unittest.TestCase):
    def test_readme_figures_match_the_performance_page(self):
        ratio = r"[\d.]+(?: to [\d.]+)?"
        page = manual.page("docs/performance.md")
        shown = re.findall(rf"^\| [^|]+ \| ({ratio}) \|$", manual.page("README.md", "Figures"), re.MULTILINE)
        measured = dict(re.findall(rf"^\| ([^|]+) \|.*\| ({ratio}) \|$", page, re.MULTILINE))
        large = sorted(" to ".join(value for row, value in measured.items() if "64 KB" in row).split(" to "), key=float)
        event = re.search(rf"^\| an event at a follower \|[^|]+\|[^|]+\| ({ratio}) \|", page, re.MULTILINE)[1]
        self.assertEqual(shown, [measured["`Put` a second, 64 connections"],
                                 measured["`Range` of one key a second, 64 connections"], f"{large[0]} to {large[-1]}",
                                 measured["ConfigMaps created a second through kube-apiserver 1.34"], event])

    def test_readme_quotes_the_tested_example_of_each_language(self):
        rows = re.findall(r"^\| \[\w+\]\((\S+)\) \| `(.+)` \| `(.+)` \|$", manual.page("README.md", "Call it from your language"), re.MULTILINE)
        self.assertEqual(len(rows), 4)
        for page, *calls in rows:
            for call in calls:
                self.assertRegex(manual.page(page), r"(?s)" + r".*".join(re.escape(part.strip()) for part in call.split("...")))

    def test_the_sum_of_the_memory_table_is_right(self):
        parts = manual.memory_mib()
        self.assertEqual(len(parts), 6)
        self.assertIn(f"The sum is {sum(parts.values()) / 1024:.1f} GiB by default", manual.page("docs/limits.md", "Memory"))

    def test_c_client_example_matches_its_header(self):
        shown = re.search(r"^```c\n(.*?)^```$", manual.page("docs/clients.md"), re.MULTILINE | re.DOTALL)[1]
        self.assertIn("".join(f" *     {line}\n" for line in shown.splitlines()), read("api", "client", "raftclient.h"))


class ExamplesTest(ClusterTest):
    def check(self, text, min_count):
        manual.check(self, text, self.cluster().start().nodes, min_count)

    def test_readme(self):
        self.check(manual.page("README.md").partition("\n## ")[0], 4)

    def test_readme_reverts_a_key_and_creates_a_token(self):
        admin = "Jx8QfN6tM3yHvR0o"
        node = self.cluster(1, tokens=f"admin {admin} ops\npeer c4TnR8vYq2LdX6hW\n", token=admin).start().nodes[0]
        environment = {"PATH": os.path.dirname(RAFTCTL), "RAFTCTL_TOKEN": admin, "RAFTCTL_ENDPOINTS": url(node)}

        def run(command):
            return subprocess.check_output(command.removeprefix("build/").split(), env=environment, text=True, stderr=subprocess.DEVNULL)

        text = manual.page("README.md", "See who changed a key, and undo it")
        put, history, revert, create = re.findall(r"^(?:build/)?raftctl .*", text, re.MULTILINE)
        run("raftctl put app/color blue")
        printed = run(put) + run(history)
        index = printed.splitlines()[1].split()[0]
        printed += run(re.sub(r"\d+$", index, revert))
        shown = "".join(re.findall(r"^# (.*\n)", text, re.MULTILINE))
        self.assertEqual(*(re.sub(r"(?m)^\d+ +\S+Z +(-|ops) ", "", lines) for lines in (printed, shown)))
        self.assertEqual(run("raftctl get app/color"), "blue\n")
        environment["RAFTCTL_TOKEN"] = run(create).strip()
        run(put)
        self.assertEqual(run(history).split()[2], "shop")

    def test_keys(self):
        self.check(manual.page("docs/keys.md"), 10)

    def test_history(self) -> None:
        self.check(manual.page("docs/history.md"), 7)

    def test_http(self):
        self.check(manual.page("docs/http-api.md") + manual.page("docs/errors.md"), 3)

    def test_clients(self):
        self.check(manual.page("docs/clients.md"), 7)

    def test_a_retry_needs_the_same_bytes(self) -> None:
        node = self.cluster(1).start().nodes[0]

        def send(body: str) -> dict[str, object]:
            command = ["curl", "-sS", "-H", "Idempotency-Key: visit", "-d", body, f"http://127.0.0.1:{node.port}/v1/propose"]
            return dict(json.loads(subprocess.check_output(command)))

        body = '{"op":"add","key":"visits","by":1}'
        self.assertEqual(send(body)["result"], {"value": 1})
        for other in '{"by":1,"key":"visits","op":"add"}', body.replace(",", ", "):
            self.assertEqual(send(other)["code"], "key_reused")
        self.assertEqual(send(body)["result"], {"value": 1})

    def test_hashmap(self):
        self.check(manual.page("docs/state-machines.md", "hashmap"), 4)

    def test_recipes(self):
        self.check(manual.page("docs/recipes.md"), 10)

    def run_in_background(self, command, nodes):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        for number, node in enumerate(nodes, 1):
            command = command.replace(f":800{number}/", f":{node.port}/")
        process = subprocess.Popen(["sh", "-c", command], cwd=folder.name, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True,
                                   start_new_session=True)
        self.addCleanup(process.stdout.close)
        self.addCleanup(process.wait)
        self.addCleanup(os.killpg, process.pid, signal.SIGKILL)
        return process

    def test_loops_print_each_new_result_on_a_line(self):
        cluster = self.cluster().start()
        nodes = cluster.nodes
        for name, key, shown in (("docs/recipes.md", "config/web", "{}\n"), ("docs/watch.md", "services/web", '"value":{}}}')):
            loop = re.search(r"^(query=.*\n)?while :; do.*?^done$", manual.page(name), re.MULTILINE | re.DOTALL)[0]
            nodes[1].propose({"op": "put", "key": key, "value": 1})
            follower = self.run_in_background(loop, nodes)
            self.assertIn(shown.format(1), follower.stdout.readline())
            nodes[2].propose({"op": "put", "key": key, "value": 2})
            self.assertIn(shown.format(2), follower.stdout.readline())
            nodes[0].kill()
            nodes[0].start()
            cluster.wait_ready()
            nodes[2].propose({"op": "put", "key": key, "value": 3})
            while shown.format(3) not in (line := follower.stdout.readline()):
                self.assertNotEqual(line, "", "it goes on")

    def test_stream_output_matches_the_manual(self):
        def normalize(line):  # Masks the values that differ between clusters.
            line = re.sub(r"^id: [0-9a-f]{16}-\d+-\d+-", "id: POSITION-", line.strip())
            return re.sub(r'(^id: |"(?:index|term|modified)":)[1-9]\d*', r"\1N", re.sub(r"-[0-9a-f]{8}$", "-CLUSTER", line.strip()))
        nodes = self.cluster().start().nodes
        nodes[0].ask("POST", "/v1/propose", '{"op":"set","key":"greeting","value":"hello"}')
        examples = re.findall(r"^```sh\n(curl -N .*)\n```\n\n((?:    .*\n|\n)+)", manual.page("docs/watch.md"), re.MULTILINE)
        self.assertEqual(len(examples), 3)
        for command, shown in examples:
            stream = self.run_in_background(command, nodes)
            for line in shown.rstrip().splitlines():
                self.assertEqual(normalize(stream.stdout.readline()), normalize(line))

    def test_tokens(self):
        text = manual.page("docs/access.md")
        cluster = self.cluster()
        path = os.path.join(cluster.directory, "tokens")
        put_tokens(path, re.search(r"^```\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)[1])
        for node in cluster.nodes:
            node.arguments += ["--token-file", path]
            node.headers = bearer(re.search(r"^admin +(\w+)", text, re.MULTILINE)[1])
        manual.check(self, text, cluster.start().nodes, 1)


if __name__ == "__main__":
    unittest.main()
