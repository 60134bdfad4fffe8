"""State machines that raftd replicates: `raftd --machine 'exec:python3 bank.py'`. Start with `Machine`."""

from ._errors import Refused
from ._machine import Machine
from ._sandbox import Sandbox
from ._state import State

__all__ = ["Machine", "Refused", "Sandbox", "State"]
