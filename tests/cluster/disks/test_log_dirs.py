# SPDX-License-Identifier: Apache-2.0
"""A broker with several log directories: moves between them, cordons, and a disk that fails and is repaired."""
import contextlib
import fcntl
import glob
import json
import os
import re
import shutil
import signal
import struct
import subprocess

import pytest

import kraft
import messages
import replicated
import wire

ALTER_REPLICA_LOG_DIRS, DESCRIBE_LOG_DIRS = 34, 35
LOG_DIR_NOT_FOUND, INVALID_REPLICA_ASSIGNMENT = 57, 39
BROKER, RATE = 4, 'replica.alter.log.dirs.io.max.bytes.per.second'


class Disks:
    """Broker 1 with the log directories `a` and `b`."""

    def __init__(self, cluster, log_dirs=None, extra=None):
        self.a, self.b = (os.path.join(cluster.root, name) for name in 'ab')
        self.node = cluster.single(extra={**replicated.SETTINGS, 'log.dirs': log_dirs or f'{self.a},{self.b}',
                                          'log.segment.delete.delay.ms': 0, 'kraft.undo.ms': 0,
                                          'metadata.log.dir': os.path.join(cluster.root, 'metadata'),
                                          'replica.high.watermark.checkpoint.interval.ms': 50, 'broker.session.timeout.ms': 60000,
                                          **(extra or {})})
        self.brokers = replicated.Brokers([self.node])

    def add_broker(self, cluster):
        other = cluster.add(2, roles='broker', bootstrap=self.node.bootstrap, extra={**replicated.SETTINGS, 'replica.fetch.max.bytes': 1})
        other.format(cluster.cluster_id, '--no-initial-controllers')
        return replicated.Brokers([self.node, other.start()])

    def configure(self, key, value):
        with wire.Client(self.node.port) as client:
            return client.alter_config(BROKER, '1', key, str(value))[0]

    def move(self, topic, directory):
        with wire.Client(self.node.port) as client:
            r = client.call(ALTER_REPLICA_LOG_DIRS, 1,
                            wire.array([wire.string(directory) + wire.array([wire.string(topic) + wire.array([bytes(4)])])]))
        r.i32(), r.i32(), r.string(), r.i32(), r.i32()
        return r.i16()

    def replicas(self, topic):
        """{directory: (offset lag, is future)} of partition 0."""
        with wire.Client(self.node.port) as client:
            r = client.call(DESCRIBE_LOG_DIRS, 1, struct.pack('>i', -1))
        r.i32()
        dirs = r.array(lambda: (r.i16(), r.string(), r.array(lambda: (r.string(), r.array(lambda: (r.i32(), r.i64(), r.i64(), r.take('?')))))))
        return {path: partitions[0][2:] for _, path, topics in dirs for name, partitions in topics if name == topic}

    def wait_in(self, topic, directory):
        kraft.wait_for('end of the move', lambda: self.replicas(topic) == {directory: (0, False)})
        kraft.wait_for('removal of the other copy',
                       lambda: glob.glob(f'{self.node.root}/[ab]/{topic}-0*') == [f'{directory}/{topic}-0'])

    def start_slow_move(self):
        """Topic t has ten batches in `a`; the throttle lets one of them into `b`."""
        assert self.configure(RATE, 1) == wire.NONE
        self.brokers.create_topic('t', [[1]])
        for i in range(10):
            self.brokers.produce('t', wire.batch([b'%d' % i * 200]))
        assert self.move('t', self.b) == wire.NONE
        kraft.wait_for('progress', lambda: self.replicas('t') == {self.a: (0, False), self.b: (9, True)})


@pytest.fixture
def disks(cluster):
    return Disks(cluster)


def test_a_replica_moves_back_and_forth_while_it_is_written(disks):
    disks.brokers.create_topic('t', [[1]])
    with wire.Client(disks.node.port) as client:
        sent = 0
        for target in (disks.b, disks.a, disks.b):
            assert disks.move('t', target) == wire.NONE
            for _ in range(100):
                batch = wire.batch([b'x', b'y'], producer=(5, 0, sent))
                assert client.produce('t', batch) == (wire.NONE, sent)
                sent += 2
            disks.wait_in('t', target)
            assert client.produce('t', batch) == (wire.NONE, sent - 2)
        assert len(client.fetch('t', 0)[2][0][3]) == 300 * len(batch)
    with open(os.path.join(disks.b, 'meta.properties')) as f:
        directory_id = re.search(r'directory.id=(\S+)', f.read())[1]
    dump = [kraft.tool('kraft-dump'), 'metadata', '--output', 'json', os.path.join(disks.node.root, 'metadata')]
    kraft.wait_for('directory in the metadata',
                   lambda: re.search(rf'"directories":\s*\[\s*"{directory_id}"', subprocess.check_output(dump, text=True)))


def test_the_log_start_survives_a_move_and_a_crash(disks):
    disks.brokers.create_topic('t', [[1]])
    for _ in range(3):
        disks.brokers.produce('t', wire.batch([b'x', b'y']))
    with wire.Client(disks.node.port) as client:
        assert client.delete_records('t', 3) == (3, wire.NONE)
    assert disks.move('t', disks.b) == wire.NONE
    disks.wait_in('t', disks.b)
    disks.node.kill()
    disks.node.start()
    with wire.Client(disks.brokers.wait_leader('t').port) as client:
        assert (client.list_offset('t', -2)[2], client.end_offset('t')) == (3, 6)


@pytest.mark.parametrize('end', ['kill', 'stop'])
def test_an_interrupted_move_is_completed(disks, end):
    disks.start_slow_move()
    before = replicated.log_bytes(disks.a, 't')
    getattr(disks.node, end)()
    disks.node.start()
    assert disks.configure(RATE, 1 << 30) == wire.NONE
    disks.wait_in('t', disks.b)
    assert replicated.log_bytes(disks.b, 't') == before


def test_naming_the_current_directory_cancels_a_move(disks):
    disks.start_slow_move()
    assert disks.move('t', disks.a) == wire.NONE
    disks.wait_in('t', disks.a)


def test_deleting_the_topic_removes_both_copies(disks):
    disks.start_slow_move()
    with wire.Client(disks.node.port) as client:
        assert client.delete_topics(['t']) == [('t', wire.NONE)]
    kraft.wait_for('removal', lambda: not glob.glob(f'{disks.node.root}/[ab]/t-0*'))


def test_a_directory_can_be_chosen_before_the_replica_exists(disks):
    assert disks.move('t', disks.a + '-other') == LOG_DIR_NOT_FOUND
    assert disks.move('t', disks.b) == wire.UNKNOWN_TOPIC_OR_PARTITION
    disks.brokers.create_topic('t', [[1]])
    assert list(disks.replicas('t')) == [disks.b]


def test_a_cordoned_directory_takes_no_new_replica(disks):
    assert disks.configure('cordoned.log.dirs', disks.a + '-other') == wire.INVALID_REQUEST
    assert disks.configure('cordoned.log.dirs', disks.a) == wire.NONE
    with wire.Client(disks.node.controller_port) as controller:
        assert controller.alter_config(BROKER, '1', 'cordoned.log.dirs', disks.b)[0] == wire.INVALID_CONFIG
    for topic in ('t', 'u'):
        disks.brokers.create_topic(topic, [[1]])
        assert list(disks.replicas(topic)) == [disks.b]
    assert disks.move('t', disks.a) == INVALID_REPLICA_ASSIGNMENT
    with wire.Client(disks.node.port) as client:
        for setting, refused in (('*', True), ('', False)):  # these two hold at once
            assert disks.configure('cordoned.log.dirs', setting) == wire.NONE
            assert (client.create_topics(['v'])[0][1] != wire.NONE) == refused
        assert disks.configure('cordoned.log.dirs', f'{disks.a},{disks.b}') == wire.NONE
        kraft.wait_for('refusal of new topics', lambda: client.create_topics([os.urandom(4).hex()])[0][1] != wire.NONE)


def test_a_partition_is_not_left_on_cordoned_brokers_alone(cluster, disks):
    disks.add_broker(cluster).create_topic('t', [[2, 1]])

    def reassign(*replicas):
        topics = [{'name': 't', 'partitions': [{'partitionIndex': 0, 'replicas': list(replicas)}]}]
        connection = messages.Connection(disks.node.port)
        answer = connection.call('AlterPartitionReassignments', 0, {'timeoutMs': 10000, 'topics': topics})
        connection.close()
        return answer['responses'][0]['partitions'][0]['errorCode']

    assert disks.configure('cordoned.log.dirs', '*') == wire.NONE
    assert [reassign(1), reassign(1, 2)] == [INVALID_REPLICA_ASSIGNMENT, wire.NONE]
    assert disks.configure('cordoned.log.dirs', '') == wire.NONE
    assert reassign(1) == wire.NONE


def test_a_followers_repaired_directory_returns_to_the_isr(cluster, disks):
    brokers = disks.add_broker(cluster)
    brokers.create_topic('t', [[2, 1]])
    brokers.produce('t', wire.batch())
    os.rename(disks.a, disks.a + '-unplugged')
    brokers.produce('t', wire.batch())
    brokers.wait_isr('t', [2])
    brokers.produce('t', wire.batch())
    assert [row.split()[-1] for row in kraft.admin(brokers.bootstrap, 'log-dirs').stdout.splitlines() if 'STORAGE_ERROR' in row] == ['-']
    retry = (brokers.bootstrap, 'log-dirs', 'retry', '--broker', '1', '--output', 'json')
    refused = kraft.admin(*retry, check=False)
    assert refused.returncode == 1 and 'mount its disk' in refused.stderr
    os.rename(disks.a + '-unplugged', disks.a)
    assert [row['state'] for row in json.loads(kraft.admin(*retry).stdout)] == ['online']
    assert json.loads(kraft.admin(*retry).stdout) == []
    brokers.wait_isr('t', [1, 2])
    assert replicated.log_bytes(disks.a, 't') == replicated.log_bytes(brokers[2].data, 't')
    disks.node.stop()


@pytest.mark.parametrize('lost', [['a'], ['a', 'b'], ['a', 'b', 'metadata']], ids='+'.join)
def test_directories_that_fail_during_the_stop_do_not_crash_it(cluster, lost):
    paths = {name: os.path.join(cluster.root, name) for name in ('a', 'b', 'metadata')}
    node = cluster.single(extra={'log.dirs': f'{paths["a"]},{paths["b"]}', 'metadata.log.dir': paths['metadata'],
                                 'replica.high.watermark.checkpoint.interval.ms': 3600000})
    brokers = replicated.Brokers([node])
    brokers.create_topic('t', [[1]] * 4)
    for partition in range(4):
        brokers.produce('t', wire.batch(), partition)
    for name in lost:
        shutil.rmtree(paths[name])
    node.signal(signal.SIGTERM)
    assert node.process.wait(30) in (0, 1), node.log_tail()
    assert 'log directory is offline' in node.log_tail()


def test_a_broker_that_started_without_one_directory_stops_when_the_other_fails(cluster):
    a, b, metadata = (os.path.join(cluster.root, name) for name in ('a', 'b', 'metadata'))
    node = cluster.single(extra={'log.dirs': f'{a},{b}', 'metadata.log.dir': metadata, 'replica.high.watermark.checkpoint.interval.ms': 50})
    node.stop()
    os.remove(os.path.join(a, '.kafka_cleanshutdown'))
    os.makedirs(os.path.join(a, '.kafka_cleanshutdown', 'not-removable'))
    node.start()
    assert 'log directory cannot be used' in node.log_tail(1000)
    brokers = replicated.Brokers([node])
    brokers.create_topic('t', [[1]])
    os.rename(b, b + '-unplugged')
    with contextlib.suppress(OSError), wire.Client(node.port) as client:
        client.produce('t', wire.batch())
    assert node.process.wait(30) == 1
    assert 'every log directory is offline' in node.log_tail()


def test_a_failed_start_keeps_the_clean_mark_of_the_other_directory(cluster):
    a, b = (os.path.join(cluster.root, name) for name in 'ab')
    node = cluster.single(extra={'log.dirs': f'{a},{b}'})
    node.stop()

    def marked_epoch(directory):
        with open(os.path.join(directory, '.kafka_cleanshutdown')) as mark:
            return json.load(mark)['brokerEpoch']

    epoch = marked_epoch(a)
    with open(os.path.join(b, '.lock'), 'w') as lock:
        fcntl.lockf(lock, fcntl.LOCK_EX)
        node.start(wait=False)
        assert node.process.wait(30) == 1
    assert marked_epoch(a) == epoch >= 0
    os.mkdir(os.path.join(a, '.kraft-lost-logs'))
    node.start(wait=False)
    assert node.process.wait(30) == 1 and 'it holds the metadata log' in node.log_tail()
    assert marked_epoch(b) == epoch


def test_a_log_directory_that_was_used_only_for_the_metadata_in_between_holds_no_copies(cluster, disks):
    brokers = disks.add_broker(cluster)
    node = brokers[2]
    brokers.create_topic('t', [[2, 1]])
    brokers.produce('t', wire.batch())
    for log_dirs in (f'{node.data}-new', f'{node.data}-new,{node.data}'):
        node.stop()
        node.extra |= {'log.dirs': log_dirs, 'metadata.log.dir': node.data}
        node.format(cluster.cluster_id, '--no-initial-controllers', '--ignore-formatted')
        node.start()
    assert 'copied in' not in node.log_tail(1000)


def test_a_truncation_during_a_move_reaches_the_copy(cluster):
    disks = Disks(cluster, extra={'kraft.failover.silence.ms': 0})  # a leader does not hand over to a follower that it has found silent
    brokers = disks.add_broker(cluster)
    assert disks.configure(RATE, 1000) == wire.NONE
    brokers.create_topic('t', [[2, 1]])
    brokers.produce('t', wire.batch([b'common']))
    brokers[2].stop()
    brokers[2].start()
    brokers.wait_isr('t', [1, 2])
    brokers[2].signal(signal.SIGSTOP)
    with wire.Client(disks.node.port) as client:  # the election would wait for records that were acknowledged
        for value in (b'in the pending fetch', b'uncopied' * 10000):  # the second exhausts the throttle
            client.send_produce('t', wire.batch([value]), acks=0)
            kraft.wait_for('the append', lambda value=value: value in replicated.log_bytes(disks.a, 't'))
    assert disks.move('t', disks.b) == wire.NONE
    kraft.wait_for('complete copy', lambda: disks.replicas('t').get(disks.b) == (0, True))
    kraft.admin(disks.node.address, 'topics', 'elect', '--topic', 't')
    kraft.wait_for('new leader', lambda: replicated.partitions(disks.node, 't')[0].leader == 2)
    brokers[2].signal(signal.SIGCONT)
    brokers.produce('t', wire.batch([b'later'] * 5))
    assert disks.configure(RATE, 1 << 30) == wire.NONE
    disks.wait_in('t', disks.b)
    assert replicated.log_bytes(disks.b, 't') == replicated.log_bytes(brokers[2].data, 't')
    assert b'uncopied' not in replicated.log_bytes(disks.b, 't')


def test_a_relative_directory_is_known_by_its_absolute_path(cluster, monkeypatch):
    monkeypatch.setattr(kraft, 'BUILD', os.path.abspath(kraft.BUILD))
    monkeypatch.chdir(cluster.root)
    disks = Disks(cluster, 'a,b')
    disks.brokers.create_topic('t', [[1]])
    assert disks.move('t', disks.b) == wire.NONE
    disks.wait_in('t', disks.b)


def test_cordons_need_metadata_version_4_3(cluster):
    node = cluster.add(1)
    node.format(cluster.cluster_id, '--standalone', '--release-version', '4.0')
    with wire.Client(node.start().port) as client:
        assert client.alter_config(BROKER, '1', 'cordoned.log.dirs', '*')[0] == wire.INVALID_CONFIG
