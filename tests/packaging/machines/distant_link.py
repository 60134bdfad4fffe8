"""A link with a delay between containers. The relay of the benchmarks carries its packets, since a kernel may lack netem."""

import os
import subprocess

from fleet import Machine, docker
from harness import ROOT

RELAY = os.path.join(ROOT, "build/relay")
ROUND_TRIP_MS = 200
SITE_COUNT = 8


def get_site_address(site: int) -> str:
    return f"10.214.0.{site}"


def run_in_network(pid: int, commands: str) -> None:
    """Runs commands of `ip` in the network namespace of the process."""
    subprocess.run(["nsenter", "--net", "--target", str(pid), "ip", "-batch", "-"], input=commands, text=True, check=True)


class DistantLink:
    """Gives each attached machine a second address. Cut the link before such a machine crashes, or the relay fails."""

    def __init__(self) -> None:
        self.relay = subprocess.Popen(["unshare", "--net", RELAY, "0", "1000", *[str(ROUND_TRIP_MS)] * SITE_COUNT], stdout=subprocess.PIPE)
        assert self.relay.stdout is not None and self.relay.stdout.readline() == b"ready\n"

    def attach(self, machine: Machine, site: int) -> None:
        pid = int(docker("inspect", "--format", "{{.State.Pid}}", machine.container))
        run_in_network(self.relay.pid, f"link set wan{site} netns {pid}")
        run_in_network(pid, f"address add {get_site_address(site)}/24 dev wan{site}\nlink set wan{site} up")

    def cut(self) -> None:
        """Drops the packets in flight, and removes the addresses."""
        if self.relay.returncode is None:
            self.relay.kill()
            self.relay.communicate()
