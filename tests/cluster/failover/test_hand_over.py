# SPDX-License-Identifier: Apache-2.0
"""A planned change of leader loses no record that was acknowledged with acks=1, although a follower is behind."""
import concurrent.futures
import struct
import time

import pytest

import kraft
import replicated
import wire

# Without quick failover, a leader answers acks=1 at once and keeps a frozen follower in sync.
SETTINGS = {'kraft.failover.silence.ms': 0, 'broker.session.timeout.ms': 60_000}
RECORDS = 20
ELECT_LEADERS = 43


def write(node):
    with wire.Client(node.port) as client:
        assert [client.produce('t', wire.batch(), acks=1) for _ in range(RECORDS)] == [(wire.NONE, i) for i in range(RECORDS)]


def leader(node):
    return replicated.partitions(node, 't')[0].leader


def elect(node):
    """Sends ElectLeaders itself, since kraft-admin would wait for a frozen broker."""
    with wire.Client(node.port) as client:
        r = client.call(ELECT_LEADERS, 0, wire.array([wire.string('t') + wire.array([struct.pack('>i', 0)])]) + struct.pack('>i', 30_000))
    r.i32(), r.i32(), r.string(), r.i32(), r.i32()
    assert r.i16() == wire.NONE


@pytest.mark.parametrize('change', [kraft.Node.stop, elect])
def test_the_leader_waits_for_its_successor(cluster, change):
    brokers = replicated.start(cluster, 2, extra=SETTINGS)
    brokers.create_topic('t', [[12, 11]])
    brokers[12].stop()
    brokers[12].start()
    brokers.wait_isr('t', [11, 12])
    assert leader(brokers[11]) == 11
    with concurrent.futures.ThreadPoolExecutor() as pool, kraft.frozen(brokers[12]):
        write(brokers[11])
        written = replicated.log_bytes(brokers[11].data, 't')
        done = pool.submit(change, brokers[11])
        time.sleep(0.5)  # for a controller that does not wait to elect
        assert not done.done()
    done.result()
    kraft.wait_for('the new leader', lambda: leader(brokers[12]) == 12)
    assert replicated.log_bytes(brokers[12].data, 't') == written


def test_a_partition_waits_for_a_stopped_leader_that_alone_has_its_records(cluster):
    brokers = replicated.start(cluster, 2, extra=SETTINGS)
    brokers.create_topic('t', [[11, 12]], {'min.insync.replicas': 2})
    brokers[12].stop()
    brokers.wait_isr('t', [11])
    write(brokers[11])
    written = replicated.log_bytes(brokers[11].data, 't')
    brokers[11].stop()
    assert 'partitions will wait for this broker' in brokers[11].log_tail(100)
    brokers[12].start()
    assert leader(brokers[12]) == -1
    brokers[11].start()
    brokers.wait_isr('t', [11, 12])
    assert brokers.wait_equal('t', [11, 12]) == written
