# SPDX-License-Identifier: Apache-2.0
"""Rows about backups. One node has a topic of 4 partitions with batches of 256 KiB, and the backup lies beside its data.

B1  backup create beside two consumers of the same topic: one that discards the records, and one that writes them to a synced file
B2  backup restore beside a producer that runs for as long
B3  backup restore of 1,200 small files from a mock of S3, with and without 100 ms for each request

B1 and B2 also report the command's peak memory, for the topic and for one of 256 MiB. A backup waits for its store, so try --work /dev/shm too.
"""
import json
import math
import os
import shutil
import subprocess
import time
from pathlib import Path

from brokers import HOST

ROWS = ['B1', 'B2', 'B3']
FIGURES = [('backup_mb_per_s', 'backup, MB/s', 1), ('consumer_mb_per_s', 'consumer, MB/s', 1), ('to_file_mb_per_s', 'consumer to a file, MB/s', 1),
           ('restore_mb_per_s', 'restore, MB/s', 1), ('producer_mb_per_s', 'producer, MB/s', 1),
           ('time_over_client', "time over the client's", -1), ('time_over_to_file', 'time over that of the consumer to a file', -1),
           ('peak_mib', 'peak MiB', -1), ('small_peak_mib', 'peak MiB for 256 MiB', -1), ('peak_growth', 'growth of the peak', -1),
           ('near_s', 'without a delay, s', -1), ('far_s', 'with the delay, s', -1), ('far_over_near', 'time over that without a delay', -1)]
LIMITS = [('B1', 'time_over_client', "B1 time over a consumer's", 2), ('B1', 'time_over_to_file', 'B1 time over that of a consumer to a file', 2),
          ('B2', 'time_over_client', "B2 time over a producer's", 2),
          ('B1', 'peak_growth', 'B1 growth of the peak memory', 1.1), ('B2', 'peak_growth', 'B2 growth of the peak memory', 1.1),
          ('B3', 'far_over_near', 'B3 time over that without a delay', 2)]
PARTITIONS, BATCH_BYTES = 4, 256 << 10
SMALL_BYTES = 256 << 20  # enough to fill every buffer of the commands


class Node:
    def __init__(self, bench, peer):
        self.bench, self.peer, self.location = bench, peer, Path(bench.work, 'backup')
        self.bytes = (512 if bench.opts.short else 2048) << 20
        for topic, size in ('large', self.bytes), ('small', SMALL_BYTES):
            bench.load(peer, 'produce', '--topic', topic, '--create', '--partitions', PARTITIONS, '--batch-bytes', BATCH_BYTES,
                       '--record-bytes', 1024, '--requests', size // BATCH_BYTES)

    def command(self, *args):
        return [self.peer.tool('kraft-admin'), *map(str, args), '-b', f'{HOST}:{self.peer.port}']

    def timed(self, *args, output=subprocess.DEVNULL):
        """Seconds and peak MiB of a command. It begins with no writes of earlier steps pending."""
        os.sync()
        begun = time.monotonic()
        process = subprocess.Popen(self.command(*args), stdout=output)
        _, process.returncode, usage = os.wait4(process.pid, 0)
        if process.returncode != 0:
            raise SystemExit(f'kraft-admin {args} failed')
        return time.monotonic() - begun, usage.ru_maxrss / 1024

    def client_rate(self, load, seconds, *args):
        """MB/s of kraft-admin bench."""
        os.sync()
        command = self.command('bench', load, '--rate', 'max', '--warmup', 0, '--duration', math.ceil(seconds), '--quiet', '-o', 'json', *args)
        return json.loads(subprocess.check_output(command))[load]['bytes_per_second'] / 1e6

    def back_up(self):
        shutil.rmtree(self.location, ignore_errors=True)
        self.bench.prime(self.bytes // 2)
        return [self.timed('backup', 'create', self.location, topic) for topic in ('large', 'small')]

    def consume_to_file(self):
        path = Path(self.bench.work, 'consumed')
        self.bench.prime(self.bytes // 2)
        with path.open('wb') as file:
            seconds, _ = self.timed('consume', 'large', '--from-beginning', '--exit-eof', output=file)
            begun = time.monotonic()
            os.fsync(file.fileno())
        seconds += time.monotonic() - begun
        path.unlink()
        return seconds

    def restore(self, topic):
        name = self.bench.new_topic()
        self.bench.prime(self.bytes // 2)
        result = self.timed('backup', 'restore', self.location, topic, '--as', name, '-c', 'retention.ms=-1')
        self.bench.drop_topic(self.peer, name)
        return result

    def record(self, row, key, large, small, client_rate, more):
        rate = self.bytes / 1e6 / large[0]
        self.bench.record(row, self.peer, more | {key: rate, 'time_over_client': client_rate / rate, 'peak_mib': large[1],
                                                  'small_peak_mib': small[1], 'peak_growth': large[1] / small[1]})


def measure(node, rows):
    large, small = node.back_up()
    if 'B1' in rows:
        rate, to_file = node.client_rate('consume', large[0], '--existing-topic', 'large'), node.consume_to_file()
        node.record('B1', 'backup_mb_per_s', large, small, rate,
                    {'consumer_mb_per_s': rate, 'to_file_mb_per_s': node.bytes / 1e6 / to_file, 'time_over_to_file': large[0] / to_file})
    if 'B2' in rows:
        large, small = node.restore('large'), node.restore('small')
        node.bench.prime(node.bytes // 2)
        rate = node.client_rate('produce', large[0], '--partitions', PARTITIONS)
        node.record('B2', 'restore_mb_per_s', large, small, rate, {'producer_mb_per_s': rate})


def small_files(bench, peer):
    """A day of hourly backups of 50 quiet partitions."""
    import s3_mock  # brokers.py has put tests/lib on the path
    from backups import in_bucket

    def admin(*args, text=None):
        begun = time.monotonic()
        subprocess.run([peer.tool('kraft-admin'), *map(str, args), '-b', f'{HOST}:{peer.port}'], input=text, text=True, check=True, capture_output=True)
        return time.monotonic() - begun

    def restore(delay):
        s3.delay, name = delay, bench.new_topic()
        seconds = admin('backup', 'restore', *location, 'quiet', '--at', 'newest', '--as', name, '-c', 'retention.ms=-1')
        bench.drop_topic(peer, name)
        return seconds
    with s3_mock.S3Mock() as s3:
        location = in_bucket(s3, Path(bench.work))
        admin('topics', 'create', 'quiet', '-p', 50)
        for _ in range(24):
            admin('produce', 'quiet', '-f', 'json', text=''.join(json.dumps({'key': str(i), 'value': 'v' * 100}) + '\n' for i in range(600)))
            admin('backup', 'create', *location, 'quiet')
        for _ in range(bench.opts.pairs):
            near, far = restore(0), restore(0.1)
            bench.record('B3', peer, {'near_s': near, 'far_s': far, 'far_over_near': far / near})


def run(bench, rows):
    peer = bench.single('kraft')
    try:
        peer.start()
        if 'B3' in rows:
            small_files(bench, peer)
        if 'B1' in rows or 'B2' in rows:
            node = Node(bench, peer)
            for _ in range(bench.opts.pairs):
                measure(node, rows)
    finally:
        peer.stop()
