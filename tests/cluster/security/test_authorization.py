# SPDX-License-Identifier: Apache-2.0
"""What users with few or no rights can do: every served API, real clients, and the quorum's connections."""
import base64
import json
import os
import struct
import subprocess
from pathlib import Path

import guarded
import kraft
import messages
import pytest
import quorum
import wire

# Every API that is not listed here must answer a user without rights with an authorization error.
OPEN = {'ApiVersions', 'SaslHandshake', 'SaslAuthenticate', 'DescribeLogin'}
OPEN |= {f'{verb}DelegationToken' for verb in ('Create', 'Renew', 'Expire', 'Describe')}  # for one's own; see test_tokens.py
OPEN_ON_BROKERS = {'DescribeCluster'}
FILTERED = {'ListGroups': 'groups', 'ListTransactions': 'transactionStates'}
QUORUM_MAGIC, HELLO, REFUSED = b'\xf0KRF', 1, 3


@pytest.fixture(scope='module')
def node():
    with kraft.Cluster() as cluster:
        node = guarded.Node(cluster, ['nobody', 'peer', 'operator', 'remote', 'administrator'])
        node.topic_id = node.create_topic('secret')
        node.create_group('secret', 'secret')
        node.create_transactional_id('secret')
        yield node
        node.server.stop()


def log_of(server):
    return Path(server.log_path).read_text()


def is_refused(listener, api, version, answer):
    if api == 'DescribeLogDirs' and version < 3:  # has no error code
        return answer['results'] == []
    if (listener, api) == ('controller', 'Fetch') and version < 7:  # likewise
        return answer['responses'] == []
    return set(guarded.error_codes(answer)) & guarded.DENIALS


@pytest.mark.parametrize('listener', ['broker', 'controller'])
def test_every_served_api_refuses_a_user_without_rights(node, listener):
    samples = {'string': 'secret', 'uuid': node.topic_id, 'acks': 1, 'resourceType': 2, 'replicaId': -1, 'forgottenTopicsData': [],
               'records': base64.b64encode(wire.batch()).decode(), 'protocolType': 'consumer', 'protocolName': 'range', 'groupId': 'secret'}
    served = node.served(listener)
    table = Path(kraft.TOP, 'core/server/api/api_list.h').read_text()
    assert len(node.served('broker') | node.served('controller')) == table.count('\nAPI(')
    changes, unchecked = log_of(node.server).count(' audit: '), []
    with node.connect('nobody', listener) as connection:
        for api in sorted(served.keys() - OPEN - (OPEN_ON_BROKERS if listener == 'broker' else set())):
            for version in served[api]:
                given = {'Metadata': {'topics': [{'topicId': guarded.ZEROS['uuid']}]}, 'DescribeHistory': {'id': 1}}.get(api, {})
                answer = connection.ask(api, version, {} if api in FILTERED else guarded.complete(api, version, given, samples))
                if api in FILTERED:
                    assert node.succeed(api, version, {})[FILTERED[api]] and not answer[FILTERED[api]]
                elif not is_refused(listener, api, version, answer):
                    unchecked.append((api, version, answer))
    assert not unchecked
    assert log_of(node.server).count(' audit: ') == changes


@pytest.mark.parametrize('listener', ['broker', 'controller'])
def test_no_other_right_replaces_cluster_action(node, listener):
    """Kafka marks three more APIs as cluster actions, but lets administrators call them."""
    marked = {api['name'] for api in messages.apis().values() if api['cluster_action']}
    served = node.served(listener)
    between_nodes = (marked - {'DescribeQuorum', 'UpdateFeatures', 'WriteTxnMarkers'}) & served.keys()
    assert between_nodes
    for operation in 'alter', 'alter-configs', 'create', 'idempotent-write':  # these imply the two rights to describe
        node.allow('administrator', operation, '--cluster')
    with node.connect('administrator', listener) as connection:
        for api in sorted(between_nodes):
            version = served[api][-1]
            answer = connection.ask(api, version, guarded.complete(api, version, {}, {'string': 'secret'}))
            assert set(guarded.error_codes(answer)) & guarded.DENIALS, api


@pytest.mark.parametrize('listener', ['broker', 'controller'])
def test_each_api_is_served_on_the_listeners_of_its_schema(node, listener):
    served = node.served('broker') | node.served('controller')
    assert node.served(listener).keys() == {api for api in served if listener in guarded.APIS[api].listeners}


def test_lists_of_all_topics_hide_those_without_rights(node):
    with node.connect('nobody') as connection:
        assert connection.ask('Metadata', 12, {'topics': None})['topics'] == []
        assert connection.ask('DescribeTopicPartitions', 0, {})['topics'] == []


def test_a_forwarded_request_is_judged_by_the_clients_principal_and_address(node):
    node.allow('operator', 'create', '--topic', 'ops.', '--pattern', 'prefixed', '--host', '127.0.0.1')
    node.allow('remote', 'create', '--topic', 'ops.', '--pattern', 'prefixed', '--host', '192.0.2.1')
    request = {'topics': [{'name': name, 'numPartitions': 1, 'replicationFactor': 1} for name in ('ops.a', 'other')]}
    for user, expected in ('remote', [29, 29]), ('operator', [0, 29]):
        with node.connect(user) as connection:
            topics = connection.ask('CreateTopics', 7, request)['topics']
        assert [t['errorCode'] for t in topics] == expected and not topics[0]['configs']
    assert 'audit: topic created by=User:operator from=127.0.0.1 topic=ops.a' in log_of(node.server)


def test_audit_lines_of_brokers_credentials_and_quotas(node):
    node.create_group('old group', 'secret')
    node.succeed('OffsetDelete', 0, {'groupId': 'old group', 'topics': [{'name': 'secret', 'partitions': [{}]}]})
    node.succeed('DeleteGroups', 2, {'groupsNames': ['old group']})
    node.succeed('DeleteRecords', 2, {'topics': [{'name': 'secret', 'partitions': [{}]}], 'timeoutMs': 10000})
    node.succeed('WriteTxnMarkers', 1, {'markers': [{'producerId': 77, 'topics': [{'name': 'secret', 'partitionIndexes': [0]}]}]})
    key = base64.b64encode(b'k' * 32).decode()
    node.succeed('AlterUserScramCredentials', 0,
                 {'upsertions': [{'name': 'bob', 'mechanism': 1, 'iterations': 4096, 'salt': key, 'saltedPassword': key}]})
    node.succeed('AlterClientQuotas', 1, {'entries': [{'entity': [{'entityType': 'user', 'entityName': 'bob'}],
                                                       'ops': [{'key': 'producer_byte_rate', 'value': 1000.0}]}]})
    log = log_of(node.server).replace(' by=User:ANONYMOUS from=127.0.0.1', ':')
    for line in ('offsets deleted: group="old group" topic=secret partitions=1', 'group deleted: group="old group"',
                 'records deleted: topic=secret partition=0 before=0', 'transaction marker requested: result=abort producer=77 topic=secret',
                 'credential set: user=bob mechanism=SCRAM-SHA-256', 'quota set: user=bob key=producer_byte_rate value=1000'):
        assert f' audit: {line}\n' in log


def test_a_producer_and_the_clusters_first_consumer_need_only_the_usual_rights(cluster):
    node = guarded.Node(cluster, ['alice'])
    node.create_topic('orders')

    def kcat(*args):
        login = ['-Xsecurity.protocol=SASL_PLAINTEXT', '-Xsasl.mechanism=PLAIN', '-Xsasl.username=alice', '-Xsasl.password=password']
        return subprocess.run(['kcat', '-b', f'{kraft.HOST}:{node.ports["broker"]}', *login, *args], input='one\n',
                              capture_output=True, text=True, timeout=60, check=False)
    node.allow('alice', 'read', '--topic', 'orders', '--group', 'billing')
    assert 'Topic authorization failed' in kcat('-P', '-t', 'orders').stderr
    node.allow('alice', 'write', '--topic', 'orders')
    assert kcat('-P', '-t', 'orders', '-Xenable.idempotence=true').returncode == 0
    assert kcat('-G', 'billing', '-Xauto.offset.reset=earliest', '-e', 'orders').stdout == 'one\n'


def reaches_the_quorum(connection):
    """Opens a Raft connection for another cluster, which the quorum's own handshake would answer with a refusal."""
    hello = struct.pack('>BH', HELLO, 1) + wire.string('another-cluster') + struct.pack('>i16sQQB', 9, os.urandom(16), 9, 0, 1)
    with connection:
        connection.socket.sendall(QUORUM_MAGIC + wire.data(hello))
        try:
            return kraft.receive(connection.socket, 5)[4] == REFUSED
        except OSError as error:
            assert not isinstance(error, TimeoutError)
            return False


def test_raft_messages_need_a_login_and_cluster_action(node):
    node.allow('peer', 'alter', '--cluster')
    assert not reaches_the_quorum(node.connect(None, 'controller'))
    assert not reaches_the_quorum(node.connect('peer', 'controller'))
    node.allow('peer', 'cluster-action', '--cluster')
    assert reaches_the_quorum(node.connect('peer', 'controller'))


def secured_quorum(cluster, logins):
    """Three controllers and a broker that log in to the controllers under the given names. Of these, only `node` is a super user."""
    controllers, brokers = quorum.build(cluster)
    for server, login in zip(controllers + brokers, logins, strict=True):
        server.extra = {**guarded.AUTHORIZER, 'super.users': 'User:node;User:ANONYMOUS', 'sasl.enabled.mechanisms': 'PLAIN',
                        'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
                        'sasl.mechanism.controller.protocol': 'PLAIN', 'allow.everyone.if.no.acl.found': 'true',
                        'listener.name.controller.plain.sasl.jaas.config': guarded.jaas({*logins, 'nobody'}, login)}
        server.write_config()
    return controllers, brokers[0]


def describe_acls(server, user):
    """The error code, or None if the controller closes the connection."""
    with guarded.Connection(server.controller_port, user) as connection:
        try:
            return connection.ask('DescribeAcls', 3, {'resourceTypeFilter': 1, 'operation': 1, 'permissionType': 1})['errorCode']
        except OSError:
            return None


def test_a_controller_serves_only_super_users_until_it_has_caught_up(cluster):
    (first, second, _), _ = secured_quorum(cluster, ['node'] * 4)
    first.start()
    assert describe_acls(first, 'nobody') is None
    assert describe_acls(first, 'node') is not None
    second.start()
    kraft.wait_for('loaded ACLs', lambda: describe_acls(first, 'nobody') == describe_acls(second, 'nobody') == 0)


def test_a_voter_that_loses_cluster_action_cannot_lead(cluster):
    controllers, broker = secured_quorum(cluster, ['node', 'node', 'voter', 'broker'])
    for server in controllers:
        server.start()

    def knows_the_voter(server):
        with guarded.Connection(server.controller_port, 'node') as connection:
            return 'User:voter' in json.dumps(connection.ask('DescribeProblems', 0, {}))
    # The default admits no further login once the first broker has reported its own.
    kraft.wait_for("the voter's report", lambda: any(knows_the_voter(server) for server in controllers), 30, 0.1)
    broker.start()

    def voter_leads_after_transfer():
        kraft.admin(broker.address, 'quorum', 'transfer', '--to', '3', check=False)
        return quorum.wait_leader(broker, 30) == 3
    kraft.wait_for('the third voter as leader', voter_leads_after_transfer, 60)
    # The cluster's first ACLs close it to the voter. The broker goes on without being a super user.
    guarded.acls(broker, 'add', '--cluster', '--principal', 'User:broker', '--principal', 'User:ANONYMOUS',
                 '--operation', 'cluster-action', '--operation', 'describe', '--force')
    kraft.wait_for('another leader', lambda: quorum.wait_leader(broker, 30) != 3, 60)
    kraft.wait_for('the denial', lambda: 'User:voter is Denied operation = CLUSTER_ACTION' in log_of(controllers[0]))


def test_a_repair_fetch_needs_the_rights_of_a_follower_or_of_a_consumer(cluster):
    node = guarded.Node(cluster, ['nobody', 'peer'])
    topic = {'topicId': node.create_topic('secret'), 'partitions': [{'partition': 0, 'fetchOffset': 0}]}
    node.allow('peer', 'ClusterAction', '--cluster')
    plain = guarded.encode('Fetch', 13, json.dumps(guarded.complete('Fetch', 13, {'replicaId': -1, 'maxWaitMs': 0, 'topics': [topic]})))
    assert plain.endswith(b'\0')  # no tagged fields
    repair = plain[:-1] + b'\x01\x92\x4e\x01\x01'  # tag 10002

    def errors(user, request):
        with node.connect(user) as connection:
            return set(guarded.error_codes(guarded.decode('Fetch', 13, connection.exchange('Fetch', 13, request)))) - {wire.NONE}
    assert errors('nobody', repair) == errors('peer', plain) == {29}  # TOPIC_AUTHORIZATION_FAILED
    assert not errors('peer', repair)
    unverified = repair[:-1] + b'\x02'
    mirror = plain[:-1] + b'\x01\xae\x4e\x00'  # tag 10030
    assert errors('nobody', unverified) == errors('nobody', mirror) == errors('peer', mirror) == {29}
    assert not errors('peer', unverified)
    node.allow('nobody', 'Read', '--topic', 'secret')
    assert not errors('nobody', repair) and not errors('nobody', mirror)
    follower = guarded.encode('Fetch', 13, json.dumps(guarded.complete('Fetch', 13, {'replicaId': 7, 'maxWaitMs': 0, 'topics': [topic]})))
    assert errors('nobody', follower) == {29}  # the right to read does not help a false follower
