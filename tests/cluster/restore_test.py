"""A backup taken under load becomes a new cluster (--restore), whoever is killed on the way."""

import json
import os
import pathlib
import random
import shutil
import unittest

from backups import all_vote, download, restoring
from harness import LIBRARIES, ClusterTest, Writer, free_ports, run_raftd, wait_for


def wipe(node):
    node.kill()
    shutil.rmtree(node.directory)


def wait_for_advice(node, ending):
    wait_for(lambda: node.ask("GET", "/readyz").json().get("detail", "").endswith(ending), f"/readyz ends with '{ending}'")


class RestoreTest(ClusterTest):
    def backup(self, machine="hashmap", entries=30):
        """A file, and the node that it comes from."""
        node = self.cluster(count=1, extra=["--machine", machine]).start().nodes[0]
        for number in range(entries):
            command = {"op": "put", "key": f"k{number}", "value": number} if machine == "hashmap" else {"op": "write", "value": number}
            answer = node.ask("POST", "/v1/propose", json.dumps(command), {"Idempotency-Key": f"once-{number}"})
            self.assertEqual(answer.status, 200)
        return download(node, os.path.join(os.path.dirname(node.directory), "backup")), node

    def refuse(self, *arguments):
        answer = run_raftd("--listen", f"127.0.0.1:{free_ports(1)[0]}", *arguments)
        self.assertEqual(len(answer.stderr.strip().splitlines()), 1, answer.stderr)
        return answer.returncode, answer.stderr

    def test_a_backup_taken_under_load_is_a_new_cluster_with_all_that_it_held(self):
        old = self.cluster(extra=["--snapshot-entries", "500"]).start()
        session = old.nodes[0].ask("POST", "/v1/sessions").json()["session"]
        first = old.nodes[1].propose({"op": "put", "key": "in-session", "value": 1}, f"?session={session}&seq=1").json()
        writers = [Writer(node, f"writer{node.number}") for node in old.nodes]
        for writer in writers:
            writer.start()
        wait_for(lambda: all(len(writer.acknowledged) > 100 for writer in writers), "the writers have written")
        held = {key for writer in writers for key in list(writer.acknowledged)}
        answer = old.followers()[0].ask("POST", "/v1/snapshot")
        path = download(old.followers()[0], os.path.join(old.directory, "backup"))
        for writer in writers:
            writer.stopping.set()
        for writer in writers:
            writer.join()
        cluster_id = old.nodes[0].status()["cluster_id"]
        for node in old.nodes:
            node.kill()

        new = restoring(self.cluster(), 2, path).start()
        all_vote(new)
        self.assertNotEqual(new.nodes[0].status()["cluster_id"], cluster_id)
        for node in new.nodes:
            found = {key for key in held if node.query({"op": "get", "key": key}).json()["result"]["found"]}
            self.assertEqual(found, held)
            again = node.propose({"op": "put", "key": "in-session", "value": 1}, f"?session={session}&seq=1").json()
            self.assertEqual(again, {**first, "duplicate": True})
        written = new.nodes[0].propose({"op": "put", "key": "after", "value": 1}).json()
        self.assertGreater(written["index"], answer.json()["index"])
        new.wait_equal()
        for node in new.nodes:
            log = node.ask("GET", "/v1/log?limit=1").json()
            self.assertGreater(log["first_index"], answer.json()["index"])
            wait_for(lambda mark=os.path.join(node.directory, "restoring"): not os.path.exists(mark), "nobody is waited for")

    def test_it_takes_no_command_before_all_of_the_list_are_in_and_says_who_is_missing(self):
        path, _ = self.backup()
        cluster = restoring(self.cluster(), 1, path)
        one, two, three = cluster.nodes
        one.start()
        two.start()
        wait_for(lambda: [voter["id"] for voter in (one.status()["configuration"] or {}).get("voters", [])] == [1, 2], "node 2 is in")
        answer = one.propose({"op": "put", "key": "early", "value": 1})
        self.assertEqual((answer.status, answer.json()["code"], answer.json()["outcome"]), (503, "not_ready", "rejected"))
        described = one.ask("GET", "/openapi.json").json()
        response = described["paths"]["/v1/propose"]["post"]["responses"]["503"]["$ref"].rsplit("/", 1)[1]
        self.assertIn("`not_ready`", described["components"]["responses"][response]["description"])
        self.assertIn("node 3", answer.json()["detail"])
        self.assertEqual([missing["id"] for missing in one.status()["waiting_for"]], [3])
        self.assertFalse(one.ready())
        self.assertEqual(one.query({"op": "get", "key": "k7"}).json()["result"], {"found": True, "value": 7})
        three.start()
        all_vote(cluster)
        self.assertEqual(one.status()["waiting_for"], [])
        self.assertEqual(one.propose({"op": "put", "key": "early", "value": 1}).status, 200)

    def test_all_nodes_may_be_started_with_it_and_one_cluster_begins(self):
        path, _ = self.backup()
        cluster = self.cluster()
        for node in cluster.nodes:
            restoring(cluster, node.number, path)
        cluster.start()
        all_vote(cluster)
        self.assertEqual(len({node.status()["cluster_id"] for node in cluster.nodes}), 1)
        for node in cluster.nodes:
            self.assertEqual(node.query({"op": "count"}).json()["result"], {"count": 30})
        self.assertEqual(["creates cluster" in node.log() for node in cluster.nodes], [True, False, False])
        self.assertEqual(["which was restored and adds the empty nodes" in node.log() for node in cluster.nodes], [False, True, True])

    def test_who_is_started_later_is_taken_in_without_an_alarm(self):
        path, _ = self.backup()
        cluster = self.cluster()
        for node in cluster.nodes:
            restoring(cluster, node.number, path)
        one, two, three = cluster.nodes
        one.start()
        two.start()
        wait_for(lambda: [voter["id"] for voter in (one.status()["configuration"] or {}).get("voters", [])] == [1, 2], "node 2 is in", 30)
        three.start()
        all_vote(cluster)
        self.assertNotIn("is newer than any backup of it", three.log())

    def test_nodes_that_restored_separately_merge_on_the_newer_backup(self):
        older, source = self.backup()
        source.propose({"op": "put", "key": "k0", "value": "newer"})
        cluster = restoring(restoring(self.cluster(), 1, older), 2, download(source, older + ".newer"))
        one, two, three = cluster.nodes
        three.start()
        one.start()
        wait_for(lambda: [missing["id"] for missing in one.status()["waiting_for"]] == [2], "node 3 has joined")
        two.start()
        all_vote(cluster)
        for node in cluster.nodes:
            self.assertEqual(node.query({"op": "get", "key": "k0"}).json()["result"]["value"], "newer")
        self.assertIn("gives up its copy", three.log())
        self.assertEqual(three.stop(), 0)
        kept = restoring(self.cluster(1), 1, os.path.join(one.directory, "raftd-abandoned.snapshot")).start().nodes[0]
        self.assertEqual(kept.query({"op": "get", "key": "k0"}).json()["result"]["value"], 0)

    def test_restart_without_a_list_does_not_complete_a_restore(self):
        one, two = restoring(self.cluster(2), 1, self.backup()[0]).nodes
        one.start()
        wait_for(one.status, "node 1 has restored")
        listed = one.arguments.index("--cluster")
        del one.arguments[listed:listed + 2]
        for options in [], ["--replace", "--join", f"http://127.0.0.1:{two.port}"]:
            one.kill()
            one.arguments += options
            one.start()
            wait_for(lambda: one.query({"op": "count"}).status == 200, "node 1 serves")
            self.assertIn(b"node 2", one.propose({"op": "put", "key": "early", "value": 1}).body)
        two.start()
        wait_for(one.ready, "node 2 has joined")

    def test_node_that_is_killed_during_its_probes_founds_no_empty_cluster(self):
        cluster = restoring(self.cluster(2), 2, self.backup()[0])
        one, two = cluster.nodes
        two.start()
        wait_for(lambda: "waits at most" in two.log(), "node 2 probes")
        two.kill()
        arguments, two.arguments = two.arguments, two.arguments[:-2]
        for node in cluster.nodes:
            node.start()
        for node in cluster.nodes:
            wait_for_advice(node, "restart one with --restore (again), or empty them all")
        two.kill()
        two.arguments = arguments
        two.start()
        all_vote(cluster)
        self.assertEqual(one.query({"op": "count"}).json()["result"], {"count": 30})

    def test_restore_rejects_writes_while_an_unlisted_leader_has_its_nodes_as_members(self):
        path, _ = self.backup()
        cluster = self.cluster(5, heartbeat="20ms", election="200ms").start()
        one, two, *others = cluster.nodes
        for node in one, two:
            wipe(node)
            listed = node.arguments.index("--cluster") + 1
            node.arguments[listed] = ",".join(node.arguments[listed].split(",")[:2])
        wait_for(lambda: others[0].propose({"op": "put", "key": "live", "value": 1}).status == 200, "the others have a leader")
        restoring(cluster, 1, path)
        two.arguments += ["--machine", "register"]  # It responds to the probe, but cannot join.
        two.start()
        one.start()
        wait_for_advice(one, "or else stop that cluster")
        wipe(two)
        del two.arguments[-2:]
        two.start()
        wait_for(lambda: "the members are: 1,2\n" in one.log(), "node 2 has joined")
        for node in one, two:
            wait_for_advice(node, "or else stop that cluster")
        self.assertEqual(one.propose({"op": "put", "key": "split", "value": 1}).status, 503)
        self.assertRegex(one.log(), "warning .* another cluster accepts writes")
        for node in others:
            node.kill()
        wait_for(one.ready, "the restore is complete")

    def test_readyz_names_each_step_after_a_lost_majority(self):
        path, _ = self.backup()
        cluster = self.cluster(2).start()
        one, two = cluster.nodes
        wipe(one)
        two.kill()
        os.rename(two.directory, two.directory + ".kept")
        two.arguments += ["--machine", "register"]  # It responds to the probe, but cannot join.
        two.start()
        restoring(cluster, 1, path)
        one.start()
        wait_for_advice(one, "is missing. If it is gone or removed, restart all with a list without it")
        wipe(two)
        del two.arguments[-2:]
        os.rename(two.directory + ".kept", two.directory)
        two.start()
        wait_for_advice(one, "empty the nodes of the other side")
        wipe(one)
        one.start()
        wait_for_advice(one, "if its majority is lost, use `raftd recover`")

    def test_ignored_file_of_unknown_age_causes_a_warning_and_leaves_no_marker(self):
        path, source = self.backup()
        two = restoring(self.cluster(2), 2, path).nodes[1]
        two.arguments[two.arguments.index("--cluster") + 1] = f"1=http://127.0.0.1:{source.port},2=http://127.0.0.1:{two.port}"
        two.start()
        wait_for(two.status, "node 2 has probed")
        self.assertRegex(two.log(), "warning .* which may be newer .* all listed nodes")
        self.assertFalse(os.path.exists(os.path.join(two.directory, "restoring")))

    def test_stale_record_does_not_delete_a_store(self):
        path, source = self.backup()
        for has_commands in True, False:
            cluster = self.cluster(2)
            for node in cluster.nodes:  # Each becomes a cluster of its own, and then gets the marks of an incomplete restore.
                arguments, listed = list(node.arguments), node.arguments.index("--cluster") + 1
                node.arguments[listed] = arguments[listed].split(",")[node.number - 1]
                node.arguments += ["--restore", path]
                node.start()
                wait_for(lambda node=node: "have joined" in node.log(), "the marks are removed")
                if node.number == 1 and has_commands:
                    self.assertEqual(node.propose({"op": "put", "key": "k", "value": 1}).status, 200)
                cluster_id = (node if node.number == 2 or has_commands else source).status()["cluster_id"]
                node.kill()
                node.arguments = arguments
                pathlib.Path(node.directory, "restoring").touch()
                pathlib.Path(node.directory, "raftd-provisional").write_text(f"{cluster_id} {node.number}\n", encoding="ascii")
            for node in reversed(cluster.nodes):
                node.start()
            wait_for(lambda node=node: "is in another cluster" in node.log(), "node 1 has probed node 2")
            self.assertNotIn("gives up", node.log())

    def test_every_member_rejects_writes_until_the_list_is_shortened(self):
        cluster = restoring(self.cluster(election="300ms"), 1, self.backup()[0])
        one, two, _ = cluster.nodes
        one.start()
        two.start()
        wait_for(lambda: [missing["id"] for missing in one.status()["waiting_for"]] == [3], "node 2 has joined")
        two.kill()
        wait_for(lambda: b"empty all and restore again" in one.ask("GET", "/readyz").body, "node 1 names the remedy for a lost member")
        two.start()
        wait_for(lambda: one.ask("POST", "/v1/leader/transfer", '{"to":2}').status == 200, "node 2 leads")
        self.assertIn("node 3", two.propose({"op": "put", "key": "early", "value": 1}).json()["detail"])
        one.kill()
        listed = one.arguments.index("--cluster") + 1
        one.arguments[listed] = one.arguments[listed].rsplit(",", 1)[0]
        one.start()
        for node in (one, two):
            wait_for(lambda node=node: node.propose({"op": "put", "key": "late", "value": 1}).status == 200, "a write succeeds")

    def test_who_is_told_to_end_while_it_asks_is_never_there(self):
        path, _ = self.backup()
        node = restoring(self.cluster(), 2, path).nodes[1]
        node.start()
        wait_for(lambda: os.path.exists(os.path.join(node.directory, "identity")), "it has a directory")
        self.assertEqual(node.stop(), 0)
        self.assertNotIn("listening", node.log())

    def test_a_disk_that_stalls_when_the_last_one_is_in_delays_only_writes(self):
        path, _ = self.backup()
        cluster = restoring(self.cluster(), 1, path)
        one, two, three = cluster.nodes
        held = os.path.join(cluster.directory, "held")
        one.environment = {"LD_PRELOAD": os.path.join(LIBRARIES, "hold_sync.so"), "TEST_HOLD_FILE": held,
                           "TEST_HOLD_IN": one.directory}
        one.start()
        two.start()
        wait_for(lambda: [missing["id"] for missing in one.status()["waiting_for"]] == [3], "node 3 is missing")
        with open(held, "w", encoding="ascii"):
            pass
        three.start()
        wait_for(lambda: one.status()["waiting_for"] == [], "node 3 has joined")
        self.assertEqual(one.query({"op": "count"}).json()["result"], {"count": 30})
        self.assertEqual(one.propose({"op": "put", "key": "new", "value": 1}).status, 503)  # Its store is still marked as provisional.
        self.assertNotIn("all nodes of --cluster have joined", one.log())
        os.unlink(held)
        wait_for(lambda: "all nodes of --cluster have joined" in one.log(), "that lasts")
        self.assertEqual(one.propose({"op": "put", "key": "new", "value": 1}).status, 200)
        self.assertFalse(os.path.exists(os.path.join(one.directory, "restoring")))

    def test_whoever_is_killed_while_it_forms_there_is_one_cluster_in_the_end(self):
        path, _ = self.backup()
        drawn = random.Random(5)
        cluster = restoring(self.cluster(heartbeat="20ms", election="100ms"), 3, path)
        for node in cluster.nodes:
            node.start()
        for _ in range(8):
            node = drawn.choice(cluster.nodes)
            log = node.log()
            wait_for(lambda node=node, log=log: node.log() != log or node.process.poll() is None, "it does something")
            node.kill()
            node.start()
        all_vote(cluster)
        self.assertEqual(len({node.status()["cluster_id"] for node in cluster.nodes}), 1)
        for node in cluster.nodes:
            self.assertEqual(node.query({"op": "count"}).json()["result"], {"count": 30})

    def test_the_option_may_stay_and_a_watcher_sees_no_index_go_back(self):
        path, source = self.backup()
        last = source.status()["applied_index"]
        cluster = restoring(self.cluster(count=1), 1, path).start()
        node = cluster.nodes[0]
        index = node.propose({"op": "put", "key": "new", "value": 1}).json()["index"]
        self.assertGreater(index, last)
        self.assertEqual(node.ask("GET", f"/v1/watch?from={last}").status, 410)
        identity = node.status()["cluster_id"]
        node.kill()
        node.start()
        cluster.wait_ready()
        self.assertEqual(node.status()["cluster_id"], identity)
        self.assertEqual(node.query({"op": "get", "key": "new"}).json()["result"], {"found": True, "value": 1})
        self.assertIn("is ignored: the data directory is not empty", node.log())
        node.kill()
        listed = node.arguments.index("--cluster")
        node.arguments[listed:listed + 2] = ["--join", "http://127.0.0.1:1"]  # As in the options before the restore.
        node.start()
        cluster.wait_ready()
        self.assertIn("is ignored, and so is --join", node.log())
        retry = node.ask("POST", "/v1/propose", json.dumps({"op": "put", "key": "k3", "value": 3}), {"Idempotency-Key": "once-3"})
        self.assertTrue(retry.json()["duplicate"])

    def test_a_session_that_the_backup_does_not_know_is_given_to_nobody_else(self):
        path, source = self.backup()
        source.propose({"op": "put", "key": "a", "value": 1})
        lost = source.ask("POST", "/v1/sessions").json()["session"]
        node = restoring(self.cluster(count=1), 1, path).start().nodes[0]
        opened = {node.ask("POST", "/v1/sessions").json()["session"] for _ in range(10)}
        self.assertNotIn(lost, opened)
        answer = node.propose({"op": "put", "key": "lost", "value": 1}, f"?session={lost}&seq=1")
        self.assertEqual((answer.status, answer.json()["code"]), (410, "session_expired"))

    def test_a_member_that_lost_its_disk_founds_no_second_cluster_from_the_old_backup(self):
        path, _ = self.backup()
        cluster = restoring(self.cluster(), 1, path).start()
        all_vote(cluster)
        one, two, three = cluster.nodes
        identity = two.status()["cluster_id"]
        self.assertEqual(two.propose({"op": "put", "key": "k0", "value": "newer"}).status, 200)
        one.kill()
        shutil.rmtree(one.directory)
        wait_for(lambda: two.status()["leader"]["id"] != 1, "another one leads")
        one.start()
        wait_for(lambda: one.status()["role"] == "waiting", "node 1 waits")
        self.assertIsNone(one.status()["cluster_id"])
        self.assertIn("is newer than any backup of it", one.log())
        self.assertIn(identity, one.log())
        answer = one.query({"op": "get", "key": "k0"}, "?timeout=300ms")
        self.assertEqual(answer.status, 503, answer)
        self.assertEqual(three.query({"op": "get", "key": "k0"}).json()["result"], {"found": True, "value": "newer"})

        one.kill()
        one.arguments = [*one.arguments[:one.arguments.index("--restore")], "--replace"]
        one.start()
        all_vote(cluster)
        self.assertEqual(one.status()["cluster_id"], identity)
        self.assertEqual(one.query({"op": "get", "key": "k0"}).json()["result"], {"found": True, "value": "newer"})

    def test_what_is_no_backup_of_this_machine_is_one_line_and_leaves_the_directory_blank(self):
        path, source = self.backup(machine="register", entries=3)
        place = os.path.dirname(source.directory)
        with open(path, "rb") as file:
            bytes_of = bytearray(file.read())
        damaged = os.path.join(place, "damaged")
        bytes_of[len(bytes_of) // 2] ^= 1
        with open(damaged, "wb") as file:
            file.write(bytes_of)
        for number, (file, part, expected) in enumerate((
                (path, "state machine register", 1), (damaged, "damaged", 1), ("/dev/null", "/dev/null", 2), (place, "directory", 2),
                (os.path.join(place, "nowhere"), "No such file", 2))):
            data = os.path.join(place, f"blank{number}")
            code, line = self.refuse("--data-dir", data, "--restore", file)
            self.assertEqual(code, expected, line)
            self.assertIn(part, line)
            self.assertIn(file, line)
        code, line = self.refuse("--data-dir", data, "--restore", path, "--join", "http://127.0.0.1:1", "--id", "1")
        self.assertEqual((code, "remove --join (RAFTD_JOIN)" in line), (2, True), line)
        cluster = self.cluster(count=1, extra=["--machine", "register", "--restore", path])
        cluster.nodes[0].arguments[cluster.nodes[0].arguments.index("--data-dir") + 1] = data
        cluster.nodes[0].start()
        cluster.wait_ready()
        self.assertEqual(cluster.nodes[0].query({"op": "read"}).json()["result"], {"value": 2})

    def test_a_backup_in_the_nodes_own_snapshots_is_refused_and_stays(self):
        path, _ = self.backup()
        blank = self.cluster().nodes[0].start()
        wait_for(lambda: blank.status()["role"] == "waiting", "node 1 waits for the others")
        used = self.cluster(count=1).start().nodes[0]
        for node in (blank, used):
            self.assertEqual(node.stop(), 0)
            moved = os.path.join(node.directory, "snapshots", "31-1-99-00c0ffee.snapshot")
            shutil.copy(path, moved)
            code, line = self.refuse(*node.arguments, "--restore", moved)
            self.assertEqual(code, 2)
            self.assertIn("copy the file elsewhere", line)
            self.assertTrue(os.path.exists(moved))


if __name__ == "__main__":
    unittest.main()
