# SPDX-License-Identifier: Apache-2.0
"""A restore of many topics, what it leaves alone, and a store that limits its connections."""
import json
import threading

import committed
import kraft
import monitoring
import pytest
import releases
import replicated
import sites
import wire
from backups import Backup, filled, in_bucket, records, trim
from s3_mock import S3Mock

TOPICS = [f't{number:02}' for number in range(20)]
SETTINGS = sites.SINGLE | {'kraft.log.retention.clock.wait.ms': 0}


@pytest.fixture(scope='module')
def many(tmp_path_factory):
    """Each topic starts inside a batch. It has two groups of its own, and one that reads all topics."""
    with kraft.Cluster() as cluster:
        site = sites.Site([cluster.single(extra=dict(sites.SINGLE))])
        for topic in TOPICS:
            site.create_topic(topic, [[1]], {'retention.ms': 10**13})
            site.produce(topic, wire.batch([b'trimmed', topic.encode()]))
            trim(site, topic, 1)
            for group, offset in ('all', 2), (f'{topic}-a', 1), (f'{topic}-b', 2):
                monitoring.commit(site.nodes, group, topic, offset)
        location = tmp_path_factory.mktemp('many') / 'backup'
        Backup(site, location).run('create')
    return location


def results(rows):
    return {row['topic']: row['result'] for row in rows}


def assert_restored(site, topics=TOPICS):
    for topic in topics:
        assert site.offset(topic, sites.EARLIEST) == 1
        assert [site.committed(group, topic) for group in ('all', f'{topic}-a', f'{topic}-b')] == [2, 1, 2]
    assert records(site, topics[-1]) == [(1, topics[-1])]


@pytest.mark.parametrize('options', [('--at', 'newest'), ()])
def test_many_topics_are_created_together_and_keep_their_starts_through_a_crash(many, cluster, options):
    node = cluster.single(extra=dict(sites.SINGLE))
    site = sites.Site([node])
    backup = Backup(site, many)
    assert results(backup.run('restore', *options, '--skip-group', 't07-*')) == dict.fromkeys(TOPICS, 'restored')
    batches = committed.batches(replicated.log_bytes(node.data, '__cluster_metadata'))
    assert any(all(topic.encode() in batch for topic in TOPICS) for batch in batches)
    assert results(backup.run('restore', *options)) == dict.fromkeys(TOPICS, 'restored before')
    assert backup.said.count('t07 was restored before') == 2
    node.kill()
    node.start()
    sites.until('the logs', lambda: all(site.offset(topic) >= 2 for topic in TOPICS))
    assert_restored(site, [topic for topic in TOPICS if options or topic != 't07'])
    assert site.try_to_write(TOPICS[0]) == wire.NONE


def test_a_topic_that_fails_holds_up_no_other_of_its_wave(many, cluster):
    site = sites.Site([cluster.single(extra=dict(sites.SINGLE))])
    backup = Backup(site, many)
    site.create_topic('t03', [[1]])
    file, = many.glob('t05/*/*/*.log')
    intact = file.read_bytes()
    try:
        file.write_bytes(bytes(len(intact)))
        assert results(backup.run('restore', status=1)) == dict.fromkeys(TOPICS, 'restored') | {'t03': 'refused', 't05': 'unfinished'}
    finally:
        file.write_bytes(intact)
    site.admin('topics', 'delete', 't03')
    assert results(backup.run('restore')) == dict.fromkeys(TOPICS, 'restored before') | {'t03': 'restored', 't05': 'restored'}
    assert_restored(site)


@pytest.mark.slow
@pytest.mark.parametrize('options', [('--at', 'newest'), ()])
def test_the_last_release_takes_the_topics_one_by_one(many, cluster, options):
    node = cluster.add(1, extra=dict(sites.SINGLE))
    node.format(cluster.cluster_id, '--standalone')
    node.program = releases.release_tools('0.7.0') / 'kraft-server'
    site = sites.Site([node.start()])
    backup = Backup(site, many)
    assert results(backup.run('restore', *options)) == dict.fromkeys(TOPICS, 'restored')
    assert ('paused in the whole cluster' in backup.said) == bool(options)
    assert_restored(site)


@pytest.fixture
def aged(cluster, tmp_path):
    """A backup of the topic `orders`, whose records are years old."""
    site = sites.Site([cluster.single(extra=dict(SETTINGS))])
    backup = Backup(site, tmp_path / 'backup')
    filled(site, 'orders', configs={'retention.ms': -1})
    site.produce('orders', wire.batch([b'a', b'b']))
    backup.create('orders')
    return backup


def assert_held_until_resumed(site, topic):
    filled(site, f'{topic}-other', configs={'retention.ms': 1000})
    site.produce(f'{topic}-other', wire.batch([b'c']))
    sites.until('the retention of another topic', lambda: site.offset(f'{topic}-other', sites.EARLIEST) == 1)
    assert records(site, topic) == [(0, 'a'), (1, 'b')]
    preview = json.loads(site.admin('cleanup', 'resume', '--dry-run', '-o', 'json').stdout)
    assert [topic in json.dumps(item) for item in preview['destroys']] == [True]
    site.admin('cleanup', 'resume')
    sites.until('retention', lambda: site.offset(topic, sites.EARLIEST) == 2)


@pytest.mark.parametrize('options', [('--at', 'newest'), ()])
def test_a_repeated_restore_names_the_options_that_a_finished_topic_does_not_get(aged, options):
    command = 'restore', 'orders', '--as', 'old', *options, '-c', 'min.cleanable.dirty.ratio=0.50'
    for result in 'restored', 'restored before':
        assert results(aged.run(*command, '--replication-factor', '1')) == {'orders': result}
    aged.run(*command, '-c', 'retention.ms=1000', '--replication-factor', '2', status=1)
    assert aged.said.count('To change that') == 2 and 'topics alter old -r 2' in aged.said
    assert 'keeps retention.ms=-1' in aged.said and "configs alter --topic old --set 'retention.ms=1000'" in aged.said
    aged.run(*command, '-c', 'retention.ms=-1')


def test_a_restore_of_a_newer_snapshot_names_the_one_that_continues(aged):
    first, = aged.snapshots()
    file, = aged.location.glob('orders/*/*/*.log')
    intact = file.read_bytes()
    file.write_bytes(bytes(len(intact)))
    aged.run('restore', 'orders', '--as', 'of-no-snapshot', status=1)
    file.write_bytes(intact)
    aged.run('restore', 'orders', '--as', 'old', '--at', 'newest')
    aged.create('orders')
    aged.run('restore', 'orders', '--as', 'of-no-snapshot', '--at', 'newest', status=1)
    assert 'unfinished restore' in aged.said and '--at' not in aged.said
    for options in ('--at', 'newest'), ():
        aged.run('restore', 'orders', '--as', 'old', *options, status=1)
        assert f'repeat the command with --at {first}' in aged.said
    aged.run('restore', 'orders', '--as', 'old', '--at', first)


def test_a_restore_pauses_only_its_own_topic(aged):
    filled(aged.site, 'other', b'c', configs={'retention.ms': 1})
    copy = aged.restore('orders', '--at', 'newest', '-c', 'retention.ms=1000')
    assert 'paused' not in aged.site.admin('configs', 'describe', '--all-brokers').stdout
    for wanted in [True], []:
        preview = json.loads(aged.site.admin('cleanup', 'resume', '--dry-run', '-o', 'json').stdout)
        assert [copy in json.dumps(item) for item in preview.get('destroys', [])] == wanted
        aged.site.admin('cleanup', 'resume')


def paused_in_health(site):
    return [line for line in site.admin('health', check=False).stdout.splitlines() if 'are paused' in line]


def test_health_names_the_held_topic_and_only_a_client_that_knows_of_holds_resumes_it(aged):
    site, copy = aged.site, aged.restore('orders', '--at', 'newest', '-c', 'retention.ms=1000')
    line, = sites.until('the reminder', lambda: paused_in_health(site))
    assert f'1 restored or promoted topic: {copy}' in line
    with wire.Client(site[1].port) as client:
        error, message = client.alter_config(4, '', 'kraft.log.cleanup.paused', 'false')
    assert error != wire.NONE and 'cleanup resume' in message
    site.admin('configs', 'alter', '--all-brokers', '--delete', 'kraft.log.cleanup.paused')
    sites.until('no reminder', lambda: not paused_in_health(site))


@pytest.mark.slow
def test_a_resume_passes_over_an_unfinished_restore(cluster, tmp_path):
    site = sites.Site([cluster.single(extra=dict(SETTINGS))])
    filled(site, 'orders', configs={'retention.ms': -1})
    options = 'orders', '--as', 'old', '--at', 'newest', '-c', 'retention.ms=1000'
    with S3Mock() as s3:
        backup = Backup(site, *in_bucket(s3, tmp_path))
        for value in b'a', b'b':
            site.produce('orders', wire.batch([value]))
            backup.create('orders')
        s3.fail(403, 'AccessDenied', method='GET', pattern=r'/0*1\.[^/]*\.log')
        backup.run('restore', *options, status=1)
        assert site.offset('old') == 1
        assert not paused_in_health(site)
        site.admin('cleanup', 'resume')
        filled(site, 'other', configs={'retention.ms': 1000})
        site.produce('other', wire.batch([b'c']))
        sites.until('a pass of retention', lambda: site.offset('other', sites.EARLIEST) == 1)
        s3.rules.clear()
        backup.run('restore', *options)
    assert_held_until_resumed(site, 'old')


@pytest.mark.slow
@pytest.mark.parametrize(('cause', 'switch'), [('restore', 'reverse'), ('restore', 'force'), ('pause', 'promote'), ('restore', 'drill'), ('pause', 'resumed')])
def test_a_copy_takes_over_the_pause_of_its_source(aged, cause, switch):
    east = aged.site
    if cause == 'restore':
        aged.run('restore', 'orders', '--as', 'old', '--at', 'newest', '-c', 'retention.ms=1000')
    else:
        east.admin('cleanup', 'pause')
        filled(east, 'old', configs={'retention.ms': 1000})
        east.produce('old', wire.batch([b'a', b'b']))
    with kraft.Cluster() as other:
        west = sites.Site([other.single(extra=dict(SETTINGS))])
        west.mirror('old', east)
        sites.wait_equal(east, west, 'old')
        west.admin('cleanup', 'resume')  # it passes over copies
        assert not paused_in_health(west)
        if switch == 'resumed':
            east.admin('cleanup', 'resume')
            sites.until('the resume', lambda: east.offset('old', sites.EARLIEST) == 2)
            west.promote('old')
            assert not paused_in_health(west)
            return
        if switch == 'drill':
            west.admin('mirror', 'drill', 'old')
            filled(west, 'other', configs={'retention.ms': 1000})
            west.produce('other', wire.batch([b'c']))
            sites.until('a pass of retention', lambda: west.offset('other', sites.EARLIEST) == 1)
            assert records(west, 'old') == [(0, 'a'), (1, 'b')]
            return
        if switch == 'force':
            east[1].kill()
            west.promote('old', '--force')
        elif switch == 'promote':
            west.promote('old')
        else:
            west.admin('mirror', 'reverse', 'old')
        sites.until('the reminder', lambda: paused_in_health(west))
        assert_held_until_resumed(west, 'old')


@pytest.mark.slow
def test_retention_rests_only_in_the_restored_topic_until_it_is_resumed(aged):
    for number in range(2):
        copy = aged.restore('orders', '--at', 'newest', '-c', 'retention.ms=1000')
        aged.site.admin('configs', 'alter', '--all-brokers', '--set', f'log.cleaner.backoff.ms={1000 + number}')
        assert_held_until_resumed(aged.site, copy)


@pytest.mark.slow
def test_the_pause_outlasts_a_restart_and_an_undone_deletion_and_health_tells_of_it(aged):
    site, copy = aged.site, aged.restore('orders', '--at', 'newest', '-c', 'retention.ms=1000')
    site[1].stop()
    site[1].start()
    sites.until('the reminder', lambda: 'cleanup resume' in site.admin('health', check=False).stdout)
    site.admin('topics', 'delete', copy)
    site.admin('undo', next(line.split()[0] for line in site.admin('history', '--wide').stdout.splitlines() if copy in line and 'delet' in line))
    assert_held_until_resumed(site, copy)
    sites.until('no reminder', lambda: 'cleanup resume' not in site.admin('health', check=False).stdout)


@pytest.mark.slow
def test_the_trim_of_a_held_topic_can_be_undone_although_its_records_are_old(aged):
    site, copy = aged.site, aged.restore('orders', '--at', 'newest', '-c', 'retention.ms=1000')
    trim(site, copy, 2)
    for number in range(2):
        filled(site, f'other{number}', configs={'retention.ms': 1000})
        site.produce(f'other{number}', wire.batch([b'c']))
        sites.until('a pass of retention', lambda number=number: site.offset(f'other{number}', sites.EARLIEST) == 1)
    entry, = [entry for entry in json.loads(site.admin('history', '-o', 'json').stdout) if copy in entry['what']]
    site.admin('undo', str(entry['id']), '--as', 'back')
    assert records(site, 'back') == [(0, 'a'), (1, 'b')]


def test_a_restore_keeps_to_the_connections_that_the_store_takes(cluster, tmp_path):
    files, places, lock = 40, set(), threading.Lock()
    site = sites.Site([cluster.single(extra=dict(sites.SINGLE))])
    site.create_topic('wide', [[1]] * files)
    site.admin('produce', 'wide', '-f', 'json', input=''.join(f'{{"partition": {i}, "value": "{i}"}}\n' for i in range(files)))
    refused = []

    def limit(handler):
        with lock:
            places.difference_update([each for each in places if each.fileno() < 0])
            if len(places) < 4:
                places.add(handler.connection)
            if handler.connection in places:
                return None
        refused.append(handler.path)
        return 503, b'<Error><Code>SlowDown</Code></Error>', {'Connection': 'close'}

    with S3Mock() as s3:
        backup = Backup(site, *in_bucket(s3, tmp_path))
        backup.create('wide')
        s3.delay = 0.1
        s3.intercept(limit, method='GET', pattern=r'\.log')
        assert sorted(map(int, site.values(backup.restore_at('wide')))) == list(range(files))
    assert len(refused) < 2 * files
