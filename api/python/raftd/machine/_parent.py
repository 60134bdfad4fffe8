"""Detects whether a node has started this process."""

import os


def is_started_by_node() -> bool:
    """Returns True also if that is unknown. A node before 0.7.0 sets no variable, and a wrapper may clear it."""
    return "RAFTD_RESPONSE_PIPE" in os.environ or _may_input_come_from_node()


def _may_input_come_from_node() -> bool:
    """Examines the ancestors up to the first that has another standard input. Those before it are wrappers."""
    pid = os.getppid()
    try:
        while pid != 0:
            with open(f"/proc/{pid}/stat", "rb") as file:
                head, _, tail = file.read().rpartition(b")")
            if head.startswith(b"%d (raftd" % pid):
                return True
            if not os.path.samestat(os.stat(f"/proc/{pid}/fd/0"), os.fstat(0)):
                return False
            pid = int(tail.split()[1])
    except OSError as error:
        return isinstance(error, PermissionError)  # Such as behind sudo.
    return True  # The input comes from outside this container.
