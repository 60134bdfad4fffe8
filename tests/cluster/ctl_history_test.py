"""raftctl history, revert and purge, and the command that raftctl prints to undo a change."""

import datetime
import json
import os
import pathlib
import re
import subprocess
import time
import unittest
from typing import Any

import key_service
import manual
from credentials import bearer, put_tokens
from harness import DEADLINE, ClusterTest, Node, wait_for
from raftctl import DONE, FAILED, RAFTCTL, WRONG, ctl, url
from replays import commit, save_backup
from terminal import PROMPT, Terminal

TOKENS = {"ops": "Jx8QfN6tM3yHvR0o", "deploy": "c4TnR8vYq2LdX6hW", "viewer": "mGq3VhTzL0aXn5Y2"}
ROLES = {"ops": "admin", "deploy": "write:billing/,write:books/", "viewer": "read"}
LARGE_REVERT_KEYS = 56  # Their changes fit into the small history, but take over 3/4 of it.
SMALL_HISTORY = ("--history-bytes", "64KiB")
TIME = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z"
CONTROL = r"[\x00-\x09\x0b-\x1f\x7f-\x9f]"


class HistoryCase(ClusterTest):
    node: Node

    def start(self, *options: str, has_tokens: bool = False) -> None:
        cluster = self.cluster(1, extra=options)
        self.node, self.directory = cluster.nodes[0], cluster.directory
        self.environment = {"RAFTCTL_ENDPOINTS": url(self.node)}
        if has_tokens:
            path = os.path.join(cluster.directory, "tokens")
            put_tokens(path, "".join(f"{ROLES[name]} {token} {name}\n" for name, token in TOKENS.items()))
            self.node.use_tokens(path)
            self.node.headers = bearer(TOKENS["ops"])
            self.log_in("ops")
        cluster.start()

    def log_in(self, name: str) -> None:
        self.environment["RAFTCTL_TOKEN"] = TOKENS[name]

    def ctl(self, *arguments: str, given: str = "", code: int = DONE) -> tuple[str, str]:
        output, errors = ctl(*arguments, given=given, environment=self.environment, code=code)
        return output, errors

    def run_script(self, script: str) -> subprocess.CompletedProcess[str]:
        environment = {"PATH": f"{os.path.dirname(RAFTCTL)}:{os.environ['PATH']}", **self.environment}
        return subprocess.run(["bash", "-ec", script], env=environment, cwd=self.directory, stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=DEADLINE, check=True)

    def put(self, key: str, value: object, **members: object) -> int:
        return commit(self.node, {"op": "set", "key": key, "value": value, **members})

    def put_many(self, prefix: str, count: int, value: object = 1) -> None:
        lines = "".join(json.dumps({"op": "set", "key": f"{prefix}{number:04}", "value": value}) + "\n" for number in range(count))
        self.assertEqual(self.node.ask("POST", "/v1/propose", lines, {"Content-Type": "application/x-ndjson"}).status, 200)

    def read_state(self) -> dict[str, Any]:
        return {entry["key"]: entry["value"] for entry in self.node.ask("GET", "/v1/kv/?prefix&whole").json()["entries"]}

    def read_history(self, *arguments: str) -> list[Any]:
        return [json.loads(line) for line in self.ctl("history", "--output", "json", *arguments)[0].splitlines()]


class HistoryTest(HistoryCase):
    def test_prints_each_kind_of_change(self) -> None:
        self.start(has_tokens=True)
        indexes = [self.put("a/x", "blue"), self.put("a/x", {"n": 1}), commit(self.node, {"op": "delete", "key": "a/x"}),
                   self.put("a/y", None), self.put("a/y", 2, ttl_ms=600_000)]
        self.put("b", 1)
        output, errors = self.ctl("history", "--prefix", "a/")
        changes = ['a/x  "blue"', 'a/x  {"n": 1} (was "blue")', 'a/x  deleted (was {"n": 1})', "a/y  null", "a/y  got a TTL (was null)"]
        self.assertEqual([re.sub(f" +{TIME}", " TIME", line) for line in output.splitlines()],
                         [f"{index} TIME  ops  {change}" for index, change in zip(indexes, changes)][::-1])
        self.assertRegex(errors, rf"^raftctl: the history of this prefix is complete since index \d+, {TIME}\n$")
        self.assertEqual(self.read_history("a/x"), self.node.query({"op": "history", "key": "a/x"}).json()["result"]["entries"])

        output, errors = self.ctl("history", "a/")
        self.assertEqual(output, "")
        self.assertRegex(errors, "no change is recorded.*\n.*add --prefix")

    def test_reads_all_pages(self) -> None:
        self.start()
        self.put_many("a/", 2100)
        keys = [f"a/{number:04}" for number in reversed(range(2100))]
        self.assertEqual([entry["key"] for entry in self.read_history("--prefix", "a/")], keys)
        self.assertEqual([line.split()[2:4] for line in self.ctl("history", "--prefix")[0].splitlines()], [["-", key] for key in keys])
        piped = self.run_script("raftctl history --prefix a/ | head -n 1")
        self.assertEqual(piped.stdout.split()[3], keys[0])

    def test_keys_and_values_cannot_control_the_terminal(self) -> None:
        self.start()
        key = "a/\x1b[2J\n\x9b\x7f"
        first = self.put(key, 1)
        self.node.ask("POST", "/v1/propose", f'{{"op":"set","key":{json.dumps(key)},"value":[\n"\x9b\x7f",\t"{"x" * 5000}"]}}'.encode())
        self.put(key + "lock", 1, ttl_ms=600_000)
        history = self.ctl("history", "--prefix", "a/")[0]
        self.assertEqual([line.split()[3] for line in history.splitlines()], [r"a/\x1B[2J\x0A\xC2\x9B\x7F"] * 2)
        self.assertLess(len(history), 1000)
        texts = [history, *self.ctl("revert", "--prefix", "a/", "--before", str(first)), *self.ctl("purge", key),
                 *self.ctl("revert", "--prefix", "a/", "--before", str(first), code=FAILED)]
        self.assertNotRegex("".join(texts), CONTROL)

    def test_other_state_machines_get_no_command(self) -> None:
        for machine, name in ("etcd", "runs etcd; etcdctl get --rev"), (key_service.ARGUMENT, "runs the service"):
            with self.subTest(name):
                self.start("--machine", machine)
                for command in ("history", "a"), ("revert", "a", "--before", "1"), ("purge", "a"):
                    self.assertRegex(self.ctl(*command, code=FAILED)[1], f"need the state machine hashmap, .*{name}.*raftd replay")

    def test_export_reads_a_backup_with_a_history(self) -> None:
        self.start()
        self.put("a/gone", "secret")
        self.put("a/kept", 1)
        commit(self.node, {"op": "add", "key": "a/count", "by": 2})
        self.ctl("del", "a/gone")
        backup = str(save_backup(self.node)[1])
        self.assertEqual(self.ctl("export", "--from", backup), self.ctl("export"))
        self.assertIn("is complete", self.ctl("snapshot", "verify", backup)[0])


class RevertTest(HistoryCase):
    def test_dry_run_exceptions_and_skipped_keys(self) -> None:
        self.start()
        for key in "a/1", "a/2", "a/3":
            self.put(key, "old")
        first = self.put("a/1", "new")
        for key in "a/2", "a/3", "a/added", "b":
            self.put(key, "new")
        self.put("a/lock", "held", ttl_ms=600_000)
        commit(self.node, {"op": "add", "key": "a/count", "by": 1})
        state = self.read_state()
        command = ["revert", "--prefix", "a/", "--before", str(first), "--except", "a/2", "--except=a/3"]
        keys = ":\n  a/1\n  a/added\n{} changes of 2 keys with a TTL or written by add:\n  a/count\n  a/lock\n"

        output, errors = self.ctl(*command, "--dry-run")
        self.assertEqual(output, "would restore 1 key and delete 1" + keys.format("would skip"))
        self.assertRegex(errors, "^raftctl: revert undoes neither add nor changes of keys with a TTL.*\n$")
        self.assertEqual(json.loads(self.ctl(*command, "--dry-run", "--output", "json")[0])["result"]["keys"], ["a/1", "a/added"])
        self.assertEqual(self.read_state(), state)

        for _ in range(2):
            self.assertEqual(self.ctl(*command, "--key", "once")[0], "restored 1 key and deleted 1" + keys.format("skipped"))
        del state["a/added"]
        self.assertEqual(self.read_state(), {**state, "a/1": "old"})

    def test_counts_the_keys_beyond_the_first_hundred(self) -> None:
        self.start()
        first = self.put("b", 1)
        self.put_many("a/", 102)
        lines = self.ctl("revert", "--prefix", "--all", "--before", str(first))[0].splitlines()
        self.assertEqual((lines[0], lines[-2:]), ("restored 0 keys and deleted 103:", ["  a/0099", "  ... and 3 more"]))
        self.assertEqual(self.read_state(), {})

    def test_before_takes_a_time_or_a_duration(self) -> None:
        self.start()
        self.put("a", "old")
        old_ms = self.read_history("a")[0]["utc_ms"]
        wait_for(lambda: time.time() * 1000 > old_ms + 2, "the clock has advanced")
        self.put("a", "new")
        self.environment["TZ"] = "JST-9"
        printed = self.ctl("history", "a")[0].split()[1]
        with_offset = datetime.datetime.fromisoformat(printed).astimezone(datetime.timezone(-datetime.timedelta(hours=3.5))).isoformat()
        for before in printed, with_offset:
            self.ctl("revert", "a", "--before", before)
            self.assertEqual(self.read_state(), {"a": "old"})
            self.put("a", "new")

        earliest = time.time() - 600
        errors = self.ctl("revert", "a", "--before", "10m", code=FAILED)[1]
        resolved = datetime.datetime.fromisoformat(re.findall(f"10m ago is --before ({TIME})", errors)[0])
        self.assertTrue(earliest - 0.002 <= resolved.timestamp() <= time.time() - 600, errors)
        self.assertRegex(errors, r"since index \d+.*\n.*choose a later --before.*Undo a mistake")
        self.assertEqual(self.read_state(), {"a": "new"})

    def test_purge_erases_the_values(self) -> None:
        self.start()
        first = self.put("a/password", "hunter2")
        self.put("a/password", "present")
        self.put("a/other", 1)
        output, errors = self.ctl("purge", "a/password")
        self.assertEqual(output, "purged the values of 2 changes\n")
        self.assertIn("backups", errors)
        self.assertEqual([line.split()[3:] for line in self.ctl("history", "--prefix", "a/")[0].splitlines()],
                         [["a/other", "1"], ["a/password", "purged"], ["a/password", "purged"]])
        command = ["revert", "--prefix", "a/", "--before", str(first)]
        self.assertRegex(self.ctl(*command, code=FAILED)[1], "(?s)a/password.*--except")
        self.ctl(*command, "--except", "a/password")
        self.assertEqual(self.read_state(), {"a/password": "present"})
        self.assertEqual(self.ctl("purge", "--prefix", "--all")[0], "purged the values of 2 changes\n")

    def test_wrong_arguments_change_nothing(self) -> None:
        self.start()
        before = ["--before", str(self.put("a/1", 1))]
        cases = [(["history"], "one key"), (["history", "a", "b"], "one key"), (["history", ""], "empty"), (["history", "\udcff"], "UTF-8"),
                 (["history", "k" * 5000], "too long"), (["purge", "--prefix", ""], "--all"), (["purge", "a/1", "--all"], "needs --prefix"),
                 (["purge", "a/1", "--dry-run"], "not an option"), (["revert", "--prefix", *before], "--all"), (["revert", "a/1"], "needs --before"),
                 (["revert", "a/1", "--before", "2027-01-08T03:00:00"], "zone"), (["revert", "a/1", *before, "--dry-run=maybe"], "no value"),
                 (["revert", "--prefix", "a/", *before, "--except", "1"], "whole key"),
                 (["revert", "--prefix", "a/", *before, *["--except=a/2"] * 101], "at most 100"), (["undo", "a/1"], "'revert'")]
        for arguments, cause in cases:
            with self.subTest(arguments[:5]):
                self.assertIn(cause, self.ctl(*arguments, code=WRONG)[1])
        self.assertEqual([entry["value"] for entry in self.read_history("a/1")], [1])

    def test_the_guide_works_with_a_limited_token(self) -> None:
        def normalize(lines: list[str]) -> list[list[str]]:
            return [re.sub(rf"{TIME}|^\d+|(?<=index )\d+", "N", line).split() for line in lines]

        self.start(has_tokens=True)
        self.put("billing/rate", 19)
        self.put("billing/trial", False)
        self.log_in("deploy")
        first = json.loads(self.ctl("put", "billing/trial", "true", "--output", "json")[0])["index"]
        self.ctl("del", "billing/rate")
        guide = manual.page("docs/backup.md", "Undo a mistake: recover deleted keys or a point in time").partition("\n### ")[0]

        block = manual.find_block(guide, "raftctl history")
        result = self.run_script(block)
        self.assertEqual(normalize((result.stdout + result.stderr).splitlines()), normalize(manual.list_shown_lines(block)))
        block = manual.find_block(guide, "raftctl revert")
        self.assertEqual(self.run_script(block.replace("811", str(first))).stdout.splitlines(), manual.list_shown_lines(block))
        self.assertEqual(self.read_state(), {"billing/rate": 19, "billing/trial": False})

        self.assertIn("forbidden", self.ctl("history", "--prefix", "", code=FAILED)[1])
        self.log_in("viewer")
        self.assertEqual(len(self.read_history("billing/rate")), 3)
        self.assertIn("forbidden", self.ctl("purge", "billing/rate", code=FAILED)[1])


class UndoTest(HistoryCase):
    def run_undo(self, errors: str) -> str:
        """Runs the command in the last line of `errors`, and returns its standard error."""
        self.assertNotRegex(errors, CONTROL)
        command, = re.findall(r"^raftctl: to undo this[^:]*: (raftctl revert .*)\n\Z", errors, re.MULTILINE)
        return self.run_script(command).stderr

    def open_terminal(self) -> Terminal:
        terminal = Terminal(self.directory, self.environment)
        self.addCleanup(terminal.close)
        return terminal

    def run_on_terminal(self, terminal: Terminal, command: str, reply: str | None = None) -> str:
        """Returns the output up to the next prompt, with the exit code."""
        terminal.run(f"{command}; echo exit=$?")
        if reply is not None:
            terminal.wait("[y/N] ")
            terminal.type(reply)
        wait_for(lambda: re.search(rf"(?s)exit=\d.*{PROMPT}", terminal.read()), "the command has ended")
        output = terminal.read()
        terminal.wait(PROMPT)
        return str(output)

    def import_on_terminal(self, keys: list[str], options: str = "") -> str:
        """Returns the lines that begin with "raftctl:"."""
        pathlib.Path(self.directory, "keys.json").write_text(json.dumps(dict.fromkeys(keys, "new")), encoding="utf-8")
        output = self.run_on_terminal(self.open_terminal(), f"raftctl import keys.json {options}")
        self.assertIn("exit=0", output)
        return "".join(line + "\n" for line in re.findall(r"raftctl: [^\r\n]*", output))

    def test_printed_command_undoes_a_deletion(self) -> None:
        self.start()
        prefixes = ["app/", "it's $(touch x) `a` \"ä\" *!\\/", "--all", "\x1b[2J\n'\\n\x9b7/", ""]
        for prefix in prefixes:
            self.put(prefix + "1", prefix)
        state = self.read_state()
        for prefix in prefixes:
            for options, key in (["--prefix", "--all"], prefix), ([], prefix + "1"):
                with self.subTest(key):
                    output, errors = self.ctl("del", *options, "--", key)
                    self.assertEqual(output, "1\n" if key else "5\n")
                    self.run_undo(errors)
                    self.assertEqual(self.read_state(), state)

    def test_printed_command_undoes_a_revert(self) -> None:
        self.start()
        self.put("a", 1)
        errors = self.run_undo(self.ctl("del", "a")[1])
        self.assertEqual(self.read_state(), {"a": 1})
        self.run_undo(errors)
        self.assertEqual(self.read_state(), {})

    def test_printed_command_repeats_the_connection_options(self) -> None:
        self.start(has_tokens=True)
        self.put("billing/a", 1)
        path = os.path.join(self.directory, "deploy's token")
        put_tokens(path, TOKENS["deploy"])
        self.log_in("viewer")
        errors = self.ctl("--endpoints", url(self.node), "del", "--prefix", "billing/", "--token-file", path)[1]
        self.assertIn(f" --endpoints {url(self.node)} ", errors)
        self.assertNotIn(TOKENS["deploy"], errors)
        self.run_undo(errors)
        self.assertEqual(self.read_state(), {"billing/a": 1})

    def test_printed_command_undoes_an_import(self) -> None:
        self.start(has_tokens=True)
        self.put("billing/0000", "old")
        self.log_in("deploy")
        for count in 1, 3000:
            errors = self.import_on_terminal([f"billing/{number:04}" for number in range(count)])
            self.put("books/other", count)
            self.run_undo(errors)
            self.assertEqual(self.read_state(), {"billing/0000": "old", "books/other": count})

        self.assertEqual(self.ctl("import", "-", given="billing/a=1")[1], "", "a script gets no line")
        self.assertEqual(self.import_on_terminal(["billing/a"], "--dry-run"), "")
        self.assertEqual(self.import_on_terminal(["billing/a", "books/a"]), "", "the token may not revert the prefix b")
        self.log_in("ops")
        self.assertEqual(self.import_on_terminal(["a", "z"]), "", "the keys have no common prefix")

    def test_no_command_is_printed_unless_it_would_work(self) -> None:
        self.start(*SMALL_HISTORY)
        self.put_many("large/", 40, "x" * 1000)
        output, errors = self.ctl("del", "--prefix", "large/")
        self.assertEqual(output, "40\n")
        self.assertRegex(errors, "^raftctl: this deletion cannot be reverted: it is too large.*\n$")
        self.assertRegex(self.ctl("history", "--prefix", "large/")[0].splitlines()[0], "large/ +deleted by prefix")

        for key in "locks/a", "locks/b":
            self.put(key, 1, ttl_ms=600_000)
        self.assertEqual(self.ctl("del", "locks/a"), ("1\n", ""))
        self.assertEqual(self.ctl("del", "--prefix", "locks/"), ("1\n", "raftctl: this deletion cannot be reverted: all of its keys had a TTL\n"))
        self.assertEqual(self.ctl("del", "--prefix", "locks/"), ("0\n", ""))

        self.start("--history-bytes", "0")
        self.assertEqual(self.import_on_terminal(["a/1", "a/2"]), "")
        self.assertEqual(self.ctl("del", "a/1"), ("1\n", ""))
        self.assertIn("cannot be reverted", self.ctl("del", "--prefix", "a/")[1])

    def test_terminal_confirms_a_deletion_that_cannot_be_reverted(self) -> None:
        self.start(*SMALL_HISTORY)
        for prefix in "large/", "other/":
            self.put_many(prefix, 40, "x" * 1000)
        self.put("small/a", 1)
        terminal = self.open_terminal()
        for reply in "\n", "no\n", "\x04", "yes, but only some of them\n":
            self.assertRegex(self.run_on_terminal(terminal, "raftctl del --prefix large/", reply), r"nothing was deleted\s+exit=1")
        self.assertEqual(len(self.read_state()), 81)
        self.assertRegex(self.run_on_terminal(terminal, "raftctl del --prefix large/", "y\n"), r"(?s)\b40\s.*exit=0")
        self.assertRegex(self.run_on_terminal(terminal, "raftctl del --prefix other/ </dev/null"), r"(?s)cannot be reverted.*exit=0")
        output = self.run_on_terminal(terminal, "raftctl del --prefix small/")
        self.assertRegex(output, r"(?s)raftctl revert --prefix small/ --before \d+\s+exit=0")
        self.assertEqual(self.read_state(), {})

    def test_terminal_confirms_a_revert_that_cannot_be_reverted(self) -> None:
        self.start(*SMALL_HISTORY)
        first = self.put("large/first", 1)
        self.put_many("large/", LARGE_REVERT_KEYS, "x" * 1000)
        command = f"raftctl revert --prefix large/ --before {first}"
        self.assertIn("probably cannot be reverted", self.ctl(*command.split()[1:], "--dry-run")[1])
        terminal = self.open_terminal()
        self.assertRegex(self.run_on_terminal(terminal, f"{command} --dry-run"), r"(?s)would restore.*exit=0")
        self.assertRegex(self.run_on_terminal(terminal, command, "\n"), r"nothing was reverted\s+exit=1")
        self.assertEqual(len(self.read_state()), LARGE_REVERT_KEYS + 1)
        self.assertRegex(self.run_on_terminal(terminal, command, "y\n"), r"(?s)this revert cannot be reverted.*exit=0")
        self.assertEqual(self.read_state(), {})
        last = self.put("small", 1)
        self.assertRegex(self.ctl("revert", "small", "--before", "1799999999", code=FAILED)[1], "(?s)the log ends at.*a time has the form")
        self.assertRegex(self.run_on_terminal(terminal, f"raftctl revert small --before {last}"), r"(?s)deleted 1.*to undo this.*exit=0")

    def test_etcd_deletes_without_a_word(self) -> None:
        self.start("--machine", "etcd")
        self.assertEqual(self.import_on_terminal(["a/1", "a/2", "ab/1"]), "")
        self.assertEqual(self.ctl("del", "--prefix", "a/"), ("2\n", ""))
        self.assertRegex(self.run_on_terminal(self.open_terminal(), "raftctl del --prefix ab/"), r"\s1\s+exit=0")


if __name__ == "__main__":
    unittest.main()
