"""Drives an interactive shell in its own pseudo-terminal."""

import fcntl
import os
import pty
import re
import select
import signal
import struct
import subprocess
import termios

from harness import RAFTD, wait_for

CTRL_C, CTRL_Z = "\x03", "\x1a"
PROMPT = "ready> "


def set_up_child():
    """Runs in the child before exec. Sets the controlling terminal and resets signal handling, because the shell would inherit
    ignored signals: SIGINT and SIGQUIT if a script started the tests in the background, SIGHUP under nohup."""
    fcntl.ioctl(0, termios.TIOCSCTTY, 0)
    for number in (signal.SIGINT, signal.SIGQUIT, signal.SIGHUP):
        signal.signal(number, signal.SIG_DFL)


class Terminal:
    """An interactive bash. `environment` is added to the test's own environment."""

    def __init__(self, directory, environment):
        self.text = b""
        path = os.path.dirname(os.path.abspath(RAFTD)) + ":" + os.environ["PATH"]
        self.file, child_end = pty.openpty()
        fcntl.ioctl(child_end, termios.TIOCSWINSZ, struct.pack("HHHH", 24, 200, 0, 0))
        self.shell = subprocess.Popen(["bash", "--norc", "--noprofile", "-i"], cwd=directory, stdin=child_end, stdout=child_end, stderr=child_end,
                                      env={**os.environ, "PATH": path, "TERM": "xterm", "LESS": "", "PS1": PROMPT, **environment},
                                      start_new_session=True, preexec_fn=set_up_child)
        os.close(child_end)
        self.wait(PROMPT)

    def read(self):
        """Reads pending output. Returns all output since the last wait(), without escape sequences."""
        while self.file is not None and select.select([self.file], [], [], 0)[0]:
            try:
                self.text += os.read(self.file, 65536)
            except OSError:
                break
        return re.sub(r"\x1b\[?[0-9;?]*[A-Za-z=>]", "", self.text.decode(errors="replace"))

    def wait(self, *words):
        """Waits until the output contains one of the strings, and returns that string. Discards the output read so far."""
        def found():
            text = self.read()
            return next((word for word in words if word in text), None)
        word = wait_for(found, f"{words} in the terminal")
        self.text = b""
        return word

    def type(self, text):
        os.write(self.file, text.encode())

    def run(self, command):
        self.type(command + "\n")

    def close(self):
        """Closes the terminal, as closing its window does."""
        if self.file is not None:
            os.close(self.file)
            self.file = None
        try:
            self.shell.wait(timeout=5)
        except subprocess.TimeoutExpired:
            self.shell.send_signal(signal.SIGKILL)
            self.shell.wait()
