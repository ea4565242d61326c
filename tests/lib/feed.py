# SPDX-License-Identifier: Apache-2.0
"""A steady input for tests of consumers."""
import threading
import time

from confluent_kafka import Producer


class Feed(threading.Thread):
    """Writes the numbers from 0 on across the partitions for as long as its `with` block lasts."""

    def __init__(self, bootstrap, topic, partitions, prefix=''):
        super().__init__()
        self.topic, self.partitions, self.prefix = topic, partitions, prefix
        self.producer = Producer({'bootstrap.servers': bootstrap, 'enable.idempotence': True, 'log_level': 0})
        self.count, self.running, self.paused = 0, True, threading.Lock()

    def run(self):
        while self.running:
            with self.paused:
                for partition in range(self.partitions):
                    self.producer.produce(self.topic, f'{self.prefix}{self.count}', partition=partition)
                    self.count += 1
            self.producer.poll(0)
            time.sleep(0.05)

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.running = False
        self.join()
        assert self.producer.flush(60) == 0
