# SPDX-License-Identifier: Apache-2.0
"""After kill -9 of all brokers, two serve again without the third, but only if they can prove that they lost nothing."""
import os
import shutil
from pathlib import Path

import pytest

import kraft
import quorum
import replicated
import wire

pytestmark = pytest.mark.skipif(not os.access('/dev/shm', os.W_OK), reason='/dev/shm is not writable')


def crash_all(cluster, min_isr, between=lambda brokers: None):
    """Writes a record to each of three partitions, calls `between`, writes another and kills all nodes at one moment.

    No write is synced, so only the checkpoint in shared memory can prove that a log is whole."""
    nodes, _ = quorum.build(cluster, 3, combined=True, extra={**replicated.SETTINGS, 'min.insync.replicas': min_isr,
                                                             'broker.session.timeout.ms': 3000, **kraft.UNSYNCED})
    kraft.start_all(nodes)
    brokers = replicated.Brokers(nodes)
    kraft.wait_for('complete list of brokers', lambda: all(len(kraft.live_brokers(node.port)) == 3 for node in nodes))
    brokers.create_topic('t', [[3, 1, 2], [1, 2, 3], [2, 3, 1]])
    for step in between, lambda _: None:
        for index in range(3):
            brokers.produce('t', wire.batch(), index)
        step(brokers)
    with kraft.frozen(*nodes):
        for node in nodes:
            node.process.kill()
    for node in nodes:
        node.kill()
    return brokers


@pytest.mark.parametrize('min_isr', [1, 2])
def test_two_brokers_serve_without_the_third(cluster, min_isr):
    brokers = crash_all(cluster, min_isr)
    kraft.start_all(brokers.nodes[:2])
    for index in range(3):
        brokers.wait_isr('t', [1, 2], index)
        assert brokers.produce('t', wire.batch(), index) == 2


def copy_disks(brokers):
    for node in brokers.nodes[:2]:
        with kraft.frozen(node):
            shutil.copytree(node.data, node.data + '.copy')


def put_back_the_logs(node):
    for index in range(3):
        shutil.copytree(f'{node.data}.copy/t-{index}', f'{node.data}/t-{index}', dirs_exist_ok=True, copy_function=cut_to_size)


def cut_to_size(old, new):
    """Leaves the inode as it is, like a snapshot of the block device."""
    os.truncate(new, os.path.getsize(old))


@pytest.mark.parametrize(('lose', 'reason'), [(kraft.Node.reboot, 'the machine or container was restarted'),
                                              (put_back_the_logs, 'differs from what the last process wrote'),
                                              (lambda node: Path(node.data, '.kraft-doubt').touch(), 'a write or sync had failed')],
                         ids=['reboot', 'old-copy', 'failed-sync'])
def test_brokers_without_a_proof_wait_for_the_third(cluster, lose, reason):
    brokers = crash_all(cluster, 2, copy_disks)
    for node in brokers.nodes[:2]:
        lose(node)
    kraft.start_all(brokers.nodes[:2])
    kraft.wait_for('fencing of the third', lambda: [p.leader for p in replicated.partitions(brokers[1], 't')] == [-1] * 3)
    assert all(reason in Path(node.log_path).read_text() for node in brokers.nodes[:2])
    brokers[3].start()
    for index in range(3):
        brokers.wait_isr('t', [1, 2, 3], index)
        assert brokers.produce('t', wire.batch(), index) == 2


@pytest.mark.parametrize('has_stamp', [False, True])
def test_a_disk_from_before_a_topic_was_created_again_is_no_proof(cluster, has_stamp):
    brokers = replicated.start(cluster, brokers=1)
    node = brokers[11]
    brokers.create_topic('t', [[11]])
    brokers.produce('t', wire.batch([b'trimmed', b'kept']))
    if has_stamp:  # then the old log counts as a copy
        kraft.admin(node.address, 'topics', 'trim', 't', '--partition', '0', '--before', '1')
    with kraft.frozen(node):
        shutil.copytree(node.data, node.data + '.copy')
    kraft.admin(node.address, 'topics', 'delete', '--topic', 't')
    brokers.create_topic('t', [[11]])
    assert brokers.produce('t', wire.batch()) == 0
    node.kill()
    shutil.rmtree(node.data)
    shutil.move(node.data + '.copy', node.data)
    node.start()
    assert 'differs from what the last process wrote' in Path(node.log_path).read_text()


def test_another_logs_block_is_set_aside_and_a_torn_one_keeps_its_records(cluster):
    """One whose offsets fit can pass for valid data; see docs/internals/storage.md."""
    brokers = replicated.start(cluster, brokers=1, extra=kraft.UNSYNCED)
    node = brokers[11]
    values = {'source': b'other', 'longer-batches': b'mine, longer', 'torn': b'mine'}
    for topic, value in values.items():
        brokers.create_topic(topic, [[11]])
        for _ in range(8 if topic == 'source' else 4):
            brokers.produce(topic, wire.batch([value]))
    node.kill()
    logs = {topic: Path(node.data, f'{topic}-0', f'{0:020}.log') for topic in values}
    later = logs['source'].read_bytes()[logs['source'].stat().st_size // 4:]
    logs['longer-batches'].write_bytes(later[:logs['longer-batches'].stat().st_size])
    os.truncate(logs['torn'], logs['torn'].stat().st_size - 10)
    node.start()
    assert [brokers.produce(topic, wire.batch()) for topic in values] == [8, 0, 3]
    assert any(b'other' in path.read_bytes() for path in logs['longer-batches'].parent.glob('*.cutoff'))
