# SPDX-License-Identifier: Apache-2.0
"""Clusters without any plaintext listener: replication, the quorum, liveness probes, joining and renewal."""
import json
import ssl
import subprocess

import pytest

import certificates
import kraft
import quorum
import replicated
import steady_load
import tls_node
from certificates import install

LOGIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="secret" user_node="secret";'
SASL = {'sasl.enabled.mechanisms': 'PLAIN', 'sasl.mechanism.inter.broker.protocol': 'PLAIN', 'sasl.mechanism.controller.protocol': 'PLAIN',
        'listener.name.plaintext.plain.sasl.jaas.config': LOGIN, 'listener.name.controller.plain.sasl.jaas.config': LOGIN}


class Secured:
    """Nodes whose listeners all use `protocol`, whatever their names. Each has its own store files."""

    def __init__(self, cluster, protocol, extra, **layout):
        self.ca = certificates.Authority(cluster.root)
        self.identity = self.ca.issue('node')
        self.trust = install(f'{cluster.root}/clients.trust', self.ca.cert)
        self.keys = {**replicated.SETTINGS, **tls_node.AUTHORIZER, 'super.users': 'User:node;User:CN=node',
                     'listener.security.protocol.map': f'PLAINTEXT:{protocol},CONTROLLER:{protocol}', **extra}
        self.controllers, nodes = quorum.build(cluster, extra=self.keys, **layout)
        self.brokers = replicated.Brokers(nodes)
        self.config = tls_node.write_properties(f'{cluster.root}/admin.properties', {
            'security.protocol': protocol, 'sasl.mechanism': 'PLAIN', 'sasl.jaas.config': LOGIN,
            'ssl.keystore.location': self.identity.pem, 'ssl.truststore.location': self.trust})
        for node in cluster.nodes:
            self.launch(node)
        for node in cluster.nodes:
            wait_healthy(node)

    def launch(self, node):
        node.extra = self.keys | {'ssl.keystore.location': install(f'{node.data}.pem', self.identity.pem),
                                  'ssl.truststore.location': install(f'{node.data}.trust', self.ca.cert)}
        node.write_config()
        return node.start(wait=False)

    def admin(self, *args, **options):
        return kraft.admin(self.brokers.running()[0].address, *args, '--command-config', self.config, **options).stdout

    def wait_in_sync(self):
        """Until exactly the running brokers are in every ISR of 'events'."""
        def isrs():
            topics = json.loads(self.admin('topics', 'describe', '--topic', 'events', '--output', 'json', check=False) or '[]')
            return {frozenset(partition['isr']) for topic in topics for partition in topic['partitions']}
        kraft.wait_for('expected ISR', lambda: isrs() == {frozenset(n.id for n in self.brokers.running())}, 60, 0.2)


def wait_healthy(node):
    def healthy():
        assert node.running(), node.log_tail()
        return subprocess.run([node.program, '--health', node.config], capture_output=True, check=False).returncode == 0
    kraft.wait_for(f'healthy node {node.id}', healthy, 60, 0.2)


def test_with_mutual_tls_a_broker_joins_replicates_and_is_probed(cluster):
    secured = Secured(cluster, 'SSL', {'ssl.client.auth': 'required', 'broker.session.timeout.ms': 600_000, 'replica.lag.time.max.ms': 600_000}, controllers=1)
    unformatted = secured.launch(cluster.add(12, roles='broker', bootstrap=secured.controllers[0].bootstrap))
    secured.brokers.nodes.append(unformatted)
    wait_healthy(unformatted)
    secured.admin('topics', 'create', '--topic', 'events', '--replication-factor', '2')
    secured.wait_in_sync()
    secured.admin('produce', '--topic', 'events', input=('x' * 999 + '\n') * 3000)
    assert len(secured.brokers.wait_equal('events', [11, 12])) > 3_000_000
    unformatted.kill()
    secured.wait_in_sync()  # with these timeouts, only the probe can notice


def test_a_broker_checks_the_host_name_of_its_controller(cluster):
    ca = certificates.Authority(cluster.root)
    keys = ca.issue('node', names='DNS:elsewhere.test').properties() | {'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:SSL'}
    (controller,), (strict, lenient) = quorum.build(cluster, 1, 2, extra=keys)
    controller.extra_arguments = lenient.extra_arguments = ['--override', 'ssl.endpoint.identification.algorithm=']
    controller.start(wait=False)
    strict.start(wait=False)
    lenient.start()
    tls_node.wait_logged(strict, 'IP address mismatch')
    assert kraft.live_brokers(lenient.port) == [lenient.id]


@pytest.mark.slow
def test_three_nodes_with_sasl_ssl_move_to_a_new_authority_under_load(cluster):
    def trust(*authorities):
        loaded = {node: node.log_tail(10_000).count('stores loaded') for node in cluster.nodes}
        for node in cluster.nodes:
            install(f'{node.data}.trust', *(authority.cert for authority in authorities))
        kraft.wait_for('new trust stores', lambda: all(node.log_tail(10_000).count('stores loaded') >= count + 2 for node, count in loaded.items()), step=0.1)

    secured, new = Secured(cluster, 'SASL_SSL', SASL, combined=True), certificates.Authority(cluster.root)
    context = ssl.create_default_context(cafile=install(secured.trust, secured.ca.cert, new.cert))
    secured.admin('topics', 'create', '--topic', 'events', '--partitions', '6', '--replication-factor', '3', '--config', 'min.insync.replicas=2')
    secured.wait_in_sync()
    client = {'security.protocol': 'SASL_SSL', 'sasl.mechanism': 'PLAIN', 'sasl.username': 'node', 'sasl.password': 'secret', 'ssl.ca.location': secured.trust}
    with steady_load.Load(secured.brokers, client) as load:
        trust(secured.ca, new)
        for node in cluster.nodes:
            renewed = new.issue('node')
            install(f'{node.data}.pem', renewed.pem)
            for port in node.port, node.controller_port:
                tls_node.wait_certificate(port, context, renewed)
            load.wait_for_more()
        trust(new)
        victim = cluster.nodes[0]  # its return needs new connections in both directions
        victim.kill()
        secured.wait_in_sync()
        load.wait_for_more()
        wait_healthy(victim.start(wait=False))
        secured.wait_in_sync()
        load.wait_for_more()
    load.assert_nothing_lost()
    assert not any('stores refused' in node.log_tail(10_000) for node in cluster.nodes)
