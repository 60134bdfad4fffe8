"""A job queue. A worker takes a job on a lease; if the lease expires, another worker gets the job.

The state has these keys:

    job/ID      a job that is waiting or running
    lease/ID    the token of a running job's lease; this key expires
    failed/ID   a job that has used up its attempts
"""

import json
from itertools import islice
from typing import Any

from raftd.machine import Service, Refused, State

MAX_ATTEMPTS = 5
MAX_LEASE_SECONDS = 3600
MAX_TASK_BYTES = 8192
MAX_MOVES = 100  # Failed jobs that one `take` sets aside.
PAGE_SIZE = 100

jobs = Service("jobs")


@jobs.command
def add(state: State, task: Any) -> int:
    """Appends a job, and returns its ID."""
    if len(json.dumps(task)) > MAX_TASK_BYTES:
        raise Refused(f"a task may have at most {MAX_TASK_BYTES} bytes")
    job = state.index
    state[make_key("job", job)] = {"job": job, "task": task, "attempts": 0}
    return job


@jobs.command
def take(state: State, seconds: float = 30) -> dict[str, Any] | None:
    """Leases the oldest waiting job. Returns it with the lease's token, or None if the worker should try again later."""
    moves = 0
    for key in state.keys("job/"):  # Skips only running jobs, so a long queue costs no more than a short one.
        job = int(key.removeprefix("job/"))
        if make_key("lease", job) in state:
            continue
        if state[key]["attempts"] >= MAX_ATTEMPTS:
            state[make_key("failed", job)] = state.pop(key)
            moves += 1
            if moves == MAX_MOVES:
                break
            continue
        state[key]["attempts"] += 1
        state[make_key("lease", job)] = state.index
        renew(state, job, state.index, seconds)
        return {**state[key], "lease": state.index}
    return None


@jobs.command
def renew(state: State, job: int, lease: int, seconds: float = 30) -> None:
    """Lets a lease expire `seconds` from now."""
    check_lease(state, job, lease)
    if not 0 < seconds <= MAX_LEASE_SECONDS:
        raise Refused(f"seconds must be above 0, and at most {MAX_LEASE_SECONDS}")
    state.expire(make_key("lease", job), seconds)


@jobs.command
def finish(state: State, job: int, lease: int) -> None:
    """Deletes a job that is done."""
    check_lease(state, job, lease)
    del state[make_key("lease", job)]
    del state[make_key("job", job)]


@jobs.command
def discard(state: State, job: int) -> None:
    """Deletes a job in any condition. Unlike `take`, this also works when the state has reached its quota."""
    if not any([state.pop(make_key(kind, job), None) for kind in ("job", "lease", "failed")]):
        raise Refused(f"there is no job {job}")


@jobs.query
def waiting(state: State) -> bool:
    """Returns whether any job has no lease. Workers wait for that before they call `take`."""
    return any(key.replace("job/", "lease/") not in state for key in state.keys("job/"))


@jobs.query
def show(state: State, failed: bool = False, after: int = 0) -> list[Any]:
    """Returns a page of the unfinished jobs, or of the failed ones. For the next page, pass the last ID as `after`."""
    kind = "failed" if failed else "job"
    return list(islice(state.values(f"{kind}/", start=make_key(kind, after + 1)), PAGE_SIZE))


def make_key(kind: str, job: int) -> str:
    return f"{kind}/{job:020}"  # Padded, because keys sort as text.


def check_lease(state: State, job: int, lease: int) -> None:
    if state.get(make_key("lease", job)) != lease:
        raise Refused(f"job {job} does not have lease {lease}; it may have expired")


if __name__ == "__main__":
    jobs.run()
