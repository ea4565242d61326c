# SPDX-License-Identifier: Apache-2.0
"""Certificates, JAAS files and password files in the forms that people make and save them in."""
import json
import os
import subprocess
import types

import pytest

import certificates
import kraft
import nemeses
import sasl
import tls_node
from certificates import install, openssl, text

TRUST = 'ssl.truststore.location'
NO_IDENTIFIERS = ['authorityKeyIdentifier=none', 'subjectKeyIdentifier=none']
AUTHORITY = ['basicConstraints=critical,CA:TRUE', 'keyUsage=keyCertSign']
ENCODINGS = ['utf-8', 'utf-8-sig', 'utf-16']


class Maker:
    """Makes certificates without key identifiers, as a plain `openssl x509 -req` does."""

    def __init__(self, folder):
        self.folder, self.count = folder, 0

    def make(self, subject, issuer=None, *extensions, expired=False):
        self.count += 1
        made = certificates.Identity(None, self.folder / f'made-{self.count}')
        (self.folder / 'extensions').write_text('\n'.join([*NO_IDENTIFIERS, *extensions]))
        request = openssl('req', '-new', '-newkey', *certificates.P256, '-noenc', '-subj', subject, '-keyout', made.key)
        signer = ['-CA', issuer.cert, '-CAkey', issuer.key] if issuer else ['-key', made.key]
        # The library is preloaded directly: the faketime command fails if a killed process of its pid has left a semaphore.
        env = os.environ | {'LD_PRELOAD': nemeses.faketime(), 'FAKETIME': '-31d'} if expired else None
        openssl('x509', '-req', *signer, '-days', 30, '-extfile', self.folder / 'extensions', '-out', made.cert, input=request, env=env)
        install(made.pem, made.key, made.cert, *([issuer.cert] if issuer else []))
        return made


@pytest.fixture(scope='module')
def pki(tmp_path_factory):
    folder = tmp_path_factory.mktemp('forms')
    make, ca = Maker(folder).make, certificates.Authority(folder)
    old, new, foreign = (make('/CN=CA', None, *AUTHORITY) for _ in range(3))
    expired, pinned = make('/CN=Expired CA', None, *AUTHORITY, expired=True), make('/CN=pinned', None, 'basicConstraints=CA:FALSE', expired=True)
    served = {
        'first of two authorities with one name': make('/CN=a', old), 'second of them': make('/CN=a', new),
        'same subject as its authority': make('/CN=CA', new), 'expired authority': make('/CN=a', expired), 'expired but in the store': pinned,
        'any purpose': make('/CN=a', old, 'extendedKeyUsage=anyExtendedKeyUsage'),
        'intermediate for servers': make('/CN=a', make('/CN=servers', old, *AUTHORITY, 'extendedKeyUsage=serverAuth')),
        'no subject': make('/', old, 'subjectAltName=critical,DNS:pod')}
    refused = {
        'third authority with that name': make('/CN=a', foreign), 'that authority itself': foreign, 'its namesake': make('/CN=CA', foreign),
        'expired': make('/CN=a', old, expired=True), 'expired namesake': make('/CN=CA', old, expired=True),
        'expired intermediate': make('/CN=a', make('/CN=middle', old, *AUTHORITY, expired=True)),
        'for servers': make('/CN=a', old, 'extendedKeyUsage=serverAuth'), 'namesake for servers': make('/CN=CA', old, 'extendedKeyUsage=serverAuth'),
        'any purpose but signing': make('/CN=a', old, 'extendedKeyUsage=anyExtendedKeyUsage', 'keyUsage=keyEncipherment'),
        'signed by a client': make('/CN=a', served['second of them']), 'signed by a trusted client': make('/CN=a', pinned),
        'namesake of a trusted client': make('/CN=pinned', pinned)}
    trust = text(old.cert, expired.cert, pinned.cert) + openssl('x509', '-in', new.cert, '-trustout', '-addtrust', 'clientAuth').decode()
    (folder / 'trust').write_text(trust, encoding='utf-16', newline='\r\n')
    settings = ca.issue('server').properties() | {TRUST: folder / 'trust', 'ssl.client.auth': 'required'}
    return types.SimpleNamespace(ca=ca, served=served, refused=refused, settings=settings)


def check_config(node):
    done = subprocess.run([node.program, '--check-config', node.config], capture_output=True, text=True, timeout=60, check=False, env=node.env)
    return done.returncode, done.stdout + done.stderr


def test_client_certificates_are_judged_as_by_java(cluster, pki):
    node = tls_node.prepare(cluster, {'ssl': {}}, pki.settings | tls_node.AUTHORIZER).start()
    port = node.ports['ssl']
    assert [name for name, client in (pki.served | pki.refused).items() if tls_node.is_served(port, pki.ca.context(client))] == list(pki.served)
    principals = tls_node.Principals(node, ['User:CN=a', 'User:'])
    with tls_node.connect(port, pki.ca.context(pki.served['no subject'])) as client:
        assert principals.of(client) == 'User:'
        assert client.delete_topics(['forwarded']) == [('forwarded', tls_node.TOPIC_AUTHORIZATION_FAILED)]
    status, said = check_config(node)
    assert status == 0 and 'expired certificates' in said and 'CN=Expired CA' in said


def test_the_check_says_what_a_store_holds_instead(cluster, pki, tmp_path):
    node = tls_node.prepare(cluster, {'ssl': {}}, pki.settings | {TRUST: tmp_path / 'trust'})
    for content, reason in [(openssl('crl2pkcs7', '-nocrl', '-certfile', pki.ca.cert), 'PKCS#7'), (openssl('base64', '-in', pki.ca.cert), 'base64 -d'),
                            (openssl('req', '-new', '-key', pki.ca.key, '-subj', '/CN=a'), 'signing request'), (b'', 'is empty')]:
        (tmp_path / 'trust').write_bytes(content)
        status, said = check_config(node)
        assert status == 2 and reason in said
    node.env = {'KAFKA_SSL_TRUSTSTORE_LOCATION': '', 'KAFKA_SSL_TRUSTSTORE_CERTIFICATES': text(pki.ca.cert).replace('\n', r'\n')}
    assert check_config(node)[0] == 0


@pytest.mark.parametrize('start, line_end', [('ssl.keystore.key=', '\n'), ('ssl.keystore.key=\n', '\r\n'), ('#ssl.keystore.key=', ' \\\n')])
def test_pem_text_that_is_not_one_value_is_not_printed(cluster, pki, start, line_end):
    node, lines = cluster.add(1), text(pki.ca.key).splitlines()
    node.write_config()
    with open(node.config, 'a') as file:
        file.write(start + line_end.join(lines) + '\nlisteners.typo=1\n')
    said = check_config(node)[1]
    assert 'do not end with a backslash' in said and 'listeners.typo' in said
    assert [line for line in lines[1:-1] if line[:12] in said] == []


def test_keys_beside_whole_pem_text_are_kept(cluster, pki, tmp_path):
    server = pki.ca.issue('server')
    encrypted = openssl('pkcs8', '-topk8', '-in', server.key, '-passout', 'pass:secret').decode()
    (tmp_path / 'secrets').write_text('privateKey=' + encrypted.strip().replace('\n', ' \\\n') + '\nKEY_PASSWORD=secret\n')
    node = tls_node.prepare(cluster, {'ssl': {}}, {
        'config.providers': 'file', 'ssl.keystore.key': f'${{file:{tmp_path}/secrets:privateKey}}',
        'ssl.key.password': f'${{file:{tmp_path}/secrets:KEY_PASSWORD}}', 'ssl.keystore.certificate.chain': text(server.cert).replace('\n', ' ')})
    assert check_config(node) == (0, f'{node.config}: the configuration is good\n')


def test_a_secret_in_a_file_of_its_own_may_have_a_byte_order_mark(cluster, pki, tmp_path):
    (tmp_path / 'password').write_text('secret\r\n', encoding='utf-8-sig')
    node = tls_node.prepare(cluster, {'ssl': {}}, {'config.providers': 'dir', 'ssl.keystore.password': f'${{dir:{tmp_path}:password}}',
                                                   'ssl.keystore.location': pki.ca.issue('server').pkcs12('secret')})
    assert check_config(node)[0] == 0


def test_jaas_files_and_password_files(cluster, tmp_path):
    first = sasl.jaas('PLAIN', user_alice='<${alice.password}${/}>', user_bob='${{kept}}${open')
    second = sasl.jaas('PLAIN', user_bob='ignored', user_carol='päss${end}')
    jaas = f'KafkaServer {{\n{first}\n{second}\n}};\nClient {{ Other required principal=* key="${{unused}}"; }};\n'
    options = f'-Dalice.password=old -Djava.security.auth.login.config==file:{tmp_path}/jaas'
    node = sasl.single(cluster, {'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-512', 'connection.failed.authentication.delay.ms': 0}, SASL='SASL_PLAINTEXT')
    for encoding in ENCODINGS:
        (tmp_path / 'jaas').write_text(jaas, encoding=encoding, newline='\r\n')
        node.env = {'KAFKA_OPTS': options.replace('alice.password', 'end')}
        status, said = check_config(node)
        assert status == 2 and 'user_alice has the placeholder ${alice.password}' in said
    node.env = {'KAFKA_OPTS': f'{options} -Dalice.password="new"', 'JAVA_TOOL_OPTIONS': '-Dalice.password=older -Dend="a b"'}
    port = node.start().ports['SASL']
    logins = [('alice', '<"new"/>'), ('bob', '${{kept}}${open'), ('carol', 'pässa b'), ('alice', '<${alice.password}${/}>'), ('bob', 'ignored')]
    assert [sasl.accepts(port, 'PLAIN', *login) for login in logins] == [True, True, True, False, False]

    def set_password(user, content):
        (tmp_path / 'password').write_bytes(content)
        return kraft.admin(node.address, 'users', 'set', '--user', user, '--password-file', str(tmp_path / 'password'), check=False)

    password = 'sĊcret🔑'  # in UTF-16, one of its bytes is a line feed
    for encoding in ENCODINGS:
        assert set_password(encoding, f'{password}\r\nsecond line'.encode(encoding)).stderr == ''
        kraft.wait_for('login', lambda user=encoding: sasl.accepts(port, 'SCRAM-SHA-512', user, password))
    assert 'zero byte' in set_password('wide', 'secret'.encode('utf-16-le')).stderr
    assert 'not UTF-8' in set_password('latin', 'sécret'.encode('latin-1')).stderr
    assert 'space' in set_password('spaced', b'secret \r\n').stderr


def test_the_check_locates_a_mistake_in_a_key_set(cluster, tmp_path):
    settings = {'sasl.enabled.mechanisms': 'OAUTHBEARER', 'sasl.oauthbearer.jwks.endpoint.url': (tmp_path / 'keys').as_uri(),
                'sasl.oauthbearer.expected.issuer': 'a', 'sasl.oauthbearer.expected.audience': 'b'}
    node, key = sasl.single(cluster, settings, (), SASL='SASL_PLAINTEXT'), json.dumps(sasl.Key(tmp_path, 'key').public)
    for content, reason in (f'{{"keys": [\n{key},\n]}}', 'invalid JSON at line 3'), (key, 'no "keys" array'), ('{"keys": []}', 'no usable signing key'):
        (tmp_path / 'keys').write_text(content)
        assert reason in check_config(node)[1]
    for encoding in ENCODINGS:
        (tmp_path / 'keys').write_text(f'{{"keys": [{key}]}}', encoding=encoding)
        assert 'warning' not in check_config(node)[1]
