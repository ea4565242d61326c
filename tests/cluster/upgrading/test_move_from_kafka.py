# SPDX-License-Identifier: Apache-2.0
"""Running clusters of Apache Kafka become Kraft and go back, as docs/start/migrating.md describes. `pytest -s` shows the pauses."""
import collections
import contextlib
import itertools
import re
import threading
import time

import pytest
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AclBinding, AclOperation, AclPermissionType, AdminClient, ResourcePatternType, ResourceType

import certificates
import kraft
import moving
import sasl
from moving import KAFKA, KRAFT, PATIENCE

pytestmark = [pytest.mark.extended, pytest.mark.timeout(1200)]
PARTITIONS = 6


class Clients:
    """An idempotent producer and a member of a group that run all the time, and a transactional producer."""

    def __init__(self, settings, protocol):
        self.settings, self.stopping = settings, threading.Event()
        self.sent, self.acknowledged, self.consumed, self.errors, self.slowest = 0, [], [], [], 0.0
        self.committed, self.open = [], []
        self.producer = Producer({**settings, 'enable.idempotence': True})
        self.consumer = Consumer({**settings, 'group.id': 'readers', 'group.protocol': protocol, 'auto.offset.reset': 'earliest'})
        self.consumer.subscribe(['events'])
        self.transactional = Producer({**settings, 'transactional.id': 'ledger', 'transaction.timeout.ms': 900_000})
        self.transactional.init_transactions(PATIENCE)
        self.thread = threading.Thread(target=self.run)

    def delivered(self, error, message):
        if error:
            self.errors.append(error)
            return
        self.acknowledged.append((message.partition(), message.offset(), message.value()))
        self.slowest = max(self.slowest, message.latency())

    def poll(self):
        self.producer.poll(0)
        self.consumed += [(m.partition(), m.offset(), m.value()) for m in self.consumer.consume(1000, 0) if not m.error()]

    def run(self):
        while not self.stopping.wait(0.05):
            self.producer.produce('events', b'%d' % self.sent, partition=self.sent % PARTITIONS, on_delivery=self.delivered)
            self.sent += 1
            self.poll()

    def catch_up(self):
        """Waits for what was sent until now, and returns the slowest acknowledgement since the last call."""
        values = {b'%d' % i for i in range(self.sent + PARTITIONS)}
        for records in self.acknowledged, self.consumed:
            kraft.wait_for('records', lambda records=records: self.errors or values <= {r[2] for r in records[:]}, PATIENCE, 0.2)
        assert not self.errors
        slowest, self.slowest = self.slowest, 0.0
        return slowest

    def write_in_transaction(self):
        if not self.open:
            self.transactional.begin_transaction()
        for partition in range(PARTITIONS):
            self.open.append(b'%d' % time.monotonic_ns())
            self.transactional.produce('ledger', self.open[-1], partition=partition)
        assert self.transactional.flush(PATIENCE) == 0

    def end_transaction(self, commit):
        (self.transactional.commit_transaction if commit else self.transactional.abort_transaction)(PATIENCE)
        self.committed += self.open if commit else []
        self.open = []

    def read(self, topic):
        """The committed records, as a new consumer sees them."""
        records, ended = [], set()
        with contextlib.closing(Consumer({**self.settings, 'group.id': 'check', 'enable.auto.commit': False, 'enable.partition.eof': True})) as consumer:
            consumer.assign([TopicPartition(topic, p, 0) for p in range(PARTITIONS)])

            def at_end():
                for m in consumer.consume(1000, 0.2):
                    if not m.error():
                        records.append((m.partition(), m.offset(), m.value()))
                    elif m.error().code() == KafkaError._PARTITION_EOF:
                        ended.add(m.partition())
                return len(ended) == PARTITIONS
            kraft.wait_for(f'end of {topic}', at_end, PATIENCE)
        return sorted(records)

    def wait_ledger(self):
        kraft.wait_for('exactly the committed transactions', lambda: sorted(r[2] for r in self.read('ledger')) == self.committed, 60)

    def assert_nothing_lost_or_repeated(self):
        self.stopping.set()
        self.thread.join()
        assert self.producer.flush(PATIENCE) == 0 and not self.errors
        kraft.wait_for('last records', lambda: self.poll() or len(set(self.consumed)) >= self.sent, PATIENCE, 0.1)
        written = [(i % PARTITIONS, i // PARTITIONS, b'%d' % i) for i in range(self.sent)]
        assert sorted(self.consumed) == self.read('events') == sorted(written)
        # librdkafka reports no offset for a batch whose response was lost, and which it takes as stored because a later one is.
        assert sorted(int(value) for _, _, value in self.acknowledged) == list(range(self.sent))
        assert set(written[-PARTITIONS:]) <= {record for record in self.acknowledged if record[1] is not None} <= set(written)
        try:
            self.consumer.commit(asynchronous=False)
        except KafkaException as e:  # the automatic commit may have been first
            assert e.args[0].code() == KafkaError._NO_OFFSET
        positions = self.consumer.committed([TopicPartition('events', p) for p in range(PARTITIONS)], PATIENCE)
        assert {p.partition: p.offset for p in positions} == collections.Counter(r[0] for r in written)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        self.thread.join()


def there_and_back(nodes, protocol='classic', client=None, swap=None, check=lambda: None):
    """Separate brokers move first and go back last. `check` runs before, between and after the two moves."""
    order = [n for n in nodes.nodes if n not in nodes.controllers] + nodes.controllers
    swap = swap or nodes.swap
    nodes.create_topics('events', 'ledger', partitions=PARTITIONS)
    settings = {**nodes.settings(), **(client or {})}
    with Clients(settings, protocol) as clients, contextlib.closing(Consumer({**settings, 'group.id': 'paused'})) as paused:
        clients.catch_up()
        paused.commit(offsets=[TopicPartition('events', 0, 1)], asynchronous=False)
        nodes.wait_pruned()
        nodes.check_before_moving()
        check()
        for kind, sequence in (KRAFT, order), (KAFKA, order[::-1]):
            clients.write_in_transaction()
            clients.end_transaction(commit=False)
            clients.write_in_transaction()
            nodes.wait_in_sync()
            clients.catch_up()
            for node in sequence:
                swap(node, kind)
                print(f'node {node.id} ({node.roles}) to {kind}: slowest acknowledgement {clients.catch_up():.2f} s')
            clients.wait_ledger()  # without the open transaction
            clients.write_in_transaction()
            clients.end_transaction(commit=True)
            clients.wait_ledger()
            assert paused.committed([TopicPartition('events', 0)], PATIENCE)[0].offset == 1
            check()
        time.sleep(2 * moving.SETTINGS['log.cleaner.backoff.ms'] / 1000)  # Kafka's cleaner reads Kraft's checkpoints
        clients.assert_nothing_lost_or_repeated()
        print(f'{clients.sent} records')
    for node in nodes.nodes:
        log = node.log_tail(100_000)
        assert 'Z ERROR ' not in log and 'kraft-format recover' not in log  # only Kraft's times end in Z
        assert not re.search(r'ERROR .*(LogCleaner|log-cleaner)', log)
        assert 'Directory assignment is not supported' not in log  # Kafka's error below metadata.version 3.7


def test_one_node_of_kafka_4_4(cluster):
    nodes = moving.Cluster(cluster, '4.4.0', controllers=1, brokers=0, dynamic=True, disks=2)
    nodes.start()
    there_and_back(nodes, protocol='consumer')


def test_a_controller_and_a_broker_of_kafka_3_7(cluster):
    nodes = moving.Cluster(cluster, '3.7.2', controllers=1, brokers=1, dynamic=False)
    nodes.start('--release-version', '3.6')  # its controllers do not register, and refuse DescribeCluster
    there_and_back(nodes)


def test_three_controllers_and_three_brokers_of_kafka_3_9(cluster):
    nodes = moving.Cluster(cluster, '3.9.1', controllers=3, brokers=3, dynamic=True, disks=2)
    nodes.start()
    there_and_back(nodes)


def test_three_combined_nodes_of_kafka_3_9_with_crashes(cluster):
    nodes = moving.Cluster(cluster, '3.9.1', controllers=3, brokers=0, dynamic=False)

    def swap(node, kind):
        """Kafka dies on the node that takes the majority with it, and then Kraft on a node of the new majority."""
        crash = node.id == 2 and kind == KRAFT
        nodes.swap(node, kind, kill=crash)
        if crash:
            nodes.swap(node, kind, kill=True)

    nodes.start()
    there_and_back(nodes, swap=swap)


def test_three_combined_nodes_of_kafka_4_4_with_tls_logins_and_acls(cluster):
    nodes = moving.Cluster(cluster, '4.4.0', controllers=3, brokers=0, dynamic=True, disks=2)
    authority = certificates.Authority(cluster.root)
    for node in nodes.nodes:
        node.extra |= {'listeners': f'CLIENT://{node.address},CONTROLLER://{node.host}:{node.controller_port}',
                       'listener.security.protocol.map': 'CLIENT:SASL_SSL,CONTROLLER:SASL_SSL', 'inter.broker.listener.name': 'CLIENT',
                       'sasl.mechanism.inter.broker.protocol': 'SCRAM-SHA-512', 'sasl.mechanism.controller.protocol': 'PLAIN',
                       **sasl.listener_settings('CLIENT', ['SCRAM-SHA-512']), **sasl.listener_settings('CONTROLLER', ['PLAIN']),
                       'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer', 'super.users': 'User:node',
                       **authority.issue(f'node-{node.id}').properties()}
    admin, alice = ({'sasl.username': user, 'sasl.password': sasl.PASSWORDS[user]} for user in ('node', 'alice'))
    nodes.client |= {'security.protocol': 'SASL_SSL', 'ssl.ca.location': authority.cert, 'sasl.mechanism': 'SCRAM-SHA-512', **admin}
    nodes.tool_options = ['--command-config', sasl.client_file(f'{cluster.root}/admin.properties', 'SCRAM-SHA-512', 'node',
                                                               extra={'security.protocol': 'SASL_SSL', **authority.properties()})]
    nodes.start(*sasl.ADD_SCRAM)
    resources = [*itertools.product([ResourceType.TOPIC], ['events', 'ledger']), (ResourceType.GROUP, '*'), (ResourceType.TRANSACTIONAL_ID, 'ledger')]
    client = AdminClient(nodes.settings())
    for result in client.create_acls([AclBinding(kind, name, ResourcePatternType.LITERAL, 'User:alice', '*', AclOperation.ALL, AclPermissionType.ALLOW)
                                      for kind, name in resources]).values():
        result.result(PATIENCE)
    nodes.create_topics('secret')

    def check_denial():
        topic = Producer({**nodes.settings(), **alice}).list_topics('secret', PATIENCE).topics['secret']
        assert topic.error.code() == KafkaError.TOPIC_AUTHORIZATION_FAILED

    there_and_back(nodes, protocol='consumer', client=alice, check=check_denial)
