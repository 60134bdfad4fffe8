"""A fixture that gives a test a new, empty node (docs/recipes.md). It needs raftd in PATH."""

import os
import re
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection
from pathlib import Path


def is_ready(address: str) -> bool:
    with suppress(OSError), closing(HTTPConnection(address, timeout=1)) as connection:
        connection.request("GET", "/readyz")
        return connection.getresponse().status == 200
    return False


@contextmanager
def raftd_node(*options: str, timeout: float = 30) -> Iterator[str]:
    """Yields the URL of a ready node with these further options. Afterwards, kills the node and deletes its data."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("RAFTD_")}
    with tempfile.TemporaryDirectory() as folder:
        log = Path(folder, "log")  # A pipe would have to be read until the end.
        with log.open("w") as output:
            node = subprocess.Popen(["raftd", "--listen", "127.0.0.1:0", "--data-dir", f"{folder}/data", *options],
                                    stdout=output, stderr=output, env=environment)
        try:
            deadline = time.monotonic() + timeout
            while not ((found := re.search(r"listening on .* as http://(\S+),", log.read_text()))
                       and is_ready(found[1])):
                if node.poll() is not None or time.monotonic() > deadline:
                    raise RuntimeError(f"raftd did not become ready:\n{log.read_text()}")
                time.sleep(0.01)
            yield f"http://{found[1]}"
        finally:
            node.kill()
            node.wait()
