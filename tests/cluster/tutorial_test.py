"""Follows the three guides for services and the upgrade of their job queue in a clone, with `make cluster` and the Python library."""

import importlib.util
import json
import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import Any

import manual
from harness import ROOT, Client, wait_for
from node_logs import LoggedTest
from raftctl import ctl
from three_nodes import SCRIPT, three_free_ports

TUTORIAL = "docs/own-state-machine.md"
RECIPES = "docs/service-recipes.md"
PRODUCTION = "docs/service-production.md"
JOBS = "server/machine/examples/jobs/jobs.py"
LAST_RELEASE_AS_MACHINE = "8f5df06b"


def find_blocks(language: str, heading: str, page: str = TUTORIAL) -> list[str]:
    return re.findall(rf"^```{language}\n(.*?)^```$", manual.page(page, heading), re.MULTILINE | re.DOTALL)


class TutorialTest(LoggedTest):
    def setUp(self) -> None:
        self.folder = Path(tempfile.mkdtemp(prefix="raftd-test-"))
        self.addCleanup(shutil.rmtree, self.folder)
        self.find_logs_in(str(self.folder), "*/node?.log")
        (self.folder / "api").symlink_to(Path(ROOT, "api"))
        self.port = three_free_ports()
        self.url = f"http://127.0.0.1:{self.port}"
        self.environment = {**os.environ, "PYTHONPATH": "", "PYTHONDONTWRITEBYTECODE": "1"}

    def write_bank(self, handlers: str = "") -> None:
        [bank] = find_blocks("python", "A bank in fifteen lines")
        (self.folder / "bank.py").write_text(bank.replace("if __name__", handlers + "if __name__"))

    def run_shell(self, command: str) -> str:
        return subprocess.check_output(["bash", "-ec", command], cwd=self.folder, env=self.environment, text=True, timeout=60)

    def start_cluster(self, program: str, **variables: str) -> str:
        """Returns the output of `make cluster`, once the nodes are ready or have exited."""
        self.process = subprocess.Popen([SCRIPT, os.environ["RAFTD"], str(self.port), f"exec:python3 {program}"], cwd=self.folder,
                                        env=self.environment | variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.addCleanup(self.stop_cluster)
        assert self.process.stdout
        output = ""
        for line in self.process.stdout:
            if line.startswith("Logs:") and "nodes are running" in output:  # After a slow start, that line comes twice.
                break
            output += line
        return output

    def start_cluster_for_worker(self, program: str, text: str) -> dict[str, str]:
        """Puts the text's role for the worker into the token file. Returns the worker's environment."""
        [role] = re.findall(r"command:[^\s)]+", text)
        (self.folder / "tokens").write_text(f"{role} w-1-0123456789ab worker\npeer p-1-0123456789ab\n")
        self.start_cluster(program, RAFTD_TOKEN_FILE=str(self.folder / "tokens"), RAFTD_TOKENS_OPTIONAL="true")
        self.assertIn('"operations"', self.run_shell(f"curl -sS -H 'Raft-Token: w-1-0123456789ab' {self.url}/v1/whoami"))
        return self.environment | {"PYTHONPATH": f"{ROOT}/api/python", "RAFTD_URLS": self.url, "RAFTD_TOKEN": "w-1-0123456789ab"}

    def stop_cluster(self) -> None:
        if self.process.returncode is None:
            self.process.terminate()
            self.process.communicate(timeout=60)

    def post(self, path: str, **request: object) -> Any:
        client = Client(self.port)
        self.addCleanup(client.close)
        return client.ask("POST", f"/v1/{path}", json.dumps(request)).json()

    def check_suggestions(self, output: str) -> None:
        commands = re.findall(r"(?m)^  (curl -d .*)", output)
        self.assertEqual(len(commands), 2, output)
        for command in commands:
            self.assertIn('"result":', self.run_shell(command + " -sS"))

    def test_the_first_bank_accepts_the_suggested_requests(self) -> None:
        section = manual.page(TUTORIAL, "A bank in fifteen lines")
        self.assertIn("make cluster MACHINE='exec:python3 bank.py'", section)
        self.write_bank()
        self.check_suggestions(self.start_cluster("bank.py"))

    def test_the_unit_test_runs_in_a_clone(self) -> None:
        self.write_bank()
        (self.folder / "bank_test.py").write_text(find_blocks("python", "Test it")[0])
        self.run_shell(find_blocks("sh", "Test it")[0].splitlines()[0])

    def test_pydantic_checks_the_arguments(self) -> None:
        if not importlib.util.find_spec("pydantic_core"):
            if not shutil.which("micromamba"):
                self.skipTest("needs pydantic 2 or micromamba")
            programs = subprocess.check_output([Path(ROOT, "tests/fetch"), "python-3.14", "python=3.14", "pydantic=2"], text=True).strip()
            self.environment["PATH"] = f"{programs}:{os.environ['PATH']}"
        [handler] = find_blocks("python", "Types", "docs/machine-libraries.md")
        self.write_bank("service = bank\n" + handler)
        self.start_cluster("bank.py")
        self.post("propose", op="buy", price="1.10", count=3)
        self.assertEqual(self.post("query", op="balance", account="total")["result"], "3.30")
        self.assertIn("ValidationError: price: Input should be a valid decimal", self.post("propose", op="buy", price="much", count=3)["detail"])

    def test_the_migration_converts_every_key_once(self) -> None:
        _, handler, loop = find_blocks("python", "Migrate in batches", PRODUCTION)
        self.write_bank(handler + "@bank.command\ndef fill(state):\n    for n in range(2500): state[f'{n:04}'] = n\n"
                        "@bank.query\ndef dump(state): return list(state.values())\n")
        (self.folder / "loop.py").write_text(loop)
        self.start_cluster("bank.py")
        self.post("propose", op="fill")
        for _ in range(2):
            self.run_shell(f"PYTHONPATH=api/python RAFTD_URLS={self.url} python3 loop.py")
            self.assertEqual(self.post("query", op="dump")["result"], [{"balance": n} for n in range(2500)])

    def check_examples(self, text: str, min_count: int) -> None:
        manual.check(self, re.sub(r":800([123])/", lambda port: f":{self.port + int(port[1]) - 1}/", text), [], min_count)

    def test_the_migration_follows_the_tutorial(self) -> None:
        self.write_bank()
        self.start_cluster("bank.py")
        self.check_examples(manual.page(TUTORIAL), 2)
        self.migrate_bank()
        self.assertEqual(self.post("propose", op="deposit", to="ann", amount=5)["result"], 10)

    def migrate_bank(self) -> None:
        self.stop_cluster()
        handlers, migrate, loop = find_blocks("python", "Migrate in batches", PRODUCTION)
        [first_handlers] = re.findall(r"(?s)@bank.*(?=if __name__)", find_blocks("python", "A bank in fifteen lines")[0])
        bank = self.folder / "bank.py"
        bank.write_text(bank.read_text().replace(first_handlers, handlers + migrate))
        (self.folder / "migrate.py").write_text(loop)
        self.start_cluster("bank.py")
        self.assertEqual(self.post("query", op="balance", account="ann")["result"], 5)
        section = manual.page(PRODUCTION, "Migrate in batches")
        [command] = re.findall(r"`(PYTHONPATH=.*?)`", section)
        self.run_shell(f"RAFTD_URLS={self.url} {command}")
        self.check_examples(section, 1)

    def test_the_recipes_work_before_and_after_the_migration(self) -> None:
        self.write_bank("".join([*find_blocks("python", "A secondary index", RECIPES), *find_blocks("python", "Schedule tasks with timers", RECIPES),
                                 find_blocks("python", "Send mail through a worker", RECIPES)[0]]))
        self.start_cluster("bank.py")
        self.check_examples(manual.page(TUTORIAL), 2)
        self.check_examples(manual.page(RECIPES, "A secondary index"), 3)
        schedule, read = find_blocks("sh", "Schedule tasks with timers", RECIPES)[0].split("sleep 3\n")
        self.check_examples(f"```sh\n{schedule}```", 1)
        wait_for(lambda: self.post("query", op="balance", account="bob")["result"], "the timer has run")
        self.check_examples(f"```sh\n{read}```", 1)
        self.check_examples(manual.page(RECIPES, "Send mail through a worker"), 1)

        self.migrate_bank()
        self.post("propose", op="subscribe", account="bob")
        self.assertEqual(self.post("query", op="balance", account="bob")["result"], 8)
        self.assertEqual(self.post("query", op="newest_payments", account="ann")["result"],
                         [{"account": "ann", "amount": amount} for amount in (4, 3)])
        self.assertEqual(self.post("query", op="next_mail")["result"][1]["to"], "ann")

    def test_the_bonus_recurs_without_drift(self) -> None:
        self.write_bank(find_blocks("python", "Schedule tasks with timers", RECIPES)[1])
        (self.folder / "pay.py").write_text("from bank import bank\nbox = bank.sandbox()\nbox.propose({'op': 'subscribe', 'account': 'ann'})\n"
                                            "box.advance(3 * 24 * 3600)\nprint(box.query({'op': 'balance', 'account': 'ann'}))\n")
        self.assertEqual(self.run_shell("PYTHONPATH=api/python python3 pay.py"), "4\n")

    def test_the_second_index_lists_the_newest_payments(self) -> None:
        self.write_bank(find_blocks("python", "A secondary index", RECIPES)[0])
        self.start_cluster("bank.py")
        for amount in range(120):
            self.post("propose", op="add_payment", account=["ann", "bob"][amount % 2], amount=amount)
        payments = self.post("query", op="newest_payments", account="ann")["result"]
        self.assertEqual([payment["amount"] for payment in payments], list(range(118, 18, -2)))

    def test_the_worker_sends_each_mail(self) -> None:
        handlers, loop = find_blocks("python", "Send mail through a worker", RECIPES)
        self.write_bank(handlers)
        environment = self.start_cluster_for_worker("bank.py", manual.page("docs/service-production.md", "Limit a token to operations"))
        with subprocess.Popen(["python3", "-c", loop], env=environment, stdout=subprocess.PIPE, text=True) as worker:
            try:
                assert worker.stdout
                for to in "ann", "bob":
                    self.post("propose", op="remind", to=to)
                    self.assertEqual(worker.stdout.readline().split()[0], to)
            finally:
                worker.kill()
        self.assertIn("refusal", self.post("propose", op="mark_sent", key="ann"))

    def test_the_worker_wakes_for_an_expired_lease_and_for_each_new_job(self) -> None:
        shutil.copy(Path(ROOT, JOBS), self.folder)
        script = Path(ROOT, JOBS).with_name("worker.py")
        environment = self.start_cluster_for_worker("jobs.py", script.read_text())
        self.post("propose", op="add", task="abandoned")
        self.post("propose", op="take", seconds=1)
        worker = subprocess.Popen(["python3", script], env=environment, stdout=subprocess.DEVNULL)
        self.addCleanup(worker.wait)
        self.addCleanup(worker.kill)
        for task in range(20):
            wait_for(lambda: self.post("query", op="show")["result"] == [], "the worker has finished the job")
            self.post("propose", op="add", task=task)

    def test_the_data_of_the_released_job_queue_opens_and_moves(self) -> None:
        released = subprocess.run(["sh", "-c", f"git show {LAST_RELEASE_AS_MACHINE}:{JOBS}"], cwd=ROOT, capture_output=True, check=False)
        if released.returncode != 0:
            self.skipTest("needs a clone with the whole history")
        program = self.folder / "jobs.py"
        program.write_bytes(released.stdout)
        self.start_cluster("jobs.py")
        jobs = [{"job": self.post("propose", op="add", task="dishes")["result"], "task": "dishes", "attempts": 0}]
        self.stop_cluster()

        shutil.copy(Path(ROOT, JOBS), program)
        self.assertIn("Move from a Machine", self.start_cluster("jobs.py"))
        self.stop_cluster()
        self.run_shell(manual.find_block(manual.page("CHANGELOG.md"), "jobs.py"))
        self.assertEqual(program.read_bytes(), released.stdout, "after a crash, only the same source opens the data")
        self.start_cluster("jobs.py")
        self.assertEqual(self.post("query", op="show")["result"], jobs)

        ctl("snapshot", "save", str(self.folder / "raftd.snapshot"), endpoints=self.url)
        self.stop_cluster()
        self.run_shell("mv cluster-data* old-data")
        shutil.copy(Path(ROOT, JOBS), program)
        output = self.start_cluster("jobs.py", RAFTD_RESTORE="raftd.snapshot")
        self.assertEqual(self.post("query", op="show")["result"], jobs)
        self.check_suggestions(output)


if __name__ == "__main__":
    unittest.main()
