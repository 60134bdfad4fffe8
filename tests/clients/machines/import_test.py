"""The import of a library redirects the output of a program that a node has started, and changes nothing in any other."""

import os
import shlex
import subprocess

from harness import DEADLINE
from support import ENVIRONMENT, JAVASCRIPT, PYTHON, MachineTest

# This wrapper stays the program's parent.
SHELL = ["sh", "-c", '"$@"; exit', "sh"]
WITHOUT_VARIABLE = ["env", "-u", "RAFTD_RESPONSE_PIPE"]


class ImportTests:
    def check_early_output(self, wrapper: list[str]) -> None:
        machine = "exec:" + shlex.join([*wrapper, *self.get_command()])
        [node] = self.cluster(1, extra=["--machine", machine], environment=ENVIRONMENT | {"PYTHONUNBUFFERED": "1"}).start().nodes
        self.assertEqual(self.get_result(node.propose({"op": "increment"})), 1)
        self.assertIn("probe: imported\n", node.log())

    def test_an_ordinary_program_between_pipes_is_unchanged(self) -> None:
        environment = os.environ | ENVIRONMENT
        for wrapper in [], SHELL:
            result = subprocess.run([*wrapper, *self.get_command("importer")], input="", env=environment,
                                    capture_output=True, text=True, timeout=DEADLINE, check=False)
            self.assertEqual((result.stdout, result.stderr), ("[]\n", ""))

    def test_a_node_is_detected_without_its_variable(self) -> None:
        self.check_early_output(WITHOUT_VARIABLE)
        self.check_early_output([*WITHOUT_VARIABLE, *SHELL])

    def test_a_node_is_detected_behind_a_pipeline(self) -> None:
        self.check_early_output([*WITHOUT_VARIABLE, "sh", "-c", 'cat | "$@" | cat', "sh"])

    def test_a_node_is_assumed_outside_a_container(self) -> None:
        container = ["unshare", "--pid", "--fork", "--mount-proc"]
        if subprocess.run([*container, "true"], capture_output=True, check=False).returncode != 0:
            self.skipTest("a PID namespace needs root")
        self.check_early_output([*WITHOUT_VARIABLE, *container, *SHELL])

    def test_a_node_is_assumed_behind_a_wrapper_with_more_rights(self) -> None:
        if os.geteuid() != 0:
            self.skipTest("dropping capabilities needs root")
        self.check_early_output([*WITHOUT_VARIABLE, *SHELL, "setpriv", "--bounding-set=-all"])


class PythonTest(ImportTests, MachineTest):
    language = PYTHON


class JavaScriptTest(ImportTests, MachineTest):
    language = JAVASCRIPT
