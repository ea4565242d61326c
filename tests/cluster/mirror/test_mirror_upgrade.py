# SPDX-License-Identifier: Apache-2.0
"""Switches with a site of the last release, and their refusal with an earlier one."""
import json

import kraft
import pytest
import replicated
import sites
import wire
from releases import LAST, release_tools, restart_as
from sites import until, wait_equal


def upgrade(site, program=None):
    restart_as(site[1], program or kraft.tool('kraft-server'))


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


@pytest.mark.slow
@pytest.mark.parametrize('old', ['east', 'west', 'each in turn'])
def test_a_site_of_the_last_release_takes_part_in_promotions_failbacks_and_going_home(cluster, monkeypatch, old):
    previous = release_tools(LAST.name)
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


@pytest.mark.slow
@pytest.mark.parametrize('old', ['broker', 'controller'])
def test_a_site_in_the_middle_of_its_upgrade_fails_back(cluster, old):
    with kraft.Cluster() as other:
        east = sites.Site([other.single(extra=dict(sites.SINGLE))])
        west = sites.Site(replicated.start(cluster, 1, extra=dict(sites.SINGLE)).nodes)
        east.create_topic('t', [[1]])
        east.write('t', b'first')
        values = ['first']
        west.mirror('t', east)
        wait_equal(east, west, 't')
        force_and_fail_back(east, west, values)
        restart_as(west[11] if old == 'broker' else cluster.nodes[0], str(release_tools(LAST.name) / 'kraft-server'))
        wait_equal(west, east, 't')
        for source, standby in ((west, east), (east, west), (west, east)):
            force_and_fail_back(source, standby, values)


@pytest.mark.nightly
def test_no_log_is_cut_while_a_site_runs_an_outdated_release(cluster, monkeypatch):
    outdated = release_tools('0.6.0')
    with kraft.Cluster() as other:
        with monkeypatch.context() as patch:
            patch.setattr(kraft, 'tool', lambda name: str(outdated / name))
            east, west = (sites.Site([each.single(extra=dict(sites.SINGLE))]) for each in (other, cluster))
        east.create_topic('t', [[1]])
        east.write('t', b'first')
        west.mirror('t', east)
        wait_equal(east, west, 't')
        west.promote('t', '--force')
        east.write('t', b'tail')

        def assert_refused(site, *command):
            done = west.admin('mirror', *command, 't', check=False)
            assert done.returncode == 1 and f'every node of {site} must run Kraft 0.7.0 or later, but node 1 runs 0.6.0' in done.stderr, done.stderr
        until('the alert', lambda: 'mirror_writable_twice' in str(west.status('t').get('problems')))
        assert_refused('this cluster', 'reverse')
        assert_refused('this cluster', 'discard', '--force')
        upgrade(west)
        for command in ('can-restart', '1'), ('rolling-restart', '--exec', 'true', '--dry-run'):
            assert ['do not start beside' in site.admin('brokers', *command, check=False).stderr for site in (east, west)] == [True, False]
        assert_refused('the source', 'reverse')
        east.write('t', b'writable')
        upgrade(east)
        west.admin('mirror', 'reverse', 't')
        wait_equal(west, east, 't')
