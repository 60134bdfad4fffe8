"""The operations that wait. All other modules are coroutines on top of them, and so serve both clients."""

import socket
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import Any, TypeVar, cast

from ._scope import Scope, on_any_cancel

T = TypeVar("T")
Job = Callable[[], Coroutine[Any, Any, None]]

JOIN_TIMEOUT = 1.0  # Seconds. A thread can be stuck in a DNS lookup, or behind a read that a signal handler has interrupted.


class Runtime(ABC):
    """Threads or asyncio. To interrupt an operation on a socket, the caller shuts the socket down and cancels the scope."""

    @abstractmethod
    async def wait(self, timeout: float, *scopes: Scope) -> None:
        """Returns when one of the scopes is cancelled, or after the timeout."""

    @abstractmethod
    def start(self, job: Job, name: str) -> Job:
        """Runs a job in the background. Returns a function that waits for its end."""

    @abstractmethod
    def protect(self, job: Job) -> Job:
        """Returns a function that runs a job once. Each call waits for its end, and cancelling the caller does not stop it."""

    @abstractmethod
    async def resolve(self, host: str, port: int, timeout: float, scope: Scope) -> list[Any]:
        """Returns the result of `getaddrinfo`."""

    @abstractmethod
    async def connect(self, sock: socket.socket, address: Any, timeout: float, scope: Scope) -> None:
        """Connects to a resolved address."""

    @abstractmethod
    async def send(self, sock: socket.socket, data: bytes, timeout: float, scope: Scope) -> None:
        """Sends all bytes."""

    @abstractmethod
    async def receive(self, sock: socket.socket, size: int, timeout: float, scope: Scope) -> bytes:
        """Returns up to `size` bytes, or none at the end of the connection."""

    async def back_off(self, seconds: float, scope: Scope) -> None:
        """Pauses between two attempts."""
        await self.wait(seconds, scope)


class ThreadRuntime(Runtime):
    """Blocks the calling thread. Its coroutines never suspend, so `run_blocking` needs no event loop."""

    async def wait(self, timeout: float, *scopes: Scope) -> None:
        gate = threading.Lock()  # Setting an Event could deadlock in a signal handler.
        gate.acquire()

        def on_cancel() -> None:
            with suppress(RuntimeError):
                gate.release()

        with on_any_cancel(scopes, on_cancel):
            gate.acquire(timeout=max(timeout, 0) if timeout < threading.TIMEOUT_MAX else -1)

    def start(self, job: Job, name: str) -> Job:
        thread = threading.Thread(target=lambda: run_blocking(job()), name=name, daemon=True)
        thread.start()

        async def join() -> None:
            thread.join(JOIN_TIMEOUT)
        return join

    def protect(self, job: Job) -> Job:
        mutex = threading.RLock()
        started = False

        async def run_once() -> None:
            nonlocal started
            with mutex:
                if not started:
                    started = True
                    await job()
        return run_once

    async def resolve(self, host: str, port: int, timeout: float, scope: Scope) -> list[Any]:
        return socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)

    async def connect(self, sock: socket.socket, address: Any, timeout: float, scope: Scope) -> None:
        sock.settimeout(timeout)
        sock.connect(address)

    async def send(self, sock: socket.socket, data: bytes, timeout: float, scope: Scope) -> None:
        sock.settimeout(timeout)
        sock.sendall(data)

    async def receive(self, sock: socket.socket, size: int, timeout: float, scope: Scope) -> bytes:
        sock.settimeout(timeout)
        return sock.recv(size)


def run_blocking(coroutine: Coroutine[Any, Any, T]) -> T:
    """Returns the result of a coroutine that uses ThreadRuntime."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        return cast(T, end.value)
    raise AssertionError("a blocking call has suspended")
