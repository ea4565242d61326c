# SPDX-License-Identifier: Apache-2.0
"""Snapshots of kraft-admin backup: what they hold, their restore, verification and expiry, and a store that fails."""
import contextlib
import itertools
import json
import os
import random
import re
import resource
import statistics
import subprocess
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import guarded
import kraft
import monitoring
import pytest
import replicated
import s3_mock
import sasl
import sites
import txn_wire
import wire
from backups import Backup, filled, in_bucket, records, trim
from fake_kafka import FakeKafka
from s3_mock import S3Mock
from sites import Site

SCRAM = 'SCRAM-SHA-512'
HOLD_NONE, HOLD_STILL = 0, 2
SETTINGS = sites.SINGLE | {'kraft.log.retention.clock.wait.ms': 0}


@pytest.fixture(scope='module')
def site() -> Iterator[Site]:
    with kraft.Cluster() as cluster:
        yield Site([cluster.single(extra=dict(SETTINGS))])


@pytest.fixture
def backup(site: Site, tmp_path: Path) -> Backup:
    return Backup(site, tmp_path / 'backup')


@pytest.fixture
def s3() -> Iterator[S3Mock]:
    with S3Mock() as mock:
        yield mock


@pytest.fixture
def remote(site: Site, s3: S3Mock, tmp_path: Path) -> Backup:
    return Backup(site, *in_bucket(s3, tmp_path))


def secured(cluster: kraft.Cluster, extra: dict[str, Any] | None = None) -> Site:
    settings = SETTINGS | guarded.AUTHORIZER | {'super.users': 'User:ANONYMOUS'} | sasl.listener_settings('USERS', [SCRAM])
    return Site([sasl.single(cluster, settings | (extra or {}), (), USERS='SASL_PLAINTEXT').start()])


def newest_file(backup: Backup) -> Path:
    return max(Path(backup.location).glob('_snapshots/*'))


def edit_head(backup: Backup, **members: Any) -> None:
    """Of the newest snapshot."""
    head, _, rest = newest_file(backup).read_bytes().split(b'\n', 2)
    head = json.dumps(json.loads(head[:-1] + b'}') | members).encode()[:-1]
    newest_file(backup).write_bytes(head + b',\n"crc32c":"%08x"}\n' % wire.crc32c(head) + rest)


def create_as_0_5(backup: Backup, topic: str) -> None:
    """It sees no snapshot, and stores a manifest of its own."""
    hidden = [path.rename(path.with_suffix('.hidden')) for path in list(backup.location.glob('_snapshots/*'))]
    backup.create(topic)
    snapshot, = backup.location.glob('_snapshots/*.json')
    (backup.location / topic / '1/manifest.json').write_bytes(snapshot.read_bytes().split(b'\n', 2)[2])
    snapshot.unlink()
    for path in hidden:
        path.rename(path.with_suffix('.json'))


def test_a_new_cluster_becomes_the_old_one(cluster: kraft.Cluster, tmp_path: Path) -> None:
    old = secured(cluster, {'log.retention.ms': 60000})
    backup = Backup(old, tmp_path / 'backup')
    for user in 'alice', 'node':
        old.admin('users', 'set', user, input=sasl.PASSWORDS[user])
    for line in ('cleanup pause', 'acls add --principal User:alice --operation read --topic aged --group g',
                 'quotas set --user alice --quota producer_byte_rate=12345', 'configs alter --group g --set consumer.session.timeout.ms=50000'):
        old.admin(*line.split())
    for topic in 'aged', 'emptied', 'retired':
        filled(old, topic)
        old.produce(topic, wire.batch([b'a', b'b', b'c']))  # years old
    first = backup.run('create')[0]['snapshot']
    old.write('emptied', b'unsaved')
    for topic, offset in ('aged', 1), ('emptied', 4):
        trim(old, topic, offset)
        monitoring.commit(old.nodes, 'g', topic, offset)
    old.admin('topics', 'delete', 'retired')
    backup.run('create')
    assert [(row['topics'], row['records'], row['state']) for row in backup.run('list')] == [(3, 9, 'whole'), (2, 2, 'whole')]
    assert {path.stat().st_mode & 0o777 for path, data in backup.files().items() if b'alice' in data} == {0o600}
    with kraft.Cluster() as other:
        backup.site = new = secured(other)
        new.admin('users', 'set', 'node', input='changed')
        filled(new, 'emptied')
        backup.run('restore', '--at', 'newest', status=1)
        assert replicated.partitions(new[1], 'aged') == [] and 'alice' not in new.admin('acls', 'list').stdout
        new.admin('topics', 'delete', 'emptied')
        for result in 'restored', 'restored before':
            assert {row['topic']: row['result'] for row in backup.run('restore', '--at', 'newest')} == {'aged': result, 'emptied': result}
        assert 'user node keeps' in backup.said and 'alice' not in backup.said
        for line in 'acls list', 'quotas list', 'configs describe --group g':
            assert new.admin(*line.split()).stdout == old.admin(*line.split()).stdout
        assert sasl.accepts(new[1].ports['USERS'], SCRAM) and sasl.accepts(new[1].ports['USERS'], SCRAM, 'node', 'changed')
        assert (new.committed('g', 'aged'), new.committed('g', 'emptied'), new.write('emptied', b'next')) == (1, 4, [4])
        assert new.values(backup.restore_at('retired', first)) == ['a', 'b', 'c']
        new[1].kill()
        new[1].start()
        assert records(new, 'aged') == [(1, 'b'), (2, 'c')] and new.offset('aged') == 3
        assert re.findall(r'[\w.]+=\S+', new.admin('topics', 'describe', 'aged').stdout) == ['retention.ms=60000']
        new.admin('cleanup', 'resume')
        sites.until('retention', lambda: new.offset('aged', sites.EARLIEST) == 3)


def test_a_run_says_what_its_rights_leave_out(cluster: kraft.Cluster, tmp_path: Path) -> None:
    site = secured(cluster)
    site.admin('users', 'set', 'alice', input=sasl.PASSWORDS['alice'])
    for topic in 'open', 'hidden':
        filled(site, topic, b'a')
    monitoring.commit(site.nodes, 'unseen', 'open', 1)

    def said_with(rights: str) -> str:
        site.admin('acls', 'add', '--principal', 'User:alice', *rights.split())
        login = sasl.client_file(tmp_path / 'alice', SCRAM)
        return str(kraft.admin(f'{kraft.HOST}:{site[1].ports["USERS"]}', 'backup', 'create', tmp_path / 'b', '-F', login).stderr)
    said = said_with('--operation read --operation describe-configs --topic open')
    assert all(words in said for words in ('users, ACLs and quotas are left out', 'groups that', 'any topic', 'part of a transaction'))
    assert not (tmp_path / 'b/_access').exists()
    said = said_with('--operation describe --operation cluster-action --cluster')
    assert re.findall(r'warning: (\w+ \w+)', said) == ['topic hidden', 'group unseen'] and (tmp_path / 'b/_access').exists()
    assert {row['state'] for row in Backup(site, tmp_path / 'b').run('list')} == {'limited'}


@pytest.mark.parametrize('options', [(), ('--at', 'newest', '-c', 'retention.ms=-1')])
def test_the_deletion_of_a_restored_topic_can_be_undone(backup: Backup, site: Site, options: tuple[str, ...]) -> None:
    topic = f'undone{len(options)}'
    filled(site, topic, b'a')
    backup.create(topic)
    name = backup.restore(topic, *options)
    site.admin('topics', 'delete', name)
    site.admin('undo', sites.until('the entry', lambda: re.search(rf'(?m)^(\d+) .*{name}.*delet', site.admin('history').stdout))[1])
    assert site.values(name) == ['a']


@pytest.mark.slow
def test_more_groups_than_one_request_takes(backup: Backup, site: Site) -> None:
    filled(site, 'popular', b'a')
    groups = {f'fan{n}' for n in range(450)}
    for group in groups:
        monitoring.commit(site.nodes, group, 'popular', 1)
    assert set(backup.create('popular')['groups']) == groups


def test_newest_is_the_last_snapshot_that_has_what_is_asked_for(cluster: kraft.Cluster, backup: Backup) -> None:
    def chosen(*args: str) -> Any:
        return backup.run('restore', '--dry-run', '--at', *args)[0]['snapshot']
    backup.site = site = Site([cluster.single(extra=dict(SETTINGS))])
    site.admin('users', 'set', 'alice', input='password')
    for topic in 'ab':
        filled(site, topic, b'v')
    whole, selected = backup.run('create')[0]['snapshot'], backup.create('a')['snapshot']
    assert len(list(backup.location.glob('_access/*'))) == 1
    site.admin('topics', 'delete', 'a', 'b')
    assert chosen('newest') == chosen('2100-01-01T00:00Z') == chosen('newest', 'b') == whole
    assert chosen('newest', 'a') == chosen(selected) == selected
    edit_head(backup, selection=[], failed=['b was not backed up'])
    assert backup.run('restore', '--at', 'newest', status=1) == [] and f'--at {whole}' in backup.said
    assert backup.run('restore', '--at', selected, status=1)[0]['result'] == 'restored' and 'may be torn' in backup.said


def test_a_repeated_restore_adds_a_skipped_group_and_moves_no_other(backup: Backup, site: Site) -> None:
    filled(site, 'skip', b'a', b'b')
    for group in 'skipped', 'moved':
        monitoring.commit(site.nodes, group, 'skip', 1)
    backup.create('skip')
    restore = 'restore', 'skip', '--at', 'newest', '--as', 'skip-copy', '-c', 'retention.ms=-1'
    assert backup.run(*restore, '--skip-group', 'skipped')[0]['groups'] == ['moved']
    monitoring.commit(site.nodes, 'moved', 'skip-copy', 2)
    backup.run(*restore)
    assert (site.committed('skipped', 'skip-copy'), site.committed('moved', 'skip-copy')) == (1, 2)


def test_groups_are_listed_again_if_a_coordinator_has_moved(tmp_path: Path) -> None:
    listings = []

    def list_groups(request: Any) -> Any:
        listings.append(request)
        return {}
    with contextlib.closing(FakeKafka()) as broker:
        broker.answers = {
            'ApiVersions': {'apiKeys': [{'apiKey': key, 'maxVersion': last} for key, last in ((3, 12), (16, 4), (18, 4))]},
            'ListGroups': list_groups,
            'Metadata': lambda _: {'brokers': [{'nodeId': 1, 'host': kraft.HOST, 'port': broker.port}], 'topics': [
                {'name': '__consumer_offsets', 'partitions': [{'leaderId': 1, 'leaderEpoch': min(len(listings), 1)}]}]}}
        assert 'has no topic' in kraft.admin(broker.address, 'backup', 'create', tmp_path, check=False).stderr
    assert len(listings) == 2


# ---- transactions

def test_only_an_open_transaction_gets_a_marker_and_old_producers_hinder_nobody(backup: Backup, site: Site) -> None:
    filled(site, 'txn')
    site.produce('txn', wire.batch([b'old'], producer=(777, 5, 0), time=int(time.time() * 1000)))
    closed = backup.create('txn')['snapshot']
    producer = txn_wire.Producer(site.nodes)
    for value, commits in ('committed', True), ('aborted', False):
        assert producer.send('txn', value) == producer.end(commits) == 0
    assert producer.send('txn', 'open') == 0
    backup.create('txn')
    assert site.offset(backup.restore_at('txn', closed)) == 1
    name = backup.restore_at('txn')
    assert site.offset(name) == site.offset('txn') + 1
    site.produce(name, wire.batch([b'namesake'], producer=(777, 0, 0)))
    assert producer.send(name, 'same') == producer.end() == 0
    wanted = ['old', 'committed', 'namesake', 'same']
    sites.until('the commit', lambda: site.values(name) == wanted)
    backup.create(name)
    assert site.values(backup.restore_at(name)) == wanted


def test_a_hold_that_nobody_ends_lets_commits_go_on(site: Site) -> None:
    """tests/unit/core/txn/test_coordinator.c bounds the wait, with a virtual clock."""
    filled(site, 'held')
    producer = txn_wire.Producer(site.nodes, 'held')
    assert producer.send('held', 'v') == 0
    with guarded.Connection(site[1].port) as admin:
        def ask(hold: int, releases: bool = False) -> Any:
            return admin.ask('HoldCommits', 0, {'holdId': hold, 'releases': releases})['states']
        holds = itertools.count(1)
        held = sites.until('the hold', lambda: ask(hold := next(holds)) == [HOLD_STILL] and hold)
        assert producer.end() == 0
        assert ask(held) == ask(held, releases=True) == [HOLD_NONE]


@pytest.mark.parametrize('brokers', [1, pytest.param(3, marks=pytest.mark.slow)])
def test_no_snapshot_has_a_part_of_a_transaction(cluster: kraft.Cluster, tmp_path: Path, brokers: int) -> None:
    site = Site(replicated.start(cluster, extra=sites.SETTINGS).nodes if brokers > 1 else [cluster.single(extra=dict(SETTINGS))])
    backup, ids, stop = Backup(site, tmp_path / 'backup'), [node.id for node in site.nodes], threading.Event()
    site.create_topic('credits', [ids])
    site.create_topic('debits', [ids[::-1]])
    site.admin('topics', 'create', 'crowd', '-p', '200')
    producer = txn_wire.Producer(site.nodes)

    def transfer() -> None:
        for count in itertools.takewhile(lambda _: not stop.is_set(), itertools.count(1)):
            assert producer.send('credits', 'v') == producer.send('debits', 'v') == producer.send_offset('bank', 'credits', count) == producer.end() == 0
    thread = threading.Thread(target=transfer)
    thread.start()
    try:
        sites.until('a commit', lambda: site.values('debits'))
        taken = [backup.run('create')[0]['snapshot'] for _ in range(6 * brokers)]
        assert thread.is_alive()
    finally:
        stop.set()
        thread.join()
    for at in taken:
        one, other = backup.restore_at('credits', at), backup.restore_at('debits', at)
        assert len(site.values(one)) == len(site.values(other)) == site.committed('bank', one)


@pytest.mark.parametrize('removal', ['trim', 'compaction'])
def test_a_record_that_goes_before_it_is_copied_moves_the_whole_snapshot(remote: Backup, s3: S3Mock, site: Site, removal: str) -> None:
    early, late = f'{removal}-a', f'{removal}-b'
    filled(site, early, b'1')
    filled(site, late, configs=sites.COMPACTED if removal == 'compaction' else None)
    site.produce(late, sites.keyed(b'k', b'1'))
    held = s3.hold(method='PUT', pattern=r'\.log', times=1)
    with remote.start('create', early, late) as run:
        sites.until('the upload', lambda: held.hits)
        site.write(early, b'2')
        if removal == 'trim':
            trim(site, late, 1)

        def is_gone() -> bool:
            site.produce(late, sites.keyed(b'k', b'2'))
            return '1' not in site.values(late)
        sites.until('the removal', is_gone)
        held.release()
        assert run.wait(60) == 0
    assert site.values(remote.restore_at(early)) == ['1', '2'] and set(site.values(remote.restore_at(late))) == {'2'}


def test_a_topic_that_is_deleted_during_a_run_is_no_failure(cluster: kraft.Cluster, remote: Backup, s3: S3Mock) -> None:
    remote.site = site = Site([cluster.single(extra=dict(SETTINGS))])
    for topic in 'ab':
        filled(site, topic, b'v')
    held = s3.hold(method='PUT', pattern=r'\.log', times=1)
    with remote.start('create') as run:
        sites.until('the upload', lambda: held.hits)
        site.admin('topics', 'delete', 'b')
        site.admin('users', 'set', 'late', input='password')
        held.release()
        assert run.wait(60) == 0
    assert [(row['topics'], row['state']) for row in remote.run('verify')] == [(1, 'whole')]
    assert any('_access/' in key for key in s3.keys())


@pytest.mark.slow
def test_a_commit_that_cannot_finish_makes_the_snapshot_incomplete(cluster: kraft.Cluster, tmp_path: Path) -> None:
    site = Site(replicated.start(cluster, extra=sites.SETTINGS).nodes)
    backup = Backup(site, tmp_path / 'backup')
    site.create_topic('up', [[11]])
    site.create_topic('down', [[13]])
    producer = txn_wire.Producer(site.nodes)
    assert producer.send('up', 'v') == producer.send('down', 'v') == 0
    site[13].stop()
    assert producer.end() == 0
    backup.run('create', 'up', '--timeout', '3', status=1)
    assert 'part of a transaction' in backup.said and [row['state'] for row in backup.run('list')] == ['incomplete']
    assert backup.run('restore', 'up', '--at', 'newest', '--as', 'copy', status=1)[0]['result'] == 'restored'


def test_an_interrupted_restore_goes_on_only_with_its_own_snapshot(backup: Backup, remote: Backup, s3: S3Mock, site: Site) -> None:
    filled(site, 'resumed')
    assert txn_wire.Producer(site.nodes, 'resumed').send('resumed', 'open') == 0
    older = remote.create('resumed')['snapshot']
    site.write('resumed', b'b')
    remote.create('resumed')
    restore = 'restore', 'resumed', '--as', 'resumed-copy', '-c', 'retention.ms=-1', '--at'
    s3.fail(403, 'AccessDenied', pattern=rf'{1:020}\.')
    assert remote.run(*restore, 'newest', status=1)[0]['result'] == 'unfinished'
    s3.heal()
    for topics in (), ('resumed-copy',):
        backup.run('create', *topics, status=1)
        assert 'resumed-copy lacks records' in backup.said
    backup.run('restore', 'resumed-copy', '--at', 'newest', '--as', 'half', '--dry-run', status=1)
    backup.create('resumed')
    assert remote.run(*restore, older, status=1)[0]['result'] == 'refused'
    remote.run(*restore, 'newest')
    assert site.values('resumed-copy') == ['b']


# ---- damage

@pytest.mark.parametrize(('lost', 'offsets', 'left'), [(0, '0 to 1', 'bcd'), (1, '2 to 3', 'acd'), (2, '4 to 6', 'ab')])
def test_a_damaged_file_costs_its_records_and_commits_no_aborted_one(backup: Backup, site: Site, lost: int, offsets: str, left: str) -> None:
    topic = f'damaged{lost}'
    filled(site, topic, b'a')
    producer = txn_wire.Producer(site.nodes, topic)
    assert producer.send(topic, 'aborted') == 0
    backup.create(topic)
    site.write(topic, b'b')
    assert producer.end(False) == 0
    sites.until('the abort', lambda: site.offset(topic) == 4)
    backup.create(topic)
    assert producer.send(topic, 'c') == producer.end() == 0
    site.write(topic, b'd')
    backup.create(topic)
    file = sorted(backup.location.rglob('*.log'))[lost]
    file.write_bytes(b'\1' + file.read_bytes()[1:])
    assert [row['intact'] for row in backup.run('verify', status=1)] == [True] * lost + [False] * (3 - lost)
    restore = 'restore', topic, '--at', 'newest', '--as', f'{topic}-copy', '-c', 'retention.ms=-1'
    assert backup.run(*restore, status=1)[0]['result'] == 'lacks records'
    assert f'{topic}-0: offsets {offsets} are lost: {file} is damaged' in backup.said
    assert site.values(f'{topic}-copy') == list(left) and site.write(f'{topic}-copy', b'next') == [7]
    backup.run(*restore, status=1)
    file.unlink()
    backup.create(topic)
    backup.run('verify', '--at', 'newest')


def test_a_gap_grows_until_it_aborts_every_open_transaction(backup: Backup, site: Site) -> None:
    filled(site, 'narrow')
    producers = [txn_wire.Producer(site.nodes, f'narrow{n}') for n in range(2)]
    assert [producer.send('narrow', 'aborted') for producer in producers] == [0, 0]
    backup.create('narrow')
    assert producers[1].end(False) == 0
    sites.until('the abort', lambda: site.offset('narrow') == 3)
    backup.create('narrow')
    site.write('narrow', b'displaced')
    backup.create('narrow')
    assert producers[1].send('narrow', 'c') == producers[1].end() == producers[0].end(False) == 0
    backup.create('narrow')
    sorted(backup.location.rglob('*.log'))[1].unlink()
    backup.run('restore', 'narrow', '--at', backup.snapshots()[-1], '--as', 'widened', '-c', 'retention.ms=-1', status=1)
    assert 'offsets 3 to 3 are lost' in backup.said and site.values('widened') == ['c']


def test_a_damaged_manifest_costs_one_topic_and_stops_the_expiry_of_files(backup: Backup, site: Site) -> None:
    for topic in 'part-a', 'part-b':
        filled(site, topic, b'v')
    backup.run('create', 'part-*')
    snapshot, = backup.location.glob('_snapshots/*')
    snapshot.write_text(snapshot.read_text().replace('"end":1', '"end":2', 1))
    before = backup.files()
    backup.run('verify', status=1)
    backup.run('expire', '--keep-last', '1', status=1)
    assert backup.files() == before and site.values(backup.restore_at('part-b')) == ['v']
    snapshot.write_text('')
    backup.run('create', 'part-*')
    assert [row['state'] for row in backup.run('list', status=1)] == ['unreadable', 'selected topics']


# ---- expiry

def test_a_restore_counts_no_record_that_only_an_expired_snapshot_had(backup: Backup, site: Site) -> None:
    filled(site, 'counted', b'a', b'b')
    backup.create('counted')
    site.write('counted', b'c')
    backup.create('counted')
    trim(site, 'counted', 2)
    backup.create('counted')
    assert [row['records'] for row in backup.run('restore', 'counted', '--as', 'counted-all')] == [3]
    backup.run('expire', '--keep-last', '1')
    assert [row['records'] for row in backup.run('restore', 'counted', '--as', 'counted-rest')] == [1]
    assert site.values('counted-rest') == ['c']


def test_expiry_keeps_each_selection_its_last_good_snapshot_and_foreign_files(backup: Backup, site: Site) -> None:
    for topic in 'rare', 'often', 'gone':
        filled(site, topic, b'a')
    backup.create('rare')
    for offset in 1, 2, 3:
        backup.run('create', 'often', 'gone')
        site.write('often', b'b')
        trim(site, 'often', offset)
    site.admin('topics', 'delete', 'gone')
    backup.run('create', 'often', 'gone', status=1)
    assert site.values(backup.restore('often')) == ['a', 'b', 'b', 'b']
    (backup.location / 'often/1/0/notes.log').write_text('not of a backup')
    backup.age_files()
    taken, before = backup.snapshots(), backup.files()
    assert backup.run('expire', '--keep-within', '1h')['expired'] == []
    plan = backup.run('expire', '--keep-last', '1', '--dry-run')
    assert backup.files() == before and plan['expired'] == taken[1:3]
    assert backup.run('expire', '--keep-last', '1') == plan | {'dry_run': False}
    assert [path.name[:20] for path in before.keys() - backup.files().keys() if path.suffix == '.log'] == ['0' * 20]
    assert [row['state'] for row in backup.run('verify')] == ['selected topics', 'selected topics', 'incomplete']


@pytest.mark.parametrize(('key', 'value', 'keep'), [('left_out', ['groups'], 1), ('cluster_id', 'another', 1), ('failed', ['all'], 2)])
def test_a_lesser_snapshot_does_not_push_out_a_whole_one(backup: Backup, site: Site, key: str, value: Any, keep: int) -> None:
    filled(site, key, b'a')
    taken = [backup.create(key)['snapshot'] for _ in range(keep + 2)]
    edit_head(backup, **{key: value})
    assert backup.run('expire', '--keep-last', str(keep))['expired'] == taken[:1]


def test_nor_does_a_damaged_one_and_the_expiry_says_what_it_has_deleted(backup: Backup, site: Site) -> None:
    filled(site, 'rotten', b'a')
    taken = [backup.create('rotten')['snapshot'] for _ in range(2)]
    site.write('rotten', b'b')
    backup.create('rotten')
    newest_file(backup).write_text(newest_file(backup).read_text().replace('"end":2', '"end":3'))
    assert backup.run('expire', '--keep-last', '1', status=1)['expired'] == taken[:1]


def test_the_records_of_kept_snapshots_outlast_an_emptied_topic(backup: Backup, site: Site) -> None:
    filled(site, 'shed', b'a')
    for _ in range(2):
        backup.create('shed')
    backup.run('expire', '--keep-last', '1')
    trim(site, 'shed', 1)
    backup.create('shed')
    assert site.values(backup.restore('shed')) == ['a']
    site.write('shed', b'b')
    backup.create('shed')
    assert site.values(backup.restore('shed')) == ['a', 'b']


@pytest.mark.parametrize(('status', 'stays'), [(507, False), (500, True)])
def test_a_failed_run_hinders_expiry_only_if_its_snapshot_may_yet_appear(remote: Backup, s3: S3Mock, site: Site, status: int, stays: bool) -> None:
    filled(site, f'put{status}', b'a')
    s3.fail(status, 'Failure', method='PUT', pattern='_snapshots')
    remote.run('create', f'put{status}', '--timeout', '3', status=1)
    assert any('_running/' in key for key in s3.keys()) == stays


@pytest.mark.parametrize('rounds', [pytest.param(0, marks=pytest.mark.slow), pytest.param(6, marks=pytest.mark.nightly)])
def test_runs_and_expiries_are_interrupted_at_every_call(remote: Backup, s3: S3Mock, site: Site, rounds: int) -> None:
    """At its n-th call a command is killed, before or after that call takes effect, or stands still while others run.

    The model is what the topic had when each run began. The short form draws one of the three for each call."""
    seed = int(os.environ.get('KRAFT_SEED', '1'))
    rng, topic = random.Random(seed), f'model{rounds}'
    create, expire = ('create', topic), ('expire', '--keep-last', '1')
    log: list[tuple[int, str]] = []
    model: dict[str, list[tuple[int, str]]] = {}
    filled(site, topic)

    def change() -> None:
        value = f'{rng.random()}'
        log.append((site.write(topic, value.encode())[0], value))
        del log[:rng.randrange(len(log))]
        trim(site, topic, log[0][0])

    def observe() -> None:
        for row in remote.run('verify'):
            is_new = row['snapshot'] not in model
            wanted = model.setdefault(row['snapshot'], list(log))
            if rounds or is_new:
                name = remote.restore_at(topic, row['snapshot'])
                assert records(site, name) == wanted, f'seed {seed}'

    def interrupt(command: tuple[str, ...], call: int, how: str) -> bool:
        calls, reached, go, done = itertools.count(), threading.Event(), threading.Event(), threading.Event()

        def meet(handler: Any) -> Any:
            if next(calls) != call:
                return None
            reached.set()
            go.wait()
            try:
                return (503, b'', {}) if how == 'killed before' else s3.answer(handler)
            finally:
                done.set()
        rule = s3.intercept(meet)
        with remote.start(*command) as process:
            try:
                kraft.wait_for('the call', lambda: reached.is_set() or process.poll() is not None, 60, 0.002)
                rule.release()
                if how != 'overtaken' and reached.is_set():
                    process.kill()
                for other in rng.choice([[create], [create, expire], [expire]]) if how == 'overtaken' else rng.choice([[], [expire]]):
                    remote.run(*other)
            finally:
                go.set()
            assert process.wait(60) in (0, -9), process.communicate()[1]
        return reached.is_set() and done.wait(60)

    ways = ['killed before', 'killed after', 'overtaken']
    for turn, command in itertools.product(range(rounds or 1), (create, expire)):
        for call in itertools.count():
            if command == expire or not model:
                change()
                model[remote.create(topic)['snapshot']] = list(log)
            change()
            was_interrupted = interrupt(command, call, ways[turn % 3] if rounds else rng.choice(ways))
            observe()
            age = rng.choice([7 * 3600, 8 * 86400])  # beyond the life of a note, or also that of a partial manifest
            s3.modified.update({key: time.time() - age for key in s3.keys()})
            remote.run(*expire)
            if not was_interrupted:
                break
        assert call > 6
    observe()
    puts = [url for method, url, _ in s3.requests if method == 'PUT']
    assert len(puts) == len(set(puts))


@pytest.mark.nightly
@pytest.mark.timeout(1800)
def test_the_size_and_the_cpu_level_off(backup: Backup, site: Site) -> None:
    filled(site, 'level-log')
    filled(site, 'level-table', configs=sites.COMPACTED)
    sizes, seconds = [], []
    for run in range(2000):
        site.write('level-log', bytes(2000))
        site.produce('level-table', sites.keyed(b'%d' % (run % 10), bytes(50)))
        if run > 168 and run % 24 == 0:
            trim(site, 'level-log', run - 168)
        before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        backup.run('create', 'level-*')
        if run % 6 == 0:
            backup.age_files()
        backup.run('expire', '--keep-last', '168')
        seconds.append(sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before)
        if run % 10 == 0:
            sizes.append(sum(path.stat().st_size for path in backup.location.rglob('*.*')))
    size, cpu = (max(sizes[100:150]), max(sizes[150:])), (statistics.median(seconds[500:1000]), statistics.median(seconds[1500:]))
    print(json.dumps({'bytes': size, 'cpu_seconds': cpu}))
    assert size[1] < 1.05 * size[0] and cpu[1] < 1.3 * cpu[0]
    assert len(backup.run('verify')) == 168 and records(site, backup.restore_at('level-log')) == records(site, 'level-log')


# ---- the store

def test_a_run_waits_for_a_busy_and_locked_store_until_its_timeout(remote: Backup, s3: S3Mock, site: Site) -> None:
    def lock(handler: Any) -> None:
        if handler.command != 'GET' and handler.path.split('/', 2)[2] in s3.objects:
            raise s3_mock.Refusal(403, 'RetentionPolicyNotMet')
    filled(site, 'busy', b'a')
    s3.fail(method='PUT', pattern=r'\.log', times=5)
    s3.cut(method='PUT', pattern='_snapshots', times=1)
    s3.intercept(lock)
    remote.create('busy')
    site.write('busy', b'b')
    remote.create('busy', new_records=1)
    assert site.values(remote.restore_at('busy')) == ['a', 'b']
    s3.heal()
    s3.fail()
    remote.run('create', 'busy', '--timeout', '1', status=1)
    assert '--timeout has passed' in remote.said


def test_a_run_shows_its_progress_and_the_next_goes_on_from_its_files(remote: Backup, s3: S3Mock, site: Site) -> None:
    filled(site, 'long')
    site.admin('produce', 'long', input=('v' * 500_000 + '\n') * 40)
    s3.intercept(lambda _: time.sleep(2), method='PUT', pattern='/0{20}')
    expired = s3.fail(400, 'ExpiredToken', pattern=r'\.log')
    remote.run('create', 'long', status=1)
    assert re.search(r'%  20.0 MB of .* partitions', remote.said)
    expired.release()
    assert remote.create('long', records=40)['new_records'] < 10
    assert sorted(key.rpartition('.')[2] for key in s3.keys()) == ['json', 'log', 'log']
    assert len(site.values(remote.restore_at('long'))) == 40


@pytest.mark.parametrize('key', ['rsm.config.storage.s3.regoin', 's3.region'])
def test_a_mistyped_key_is_named_before_anything_is_sent(remote: Backup, s3: S3Mock, key: str) -> None:
    settings = remote.options[1]
    settings.write_text(f'{settings.read_text()}{key}=local\n')
    remote.run('create', status=2)
    assert f'{key}; did you mean rsm.config.storage.s3.region?' in remote.said and s3.requests == []


def test_the_command_of_the_timer_expires_and_passes_a_failure_on(backup: Backup, site: Site) -> None:
    filled(site, 'timed', b'a')
    unit = Path(kraft.TOP, 'deploy/systemd/kraft-backup.service.in').read_text()
    script = unit.split("'")[1].replace('$$', '$').replace('@bindir@', os.path.dirname(kraft.tool('kraft-admin')))

    def run(keep: str, server: str = site.bootstrap) -> tuple[int, int]:
        variables = {'LOCATION': str(backup.location), 'KEEP_LAST': keep, 'KRAFT_BOOTSTRAP_SERVER': server}
        return subprocess.run(['/bin/sh', '-c', script], env=variables, check=False).returncode, len(backup.snapshots())
    assert [run('0'), run('0'), run('2'), run('1', f'{kraft.HOST}:port')] == [(0, 1), (0, 2), (0, 2), (2, 1)]


# ---- 0.5.0

@pytest.mark.parametrize('policy', ['delete', 'compact,delete'])
def test_an_old_manifest_outlasts_the_snapshots_that_shared_its_files(backup: Backup, site: Site, policy: str) -> None:
    topic = f'outlasting{len(policy)}'
    filled(site, topic, configs={'cleanup.policy': policy})
    site.produce(topic, sites.keyed(b'0', b'0'))
    create_as_0_5(backup, topic)
    for offset in 1, 2, 3:
        site.produce(topic, sites.keyed(b'%d' % offset, b'%d' % offset))
        trim(site, topic, offset - 1)
        backup.create(topic)
    backup.age_files()
    backup.run('expire', '--keep-last', '1')
    assert site.values(backup.restore(topic, '--skip-snapshots')) == ['0']
    if policy == 'delete':
        assert site.values(backup.restore(topic)) == ['0', '2', '3']
    else:
        backup.run('restore', topic, '--as', 'unjoined', status=1)
        assert 'offsets 0 to 0 are left out' in backup.said


def test_records_that_a_later_run_of_0_5_has_missed_are_named(backup: Backup, site: Site) -> None:
    filled(site, 'missed', b'a')
    create_as_0_5(backup, 'missed')
    site.write('missed', b'b')
    backup.create('missed')
    trim(site, 'missed', 2)
    create_as_0_5(backup, 'missed')
    backup.run('restore', 'missed', '--as', 'missed-copy', status=1)
    assert 'offsets 1 to 1 are left out' in backup.said


def test_two_series_with_one_number_are_not_merged(backup: Backup, site: Site) -> None:
    filled(site, 'rival', b'a')
    backup.create('rival')
    site.write('rival', b'b')
    create_as_0_5(backup, 'rival')
    assert backup.run('restore', 'rival', '--as', 'merged', status=1) == [] and 'two series' in backup.said
    assert site.values(backup.restore('rival', '--skip-snapshots')) == ['a', 'b']
