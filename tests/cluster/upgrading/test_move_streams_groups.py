# SPDX-License-Identifier: Apache-2.0
"""The members of a streams group keep their tasks while a node of Apache Kafka 4.4 becomes Kraft and goes back."""
import group_wire
import kraft
import moving
import pytest
from moving import KAFKA, KRAFT, PATIENCE
from streams_member import StreamsMember

pytestmark = [pytest.mark.extended, pytest.mark.timeout(1200)]
SETTINGS = {'group.streams.num.standby.replicas': 1, 'group.streams.initial.rebalance.delay.ms': 0,
            'group.streams.session.timeout.ms': 600000, 'group.streams.max.session.timeout.ms': 600000}


def settle(members):
    """Returns the active and the standby tasks of each member."""
    def is_stable():
        for member in members:
            member.until('a heartbeat', lambda: True)
        return members[0].describe()['groupState'] == 'Stable'
    kraft.wait_for('a stable group', is_stable, PATIENCE, 0.1)
    assert sorted(name for m in members for name in m.names()) == [f'{s}_{p}' for s in range(2) for p in range(3)]
    return [(m.names(), m.names('standbyTasks')) for m in members]


def test_a_streams_group_continues_on_kraft_and_back(cluster):
    nodes = moving.Cluster(cluster, '4.4.0', controllers=1, brokers=0, dynamic=True)
    node, = nodes.nodes
    node.extra |= SETTINGS
    nodes.start()
    nodes.create_topics('lines', partitions=3)
    for group in 'app', 'gone':
        group_wire.coordinator([node], group)
    members = [StreamsMember(node.port, 'app', name) for name in 'ab']
    tasks = settle(members)
    settle([StreamsMember(node.port, 'gone')])
    nodes.check_before_moving()

    for kind, joiner in (KRAFT, 'c'), (KAFKA, 'd'):
        nodes.swap(node, kind)
        group_wire.coordinator([node], 'app')
        members = [member.at(node) for member in members]
        assert [active for active, _ in settle(members)] == [active for active, _ in tasks]
        members.pop(0).leave()
        members.append(StreamsMember(node.port, 'app', joiner))  # its topology must equal the stored one
        tasks = settle(members)
        assert sorted(name for _, standby in tasks for name in standby) == ['1_0', '1_1', '1_2']
        if kind == KRAFT:  # Kafka must load these tombstones, and a group that Kraft has created
            kraft.admin(node.address, 'groups', 'remove-members', 'gone', '--all')
            kraft.admin(node.address, 'groups', 'delete', 'gone', '--yes')
            group_wire.coordinator([node], 'new')
            newcomer = StreamsMember(node.port, 'new')
            created = settle([newcomer])
    for group in 'new', 'gone':
        group_wire.coordinator([node], group)
    assert settle([newcomer.at(node)]) == created
    assert [g['groupId'] for g in sorted(members[0].ask('ListGroups', 5, {})['groups'], key=lambda g: g['groupId'])] == ['app', 'new']
