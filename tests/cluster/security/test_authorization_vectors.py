# SPDX-License-Identifier: Apache-2.0
"""Replays requests that users with at most one ACL sent to Apache Kafka, and compares what is denied and hidden."""
import base64
import collections
import json
import os
import socket
from pathlib import Path

import guarded
import kraft
import pytest
import wire

VECTORS = Path(os.environ.get('KRAFT_SHARED', Path(kraft.TOP).parent / 'shared')) / 'vectors'
pytestmark = [pytest.mark.extended, pytest.mark.skipif(not VECTORS.is_dir(), reason=f'{VECTORS} is missing; set KRAFT_SHARED')]
COMPARED = ('errorcode', 'authorizedoperations', 'topicid', 'groupid', 'transactionalid')
LISTS = {'Metadata', 'DescribeTopicPartitions', 'ListGroups', 'ListTransactions'}


def read(name):
    return [json.loads(line) for line in (VECTORS / f'{name}.jsonl').read_text().splitlines()]


class Replay:
    """A node in the state in which the vectors were recorded. `rights` gives each user's only ACL."""

    def __init__(self, cluster, rights):
        setup = read('denied')[0]
        cluster.cluster_id = setup['cluster_id']
        settings = {'delegation.token.secret.key': 'the-key',  # the member of `cg` sends one heartbeat, and must stay to the end
                    'group.consumer.session.timeout.ms': 600000, 'group.consumer.max.session.timeout.ms': 600000}
        self.node = node = guarded.Node(cluster, ['nobody', 'admin', *rights], settings)
        self.ids = {setup[topic]: node.create_topic(topic) for topic in ('orders', 'secret')}
        kraft.admin(node.server.address, 'produce', '--topic', 'orders', '--idempotent', input='one\n')
        node.create_group('g', 'orders', 'secret')
        node.create_transactional_id('tx')
        node.succeed('ConsumerGroupHeartbeat', 1, {'groupId': 'cg', 'memberId': 'member', 'rebalanceTimeoutMs': 300000,
                                                   'subscribedTopicNames': ['secret'], 'topicPartitions': []})
        recorded = max((row['request'].get('hmac', '') for row in read('denied') if 'api' in row), key=len)
        with node.connect('admin') as admin:
            self.ids[recorded] = admin.ask('CreateDelegationToken', 3, {'maxLifetimeMs': -1})['hmac']
        for user, right in rights.items():
            operation, resource, name = right.lower().replace('_', '-').split()
            node.allow(user, operation, f'--{resource}', *([] if resource == 'cluster' else [name]))
        self.served = {listener: node.served(listener) for listener in node.ports}

    def rows(self, name):
        """The rows for served APIs, with this node's topic ids and token. Addresses in them lead to a port that this test holds."""
        def localize(value):
            value = {k: self.ids.get(v, v) if isinstance(v, str) else v for k, v in value.items()}
            return {**value, 'host': kraft.HOST, 'port': held.getsockname()[1]} if 'port' in value else value
        with socket.socket() as held:
            held.bind((kraft.HOST, 0))
            for row in read(name):
                if 'api' in row and row['version'] in self.served[row['listener']].get(row['api'], ()):
                    yield json.loads(json.dumps(row), object_hook=localize)

    def send(self, user, row):
        """The response, or None if there is none."""
        with self.node.connect(user, row['listener']) as connection:
            if row['request'].get('acks') == 0:
                connection.socket.settimeout(2)
            try:
                return connection.ask(row['api'], row['version'], row['request'])
            except TimeoutError:
                return {}
            except OSError:
                return None


def outline(value):
    """The codes, names and items of a response, in any order."""
    if isinstance(value, list):
        return sorted((outline(item) for item in value if isinstance(item, dict)), key=str)
    if isinstance(value, dict):
        return {k: outline(v) for k, v in sorted(value.items())
                if k == 'name' or k.lower().endswith(COMPARED) or (isinstance(v, list) and outline(v))}
    return value


def expected_answer(row):
    """Kafka's response, except where Kraft differs on purpose."""
    answer = {'errorCode': 31} if row.get('silent') else row.get('answer')
    if row['api'] == 'ShareFetch' and answer and answer['errorCode'] == -1:  # Kafka's authorizer fails on the unknown, third topic id
        return {'errorCode': 0, 'responses': [{'topicId': topic['topicId'], 'partitions': [{'acknowledgeErrorCode': 0, 'errorCode': code}]}
                                              for topic, code in zip(row['request']['topics'], (29, 29, 100), strict=True)]}
    for topic in answer.get('responses', []) if answer and row['api'] == 'AlterShareGroupOffsets' else []:
        if topic['partitions'][0]['errorCode'] == 29:  # Kafka reveals the id of a denied topic
            topic['topicId'] = 'A' * 22
    return answer


def test_denied(cluster):
    replay = Replay(cluster, {'reader': 'READ TOPIC orders', 'member': 'READ GROUP *', 'txer': 'WRITE TRANSACTIONAL_ID tx'})
    compared, different = 0, []
    for row in replay.rows('denied'):
        if row['api'] == 'ApiVersions':
            continue
        if row['api'] == 'Produce' and row['request']['transactionalId']:  # the recording leaves out the batches
            batch = wire.batch(attributes=0x10, producer=(99999, 0, 0))
            row['request']['topicData'][0]['partitionData'][0]['records'] = base64.b64encode(batch).decode()
        ours, kafkas = outline(replay.send(row['user'], row)), outline(expected_answer(row))
        compared += 1
        if ours != kafkas:
            different.append(f'{row["user"]} {row["api"]} {row["version"]}: {ours} != {kafkas}')
    print(f'{compared} responses compared')
    assert compared > 250 and not different, '\n'.join(different)


def count_items(value):
    if isinstance(value, dict):
        return sum(map(count_items, value.values()))
    return len(value) + sum(map(count_items, value)) if isinstance(value, list) else 0


def test_rights(cluster):
    rights = sorted({right for row in read('rights') for right in row['with'] if 'TOKEN' not in right})
    users = {right: f'user{i}' for i, right in enumerate(rights)}
    replay = Replay(cluster, {**{user: right for right, user in users.items()}, 'none': 'READ TOPIC unrelated'})
    compared, different = 0, []
    items_without = {}
    last = ['DELETE TOPIC orders', 'DELETE CLUSTER kafka-cluster']  # they delete the topics that the others look at
    for phase in [None, *(r for r in rights if r not in last and r != 'DELETE GROUP *')], ['DELETE GROUP *'], last:
        for i, row, right in ((i, row, right) for i, row in enumerate(replay.rows('rights')) for right in phase):
            answer, expected = replay.send(users.get(right, 'none'), row), row['with'].get(right, row['without'])
            ours = dict(collections.Counter(code for code in guarded.error_codes(answer) if code in guarded.DENIALS))
            kafkas = {int(code): n for code, n in expected.get('codes', {}).items() if int(code) in guarded.DENIALS}
            if row['api'] == 'ShareFetch' and '-1' in expected.get('codes', {}):  # see expected_answer
                kafkas = {29: 2}
            if row['api'] in LISTS:
                ours['sees more'] = count_items(answer) > items_without.setdefault(i, count_items(answer))
                kafkas['sees more'] = expected['items'] > row['without']['items']
            compared += 1
            if ours != kafkas:
                different.append(f'{right} {row["api"]} {row["version"]}: {ours} != {kafkas}')
    print(f'{compared} responses compared')
    assert compared > 1500 and not different, '\n'.join(different)
