# SPDX-License-Identifier: Apache-2.0
"""Nodes that log in to each other: the quorum, controller channels and replica fetchers."""
import os
import pathlib
import struct
import subprocess

import pytest

import certificates
import kraft
import quorum
import replicated
import sasl
import share_wire
import wire

QUORUM_MAGIC, HELLO, REFUSED = b'\xf0KRF', 1, 3
AUTHORIZER = {'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer', 'super.users': 'User:node;User:ANONYMOUS'}


def node_settings(mechanism):
    return {**sasl.listener_settings('INTERNAL', [mechanism]), **sasl.listener_settings('CONTROLLER', [mechanism]), 'inter.broker.listener.name': 'INTERNAL',
            'sasl.mechanism.inter.broker.protocol': mechanism, 'sasl.mechanism.controller.protocol': mechanism}


def start_all(cluster):
    brokers = [node.start(wait=False) for node in cluster.nodes]
    brokers = [node for node in brokers if 'broker' in node.roles]
    for node in brokers:
        node.wait_answer(60)
    return replicated.Brokers(brokers)


def start(cluster, mechanism, protocol='SASL_PLAINTEXT', extra=None, **shape):
    quorum.build(cluster, extra=replicated.SETTINGS, options=[sasl.ADD_SCRAM] * 3, **shape)
    for node in cluster.nodes:
        sasl.add_listeners(node, {**node_settings(mechanism), **(extra or {})}, controller=protocol, INTERNAL=protocol)
    return start_all(cluster)


def logs(cluster):
    return ''.join(pathlib.Path(node.log_path).read_text() for node in cluster.nodes)


@pytest.mark.parametrize('mechanism,protocol', [('PLAIN', 'SASL_PLAINTEXT'), ('SCRAM-SHA-512', 'SASL_SSL'), ('OAUTHBEARER', 'SASL_SSL')])
def test_replication_and_failover(cluster, tmp_path, mechanism, protocol):
    with sasl.Provider(tmp_path) as provider:
        extra = {**provider.settings, **certificates.Authority(tmp_path).issue('node').properties(), **AUTHORIZER}
        brokers = start(cluster, mechanism, protocol, extra, combined=True)
        leader = quorum.wait_leader(brokers[1])
        others = [i for i in (1, 2, 3) if i != leader]
        brokers.create_topic('events', [[leader, *others]])
        brokers.produce('events', wire.batch())
        brokers.wait_equal('events', [1, 2, 3])
        brokers[leader].kill()
        assert brokers.produce('events', wire.batch()) == 1
        brokers.wait_equal('events', others)
        survivor = brokers[others[0]]
        kraft.wait_for('health', lambda: subprocess.run([survivor.program, '--health', survivor.config], check=False).returncode == 0, step=0.2)
        survivor.stop()
    assert 'authentication failed' not in logs(cluster) and '-secret' not in logs(cluster)


@pytest.mark.slow
def test_nodes_and_kraft_admin_renew_tokens_and_sessions(cluster, tmp_path, background):
    with sasl.Provider(tmp_path) as provider:
        provider.token_seconds = 15
        brokers = start(cluster, 'OAUTHBEARER', extra=provider.settings, controllers=1, brokers=2)
        brokers.create_topic('events', [[11, 12]])
        consumer = background(kraft.tool('kraft-admin'), 'consume', '--topic', 'events', '--from-beginning',
                              '--bootstrap-server', f'{kraft.HOST}:{brokers[11].ports["INTERNAL"]}',
                              '--command-config', sasl.client_file(tmp_path / 'client', 'OAUTHBEARER', extra=provider.settings))
        with sasl.Client(brokers[11].ports['INTERNAL']) as witness:
            witness.login('OAUTHBEARER', None, provider.keys[0].token(sub='witness', seconds=17))
            kraft.wait_for('end of the first tokens', lambda: not witness.is_served(), 60, 0.2)
        brokers.produce('events', wire.batch([b'late']))
        brokers.wait_equal('events', [11, 12])
        kraft.wait_for('the record', lambda: consumer.lines() == ['late'])
        brokers[12].kill()
        kraft.wait_for("result of the controller's probe", lambda: 'process is gone' in cluster.nodes[0].log_tail())
    assert [line for line in logs(cluster).splitlines() if 'authentication failed' in line and 'witness' not in line] == []


@pytest.mark.slow
def test_share_state_needs_cluster_action_and_dead_letters_wait_for_write(cluster, tmp_path):
    quorum.build(cluster, controllers=1, brokers=2, options=[sasl.ADD_SCRAM],
                 extra={**replicated.SETTINGS, 'offsets.topic.num.partitions': 1, 'share.coordinator.state.topic.num.partitions': 1})
    settings = {**node_settings('SCRAM-SHA-512'), **certificates.Authority(tmp_path).issue('node').properties(), **AUTHORIZER}
    for node in cluster.nodes:
        sasl.add_listeners(node, {**settings, **({'super.users': 'User:ANONYMOUS'} if 'broker' in node.roles else {})},
                           controller='SASL_SSL', INTERNAL='SASL_SSL')
    brokers = start_all(cluster)
    allow = ('acls', 'add', '--principal', 'User:node', '--operation')
    kraft.admin(brokers[11].address, *allow, 'cluster-action', '--cluster')
    brokers.create_topic('jobs', [[11], [12]])  # so one leader is not the share coordinator
    brokers.create_topic('dlq.jobs', [[12]], {'errors.deadletterqueue.group.enable': 'true'})
    for node in brokers.nodes:
        share_wire.configure(node.port, 'g', 'share.auto.offset.reset', 'earliest')
        share_wire.configure(node.port, 'g', 'errors.deadletterqueue.topic.name', 'dlq.jobs')
    for node, partition in zip(brokers.nodes, share_wire.join(brokers.nodes, 'g', 'worker', ['jobs'], 2), strict=True):
        brokers.produce('jobs', wire.batch(), partition[1])
        with share_wire.ShareSession(node.port, 'g', [partition]) as session:
            assert session.acquire() == {partition: [(0, 0, 1)]}
            assert session.acknowledge({partition: [(0, 0, share_wire.REJECT)]})[partition].ack_error == wire.NONE
    kraft.wait_for('the reason in the log', lambda: 'needs WRITE on the dead-letter topic' in logs(cluster), 60)
    kraft.admin(brokers[11].address, *allow, 'write', '--topic', 'dlq.jobs')
    with wire.Client(brokers[12].port) as client:
        kraft.wait_for('both dead letters', lambda: client.end_offset('dlq.jobs') >= 2, 60)


@pytest.mark.slow
def test_cluster_action_is_enough_to_compare_and_repair_logs(cluster, tmp_path):
    extra = {**certificates.Authority(tmp_path).issue('node').properties(), **AUTHORIZER, 'kraft.election.recovery.wait.ms': 600000}
    brokers = start(cluster, 'SCRAM-SHA-512', 'SASL_SSL', extra, controllers=1, brokers=2)
    kraft.admin(brokers[11].address, 'acls', 'add', '--principal', 'User:node', '--operation', 'cluster-action', '--cluster')
    brokers.create_topic('events', [[11, 12]])
    for _ in range(3):
        brokers.produce('events', wire.batch([b'r' * 100]))
    stored = brokers.wait_equal('events', [11, 12])
    brokers[11].stop()  # a sync point: recovery would cut a log at damage above it
    brokers[11].start()
    brokers.wait_isr('events', [11, 12])
    for node in cluster.nodes:
        node.kill()
        node.reboot()
        node.extra['super.users'] = 'User:ANONYMOUS'
        node.write_config()
    damaged = bytearray(stored)
    damaged[len(stored) // 2] ^= 1
    pathlib.Path(brokers[11].data, 'events-0', f'{0:020}.log').write_bytes(damaged)
    start_all(cluster)
    brokers.wait_isr('events', [11, 12])
    kraft.admin(brokers[11].address, 'partitions', 'verify', '--topic', 'events', check=False)
    kraft.wait_for('repair', lambda: 'repaired a damaged range' in logs(cluster))
    assert brokers.wait_equal('events', [11, 12]) == stored
    assert "compared the replicas' logs" in logs(cluster)


def test_a_scram_quorum_restarts_with_the_credentials_of_its_log(cluster):
    mechanism = 'SCRAM-SHA-256'
    brokers = start(cluster, mechanism, combined=True)
    kraft.admin(brokers[1].address, 'users', 'set', '--user', 'successor', input='new-secret')
    kraft.admin(brokers[1].address, 'users', 'delete', '--user', 'alice', '--mechanism', mechanism)
    kraft.wait_for('deletion', lambda: not any(sasl.accepts(node.controller_port, mechanism) for node in cluster.nodes))
    for node in cluster.nodes:
        node.kill()
        node.extra['listener.name.controller.scram-sha-256.sasl.jaas.config'] = sasl.login_entry(mechanism, 'successor', 'new-secret')
        node.write_config()
    alone = brokers[1].start(wait=False)

    def accepts_successor():
        try:
            return sasl.accepts(alone.controller_port, mechanism, 'successor', 'new-secret')
        except OSError:
            return False
    kraft.wait_for('login without a leader', accepts_successor)
    assert not sasl.accepts(alone.controller_port, mechanism)
    brokers[2].start()


def test_a_new_controller_joins_and_a_wrong_password_is_reported(cluster):
    mechanism = 'SCRAM-SHA-512'
    first = start(cluster, mechanism, controllers=1, combined=True)[1]
    for node_id, password in ((2, 'node-secret'), (3, 'wrong')):
        settings = {**node_settings(mechanism), 'controller.quorum.auto.join.enable': 'true',
                    'listener.name.controller.scram-sha-512.sasl.jaas.config': sasl.login_entry(mechanism, 'node', password)}
        node = sasl.add_listeners(cluster.add(node_id, roles='controller', bootstrap=first.bootstrap), settings, controller='SASL_PLAINTEXT')
        node.format(cluster.cluster_id, '--no-initial-controllers', *sasl.ADD_SCRAM)
        node.start(wait=False)
    kraft.wait_for('error in the log', lambda: 'login to another node failed' in node.log_tail())
    kraft.wait_for('second voter', lambda: 'is now a voter' in cluster.nodes[1].log_tail(), 60, 0.1)


def test_raft_messages_need_a_login_and_cluster_action(cluster):
    node = start(cluster, 'PLAIN', extra=AUTHORIZER, controllers=1, combined=True)[1]
    hello = struct.pack('>BH', HELLO, 1) + wire.string('another-cluster') + struct.pack('>i16sQQB', 9, os.urandom(16), 9, 0, 1)

    def reaches_quorum(prepare, before=b''):
        """The quorum answers a hello from another cluster with a refusal."""
        with sasl.Client(node.controller_port) as peer:
            prepare(peer)
            peer.socket.sendall(before + QUORUM_MAGIC + wire.data(hello))
            return any(frame[:1] == bytes([REFUSED]) for frame in iter(peer.frame, None))

    assert reaches_quorum(lambda peer: peer.login('PLAIN', 'node'))
    assert reaches_quorum(lambda peer: peer.handshake('PLAIN', 0), wire.data(b'\0node\0node-secret'))
    assert not reaches_quorum(lambda peer: peer.handshake('PLAIN', 0), wire.data(b'\0node\0wrong'))
    assert not reaches_quorum(lambda peer: None)
    assert not reaches_quorum(lambda peer: peer.call(wire.API_VERSIONS, 0, b''))
    assert not reaches_quorum(lambda peer: peer.handshake('PLAIN'))
    assert not reaches_quorum(lambda peer: peer.login('PLAIN', 'alice'))
    node.stop()
