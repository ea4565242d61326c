# SPDX-License-Identifier: Apache-2.0
"""Mirrors that 0.3.0 has stored, in every state, while first the standby and then the source is upgraded."""
import kraft
import pytest
import sites
import txn_wire
import wire
from releases import FOURTH_RELEASE, release_tools
from sites import until, wait_equal

NAMES = ('running', 'paused', 'promoted', 'halfway', 'undone')


def upgrade(site):
    site[1].stop()
    site[1].program = kraft.tool('kraft-server')
    site[1].start()


@pytest.mark.slow
def test_the_mirrors_of_0_3_go_on(cluster, monkeypatch):
    previous = release_tools(FOURTH_RELEASE)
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
