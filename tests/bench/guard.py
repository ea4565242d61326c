#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Guards the cost of a small produce request: system calls, syncs and instructions, which no other load on the machine changes.

Usage: tests/bench/guard.py [--build DIR]

Exits with 1 where a limit is passed. All requests have 1 KiB. System calls are those of the thread that serves clients, counted
by strace. Instructions are those of the whole process under callgrind, the difference of a long and a short run. Their limit
holds for the compiler that it was measured with; with another one the number is only shown.

How many requests share a sync depends on the disk and the scheduler. So a node on default settings gets one request at a time,
and each must cost one sync. An unsynced node shows what requests share: it gets 5 and 64 in flight, and its page faults count too.
"""
import argparse
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import brokers  # noqa: E402

# A turn of the loop makes four calls (poll, receive, write, send) for all requests that it finds.
CALLS_MAX = {5: 0.81, 64: 0.08}
# Calls between threads have their own limit, because their number depends on the disk and the scheduler. The loop wakes the
# write-behind thread at most every 256 requests, with up to three calls, and not at all while that thread is busy.
THREAD_CALLS, THREAD_CALLS_MAX = ('futex', 'sched_yield'), 0.05
# A synced request has one turn that appends it (poll, receive, write) and one that answers it (poll, read of the wake-up, send).
SYNCED_CALLS_MAX = 6.5
SYNC_CALLS, SYNCS_MIN, SYNCS_MAX = ('fsync', 'fdatasync'), 1, 1.05  # of the journal; the rest is for freeing it
INSTRUCTIONS, SYNCED_INSTRUCTIONS, INSTRUCTIONS_COMPILER = 4650, 24000, 'gcc 12'
INSTRUCTIONS_MARGIN = 1.10
FAULTS_MAX = 80  # the index in memory grows by a page every 0.8 MB of such requests


class Guarded(brokers.Kraft):
    """The peer "kraft" or "unsynced", under another program where `wrap` names one."""

    def __init__(self, opts, work, peer, wrap=()):
        super().__init__(opts, work)
        self.settings |= brokers.sync_settings(opts, peer)
        self.wrap = list(wrap)

    def command(self):
        return self.wrap + super().command()

    def threads(self, name):
        tasks = Path(f'/proc/{self.process.pid}/task').iterdir()
        if found := [task.name for task in tasks if (task / 'comm').read_text().strip() == name]:
            return found
        raise SystemExit(f'no thread {name}')


def load(opts, peer, depth, requests):
    out = subprocess.run([os.path.join(opts.build, 'tests', 'bench', 'load'), 'produce', '--port', str(peer.port), '--topic', 'guard', '--create',
                          '--check', '--batch-bytes', '1024', '--record-bytes', '1024', '--window', str(depth), '--requests', str(requests)],
                         capture_output=True, text=True)
    if out.returncode != 0:
        raise SystemExit(f'load failed: {out.stdout}{out.stderr}')
    return json.loads(out.stdout)


def trace(opts, peer, depth, requests, work, threads):
    """How often these threads make each system call, for one request."""
    path = os.path.join(work, 'strace')
    tracer = subprocess.Popen(['strace', '-c', '-o', path, '-p', ','.join(threads)], stderr=subprocess.DEVNULL)
    for _ in range(500):  # until it is attached
        with open(f'/proc/{peer.process.pid}/task/{threads[-1]}/status') as f:
            if 'TracerPid:\t0\n' not in f.read():
                break
        time.sleep(0.01)
    load(opts, peer, depth, requests)
    tracer.send_signal(signal.SIGINT)
    tracer.wait(30)
    counts = {}
    with open(path) as f:
        for line in f:
            m = re.match(r'\s*[\d.]+\s+[\d.]+\s+\d+\s+(\d+)\s+(?:\d+\s+)?(\w+)$', line)
            if m and m[2] != 'total':
                counts[m[2]] = int(m[1]) / requests
    return counts


def calls(opts, peer, depth, requests, work):
    """System calls a request of the thread that serves clients: those between threads, all others, and the most frequent."""
    counts = trace(opts, peer, depth, requests, work, peer.threads('data-0'))
    most = ', '.join(f'{n} {c:.3f}' for n, c in sorted(counts.items(), key=lambda x: -x[1])[:4])
    between = sum(counts.pop(name, 0) for name in THREAD_CALLS)
    return between, sum(counts.values()), most


def syncs(opts: argparse.Namespace, peer: Guarded, requests: int, work: str) -> float:
    """The journal's syncs for a lone request. Other threads sync by the clock."""
    counts = trace(opts, peer, 1, requests, work, peer.threads('journal'))
    return sum(counts.get(name, 0) for name in SYNC_CALLS)


def instructions(opts, work, name, depth, requests):
    """Instructions of a process that starts, serves so many requests and ends."""
    path = os.path.join(work, 'callgrind')
    peer = Guarded(opts, work, name, ['valgrind', '--tool=callgrind', f'--callgrind-out-file={path}'])
    peer.start()
    load(opts, peer, depth, requests)
    peer.stop()
    with open(path) as f:
        return int(re.search(r'^(?:summary|totals): (\d+)', f.read(), re.M)[1])


def compiler(build):
    """Name and major version of the compiler that made the build."""
    with open(os.path.join(build, 'compile_commands.json')) as f:
        words = json.load(f)[0]['command'].split()
    line = subprocess.check_output([words[words[0] == 'ccache'], '--version'], text=True).splitlines()[0]
    version = re.findall(r'(\d+)\.\d+', line)[-1]
    return f'{"clang" if "clang" in line else "gcc"} {version}'


def main():
    args = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    args.add_argument('--build', default=os.path.join(brokers.TOP, 'build'), help='build directory')
    opts = args.parse_args()
    opts.build = os.path.abspath(opts.build)
    bad = 0

    def judge(what, value, limit, note='', form='.3f', least=0):
        nonlocal bad
        passed = least <= value <= limit
        bad += not passed
        print(f'{"ok  " if passed else "FAIL"} {what}: {value:{form}} ({f"{least} to" if least else "at most"} {limit:{form}}) {note}', flush=True)

    work = tempfile.mkdtemp(prefix='kraft-guard-')
    try:
        if shutil.which('strace'):
            peer = Guarded(opts, work, 'kraft')
            peer.start()
            try:
                load(opts, peer, 1, 500)
                _, value, most = calls(opts, peer, 1, 2000, work)
                judge('system calls a synced request, alone', value, SYNCED_CALLS_MAX, most)
                judge('syncs a synced request, alone', syncs(opts, peer, 2000, work), SYNCS_MAX, least=SYNCS_MIN)
            finally:
                peer.stop()
            peer = Guarded(opts, work, 'unsynced')
            peer.start()
            try:
                for depth, limit in CALLS_MAX.items():
                    load(opts, peer, depth, 2000)
                    between, value, most = calls(opts, peer, depth, 20000, work)
                    judge(f'system calls an unsynced request, {depth} in flight', value, limit, most)
                    judge(f'calls between threads an unsynced request, {depth} in flight', between, THREAD_CALLS_MAX)
                before = peer.faults()
                load(opts, peer, 64, 100000)
                judge('page faults in 100,000 unsynced requests', peer.faults() - before, FAULTS_MAX, form='d')
            finally:
                peer.stop()
        else:
            print('skip system calls: strace is not installed')
        if shutil.which('valgrind'):
            name = compiler(opts.build)
            for what, peer, depth, few, many, usual in (('a synced request, alone', 'kraft', 1, 1000, 5000, SYNCED_INSTRUCTIONS),
                                                        ('an unsynced request, 64 in flight', 'unsynced', 64, 10000, 50000, INSTRUCTIONS)):
                value = (instructions(opts, work, peer, depth, many) - instructions(opts, work, peer, depth, few)) / (many - few)
                if name == INSTRUCTIONS_COMPILER:
                    judge(f'instructions {what}', value, usual * INSTRUCTIONS_MARGIN, name, '.0f')
                else:
                    print(f'info instructions {what}: {value:.0f} with {name}; {usual} with {INSTRUCTIONS_COMPILER}')
        else:
            print('skip instructions: valgrind is not installed')
    finally:
        shutil.rmtree(work, ignore_errors=True)
    return bad > 0


if __name__ == '__main__':
    sys.exit(main())
