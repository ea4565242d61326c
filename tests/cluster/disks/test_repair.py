# SPDX-License-Identifier: Apache-2.0
"""Damage in the logs of running brokers: replicas notice it and repair each other."""
import contextlib
import glob
import os
import re
import shutil
import signal
import struct

import pytest

import consumers
import group_wire
import kraft
import messages
import replicated
import wire

CORRUPT_MESSAGE = 2
ALL = [11, 12, 13]
BATCHES = 12
EXTENT_PER_BATCH = {'index.interval.bytes': 0}  # damage then costs no more than its batch
FIELDS = {'base offset': 5, 'length': 9, 'leader epoch': 15, 'records': 80}  # a byte of each


@pytest.fixture(scope='module')
def brokers():
    settings = {**consumers.SETTINGS, 'offsets.topic.num.partitions': 1, 'offsets.topic.replication.factor': 3,
                'kraft.log.scrub.bytes.per.second': 0, 'log.cleaner.backoff.ms': 100}
    with kraft.Cluster() as cluster:
        yield replicated.start(cluster, extra=settings)


def fill(brokers, topic, replicas=tuple(ALL), configs=None):
    """Creates a topic with one record in each batch; returns its log."""
    brokers.create_topic(topic, [replicas], EXTENT_PER_BATCH | (configs or {}))
    for i in range(BATCHES):
        brokers.produce(topic, wire.batch([b'%d ' % i + b'r' * 100]))
    return brokers.wait_equal(topic, replicas)


def batches(log):
    """(position, base offset) of each batch."""
    at = 0
    while at < len(log):
        base, length = struct.unpack_from('>qi', log, at)
        yield at, base
        at += 12 + length


def segments(node, topic):
    return sorted(glob.glob(os.path.join(node.data, f'{topic}-0', '*.log')))


def overwrite(f, data, at):
    """It is the disk that fails, so the file leaves the page cache."""
    os.pwrite(f.fileno(), data, at)
    os.fsync(f.fileno())
    os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def flip(node, topic, offset, byte=FIELDS['records']):
    for path in segments(node, topic):
        with open(path, 'r+b') as f:
            log = f.read()
            for at in (at + byte for at, base in batches(log) if base == offset):
                overwrite(f, bytes([log[at] ^ 1]), at)
                return path
    raise AssertionError(f'no batch at offset {offset}')


def fetch(node, topic, offset):
    """(error, records)"""
    with wire.Client(node.port) as client:
        _, error, _, records = client.fetch(topic, offset)[2][0]
    return error, records


def logged(node, text, topic):
    return [line for line in node.log_tail(10000).splitlines() if text in line and f'log={topic}-0 ' in line]


def read_until(what, node, topic, offset, condition):
    """Asks for one offset again and again, as a consumer that meets a bad batch does."""
    kraft.wait_for(what, lambda: (fetch(node, topic, offset), condition())[1], 30, 0.1)


def is_stored(brokers, topic, log, ids=tuple(ALL)):
    return all(replicated.log_bytes(brokers[i].data, topic) == log for i in ids)


def test_a_leader_hands_over_and_copies_only_the_damaged_batch(brokers):
    log = fill(brokers, 'leader', configs={'min.insync.replicas': 3})
    path = flip(brokers[11], 'leader', 5)
    read_until('repair', brokers[11], 'leader', 5, lambda: logged(brokers[11], 'repaired a damaged range', 'leader'))
    assert is_stored(brokers, 'leader', log)
    line, = logged(brokers[11], 'log is damaged', 'leader')
    assert path in line and 'first_offset=5 last_offset=5' in line
    line, = logged(brokers[11], 'repaired a damaged range', 'leader')
    assert int(re.search(r'bytes=(\d+)', line)[1]) < 2 * len(log) / BATCHES
    kraft.wait_for('new leader', lambda: replicated.partitions(brokers[12], 'leader')[0] == (12, ALL, ALL))
    assert brokers.produce('leader', wire.batch()) == BATCHES


def test_damage_at_different_places_on_all_replicas_loses_nothing(brokers):
    log = fill(brokers, 'all', configs={'index.interval.bytes': 4096})  # all in one extent
    places = {11: 3, 12: 4, 13: 9}
    for i, offset in places.items():
        flip(brokers[i], 'all', offset)

    def repaired():
        for i, offset in places.items():
            assert fetch(brokers[i], 'all', offset)[0] != CORRUPT_MESSAGE
        return is_stored(brokers, 'all', log)
    kraft.wait_for('three intact replicas', repaired, 30, 0.1)
    brokers.wait_isr('all', ALL)


def test_a_lower_replication_factor_keeps_the_good_copies_until_the_remaining_one_is_repaired(brokers):
    log = fill(brokers, 'lowered')
    brokers[13].stop()
    flip(brokers[13], 'lowered', 5)
    brokers[13].start()
    brokers.wait_isr('lowered', ALL)
    kraft.admin(brokers[11].address, 'partitions', 'move', 'lowered', '0', '--to', '13', '--change-factor')
    kraft.wait_for('removal of the others', lambda: replicated.partitions(brokers[13], 'lowered')[0] == (13, [13], [13]))
    assert is_stored(brokers, 'lowered', log, [13])


def test_a_cancelled_move_keeps_its_copy_until_the_original_replica_is_repaired(brokers):
    def reassign(replicas):
        topics = [{'name': 'cancelled', 'partitions': [{'partitionIndex': 0, 'replicas': replicas}]}]
        connection = messages.Connection(brokers[11].port)
        answer = connection.call('AlterPartitionReassignments', 0, {'timeoutMs': 10000, 'topics': topics})
        connection.close()
        assert answer['responses'][0]['partitions'][0]['errorCode'] == wire.NONE

    log = fill(brokers, 'cancelled', [11])
    brokers[13].stop()  # the move cannot complete
    try:
        reassign([12, 13])
        brokers.wait_isr('cancelled', [11, 12])
        flip(brokers[11], 'cancelled', 5)
        reassign(None)
        kraft.wait_for('the old replica', lambda: replicated.partitions(brokers[11], 'cancelled')[0] == (11, [11], [11]))
    finally:
        brokers[13].start()
    assert is_stored(brokers, 'cancelled', log, [11])


def test_another_topics_block_that_passes_for_valid_data_is_found_by_comparing_replicas(brokers):
    """Offsets, epochs and sizes are all equal, so the replica itself cannot tell."""
    fill(brokers, 'own')
    brokers.create_topic('other', [[13]])
    for i in range(BATCHES):
        brokers.produce('other', wire.batch([b'%d ' % i + b'o' * 100]))
    brokers[13].kill()
    shutil.copyfile(segments(brokers[13], 'other')[0], segments(brokers[13], 'own')[0])
    brokers[13].start()
    brokers.wait_isr('own', ALL)
    kraft.wait_for('the difference', lambda: '1 different' in kraft.admin(brokers[11].address, 'partitions', 'verify', 'own', check=False).stdout)


@pytest.mark.slow
def test_a_leader_with_the_only_copy_of_damaged_uncommitted_records_hands_over(cluster):
    brokers = replicated.start(cluster, 2)
    log = fill(brokers, 't', [11, 12], {'min.insync.replicas': 2})
    brokers[12].stop()
    brokers.wait_isr('t', [11])
    brokers.append('t', wire.batch([b'u' * 100]))
    brokers[11].stop()  # it would serve the follower from memory
    flip(brokers[11], 't', BATCHES)
    brokers[11].start()
    brokers.wait_leader('t')
    kraft.admin(brokers[11].address, 'partitions', 'verify', 't', '--wait', '0', check=False)
    kraft.wait_for('attempts to patch it', lambda: logged(brokers[11], 'waiting for another replica', 't'), 60, 0.1)
    brokers[12].start()
    kraft.wait_for('a handover', lambda: logged(brokers[11], 'handing over', 't'), 60, 0.1)
    assert brokers.wait_equal('t', [11, 12]) == log
    brokers.wait_isr('t', [11, 12])
    brokers.produce('t', wire.batch())


def test_without_a_good_copy_the_rest_of_the_log_stays_usable(brokers):
    log = fill(brokers, 'bad')
    for i in ALL:
        flip(brokers[i], 'bad', 5)
    kraft.wait_for('CORRUPT_MESSAGE', lambda: fetch(brokers[11], 'bad', 5)[0] == CORRUPT_MESSAGE, 30, 0.1)
    at = [at for at, _ in batches(log)]
    assert fetch(brokers[11], 'bad', 0) == (wire.NONE, log[:at[5]])
    assert fetch(brokers[11], 'bad', 6) == (wire.NONE, log[at[6]:])
    assert brokers.produce('bad', wire.batch()) == BATCHES
    assert replicated.partitions(brokers[11], 'bad')[0] == (11, ALL, ALL)
    assert len(logged(brokers[11], 'cannot repair the log', 'bad')) == 1
    assert 'trim' not in logged(brokers[11], 'cannot repair the log', 'bad')[0]
    flip(brokers[13], 'bad', 5)  # a good copy returns
    kraft.wait_for('repair', lambda: replicated.log_bytes(brokers[11].data, 'bad').startswith(log), 40, 0.1)


@pytest.mark.slow
def test_missing_segments_come_back_unless_no_replica_has_them(brokers):
    brokers.create_topic('gone', [[11, 12]], {'segment.bytes': 1 << 20})
    batch = wire.batch([b'r' * 600000])
    for _ in range(5):  # a segment each
        brokers.produce('gone', batch)
    log = brokers.wait_equal('gone', [11, 12])
    for i, lost in ((11, (0, 1, 3)), (12, (0, 2))):
        brokers[i].stop()
        for path in [segments(brokers[i], 'gone')[k] for k in lost]:
            os.remove(path)
    for i in (11, 12):
        brokers[i].start()
    kraft.wait_for('repair', lambda: [fetch(brokers[i], 'gone', 4) for i in (11, 12)] and is_stored(brokers, 'gone', log[len(batch):], [11, 12]), 40, 0.1)
    with wire.Client(brokers.wait_leader('gone').port) as client:
        assert client.list_offset('gone', -2)[2] == 1


def test_a_single_replica_refuses_a_bad_header_at_once_and_delete_records_gets_past_it(brokers):
    log = fill(brokers, 'alone', [11])
    with open(segments(brokers[11], 'alone')[0], 'r+b') as f:
        overwrite(f, bytes(4), 8)
    assert fetch(brokers[11], 'alone', 0) == (CORRUPT_MESSAGE, b'')
    kraft.wait_for('name of the file', lambda: logged(brokers[11], '00000000000000000000.log', 'alone'))
    with wire.Client(brokers[11].port) as client:
        assert client.delete_records('alone', 1) == (1, wire.NONE)
    assert fetch(brokers[11], 'alone', 1) == (wire.NONE, log[list(batches(log))[1][0]:])


@pytest.mark.slow
def test_a_follower_never_copies_a_flipped_bit(brokers):
    """Each field, in the middle of a response and in its last batch, which no successor contradicts."""
    topics = {f'copy-{byte}-{offset}': (offset, byte) for byte in FIELDS.values() for offset in (5, BATCHES - 1)}
    for topic in topics:
        brokers.create_topic(topic, [ALL], {'min.insync.replicas': 2})
    brokers[13].stop()
    logs = {}
    for topic, (offset, byte) in topics.items():
        for _ in range(BATCHES):
            brokers.produce(topic, wire.batch([b'r' * 100]))
        logs[topic] = brokers.wait_equal(topic, [11, 12])
        flip(brokers[11], topic, offset, byte)
    brokers[13].start()
    for topic, log in logs.items():
        brokers.wait_isr(topic, ALL)
        assert is_stored(brokers, topic, log, [13]), topic
        kraft.wait_for(f'repair of {topic}', lambda topic=topic, log=log: is_stored(brokers, topic, log))


def test_a_coordinator_repairs_the_log_that_it_cannot_load(brokers):
    topic = '__consumer_offsets'
    fill(brokers, 'read')
    with group_wire.Member(group_wire.coordinator(brokers.nodes, 'g').port, 'g') as member:
        for offset in range(1, 6):
            assert member.commit('read', offset) == wire.NONE
    brokers.wait_equal(topic, ALL)
    leader = brokers.wait_leader(topic)
    others = [n for n in brokers.nodes if n is not leader]
    flip(others[0], topic, 1, 70)
    flip(others[1], topic, 4, FIELDS['base offset'])
    leader.stop()
    try:
        def served():
            with group_wire.Member(group_wire.coordinator(others, 'g').port, 'g') as member:
                return member.committed('read') == (wire.NONE, 5)
        kraft.wait_for('committed offset', served, 30, 0.1)
        kraft.wait_for('repair', lambda: any(logged(n, 'repaired a damaged range', topic) for n in others))
    finally:
        leader.start()


def test_a_coordinator_without_a_good_copy_loads_what_follows_a_trim(cluster):
    topic = '__consumer_offsets'
    node = cluster.single(extra={**consumers.SETTINGS, 'offsets.topic.num.partitions': 1, 'offsets.topic.replication.factor': 1})

    def trim(before):
        return kraft.admin(node.address, 'topics', 'trim', '--topic', topic, '--partition', '0', '--before', str(before), check=False).returncode
    with wire.Client(node.port) as client:
        client.create_topics(['read'])
    with group_wire.Member(group_wire.coordinator([node], 'g').port, 'g') as member:
        for offset in range(1, 6):
            assert member.commit('read', offset) == wire.NONE
    assert trim(2) != 0
    node.stop()
    flip(node, topic, 1, 70)
    node.start()
    kraft.wait_for('failed repair', lambda: any('next_offset=2 ' in line for line in logged(node, 'cannot repair the log', topic)))
    assert trim(3) != 0
    assert trim(2) == 0
    with group_wire.Member(group_wire.coordinator([node], 'g').port, 'g') as member:
        assert member.committed('read') == (wire.NONE, 5)


def test_a_coordinator_notices_a_raised_offset_between_two_reads(cluster):
    topic, read_bytes, partitions, commits = '__consumer_offsets', 256 << 10, 40, 200
    node = cluster.single(extra={**consumers.SETTINGS, 'offsets.topic.num.partitions': 1, 'offsets.topic.replication.factor': 1,
                                 'kraft.log.scrub.bytes.per.second': 0})
    with wire.Client(node.port) as client:
        client.create_topics(['read'], partitions=partitions)
    with group_wire.Member(group_wire.coordinator([node], 'g').port, 'g') as member:
        for offset in range(1, commits + 1):
            assert member.commit('read', offset, partitions) == wire.NONE
    node.stop()
    stored = list(batches(replicated.log_bytes(node.data, topic)))
    assert stored[-10][0] > read_bytes
    flip(node, topic, max(base for at, base in stored if at <= read_bytes), FIELDS['base offset'])
    node.start()

    def refused():
        with group_wire.Member(node.port, 'g') as member:
            error, offset = member.committed('read')
        assert error != wire.NONE, f'serves offset {offset} of {commits}'
        return logged(node, 'log is damaged', topic)
    kraft.wait_for('damage', refused, 30, 0.1)


def test_compaction_resumes_after_a_trim_past_a_range_without_a_good_copy(brokers):
    def write(key):
        return brokers.produce('trimmed', wire.batch(records=wire.record(0, b'v' * 30, key)))
    node = brokers[11]
    brokers.create_topic('trimmed', [[11]], {**EXTENT_PER_BATCH, 'cleanup.policy': 'compact', 'internal.segment.bytes': 1024, 'min.cleanable.dirty.ratio': 0})
    for key in (b'before', b'hit', b'behind', b'old'):
        write(key)
    flip(node, 'trimmed', 1)
    read_until('failed repair', node, 'trimmed', 1, lambda: logged(node, 'cannot repair the log', 'trimmed'))
    kraft.admin(node.address, 'topics', 'trim', '--topic', 'trimmed', '--partition', '0', '--before', '2')
    last = [write(b'old') for _ in range(BATCHES)][-1]
    kraft.wait_for('compaction', lambda: not glob.glob(os.path.join(node.data, 'trimmed-0', 'damaged-ranges')))

    def stored():  # a listing during the cleaner's swap can lack a segment
        offsets = [base for _, base in batches(replicated.log_bytes(node.data, 'trimmed'))]
        return offsets[:1] == [2] and 3 not in offsets and offsets[-1] == last
    kraft.wait_for('log from offset 2 without the superseded record', stored)
    assert b'behind' in fetch(node, 'trimmed', 2)[1]


@pytest.mark.parametrize('bytes_are', ['zeroed', 'gone'])
def test_a_compacted_log_that_has_dropped_a_tombstone_gets_its_own_bytes_or_is_copied_whole(brokers, bytes_are):
    topic = f'keyed-{bytes_are}'
    cure, other = ('repaired a damaged range', 'copying the log again')[::1 if bytes_are == 'zeroed' else -1]

    def write(key, value):
        body = b'\0\0\0' + wire.varint(len(key)) + key + (wire.varint(-1) if value is None else wire.varint(len(value)) + value) + b'\0'
        return brokers.produce(topic, wire.batch(records=wire.varint(len(body)) + body))

    def purged():
        write(b'filler', b'v')
        return all(b'deleted' not in replicated.log_bytes(n.data, topic) for n in brokers.nodes)

    def at_rest(node):  # one compacted segment and an empty one, so no pass is left that would change the bytes
        directory = os.path.join(node.data, f'{topic}-0')
        names = sorted(name for name in os.listdir(directory) if '.log' in name)
        with contextlib.suppress(FileNotFoundError):
            return len(names) == 2 and all(name.endswith('.log') for name in names) and os.path.getsize(os.path.join(directory, names[1])) == 0
    brokers.create_topic(topic, [ALL], {'cleanup.policy': 'compact', 'segment.ms': 100, 'delete.retention.ms': 1, 'min.cleanable.dirty.ratio': 0,
                                        'file.delete.delay.ms': 0})
    brokers.wait_isr(topic, ALL)
    write(b'kept', b'v' * 100), write(b'next', b'v'), write(b'deleted', b'v'), write(b'deleted', None)
    kraft.wait_for('removal of the tombstone', purged, 30, 0.2)
    kraft.wait_for('end of the compaction', lambda: all(map(at_rest, brokers.nodes)))
    brokers.wait_equal(topic, ALL)
    good = fetch(brokers[12], topic, 0)[1][:100]
    brokers[11].stop()
    with open(segments(brokers[11], topic)[0], 'r+b') as f:
        if bytes_are == 'zeroed':
            f.write(bytes(100))
        else:
            f.truncate(0)
    brokers[11].start()
    kraft.admin(brokers[12].address, 'partitions', 'verify', topic, '--wait', '30')
    kraft.wait_for('repair', lambda: logged(brokers[11], cure, topic))
    kraft.wait_for('good first batch', lambda: replicated.log_bytes(brokers[11].data, topic).startswith(good))
    brokers.wait_isr(topic, ALL)
    assert not logged(brokers[11], other, topic)
    assert b'deleted' not in replicated.log_bytes(brokers[11].data, topic)


def test_a_leader_hands_over_damage_that_no_follower_has_copied(cluster):
    # The stopped follower must stay in sync, however long the damage takes to reach a busy disk.
    brokers = replicated.start(cluster, 2, extra={'kraft.log.scrub.bytes.per.second': 0, 'kraft.failover.silence.ms': 0})
    log = fill(brokers, 'tail', [11, 12])
    brokers[12].signal(signal.SIGSTOP)
    try:
        for _ in range(3):  # the first ones may answer a fetch that is waiting
            brokers.append('tail', wire.batch([b'r' * 70_000]))  # a smaller one may be served from memory
        flip(brokers[11], 'tail', BATCHES + 2)
    finally:
        brokers[12].signal(signal.SIGCONT)
    kraft.wait_for('equal replicas', lambda: is_stored(brokers, 'tail', replicated.log_bytes(brokers[12].data, 'tail'), [11]), 30, 0.1)
    assert replicated.log_bytes(brokers[11].data, 'tail').startswith(log)
    assert brokers.produce('tail', wire.batch()) >= BATCHES
