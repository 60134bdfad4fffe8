"""Reads tables from C files. The text for the manual is the comment above each row."""

import pathlib
import re
import sys
from typing import Iterator

COMMENT = r"^ */\* ((?:(?!\*/)(?s:.))*)\*/\n"


def read_rows(path: str, pattern: str) -> Iterator[tuple[re.Match[str], str]]:
    """Yields each match of `pattern` with the comment that ends on the line above it. Exits if a row has none."""
    text = pathlib.Path(path).read_text(encoding="utf-8")
    comments = {comment.end(): comment[1] for comment in re.finditer(COMMENT, text, re.MULTILINE)}
    for row in re.finditer(pattern, text, re.MULTILINE):
        if row.start() not in comments:
            line = text.count("\n", 0, row.start()) + 1
            sys.exit(f"{path}:{line}: error: this row needs a comment above it, with its text for the manual")
        yield row, " ".join(re.sub(r"\n *\*", " ", comments[row.start()]).split())
