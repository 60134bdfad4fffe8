"""A cluster of the previous release is upgraded under load, one node at a time. No write fails, and every node has the exact counts."""

import json
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from counters import Load
from harness import RAFTD, ROOT, Answer, ClusterTest, Node, etcd_flags, format_flags, free_ports, wait_for
from nodes import PORTS, Build, Site, get_level, unpack, wait_until_equal
from throttle import Throttle
from versions import PREVIOUS, extract_libraries, has_common_level, has_newest_level, transfer_leadership

CURRENT = Build(Path(RAFTD), Path(ROOT))
SMALL_LOG = ["--snapshot-entries", "50"]


def set_option(node: Node, name: str, value: str) -> None:
    node.arguments[node.arguments.index(name) + 1] = value


def get_url(node: Node) -> str:
    return f"http://{node.host}:{node.port}"


def find_leader(nodes: list[Node]) -> Node:
    return wait_for(lambda: next((node for node in nodes if node.process and node.status()["role"] == "leader"), None), "a node leads")


class UpgradeTest(ClusterTest):
    """`previous` has the programs and libraries of the previous release. A test sets `nodes`, and may start `load` on them."""

    machine: str

    def setUp(self) -> None:
        super().setUp()
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="raftd-test-")))
        self.previous = Build(Path(PREVIOUS), extract_libraries(self.folder))

    def install(self, node: Node, build: Build) -> Node:
        node.program = str(build.raftd)
        node.environment.update(build.get_environment())
        set_option(node, "--machine", build.format_machine(self.machine))
        return node

    def start_load(self) -> None:
        self.load = Load(self.nodes, self.machine)
        self.addCleanup(self.load.stop)
        self.load.wait_for_writes()

    def replace(self, node: Node, build: Build) -> None:
        """Restarts a node under load. It needs the leader's snapshot to catch up."""
        self.assertEqual(node.stop(), 0)
        leader = find_leader(self.nodes)
        known_index = leader.status()["last_index"]
        self.load.wait_for(lambda: leader.status()["first_index"] > known_index + 1, "the leader compacts its log")
        self.install(node, build).start().wait_ready()
        self.load.wait_for_writes()

    def replace_idle(self, node: Node) -> None:
        self.assertEqual(node.stop(), 0)
        self.install(node, CURRENT).start().wait_ready()

    def lead(self, node: Node) -> None:
        transfer_leadership(node)
        self.load.wait_for_writes()

    def wait_for_common_level(self) -> None:
        wait_for(lambda: has_common_level(self.nodes), "the nodes have the newest level that all support")

    def check_counts(self) -> None:
        self.load.stop()
        wait_until_equal(self.nodes)
        for node in self.nodes:
            self.assertEqual(self.load.read_counts(node), self.load.counts, f"node {node.number}")
            self.assertNotIn("differs from the majority", node.log())


class NewestLevelTests:
    """The previous release has founded the cluster."""

    def start_release(self) -> None:
        cluster = self.cluster(extra=["--machine", self.machine, *SMALL_LOG])
        self.nodes = [self.install(node, self.previous) for node in cluster.nodes]
        cluster.start()

    def test_upgrade_and_back(self) -> None:
        """The way back is open while one node has the previous release, and begins with the leader."""
        self.start_release()
        self.start_load()
        first, second, last = self.nodes
        for build, nodes in (CURRENT, [first, second]), (self.previous, [second, first]), (CURRENT, [first, second]):
            for node in nodes:
                self.replace(node, build)
                self.lead(node)
        self.assertFalse(has_newest_level(first))
        self.replace(last, CURRENT)
        self.wait_for_common_level()
        self.load.wait_for_writes()
        self.check_counts()

    def test_upgrade_and_back_after_all_nodes_were_killed(self) -> None:
        self.start_release()
        self.start_load()
        self.load.stop()
        for upgraded in self.nodes[:2], [], self.nodes:
            for node in self.nodes:
                node.kill()
            for node in self.nodes:
                self.install(node, CURRENT if node in upgraded else self.previous).start()
            for node in self.nodes:
                node.wait_ready()
            self.load.start()
            self.load.wait_for_writes()
            self.check_counts()

    def test_the_release_does_not_open_data_of_the_newest_level(self) -> None:
        self.start_release()
        for node in self.nodes:
            self.replace_idle(node)
        self.wait_for_common_level()
        node = self.nodes[0]
        self.assertEqual(node.stop(), 0)
        self.assertNotEqual(self.install(node, self.previous).start().wait_exit(), 0)
        self.assertIn("newer", node.log())
        self.install(node, CURRENT).start().wait_ready()

    def test_the_raise_that_a_follower_of_the_release_forwards_is_rejected(self) -> None:
        self.start_release()
        leader, follower, _ = self.nodes
        self.replace_idle(leader)
        self.start_load()
        self.lead(leader)
        problem = follower.ask("POST", "/v1/upgrade").json()
        self.assertEqual((problem["code"], problem["outcome"]), ("leadership_lost", "unknown"))  # It takes that for a broken connection.
        self.load.wait_for_writes()
        self.check_counts()


class OlderLevelTests:
    """The cluster is older than the previous release, and its operator has never finished an upgrade."""

    def start_unfinished(self) -> None:
        """Starts the previous release on its stored data. Node 1 then leads."""
        name = f"{self.machine}_unfinished"
        site = self.enterContext(Site(self.folder / name, unpack("1.2.0", self.folder)[name]["host"], self.machine))
        self.nodes = [site.start(self.previous, number, *SMALL_LOG, election_ms=1000) for number in PORTS]
        for node in self.nodes:
            node.wait_ready()
        transfer_leadership(self.nodes[0])
        wait_until_equal(self.nodes)
        self.assertFalse(any(map(has_newest_level, self.nodes)))

    def test_the_level_rises_once_this_version_leads(self) -> None:
        self.start_unfinished()
        first, second, third = self.nodes
        self.replace_idle(second)
        self.start_load()  # With hashmap, the leader raises the level as far as these commands need.
        self.replace(third, CURRENT)
        self.replace(second, self.previous)
        self.assertEqual({get_level(node) for node in self.nodes}, {get_level(first)})
        self.assertFalse(has_newest_level(third))

        self.lead(third)
        self.wait_for_common_level()
        self.lead(first)
        for node in first, second:
            self.replace(node, CURRENT)
        self.check_counts()


class HashmapTest(NewestLevelTests, OlderLevelTests, UpgradeTest):
    machine = "hashmap"

    def test_upgrade_waits_for_the_level(self) -> None:
        self.start_unfinished()
        first, second, third = self.nodes
        self.replace_idle(second)
        level = get_level(first)
        with ThreadPoolExecutor(1) as pool:
            waiting = pool.submit(second.ask, "POST", "/v1/upgrade?timeout=60s", timeout=70)
            problem = second.ask("POST", "/v1/upgrade?timeout=1s").json()
            self.assertEqual((problem["status"], problem["code"]), (409, "level_too_low"))
            self.assertEqual(get_level(first), level)
            transfer_leadership(second)
            self.replace_idle(first)
            self.wait_for_common_level()
            self.assertFalse(waiting.done())
            self.replace_idle(third)
            self.assertEqual(waiting.result().json()["level"], second.status()["level"]["known"])

    def raise_without_follower(self) -> tuple[Node, Throttle]:
        """Upgrades the leader. Returns a follower that can call it, but receives no entries until the relay opens, and so lacks the level."""
        self.start_unfinished()
        leader, _, follower = self.nodes
        self.assertEqual(follower.stop(), 0)
        address, [follower.port] = (follower.host, follower.port), free_ports(1)
        relay = Throttle(follower.port, address=address, target_host=follower.host)
        self.addCleanup(relay.close)
        set_option(follower, "--listen", f"{follower.host}:{follower.port}")
        set_option(follower, "--election-timeout", "60s")
        follower.start().wait_ready()
        relay.is_open.clear()
        self.replace_idle(leader)
        transfer_leadership(leader)
        wait_for(lambda: get_level(leader) == follower.status()["level"]["known"], "the leader raises the level")
        return follower, relay

    def test_a_follower_of_the_release_holds_a_command_until_it_has_the_level(self) -> None:
        follower, relay = self.raise_without_follower()
        with ThreadPoolExecutor(1) as pool:
            held = pool.submit(follower.propose, {"op": "add", "key": "new", "by": 1}, "?timeout=30s", timeout=40)
            problem = follower.propose({"op": "add", "key": "new", "by": 10}, "?timeout=1s").json()
            self.assertEqual((problem["code"], problem["outcome"]), ("timeout", "rejected"))  # By now it has asked for the level.
            relay.is_open.set()
            self.assertEqual(held.result().json().get("result"), {"value": 1})

    def test_a_leader_of_the_release_raises_the_level_for_a_forwarded_command(self) -> None:
        self.start_unfinished()
        first, second, _ = self.nodes
        self.replace_idle(second)
        level = get_level(first)
        self.assertEqual(second.propose({"op": "add", "key": "new", "by": 1}).json().get("result"), {"value": 1})
        self.assertGreater(get_level(second), level)

    def test_a_put_of_text_is_retried_at_the_other_release(self) -> None:
        self.start_unfinished()
        first, second, _ = self.nodes
        self.replace_idle(second)
        self.assertEqual(first.ask("PUT", "/v1/kv/new", "text", {"Idempotency-Key": "new"}).status, 200)
        wait_until_equal(self.nodes)
        self.assertTrue(second.ask("PUT", "/v1/kv/new", "text", {"Idempotency-Key": "new"}).json().get("duplicate"))


class EtcdTest(NewestLevelTests, OlderLevelTests, UpgradeTest):
    machine = "etcd"

    def test_names_and_unstarted_members_wait_for_the_level(self) -> None:
        self.start_unfinished()
        first, named, _ = self.nodes
        self.assertEqual(named.stop(), 0)
        peer_url = get_url(named)
        named.port, unused_port = free_ports(2)
        named.program, named.arguments = RAFTD, ["etcd", *format_flags(etcd_flags("two", named.directory, get_url(named), peer_url))]
        named.start().wait_ready()

        def add_member() -> Answer:
            return named.ask("POST", "/v3/cluster/member/add", json.dumps({"peerURLs": [f"http://{named.host}:{unused_port}"]}))

        self.assertIn("level", add_member().json()["message"])
        self.assertEqual(named.ask("PUT", "/v1/kv/a", "1").status, 200)
        self.assertNotIn(b"two", first.ask("GET", "/v1/members").body)
        transfer_leadership(named)
        wait_for(lambda: b'"name":"two"' in first.ask("GET", "/v1/members").body, "the configuration has the name")
        wait_for(lambda: add_member().status == 200, "the member is added")


class SqliteTest(NewestLevelTests, OlderLevelTests, UpgradeTest):
    machine = "sqlite"


class ServiceTest(NewestLevelTests, OlderLevelTests, UpgradeTest):
    machine = "service"


if __name__ == "__main__":
    unittest.main()
