"""Generates the tables of docs/findings.md."""

import pathlib
import re

from c_source import find_names, read_rows
from markup import format_table

SOURCE = "server/common/findings.h"


def tables(build: pathlib.Path) -> dict[str, str]:
    sections: dict[str, list[list[str]]] = {}
    names = find_names(SOURCE, r"struct finding_kind (\w+)")
    for row, comment in read_rows(SOURCE, r'^static const struct finding_kind \w+ =\s+\{"(\w+)",\s+CHECKUP_(\w+)\}', names):
        heading = re.findall(r"/\* -- (.+) -- \*/", row.string[:row.start()])[-1]
        sections.setdefault(heading, []).append([f"`{row[1]}`", row[2].lower(), comment])
    parts = [f"## {heading}\n\n" + format_table(["code", "severity", "reported if"], rows) for heading, rows in sections.items()]
    return {"findings": "\n\n".join(parts)}
