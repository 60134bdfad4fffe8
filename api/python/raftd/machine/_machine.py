"""The definition of a state machine."""

import contextlib
import re
from collections.abc import Callable
from typing import TypeVar

from ._handlers import Handlers
from ._pipe import serve_pipe
from ._process import exit_if_interactive, ignore_signals, pin_code, take_streams
from ._protocol import Protocol
from ._sandbox import Sandbox
from ._sources import Sources

Function = TypeVar("Function", bound=Callable[..., object])


class Machine:
    """A set of commands and queries on a `State`. Without `version`, the version is a hash of the program's source files."""

    def __init__(self, name: str, version: str | None = None) -> None:
        self._name = _check_identifier("name", name)
        self._version = None if version is None else _check_identifier("version", version)
        self._commands = Handlers("command", "commands", "/v1/propose")
        self._queries = Handlers("query", "queries", "/v1/query")
        self._commands.other = self._queries
        self._queries.other = self._commands

    def command(self, function: Function) -> Function:
        """Registers `function(state, **members)` for the commands whose "op" is its name. It must be deterministic."""
        self._commands.add(function)
        return function

    def query(self, function: Function) -> Function:
        """Registers `function(state, **members)` for the queries whose "op" is its name. Its changes are dropped."""
        self._queries.add(function)
        return function

    def sandbox(self) -> Sandbox:
        """Returns an empty state on which a test can run commands and queries."""
        return Sandbox(self._commands, self._queries)

    def run(self) -> None:
        """Serves the node that started this process, until it stops. Restarts Python first, so the code before this call runs twice."""
        exit_if_interactive()
        ignore_signals()
        handlers = [*self._commands.by_op.values(), *self._queries.by_op.values()]
        sources = Sources(handler.function for handler in handlers)
        version = pin_code(sources, self._version)
        protocol = Protocol(self._name, version, self._commands, self._queries, sources)
        requests, responses = take_streams()
        with contextlib.suppress(BrokenPipeError):  # The node was killed.
            serve_pipe(requests, responses, protocol.respond)


def _check_identifier(what: str, text: str) -> str:
    if not isinstance(text, str) or not re.fullmatch(r"[A-Za-z0-9._-]{1,64}", text):
        raise ValueError(f"the {what} must be a str of 1 to 64 letters, digits, '.', '_' or '-', not {text!r}")
    return text
