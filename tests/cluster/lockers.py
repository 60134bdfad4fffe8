"""Lock clients for a cluster under faults. They check that no holder loses a lock early, no two hold it at once, and no fencing
token is issued twice.

All times are on this host's clock. An acquired or renewed lock is held for at least TTL from the moment the request was sent, because
the cluster counts from the later moment at which it applies the request."""

import http.client
import json
import random
import threading
import time

from clients import Failure, Worker

NETWORK_ERRORS = (OSError, http.client.HTTPException)
PREFIX = "lock."
TTL = 1.5
SLACK = 0.01  # Seconds. The cluster's clock has millisecond resolution, and each node rounds.


class Lock:
    """The test's shared record of one lock. Also models the guarded resource, which rejects tokens below the highest one issued."""

    def __init__(self, name):
        self.name = PREFIX + name
        self.mutex = threading.Lock()
        self.holders = {}  # The holder of each token.
        self.highest = 0
        self.until = 0.0   # The last holder is guaranteed to hold the lock until this time.
        self.holder = None
        self.acquisitions = self.rejected = 0

    def acquire(self, client, token, highest_before, until):
        """Records and checks an acquisition. `highest_before` is the highest token at the time the holder sent its request."""
        with self.mutex:
            now = time.monotonic()
            if token in self.holders:
                raise Failure(f"{client} and {self.holders[token]} have the same token {token} of {self.name}")
            if token <= highest_before:
                raise Failure(f"{client} has the token {token} of {self.name}, and {highest_before} was given before")
            if self.until > now + SLACK and self.holder != client:
                raise Failure(f"{client} has {self.name}, which {self.holder} has for {self.until - now:.3f} s more")
            self.holders[token], self.highest, self.holder, self.until = client, max(token, self.highest), client, until
            self.acquisitions += 1

    def renew(self, token, until):
        with self.mutex:
            if self.highest == token:
                self.until = max(self.until, until)

    def release(self, token):
        """Records a release. Call this before sending the request, because from then on another client may hold the lock."""
        with self.mutex:
            if self.highest == token:
                self.until = 0.0

    def record_loss(self, client, token):
        """Records that the holder has lost the lock. Fails if that happened before the TTL was over."""
        with self.mutex:
            if self.highest == token and self.until > time.monotonic() + SLACK:
                raise Failure(f"{client} lost {self.name} {self.until - time.monotonic():.3f} s early")
            self.until = 0.0

    def write(self, token):
        """Returns whether the resource accepted the token."""
        with self.mutex:
            if token < self.highest:
                self.rejected += 1
            return token >= self.highest


class Locker(Worker):
    """Repeatedly acquires the lock and renews it a few times. Then releases it, or lets it expire as if the client had crashed."""

    def __init__(self, number, world, lock, seed):
        super().__init__(f"locker {number}")
        self.world, self.lock = world, lock
        self.random = random.Random(f"{seed} locker {number}")
        self.attempts = 0

    def post(self, path, body, timeout=1.0):
        """Posts the body to a random node. Returns the result, or None if the request failed or its outcome is unknown."""
        node = self.random.choice(self.world.nodes)
        client = node.make_client(node.port, timeout, node.host)
        try:
            response = client.ask("POST", f"{path}?timeout={int(timeout * 900)}ms", json.dumps(body))
            return response.json()["result"] if response.status == 200 else None
        except NETWORK_ERRORS:
            return None
        finally:
            client.close()

    def run_if_held(self, token, then):
        """Runs the command `then` if the token still holds the lock. Returns whether it did, or None if the outcome is unknown."""
        result = self.post("/v1/propose", {"op": "txn", "if": [{"key": self.lock.name, "modified": token}], "then": [then]})
        return None if result is None else result["succeeded"]

    def acquire(self):
        """Returns the token, or None if another client holds the lock or the outcome is unknown."""
        self.attempts += 1
        value, before, sent_at = f"{self.label}.{self.attempts}", self.lock.highest, time.monotonic()
        command = {"op": "set", "key": self.lock.name, "value": value, "ttl_ms": int(TTL * 1000), "if": {"absent": True}}
        if self.post("/v1/propose", command) == {"done": False}:
            raise Failure(f"{self.lock.name} is absent, and could not be taken")
        found = self.post("/v1/query", {"op": "get", "key": self.lock.name, "meta": True})
        if not found or found.get("value") != value:
            return None
        self.lock.acquire(value, found["modified"], before, sent_at + TTL)
        return found["modified"]

    def renew(self, token):
        """Returns false if the lock is lost."""
        sent_at = time.monotonic()
        held = self.run_if_held(token, {"op": "touch", "key": self.lock.name, "ttl_ms": int(TTL * 1000)})
        if held:
            self.lock.renew(token, sent_at + TTL)
        elif held is False:
            self.lock.record_loss(self.label, token)
        return held is not False

    def renewal_count(self):
        return self.random.randrange(8)

    def step(self):
        token = self.acquire()
        if token is None:
            time.sleep(self.random.uniform(0, 0.2))
            return
        for _ in range(self.renewal_count()):
            self.lock.write(token)
            time.sleep(self.random.uniform(0, 0.3))
            if self.stopping.is_set() or not self.renew(token):
                return
        if self.random.random() < 0.2:  # Simulates a pause of the client, after which its token may be stale.
            time.sleep(self.random.uniform(0, 2 * TTL))
            self.lock.write(token)
        elif self.random.random() < 0.7:
            self.lock.release(token)
            self.run_if_held(token, {"op": "delete", "key": self.lock.name})


class PermanentHolder(Locker):
    """The only client of its lock. It keeps renewing the lock and never releases it."""

    def renewal_count(self):
        return 1_000_000_000


def workers(world, seed):
    shared = Lock("shared")
    return [Locker(number, world, shared, seed) for number in range(3)] + [PermanentHolder(3, world, Lock("kept"), seed)]


def all_expired(node):
    """Returns whether all lock keys are gone. Unreleased locks must expire once renewals stop."""
    return node.query({"op": "list", "prefix": PREFIX}).json()["result"]["entries"] == []


def summary(clients):
    """Returns a summary line."""
    locks = {locker.lock for locker in clients}
    return "; ".join(f"{lock.name}: taken {lock.acquisitions} times, {lock.rejected} writes with an old token refused" for lock in locks)
