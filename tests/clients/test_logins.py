# SPDX-License-Identifier: Apache-2.0
"""Stock clients over TLS with each SASL mechanism, and the errors that they show for wrong credentials and certificates."""
import json
import re
import subprocess
import sys

import pytest

import certificates
import consumers
import kafka
import kraft
import sasl
from test_group_members import INSTALLED, MEMBERS, member_command

pytestmark = [pytest.mark.extended, pytest.mark.timeout(900)]

ERRORS = {  # wrong credentials, unknown authority, wrong host name
    'java': ('SaslAuthenticationException', 'SslAuthenticationException.*PKIX', 'SslAuthenticationException.*No subject alternative'),
    'confluent': ('_AUTHENTICATION', '_SSL.*certificate verify failed', '_SSL.*certificate verify failed'),
    'kafka-python': ('SaslAuthenticationFailed', 'CERTIFICATE_VERIFY_FAILED', 'address mismatch'),
    'kafkajs': ('KafkaJSSASLAuthenticationError', 'unable to verify|self.signed', 'does not match'),
    'franz-go': ('SASL_AUTHENTICATION_FAILED', 'unknown authority', 'cannot validate certificate'),
}
# The server answers a bad token with a status (RFC 7628), which these two do not understand.
TOKEN_ERRORS = {'kafkajs': 'current SASL state', 'franz-go': 'unexpected data in oauth response'}


def command(client):
    """A program that reads cases as lines of JSON. For each it produces and consumes a record, and prints "ok" or the error."""
    if client == 'java':
        return kafka.command(f'{kraft.TOP}/tests/clients/java/Login.java')
    if client == 'franz-go':
        subprocess.run(['go', 'build', '-buildvcs=false', '-o', f'{INSTALLED}/go-login', './login'], cwd=MEMBERS, check=True)
        return [f'{INSTALLED}/go-login']
    with_library = member_command(client, 'classic', '')[:2]
    return with_library + (['node', f'{MEMBERS}/login/login.js'] if client == 'kafkajs' else [sys.executable, f'{MEMBERS}/login/login.py', client])


@pytest.mark.parametrize('client', ERRORS)
def test_logins(cluster, tmp_path, client):
    program, authority = command(client), certificates.Authority(tmp_path)
    with sasl.Provider(tmp_path) as provider:
        settings = {**consumers.SETTINGS, **provider.settings, **authority.issue('node').properties(), 'connections.max.reauth.ms': 600000,
                    **sasl.listener_settings('SECURE', sasl.MECHANISMS), **sasl.listener_settings('MISNAMED', ['PLAIN']),
                    'listener.name.misnamed.ssl.keystore.location': authority.issue('other', names='DNS:other.invalid').pem}
        node = sasl.single(cluster, settings, SECURE='SASL_SSL', MISNAMED='SASL_SSL').start()
    refused, untrusted, misnamed = ERRORS[client]
    cases = [({'ca': certificates.Authority(tmp_path).cert}, untrusted), ({'server': f'{kraft.HOST}:{node.ports["MISNAMED"]}'}, misnamed),
             ({'mechanism': 'OAUTHBEARER', 'secret': provider.keys[0].token()}, '^ok$'),
             ({'mechanism': 'OAUTHBEARER', 'secret': provider.keys[0].token(aud='other')}, TOKEN_ERRORS.get(client, refused))]
    for mechanism in sasl.MECHANISMS[:3]:
        cases += [({'mechanism': mechanism, **change}, refused if change else '^ok$') for change in ({}, {'secret': 'wrong'}, {'user': 'nobody'})]
    usual = {'server': f'{kraft.HOST}:{node.ports["SECURE"]}', 'ca': authority.cert, 'mechanism': 'PLAIN', 'user': 'alice', 'secret': 'alice-secret'}
    lines = [json.dumps({**usual, **case, 'topic': f'case-{number}'}) for number, (case, _) in enumerate(cases)]
    for number in range(len(cases)):
        kraft.admin(node.address, 'topics', 'create', '--topic', f'case-{number}')
    done = subprocess.run(program, input='\n'.join(lines), capture_output=True, text=True, cwd=tmp_path, check=False)
    assert done.returncode == 0, done.stdout + done.stderr[-3000:]
    unexpected = [f'{case}: {line}' for (case, pattern), line in zip(cases, done.stdout.splitlines(), strict=True) if not re.search(pattern, line)]
    assert not unexpected, '\n'.join(unexpected)


def test_a_busy_producer_reauthenticates(cluster):
    node = sasl.single(cluster, {'sasl.enabled.mechanisms': 'SCRAM-SHA-256', 'connections.max.reauth.ms': 5000}, SASL='SASL_PLAINTEXT').start()
    kraft.admin(node.address, 'topics', 'create', '--topic', 'events')
    printed = kafka.tool('ProducerPerformance', '--bootstrap-server', f'{kraft.HOST}:{node.ports["SASL"]}', '--topic', 'events', '--print-metrics',
                         '--num-records', 3000, '--record-size', 100, '--throughput', 200,
                         '--command-config', sasl.client_file(f'{cluster.root}/client', 'SCRAM-SHA-256'), timeout=180)
    metrics = dict(re.findall(r'producer-metrics:([\w-]+):.*: (\d+)', printed))
    assert int(metrics['successful-reauthentication-total']) >= 2
    assert (metrics['failed-reauthentication-total'], metrics['record-error-total']) == ('0', '0')
