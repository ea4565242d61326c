# SPDX-License-Identifier: Apache-2.0
"""The undo of trims and lowered retentions on both sides of a failback, which gives their offsets to other records."""
import json

import monitoring
import pytest
import sites
from sites import EARLIEST, until, wait_equal

SMALL_SEGMENTS = {'internal.segment.bytes': 1024, 'file.delete.delay.ms': 0}


def trim(site, topic, offset):
    site.admin('topics', 'trim', topic, '-p', '0', '--before', str(offset), '--yes')


def trims_of(site, topic):
    """Newest first."""
    entries = json.loads(site.admin('history', '-o', 'json').stdout)
    return [e['id'] for e in entries if e['type'] == 'records_removed' and e['subject'] == topic]


def left_by_retention(site, topic):
    """Reads only once one record is left, because a consumer fails if the retention overtakes it."""
    until('the removal', lambda: site.offset(topic, EARLIEST) == site.offset(topic) - 1)
    return site.values(topic)


def test_a_trim_after_a_failback_is_an_entry_of_its_own_with_the_new_records(east, west):
    name = 'retrimmed'
    east.create_topic(name, [[1]], SMALL_SEGMENTS)
    east.write(name, b'both')
    west.mirror(name, east)
    wait_equal(east, west, name)
    west.promote(name, '--force')
    tail, new = [f'tail{i}' for i in range(6)], [f'new{i}'.ljust(600, '.') for i in range(6)]
    east.write(name, *map(str.encode, tail))
    trim(east, name, 6)
    west.write(name, *map(str.encode, new))
    west.admin('mirror', 'reverse', name)
    east.admin('mirror', 'reverse', name)
    trim(east, name, 5)
    later, earlier = until('both entries', lambda: len(ids := trims_of(east, name)) == 2 and ids)
    removed = [value for value in ['both', *new] if value not in east.values(name)]
    assert new[0] in removed
    for entry, wanted in (later, removed), (earlier, ['both', *tail[:5]]):
        east.admin('undo', entry, '--as', f'back-{entry}')
        assert east.values(f'back-{entry}') == wanted


def write(site, topic, word, count):
    """Returns the values, each of which fills a segment."""
    values = [f'{word}{i}'.ljust(600, '.') for i in range(count)]
    site.write(topic, *map(str.encode, values))
    return values


def fork(east, west, name):
    west.mirror(name, east)
    wait_equal(east, west, name)
    west.promote(name, '--force')


def undone(site, entry):
    site.admin('undo', entry, '--as', f'back-{entry}')
    return site.values(f'back-{entry}')


def test_a_retention_that_lasts_across_a_failback_has_an_entry_for_each_side(east, west):
    name = 'lowered'
    east.create_topic(name, [[1]], SMALL_SEGMENTS)
    east.admin('topics', 'alter', name, '--config', 'retention.bytes=1', '--yes')
    fork(east, west, name)
    tail = write(east, name, 'tail', 8)
    until('the removal', lambda: east.offset(name, EARLIEST) == 7)
    west.admin('mirror', 'reverse', name)
    east.admin('mirror', 'reverse', name)
    new = write(east, name, 'new', 3)
    assert left_by_retention(east, name) == new[2:]
    later, earlier = trims_of(east, name)
    assert f'Entry {earlier} has what was removed before' in east.admin('undo', later, '--dry-run').stdout
    assert (undone(east, later), undone(east, earlier)) == (new[:2], tail[:7])
    assert 'retention.bytes' not in east.admin('topics', 'describe', name).stdout


def test_a_retention_is_put_back_at_the_source_before_its_undo_on_the_copy(east, west):
    name = 'switched'
    east.create_topic(name, [[1]], SMALL_SEGMENTS | {'retention.bytes': 123456})
    west.mirror(name, east)
    old = write(east, name, 'old', 3)
    wait_equal(east, west, name)
    east.admin('topics', 'alter', name, '--config', 'retention.bytes=1', '--yes')
    assert left_by_retention(east, name) == old[2:]
    west.admin('mirror', 'reverse', name)
    entry, = trims_of(east, name)
    refused = east.admin('undo', entry, check=False)
    assert refused.returncode == 1 and 'Set retention.bytes back to 123456 at the source' in refused.stderr
    assert '123456' not in east.admin('configs', 'describe', name).stdout
    west.admin('topics', 'alter', name, '--config', 'retention.bytes=123456', '--yes')
    until('the copied config', lambda: '123456' in east.admin('configs', 'describe', name).stdout)
    assert undone(east, entry) == old[:2]


def test_an_accepted_retention_gets_no_new_entry_from_the_one_before_the_failback(east, west):
    name = 'meant'
    east.create_topic(name, [[1]], SMALL_SEGMENTS)
    east.admin('topics', 'alter', name, '--config', 'retention.bytes=1', '--yes')
    west.mirror(name, east)
    wait_equal(east, west, name)
    west.admin('mirror', 'reverse', name)
    east.admin('mirror', 'reverse', name)
    later, earlier = until('both entries', lambda: len(ids := trims_of(east, name)) == 2 and ids)
    east.admin('accept', later, '--yes')
    new = write(east, name, 'new', 3)
    assert left_by_retention(east, name) == new[2:]
    assert trims_of(east, name) == [earlier]


def test_routine_trims_keep_their_records_although_a_failback_lowers_the_log_start(east, west):
    name = 'routine'
    east.create_topic(name, [[1]], SMALL_SEGMENTS)
    fork(east, west, name)
    tail = write(east, name, 'tail', 8)
    for offset in range(1, 7):
        trim(east, name, offset)
    west.admin('mirror', 'reverse', name)
    entry, = trims_of(east, name)
    assert undone(east, entry) == tail[:6]


@pytest.mark.slow
def test_a_replica_that_came_after_the_failback_gives_no_records_for_an_earlier_trim(cluster, west):
    name = 'moved'
    east = sites.Site(monitoring.trio(cluster, settings=dict(sites.SINGLE)).nodes)
    east.create_topic(name, [[1]], SMALL_SEGMENTS)
    fork(east, west, name)
    tail = write(east, name, 'tail', 4)
    trim(east, name, 3)
    write(west, name, 'new', 4)
    west.admin('mirror', 'reverse', name)
    wait_equal(west, east, name)
    east.admin('partitions', 'move', name, '0', '--to', '2', '--wait')
    entry, = trims_of(east, name)
    east[1].stop()
    refused = east.admin('undo', entry, check=False)
    assert refused.returncode == 1 and 'broker 1 is down' in refused.stderr
    east[1].start()
    assert undone(east, entry) == tail[:3]
