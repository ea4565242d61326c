# SPDX-License-Identifier: Apache-2.0
"""A leader writes only in an epoch above those in its log, also if the metadata has gone back."""
import shutil
import struct
from pathlib import Path

import disaster
import kraft
import pytest
import replicated
import wire


def epochs(node):
    """Of the batches of t-0."""
    stored, found = replicated.log_bytes(node.data, 't'), []
    while stored:
        length, epoch = struct.unpack_from('>ii', stored, 8)
        found.append(epoch)
        stored = stored[12 + length:]
    return found


def restart_all(brokers):
    for node in brokers.nodes:
        node.stop()
    kraft.start_all(brokers.nodes)


@pytest.mark.parametrize('count', [1, pytest.param(2, marks=pytest.mark.slow)])
def test_records_written_under_older_metadata_survive_a_crash(cluster, tmp_path, count):
    brokers = replicated.start(cluster, count)
    controller, = brokers.controllers
    ids = [node.id for node in brokers.nodes]
    brokers.create_topic('t', [ids])
    controller.stop()
    shutil.copytree(controller.data, tmp_path / 'copy')
    controller.start()
    for _ in range(4):
        restart_all(brokers)
        brokers.wait_isr('t', ids)
        brokers.produce('t', wire.batch())
    for node in [*brokers.nodes, controller]:
        node.stop()
    shutil.rmtree(controller.data)
    shutil.move(tmp_path / 'copy', controller.data)
    controller.start()
    disaster.lose_metadata(*brokers.nodes)
    for node in brokers.nodes:
        node.extra_arguments = ['--override', 'kraft.metadata.accept.older=true']
    kraft.start_all(brokers.nodes)
    for offset in 4, 5:
        brokers.wait_isr('t', ids)
        assert brokers.produce('t', wire.batch()) == offset
        leader = brokers.wait_leader('t')
        leader.kill()
        leader.extra_arguments = []
        leader.start()
    assert brokers.produce('t', wire.batch()) == 6
    brokers.wait_equal('t', ids)
    found = epochs(brokers.nodes[0])
    assert len(found) == 7
    assert found == sorted(set(found))


@pytest.mark.parametrize('fetch_bytes', [1, 1 << 20])
def test_a_log_whose_epochs_fall_gets_a_new_replica(cluster, fetch_bytes):
    falling = [0, 5, 5, 1, 7, 2, 2, 3]
    brokers = replicated.start(cluster, 2, extra={'replica.fetch.max.bytes': fetch_bytes})
    first, second = brokers.nodes
    brokers.create_topic('t', [[first.id]])
    brokers.produce('t', wire.batch())
    first.stop()
    for path in Path(first.data, 't-0').iterdir():
        if path.name != 'partition.metadata':
            path.unlink()
    batches = [wire.batch(base=offset) for offset in range(len(falling))]
    stored = b''.join(b[:12] + struct.pack('>i', epoch) + b[16:] for b, epoch in zip(batches, falling, strict=True))
    Path(first.data, 't-0', f'{0:020}.log').write_bytes(stored)
    first.start()
    assert brokers.produce('t', wire.batch()) == len(falling)

    kraft.admin(first.address, 'topics', 'alter', '--topic', 't', '--replication-factor', '2')
    brokers.wait_isr('t', [first.id, second.id])
    second.kill()
    second.start()
    assert brokers.produce('t', wire.batch()) == len(falling) + 1
    brokers.wait_equal('t', [first.id, second.id])
    assert epochs(second)[:len(falling)] == falling
    assert not list(Path(second.data).glob('t-0/*.cutoff'))
