# SPDX-License-Identifier: Apache-2.0
"""Rows about replication between zones. Node 1 leads one partition with three replicas, and writes use acks=all.

L6   time to the acknowledgement of 1 KiB requests at 2,000 a second, in round trips of 10 ms between the brokers
L7   the same in round trips of 2 ms
U5   L6 for a topic with flush.messages=1
P11  the rate of 512 KiB batches with a round trip of 30 ms, and its share of the rate without a delay

relay.c delays what the brokers send to each other. The clients and the controllers have no delay.
"""
from __future__ import annotations

import contextlib
import functools
import os
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING

from brokers import HOST, Trio, kraft
from warm_up import warm_up

if TYPE_CHECKING:
    from run import Bench

ROWS = ['L6', 'L7', 'U5', 'P11']
FIGURES = [('trips_p50', 'p50 in round trips', -1), ('trips_p99', 'p99 in round trips', -1),
           ('undelayed_gb_per_s', 'GB/s without a delay', 1), ('rate_share', 'share of the rate without a delay', 1)]
LIMITS = [('L6', 'trips_p50', 'L6 p50 in round trips', 1.2), ('L6', 'trips_p99', 'L6 p99 in round trips', 1.5),
          ('L7', 'trips_p50', 'L7 p50 in round trips', 1.6)]
BATCH_BYTES = 512 << 10
# Kafka serves one request of a connection at a time, so a single producer would measure that limit instead of the replication.
PRODUCERS: list[object] = ['--conns', 64, '--window', 1]
KAFKA_BUFFERS = {f'{key}.buffer.bytes': -1 for key in ('socket.send', 'socket.receive', 'replica.socket.receive')}  # sized by the kernel
SETTLE_SECONDS = 5  # a follower notices a longer round trip within four seconds


class Zones:
    """Three nodes whose listeners for each other lie behind a relay."""

    def __init__(self, trio: Trio, relay: subprocess.Popen[str]) -> None:
        self.trio, self.relay, self.round_trip_ms = trio, relay, 0

    def set_round_trip(self, ms: int) -> None:
        if ms != self.round_trip_ms:
            print(ms * 1000 // 2, file=self.relay.stdin, flush=True)
        self.round_trip_ms = ms


@contextlib.contextmanager
def zones_of(bench: Bench, peer: str) -> Iterator[Zones]:
    trio = bench.trio(peer, (KAFKA_BUFFERS if peer == 'kafka' else {}) | {
        'inter.broker.listener.name': 'ZONES', 'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,ZONES:PLAINTEXT'})
    routes = []
    for node in trio.nodes:
        advertised, own = kraft.free_ports(2)
        routes.append(f'{advertised}:{own}')
        node.settings['listeners'] += f',ZONES://{HOST}:{own}'
        node.settings['advertised.listeners'] = f'PLAINTEXT://{HOST}:{node.port},ZONES://{HOST}:{advertised}'
    program = os.path.join(bench.opts.build, 'tests', 'bench', 'relay')
    with subprocess.Popen([program, *routes], stdin=subprocess.PIPE, text=True) as relay, trio:
        yield Zones(trio, relay)


def produce(bench: Bench, zones: Zones, round_trip_ms: int, load: list[object],
            configs: dict[str, int] | None = None) -> dict[str, float]:
    topic, trio = bench.new_topic(), zones.trio
    zones.set_round_trip(round_trip_ms)
    trio.create_topic(topic, 1, [1, 2, 3], configs)
    shape = ['produce', '--topic', topic, '--acks', -1]
    bench.load(trio, *shape, '--create', '--requests', 2)
    time.sleep(SETTLE_SECONDS if round_trip_ms > 0 else 0)
    result: dict[str, float] = bench.timed(trio, *shape, '--check', *load)
    bench.drop_topic(trio, topic)
    return result


def latency(bench: Bench, zones: Zones, round_trip_ms: int, configs: dict[str, int] | None = None) -> dict[str, float]:
    load: list[object] = ['--batch-bytes', 1024, '--conns', 128, '--window', 4, '--rate', 2000, '--seconds', 4 if bench.opts.short else 10]
    result = produce(bench, zones, round_trip_ms, load, configs)
    return result | {f'trips_{p}': result[f'us_{p}'] / 1000 / round_trip_ms for p in ('p50', 'p99')}


def rate(bench: Bench, zones: Zones) -> dict[str, float]:
    requests = 600 if bench.opts.short else 1800
    results = []
    for round_trip_ms in (0, 30):
        bench.prime(3 * requests * BATCH_BYTES // 2)
        results.append(produce(bench, zones, round_trip_ms, ['--batch-bytes', BATCH_BYTES, *PRODUCERS, '--requests', requests]))
    near, distant = (result['gb_per_s'] for result in results)
    return {'gb_per_s': distant, 'undelayed_gb_per_s': near, 'rate_share': distant / near}


LOADS: dict[str, Callable[[Bench, Zones], dict[str, float]]] = {
    'L6': lambda bench, zones: latency(bench, zones, 10),
    'L7': lambda bench, zones: latency(bench, zones, 2),
    'U5': lambda bench, zones: latency(bench, zones, 10, {'flush.messages': 1}),
    'P11': rate}


def warm_round(bench: Bench, zones: Zones) -> float:
    """Runs both kinds of load, and returns the CPU time of the small requests."""
    produce(bench, zones, 0, ['--batch-bytes', BATCH_BYTES, *PRODUCERS, '--requests', 200])
    return produce(bench, zones, 0, ['--batch-bytes', 1024, *PRODUCERS, '--seconds', 10])['cpu_us_per_request']


def run(bench: Bench, rows: list[str]) -> None:
    with contextlib.ExitStack() as stack:
        clusters = [stack.enter_context(zones_of(bench, peer)) for peer in bench.opts.peers if peer != 'null']
        for zones in clusters:
            if zones.trio.name == 'kafka':
                warm_up(bench, zones.trio, rows[0], functools.partial(warm_round, bench, zones))
        for row in rows:
            for zones in bench.in_turns(clusters):
                bench.record(row, zones.trio, LOADS[row](bench, zones))
