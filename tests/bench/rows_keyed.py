# SPDX-License-Identifier: Apache-2.0
"""Keyed records over many partitions: each request has 100 batches of 1 KiB. Run with --peers kraft,baseline.

Y1  three nodes, 3,000 replicated partitions, acks=all, as fast as it goes
Y2  the same at 10 MB/s
Y3  one node, 10,000 partitions at 10 MB/s, while each gets a sync point. --short halves the interval and the run
Y4  one node with 30,000 written partitions: an orderly stop, and their deletion until the files are gone
"""
import os
import signal
import struct
import time

from brokers import OWN_PEERS, kraft, wire
from rows_sustained import create_topic

ROWS = ['Y1', 'Y2', 'Y3', 'Y4']
FIGURES = [('cpu_us_per_batch', 'CPU us/batch', -1), ('stop_s', 'orderly stop s', -1),
           ('renamed_s', 'deletion until renamed s', -1), ('deletion_s', 'deletion s', -1)]

PER_REQUEST = 100
TOPIC_PARTITIONS = 1000
WAIT_SECONDS = 600


def keyed(bench, peer, topic, partitions, create=True):
    """Writes to every partition once, and returns a function that runs the load with further options."""
    shape = ['produce', '--topic', topic, '--acks', -1, '--partitions', partitions, '--per-request', PER_REQUEST,
             '--batch-bytes', 1024, '--record-bytes', 200]
    bench.load(peer, *shape, *(['--create'] if create else []), '--requests', partitions // PER_REQUEST)

    def measure(*options):
        before = peer.cpu()
        result = bench.load(peer, *shape, *options)
        return result | {'cpu_us_per_batch': 1e6 * (peer.cpu() - before) / result['requests'] / PER_REQUEST}
    return measure


def replicated(bench, name, *options):
    with bench.trio(name) as trio:
        trio.create_topic('keyed', 3000, [1, 2, 3])
        load = keyed(bench, trio, 'keyed', 3000)
        os.sync()
        return trio, load(*options)


def fastest(bench, name):
    return replicated(bench, name, '--seconds', 5 if bench.opts.short else 15)


def paced(bench, name):
    return replicated(bench, name, '--rate', 100, '--seconds', 25 if bench.opts.short else 45)


def sync_points(bench, name):
    interval = 30 if bench.opts.short else 60
    node = bench.single(name)
    if name != 'baseline':
        node.settings['kraft.log.sync.point.interval.ms'] = 1000 * interval
    try:
        node.start()
        create_topic(node, 'keyed', 5000, {})  # one request creates fewer than 10,000
        with wire.Client(node.port, timeout=WAIT_SECONDS) as client:
            grown = wire.string('keyed') + struct.pack('>ii', 10_000, -1)
            client.call(wire.CREATE_PARTITIONS, 0, wire.array([grown]) + struct.pack('>ib', 60000, 0))
            kraft.wait_for('the last partition', lambda: client.list_offset('keyed', -1, partition=9999)[0] == 0, WAIT_SECONDS)
        load = keyed(bench, node, 'keyed', 10_000, create=False)
        load('--rate', 100, '--seconds', interval * 5 // 6)  # until the first sync points are due
        return node, load('--rate', 100, '--seconds', interval)
    finally:
        node.stop(signal.SIGKILL)


def timed_wait(what, begun, condition):
    kraft.wait_for(what, condition, WAIT_SECONDS, step=0.1)
    return time.monotonic() - begun


def stop_and_delete(bench, name):
    node = bench.single(name)
    topics = [f'many{i}' for i in range(3 if bench.opts.short else 30)]

    def directories():
        return [entry for entry in os.listdir(node.settings['log.dirs']) if entry.startswith('many')]
    try:
        node.start()
        for topic in topics:
            create_topic(node, topic, TOPIC_PARTITIONS, {})
            keyed(bench, node, topic, TOPIC_PARTITIONS)
        os.sync()
        begun = time.monotonic()
        node.end()
        result = {'stop_s': time.monotonic() - begun}
        node.launch()
        node.wait_ready()
        begun = time.monotonic()
        for topic in topics:
            bench.drop_topic(node, topic)
        result['renamed_s'] = timed_wait('renames', begun, lambda: all(d.endswith('-delete') for d in directories()))
        return node, result | {'deletion_s': timed_wait('removal', begun, lambda: not directories())}
    finally:
        node.stop(signal.SIGKILL)


LOADS = {'Y1': fastest, 'Y2': paced, 'Y3': sync_points, 'Y4': stop_and_delete}


def run(bench, rows):
    for row in rows:
        for name in bench.in_turns([name for name in bench.opts.peers if name in OWN_PEERS]):
            bench.record(row, *LOADS[row](bench, name))
