# SPDX-License-Identifier: Apache-2.0
"""TLS behaviour recorded from Apache Kafka: whom a client is taken for, mismatched protocols and reloading."""
import functools
import json
import os
import pathlib
import ssl

import pytest

import certificates
import tls_node
import wire

VECTORS = pathlib.Path(os.environ.get('KRAFT_SHARED', '/nonexistent')) / 'vectors' / 'tls.jsonl'
pytestmark = [pytest.mark.slow, pytest.mark.skipif(not VECTORS.exists(), reason='needs $KRAFT_SHARED/vectors/tls.jsonl')]
PLAIN = {'sasl.enabled.mechanisms': 'PLAIN', 'plain.sasl.jaas.config': 'org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";'}
SASL_HANDSHAKE, SASL_AUTHENTICATE, BROKER = 17, 36, 4


def rows(field):
    found = [row for row in map(json.loads, VECTORS.read_text().splitlines()) if field in row]
    assert found
    return found


def subject(der):
    """The name as openssl's -subj takes it."""
    parsed = certificates.openssl('asn1parse', '-inform', 'DER', input=bytes.fromhex(der)).decode()
    words = [line.split(':', 3)[3] for line in parsed.splitlines() if 'prim:' in line]
    return ''.join(f'/{kind}={value}' for kind, value in zip(words[::2], words[1::2], strict=True))


def listener_keys(description, server, folder):
    if description.startswith('SASL_SSL'):
        return PLAIN | ({'ssl.client.auth': 'required'} if 'with prefix' in description else {})
    if description.startswith('key store'):
        (folder / 'trust.jks').write_bytes(certificates.jks('secret', [server.authority.der]))
        return {'ssl.keystore.location': server.pkcs12('secret'), 'ssl.truststore.location': folder / 'trust.jks',
                'ssl.keystore.type': 'JKS', 'ssl.truststore.type': 'JKS', 'ssl.keystore.password': 'secret', 'ssl.truststore.password': 'secret'}
    auth, _, rules = description.partition(', ')
    return {'ssl.client.auth': auth, 'ssl.principal.mapping.rules': rules or None}


def test_clients_are_admitted_and_named_as_by_kafka(cluster, tmp_path):
    ca, other = certificates.Authority(tmp_path), certificates.Authority(tmp_path)
    server = ca.issue('server')
    names = {row['listener']: f'{"sasl" if "SASL" in row["listener"] else "ssl"}{n}' for n, row in enumerate(rows('listener'))}
    node = tls_node.prepare(cluster, {name: listener_keys(description, server, tmp_path) for description, name in names.items()},
                            server.properties() | tls_node.AUTHORIZER | {'ssl.client.auth': 'required'}).start()
    principals = tls_node.Principals(node, {row['principal'] for row in rows('principal')})
    issue = functools.cache(lambda kind, der: (other if kind == 'stranger' else ca).issue(subject(der), expired=kind == 'expired'))
    for row in rows('listener'):
        port, context = node.ports[names[row['listener']]], ca.context(row['subject'] and issue(row['certificate'], row['subject_der']))
        context.maximum_version = ssl.TLSVersion[row['protocol'].replace('.', '_')]
        if 'refused' in row:
            assert not tls_node.is_served(port, context), row
            continue
        with tls_node.connect(port, context) as client:
            if 'SASL' in row['listener']:
                client.call(SASL_HANDSHAKE, 1, wire.string('PLAIN'))
                client.call(SASL_AUTHENTICATE, 1, wire.data(b'\0alice\0secret'))
            assert (client.socket.version(), principals.of(client)) == (row['protocol'], row['principal'])

    with wire.Client(port) as client:
        client.send(wire.API_VERSIONS, 0, b'')
        assert client.socket.recv(100).hex() == rows('plaintext_to_tls')[0]['received']
    with pytest.raises((ssl.SSLEOFError, ssl.SSLZeroReturnError, ConnectionResetError)):
        tls_node.connect(node.port, context)


def test_reloading_answers_as_kafka_does(cluster, tmp_path):
    ca, location = certificates.Authority(tmp_path), 'listener.name.ssl.ssl.keystore.location'
    current = ca.issue('server')
    store = certificates.install(tmp_path / 'store.pem', current.pem)
    node = tls_node.prepare(cluster, {'ssl': {}}, {'ssl.keystore.location': store}).start()
    bad_files = {'another subject': (ca.issue('other').pem, 'another subject'), 'no key in the file': (current.cert, 'no private key'),
                 'without the old subjectAltName': (ca.issue('server', names='IP:127.0.0.1').pem, 'lacks a subjectAltName')}
    changes = {'new file, another per-broker key set': ('log.cleaner.backoff.ms', '20000'), 'no such file': (location, store + '.absent'),
               'a key that is not dynamic': ('listener.name.ssl.ssl.client.auth', 'required')}
    with wire.Client(node.port) as client:
        for row in rows('reload'):
            if row['reload'] in bad_files:
                source, reason = bad_files[row['reload']]
                certificates.install(store, source)
                tls_node.wait_logged(node, reason)
            elif row['new_certificate_served'] or 'answer' not in row:  # unlike Kafka, Kraft needs no config change
                current = ca.issue('server')
                certificates.install(store, current.pem)
            if 'answer' in row:
                error, _ = client.alter_config(BROKER, '1', *changes.get(row['reload'], (location, store)))
                assert error == {'NONE': 0, 'INVALID_REQUEST': 42}[row['answer']], row
            tls_node.wait_certificate(node.ports['ssl'], ca.context(), current)
            assert tls_node.is_served(node.ports['ssl'], ca.context())
