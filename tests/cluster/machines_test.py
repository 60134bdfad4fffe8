"""Each machine that is not built in the way `hashmap` is goes through what `hashmap` goes through: kills, snapshots, snapshots from others, backups;
the state is what the commands make of it, on every node."""

import json
import os
import random
import unittest

import manual
from harness import ClusterTest, Node, free_ports, wait_for
from sample_machines import Counter, Hashmap, Sqlite, Tags


class MachinesTest(ClusterTest):
    def write(self, node, machine, dice, count):
        """So many commands; every one is answered, through whichever node."""
        lines = [machine.command(dice) for _ in range(count)]
        body = "".join(json.dumps(line) + "\n" for line in lines)
        answer = node.ask("POST", "/v1/propose?timeout=20s", body, {"Content-Type": "application/x-ndjson"}, timeout=30)
        self.assertEqual(answer.status, 200, answer)
        self.assertEqual(answer.body.count(b'"result"'), count, answer)

    def check(self, nodes, machine):
        for node in nodes:
            self.assertEqual(node.query(machine.question).json()["result"], machine.state(), f"node {node.number}")

    def check_hashes(self, cluster):
        def equal():
            hashes = [node.status()["state_hash"] for node in cluster.nodes]
            return hashes[0] and all(report == hashes[0] for report in hashes)
        wait_for(equal, "the same hash on every node")
        for node in cluster.nodes:
            self.assertNotIn("differs", node.log())

    def go_through(self, machine):
        dice = random.Random(9)
        cluster = self.cluster(extra=["--machine", machine.argument, "--snapshot-entries", "50"]).start()
        self.write(cluster.leader(), machine, dice, 120)
        self.write(cluster.followers()[0], machine, dice, 30)
        self.check(cluster.nodes, machine)
        # The leader dies, others go on; it comes back.
        leader = cluster.leader()
        leader.kill()
        others = [node for node in cluster.nodes if node is not leader]
        wait_for(lambda: others[0].status()["leader"] and others[0].status()["leader"]["id"] != leader.number, "another leads")
        cluster.wait_ready(others)
        self.write(others[0], machine, dice, 40)
        leader.start()
        cluster.wait_ready([leader])
        self.check(cluster.nodes, machine)
        # One sleeps through all that the log keeps: it gets a snapshot.
        sleeper = cluster.followers()[0]
        last = sleeper.status()["last_index"]
        sleeper.kill()
        awake = [node for node in cluster.nodes if node is not sleeper]
        while not all(node.status()["first_index"] > last + 1 for node in awake):
            self.write(awake[0], machine, dice, 60)
        sleeper.start()
        cluster.wait_ready([sleeper])
        wait_for(lambda: "takes effect" in sleeper.log(), "it got a snapshot")
        self.write(sleeper, machine, dice, 10)
        cluster.wait_equal()
        self.check(cluster.nodes, machine)
        # All die at once.
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            node.start()
        cluster.wait_ready()
        self.write(cluster.nodes[1], machine, dice, 10)
        self.check(cluster.nodes, machine)
        self.check_hashes(cluster)
        self.restore(cluster, machine, dice)

    def restore(self, cluster, machine, dice):
        """A backup begins another cluster."""
        backup = os.path.join(cluster.directory, "backup")
        with open(backup, "wb") as file:
            file.write(cluster.nodes[0].ask("GET", "/v1/snapshot").body)
        port, data = free_ports(1)[0], os.path.join(cluster.directory, "data9")
        node = Node(9, port, data, ["--id", "9", "--listen", f"127.0.0.1:{port}", "--data-dir", data, "--machine", machine.argument,
                                    "--restore", backup])
        cluster.nodes.append(node)
        node.start()
        cluster.wait_ready([node])
        self.check([node], machine)
        self.write(node, machine, dice, 10)
        self.check([node], machine)

    def test_hashmap(self):
        self.go_through(Hashmap())

    def test_counter(self):
        self.go_through(Counter())

    def test_tags(self):
        self.go_through(Tags())

    @unittest.skipUnless(os.path.exists(Sqlite.argument), "the machine sqlite was left out")
    def test_sqlite(self):
        self.go_through(Sqlite())

    @unittest.skipUnless(os.path.exists(Sqlite.argument), "the machine sqlite was left out")
    def test_the_manuals_database_gives_the_manuals_answers(self):
        cluster = self.cluster(count=1, extra=["--machine", Sqlite.argument]).start()
        manual.check(self, manual.page("docs/sqlite.md"), cluster.nodes, 4)

    def test_the_manuals_program_gives_the_manuals_answers(self):
        cluster = self.cluster(count=1, extra=["--machine", Tags.argument]).start()
        manual.check(self, manual.page("docs/machine-kinds.md", "In any language"), cluster.nodes, 2)


if __name__ == "__main__":
    unittest.main()
