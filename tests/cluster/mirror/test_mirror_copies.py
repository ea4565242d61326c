# SPDX-License-Identifier: Apache-2.0
"""A mirror copies batches as they are, and stops where it would have to guess."""
import json
from pathlib import Path

import committed
import hosts
import kraft
import monitoring
import pytest
import remote_wire
import sites
import txn_wire
import wire
from sites import COMPACTED, keyed, until, wait_equal


def keys(site, topic):
    return [key for batch in site.batches(topic) or [] for _, key, _ in committed.records(batch)]


def compact_until(site, topic, condition):
    """Only a later record closes the segment that the cleaner needs."""
    until('compaction', lambda: (site.produce(topic, keyed(b'filler', b'x')), condition(keys(site, topic)))[1])


def test_topics_partitions_configs_and_groups_follow_and_the_copies_are_read_only(east, west):
    west.mirror('follow', east, '--exclude', 'follow-not')
    east.create_topic('follow-not', [[1]])
    east.create_topic('follow', [[1]])
    east.write('follow', b'a', b'b', b'c')
    wait_equal(east, west, 'follow')
    east.admin('topics', 'alter', 'follow', '--partitions', '2', '--config', 'max.message.bytes=77777')
    monitoring.commit(east.nodes, 'reader', 'follow', 2)
    wait_equal(east, west, 'follow', 2)
    until('config', lambda: '77777' in west.admin('configs', 'describe', '--topic', 'follow').stdout)
    until('group offset', lambda: west.committed('reader', 'follow') == 2)
    assert [row['topic'] for row in west.status('follow')['topics']] == ['follow']

    assert west.try_to_write('follow') == wire.POLICY_VIOLATION
    with wire.Client(west[1].port) as client:
        assert client.delete_records('follow', 1)[1] == wire.POLICY_VIOLATION
    assert 'read-only' in west.admin('topics', 'alter', 'follow', '--partitions', '3', check=False).stderr


@pytest.mark.parametrize(('name', 'operand'), [('named', 'named'), ('-dashed', '--mirror=-dashed')])
def test_a_refused_change_of_a_copy_names_the_mirror_and_a_promotion_that_works(east, west, name, operand):
    topic = name.strip('-')
    east.create_topic(topic, [[1]])
    east.write(topic, b'a')
    west.admin('mirror', 'create', operand, '--source', east[1].address, '--topics', topic)
    wait_equal(east, west, topic)
    for command in ('produce', topic), ('topics', 'trim', topic, '-p', '0', '--before', '1'), ('topics', 'alter', topic, '--partitions', '2'):
        refusal = west.admin(*command, input='b\n', check=False).stderr
        assert f"mirror '{name}'" in refusal and f"run 'kraft-admin mirror promote {operand}'" in refusal
    west.admin('mirror', 'promote', operand, '--quiet-for', '0')
    west.admin('produce', topic, input='b\n')


def test_acls_follow_on_request_but_not_those_of_other_topics_or_the_fence(east, west):
    def principals():
        return {row['principal'] for row in json.loads(west.admin('acls', 'list', '-o', 'json').stdout)}
    east.create_topic('acls', [[1]])
    east.admin('acls', 'add', '--principal', 'User:*', '--operation', 'write', '--topic', 'acls', '--permission', 'deny')
    east.admin('acls', 'add', '--principal', 'User:stranger', '--operation', 'read', '--topic', 'elsewhere')
    east.admin('acls', 'add', '--principal', 'User:shop', '--operation', 'read', '--topic', 'acls')
    west.admin('acls', 'add', '--principal', 'User:local', '--operation', 'read', '--topic', 'acls')
    west.mirror('acls', east, '--acls')
    until('the copied ACL', lambda: principals() == {'User:shop', 'User:local'})
    east.admin('acls', 'remove', '--principal', 'User:shop', '--yes')
    until('its removal', lambda: principals() == {'User:local'})


def test_a_share_group_goes_on_at_its_start_offset(east, west):
    east.create_topic('share', [[1]])
    east.write('share', b'done', b'open')
    east.admin('groups', 'reset-offsets', 'share', '--share', '--topic', 'share', '--to-offset', '1')
    west.mirror('share', east)
    west.promote('share')
    assert west.admin('consume', 'share', '--share-group', 'share', '-n', '1').stdout == 'open\n'


def test_records_come_from_the_tier_of_the_source_and_keep_outlasts_its_deletions(east, west):
    east.create_topic('tier', [[1]], {'remote.storage.enable': 'true', 'internal.segment.bytes': 1024, 'local.retention.bytes': 1})
    east.write('tier', *[b'v' * 600] * 6)
    with wire.Client(east[1].port) as client:
        until('local retention', lambda: remote_wire.list_offset(client, 'tier', remote_wire.LOCAL_START).offset > 3)
        west.mirror('tier', east, '--keep')
        wait_equal(east, west, 'tier')
        assert client.delete_records('tier', 6) == (6, wire.NONE)
    east.write('tier', b'later')
    west.wait_partition('tier', 'tier', start_offset=0, end_offset=7)
    assert len(west.values('tier')) == 7


def test_keep_never_retains_less_than_the_source_and_altered_configs_reach_the_copies(east, west):
    def configs(topic):
        return west.admin('configs', 'describe', '--topic', topic).stdout
    east.create_topic('retain-long', [[1]], {'retention.ms': 99999999999})
    east.create_topic('retain-short', [[1]], {'retention.ms': 77777})
    west.mirror('retain', east, '--keep')
    west.admin('mirror', 'alter', 'retain', '-c', 'max.message.bytes=55555')
    until('the altered config', lambda: all('55555' in configs(topic) for topic in ('retain-long', 'retain-short')))
    west.admin('topics', 'alter', 'retain-long', '--config', 'retention.ms=88888')
    until('the longer retention', lambda: '99999999999' in configs('retain-long'))
    assert '77777' not in configs('retain-short')
    assert 'keep only what the source keeps' in west.admin('mirror', 'alter', 'retain', '--unset', 'keep', '--dry-run').stdout
    east.write('retain-long', b'old')
    until('the preview', lambda: 'Topic retain-long loses 1 record' in west.admin('mirror', 'alter', 'retain', '-c', 'retention.bytes=0', '--dry-run').stdout)
    assert 'destroys' not in west.admin('mirror', 'alter', 'retain', '--throttle', '1MB', '--dry-run').stdout
    assert 'retention.bytes' not in configs('retain-long')


def test_the_copy_of_a_protected_topic_is_protected_and_still_follows(east, west):
    def configs():
        described = west.admin('topics', 'describe', 'guarded', '-o', 'json', check=False)
        return json.loads(described.stdout)[0]['configs'] if described.returncode == 0 else {}
    east.create_topic('guarded', [[1]], {'kraft.protected': 'true'})
    east.write('guarded', b'a', b'b')
    west.mirror('guarded', east)
    wait_equal(east, west, 'guarded')
    assert 'is protected' in west.admin('topics', 'delete', 'guarded', check=False).stderr
    west.admin('mirror', 'pause', 'guarded')
    east.admin('topics', 'alter', 'guarded', '-c', 'kraft.protected=false')
    until('the trim', lambda: east.admin('topics', 'trim', 'guarded', '-p', '0', '--before', '1', check=False).returncode == 0)
    east.admin('topics', 'alter', 'guarded', '-c', 'kraft.protected=true', '-c', 'retention.bytes=1000000')
    west.admin('mirror', 'resume', 'guarded')
    until('the lower limit', lambda: {'kraft.protected': 'true', 'retention.bytes': '1000000'}.items() <= configs().items())
    until('the new start', lambda: json.loads(west.admin('topics', 'offsets', 'guarded', '-o', 'json').stdout)[0]['start_offset'] == 1)
    east.admin('topics', 'alter', 'guarded', '--delete-config', 'kraft.protected')
    until('the end of the protection', lambda: 'kraft.protected' not in configs())
    assert "a mirror's copy are not kept" in west.admin('topics', 'delete', 'guarded', '--dry-run').stderr


def test_a_topic_that_is_created_again_stops_until_its_copy_is_deleted(east, west):
    east.create_topic('again', [[1], [1]])
    east.create_topic('again-other', [[1]])
    east.write('again', b'old')
    west.mirror('again', east)
    wait_equal(east, west, 'again')
    with east.cut_off():
        east.admin('topics', 'delete', 'again')
        east.create_topic('again', [[1]])
        east.write('again', b'new', b'newer')
    assert all('created again' in west.wait_partition('again', 'again', i, state='stopped')['reason'] for i in (0, 1))
    east.write('again-other', b'goes on')
    wait_equal(east, west, 'again-other')
    assert west.values('again') == ['old']

    health = west.admin('health', check=False)
    assert health.returncode == 1 and 'mirror again: again-0 is stopped' in health.stdout
    assert 'cannot catch up' in west.admin('mirror', 'promote', 'again', check=False).stderr
    monitoring.until('problem', lambda: 'The mirrors of 2 partitions have stopped' in monitoring.problems(west[1]))
    assert 'created again' in monitoring.rows(west[1], 'mirrored', topic='again')[0]['reason']
    assert monitoring.Metrics(west[1]).values('kraft_mirror_stopped_partitions', mirror='again', topic='again') == [2]

    west.wait_partition('again', 'again', state='stopped', lag_records=2)
    assert 'topics delete again' in west.admin('mirror', 'recopy', 'again', 'again', check=False).stderr
    west.admin('topics', 'delete', 'again')
    west.wait_partition('again', 'again', state='copying', end_offset=2)
    assert west.values('again') == ['new', 'newer']


@pytest.mark.parametrize('created_again', [0, 1])
def test_a_topic_that_is_created_again_stops_beside_one_that_stays_deleted(east, west, created_again):
    """Both copies retry in step, so the requests of the other one must reach the brokers that this one has yet to ask."""
    name = f'in-step-{created_again}'
    topics = f'{name}-a', f'{name}-b'
    for topic in topics:
        east.create_topic(topic, [[1]])
        east.write(topic, b'old')
    west.mirror(name, east)
    for topic in topics:
        wait_equal(east, west, topic)
    west[1].stop()  # so that both copies begin at the same time
    for topic in topics:
        east.admin('topics', 'delete', topic)
    east.create_topic(topics[created_again], [[1]])
    west[1].start()
    assert 'created again' in west.wait_partition(name, topics[created_again], state='stopped')['reason']
    assert [west.values(topic) for topic in topics] == [['old'], ['old']]


def test_no_deleted_key_or_aborted_record_returns_after_a_purge_that_the_mirror_missed(east, west):
    east.create_topic('purge', [[1]], COMPACTED | {'delete.retention.ms': 0})
    producer = txn_wire.Producer(east.nodes, 'purge')
    east.produce('purge', keyed(b'deleted', b'value'))
    assert producer.send('purge', 'aborted') == 0
    west.mirror('purge', east)
    end = west.wait_partition('purge', 'purge', end_offset=2)['end_offset']
    with east.cut_off():
        east.produce('purge', keyed(b'deleted', None))
        assert producer.end(commit=False) == 0
        compact_until(east, 'purge', lambda found: set(found) == {b'filler'})
        assert (producer.send('purge', 'committed'), producer.end()) == (0, 0)  # this marker must not commit the aborted record
    row = west.wait_partition('purge', 'purge', state='stopped')
    assert 'purged' in row['reason'] and row['end_offset'] == end
    assert 'aborted' not in west.values('purge')

    west.admin('mirror', 'recopy', 'purge', 'purge')
    west.wait_partition('purge', 'purge', state='copying', end_offset=east.offset('purge'))
    assert set(west.values('purge')) == {'x', 'committed'}


def test_a_range_that_the_source_has_deleted_is_skipped_and_counted_unless_the_mirror_keeps(east, west):
    for name, options in ('passed', ()), ('kept', ('--keep',)):
        east.create_topic(name, [[1]])
        east.write(name, b'a')
        west.mirror(name, east, *options)
        wait_equal(east, west, name)
    with east.cut_off(), wire.Client(east[1].port) as client:
        for name in 'passed', 'kept':
            east.write(name, b'b', b'c', b'd')
            assert client.delete_records(name, 3) == (3, wire.NONE)
    west.wait_partition('passed', 'passed', state='copying', start_offset=3, end_offset=4, skipped_records=2)
    assert west.values('passed') == ['d']
    monitoring.until('the metric', lambda: monitoring.Metrics(west[1]).values('kraft_mirror_skipped_records', mirror='passed', topic='passed') == [2])
    assert 'has deleted records' in west.wait_partition('kept', 'kept', state='stopped', lag_records=3, skipped_records=0)['reason']
    assert west.values('kept') == ['a']


@pytest.mark.extended
@pytest.mark.timeout(600)
def test_a_source_ten_times_the_disk_fits_into_a_tiered_topic(east, cluster, tmp_path):
    disk_bytes, batch = 48 << 20, wire.batch([b'v' * 10000] * 50)
    try:
        disk = hosts.Disk(str(tmp_path / 'disk'), disk_bytes)
    except OSError:
        pytest.skip('needs the right to mount a file system')
    try:
        east.create_topic('large', [[1]], {'segment.bytes': 2 << 20})
        for _ in range(10 * disk_bytes // len(batch) + 1):
            east.produce('large', batch)
        store = {'log.dirs': f'{disk.path}/logs', 'metadata.log.dir': f'{cluster.root}/metadata', **sites.tiering(tmp_path / 'store'),
                 'remote.log.manager.copy.max.bytes.per.second': 30 << 20}  # slower than the copy, which must wait
        small = sites.Site([cluster.single(extra=sites.SINGLE | store)])
        small.mirror('large', east, '-c', 'remote.storage.enable=true', '-c', f'local.retention.bytes={4 << 20}')
        small.wait_topic('large')
        least_free = []
        kraft.wait_for('the copy', lambda: least_free.append(disk.free()) or small.offset('large') == east.offset('large'), 400, 0.02)
        assert min(least_free) > 0 and 'is full' not in Path(small[1].log_path).read_text()
        assert small.batches('large') == east.batches('large')
    finally:
        for node in cluster.nodes:
            node.kill()
        disk.remove()


def test_copied_offsets_that_the_source_has_deleted_are_listed_with_their_removal(east, west):
    east.create_topic('afresh', [[1], [1]])
    east.write('afresh', b'a', b'b')
    groups = 'afresh-all', 'afresh-part', 'afresh-moved', 'afresh-stays'
    for group in groups:
        monitoring.commit(east.nodes, group, 'afresh', 1, partitions=2)
    west.mirror('afresh', east, '--groups', 'afresh.*')
    until('the offsets', lambda: all(west.committed(group, 'afresh') == 1 for group in groups))
    monitoring.commit(west.nodes, 'afresh-moved', 'afresh', 2, partitions=2)
    for group in 'afresh-moved', 'afresh-all':
        east.admin('groups', 'delete', group, '--yes')
    east.admin('groups', 'delete-offsets', 'afresh-part', '--topic', 'afresh:1', '--yes')

    def advice():
        return sorted(line.split('run here: ')[1] for line in west.status('afresh')['not_copied'] if 'delete-offsets' in line)
    commands = [f'kraft-admin groups delete-offsets afresh-{what}' for what in ('all --topic=afresh', 'part --topic=afresh:1')]
    until('the advice', lambda: advice() == commands)
    assert commands[0] in west.admin('mirror', 'reverse', 'afresh', '--dry-run').stdout
    for command in commands:
        west.admin(*command.split()[1:])
    until('no advice', lambda: not advice())
    assert [west.committed(group, 'afresh') for group in groups] == [-1, 1, 2, 1]


def test_no_removal_is_advised_for_a_group_that_the_source_hides(east, west):
    east.create_topic('hidden', [[1]])
    east.write('hidden', b'a')
    monitoring.commit(east.nodes, 'hidden', 'hidden', 1)
    west.admin('mirror', 'create', 'hidden', '--source', f'{kraft.HOST}:{east[1].ports["SECURE"]}', '--credentials', 'east',
               '--topics', 'hidden', '--groups', 'hidden')
    until('the offset', lambda: west.committed('hidden', 'hidden') == 1)
    east.admin('acls', 'add', '--principal', 'User:other', '--operation', 'read', '--group', 'hidden')
    east.admin('acls', 'add', '--principal', 'User:other', '--operation', 'describe', '--cluster')
    try:
        lines = until('the group', lambda: 'does not list: hidden' in (text := str(west.status('hidden')['not_copied'])) and text)
    finally:
        east.admin('acls', 'remove', '--principal', 'User:other', '--cluster', '--yes')
    assert 'delete-offsets' not in lines and west.committed('hidden', 'hidden') == 1
