# SPDX-License-Identifier: Apache-2.0
"""ShareFetch and ShareAcknowledge on real brokers: rights, several data loops, and partitions that move."""
import concurrent.futures
import json
import random
import threading
import time

import pytest

import consumers
import group_wire
import guarded
import kraft
import replicated
import sasl
import share_wire
import txn_wire
import wire
from share_wire import ACCEPT, RELEASE, ShareSession

SETTINGS = {'offsets.topic.num.partitions': 1, 'share.coordinator.state.topic.num.partitions': 2}
TOPIC_DENIED, GROUP_DENIED, SESSION_LIMIT_REACHED = 29, 30, 133


class LoggedIn(ShareSession, sasl.Client):
    pass


def join_at_earliest(nodes, topic, partitions=1):
    for node in nodes:
        share_wire.configure(node.port, 'workers', 'share.auto.offset.reset', 'earliest')
    return share_wire.join(nodes, 'workers', 'member', [topic], partitions)


def test_a_member_needs_read_on_the_group_and_on_the_topic(cluster):
    node = guarded.Node(cluster, ['worker', 'stranger'])
    with wire.Client(node.server.port) as client:
        client.create_topics(['jobs'])
        kraft.wait_for('a leader', lambda: client.produce('jobs', wire.batch())[0] == wire.NONE)
    [partition] = join_at_earliest([node.server], 'jobs')

    def session_of(user):
        session = LoggedIn(node.ports['broker'], 'workers', [partition], 'same-id')
        assert session.login('PLAIN', user, 'password') == wire.NONE
        return session

    with session_of('worker') as session:
        assert (session.fetch(), session.error) == ({}, GROUP_DENIED)
    node.allow('worker', 'read', '--group', 'workers')
    node.allow('stranger', 'read', '--group', 'workers')
    with session_of('worker') as session, session_of('stranger') as stranger:
        assert session.fetch()[partition].error == TOPIC_DENIED
        node.allow('worker', 'read', '--topic', 'jobs')
        assert session.acquire() == {partition: [(0, 0, 1)]}
        clients = json.loads(kraft.admin(node.server.address, 'clients', 'list', '--topic', 'jobs', '--output', 'json').stdout)
        assert [(row['user'], row['total_out']) for row in clients if row['role'] == 'reader'] == [('worker', len(wire.batch()))]
        stranger.epoch, session.epoch = session.epoch, session.epoch + 1
        assert stranger.acknowledge({partition: [(0, 0, RELEASE)]})[partition].ack_error == TOPIC_DENIED
        assert session.acknowledge({partition: [(0, 0, ACCEPT)]})[partition].ack_error == wire.NONE


def test_a_waiting_group_gets_the_first_records_of_a_new_topic(cluster):
    node = cluster.single(extra=SETTINGS)
    with wire.Client(group_wire.coordinator([node], 'workers').port) as client:
        kraft.wait_for('the join', lambda: share_wire.heartbeat(client, 'workers', 'member', 0, ['jobs'])[0] == wire.NONE)
        client.create_topics(['jobs'])
        kraft.wait_for('a leader', lambda: client.produce('jobs', wire.batch([b'job'] * 10))[0] == wire.NONE)
    [partition] = share_wire.join([node], 'workers', 'member', ['jobs'])
    with ShareSession(node.port, 'workers', [partition]) as session:
        assert session.acquire() == {partition: [(0, 9, 1)]}


def test_workers_on_several_loops_accept_each_record_once(cluster):
    """They release some records, and drop their connections now and then."""
    node = cluster.single(extra={**SETTINGS, 'kraft.network.loops': 4, 'group.share.partition.max.record.locks': 100,
                                 'group.share.delivery.count.limit': 10})
    batches, size, accepted, lock, done = 150, 10, [], threading.Lock(), threading.Event()

    def work(seed):
        dice = random.Random(seed)
        while not done.is_set():
            with ShareSession(node.port, 'workers', partitions) as session:
                use(session, dice)

    def use(session, dice):
        while not done.is_set():
            answers = session.fetch(wait_ms=100, max_records=dice.randint(1, 30), record_limit=dice.random() < 0.5)
            held = [(p, offset, count) for p, a in answers.items() for first, last, count in a.acquired for offset in range(first, last + 1)]
            if all(count == 1 for _, _, count in held) and dice.random() < 0.1:
                return
            verdicts = {(p, offset): RELEASE if count < 5 and dice.random() < 0.2 else ACCEPT for p, offset, count in held}
            results = session.acknowledge({p: [(o, o, v) for (of, o), v in verdicts.items() if of == p] for p in partitions})
            assert session.error == wire.NONE and not any(a.ack_error for a in results.values())
            with lock:
                accepted.extend(record for record, verdict in verdicts.items() if verdict == ACCEPT)
                if len(accepted) >= len(partitions) * batches * size:
                    done.set()

    with wire.Client(node.port) as client, concurrent.futures.ThreadPoolExecutor(8) as pool:
        client.create_topics(['jobs'], 2)
        partitions = join_at_earliest([node], 'jobs', 2)
        workers = [pool.submit(work, seed) for seed in range(8)]
        try:
            batch = wire.batch([b'job'] * size)
            for index in [0, 1] * batches:
                assert client.produce('jobs', batch, index)[0] == wire.NONE
            concurrent.futures.wait(workers, 120, concurrent.futures.FIRST_EXCEPTION)
        finally:
            done.set()
        for worker in workers:
            worker.result()
    assert sorted(accepted) == [(p, offset) for p in partitions for offset in range(batches * size)]
    node.stop()


def test_a_moved_partition_continues_at_its_new_leader(cluster):
    brokers = replicated.start(cluster, 2, extra={**SETTINGS, 'offsets.topic.replication.factor': 1,
                                                  'share.coordinator.state.topic.replication.factor': 1})
    brokers.create_topic('jobs', [[11]])
    brokers.produce('jobs', wire.batch([b'job'] * 10))
    [partition] = join_at_earliest(brokers.nodes, 'jobs')
    with ShareSession(brokers[11].port, 'workers', [partition]) as session, guarded.Connection(brokers[11].port) as admin:
        assert session.acquire() == {partition: [(0, 9, 1)]}
        assert session.acknowledge({partition: [(0, 1, ACCEPT), (4, 5, ACCEPT)]})[partition].ack_error == wire.NONE
        moved = admin.ask('AlterPartitionReassignments', 0, {'timeoutMs': 30000, 'topics': [{'name': 'jobs', 'partitions': [{'replicas': [12]}]}]})
        assert not any(guarded.error_codes(moved))
        kraft.wait_for('the hint', lambda: any(a.error == share_wire.NOT_LEADER and a.leader[0] == 12 for a in session.fetch().values()), 60)
        assert session.acknowledge({partition: [(2, 3, ACCEPT)]})[partition].ack_error == share_wire.NOT_LEADER
    with ShareSession(brokers[12].port, 'workers', [partition]) as session:
        assert session.acquire() == {partition: [(2, 3, 1), (6, 9, 1)]}
        session.send_fetch(wait_ms=600000)
        brokers[12].stop()


@pytest.mark.parametrize(('limit', 'partitions'), [({'group.share.max.share.sessions': 3}, 1), ({'kraft.memory.budget.bytes': 256 << 20}, 1000)])
def test_the_user_with_the_most_share_sessions_gives_way(cluster, limit, partitions):
    node = guarded.Node(cluster, ['worker', 'guest'])
    node.server.stop()
    node.server.extra = {**node.server.extra, **SETTINGS, **limit}
    node.server.write_config()
    node.server.start()
    with wire.Client(node.server.port) as client:
        client.create_topics(['jobs'])
        kraft.wait_for('a leader', lambda: client.produce('jobs', wire.batch())[0] == wire.NONE)
    [partition] = join_at_earliest([node.server], 'jobs')
    node.allow('worker', 'read', '--group', 'workers', '--topic', 'jobs')
    node.allow('guest', 'read', '--group', 'guests')
    with LoggedIn(node.ports['broker'], 'guests') as guest, LoggedIn(node.ports['broker'], 'workers', [partition]) as worker:
        assert guest.login('PLAIN', 'guest', 'password') == worker.login('PLAIN', 'worker', 'password') == wire.NONE
        for number in range(1000):
            guest.member, guest.epoch, guest.partitions = f'm{number}', 0, [(b'\7' * 16, i) for i in range(partitions)]
            guest.send_fetch(wait_ms=0)
            guest.response()
            partitions //= 4 if guest.error else 1
            if partitions == 0:
                break
        assert guest.error == SESSION_LIMIT_REACHED
        assert worker.acquire() == {partition: [(0, 0, 1)]}


def test_jobs_that_are_always_due_again_take_turns_with_new_ones(cluster):
    node = cluster.single(extra=SETTINGS)
    brokers = replicated.Brokers([node])
    brokers.create_topic('jobs', [[node.id]])
    brokers.produce('jobs', wire.batch([b'poison', b'poison']))
    [partition] = join_at_earliest([node], 'jobs')
    with ShareSession(node.port, 'workers', [partition], 'member') as session:
        counts = {}
        while len(counts) < 2 or min(counts.values()) < 4:
            for first, last, count in session.acquire()[partition]:
                counts.update(dict.fromkeys(range(first, last + 1), count))
                session.acknowledge({partition: [(first, last, RELEASE)]})
        brokers.produce('jobs', wire.batch())
        time.sleep(2)  # longer than both delays
        assert 2 in [session.acquire()[partition][0][0] for _ in range(2)]


def test_a_new_group_starts_before_an_open_transaction(cluster):
    node = cluster.single(extra={**SETTINGS, 'transaction.state.log.num.partitions': 1})
    replicated.Brokers([node]).create_topic('jobs', [[node.id]])
    producer = txn_wire.Producer([node], 'sender')
    producer.send('jobs', 'first')
    [partition] = share_wire.join([node], 'workers', 'member', ['jobs'])
    with ShareSession(node.port, 'workers', [partition], 'member') as session:
        def has_started():
            session.fetch()
            return any(offset is not None and offset >= 0 for offset in consumers.committed(node.address, 'workers'))
        kraft.wait_for('the start offset', has_started)
        producer.end()
        assert session.acquire()[partition][0][0] == 0
