"""Inspects running processes."""

import os
import pathlib
import subprocess

# Without these capabilities, permissions bind root as they bind any user.
AS_USER = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] if os.geteuid() == 0 else []


def child_of(process, name):
    """Returns the pid of the child with that name, or None if there is none yet."""
    found = subprocess.run(["pgrep", "-P", str(process.pid), "-x", name], capture_output=True, text=True, check=False).stdout
    return int(found) if found else None


def handles_signal(process, number):
    """Returns whether the process has a handler for that signal. PID 1 does not receive the signal without one."""
    with open(f"/proc/{process}/status", encoding="ascii") as file:
        caught = next(line.split()[1] for line in file if line.startswith("SigCgt:"))
    return int(caught, 16) >> (number - 1) & 1


def list_children(process):
    """Returns the IDs of the children of all its threads."""
    return [int(child) for file in pathlib.Path(f"/proc/{process.pid}/task").glob("*/children") for child in file.read_text("ascii").split()]
