# SPDX-License-Identifier: Apache-2.0
"""What consumers see of a replicated partition: deletions across a failover, and the replica in their rack."""
import json
import struct

from confluent_kafka import Consumer, TopicPartition

import kraft
import replicated
import wire

EARLIEST = -2
SELECTOR = 'org.apache.kafka.common.replica.RackAwareReplicaSelector'


def log_start(node):
    def answer():
        with wire.Client(node.port) as client:
            error, _, offset = client.list_offset('t', EARLIEST)
        return error == wire.NONE and [offset]
    return kraft.wait_for('the log start', answer)[0]


def test_an_acknowledged_deletion_survives_a_new_leader_and_its_kill(cluster):
    brokers = replicated.start(cluster, brokers=2, extra={'kraft.election.recovery.wait.ms': 200})  # 11 never returns
    brokers.create_topic('t', [[11, 12]])
    brokers.produce('t', wire.batch([b'a', b'b', b'c']))
    with wire.Client(brokers[11].port) as client:
        assert client.delete_records('t', 2) == (2, wire.NONE)
    brokers[11].kill()
    assert log_start(brokers.wait_leader('t')) == 2
    brokers[12].kill()
    brokers[12].start()
    assert log_start(brokers.wait_leader('t')) == 2


def test_a_follower_learns_a_high_watermark_that_moves_while_it_saves_the_log_start(cluster):
    brokers = replicated.start(cluster, brokers=2, extra={'replica.fetch.wait.max.ms': 100})
    brokers.create_topic('t', [[11, 12]])
    brokers.produce('t', wire.batch())
    with wire.Client(brokers[11].port) as admin, wire.Client(brokers[11].port) as producer, wire.Client(brokers[12].port) as reader:
        for end in range(2, 7):
            admin.send(wire.DELETE_RECORDS, 1, wire.array([wire.string('t') + wire.array([struct.pack('>iq', 0, end - 1)])]) + struct.pack('>i', 10000))
            producer.produce('t', wire.batch())
            admin.receive()
            kraft.wait_for('high watermark on the follower', lambda end=end: reader.fetch('t', end - 1)[2][0][-1])


def test_no_tool_takes_a_part_of_the_log_for_the_whole_below_the_minimum(cluster, tmp_path):
    """An idle follower learns of the second commit only with its next response, and is then left alone in the ISR."""
    brokers = replicated.start(cluster, brokers=2, extra={'min.insync.replicas': 2, 'replica.fetch.wait.max.ms': 20000})
    brokers.create_topic('t', [[11, 12]])
    for value in b'a', b'b':
        brokers.produce('t', wire.batch([value]))
    brokers[11].kill()
    kraft.wait_for('the election', lambda: replicated.partitions(brokers[12], 't')[0].leader == 12)
    for command in ['consume', 't', '--from-beginning', '-e'], ['backup', 'create', str(tmp_path), 't']:
        done = kraft.admin(brokers[12].address, *command, '--timeout', '2', check=False)
        assert done.returncode != 0 and 'until enough replicas are in sync' in done.stderr, command
    brokers[11].start()
    assert kraft.admin(brokers[12].address, 'consume', 't', '--from-beginning', '-e').stdout.split() == ['a', 'b']


def test_a_consumer_reads_from_the_follower_in_its_rack(cluster):
    brokers = replicated.start(cluster, brokers=2, extra={'replica.selector.class': SELECTOR})
    follower = brokers[12]
    follower.stop()
    follower.extra = {**follower.extra, 'broker.rack': 'near'}
    follower.write_config()
    follower.start()
    brokers.create_topic('t', [[11, 12]])
    brokers.produce('t', wire.batch([b'a']))
    stats = {}
    consumer = Consumer({'bootstrap.servers': brokers.bootstrap, 'group.id': 'unused', 'enable.auto.commit': False,
                         'client.rack': 'near', 'statistics.interval.ms': 50,
                         'stats_cb': lambda text: stats.update(json.loads(text))})
    try:
        consumer.assign([TopicPartition('t', 0, 0)])
        assert consumer.poll(30).value() == b'a'

        def source():
            consumer.poll(0.05)
            return stats.get('topics', {}).get('t', {}).get('partitions', {}).get('0', {}).get('broker')
        kraft.wait_for('fetches from the follower', lambda: source() == 12)
        brokers.produce('t', wire.batch([b'b']))
        assert consumer.poll(30).value() == b'b'
    finally:
        consumer.close()
