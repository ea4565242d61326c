# SPDX-License-Identifier: Apache-2.0
"""A planned change of leader loses no record that was acknowledged with acks=1, although a follower is behind."""
import concurrent.futures
import time

import pytest

import kraft
import replicated
import wire

# Without quick failover, a leader answers acks=1 at once and keeps a frozen follower in sync.
SETTINGS = {'kraft.failover.silence.ms': 0, 'broker.session.timeout.ms': 60_000}
RECORDS = 20


def write(node):
    with wire.Client(node.port) as client:
        assert [client.produce('t', wire.batch(), acks=1) for _ in range(RECORDS)] == [(wire.NONE, i) for i in range(RECORDS)]


def admin(node, line):
    return kraft.admin(node.address, *line.split())


def leader(node):
    return replicated.partitions(node, 't')[0].leader


def elect(node):
    admin(node, 'partitions move t 0 --to 12,11 --yes')
    admin(node, 'topics elect t')


CHANGES = {'stop': lambda node: node.stop(), 'election': elect,
           'move': lambda node: admin(node, 'partitions move t 0 --to 12 --change-factor --yes'),
           'demotion': lambda node: admin(node, 'brokers demote 11 --yes')}


@pytest.mark.parametrize('change', CHANGES)
def test_the_leader_waits_for_its_successor(cluster, change):
    brokers = replicated.start(cluster, 2, extra=SETTINGS)
    brokers.create_topic('t', [[11, 12]])
    brokers.wait_leader('t')
    with concurrent.futures.ThreadPoolExecutor() as pool, kraft.frozen(brokers[12]):
        write(brokers[11])
        written = replicated.log_bytes(brokers[11].data, 't')
        done = pool.submit(CHANGES[change], brokers[11])
        time.sleep(0.5)  # for a controller that does not wait to elect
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
