# SPDX-License-Identifier: Apache-2.0
"""Changes of many things share their requests, and each thing keeps its own outcome."""
import json

import guarded
import kraft
import messages
import monitoring
import pytest
from fake_kafka import FakeKafka

INVALID_REQUEST = 42
THROTTLING_QUOTA_EXCEEDED = 89
CHANGING = ['CreateTopics', 'CreatePartitions', 'DeleteTopics', 'IncrementalAlterConfigs', 'AlterClientQuotas', 'AlterUserScramCredentials']
ASKING = ['Metadata', 'DescribeConfigs', 'DescribeDelegationToken', 'DescribeLogDirs', 'ListOffsets', 'DescribeReplicas']


def apply(address, document, *options, status=0):
    done = kraft.admin(address, 'apply', '-', '-o', 'json', *options, input=json.dumps(document, indent=0), env={'SECRET': 's'}, check=False)
    assert done.returncode == status, done.stderr
    return json.loads(done.stdout or '{}').get('changes'), done.stderr


def requests(node):
    metrics = monitoring.Metrics(node)
    return sum(sum(metrics.values('kafka_network_requestmetrics_requests_total', request=api)) for api in CHANGING + ASKING)


def topics(count, **fields):
    return {'topics': [{'name': f't{n}', **fields} for n in range(count)]}


def test_the_requests_of_apply_do_not_grow_with_the_changes(cluster):
    node = monitoring.single(cluster, guarded.AUTHORIZER | {'super.users': 'User:ANONYMOUS'})
    counts = []
    for count in 2, 12:
        others = {'quotas': [{'user': f'u{n}', 'limits': {'consumer_byte_rate': 1}} for n in range(count)],
                  'users': [{'name': f'u{n}', 'passwordEnv': 'SECRET'} for n in range(count)]}
        before = requests(node)
        assert len(apply(node.address, topics(count, partitions=1) | others, '--fit', 'brokers')[0]) == 4 * count
        assert len(apply(node.address, topics(count, partitions=2, configs={'retention.ms': 1000, 'min.insync.replicas': 1}))[0]) == 3 * count
        assert len(apply(node.address, {'topics': [], 'quotas': [], 'users': []}, '--prune', 'all')[0]) == 4 * count
        counts.append(requests(node) - before)
    assert counts[1] < counts[0] + 10  # a broker that lags is asked again


def test_topics_that_are_too_large_together_are_sent_apart_and_each_error_has_its_line(cluster):
    node = cluster.single(extra={'num.partitions': 6000})
    assert len(apply(node.address, topics(3), '--dry-run')[0]) == 3
    wrong = {'topics': [{'name': 'a'}, {'name': 'b', 'replicationFactor': 2}, {'name': 'c', 'partitions': 1}, {'name': 'd', 'partitions': 20000}]}
    first, second, _ = apply(node.address, wrong, status=1)[1].splitlines()
    assert ':6: b: INVALID_REPLICATION_FACTOR' in first and ':14: d: POLICY_VIOLATION' in second


def test_many_topics_change_their_factor_together(cluster):
    """The long names need several goals."""
    brokers = monitoring.trio(cluster)
    names = [f'{n:x>200}' for n in range(12)]

    def document(*factors):
        return {'topics': [{'name': name, 'replicationFactor': factors[n % len(factors)]} for n, name in enumerate(names)]}

    def factors():
        return {t['name']: t.get('replicationFactor') for t in json.loads(kraft.admin(brokers.bootstrap, 'export', '-o', 'json').stdout)['topics']}
    kraft.admin(brokers.bootstrap, 'topics', 'create', *names)
    assert len(apply(brokers.bootstrap, document(3, 2))[0]) == 12
    apply(brokers.bootstrap, document(3, 2))  # while the moves may be under way
    kraft.wait_for('the factors', lambda: [factors()[name] for name in names] == [3, 2] * 6, 60)
    assert apply(brokers.bootstrap, document(3, 2))[0] == []


def test_the_deletion_of_many_topics_can_be_undone_for_each(cluster):
    """What their undo needs does not fit one batch of the metadata log."""
    node = cluster.single(extra={'kraft.undo.ms': 3600000})
    keys = ['retention.ms', 'segment.ms', 'flush.ms', 'delete.retention.ms', 'max.compaction.lag.ms', 'file.delete.delay.ms', 'flush.messages',
            'retention.bytes', 'segment.bytes', 'segment.index.bytes', 'max.message.bytes', 'index.interval.bytes']
    apply(node.address, topics(600, configs=dict.fromkeys(keys, 100_000_000)))
    kraft.admin(node.address, 'topics', 'delete', 't*')
    assert [entry['state'] for entry in json.loads(kraft.admin(node.address, 'history', '-o', 'json').stdout)] == ['kept'] * 600


def test_a_client_that_deletes_too_many_at_once_loses_no_undo(cluster):
    node = cluster.single(extra={'kraft.undo.ms': 3600000})
    keys = ['retention.ms', 'segment.ms', 'flush.ms', 'delete.retention.ms', 'max.compaction.lag.ms', 'file.delete.delay.ms', 'flush.messages',
            'retention.bytes', 'segment.bytes', 'segment.index.bytes', 'max.message.bytes', 'index.interval.bytes']
    document = topics(600, configs=dict.fromkeys(keys, 100_000_000))
    apply(node.address, document)
    left, rounds = [topic['name'] for topic in document['topics']], 0
    while left:
        answers = messages.Connection(node.port).call('DeleteTopics', 5, {'topicNames': left, 'timeoutMs': 60000})['responses']
        left, rounds = [answer['name'] for answer in answers if answer['errorCode'] == THROTTLING_QUOTA_EXCEEDED], rounds + 1
    assert rounds > 1
    assert [entry['state'] for entry in json.loads(kraft.admin(node.address, 'history', '-o', 'json').stdout)] == ['kept'] * 600


@pytest.fixture
def kafka():
    """Has no quotas, and answers in another order than it was asked."""
    server = FakeKafka()
    versions = {'ApiVersions': 3, 'Metadata': 9, 'DescribeClientQuotas': 1, 'AlterClientQuotas': 1}
    server.changed = []

    def alter(request):
        server.changed += [] if request['validateOnly'] else [len(request['entries'])]
        return {'entries': [{'entity': entry['entity'][::-1],
                             'errorCode': INVALID_REQUEST * (not request['validateOnly'] and entry['entity'][0]['entityName'] == 'u207')}
                            for entry in request['entries'][::-1]]}
    server.answers = {'ApiVersions': {'apiKeys': [{'apiKey': messages.apis()[name]['key'], 'maxVersion': v} for name, v in versions.items()]},
                      'Metadata': {'brokers': [{'nodeId': 1, 'host': kraft.HOST, 'port': server.port}]},
                      'DescribeClientQuotas': {}, 'AlterClientQuotas': alter}
    yield server
    server.close()


def test_no_request_follows_a_refusal_and_the_output_tells_what_was_applied(kafka):
    quotas = [{'user': f'u{n}', 'client': '<default>', 'limits': {'consumer_byte_rate': 1}} for n in range(450)]
    changes, errors = apply(kafka.address, {'quotas': quotas}, status=1)
    assert kafka.changed == [200, 200]
    assert [change['applied'] for change in changes] == [n < 400 and n != 207 for n in range(450)]
    assert 'user=u207 client=<default>: INVALID_REQUEST' in errors and 'stopped after 399 of 450 changes' in errors
