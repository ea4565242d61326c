# SPDX-License-Identifier: Apache-2.0
"""Kills whatever a process leaves behind, however that process ends.

A reaper is an ancestor of the process and a child subreaper (prctl(2)), so it inherits every orphan, daemons included.
There are two, one above the other, so that either can clean up when the other is killed.
As a program, `reaper.py COMMAND...` runs a command in this way and exits with its status."""
import contextlib
import ctypes
import os
import signal
import sys
import time
from pathlib import Path

PR_SET_PDEATHSIG, PR_SET_CHILD_SUBREAPER = 1, 36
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
    """Returns the child's exit status as a shell would."""
    while pid not in (ended := collect()):
        received = signal.sigwaitinfo({signal.SIGCHLD, *FORWARDED})
        is_from_keyboard = received.si_code > 0 and received.si_signo != signal.SIGHUP  # the child has got it too
        if received.si_signo in FORWARDED and not is_from_keyboard:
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


def prctl(option, value):
    if ctypes.CDLL(None, use_errno=True).prctl(option, int(value), 0, 0, 0) != 0:
        raise OSError(ctypes.get_errno(), f'prctl({option}) failed')


def become_reaper():
    """Returns only in a new child."""
    prctl(PR_SET_CHILD_SUBREAPER, 1)
    if pid := os.fork():
        status = wait_for(pid)
        kill_orphans()
        os._exit(status)


def fork():
    """Returns in a descendant of the caller's process, below two reapers. Call it before any thread starts."""
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGCHLD, *FORWARDED})
    become_reaper()
    prctl(PR_SET_PDEATHSIG, signal.SIGTERM)
    become_reaper()
    signal.pthread_sigmask(signal.SIG_SETMASK, mask)


if __name__ == '__main__':
    fork()
    for number in signal.SIGPIPE, signal.SIGXFSZ:  # Python ignores them, and the command would inherit that
        signal.signal(number, signal.SIG_DFL)
    os.execvp(sys.argv[1], sys.argv[1:])
