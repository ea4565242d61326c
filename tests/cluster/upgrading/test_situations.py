# SPDX-License-Identifier: Apache-2.0
"""Today's programs carry on what an earlier release was in the middle of when its cluster was stopped.

tests/releases/make_situations.py describes each situation. They have fixed ports, so all tests that start one belong in this file."""
import json
import os
import re
from pathlib import Path

import confluent_kafka
import pytest

import backups
import kraft
import quorum
import replicated
import sites
import stored
import txn_wire
import wire
from sites import until, wait_equal

pytestmark = pytest.mark.slow


def unpack(cluster, name):
    stored.unpack(cluster, stored.SITUATIONS / f'{name}.tar.xz', '--xattrs', '--touch')
    return sites.Site(cluster.nodes)


def start_sites(cluster, name):
    kraft.start_all(unpack(cluster, name).nodes)
    return [sites.Site([node]) for node in cluster.nodes]


def reverse(source, standby, name):
    """Returns the fork and the number of records of each cut."""
    plan = json.loads(standby.admin('mirror', 'reverse', name, '-o', 'json').stdout)['plan']
    standby.write(name, b'new')
    wait_equal(standby, source, name)
    assert source.try_to_write(name) == wire.POLICY_VIOLATION
    return [(cut['fork_offset'], cut['records']) for cut in plan['cuts']]


def test_the_mirrors_of_0_3_go_on(cluster):
    names = 'running', 'paused', 'promoted', 'halfway', 'undone'
    east, west = start_sites(cluster, 'mirrors-0.3.0')
    east.write('running', b'later')
    wait_equal(east, west, 'running')
    until('the lower offset', lambda: west.committed('running', 'running') == 0)
    until('the config', lambda: '888888' in west.admin('configs', 'describe', '--topic', 'running').stdout)
    for command in 'drill', 'discard':
        west.admin('mirror', command, 'running')
    assert [west.status(name)['state'] for name in names[:3]] == ['mirroring', 'paused', 'promoted']

    for name in 'halfway', 'undone':
        txn_wire.Producer(east.nodes, name)  # aborts the open transaction, unless its time is up already
    west.wait_partition('halfway', 'halfway', state='promoted')
    until('the refusal', lambda: 'writable again at the source' in str(west.status('undone')['problems']))
    for name in 'paused', 'undone':
        west.admin('mirror', 'resume', name)
    assert [reverse(east, west, name) for name in names] == [[], [], [(1, 1)], [], []]
    assert east.values('promoted') == ['both', 'forked', 'new'] and '-fork-1.cutoff' in east.admin('log-dirs').stdout
    assert 'retention.ms=3' not in east.admin('topics', 'describe', 'promoted').stdout  # the override of west

    producer = confluent_kafka.Producer({'bootstrap.servers': west.bootstrap, 'enable.idempotence': True})
    producer.produce('running', b'own')
    assert producer.flush(60) == 0 and int.from_bytes(west.batches('running')[-1][43:51], 'big') >= 1 << 46  # an id that east never gives


def test_the_mirrors_of_0_4_go_on(cluster):
    east, west = start_sites(cluster, 'mirrors-0.4.0')
    west.admin('mirror', 'discard', 'drilled')
    for source, standby, name, values in [(east, west, 'running', ['both']), (east, west, 'drilled', ['both']),
                                          (west, east, 'planned', ['both']), (west, east, 'returned', ['both', 'forked'])]:
        source.write(name, b'later')
        wait_equal(source, standby, name)
        assert reverse(source, standby, name) == [] and source.values(name) == [*values, 'later', 'new']

    for source, standby, name, values in (east, west, 'promoted', ['both']), (west, east, 'twice', ['both', 'forked']):
        fork = source.offset(name) - 1
        assert reverse(source, standby, name) == [(fork, 1)] and source.values(name) == [*values, 'forked', 'new']
        source.promote(name, '--force')  # and home again, on a history that 0.4.0 has begun
        fork, = standby.write(name, b'tail')
        assert reverse(standby, source, name) == [(fork, 1)] and standby.values(name) == [*values, 'forked', 'new', 'new']


def test_a_tier_of_0_2_gives_its_identity_only_to_the_store_that_has_its_objects(cluster):
    site = unpack(cluster, 'tier-0.2.0')
    store = Path(site[5].data).with_name('store')
    stray = set(store.rglob('*'))

    def start_and_wait_for_refusal():
        site[5].start()
        until('the refusal', lambda: "not the cluster's store" in site.admin('health', check=False).stdout)
    start_and_wait_for_refusal()
    assert set(store.rglob('*')) <= stray
    store.rename(store.with_name('hidden'))
    store.with_name('share').rename(store)
    values = [b'a%05d' % offset * 100 for offset in range(8)]
    site.write('t', *values[4:])
    until('local retention', lambda: len(list(Path(site[5].data, 't-0').glob('*.log'))) <= 2)
    assert site.values('t') == [value.decode() for value in values]
    site[5].stop()
    identity, = store.glob('*/store/*')
    identity.unlink()
    start_and_wait_for_refusal()


def test_a_plan_of_0_6_throttles_only_its_new_replica(cluster):
    site = unpack(cluster, 'plan-0.6.0')
    kraft.start_all(site.nodes)
    site.wait_isr('events', [5, 6])
    site[6].stop()
    site.write('events', *[b'x' * 100_000] * 10)  # more than 2 kB/s could copy within the wait
    site[6].start()
    site.wait_isr('events', [5, 6])
    assert len(replicated.log_bytes(site[7].data, 'events')) < 3_000_000
    site.admin('rebalance', '--resume', '--throttle', '0', '--wait')
    site.wait_equal('events', [5, 6, 7])
    until('end of the throttle', lambda: not re.search(r'"name":"[^"]*throttled', quorum.dump(site[5])))


@pytest.mark.parametrize('release', ['0.2.0', '0.3.0'])
def test_after_an_unclean_election_that_noted_no_loss_only_the_last_copy_stays(cluster, release):
    site = unpack(cluster, f'election-{release}')
    away = site[6]
    for node in site.nodes:
        with open(node.config, 'a') as file:
            file.write('kraft.autopilot.interval.ms=100\nkraft.autopilot.disk.high.percent=100\n')
    kraft.start_all([site[5], site[7]])
    for topic, seconds in ('held', 0), ('last', 2 ** 32):  # the file times say the opposite
        site.admin('partitions', 'move', topic, '0', '--to', '7,5')
        site.wait_isr(topic, [5, 7])
        for path in Path(away.data, f'{topic}-0').iterdir():
            os.utime(path, (seconds, seconds))
    away.start()
    assert json.loads(site.admin('autopilot', '-o', 'json').stdout)['mode'] == ('advise' if release == '0.2.0' else 'heal')
    until('the new mode', lambda: site.admin('autopilot', 'mode', 'heal', check=False).returncode == 0)
    until('deletion of the copy that the leader holds', lambda: 'deleted the old copy' in away.log_tail(1000))
    away.stop()
    assert [path.name.split('-')[0] for path in Path(away.data).glob('*-stray')] == ['last']


@pytest.mark.parametrize('release', ['0.5.0', '0.6.0'])
def test_a_snapshot_builds_on_the_backups_of(cluster, release):
    site = unpack(cluster, f'backups-{release}')
    backup = backups.Backup(site, Path(site[5].start().data).with_name('backup'))
    before = backup.files()
    site.write('narrow', b'c')
    backups.trim(site, 'narrow', 1)
    for partition in range(40):
        site.write('wide', b'c', partition=partition)
    assert {row['topic']: (row['series'], row['new_records'], row['records']) for row in backup.run('create')} == {'narrow': (1, 1, 2), 'wide': (1, 40, 120)}
    if release == '0.6.0':
        assert [len(site.values(backup.restore_at('wide', at))) for at in backup.snapshots()] == [40, 80, 120]
    backup.age_files()
    backup.run('expire', '--keep-last', '1')
    assert all(row['intact'] for row in backup.run('verify'))
    assert site.values(backup.restore_at('narrow')) == ['b', 'c'] and len(site.values(backup.restore_at('wide'))) == 120
    if release == '0.5.0':  # its backups are no snapshots, and never expire
        assert backup.files().items() >= before.items() and site.values(backup.restore('narrow')) == ['a', 'b', 'c']
