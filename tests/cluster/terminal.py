"""A shell in a terminal of its own, as a person uses it."""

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


def take_terminal():
    """In the shell's process, before it begins. What a script starts in the background ignores Ctrl-C, and what nohup starts the end of a
    terminal: both would hand that down."""
    fcntl.ioctl(0, termios.TIOCSCTTY, 0)
    for number in (signal.SIGINT, signal.SIGQUIT, signal.SIGHUP):
        signal.signal(number, signal.SIG_DFL)


class Terminal:
    """An interactive bash. `environment` is added to that of the test."""

    def __init__(self, folder, environment):
        self.text = b""
        path = os.path.dirname(os.path.abspath(RAFTD)) + ":" + os.environ["PATH"]
        self.file, theirs = pty.openpty()
        fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("HHHH", 24, 200, 0, 0))
        self.shell = subprocess.Popen(["bash", "--norc", "--noprofile", "-i"], cwd=folder, stdin=theirs, stdout=theirs, stderr=theirs,
                                      env={**os.environ, "PATH": path, "TERM": "xterm", "LESS": "", "PS1": PROMPT, **environment},
                                      start_new_session=True, preexec_fn=take_terminal)
        os.close(theirs)
        self.wait(PROMPT)

    def read(self):
        """Reads the pending output. There is none once all processes have closed the terminal."""
        while self.file is not None and select.select([self.file], [], [], 0)[0]:
            try:
                self.text += os.read(self.file, 65536)
            except OSError:
                break
        return re.sub(r"\x1b\[?[0-9;?]*[A-Za-z=>]", "", self.text.decode(errors="replace"))

    def wait(self, *words):
        """Waits for one of the words and returns it. Discards the output before it."""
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
