"""Controls a client in any language through its driver, the program `drivers/NAME/run`.

Each line of a driver's input is a JSON object that starts a call, which runs beside all others:

    {"id": 2, "call": "add", "on": 1, "key": "n", "timeout_ms": 500}

`on` is the ID of the earlier call that has opened the client, lock, watch, mirror or registration. The driver prints any number of
{"id": 2, "event": ...}, and then {"id": 2, "result": ...} or {"id": 2, "error": ...}. An error has the members of `Failure`.

    on        call          arguments                               result
    -         connect       urls, token, timeout_ms                 opens a client
    client    propose       value, idempotency_key                  {"index": ..., "result": ...}
    client    query         value, stale                            the same
    client    get           key, stale                              the value, or null
    client    put           key, value, if_absent, idempotency_key  the key's version
    client    delete        key                                     whether it existed
    client    add           key, idempotency_key                    adds 1, and returns the sum
    client    update        key, gated                              the same. A gated function prints the old value as an event,
    update    resume                                                and waits for this call
    client    lock          key, ttl_ms, wait_ms                    opens a lock, and returns its fencing token
    lock      held                                                  whether it is held
    lock      lost                                                  ends when it is lost. `close` then fails with the reason
    client    register      key, value, ttl_ms                      opens a registration
    client    mirror        key (the prefix), stale                 opens a mirror
    mirror    peek                                                  its values by key
    client    watch         key                                     these three open a watch, print its events, and end with it:
    client    watch_prefix  key                                     ["reset"], ["put", KEY, VALUE, VERSION], ["delete", KEY] and
    client    watch_query   value                                   ["synced", INDEX], or {"index": ..., "result": ...}
    a stream  connected                                             whether the mirror or the watch is connected
    any       close

All arguments but `urls`, `key` and `value` are optional. Each call on a client but a watch or a lock also takes `timeout_ms`.
The driver of raftctl has only connect, propose, query, lock and close, and prints no results.
"""

import contextlib
import dataclasses
import itertools
import json
import os
import signal
import subprocess
import threading
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from harness import PROGRAM_DEADLINE

LIBRARIES = ("python", "asyncio", "javascript", "go", "java")


@dataclasses.dataclass
class Failure(Exception):
    """The error of a call. `kind` is Python's name of its class, and `key` the idempotency key of an UnknownOutcome."""

    kind: str
    message: str
    code: str | None = None
    status: int | None = None
    key: str | None = None

    def __str__(self) -> str:
        return repr(self)


class Call:
    """A call, and whatever it has opened."""

    def __init__(self, driver: "Driver", number: int, verb: str) -> None:
        self.driver, self.number, self.verb = driver, number, verb
        self.events: list[Any] = []
        self.outcome: dict[str, Any] = {}
        self.ended = threading.Event()

    def start(self, verb: str, **arguments: object) -> "Call":
        """Starts a call on what this one has opened."""
        return self.driver.start(verb, on=self.number, **arguments)

    def call(self, verb: str, **arguments: object) -> Any:
        """Makes such a call, and returns its result."""
        return self.start(verb, **arguments).result()

    def open(self, verb: str, **arguments: object) -> "Call":
        """Makes such a call, and returns it once it has succeeded."""
        call = self.start(verb, **arguments)
        call.result()
        return call

    def failure(self) -> Failure | None:
        """Waits for the end, and returns the error."""
        assert self.ended.wait(PROGRAM_DEADLINE), f"the call {self.verb} has not ended"
        assert self.outcome, f"the driver has exited during the call {self.verb}"
        return Failure(**self.outcome["error"]) if "error" in self.outcome else None

    def result(self) -> Any:
        """Waits for the end, and returns the result or raises the Failure."""
        if failure := self.failure():
            raise failure
        return self.outcome.get("result")


class Driver:
    """A running driver. `prefix` precedes its command."""

    def __init__(self, client: str, prefix: Sequence[str] = ()) -> None:
        environment = {name: value for name, value in os.environ.items() if not name.startswith(("RAFTD_", "RAFTCTL_"))}
        self.process = subprocess.Popen([*prefix, Path(__file__).parent / "drivers" / client / "run"], env=environment,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8", start_new_session=True)
        self._numbers = itertools.count(1)
        self._running: dict[int, Call] = {}
        self._writing = threading.Lock()
        self._reader = threading.Thread(target=self._read_output, daemon=True)
        self._reader.start()

    def close(self) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self._reader.join()
        self.process.communicate()

    def connect(self, urls: Sequence[str], **options: object) -> Call:
        """Returns a new client."""
        client = self.start("connect", urls=urls, **options)
        client.result()
        return client

    def start(self, verb: str, **arguments: object) -> Call:
        call = Call(self, next(self._numbers), verb)
        self._running[call.number] = call
        with self._writing:
            print(json.dumps({"id": call.number, "call": verb, **arguments}), file=self.process.stdin, flush=True)
        return call

    def _read_output(self) -> None:
        assert self.process.stdout is not None
        for line in self.process.stdout:
            message = json.loads(line)
            if "event" not in message:
                call = self._running.pop(message["id"])
                call.outcome = message
                call.ended.set()
            else:
                self._running[message["id"]].events.append(message["event"])
        for call in list(self._running.values()):
            call.ended.set()
