# SPDX-License-Identifier: Apache-2.0
"""kraft-admin backup create, and backup restore without a snapshot."""
import base64
import json
import os
import resource
import shutil
import signal
import subprocess
from pathlib import Path

import group_wire
import guarded
import hosts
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

POLICY_VIOLATION, INVALID_RECORD, OFFSET_OUT_OF_RANGE, LEADER_NOT_AVAILABLE = 44, 87, 1, 5


@pytest.fixture(scope='module')
def shared():
    with kraft.Cluster() as cluster:
        yield sites.Site([cluster.single(extra=sites.SINGLE | {'kraft.log.retention.clock.wait.ms': 0})])


@pytest.fixture
def backup(shared, tmp_path):
    return Backup(shared, tmp_path / 'backup')


@pytest.fixture
def s3(tmp_path):
    with s3_mock.S3Mock() as mock:
        mock.location = in_bucket(mock, tmp_path)
        yield mock


def assert_restored(source, topic, target, name, partitions=1):
    """The same batches from the same start, and then only the marker of the promotion."""
    for index in range(partitions):
        assert target.offset(name, sites.EARLIEST, index) == source.offset(topic, sites.EARLIEST, index)
        restored = target.batches(name, index)
        assert restored[:-1] == source.batches(topic, index)
        assert len(restored) > 0 or source.offset(topic, partition=index) == 0


def test_another_cluster_gets_records_offsets_configs_and_positions(backup, shared, cluster):
    shared.create_topic('.whole', [[1]] * 4, {'max.message.bytes': 4444, 'leader.replication.throttled.replicas': '0:1'})
    shared.produce('.whole', wire.batch([b'trimmed', b'a', b'b']))
    trim(shared, '.whole', 1)
    shared.write('.whole', b'c', b'd', partition=1)
    shared.write('.whole', b'gone', partition=2)
    shared.admin('topics', 'trim', '.whole', '-p', '2', '--before', '1')
    monitoring.commit(shared.nodes, 'whole', '.whole', 2, partitions=4)
    backup.create('.whole', series=1, groups=['whole'])
    backup.site = other = sites.Site([cluster.single(extra=dict(sites.SINGLE))])
    assert [row['result'] for row in backup.run('restore', '--dry-run')] == ['would restore']
    assert replicated.partitions(other[1], '.whole') == []
    assert [row['result'] for row in backup.run('restore')] == ['restored']
    other[1].kill()
    other[1].start()
    assert sorted(other.values('.whole')) == ['a', 'b', 'c', 'd']
    assert_restored(shared, '.whole', other, '.whole', 4)
    described = json.loads(other.admin('groups', 'describe', 'whole', '-o', 'json').stdout)
    assert [row['committed_offset'] for row in described['partitions']] == [2, 2, 1, 0]
    configs = other.admin('configs', 'describe', '.whole').stdout
    assert '4444' in configs and 'throttled' not in configs
    assert other.write('.whole', b'new') == [4]
    assert other.admin('mirror', 'status').stdout == 'This cluster has no mirrors.\n'
    assert 'warning' not in other.admin('health').stdout


def test_a_group_goes_on_where_it_was_in_a_deleted_topic_that_is_restored(backup, shared):
    filled(shared, 'night', b'a', b'b', b'c')
    monitoring.commit(shared.nodes, 'night', 'night', 1)
    backup.create('night', groups=['night'])
    shared.admin('topics', 'delete', 'night')
    kraft.wait_for('the end of the offset', lambda: shared.committed('night', 'night') == -1)
    assert [row['result'] for row in backup.run('restore', 'night')] == ['restored']
    assert shared.admin('consume', 'night', '--group', 'night', '-n', '2').stdout.split() == ['b', 'c']


def test_a_group_whose_name_is_not_text_is_named_and_fails_the_command_but_not_the_backup(cluster, tmp_path):
    site = sites.Site([cluster.single(extra=dict(sites.SINGLE))])
    filled(site, 'odd', b'a')
    for group in 'caf\ufffd', 'caf\udce9', 'caf\0':
        monitoring.commit(site.nodes, group, 'odd', 1)
    backup = Backup(site, tmp_path / 'backup')
    row, = backup.run('create', 'odd', status=1)
    assert (row['records'], row['groups']) == (1, ['caf\ufffd'])
    assert 'group caf\\xe9 are left out' in backup.said and 'group caf\\x00 are left out' in backup.said


def test_a_second_backup_adds_only_what_is_new(backup, shared):
    filled(shared, 'grows', b'a', b'b')
    backup.create('grows', new_records=2)
    before = {path: data for path, data in backup.files().items() if path.suffix == '.log'}
    backup.create('grows', new_records=0)
    shared.write('grows', b'c')
    shared.admin('topics', 'alter', 'grows', '--partitions', '2')
    shared.write('grows', b'd', partition=1)
    backup.create('grows', series=1, new_records=2, records=4, partitions=2)
    assert backup.files().items() >= before.items() and len(backup.files()) == 3 + 3  # files and snapshots
    assert_restored(shared, 'grows', shared, backup.restore('grows'), 2)
    files = sorted(backup.location.glob('grows/1/0/*.log'))
    assert 'Would produce 3 records' in shared.admin('replay', '--topic', 'grows', '--dry-run', *files).stdout
    assert subprocess.check_output([kraft.tool('kraft-dump'), 'log', *files], text=True).count('valid: true') == 3


def test_a_topic_that_was_emptied_leaves_its_backup_whole_and_the_gap_is_told_once(backup, shared):
    filled(shared, 'emptied', b'a', b'b')
    backup.create('emptied')
    trim(shared, 'emptied', 2)
    backup.create('emptied', series=1, records=0, missed=[])
    shared.write('emptied', b'missed', b'missed')
    trim(shared, 'emptied', 4)
    monitoring.commit(shared.nodes, 'emptied', 'emptied', 4)
    backup.create('emptied', series=1, records=0, missed=[{'partition': 0, 'from': 2, 'to': 3}])
    assert 'emptied-0: offsets 2 to 3 were deleted before a backup had them' in backup.said
    assert shared.committed('emptied', backup.restore('emptied')) == 2
    shared.write('emptied', b'c')
    backup.create('emptied', series=1, records=1, missed=[])
    name = backup.restore('emptied')
    assert records(shared, name) == [(0, 'a'), (1, 'b'), (4, 'c')]
    shared.admin('partitions', 'verify', name)


def test_a_topic_that_was_created_again_begins_a_series_and_the_restore_asks_which(backup, shared):
    filled(shared, 'again', b'old')
    backup.create('again')
    before = backup.files()
    shared.admin('topics', 'delete', 'again')
    assert backup.run('create', 'again', status=1) == []
    filled(shared, 'again', b'new', b'newer')
    backup.create('again', series=2, records=2)
    backup.create('again', series=2, new_records=0)
    assert backup.files().items() >= before.items()
    assert [row['series'] for row in backup.run('restore', 'again', '--as', 'x', status=1)] == [2, 1]
    assert shared.values(backup.restore('again', '--series', '1')) == ['old']
    assert shared.values(backup.restore('again', '--series', 'newest')) == ['new', 'newer']
    assert [row['series'] for row in backup.run('restore', '--series', 'newest', '--dry-run', status=1)] == [2]
    backup.run('restore', 'again', '--series', '1', status=1)
    assert '--as' in backup.said and shared.values('again') == ['new', 'newer']


@pytest.mark.parametrize('since', [[b'other', b'more'], pytest.param([], marks=pytest.mark.slow)])
def test_a_log_that_was_truncated_begins_a_series(cluster, tmp_path, since):
    site = sites.Site([cluster.single(extra=sites.SINGLE | kraft.UNSYNCED)])
    backup = Backup(site, tmp_path / 'backup')
    filled(site, 't', b'kept', b'lost')
    backup.create('t')
    site[1].kill()
    os.truncate(next(Path(site[1].data, 't-0').glob('*.log')), len(wire.batch([b'kept'])))
    site[1].start()
    site.write('t', *since)
    backup.create('t', series=2, records=1 + len(since))
    assert site.values(backup.restore('t', '--series', '1')) == ['kept', 'lost']
    assert site.values(backup.restore('t', '--series', '2')) == site.values('t')


def test_a_tombstone_that_was_purged_between_two_backups_begins_a_series(backup, shared):
    shared.create_topic('keyed', [[1]], sites.COMPACTED | {'delete.retention.ms': 1})
    for key in b'deleted', b'kept':
        shared.produce('keyed', sites.keyed(key, key))
    backup.create('keyed', records=2)
    shared.produce('keyed', sites.keyed(b'deleted', None))

    def is_purged():
        shared.produce('keyed', sites.keyed(b'filler', b'filler'))
        return not {0, 2} & {offset for offset, _ in records(shared, 'keyed')}
    sites.until('the purge', is_purged)
    shared.admin('topics', 'alter', 'keyed', '-c', 'delete.retention.ms=1d')
    backup.create('keyed', series=2)
    assert 'tombstones' in backup.said and 'mirror' not in backup.said
    backup.create('keyed', series=2, new_records=0)
    assert set(shared.values(backup.restore('keyed', '--series', '2'))) == {'kept', 'filler'}


def test_transactions_keep_their_outcomes_and_an_open_one_is_aborted(backup, shared):
    filled(shared, 'txn')
    producer = txn_wire.Producer(shared.nodes)
    for value, commits in ('committed', True), ('aborted', False):
        assert producer.send('txn', value) == producer.end(commits) == 0
    assert producer.send('txn', 'late') == 0
    backup.create('txn', records=3)
    name = backup.restore('txn')
    assert producer.end() == 0
    assert producer.send(name, 'same-producer') == producer.end() == 0
    sites.until('the commit', lambda: shared.values(name) == ['committed', 'same-producer'])
    sites.until('the marker', lambda: shared.offset('txn') == 6)
    backup.create('txn', series=1, new_records=0)
    assert shared.values(backup.restore('txn')) == ['committed', 'late']


def test_a_gap_that_may_hide_the_end_of_a_transaction_begins_a_series(backup, shared):
    filled(shared, 'hidden')
    producer = txn_wire.Producer(shared.nodes, 'hidden')
    assert producer.send('hidden', 'aborted') == 0
    backup.create('hidden')
    assert producer.end(False) == producer.send('hidden', 'committed') == producer.end() == 0
    sites.until('the markers', lambda: shared.offset('hidden') == 4)
    trim(shared, 'hidden', 2)
    backup.create('hidden', series=2)
    assert shared.values(backup.restore('hidden', '--series', '2')) == ['committed']


def test_a_new_producer_with_the_id_of_a_restored_one_is_no_duplicate(backup, shared):
    filled(shared, 'ids')
    shared.produce('ids', wire.batch([b'old'], producer=(7, 0, 0)))
    backup.create('ids')
    name = backup.restore('ids')
    shared.produce(name, wire.batch([b'new'], producer=(7, 0, 0)))
    assert shared.values(name) == ['old', 'new']


@pytest.mark.parametrize(('key', 'limit'), [('retention.ms', 60000), ('retention.bytes', 10)])
def test_records_that_retention_would_delete_at_once_are_refused(backup, shared, key, limit):
    filled(shared, key)
    shared.produce(key, wire.batch([b'old']))
    backup.create(key)
    shared.admin('cleanup', 'pause')  # or retention could delete the record before the backup has seen the limit
    shared.admin('topics', 'alter', key, '-c', f'{key}={limit}')
    backup.create(key, records=1)
    shared.admin('cleanup', 'resume', '--yes')
    backup.run('restore', key, '--as', 'expired', status=1)
    assert f'-c {key}=-1' in backup.said and replicated.partitions(shared[1], 'expired') == []
    assert shared.values(backup.restore(key, '-c', f'{key}=-1')) == ['old']
    backup.run('restore', key, '--as', 'expired', '-c', f'{key}={limit}', '--dry-run')
    assert 'deletes records at once' in backup.said


def test_a_group_with_members_is_refused_or_left_out(backup, shared):
    filled(shared, 'busy', b'a')
    monitoring.commit(shared.nodes, 'busy', 'busy', 1)
    backup.create('busy')
    with group_wire.Member(shared[1].port, 'busy') as member:
        member.join_alone()
        backup.run('restore', 'busy', '--as', 'busy-again', status=1)
        assert 'group busy has members' in backup.said and replicated.partitions(shared[1], 'busy-again') == []
        assert shared.committed('busy', backup.restore('busy', '--skip-group', 'b*')) == -1


def test_a_repeated_restore_changes_nothing_and_does_not_pass_for_a_newer_backup(backup, shared):
    filled(shared, 'twice', b'a')
    monitoring.commit(shared.nodes, 'twice', 'twice', 0)
    backup.create('twice')
    name = backup.restore('twice')
    shared.write(name, b'own', b'own')
    monitoring.commit(shared.nodes, 'twice', name, 3)
    assert [row['result'] for row in backup.run('restore', 'twice', '--as', name)] == ['restored before']
    assert shared.committed('twice', name) == 3
    shared.write('twice', b'b')
    backup.create('twice')
    backup.run('restore', 'twice', '--as', name, status=1)


def test_damage_in_the_backup_is_found(backup, shared):
    filled(shared, 'flaws', b'a', configs={'kraft.protected': 'true'})
    backup.create('flaws')
    file, = backup.location.glob('flaws/1/0/*.log')
    intact = file.read_bytes()
    file.write_bytes(intact[:7] + b'\1' + intact[8:])  # the offset, which the batch's own checksum leaves out
    assert [row['result'] for row in backup.run('restore', 'flaws', '--as', 'flawed', status=1)] == ['unfinished']
    assert f'{file} is damaged' in backup.said and shared.offset('flawed') == 0
    assert 'Replace the damaged file' in backup.said and 'again' not in backup.said
    shared.admin('topics', 'delete', 'flawed')
    file.unlink()
    backup.run('restore', 'flaws', '--as', 'lacking', status=1)
    assert 'missing' in backup.said and replicated.partitions(shared[1], 'lacking') == []
    backup.create('flaws', series=2, records=1)
    manifest = max(backup.location.glob('_snapshots/*'))
    manifest.write_text(manifest.read_text().replace('"next":1', '"next":2'))
    backup.run('restore', 'flaws', '--series', '2', '--as', 'lacking', status=1)
    assert 'manifest is damaged' in backup.said
    backup.create('flaws', series=3, records=1)


def test_a_manifest_with_a_right_checksum_and_wrong_contents_is_refused(backup, shared):
    filled(shared, 'edited', b'a', configs={'segment.ms': 12345678})
    monitoring.commit(shared.nodes, 'edited', 'edited', 1)
    backup.create('edited')
    snapshot, = backup.location.glob('_snapshots/*')
    intact = snapshot.read_bytes().split(b'\n', 2)[2].rpartition(b',')[0]
    snapshot.unlink()
    manifest = backup.location / 'edited/1/manifest.json'  # where 0.5.0 has it, and its length may change
    for old, new in ((b'"offset":1', b'"offset":2'), (b'"partition":0', b'"partition":1'), (b'"groups":{', b'"groups":{"g":1,'),
                     (b'"12345678"', b'[]'), (b'"topic":"edited"', b'"topic":"../edited"'), (b'"end":1', b'"end":2')):
        assert old in intact
        edited = intact.replace(old, new)
        manifest.write_bytes(edited + b',\n"crc32c":"%08x"}\n' % wire.crc32c(edited))
        backup.run('restore', 'edited', '--as', 'unedited', status=1)
        assert 'manifest is not valid' in backup.said and replicated.partitions(shared[1], 'unedited') == []


def test_a_restore_leaves_room_on_the_disk_and_begins_once_there_is_more(backup, shared, cluster, tmp_path):
    filled(shared, 'large')
    shared.admin('produce', 'large', input=('v' * 500_000 + '\n') * 24)
    backup.create('large')
    try:
        disk = hosts.Disk(str(tmp_path / 'disk'), 128 << 20)
    except OSError:
        pytest.skip('needs the right to mount a file system')
    try:
        node = cluster.single(extra=sites.SINGLE | {'log.dirs': f'{disk.path}/logs', 'metadata.log.dir': f'{cluster.root}/metadata'})
        backup.site = small = sites.Site([node])
        filled(small, 'other', b'v')
        filler = Path(disk.path, 'filler')
        filler.write_bytes(bytes(shutil.disk_usage(disk.path).free - (20 << 20)))
        assert [row['result'] for row in backup.run('restore', '--timeout', '2s', status=1)] == ['refused']
        assert 'needs at least 12.0 MB' in backup.said and replicated.partitions(small[1], 'large') == []
        small.write('other', b'v' * 500_000)
        filler.unlink()
        backup.run('restore', '-c', 'retention.ms=7d')
        assert_restored(shared, 'large', small, 'large')
    finally:
        for node in cluster.nodes:
            node.kill()
        disk.remove()


def test_the_controller_tells_no_sum_of_forks_before_it_has_them_all(cluster):
    first = cluster.single(extra=dict(sites.SINGLE))
    second = cluster.add(2, roles='broker', bootstrap=f'{kraft.HOST}:{first.controller_port}', extra=dict(sites.SINGLE))
    second.format(cluster.cluster_id, '--no-initial-controllers')
    second.start()
    sites.until('two brokers', lambda: len(kraft.live_brokers(first.port)) == 2)
    begin = {'name': 't', 'seriesId': kraft.random_uuid(), 'partitions': 2, 'replicationFactor': 1}
    with guarded.Connection(first.port) as admin:
        topic = admin.ask('RestoreBackup', 0, begin)['topicId']
        second.kill()
        assert admin.ask('RestoreBackup', 0, begin | {'finishes': topic})['errorCode'] == wire.NONE
        assert admin.ask('RestoreBackup', 0, begin | {'validateOnly': True})['errorCode'] == LEADER_NOT_AVAILABLE


def test_a_full_location_leaves_the_earlier_backup_as_it_was(backup, shared):
    def limit_files():
        signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
        resource.setrlimit(resource.RLIMIT_FSIZE, (2000, 2000))
    shared.create_topic('full', [[1], [1]])
    backup.create('full')
    before = backup.files()
    shared.write('full', b'fits')
    shared.write('full', bytes(3000), partition=1)
    backup.run('create', 'full', status=1, preexec_fn=limit_files)
    assert '1 of 1 topic was not backed up' in backup.said and backup.files() == before
    backup.create('full', series=1, new_records=2)


def test_files_that_no_manifest_lists_are_ignored_and_go_with_an_expiry(backup, shared):
    filled(shared, 'killed', b'a')
    backup.create('killed')
    folder = backup.location / 'killed/1'
    left = [shutil.copy(next(folder.glob('0/*.log')), folder / f'0/{1:020}.5.log'), folder / '5.unfinished']
    left[1].write_text('\n')  # of 0.5.0
    backup.create('killed', series=1)
    assert shared.values(backup.restore('killed')) == ['a']
    backup.age_files()
    backup.run('expire', '--keep-last', '1')
    assert len(backup.files()) == 2 and not any(path.exists() for path in left)


def test_of_two_backups_at_once_each_stores_its_snapshot(shared, s3):
    backup = Backup(shared, *s3.location)
    filled(shared, 'race', b'a')
    held = s3.hold(method='PUT', pattern=r'\.log', times=1)
    with backup.start('create', 'race') as slow:
        sites.until('the upload', lambda: held.hits)
        shared.write('race', b'b')
        backup.create('race', records=2)
        held.release()
        assert slow.wait(60) == 0
    assert [shared.values(backup.restore_at('race', at)) for at in backup.snapshots()] == [['a'], ['a', 'b']]
    assert shared.values(backup.restore('race')) == ['a', 'b']


def test_an_interrupted_restore_is_read_only_and_goes_on(shared, s3):
    backup = Backup(shared, *s3.location)
    filled(shared, 'cut', b'a')
    backup.create('cut')
    shared.write('cut', b'b')
    backup.create('cut')
    held = s3.hold(method='GET', pattern=rf'{1:020}\.', times=1)
    with backup.start('restore', 'cut', '--as', 'cut-again') as restore:
        sites.until('the first file', lambda: replicated.log_bytes(shared[1].data, 'cut-again'))
        restore.kill()
    held.release()
    assert shared.try_to_write('cut-again') == POLICY_VIOLATION
    assert 'backup restore' in shared.admin('produce', 'cut-again', input='x\n', check=False).stderr
    shared.admin('topics', 'alter', 'cut', '--partitions', '2')
    shared.write('cut', b'c', partition=1)
    backup.create('cut')
    s3.requests.clear()
    backup.run('restore', 'cut', '--as', 'cut-again')
    assert not any(f'/0/{0:020}.' in url for _, url, _ in s3.requests)
    assert_restored(shared, 'cut', shared, 'cut-again', 2)


@pytest.mark.slow
def test_both_commands_outlast_the_loss_of_a_leader(cluster, s3):
    brokers = replicated.start(cluster, extra=sites.SETTINGS | {'min.insync.replicas': 2})
    site, ids = sites.Site(brokers.nodes), [node.id for node in brokers.nodes]
    backup = Backup(site, *s3.location)
    site.create_topic('t', [ids])
    site.admin('produce', 't', input=''.join(f'{i:01000}\n' for i in range(80000)))
    trim(site, 't', 1500)

    def despite_a_kill(topic, method, *command):
        held = s3.hold(method=method, pattern=r'/0/0*[1-9]\d{4}\.\d+\.log' if method == 'GET' else r'\.log')
        with backup.start(*command) as process:
            sites.until('the transfers', lambda: held.hits >= 3)
            victim = site.wait_leader(topic)
            victim.kill()
            held.release()
            _, said = process.communicate(timeout=100)
            assert process.returncode == 0, said
        victim.start()
        site.wait_isr(topic, ids)
    despite_a_kill('t', 'PUT', 'create', 't')
    despite_a_kill('again', 'GET', 'restore', 't', '--as', 'again')
    site.wait_equal('again', ids)
    assert_restored(site, 't', site, 'again')
    site.admin('health', '--wait', '30')


@pytest.mark.slow
def test_more_partitions_than_one_batch_of_records_can_promote(cluster, tmp_path):
    site = sites.Site([cluster.single(extra=dict(sites.SINGLE))])
    backup = Backup(site, tmp_path / 'backup')
    site.admin('topics', 'create', 'wide', '-p', '4000')
    site.write('wide', b'old', partition=3999)
    backup.create('wide')
    assert site.write(backup.restore('wide'), b'new', partition=3999) == [2]


def test_rights_and_batches_that_a_leader_refuses(cluster, tmp_path):
    node = guarded.Node(cluster, ['reader', 'operator'])
    plain = node.create_topic('plain')
    node.allow('operator', 'alter', '--cluster')
    node.allow('reader', 'read', '--topic', 'plain')
    login = tmp_path / 'reader.properties'
    login.write_text(f'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={sasl.login_entry("PLAIN", "reader", "password")}\n')
    denied = kraft.admin(f'{kraft.HOST}:{node.ports["broker"]}', 'backup', 'create', tmp_path / 'backup', '-F', login, check=False)
    assert denied.returncode == 1 and 'needs read and describe-configs' in denied.stderr
    begin = {'name': 't', 'seriesId': plain, 'partitions': 1, 'replicationFactor': 1}
    with node.connect('operator') as operator, guarded.Connection(node.server.port) as admin:
        assert operator.ask('RestoreBackup', 0, begin)['errorCode'] in guarded.DENIALS
        topic = node.succeed('RestoreBackup', 0, begin)['topicId']
        node.succeed('RestoreBatches', 0, {'topicId': topic, 'timeoutMs': 30000})

        def send(batches, by=admin, **fields):
            request = {'topicId': topic, 'timeoutMs': 30000, 'batches': base64.b64encode(batches).decode()}
            return by.ask('RestoreBatches', 0, request | fields)['errorCode']
        good = wire.batch()
        assert send(good, operator) in guarded.DENIALS
        assert send(good, topicId=plain) == POLICY_VIOLATION
        assert send(good, logEnd=1) == OFFSET_OUT_OF_RANGE
        for bad in good[:-1], good + good, wire.batch(crc=1), wire.batch(magic=1), wire.batch(base=-5), wire.batch(base=2**63 - 1):
            assert send(bad) == INVALID_RECORD
        assert (send(good), send(good)) == (wire.NONE, OFFSET_OUT_OF_RANGE)


@pytest.mark.parametrize(('args', 'status', 'message'), [
    (('create', 'ftp://host/path'), 2, 'a directory or s3://'), (('create', 's3://'), 2, 'a directory or s3://'),
    (('create', 'b', '__consumer_offsets'), 2, 'is internal'), (('restore', 'b', 'x', 'y', '--as', 'z'), 2, 'exactly one topic'),
    (('restore', 'b', '../x'), 2, 'not valid'), (('restore', 'b'), 1, 'has no backup'), (('restore', 'b', 'x'), 1, 'no backup of x'),
    (('restore', 'b', '--at', 'soon'), 2, '--at is'), (('restore', 'b', '--at', '1h', '--series', 'newest'), 2, 'leave out'),
    (('verify', 'b'), 1, 'has no snapshot'), (('expire', 'b'), 2, 'what to keep'), (('expire', 'b', '--keep-last', '0'), 2, 'from 1'),
    (('expire', 'b', '--keep-within', '30'), 2, 'needs a unit')])
def test_bad_input(shared, tmp_path, args, status, message):
    done = shared.admin('backup', *args, check=False, cwd=tmp_path)
    assert done.returncode == status and message in done.stderr
    assert list(tmp_path.iterdir()) == []
