"""Installs the Go client outside the checkout as the manual describes, and runs the manual's examples with it."""

import os
import re
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from rig import Rig  # Also puts tests/cluster on the path.

import manual
from harness import DEADLINE, ROOT, wait_for
from node_logs import LoggedTest
from sample_machines import Sqlite

VERSION = Path(ROOT, "VERSION").read_text().strip()
HOST = "git.example.invalid"
WORKER = (manual.RECIPES / "worker.go").read_text()


def find_blocks(language, page="docs/go.md", heading=None):
    return re.findall(rf"^```{language}\n(.*?)^```$", manual.page(page, heading), re.MULTILINE | re.DOTALL)


def make_program(body: str, *imports: str) -> str:
    """Returns the manual's first example, with `body` in place of its calls."""
    first = find_blocks("go")[0]
    start = first[:first.index("\tdefer db.Close()\n")].replace('"fmt"', "\n".join(f'"{name}"' for name in ("fmt", *imports)))
    return f"{start}{body}}}\n"


class GoInstallTest(LoggedTest):
    def setUp(self):
        self.folder = Path(tempfile.mkdtemp(prefix="raftd-install-"))
        self.addCleanup(shutil.rmtree, self.folder)
        self.app = self.folder / "app"
        self.app.mkdir()
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith(("GIT_", "RAFTD_"))}
        self.environment.update(GOFLAGS="-race -modcacherw", GOPROXY="off", GOMODCACHE=f"{self.folder}/modules",
                                GIT_CONFIG_GLOBAL=f"{self.folder}/gitconfig")

    def call(self, script, folder=None):
        result = subprocess.run(["sh", "-ec", script], cwd=folder or self.app, env=self.environment, capture_output=True, text=True,
                                timeout=300, check=False)
        self.assertEqual(result.returncode, 0, f"{script}\n{result.stdout}{result.stderr}")
        return result.stdout

    def start_cluster(self, count, tokens=None, extra=()):
        rig = Rig(count, tokens=tokens, extra=extra)
        self.addCleanup(rig.close)
        self.environment["RAFTD_URLS"] = ",".join(rig.urls)
        return rig

    def build(self, program, installation=None):
        (self.app / "main.go").write_text(program)
        installation = installation or f"go mod edit -replace raftd={ROOT}/api/go && go mod tidy\n"
        self.call(f"go mod init app\n{installation}go vet\ngo build")

    def check_first_example(self, commands: str) -> None:
        """Checks that the commands install the client, and run the first example."""
        self.start_cluster(1)
        (self.app / "main.go").write_text(find_blocks("go")[0])
        self.assertRegex(self.call(commands), r"\A1 [1-9]\d*\n\Z")
        self.assertEqual(self.call("go vet && gofmt -d main.go"), "")

    def check_comments(self, blocks: list[str], *imports: str) -> list[str]:
        """Runs the blocks in order, and checks that they print their comments. Returns those."""
        self.build(make_program("".join(f"{{\n{block}}}\n" for block in blocks), *imports))
        printed = re.findall(r"fmt\.Print.*\) // (.*)", "".join(blocks))
        self.assertEqual(self.call("./app").splitlines(), printed)
        return printed

    def test_from_a_clone(self):
        self.check_first_example(find_blocks("sh")[0].replace("CLONE", ROOT))
        self.assertIn("missing ziphash", self.call("! go mod verify 2>&1"))

    def test_from_a_clone_under_a_name_that_verifies(self) -> None:
        [installation] = find_blocks("sh", "api/go/README.md")
        self.build(find_blocks("go")[0].replace('"raftd"', '"raftd.invalid/raftd"'), installation.replace("CLONE", ROOT))
        self.assertEqual(self.call("go mod verify"), "all modules verified\n")

    def test_from_a_git_url_with_the_tag_of_the_release(self):
        shutil.copytree(Path(ROOT, "api/go"), self.folder / "clone/api/go")
        [push] = re.findall(r"git push .*refs/tags/go-.*", Path(ROOT, ".github/workflows/release.yml").read_text())
        self.call(f"""git config --global url.file://{self.folder}/.insteadOf https://{HOST}/
                      git init --bare ../raftd.git && git init && git remote add origin ../raftd.git
                      git add . && git -c user.name=test -c user.email=test@example.invalid commit -m release
                      GITHUB_REF_NAME=v{VERSION} && {push}""", self.folder / "clone")
        installation = find_blocks("sh")[1].replace("HOST", HOST).replace("PATH", "raftd").replace("VERSION", VERSION)
        self.check_first_example(f"go mod init app\n{installation}go run .")
        commit = self.call("git rev-parse --short=12 HEAD", self.folder / "clone").strip()
        self.assertRegex(self.call("go list -m raftd"), f"{HOST}/raftd.git/api/go v.*-{commit}")
        self.assertIn("missing ziphash", self.call("! go mod verify 2>&1"))
        wrong_sum = "A" * 43 + "="
        self.assertIn("checksum mismatch", self.call(f"""sed -i '1s/h1:.*/h1:{wrong_sum}/' go.sum && go clean -modcache
                                                        ! GOPRIVATE={HOST} go build 2>&1"""))

    def test_later_examples_print_their_comments(self):
        self.start_cluster(1)
        self.assertGreater(len(self.check_comments(find_blocks("go")[1:], "errors", "time")), 5)

    @unittest.skipUnless(os.path.exists(Sqlite.argument), "the machine sqlite was left out")
    def test_blob_example_prints_its_comment(self) -> None:
        self.start_cluster(1, extra=["--machine", Sqlite.argument])
        self.assertEqual(len(self.check_comments(find_blocks("go", "docs/sqlite.md", "Store a blob"), "encoding/hex")), 1)

    def start_worker(self, name):
        """Returns the process, and a function that returns the fences under which it has used a number of threads."""
        log = self.folder / name
        with log.open("w") as file:
            process = subprocess.Popen([self.app / "app"], env=self.environment, stderr=file)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process, lambda threads: {int(fence) for fence in re.findall(rf"with {threads} threads under the fence (\d+)\n", log.read_text())}

    def test_worker_survives_the_death_of_the_leader(self):
        self.assertLess(len(WORKER[WORKER.index("func main"):].splitlines()), 30)
        self.build(WORKER)
        self.assertEqual(self.call("gofmt -d main.go"), "")
        rig = self.start_cluster(3)
        leader = rig.leader()
        self.environment["RAFTD_URLS"] = ",".join(rig.urls[leader:] + rig.urls[:leader])
        first, first_fences = self.start_worker("first")
        [fence] = wait_for(lambda: first_fences(1), "the first worker has the lock")
        _, second_fences = self.start_worker("second")

        rig.kill(leader)
        survivor = rig.nodes[rig.wait_new_leader(leader)]
        wait_for(lambda: survivor.propose({"op": "set", "key": "config/job", "value": {"threads": 8}}).status == 200, "a write succeeds")
        self.assertEqual(wait_for(lambda: first_fences(8), "the first worker has the new configuration"), {fence})
        self.assertEqual(second_fences(r"\d+"), set())

        first.send_signal(signal.SIGTERM)
        self.assertEqual(first.wait(DEADLINE), 0)
        self.assertGreater(min(wait_for(lambda: second_fences(8), "the second worker takes over")), fence)

    def test_worker_resumes_when_its_revoked_token_is_valid_again(self):
        self.build(WORKER)
        token = self.environment["RAFTD_TOKEN"] = "secret-token-of-the-worker"
        rig = self.start_cluster(1, [f"write {token}"])
        _, fences = self.start_worker("worker")
        wait_for(lambda: fences(1), "the worker has the lock")

        rig.set_tokens([])
        wait_for(lambda: "unauthorized" in (self.folder / "worker").read_text(), "the worker reports the rejection")
        # The worker could not release its lock. The deletion saves the wait for the expiry.
        for command in [{"op": "delete", "key": "locks/job"}, {"op": "set", "key": "config/job", "value": {"threads": 8}}]:
            wait_for(lambda: rig.nodes[0].propose(command).status == 200, "a write succeeds")
        rig.set_tokens([f"write {token}"])
        wait_for(lambda: fences(8), "the worker has the new configuration")


if __name__ == "__main__":
    unittest.main()
