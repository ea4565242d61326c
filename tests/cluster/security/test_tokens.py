# SPDX-License-Identifier: Apache-2.0
"""Delegation tokens: who may manage them, logins with them, and the end of their connections."""
import json
import pathlib
import subprocess

import pytest

import guarded
import kraft
import sasl
import wire

DISABLED, NOT_FOUND, MISMATCH, NOT_ALLOWED, DENIED, WRONG_TYPE, INVALID = 61, 62, 63, 64, 65, 67, 42
SCRAM = 'SCRAM-SHA-256', 'SCRAM-SHA-512'
APIS = {'CreateDelegationToken': 3, 'RenewDelegationToken': 2, 'ExpireDelegationToken': 2, 'DescribeDelegationToken': 3}
SETTINGS = {**guarded.AUTHORIZER, 'super.users': 'User:ANONYMOUS', 'sasl.enabled.mechanisms': ','.join(['PLAIN', *SCRAM]),
            'listener.name.sasl.plain.sasl.jaas.config': guarded.jaas(['alice', 'bob', 'carol', 'dave']),
            'connection.failed.authentication.delay.ms': 0}


@pytest.fixture(scope='module')
def node():
    with kraft.Cluster() as cluster:
        server = sasl.single(cluster, {**SETTINGS, 'delegation.token.secret.key': 'the-key'}, SASL='SASL_PLAINTEXT')
        yield server.start()
        server.stop()


def ask(node, user, verb, **body):
    api = f'{verb}DelegationToken'
    with guarded.Connection(node.ports['SASL'], user) as connection:
        return connection.ask(api, APIS[api], body)


def users(*names):
    return [{'principalType': 'User', 'principalName': name} for name in names]


def visible(node, user, owners=None):
    return {token['tokenId']: token for token in ask(node, user, 'Describe', owners=owners)['tokens']}


def create(node, user, **body):
    token = ask(node, user, 'Create', **body)
    kraft.wait_for('the token on the broker', lambda: token['tokenId'] in visible(node, user))
    return token


def log_in(node, token, mechanism=SCRAM[0], hmac=None):
    client = guarded.Connection(node.ports['SASL'])
    client.handshake(mechanism)
    if challenge := client.authenticate(first := f'n,,n={token["tokenId"]},r=nonce,tokenauth=true'.encode()):
        client.authenticate(sasl.scram_final(mechanism, hmac or token['hmac'], first, challenge)[0])
    return client


@pytest.mark.parametrize('mechanism', SCRAM)
def test_a_token_has_its_owners_rights_but_cannot_manage_tokens(node, mechanism):
    guarded.acls(node, 'add', '--principal', 'User:alice', '--operation', 'create', '--topic', mechanism)
    token = create(node, 'alice')
    with log_in(node, token, mechanism, 'wrong') as client:
        assert client.error == sasl.FAILED
    with log_in(node, token, mechanism) as client:
        assert client.error == wire.NONE and 0 < client.lifetime <= 86400000
        assert [topic[1] for topic in client.create_topics([mechanism, 'other'])] == [wire.NONE, 29]
        assert {client.ask(api, version, {})['errorCode'] for api, version in APIS.items()} == {NOT_ALLOWED}
    assert token['hmac'] not in pathlib.Path(node.log_path).read_text()


def test_anonymous_clients_and_clusters_without_a_key_have_no_tokens(cluster):
    node = sasl.single(cluster, SETTINGS, SASL='SASL_PLAINTEXT').start()
    for port, user, error in (node.port, None, NOT_ALLOWED), (node.controller_port, None, NOT_ALLOWED), (node.ports['SASL'], 'bob', DISABLED):
        with guarded.Connection(port, user) as connection:
            assert {connection.ask(api, version, {})['errorCode'] for api, version in APIS.items()} == {error}


def test_others_need_to_be_named_or_to_have_an_acl(node):
    for_carol = {'ownerPrincipalType': 'User', 'ownerPrincipalName': 'carol'}
    assert ask(node, 'bob', 'Create', **for_carol)['errorCode'] == DENIED
    guarded.acls(node, 'add', '--principal', 'User:bob', '--operation', 'create-tokens', '--user-principal', 'User:carol')
    token = create(node, 'bob', renewers=users('alice'), **for_carol)
    name, everybody = token['tokenId'], ('alice', 'bob', 'carol', 'dave')
    assert [name in visible(node, user) for user in everybody] == [True, True, True, False]
    assert [name in visible(node, 'carol', owners) for owners in (users('alice'), users('dave'), [])] == [True, False, False]
    assert [ask(node, user, 'Renew', hmac=token['hmac'])['errorCode'] for user in everybody] == [0, MISMATCH, 0, MISMATCH]
    guarded.acls(node, 'add', '--principal', 'User:dave', '--operation', 'describe-tokens', '--user-principal', 'User:carol')
    kraft.wait_for('the ACL', lambda: name in visible(node, 'dave'))


def test_oversized_tokens_and_other_principal_types_are_refused(node):
    cases = [({'renewers': users(*['a'] * 101)}, INVALID), ({'renewers': users('a' * 5000)}, INVALID),
             ({'renewers': [{'principalType': 'Group', 'principalName': 'a'}]}, WRONG_TYPE),
             ({'ownerPrincipalType': 'Group', 'ownerPrincipalName': 'alice'}, WRONG_TYPE)]
    assert [ask(node, 'alice', 'Create', **body)['errorCode'] for body, _ in cases] == [error for _, error in cases]


@pytest.mark.parametrize('period, text', [(-1, 'invalid credentials'), (0, 'has expired')], ids=['removed', 'expired'])
def test_the_end_of_a_token_closes_its_connections(node, period, text):
    token, other = create(node, 'alice'), create(node, 'alice')
    with log_in(node, token) as client, log_in(node, other) as bystander:
        assert client.is_served()
        assert ask(node, 'alice', 'Expire', hmac=token['hmac'], expiryTimePeriodMs=period)['errorCode'] == wire.NONE
        assert client.frame() is None and bystander.is_served()
    with log_in(node, token) as client:
        assert client.error == sasl.FAILED and text in client.text


@pytest.mark.parametrize('options', [[], ['--group', 'readers']], ids=['alone', 'in a group'])
def test_a_consumer_ends_with_its_token(node, tmp_path, options):
    topic = f'followed-{len(options)}'
    guarded.acls(node, 'add', '--principal', 'User:carol', '--operation', 'read', '--topic', topic, '--group', 'readers')
    kraft.admin(node.address, 'topics', 'create', topic)
    with wire.Client(node.port) as client:
        kraft.wait_for('a leader', lambda: client.produce(topic, wire.batch([b'first']))[0] == wire.NONE)
    token = create(node, 'carol')
    as_token = sasl.client_file(tmp_path / 'token', SCRAM[1], extra={
        'sasl.jaas.config': sasl.login_entry(SCRAM[1], token['tokenId'], token['hmac'], tokenauth='true')})
    command = [kraft.tool('kraft-admin'), 'consume', topic, '--from-beginning', *options, '-F', as_token, '-b', f'{kraft.HOST}:{node.ports["SASL"]}']
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as consumer:
        try:
            assert consumer.stdout.readline() == 'first\n'
            ask(node, 'carol', 'Expire', hmac=token['hmac'], expiryTimePeriodMs=-1)
            assert 'invalid credentials' in consumer.communicate(timeout=25)[1] and consumer.returncode != 0
        finally:
            consumer.kill()


def test_tokens_survive_a_restart_until_the_controller_sweeps_them(cluster):
    settings = {**SETTINGS, 'delegation.token.secret.key': 'key', 'delegation.token.expiry.check.interval.ms': 1}
    node = sasl.single(cluster, settings, SASL='SASL_PLAINTEXT').start()
    kept, brief = create(node, 'alice'), ask(node, 'alice', 'Create', maxLifetimeMs=1)
    kraft.wait_for('the sweep', lambda: ask(node, 'alice', 'Renew', hmac=brief['hmac'])['errorCode'] == NOT_FOUND)
    node.stop()
    with log_in(node.start(), kept) as client:
        assert client.is_served()


def test_kraft_admin(node, tmp_path):
    server, as_dave = f'{kraft.HOST}:{node.ports["SASL"]}', sasl.client_file(tmp_path / 'dave', 'PLAIN', 'dave', 'password')

    def tokens(*args):
        return json.loads(kraft.admin(server, 'tokens', *args, '-F', as_dave, '-o', 'json').stdout)

    def listed():
        return next((row for row in tokens('list', 'scheduler')), None)
    token = tokens('create', '--renewer', 'scheduler', '--max-life', '2h')
    assert (token['owner'], token['renewers'], token['expires_ms'] - token['issued_ms']) == ('User:dave', ['User:scheduler'], 7200000)
    assert kraft.wait_for('the token', listed) == {key: value for key, value in token.items() if key != 'hmac'}
    as_token = sasl.client_file(tmp_path / 'token', SCRAM[1], extra={
        'sasl.jaas.config': sasl.login_entry(SCRAM[1], token['id'], token['hmac'], tokenauth='true')})
    kraft.admin(server, 'topics', 'list', '-F', as_token)
    assert 'not with a token' in kraft.admin(server, 'tokens', 'list', '-F', as_token, check=False).stderr
    assert tokens('renew', token['id'], '--period', '10m')['expires_ms'] < token['expires_ms']
    assert tokens('expire', token['id'])['removed']
    kraft.wait_for('the removal', lambda: not listed())
    assert 'no such token' in kraft.admin(server, 'tokens', 'renew', token['id'], '-F', as_dave, check=False).stderr
