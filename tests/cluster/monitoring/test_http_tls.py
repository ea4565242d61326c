# SPDX-License-Identifier: Apache-2.0
"""The HTTP listener with TLS, and with its metrics behind the token."""
import contextlib
import http.client
import socket
import ssl
import subprocess
import types

import pytest

import certificates
import kraft
import monitoring
import sasl
from certificates import install

TOKEN = 'a-token-of-some-length'
BEARER = {'Authorization': f'Bearer {TOKEN}'}
LOCKED = {'kraft.http.tls': 'true', 'kraft.http.metrics': 'token', 'kraft.http.token': TOKEN}
KEYS = 'ssl.keystore.location'


@pytest.fixture(scope='module')
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp('https')
    ca = certificates.Authority(folder)
    with kraft.Cluster() as cluster:
        stores = {KEYS: install(folder / 'node.pem', ca.issue('node').pem), 'ssl.client.auth': 'required', **ca.properties()}
        node = monitoring.single(cluster, LOCKED | stores)
        yield types.SimpleNamespace(node=node, ca=ca, store=stores[KEYS])
        node.stop()


def connect(node, context):
    return contextlib.closing(http.client.HTTPSConnection(kraft.HOST, node.http_port, context=context, timeout=60))


def fetch(connection, path, headers=None):
    connection.request('GET', path, headers=headers or {})
    response = connection.getresponse()
    return response.status, response.read()


def run(node, *options):
    return subprocess.run([node.program, node.config, *options], capture_output=True, text=True, timeout=60, check=False)


def test_only_the_probes_need_no_token(site):
    with connect(site.node, site.ca.context()) as connection:
        kraft.wait_for('a safe answer', lambda: fetch(connection, '/can-restart', BEARER)[0] in (200, 409))
        for path in '/metrics', '/metrics/', '/can-restart', '/':
            assert [fetch(connection, path, headers)[0] for headers in ({}, {'Authorization': 'Bearer wrong'})] == [401, 401]
        kraft.wait_for('probes', lambda: [fetch(connection, path)[0] for path in ('/livez', '/startupz', '/readyz')] == [200] * 3)
    assert monitoring.status(site.node.http_port, '/livez') is None


def test_a_large_response_arrives_whole_after_the_server_has_closed(site):
    kraft.admin(site.node.address, 'topics', 'create', '--topic', 't' * 200, '--partitions', '200')
    with connect(site.node, site.ca.context()) as connection:
        kraft.wait_for('many series', lambda: len(fetch(connection, '/metrics', BEARER)[1]) > 600_000, step=0.1)
        status, body = fetch(connection, '/metrics', BEARER | {'Connection': 'close'})
    assert status == 200 and b'kraft_tls_certificate_expiry_timestamp_seconds{listener="HTTP"}' in body


def test_silent_clients_lock_nobody_out(site):
    with contextlib.ExitStack() as stack:
        silent = [stack.enter_context(socket.create_connection((kraft.HOST, site.node.http_port), timeout=60)) for _ in range(200)]
        with connect(site.node, site.ca.context()) as connection:
            assert fetch(connection, '/livez')[0] == 200
        assert silent[0].recv(1) == b''


def test_a_renewed_certificate_is_served(site):
    def serves(identity):
        with connect(site.node, site.ca.context()) as connection:
            return fetch(connection, '/livez')[0] == 200 and connection.sock.getpeercert(binary_form=True) == identity.der

    by_file, by_config = site.ca.issue('node'), site.ca.issue('node')
    install(site.store, by_file.pem)
    kraft.wait_for('the replaced file', lambda: serves(by_file), step=0.1)
    kraft.admin(site.node.address, 'configs', 'alter', '--broker', '1', '--set', f'listener.name.http.{KEYS}={by_config.pem}')
    kraft.wait_for('the other file', lambda: serves(by_config), step=0.1)


def test_client_certificates_and_the_health_check(cluster, site, tmp_path):
    with sasl.Provider(tmp_path) as provider:
        own = {f'listener.name.http.{key}': value for key, value in (site.ca.issue('http').properties() | {'ssl.client.auth': 'required'}).items()}
        node = sasl.single(cluster, provider.settings | {'sasl.enabled.mechanisms': 'OAUTHBEARER'}, (), SASL='SASL_PLAINTEXT')
        monitoring.enable(node, LOCKED | own).start()
    kraft.wait_for('health', lambda: run(node, '--health').returncode == 0, step=0.1)
    with connect(node, site.ca.context(site.ca.issue('client'))) as connection:
        assert fetch(connection, '/livez')[0] == 200
    with connect(node, site.ca.context()) as connection, pytest.raises((ssl.SSLError, ConnectionError)):
        fetch(connection, '/livez')
    node.stop()
    assert 'Connection refused' in run(node, '--health').stderr


def test_the_check_names_missing_keys(cluster):
    node = monitoring.enable(cluster.add(1))
    for setting, advice in ('kraft.http.metrics=token', 'set kraft.http.token'), ('kraft.http.metrics=no', 'open or token'), ('kraft.http.tls=true', KEYS):
        assert advice in run(node, '--check-config', f'--override={setting}').stderr
