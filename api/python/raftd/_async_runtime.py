"""The operations that wait, for asyncio."""

import asyncio
import math
import socket
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any, TypeVar

from ._runtime import Job, Runtime
from ._scope import Scope, on_any_cancel

T = TypeVar("T")


class AsyncRuntime(Runtime):
    """Uses the running loop of each call, so a client can be created before there is one."""

    def __init__(self) -> None:
        self._tasks: set[asyncio.Task[None]] = set()  # The loop keeps only weak references.

    async def wait(self, timeout: float, *scopes: Scope) -> None:
        event = asyncio.Event()
        with on_any_cancel(scopes, event.set), _on_timeout(timeout, event.set):
            await event.wait()

    def start(self, job: Job, name: str) -> Job:
        task = self._create_task(job, name)

        async def join() -> None:
            if not task.done():
                await asyncio.wait([task])
        return join

    def protect(self, job: Job) -> Job:
        task: asyncio.Task[None] | None = None

        async def run_once() -> None:
            nonlocal task
            if task is None or task.cancelled():  # At its end, `asyncio.run` cancels every task.
                task = self._create_task(job, "raftd-cleanup")
            await asyncio.shield(task)
        return run_once

    async def resolve(self, host: str, port: int, timeout: float, scope: Scope) -> list[Any]:
        with suppress(socket.gaierror):  # An IP address need not wait for a thread of the loop's executor.
            return socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=socket.AI_NUMERICHOST)
        return await _run_operation(asyncio.get_running_loop().getaddrinfo(host, port, type=socket.SOCK_STREAM), timeout, scope)

    async def connect(self, sock: socket.socket, address: Any, timeout: float, scope: Scope) -> None:
        sock.setblocking(False)
        await _run_operation(asyncio.get_running_loop().sock_connect(sock, address), timeout, scope)

    async def send(self, sock: socket.socket, data: bytes, timeout: float, scope: Scope) -> None:
        with suppress(BlockingIOError):
            data = data[sock.send(data):]
        if data:
            await _run_operation(asyncio.get_running_loop().sock_sendall(sock, data), timeout, scope)

    async def receive(self, sock: socket.socket, size: int, timeout: float, scope: Scope) -> bytes:
        return await _run_operation(asyncio.get_running_loop().sock_recv(sock, size), timeout, scope)

    def _create_task(self, job: Job, name: str) -> "asyncio.Task[None]":
        task = asyncio.create_task(job(), name=name)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task


@contextmanager
def _on_timeout(timeout: float, callback: Callable[[], object]) -> Iterator[None]:
    timer = asyncio.get_running_loop().call_later(timeout, callback) if timeout < math.inf else None
    try:
        yield
    finally:
        if timer is not None:
            timer.cancel()


async def _run_operation(operation: Awaitable[T], timeout: float, scope: Scope) -> T:
    """Returns the result of an operation, or raises OSError. Before Python 3.12, `wait_for` could swallow a cancellation."""
    task = asyncio.ensure_future(operation)
    try:
        # The timeout takes effect one iteration later, so that the task can return the bytes that it has already received.
        with scope.on_cancel(task.cancel), _on_timeout(timeout, lambda: task.get_loop().call_soon(task.cancel)):
            await asyncio.wait([task])
    except asyncio.CancelledError:
        task.cancel()
        while not task.done():  # The loop must unregister the socket before the caller closes it.
            with suppress(asyncio.CancelledError):
                await asyncio.wait([task])
        if not task.cancelled():
            task.exception()  # Otherwise asyncio would log it.
        raise
    if task.cancelled():
        raise ConnectionAbortedError("the connection was closed") if scope.cancelled else TimeoutError("timed out")
    return task.result()
