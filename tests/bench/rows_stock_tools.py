# SPDX-License-Identifier: Apache-2.0
"""Rows that Kafka's own tools measure, on one node (E1) and on three nodes with three replicas (E3).

The tools run in one JVM with the clients' defaults, acks=all and records of 1,000 bytes. Each peer repeats the whole round until
its processor time has stopped falling; then the peers take turns. A round records these rows:

e  EndToEndLatency
l  ProducerPerformance at 10 MB/s to 12 partitions
p  ProducerPerformance as fast as it goes, with batches of 256 KiB
c  ConsumerPerformance, reading those records
i  the idle nodes afterwards
"""
import contextlib
import os
import random
import re
import string
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import Any

from brokers import HOST, TOP
from rows_sustained import create_topic

ROWS = ['E1', 'E3']
FIGURES = [('ms_mean', 'mean ms', -1), ('ms_p50', 'p50 ms', -1), ('ms_p99', 'p99 ms', -1), ('mb_per_s', 'MB/s', 1),
           ('broker_percent', "brokers' CPU, % of a core", -1), ('machine_percent', 'machine busy, %', -1)]
RECORD_BYTES = 1000
WARM_GAIN = 0.97  # two rounds in a row that do not beat the best by this much end the warm-up
WARM_ROUNDS_MAX = 20
SETTLE_SECONDS = 10  # until the files of the deleted topics are gone


def machine_ticks():
    """(all, idle)"""
    with open('/proc/stat') as f:
        ticks = [int(word) for word in f.readline().split()[1:9]]
    return sum(ticks), ticks[3] + ticks[4]


class Tools:
    def __init__(self, bench, jvm):
        self.bench, self.jvm = bench, jvm
        self.payloads = os.path.join(bench.work, 'payloads')  # random records would cost the tool more than sending them
        chance = random.Random(1)
        with open(self.payloads, 'w') as f:
            f.write('\n'.join(''.join(chance.choices(string.ascii_letters, k=RECORD_BYTES)) for _ in range(100)))

    def call(self, *words):
        print(*words, sep='\t', file=self.jvm.stdin, flush=True)
        lines = []
        while (line := self.jvm.stdout.readline()) != 'END\n':
            if not line:
                raise SystemExit(f'{words[0]} failed: {"".join(lines)}')
            lines.append(line)
        return ''.join(lines)

    def measure(self, peer, work, records=0):
        cpu, begun, before = peer.cpu(), time.monotonic(), machine_ticks()
        result = work()
        cpu, after = peer.cpu() - cpu, machine_ticks()
        result |= {'cpu_s': cpu, 'broker_percent': 100 * cpu / (time.monotonic() - begun),
                   'machine_percent': 100 - 100 * (after[1] - before[1]) / (after[0] - before[0])}
        return result | ({'cpu_s_per_gb': cpu * 1e9 / (records * RECORD_BYTES)} if records else {})

    def end_to_end(self, address, topic):
        text = self.call('EndToEndLatency', '--bootstrap-server', address, '--topic', topic, '--num-records', 3000,
                         '--producer-acks', 'all', '--record-size', RECORD_BYTES)
        found = re.search(r'Avg latency: ([\d.]+) ms.* 99th = (\d+)', text, re.S)
        return {'ms_mean': float(found[1]), 'ms_p99': int(found[2])}

    def produce(self, address, topic, records, rate, *settings):
        text = self.call('ProducerPerformance', '--bootstrap-server', address, '--topic', topic, '--num-records', records,
                         '--throughput', rate, '--payload-file', self.payloads, '--command-property', 'acks=all', *settings)
        found = re.search(r'(\d+) records sent, ([\d.]+) records/sec.* ([\d.]+) ms avg.* (\d+) ms 50th.* (\d+) ms 99th', text)
        if int(found[1]) != records:
            raise SystemExit(f'ProducerPerformance lost records: {text}')
        if rate < 0:
            return {'mb_per_s': float(found[2]) * RECORD_BYTES / 1e6}
        return {'ms_mean': float(found[3]), 'ms_p50': int(found[4]), 'ms_p99': int(found[5])}

    def consume(self, address, topic, records):
        text = self.call('ConsumerPerformance', '--bootstrap-server', address, '--topic', topic, '--num-records', records,
                         '--group', topic, '--timeout', 60000)
        head, row = (line.split(', ') for line in text.splitlines()[-2:])
        cells = dict(zip(head, row, strict=True))
        if int(cells['data.consumed.in.nMsg']) != records:
            raise SystemExit(f'ConsumerPerformance missed records: {text}')
        return {'mb_per_s': float(cells['fetch.nMsg.sec']) * RECORD_BYTES / 1e6}

    def round(self, peer):
        address, (single, steady, bulk) = f'{HOST}:{peer.port}', (self.bench.new_topic() for _ in range(3))
        for topic, partitions in (single, 1), (steady, 12), (bulk, 12):
            if hasattr(peer, 'nodes'):
                peer.create_topic(topic, partitions)
            else:
                create_topic(peer, topic, partitions, {})
        records = 100_000 if self.bench.opts.short else 500_000
        os.sync()
        results = {'e': self.measure(peer, lambda: self.end_to_end(address, single)),
                   'l': self.measure(peer, lambda: self.produce(address, steady, 50_000, 10_000), 50_000),
                   'p': self.measure(peer, lambda: self.produce(address, bulk, records, -1, 'batch.size=262144'), records)}
        os.sync()
        results['c'] = self.measure(peer, lambda: self.consume(address, bulk, records), records)
        for topic in single, steady, bulk:
            self.bench.drop_topic(peer, topic)
        return results

    def warm(self, peer):
        best, stale = float('inf'), 0
        for number in range(1, 2 if self.bench.opts.short else WARM_ROUNDS_MAX + 1):
            cpu = sum(result['cpu_s'] for result in self.round(peer).values())
            print(f'  {peer.name} warm-up round {number}: {cpu:.2f} CPU seconds', file=sys.stderr, flush=True)
            best, stale = min(best, cpu), 0 if cpu < WARM_GAIN * best else stale + 1
            if stale == 2 or peer.name != 'kafka':  # Kafka goes first, which warms the tools too
                break


def start(bench, stack, name, row):
    settings = {'group.initial.rebalance.delay.ms': 0}
    if row == 'E3':
        return stack.enter_context(bench.trio(name, settings))
    node = bench.single(name)
    node.settings |= settings
    stack.callback(node.stop)
    node.start()
    return node


@contextlib.contextmanager
def start_tools(bench: Any) -> Iterator[Tools]:
    home = os.path.join(TOP, 'tests', 'bench', 'kafka')
    java = ['java', '-Xms1g', '-Xmx1g', '-cp', f'{bench.opts.kafka}/*:{home}', os.path.join(home, 'WarmTools.java')]
    with subprocess.Popen(java, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as jvm:
        yield Tools(bench, jvm)


def run(bench, rows):
    with start_tools(bench) as tools:
        for row in rows:
            with contextlib.ExitStack() as stack:
                peers = [start(bench, stack, name, row) for name in sorted(bench.opts.peers) if name != 'null']
                for peer in peers:
                    tools.warm(peer)
                for peer in bench.in_turns(peers):
                    for letter, result in tools.round(peer).items():
                        bench.record(row + letter, peer, result)
                time.sleep(SETTLE_SECONDS)
                for peer in peers * bench.opts.pairs:
                    bench.record(row + 'i', peer, tools.measure(peer, lambda: time.sleep(3) or {}))
