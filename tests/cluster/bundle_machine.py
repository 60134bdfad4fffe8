"""Lets a node find a bundle and the unit raftd, without systemd. Its mount namespace has an /etc and a cgroup of the test."""

import pathlib

ENTER = 'mount --bind "$0/cgroup" /proc/$$/cgroup && mount --bind "$0/etc" /etc && SYSTEMD_EXEC_PID=$$ exec "$@"'


class BundleMachine:
    """The files of a machine, in a new folder of `parent`. Several nodes may share it."""

    def __init__(self, parent):
        self.folder = pathlib.Path(parent) / "machine"
        (self.folder / "etc/raftd/bundle").mkdir(parents=True)
        (self.folder / "cgroup").write_text("0::/system.slice/raftd.service\n")
        self.within = ["unshare", "--mount", "sh", "-c", ENTER, str(self.folder)]  # Precedes the command of a node.

    def install_bundle(self):
        (self.folder / "etc/raftd/bundle/id").write_text("1\n")
