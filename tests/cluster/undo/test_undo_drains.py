# SPDX-License-Identifier: Apache-2.0
"""Drains and unregistrations count what is kept for an undo, and an undo leaves nothing on a drained disk."""
from pathlib import Path

import kraft
import pytest
import replicated
import wire
from terminal import at_terminal
from test_undo_deletion import delete
from test_undo_offsets import SETTINGS, TOPIC, admin, entry_of
from test_undo_removal import EACH_BATCH, QUICK, kept, offsets_in, trim, write


def wait_for_sizes(brokers):
    kraft.wait_for('the kept logs', lambda: entry_of(brokers, TOPIC)['bytes'])


def on_old_disk(cluster, extra=SETTINGS, configs=None):
    """One broker with three records in a topic on the first of its two disks."""
    old, new = (Path(cluster.root, name) for name in ('old', 'new'))
    settings = {'log.dirs': f'{old},{new}', 'metadata.log.dir': Path(cluster.root, 'metadata')}
    brokers = replicated.Brokers([cluster.single(extra=replicated.SETTINGS | extra | settings)])
    brokers.create_topic(TOPIC, [[1]], configs)
    write(brokers, 3)
    assert (old / f'{TOPIC}-0').exists()
    return brokers, old, new


def test_a_drain_names_the_deleted_topic_on_its_disk_whose_undo_moves_on_by_itself(cluster):
    brokers, old, new = on_old_disk(cluster)
    entry = delete(brokers)
    wait_for_sizes(brokers)
    drain = 'log-dirs', 'drain', '1', str(old), '--wait'
    last_copy = f'{old} of broker 1 has the last copy of records of entry {entry}'
    assert last_copy in admin(brokers, *drain, '--dry-run').stderr
    assert 'last copy' not in admin(brokers, 'log-dirs', 'drain', '1', str(new), '--dry-run').stderr
    assert last_copy in admin(brokers, *drain).stderr
    admin(brokers, 'undo', entry)
    kraft.wait_for('the move', lambda: (new / f'{TOPIC}-0').exists() and not (old / f'{TOPIC}-0').exists())
    assert offsets_in(brokers, TOPIC) == [0, 1, 2]
    assert 'last copy' not in admin(brokers, *drain).stderr


def test_an_undo_names_the_drained_disk_that_its_replica_cannot_leave(cluster):
    brokers, old, _ = on_old_disk(cluster)
    entry = delete(brokers)
    admin(brokers, 'configs', 'alter', '--broker', '1', '--set', 'cordoned.log.dirs=*')
    assert f'has put 1 replica into the drained directory {old} of broker 1' in admin(brokers, 'undo', entry).stderr


def test_trimmed_records_in_a_live_segment_are_named_until_they_are_accepted(cluster):
    brokers, old, _ = on_old_disk(cluster)
    trim(brokers, 2)
    entry = entry_of(brokers, TOPIC)['id']
    drain = 'log-dirs', 'drain', '1', str(old), '--wait'
    assert f'has the last copy of records of entry {entry}' in admin(brokers, *drain).stderr
    admin(brokers, 'accept', entry, '--yes')
    assert 'last copy' not in admin(brokers, *drain).stderr


def test_a_disk_has_the_last_copy_of_its_part_of_an_entry_with_two_trims(cluster):
    brokers, old, new = on_old_disk(cluster, QUICK, EACH_BATCH)
    write(brokers, 4)
    trim(brokers, 4)
    wait_for_sizes(brokers)
    drain = 'log-dirs', 'drain', '1', str(old), '--wait'
    assert 'has the last copy' in admin(brokers, *drain).stderr
    first_part = entry_of(brokers, TOPIC)['bytes']
    trim(brokers, 6)
    kraft.wait_for('the second part', lambda: entry_of(brokers, TOPIC)['bytes'] > first_part and list(new.glob('*-delete/removed-*')))
    assert 'has the last copy' in admin(brokers, *drain).stderr


def test_a_disk_has_the_last_copy_of_what_a_lowered_retention_removed_while_the_replica_was_there(cluster):
    brokers, old, new = on_old_disk(cluster, QUICK, EACH_BATCH)
    admin(brokers, 'topics', 'alter', TOPIC, '--config', 'retention.bytes=1', '--yes')
    wait_for_sizes(brokers)
    admin(brokers, 'partitions', 'move', TOPIC, '0', '--broker', '1', '--directory', str(new), '--wait')
    write(brokers, 3)
    kraft.wait_for('the second part', lambda: list(new.glob('*-delete/removed-4-5.tmp')))
    kraft.wait_for('the warning', lambda: 'has the last copy' in admin(brokers, 'log-dirs', 'drain', '1', str(new), '--dry-run').stderr, 15, 0.2)


@pytest.mark.parametrize('cause', ['trim', 'retention'])
def test_removed_records_that_another_broker_keeps_too_are_not_named(cluster, cause):
    brokers = replicated.start(cluster, 3, extra=QUICK)
    brokers.create_topic(TOPIC, [[11, 12]], EACH_BATCH)
    write(brokers, 4)
    if cause == 'trim':
        trim(brokers, 3)
    else:
        admin(brokers, 'topics', 'alter', TOPIC, '--config', 'retention.bytes=1', '--yes')
    kraft.wait_for('the kept segments', lambda: len(kept(brokers[11])) == len(kept(brokers[12])) == 3)
    drain = 'brokers', 'drain', '11', '--dry-run'
    kraft.wait_for('no warning', lambda: 'keeps' in (said := admin(brokers, *drain).stderr) and 'last copy' not in said, step=0.2)


def test_routine_trims_and_empty_topics_are_not_named(cluster):
    brokers, old, _ = on_old_disk(cluster)
    write(brokers, 3)
    for offset in range(1, 6):
        trim(brokers, offset)
    for name in 'empty', 'unused':
        brokers.create_topic(name, [[1]])
        delete(brokers, name)
    kraft.wait_for('the sizes', lambda: entry_of(brokers, 'unused')['bytes'] == 0)
    assert 'last copy' not in admin(brokers, 'log-dirs', 'drain', '1', str(old), '--wait').stderr


def test_the_last_of_two_holders_is_neither_drained_nor_unregistered_unawares(cluster):
    brokers = replicated.start(cluster, 3, extra=SETTINGS)
    brokers.create_topic(TOPIC, [[12, 13]])
    brokers.produce(TOPIC, wire.batch())
    entry = delete(brokers)
    wait_for_sizes(brokers)
    first = admin(brokers, 'brokers', 'drain', '12', '--wait')
    assert 'broker 12 keeps' in first.stderr and 'last copy' not in first.stderr
    last_copy = f'broker 13 has the last copy of records of entry {entry}'
    second = admin(brokers, 'brokers', 'drain', '13', '--wait')
    assert last_copy in second.stderr and 'To remove it' not in second.stdout
    brokers[13].stop()
    unregister = 'brokers', 'unregister', '13'
    kraft.wait_for('its fence', lambda: admin(brokers, *unregister, '--dry-run', check=False).returncode == 0, step=0.2)
    assert last_copy in admin(brokers, *unregister, '--dry-run').stderr
    status, shown = at_terminal(brokers[11], 'n\n', *unregister)
    assert status == 1 and last_copy in shown and 'Continue?' in shown
    assert last_copy in admin(brokers, *unregister).stderr


def test_an_undo_names_the_drained_broker_that_nobody_can_relieve(cluster):
    brokers = replicated.start(cluster, 2, extra=SETTINGS)
    brokers.create_topic(TOPIC, [[11, 12]])
    entry = delete(brokers)
    admin(brokers, 'brokers', 'drain', '12', '--wait')
    assert 'The drained broker 12 gets replicas' in admin(brokers, 'undo', entry).stdout


@pytest.mark.slow
def test_a_replica_that_was_copied_after_a_trim_is_no_copy_of_its_records(cluster):
    brokers = replicated.start(cluster, 4, extra=SETTINGS)
    brokers.create_topic(TOPIC, [[11, 12]])
    write(brokers, 3)
    trim(brokers, 2)
    assert 'last copy' not in admin(brokers, 'brokers', 'drain', '11', '--wait').stderr
    assert 'broker 12 has the last copy' in admin(brokers, 'brokers', 'drain', '12', '--dry-run').stderr
