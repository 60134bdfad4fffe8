"""Detects a handler that calls a function which then never runs: an async function or a generator."""

import ast
import gc
import inspect
import textwrap
import warnings
from collections.abc import Callable, Coroutine, Iterator
from threading import get_ident
from types import CodeType
from typing import Any

from ._errors import Rejected

# The name of the last coroutine that each thread has dropped. It is usually empty, so callers test that first.
dropped_coroutines: dict[int, str] = {}
# The interpreter calls this function before it consults the filters and `showwarning`, which any program may change.
_warn_unawaited: Callable[[Any], None] = getattr(warnings, "_warn_unawaited_coroutine")


def forget_dropped_coroutine() -> None:
    dropped_coroutines.pop(get_ident(), None)


def reject_dropped_coroutine(op: str) -> None:
    """Raises Rejected if this thread has dropped a coroutine since `forget_dropped_coroutine`."""
    if name := dropped_coroutines.pop(get_ident(), None):
        raise Rejected(f"{op}: {name} is async, and a handler cannot await it; make it synchronous")


def call_strictly(op: str, handler: Callable[..., object], state: object, arguments: dict[str, object]) -> object:
    """Runs a command of a `Machine`. Raises Rejected if it drops a coroutine.

    The garbage collector pauses, because it would drop the coroutines in cycles during another command on each node.
    """
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        if dropped_coroutines:
            forget_dropped_coroutine()
        result = handler(state, **arguments)
        if dropped_coroutines:
            reject_dropped_coroutine(op)
        return result
    finally:
        if was_enabled:
            gc.enable()


def watch_coroutines() -> None:
    setattr(warnings, "_warn_unawaited_coroutine", _on_unawaited)


def _on_unawaited(coroutine: Coroutine[Any, Any, Any]) -> None:
    dropped_coroutines[get_ident()] = getattr(coroutine, "__name__")
    _warn_unawaited(coroutine)


def reject_dropped_generators(handler: Callable[..., object]) -> None:
    """Raises TypeError if a handler, or a function that it calls, drops a new generator. At run time, that leaves no trace."""
    functions = [inspect.unwrap(handler)]
    for function in functions:
        for callee, is_dropped in _list_calls(function):
            if is_dropped and (inspect.isgeneratorfunction(callee) or inspect.isasyncgenfunction(callee)):
                raise TypeError(f"{function.__name__}: {callee.__name__} is a generator, so calling it runs none of its code; "
                                "iterate over it, or remove its yield")
            if inspect.isfunction(callee) and callee not in functions:
                functions.append(callee)


def _list_variables(code: CodeType) -> set[str]:
    """Returns the local names of a function, and of those that it defines."""
    inner = (_list_variables(constant) for constant in code.co_consts if isinstance(constant, CodeType))
    return {*code.co_varnames, *code.co_cellvars}.union(*inner)


def _list_calls(function: Any) -> Iterator[tuple[Any, bool]]:
    """Yields each global or enclosed object that a function calls by its name, and whether it drops the result."""
    try:
        function = inspect.unwrap(function)  # As getsource does. A wrapper has other variables.
        nodes = list(ast.walk(ast.parse(textwrap.dedent(inspect.getsource(function)))))
        variables = inspect.getclosurevars(function)
    except (OSError, SyntaxError, TypeError, ValueError):  # A service also runs without readable sources.
        return
    bound = _list_variables(function.__code__)
    names = {name: value for name, value in {**variables.globals, **variables.nonlocals}.items() if name not in bound}
    statements = {node.value for node in nodes if isinstance(node, ast.Expr)}
    for node in nodes:
        if isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id in names:
            yield names[node.func.id], node in statements
