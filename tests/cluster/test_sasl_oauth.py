# SPDX-License-Identifier: Apache-2.0
"""OAUTHBEARER: which tokens a listener accepts, and how it follows its key set."""
import hmac
import json
import time

import pytest

import certificates
import kraft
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
    assert not accepts(node, old)
    provider.down = False
    kraft.wait_for('first key set', lambda: accepts(node, old), step=0.05)
    provider.down, provider.requests = True, []
    assert not accepts(node, new)
    kraft.wait_for('failed refreshes', lambda: len(provider.requests) >= 2 or accepts(node, new), step=0.05)
    assert accepts(node, old)
    provider.keys, provider.down = [new_key], False
    kraft.wait_for('second key set', lambda: accepts(node, new), step=0.05)
    assert not accepts(node, old)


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


@pytest.mark.parametrize('trusted', [True, False])
def test_the_certificate_of_the_provider_is_checked(cluster, tmp_path, trusted):
    authority = certificates.Authority(tmp_path)
    entry = sasl.jaas('OAUTHBEARER', **(authority.properties() if trusted else {}))
    with sasl.Provider(tmp_path, authority.issue('provider')) as provider:
        node = start(cluster, {**provider.settings, 'listener.name.sasl.oauthbearer.sasl.jaas.config': entry})
        assert accepts(node, provider.keys[0].token()) == trusted


def test_unsecured_tokens(cluster, tmp_path):
    node = start(cluster, {'kraft.sasl.oauthbearer.allow.unsecured': 'true',
                           'listener.name.sasl.oauthbearer.sasl.jaas.config': sasl.jaas('OAUTHBEARER', unsecuredValidatorRequiredScope='kafka')})
    for scopes, status in (('|other|kafka', 0), ('|other', 1)):
        entry = sasl.jaas('OAUTHBEARER', unsecuredLoginStringClaim_sub='alice', unsecuredLoginListClaim_scope=scopes, unsecuredLoginExtension_trace='1')
        config = sasl.client_file(tmp_path / 'client', 'OAUTHBEARER', extra={'sasl.jaas.config': entry})
        assert kraft.admin(f'{kraft.HOST}:{node.ports["SASL"]}', 'topics', 'list', '--command-config', config, check=False).returncode == status
