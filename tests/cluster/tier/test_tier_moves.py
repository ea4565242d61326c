# SPDX-License-Identifier: Apache-2.0
"""Replicas of a tiered topic move between real brokers without the remote records."""
import contextlib
import json
import os

import kraft
import remote_wire
import replicated
import wire

BATCH = wire.batch([bytes(400000)])  # two fill a segment
BATCHES = 11
TIERED = {'remote.storage.enable': 'true', 'retention.ms': '-1', 'segment.ms': str(2**63 - 1),
          'segment.bytes': str(1 << 20), 'local.retention.bytes': str(2 * len(BATCH))}


def segments(node):
    return sorted(int(name[:-4]) for name in os.listdir(os.path.join(node.data, 'events-0')) if name.endswith('.log'))


def size(node):
    """None if a repair has just renamed a segment."""
    with contextlib.suppress(FileNotFoundError):
        return sum(os.path.getsize(os.path.join(node.data, 'events-0', f'{base:020}.log')) for base in segments(node))
    return None


def admin(brokers, command):
    return json.loads(kraft.admin(brokers.bootstrap, *command.split(), '--output', 'json', timeout=120).stdout)


def drain(brokers, broker):
    """Returns once every broker has seen the move, because the next command may ask any of them."""
    admin(brokers, f'brokers drain --broker {broker} --wait')
    kraft.wait_for('the new replicas', lambda: all(broker not in replicated.partitions(n, 'events')[0].replicas for n in brokers.nodes))


def start_and_upload(cluster, configs):
    settings = {'remote.log.storage.system.enable': 'true', 'rsm.config.storage.root': os.path.join(cluster.root, 'store'),
                'remote.log.manager.task.interval.ms': 50, 'log.retention.check.interval.ms': 100}
    brokers = replicated.start(cluster, extra=settings)
    brokers.create_topic('events', [[11, 12]], configs)
    for _ in range(BATCHES):
        brokers.produce('events', BATCH)
    with wire.Client(brokers[11].port) as client:
        kraft.wait_for('the last upload', lambda: remote_wire.list_offset(client, 'events', remote_wire.NEXT_UPLOAD).offset == 10, 30)
    return brokers


def read_everything(node):
    with wire.Client(node.port) as client:
        for offset in range(BATCHES):
            records = kraft.wait_for(f'offset {offset}', lambda at=offset: client.fetch('events', at, max_wait=100)[2][0][3], 30)
            assert int.from_bytes(records[:8], 'big') == offset


def test_a_drain_copies_only_the_tail(cluster):
    brokers = start_and_upload(cluster, TIERED)
    kraft.wait_for('local retention', lambda: segments(brokers[11]) == segments(brokers[12]) == [8, 10], 30)

    drain(brokers, 11)
    assert segments(brokers[13]) == [10]
    assert admin(brokers, 'rebalance --status')['bytes'] == 3 * len(BATCH)

    def verify():
        """It ends at the lowest high watermark, and a follower's lags by one fetch."""
        found = admin(brokers, 'partitions verify events')['partitions'][0]
        return found['end_offset'] == BATCHES and found
    verified = kraft.wait_for('a check of every record', verify, 30, 0.1)
    assert (verified['state'], verified['start_offset'], verified['end_offset']) == ('intact', 10, BATCHES)

    brokers[12].kill()
    brokers.wait_isr('events', [13])
    read_everything(brokers[13])


def test_a_new_replica_copies_the_leaders_older_records_once_tiering_is_off(cluster):
    brokers = start_and_upload(cluster, {**TIERED, 'local.retention.bytes': '-2'})
    drain(brokers, 12)
    assert segments(brokers[13]) == [10]

    admin(brokers, 'topics alter events -c remote.storage.enable=false -c remote.log.delete.on.disable=true')
    kraft.wait_for('the copy', lambda: size(brokers[13]) == BATCHES * len(BATCH), 30)
    brokers[11].kill()
    brokers.wait_isr('events', [13])
    read_everything(brokers[13])
