"""A service whose requests list the calls of the state. ../javascript has its twin."""

from itertools import islice
from typing import Any

from raftd.machine import Refused, Service, State

service = Service("steps")


def run_step(state: State, name: str, key: str, argument: Any) -> Any:
    match name:
        case "get":
            return state.get(key)
        case "has":
            return [other in state for other in argument]
        case "size":
            return len(state)
        case "list":
            return list(islice(state.items(key, argument["start"], reverse=argument["reverse"]), argument["limit"]))
        case "set":
            state[key] = argument
        case "delete":
            state.pop(key, None)
        case "expire":
            if key in state:
                state.expire(key, argument)
        case "schedule":
            state.schedule(key, {"op": "fire", "steps": argument["steps"]}, at=argument["seconds"])
        case "refuse":
            raise Refused("no")
        case "fail":
            state.schedule(key, {"op": "absent"}, after=1)
    return None


@service.command
@service.query
def run(state: State, steps: list[Any]) -> list[Any]:
    return [run_step(state, *step) for step in steps]


@service.private_command
def fire(state: State, steps: list[Any]) -> list[Any]:
    return run(state, steps)


service.run()
