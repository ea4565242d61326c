# SPDX-License-Identifier: Apache-2.0
"""The image's start script on the settings of other images: ZooKeeper, KAFKA_CREATE_TOPICS, Bitnami's logins and Kafka's own commands."""
import json
import pathlib
import shutil
import subprocess
import time

import pytest

import certificates
import hosts
import image
import kraft
import legacy
import quorum
import sasl

AUTHORIZER = {'KAFKA_AUTHORIZER_CLASS_NAME': 'kafka.security.authorizer.AclAuthorizer'}


def with_zookeeper(node, zookeeper=None, **more):
    return {'KAFKA_ZOOKEEPER_CONNECT': zookeeper or f'{kraft.HOST}:{kraft.free_ports(1)[0]}', 'KAFKA_BROKER_ID': str(node.id),
            'KAFKA_LISTENERS': f'PLAINTEXT://{node.address}', 'KAFKA_LOG_DIRS': node.data, **more}


def described(address, *options):
    return {topic['topic']: topic for topic in json.loads(kraft.admin(address, 'topics', 'describe', '--output', 'json', *options).stdout)}


def test_a_lone_zookeeper_broker_runs_as_a_combined_node_and_keeps_its_data(cluster):
    node = cluster.add(7)
    env = with_zookeeper(node, KAFKA_LISTENER_SECURITY_PROTOCOL_MAP='INSIDE:PLAINTEXT', KAFKA_INTER_BROKER_LISTENER_NAME='INSIDE',
                         KAFKA_LISTENERS=f'INSIDE://{node.address}', KAFKA_ZOOKEEPER_CONNECTION_TIMEOUT_MS='6000')
    image.start_like_a_container(node, **env)
    assert kraft.live_brokers(node.port) == [7]
    assert 'runs as a single combined node' in node.log_tail(100) and 'was removed in Kafka' not in node.log_tail(100)
    image.script(cluster.root, 'kafka-topics', '--zookeeper', env['KAFKA_ZOOKEEPER_CONNECT'], '--create', '--topic', 'kept')
    node.stop()
    image.start_like_a_container(node, **env)
    assert 'kept' in quorum.topics(node)


def test_wurstmeisters_variables_set_the_address_and_create_topics(cluster):
    node = cluster.add(1)
    image.start_like_a_container(node, KAFKA_ZOOKEEPER_CONNECT=f'localhost:{kraft.free_ports(1)[0]}', KAFKA_LOG_DIRS=node.data, KAFKA_HOST_NAME=node.host,
                                 KAFKA_PORT=str(node.port), HOSTNAME_COMMAND='echo localhost',
                                 KAFKA_CREATE_TOPICS='a:03:1, b:1:1:compact --config retention.ms=5,a:9:1,__consumer_offsets:1:1,\nlast')
    topics = described(node.address)
    assert topics['a']['partition_count'] == 3 and topics['b']['configs']['cleanup.policy'] == 'compact'
    assert topics['b']['configs']['retention.ms'] == '5' and 'last' in topics
    assert b'localhost' in kraft.call(node.port, 3, 1, bytes(4))


@pytest.mark.parametrize('settings,message', [
    ({'KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR': '3'}, 'offsets.topic.replication.factor is 3'),
    ({'KAFKA_CREATE_TOPICS': 'a:1:2'}, 'asks for 2 replicas'),
    ({'KAFKA_CREATE_TOPICS': 'a:one:1'}, 'NAME:PARTITIONS:REPLICAS'),
    ({'KAFKA_CREATE_TOPICS': 'a:1:1:compact --dry-run'}, 'only --config KEY=VALUE'),
    ({'KUBERNETES_SERVICE_HOST': 'set', 'HOSTNAME': 'kafka-2'}, 'not the first pod'),
    ({'KAFKA_CLIENT_USERS': 'alice,bob', 'KAFKA_CLIENT_PASSWORDS': 'one', 'KAFKA_LISTENER_SECURITY_PROTOCOL_MAP': 'PLAINTEXT:SASL_PLAINTEXT'}, 'has 2 names'),
    ({**AUTHORIZER, 'KAFKA_CONTROLLER_QUORUM_VOTERS': '1@localhost:1'}, 'the same KAFKA_CONTROLLER_PASSWORD'),
])
def test_settings_that_cannot_work_stop_the_start(cluster, settings, message):
    node = cluster.add(1)
    assert message in image.refusal(node, **with_zookeeper(node, **settings))
    assert not pathlib.Path(node.data).exists()


def test_zookeeper_era_data_is_left_alone(cluster):
    node = cluster.add(1)
    pathlib.Path(node.data).mkdir()
    pathlib.Path(node.data, 'meta.properties').write_text('version=0\nbroker.id=1\ncluster.id=abc\n')
    assert 'a broker that used ZooKeeper' in image.refusal(node, **with_zookeeper(node, KRAFT_SINGLE_NODE='true'))
    assert [path.name for path in pathlib.Path(node.data).iterdir()] == ['meta.properties']


def test_a_second_broker_of_the_same_zookeeper_refuses_to_found_a_cluster(cluster):
    first, second, zookeeper = cluster.add(0), cluster.add(1), f'{kraft.HOST}:{kraft.free_ports(1)[0]}'
    image.start_like_a_container(first, **with_zookeeper(first, zookeeper))
    assert f'the broker at {first.address} also names' in image.refusal(second, **with_zookeeper(second, zookeeper))
    kraft.wait_for('a warning of the first', lambda: f'the broker at {second.address} also names' in first.log_tail(100))
    image.start_like_a_container(second, **with_zookeeper(second, zookeeper + '/another-cluster'))


def test_brokers_that_start_together_on_a_network_found_at_most_one_cluster(cluster):
    network = hosts.Hosts(['a', 'b', 'c'])
    try:
        if not network.namespaces:
            pytest.skip(network.how)
        nodes = {name: cluster.add(number) for number, name in enumerate('abc')}
        for name, node in nodes.items():
            image.launch(node, prefix=network.command(name), **with_zookeeper(node, 'zookeeper:2181', KAFKA_BROKER_ID=''))
        kraft.wait_for('two refusals', lambda: sum(not node.running() and 'is not alone' in node.log_tail() for node in nodes.values()) >= 2, 60)
    finally:
        network.close()


@pytest.mark.parametrize('acls', [{}, {**AUTHORIZER, 'KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND': 'true', 'KAFKA_CONTROLLER_PASSWORD': 'secret'}])
def test_voters_make_zookeeper_brokers_one_cluster(cluster, acls):
    nodes = [cluster.add(1), cluster.add(2)]
    more = {'KAFKA_CONTROLLER_QUORUM_VOTERS': f'1@{nodes[0].bootstrap}', 'KAFKA_CREATE_TOPICS': 'both:1:2,one:1:1', **acls}
    for node, topics in zip(nodes, (['one'], ['both', 'one'])):  # as with depends_on: service_healthy
        image.start_like_a_container(node, **with_zookeeper(node, **more))
        assert sorted(described(node.address)) == topics
    assert sorted(described(nodes[1].address)['both']['partitions'][0]['replicas']) == [1, 2]


def test_a_zookeeper_broker_may_already_have_the_listener_of_its_voter(cluster):
    """As with Testcontainers for .NET. A listener that clients are sent to is never taken for the controller."""
    node = cluster.add(1)
    env = with_zookeeper(node, KAFKA_CONTROLLER_QUORUM_VOTERS=f'1@{node.bootstrap}',
                         KAFKA_LISTENERS=f'PLAINTEXT://{node.address},CONTROLLER://{node.bootstrap}',
                         KAFKA_ADVERTISED_LISTENERS=f'PLAINTEXT://{node.address},',
                         KAFKA_LISTENER_SECURITY_PROTOCOL_MAP='PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT')
    assert 'is taken by a listener' in image.refusal(node, **env | {'KAFKA_ADVERTISED_LISTENERS': env['KAFKA_LISTENERS']})
    image.start_like_a_container(node, **env)


def test_a_lone_broker_with_acls_gives_anonymous_clients_no_rights(cluster, tmp_path):
    node, (port,) = cluster.add(1), kraft.free_ports(1)
    image.start_like_a_container(node, **with_zookeeper(
        node, KAFKA_LISTENERS=f'SASL_PLAINTEXT://{node.host}:{port},PLAINTEXT://{node.address}', KAFKA_SECURITY_INTER_BROKER_PROTOCOL='SASL_PLAINTEXT',
        **AUTHORIZER, KAFKA_SUPER_USERS='User:alice',
        KAFKA_CLIENT_USERS='alice', KAFKA_CLIENT_PASSWORDS='alice-secret', KAFKA_CREATE_TOPICS='made:1:1'))
    alice = sasl.client_file(tmp_path / 'alice', 'SCRAM-SHA-256')
    assert 'made' in described(f'{node.host}:{port}', '--command-config', alice)
    assert 'AUTHORIZATION_FAILED' in kraft.admin(node.address, 'topics', 'create', '--topic', 'other', check=False).stderr


def test_users_for_zookeeper_can_be_given_before_the_start(cluster, tmp_path):
    node = cluster.add(1)
    env = with_zookeeper(node, KAFKA_LISTENERS=f'SASL_PLAINTEXT://{node.address}', KAFKA_SECURITY_INTER_BROKER_PROTOCOL='SASL_PLAINTEXT',
                         KAFKA_CLIENT_USERS='node', KAFKA_CLIENT_PASSWORDS='node-secret', KRAFT_HEALTH_PROPERTIES=node.config)
    image.script(tmp_path, 'kafka-configs', '--zookeeper', 'unused', '--alter', '--user', 'alice',
                 '--add-config', 'SCRAM-SHA-512=[password=alice-secret]', env=env)
    image.start_like_a_container(node, **env)
    kraft.admin(node.address, 'cluster', '--command-config', sasl.client_file(tmp_path / 'alice', 'SCRAM-SHA-512'))


@pytest.mark.parametrize('between_nodes', ['PLAIN', 'SCRAM-SHA-512'])
def test_bitnamis_logins_and_certificates(cluster, tmp_path, between_nodes):
    node, authority = cluster.add(0), certificates.Authority(tmp_path)
    identity, certs = authority.issue('node'), pathlib.Path(cluster.root, 'certs')
    certs.mkdir()
    for source, name in (identity.cert, 'keystore.pem'), (identity.key, 'keystore.key'), (authority.cert, 'truststore.pem'):
        shutil.copy(source, certs / f'kafka.{name}')
    (tmp_path / 'passwords').write_text('alice-secret,b$\\o]b=\r\n')
    image.start_like_a_container(node, **image.variables(node, 'KAFKA_CFG_') | {
        'KAFKA_CFG_LISTENERS': f'SASL_SSL://{node.address},CONTROLLER://{node.bootstrap}', 'KAFKA_CFG_INTER_BROKER_LISTENER_NAME': 'SASL_SSL',
        'KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP': 'SASL_SSL:SASL_SSL,CONTROLLER:SASL_PLAINTEXT', 'KAFKA_TLS_TYPE': 'PEM',
        'KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL': between_nodes, 'KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL': between_nodes,
        'KAFKA_CLIENT_USERS': 'alice,bob', 'KAFKA_CLIENT_PASSWORDS_FILE': str(tmp_path / 'passwords'),
        'KAFKA_INTER_BROKER_USER': 'node', 'KAFKA_INTER_BROKER_PASSWORD': 'node-secret', 'KAFKA_CONTROLLER_PASSWORD': 'quorum-secret'})

    def logs_in(mechanism, user, password):
        file = sasl.client_file(tmp_path / 'client', mechanism, user, password.replace('\\', '\\' * 4),
                                {'security.protocol': 'SASL_SSL', **authority.properties()})
        return kraft.admin(node.address, 'cluster', '--command-config', file, check=False).returncode == 0

    for mechanism in sasl.MECHANISMS[:3]:
        assert logs_in(mechanism, 'bob', 'b$\\o]b=') and not logs_in(mechanism, 'user', 'bitnami')
    image.script(cluster.root, 'kafka-topics.sh', '--bootstrap-server', node.address, '--list', '--command-config', f'{cluster.root}/producer.properties')
    assert 'secret' not in node.log_tail(1000)


def test_kafkas_own_commands_format_and_start_a_node(cluster):
    node = cluster.add(1)
    env = {'KRAFT_HEALTH_PROPERTIES': node.config, 'KAFKA_LOG_DIRS': node.data}
    cluster_id = image.script(cluster.root, 'kafka-storage.sh', 'random-uuid').strip()
    image.script(cluster.root, 'kafka-storage.sh', 'format', '-t', cluster_id, '-c', 'config/kraft/server.properties', '--standalone',
                 '--add-scram', 'SCRAM-SHA-256=[name=first,password=secret]', env=env)
    env = image.launch(node, 'config/kraft/server.properties', '--override', f'listeners=PLAINTEXT://{node.address},CONTROLLER://{node.bootstrap}',
                       program=image.script_path(cluster.root, 'kafka-server-start.sh'), KAFKA_LISTENERS='ignored', **env)
    node.wait_answer(60)  # until then, the health check reads the sample's port 9092, where the quickstart's node may answer
    image.wait_healthy(node, env)
    assert cluster_id in kraft.admin(node.address, 'cluster').stdout and 'first' in kraft.admin(node.address, 'users', 'list').stdout


def test_a_sample_with_bootstrap_servers_joins_that_quorum(cluster):
    first = cluster.single()
    second = cluster.add(2, bootstrap=first.bootstrap)
    settings = image.variables(second, 'KAFKA_CFG_') | {'KAFKA_CFG_PROCESS_ROLES': '', 'KAFKA_CFG_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE': 'true'}
    image.start_like_a_container(second, '--sample', CLUSTER_ID=cluster.cluster_id, **settings)
    assert sorted(kraft.live_brokers(second.port)) == [1, 2]


def test_init_scripts_run_once_and_unused_logins_do_no_harm(cluster, tmp_path):
    node = cluster.add(1)
    (tmp_path / 'init.sh').write_text(f'echo ran >>{tmp_path}/runs')
    for _ in range(2):
        image.start_like_a_container(node, BITNAMI_INIT_SCRIPTS=str(tmp_path), KAFKA_CLIENT_USERS='alice', **image.variables(node, 'KAFKA_CFG_'))
        node.stop()
    assert (tmp_path / 'runs').read_text() == 'ran\n'


def test_a_mounted_file_may_name_zookeeper_and_continue_its_lines(cluster, tmp_path):
    node = cluster.add(3)
    (tmp_path / 'old.properties').write_text(f'\ufeffbroker.id = 3\r\n# listeners=\\\r\nzookeeper.connect=localhost:{kraft.free_ports(1)[0]},\\\r\n'
                                             f'  localhost:1\r\nlisteners : PLAINTEXT\\://\\\r\n    {node.address}\r\nlog.dirs={node.data}\r\n')
    image.start_like_a_container(node, tmp_path / 'old.properties', program=image.script_path(cluster.root, 'kafka-server-start'))
    assert kraft.live_brokers(node.port) == [3] and 'unknown key' not in node.log_tail(100)


def test_a_pod_advertises_a_port_of_its_own(cluster):
    node = cluster.add(2)
    image.start_like_a_container(node, HOSTNAME='kraft-2', NODE_ID_OFFSET='0',
                                 **image.variables(node, 'KAFKA_CFG_') | {'KAFKA_CFG_LOG_DIRS': node.data + '-{ordinal}'},
                                 KAFKA_ADVERTISED_LISTENERS=f'PLAINTEXT://{node.host}:{{ordinal+{node.port - 2}}}')
    assert json.loads(kraft.admin(node.address, 'cluster', '--output', 'json').stdout)['nodes'][0]['port'] == node.port
    assert pathlib.Path(f'{node.data}-2/meta.properties').exists()


def test_one_variable_converts_messages_from_zookeeper_days(cluster):
    node = cluster.add(1)
    image.start_like_a_container(node, KRAFT_ADOPT='true', **image.variables(node, 'KAFKA_'))
    kraft.admin(node.address, 'topics', 'create', '--topic', 'old', '--config', 'retention.ms=-1')
    kraft.admin(node.address, 'produce', '--topic', 'old', input='replaced')
    node.stop()
    legacy.put_log(pathlib.Path(node.data, 'old-0'), {0: legacy.message_set(1, legacy.NONE, [(0, legacy.TIME, None, b'kept')])})
    for mark in pathlib.Path(node.data).glob('.kraft-*'):
        mark.unlink()
    image.start_like_a_container(node, KRAFT_ADOPT='true', **image.variables(node, 'KAFKA_'))
    assert kraft.admin(node.address, 'consume', '--topic', 'old', '--from-beginning', '--exit-eof').stdout == 'kept\n'
    assert 'kraft.adopt' not in node.log_tail(200)


def test_the_default_node_keeps_its_static_voter_beside_bootstrap_servers(cluster):
    """Earlier images formatted its volume that way."""
    node = cluster.add(1)
    image.launch(node, '--format-only', KAFKA_LOG_DIRS=node.data, KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=node.bootstrap)
    assert node.process.wait(60) == 0, node.log_tail()
    assert 'controller.quorum.voters=1@localhost:9093\n' in pathlib.Path(node.config).read_text()


@pytest.mark.parametrize('host', ['localhost', '127.0.0.1'])
def test_a_lone_controller_founds_its_quorum_in_a_container_without_a_network(cluster, host):
    node, without_network = cluster.add(1), ['unshare', '--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh']
    if subprocess.run([*without_network, 'true'], env={'PATH': f'{image.PATH}:/usr/sbin'}, capture_output=True, check=False).returncode != 0:
        pytest.skip('needs the right to make a network namespace')
    image.launch(node, '--format-only', prefix=without_network, PATH=f'{image.PATH}:/usr/sbin',
                 **image.variables(node, 'KAFKA_') | {'KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS': f'{host}:{node.controller_port}'})
    assert node.process.wait(60) == 0, node.log_tail()
    assert 'joins the quorum' not in node.log_tail()


def test_an_empty_variable_of_bitnami_empties_a_key_that_can_be_empty(cluster):
    node = cluster.add(1)
    image.start_like_a_container(node, **image.variables(node, 'KAFKA_CFG_'), KAFKA_CFG_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM='', KAFKA_CFG_NUM_PARTITIONS='',
                                 KAFKA_CFG_HTTP_LISTENER='', DEFAULT_HTTP_LISTENER=f'{node.host}:{kraft.free_ports(1)[0]}')
    key = 'ssl.endpoint.identification.algorithm'
    row, = json.loads(kraft.admin(node.address, 'configs', 'describe', '--broker', '1', '--all', '--key', key, '-o', 'json').stdout)
    assert row['value'] == ''
    assert 'ignoring KAFKA_CFG_NUM_PARTITIONS' in node.log_tail(100) and 'serving HTTP' not in node.log_tail(100)


@pytest.mark.parametrize('voter', [None, 1, 5])
def test_a_file_for_confluent_local_needs_no_role_or_id(cluster, voter):
    node = cluster.add(voter or 1)
    outside = f'{node.host}:{kraft.free_ports(1)[0]}'
    image.start_like_a_container(node, KAFKA_LOG_DIRS=node.data, KAFKA_ADVERTISED_LISTENERS=f'PLAINTEXT://{node.address},PLAINTEXT_HOST://{outside}',
                                 KAFKA_LISTENERS=f'PLAINTEXT://{node.address},CONTROLLER://{node.bootstrap},PLAINTEXT_HOST://{outside}',
                                 **({'KAFKA_CONTROLLER_QUORUM_VOTERS': f'{voter}@{node.bootstrap}'} if voter else {}))
    assert kraft.live_brokers(node.port) == [node.id]


def test_one_of_several_nodes_without_a_role_founds_no_cluster(cluster):
    node = cluster.add(2)
    image.launch(node, KAFKA_NODE_ID='2', KAFKA_LOG_DIRS=node.data, KAFKA_LISTENERS=f'PLAINTEXT://{node.address},CONTROLLER://{node.bootstrap}')
    assert node.process.wait(60) != 0 and 'process.roles' in node.log_tail()


def unhealthy_because(words, env):
    kraft.wait_for(words, lambda: words in image.health(**env).stderr, 60, 0.1)


def test_the_container_is_healthy_only_once_its_file_is_applied(cluster, tmp_path):
    node, file = cluster.add(1), tmp_path / 'cluster.yaml'
    settings = {'KRAFT_APPLY': str(file), 'START_TIMEOUT': '100000', **image.variables(node, 'KAFKA_'), 'KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS': '',
                'KAFKA_CONTROLLER_QUORUM_VOTERS': f'1@localhost:{node.controller_port}'}
    assert 'KRAFT_APPLY: cannot read' in image.refusal(node, **settings)
    file.write_text('topics: [{name: orders, partition: 3}]')
    env = image.launch(node, **settings)
    unhealthy_because("unknown key 'partition'", env)
    assert "unknown key 'partition'" in node.log_tail(100) and image.health(node.config).returncode == 0
    file.write_text('topics: [{name: orders, replicationFactor: 3}]')
    unhealthy_because('orders is not created', env)
    file.write_text('topics: [{name: orders, partitions: 3}]')
    image.wait_healthy(node, env)
    assert described(node.address)['orders']['partition_count'] == 3


def shapes(node):
    return {name: (topic['partition_count'], topic['configs'].get('cleanup.policy')) for name, topic in described(node.address).items()}


def test_topics_are_mended_at_the_first_start_and_belong_to_the_operator_afterwards(cluster):
    node = cluster.add(1)
    settings = {**image.variables(node, 'KAFKA_'), 'KAFKA_NUM_PARTITIONS': '2'}
    env = image.launch(node, KAFKA_CREATE_TOPICS='raced:6:1:compcat', **settings)
    unhealthy_because('compcat', env)
    kraft.admin(node.address, 'produce', 'used', '--auto-create', '--key', 'k', input='tea')
    time.sleep(1.1)
    pathlib.Path(node.data, '.created-topics').touch()  # the volume is now younger than that record
    for topic in ('raced', 'wide', 'old'):
        kraft.admin(node.address, 'produce', topic, '--auto-create', '--key', 'k', input='tea')
    kraft.admin(node.address, 'topics', 'create', 'changed', '--partitions', '9')
    node.stop()
    topics = 'used:6:1:compact,raced:6:1:compact,wide:1:1:compact,changed:3:1:compact,gone:1:1'
    image.start_like_a_container(node, KAFKA_CREATE_TOPICS=topics, **settings)
    kept = {'raced': (6, 'compact'), 'wide': (2, 'compact'), 'changed': (9, None), 'old': (2, None), 'used': (2, None)}
    assert shapes(node) == kept | {'gone': (1, None)} and 'changed exists with other settings' in node.log_tail(100)
    kraft.admin(node.address, 'topics', 'delete', 'gone')
    node.stop()
    image.start_like_a_container(node, KAFKA_CREATE_TOPICS=topics + ',added:1:1', **settings)
    assert shapes(node) == kept | {'added': (1, None)}
    node.stop()
    pathlib.Path(node.data, '.created-topics').unlink()  # as release 0.4.0 leaves a volume
    image.start_like_a_container(node, KAFKA_CREATE_TOPICS='old:6:1:compact', **settings)
    assert shapes(node)['old'] == (2, None)


def test_a_topic_that_was_created_first_is_mended_although_it_has_several_replicas(cluster):
    first = cluster.single()
    second, third = (cluster.add(node_id, roles='broker', bootstrap=first.bootstrap) for node_id in (2, 3))
    second.format(cluster.cluster_id)
    second.start()
    kraft.admin(first.address, 'health', '--wait', '60', '--brokers', '2')
    assert 'replication factor 2' in kraft.admin(first.address, 'topics', 'create', 'raced').stdout
    image.start_like_a_container(third, KAFKA_CREATE_TOPICS='raced:6,usual:2', KAFKA_NODE_ID='3', KAFKA_PROCESS_ROLES='broker', CLUSTER_ID=cluster.cluster_id,
                                 KAFKA_LOG_DIRS=third.data, KAFKA_LISTENERS=f'PLAINTEXT://{third.address}',
                                 KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=first.bootstrap)
    assert shapes(third) == {'raced': (6, None), 'usual': (2, None)}
    assert {len(one['replicas']) for one in described(third.address)['usual']['partitions']} == {3}


def test_a_wait_for_more_brokers_ends_unhealthy(cluster):
    node = cluster.add(1)
    env = image.launch(node, KAFKA_CREATE_TOPICS='usual,single:1:1', KAFKA_DEFAULT_REPLICATION_FACTOR='3', START_TIMEOUT='0', **image.variables(node, 'KAFKA_'))
    unhealthy_because('usual is not created', env)
    assert list(described(node.address)) == ['single']
