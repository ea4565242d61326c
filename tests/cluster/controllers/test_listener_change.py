# SPDX-License-Identifier: Apache-2.0
"""A running quorum moves from the plaintext listener CONTROLLER to a secured one, by three rolling restarts."""
import itertools
import json

import pytest

import certificates
import image
import kraft
import quorum
import releases
import replicated
import tls_node

OLD, ADDED, SWAPPED, NEW = ('CONTROLLER',), ('CONTROLLER', 'SECURE'), ('SECURE', 'CONTROLLER'), ('SECURE',)
MISFIT = "a controller's listener has another security protocol than this node dials"
LOGIN = 'org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="secret-of-the-nodes";'
SCRAM = {'listener.name.secure.sasl.enabled.mechanisms': 'SCRAM-SHA-256', 'sasl.mechanism.controller.protocol': 'SCRAM-SHA-256',
         'listener.name.secure.scram-sha-256.sasl.jaas.config': LOGIN}


class Changing:
    """A running cluster whose nodes can be given other controller listeners."""

    def __init__(self, cluster, protocol='SSL', static=False, names=OLD, program=None, extra=None, **layout):
        self.cluster, self.static, self.numbers, self.ports = cluster, static, itertools.count(), {}
        stores = certificates.Authority(cluster.root).issue('node').properties()
        self.keys = {**replicated.SETTINGS, **stores, 'listener.security.protocol.map': f'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:{protocol}',
                     **(SCRAM if 'SASL' in protocol else {'ssl.client.auth': 'required'}), **(extra or {})}
        self.client = tls_node.write_properties(f'{cluster.root}/admin.properties', {
            'security.protocol': protocol, 'sasl.mechanism': 'SCRAM-SHA-256', 'sasl.jaas.config': LOGIN, **stores})
        self.controllers, self.brokers = quorum.build(cluster, static=static, **layout)
        for node in cluster.nodes:
            node.program = program or node.program
            self.configure(node, names)
            node.start(wait=False)
        self.wait_healthy()

    def address(self, node, name):
        if node not in self.ports:
            self.ports[node] = {'CONTROLLER': node.controller_port, 'SECURE': kraft.free_ports(1)[0]}
        return f'{kraft.HOST}:{self.ports[node][name]}'

    def configure(self, node, names):
        """`listeners` keeps its order, since only that of the names counts."""
        listeners = [f'PLAINTEXT://{node.address}'] if 'broker' in node.roles else []
        listeners += [f'{name}://{self.address(node, name)}' for name in sorted(names) if 'controller' in node.roles]
        voters = ','.join(f'{c.id}@{self.address(c, names[0])}' for c in self.controllers)
        node.extra = self.keys | {'listeners': ','.join(listeners), 'controller.listener.names': ','.join(names),
                                  'controller.quorum.voters': voters if self.static else None,
                                  'controller.quorum.bootstrap.servers': None if self.static else self.address(self.controllers[0], names[0])}
        node.write_config()

    def restart(self, node, names):
        node.stop()
        self.configure(node, names)
        node.start(wait=False)

    def admin(self, *args, **options):
        return kraft.admin(','.join(b.address for b in self.brokers), *args, **options)

    def wait_healthy(self):
        self.admin('health', '--wait', '--brokers', str(len(self.brokers)), '--timeout', '60', timeout=90)

    def wait_published(self, node, names):
        def listeners():
            return {text for r in quorum.describe(self.brokers[0])['replicas'] if r['node'] == node.id for text in r['address'].split(',')}
        kraft.wait_for(f'{names} of voter {node.id}', lambda: listeners() == {f'{name}://{self.address(node, name)}' for name in names}, step=0.2)

    def assert_all_forward(self):
        for broker in self.brokers:
            quorum.create_topic(broker, f'topic-{next(self.numbers)}')

    def roll(self, names):
        for node in self.cluster.nodes:
            kraft.wait_for('leave to restart', lambda node=node: self.admin('brokers', 'can-restart', str(node.id), check=False).returncode == 0, 60, 0.2)
            self.restart(node, names)
            self.wait_healthy()
            if node in self.controllers:  # every other node must be able to use it
                self.lead(node)
            self.assert_all_forward()

    def lead(self, node):
        kraft.wait_for(f'lead of {node.id}', lambda: self.admin('quorum', 'transfer', '--to', str(node.id), check=False).returncode == 0, 60, 0.2)

    def controllers_at(self, name):
        """As a client of that listener is told."""
        options = ['--command-config', self.client] if name == 'SECURE' else []
        told = kraft.admin(self.address(self.controllers[0], name), 'cluster', '--controllers', '--output', 'json', *options).stdout
        return {f'{node["host"]}:{node["port"]}' for node in json.loads(told)['nodes']}


def logged(node, text):
    return text in node.log_tail(100_000)


@pytest.mark.slow
@pytest.mark.parametrize(('protocol', 'static', 'combined'), [('SASL_SSL', False, False), ('SSL', True, False), ('SASL_PLAINTEXT', True, True)])
def test_the_quorum_moves_to_a_secured_listener_and_back(cluster, protocol, static, combined):
    changing = Changing(cluster, protocol, static, combined=combined)
    changing.admin('users', 'set', 'node', '--mechanism', 'SCRAM-SHA-256', input='secret-of-the-nodes\n')
    for names in ADDED, SWAPPED, NEW, SWAPPED, ADDED, OLD:
        changing.roll(names)
        for name in names:
            expected = {changing.address(c, name) for c in changing.controllers}
            kraft.wait_for(f'controllers at {name}', lambda name=name, expected=expected: changing.controllers_at(name) == expected, step=0.2)
        for node in [] if static else changing.controllers:
            changing.wait_published(node, names)
    for node in cluster.nodes:
        assert not logged(node, MISFIT)
        assert not logged(node, 'TLS connection failed')


def test_kafkas_script_lists_each_listener_as_an_endpoint(cluster):
    changing = Changing(cluster, names=ADDED, controllers=1)
    changing.wait_published(changing.controllers[0], ADDED)
    status = image.script(cluster.root, 'kafka-metadata-quorum.sh', '--bootstrap-server', changing.brokers[0].address, 'describe', '--status')
    voter, = json.loads(status.split('CurrentVoters:')[1].splitlines()[0])
    assert voter['endpoints'] == [f'{name}://{changing.address(changing.controllers[0], name)}' for name in ADDED]


@pytest.mark.slow
@pytest.mark.parametrize('auto_join', [False, True])
def test_a_controller_joins_voters_that_dial_its_second_listener(cluster, auto_join):
    changing = Changing(cluster, names=ADDED, controllers=1, extra={'controller.quorum.auto.join.enable': str(auto_join).lower()})
    changing.wait_published(changing.controllers[0], ADDED)
    changing.restart(changing.controllers[0], SWAPPED)
    new = cluster.add(2, roles='controller')
    new.format(cluster.cluster_id, '--no-initial-controllers')
    changing.configure(new, ADDED)
    new.start()
    if not auto_join:
        changing.admin('quorum', 'add', '2')
    kraft.wait_for('two voters', lambda: any(r['node'] == 2 and r['role'] == 'voter' for r in quorum.describe(changing.brokers[0])['replicas']), step=0.2)
    changing.wait_published(new, ADDED)
    changing.lead(new)
    changing.assert_all_forward()
    changing.admin('quorum', 'remove', '1')
    changing.assert_all_forward()


def test_a_stopped_cluster_starts_with_only_the_new_listener(cluster):
    changing = Changing(cluster, combined=True)
    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes:
        changing.configure(node, NEW)
        node.extra_arguments = ['--override', 'controller.quorum.bootstrap.servers=' + ','.join(changing.address(c, 'SECURE') for c in cluster.nodes)]
        node.start(wait=False)
    changing.wait_healthy()
    changing.assert_all_forward()


@pytest.mark.slow
@pytest.mark.parametrize('static', [False, True])
def test_a_node_that_dials_the_new_listener_too_early_says_so(cluster, static):
    changing = Changing(cluster, static=static, combined=True)
    early = cluster.nodes[2]
    changing.restart(early, SWAPPED)
    tls_node.wait_logged(early, 'controller=1 dials=SECURE reaches=CONTROLLER://')
    assert changing.admin('health', check=False).returncode != 0
    changing.restart(early, ADDED)
    changing.wait_healthy()


@pytest.mark.slow
def test_a_static_node_that_keeps_the_old_ports_says_so(cluster):
    changing = Changing(cluster, static=True, names=ADDED, controllers=1)
    (broker,) = changing.brokers
    broker.stop()
    broker.extra_arguments = ['--override', 'controller.listener.names=SECURE,CONTROLLER']
    broker.start(wait=False)
    tls_node.wait_logged(broker, 'give controller.quorum.voters the ports of the first listener')


@pytest.mark.slow
def test_the_last_voter_with_the_listener_of_a_forgotten_broker_must_not_restart(cluster):
    def caught_up():
        return json.loads(changing.admin('brokers', 'can-restart', '3', '--output', 'json', check=False).stdout or '{}').get('quorum', {}).get('caught_up', [])

    changing = Changing(cluster, names=ADDED)
    (broker,), last = changing.brokers, changing.controllers[2]
    for node in changing.controllers:  # the guide's check before the second restart
        changing.wait_published(node, ADDED)
    for node, names in [*((c, SWAPPED) for c in changing.controllers), *((c, NEW) for c in changing.controllers[:2])]:
        changing.restart(node, names)
        kraft.wait_for('caught-up voter', lambda: len(caught_up()) == 3, 60, 0.2)
    tls_node.wait_logged(broker, 'controller=2 dials=CONTROLLER reaches=SECURE://')
    kraft.wait_for('broken link', lambda: 'cannot connect to the controller listener' in changing.admin('health', check=False).stdout, 60, 0.2)
    refusal = 'broker 11 would have no controller'
    kraft.wait_for('refusal', lambda: refusal in changing.admin('brokers', 'can-restart', str(last.id), check=False).stdout, 60, 0.2)
    changing.restart(broker, NEW)
    changing.wait_healthy()
    changing.admin('brokers', 'can-restart', str(last.id))


@pytest.mark.slow
def test_the_upgrade_from_the_last_release_can_add_the_second_listener(cluster):
    changing = Changing(cluster, combined=True, program=releases.release_tools(releases.LAST.name) / 'kraft-server')
    for node in cluster.nodes:
        node.program = kraft.tool('kraft-server')
    for names in ADDED, SWAPPED, NEW:
        changing.roll(names)
    for node in cluster.nodes:
        changing.wait_published(node, NEW)
