"""Holders of a lock in a cluster under faults: no holder loses it early, no two have it at once, and no fencing token comes twice.

All times are of this machine's clock. A lock that was taken or renewed is held for TTL from the moment on in which that was asked for: the cluster
counts from when it was applied, which is later."""

import http.client
import json
import random
import threading
import time

from clients import Failure, Worker
from harness import Client

NO_ANSWER = (OSError, http.client.HTTPException)
PREFIX = "lock."
TTL = 1.5
SLACK = 0.01  # The cluster's clock has milliseconds, and each node rounds.


class Lock:
    """The shared record of one lock, and the resource that it guards, which rejects tokens lower than it has seen."""

    def __init__(self, name):
        self.name = PREFIX + name
        self.mutex = threading.Lock()
        self.holders = {}  # The holder of each token.
        self.highest = 0
        self.until = 0.0   # Until this time the last holder certainly has the lock.
        self.holder = None
        self.taken = self.refused = 0

    def take(self, who, token, highest_before, until):
        """`highest_before` was the highest token when this holder sent its request."""
        with self.mutex:
            now = time.monotonic()
            if token in self.holders:
                raise Failure(f"{who} and {self.holders[token]} have the same token {token} of {self.name}")
            if token <= highest_before:
                raise Failure(f"{who} has the token {token} of {self.name}, and {highest_before} was given before")
            if self.until > now + SLACK and self.holder != who:
                raise Failure(f"{who} has {self.name}, which {self.holder} has for {self.until - now:.3f} s more")
            self.holders[token], self.highest, self.holder, self.until = who, max(token, self.highest), who, until
            self.taken += 1

    def renew(self, token, until):
        with self.mutex:
            if self.highest == token:
                self.until = max(self.until, until)

    def give_back(self, token):
        """Call this before the release is sent: from then on another client may hold the lock."""
        with self.mutex:
            if self.highest == token:
                self.until = 0.0

    def lose(self, who, token):
        """Records that the holder has lost the lock."""
        with self.mutex:
            if self.highest == token and self.until > time.monotonic() + SLACK:
                raise Failure(f"{who} lost {self.name} {self.until - time.monotonic():.3f} s early")
            self.until = 0.0

    def write(self, token):
        """Returns whether the resource accepted the token."""
        with self.mutex:
            if token < self.highest:
                self.refused += 1
            return token >= self.highest


class Locker(Worker):
    """Acquires the lock repeatedly, renews it a few times, and releases it or, as if it had died, does not."""

    def __init__(self, number, world, lock, seed):
        super().__init__(f"locker {number}")
        self.world, self.lock = world, lock
        self.random = random.Random(f"{seed} locker {number}")
        self.times = 0

    def ask(self, path, question, timeout=1.0):
        """Returns the result, or None if there is none, whatever the outcome."""
        node = self.random.choice(self.world.nodes)
        client = Client(node.port, timeout, node.host)
        try:
            answer = client.ask("POST", f"{path}?timeout={int(timeout * 900)}ms", json.dumps(question))
            return answer.json()["result"] if answer.status == 200 else None
        except NO_ANSWER:
            return None
        finally:
            client.close()

    def if_mine(self, token, then):
        """Returns whether it succeeded, or None if that is unknown."""
        result = self.ask("/v1/propose", {"op": "txn", "if": [{"key": self.lock.name, "modified": token}], "then": [then]})
        return None if result is None else result["succeeded"]

    def take(self):
        """Returns the token, or None if another client holds the lock or the outcome is unknown."""
        self.times += 1
        value, before, begun = f"{self.label}.{self.times}", self.lock.highest, time.monotonic()
        command = {"op": "set", "key": self.lock.name, "value": value, "ttl_ms": int(TTL * 1000), "if": {"absent": True}}
        if self.ask("/v1/propose", command) == {"done": False}:
            raise Failure(f"{self.lock.name} is absent, and could not be taken")
        found = self.ask("/v1/query", {"op": "get", "key": self.lock.name, "meta": True})
        if not found or found.get("value") != value:
            return None
        self.lock.take(value, found["modified"], before, begun + TTL)
        return found["modified"]

    def renew(self, token):
        """Returns false if the lock is lost."""
        begun = time.monotonic()
        mine = self.if_mine(token, {"op": "touch", "key": self.lock.name, "ttl_ms": int(TTL * 1000)})
        if mine:
            self.lock.renew(token, begun + TTL)
        elif mine is False:
            self.lock.lose(self.label, token)
        return mine is not False

    def hold(self):
        return self.random.randrange(8)

    def step(self):
        token = self.take()
        if token is None:
            time.sleep(self.random.uniform(0, 0.2))
            return
        for _ in range(self.hold()):
            self.lock.write(token)
            time.sleep(self.random.uniform(0, 0.3))
            if self.stopping.is_set() or not self.renew(token):
                return
        if self.random.random() < 0.2:  # It sleeps, and does not know for how long.
            time.sleep(self.random.uniform(0, 2 * TTL))
            self.lock.write(token)
        elif self.random.random() < 0.7:
            self.lock.give_back(token)
            self.if_mine(token, {"op": "delete", "key": self.lock.name})


class Keeper(Locker):
    """The only client of its lock, which it never releases."""

    def hold(self):
        return 1_000_000_000


def workers(world, seed):
    shared = Lock("shared")
    return [Locker(number, world, shared, seed) for number in range(3)] + [Keeper(3, world, Lock("kept"), seed)]


def all_have_ended(node):
    """Checks that locks which were not released expire once renewals stop."""
    return node.query({"op": "list", "prefix": PREFIX}).json()["result"]["entries"] == []


def told(found):
    """Returns a summary line."""
    locks = {locker.lock for locker in found}
    return "; ".join(f"{lock.name}: taken {lock.taken} times, {lock.refused} writes with an old token refused" for lock in locks)
