# SPDX-License-Identifier: Apache-2.0
"""The plan of a reversal says what then happens."""
import json
import shutil
import time
from pathlib import Path

import kraft
import monitoring
import pytest
import wire
from sites import keyed, until, wait_equal
from test_mirror_failbacks import mirrored, undo

pytestmark = pytest.mark.slow
DESCRIBE_ACLS = 29


def plan_of(site, name, *options):
    return json.loads(site.admin('mirror', 'reverse', name, '-o', 'json', *options).stdout)['plan']


def cuts(site, name, *options):
    return [(row['fork_offset'], row['records']) for row in plan_of(site, name, *options)['cuts']]


def write(site, name, value, count):
    for i in range(count):
        site.produce(name, keyed(b'%s-%d' % (value, i), value))


def take_image(site, folder):
    site[1].stop()
    shutil.copytree(site[1].data, folder / 'image')
    site[1].start()


def start_on_image(site, folder):
    shutil.rmtree(site[1].data)
    shutil.move(folder / 'image', site[1].data)
    site[1].start()


def restored(east, west, name, folder, configs=None, west_does=('promote', '--force'), first_age_ms=0):
    """Leaves west promoted at offset 8, and east on an image of its disk that ends at 3."""
    mirrored(east, west, name, configs)
    write(east, name, b'both', 2)
    take_image(east, folder)
    for i in range(5):
        east.produce(name, keyed(b'lost-%d' % i, b'lost', first_age_ms if i == 0 else 0))
    wait_equal(east, west, name)
    east[1].stop()
    west.admin('mirror', *west_does, name)
    start_on_image(east, folder)


def replay_tail(east, west, name):
    west.admin('replay', '--topic', name, '--partition', '0', *Path(east[1].data, f'{name}-0').glob('*-fork-*.cutoff'))
    wait_equal(west, east, name)


@pytest.mark.parametrize('count', [2, 7])
def test_the_tail_of_a_restored_source_begins_at_the_first_batch_that_differs(east, west, tmp_path, count):
    name = f'restored-{count}'
    restored(east, west, name, tmp_path)
    assert cuts(west, name, '--dry-run') == []
    write(east, name, b'new', count)
    monitoring.commit(east.nodes, name, name, 3 + count)
    assert cuts(west, name) == [(3, count)]
    assert east.committed(name, name) == 3
    replay_tail(east, west, name)
    assert east.values(name) == ['both'] * 3 + ['lost'] * 5 + ['new'] * count


def test_a_batch_of_a_restored_source_that_spans_the_fork_is_a_tail(east, west, tmp_path):
    restored(east, west, 'across', tmp_path, {'retention.ms': -1})
    east.produce('across', wire.batch([b'new'] * 7))
    assert cuts(west, 'across') == [(3, 7)]
    replay_tail(east, west, 'across')
    assert east.values('across').count('new') == 7


def test_the_tail_of_a_compacted_log_has_all_that_differs_and_what_cannot_be_compared_in_front_of_it(east, west, tmp_path):
    restored(east, west, 'gaps', tmp_path, {'cleanup.policy': 'compact'})
    for key in b'both-1', b'lost-0', b'lost-4', b'new-1':
        west.produce('gaps', keyed(key, b'later'))
    west.admin('topics', 'alter', 'gaps', '-c', 'max.compaction.lag.ms=50')
    until('the compaction', lambda: west.values('gaps').count('lost') == 3)
    assert cuts(west, 'gaps', '--dry-run') == []
    write(east, 'gaps', b'new', 6)
    assert cuts(west, 'gaps') == [(2, 7)]
    west.admin('replay', '--topic', 'gaps', '--partition', '0', *Path(east[1].data, 'gaps-0').glob('*-fork-2.cutoff'))
    values = west.values('gaps')
    assert (values.count('new'), values.count('later'), values.count('both')) == (5, 4, 2)


@pytest.mark.parametrize('count', [2, 7])
def test_a_restored_source_keeps_its_records_at_offsets_that_the_new_source_has_deleted(east, west, tmp_path, count):
    name = f'deleted-{count}'
    restored(east, west, name, tmp_path, first_age_ms=-600000)
    west.admin('topics', 'trim', name, '-p', '0', '--before', '8', '--yes')
    assert cuts(west, name, '--dry-run') == []
    write(east, name, b'new', count)
    assert cuts(west, name) == [(0, 3 + count)]
    undo(east, name)
    assert west.values(name) == ['both'] * 3 + ['new'] * count


def test_a_restored_source_keeps_its_records_at_offsets_that_the_new_source_has_compacted(east, west, tmp_path):
    restored(east, west, 'hidden', tmp_path, {'cleanup.policy': 'compact'})
    for i in range(5):
        west.produce('hidden', keyed(b'lost-%d' % i, b'later'))
    west.admin('topics', 'alter', 'hidden', '-c', 'max.compaction.lag.ms=50')
    until('the compaction', lambda: 'lost' not in west.values('hidden'))
    write(east, 'hidden', b'new', 4)
    assert cuts(west, 'hidden') == [(3, 4)]
    undo(east, 'hidden')
    assert west.values('hidden') == ['both'] * 3 + ['later'] * 5 + ['new'] * 4


def test_a_backfill_that_both_sites_have_compacted_is_not_taken_for_a_restore(east, west):
    mirrored(east, west, 'backfill', {'cleanup.policy': 'compact', 'internal.segment.bytes': 1024})
    west.admin('topics', 'alter', 'backfill', '-c', 'internal.segment.bytes=1024')
    write(east, 'backfill', b'current', 1)
    for i in range(4):
        east.produce('backfill', keyed(b'old-%d' % i, b'x' * 600, age_ms=60000))
    wait_equal(east, west, 'backfill')
    west[1].stop()
    west[1].start()
    west.promote('backfill', '--force')
    write(east, 'backfill', b'old', 4)
    west.produce('backfill', keyed(b'current-0', b'later'))
    for site in east, west:
        site.admin('topics', 'alter', 'backfill', '-c', 'max.compaction.lag.ms=50')
    until('the compaction', lambda: 'current' not in west.values('backfill') and 'x' * 600 not in east.values('backfill'))
    assert cuts(west, 'backfill') == [(6, 4)]


def test_what_a_restored_site_lacks_is_a_tail_if_that_site_wins(east, west, tmp_path):
    restored(east, west, 'short', tmp_path, west_does=['pause'])
    east.mirror('short', west, '--failback')
    east.wait_partition('short', 'short', state='waiting')
    east.promote('short', '--force')
    west.promote('short', '--force')
    assert cuts(east, 'short') == [(3, 6)]
    replay_tail(west, east, 'short')
    assert east.values('short') == ['both'] * 3 + ['lost'] * 5


def test_damage_at_the_old_source_is_no_difference(east, west):
    mirrored(east, west, 'flawed')
    write(east, 'flawed', b'flaw', 1)
    wait_equal(east, west, 'flawed')
    west.promote('flawed', '--force')
    write(east, 'flawed', b'tail', 1)
    east[1].stop()
    segment, = Path(east[1].data, 'flawed-0').glob('*.log')
    segment.write_bytes(segment.read_bytes().replace(b'flaw-0', b'FLAW-0'))
    east[1].start()
    assert cuts(west, 'flawed') == [(2, 1)]
    replay_tail(east, west, 'flawed')
    assert east.values('flawed') == ['both', 'flaw', 'tail']


def test_the_tail_of_a_restored_source_replaces_the_values_that_it_had_lost_and_no_newer_ones(east, west, tmp_path):
    restored(east, west, 'wins', tmp_path, {'cleanup.policy': 'compact'})
    for key in b'lost-0', b'lost-4':
        east.produce('wins', keyed(key, b'tail-' + key))
    west.produce('wins', keyed(b'lost-4', b'newest'))
    west.admin('topics', 'alter', 'wins', '-c', 'max.compaction.lag.ms=50')
    until('the compaction', lambda: west.values('wins').count('lost') == 4)
    assert cuts(west, 'wins') == [(3, 2)]
    for sent in 1, 0:
        assert f'Brought back {sent}' in undo(east, 'wins').stdout
    assert west.values('wins')[-2:] == ['newest', 'tail-lost-0']


def test_the_tail_of_a_restored_source_replaces_a_lost_value_from_a_fast_clock(east, west, tmp_path):
    restored(east, west, 'fast', tmp_path, {'cleanup.policy': 'compact'}, first_age_ms=-600000)
    east.produce('fast', keyed(b'lost-0', b'tail', -600000))
    assert cuts(west, 'fast') == [(3, 1)]
    undo(east, 'fast')
    assert west.values('fast')[-1] == 'tail'


def test_the_tail_of_a_discarded_promotion_does_not_give_way_to_an_older_value_in_silence(east, west):
    mirrored(east, west, 'moved', {'cleanup.policy': 'compact'})
    west.promote('moved', '--force')
    east.produce('moved', keyed(b'key', b'old'))
    west.produce('moved', keyed(b'key', b'new', -1000))
    until('the discard', lambda: west.admin('mirror', 'discard', 'moved', '--force', check=False).returncode == 0)
    done = undo(west, 'moved', check=False)
    assert done.returncode == 1 and 'either may be the newer one' in done.stderr


def test_the_marker_of_an_earlier_switch_does_not_make_a_lost_value_the_newer_one(east, west, tmp_path):
    mirrored(east, west, 'trip', {'cleanup.policy': 'compact'})
    take_image(east, tmp_path)
    for site in west, east:
        site.admin('mirror', 'reverse', 'trip')
    east.produce('trip', keyed(b'key', b'old'))
    wait_equal(east, west, 'trip')
    east[1].stop()
    west.promote('trip', '--force')
    start_on_image(east, tmp_path)
    east.produce('trip', keyed(b'key', b'new'))
    assert cuts(west, 'trip') == [(1, 1)]
    done = undo(east, 'trip', check=False)
    assert done.returncode == 1 and 'either may be the newer one' in done.stderr


def test_the_plan_says_that_a_shorter_retention_deletes_records(east, west):
    mirrored(east, west, 'briefer', {'retention.ms': -1})
    west.promote('briefer', '--force')
    west.admin('topics', 'alter', 'briefer', '-c', 'retention.ms=3600000')
    assert 'briefer then retains less' in str(plan_of(west, 'briefer', '--dry-run')['notes'])


def test_a_partition_that_cannot_be_compared_is_not_cut_and_holds_up_no_other(east, west):
    """West is the old source here, since it has a login at east."""
    right = ('--principal', 'User:alice', '--operation', 'read', '--topic', 'unread')
    west.create_topic('unread-not', [[1]])
    west.write('unread-not', b'both')
    mirrored(west, east, 'unread')
    wait_equal(west, east, 'unread-not')
    east.promote('unread', '--force')
    west.write('unread', b'tail')
    east.admin('acls', 'add', '--principal', 'User:alice', '--operation', 'describe', '--operation', 'describe_configs', '--topic', 'unread')
    reverse = ('mirror', 'reverse', 'unread', '--address', f'{kraft.HOST}:{east[1].ports["SECURE"]}', '--credentials', 'east')
    until('the refusal', lambda: 'compared: TOPIC_AUTHORIZATION_FAILED' in east.admin(*reverse, '--wait', '2', check=False).stderr)
    assert east.admin(*reverse, '--wait', '1', check=False).returncode == 1
    west.wait_partition('unread', 'unread-not', state='copying')
    assert west.values('unread') == ['both', 'tail']
    east.admin('acls', 'add', *right)
    east.admin(*reverse)
    assert west.values('unread') == ['both']


def test_the_plan_for_going_home_lists_what_was_never_sent(east, west):
    right = ('--principal', 'User:bob', '--operation', 'read', '--topic', 'home')
    east.create_topic('home', [[1]], {'retention.ms': 3600000})
    east.admin('acls', 'add', *right)
    west.mirror('home', east, '--acls')
    until('the ACL', lambda: 'User:bob' in west.admin('acls', 'list').stdout)
    west.promote('home')
    east.admin('acls', 'remove', '--yes', *right)
    east.admin('topics', 'alter', 'home', '-c', 'retention.ms=-1')
    assert plan_of(west, 'home', '--keep')['acls'] == []
    plan = plan_of(east, 'home')
    assert [(row['change'], row['principal']) for row in plan['acls']] == [('removed', 'User:bob')]
    assert [row['then'] for row in plan['configs']] == ['-1'] and 'keep=true' in str(plan['notes'])
    until('the revocation', lambda: 'User:bob' not in west.admin('acls', 'list').stdout)


def test_the_plan_lists_a_longer_retention_that_keep_takes_over(east, west):
    mirrored(east, west, 'longer', {'retention.ms': 3600000})
    west.admin('topics', 'alter', 'longer', '-c', 'retention.ms=-1')
    assert plan_of(west, 'longer', '--dry-run')['configs'] == []
    assert [row['then'] for row in plan_of(west, 'longer', '--keep')['configs']] == ['-1']
    until('the retention', lambda: 'retention.ms=-1' in east.admin('topics', 'describe', 'longer').stdout)


def test_a_reversal_ends_only_when_the_old_source_has_revoked_a_right(east, west):
    right = ('--principal', 'User:eve', '--operation', 'read', '--topic', 'revoked')
    west.create_topic('revoked', [[1]])
    west.admin('acls', 'add', *right)
    east.mirror('revoked', west, '--acls')
    until('the ACL', lambda: 'User:eve' in east.admin('acls', 'list').stdout)
    east.promote('revoked')
    east.admin('acls', 'remove', '--yes', *right)
    east[1].link.before[DESCRIBE_ACLS] = lambda: time.sleep(2)
    assert 'warning' not in east.admin('mirror', 'reverse', 'revoked', '--address', east[1].link.address).stderr
    assert 'User:eve' not in west.admin('acls', 'list').stdout


def test_each_of_several_topics_gets_its_own_cut(east, west):
    names = ['several', 'several-b', 'several-c']
    for count, name in enumerate(names[1:], 2):
        east.create_topic(name, [[1]] * count)
        write(east, name, b'both', 1)
    mirrored(east, west, 'several')
    for name in names:
        wait_equal(east, west, name)
    west.admin('mirror', 'promote', '--force', 'several')
    for count, name in enumerate(names, 1):
        write(east, name, b'tail', count)
    assert cuts(west, 'several', '--dry-run') == [(1, 1), (1, 2), (1, 3)]
