# SPDX-License-Identifier: Apache-2.0
"""Streams groups in real processes: internal topics, rights, the tools, monitoring and the upgrade gate."""
import functools

import consumers
import group_wire
import guarded
import kraft
import monitoring
import viewing
import wire
from streams_member import MISSING_INTERNAL, MISSING_SOURCE, StreamsMember, word_count

TOPIC_DENIED = 29
TASKS = {'0_0', '0_1', '1_0', '1_1'}


def test_an_application_from_its_first_heartbeat_to_its_deletion(cluster):
    node = monitoring.single(cluster)
    group_wire.coordinator([node], 'app')
    member = StreamsMember(node.port, 'app')
    member.until('the missing source', lambda: 'lines' in member.statuses.get(MISSING_SOURCE, ''))
    assert consumers.describe(node.address, 'app')['state'] == 'NotReady'
    with wire.Client(node.port) as client:
        client.create_topics(['lines'], partitions=2)
    member.until('all tasks', lambda: member.names() == TASKS)
    assert 'compact' in kraft.admin(node.address, 'topics', 'describe', 'app-changelog').stdout

    group = consumers.describe(node.address, 'app')
    assert (group['type'], group['state'], group['assignor']) == ('streams', 'Stable', 'sticky')
    assert set(group['members'][0]['active_tasks']) == TASKS
    assert {(p['topic'], p['partition'], p['member_id']) for p in group['partitions']} == {
        (topic, index, 'thread') for topic in ('lines', 'app-repartition') for index in (0, 1)}
    assert '0_0 0_1 1_0 1_1' in kraft.admin(node.address, 'groups', 'describe', 'app', '--members').stdout
    assert 'app' in kraft.admin(node.address, 'groups', 'list', '--type', 'streams').stdout
    monitoring.until('the group in the console', lambda: [(row['group'], row['protocol'], row['state']) for row in monitoring.rows(node, 'groups')]
                     == [('app', 'streams', 'Stable')])
    assert monitoring.Metrics(node).values('kafka_server_group_coordinator_metrics_group_count', protocol='streams') == [1]

    assert 'sticky' in kraft.admin(node.address, 'groups', 'alter', 'app', '--config', 'streams.assignor.name=mine', check=False).stderr

    group_wire.coordinator([node], 'greedy')
    greedy = StreamsMember(node.port, 'greedy', topology=word_count('greedy', replicas=3))
    greedy.until("the controller's refusal", lambda: 'INVALID_REPLICATION_FACTOR' in greedy.statuses.get(MISSING_INTERNAL, ''))

    kraft.admin(node.address, 'features', 'set', '--feature', 'streams.version=0', '--downgrade')
    kraft.wait_for('the closed gate', lambda: member.heartbeat()['errorCode'] == group_wire.UNSUPPORTED_VERSION)
    assert 'streams.version=1' in kraft.admin(node.address, 'groups', 'describe', 'app', check=False).stderr
    kraft.admin(node.address, 'features', 'set', '--feature', 'streams.version=1')
    kraft.wait_for('the open gate', lambda: member.heartbeat()['errorCode'] == 0)

    assert 'removed member thread' in kraft.admin(node.address, 'groups', 'remove-members', 'app', '--all').stdout
    kraft.admin(node.address, 'groups', 'reset-offsets', 'app', '--topic', 'lines', '--to-earliest')
    assert consumers.committed(node.address, 'app') == [0, 0, 0, 0]  # the repartition topic has appeared under the group
    kraft.admin(node.address, 'groups', 'delete', 'app', '--yes')
    assert consumers.describe(node.address, 'app') is None


def test_a_reset_of_all_topics_leaves_the_repartition_topics(cluster):
    node = monitoring.single(cluster, viewing.ACTIONS_ON)
    group_wire.coordinator([node], 'app')
    kraft.admin(node.address, 'topics', 'create', 'lines', 'old-counts-repartition', '--partitions', '2')
    member = StreamsMember(node.port, 'app')
    member.until('all tasks', lambda: member.names() == TASKS)
    member.leave()
    for topic in ('lines', 'app-repartition'):
        kraft.admin(node.address, 'produce', topic, '--partition', '0', input='a\nb\n')
    reset = functools.partial(kraft.admin, node.address, 'groups', 'reset-offsets')

    reset('app', '--topic', 'app-repartition', '--to-latest')
    assert 'no committed offsets in its source topics' in reset('app', '--all-topics', '--to-earliest', check=False).stderr
    reset('app', '--topic', 'lines', '--to-latest')
    assert reset('app', '--all-topics', '--shift-by', '-1').stderr.count('app-repartition is left out') == 1
    assert consumers.committed(node.address, 'app') == [2, 0, 1, 0]
    assert {row['topic'] for row in viewing.Viewer(node).do('reset_group', group='app', to='earliest')['rows']} == {'lines'}
    assert consumers.committed(node.address, 'app') == [2, 0, 0, 0]

    reset('old', '--topic', 'old-counts-repartition', '--to-latest')
    assert 'looks like a repartition topic' in reset('old', '--all-topics', '--to-earliest').stderr
    assert 'looks like a repartition topic' in viewing.Viewer(node).do('reset_group', group='old', to='earliest')['warnings'][0]
    assert 'warnings' not in viewing.Viewer(node).do('reset_group', group='old', to='latest')


def test_internal_topics_are_created_with_the_rights_of_the_member(cluster):
    node = guarded.Node(cluster, ['alice'])
    node.create_topic('lines')
    group_wire.coordinator([node.server], 'app')
    node.allow('alice', 'read', '--group', 'app')
    member = StreamsMember(node.ports['broker'], 'app', user='alice')
    assert member.heartbeat()['errorCode'] == TOPIC_DENIED
    node.allow('alice', 'describe', '--topic', '*')
    member.until('the missing right', lambda: 'right to create app-repartition' in member.statuses.get(MISSING_INTERNAL, ''))
    assert 'app-' not in kraft.admin(node.server.address, 'topics', 'list').stdout
    for topic in 'app-repartition', 'app-changelog':
        node.allow('alice', 'create', '--topic', topic)
    member.until('all tasks', lambda: member.names() == {'0_0', '1_0'})
