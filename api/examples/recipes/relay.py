"""Relays the live results of the tutorial's bank to browsers (docs/relay.md). Run it with: uvicorn relay:app --port 3000

When uvicorn stops, it waits for all tabs to close. So in production, add --timeout-graceful-shutdown 1. Before version
0.22, as in Debian 12, give it a short TimeoutStopSec= instead.
"""

import asyncio
import contextlib
import json
import logging
import re
from collections.abc import AsyncGenerator
from typing import Any

import raftd
from fastapi import Depends, FastAPI, HTTPException
from fastapi.responses import StreamingResponse

app, db = FastAPI(), raftd.AsyncClient()
feeds: dict[str, "Feed"] = {}
# These keep proxies and middleware from buffering or compressing the events.
HEADERS = {"Content-Type": "text/event-stream", "Cache-Control": "no-store, no-transform", "X-Accel-Buffering": "no",
           "Content-Encoding": "identity"}


class Feed:
    """One watch, its newest result, and an asyncio.Event for each tab."""

    def __init__(self, query: object) -> None:
        self.newest = ""
        self.tabs: set[asyncio.Event] = set()
        self.task = asyncio.create_task(self.watch(query))

    async def watch(self, query: object) -> None:
        try:
            async with db.watch_query(query) as responses:
                async for response in responses:
                    self.newest = f"data: {json.dumps(response.result)}\n\n"
                    self.wake_tabs()
        except raftd.RaftdError as error:
            logging.error("the watch of %s has ended: %s", query, error)
        finally:
            self.wake_tabs()

    def wake_tabs(self) -> None:
        for tab in self.tabs:
            tab.set()


async def relay(query: object) -> AsyncGenerator[str, None]:
    """Yields the events of one tab. An idle tab gets a comment, which keeps proxies from closing its stream."""
    key, tab, sent = json.dumps(query), asyncio.Event(), ""
    if key not in feeds or feeds[key].task.done():
        feeds[key] = Feed(query)
    feed = feeds[key]
    feed.tabs.add(tab)
    try:
        while not feed.task.done():
            tab.clear()
            event, sent = ":\n\n" if feed.newest == sent else feed.newest, feed.newest
            yield event  # Waits while this tab reads nothing.
            timer = asyncio.get_running_loop().call_later(15, tab.set)
            await tab.wait()
            timer.cancel()
    finally:
        feed.tabs.remove(tab)
        if not feed.tabs and feeds.get(key) is feed:
            feeds.pop(key).task.cancel()


class EventStream(StreamingResponse):
    body_iterator: AsyncGenerator[str, None]

    async def __call__(self, *arguments: Any) -> None:
        async with contextlib.aclosing(self.body_iterator):  # FastAPI leaves it open if a slow tab disconnects.
            await super().__call__(*arguments)


async def check_account(account: str) -> str:
    if not re.fullmatch("[a-z0-9]{1,40}", account):
        raise HTTPException(404)
    return account


@app.get("/balance/{account}")
async def balance(account: str = Depends(check_account)) -> EventStream:
    return EventStream(relay({"op": "balance", "account": account}), headers=HEADERS)


@app.post("/deposit/{account}")
async def deposit(account: str = Depends(check_account)) -> Any:
    return (await db.propose({"op": "deposit", "to": account, "amount": 1})).result
