# SPDX-License-Identifier: Apache-2.0
"""Undoing the deletion of a topic, and how long its records are kept."""
import json
import re
import shutil
import signal
import time
from pathlib import Path

import guarded
import kraft
import pytest
import quorum
import replicated
import txn_wire
import wire
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient
from steady_load import Load
from test_undo_offsets import PARTITIONS, SETTINGS, TOPIC, Application, admin, entry_of, history, start

ALL = [11, 12, 13]


def kept(node):
    return sorted(path.name.split('.')[0] for path in Path(node.data).glob('*-delete'))


def delete(brokers, topic=TOPIC):
    """Returns the entry's id, once the running brokers have applied the deletion."""
    client = AdminClient({'bootstrap.servers': ','.join(n.address for n in brokers.running()), 'log_level': 0})
    client.delete_topics([topic])[topic].result(30)
    kraft.wait_for('the deletion', lambda: not any(replicated.partitions(n, topic) for n in brokers.running()))
    return entry_of(brokers, topic)['id']


def write(brokers, count=3, topic=TOPIC):
    for number in range(count):
        brokers.produce(topic, wire.batch([b'%d' % number]))
    return replicated.log_bytes(brokers.wait_leader(topic).data, topic)


def refusal(brokers, *args):
    done = admin(brokers, *args, check=False)
    assert done.returncode == 1, done
    return done.stderr


def assert_healthy(brokers):
    admin(brokers, 'health', '--wait')
    assert json.loads(admin(brokers, 'losses', '-o', 'json').stdout) == []


def test_a_topic_comes_back_under_its_producer_and_its_group(cluster):
    brokers = start(cluster, 3)
    admin(brokers, 'topics', 'alter', TOPIC, '--config', 'max.message.bytes=2000000')
    app = Application(brokers)
    with Load(brokers, {'enable.idempotence': True, 'topic.metadata.refresh.interval.ms': 200}) as load:
        app.work(load, reset='earliest')
        load.wait_for_more()
        admin(brokers, 'undo', delete(brokers))
        app.work(load)
    assert 'max.message.bytes' in admin(brokers, 'topics', 'describe', TOPIC).stdout
    assert [e['state'] for e in history(brokers)] == ['undone']
    brokers.wait_equal(TOPIC, ALL)
    assert not any(kept(n) for n in brokers.nodes)
    assert_healthy(brokers)


@pytest.mark.slow
def test_after_an_absence_a_restart_and_a_change_of_controller(cluster):
    brokers = start(cluster, 3, controllers=3)
    app = Application(brokers)
    with Load(brokers, {'enable.idempotence': True, 'topic.metadata.refresh.interval.ms': 200}) as load:
        app.work(load, reset='earliest')
        brokers[11].stop()
        load.wait_for_more()
        entry = delete(brokers)
        brokers[11].start()
        brokers[12].stop()
        brokers[12].start()
        active = quorum.wait_leader(brokers[11])
        next(n for n in brokers.controllers if n.id == active).kill()
        admin(brokers, 'undo', entry)
        app.work(load)
    for partition in 0, 1:
        brokers.wait_equal(TOPIC, ALL, partition)
    assert not list(Path(brokers[11].data).glob('*-stray'))


def test_a_taken_name_needs_another_and_the_start_stays(cluster):
    brokers = start(cluster, 1)
    written = write(brokers)
    admin(brokers, 'topics', 'trim', TOPIC, '--partition', '0', '--before', '1')
    entry = delete(brokers)
    brokers.create_topic(TOPIC, [[11]])
    assert brokers.produce(TOPIC, wire.batch()) == 0
    assert '--as NAME' in refusal(brokers, 'undo', entry)
    admin(brokers, 'undo', entry, '--as', 'old')
    admin(brokers, 'undo', delete(brokers, 'old'))
    brokers[11].kill()
    brokers[11].start()
    assert brokers.produce('old', wire.batch(), 1) == 0 and brokers.produce(TOPIC, wire.batch()) == 1
    with wire.Client(brokers[11].port) as client:
        assert (client.list_offset('old', -2)[2], client.end_offset('old')) == (1, 3)
    assert replicated.log_bytes(brokers[11].data, 'old') == written
    assert_healthy(brokers)


@pytest.mark.parametrize('end', ['stop', pytest.param('kill', marks=pytest.mark.slow)])
def test_the_only_replica_was_down_at_the_deletion(cluster, end):
    brokers = replicated.start(cluster, 2, extra=SETTINGS)
    brokers.create_topic(TOPIC, [[12], [12]])
    written = write(brokers)
    getattr(brokers[12], end)()
    entry = delete(brokers)
    assert 'Start broker 12' in kraft.wait_for('the refusal', lambda: admin(brokers, 'undo', entry, '--dry-run', check=False).stderr, step=0.2)
    brokers[12].start()
    assert kept(brokers[12]) == ['events-0', 'events-1']
    admin(brokers, 'undo', entry)
    assert replicated.log_bytes(brokers[12].data, TOPIC) == written
    assert_healthy(brokers)


@pytest.mark.slow
def test_a_holder_without_its_files_or_down_at_the_undo_gets_the_records_too(cluster):
    brokers = start(cluster, 3)
    written = write(brokers)
    entry = delete(brokers)
    for path in Path(brokers[11].data).glob('*-delete'):
        shutil.rmtree(path)
    brokers[13].stop()
    admin(brokers, 'undo', entry)
    brokers[13].start()
    assert brokers.wait_equal(TOPIC, ALL) == written
    assert_healthy(brokers)


def test_a_topic_moves_off_a_broker_that_was_drained_meanwhile(cluster):
    brokers = replicated.start(cluster, 2, extra=SETTINGS)
    brokers.create_topic(TOPIC, [[12]])
    written = write(brokers)
    entry = delete(brokers)
    admin(brokers, 'brokers', 'drain', '--broker', '12', '--wait')
    admin(brokers, 'undo', entry)
    kraft.wait_for('the move', lambda: replicated.partitions(brokers[11], TOPIC) == [(11, [11], [11])])
    assert replicated.log_bytes(brokers[11].data, TOPIC) == written
    assert_healthy(brokers)


def test_a_topic_gets_another_replica_for_a_broker_that_was_unregistered_meanwhile(cluster):
    brokers = replicated.start(cluster, 3, extra=SETTINGS)
    brokers.create_topic(TOPIC, [[11, 13]])
    written = write(brokers)
    entry = delete(brokers)
    brokers[13].stop()
    admin(brokers, 'brokers', 'unregister', '--broker', '13')
    admin(brokers, 'undo', entry)
    kraft.wait_for('the move', lambda: replicated.partitions(brokers[11], TOPIC) == [(11, [11, 12], [11, 12])])
    assert replicated.log_bytes(brokers[12].data, TOPIC) == written


def remove_kept(node, *partitions):
    """A broker renames and syncs the logs of a deleted topic some time after it has applied the deletion."""
    for partition in partitions:
        notes = kraft.wait_for('the review', lambda p=partition: list(Path(node.data).glob(f'{TOPIC}-{p}.*-delete/kept-synced.tmp')))
        shutil.rmtree(notes[0].parent)


@pytest.mark.parametrize('noticed', [True, False])
def test_an_undo_brings_back_what_exists_and_lists_the_rest_as_lost(cluster, noticed):
    brokers = replicated.start(cluster, 1, extra=SETTINGS)
    brokers.create_topic(TOPIC, [[11], [11]])
    written = write(brokers)
    entry = delete(brokers)
    remove_kept(brokers[11], 1)
    if noticed:
        brokers[11].stop()
        brokers[11].start()
        words = 'the records of partition 1 are no longer kept'
        kraft.wait_for('the report', lambda: words in admin(brokers, 'history').stdout)
        assert words in admin(brokers, 'undo', entry, '--dry-run').stdout
    assert 'partition 1 lacks records' in refusal(brokers, 'undo', entry)
    assert replicated.log_bytes(brokers[11].data, TOPIC) == written
    assert [loss['partition'] for loss in json.loads(admin(brokers, 'losses', '-o', 'json', check=False).stdout)] == [1]


def test_an_undo_says_that_all_records_are_gone(cluster):
    brokers = start(cluster, 1)
    entry = delete(brokers)
    remove_kept(brokers[11], *range(PARTITIONS))
    brokers[11].stop()
    brokers[11].start()
    kraft.wait_for('the new state', lambda: entry_of(brokers, TOPIC)['state'] == 'gone')
    assert 'its records are no longer kept' in refusal(brokers, 'undo', entry)
    assert not replicated.partitions(brokers[11], TOPIC)


@pytest.mark.parametrize('returns', [True, pytest.param(False, marks=pytest.mark.slow)])
def test_the_broker_of_a_partition_that_was_never_written_crashed_before_the_deletion(cluster, returns):
    brokers = replicated.start(cluster, 2, extra=SETTINGS)
    brokers.create_topic(TOPIC, [[11], [12]])
    written = write(brokers)
    brokers[12].kill()
    entry = delete(brokers)
    if returns:
        brokers[12].start()
        admin(brokers, 'undo', entry)
        assert_healthy(brokers)
    else:
        kraft.wait_for('its removal', lambda: admin(brokers, 'brokers', 'unregister', '--broker', '12', check=False).returncode == 0, step=0.2)
        assert 'partition 1 lacks records' in refusal(brokers, 'undo', entry)
    assert replicated.log_bytes(brokers[11].data, TOPIC) == written


@pytest.mark.slow
def test_a_holder_misses_an_undo_and_a_second_deletion_and_returns_without_its_disk(cluster):
    brokers = replicated.start(cluster, 2, extra=SETTINGS | {'kraft.failover.silence.ms': 0})
    holder, disk, unmounted = brokers[12], Path(cluster.root, 'disk'), Path(cluster.root, 'unmounted')
    holder.stop()
    holder.extra = holder.extra | {'log.dirs': f'{holder.data},{disk}'}
    holder.write_config()
    holder.start()
    brokers.create_topic(TOPIC, [[11, 12]], {'min.insync.replicas': 2})
    written = write(brokers)
    admin(brokers, 'log-dirs', 'drain', '12', holder.data, '--wait')
    admin(brokers, 'log-dirs', 'undrain', '12', holder.data)
    first = delete(brokers)
    kraft.wait_for('the kept log', lambda: list(disk.glob('*-delete/kept-synced.tmp')))
    holder.signal(signal.SIGSTOP)
    admin(replicated.Brokers([brokers[11]]), 'undo', first, '--timeout', '1', check=False)
    holder.kill()
    second = delete(brokers)
    remove_kept(brokers[11], 0)
    disk.rename(unmounted)
    disk.touch()
    holder.start()
    time.sleep(1)  # for a report that must not come
    assert 'Broker 12 still keeps the records' in refusal(brokers, 'accept', first, '--yes')
    holder.stop()
    disk.unlink()
    unmounted.rename(disk)
    holder.start()
    admin(brokers, 'undo', second)
    assert replicated.log_bytes(disk, TOPIC) == written
    assert_healthy(brokers)


def delete_through(node):
    with wire.Client(node.port) as client:
        client.delete_topics([TOPIC])
    kraft.wait_for('the deletion', lambda: not replicated.partitions(node, TOPIC))


def test_the_only_replica_has_missed_the_whole_life_of_its_topic(cluster):
    brokers = replicated.start(cluster, 2, extra=SETTINGS)
    awake = replicated.Brokers([brokers[11]])
    with kraft.frozen(brokers[12]):
        awake.create_topic('other', [[11]])  # answers the waiting fetch, so the next one brings all that follows
        awake.create_topic(TOPIC, [[12]])
        delete_through(brokers[11])
    kraft.wait_for('an empty kept log', lambda: kept(brokers[12]) == ['events-0'])
    admin(brokers, 'undo', entry_of(brokers, TOPIC)['id'])
    assert_healthy(brokers)


def test_a_log_that_an_undo_has_not_reached_is_kept_for_the_next_deletion(cluster):
    brokers = replicated.start(cluster, 2, extra=SETTINGS)
    brokers.create_topic(TOPIC, [[12]])
    written = write(brokers)
    first = delete(brokers)
    brokers[12].signal(signal.SIGSTOP)
    assert guarded.Connection(brokers[11].port).ask('AlterHistory', 0, {'id': int(first), 'action': 0, 'name': None})['errorCode'] == 0
    replicated.Brokers([brokers[11]]).wait_topic(TOPIC)
    delete_through(brokers[11])
    brokers[12].kill()
    brokers[12].start()
    admin(brokers, 'undo', entry_of(brokers, TOPIC)['id'])
    assert replicated.log_bytes(brokers[12].data, TOPIC) == written


def test_an_internal_topic_is_not_kept(cluster):
    brokers = start(cluster, 1)
    brokers.create_topic('__share_group_state', [[11]])
    assert 'cannot be undone: the records of an internal topic' in refusal(brokers, 'undo', delete(brokers, '__share_group_state'))


def test_accept_and_a_time_of_zero_erase_at_once(cluster):
    brokers = start(cluster, 1)
    brokers.create_topic('other', [[11]])
    assert '86400000' in admin(brokers, 'configs', 'describe', '--broker', '11', '--all', '--key', 'kraft.undo.ms').stdout
    entry, _ = delete(brokers), delete(brokers, 'other')
    admin(brokers, 'accept', entry, '--yes')
    kraft.wait_for('the removal', lambda: kept(brokers[11]) == ['other-0'])
    with wire.Client(brokers[11].port) as client:
        assert client.alter_config(4, '', 'kraft.undo.ms', '0')[0] == wire.NONE
    kraft.wait_for('the removal', lambda: not kept(brokers[11]))
    assert history(brokers) == []


def test_an_open_transaction_is_aborted_and_a_producer_goes_on_with_any_sequence(cluster):
    brokers = replicated.start(cluster, 1, extra=SETTINGS | {'transaction.state.log.num.partitions': 1})
    brokers.create_topic(TOPIC, [[11]])

    def send(producer, sequence, value=b'v'):
        with wire.Client(brokers[11].port) as client:
            return client.produce(TOPIC, wire.batch([value], producer=(producer, 0, sequence)))
    assert [send(producer, sequence)[0] for producer in (7001, 7002, 7003) for sequence in (0, 1)] == [wire.NONE] * 6
    writer = txn_wire.Producer(brokers.nodes, 'writer')
    assert writer.send(TOPIC, 'open') == wire.NONE
    entry = delete(brokers)
    assert writer.end(commit=False) == wire.NONE
    admin(brokers, 'undo', entry)
    assert send(7001, 1) == (wire.NONE, 1)  # a retry
    assert send(7002, 40)[0] == 19  # NOT_ENOUGH_REPLICAS, since 39 might be at a former leader
    assert send(7002, 40) == (wire.NONE, 8) and send(7002, 50)[0] != wire.NONE
    assert [send(7003, sequence, b'anew') for sequence in (0, 1)] == [(wire.NONE, 9), (wire.NONE, 10)]
    assert 'aborted a transaction that was open before an undo' in brokers[11].log_tail(1000)


def test_the_first_batch_after_an_undo_does_not_overtake_one_that_was_refused(cluster):
    brokers = replicated.start(cluster, 1, extra=SETTINGS | {'transaction.state.log.num.partitions': 1})
    brokers.create_topic(TOPIC, [[11]])
    writer = txn_wire.Producer(brokers.nodes, 'writer', version=1)
    assert writer.send(TOPIC, 'before') == writer.end() == wire.NONE
    kraft.wait_for('the marker', lambda: txn_wire.read(brokers[11], TOPIC))
    admin(brokers, 'undo', delete(brokers))
    assert writer.produce(TOPIC, 'first') == txn_wire.ABORTABLE  # the partition has not been added
    assert writer.send(TOPIC, 'second') == 45  # OUT_OF_ORDER_SEQUENCE_NUMBER
    writer.sequences[TOPIC, 0] -= 2
    assert writer.send(TOPIC, 'first') == writer.send(TOPIC, 'second') == wire.NONE


def test_the_undo_arrives_between_two_batches(cluster):
    brokers = start(cluster, 1)
    with wire.Client(brokers[11].port) as client:
        def send(sequence):
            return client.produce(TOPIC, wire.batch(producer=(7001, 0, sequence)))
        assert send(0) == (wire.NONE, 0)
        entry = delete(brokers)
        assert send(1)[0] == 3  # UNKNOWN_TOPIC_OR_PARTITION
        admin(brokers, 'undo', entry)
        assert send(2)[0] == 19  # NOT_ENOUGH_REPLICAS
        assert [send(1), send(2)] == [(wire.NONE, 1), (wire.NONE, 2)]


def test_what_librdkafka_reports_as_delivered_around_an_undo_is_stored(cluster):
    brokers = replicated.start(cluster, 2, extra=SETTINGS)
    brokers.create_topic(TOPIC, [[11]])
    brokers.create_topic('slow', [[11, 12]])
    producer = Producer({'bootstrap.servers': brokers[11].address, 'enable.idempotence': True, 'linger.ms': 0, 'log_level': 0})
    errors = []

    def send(topic, value):
        producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error))
        time.sleep(0.02)  # a request of its own
    send(TOPIC, b'before')
    send('slow', b'before')
    assert producer.flush(30) == 0
    entry = delete(brokers)
    with kraft.frozen(brokers[12]):
        send('slow', b'holds back the later responses')
        send(TOPIC, b'refused')
        assert guarded.Connection(brokers[11].port).ask('AlterHistory', 0, {'id': int(entry), 'action': 0, 'name': None})['errorCode'] == 0
        time.sleep(0.1)
        send(TOPIC, b'behind')
    assert producer.flush(30) == 0 and errors == [None] * 5
    assert re.findall(b'before|refused|behind', replicated.log_bytes(brokers[11].data, TOPIC)) == [b'before', b'refused', b'behind']


def test_an_undo_needs_the_rights_to_read_and_to_create(cluster):
    node = guarded.Node(cluster, ['ann'])
    node.create_topic(TOPIC)
    entry = int(delete(replicated.Brokers([node.server])))
    answers = []
    with node.connect('ann') as ann:
        for right in ('describe', TOPIC), ('read', TOPIC), ('create', 'mine'):
            node.allow('ann', right[0], '--topic', right[1])
            answers.append(ann.ask('AlterHistory', 0, {'id': entry, 'action': 0, 'name': 'mine'}))
    assert [a['errorCode'] for a in answers] == [29, 29, 0]
    assert 'READ' in answers[0]['errorMessage'] and 'CREATE' in answers[1]['errorMessage']
