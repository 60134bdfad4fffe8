"""Compiles each of the manual's examples in Java as it is printed, and runs it against real nodes."""

import os
import re
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import Any, NamedTuple

from rig import Rig  # Also puts tests/cluster on the path.

import manual
from harness import DEADLINE, ROOT, wait_for
from node_logs import LoggedTest

PAGE = "docs/java.md"
VERSION = Path(ROOT, "VERSION").read_text().strip()
JVM_OPTIONS = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
LIBRARIES = [f"/usr/share/java/{name}.jar" for name in (
    "gson", "jackson-annotations", "jackson-core", "jackson-databind",
    "commons-logging", "spring3-aop", "spring3-beans", "spring3-context", "spring3-core", "spring3-expression")]
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("RAFTD_")}

# The packages that the page names, and the classes of Jackson and Gson.
IMPORTS = """
import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.gson.Gson;
import java.nio.file.*;
import java.time.*;
import java.time.temporal.*;
import java.util.*;
import raftd.*;
"""
# Debian's Spring cannot load a class with @Configuration, such as the one that @EnableScheduling imports. This class takes its
# place, and declares the same bean without that annotation.
SCHEDULING_CONFIGURATION = """
package org.springframework.scheduling.annotation;

public class SchedulingConfiguration {
    @org.springframework.context.annotation.Bean
    public ScheduledAnnotationBeanPostProcessor scheduledAnnotationProcessor() {
        return new ScheduledAnnotationBeanPostProcessor();
    }
}
"""
SPRING_HAS_STARTED = "No TaskScheduler/ScheduledExecutorService bean found"  # Spring logs this when it starts its default scheduler.
JDK_LOGGING = "-Dorg.apache.commons.logging.Log=org.apache.commons.logging.impl.Jdk14Logger"  # An installed log4j would drop that line.


def find_blocks(page: str) -> list[str]:
    return re.findall(r"^```java\n(.*?)^```$", manual.page(page), re.MULTILINE | re.DOTALL)


def list_shown_lines(blocks: list[str]) -> list[str]:
    return re.findall(r"System\.out\.println\(.*\); // (.*)", "".join(blocks))


# The page begins with a whole program. The blocks after it are statements, which build on each other.
APP, *STATEMENTS = find_blocks(PAGE)
JOB = (manual.RECIPES / "BillingJob.java").read_text()
[WITH_JACKSON] = [block for block in STATEMENTS if "codec(withJackson)" in block]
[ONCE_PER_TICK] = [block for block in STATEMENTS if "runs/job/" in block]
WITH_GSON = WITH_JACKSON.replace("codec(withJackson)", "codec(withGson)").replace("Config", "GsonConfig")


def make_statements_program(urls: list[str]) -> str:
    """Returns a program that runs the statements with these nodes. It then repeats one with Gson, and claims its tick again."""
    body = "".join(STATEMENTS)
    for number, url in enumerate(urls, 1):
        body = body.replace(f"https://node{number}:8001", url)
    claim_again = ONCE_PER_TICK.partition("\n")[2]
    return f"{IMPORTS}class Statements {{ public static void main(String[] args) throws Exception {{\n{body}{WITH_GSON}{claim_again}}} }}\n"


class Run(NamedTuple):
    """A line that the scheduled job has printed."""

    batch: int
    total: int
    fence: int


class Job:
    """A process with the scheduled job."""

    def __init__(self, test: unittest.TestCase, command: list[str], urls: list[str], log: Path) -> None:
        self.log = log
        with log.open("w") as file:
            self.process = subprocess.Popen(command, env={**ENVIRONMENT, "RAFTD_URLS": ",".join(urls)}, stdout=file, stderr=file)
        test.addCleanup(self.process.wait)
        test.addCleanup(self.process.kill)
        wait_for(lambda: SPRING_HAS_STARTED in log.read_text(), "Spring has started", 2 * DEADLINE)

    def list_runs(self) -> list[Run]:
        return [Run(*map(int, found)) for found in re.findall(r"batch (\d+), total (\d+), fence (\d+)\n", self.log.read_text())]


class JavaManualTest(LoggedTest):
    folder: Path
    jar: Path

    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = Path(tempfile.mkdtemp(prefix="raftd-java-manual-"))
        cls.addClassCleanup(shutil.rmtree, cls.folder)
        cls.jar = cls.folder / f"raftd-client-{VERSION}.jar"
        subprocess.run(["make", "-s", "-C", ROOT, f"BUILD={cls.folder}/build", f"DIST={cls.folder}", "dist-java"], check=True,
                       env={name: value for name, value in ENVIRONMENT.items() if not name.startswith("MAKE")})

    def call(self, command: list[str], **variables: str) -> str:
        result = subprocess.run(command, cwd=self.folder, env={**ENVIRONMENT, **variables}, capture_output=True, text=True, timeout=150,
                                check=False)
        self.assertEqual(result.returncode, 0, f"{command}\n{result.stdout}{result.stderr}")
        return result.stdout

    def build(self, **sources: str) -> list[str]:
        """Compiles the classes with these names. Returns the command that runs the first."""
        for name, source in sources.items():
            (self.folder / f"{name}.java").write_text(source)
        class_path = ":".join([f"{self.folder}/classes", str(self.jar), *LIBRARIES])
        self.call(["javac", *(f"-J{option}" for option in JVM_OPTIONS), "--release", "17", "-Xlint:all,-path,-try", "-Werror",
                   "-cp", class_path, "-d", "classes", *(f"{name}.java" for name in sources)])
        return ["java", *JVM_OPTIONS, JDK_LOGGING, "-cp", class_path, next(iter(sources))]

    def start_cluster(self, count: int, **options: Any) -> Rig:
        rig = Rig(count, **options)
        self.addCleanup(rig.close)
        return rig

    def test_no_page_has_an_example_that_is_not_run(self) -> None:
        paths = [*Path(ROOT).glob("*.md"), *Path(ROOT).glob("docs/*.md"), *Path(ROOT).glob("api/**/README.md")]
        self.assertCountEqual([block for path in paths for block in find_blocks(str(path))], [APP, *STATEMENTS])

    def test_first_example_needs_only_the_jar(self) -> None:
        (self.folder / "App.java").write_text(APP)
        command = manual.find_block(manual.page(PAGE), "App.java").replace("VERSION", VERSION)
        printed = self.call(command.split(), RAFTD_URLS=self.start_cluster(1).urls[0], JDK_JAVA_OPTIONS=" ".join(JVM_OPTIONS))
        shown = "".join(re.findall(r"^    (\d.*\n)", manual.page(PAGE), re.MULTILINE))
        self.assertEqual(printed, shown.replace(f" {shown.split()[-1]}\n", f" {printed.split()[-1]}\n"))  # The fence may differ.

    def test_statements_print_their_comments(self) -> None:
        [token] = re.findall(r'\.token\("(\w+)"\)', STATEMENTS[0])
        rig = self.start_cluster(1, tls=True, tokens=[f"write {token}"])
        shutil.copy(rig.ca, self.folder / "ca.pem")
        command = self.build(Statements=make_statements_program(rig.urls * 3))
        printed = self.call(command, RAFTD_URLS=rig.urls[0], RAFTD_TOKEN=token, RAFTD_TLS_CA=rig.ca)
        self.assertEqual(printed.splitlines(), list_shown_lines([*STATEMENTS, WITH_GSON]))
        for key, value in ("orders", 1), ("report", "done"):
            self.assertEqual(rig.nodes[0].query({"op": "get", "key": key}).json()["result"], {"found": True, "value": value})

    def test_scheduled_job_keeps_its_lock_while_the_leader_is_frozen(self) -> None:
        self.assertLess(len(JOB[JOB.index("\nimport "):].strip().splitlines()), 30)
        command = self.build(BillingJob=JOB, SchedulingConfiguration=SCHEDULING_CONFIGURATION)
        self.find_logs_in(self.folder, "*.log")
        rig = self.start_cluster(3)
        leader = rig.leader()
        urls = rig.urls[leader:] + rig.urls[:leader]
        first = Job(self, command, urls, self.folder / "first.log")
        fence = wait_for(first.list_runs, "the first process works")[0].fence
        second = Job(self, command, urls, self.folder / "second.log")

        rig.freeze(leader)
        survivor = rig.nodes[rig.wait_new_leader(leader)]

        def read_lock() -> Any:
            return survivor.query({"op": "get", "key": "locks/billing", "meta": True}).json()["result"]

        expires_ms = wait_for(read_lock, "a read succeeds")["expires_ms"]
        wait_for(lambda: survivor.propose({"op": "set", "key": "config/billing", "value": {"batch": 8}}).status == 200, "a write succeeds")
        wait_for(lambda: first.list_runs()[-1].batch == 8, "the first process has the new configuration")
        wait_for(lambda: read_lock()["now_ms"] > expires_ms, "the lock would have expired without renewals")
        count = len(first.list_runs())
        wait_for(lambda: len(first.list_runs()) > count, "the first process still works")
        runs = first.list_runs()
        self.assertEqual({run.fence for run in runs}, {fence})
        self.assertEqual(runs[-1].total, sum(run.batch for run in runs))
        self.assertEqual(second.list_runs(), [])

        first.process.send_signal(signal.SIGTERM)
        first.process.wait(DEADLINE)
        self.assertNotEqual(wait_for(read_lock, "a read succeeds").get("modified"), fence, "the first process has released its lock")
        taken_over = wait_for(lambda: [run for run in second.list_runs() if run.batch == 8], "the second process takes over")
        self.assertGreater(taken_over[0].fence, fence)


if __name__ == "__main__":
    unittest.main()
