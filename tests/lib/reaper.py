# SPDX-License-Identifier: Apache-2.0
"""Kills whatever a process leaves behind, however that process ends.

The reaper is the process's parent and a child subreaper (prctl(2)), so it inherits every orphan, daemons included.
As a program, `reaper.py COMMAND...` runs a command in this way and exits with its status."""
import contextlib
import ctypes
import os
import signal
import sys
import time
from pathlib import Path

PR_SET_CHILD_SUBREAPER = 36
FORWARDED = {signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM}
KILL_SECONDS = 30  # a process that waits for a hung disk cannot be killed


def children():
    found = []
    for path in Path('/proc').glob('[0-9]*'):
        with contextlib.suppress(OSError, IndexError):  # the process has just ended
            if int((path / 'stat').read_bytes().rpartition(b')')[2].split()[1]) == os.getpid():
                found.append(int(path.name))
    return found


def collect():
    """The wait statuses of the children that have ended, by pid."""
    ended = {}
    with contextlib.suppress(ChildProcessError):
        while (child := os.waitpid(-1, os.WNOHANG))[0]:
            ended[child[0]] = child[1]
    return ended


def wait_for(pid):
    """Returns the child's exit status as a shell would. A signal from the terminal has reached the child already."""
    while pid not in (ended := collect()):
        received = signal.sigwaitinfo({signal.SIGCHLD, *FORWARDED})
        if received.si_signo in FORWARDED and received.si_code <= 0:  # sent by a process
            os.kill(pid, received.si_signo)
    code = os.waitstatus_to_exitcode(ended[pid])
    return code if code >= 0 else 128 - code


def kill_orphans():
    """The children of each killed process become the reaper's, and are killed in the next round."""
    end = time.monotonic() + KILL_SECONDS
    while orphans := children():
        if time.monotonic() > end:
            print(f'tests: the processes {orphans} cannot be killed', file=sys.stderr)
            return
        for pid in orphans:
            with contextlib.suppress(PermissionError):
                os.kill(pid, signal.SIGKILL)
        time.sleep(0.01)
        collect()


def fork():
    """Returns in a child, while the caller's process becomes its reaper. Call it before any thread starts."""
    if ctypes.CDLL(None, use_errno=True).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
        raise OSError(ctypes.get_errno(), 'cannot become a child subreaper')
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGCHLD, *FORWARDED})
    pid = os.fork()
    if pid == 0:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        return
    status = wait_for(pid)
    kill_orphans()
    os._exit(status)


if __name__ == '__main__':
    fork()
    for number in signal.SIGPIPE, signal.SIGXFSZ:  # Python ignores them, and the command would inherit that
        signal.signal(number, signal.SIG_DFL)
    os.execvp(sys.argv[1], sys.argv[1:])
