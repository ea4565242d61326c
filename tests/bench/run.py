#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures Kraft beside Apache Kafka and the null broker: the same load, in turn, on the same machine, in one run.

Usage: tests/bench/run.py [--rows P1,P3,...] [--pairs 5] [--peers kraft,unsynced,kafka,null] [--build DIR] [--json FILE] [--markdown FILE]

A row is run by every peer in turn (A B C, C B A, ...), each time on a fresh topic. What is printed is the median of the
ratios of neighbouring runs, and the median and range of each figure. README.md has the method.
The peer "kraft" has the default settings and so syncs every write. "unsynced" is Kraft with that turned off, and Kafka never syncs by default.

The single-node rows are in this file. Every rows_*.py beside it adds rows by defining ROWS (names) and run(bench, rows),
and optionally FIGURES, MARKS and LIMITS in the form that they have here.
"""
import argparse
import glob
import importlib
import json
import os
import shutil
import signal
import socket
import statistics
import struct
import subprocess
import sys
import time

from brokers import HOST, PEERS, TOP, NullTrio, Trio

MIB = 1 << 20

# name: (what it is, load options, bytes that the run writes, unit that counts)
PRODUCE = {
    'P1': ('produce 1 MiB batches, 5 in flight', ['--batch-bytes', MIB, '--record-bytes', 1024, '--window', 5, '--requests', 1200], 1200 * MIB),
    'P1b': ('produce 64 partitions x 16 KiB in one request, 5 in flight',
           ['--batch-bytes', 16384, '--record-bytes', 1024, '--window', 5, '--partitions', 64, '--per-request', 64, '--requests', 800], 800 * MIB),
    'P3a': ('produce 16 KiB batches, 1 connection, 5 in flight', ['--batch-bytes', 16384, '--record-bytes', 1024, '--window', 5, '--requests', 30000], 480 * MIB),
    'P3b': ('produce 16 KiB batches, 100 connections, 1 in flight each',
            ['--batch-bytes', 16384, '--record-bytes', 1024, '--window', 1, '--conns', 100, '--requests', 40000], 640 * MIB),
    'P4a': ('produce 1 KiB requests, 1 connection, 64 in flight', ['--batch-bytes', 1024, '--record-bytes', 1024, '--window', 64, '--requests', 300000], 310 * MIB),
    'P4b': ('produce 1 KiB requests, 1 connection, 1 in flight', ['--batch-bytes', 1024, '--record-bytes', 1024, '--window', 1, '--requests', 20000], 21 * MIB),
    'P4c': ('produce 1 KiB requests, 100 connections, 1 in flight each',
            ['--batch-bytes', 1024, '--record-bytes', 1024, '--window', 1, '--conns', 100, '--requests', 60000], 63 * MIB),
}
FEWER_FOR_KAFKA = {'P4a': 40000, 'P4b': 10000}  # requests; its rates are so low that the rest only costs time
ROWS = list(PRODUCE) + ['F1', 'L1', 'M1', 'S1']
JAVA_ROWS = {'E1', 'E3', 'U10'}  # their clients need Kafka's jars


def fetch_kafka(lib):
    """Apache Kafka's jars by Maven, once."""
    if not os.path.isdir(lib) or not os.listdir(lib):
        os.makedirs(lib, exist_ok=True)
        shutil.copy(os.path.join(TOP, 'tests', 'bench', 'kafka', 'pom.xml'), lib)
        subprocess.check_call(['mvn', '-q', '-B', 'dependency:copy-dependencies', f'-DoutputDirectory={lib}'], cwd=lib)


class Bench:
    def __init__(self, opts):
        self.opts = opts
        self.work = os.path.join(getattr(opts, 'work', None) or opts.build, f'bench-work-{os.getpid()}')
        self.results, self.topic = {}, 0

    def single(self, name):
        """One node of this peer, not started."""
        return PEERS[name](self.opts, self.work)

    def trio(self, name, settings=None):
        """Three nodes of this peer, for use in a `with` statement."""
        return (NullTrio if name == 'null' else Trio)(name, self.opts, self.work, settings)

    def load(self, peer, mode, *args):
        out = subprocess.run([os.path.join(self.opts.build, 'tests', 'bench', 'load'), mode, '--port', str(peer.port), *map(str, args)],
                             capture_output=True, text=True)
        if out.returncode != 0:
            raise SystemExit(f'{peer.name}: load {mode} {args} failed: {out.stdout}{out.stderr}')
        return json.loads(out.stdout)

    def prime(self, size):
        """Writes and deletes twice the run's volume, so that the pages a run takes are backed by memory already."""
        path = os.path.join(self.work, 'prime')
        block = bytes(8 * MIB)
        with open(path, 'wb', buffering=0) as f:
            for _ in range(max(1, 2 * size // len(block))):
                f.write(block)
        os.unlink(path)

    def in_turns(self, peers):
        """Each peer --pairs times. The order alternates, since a run inherits the disk's work from the one before."""
        return [peer for pair in range(self.opts.pairs) for peer in peers[::-1 if pair % 2 else 1]]

    def new_topic(self):
        self.topic += 1
        return f'bench-{self.topic}'

    def drop_topic(self, peer, topic):
        """Deletes a topic, so that its pages are not written back during the next run."""
        name = topic.encode()
        body = b'\0\x14\0\1\0\0\0\1\0\5bench' + struct.pack('>ih', 1, len(name)) + name + struct.pack('>i', 30000)
        with socket.create_connection((HOST, peer.port), timeout=30) as s:
            s.sendall(struct.pack('>i', len(body)) + body)
            size = struct.unpack('>i', s.recv(4, socket.MSG_WAITALL))[0]
            answer = s.recv(size, socket.MSG_WAITALL)
        error = struct.unpack('>h', answer[-2:])[0]
        if error:
            raise SystemExit(f'{peer.name}: DeleteTopics {topic}: error {error}')

    def timed(self, peer, *args):
        """One run of the generator with what the broker used meanwhile."""
        cpu, faults = peer.cpu(), peer.faults()
        result = self.load(peer, *args)
        cpu, faults = peer.cpu() - cpu, peer.faults() - faults
        result['cpu_s_per_gb'] = cpu / (result['bytes'] / 1e9)
        result['cpu_us_per_request'] = cpu * 1e6 / result['requests']
        result['faults_per_s'] = faults / result['seconds']
        return result

    def produce(self, peer, row, requests=None):
        _, args, size = PRODUCE[row]
        args = list(args)
        requests = requests or (FEWER_FOR_KAFKA.get(row) if peer.name == 'kafka' else None)
        if requests:
            args[args.index('--requests') + 1] = requests
        self.prime(size)
        # the topic is made by a first, tiny run, so that its creation is not in the figures
        topic = self.new_topic()
        setup = list(args)
        setup[setup.index('--requests') + 1] = 64 if '--conns' not in args else 200
        self.load(peer, 'produce', '--topic', topic, '--create', *setup)
        result = self.timed(peer, 'produce', '--topic', topic, '--check', *args)
        self.drop_topic(peer, topic)
        return result

    def fetch(self, peer):
        self.prime(1000 * MIB)
        topic = self.new_topic()
        args = ['--batch-bytes', MIB, '--record-bytes', 1024, '--partitions', 4, '--window', 4, '--requests', 1000]
        self.load(peer, 'produce', '--topic', topic, '--create', *args)
        self.load(peer, 'fetch', '--topic', topic, '--partitions', 4, '--requests', 1000)  # hot
        result = self.timed(peer, 'fetch', '--topic', topic, '--partitions', 4, '--requests', 3000)
        self.drop_topic(peer, topic)
        return result

    def latency(self, peer):
        topic = self.new_topic()
        args = ['--batch-bytes', 1024, '--record-bytes', 1024, '--window', 64, '--rate', 2000]
        self.load(peer, 'produce', '--topic', topic, '--create', *args, '--seconds', 1)
        result = self.timed(peer, 'produce', '--topic', topic, *args, '--seconds', 6)
        if result['achieved'] < 0.995:
            print(f'  {peer.name} kept only {result["achieved"]:.3f} of the rate', file=sys.stderr)
        self.drop_topic(peer, topic)
        return result

    def warm(self, peer):
        """The JVM's share: produce and fetch in the shapes that are measured, before anything is."""
        if peer.name != 'kafka':
            return
        for row, requests in (('P1', 1000), ('P3a', 30000), ('P3b', 40000), ('P4a', 60000), ('P4c', 60000)):
            self.produce(peer, row, requests)
        self.fetch(peer)

    def record(self, row, peer, result):
        result['load'] = os.getloadavg()[0]
        self.results.setdefault(row, {}).setdefault(peer.name, []).append(result)
        show = {k: result[k] for k, _, _ in FIGURES if k in result}
        print(f'{row} {peer.name}: ' + ' '.join(f'{k}={v:.4g}' for k, v in show.items()), file=sys.stderr, flush=True)

    def save(self):
        if self.opts.json:
            with open(self.opts.json, 'w') as f:
                json.dump(self.results, f, indent=1)

    def run(self, modules):
        os.makedirs(self.work, exist_ok=True)
        if 'kafka' in self.opts.peers or JAVA_ROWS.intersection(self.opts.rows):
            fetch_kafka(self.opts.kafka)
        try:
            self.run_single_node([r for r in self.opts.rows if r in ROWS])
            for module in modules:
                if rows := [r for r in self.opts.rows if r in module.ROWS]:
                    module.run(self, rows)
                    self.save()
        finally:
            shutil.rmtree(self.work, ignore_errors=True)

    def run_single_node(self, rows):
        peers = [self.single(name) for name in self.opts.peers]
        try:
            for row in ('S1', 'M1'):
                if row not in rows:
                    continue
                for _ in range(3 if row == 'S1' else 1):
                    for peer in peers:
                        if peer.name == 'null':
                            continue
                        seconds = peer.start()
                        if row == 'S1':
                            self.record(row, peer, {'start_ms': seconds * 1000})
                        else:
                            time.sleep(self.opts.idle)
                            rss, anon = peer.memory()
                            self.record(row, peer, {'rss_mib': rss, 'anon_mib': anon})
                        peer.stop()
            loads = [r for r in rows if r not in ('S1', 'M1')]
            if loads:
                for peer in peers:
                    peer.start()
                    self.warm(peer)
                for pair in range(self.opts.pairs):  # all rows in turn, so that a bad minute does not fall on one row
                    for row in loads:
                        for peer in peers[::-1 if pair % 2 else 1]:
                            work = self.fetch if row == 'F1' else self.latency if row == 'L1' else None
                            self.record(row, peer, work(peer) if work else self.produce(peer, row))
                            time.sleep(0.3)
                    self.save()
        finally:
            for peer in peers:
                peer.stop()


FIGURES = [('gb_per_s', 'GB/s', 1), ('requests_per_s', 'requests/s', 1), ('cpu_s_per_gb', 'CPU-s/GB', -1), ('cpu_us_per_request', 'CPU us/request', -1),
           ('faults_per_s', 'page faults/s', -1), ('us_p50', 'p50 us', -1), ('us_p99', 'p99 us', -1), ('us_p999', 'p99.9 us', -1), ('start_ms', 'start ms', -1), ('rss_mib', 'RSS MiB', -1), ('anon_mib', 'anonymous MiB', -1)]


def median_range(values):
    return f'{statistics.median(values):.4g} ({min(values):.4g}-{max(values):.4g})'


# What a first version must reach: row, figure, its name there, how many times Kafka's, how many times the null broker's,
# and whether more or less is better. The mark is Kafka's multiple, or the null broker's where that is easier; rows with
# `both` must reach the null broker's multiple in any case. A multiple may be None.
MARKS = [('P1', 'gb_per_s', 'P1 GB/s', 2, 0.6, 1, 'both'), ('P1', 'cpu_s_per_gb', 'P2 CPU-s/GB', 0.5, 1.6, -1, ''), ('P3a', 'requests_per_s', 'P3 1 connection, requests/s', 2.5, 0.6, 1, ''),
         ('P3b', 'requests_per_s', 'P3 100 connections, requests/s', 2.5, 0.6, 1, ''), ('P4a', 'requests_per_s', 'P4 requests/s', 5, 0.4, 1, 'both'),
         ('F1', 'gb_per_s', 'F1 GB/s', 1.5, 0.6, 1, 'both'), ('F1', 'cpu_s_per_gb', 'F1 CPU-s/GB', 1, 1.6, -1, ''),
         ('L1', 'us_p50', 'L1 p50 us', 1 / 3, 1.6, -1, ''), ('L1', 'us_p99', 'L1 p99 us', 1 / 3, 1.6, -1, ''), ('L1', 'us_p999', 'L1 p99.9 us', 1 / 3, 1.6, -1, '')]
# Row, figure, its name there, and the least that Kraft must reach if FIGURES says that more is better, or else the most.
LIMITS = [('M1', 'rss_mib', 'M1 RSS MiB', 12), ('S1', 'start_ms', 'S1 start ms', 200)]


def median_ratio(results, row, key, other):
    """Median of the ratios of neighbouring runs; None where there is none."""
    mine, theirs = ([r.get(key) for r in results.get(row, {}).get(n, [])] for n in ('kraft', other))
    pairs = [a / b for a, b in zip(mine, theirs) if a is not None and b]
    return statistics.median(pairs) if pairs else None


def verdicts(results):
    def show(v):
        return '' if v is None else f'{v:.3g}'

    lines = ['| goal | kraft / kafka | mark | kraft / null | mark | reached |', '|---|---|---|---|---|---|']
    for row, key, name, vs_kafka, vs_null, sign, both in MARKS:
        a, b = median_ratio(results, row, key, 'kafka'), median_ratio(results, row, key, 'null')
        if a is None and b is None:
            continue
        by_kafka = None not in (a, vs_kafka) and a * sign >= vs_kafka * sign
        by_null = None not in (b, vs_null) and b * sign >= vs_null * sign
        word = ('both' if by_kafka and by_null else 'by Kafka' if by_kafka else 'by null' if by_null else 'no')
        if both and not by_null:
            word = 'no'
        than = '>=' if sign > 0 else '<='
        marks = ['' if mark is None else f'{than} {mark:.3g}' for mark in (vs_kafka, vs_null)]
        lines.append(f'| {name} | {show(a)} | {marks[0]} | {show(b)} | {marks[1]} | {word} |')
    rising = {key for key, _, sign in FIGURES if sign > 0}
    for row, key, name, limit in LIMITS:
        values = [r[key] for r in results.get(row, {}).get('kraft', []) if key in r]
        if values:
            v = statistics.median(values)
            bound, kept = ('at least', v >= limit) if key in rising else ('at most', v <= limit)
            lines.append(f'| {name}: {v:.4g}, {bound} {limit} | {show(median_ratio(results, row, key, "kafka"))} | | | | {"yes" if kept else "no"} |')
    return '\n'.join(lines) + '\n'


def markdown(results, names):
    others = [n for n in names if n != 'kraft']
    head = ['row', 'figure', *names, *(f'kraft / {n}' for n in others)]
    lines = ['| ' + ' | '.join(head) + ' |', '|' + '---|' * len(head)]
    for row, peers in results.items():
        for key, label, _ in FIGURES:
            if not any(key in r for runs in peers.values() for r in runs):
                continue
            values = {n: [r[key] for r in runs if key in r] for n, runs in peers.items()}
            def ratio(other):
                mine, theirs = values.get('kraft', []), values.get(other, [])
                pairs = [a / b for a, b in zip(mine, theirs) if b]
                return f'{statistics.median(pairs):.3g}' if pairs else ''
            cells = [median_range(values[n]) if values.get(n) else '' for n in names]
            lines.append('| ' + ' | '.join([row, label, *cells, *map(ratio, others)]) + ' |')
    return '\n'.join(lines) + '\n'


def load_row_modules():
    """Imports every rows_*.py and adds its figures and goals to the tables."""
    files = sorted(glob.glob('rows_*.py', root_dir=os.path.join(TOP, 'tests', 'bench')))
    modules = [importlib.import_module(name.removesuffix('.py')) for name in files]
    for module in modules:
        known = {key for key, _, _ in FIGURES}
        FIGURES.extend(f for f in getattr(module, 'FIGURES', []) if f[0] not in known)
        MARKS.extend(getattr(module, 'MARKS', []))
        LIMITS.extend(getattr(module, 'LIMITS', []))
    return modules


def main():
    modules = load_row_modules()
    all_rows = ROWS + [row for module in modules for row in module.ROWS]
    args = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    args.add_argument('--rows', default=','.join(all_rows), help='rows to run: ' + ' '.join(all_rows))
    args.add_argument('--short', action='store_true', help='smaller loads and shorter waits in the cluster rows')
    args.add_argument('--pairs', type=int, default=5, help='how often every peer runs a row')
    args.add_argument('--peers', default='kraft,kafka,null', help='of ' + ' '.join(PEERS))
    args.add_argument('--unsynced', action='store_true', help='turn syncing off for the peer "kraft" itself, for the rows that have no other peer')
    args.add_argument('--build', default=os.path.join(TOP, 'build'), help='build directory')
    args.add_argument('--work', help="directory for the brokers' data, such as a tmpfs (default: the build directory)")
    args.add_argument('--programs', help='build directory of the server that is measured as peer "kraft" (default: --build)')
    args.add_argument('--warm-seconds', type=float, default=900, help='how long Kafka may take to get warm in the rows on three nodes that wait for it')
    args.add_argument('--baseline', help='build directory of another Kraft version, measured as peer "baseline"')
    args.add_argument('--kafka', default='', help="folder of Apache Kafka's jars; fetched by Maven when it is missing")
    args.add_argument('--idle', type=float, default=60, help='seconds to wait in M1')
    args.add_argument('--duration', type=float, default=600, help='seconds that N6, N7, N8, N11 and N12 run')
    args.add_argument('--soak-seconds', type=int, default=1800, help='length of Q3')
    args.add_argument('--json', help='file for every run of every peer')
    args.add_argument('--markdown', help='file for the table')
    opts = args.parse_args()
    opts.rows, opts.peers = opts.rows.split(','), opts.peers.split(',')
    if unknown := [r for r in opts.rows if r not in all_rows] + [p for p in opts.peers if p not in PEERS]:
        args.error(f'unknown rows or peers: {", ".join(unknown)}')
    if ('baseline' in opts.peers) != bool(opts.baseline):
        args.error('the peer "baseline" and --baseline go together')
    signal.signal(signal.SIGTERM, lambda *_: sys.exit('terminated'))  # stops the servers on the way out
    opts.build = os.path.abspath(opts.build)
    opts.programs = os.path.abspath(opts.programs or opts.build)
    opts.kafka = opts.kafka or os.path.join(opts.build, 'kafka-lib')
    with open('/proc/sys/net/ipv4/tcp_congestion_control') as f:
        congestion = f.read().strip()
    if congestion != 'cubic':
        print(f'congestion control is {congestion}: set net.ipv4.tcp_congestion_control=cubic, or loopback is paced', file=sys.stderr)
    bench = Bench(opts)
    try:
        bench.run(modules)
    finally:
        bench.save()
        table = verdicts(bench.results) + '\n' + markdown(bench.results, opts.peers)
        if opts.markdown:
            with open(opts.markdown, 'w') as f:
                f.write(table)
        print(table)


if __name__ == '__main__':
    main()
