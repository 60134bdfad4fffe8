"""Writes the generated tables of the manual. `make docs` runs it from the top of the tree, and `make check-reference` with --check.

A page marks the place of a table with the lines `<!-- generated: NAME -->` and `<!-- end of NAME -->`. Each module of SOURCES reads one
source, and has a function `tables(build)` that returns Markdown by NAME. Its result must not depend on the machine.
The module `compose` writes the lists of options in the compose files.
"""

import argparse
import difflib
import importlib
import pathlib
import re
import sys

import compose

SOURCES: list[str] = [
    "errors",
    "findings",
    "help_texts",
    "limits",
    "metrics",
    "paths",
]
PAGES = [*sorted(pathlib.Path("docs").glob("*.md")), *map(pathlib.Path, ["api/etcd/README.md", "server/common/README.md", "storage/README.md"])]
PLACE = re.compile(r"^(<!-- generated: (.+) -->\n)(?s:.*?)^(<!-- end of \2 -->)$", re.MULTILINE)


def fill_page(page: pathlib.Path, text: str, unused: dict[str, str]) -> str:
    """Returns the text with its tables in place, and removes them from `unused`."""
    def fill_place(place: re.Match[str]) -> str:
        begin, name, end = place.groups()
        if name not in unused:
            sys.exit(f"{page}: the table '{name}' has no module in docs/generate, or has two places")
        return f"{begin}\n{unused.pop(name).strip()}\n\n{end}"

    filled, count = PLACE.subn(fill_place, text)
    if count != text.count("\n<!-- generated: "):
        sys.exit(f"{page}: a generated table lacks its line <!-- end of NAME -->")
    return filled


def main() -> int:
    parser = argparse.ArgumentParser(description="Writes the generated tables of the manual.")
    parser.add_argument("--check", action="store_true", help="write nothing, and exit with 1 if a page differs")
    parser.add_argument("build", type=pathlib.Path, help="the directory with raftd and raftctl")
    options = parser.parse_args()

    unused: dict[str, str] = {}
    for source in SOURCES:
        unused |= importlib.import_module(source).tables(options.build.resolve())
    old = {page: page.read_text(encoding="utf-8") for page in PAGES}
    new = {page: fill_page(page, text, unused) for page, text in old.items()}
    if unused:
        sys.exit(f"no page has the line <!-- generated: {min(unused)} -->")
    for path, text in compose.fill_files(options.build.resolve()).items():
        old[path], new[path] = path.read_text(encoding="utf-8"), text

    changed = [page for page in old if new[page] != old[page]]
    for page in changed:
        if options.check:
            print(*difflib.unified_diff(old[page].splitlines(), new[page].splitlines(), str(page), "generated", n=0, lineterm=""), sep="\n")
            print(f"ERROR: {page} differs from the sources of its tables. Edit the sources, run `make docs`, and commit the result.")
        else:
            page.write_text(new[page], encoding="utf-8")
            print(f"wrote {page}")
    return 1 if options.check and changed else 0


if __name__ == "__main__":
    sys.exit(main())
