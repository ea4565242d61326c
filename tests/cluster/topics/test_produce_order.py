# SPDX-License-Identifier: Apache-2.0
"""A batch that was sent behind a refused one does not overtake it, although the partition does not know its producer."""
import replicated
import wire

TOPIC = 'events'
UNKNOWN_TOPIC, NOT_LEADER, TOO_LARGE, NOT_ENOUGH_REPLICAS = 3, 6, 10, 19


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
