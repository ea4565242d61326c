# SPDX-License-Identifier: Apache-2.0
"""Rows about what one load costs another, on three nodes with acks=all. The small stream is 200 requests of 1 KiB a second.

I1  node 3 returns and copies 3 GB. The small stream's latency on 12 partitions that node 3 is in sync for, over that on 12
    partitions without it; and the rate of the same copy in an idle cluster
I2  the small stream's p99 beside a producer of gzip batches that unpack to 1 MB, 20 a second, over its p99 alone
I3  1,000 requests a second to a new topic of 100 partitions with flush.messages=1, and the same unsynced
I4  batches of 16 KiB as fast as it goes, with flush.messages=1 and unsynced
"""
import concurrent.futures
import gzip
import json
import os
import random
import time

from brokers import SYNCED_TOPIC, UNSYNCED_TOPIC, wire
from rows_sustained import MIB, stream

ROWS = ['I1', 'I2', 'I3', 'I4']
FIGURES = [('p50_over_others', "p50 over other partitions'", -1), ('p99_over_others', "p99 over other partitions'", -1),
           ('us_p50_alone', 'p50 alone us', -1), ('us_p99_alone', 'p99 alone us', -1), ('p99_over_alone', 'p99 over p99 alone', -1),
           ('us_max', 'longest us', -1), ('copy_gb_per_s', 'catch-up GB/s', 1), ('unsynced_gb_per_s', 'GB/s without syncs', 1)]
LIMITS = [('I1', 'p50_over_others', "I1 p50 over other partitions'", 3), ('I1', 'p99_over_others', "I1 p99 over other partitions'", 3),
          ('I2', 'p99_over_alone', 'I2 p99 over p99 alone', 3)]
ALL = [1, 2, 3]
GZIP = 1


def small_stream(bench, trio, topic, replicas):
    trio.create_topic(topic, 12, replicas)
    return stream(bench, trio, topic, 12, 1024, 200)


def fall_behind(bench, trio, topic, batches):
    """Node 3 misses the batches and starts again."""
    trio.create_topic(topic, 12, ALL)
    trio.nodes[2].end()
    bench.load(trio, 'produce', '--topic', topic, '--acks', -1, '--partitions', 12, '--batch-bytes', MIB // 4, '--requests', batches)
    os.sync()
    bench.prime(batches * MIB // 8)  # or the host's page faults would set the rate
    trio.nodes[2].launch()
    trio.nodes[2].wait_ready()


def catch_up(bench, name):
    batches = 3000 if bench.opts.short else 12000
    with bench.trio(name) as trio, concurrent.futures.ThreadPoolExecutor() as pool:
        shared, others = small_stream(bench, trio, 'shared', ALL), small_stream(bench, trio, 'others', [1, 2])
        fall_behind(bench, trio, 'first', batches)
        begun = time.monotonic()
        trio.wait_in_sync('first')
        took = time.monotonic() - begun
        bench.drop_topic(trio, 'first')
        fall_behind(bench, trio, 'second', batches)
        trio.wait_in_sync('shared')
        result, apart = pool.map(lambda run: run(0.8 * took), (shared, others))
        bench.record('I1', trio, {'us_p50': result['us_p50'], 'us_p99': result['us_p99'],
                                  'p50_over_others': result['us_p50'] / apart['us_p50'],
                                  'p99_over_others': result['us_p99'] / apart['us_p99'],
                                  'copy_gb_per_s': batches * MIB / 4 / took / 1e9})


def gzip_batch():
    chance = random.Random(1)
    values = [json.dumps([{'id': chance.randrange(10**9), 'status': chance.choice(('new', 'paid', 'sent'))} for _ in range(28)]).encode()
              for _ in range(1000)]
    return wire.batch(values, gzip.compress(b''.join(wire.record(i, v) for i, v in enumerate(values))), attributes=GZIP,
                      time=int(time.time() * 1000))


def beside_gzip(bench, name):
    seconds, batch = 5, gzip_batch()
    with bench.trio(name) as trio, concurrent.futures.ThreadPoolExecutor() as pool, wire.Client(trio.port, timeout=60) as client:
        small = small_stream(bench, trio, 'small', ALL)
        trio.create_topic('packed', 1, ALL)
        alone = small(seconds)
        beside, begun = pool.submit(small, seconds), time.monotonic()
        for sent in range(20 * seconds):
            time.sleep(max(0, begun + sent / 19.9 - time.monotonic()))  # out of step with the small stream
            if error := client.produce('packed', batch)[0]:
                raise SystemExit(f'{name}: the gzip batch got error {error}')
        result = beside.result()
        bench.record('I2', trio, result | {'us_p99_alone': alone['us_p99'], 'p99_over_alone': result['us_p99'] / alone['us_p99']})


def synced_and_not(bench, name, row):
    results = []
    with bench.trio(name) as trio:
        for topic, configs in ('synced', SYNCED_TOPIC), ('unsynced', UNSYNCED_TOPIC):
            os.sync()
            trio.create_topic(topic, 100, ALL, configs)
            time.sleep(1)  # about what a stock producer takes to start
            shape = ['--batch-bytes', 1024, '--rate', 1000, '--window', 1000] if row == 'I3' else ['--batch-bytes', 16384, '--window', 64]
            results.append(bench.load(trio, 'produce', '--topic', topic, '--acks', -1, '--partitions', 100, *shape, '--seconds', 4))
        synced, unsynced = results
        others = {'us_p50_alone': unsynced['us_p50'], 'us_p99_alone': unsynced['us_p99']} if row == 'I3' else {
            'unsynced_gb_per_s': unsynced['gb_per_s']}
        bench.record(row, trio, synced | others)


def run(bench, rows):
    for row in rows:
        for name in bench.in_turns([name for name in bench.opts.peers if name != 'null']):
            if row == 'I1':
                catch_up(bench, name)
            elif row == 'I2':
                beside_gzip(bench, name)
            else:
                synced_and_not(bench, name, row)
