"""A service that records each run of a timer. Tests edit the constants. ../javascript has its twin."""

from typing import Any

from raftd.machine import Service, State

VERSION = 1
HAS_HANDLER = 1
FAILS = 0
service = Service("alarms")


def set_timer(state: State, slot: str, name: str, seconds: float) -> None:
    state.schedule(f"timer/{slot}", {"op": "ring", "name": name, "at": state.now + seconds}, after=seconds)


@service.command
def cancel(state: State, slot: str) -> str | None:
    """Returns the name of the timer that was waiting."""
    return state.pop(f"timer/{slot}", {}).get("name")


@service.command
def schedule(state: State, slot: str, name: str, seconds: float) -> str | None:
    """Returns the name of the timer that it replaces."""
    replaced = state.get(f"timer/{slot}", {}).get("name")
    set_timer(state, slot, name, seconds)
    return replaced


def ring(state: State, name: str, at: float) -> None:
    state.setdefault(f"rung/{name}", []).append({"index": state.index, "early": state.now < at - 0.001})
    if FAILS:
        raise ValueError(name)
    if name.startswith("tick-"):
        set_timer(state, "tick", f"tick-{int(name[5:]) + 1}", 0.05)


if HAS_HANDLER:
    service.private_command(ring)


@service.query
def dump(state: State, prefix: str) -> dict[str, Any]:
    return dict(state.items(prefix))


@service.query
def version(state: State) -> int:
    return VERSION


service.run()
