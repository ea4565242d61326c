# SPDX-License-Identifier: Apache-2.0
"""No replica of a compacted topic misses a tombstone or a transaction marker."""
import shutil
import struct
import time
from pathlib import Path

import pytest

import committed
import kraft
import replicated
import txn_wire
import wire

LEADER, FOLLOWER, ABSENT = 11, 12, 13
TOPIC = {'cleanup.policy': 'compact', 'max.compaction.lag.ms': 50, 'delete.retention.ms': 0, 'min.cleanable.dirty.ratio': 0}
STARTED_OVER = 'copying the log again'


@pytest.fixture
def brokers(cluster):
    brokers = replicated.start(cluster, extra={'log.cleaner.backoff.ms': 20, 'transaction.state.log.num.partitions': 1,
                                               'transaction.state.log.min.isr': 1, 'broker.session.timeout.ms': 2000})
    brokers.create_topic('t', [[LEADER, FOLLOWER, ABSENT]], TOPIC)
    return brokers


def put(brokers, key, value):
    body = b'\0\0\0' + wire.varint(len(key)) + key + (wire.varint(-1) if value is None else wire.varint(len(value)) + value) + b'\0'
    return brokers.produce('t', wire.batch(records=wire.varint(len(body)) + body, time=int(time.time() * 1000)))


def stored(node):
    """The keys in a replica's files; a marker counts as `marker`."""
    return [b'marker' if struct.unpack_from('>h', batch, 21)[0] & committed.CONTROL else key
            for batch in committed.batches(replicated.log_bytes(node.data, 't')) for _, key, _ in committed.records(batch)]


def compact(brokers, nodes, passes):
    for _ in range(passes):
        put(brokers, b'filler', b'x')
        put(brokers, b'filler', b'y')
        kraft.wait_for('compaction', lambda: all(stored(node).count(b'filler') == 1 for node in nodes))


def wait_purged(brokers, nodes):
    kraft.wait_for('purge', lambda: compact(brokers, nodes, 1) or not any(b'deleted' in stored(node) for node in nodes), 60)


def begin(brokers):
    """Leaves a value and an open transaction on all replicas."""
    producer = txn_wire.Producer(brokers.nodes)
    put(brokers, b'deleted', b'value')
    assert producer.send('t', 'aborted') == 0
    return producer


def finish(brokers, producer):
    put(brokers, b'deleted', None)
    assert (producer.end(commit=False), producer.send('t', 'committed'), producer.end()) == (0, 0, 0)


def assert_agrees(brokers, node):
    def table():
        with wire.Client(node.port) as client:
            try:
                return {key: value for key, value in committed.read(client, 't') if value is not None and key != b'filler'}
            except committed.Unreadable:
                return None
    brokers.wait_isr('t', [n.id for n in brokers.running()])
    kraft.wait_for('the committed state', lambda: table() == {b'key': b'committed'})


def test_tombstones_and_markers_wait_for_an_absent_replica_and_nothing_else_does(brokers):
    producer = begin(brokers)
    brokers[ABSENT].stop()
    finish(brokers, producer)
    present = brokers.running()
    compact(brokers, present, 4)
    assert [stored(node) for node in present] == [[b'deleted', b'marker', b'key', b'marker', b'filler']] * 2

    brokers[LEADER].stop()  # the replica that compacted as a follower becomes the source
    assert_agrees(brokers, brokers[ABSENT].start())
    assert STARTED_OVER not in Path(brokers[ABSENT].log_path).read_text()
    assert_agrees(brokers, brokers[LEADER].start())
    wait_purged(brokers, brokers.nodes)


def test_a_replica_that_returns_with_an_old_disk_starts_over_once(brokers):
    producer = begin(brokers)
    node = brokers[ABSENT]
    node.stop()
    shutil.copytree(Path(node.data, 't-0'), node.data + '-old')
    node.start()
    finish(brokers, producer)
    wait_purged(brokers, brokers.nodes)
    brokers[FOLLOWER].kill()  # it must remember the purge
    brokers[FOLLOWER].start()
    brokers.wait_isr('t', [LEADER, FOLLOWER, ABSENT])
    node.stop()
    brokers[LEADER].stop()

    shutil.rmtree(Path(node.data, 't-0'))
    shutil.move(node.data + '-old', Path(node.data, 't-0'))
    node.extra['replica.fetch.max.bytes'] = 1  # one batch at a time, so that it is partly copied for a while
    node.write_config()
    assert_agrees(brokers, node.start())
    assert Path(node.log_path).read_text().count(STARTED_OVER) == 1


def test_an_old_disk_repairs_the_leader_before_it_starts_over(cluster):
    brokers = replicated.start(cluster, extra={'log.cleaner.backoff.ms': 20, 'kraft.log.scrub.bytes.per.second': 0})
    brokers.create_topic('t', [[LEADER, ABSENT]], TOPIC | {'index.interval.bytes': 0})
    leader, node = brokers[LEADER], brokers[ABSENT]
    for key in (b'first', b'precious', b'third'):
        put(brokers, key, b'value')
    node.stop()
    shutil.copytree(Path(node.data, 't-0'), node.data + '-old')
    node.start()
    put(brokers, b'deleted', None)
    wait_purged(brokers, [leader, node])
    node.stop()
    shutil.rmtree(Path(node.data, 't-0'))
    shutil.move(node.data + '-old', Path(node.data, 't-0'))
    kraft.admin(leader.address, 'configs', 'alter', '--topic', 't', '--set', 'max.compaction.lag.ms=3600000',
                '--set', 'min.cleanable.dirty.ratio=1')  # so that nothing reads the damage
    leader.stop()
    for path in Path(leader.data, 't-0').glob('*.log'):
        path.write_bytes(path.read_bytes().replace(b'precious', b'PRECIOUS'))
    leader.start()
    put(brokers, b'new', b'value')
    node.start()
    kraft.wait_for('a new copy', lambda: STARTED_OVER in Path(node.log_path).read_text())
    assert b'precious' in stored(leader)
    kraft.wait_for('the record on the follower', lambda: b'precious' in stored(node))
    assert Path(node.log_path).read_text().count(STARTED_OVER) == 1
