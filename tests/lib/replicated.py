# SPDX-License-Identifier: Apache-2.0
"""Clusters of several brokers for tests: topics with chosen replicas, their leaders and ISRs, and the replicas' files."""
import collections
import glob
import os
import struct

import kraft
import quorum
import wire

Partition = collections.namedtuple('Partition', 'leader replicas isr')
SETTINGS = {'auto.create.topics.enable': 'false', 'auto.leader.rebalance.enable': 'false', 'log.retention.ms': -1,
            'broker.heartbeat.interval.ms': 200, 'replica.fetch.backoff.ms': 100}
NOT_YET_LEADER = (3, 5, 6)  # errors of a broker whose metadata is behind


def start(cluster, brokers=3, controllers=1, extra=None):
    """Starts controllers 1.. and brokers 11.., and waits until the brokers know each other."""
    voters, nodes = quorum.build(cluster, controllers, brokers, extra={**SETTINGS, **(extra or {})})
    for node in voters + nodes:
        node.start(wait=False)
    for node in nodes:
        node.wait_answer()
    kraft.wait_for('complete list of brokers', lambda: all(len(kraft.live_brokers(n.port)) == brokers for n in nodes))
    return Brokers(nodes, voters)


def partitions(node, topic):
    """The topic's partitions as this broker sees them; empty while it does not know the topic."""
    with wire.Client(node.port, host=node.host) as client:
        r = client.call(wire.METADATA, 4, wire.array([wire.string(topic)]) + b'\0')
    r.i32(), r.array(lambda: (r.i32(), r.string(), r.i32(), r.string())), r.string(), r.i32()
    r.i32(), r.i16(), r.string(), r.take('b')
    rows = r.array(lambda: (r.i16(), r.i32(), Partition(r.i32(), r.array(r.i32), sorted(r.array(r.i32)))))
    return [partition for _, _, partition in sorted(rows, key=lambda row: row[1])]


def log_bytes(directory, topic, partition=0):
    """The segments of a replica in one log directory, joined."""
    joined = b''
    for path in sorted(glob.glob(os.path.join(directory, f'{topic}-{partition}', '*.log'))):
        try:
            with open(path, 'rb') as f:
                joined += f.read()
        except FileNotFoundError:  # truncated meanwhile
            pass
    return joined


class Brokers:
    """Running brokers by id: brokers[11] is a kraft.Node."""

    def __init__(self, nodes, controllers=()):
        self.nodes, self.controllers = list(nodes), list(controllers)

    def __getitem__(self, node_id):
        return next(n for n in self.nodes if n.id == node_id)

    @property
    def bootstrap(self):
        return ','.join(n.address for n in self.nodes)

    def running(self):
        return [n for n in self.nodes if n.running()]

    def create_topic(self, topic, assignment, configs=None):
        """`assignment` has a list of broker ids for each partition. Waits until all running brokers know the topic."""
        replicas = [struct.pack('>i', i) + wire.array([struct.pack('>i', b) for b in ids]) for i, ids in enumerate(assignment)]
        settings = [wire.string(k) + wire.string(str(v)) for k, v in (configs or {}).items()]
        entry = wire.string(topic) + struct.pack('>ih', -1, -1) + wire.array(replicas) + wire.array(settings)
        with wire.Client(self.running()[0].port) as client:
            r = client.call(wire.CREATE_TOPICS, 4, wire.array([entry]) + struct.pack('>ib', 30000, 0))
        r.i32(), r.i32(), r.string()
        assert r.i16() == wire.NONE, r.string()
        self.wait_topic(topic)

    def wait_topic(self, topic):
        """Until all running brokers know the topic."""
        kraft.wait_for(f'topic {topic}', lambda: all(partitions(n, topic) for n in self.running()))

    def wait_leader(self, topic, partition=0):
        """The running broker that leads the partition."""
        return kraft.wait_for(f'leader of {topic}-{partition}',
                              lambda: next((n for n in self.running() if partitions(n, topic)[partition].leader == n.id), None))

    def wait_isr(self, topic, isr, partition=0):
        """Until every member of `isr` sees exactly that ISR."""
        kraft.wait_for(f'ISR {isr} of {topic}-{partition}',
                       lambda: all(partitions(self[i], topic)[partition].isr == sorted(isr) for i in isr), 30)

    def produce(self, topic, batch, partition=0, acks=-1):
        """Sends a batch to the leader and returns its base offset."""
        def attempt():
            with wire.Client(self.wait_leader(topic, partition).port, timeout=40) as client:
                answer = client.produce(topic, batch, partition, acks, timeout=30000)
            return None if answer[0] in NOT_YET_LEADER else answer
        error, offset = kraft.wait_for('leader that takes the batch', attempt)
        assert error == wire.NONE, error
        return offset

    def append(self, topic, batch):
        """Has the leader store a batch without waiting for a follower, which acks=1 may do."""
        leader = self.wait_leader(topic)
        before = log_bytes(leader.data, topic)
        with wire.Client(leader.port) as client:
            client.send_produce(topic, batch, acks=0)
            kraft.wait_for('batch in the log', lambda: len(log_bytes(leader.data, topic)) >= len(before) + len(batch), step=0.002)

    def wait_equal(self, topic, ids, partition=0):
        """Until these brokers store the same, non-empty bytes; returns them."""
        def common():
            logs = {log_bytes(self[i].data, topic, partition) for i in ids}
            return len(logs) == 1 and logs.pop()
        return kraft.wait_for(f'equal replicas of {topic}-{partition}', common, 30, 0.05)
