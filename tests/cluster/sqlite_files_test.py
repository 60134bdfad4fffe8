"""SQLite files in and out of a cluster: --restore, raftctl snapshot export, and raftctl sql."""

import os
import pathlib
import re
import unittest

from backups import all_vote
from raftctl import FAILED, WRONG
from sqlite_case import SqliteTest, dump

ROWS = """CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT); CREATE INDEX by_name ON t (name);
          WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 2000) INSERT INTO t SELECT n, printf('ä%0100d', n) FROM c;"""
DUMPS = pathlib.Path(__file__).parent / "sqlite_dumps"


def read_tables(database):
    names = database.execute("SELECT name FROM sqlite_schema WHERE type IN ('table', 'view') AND name != 'sqlite_stat4'").fetchall()
    return {name: sorted(map(repr, database.execute(f'SELECT * FROM "{name}"'))) for name, in names}


class FileTest(SqliteTest):
    def test_three_nodes_start_from_a_file_and_export_one_that_restores_again(self):
        path = self.create("app.db", ROWS)
        original = path.read_bytes()
        cluster = self.begin(path, count=3)
        all_vote(cluster)
        self.ctl("sql", "INSERT INTO t VALUES (0, 'new')")
        for node in cluster.nodes:
            self.assertEqual(node.query({"sql": "SELECT count(*) FROM t"}).json()["result"]["rows"], [[2001]])
        self.ctl("snapshot", "export", self.folder / "out.db")
        self.assertEqual(path.read_bytes(), original)
        self.assertEqual(sorted(os.listdir(self.folder)), ["app.db", "out.db"])
        self.assertEqual(dump(self.folder / "out.db"), dump(self.create("app.db", "INSERT INTO t VALUES (0, 'new')")))
        self.begin(self.folder / "out.db")
        self.assertEqual(self.rows("SELECT count(*) FROM t"), [[2001]])

    def test_files_with_other_settings_take_writes(self):
        scripts = ["PRAGMA page_size=512; PRAGMA auto_vacuum=FULL; PRAGMA journal_mode=PERSIST;" + ROWS + "ANALYZE",
                   "PRAGMA page_size=65536; PRAGMA encoding='UTF-16be';" + ROWS +
                   "CREATE TABLE w (k PRIMARY KEY) WITHOUT ROWID; CREATE TABLE s (_rowid_); INSERT INTO s VALUES (9223372036854775807)"]
        for number, script in enumerate(scripts):
            node = self.begin(self.create(f"{number}.db", script)).nodes[0]
            size = node.status()["state"]["bytes"]
            change = "DELETE FROM t WHERE name > 'ä' AND id > 5"
            self.ctl("sql", change)
            self.assertLess(node.status()["state"]["bytes"], size / 2)
            self.ctl("snapshot", "export", self.folder / "out.db")
            self.assertEqual(dump(self.folder / "out.db"), dump(self.create(f"{number}.db", change)))

    def test_an_export_lacks_the_rows_of_a_dropped_table(self):
        secrets = ("CREATE TABLE s (v); WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2000) "
                   "INSERT INTO s SELECT printf('secret %0200d', i) FROM n;")
        for size in (512, 65536):
            path = self.create(f"{size}.db", f"PRAGMA page_size={size};" + ROWS + secrets)
            self.begin(path)
            self.ctl("sql", "DROP TABLE s")
            self.ctl("snapshot", "export", self.folder / "out.db")
            self.assertEqual((self.folder / "out.db").read_bytes().count(b"secret"), 0)
            self.assertEqual(dump(self.folder / "out.db"), dump(self.create(f"{size}.db", "DROP TABLE s")))

    def test_rows_in_a_journal_are_not_lost(self):
        database = self.connect("wal.db")
        database.executescript("PRAGMA journal_mode=WAL;" + ROWS)
        (self.folder / "link").symlink_to("wal.db")
        self.reject(self.folder / "link", "-wal file.*VACUUM INTO")
        self.begin(self.create("hot.db", ROWS))
        self.assertIn("another name", self.ctl("snapshot", "export", self.folder / "wal.db", code=FAILED))
        self.connect("hot.db").executescript("PRAGMA cache_size=1; BEGIN; UPDATE t SET name = upper(name) || 'x'")
        self.reject(self.folder / "hot.db", "-journal file.*VACUUM INTO")

    def test_a_file_that_may_lack_its_wal_is_rejected_and_the_named_command_copies_all(self):
        database = self.connect("app.db")
        database.executescript("PRAGMA journal_mode=WAL; CREATE TABLE t (n); INSERT INTO t VALUES (1); PRAGMA wal_checkpoint")
        database.execute("INSERT INTO t VALUES (2)")
        (self.folder / "part.db").write_bytes((self.folder / "app.db").read_bytes())
        self.reject(self.folder / "part.db", "may lack the rows of its -wal file.*VACUUM INTO.*restore that")
        database.execute("VACUUM INTO ?", [str(self.folder / "copy.db")])
        self.begin(self.folder / "copy.db")
        self.assertEqual(self.rows("SELECT n FROM t"), [[1], [2]])

    def test_unusable_files_are_rejected_with_the_cause(self):
        whole = self.create("app.db", ROWS).read_bytes()
        for content, pattern in [(whole[:-1], "cut off"), (whole[:-4096], "malformed"), (whole[:8192] + bytes(4096) + whole[12288:], "damaged"),
                                 (whole[:18] + b"\3" + whole[19:], "damaged"), (b"", "not empty"), (ROWS.encode(), "raftctl sql --file")]:
            (self.folder / "bad.db").write_bytes(content)
            self.reject(self.folder / "bad.db", pattern)
        self.reject(self.create("fts.db", "CREATE VIRTUAL TABLE notes USING fts5(body)"), "virtual tables.*Drop notes")
        last_rowid = 'CREATE TABLE "a""b" (id INTEGER PRIMARY KEY); INSERT INTO "a""b" VALUES (9223372036854775807)'
        self.reject(self.create("rowid.db", last_rowid), 'a"b has the rowid')
        database = self.connect("collation.db")
        database.create_collation("LOCALIZED", lambda left, right: 0)
        database.executescript("CREATE TABLE t (name); CREATE INDEX by_name ON t (name COLLATE LOCALIZED)")
        self.reject(self.folder / "collation.db", "no such collation sequence: LOCALIZED")
        self.reject(self.folder / "app.db", "--machine sqlite$", machine="hashmap")
        self.assertIn("--machine sqlite --restore", self.ctl("snapshot", "verify", self.folder / "app.db", code=FAILED))

    def test_damage_by_a_shell_is_named(self):
        whole = self.create("app.db", ROWS).read_bytes()
        path = self.folder / "bad.db"
        for content in [whole.decode("cp437").encode("utf-16"), whole.replace(b"\n", b"\r\n"), whole.decode(errors="replace").encode(),
                        whole.replace(b"\0", b""), b"Welcome\n" + whole, whole + b"a warning\n"]:
            path.write_bytes(content)
            self.reject(path, "shell or terminal")

    def test_rules_of_the_level_outlast_a_snapshot(self):
        cluster = self.begin()
        self.ctl("sql", "CREATE TABLE t (name)")
        self.ctl("snapshot", "save", self.folder / "backup")
        cluster.nodes[0].stop()
        cluster.start()
        self.assertIn("md5", self.ctl("sql", "ALTER TABLE t ADD h AS (md5(name))", code=FAILED))

    def test_what_would_have_no_effect_is_rejected(self):
        node = self.begin().nodes[0]
        for request, name in (({"sql": "SELECT 1", "params": [1]}, "params"), ({"sql": "SELECT 1", "dry_run": None}, "dry_run"),
                              ({"sql": "SELECT last_insert_rowid()"}, "last_insert_rowid")):
            for response in node.propose(request), node.query(request):
                self.assertEqual(response.status, 422, request)
                self.assertIn(name, response.json()["detail"])
        self.assertEqual(node.propose({"sql": "PRAGMA journal_mode=WAL", "comment": "tuning"}).status, 200)
        self.assertEqual(node.propose({"sql": "SELECT ?, ?, ?", "args": [1, "{", {"blob": "00"}]}).status, 200)

    def test_a_row_that_a_trigger_inserts_sets_no_last_rowid(self):
        self.begin()
        self.ctl("sql", given=b"CREATE TABLE t (a); CREATE TABLE log (a); INSERT INTO t VALUES (1);"
                              b"CREATE TRIGGER g AFTER UPDATE ON t BEGIN INSERT INTO log VALUES (new.a); END;")
        self.assertIn("has inserted no row", self.ctl("sql", given=b"UPDATE t SET a = 2; SELECT last_insert_rowid();", code=FAILED))

    def test_a_pattern_that_an_index_replaces_leaves_the_length_limit_to_the_others(self):
        node = self.begin().nodes[0]
        self.ctl("sql", given=b"CREATE TABLE t (name TEXT UNIQUE, n); INSERT INTO t VALUES ('xb', 1), ('xa', 2);")
        response = node.query({"sql": "SELECT n FROM t WHERE name GLOB ? AND n NOT GLOB ?", "args": ["x*", "z" * 300]})
        self.assertEqual(response.json()["result"]["rows"], [[2], [1]])  # The order of the index.

    def test_messages_name_a_machine_that_starts(self):
        self.begin()
        self.assertIn("is empty", self.ctl("snapshot", "export", self.folder / "out.db", code=FAILED))
        backup = self.folder / "backup"
        self.ctl("snapshot", "save", backup)
        self.reject(backup, "state machine sqlite, but", machine="hashmap")
        self.begin(backup, machine=re.search(r"--machine (\S+) .*--restore", self.ctl("snapshot", "verify", backup))[1])
        self.begin(machine="hashmap")
        self.assertIn("does not run --machine sqlite", self.ctl("snapshot", "export", self.folder / "out.db", code=FAILED))
        self.assertEqual(os.listdir(self.folder), ["backup"])


class CommandTest(SqliteTest):
    def test_another_state_machine_is_named(self):
        for machine in ("hashmap", "etcd", "sqlite"):
            self.begin(machine=machine)
            for sql in ("SELECT * FROM t", "DROP TABLE t", "-"):
                error = self.ctl("sql", sql, given=b"DROP TABLE t;", code=FAILED)
                self.assertEqual(f'but the cluster runs "{machine}' in error, machine != "sqlite", error)

    def test_a_table_has_exact_numbers_and_no_control_characters(self):
        self.begin()
        sql = "SELECT 'ää' AS text, -9223372036854775807 AS n, 0.1 + 0.2 AS r UNION ALL SELECT char(27, 10, 155, 0) || '%s', NULL, x'00ff'"
        self.assertEqual(self.ctl("sql", sql).splitlines(), ["text                    n                     r",
                                                             "ää                      -9223372036854775807  0.30000000000000004",
                                                             r"\x1B\x0A\xC2\x9B\x00%s  NULL                  x'00ff'"])
        wide = self.ctl("sql", "SELECT printf('%01000d', 1) AS long, " + ", ".join(map(str, range(40))))
        self.assertEqual(wide.splitlines()[1].split(), ["1".zfill(1000), *map(str, range(40))])
        self.assertIn("--file", self.ctl("sql", __file__, code=WRONG))

    def test_a_read_needs_only_a_read_token_and_a_write_is_applied_once(self):
        tokens = self.folder / "tokens"
        tokens.touch(0o600)
        tokens.write_text("write writer-token-012\nread reader-token-012\npeer peer-token-01234\n")
        self.begin(extra=["--token-file", str(tokens)])
        self.environment["RAFTCTL_TOKEN"] = "writer-token-012"
        self.ctl("sql", "CREATE TABLE t (x)")
        write = "WITH v(x) AS (SELECT 7) INSERT INTO t SELECT x FROM v RETURNING x"
        for _ in range(2):
            self.assertEqual(self.ctl("sql", "--key", "once", write), "x\n7\n")
        self.environment["RAFTCTL_TOKEN"] = "reader-token-012"
        for read in (" select x from t", "/* all */ SELECT x FROM t", "WITH v AS (SELECT x FROM t) SELECT x FROM v"):
            self.assertEqual(self.ctl("sql", read), "x\n7\n")
        self.assertIn("no such table", self.ctl("sql", "SELECT x FROM missing", code=FAILED))
        self.assertIn("forbidden", self.ctl("sql", write, code=FAILED))

    def test_a_delete_from_a_pipe_leaves_no_orphans(self):
        self.begin()
        self.ctl("sql", given=b"CREATE TABLE p (id PRIMARY KEY); CREATE TABLE c (p REFERENCES p ON DELETE CASCADE);"
                              b"INSERT INTO p VALUES (1); INSERT INTO c VALUES (1)")
        counts = "SELECT (SELECT count(*) FROM p), (SELECT count(*) FROM c)"
        self.assertIn("PRAGMA foreign_keys=ON", self.ctl("sql", given=b"DELETE FROM p;", code=FAILED))
        self.assertEqual(self.rows(counts), [[1, 1]])
        self.ctl("sql", given=b"PRAGMA foreign_keys=ON; DELETE FROM p;")
        self.assertEqual(self.rows(counts), [[0, 0]])
        self.ctl("sql", given=b"PRAGMA foreign_keys=OFF; INSERT INTO c (rowid, p) VALUES (9, 9);")
        self.assertIn("without their row", self.ctl("sql", given=b"INSERT INTO c (rowid, p) VALUES (8, 8); SELECT 1;", code=FAILED))

    def test_the_output_of_a_new_shell_loads(self):
        source = self.create("source.db", (DUMPS / "source.sql").read_text())
        self.begin()
        self.ctl("sql", "--file", DUMPS / "dump.sql")
        self.ctl("snapshot", "export", self.folder / "out.db")
        self.assertEqual(read_tables(self.connect("out.db")), read_tables(self.connect(source)))
        self.begin()
        self.assertIn("line 1: ", self.ctl("sql", given=b"CREATE TABLE sqlite_sequence(name,seq)\nSELECT 1;", code=FAILED))
        self.ctl("sql", "--file", DUMPS / "schema.sql")
        self.assertEqual(self.rows("SELECT count(*) FROM notes JOIN sqlite_sequence"), [[0]])

    def test_a_script_runs_as_any_editor_saves_it(self):
        self.begin()
        script = "-- Rows.\nCREATE TABLE t (x);\nINSERT INTO t VALUES ('ä\n😀');\nSELECT x FROM t;\nSELECT 2 AS y;\nDROP TABLE t;\n"
        for encoding, end in [("utf-8", "\n"), ("utf-8-sig", "\r\n"), ("utf-16", "\r\n"), ("utf-16be", "\n"), ("utf-8", "\r")]:
            (self.folder / "script").write_text(script, encoding=encoding, newline=end)
            option = [] if encoding.startswith("utf-8") else ["--encoding", encoding]
            if option:
                self.assertRegex(self.ctl("sql", "--file", self.folder / "script", code=FAILED), "not text in UTF-8.*--encoding")
            self.assertEqual(self.ctl("sql", "--file", self.folder / "script", *option), "x\nä\\x0A😀\n\ny\n2\n")
        self.assertEqual(self.ctl("sql", given=b"-- A CR is data here.\nSELECT 'a\r\nb\r' AS x;"), "x\na\\x0D\\x0Ab\\x0D\n")
        script = b"CREATE TABLE t (x);\nINSERT INTO t VALUES ('\xe4');"
        self.assertIn("line 2: this is not text in UTF-8", self.ctl("sql", "-", given=script, code=FAILED))
        self.assertIn("is empty", self.ctl("sql", code=FAILED))
        (self.folder / "script").write_text("")  # Applications ship empty migrations for the databases that need no change.
        self.ctl("sql", "--file", self.folder / "script")
        self.assertIn("split the script", self.ctl("sql", given=b" " * (1 << 20), code=FAILED))
        self.assertIn("line 3", self.ctl("sql", given=b"CREATE TABLE t (x);\r\n\r\nSELECT y FROM t;", code=FAILED))
        self.assertEqual(self.rows("SELECT name FROM sqlite_schema"), [])


if __name__ == "__main__":
    unittest.main()
