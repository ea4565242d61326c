# SPDX-License-Identifier: Apache-2.0
"""Rows about writes that last long enough to reach the disk. W1 to W3 run once, whatever --pairs says.

W1  three nodes, acks=all, unsynced: the p99 of 500 requests of 1 KiB a second to 12 partitions beside a bulk writer, over its p99
    alone. The bulk writer sends 21 MB/s in batches of 256 KiB to 12 partitions for 3 minutes, with rolls and retention
W2  the same with flush.messages=1 and 24 partitions for the small stream. The bulk writer's topic has the peer's default
W3  one node: two minutes of 1 MiB batches to 4 partitions, with retention, over plain sequential writes to that disk.
    Both figures include the final sync
W4  three nodes, acks=all: 6 GiB (--short: 1.5) in 1 MiB batches to 4 partitions, with the final sync. Over the lower of two limits,
    which are measured before each run: a third of the disk's rate for direct writes, and three null brokers' burst into the page cache
"""
import concurrent.futures
import mmap
import os
import signal
import struct
import time
from typing import Any

from brokers import SYNCED_TOPIC, UNSYNCED_TOPIC, kraft, wire
from rows_replication import large_batches

MIB = 1 << 20
ROWS = ['W1', 'W2', 'W3', 'W4']
FIGURES = [('us_p99_alone', 'p99 alone us', -1), ('p99_over_alone', 'p99 over p99 alone', -1),
           ('bulk_achieved', "share of the bulk writer's rate", 1), ('plain_gb_per_s', 'plain writes GB/s', 1),
           ('over_plain', 'over plain writes', 1), ('disk_gb_per_s', "a third of the disk's GB/s", 1),
           ('null_gb_per_s', "null brokers' GB/s", 1), ('over_limit', 'over the lower of disk and null', 1)]
LIMITS = [('W1', 'p99_over_alone', 'W1 p99 over p99 alone', 5), ('W2', 'p99_over_alone', 'W2 p99 over p99 alone', 10),
          ('W3', 'time_over_plain', 'W3 time per byte over plain writes', 1 / 0.8),
          ('W4', 'time_over_limit', 'W4 time per byte over the slower of disk and null', 1 / 0.8)]
RETENTION = {'log.retention.check.interval.ms': 1000}
STREAMS = {'W1': (12, UNSYNCED_TOPIC, UNSYNCED_TOPIC), 'W2': (24, SYNCED_TOPIC, {})}  # the small one's partitions and configs; the bulk's
PLAIN_FILE_BYTES = 1024 * MIB  # as large as a segment
PLAIN_FILES_KEPT = 6           # as many as retention keeps in W3, on average


def stream(bench, trio, topic, partitions, batch_bytes, rate):
    """Writes to every partition once, and returns a function that runs the stream for some seconds."""
    shape = ['produce', '--topic', topic, '--acks', -1, '--partitions', partitions, '--batch-bytes', batch_bytes,
             '--window', 1000]
    bench.load(trio, *shape, '--create', '--requests', 2 * partitions)
    return lambda seconds: bench.load(trio, *shape, '--rate', rate, '--seconds', seconds)


def beside_bulk(bench, name, row):
    seconds, segment_bytes = (30, 16 * MIB) if bench.opts.short else (180, 64 * MIB)
    partitions, configs, bulk_configs = STREAMS[row]
    with bench.trio(name, RETENTION) as trio, concurrent.futures.ThreadPoolExecutor() as pool:
        trio.create_topic('small', partitions, [1, 2, 3], configs)
        trio.create_topic('bulk', 12, [1, 2, 3], bulk_configs | {'segment.bytes': segment_bytes, 'retention.bytes': segment_bytes})
        small, bulk = stream(bench, trio, 'small', partitions, 1024, 500), stream(bench, trio, 'bulk', 12, MIB // 4, 80)
        os.sync()
        alone = small(max(seconds // 12, 6))
        writer = pool.submit(bulk, seconds)
        result = small(seconds)
        bench.record(row, trio, result | {'us_p99_alone': alone['us_p99'], 'bulk_achieved': writer.result()['achieved'],
                                          'p99_over_alone': result['us_p99'] / alone['us_p99']})


def delete_written(path):
    with open(path, 'rb') as f:
        os.fdatasync(f.fileno())  # or what is deleted would count without having been written
    os.unlink(path)


def plain_writes(directory, seconds):
    """GB/s of buffered 1 MiB writes to one file after another. Another thread deletes the oldest, as retention does."""
    block, paths, deletions, written = os.urandom(MIB), [], [], 0
    os.sync()
    begun = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(1) as deleter:
        while time.monotonic() < begun + seconds:
            paths.append(os.path.join(directory, f'plain-{written}'))
            with open(paths[-1], 'wb', buffering=0) as f:
                while f.tell() < PLAIN_FILE_BYTES and time.monotonic() < begun + seconds:
                    written += f.write(block)
            if len(paths) > PLAIN_FILES_KEPT:
                deletions.append(deleter.submit(delete_written, paths.pop(0)))
            if len(deletions) > PLAIN_FILES_KEPT:
                deletions.pop(0).result()
        os.sync()
        took = time.monotonic() - begun
    for path in paths:
        os.unlink(path)
    return written / took / 1e9


def create_topic(node, topic, partitions, configs):
    settings = wire.array([wire.string(k) + wire.string(str(v)) for k, v in configs.items()])
    layout = wire.string(topic) + struct.pack('>ih', partitions, 1) + wire.array([]) + settings
    with wire.Client(node.port, timeout=60) as client:
        client.call(wire.CREATE_TOPICS, 4, wire.array([layout]) + struct.pack('>ib', 60000, 0))
        kraft.wait_for(f'leader of {topic}', lambda: client.list_offset(topic, -1)[0] == 0, 60, step=0.05)


def sustained_produce(bench, name, seconds):
    """GB/s that one node has put on the disk."""
    node = bench.single(name)
    node.settings |= RETENTION
    shape = ['produce', '--topic', 'bulk', '--partitions', 4, '--batch-bytes', MIB]
    try:
        node.start()
        create_topic(node, 'bulk', 4, {'retention.bytes': PLAIN_FILE_BYTES})
        bench.load(node, *shape, '--create', '--requests', 4)
        os.sync()
        begun = time.monotonic()
        result = bench.timed(node, *shape, '--seconds', seconds)
        os.sync()
        return node, result | {'gb_per_s': result['bytes'] / (time.monotonic() - begun) / 1e9}
    finally:
        node.stop(signal.SIGKILL)


def against_plain_writes(bench, names):
    seconds = 20 if bench.opts.short else 120
    plain = plain_writes(bench.work, max(seconds // 2, 20))
    for name in names:
        node, result = sustained_produce(bench, name, seconds)
        share = result['gb_per_s'] / plain
        bench.record('W3', node, result | {'plain_gb_per_s': plain, 'over_plain': share, 'time_over_plain': 1 / share})


def direct_writes(directory: str, mebibytes: int) -> float:
    """GB/s of each of three writers that bypass the page cache."""
    def write(path: str) -> None:
        with mmap.mmap(-1, 8 * MIB) as block, open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_DIRECT, 0o600), 'wb', buffering=0) as f:
            block.write(os.urandom(MIB) * 8)
            while f.tell() < mebibytes * MIB:
                f.write(block)
            os.fdatasync(f.fileno())

    paths = [os.path.join(directory, f'direct-{number}') for number in range(3)]
    os.sync()
    begun = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(len(paths)) as pool:
        list(pool.map(write, paths))
    took = time.monotonic() - begun
    for path in paths:
        os.unlink(path)
    return mebibytes * MIB / took / 1e9


def against_limits(bench: Any, name: str, mebibytes: int) -> None:
    with bench.trio('null') as trio:
        null = large_batches(bench, trio)['gb_per_s']
    disk = direct_writes(bench.work, mebibytes)
    shape = ['produce', '--topic', 'bulk', '--acks', -1, '--partitions', 4, '--batch-bytes', MIB, '--window', 5]
    with bench.trio(name) as trio:
        trio.create_topic('bulk', 4, [1, 2, 3])
        bench.load(trio, *shape, '--create', '--requests', 4)
        os.sync()
        begun = time.monotonic()
        result = bench.timed(trio, *shape, '--check', '--requests', mebibytes)
        os.sync()
        rate = result['bytes'] / (time.monotonic() - begun) / 1e9
    bench.record('W4', trio, {'gb_per_s': rate, 'cpu_s_per_gb': result['cpu_s_per_gb'], 'disk_gb_per_s': disk, 'null_gb_per_s': null,
                              'over_limit': rate / min(disk, null), 'time_over_limit': min(disk, null) / rate})


def run(bench, rows):
    names = [name for name in bench.opts.peers if name != 'null']
    for row in rows:
        if row == 'W3':
            against_plain_writes(bench, names)
        elif row == 'W4':
            for name in bench.in_turns(names):
                against_limits(bench, name, 1536 if bench.opts.short else 6144)
        else:
            for name in names:
                beside_bulk(bench, name, row)
