"""Lets a node find a bundle and the unit raftd, without systemd. Its mount namespace has an /etc and a cgroup of the test."""

import os
import pathlib
import time

ENTER = 'mount --bind "$0/cgroup" /proc/$$/cgroup && mount --bind "$0/etc" /etc && SYSTEMD_EXEC_PID=$$ exec "$@"'


class BundleMachine:
    """The files of a machine, in a new folder of `parent`. Several nodes may share it."""

    def __init__(self, parent):
        self.folder = pathlib.Path(parent) / "machine"
        self.record = self.folder / "etc/raftd/bundle"
        self.record.mkdir(parents=True)
        (self.folder / "cgroup").write_text("0::/system.slice/raftd.service\n")
        self.within = ["unshare", "--mount", "sh", "-c", ENTER, str(self.folder)]  # Precedes the command of a node.

    def install_bundle(self, serial=1, ids=(1, 2, 3)):
        """Writes the record of a bundle in which node N is on the host dbN."""
        (self.record / "manifest").write_text(f"format 1\nserial {serial}\n")
        (self.record / "nodes").write_text("".join(f"{number} db{number}:8001\n" for number in ids))
        (self.record / "id").write_text("1\n")

    def backdate_bundle(self, seconds):
        os.utime(self.record / "manifest", (time.time() - seconds,) * 2)
