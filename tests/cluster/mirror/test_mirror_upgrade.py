# SPDX-License-Identifier: Apache-2.0
"""Mirrors that 0.3.0 has stored, in every state, through an upgrade of both sites; and switches with a site of 0.4.0."""
import json

import kraft
import pytest
import replicated
import sites
import txn_wire
import wire
from releases import release_tools, restart_as
from sites import until, wait_equal

NAMES = ('running', 'paused', 'promoted', 'halfway', 'undone')


def upgrade(site, program=None):
    restart_as(site[1], program or kraft.tool('kraft-server'))


@pytest.mark.nightly
def test_the_mirrors_of_0_3_go_on(cluster, monkeypatch):
    previous = release_tools('0.3.0')
    with kraft.Cluster() as other:
        with monkeypatch.context() as patch:
            patch.setattr(kraft, 'tool', lambda name: str(previous / name))
            east, west = (sites.Site([each.single(extra=dict(sites.SINGLE))]) for each in (other, cluster))
            for name in NAMES:
                east.create_topic(name, [[1]], {'retention.ms': -1})
                east.write(name, b'both')
                west.mirror(name, east, '-c', 'retention.ms=86400000')
                wait_equal(east, west, name)
            west.admin('mirror', 'pause', 'paused')
            west.admin('mirror', 'promote', 'promoted', '--force')
            producers = {name: txn_wire.Producer(east.nodes, name) for name in ('halfway', 'undone')}
            for name, producer in producers.items():
                assert producer.send(name, 'open') == 0
                until('draining', lambda name=name: west.admin('mirror', 'reverse', name, '--wait', '1', check=False)
                      and west.status(name)['state'] == 'draining')
            east.admin('mirror', 'promote', 'undone', '--force')
        east.write('promoted', b'tail')
        assert 'Kraft 0.4 or later on every node' in west.admin('mirror', 'drill', 'running', check=False).stderr

        upgrade(west)
        east.write('running', b'later')
        wait_equal(east, west, 'running')
        assert 'the source has nodes of Kraft 0.3' in west.admin('mirror', 'reverse', 'promoted', check=False).stderr
        for command in ('drill', 'discard'):
            west.admin('mirror', command, 'running')

        upgrade(east)
        assert [west.status(name)['state'] for name in NAMES] == ['mirroring', 'paused', 'promoted', 'draining', 'draining']
        assert [producer.end() for producer in producers.values()] == [0, 0]
        west.wait_partition('halfway', 'halfway', state='promoted')
        until('the refusal', lambda: 'writable again at the source' in str(west.status('undone')['problems']))
        for name in ('paused', 'undone'):
            west.admin('mirror', 'resume', name)
        for name in NAMES:
            west.admin('mirror', 'reverse', name)
            west.write(name, b'new')
            wait_equal(west, east, name)
            assert east.try_to_write(name) == wire.POLICY_VIOLATION
        assert '86400000' not in east.admin('topics', 'describe', 'promoted').stdout
        assert '-fork-1.cutoff' in east.admin('log-dirs').stdout


def force_and_fail_back(source, standby, values):
    """Promotes the standby while the source goes on, and makes the source follow. Adds what both must then have to `values`."""
    fork = source.offset('t')
    standby.promote('t', '--force')
    source.write('t', b'tail')
    values.append(f'after-{fork}')
    standby.write('t', values[-1].encode())
    plan = json.loads(standby.admin('mirror', 'reverse', 't', '--yes', '-o', 'json').stdout)['plan']
    assert [(cut['fork_offset'], cut['records']) for cut in plan['cuts']] == [(fork, 1)]
    source.wait_partition('t', 't', cut_offset=fork)
    wait_equal(standby, source, 't')
    assert source.values('t') == values


@pytest.mark.extended
@pytest.mark.parametrize('old', ['east', 'west', 'each in turn'])
def test_a_site_of_0_4_takes_part_in_promotions_failbacks_and_going_home(cluster, monkeypatch, old):
    previous = release_tools('0.4.0')
    with kraft.Cluster() as other:
        with monkeypatch.context() as patch:
            patch.setattr(kraft, 'tool', lambda name: str(previous / name))
            east, west = (sites.Site([each.single(extra=dict(sites.SINGLE))]) for each in (other, cluster))
        upgrade(west if old == 'east' else east)
        east.create_topic('t', [[1]])
        east.write('t', b'first')
        values = ['first']
        west.mirror('t', east)
        wait_equal(east, west, 't')
        for turn in range(4):
            source, standby = (west, east) if turn % 2 else (east, west)
            for command in ('drill', 'discard'):
                standby.admin('mirror', command, 't')
            force_and_fail_back(source, standby, values)
            if old == 'each in turn' and turn % 2:
                upgrade(east, str(previous / 'kraft-server') if turn == 1 else None)
                upgrade(west, None if turn == 1 else str(previous / 'kraft-server'))
                wait_equal(standby, source, 't')
        for source, standby in ((east, west), (west, east)):
            standby.admin('mirror', 'reverse', 't')
            values.append('planned')
            standby.write('t', b'planned')
            wait_equal(standby, source, 't')
            assert source.values('t') == values and source.try_to_write('t') == wire.POLICY_VIOLATION


@pytest.mark.extended
@pytest.mark.parametrize('old', ['broker', 'controller'])
def test_a_site_in_the_middle_of_its_upgrade_from_0_4_fails_back(cluster, old):
    with kraft.Cluster() as other:
        east = sites.Site([other.single(extra=dict(sites.SINGLE))])
        west = sites.Site(replicated.start(cluster, 1, extra=dict(sites.SINGLE)).nodes)
        east.create_topic('t', [[1]])
        east.write('t', b'first')
        values = ['first']
        west.mirror('t', east)
        wait_equal(east, west, 't')
        force_and_fail_back(east, west, values)
        restart_as(west[11] if old == 'broker' else cluster.nodes[0], str(release_tools('0.4.0') / 'kraft-server'))
        wait_equal(west, east, 't')
        for source, standby in ((west, east), (east, west), (west, east)):
            force_and_fail_back(source, standby, values)
