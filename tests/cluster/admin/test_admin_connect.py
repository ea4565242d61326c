# SPDX-License-Identifier: Apache-2.0
"""How kraft-admin finds a cluster: addresses, client properties, profiles and waiting."""
import json
import os
import re
import socket
import subprocess

import pytest

import certificates
import kraft
import sasl
import tls_node

PASSWORD = 'a\\n "b" ;\\'


@pytest.fixture(scope='module')
def node():
    """Has the listeners PLAINTEXT, SASL (SASL_SSL) and MUTUAL (SSL with client certificates)."""
    with kraft.Cluster() as cluster:
        authority = certificates.Authority(cluster.root)
        settings = {**sasl.listener_settings('SASL', sasl.MECHANISMS[:3]), **authority.issue('node').properties(),
                    'listener.name.mutual.ssl.client.auth': 'required'}
        node = sasl.single(cluster, settings, SASL='SASL_SSL', MUTUAL='SSL').start()
        node.authority = authority
        yield node


@pytest.fixture
def closed():
    """An address that refuses connections."""
    with socket.socket() as s:
        s.bind((kraft.HOST, 0))
        yield f'{kraft.HOST}:{s.getsockname()[1]}'


@pytest.fixture
def run(tmp_path):
    """Runs kraft-admin with an empty home directory and only the given variables."""
    def run(*args, status=0, **variables):
        env = {key: value for key, value in os.environ.items() if not key.startswith(('KRAFT_', 'XDG_'))}
        done = subprocess.run([kraft.tool('kraft-admin'), *args], capture_output=True, text=True, timeout=20,
                              env={**env, 'HOME': str(tmp_path), **variables})
        assert done.returncode == status, done.stderr
        return done
    return run


def profile(home, file, properties):
    (home / '.config/kraft').mkdir(parents=True, exist_ok=True)
    return tls_node.write_properties(home / '.config/kraft' / file, properties)


def secured(node, listener, **keys):
    return {'metadata.broker.list': f'{kraft.HOST}:{node.ports[listener]}', 'ssl.ca.location': node.authority.cert,
            **{key.replace('_', '.'): value for key, value in keys.items()}}


def test_localhost_and_9092_are_the_defaults(cluster):
    """The node and the commands share a network namespace of their own."""
    if subprocess.run(['unshare', '-rn', 'ip', 'link'], capture_output=True).returncode != 0:
        pytest.skip('needs unshare and iproute2')
    node = cluster.add(1, port=9092)
    node.format(cluster.cluster_id, '--standalone')
    script = '''set -e; ip link set lo up; "$1" "$2" 2>"$3" & trap "kill $!; wait" EXIT
                "$0" cluster --retry-connect 20s; "$0" cluster -b 127.0.0.1; "$0" cluster -b PLAINTEXT://localhost'''
    done = subprocess.run(['unshare', '-rn', 'sh', '-c', script, kraft.tool('kraft-admin'), node.program, node.config, node.log_path],
                          capture_output=True, text=True, timeout=60, env={'PATH': os.environ['PATH'], 'HOME': cluster.root})
    assert done.stdout.count(cluster.cluster_id) == 3, done.stderr


@pytest.mark.parametrize('address', ['', '9092', 'host:', ':9092'])
def test_a_bad_address_is_not_replaced_by_the_default(run, address):
    run('cluster', '-b', address, status=2)


def test_a_silent_address_does_not_hold_up_the_next(node, run):
    with socket.create_server((kraft.HOST, 0)) as silent:
        address = f'{kraft.HOST}:{silent.getsockname()[1]}'
        run('topics', 'list', '-b', f'{address},{node.address}', '--timeout', '1h')
        assert 'no answer in time' in run('topics', 'list', '-b', address, '--timeout', '1', status=3).stderr


def test_retry_connect_waits_for_a_cluster_that_is_starting(cluster, background, run, closed):
    node = cluster.add(1)
    node.format(cluster.cluster_id, '--standalone')
    creating = background(kraft.tool('kraft-admin'), 'topic', 'create', 'early', '-b', node.address, '--retry-connect', '1m')
    assert 'nobody listens' in run('cluster', '-b', closed, '--retry-connect', '1', status=3).stderr
    node.start()
    assert creating.wait(30) == 0


@pytest.mark.parametrize('mechanism', sasl.MECHANISMS[:3])
def test_a_librdkafka_file_names_the_cluster_and_the_login(node, run, tmp_path, mechanism):
    keys = secured(node, 'SASL', security_protocol='sasl_ssl', sasl_mechanisms=mechanism, sasl_username='alice')
    run('cluster', '-F', tls_node.write_properties(tmp_path / 'good', {**keys, 'sasl.password': sasl.PASSWORDS['alice']}))
    refused = run('cluster', '-F', tls_node.write_properties(tmp_path / 'bad', {**keys, 'sasl.password': 'wrong'}), status=1)
    assert 'Authentication failed' in refused.stderr


def test_a_librdkafka_password_is_taken_literally(node, run, tmp_path):
    kraft.admin(node.address, 'user', 'set', 'odd', input=PASSWORD + '\n')
    file = tls_node.write_properties(tmp_path / 'odd', secured(node, 'SASL', sasl_password=PASSWORD, sasl_username='odd',
                                                               security_protocol='SASL_SSL', sasl_mechanism='SCRAM-SHA-512'))
    kraft.wait_for('login', lambda: kraft.admin(f'{kraft.HOST}:{node.ports["SASL"]}', 'cluster', '-F', file, check=False).returncode == 0)


def test_a_librdkafka_file_is_utf8_and_blanks_do_not_count(node, run, tmp_path):
    kraft.admin(node.address, 'user', 'set', 'umlaut', input='gr\u00fcn\u20ac\n', encoding='utf-8')
    authority = tmp_path / 'z\u00e4\\.pem'
    authority.symlink_to(node.authority.cert)
    keys = secured(node, 'SASL', sasl_password='gr\u00fcn\u20ac', sasl_username='umlaut', security_protocol='SASL_SSL',
                   sasl_mechanisms='SCRAM-SHA-512', ssl_ca_location=authority)
    (tmp_path / 'file').write_text(''.join(f'{key} = {value} \t\r\n' for key, value in keys.items()), 'utf-8-sig')
    kraft.wait_for('login', lambda: kraft.admin(keys['metadata.broker.list'], 'cluster', '-F', tmp_path / 'file', check=False).returncode == 0)


def test_a_password_in_a_file_of_its_own_may_end_with_a_line_break(node, run, tmp_path):
    (tmp_path / 'password').write_text(sasl.PASSWORDS['alice'] + '\r\n', 'utf-16')
    keys = secured(node, 'SASL', security_protocol='sasl_ssl', sasl_mechanisms='PLAIN', sasl_username='alice', config_providers='dir',
                   sasl_password=f'${{dir:{tmp_path}:password}}')
    run('cluster', '-F', tls_node.write_properties(tmp_path / 'file', keys))
    (tmp_path / 'password').write_text(sasl.PASSWORDS['alice'] + ' \n')
    assert 'includes the space' in run('cluster', '-F', tmp_path / 'file', status=1).stderr


def test_a_value_that_could_be_read_in_two_ways_is_refused(node, run, tmp_path):
    def cluster(line, status, encoding='utf-8'):
        (tmp_path / 'file').write_bytes(f'metadata.broker.list={node.address}\r{line}\r'.encode(encoding))
        return run('cluster', '-F', tmp_path / 'file', status=status).stderr
    for value in 'hid\\den', 'hidd\u00e9n', 'hidden\\', 'hid\\user':
        said = cluster(f'ssl.key.password={value}', 2)
        assert 'line 2: Java and librdkafka read the value of ssl.key.password differently' in said and 'hid' not in said
    assert 'line 2: the value of sasl.password is not UTF-8' in cluster('sasl.password=hidd\u00e9n', 2, 'latin-1')
    cluster('client.id=z\u00fcrich\rsasl.kerberos.kinit.cmd=a\\b', 0)
    cluster('client.id=a\\u005cb\\u00e9\r# caf\u00e9 = a\\b', 0, 'latin-1')
    cluster('client.id=a\\\\b\rssl.truststore.type=PEM', 0)


def test_a_librdkafka_file_names_a_client_certificate(node, run, tmp_path):
    alice = node.authority.issue('alice')
    keys = secured(node, 'MUTUAL', security_protocol='ssl', ssl_key_location=alice.key, ssl_certificate_location=alice.cert)
    run('cluster', '-F', tls_node.write_properties(tmp_path / 'good', keys))
    missing = tls_node.write_properties(tmp_path / 'bad', {**keys, 'ssl.key.location': tmp_path / 'none'})
    assert 'ssl.key.location' in run('cluster', '-F', missing, status=2).stderr


def test_which_setting_names_the_cluster(node, run, tmp_path, closed):
    good = profile(tmp_path, 'good.conf', {'bootstrap.servers': node.address})
    dead = profile(tmp_path, 'dead.properties', {'bootstrap.servers': closed})
    run('--profile', 'good', 'cluster', KRAFT_BOOTSTRAP_SERVER=closed, KRAFT_COMMAND_CONFIG=dead, KRAFT_PROFILE='dead')
    run('cluster', KRAFT_BOOTSTRAP_SERVER=closed, KRAFT_PROFILE='good')
    run('cluster', '-P', 'dead', status=3)
    run('cluster', '-P', 'dead', '-b', node.address)
    run('cluster', '-F', good, KRAFT_PROFILE='dead')
    run('cluster', '-F', dead, KRAFT_BOOTSTRAP_SERVER=node.address)
    run('cluster', '-P', 'good', '-F', good, status=2)
    assert 'no profile other' in run('cluster', '-P', 'other', status=2).stderr
    profile(tmp_path, 'empty.conf', {})
    assert 'bootstrap.servers' in run('cluster', '-P', 'empty', KRAFT_BOOTSTRAP_SERVER=node.address, status=2).stderr


def test_the_default_profile_applies_only_if_nothing_else_names_a_cluster(node, run, tmp_path):
    profile(tmp_path, 'default.conf', secured(node, 'SASL', security_protocol='SASL_SSL', sasl_mechanism='PLAIN',
                                              sasl_username='alice', sasl_password=sasl.PASSWORDS['alice']))
    profile(tmp_path, 'notes.txt', {})
    listed = run('profiles', 'list', '-o', 'json').stdout
    assert [(p['profile'], p['current']) for p in json.loads(listed)] == [('default', True)] and 'secret' not in listed
    assert str(node.ports['SASL']) in run('cluster').stdout
    assert str(node.port) in run('cluster', '-b', node.address).stdout


def test_letters_are_unique_and_operands_name_options(run):
    for name in re.findall(r'^  ([a-z][a-z-]*(?: [a-z-]+)?)(?:  |$)', run('--help').stdout, re.M):
        page = run(*name.split(), '--help').stdout
        letters = re.findall(r'^  -(\w), ', page, re.M)
        assert len(letters) == len(set(letters)), name
        for operand in re.findall(r'[A-Z-]+', page.split('[OPTION]...')[1].split('\n')[0]) if 'An operand' in page else []:
            assert f'--{operand.lower()} ' in page, name
