"""Runs the guide "Manage configuration" from top to bottom, on a cluster with tokens."""

import os
import pathlib
import re
import subprocess
import unittest

import manual
from harness import DEADLINE, ClusterTest, wait_for
from raftctl import RAFTCTL, url

ADMIN = "Jx8QfN6tM3yHvR0o"
TOKENS = f"admin {ADMIN} ops\npeer c4TnR8vYq2LdX6hW\n"
TIME = r"\d{4}-\d\d-\d\dT[\d:.]+Z"
# Stand-ins for the guide's two programs. Each records its calls.
PROGRAMS = {"shop-server": 'echo "$WORKERS $REGION" >>starts; exec sleep 1000', "nginx": 'echo "$* $(cat shop.conf)" >>reloads'}


def normalize(lines):
    return [re.sub(rf"^\d+\s+{TIME}", "N", line).split() for line in lines]


class GuideTest(ClusterTest):
    def start(self):
        cluster = self.cluster(3, tokens=TOKENS, token=ADMIN).start()
        self.folder = pathlib.Path(cluster.directory, "repository")
        self.folder.mkdir()
        for name, script in PROGRAMS.items():
            (self.folder / name).write_text(f"#!/bin/sh\n{script}\n")
            (self.folder / name).chmod(0o755)
        self.environment = {"PATH": f"{self.folder}:{os.path.dirname(RAFTCTL)}:{os.environ['PATH']}", "RAFTCTL_TOKEN": ADMIN,
                            "RAFTCTL_ENDPOINTS": ",".join(map(url, cluster.nodes))}

    def run_script(self, script):
        result = subprocess.run(["sh", "-ec", script], env=self.environment, cwd=self.folder, stdin=subprocess.DEVNULL, capture_output=True,
                                text=True, timeout=DEADLINE, check=False, start_new_session=True)
        self.assertEqual(result.returncode, 0, (script, result.stderr))
        return result.stdout.splitlines()

    def start_script(self, script):
        process = subprocess.Popen(["sh", "-c", "exec " + script.replace("/etc/nginx/conf.d/", "")], env=self.environment, cwd=self.folder,
                                   stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True)
        self.addCleanup(process.wait)
        self.addCleanup(process.terminate)

    def wait_for_calls(self, name, expected):
        path = self.folder / name
        wait_for(lambda: path.exists() and path.read_text().splitlines() == expected, f"{name} has {expected}")

    def test_guide(self):
        self.start()
        blocks = re.findall(r"^```sh\n(.*?)^```$", manual.page("docs/configuration.md"), re.MULTILINE | re.DOTALL)
        indexes = {}  # Maps each index that the guide shows to that of this run.
        for block in blocks:
            if "--watch" in block:
                self.start_script(block)
                continue
            if "raftctl revert" in block:
                self.wait_for_calls("starts", ["0 eu-west-1"])
                self.wait_for_calls("reloads", ["-s reload limit_rate 2k;"])
            printed = self.run_script(re.sub(r"(?<=--before )\d+", lambda index: indexes[index[0]], block))
            shown = manual.list_shown_lines(block)
            if "raftctl history" in block:
                self.assertEqual(shown.pop(), "...")
                printed = printed[:len(shown)]
                indexes = {ours.split()[0]: real.split()[0] for ours, real in zip(shown, printed)}
            self.assertEqual(normalize(printed), normalize(shown), block)

        self.wait_for_calls("starts", ["0 eu-west-1", "8 eu-west-1"])
        self.wait_for_calls("reloads", ["-s reload limit_rate 2k;", "-s reload limit_rate 2m;"])
        # The first block has the files of the commit before the mistake.
        self.assertEqual(self.run_script(blocks[0] + manual.find_block(manual.page("docs/configuration.md"), "--dry-run")), [])


if __name__ == "__main__":
    unittest.main()
