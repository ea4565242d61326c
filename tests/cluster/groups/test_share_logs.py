# SPDX-License-Identifier: Apache-2.0
"""A share group on partitions that are compacted, trimmed or in the object store."""
import pytest

import consumers
import kraft
import remote_wire
import share_wire
import txn_wire
import wire
from share_wire import ACCEPT, REJECT, RELEASE, ShareSession

SETTINGS = {'offsets.topic.num.partitions': 1, 'share.coordinator.state.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1,
            'group.share.max.record.lock.duration.ms': 600000, 'group.share.record.lock.duration.ms': 600000,
            'remote.log.storage.system.enable': 'true', 'remote.log.manager.task.interval.ms': 50,
            'log.retention.check.interval.ms': 50, 'log.cleaner.backoff.ms': 50}
ONE_BATCH_A_SEGMENT = 'internal.segment.bytes=1024'  # with the values of `produce`


@pytest.fixture(scope='module')
def node(tmp_path_factory):
    with kraft.Cluster() as cluster:
        yield cluster.single(extra={**SETTINGS, 'rsm.config.storage.root': tmp_path_factory.mktemp('store')})


def admin(node, *args, **options):
    return kraft.admin(node.address, *args, **options).stdout


def create(node, topic, *configs):
    admin(node, 'topics', 'create', topic, '-p', '1', *(word for config in configs for word in ('--config', config)))


def produce(node, topic, *words):
    """Each word is the key and the value of a batch."""
    for word in words:
        admin(node, 'produce', topic, '--key-separator', ':', input=f'{word}:{word:600}\n')


def start(node, topic, configs=None):
    """Starts a group with the topic's name at the beginning of the topic."""
    for key, value in {'share.auto.offset.reset': 'earliest', **(configs or {})}.items():
        share_wire.configure(node.port, topic, key, value)
    [partition] = share_wire.join([node], topic, 'member', [topic])
    return partition


def hold(session, partition, last):
    """Acquires records until it has this offset."""
    while session.acquire()[partition][-1][1] < last:
        pass


def drain(node, topic):
    return admin(node, 'consume', topic, '--share-group', topic, '--exit-eof').split()


def position(node, topic):
    [row] = consumers.describe(node.address, topic)['partitions']
    return row['committed_offset'], row['lag']


def wait_in_store_only(node, topic, end):
    with wire.Client(node.port) as client:
        kraft.wait_for('local retention', lambda: remote_wire.list_offset(client, topic, remote_wire.LOCAL_START).offset >= end)


def test_no_member_has_to_acknowledge_a_marker(node):
    """librdkafka does not if the marker comes alone, and the queue would wait for it for ever."""
    create(node, 'marked')
    producer = txn_wire.Producer([node], 'marked')
    assert producer.send('marked', 'aborted') == producer.end(False) == wire.NONE
    with wire.Client(node.port) as client:
        kraft.wait_for('the marker', lambda: client.end_offset('marked') == 2)
    produce(node, 'marked', 'job')
    partition = start(node, 'marked')
    with ShareSession(node.port, 'marked', [partition]) as session:
        assert session.acquire()[partition] == [(2, 2, 1)]


def test_a_tiered_partition_delivers_committed_records_from_the_store(node):
    create(node, 'cold', ONE_BATCH_A_SEGMENT, 'remote.storage.enable=true', 'local.retention.bytes=1', 'retention.ms=-1')
    producer = txn_wire.Producer([node], 'cold')
    produce(node, 'cold', 'first')
    for word, commit in (('aborted', False), ('committed', True)):
        assert producer.send('cold', word) == producer.end(commit) == wire.NONE
    with wire.Client(node.port) as client:
        kraft.wait_for('the last marker', lambda: client.end_offset('cold') == 5)
    produce(node, 'cold', 'later', 'last')
    wait_in_store_only(node, 'cold', 5)
    start(node, 'cold', {'share.isolation.level': 'read_committed'})
    assert drain(node, 'cold') == ['first', 'committed', 'later', 'last']
    assert position(node, 'cold') == (7, 0)


def test_records_that_leave_the_disk_while_they_are_held_can_be_released_and_rejected(node):
    create(node, 'cooling', ONE_BATCH_A_SEGMENT, 'remote.storage.enable=true', 'retention.ms=-1')
    create(node, 'dlq.cooling', 'errors.deadletterqueue.group.enable=true')
    produce(node, 'cooling', 'accepted', 'released', 'rejected', 'a', 'b')
    partition = start(node, 'cooling', {'errors.deadletterqueue.topic.name': 'dlq.cooling', 'errors.deadletterqueue.copy.record.enable': 'true'})
    with ShareSession(node.port, 'cooling', [partition]) as session:
        hold(session, partition, 4)
        admin(node, 'topics', 'alter', 'cooling', '--config', 'local.retention.bytes=1')
        wait_in_store_only(node, 'cooling', 3)
        assert session.acknowledge({partition: [(0, 4, [ACCEPT, RELEASE, REJECT, ACCEPT, ACCEPT])]})[partition].ack_error == wire.NONE
    assert drain(node, 'cooling') == ['released']
    assert set(admin(node, 'consume', 'dlq.cooling', '--from-beginning', '--exit-eof').split()) == {'rejected'}


def test_a_compacted_partition_delivers_what_is_left(node):
    create(node, 'latest', ONE_BATCH_A_SEGMENT, 'cleanup.policy=compact', 'min.cleanable.dirty.ratio=0')
    produce(node, 'latest', 'a', 'b', 'a', 'c', 'a', 'd')
    left = ['b', 'c', 'a', 'd']
    kraft.wait_for('compaction', lambda: admin(node, 'consume', 'latest', '--from-beginning', '--exit-eof').split() == left)
    start(node, 'latest')
    assert drain(node, 'latest') == left
    assert position(node, 'latest') == (6, 0)


def test_a_trim_ends_the_records_that_a_member_holds(node):
    create(node, 'trimmed')
    produce(node, 'trimmed', 'a', 'b', 'c', 'd')
    partition = start(node, 'trimmed')
    with ShareSession(node.port, 'trimmed', [partition]) as session:
        hold(session, partition, 3)
        admin(node, 'topics', 'trim', 'trimmed', '--partition', '0', '--before', '2')
        assert session.acknowledge({partition: [(0, 3, RELEASE)]})[partition].ack_error == wire.NONE
    assert drain(node, 'trimmed') == ['c', 'd']
    assert position(node, 'trimmed') == (4, 0)
