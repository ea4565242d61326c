# SPDX-License-Identifier: Apache-2.0
"""Problems of certificates."""
import certificates
import kraft
import tls_node
from problem_cases import case


def start(cluster, **lifetime):
    """A node with the TLS listener SECURE, its key store, and a new identity to put there."""
    authority = certificates.Authority(cluster.root)
    renewed, first = authority.issue('node'), authority.issue('node', **lifetime)
    return tls_node.prepare(cluster, {'secure': first.properties()}).start(), first.pem, renewed


@case('certificate_expiring')
def certificate_for_one_more_day(cluster, operator):
    node, store, renewed = start(cluster, seconds=86400)
    assert operator.sees(node).lower().endswith(': listener secure')
    operator.follows()
    certificates.install(store, renewed.pem)


@case('certificate_expiring')
def authority_for_one_more_day(cluster, operator):
    authority = certificates.Authority(cluster.root)
    trust = authority.certify(86400)
    node = tls_node.prepare(cluster, {'secure': authority.issue('node').properties() | {'ssl.truststore.location': trust}}).start()
    assert f'the authority "CN={authority.directory.name}" in the trust store' in operator.sees(node)
    operator.follows()
    certificates.install(trust, trust, authority.cert)


@case('certificate_expired')
def certificate_that_runs_out(cluster, operator):
    node, store, renewed = start(cluster, seconds=10)
    operator.sees(node)
    operator.follows()
    certificates.install(store, renewed.pem)


@case('key_store_refused')
def renewal_without_the_key(cluster, operator):
    node, store, renewed = start(cluster)
    certificates.install(store, renewed.cert)
    operator.sees(node)
    operator.follows()
    kraft.wait_for('the refusal in the log', lambda: 'new stores refused' in node.log_tail(1000), step=0.1)
    certificates.install(store, renewed.pem)
