"""The values of a service: JSON that keeps its types, and text that is not escaped to ASCII."""

import json.encoder
import math
from collections.abc import Callable, Iterable
from typing import Any

from ._json import MAX_DEPTH, MAX_DIGITS, InvalidValue, check_structure

ALWAYS_VALID = frozenset((str, int, bool, type(None)))
CURES = {  # By the name of a base class.
    "Enum": "its .value",
    "BaseModel": 'its .model_dump(mode="json")',
    "date": "its .isoformat()",
    "time": "its .isoformat()",
    "timedelta": "its .total_seconds()",
    "bytes": "its .hex()",
    "Decimal": "str(value)",
    "UUID": "str(value)",
    "set": "sorted(value)",
    "frozenset": "sorted(value)",
    "tuple": "list(value)",
    "generator": "list(value)",
    **{name: f"{name}(value)" for name in ("dict", "list", "str", "int", "float")},
}

quote: Callable[[str], str] = getattr(json.encoder, "encode_basestring")


class ChangedType(InvalidValue):
    """A part of a value would not be read back as it was written."""

    def __init__(self, problem: str, cure: str) -> None:
        self.path = ""
        self._problem = problem
        self._cure = cure

    def __str__(self) -> str:
        place = f" at {self.path[:48]}" if self.path else ""
        return f"has {self._problem}{place}, which JSON does not keep; use {self._cure}"


def check_types(value: Any, depth: int = 1) -> None:
    """Raises InvalidValue unless the value would be read back with the same types."""
    kind = type(value)
    if kind is dict or kind is list:
        if depth > MAX_DEPTH:
            raise InvalidValue(f"has more than {MAX_DEPTH} levels")
        for name, item in value.items() if kind is dict else enumerate(value):
            if kind is dict and type(name) is not str:
                raise ChangedType(f"a key of type {type(name).__name__}", "a str")
            if type(item) not in ALWAYS_VALID:
                try:
                    check_types(item, depth + 1)
                except ChangedType as error:
                    error.path = f"[{name!r}]{error.path}"
                    raise
    elif kind is float:
        if not math.isfinite(value):
            raise ChangedType(f"the float {value}", "None")
    elif kind not in ALWAYS_VALID:
        _reject_type(value)


def describe_value(key: str, error: InvalidValue) -> str:
    return f"the value of {quote(key[:48])} {error}"


def encode_value(value: object) -> str:
    """Returns the JSON of a value, or raises InvalidValue. Only `check_types` rejects what JSON converts, such as a tuple."""
    try:
        text = quote(value) if type(value) is str else "".join(_encode_chunks(value, 0))
    except (TypeError, ValueError, RecursionError) as error:
        check_types(value)
        raise InvalidValue(f"has an integer of more than {MAX_DIGITS} digits") from error
    return text if text.isascii() else text.encode(errors="backslashreplace").decode()  # UTF-8 has no lone surrogates.


def encode_result(value: object) -> str:
    if value is None:
        return "null"
    text = encode_value(value)
    if text[0] in "[{":
        check_structure(value, text)
    return text


def _reject_type(value: object) -> None:
    bases = [base.__name__ for base in type(value).__mro__]
    cure = next((cure for name, cure in CURES.items() if name in bases), "a dict, list, str or number")
    raise ChangedType(f"the type {bases[0]}", cure)


def _make_encoder() -> Callable[[Any, Any], Iterable[str]]:
    """Returns CPython's own encoder if there is one. JSONEncoder would spend microseconds to set it up for each value."""
    try:
        encoder: Callable[[Any, Any], Iterable[str]]
        encoder = getattr(json.encoder, "c_make_encoder")(None, _reject_type, quote, None, ":", ",", False, False, False)
        return encoder
    except (AttributeError, TypeError):
        return json.JSONEncoder(separators=(",", ":"), ensure_ascii=False, allow_nan=False, default=_reject_type).iterencode


_encode_chunks = _make_encoder()
