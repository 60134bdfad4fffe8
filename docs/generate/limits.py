"""Generates the manual's tables of limits from limits.txt, with the values that the source defines."""

import collections
import functools
import pathlib
import re
import sys

from c_source import STRING, decode_string, find_names, list_sources, read_rows
from markup import format_table

TEMPLATE = pathlib.Path(__file__).with_name("limits.txt")
NAMES = "api/metrics/limit_hits.c"
OPTIONS = pathlib.Path("server/options/options_table.c")
# The names that only one state machine has. They are listed in a table of their own.
MACHINE_OF_NAME = {"sqlite": "sqlite"} | dict.fromkeys(
    ["deleted_keys", "lease_keys", "renewed_leases", "stream_watches", "txn_operations", "work"], "etcd")
# The units of a kind of value, largest first, each with its size.
UNITS = {
    "": [("", 1)],
    "bytes": [("GiB", 1 << 30), ("MiB", 1 << 20), ("MB", 10**6), ("KiB", 1 << 10), ("bytes", 1)],
    "ms": [("years", 365 * 86_400_000), ("hours", 3_600_000), ("minutes", 60_000), ("s", 1000), ("ms", 1)],
}


@functools.cache
def read_constants() -> dict[str, list[str]]:
    """Returns the expressions that define each enumerator and macro, by NAME and by FILE/NAME."""
    constants = collections.defaultdict(list)
    for path in list_sources():
        code = re.sub(r"/\*.*?\*/", "", path.read_text(encoding="utf-8"), flags=re.DOTALL)
        for name, expression in re.findall(r"\b([A-Z][A-Z0-9_]+) =\s+([^,;}]+)", code) + re.findall(r"#define (\w+) +(.+)", code):
            constants[name].append(expression)
            constants[f"{path.name}/{name}"].append(expression)
    return constants


def evaluate_constant(name: str) -> int:
    expressions = read_constants()[name]
    if len(expressions) != 1:
        sys.exit(f"{TEMPLATE}: error: the source has {len(expressions)} definitions of {name}")
    arithmetic = re.sub(r"[A-Z]\w+", lambda other: str(evaluate_constant(other[0])), re.sub("UINT64_C|'", "", expressions[0])).strip()
    if not re.fullmatch(r"[\d\s()*+<-]+", arithmetic):
        sys.exit(f"{TEMPLATE}: error: cannot evaluate {name} = {arithmetic}")
    return int(eval(arithmetic))


def format_constant(place: re.Match[str]) -> str:
    """Formats {NAME} or {NAME:KIND} in the largest unit that divides the value."""
    value = evaluate_constant(place[1])
    unit, size = next((unit, size) for unit, size in UNITS[place[2] or ""] if value % size == 0)
    return f"{value // size:,} {unit.removesuffix('s') if value == size and len(unit) > 2 else unit}".strip()


def format_default(place: re.Match[str]) -> str:
    """Formats {--OPTION} as the default of that option."""
    default = re.search(rf'\{{"{place[1]}",\s+"\w+",\s+"(\d+)(\w*)"', OPTIONS.read_text(encoding="utf-8"))
    if default is None:
        sys.exit(f"{TEMPLATE}: error: {OPTIONS} has no default of --{place[1]}")
    return f"{int(default[1]):,} {default[2]}".strip()


def make_name_tables() -> dict[str, str]:
    rows = collections.defaultdict(list)
    pattern = rf'^ +\[LIMIT_\w+\] =\s+\{{"(\w+)",\s+{STRING},\s+LIMIT_OF_(\w+),\s+({STRING}),\s+({STRING})'
    names = find_names("server/base/cause.h", r"^ +(LIMIT_(?!NONE|COUNT)\w+)")
    for row, _ in read_rows(NAMES, pattern, names, needs_comment=False):
        if row[1] in MACHINE_OF_NAME:
            effect, advice = (re.sub(r"--[a-z-]+", r"`\g<0>`", decode_string(row[group])) for group in (3, 4))
            rows[f"names of limits of {MACHINE_OF_NAME[row[1]]}"].append([f"`{row[1]}`", row[2].lower(), effect, advice])
    return {table: format_table(["name", "kind", "what has happened", "what to do"], sorted(rows[table])) for table in rows}


def tables(build: pathlib.Path) -> dict[str, str]:
    sections = re.findall(r"^== (.+)\n((?:\|.*\n)+)", TEMPLATE.read_text(encoding="utf-8"), re.MULTILINE)
    found = make_name_tables()
    for name, table in sections:
        table = re.sub(r"\{--([a-z-]+)\}", format_default, table)
        found[f"limits of {name}"] = re.sub(r"\{((?:\w+\.[ch]/)?[A-Z][A-Z0-9_]+)(?::(\w+))?\}", format_constant, table)
    return found
