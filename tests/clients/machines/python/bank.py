"""A bank that writes before it validates, so that every failed transfer needs a rollback. ../javascript has its twin."""

from typing import Any

from raftd.machine import Machine, Refused, State

FEE = 1
bank = Machine("bank")


@bank.command
def create(state: State, balances: dict[str, int]) -> None:
    for account, balance in balances.items():
        state[f"account/{account}"] = {"balance": balance}


@bank.command
def transfer(state: State, name: str, source: str, target: str, amount: int) -> dict[str, Any]:
    payer = state[f"account/{source}"]
    payer["balance"] -= amount + FEE
    receipt = {"source": source, "target": target, "amount": amount, "fee": FEE, "left": payer["balance"]}
    state[f"receipt/{name}"] = receipt
    if payer["balance"] < 0:
        raise Refused("insufficient funds")
    # With another fee, some accepted amounts are rejected, and the reverse.
    if (amount + FEE) % 5 == 0:
        raise Refused("blocked amount")
    state["account/fees"]["balance"] += FEE
    state[f"account/{target}"]["balance"] += amount
    return receipt


@bank.query
def dump(state: State, prefix: str) -> dict[str, Any]:
    return {key.removeprefix(prefix): value for key, value in state.items(prefix)}


if __name__ == "__main__":
    bank.run()
