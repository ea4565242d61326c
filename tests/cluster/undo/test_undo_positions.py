# SPDX-License-Identifier: Apache-2.0
"""Share groups and streams groups go on where they were after an undo, and after a restore from a backup."""
import json
import re
import subprocess
import time
from pathlib import Path

import kraft
import pytest
import releases
import replicated
import share_wire
import sites
import wire
from backups import Backup
from share_wire import ShareSession
from streams_member import StreamsMember
from test_undo_offsets import SETTINGS, TOPIC, admin, entry_of, history
from test_undo_removal import EACH_BATCH, QUICK, offset_of, write

QUEUES = SETTINGS | {'share.coordinator.state.topic.num.partitions': 2}
JOBS, WORKERS = 'jobs', 'workers'


def fill(brokers, partitions=1):
    """Each partition has 10 jobs, numbered from ten times its index. The group has finished the first 3 of each."""
    for index in range(partitions):
        admin(brokers, 'produce', JOBS, '-p', str(index), input=''.join(f'{10 * index + n}\n' for n in range(10)))
    admin(brokers, 'groups', 'reset-offsets', WORKERS, '--share', '--topic', JOBS, '--to-offset', '3')
    return [10 * index + n for index in range(partitions) for n in range(3, 10)]


def start(cluster, partitions=1):
    brokers = replicated.start(cluster, 1, extra=QUEUES)
    brokers.create_topic(JOBS, [[11]] * partitions)
    return brokers, fill(brokers, partitions)


def work(brokers, count, topic=JOBS):
    return sorted(map(int, admin(brokers, 'consume', topic, '--share-group', WORKERS, '-n', str(count)).stdout.split()))


def count_tombstones(node):
    segments = list(Path(node.data).glob('__share_group_state-*/*.log'))
    if not segments:
        return 0
    dump = subprocess.check_output([kraft.tool('kraft-dump'), 'log', '--records', *segments], text=True)
    return len(re.findall(r'value\W+null', dump))


def test_the_waiting_jobs_are_delivered_after_a_deletion_a_restart_and_the_undo(cluster):
    brokers, waiting = start(cluster, 2)
    admin(brokers, 'topics', 'delete', JOBS, '--yes')
    kraft.wait_for('the end of the old state', lambda: count_tombstones(brokers[11]) == 2)
    brokers[11].stop()
    brokers[11].start()
    assert 'no positions of share groups' not in admin(brokers, 'undo', entry_of(brokers, JOBS)['id']).stdout
    assert work(brokers, len(waiting)) == waiting


def test_a_member_that_stays_over_the_undo_starts_where_its_group_was(cluster):
    brokers, _ = start(cluster)
    share_wire.join(brokers.nodes, WORKERS, 'stays', [JOBS])
    admin(brokers, 'topics', 'delete', JOBS, '--yes')
    admin(brokers, 'undo', entry_of(brokers, JOBS)['id'])
    partition, = share_wire.join(brokers.nodes, WORKERS, 'stays', [JOBS])
    assert ShareSession(brokers[11].port, WORKERS, [partition], 'stays').acquire()[partition][0][:2] == (3, 9)


def test_the_jobs_that_a_trim_takes_from_a_running_group_wait_in_the_new_topic(cluster):
    brokers, _ = start(cluster)
    partition, = share_wire.join(brokers.nodes, WORKERS, 'busy', [JOBS])
    session = ShareSession(brokers[11].port, WORKERS, [partition], 'busy')
    session.acquire()
    session.send_fetch(wait_ms=30000)
    admin(brokers, 'topics', 'trim', JOBS, '-p', '0', '--before', '8', '--yes')
    admin(brokers, 'undo', entry_of(brokers, JOBS)['id'], '--as', 'trimmed')
    assert work(brokers, 5, 'trimmed') == [3, 4, 5, 6, 7]


@pytest.mark.slow
def test_after_a_trim_without_its_coordinator_a_group_repeats_jobs_instead_of_skipping_them(cluster):
    brokers = replicated.start(cluster, 2, extra=QUEUES)
    for topic, holder in (JOBS, 11), ('__consumer_offsets', 12), ('__share_group_state', 11):
        brokers.create_topic(topic, [[holder]])
    fill(brokers)
    partition, = share_wire.join(brokers.nodes, WORKERS, 'busy', [JOBS])
    session = ShareSession(brokers[11].port, WORKERS, [partition], 'busy')
    session.acquire()
    brokers[12].stop()
    admin(brokers, 'topics', 'trim', JOBS, '-p', '0', '--before', '8', '--yes')
    assert session.acknowledge({partition: [(8, 9, share_wire.ACCEPT)]})[partition].ack_error == wire.NONE
    brokers[12].start()
    admin(brokers, 'undo', entry_of(brokers, JOBS)['id'], '--as', 'trimmed')
    assert work(brokers, 8, 'trimmed') == list(range(8))


def test_ordinary_retention_delays_no_write_of_a_group_that_lags(cluster):
    """One prompt round is enough, so a busy machine only takes more of them."""
    brokers = replicated.start(cluster, 1, extra=QUEUES | QUICK)
    brokers.create_topic(TOPIC, [[11]], EACH_BATCH | {'retention.bytes': 1, 'retention.ms': -1})
    admin(brokers, 'groups', 'reset-offsets', WORKERS, '--share', '--topic', TOPIC, '--to-earliest')
    partition, = share_wire.join(brokers.nodes, WORKERS, 'slow', [TOPIC])
    session = ShareSession(brokers[11].port, WORKERS, [partition], 'slow')

    def is_prompt():
        write(brokers, 1)
        session.acquire()
        write(brokers, 1)
        last = offset_of(brokers, -1) - 1
        session.acquire()
        kraft.wait_for('the retention', lambda: offset_of(brokers, -2) == last, step=0.01)
        began = time.monotonic()
        assert session.acknowledge({partition: [(last, last, share_wire.ACCEPT)]})[partition].ack_error == wire.NONE
        return time.monotonic() - began < 0.5
    kraft.wait_for('a prompt acknowledgement', is_prompt, 30)


@pytest.mark.slow
def test_an_undo_waits_for_a_share_coordinator_that_was_down_at_the_deletion(cluster):
    brokers = replicated.start(cluster, 2, extra=QUEUES)
    for topic, holder in (JOBS, 11), ('__consumer_offsets', 11), ('__share_group_state', 12):
        brokers.create_topic(topic, [[holder]])
    waiting = fill(brokers)
    brokers[12].stop()
    admin(brokers, 'topics', 'delete', JOBS, '--yes')
    entry = entry_of(brokers, JOBS)['id']
    assert admin(brokers, 'undo', entry, '--timeout', '2', check=False).returncode == 1
    kraft.wait_for('the reason', lambda: 'until __share_group_state-0 has a leader' in history(brokers)[0]['what'])
    brokers[12].start()
    admin(brokers, 'undo', entry)
    assert work(brokers, len(waiting)) == waiting


@pytest.mark.slow
@pytest.mark.parametrize('absent', ['__share_group_state', '__consumer_offsets'])
@pytest.mark.parametrize('is_kept', [False, True], ids=['unread', 'kept'])
def test_the_jobs_still_wait_if_the_topic_is_deleted_again_before_its_undo_ends(cluster, absent, is_kept):
    brokers = replicated.start(cluster, 2, extra=QUEUES)
    for topic in JOBS, '__consumer_offsets', '__share_group_state':
        brokers.create_topic(topic, [[12 if topic == absent else 11]])
    waiting = fill(brokers)
    if not is_kept:
        brokers[12].stop()
    admin(brokers, 'topics', 'delete', JOBS, '--yes')
    if is_kept:
        kraft.wait_for('the end of the old state', lambda: sum(map(count_tombstones, brokers.nodes)) == 1)
        brokers[12].stop()
    first = entry_of(brokers, JOBS)['id']
    assert admin(brokers, 'undo', first, '--timeout', '1', check=False).returncode == 1
    brokers.wait_leader(JOBS)
    admin(brokers, 'topics', 'delete', JOBS, '--yes')
    kraft.wait_for('the end of the undo', lambda: all(e['state'] != 'undoing' for e in history(brokers)))
    brokers[12].start()
    admin(brokers, 'undo', entry_of(brokers, JOBS)['id'])
    assert work(brokers, len(waiting)) == waiting


def test_a_restore_sets_the_starts_also_later_and_refuses_a_namesake_of_another_kind(cluster, tmp_path):
    site = sites.Site([cluster.single(extra=sites.SINGLE | QUEUES)])
    site.create_topic(JOBS, [[1]] * 2)
    waiting = fill(site, 2)
    backup = Backup(site, tmp_path / 'backup')
    backup.create(JOBS, groups=[WORKERS])
    assert work(site, len(waiting), backup.restore_at(JOBS)) == waiting
    site.admin('groups', 'delete', WORKERS, '--yes')
    site.admin('groups', 'reset-offsets', WORKERS, '--topic', JOBS, '--to-earliest')
    again = JOBS, '--as', 'again', '--at', 'newest', '-c', 'retention.ms=-1'
    backup.run('restore', *again, status=1)
    assert 'is a share group in the backup' in backup.said and not replicated.partitions(site[1], 'again')
    backup.run('restore', *again, '--skip-group', WORKERS)
    site.admin('groups', 'delete', WORKERS, '--yes')
    backup.run('restore', *again)
    assert work(site, len(waiting), 'again') == waiting


@pytest.mark.slow
def test_the_tool_of_the_last_release_restores_a_share_group_from_todays_snapshot(cluster, tmp_path):
    older = releases.release_tools(releases.LAST.name) / 'kraft-admin'
    site = sites.Site([cluster.single(extra=sites.SINGLE | QUEUES)])
    site.create_topic(JOBS, [[1]])
    waiting = fill(site)
    backup = Backup(site, tmp_path / 'backup')
    backup.create(JOBS, groups=[WORKERS])
    site.admin('groups', 'delete', WORKERS, '--yes')
    restore = backup.command('restore', JOBS, '--as', 'older', '--at', 'newest', '-c', 'retention.ms=-1')
    subprocess.run([older, *restore, '-b', site.bootstrap], check=True, timeout=60)
    assert work(site, len(waiting), 'older') == waiting


def test_a_streams_group_has_its_offsets_after_an_undo_and_after_a_restore(cluster, tmp_path):
    site = sites.Site([cluster.single(extra=sites.SINGLE | QUEUES)])
    site.create_topic(JOBS, [[1]])
    site.write(JOBS, b'done', b'waits')
    site.admin('groups', 'reset-offsets', 'app', '--topic', JOBS, '--to-offset', '1')

    def run_application():
        topology = {'epoch': 0, 'subtopologies': [{'subtopologyId': '0', 'sourceTopics': [JOBS]}]}
        with StreamsMember(site[1].port, 'app', topology=topology) as member:
            member.until('its task', lambda: member.names() == {'0_0'})
            member.epoch = -1
            assert member.heartbeat()['errorCode'] == 0
        return site.committed('app', JOBS)
    before = run_application()
    backup = Backup(site, tmp_path / 'backup')
    backup.create(JOBS, groups=['app'])
    site.admin('topics', 'delete', JOBS, '--yes')
    site.admin('undo', entry_of(site, JOBS)['id'])
    assert run_application() == before == 1
    site.admin('topics', 'delete', JOBS, '--yes')
    site.admin('groups', 'delete', 'app', '--yes')
    backup.run('restore', JOBS, '--at', 'newest', '-c', 'retention.ms=-1')
    assert run_application() == before


@pytest.mark.parametrize('has_older_group', [False, True])
def test_groups_that_are_younger_than_the_entry_of_a_trim_skip_nothing(cluster, has_older_group):
    site = sites.Site([cluster.single(extra=sites.SINGLE | QUEUES | {'offsets.topic.num.partitions': 1})])
    site.create_topic(JOBS, [[1]])
    site.admin('produce', JOBS, input=''.join(f'{n}\n' for n in range(10)))
    if has_older_group:
        for kind in ('old-queue', '--share'), ('old',):
            site.admin('groups', 'reset-offsets', *kind, '--topic', JOBS, '--to-offset', '2')
    site.admin('topics', 'trim', JOBS, '-p', '0', '--before', '2', '--yes')
    for kind in (WORKERS, '--share'), ('young',):
        site.admin('groups', 'reset-offsets', *kind, '--topic', JOBS, '--to-offset', '3')
    site.admin('topics', 'trim', JOBS, '-p', '0', '--before', '8', '--yes')
    said = site.admin('undo', entry_of(site, JOBS)['id'], '--as', 'trimmed').stdout
    first = 0 if has_older_group else 3  # the first share group ends the older entry
    assert ('A group that came later' in said) == has_older_group
    assert site.committed('young', 'trimmed') == first
    assert work(site, 8 - first, 'trimmed') == list(range(first, 8))
    if has_older_group:
        assert site.committed('old', 'trimmed') == 2


def delete_and_undo(site, topic):
    """The topic gets another id."""
    earlier = history(site)
    site.admin('topics', 'delete', topic, '--yes')
    deletion = kraft.wait_for('the entry', lambda: {entry['id'] for entry in history(site)} - {entry['id'] for entry in earlier})
    site.admin('undo', *deletion)


@pytest.mark.parametrize('deletions', [(), ('before',), ('after',), ('before', 'after')], ids=lambda when: '-'.join(when) or 'none')
@pytest.mark.parametrize('order', ['together', 'group first', 'trim first'])
def test_a_group_that_was_reset_or_deleted_before_a_trim_goes_on_at_its_former_offset(cluster, order, deletions):
    site = sites.Site([cluster.single(extra=sites.SINGLE | QUEUES)])
    site.create_topic(JOBS, [[1]])
    site.admin('produce', JOBS, input=''.join(f'{n}\n' for n in range(10)))
    groups = 'reset', 'deleted'
    for group in groups:
        site.admin('groups', 'reset-offsets', group, '--topic', JOBS, '--to-offset', '2')
    site.admin('groups', 'reset-offsets', 'reset', '--topic', JOBS, '--to-latest')
    site.admin('groups', 'delete', 'deleted', '--yes')
    changes = [entry_of(site, group)['id'] for group in groups]
    if 'before' in deletions:
        delete_and_undo(site, JOBS)
    site.admin('topics', 'trim', JOBS, '-p', '0', '--before', '8', '--yes')
    trim = entry_of(site, JOBS)['id']
    if 'after' in deletions:
        delete_and_undo(site, JOBS)
    for ids in {'together': [[trim, *changes]], 'group first': [changes, [trim]], 'trim first': [[trim], changes]}[order]:
        site.admin('undo', *ids)
    assert [site.committed(group, f'{JOBS}-undone-{trim}') for group in groups] == [2, 2]


@pytest.mark.parametrize('order', ['group first', 'trim first'])
def test_a_group_that_had_no_offset_before_its_reset_skips_no_trimmed_record(cluster, order):
    site = sites.Site([cluster.single(extra=sites.SINGLE)])
    site.create_topic(JOBS, [[1], [1]])
    for partition in '01':
        site.admin('produce', JOBS, '-p', partition, input='a\nb\nc\n')
    site.admin('groups', 'reset-offsets', 'slow', '--topic', f'{JOBS}:0', '--to-offset', '1')
    site.admin('groups', 'reset-offsets', 'slow', '--topic', JOBS, '--to-latest')
    reset = entry_of(site, 'slow')['id']
    site.admin('topics', 'trim', JOBS, '--all-partitions', '--before', '2', '--yes')
    trim = entry_of(site, JOBS)['id']
    for entry in (reset, trim) if order == 'group first' else (trim, reset):
        site.admin('undo', entry)
    rows = json.loads(site.admin('groups', 'describe', 'slow', '-o', 'json').stdout)['partitions']
    assert [row['committed_offset'] for row in rows if row['topic'] == f'{JOBS}-undone-{trim}'] == [1, 0]


def test_the_plan_refuses_a_reset_only_if_it_leaves_the_topic_deleted(cluster):
    site = sites.Site([cluster.single(extra=sites.SINGLE)])
    for topic in JOBS, 'other':
        site.create_topic(topic, [[1]])
        site.write(topic, b'a', b'b')
    for place in ('--to-offset', '1'), ('--to-latest',):
        site.admin('groups', 'reset-offsets', 'slow', '--topic', JOBS, *place)
    reset = entry_of(site, 'slow')['id']
    site.admin('topics', 'delete', JOBS, 'other', '--yes')
    assert site.admin('undo', reset, entry_of(site, 'other')['id'], '--dry-run', check=False).returncode == 1
    assert 'is undone once its topics are back' in site.admin('undo', '--since', '10m', '--dry-run').stdout
    site.admin('undo', '--since', '10m')
    assert site.committed('slow', JOBS) == 1


@pytest.mark.parametrize('is_deleted', [False, True])
def test_groups_that_are_younger_than_a_lowered_retention_skip_nothing(cluster, is_deleted):
    site = sites.Site([cluster.single(extra=sites.SINGLE | QUEUES | {'offsets.topic.num.partitions': 1})])
    site.create_topic(JOBS, [[1]], {'internal.segment.bytes': 1024})
    site.write(JOBS, b'0')
    site.admin('groups', 'reset-offsets', 'old-queue', '--share', '--topic', JOBS, '--to-offset', '0')
    site.admin('topics', 'alter', JOBS, '--config', 'retention.bytes=1', '--yes')
    for kind in (WORKERS, '--share'), ('young',):
        site.admin('groups', 'reset-offsets', *kind, '--topic', JOBS, '--to-offset', '0')
    site.write(JOBS, *[b'%600d' % n for n in range(1, 5)])
    kraft.wait_for('the removal', lambda: site.offset(JOBS, sites.EARLIEST) == 4)
    entry = entry_of(site, JOBS)['id']
    if is_deleted:
        delete_and_undo(site, JOBS)
    site.admin('undo', entry, '--as', 'expired')
    assert site.committed('young', 'expired') == 0
    assert work(site, 4, 'expired') == [0, 1, 2, 3]
