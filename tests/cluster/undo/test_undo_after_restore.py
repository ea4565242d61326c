# SPDX-License-Identifier: Apache-2.0
"""A restore of the metadata leaves the records that were kept since its backup, and their entries can be undone."""
from pathlib import Path

import disaster
import kraft
import sites
from test_undo_removal import EACH_BATCH, QUICK


def start(cluster):
    return sites.Site([cluster.single(extra=sites.SINGLE | QUICK)])


def entries(site):
    return {line.split()[2]: line.split()[0] for line in site.admin('history').stdout.splitlines()[1:]}


def test_deleted_and_trimmed_records_come_back_after_a_restore(cluster, tmp_path):
    site = start(cluster)
    site.create_topic('old', [[1], [1]], {'max.message.bytes': 54321})
    site.create_topic('trimmed', [[1]], {'internal.segment.bytes': 1024})
    site.admin('quorum', 'backup', tmp_path / 'backup')
    site.create_topic('young', [[1]], EACH_BATCH)
    values = [str(n).ljust(400, '.') for n in range(6)]
    for topic in 'old', 'young', 'trimmed':
        site.write(topic, *map(str.encode, values))
    site.admin('topics', 'trim', 'trimmed', '-p', '0', '--before', '3', '--yes')
    kraft.wait_for('a kept segment', lambda: list(Path(site[1].data).glob('trimmed-0.*/removed-*')))
    for topic in 'old', 'young':
        site.admin('topics', 'delete', topic, '--yes')
    before = entries(site)

    plan = disaster.restore_single(site[1], tmp_path / 'backup')
    for topic, entry in before.items():
        assert f"since the backup; the records stay kept for 'kraft-admin undo {entry}'" in plan, topic
    assert 'no broker has a log' not in plan
    assert entries(site) == before
    site.create_topic('old', [[1]])
    assert '54321' not in site.admin('configs', 'describe', 'old').stdout
    for topic, entry in before.items():
        site.admin('undo', entry, '--as', f'{topic}-back')
    assert [site.values(f'{topic}-back') for topic in ('old', 'young', 'trimmed')] == [values, values, values[:3]]
    assert '54321' in site.admin('configs', 'describe', 'old-back').stdout


def test_the_undo_says_that_the_positions_went_with_the_metadata(cluster, tmp_path):
    site = start(cluster)
    site.create_topic('read', [[1]])
    site.write('read', b'first', b'second')
    site.admin('quorum', 'backup', tmp_path / 'backup')
    site.admin('groups', 'reset-offsets', 'reader', '--topic', 'read', '--to-offset', '1')
    site.admin('topics', 'delete', 'read', '--yes')
    disaster.restore_single(site[1], tmp_path / 'backup')
    done = site.admin('undo', entries(site)['read'], check=False)
    assert done.returncode == 1 and 'the positions of some groups were not kept' in done.stderr
    assert site.values('read') == ['first', 'second']


def start_trimmed(cluster, partitions):
    """Partition 0 has two records in each segment. Returns the site and those records."""
    site = start(cluster)
    site.create_topic('trimmed', [[1]] * partitions, {'internal.segment.bytes': 1024})
    values = [str(n).ljust(400, '.') for n in range(8)]
    site.write('trimmed', *map(str.encode, values))
    return site, values


def trim_segments(site, before):
    site.admin('topics', 'trim', 'trimmed', '-p', '0', '--before', str(before), '--yes')
    kraft.wait_for('the kept segments', lambda: len(list(Path(site[1].data).glob('trimmed-0.*/removed-*'))) == before // 2)


def test_the_undo_names_the_partitions_in_which_a_trim_has_left_no_trace(cluster, tmp_path):
    site, values = start_trimmed(cluster, 3)
    site.write('trimmed', b'first', b'second', partition=2)
    site.admin('quorum', 'backup', tmp_path / 'backup')
    site.admin('topics', 'trim', 'trimmed', '-p', '2', '--before', '1', '--yes')
    trim_segments(site, 3)
    disaster.restore_single(site[1], tmp_path / 'backup')
    done = site.admin('undo', entries(site)['trimmed'], '--as', 'back', check=False)
    assert done.returncode == 1 and 'partitions 1, 2 may have lost records too' in done.stderr, done.stderr
    assert site.values('back') == values[:3]


def test_a_trim_that_has_joined_an_entry_of_the_backup_comes_back_with_it(cluster, tmp_path):
    site, values = start_trimmed(cluster, 1)
    trim_segments(site, 2)
    site.admin('quorum', 'backup', tmp_path / 'backup')
    before = entries(site)
    trim_segments(site, 5)
    assert entries(site) == before
    plan = disaster.restore_single(site[1], tmp_path / 'backup')
    site.admin('undo', before['trimmed'], '--as', 'back')
    assert site.values('back') == values[:5]
    assert f"trimmed since the backup; the records stay kept for 'kraft-admin undo {before['trimmed']}'" in plan
