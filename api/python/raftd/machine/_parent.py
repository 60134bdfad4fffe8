"""Detects whether a node has started this process."""

import os
from contextlib import suppress


def is_started_by_node() -> bool:
    """Returns True also if that is unknown. A wrapper may have cleared the node's variable."""
    if "RAFTD_RESPONSE_PIPE" in os.environ:
        return True
    ancestors = _list_ancestors()
    return any(name.startswith(b"raftd") for _, name in ancestors) or _is_input_foreign(ancestors)


def _list_ancestors() -> list[tuple[int, bytes]]:
    """Returns the IDs and names of the visible ones, from the parent on."""
    ancestors = []
    pid = os.getppid()
    with suppress(OSError):
        while pid != 0:
            with open(f"/proc/{pid}/stat", "rb") as file:
                head, _, tail = file.read().rpartition(b")")
            ancestors.append((pid, head.partition(b"(")[2]))
            pid = int(tail.split()[1])
    return ancestors


def _is_input_foreign(ancestors: list[tuple[int, bytes]]) -> bool:
    """Returns True if the standard input comes from another host, container or user."""
    try:
        for pid, name in ancestors:
            if not os.path.samestat(os.stat(f"/proc/{pid}/fd/0"), os.fstat(0)):
                return name.startswith(b"sshd")
    except OSError as error:
        return isinstance(error, PermissionError)
    return os.path.exists("/proc/self")  # Nodes run only on Linux.
