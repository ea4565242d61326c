# SPDX-License-Identifier: Apache-2.0
"""A mixed load on three nodes with four data loops each, for the ThreadSanitizer build that KRAFT_TSAN_SERVER names."""
import contextlib
import itertools
import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

import kraft
import quorum
import replicated
from steady_load import Load
from test_data_loops import SETTINGS, disks, move_to_disk, scratch_clients, wait_in_sync

SERVER = os.environ.get('KRAFT_TSAN_SERVER')
EXTRA = {**SETTINGS, 'offsets.topic.num.partitions': 4, 'transaction.state.log.num.partitions': 4, 'group.initial.rebalance.delay.ms': 0,
         'log.cleaner.backoff.ms': 200, 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
         'super.users': 'User:ANONYMOUS', 'kraft.log.journal.bytes': 4 << 20}  # a start reads all of it, which is slow under the sanitizer


def start(cluster):
    nodes, _ = quorum.build(cluster, 3, 0, combined=True, extra=EXTRA)
    for node in nodes:
        os.mkdir(disks(node)[1])
        node.extra = {**node.extra, 'log.dirs': ','.join(disks(node))}
        node.program, node.env = SERVER, {'TSAN_OPTIONS': 'halt_on_error=0 second_deadlock_stack=1'}
        node.write_config()
        node.start(wait=False)
    for node in nodes:
        node.wait_answer(60)
    kraft.wait_for('complete list of brokers', lambda: all(len(kraft.live_brokers(n.port)) == 3 for n in nodes), 60)
    return replicated.Brokers(nodes)


def consume(settings, protocol, stop, done):
    consumer = Consumer({**settings, 'group.id': protocol, 'group.protocol': protocol, 'auto.offset.reset': 'earliest',
                         'auto.commit.interval.ms': 100, 'fetch.wait.max.ms': 50})
    with contextlib.closing(consumer):
        consumer.subscribe(['events', 'compacted'])
        while not stop.is_set():
            done[protocol] += sum(not m.error() for m in consumer.consume(100, 0.1))


def transact(settings, stop, done, failures_begin):
    """Commits and aborts in turn. After an error it starts over with a new producer."""
    group = Consumer({**settings, 'group.id': 'copier'})
    with contextlib.closing(group):
        while not stop.is_set():
            with contextlib.suppress(KafkaException):
                producer = Producer({**settings, 'transactional.id': 'copier'})
                producer.init_transactions(10)
                for number in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
                    producer.begin_transaction()
                    for key in range(4):
                        producer.produce('compacted', b'v' * 1000, b'%d' % key)
                    if not failures_begin.is_set():  # librdkafka can stay in this call, past its timeout (its issue 5511)
                        producer.send_offsets_to_transaction([TopicPartition('events', 0, number)], group.consumer_group_metadata(), 10)
                    (producer.abort_transaction if number % 3 == 2 else producer.commit_transaction)(10)
                    done['transactions'] += 1


@contextlib.contextmanager
def coordinator_clients(brokers, failures_begin):
    """Yields a function that waits until each of them has made progress."""
    settings, stop = {'bootstrap.servers': brokers.bootstrap, 'log_level': 0}, threading.Event()
    done = {'classic': 0, 'consumer': 0, 'transactions': 0}

    def wait_for_more():
        before = dict(done)
        kraft.wait_for('progress of groups and transactions', lambda: all(done[k] > before[k] + 2 for k in done), 60)

    with ThreadPoolExecutor(len(done)) as pool:
        clients = [pool.submit(consume, settings, protocol, stop, done) for protocol in ('classic', 'consumer')]
        clients.append(pool.submit(transact, settings, stop, done, failures_begin))
        try:
            yield wait_for_more
        finally:
            stop.set()
    for client in clients:
        client.result()


def run_load(brokers):
    ids = [n.id for n in brokers.nodes]
    assignment = [ids[p % 3:] + ids[:p % 3] for p in range(8)]
    brokers.create_topic('events', assignment, {'min.insync.replicas': 2, 'segment.ms': 1000})
    brokers.create_topic('compacted', assignment[:3], {'cleanup.policy': 'compact', 'segment.ms': 500, 'min.cleanable.dirty.ratio': 0.01})
    brokers.create_topic('scratch', assignment, {'flush.messages': 1})
    failures_begin = threading.Event()
    with scratch_clients(brokers), Load(brokers) as load, coordinator_clients(brokers, failures_begin) as wait_for_coordinators:
        wait_for_coordinators()
        failures_begin.set()
        wait_for_coordinators()
        for node in brokers.nodes:
            move_to_disk(node, disks(node)[1])
        for end in (kraft.Node.kill, kraft.Node.stop):  # recovery, then logs that load on first use
            victim = brokers.wait_leader('events')
            end(victim)
            load.wait_for_more()
            victim.start(wait=False)
            victim.wait_answer(60)
            wait_in_sync(brokers)
        kraft.admin(brokers.bootstrap, 'topics', 'delete', '--topic', 'scratch')
        wait_for_coordinators()
    load.assert_nothing_lost()
    for node in brokers.nodes:
        node.signal(signal.SIGTERM)
    for node in brokers.nodes:
        assert node.process.wait(60) == 0


@pytest.mark.skipif(not SERVER, reason='KRAFT_TSAN_SERVER is not set')
def test_a_mixed_load_has_no_data_race(cluster):
    try:
        run_load(start(cluster))
    finally:  # a report explains other failures too
        for node in cluster.nodes:
            log = node.log_tail(1_000_000)
            assert 'ThreadSanitizer' not in log, log[log.index('ThreadSanitizer'):][:8000]
