# SPDX-License-Identifier: Apache-2.0
"""A share group goes on working while a cluster of Apache Kafka 4.4 becomes Kraft and goes back."""
import contextlib
import time

import pytest
from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

import group_wire
import kraft
import moving
import replicated
import share_wire
import wire
from moving import KAFKA, KRAFT, PATIENCE
from share_member import ShareMember
from share_wire import ACCEPT, REJECT, RELEASE

pytestmark = [pytest.mark.extended, pytest.mark.timeout(1200)]
GROUP, STATE_TOPIC = 'jobs:eu', '__share_group_state'
PARTITIONS = 12  # enough for each broker to lead partitions whose state the other stores
VERDICTS = [RELEASE, ACCEPT, REJECT, ACCEPT]  # for the records of a round
SETTINGS = {'share.coordinator.state.topic.num.partitions': 4, 'share.coordinator.state.topic.replication.factor': 2,
            'share.coordinator.state.topic.prune.interval.ms': 1000, 'share.coordinator.cold.partition.snapshot.interval.ms': 1000,
            'share.coordinator.snapshot.update.records.per.snapshot': 5, 'leader.imbalance.check.interval.seconds': 1}


class Work:
    """Each round adds a batch to every partition and releases its first record, so the next round needs the stored state."""

    def __init__(self, nodes):
        self.nodes, self.brokers, self.rounds = nodes, replicated.Brokers(nodes.brokers), 0

    def has_preferred_leaders(self):
        return all(p.leader == p.replicas[0] for node in self.nodes.brokers for topic in ('jobs', 'dlq.jobs', STATE_TOPIC, group_wire.OFFSETS_TOPIC)
                   for p in replicated.partitions(node, topic))

    def consume(self, node, partitions):
        base = self.rounds * len(VERDICTS)
        expected = {base + i: 1 for i in range(len(VERDICTS))} | ({base - len(VERDICTS): 2} if base else {})
        counts = {p: {} for p in partitions}
        with share_wire.ShareSession(node.port, GROUP, partitions, 'worker') as session:
            while any(len(got) < len(expected) for got in counts.values()):
                for partition, ranges in session.acquire().items():
                    counts[partition] |= {offset: count for first, last, count in ranges for offset in range(first, last + 1)}
            assert counts == dict.fromkeys(partitions, expected)
            acks = [(offset, offset, VERDICTS[offset - base] if offset >= base else ACCEPT) for offset in sorted(expected)]
            answers = session.acknowledge(dict.fromkeys(partitions, acks), close=True)
            assert {p: a.ack_error for p, a in answers.items()} == dict.fromkeys(partitions, wire.NONE)

    def lags(self):
        with ShareMember(group_wire.coordinator(self.nodes.brokers, GROUP).port, GROUP) as admin:
            return [lag for _, _, lag in admin.offsets().values()]

    def round(self):
        kraft.wait_for('preferred leaders', self.has_preferred_leaders, PATIENCE, 0.3)
        assigned = share_wire.join(self.nodes.brokers, GROUP, 'worker', ['jobs'], PARTITIONS)
        self.nodes.wait_in_sync(STATE_TOPIC)
        for index in range(PARTITIONS):
            values = [b'%d/%d' % (index, self.rounds * len(VERDICTS) + i) for i in range(len(VERDICTS))]
            self.brokers.produce('jobs', wire.batch(values, time=int(time.time() * 1000)), index)
        for node in self.nodes.brokers:
            self.consume(node, [p for p in assigned if replicated.partitions(node, 'jobs')[p[1]].leader == node.id])
        kraft.wait_for('a lag of the released records', lambda: self.lags() == [1] * PARTITIONS, PATIENCE, 0.3)
        self.rounds += 1

    def state_log_starts(self):
        starts = []
        for index in range(SETTINGS['share.coordinator.state.topic.num.partitions']):
            with wire.Client(self.brokers.wait_leader(STATE_TOPIC, index).port) as client:
                starts.append(client.list_offset(STATE_TOPIC, -2, index)[2])
        return sum(starts)

    def assert_letters(self):
        """Both write the same letters. A leader that stops may leave a duplicate."""
        expected = {(index % 2, b'%d/%d' % (index, offset),
                     (('__dlq.errors.topic', b'jobs'), ('__dlq.errors.partition', b'%d' % index), ('__dlq.errors.offset', b'%d' % offset),
                      ('__dlq.errors.group', GROUP.encode()), ('__dlq.errors.delivery.count', b'1'), ('__dlq.errors.message', b'Offset rejected by client.')))
                    for index in range(PARTITIONS) for offset in range(VERDICTS.index(REJECT), self.rounds * len(VERDICTS), len(VERDICTS))}
        letters = set()
        with contextlib.closing(Consumer({**self.nodes.settings(), 'group.id': 'check', 'enable.auto.commit': False})) as consumer:
            def has_all():
                letters.update((m.partition(), m.value(), tuple(m.headers())) for m in consumer.consume(1000, 0.2) if not m.error())
                return len(letters) >= len(expected)
            consumer.assign([TopicPartition('dlq.jobs', index, 0) for index in range(2)])
            kraft.wait_for('dead letters', has_all, PATIENCE)
        assert letters == expected


def test_a_share_group_continues_on_kraft_beside_kafka_and_back(cluster):
    nodes = moving.Cluster(cluster, '4.4.0', controllers=1, brokers=2, dynamic=True)
    for node in nodes.nodes:
        node.extra |= SETTINGS
    nodes.start()
    nodes.create_topics('jobs', partitions=PARTITIONS)
    admin = AdminClient(nodes.settings())
    admin.create_topics([NewTopic('dlq.jobs', 2, 2, config={'errors.deadletterqueue.group.enable': 'true'})])['dlq.jobs'].result(PATIENCE)
    for node in nodes.brokers:
        for key, value in (('share.auto.offset.reset', 'earliest'), ('errors.deadletterqueue.topic.name', 'dlq.jobs'),
                           ('errors.deadletterqueue.copy.record.enable', 'true')):
            share_wire.configure(node.port, GROUP, key, value)
    nodes.wait_in_sync('dlq.jobs')
    work = Work(nodes)
    work.round()
    nodes.check_before_moving()

    order = nodes.brokers + nodes.controllers
    for kind, sequence in (KRAFT, order), (KAFKA, order[::-1]):
        pruned = kraft.wait_for('a pruned state log', work.state_log_starts, PATIENCE, 0.3)
        for node in sequence:
            nodes.swap(node, kind)
            work.round()
        kraft.wait_for('more pruning', lambda pruned=pruned: work.state_log_starts() > pruned, PATIENCE, 0.3)
    work.assert_letters()
    for node in nodes.nodes:
        assert 'Z ERROR ' not in node.log_tail(100_000)  # only Kraft's times end in Z
