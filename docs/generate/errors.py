"""Generates the table of docs/errors.md."""

import pathlib
import sys

from c_source import STRING, find_names, read_rows
from markup import format_table

SOURCE = "server/common/problem.c"


def tables(build: pathlib.Path) -> dict[str, str]:
    rows = []
    names = find_names("server/common/problem.h", r"^ +(PROBLEM_(?!NONE|CODE_COUNT)\w+)")
    for row, comment in read_rows(SOURCE, rf'^ +\[PROBLEM_(?!NONE)\w+\] =\s+\{{"(\w+)",\s+{STRING},\s+(\d+)\}}', names):
        meaning, _, retry = comment.partition(" Retry: ")
        if not retry:
            sys.exit(f"{SOURCE}: error: the comment of {row[1]} must end with 'Retry: WHEN.'")
        rows.append([f"`{row[1]}`", row[2], meaning, retry.removesuffix(".")])
    return {"error codes": format_table(["code", "status", "meaning", "retry?"], sorted(rows, key=lambda cells: cells[1]))}
