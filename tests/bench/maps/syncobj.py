"""One node of a replicated map on PySyncObj: syncobj.py SETTINGS ADDRESS PEER...

PySyncObj has no remote clients, so the node makes the load itself. Each line of input is a method with its arguments, as a JSON array.
"""

import json
import queue
import random
import sys
import time

from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, replicated

KEYS = [f"k{number:011}" for number in range(1000)]
VALUE = random.randbytes(50).hex()


class Map(SyncObj):
    def __init__(self, settings: str, address: str, *peers: str) -> None:
        super().__init__(address, list(peers), SyncObjConf(**json.loads(settings)))
        self.values: dict[str, str] = {}

    @replicated
    def put(self, key: str, value: str) -> None:
        self.values[key] = value

    def is_leader(self) -> bool:
        return bool(self._isLeader())

    def measure(self, concurrency: int, seconds: float) -> dict[str, float]:
        """Keeps that many commands in progress, and then waits for the last. Callbacks cost less than a thread for each client."""
        outcomes: queue.SimpleQueue[int] = queue.SimpleQueue()
        begin = time.monotonic()
        pending = succeeded = failed = 0
        while (is_sending := time.monotonic() < begin + seconds) or pending:
            if is_sending and pending < concurrency:
                self.put(random.choice(KEYS), VALUE, callback=lambda _, outcome: outcomes.put(outcome))
                pending += 1
                continue
            try:
                outcome = outcomes.get(timeout=10)
            except queue.Empty:  # After an election, PySyncObj may never call back.
                break
            pending -= 1
            succeeded += outcome == FAIL_REASON.SUCCESS
            failed += outcome != FAIL_REASON.SUCCESS
        return {"per_second": succeeded / (time.monotonic() - begin), "failed": failed + pending}


if __name__ == "__main__":
    node = Map(*sys.argv[1:])
    for line in sys.stdin:
        method, *arguments = json.loads(line)
        print(json.dumps(getattr(node, method)(*arguments)), flush=True)
