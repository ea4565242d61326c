# SPDX-License-Identifier: Apache-2.0
"""A group that was stopped during a loss reads the records that have taken the lost offsets."""
import json
import os
import time
from pathlib import Path

import kraft
import replicated
import wire
from confluent_kafka import Consumer, TopicPartition


def read(node, group, count):
    """Goes on at the group's offset with librdkafka, which does not look for a truncation when it starts."""
    consumer = Consumer({'bootstrap.servers': node.address, 'group.id': group, 'auto.offset.reset': 'earliest', 'enable.auto.commit': False})
    consumer.assign([TopicPartition('t', 0)])
    values, limit = [], time.monotonic() + 20
    while len(values) < count and time.monotonic() < limit:
        message = consumer.poll(0.1)
        if message is not None and not message.error():
            values.append(message.value())
            consumer.commit(message, asynchronous=False)
    consumer.close()
    return values


def test_a_group_goes_back_to_the_first_lost_offset_although_the_log_has_grown_again(cluster):
    brokers = replicated.start(cluster, 3, extra={'offsets.topic.num.partitions': 1})
    node = brokers[13]
    brokers.create_topic('t', [[11, 12]])
    brokers.produce('t', wire.batch([b'kept', b'also kept']))
    assert read(node, 'behind', 1) == [b'kept']
    brokers[12].stop()
    brokers.wait_isr('t', [11])
    brokers.produce('t', wire.batch([b'lost', b'also lost']))
    assert read(node, 'ahead', 4)[-1] == b'also lost'
    brokers[11].stop()
    kraft.admin(brokers[12].start().address, 'topics', 'elect', '--topic', 't', '--unclean')
    brokers.produce('t', wire.batch([b'a', b'b', b'c', b'd']))
    entry, = json.loads(kraft.admin(node.address, 'history', '-o', 'json').stdout)
    kraft.admin(node.address, 'accept', entry['id'], '--yes')

    assert read(node, 'behind', 1) == [b'also kept']
    assert read(node, 'ahead', 1) == [b'a']
    assert read(node, 'ahead', 3) == [b'b', b'c', b'd']


def test_so_it_does_after_an_only_replica_has_lost_its_end(cluster):
    brokers = replicated.start(cluster, 1, extra={'offsets.topic.num.partitions': 1, 'offsets.topic.replication.factor': 1})
    node = brokers[11]
    brokers.create_topic('t', [[11]])
    brokers.produce('t', wire.batch([b'kept']))
    segment = Path(node.data, 't-0', f'{0:020}.log')
    kept = len(wire.batch([b'kept']))
    brokers.produce('t', wire.batch([b'lost', b'also lost']))
    assert read(node, 'ahead', 3)[-1] == b'also lost'
    node.stop()
    os.truncate(segment, kept)
    node.start()
    brokers.produce('t', wire.batch([b'a', b'b', b'c']))
    kraft.wait_for('the loss', lambda: json.loads(kraft.admin(node.address, 'history', '-o', 'json').stdout))
    assert read(node, 'ahead', 1) == [b'a']
