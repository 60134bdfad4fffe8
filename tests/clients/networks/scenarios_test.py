"""Poor networks that every client must survive."""

import shutil
import socket
import subprocess
import tempfile
import unittest
from collections import Counter
from pathlib import Path

from driver import LIBRARIES, Call
from harness import free_ports, wait_for
from proxy import Fault, Proxy
from scenario import PATIENT_MS, Scenario

NAME = "db.test"
TIMEOUT_MS = 30_000  # The default of all clients.
NO_DISCOVERY: dict = {"match": "GET /v1/cluster", "status": 403, "forward": False, "times": None}  # Keeps raftctl at the proxy.
CAN_MOUNT = shutil.which("unshare") is not None and subprocess.run(
    ["unshare", "-rm", "mount", "--bind", "/etc/hosts", "/etc/hosts"], check=False, capture_output=True).returncode == 0


def build_large_write(size: int, counter: str = "large") -> object:
    """Returns a command of about this size, which counts how often it is applied."""
    return {"op": "txn", "then": [{"op": "set", "key": "padding", "value": "x" * size}, {"op": "add", "key": counter, "by": 1}]}


class OneUrl(Scenario):
    """The client has one URL, that of a proxy, as with a load balancer."""

    clients = (*LIBRARIES, "raftctl")
    options = {"count": 1, "extra": ["--allow-host", NAME]}

    def setUp(self) -> None:
        super().setUp()
        self.rig.fault(**NO_DISCOVERY)


class FrozenNode(OneUrl):
    def test_long_lock_is_acquired_if_its_first_renewal_gets_no_response(self) -> None:
        self.rig.fault(match="touch", stall_after=0)
        self.db.open("lock", key="l", ttl_ms=300_000).call("close")
        self.assertGreater(len(self.rig.requests("touch")), 1)


@unittest.skipUnless(CAN_MOUNT, "another /etc/hosts takes a user namespace")
class SilentAddress(OneUrl):
    def listen_silently(self, address: tuple[str, int]) -> None:
        """Plays a machine that is off: once the queue of a listener is full, the kernel drops each SYN."""
        self.addCleanup(socket.create_server(address, backlog=0).close)
        self.addCleanup(socket.create_connection(address).close)

    def replace_hosts(self, addresses: list[str]) -> list[str]:
        """Returns the prefix of a command for which NAME has these addresses."""
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        hosts = Path(folder.name, "hosts")
        hosts.write_text("".join(f"{address} {NAME}\n" for address in addresses))
        prefix = ["unshare", "-rm", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', str(hosts)]
        resolved = subprocess.check_output([*prefix, "getent", "ahosts", NAME], text=True)
        self.assertEqual([line.split()[0] for line in resolved.splitlines() if "STREAM" in line], addresses)
        return prefix

    def test_short_calls_reach_the_second_address_of_a_name(self) -> None:
        silent, serving, port = "127.0.0.2", "127.0.0.3", free_ports(1)[0]
        self.listen_silently((silent, port))
        proxy = Proxy(port, self.rig.nodes[0].port, host=serving)
        self.addCleanup(proxy.close)
        proxy.add(Fault(**NO_DISCOVERY))
        db = self.start_driver(self.replace_hosts([silent, serving])).connect([f"http://{NAME}:{port}"], timeout_ms=2000)
        outcomes: list[object] = []
        while outcomes[-3:] != [None] * 3:  # On a busy machine, any one call may time out, or succeed by the luck of a race.
            self.assertLess(len(outcomes), 15, outcomes)
            outcomes.append(db.start("propose", value={"op": "set", "key": "k", "value": 1}).failure())
        self.assertEqual(self.read("k"), 1)


class SlowLink(OneUrl):
    clients = LIBRARIES  # A client of the C library makes one call at a time.

    def count_attempts(self) -> list[int]:
        """Returns the number of attempts of each large write that has made any."""
        return list(Counter(request["headers"]["idempotency-key"] for request in self.rig.requests("padding")).values())

    def assert_applied_once(self, writes: list[Call]) -> None:
        self.assertEqual([write.failure() for write in writes], [None] * len(writes))
        self.assertEqual(self.read("large"), len(writes))

    def test_burst_of_large_writes_is_sent_about_once(self) -> None:
        self.rig.fault(upload_rate=1_500_000, times=None)  # If 32 writes share it, none arrives within its first attempt.
        db = self.connect(timeout_ms=PATIENT_MS)  # With the default, a busy machine could reach the stall timeout.
        self.assert_applied_once([db.start("propose", value=build_large_write(150_000)) for _ in range(36)])
        self.assertLess(sum(self.count_attempts()), 36 + 16)  # On a busy machine, some attempts time out anyway.

    def test_large_writes_that_have_timed_out_together_do_not_retry_together(self) -> None:
        self.rig.fault(match="padding", delay=1.05, status=504, forward=False, times=None)
        db = self.connect(timeout_ms=PATIENT_MS)
        writes = [db.start("propose", value=build_large_write(150_000)) for _ in range(6)]
        wait_for(lambda: max(self.count_attempts()) >= 3, "a write makes its third attempt")
        self.assertLess(sum(attempts > 1 for attempts in self.count_attempts()), 6)
        self.rig.clear()
        self.assert_applied_once(writes)

    def test_other_calls_pass_large_writes(self) -> None:
        self.rig.fault(match="padding", hold=True, times=None)
        db = self.connect(timeout_ms=PATIENT_MS)
        held = [db.start("propose", value=build_large_write(20_000)) for _ in range(140)]  # More than any client sends at once.
        wait_for(lambda: len(self.rig.requests("padding")) >= 32, "the link is full")
        others = [db.start("propose", value={"op": "add", "key": "small", "by": 1}), db.start("query", value={"op": "count"}),
                  db.start("lock", key="l", ttl_ms=60_000)]
        self.assertEqual([call.failure() for call in others], [None] * 3)
        self.rig.clear()
        self.assert_applied_once(held)


class FailingWrite(OneUrl):
    clients = LIBRARIES  # A client of the C library makes one call at a time.

    def assert_second_write_passes(self, timeout_ms: int) -> None:
        db = self.connect(timeout_ms=PATIENT_MS)
        failing = db.start("propose", value=build_large_write(1_040_000, "failing"))  # Fills the window.
        wait_for(lambda: self.rig.requests("failing"), "the first write is sent")
        second = db.start("propose", value=build_large_write(20_000), timeout_ms=timeout_ms)
        wait_for(lambda: self.read("large") == 1, "the second write is applied")
        second.result()
        self.rig.clear()
        failing.result()
        self.assertEqual(self.read("failing"), 1)

    def test_large_write_that_keeps_failing_at_once_holds_up_no_other(self) -> None:
        self.rig.fault(match="failing", status=502, forward=False, times=None)
        self.assert_second_write_passes(PATIENT_MS)

    def test_large_write_without_a_response_holds_up_another_for_only_a_part_of_its_timeout(self) -> None:
        self.rig.fault(match="failing", hold=True, times=None)
        self.assert_second_write_passes(TIMEOUT_MS // 2)
