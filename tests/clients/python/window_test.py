"""The window of large writes. tests/clients/networks has the scenarios that all clients share."""

import asyncio
import unittest

import raftd
from support import USES_ASYNCIO, ClientTest

LARGE = "v" * 1_000_000  # Two such writes fill the window.


@unittest.skipUnless(USES_ASYNCIO, "only for asyncio")
class WindowTest(ClientTest):
    def test_cancelled_writes_leave_the_window(self) -> None:
        async def run() -> None:
            async with raftd.AsyncClient(self.rig.proxied) as db:
                writes = [asyncio.create_task(db.put("held", LARGE)) for _ in range(4)]
                await asyncio.to_thread(self.wait_requests, "held", 2)
                for write in reversed(writes):
                    write.cancel()
                await db.put("k", LARGE)
        self.rig.fault(match="held", hold=True, forward=False, times=None)
        asyncio.run(run())
        self.assertEqual(self.db.get("k"), LARGE)
