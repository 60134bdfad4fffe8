"""A service whose handlers do what would break a careless library."""

import logging
import multiprocessing
import os
import subprocess
import sys
import time
from typing import Any

from raftd.machine import Refused, Service, State

logging.basicConfig(stream=sys.stdout, level=logging.INFO)
logging.info("logged before run")
service = Service("unruly", query_process=False)  # So `dump` names the process of the commands.


@service.command
def book(state: State, seat: str, guest: str) -> str:
    logging.info("booking")
    os.write(1, b"written to the descriptor\n")
    if seat in state:
        raise Refused("the seat is taken", code="taken", data=state[seat])
    state[seat] = guest
    return guest


@service.command
def drain(state: State) -> list[str]:
    return [state.pop(next(iter(state))) for _ in range(len(state))]


@service.command
def recurse(state: State, depth: int = 0) -> None:
    """Reads from the node at each depth up to the interpreter's limit."""
    state._values.clear()
    try:
        state.get(f"absent/{depth}")
    except RecursionError:
        pass
    recurse(state, depth + 1)


@service.command
def fork(state: State) -> int:
    if os.fork() == 0:
        sys.exit(3)
    return os.waitstatus_to_exitcode(os.wait()[1])


@service.command
def terminate(state: State) -> list[int | None]:
    program = subprocess.Popen(["sleep", "10"])
    program.terminate()
    worker = multiprocessing.get_context("fork").Process(target=time.sleep, args=[10])
    worker.start()
    worker.terminate()
    worker.join()
    return [program.wait(), worker.exitcode]


@service.command
def sleep(state: State) -> None:
    state["slept"] = True
    time.sleep(1000)


@service.query
def dump(state: State) -> Any:
    return os.getpid(), dict(state.items())


service.run()
