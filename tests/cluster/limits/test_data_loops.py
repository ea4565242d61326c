# SPDX-License-Identifier: Apache-2.0
"""Brokers with several data loops, which a small test machine never starts by default. Also meant for ThreadSanitizer builds."""
import contextlib
import os
import select
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import kraft
import quorum
import replicated
import wire
from steady_load import Load

SETTINGS = {**replicated.SETTINGS, 'kraft.network.loops': 4, 'num.replica.fetchers': 3, 'log.retention.check.interval.ms': 200,
            'log.segment.delete.delay.ms': 0, 'replica.high.watermark.checkpoint.interval.ms': 200, 'replica.lag.time.max.ms': 8000}
ASSIGNMENT = [[11, 12, 13], [12, 13, 14], [13, 14, 11], [14, 11, 12]] * 2
ALTER_REPLICA_LOG_DIRS = 34


def disks(node):
    return [node.data, node.data + '-second']


def start(cluster):
    controllers, nodes = quorum.build(cluster, 1, 4, extra=SETTINGS)
    for node in nodes:
        os.mkdir(disks(node)[1])
        node.extra = {**node.extra, 'log.dirs': ','.join(disks(node))}
        node.write_config()
    for node in controllers + nodes:
        node.start(wait=False)
    for node in nodes:
        node.wait_answer(60)
    return replicated.Brokers(nodes, controllers)


def use_scratch_topic(node, stop):
    """Each round has new connections, so that the partitions are used from every loop. Errors are expected."""
    partitions = range(len(ASSIGNMENT))
    batch = wire.batch()
    while not stop.wait(0.05):
        with contextlib.suppress(OSError), wire.Client(node.port) as reader, wire.Client(node.port) as writer:
            reader.fetch(None, 0, max_wait=50, min_bytes=1 << 20, epoch=0, send_only=True, topics=[('events', [(p, 0) for p in partitions])])
            for partition in partitions:
                error, offset = writer.produce('scratch', batch, partition, timeout=500)
                if error == wire.NONE:
                    reader.fetch('scratch', offset + 1, partition, max_wait=50, epoch=0, send_only=True)
                    writer.list_offset('scratch', 0, partition)
                    writer.delete_records('scratch', offset, partition)
            reader.fetched()


@contextlib.contextmanager
def scratch_clients(brokers):
    stop = threading.Event()
    with ThreadPoolExecutor(len(brokers.nodes)) as pool:
        clients = [pool.submit(use_scratch_topic, node, stop) for node in brokers.nodes]
        try:
            yield
        finally:
            stop.set()
    for client in clients:
        client.result()


def move_to_disk(node, directory):
    partitions = wire.array([p.to_bytes(4, 'big') for p in range(len(ASSIGNMENT))])
    topics = wire.array([wire.string(topic) + partitions for topic in ('events', 'scratch')])
    with wire.Client(node.port) as client:
        client.call(ALTER_REPLICA_LOG_DIRS, 1, wire.array([wire.string(directory) + topics]))


def wait_in_sync(brokers):
    kraft.wait_for('full ISRs', lambda: all(len(p.isr) == 3 for n in brokers.nodes for p in replicated.partitions(n, 'events')), 60, 0.1)


def replicas_are_equal(nodes):
    return all(len({b''.join(replicated.log_bytes(d, 'events', p) for d in disks(n)) for n in nodes}) == 1 for p in range(len(ASSIGNMENT)))


@pytest.mark.slow
def test_leader_kills_moves_and_topic_deletions_under_load(cluster):
    brokers = start(cluster)
    brokers.create_topic('events', ASSIGNMENT, {'min.insync.replicas': 2})
    with scratch_clients(brokers):
        with Load(brokers) as load:
            for turn in range(3):
                brokers.create_topic('scratch', ASSIGNMENT, {'flush.messages': 1} if turn == 1 else {})
                load.wait_for_more()
                victim = brokers.wait_leader('events', turn)
                victim.kill()
                load.wait_for_more()
                victim.start()
                wait_in_sync(brokers)
                for node in brokers.nodes:
                    move_to_disk(node, disks(node)[turn % 2])
                kraft.admin(brokers.bootstrap, 'topics', 'delete', '--topic', 'scratch')
            brokers.create_topic('scratch', ASSIGNMENT)
            kraft.admin(brokers.bootstrap, 'brokers', 'drain', '--broker', '14', '--wait', timeout=120)
            load.wait_for_more()
        load.assert_nothing_lost()
        kraft.wait_for('equal replicas', lambda: replicas_are_equal(brokers.nodes[:3]), 30, 0.1)
        for node in brokers.nodes + brokers.controllers:  # with requests in flight
            node.stop()
    for node in cluster.nodes:  # a killed process has no exit status to report with
        assert 'Sanitizer' not in node.log_tail(1_000_000)


@pytest.mark.slow
def test_a_wide_fetch_keeps_its_deadline_while_another_loop_appends(cluster):
    node = cluster.single(extra={'kraft.network.loops': 2})
    replicated.Brokers([node]).create_topic('t', [[node.id]] * 2000)
    batch = wire.batch()
    with wire.Client(node.port) as writer, wire.Client(node.port) as reader:
        for partition in range(2000):
            writer.send_produce('t', batch, partition, acks=0)
        for partition in range(2000):
            kraft.wait_for('the sync of the write', lambda partition=partition: writer.end_offset('t', partition) == 1)
        reader.fetch(None, 0, max_wait=100, min_bytes=1 << 25, max_bytes=1 << 25, partition_bytes=1 << 25, send_only=True,
                     topics=[('t', [(p, 0) for p in range(2000)])])

        def answered():
            writer.send_produce('t', batch, acks=0)
            return select.select([reader.socket], [], [], 0)[0]
        kraft.wait_for('response', answered, step=0.0002)
        assert [bool(records) for *_, records in reader.fetched()[2]] == [True] * 2000


def test_the_thread_plan_follows_the_affinity_mask(cluster):
    node = cluster.single()
    node.stop()
    node.start(prefix=['taskset', '--cpu-list', str(min(os.sched_getaffinity(0)))])
    kraft.wait_for('thread plan', lambda: 'thread plan cores=1 data_loops=1 limited_by=cores' in node.log_tail(1000))


def test_sixty_four_loops_serve_and_stop(cluster):
    node = cluster.single(extra={'kraft.network.loops': 64})
    brokers = replicated.Brokers([node])
    brokers.create_topic('t', [[node.id]])
    assert [brokers.produce('t', wire.batch()) for _ in range(64)] == list(range(64))
    node.stop()
