"""The builds, languages and kinds of programs that programs.py can measure."""

import shlex
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

from bench import RAFTD

ROOT = Path(__file__).resolve().parents[2]
MAPS = "tests/bench/maps"
PYTHON = "/usr/bin/python3"  # Debian's interpreter has PySyncObj, and both sides use the same one.
LANGUAGES = {"Python": (PYTHON, ".py"), "JavaScript": ("node", ".mjs")}


@dataclass(frozen=True)
class Build:
    """A raftd, and a tree with its libraries and with MAPS."""

    raftd: str = RAFTD
    root: Path = ROOT
    version: str = ""  # Empty for this tree.

    @property
    def has_timers(self) -> bool:
        return (self.root / "api/python/raftd/machine/_timers.py").exists()


@dataclass(frozen=True)
class System:
    language: str = ""  # Empty for hashmap.
    kind: str = "hashmap"
    build: Build = Build()

    @property
    def name(self) -> str:
        return f"{self.language} `{self.kind}` {self.build.version}".strip()

    def format_machine(self, program: str, handler: str) -> str:
        """Returns the value of --machine."""
        if not self.language:
            return self.kind
        interpreter, suffix = LANGUAGES[self.language]
        return "exec:" + shlex.join([interpreter, f"{self.build.root}/{MAPS}/{program}{suffix}", self.kind, handler])


def unpack_release(commit: str, folder: Path) -> Build:
    """Builds the commit's raftd, unless the cache has it, and puts its libraries into the folder."""
    programs = subprocess.check_output([ROOT / "tests/cluster/upgrade/build-release", "--optimized", commit], text=True).strip()
    archive = subprocess.check_output(["git", "-C", ROOT, "archive", commit, "VERSION", "api/python", "api/javascript"])
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
    shutil.copytree(ROOT / MAPS, folder / MAPS)
    return Build(f"{programs}/raftd", folder, (folder / "VERSION").read_text().strip())


def list_systems(release: Build | None = None) -> list[System]:
    """Each service is followed by that of the release."""
    kinds = [("Service", Build()), *([("Service", release)] if release else []), ("Machine", Build())]
    return [System(), *(System(language, kind, build) for language in LANGUAGES for kind, build in kinds)]
