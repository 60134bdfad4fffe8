"""Three nodes under a memory limit, and a client that follows the manual."""

import base64
import random
import re
import signal
import time

from commands import Etcd, Hashmap
from harness import Client, Cluster, wait_for
from memory import MemoryLimit

MIB = 1 << 20
TIMEOUT = 180  # Seconds for one request or condition.
TEXT = base64.b64encode(random.Random(0).randbytes(3 * MIB))  # LevelDB cannot compress it.
TEMPORARY = (429, 503, 504)


class Failure(Exception):
    """A workload was not served. `outcome` is its word in the table."""
    outcome = "wrong"


class Killed(Failure):
    outcome = "killed"


class CutOff(Failure):
    outcome = "cut off"


class Rejected(Failure):
    outcome = "rejected"


class QuotaReached(Rejected):
    pass


def require(condition, message):
    if not condition:
        raise Failure(message)


def check_status(status, body):
    if status not in (200, 201):
        raise {429: Rejected, 507: QuotaReached}.get(status, Failure)(f"{status} {bytes(body[:300])!r}")


class SmallCluster(Cluster):
    def __init__(self, program, scenario, cgroup):
        # With the default election timeout, a busy host loses its leader, and etcd's clients are then disconnected on purpose.
        super().__init__(heartbeat="100ms", election="3s", extra=["--machine", scenario.machine, *scenario.flags])
        for node in self.nodes:
            node.program = program.path
        self.scenario = scenario
        self.commands = Etcd() if scenario.machine == "etcd" else Hashmap(expires=scenario.data == "expiring")
        self.memory = MemoryLimit(self.nodes, scenario.mib * MIB, cgroup)
        self.random = random.Random(0)
        self.node = None  # The node that clients use: the leader, which holds the most.
        self.keys = 0  # The number of keys that the fill has left.
        self.load = ()  # The names of the workloads so far.

    def destroy(self):
        super().destroy()
        self.memory.close()

    def check_alive(self):
        for node in self.nodes:
            if node.process and node.process.poll() is not None:
                role = "leader" if node is self.node else "follower"
                code = node.process.returncode
                reason = "SIGKILL" if code == -signal.SIGKILL else f"{code}: {node.log().splitlines()[-3:]}"
                raise Killed(f"node {node.number} ({role}) ended with {reason}")

    def wait(self, condition, description):
        return wait_for(lambda: self.check_alive() or condition(), description, TIMEOUT)

    def wait_ready(self, nodes=None):
        """Waits until all nodes have applied the leader's log."""
        self.node = self.wait(lambda: next((node for node in self.nodes if node.status()["role"] == "leader"), None), "a leader")
        index = self.read_status()["last_index"]
        self.wait(lambda: all(node.ready() and node.status()["applied_index"] >= index for node in nodes or self.nodes), "the nodes catch up")

    def read_status(self):
        return self.wait(self.node.status, "the status")

    def connect(self):
        return Client(self.node.port, TIMEOUT)

    def make_value(self, size):
        first = self.random.randrange(len(TEXT) - size)
        return self.commands.encode(TEXT[first:first + size])

    def request(self, method, path, body=None, headers=None, node=None):
        """Returns a successful response. Retries after temporary errors, but not if the connection is lost."""
        deadline = time.monotonic() + TIMEOUT
        while True:
            self.check_alive()
            response = (node or self.node).ask(method, path, body, headers, TIMEOUT)
            status, detail = response.status, response.body
            if "ndjson" in response.headers.get("Content-Type", "") and (line := re.search(rb'"status":(\d+).*', detail)):
                status, detail = int(line[1]), line[0]
            if status not in TEMPORARY or time.monotonic() > deadline:
                check_status(status, detail)
                return response
            time.sleep(int(response.headers.get("Retry-After", 1)))

    def propose(self, command, idempotency_key):
        return self.request("POST", "/v1/propose?timeout=60s", command, {"Idempotency-Key": idempotency_key})

    def propose_batch(self, commands):
        self.request("POST", "/v1/propose?timeout=60s", b"\n".join(commands), {"Content-Type": "application/x-ndjson"})

    def put(self, keys, value):
        self.propose_batch(self.commands.put_all(keys, value))
