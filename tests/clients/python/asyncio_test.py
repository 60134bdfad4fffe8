"""Cancellation, and whatever else only AsyncClient has."""

import asyncio
import gc
import inspect
import itertools
import subprocess
import sys
import unittest
from collections.abc import Awaitable, Callable
from unittest import mock

import raftd
from harness import DEADLINE, wait_for
from support import USES_ASYNCIO, ClientTest


async def hold_lock(db: raftd.AsyncClient) -> None:
    async with db.lock("k", ttl=600):
        await asyncio.sleep(0)


async def register(db: raftd.AsyncClient) -> None:
    async with db.register("k", 1, ttl=600):
        await asyncio.sleep(0)


async def hedge_write(db: raftd.AsyncClient) -> None:
    with mock.patch("raftd._retry.Retry.choose_hedge_delay", return_value=0):
        await db.add("n")


async def sync_mirror(db: raftd.AsyncClient) -> None:
    async with db.mirror("") as mirror:
        await mirror.sync()


async def read_watch(db: raftd.AsyncClient) -> None:
    async for event in db.watch("k"):
        if event.type == "synced":
            break


async def wait_for_result(db: raftd.AsyncClient) -> None:
    await db.wait_for({"op": "get", "key": "k"}, mock.AsyncMock(side_effect=[False, True]))


class SteppingLoop(asyncio.SelectorEventLoop):
    """Cancels a task after a number of callbacks were scheduled. With `insist`, repeats that in each turn, as AnyIO does."""

    countdown = 0

    def cancel_after(self, steps: int, task: asyncio.Task, insist: bool) -> None:
        self.countdown, self.task, self.insist = steps, task, insist

    def call_soon(self, *arguments: object, **options: object) -> asyncio.Handle:
        self.countdown -= 1
        if self.countdown == 0:
            super().call_soon(self.cancel)
        return super().call_soon(*arguments, **options)

    def cancel(self) -> None:
        self.was_running = self.was_running or not self.task.done()
        if self.task.cancel() and self.insist:
            self.call_soon(self.cancel)


@unittest.skipUnless(USES_ASYNCIO, "only for asyncio")
class AsyncioTest(ClientTest):
    def run_async(self, function: Callable[[raftd.AsyncClient], Awaitable[None]], urls: list[str] | None = None) -> None:
        async def run() -> None:
            async with raftd.AsyncClient(urls or self.rig.proxied) as db:
                await function(db)
        loop, errors = SteppingLoop(), []
        self.addCleanup(loop.close)
        loop.set_exception_handler(lambda _, context: errors.append(context))
        loop.call_later(4 * DEADLINE, loop.stop)
        loop.run_until_complete(run())
        gc.collect()
        self.assertEqual((asyncio.all_tasks(loop), errors), (set(), []))

    def test_both_clients_have_the_same_calls(self) -> None:
        def describe(kind: type) -> dict:
            return {name: [(each.name, each.kind, each.default) for each in inspect.signature(method).parameters.values()]
                    for name, method in inspect.getmembers(kind, inspect.isfunction) if name == "__init__" or not name.startswith("_")}
        for name in ("Client", "Lock", "Mirror", "Registration", "Watch"):
            self.assertEqual(describe(getattr(raftd, "Async" + name)), describe(getattr(raftd, name)))

    async def cancel_and_check(self, db: raftd.AsyncClient, job: Callable, steps: int, insist: bool) -> bool:
        """Returns False if the job has ended before the cancellation."""
        loop, transport = asyncio.get_running_loop(), db._core.transport
        task = asyncio.create_task(job(db))
        loop.was_running = False
        loop.cancel_after(steps, task, insist)
        while others := asyncio.all_tasks() - {asyncio.current_task()}:
            self.assertEqual((await asyncio.wait(others, timeout=DEADLINE))[1], set())
        self.assertEqual(task.cancelled(), loop.was_running)
        loop.countdown = 0
        self.assertIsNone(await db.get("k"), (job, steps))
        transport.pool.retire(transport.rotation.nodes[0])
        self.assertEqual((transport.pool._open, transport.cleanups, transport._calls._queues), (set(), set(), {}))
        return loop.was_running

    def test_cancelling_at_each_step_leaks_no_key_task_or_socket(self) -> None:
        async def run(db: raftd.AsyncClient) -> None:
            for job, insist in itertools.product((hold_lock, register, hedge_write, sync_mirror, read_watch, wait_for_result), (False, True)):
                for steps in itertools.count(1):
                    if not await self.cancel_and_check(db, job, steps, insist):
                        break
                self.assertGreater(steps, 5)
        self.run_async(run, self.rig.urls)

    def test_cancelled_waiters_leave_the_lock_to_the_others(self) -> None:
        async def run(db: raftd.AsyncClient) -> None:
            lock = await asyncio.create_task(db.lock("k", ttl=600))
            waiters = [asyncio.create_task(hold_lock(db)) for _ in range(50)]
            await asyncio.to_thread(wait_for, lambda: len({request["body"] for request in self.rig.requests("absent")}) > 50, "all have tried")
            for waiter in waiters[:40]:
                waiter.cancel()
            await lock.release()
            await asyncio.gather(*waiters[40:])
            await asyncio.wait(waiters)
            self.assertEqual((await db.get("k"), db._core.transport.waiters._queues), (None, {}))
        self.run_async(run)

    def test_iterators_survive_a_cancelled_wait(self) -> None:
        async def run(db: raftd.AsyncClient) -> None:
            mirror, watch = await db.mirror("k"), db.watch("k")
            changes = mirror.changes()
            self.assertEqual([(await anext(watch)).type for _ in range(2)], ["reset", "synced"])
            for iterator in (watch, changes):
                with self.assertRaises(asyncio.TimeoutError):
                    await asyncio.wait_for(anext(iterator), 0.01)
            await db.update("k", lambda _: 1)
            self.assertEqual(((await anext(watch)).value, await anext(changes)), (1, {"k": 1}))
            self.assertEqual([await asyncio.wait_for(mirror.changed(0), DEADLINE) for _ in range(2)], [True, False])
        self.run_async(run)

    def test_query_watch_survives_a_cancelled_wait_and_the_end_of_its_loop(self) -> None:
        watch = raftd.AsyncClient(self.rig.proxied).watch_query({"op": "get", "key": "k"})

        async def begin() -> None:
            await anext(watch)
            with self.assertRaises(asyncio.TimeoutError):
                await asyncio.wait_for(anext(watch), 0.01)

        async def resume() -> None:
            async with watch:
                self.assertEqual((await asyncio.wait_for(anext(watch), DEADLINE)).result["value"], 1)
            self.assertEqual(asyncio.all_tasks(), {asyncio.current_task()})

        asyncio.run(begin())
        self.direct.put("k", 1)
        asyncio.run(resume())
        self.wait_disconnected()

    def test_blocking_client_works_inside_a_loop(self) -> None:
        async def run(_: raftd.AsyncClient) -> None:
            with raftd.Client(self.rig.urls) as db, db.lock("k"):
                self.assertEqual(list(db.mirror("")), ["k"])
        self.run_async(run)

    def test_end_of_the_loop_releases_a_lock_without_a_warning(self) -> None:
        program = """if True:
            import asyncio, raftd, sys
            db = raftd.AsyncClient(sys.argv[1])
            async def hold(held):
                async with db, db.mirror(""), db.lock("k", ttl=600):
                    held.set()
                    await asyncio.sleep(600)
            async def main():
                asyncio.create_task(hold(held := asyncio.Event()))
                await held.wait()
            asyncio.run(main())"""
        command = [sys.executable, "-Werror", "-c", program, self.rig.urls[0].replace("127.0.0.1", "localhost")]
        result = subprocess.run(command, capture_output=True, timeout=DEADLINE, check=False)
        self.assertEqual((result.returncode, result.stderr, self.db.get("k")), (0, b"", None))
