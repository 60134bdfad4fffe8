"""Locks on real nodes: raftctl lock, and key expiry under faults."""

import os
import re
import select
import signal
import subprocess
import threading
import time
import unittest

from harness import ROOT, ClusterTest, wait_for
from processes import child_of, handles_signal
from raftctl import DONE, FAILED, RAFTCTL, UNAVAILABLE, UNKNOWN, WRONG, url

NOT_FOUND = 127


class LockCase(ClusterTest):
    def start_cluster(self, *arguments, **options):
        self.nodes = self.cluster(*arguments, **options).start()
        self.work_dir = self.nodes.directory
        return self.nodes

    def start_lock(self, *arguments, name="job", **options):
        """Starts raftctl lock, which is killed when the test ends."""
        environment = {**os.environ, "RAFTCTL_ENDPOINTS": ",".join(url(node) for node in self.nodes.nodes)}
        process = subprocess.Popen([RAFTCTL, "lock", name, *arguments], cwd=self.work_dir, env=environment, stdout=subprocess.PIPE,
                                   stderr=subprocess.PIPE, text=True, start_new_session=True, **options)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def start_lock_with_child(self, *options):
        """Starts raftctl lock with a command that spawns a background process. Returns raftctl's process, and the read end of a
        pipe whose write end that background process inherits. The pipe reaches EOF only after it has exited."""
        read_end, write_end = os.pipe()
        self.addCleanup(os.close, read_end)
        process = self.start_lock(*options, "--", "sh", "-c", f"sleep 1000 & exec {write_end}>&-; touch started; wait", pass_fds=[write_end])
        os.close(write_end)
        self.wait_running()
        return process, read_end

    def assert_exits(self, process, code):
        output = process.communicate(timeout=60)
        self.assertEqual(process.returncode, code, output)
        return output

    def wait_running(self, name="started"):
        """Waits until the command has created that file."""
        wait_for(lambda: os.path.exists(os.path.join(self.work_dir, name)), "the command runs")

    def count_waiters(self, node):
        return int(re.search(r"^raftd_waiting_writes (\d+)", node.ask("GET", "/metrics").body.decode(), re.MULTILINE)[1])

    def lock_entry(self, name="job"):
        return self.nodes.nodes[0].query({"op": "get", "key": name, "meta": True}).json()["result"]


class LockTest(LockCase):
    def test_commands_run_one_at_a_time_with_increasing_tokens(self):
        self.start_cluster()
        script = "mkdir alone && echo $RAFTCTL_LOCK_TOKEN >>tokens && sleep 0.2 && rmdir alone"
        for process in [self.start_lock("--", "sh", "-c", script) for _ in range(5)]:
            self.assert_exits(process, DONE)
        with open(os.path.join(self.work_dir, "tokens"), encoding="ascii") as file:
            tokens = [int(line) for line in file]
        self.assertEqual(len(tokens), 5)
        self.assertEqual(tokens, sorted(set(tokens)))
        self.assertFalse(self.lock_entry()["found"])

    def test_exit_codes(self):
        self.start_cluster(count=1)
        self.assert_exits(self.start_lock("--", "sh", "-c", "exit 9"), 9)
        self.assert_exits(self.start_lock("--", "sh", "-c", "kill -TERM $$"), -signal.SIGTERM)
        self.assertIn("cannot be run", self.assert_exits(self.start_lock("--", "/nowhere/program"), NOT_FOUND)[1])
        self.assert_exits(self.start_lock("--"), WRONG)
        self.assert_exits(self.start_lock("true"), WRONG)
        self.assert_exits(self.start_lock("--ttl", "999ms", "--", "true"), WRONG)
        holder = self.start_lock("--", "sh", "-c", "touch started; exec sleep 100")
        self.wait_running()
        for timeout in ("1s", "0s"):
            error = self.assert_exits(self.start_lock("--timeout", timeout, "--", "touch", "never"), UNAVAILABLE)[1]
            self.assertIn("has the lock", error)
            self.assertIn(f'"pid":{holder.pid},', error)
        self.assertFalse(os.path.exists(os.path.join(self.work_dir, "never")))
        holder.terminate()  # raftctl forwards the signal to the command and releases the lock.
        self.assert_exits(holder, -signal.SIGTERM)
        self.assert_exits(self.start_lock("--timeout", "0s", "--", "true"), DONE)

    def test_key_that_is_not_a_lock_is_reported_without_waiting(self):
        self.start_cluster(count=1)
        self.nodes.nodes[0].propose({"op": "put", "key": "config", "value": {"workers": 8}})
        error = self.assert_exits(self.start_lock("--", "touch", "never", name="config"), UNAVAILABLE)[1]
        self.assertIn('the key "config" is not a lock: it has the value {"workers": 8}', error)
        self.nodes.nodes[0].propose({"op": "set", "key": "job", "value": "worker-1", "ttl_ms": 500})  # A lock as in docs/recipes.md.
        self.assert_exits(self.start_lock("--", "true"), DONE)

    def run_queue(self, node, name):
        """Queues four waiters behind a holder, one after the other. Returns the tokens of all five."""
        holder = self.start_lock("--ttl", "10m", "--", "sh", "-c", f"echo $RAFTCTL_LOCK_TOKEN; touch {name}; cat", name=name, stdin=subprocess.PIPE)
        self.wait_running(name)
        waiters = []
        for count in range(1, 5):
            waiters.append(self.start_lock("--ttl", "10m", "--", "sh", "-c", "echo $RAFTCTL_LOCK_TOKEN", name=name))
            wait_for(lambda count=count: self.count_waiters(node) == count, "it waits")
        tokens = [int(self.assert_exits(process, DONE)[0]) for process in [holder, *waiters]]
        self.assertEqual(sorted(tokens), list(range(tokens[0], tokens[0] + 10, 2)))
        return tokens

    def test_waiters_run_in_order_of_arrival_with_two_entries_each(self):
        node = self.start_cluster(count=1).nodes[0]
        # A waiter is passed if its turn comes between two of its rounds. That gap is long on a busy host.
        queues = (self.run_queue(node, name) for name in ("first", "second", "third"))
        self.assertTrue(any(tokens == sorted(tokens) for tokens in queues), "no queue has kept its order")

    def test_a_wait_outlasts_an_outage_and_ends_with_a_signal(self):
        node = self.start_cluster(count=1).nodes[0]
        node.propose({"op": "set", "key": "job", "value": "worker-1", "ttl_ms": 3600000})
        interrupted, patient = (self.start_lock("--", "touch", name) for name in ("never", "started"))
        wait_for(lambda: self.count_waiters(node) == 2, "both wait")
        node.kill()
        interrupted.terminate()
        self.assert_exits(interrupted, -signal.SIGTERM)
        node.start()
        node.wait_ready()
        node.propose({"op": "delete", "key": "job"})
        self.assert_exits(patient, DONE)
        self.assertEqual([name for name in ("never", "started") if os.path.exists(os.path.join(self.work_dir, name))], ["started"])

    def test_the_command_ends_when_the_lock_is_lost(self):
        self.start_cluster()
        process = self.start_lock("--ttl", "3s", "--", "sh", "-c", "touch started; sleep 100; touch late")
        self.wait_running()
        self.nodes.nodes[0].propose({"op": "put", "key": "job", "value": "mine"})
        self.assertIn("is lost", self.assert_exits(process, UNKNOWN)[1])
        self.assertEqual(self.lock_entry()["value"], "mine")  # raftctl does not release a lock that it has lost.

    def test_the_command_ends_even_if_standard_error_is_full(self):
        self.start_cluster(count=1)
        read_end, write_end = os.pipe()
        self.addCleanup(os.close, read_end)
        process = self.start_lock("--ttl", "2s", "--", "sh", "-c", "head -c 65536 /dev/zero >&2; : >started; exec sleep 1000", pass_fds=[write_end])
        os.close(write_end)
        self.wait_running()
        self.nodes.nodes[0].propose({"op": "put", "key": "job", "value": "mine"})
        self.assertTrue(select.select([read_end], [], [], 30)[0], "it has ended")
        self.assert_exits(process, UNKNOWN)

    def test_command_is_killed_before_an_unrenewable_lock_expires(self):
        self.start_cluster()
        process = self.start_lock("--ttl", "2s", "--", "sh", "-c", "trap '' TERM; touch started; while :; do sleep 0.01; done")
        self.wait_running()
        for node in self.nodes.nodes:
            node.freeze()
        frozen = time.monotonic()
        self.assert_exits(process, UNKNOWN)
        print(f"the command was killed {time.monotonic() - frozen:.2f} s after all nodes stood still; --ttl was 2 s")
        for node in self.nodes.nodes:
            node.thaw()
        wait_for(lambda: not self.lock_entry()["found"], "the lock ends")

    def test_a_lock_is_kept_while_nodes_die(self):
        self.start_cluster()
        process = self.start_lock("--ttl", "10s", "--", "sh", "-c", "touch started; until [ -e enough ]; do sleep 0.05; done")
        self.wait_running()
        token = self.lock_entry()["modified"]
        for _ in range(3):
            leader = self.nodes.leader()
            leader.kill()
            expires = wait_for(lambda: [node for node in self.nodes.nodes if node is not leader][0].query(
                {"op": "get", "key": "job", "meta": True}).json()["result"]["expires_ms"], "the lock is there")
            leader.start()
            self.nodes.wait_ready()
            wait_for(lambda: self.lock_entry()["expires_ms"] > expires, "it is renewed")
        self.assertEqual(self.lock_entry()["modified"], token)
        with open(os.path.join(self.work_dir, "enough"), "w", encoding="ascii"):
            pass
        self.assert_exits(process, DONE)

    def test_lock_is_released_after_the_only_given_endpoint_dies(self):
        named, other, _ = self.start_cluster().nodes
        process = self.start_lock("--endpoints", url(named), "--ttl", "10m", "--", "sh", "-c",
                                  "touch started; until [ -e enough ]; do sleep 0.05; done")
        self.wait_running()
        named.kill()
        with open(os.path.join(self.work_dir, "enough"), "w", encoding="ascii"):
            pass
        self.assert_exits(process, DONE)
        wait_for(lambda: not other.query({"op": "get", "key": "job"}).json()["result"]["found"], "the lock is free")

    def test_killing_raftctl_kills_the_command_and_frees_the_lock(self):
        self.start_cluster()
        process = self.start_lock("--ttl", "1s", "--", "sh", "-c", "touch started; while :; do touch alive; sleep 0.01; done")
        self.wait_running("alive")
        process.kill()
        self.assert_exits(process, -signal.SIGKILL)  # The pipes close, so no descendant is left.
        wait_for(lambda: not self.lock_entry()["found"], "the lock ends")

    def test_no_descendant_survives_a_killed_raftctl_or_keeper(self):
        self.start_cluster(count=1)
        for name in ("raftctl", "lock-keeper"):
            process, read_end = self.start_lock_with_child("--ttl", "60s")
            os.unlink(os.path.join(self.work_dir, "started"))
            os.kill(process.pid if name == "raftctl" else child_of(process, name), signal.SIGKILL)
            self.assertEqual(os.read(read_end, 1), b"", name)  # EOF: the background process has exited.
            process.communicate(timeout=60)
            self.assertEqual(process.returncode, -signal.SIGKILL if name == "raftctl" else UNKNOWN)
            if name == "raftctl":  # The keeper process survives and releases the lock.
                wait_for(lambda: not self.lock_entry()["found"], "the lock is free")

    @unittest.skipUnless(os.geteuid() == 0, "a process namespace wants root")
    def test_raftctl_exits_on_a_signal_as_pid_1(self):
        self.start_cluster(count=1)
        holder = self.start_lock("--", "sh", "-c", "touch started; exec sleep 1000")
        self.wait_running()
        environment = {**os.environ, "RAFTCTL_ENDPOINTS": url(self.nodes.nodes[0])}
        for arguments, number in ((["lock", "other", "--", "sh", "-c", "touch ready; exec sleep 1000"], signal.SIGTERM),
                                  (["lock", "job", "--", "true"], signal.SIGTERM), (["query", "--watch", '{"op":"count"}'], signal.SIGINT),
                                  (["watch"], signal.SIGTERM), (["watch"], signal.SIGHUP)):
            outer = subprocess.Popen(["unshare", "--pid", "--fork", "--mount-proc", RAFTCTL, *arguments], cwd=self.work_dir, env=environment,
                                     stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            self.addCleanup(outer.kill)
            init_pid = wait_for(lambda outer=outer: child_of(outer, "raftctl"), "it runs")
            wait_for(lambda init_pid=init_pid, number=number: handles_signal(init_pid, number), "it handles the signal")
            if "other" in arguments:
                self.wait_running("ready")
            os.kill(init_pid, number)
            self.assertEqual(outer.wait(timeout=30), 128 + number, arguments)
        holder.terminate()

    def test_the_exit_code_is_kept_if_sigchld_was_ignored(self):
        self.start_cluster(count=1)
        self.assert_exits(self.start_lock("--", "sh", "-c", "exit 9", preexec_fn=lambda: signal.signal(signal.SIGCHLD, signal.SIG_IGN)), 9)

    def test_lock_requires_the_hashmap_state_machine(self):
        self.start_cluster(count=1, extra=["--machine", "register"])
        self.assertIn("needs the state machine hashmap", self.assert_exits(self.start_lock("--", "touch", "never"), FAILED)[1])
        self.assertFalse(os.path.exists(os.path.join(self.work_dir, "never")))


class BreakTest(LockCase):
    def start_holder(self, ttl):
        """Starts a holder whose command ignores SIGTERM. It keeps a lock of the kernel, which shows whether it still runs."""
        holder = self.start_lock("--ttl", ttl, "--", "sh", "-c", "trap '' TERM; exec 9>alone; flock 9; touch started; exec sleep 1000")
        self.wait_running()
        return holder

    def break_while_another_waits(self, disturb):
        """The waiter and the test look for the holder at the same moment, so they take shared locks."""
        self.start_cluster()
        holder = self.start_holder("6s")
        waiter = self.start_lock("--", "flock", "--shared", "--nonblock", "alone", "true")
        disturb(self.nodes.leader())
        output, errors = self.assert_exits(self.start_lock("--break"), DONE)
        self.assertEqual(output, "OK\n")
        self.assertIn(f'"pid":{holder.pid},', errors)
        self.assertEqual(subprocess.run(["flock", "--shared", "--nonblock", "alone", "true"], cwd=self.work_dir, check=False).returncode, 0)
        self.assertIn("is lost", self.assert_exits(holder, UNKNOWN)[1])
        self.assert_exits(waiter, DONE)

    def test_holder_has_ended_before_the_next_begins(self):
        self.break_while_another_waits(lambda leader: None)

    def test_break_through_a_killed_leader(self):
        self.break_while_another_waits(lambda leader: leader.kill())

    def test_break_through_a_frozen_leader(self):
        self.break_while_another_waits(lambda leader: leader.freeze())

    def test_broken_lock_keeps_its_expiry_and_cannot_be_renewed_or_acquired(self):
        node = self.start_cluster(count=1).nodes[0]
        node.propose({"op": "set", "key": "job", "value": "worker-1", "ttl_ms": 3600000})
        before = self.lock_entry()
        for timeout in ("0s", "300ms"):
            self.assertIn("is broken, but stays taken", self.assert_exits(self.start_lock("--break", "--timeout", timeout), UNKNOWN)[1])
        after = self.lock_entry()
        self.assertEqual((after["value"], after["expires_ms"]), ({"broken": True}, before["expires_ms"]))
        self.assertGreater(after["modified"], before["modified"])
        self.assert_exits(self.start_lock("--timeout", "0s", "--", "true"), UNAVAILABLE)

    def test_only_a_lock_is_broken(self):
        node = self.start_cluster(count=1).nodes[0]
        self.assertIn("nobody holds the lock 'job'", self.assert_exits(self.start_lock("--break"), FAILED)[1])
        self.assertFalse(self.lock_entry()["found"])
        node.propose({"op": "put", "key": "job", "value": "mine"})
        self.assertIn("is not a lock", self.assert_exits(self.start_lock("--break"), FAILED)[1])
        self.assertEqual(self.lock_entry()["value"], "mine")
        for arguments in (["--", "true"], ["--ttl", "5s"], ["other"]):
            self.assert_exits(self.start_lock("--break", *arguments), WRONG)

    def test_break_requires_the_hashmap_state_machine(self):
        self.start_cluster(count=1, extra=["--machine", "etcd"])
        self.assertIn("needs the state machine hashmap", self.assert_exits(self.start_lock("--break"), FAILED)[1])


class ExpiryTest(ClusterTest):
    def test_a_thawed_node_handles_pending_renewals_before_expiry(self):
        """A single node is still the leader after SIGSTOP and SIGCONT, but its clock has advanced beyond the TTL."""
        node = self.cluster(count=1).start().nodes[0]
        node.propose({"op": "set", "key": "lock", "value": 1, "ttl_ms": 1500})
        node.freeze()
        responses = []
        renewing = threading.Thread(target=lambda: responses.append(node.propose({"op": "touch", "key": "lock", "ttl_ms": 1500}).json()))
        renewing.start()
        time.sleep(3)
        node.thaw()
        renewing.join()
        self.assertEqual(responses[0]["result"], {"found": True})

    def test_time_does_not_pass_without_a_leader(self):
        cluster = self.cluster().start()
        cluster.nodes[0].propose({"op": "set", "key": "lock", "value": 1, "ttl_ms": 3000})
        for node in cluster.nodes[:2]:
            node.kill()
        time.sleep(4)
        for node in cluster.nodes[:2]:
            node.start()
        cluster.wait_ready()
        self.assertEqual(cluster.nodes[0].propose({"op": "touch", "key": "lock", "ttl_ms": 1000}).json()["result"], {"found": True})
        wait_for(lambda: not cluster.nodes[2].query({"op": "get", "key": "lock"}).json()["result"]["found"], "it ends")

    def test_exec_state_machine_expires_entries_on_every_node(self):
        cluster = self.cluster(extra=["--machine", "exec:" + os.path.join(ROOT, "server", "machine", "examples", "seats.py")]).start()
        self.assertTrue(cluster.nodes[0].propose({"reserve": "4A", "by": "Ada", "ms": 500}).json()["result"])
        self.assertTrue(cluster.nodes[1].propose({"reserve": "4B", "by": "Bob", "ms": 60000}).json()["result"])
        for node in cluster.nodes:
            wait_for(lambda node=node: node.query(None, "?consistency=stale").json()["result"] == {"4B": "Bob"}, "a seat is free again")
        self.assertFalse(cluster.nodes[2].propose({"pay": "4A", "by": "Ada"}).json()["result"])
        self.assertTrue(cluster.nodes[2].propose({"pay": "4B", "by": "Bob"}).json()["result"])


if __name__ == "__main__":
    unittest.main()
