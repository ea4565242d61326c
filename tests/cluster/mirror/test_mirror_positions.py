# SPDX-License-Identifier: Apache-2.0
"""Mirrors, undo and backups give a group its position, whatever its kind."""
import json

import group_wire
import guarded
import monitoring
import pytest
import replicated
import share_wire
import sites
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


@pytest.mark.slow
@pytest.mark.parametrize('sees_offsets_topic', [True, False])
def test_a_group_without_a_coordinator_holds_up_a_promotion_and_a_backup(cluster, west, tmp_path, sees_offsets_topic):
    settings = sites.SINGLE | guarded.AUTHORIZER | {'allow.everyone.if.no.acl.found': 'true'}
    source = sites.Site(replicated.start(cluster, brokers=2, extra=settings).nodes)
    name = 'seen' if sees_offsets_topic else 'unseen'
    coordinator = group_wire.coordinator(source.nodes, name)
    other, = (node for node in source.nodes if node is not coordinator)
    source.create_topic(name, [[other.id]])
    source.write(name, b'a', b'b')
    monitoring.commit(source.nodes, name, name, 1)
    if not sees_offsets_topic:
        source.admin('acls', 'add', '--principal', 'User:other', '--operation', 'describe', '--topic', '__consumer_offsets', '--force')
    west.mirror(name, source)
    until('the offset', lambda: west.committed(name, name) == 1)
    west.admin('mirror', 'pause', name)
    monitoring.commit(source.nodes, name, name, 2)
    coordinator.stop()
    west.admin('mirror', 'resume', name)

    until('the problem', lambda: 'no broker answers for __consumer_offsets-0' in str(west.status(name)))
    assert west.admin('mirror', 'promote', name, '--quiet-for', '0', '--wait', '3', check=False).returncode == 1
    backup = Backup(source, tmp_path / 'backup')
    done = source.admin(*backup.command('create', name), '--timeout', '3', check=False)
    assert done.returncode != 0 and '__consumer_offsets-0 has no leader' in done.stderr
    coordinator.start()
    until('the promotion', lambda: west.admin('mirror', 'promote', name, '--quiet-for', '0', check=False).returncode == 0)
    assert west.committed(name, name) == 2
