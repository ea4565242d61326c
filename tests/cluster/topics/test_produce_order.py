# SPDX-License-Identifier: Apache-2.0
"""A batch does not overtake its predecessor, a forgotten producer goes on, and none is blamed for the gap that a refusal has left."""
from confluent_kafka import Producer

import replicated
import wire

TOPIC = 'events'
UNKNOWN_TOPIC, NOT_LEADER, TOO_LARGE, NOT_ENOUGH_REPLICAS, OUT_OF_ORDER = 3, 6, 10, 19, 45


def send(client, sequence, value=b'v', producer=7001):
    return client.produce(TOPIC, wire.batch([value], producer=(producer, 0, sequence)))


def wait_until_writable(brokers):
    assert brokers.produce(TOPIC, wire.batch()) == 0


def assert_order_is_kept(client):
    """Sequence 0 has been refused."""
    assert [send(client, sequence)[0] for sequence in (1, 2)] == [NOT_ENOUGH_REPLICAS] * 2
    assert [send(client, sequence) for sequence in (0, 1, 2)] == [(wire.NONE, offset) for offset in (1, 2, 3)]


def test_the_topic_arrives_between_two_batches(cluster):
    brokers = replicated.start(cluster, 1)
    with wire.Client(brokers[11].port) as client:
        assert send(client, 0)[0] == UNKNOWN_TOPIC
        brokers.create_topic(TOPIC, [[11]])
        wait_until_writable(brokers)
        assert_order_is_kept(client)


def test_the_leadership_arrives_between_two_batches(cluster):
    brokers = replicated.start(cluster, 2)
    brokers.create_topic(TOPIC, [[11, 12]])
    with wire.Client(brokers[12].port) as client:
        assert send(client, 0)[0] == NOT_LEADER
        brokers[11].stop()
        wait_until_writable(brokers)
        assert_order_is_kept(client)


def test_the_first_batch_has_to_be_split(cluster):
    brokers = replicated.start(cluster, 1)
    brokers.create_topic(TOPIC, [[11]], {'max.message.bytes': 1000})
    wait_until_writable(brokers)
    with wire.Client(brokers[11].port) as client:
        assert send(client, 0, b'v' * 1000)[0] == TOO_LARGE
        assert_order_is_kept(client)


def test_a_refused_batch_that_never_returns_costs_its_producer_one_retry(cluster):
    brokers = replicated.start(cluster, 1)
    with wire.Client(brokers[11].port) as client:
        assert send(client, 0)[0] == UNKNOWN_TOPIC
        brokers.create_topic(TOPIC, [[11]])
        wait_until_writable(brokers)
        assert send(client, 40, producer=7002) == (wire.NONE, 1)
        assert [send(client, 40) for _ in range(2)] == [(NOT_ENOUGH_REPLICAS, -1), (wire.NONE, 2)]


def test_a_batch_that_arrives_after_the_isr_has_grown_again_is_not_out_of_order(cluster):
    """librdkafka would take a new epoch, and store the batches twice whose acknowledgement it lacks."""
    brokers = replicated.start(cluster, 2)
    brokers.create_topic(TOPIC, [[11, 12]], {'min.insync.replicas': 2})
    wait_until_writable(brokers)
    with wire.Client(brokers[11].port) as client:
        assert send(client, 0) == (wire.NONE, 1)
        brokers[12].stop()
        brokers.wait_isr(TOPIC, [11])
        assert send(client, 1)[0] == NOT_ENOUGH_REPLICAS
        brokers[12].start()
        brokers.wait_isr(TOPIC, [11, 12])
        assert [send(client, sequence)[0] for sequence in (2, 3)] == [NOT_ENOUGH_REPLICAS] * 2
        assert [send(client, sequence) for sequence in range(4)] == [(wire.NONE, offset) for offset in range(1, 5)]
        assert [send(client, sequence)[0] for sequence in (5, 6)] == [OUT_OF_ORDER] * 2  # this gap is the producer's own


def test_a_batch_that_arrives_after_the_leadership_is_not_out_of_order(cluster):
    brokers = replicated.start(cluster, 2)
    brokers.create_topic(TOPIC, [[11, 12]])
    brokers.produce(TOPIC, wire.batch(producer=(7001, 0, 0)))
    with wire.Client(brokers[12].port) as client:
        assert send(client, 1)[0] == NOT_LEADER
        brokers[11].stop()
        brokers.produce(TOPIC, wire.batch())
        assert send(client, 2)[0] == NOT_ENOUGH_REPLICAS
        assert send(client, 2)[0] == OUT_OF_ORDER  # the producer has begun again, and has nothing older
        assert [send(client, sequence) for sequence in (1, 2)] == [(wire.NONE, 2), (wire.NONE, 3)]


def test_a_new_leader_waits_for_the_batch_that_went_to_the_former_one(cluster):
    brokers = replicated.start(cluster, 2)
    brokers.create_topic(TOPIC, [[11, 12]])
    brokers[11].stop()
    wait_until_writable(brokers)

    def send_alone(sequence, producer):
        with wire.Client(brokers[12].port) as client:
            return send(client, sequence, producer=producer)
    for producer, first, offset in (7001, 0, 1), (7002, 40, 4):  # the second is one that the log has forgotten
        assert [send_alone(first + i, producer)[0] for i in (1, 2)] == [NOT_ENOUGH_REPLICAS] * 2
        assert [send_alone(first + i, producer) for i in range(3)] == [(wire.NONE, offset + i) for i in range(3)]


def test_librdkafka_goes_on_at_a_new_leader_that_has_forgotten_it(cluster):
    forgetful = {'producer.id.expiration.ms': 1, 'producer.id.expiration.check.interval.ms': 20}
    brokers = replicated.start(cluster, 2, extra=forgetful)
    brokers.create_topic(TOPIC, [[11, 12]])
    producer = Producer({'bootstrap.servers': brokers.bootstrap, 'enable.idempotence': True, 'batch.num.messages': 1, 'log_level': 0})
    outcomes = []

    def write(count):
        for _ in range(count):
            producer.produce(TOPIC, b'v', on_delivery=lambda error, record: outcomes.append(error or record.offset()))
        assert producer.flush(30) == 0
    write(1)
    brokers[11].stop()
    write(5)
    assert outcomes == list(range(6))
