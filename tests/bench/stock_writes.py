# SPDX-License-Identifier: Apache-2.0
"""A steady load from a librdkafka and a Java producer on default settings, and the latencies of any span of it."""
import contextlib
import math
import sys
import time

from hosted_trio import HostedTrio, pause, wait
from rows_failover import HERE, StockProducer

import kafka

TOPIC, PARTITIONS = 'steady', 12
PERIOD_MS = 50  # between two records of a partition
WARM_SECONDS, KAFKA_WARM_SECONDS = 5, 45
WINDOW_SECONDS = 10
STEADY_P99_SECONDS = 0.2


class Writer:
    """One producer. Times are those of time.monotonic."""

    def __init__(self, client: str, command: list[str]) -> None:
        self.client, self.producer = client, StockProducer(command)
        self.usual_p99, self.usual_rate = math.nan, math.nan

    def acked_until(self) -> float:
        """No record that was sent before this time still waits."""
        assert self.producer.process.poll() is None, f'the {self.client} producer ended'
        newest = {partition: sent / 1e9 for partition, sent, _ in list(self.producer.acks)}
        return float(min(newest.get(partition, 0) for partition in range(PARTITIONS)))

    def latencies(self, start: float, end: float) -> list[float]:
        """In seconds and ascending, of the acknowledged records that were sent in that span."""
        return sorted((acked - sent) / 1e9 for _, sent, acked in list(self.producer.acks) if start <= sent / 1e9 < end)

    def quantile(self, share: float, start: float, end: float) -> float:
        """Waits for the acks of the span. Infinite if it has none."""
        wait(f'acks of {self.client}', lambda: self.acked_until() >= end, 0.5)
        found = self.latencies(start, end)
        return found[int(share * len(found))] if found else math.inf


def start(stack: contextlib.ExitStack, trio: HostedTrio, classes: str, record_bytes: int, configs: tuple[str, ...] = ()) -> list[Writer]:
    """Creates the topic, warms up, and measures each producer's usual p99. They write until the stack is closed."""
    trio.create_topic(TOPIC, trio.nodes, PARTITIONS, configs, rotate=True)
    programs = {'librdkafka': [sys.executable, f'{HERE}/ack_times.py'],
                'java': ['java', '-Xmx256m', *kafka.JVM, '-cp', f'{kafka.classpath()}:{classes}', 'AckTimes']}
    writers = []
    for client, program in programs.items():
        writers.append(Writer(client, [*trio.hosts.command('clients'), *program, trio.bootstrap, TOPIC,
                                       *map(str, (PARTITIONS, PERIOD_MS, record_bytes))]))
        stack.callback(writers[-1].producer.close)
    wait('first acks', lambda: all(writer.acked_until() for writer in writers))
    pause((KAFKA_WARM_SECONDS if trio.name == 'kafka' else WARM_SECONDS) + WINDOW_SECONDS)
    end = time.monotonic()
    for writer in writers:
        writer.usual_p99 = writer.quantile(0.99, end - WINDOW_SECONDS, end)
        writer.usual_rate = len(writer.latencies(end - WINDOW_SECONDS, end)) / WINDOW_SECONDS
        if writer.usual_p99 > STEADY_P99_SECONDS:
            print(f'{trio.name}: {writer.client} is slow without a fault, so this trial says little', file=sys.stderr)
    return writers
