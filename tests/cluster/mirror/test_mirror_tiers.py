# SPDX-License-Identifier: Apache-2.0
"""The failback of a topic whose old source has uploaded records beyond the fork."""
import json
from pathlib import Path

import hosts
import monitoring
import pytest
import remote_wire
import sites
import txn_wire
import wire
from sites import until, wait_equal
from test_mirror_failbacks import undo
from test_mirror_switches import cutoff_files

TIERED = {'remote.storage.enable': 'true', 'internal.segment.bytes': 1024, 'file.delete.delay.ms': 0}


def values(word, count):
    """Three fill a segment."""
    return [f'{word}{i}'.ljust(250, '.') for i in range(count)]


def write(site, topic, texts):
    site.write(topic, *(text.encode() for text in texts))


def wait_offset(site, topic, which, offset):
    with wire.Client(site[1].port) as client:
        until(f'offset {offset}', lambda: remote_wire.list_offset(client, topic, which).offset >= offset)


def remote_segments(site, topic):
    return json.loads(site.admin('tier', 'status', topic, '-o', 'json', check=False).stdout)['topics'][0]['remote_segments']


def fork(east, west, name):
    west.mirror(name, east)
    wait_equal(east, west, name)
    west.promote(name, '--force')
    west.write(name, b'new')


def objects(site):
    return set(Path(site[1].extra['rsm.config.storage.root']).rglob('*.segment'))


@pytest.mark.parametrize('keeps_local', [True, False])
def test_an_uploaded_tail_leaves_the_tier_and_comes_back_with_undo(east, west, keeps_local):
    name, both, tail = f'uploaded{keeps_local}', values('both', 10), values('tail', 9)
    east.create_topic(name, [[1]], TIERED | ({} if keeps_local else {'local.retention.bytes': 1}))
    write(east, name, both)
    fork(east, west, name)
    write(east, name, tail)
    wait_offset(east, name, remote_wire.LAST_TIERED, 17)
    wait_offset(east, name, remote_wire.LOCAL_START, 0 if keeps_local else 18)
    before = objects(east)
    west.admin('mirror', 'reverse', name)
    wait_equal(west, east, name)
    assert remote_segments(east, name) >= 2
    until('the deletion of the objects of the tail', lambda: len(before - objects(east)) >= 3)
    assert 'Brought back 9 records' in undo(east, name).stdout
    write(west, name, later := values('later', 4))
    wait_offset(east, name, remote_wire.LAST_TIERED, 19)
    wait_equal(west, east, name)
    assert east.values(name) == [*both, 'new', *tail, *later]


@pytest.mark.parametrize('keeps_local', [True, False])
def test_the_tier_forgets_the_commit_of_a_transaction_that_the_promotion_has_aborted(east, west, keeps_local):
    name, both, open_at_fork = f'spans{keeps_local}', values('both', 4), [f'open{i}' for i in range(30)]
    east.create_topic(name, [[1]], TIERED | ({} if keeps_local else {'local.retention.bytes': 1}))
    write(east, name, both)
    producer = txn_wire.Producer(east.nodes, name)
    assert not any(producer.send(name, text) for text in open_at_fork)
    fork(east, west, name)
    assert producer.end() == 0
    write(east, name, tail := values('tail', 6))
    wait_offset(east, name, remote_wire.LAST_TIERED, 36)
    wait_offset(east, name, remote_wire.LOCAL_START, 0 if keeps_local else 37)
    west.admin('mirror', 'reverse', name)
    wait_equal(west, east, name)
    assert east.values(name) == [*both, 'new']
    undo(east, name)
    assert west.values(name) == [*both, 'new', *open_at_fork, *tail]


def test_a_tier_is_cut_once_although_a_trim_has_passed_the_start_of_its_tail(east, west):
    east.create_topic('trimmed', [[1]], TIERED)
    producer = txn_wire.Producer(east.nodes, 'trimmed')
    assert not any(producer.send('trimmed', f'open{i}') for i in range(30))
    fork(east, west, 'trimmed')
    assert producer.end() == 0
    write(east, 'trimmed', values('tail', 6))
    wait_offset(east, 'trimmed', remote_wire.LAST_TIERED, 33)
    with wire.Client(east[1].port) as client:
        assert client.delete_records('trimmed', 16) == (16, wire.NONE)
    west.admin('mirror', 'reverse', 'trimmed')
    until('the new records', lambda: east.offset('trimmed') == west.offset('trimmed'))
    metadata = b''.join(path.read_bytes() for path in Path(east[1].data).glob('__cluster_metadata-0/*.log'))
    assert metadata.count(b' -1 16 16 0 0') == 1  # a head's last epoch, start, end, bytes and objects


def test_a_tier_that_starts_beyond_the_fork_begins_anew(east, west):
    east.create_topic('expired', [[1]], TIERED | {'local.retention.bytes': 1})
    write(east, 'expired', both := values('both', 2))
    fork(east, west, 'expired')
    write(east, 'expired', tail := values('tail', 11))
    wait_offset(east, 'expired', remote_wire.LOCAL_START, 12)
    segments = remote_segments(east, 'expired')
    with wire.Client(east[1].port) as client:
        assert client.delete_records('expired', 7) == (7, wire.NONE)
    until('the trim of the tier', lambda: remote_segments(east, 'expired') < segments)
    west.admin('mirror', 'reverse', 'expired')
    wait_equal(west, east, 'expired')
    undo(east, 'expired')
    assert west.values('expired') == [*both, 'new', *tail[5:]]


@pytest.mark.slow
def test_a_failback_cuts_nothing_while_the_store_lacks_an_object_of_the_tail(west, cluster, tmp_path):
    east = sites.Site([cluster.single(extra=sites.SINGLE | sites.tiering(tmp_path / 'store'))])
    east.create_topic('lacks', [[1]], TIERED | {'local.retention.bytes': 1})
    fork(east, west, 'lacks')
    write(east, 'lacks', tail := values('tail', 7))
    wait_offset(east, 'lacks', remote_wire.LOCAL_START, 6)
    lost = max(objects(east))
    lost.rename(tmp_path / 'lost')
    assert west.admin('mirror', 'reverse', 'lacks', '--wait', '3', check=False).returncode == 1
    until('the reason', lambda: 'tier status' in str(east.status('lacks')))
    until('the cause', lambda: 'a failback cannot set' in east.admin('tier', 'status', 'lacks', '-o', 'json', check=False).stdout)
    assert remote_segments(east, 'lacks') == 2 and len(cutoff_files(east, 'lacks')) <= 1
    (tmp_path / 'lost').rename(lost)
    wait_equal(west, east, 'lacks')
    undo(east, 'lacks')
    assert west.values('lacks') == ['new', *tail]


@pytest.mark.slow
@pytest.mark.parametrize('step', ['move', 'save'])
def test_a_tail_that_is_larger_than_its_disk(west, cluster, tmp_path, step):
    try:
        disk = hosts.Disk(str(tmp_path / 'disk'), 48 << 20)
    except OSError:
        pytest.skip('needs the right to mount a file system')
    try:
        name, small, large = f'large-{step}', f'{disk.path}/logs', f'{cluster.root}/large'
        places = {'log.dirs': f'{small},{large}', 'metadata.log.dir': f'{cluster.root}/metadata'}
        east = sites.Site([cluster.single(extra=sites.SINGLE | sites.tiering(tmp_path / 'store') | places)])
        east.create_topic(name, [[1]], TIERED | {'internal.segment.bytes': 2 << 20, 'local.retention.bytes': 1})
        east.admin('partitions', 'move', name, '0', '--broker', '1', '--directory', small, '--wait')
        fork(east, west, name)
        tail = [str(i).ljust(900_000, '.') for i in range(56)]
        for first in range(0, len(tail), 8):
            write(east, name, tail[first:first + 8])
            wait_offset(east, name, remote_wire.LOCAL_START, first + 6)
        assert west.admin('mirror', 'reverse', name, '--wait', '3', check=False).returncode == 1
        until('the way out', lambda: "'kraft-admin partitions move' to a larger disk" in east.admin('health', check=False).stdout)
        if step == 'move':
            east.admin('partitions', 'move', name, '0', '--broker', '1', '--directory', large, '--wait')
            wait_equal(west, east, name)
            assert 'Brought back 56 records' in undo(east, name).stdout
        else:
            east.promote(name, '--force')
            assert east.values(name) == tail
            east.admin('topics', 'delete', name, '--yes')
            west.admin('mirror', 'reverse', name)
            wait_equal(west, east, name)
    finally:
        for node in cluster.nodes:
            node.kill()
        disk.remove()


@pytest.mark.slow
def test_a_drain_names_the_broker_that_alone_has_downloaded_a_tail(west, cluster, tmp_path):
    east = sites.Site(monitoring.trio(cluster, settings=sites.SINGLE | sites.tiering(tmp_path / 'store')).nodes)
    east.create_topic('fetched', [[1, 2]], TIERED | {'local.retention.bytes': 1})
    fork(east, west, 'fetched')
    write(east, 'fetched', values('tail', 8))
    until('local retention', lambda: all(len(list(Path(east[n].data).glob('fetched-0/*.log'))) == 1 for n in (1, 2)))
    west.admin('mirror', 'reverse', 'fetched')
    until('both tails', lambda: all(list(Path(east[n].data).glob('fetched-0/*.cutoff')) for n in (1, 2)))
    assert [n for n in (1, 2) if 'has the last copy' in east.admin('brokers', 'drain', str(n), '--dry-run').stderr] == [1]


@pytest.mark.slow
def test_a_drill_writes_nothing_behind_a_tail_that_cannot_be_cut(west, cluster, tmp_path):
    east = sites.Site([node := cluster.single(extra=sites.SINGLE | sites.tiering(tmp_path / 'store'))])
    east.create_topic('uncut', [[1]], TIERED)
    fork(east, west, 'uncut')
    write(east, 'uncut', values('tail', 7))
    wait_offset(east, 'uncut', remote_wire.LAST_TIERED, 3)
    node.stop()
    node.extra['remote.log.storage.system.enable'] = 'false'
    node.write_config()
    node.start()
    west.admin('mirror', 'reverse', 'uncut', check=False)
    assert 'uploaded' in east.wait_partition('uncut', 'uncut', state='stopped')['reason']
    assert east.admin('mirror', 'drill', 'uncut', '--wait', '1', check=False).returncode == 1
    until('the reason', lambda: 'no writes of a drill' in str(east.status('uncut')))
    assert east.try_to_write('uncut') == wire.POLICY_VIOLATION


@pytest.mark.slow
def test_a_copy_that_waits_for_room_gives_up_its_last_segment(east, cluster, tmp_path):
    try:
        disk = hosts.Disk(str(tmp_path / 'disk'), 48 << 20)
    except OSError:
        pytest.skip('needs the right to mount a file system')
    try:
        places = {'log.dirs': f'{disk.path}/logs', 'metadata.log.dir': f'{cluster.root}/metadata'}
        west = sites.Site([cluster.single(extra=sites.SINGLE | sites.tiering(tmp_path / 'store') | places)])
        east.create_topic('crowds', [[1]])
        east.write('crowds', *[b'v' * 500_000] * 100)
        west.mirror('crowds', east, '-c', 'remote.storage.enable=true')
        until('the pause', lambda: 'nearly full' in json.dumps(west.status('crowds')))
        west.admin('mirror', 'alter', 'crowds', '-c', 'local.retention.ms=1', '-c', 'file.delete.delay.ms=0')
        west.wait_partition('crowds', 'crowds', end_offset=100)
    finally:
        for node in cluster.nodes:
            node.kill()
        disk.remove()
