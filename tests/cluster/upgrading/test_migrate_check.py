# SPDX-License-Identifier: Apache-2.0
"""kraft-admin migrate check against imitated Kafka clusters, and together with adopt against a real one."""
import json
import re
import subprocess
import threading
from pathlib import Path

import pytest

import examples
import foreign
import kafka
import kraft
import legacy
import messages
import wire
from fake_kafka import FakeKafka

TOPIC, BROKER = 2, 4
FROM_TOPIC, FROM_FILE, FROM_DEFAULT = 1, 4, 5
ROLL_CALL = 20012  # an API that only Kraft serves
READS = {'ApiVersions': 4, 'Metadata': 9, 'DescribeConfigs': 4, 'ListGroups': 5, 'DescribeLogDirs': 4, 'DescribeQuorum': 1,
         'ListPartitionReassignments': 0, 'DescribeCluster': 1}


class Imitation:
    """A healthy Kafka cluster. Tests change its attributes."""

    def __init__(self, brokers, voters):
        self.brokers, self.voters, self.behind, self.moved = brokers, voters, [], []
        self.servers = {node: FakeKafka() for node in {*brokers, *voters}}
        self.newest_level, self.features = 30, {'metadata.version': 30}
        self.settings, self.defaults, self.topic_settings = {node: {} for node in self.servers}, {}, {}
        self.partitions = [{'leaderId': brokers[0], 'replicaNodes': brokers, 'isrNodes': brokers}]
        self.groups, self.log_dirs, self.reassignments, self.config_error = [], [], [], 0

    def addresses(self, nodes, key):
        return [{key: node, 'host': kraft.HOST, 'port': self.servers[node].port} for node in nodes]

    def file_of(self, node):
        roles = ['broker'] * (node in self.brokers) + ['controller'] * (node in self.voters)
        listeners = {'broker': 'PLAINTEXT://h:9092', 'controller': 'CONTROLLER://h:9093'}
        return {'process.roles': ','.join(roles), 'node.id': str(node), 'listeners': ','.join(listeners[role] for role in roles),
                'controller.listener.names': 'CONTROLLER', 'controller.quorum.voters': ','.join(f'{v}@h{v}:9093' for v in self.voters),
                **self.settings[node]}

    def describe_configs(self, request):
        def entries(values, source):
            return [{'name': k, 'value': v, 'configSource': source, 'isSensitive': v is None} for k, v in values.items()]

        def configs(kind, name):
            if kind == TOPIC:
                return entries(self.topic_settings, FROM_TOPIC)
            return entries(self.file_of(int(name)), FROM_FILE) + entries(self.defaults, FROM_DEFAULT)
        return {'results': [{'resourceType': r['resourceType'], 'resourceName': r['resourceName'], 'errorCode': self.config_error,
                             'configs': configs(r['resourceType'], r['resourceName'])} for r in request['resources']]}

    def answers(self):
        voters = [{'replicaId': v, 'lastCaughtUpTimestamp': -1 if v in self.behind else 1000} for v in self.voters]
        return {
            'ApiVersions': {'apiKeys': [{'apiKey': messages.apis()[name]['key'], 'maxVersion': v} for name, v in READS.items()],
                            'supportedFeatures': [{'name': 'metadata.version', 'minVersion': 1, 'maxVersion': self.newest_level}],
                            'finalizedFeatures': [{'name': k, 'maxVersionLevel': v} for k, v in self.features.items()]},
            'Metadata': {'clusterId': 'c', 'brokers': self.addresses(self.brokers, 'nodeId'),
                         'topics': [{'name': 't', 'partitions': [{'partitionIndex': i, **p} for i, p in enumerate(self.partitions)]}]},
            'DescribeCluster': {'clusterId': 'c', 'brokers': self.addresses(self.voters, 'brokerId')},
            'DescribeConfigs': self.describe_configs,
            'ListGroups': {'groups': self.groups},
            'DescribeLogDirs': {'results': self.log_dirs},
            'DescribeQuorum': {'topics': [{'partitions': [{'leaderId': self.voters[0], 'currentVoters': voters}]}]},
            'ListPartitionReassignments': {'topics': self.reassignments}}

    def run(self, *options):
        for node, server in self.servers.items():
            server.answers = self.answers()
            if node in self.moved:
                server.answers['ApiVersions']['apiKeys'].append({'apiKey': ROLL_CALL})
        done = kraft.admin(self.servers[self.brokers[0]].address, 'migrate', 'check', *options, check=False)
        assert all(server.asked <= set(READS) for server in self.servers.values())
        return done

    def report(self, *options):
        done = self.run('--output', 'json', *options)
        report = json.loads(done.stdout)
        assert done.returncode == (0 if report['ready'] else 1)
        return report


@pytest.fixture
def imitate():
    made = []
    yield lambda *nodes: made.append(Imitation(*nodes)) or made[-1]
    for server in (server for imitation in made for server in imitation.servers.values()):
        server.close()


def found(report, severity):
    return {f['code']: f['subjects'] for f in report['findings'] if f['severity'] == severity}


@pytest.mark.parametrize(('brokers', 'voters', 'dynamic', 'layout', 'steps'), [
    ([1], [1], True, 'single-node', r'do not add or remove voters.*Move node 1: .*cluster is down'),
    ([4, 5], [1, 2, 3], False, 'separate-controllers', r'Keep controller.quorum.voters.*brokers .*\(4, 5\).*controllers .*\(2, 3, 1\).*2 of the 3'),
    ([1, 2, 3], [2, 1, 3], True, 'combined-nodes', r'Move the combined nodes .*\(1, 3, 2\).*in sync'),
])
def test_the_steps_follow_the_layout(imitate, brokers, voters, dynamic, layout, steps):
    cluster = imitate(brokers, voters)
    cluster.features['kraft.version'] = int(dynamic)
    report = cluster.report()
    assert (report['ready'], report['layout'], report['quorum']) == (True, layout, 'dynamic' if dynamic else 'static')
    assert found(report, 'warning') == {'synced-writes': [f'node {node}' for node in brokers]}
    assert re.search(steps, ' '.join(report['steps']))


def test_the_brokers_are_asked_at_once(imitate):
    cluster, both = imitate([4, 5], [1]), threading.Barrier(2)
    usual = cluster.answers()

    def list_groups(_):
        both.wait(20)
        return {}
    cluster.answers = lambda: usual | {'ListGroups': list_groups}
    assert cluster.report()['ready']


def test_everything_in_the_way_is_named_at_once(imitate):
    cluster = imitate([4, 5], [1, 2])
    cluster.newest_level, cluster.features, cluster.behind = 15, {'metadata.version': 15, 'new.version': 1}, [2]
    cluster.settings[4] = {'listener.security.protocol.map': 'PLAINTEXT:SASL_SSL,CONTROLLER:SSL', 'delegation.token.secret.key': None,
                           'sasl.enabled.mechanisms': 'GSSAPI,NTLM', 'log.segment.bytes': '1000',
                           'listener.name.plaintext.plain.sasl.server.callback.handler.class': 'a.Handler'}
    cluster.settings[5] = {'metric.reporters': 'a.Reporter', 'remote.log.storage.system.enable': 'true', 'log.message.format.version': '0.10.2'}
    cluster.settings[1] = {'create.topic.policy.class.name': 'a.Policy'}
    cluster.defaults = {'log.message.timestamp.after.max.ms': str(2**63 - 1)}
    cluster.topic_settings = {'remote.storage.enable': 'true', 'segment.bytes': '100', 'min.insync.replicas': '2', 'message.downconversion.enable': 'false'}
    cluster.partitions += [{'leaderId': 4, 'replicaNodes': [4, 5], 'isrNodes': [4]}, {'leaderId': -1, 'replicaNodes': [6]}]
    cluster.groups = [{'groupId': 'jobs\x1b[2J', 'groupType': 'Share'}, {'groupId': 'app', 'groupType': 'streams'}, {'groupId': 'g', 'groupType': 'classic'}]
    cluster.log_dirs = [{'logDir': '/a', 'errorCode': 56}, {'logDir': '/b', 'topics': [{'name': 't', 'partitions': [{'isFutureKey': True}]}]}]
    cluster.reassignments = [{'name': 't', 'partitions': [{'partitionIndex': 1}]}]
    report = cluster.report('--controller', cluster.servers[1].address)
    assert found(report, 'blocker') == {
        'kafka-release': ['node 4', 'node 5', 'node 1'], 'feature-level': [], 'voter-behind': ['node 2'], 'sasl-mechanism': ['node 4'],
        'invalid-config': ['node 4'], 'security-plugin': ['node 4'], 'policy-plugin': ['node 1'],
        'tiered-topic': ['t'], 'short-isr': ['t-1'], 'offline-partition': ['t-2'], 'share-group': ['jobs?[2J'],
        'offline-log-dir': ['node 4', 'node 5'], 'future-replica': ['t-0'], 'reassignment': ['t-1']}
    assert set(found(report, 'warning')) == {'old-clients', 'even-voters', 'metrics-plugin', 'tiered-storage', 'old-message-format', 'changed-default',
                                             'synced-writes', 'topic-config', 'removed-key', 'one-replica', 'no-spare-replica'}
    assert found(report, 'note')['controller-config'] == ['node 2']
    assert 'mechanism GSSAPI' not in str(report) and 'delegation' not in str(report)


@pytest.mark.parametrize('key', ['log.flush.interval.messages', 'log.flush.interval.ms', 'log.flush.scheduler.interval.ms'])
def test_only_brokers_without_a_flush_key_are_told_that_they_will_sync(imitate, key):
    cluster = imitate([4, 5], [1])
    cluster.defaults = {'log.flush.interval.messages': str(2**63 - 1)} if key.endswith('.ms') else {}
    cluster.settings[4] = {key: '60000'}
    report = cluster.report()
    assert found(report, 'warning') == {'synced-writes': ['node 5']}
    assert 'log.flush.interval.ms=60000' in str(report)


def test_client_certificates_without_a_trust_store_block_the_move(imitate):
    cluster = imitate([4, 5, 6], [1])
    mutual = {'listener.security.protocol.map': 'PLAINTEXT:SSL,CONTROLLER:PLAINTEXT', 'ssl.client.auth': 'required'}
    cluster.settings |= {4: mutual, 5: mutual | {'listener.name.plaintext.ssl.truststore.location': '/ca'}, 6: mutual | {'ssl.truststore.certificates': None}}
    assert found(cluster.report(), 'blocker') == {'no-trust-store': ['node 4']}


def test_each_safer_default_is_listed_until_the_brokers_set_its_key(imitate):
    cluster = imitate([4], [1])
    lines = ['offsets.retention.minutes=10080', 'log.retention.hours=168', 'group.share.delivery.count.limit=5',
             'default.replication.factor=1', 'min.insync.replicas=1']
    assert all(line in str(cluster.report()) for line in lines)
    cluster.settings[4] = dict(line.split('=') for line in lines)
    report = str(cluster.report())
    assert not any(line in report for line in lines)
    assert 'share.isolation.level=read_uncommitted' in report


def test_share_groups_move_if_their_state_is_in_kafkas_own_topic(imitate):
    cluster = imitate([1], [1])
    cluster.features['share.version'] = 2
    cluster.groups = [{'groupId': 'jobs', 'groupType': 'Share'}]
    cluster.settings[1] = {'group.share.assignors': 'simple'}
    report = cluster.report()
    assert report['ready'] and set(found(report, 'warning')) == {'synced-writes'}
    cluster.settings[1] = {'group.share.assignors': 'a.Assignor', 'group.share.persister.class.name': 'a.Persister'}
    report = cluster.report()
    assert (found(report, 'blocker'), found(report, 'warning')) == ({'share-state-plugin': ['node 1']}, {'plugin': ['node 1'], 'synced-writes': ['node 1']})


@pytest.mark.parametrize(('moved', 'uncounted', 'left'), [([2], 2, '(3, 1)'), ([1, 2], 3, '(3)')])
def test_a_move_that_is_under_way_is_not_blocked_by_its_mixed_quorum(imitate, moved, uncounted, left):
    cluster = imitate([1, 2, 3], [1, 2, 3])
    cluster.moved, cluster.behind = moved, [uncounted]
    report = cluster.report()
    on_kafka = [f'node {node}' for node in (1, 2, 3) if node not in moved]
    assert report['ready'] and found(report, 'warning') == {'mixed-quorum': [f'node {uncounted}'], 'synced-writes': on_kafka}
    assert left in ' '.join(report['steps'])
    cluster.behind = [2, 3]
    assert found(cluster.report(), 'blocker') == {'voter-behind': [f'node {5 - uncounted}']}


def test_a_cluster_on_zookeeper_is_sent_to_kafkas_migration(imitate):
    cluster = imitate([1], [9])
    cluster.features = {}
    cluster.settings[1] = {'process.roles': '', 'zookeeper.connect': 'zk:2181'}
    done = cluster.run()
    assert done.returncode == 1
    expected = r'layout zookeeper.*blocker: .*ZooKeeper \(node 1\).*1\. Upgrade the brokers to Kafka 3\.9.*Not ready: 1 blocker\.'
    assert re.search(expected, done.stdout, re.DOTALL)


def test_what_cannot_be_read_is_a_blocker(imitate):
    cluster = imitate([1], [1])
    cluster.config_error = 31
    assert found(cluster.report(), 'blocker') == {'incomplete': ['node 1', 't']}


def test_the_examples_of_the_manual(imitate, cluster):
    imitation, node = imitate([1, 2, 3], [1, 2, 3]), cluster.single()
    imitation.report()  # its servers have their answers now
    kraft.admin(node.address, 'produce', 'orders', '--auto-create', input='tea\n')
    node.stop()
    foreign.as_left_by_kafka(node.data)
    address = imitation.servers[1].address
    with examples.Page('migrating', cluster, address, {'kafka-1:9092': address, 'server.properties': node.config}) as page:
        page.run('migrate check', 'adopt')


def test_a_kraft_cluster_has_no_steps_left(cluster):
    assert 'All nodes run Kraft' in kraft.admin(cluster.single().address, 'migrate', 'check').stdout


def run_kafka(node):
    """Starts Apache Kafka on the node's file; the cluster fixture ends it."""
    with open(node.log_path, 'ab') as log:
        node.process = subprocess.Popen(kafka.command('kafka.Kafka', node.config), stdout=log, stderr=log)
    node.wait_answer(120)


def stop_kafka(node):
    node.process.terminate()
    node.process.wait(120)


def dump(folder):
    files = ','.join(str(path) for path in sorted(folder.glob('*.log')))
    out = kafka.tool('DumpLogSegments', '--files', files, '--deep-iteration', '--print-data-log')
    assert 'isvalid: false' not in out
    return re.findall(r'^\| offset: (\d+) (?:isValid: true crc: \d+ )?\w+: (-?\d+) key[Ss]ize: (-?\d+) value[Ss]ize: (-?\d+)'
                      r'.*?((?: key: \S+)?(?: payload: \S+)?)$', out, re.MULTILINE)


@pytest.mark.extended
@pytest.mark.timeout(600)
def test_real_kafka_is_checked_and_runs_on_what_adopt_converts(cluster):
    node = cluster.add(1, extra={'log.retention.ms': -1, 'offsets.topic.replication.factor': 1, 'metric.reporters': ''})
    node.write_config()
    kafka.java('kafka.tools.StorageTool', 'format', '-t', cluster.cluster_id, '-c', node.config, '--standalone')
    run_kafka(node)
    kraft.admin(node.address, 'topics', 'create', '--topic', 'old', '--partitions', '1')
    kraft.admin(node.address, 'produce', '--topic', 'old', input='x\n')
    report = json.loads(kraft.admin(node.address, 'migrate', 'check', '--output', 'json').stdout)
    assert (report['layout'], report['quorum'], report['nodes'][0]['software']) == ('single-node', 'dynamic', 'kafka')
    assert set(found(report, 'warning')) == {'synced-writes'}
    assert 'The node is running' in legacy.adopt(node.config, status=1)
    stop_kafka(node)

    sets, records = legacy.every_kind()
    folder = Path(node.data, 'old-0')
    far = 2**31 + 100
    legacy.put_log(folder, {0: b''.join(sets[:4]), 40: b''.join(sets[4:]) + wire.batch([b'far'], base=far)})
    before = dump(folder)
    assert [(int(offset), int(time)) for offset, time, *_ in before] == [record[:2] for record in records] + [(far, 1700000000000)]
    assert 'Converted 1 partition.' in legacy.adopt(node.config)
    assert dump(folder) == before

    for path in folder.glob('0*'):  # as a crash right after the commit leaves the split segment
        if int(path.name[:20]) >= 40:
            path.rename(f'{path}.swap')
    Path(folder, f'{40:020}.log').write_bytes(b''.join(sets[4:]) + wire.batch([b'far'], base=far))
    run_kafka(node)
    served = subprocess.run(['kcat', '-b', node.address, '-C', '-t', 'old', '-e', '-q', '-f', '%o\n'], capture_output=True, text=True, timeout=60)
    assert served.stdout.split() == [offset for offset, *_ in before]
    assert dump(folder) == before
