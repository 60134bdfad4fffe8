"""The driver of raftd.Client, or with the argument `asyncio` of raftd.AsyncClient."""

import asyncio
import inspect
import json
import os
import queue
import sys
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import raftd

USES_ASYNCIO = sys.argv[1:] == ["asyncio"]
opened: dict[int, Any] = {}
printing = threading.Lock()


def send(**message: object) -> None:
    with printing:
        print(json.dumps(message), flush=True)


async def invoke(function: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
    """Calls a method of either kind of client."""
    if not USES_ASYNCIO:
        return await asyncio.to_thread(function, *arguments, **options)
    result = function(*arguments, **options)
    return await result if inspect.isawaitable(result) else result


def describe(item: Any) -> object:
    match item:
        case raftd.Response():
            return {"index": item.index, "result": item.result}
        case raftd.Put():
            return ["put", item.key, item.value, item.modified]
        case raftd.Delete():
            return ["delete", item.key]
        case raftd.Synced():
            return ["synced", item.index]
    return ["reset"]


async def follow(call: int, watch: Any) -> None:
    opened[call] = watch
    while item := await (anext(watch, None) if USES_ASYNCIO else invoke(next, watch, None)):
        send(id=call, event=describe(item))


async def update(call: int, db: Any, key: str, gated: bool = False, **options: Any) -> Any:
    def pass_gate(old: int) -> int:
        send(id=call, event=old)
        opened[call].get()
        return old + 1
    if not gated:
        return await invoke(db.update, key, lambda old: old + 1, default=0, **options)
    opened[call] = queue.SimpleQueue()
    return await invoke(db.update, key, (lambda old: asyncio.to_thread(pass_gate, old)) if USES_ASYNCIO else pass_gate, default=0, **options)


async def run_call(call: int, verb: str, target: Any, arguments: list[Any], options: dict[str, Any]) -> object:
    match verb:
        case "connect":
            opened[call] = (raftd.AsyncClient if USES_ASYNCIO else raftd.Client)(**options)
        case "propose" | "query":
            return describe(await invoke(getattr(target, verb), *arguments, **options))
        case "put":
            return await invoke(target.create if options.pop("if_absent", False) else target.put, *arguments, **options)
        case "update":
            return await update(call, target, *arguments, **options)
        case "resume":
            target.put(None)
        case "lock" | "register" | "mirror":
            opened[call] = await invoke(getattr(target, verb), *arguments, **options)
            return opened[call].fence if verb == "lock" else None
        case "held":
            return not target.lost.is_set()
        case "lost":
            await invoke(target.lost.wait)
        case "peek":
            return target.copy()
        case "watch" | "watch_prefix" | "watch_query":
            await follow(call, getattr(target, verb)(*arguments))
        case "connected":
            return target.connected
        case "close":
            await invoke(target.release if hasattr(target, "release") else target.close)
        case _:
            return await invoke(getattr(target, verb), *arguments, **options)
    return None


async def serve(request: dict[str, Any]) -> None:
    call, verb, target = request.pop("id"), request.pop("call"), opened.get(request.pop("on", 0))
    arguments = [request.pop(name) for name in ("key", "value") if name in request]
    options = {name.removesuffix("_ms"): value / 1000 if name.endswith("_ms") else value for name, value in request.items()}
    if options.pop("stale", False):
        options["consistency"] = "stale"
    try:
        send(id=call, result=await run_call(call, verb, target, arguments, options))
    except Exception as error:
        send(id=call, error={"kind": type(error).__name__, "message": str(error), "code": getattr(error, "code", None),
                             "status": getattr(error, "status", None), "key": getattr(error, "idempotency_key", None)})


loop = asyncio.new_event_loop()
loop.set_default_executor(ThreadPoolExecutor(max_workers=1000))
threading.Thread(target=loop.run_forever, daemon=True).start()
running = set()  # The loop's references to its tasks are weak.
for line in sys.stdin:
    running.add(future := asyncio.run_coroutine_threadsafe(serve(json.loads(line)), loop))
    future.add_done_callback(running.discard)
os._exit(0)  # Calls may still block threads.
