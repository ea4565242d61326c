# SPDX-License-Identifier: Apache-2.0
"""Problems of nodes, the quorum and the autopilot."""
import os

import closed_ports
import disaster
import kraft
import monitoring
import nemeses
import pytest
import releases
import replicated
import wire
from problem_cases import TABLE, case


def add_broker(cluster, first, node_id, settings=replicated.SETTINGS):
    node = cluster.add(node_id, roles='broker', bootstrap=first.bootstrap, extra=dict(settings))
    node.format(cluster.cluster_id, '--no-initial-controllers')
    return node


def pair(cluster, settings=None):
    """Combined node 1 and broker 2."""
    settings = replicated.SETTINGS | (settings or {})
    first = cluster.single(extra=dict(settings))
    return replicated.Brokers([first, add_broker(cluster, first, 2, settings).start()])


@case('broker_down', 'offline_partitions', 'under_min_isr_partitions', 'under_replicated_partitions', slow=False)
def stopped_broker(cluster, operator):
    brokers = pair(cluster)
    brokers.create_topic('-lone', [[2]])
    brokers.create_topic('strict', [[1, 2]], {'min.insync.replicas': 2})
    brokers[2].stop()
    messages = operator.sees(brokers[1])
    assert 'broker 2 is down' in messages and 'offline: -lone-0' in messages and 'acks=all: strict-0' in messages
    assert 'broker 2' in operator.follows()
    brokers[2].start()


@case('broker_unreachable')
def frozen_broker(cluster, operator):
    brokers = pair(cluster, {'kraft.failover.silence.ms': 0, 'broker.session.timeout.ms': 600000})
    with kraft.frozen(brokers[2]):
        assert 'broker 2 does not answer' in operator.sees(brokers[1], health_options=['--timeout', '1'])
        assert str(brokers[2].port) in operator.follows()


@case('too_few_brokers', slow=False)
def broker_that_never_started(cluster, operator):
    first = cluster.single()
    assert operator.sees(first, health_options=['--brokers', '2']) == '1 of the 2 expected brokers is up'
    operator.follows()
    add_broker(cluster, first, 2).start()


@case('single_replica', slow=False)
def topic_with_one_replica(cluster, operator):
    brokers = pair(cluster)
    brokers.create_topic('lone', [[1], [2]])
    assert operator.sees(brokers[1]) == '2 partitions have only one replica: lone-0, lone-1'
    operator.follows()


@case('single_replica')
def topic_with_one_replica_and_a_higher_minimum(cluster, operator):
    brokers = replicated.start(cluster, 3)
    brokers.create_topic('lone', [[11]], {'min.insync.replicas': 2})
    operator.sees(brokers[11])
    operator.follows()
    brokers.wait_isr('lone', [11, 12, 13])


@case('no_controller')
def stopped_quorum(cluster, operator):
    brokers = replicated.start(cluster, 1)
    brokers.controllers[0].stop()
    operator.sees(brokers[11], '--timeout', '2')
    operator.follows()
    brokers.controllers[0].start()


@case('voter_behind')
def stopped_voter(cluster, operator):
    brokers = replicated.start(cluster, 1, controllers=3)
    brokers.controllers[2].stop()
    assert operator.sees(brokers[11]) == 'voter 3 is down or behind'
    operator.follows(unless_about='a new disk')
    brokers.controllers[2].start()


@case('controller_without_vote', slow=False)
def controller_that_was_not_added(cluster, operator):
    first = cluster.single()
    second = cluster.add(2, roles='controller', bootstrap=first.bootstrap)
    second.format(cluster.cluster_id, '--no-initial-controllers')
    second.start(wait=False)
    operator.sees(first)
    operator.follows()


@case('too_few_voters', 'cleanup_paused')
def unfinished_recovery(cluster, operator):
    first, second = disaster.start(cluster, controllers=2, combined=True).nodes
    first.kill()
    second.kill()
    disaster.succeed('recover', first, '--without', second.id)
    first.start()
    disaster.succeed('rejoin', second)
    second.start(wait=False)
    operator.sees(first)
    operator.follows()


@case('broken_link')
def closed_port(operator, stack):
    network = stack.enter_context(closed_ports.make_hosts('combined'))
    if not network.nft:
        pytest.skip(network.how)
    running = stack.enter_context(closed_ports.started('combined', network, {'kraft.failover.silence.ms': 250}))
    rule = closed_ports.Rule('combined', 'broker,controller', 'controller', 'in', 'refuse')
    victim = running.cast(rule)
    with running.closed(rule, victim):
        assert f'cannot connect to the controller listener of node {victim.id}' in operator.sees(running.witness(victim))
        operator.follows()


@case('clock_ahead')
def wrong_clock(cluster, operator):
    library = nemeses.faketime() or pytest.skip('libfaketime is not installed')
    settings = replicated.SETTINGS | {'log.retention.check.interval.ms': 100, 'log.retention.ms': 86400000}
    first = cluster.single(extra=settings)
    second = add_broker(cluster, first, 2, settings)
    second.env = {'LD_PRELOAD': library, 'FAKETIME': '+2h', 'FAKETIME_DONT_FAKE_MONOTONIC': '1'}
    replicated.Brokers([first, second.start()]).create_topic('t', [[2, 1]])
    assert operator.sees(first).startswith('the clock of broker 2 is ahead of the others: by 7')
    operator.follows()
    second.stop()
    second.env = {}
    second.start()


@case('autopilot_paused', slow=False)
def paused_autopilot(cluster, operator):
    node = cluster.single()
    kraft.admin(node.address, 'autopilot', 'pause')
    operator.sees(node)
    operator.follows()


@case('autopilot_blocked')
def only_replica_on_a_dead_broker(cluster, operator):
    brokers = replicated.start(cluster, 3, extra={'kraft.autopilot.interval.ms': 100, 'kraft.autopilot.dead.after.ms': 1000})
    brokers.create_topic('lone', [[13]])
    brokers[13].kill()
    assert 'lone-0' in operator.sees(brokers[11])
    assert 'blocked' in operator.follows()
    brokers[13].start()


@case('mixed_releases')
def unfinished_upgrade(cluster, operator):
    previous = releases.release_tools(releases.LAST.name)
    first = cluster.single()
    second = add_broker(cluster, first, 2)
    second.program = previous / 'kraft-server'
    second.start()
    assert operator.sees(first).endswith(': broker 2')
    operator.follows()
    releases.restart_as(second, kraft.tool('kraft-server'))


@case('loading')
def slow_recovery(cluster, operator):
    """A node that loads answers no client, so only its console can show this."""
    node = monitoring.single(cluster)
    replicated.Brokers([node]).create_topic('slow', [[1]])
    replicated.Brokers([node]).produce('slow', wire.batch())
    node.kill()
    blocker = os.path.join(node.data, 'slow-0', 'partition.metadata')
    with open(blocker, 'rb') as f:
        contents = f.read()
    os.unlink(blocker)
    os.mkfifo(blocker)  # opening it blocks the recovery
    node.start(wait=False)
    monitoring.until('the console', lambda: monitoring.status(node.http_port, '/livez'))
    problem, = monitoring.get(node, '/api/v1/overview')['problems']
    assert (problem['problem'], problem['next']) == ('loading', TABLE['loading'].next_step)
    operator.address, operator.seen = node.address, {'loading': problem}
    operator.follows()
    node.kill()
    os.unlink(blocker)
    with open(blocker, 'wb') as f:
        f.write(contents)
    node.start()
    assert 'This node is loading its logs' not in monitoring.problems(node)
