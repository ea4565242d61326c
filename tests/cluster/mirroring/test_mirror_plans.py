# SPDX-License-Identifier: Apache-2.0
"""The plan of a reversal says what then happens, and its advice works."""
import json
import re
import shutil
import time
from pathlib import Path

import pytest
import wire
from sites import keyed, until, wait_equal
from test_mirror_failbacks import mirrored
from test_mirror_switches import cutoff_files

pytestmark = pytest.mark.slow
DESCRIBE_ACLS = 29


def plan_of(site, name, *options):
    return json.loads(site.admin('mirror', 'reverse', name, '-o', 'json', *options).stdout)['plan']


def diverged(site, name):
    return [(row['from_offset'], row['records']) for row in plan_of(site, name, '--dry-run', '--saved')['diverged']]


def write(site, name, value, count):
    for i in range(count):
        site.produce(name, keyed(b'%s-%d' % (value, i), value))


def restored(east, west, name, folder, configs=None):
    """Leaves west promoted at offset 8, and east on an image of its disk that ends at 3."""
    mirrored(east, west, name, configs)
    write(east, name, b'both', 2)
    east[1].stop()
    shutil.copytree(east[1].data, folder / 'image')
    east[1].start()
    write(east, name, b'lost', 5)
    wait_equal(east, west, name)
    east[1].stop()
    west.promote(name, '--force')
    shutil.rmtree(east[1].data)
    shutil.move(folder / 'image', east[1].data)
    east[1].start()


def advised(text):
    return [command.split() for command in re.findall(r"'kraft-admin (.*?)'", text)]


@pytest.mark.parametrize('count', [2, 7])
def test_the_records_of_a_restored_source_are_listed_and_can_be_replayed(east, west, tmp_path, count):
    name = f'restored-{count}'
    restored(east, west, name, tmp_path)
    assert diverged(west, name) == []
    write(east, name, b'new', count)
    for _ in range(2):
        assert diverged(west, name) == [(3, min(count, 5))]
        done = west.admin('mirror', 'reverse', name, check=False)
        assert done.returncode == 1 and 'cuts nothing off' not in done.stdout
    recopy, replay = advised(done.stderr)
    tail = cutoff_files(east, name)
    east.admin(*recopy)
    west.admin(*replay, *Path(east[1].data, f'{name}-0').glob('*.recopied-*'))
    if tail:
        west.admin('replay', '--topic', name, '--partition', '0', *tail)
    west.admin('mirror', 'reverse', name)
    wait_equal(west, east, name)
    assert east.values(name) == ['both'] * 3 + ['lost'] * 5 + ['new'] * count


def test_a_batch_of_a_restored_source_that_spans_the_fork_is_a_tail(east, west, tmp_path):
    restored(east, west, 'across', tmp_path, {'retention.ms': -1})
    east.produce('across', wire.batch([b'new'] * 7))
    plan = plan_of(west, 'across')
    assert plan['diverged'] == [] and plan['cuts'][0]['records'] == 7
    west.admin('replay', '--topic', 'across', '--partition', '0', *cutoff_files(east, 'across'))
    wait_equal(west, east, 'across')
    assert east.values('across').count('new') == 7


def test_a_compacted_log_that_differs_is_not_emptied_before_it_is_saved(east, west, tmp_path):
    restored(east, west, 'emptied', tmp_path, {'cleanup.policy': 'compact'})
    write(east, 'emptied', b'new', 6)
    west.produce('emptied', keyed(b'new-0', b'promoted'))
    assert 'nothing was changed: emptied-0 is compacted' in west.admin('mirror', 'reverse', 'emptied', check=False).stderr
    files = [shutil.copy(path, tmp_path) for path in Path(east[1].data, 'emptied-0').glob('*.log')]
    east.produce('emptied', keyed(b'new-1', b'tail'))
    replay, = advised(west.admin('mirror', 'reverse', 'emptied', '--saved').stderr)
    west.admin('replay', '--topic', 'emptied', '--partition', '0', *cutoff_files(east, 'emptied'))
    west.admin(*replay, *files)
    assert west.values('emptied')[8:] == ['promoted', 'new', 'tail', 'new', 'new', 'new']  # not keys 0 and 1


def test_the_comparison_looks_past_what_compaction_has_removed(east, west, tmp_path):
    restored(east, west, 'gaps', tmp_path, {'cleanup.policy': 'compact'})
    for key in b'both-1', b'lost-0', b'lost-4':
        west.produce('gaps', keyed(key, b'later'))
    west.admin('topics', 'alter', 'gaps', '-c', 'max.compaction.lag.ms=50')
    until('the compaction', lambda: west.values('gaps').count('lost') == 3)
    assert diverged(west, 'gaps') == []
    write(east, 'gaps', b'new', 5)
    assert diverged(west, 'gaps') == [(4, 4)]
    assert 'pass --saved' in west.admin('mirror', 'reverse', 'gaps', check=False).stderr
    done = west.admin('mirror', 'reverse', 'gaps', '--saved', check=False)
    assert 'may also differ at offsets 2 to 3' in done.stdout and 'mirror recopy gaps' in done.stderr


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
