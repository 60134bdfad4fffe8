"""An ordinary program that prints the parts of its process that the import of the library changes. ../javascript has its twin."""

import builtins
import importlib
import logging
import os
import signal
import sys
import threading
import warnings


def describe_process() -> dict[str, object]:
    return {
        "descriptors": [os.listdir("/proc/self/fd"), *((os.fstat(number).st_ino, os.get_blocking(number)) for number in range(3))],
        "environment": dict(os.environ),
        "builtins": dict(vars(builtins)),
        "sys": [dict(vars(sys)), list(sys.meta_path), list(sys.path), sys.getrecursionlimit(), sys.getprofile()],
        "signals": [signal.getsignal(number) for number in signal.valid_signals()],
        "threads": threading.enumerate(),
        "logging": [list(logging.root.handlers), list(warnings.filters)],
    }


before = describe_process()
importlib.import_module("raftd.machine")
print([name for name, part in describe_process().items() if part != before[name]])
