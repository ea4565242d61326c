# SPDX-License-Identifier: Apache-2.0
"""Rows about mirroring. Each copies the same backlog of LZ4 batches from one Kraft node; these rows need root and iproute2.

Z1  CPU for each byte: a mirror, a new follower, and (with the peer "kafka") MirrorMaker 2 without the broker that it writes to
Z2  the rate of a mirror across a round trip of 80 ms, against the same path without delay, whose rate the delay line limits
"""
import contextlib
import subprocess
import time
from pathlib import Path
from types import SimpleNamespace

import hosted_trio
from brokers import TOP, Kraft, kraft, new_cluster_id, wire
from delay_line import DelayLine

import hosts
import kafka

ROWS = ['Z1', 'Z2']
FIGURES = [('mirror_cpu', 'mirror, CPU-s/GB', -1), ('follower_cpu', 'follower, CPU-s/GB', -1), ('maker_cpu', 'MirrorMaker 2, CPU-s/GB', -1),
           ('of_follower', 'mirror / follower', -1), ('of_maker', 'mirror / MirrorMaker 2', -1),
           ('near_mb_per_s', 'MB/s without delay', 1), ('far_mb_per_s', 'MB/s across 80 ms', 1), ('slowdown', 'slowdown across 80 ms', -1)]
LIMITS = [('Z1', 'of_follower', "Z1 CPU over a follower's", 1.3), ('Z1', 'of_maker', "Z1 CPU over MirrorMaker 2's", 0.1),
          ('Z2', 'slowdown', 'Z2 slowdown across 80 ms', 2)]
TOPICS = 16  # of one partition each
ROUND_TRIP = 0.08
SETTINGS = {'auto.create.topics.enable': 'false', 'log.segment.delete.delay.ms': 100, 'offsets.topic.replication.factor': 1}


def cpu(process):
    return Kraft.cpu(SimpleNamespace(process=process))


class Sites:
    """The source with a second, empty broker on host n1, and the standby on host n2."""

    def __init__(self, bench, network, stack):
        self.bench, self.network = bench, network
        self.source, self.standby = (self.start(stack, name, 1, 'broker,controller', new_cluster_id()) for name in ('n1', 'n2'))
        self.follower = self.start(stack, 'n1', 2, 'broker', self.source.cluster_id)
        self.batches = 40 if bench.opts.short else 600
        self.create('data')
        self.write('data', self.batches)
        self.bytes = self.size(self.source, 'data')

    def start(self, stack, name, node_id, roles, cluster_id):
        node = hosts.Server(self.network, name, f'{self.bench.work}/{name}', node_id, roles, (9090 + node_id, 9093),
                            f'{self.network.addresses[name]}:9093', SETTINGS)
        node.cluster_id = cluster_id
        node.format(cluster_id, *(['--standalone'] if node_id == 1 else []))
        stack.callback(node.kill)
        node.start()
        hosted_trio.wait('the node', lambda: hosted_trio.HostedTrio.broker_count(node) == node_id)
        return node

    def create(self, prefix):
        for topic in self.topics(prefix):
            kraft.admin(self.source.address, 'topics', 'create', topic, '--replica-assignment', '1')

    def write(self, prefix, batches):
        for topic in self.topics(prefix):
            self.bench.load(self.source, 'produce', '--host', self.source.host, '--topic', topic, '--create', '--lz4',
                            '--batch-bytes', 256 << 10, '--requests', batches)

    @staticmethod
    def topics(prefix):
        return [f'{prefix}{i}' for i in range(TOPICS)]

    @staticmethod
    def size(node, prefix):
        return sum(path.stat().st_size for path in Path(node.data).glob(f'{prefix}*[0-9]-0/*.log'))

    def ends(self, node, prefix):
        with wire.Client(node.port, host=node.host) as client:
            return [client.list_offset(topic, -1)[2] for topic in self.topics(prefix)]

    def copy(self, node, begin):
        """CPU seconds for each GB, and MB/s from the first byte on."""
        self.bench.prime(self.bytes // 2)
        before = cpu(node.process)
        begin()
        hosted_trio.wait('the first byte', lambda: self.size(node, 'data'), 0.005)
        begun = time.monotonic()
        hosted_trio.wait('the copy', lambda: self.size(node, 'data') == self.bytes, 0.02)
        return (cpu(node.process) - before) * 1e9 / self.bytes, self.bytes / 1e6 / (time.monotonic() - begun)

    def mirror(self):
        command = [kraft.tool('kraft-admin'), 'mirror', 'create', 'bench', '--source', self.source.address, '--topics', 'data.*']
        with contextlib.ExitStack() as stack:  # the command waits for the first round, which the copy does not
            result = self.copy(self.standby, lambda: stack.enter_context(
                subprocess.Popen([*command, '-b', self.standby.address], stdout=subprocess.DEVNULL)))
        kraft.admin(self.standby.address, 'mirror', 'pause', 'bench')
        for topic in self.topics('data'):
            kraft.admin(self.standby.address, 'topics', 'delete', topic)
        kraft.admin(self.standby.address, 'mirror', 'delete', 'bench')
        return result

    def follow(self):
        def move(replicas, *options):
            for topic in self.topics('data'):
                kraft.admin(self.source.address, 'partitions', 'move', topic, '0', '--to', replicas, '--change-factor', *options)
        result = self.copy(self.follower, lambda: move('1,2'))
        move('1', '--wait')
        hosted_trio.wait('the removal', lambda: not any(Path(self.follower.data).glob('data*')))
        return result

    def mirror_maker(self, jars):
        """CPU seconds for each GB of the source. The first of two rounds only warms the JVM."""
        internal = ('checkpoints.topic', 'heartbeats.topic', 'offset-syncs.topic', 'config.storage', 'offset.storage', 'status.storage')
        settings = {'clusters': 'old,new', 'old.bootstrap.servers': self.source.address, 'new.bootstrap.servers': self.standby.address,
                    'old->new.enabled': 'true', 'old->new.topics': 'maker.*', 'new->old.emit.heartbeats.enabled': 'false',
                    'replication.policy.class': 'org.apache.kafka.connect.mirror.IdentityReplicationPolicy', 'replication.factor': 1,
                    'plugin.discovery': 'service_load', **{f'{name}.replication.factor': 1 for name in internal}}
        path = Path(self.bench.work, 'mirror-maker.properties')
        path.write_text(''.join(f'{key}={value}\n' for key, value in settings.items()))
        self.create('maker')
        command = ['java', '-Xmx1g', '-cp', f'{jars}:{kafka.HOME}', 'org.apache.kafka.connect.mirror.MirrorMaker', path, '--clusters', 'new']
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
            try:
                for _ in range(2):
                    before, stored = cpu(process), self.size(self.source, 'maker')
                    self.write('maker', self.batches // 4)
                    hosted_trio.wait('MirrorMaker 2', lambda: self.ends(self.standby, 'maker') == self.ends(self.source, 'maker'), 0.1)
                return (cpu(process) - before) * 1e9 / (self.size(self.source, 'maker') - stored)
            finally:
                process.kill()


def measure_cpu(bench, sites, jars):
    maker = jars and sites.mirror_maker(jars)
    for _ in range(bench.opts.pairs):
        result = {'mirror_cpu': sites.mirror()[0], 'follower_cpu': sites.follow()[0]}
        result['of_follower'] = result['mirror_cpu'] / result['follower_cpu']
        bench.record('Z1', Kraft, result | ({'maker_cpu': maker, 'of_maker': result['mirror_cpu'] / maker} if maker else {}))


def measure_rates(bench, sites, network):
    result = {}
    for key, seconds in (('near_mb_per_s', 0), ('far_mb_per_s', ROUND_TRIP / 2)):
        # In this order: making the line returns the thread to the machine's own network.
        with contextlib.closing(DelayLine(network, ['n1', 'n2'], seconds)), network.within('clients'):
            result[key] = sites.mirror()[1]
    bench.record('Z2', Kraft, result | {'slowdown': result['near_mb_per_s'] / result['far_mb_per_s']})


def run(bench, rows):
    kraft.BUILD = bench.opts.build
    jars = 'Z1' in rows and 'kafka' in bench.opts.peers and kafka.fetch(f'{TOP}/tests/clients/java', f'{kraft.BUILD}/framework-lib')
    with contextlib.closing(hosts.Hosts(['n1', 'n2'])) as network, contextlib.ExitStack() as stack:
        if not network.namespaces:
            raise SystemExit(f'these rows need root and iproute2: {network.how}')
        with network.within('clients'):
            sites = Sites(bench, network, stack)
            if 'Z1' in rows:
                measure_cpu(bench, sites, jars)
        for _ in range(bench.opts.pairs if 'Z2' in rows else 0):
            measure_rates(bench, sites, network)
