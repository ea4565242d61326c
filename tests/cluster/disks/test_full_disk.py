# SPDX-License-Identifier: Apache-2.0
"""A full disk: produce is refused with a clear error, the rest works, and all heals without a restart. And a disk that turns read-only."""
import json
import os
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

import pytest

import group_wire
import kraft
import replicated
import wire

SIZE = 64 << 20
OUT_OF_ORDER_SEQUENCE_NUMBER = 45


def run(*args):
    return subprocess.run(args, capture_output=True, text=True)


class Disk:
    """A small file system of its own."""

    def __init__(self, kind):
        self.root = tempfile.mkdtemp(prefix='kraft-disk-')
        self.path = os.path.join(self.root, 'mounted')
        os.mkdir(self.path)
        if kind == 'tmpfs':
            done = run('mount', '-t', 'tmpfs', '-o', f'size={SIZE}', 'tmpfs', self.path)
        else:
            image = os.path.join(self.root, 'image')
            with open(image, 'wb') as f:
                f.truncate(SIZE)
            done = run('mkfs.ext4', '-q', '-m', '0', image)
            done = done if done.returncode else run('mount', '-o', 'loop', image, self.path)
        self.mounted = done.returncode == 0
        if not self.mounted:
            shutil.rmtree(self.root)
            pytest.skip(f'no {kind} can be mounted here: {done.stderr.strip()}')

    def free(self):
        s = os.statvfs(self.path)
        return s.f_bavail * s.f_frsize

    def fill(self, leave=0):
        """Takes the rest of the space; gives the file to remove again."""
        path = os.path.join(self.path, 'ballast')
        with open(path, 'ab') as f:
            for size in (1 << 20, 1 << 16, 4096):
                try:
                    while self.free() >= leave + size:
                        f.write(b'\1' * size)
                        f.flush()
                except OSError:
                    pass
        return path

    def remount(self, options):
        return run('mount', '-o', f'remount,{options}', self.path).returncode == 0

    def remove(self):
        run('umount', '-l', self.path)
        shutil.rmtree(self.root, ignore_errors=True)


@pytest.fixture(params=['tmpfs', 'ext4'])
def disk(request):
    d = Disk(request.param)
    yield d
    d.remove()


@pytest.fixture
def node(cluster, disk):
    n = cluster.add(1, extra={'log.segment.bytes': 4 << 20, 'log.retention.check.interval.ms': 500, 'file.delete.delay.ms': 100, 'log.segment.delete.delay.ms': 100})
    n.data = os.path.join(disk.path, 'data')
    n.format(cluster.cluster_id, '--standalone')
    return n.start()


RECORDS = wire.batch([b'f' * 100000], time=int(time.time() * 1000))


def produce_until_full(client, topic):
    """Offsets that were acked; ends with KAFKA_STORAGE_ERROR."""
    acked = []
    for _ in range(2000):
        error, offset = client.produce(topic, RECORDS)
        if error:
            assert error == wire.STORAGE_ERROR, error
            return acked
        acked.append(offset)
    raise AssertionError('the disk did not become full')


def assert_all_there(client, topic, start, end):
    at = start
    while at < end:
        _, _, answers = client.fetch(topic, at, max_bytes=1 << 22, partition_bytes=1 << 22)
        _, error, _, records = answers[0]
        assert error == 0 and records, (at, error)
        pos = 0
        while pos < len(records):
            assert int.from_bytes(records[pos:pos + 8], 'big') == at
            assert records[pos + 21:pos + 12 + int.from_bytes(records[pos + 8:pos + 12], 'big')] == RECORDS[21:], f'other bytes at offset {at}'
            pos += 12 + int.from_bytes(records[pos + 8:pos + 12], 'big')
            at += 1
    assert at == end


def test_producers_do_not_take_what_the_journal_gives_up(node, disk):
    """The broker has measured much room before another program fills the disk."""
    with wire.Client(node.port) as c:
        assert c.create_topics(['filled'])[0][1] == 0
        kraft.wait_for('a write', lambda: c.produce('filled', RECORDS)[0] == 0)
        journal = Path(node.data, 'kraft-journal')
        kraft.wait_for('the journal', journal.exists)
        disk.fill(leave=1 << 20)
        kraft.wait_for('its room', lambda: not journal.exists())
        assert c.produce('filled', RECORDS)[0] == wire.STORAGE_ERROR


def test_a_batch_behind_one_that_found_no_room_is_not_out_of_order(node, disk):
    """librdkafka would take a new epoch, and send the stored batches that are not yet acknowledged again."""
    with wire.Client(node.port) as c:
        assert c.create_topics(['filled'])[0][1] == 0
        kraft.wait_for('a write', lambda: c.produce('filled', wire.batch(producer=(7, 0, 0)))[0] == 0)
        assert c.produce('filled', wire.batch(producer=(7, 0, 2)))[0] == OUT_OF_ORDER_SEQUENCE_NUMBER
        produce_until_full(c, 'filled')
        assert c.produce('filled', wire.batch([bytes(200_000)], producer=(7, 0, 1)))[0] == wire.STORAGE_ERROR
        assert c.produce('filled', wire.batch(producer=(7, 0, 2)))[0] == wire.STORAGE_ERROR


def test_a_full_disk_refuses_produce_and_serves_the_rest(node, disk):
    with wire.Client(node.port) as c:
        assert {e for _, e, _ in c.create_topics(['filled', 'other'])} == {0}
        acked = produce_until_full(c, 'filled')
        assert acked == list(range(len(acked))) and len(acked) > 100
        for _ in range(50):
            assert c.produce('filled', RECORDS)[0] == wire.STORAGE_ERROR
        log = open(node.log_path).read()
        lines = [line for line in log.splitlines() if 'full' in line.lower() or 'space' in line.lower()]
        assert 1 <= len(lines) <= 5, f'{len(lines)} lines about the disk:\n' + '\n'.join(lines[:10])
        assert c.end_offset('filled') == len(acked)
        assert_all_there(c, 'filled', 0, len(acked))
        assert kraft.admin(node.address, 'topics', 'list').returncode == 0
        assert kraft.admin(node.address, 'topics', 'describe', '--topic', 'filled').returncode == 0
        # Deleting records gives space back, and produce works again, without a restart.
        keep = len(acked) // 2
        assert c.delete_records('filled', keep) == (keep, 0)
        kraft.wait_for('space', lambda: disk.free() > 8 << 20, 15, 0.05)
        kraft.wait_for('produce', lambda: c.produce('filled', RECORDS)[0] == 0, 10, 0.05)
        end = c.end_offset('filled')
        assert_all_there(c, 'filled', keep, end)
    node.stop()
    node.start()
    with wire.Client(node.port) as c:
        assert_all_there(c, 'filled', keep, end)
        # A topic can be deleted while the disk is full.
        produce_until_full(c, 'filled')
        assert c.delete_topics(['filled'])[0][1] == 0
        kraft.wait_for('space', lambda: disk.free() > 30 << 20, 15, 0.05)
        kraft.wait_for('produce', lambda: c.produce('other', RECORDS)[0] == 0, 10, 0.05)
    node.stop()


@pytest.mark.parametrize('disk', ['tmpfs'], indirect=True)
@pytest.mark.parametrize('deletion', [('delete', 'filled'), ('trim', 'filled', '--all-partitions', '--before', '-1')])
def test_a_full_disk_waits_for_no_timer_to_delete(cluster, disk, deletion):
    node = cluster.add(1, extra={'log.segment.bytes': 4 << 20, 'log.retention.check.interval.ms': 3600000})
    node.data = os.path.join(disk.path, 'data')
    node.format(cluster.cluster_id, '--standalone')
    node.start()
    for topic in 'filled', 'other':
        kraft.admin(node.address, 'topics', 'create', topic, '--config', 'file.delete.delay.ms=3600000')
    with wire.Client(node.port) as c:
        produce_until_full(c, 'filled')
        kraft.admin(node.address, 'topics', *deletion)
        kraft.wait_for('produce', lambda: c.produce('other', RECORDS)[0] == 0)
    assert deletion[0] == 'delete' or 'kept for an undo' not in node.log_tail(1000)


@pytest.mark.parametrize('disk', ['tmpfs'], indirect=True)
def test_deleted_topics_make_room_oldest_first_and_the_history_says_so(node, disk):
    def states():
        return {e['subject']: e['state'] for e in json.loads(kraft.admin(node.address, 'history', '-o', 'json').stdout)}
    with wire.Client(node.port) as c:
        c.create_topics(['older', 'newer', 'live'])
        for topic, batches in ('older', 100), ('newer', 10):
            assert all(c.produce(topic, RECORDS)[0] == 0 for _ in range(batches))
            c.delete_topics([topic])
        assert states() == {'older': 'kept', 'newer': 'kept'}
        assert all(c.produce('live', RECORDS)[0] == 0 for _ in range((disk.free() - (30 << 20)) // len(RECORDS)))
        kraft.wait_for('the eviction', lambda: states() == {'older': 'gone', 'newer': 'kept'}, step=0.1)


@pytest.mark.parametrize('disk', ['tmpfs'], indirect=True)
def test_the_entry_of_a_trim_says_that_its_records_made_room(node, disk):
    kraft.admin(node.address, 'topics', 'create', 'trimmed', '--config', 'segment.ms=1', '--config', 'file.delete.delay.ms=0')
    with wire.Client(node.port) as c:
        c.create_topics(['live'])
        for _ in range(3):
            kraft.wait_for('produce', lambda: c.produce('trimmed', RECORDS)[0] == 0)
        assert c.delete_records('trimmed', 3) == (3, wire.NONE)
        assert all(c.produce('live', RECORDS)[0] == 0 for _ in range((disk.free() - (30 << 20)) // len(RECORDS)))
    kraft.wait_for('the eviction', lambda: 'broker 1 erased records of it' in kraft.admin(node.address, 'history').stdout, 30, 0.1)


@pytest.mark.slow
@pytest.mark.parametrize('disk', ['tmpfs'], indirect=True)
def test_a_deleted_topic_makes_room_on_a_disk_that_has_bytes_but_no_inodes(node, disk):
    kraft.admin(node.address, 'topics', 'create', 'deleted', '--partitions', '8')
    with wire.Client(node.port) as c:
        c.create_topics(['live'])
        kraft.wait_for('produce', lambda: all(c.produce('deleted', RECORDS, partition=i)[0] == 0 for i in range(8)))
        c.delete_topics(['deleted'])
        kraft.wait_for('the review', lambda: len(list(Path(node.data).glob('*-delete/kept-synced.tmp'))) == 8)
        inodes = os.statvfs(disk.path)
        assert disk.remount(f'nr_inodes={inodes.f_files - inodes.f_ffree}')
        assert c.produce('live', RECORDS)[0] == wire.STORAGE_ERROR
        kraft.wait_for('produce', lambda: c.produce('live', RECORDS)[0] == 0, 60, 0.1)


def test_a_kill_on_a_full_disk_can_be_recovered(node, disk):
    with wire.Client(node.port) as c:
        c.create_topics(['filled'])
        ballast = disk.fill(leave=20 << 20)
        acked = produce_until_full(c, 'filled')
    disk.fill()
    node.kill()
    node.start()
    with wire.Client(node.port) as c:
        assert_all_there(c, 'filled', 0, len(acked))
        os.unlink(ballast)
        kraft.wait_for('produce', lambda: c.produce('filled', RECORDS)[0] == 0, 10, 0.05)
        assert c.end_offset('filled') == len(acked) + 1
    node.stop()


def test_admin_requests_heal_when_space_comes_back(node, disk):
    with wire.Client(node.port, timeout=40) as c:
        ballast = disk.fill()
        answers = [c.create_topics([f't{i}'], timeout=2000)[0][1] for i in range(20)]
        assert node.running(), node.log_tail()
        assert set(answers) <= {0, 7, wire.STORAGE_ERROR}, answers
        kraft.live_brokers(node.port)
        os.unlink(ballast)
        kraft.wait_for('a topic', lambda: c.create_topics(['later'], timeout=5000)[0][1] in (0, wire.TOPIC_EXISTS), 20, 0.1)
        kraft.wait_for('produce', lambda: c.produce('later', RECORDS)[0] == 0, 10, 0.05)
    assert 'no longer the active controller' not in open(node.log_path).read()
    node.stop()


def test_a_disk_that_turns_read_only_is_said_and_can_be_started_again(cluster):
    """What ext4 does after an error of the device: nothing can be written any more until it is mounted anew."""
    disk = Disk('ext4')
    try:
        n = cluster.add(1)
        n.data = os.path.join(disk.path, 'data')
        n.format(cluster.cluster_id, '--standalone')
        n.start()
        with wire.Client(n.port) as c:
            assert c.create_topics(['kept'])[0][1] == 0
            for i in range(20):
                assert c.produce('kept', RECORDS) == (0, i)
            assert run('mount', '-o', 'remount,abort', disk.path).returncode == 0
            try:
                for _ in range(50):
                    if c.produce('kept', RECORDS)[0] != 0:
                        break
            except OSError:
                pass  # the node has stopped
        kraft.wait_for('a word about it', lambda: any(w in open(n.log_path).read().lower() for w in ('read-only', 'offline', 'input/output')), 15, 0.1)
        n.kill()
        run('umount', '-l', disk.path)
        image = os.path.join(disk.root, 'image')
        kraft.wait_for('a clean file system', lambda: run('fsck.ext4', '-fy', image).returncode in (0, 1), 10, 0.2)
        assert run('mount', '-o', 'loop', image, disk.path).returncode == 0
        n.start()
        with wire.Client(n.port) as c:
            assert_all_there(c, 'kept', 0, c.end_offset('kept'))  # nothing was asked to be flushed: a prefix
        n.stop()
    finally:
        for n in cluster.nodes:
            n.kill()
        disk.remove()


@pytest.mark.parametrize('disk', ['tmpfs'], indirect=True)
def test_a_trim_does_not_wait_for_a_follower_that_has_no_room_to_save_it(cluster, disk):
    leader = cluster.single(extra=dict(replicated.SETTINGS))
    full = cluster.add(2, roles='broker', bootstrap=leader.bootstrap,
                       extra={**replicated.SETTINGS, 'log.dirs': f'{disk.path}/data', 'metadata.log.dir': f'{cluster.root}/metadata2'})
    full.format(cluster.cluster_id, '--no-initial-controllers')
    brokers = replicated.Brokers([leader, full.start()])
    brokers.create_topic('trimmed', [[1, 2]], {'min.insync.replicas': 1, **kraft.UNSYNCED_TOPIC})  # a journal would give up its room
    brokers.produce('trimmed', wire.batch([b'a', b'b', b'c']))
    ballast = disk.fill()
    os.link(f'{disk.path}/data/.kraft-reserve', f'{disk.path}/reserve')  # so giving it up frees nothing
    brokers.produce('trimmed', wire.batch([b'v' * 500_000]))
    brokers.wait_isr('trimmed', [1])
    disk.fill()
    kraft.admin(leader.address, 'topics', 'trim', 'trimmed', '-p', '0', '--before', '2', '--timeout', '15')
    os.remove(ballast)
    brokers.wait_isr('trimmed', [1, 2])
    assert 'trimmed 0 2' in Path(disk.path, 'data/log-start-offset-checkpoint').read_text()


@pytest.mark.parametrize('disk', ['tmpfs'], indirect=True)
def test_a_broker_with_a_full_disk_gives_up_its_leaders_and_isrs_until_it_has_room(cluster, disk):
    settings = {**replicated.SETTINGS, 'replica.lag.time.max.ms': 600_000}
    other = cluster.single(extra=settings)
    full = cluster.add(2, roles='broker', bootstrap=other.bootstrap, extra=settings)
    full.data = os.path.join(disk.path, 'data')
    full.format(cluster.cluster_id, '--no-initial-controllers')
    brokers = replicated.Brokers([other, full.start()])
    for topic, replicas, min_isr in ('followed', [1, 2], 1), ('strict', [1, 2], 2), ('led', [2, 1], 1), ('idle', [2, 1], 1):
        brokers.create_topic(topic, [replicas], {'min.insync.replicas': min_isr})
        brokers.produce(topic, RECORDS)

    def leaders():
        return {replicated.partitions(node, topic)[0].leader for node in brokers.nodes for topic in ('led', 'idle')}

    ballast = disk.fill()
    with wire.Client(full.port) as c:
        assert c.produce('led', RECORDS)[0] in (wire.STORAGE_ERROR, *replicated.NOT_YET_LEADER)
    kraft.wait_for('hand-over', lambda: leaders() == {1})
    for topic in 'led', 'followed':
        brokers.produce(topic, RECORDS)
        kraft.wait_for('reason in the log', lambda topic=topic: f'log={topic}-0 isr=1 removed=2 reason=disk_full' in other.log_tail(1000))
    brokers.produce('strict', RECORDS, acks=1)
    assert [replicated.partitions(other, topic)[0].isr for topic in ('strict', 'idle')] == [[1, 2], [1, 2]]
    kraft.admin(other.address, 'topics', 'elect', check=False)
    assert leaders() == {1} and other.log_tail(1000).count('handed over the leadership') == 1
    assert f'critical: a disk of broker 2 is full: {full.data}' in kraft.admin(other.address, 'health', check=False).stdout

    os.remove(ballast)
    kraft.wait_for('health', lambda: kraft.admin(other.address, 'health', check=False).returncode == 0, step=0.2)
    kraft.wait_for('preferred leaders', lambda: kraft.admin(other.address, 'topics', 'elect', check=False) and leaders() == {2}, step=0.2)
    for topic in 'led', 'followed', 'strict':
        assert len(brokers.wait_equal(topic, [1, 2])) == 2 * len(RECORDS)


@pytest.mark.parametrize('disk', ['tmpfs'], indirect=True)
def test_offset_commits_resume_when_space_is_freed(cluster, disk):
    node = cluster.single(extra={'log.dirs': f'{disk.path}/logs', 'metadata.log.dir': f'{cluster.root}/metadata',
                                 'offsets.topic.num.partitions': 1})
    group_wire.coordinator([node], 'g')
    bystander, writer = group_wire.Member(node.port, 'g'), group_wire.Member(node.port, 'w' * 30000)
    writer.create_topics(['t'])
    assert bystander.commit('t', 1) == 0
    ballast = disk.fill()
    kraft.wait_for('refused commit', lambda: writer.commit('t', 2) == group_wire.NOT_AVAILABLE)
    assert bystander.committed('t') == (0, 1)
    os.remove(ballast)
    kraft.wait_for('accepted commit', lambda: writer.commit('t', 3) == 0)
    node.kill()
    group_wire.coordinator([node.start()], 'g')
    assert writer.at(node).committed('t') == (0, 3)
