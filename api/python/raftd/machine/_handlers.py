"""The author's functions: their signatures, and calls to them."""

import inspect
from collections.abc import Callable, Hashable
from copy import deepcopy
from typing import Any

from ._annotations import UncheckedConstraint, UnsupportedType, is_constraint, read_signature, reject_constraints, resolve_plain, resolve_strictly
from ._errors import Rejected
from ._json import InvalidValue, encode, encode_checked
from ._state import Message, State, list_changes
from ._store import Changes, Store
from ._unfinished import call_strictly

REMARKS = ("comment", "note")  # Members that a service's command may have for the readers of the log.


class InvalidArguments(Rejected):
    """The arguments of a request do not fit its handler, which therefore has not run."""


class Handler:
    def __init__(self, function: Callable[..., object]) -> None:
        self.function = function
        self.op = function.__name__
        for layer in (function, inspect.unwrap(function)):
            if inspect.iscoroutinefunction(layer) or inspect.isasyncgenfunction(layer) or inspect.isgeneratorfunction(layer):
                raise TypeError(f"{self.op}: a handler must not be async or a generator")
        parameters = list(read_signature(function).parameters.values())
        if not parameters or parameters[0].kind in (inspect.Parameter.KEYWORD_ONLY, inspect.Parameter.VAR_KEYWORD):
            raise TypeError(f"{self.op}: the first parameter must take the state")

        self.mutable_defaults: dict[str, object] = {}
        self._types: dict[str, tuple[type, ...]] = {}
        self._required: list[str] = []
        self._takes_any_name = False
        self._has_validator = hasattr(function, "raw_function")  # pydantic's validate_call checks and converts the arguments.
        self._checks_arguments = True
        self._parameters = parameters[1:]
        self._namespace = getattr(inspect.unwrap(function), "__globals__", {})
        for parameter in self._parameters:
            if parameter.kind is parameter.VAR_KEYWORD:
                self._takes_any_name = True
            elif parameter.name == "op" or parameter.kind in (parameter.POSITIONAL_ONLY, parameter.VAR_POSITIONAL):
                raise TypeError(f'{self.op}: a request cannot set the parameter "{parameter.name}"')
            else:
                self._types[parameter.name] = resolve_plain(parameter.annotation, self._namespace)
                if parameter.default is parameter.empty:
                    self._required.append(parameter.name)
                elif not isinstance(parameter.default, Hashable):
                    self.mutable_defaults[parameter.name] = deepcopy(parameter.default)

    def resolve_annotations(self) -> dict[str, tuple[type, ...]]:
        """Returns the JSON types of each parameter. Raises TypeError if an argument would not have its declared type."""
        for parameter in self._parameters:
            self._check_default(parameter)
        if self._has_validator:
            return self._types
        resolved = {}
        for parameter in self._parameters:
            try:
                resolved[parameter.name] = resolve_strictly(parameter.annotation, self._namespace)
                reject_constraints(parameter.default)
            except UncheckedConstraint as error:
                raise TypeError(f'{self.op}: the parameter "{parameter.name}" has the constraint {error}, which nothing would check. '
                                "Put pydantic's @validate_call directly above the def, below the other decorators") from None
            except UnsupportedType as error:
                raise TypeError(f'{self.op}: the parameter "{parameter.name}" is declared with {error}, but arguments arrive as JSON. '
                                "Declare a JSON type and convert it, or put pydantic's @validate_call directly above the def") from None
        return {name: resolved[name] for name in self._types}

    def _check_default(self, parameter: inspect.Parameter) -> None:
        """Without an annotation, even pydantic does not convert an argument to the type of its default."""
        if parameter.annotation is not parameter.empty or parameter.default is parameter.empty or is_constraint(parameter.default):
            return
        try:
            resolve_strictly(type(parameter.default), self._namespace)
        except UnsupportedType as error:
            raise TypeError(f'{self.op}: the parameter "{parameter.name}" has a default of type {error}, but arguments arrive as JSON. '
                            "Use a JSON default, or declare the type and put pydantic's @validate_call directly above the def") from None

    def enforce_annotations(self) -> None:
        self._types = self.resolve_annotations()
        if self._has_validator:  # Only it knows the aliases. It also copies mutable defaults.
            self._checks_arguments = False
            self.mutable_defaults = {}

    def make_example(self, samples: dict[type, object]) -> dict[str, object]:
        kinds = {name: self._types[name][0] for name in self._required}
        return {"op": self.op} | {name: samples.get(kind, kind()) for name, kind in kinds.items()}

    def is_rejection(self, error: BaseException) -> bool:
        """Returns true if pydantic's validate_call has rejected the arguments. It names its errors after the function."""
        if not self._has_validator or type(error).__name__ != "ValidationError":
            return False
        return getattr(error, "title", None) in (self.op, self.function.__qualname__)

    def check_arguments(self, arguments: dict[str, object], remarks: tuple[str, ...]) -> None:
        """Raises InvalidArguments unless the handler takes the arguments. Removes the remarks that it does not take."""
        if not self._checks_arguments:
            return
        for name in self._required:
            if name not in arguments:
                raise InvalidArguments(f'{self.op}: missing argument "{name}"')
        for name, value in arguments.items():
            accepted = self._types.get(name)
            if accepted is None:
                if self._takes_any_name:
                    continue
                if name not in remarks:
                    raise InvalidArguments(f"{self.op}: unknown argument {encode(name)}")
                del arguments[name]
                return self.check_arguments(arguments, remarks)  # The loop cannot go on after a deletion.
            elif type(value) not in accepted:
                expected = " or ".join(kind.__name__ for kind in accepted)
                raise InvalidArguments(f'{self.op}: argument "{name}" must be {expected}, not {type(value).__name__}')


class Handlers:
    """Either the commands or the queries of a machine."""

    def __init__(self, kind: str, plural: str, path: str) -> None:
        self.by_op: dict[str, Handler] = {}
        self.private_by_op: dict[str, Handler] = {}  # Only timers run these.
        self.other: Handlers | None = None  # The handlers of the other kind.
        self.hints: dict[str, str] = {}  # For an unknown op, the likely misunderstanding.
        self.remarks: tuple[str, ...] = ()  # Members that every request may have.
        self.kind = kind
        self._plural = plural
        self._path = path

    def add(self, function: Callable[..., object], is_private: bool = False) -> None:
        handler = Handler(function)
        if handler.op in self.by_op or handler.op in self.private_by_op:
            raise ValueError(f'there already is a {self.kind} "{handler.op}"')
        (self.private_by_op if is_private else self.by_op)[handler.op] = handler

    def make_examples(self, samples: dict[type, object] | None = None) -> list[dict[str, object]]:
        """Returns a request for each handler. An argument has the sample of its type, or else that type's empty value."""
        return [handler.make_example(samples or {}) for handler in self.by_op.values()]

    def bind(self, arguments: Any, is_timer: bool = False) -> tuple[Handler, dict[str, object]]:
        """Returns the handler of a request, and its checked arguments. Consumes the request."""
        op = arguments.pop("op", None) if type(arguments) is dict else None
        handler = self.by_op.get(op) if type(op) is str else None
        if handler is None and is_timer and type(op) is str:
            handler = self.private_by_op.get(op)
        if handler is None:
            raise Rejected(self._describe_unknown(op, is_timer))
        handler.check_arguments(arguments, self.remarks)
        if handler.mutable_defaults:
            arguments = deepcopy(handler.mutable_defaults) | arguments
        return handler, arguments

    def call(self, store: Store, message: Message, state: State | None = None) -> tuple[str, Changes]:
        """Runs the request in a machine's message. Returns its encoded result, and the changes for the caller to commit."""
        handler, arguments = self.bind(message[self.kind])
        if state is None:
            state = State(store.values, message)
        if message.get("strict"):  # An older command must replay as it did.
            result = call_strictly(handler.op, handler.function, state, arguments)
        else:
            result = handler.function(state, **arguments)
        try:
            text = encode_checked(result)
        except InvalidValue as error:
            raise Rejected(f"{handler.op}: the result {error}") from error.__cause__
        try:
            return text, list_changes(state) if self.kind == "command" else ([], {})
        except InvalidValue as error:
            raise Rejected(f"{handler.op}: {error}") from error.__cause__

    def _describe_unknown(self, op: object, is_timer: bool) -> str:
        if isinstance(op, str) and self.other and op in self.other.by_op:
            cure = "a timer runs a command" if is_timer else f"send it to {self.other._path}"
            return f"{encode(op)} is a {self.other.kind}: {cure}"
        problem = f"unknown {self.kind} {encode(op[:64])}" if isinstance(op, str) else f'a {self.kind} must be an object with "op"'
        if isinstance(op, str) and op in self.hints and not is_timer:
            problem += f"; {self.hints[op]}"
        return f"{problem}; the {self._plural} are: {', '.join(sorted(self.by_op))}"
