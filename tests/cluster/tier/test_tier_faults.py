# SPDX-License-Identifier: Apache-2.0
"""Tiered storage on S3 while leaders are killed in mid-upload and the store stops: no record is lost, and no orphan stays."""
import collections
import contextlib
import json
import os
import random

import kraft
import pytest
import replicated
import wire
from confluent_kafka import Consumer, Producer, TopicPartition
from s3_mock import S3Mock
from s3_relay import Relay
from s3_servers import Garage, Minio

TOPIC = 'history'
RECORD_BYTES, RECORDS_PER_SEGMENT = 16000, 66
SETTINGS = {'kraft.remote.log.sweep.interval.ms': 1000, 'log.segment.delete.delay.ms': 500, 'log.retention.check.interval.ms': 200,
            'remote.log.manager.task.interval.ms': 500, 'remote.log.manager.task.retry.backoff.ms': 100,
            'remote.log.manager.task.retry.backoff.max.ms': 500, 'kraft.remote.log.presence.interval.ms': 200}
TIERED = {'remote.storage.enable': 'true', 'segment.bytes': 1 << 20, 'local.retention.bytes': 1, 'min.insync.replicas': 2}
SEGMENT, MANIFEST, MARKER = r'\w+/[\w-]+\.segment$', r'\w+/[\w-]+\.manifest$', r'head/\d'
LATE, HALF, UNANSWERED = 0, 0.5, 1


def until(what, condition):
    return kraft.wait_for(what, condition, 90, 0.1)


def value_of(partition, number):
    return random.Random(partition << 32 | number).randbytes(RECORD_BYTES)


class Trial:
    """Three brokers and a topic whose record at each offset is value_of(partition, offset)."""

    def __init__(self, cluster, relay, partitions):
        self.relay, self.store, self.partitions = relay, relay.target, range(partitions)
        self.brokers = replicated.start(cluster, extra=relay.settings() | SETTINGS)
        self.brokers.create_topic(TOPIC, [[11 + (p + i) % 3 for i in range(3)] for p in self.partitions], TIERED)
        self.client = {'bootstrap.servers': self.brokers.bootstrap, 'log_level': 0, 'reconnect.backoff.max.ms': 200, 'retry.backoff.max.ms': 200}
        self.producer = Producer({**self.client, 'enable.idempotence': True, 'batch.size': 100000})
        self.written, self.errors = 0, []

    def write(self, segments):
        """Returns at once."""
        for number in range(self.written, self.written + segments * RECORDS_PER_SEGMENT):
            for p in self.partitions:
                self.producer.produce(TOPIC, value_of(p, number), partition=p, on_delivery=lambda error, _: error and self.errors.append(error))
            self.written += 1

    def flush(self):
        assert self.producer.flush(90) == 0 and not self.errors

    def status(self):
        return json.loads(kraft.admin(self.brokers.running()[0].address, 'tier', 'status', TOPIC, '-o', 'json', '--timeout', '5', check=False).stdout
                          or '{"partitions": []}')

    def wait_for_all(self, what, condition):
        def rows():
            found = self.status()['partitions']
            return len(found) == len(self.partitions) and all(map(condition, found)) and found
        return until(what, rows)

    def wait_until_tiered(self):
        """Until the leaders have uploaded and dropped all but their active segments."""
        self.flush()
        return self.wait_for_all('uploads', lambda row: row['end_offset'] == self.written and row['state'] == 'tiered' and
                                 row['local_start_offset'] == row['remote_end_offset'] and row['local_bytes'] <= 1 << 20)

    def catch(self, partition, pattern, share):
        trap = self.relay.trap(f'/{partition}/{pattern}', share)
        self.write(2)
        assert trap.caught.wait(90)
        return trap

    def restart(self, node):
        node.start()
        for p in self.partitions:
            self.brokers.wait_isr(TOPIC, [11, 12, 13], p)

    def kill_leader_in_upload(self, partition, pattern, share):
        trap = self.catch(partition, pattern, share)
        leader = self.brokers.wait_leader(TOPIC, partition)
        leader.kill()
        self.write(1)
        self.wait_until_tiered()
        trap.release()
        assert trap.status == (None if share == HALF else 200)
        self.restart(leader)

    @contextlib.contextmanager
    def reader(self, start):
        """Gives a function that reads on and says whether it has reached the end. A skipped or wrong record fails it."""
        consumer = Consumer({**self.client, 'group.id': 'check', 'enable.auto.commit': False, 'auto.offset.reset': 'error',
                             'check.crcs': True, 'fetch.wait.max.ms': 100, 'fetch.error.backoff.ms': 100})
        positions = [start for _ in self.partitions]

        def read_on():
            for message in consumer.consume(10000, 0.1):
                assert not message.error(), message.error()
                p = message.partition()
                assert message.offset() == positions[p] and message.value() == value_of(p, positions[p])
                positions[p] += 1
            return all(position == self.written for position in positions)
        with contextlib.closing(consumer):
            consumer.assign([TopicPartition(TOPIC, p, start) for p in self.partitions])
            yield read_on

    def stop_store_in_upload(self):
        first_segments = [os.path.join(node.data, f'{TOPIC}-0', f'{0:020}.log') for node in self.brokers.nodes]
        until('local retention on every replica', lambda: not any(map(os.path.exists, first_segments)))
        trap = self.catch(0, SEGMENT, HALF)
        self.store.stop()
        trap.release()
        self.flush()
        tail = self.written  # earlier records of other partitions may be remote by now
        with self.reader(0) as read_history, self.reader(tail) as read_tail:
            leader = self.brokers.wait_leader(TOPIC)
            leader.kill()
            self.write(2)
            self.flush()
            self.restart(leader)
            until('the tail', read_tail)
            self.wait_for_all('errors', lambda row: row['state'] == 'failing')
            assert not read_history()
            self.store.start()
            until('the history', read_history)
        self.wait_until_tiered()

    def stored(self):
        """How many objects of each kind each partition has. The store's identity stays for good, and is left out."""
        counts = collections.Counter()
        for key in self.store.keys():
            _cluster, topic, partition, *rest = key.split('/')
            if topic == 'store':
                continue
            partition = topic if topic == 'presence' else partition
            counts[partition, 'marker' if rest[:1] == ['head'] else key.rpartition('.')[2] if rest else None] += 1
        return counts

    def assert_no_orphan_stays(self):
        def wanted():
            counts = {('topic', None): 1, ('presence', None): len(self.brokers.nodes)}
            for row in self.status()['partitions']:
                p = str(row['partition'])
                counts |= {(p, 'segment'): row['remote_segments'], (p, 'manifest'): 1, (p, 'marker'): 1}
            return counts
        try:
            until('bucket without orphans', lambda: self.stored() == wanted())
        except AssertionError:
            print(wanted(), *self.store.keys(), sep='\n')
            raise

    def assert_everything_is_read(self):
        """Each leader restarts or changes first, so that the records come from the store and not from a cache."""
        for node in {self.brokers.wait_leader(TOPIC, p) for p in self.partitions}:
            node.kill()
            self.restart(node)
        self.wait_until_tiered()
        with self.reader(0) as read_on:
            until('every record', read_on)

    def assert_deletion_empties_the_bucket(self):
        self.assert_no_orphan_stays()  # the lease of a killed process is removed only while there is a tier
        with wire.Client(self.brokers.nodes[0].port) as client:
            assert client.delete_topics([TOPIC]) == [(TOPIC, wire.NONE)]
        until('empty bucket', lambda: not self.stored())


def run_trial(cluster, store, partitions, faults):
    with store, Relay(store) as relay:
        trial = Trial(cluster, relay, partitions)
        trial.write(2)
        trial.wait_until_tiered()
        for number, (pattern, share) in enumerate(faults):
            trial.kill_leader_in_upload(number % partitions, pattern, share)
        trial.stop_store_in_upload()
        trial.assert_no_orphan_stays()
        trial.assert_everything_is_read()
        print(f'{partitions * trial.written} records in {sum(trial.stored().values())} objects')
        trial.assert_deletion_empties_the_bucket()


@pytest.mark.slow
@pytest.mark.timeout(600)
def test_kills_and_an_outage_on_the_mock(cluster):
    run_trial(cluster, S3Mock(), 1, [(SEGMENT, LATE)])


@pytest.mark.extended
@pytest.mark.timeout(900)
@pytest.mark.parametrize('kind', [Minio, Garage])
def test_kills_and_an_outage_on_a_real_server(cluster, tmp_path, kind):
    kind.need()
    faults = [(SEGMENT, HALF), (SEGMENT, UNANSWERED), (SEGMENT, LATE), (MANIFEST, UNANSWERED), (MANIFEST, LATE), (MARKER, HALF), (MARKER, LATE)]
    run_trial(cluster, kind(tmp_path / 'server'), 3, faults)
