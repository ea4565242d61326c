# SPDX-License-Identifier: Apache-2.0
"""Stock clients over TLS with each SASL mechanism, and the errors that they show for wrong credentials and certificates."""
import json
import re
import subprocess
import sys

import pytest

import certificates
import consumers
import guarded
import kafka
import kerberos
import kraft
import sasl
from test_group_members import INSTALLED, MEMBERS, member_command, python_library

pytestmark = pytest.mark.timeout(900)

EVERY = (*sasl.MECHANISMS, 'GSSAPI')
# confluent-kafka's wheels are built without Kerberos, and KafkaJS has none.
MECHANISMS = {'java': EVERY, 'confluent': sasl.MECHANISMS, 'kcat': EVERY, 'kafka-python': EVERY, 'aiokafka': EVERY,
              'kafkajs': sasl.MECHANISMS, 'franz-go': EVERY, 'sarama': EVERY}
ERRORS = {  # wrong credentials, unknown authority, wrong host name
    'java': ('SaslAuthenticationException', 'SslAuthenticationException.*PKIX', 'SslAuthenticationException.*No subject alternative'),
    'confluent': ('_AUTHENTICATION', 'SSL.*certificate verify failed', 'SSL.*certificate verify failed'),
    'kcat': ('SASL authentication error', 'certificate verify failed', 'certificate verify failed'),
    'kafka-python': ('SaslAuthenticationFailed', 'CERTIFICATE_VERIFY_FAILED', 'address mismatch'),
    'aiokafka': ('Connection at .* closed', 'CERTIFICATE_VERIFY_FAILED', 'address mismatch'),
    'kafkajs': ('KafkaJSSASLAuthenticationError', 'unable to verify|self.signed', 'does not match'),
    'franz-go': ('SASL_AUTHENTICATION_FAILED', 'unknown authority', 'cannot validate certificate'),
    'sarama': ('SASL Authentication failed', 'unknown authority', 'cannot validate certificate'),
}
OTHER_REFUSALS = {
    # The server answers a bad token with a status (RFC 7628), which these do not understand.
    ('aiokafka', 'OAUTHBEARER'): 'Unable to bootstrap',
    ('kafkajs', 'OAUTHBEARER'): 'current SASL state',
    ('franz-go', 'OAUTHBEARER'): 'unexpected data in oauth response',
    # These send no SaslHandshake, so a refusal can only close the connection.
    ('franz-go', 'GSSAPI'): 'EOF',
    ('sarama', 'GSSAPI'): 'EOF',
}
UNMAPPED = 'no/rule/applies'  # a principal that the KDC knows and the node refuses


def command(client, realm):
    """A program that reads cases as lines of JSON. For each it produces and consumes a record, and prints "ok" or the error."""
    if client == 'java':
        return kafka.command(*realm.java_options(), f'{kraft.TOP}/tests/clients/java/Login.java')
    if client in ('franz-go', 'sarama'):
        subprocess.run(['go', 'build', '-buildvcs=false', '-o', f'{INSTALLED}/go-login-{client}', './login'], cwd=MEMBERS, check=True)
        return [f'{INSTALLED}/go-login-{client}', client]
    if client == 'kafkajs':
        return [*member_command(client, 'classic', '')[:2], 'node', f'{MEMBERS}/login/login.js']
    libraries = [client, 'gssapi'] if client in ('kafka-python', 'aiokafka') else []
    return ['env', f'PYTHONPATH={":".join(map(python_library, libraries))}', sys.executable, f'{MEMBERS}/login/login.py', client]


def logins(client, mechanism, node, realm, key):
    """A right login, then wrong ones."""
    if mechanism == 'GSSAPI':
        return [{'user': user, 'secret': str(realm.keytab(user))} for user in ('alice', UNMAPPED)]
    if mechanism != 'OAUTHBEARER':
        return [{}, {'secret': 'wrong'}, {'user': 'nobody'}]
    if client == 'kcat':
        server = f'{kraft.HOST}:{node.ports["UNSIGNED"]}'
        return [{'server': server, 'secret': claims} for claims in ('principal=alice', 'principalClaimName=other principal=alice')]
    return [{'secret': key.token()}, {'secret': key.token(aud='other')}]


def start_node(cluster, authority, provider, realm):
    """Only alice may write and read, so a record proves whom the node took the client for."""
    settings = {**consumers.SETTINGS, **guarded.AUTHORIZER, 'super.users': 'User:alice;User:ANONYMOUS',
                **authority.issue('node').properties(), 'connections.max.reauth.ms': 600000,
                **sasl.listener_settings('SECURE', sasl.MECHANISMS), 'listener.name.secure.sasl.enabled.mechanisms': ','.join(EVERY),
                **{f'listener.name.secure.{key}': value for key, value in provider.settings.items()},
                'listener.name.secure.gssapi.sasl.jaas.config': realm.entry(kerberos.SERVICE),
                **sasl.listener_settings('UNSIGNED', ['OAUTHBEARER']), 'kraft.sasl.oauthbearer.allow.unsecured': 'true',
                **sasl.listener_settings('MISNAMED', ['PLAIN']),
                'listener.name.misnamed.ssl.keystore.location': authority.issue('other', names='DNS:other.invalid').pem}
    node = sasl.single(cluster, settings, SECURE='SASL_SSL', UNSIGNED='SASL_SSL', MISNAMED='SASL_SSL')
    node.env = {'KRB5_CONFIG': str(realm.config)}
    return node.start()


@pytest.mark.extended
@pytest.mark.parametrize('client', MECHANISMS)
def test_logins(cluster, tmp_path, client):
    authority = certificates.Authority(tmp_path)
    with sasl.Provider(tmp_path) as provider, kerberos.Realm(tmp_path) as realm:
        realm.add(kerberos.SERVICE, 'alice', UNMAPPED)
        program, node = command(client, realm), start_node(cluster, authority, provider, realm)
        refused, untrusted, misnamed = ERRORS[client]
        cases = [({'ca': certificates.Authority(tmp_path).cert}, untrusted), ({'server': f'{kraft.HOST}:{node.ports["MISNAMED"]}'}, misnamed)]
        for mechanism in MECHANISMS[client]:
            right, *wrong = ({'mechanism': mechanism, **login} for login in logins(client, mechanism, node, realm, provider.keys[0]))
            cases += [(right, '^ok$'), *((case, OTHER_REFUSALS.get((client, mechanism), refused)) for case in wrong)]
        usual = {'server': f'{kraft.HOST}:{node.ports["SECURE"]}', 'ca': authority.cert, 'mechanism': 'PLAIN', 'user': 'alice', 'secret': 'alice-secret'}
        lines = [json.dumps({**usual, **case, 'topic': f'case-{number}'}) for number, (case, _) in enumerate(cases)]
        for number in range(len(cases)):
            kraft.admin(node.address, 'topics', 'create', '--topic', f'case-{number}')
        done = subprocess.run(program, input='\n'.join(lines), capture_output=True, text=True, cwd=tmp_path, env=realm.env, check=False)
    assert done.returncode == 0, done.stdout + done.stderr[-3000:]
    unexpected = [f'{case}: {line}' for (case, pattern), line in zip(cases, done.stdout.splitlines(), strict=True) if not re.search(pattern, line)]
    assert not unexpected, '\n'.join(unexpected)


@pytest.mark.extended
def test_a_busy_producer_reauthenticates(cluster):
    node = sasl.single(cluster, {'sasl.enabled.mechanisms': 'SCRAM-SHA-256', 'connections.max.reauth.ms': 5000}, SASL='SASL_PLAINTEXT').start()
    kraft.admin(node.address, 'topics', 'create', '--topic', 'events')
    printed = kafka.tool('ProducerPerformance', '--bootstrap-server', f'{kraft.HOST}:{node.ports["SASL"]}', '--topic', 'events', '--print-metrics',
                         '--num-records', 6000, '--record-size', 100, '--throughput', 200,  # the time of the first login counts too
                         '--command-config', sasl.client_file(f'{cluster.root}/client', 'SCRAM-SHA-256'), timeout=180)
    metrics = dict(re.findall(r'producer-metrics:([\w-]+):.*: (\d+)', printed))
    assert int(metrics['successful-reauthentication-total']) >= 2
    assert (metrics['failed-reauthentication-total'], metrics['record-error-total']) == ('0', '0')
