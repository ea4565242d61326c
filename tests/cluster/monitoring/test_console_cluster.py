# SPDX-License-Identifier: Apache-2.0
"""The console of three brokers: what it gathers from the others, and what it says when they are gone."""
import signal
import struct

import group_wire
import kraft
import monitoring
import pytest
import replicated
import viewing
import wire
from monitoring import get, rows, until
from viewing import Viewer


def classic_assignment(topic, *partitions):
    return struct.pack('>h', 0) + wire.array([wire.string(topic) + wire.array([struct.pack('>i', p) for p in partitions])]) + wire.data(b'')


def test_one_node_shows_the_whole_cluster_and_no_partial_sums_without_it(cluster):
    brokers = monitoring.trio(cluster, settings={**viewing.RECORDS_ON, 'offsets.topic.num.partitions': 3})
    one, viewer = brokers[1], Viewer(brokers[1])
    brokers.create_topic('shared', [[1, 2, 3], [2, 3, 1], [3, 1, 2]])
    brokers.create_topic('spread', [[1], [2], [3]])
    for topic in ('shared', 'spread'):
        for partition in range(3):
            brokers.produce(topic, wire.batch([b'%d' % partition]), partition)
    assert [viewer.values('spread', partition) for partition in range(3)] == [['0'], ['1'], ['2']]
    assert [row['end_offset'] for row in viewer.ask('positions', topic='spread')['partitions']] == [1, 1, 1]

    for group in ('old', 'new', 'junk'):
        monitoring.commit(brokers.nodes, group, 'spread', 0, partitions=3)
    with (group_wire.Member(group_wire.coordinator(brokers.nodes, 'old').port, 'old') as old,
          group_wire.Member(group_wire.coordinator(brokers.nodes, 'junk').port, 'junk') as junk,
          group_wire.Member(group_wire.coordinator(brokers.nodes, 'new').port, 'new', 'modern') as new):
        old.join_alone(classic_assignment('spread', 0, 2), session_ms=600000)
        junk.join_alone(b'not an assignment', session_ms=600000)
        until('the assignment', lambda: new.beat('spread') == (wire.NONE, [0, 1, 2]))
    until('the owners', lambda: [row['member_id'] for row in rows(one, 'offsets')] == [None] * 3 + ['modern'] * 3 + [old.id, None, old.id])
    until('the members', lambda: [(row['partitions'], row['assignment']) for row in rows(one, 'members')] == [
        (None, None), (3, 'spread 0, 1, 2'), (2, 'spread 0, 2')])
    until('the advice', lambda: [(row['restart'], row['restart_offline']) for row in rows(one, 'brokers')] == [('safe', 1)] * 3)
    until('the totals', lambda: [(row['records'], row['records_in'], row['lag']) for row in rows(one, 'topics', topic='spread')] == [(3, 0, 3)])
    until('the quorum', lambda: [row['online'] for row in rows(one, 'quorum')] == [True] * 3)
    until('all groups', lambda: get(one, '/api/v1/groups')['complete'] and get(one, '/api/v1/overview')['totals']['groups'] == 3)

    for node in brokers.nodes[1:]:
        node.signal(signal.SIGSTOP)  # so that the second cannot help to fence the first
    for node in brokers.nodes[1:]:
        node.kill()
    until('the silence', lambda: [row['restart'] for row in rows(one, 'brokers', sort='id')] == ['wait', 'start', 'start'])
    until('the voters', lambda: [(row['id'], row['answers'], row['error']) for row in rows(one, 'quorum')] == [
        (1, True, None), (2, False, 'connection refused'), (3, False, 'connection refused')])
    until('the unknown sums', lambda: [(row['topic'], row['records'], row['bytes_in'], row['groups'])
                                       for row in rows(one, 'topics', search='s', sort='topic')[1:]] == [
        ('shared', 3, None, None), ('spread', None, None, None)])
    overview = until('a partial sample', lambda: (seen := get(one, '/api/v1/overview'))['traffic'][-1]['partial'] and seen)
    groups = get(one, '/api/v1/groups')
    assert overview['totals']['groups'] is overview['totals']['size'] is None and overview['totals']['size_reported'] > 0
    assert not groups['complete'] and all(row['lag'] is None for row in groups['rows'])
    assert [(row['end_offset'], row['error']) for row in viewer.ask('positions', topic='spread')['partitions']] == [
        (1, None), *((None, f'Broker {i} does not answer (connection refused).') for i in (2, 3))]
    assert viewer.values('spread') == ['0'] and viewer.refusal('records', topic='spread', partition=1) == 'unavailable'


def test_topics_have_their_retention_and_follow_the_clusters_default(cluster):
    node = monitoring.single(cluster, {'log.retention.hours': 2})
    for topic, configs in (('plain', {}), ('sized', {'retention.bytes': 5000}), ('kept', {'retention.ms': -1}), ('table', {'cleanup.policy': 'compact'})):
        replicated.Brokers([node]).create_topic(topic, [[1]], configs)

    def retention():
        return [(row['topic'], row['cleanup_policy'], row['retention_ms'], row['retention_bytes']) for row in rows(node, 'topics', sort='retention_ms')]

    def with_default(ms):
        return [('table', 'compact', None, None), ('plain', 'delete', ms, -1), ('sized', 'delete', ms, 5000), ('kept', 'delete', -1, -1)]

    until('the topics', lambda: retention() == with_default(7200000))
    kraft.admin(node.address, 'configs', 'alter', '--all-brokers', '--set', 'log.retention.ms=9000000')
    until('the new default', lambda: retention() == with_default(9000000))
    assert get(node, '/api/v1/overview')['topic_defaults'] == {'cleanup_policy': 'delete', 'retention_ms': 9000000, 'retention_bytes': -1}


def test_lists_are_incomplete_when_a_coordinator_leaves_out_their_rows(cluster):
    node = monitoring.single(cluster, {'offsets.topic.num.partitions': 1, 'kraft.metrics.group.offsets.max': 1})
    replicated.Brokers([node]).create_topic('read', [[1]] * 2)
    monitoring.commit([node], 'small', 'read', 0)
    monitoring.commit([node], 'large', 'read', 0, partitions=2)
    with group_wire.Member(node.port, 'small') as first, group_wire.Member(node.port, 'large') as second:
        first.join_alone(session_ms=600000)
        second.join_alone(session_ms=600000)
    until('both groups', lambda: [row['members'] for row in rows(node, 'groups')] == [1, 1])

    def listed(table, **query):
        answer = get(node, f'/api/v1/{table}', **query)
        return answer['total'], answer['complete']

    assert listed('groups') == (2, True) and listed('offsets', group='small') == (1, True)
    assert listed('groups', topic='read') == listed('offsets') == listed('members') == (1, False)
    assert listed('offsets', group='large') == (0, False)


@pytest.mark.slow
def test_a_broker_that_misses_the_first_round_still_gives_its_past(cluster):
    brokers = monitoring.trio(cluster, combined=False, settings={'offsets.topic.num.partitions': 1})
    late = group_wire.coordinator(brokers.nodes, 'past')
    console = next(node for node in brokers.nodes if node is not late)
    brokers.create_topic('past', [[late.id]])
    monitoring.commit(brokers.nodes, 'past', 'past', 0)
    until('a quiet round', lambda: monitoring.Metrics(late).values('kafka_consumergroup_lag_sum') == [0])
    brokers.produce('past', wire.batch([b'v'] * 70))
    until('another', lambda: monitoring.Metrics(late).values('kafka_consumergroup_lag_sum') == [70])
    monitoring.commit(brokers.nodes, 'past', 'past', 70)

    def peak(route, figure, **subject):
        return max((point[figure] or 0 for point in get(console, f'/api/v1/{route}', **subject)['points']), default=0)

    late.signal(signal.SIGSTOP)
    assert peak('history', 'lag', group='past') == 0
    late.signal(signal.SIGCONT)
    until('its past', lambda: peak('history', 'lag', group='past') == 70)
    until('its day', lambda: peak('day', 'lag', group='past') == 70 and peak('day', 'bytes_in', topic='past') > 0)
    assert peak('day', 'lag', topic='missing') == 0 and monitoring.status(console.http_port, '/api/v1/day?broker=1&group=past') == 400
