# SPDX-License-Identifier: Apache-2.0
"""Nobody gets in through a node without an authorizer, a deleted user's connection, or a listener without logins."""
import os
import pathlib
import socket
import struct
import subprocess

import pytest

import certificates
import guarded
import hosts
import kraft
import node_logins
import quorum
import sasl
import wire
from node_logins import AUTHORIZER, MECHANISM

KEY = 'authorizer.class.name'
ALLOWING = {**AUTHORIZER, 'allow.everyone.if.no.acl.found': 'true'}
ADD_ACL = ('acls', 'add', '--principal', 'User:shop', '--operation', 'read', '--topic', 'orders')


def change(node, settings):
    node.extra = {**node.extra, **settings}
    node.write_config()
    return node


def refusal(node):
    """Starts the node, which must exit."""
    assert node.start(wait=False).process.wait(60) != 0
    node.process = None
    return node.log_tail()


def problems(node):
    return kraft.admin(node.address, 'health', check=False).stdout


# ---- a node without an authorizer

@pytest.mark.parametrize('roles', ['broker', 'controller'])
@pytest.mark.parametrize('settings', [AUTHORIZER, ALLOWING], ids=['denying', 'allowing'])
def test_a_node_without_the_authorizer_cannot_join(cluster, roles, settings):
    first = cluster.single(extra=settings)
    newcomer = cluster.add(2, roles=roles, bootstrap=first.bootstrap, extra={'controller.quorum.auto.join.enable': 'true'})
    newcomer.format(cluster.cluster_id, *['--no-initial-controllers'] * (roles == 'controller'))
    assert f'lacks {KEY}, but node 1 enforces ACLs' in refusal(newcomer)
    assert kraft.live_brokers(first.port) == [1]
    kraft.admin(first.address, 'topics', 'create', 'still-decided')
    change(newcomer, settings).start()


def test_a_line_that_drops_out_of_all_files_opens_nothing_but_an_empty_value_does(cluster):
    node = cluster.single(extra={**AUTHORIZER, 'super.users': 'User:nobody;User:ANONYMOUS'})
    kraft.admin(node.address, *ADD_ACL)
    change(node, {KEY: None})
    kraft.wait_for('a warning of the next start', lambda: f'{KEY} is gone' in problems(node), 30, 0.2)
    node.stop()
    assert 'has enforced ACLs until now' in refusal(node)
    change(node, {KEY: ''}).start()
    assert 'ACLs are off' in kraft.admin(node.address, 'acls', 'list', check=False).stderr
    node.stop()
    change(node, {KEY: None}).start()  # the stored ACL alone asks for nothing


def test_a_controller_that_has_lost_the_key_serves_nothing_while_it_waits_for_a_quorum(cluster):
    quorum.build(cluster, controllers=3, extra={**AUTHORIZER, 'metadata.log.max.snapshot.interval.ms': 100})
    kraft.start_all(cluster.nodes)
    first = cluster.nodes[0]
    kraft.wait_for('the registrations', lambda: len(guarded.Connection(first.controller_port).ask('DescribeCluster', 1, {'endpointType': 2})['brokers']) == 3)
    written = set(pathlib.Path(first.data).glob('*/*.checkpoint'))
    kraft.wait_for('a snapshot', lambda: set(pathlib.Path(first.data).glob('*/*.checkpoint')) - written)
    for node in cluster.nodes:
        node.kill()
    change(first, {KEY: None}).start()
    with guarded.Connection(first.controller_port) as connection, pytest.raises(OSError):
        connection.ask('DescribeUserScramCredentials', 0, {})
    cluster.nodes[1].start(wait=False)
    assert first.process.wait(60) != 0 and f'lacks {KEY}' in first.log_tail()
    first.process = None


def test_an_empty_value_is_admitted_but_reported_while_other_nodes_enforce(cluster):
    first = cluster.single(extra=AUTHORIZER)
    second = cluster.add(2, roles='broker', bootstrap=first.bootstrap, extra={KEY: ''})
    second.format(cluster.cluster_id)
    second.start()
    kraft.wait_for('the problem', lambda: 'node 2 allows everybody everything' in problems(first), 30, 0.2)


def test_an_empty_variable_turns_acls_off_too(cluster):
    node = cluster.single(extra=AUTHORIZER)
    node.stop()
    node.env = {'KAFKA_AUTHORIZER_CLASS_NAME': ''}
    change(node, {KEY: None}).start()


@pytest.mark.slow
def test_acls_are_turned_on_by_a_roll_and_the_first_acl_waits_for_its_end(cluster):
    quorum.build(cluster, controllers=1, brokers=2)
    kraft.start_all(cluster.nodes)
    controller, first, last = cluster.nodes
    for node in controller, first:
        node_logins.restart(node, ALLOWING).wait_answer()
    node_logins.restart(last, {})  # it may still restart as it is
    node_logins.restart(first, {KEY: None})  # and the first may go back
    node_logins.restart(first, ALLOWING)
    assert 'allows everybody' not in problems(first)
    for options in ['--dry-run'], []:
        refused = kraft.admin(first.address, *ADD_ACL, *options, check=False)
        assert refused.returncode != 0 and f'Node {last.id} would ignore this ACL' in refused.stderr
    last.stop()
    kraft.wait_for('the first ACL', lambda: kraft.admin(first.address, *ADD_ACL, check=False).returncode == 0, 30, 0.2)
    assert 'enforces ACLs' in refusal(last)
    change(last, ALLOWING).start()


# ---- a deleted user

def users(node, *args, password=None):
    kraft.admin(node.address, 'users', *args, input=password)


def logged_in(port, user, password, mechanism=MECHANISM):
    kraft.wait_for('the user', lambda: sasl.accepts(port, mechanism, user, password))
    client = sasl.Client(port)
    assert client.login(mechanism, user, password) == wire.NONE
    return client


@pytest.fixture(scope='module')
def pair():
    with kraft.Cluster() as cluster:
        brokers = node_logins.start(cluster, controllers=1, brokers=2)
        brokers.cluster_id = cluster.cluster_id
        yield brokers


def test_a_deletion_closes_the_users_connections_on_every_node_but_a_new_password_closes_none(pair):
    ports = [node.ports['INTERNAL'] for node in pair.nodes] + [pair.controllers[0].controller_port]
    for user in 'leaver', 'stayer':
        users(pair[11], 'set', user, password='first')
    leavers, stayers = ([logged_in(port, user, 'first') for port in ports] for user in ('leaver', 'stayer'))
    users(pair[11], 'set', 'stayer', password='second')
    users(pair[11], 'delete', 'stayer', '--mechanism', 'SCRAM-SHA-256')
    users(pair[11], 'delete', 'leaver')
    for client in leavers:
        with client:
            assert client.frame() is None
    for client in stayers:
        with client:
            assert client.call(wire.API_VERSIONS, 0, b'').i16() == wire.NONE
    assert 'user=leaver reason="the user\'s credential was deleted"' in pair[12].log_tail()


def test_a_user_that_is_created_again_at_once_loses_its_connections_too(pair):
    users(pair[11], 'set', 'leaked', password='known')
    with logged_in(pair[12].ports['INTERNAL'], 'leaked', 'known') as client:
        with kraft.frozen(pair[12]):
            users(pair[11], 'delete', 'leaked')
            users(pair[11], 'set', 'leaked', password='unknown')
        assert client.frame() is None


def test_a_deleted_user_loses_its_connection_to_the_quorum(pair):
    controller = pair.controllers[0]
    users(pair[11], 'set', 'guest', password='secret')
    hello = struct.pack('>BH', 1, 1) + wire.string(pair.cluster_id) + struct.pack('>i16sQQB', 9, os.urandom(16), 9, 0, 1)
    with logged_in(controller.controller_port, 'guest', 'secret') as peer:
        peer.socket.sendall(b'\xf0KRF' + wire.data(hello))
        assert peer.frame()
        users(pair[11], 'delete', 'guest')
        while peer.frame() is not None:
            pass


def test_the_nodes_keep_their_connections_if_their_own_user_is_deleted_by_force(cluster):
    broker = node_logins.start(cluster, controllers=1, brokers=1)[11]
    trial = 'users', 'delete', 'alice', '--dry-run'
    kraft.wait_for('the login report', lambda: 'without it' in kraft.admin(broker.address, *trial, check=False).stderr, 30, 0.1)
    users(broker, 'set', 'other', password='secret')
    with logged_in(cluster.nodes[0].controller_port, 'alice', 'alice-secret') as like_the_node, \
            logged_in(cluster.nodes[0].controller_port, 'other', 'secret') as other:
        users(broker, 'delete', 'alice', '--force')
        users(broker, 'delete', 'other')
        assert other.frame() is None
        assert like_the_node.call(wire.API_VERSIONS, 0, b'').i16() == wire.NONE
    users(broker, 'set', 'alice', password='alice-secret')


# ---- a listener without a host and without logins

PRIVATE = ['10.200.0.1', '172.31.0.1', '192.168.7.1', '100.127.0.1', 'fd00::1']
PUBLIC = ['203.0.113.7', '172.32.0.1', '100.128.0.1', '2001:db8:1::1']
ATTACHED, STATED = ['198.51.100.2', '2001:db8:2::2'], ['192.0.2.200', '2001:db8:3::1']


@pytest.fixture
def network():
    """A node's host, and a neighbour that routes for all the addresses above. Neither has a way out."""
    machines = hosts.Hosts(['node'])
    try:
        if not machines.namespaces:
            pytest.skip('needs network namespaces')
        machines.inside('node', 'ip', 'address', 'add', 'fd77::1/64', 'dev', 'eth0', 'nodad')
        machines.inside('clients', 'ip', 'address', 'add', 'fd77::2/64', 'dev', 'eth0', 'nodad')
        for gateway in machines.addresses['clients'], 'fd77::2':
            machines.inside('node', 'ip', '-6' if ':' in gateway else '-4', 'route', 'add', 'default', 'via', gateway)
        for address in PRIVATE + PUBLIC + ATTACHED + STATED:
            machines.inside('clients', 'ip', 'address', 'add', address, 'dev', 'eth0', *['nodad'] * (':' in address))
        yield machines
    finally:
        machines.close()


def is_answered(network, source, port):
    """A refusal closes the connection without a word."""
    with network.within('clients'):
        s = socket.create_connection(('fd77::1' if ':' in source else network.addresses['node'], port), 20, (source, 0))
    with s:
        try:
            s.sendall(b'GET /livez HTTP/1.0\r\n\r\n' if port == 9404 else wire.data(struct.pack('>hhih', wire.API_VERSIONS, 0, 1, -1)))
            return bool(s.recv(1))
        except ConnectionError:
            return False


def shakes_hands(network, source, port, identity):
    with network.within('clients'):
        done = subprocess.run(['openssl', 's_client', '-bind', f'{source}:0', '-connect', f'{network.addresses["node"]}:{port}', '-cert', identity.pem],
                              input='', capture_output=True, text=True, timeout=30, check=False)
    return 'BEGIN CERTIFICATE' in done.stdout


def test_an_open_listener_takes_no_public_address(cluster, network, tmp_path):
    here, authority = network.addresses['node'], certificates.Authority(tmp_path)
    identity = authority.issue('/CN=node')
    listeners = {'PLAINTEXT': ':9092', 'CONTROLLER': ':9093', 'ZEROS': '0.0.0.0:9094', 'NAMED': f'{here}:9095',
                 'SASL': ':9096', 'TLS': ':9097', 'MUTUAL': ':9098'}
    node = cluster.add(1, bootstrap=f'{here}:9093', extra={
        'listeners': ','.join(f'{name}://{at}' for name, at in listeners.items()), 'http.listener': ':9404', 'kraft.http.token': 'guards-only-the-console',
        'advertised.listeners': ','.join(f'{name}://{here}:{at[-4:]}' for name, at in listeners.items()),
        'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,ZEROS:PLAINTEXT,NAMED:PLAINTEXT,SASL:SASL_PLAINTEXT,TLS:SSL,MUTUAL:SSL',
        'ssl.keystore.location': identity.pem, 'ssl.truststore.location': authority.cert, 'listener.name.mutual.ssl.client.auth': 'required',
        'kraft.open.listener.networks': '192.0.2.128/25, 2001:db8:3::1', **sasl.listener_settings('SASL', ['PLAIN'])})
    node.format(cluster.cluster_id, '--standalone')
    node.start(wait=False, prefix=network.command('node'))
    kraft.wait_for('the start', lambda: 'Kafka Server started' in node.log_tail(100), 60)

    for port in 9092, 9093, 9094, 9404:
        assert [a for a in PRIVATE + PUBLIC + ATTACHED + STATED if is_answered(network, a, port)] == PRIVATE + STATED, port
    assert is_answered(network, PUBLIC[0], 9095) and is_answered(network, PUBLIC[0], 9096)
    assert [shakes_hands(network, a, port, identity) for a in (PRIVATE[0], PUBLIC[0]) for port in (9097, 9098)] == [True, True, False, True]
    line = next(line for line in pathlib.Path(node.log_path).read_text().splitlines() if 'refused a public address' in line)
    assert f'port=9092 client={PUBLIC[0]}' in line and 'kraft.open.listener.networks' in line

    network.inside('node', 'ip', 'address', 'add', '198.51.100.1/24', 'dev', 'eth0')
    network.inside('node', 'ip', 'address', 'add', '2001:db8:2::1/64', 'dev', 'eth0', 'nodad')
    kraft.wait_for('the new networks', lambda: all(is_answered(network, a, 9092) for a in ATTACHED), 30, 0.2)
    assert not is_answered(network, PUBLIC[0], 9092)


@pytest.mark.parametrize('value', ['example.com', '10.0.0.0/33', '10.0.0.0/8 11.0.0.0/8', '*'])
def test_a_mistake_in_the_networks_stops_the_start(cluster, value):
    node = cluster.add(1, extra={'kraft.open.listener.networks': value})
    node.write_config()
    done = subprocess.run([node.program, '--check-config', node.config], capture_output=True, text=True, check=False)
    assert done.returncode == 2 and f'has "{value}": write IP addresses or CIDR blocks' in done.stderr
