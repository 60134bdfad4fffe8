"""A line that leaves one member's token file is revoked on all members."""

import pathlib
import subprocess
import unittest

from credentials import bearer, put_tokens, token_id
from harness import RAFTD, ClusterTest, run_raftd, wait_for
from token_writer import Writer

PEER, NEW_PEER, ADMIN, SHOP, NEW_SHOP = (f"{name}-0123456789abcdef" for name in ("peer", "new-peer", "admin", "shop", "new-shop"))
WITHOUT_SHOP = f"peer {PEER}\nadmin {ADMIN} ops\n"
WITH_SHOP = WITHOUT_SHOP + f"write {SHOP} shop\n"


def get_status(node, token=SHOP, path="/v1/whoami"):
    return node.ask("GET", path, headers=bearer(token)).status


def expect_status(nodes, status, token=SHOP, path="/v1/whoami"):
    wait_for(lambda: all(get_status(node, token, path) == status for node in nodes), f"{token} gets {status}")


def probe_revocations(node):
    command = [RAFTD, "probe", "--data-dir", node.directory, "--tokens", node.token_file]
    return subprocess.run(command, check=True, capture_output=True, text=True, timeout=60).stdout.split()[1]


def change_file(nodes, text):
    """Returns once these nodes have loaded the file, and committed its revocations."""
    loads = [node.log().count("read again from") for node in nodes]
    for node in nodes:
        put_tokens(node.token_file, text)
    for node, count in zip(nodes, loads):
        wait_for(lambda node=node, count=count: node.log().count("read again from") > count and probe_revocations(node) == "committed",
                 f"node {node.number} has the file")


class TokenFileTest(ClusterTest):
    def start_cluster(self, text=WITH_SHOP, count=3):
        """Returns a cluster whose nodes have a token file each."""
        cluster = self.cluster(count=count, token=ADMIN)
        for node in cluster.nodes:
            node.token_file = str(pathlib.Path(cluster.directory, f"tokens{node.number}"))
            put_tokens(node.token_file, text)
            node.use_tokens(node.token_file)
        return cluster.start()

    def test_only_the_member_that_revoked_a_line_withdraws_that(self):
        nodes = self.start_cluster().nodes
        change_file(nodes[:2], WITHOUT_SHOP)
        expect_status(nodes, 401)
        change_file(nodes[:1], WITH_SHOP)
        self.assertEqual(get_status(nodes[0]), 401)
        change_file(nodes[1:2], WITH_SHOP)
        expect_status(nodes, 200)

    def test_a_token_that_has_left_the_file_can_be_revoked_finally(self):
        node, = self.start_cluster(count=1).nodes
        change_file([node], WITHOUT_SHOP)
        self.assertEqual(node.ask("DELETE", f"/v1/tokens/{token_id(SHOP)}").status, 200)
        change_file([node], WITH_SHOP)
        wait_for(lambda: node.ask("GET", "/v1/log").body.count(b'"withdraw"') == 2, "the node withdraws its own revocations")
        expect_status([node], 401)

    def test_a_line_that_leaves_between_starts_is_revoked_once_there_is_a_majority(self):
        cluster = self.start_cluster()
        first = cluster.nodes[0]
        for node in cluster.nodes:
            node.stop()
        put_tokens(first.token_file, WITHOUT_SHOP + f"write {NEW_SHOP} shop\n")
        first.start()
        expect_status([first], 200, NEW_SHOP)
        self.assertEqual(probe_revocations(first), "pending")
        first.stop()
        cluster.start()
        expect_status(cluster.nodes, 401)
        wait_for(lambda: probe_revocations(first) == "committed", "the node records the commit")

    def test_a_changed_role_sends_clients_away_from_outdated_nodes(self):
        first, *outdated = self.start_cluster().nodes
        change_file([first], WITH_SHOP.replace("write", "read"))
        expect_status(outdated, 503)
        self.assertEqual(first.ask("GET", "/v1/whoami", headers=bearer(SHOP)).json()["role"], "read")

    def test_only_a_file_that_gains_the_line_withdraws_a_former_members_revocation(self):
        cluster = self.start_cluster()
        former, other = cluster.followers()
        leader = cluster.leader()
        change_file([former], WITHOUT_SHOP)
        self.assertEqual(leader.ask("DELETE", f"/v1/members/{former.number}").status, 200)
        change_file([leader], WITH_SHOP + "# Still there.\n")
        self.assertEqual(get_status(leader), 401)
        change_file([other], WITHOUT_SHOP)
        change_file([other], WITH_SHOP)
        expect_status([leader, other], 200)

    def test_an_invalid_line_keeps_no_removed_token_alive(self):
        nodes = self.start_cluster().nodes
        put_tokens(nodes[0].token_file, WITHOUT_SHOP + f"wirte {NEW_SHOP} search\n")
        expect_status(nodes, 401)
        self.assertEqual(get_status(nodes[0], ADMIN), 200)

    def test_a_mistake_in_the_peer_line_cuts_no_node_off_and_revokes_nothing(self):
        nodes = self.start_cluster().nodes
        for node in nodes:
            put_tokens(node.token_file, WITHOUT_SHOP.replace("peer ", "per "))
        wait_for(lambda: all("1 invalid line" in node.log() for node in nodes), "all nodes have the file")
        expect_status(nodes, 401)
        self.assertEqual([node.ask("PUT", "/v1/kv/a", "1").status for node in nodes], [200] * 3)
        self.assertNotIn(b'"token"', nodes[0].ask("GET", "/v1/log").body)
        change_file(nodes[:1], WITHOUT_SHOP.replace(PEER, NEW_PEER))
        self.assertEqual(get_status(nodes[0], PEER, "/raft/v1/status"), 401)

    def test_a_node_with_an_empty_file_rejects_clients_replicates_and_revokes_nothing(self):
        cluster = self.start_cluster()
        leader, (empty, other) = cluster.leader(), cluster.followers()
        put_tokens(empty.token_file, "")
        expect_status([empty], 503, ADMIN)
        self.assertIn(b"token file", empty.ask("GET", "/readyz").body)
        other.stop()
        self.assertEqual(leader.propose({"op": "put", "key": "a", "value": 1}, headers=bearer(SHOP)).status, 200)
        change_file([empty], WITH_SHOP)
        self.assertEqual(get_status(empty), 200)

    def test_the_file_of_another_cluster_revokes_nothing(self):
        node, = self.start_cluster(count=1).nodes
        before = node.status()["last_index"]
        change_file([node], f"peer {NEW_PEER}\nadmin {NEW_SHOP} ops\n")
        change_file([node], WITH_SHOP)
        self.assertNotIn(b'"token"', node.ask("GET", f"/v1/log?from={before}").body)
        change_file([node], WITHOUT_SHOP)
        self.assertIn(b'"token"', node.ask("GET", f"/v1/log?from={before}").body)

    def test_a_node_that_missed_the_withdrawal_of_a_peer_token_catches_up(self):
        both = WITH_SHOP + f"peer {NEW_PEER}\n"
        cluster = self.start_cluster(both)
        leader, (slipped, absent) = cluster.leader(), cluster.followers()
        change_file([slipped], both.replace(f"peer {PEER}\n", ""))
        expect_status([leader, absent], 401, PEER, "/raft/v1/status")
        absent.stop()
        change_file([slipped], both)
        expect_status([leader, slipped], 200, PEER, "/raft/v1/status")
        change_file([leader, slipped], both + "# Both send the first token again.\n")
        absent.start().wait_ready()
        expect_status([absent], 200, PEER, "/raft/v1/status")

    def test_rotating_the_peers_and_an_applications_token_node_by_node_fails_no_request(self):
        cluster = self.start_cluster()
        term = cluster.leader().status()["term"]
        writers = [Writer(node, SHOP) for node in cluster.nodes]
        for writer in writers:
            self.addCleanup(writer.stopping.set)
            writer.start()

        def roll_out(*lines):
            for node in cluster.nodes:
                change_file([node], "".join(f"{line}\n" for line in (*lines, f"admin {ADMIN} ops", f"write {NEW_SHOP} shop")))

        roll_out(f"peer {PEER}", f"peer {NEW_PEER}", f"write {SHOP} shop")
        for writer in writers:
            writer.token = NEW_SHOP
        roll_out(f"peer {NEW_PEER}", f"peer {PEER}", f"write {SHOP} shop")
        roll_out(f"peer {NEW_PEER}")
        for writer in writers:
            self.assertTrue(writer.is_alive())
            writer.stopping.set()
            writer.join()
            self.assertEqual(writer.failed, [])
        self.assertEqual(cluster.leader().status()["term"], term)

    def test_data_that_had_tokens_needs_the_file_or_the_deletion_of_the_marker(self):
        node, = self.start_cluster(count=1).nodes
        node.stop()
        marker = pathlib.Path(node.directory, "raftd-tokens")
        self.assertNotIn(SHOP, marker.read_text())
        marker.write_text(marker.read_text()[:-2])
        self.assertIn(f"{marker} is damaged", run_raftd(*node.arguments).stderr)
        position = node.arguments.index("--token-file")
        del node.arguments[position:position + 2]
        for extra in ([], ["--dry-run"]):
            result = run_raftd(*node.arguments, *extra)
            self.assertNotEqual(result.returncode, 0)
            self.assertIn(f"delete {marker}", result.stderr)
        marker.unlink()
        node.start().wait_ready()


if __name__ == "__main__":
    unittest.main()
