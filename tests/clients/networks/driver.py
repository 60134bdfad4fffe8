"""Controls a client in any language through its driver.

A driver is the program `drivers/NAME/run`, and each folder there runs the scenarios. It creates one client, with the URLs in
RAFTD_URLS and the timeout in its only argument. All times are in milliseconds. Each line of its input starts a call, which runs beside
all others:

    ID propose TIMEOUT JSON
    ID query TIMEOUT JSON
    ID lock TTL NAME            acquires the lock, and releases it at once

The driver of a library also has these calls:

    ID hold TTL NAME                acquires the lock, and releases it once it is lost
    ID mirror TIMEOUT CONSISTENCY   loads the driver's mirror of all keys
    ID peek 0 KEY                   reads that mirror, and prints `ID ok CONNECTED VALUE`, such as `7 ok false 1`

The driver first prints `ready`. When a call ends, it prints `ID ok`, `ID rejected DETAIL` if it had no effect, or else `ID failed DETAIL`.
"""

import contextlib
import json
import os
import signal
import subprocess
import threading
from collections.abc import Sequence
from pathlib import Path

from harness import PROGRAM_DEADLINE, wait_for

FOLDER = Path(__file__).parent / "drivers"
CLIENTS = sorted(program.parent.name for program in FOLDER.glob("*/run"))
LIBRARIES = [client for client in CLIENTS if client != "raftctl"]


class Driver:
    """A running driver. `prefix` precedes its command."""

    def __init__(self, client: str, url: str, timeout_ms: int, prefix: Sequence[str] = ()) -> None:
        environment = {name: value for name, value in os.environ.items() if not name.startswith(("RAFTD_", "RAFTCTL_"))}
        self._process = subprocess.Popen([*prefix, str(FOLDER / client / "run"), str(timeout_ms)], env={**environment, "RAFTD_URLS": url},
                                         stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True)
        self._timeout_ms = timeout_ms
        self._started = False
        self._calls = 0
        self._outcomes: dict[int, str] = {}
        self._reader = threading.Thread(target=self._read_outcomes, daemon=True)
        self._reader.start()

    def close(self) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._reader.join()
        self._process.communicate()

    def wait_started(self) -> None:
        wait_for(lambda: self._started or not self._reader.is_alive(), "the driver starts", PROGRAM_DEADLINE)
        assert self._started, "the driver has not started"

    def propose(self, command: object, timeout_ms: int | None = None) -> int:
        """Starts a call and returns its ID, as the following methods do."""
        return self._start_call("propose", timeout_ms or self._timeout_ms, json.dumps(command))

    def query(self, query: object) -> int:
        return self._start_call("query", self._timeout_ms, json.dumps(query))

    def lock(self, name: str, ttl_ms: int) -> int:
        return self._start_call("lock", ttl_ms, name)

    def hold(self, name: str, ttl_ms: int) -> int:
        return self._start_call("hold", ttl_ms, name)

    def mirror(self, consistency: str, timeout_ms: int | None = None) -> int:
        return self._start_call("mirror", timeout_ms or self._timeout_ms, consistency)

    def peek(self, key: str) -> int:
        return self._start_call("peek", 0, key)

    def wait(self, call: int) -> str:
        """Returns the outcome of a call, with its detail."""
        wait_for(lambda: call in self._outcomes or not self._reader.is_alive(), f"call {call} ends", PROGRAM_DEADLINE)
        assert call in self._outcomes, "the driver has exited"
        return self._outcomes[call]

    def _start_call(self, verb: str, milliseconds: int, argument: str) -> int:
        self._calls += 1
        print(self._calls, verb, milliseconds, argument, file=self._process.stdin, flush=True)
        return self._calls

    def _read_outcomes(self) -> None:
        assert self._process.stdout is not None
        self._started = self._process.stdout.readline() == "ready\n"
        for line in self._process.stdout:
            call, outcome = line.rstrip().split(" ", 1)
            self._outcomes[int(call)] = outcome
