"""Builds the test programs in a copy of the tree, and runs them with a mutant."""

import dataclasses
import fcntl
import json
import math
import os
import pathlib
import shutil
import subprocess
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
FOLDER = pathlib.Path("build/mutate")
TEST_OBJECTS = ("flags", ".setup-*", "precompiled/*", "tests/**/*.[od]")
# A dropped assignment can leave a variable uninitialized, and the compiler might then choose the value that it would have had.
POISON_VARIABLES = "--eval=%.o: private ALL_CFLAGS += $(if $(filter tests/%,$<),,-ftrivial-auto-var-init=pattern)"
# The calling make exports these, and they are not meant for the make in the copy.
CALLERS_VARIABLES = ("MAKEFLAGS", "MAKELEVEL", "MAKEOVERRIDES", "MFLAGS", "BUILD", "SEED", "WERROR")
NO_MUTANT = -1


class RunError(Exception):
    """The mutants cannot be judged."""


@dataclasses.dataclass
class Program:
    """A test program, as make has run it without a mutant."""

    name: str
    command: list[str]
    environment: dict[str, str]
    seconds: float
    cpu_seconds: float
    megabytes: int
    reached: bytes  # Not 0 at the number of each mutant that could make a difference.


class Workspace:
    """The copy of the tree. It stays in build/mutate, so that the next run compiles only what has changed."""

    def __init__(self, sanitizers: str) -> None:
        self.sanitizers = sanitizers
        self.folder = FOLDER.resolve()
        self.tree = self.folder / "tree"
        self.folder.mkdir(parents=True, exist_ok=True)
        self.lock = (self.folder / "flags").open("w")  # The Makefile ignores the dependency files in a folder that has this file.
        try:
            fcntl.flock(self.lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise RunError(f"another run is using {FOLDER}") from None
        subprocess.run(["cc", "-D_GNU_SOURCE", "-o", self.folder / "contain", HERE / "contain.c"], check=True)
        self.lifeline, self.lifeline_writer = os.pipe()

    def stop(self) -> None:
        """Kills all commands, also those that start later."""
        os.close(self.lifeline_writer)

    def run(self, command: list[str], environment: dict[str, str], limits: tuple[float, float, float], output: int) -> bool:
        """Returns True if the command succeeds within the limits of contain.c."""
        with tempfile.TemporaryDirectory(prefix="mutate.", ignore_cleanup_errors=True) as scratch:
            os.chmod(scratch, 0o755)  # Some tests run a node as another user.
            with subprocess.Popen([self.folder / "contain", *(str(math.ceil(limit)) for limit in limits), *command], cwd=self.tree,
                                  env={**environment, "TMPDIR": scratch}, start_new_session=True,
                                  stdin=self.lifeline, stdout=output, stderr=output) as process:
                try:
                    return process.wait() == 0
                finally:
                    process.terminate()
                    process.wait()

    def copy_sources(self, replaced: dict[str, bytes]) -> None:
        """Makes the copy equal to the working tree, but for the replaced files. A new copy gets the tests' objects, too."""
        listed = subprocess.check_output(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", ":!build"], text=True)
        origins = {path: pathlib.Path(path) for path in listed.split("\0") if os.path.isfile(path)}
        origins.update({"tests/run-test": HERE / "record", "tests/run-test.original": pathlib.Path("tests/run-test")})
        if not self.tree.exists():
            for path in *filter(os.path.isfile, origins), *(path for pattern in TEST_OBJECTS for path in pathlib.Path("build").glob(pattern)):
                (self.tree / path).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy2(path, self.tree / path)
        for copy in [path for top in self.tree.iterdir() if top.name != "build" for path in (top, *top.rglob("*"))]:
            if copy.is_file() and str(copy.relative_to(self.tree)) not in origins:
                copy.unlink()
        for path, origin in origins.items():
            copy = self.tree / path
            content = replaced.get(path) or origin.read_bytes()
            if not copy.exists() or copy.read_bytes() != content:
                copy.parent.mkdir(parents=True, exist_ok=True)
                copy.write_bytes(content)
            shutil.copymode(origin, copy)

    def remove_interrupted_output(self, marker: pathlib.Path) -> None:
        """Removes the files of a build that was killed, since make would take a truncated one for complete."""
        if marker.exists():
            for path in (self.tree / "build").rglob("*"):
                if path.is_file() and path.lstat().st_mtime >= marker.stat().st_mtime:
                    path.unlink()

    def record_programs(self, targets: list[str], mutant_count: int, jobs: int) -> list[Program]:
        """Makes the targets without a mutant. Returns the test programs that they run."""
        marker, log = self.folder / "building", self.folder / "make.log"
        self.remove_interrupted_output(marker)
        environment = {name: value for name, value in os.environ.items() if name not in CALLERS_VARIABLES}
        with tempfile.TemporaryDirectory(prefix="mutate.") as records, log.open("w") as output:
            environment = {"TEST_SHORT": "1", **environment, "MUTANT_RECORDS": records, "MUTANT_COUNT": str(mutant_count)}
            marker.touch()
            command = ["make", f"-j{jobs}", POISON_VARIABLES, f"SANITIZE={self.sanitizers}", *targets]
            has_passed = self.run(command, environment, (0, 0, 0), output.fileno())
            marker.unlink()
            if not has_passed:
                raise RunError(f"{log.read_text(errors='replace')}make {' '.join(targets)} fails without a mutant")
            programs = [Program(**json.loads((record / "program").read_text()), reached=(record / "reached").read_bytes())
                        for record in pathlib.Path(records).iterdir()]
        if not programs:
            raise RunError(f"make {' '.join(targets)} runs no program through tests/run-test")
        return programs

    def passes(self, program: Program, number: int) -> bool:
        """Runs the program with one mutant. Returns False if it fails, hangs, or needs many times its usual CPU time or memory."""
        megabytes = 1024 + 4 * program.megabytes
        environment = {**program.environment, "MUTANT": str(number)}
        if self.sanitizers:  # They reserve terabytes, so they must enforce the limit themselves.
            environment["ASAN_OPTIONS"] = f"{environment.get('ASAN_OPTIONS', '')}:hard_rss_limit_mb={megabytes}:symbolize=0"
        limits = 60 + 4 * program.seconds, 0.5 + 4 * program.cpu_seconds, 0 if self.sanitizers else megabytes
        fail_fast = ["-f"] if program.name.startswith("cluster/") else []
        return self.run(program.command + fail_fast, environment, limits, subprocess.DEVNULL)

    def kills(self, program: Program, number: int) -> bool:
        """Returns True if the program fails because of the mutant, and not because of the limits or a busy machine."""
        return not self.passes(program, number) and self.passes(program, NO_MUTANT) and not self.passes(program, number)
