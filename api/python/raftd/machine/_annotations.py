"""Maps the annotations of parameters to JSON types."""

import inspect
import sys
import types
import typing
from collections import abc
from typing import Any

JSON_TYPES = (str, int, float, bool, list, dict, type(None))
ARRAYS = (list, abc.Sequence, abc.MutableSequence, abc.Collection, abc.Iterable)
OBJECTS = (dict, abc.Mapping, abc.MutableMapping)
UNIONS = (typing.Union, types.UnionType)
QUALIFIERS = ("Annotated", "Required", "NotRequired", "ReadOnly")  # By name, since they may come from typing_extensions.
VALIDATION_PACKAGES = ("pydantic", "annotated_types")
UNDEFINED = (NameError, AttributeError)  # The errors for a name, and for a submodule, that only a type checker imports.


class UnsupportedType(Exception):
    """No JSON value has the type that the text names."""


class UncheckedConstraint(Exception):
    """Only pydantic would enforce the constraint that the text names."""


def read_signature(function: abc.Callable[..., object]) -> inspect.Signature:
    """Since Python 3.14, an unquoted annotation may have a name that is not defined yet. Only such a one is read as if quoted."""
    if sys.version_info >= (3, 14):
        from annotationlib import Format
        signature = inspect.signature(function, annotation_format=Format.FORWARDREF)
        parameters = dict(signature.parameters)
        for name, parameter in signature.parameters.items():
            if _has_undefined_name(parameter.annotation):
                parameters[name] = inspect.signature(function, annotation_format=Format.STRING).parameters[name]
        return signature.replace(parameters=list(parameters.values()))
    return inspect.signature(function)


def _has_undefined_name(annotation: object) -> bool:
    """A forward reference that the author has quoted, as in Optional["Tree"], has no owner."""
    if isinstance(annotation, typing.ForwardRef):
        return getattr(annotation, "__owner__", None) is not None
    return any(map(_has_undefined_name, typing.get_args(annotation)))


def is_constraint(value: object) -> bool:
    return any(kind.__module__.partition(".")[0] in VALIDATION_PACKAGES for kind in type(value).__mro__)


def reject_constraints(*values: object) -> None:
    for value in values:
        if is_constraint(value):
            raise UncheckedConstraint(type(value).__name__)


def resolve_plain(annotation: Any, namespace: dict[str, Any]) -> tuple[type, ...]:
    """Returns the JSON types that an annotation accepts: all of them, unless it is a plain one or a union of such."""
    if isinstance(annotation, str):
        try:
            annotation = eval(annotation, namespace)  # As typing.get_type_hints does, which fails for all parameters if one fails.
        except UNDEFINED:
            return JSON_TYPES
    origin = typing.get_origin(annotation) or annotation
    if origin in UNIONS:
        return _unite(resolve_plain(member, namespace) for member in typing.get_args(annotation))
    if origin is float:
        return (float, int)
    return (origin,) if origin in JSON_TYPES else JSON_TYPES


def resolve_strictly(annotation: Any, namespace: dict[str, Any], enclosing: tuple[object, ...] = ()) -> tuple[type, ...]:
    """Returns the JSON types that an annotation accepts. Raises UnsupportedType if any part of it is not JSON, or UncheckedConstraint."""
    def resolve(*parts: Any, scope: dict[str, Any] = namespace) -> tuple[type, ...]:
        return _unite(resolve_strictly(part, scope, (*enclosing, annotation)) for part in parts)

    if annotation in (Any, object, inspect.Parameter.empty, *enclosing):
        return JSON_TYPES
    if annotation is None:
        return (type(None),)
    if isinstance(annotation, str):
        try:
            return resolve(eval(annotation, namespace))
        except UNDEFINED:
            raise UnsupportedType(f"{annotation}, which is not defined at run time") from None
    if isinstance(annotation, typing.TypeVar):
        return resolve(*annotation.__constraints__ or [annotation.__bound__ or Any])

    origin: Any = typing.get_origin(annotation) or annotation
    members = typing.get_args(annotation)
    if origin in UNIONS:
        return resolve(*members)
    if origin is typing.Literal:
        return resolve(*map(type, members))
    if members and getattr(origin, "__name__", "") in QUALIFIERS:
        reject_constraints(*members[1:])
        return resolve(members[0])
    if origin in OBJECTS and members and str not in resolve(members[0]):
        raise UnsupportedType(f"{annotation}, whose keys are not str")
    kinds = _resolve_origin(origin, resolve)
    resolve(*members)
    return kinds


def _resolve_origin(origin: Any, resolve: abc.Callable[..., tuple[type, ...]]) -> tuple[type, ...]:
    if origin in ARRAYS:
        return (list,)
    if origin in OBJECTS:
        return (dict,)
    if origin in JSON_TYPES:
        return resolve_plain(origin, {})
    if hasattr(origin, "__required_keys__"):  # A TypedDict.
        try:
            members = origin.__annotations__.values()
        except UNDEFINED as error:
            raise UnsupportedType(f"{error.name}, which is not defined at run time") from None
        resolve(*members, scope=getattr(sys.modules.get(origin.__module__), "__dict__", {}))
        return (dict,)
    if module := sys.modules.get(getattr(origin, "__forward_module__", "")):  # A quoted member, which a TypedDict may have inherited.
        return resolve(origin.__forward_arg__, scope=vars(module))
    for target in ("__forward_arg__", "__supertype__", "__value__"):  # A quoted name, a NewType, or an alias.
        if hasattr(origin, target):
            return resolve(getattr(origin, target))
    raise UnsupportedType(getattr(origin, "__name__", repr(origin)))


def _unite(groups: abc.Iterable[tuple[type, ...]]) -> tuple[type, ...]:
    return tuple(dict.fromkeys(kind for group in groups for kind in group))
