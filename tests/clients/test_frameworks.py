# SPDX-License-Identifier: Apache-2.0
"""Kafka Connect, MirrorMaker 2, Kafka Streams and kafka-consumer-groups, which rest on groups and compacted topics."""
import collections
import contextlib
import http.client
import json
import os
import sys

import pytest

import consumers
import kafka
import kraft
import quorum
import replicated
from feed import Feed

pytestmark = [pytest.mark.extended, pytest.mark.timeout(900)]
SOURCES = os.path.join(kraft.TOP, 'tests', 'clients', 'java')
# Compaction runs all the time, so that restarted programs read compacted state.
SETTINGS = {**consumers.SETTINGS, 'log.cleaner.backoff.ms': 500, 'log.cleaner.max.compaction.lag.ms': 1000}
CONNECT = {'plugin.discovery': 'service_load', 'offset.flush.interval.ms': 500, 'offset.storage.partitions': 2, 'status.storage.partitions': 2,
           'scheduled.rebalance.max.delay.ms': 0}


def wait(what, condition):
    def attempt():
        with contextlib.suppress(OSError):  # a JVM does not listen yet, or has not created its file
            return condition()
    return kraft.wait_for(what, attempt, 300, 0.5)


@pytest.fixture
def start(background, tmp_path_factory):
    """Starts a class or source file with a properties file of these settings."""
    jars = kafka.fetch(SOURCES, os.path.join(kraft.BUILD, 'framework-lib'))

    def run(main, settings):
        path = tmp_path_factory.mktemp('java') / 'settings.properties'
        path.write_text(''.join(f'{k}={v}\n' for k, v in settings.items()))
        return background(*kafka.command(main, path, jars=jars))
    return run


def produce(address, topic, lines):
    kraft.admin(address, 'produce', '--topic', topic, input=''.join(f'{line}\n' for line in lines))


def consume(address, topic, *options):
    return kraft.admin(address, 'consume', '--topic', topic, '--from-beginning', '--exit-eof', *options, check=False).stdout.splitlines()


def rest(port, method, path, body=None):
    """The JSON of a successful call to a Connect worker, or None."""
    with contextlib.closing(http.client.HTTPConnection(kraft.HOST, port, timeout=120)) as c:
        c.request(method, path, body and json.dumps(body), {'Content-Type': 'application/json'})
        response = c.getresponse()
        return json.load(response) if response.status < 300 else None


def test_connect_copies_a_file_over_a_killed_worker_and_broker(cluster, start, tmp_path):
    brokers = replicated.start(cluster, extra=SETTINGS)
    brokers.create_topic('lines', [[11, 12, 13]])
    settings = {**CONNECT, 'bootstrap.servers': brokers.bootstrap, 'group.id': 'workers', 'consumer.session.timeout.ms': 10000,
                **{f'{kind}.storage.topic': f'connect-{kind}' for kind in ('config', 'offset', 'status')},
                **{f'{part}.converter': 'org.apache.kafka.connect.storage.StringConverter' for part in ('key', 'value')}}
    ports = kraft.free_ports(2)
    workers = {port: start('org.apache.kafka.connect.cli.ConnectDistributed', {**settings, 'listeners': f'http://{kraft.HOST}:{port}'}) for port in ports}
    source, sink = tmp_path / 'source', tmp_path / 'sink'
    source.touch()
    wait('both workers', lambda: (consumers.describe(brokers.bootstrap, 'workers') or {}).get('member_count') == 2)
    for name, config in (('Source', {'file': str(source), 'topic': 'lines'}), ('Sink', {'file': str(sink), 'topics': 'lines'})):
        wait(name, lambda: rest(ports[0], 'PUT', f'/connectors/{name}/config', {'connector.class': f'FileStream{name}', **config}))

    def copy(name):
        with open(source, 'a') as f:
            f.writelines(f'{name}-{n}\n' for n in range(2000))
        wait(f'the {name} lines', lambda: list(dict.fromkeys(sink.read_text().split())) == source.read_text().split())

    copy('first')
    wait('the source offset', lambda: f':{source.stat().st_size}}}' in ''.join(consume(brokers.bootstrap, 'connect-offset')))
    task = wait('the task', lambda: (rest(ports[0], 'GET', '/connectors/Source/status') or {}).get('tasks'))[0]
    workers[int(task['worker_id'].split(':')[1])].kill()
    copy('second')
    brokers[consumers.describe(brokers.bootstrap, 'workers')['coordinator']].kill()
    copy('third')
    assert consume(brokers.bootstrap, 'lines').count('first-0') == 1  # the other worker went on from the stored offset


def test_mirror_maker_copies_a_topic_and_its_group_offsets_from_kafka(cluster, background, start, tmp_path):
    target = cluster.single(extra=SETTINGS)
    source = kraft.Node(str(tmp_path), 1, extra={**consumers.SETTINGS, 'offsets.topic.replication.factor': 1})
    source.write_config()
    kafka.java('kafka.tools.StorageTool', 'format', '-t', kraft.random_uuid(), '-c', source.config, '--standalone', timeout=300)
    background(*kafka.command('kafka.Kafka', source.config))
    wait('Apache Kafka', lambda: kraft.live_brokers(source.port))
    quorum.create_topic(source, 'orders')
    wait('the topic', lambda: replicated.partitions(source, 'orders'))
    lines = [f'order-{n}' for n in range(300)]
    produce(source.address, 'orders', lines[:200])
    assert consume(source.address, 'orders', '--group', 'billing') == lines[:200]
    internal = ('checkpoints.topic', 'heartbeats.topic', 'offset-syncs.topic', 'config.storage', 'offset.storage', 'status.storage')
    start('org.apache.kafka.connect.mirror.MirrorMaker', {
        **CONNECT, 'clusters': 'old,new', 'old.bootstrap.servers': source.address, 'new.bootstrap.servers': target.address, 'old->new.enabled': 'true',
        'new->old.emit.heartbeats.enabled': 'false', 'replication.policy.class': 'org.apache.kafka.connect.mirror.IdentityReplicationPolicy',
        'replication.factor': 1, **{f'{name}.replication.factor': 1 for name in internal}, 'offset.lag.max': 0, 'sync.group.offsets.enabled': 'true',
        **{f'{job}.interval.seconds': 2 for job in ('sync.group.offsets', 'emit.checkpoints', 'refresh.groups')}})
    wait('the group offsets', lambda: consumers.committed(target.address, 'billing') == [200])
    produce(source.address, 'orders', lines[200:])
    wait('the records', lambda: consume(target.address, 'orders') == lines)
    assert consume(target.address, 'orders', '--group', 'billing') == lines[200:]


def test_streams_counts_words_and_restores_its_state_from_the_changelog(cluster, start, tmp_path):
    node, counts = cluster.single(extra=SETTINGS), collections.Counter()
    for topic in ('lines', 'counts'):
        quorum.create_topic(node, topic, 2)
    for life in range(2):
        app = start(f'{SOURCES}/WordCount.java', {'application.id': 'words', 'bootstrap.servers': node.address, 'state.dir': tmp_path / f'state-{life}',
                                                  'commit.interval.ms': 200, 'session.timeout.ms': 10000, 'statestore.cache.max.bytes': 0})
        lines = [f'all w{n % 7} w{n % 50}' for n in range(500)]
        counts.update(' '.join(lines).split())
        produce(node.address, 'lines', lines)
        wait('the counts', lambda: {w: int(n) for w, n in map(str.split, consume(node.address, 'counts', '--format', 'key-value'))} == counts)
        wait('the commits', lambda: sum(o or 0 for o in consumers.committed(node.address, 'words')) == counts['all'] + counts.total())
        app.kill()
        changelog = next(word for word in kraft.admin(node.address, 'topics', 'list').stdout.split() if word.endswith('-changelog'))
        wait('the compacted changelog', lambda: len(consume(node.address, changelog, '--format', 'json')) == len(counts))


def test_streams_counts_exactly_once_over_a_killed_application_and_broker(cluster, start, tmp_path):
    brokers = replicated.start(cluster, extra={**SETTINGS, 'min.insync.replicas': 2, 'transaction.state.log.num.partitions': 3})
    for topic in ('lines', 'counts'):
        brokers.create_topic(topic, [[11, 12, 13], [12, 13, 11]])
    settings = {'application.id': 'words', 'bootstrap.servers': brokers.bootstrap, 'processing.guarantee': 'exactly_once_v2', 'replication.factor': 3,
                'state.dir': tmp_path, 'commit.interval.ms': 2000, 'transaction.timeout.ms': 30000, 'session.timeout.ms': 10000,
                'statestore.cache.max.bytes': 0}

    def rows(isolation='read_committed'):
        return [line.split() for line in consume(brokers.bootstrap, 'counts', '--format', 'key-value', '--isolation-level', isolation)]

    def wait_for_the_feed():
        written = feed.count
        wait('the counts', lambda: len(rows()) > 2 * written)

    with Feed(brokers.bootstrap, 'lines', 2, prefix='all ') as feed:
        app = start(f'{SOURCES}/WordCount.java', settings)
        wait_for_the_feed()
        wait('an open transaction', lambda: len(rows('read_uncommitted')) > len(rows()))
        app.kill()
        app.wait()
        start(f'{SOURCES}/WordCount.java', settings)
        wait_for_the_feed()
        brokers[consumers.describe(brokers.bootstrap, 'words')['coordinator']].kill()
        wait_for_the_feed()
    expected = sorted(row for n in range(feed.count) for row in (['all', str(n + 1)], [str(n), '1']))
    wait('every count', lambda: len(rows()) >= len(expected))
    assert sorted(rows()) == expected


def test_streams_outlives_a_frozen_transaction_coordinator(cluster, start, tmp_path):
    """A commit waits there for the request timeout. Meanwhile the next coordinator aborts the transaction."""
    brokers = replicated.start(cluster, extra={**SETTINGS, 'min.insync.replicas': 2, 'transaction.state.log.num.partitions': 1})
    for topic in ('lines', 'counts'):
        brokers.create_topic(topic, [[11, 12, 13]])
    # If the frozen broker led the changelog, Streams would fail for minutes to get its end offset, which the new leader tells other clients.
    brokers.create_topic('words-KSTREAM-AGGREGATE-STATE-STORE-0000000003-changelog', [[11, 12, 13]], {'cleanup.policy': 'compact'})
    brokers.create_topic('__transaction_state', [[12, 13, 11]], {'cleanup.policy': 'compact'})
    start(f'{SOURCES}/WordCount.java', {'application.id': 'words', 'bootstrap.servers': brokers.bootstrap, 'processing.guarantee': 'exactly_once_v2',
                                        'replication.factor': 3, 'state.dir': tmp_path, 'commit.interval.ms': 5000, 'transaction.timeout.ms': 10000,
                                        'producer.request.timeout.ms': 30000, 'statestore.cache.max.bytes': 0,
                                        'admin.request.timeout.ms': 5000})  # an assignment must not wait for the frozen broker past its session

    def counts(address, isolation='read_committed'):
        return consume(address, 'counts', '--isolation-level', isolation)

    def transactions(address):
        return json.loads(kraft.admin(address, 'txn', 'list', '--output', 'json', check=False).stdout or '[]')

    def open_a_transaction():
        lines.append('all')
        produce(brokers.bootstrap, 'lines', ['all'])
        wait('the count', lambda: counts(brokers.bootstrap, 'read_uncommitted')[-1:] == [str(len(lines))])
        return [t for t in transactions(brokers.bootstrap) if t['state'] == 'Ongoing']

    lines = []
    coordinator = brokers[wait('an open transaction', open_a_transaction)[0]['coordinator']]
    other = next(node for node in brokers.nodes if node is not coordinator).address
    with kraft.frozen(coordinator):
        wait('the abort', lambda: 'CompleteAbort' in [t['state'] for t in transactions(other)])
        wait('the counts', lambda: len(counts(other)) >= len(lines))
        assert counts(other) == [str(n + 1) for n in range(len(lines))]


def test_consumer_group_command(cluster, background, tmp_path):
    node = cluster.single(extra=SETTINGS)

    def run(arguments):
        out = kafka.tool('consumer.group.ConsumerGroupCommand', '--bootstrap-server', node.address, '--timeout', 60000, *arguments.split(), timeout=120)
        return ' '.join(out.split())
    quorum.create_topic(node, 't')
    produce(node.address, 't', range(10))
    members = [background(sys.executable, f'{SOURCES}/../members/member.py', 'confluent', node.address, 't', protocol, f'group.protocol={protocol}',
                          'auto.offset.reset=earliest') for protocol in ('classic', 'consumer')]
    wait('commits', lambda: consumers.committed(node.address, 'classic') == consumers.committed(node.address, 'consumer') == [10])
    assert run('--list --state stable --type consumer') == 'GROUP TYPE STATE consumer Consumer Stable'
    assert run('--describe --all-groups').count(' t 0 10 10 0 ') == 2
    assert run('--describe --all-groups --members --verbose').count(' t:0') == 3  # the new protocol has a target assignment too
    assert run('--describe --all-groups --state').count(' Stable 1') == 2
    for member in members:
        member.terminate()
        member.wait(60)
    (tmp_path / 'saved').write_text(run('--reset-offsets --group classic --topic t --to-offset 4 --dry-run --export'))
    for how, offset in (('--all-topics --shift-by -3', 7), ('--topic t:0 --by-duration PT1H', 0), (f'--from-file {tmp_path}/saved', 4)):
        run(f'--reset-offsets --group classic {how} --execute')
        assert consumers.committed(node.address, 'classic') == [offset]
    assert 'Successful' in run('--delete-offsets --group consumer --topic t')
    assert consumers.committed(node.address, 'consumer') == []
    assert 'successful' in run('--delete --all-groups')
    assert run('--list') == ''
