# SPDX-License-Identifier: Apache-2.0
"""Clusters that Apache Kafka formats, and whose nodes run Kafka or Kraft on the same files."""
import json
import signal
import socket
import subprocess
import time
from pathlib import Path

from confluent_kafka import KafkaError, KafkaException
from confluent_kafka.admin import AdminClient, NewTopic

import kafka
import kraft

KAFKA, KRAFT = 'Kafka', 'Kraft'
PATIENCE = 240  # seconds; several JVMs may share one core
MIXED_SECONDS = 10  # a quorum stays mixed for longer than its timeouts and the brokers' sessions
KAFKA_3 = Path(kraft.TOP, 'tests', 'cluster', 'upgrading', 'kafka-3')
SETTINGS = {'metadata.log.max.record.bytes.between.snapshots': 2000, 'metadata.log.segment.ms': 2000, 'metadata.max.retention.bytes': 1,
            'offsets.topic.num.partitions': 3, 'transaction.state.log.num.partitions': 1, 'group.initial.rebalance.delay.ms': 0,
            'log.cleaner.dedupe.buffer.size': 4 << 20, 'log.cleaner.backoff.ms': 1000, 'auto.create.topics.enable': 'false'}


class Release:
    """The jars of one release of Apache Kafka, fetched once."""

    def __init__(self, version):
        if version.startswith('3.'):
            lib = Path(kraft.BUILD, f'kafka-{version}-lib')
            self.options = ['-cp', kafka.fetch(KAFKA_3, lib, f'-Dkafka.version={version}'), f'-Dlog4j.configuration=file:{KAFKA_3}/log4j.properties']
        else:
            self.options = ['-cp', kafka.fetch(kafka.HOME, kafka.LIB), f'-Dlog4j2.configurationFile={kafka.HOME}/log4j2.xml']
        self.archive = Path(kraft.BUILD, f'kafka-{version}.jsa')  # of the classes, which halves the cost of a start

    def arguments(self, *words):
        shared = [f'-XX:SharedArchiveFile={self.archive}'] if self.archive.exists() else []
        return ['-Xmx256m', '-Xlog:disable', *kafka.JVM, *shared, *self.options, *words]


class Node(kraft.Node):
    release = kind = new_archive = None

    def format(self, cluster_id, *options):
        self.write_config()
        subprocess.run(['java', *self.release.arguments('kafka.tools.StorageTool', 'format', '-t', cluster_id, '-c', self.config, *options)],
                       check=True, capture_output=True)

    def run(self, kind):
        self.kind, self.new_archive = kind, None
        self.program, self.extra_arguments = kraft.tool('kraft-server'), []
        if kind == KAFKA:
            self.program, self.extra_arguments = 'java', self.release.arguments('kafka.Kafka')
        if kind == KAFKA and self.id == 1 and not self.release.archive.exists():
            self.new_archive = self.release.archive.with_suffix(f'.{self.port}')
            self.extra_arguments.insert(0, f'-XX:ArchiveClassesAtExit={self.new_archive}')
        self.start(wait=False)

    def stop(self, seconds=PATIENCE):
        if self.kind == KRAFT:
            super().stop(seconds)
            return
        self.process.send_signal(signal.SIGTERM)
        assert self.process.wait(seconds) in (0, 128 + signal.SIGTERM), self.log_tail()
        self.process = None
        if self.new_archive and self.new_archive.exists():
            self.new_archive.replace(self.release.archive)

    def assert_running(self):
        assert self.running(), f'{self.kind} on node {self.id} has ended:\n{self.log_tail()}'

    def listens(self):
        self.assert_running()
        with socket.socket() as s:
            return s.connect_ex((self.host, self.port if 'broker' in self.roles else self.controller_port)) == 0

    def metadata_offsets(self, suffix):
        return [int(path.name[:20]) for path in Path(self.data, '__cluster_metadata-0').glob(f'0*{suffix}')]

    def has_metadata(self):
        self.assert_running()
        return any(self.metadata_offsets('.log'))  # a second segment

    def has_pruned_metadata(self):
        return min(self.metadata_offsets('.log')) > 0 and any(self.metadata_offsets('.checkpoint'))


class Cluster:
    """Controllers have the ids from 1 on; `brokers` is the number of separate ones, or 0 for combined nodes."""

    def __init__(self, cluster, version, controllers, brokers, dynamic, disks=1):
        self.id, self.changes = cluster.cluster_id, 0
        self.client, self.tool_options = {'log_level': 0}, []  # for librdkafka and for kraft-admin
        roles = ['controller' if brokers else 'broker,controller'] * controllers + ['broker'] * brokers
        self.nodes = [Node(cluster.root, i, role) for i, role in enumerate(roles, 1)]
        cluster.nodes += self.nodes
        self.controllers, self.brokers = self.nodes[:controllers], self.nodes[-(brokers or controllers):]
        self.replicas = len(self.brokers)
        self.min_isr = min(self.replicas, 2)
        places = [f'{n.host}:{n.controller_port}' for n in self.controllers]
        voters = [f'{n.id}@{place}' for n, place in zip(self.controllers, places, strict=True)]
        self.first_voters = ','.join(f'{voter}:{kraft.random_uuid()}' for voter in voters) if dynamic else None
        for node in self.nodes:
            node.release = Release(version)
            more = [f'{node.data}-{i}' for i in range(1, disks) if node in self.brokers]
            node.extra = {**SETTINGS, 'log.dirs': ','.join([node.data, *more]),
                          'controller.quorum.bootstrap.servers': ','.join(places) if dynamic else None,
                          'controller.quorum.voters': None if dynamic else ','.join(voters),
                          'offsets.topic.replication.factor': self.replicas, 'transaction.state.log.replication.factor': self.replicas,
                          'transaction.state.log.min.isr': self.min_isr}

    def settings(self, nodes=None):
        return {**self.client, 'bootstrap.servers': ','.join(n.address for n in nodes or self.brokers)}

    def start(self, *format_options):
        for node in self.nodes:
            voters = ['--initial-controllers', self.first_voters] if node in self.controllers else ['--no-initial-controllers']
            node.format(self.id, *(voters if self.first_voters else []), *format_options)
        for node in self.controllers:
            node.run(KAFKA)
        for node in self.controllers:  # a broker of 3.9 that starts during the first elections may never register
            kraft.wait_for(f'metadata on node {node.id}', node.has_metadata, PATIENCE, 0.2)
        for node in self.nodes[len(self.controllers):]:
            node.run(KAFKA)
        self.wait_in_sync()

    def wait_pruned(self):
        """Kafka prunes its metadata log once a minute."""
        kraft.wait_for('pruned metadata log', lambda: all(n.has_pruned_metadata() for n in self.nodes), PATIENCE, 0.5)

    def create_topics(self, *names, partitions=1):
        topics = [NewTopic(name, partitions, self.replicas, config={'min.insync.replicas': str(self.min_isr)}) for name in names]
        admin = AdminClient(self.settings())
        for result in admin.create_topics(topics, request_timeout=PATIENCE, operation_timeout=PATIENCE).values():
            error = result.exception()
            assert not error or error.args[0].code() == KafkaError.TOPIC_ALREADY_EXISTS, error  # it was forwarded twice

    def wait_in_sync(self, topic=None):
        """Until every broker lists all brokers, full ISRs and this topic."""
        def in_sync(admin):
            for node in self.nodes:
                node.assert_running()
            try:
                seen = admin.list_topics(timeout=2)
            except KafkaException:
                return False
            return (len(seen.brokers) == self.replicas and (not topic or topic in seen.topics)
                    and all(len(p.isrs) == self.replicas and p.leader >= 0 for t in seen.topics.values() for p in t.partitions.values()))

        for node in self.nodes:
            kraft.wait_for(f'port of node {node.id}', node.listens, PATIENCE, 0.1)
        for node in self.brokers:
            kraft.wait_for(f'full ISRs at node {node.id}', lambda node=node: in_sync(AdminClient(self.settings([node]))), PATIENCE, 0.3)

    def settle(self):
        """Until the quorum takes a change, every broker has learnt of it, and all replicas are in sync."""
        self.wait_in_sync()
        self.changes += 1
        self.create_topics(f'change-{self.changes}')
        self.wait_in_sync(f'change-{self.changes}')

    def check_before_moving(self):
        kraft.admin(self.brokers[0].address, 'migrate', 'check', *self.tool_options)
        for node in self.nodes:
            subprocess.run([kraft.tool('kraft-format'), 'adopt', '--config', node.config, '--dry-run'], check=True, capture_output=True)

    def wait_as_documented(self, node):
        def is_healthy():
            node.assert_running()
            return subprocess.run([kraft.tool('kraft-server'), '--health', node.config], capture_output=True, check=False).returncode == 0

        def lists_nothing():
            return not json.loads(kraft.admin(node.address, 'topics', 'describe', '--unhealthy', '--output', 'json', *self.tool_options).stdout)

        kraft.wait_for(f'health of node {node.id}', is_healthy, PATIENCE, 0.3)
        kraft.wait_for('empty list of unhealthy partitions', lists_nothing, PATIENCE, 0.3)

    def swap(self, node, kind, kill=False):
        (node.kill if kill else node.stop)()
        node.run(kind)
        if kind == KRAFT and node in self.brokers:
            self.wait_as_documented(node)
        self.settle()
        if node in self.controllers and len({n.kind for n in self.controllers}) > 1:
            time.sleep(MIXED_SECONDS)
            self.settle()
