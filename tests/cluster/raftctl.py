"""Runs raftctl, and builds its arguments."""

import json
import os
import re
import subprocess

from harness import RAFTD

RAFTCTL = os.path.join(os.path.dirname(os.path.abspath(RAFTD)), "raftctl")
DONE, FAILED, WRONG, UNKNOWN, UNAVAILABLE = range(5)


def ctl(*arguments, endpoints=None, given=None, environment=None, code=DONE, within=()):
    """Standard output and error of a run that must end with `code`."""
    surroundings = {name: value for name, value in os.environ.items() if not name.startswith("RAFTCTL_")}
    if endpoints is not None:
        surroundings["RAFTCTL_ENDPOINTS"] = endpoints
    taken = {"stdin": given} if isinstance(given, int) else {"input": given}
    # If lock or exec shared the tests' process group, the kernel would thaw their frozen nodes whenever its command ends.
    ran = subprocess.run([*within, RAFTCTL, *arguments], **taken, capture_output=True, text=True, timeout=60, check=False, start_new_session=True,
                         env={**surroundings, **(environment or {})})
    assert ran.returncode == code, f"{arguments}: {ran.returncode} instead of {code}: {ran.stdout}{ran.stderr}"
    return ran.stdout, ran.stderr


def assert_healthy(node, token=None):
    """Returns the doctor's report. A busy host's disk can be slow at any time, so only that warning is allowed."""
    ran = subprocess.run([RAFTCTL, "doctor", "--endpoints", url(node)], capture_output=True, text=True, timeout=60, check=False,
                         env={"RAFTCTL_TOKEN": token} if token else {})
    warnings = re.findall(r"^(?:WARNING|PROBLEM) +(.*)", ran.stdout, re.MULTILINE)
    assert all(re.fullmatch(r"the disk of node .+ is slow", warning) for warning in warnings), ran
    assert ran.returncode == (FAILED if warnings else DONE), ran
    return ran.stdout


def url(node):
    return f"http://127.0.0.1:{node.port}"


def put(key, value):
    return json.dumps({"op": "put", "key": key, "value": value})


def get(key):
    return json.dumps({"op": "get", "key": key})
