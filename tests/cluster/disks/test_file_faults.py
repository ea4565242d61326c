# SPDX-License-Identifier: Apache-2.0
"""Every kind of file in a log directory, with every fault, on a leader and on a follower, after a stop and after a kill.

One run holds many cells: each has partitions of its own, or a log directory of its own. Afterwards every replica must return all
committed records and no aborted one. Whole directories are replaced by copies in the same way.
test_damage.py covers the files without which a node refuses to start.
"""
import contextlib
import fnmatch
import itertools
import os
import shutil
import tempfile
import time
from pathlib import Path

import confluent_kafka
import pytest

import committed
import kraft
import quorum
import replicated
import wire

VICTIM, OTHERS = 11, (12, 13)
MEMORY = '/dev/shm'
SEGMENT_MS = 300000
BLOCK = 4096
SETTINGS = {**replicated.SETTINGS, 'log.cleaner.backoff.ms': 100, 'log.flush.offset.checkpoint.interval.ms': 100,
            'replica.high.watermark.checkpoint.interval.ms': 100, 'broker.session.timeout.ms': 2000, 'transaction.state.log.num.partitions': 1,
            'log.flush.scheduler.interval.ms': 50, 'log.roll.ms': SEGMENT_MS, 'log.index.interval.bytes': 50, 'min.insync.replicas': 2,
            'kraft.log.journal.bytes': 1 << 20}  # the scheduler's interval is also flush.ms, so every log directory has a journal
TOPICS = {'plain': {'retention.ms': 86400000}, 'compacted': {'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': 0}}

FIRST, MIDDLE, LAST = 0, 1, -1
# Files that exist only after some trouble. Their cells put such a leftover there first.
PARTITION_LEFTOVERS = {'damaged-ranges': '1 3 0\n', 'checksums-outdated': '', f'{2:020}.cutoff': 'the rest of a batch',
                       f'{2:020}.committed-1700000000000.cutoff': 'batches', f'{2:020}.log.deleted': 'batches', f'{0:020}.log.cleaned': 'batches'}
DIRECTORY_LEFTOVERS = {'.kraft-doubt': '', '.kraft-lost-logs': '0\n1\n{topic} {partition} 3\n', '.kraft-held': '{topic}-{partition}\n'}
LEFTOVERS = {**PARTITION_LEFTOVERS, **DIRECTORY_LEFTOVERS}
# Name: (pattern, which of the matching files). The middle segment of `plain` was the active one when the stale copy was taken.
PARTITION_FILES = {
    'first segment': ('*.log', FIRST),
    'middle segment': ('*.log', MIDDLE),
    'active segment': ('*.log', LAST),
    'offset index': ('*.index', MIDDLE),
    'time index': ('*.timeindex', FIRST),
    'transaction index': ('*.txnindex', MIDDLE),
    'last transaction index': ('*.txnindex', LAST),
    'older snapshot': ('*.snapshot', -2),
    'last snapshot': ('*.snapshot', LAST),
    **{name: (name, FIRST) for name in ('leader-epoch-checkpoint', 'partition.metadata', 'gap-limit', 'checksums', 'producer-batches',
                                       *PARTITION_LEFTOVERS)},
}
DIRECTORY_FILES = {name: (name, FIRST) for name in (
    'recovery-point-offset-checkpoint', 'replication-offset-checkpoint', 'log-start-offset-checkpoint', 'cleaner-offset-checkpoint',
    '.kafka_cleanshutdown', '.kraft-manifest', '.kraft-reserve', '.kraft-scrub', '.kraft-clock', '.kraft-applied-metadata', '.lock', *DIRECTORY_LEFTOVERS)}
JOURNAL_FILES = {'kraft-journal': ('kraft-journal', FIRST)}
# test_damage.py has the first and test_synced.c the second; the tables have one example of the others or of their effect.
NOT_IN_THE_TABLES = ['meta.properties', '.kraft-synced', '*.cutoff', '*.deleted', '*.cleaned', '*.swap', '*.tmp']


@pytest.fixture
def cluster(monkeypatch, request):
    """In memory where there is room: hundreds of partitions sync thousands of files, and no cell depends on that."""
    if shutil.disk_usage(MEMORY).free > 2 << 30:
        monkeypatch.setattr(tempfile, 'tempdir', MEMORY)
    c = kraft.Cluster()
    yield c
    c.end(getattr(request.node, 'has_failed', False))


def deleted(path, old):
    path.unlink(missing_ok=True)


def cut_short(path, old):
    """Where the file has entries or batches, the rest looks whole."""
    if path.exists():
        data = path.read_bytes()
        last = {'.index': 8, '.timeindex': 12, '.txnindex': 34}.get(path.suffix, 2)
        path.write_bytes(b''.join(list(committed.batches(data))[:-1]) if path.suffix == '.log' else data[:-last])


def flipped(path, old):
    """Hits a producer id in a transaction index, a timestamp in a time index, and the last digit of a text."""
    data = bytearray(path.read_bytes()) if path.exists() else None
    if data:
        at, bit = {'.txnindex': (9, 4), '.timeindex': (-10, 1), '.log': (len(data) // 2, 4)}.get(path.suffix, (-2, 4))
        data[at] ^= bit
        path.write_bytes(data)


def stale(path, old):
    deleted(path, old)
    if old.exists():
        shutil.copy(old, path)


def overwrite_block(path, block):
    """The files are smaller than a block, so nothing of them is left."""
    if path.exists():
        with path.open('r+b') as f:
            f.write(block.ljust(BLOCK, b'\0')[:min(BLOCK, path.stat().st_size)])


def zeroed(path, old):
    overwrite_block(path, b'')


def foreign(path, old):
    """Intact batches of another segment."""
    overwrite_block(path, max(other for other in path.parent.glob('*.log') if other != path).read_bytes())


FAULTS = [deleted, cut_short, flipped, stale]
BLOCK_FAULTS = [zeroed, foreign]  # of segments; the unit tests have garbage, read errors and the other files


def older_copy(directory, old, peer):
    return files_of(old)


def copy_of_a_peer(directory, old, peer):
    """It may have rolled and compacted otherwise."""
    return files_of(peer)


def copy_from_kafka(directory, old, peer):
    return {name: data for name, data in files_of(peer).items() if name not in KRAFTS_OWN}


def segments_alone(directory, old, peer):
    return {name: data for name, data in files_of(directory).items() if name.endswith(('.log', '.metadata'))}


def files_of(directory):
    """A running broker may be compacting them, so they are read until two passes agree."""
    def read():
        with contextlib.suppress(FileNotFoundError):
            return {path.name: path.read_bytes() for path in directory.iterdir()}
    return kraft.wait_for(f'a steady {directory}', lambda: (files := read()) == read() and files)


def written_over(directory, files):
    directory.mkdir(exist_ok=True)
    for name, data in files.items():
        (directory / name).write_bytes(data)


def put_instead(directory, files):
    shutil.rmtree(directory, ignore_errors=True)
    written_over(directory, files)


KRAFTS_OWN = ('gap-limit', 'checksums', 'producer-batches')
COPIES = [older_copy, copy_of_a_peer, copy_from_kafka, segments_alone]


def pick(directory, old_directory, pattern, which):
    matches = sorted(directory.glob(pattern)) or [directory / pattern]
    path = matches[max(min(which, len(matches) - 1), -len(matches))]
    return path, old_directory / path.name


class Load:
    """Writes the same transactions to every partition. Their timestamps decide where the segments end."""

    def __init__(self, brokers, partitions):
        self.brokers, self.partitions = brokers, partitions
        self.start, self.count, self.committed = int(time.time() * 1000), 0, []
        self.missing = {}  # by partition: places in `committed` that a restore has not brought back

    def write(self, producer, segment, key, value):
        for topic, partition in itertools.product(TOPICS, range(self.partitions)):
            producer.produce(topic, value, key, partition, timestamp=self.start + segment * (SEGMENT_MS + 1000))
        assert producer.flush(60) == 0

    def transactions(self, *steps):
        """A step is (commit, segment of the first record, segment of the second one)."""
        producer = confluent_kafka.Producer({'bootstrap.servers': self.brokers.bootstrap, 'transactional.id': 'faults', 'linger.ms': 20,
                                             'retry.backoff.ms': 10, 'log_level': 0})
        producer.init_transactions(60)
        for topic in TOPICS:
            producer.list_topics(topic, 30)
        for commit, *segments in steps:
            self.count += 1
            value = b'%s %d' % (b'committed' if commit else b'aborted', self.count)
            pairs = [(b'own %d' % self.count, value), (b'shared', None if self.count % 4 == 0 else value)]
            producer.begin_transaction()
            for segment, pair in zip(segments, pairs):
                self.write(producer, segment, *pair)
            (producer.commit_transaction if commit else producer.abort_transaction)(60)
            self.committed += pairs if commit else []

    def complaint(self, topic, partition, clients):
        expected = [pair for i, pair in enumerate(self.committed) if i not in self.missing.get(partition, ())]
        for node_id, client in clients.items():
            try:
                found = committed.read(client, topic, partition)
            except committed.Unreadable as e:
                return f'broker {node_id}: {e}'
            assert not any(value and value.startswith(b'aborted') for _, value in found), f'broker {node_id} exposes {topic}-{partition}: {found}'
            if found != expected if topic == 'plain' else dict(found) != dict(expected):
                return f'broker {node_id} returns {found}'
        logs = {replicated.log_bytes(home(node, topic, partition).parent, topic, partition) for node in self.brokers.nodes}
        return 'the segments differ' if topic == 'plain' and len(logs) > 1 else None

    def wait_intact(self, names):
        """Until every replica of every partition is in sync and returns what was committed."""
        left, end = dict.fromkeys(itertools.product(TOPICS, range(self.partitions))), time.monotonic() + 60
        clients = {node.id: wire.Client(node.port) for node in self.brokers.nodes}
        while left and time.monotonic() < end:
            states = {topic: replicated.partitions(self.brokers[VICTIM], topic) for topic in TOPICS}
            left = {(t, p): why for t, p in left if (why := self.complaint(t, p, clients) or (len(states[t][p].isr) < 3 and states[t][p]))}
            time.sleep(0.1 if left else 0)
        for client in clients.values():
            client.close()
        assert not left, '\n'.join(f'{t}-{p}, {names.get((t, p))}: {why}' for (t, p), why in left.items())


def home(node, topic, partition):
    return next(Path(node.data).glob(f'*/{topic}-{partition}'), Path(node.data, 'none', 'none'))


def start_cluster(cluster, directories):
    voters, nodes = quorum.build(cluster, 1, 0, extra=SETTINGS)
    for node_id in (VICTIM, *OTHERS):
        node = cluster.add(node_id, roles='broker', bootstrap=voters[0].bootstrap, extra=dict(SETTINGS))
        node.extra['log.dirs'] = ','.join(f'{node.data}/{i}' for i in range(directories if node_id == VICTIM else 1))
        node.extra['metadata.log.dir'] = f'{node.data}-metadata'
        node.format(cluster.cluster_id, '--no-initial-controllers')
        nodes.append(node)
    start(*voters, *nodes)
    return replicated.Brokers(nodes, voters)


def start(*nodes):
    for node in nodes:
        node.start(wait=False)
    for node in nodes:
        node.wait_answer(60)


def wait_checkpointed(victim, partitions):
    """Until the closed segments are compacted and recovery would skip them."""
    def done(topic, partition, name):
        directory = home(victim, topic, partition)
        base = int(max(directory.glob('*.log')).stem)
        checkpoint = directory.parent / name
        lines = [line.split() for line in checkpoint.read_text().splitlines()] if checkpoint.exists() else []
        return any(line[:2] == [topic, str(partition)] and int(line[2]) >= base for line in lines)
    for partition in range(partitions):
        kraft.wait_for('checkpoint', lambda p=partition: done('plain', p, 'recovery-point-offset-checkpoint')
                       and done('plain', p, 'replication-offset-checkpoint') and done('compacted', p, 'cleaner-offset-checkpoint'), 60, 0.05)
    # After a crash in the middle of a compaction, a short segment cannot be told from a compacted one.
    kraft.wait_for('removal of the replaced segments', lambda: not any(Path(victim.data).glob('*/compacted-*/*.deleted')), 60, 0.05)


def assert_tables_are_complete(victim):
    known = [pattern for pattern, _ in (*PARTITION_FILES.values(), *DIRECTORY_FILES.values(), *JOURNAL_FILES.values())] + NOT_IN_THE_TABLES
    names = {path.name for path in Path(victim.data).rglob('*') if path.is_file()}
    assert not [name for name in names if not any(fnmatch.fnmatch(name, pattern) for pattern in known)]


def apply_faults(victim, files, cells):
    """Returns the name of each partition's cell."""
    names = {}
    for index, (kind, fault) in enumerate(cells):
        homes = {(t, p): home(victim, t, p) for t in TOPICS for p in ([index] if files is PARTITION_FILES else range(len(cells)))}
        if files is PARTITION_FILES:
            directories = homes.values()
        else:
            directories = [Path(victim.data, str(index))]
            homes = {key: path for key, path in homes.items() if path.parent == directories[0]}
            assert homes, 'a log directory without partitions'
        for directory in directories:
            paths = pick(directory, Path(victim.data + '-old', directory.relative_to(victim.data)), *files[kind])
            for path in paths if kind in LEFTOVERS else ():
                topic, partition = min(homes)
                path.write_text(LEFTOVERS[kind].format(topic=topic, partition=partition))
            fault(*paths)
        names.update(dict.fromkeys(homes, f'{kind} {fault.__name__}'))
    return names


def loaded_cluster(cluster, partitions, directories=1, role='leader'):
    """The victim's files as they were after the first two transactions are beside its data, in `-old`."""
    brokers = start_cluster(cluster, directories)
    victim = brokers[VICTIM]
    for topic, configs in TOPICS.items():
        brokers.create_topic(topic, [[VICTIM, *OTHERS]] * partitions, configs)
    load = Load(brokers, partitions)
    load.transactions((True, 0, 0), (False, 0, 1))
    victim.stop()
    shutil.copytree(victim.data, victim.data + '-old')
    start(victim)
    load.wait_intact({})
    if role == 'leader':
        kraft.admin(victim.address, 'topics', 'elect')
        kraft.wait_for('leadership', lambda: all(p.leader == VICTIM for topic in TOPICS for p in replicated.partitions(victim, topic)))
    load.transactions((False, 1, 1), (True, 1, 2), (False, 2, 3), (True, 3, 3))
    load.wait_intact({})
    wait_checkpointed(victim, partitions)
    return brokers, load


def take_down(brokers, role, end):
    """The leader goes last, and so it leads again."""
    down = [brokers[i] for i in ((*OTHERS, VICTIM) if role == 'leader' else (VICTIM,))]
    for node in down:
        getattr(node, end)()
    return down


def assert_all_is_served(load, down, names):
    victim = down[-1]
    start(victim)
    start(*down[:-1])
    kraft.admin(victim.address, 'partitions', 'verify', '--wait', '0', check=False)  # finds what no read would
    load.wait_intact(names)
    load.transactions((False, 3, 3), (True, 3, 4))
    load.wait_intact(names)
    kraft.admin(victim.address, 'partitions', 'verify')


def sources(brokers, topic, partition):
    """What a function in COPIES takes."""
    victim = brokers[VICTIM]
    directory = home(victim, topic, partition)
    return directory, Path(victim.data + '-old', directory.relative_to(victim.data)), home(brokers[OTHERS[0]], topic, partition)


ROLES_AND_ENDS = pytest.mark.parametrize('role, end', [
    pytest.param('leader', 'stop', marks=pytest.mark.slow), pytest.param('leader', 'kill', marks=pytest.mark.extended),
    pytest.param('follower', 'stop', marks=pytest.mark.extended), pytest.param('follower', 'kill', marks=pytest.mark.slow)])


@ROLES_AND_ENDS
@pytest.mark.parametrize('files', [PARTITION_FILES, DIRECTORY_FILES], ids=['partition', 'directory'])
def test_no_fault_in_one_file_loses_a_committed_record_or_exposes_an_aborted_one(cluster, files, role, end):
    cells = [(kind, fault) for kind in files for fault in FAULTS if not (kind in LEFTOVERS and fault is deleted)]
    cells += [(kind, fault) for kind in files if kind.endswith('segment') for fault in BLOCK_FAULTS]
    brokers, load = loaded_cluster(cluster, len(cells), 1 if files is PARTITION_FILES else len(cells), role)
    down = take_down(brokers, role, end)
    assert_tables_are_complete(brokers[VICTIM])
    assert_all_is_served(load, down, apply_faults(brokers[VICTIM], files, cells))


def first_block_of_the_ring(path, old):
    with path.open('r+b') as f:
        f.seek(BLOCK)
        f.write(bytes(BLOCK))


def sizes_of_active_segments(node):
    return {path: path.stat().st_size for topic in TOPICS for directory in Path(node.data).glob(f'*/{topic}-*') for path in [max(directory.glob('*.log'))]}


@pytest.mark.parametrize('role', [pytest.param('leader', marks=pytest.mark.slow), pytest.param('follower', marks=pytest.mark.extended)])
def test_no_fault_in_the_files_of_a_journal_loses_a_committed_record_or_exposes_an_aborted_one(cluster, monkeypatch, role):
    """The victim loses its power, and with it the two transactions that only its journals have."""
    monkeypatch.setitem(SETTINGS, 'log.flush.interval.messages', 1)
    cells = [(kind, fault) for kind in JOURNAL_FILES for fault in (*FAULTS, zeroed)] + [('kraft-journal', first_block_of_the_ring)]
    brokers, load = loaded_cluster(cluster, len(cells), len(cells), role)
    victim = brokers[VICTIM]
    sizes = sizes_of_active_segments(victim)
    load.transactions((False, 3, 3), (True, 3, 3))
    load.wait_intact({})
    down = take_down(brokers, role, 'kill')
    victim.reboot()
    for path, size in sizes.items():
        os.truncate(path, size)
    assert_tables_are_complete(victim)
    assert len(list(Path(victim.data).glob('*/kraft-journal'))) == len(cells)
    assert_all_is_served(load, down, apply_faults(victim, JOURNAL_FILES, cells))


@ROLES_AND_ENDS
def test_no_copy_in_place_of_one_replica_loses_a_committed_record_or_exposes_an_aborted_one(cluster, role, end):
    cells = list(itertools.product(COPIES, (put_instead, written_over)))
    brokers, load = loaded_cluster(cluster, len(cells), role=role)
    down, names = take_down(brokers, role, end), {}
    for topic, (partition, (copy, put)) in itertools.product(TOPICS, enumerate(cells)):
        put(home(brokers[VICTIM], topic, partition), copy(*sources(brokers, topic, partition)))
        names[topic, partition] = f'{copy.__name__} {put.__name__}'
    assert_all_is_served(load, down, names)


@pytest.mark.parametrize('target, end', [
    pytest.param('same', 'stop', marks=pytest.mark.extended), pytest.param('same', 'kill', marks=pytest.mark.slow),
    pytest.param('new', 'stop', marks=pytest.mark.slow), pytest.param('new', 'kill', marks=pytest.mark.extended)])
def test_what_a_copy_in_place_of_all_replicas_holds_is_served(cluster, monkeypatch, target, end):
    """The topic has been trimmed since the copies were taken, or deleted and created again."""
    if end == 'kill':  # a replica's own recent copy looks like a log that a crash has shortened, and a journal would mend it
        monkeypatch.setitem(SETTINGS, 'log.flush.interval.ms', 2**63 - 1)
    brokers, load = loaded_cluster(cluster, len(COPIES))
    address, partitions = brokers[VICTIM].address, range(len(COPIES))
    copies = {(t, p): COPIES[p](*sources(brokers, t, p)) for t in TOPICS for p in partitions}
    for topic, configs in TOPICS.items():
        if target == 'new':
            kraft.admin(address, 'topics', 'delete', topic)
            kraft.wait_for('the removal', lambda t=topic: not any(home(n, t, p).exists() for n in brokers.nodes for p in partitions))
            brokers.create_topic(topic, [[VICTIM, *OTHERS]] * len(COPIES), configs)
    load.transactions((True, 3, 3))
    if target == 'same':
        kraft.admin(address, 'topics', 'trim', 'plain', '--all-partitions', '--before', '-1')
    down = take_down(brokers, 'leader', end)
    for node, ((topic, partition), files) in itertools.product(brokers.nodes, copies.items()):
        directory = home(node, topic, partition)
        put_instead(directory, {**files, 'partition.metadata': (directory / 'partition.metadata').read_bytes()})
    load.committed = load.committed[:-2]
    load.missing = {COPIES.index(older_copy): range(2, len(load.committed))}
    names = {(t, p): COPIES[p].__name__ for t, p in copies}
    assert_all_is_served(load, down, names)
    start(*take_down(brokers, 'leader', 'kill'))
    load.wait_intact(names)
