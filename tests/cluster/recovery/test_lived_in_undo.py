# SPDX-License-Identifier: Apache-2.0
"""The guide's undoing of mistakes, on the lived-in cluster."""
import time

import pytest
from lived_in import PLAIN, QUEUE, READERS, TIERED, TRIMMED, by_partition
from sites import EARLIEST, until

pytestmark = pytest.mark.slow


def test_deleted_topics_come_back_and_the_tiered_one_is_refused_by_name(life):
    east, kept = life.east, [topic for topic in READERS if topic != TIERED]
    east.admin('topics', 'delete', *kept, '--yes')
    for topic in kept:
        east.admin('undo', east.entry(f'{topic} was deleted'), '--yes')
    life.check()
    assert 'tiered' in east.admin('topics', 'delete', TIERED, '--dry-run').stderr
    east.admin('topics', 'delete', TIERED, '--yes')
    refused = east.admin('undo', east.entry(f'{TIERED} was deleted'), '--yes', check=False)
    assert refused.returncode == 1 and 'tiered' in refused.stderr


def test_a_deleted_topic_gets_its_name_back_from_one_that_a_producer_has_written_to(life):
    east = life.east
    east.admin('topics', 'delete', PLAIN, '--yes')
    deletion = east.entry(f'{PLAIN} was deleted')
    east.create_topic(PLAIN, [[11, 12]])
    east.admin('produce', PLAIN, input='meanwhile')
    assert 'TOPIC_ALREADY_EXISTS' in east.admin('undo', deletion, '--yes', check=False).stderr
    east.admin('topics', 'delete', PLAIN, '--yes')
    newer = until('the newer deletion', lambda: (entry := east.entry(f'{PLAIN} was deleted')) != deletion and entry)
    east.admin('undo', deletion, '--yes')
    east.admin('undo', newer, '--as', 'saved', '--yes')
    assert east.values('saved') == ['meanwhile']
    east.admin('topics', 'delete', 'saved', '--yes')
    life.check()


@pytest.mark.parametrize('mistake', ['trim', 'retention'])
def test_removed_records_come_back_in_a_topic_where_the_group_goes_on(life, mistake):
    east, wanted = life.east, life.work.unfinished(PLAIN)
    if mistake == 'trim':
        east.admin('topics', 'trim', PLAIN, '--all-partitions', '--before', '-1', '--yes')
    else:
        east.admin('topics', 'alter', PLAIN, '-c', 'retention.ms=1', '--yes')
    until('the removal', lambda: all(east.offset(PLAIN, EARLIEST, index) == east.offset(PLAIN, partition=index) for index in (0, 1)))
    east.admin('undo', east.entry(PLAIN, 'trimmed' if mistake == 'trim' else 'retention'), '--as', 'saved', '--yes')
    assert by_partition(life.read(PLAIN, '--exit-eof', name='saved')) == by_partition(wanted)
    east.admin('groups', 'reset-offsets', READERS[PLAIN], '--topic', PLAIN, '--to-earliest', '--yes')
    east.admin('topics', 'delete', 'saved', '--yes')
    life.work.written[PLAIN] = []
    life.write(PLAIN, 3)
    life.check()


def test_reset_groups_get_their_positions_back_and_a_share_group_those_that_were_saved(life):
    east = life.east
    saved = east.admin('groups', 'reset-offsets', READERS[QUEUE], '--topic', QUEUE, '--to-current', '--export').stdout
    for topic, group in READERS.items():
        east.admin('groups', 'reset-offsets', group, '--topic', topic, '--to-latest', '--yes')
        if topic != QUEUE:
            east.admin('undo', east.entry(f'group {group} was reset', 'forward'), '--yes')
    east.admin('groups', 'reset-offsets', READERS[QUEUE], '--from-file', '-', '--yes', input=saved)
    life.check()


def test_deleted_consumer_groups_get_their_positions_back(life):
    for group in (group for topic, group in READERS.items() if topic != QUEUE):
        life.east.admin('groups', 'delete', group, '--yes')
        life.east.admin('undo', life.east.entry(f'group {group} ', 'deleted'), '--yes')
    life.check()


def test_undo_since_names_the_mistake_that_it_skips_among_routine_trims(life):
    for _ in range(2):  # more than three trims are routine
        life.live()
    east, wanted = life.east, life.work.unfinished(TRIMMED)
    since = int(time.time()) + 1
    until('that second', lambda: time.time() > since)
    east.admin('topics', 'trim', TRIMMED, '-p', '0', '--before', '-1', '--yes')
    east.admin('topics', 'delete', PLAIN, '--yes')
    east.entry(f'{PLAIN} was deleted')
    done = east.admin('undo', '--since', f'@{since}', '--yes', check=False)
    assert TRIMMED in done.stdout + done.stderr
    life.check_topic(PLAIN)
    east.admin('undo', east.entry(TRIMMED, 'trimmed'), '--as', 'saved', '--yes')
    assert east.values('saved')[-len(wanted):] == wanted


def test_an_undo_after_a_drain_leaves_nothing_on_the_drained_disk_or_the_drain_is_refused(life):
    east, node = life.east, life.east[11]
    east.admin('log-dirs', 'undrain', '11', east.old_disk(node))
    east.admin('topics', 'delete', PLAIN, '--yes')
    entry = east.entry(f'{PLAIN} was deleted')
    until('the kept records', lambda: not (east.disk(node) / f'{PLAIN}-0').exists())
    drain = 'log-dirs', 'drain', '11', east.disk(node), '--wait', '60', '--yes'
    done = east.admin(*drain, check=False, timeout=120)
    assert done.returncode == 0 or 'undo' in done.stdout + done.stderr
    east.admin('undo', entry, '--yes')
    if done.returncode != 0:
        east.admin(*drain, timeout=120)
    until('an empty disk', lambda: not list(east.disk(node).glob('*-[0-9]')))
    east.wait_in_sync()
    east[12].stop()
    life.check()
