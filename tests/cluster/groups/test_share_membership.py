# SPDX-License-Identifier: Apache-2.0
"""Share groups in the group coordinator of real processes: joining, administration, failover, the gate and ACLs."""
import base64
import json
from pathlib import Path

import group_wire
import guarded
import kraft
import pytest
import replicated
import share_wire
import wire
from share_member import ShareMember

SETTINGS = {'offsets.topic.num.partitions': 2, 'share.coordinator.state.topic.num.partitions': 3, 'kraft.network.loops': 2}
INVALID_GROUP_ID, NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND, TOPIC_DENIED = 24, 68, 69, 29
NO_OFFSET = (0, -1, -1)


def test_a_group_from_its_first_member_to_its_deletion(cluster):
    node = cluster.single(extra=SETTINGS)
    features = json.loads(kraft.admin(node.address, 'features', 'describe', '--output', 'json').stdout)
    assert [f['level'] for f in features if f['feature'] == 'share.version'] == [2]
    with wire.Client(node.port) as client:
        client.create_topics(['jobs'], partitions=2)
        kraft.wait_for('a leader', lambda: client.produce('jobs', wire.batch([b'v'] * 10))[0] == wire.NONE)
    for group in 'a:b', 'other':
        group_wire.coordinator([node], group)
    member, other = ShareMember(node.port, 'a:b'), ShareMember(node.port, 'other')
    assert list(member.join('jobs').values()) == [[0, 1]]
    described = member.describe()
    assert (described['groupState'], described['assignorName']) == ('Stable', 'simple')
    assert described['members'][0]['assignment']['topicPartitions'][0]['topicName'] == 'jobs'
    assert member.ask('ListGroups', 5, {'typesFilter': ['Share']})['groups'] == [
        {'groupId': 'a:b', 'protocolType': 'share', 'groupState': 'Stable', 'groupType': 'share'}]
    assert member.offsets() == {('jobs', 0): NO_OFFSET, ('jobs', 1): NO_OFFSET}
    assert member.reset('jobs', {0: 4}) == member.delete_offsets('jobs') == NON_EMPTY_GROUP
    member.leave()

    assert member.reset('jobs', {0: 4, 1: 5, 2: 0}) == [0, 0, wire.UNKNOWN_TOPIC_OR_PARTITION]
    assert other.reset('jobs', {0: 1}) == [0]
    node.stop()
    node.start()
    for group in 'a:b', 'other', 'none':
        group_wire.coordinator([node], group)
    member, other = member.at(node), other.at(node)
    kraft.wait_for('the lag', lambda: member.offsets() == {('jobs', 0): (0, 4, 6), ('jobs', 1): (0, 5, 0)})
    assert member.offsets({'jobs': [7], 'none': [0]}) == {('jobs', 7): NO_OFFSET, ('none', 0): NO_OFFSET}
    assert member.delete_offsets('jobs') == 0
    assert (member.offsets(), member.offsets({'jobs': [0]})) == ({}, {('jobs', 0): NO_OFFSET})

    assert member.reset('jobs', {0: 2}) == [0]
    assert member.delete_groups('none', 'other') == [0, GROUP_ID_NOT_FOUND, 0]
    assert member.offsets({'jobs': [0]}) == other.offsets({'jobs': [0]}) == {('jobs', 0): NO_OFFSET}
    assert member.describe()['errorCode'] == GROUP_ID_NOT_FOUND
    log = Path(node.log_path)
    kraft.wait_for('audit lines', lambda: all(f'audit: share group offsets {what}' in log.read_text() for what in ('reset', 'deleted')))
    node.stop()


def test_lag_comes_from_every_leader_and_members_survive_their_coordinator(cluster):
    brokers = replicated.start(cluster, 3, extra=SETTINGS)
    brokers.create_topic('jobs', [[11, 12, 13], [12, 13, 11], [13, 11, 12]])
    for partition in range(3):
        brokers.produce('jobs', wire.batch([b'v'] * (10 + partition)), partition)
    old = group_wire.coordinator(brokers.nodes, 'g')
    member = ShareMember(old.port, 'g')
    kraft.wait_for('the reset', lambda: member.reset('jobs', {0: 1, 1: 1, 2: 1}) == [0, 0, 0], 60)
    assignment = member.join('jobs')
    expected = {('jobs', p): (0, 1, 9 + p) for p in range(3)}
    kraft.wait_for('the lag', lambda: member.offsets() == expected)
    twice = {'groups': [{'groupId': 'g', 'topics': None}] * 2}
    kraft.wait_for('the lag, twice', lambda: [[p['lag'] for p in g['topics'][0]['partitions']]
                                              for g in member.ask('DescribeShareGroupOffsets', 1, twice)['groups']] == [[9, 10, 11]] * 2)
    epoch = member.epoch
    old.kill()
    member = member.at(group_wire.coordinator(brokers.running(), 'g'))
    kraft.wait_for('a heartbeat', lambda: member.heartbeat()['errorCode'] == 0)
    assert (member.epoch, member.assignment) == (epoch, assignment)
    kraft.wait_for('the same lag', lambda: member.offsets() == expected, 60)


def test_describing_offsets_refuses_an_empty_id_and_a_long_one_with_many_partitions(cluster):
    node = cluster.single(extra=SETTINGS)
    replicated.Brokers([node]).create_topic('jobs', [[node.id]])
    with ShareMember(node.port, 'g' * 32000) as admin:
        empty = {'groups': [{'groupId': '', 'topics': [{'topicName': 'jobs', 'partitions': [0]}]}]}
        assert admin.ask('DescribeShareGroupOffsets', 1, empty)['groups'][0]['errorCode'] == INVALID_GROUP_ID
        assert admin.offsets({'jobs': [7]}) == {('jobs', 7): NO_OFFSET}
        with pytest.raises(OSError, match='closed|reset'):
            admin.offsets({'jobs': [0] * 20000})
    assert ShareMember(node.port, 'g').offsets({'jobs': [7]}) == {('jobs', 7): NO_OFFSET}


def test_lost_state_is_logged_and_a_reset_restores_it(cluster):
    node = cluster.single(extra=SETTINGS)
    brokers = replicated.Brokers([node])
    brokers.create_topic('jobs', [[node.id]])
    brokers.produce('jobs', wire.batch([b'v'] * 3))
    member = ShareMember(group_wire.coordinator([node], 'g').port, 'g')
    topic, = member.join('jobs')
    lose = {'groupId': 'g', 'topics': [{'topicId': topic, 'partitions': [{}]}]}
    assert member.ask('DeleteShareGroupState', 0, lose)['results'][0]['partitions'][0]['errorCode'] == 0
    partition = base64.urlsafe_b64decode(topic + '=='), 0
    with share_wire.ShareSession(node.port, 'g', [partition]) as session:
        kraft.wait_for('the warning', lambda: session.fetch(wait_ms=50) is not None and 'has no state' in Path(node.log_path).read_text())
    member.leave()
    assert member.reset('jobs', {0: 1}) == [0]
    with share_wire.ShareSession(node.port, 'g', [partition]) as session:
        assert session.acquire() == {partition: [(1, 2, 1)]}


def test_clients_are_told_how_to_turn_share_groups_on(cluster):
    node = cluster.add(1, extra=SETTINGS)
    node.format(cluster.cluster_id, '--standalone', '--feature', 'share.version=0')
    member = ShareMember(group_wire.coordinator([node.start()], 'g').port, 'g')
    member.create_topics(['jobs'])
    for answer in member.heartbeat(['jobs']), member.describe():
        assert answer['errorCode'] == group_wire.UNSUPPORTED_VERSION
        assert 'features set --feature share.version=2' in answer['errorMessage']
    assert member.reset('jobs', {0: 0}) == member.delete_offsets('jobs') == group_wire.UNSUPPORTED_VERSION
    kraft.admin(node.address, 'features', 'set', '--feature', 'share.version=2')
    kraft.wait_for('the feature', lambda: member.describe()['errorCode'] == GROUP_ID_NOT_FOUND)
    assert list(member.join('jobs').values()) == [[0]]

    kraft.admin(node.address, 'features', 'set', '--feature', 'share.version=0', '--downgrade')
    group_wire.coordinator([node], 'none')
    kraft.wait_for('the remedy', lambda: 'share.version=2' in kraft.admin(node.address, 'groups', 'describe', 'g', check=False).stderr)
    assert 'does not exist' in kraft.admin(node.address, 'groups', 'describe', 'none', check=False).stderr


def test_rights_on_the_group_reveal_and_change_nothing_of_other_topics(cluster):
    node = guarded.Node(cluster, ['alice'])
    for topic in 'mine', 'secret':
        node.create_topic(topic)
    node.allow('alice', 'all', '--group', 'g')
    node.allow('alice', 'read', '--topic', 'mine')
    owner = ShareMember(group_wire.coordinator([node.server], 'g').port, 'g')
    owner.join('mine', 'secret')
    alice = ShareMember(node.ports['broker'], 'g', 'alice', user='alice')
    assert alice.heartbeat(['mine', 'secret'])['errorCode'] == alice.describe()['errorCode'] == TOPIC_DENIED
    assert alice.offsets() == {('mine', 0): NO_OFFSET}
    assert alice.offsets({'secret': [0]}) == {('secret', 0): (TOPIC_DENIED, -1, -1)}
    owner.leave()
    assert (alice.reset('secret', {0: 3}), alice.delete_offsets('secret')) == ([TOPIC_DENIED], TOPIC_DENIED)
    assert (alice.reset('mine', {0: 3}), alice.delete_offsets('mine')) == ([0], 0)
    assert owner.offsets() == {('secret', 0): NO_OFFSET}
