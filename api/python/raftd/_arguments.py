"""Checks and encodes the caller's arguments. Each check returns its argument, or raises TypeError or ValueError."""

import json
import math
import re
from collections.abc import Sequence
from typing import Any

MAX_WRITE_TIMEOUT = 600  # Seconds. A longer call could outlive its idempotency key.


def check_prefix(prefix: str) -> str:
    if not isinstance(prefix, str):
        raise TypeError(f"a key or prefix must be a str, not {type(prefix).__name__}")
    if re.search("[\0\ud800-\udfff]", prefix):  # No URL can name such a key, so it could not be watched.
        raise ValueError(f"a key or prefix must not contain NUL or a surrogate: {prefix!r}")
    return prefix


def check_key(key: str) -> str:
    if not check_prefix(key):
        raise ValueError("a key must not be empty")
    return key


def check_keys(keys: str | Sequence[str]) -> list[str]:
    """Returns one key or several as a list."""
    if isinstance(keys, str):
        return [check_key(keys)]
    if not isinstance(keys, (list, tuple)):
        raise TypeError(f"the keys must be a str, list or tuple, not {type(keys).__name__}")
    if not keys or len(set(map(check_key, keys))) < len(keys):
        raise ValueError("the list must have at least one key, and none twice")
    return list(keys)


def check_integer(name: str, number: int) -> int:
    if isinstance(number, bool) or not isinstance(number, int):
        raise TypeError(f"{name} must be an int, not {type(number).__name__}")
    return number


def check_seconds(name: str, seconds: float, minimum: float = 0.001) -> float:
    if isinstance(seconds, bool) or not isinstance(seconds, (int, float)):
        raise TypeError(f"{name} must be a number of seconds, not {type(seconds).__name__}")
    if not minimum <= seconds < math.inf:
        raise ValueError(f"{name} must be finite and at least {minimum} s, not {seconds}")
    return seconds


def check_write_timeout(timeout: float) -> float:
    if timeout > MAX_WRITE_TIMEOUT:
        raise ValueError(f"the timeout of a write must be at most {MAX_WRITE_TIMEOUT} s, because idempotency keys expire")
    return timeout


def check_header(name: str, value: str) -> str:
    """Keeps the value out of its errors, because it may be a secret."""
    if not isinstance(value, str):
        raise TypeError(f"{name} must be a str, not {type(value).__name__}")
    if not (value.strip() and value.isascii() and value.isprintable()):
        raise ValueError(f"{name} must be printable ASCII, and not empty")
    return value


def encode_ttl(ttl: float | None) -> dict[str, Any]:
    """Returns the members that give a command this time to live."""
    return {} if ttl is None else {"ttl_ms": round(check_seconds("ttl", ttl) * 1000)}


def encode_json(value: object) -> bytes:
    text = json.dumps(value, allow_nan=False, ensure_ascii=False, separators=(",", ":"))
    _check_member_names(value)
    return text.encode(errors="backslashreplace")  # A lone surrogate becomes its JSON escape.


def _check_member_names(value: object) -> None:
    """Rejects {1: ...}, which `json` would silently store as {"1": ...}."""
    if isinstance(value, dict):
        for name, member in value.items():
            if not isinstance(name, str):
                raise TypeError(f"the keys of a dict must be str in JSON, not {type(name).__name__}")
            _check_member_names(member)
    elif isinstance(value, (list, tuple)):
        for item in value:
            _check_member_names(item)
