"""Runs functions of the chart's common.sh without a Kubernetes."""

import json
import os
import shutil
import tempfile
import unittest

from kubectl import run
from release import CHART


def run_script(script, **variables):
    variables = {"PATH": os.environ["PATH"], "CLUSTER_NAME": "raftd", "CLUSTER_SCHEME": "http", "POD_NAMESPACE": "shop", **variables}
    return run("env", "-i", *(f"{name}={value}" for name, value in variables.items()),
               "bash", "-c", f'. "$0"; {script}', os.path.join(CHART, "scripts", "common.sh"))


class CommonScriptTest(unittest.TestCase):
    def test_raftd_gets_the_variables_of_the_user(self):
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="raftd-test-"))
        os.symlink(shutil.which("printenv"), os.path.join(folder, "raftd"))
        own = {"id": "mine", "token": "two words", "state": "", "options": "$(a) *", "log.level": "debug"}
        output = run_script('id=1; options=(id token state options log.level CLUSTER_NAME); exec_raftd "${options[@]}"',
                            PATH=f"{folder}:{os.defpath}", CHART_USER_CLUSTER_NAME="production", **own)
        self.assertEqual(output.splitlines(), [*own.values(), "production"])

    @unittest.skipUnless(shutil.which("jq"), "needs jq")
    def test_a_used_restore_id_stays_used_after_helm_has_rounded_it(self):
        def is_requested(restore_id):
            state = json.dumps({"restores": ["first", "007", "1798969114123456789"]})
            return run_script("state=$STATE; is_restore_requested && echo yes || echo no", STATE=state, RESTORE_ID=restore_id) == "yes\n"
        for used in ("", "first", "1798969114123456789", "1798969114123456800"):
            self.assertFalse(is_requested(used), used)
        for new in ("second", "7", "1798969114123456790"):
            self.assertTrue(is_requested(new), new)


if __name__ == "__main__":
    unittest.main()
