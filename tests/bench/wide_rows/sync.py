"""raftctl sync of a folder, beside an export or an import of the same keys."""

import json
import tempfile
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from key_node import start_node
from wide_rows import Row, alternate, timed

FEW, MANY = 10, 5000
FILES_PER_FOLDER = 50


def write_files(folder: Path, count: int) -> None:
    """Every fifth file is JSON."""
    for number in range(count):
        path = folder / f"service-{number // FILES_PER_FOLDER}" / f"setting-{number}"
        path.parent.mkdir(exist_ok=True)
        if number % 5 == 0:
            path.with_suffix(".json").write_text(json.dumps({"host": f"db{number}.example.com", "port": 5432}, indent=2) + "\n")
        else:
            path.write_text(f"https://service-{number}.example.com/\n")


def measure_files(files: int, rounds: int) -> Iterator[Row]:
    with start_node() as node, tempfile.TemporaryDirectory() as folder:
        write_files(Path(folder), files)

        def time_in_empty_prefix(*arguments: str) -> float:
            node.python.delete_prefix("app/")
            return timed(partial(node.raftctl, *arguments))()
        sync = "sync", "app/", folder, "--prune"
        yield Row(f"raftctl sync of {files:,} new files", "raftctl import", None,
                  *alternate(rounds, partial(time_in_empty_prefix, *sync), partial(time_in_empty_prefix, "import", "--prefix", "app/", folder)))
        yield Row(f"raftctl sync of {files:,} unchanged files", "raftctl export", 2,
                  *alternate(rounds, timed(partial(node.raftctl, *sync, lines=0), repeat=8),
                             timed(partial(node.raftctl, "export", "app/", lines=files), repeat=8)))


def measure(rounds: int) -> Iterator[Row]:
    for files in FEW, MANY:
        yield from measure_files(files, rounds)
