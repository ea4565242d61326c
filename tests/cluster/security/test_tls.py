# SPDX-License-Identifier: Apache-2.0
"""TLS on one node: stores, client certificates, the data path, the tools and renewal."""
import contextlib
import os
import pathlib
import socket
import ssl
import struct
import subprocess
import types

import pytest

import certificates
import kraft
import tls_node
import wire
from certificates import install, openssl, text
from tls_node import certificate_of, connect, is_served, wait_certificate, wait_logged

KEYS, TRUST = 'ssl.keystore.location', 'ssl.truststore.location'
REQUIRED = {'ssl.client.auth': 'required'}
STORES = ['pem', 'encrypted', 'inline', 'pkcs12', 'rc2', 'jks']


@pytest.fixture(scope='module')
def pki(tmp_path_factory):
    folder = tmp_path_factory.mktemp('pki')
    ca, other = certificates.Authority(folder), certificates.Authority(folder)
    intermediate = certificates.Authority(folder, ca)
    server = intermediate.issue('server', names='IP:127.0.0.1,DNS:broker.test')
    key = openssl('pkcs8', '-topk8', '-nocrypt', '-in', server.key, '-outform', 'DER')
    (folder / 'keys.jks').write_bytes(certificates.jks('störe', [other.der], key, [server.der, intermediate.der], 'key-secret'))
    (folder / 'trust.jks').write_bytes(certificates.jks('unused', [ca.der], key, [server.der, other.der]))
    (folder / 'cut.jks').write_bytes((folder / 'keys.jks').read_bytes()[:-100])
    openssl('pkcs8', '-topk8', '-in', server.key, '-passout', 'pass:key-secret', '-out', folder / 'encrypted.key')
    openssl('pkcs12', '-export', '-nokeys', '-in', ca.cert, '-passout', 'pass:secret', '-out', folder / 'trust.p12')
    stores = {
        'pem': {},
        'encrypted': {KEYS: install(folder / 'encrypted.pem', server.cert, folder / 'encrypted.key'), 'ssl.key.password': 'key-secret'},
        'inline': {KEYS: '', TRUST: '', 'ssl.keystore.key': text(server.key).replace('\n', ' '),
                   'ssl.keystore.certificate.chain': text(server.cert).replace('\n', r'\n'),
                   'ssl.truststore.certificates': text(ca.cert).replace('\n', ' \\\n')},
        'pkcs12': {KEYS: server.pkcs12('secret'), 'ssl.keystore.password': 'secret', TRUST: folder / 'trust.p12', 'ssl.truststore.password': 'secret'},
        'rc2': {KEYS: server.pkcs12('secret', '-legacy'), 'ssl.keystore.password': 'secret'},
        'jks': {KEYS: folder / 'keys.jks', 'ssl.keystore.password': r'st\u00f6re', 'ssl.key.password': 'key-secret', TRUST: folder / 'trust.jks'}}
    return types.SimpleNamespace(folder=folder, ca=ca, other=other, server=server, stores=stores, alice=ca.issue('/O=Shop/CN=Alice'),
                                 stranger=other.issue('server'))


@pytest.fixture(scope='module')
def node(pki):
    listeners = {name: keys | REQUIRED for name, keys in pki.stores.items()} | {
        'open': {}, 'mapped': {'ssl.client.auth': 'requested', 'ssl.principal.mapping.rules': 'RULE:^CN=(.*),O=Shop$/$1/L'},
        'new': {'ssl.enabled.protocols': 'TLSv1.3'}, 'old': {'ssl.cipher.suites': 'TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384'}}
    with kraft.Cluster() as cluster:
        node = tls_node.prepare(cluster, listeners, pki.server.properties() | tls_node.AUTHORIZER | {'socket.send.buffer.bytes': 65536}).start()
        with socket.create_connection((kraft.HOST, node.ports['open']), timeout=60) as node.silent:
            yield node
        node.stop()


@pytest.mark.parametrize('store', STORES)
def test_each_store_format_serves_its_chain_and_admits_only_trusted_clients(node, pki, store):
    assert [is_served(node.ports[store], pki.ca.context(client)) for client in (pki.alice, pki.stranger, None)] == [True, False, False]


def test_the_subject_and_the_mapping_rules_name_the_user(node, pki):
    principals = tls_node.Principals(node, ['User:alice', 'User:CN=Alice,O=Shop'])
    for listener, identity, user in [('pem', pki.alice, 'CN=Alice,O=Shop'), ('mapped', pki.alice, 'alice'),
                                     ('mapped', None, 'ANONYMOUS'), ('open', pki.alice, 'ANONYMOUS')]:
        with connect(node.ports[listener], pki.ca.context(identity)) as client:
            assert principals.of(client) == f'User:{user}'
    for refused in pki.server, pki.other.issue('/O=Shop/CN=Alice'), pki.ca.issue('/O=Shop/CN=Alice', expired=True):
        assert not is_served(node.ports['mapped'], pki.ca.context(refused))


def test_protocols_and_ciphers_can_be_restricted(node, pki):
    capped = pki.ca.context()
    capped.maximum_version = ssl.TLSVersion.TLSv1_2
    assert is_served(node.ports['open'], capped) and not is_served(node.ports['new'], capped)
    for listener, cipher in ('new', 'TLS_AES_128_GCM_SHA256'), ('old', 'ECDHE-ECDSA-AES256-GCM-SHA384'):
        with connect(node.ports[listener], pki.ca.context()) as client:
            assert client.socket.cipher()[0] == cipher


def test_pipelined_requests_and_a_slow_reader_lose_no_byte(node, pki):
    batches = [wire.batch([os.urandom(size)]) for size in (200_000, 1, 16_300, 9_000)] * 5
    with connect(node.ports['open'], pki.ca.context()) as client:
        client.create_topics(['bulk'], configs=[('retention.ms', '-1')])
        kraft.wait_for('leader', lambda: client.list_offset('bulk', -1)[0] == wire.NONE)
        for batch in batches:
            client.send_produce('bulk', batch)
        assert [client.produced() for _ in batches] == [(wire.NONE, offset) for offset in range(len(batches))]
        with wire.Client(node.port) as plain:
            expected = plain.fetch('bulk', 0)
        assert len(expected[2][0][3]) > 900_000
        for _ in range(20):
            client.fetch('bulk', 0, send_only=True)
        assert all(client.fetched() == expected for _ in range(20))


def test_requests_left_in_the_tls_buffer_are_served_without_more_input(node, pki):
    """After a large frame the broker decrypts 16 KiB at a time. A forwarded request pauses it with the rest already off the socket."""
    def api_versions(padding):
        return wire.data(struct.pack('>hhihBB', wire.API_VERSIONS, 3, 0, 0, 1, 99) + wire.varint(padding // 2) + bytes(padding) + b'\2a\2b\0')

    create = wire.array([wire.string('paused') + struct.pack('>ihii', 1, 1, 0, 0)]) + struct.pack('>ib', 30000, 1)
    forwarded = wire.data(struct.pack('>hhih', wire.CREATE_TOPICS, 4, 1, 0) + create)
    with connect(node.ports['open'], pki.ca.context()) as client:
        client.socket.sendall(api_versions(200_000))
        client.receive(0)
        client.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
        client.socket.sendall(forwarded + api_versions(0) + api_versions(16_384))
        client.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)
        client.receive(1)
        assert [client.receive(0).i16() for _ in range(2)] == [wire.NONE] * 2


def test_kraft_admin_takes_client_properties_and_explains_failures(node, pki, tmp_path):
    def admin(address, properties, *command, **options):
        config = tls_node.write_properties(tmp_path / 'client.properties', {'security.protocol': 'SSL', **pki.ca.properties(), **properties})
        return kraft.admin(address, *(command or ('apis',)), '--command-config', config, check=False, **options)

    address, by_name = f'{kraft.HOST}:{node.ports["open"]}', f'localhost:{node.ports["open"]}'
    mutual, lines = f'{kraft.HOST}:{node.ports["pem"]}', ''.join(f'{n:01000}\n' for n in range(2000))
    kraft.admin(node.address, 'topics', 'create', '--topic', 'lines')
    assert admin(address, {}, 'produce', '--topic', 'lines', input=lines).returncode == 0
    assert admin(address, {}, 'consume', '--topic', 'lines', '--from-beginning', '--exit-eof').stdout == lines
    assert admin(mutual, pki.stores['jks']).returncode == 0
    assert admin(by_name, {'ssl.endpoint.identification.algorithm': ''}).returncode == 0
    for where, properties, status, reason in [
            (by_name, {}, 3, 'hostname mismatch'), (address, pki.other.properties(), 3, 'unable to get local issuer'), (mutual, {}, 3, 'certificate required'),
            (address, {'security.protocol': 'PLAINTEXT'}, 3, 'uses TLS'), (node.address, {}, 3, 'has no TLS'),
            (address, {'security.protocol': 'TLS'}, 2, 'security.protocol must be'), (address, {TRUST: tmp_path / 'absent'}, 2, 'cannot be read')]:
        done = admin(where, properties)
        assert done.returncode == status and reason in done.stderr


def test_bad_settings_are_refused_with_their_reason_and_without_secrets(cluster, pki, tmp_path):
    node = tls_node.prepare(cluster, {'ssl': {}}, pki.server.properties())
    os.mkfifo(tmp_path / 'pipe')
    good, wrong_store, wrong_key = node.extra, {'ssl.keystore.password': 'bad-secret'}, {'ssl.key.password': 'bad-secret'}
    for keys, reason in [
            ({KEYS: None}, 'set ssl.keystore.location'), ({KEYS: tmp_path / 'absent'}, 'No such file'), ({KEYS: tmp_path / 'pipe'}, 'not a regular file'),
            ({KEYS: node.config}, 'not in PEM, PKCS12 or JKS'), ({KEYS: pki.server.cert}, 'no private key'), ({TRUST: pki.server.key}, 'no certificate'),
            ({KEYS: install(tmp_path / 'mixed', pki.alice.key, pki.server.cert)}, 'no certificate matches'), ({KEYS: pki.folder / 'cut.jks'}, 'incomplete JKS'),
            *[(pki.stores[store] | wrong_store, 'password is wrong') for store in ('jks', 'pkcs12')],
            *[(pki.stores[store] | wrong_key, 'check ssl.key.password') for store in ('jks', 'pkcs12', 'encrypted')],
            ({TRUST: pki.folder / 'trust.p12'}, 'is encrypted'), ({'ssl.keystore.key': 'key-secret'}, 'both set'),
            ({'ssl.enabled.protocols': 'TLSv1.1'}, 'must include'), ({'ssl.cipher.suites': 'HIGH'}, 'no known suite'),
            ({'ssl.principal.mapping.rules': 'x'}, 'rule 1'),
            ({'ssl.engine.factory.class': 'a.B'}, 'Java class'), ({'principal.builder.class': 'a.B'}, 'Java class'),
            ({'inter.broker.listener.name': 'SSL', TRUST: pki.other.cert}, 'could not connect to each other')]:
        node.extra = good | keys
        node.write_config()
        done = subprocess.run([node.program, '--check-config', node.config], capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 2 and reason in done.stderr and '-secret' not in done.stdout + done.stderr
    assert node.start(wait=False).process.wait(60) == 1 and 'could not connect to each other' in node.log_tail()


def test_client_certificates_count_only_with_a_stated_trust_store(cluster, pki):
    node = tls_node.prepare(cluster, {'ssl': {}, 'sasl': {}}, {KEYS: pki.server.pem, 'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
                                                              'kraft.http.tls': 'true', 'http.listener': f'{kraft.HOST}:{kraft.free_ports(1)[0]}'})
    good, auth, own = node.extra, 'ssl.client.auth', 'listener.name.{}.ssl.client.auth'.format
    for keys, refused in [
            ({auth: 'required'}, 'SSL'), ({own('ssl'): 'requested'}, 'SSL'), ({own('sasl'): 'required'}, 'SASL'), ({own('http'): 'required'}, 'HTTP'),
            ({auth: 'required', TRUST: pki.ca.cert, f'listener.name.ssl.{TRUST}': ''}, 'SSL'),
            ({auth: 'required', own('ssl'): 'none'}, None), ({own('sasl'): 'requested', own('http'): 'requested'}, None),
            ({auth: 'required', f'listener.name.ssl.{TRUST}': pki.ca.cert}, None), ({auth: 'required', TRUST: ssl.get_default_verify_paths().cafile}, None)]:
        node.extra = good | keys
        node.write_config()
        done = subprocess.run([node.program, '--check-config', node.config], capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == (2 if refused else 0), (keys, done.stderr)
        assert not refused or f'listener {refused}: ssl.client.auth needs a trust store' in done.stderr
    node.start()
    removal = kraft.admin(node.address, 'configs', 'alter', '--broker', '1', '--set', f'listener.name.ssl.{TRUST}=', check=False)
    assert 'needs a trust store' in removal.stderr
    node.extra = good | REQUIRED
    node.write_config()
    kraft.wait_for('a refused restart', lambda: 'needs a trust store' in kraft.admin(node.address, 'brokers', 'can-restart', '1', check=False).stdout, step=0.2)
    node.stop()
    assert node.start(wait=False).process.wait(60) == 1 and 'needs a trust store' in node.log_tail()


def test_changed_files_are_loaded_and_bad_ones_leave_the_old_certificate(cluster, pki, tmp_path):
    first, second, context = pki.ca.issue('server'), pki.ca.issue('server'), pki.ca.context()
    bad = {'no private key': second.cert, 'another subject': pki.alice.pem, 'lacks a subjectAltName': pki.server.pem,
           'has expired': pki.ca.issue('server', expired=True).pem}
    listeners = {f'l{n}': {KEYS: install(tmp_path / f'l{n}', first.pem)} for n in range(len(bad))}
    lenient = {KEYS: tmp_path / 'l1', 'ssl.allow.dn.changes': 'true'}
    mutual = {KEYS: first.pem, TRUST: install(tmp_path / 'trust', pki.ca.cert), **REQUIRED}
    node = tls_node.prepare(cluster, listeners | {'lenient': lenient, 'mutual': mutual}).start()
    with connect(node.ports['l0'], context) as established:
        install(tmp_path / 'trust', pki.other.cert)
        for name, source in zip(listeners, bad.values(), strict=True):
            install(tmp_path / name, source)
        wait_certificate(node.ports['lenient'], context, pki.alice)
        for name, reason in zip(listeners, bad, strict=True):
            wait_logged(node, reason)
            assert certificate_of(node.ports[name], context) == first.der
            install(tmp_path / name, second.pem)
        for name in listeners:
            wait_certificate(node.ports[name], context, second)
        assert established.call(wire.API_VERSIONS, 0, b'').i16() == wire.NONE
    assert is_served(node.ports['mutual'], pki.ca.context(pki.stranger)) and not is_served(node.ports['mutual'], pki.ca.context(pki.alice))
    node.stop()


def test_stores_set_at_run_time_are_checked_and_survive_a_restart(cluster, pki, tmp_path):
    def alter(keys):
        settings = [word for key, value in keys.items() for word in ('--set', f'listener.name.ssl.{key}={value}')]
        return kraft.admin(node.address, 'configs', 'alter', '--broker', '1', *settings, check=False).stderr

    node = tls_node.prepare(cluster, {'ssl': {}}, pki.ca.issue('server').properties() | {'inter.broker.listener.name': 'SSL'}).start()
    both = install(tmp_path / 'both', pki.ca.cert, pki.other.cert)
    port, context = node.ports['ssl'], ssl.create_default_context(cafile=both)
    assert 'No such file' in alter({KEYS: tmp_path / 'absent'})
    assert 'trust both authorities' in alter({KEYS: pki.stranger.pem, TRUST: pki.other.cert})
    assert 'removing a trust store' in alter({TRUST: ''})
    assert alter({TRUST: both}) == ''
    kraft.wait_for('new trust store', lambda: node.log_tail(1000).count('stores loaded') == 2)
    assert alter({KEYS: pki.stranger.pkcs12('new-secret'), 'ssl.keystore.password': 'new-secret'}) == ''
    wait_certificate(port, context, pki.stranger)
    node.stop()
    node.start()
    wait_certificate(port, context, pki.stranger)
    assert 'new-secret' not in pathlib.Path(node.log_path).read_text()


@pytest.mark.slow
def test_stores_written_by_keytool_work_even_with_equal_subjects(cluster, tmp_path):
    def keytool(*args):
        subprocess.run(['keytool', '-J-XX:TieredStopAtLevel=1', *args], cwd=tmp_path, check=True, capture_output=True)

    listeners = {}
    for kind in 'jks', 'pkcs12':
        store = ['-keystore', kind, '-storetype', kind, '-storepass', 'secret']
        keytool('-genkeypair', '-keyalg', 'RSA', '-keysize', '2048', '-dname', 'CN=server', '-ext', 'san=ip:127.0.0.1', '-keypass', 'secret', *store)
        keytool('-exportcert', '-rfc', '-file', f'{kind}.crt', *store)
        listeners[kind] = {KEYS: tmp_path / kind, 'ssl.keystore.password': 'secret', TRUST: tmp_path / kind, 'ssl.truststore.password': 'secret'}
    node = tls_node.prepare(cluster, listeners, {'inter.broker.listener.name': 'PKCS12'}).start()
    both = install(tmp_path / 'both', tmp_path / 'jks.crt', tmp_path / 'pkcs12.crt')
    for trust, host, statuses in (both, kraft.HOST, [0, 0]), (tmp_path / 'jks', kraft.HOST, [0, 3]), (both, 'localhost', [3, 3]):
        config = tls_node.write_properties(tmp_path / 'client', {'security.protocol': 'SSL', TRUST: trust})
        assert [kraft.admin(f'{host}:{port}', 'apis', '--command-config', config, check=False).returncode for port in node.ports.values()] == statuses


@pytest.mark.slow
def test_a_connection_without_a_handshake_is_closed(node):
    with contextlib.suppress(ConnectionResetError):
        assert node.silent.recv(1) == b''
