"""JSON within the limits of the node."""

import json
import re
import sys
from typing import Any

MAX_DEPTH = 512
MAX_DIGITS = 10_000  # Converting an integer takes quadratic time: a million digits would exceed the node's deadline.
CONVERTED_KEY = re.compile(r'"(?:-?[0-9][0-9.e+-]*|true|false|null)":')  # A key that may not have been a str.

encode = json.JSONEncoder(separators=(",", ":"), allow_nan=False, check_circular=False).encode
_decode_prefix = json.JSONDecoder().raw_decode


class InvalidValue(Exception):
    """A value cannot be stored or returned. The text completes a sentence about that value."""


def limit_digits() -> None:
    if hasattr(sys, "set_int_max_str_digits"):  # Since Python 3.10.7.
        sys.set_int_max_str_digits(MAX_DIGITS)


def decode(text: str) -> Any:
    """Parses text from the node or from `encode`, which has no white space around it."""
    return _decode_prefix(text)[0]


def encode_checked(value: object) -> str:
    """Returns a handler's value as JSON in ASCII, or raises InvalidValue."""
    if value is None:
        return "null"
    try:
        text = str(value) if type(value) is int else encode(value)  # `encode` spends microseconds on its setup.
    except (TypeError, ValueError, RecursionError) as error:
        raise InvalidValue("is not JSON") from error
    check_structure(value, text)
    return text


def check_structure(value: object, text: str) -> None:
    """Raises InvalidValue if a value, whose JSON is `text`, is too deep or has ambiguous keys."""
    if len(text) > 2 * MAX_DEPTH and text.count("[") + text.count("{") > MAX_DEPTH and _measure_depth(value) > MAX_DEPTH:
        raise InvalidValue(f"has more than {MAX_DEPTH} levels")
    if "{" in text and (keys := CONVERTED_KEY.findall(text)) and len(set(keys)) < len(keys):
        json.loads(text, object_pairs_hook=_check_unique_keys)


def _check_unique_keys(members: list[tuple[str, object]]) -> None:
    if len(dict(members)) < len(members):
        raise InvalidValue('has keys that are equal in JSON, such as 1 and "1"')


def _measure_depth(value: object) -> int:
    depth = 0
    level = [value]
    while containers := [item for item in level if isinstance(item, (dict, list, tuple))]:
        depth += 1
        level = []
        for container in containers:
            level.extend(container.values() if isinstance(container, dict) else container)
    return depth
