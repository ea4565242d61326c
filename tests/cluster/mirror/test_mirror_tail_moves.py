# SPDX-License-Identifier: Apache-2.0
"""The tail of a failback stays in its entry when its replica moves away."""
import json
from pathlib import Path

import kraft
import monitoring
import pytest
import sites
from sites import until, wait_equal


def entries(site, kind):
    return [row for row in json.loads(site.admin('history', '-o', 'json').stdout) if row['type'] == kind]


@pytest.fixture
def west():
    with kraft.Cluster() as cluster:
        yield sites.Site([cluster.single(extra=dict(sites.SINGLE))])


def fail_back_with_tail(east, west):
    east.create_topic('t', [[1]])
    east.write('t', b'both')
    west.mirror('t', east)
    wait_equal(east, west, 't')
    west.promote('t', '--force')
    east.write('t', b'tail')
    west.admin('mirror', 'reverse', 't')
    until('the tail', lambda: entries(east, 'failback'))


def drained(cluster, west):
    """Returns the old source, the drained disk, and what the drain has said."""
    old, new = (Path(cluster.root, name) for name in ('old', 'new'))
    east = sites.Site([cluster.single(extra=sites.SINGLE | {'log.dirs': f'{old},{new}', 'metadata.log.dir': Path(cluster.root, 'metadata')})])
    fail_back_with_tail(east, west)
    old, new = (old, new) if (old / 't-0').exists() else (new, old)
    assert 'last copy' not in east.admin('log-dirs', 'drain', '1', str(new), '--dry-run').stderr
    return east, old, east.admin('log-dirs', 'drain', '1', str(old), '--wait').stderr


def test_a_drain_names_a_tail_which_outlasts_its_stray(cluster, west):
    east, old, said = drained(cluster, west)
    (failback,), (stray,) = entries(east, 'failback'), entries(east, 'set_aside')
    assert f'{old} of broker 1 has the last copy of records of entry {failback["id"]}' in said
    east.admin('accept', stray['id'], '--yes')
    assert not entries(east, 'set_aside')
    east.admin('undo', failback['id'])
    assert west.values('t') == ['both', 'tail']
    east.admin('accept', failback['id'], '--yes')
    assert not list(old.glob('t-0*'))


@pytest.mark.slow
def test_the_tail_of_a_deleted_topic_is_a_part_of_its_stray(cluster, west):
    east, old, _ = drained(cluster, west)
    east.admin('mirror', 'promote', 't', '--force')
    east.admin('topics', 'delete', 't')
    until('no tail', lambda: not entries(east, 'failback'))
    east.admin('log-dirs', 'remove', '--broker', '1', '--reason', 'stray')
    assert not list(old.glob('t-0*-stray'))


@pytest.mark.slow
def test_a_tail_comes_back_after_its_broker_was_drained(cluster, west):
    east = sites.Site(monitoring.trio(cluster, settings=dict(sites.SINGLE)).nodes)
    fail_back_with_tail(east, west)
    assert 'broker 1 has the last copy of records of entry f' in east.admin('brokers', 'drain', '1', '--wait').stderr
    until('the stray', lambda: list(Path(east[1].data).glob('t-0.*-stray')))
    failback, = entries(east, 'failback')
    east.admin('undo', failback['id'])
    assert west.values('t') == ['both', 'tail']
