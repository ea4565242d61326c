# SPDX-License-Identifier: Apache-2.0
"""Replication between real brokers: copying, truncation, the ISR and the log start."""
import os
import shutil
import signal

import pytest

import kraft
import replicated
import wire

ALL = [11, 12, 13]
NOT_ENOUGH_REPLICAS = 19
BROKER_RESOURCE = 4


@pytest.mark.parametrize('configs', [kraft.UNSYNCED_TOPIC, {}], ids=['page-cache', 'flushed'])
def test_acknowledged_batches_are_on_every_replica(cluster, configs):
    brokers = replicated.start(cluster, extra={'num.replica.fetchers': 2})
    brokers.create_topic('t', [ALL[i % 3:] + ALL[:i % 3] for i in range(6)], configs)
    for i in range(18):
        value = b'value-%d.' % i
        assert brokers.produce('t', wire.batch([value]), i % 6) == i // 6
        assert all(value in replicated.log_bytes(n.data, 't', i % 6) for n in brokers.nodes)
    for partition in range(6):
        brokers.wait_equal('t', ALL, partition)
    for node in brokers.nodes:
        node.stop()


def test_a_new_leader_recognizes_a_retried_batch(cluster):
    brokers = replicated.start(cluster)
    brokers.create_topic('t', [ALL])
    batch = wire.batch([b'a', b'b'], producer=(7, 0, 0))
    assert brokers.produce('t', batch) == 0
    brokers[11].kill()
    assert brokers.produce('t', batch) == 0
    assert brokers.produce('t', wire.batch([b'c'], producer=(7, 0, 2))) == 2
    brokers[11].start()
    brokers.wait_isr('t', ALL)
    brokers.wait_equal('t', ALL)


def test_a_former_leader_truncates_what_nobody_copied(cluster):
    brokers = replicated.start(cluster, 2, extra={'replica.fetch.max.bytes': 1})
    brokers.create_topic('t', [[11, 12]])
    brokers.produce('t', wire.batch([b'common']))
    brokers[12].signal(signal.SIGSTOP)
    for value in (b'in the pending fetch', b'uncopied'):
        brokers.append('t', wire.batch([value]))
    brokers[11].kill()
    brokers[12].signal(signal.SIGCONT)
    brokers.produce('t', wire.batch([b'later']))
    brokers[11].start()
    brokers.wait_isr('t', [11, 12])
    log = brokers.wait_equal('t', [11, 12])
    assert b'common' in log and b'later' in log and b'uncopied' not in log


def test_a_stalled_follower_leaves_the_isr_and_returns(cluster):
    brokers = replicated.start(cluster, 2, extra={'replica.lag.time.max.ms': 800, 'broker.session.timeout.ms': 120000})
    brokers.create_topic('t', [[11, 12]], {'min.insync.replicas': 2})
    brokers[12].signal(signal.SIGSTOP)
    brokers.produce('t', wire.batch(), acks=1)
    brokers.wait_isr('t', [11])
    with wire.Client(brokers[11].port) as client:
        assert client.produce('t', wire.batch())[0] == NOT_ENOUGH_REPLICAS
        assert client.end_offset('t') == 0
        brokers[12].signal(signal.SIGCONT)
        brokers.wait_isr('t', [11, 12])
        assert client.end_offset('t') == 1


def test_idle_partitions_rejoin_after_a_rolling_restart(cluster):
    brokers = replicated.start(cluster)
    brokers.create_topic('t', [ALL, ALL])
    brokers.produce('t', wire.batch())
    for node in brokers.nodes:
        node.stop()
        node.start()
        brokers.wait_isr('t', ALL, 0)
        brokers.wait_isr('t', ALL, 1)
    for partition in (0, 1):
        brokers.produce('t', wire.batch(), partition)
        brokers.wait_equal('t', ALL, partition)


def test_a_leader_that_finds_its_log_damaged_copies_it_back(cluster):
    """An idle follower does not read its log after a clean stop, so it can be elected with the damage unnoticed."""
    brokers = replicated.start(cluster)
    brokers.create_topic('t', [ALL], {'min.insync.replicas': '1'})
    for value in (b'first', b'second', b'third'):
        brokers.produce('t', wire.batch([value]))
    log = brokers.wait_equal('t', ALL)
    brokers[12].stop()
    os.truncate(os.path.join(brokers[12].data, 't-0', f'{0:020}.log'), len(log) - 10)
    brokers[12].start()
    brokers.wait_isr('t', ALL)
    brokers[11].stop()
    assert brokers.produce('t', wire.batch([b'fourth'])) == 3
    brokers.wait_isr('t', [12, 13])
    assert brokers.wait_equal('t', [12, 13]).startswith(log)
    brokers[13].stop()
    assert brokers.produce('t', wire.batch([b'fifth'])) == 4


def test_a_damaged_last_leader_gives_way_to_an_eligible_replica(cluster):
    brokers = replicated.start(cluster, 2)
    brokers.create_topic('t', [[11, 12]], {'min.insync.replicas': 2})
    for value in (b'first', b'second'):
        brokers.produce('t', wire.batch([value]))
    log = brokers.wait_equal('t', [11, 12])
    brokers[12].stop()
    brokers[11].stop()
    os.truncate(os.path.join(brokers[11].data, 't-0', f'{0:020}.log'), len(log) - 10)
    brokers[11].start()
    brokers[12].start()
    brokers.wait_isr('t', [11, 12])
    assert brokers.wait_equal('t', [11, 12]) == log


def test_an_empty_follower_starts_inside_the_leaders_first_batch(cluster):
    brokers = replicated.start(cluster, 2)
    brokers.create_topic('t', [[11, 12]])
    for values in ([b'deleted'], [b'a', b'b', b'c'], [b'd']):
        brokers.produce('t', wire.batch(values))
    with wire.Client(brokers[11].port) as client:
        assert client.delete_records('t', 2) == (2, wire.NONE)
    brokers[12].stop()
    brokers.wait_isr('t', [11])
    shutil.rmtree(brokers[12].data)
    brokers[12].format(cluster.cluster_id, '--no-initial-controllers')
    brokers[12].start()
    brokers.wait_isr('t', [11, 12])
    assert replicated.log_bytes(brokers[12].data, 't') == replicated.log_bytes(brokers[11].data, 't')[len(wire.batch([b'deleted'])):]
    brokers[11].stop()
    with wire.Client(brokers.wait_leader('t').port) as client:
        assert client.list_offset('t', -2)[2] == 2
        kraft.wait_for('high watermark', lambda: client.list_offset('t', -1)[2] == 5)


@pytest.mark.parametrize('side,broker', [('leader', 11), ('follower', 12)])
def test_a_throttle_holds_back_only_replicas_that_are_out_of_sync(cluster, side, broker):
    brokers = replicated.start(cluster, 2)
    batch = wire.batch([bytes(1000)])
    with wire.Client(brokers[11].port) as client:
        assert client.alter_config(BROKER_RESOURCE, '', f'{side}.replication.throttled.rate', '1')[0] == wire.NONE
        brokers.create_topic('t', [[11, 12]] * 2, {f'{side}.replication.throttled.replicas': f'0:{broker},1:99'})
        for _ in range(3):
            brokers.produce('t', batch)
        assert len(replicated.log_bytes(brokers[12].data, 't')) == 3 * len(batch)
        brokers[12].stop()
        for partition in [0, 1] * 5:
            brokers.produce('t', batch, partition)
        brokers[12].start()
        brokers.wait_isr('t', [11, 12], 1)
        for _ in range(10):  # each takes a fetch that could carry partition 0 as well
            brokers.produce('t', batch, 1)
        assert len(replicated.log_bytes(brokers[12].data, 't')) <= 4 * len(batch)
        assert client.alter_config(BROKER_RESOURCE, '', f'{side}.replication.throttled.rate', '100000')[0] == wire.NONE
    brokers.wait_isr('t', [11, 12])
    brokers.wait_equal('t', [11, 12])


def test_thousands_of_partitions_fail_over_and_rejoin(cluster):
    """More than one AlterPartition request holds, over several data loops."""
    brokers = replicated.start(cluster, extra={'kraft.network.loops': 3, 'num.replica.fetchers': 2})
    brokers.create_topic('t', [ALL] * 2500)
    brokers.produce('t', wire.batch(), 2499)
    brokers[11].kill()
    assert brokers.produce('t', wire.batch(), 2499) == 1
    brokers[11].start()
    kraft.wait_for('full ISRs', lambda: all(p.isr == ALL for p in replicated.partitions(brokers[11], 't')), 60, 0.2)
    brokers.wait_equal('t', ALL, 2499)
    for node in brokers.nodes:
        node.stop()
