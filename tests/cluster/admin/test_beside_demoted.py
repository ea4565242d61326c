# SPDX-License-Identifier: Apache-2.0
"""Restarts and moves beside a demoted broker."""
import json

import pytest

import kraft
import monitoring
import replicated
import wire
from test_admin_cluster import Roll, admin, admin_json

SETTINGS = {'min.insync.replicas': 2}


def demote_13(cluster, settings=None):
    brokers = monitoring.trio(cluster, combined=False, settings={**SETTINGS, **(settings or {})})
    brokers.create_topic('t', [[11, 12, 13], [12, 13, 11], [13, 11, 12]])
    admin(brokers.bootstrap, 'brokers', 'demote', '13')
    for partition in range(3):
        brokers.wait_isr('t', [11, 12], partition)
        brokers.produce('t', wire.batch(), partition)
    return brokers


def missing(verdict):
    return [(row['broker'], row['cause']) for reason in verdict['reasons'] if reason['blocking'] for row in reason['missing']]


def wait_missing(brokers, expected):
    def by_command():
        return json.loads(kraft.admin(brokers[11].address, 'brokers', 'can-restart', '11', '-o', 'json', check=False).stdout)
    monitoring.until(f'the verdict {expected}', lambda: missing(by_command()) == expected == missing(monitoring.get(brokers[11], '/can-restart')))


@pytest.mark.slow
def test_a_rolling_restart_begins_with_the_demoted_broker_and_passes_it(cluster, background, tmp_path):
    brokers = demote_13(cluster)
    plan = admin_json(brokers.bootstrap, 'brokers', 'rolling-restart', '--exec', 'false', '--dry-run')
    assert [row['node'] for row in plan] == [13, 1, 11, 12]
    roll = Roll(background, brokers, tmp_path / 'asked', '13', '11', '12')
    for count, node in enumerate((brokers[i] for i in (13, 11, 12)), 1):
        assert roll.wait_asked(count) == node.id
        node.stop()
        brokers.produce('t', wire.batch())
        node.start()
        monitoring.until('readiness', lambda node=node: monitoring.status(node.http_port, '/readyz?replicas=1') == 200)
    assert roll.states(0) == [(i, 'restarted') for i in (13, 11, 12)]
    brokers.wait_isr('t', [11, 12])


def test_a_demoted_replica_rejoins_before_a_stopping_broker_leaves(cluster):
    """The broker led one partition and followed in two. The leaders log each ISR that they propose."""
    brokers = demote_13(cluster, {'kraft.failover.silence.ms': 0})
    brokers[12].stop()
    for partition in range(3):
        brokers.wait_isr('t', [11, 13], partition)
    lines = [line for node in brokers.nodes for line in node.log_tail(1000).splitlines() if 'expanded the ISR' in line]
    assert lines and all(set(line.split('isr=')[1].split()[0].split(',')) == {'11', '12', '13'} for line in lines), lines


@pytest.mark.slow
def test_a_refusal_names_the_missing_replica_and_the_cause(cluster):
    brokers = demote_13(cluster, {'kraft.failover.silence.ms': 0, 'broker.session.timeout.ms': 600000})
    wait_missing(brokers, [])
    with kraft.frozen(brokers[13]):
        brokers.produce('t', wire.batch())
        wait_missing(brokers, [(13, 'demoted')])
        refusal = admin(brokers[11].address, 'brokers', 'rolling-restart', '11', '--exec', 'false', '--step-timeout', '1', status=1)
        assert 'because broker 13 is demoted' in refusal.stderr
    wait_missing(brokers, [])
    brokers[13].stop()
    wait_missing(brokers, [(13, 'broker_down')])


def test_a_spare_replica_does_not_count_for_a_margin_that_it_would_not_rejoin_for(cluster):
    brokers = replicated.start(cluster, 4, extra=SETTINGS)
    brokers.create_topic('t', [[11, 12, 13, 14]])
    admin(brokers.bootstrap, 'brokers', 'demote', '14')

    def verdict():
        return json.loads(kraft.admin(brokers[11].address, 'brokers', 'can-restart', '11', '--margin', '1', '-o', 'json', check=False).stdout)
    kraft.wait_for('the refusal', lambda: missing(verdict()) == [(14, 'kept_out')])


def test_new_partitions_and_plans_use_the_demoted_broker_last_and_say_so(cluster):
    brokers = replicated.start(cluster, 4)
    admin(brokers.bootstrap, 'brokers', 'demote', '14')
    admin(brokers.bootstrap, 'topics', 'create', 't', '-p', '3', '-r', '2')

    def plan(*command):
        done = admin(brokers.bootstrap, *command, '-o', 'json')
        row = next(row for row in json.loads(done.stdout)['brokers'] if row['broker'] == 14)
        return row['replicas_after'], row['leaders_after'], 'broker 14 is demoted' in done.stderr
    admin(brokers.bootstrap, 'topics', 'alter', 't', '--partitions', '6')
    assert plan('rebalance', '--plan') == (0, 0, False)
    assert plan('brokers', 'drain', '11', '--dry-run') == (0, 0, False)
    assert plan('brokers', 'drain', '11', '12', '--dry-run') == (6, 0, True)
    admin(brokers.bootstrap, 'topics', 'alter', 't', '--replication-factor', '3', '--wait')
    assert [row['replicas'] for row in admin_json(brokers.bootstrap, 'brokers', 'list')] == [6, 6, 6, 0]
