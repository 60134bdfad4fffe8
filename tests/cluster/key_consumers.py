"""Runs raftctl exec and get --to in the background, in a folder of the test."""

import contextlib
import os
import pathlib
import signal
import subprocess
import tempfile
from collections.abc import Sequence
from typing import Any

from harness import DEADLINE, Cluster, ClusterTest, wait_for
from raftctl import DONE, RAFTCTL, url


def reset_signals() -> None:
    """Undoes what the tests inherit under nohup, or in the background of a script."""
    for number in (signal.SIGINT, signal.SIGQUIT, signal.SIGHUP):
        signal.signal(number, signal.SIG_DFL)


class ConsumerTest(ClusterTest):
    def begin(self, count: int = 1, machine: str = "hashmap", **options: Any) -> Cluster:
        cluster: Cluster = self.cluster(count, extra=["--machine", machine], **options).start()
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.environment = {"PATH": os.environ["PATH"], "RAFTCTL_ENDPOINTS": ",".join(url(node) for node in cluster.nodes)}
        return cluster

    def ctl(self, *arguments: str, code: int = DONE, given: bytes = b"", within: Sequence[str] = ()) -> subprocess.CompletedProcess[bytes]:
        ran = subprocess.run([*within, RAFTCTL, *arguments], input=given, capture_output=True, cwd=self.folder, env=self.environment,
                             timeout=2 * DEADLINE, check=False, start_new_session=True)
        self.assertEqual(ran.returncode, code, ran)
        return ran

    def put(self, key: str, value: str | bytes) -> None:
        self.ctl("put", key, "-", given=value.encode() if isinstance(value, str) else value)

    def launch(self, *arguments: str, within: Sequence[str] = (), **options: Any) -> subprocess.Popen[bytes]:
        """Starts raftctl in a session of its own. Its standard error goes to the file `log`, unless `options` redirect it."""
        with open(self.folder / "log", "ab") as log:
            process = subprocess.Popen([*within, RAFTCTL, *arguments], cwd=self.folder, env=self.environment, stdin=subprocess.DEVNULL,
                                       start_new_session=True, preexec_fn=reset_signals, **{"stderr": log, **options})
        self.addCleanup(self.end_group, process)
        return process

    @staticmethod
    def end_group(process: subprocess.Popen[bytes]) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()

    def read(self, name: str) -> str:
        return (self.folder / name).read_text("utf-8")

    def wait_file(self, name: str, text: str) -> None:
        wait_for(lambda: self.read(name) == text, f"{text[:100]!r} in {name}")

    def wait_log(self, text: str, count: int = 1) -> None:
        wait_for(lambda: self.read("log").count(text) >= count, f"{text!r} in the log")
