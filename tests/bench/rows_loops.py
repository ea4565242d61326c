# SPDX-License-Identifier: Apache-2.0
"""What consumers, further loops, gzip and quiet partitions cost. Run with --peers kraft,baseline.

Y6   one node with one loop, 100 batches of 1 KiB a request: the loop's CPU with three consumers, over that with none
Y7   three nodes, one request for 20 partitions at a time: the loops' CPU and wake-ups with 16 loops, over those with one
Y8   three nodes with eight loops at full load: the bytes that a broker's busiest loop appends, over its mean
Y9   one node, a gzip batch of 16 KiB of JSON in each request, five in flight: the loop's CPU
Y10  an idle node with 3,000 partitions
"""
import contextlib
import json
import os
import pathlib
import random
import signal
import socket
import struct
import subprocess
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

from brokers import HOST, OWN_PEERS, wire
from rows_sustained import create_topic

ROWS = ['Y6', 'Y7', 'Y8', 'Y9', 'Y10']
FIGURES = [('cpu_ratio', 'ratio of CPU', -1), ('wake_up_ratio', 'ratio of wake-ups', -1), ('busiest_loop', 'busiest loop over the mean', -1),
           ('broker_percent', "brokers' CPU, % of a core", -1)]

Result = dict[str, float]
SECONDS = 3
GZIP_REQUESTS, IN_FLIGHT = 20_000, 5


class Loop(NamedTuple):
    cpu_s: float
    wake_ups: int
    written: int


def loops_of(node: Any) -> list[Loop]:
    def field(task: pathlib.Path, file: str, name: str) -> int:
        return int((task / file).read_text().split(name + ':')[1].split()[0])
    tasks = sorted(pathlib.Path(f'/proc/{node.process.pid}/task').iterdir())
    return [Loop(int((task / 'schedstat').read_text().split()[0]) / 1e9, field(task, 'status', '\nvoluntary_ctxt_switches'), field(task, 'io', 'wchar'))
            for task in tasks if (task / 'comm').read_text().startswith('data-')]


def total(nodes: list[Any]) -> Loop:
    return Loop(*map(sum, zip(*(loop for node in nodes for loop in loops_of(node)), strict=True)))


def cost_per_request(bench: Any, peer: Any, nodes: list[Any], shape: list[Any]) -> tuple[float, float]:
    """(CPU seconds, wake-ups) of the data loops"""
    produce = ['produce', '--topic', 't', '--acks', -1, '--batch-bytes', 1024, '--record-bytes', 900, '--window', 1, *shape]
    bench.load(peer, *produce, '--seconds', 1)
    before = total(nodes)
    requests = bench.load(peer, *produce, '--seconds', SECONDS)['requests']
    after = total(nodes)
    return (after.cpu_s - before.cpu_s) / requests, (after.wake_ups - before.wake_ups) / requests


def admin(bench: Any, peer: Any, *words: Any) -> list[str]:
    return [os.path.join(bench.opts.build, 'tools', 'kraft-admin'), *map(str, words), '-b', f'{HOST}:{peer.port}']


@contextlib.contextmanager
def single(bench: Any, name: str, partitions: int) -> Iterator[Any]:
    node = bench.single(name)
    node.settings['kraft.network.loops'] = 1
    try:
        node.start()
        create_topic(node, 't', partitions, {})
        yield node
    finally:
        node.stop(signal.SIGKILL)


def consumers(bench: Any, name: str) -> tuple[Any, Result]:
    shape = ['--partitions', 100, '--per-request', 100, '--rate', 100]
    with single(bench, name, 100) as node, contextlib.ExitStack() as stack:
        alone, _ = cost_per_request(bench, node, [node], shape)
        for _ in range(3):
            consumer = stack.enter_context(subprocess.Popen(admin(bench, node, 'consume', 't'), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
            stack.callback(consumer.kill)
        read, _ = cost_per_request(bench, node, [node], shape)
        return node, {'cpu_ratio': read / alone, 'cpu_us_per_request': read * 1e6}


def many_loops(bench: Any, name: str) -> tuple[Any, Result]:
    costs = []
    for loops in 1, 16:
        with bench.trio(name, {'kraft.network.loops': loops}) as trio:
            trio.create_topic('t', 20, [1, 2, 3])
            costs.append(cost_per_request(bench, trio, trio.nodes, ['--partitions', 20, '--per-request', 20, '--rate', 300]))
    one, many = costs
    return trio, {'cpu_ratio': many[0] / one[0], 'wake_up_ratio': many[1] / one[1], 'cpu_us_per_request': many[0] * 1e6}


def full_load(bench: Any, name: str) -> tuple[Any, Result]:
    with bench.trio(name, {'kraft.network.loops': 8}) as trio:
        trio.create_topic('t', 240)
        produce = admin(bench, trio, 'bench', 'produce', '--existing-topic', 't', '--rate', 'max', '--connections', 8, '--batch-bytes', 2048, '--warmup', 0,
                        '--duration', 3 * SECONDS, '--quiet')
        with subprocess.Popen(produce, stdout=subprocess.DEVNULL) as load:
            time.sleep(1.5 * SECONDS)
            before = [loops_of(node) for node in trio.nodes]
            time.sleep(SECONDS)
            written = [[b.written - a.written for a, b in zip(then, loops_of(node), strict=True)] for then, node in zip(before, trio.nodes, strict=True)]
        if load.returncode != 0:
            raise SystemExit(f'{name}: kraft-admin bench has failed')
        return trio, {'busiest_loop': max(max(loops) * len(loops) / sum(loops) for loops in written)}


def gzip(bench: Any, name: str) -> tuple[Any, Result]:
    chance = random.Random(1)
    lines = ''.join(json.dumps({'order': 10**6 + number, 'customer': f'customer-{chance.randrange(10**5)}', 'status': chance.choice(['new', 'paid', 'shipped']),
                                'items': [{'sku': f'{chance.getrandbits(24):06x}', 'price': chance.randrange(10**4) / 100} for _ in range(3)]}) + '\n'
                    for number in range(1000)).encode()
    with single(bench, name, 1) as node:
        subprocess.run(admin(bench, node, 'produce', 't', '--compression', 'gzip', '--batch-bytes', 16384), input=lines, check=True, capture_output=True)
        log = pathlib.Path(node.dir, 'data', 't-0', f'{0:020}.log').read_bytes()
        batch = bytes(8) + log[8:12 + int.from_bytes(log[8:12], 'big')]
        request = wire.data(struct.pack('>hhihhhi', wire.PRODUCE, 7, 1, -1, -1, 1, 30_000) +
                            wire.array([wire.string('t') + wire.array([struct.pack('>i', 0) + wire.data(batch)])]))
        before = total([node])
        with socket.create_connection((HOST, node.port)) as connection, connection.makefile('rb') as responses:
            for _ in range(GZIP_REQUESTS // IN_FLIGHT):
                connection.sendall(request * IN_FLIGHT)
                for _ in range(IN_FLIGHT):
                    if responses.read(int.from_bytes(responses.read(4), 'big'))[19:21] != bytes(2):
                        raise SystemExit(f'{name}: the gzip batch was refused')
        return node, {'cpu_us_per_request': (total([node]).cpu_s - before.cpu_s) * 1e6 / GZIP_REQUESTS}


def idle(bench: Any, name: str) -> tuple[Any, Result]:
    with single(bench, name, 3000) as node:
        time.sleep(5)
        before = node.cpu()
        time.sleep(bench.opts.idle)
        return node, {'broker_percent': 100 * (node.cpu() - before) / bench.opts.idle}


LOADS = {'Y6': consumers, 'Y7': many_loops, 'Y8': full_load, 'Y9': gzip, 'Y10': idle}


def run(bench: Any, rows: list[str]) -> None:
    for row in rows:
        for name in bench.in_turns([name for name in bench.opts.peers if name in OWN_PEERS]):
            bench.record(row, *LOADS[row](bench, name))
