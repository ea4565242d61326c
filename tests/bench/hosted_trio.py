# SPDX-License-Identifier: Apache-2.0
"""Three combined nodes with a network namespace each, and a way to run several such clusters side by side."""
import concurrent.futures
import contextlib
import json
import os
import shutil
import subprocess
import threading

from brokers import START_SECONDS, Kafka, kraft, new_cluster_id, sync_settings, wire

import hosts
import replicated

NAMES = ['n1', 'n2', 'n3']
ending = threading.Event()  # one cluster has failed or the run was interrupted, so all of them stop


def pause(seconds):
    if ending.wait(seconds):
        raise concurrent.futures.CancelledError


def wait(what, condition, step=0.05):
    return kraft.wait_for(what, lambda: pause(0) or condition(), START_SECONDS, step)


def side_by_side(jobs):
    """Calls each job with a hosts.Hosts of its own, all at once. The namespaces are removed however that ends."""
    ending.clear()
    with contextlib.ExitStack() as stack:
        networks = []
        for _ in jobs:
            networks.append(stack.enter_context(contextlib.closing(hosts.Hosts(NAMES))))
            if not networks[-1].nft:
                raise SystemExit(f'these rows need root, iproute2 and nft: {networks[-1].how}')
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(len(jobs)))
        stack.callback(ending.set)
        for done in concurrent.futures.as_completed(map(pool.submit, jobs, networks)):
            done.result()


class HostedTrio:
    """A new cluster of any peer but "null". As a context manager it starts, and is killed and removed."""

    def __init__(self, bench, peer, network, port=9092, settings=None):
        self.name, self.hosts = peer, network
        self.tools = os.path.join(bench.opts.baseline if peer == 'baseline' else bench.opts.programs, 'tools')
        self.kafka = Kafka(bench.opts, bench.work) if peer == 'kafka' else None
        self.format_options = []
        self.root = os.path.join(bench.work, f'{network.prefix}{port}')
        voters = ','.join(f'{i}@{network.addresses[name]}:{port + 1}' for i, name in enumerate(NAMES, 1))
        extra = {'controller.quorum.bootstrap.servers': None, 'controller.quorum.voters': voters, 'min.insync.replicas': 2,
                 'auto.create.topics.enable': 'false'} | sync_settings(bench.opts, peer) | (settings or {})
        self.nodes = [hosts.Server(network, name, self.root, i, 'broker,controller', (port, port + 1), None, extra)
                      for i, name in enumerate(NAMES, 1)]
        self.bootstrap = ','.join(node.address for node in self.nodes)

    def prepare(self, node, *options):
        node.write_config()
        if self.kafka:
            node.program, *node.extra_arguments = *self.kafka.java(self.kafka.heap), 'kafka.Kafka'
            self.kafka.format(*options)
        else:
            node.program = f'{self.tools}/kraft-server'
            hosts.run(f'{self.tools}/kraft-format', 'format', *options)

    def __enter__(self):
        try:
            os.makedirs(self.root)
            cluster_id = new_cluster_id()
            for node in self.nodes:
                self.prepare(node, '--cluster-id', cluster_id, '--config', node.config, *self.format_options)
            for node in self.nodes:
                node.start()
            for node in self.nodes:
                with self.hosts.within('clients'):
                    wait(f'three brokers at node {node.id}', lambda n=node: self.broker_count(n) == 3)
        except BaseException:
            self.__exit__(True)
            raise
        return self

    def __exit__(self, failed, *_):
        for node in self.nodes:
            node.kill()
        if failed and os.environ.get('KRAFT_KEEP'):
            self.keep_logs()
        shutil.rmtree(self.root, ignore_errors=True)

    def keep_logs(self):
        """Copies the nodes' logs to where they outlive the run, and returns that directory."""
        kept = os.path.join(os.path.dirname(os.path.dirname(self.root)), 'bench-logs', os.path.basename(self.root))
        os.makedirs(kept, exist_ok=True)
        for node in self.nodes:
            with contextlib.suppress(FileNotFoundError):
                shutil.copy(node.log_path, kept)
        return kept

    @staticmethod
    def broker_count(node):
        assert node.running(), f'node {node.id} ended:\n{node.log_tail()}'
        try:
            with wire.Client(node.port, host=node.host) as client:
                return client.call(wire.METADATA, 1, wire.array([])).i32()
        except (OSError, EOFError):
            return 0

    def run_admin(self, *words):
        command = [*self.hosts.command('clients'), f'{self.tools}/kraft-admin', *words, '--output', 'json']
        return subprocess.run([*command, '--bootstrap-server', self.bootstrap], capture_output=True, text=True, check=False)

    def admin(self, *words):
        """The command's JSON output, or None if it failed."""
        done = self.run_admin(*words)
        return json.loads(done.stdout) if done.returncode == 0 else None

    def quorum(self):
        return wait('quorum', lambda: self.admin('quorum', 'describe'))

    def partition(self, topic, node):
        """The topic's first partition as a client hears of it from this node, or None."""
        with self.hosts.within('clients'):
            return next(iter(replicated.partitions(node, topic)), None)

    def create_topic(self, topic, replicas, partitions=1, configs=(), rotate=False):
        """The first replica leads every partition, or with `rotate` each in turn."""
        firsts = [index % len(replicas) if rotate else 0 for index in range(partitions)]
        assignment = ','.join(':'.join(str(node.id) for node in replicas[first:] + replicas[:first]) for first in firsts)
        options = [word for config in configs for word in ('--config', config)]
        wait(f'topic {topic}', lambda: self.admin('topics', 'create', '--topic', topic, '--if-not-exists',
                                                  '--replica-assignment', assignment, *options) is not None)
        for node in self.nodes:
            wait(f'{topic} at node {node.id}', lambda n=node: self.partition(topic, n))
