"""Tests `make cluster RELOAD=1`: saved edits of a service go live with its data, and its errors appear once."""

import json
import os
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import Any

from harness import ROOT, Client, wait_for
from node_logs import LoggedTest
from three_nodes import SCRIPT, three_free_ports

BANK = """
from raftd.machine import Service
import rates
bank = Service("bank")

@bank.command
def deposit(state, amount: int):
    print("depositing", amount)
    state["sum"] = state.get("sum", 0) + rates.FACTOR // amount
    return state["sum"]

bank.run()
"""
GENERATOR = """
import sys
sys.path.append("out")
for name in "out/rates.py", "bank/logs/start.json":
    with open(name, "a") as file:
        print("FACTOR = 1", file=file)
"""
TIMERS = """
from raftd.machine import Refused, Service
bank = Service("bank")

@bank.command
def deposit(state):
    for key in "fee", "other fee", "renamed", "changed":
        state.schedule(key, {"op": "charge"}, after=0)
    state["renamed"] = {"op": "gone"}
    state["changed"] = {"op": "charge", "surplus": 1}

@bank.private_command
def charge(state):
    raise Refused("would overdraw")

bank.run()
"""
JAVASCRIPT_BANK = f"""
import {{ Service }} from "{Path(ROOT, "api/javascript/machine.js").as_uri()}";
const bank = new Service("bank");
bank.command("deposit", (state) => {{
  state.set("sum", (state.get("sum") ?? 0) + AMOUNT);
  return state.get("sum");
}});
bank.run();
"""
STARTED = "3 of 3 nodes are running"
LIVE = "The new code is live"
ENDED = "Node 1 has ended"


class ReloadTest(LoggedTest):
    def setUp(self) -> None:
        self.folder = Path(tempfile.mkdtemp(prefix="raftd-test-"))
        self.addCleanup(shutil.rmtree, self.folder)
        self.find_logs_in(self.folder, "**/*.log")
        self.port = three_free_ports()
        self.output = self.folder / "terminal.log"

    def start(self, machine: str, reload: str = "1") -> None:
        environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTHON")}
        environment["RAFTD_ELECTION_TIMEOUT"] = "1s"  # On a busy host, a further election could run a handler twice.
        with self.output.open("w") as output:
            self.process = subprocess.Popen([SCRIPT, os.environ["RAFTD"], str(self.port), machine, reload], cwd=self.folder,
                                            env=environment, stdout=output, stderr=subprocess.STDOUT,
                                            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.default_int_handler))
        self.addCleanup(self.process.wait, timeout=30)
        self.addCleanup(self.process.terminate)

    def save(self, name: str, text: str, mtime: int | None = None) -> None:
        """Saves by a rename, as many editors do."""
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        draft = path.with_suffix(".tmp")
        draft.write_text(text)
        if mtime:
            os.utime(draft, (mtime, mtime))
        draft.replace(path)

    def count(self, text: str) -> int:
        return self.output.read_text().count(text)

    def await_output(self, text: str, count: int = 1) -> None:
        wait_for(lambda: self.count(text) >= count, f"the terminal shows {text!r} {count} times")

    def ask(self, method: str, path: str, **request: object) -> Any:
        client = Client(self.port + 1)
        self.addCleanup(client.close)
        return client.ask(method, f"/v1/{path}", json.dumps(request) if request else None).json()

    def deposit(self, **arguments: object) -> Any:
        return self.ask("POST", "propose", op="deposit", **arguments).get("result")

    def list_processes(self) -> list[str]:
        """Returns the IDs of the processes that run in the test's folder."""
        return [process.name for process in Path("/proc").glob("[0-9]*") if self.runs_here(process)]

    def runs_here(self, process: Path) -> bool:
        try:
            return (process / "cwd").samefile(self.folder)
        except OSError:
            return False

    def test_edits_go_live_with_the_data_and_each_error_appears_once(self) -> None:
        self.save("my bank/rates.py", "FACTOR = 1", mtime=1000)
        self.save("my bank/bank.py", BANK + "(")
        self.start("exec:python3 'my bank/bank.py'")
        self.await_output(ENDED)
        self.save("my bank/bank.py", BANK)
        self.await_output(STARTED)
        self.assertEqual(self.deposit(amount=1), 1)

        self.save("my bank/rates.py", "FACTOR = 5", mtime=1000)  # Python's bytecode has the same size and time.
        self.await_output(LIVE)
        self.assertEqual(self.deposit(amount=1), 6)
        self.assertIsNone(self.deposit(amount=0))
        self.await_output("ZeroDivisionError")

        self.save("my bank/bank.py", BANK.replace("import rates", "import ratez"))
        self.await_output(ENDED, 2)
        self.save("my bank/bank.py", BANK.replace("def deposit", "def pay_in"))
        self.await_output('curl -d \'{"op":"pay_in"')
        self.assertEqual(self.ask("POST", "propose", op="pay_in", amount=1)["result"], 11)
        self.assertNotRegex(json.dumps(self.ask("GET", "doctor")["findings"]), "machine_failed|service_down|leader_changes")
        self.assertEqual(self.ask("GET", "events")["downtimes"], [])

        self.process.send_signal(signal.SIGINT)
        self.assertEqual(self.process.wait(timeout=30), 0)
        for text in ("SyntaxError", "ZeroDivisionError", "ModuleNotFoundError", "depositing 0"):
            self.assertEqual(self.count(text), 1, text)
        wait_for(lambda: not self.list_processes(), "all processes have ended")

    def test_timers_that_fail_without_a_traceback_are_reported(self) -> None:
        self.save("bank.py", TIMERS)
        self.start("exec:python3 bank.py")
        self.await_output(STARTED)
        self.deposit()
        for text in 'has ended: "fee": would overdraw', 'run again: "renamed": unknown command', 'run again: "changed": ':
            self.await_output(text)
        self.await_output('has ended: "other fee": would overdraw')
        [hint] = [finding for finding in self.ask("GET", "doctor")["findings"] if finding["code"] == "timer_refused"]
        self.assertIn("would overdraw", hint["evidence"])

    @unittest.skipUnless(shutil.which("node"), "needs Node.js")
    def test_javascript_reloads_for_its_sources_only(self) -> None:
        self.save("bank.mjs", JAVASCRIPT_BANK.replace("AMOUNT", "1"))
        self.start("exec:node bank.mjs")
        self.await_output(STARTED)
        self.assertEqual(self.deposit(), 1)
        for name in ("node_modules/a/a.js", "venv/lib/site-packages/a.py", "build/a.json", ".#bank.mjs", "notes.txt"):
            self.save(name, "")
        self.save("bank.mjs", JAVASCRIPT_BANK)
        self.await_output(LIVE)
        self.assertIsNone(self.deposit())
        self.await_output("ReferenceError")
        self.save("bank.mjs", JAVASCRIPT_BANK.replace("AMOUNT", "5"))
        self.await_output(LIVE, 2)
        self.assertEqual(self.deposit(), 6)
        self.assertEqual((self.count("Changed:"), self.count("Changed: bank.mjs"), self.count("ReferenceError")), (2, 2, 1))

    def test_files_behind_links_and_imports_from_other_folders_are_watched(self) -> None:
        self.save("bank/bank.py", "import sys\nsys.path.append('far')" + BANK)
        self.save("linked/rates.py", "(")
        self.save("linked/fees/__init__.py", "from factors import FACTOR")
        self.save("far/factors.py", "FACTOR = 1")
        for name in "rates.py", "fees":
            (self.folder / "bank" / name).symlink_to(f"../linked/{name}")
        self.start("exec:python3 bank/bank.py")
        self.await_output(ENDED)
        self.save("linked/rates.py", "from fees import FACTOR")
        self.await_output(STARTED)
        self.save("far/factors.py", "(")
        self.await_output(ENDED, 2)
        self.save("linked/fees/__init__.py", "FACTOR = 5")
        self.await_output(LIVE)
        self.assertEqual((self.deposit(amount=1), self.count("Changed:")), (5, 3))

    def test_a_module_that_only_a_handler_imports_is_watched(self) -> None:
        self.save("bank/bank.py", BANK.replace("import rates\n", "").replace('print("depositing", amount)', "from money import rates"))
        self.save("bank/money/rates.py", "FACTOR = 1", mtime=1000)
        self.start("exec:python3 bank/bank.py")
        self.await_output(STARTED)
        self.assertEqual(self.deposit(amount=1), 1)
        self.save("bank/money/rates.py", "FACTOR = 5", mtime=1000)
        self.await_output(LIVE)
        self.assertEqual(self.deposit(amount=1), 6)

    def test_the_programs_own_output_causes_no_restart(self) -> None:
        self.save("bank/bank.py", GENERATOR + BANK)
        (self.folder / "out").mkdir()
        (self.folder / "bank/logs").symlink_to("../out")
        self.start("exec:python3 bank/bank.py")
        self.await_output(STARTED)
        self.save("bank/bank.py", GENERATOR + BANK)
        self.await_output(LIVE)
        self.assertEqual(self.count("Changed:"), 1)

    @unittest.skipUnless(shutil.which("node"), "needs Node.js")
    def test_a_loader_is_not_taken_for_the_program(self) -> None:
        self.save("tools/loader.cjs", "")
        self.save("shared/amount.mjs", "export default 1;")
        self.save("bank/bank.mjs", "(")
        self.start("exec:env -C tools node --require ./loader.cjs ../bank/bank.mjs")
        self.await_output(ENDED)
        self.save("bank/bank.mjs", 'import AMOUNT from "../shared/amount.mjs";' + JAVASCRIPT_BANK)
        self.await_output(f"save a source file in {self.folder}/bank.")
        self.save("shared/amount.mjs", "export default 5;")
        self.await_output(LIVE)
        self.assertEqual(self.deposit(), 5)
        self.assertTrue((self.folder / f"cluster-data-{self.port}-bank.mjs").is_dir())

    def test_the_data_is_named_after_the_program_unless_it_has_the_name_of_a_loader(self) -> None:
        for name in "bank.ts", "cli.mjs":
            (self.folder / f"cluster-data-{self.port}-{name}").mkdir()
            self.start("exec:false node_modules/tsx/cli.mjs bank.ts", "0")
            self.process.wait(timeout=30)
            self.assertEqual(self.count(f"continue with the data in ./cluster-data-{self.port}-{name}."), 1)

    def test_a_save_and_a_stop_interrupt_a_start_that_hangs(self) -> None:
        hang = "import signal, sys\nprint('hanging', file=sys.stderr)\nsignal.pause()\n"
        self.save("bank.py", hang)
        self.start("exec:python3 bank.py")
        self.await_output("hanging")
        self.save("bank.py", hang)
        self.await_output("hanging", 2)
        self.process.send_signal(signal.SIGINT)
        wait_for(lambda: not self.list_processes(), "all processes have ended")

    def test_a_machine_is_rejected_and_can_still_become_a_service(self) -> None:
        self.save("rates.py", "FACTOR = 1")
        self.save("bank.py", BANK.replace("Service", "Machine"))
        self.start("exec:python3 bank.py")
        self.assertEqual(self.process.wait(timeout=30), 2)
        self.assertEqual(self.count("RELOAD=1 needs a Service"), 1)
        wait_for(lambda: not self.list_processes(), "all processes have ended")
        self.save("bank.py", BANK)
        self.start("exec:python3 bank.py")
        self.await_output(STARTED)

    def test_wrong_arguments_are_rejected(self) -> None:
        for machine, reload in (("", "1"), ("sqlite", "1"), ("queue/queue.so", "1"), ("exec:python3 bank.py", "yes")):
            with self.subTest(machine=machine, reload=reload):
                self.start(machine, reload)
                self.assertEqual(self.process.wait(timeout=30), 2)
                self.assertTrue(self.output.read_text().startswith("RELOAD"))
        self.assertEqual(os.listdir(self.folder), [self.output.name])


if __name__ == "__main__":
    unittest.main()
