"""The base class of the scenarios. One process runs them for one client."""

import atexit
import functools
import os
from collections.abc import Sequence
from typing import Any

from driver import LIBRARIES, Call, Driver, Failure
from harness import wait_for
from node_logs import LoggedTest
from rig import Rig

CLIENT = os.environ["CLIENT"]
MIX = os.environ.get("MIX", " ".join(LIBRARIES)).split()  # The libraries that meet if CLIENT is "mixed".
PATIENT_MS = 600_000  # Outlasts every scenario.
BRIEF_MS = 500  # The timeout of a call that is meant to run out of time.
LOST_RESPONSE = {"cut_after": 0}


@functools.cache
def get_driver(client: str) -> Driver:
    """Returns the driver that the scenarios share."""
    driver = Driver(client)
    atexit.register(driver.close)
    return driver


class Scenario(LoggedTest):
    """The tests of a class share a cluster, which is healthy and has no keys when each begins. `db` reaches it through the proxies."""

    clients: Sequence[str] = LIBRARIES  # The values of CLIENT for which the class runs.
    options: dict[str, Any] = {"count": 1}  # The arguments of the Rig.
    rig: Rig

    @classmethod
    def setUpClass(cls) -> None:
        cls.rig = Rig(**cls.options)
        cls.addClassCleanup(cls.rig.close)

    def setUp(self) -> None:
        self.rig.heal()
        self.write({"op": "delete", "prefix": "", "all": True})
        self.rig.forget_requests()

    def tearDown(self) -> None:
        self.rig.heal()  # A client that closes releases its locks.

    @functools.cached_property
    def db(self) -> Call:
        return self.connect()

    def start_driver(self, prefix: Sequence[str] = (), library: str = CLIENT) -> Driver:
        """Returns a driver for this test alone, which it may freeze or kill."""
        driver = Driver(library, prefix)
        self.addCleanup(driver.close)
        return driver

    def connect(self, urls: Sequence[str] = (), library: str = CLIENT, **options: object) -> Call:
        """Returns a client, by default of the proxies. The test closes it."""
        client = get_driver(library).connect(urls or self.rig.proxied, **options)
        self.addCleanup(client.call, "close")
        return client

    def connect_at(self, node: int, library: str = CLIENT, **options: object) -> Call:
        """Returns a client that starts at this node, and bypasses the proxies."""
        return self.connect(self.rig.urls[node:] + self.rig.urls[:node], library, **options)

    def inject(self, *faults: dict) -> None:
        """Adds these faults, which apply to the next requests in turn."""
        for fault in faults:
            self.rig.fault(**fault)

    def start_update(self, db: Call, key: str) -> Call:
        """Returns an update whose function has begun, and waits to be resumed."""
        update = db.start("update", key=key, gated=True)
        wait_for(lambda: update.events, "the function runs")
        return update

    def write(self, command: object, node: int = 0) -> Any:
        """Sends a command without the client. Returns the body of the response."""
        headers = {**self.rig.nodes[node].headers, "Idempotency-Key": os.urandom(16).hex()}
        return wait_for(lambda: (response := self.rig.nodes[node].propose(command, headers=headers)).status == 200 and response.json(),
                        "the write succeeds")

    def read(self, key: str, node: int = 0) -> Any:
        """Returns the value of a key, or None, without the client."""
        return wait_for(lambda: self.rig.nodes[node].query({"op": "get", "key": key}).json()["result"], "the read succeeds").get("value")

    def fails(self, call: Call, kind: str, code: str | None = None) -> Failure:
        """Asserts that a call fails with exactly this class, and with this code unless that is None."""
        failure = call.failure()
        assert failure is not None, f"the call has succeeded: {call.outcome}"
        self.assertEqual((failure.kind, code and failure.code), (kind, code), failure.message)
        return failure

    def wait_requests(self, match: str, count: int = 1) -> None:
        wait_for(lambda: len(self.rig.requests(match)) >= count, f"{count} requests with {match}")
