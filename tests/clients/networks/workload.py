"""The jobs of the soak, and the model that checks their results. Any call may run out of time, but its error must be true."""

import itertools
import random
import threading
from collections.abc import Callable
from typing import Any

from driver import Call, Failure

ACCOUNTS = "app/accounts/"
TRANSFER = {"op": "txn", "then": [{"op": "add", "key": ACCOUNTS + "a", "by": 1}, {"op": "add", "key": ACCOUNTS + "b", "by": -1}]}


def choose_timeout() -> dict[str, int]:
    """Returns the arguments for a call that is often too short."""
    return {"timeout_ms": 2 ** random.randrange(10)} if random.randrange(3) == 0 else {}


def settle(db: Call, verb: str, **arguments: object) -> Any:
    """Repeats a write whose outcome is unknown. So it raises a Failure only if the write must never take effect."""
    write = db.start(verb, **arguments, **choose_timeout())
    if (failure := write.failure()) and failure.kind == "UnknownOutcome":
        write = db.start(verb, **arguments, idempotency_key=failure.key)
        assert not write.failure(), f"the repetition has failed: {write.failure()}"
    return write.result()


class View:
    """The states of the accounts that one reader sees. Each transfer keeps their sum at 0, and no later state may have fewer."""

    def __init__(self) -> None:
        self.transfers = 0

    def see(self, balances: dict[str, int]) -> None:
        credit = balances.get(ACCOUNTS + "a", 0)
        assert sum(balances.values()) == 0 and credit >= self.transfers, f"{balances} after {self.transfers} transfers"
        self.transfers = credit


class Caller:
    """The jobs of one client whose state is its own. Each runs in one thread."""

    def __init__(self, db: Call, name: str) -> None:
        self.db, self.key, self.value = db, f"app/owned/{name}", None
        self.loaded, self.mirrored = View(), View()
        self.mirror = db.open("mirror", key=ACCOUNTS)
        self.keys = db.start("watch_prefix", key=ACCOUNTS)
        self.results = db.start("watch_query", value={"op": "list", "prefix": ACCOUNTS})

    def own(self) -> None:
        """The only writer of a key always knows its value."""
        for stale in (True, False):
            value = self.db.call("get", key=self.key, stale=stale, **choose_timeout())
            assert value == self.value, f"{self.key} is {value}, not {self.value}"
        value = (self.value or 0) + 1
        settle(self.db, "put", key=self.key, value=value)
        self.value = value

    def load(self) -> None:
        self.mirrored.see(self.mirror.call("peek"))
        mirror = self.db.open("mirror", key=ACCOUNTS, **choose_timeout())
        self.loaded.see(mirror.call("peek"))
        mirror.call("close")

    def check_streams(self) -> set[int]:
        """Checks all states of the mirror and the watches so far. Returns the numbers of transfers that they have reached."""
        assert not self.keys.ended.is_set() and not self.results.ended.is_set(), (self.keys.outcome, self.results.outcome)
        self.mirrored.see(self.mirror.call("peek"))
        watched, queried = View(), View()
        balances: dict[str, int] = {}
        for kind, *members in self.keys.events:
            if kind == "reset":
                balances.clear()
            elif kind == "put":
                balances[members[0]] = members[1]
            else:
                watched.see(balances)
        for event in self.results.events:
            queried.see({entry["key"]: entry["value"] for entry in event["result"]["entries"]})
        return {view.transfers for view in (self.mirrored, watched, queried)}


class Workload:
    """The jobs in which all clients meet."""

    def __init__(self) -> None:
        self.sums: list[int] = []
        self.updates: list[int] = []
        self.unknown_updates: list[Failure] = []
        self.transfers: list[int] = []
        self._names = itertools.count()
        self._holder: Call | None = None
        self._mutex = threading.Lock()  # Guards `_holder`.

    def list_jobs(self, caller: Caller) -> dict[str, Callable[[], object]]:
        db = caller.db
        return {"add": lambda: self.sums.append(settle(db, "add", key="app/sum")),
                "transfer": lambda: self.transfers.append(settle(db, "propose", value=TRANSFER)["index"]),
                "update": lambda: self.update(db), "lock": lambda: self.lock(db), "register": lambda: self.register(db),
                "own": caller.own, "load": caller.load}

    def update(self, db: Call) -> None:
        """An update cannot be repeated, so only those that succeed or are rejected count exactly."""
        try:
            self.updates.append(db.call("update", key="app/updated", **choose_timeout()))
        except Failure as failure:
            if failure.kind == "UnknownOutcome":
                self.unknown_updates.append(failure)
            raise

    def lock(self, db: Call) -> None:
        lock = db.open("lock", key="app/lock", ttl_ms=5000)
        try:
            with self._mutex:
                if lock.call("held"):
                    assert not self._holder or (not self._holder.call("held") and self._holder.result() < lock.result()), "two holders overlap"
                    self._holder = lock
            fenced = {"op": "txn", "if": [{"key": "app/lock", "modified": lock.result()}], "then": [{"op": "add", "key": "app/fenced", "by": 1}]}
            assert db.call("propose", value=fenced)["result"]["succeeded"] or not lock.call("held"), "the fence of a held lock is out of date"
        finally:
            lock.call("close")

    def register(self, db: Call) -> None:
        key = f"app/workers/{next(self._names)}"
        registration = db.open("register", key=key, value=1, ttl_ms=600_000, **choose_timeout())
        assert db.call("get", key=key) == 1, f"{key} is missing"
        registration.call("close")
        assert db.call("get", key=key) is None, f"{key} remains"
