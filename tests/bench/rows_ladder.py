# SPDX-License-Identifier: Apache-2.0
"""Latency against load, and the highest rate that is sustained under a p99 of 50 ms.

Three nodes, three replicas, acks=all, TLS to clients and between brokers. `kraft-admin bench` writes records of 1,000 bytes on a fixed
schedule and reads each once. The latency runs from when a record was due to its arrival at the consumer.

L4  small batches: up to four keyed records each, over 120 partitions, with a linger of 20 ms
L5  full batches of 64 KiB, over 6 partitions, with rolls and retention

The rates lie on a ladder with four rungs to a doubling. Short steps first find the rung at which a peer begins: they double the rate until
the cluster is overloaded, and then bisect. The page cache can absorb such a step, so it is not recorded. Each turn then walks up or down
from the last result in steps of 60 s, or 6 with --short. Each of these steps is a row, such as L4-2000.
"""
import contextlib
import functools
import json
import os
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

import certificates
import kraft
from rows_production import secured_trio
from rows_steady import SETTINGS, latencies, retention
from warm_up import Result, warm_up


class Shape(NamedTuple):
    partitions: int
    options: str
    first_rate: int  # records a second, at rung 0
    warm_rate: int


SHAPES = {'L4': Shape(120, '--batch-bytes 4400 --keys 12000 --linger 20', 500, 1000),
          'L5': Shape(6, '--batch-bytes 65536 --linger 15', 5000, 10_000)}
ROWS = list(SHAPES)
FIGURES = [('sustained_per_s', 'records/s under a p99 of 50 ms', 1)]
MARKS = [('L4', 'sustained_per_s', 'L4 sustained small batches', 3, None, 1, ''),
         ('L5', 'sustained_per_s', 'L5 sustained full batches', 1.3, None, 1, '')]

P99_US = 50_000
OVERLOADED_US = 50_000  # of the median: a single stall does not end the ladder
KEPT_UP = 0.98  # of the offered rate
DOUBLING = 4  # rungs
SEGMENT_BYTES = 128 << 20
WARM_SECONDS = 12
SHORT_SECONDS, STEP_SECONDS = 6, 60


def rate_at(row: str, rung: int) -> int:
    return int(float(f'{SHAPES[row].first_rate * 2 ** (rung / DOUBLING):.3g}')) if rung >= 0 else 0


def offer(bench: Any, trio: Any, row: str, rate: int, seconds: int, patience: int = 4) -> Result:
    """Empty if the cluster was too far behind to begin. The CPU time is taken between the generator's progress lines."""
    command = [os.path.join(bench.opts.build, 'tools', 'kraft-admin'), 'bench', '--command-config', Path(bench.work, 'client.properties'),
               '--bootstrap-server', f'{kraft.HOST}:{trio.nodes[0].tls_port}', '--existing-topic', row, *SHAPES[row].options.split(),
               '--rate', rate, '--warmup', 1, '--duration', seconds, '--timeout', patience, '--output', 'json']
    samples, line, output = [], '', Path(bench.work, 'step.json')
    with output.open('w') as out, subprocess.Popen([str(word) for word in command], stdout=out, stderr=subprocess.PIPE, text=True) as load:
        for line in load.stderr or ():
            if 'end-to-end p50' in line and 'warm-up' not in line:
                samples.append((time.monotonic(), trio.cpu()))
    if any(node.process.poll() is not None for node in trio.nodes):
        raise SystemExit(f'{trio.name}: a node has stopped at {rate} records/s of {row}')
    if len(samples) < 2 or not output.stat().st_size:
        print(f'  {row}-{rate} {trio.name}: {line.strip()}', file=sys.stderr, flush=True)
        return {}
    report = json.loads(output.read_text())
    (begun, before), (ended, after) = samples[0], samples[-1]
    return {'offered_per_s': rate, 'achieved': report['end_to_end']['records_per_second'] / rate, **latencies(report['end_to_end']),
            'broker_percent': 100 * (after - before) / (ended - begun), 'machine_percent': report['machine_busy_percent'],
            'rss_mib': sum(node.memory()[0] for node in trio.nodes)}


def holds(result: Result) -> bool:
    return bool(result) and result['achieved'] >= KEPT_UP and result['us_p99'] <= P99_US


def climb(step: Callable[[int], Result]) -> int:
    """The highest rung that holds, or -1."""
    best, rung = -1, 0
    while (result := step(rung)) and result['us_p50'] < OVERLOADED_US:
        best = rung if holds(result) else best
        rung += DOUBLING
    for stride in 2, 1:
        if best >= 0 and holds(step(best + stride)):
            best += stride
    return best


def walk(step: Callable[[int], Result], rung: int) -> int:
    """The same, sought from `rung`."""
    if not holds(step(rung)):
        return next((lower for lower in reversed(range(rung)) if holds(step(lower))), -1)
    while holds(step(rung + 1)):
        rung += 1
    return rung


def offer_rung(bench: Any, trio: Any, row: str, seconds: int, rung: int) -> Result:
    trio.wait_in_sync(row)
    os.sync()
    return offer(bench, trio, row, rate_at(row, rung), seconds)


def measure(bench: Any, trio: Any, row: str, rung: int) -> Result:
    if result := offer_rung(bench, trio, row, SHORT_SECONDS if bench.opts.short else STEP_SECONDS, rung):
        bench.record(f'{row}-{rate_at(row, rung)}', trio, result)
    return result


def warm_round(bench: Any, trio: Any, rows: list[str], seconds: int) -> float | None:
    results = [offer(bench, trio, row, SHAPES[row].warm_rate, seconds, patience=30) for row in rows]
    if not all(result and result['us_p50'] < OVERLOADED_US for result in results):
        return None
    return sum(result['broker_percent'] for result in results)


def run(bench: Any, rows: list[str]) -> None:
    authority = certificates.Authority(bench.work)
    identity = authority.issue('bench')
    client = {'security.protocol': 'SSL'} | authority.properties()
    Path(bench.work, 'client.properties').write_text(''.join(f'{key}={value}\n' for key, value in client.items()))
    with contextlib.ExitStack() as stack:
        trios = []
        for name in sorted(set(bench.opts.peers) - {'null'}):
            trio = stack.enter_context(secured_trio(bench, name, identity, SETTINGS, heap='1g'))
            trios.append(trio)
            for row in rows:
                trio.create_topic(row, SHAPES[row].partitions, configs=retention(SEGMENT_BYTES, SEGMENT_BYTES))
            if name == 'kafka':
                warm_up(bench, trio, rows[0], functools.partial(warm_round, bench, trio, rows, WARM_SECONDS))
            else:
                warm_round(bench, trio, rows, 2)
        for row in rows:
            best = {trio: climb(functools.partial(offer_rung, bench, trio, row, SHORT_SECONDS)) for trio in trios}
            for trio in bench.in_turns(trios):
                best[trio] = walk(functools.partial(measure, bench, trio, row), max(best[trio], 0))
                bench.record(row, trio, {'sustained_per_s': rate_at(row, best[trio])})
                bench.save()
