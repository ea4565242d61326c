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
