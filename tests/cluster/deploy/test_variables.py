# SPDX-License-Identifier: Apache-2.0
"""Each variable takes effect, is harmless, or is named; and what compose files add to the image's start takes effect."""
import json
import pathlib
import re
import subprocess

import pytest

import certificates
import image
import kraft
import quorum

PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="secret" user_node="secret";'
SCRAM = 'org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="secret";'
NODE = {'KAFKA_NODE_ID': '1', 'KAFKA_PROCESS_ROLES': 'broker', 'KAFKA_CONTROLLER_LISTENER_NAMES': 'CONTROLLER', 'KAFKA_LOG_DIRS': '/data',
        'KAFKA_CONTROLLER_QUORUM_VOTERS': '2@localhost:9093', 'KAFKA_LISTENERS': 'PLAINTEXT://localhost:9092'}
SERVICE_LINKS = {'KAFKA_SERVICE_HOST': '10.0.0.1', 'KAFKA_SERVICE_PORT': '9092', 'KAFKA_SERVICE_PORT_TCP_CLIENT': '9092', 'KAFKA_PORT': 'tcp://10.0.0.1:9092',
                 'KAFKA_PORT_9092_TCP': 'tcp://10.0.0.1:9092', 'KAFKA_PORT_9092_TCP_PROTO': 'tcp', 'KAFKA_PORT_9092_TCP_PORT': '9092',
                 'KAFKA_PORT_9092_TCP_ADDR': '10.0.0.1', 'KAFKA_0_EXTERNAL_PORT': 'tcp://10.0.0.2:9094', 'KRAFT_MIRROR_SERVICE_HOST': '10.0.0.3'}


def check_config(*options, **variables):
    done = subprocess.run([kraft.tool('kraft-server'), '--check-config', '/dev/null', *options], env=NODE | variables,
                          capture_output=True, text=True, timeout=30)
    return done.stdout + done.stderr


def listeners(*names):
    return {'KAFKA_LISTENERS': ','.join(f'{name}://localhost:{9100 + i}' for i, name in enumerate(names)), 'KAFKA_INTER_BROKER_LISTENER_NAME': names[0],
            'KAFKA_LISTENER_SECURITY_PROTOCOL_MAP': ','.join(f'{name}:PLAINTEXT' for name in ('CONTROLLER', 'UNUSED', *names))}


def formatting(node, *args, **variables):
    """What the start script says up to the server's start."""
    image.launch(node, '--format-only', *args, **variables)
    assert node.process.wait(60) == 0, node.log_tail()
    return node.log_tail(100)


@pytest.mark.parametrize('name,advice', [
    ('KAFKA_AUTO_CREATE_TOPICS', 'did you mean KAFKA_AUTO_CREATE_TOPICS_ENABLE?'), ('KAFKA_MAX_MESSAGE_BYTES', 'did you mean KAFKA_MESSAGE_MAX_BYTES?'),
    ('KRAFT_HTTP_TOKN', 'did you mean KRAFT_HTTP_TOKEN?'), ('KAFKA_CFG_NUM_PARTITIONS', 'unknown key'), ('KAFKA_PORT', 'unknown key'),
    ('KRAFT_DISK_REPLACED', 'unknown key'), ('KAFKA_LISTENER_NAME_EXTERNL_SSL_KEY_PASSWORD', 'no such listener'),
    ('KAFKA_LISTENER_NAME_UNUSED_SSL_KEY_PASSWORD', 'no such listener'), ('KAFKA_LISTENER_NAME_EXTERNAL_SASL_JAAS_CONFIG', 'mechanism must follow'),
    ('KAFKA_LISTENER_NAME_EXTERNAL_SCRAM_SASL_JAAS_CONFIG', 'no such listener or SASL mechanism')])
def test_a_variable_without_effect_is_named_without_its_value(name, advice):
    said = check_config(**listeners('EXTERNAL'), **{name: 'hidden'})
    assert f'(from {name})' in said and advice in said and 'hidden' not in said and 'is good' in said


def test_harmless_variables_and_those_that_a_setting_refers_to_are_not_named():
    assert check_config(**SERVICE_LINKS, KAFKA_HEAP_OPTS='-Xmx1g', KAFKA_JMX_HOSTNAME='a', KRAFT_PROFILE='a', KAFKA_CONFIG_PROVIDERS='env',
                        KAFKA_BROKER_RACK='${env:KAFKA_ZONE}', KAFKA_ZONE='a') == '/dev/null: the configuration is good\n'


@pytest.mark.parametrize('names,spelling,key', [
    (['SSL_HOST'], 'SSL_HOST_SSL_CLIENT_AUTH', 'ssl_host.ssl.client.auth'), (['SSL_HOST'], 'SSL__HOST_SSL_CLIENT_AUTH', 'ssl_host.ssl.client.auth'),
    (['A-B_C'], 'A_B_C_SSL_CLIENT_AUTH', 'a-b_c.ssl.client.auth'), (['A-B'], 'A-B_SSL_CLIENT_AUTH', 'a-b.ssl.client.auth'),
    (['IN_SSL', 'IN'], 'IN_SSL_CLIENT_AUTH', 'in.ssl.client.auth'), (['IN', 'IN_SSL'], 'IN_SSL_SSL_CLIENT_AUTH', 'in_ssl.ssl.client.auth'),
    (['A-B', 'A_B'], 'A__B_SSL_CLIENT_AUTH', 'a_b.ssl.client.auth'),
    (['A_B'], 'A_B_SCRAM_SHA_256_CONNECTIONS_MAX_REAUTH_MS', 'a_b.scram-sha-256.connections.max.reauth.ms'),
    (['A', 'A_B'], 'A_B_CONNECTIONS_MAX_REAUTH_MS', 'a_b.connections.max.reauth.ms')])
def test_a_listeners_variable_sets_its_key_in_any_spelling(names, spelling, key):
    """An invalid value shows that the key is read, and an override of exactly that key hides it."""
    variables = listeners(*names) | {f'KAFKA_LISTENER_NAME_{spelling}': 'invalid'}
    assert f'environment variable KAFKA_LISTENER_NAME_{spelling}: ' in check_config(**variables)
    valid = 'none' if key.endswith('auth') else '0'
    assert check_config(f'--override=listener.name.{key}={valid}', **variables) == '/dev/null: the configuration is good\n'


def test_the_exact_spelling_wins_and_the_other_is_named():
    said = check_config(**listeners('A_B'), KAFKA_LISTENER_NAME_A_B_SSL_CLIENT_AUTH='required', KAFKA_LISTENER_NAME_A__B_SSL_CLIENT_AUTH='none')
    assert re.findall(r'from (\w+)', said) == ['KAFKA_LISTENER_NAME_A_B_SSL_CLIENT_AUTH']


AUTHORIZER = '--override=authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer'


@pytest.mark.parametrize('setting,words', [
    ('super.users=User:a;User:b,User:c', "'User:b,User:c' is one name"), ('super.users=User:a;b', "'b' does not start with"),
    ('super.users=user:a', 'does not start with'), ('super.users=User:*', 'taken literally'),
    ('allow.everyone.if.no.acl.found=yes', 'counts as false'),
    *((f'listener.name.plaintext.{key}=1', 'set for the whole node')
      for key in ('super.users', 'max.connections.per.ip', 'socket.request.max.bytes', 'sasl.mechanism.inter.broker.protocol')),
    *((f'ssl.key.password={value}', 'ssl.key.password has an unresolved reference') for value in ('${env:hidden}', 'a${file:/hidden:k}b', '${hidden}'))])
def test_a_setting_that_does_not_do_what_it_says_is_named(setting, words):
    said = check_config(AUTHORIZER, f'--override={setting}')
    assert words in said and 'hidden' not in said and 'is good' in said


@pytest.mark.parametrize('setting', ['super.users=User:a; User:CN=b,O=c;', 'allow.everyone.if.no.acl.found=TRUE'])
def test_the_keys_of_the_authorizer_need_one(setting):
    assert 'has no effect without authorizer.class.name' in check_config(f'--override={setting}')
    assert check_config(AUTHORIZER, f'--override={setting}') == '/dev/null: the configuration is good\n'


def test_a_provider_serves_the_keys_of_a_mirror():
    mirror = '--override=kraft.mirror.east.hosts=${env:EAST}', '--override=kraft.mirror.east.security.protocol=PLAINTEXT'
    assert check_config(*mirror, KAFKA_CONFIG_PROVIDERS='env', EAST='east.invalid') == '/dev/null: the configuration is good\n'


def test_a_bootstrap_server_with_a_listeners_name_is_explained():
    assert 'write host:9093, without' in check_config(KAFKA_CONTROLLER_QUORUM_VOTERS='', KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS='CONTROLLER://host:9093')


@pytest.mark.parametrize('variable', ['KAFKA_LISTENER_NAME_SSL_HOST_SSL_CLIENT_AUTH', 'KAFKA_CFG_LISTENER_NAME_SSL_HOST_SSL_CLIENT_AUTH',
                                      'KAFKA_TLS_SSL_HOST_CLIENT_AUTH'])
def test_a_listener_with_an_underscore_demands_certificates(cluster, tmp_path, variable):
    node, authority, outside = cluster.add(1), certificates.Authority(tmp_path), f'{kraft.HOST}:{kraft.free_ports(1)[0]}'
    identity = authority.issue('node')
    (tmp_path / 'both').write_text(pathlib.Path(identity.key).read_text() + pathlib.Path(identity.cert).read_text())
    image.start_like_a_container(node, **image.variables(node, 'KAFKA_') | {
        'KAFKA_LISTENERS': f'PLAINTEXT://{node.address},CONTROLLER://{node.bootstrap},SSL_HOST://{outside}', variable: 'required',
        'KAFKA_LISTENER_SECURITY_PROTOCOL_MAP': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL_HOST:SSL',
        'KAFKA_SSL_KEYSTORE_LOCATION': str(tmp_path / 'both'), 'KAFKA_SSL_TRUSTSTORE_LOCATION': str(authority.cert)})

    def is_served(more):
        (tmp_path / 'client').write_text(f'security.protocol=SSL\nssl.truststore.location={authority.cert}\n{more}')
        return kraft.admin(outside, 'cluster', '--command-config', tmp_path / 'client', check=False).returncode == 0

    assert is_served(f'ssl.keystore.location={tmp_path}/both\n') and not is_served('')
    assert 'CLIENT_AUTH' not in node.log_tail(100)


@pytest.mark.parametrize('mechanism,jaas_file,variables', [
    ('PLAIN', f'KafkaServer {{ {PLAIN} }};', {}),
    ('PLAIN', f'KafkaClient {{ {SCRAM} }}; KafkaServer {{ {SCRAM} }}; in_side.KafkaServer {{ {PLAIN} }};', {}),
    ('PLAIN', None, {'KAFKA_LISTENER_NAME_IN_SIDE_PLAIN_SASL_JAAS_CONFIG': PLAIN}),
    ('SCRAM-SHA-256', None, {'KAFKA_LISTENER_NAME_IN__SIDE_SCRAM-SHA-256_SASL_JAAS_CONFIG': SCRAM}),
    ('SCRAM-SHA-256', None, {'KAFKA_CFG_LISTENER_NAME_IN_SIDE_SCRAM-SHA-256_SASL_JAAS_CONFIG': SCRAM})], ids=['file', 'section', 'plain', 'dashes', 'bitnami'])
def test_topics_are_created_with_the_nodes_login_wherever_it_is(cluster, tmp_path, mechanism, jaas_file, variables):
    node = cluster.add(1)
    if jaas_file:
        (tmp_path / 'jaas').write_text(jaas_file)
        variables = {'KAFKA_OPTS': f'-Djava.security.auth.login.config={tmp_path}/jaas -Xmx1g'}
    add_user = '--format-option=--add-scram=SCRAM-SHA-256=[name=node,password=secret]'
    image.start_like_a_container(node, add_user, **image.variables(node, 'KAFKA_') | variables | {
        'KAFKA_LISTENERS': f'PLAINTEXT://{node.address},CONTROLLER://{node.bootstrap},IN_SIDE://{node.host}:{kraft.free_ports(1)[0]}',
        'KAFKA_LISTENER_SECURITY_PROTOCOL_MAP': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,IN_SIDE:SASL_PLAINTEXT',
        'KAFKA_INTER_BROKER_LISTENER_NAME': 'IN_SIDE',
        'KAFKA_SASL_ENABLED_MECHANISMS': mechanism, 'KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL': mechanism, 'KAFKA_CREATE_TOPICS': 'orders:1:1'})
    kraft.wait_for('the topic', lambda: 'orders' in quorum.topics(node), step=0.1)
    assert '(from K' not in node.log_tail(100) and 'kraft-admin:' not in node.log_tail(100)


def test_variables_that_the_scripts_do_not_act_on_are_named(cluster):
    node = cluster.add(1)
    unused = dict.fromkeys(['KAFKA_CLIENT_USERS', 'KAFKA_CLIENT_PASSWORDS', 'KAFKA_CONTROLLER_PASSWORD', 'KAFKA_CERTIFICATE_PASSWORD', 'KRAFT_ADOPT',
                            'KRAFT_SINGLE_NODE', 'KAFKA_KRAFT_CLUSTER_ID', 'CUSTOM_INIT_SCRIPT', 'CONFLUENT_METRICS_ENABLE'], 'hidden')
    said = formatting(node, CLUSTER_ID='abc', KRAFT_DISK_REPLACED='false', **image.variables(node, 'KAFKA_'), **unused)
    assert set(re.findall(r'(?:from|ignoring) ([A-Z_]+)', said)) == set(unused) and 'hidden' not in said


def of_last_node(text, without):
    """The variables of compose files, except those in the blocks of another role."""
    return dict(re.findall(r'^ +(K[A-Z0-9_]+): "?([^"\s]*)', re.sub(rf'(?ms)^x-({without}):.*?\n\n', '', text), re.M))


def own_containers():
    for files in ['yaml', 'tiered.yaml', 'schemas.yaml'], ['single.yaml'], ['sites.yaml'], ['secure.yaml']:
        text = ''.join(pathlib.Path(kraft.TOP, 'deploy', f'compose.{file}').read_text() for file in files)
        text = re.sub(r'\$\{\w+:-(.*?)\}', r'\1', text)
        yield pytest.param(of_last_node(text, without='controller'), id=files[0])
        if 'x-controller' in text:
            yield pytest.param(of_last_node(re.sub(r'(?ms)^  kafka-1:$.*?^volumes:', '', text), without='broker|store'), id='controller')
    protocol = 'SASL_PLAINTEXT'
    for role in 'broker', 'controller':  # as the chart sets them
        yield pytest.param({'KAFKA_PROCESS_ROLES': role, 'KAFKA_NODE_ID': '1', 'KAFKA_INTER_BROKER_LISTENER_NAME': protocol,
                            'KAFKA_LISTENER_SECURITY_PROTOCOL_MAP': f'{protocol}:{protocol},CONTROLLER:{protocol},EXTERNAL:{protocol}',
                            'KAFKA_LISTENERS': f'{protocol}://:9092,EXTERNAL://:9094' if role == 'broker' else 'CONTROLLER://:9093',
                            'KAFKA_CONTROLLER_QUORUM_VOTERS': f'{1 + (role == "broker")}@localhost:9093',
                            'KAFKA_LISTENER_NAME_EXTERNAL_SASL_ENABLED_MECHANISMS': 'SCRAM-SHA-256,SCRAM-SHA-512',
                            **{f'KAFKA_{peer}_{part}': 'kraft-node' for peer in ('INTER_BROKER', 'CONTROLLER') for part in ('USER', 'PASSWORD')}},
                           id=f'chart-{role}')


@pytest.mark.parametrize('variables', list(own_containers()))
def test_our_own_containers_have_no_variable_without_effect(cluster, tmp_path, variables):
    """kraft-format only checks the settings here, so nothing looks for the other nodes."""
    node = cluster.add(1)
    (tmp_path / 'kraft-format').write_text(f'#!/bin/sh\nkraft-server --check-config {node.config}\necho checked\n')
    (tmp_path / 'kraft-format').chmod(0o755)
    from_image = dict(re.findall(r'(K[A-Z_]+)=(\S+)', pathlib.Path(kraft.TOP, 'deploy', 'Dockerfile').read_text()))
    said = formatting(node, **from_image | variables | SERVICE_LINKS | {
        'KAFKA_LOG_DIRS': node.data, 'KRAFT_HEALTH_PROPERTIES': node.config, 'PATH': f'{tmp_path}:{image.PATH}'})
    assert 'checked' in said and not re.search('unknown key|no effect|ignoring', said), said


def with_steps(directory, **steps):
    for name, text in steps.items():
        (directory / name).write_text(text)
    image.script_path(directory, 'kafka-storage')
    return {'CONFLUENT_STEPS': str(directory), 'PATH': f'{directory}:{image.PATH}'}


@pytest.mark.slow
def test_commands_appended_to_ensure_format_a_new_volume_and_spare_an_old_one(cluster, tmp_path):
    node = cluster.add(1)
    for cluster_id in 'first', 'second':
        ensure = f"kafka-storage format -t {cluster_id} -c /etc/kafka/kafka.properties --add-scram 'SCRAM-SHA-256=[name=alice,password=secret]'\n"
        image.start_like_a_container(node, **image.variables(node, 'KAFKA_'), **with_steps(tmp_path, ensure=ensure, configure='dub ensure KAFKA_X\n'))
        assert json.loads(kraft.admin(node.address, 'cluster', '-o', 'json').stdout)['cluster_id'] == 'first'
        assert 'alice' in kraft.admin(node.address, 'users', 'list').stdout
        node.stop()
    assert 'ignoring the id that kafka-storage' in node.log_tail(500) and f'ignoring {tmp_path}/configure' in node.log_tail(500)


def test_a_failed_step_stops_the_start(cluster, tmp_path):
    node = cluster.add(1)
    assert 'ensure failed' in image.refusal(node, **image.variables(node, 'KAFKA_'), **with_steps(tmp_path, ensure='false\ntrue\n'))
    assert not pathlib.Path(node.data).exists()


def test_kafka_cluster_lists_endpoints(cluster):
    node = cluster.single()

    def rows(*options):
        return [line.split() for line in image.script(cluster.root, 'kafka-cluster.sh', 'list-endpoints', *options).splitlines()]

    assert rows('--bootstrap-controller', node.bootstrap) == rows('-C', node.bootstrap) == [
        ['ID', 'HOST', 'PORT', 'RACK', 'ENDPOINT_TYPE'], ['1', node.host, str(node.controller_port), 'null', 'controller']]
    assert rows('-b', node.address, '--include-fenced-brokers')[1:] == [['1', node.host, str(node.port), 'null', 'unfenced', 'broker']]
    assert '--id is needed' in image.script(cluster.root, 'kafka-cluster.sh', 'unregister', '-b', node.address, status=2)
