# SPDX-License-Identifier: Apache-2.0
"""The journal of synced writes: power cuts of a real file system, its files, going back to other software, and a slow disk."""
import json
import os
import re
import select
import shutil
import signal
import subprocess
from pathlib import Path

import committed
import confluent_kafka
import hosts
import kraft
import monitoring
import moving
import pytest
import quorum
import replicated
import txn_wire
import wire
from test_hung_node import hung, library  # noqa: F401
from test_losses import health, losses, possible_losses, wait_for_promises

JOURNAL = 'kraft-journal'
JOURNAL_BYTES = 1 << 20
SMALL = {'kraft.log.journal.bytes': JOURNAL_BYTES}
SYNCING = {**replicated.SETTINGS, **SMALL, 'log.flush.interval.messages': 1, 'offsets.topic.num.partitions': 1,
           'transaction.state.log.num.partitions': 1, 'broker.session.timeout.ms': 2000}
PARTITIONS = 4


@pytest.fixture
def disk(cluster, tmp_path):
    try:
        made = hosts.Disk(str(tmp_path / 'disk'), 512 << 20)
    except OSError as error:
        pytest.skip(f'cannot mount a file system here: {error}')
    try:
        if made.device is None:
            pytest.skip('cannot mount ext4 on a loop device here')
        try:
            made.cut_power()
        except OSError as error:
            pytest.skip(f'cannot shut a file system down here: {error}')
        made.mount_again()
        yield made
    finally:
        for node in cluster.nodes:
            node.kill()
            node.reboot()
        made.remove()


def cut_power(disk, *nodes):
    for node in nodes:
        node.signal(signal.SIGSTOP)
    disk.cut_power()
    for node in nodes:
        node.kill()
    disk.mount_again()
    for node in nodes:
        node.reboot()


def values(brokers, topic, partition=0):
    def read():
        try:
            with wire.Client(brokers.wait_leader(topic, partition).port) as client:
                if client.list_offset(topic, -1, partition)[0]:  # a new leader's high watermark has yet to reach its log's end
                    return None
                return [[value for _, value in committed.read(client, topic, partition)]]
        except committed.Unreadable:
            return None
    return kraft.wait_for(f'the records of {topic}-{partition}', read, 30, 0.05)[0]


def group_of(brokers):
    return confluent_kafka.Consumer({'bootstrap.servers': brokers.bootstrap, 'group.id': 'g', 'enable.auto.commit': False,
                                     'retry.backoff.ms': 10, 'log_level': 0})


def transact(brokers, numbers):
    """Commits the even ones and aborts the others. Each also moves the group's offset in partition 0 to its number."""
    producer = confluent_kafka.Producer({'bootstrap.servers': brokers.bootstrap, 'transactional.id': 'x', 'retry.backoff.ms': 10, 'log_level': 0})
    producer.init_transactions(60)
    producer.list_topics('t', 30)
    consumer = group_of(brokers)
    for number in numbers:
        producer.begin_transaction()
        for partition in range(PARTITIONS):
            producer.produce('t', b'%d' % number, partition=partition)
        producer.send_offsets_to_transaction([confluent_kafka.TopicPartition('t', 0, number)], consumer.consumer_group_metadata(), 60)
        assert producer.flush(60) == 0
        (producer.abort_transaction if number % 2 else producer.commit_transaction)(60)
    consumer.commit(offsets=[confluent_kafka.TopicPartition('t', 1, numbers[-1])], asynchronous=False)
    consumer.close()


@pytest.mark.slow
@pytest.mark.parametrize('count', [1, 3])
def test_a_power_cut_of_all_nodes_loses_no_record_offset_or_transaction(cluster, disk, count):
    copies = {'offsets.topic.replication.factor': count, 'transaction.state.log.replication.factor': count, 'transaction.state.log.min.isr': 1}
    root, cluster.root = cluster.root, disk.path
    _, nodes = quorum.build(cluster, count, count, True, {**SYNCING, **copies})
    cluster.root = root
    for node in nodes:
        node.log_path = os.path.join(root, f'node-{node.id}.log')
    subprocess.run(['sync', '-f', disk.path], check=True)  # the nodes' configs
    kraft.start_all(nodes)
    brokers = replicated.Brokers(nodes)
    brokers.create_topic('t', [[node.id for node in nodes]] * PARTITIONS)
    for first, last in (0, 4), (5, 8):
        wait_for_journal(nodes[0])
        transact(brokers, range(first, last + 1))
        written = replicated.log_bytes(nodes[0].data, 't')
        cut_power(disk, *nodes)
        assert not replicated.log_bytes(nodes[0].data, 't').startswith(written), 'the power cut took nothing from the segments'
        kraft.start_all(nodes)
        for partition in range(PARTITIONS):
            assert values(brokers, 't', partition) == [b'%d' % number for number in range(0, last + 1, 2)]
        consumer = group_of(brokers)
        assert [p.offset for p in consumer.committed([confluent_kafka.TopicPartition('t', i) for i in (0, 1)], 60)] == [last, last]
        consumer.close()


@pytest.mark.slow
@pytest.mark.parametrize('synced_first', [True, False])
def test_the_state_of_transactions_is_synced_for_a_single_synced_topic(cluster, disk, synced_first):
    node = cluster.add(1, extra={**SMALL, **kraft.UNSYNCED, 'transaction.state.log.num.partitions': 1, 'transaction.state.log.replication.factor': 1,
                                 'transaction.state.log.min.isr': 1})
    node.data = f'{disk.path}/data'
    node.format(cluster.cluster_id, '--standalone')
    brokers = replicated.Brokers([node.start()])
    brokers.create_topic('t', [[1]], {'flush.messages': 1} if synced_first else {})

    def write(value):
        producer = txn_wire.Producer([node], 'x')
        assert producer.send('t', value) == wire.NONE
        return producer

    assert write('first').end() == wire.NONE
    kraft.admin(node.address, 'configs', 'alter', '--topic', 't', '--set', 'flush.messages=1')
    subprocess.run(['sync', '-f', disk.path], check=True)
    write('unfinished')
    cut_power(disk, node)
    node.start()
    assert write('second').end() == wire.NONE
    kraft.wait_for('the marker', lambda: len(values(brokers, 't')) > 1)
    assert values(brokers, 't') == [b'first', b'second']


def wait_for_journal(node):
    """Writes bypass a journal until the sync checkpoint names it by its salt."""
    def is_named():
        journal = Path(node.data, JOURNAL)
        if not journal.exists():
            return False
        with journal.open('rb') as f:
            header = f.read(16)
        return header.startswith(b'KRAFTJ') and header[8:] in Path(node.data, '.kraft-synced').read_bytes()
    kraft.wait_for('the journal', is_named)
    with Path(node.data, '.kraft-synced').open('rb') as notes:
        os.fsync(notes.fileno())


def single(cluster, data=None, **options):
    """Its topic t is synced, and has the records 0, 1 and 2."""
    node = cluster.add(1, extra={**SMALL, 'log.retention.ms': -1}, **options)
    node.data = data or node.data
    node.format(cluster.cluster_id, '--standalone')
    brokers = replicated.Brokers([node.start()])
    brokers.create_topic('t', [[1]], {'flush.messages': 1})
    wait_for_journal(node)
    for value in b'0', b'1', b'2':
        brokers.produce('t', wire.batch([value]))
    return node, brokers


def files(node):
    return {name for name in os.listdir(node.data) if 'journal' in name}


def test_the_journal_exists_only_while_it_is_used_and_keeps_its_size(cluster):
    node = monitoring.single(cluster, {'kraft.log.journal.bytes': 65536})
    brokers = replicated.Brokers([node])
    brokers.create_topic('unsynced', [[1]], kraft.UNSYNCED_TOPIC)
    brokers.produce('unsynced', wire.batch())
    assert files(node) == set()
    brokers.create_topic('t', [[1]])
    wait_for_journal(node)
    with wire.Client(node.port) as client:
        for offset in range(brokers.produce('t', wire.batch()) + 1, 100):
            assert client.produce('t', wire.batch([bytes(2000)])) == (wire.NONE, offset)
    assert Path(node.data, JOURNAL).stat().st_size == 65536
    (used,), (size,) = (monitoring.Metrics(node).values(f'kraft_log_dir_journal_{name}_bytes') for name in ('used', 'size'))
    assert 0 < used < size == 65536 - 4096
    node.kill()
    assert files(node) == {JOURNAL}
    node.start()
    assert brokers.produce('t', wire.batch()) == 100
    node.stop()
    assert files(node) == set()


def test_log_dirs_and_the_console_show_the_size_of_the_journal(cluster):
    node = monitoring.single(cluster, SMALL)
    brokers = replicated.Brokers([node])
    brokers.create_topic('t', [[1]], {'flush.messages': 1})
    brokers.produce('t', wire.batch())
    size = kraft.wait_for('a journal', lambda: monitoring.Metrics(node).values('kraft_log_dir_journal_size_bytes')[0])
    assert size == Path(node.data, JOURNAL).stat().st_size - 4096
    (listed,) = json.loads(kraft.admin(node.address, 'log-dirs', '--output', 'json').stdout)
    assert listed['journal_bytes'] == size
    head, row = (re.split(' {2,}', line) for line in kraft.admin(node.address, 'log-dirs').stdout.splitlines())
    assert row[head.index('JOURNAL')] == '1.0 MB'
    kraft.wait_for('the size in the console', lambda: [disk['journal'] for disk in monitoring.rows(node, 'disks')] == [size])


def test_flush_ms_is_served_by_the_journal(cluster, disk):
    node, brokers = single(cluster, f'{disk.path}/data')
    brokers.create_topic('timed', [[1]], {'flush.ms': 10})
    brokers.produce('timed', wire.batch([b'in the journal']))
    kraft.wait_for('the commit', lambda: b'in the journal' in Path(node.data, JOURNAL).read_bytes(), step=0.05)
    brokers.produce('t', wire.batch())  # its commit follows that one
    cut_power(disk, node)
    node.start()
    assert values(brokers, 'timed') == [b'in the journal']


def run_other(cluster, disk, end):
    """Apache Kafka runs the broker after `end` and appends one record. Returns the records that it had."""
    settings = {**replicated.SETTINGS, 'broker.session.timeout.ms': 2000}
    controller = cluster.add(9, roles='controller', extra=settings)
    controller.format(cluster.cluster_id, '--standalone')
    node = cluster.add(1, roles='broker', bootstrap=controller.start().bootstrap, extra=settings)
    node.data = f'{disk.path}/data'
    node.format(cluster.cluster_id, '--no-initial-controllers')
    brokers = replicated.Brokers([node.start()])
    brokers.create_topic('t', [[1]], {'flush.messages': 1})
    wait_for_journal(node)
    brokers.produce('t', wire.batch([b'0']))
    subprocess.run(['sync', '-f', disk.path], check=True)  # Kafka does not start with an empty partition.metadata
    for value in b'1', b'2':
        brokers.produce('t', wire.batch([value]))
    assert JOURNAL in files(node)
    end(node)
    node.program, node.extra_arguments = 'java', moving.Release('4.4.0').arguments('kafka.Kafka')
    node.start(wait=False).wait_answer(120)
    had = values(brokers, 't')
    brokers.produce('t', wire.batch([b'other']))
    node.process.terminate()
    node.process.wait(120)
    node.program, node.extra_arguments = kraft.tool('kraft-server'), []
    node.start()
    assert values(brokers, 't') == [*had, b'other']
    return node, had


@pytest.mark.extended
def test_other_software_takes_the_directory_after_a_clean_stop(cluster, disk):
    _, had = run_other(cluster, disk, kraft.Node.stop)
    assert had == [b'0', b'1', b'2']


@pytest.mark.extended
def test_records_that_other_software_has_displaced_are_set_aside_and_offered(cluster, disk):
    node, had = run_other(cluster, disk, lambda node: cut_power(disk, node))
    assert had == [b'0']
    assert ('t-0', 'log_lost', 1, 1, 3) in losses(node)
    assert 'had records that do not continue their logs' in health(node).stdout
    assert '.cutoff' in kraft.admin(node.address, 'losses').stdout
    kept, = Path(node.data, 't-0').glob('*.cutoff')
    assert [value for batch in committed.batches(kept.read_bytes()) for _, _, value in committed.records(batch)] == [b'1', b'2']


@pytest.mark.parametrize('name', [JOURNAL, '.kraft-journal'])
def test_a_directory_that_is_wiped_and_formatted_again_keeps_nothing_of_its_journal(cluster, name):
    node, _ = single(cluster)
    node.kill()
    Path(node.data, JOURNAL).rename(Path(node.data, name))
    subprocess.run('rm -r -- *', shell=True, cwd=node.data, check=True)
    node.format(cluster.cluster_id, '--standalone')
    assert ('journal' in health(node.start()).stdout, list(Path(node.data).glob('t-*'))) == (False, [])


def test_a_slow_sync_delays_no_unsynced_topic(cluster, library):  # noqa: F811
    node, brokers = single(cluster, env={'LD_PRELOAD': library, 'HANG_LINK': f'{cluster.root}/hang'})
    brokers.create_topic('unsynced', [[1]], kraft.UNSYNCED_TOPIC)
    brokers.produce('unsynced', wire.batch())
    size = len(replicated.log_bytes(node.data, 't'))
    with wire.Client(node.port) as waiting, wire.Client(node.port) as client:
        with hung(node, Path(node.data, JOURNAL)):
            waiting.send_produce('t', wire.batch())
            kraft.wait_for('the append', lambda: len(replicated.log_bytes(node.data, 't')) > size)
            assert [client.produce('unsynced', wire.batch()) for _ in range(20)] == [(wire.NONE, offset) for offset in range(1, 21)]
            assert len(values(brokers, 'unsynced')) == 21
            assert not select.select([waiting.socket], [], [], 0)[0]
        assert waiting.produced() == (wire.NONE, 3)


def flip_the_first_record(path):
    with path.open('r+b') as f:
        (byte,) = os.pread(f.fileno(), 1, 4096 + 50)
        os.pwrite(f.fileno(), bytes([byte ^ 0xff]), 4096 + 50)


@pytest.mark.parametrize('fault', [None, flip_the_first_record, Path.unlink])
def test_a_power_cut_lists_a_loss_only_if_the_journal_is_damaged(cluster, disk, fault):
    node, brokers = single(cluster, f'{disk.path}/data')
    wait_for_promises(node)
    with Path(node.data, '.kraft-synced').open('rb') as notes:
        os.fsync(notes.fileno())
    cut_power(disk, node)
    if fault:
        fault(Path(node.data, JOURNAL))
    node.start()
    assert brokers.produce('t', wire.batch()) == (0 if fault else 3)
    has_evidence = fault is flip_the_first_record  # the records behind it are set aside
    assert ([row[0] for row in losses(node)], possible_losses(node)) == (['t-0'] * has_evidence, int(bool(fault)))
    report = health(node)
    assert (report.returncode, 'journal of broker 1 was damaged' in report.stdout) == (has_evidence, bool(fault))


def test_a_power_cut_right_after_a_topics_creation_warns_of_nothing(cluster, disk):
    node, brokers = single(cluster, f'{disk.path}/data')
    for number in range(3):
        brokers.create_topic(f'new-{number}', [[1]] * PARTITIONS, {'flush.messages': 1})
        brokers.produce(f'new-{number}', wire.batch([b'first']))
        cut_power(disk, node)
        node.start()
        assert (values(brokers, f'new-{number}'), possible_losses(node)) == ([b'first'], 0)
    assert 'may have lost records' not in Path(node.log_path).read_text()


def test_a_torn_end_that_the_journal_restores_is_not_called_corrupt(cluster, disk):
    node, brokers = single(cluster, f'{disk.path}/data')
    segment = Path(node.data, 't-0', f'{0:020}.log')
    written = segment.read_bytes()
    cut_power(disk, node)
    segment.parent.mkdir(exist_ok=True)
    segment.write_bytes(written[:100].ljust(len(written), b'\0'))
    node.start()
    assert (values(brokers, 't'), list(segment.parent.glob('*.cutoff*'))) == ([b'0', b'1', b'2'], [])
    assert 'WARN  log:' not in Path(node.log_path).read_text()


def test_a_second_power_cut_without_a_write_in_between_lists_no_loss(cluster, disk):
    node, brokers = single(cluster, f'{disk.path}/data')
    for _ in range(2):
        wait_for_promises(node)
        with Path(node.data, '.kraft-synced').open('rb') as notes:
            os.fsync(notes.fileno())
        cut_power(disk, node)
        node.start()
    assert (values(brokers, 't'), losses(node), possible_losses(node)) == ([b'0', b'1', b'2'], [], 0)


def test_a_snapshot_that_is_put_back_after_a_clean_stop_has_a_possible_loss(cluster, tmp_path):
    controllers, (node,) = quorum.build(cluster, 1, 1, False, SYNCING)
    kraft.start_all([*controllers, node])
    brokers = replicated.Brokers([node])
    brokers.create_topic('t', [[node.id]])
    brokers.produce('t', wire.batch())
    wait_for_promises(node)
    snapshot = shutil.copytree(node.data, tmp_path / 'snapshot')
    brokers.produce('t', wire.batch())
    node.stop()
    shutil.rmtree(node.data)
    shutil.move(snapshot, node.data)
    node.start()
    assert possible_losses(node) == 1


def test_a_journal_that_is_replaced_under_the_broker_is_made_anew(cluster, disk):
    node, brokers = single(cluster, f'{disk.path}/data')
    journal = Path(node.data, JOURNAL)
    Path(shutil.copy(journal, f'{disk.path}/copy')).rename(journal)
    kraft.wait_for('the warning', lambda: 'deleted or replaced' in node.log_tail(50))
    brokers.produce('t', wire.batch([b'3']))
    cut_power(disk, node)
    node.start()
    assert values(brokers, 't') == [b'0', b'1', b'2', b'3']


def test_a_journal_that_is_deleted_under_the_broker_is_made_anew(cluster, disk):
    node, brokers = single(cluster, f'{disk.path}/data')
    Path(node.data, JOURNAL).unlink()
    kraft.wait_for('the new file', Path(node.data, JOURNAL).exists)
    brokers.produce('t', wire.batch([b'3']))
    cut_power(disk, node)
    node.start()
    assert values(brokers, 't') == [b'0', b'1', b'2', b'3']


@pytest.mark.parametrize('settings', [kraft.UNSYNCED, {}], ids=['unsynced', 'synced'])
def test_the_mark_of_an_earlier_clean_stop_does_not_keep_a_crashed_log_from_being_recovered(cluster, settings):
    node = cluster.single(extra={**SMALL, 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1, **settings})
    brokers = replicated.Brokers([node])
    brokers.create_topic('t', [[1]] * PARTITIONS)
    transact(brokers, range(1))
    node.stop()
    mark = Path(node.data, '.kafka_cleanshutdown')
    earlier = mark.read_bytes()
    node.start()
    if not settings:
        wait_for_journal(node)
    size = len(replicated.log_bytes(node.data, 't'))
    transact(brokers, range(1, 4))
    assert values(brokers, 't') == [b'0', b'2']
    node.kill()
    mark.write_bytes(earlier)
    if not settings:  # only the journal has the records
        node.reboot()
        os.truncate(Path(node.data, 't-0', f'{0:020}.log'), size)
    node.start()
    assert values(brokers, 't') == [b'0', b'2']
