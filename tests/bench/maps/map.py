"""The `put` of hashmap as a program."""

from raftd.machine import Machine, State

machine = Machine("map")


@machine.command
def put(state: State, key: str, value: str) -> None:
    state[key] = value


if __name__ == "__main__":
    machine.run()
