# SPDX-License-Identifier: Apache-2.0
"""The last leader returns with less than it had, and the replica with the best log leads instead."""
import os
import shutil
from pathlib import Path

import pytest

import kraft
import replicated
import wire

PATIENT = {'broker.session.timeout.ms': 600000, 'kraft.election.recovery.wait.ms': 600000}
SEGMENT = 't-0/00000000000000000000.log'


def start(cluster, ids=(11, 12), **extra):
    brokers = replicated.start(cluster, brokers=len(ids), extra=PATIENT | extra)
    brokers.create_topic('t', [list(ids)])
    brokers.produce('t', wire.batch())
    return brokers


def explanation(node):
    return kraft.admin(node.address, 'partitions', 'explain', '--topic', 't', '--partition', '0', check=False).stdout


def restore(copy, directory):
    shutil.rmtree(directory)
    copy.rename(directory)


def start_and_stop_without_controller(brokers, node):
    brokers.controllers[0].stop()
    node.start(wait=False)
    kraft.wait_for('opened directory', lambda: not Path(node.data, '.kafka_cleanshutdown').exists())
    node.stop()
    brokers.controllers[0].start()


def old_disk(brokers, copy):
    restore(copy, brokers[11].data)


def old_disk_and_early_start(brokers, copy):
    old_disk(brokers, copy)
    start_and_stop_without_controller(brokers, brokers[11])


def no_folder_and_early_start(brokers, _copy):
    shutil.rmtree(Path(brokers[11].data, 't-0'))
    start_and_stop_without_controller(brokers, brokers[11])


def blank_disk_and_early_start(brokers, _copy):
    node = brokers[11]
    for entry in Path(node.data).iterdir():
        if entry.name != 'meta.properties':
            shutil.rmtree(entry) if entry.is_dir() else entry.unlink()
    brokers.controllers[0].stop()
    node.start(wait=False)
    kraft.wait_for('record of the loss', Path(node.data, '.kraft-lost-logs').exists)
    node.kill()
    brokers.controllers[0].start()


def unflushed_tail(brokers, copy):
    """A power cut that leaves no evidence: the checkpoints are as old as the log."""
    old_disk(brokers, copy)
    Path(brokers[11].data, '.kafka_cleanshutdown').unlink()


@pytest.mark.parametrize('lose', [old_disk_and_early_start, no_folder_and_early_start, blank_disk_and_early_start, unflushed_tail])
def test_the_partition_waits_for_the_intact_replica(cluster, tmp_path, lose):
    brokers = start(cluster)
    brokers[11].stop()
    shutil.copytree(brokers[11].data, tmp_path / 'copy')
    brokers[11].start()
    brokers.wait_isr('t', [11, 12])
    brokers.produce('t', wire.batch())
    stored = brokers.wait_equal('t', [11, 12])
    brokers[12].stop()
    brokers[11].stop()
    lose(brokers, tmp_path / 'copy')
    brokers[11].start()
    kraft.wait_for('explanation', lambda: 'for broker 12. To continue' in explanation(brokers[11]))
    brokers[12].start()
    assert brokers.wait_leader('t').id == 12
    brokers.wait_isr('t', [11, 12])
    assert brokers.wait_equal('t', [11, 12]) == stored
    assert 'leader=12 logs=11:epoch:' in brokers.controllers[0].log_tail()
    assert not Path(brokers[11].data, '.kraft-lost-logs').exists()


def test_a_short_log_that_shows_only_when_it_is_loaded_truncates_nobody(cluster):
    brokers = start(cluster)
    size = Path(brokers[11].data, SEGMENT).stat().st_size
    brokers.produce('t', wire.batch())
    stored = brokers.wait_equal('t', [11, 12])
    brokers[12].stop()
    brokers[11].stop()
    os.truncate(Path(brokers[11].data, SEGMENT), size)
    brokers[11].start()
    brokers[12].start()
    assert brokers.produce('t', wire.batch()) == 2
    brokers.wait_isr('t', [11, 12])
    kraft.wait_for('copy of the lost record', lambda: replicated.log_bytes(brokers[11].data, 't').startswith(stored))
    assert replicated.log_bytes(brokers[12].data, 't').startswith(stored)


def test_an_idle_follower_copies_again_what_a_load_has_cut_off(cluster):
    brokers = start(cluster, **{'kraft.log.scrub.bytes.per.second': 0})
    stored = brokers.wait_equal('t', [11, 12])
    brokers[12].stop()
    os.truncate(Path(brokers[12].data, SEGMENT), len(stored) - 1)
    brokers[12].start()
    brokers.wait_isr('t', [11, 12])
    brokers.create_topic('other', [[11, 12]])
    for _ in range(2):  # afterwards the fetch session has nothing left to say about 't'
        brokers.produce('other', wire.batch())
    assert replicated.log_bytes(brokers[12].data, 't') == stored[:-1]  # nothing has loaded it yet
    with wire.Client(brokers[12].port) as client:
        client.fetch('t', 0)
    assert brokers.wait_equal('t', [11, 12]) == stored
    brokers.wait_isr('t', [11, 12])


def test_a_hung_directory_does_not_hold_up_the_elections_of_another(cluster):
    brokers = start(cluster, **{'kraft.log.dir.stall.timeout.ms': 600000}, **kraft.UNSYNCED)
    node, second = brokers[12], Path(cluster.root, 'second')
    node.stop()
    node.extra = {**node.extra, 'log.dirs': f'{node.data},{second}'}
    node.format(cluster.cluster_id, '--no-initial-controllers', '--ignore-formatted')
    node.start()
    brokers.wait_isr('t', [11, 12])
    brokers.create_topic('hung', [[11, 12]])
    brokers.produce('hung', wire.batch())
    node.stop()
    epochs = second / 'hung-0' / 'leader-epoch-checkpoint'
    epochs.unlink()
    os.mkfifo(epochs)  # loading the log blocks
    brokers[11].kill()
    brokers[11].reboot()
    brokers[11].start()
    assert replicated.partitions(brokers[11], 't')[0].leader == -1
    node.start(wait=False)
    kraft.wait_for('leader', lambda: replicated.partitions(brokers[11], 't')[0].leader == 11)
    assert replicated.partitions(brokers[11], 'hung')[0].leader == -1


def test_a_requested_unclean_election_takes_the_longer_log(cluster):
    brokers = start(cluster, (11, 12, 13), **{'min.insync.replicas': 1})
    for node_id in (12, 13):
        brokers[node_id].stop()
        brokers.produce('t', wire.batch())
    brokers[11].stop()
    brokers[12].start()
    brokers[13].start()
    kraft.admin(brokers[12].address, 'topics', 'elect', '--topic', 't', '--unclean')
    assert brokers.wait_leader('t').id == 13
    assert brokers.produce('t', wire.batch()) == 2
