# SPDX-License-Identifier: Apache-2.0
"""Rows about replication, on three nodes with min.insync.replicas=2. In the load rows node 1 leads every partition.

P6  acks=all, three replicas, 1 MiB batches, 5 in flight
P7  acks=all, three replicas, 1 KiB requests over 100 partitions, 64 in flight
L2  time to the acknowledgement of 1 KiB requests at 2,000 a second, acks=all, three replicas
F2  CPU of one incremental fetch in a session of 1,000 partitions of which 10 have a new record
M4  CPU of an idle node in a cluster with 1,000 partitions of three replicas
"""
import contextlib
import struct
import time

from brokers import wire

MIB = 1 << 20
ROWS = ['P6', 'P7', 'L2', 'F2', 'M4']
FIGURES = [('achieved', 'share of the offered rate', 1),
           ('cpu_us_per_fetch', 'CPU us/fetch', -1), ('idle_cpu_percent', '% of a core per node', -1)]
MARKS = [('P6', 'gb_per_s', 'P6 GB/s', 2, 0.6, 1, 'both'),
         ('P7', 'requests_per_s', 'P7 requests/s', 4, 0.4, 1, 'both'),
         ('L2', 'us_p99', 'L2 p99 us', 1 / 3, 3, -1, 'both'),
         ('F2', 'cpu_us_per_fetch', 'F2 CPU us/fetch', 1 / 4, None, -1, ''),
         ('M4', 'idle_cpu_percent', 'M4 idle CPU', 1 / 10, None, -1, '')]
SESSION_PARTITIONS, CHANGED_PARTITIONS = 1000, 10


def scaled(bench, amount):
    return amount // 3 if bench.opts.short else amount


def produce(bench, trio, partitions, batch_bytes, window, requests, *options):
    topic = bench.new_topic()
    trio.create_topic(topic, partitions, [1, 2, 3])
    shape = ['produce', '--topic', topic, '--acks', -1, '--partitions', partitions, '--batch-bytes', batch_bytes,
             '--window', window]
    bench.load(trio, *shape, '--create', '--requests', 2 * partitions)  # every replica has its files
    bench.prime(3 * requests * batch_bytes // 2)  # writes twice that
    result = bench.timed(trio, *shape, '--check', '--requests', requests, *options)
    bench.drop_topic(trio, topic)
    return result


def large_batches(bench, trio):
    return produce(bench, trio, 1, MIB, 5, scaled(bench, 450))


def small_requests(bench, trio):
    return produce(bench, trio, 100, 1024, 64, scaled(bench, 3000 if trio.name == 'kafka' else 90000))


def latency(bench, trio):
    return produce(bench, trio, 1, 1024, 64, scaled(bench, 9000), '--rate', 2000)


class SessionLoad:
    """Writes to a few partitions at a time and follows all of them in one fetch session."""

    def __init__(self, client, topic):
        self.client, self.topic = client, topic
        self.batch = wire.data(wire.batch([bytes(100)], time=int(time.time() * 1000)))
        self.ends = [0] * SESSION_PARTITIONS

    def write(self, turn):
        first = turn * CHANGED_PARTITIONS % SESSION_PARTITIONS
        partitions = range(first, first + CHANGED_PARTITIONS)
        batches = wire.array([struct.pack('>i', p) + self.batch for p in partitions])
        self.client.send(wire.PRODUCE, 7, wire.string(None) + struct.pack('>hi', 1, 30000)
                         + wire.array([wire.string(self.topic) + batches]))
        for p, (error, offset) in zip(partitions, self.client.produced(), strict=True):
            assert error == wire.NONE, error
            self.ends[p] = offset + 1

    def fetch(self, session, epoch, positions):
        error, session, found = self.client.fetch(None, None, session=session, epoch=epoch, topics=[(self.topic, positions)])
        assert error == wire.NONE and session != 0, error
        return session, [(p, high_watermark) for p, _, high_watermark, records in found if records]

    def cpu(self, node, turns, fetching):
        session, moved = self.fetch(0, 0, list(enumerate(self.ends))) if fetching else (0, [])
        before = node.cpu()
        for turn in range(turns):
            self.write(turn)
            if fetching:
                _, moved = self.fetch(session, turn + 1, moved)
                assert len(moved) == CHANGED_PARTITIONS, moved
        return node.cpu() - before


def null_fetch(bench, trio, topic):
    """The null broker has no sessions; its yardstick is a fetch of 1 KiB from one partition."""
    bench.load(trio, 'produce', '--topic', topic, '--create', '--acks', -1, '--requests', 1000)
    return bench.timed(trio, 'fetch', '--topic', topic, '--max-bytes', 1024, '--requests', 3000)['cpu_us_per_request']


def session_fetch(bench, trio):
    """The leader's CPU for writes with fetches, less that for the same writes alone. All runs share one topic."""
    topic, node, turns = 'session', trio.nodes[0], scaled(bench, 1500)
    if trio.name == 'null':
        return {'cpu_us_per_fetch': null_fetch(bench, trio, topic)}
    if not trio.partitions(topic):
        trio.create_topic(topic, SESSION_PARTITIONS, [1])
        bench.load(trio, 'produce', '--topic', topic, '--create', '--partitions', SESSION_PARTITIONS,
                   '--requests', SESSION_PARTITIONS)
    with wire.Client(node.port, timeout=60) as client:
        load = SessionLoad(client, topic)
        writing = load.cpu(node, turns, fetching=False)
        return {'cpu_us_per_fetch': (load.cpu(node, turns, fetching=True) - writing) * 1e6 / turns}


def idle_cpu(bench, trios):
    for trio in trios:
        if trio.partitions('session'):
            bench.drop_topic(trio, 'session')
        trio.create_topic('idle', 1000)
    seconds = scaled(bench, bench.opts.idle) or 1
    time.sleep(seconds)  # until the work that follows the creation is over
    before = [trio.cpu() for trio in trios]
    time.sleep(seconds)
    for trio, cpu in zip(trios, before, strict=True):
        bench.record('M4', trio, {'idle_cpu_percent': (trio.cpu() - cpu) * 100 / seconds / len(trio.nodes)})


LOADS = {'P6': large_batches, 'P7': small_requests, 'L2': latency, 'F2': session_fetch}


def measure(bench, names, rows):
    """The clusters take turns at each row, after runs that warm them up."""
    with contextlib.ExitStack() as stack:
        trios = [stack.enter_context(bench.trio(name)) for name in names]
        for row in (row for row in rows if row in LOADS):
            for turn in range(-scaled(bench, 3), bench.opts.pairs):
                for trio in trios[::-1 if turn % 2 else 1]:
                    result = LOADS[row](bench, trio)
                    if turn >= 0:
                        bench.record(row, trio, result)
        if 'M4' in rows:
            idle_cpu(bench, [trio for trio in trios if trio.name != 'null'])


def run(bench, rows):
    """Kafka runs on its own: three JVMs that compile in the background would disturb the others' turns."""
    measure(bench, [name for name in bench.opts.peers if name != 'kafka'], rows)
    if 'kafka' in bench.opts.peers:
        measure(bench, ['kafka'], rows)
