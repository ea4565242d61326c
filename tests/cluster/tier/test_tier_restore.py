# SPDX-License-Identifier: Apache-2.0
"""kraft-admin tier list and tier restore, and what readers get from a topic that lives in the object store."""
import itertools
import json
import os
import pathlib
import shutil
import time
import types

import kraft
import monitoring
import pytest
import remote_wire
import replicated
import share_wire
import txn_wire
import viewing
import wire
from confluent_kafka import Consumer, TopicPartition

TIERED = {'remote.storage.enable': 'true', 'segment.ms': 1, 'retention.ms': -1, 'max.message.bytes': 123456}
HOUR_MS = 3600000
PARTITIONS = 34  # more than one response describes


def store_settings(root):
    return {'remote.log.storage.system.enable': 'true', 'rsm.config.storage.root': root, 'log.segment.delete.delay.ms': 0,
            'remote.log.manager.task.interval.ms': 50, 'log.retention.check.interval.ms': 50, 'kraft.remote.log.presence.interval.ms': 50}


def admin(node, *arguments):
    return json.loads(kraft.admin(node.address, *map(str, arguments), '--output', 'json').stdout)


def refusal(node, *arguments):
    done = kraft.admin(node.address, 'tier', *arguments, check=False)
    assert done.returncode == 1, done.stdout
    return done.stderr


def objects(directory):
    return {path: path.read_bytes() for path in pathlib.Path(directory).rglob('*') if path.is_file() and path.parent.name not in ('presence', 'store')}


def listed(node, topic, timestamp, partition=0):
    with wire.Client(node.port) as client:
        return remote_wire.list_offset(client, topic, timestamp, partition)


def consume(address, topic, count):
    """The first (offset, value) pairs of partition 0 that a stock read_committed consumer gets."""
    consumer, got = Consumer({'bootstrap.servers': address, 'group.id': 'unused', 'enable.auto.commit': False, 'auto.offset.reset': 'error'}), []
    consumer.assign([TopicPartition(topic, 0, -2)])

    def enough():
        if message := consumer.poll(0.1):
            assert not message.error(), message.error()
            got.append((message.offset(), message.value().decode()))
        return len(got) >= count
    try:
        kraft.wait_for('records', enough, 60, 0)
    finally:
        consumer.close()
    return got


def in_store(node, topic, end):
    """Whether the store, without the metadata, has partition 0 up to this offset."""
    done = kraft.admin(node.address, 'tier', 'restore', topic, '--as', 'probe', '-r', '1', '--dry-run', '-o', 'json', check=False)
    return done.returncode == 0 and json.loads(done.stdout)['partitions'][0]['end_offset'] == end


@pytest.fixture(scope='module')
def lost(tmp_path_factory):
    """The store of a cluster that is gone. Partition 0 of 'orders' has these offsets, in leader epochs above 0:

    0 deleted, 1 'a', 2 'b', 3 'aborted', 4 its marker, 5 'dropped', 6 'cut'; the markers of the last two were not uploaded.
    """
    root, now = tmp_path_factory.mktemp('store'), int(time.time() * 1000)
    with kraft.Cluster() as cluster, kraft.Cluster() as other:
        settings = {**store_settings(root), 'log.retention.check.interval.ms': HOUR_MS}  # only appends roll segments
        node, observer = (c.single(extra=settings) for c in (cluster, other))
        brokers = replicated.Brokers([node])
        brokers.create_topic('orders', [[1]] * PARTITIONS, {**TIERED, 'remote.storage.enable': 'false'})
        node.stop()
        node.start()
        for age, value in ((3, b'deleted'), (2, b'a'), (1, b'b')):
            brokers.produce('orders', wire.batch([value], time=now - age * HOUR_MS))
        with wire.Client(node.port) as client:
            assert client.delete_records('orders', 1) == (1, wire.NONE)
        first, second = txn_wire.Producer([node], 'first'), txn_wire.Producer([node], 'second')
        assert (first.send('orders', 'aborted'), first.end(commit=False)) == (0, 0)
        assert (first.send('orders', 'dropped'), second.send('orders', 'cut')) == (0, 0)
        time.sleep(0.01)  # longer than segment.ms, so the next marker begins a segment
        assert first.end(commit=False) == 0
        kraft.wait_for('first marker', lambda: listed(node, 'orders', remote_wire.LATEST).offset == 8)
        kraft.admin(node.address, 'topics', 'alter', 'orders', '-c', f'segment.ms={HOUR_MS}')
        kraft.wait_for('new segment.ms', lambda: str(HOUR_MS) in kraft.admin(node.address, 'topics', 'describe', 'orders').stdout)
        assert second.end(commit=True) == 0
        kraft.wait_for('second marker', lambda: listed(node, 'orders', remote_wire.LATEST).offset == 9)
        kraft.admin(node.address, 'topics', 'alter', 'orders', '-c', 'remote.storage.enable=true')
        kraft.wait_for('uploads', lambda: in_store(observer, 'orders', 7), 60, 0.05)
        kraft.wait_for('the head in the metadata', lambda: listed(node, 'orders', remote_wire.LAST_TIERED).offset == 6)
        epoch = listed(node, 'orders', remote_wire.LAST_TIERED).epoch
        assert epoch > 0
        assert 'of this cluster' in refusal(node, 'restore', 'orders', '--as', 'copy')
        node.kill()
        return types.SimpleNamespace(root=root, cluster_id=cluster.cluster_id, epoch=epoch, now=now, producer=max(first.id, second.id),
                                     aborter=first.id)


@pytest.fixture
def store(lost, tmp_path):
    return shutil.copytree(lost.root, tmp_path / 'store')


RECORDS = [(1, 'a'), (2, 'b'), (6, 'cut')]


def test_a_restored_topic_keeps_its_offsets_and_never_changes_its_source(cluster, lost, store):
    cluster.cluster_id = lost.cluster_id  # as with two copies of one compose file
    source = objects(store / lost.cluster_id)  # without .staging, where the kill may have left an upload
    brokers = replicated.start(cluster, 2, extra=store_settings(store))
    node = brokers[11]
    found, = admin(node, 'tier', 'list')
    assert (found['topic'], found['partitions'], found['cluster'], found['in_this_cluster']) == ('orders', PARTITIONS, lost.cluster_id, False)
    restored = admin(node, 'tier', 'restore', 'orders', '-r', 2, '-c', 'segment.ms=1')
    assert [(p['start_offset'], p['end_offset'], p['cut_transactions']) for p in restored['partitions']] == [(1, 7, 1)] + [(0, 0, 0)] * (PARTITIONS - 1)
    assert restored['configs']['max.message.bytes'] == '123456' and restored['topic_id'] != found['topic_id']
    assert consume(brokers.bootstrap, 'orders', 3) == RECORDS
    leader = brokers.wait_leader('orders')
    assert listed(leader, 'orders', lost.now - HOUR_MS - 1).offset == 2
    assert listed(leader, 'orders', remote_wire.LATEST).epoch > lost.epoch

    # No transaction stays open, and an old producer id with a new sequence is nobody's duplicate.
    assert brokers.produce('orders', wire.batch([b'new'], producer=(lost.producer, 0, 0), time=lost.now)) == 7
    assert brokers.produce('orders', wire.batch([b'newer'], time=lost.now + 1000)) == 8
    brokers.wait_isr('orders', [11, 12])
    follower, = (n for n in brokers.nodes if n is not leader)
    with wire.Client(follower.port) as client:
        assert kraft.wait_for('remote records from the follower', lambda: client.fetch('orders', 1)[2][0][3]).endswith(b'a\0')
    kraft.wait_for('upload', lambda: listed(leader, 'orders', remote_wire.LAST_TIERED).offset >= 7)
    leader.stop()
    assert consume(follower.address, 'orders', 5) == [*RECORDS, (7, 'new'), (8, 'newer')]

    leader.start()
    with wire.Client(brokers.wait_leader('orders').port) as client:
        kraft.wait_for('deletion', lambda: client.delete_records('orders', 7) == (7, wire.NONE))
        assert client.delete_topics(['orders']) == [('orders', wire.NONE)]
    own = store / lost.cluster_id / restored['topic_id']
    kraft.wait_for("removal of the new topic's objects", lambda: not any(names for _, _, names in os.walk(own)), 60, 0.05)
    assert objects(store / lost.cluster_id / found['topic_id']) == source


def test_a_restore_explains_what_stops_it_and_a_dry_run_changes_nothing(cluster, lost, store):
    node = monitoring.single(cluster, {**store_settings(store), **viewing.RECORDS_ON})
    done = kraft.admin(node.address, 'tier', 'restore', 'orders', '--dry-run', '-c', 'retention.ms=1h')
    assert 'would restore topic orders' in done.stdout
    assert 'expire at once' in done.stderr and '1 committed transaction' in done.stderr
    assert not replicated.partitions(node, 'orders')
    assert 'holds no such topic' in refusal(node, 'restore', 'other')
    assert 'holds no such topic' in refusal(node, 'restore', 'orders', '--from-cluster', 'another')
    assert '--replication-factor' in refusal(node, 'restore', 'orders', '-r', '3')
    assert 'INVALID_CONFIG' in refusal(node, 'restore', 'orders', '-c', 'remote.storage.enable=false')
    assert 'INVALID_CONFIG' in refusal(node, 'restore', 'orders', '-c', 'cleanup.policy=compact')

    segments = {path: path.read_bytes() for path in store.rglob('*.segment')}
    for path, intact in segments.items():
        path.write_bytes(intact[:-1] + bytes([intact[-1] ^ 1]))
    assert 'partition 0 cannot be restored' in refusal(node, 'restore', 'orders')
    for path, intact in segments.items():
        path.write_bytes(intact)

    source = admin(node, 'tier', 'restore', 'orders')['source_topic_id']
    assert kraft.wait_for('a downloaded record', lambda: viewing.Viewer(node).values('orders', offset=1, limit=1)) == ['a']
    kraft.wait_for('the new topic in the store', lambda: len(admin(node, 'tier', 'list')) == 2)
    assert source in refusal(node, 'restore', 'orders', '--as', 'again')
    assert '--as NAME' in refusal(node, 'restore', 'orders', '--topic-id', source)
    admin(node, 'tier', 'restore', 'orders', '--topic-id', source, '--as', 'again')
    assert txn_wire.read(node, 'again') == ['a', 'b', 'cut']
    node.stop()
    assert txn_wire.Producer([node.start()]).id > lost.producer  # from its next block of ids


def test_fetch_sessions_and_share_groups_read_from_the_store(cluster, store):
    node = cluster.single(extra={**store_settings(store), 'share.coordinator.state.topic.num.partitions': 1, 'offsets.topic.num.partitions': 1,
                                 'remote.fetch.max.wait.ms': 1})
    admin(node, 'tier', 'restore', 'orders')
    with wire.Client(node.port) as client:
        _, session, _ = client.fetch('orders', 2, epoch=0)
        epochs = itertools.count(1)

        def records():  # the request names no partition, so the session must remember that it has not been served
            return b''.join(p[3] for p in client.fetch(None, None, session=session, epoch=next(epochs), topics=[])[2])
        assert kraft.wait_for('records in a session', records).endswith(b'b\0')

    share_wire.configure(node.port, 'workers', 'share.auto.offset.reset', 'by_duration:PT90M')
    share_wire.configure(node.port, 'workers', 'share.isolation.level', 'read_committed')
    first, acquired = share_wire.join([node], 'workers', 'member', ['orders'], PARTITIONS)[0], set()
    with share_wire.ShareSession(node.port, 'workers', [first], 'member') as share:
        def has_last():
            for answer in share.fetch(wait_ms=100).values():
                acquired.update(offset for low, high, _ in answer.acquired for offset in range(low, high + 1))
            return 6 in acquired
        kraft.wait_for('the last record', has_last, 60)
    assert acquired - {4} == {2, 6}  # 4 is a marker


def test_consume_names_a_failing_store_and_forgets_a_transaction_without_a_marker(cluster, lost, store):
    node = cluster.single(extra={**store_settings(store), 'transaction.partition.verification.enable': 'false'})
    admin(node, 'tier', 'restore', 'orders')
    producer = txn_wire.Producer([node], version=1)
    producer.id = lost.aborter  # as from a block of ids that a broker held before the restore
    assert (producer.produce('orders', 'later'), producer.write_marker('orders', 0, commit=True)) == (0, 0)
    kraft.wait_for('the marker', lambda: listed(node, 'orders', remote_wire.LATEST).offset == 9)
    command = ('consume', 'orders', '--partition', '0', '--from-beginning', '--committed', '--exit-eof')

    segments = {path: path.read_bytes() for path in (store / lost.cluster_id).rglob('*.segment')}
    for path in segments:
        path.unlink()
    error = 'orders-0 at offset 1: KAFKA_STORAGE_ERROR'
    kraft.wait_for('the error', lambda: error in kraft.admin(node.address, *command, '--timeout', '1', check=False).stderr, 60)
    for path, intact in segments.items():
        path.write_bytes(intact)
    assert kraft.admin(node.address, *command).stdout.split() == ['a', 'b', 'cut', 'later']


def test_a_broker_without_a_store_names_the_keys(shared_node):
    assert 'remote.log.storage.system.enable' in refusal(shared_node, 'list')
