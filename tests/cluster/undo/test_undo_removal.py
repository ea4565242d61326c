# SPDX-License-Identifier: Apache-2.0
"""Undoing a trim or a lowered retention, and what is kept for that."""
import glob
import contextlib
import json
import re
import time
from pathlib import Path

import guarded
import kraft
import pytest
import quorum
import replicated
import txn_wire
import wire
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource
from steady_load import Load
from test_undo_offsets import SETTINGS, TOPIC, Application, admin, entry_of, history

ALL = [11, 12, 13]
QUICK = SETTINGS | {'log.retention.check.interval.ms': 100, 'kraft.log.retention.clock.wait.ms': 0, 'log.segment.delete.delay.ms': 0,
                    'transaction.state.log.num.partitions': 1, 'log.cleaner.backoff.ms': 50}
EACH_BATCH = {'segment.ms': 1}  # has a segment of its own


def start(cluster, count=1, partitions=1, controllers=1, configs=None, extra=None):
    brokers = replicated.start(cluster, count, controllers, QUICK | (extra or {}))
    brokers.create_topic(TOPIC, [ALL[i % count:count] + ALL[:i % count] for i in range(partitions)], configs)
    return brokers


def client_of(brokers):
    return AdminClient({'bootstrap.servers': ','.join(n.address for n in brokers.running()), 'log_level': 0})


def write(brokers, batches):
    """The value of a record is its offset."""
    end = offset_of(brokers, -1)
    for offset in range(end, end + batches):
        assert brokers.produce(TOPIC, wire.batch([b'%d' % offset], time=1700000000000 + 10 * offset)) == offset


def trim(brokers, offset):
    with wire.Client(brokers.wait_leader(TOPIC).port) as client:
        assert client.delete_records(TOPIC, offset) == (offset, wire.NONE)


def read(brokers, topic, partitions=1, isolation='read_committed'):
    """(partition, offset, time, value) of all records."""
    records, ended = [], set()
    settings = {'bootstrap.servers': brokers.bootstrap, 'group.id': 'reader', 'enable.auto.commit': False, 'enable.partition.eof': True,
                'isolation.level': isolation, 'check.crcs': True, 'fetch.wait.max.ms': 10, 'log_level': 0}
    brokers.wait_topic(topic)
    with contextlib.closing(Consumer(settings)) as consumer:
        consumer.assign([TopicPartition(topic, i, OFFSET_BEGINNING) for i in range(partitions)])

        def has_all():
            for m in consumer.consume(1000, 0.02):
                if not m.error():
                    records.append((m.partition(), m.offset(), m.timestamp()[1], m.value()))
                elif m.error().code() == KafkaError._PARTITION_EOF:
                    ended.add(m.partition())
            return len(ended) == partitions
        kraft.wait_for(f'the end of {topic}', has_all, 30)
    return sorted(records)


def removals(brokers):
    """The history also lists the files that a stopped leader sets aside."""
    return [e for e in history(brokers) if e['type'] == 'records_removed']


def undo(brokers, entry=None):
    """Returns the new topic."""
    return json.loads(admin(brokers, 'undo', entry or entry_of(brokers, TOPIC)['id'], '-o', 'json').stdout)['topic']


def refusal(brokers):
    done = admin(brokers, 'undo', entry_of(brokers, TOPIC)['id'], check=False)
    assert done.returncode == 1, done
    return done.stderr


def offsets_in(brokers, topic):
    records = read(brokers, topic)
    assert all(value == b'%d' % offset for _, offset, _, value in records)
    return [offset for _, offset, _, _ in records]


def kept(node, pattern='removed-*'):
    return sorted(Path(path).name for path in glob.glob(f'*-delete/{pattern}', root_dir=node.data))  # which lets a folder vanish


def offset_of(brokers, timestamp, partition=0):
    with wire.Client(brokers.wait_leader(TOPIC, partition).port) as client:
        return kraft.wait_for('an offset', lambda: (answer := client.list_offset(TOPIC, timestamp, partition))[0] == wire.NONE and answer)[2]


def start_of(brokers, partition=0):
    return offset_of(brokers, -2, partition)


def trim_all(brokers):
    client = client_of(brokers)
    for done in client.delete_records([TopicPartition(TOPIC, i, -1) for i in range(3)]).values():
        done.result(30)


def lower_retention(brokers):
    client = client_of(brokers)
    change = ConfigResource('topic', TOPIC, incremental_configs=[ConfigEntry('retention.ms', '1', incremental_operation=AlterConfigOpType.SET)])
    client.incremental_alter_configs([change])[change].result(30)


def configs_for(mistake):
    """Retention takes the active segment only when all of it is committed, which a synced log under load may never be."""
    return kraft.UNSYNCED_TOPIC if mistake is lower_retention else None


def mistake_is_undone(brokers, mistake, before=lambda: None, between=lambda: None):
    """The group has read a part of the records when the mistake removes more. It reads each record once all the same."""
    app = Application(brokers)
    with Load(brokers, {'enable.idempotence': True}) as load:
        app.work(load, reset='earliest')
        before()
        load.wait_for_more()
        written = [max(o for p, o, _ in list(load.acked) if p == i) for i in range(3)]
        mistake(brokers)
        kraft.wait_for('the removal', lambda: all(start_of(brokers, i) > written[i] for i in range(3)), 30, 0.05)
        between()
        entry, = removals(brokers)
        new = undo(brokers, entry['id'])
        load.wait_for_more()
    assert load.producer.flush(30) == 0 and not load.errors
    assert new == f'{TOPIC}-undone-{entry["id"]}' and entry['by'] == 'User:ANONYMOUS'
    starts = [start_of(brokers, i) for i in range(3)]
    assert [(p, o, value) for p, o, _, value in read(brokers, new, 3)] == sorted(a for a in load.acked if a[1] < starts[a[0]])
    with app.running([TOPIC, new], reset='earliest') as consumer:
        app.catch_up(consumer, load)
    assert len(app.read) == len(set(app.read))
    assert [e['state'] for e in removals(brokers)] == ['undone']
    kraft.wait_for('removal of what was kept', lambda: not any(kept(n, '*') for n in brokers.running()))
    assert json.loads(admin(brokers, 'losses', '-o', 'json').stdout) == []
    return new


@pytest.mark.parametrize('mistake', [trim_all, lower_retention])
def test_the_records_come_back_under_a_producer_and_a_group(cluster, mistake):
    brokers = start(cluster, 3, 3, configs=configs_for(mistake))
    new = mistake_is_undone(brokers, mistake)
    assert re.search(r'retention.ms +-1 +server.properties', admin(brokers, 'configs', 'describe', '--topic', TOPIC).stdout)
    brokers.wait_equal(new, ALL)
    admin(brokers, 'health', '--wait')


@pytest.mark.slow
@pytest.mark.parametrize('mistake', [trim_all, lower_retention])
def test_after_an_absence_a_restart_and_a_change_of_controller(cluster, mistake):
    brokers = start(cluster, 3, 3, controllers=3, configs=configs_for(mistake))

    def between():
        brokers[11].start()
        brokers[12].stop()
        brokers[12].start()
        active = quorum.wait_leader(brokers[11])
        next(n for n in brokers.controllers if n.id == active).kill()
    brokers.wait_equal(mistake_is_undone(brokers, mistake, brokers[11].stop, between), ALL)


def test_a_trim_inside_batches_comes_back_exactly_and_survives_a_crash(cluster):
    brokers = start(cluster)
    producer = Producer({'bootstrap.servers': brokers.bootstrap, 'compression.type': 'zstd', 'linger.ms': 5000})
    for first in 0, 10, 20:
        for n in range(first, first + 10):
            producer.produce(TOPIC, b'%d' % n * 50, timestamp=1700000000000 + n)
        assert producer.flush(30) == 0
    records = read(brokers, TOPIC)
    trim(brokers, 3)
    admin(brokers, 'accept', entry_of(brokers, TOPIC)['id'], '--yes')
    trim(brokers, 12)
    trim(brokers, 25)
    assert [e['what'] for e in history(brokers)] == ['events was trimmed by 22 offsets in 1 partition']
    assert 'Choose a free one' in admin(brokers, 'undo', entry_of(brokers, TOPIC)['id'], '--as', TOPIC, check=False).stderr
    admin(brokers, 'undo', entry_of(brokers, TOPIC)['id'], '--as', 'back')
    brokers[11].kill()
    brokers[11].start()
    assert (read(brokers, 'back'), read(brokers, TOPIC)) == (records[3:25], records[25:])
    assert brokers.produce('back', wire.batch()) == 25


def test_transactions_keep_their_outcomes_after_ordinary_retention_took_their_markers(cluster):
    brokers = start(cluster, configs=EACH_BATCH)
    early, good, bad = (txn_wire.Producer(brokers.nodes, name) for name in ('early', 'good', 'bad'))
    steps = [early.send(TOPIC, 'early'), early.end(commit=False), good.send(TOPIC, 'good'), bad.send(TOPIC, 'bad')]
    assert steps == [wire.NONE] * 4
    kraft.wait_for('the marker', lambda: offset_of(brokers, -1) == 4)
    trim(brokers, 4)
    assert [good.send(TOPIC, 'later'), good.end(), bad.end(commit=False)] == [wire.NONE] * 3
    kraft.wait_for('the markers', lambda: offset_of(brokers, -1) == 7)
    admin(brokers, 'configs', 'alter', '--all-brokers', '--set', 'log.retention.ms=1', '--yes')
    kraft.wait_for('the expiry', lambda: start_of(brokers) == 7)
    new = undo(brokers)
    assert [value for *_, value in read(brokers, new)] == [b'good']
    assert sorted(value for *_, value in read(brokers, new, isolation='read_uncommitted')) == [b'bad', b'early', b'good']


def test_routine_trims_are_one_entry_that_ends_and_leave_the_metadata_alone(cluster):
    brokers = start(cluster, configs=EACH_BATCH)
    metadata = Path(brokers.controllers[0].data)
    write(brokers, 40)
    for offset in range(1, 31):
        trim(brokers, offset)
    assert replicated.log_bytes(metadata, '__cluster_metadata').count(b'range 0') <= 5
    entry, = history(brokers)
    assert 'again and again' in entry['what']
    assert offsets_in(brokers, undo(brokers)) == list(range(30))
    trim(brokers, 31)
    first = kraft.wait_for('a kept segment', lambda: kept(brokers[11]))
    with wire.Client(brokers[11].port) as client:
        assert client.alter_config(4, '', 'kraft.undo.ms', '1000')[0] == wire.NONE

    def has_ended():
        write(brokers, 1)
        trim(brokers, start_of(brokers) + 1)
        return not set(first) & set(kept(brokers[11]))
    kraft.wait_for('the end of the entry', has_ended, 30, 0.1)


def test_ordinary_expiry_compaction_and_a_time_of_zero_keep_nothing(cluster):
    # With the producer's time, a slow write would have expired on arrival, and be kept.
    brokers = start(cluster, configs=EACH_BATCH | {'retention.ms': 1000, 'message.timestamp.type': 'LogAppendTime'})
    brokers.create_topic('compacted', [[11]], {'cleanup.policy': 'compact'})
    write(brokers, 3)
    kraft.wait_for('the expiry', lambda: start_of(brokers) == 3)
    with wire.Client(brokers[11].port) as client:
        for topic, key, value in (TOPIC, 'retention.ms', '-1'), ('compacted', 'retention.ms', '1'), (TOPIC, 'cleanup.policy', 'compact,delete'):
            assert client.alter_config(2, topic, key, value)[0] == wire.NONE
        assert client.delete_records(TOPIC, 9)[1] != wire.NONE and client.delete_records(TOPIC, 3) == (3, wire.NONE)
        assert history(brokers) == []
        assert client.alter_config(2, 'compacted', 'cleanup.policy', 'delete')[0] == wire.NONE
        entry, = history(brokers)
        assert entry['what'] == 'compacted keeps less: cleanup.policy went from compact to delete'
        assert admin(brokers, 'undo', entry['id']).stdout.endswith('former retention. No record had been removed, so there is no new topic.\n')
        assert 'undone earlier' in admin(brokers, 'undo', entry['id']).stdout
        assert 'it had removed no record' in history(brokers)[0]['what']
        assert client.alter_config(2, TOPIC, 'cleanup.policy', 'delete')[0] == client.alter_config(4, '', 'kraft.undo.ms', '0')[0] == wire.NONE
        kraft.wait_for('an empty history', lambda: history(brokers) == [])
        write(brokers, 3)
        trim(brokers, 5)
        assert client.alter_config(2, TOPIC, 'retention.ms', '1')[0] == wire.NONE
    kraft.wait_for('the removal', lambda: start_of(brokers) == 6 and not list(Path(brokers[11].data).glob('*/*.deleted')))
    assert history(brokers) == [] and not kept(brokers[11], '*')


def test_a_time_of_zero_in_a_brokers_file_erases_what_is_kept(cluster):
    brokers = start(cluster, configs=EACH_BATCH)
    write(brokers, 3)
    trim(brokers, 2)
    kraft.wait_for('a kept segment', lambda: kept(brokers[11]))
    brokers[11].stop()
    brokers[11].extra = brokers[11].extra | {'kraft.undo.ms': 0}
    brokers[11].write_config()
    brokers[11].start()
    kraft.wait_for('the erasure', lambda: not kept(brokers[11], '*'))
    assert history(brokers) == []


def test_a_retention_that_has_changed_since_stays_and_later_expiry_is_not_kept(cluster):
    brokers = start(cluster, configs=EACH_BATCH)
    write(brokers, 4)
    admin(brokers, 'topics', 'alter', TOPIC, '--config', 'retention.ms=1', '--yes')
    kraft.wait_for('the removal', lambda: start_of(brokers) == 4)
    admin(brokers, 'topics', 'alter', TOPIC, '--config', 'retention.ms=5000')
    kraft.wait_for('the end of the range', lambda: b'0 0 4' in replicated.log_bytes(brokers.controllers[0].data, '__cluster_metadata'))
    write(brokers, 2)
    kraft.wait_for('the expiry', lambda: start_of(brokers) == 6)
    assert 'has changed since' in admin(brokers, 'undo', entry_of(brokers, TOPIC)['id'], '--as', 'back').stdout
    assert offsets_in(brokers, 'back') == [0, 1, 2, 3]
    assert '5000' in admin(brokers, 'configs', 'describe', '--topic', TOPIC).stdout


def test_a_retention_that_was_lowered_twice_is_undone_newest_first_and_loses_nothing(cluster):
    brokers = start(cluster, configs=EACH_BATCH)
    for end, value in (2, 3000), (4, 30):
        admin(brokers, 'topics', 'alter', TOPIC, '--config', f'retention.ms={value}', '--yes')
        write(brokers, 2)
        kraft.wait_for('the removal', lambda end=end: start_of(brokers) == end)
    newer, older = (entry['id'] for entry in history(brokers))
    refused = admin(brokers, 'undo', older, check=False)
    assert refused.returncode == 1 and f'Entry {newer} has lowered' in refused.stderr
    assert f'by entry {older}: undo that next' in admin(brokers, 'undo', newer, '--as', 'newer').stdout
    write(brokers, 2)
    kraft.wait_for('the removal', lambda: start_of(brokers) == 6)
    assert 'has its former retention' in admin(brokers, 'undo', older, '--as', 'older').stdout
    assert sorted(offsets_in(brokers, 'older') + offsets_in(brokers, 'newer')) == list(range(6))
    assert 'retention.ms' not in admin(brokers, 'topics', 'describe', TOPIC).stdout


def test_compaction_does_not_take_the_trimmed_records_of_the_first_segment(cluster):
    brokers = start(cluster, configs={'cleanup.policy': 'compact,delete', 'min.cleanable.dirty.ratio': 0})
    for number in range(6):
        brokers.produce(TOPIC, wire.batch(records=wire.record(0, b'%d' % number, b'key'), time=int(time.time() * 1000)))
    trim(brokers, 3)
    admin(brokers, 'topics', 'alter', TOPIC, '--config', 'max.compaction.lag.ms=1', '--yes')
    kraft.wait_for('the compaction', lambda: offsets_in(brokers, TOPIC) == [5])
    assert offsets_in(brokers, undo(brokers)) == [0, 1, 2]


def test_the_records_outlast_a_move_to_another_broker_and_the_deletion_of_the_topic(cluster):
    brokers = replicated.start(cluster, 2, extra=QUICK)
    brokers.create_topic(TOPIC, [[11]])
    write(brokers, 6)
    trim(brokers, 2)
    moved = entry_of(brokers, TOPIC)['id']
    admin(brokers, 'partitions', 'move', TOPIC, '0', '--from', '11', '--to', '12')
    kraft.wait_for('the copy', lambda: kept(brokers[11], 'removed-0-*'))
    assert offsets_in(brokers, undo(brokers, moved)) == [0, 1]
    trim(brokers, 5)
    trimmed = entry_of(brokers, TOPIC)['id']
    admin(brokers, 'topics', 'delete', TOPIC, '--yes')
    admin(brokers, 'accept', entry_of(brokers, TOPIC)['id'], '--yes')
    assert offsets_in(brokers, undo(brokers, trimmed)) == [2, 3, 4]


@pytest.mark.parametrize('change', ['move', 'deletion'])
def test_a_broker_keeps_the_records_of_a_replica_that_it_lost_while_it_was_down(cluster, change):
    """The trim leaves them in the active segment, and the new replica begins behind them."""
    brokers = replicated.start(cluster, 2, extra=QUICK)
    brokers.create_topic(TOPIC, [[12]])
    write(brokers, 6)
    trim(brokers, 4)
    trimmed = entry_of(brokers, TOPIC)['id']
    if change == 'move':
        admin(brokers, 'partitions', 'move', TOPIC, '0', '--to', '12,11', '--change-factor')
        brokers.wait_isr(TOPIC, [11, 12])
    brokers[12].stop()
    if change == 'move':
        admin(brokers, 'partitions', 'move', TOPIC, '0', '--to', '11', '--change-factor')
    else:
        admin(brokers, 'topics', 'delete', TOPIC, '--yes')
    brokers[12].start()
    assert offsets_in(brokers, undo(brokers, trimmed)) == [0, 1, 2, 3]


@pytest.mark.slow
def test_a_follower_that_was_down_keeps_what_it_had_and_the_rest_is_named(cluster):
    brokers = start(cluster, 2, configs=EACH_BATCH)
    write(brokers, 5)
    checkpoint = Path(brokers[12].data, 'replication-offset-checkpoint')
    kraft.wait_for('the high watermark', lambda: checkpoint.exists() and f'{TOPIC} 0 5' in checkpoint.read_text())
    brokers[12].stop()
    write(brokers, 3)
    trim(brokers, 8)
    kraft.wait_for('the kept segments', lambda: 'removed-7-8.tmp' in kept(brokers[11]))
    folder = next(Path(brokers[11].data).glob('*-delete'))
    folder.rename(folder.parent.with_name('removed'))  # in one step, since the broker may be writing there
    assert 'offsets 0 to 7 of partition 0' in (said := refusal(brokers)) and 'broker 12 is down' in said
    brokers[12].start()
    brokers.wait_isr(TOPIC, [11, 12])
    assert 'but no broker has offsets 5 to 7 of partition 0' in refusal(brokers)
    entry = entry_of(brokers, TOPIC)
    assert entry['state'] == 'gone' and offsets_in(brokers, f'{TOPIC}-undone-{entry["id"]}') == [0, 1, 2, 3, 4]


def test_a_damaged_segment_is_taken_from_another_replica_or_named(cluster):
    brokers = start(cluster, 2, configs=EACH_BATCH)
    write(brokers, 7)
    for first, damaged in (0, [brokers[11]]), (3, brokers.nodes):
        trim(brokers, first + 3)
        name = f'removed-{first + 2}-{first + 3}.tmp'
        for node in damaged:
            path = kraft.wait_for('the kept segment', lambda node=node, name=name: next(Path(node.data).glob(f'*-delete/{name}'), None))
            path.write_bytes(path.read_bytes()[:-2] + b'??')
        if len(damaged) == 1:
            assert offsets_in(brokers, undo(brokers)) == [0, 1, 2]
    assert 'but no broker has offsets 5 to 5 of partition 0' in refusal(brokers)


def test_a_trim_needs_no_controller(cluster):
    brokers = start(cluster)
    write(brokers, 3)
    brokers.controllers[0].kill()
    trim(brokers, 2)
    assert start_of(brokers) == 2


def test_the_undo_needs_the_rights_to_read_to_create_and_to_alter(cluster):
    node = guarded.Node(cluster, ['ann'])
    node.create_topic(TOPIC)
    brokers = replicated.Brokers([node.server])
    admin(brokers, 'topics', 'alter', TOPIC, '--config', 'retention.ms=1000', '--yes')
    entry, answers = int(entry_of(brokers, TOPIC)['id']), []
    with node.connect('ann') as ann:
        for right in ('describe', TOPIC), ('read', TOPIC), ('create', 'mine'), ('alter-configs', TOPIC):
            node.allow('ann', right[0], '--topic', right[1])
            answers.append(ann.ask('AlterHistory', 0, {'id': entry, 'action': 0, 'name': 'mine'}))
    assert [a['errorCode'] for a in answers] == [29, 29, 29, 0]
    assert all(right in a['errorMessage'] for right, a in zip(('READ', 'CREATE', 'ALTER_CONFIGS'), answers))
