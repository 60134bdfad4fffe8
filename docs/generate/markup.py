"""Formats Markdown for the modules of this folder."""

from typing import Iterable, Sequence


def format_table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """Returns a table. Line breaks in a cell become spaces, and a vertical bar stays text."""
    def format_row(cells: Sequence[str]) -> str:
        return " ".join(("| " + " | ".join(cell.replace("|", r"\|") for cell in cells) + " |").split())

    return "\n".join(map(format_row, [header, ["---"] * len(header), *rows]))
