# SPDX-License-Identifier: Apache-2.0
"""Compaction: the speed of one cleaner thread (K1), and produce latency while it runs (K2).

fill_keyed fills a partition with 16 KiB batches whose keys repeat twelve times on average. Once the log is on disk, the topic
is switched to cleanup.policy=compact, and the clock runs until the last closed segment has been replaced. Speeds count
the bytes of the segments, so with LZ4 compressed ones. K2 produces to another topic for as long as such a pass takes."""
import contextlib
import os
import signal
import subprocess
import time
from pathlib import Path

from brokers import kraft, wire
from warm_up import warm_up

MIB = 1 << 20
SHAPES = {'K1a': (1000, 'none'), 'K1b': (100, 'none'), 'K1c': (1000, 'lz4'), 'K2': (100, 'none')}  # value bytes, codec
ROWS = list(SHAPES)
FIGURES = [('us_p99_alone', 'p99 us without compaction', -1), ('p99_factor', 'p99 with / without compaction', -1)]
MARKS = [('K1a', 'gb_per_s', 'K1 1 KB values, GB/s', 10, None, 1, ''), ('K1b', 'gb_per_s', 'K1 100 B values, GB/s', 10, None, 1, ''),
         ('K1c', 'gb_per_s', 'K1 LZ4, GB/s', 5, None, 1, '')]
LIMITS = [('K2', 'p99_factor', 'K2 p99 with / without compaction', 1.3)]
UPDATES_PER_KEY = 12
OPEN_LOOP = ['--batch-bytes', 1024, '--record-bytes', 1024, '--window', 64, '--rate', 5000]


class DirtyLog:
    """A filled topic that is not compacted yet."""

    def __init__(self, bench, peer, row):
        value_bytes, codec = SHAPES[row]
        self.bench, self.peer, self.topic = bench, peer, bench.new_topic()
        self.folder = Path(peer.dir, 'data', f'{self.topic}-0')
        with wire.Client(peer.port) as c:
            c.create_topics([self.topic], configs=[('segment.ms', '600000')])
            kraft.wait_for('the leader', lambda: c.list_offset(self.topic, -1)[0] == 0)
            count = (512 if bench.opts.short else 2048) * MIB // (value_bytes + 25)
            subprocess.run([Path(bench.opts.build, 'tests', 'bench', 'fill_keyed'),
                            *map(str, (peer.port, self.topic, count, count // UPDATES_PER_KEY, value_bytes, codec))], check=True)
            segments = sorted(self.folder.glob('*.log'))
            assert c.produce(self.topic, wire.batch(time=int(time.time() * 1000) + 1200000))[0] == 0  # rolls the segment
        self.bytes = sum(s.stat().st_size for s in segments)
        self.last, self.inode = segments[-1], segments[-1].stat().st_ino
        for segment in segments:
            with open(segment) as f:
                os.fsync(f)

    def start(self):
        self.bench.prime(self.bytes // 10)
        subprocess.run(['cat', *self.folder.glob('*.log')], stdout=subprocess.DEVNULL, check=True)  # into the page cache
        with wire.Client(self.peer.port) as c:
            assert c.alter_config(2, self.topic, 'cleanup.policy', 'compact')[0] == 0

    def is_clean(self):
        with contextlib.suppress(FileNotFoundError):
            if self.last.stat().st_ino == self.inode:
                return False
        return not any(self.folder.glob('*.swap'))

    def wait(self):
        kraft.wait_for('the end of compaction', self.is_clean, 300, 0.004)

    def drop(self):
        left = sum(s.stat().st_size for s in self.folder.glob('*.log'))
        assert 0.07 < left / self.bytes < 0.11, f'{left} of {self.bytes} bytes are left'
        self.bench.drop_topic(self.peer, self.topic)
        kraft.wait_for('the removal', lambda: not any(self.folder.parent.glob(f'{self.topic}-0*')), 120)


def speed(bench, peer, row):
    log = DirtyLog(bench, peer, row)
    log.start()
    cpu, begun = peer.cpu(), time.monotonic()
    log.wait()
    seconds, cpu = time.monotonic() - begun, peer.cpu() - cpu
    log.drop()
    return {'seconds': seconds, 'gb_per_s': log.bytes / 1e9 / seconds, 'cpu_s_per_gb': cpu / (log.bytes / 1e9)}


def latency(bench, peer, seconds):
    log, topic = DirtyLog(bench, peer, 'K2'), bench.new_topic()
    bench.load(peer, 'produce', '--topic', topic, '--create', '--window', 64, '--requests', 30000)  # warms a JVM
    alone = bench.load(peer, 'produce', '--topic', topic, *OPEN_LOOP, '--seconds', 2)
    log.start()
    during = bench.load(peer, 'produce', '--topic', topic, *OPEN_LOOP, '--seconds', seconds)
    log.wait()
    bench.drop_topic(peer, topic)
    log.drop()
    return {'us_p99': during['us_p99'], 'us_p99_alone': alone['us_p99'], 'p99_factor': during['us_p99'] / alone['us_p99']}


def run(bench, rows):
    with contextlib.ExitStack() as running:
        peers, pass_seconds = [bench.single(name) for name in bench.opts.peers if name != 'null'], {}
        for peer in peers:
            running.callback(peer.stop, signal.SIGKILL)
            peer.settings |= {'log.cleaner.backoff.ms': 10} | ({'log.initial.task.delay.ms': 0} if peer.name == 'kafka' else {})
            peer.start()
            kraft.wait_for('a live broker', lambda: kraft.live_brokers(peer.port))
            if peer.name == 'kafka':
                warm_up(bench, peer, rows[0], lambda jvm=peer: speed(bench, jvm, rows[0])['cpu_s_per_gb'])
            pass_seconds[peer] = speed(bench, peer, 'K2')['seconds']
        for row in rows:
            for peer in bench.in_turns(peers):
                bench.record(row, peer, latency(bench, peer, pass_seconds[peer]) if row == 'K2' else speed(bench, peer, row))
