"""Until the feature level is raised, the SQLite state machine gives the results and errors of the raftd that PREVIOUS_RAFTD names."""

import os
import unittest

from harness import RAFTD, ClusterTest

PREVIOUS = os.environ.get("PREVIOUS_RAFTD", "")
COUNT = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < {}) "
STATEMENTS = [
    "CREATE TABLE t (a UNIQUE, b DEFAULT CURRENT_TIMESTAMP CHECK (b\n!= 7))", "INSERT INTO t VALUES (1, date(2451545))",
    "INSERT INTO t VALUES (2, 7)", "INSERT INTO t (a) VALUES (3)", "CREATE INDEX i ON t (date(b))", "SELECT 0 * random()", "SELECT changes()",
    "SELECT 0 * date('now')", "SELECT time(0, 'localtime')", "SELECT sqrt(4)", "SELECT unhex('00')", "SELECT * FROM pragma_table_info('t')",
    "PRAGMA foreign_keys = OFF", "PRAGMA user_version = 1", "CREATE TEMP TABLE u (a)", "ANALYZE", "VACUUM", "BEGIN", "EXPLAIN SELECT 1",
    "ALTER TABLE t ADD COLUMN c CHECK (c > 0)", "SELECT 1 LIKE hex(zeroblob(26))", "SELECT 1" + " UNION SELECT 1" * 50, "SELECT 1" + ", 1" * 500,
    COUNT.format(10001) + "SELECT n FROM c", COUNT.format(1100000) + "SELECT max(n) FROM c", COUNT.format(1300000) + "SELECT max(n) FROM c",
    COUNT.format(4000) + "SELECT count(DISTINCT n || zeroblob(20000)) FROM c", "SELECT a, length(b) FROM t",
    "SELECT printf('%2000000d', 1)", "SELECT last_insert_rowid()", "CREATE TABLE w (a CHECK (instr(a)))", "ALTER TABLE t ADD h TEXT AS (md5(a))",
]


def find_library(program):
    return os.path.join(os.path.dirname(program), "machines", "sqlite.so")


class SqliteReplayTest(ClusterTest):
    def run_statements(self, program):
        """Returns the outcomes in a cluster that the earlier raftd has founded, and that `program` runs."""
        cluster = self.cluster(1, extra=["--machine", find_library(PREVIOUS)])
        node = cluster.nodes[0]
        node.program = PREVIOUS
        cluster.start()
        node.stop()
        node.program = program
        node.arguments[node.arguments.index("--machine") + 1] = find_library(program)
        cluster.start()
        responses = [node.propose({"sql": sql}, "?timeout=20s") for sql in STATEMENTS]
        self.assertEqual(node.ask("POST", "/v1/snapshot").status, 200)
        node.stop()
        node.program = RAFTD  # It must load the snapshot, in spite of the mistakes in the schema.
        node.arguments[node.arguments.index("--machine") + 1] = find_library(RAFTD)
        cluster.start()
        return [(response.status, response.json().get("result"), response.json().get("detail")) for response in responses]

    @unittest.skipUnless(os.path.exists(find_library(PREVIOUS)), "the earlier raftd has no such state machine")
    def test_commands_of_the_earlier_level_keep_their_outcomes(self):
        for sql, old, new in zip(STATEMENTS, self.run_statements(PREVIOUS), self.run_statements(RAFTD)):
            self.assertEqual(old, new, sql[:200])


if __name__ == "__main__":
    unittest.main(verbosity=2)
