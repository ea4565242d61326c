# SPDX-License-Identifier: Apache-2.0
"""`health`, the console and a metric say alike what the cluster survives, and a choice of the operator fails no check."""
import json

import kraft
import monitoring
import pytest
from monitoring import Metrics, until

FAILURES = ('power_cut', 'node_loss', 'machine_loss')
STATES = ('yes', 'partly', 'growing', 'degraded', 'no')


def report(node):
    return json.loads(kraft.admin(node.address, 'health', '--output', 'json', check=False).stdout)


def exported(nodes):
    """The states that are 1, on whichever node."""
    return [(failure, state) for metrics in map(Metrics, nodes) for failure in FAILURES for state in STATES
            if metrics.values('kraft_survival', failure=failure, state=state) == [1]]


def expect(nodes, message, *states):
    wanted = {'message': message, **dict(zip(FAILURES, states, strict=True))}
    until(f'"{message}"', lambda: report(nodes[0]).get('survival') == wanted)
    until('the text', lambda: kraft.admin(nodes[0].address, 'health', check=False).stdout.splitlines()[1:2] == [f'  {message}'])
    until('the console', lambda: monitoring.get(nodes[0], '/api/v1/overview')['survival'] == wanted)
    until('the metric', lambda: exported(nodes) == list(zip(FAILURES, states, strict=True)))


def test_a_lone_node_that_does_not_sync_is_healthy(cluster):
    node = monitoring.single(cluster, {'log.flush.interval.ms': 1000})
    kraft.admin(node.address, 'topics', 'create', 'orders')
    expect([node], 'the cluster survives neither a power cut (writes are not synced on every replica) '
           'nor the loss of a machine (it has only one node)', 'no', 'no', 'no')
    assert [report(node)[key] for key in ('healthy', 'problems', 'warnings')] == [True, [], []]


@pytest.mark.slow
def test_three_nodes_name_their_exceptions_and_the_next_failure(cluster):
    brokers = monitoring.trio(cluster)
    brokers.create_topic('orders', [[1, 2, 3]], {'min.insync.replicas': 2})
    brokers.create_topic('cache', [[1]], {'flush.ms': 1000})
    power_cut = 'the cluster survives a power cut (except that topic cache does not sync each write)'
    cache = 'topic cache has one replica and would lose records'
    expect(brokers.nodes, f'{power_cut} and the loss of any one node (except that {cache}; all nodes share one machine)', 'partly', 'partly', 'no')
    kraft.admin(brokers[1].address, 'health', '--wait', '30')

    brokers[3].kill()
    expect([brokers[1], brokers[2]], f'with broker 3 down, writes still succeed, and {power_cut}, but not the loss of another node '
           f'(the controller quorum would stop; topic orders would refuse writes with acks=all; {cache})', 'partly', 'degraded', 'no')
