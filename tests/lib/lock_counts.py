# SPDX-License-Identifier: Apache-2.0
"""Counts the mutexes that a node's data loops take, with the preloaded library tests/bench/lock_counter.c."""
import collections
import os
import struct
import subprocess

import kraft

LIBRARY = os.path.join(kraft.BUILD, 'tests', 'bench', 'lock_counter.so')
ROW = struct.Struct('=QQQ3q')
ROWS = 1 << 16

Lock = collections.namedtuple('Lock', 'count loops place')


class LockCounts:
    """Made before the node starts."""

    def __init__(self, node):
        self.node, self.path = node, node.config + '.locks'
        with open(self.path, 'wb') as f:
            f.truncate(ROWS * ROW.size)
        node.env = {**node.env, 'LD_PRELOAD': LIBRARY, 'LOCK_COUNTS': self.path}

    def data_loops(self):
        tasks, loops = f'/proc/{self.node.process.pid}/task', set()
        for task in os.listdir(tasks):
            with open(f'{tasks}/{task}/comm') as f:
                if f.read().startswith('data-'):
                    loops.add(int(task))
        return loops

    def read(self):
        loops = self.data_loops()
        with open(self.path, 'rb') as f:
            return {(thread, mutex): rest for thread, mutex, *rest in ROW.iter_unpack(f.read()) if thread in loops}

    def since(self, before, at_least):
        """The mutexes that data loops took since `before = read()`: how often, by how many loops, and where first.

        A loop's use of a mutex counts from `at_least` times on, which leaves out timers and growing indexes."""
        uses = collections.defaultdict(list)
        for key, (count, *callers) in self.read().items():
            if (more := count - before.get(key, [0])[0]) >= at_least:
                uses[key[1]].append((more, callers))
        return [Lock(sum(count for count, _ in rows), len(rows), rows[0][1]) for rows in uses.values()]

    def describe(self, lock):
        lines = subprocess.check_output(['addr2line', '-fise', self.node.program, *map(hex, lock.place)], text=True).splitlines()
        return ' < '.join(f'{name} ({source.split()[0]})' for name, source in zip(lines[::2], lines[1::2], strict=True) if name != 'mutex_lock')
