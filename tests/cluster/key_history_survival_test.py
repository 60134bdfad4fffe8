"""The history of keys outlasts failovers, restarts, new members, backups and a million renewals."""

import pathlib
import unittest

from backups import all_vote, crc32c, download, recover, restoring
from credentials import bearer
from harness import Cluster, ClusterTest, Node, free_ports, run_raftd, wait_for
from key_history import ADMIN, BILLING, NAMELESS, SHOP, TOKENS, format_lines, list_authors, propose, propose_batch, put, read_changes


def restart_all(cluster: Cluster) -> None:
    for node in cluster.nodes:
        node.kill()
    cluster.start()


class SurvivalTest(ClusterTest):
    def check_new_write_and_revert(self, node: Node, mistake: int) -> None:
        """The old cluster's history is that of `write_mistake`. Its last author must not pass for the new one."""
        self.assertGreater(put(node, NAMELESS, "app/flag", "newer"), mistake)
        self.assertEqual(node.propose({"op": "revert", "prefix": "app/", "before": mistake}).status, 200)
        self.assertEqual(list_authors(node), [("right", "ops"), ("wrong", "shop"), ("newer", None), ("right", "ops")])

    def write_mistake(self, node: Node) -> int:
        put(node, ADMIN, "app/flag", "right")
        return put(node, SHOP, "app/flag", "wrong")

    def test_failover_restart_and_a_new_member(self) -> None:
        cluster = self.cluster(tokens=TOKENS, token=ADMIN, extra=["--snapshot-entries", "10"]).start()
        old = cluster.leader()
        mistake = self.write_mistake(old)
        old.kill()
        leader = cluster.leader()
        for _ in range(5):
            propose_batch(leader, SHOP, format_lines([{"op": "add", "key": "counter", "by": 1}] * 20))
        old.start().wait_ready()
        restart_all(cluster)
        wait_for(lambda: cluster.leader().ask("POST", "/v1/snapshot").status == 200 and
                 cluster.leader().ask("GET", "/v1/log").json()["first_index"] > mistake, "the mistake has left the log")
        new = cluster.add_node(4, "--join", f"http://127.0.0.1:{cluster.leader().port}").start()
        all_vote(cluster)
        self.check_new_write_and_revert(new, mistake)
        for node in cluster.nodes:
            self.assertEqual(read_changes(node), read_changes(new))

    def test_budget_of_the_leader_holds_on_all_nodes(self) -> None:
        cluster = self.cluster(tokens=TOKENS, token=ADMIN)
        forgetful, ample, _ = cluster.nodes
        forgetful.arguments += ["--history-bytes", "0"]
        cluster.start()
        for leader, expected in ((ample, [(ample.number, "shop")]), (forgetful, [])):
            wait_for(lambda node=leader: node.ask("POST", "/v1/leader/transfer", f'{{"to":{node.number}}}').status == 200, "it leads")
            put(leader, SHOP, "k", leader.number)
            self.assertEqual([list_authors(node) for node in cluster.nodes], [expected] * 3)

    def test_restored_cluster_has_the_history_and_rejects_a_damaged_one(self) -> None:
        source = self.cluster(1, tokens=TOKENS, token=ADMIN).start()
        mistake = self.write_mistake(source.nodes[0])
        backup = pathlib.Path(download(source.nodes[0], f"{source.directory}/backup"))
        restored = restoring(self.cluster(1, tokens=TOKENS, token=ADMIN), 1, str(backup)).start()
        self.check_new_write_and_revert(restored.nodes[0], mistake)

        # Only the history has this value. The file's checksum is made to fit, so that the value itself must be checked.
        data = backup.read_bytes()[:-4].replace(b'"right"', b'"right!', 1)
        backup.write_bytes(data + crc32c(data).to_bytes(4, "big"))
        result = run_raftd("--listen", f"127.0.0.1:{free_ports(1)[0]}", "--data-dir", f"{source.directory}/blank",
                           "--restore", str(backup))
        self.assertEqual(result.returncode, 1, result)
        self.assertIn("history", result.stderr)

    def test_recovered_node_has_the_history(self) -> None:
        cluster = self.cluster(tokens=TOKENS, token=ADMIN).start()
        survivor = cluster.nodes[0]
        mistake = self.write_mistake(survivor)
        cluster.wait_equal()
        for node in cluster.nodes:
            node.kill()
        self.assertEqual(recover("--data-dir", survivor.directory, "--yes").returncode, 0)
        survivor.start().wait_ready()
        self.check_new_write_and_revert(survivor, mistake)

    def test_limited_token_reverts_its_mistake_after_a_million_renewals_and_a_restart(self) -> None:
        cluster = self.cluster(tokens=TOKENS, token=ADMIN, election="3s").start()
        node = cluster.followers()[0]
        put(node, BILLING, "billing/rate", 19)
        put(node, SHOP, "shop/secret", "one")
        put(node, BILLING, "billing/rate", 91)
        put(node, SHOP, "shop/secret", "two")
        keys = [f"services/{number}" for number in range(250)]
        propose_batch(node, SHOP, format_lines([{"op": "set", "key": key, "value": "up", "ttl_ms": 3600000} for key in keys]))
        renewals = format_lines([{"op": "touch", "key": key, "ttl_ms": 3600000} for key in keys]) * 200
        for _ in range(20):
            propose_batch(cluster.leader(), SHOP, renewals)
        restart_all(cluster)

        changes = read_changes(node, "billing/", BILLING)
        self.assertEqual([(change["by"], change["value"]) for change in changes], [("billing", 19), ("billing", 91)])
        for target in ("?prefix&history", "bill?prefix&history", "shop/?prefix&history", "shop/secret?history"):
            self.assertEqual(node.ask("GET", "/v1/kv/" + target, headers=bearer(BILLING)).status, 403, target)
        revert = {"op": "revert", "before": changes[-1]["index"]}
        for command in ({**revert, "prefix": "", "all": True, "dry_run": True}, {**revert, "key": "shop/secret"},
                        {"op": "purge", "prefix": "shop/"}):
            self.assertEqual(propose(node, BILLING, command).status, 403, command)
        response = propose(node, BILLING, {**revert, "prefix": "billing/"}, "?timeout=15s")
        self.assertEqual(response.json()["result"], {"keys": ["billing/rate"], "restored": 1, "deleted": 0})
        self.assertGreater(response.json()["index"], 1000000)
        self.assertEqual((node.ask("GET", "/v1/kv/billing/rate").json(), node.ask("GET", "/v1/kv/shop/secret").body), (19, b"two"))


if __name__ == "__main__":
    unittest.main()
