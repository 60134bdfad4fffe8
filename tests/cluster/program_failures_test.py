"""Tests nodes whose state machine is a plain program that fails, cannot start, or must end with them."""

import contextlib
import os
import signal
import unittest

from harness import ClusterTest, wait_for
from sample_machines import EXAMPLES, FAULTY_PROGRAM


class ProgramTest(ClusterTest):
    def test_failing_command_halts_all_nodes_until_the_program_is_fixed(self):
        cluster = self.cluster(extra=["--machine", FAULTY_PROGRAM]).start()
        self.assertEqual(cluster.leader().propose("first").json()["result"], "first")
        self.assertEqual(cluster.leader().propose("exit").json()["outcome"], "unknown")
        self.kill_when_halted(cluster)
        for node in cluster.nodes:
            node.start()
        self.kill_when_halted(cluster)
        # The mended program applies it.
        for node in cluster.nodes:
            node.environment["TEST_FAULT"] = "mended"
            node.start()
        cluster.wait_ready()
        for node in cluster.nodes:
            self.assertEqual(node.query(None).json()["result"], ["first", "exit"])
        self.assertEqual([node.stop() for node in cluster.nodes], [0, 0, 0])

    def test_a_program_that_dies_while_it_restores_gets_the_snapshot_again(self):
        cluster = self.cluster(extra=["--machine", FAULTY_PROGRAM, "--snapshot-entries", "20"], environment={"TEST_FAULT": "mended"}).start()
        sleeper = cluster.followers()[0]
        last = sleeper.status()["last_index"]
        sleeper.kill()
        awake = [node for node in cluster.nodes if node is not sleeper]
        commands = ["exit"]  # What its program dies of, where it finds that in a snapshot.
        self.assertEqual(awake[0].propose("exit").status, 200)
        while not all(node.status()["first_index"] > last + 1 for node in awake):
            commands.append(len(commands))
            self.assertEqual(awake[0].propose(commands[-1]).status, 200)
        sleeper.environment["TEST_FAULT"] = "restore"
        sleeper.arguments += ["--log-level", "debug"]
        sleeper.start()
        wait_for(lambda: sleeper.log().count("has ended with exit code 7") >= 2, "the node tries the snapshot again")
        self.assertEqual(sleeper.log().count(" error snapshot "), 1)
        self.assertFalse(sleeper.ready())
        sleeper.kill()
        sleeper.environment["TEST_FAULT"] = "mended"
        sleeper.start()
        cluster.wait_ready([sleeper])
        self.assertEqual(sleeper.query(None).json()["result"], commands)

    def kill_when_halted(self, cluster):
        wait_for(lambda: all(node.status()["halted"] for node in cluster.nodes), "all nodes halt")
        for node in cluster.nodes:
            self.assertRegex(node.log(), r"failed again at index \d+, .* has ended with exit code 7")
            node.kill()

    def programs(self, node):
        with open(f"/proc/{node.process.pid}/task/{node.process.pid}/children", encoding="ascii") as file:
            return [int(pid) for pid in file.read().split()]

    def test_idle_node_restarts_its_program(self):
        node = self.cluster(count=1, extra=["--machine", FAULTY_PROGRAM]).start().nodes[0]
        os.kill(self.programs(node)[0], signal.SIGKILL)
        wait_for(lambda: "has its state of index" in node.log(), "the node has rebuilt its state")
        self.assertIn("was ended by signal 9", node.log())

    def test_a_node_that_is_told_to_end_with_its_program_ends_well(self):
        node = self.cluster(count=1, extra=["--machine", FAULTY_PROGRAM]).start().nodes[0]
        programs = self.programs(node)
        node.process.send_signal(signal.SIGTERM)  # As systemd does it: first the node, then whatever else there is.
        with contextlib.suppress(ProcessLookupError):  # The node may have ended it by now.
            os.kill(programs[0], signal.SIGTERM)
        self.assertEqual(node.wait_exit(), 0)

    def test_programs_end_with_their_node(self):
        node = self.cluster(count=1, extra=["--machine", FAULTY_PROGRAM]).start().nodes[0]
        programs = self.programs(node)
        self.assertEqual(len(programs), 1)
        self.assertEqual(os.readlink(f"/proc/{programs[0]}/fd/2"), node.log_path)
        self.assertEqual(len([name for name in os.listdir(f"/proc/{programs[0]}/fd") if int(name) < 3]), 3)
        node.kill()
        wait_for(lambda: not os.path.exists(f"/proc/{programs[0]}"), "it ends when its input does")

    def test_program_with_arguments_or_spaces_in_its_path(self):
        cluster = self.cluster(count=1)
        node, path = cluster.nodes[0], os.path.join(cluster.directory, "Bob's tags.py")
        os.symlink(os.path.join(EXAMPLES, "tags.py"), path)
        for machine in f"exec:{path}", f'exec:python3 -u "{path}"':
            node.arguments += ["--machine", machine]
            cluster.start()
            self.assertEqual(node.propose({"tag": "red", "thing": "apple"}).status, 200)
            node.kill()
            del node.arguments[-2:]

    def test_what_cannot_be_run_is_one_line_and_exit_2(self):
        for path, fault, part in (("exec:./nowhere", "", "exec:./nowhere cannot be started: No such file"),
                                  ("exec:nowhere -jar m.jar", "", "not in PATH"), ("exec:sh 'a", "", "closing quote"),
                                  ("exec:", "", "names no program"),
                                  (FAULTY_PROGRAM, "version", "speaks version 3 of the protocol")):
            node = self.cluster(count=1, extra=["--machine", path], environment={"TEST_FAULT": fault}).nodes[0]
            node.start()
            self.assertEqual(node.wait_exit(), 2)
            self.assertEqual(len(node.log().strip().splitlines()), 1, node.log())
            self.assertIn(part, node.log())


if __name__ == "__main__":
    unittest.main()
