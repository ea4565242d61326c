# SPDX-License-Identifier: Apache-2.0
"""Stock consumers stop with an error at a bad block that no replica can repair, and skip nothing."""
import itertools

import confluent_kafka
import pytest

import replicated
import verifying
import wire

READABLE = 2  # batches in front of the damage
VALUE = b'v' * 5000


@pytest.fixture(scope='module')
def topic(node):
    brokers = replicated.Brokers([node])
    brokers.create_topic('bad-block', [[node.id]], {'index.interval.bytes': 0})
    for _ in range(verifying.BATCHES):
        brokers.produce('bad-block', wire.batch([VALUE]))
    verifying.lose_block(verifying.segments(node, 'bad-block')[0], 3 * 4096)
    return 'bad-block'


@pytest.mark.parametrize('check_crcs', [False, True])
def test_librdkafka_repeats_the_error(node, topic, check_crcs):
    consumer = confluent_kafka.Consumer({'bootstrap.servers': node.address, 'group.id': 'unused', 'log_level': 0,
                                         'enable.auto.commit': False, 'enable.partition.eof': True,
                                         'check.crcs': check_crcs, 'fetch.error.backoff.ms': 10})
    consumer.assign([confluent_kafka.TopicPartition(topic, 0, 0)])
    messages = [consumer.poll(30) for _ in range(READABLE + 5)]
    consumer.close()
    assert [(m.offset(), m.value()) for m in messages[:READABLE]] == list(zip(range(READABLE), itertools.repeat(VALUE)))
    assert {m.error() and m.error().code() for m in messages[READABLE:]} == {confluent_kafka.KafkaError.INVALID_MSG}


@pytest.mark.slow
def test_the_java_client_throws(java, topic):
    with pytest.raises(AssertionError, match=f'corrupt message when fetching offset {READABLE} '):
        java.read(topic, verifying.BATCHES)
