"""The script behind `make cluster`, ports for it, and a base class for its tests."""

import itertools
import os
import pathlib
import shlex
import signal
import subprocess
import tempfile

from harness import RAFTD, ROOT, free_ports
from node_logs import LoggedTest

SCRIPT = os.path.join(ROOT, "server", "make", "three-nodes")


def three_free_ports() -> int:
    """Returns the first of three consecutive free ports."""
    ports = free_ports(30)
    return next(port for port in ports if {port + 1, port + 2} <= set(ports))


def read_report(process: subprocess.Popen[str]) -> str:
    """Returns the script's output before the line that names the logs."""
    return "".join(itertools.takewhile(lambda line: not line.startswith("Logs:"), process.stdout))


class ScriptTest(LoggedTest):
    def setUp(self) -> None:
        self.folder = self.make_folder()
        self.find_logs_in(self.folder, "*/node?.log")

    def make_folder(self) -> str:
        return self.enterContext(tempfile.TemporaryDirectory(prefix="raftd-test-"))

    def start(self, *arguments: str, raftd: str = RAFTD) -> subprocess.Popen[str]:
        process = subprocess.Popen([SCRIPT, raftd, *arguments], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                   cwd=self.folder, preexec_fn=lambda: signal.signal(signal.SIGINT, signal.default_int_handler))  # Enables SIGINT.
        self.addCleanup(lambda: process.poll() is None and process.terminate())
        return process

    def write_stand_in(self, lines: str) -> str:
        """Returns the path of a shell script, for use in place of raftd."""
        path = pathlib.Path(self.make_folder(), "raftd")
        path.write_text(f"#!/bin/sh\n{lines}")
        path.chmod(0o755)
        return str(path)

    def write_patient_raftd(self) -> str:
        """Returns a raftd whose `health` fails once for each node, and then waits for it. So a slow start cannot exceed the script's limit."""
        return self.write_stand_in(f"""
            raftd={shlex.quote(RAFTD)} checked=$0.${{3##*:}}
            [ "$1" = health ] || exec "$raftd" "$@"
            [ -e "$checked" ] || {{ : >"$checked"; exit 1; }}
            for _ in $(seq 300); do
                "$raftd" "$@" && exit
                sleep 0.2
            done
            exit 1
        """)
