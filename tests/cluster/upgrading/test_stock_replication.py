# SPDX-License-Identifier: Apache-2.0
"""A Kraft broker and an Apache Kafka broker lead and follow each other, under either's controller."""
import os
import subprocess

import pytest

import kafka
import kraft
import replicated
import txn_wire
import wire

pytestmark = [pytest.mark.extended, pytest.mark.timeout(600)]


class StockNode(kraft.Node):
    """Apache Kafka in the place of kraft-server."""

    def format(self, cluster_id, *options):
        self.write_config()
        kafka.java('kafka.tools.StorageTool', 'format', '-t', cluster_id, '-c', self.config, *options, timeout=180)
        self.program, self.extra_arguments = 'java', ['-Xmx400m', *kafka.JVM, '-cp', kafka.classpath(), 'kafka.Kafka']

    def wait_answer(self, seconds=180):
        super().wait_answer(seconds)


def produce_with_kcat(brokers, codec):
    lines = ''.join(f'{codec} {i}\n' for i in range(2000))
    for partition in '01':
        subprocess.run(['kcat', '-b', brokers.bootstrap, '-P', '-t', 't', '-p', partition, '-z', codec, '-X', 'enable.idempotence=true',
                        '-X', 'batch.num.messages=100'], input=lines, text=True, check=True, timeout=120)


def wait_in_sync(brokers):
    for partition in (0, 1):
        brokers.wait_isr('t', [1, 2], partition)
        brokers.wait_equal('t', [1, 2], partition)


@pytest.mark.parametrize('kinds', [(kraft.Node, StockNode), (StockNode, kraft.Node)], ids=['kraft-controller', 'kafka-controller'])
def test_both_kinds_of_broker_store_the_same_bytes(cluster, kinds):
    settings = {**replicated.SETTINGS, 'broker.heartbeat.interval.ms': 1000}
    first = kinds[0](cluster.root, 1, extra={**settings, 'metadata.log.max.record.bytes.between.snapshots': 500})
    second = kinds[1](cluster.root, 2, roles='broker', bootstrap=first.bootstrap, extra=settings)
    cluster.nodes += [first, second]
    for node, option in ((first, '--standalone'), (second, '--no-initial-controllers')):
        node.format(cluster.cluster_id, option)
        node.start()
    brokers = replicated.Brokers([first, second])
    brokers.create_topic('t', [[1, 2], [2, 1]])
    for codec in ('none', 'lz4', 'zstd'):
        produce_with_kcat(brokers, codec)
    wait_in_sync(brokers)
    for partition in (0, 1):
        with wire.Client(brokers.wait_leader('t', partition).port) as client:
            assert client.delete_records('t', 150, partition) == (150, wire.NONE)

    # The leader of partition 1 dies with a batch that nobody copied, and must truncate it when it returns.
    second.kill()
    with open(os.path.join(second.data, 't-1', f'{0:020}.log'), 'ab') as segment:
        segment.write(wire.batch([b'uncopied'], base=6000))
    brokers.wait_isr('t', [1], 1)
    produce_with_kcat(brokers, 'gzip')
    second.start()
    wait_in_sync(brokers)

    kraft.admin(first.address, 'topics', 'elect', '--topic', 't', '--partition', '1')
    kraft.wait_for('preferred leader', lambda: brokers.wait_leader('t', 1) is second)
    produce_with_kcat(brokers, 'snappy')
    wait_in_sync(brokers)
    assert b'uncopied' not in replicated.log_bytes(second.data, 't', 1)


def start_mixed(cluster):
    first = cluster.single(extra=replicated.SETTINGS)
    stock = StockNode(cluster.root, 2, roles='broker', bootstrap=first.bootstrap, extra={'log.retention.ms': -1})
    cluster.nodes.append(stock)
    stock.format(cluster.cluster_id, '--no-initial-controllers')
    stock.start()
    return first, stock


def test_a_stock_broker_takes_part_in_move_plans(cluster):
    first, stock = start_mixed(cluster)
    brokers = replicated.Brokers([first, stock])
    brokers.create_topic('t', [[1], [1]])
    produce_with_kcat(brokers, 'lz4')
    written = replicated.log_bytes(first.data, 't')
    for source, target in ('1', 2), ('2', 1):
        kraft.admin(first.address, 'brokers', 'drain', '--broker', source, '--throttle', '1MB', '--wait', timeout=180)
        assert brokers.wait_equal('t', [target]) == written
        kraft.admin(first.address, 'brokers', 'undrain', '--broker', source)
    assert 'fault' not in stock.log_tail(10000).replace('efault', '')  # Kafka logs metadata that it cannot apply as a fault


def test_transactions_span_both_kinds_of_broker_and_move_between_them(cluster):
    first, stock = nodes = start_mixed(cluster)
    brokers = replicated.Brokers(nodes)
    brokers.create_topic('t', [[1, 2], [2, 1]])
    for topic in (txn_wire.STATE_TOPIC, '__consumer_offsets'):
        brokers.create_topic(topic, [[1, 2], [2, 1]] * 25, {'cleanup.policy': 'compact'})
    # Consecutive names have different coordinators.
    producers = [txn_wire.Producer(nodes, name, version) for name, version in zip('abcd', (1, 1, 2, 2))]
    for p in producers:
        assert (p.send('t', 'x'), p.send('t', 'x', 1), p.end(commit=False)) == (0, 0, 0)
        assert (p.send('t', p.name), p.send('t', p.name, 1), p.send_offset(p.name + '1', 't', 7)) == (0, 0, 0)
    stock.kill()
    for p in producers:
        assert p.end() == 0
        kraft.wait_for('offset', lambda p=p: p.stable_offset(p.name + '1', 't') == 7)
    kraft.wait_for('committed records', lambda: txn_wire.read(first, 't') == list('aabbccdd'))


@pytest.mark.parametrize('replicas', [[1, 2], [2, 1]], ids=['kafka-follows', 'kafka-leads'])
def test_a_damaged_batch_is_copied_from_a_stock_broker(cluster, replicas):
    brokers = replicated.Brokers(start_mixed(cluster))
    kraft.wait_for('both brokers', lambda: len(kraft.live_brokers(brokers[1].port)) == 2)
    brokers.create_topic('t', [replicas])
    for i in range(5):
        brokers.produce('t', wire.batch([b'%d' % i * 100]))
    log = brokers.wait_equal('t', [1, 2])
    with open(os.path.join(brokers[1].data, 't-0', f'{0:020}.log'), 'r+b') as segment:
        os.pwrite(segment.fileno(), b'damage', log.index(b'2' * 100))
    with wire.Client(brokers[1].port) as client:
        kraft.wait_for('repair', lambda: client.fetch('t', 2) and replicated.log_bytes(brokers[1].data, 't') == log, 60, 0.2)
    assert brokers.produce('t', wire.batch()) == 5
    assert brokers.wait_equal('t', [1, 2]).startswith(log)
