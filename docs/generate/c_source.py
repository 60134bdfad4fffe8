"""Reads tables from C files. The text for the manual is the comment above each row."""

import pathlib
import re
import sys
from typing import Iterator, Sequence

COMMENT = r"^ */\* ((?:(?!\*/)(?s:.))*)\*/\n"
STRING = r'(?:"(?:[^"\\]|\\.)*"\s*)+'  # One literal, or several adjacent ones.


def list_sources() -> list[pathlib.Path]:
    """Returns the C files and headers of the product."""
    return sorted(path for top in ("api", "server", "storage") for path in pathlib.Path(top).rglob("*.[ch]"))


def decode_string(literals: str) -> str:
    """Returns the text of a match of STRING."""
    return re.sub(r"\\(.)", r"\1", "".join(re.findall(r'"((?:[^"\\]|\\.)*)"', literals)))


def find_names(path: str, pattern: str) -> list[str]:
    """Returns the names that a file declares, one for each match of `pattern`."""
    return re.findall(pattern, pathlib.Path(path).read_text(encoding="utf-8"), re.MULTILINE)


def read_rows(path: str | pathlib.Path, pattern: str, names: Sequence[str] = (),
              needs_comment: bool = True) -> Iterator[tuple[re.Match[str], str]]:
    """Yields each match of `pattern` with the comment that ends on the line above it. Exits if one of `names` is in no match."""
    text = pathlib.Path(path).read_text(encoding="utf-8")
    comments = {comment.end(): comment[1] for comment in re.finditer(COMMENT, text, re.MULTILINE)}
    rows = list(re.finditer(pattern, text, re.MULTILINE))
    for name in names:
        if not any(re.search(rf"\b{name}\b", row[0]) for row in rows):
            sys.exit(f"{path}: error: {name} has no row, or its row has another form than the others")
    for row in rows:
        if needs_comment and row.start() not in comments:
            line = text.count("\n", 0, row.start()) + 1
            sys.exit(f"{path}:{line}: error: this row needs a comment above it, with its text for the manual")
        yield row, " ".join(re.sub(r"\n *\*", " ", comments.get(row.start(), "")).split())
