# SPDX-License-Identifier: Apache-2.0
"""Runs programs at a pseudo-terminal."""

import contextlib
import os
import pty
import select
import subprocess
import termios

import kraft


class Terminal:
    """A context manager. The program is killed at the end."""

    def __init__(self, *command, typed="", size=(0, 0), **options):
        self.fd, theirs = pty.openpty()
        termios.tcsetwinsize(theirs, size)
        self.shown = b""
        self.type(typed)
        self.process = subprocess.Popen(command, stdin=theirs, stdout=theirs, stderr=theirs, **options)
        os.close(theirs)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        os.close(self.fd)

    def type(self, text):
        os.write(self.fd, text.encode())

    def text(self):
        with contextlib.suppress(OSError):  # the end of a terminal's output
            while select.select([self.fd], [], [], 0)[0] and (more := os.read(self.fd, 65536)):
                self.shown += more
        return self.shown.decode(errors="surrogateescape")

    def expect(self, text):
        kraft.wait_for(f"{text!r} at the terminal", lambda: text in self.text(), 60)

    def finish(self):
        kraft.wait_for("the command's end", lambda: self.text() is not None and self.process.poll() is not None, 60)
        return self.process.returncode, self.text()


def at_terminal(node, typed, *args):
    """Returns the exit status of kraft-admin and what it wrote to the terminal."""
    with Terminal(kraft.tool("kraft-admin"), *args, "-b", node.address, typed=typed) as terminal:
        return terminal.finish()
