"""Builds the packages of both clients, installs them outside the checkout, and runs the manual's examples with them."""

import json
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import unittest
import urllib.request
from pathlib import Path

from rig import Rig  # Also puts tests/cluster on the path.

import election
import manual
from applications import Banks
from harness import ClusterTest, free_ports, wait_for
from three_nodes import three_free_ports

ROOT = Path(__file__).resolve().parents[2]
VERSION = (ROOT / "VERSION").read_text().strip()
PYTHON_PAGE = "docs/python.md"
JAVASCRIPT_PAGE = "docs/javascript.md"
TUTORIAL = "docs/own-state-machine.md"
LICENSE = (ROOT / "LICENSE").read_text()
CANDIDATE = """
import raftd, sys, time
if sys.argv[1:]:
    lead(raftd.Client(), sys.argv[1], lambda lost: time.sleep(3600))
else:
    print(find_leader(raftd.Client()) or "", end="")
"""
COMMONJS = """
import { Client } from "raftd-client";
import { Machine } from "raftd-client/machine";
new Client().add("used").then((used) => console.log(100 - used, typeof new Machine("empty").run));
"""


def examples(language, page):
    """Returns a page's first example, and the later ones, which build on it."""
    first, *others = re.findall(rf"^```{language}\n(.*?)^```$", (ROOT / page).read_text(), re.MULTILINE | re.DOTALL)
    return first, others


class InstallTest(ClusterTest):
    def setUp(self):
        self.folder = Path(tempfile.mkdtemp(prefix="raftd-install-"))
        self.addCleanup(shutil.rmtree, self.folder)
        self.rig = Rig(1)
        self.addCleanup(self.rig.close)
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "MAKE", "GIT_", "RAFTD_"))}
        self.environment["RAFTD_URLS"] = self.rig.urls[0]

    def call(self, *command, status=0):
        result = subprocess.run(command, cwd=self.folder, env=self.environment, capture_output=True, text=True, timeout=150, check=False)
        self.assertEqual(result.returncode, status, f"{command}\n{result.stdout}{result.stderr}")
        return result.stdout + result.stderr

    def write(self, name, text):
        (self.folder / name).write_text(text)
        return name

    def make(self, *arguments, status=0):
        return self.call("make", "-C", ROOT, f"DIST={self.folder}/dist", *arguments, status=status)

    def check_ten_lines(self, interpreter, name, text):
        self.assertLessEqual(len(text.splitlines()), 10)
        output = self.call(interpreter, self.write(name, text))
        self.assertRegex(output, r"\A\{ ?'?workers'?: 8, '?debug'?: [Tt]rue ?\} 1\n0 (\d+)\n1 \1\n2 \1\n\Z")

    def check_bank(self, interpreter, language, suffix):
        bank, [test, *_] = examples(language, TUTORIAL)
        self.assertLessEqual(len(bank.splitlines()), 15)
        program = self.folder / self.write("bank" + suffix, bank)
        self.call(interpreter, self.write("bank_test" + suffix, test))
        cluster = self.cluster(extra=["--machine", f"exec:{interpreter} {program}"], environment={"PYTHONPATH": ""}).start()
        manual.check(self, manual.page(TUTORIAL, "A bank in fifteen lines"), cluster.nodes, 2)
        node = cluster.nodes[0]
        suggested = node.status()["accepts"]["operations"]
        self.assertEqual((node.propose(suggested["commands"][0]).status, node.query(suggested["queries"][0]).status), (200, 200))

    def install_python(self, source):
        """Installs into a virtual environment that uses the system's pip and setuptools. Returns its interpreter."""
        self.call(sys.executable, "-m", "venv", "--without-pip", "--system-site-packages", "venv")
        python = self.folder / "venv/bin/python"
        self.call(python, "-m", "pip", "install", "--no-index", "--no-build-isolation", "--no-cache-dir", source)
        self.assertEqual([file.read_text() for file in self.folder.glob(f"venv/lib/**/raftd_client-{VERSION}.dist-info/**/LICENSE")], [LICENSE])
        self.check_ten_lines(python, "first.py", examples("python", PYTHON_PAGE)[0])
        return python

    def test_python_from_the_wheel(self):
        self.make("dist-python")
        python = self.install_python(f"dist/raftd_client-{VERSION}-py3-none-any.whl")
        others = "".join(examples("python", PYTHON_PAGE)[1])
        output = self.call(python, self.write("others.py", "import raftd\ndb = raftd.Client()\n" + others))
        self.assertEqual(output.splitlines(), re.findall(r"print\(.*\)  # (.*)", others))
        self.write("wrong.py", "import raftd\nraftd.Client().put('k', 1, ttl='1s')\n")
        errors = self.call("mypy", "--strict", "--no-error-summary", "--python-executable", python, "first.py", "others.py", "wrong.py", status=1)
        self.assertRegex(errors, r"\Awrong.py:2: .*ttl.*\n\Z")

        self.check_bank(python, "python", ".py")
        shutil.copytree(ROOT / "server/machine/examples/jobs", self.folder / "copy")
        self.assertRegex(self.call(python, "-m", "unittest", "discover", "copy"), "Ran [1-9]")
        self.call("mypy", "--strict", "--python-executable", python, "copy")

    def test_election_in_python(self) -> None:
        program = self.folder / self.write("candidate.py", examples("python", "docs/recipes.md")[0] + CANDIDATE)
        election.check(self, self.rig, [sys.executable, "-B", str(program)], {**self.environment, "PYTHONPATH": f"{ROOT}/api/python"})

    def test_python_from_a_git_url(self):
        shutil.copytree(ROOT / "api/python", self.folder / "clone/api/python")
        for command in (["init"], ["add", "."], ["commit", "--no-gpg-sign", "-m", "release"], ["tag", "--no-sign", f"v{VERSION}"]):
            self.call("git", "-C", "clone", "-c", "user.name=test", "-c", "user.email=test@example.invalid", *command)
        self.install_python(f"git+file://{self.folder}/clone@v{VERSION}#subdirectory=api/python")

    def install_javascript(self):
        self.make("dist-javascript")
        self.write("package.json", "{}")
        self.call("npm", "install", "--offline", "--no-audit", "--no-update-notifier", "--cache", "cache", f"./dist/raftd-client-{VERSION}.tgz")

    def test_javascript(self):
        self.install_javascript()
        package = self.folder / "node_modules/raftd-client"
        self.assertEqual((package / "LICENSE").read_text(), LICENSE)
        self.assertNotIn("dependencies", json.loads((package / "package.json").read_text()))
        first, others = examples("js", JAVASCRIPT_PAGE)
        self.check_ten_lines("node", "first.mjs", first)
        start = 'import { Client } from "raftd-client";\nconst db = new Client();\n'
        output = self.call("node", "--no-warnings", self.write("others.mjs", start + "".join(others) + "await db.close();\n"))
        self.assertEqual(output.splitlines(), re.findall(r"console\.log\(.*\); // (.*)", "".join(others)))
        self.write("wrong.mts", start + 'await db.put("k", 1, { ttl: 1 });\n')
        errors = self.call("tsc", "--strict", "--noUncheckedIndexedAccess", "--noEmit", "--skipDefaultLibCheck",
                           "--module", "node16", "--target", "es2022",
                           self.write("first.mts", first), self.write("others.mts", start + "".join(others)), "wrong.mts", status=2)
        self.assertEqual(re.findall(r"^(\S+)\((\d+),", errors, re.MULTILINE), [("wrong.mts", "3")], errors)
        self.check_bank("node", "js", ".mjs")
        self.check_commonjs()
        self.check_auction()

    def test_typescript_runs_and_reloads_with_the_line_of_the_manual(self):
        clone, self.folder = self.folder / "clone", self.folder / "bank"
        for folder in clone, self.folder:
            folder.mkdir()
        self.install_javascript()
        self.call("npm", "install", "--no-audit", "--no-update-notifier", "tsx@4.19.2")
        bank = examples("js", TUTORIAL)[0].replace("const bank =", "const bank: Service =")
        self.write("bank.ts", bank)
        port = three_free_ports()
        recipe = f'"{ROOT}/server/make/three-nodes" "{os.environ["RAFTD"]}" {port} "$$MACHINE" $(RELOAD)'
        (clone / "Makefile").write_text(f"cluster:\n\t@exec {recipe}\n")  # Builds nothing.
        [line] = re.findall("^make cluster .*tsx.*", (ROOT / "docs/machine-libraries.md").read_text(), re.MULTILINE)
        terminal = clone / "terminal"
        with subprocess.Popen(f"exec {line} >terminal", shell=True, cwd=clone, env=self.environment) as make:
            try:
                wait_for(lambda: "3 of 3 nodes" in terminal.read_text(), "the cluster runs")
                self.write("bank.ts", bank.replace('"deposit"', '"pay_in"'))
                wait_for(lambda: "The new code is live" in terminal.read_text(), "the edit is live")
                command = b'{"op":"pay_in","to":"ann","amount":5}'
                with urllib.request.urlopen(f"http://127.0.0.1:{port}/v1/propose", command) as response:
                    self.assertEqual(json.load(response)["result"], 5)
            finally:
                make.terminate()

    def copy_auction(self, name):
        return shutil.copytree(ROOT / "server/machine/examples/auction", self.folder / name, ignore=shutil.ignore_patterns("node_modules"))

    def check_auction(self):
        self.copy_auction("auction")
        self.assertRegex(self.call("node", "auction/auction.test.mjs"), "pass [1-9]")
        self.call("tsc", "--strict", "--allowJs", "--checkJs", "--noEmit", "--skipDefaultLibCheck", "--module", "node16", "--target", "es2022",
                  "auction/auction.mjs", "auction/page.mjs")

    def test_one_script_starts_and_stops_the_auction(self):
        app = self.copy_auction("my auction")
        for name in ("api", "server"):
            (self.folder / name).symlink_to(ROOT / name)
        self.write("Makefile", f'all:\ncluster:\n\t@server/make/three-nodes "{os.environ["RAFTD"]}" $(PORT) "$$MACHINE"\n')  # Builds nothing.
        ports = free_ports(30)
        port = next(port for port in ports if port % 10 == 0 and {port + 1, port + 2, port + 3} <= set(ports))
        self.write(".env", f"RAFTD_PORT_PREFIX={port // 10}\n")
        origin = f"http://localhost:{port}"
        with subprocess.Popen([app / "start.sh"], cwd=self.folder, env=self.environment, stdout=subprocess.PIPE, text=True) as script:
            try:
                awaited = {"The auction's page", "Logs:"}
                while awaited:
                    line = script.stdout.readline()
                    self.assertTrue(line, f"the script has ended before {awaited}")
                    awaited = {text for text in awaited if text not in line}
                with urllib.request.urlopen(f"http://127.0.0.1:{port}/urls") as response:
                    urls = response.read().decode().split(",")
                self.assertEqual(len(urls), 3)
                for url in urls:
                    with urllib.request.urlopen(urllib.request.Request(url + "/v1/query", b'{"op":"show"}', {"Origin": origin})) as response:
                        self.assertEqual(json.load(response)["result"], [])
            finally:
                script.terminate()
                script.communicate(timeout=60)
        for offset in range(4):
            self.assertRaises(ConnectionRefusedError, socket.create_connection, ("127.0.0.1", port + offset))

    def check_commonjs(self):
        """Requires the package without Node's support for ES modules, which Jest lacks. With that support, there is only one copy."""
        self.call("tsc", "--strict", "--skipDefaultLibCheck", "--module", "node16", "--target", "es2022", self.write("common.cts", COMMONJS))
        self.assertEqual(self.call("node", "--no-require-module", "common.cjs"), "99 function\n")
        same = 'import("raftd-client").then(({ Conflict }) => console.log(Conflict === require("raftd-client").Conflict))'
        self.assertEqual(self.call("node", "-e", same), "true\n")

    def test_transfers_in_fastapi_and_express_keep_their_total(self):
        self.make("dist-python")
        python = self.install_python(f"dist/raftd_client-{VERSION}-py3-none-any.whl")
        self.install_javascript()
        banks = Banks(self, self.folder, python, self.environment)
        banks.check_transfers()
        banks.check_registrations()

    def test_no_package_is_built_with_another_version(self):
        errors = self.make("-k", "dist-clients", "VERSION=9.9.9", f"BUILD={self.folder}/build", status=2)
        self.assertEqual(errors.count("the version must be 9.9.9"), 3)


if __name__ == "__main__":
    unittest.main()
