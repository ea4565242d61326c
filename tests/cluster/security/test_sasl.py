# SPDX-License-Identifier: Apache-2.0
"""SASL on one node: logins, sessions, limits before a login, SCRAM users, and settings that are refused."""
import json
import pathlib
import struct
import subprocess
import time

import pytest

import kraft
import messages
import sasl
import wire

WITH_PASSWORD = sasl.MECHANISMS[:3]
DELAY_MS, SESSION_MS = 50, 1500


@pytest.fixture(scope='module')
def node():
    settings = {**sasl.listener_settings('SASL', WITH_PASSWORD), **sasl.listener_settings('SHORT', WITH_PASSWORD),
                'listener.name.short.plain.connections.max.reauth.ms': SESSION_MS, 'listener.name.short.connections.max.reauth.ms': 600000,
                'connection.failed.authentication.delay.ms': DELAY_MS}
    with kraft.Cluster() as cluster:
        node = sasl.single(cluster, settings, SASL='SASL_PLAINTEXT', SHORT='SASL_PLAINTEXT').start()
        yield node
        node.stop()
        assert '-secret' not in pathlib.Path(node.log_path).read_text()


@pytest.fixture
def client(node):
    with sasl.Client(node.ports['SASL']) as client:
        yield client


def admin(node, config, *args, listener='SASL', **options):
    return kraft.admin(f'{kraft.HOST}:{node.ports[listener]}', *args, '--command-config', config, **options)


@pytest.mark.parametrize('mechanism', WITH_PASSWORD)
def test_login(client, mechanism):
    assert (client.login(mechanism), client.lifetime) == (wire.NONE, 0)
    assert client.handshake(mechanism) == sasl.ILLEGAL_STATE
    assert client.is_served()


@pytest.mark.parametrize('mechanism', WITH_PASSWORD)
def test_wrong_password_and_unknown_user_get_the_same_delayed_error(node, mechanism):
    texts = set()
    for user, password in (('alice', 'node-secret'), ('mistyped-secret', 'alice-secret')):
        with sasl.Client(node.ports['SASL']) as client:
            start = time.monotonic()
            assert client.login(mechanism, user, password) == sasl.FAILED
            assert time.monotonic() - start > DELAY_MS / 2000
            assert client.frame() is None
            texts.add(client.text)
    assert len(texts) == 1


def test_a_request_behind_a_failed_login_is_not_served(client):
    client.handshake('PLAIN')
    frames = [(sasl.AUTHENTICATE, wire.data(b'\0alice\0wrong')), (sasl.AUTHENTICATE, wire.data(b'\0alice\0alice-secret')), (wire.METADATA, wire.array([]))]
    client.socket.sendall(b''.join(wire.data(struct.pack('>hhih', api, 1, 0, 0) + body) for api, body in frames))
    assert client.receive().i16() == sasl.FAILED
    assert client.frame() is None


def test_no_api_is_served_before_the_login(node):
    for key, low, _ in kraft.api_versions(node.ports['SASL']):
        if key not in (wire.API_VERSIONS, sasl.HANDSHAKE):
            with sasl.Client(node.ports['SASL']) as client:
                client.send(key, low, bytes(64))
                assert client.frame() is None, key


def test_a_request_cannot_interrupt_the_exchange(client):
    client.handshake('SCRAM-SHA-256')
    assert client.authenticate(b'n,,n=alice,r=nonce')
    r = client.call(wire.METADATA, 0, wire.array([wire.string('events')]))
    assert (r.i32(), r.i32(), r.i16(), r.string()) == (0, 1, sasl.ILLEGAL_STATE, 'events')
    assert client.frame() is None


def test_mechanism_that_is_not_enabled(client):
    r = client.call(sasl.HANDSHAKE, 1, wire.string('OAUTHBEARER'))
    assert (r.i16(), tuple(r.array(r.string)), client.frame()) == (sasl.UNSUPPORTED_MECHANISM, WITH_PASSWORD, None)


def test_bare_messages_follow_handshake_v0(client):
    client.handshake('SCRAM-SHA-512', version=0)
    client.socket.sendall(wire.data(first := b'n,,n=alice,r=nonce'))
    final, signature = sasl.scram_final('SCRAM-SHA-512', 'alice-secret', first, client.frame())
    client.socket.sendall(wire.data(final))
    assert client.frame() == signature
    assert client.is_served()


def test_a_scram_proof_cannot_be_replayed(node, client):
    with sasl.Client(node.ports['SASL']) as other:
        other.handshake('SCRAM-SHA-256')
        final, _ = sasl.scram_final('SCRAM-SHA-256', 'alice-secret', first := b'n,,n=alice,r=nonce', other.authenticate(first))
    client.handshake('SCRAM-SHA-256')
    client.authenticate(first)
    client.authenticate(final)
    assert client.error == sasl.FAILED


def test_setting_the_same_password_does_not_fail_a_login_in_progress(node, client):
    first = b'n,,n=alice,r=nonce'

    def challenge(connection):
        connection.handshake('SCRAM-SHA-256')
        return connection.authenticate(first)

    def salt():
        with sasl.Client(node.ports['SASL']) as other:
            return challenge(other).split(b',')[1]
    old = challenge(client)
    kraft.admin(node.address, 'users', 'set', '--user', 'alice', input='alice-secret')
    kraft.wait_for('new salt', lambda: salt() not in old)
    final, signature = sasl.scram_final('SCRAM-SHA-256', 'alice-secret', first, old)
    assert client.authenticate(final) == signature


def test_large_frames_need_a_login(node, client):
    with sasl.Client(node.ports['SASL']) as stranger:
        stranger.socket.sendall(struct.pack('>i', 20000))
        assert stranger.frame() is None
    client.login('PLAIN')
    assert client.produce('absent', bytes(600000))[0] != wire.NONE
    assert client.is_served()


def test_a_login_has_a_deadline(cluster):
    node = sasl.single(cluster, {**sasl.listener_settings('SASL', ['PLAIN']), 'kraft.sasl.login.timeout.ms': 1500}, SASL='SASL_PLAINTEXT').start()
    with sasl.Client(node.ports['SASL']) as user:
        user.login('PLAIN')
        with sasl.Client(node.ports['SASL']) as silent:
            assert silent.frame() is None
        assert user.is_served()


def test_a_session_ends_unless_it_is_renewed(node):
    with sasl.Client(node.ports['SHORT']) as renewing, sasl.Client(node.ports['SHORT']) as forgetful:
        for client in (renewing, forgetful):
            assert (client.login('PLAIN'), client.lifetime) == (wire.NONE, SESSION_MS)
        kraft.wait_for('end of the session', lambda: not forgetful.is_served(), step=0.1)
        assert renewing.login('PLAIN') == wire.NONE
        assert renewing.is_served()


@pytest.mark.parametrize('second', [('SCRAM-SHA-256', 'node'), ('PLAIN', 'alice')])
def test_reauthentication_keeps_user_and_mechanism(node, second):
    with sasl.Client(node.ports['SHORT']) as client:
        assert client.login('SCRAM-SHA-256') == wire.NONE
        assert (client.login(*second), client.frame()) == (sasl.FAILED, None)


@pytest.mark.parametrize('mechanism', WITH_PASSWORD)
def test_stock_client_and_kraft_admin(node, tmp_path, mechanism):
    settings = ['security.protocol=SASL_PLAINTEXT', f'sasl.mechanism={mechanism}', 'sasl.username=alice', 'sasl.password=alice-secret']
    subprocess.run(['kcat', '-L', '-m30', '-b', f'{kraft.HOST}:{node.ports["SASL"]}', *(f'-X{s}' for s in settings)], check=True, capture_output=True)
    admin(node, sasl.client_file(tmp_path / 'client', mechanism), 'topics', 'list')
    done = admin(node, sasl.client_file(tmp_path / 'client', mechanism, password='wrong'), 'topics', 'list', check=False)
    assert done.returncode == 1 and 'Authentication failed' in done.stderr


def test_kraft_admin_explains_a_mismatch(node, tmp_path):
    assert '--command-config' in kraft.admin(f'{kraft.HOST}:{node.ports["SASL"]}', 'topics', 'list', check=False).stderr
    config = sasl.client_file(tmp_path / 'client', 'PLAIN')
    assert 'does not expect a SASL login' in admin(node, config, 'topics', 'list', listener='PLAINTEXT', check=False).stderr


def test_passwords_are_not_described(node):
    described = kraft.admin(node.address, 'configs', 'describe', '--broker', '1', '--all').stdout
    assert 'sasl.jaas.config' in described and '-secret' not in described


def test_users_are_created_changed_and_deleted(node):
    def users(*args, **options):
        return kraft.admin(node.address, 'users', *args, '--user', 'bob', **options)

    def accepted(password):
        return [sasl.accepts(node.ports['SASL'], mechanism, 'bob', password) for mechanism in WITH_PASSWORD[1:]]

    users('set', input='first-secret\n')
    kraft.wait_for('new user', lambda: accepted('first-secret') == [True, True])
    users('set', '--mechanism', 'SCRAM-SHA-512', '--iterations', '5000', input='zweites-ß-secret')
    kraft.wait_for('new password', lambda: accepted('first-secret') == [True, False])
    node.stop()
    node.start()
    assert accepted('zweites-ß-secret') == [False, True]
    assert [row['iterations'] for row in json.loads(users('list', '--output', 'json').stdout)] == [4096, 5000]
    assert [row['user'] for row in json.loads(kraft.admin(node.address, 'users', 'list', '--output', 'json').stdout)][::2] == ['alice', 'bob', 'node']
    users('delete')
    kraft.wait_for('deletion', lambda: 'RESOURCE_NOT_FOUND' in users('list', check=False).stderr)
    assert accepted('first-secret') == [False, False]
    assert users('delete', check=False).returncode == 1
    assert users('set', input='', check=False).returncode == 2


def test_bad_credentials_are_refused_one_by_one(node):
    good = {'mechanism': 1, 'iterations': 4096, 'salt': 'AAAA', 'saltedPassword': 'A' * 43 + '='}
    cases = {'': ({}, 93), 'few': ({'iterations': 4095}, 93), 'many': ({'iterations': 16385}, 93), 'long': ({'saltedPassword': 'A' * 200}, 93),
             'unknown': ({'mechanism': 3}, 33), 'alice': ({}, 92)}
    request = {'deletions': [{'name': 'alice', 'mechanism': 2}], 'upsertions': [{**good, 'name': name, **change} for name, (change, _) in cases.items()]}
    connection = messages.Connection(node.port)
    results = connection.call('AlterUserScramCredentials', 0, request)['results']
    assert {r['user']: r['errorCode'] for r in results} == {name: code for name, (_, code) in cases.items()}
    twice = [('', {}), ('', {}), ('first', {'mechanism': 3}), ('first', {}), ('second', {}), ('second', {'mechanism': 3})]
    request = {'deletions': [], 'upsertions': [{**good, 'name': name, **change} for name, change in twice]}
    results = connection.call('AlterUserScramCredentials', 0, request)['results']
    assert {r['user']: r['errorCode'] for r in results} == {'': 93, 'first': 33, 'second': 92}  # a user's first error stands
    results = connection.call('DescribeUserScramCredentials', 0, {'users': [{'name': 'first'}, {'name': 'second'}]})['results']
    assert [r['errorCode'] for r in results] == [91, 91]
    results = connection.call('DescribeUserScramCredentials', 0, {'users': [{'name': name} for name in ('node', 'few', 'alice', 'node')]})['results']
    assert [(r['user'], r['errorCode'], len(r['credentialInfos'])) for r in results] == [('alice', 0, 2), ('few', 91, 0), ('node', 92, 0)]
    connection.close()


def test_jaas_file(cluster, tmp_path):
    (tmp_path / 'jaas').write_text(f'KafkaServer {{\n{sasl.jaas("SCRAM")}\n{sasl.jaas("PLAIN", user_alice="general")}\n}};\n'
                                   f'two.KafkaServer {{ {sasl.jaas("PLAIN", user_alice="special")} }};')
    node = sasl.single(cluster, {'sasl.enabled.mechanisms': 'PLAIN'}, ONE='SASL_PLAINTEXT', TWO='SASL_PLAINTEXT')
    node.env['KAFKA_OPTS'] = f'-Da=b -Djava.security.auth.login.config={tmp_path}/jaas -Dc=d'
    node.start()
    assert [sasl.accepts(node.ports[name], 'PLAIN', 'alice', p) for name in ('ONE', 'TWO') for p in ('general', 'special')] == [True, False, False, True]


ENABLED, PLAIN_JAAS = 'sasl.enabled.mechanisms', 'listener.name.sasl.plain.sasl.jaas.config'
KEY_SET = {ENABLED: 'OAUTHBEARER', 'sasl.oauthbearer.jwks.endpoint.url': 'file:/dev/null'}
REFUSED = [
    ({}, 'set sasl.enabled.mechanisms'),
    ({ENABLED: 'SCRAM-SHA-256,GSSAPI'}, 'Kerberos'),
    ({ENABLED: 'PLAIN'}, f'set {PLAIN_JAAS}'),
    ({ENABLED: 'PLAIN', PLAIN_JAAS: 'Module required user_a=1-secret;'}, 'column 24'),
    ({ENABLED: 'PLAIN', PLAIN_JAAS: 'com.example.Ldap required;'}, 'com.example.Ldap'),
    ({ENABLED: 'PLAIN', 'listener.name.sasl.plain.sasl.server.callback.handler.class': 'com.example.Handler'}, 'cannot load Java classes'),
    ({ENABLED: 'NTLM'}, 'does not support the SASL mechanism NTLM'),
    ({ENABLED: 'SCRAM-SHA-256', 'inter.broker.listener.name': 'SASL'}, 'set sasl.mechanism.inter.broker.protocol'),
    ({ENABLED: 'SCRAM-SHA-256', 'inter.broker.listener.name': 'SASL', 'sasl.mechanism.inter.broker.protocol': 'SCRAM-SHA-256'}, 'username='),
    ({ENABLED: 'OAUTHBEARER'}, 'allow.unsecured'),
    (KEY_SET, 'expected.audience'),
    ({**KEY_SET, 'sasl.oauthbearer.expected.audience': 'a', 'sasl.oauthbearer.allow.unverified.issuer': 'true'}, 'not a JSON Web Key Set'),
]


@pytest.mark.parametrize('options, cases', [([], REFUSED), (['--check-config'], REFUSED[:-1])], ids=['start', 'check'])
def test_settings_that_cannot_work_are_refused(cluster, options, cases):
    """The check only warns about a key set in a file."""
    node = sasl.single(cluster, {}, SASL='SASL_PLAINTEXT')
    for settings, advice in cases:
        overrides = [f'--override={key}={value}' for key, value in settings.items()]
        done = subprocess.run([node.program, node.config, *options, *overrides],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=30, check=False)
        assert done.returncode > 0 and advice in done.stdout and '-secret' not in done.stdout, done.stdout


def test_the_check_accepts_working_settings(cluster):
    node = sasl.single(cluster, {ENABLED: 'SCRAM-SHA-256'}, SASL='SASL_PLAINTEXT')
    assert 'is good' in subprocess.check_output([node.program, node.config, '--check-config'], text=True)


def test_sasl_settings_do_not_matter_without_a_sasl_listener(cluster):
    node = cluster.single(extra={ENABLED: 'GSSAPI', 'sasl.login.class': 'com.example.Login', 'delegation.token.secret.key': 'x'})
    with sasl.Client(node.port) as client:
        assert client.handshake('PLAIN') == sasl.ILLEGAL_STATE and client.is_served()
