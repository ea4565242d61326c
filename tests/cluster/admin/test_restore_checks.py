# SPDX-License-Identifier: Apache-2.0
"""What kraft-admin backup restore checks before it begins, tiered topics, and its reading ahead."""
import json
import os
import resource
import ssl
import subprocess
import time
from pathlib import Path

import certificates
import hosts
import kraft
import pytest
import replicated
import sites
import wire
from backups import Backup, filled, in_bucket, records, trim
from s3_mock import S3Mock

MIB = 1 << 20
TIERED = {'remote.storage.enable': 'true', 'retention.ms': 10**12}
OWN_TIMERS = {'log.retention.check.interval.ms': None, 'log.segment.delete.delay.ms': None}  # five minutes, and one


@pytest.fixture(scope='module')
def source(tmp_path_factory):
    settings = sites.SINGLE | sites.tiering(tmp_path_factory.mktemp('store')) | {'log.local.retention.ms': 86400000}
    with kraft.Cluster() as cluster:
        yield sites.Site([cluster.single(extra=settings)])


@pytest.fixture
def backup(source, tmp_path):
    return Backup(source, tmp_path / 'backup')


@pytest.fixture
def disk(cluster, tmp_path):
    """Mounts a file system of so many MiB."""
    disks = []

    def mount(mib):
        try:
            disks.append(hosts.Disk(str(tmp_path / f'disk{len(disks)}'), mib * MIB))
        except OSError:
            pytest.skip('needs the right to mount a file system')
        return disks[-1]
    yield mount
    for node in cluster.nodes:
        node.kill()
    for each in disks:
        each.remove()


def site_on(cluster, *brokers, extra=None):
    """A broker for each list of disks. The first is the controller too."""
    nodes = []
    for node_id, disks in enumerate(brokers, 1):
        settings = sites.SINGLE | (extra or {}) | {'log.dirs': ','.join(f'{each.path}/logs' for each in disks),
                                                   'metadata.log.dir': f'{cluster.root}/metadata{node_id}'}
        if nodes:
            nodes.append(cluster.add(node_id, roles='broker', bootstrap=nodes[0].bootstrap, extra=settings))
            nodes[-1].format(cluster.cluster_id, '--no-initial-controllers')
            nodes[-1].start()
        else:
            nodes.append(cluster.single(extra=settings))
    nodes[0].wait_answer()
    sites.until('all brokers', lambda: all(len(kraft.live_brokers(node.port)) == len(nodes) for node in nodes))
    return sites.Site(nodes)


def produce_plainly(site, topic, *options, lines):
    """The batches have no producer id, which a restore would change."""
    plain = Path(site.nodes[0].root, 'plain.properties')
    plain.write_text('enable.idempotence=false\n')
    site.admin('produce', topic, *options, '-F', plain, input=lines)


def large(site, topic, megabytes, configs=None, partitions=1):
    site.create_topic(topic, [[1]] * partitions, configs)
    for index in range(partitions):
        produce_plainly(site, topic, '-p', str(index), lines=''.join(f'{i:0500000}\n' for i in range(2 * megabytes // partitions)))


def results(rows):
    return [row['result'] for row in rows]


def assert_untouched(site):
    assert json.loads(site.admin('topics', 'list', '-o', 'json').stdout) == []
    assert 'paused' not in site.admin('health').stdout


# ---- files

def test_a_snapshot_that_lacks_a_file_is_refused_and_the_last_whole_one_is_named(cluster, tmp_path):
    site = sites.Site([cluster.single(extra=dict(sites.SINGLE))])
    backup, topics, taken = Backup(site, tmp_path / 'backup'), [f't{n}' for n in range(6)], []
    for topic in topics:
        filled(site, topic, configs={'retention.ms': 10**12})
    for value in b'a', b'b', b'c':
        before = backup.files()
        site.write('t5', value)
        taken.append(backup.run('create')[0]['snapshot'])
        if value == b'b':
            late, = (path for path in backup.files().keys() - before.keys() if path.suffix == '.log')
    late.unlink()
    site.admin('topics', 'delete', *topics)
    for options in (), ('--dry-run',), ('t5',):
        assert results(backup.run('restore', '--at', 'newest', *options, status=1))[-1] == 'refused'
        assert f'all its files with --at {taken[0]}' in backup.said and f'what it lacks, use --at {taken[2]}' in backup.said
        assert_untouched(site)
    assert results(backup.run('restore', 't0', '--at', 'newest', '--dry-run')) == ['would restore']
    assert results(backup.run('restore', '--at', taken[2], status=1)) == ['restored'] * 5 + ['lacks records']
    assert site.values('t5') == ['a', 'c']


def test_a_snapshot_that_lacks_its_users_is_refused_too(cluster, tmp_path):
    site = sites.Site([cluster.single(extra=dict(sites.SINGLE))])
    backup = Backup(site, tmp_path / 'backup')
    filled(site, 't', b'a')
    site.admin('users', 'set', 'alice', input='password')
    taken = [backup.run('create')[0]['snapshot'] for _ in range(2)]
    max(backup.location.glob('_access/*')).unlink()
    site.admin('topics', 'delete', 't')
    backup.run('restore', '--at', 'newest', status=1)
    assert f'all its files with --at {taken[0]}' in backup.said
    assert_untouched(site)
    backup.run('restore', '--at', taken[1], '--dry-run', status=1)
    assert results(backup.run('restore', '--at', taken[1], status=1)) == ['restored'] and '_access' in backup.said


def test_so_is_one_with_a_damaged_manifest(cluster, tmp_path):
    site = sites.Site([cluster.single(extra=dict(sites.SINGLE))])
    backup = Backup(site, tmp_path / 'backup')
    for topic in 'ab':
        filled(site, topic, b'v')
    taken = [backup.run('create')[0]['snapshot'] for _ in range(2)]
    newest = max(backup.location.glob('_snapshots/*'))
    newest.write_text(newest.read_text().replace('"end":1', '"end":2', 1))
    site.admin('topics', 'delete', 'a', 'b')
    backup.run('restore', '--at', 'newest', status=1)
    assert f'all its files with --at {taken[0]}' in backup.said
    assert_untouched(site)
    assert results(backup.run('restore', '--at', taken[1], status=1)) == ['unreadable', 'restored']


def test_so_is_one_that_lacks_a_shared_list_of_files(cluster, tmp_path):
    site = sites.Site([cluster.single(extra=dict(sites.SINGLE))])
    backup = Backup(site, tmp_path / 'backup')
    filled(site, 'a', b'v')
    site.create_topic('b', [[1]] * 40)
    taken = [backup.run('create')[0]['snapshot']]
    for index in range(40):
        site.write('b', b'v', partition=index)
    taken.append(backup.run('create')[0]['snapshot'])
    shared, = backup.location.glob('_lists/*')
    shared.unlink()
    site.admin('topics', 'delete', 'a', 'b')
    for options in (), ('--dry-run',), ('b',):
        backup.run('restore', '--at', 'newest', *options, status=1)
        assert f'{shared.name} is missing' in backup.said and f'all its files with --at {taken[0]}' in backup.said
        assert_untouched(site)
    assert results(backup.run('restore', '--at', taken[1], status=1))[-1] == 'unreadable'


def test_a_new_cluster_that_has_backed_itself_up_is_told_of_the_last_snapshot_of_the_old_one(cluster, tmp_path):
    with kraft.Cluster() as lost:
        backup = Backup(sites.Site([lost.single(extra=dict(sites.SINGLE))]), tmp_path / 'backup')
        filled(backup.site, 'before', b'v')
        old = [backup.run('create')[0]['snapshot'] for _ in range(2)]
        backup.run('create', 'before')
    site = sites.Site([cluster.single(extra=dict(sites.SINGLE))])
    again = Backup(site, backup.location)
    filled(site, 'stray', b'v')
    new = [again.run('create')[0]['snapshot'] for _ in range(2)]
    site.admin('topics', 'delete', 'stray')
    again.run('restore', '--at', new[-1], '--dry-run')
    assert 'other cluster' not in again.said
    for options in ('--dry-run',), ():
        again.run('restore', '--at', 'newest', *options)
        assert f'other cluster, take its last complete snapshot with --at {old[-1]}' in again.said


# ---- room

def test_topics_that_fit_only_one_by_one_are_refused(backup, source, cluster, disk):
    large(source, 'sum-a', 12, {'retention.ms': 10**12})
    large(source, 'sum-b', 14)
    backup.run('create', 'sum-*')
    small = disk(64)
    backup.site = site = site_on(cluster, [small])
    small.fill(leave=32 * MIB)
    for options in ('--dry-run',), ():
        assert results(backup.run('restore', '--at', 'newest', *options, status=1)) == ['refused', 'refused']
        assert 'needs at least 26.0 MB' in backup.said and 'sum-b takes the most' in backup.said
        assert_untouched(site)
    assert results(backup.run('restore', '--dry-run', status=1)) == ['would restore', 'refused']
    trim(source, 'sum-b', 24)
    Backup(source, backup.location).run('create', 'sum-*')
    assert results(backup.run('restore', '--at', 'newest')) == ['restored', 'restored']


@pytest.mark.slow
def test_a_disk_that_fills_meanwhile_stops_the_restore_and_what_it_has_counts_as_room(source, s3, cluster, disk, tmp_path):
    backup = Backup(source, *in_bucket(s3, tmp_path))
    large(source, 'meanwhile', 14)
    backup.create('meanwhile')
    produce_plainly(source, 'meanwhile', lines=('v' * 500_000 + '\n') * 12)
    backup.create('meanwhile')
    small = disk(64)
    backup.site = site = site_on(cluster, [small])
    filled(site, 'other', b'v')
    held = s3.hold(method='GET', pattern=rf'{28:020}\.')
    with backup.start('restore', '--at', 'newest', '--timeout', '10') as restore:
        sites.until('the first file', lambda: len(replicated.log_bytes(f'{small.path}/logs', 'meanwhile')) > 14e6)
        small.fill(leave=13 * MIB)
        held.release()
        assert 'disk of broker 1 is nearly full' in restore.communicate(timeout=100)[1] and restore.returncode == 1
    site.write('other', b'v' * 50_000)
    small.empty()
    small.fill(leave=22 * MIB)
    assert results(backup.run('restore', '--at', 'newest')) == ['restored']
    assert site.batches('meanwhile') == source.batches('meanwhile')


@pytest.mark.slow
def test_each_replica_needs_a_broker_and_each_partition_a_disk(backup, source, cluster, disk):
    large(source, 'whole', 20)
    large(source, 'halves', 20, partitions=2)
    backup.run('create', 'whole', 'halves')
    disks = [disk(64), disk(64), disk(64)]
    backup.site = site = site_on(cluster, disks[:2], disks[2:])
    for each in disks:
        each.fill(leave=28 * MIB)
    backup.run('restore', 'whole', '--at', 'newest', status=1)
    assert 'a partition of whole needs at least 20.0 MB on one disk' in backup.said
    disks[0].empty()
    backup.run('restore', 'halves', '--at', 'newest', '--replication-factor', '2', status=1)
    assert '20.0 MB on the broker with the least room' in backup.said and 'lower --replication-factor' in backup.said
    assert_untouched(site)
    assert results(backup.run('restore', 'halves', '--at', 'newest')) == ['restored']


# ---- tiered topics

def test_a_tiered_topic_comes_back_tiered_where_there_is_a_store(backup, source, cluster, tmp_path):
    filled(source, 'kept', b'a', b'b', configs=TIERED | {'local.retention.bytes': 5000})
    backup.create('kept')
    backup.site = site = sites.Site([cluster.single(extra=sites.SINGLE | sites.tiering(tmp_path))])
    backup.run('restore', '--at', 'newest')
    described = site.admin('topics', 'describe', 'kept').stdout
    assert all(config in described for config in ('remote.storage.enable=true', 'local.retention.bytes=5000', 'local.retention.ms=86400000'))
    assert 'left out' not in backup.said
    for config, reason in ('retention.ms=1h', 'local.retention.ms'), ('retention.bytes=4000', 'local.retention.bytes'), ('cleanup.policy=compact', 'compacted'):
        name = backup.restore('kept', '--at', 'newest', '-c', config)
        assert backup.said.count('tiered storage are left out') == 1 and reason in backup.said
        assert site.values(name) == ['a', 'b'] and 'remote.' not in site.admin('topics', 'describe', name).stdout
    backup.run('restore', 'kept', '--at', 'newest', '--as', 'wrong', '-c', 'min.insync.replicas=0', status=1)
    assert 'left out' not in backup.said
    with kraft.Cluster() as other:
        backup.site = plain = sites.Site([other.single(extra=dict(sites.SINGLE))])
        backup.run('restore', '--at', 'newest')
        assert 'remote.storage.enable=true is left out, since this cluster has no tiered storage' in backup.said
        assert plain.values('kept') == ['a', 'b'] and 'local.' not in plain.admin('topics', 'describe', 'kept').stdout


@pytest.mark.slow
@pytest.mark.parametrize(('brokers', 'configs'), [(1, {'segment.bytes': 2 * MIB}), (1, {}), (2, {'segment.bytes': 2 * MIB})],
                         ids=['small segments', 'a segment larger than the disk', 'two replicas'])
def test_a_tiered_topic_larger_than_the_disk_needs_no_retention_check_and_no_resume(backup, source, cluster, disk, tmp_path, brokers, configs):
    topic = f'vast{time.monotonic_ns()}'
    large(source, topic, 72, TIERED | configs | {'local.retention.bytes': MIB}, partitions=2)
    trim(source, topic, 3)
    large(source, f'{topic}-next', 10)
    backup.run('create', f'{topic}*')
    (tmp_path / 'store').mkdir()
    backup.site = site = site_on(cluster, *([disk(48)] for _ in range(brokers)), extra=sites.tiering(tmp_path / 'store') | OWN_TIMERS)
    restore = 'restore', '--at', 'newest', '--replication-factor', str(brokers)
    backup.run(*restore, '-c', 'local.retention.bytes=-2', status=1)
    assert 'A tiered topic needs only' in backup.said
    assert results(backup.run(*restore, timeout=300)) == ['restored', 'restored'] and 'paused' in backup.said
    for index in 0, 1:
        # A broker whose disk is full for a moment hands its partitions over.
        assert sites.until('a leader that serves all', lambda index=index: site.batches(topic, index)) == source.batches(topic, index)
        site.wait_isr(topic, range(1, brokers + 1), index)
    assert site.offset(topic, sites.EARLIEST) == 3


@pytest.mark.slow
def test_a_follower_makes_room_for_a_restore_too(source, s3, cluster, disk, tmp_path):
    backup = Backup(source, *in_bucket(s3, tmp_path))
    large(source, 'followed', 24, TIERED | {'segment.bytes': 2 * MIB, 'min.insync.replicas': 2})
    backup.create('followed')
    (tmp_path / 'store').mkdir()
    disks = {1: disk(64), 2: disk(64)}
    backup.site = site = site_on(cluster, [disks[1]], [disks[2]], extra=sites.tiering(tmp_path / 'store') | OWN_TIMERS)
    held = s3.hold(method='GET', pattern=r'\.log')
    with backup.start('restore', '--at', 'newest', '--replication-factor', '2') as restore:
        try:
            sites.until('the topic', lambda: 'followed' in site.admin('topics', 'list').stdout)
            follower = 3 - site.wait_leader('followed').id
            disks[follower].fill(leave=20 * MIB)
        finally:
            held.release()
        assert restore.wait(100) == 0
    said = site[follower].log_tail(1000)
    assert 'rule=room_for_restore' in said and 'no space left' not in said
    site.wait_isr('followed', [1, 2])
    assert site.batches('followed') == source.batches('followed')


def test_the_pause_keeps_the_old_records_of_a_tiered_topic_but_not_on_the_disk(backup, source, cluster, tmp_path):
    source.create_topic('aged', [[1]], TIERED)
    source.produce('aged', wire.batch([b'a', b'b']))  # years old
    backup.create('aged')
    backup.site = site = sites.Site([cluster.single(extra=sites.SINGLE | sites.tiering(tmp_path) | {'kraft.log.retention.clock.wait.ms': 0})])
    backup.run('restore', '--at', 'newest', '-c', 'retention.ms=2d')
    sites.until('local retention', lambda: not replicated.log_bytes(site[1].data, 'aged'))
    assert records(site, 'aged') == [(0, 'a'), (1, 'b')]
    site.admin('cleanup', 'resume')
    sites.until('retention', lambda: site.offset('aged', sites.EARLIEST) == 2)


# ---- reading ahead

@pytest.mark.parametrize('options', [('--at', 'newest'), ()])
def test_small_files_are_read_at_once_across_partitions_and_topics(cluster, s3, tmp_path, options):
    site = sites.Site([cluster.single(extra=dict(sites.SINGLE))])
    backup, topics = Backup(site, *in_bucket(s3, tmp_path)), ['one', 'two', 'three']
    for topic in topics:
        site.create_topic(topic, [[1]] * 2)
    for run in range(4):
        for topic in topics:
            for index in 0, 1:
                site.write(topic, f'{topic}{index}{run}'.encode(), partition=index)
        backup.run('create')
    wanted = {topic: sorted(site.values(topic)) for topic in topics}
    site.admin('topics', 'delete', *topics)
    s3.requests.clear()
    held = s3.hold(method='GET', pattern=r'\.log')
    with backup.start('restore', *options) as restore:
        try:
            sites.until('a request for each file', lambda: held.hits == 24)
        finally:
            held.release()
        assert restore.wait(60) == 0
    assert {topic: sorted(site.values(topic)) for topic in topics} == wanted
    assert sum(method == 'GET' and '.log' in url for method, url, _ in s3.requests) == 24


@pytest.mark.skipif(resource.getrlimit(resource.RLIMIT_NOFILE)[1] < 2048, reason='needs a hard limit of 2,048 descriptors')
def test_the_lists_of_files_and_then_512_files_are_read_at_once_with_the_usual_descriptors(cluster, s3, tmp_path):
    site = sites.Site([cluster.single(extra=dict(sites.SINGLE))])
    backup = Backup(site, *in_bucket(s3, tmp_path))
    site.create_topic('many', [[1]] * 40)
    for run in range(13):
        site.admin('produce', 'many', '-f', 'json', input=''.join(f'{{"key": "{key}", "value": "{run}"}}\n' for key in range(500)))
        backup.run('create')
    site.admin('topics', 'delete', 'many')
    lists, files = s3.hold(method='GET', pattern='_lists/'), s3.hold(method='GET', pattern=r'\.log')
    command = [kraft.tool('kraft-admin'), *backup.command('restore', '--at', 'newest'), '-b', site.bootstrap]
    with subprocess.Popen(['prlimit', '--nofile=1024:', *command]) as restore:
        try:
            sites.until('requests for several lists', lambda: lists.hits > 1)
            lists.release()
            sites.until('requests for 512 of the 520 files', lambda: files.hits == 512)
        finally:
            s3.heal()
        assert restore.wait(60) == 0
    assert len(records(site, 'many')) == 13 * 500


def server_context(authority):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(authority.issue('s3').pem)
    return context


def test_the_connections_of_a_restore_share_their_authorities_and_each_verifies_the_server(cluster, tmp_path):
    site = sites.Site([cluster.single(extra=dict(sites.SINGLE))])
    authority, stranger = certificates.Authority(tmp_path), certificates.Authority(tmp_path)
    trusted = tmp_path / 'trusted.pem'
    certificates.install(trusted, authority.cert)
    with S3Mock(tls=server_context(authority)) as s3:
        backup = Backup(site, *in_bucket(s3, tmp_path))
        with open(backup.options[-1], 'a') as settings:
            settings.write(f'kraft.store.ca.file={trusted}\n')
        site.create_topic('orders', [[1]] * 4)
        for index in range(4):
            site.write('orders', b'a', partition=index)
        backup.run('create')
        s3.delay = 0.1  # so that each file needs a connection of its own

        def after_the_first_response(action):
            """The response to the second request closes its connection, so that the restore must open others."""
            def answer(handler):
                action()
                status, body, headers = s3.answer(handler)
                return status, body, headers | {'Connection': 'close'}
            s3.intercept(answer, method='GET', pattern=r'_snapshots/\d', times=1)

        after_the_first_response(trusted.unlink)
        assert site.values(backup.restore_at('orders')) == ['a'] * 4

        certificates.install(trusted, authority.cert)
        after_the_first_response(lambda: setattr(s3, 'tls', server_context(stranger)))
        backup.run('restore', 'orders', '--at', 'newest', '--as', 'other', status=1, env=os.environ | {'SSL_CERT_FILE': str(stranger.cert)})
        assert 'certificate' in backup.said and 'nothing was restored' in backup.said
