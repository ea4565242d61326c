# SPDX-License-Identifier: Apache-2.0
"""The load that people run: small keyed writes with consumers beside them, on many partitions and loops.

Three nodes with eight loops, TLS to clients and between brokers, 3,000 partitions with three replicas. Two idempotent producers send keyed
LZ4 records of 1,000 bytes with acks=all. Three groups of twelve members read them, and commit every 5 s. The latency runs from when a
request was due to its records' arrival at a consumer. --short runs 60 s, the interval of sync points, instead of 180.

Y5   1,000 records a second; a request has one batch of ten. On two cores, Kafka sustains little more.
Y5b  3,000 records a second; a request has 20 batches of one. Without Kafka.
"""
import contextlib
import json
import os
import subprocess
from typing import Any

import certificates
import kraft
from rows_stock_tools import machine_ticks
from warm_up import Result, warm_up

LOADS = {'Y5': (1000, 10, 5), 'Y5b': (3000, 1, 40)}  # records a second, records with one key, linger.ms
ROWS = list(LOADS)
FIGURES = [('broker_percent', "brokers' CPU, % of a core", -1), ('machine_percent', 'machine busy, %', -1),
           ('records_per_request', 'records/request', 1), ('warm', 'CPU had stopped falling (1: yes)', 1), ('warm_up_s', 'warm-up s', -1)]
MARKS = [('Y5', 'broker_percent', 'Y5 CPU', 1 / 3, None, -1, ''), ('Y5', 'us_p99', 'Y5 p99', 1 / 2, None, -1, '')]

TOPIC, PARTITIONS, LOOPS = 'orders', 3000, 8
WARM_SECONDS = 20
SATURATED_PERCENT = 90  # of the machine. A cold cluster that saturates it has a steady CPU time too
# Kafka reads all partitions of a session for each fetch, so it gains from many small sessions and from few empty fetches.
KAFKA_TUNING = {'num.network.threads': 2, 'num.io.threads': 2, 'replica.fetch.wait.max.ms': 5000,
                'socket.send.buffer.bytes': -1, 'socket.receive.buffer.bytes': -1, 'replica.socket.receive.buffer.bytes': -1,
                'auto.leader.rebalance.enable': 'false'}
KAFKA_PATIENCE = {'broker.session.timeout.ms': 60_000, 'offsets.commit.timeout.ms': 60_000,  # for a cold JVM
                  'group.consumer.session.timeout.ms': 600_000, 'group.consumer.max.session.timeout.ms': 600_000}
KAFKA_JVM = ('-XX:+UseParallelGC', '-XX:+UseTransparentHugePages', '-XX:+AlwaysPreTouch')


def secured_trio(bench: Any, name: str, identity: certificates.Identity, settings: dict[str, int], heap: str) -> Any:
    """Three nodes with TLS, tuned if they are Kafka's. The plaintext listener is for the runner alone."""
    trio = bench.trio(name, identity.properties() | (KAFKA_TUNING | KAFKA_PATIENCE if name == 'kafka' else {}) | settings)
    for node, port in zip(trio.nodes, kraft.free_ports(3), strict=True):
        node.tls_port, node.heap, node.jvm_options = port, heap, KAFKA_JVM
        node.settings |= {'listeners': f'{node.settings["listeners"]},SSL://{kraft.HOST}:{port}', 'inter.broker.listener.name': 'SSL',
                          'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL'}
    return trio


def start(bench: Any, name: str, identity: certificates.Identity) -> Any:
    return secured_trio(bench, name, identity, {'num.replica.fetchers' if name == 'kafka' else 'kraft.network.loops': LOOPS}, heap='2g')


def measure(bench: Any, trio: Any, authority: certificates.Authority, row: str, seconds: int) -> Result:
    client = [f'{key}={value}' for key, value in ({'security.protocol': 'SSL'} | authority.properties()).items()]
    command = [os.path.join(bench.opts.build, 'tests', 'bench', 'bench_production'), trio.nodes[0].tls_port, TOPIC, *LOADS[row], seconds, *client]
    with subprocess.Popen([str(word) for word in command], stdout=subprocess.PIPE, text=True) as load:
        assert load.stdout
        load.stdout.readline()
        cpu, before = trio.cpu(), machine_ticks()
        line = load.stdout.readline()
        cpu, after = trio.cpu() - cpu, machine_ticks()
    if load.returncode != 0:
        raise SystemExit(f'{trio.name}: the production load has failed')
    result: Result = json.loads(line)
    return result | {'broker_percent': 100 * cpu / result['seconds'], 'records_per_request': result['records'] / result['requests'],
                     'machine_percent': 100 - 100 * (after[1] - before[1]) / (after[0] - before[0]),
                     'rss_mib': sum(node.memory()[0] for node in trio.nodes)}


def warm(bench: Any, trio: Any, authority: certificates.Authority) -> None:
    def one_round() -> float | None:
        result = measure(bench, trio, authority, 'Y5', WARM_SECONDS)
        return result['broker_percent'] if result['machine_percent'] < SATURATED_PERCENT else None

    if trio.name == 'kafka':
        warm_up(bench, trio, 'Y5', one_round)
    else:
        measure(bench, trio, authority, 'Y5b', 5)


def run(bench: Any, rows: list[str]) -> None:
    authority = certificates.Authority(bench.work)
    identity = authority.issue('bench')
    for row in rows:
        names = [name for name in sorted(bench.opts.peers) if name != 'null' and (name != 'kafka' or row == 'Y5')]
        with contextlib.ExitStack() as stack:
            trios = [stack.enter_context(start(bench, name, identity)) for name in names]
            for trio in trios:
                trio.create_topic(TOPIC, PARTITIONS)
                warm(bench, trio, authority)
            for trio in bench.in_turns(trios):
                os.sync()
                bench.record(row, trio, measure(bench, trio, authority, row, 60 if bench.opts.short else 180))
