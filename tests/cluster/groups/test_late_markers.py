# SPDX-License-Identifier: Apache-2.0
"""A marker that the network has delayed does not end the next transaction of a producer with version 1 of the protocol."""
import socket
import struct

import kraft
import pytest
import quorum
import replicated
from kafka_disguise import Disguise, receive_frame
from txn_wire import STATE_TOPIC, WRITE_MARKERS, Producer, read

SETTINGS = replicated.SETTINGS | {'transaction.state.log.min.isr': 1, 'transaction.state.log.replication.factor': 1, 'offsets.topic.replication.factor': 1}


def exchange(server, frame):
    server.sendall(struct.pack('>i', len(frame)) + frame)
    return receive_frame(server)


class SlowLine(Disguise):
    """Keeps the first request with markers until it is told to deliver it, and breaks its connection."""
    kept = None

    def respond(self, server, request):
        if self.kept is None and struct.unpack_from('>h', request) == (WRITE_MARKERS,):
            self.kept = request
            raise OSError('delayed')
        return exchange(server, request)

    def deliver(self):
        with socket.create_connection((kraft.HOST, self.target), timeout=60) as server:
            exchange(server, self.kept)


@pytest.fixture
def site(cluster):
    """A coordinator, the leader of a topic and of the groups' offsets, and the line from the first to the second."""
    (controller,), (coordinator, leader) = quorum.build(cluster, 1, 2, extra=SETTINGS)
    port, = kraft.free_ports(1)
    with SlowLine(port, leader.port) as line:
        leader.extra = leader.extra | {'advertised.listeners': f'PLAINTEXT://{kraft.HOST}:{port}'}
        leader.write_config()
        kraft.start_all([controller, coordinator, leader])
        for topic, home in (STATE_TOPIC, coordinator), ('__consumer_offsets', leader), ('t', leader):
            replicated.Brokers([coordinator, leader]).create_topic(topic, [[home.id]])
        yield {'coordinator': coordinator, 'leader': leader}, line


@pytest.mark.parametrize('first_commits, restarted', [(True, None), (False, None), (True, 'leader'), (False, 'coordinator')])
def test_a_late_marker_leaves_the_next_transaction_alone(site, first_commits, restarted):
    nodes, line = site
    p = Producer(nodes.values(), version=1)
    assert (p.send('t', 'first'), p.send_offset('g', 't', 1), p.end(first_commits)) == (0, 0, 0)
    assert p.add('t') == 0  # once the second copy of the marker is written
    if restarted:
        nodes[restarted].stop()
        nodes[restarted].start()
    assert (p.produce('t', 'second'), p.send_offset('g', 't', 2)) == (0, 0)
    line.deliver()
    assert p.end(not first_commits) == 0
    assert p.add('t') == 0
    assert (read(nodes['coordinator'], 't'), p.stable_offset('g', 't')) == ((['first'], 1) if first_commits else (['second'], 2))
