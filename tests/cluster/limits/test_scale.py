# SPDX-License-Identifier: Apache-2.0
"""What must not grow with the cluster, at a small size. tests/bench/rows_scale.py measures the large ones."""
import json
import time

import kraft
import large
import monitoring
import pytest
import wire

BROKERS, TOPICS, PARTITIONS, GROUPS = 9, 9, 18, 90
DESCRIBE_PROBLEMS = 20032


@pytest.mark.slow
def test_idle_brokers_exchange_only_probes_and_fetches_and_still_know_their_lag():
    with kraft.Cluster() as cluster:
        controllers, nodes = large.start(cluster, 1, BROKERS, {'offsets.topic.num.partitions': BROKERS})
        large.create_topics(controllers, range(TOPICS), PARTITIONS)
        large.commit_groups(nodes, GROUPS, TOPICS, PARTITIONS)

        def write(node):
            with wire.Client(node.port) as client:
                return client.produce('t0', wire.batch([b'v'] * 7))[0] == wire.NONE

        def lags():
            return sorted(monitoring.Metrics(*nodes).values('kafka_consumergroup_lag_sum'))
        readers = GROUPS // TOPICS
        monitoring.until('a write', lambda: any(map(write, nodes)))
        monitoring.until('its lag', lambda: lags() == [0] * (GROUPS - readers) + [7] * readers)
        probes, fetchers, watches = BROKERS * (BROKERS - 1), BROKERS * (BROKERS - BROKERS // large.ZONES), BROKERS
        monitoring.until('no other connections', lambda: len(large.received(nodes)) / 2 <= probes + fetchers + watches)
        assert lags() == [0] * (GROUPS - readers) + [7] * readers
        monitoring.until('another write', lambda: any(map(write, nodes)))
        monitoring.until('its lag', lambda: lags()[-readers:] == [14] * readers)

        opened = time.time() * 1000  # on a node that has recorded nothing itself
        assert all(row['bytes_in'] is not None for row in monitoring.rows(controllers[0], 'topics'))
        assert {7, 14} <= {point['lag'] for point in monitoring.get(controllers[0], '/api/v1/history', group='group-0')['points'] if point['time'] < opened}


@pytest.fixture(scope='module')
def scripted():
    """120 brokers with 25,000 partitions."""
    with kraft.Cluster() as cluster:
        controllers, _ = large.start(cluster, 1, 0, {'broker.session.timeout.ms': 600_000, 'kraft.failover.silence.ms': 1000})
        with large.Scripted(cluster, controllers, 120) as brokers:
            large.create_topics(controllers, range(250), 100)
            yield brokers
        controllers[0].stop()


def test_the_tools_read_the_replicas_in_pages(scripted):
    node = scripted.active()
    listed = json.loads(kraft.admin(f'{kraft.HOST}:{node.controller_port}', 'brokers', 'list', '--output', 'json').stdout)
    assert (len(listed), sum(broker['replicas'] for broker in listed)) == (120, 75_000)
    monitoring.until('3 pages', lambda: sum(monitoring.Metrics(node).values('kafka_network_requestmetrics_requests_total', request='DescribeReplicas')) == 3)


def test_examinations_that_overlap_are_all_answered(scripted):
    clients = [wire.Client(scripted.active().controller_port) for _ in range(20)]
    for client in clients:
        client.send(DESCRIBE_PROBLEMS, 0, b'\0\1\0')
    clients.pop().close()
    for client in clients:
        with client:
            assert b'wrong_listeners' in client.receive().body  # the brokers share an address


def test_a_zone_of_more_than_32_brokers_is_fenced_before_its_sessions_expire(scripted):
    zone = scripted.ids[::large.ZONES]
    scripted.freeze(zone)
    monitoring.until('a fenced zone', lambda: large.fencings(scripted.controllers) == dict.fromkeys(zone, 'silent'))
    monitoring.until('its last step', lambda: large.departed(scripted.controllers) == (set(zone), set(zone)))
    node = scripted.active()
    monitoring.until('one removal from each ISR', lambda: sum(monitoring.Metrics(node).values('kraft_isr_removals_total', reason='fenced')) == 25_000)


def test_only_an_inherited_config_renews_the_rules_of_topics():
    """Each renewal of this topic's rules warns that the broker has no cleaner."""
    with kraft.Cluster() as cluster:
        _, (node, other) = large.start(cluster, 1, 2, {'log.cleaner.enable': 'false'})
        with wire.Client(node.port) as client:
            client.create_topics(['t'], configs=[('cleanup.policy', 'compact')], replicas=2)

        def renewals_after(broker, setting):
            kraft.admin(node.address, 'configs', 'alter', '--broker', str(broker.id), '--set', setting)
            with wire.Client(node.port) as client:
                client.create_topics([mark := f'mark-{time.time_ns()}'])
            monitoring.until('a later image', lambda: mark in kraft.admin(node.address, 'topics', 'list').stdout)
            return node.log_tail(1000).count('a topic needs something')
        before = renewals_after(other, 'leader.replication.throttled.rate=5000000')
        assert renewals_after(other, 'message.max.bytes=5000000') == renewals_after(node, 'leader.replication.throttled.rate=5000000') == before
        assert renewals_after(node, 'message.max.bytes=5000000') == before + 1
