"""Gives AsyncClient the interface of Client, so that the same tests cover both. A loop in another thread runs all of its code."""

import asyncio
import atexit
import concurrent.futures
import inspect
import threading
from collections.abc import AsyncIterator, Callable, Mapping
from typing import Any

import raftd

_loop = asyncio.new_event_loop()
threading.Thread(target=_loop.run_forever, daemon=True).start()
_queues: dict[threading.Thread, asyncio.Queue] = {}  # Each thread of a test has a task of its own.


async def _run_job(job: Callable[[], Any], future: concurrent.futures.Future) -> None:
    try:
        result = job()
        future.set_result(await result if inspect.isawaitable(result) else result)
    except Exception as error:
        future.set_exception(error)


async def _serve(queue: asyncio.Queue) -> None:
    while True:
        await _run_job(*await queue.get())


@atexit.register
def _stop_tasks() -> None:
    async def cancel_others() -> None:
        for task in asyncio.all_tasks() - {asyncio.current_task()}:
            task.cancel()
            await asyncio.wait([task])
    asyncio.run_coroutine_threadsafe(cancel_others(), _loop).result()


def _call(function: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
    thread, future = threading.current_thread(), concurrent.futures.Future()
    if thread not in _queues:
        _queues[thread] = asyncio.Queue()
        asyncio.run_coroutine_threadsafe(_serve(_queues[thread]), _loop)
    _loop.call_soon_threadsafe(_queues[thread].put_nowait, (lambda: function(*arguments, **options), future))
    return _wrap(future.result())


class Blocking:
    def __init__(self, target: Any) -> None:
        self._target = target

    def __getattr__(self, name: str) -> Any:
        def call(*arguments: Any, **options: Any) -> Any:
            return _call(member, *arguments, **options)
        member = getattr(self._target, name)
        call.__name__ = name
        return call if inspect.ismethod(member) else _wrap(member)

    def __repr__(self) -> str:
        return repr(self._target)

    def __enter__(self) -> Any:
        return self.__aenter__()

    def __exit__(self, *exception: Any) -> Any:
        return self.__aexit__(*exception)


class BlockingClient(Blocking):
    def update(self, key: Any, function: Callable[[Any], Any], **options: Any) -> Any:
        return _call(self._target.update, key, lambda value: asyncio.to_thread(function, value), **options)


class BlockingIterator(Blocking):
    def __iter__(self) -> Any:
        return self

    def __next__(self) -> Any:
        try:
            return _call(self._target.__anext__)
        except StopAsyncIteration:
            raise StopIteration from None


class BlockingMirror(Blocking, Mapping):
    def __getitem__(self, key: str) -> Any:
        return self._target[key]

    def __iter__(self) -> Any:
        return iter(self._target)

    def __len__(self) -> int:
        return len(self._target)


class BlockingEvent(Blocking):
    def wait(self, timeout: float) -> bool:
        try:
            return _call(asyncio.wait_for, self._target.wait(), timeout)
        except asyncio.TimeoutError:
            return False


WRAPPERS = {raftd.AsyncClient: BlockingClient, raftd.AsyncMirror: BlockingMirror, raftd.AsyncLock: Blocking,
            raftd.AsyncRegistration: Blocking, asyncio.Event: BlockingEvent, AsyncIterator: BlockingIterator}


def _wrap(value: Any) -> Any:
    return next((wrapper(value) for kind, wrapper in WRAPPERS.items() if isinstance(value, kind)), value)


def create_client(*arguments: Any, **options: Any) -> BlockingClient:
    return BlockingClient(raftd.AsyncClient(*arguments, **options))
