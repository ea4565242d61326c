# SPDX-License-Identifier: Apache-2.0
"""The two steps of a demotion on real processes, and what an operator sees of them."""
import contextlib
import json
import threading

import pytest

import hosts
import kraft
import monitoring
import replicated
import slowness
import wire

pytestmark = pytest.mark.slow
PARTITIONS = 3
WAIT_SECONDS = 180


def start(cluster, settings=None):
    brokers = monitoring.trio(cluster, combined=False, settings=settings)
    brokers.create_topic('t', [[11, 12, 13], [12, 13, 11], [13, 11, 12]], {'min.insync.replicas': '2'})
    return brokers


@contextlib.contextmanager
def writes(brokers):
    over = threading.Event()

    def write(partition):
        while not over.wait(0.013):
            brokers.produce('t', wire.batch(), partition)
    threads = [threading.Thread(target=write, args=[partition], daemon=True) for partition in range(PARTITIONS)]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        over.set()
        for thread in threads:
            thread.join()


def health(brokers):
    return kraft.admin(brokers[11].address, 'health', check=False)


def until(what, condition):
    kraft.wait_for(what, condition, WAIT_SECONDS, 0.3)


def assert_only_the_first_step(brokers):
    until('the first step', lambda: 'demoted from leading, but stays in the ISRs' in health(brokers).stdout)
    until('new leaders', lambda: all(p.leader != 13 for p in replicated.partitions(brokers[11], 't')))
    metrics = monitoring.Metrics(*brokers.controllers, brokers[11], brokers[12])
    assert metrics.values('kraft_broker_demoted', broker=13, step=1) == [1]
    assert sum(metrics.values('kraft_isr_removals_total', reason='demoted')) == 0


def test_a_broker_with_hiccups_only_loses_its_leaderships(cluster):
    brokers = start(cluster)
    with writes(brokers), slowness.slow_processor(brokers[13].process, 0.92, period_seconds=1.5):
        assert_only_the_first_step(brokers)


def test_the_mode_leaders_keeps_a_starved_broker_in_the_isrs(cluster):
    brokers = start(cluster, {'kraft.demotion.mode': 'leaders'})
    with writes(brokers), slowness.slow_processor(brokers[13].process, 0.05):
        assert_only_the_first_step(brokers)
        kraft.admin(brokers[11].address, 'configs', 'alter', '--all-brokers', '--set', 'kraft.demotion.mode=demote')
        until('the second step', lambda: 'behind, so if another broker died, writes would stop for' in health(brokers).stdout)
        brokers.wait_isr('t', [11, 12])


@pytest.fixture
def linked_nodes(cluster, tmp_path):
    """Three brokers on links of their own. Only an operator gives them their leaderships back."""
    with contextlib.closing(hosts.Hosts(['n1', 'n2', 'n3'])) as network, contextlib.ExitStack() as stack:
        if not network.namespaces:
            pytest.skip(network.how)
        stack.enter_context(network.within('clients'))
        nodes = [hosts.Server(network, f'n{i}', str(tmp_path), i, 'broker' if i > 1 else 'broker,controller', (9092, 9093),
                              f'{network.addresses["n1"]}:9093', {'auto.leader.rebalance.enable': 'false'}) for i in (1, 2, 3)]
        for node in nodes:
            node.format(cluster.cluster_id, *['--standalone'] * (node.id == 1))
            stack.callback(node.start().kill)
        until('all brokers', lambda: kraft.admin(nodes[0].address, 'health', '--brokers', '3', check=False).returncode == 0)
        yield nodes


def test_a_broker_that_is_slow_only_as_a_leader_is_named_until_it_leads_again(linked_nodes):
    first, _, slow = linked_nodes
    batch = wire.batch([bytes(60000)])
    kraft.admin(first.address, 'topics', 'create', 't', '--replica-assignment', '1:2:3,2:3:1,3:1:2')

    def write_and_ask():
        for index, partition in enumerate(replicated.partitions(first, 't')):
            leader = linked_nodes[partition.leader - 1]
            with wire.Client(leader.port, host=leader.host) as client:
                client.produce('t', batch if index == 2 else wire.batch(), index)
        return kraft.admin(first.address, 'health', check=False).stdout

    def is_named_as_untried():
        said = write_and_ask()
        assert 'broker 3' in said
        return 'has not led since' in said
    with slowness.narrow_link(slow.hosts, slow.name, 100_000, sending_only=True):
        until('the demotion', lambda: 'broker 3' in write_and_ask() and replicated.partitions(first, 't')[2].leader != 3)
        until('the end of its probation', is_named_as_untried)
    kraft.admin(first.address, 'topics', 'elect')
    until('its return', lambda: 'broker 3' not in write_and_ask())


def test_maintenance_is_healthy_and_the_autopilot_says_that_it_waits_for_it(cluster):
    brokers = start(cluster, {'kraft.autopilot.interval.ms': 200})
    kraft.admin(brokers[11].address, 'autopilot', 'mode', 'balance')
    kraft.admin(brokers[11].address, 'brokers', 'demote', '13')
    until('a healthy cluster', lambda: health(brokers).returncode == 0)
    assert 'under-replicated' not in health(brokers).stdout

    def autopilot():
        return json.loads(kraft.admin(brokers[11].address, 'autopilot', '--output', 'json').stdout)
    until('the reason', lambda: any('broker 13 is demoted' in wait['message'] for wait in autopilot()['waits']))
    assert {row['broker']: row['state'] for row in autopilot()['brokers']} == {11: 'up', 12: 'up', 13: 'demoted'}
    brokers[12].stop()
    until('a fault', lambda: 'under-replicated' in health(brokers).stdout)


def test_maintenance_does_not_hide_a_broker_that_copies_nothing(cluster):
    brokers = monitoring.trio(cluster, combined=False, settings={'kraft.failover.silence.ms': 0, 'broker.session.timeout.ms': 600000})
    brokers.create_topic('t', [[11, 12, 13]])
    kraft.admin(brokers[11].address, 'brokers', 'demote', '13')
    with kraft.frozen(brokers[13]):
        brokers.produce('t', wire.batch())
        until('the warning', lambda: monitoring.Metrics(brokers.controllers[0]).values('kraft_problems', code='under_replicated_partitions') == [1])
    until('a healthy cluster', lambda: health(brokers).returncode == 0)
