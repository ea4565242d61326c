# SPDX-License-Identifier: Apache-2.0
"""A syncing cluster on a real file system whose power fails again and again."""
import contextlib
import itertools
import os
import signal
import subprocess
import threading
import time

import confluent_kafka
import kraft
import pytest
import quorum
import replicated
import wire
from test_journal import PARTITIONS, SYNCING, cut_power, disk, values  # noqa: F401
from test_losses import losses, possible_losses

CUTS = 30
SETTINGS = {**SYNCING, 'min.insync.replicas': 2, 'controller.quorum.election.timeout.ms': 300, 'controller.quorum.fetch.timeout.ms': 600}


def start_cluster(cluster, root):
    """Three nodes with two log directories each."""
    logs, cluster.root = cluster.root, root
    _, nodes = quorum.build(cluster, 3, 3, True, SETTINGS)
    cluster.root = logs
    for node in nodes:
        node.log_path = os.path.join(logs, f'node-{node.id}.log')
        node.extra_arguments = ['--override', f'log.dirs={node.data},{node.data}-b']
    subprocess.run(['sync', '-f', root], check=True)  # the nodes' configs
    kraft.start_all(nodes)
    return nodes


class Writer:
    """Writes numbers all the time, and keeps those that are acknowledged."""

    def __init__(self, bootstrap):
        self.producer = confluent_kafka.Producer({'bootstrap.servers': bootstrap, 'enable.idempotence': True, 'message.timeout.ms': 0,
                                                  'reconnect.backoff.max.ms': 100, 'retry.backoff.max.ms': 100, 'log_level': 0})
        self.acknowledged, self.ends = [], threading.Event()
        self.thread = threading.Thread(target=self.write, daemon=True)
        self.thread.start()

    def write(self):
        for number in itertools.count():
            self.producer.produce('t', b'%d' % number, partition=number % PARTITIONS,
                                  on_delivery=lambda error, message: error or self.acknowledged.append(message.value()))
            self.producer.poll(0)
            if self.ends.wait(0.01):
                return

    def wait_for_all_partitions(self):
        count = len(self.acknowledged)
        kraft.wait_for('writes to all partitions', lambda: len({int(value) % PARTITIONS for value in self.acknowledged[count:]}) == PARTITIONS, 90, 0.02)

    def end(self):
        self.ends.set()
        self.thread.join()
        assert self.producer.flush(90) == 0


@pytest.mark.slow
def test_thirty_power_cuts_lose_nothing_and_need_no_person(cluster, disk):  # noqa: F811
    nodes = start_cluster(cluster, disk.path)
    brokers = replicated.Brokers(nodes)
    brokers.create_topic('t', [[1, 2, 3], [2, 3, 1], [3, 1, 2], [1, 3, 2]])
    with contextlib.ExitStack() as stack:
        writer = Writer(brokers.bootstrap)
        stack.callback(writer.ends.set)
        writer.wait_for_all_partitions()
        time.sleep(1)  # a new log makes its promise within 0.2 s
        for cut in range(CUTS):
            moment, node = cut % 6, nodes[cut // 6 % 3]
            if moment in (0, 3):
                writer.wait_for_all_partitions()
            if moment == 0:
                node.wait_answer()
                for partition in range(PARTITIONS):
                    kraft.admin(node.address, 'partitions', 'move', 't', str(partition), '--broker', str(node.id), '--yes',
                                '--directory', f'{node.data}-b' if cut < 18 else node.data, check=False)
            elif moment == 3:
                node.signal(signal.SIGTERM)
            time.sleep(0.003 * cut * (1, 1, 15, 1, 3, 10)[moment])  # the others are moments of a start
            cut_power(disk, *nodes)
            for back in nodes if cut < CUTS - 1 else nodes[1:]:
                back.start(wait=False)
        writer.wait_for_all_partitions()
        writer.end()
    nodes[0].start()
    stored = [value for partition in range(PARTITIONS) for value in values(brokers, 't', partition)]
    assert sorted(stored) == sorted(writer.acknowledged)
    assert kraft.admin(nodes[0].address, 'health', '--wait', '90', '--brokers', '3', timeout=120).stdout.count('\n') == 2  # the verdict, and what it survives
    assert losses(nodes[0]) == []


@pytest.mark.slow
def test_a_power_cut_right_after_the_command_that_creates_a_topic_warns_of_nothing(cluster, disk):  # noqa: F811
    nodes = start_cluster(cluster, disk.path)
    for node in nodes:  # two of them hear of the topic later than the active controller
        kraft.admin(node.address, 'health', '--wait', '90', '--brokers', '3', timeout=120)
        kraft.admin(node.address, 'topics', 'create', f'from-{node.id}', '-p', '100', '-r', '3')
        cut_power(disk, *nodes)
        kraft.start_all(nodes)
    kraft.admin(nodes[0].address, 'health', '--wait', '90', '--brokers', '3', timeout=120)
    assert possible_losses(nodes[0]) == 0


def lone_node(cluster, disk):  # noqa: F811
    node = cluster.add(1)
    node.data = os.path.join(disk.path, 'data')
    node.format(cluster.cluster_id, '--standalone')
    return node.start()


def write_to_all(node, partitions):
    with wire.Client(node.port) as client:
        for partition in range(partitions):
            kraft.wait_for('a write', lambda p=partition: client.produce('t', wire.batch(), p)[0] == 0)


def assert_calm_after_a_power_cut(node, disk):  # noqa: F811
    cut_power(disk, node)
    node.start()
    kraft.admin(node.address, 'health', '--wait', '30')
    assert possible_losses(node) == 0


def test_a_power_cut_during_an_orderly_stop_warns_of_nothing(cluster, disk):  # noqa: F811
    node = lone_node(cluster, disk)
    kraft.admin(node.address, 'topics', 'create', 't', '-p', '200')
    write_to_all(node, 200)
    node.signal(signal.SIGTERM)
    kraft.wait_for('the fencing', lambda: 'fenced a stopping broker' in node.log_tail(), step=0.001)
    time.sleep(0.01)  # the controller logs before it commits
    assert_calm_after_a_power_cut(node, disk)


def test_a_power_cut_right_after_a_topic_was_created_again_warns_of_nothing(cluster, disk):  # noqa: F811
    node = lone_node(cluster, disk)
    kraft.admin(node.address, 'topics', 'create', 't', '-p', '30')
    write_to_all(node, 30)
    kraft.admin(node.address, 'topics', 'delete', 't', '--yes')
    kraft.admin(node.address, 'topics', 'create', 't', '-p', '30')
    write_to_all(node, 30)
    assert_calm_after_a_power_cut(node, disk)
