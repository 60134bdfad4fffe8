"""A state machine whose state depends on the time, on random numbers and on expiry."""

from raftd.machine import Machine, Refused, State

machine = Machine("expiring")


@machine.command
def append(state: State, key: str, seconds: float | None = None) -> object:
    if len(state.setdefault(key, [])) == 5:
        raise Refused("the list is full")
    state[key].append([state.now, state.random()])
    state.expire(key, seconds)
    return state[key]


@machine.query
def exists(state: State, key: str) -> bool:
    return key in state


if __name__ == "__main__":
    machine.run()
