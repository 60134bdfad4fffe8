"""A bank in FastAPI. Each account also counts its transfers."""

import raftd
from fastapi import FastAPI, HTTPException

app = FastAPI()
db = raftd.AsyncClient(timeout=120)


@app.on_event("startup")
async def on_startup() -> None:
    await db.register("servers/fastapi", True)


@app.on_event("shutdown")
async def on_shutdown() -> None:
    await db.close()


@app.post("/transfer/{source}/{target}/{amount}")
async def transfer(source: str, target: str, amount: int) -> None:
    def move(accounts: list[dict[str, int]]) -> list[dict[str, int]]:
        if accounts[0]["balance"] < amount:
            raise HTTPException(409, "insufficient funds")
        return [{"balance": account["balance"] + change, "transfers": account["transfers"] + 1}
                for account, change in zip(accounts, (-amount, amount))]
    await db.update([f"accounts/{source}", f"accounts/{target}"], move)
