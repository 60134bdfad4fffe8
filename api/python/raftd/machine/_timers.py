"""Checks the arguments of `state.schedule`."""

import math
from collections.abc import Callable
from typing import Any

from ._errors import Rejected, explain
from ._handlers import Handlers
from ._json import InvalidValue, decode
from ._values import check_types, encode_value

# These bounds in seconds tell a time from a delay, and from a time in milliseconds.
MIN_TIME = 10**9  # In 2001. As a delay, it is 31 years.
MAX_TIME = 10**11  # In 5138. In milliseconds, it is in 1973.


def compute_due_ms(after: float | None, at: float | None, get_now: Callable[[], float]) -> int:
    """Returns the first millisecond since 1970 at which `state.now` is at least the timer's time."""
    if at is None and after is not None:
        _check_number("after", after)
        if abs(after) >= MIN_TIME:
            raise _describe_misuse(ValueError, "after is a delay in seconds, below 31 years; pass a time since 1970 as at")
        at = get_now() + after
    elif after is None and at is not None:
        _check_number("at", at)
        if at < MIN_TIME:
            raise _describe_misuse(ValueError, "at is a time since 1970, like state.now, but is before 2001; pass a delay as after")
        if at >= MAX_TIME:
            raise _describe_misuse(ValueError, "at is in seconds, like state.now, but seems to be in milliseconds")
    else:
        raise _describe_misuse(TypeError, "pass exactly one of after and at")
    due_ms = round(at * 1000)
    return due_ms if due_ms / 1000 >= at else due_ms + 1


def copy_command(commands: Handlers, command: object) -> Any:
    """Returns a copy of a command that its handler would accept. The caller's later changes cannot bypass that check."""
    try:
        check_types(command)
        copy = decode(encode_value(command))
        commands.bind(dict(copy) if type(copy) is dict else copy, is_timer=True)
    except InvalidValue as error:
        raise _describe_misuse(TypeError, f"the command {error}") from None
    except Rejected as error:  # The handler might take it for a refusal.
        raise _describe_misuse(ValueError, str(error)) from None
    return copy


def _check_number(name: str, value: object) -> None:
    if isinstance(value, bool) or not isinstance(value, (int, float)):
        raise _describe_misuse(TypeError, f"{name} must be a number of seconds, not {type(value).__name__}")
    if isinstance(value, float) and not math.isfinite(value):
        raise _describe_misuse(ValueError, f"{name} must be a finite number, not {value}")


def _describe_misuse(kind: type[Exception], problem: str) -> Exception:
    return explain(kind(f"state.schedule: {problem}"))
