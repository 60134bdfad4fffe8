"""The author's functions: their signatures, and calls to them."""

import inspect
import types
import typing
from collections.abc import Callable, Hashable
from copy import deepcopy
from typing import Any

from ._errors import Refused
from ._json import InvalidValue, encode, encode_checked
from ._state import Message, State, list_changes
from ._store import Changes, Store

JSON_TYPES = (str, int, float, bool, list, dict, type(None))


class Handler:
    def __init__(self, function: Callable[..., object]) -> None:
        self.function = function
        self.op = function.__name__
        for layer in (function, inspect.unwrap(function)):
            if inspect.iscoroutinefunction(layer) or inspect.isasyncgenfunction(layer) or inspect.isgeneratorfunction(layer):
                raise TypeError(f"{self.op}: a handler must not be async or a generator")
        parameters = list(inspect.signature(function).parameters.values())
        if not parameters or parameters[0].kind in (inspect.Parameter.KEYWORD_ONLY, inspect.Parameter.VAR_KEYWORD):
            raise TypeError(f"{self.op}: the first parameter must take the state")

        self.mutable_defaults: dict[str, object] = {}
        self._types: dict[str, tuple[type, ...]] = {}
        self._required: list[str] = []
        self._takes_any_name = False
        namespace = getattr(inspect.unwrap(function), "__globals__", {})
        for parameter in parameters[1:]:
            if parameter.kind is parameter.VAR_KEYWORD:
                self._takes_any_name = True
            elif parameter.name == "op" or parameter.kind in (parameter.POSITIONAL_ONLY, parameter.VAR_POSITIONAL):
                raise TypeError(f'{self.op}: a request cannot set the parameter "{parameter.name}"')
            else:
                self._types[parameter.name] = _resolve_annotation(parameter.annotation, namespace)
                if parameter.default is parameter.empty:
                    self._required.append(parameter.name)
                elif not isinstance(parameter.default, Hashable):
                    self.mutable_defaults[parameter.name] = deepcopy(parameter.default)

    def make_example(self) -> dict[str, object]:
        return {"op": self.op} | {name: self._types[name][0]() for name in self._required}

    def check_arguments(self, arguments: dict[str, object]) -> None:
        for name in self._required:
            if name not in arguments:
                raise Refused(f'{self.op}: missing argument "{name}"')
        for name, value in arguments.items():
            accepted = self._types.get(name)
            if accepted is None:
                if not self._takes_any_name:
                    raise Refused(f"{self.op}: unknown argument {encode(name)}")
            elif type(value) not in accepted:
                expected = " or ".join(kind.__name__ for kind in accepted)
                raise Refused(f'{self.op}: argument "{name}" must be {expected}, not {type(value).__name__}')


class Handlers:
    """Either the commands or the queries of a machine."""

    def __init__(self, kind: str, plural: str, path: str) -> None:
        self.by_op: dict[str, Handler] = {}
        self.other: Handlers | None = None  # The handlers of the other kind.
        self._kind = kind
        self._plural = plural
        self._path = path

    def add(self, function: Callable[..., object]) -> None:
        handler = Handler(function)
        if handler.op in self.by_op:
            raise ValueError(f'there already is a {self._kind} "{handler.op}"')
        self.by_op[handler.op] = handler

    def make_examples(self) -> list[dict[str, object]]:
        return [handler.make_example() for handler in self.by_op.values()]

    def call(self, store: Store, message: Message) -> tuple[str, Changes]:
        """Runs the request in the message. Returns its encoded result, and the changes for the caller to commit."""
        arguments = message[self._kind]
        op = arguments.pop("op", None) if type(arguments) is dict else None
        handler = self.by_op.get(op) if type(op) is str else None
        if handler is None:
            raise Refused(self._describe_unknown(op))
        handler.check_arguments(arguments)
        if handler.mutable_defaults:
            arguments = deepcopy(handler.mutable_defaults) | arguments

        state = State(store, message)
        result = handler.function(state, **arguments)
        try:
            text = encode_checked(result)
        except InvalidValue as error:
            raise Refused(f"{op}: the result {error}") from error.__cause__
        try:
            return text, list_changes(state) if self._kind == "command" else ([], {})
        except InvalidValue as error:
            raise Refused(f"{op}: {error}") from error.__cause__

    def _describe_unknown(self, op: object) -> str:
        if isinstance(op, str) and self.other and op in self.other.by_op:
            return f"{encode(op)} is a {self.other._kind}: send it to {self.other._path}"
        problem = f"unknown {self._kind} {encode(op[:64])}" if isinstance(op, str) else f'a {self._kind} must be an object with "op"'
        return f"{problem}; the {self._plural} are: {', '.join(sorted(self.by_op))}"


def _resolve_annotation(annotation: Any, namespace: dict[str, Any]) -> tuple[type, ...]:
    """Returns the JSON types that an annotation accepts: all of them, unless it is a plain one or a union of such."""
    if isinstance(annotation, str):
        try:
            annotation = eval(annotation, namespace)  # As typing.get_type_hints does, which fails for all parameters if one fails.
        except NameError:
            return JSON_TYPES
    origin = typing.get_origin(annotation) or annotation
    if origin in (typing.Union, types.UnionType):
        kinds = (kind for member in typing.get_args(annotation) for kind in _resolve_annotation(member, namespace))
        return tuple(dict.fromkeys(kinds))
    if origin is float:
        return (float, int)
    return (origin,) if origin in JSON_TYPES else JSON_TYPES
