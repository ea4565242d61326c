# SPDX-License-Identifier: Apache-2.0
"""What syncing every write costs. Six connections keep five requests in flight each, with batches of 1 KiB and acks=all.

U1   three nodes, 120 partitions, 20 batches a request: the synced rate over the unsynced one
U1b  the same with 1,200 partitions and 100 batches a request
U2   three nodes, 120 partitions, 2,000 batches a second: the synced p50 over the unsynced p50 plus one bare sync
U2b  the same with 1,200 partitions
U3   one node, 1,200 partitions: the rates with and without syncs. Kafka is warmed up first
U4   three nodes, synced batches of 1 MiB

Both topics are on the same nodes and take turns, --pairs times. Each run begins with nothing left to write.
"""
import contextlib
import os
import signal
import statistics
import time

from brokers import SYNCED_TOPIC, UNSYNCED_TOPIC
from rows_sustained import MIB, create_topic

ROWS = ['U1', 'U1b', 'U2', 'U2b', 'U3', 'U4']
FIGURES = [('batches_per_s', 'synced batches/s', 1), ('unsynced_batches_per_s', 'unsynced batches/s', 1),
           ('over_unsynced', 'over the unsynced rate', 1), ('cpu_us_per_batch', 'CPU us/batch', -1),
           ('us_p50_unsynced', 'unsynced p50 us', -1), ('us_sync', 'bare sync us', -1),
           ('p50_over_least', 'p50 over unsynced p50 plus a sync', -1)]
LIMITS = [('U1b', 'over_unsynced', 'U1b over the unsynced rate', 0.55),
          ('U2', 'p50_over_least', 'U2 p50 over unsynced p50 plus a sync', 2),
          ('U2b', 'p50_over_least', 'U2b p50 over unsynced p50 plus a sync', 2)]
TOPICS = {'synced': SYNCED_TOPIC, 'unsynced': UNSYNCED_TOPIC}
PER_REQUEST = {120: 20, 1200: 100}
PACED_BATCHES_PER_S = 2000
KAFKA_WARM_UP_S = 60


def send(bench, peer, topic, partitions, *options):
    per_request = PER_REQUEST[partitions]
    os.sync()
    result = bench.timed(peer, 'produce', '--topic', topic, '--acks', -1, '--partitions', partitions, '--per-request', per_request,
                         '--batch-bytes', 1024, '--record-bytes', 200, '--conns', 6, '--window', 5, *options)
    return result | {'batches_per_s': result['requests_per_s'] * per_request,
                     'cpu_us_per_batch': result['cpu_us_per_request'] / per_request}


def in_turns(bench, peer, partitions, *options):
    """Yields the synced and the unsynced result of each pair."""
    for topic in TOPICS:
        send(bench, peer, topic, partitions, '--create', '--seconds', 3)
    for pair in range(bench.opts.pairs):
        results = {topic: send(bench, peer, topic, partitions, *options, '--seconds', 4 if bench.opts.short else 10)
                   for topic in sorted(TOPICS, reverse=pair % 2 == 1)}
        yield results['synced'], results['unsynced']


def record_rates(bench, row, peer, synced, unsynced):
    bench.record(row, peer, {key: synced[key] for key in ('batches_per_s', 'cpu_us_per_batch', 'us_p99')} | {
        'unsynced_batches_per_s': unsynced['batches_per_s'], 'over_unsynced': synced['batches_per_s'] / unsynced['batches_per_s']})


def bare_sync_us(directory):
    """The median time to overwrite a page of a file and sync it."""
    path, times = os.path.join(directory, 'bare-sync'), []
    with open(path, 'wb', buffering=0) as f:
        for _ in range(201):
            begun = time.monotonic()
            os.pwrite(f.fileno(), bytes(4096), 0)
            os.fdatasync(f.fileno())
            times.append(time.monotonic() - begun)
    os.unlink(path)
    return 1e6 * statistics.median(times)


def record_latencies(bench, row, trio, synced, unsynced):
    sync = bare_sync_us(bench.work)
    bench.record(row, trio, {'us_p50': synced['us_p50'], 'us_p99': synced['us_p99'], 'us_p50_unsynced': unsynced['us_p50'],
                             'us_sync': sync, 'p50_over_least': synced['us_p50'] / (unsynced['us_p50'] + sync)})


def replicated(bench, row, names):
    partitions = 1200 if row.endswith('b') else 120
    is_paced = row.startswith('U2')
    options = ['--rate', PACED_BATCHES_PER_S // PER_REQUEST[partitions]] if is_paced else []
    with contextlib.ExitStack() as stack:
        turns = []
        for name in names:
            trio = stack.enter_context(bench.trio(name))
            for topic, configs in TOPICS.items():
                trio.create_topic(topic, partitions, [1, 2, 3], configs)
            turns.append((trio, in_turns(bench, trio, partitions, *options)))
        for trio, pairs in bench.in_turns(turns):
            (record_latencies if is_paced else record_rates)(bench, row, trio, *next(pairs))


def one_node(bench, names):
    """The peers run side by side, so that they can take turns although Kafka has to stay warm."""
    with contextlib.ExitStack() as stack:
        turns = []
        for name in names:
            node = bench.single(name)
            stack.callback(node.stop, signal.SIGKILL)
            node.start()
            for topic, configs in TOPICS.items():
                create_topic(node, topic, 1200, configs)
            if name == 'kafka':
                send(bench, node, 'unsynced', 1200, '--create', '--seconds', KAFKA_WARM_UP_S)
            turns.append((node, in_turns(bench, node, 1200)))
        for _ in range(bench.opts.pairs):
            for node, pairs in turns:
                record_rates(bench, 'U3', node, *next(pairs))


def large_batches(bench, name):
    shape = ['produce', '--topic', 'large', '--acks', -1, '--partitions', 4, '--batch-bytes', MIB]
    with bench.trio(name) as trio:
        trio.create_topic('large', 4, [1, 2, 3], TOPICS['synced'])
        bench.load(trio, *shape, '--create', '--requests', 8)
        bench.prime(1500 * MIB)
        os.sync()
        bench.record('U4', trio, bench.timed(trio, *shape, '--requests', 500))


def run(bench, rows):
    names = [name for name in bench.opts.peers if name != 'null']
    for row in rows:
        if row == 'U3':
            one_node(bench, names)
        elif row == 'U4':
            for name in bench.in_turns(names):
                large_batches(bench, name)
        else:
            replicated(bench, row, names)
