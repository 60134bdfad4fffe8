"""Prepares the process for a node: its standard streams, signals, hash seed and version."""

import io
import os
import shlex
import signal
import stat
import sys
from typing import NoReturn

from ._parent import is_started_by_node
from ._sources import Sources

EXPECTED_VERSION = "_RAFTD_EXPECTED_VERSION"  # An environment variable: the version of the files before the interpreter restarted.


def _is_pipe(descriptor: int) -> bool:
    try:
        return stat.S_ISFIFO(os.fstat(descriptor).st_mode)
    except OSError:
        return False


def _divert_output() -> int:
    """Sends standard output to standard error, also that of C code. Returns a descriptor for the original."""
    original = os.dup(1)
    os.dup2(2, 1)
    return original


def _get_directory() -> str:
    try:
        return os.getcwd()
    except FileNotFoundError:  # A deployment has replaced the node's working directory.
        return os.curdir


# A node connects both streams to pipes, and a `print` before `run` would corrupt the first response.
_diverted_output = _divert_output() if _is_pipe(0) and _is_pipe(1) and is_started_by_node() else None
_start_directory = _get_directory()


def exit_if_interactive() -> None:
    if os.isatty(0):
        command = shlex.quote("exec:" + shlex.join(sys.orig_argv))
        print(f"This program is a state machine, which a node starts:\n\n    raftd --machine {command}", file=sys.stderr)
        sys.exit(2)


def ignore_signals() -> None:
    """Leaves it to the node to end the process. systemd signals both at once, and the node still needs a snapshot."""
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.SIG_IGN)


def pin_code(sources: Sources, declared_version: str | None) -> str:
    """Returns the version of the loaded code, in an interpreter with a fixed hash seed.

    The first call restarts the interpreter, which reads the seed only at its start. If the files are the same before that
    restart and after the imports, the loaded code is theirs.
    """
    if sys.flags.ignore_environment:
        sys.exit("raftd.machine: start Python without -E and -I, which prevent a fixed hash seed")
    version = declared_version or sources.compute_version()
    if os.environ.pop(EXPECTED_VERSION, None) != version:
        if sources.has_stale_bytecode():
            os.environ["PYTHONPYCACHEPREFIX"] = os.devnull
        _restart_interpreter({"PYTHONHASHSEED": "0", EXPECTED_VERSION: version})
    if sys.flags.hash_randomization:
        sys.exit("raftd.machine: start Python without -R, which prevents a fixed hash seed")
    if declared_version is None:
        sys.meta_path.insert(0, sources)
    return version


def take_streams() -> tuple[int, int]:
    """Returns the descriptors from and to the node, and puts them out of reach of `input` and `print`."""
    requests = os.dup(0)
    with open(os.devnull, "rb") as nothing:
        os.dup2(nothing.fileno(), 0)
    responses = _divert_output() if _diverted_output is None else _diverted_output
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(line_buffering=True, errors="backslashreplace")  # The locale must not decide whether a command fails.
    return requests, responses


def _restart_interpreter(variables: dict[str, str]) -> NoReturn:
    if _diverted_output is not None:
        os.dup2(_diverted_output, 1)
    if _get_directory() != _start_directory:
        os.chdir(_start_directory)
    os.execve(sys.executable, [sys.executable, *sys.orig_argv[1:]], os.environ | variables)
