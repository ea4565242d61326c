# SPDX-License-Identifier: Apache-2.0
"""Share groups on one node. 50 workers accept records of 100 bytes; a run repeats with new groups until its time is up.

J1   one partition, batches of 16 KiB and 500 records a fetch, as with the clients' defaults; J2: 12 partitions
J3   one partition, batches of 10 records and one of them a fetch; J4: 12 partitions
J5   memory with 10,000 idle share partitions: 100 groups on 100 partitions, each with a member whose fetch waits

The workers are connections of one thread. Each accepts its records with its next ShareFetch, and neither decodes them nor sends heartbeats.
A run fails if a record comes twice or is left out. In J1, the partition's 2,000 locks keep only four workers busy at a time.
"""
import contextlib
import json
import os
import signal
import subprocess
import time
from collections import Counter
from typing import Any, NamedTuple

import kraft
import share_wire
import wire
from brokers import Peer


class Shape(NamedTuple):
    partitions: int
    batch_bytes: int
    max_records: int
    batches: int


SHAPES = {'J1': Shape(1, 16384, 500, 24000), 'J2': Shape(12, 16384, 500, 24000),
          'J3': Shape(1, 1160, 10, 120000), 'J4': Shape(12, 1160, 10, 120000)}
ROWS = [*SHAPES, 'J5']
FIGURES = [('records_per_s', 'records/s', 1), ('cpu_us_per_record', 'CPU us/record', -1)]
MARKS = [mark for row in SHAPES for mark in ((row, 'records_per_s', f'{row} accepted records/s', 3, None, 1, ''),
                                             (row, 'cpu_us_per_record', f'{row} CPU us/record', 1 / 3, None, -1, ''))]
LIMITS = [('J5', 'rss_mib', 'J5 RSS MiB', 30)]

WORKERS, RECORD_BYTES, IDLE_GROUPS, IDLE_PARTITIONS = 50, 100, 100, 100
CONSUMED = 0.7  # of a topic in one pass, so that no partition runs dry
SETTINGS = {'share.coordinator.state.topic.replication.factor': 1, 'share.coordinator.state.topic.min.isr': 1,
            'group.share.assignment.interval.ms': 0, 'socket.listen.backlog.size': 1024}


def join(node: Peer, group: str, topic: str, partitions: int) -> list[tuple[bytes, int]]:
    share_wire.configure(node.port, group, 'share.auto.offset.reset', 'earliest')
    return share_wire.join([node], group, 'member', [topic], partitions)


def fill(bench: Any, node: Peer, row: str) -> int:
    """Creates the row's topic, and returns the number of its records."""
    shape = SHAPES[row]
    bench.load(node, 'produce', '--topic', row, '--create', '--partitions', shape.partitions, '--per-request', shape.partitions,
               '--batch-bytes', shape.batch_bytes, '--record-bytes', RECORD_BYTES, '--window', 32,
               '--requests', shape.batches // shape.partitions)
    with wire.Client(node.port) as client:
        return sum(client.end_offset(row, index) for index in range(shape.partitions))


def measure(bench: Any, node: Peer, row: str, records: int, seconds: float) -> dict[str, float]:
    shape, total = SHAPES[row], Counter[str]()
    while (left := seconds - total['seconds']) > 0.05:
        group = bench.new_topic()
        topic_id = join(node, group, row, shape.partitions)[0][0]
        args = [node.port, group, topic_id.hex(), shape.partitions, WORKERS, shape.max_records, int(records * CONSUMED), int(left * 1000)]
        cpu = node.cpu()
        total.update(json.loads(subprocess.check_output([os.path.join(bench.opts.build, 'tests', 'bench', 'bench_share'), *map(str, args)])))
        total.update(cpu=node.cpu() - cpu)
    return {'records_per_s': total['records'] / total['seconds'], 'requests_per_s': total['requests'] / total['seconds'],
            'cpu_us_per_record': total['cpu'] * 1e6 / total['all_records']}


def run_loads(bench: Any, names: list[str], rows: list[str]) -> None:
    nodes = [bench.single(name) for name in names]
    seconds, warm_seconds = (0.5, 2) if bench.opts.short else (1.5, 90 / len(rows))
    try:
        records = {}
        for node in nodes:
            node.settings |= SETTINGS
            node.start()
            records |= {(node, row): fill(bench, node, row) for row in rows}
        os.sync()
        for node, row in records:
            measure(bench, node, row, records[node, row], warm_seconds if node.name == 'kafka' else 0.2)
        for _ in range(bench.opts.pairs):
            for row in rows:
                for node in nodes:
                    bench.record(row, node, measure(bench, node, row, records[node, row], seconds))
    finally:
        for node in nodes:
            node.stop(signal.SIGKILL)


def accept_one_of_each(session: share_wire.ShareSession) -> None:
    left = set(session.partitions)
    while left:
        acquired = session.acquire()
        answers = session.acknowledge({partition: [(0, 0, share_wire.ACCEPT)] for partition in acquired})
        left -= {partition for partition, answer in answers.items() if answer.ack_error == wire.NONE}


def run_memory(bench: Any, name: str) -> None:
    node = bench.single(name)
    node.settings |= SETTINGS
    with contextlib.ExitStack() as stack:
        stack.callback(node.stop, signal.SIGKILL)
        node.start()
        with wire.Client(node.port) as client:
            client.create_topics(['idle'], IDLE_PARTITIONS)
            for index in range(IDLE_PARTITIONS):
                kraft.wait_for('a leader', lambda index=index: client.produce('idle', wire.batch(), index)[0] == wire.NONE, 60)
        for number in range(IDLE_GROUPS):
            group = f'application-{number}'
            session = stack.enter_context(share_wire.ShareSession(node.port, group, join(node, group, 'idle', IDLE_PARTITIONS)))
            accept_one_of_each(session)
            session.send_fetch(wait_ms=600000)
        time.sleep(2)
        bench.record('J5', node, dict(zip(('rss_mib', 'anon_mib'), node.memory(), strict=True)))


def run(bench: Any, rows: list[str]) -> None:
    names = [peer for peer in bench.opts.peers if peer != 'null']
    if loads := [row for row in rows if row in SHAPES]:
        run_loads(bench, names, loads)
    if 'J5' in rows:
        for name in names:
            if name != 'kafka':  # its RSS says little beside a fixed heap
                run_memory(bench, name)
