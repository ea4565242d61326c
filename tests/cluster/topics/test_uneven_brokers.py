# SPDX-License-Identifier: Apache-2.0
"""Moves among brokers whose files and disks differ cost no record and no write."""
import os
import re
import shutil
import struct
from pathlib import Path

import kraft
import pytest
import replicated
import wire
from steady_load import Load
from test_full_disk import Disk
from test_scaling import ask, refusal, run

MEGABYTE = wire.batch([bytes(1_000_000)])  # its timestamp is years old
HASTY = {'log.retention.check.interval.ms': 200, 'log.segment.delete.delay.ms': 0, 'kraft.autopilot.interval.ms': 500}


@pytest.fixture
def new_disk():
    disks = []

    def mount(megabytes, percent_used=0):
        disks.append(Disk('tmpfs'))
        assert disks[-1].remount(f'size={megabytes}m')
        disks[-1].fill(leave=(megabytes << 20) * (100 - percent_used) // 100)
        return f'{disks[-1].path}/data'
    yield mount
    for disk in disks:
        disk.remove()


def percent_used(directory):
    usage = shutil.disk_usage(directory)
    return 100 * usage.used / usage.total


def join(cluster, brokers, node_id, settings):
    node = cluster.add(node_id, roles='broker', bootstrap=brokers.controllers[0].bootstrap, extra=HASTY | settings)
    node.format(cluster.cluster_id, '--no-initial-controllers')
    brokers.nodes.append(node.start())


def start(cluster, *log_dirs, settings=None):
    """Brokers from 11 on, whose files keep records for ever."""
    brokers = replicated.start(cluster, 0, extra=HASTY)
    for node_id, directories in enumerate(log_dirs, 11):
        join(cluster, brokers, node_id, {'log.retention.hours': -1, 'log.dirs': directories} | (settings or {}))
    return brokers


def fill(brokers, topic, assignment, megabytes):
    brokers.create_topic(topic, assignment)
    for partition, size in enumerate(megabytes):
        for _ in range(size):
            brokers.produce(topic, MEGABYTE, partition)


def reassign(node, topic, targets):
    """Kafka's AlterPartitionReassignments, with the new broker of each partition. Returns the response's bytes."""
    partitions = b''.join(struct.pack('>ibib', index, 2, broker, 0) for index, broker in enumerate(targets))
    body = struct.pack('>bibb', 0, 10000, 2, len(topic) + 1) + topic.encode() + bytes([len(targets) + 1]) + partitions + bytes(2)
    return kraft.call(node.port, 45, 0, body, 30)


@pytest.mark.slow
def test_three_brokers_become_six_and_the_first_three_retire(cluster, new_disk):
    brokers = start(cluster, new_disk(200, 25), new_disk(250, 35), new_disk(300, 40), settings={'message.max.bytes': 3_000_000, 'min.insync.replicas': 2})
    layout = [[11, 12, 13], [12, 13, 11], [13, 11, 12]] * 4
    fill(brokers, 'archive', layout, [3, 5, 7] * 4)
    brokers.create_topic('events', layout)
    stored = [archive_hash(brokers[11], partition) for partition in range(12)]
    with Load(brokers) as load:
        for node_id, size in (14, 250), (15, 320), (16, 400):
            join(cluster, brokers, node_id, {'log.dirs': new_disk(size, 51)})
        assert all(percent_used(node.extra['log.dirs']) > 50 for node in brokers.nodes)
        assert 'the cluster applies log.retention.hours=-1' in run(brokers, 'health --wait').stdout
        load.wait_for_more()
        assert ask(brokers, 'rebalance --execute --throttle 50MB --wait')['copies'] > 30
        load.wait_for_more()
        plan = ask(brokers, 'brokers drain 11 12 13 --wait')
        for node_id in 11, 12, 13:
            brokers[node_id].stop()
            run(brokers, f'brokers unregister {node_id}')
            load.wait_for_more()
        for node in brokers.running():
            run(brokers, 'health --wait')
            node.stop()
            node.start()
            load.wait_for_more()
    load.settings['bootstrap.servers'] = brokers[14].address
    load.assert_nothing_lost()
    for row in plan['brokers'][3:]:
        node, (disk,) = brokers[row['broker']], row['disks']
        assert [archive_hash(node, partition) for partition in range(12)] == stored
        assert percent_used(node.extra['log.dirs']) == pytest.approx(100 * disk['used_bytes_after'] / disk['total_bytes'], abs=3)
    assert {row['start_offset'] for row in ask(brokers, 'topics offsets archive')} == {0}
    brokers.produce('archive', wire.batch([bytes(2_000_000)]))


def archive_hash(node, partition):
    return hash(replicated.log_bytes(node.extra['log.dirs'], 'archive', partition))


def test_no_command_starts_copies_that_do_not_fit(cluster, new_disk):
    brokers = start(cluster, new_disk(300), new_disk(200, 76))
    fill(brokers, 't', [[11]] * 2, [2, 25])
    for command in 'brokers drain 11', 'topics alter t --replication-factor 2', 'partitions move t 1 --to 12':
        assert 'Nothing was moved. Moves fill a disk to 90 %' in refusal(brokers, command)
    assert re.search(r' 80 % -> 84 %\n', run(brokers, 'partitions move t 0 --to 12 --dry-run').stdout)  # with a journal
    wait_for_reports(brokers, 27)
    assert reassign(brokers[11], 't', [12, 12]).count(b'For t-1, broker 12 has no room') == 2
    assert [partition.replicas for partition in replicated.partitions(brokers[11], 't')] == [[11], [11]]
    assert b'no room' not in reassign(brokers[11], 't', [12])
    brokers.wait_isr('t', [12])


def wait_for_reports(brokers, megabytes):
    def have_come():
        rows = ask(brokers, 'autopilot')['brokers']
        return len(rows) == len(brokers.nodes) and all(row['capacity'] > 0 for row in rows) and sum(row['bytes'] for row in rows) > megabytes * 1e6
    kraft.wait_for('load reports', have_come)


def test_small_copies_leave_the_only_disk_for_a_large_one(cluster, new_disk):
    large, small = new_disk(56), new_disk(44)
    brokers = start(cluster, new_disk(200), f'{large},{small}')
    fill(brokers, 't', [[11]] * 3, [9, 9, 32])
    wait_for_reports(brokers, 50)
    run(brokers, 'brokers drain 11 --wait')
    assert [os.path.isdir(f'{large}/t-{partition}') for partition in range(3)] == [False, False, True]


def test_a_copy_leaves_a_disk_that_fills(cluster, new_disk):
    large, small = new_disk(70), new_disk(60)
    brokers = start(cluster, new_disk(200), f'{large},{small}')
    fill(brokers, 't', [[11]], [20])
    wait_for_reports(brokers, 20)
    run(brokers, 'brokers drain 11 --throttle 10KB')
    kraft.wait_for('start of the copy', lambda: os.path.isdir(f'{large}/t-0'))
    Path(large).with_name('ballast').write_bytes(bytes(40 << 20))
    run(brokers, 'rebalance --resume --throttle 100MB --wait')
    assert os.path.isdir(f'{small}/t-0')


def test_a_plan_knows_that_a_replica_needs_one_disk(cluster, new_disk):
    """Broker 12 has room for three replicas in all, but each of its disks only for one."""
    brokers = start(cluster, new_disk(200), f'{new_disk(40)},{new_disk(40)}', new_disk(200, 71))
    fill(brokers, 't', [[11]] * 4, [10] * 4)
    assert [row['replicas_after'] for row in ask(brokers, 'brokers drain 11 --wait')['brokers']] == [0, 2, 2]


def test_a_plan_leaves_room_for_the_journal_of_an_empty_disk(cluster, new_disk):
    """The replica would just fit on broker 12, were it not for the journal that it brings along."""
    brokers = start(cluster, new_disk(200), new_disk(40), new_disk(200, 60))
    fill(brokers, 't', [[11]] * 2, [20] * 2)
    assert [row['replicas_after'] for row in ask(brokers, 'brokers drain 11 --wait')['brokers']] == [0, 0, 2]


def test_a_copied_disk_under_another_id_is_named(cluster):
    brokers = replicated.start(cluster, 1)
    brokers[11].stop()
    copy = cluster.add(12, roles='broker', bootstrap=brokers[11].bootstrap)
    shutil.copytree(brokers[11].data, copy.data)
    meta = Path(copy.data, 'meta.properties')
    meta.write_text(meta.read_text().replace('node.id=11', 'node.id=12'))
    copy.write_config()
    copy.start(wait=False)
    kraft.wait_for('the reason', lambda: 'already registered by broker 11: was the disk copied?' in copy.log_tail())


def test_the_controller_decides_what_a_brokers_file_leaves_unset_for_an_automatic_topic(cluster):
    brokers = replicated.start(cluster, 1, extra={'default.replication.factor': 2, 'num.partitions': 3})
    for node_id, settings, expected in (12, {}, [2, 2, 2]), (13, {'num.partitions': 1}, [2]):
        join(cluster, brokers, node_id, settings)
        topic = f'through-{node_id}'

        def created(node=brokers[node_id], topic=topic):
            with wire.Client(node.port) as client:
                client.call(wire.METADATA, 4, wire.array([wire.string(topic)]) + b'\1')
            return replicated.partitions(node, topic)
        assert [len(partition.replicas) for partition in kraft.wait_for('the topic', created)] == expected


@pytest.mark.parametrize('role', ['broker', 'controller'])
def test_the_example_files_of_separate_nodes_leave_the_replicas_to_the_cluster(role):
    lines = Path(kraft.TOP, f'deploy/config/{role}.properties').read_text().splitlines()
    assert not [line for line in lines if line.startswith(('default.replication.factor', 'min.insync.replicas'))]


@pytest.mark.parametrize('role', ['broker', 'controller', 'combined'])
def test_an_example_file_knows_the_listeners_of_both_roles(role):
    """So the three keys that the guide names are enough to change the node's roles."""
    text = Path(kraft.TOP, f'deploy/config/{role}.properties').read_text()
    assert 'PLAINTEXT:PLAINTEXT' in text and 'CONTROLLER:PLAINTEXT' in text
