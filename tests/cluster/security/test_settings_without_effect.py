# SPDX-License-Identifier: Apache-2.0
"""Client properties and JAAS settings are read, harmless or named, in kraft-admin and in a node."""
import os
import pathlib
import subprocess

import pytest

import kraft
import sasl

PLAIN = sasl.jaas('PLAIN', username='alice', password='alice-secret')
USERS = sasl.jaas('PLAIN', user_alice='alice-secret')
LOGIN = ['security.protocol=SASL_PLAINTEXT', 'sasl.mechanism=PLAIN']
ENTRY = f'sasl.jaas.config={PLAIN}'


@pytest.fixture(scope='module')
def node():
    with kraft.Cluster() as cluster:
        jaas = pathlib.Path(cluster.root) / 'jaas'
        jaas.write_text(f'KafkaServer {{ {USERS[:-1]} usr_bob="bob-secret"; }};')
        yield sasl.single(cluster, {'sasl.enabled.mechanisms': 'PLAIN', 'kraft.sasl.jaas.file': jaas}, SASL='SASL_PLAINTEXT').start()


def warnings_of_tool(node, folder, lines, *command, **variables):
    (folder / 'client').write_text('\n'.join(lines))
    address = f'{kraft.HOST}:{node.ports["SASL"]}' if LOGIN[0] in lines else node.address
    said = kraft.admin(address, *(command or ('topics', 'list')), '-F', folder / 'client', env={**os.environ, **variables}, input='').stderr
    assert '-secret' not in said
    return [line for line in said.splitlines() if 'warning' in line]


def warnings_of_node(node, folder, jaas, *settings):
    (folder / 'jaas').write_text(jaas)
    overrides = (f'--override={setting}' for setting in (f'kraft.sasl.jaas.file={folder}/jaas', *settings))
    done = subprocess.run([node.program, node.config, '--check-config', *overrides], capture_output=True, text=True, timeout=60, check=True)
    assert '-secret' not in done.stdout + done.stderr
    return [line for line in done.stdout.splitlines() if 'JAAS' in line]


@pytest.mark.parametrize(('lines', 'words'), [
    (['securty.protocol=SSL'], 'securty.protocol has no effect; did you mean security.protocol?'),
    (['kraft.sasl.jaas.fil=x'], 'did you mean kraft.sasl.jaas.file?'),
    (['ssl.keystore.locaton=x'], 'did you mean ssl.keystore.location?'),
    (['sasl.kerberos.principle=app'], 'did you mean sasl.kerberos.principal?'),
    (['sasl.kerberos.kinit.cmd=kinit app'], 'sasl.kerberos.kinit.cmd has no effect'),
    (['client.id=${env:a-secret}'], 'client.id has an unresolved reference'),
    ([*LOGIN, f'{ENTRY[:-1]} password="alice-secret" debug=a debug=b;'], 'the JAAS option debug in sasl.jaas.config is repeated'),
    (['bootstrap.controllers=a:1'], 'bootstrap.controllers has no effect'),
    (['a\\u001b\\nb=x'], '"a\\x1b\\x0ab" has no effect'),
    ([ENTRY], 'sasl.jaas.config has no effect unless security.protocol is SASL_SSL'),
    (['ssl.truststore.location=x'], 'has no effect unless security.protocol is SSL'),
    ([*LOGIN, ENTRY, 'sasl.kerberos.principal=app'], 'sasl.kerberos.principal has no effect with this sasl.mechanism'),
    ([*LOGIN, ENTRY, 'sasl.username=bob'], 'sasl.username has no effect beside sasl.jaas.config'),
    ([*LOGIN, ENTRY, 'sasl.mechanisms=GSSAPI'], 'sasl.mechanisms has no effect beside sasl.mechanism'),
    ([*LOGIN, f'{ENTRY[:-1]} tokenauth=true;'], 'the JAAS option tokenauth in sasl.jaas.config has no effect')])
def test_the_tool_names_a_property(node, tmp_path, lines, words):
    warning, = warnings_of_tool(node, tmp_path, lines)
    assert words in warning


def test_an_application_s_file_is_harmless_and_no_key_is_named_twice(node, tmp_path):
    usual = [*LOGIN, ENTRY, 'client.dns.lookup=use_all_dns_ips', 'session.timeout.ms=45000', 'acks=all', 'group.id=g', 'key.serializer=a.B',
             'sasl.kerberos.service.name=kafka', 'schema.registry.url=http://registry.invalid', 'basic.auth.user.info=a:b']
    assert warnings_of_tool(node, tmp_path, usual) == []
    kraft.admin(node.address, 'topics', 'create', 'events')
    assert len(warnings_of_tool(node, tmp_path, ['akcs=1', 'transactional.id=t'], 'produce', 'events')) == 2
    warning, = warnings_of_tool(node, tmp_path, ['akcs=1'], 'profiles', 'create', 'new', XDG_CONFIG_HOME=str(tmp_path))
    assert 'akcs has no effect' in warning


def test_the_tool_takes_any_mechanism_from_the_file_of_kafka_opts(node, tmp_path):
    (tmp_path / 'jaas').write_text(f'KafkaServer {{ {USERS} }}; Client {{ a.B required; }}; KafkaClient {{ {PLAIN} }};')
    option = f'-Djava.security.auth.login.config=={tmp_path}/jaas'
    assert warnings_of_tool(node, tmp_path, LOGIN, KAFKA_OPTS=option) == []
    assert warnings_of_tool(node, tmp_path, [], KAFKA_OPTS=option) == []


def test_a_node_logs_an_option_once(node):
    assert pathlib.Path(node.log_path).read_text().count('the JAAS option usr_bob') == 1


@pytest.mark.parametrize(('more', 'words'), [
    (f'{USERS[:-1]} pasword="x-secret";', 'did you mean password?'),
    (sasl.jaas('PLAIN', user_alice='other-secret'), 'the second JAAS option user_alice'),
    (sasl.jaas('PLAIN', user_bob='a-secret')[:-1] + ' user_bob="b-secret";', 'is repeated, and only its last value'),
    ('com.example.LdapLoginModule required;', 'the entry LdapLoginModule in the section KafkaServer'),
    (sasl.jaas('SCRAM'), 'the entry ScramLoginModule in the section KafkaServer'),
    (f'}}; external.KafkaServer {{ {USERS}', 'section external.KafkaServer'),
    (f'}}; KafkaSever {{ {USERS}', 'a node reads the sections KafkaServer')])
def test_a_node_names_what_it_skips_in_a_file(node, tmp_path, more, words):
    warning, = warnings_of_node(node, tmp_path, f'KafkaServer {{ {USERS} {more} }};')
    assert words in warning


def test_a_node_names_a_file_that_no_listener_uses(node, tmp_path):
    file = f'KafkaServer {{ {USERS} }}; KafkaClient {{ {PLAIN} }}; Client {{ org.apache.zookeeper.server.auth.DigestLoginModule required; }};'
    assert warnings_of_node(node, tmp_path, file) == []
    for setting in ('listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL:PLAINTEXT',
                    f'listener.name.sasl.plain.sasl.jaas.config={USERS}'):
        warning, = warnings_of_node(node, tmp_path, file, setting)
        assert 'no SASL listener of this node takes its settings from it' in warning


def test_scram_has_no_users_in_its_entry(node, tmp_path):
    entry = 'listener.name.sasl.scram-sha-256.sasl.jaas.config=' + sasl.jaas('SCRAM', user_bob='bob-secret')
    warning, = warnings_of_node(node, tmp_path, '', 'sasl.enabled.mechanisms=SCRAM-SHA-256', entry)
    assert 'the JAAS option user_bob in listener.name.sasl.scram-sha-256.sasl.jaas.config has no effect' in warning


def test_an_entry_that_only_another_mechanism_reads_has_no_users(node, tmp_path):
    file = f'KafkaServer {{ {USERS} }};'
    warning, = warnings_of_node(node, tmp_path, file, 'sasl.enabled.mechanisms=SCRAM-SHA-256')
    assert 'the JAAS option user_alice in the section KafkaServer' in warning
    assert warnings_of_node(node, tmp_path, file, 'sasl.enabled.mechanisms=SCRAM-SHA-256,PLAIN,SCRAM-SHA-512') == []


def test_a_flag_of_jaas_is_true_or_false(node, tmp_path):
    warning, = warnings_of_node(node, tmp_path, f'KafkaServer {{ {sasl.jaas("SCRAM", tokenauth="yes")} }};', 'sasl.enabled.mechanisms=SCRAM-SHA-256')
    assert 'tokenauth' in warning and 'neither true nor false' in warning


def test_a_provider_serves_the_login_keys_of_librdkafka(node, tmp_path):
    lines = [*LOGIN, 'config.providers=env', 'sasl.username=alice', 'sasl.password=${env:PW}']
    assert warnings_of_tool(node, tmp_path, lines, PW='alice-secret') == []
