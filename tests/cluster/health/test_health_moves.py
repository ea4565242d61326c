# SPDX-License-Identifier: Apache-2.0
"""A move raises no alarm."""
import json

import kraft
import messages
import replicated
import wire
from kafka_disguise import Disguise, receive_frame

LIST_PARTITION_REASSIGNMENTS = 46
NO_MOVES = bytes(7) + b'\0\1\0'  # header tags, throttle time, error; no message, no topics, no tags


class FromBeforeTheMove(Disguise):
    """Lists no move, as the controller does a moment before one begins or after it has ended."""

    asked = False

    def respond(self, server, request):
        if int.from_bytes(request[:2], 'big') == LIST_PARTITION_REASSIGNMENTS:
            self.asked = True
            return request[4:8] + NO_MOVES
        server.sendall(len(request).to_bytes(4, 'big') + request)
        return receive_frame(server)


def test_a_replica_that_is_being_added_is_not_missed_whatever_the_list_of_moves_says(cluster):
    brokers = replicated.start(cluster, 2)
    brokers.create_topic('t', [[11]])
    for _ in range(20):
        brokers.produce('t', wire.batch([bytes(500000)]))
    node = brokers[11]
    kraft.admin(node.address, 'partitions', 'move', '--topic', 't', '--partition', '0', '--to', '12', '--throttle', '2000')
    kraft.wait_for('the move', lambda: len(replicated.partitions(node, 't')[0].replicas) == 2)
    port, = kraft.free_ports(1)
    with FromBeforeTheMove(port, node.port) as proxy:
        report = json.loads(kraft.admin(f'{kraft.HOST}:{port}', 'health', '--output', 'json', check=False).stdout)
    assert (proxy.asked, len(replicated.partitions(node, 't')[0].isr)) == (True, 1)
    assert (report['problems'], report['under_replicated_partitions']) == ([], 0)


def test_a_new_replica_does_not_make_up_for_an_original_one(cluster):
    brokers = replicated.start(cluster, 4)
    brokers.create_topic('t', [[11, 12]])
    for broker in 12, 14:
        brokers[broker].stop()
    node = brokers[11]
    move = {'partitionIndex': 0, 'replicas': [11, 12, 13, 14]}
    connection = messages.Connection(node.port)
    connection.call('AlterPartitionReassignments', 0, {'timeoutMs': 10000, 'topics': [{'name': 't', 'partitions': [move]}]})
    connection.close()
    brokers.wait_isr('t', [11, 13])
    report = json.loads(kraft.admin(node.address, 'health', '--output', 'json', check=False).stdout)
    assert report['under_replicated_partitions'] == 1
