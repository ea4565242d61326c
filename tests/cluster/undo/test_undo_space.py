# SPDX-License-Identifier: Apache-2.0
"""The disk space of kept records: how it is bounded and shown, and that an undo needs no more."""
import json
import shutil
import time
from pathlib import Path

import kraft
import pytest
import replicated
import viewing
import wire
from test_full_disk import Disk
from test_undo_offsets import TOPIC, admin, entry_of, history
from test_undo_removal import ALL, EACH_BATCH, QUICK, kept, offsets_in, read, start, start_of, trim, undo, write

MIB = 1 << 20
SMALL_SEGMENTS = {'segment.bytes': MIB}
HALF_A_SEGMENT = wire.batch([bytes(MIB // 2 - 100)], time=int(time.time() * 1000))


def fill(brokers, mib, topic=TOPIC):
    """Returns the end offset."""
    return [brokers.produce(topic, HALF_A_SEGMENT) for _ in range(2 * mib)][-1] + 1


def inodes(node, pattern):
    return {path.stat().st_ino for path in Path(node.data).glob(pattern) if path.stat().st_size}


def test_the_former_size_limit_goes_on_applying(cluster):
    brokers = start(cluster, 2, configs=SMALL_SEGMENTS | {'retention.bytes': 5 * MIB - 1000})
    fill(brokers, 4)
    admin(brokers, 'topics', 'alter', TOPIC, '--config', f'retention.bytes={MIB - 1000}', '--yes')
    fill(brokers, 6)
    kraft.wait_for('the expiry', lambda: all(kept(n) == [f'removed-{i}-{i + 2}.tmp' for i in range(10, 18, 2)] for n in brokers.nodes))
    brokers[12].stop()
    brokers[12].start()
    assert 'expired by the former retention' in admin(brokers, 'undo', entry_of(brokers, TOPIC)['id'], '--as', 'back').stdout
    assert [offset for _, offset, _, _ in read(brokers, 'back')] == list(range(10, 18))


def test_so_does_the_former_age_by_the_times_of_the_records(cluster):
    brokers = start(cluster, configs=EACH_BATCH | {'retention.ms': 3_600_000})
    admin(brokers, 'topics', 'alter', TOPIC, '--config', 'retention.ms=1', '--yes')
    for offset, age in enumerate((7200, 3598, 60)):
        brokers.produce(TOPIC, wire.batch([b'%d' % offset], time=int((time.time() - age) * 1000)))
    kraft.wait_for('the expiry', lambda: kept(brokers[11]) == ['removed-2-3.tmp'])
    assert offsets_in(brokers, undo(brokers)) == [2]


def test_a_topic_that_was_compacted_keeps_what_it_had_and_the_newest(cluster):
    def write_keyed(mib):
        for _ in range(2 * mib):
            brokers.produce(TOPIC, viewing.batch([(b'k', bytes(MIB // 2 - 100), [])], time=int(time.time() * 1000)))
    brokers = start(cluster, configs=SMALL_SEGMENTS | {'cleanup.policy': 'compact', 'min.compaction.lag.ms': 3_600_000})
    write_keyed(2)
    admin(brokers, 'topics', 'alter', TOPIC, '--config', 'cleanup.policy=delete', '--config', f'retention.bytes={MIB - 1000}', '--yes')
    write_keyed(10)
    kraft.wait_for('the bound', lambda: set(kept(brokers[11])) == {f'removed-{i}-{i + 2}.tmp' for i in (0, 2, 4, 16, 18, 20)})
    assert 'offsets 6 to 15 of partition 0' in admin(brokers, 'undo', entry_of(brokers, TOPIC)['id'], '--as', 'back', check=False).stderr
    assert [offset for _, offset, _, _ in read(brokers, 'back')] == [*range(6), *range(16, 22)]


def test_routine_trims_keep_the_latest_and_several_trims_of_a_resting_topic_keep_all(cluster):
    brokers = start(cluster, configs=SMALL_SEGMENTS)
    fill(brokers, 7)
    for offset in range(2, 14, 2):
        trim(brokers, offset)
        kraft.wait_for('the kept segment', lambda offset=offset: (entry_of(brokers, TOPIC)['bytes'] or 0) >= offset * MIB // 2)
    for _ in range(10):
        end = fill(brokers, 2)
        trim(brokers, end)
        kraft.wait_for('the expiry', lambda end=end: f'removed-{end - 4}-{end - 2}.tmp' in (names := kept(brokers[11])) and len(names) <= 8)
    skipped = admin(brokers, 'undo', '--since', '1h', check=False)
    assert skipped.returncode == 1 and 'skipped: routine' in skipped.stdout
    assert 'only the latest were kept' in admin(brokers, 'undo', entry_of(brokers, TOPIC)['id'], '--as', 'back').stdout
    assert [offset for _, offset, _, _ in read(brokers, 'back')][-10:] == list(range(end - 10, end))


def test_the_last_of_routine_trims_stays_whole_while_the_topic_grows(cluster):
    brokers = start(cluster, configs=SMALL_SEGMENTS)
    fill(brokers, 5)
    for offset in 1, 2, 3, 10:
        trim(brokers, offset)
    kraft.wait_for('the kept segments', lambda: (entry_of(brokers, TOPIC)['bytes'] or 0) >= 4 * MIB)
    fill(brokers, 4)
    kraft.wait_for('the last of them', lambda: entry_of(brokers, TOPIC)['bytes'] >= 5 * MIB)
    assert len(read(brokers, undo(brokers))) == 10


def test_every_replica_links_its_own_segments(cluster):
    brokers = start(cluster, 3, configs=EACH_BATCH)
    write(brokers, 6)
    trim(brokers, 5)
    kraft.wait_for('the kept segments', lambda: all(len(kept(n)) == 5 for n in brokers.nodes))
    before = [inodes(n, '*-delete/removed-*') for n in brokers.nodes]
    new = undo(brokers)
    assert [inodes(n, f'{new}-0/*.log') for n in brokers.nodes] == before
    assert brokers.produce(new, wire.batch([b'5'])) == 5
    brokers.wait_equal(new, ALL)


def test_previews_and_listings_count_what_is_kept(cluster):
    def preview(*command):
        answer = json.loads(admin(brokers, 'topics', *command, '--dry-run', '-o', 'json').stdout)
        destroyed, = (answer[0] if isinstance(answer, list) else answer)['destroys']
        return destroyed['freed_bytes'] / len(HALF_A_SEGMENT), destroyed['kept_bytes'] / len(HALF_A_SEGMENT), 'accept' in destroyed['space']
    brokers = start(cluster, 2, configs=SMALL_SEGMENTS)
    fill(brokers, 3)
    assert preview('delete', TOPIC) == (0, 12, True)
    assert preview('alter', TOPIC, '--config', 'retention.bytes=1') == (0, 8, True)
    assert preview('trim', TOPIC, '--all-partitions', '--before', '3') == (0, 4, True)
    trim(brokers, 3)
    kraft.wait_for('the size', lambda: (entry_of(brokers, TOPIC)['bytes'] or 0) // MIB == 2)
    assert [d['kept_bytes'] // MIB for d in json.loads(admin(brokers, 'log-dirs', '-o', 'json').stdout)] == [1, 1]
    assert 'which frees 2.1 MB' in admin(brokers, 'accept', entry_of(brokers, TOPIC)['id'], '--dry-run').stdout
    admin(brokers, 'configs', 'alter', '--all-brokers', '--set', 'kraft.undo.ms=0', '--yes')
    assert preview('delete', TOPIC) == (8, 0, False)


@pytest.fixture
def on_small_disk(cluster):
    disk = Disk('tmpfs')
    node = cluster.add(1, extra=QUICK)
    node.data = f'{disk.path}/data'
    node.format(cluster.cluster_id, '--standalone')
    yield replicated.Brokers([node.start()]), disk
    disk.remove()


def test_an_undo_without_room_for_its_edge_leaves_the_entry_as_it_was(on_small_disk):
    brokers, disk = on_small_disk
    brokers.create_topic(TOPIC, [[1]], {'segment.bytes': 8 * MIB})
    trim(brokers, fill(brokers, 16) - 1)
    entry = kraft.wait_for('the kept segment', lambda: (e := entry_of(brokers, TOPIC))['bytes'] and e)
    ballast = disk.fill(leave=36 * MIB)
    listed, = json.loads(admin(brokers, 'log-dirs', '-o', 'json').stdout)
    assert abs(listed['usable_bytes'] - shutil.disk_usage(disk.path).free) < MIB
    assert 'has no room' in admin(brokers, 'undo', entry['id'], check=False).stderr
    assert [(e['state'], e['bytes']) for e in history(brokers)] == [('kept', entry['bytes'])]
    Path(ballast).unlink()
    assert disk.remount('size=128m')
    assert len(read(brokers, undo(brokers))) == start_of(brokers)


def test_a_short_lived_topic_makes_room_before_an_older_mistake(on_small_disk):
    brokers, disk = on_small_disk
    for topic, age in ('valued', 7200), ('brief', 0):
        brokers.create_topic(topic, [[1]], kraft.UNSYNCED_TOPIC)  # with a journal, this disk could not keep both
        brokers.produce(topic, wire.batch(time=int((time.time() - age) * 1000)))
        fill(brokers, 9, topic)
        admin(brokers, 'topics', 'delete', topic, '--yes')
    kraft.wait_for('the sizes', lambda: all(e['bytes'] for e in history(brokers)))
    Path(disk.path, 'ballast').write_bytes(bytes(disk.free() - 30 * MIB))
    kraft.wait_for('the eviction', lambda: [e['state'] for e in history(brokers)] == ['gone', 'kept'])


def test_the_preview_knows_that_a_crowded_disk_keeps_nothing(on_small_disk):
    brokers, disk = on_small_disk
    brokers.create_topic(TOPIC, [[1]])
    fill(brokers, 9)
    disk.fill(leave=24 * MIB)
    said = admin(brokers, 'topics', 'delete', TOPIC, '--dry-run').stderr
    assert 'cannot be undone: the disks are too full' in said and 'This frees 9.4 MB' in said


@pytest.fixture
def with_small_follower(cluster):
    disk = Disk('tmpfs')
    brokers = start(cluster, 2, configs={'segment.bytes': 64 * MIB})
    node = brokers[12]
    node.stop()
    shutil.move(node.data, f'{disk.path}/data')
    Path(node.data).symlink_to(f'{disk.path}/data')
    node.start()
    fill(brokers, 16)
    brokers.wait_equal(TOPIC, [11, 12])
    yield brokers, disk
    disk.remove()


def test_an_undo_is_refused_if_only_one_of_two_replicas_has_room_for_its_edge(with_small_follower):
    brokers, disk = with_small_follower
    trim(brokers, 31)
    disk.fill(leave=20 * MIB)
    assert 'broker 12 has no room' in admin(brokers, 'undo', entry_of(brokers, TOPIC)['id'], check=False).stderr
    assert entry_of(brokers, TOPIC)['state'] == 'kept'


def test_a_replica_that_has_erased_its_copy_does_not_fill_its_disk(with_small_follower):
    brokers, disk = with_small_follower
    admin(brokers, 'topics', 'delete', TOPIC, '--yes')
    ballast = Path(disk.path, 'ballast')
    ballast.write_bytes(bytes(disk.free() - 30 * MIB))
    kraft.wait_for('the eviction', lambda: disk.free() > 40 * MIB)
    with ballast.open('ab') as more:
        more.write(bytes(disk.free() - 18 * MIB))
    admin(brokers, 'undo', entry_of(brokers, TOPIC)['id'])
    kraft.wait_for('the warning', lambda: 'move_lacks_room' in admin(brokers, 'health', '-o', 'json', check=False).stdout)
    assert disk.free() > 11 * MIB
    ballast.unlink()
    brokers.wait_equal(TOPIC, [11, 12])
