# SPDX-License-Identifier: Apache-2.0
"""OAUTHBEARER: which tokens a listener accepts, and how it follows its key set."""
import base64
import hmac
import json
import subprocess
import time

import pytest

import certificates
import kraft
import monitoring
import sasl
import wire

SETTINGS = {'sasl.enabled.mechanisms': 'OAUTHBEARER', 'connection.failed.authentication.delay.ms': 0,
            'sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms': 100}


@pytest.fixture
def provider(tmp_path):
    with sasl.Provider(tmp_path) as provider:
        yield provider


def start(cluster, settings):
    return sasl.single(cluster, {**SETTINGS, **settings}, (), SASL='SASL_PLAINTEXT').start()


def accepts(node, token):
    return sasl.accepts(node.ports['SASL'], 'OAUTHBEARER', None, token)


def is_waiting_for_keys(node):
    """The connection is closed without an error, which clients retry."""
    with sasl.Client(node.ports['SASL']) as client:
        client.send(sasl.HANDSHAKE, 1, wire.string('OAUTHBEARER'))
        return client.frame() is None


def run(node, *options):
    return subprocess.run([node.program, node.config, *options], capture_output=True, text=True, timeout=60, check=False)


def test_only_valid_tokens_are_accepted(cluster, provider, tmp_path):
    ec, rsa, weak = provider.keys[0], sasl.Key(tmp_path, 'rsa', 'RS256'), sasl.Key(tmp_path, 'weak', 'RS256', 1024)
    provider.keys += [rsa, weak]
    node = start(cluster, provider.settings)
    valid = [ec.token(), rsa.token(), rsa.token({'alg': 'PS256'}), rsa.token({'kid': None}), ec.token(aud=['other', 'brokers']),
             ec.token(seconds=-1), ec.token(groups=['group'] * 5000)]
    assert [accepts(node, token) for token in valid] == [True] * len(valid)
    header, claims, signature = rsa.token().split('.')
    symmetric = f'{sasl.base64url({"alg": "HS256", "kid": "rsa"})}.{claims}'
    invalid = {
        'expired': ec.token(seconds=-60), 'early': ec.token(nbf=time.time() + 300), 'no exp': ec.token(exp=None), 'no iat': ec.token(iat=None),
        'huge exp': ec.token(exp=1e300), 'audience': ec.token(aud='kafka2'), 'no audience': ec.token(aud=None), 'issuer': ec.token(iss='other'),
        'no issuer': ec.token(iss=None), 'no subject': ec.token(sub=''), 'NUL in subject': ec.token(sub='node\0x'), 'weak key': weak.token(),
        'foreign key': sasl.Key(tmp_path, 'foreign').token({'kid': 'first'}), 'key of another type': ec.token({'kid': 'rsa'}),
        'changed claims': f'{header}.{rsa.token(sub="node").split(".")[1]}.{signature}', 'no signature': f'{header}.{claims}.',
        'unsigned': f'{sasl.base64url({"alg": "none"})}.{claims}.', 'critical extension': ec.token({'crit': ['x']}), 'no JWT': 'a.b.c',
        'public key as secret': f'{symmetric}.{sasl.base64url(hmac.digest(json.dumps(rsa.public).encode(), symmetric.encode(), "sha256"))}',
        'deep nesting': f'{sasl.base64url(b"[" * 100000)}.{claims}.{signature}',
    }
    for token in valid[:3]:
        signed, _, signature = token.rpartition('.')
        invalid.update({(signed, bad): f'{signed}.{bad}' for bad in ('A', 'AA', '!', 'A' * len(signature), signature[:40], 'A' * 4000)})
    assert [name for name, token in invalid.items() if accepts(node, token)] == []
    with sasl.Client(node.ports['SASL']) as client:
        assert client.login('OAUTHBEARER', None, ec.token(seconds=600)) == wire.NONE
        assert 500000 < client.lifetime <= 600000
    node.stop()
    assert 'the token has expired' in node.log_tail(200) and claims not in node.log_tail(200)


def test_outages_of_the_provider_and_a_new_key(cluster, provider, tmp_path):
    new_key = sasl.Key(tmp_path, 'second')
    old, new = provider.keys[0].token(), new_key.token()
    provider.down = True
    node = start(cluster, provider.settings)
    assert is_waiting_for_keys(node) and 'no OAuth key set' in run(node, '--health').stderr
    provider.down = False
    kraft.wait_for('first key set', lambda: not is_waiting_for_keys(node), step=0.05)
    assert accepts(node, old) and run(node, '--health').returncode == 0
    provider.down, provider.requests = True, []
    assert not accepts(node, new)
    kraft.wait_for('failed refreshes', lambda: len(provider.requests) >= 2 or accepts(node, new), step=0.05)
    assert accepts(node, old)
    provider.keys, provider.down = [new_key], False
    kraft.wait_for('second key set', lambda: accepts(node, new), step=0.05)
    assert not accepts(node, old)
    provider.keys = []
    kraft.wait_for('revocation', lambda: not accepts(node, old) and not accepts(node, new), step=0.05)


def test_a_node_is_ready_once_it_has_keys_and_its_health_costs_no_token(cluster, provider):
    between_nodes = {'inter.broker.listener.name': 'SASL', 'sasl.mechanism.inter.broker.protocol': 'OAUTHBEARER',
                     **sasl.listener_settings('SASL', ['OAUTHBEARER'])}
    provider.down = True
    node = monitoring.enable(sasl.single(cluster, SETTINGS | provider.settings | between_nodes, (), SASL='SASL_PLAINTEXT')).start()
    kraft.wait_for('the reason', lambda: 'no OAuth key set' in monitoring.get(node, '/readyz')['reason'])
    assert 'no OAuth key set' in run(node, '--health').stderr
    assert monitoring.Metrics(node).values('kraft_oauth_keys', listener='SASL') == [0]
    provider.down, provider.requests = False, []
    kraft.wait_for('health and a token', lambda: 'POST' in provider.requests and run(node, '--health').returncode == 0, step=0.1)
    metrics = monitoring.Metrics(node)
    assert metrics.values('kraft_oauth_keys') == [1] and len(metrics.values('kraft_oauth_keys_age_seconds')) == 1
    provider.down, provider.requests = True, []
    assert run(node, '--health').returncode == 0 and 'POST' not in provider.requests


def test_keys_are_read_in_the_forms_that_providers_publish(cluster, provider, tmp_path):
    def decoded(text):
        return base64.urlsafe_b64decode(text + '==')

    signed, rsa, edwards = provider.keys[0], sasl.Key(tmp_path, 'rsa', 'RS256'), sasl.Key(tmp_path, 'edwards', 'EdDSA')
    short = sasl.Key(tmp_path, 'short', secret=379)  # its x begins with a zero byte
    assert decoded(short.public['x'])[0] == 0
    short.public['x'] = sasl.base64url(decoded(short.public['x'])[1:])
    signed.public.update(y=sasl.base64url(b'\0' + decoded(signed.public['y'])), key_ops=['verify'])
    rsa.public.update(n=base64.b64encode(b'\0' + decoded(rsa.public['n'])).decode(), alg='RSA')
    unusable = {'encrypts': {'key_ops': ['encrypt']}, 'off-curve': {'x': 'AQ'}, 'too-long': {'x': 'B' * 48}, 'other-curve': {'crv': 'secp256k1'}}
    provider.keys += [short, rsa, edwards]
    for name, members in (unusable | {'other-algorithm': {'alg': 'ES384'}}).items():
        provider.keys.append(sasl.Key(tmp_path, name))
        provider.keys[-1].public.update(members)
    node = start(cluster, provider.settings | {'sasl.oauthbearer.jwks.endpoint.url': provider.url + 'moved'})
    assert [key.name for key in provider.keys if accepts(node, key.token())] == ['first', 'short', 'rsa', 'edwards']
    header, _, signature = edwards.token().split('.')
    assert not accepts(node, f'{header}.{edwards.token(sub="node").split(".")[1]}.{signature}')
    assert not accepts(node, signed.token({'padding': 'x' * 20000}))
    assert not accepts(node, f'{header}.{sasl.base64url(b"no JSON")}.{signature}')
    kraft.wait_for('a second fetch', lambda: provider.requests.count('GET') >= 2)
    node.stop()
    log = node.log_tail(200)
    assert [log.count(f'kid={name} reason') for name in unusable] == [1] * len(unusable)
    assert log.count('signature is wrong') == 2 and 'claims are not' not in log


def test_a_token_request_shows_the_reason_and_follows_no_redirect(provider, tmp_path, shared_node):
    for path, reason in ('', 'HTTP status 401: invalid_client "unknown client or secret"'), ('moved', 'HTTP status 307'):
        config = sasl.client_file(tmp_path / 'client', 'OAUTHBEARER', password='wrong', extra={'sasl.oauthbearer.token.endpoint.url': provider.url + path})
        assert reason in kraft.admin(shared_node.address, 'topics', 'list', '--command-config', config, check=False).stderr


def test_key_set_and_token_in_files(cluster, provider, tmp_path):
    keys, key = tmp_path / 'keys.json', sasl.Key(tmp_path, 'second')
    keys.write_text(json.dumps({'keys': [{'kty': 'OKP'}, provider.keys[0].public]}))
    node = start(cluster, {**provider.settings, 'sasl.oauthbearer.jwks.endpoint.url': keys.as_uri(), 'sasl.oauthbearer.sub.claim.name': 'name'})
    (tmp_path / 'token').write_text(key.token(sub=None, name='alice') + '\n')
    config = sasl.client_file(tmp_path / 'client', 'OAUTHBEARER', extra={'sasl.oauthbearer.token.endpoint.url': f'file:{tmp_path}/token'})

    def list_topics():
        return kraft.admin(f'{kraft.HOST}:{node.ports["SASL"]}', 'topics', 'list', '--command-config', config, check=False)
    assert 'invalid_token' in list_topics().stderr
    keys.write_text(json.dumps({'keys': [key.public]}))
    kraft.wait_for('new key set', lambda: list_topics().returncode == 0, step=0.1)


@pytest.mark.parametrize('store', ['system', 'pem', 'jks'])
def test_the_certificate_of_the_provider_is_checked(cluster, tmp_path, store):
    authority = certificates.Authority(tmp_path)
    (tmp_path / 'jks').write_bytes(certificates.jks('secret', [authority.der]))
    options = {'system': {}, 'pem': authority.properties(), 'jks': {'ssl.truststore.location': tmp_path / 'jks', 'ssl.truststore.password': 'secret'}}
    with sasl.Provider(tmp_path, authority.issue('provider')) as provider:
        node = start(cluster, {**provider.settings, 'listener.name.sasl.oauthbearer.sasl.jaas.config': sasl.jaas('OAUTHBEARER', **options[store])})
        assert is_waiting_for_keys(node) if store == 'system' else accepts(node, provider.keys[0].token())
    (tmp_path / 'jks').unlink()
    assert ("the provider's trust store" in run(node, '--check-config').stderr) == (store == 'jks')


def test_a_node_starts_without_the_trust_store_of_the_provider_and_waits_for_it(cluster, tmp_path):
    authority, store = certificates.Authority(tmp_path), tmp_path / 'late'
    jaas = sasl.jaas('OAUTHBEARER', **{'ssl.truststore.location': store, 'ssl.truststore.password': 'secret'})
    with sasl.Provider(tmp_path, authority.issue('provider')) as provider:
        settings = {**SETTINGS, **provider.settings, 'listener.name.sasl.oauthbearer.sasl.jaas.config': jaas}
        node = monitoring.enable(sasl.single(cluster, settings, (), SASL='SASL_PLAINTEXT')).start()
        kraft.wait_for('the reason', lambda: 'no OAuth key set' in monitoring.get(node, '/readyz')['reason'])
        assert any('ERROR' in line and f'{store} cannot be read' in line for line in node.log_tail(500).splitlines())
        check = run(node, '--check-config')
        assert check.returncode == 2 and f'{store} cannot be read' in check.stderr
        store.write_bytes(certificates.jks('secret', [authority.der]))
        kraft.wait_for('readiness', lambda: monitoring.status(node.http_port, '/readyz') == 200)
        assert accepts(node, provider.keys[0].token())


def test_a_key_set_is_not_redirected_from_https_to_http(cluster, provider, tmp_path):
    authority = certificates.Authority(tmp_path)
    with sasl.Provider(tmp_path, authority.issue('provider')) as secure:
        secure.moved_to = provider.url
        node = start(cluster, secure.settings | {'sasl.oauthbearer.jwks.endpoint.url': secure.url + 'moved',
                                                 'listener.name.sasl.oauthbearer.sasl.jaas.config': sasl.jaas('OAUTHBEARER', **authority.properties())})
        assert is_waiting_for_keys(node) and provider.requests == [] and 'Protocol "http"' in node.log_tail(200)


def test_unsecured_tokens(cluster, tmp_path):
    node = start(cluster, {'kraft.sasl.oauthbearer.allow.unsecured': 'true',
                           'listener.name.sasl.oauthbearer.sasl.jaas.config': sasl.jaas('OAUTHBEARER', unsecuredValidatorRequiredScope='kafka')})
    for scopes, status in (('|other|kafka', 0), ('|other', 1)):
        entry = sasl.jaas('OAUTHBEARER', unsecuredLoginStringClaim_sub='alice', unsecuredLoginListClaim_scope=scopes, unsecuredLoginExtension_trace='1')
        config = sasl.client_file(tmp_path / 'client', 'OAUTHBEARER', extra={'sasl.jaas.config': entry})
        assert kraft.admin(f'{kraft.HOST}:{node.ports["SASL"]}', 'topics', 'list', '--command-config', config, check=False).returncode == status
