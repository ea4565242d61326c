# SPDX-License-Identifier: Apache-2.0
"""A cluster goes through its life by the commands of the manual, under a producer and a consumer.

KRAFT_SEED chooses which other node is down at each restart, and whether it was stopped or killed. No file is ever told of a later controller."""
import contextlib
import json
import os
import random
import threading

import pytest
from confluent_kafka import Consumer

import kraft
import quorum
from steady_load import Load

SETTINGS = {'broker.heartbeat.interval.ms': 200, 'replica.fetch.backoff.ms': 100, 'offsets.topic.num.partitions': 2, 'group.initial.rebalance.delay.ms': 0,
            'metadata.log.max.record.bytes.between.snapshots': 4000}
CLIENT = {'reconnect.backoff.max.ms': 200, 'retry.backoff.max.ms': 200, 'topic.metadata.refresh.interval.ms': 500}
COMBINED = 'broker,controller'


class Site:
    """The machines of a cluster, and what the guide has their operator do."""

    def __init__(self, cluster, seed):
        self.cluster, self.random = cluster, random.Random(seed)
        self.nodes, self.voters = {1: cluster.single(extra=SETTINGS)}, {1}

    @property
    def brokers(self):
        return [node for node in self.nodes.values() if 'broker' in node.roles]

    @property
    def bootstrap(self):
        return ','.join(node.address for node in self.brokers if node.running())

    def admin(self, line):
        return kraft.admin(self.bootstrap, *line.split(), timeout=100).stdout

    def settle(self):
        self.admin(f'health --wait 60 --brokers {len(self.brokers)}')

    def install(self, node_id, roles):
        """Starts a new machine, whose file names one voter."""
        known = self.nodes[min(self.voters - {node_id})]
        node = kraft.Node(os.path.join(self.cluster.root, f'machine-{len(self.cluster.nodes)}'), node_id, roles,
                          bootstrap=f'{known.host}:{known.controller_port}', extra=SETTINGS)
        self.cluster.nodes.append(node)
        node.format(self.cluster.cluster_id, *(['--no-initial-controllers'] if 'controller' in roles else []))
        self.nodes[node_id] = node.start()

    def restart(self, node_id, roles=None):
        """Another node is down meanwhile. Unless that is the only voter, this one must return without it."""
        node = self.nodes[node_id]
        other = self.random.choice([other for other in self.nodes.values() if other is not node])
        end = self.random.choice([other.stop, other.kill])
        print(f'node {node_id} restarts as {roles or node.roles}, after a {end.__name__} of node {other.id}')
        end()
        node.stop()
        node.roles = roles or node.roles
        node.write_config()
        node.start(wait=self.voters != {other.id})
        other.start()
        node.wait_answer()
        self.settle()

    def add_voter(self, node_id):
        self.admin(f'quorum add --node {node_id}')
        self.voters.add(node_id)

    def remove_voter(self, node_id):
        self.admin(f'quorum remove --node {node_id}')
        self.voters.remove(node_id)

    def add_controller(self, node_id):
        self.install(node_id, 'controller')
        self.add_voter(node_id)

    def remove_controller(self, node_id):
        self.remove_voter(node_id)
        self.nodes.pop(node_id).stop()
        self.admin(f'quorum unregister --node {node_id}')

    def check(self, voters):
        """Nothing is left to do, not even by a warning."""
        assert self.voters == voters
        self.settle()
        described = quorum.describe(self.brokers[0])
        assert {row['node'] for row in described['replicas'] if row['role'] in ('voter', 'leader')} == voters
        report = {}

        def is_quiet():
            report.update(json.loads(kraft.admin(self.bootstrap, 'health', '-o', 'json', check=False).stdout))
            return not report['problems'] + report['warnings']
        with contextlib.suppress(AssertionError):
            kraft.wait_for('a clean report', is_quiet, 20, 0.2)
        assert report['problems'] + report['warnings'] == []


@contextlib.contextmanager
def group_member(site):
    """Yields the set of records that it has read so far."""
    read, stop = set(), threading.Event()
    consumer = Consumer({'bootstrap.servers': site.bootstrap, 'group.id': 'readers', 'auto.offset.reset': 'earliest', 'auto.commit.interval.ms': 200,
                         'log_level': 0, **CLIENT})
    consumer.subscribe(['events'])

    def consume():
        while not stop.is_set():
            read.update((m.partition(), m.offset(), m.value()) for m in consumer.consume(1000, 0.1) if not m.error())
    thread = threading.Thread(target=consume)
    thread.start()
    try:
        yield read
    finally:
        stop.set()
        thread.join()
        consumer.close()


def grow_to_three(site):
    site.install(2, 'broker')
    site.install(3, COMBINED)
    for topic in 'events', '__consumer_offsets':
        site.admin(f'topics alter {topic} -r 3 -c min.insync.replicas=2')
    kraft.wait_for('the copies', lambda: all(len(p['isr']) == 3 for topic in json.loads(site.admin('topics describe events __consumer_offsets -o json'))
                                             for p in topic['partitions']), 60, 0.1)
    site.restart(2, COMBINED)
    site.add_voter(2)
    site.add_voter(3)
    site.check({1, 2, 3})


def separate_the_controllers(site):
    for old, new in (1, 4), (2, 5), (3, 6):
        site.add_controller(new)
        site.remove_voter(old)
        site.restart(old, 'broker')
        site.admin(f'quorum unregister --node {old}')
    site.check({4, 5, 6})


def grow_to_five_voters(site):
    site.add_controller(7)
    site.add_controller(8)
    site.restart(4)
    site.check({4, 5, 6, 7, 8})


def replace_the_machines(site):
    site.nodes.pop(4).kill()
    site.install(4, 'controller')
    site.admin('quorum replace --node 4')
    for old, new in (1, 11), (2, 12):
        site.install(new, 'broker')
        site.admin(f'brokers drain {old} --wait')
        site.nodes.pop(old).stop()
        site.admin(f'brokers unregister {old}')
    site.nodes.pop(3).kill()
    site.install(3, 'broker')
    site.check({4, 5, 6, 7, 8})


def go_back_to_three(site):
    for old in 4, 5:
        site.remove_controller(old)
    for old, new in (6, 3), (7, 11), (8, 12):
        site.restart(new, COMBINED)
        site.add_voter(new)
        site.remove_controller(old)
    site.restart(3)
    site.check({3, 11, 12})


@pytest.mark.slow
@pytest.mark.timeout(300)
def test_a_cluster_grows_is_replaced_and_shrinks_without_losing_a_record(cluster):
    seed = int(os.environ.get('KRAFT_SEED', random.randrange(1 << 32)))
    print(f'KRAFT_SEED={seed}')
    site = Site(cluster, seed)
    site.admin('topics create events -p 3')
    with group_member(site) as read:
        with Load(site, {**CLIENT, 'enable.idempotence': True}) as load:
            kraft.wait_for('a first record at the consumer', lambda: read)
            for stage in grow_to_three, separate_the_controllers, grow_to_five_voters, replace_the_machines, go_back_to_three:
                stage(site)
                load.wait_for_more()
        load.settings['bootstrap.servers'] = site.bootstrap
        load.assert_nothing_lost()
        kraft.wait_for('every record at the consumer', lambda: read >= set(load.acked), 60, 0.1)
        assert read == set(load.acked)
