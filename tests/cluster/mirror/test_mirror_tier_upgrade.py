# SPDX-License-Identifier: Apache-2.0
"""The tail of a tiered topic while a site still has a node of 0.6.0, which cannot cut a tier."""
import json

import kraft
import pytest
import remote_wire
import replicated
import sites
import wire
from releases import release_tools, restart_as
from sites import until, wait_equal
from test_mirror_tiers import TIERED, values, write

pytestmark = pytest.mark.nightly
CONFIGS = TIERED | {'local.retention.bytes': 1}


@pytest.fixture
def west():
    with kraft.Cluster() as other:
        yield sites.Site([other.single(extra=dict(sites.SINGLE))])


def start(cluster, store):
    """The topics are on broker 11, since broker 12 is drained."""
    brokers = replicated.start(cluster, 2, extra=sites.SINGLE | sites.tiering(store))
    kraft.admin(brokers[11].address, 'brokers', 'drain', '12', '--yes')
    return sites.Site([brokers[11]]), {'leader': brokers[11], 'stopped broker': brokers[12], 'controller': brokers.controllers[0]}


def run_as(site, node, program):
    def is_registered():
        done = [site.admin(*command, check=False) for command in (('quorum', 'describe'), ('brokers', 'list'))]
        return not any(each.returncode for each in done) and any('0.6.0' in each.stdout for each in done) == (program != kraft.tool('kraft-server'))
    restart_as(node, program)
    until('the registration', is_registered)


def downgrade(site, node):
    run_as(site, node, release_tools('0.6.0') / 'kraft-server')


def upgrade(site, node):
    run_as(site, node, kraft.tool('kraft-server'))


def upload(site, texts):
    """Until only the store has the first of them."""
    first = site.offset('t')
    write(site, 't', texts)
    with wire.Client(site[11].port) as client:
        until('the upload', lambda: remote_wire.list_offset(client, 't', remote_wire.LOCAL_START).offset > first)


def send_tail(site):
    entry, = (row for row in json.loads(site.admin('history', '-o', 'json').stdout) if row['type'] == 'failback')
    site.admin('undo', entry['id'])


@pytest.mark.parametrize('old', ['leader', 'stopped broker', 'controller'])
def test_a_failback_changes_nothing_until_the_old_source_is_upgraded(west, cluster, tmp_path, old):
    """The tail can be uploaded at any moment after the plan, so a local one is refused too."""
    east, nodes = start(cluster, tmp_path)
    downgrade(east, node := nodes[old])
    if old == 'stopped broker':
        node.stop()
    east.create_topic('t', [[11]], CONFIGS)
    west.mirror('t', east)
    west.promote('t', '--force')
    west.write('t', b'new')
    write(east, 't', local := values('local', 1))
    early = west.admin('mirror', 'reverse', 't', '--dry-run', check=False)
    upload(east, remote := values('remote', 7))
    for refused in west.admin('mirror', 'reverse', 't', '--wait', '10', check=False), early:
        assert refused.returncode == 1 and 'nothing was changed' in refused.stderr and f'node {node.id} ' in refused.stderr, refused.stderr
    east.write('t', b'writable')
    upgrade(east, node)
    west.admin('mirror', 'reverse', 't')
    send_tail(east)
    wait_equal(west, east, 't')
    assert east.values('t') == ['new', *local, *remote, 'writable']


@pytest.mark.parametrize('old', ['leader', 'controller'])
def test_a_promotion_is_not_taken_back_until_the_standby_is_upgraded(west, cluster, tmp_path, old):
    standby, nodes = start(cluster, tmp_path)
    downgrade(standby, node := nodes[old])
    west.create_topic('t', [[1]])
    standby.mirror('t', west, *(f'--config={key}={value}' for key, value in CONFIGS.items()))
    standby.wait_partition('t', 't', state='copying')
    for command in 'drill', 'discard':  # a drill uploads nothing
        standby.admin('mirror', command, 't')
    standby.promote('t', '--force')
    upload(standby, tail := values('tail', 7))
    west.write('t', b'real')
    until('the alert', lambda: 'mirror_writable_twice' in str(standby.status('t').get('problems')))
    refused = standby.admin('mirror', 'discard', 't', '--force', '--wait', '10', check=False)
    assert refused.returncode == 1 and 'nothing was changed' in refused.stderr and f'node {node.id} ' in refused.stderr, refused.stderr
    standby.write('t', b'writable')
    upgrade(standby, node)
    until('the alert', lambda: 'mirror_writable_twice' in str(standby.status('t').get('problems')))
    standby.admin('mirror', 'discard', 't', '--force')
    send_tail(standby)
    wait_equal(west, standby, 't')
    assert standby.values('t') == ['real', *tail, 'writable']


def test_an_upgraded_source_fails_back_to_a_standby_of_0_6(west, cluster, tmp_path):
    east, _ = start(cluster, tmp_path)
    east.create_topic('t', [[11]], CONFIGS)
    restart_as(west[1], release_tools('0.6.0') / 'kraft-server')
    west.mirror('t', east)
    west.promote('t', '--force')
    west.write('t', b'new')
    upload(east, tail := values('tail', 7))
    west.admin('mirror', 'reverse', 't')
    send_tail(east)
    wait_equal(west, east, 't')
    assert east.values('t') == ['new', *tail]
