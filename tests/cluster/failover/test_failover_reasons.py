# SPDX-License-Identifier: Apache-2.0
"""Each fencing and ISR removal has its reason in the log, the metrics and `partitions explain`."""
import json
import re
import signal
import subprocess

import kraft
import monitoring
import pytest
import quorum
import replicated
import wire

EXPLAIN = ('partitions', 'explain', '--topic', 't', '--partition', '0')


def start(cluster, settings):
    controllers, nodes = quorum.build(cluster, 1, 3, extra={**replicated.SETTINGS, **settings})
    for node in cluster.nodes:
        monitoring.enable(node).start(wait=False)
    for node in nodes:
        node.wait_answer()
    brokers = replicated.Brokers(nodes, controllers)
    brokers.create_topic('t', [[11, 12, 13]])
    brokers.produce('t', wire.batch())
    return brokers


def reasons(brokers):
    """(removal_reason, fence_reason) of each replica."""
    replicas = json.loads(kraft.admin(brokers[11].address, *EXPLAIN, '--output', 'json').stdout)['replicas']
    return [(r['removal_reason'], r['fence_reason']) for r in replicas]


def wait_metric(node, name, value, **labels):
    monitoring.until(f'{name} {labels}', lambda: monitoring.Metrics(node).values(f'kraft_{name}', **labels) == [value])


def test_the_controller_tells_a_crash_from_a_shutdown(cluster):
    brokers = start(cluster, {'kraft.failover.silence.ms': 0})
    controller, = brokers.controllers
    assert reasons(brokers) == [(None, None)] * 3
    brokers[12].stop()
    brokers[13].kill()
    brokers.wait_isr('t', [11])
    assert reasons(brokers) == [(None, None), ('shutdown', 'shutdown'), ('fenced', 'process_gone')]
    assert 'left the ISR: fenced\n  broker down: process_gone' in kraft.admin(brokers[11].address, *EXPLAIN).stdout
    for broker, removal, fencing in ((12, 'shutdown', 'shutdown'), (13, 'fenced', 'process_gone')):
        wait_metric(controller, 'isr_removals_total', 1, reason=removal)
        wait_metric(controller, 'fencings_total', 1, reason=fencing)
        wait_metric(controller, 'broker_fenced', 1, broker=str(broker), reason=fencing)
        assert f'removed a broker from ISRs broker={broker} reason={removal} partitions=1' in controller.log_tail(100)

    controller.stop()
    controller.start()
    assert reasons(brokers) == [(None, None), ('shutdown', 'shutdown'), ('fenced', 'process_gone')]
    for node in (brokers[12], brokers[13]):
        node.start()
    brokers.wait_isr('t', [11, 12, 13])
    assert reasons(brokers) == [(None, None)] * 3


def test_an_unclean_election_is_over_soon_and_is_the_reason_only_where_it_happened(cluster):
    brokers = start(cluster, {'kraft.failover.silence.ms': 0})
    controller, = brokers.controllers
    brokers.create_topic('single', [[13]], kraft.UNSYNCED_TOPIC)
    brokers.produce('single', wire.batch())
    brokers[13].kill()
    brokers.wait_isr('t', [11, 12])
    brokers[13].reboot()
    brokers[13].start()
    brokers.produce('single', wire.batch())
    brokers.wait_isr('t', [11, 12, 13])
    dump = [kraft.tool('kraft-dump'), 'log', '--records', f'{controller.data}/__cluster_metadata-0/{0:020}.log']
    kraft.wait_for('end of the recovery', lambda: re.findall(r'"leaderRecoveryState":(.)', subprocess.check_output(dump, text=True)) == ['1', '0'])
    brokers[13].kill()
    brokers.wait_isr('t', [11, 12])
    assert reasons(brokers)[2] == ('fenced', 'process_gone')
    assert 'reason=unclean_election' not in controller.log_tail(1000)


@pytest.mark.parametrize(('reason', 'settings'), [('silent', {}), ('lag', {'replica.lag.time.max.ms': 1500, 'kraft.failover.silence.ms': 0})])
def test_the_leader_tells_lag_from_silence(cluster, reason, settings):
    brokers = start(cluster, {'broker.session.timeout.ms': 60000, **settings})
    if reason == 'silent':
        monitoring.until('a first probe', lambda: 'answers probes broker=13' in brokers[11].log_tail(100))
    brokers[13].signal(signal.SIGSTOP)
    brokers.produce('t', wire.batch())
    brokers.wait_isr('t', [11, 12])
    assert reasons(brokers) == [(None, None), (None, None), (reason, None)]
    kraft.wait_for('the reason in the log', lambda: f'removed=13 reason={reason}' in brokers[11].log_tail(100))
    wait_metric(brokers[11], 'isr_removals_total', 1, reason=reason)
    assert sum(monitoring.Metrics(brokers[11], *brokers.controllers).values('kraft_isr_removals_total')) == 1


def test_a_move_is_no_failure(cluster):
    brokers = start(cluster, {'kraft.failover.silence.ms': 0})
    kraft.admin(brokers[11].address, 'topics', 'alter', '--topic', 't', '--replication-factor', '2')
    wait_metric(brokers.controllers[0], 'isr_removals_total', 1, reason='reassigned')
    assert sum(monitoring.Metrics(*cluster.nodes).values('kraft_isr_removals_total')) == 1
