# SPDX-License-Identifier: Apache-2.0
"""The guide's ways back from a backup, the object store or copied directories, on the lived-in cluster."""
import concurrent.futures
import copy
import json
import re
import shutil

import pytest
from backups import Backup
from lived_in import EVENT_BYTES, PARTITIONS, PLAIN, READERS, TIERED, bytes_in, short
from sites import until

pytestmark = pytest.mark.slow


def test_a_new_cluster_takes_the_place_of_one_that_was_backed_up_beside_its_trims(life, tmp_path):
    backup = Backup(life.east, tmp_path / 'backup')
    backup.run('create')
    life.live()
    with life.trimming():
        backup.run('create')
    backup.run('expire', '--keep-last', '1')
    assert [(row['state'], row['intact']) for row in backup.run('verify')] == [('whole', True)]
    life.east.kill()
    life.west.kill()
    backup.site = life.new_place()
    backup.run('restore', '--at', 'newest', '--dry-run')
    assert {row['result'] for row in backup.run('restore', '--at', 'newest', timeout=300)} == {'restored'}
    assert 'warning' not in backup.said
    life.site.admin('cleanup', 'resume', '--yes')
    life.check()


def newest_file(backup, life):
    """Of the plain topic's first partition."""
    last = max((value for value in life.work.written[PLAIN] if value.startswith(f'{PLAIN}/0/')), key=lambda value: int(value.split('/')[2]))
    path, = (path for path in backup.location.rglob('*.log') if last.encode() in path.read_bytes())
    return path


@pytest.mark.parametrize('flaw', ['missing file', 'damaged manifest', 'incomplete'])
def test_a_flawed_newest_snapshot_restores_nothing_and_an_older_one_is_chosen_by_its_time(life, tmp_path, flaw):
    east, backup = life.east, Backup(life.east, tmp_path / 'backup')
    backup.run('create')
    older, saved = backup.snapshots()[0], copy.deepcopy(life.work)
    life.live()
    if flaw == 'incomplete':
        east.create_topic('offline', [[12]])
        east[12].stop()
        backup.run('create', '--timeout', '3', status=1)
    else:
        backup.run('create')
    if flaw == 'missing file':
        newest_file(backup, life).unlink()
    if flaw == 'damaged manifest':
        manifest = max(backup.location.glob('_snapshots/*'))
        manifest.write_text(manifest.read_text().replace('"end":', '"end":1', 1))
    east.kill()
    life.west.kill()
    backup.site = site = life.new_place()
    if flaw == 'incomplete':
        assert [row['state'] for row in backup.run('list')] == ['whole', 'incomplete']
    else:
        backup.run('verify', status=1)
    untouched = site.admin('export').stdout
    backup.run('restore', '--at', 'newest', status=1)
    assert f'--at {older}' in backup.said and site.admin('export').stdout == untouched
    backup.run('restore', '--at', older, timeout=300)
    site.admin('cleanup', 'resume', '--yes')
    life.work = saved
    life.check()


def test_a_restore_names_the_offsets_of_a_damaged_file_and_brings_back_the_rest(life, tmp_path):
    backup = Backup(life.east, tmp_path / 'backup')
    backup.run('create')
    stored = life.east.admin('consume', PLAIN, '-p', '0', '--from-beginning', '--exit-eof', '-f', 'json').stdout.splitlines()
    with newest_file(backup, life).open('r+b') as file:
        file.seek(-3, 2)
        file.write(b'\xff')
    life.east.kill()
    life.west.kill()
    backup.site = site = life.new_place()
    backup.run('verify', status=1)
    backup.run('restore', '--at', 'newest', status=1, timeout=300)
    first, last = map(int, re.search(rf'{PLAIN}-0\b.*?offsets (\d+) to (\d+)', backup.said).groups())
    lost = {row['value'] for row in map(json.loads, stored) if first <= row['offset'] <= last}
    assert lost
    life.work.written[PLAIN] = [value for value in life.work.written[PLAIN] if value not in lost]
    site.admin('cleanup', 'resume', '--yes')
    life.check()


def test_a_restore_that_is_killed_within_the_tiered_topic_is_resumed(life, tmp_path):
    backup = Backup(life.east, tmp_path / 'backup')
    backup.run('create')
    life.east.kill()
    life.west.kill()
    backup.site = site = life.new_place()
    with backup.start('restore', '--at', 'newest') as restore:
        try:
            until('the first uploads', lambda: len(list(site.store.rglob('*.segment'))) > 2)
        finally:
            restore.kill()
    assert 'restore_unfinished' in site.admin('health', '-o', 'json', check=False).stdout
    backup.run('restore', '--at', 'newest', timeout=300)
    site.admin('cleanup', 'resume', '--yes')
    life.check()


def test_deleted_topics_come_back_by_name_beside_what_is_kept_of_them(life, tmp_path):
    backup = Backup(life.east, tmp_path / 'backup')
    backup.run('create')
    life.east.admin('topics', 'delete', *READERS, '--yes')
    backup.run('restore', *READERS, '--at', 'newest', timeout=300)
    life.east.admin('cleanup', 'resume', '--yes')
    life.check()


def test_a_backup_of_the_lagging_standby_fails_and_says_that_it_may_tear_transactions(life, tmp_path):
    life.west.admin('mirror', 'alter', 'dr', '--throttle', '100KB')
    life.west.admin('mirror', 'resume', 'dr')
    backup = Backup(life.west, tmp_path / 'backup')
    backup.run('create', status=1)
    assert 'transaction' in backup.said and [row['state'] for row in backup.run('list')] != ['whole']


def test_the_store_alone_gives_the_tiered_topic_up_to_the_offset_that_it_names(life):
    life.east.kill()
    life.west.kill()
    site = life.new_place(life.east.store)
    end = int(site.admin('tier', 'restore', TIERED, '--yes').stdout.splitlines()[-1].split()[2])
    markers = 2  # of the switchovers
    got = [short(value) for value in site.values(TIERED)]
    assert got == life.work.written[TIERED][:len(got)] and end - markers <= len(got) <= end == site.offset(TIERED)
    assert len(got) >= len(life.copied.written[TIERED]) - 16  # all but what the disk had room for


def test_local_records_go_on_while_the_store_is_away_and_its_reader_and_a_new_replica_wait(life):
    east, local = life.east, life.east.disk(life.east[11]) / f'{TIERED}-0'
    share = east.store.rename(east.store.with_name('share'))
    east.store.mkdir()  # the mount point stays
    life.write(TIERED, 32)
    until('the failure', lambda: east.admin('tier', 'status', check=False).returncode == 1)
    east.unplug(east[12])
    east[12].format(east.cluster.cluster_id)
    east[12].start()
    east.wait_isr(PLAIN, [11, 12])
    for topic in READERS.keys() - {TIERED}:
        life.check_topic(topic)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        reader = pool.submit(life.check_topic, TIERED)
        assert not concurrent.futures.wait([reader], 3).done, reader.result()
        assert bytes_in(local) > 32 * EVENT_BYTES and not list(east.store.iterdir())
        east.wait_isr(TIERED, [11])
        share.rename(east.store)
        reader.result()
    until('the uploads', lambda: bytes_in(local) < 4 << 20)
    east.admin('health', '--wait', '60', timeout=120)
    life.live()
    east[11].stop()
    life.check()


@pytest.mark.parametrize('remedy', ['restore', 'trim'])
def test_an_object_that_the_store_has_lost_is_put_back_or_its_records_are_trimmed(life, tmp_path, remedy):
    east, written = life.east, life.work.written[TIERED]
    oldest = written[0].split('+')[0].encode() + b'.'
    lost, = (path for path in east.store.rglob('*.segment') if oldest in path.read_bytes())
    count = lost.read_bytes().count(b'.' * (EVENT_BYTES - 100))
    shutil.move(lost, tmp_path / 'object')
    for node in east.nodes:  # by default, the search that notices a loss can be hours away
        node.extra['kraft.remote.log.sweep.interval.ms'] = 1000
        node.write_config()
        node.stop()
        node.start()
        east.wait_in_sync()
    until('the alert', lambda: 'remote_segments_missing' in east.admin('health', '-o', 'json', check=False).stdout)
    if remedy == 'restore':
        shutil.move(tmp_path / 'object', lost)
    else:
        east.admin('topics', 'trim', TIERED, '-p', '0', '--before', str(count), '--yes')
        east.admin('groups', 'reset-offsets', READERS[TIERED], '--topic', TIERED, '--to-earliest', '--yes')
        del written[:count]
        life.work.finished -= set(written)
    life.check()
    east.admin('health', '--wait', '60', timeout=120)


def test_copied_directories_are_put_back_and_the_history_names_the_later_records(life, tmp_path):
    east, names = life.east, [f'{PLAIN}-{index}' for index in range(PARTITIONS[PLAIN])]
    east[12].stop()
    for name in names:
        shutil.copytree(east.disk(east[12]) / name, tmp_path / name)
    east[12].start()
    east.wait_in_sync()
    first, saved = east.offset(PLAIN), list(life.work.written[PLAIN])
    life.write(PLAIN, 5)
    for node in east.nodes:
        node.stop()
    for folder in (east.disk(node) / name for node in east.nodes for name in names):
        shutil.rmtree(folder)
        shutil.copytree(tmp_path / folder.name, folder)
        shutil.copy(folder / 'partition.metadata', folder / 'restored')
    for node in east.nodes:
        node.start()
    life.work.written[PLAIN] = saved
    assert len(east.values(PLAIN)) == len(saved)
    entry = east.entry('restored from a copy', 'lost')
    assert f'{first} to {first + 4}' in east.admin('history', entry).stdout
    east.admin('accept', entry, '--yes')
    east.wait_in_sync()
    life.check()
