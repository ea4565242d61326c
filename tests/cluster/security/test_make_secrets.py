# SPDX-License-Identifier: Apache-2.0
"""Running deploy/make-secrets.sh again renews the authority too, and never succeeds with files that cannot work."""
import json
import os
import ssl
import subprocess

import pytest

import certificates
import kraft
import quorum
import tls_node
from certificates import install, openssl, text

DAY = 86400


def run(folder, *hosts):
    return subprocess.run([f'{kraft.TOP}/deploy/make-secrets.sh', *hosts], env=os.environ | {'KRAFT_SECRETS': str(folder)},
                          capture_output=True, text=True, check=False)


def adopt(folder, authority, seconds):
    """Leaves the files of a run under an authority that ends in `seconds`. Returns the path of its certificate."""
    old = authority.certify(seconds)
    install(folder / 'ca.key', authority.key)
    install(folder / 'ca.crt', old)
    return old


@pytest.mark.parametrize('days', [3, -3])
def test_running_nodes_load_a_renewed_authority(cluster, tmp_path, days):
    authority, added = certificates.Authority(cluster.root), certificates.Authority(cluster.root)
    old, client = adopt(tmp_path, authority, days * DAY), authority.issue('client')
    nodes, _ = quorum.build(cluster, 3, combined=True)
    hosts = [f'host{node.id}' for node in nodes]
    for node, host in zip(nodes, hosts, strict=True):
        (tmp_path / host).mkdir()
        own = authority.issue(f'/OU=kraft-nodes/CN={host}', names=f'DNS:{host},{certificates.LOCAL}')
        node.extra = node.extra | {
            'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:SSL', 'ssl.client.auth': 'required',
            'ssl.keystore.location': install(tmp_path / host / 'node.pem', own.pem),
            'ssl.truststore.location': install(tmp_path / host / 'ca.crt', old, added.cert)}
        node.write_config()
        node.start(wait=False)
    for node in nodes:
        node.wait_answer(60)

    def troubled():
        report = json.loads(kraft.admin(nodes[0].address, 'health', '--output', 'json', check=False).stdout)
        return sorted(found['node'] for found in report['problems'] + report['warnings'] if found['problem'].startswith(('certificate', 'key_store')))

    kraft.wait_for('the warnings', lambda: troubled() == [node.id for node in nodes], step=0.2)
    done = run(tmp_path, *hosts[:2])
    assert done.returncode == 0 and 'ca.crt: renewed' in done.stdout, done.stderr
    kraft.wait_for('their end', lambda: not troubled(), step=0.2)
    for node, host in zip(nodes, hosts, strict=True):
        assert text(tmp_path / host / 'ca.crt') == text(tmp_path / 'ca.crt', added.cert)
        for trusted in [tmp_path / 'ca.crt', *([old] if days > 0 else [])]:
            context = ssl.create_default_context(cafile=trusted)
            context.load_cert_chain(client.pem)
            assert tls_node.is_served(node.controller_port, context)
        served = openssl('x509', '-in', tmp_path / host / 'node.pem', '-outform', 'DER')
        kraft.wait_for('the new certificate', lambda node=node, c=context, der=served: tls_node.certificate_of(node.controller_port, c) == der)
    assert 'renewed' not in run(tmp_path, *hosts).stdout


def test_a_new_authority_replaces_the_old_one_on_every_host(tmp_path):
    assert run(tmp_path, 'a', 'b').returncode == 0
    (tmp_path / 'ca.crt').unlink()
    (tmp_path / 'ca.key').unlink()
    done = run(tmp_path, 'a')
    assert done.returncode == 1 and 'another authority: b;' in done.stderr and 'a/ca.crt: a new authority' in done.stdout
    assert run(tmp_path, 'b').returncode == 0
    for host in 'a', 'b':
        assert text(tmp_path / host / 'ca.crt') == text(tmp_path / 'ca.crt')
        openssl('verify', '-CAfile', tmp_path / host / 'ca.crt', tmp_path / host / 'node.pem')


def test_an_authority_that_it_cannot_renew_is_left_alone(tmp_path):
    root, folder = certificates.Authority(tmp_path), tmp_path / 'secrets'
    middle = certificates.Authority(tmp_path, root)
    folder.mkdir()
    old = adopt(folder, middle, -DAY)
    for key, words in (middle.key, 'certificate has expired'), (root.key, 'is not the key of ca.crt'):
        install(folder / 'ca.key', key)
        done = run(folder, 'a')
        assert done.returncode == 1 and words in done.stderr
        assert text(folder / 'ca.crt') == text(old) and not list(folder.glob('a/*'))
