"""Poor networks that every client must survive."""

import shutil
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path

from driver import LIBRARIES
from harness import free_ports
from proxy import Fault, Proxy
from scenario import Scenario

NAME = "db.test"
NO_DISCOVERY: dict = {"match": "GET /v1/cluster", "status": 403, "forward": False, "times": None}  # Keeps raftctl at the proxy.
CAN_MOUNT = shutil.which("unshare") is not None and subprocess.run(
    ["unshare", "-rm", "mount", "--bind", "/etc/hosts", "/etc/hosts"], check=False, capture_output=True).returncode == 0


class OneUrl(Scenario):
    """The client has one URL, that of a proxy, as with a load balancer."""

    clients = (*LIBRARIES, "raftctl")
    options = {"count": 1, "extra": ["--allow-host", NAME]}

    def setUp(self) -> None:
        super().setUp()
        self.rig.fault(**NO_DISCOVERY)


class FrozenNode(OneUrl):
    def test_long_lock_is_acquired_if_its_creation_gets_no_response(self) -> None:
        self.rig.fault(match="absent", stall_after=0)
        self.db.open("lock", key="l", ttl_ms=300_000).call("close")
        self.assertGreater(len(self.rig.requests("absent")), 1)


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
