"""The bounds of a service's keys."""

import sys

MAX_KEY_BYTES = 4096
END = chr(sys.maxunicode) * MAX_KEY_BYTES  # Above all keys, since it is too long for one.


def find_prefix_end(prefix: str) -> str:
    """Returns the least valid string above all keys with the prefix, or END."""
    stem = prefix.rstrip(chr(sys.maxunicode))
    if not stem:
        return END
    return stem[:-1] + ("\ue000" if stem[-1] == "\ud7ff" else chr(ord(stem[-1]) + 1))  # UTF-8 has no surrogates.
