"""The script behind `make cluster`, and ports for it."""

import os

from harness import ROOT, free_ports

SCRIPT = os.path.join(ROOT, "server", "make", "three-nodes")


def three_free_ports() -> int:
    """Returns the first of three consecutive free ports."""
    ports = free_ports(30)
    return next(port for port in ports if {port + 1, port + 2} <= set(ports))
