# SPDX-License-Identifier: Apache-2.0
"""Problems of slow and demoted brokers."""
import json
import threading

import kraft
import monitoring
import replicated
import slowness
import wire
from cases_nodes import pair
from problem_cases import case


def trio(cluster, settings=None):
    brokers = replicated.start(cluster, extra=settings)
    brokers.create_topic('t', [[11, 12, 13], [12, 13, 11], [13, 11, 12]])
    return brokers


def keep_writing(stack, brokers):
    over = threading.Event()

    def write():
        while not over.wait(0.013):
            for partition in range(3):
                brokers.produce('t', wire.batch(), partition)
    thread = threading.Thread(target=write, daemon=True)
    thread.start()
    stack.callback(thread.join)
    stack.callback(over.set)


@case('slow_broker')
def starved_broker(cluster, operator, stack):
    brokers = trio(cluster, {'kraft.demotion.mode': 'advise'})
    keep_writing(stack, brokers)
    with slowness.slow_processor(brokers[13].process, 0.05):
        message = operator.sees(brokers[11])
        assert message.startswith('broker 13 has a slow') and message.endswith('only advises')
        brokers.wait_isr('t', [11, 12, 13])
        kraft.admin(brokers[11].address, 'configs', 'alter', '--all-brokers', '--set', 'kraft.demotion.mode=demote')
        for partition in range(3):
            brokers.wait_isr('t', [11, 12], partition)
        assert 'Broker 13 is demoted' in operator.follows()
    brokers.wait_isr('t', [11, 12, 13])


@case('broker_demoted')
def broker_in_maintenance(cluster, operator):
    brokers = trio(cluster)
    brokers.create_topic('one', [[13]])
    brokers.create_topic('two', [[13, 11]])
    for options, changed in (['--dry-run'], True), ([], True), ([], False):
        done = json.loads(kraft.admin(brokers[11].address, 'brokers', 'demote', '13', *options, '-o', 'json').stdout)
        assert (done['changed'], done['leaders'], done['needed']) == (changed, 1, 1)
    brokers[13].stop()
    brokers[13].start()
    brokers.produce('t', wire.batch())
    brokers.wait_equal('t', [11, 12, 13])
    brokers.wait_isr('t', [11, 12])
    brokers[12].stop()
    brokers.wait_isr('t', [11, 13])
    brokers[12].start()
    brokers.wait_isr('t', [11, 12])
    brokers.create_topic('moved', [[11, 12]])
    kraft.admin(brokers[11].address, 'partitions', 'move', 'moved', '0', '--to', '11,13', '--wait')
    assert operator.sees(brokers[11]).startswith('broker 13 is demoted for maintenance: it ')
    # Broker 12 has just returned, and the backlog is unknown until every leader has reported.
    operator.wait('its backlog', lambda found: found['broker_demoted']['message'].startswith('broker 13 is demoted for maintenance: it is '))
    operator.wait('a healthy cluster', lambda found: 'under_replicated_partitions' not in found)
    elected = operator.admin('topics', 'elect')
    assert 'replica 13 is demoted' in elected.stdout + elected.stderr
    assert 'brokers demote 13 --end' in operator.admin('partitions', 'explain', 't', '0').stdout
    assert operator.admin('brokers', 'demote', '99').returncode == 1
    operator.follows()
    brokers.wait_isr('t', [11, 12, 13])


@case('demoted_broker_behind')
def demoted_broker_that_copies_nothing(cluster, operator):
    brokers = monitoring.trio(cluster, combined=False, settings={'kraft.failover.silence.ms': 0, 'broker.session.timeout.ms': 600000,
                                                                 'replica.lag.time.max.ms': 4000})
    brokers.create_topic('t', [[11, 12, 13]], {'min.insync.replicas': '2'})
    kraft.admin(brokers[11].address, 'brokers', 'demote', '13')
    controller, = brokers.controllers
    with kraft.frozen(brokers[13]):
        for _ in range(5):
            brokers.produce('t', wire.batch([bytes(400000)]))
        operator.sees(brokers[11], '--timeout', '1')
        operator.wait('the whole backlog', lambda found: found.get('demoted_broker_behind', {}).get('message') ==
                      'demoted broker 13 is 2.0 MB behind, so if another broker died, writes would stop until it copies again')
        metrics = monitoring.Metrics(controller)
        assert metrics.values('kraft_broker_demoted', broker=13, reason='maintenance', step=2) == [1]
        assert 2000000 < metrics.values('kraft_demoted_behind_bytes', broker=13)[0] < 2010000
        assert metrics.values('kraft_demoted_write_stop_seconds', broker=13)[0] > 4
    operator.follows()


@case('writes_stalled')
def follower_that_an_isr_needs(cluster, operator):
    brokers = pair(cluster, {'kraft.failover.silence.ms': 0, 'broker.session.timeout.ms': 600000, 'replica.lag.time.max.ms': 600000})
    brokers.create_topic('t', [[1, 2]])
    with kraft.frozen(brokers[2]):
        brokers.append('t', wire.batch())
        assert 'under leader 1' in operator.sees(brokers[1], '--timeout', '1')
    operator.follows()
