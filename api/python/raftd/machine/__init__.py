"""State machines that raftd replicates: `raftd --machine 'exec:python3 bank.py'`. Start with `Service`."""

from ._errors import Refused
from ._machine import Machine
from ._sandbox import Sandbox
from ._service import Service
from ._state import State

__all__ = ["Machine", "Refused", "Sandbox", "Service", "State"]
