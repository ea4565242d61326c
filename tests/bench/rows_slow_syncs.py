# SPDX-License-Identifier: Apache-2.0
"""Default settings on a disk whose syncs take 4 ms more (sync_delay.c). Three nodes, three replicas and acks=all.

U6   time to the acknowledgement of 1 KiB requests at 2,000 a second, over 12 partitions
U7   the rate of 12 connections with five requests of 1 KiB in flight each, over 12 partitions
U8   transactions of version 2 with one record, one after the other, from one producer
U9   librdkafka on its default settings. U9l is the latency of a record of 1,000 bytes to each of 12 partitions
     every 6 ms, and U9r the rate at which kcat writes such records
U10  the same for the Java client, whose rate is that of ProducerPerformance

Node 1 leads every partition in U6 and U7. The peers run side by side and take turns.
"""
from __future__ import annotations

import contextlib
import functools
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING

import rows_stock_tools
import rows_transactions
from brokers import TOP, Trio, kraft
from rows_failover import HERE, StockProducer
from warm_up import Result, warm_up

if TYPE_CHECKING:
    from run import Bench

ROWS = ['U6', 'U7', 'U8', 'U9', 'U10']
FIGURES = [('mb_per_s', 'MB/s', 1), ('records_per_s', 'records/s', 1)]
LIMITS = [('U6', 'us_p50', 'U6 p50 us', 10_000), ('U7', 'mb_per_s', 'U7 MB/s', 5.5),
          ('U8', 'transactions_per_s', 'U8 transactions/s', 55)]
DELAY_US = 4000
PARTITIONS = 12
PERIOD_MS = 6
RECORD_BYTES = rows_stock_tools.RECORD_BYTES
WARM_SECONDS = {'librdkafka': 1, 'java': 5}

Load = Callable[[Trio], Result]


def seconds(bench: Bench) -> int:
    return 3 if bench.opts.short else 10


def records(bench: Bench) -> int:
    return 50_000 if bench.opts.short else 300_000


def slow_trio(bench: Bench, name: str) -> Trio:
    library = os.path.join(bench.opts.build, 'tests', 'bench', 'sync_delay.so')
    if not os.path.exists(library):  # the loader would only warn, and the figures would be those of a fast disk
        raise SystemExit(f'{library} is missing; build it with ninja')
    trio: Trio = bench.trio(name, rows_transactions.KAFKA_SETTINGS if name == 'kafka' else {})
    for node in trio.nodes:
        node.environment = {'LD_PRELOAD': library, 'SYNC_DELAY_US': str(DELAY_US)}
    return trio


@contextlib.contextmanager
def written_topic(bench: Bench, trio: Trio, replicas: list[int] | None = None) -> Iterator[str]:
    """A new topic whose replicas all have their files."""
    topic = bench.new_topic()
    trio.create_topic(topic, PARTITIONS, replicas)
    for partition in trio.partitions(topic):
        trio.write_first_record(topic, partition)
    yield topic
    bench.drop_topic(trio, topic)


def requests(bench: Bench, trio: Trio, *options: object) -> Result:
    with written_topic(bench, trio, [1, 2, 3]) as topic:
        result: Result = bench.timed(trio, 'produce', '--topic', topic, '--acks', -1, '--partitions', PARTITIONS, '--check',
                                     '--batch-bytes', 1024, '--conns', 12, '--seconds', seconds(bench), *options)
    if trio.name == 'kraft' and not bench.opts.unsynced and result['us_p50'] < DELAY_US:
        raise SystemExit('kraft acknowledged sooner than a sync ends: it does not sync, or by a call that sync_delay.c lacks')
    return result


def latency(bench: Bench, trio: Trio) -> Result:
    result = requests(bench, trio, '--window', 64, '--rate', 2000)
    return {key: result[key] for key in ('us_p50', 'us_p99', 'achieved', 'cpu_us_per_request')}


def rate(bench: Bench, trio: Trio) -> Result:
    result = requests(bench, trio, '--window', 5)
    return {'mb_per_s': 1000 * result['gb_per_s']} | {key: result[key] for key in ('us_p50', 'us_p99', 'cpu_us_per_request')}


def transactions(bench: Bench, trio: Trio) -> Result:
    result: Result = rows_transactions.measure(bench, trio, 'T1')
    return result


def stock_latency(bench: Bench, client: str, trio: Trio) -> Result:
    home = os.path.join(TOP, 'tests', 'bench', 'kafka')
    program = {'librdkafka': [sys.executable, f'{HERE}/ack_times.py'],
               'java': ['java', '-Xmx256m', '-cp', f'{bench.opts.kafka}/*:{home}', f'{home}/AckTimes.java']}[client]
    with written_topic(bench, trio) as topic:
        command = [*program, trio.bootstrap, topic, *map(str, (PARTITIONS, PERIOD_MS, RECORD_BYTES))]
        with contextlib.closing(StockProducer(command)) as producer:
            kraft.wait_for(f'first ack of {client}', lambda: producer.acks, 60, 0.05)
            start = time.monotonic_ns() + WARM_SECONDS[client] * 10**9
            end = start + seconds(bench) * 10**9
            time.sleep(WARM_SECONDS[client] + seconds(bench))
            # A partition's records are acknowledged in order.
            kraft.wait_for(f'last acks of {client}',
                           lambda: len({p for p, sent, _ in list(producer.acks) if sent >= end}) == PARTITIONS, 60, 0.05)
            waits = sorted((acked - sent) / 1000 for _, sent, acked in list(producer.acks) if start <= sent < end)
    return {'us_p50': waits[len(waits) // 2], 'us_p99': waits[len(waits) * 99 // 100], 'records_per_s': len(waits) / seconds(bench)}


def kcat_rate(bench: Bench, trio: Trio) -> Result:
    path = os.path.join(bench.work, 'lines')
    if not os.path.exists(path):
        with open(path, 'w') as f:
            f.writelines('v' * RECORD_BYTES + '\n' for _ in range(records(bench)))
    with written_topic(bench, trio) as topic:
        os.sync()
        begun = time.monotonic()
        subprocess.run(['kcat', '-P', '-b', trio.bootstrap, '-t', topic, '-l', path], check=True)
        took = time.monotonic() - begun
    return {'mb_per_s': records(bench) * RECORD_BYTES / took / 1e6}


def java_rate(bench: Bench, tools: rows_stock_tools.Tools, trio: Trio) -> Result:
    with written_topic(bench, trio) as topic:
        os.sync()
        result: Result = tools.produce(trio.bootstrap, topic, records(bench), -1)
    return result


def loads_of(bench: Bench, row: str, stack: contextlib.ExitStack, first: Trio) -> dict[str, Load]:
    """By the names under which they are recorded."""
    if row == 'U9':
        return {'U9l': functools.partial(stock_latency, bench, 'librdkafka'), 'U9r': functools.partial(kcat_rate, bench)}
    if row == 'U10':
        tools = stack.enter_context(rows_stock_tools.start_tools(bench))
        java_rate(bench, tools, first)  # warms the client up
        return {'U10l': functools.partial(stock_latency, bench, 'java'), 'U10r': functools.partial(java_rate, bench, tools)}
    return {row: functools.partial({'U6': latency, 'U7': rate, 'U8': transactions}[row], bench)}


def warm_round(bench: Bench, trio: Trio, rows: list[str]) -> float:
    if 'U8' in rows:
        rows_transactions.measure(bench, trio, 'T1b')  # many producers have the JVM compile sooner
    return rate(bench, trio)['cpu_us_per_request']


def run(bench: Bench, rows: list[str]) -> None:
    with contextlib.ExitStack() as clusters:
        trios = [clusters.enter_context(slow_trio(bench, name)) for name in bench.opts.peers if name != 'null']
        for trio in trios:
            if trio.name == 'kafka':
                warm_up(bench, trio, rows[0], functools.partial(warm_round, bench, trio, rows))
        for row in rows:
            with contextlib.ExitStack() as stack:
                for name, load in loads_of(bench, row, stack, trios[0]).items():
                    for trio in bench.in_turns(trios):
                        bench.record(name, trio, load(trio))
            bench.save()
