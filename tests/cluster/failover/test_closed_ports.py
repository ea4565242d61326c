# SPDX-License-Identifier: Apache-2.0
"""A firewall closes each listener of each role in turn: writes and the controller's work go on, and the link is named."""
import json
import re
import urllib.request

import pytest

import closed_ports
import kraft

# No follower leaves an ISR for its lag within a test.
SETTINGS = {'replica.lag.time.max.ms': 600000, 'kraft.failover.silence.ms': 250, 'broker.session.timeout.ms': 3000,
            'broker.heartbeat.interval.ms': 500, 'http.listener': '0.0.0.0:8080', 'kraft.http.console': 'open'}


@pytest.fixture(scope='module')
def running(request):
    with closed_ports.make_hosts(request.param) as network:
        if not network.nft:
            pytest.skip(network.how)
        with closed_ports.started(request.param, network, SETTINGS) as cluster:
            yield cluster


def is_named(cluster, rule, victim):
    """By kraft-admin health and by the console."""
    witness = cluster.witness(victim)
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f'http://{witness.host}:8080/api/v1/overview', timeout=30) as response:
        reports = [json.load(response), cluster.admin('health', at=witness)[1]]
    source, target = (r'\d+', victim.id) if rule.direction == 'in' else (victim.id, r'\d+')
    text = re.compile(f'[Nn]ode {source} cannot connect to the {rule.listener} listener of node {target}')
    return all(report and any(text.fullmatch(problem['message']) for problem in report['problems']) for report in reports)


def can_be_named(rule):
    """A broker that reaches no controller is down, and a controller does not need to reach the brokers."""
    return rule.listener in rule.role


def case(rule):
    """Only --extended runs both actions of a rule; they alternate otherwise."""
    drops = (rule.direction == 'in') == (rule.layout == 'combined')
    mark = pytest.mark.slow if drops == (rule.action == 'drop') else pytest.mark.extended
    return pytest.param(rule.layout, rule, id=str(rule), marks=mark)


@pytest.mark.parametrize(('running', 'rule'), [case(rule) for rule in closed_ports.RULES], indirect=['running'], scope='module')
def test_the_cluster_gets_round_a_closed_port(running, rule):
    running.settle()
    victim = running.cast(rule)
    with closed_ports.TimedLoad(running.brokers) as load:
        load.wait_for_every_partition()
        with running.closed(rule, victim):
            load.wait_for_every_partition()
            kraft.admin(running.witness(victim).address, 'configs', 'alter', '--topic', 'events', '--set',
                        f'retention.bytes={10**12 + len(load.acked)}')
            if can_be_named(rule):
                kraft.wait_for('broken link in the health report', lambda: is_named(running, rule, victim), closed_ports.WAIT_SECONDS, 0.2)
            if rule.deposes:
                assert running.admin('quorum', 'describe', at=running.witness(victim))[1]['leader'] != victim.id
    load.assert_nothing_lost()
