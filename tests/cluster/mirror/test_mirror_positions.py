# SPDX-License-Identifier: Apache-2.0
"""Mirrors, undo and backups give a group its position, whatever its kind."""
import json

import group_wire
import pytest
import share_wire
import wire
from backups import Backup
from sites import until
from streams_member import StreamsMember


def visit_classic(site, name):
    with group_wire.Member(group_wire.coordinator(site.nodes, name).port, name) as member:
        member.join_alone()
    site.admin('groups', 'remove-members', name, '--all')


def visit_consumer(site, name):
    with group_wire.Member(group_wire.coordinator(site.nodes, name).port, name, 'reader') as member:
        assert member.beat(name)[0] == wire.NONE
    site.admin('groups', 'remove-members', name, '--all')


def visit_streams(site, name):
    topology = {'epoch': 0, 'subtopologies': [{'subtopologyId': '0', 'sourceTopics': [name]}]}
    with StreamsMember(site[1].port, name, topology=topology) as member:
        member.until('its task', lambda: member.names() == {'0_0'})
        member.leave()


def visit_share(site, name):
    share_wire.join(site.nodes, name, 'worker', [name])
    with wire.Client(site[1].port) as client:
        assert share_wire.heartbeat(client, name, 'worker', -1)[0] == wire.NONE


VISITS = {'classic': visit_classic, 'consumer': visit_consumer, 'streams': visit_streams, 'share': visit_share}


def describe(site, name):
    group = json.loads(site.admin('groups', 'describe', name, '-o', 'json').stdout)
    return group['type'], [row['committed_offset'] for row in group['partitions']]


@pytest.mark.parametrize('kind', VISITS)
def test_a_group_keeps_its_kind_and_position(east, west, tmp_path, kind):
    name = f'kind-{kind}'

    def move(site, offset):
        """A member joins and leaves first, which gives the group its kind at this site."""
        VISITS[kind](site, name)
        site.admin('groups', 'reset-offsets', name, '--topic', name, '--to-offset', str(offset))
    east.create_topic(name, [[1]])
    east.write(name, *[b'job'] * 5)
    move(east, 1)
    west.mirror(name, east)
    west.wait_partition(name, name, end_offset=5)
    west.admin('mirror', 'reverse', name)
    assert describe(west, name)[1] == [1]
    move(west, 2)
    east.admin('mirror', 'reverse', name)
    assert describe(east, name) == (kind, [2])

    west.admin('mirror', 'pause', name)
    east.admin('topics', 'delete', name, '--yes')
    deletion, = until('the entry', lambda: [e for e in json.loads(east.admin('history', '-o', 'json').stdout)
                                            if e['type'] == 'topic_deleted' and e['subject'] == name])
    east.admin('undo', deletion['id'])
    assert describe(east, name) == (kind, [2])

    backup = Backup(east, tmp_path / 'backup')
    backup.create(name, groups=[name])
    east.admin('topics', 'delete', name, '--yes')
    backup.run('restore', name, '--at', 'newest', '-c', 'retention.ms=-1')
    assert describe(east, name) == (kind, [2])
