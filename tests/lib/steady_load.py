# SPDX-License-Identifier: Apache-2.0
"""A stock producer that runs beside a test, and the check that none of its acknowledged records was lost."""
import contextlib
import threading

from confluent_kafka import Consumer, Producer, TopicPartition

import kraft


class Load:
    """A producer with default settings (acks=all) that writes to 'events' until the block ends."""

    def __init__(self, brokers, settings=None):
        self.brokers, self.acked, self.errors = brokers, [], []
        self.settings = {'bootstrap.servers': brokers.bootstrap, 'log_level': 0, **(settings or {})}
        self.producer = Producer(self.settings)
        self.stop = threading.Event()
        self.thread = threading.Thread(target=self.produce)

    def delivered(self, error, message):
        if error:
            self.errors.append(error)
        else:
            self.acked.append((message.partition(), message.offset(), message.value()))

    def produce(self):
        for number in range(90_000):
            self.producer.produce('events', b'%d' % number, b'%d' % number, on_delivery=self.delivered)
            self.producer.poll(0)
            if self.stop.wait(0.002):
                return

    def wait_for_more(self):
        goal = len(self.acked) + 100
        kraft.wait_for('more acknowledgements', lambda: len(self.acked) >= goal, 60)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stop.set()
        self.thread.join()

    def assert_nothing_lost(self):
        assert self.producer.flush(60) == 0 and not self.errors
        missing = set(self.acked)
        consumer = Consumer({**self.settings, 'group.id': 'check', 'enable.auto.commit': False})
        with contextlib.closing(consumer):
            consumer.assign([TopicPartition('events', p, 0) for p in {p for p, _, _ in missing}])

            def all_read():
                missing.difference_update((m.partition(), m.offset(), m.value()) for m in consumer.consume(1000, 0.1))
                return not missing
            kraft.wait_for('complete set of acknowledged records', all_read, 60)
