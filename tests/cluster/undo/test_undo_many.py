# SPDX-License-Identifier: Apache-2.0
"""Undoing several entries at once, replacing an empty namesake, and the rights of what comes back."""
import json
import time
from pathlib import Path

import guarded
import kraft
import pytest
import replicated
import wire
from test_undo_offsets import TOPIC, admin, entry_of, history
from test_undo_removal import EACH_BATCH, kept, offsets_in, refusal, start, start_of, trim, undo, write


def undo_all(brokers, *options, status=0):
    """The result for each entry, oldest first."""
    kraft.wait_for('the sizes', lambda: all(e['bytes'] is not None for e in history(brokers)))
    done = admin(brokers, 'undo', *options, '-o', 'json', check=False)
    assert done.returncode == status, done
    return [e['result'] for e in reversed(json.loads(done.stdout)['entries'])]


def test_recreated_topics_come_back_by_their_time_and_one_with_new_records_stays(cluster):
    brokers = start(cluster)
    names = ['replaced', 'twice', 'used']
    with wire.Client(brokers[11].port) as client:
        client.create_topics(names)
        for name in names:
            brokers.produce(name, wire.batch([b'0', b'1']))
        client.delete_topics(names)
        client.create_topics(names, 3)
        brokers.produce('used', wire.batch([b'0']), 2)
        client.delete_topics(['twice'])
    assert undo_all(brokers, '--since', '10m', '--dry-run', status=1) == ['planned', 'planned', 'refused', 'skipped']
    assert 'in place of an empty topic' in admin(brokers, 'undo', '--since', '10m', '--dry-run', check=False).stdout
    assert {e['state'] for e in history(brokers)} == {'kept'}
    assert undo_all(brokers, '--since', '10m', status=1) == ['undone', 'undone', 'failed', 'skipped']
    assert offsets_in(brokers, 'replaced') == offsets_in(brokers, 'twice') == [0, 1]
    admin(brokers, 'topics', 'delete', 'used', '--yes')
    newer = entry_of(brokers, 'used')['id']
    assert undo_all(brokers, '--since', '10m').count('undone') == 2
    assert offsets_in(brokers, 'used') == [0, 1] and brokers.produce(f'used-undone-{newer}', wire.batch(), 2) == 1
    assert 'no entry of that time' in admin(brokers, 'undo', '--since', '2h', '--until', '1h', check=False).stderr


def test_two_retentions_and_the_deletion_of_their_topic_are_undone_in_their_order(cluster):
    brokers = start(cluster, configs=EACH_BATCH)
    for end, value in (2, 3000), (4, 30):
        admin(brokers, 'topics', 'alter', TOPIC, '--config', f'retention.ms={value}', '--yes')
        write(brokers, 2)
        kraft.wait_for('the removal', lambda end=end: start_of(brokers) == end)
    admin(brokers, 'topics', 'delete', TOPIC, '--yes')
    ids = [e['id'] for e in reversed(history(brokers))]
    assert admin(brokers, 'undo', *ids, '--as', 'x', check=False).returncode == 2
    assert undo_all(brokers, *ids) == ['undone'] * 3
    assert [offsets_in(brokers, f'{TOPIC}-undone-{entry}') for entry in ids[:2]] == [[0, 1], [2, 3]]
    assert 'retention.ms' not in admin(brokers, 'topics', 'describe', TOPIC).stdout


def test_a_trim_that_joined_an_older_entry_is_found_by_its_own_time(cluster):
    brokers = start(cluster, configs=EACH_BATCH)
    write(brokers, 4)
    trim(brokers, 1)
    entry = entry_of(brokers, TOPIC)['id']
    since = f'@{int(time.time() * 1000) + 1}'
    assert 'no entry of that time' in admin(brokers, 'undo', '--since', since, check=False).stderr
    trim(brokers, 3)
    assert undo_all(brokers, '--since', since) == ['undone']
    assert offsets_in(brokers, f'{TOPIC}-undone-{entry}') == [0, 1, 2]


def test_routine_trims_that_began_earlier_are_named_as_skipped(cluster):
    brokers = start(cluster, configs=EACH_BATCH)
    write(brokers, 8)
    for offset in range(1, 6):
        trim(brokers, offset)
    brokers.create_topic('drafts', [[11]])
    since = f'@{int(time.time() * 1000) + 1}'
    trim(brokers, 8)
    admin(brokers, 'topics', 'delete', 'drafts', '--yes')
    assert undo_all(brokers, '--since', since) == ['skipped', 'undone']


def test_the_timeline_counts_a_trim_that_several_leaders_report(cluster):
    brokers = start(cluster, 2, partitions=2)
    for partition in 0, 1:
        brokers.produce(TOPIC, wire.batch([b'0', b'1']), partition)
    admin(brokers, 'topics', 'trim', TOPIC, '--all-partitions', '--before', '2', '--yes')

    def told():
        return [row['what'] for row in json.loads(admin(brokers, 'history', '--since', '1h', '-o', 'json').stdout) if row['kind'] == 'records']
    kraft.wait_for('both reports', lambda: told() == [f'{TOPIC} was trimmed by 4 offsets in 2 partitions'])
    admin(brokers, 'accept', entry_of(brokers, TOPIC)['id'], '--yes')
    assert told() == [f'{TOPIC} was trimmed']


def test_a_name_is_used_again_at_once_and_each_of_its_topics_is_kept(cluster):
    brokers = start(cluster)
    with wire.Client(brokers[11].port) as client:
        for count in 1, 2, 3:
            client.create_topics(['again'], 200)
            for partition in range(0, 200, 9):
                assert brokers.produce('again', wire.batch([b'%d' % i for i in range(count)]), partition) == 0
            client.delete_topics(['again'])
    brokers[11].stop()
    brokers[11].start()
    admin(brokers, 'undo', history(brokers)[1]['id'])
    assert offsets_in(brokers, 'again') == [0, 1]


def test_the_parts_that_two_brokers_have_come_back_one_after_the_other(cluster):
    brokers = start(cluster, 2, configs=EACH_BATCH)
    admin(brokers, 'topics', 'alter', TOPIC, '--replication-factor', '1', '--yes', '--wait')
    write(brokers, 6)
    trim(brokers, 3)
    old = brokers.wait_leader(TOPIC).id
    admin(brokers, 'partitions', 'move', TOPIC, '0', '--from', str(old), '--to', str(23 - old))
    kraft.wait_for('the move', lambda: brokers.wait_leader(TOPIC).id != old)
    # Until then the former replica would keep the records of the next trim too.
    kraft.wait_for('the former replica to go', lambda: not Path(brokers[old].data, f'{TOPIC}-0').exists())
    trim(brokers, 5)
    entry = entry_of(brokers, TOPIC)['id']
    assert 'undo it again' in admin(brokers, 'undo', entry, '--as', 'first', check=False).stderr
    admin(brokers, 'undo', entry, '--as', 'second')
    assert (offsets_in(brokers, 'first'), offsets_in(brokers, 'second')) == ([0, 1, 2], [3, 4])


@pytest.mark.slow
def test_the_entry_stays_while_a_former_replica_with_its_records_is_down(cluster):
    brokers = start(cluster, 2, configs=EACH_BATCH)
    admin(brokers, 'topics', 'alter', TOPIC, '--replication-factor', '1', '--yes', '--wait')
    write(brokers, 6)
    trim(brokers, 3)
    old = brokers.wait_leader(TOPIC)
    admin(brokers, 'partitions', 'move', TOPIC, '0', '--from', str(old.id), '--to', str(23 - old.id), '--wait')
    kraft.wait_for('the kept segments', lambda: len(kept(old)) == 3)
    old.stop()
    assert f'broker {old.id} is down and may have them' in refusal(brokers)
    old.start()
    admin(brokers, 'health', '--wait')
    assert offsets_in(brokers, undo(brokers)) == [0, 1, 2]


@pytest.mark.parametrize('acls, opened', [
    ([('ann', '*'), ('ann', TOPIC, '--permission', 'deny')], 'User:ann read'),
    ([('*', 'back')], 'everyone read'),
    ([('ann', 'back'), ('ann', TOPIC, '--host', '10.0.0.1')], 'User:ann read'),
    ([('ann', '*'), ('*', TOPIC, '--permission', 'deny', '--host', '10.0.0.1')], 'User:ann from 10.0.0.1 read'),
    ([('ann', '*'), ('bo', TOPIC)], None)])
def test_a_name_that_more_people_may_read_is_refused(cluster, acls, opened):
    node = guarded.Node(cluster, ['ann'])
    node.create_topic(TOPIC)
    brokers = replicated.Brokers([node.server])
    for user, *resource in acls:
        node.allow(user, 'read', '--topic', *resource)
    admin(brokers, 'topics', 'delete', TOPIC, '--yes')
    entry = entry_of(brokers, TOPIC)['id']
    done = admin(brokers, 'undo', entry, '--as', 'back', check=False)
    if opened:
        assert done.returncode == 1 and f'would let {opened}' in done.stderr
        admin(brokers, 'undo', entry)
    else:
        assert done.returncode == 0 and 'do not let User:bo read' in done.stdout
