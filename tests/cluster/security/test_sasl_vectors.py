# SPDX-License-Identifier: Apache-2.0
"""Replays the SASL conversations recorded from Apache Kafka in $KRAFT_SHARED/vectors/sasl.jsonl."""
import base64
import json
import os
import pathlib
import re
import select
import time

import pytest

import kraft
import messages
import sasl
import wire

VECTORS = pathlib.Path(os.environ.get('KRAFT_SHARED', pathlib.Path(kraft.TOP).parent / 'shared')) / 'vectors' / 'sasl.jsonl'
CASES = [json.loads(line) for line in VECTORS.read_text().splitlines()] if VECTORS.exists() else []
SCRAM_USERS = [('SCRAM-SHA-256', 'sc=,ram', 'пароль'), ('SCRAM-SHA-256', 'скрам=,', 'pass'), ('SCRAM-SHA-512', 's512', 'pass')]
RECORDED_AT, DELAY_MS, SESSION_MS = 1798147522, 300, 3000
SAME_TEXT = re.compile('Invalid username or password|invalid credentials|"status"')  # Kraft words the other errors itself

pytestmark = [pytest.mark.extended, pytest.mark.skipif(not CASES, reason=f'{VECTORS} is missing; set KRAFT_SHARED')]


@pytest.fixture(scope='module')
def node():
    users = sasl.jaas('PLAIN', username='admin', password='admin-pw', user_admin='admin-pw', user_reader='pw', user_nobody='pw')
    settings = {'sasl.enabled.mechanisms': 'PLAIN', 'sasl.mechanism.controller.protocol': 'PLAIN', 'connection.failed.authentication.delay.ms': DELAY_MS,
                **{f'listener.name.{name}.plain.sasl.jaas.config': users for name in ('sasl', 'reauth', 'controller')},
                'listener.name.sasl.sasl.enabled.mechanisms': ','.join(sasl.MECHANISMS[:3]), 'listener.name.reauth.connections.max.reauth.ms': SESSION_MS,
                'listener.name.oauth.sasl.enabled.mechanisms': 'OAUTHBEARER', 'kraft.sasl.oauthbearer.allow.unsecured': 'true',
                'listener.name.oauth.oauthbearer.sasl.jaas.config': sasl.jaas('OAUTHBEARER', unsecuredValidatorRequiredScope='kafka')}
    options = [f'--add-scram={m}=[name="{user}",password={password},salt="YzJGc2RIaw=="]' for m, user, password in SCRAM_USERS]
    protocols = dict.fromkeys(('controller', 'SASL', 'REAUTH', 'OAUTH'), 'SASL_PLAINTEXT')
    with kraft.Cluster() as cluster:
        yield sasl.single(cluster, settings, options, PLAIN='PLAINTEXT', **protocols).start()


def issued_now(match):
    claims = json.loads(base64.urlsafe_b64decode(match[0] + b'=='))
    return sasl.base64url({k: v + int(time.time()) - RECORDED_AT if k in ('iat', 'exp') else v for k, v in claims.items()}).encode()


class Conversation(sasl.Client):
    """Sends the recorded frames, with tokens moved to the present and proofs made for this server's nonces."""
    mechanism = sent = received = signature = sent_at = None

    def play_request(self, step, what):
        frame = bytes.fromhex(step['hex'])
        self.mechanism = step.get('json', {}).get('mechanism', self.mechanism)
        if step['send'] == 'SaslAuthenticate':
            message = re.sub(rb'(?<=\.)eyJ[\w-]+', issued_now, base64.b64decode(step['json']['authBytes']))
            if message.startswith(b'c=biws'):
                password = 'wrong' if 'wrong password' in what else next(p for m, _, p in SCRAM_USERS if m == self.mechanism)
                message, self.signature = sasl.scram_final(self.mechanism, password, self.sent, self.received)
            old, new = (bytes.fromhex(messages.turn('SaslAuthenticateRequestData', step['version'], json=body)['hex'])
                        for body in (step['json'], {'authBytes': base64.b64encode(message).decode()}))
            frame, self.sent = frame.removesuffix(old) + new, message
        self.sent_at = time.monotonic()
        self.socket.sendall(wire.data(frame))

    def check_authenticate(self, got, want):
        self.received, recorded = base64.b64decode(got['authBytes']), base64.b64decode(want['authBytes'])
        if recorded.startswith(b'r='):
            assert self.received.split(b',')[1:] == recorded.split(b',')[1:]
        else:
            assert self.received == (self.signature if recorded.startswith(b'v=') else recorded)
        assert got.get('sessionLifetimeMs', 0) == pytest.approx(want.get('sessionLifetimeMs', 0), rel=0.01)
        assert got['errorMessage'] == want['errorMessage'] or (want['errorCode'] and not SAME_TEXT.search(want['errorMessage']))

    def check_response(self, step):
        api, frame = step['receive'], self.frame()
        if api == 'raw':
            assert frame.hex() == step['hex']
            return
        header = next(h['response'] for h in messages.apis()[api]['header_versions'] if h['version'] == step['version'])
        got, want = messages.turn(f'{api}ResponseData', step['version'], hex=frame[4 + header:].hex())['json'], step['json']
        assert (frame[:4].hex(), got.get('errorCode')) == (step['hex'][:8], want.get('errorCode'))
        assert sorted(got.get('mechanisms', [])) == sorted(want.get('mechanisms', []))
        assert [bool(got.get(key)) for key in ('brokers', 'apiKeys')] == [bool(want.get(key)) for key in ('brokers', 'apiKeys')]
        if api == 'SaslAuthenticate':
            self.check_authenticate(got, want)


@pytest.mark.parametrize('case', CASES, ids=[case['what'] for case in CASES])
def test_conversation(node, case):
    if 'delegation token' in case['what']:
        pytest.skip('the recorded token does not exist here; see test_tokens.py')
    with Conversation(node.ports[case['listener']]) as client:
        for number, step in enumerate(case['steps']):
            if number == 4 and re.search('after it is over|is cut', case['what']):
                time.sleep(SESSION_MS / 1000 + 0.1)
            if 'send' in step:
                client.play_request(step, case['what'])
            elif 'receive' in step:
                client.check_response(step)
            elif 'closed' in step:
                assert client.frame() is None
            else:
                assert not select.select([client.socket], [], [], 2 * DELAY_MS / 1000)[0]
            if step.get('after_ms', 0) >= DELAY_MS:
                assert time.monotonic() - client.sent_at > 0.9 * DELAY_MS / 1000
