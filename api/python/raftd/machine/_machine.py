"""The definition of a state machine."""

import contextlib

from ._machine_sandbox import MachineSandbox
from ._pipe import serve_pipe
from ._process import exit_if_interactive, ignore_signals, pin_code, take_streams
from ._program import Program, check_identifier
from ._protocol import Protocol
from ._sandbox import Sandbox
from ._sources import Sources


class Machine(Program):
    """Deterministic commands, and queries, on a `State`. Without `version`, the version is a hash of the program's source files."""

    def __init__(self, name: str, version: str | None = None) -> None:
        super().__init__(check_identifier("name", name))
        self._version = None if version is None else check_identifier("version", version)

    def sandbox(self) -> Sandbox:
        """Returns an empty state on which a test can run commands and queries."""
        return MachineSandbox(self._commands, self._queries)

    def run(self) -> None:
        """Serves the node that started this process, until it stops. Restarts Python first, so the code before this call runs twice."""
        exit_if_interactive()
        ignore_signals()
        sources = Sources(handler.function for handler in self._list_handlers())
        version = pin_code(sources, self._version)
        protocol = Protocol(self._name, version, self._commands, self._queries, sources)
        requests, responses = take_streams()
        with contextlib.suppress(BrokenPipeError):  # The node was killed.
            serve_pipe(requests, responses, protocol.respond)
