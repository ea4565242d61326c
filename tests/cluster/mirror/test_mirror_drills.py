# SPDX-License-Identifier: Apache-2.0
"""A drill leaves nothing behind, and a switch says what it takes along."""
import contextlib
import json
from concurrent.futures import ThreadPoolExecutor

import monitoring
import pytest
import replicated
import share_wire
import txn_wire
import wire
from confluent_kafka import Consumer, KafkaException, TopicPartition
from sites import SINGLE, Site, keyed, until, wait_equal
from test_mirror_owners import config, principals, wait_listed, wait_whole_round

pytestmark = pytest.mark.slow


def allow(site, user, topic):
    site.admin('acls', 'add', '--principal', f'User:{user}', '--operation', 'read', '--topic', topic)


def share_start(site, group):
    rows = json.loads(site.admin('groups', 'describe', group, '-o', 'json', check=False).stdout or '{}').get('partitions')
    return rows[0]['committed_offset'] if rows else None


def test_a_discard_brings_offsets_and_configs_back_without_the_source(east, west):
    east.create_topic('back', [[1]], {'retention.ms': -1})
    east.write('back', *[b'real'] * 5)
    monitoring.commit(east.nodes, 'back', 'back', 2)
    east.admin('groups', 'reset-offsets', 'back-share', '--share', '--topic', 'back', '--to-offset', '1')
    west.mirror('back', east, '--groups', 'back.*')
    until('the offset', lambda: west.committed('back', 'back') == 2)
    wait_whole_round(east, west, 'back')
    before = config(west, 'topic', 'back')

    west.admin('mirror', 'drill', 'back')
    west.write('back', b'test')
    for offset in 4, 7:
        monitoring.commit(west.nodes, 'back', 'back', offset)
    west.admin('groups', 'reset-offsets', 'back-share', '--share', '--topic', 'back', '--to-offset', '4')
    west.admin('topics', 'alter', 'back', '-c', 'retention.ms=1', '-c', 'segment.ms=7200000')
    assert 'POLICY_VIOLATION' in west.admin('groups', 'delete', 'back', '--yes', check=False).stderr
    west[1].stop()
    west[1].start()
    member = Consumer({'bootstrap.servers': west[1].address, 'group.id': 'back', 'enable.auto.commit': False})
    try:
        member.subscribe(['back'])
        until('the assignment', lambda: member.poll(0.1) or member.assignment())
        assert 'group back has offsets in back, and still has members' in west.admin('mirror', 'discard', 'back', check=False).stderr
        with east.cut_off():
            assert 'can be promoted' in west.admin('mirror', 'discard', 'back', '--wait', '0', '--ignore-members', check=False).stderr
            west.promote('back', '--force')
    finally:
        member.close()
    assert (west.committed('back', 'back'), share_start(west, 'back-share'), config(west, 'topic', 'back')) == (2, 1, before)
    assert west.values('back') == ['real'] * 5


def test_the_changes_of_a_drill_do_not_reach_a_source_that_follows_other_topics(east, west):
    for topic in 'split-stays', 'split-moves':
        east.create_topic(topic, [[1]])
    east.admin('acls', 'add', '--principal', 'User:kept', '--operation', 'read', '--group', 'split')
    west.mirror('split', east, '--acls', '--groups', 'split')
    wait_equal(east, west, 'split-moves')
    west.admin('mirror', 'reverse', 'split', '--topics', 'split-moves')

    def state(site):
        return site.admin('acls', 'list', '--group', 'split').stdout, config(site, 'group', 'split')
    before = state(east)
    west.admin('mirror', 'drill', 'split')
    west.admin('acls', 'add', '--principal', 'User:tester', '--operation', 'all', '--group', 'split')
    west.admin('acls', 'remove', '--principal', 'User:kept', '--group', 'split', '--yes')
    west.admin('groups', 'alter', 'split', '-c', 'consumer.session.timeout.ms=50000')
    wait_whole_round(west, east, 'split-moves')
    wait_listed(east, 'split', 'ACLs, until the source has discarded its drill')
    assert state(east) == before
    undone = json.loads(west.admin('mirror', 'discard', 'split', '-o', 'json').stdout)['acls']
    assert [(row['change'], row['principal']) for row in undone] == [('removed', 'User:tester'), ('added', 'User:kept')]
    assert state(east) == state(west) == before


def test_a_switch_shows_what_it_takes_along_and_rewinds_no_group(east, west):
    east.create_topic('along', [[1]])
    east.write('along', *[b'v'] * 5)
    monitoring.commit(east.nodes, 'along', 'along', 1)
    allow(east, 'old', 'along')
    west.mirror('along', east, '--acls', '--groups', 'along')
    until('the offset', lambda: west.committed('along', 'along') == 1)
    wait_whole_round(east, west, 'along')
    west.create_topic('along-local', [[1]])
    west.admin('acls', 'remove', '--principal', 'User:old', '--yes')
    allow(west, 'new', 'along')
    monitoring.commit(west.nodes, 'along', 'along', 2)
    wait_listed(west, 'along', 'since it has committed 2 here')
    assert 'since it has committed 2 here' in west.admin('mirror', 'reverse', 'along', '--dry-run').stdout
    monitoring.commit(west.nodes, 'along', 'along', 3)
    monitoring.commit(east.nodes, 'along', 'along', 4)
    plan = json.loads(west.admin('mirror', 'reverse', 'along', '-o', 'json').stdout)['plan']
    assert west.committed('along', 'along') == 4 and plan['new_topics'] == ['along-local']
    assert [(row['change'], row['principal']) for row in plan['acls']] == [('removed', 'User:old'), ('added', 'User:new')]
    until('the ACLs', lambda: principals(east, 'along') == {'User:new'})


def test_the_later_promotion_names_the_cut_also_after_a_drill(east, west):
    for topic in 'order-stays', 'order-moves':
        east.create_topic(topic, [[1]])
    east.write('order-moves', b'first')
    west.mirror('order', east)
    wait_equal(east, west, 'order-moves')
    west.admin('mirror', 'reverse', 'order', '--topics', 'order-moves')
    last, = west.write('order-moves', b'second')
    wait_equal(west, east, 'order-moves')
    east.admin('mirror', 'drill', 'order')
    assert 'order-moves is in a drill at the source' in west.admin('mirror', 'reverse', 'order', check=False).stderr
    east.admin('mirror', 'discard', 'order')
    east.promote('order', '--force')
    east.write('order-moves', b'tail')
    until('the problem', lambda: 'mirror_writable_twice' in str(west.status('order')['problems']))

    refused = west.admin('mirror', 'discard', 'order', '--force', check=False)
    assert refused.returncode == 1 and 'the source has followed topic order-moves' in refused.stderr
    plan = json.loads(west.admin('mirror', 'reverse', 'order', '--topics', 'order-moves', '--yes', '-o', 'json').stdout)['plan']
    assert [cut['fork_offset'] for cut in plan['cuts']] == [last + 1]
    east.wait_partition('order', 'order-moves', cut_offset=last + 1)
    wait_equal(west, east, 'order-moves')
    assert east.values('order-moves') == ['first', 'second']


def test_a_drill_on_the_old_primary_sends_no_group_back(east, west):
    east.create_topic('ahead', [[1]])
    east.write('ahead', *[b'v'] * 5)
    monitoring.commit(east.nodes, 'ahead', 'ahead', 1)
    west.mirror('ahead', east, '--groups', 'ahead')
    until('the offset', lambda: west.committed('ahead', 'ahead') == 1)
    west.promote('ahead', '--force')
    monitoring.commit(east.nodes, 'ahead', 'ahead', 4)
    west.admin('mirror', 'reverse', 'ahead', '--yes')
    wait_listed(east, 'ahead', 'since it has committed 4 here')

    east.admin('mirror', 'drill', 'ahead')
    monitoring.commit(east.nodes, 'ahead', 'ahead', 5)
    east.admin('mirror', 'discard', 'ahead')
    east.admin('mirror', 'reverse', 'ahead', '--yes')
    assert east.committed('ahead', 'ahead') == 4


def test_a_drill_on_the_old_primary_makes_no_share_group_skip_records(east, west):
    def move_start(offset):
        east.admin('groups', 'reset-offsets', 'skip-share', '--share', '--topic', 'skip', '--to-offset', str(offset))

    east.create_topic('skip', [[1]])
    east.write('skip', *[b'v'] * 5)
    move_start(1)
    west.mirror('skip', east, '--groups', 'skip.*')
    until('the start', lambda: share_start(west, 'skip-share') == 1)
    west.promote('skip')
    west.admin('mirror', 'reverse', 'skip', '--yes')

    east.admin('mirror', 'drill', 'skip')
    move_start(4)
    east.admin('mirror', 'discard', 'skip')
    east.admin('mirror', 'reverse', 'skip', '--yes')
    assert share_start(east, 'skip-share') == 1


def test_a_share_group_that_began_in_a_drill_after_a_switchover_gets_its_backlog(east, west):
    east.create_topic('unread', [[1]])
    east.write('unread', b'a', b'b')
    west.mirror('unread', east, '--groups', 'unread')
    wait_equal(east, west, 'unread')
    for site in west, east:
        site.admin('groups', 'alter', 'unread', '-c', 'share.auto.offset.reset=earliest')
        site.admin('mirror', 'reverse', 'unread', '--yes')
    west.admin('mirror', 'drill', 'unread')
    assert west.admin('consume', 'unread', '--share-group', 'unread', '-n', '2').stdout == 'a\nb\n'
    west.admin('mirror', 'discard', 'unread')
    assert share_start(west, 'unread') == 0


def test_a_reset_in_a_drill_leaves_no_entry_that_an_undo_could_bring_back(east, west):
    def changed_groups():
        return [e['what'].split()[1] for e in json.loads(west.admin('history', '-o', 'json').stdout) if e['type'] == 'offsets_changed']

    east.create_topic('rehearsed', [[1]])
    east.write('rehearsed', b'a', b'b')
    west.create_topic('own-records', [[1]])
    west.write('own-records', b'a', b'b')
    west.mirror('rehearsed', east)
    wait_equal(east, west, 'rehearsed')
    west.admin('mirror', 'drill', 'rehearsed')
    for name in 'rehearsed', 'own-records':
        monitoring.commit(west.nodes, name, name, 2)
        west.admin('groups', 'reset-offsets', name, '--topic', name, '--to-earliest')
    until('the later entry', lambda: 'own-records' in changed_groups())
    west.admin('mirror', 'discard', 'rehearsed')
    assert 'rehearsed' not in changed_groups()


def test_a_share_group_forgets_what_it_accepted_in_a_drill_behind_an_open_record(east, west):
    east.create_topic('ahead-acks', [[1]])
    east.write('ahead-acks', b'done', b'open')
    east.admin('groups', 'reset-offsets', 'ahead-acks', '--share', '--topic', 'ahead-acks', '--to-offset', '1')
    west.mirror('ahead-acks', east, '--groups', 'ahead-acks')
    until('the start', lambda: share_start(west, 'ahead-acks') == 1)
    west.admin('mirror', 'drill', 'ahead-acks')
    west.write('ahead-acks', b'test', b'test')
    [partition] = share_wire.join(west.nodes, 'ahead-acks', 'member', ['ahead-acks'])
    with share_wire.ShareSession(west.wait_leader('ahead-acks').port, 'ahead-acks', [partition]) as session:
        _, (first, last, _) = session.acquire()[partition]  # the promotion's marker is between them
        assert session.acknowledge({partition: [(first, last, share_wire.ACCEPT)]}, close=True)[partition].ack_error == 0
    for node in west.nodes:
        with wire.Client(node.port) as client:
            share_wire.heartbeat(client, 'ahead-acks', 'member', -1)
    west.admin('mirror', 'discard', 'ahead-acks')
    east.write('ahead-acks', b'real', b'real')
    west.promote('ahead-acks')
    assert west.admin('consume', 'ahead-acks', '--share-group', 'ahead-acks', '-n', '3').stdout == 'open\nreal\nreal\n'


def test_the_old_primarys_share_group_skips_nothing_although_the_offsets_had_to_wait(east, west):
    def move_start(site, offset):
        site.admin('groups', 'reset-offsets', 'late-share', '--share', '--topic', 'late-in', '--to-offset', str(offset))

    for topic in 'late-in', 'late-out':
        east.create_topic(topic, [[1]])
    east.write('late-in', *[b'v'] * 5)
    move_start(east, 1)
    west.mirror('late', east, '--groups', 'late.*', '--throttle', '1KB')
    until('the start', lambda: share_start(west, 'late-share') == 1)
    west.admin('mirror', 'reverse', 'late', '--yes')  # west keeps its throttle for its next time as the standby
    east.promote('late')
    move_start(west, 4)
    move_start(east, 2)
    east.write('late-out', *[b'v' * 500_000] * 12)
    with ThreadPoolExecutor() as pool:  # the throttle can hold up the command's last step
        failback = pool.submit(east.admin, 'mirror', 'reverse', 'late', '--yes')
        wait_listed(west, 'late', 'has caught up with them')  # it names either topic, since the throttle holds up both
        west.admin('mirror', 'alter', 'late', '--unset', 'throttle')
        failback.result()
    until("the primary's start", lambda: share_start(west, 'late-share') == 2)


def test_the_dry_run_of_a_discard_refuses_what_the_discard_does(east, west):
    east.create_topic('grown', [[1]])
    west.mirror('grown', east)
    wait_equal(east, west, 'grown')
    west.promote('grown', '--force')
    west.admin('topics', 'alter', 'grown', '-p', '2')
    west.wait_partition('grown', 'grown', 1)
    until('the problem', lambda: 'mirror_writable_twice' in str(west.status('grown')['problems']))
    for options in ['--dry-run'], []:
        refused = west.admin('mirror', 'discard', 'grown', '--force', *options, check=False)
        assert refused.returncode == 1 and 'grown-1 was added after the promotion' in refused.stderr


def test_a_discard_aborts_the_transactions_that_it_cuts(east, west):
    east.create_topic('torn', [[1]])
    west.create_topic('not-torn', [[1]])
    west.mirror('torn', east)
    wait_equal(east, west, 'torn')
    west.admin('mirror', 'drill', 'torn')
    both, local = (txn_wire.Producer(west.nodes, name) for name in ('both', 'local'))
    assert both.send('torn', 'half') == both.send('not-torn', 'half') == local.send('not-torn', 'whole') == 0
    west.admin('mirror', 'discard', 'torn')
    assert both.end() != 0 and local.end() == 0
    until('the markers', lambda: west.values('not-torn') == ['whole'])


def test_a_topic_cannot_be_deleted_until_its_drill_is_discarded(east, west):
    for topic in 'reset-drilled', 'reset-copy':
        east.create_topic(topic, [[1]])
    east.write('reset-drilled', b'real')
    west.mirror('reset', east)
    for topic in 'reset-drilled', 'reset-copy':
        wait_equal(east, west, topic)
    west.admin('mirror', 'drill', 'reset', '--topics', 'reset-drilled')
    refused = west.admin('topics', 'delete', 'reset-drilled', check=False)
    assert refused.returncode == 1 and 'kraft-admin mirror discard' in refused.stderr
    west.admin('topics', 'delete', 'reset-copy')
    west.admin('mirror', 'discard', 'reset')
    assert west.values('reset-drilled') == ['real']
    west.admin('topics', 'delete', 'reset-drilled')


def drill_the_output_of_a_job(east, west, name):
    """The job has come to offset 2 of NAME-in before the drill of NAME-out, and to 5 during it."""
    for topic in f'{name}-in', f'{name}-out':
        east.create_topic(topic, [[1]])
    east.write(f'{name}-in', *[b'in'] * 5)
    monitoring.commit(east.nodes, name, f'{name}-in', 2)
    west.mirror(name, east, '--groups', f'{name}.*')
    until('the offset', lambda: west.committed(name, f'{name}-in') == 2)
    west.admin('mirror', 'drill', name, '--topics', f'{name}-out')
    west.write(f'{name}-out', *[b'test'] * 5)
    east.write(f'{name}-out', b'out')
    monitoring.commit(east.nodes, name, f'{name}-in', 5)
    monitoring.commit(east.nodes, f'{name}-new', f'{name}-in', 4)
    until('the new group', lambda: west.committed(f'{name}-new', f'{name}-in') >= 0)
    wait_whole_round(east, west, f'{name}-in')
    assert (west.committed(name, f'{name}-in'), west.committed(f'{name}-new', f'{name}-in')) == (2, 0)
    wait_listed(west, name, f'until the drill of {name}-out is discarded')


def test_offsets_wait_for_a_topic_in_a_drill(east, west):
    drill_the_output_of_a_job(east, west, 'job')
    west.admin('mirror', 'discard', 'job')
    until('the offset', lambda: west.committed('job', 'job-in') == 5)
    assert west.values('job-out') == ['out']


@pytest.mark.parametrize('cut', ['discard', 'reverse'])
def test_a_commit_of_records_that_were_cut_off_is_refused(east, west, cut):
    name = f'stale{cut}'
    east.create_topic(name, [[1]])
    east.write(name, b'both')
    west.mirror(name, east)
    wait_equal(east, west, name)
    west.admin('mirror', *(['drill'] if cut == 'discard' else ['promote', '--force']), name)
    source, copy = (east, west) if cut == 'discard' else (west, east)
    copy.write(name, b'cut off')
    source.write(name, *[b'real'] * 5)

    def read(offset):
        consumer.assign([TopicPartition(name, 0, offset)])
        return until('a record', lambda: consumer.poll(1))

    with contextlib.closing(Consumer({'bootstrap.servers': copy.bootstrap, 'group.id': name, 'enable.auto.commit': False})) as consumer:
        shared, gone = read(0), read(1)
        consumer.unassign()
        west.admin('mirror', cut, name)
        wait_equal(source, copy, name)
        consumer.commit(shared, asynchronous=False)
        with pytest.raises(KafkaException, match='OFFSET_OUT_OF_RANGE'):
            consumer.commit(gone, asynchronous=False)
        assert copy.committed(name, name) == 1
        consumer.commit(read(3), asynchronous=False)
    assert copy.committed(name, name) == 4


def test_a_mirror_of_the_standby_copies_nothing_of_a_drill(east, west, cluster):
    north = Site([cluster.single(extra=dict(SINGLE))])
    east.create_topic('chain', [[1]])
    east.write('chain', b'before')
    west.mirror('chain', east)
    wait_equal(east, west, 'chain')
    north.mirror('chain', west)
    wait_equal(west, north, 'chain')
    west.admin('mirror', 'drill', 'chain')
    west.write('chain', b'test')
    until('the refusal', lambda: 'in a drill there' in str(north.status('chain')['problems']))
    assert north.offset('chain') == 1
    west.admin('mirror', 'discard', 'chain')
    east.write('chain', b'after')
    wait_equal(east, north, 'chain')


def test_a_discard_that_could_not_reach_the_source_finishes_when_it_is_run_again(east, west):
    east.create_topic('retried', [[1]])
    west.mirror('retried', east, '--acls')
    wait_equal(east, west, 'retried')
    west.admin('mirror', 'drill', 'retried')
    allow(east, 'meanwhile', 'retried')
    with east.cut_off():
        for _ in range(2):
            assert 'Run this command again' in west.admin('mirror', 'discard', 'retried', '--wait', '0', check=False).stderr
    west.admin('mirror', 'discard', 'retried')
    assert principals(west, 'retried') == {'User:meanwhile'}


def test_no_planned_switch_begins_while_a_drill_holds_its_acls_back(east, west):
    for topic in 'held-drilled', 'held-moved':
        east.create_topic(topic, [[1]])
    west.mirror('held', east, '--acls')
    wait_equal(east, west, 'held-moved')
    west.admin('mirror', 'drill', 'held', '--topics', 'held-drilled')
    allow(east, 'meanwhile', 'held-moved')
    for verb in 'promote', 'reverse':
        refused = west.admin('mirror', verb, 'held', '--topics', 'held-moved', check=False)
        assert refused.returncode == 1 and 'no ACL is copied while held-drilled is in a drill' in refused.stderr
    west.admin('mirror', 'discard', 'held')
    west.admin('mirror', 'reverse', 'held', '--topics', 'held-moved')
    assert principals(west, 'held-moved') == {'User:meanwhile'}


def test_a_planned_switch_during_a_drill_takes_the_newest_offsets_along(east, west):
    drill_the_output_of_a_job(east, west, 'moved')
    west.admin('mirror', 'promote', 'moved', '--topics', 'moved-in', '--quiet-for', '300', '--wait', '0', check=False)
    until('the obstacle', lambda: 'without writes' in str(west.status('moved')))
    wait_whole_round(east, west, 'moved-in')
    west.admin('mirror', 'resume', 'moved')
    assert west.committed('moved', 'moved-in') == 2
    west.admin('mirror', 'reverse', 'moved', '--topics', 'moved-in')
    assert (west.committed('moved', 'moved-in'), west.committed('moved-new', 'moved-in')) == (5, 4)
    west.admin('mirror', 'discard', 'moved')


def test_a_follower_only_truncates_the_drill_of_a_copy_that_came_compacted(east, cluster):
    east.create_topic('sparse', [[1]], {'cleanup.policy': 'compact', 'max.compaction.lag.ms': 50})
    for key in b'first', b'twice', b'twice':
        east.produce('sparse', keyed(key, b'real'))
    until('the compaction', lambda: len(east.values('sparse')) == 2)
    east.admin('topics', 'alter', 'sparse', '-c', 'max.compaction.lag.ms=86400000')
    standby = Site(replicated.start(cluster, 2, extra=SINGLE).nodes)
    standby.mirror('sparse', east, '--replication-factor', '2')
    wait_equal(east, standby, 'sparse')
    standby.admin('mirror', 'drill', 'sparse')
    for _ in range(2):
        standby.produce('sparse', keyed(b'first', b'test'))
    standby.admin('mirror', 'discard', 'sparse')
    east.produce('sparse', keyed(b'later', b'real'))
    wait_equal(east, standby, 'sparse')
    standby.wait_equal('sparse', [11, 12])
    assert not any('copying the log again' in node.log_tail(1000) for node in standby.nodes)
