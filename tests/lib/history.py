# SPDX-License-Identifier: Apache-2.0
"""A history of what clients asked and were told, and what was done to the cluster meanwhile: JSON lines; and its judge.

Each operation has two lines with its number: `invoke`, and `ok` (answered), `fail` (surely not carried out) or `info` (nobody knows).
tests/cluster/failover/linearizability, a small Go program, says whether some order of the operations explains all answers.
"""
import fcntl
import json
import os
import shutil
import subprocess
import threading
import time

import kraft

SOURCE = os.path.join(kraft.TOP, 'tests', 'cluster', 'failover', 'linearizability')


class History:
    """The file, written by many threads; the instant is taken under the lock, so lines are in order of time."""

    def __init__(self, path):
        self.path, self.lock, self.next = path, threading.Lock(), 0
        self.file = open(path, 'w', encoding='utf-8')
        self.start = time.monotonic_ns()
        self.counts = {}  # (f, outcome) -> how often

    def write(self, **line):
        with self.lock:
            if not self.file.closed:
                line['time'] = time.monotonic_ns() - self.start
                self.file.write(json.dumps(line) + '\n')

    def invoke(self, process, f, key, since=None, **value):
        """Number of a new operation. `since`: an earlier instant of History.now from which on it may have had its effect."""
        with self.lock:
            self.next += 1
            op = self.next
            now = time.monotonic_ns() - self.start
            if not self.file.closed:
                self.file.write(json.dumps({'op': op, 'process': process, 'type': 'invoke', 'f': f, 'key': key, 'time': now if since is None else since,
                                            'value': value}) + '\n')
        return op

    def now(self):
        return time.monotonic_ns() - self.start

    def complete(self, process, op, f, key, kind, repeats=False, **value):
        with self.lock:
            what = (f, value.get('outcome', kind))
            self.counts[what] = self.counts.get(what, 0) + 1
        line = {'op': op, 'process': process, 'type': kind, 'f': f, 'key': key, 'value': value}
        if repeats:
            line['repeats'] = True
        self.write(**line)

    def remark(self, process, f, value):
        self.write(process=process, type='info', f=f, text=value)

    def close(self):
        with self.lock:
            self.file.close()


def go(*args, **options):
    """Runs the go command in the folder of the program; AssertionError says what is missing."""
    command = shutil.which('go')
    assert command, 'the linearizability checker needs the go command: run deploy/setup.sh test, or install Go 1.19 or newer'
    return subprocess.run([command, *args], cwd=SOURCE, capture_output=True, text=True, timeout=300, env={**os.environ, 'GOFLAGS': '-mod=readonly -buildvcs=false'}, **options)


def program():
    """The built checker."""
    path = os.path.join(kraft.BUILD, 'linearizability')
    newest = max(os.path.getmtime(os.path.join(SOURCE, n)) for n in os.listdir(SOURCE))
    with open(path + '.lock', 'w') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(path) or os.path.getmtime(path) < newest:
            done = go('build', '-o', path, '.')
            assert done.returncode == 0, ('the linearizability checker cannot be built; its one dependency comes from the Go module proxy: is that reachable, '
                                          f'or its module cache filled?\n{done.stdout}{done.stderr}')
            os.utime(path)
    return path


def judge(path, limit='20s'):
    """(topics that are not linearizable, that could not be decided in time, all of them, what the checker printed)."""
    done = subprocess.run([program(), '-limit', limit, path], capture_output=True, text=True)
    assert done.returncode in (0, 1, 3), done.stderr
    end = dict(word.split('=') for word in done.stdout.splitlines()[-1].split())
    return int(end['illegal']), int(end['undecided']), int(end['topics']), done.stdout
