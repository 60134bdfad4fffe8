"""Repeats a start that has failed as a dry run, which must fail in the same way. The harness does so for every test."""

import re
import subprocess
from collections.abc import Sequence
from typing import Any

# What a dry run cannot see, with the start's messages. "A dry run" in docs/options.md lists the same causes.
UNSEEN = {
    "the port or the data directory is taken, as it is beside a running node": "cannot listen on|is in use by another process",
    "the response of another node": "another member has restored an older file",
    "the state machine cannot load or replay the data": r"the log was applied by version|no checkpoint of that state can be loaded|"
                                                        r"cannot apply the entry|: the snapshot of index \d+ .*this version of the state machine",
    "whether the node may create a cluster, or has the wrong one": "run `raftd init|a cluster of its own. To enter|directory has other data|"
                                                                   "cluster has several members",
    "the disk is full, or fails": "No space left on device|made to fail: ",
}


def find_cause(output: str) -> str:
    """Returns the end of the last line, without its time and the step that has failed."""
    return re.split(r": |Z error ", output.strip().rpartition("\n")[2])[-1]


def check_dry_run(command: Sequence[Any], code: int, output: str, **options: Any) -> None:
    """`command` has exited with `code` after printing `output`. `options` are its arguments for subprocess.run."""
    if code not in (1, 2) or ", listening on " in output:
        return
    dry_run = subprocess.run([*command, "--dry-run"], stdin=subprocess.DEVNULL, capture_output=True, errors="replace", check=False, **options)
    if any(re.search(pattern, output) for pattern in UNSEEN.values()):
        agrees = dry_run.returncode in (0, code)
    else:
        agrees = dry_run.returncode == code and find_cause(output) in dry_run.stderr
    assert agrees, f"the start exits with {code}:\n{output}\nbut its dry run with {dry_run.returncode}:\n{dry_run.stderr}"
