"""A cluster of raftd or etcd with TLS, whose members reach each other only through the relay. Clients reach them without delay."""

import base64
import json
import os
import shutil
import ssl
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from bench import RAFTD, wait_for
from credentials import make_certs
from harness import Client, Member, SecureClient
from network import Network, shell

SITES = 4
CLIENT_PORT, PEER_PORT = 2379, 2380
SNAPSHOT_ENTRIES = 5000
MEGABITS = os.environ.get("BENCH_MEGABITS") or "0"
QUEUE_MS = os.environ.get("BENCH_QUEUE_MS") or "100"
CONGESTION_CONTROL = os.environ.get("BENCH_CONGESTION") or "cubic"
LOGS = Path(tempfile.gettempdir(), "distant")


def get_peer_address(number: int) -> str:
    return f"10.78.0.{number}"


def create_network() -> Network:
    """Creates the sites. Within the sandbox, the names in the certificates then resolve to the addresses behind the relay."""
    network = Network(SITES)
    with tempfile.NamedTemporaryFile("w") as hosts:
        hosts.write("127.0.0.1 localhost\n")
        hosts.writelines(f"{get_peer_address(number)} node{number}\n" for number in network.numbers)
        hosts.flush()
        shell("mount", "--bind", hosts.name, "/etc/hosts")
    return network


def encode(data: bytes) -> str:
    return base64.b64encode(data).decode()


def format_put(key: bytes, size: int) -> bytes:
    """Returns the body of a `Put` of random bytes."""
    return json.dumps({"key": encode(key), "value": encode(os.urandom(size))}).encode()


def call(client: Client, path: str, body: bytes) -> Any:
    """Calls etcd's JSON API, and returns the response. Raises ValueError if the call fails."""
    response = client.ask("POST", "/v3/" + path, body)
    if response.status != 200:
        raise ValueError(f"{path}: {response}")
    return response.json()


def read_revision(client: Client) -> int:
    """Returns the revision that the member has applied."""
    return int(call(client, "kv/range", b'{"key":"AA==","serializable":true}')["header"]["revision"])


class DistantCluster:
    """Runs during a `with` block. `round_trips_ms` has a time for each site. Its logs stay in the folder `label` below LOGS."""

    def __init__(self, program: str, label: str, round_trips_ms: Sequence[float]) -> None:
        self.program, self.round_trips_ms = program, round_trips_ms
        self.is_raftd = program == RAFTD
        self.logs = LOGS / label
        self.members: list[Member] = []

    def __enter__(self) -> "DistantCluster":
        shutil.rmtree(self.logs, ignore_errors=True)
        self.logs.mkdir(parents=True)
        self.directory = Path(tempfile.mkdtemp(prefix="distant-bench-"))
        make_certs(str(self.directory), SITES)
        self.context = ssl.create_default_context(cafile=self.directory / "ca.pem")
        self.context.check_hostname = False  # Clients use the addresses on the bridge.
        self.start_relay()
        self.set_slow_start_after_idle(True)
        return self

    def __exit__(self, *_: object) -> None:
        for member in self.members:
            if member.process:
                member.kill()
        self.relay.kill()
        self.relay.communicate()
        shutil.rmtree(self.directory)

    def start_relay(self) -> None:
        program = Path(os.environ["LOAD"]).with_name("relay")
        # A link does not wait for a processor, so the relay takes precedence over the members.
        command = ["nice", "-n", "-15", str(program), MEGABITS, QUEUE_MS, *map(str, self.round_trips_ms)]
        self.relay = subprocess.Popen(command, stdout=subprocess.PIPE)
        assert self.relay.stdout and self.relay.stdout.readline(), "the relay has not started"
        for number in range(1, len(self.round_trips_ms) + 1):
            device, within = f"wan{number}", Network.within(number)
            shell("ip", "link", "set", device, "netns", f"n{number}")
            shell(*within, "ip", "-batch", "-", text=f"""
                address add {get_peer_address(number)}/32 dev {device}
                link set {device} txqueuelen 10000 up
                route add {get_peer_address(0)}/24 dev {device} congctl {CONGESTION_CONTROL}
                tcp_metrics flush all""")

    def set_slow_start_after_idle(self, is_on: bool) -> None:
        for number in range(1, SITES + 1):
            shell(*Network.within(number), "tee", "/proc/sys/net/ipv4/tcp_slow_start_after_idle", text=str(int(is_on)))

    def add_member(self) -> Member:
        """Returns a member at the next site, which has not started."""
        number = len(self.members) + 1
        member = Member(number, f"m{number}", str(self.directory / f"data{number}"), (CLIENT_PORT, PEER_PORT),
                        Network.address(number), "https")
        member.program, member.within = self.program, Network.within(number)
        member.log_path = str(self.logs / f"node{number}.log")
        member.make_client = lambda port, timeout, host: SecureClient(port, self.context, timeout, host)
        member.use_tls(*(str(self.directory / name) for name in (f"node{number}.pem", f"node{number}.key", "ca.pem")))
        member.peer_url = f"https://node{number}:{PEER_PORT}"
        member.flags.update({"listen-peer-urls": f"https://{get_peer_address(number)}:{PEER_PORT}",
                             "initial-advertise-peer-urls": member.peer_url, "peer-client-cert-auth": "true",
                             "snapshot-count": SNAPSHOT_ENTRIES})
        member.environment["RAFTD_SNAPSHOT_ENTRIES"] = str(SNAPSHOT_ENTRIES)
        self.members.append(member)
        return member

    def start_voters(self, count: int) -> tuple[Member, list[Member]]:
        """Returns the leader and its followers."""
        voters = [self.add_member() for _ in range(count)]
        for voter in voters:
            voter.list_members(voters)
            voter.start()
        for voter in voters:
            voter.wait_ready()
        leader = wait_for(lambda: next(filter(self.is_leader, voters), None), "a leader")
        return leader, [voter for voter in voters if voter is not leader]

    def add_learner(self, leader: Member) -> Member:
        """Returns a learner that the cluster knows, and that has not started."""
        learner = self.add_member()
        learner.list_members(self.members, existing=True)
        request = json.dumps({"peerURLs": [learner.peer_url], "isLearner": True}).encode()
        # etcd rejects this until its members have been connected for some seconds.
        wait_for(lambda: call(self.connect(leader), "cluster/member/add", request), "the learner is added")
        return learner

    def is_leader(self, member: Member) -> bool:
        status = call(self.connect(member), "maintenance/status", b"{}")
        return bool(status.get("leader") == status["header"]["member_id"])

    def connect(self, member: Member) -> Client:
        return SecureClient(member.port, self.context, 60, member.host)

    def write(self, member: Member, count: int, *options: str) -> None:
        """Writes by gRPC with the load generator, as fast as possible."""
        identity = self.directory / "client.pem"
        identity.write_text((self.directory / "node1.pem").read_text() + (self.directory / "node1.key").read_text())
        output = subprocess.check_output([os.environ["LOAD"], "--grpc", "--tls", str(identity), "--connections", "16", "--seconds", "3600",
                                          "--operations", str(count), *options, f"{member.host}:{member.port}"])
        assert json.loads(output)["operations"] == count, output
