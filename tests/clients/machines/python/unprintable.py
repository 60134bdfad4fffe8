"""A program whose exceptions are hard to describe or to log. Its argument is Service or Machine."""

import sys
from typing import Any

from raftd import machine
from raftd.machine import Refused, State

program = getattr(machine, sys.argv[1])("unprintable")


class Record(Exception):
    def __getattr__(self, name: str) -> Any:
        raise KeyError(name)


class ValidationError(Exception):
    __module__ = "pydantic_addon"


class Wordless(Refused):
    def __str__(self) -> str:
        raise KeyError("text")


@program.command
def lookup(state: State) -> None:
    raise Record()


@program.command
def validate(state: State) -> None:
    raise ValidationError()


@program.command
def refuse(state: State) -> None:
    raise Wordless()


@program.command
def close_log(state: State) -> None:
    sys.stderr.close()
    raise ValueError()


generated: dict[str, Any] = {"__name__": None}
exec(compile("def nameless(state): 1 / 0", "generated.py", "exec"), generated)
program.command(generated["nameless"])
program.run()
