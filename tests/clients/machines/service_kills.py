"""A service keeps every result and refusal while any set of nodes and programs is killed, with new code each time."""

from harness import Node
from kill_rounds import KillRounds


class KillTests(KillRounds):
    def deploy(self, version: int) -> None:
        self.set_fee(version)

    def read_version(self, node: Node) -> int:
        return self.describe(node)["fee"]

    def test_outcomes_survive_kills_with_new_code(self) -> None:
        cluster = self.make_cluster(3, "--snapshot-entries", "200", program="ledger").start()
        clients = self.start_clients(cluster)
        for version, plan in self.list_rounds():
            self.run_round(cluster, clients, plan, version)
        self.check_books(cluster, clients)
