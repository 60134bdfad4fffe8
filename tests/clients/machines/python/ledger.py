"""A service for a bank that stores random IDs. Tests edit FEE, or turn it into a Machine. ../javascript has its twin."""

from typing import Any
from uuid import uuid4

from raftd.machine import Refused, Service, State

FEE = 1
ledger = Service("ledger")


@ledger.command
def put(state: State, values: dict[str, Any], seconds: int | None = None) -> int:
    for key, value in values.items():
        state[key] = value
        state.expire(key, seconds)
    return len(state)


@ledger.command
def transfer(state: State, name: str, source: str, target: str, amount: int) -> dict[str, Any]:
    payer = state[f"account/{source}"]
    payer["balance"] -= amount + FEE
    receipt = {"id": str(uuid4()), "name": name, "source": source, "target": target, "amount": amount, "fee": FEE, "left": payer["balance"]}
    state[f"receipt/{receipt['id']}"] = receipt
    # With another fee, some accepted amounts are refused, and the reverse.
    if (amount + FEE) % 5 == 0:
        raise Refused("blocked amount", code="blocked", data={"case": str(uuid4())})
    state["account/fees"]["balance"] += FEE
    state[f"account/{target}"]["balance"] += amount
    return receipt


@ledger.command
def defer(state: State, key: str, command: dict[str, Any], seconds: int) -> None:
    state.schedule(key, command, after=seconds)


@ledger.query
def dump(state: State, prefix: str = "") -> dict[str, Any]:
    return dict(state.items(prefix))


@ledger.query
def describe(state: State) -> dict[str, int]:
    return {"keys": len(state), "fee": FEE}


if __name__ == "__main__":
    ledger.run()
