# SPDX-License-Identifier: Apache-2.0
"""The load that people run: small keyed writes with consumers beside them, on many partitions and loops.

Y5  three nodes with eight loops, TLS to clients and between brokers, 3,000 partitions with three replicas. Two idempotent producers
    send 3,000 keyed LZ4 records of 1,000 bytes a second with acks=all, 20 in a request. Three groups of two members read them, and commit every 5 s.
    The latency runs from when a request was due to its records' arrival at a consumer. --short runs 30 s instead of 180.
"""
import contextlib
import json
import os
import subprocess
import sys
from typing import Any

import certificates
import kraft
from rows_stock_tools import machine_ticks

ROWS = ['Y5']
FIGURES = [('broker_percent', "brokers' CPU, % of a core", -1), ('machine_percent', 'machine busy, %', -1),
           ('records_per_request', 'records/request', 1)]
MARKS = [('Y5', 'broker_percent', 'Y5 CPU', 1 / 3, None, -1, ''), ('Y5', 'us_p99', 'Y5 p99', 1 / 2, None, -1, '')]

Result = dict[str, float]
TOPIC, PARTITIONS, LOOPS = 'orders', 3000, 8
RATE = 3000  # records a second
LINGER_MS = 40
WARM_SECONDS = 30
WARM_GAIN = 0.95  # a round that does not beat the last by this much ends the warm-up
WARM_ROUNDS_MAX = 10
KAFKA_TUNING = {'num.network.threads': LOOPS, 'num.io.threads': LOOPS, 'num.replica.fetchers': 2, 'socket.send.buffer.bytes': -1,
                'socket.receive.buffer.bytes': -1, 'replica.socket.receive.buffer.bytes': -1, 'auto.leader.rebalance.enable': 'false',
                'broker.session.timeout.ms': 60_000, 'offsets.commit.timeout.ms': 60_000}  # a cold JVM needs the last two


def start(bench: Any, name: str, identity: certificates.Identity) -> Any:
    """The plaintext listener is for the runner alone."""
    trio = bench.trio(name, identity.properties() | (KAFKA_TUNING if name == 'kafka' else {'kraft.network.loops': LOOPS}))
    for node, port in zip(trio.nodes, kraft.free_ports(3), strict=True):
        node.tls_port, node.heap = port, '2g'
        node.settings |= {'listeners': f'{node.settings["listeners"]},SSL://{kraft.HOST}:{port}', 'inter.broker.listener.name': 'SSL',
                          'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL'}
    return trio


def measure(bench: Any, trio: Any, authority: certificates.Authority, seconds: int) -> Result:
    client = [f'{key}={value}' for key, value in ({'security.protocol': 'SSL'} | authority.properties()).items()]
    command = [os.path.join(bench.opts.build, 'tests', 'bench', 'bench_production'), trio.nodes[0].tls_port, TOPIC, RATE, LINGER_MS, seconds, *client]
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
    """Writes to every partition. Kafka goes on until its median latency has stopped falling."""
    last = float('inf')
    for number in range(1, WARM_ROUNDS_MAX + 1):
        result = measure(bench, trio, authority, WARM_SECONDS if trio.name == 'kafka' else 5)
        print(f'  {trio.name} warm-up round {number}: {result}', file=sys.stderr, flush=True)
        if trio.name != 'kafka' or result['us_p50'] > WARM_GAIN * last:
            return
        last = result['us_p50']


def run(bench: Any, rows: list[str]) -> None:
    authority = certificates.Authority(bench.work)
    identity = authority.issue('bench')
    with contextlib.ExitStack() as stack:
        trios = [stack.enter_context(start(bench, name, identity)) for name in sorted(bench.opts.peers) if name != 'null']
        for trio in trios:
            trio.create_topic(TOPIC, PARTITIONS)
            warm(bench, trio, authority)
        for trio in bench.in_turns(trios):
            os.sync()
            bench.record('Y5', trio, measure(bench, trio, authority, 30 if bench.opts.short else 180))
