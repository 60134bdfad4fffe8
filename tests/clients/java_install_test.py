"""Builds the jars of the Java client, installs them outside the checkout, and runs a program with them."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
import zipfile
from pathlib import Path
from xml.etree import ElementTree

from rig import Rig  # Also puts tests/cluster on the path.

from harness import ROOT
from node_logs import LoggedTest

VERSION = Path(ROOT, "VERSION").read_text().strip()
JAR = f"raftd-client-{VERSION}.jar"
SOURCES_JAR = f"raftd-client-{VERSION}-sources.jar"
SOURCES = Path(ROOT, "api/java/src/main/java")
QUICK_START = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"
PROGRAM = """
package app;

import java.util.Map;
import raftd.HeldLock;
import raftd.RaftdClient;

public class Main {
    public static void main(String[] args) {
        try (RaftdClient db = RaftdClient.builder().build(); HeldLock lock = db.lock("l")) {
            db.put("config", Map.of("workers", 8));
            System.out.println(db.mirror("config").get("config", Map.class).get() + " " + db.add("runs", 1) + " " + lock.isHeld());
        }
    }
}
"""
OUTPUT = "{workers=8} 1 true\n"


def call(script: str, folder: Path, **variables: str) -> str:
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("MAKE", "RAFTD_", "CLASSPATH"))}
    result = subprocess.run(["sh", "-ec", script], cwd=folder, env={**environment, "JAVA_TOOL_OPTIONS": QUICK_START, **variables},
                            capture_output=True, text=True, timeout=300, check=False)
    assert result.returncode == 0, f"{script}\n{result.stdout}{result.stderr}"
    return result.stdout


def read_jar(path: Path) -> dict[str, bytes]:
    with zipfile.ZipFile(path) as jar:
        return {name: jar.read(name) for name in jar.namelist()}


class JavaInstallTest(LoggedTest):
    dist: Path

    @classmethod
    def setUpClass(cls) -> None:
        cls.dist = Path(tempfile.mkdtemp(prefix="raftd-install-"))
        cls.addClassCleanup(shutil.rmtree, cls.dist)
        call(f"make dist-java DIST={cls.dist} BUILD={cls.dist}/build", Path(ROOT), SOURCE_DATE_EPOCH="1700000000")

    def setUp(self) -> None:
        self.folder = Path(tempfile.mkdtemp(prefix="raftd-install-"))
        self.addCleanup(shutil.rmtree, self.folder)

    def run_program(self, script: str) -> str:
        """Runs the script in a folder with the program, beside a new node. Returns its output."""
        rig = Rig(1)
        self.addCleanup(rig.close)
        source = self.folder / "src/main/java/app/Main.java"
        source.parent.mkdir(parents=True)
        source.write_text(PROGRAM)
        return call(script, self.folder, RAFTD_URLS=rig.urls[0], JAR=str(self.dist / JAR), MAIN=str(source))

    def test_on_the_class_path(self) -> None:
        self.assertEqual(self.run_program('java -cp "$JAR" "$MAIN"'), OUTPUT)

    def test_on_the_module_path_with_only_java_base(self) -> None:
        (self.folder / "module-info.java").write_text("module app { requires raftd; }")
        self.assertEqual(self.run_program("""javac -p "$JAR" -d classes module-info.java "$MAIN"
                                             java -p "$JAR:classes" --limit-modules app -m app/app.Main"""), OUTPUT)
        modules = call(f"java -p {self.dist / JAR} --limit-modules raftd --list-modules", self.folder)
        self.assertRegex(modules, rf"\Ajava\.base@\S+\nraftd@{re.escape(VERSION)} \S+\n\Z")

    def test_by_maven(self) -> None:
        call("cp -RL /usr/share/maven-repo repository", self.folder)
        installed = self.folder / "repository/raftd/raftd-client" / VERSION
        output = self.run_program(f"""mvn -B -o -Dmaven.repo.local=repository install:install-file -Dfile="$JAR" >&2
                                      java -cp {installed / JAR} "$MAIN" """)
        self.assertEqual(output, OUTPUT)
        pom = ElementTree.parse(installed / f"raftd-client-{VERSION}.pom")
        self.assertEqual(pom.findtext("{*}licenses/{*}license/{*}name"), "MIT")  # So Maven has not made up this POM.
        self.assertEqual(pom.findall(".//{*}dependency"), [])

    def test_jars_have_the_license_and_all_sources(self) -> None:
        classes, sources = read_jar(self.dist / JAR), read_jar(self.dist / SOURCES_JAR)
        for files in classes, sources:
            self.assertEqual(files["META-INF/LICENSE"], Path(ROOT, "LICENSE").read_bytes())
        self.assertEqual({name: text for name, text in sources.items() if not name.startswith("META-INF/")},
                         {str(path.relative_to(SOURCES)): path.read_bytes() for path in SOURCES.rglob("*.java")})
        self.assertEqual({int.from_bytes(code[6:8], "big") for name, code in classes.items() if name.endswith(".class")}, {61})  # Java 17.

    def test_jars_are_reproducible(self) -> None:
        call(f"umask 077 && make dist-java DIST={self.folder} BUILD={self.folder}/elsewhere", Path(ROOT),
             SOURCE_DATE_EPOCH="1700000000", TZ="JST-9")
        call(f"cmp {JAR} {self.dist / JAR} && cmp {SOURCES_JAR} {self.dist / SOURCES_JAR}", self.folder)


if __name__ == "__main__":
    unittest.main()
