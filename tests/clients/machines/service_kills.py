"""A service keeps every result and refusal while any set of nodes and programs is killed, with new code each time.

RAFTD_KILL_ROUNDS sets the number of rounds, and RAFTD_KILL_SEED selects the victims."""

import itertools
import os
import random
import signal

from harness import Cluster
from ledgers import Clients

NODE, PROGRAM, NOTHING = "node", "program", "nothing"
# What is killed on the leader and on each follower.
PLANS = [plan for plan in itertools.product([NODE, PROGRAM, NOTHING], repeat=3) if set(plan) != {NOTHING}]
FIRST_PLANS = [(NODE, NODE, NODE), (PROGRAM, NOTHING, NODE), (NODE, PROGRAM, NOTHING)]


class KillTests:
    default_rounds = 5

    def run_round(self, cluster: Cluster, clients: Clients, plan: tuple[str, ...], fee: int) -> None:
        leader = cluster.leader()
        victims = dict(zip(sorted(cluster.nodes, key=lambda node: node is not leader), plan, strict=True))
        killed = [node for node, victim in victims.items() if victim == NODE]
        pids = [node.process.pid for node in killed] + [self.describe(node)["pid"] for node, victim in victims.items() if victim == PROGRAM]
        self.set_fee(fee)
        for pid in pids:
            os.kill(pid, signal.SIGKILL)
        for node in killed:
            node.wait_exit()
        for node in killed[1:]:
            node.start()
        clients.wait_for_outcomes()  # A majority serves, with any mix of versions.
        for node in killed[:1]:
            node.start()
        cluster.wait_ready()
        self.assertEqual({self.describe(node)["fee"] for node, victim in victims.items() if victim != NOTHING}, {fee})
        clients.wait_for_outcomes()

    def test_outcomes_survive_kills_with_new_code(self) -> None:
        rounds = int(os.environ.get("RAFTD_KILL_ROUNDS", self.default_rounds))
        generator = random.Random(os.environ.get("RAFTD_KILL_SEED", self.language.folder))
        plans = list(FIRST_PLANS)
        while len(plans) < rounds:
            plans += generator.sample(PLANS, len(PLANS))
        cluster = self.make_cluster(3, "--snapshot-entries", "200", program="ledger").start()
        clients = self.start_clients(cluster)
        for number, plan in enumerate(plans[:rounds], 1):
            try:
                self.run_round(cluster, clients, plan, fee=number + 1)
            except AssertionError as error:
                raise AssertionError(f"round {number} kills {plan}: {error}") from error
        self.check_books(cluster, clients)
