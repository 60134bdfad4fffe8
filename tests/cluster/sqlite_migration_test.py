"""A migration on three nodes. Restarted and new nodes get the same rows, times and random numbers from the log and from a snapshot."""

import os
import time
import unittest

import manual
from harness import ClusterTest, Node, free_ports
from sample_machines import Sqlite

SCHEMA = """.bail on
PRAGMA journal_mode = WAL;
CREATE TABLE customers (id INTEGER PRIMARY KEY, name TEXT);
CREATE TABLE invoices (customer REFERENCES customers ON DELETE CASCADE, token DEFAULT (hex(randomblob(16))), sent);
CREATE TRIGGER send AFTER INSERT ON invoices BEGIN
    UPDATE invoices SET sent = julianday('now') WHERE rowid = new.rowid;
END;
INSERT INTO customers VALUES (1, 'Ada'), (2, NULL);
INSERT INTO invoices (customer) VALUES (1), (2);
"""
ROWS = {"sql": "SELECT unixepoch(created), token, sent, name FROM customers JOIN invoices ON customer = id ORDER BY invoices.rowid"}


class SqliteMigrationTest(ClusterTest):
    def test_all_nodes_have_the_same_rows(self):
        cluster = self.cluster(extra=["--machine", Sqlite.argument]).start()
        migration = manual.page("docs/sqlite.md", "Run a schema migration").split("```sql\n")[1].split("```")[0]
        follower = cluster.followers()[0]
        start = int(time.time())
        for command in ({"script": SCHEMA}, {"script": migration}, {"sql": "INSERT INTO invoices (customer) VALUES (1)"}):
            response = follower.propose(command)
            self.assertEqual(response.status, 200, response)
        rows = follower.query(ROWS).json()["result"]["rows"]
        self.assertEqual([row[3] for row in rows], ["Ada", "", "Ada"])
        self.assertEqual(len({row[1] for row in rows}), 3)
        self.assertTrue(start <= rows[0][0] <= time.time(), rows)

        self.assertEqual(cluster.leader().ask("POST", "/v1/snapshot").status, 200)
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            node.start()
        cluster.wait_ready()
        port, = free_ports(1)
        data = os.path.join(cluster.directory, "data4")
        cluster.nodes.append(Node(4, port, data, ["--id", "4", "--listen", f"127.0.0.1:{port}", "--data-dir", data,
                                                  "--machine", Sqlite.argument, "--join", f"http://127.0.0.1:{follower.port}"]))
        cluster.nodes[-1].start()
        cluster.wait_ready()
        for node in cluster.nodes:
            self.assertEqual(node.query(ROWS).json()["result"]["rows"], rows)
            self.assertEqual(node.query({"sql": "PRAGMA user_version"}).json()["result"]["rows"], [[2]])


if __name__ == "__main__":
    unittest.main(verbosity=2)
