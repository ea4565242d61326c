# SPDX-License-Identifier: Apache-2.0
"""Three healthy nodes under conditions that resemble a failure. Nothing may be fenced, elected or removed from an ISR.

N6  full produce load with acks=all on every node, beside eight busy processes
N7  50 ms of delay in each direction between the nodes, under a light load
N8  all nodes frozen and resumed together, again and again, under a light load

Each row has its own cluster in network namespaces, and the rows run side by side for --duration seconds, for the peer "kraft".
The counts come from the metadata log; the nodes' logs tell which ISR removals took the quick path.
"""
import collections
import contextlib
import functools
import glob
import itertools
import json
import os
import re
import signal
import subprocess
import sys
import time

from hosted_trio import NAMES, HostedTrio, pause, side_by_side, wait

from delay_line import DelayLine

ROWS = ['N6', 'N7', 'N8']
ALARMS = {'fencings': 'fencings', 'elections': 'controller elections', 'leader_changes': 'partition leader changes',
          'quick_isr_removals': 'quick ISR removals'}
FIGURES = [*((key, label, -1) for key, label in ALARMS.items()), ('isr_changes', 'ISR changes', -1),
           ('acked_requests', 'requests acknowledged', 1), ('freezes', 'freezes', 1)]
LIMITS = [(row, key, f'{row} {label}', 0) for row in ROWS for key, label in ALARMS.items()]
BUSY_PROCESSES = 8
DELAY_SECONDS = 0.05
FREEZE_SECONDS = (0.4, 1, 3, 12)  # the last is longer than a broker's session
RESUMED_SECONDS = 3
SLICE_SECONDS = 10                # the generator is started anew this often, as it does not reconnect
PARTITIONS = 4
# One load for each node, which leads its topic.
FULL_LOADS = [['--batch-bytes', 1 << 20, '--window', 5], ['--batch-bytes', 16384, '--conns', 20], ['--window', 64]]
LIGHT_LOADS = [['--rate', 50, '--window', 64]] * 3
# Bounds the disk: about 64 MiB for each replica, and what is written in the second between two checks.
SETTINGS = {'log.retention.check.interval.ms': 1000, 'log.initial.task.delay.ms': 1000, 'log.segment.delete.delay.ms': 100,
            'log.segment.bytes': 32 << 20, 'log.retention.bytes': 32 << 20}


class Load:
    """Keeps a generator writing to one node."""

    def __init__(self, bench, trio, node, options):
        self.command = [*trio.hosts.command('clients'), os.path.join(bench.opts.build, 'tests', 'bench', 'load'), 'produce',
                        *map(str, ['--host', node.host, '--port', node.port, '--topic', node.name, '--partitions', PARTITIONS,
                                   '--acks', -1, '--seconds', min(SLICE_SECONDS, bench.opts.duration), *options])]
        self.process, self.totals = None, collections.Counter()

    def collect(self):
        """True if no generator runs."""
        if self.process and self.process.poll() is not None:
            if output := self.process.communicate()[0]:
                result = json.loads(output)
                self.totals.update(acked_requests=result['requests'] - result['errors'], bytes=result['bytes'])
            self.process = None
        return not self.process

    def keep_running(self):
        if self.collect():
            self.process = subprocess.Popen(self.command, stdout=subprocess.PIPE, text=True)

    def close(self):
        if self.process:
            end(self.process)


def end(process):
    process.kill()
    process.wait()


def count_alarms(trio):
    """Totals since the cluster was formatted."""
    counts = collections.Counter(dict.fromkeys([*ALARMS, 'isr_changes'], 0))
    quorum = trio.quorum()
    counts['elections'] = quorum['epoch']
    segments = sorted(glob.glob(f'{trio.nodes[quorum["leader"] - 1].data}/__cluster_metadata-0/*.log'))
    dump = subprocess.run([f'{trio.tools}/kraft-dump', 'log', '--records', '--output', 'json', *segments],
                          capture_output=True, text=True, check=False).stdout  # the last batch may be half written
    messages = [record['value'] for line in dump.splitlines() for record in json.loads(line).get('records', [])]
    assert any(m['type'] == 'RegisterBrokerRecord' for m in messages), 'the metadata log has lost its start'
    for kind, data in ((m['type'], m['data']) for m in messages):
        counts['fencings'] += kind == 'FenceBrokerRecord' or (kind == 'BrokerRegistrationChangeRecord' and data.get('fenced') == 1)
        if kind == 'PartitionChangeRecord':
            counts['leader_changes'] += data.get('leader', -2) != -2
            counts['isr_changes'] += data.get('isr') is not None
    for node in trio.nodes:
        counts['quick_isr_removals'] += len(re.findall(r'shrank the ISR(?!.*(?:reason=lag|replica\.lag\.time))', node.log_tail(10**6)))
    return counts


def freeze_all(trio, seconds):
    for node in trio.nodes:
        node.process.send_signal(signal.SIGSTOP)
    pause(seconds)
    for node in trio.nodes:
        node.process.send_signal(signal.SIGCONT)


def run_row(bench, row, network):
    with contextlib.ExitStack() as stack:
        if row == 'N7':
            stack.enter_context(contextlib.closing(DelayLine(network, NAMES, DELAY_SECONDS)))
        trio = stack.enter_context(HostedTrio(bench, 'kraft', network, settings=SETTINGS))
        for i, node in enumerate(trio.nodes):
            trio.create_topic(node.name, trio.nodes[i:] + trio.nodes[:i], PARTITIONS)
        before, freezes, lengths = count_alarms(trio), 0, itertools.cycle(FREEZE_SECONDS)
        loads = [stack.enter_context(contextlib.closing(Load(bench, trio, node, options)))
                 for node, options in zip(trio.nodes, FULL_LOADS if row == 'N6' else LIGHT_LOADS, strict=True)]
        for _ in range(BUSY_PROCESSES if row == 'N6' else 0):
            stack.callback(end, subprocess.Popen([*network.command('clients'), 'sh', '-c', 'while :; do :; done']))
        begun = resumed = time.monotonic()
        while time.monotonic() < begun + bench.opts.duration:
            for load in loads:
                load.keep_running()
            if row == 'N8' and time.monotonic() > resumed + RESUMED_SECONDS:
                freeze_all(trio, next(lengths))
                freezes, resumed = freezes + 1, time.monotonic()
            pause(0.05)
        for load in loads:
            wait('end of the load', load.collect)
        seconds = time.monotonic() - begun
        pause(RESUMED_SECONDS)
        counts, totals = count_alarms(trio), sum((load.totals for load in loads), collections.Counter())
        counts.subtract(before)
        assert all(node.running() for node in trio.nodes) and totals['acked_requests'], f'{row}: see {trio.keep_logs()}'
        if any(counts.values()):
            print(f'{row}: the logs are in {trio.keep_logs()}', file=sys.stderr)
        extra = {'N6': {'gb_per_s': totals['bytes'] / seconds / 1e9}, 'N8': {'freezes': freezes}}.get(row, {})
        bench.record(row, trio, {**counts, 'acked_requests': totals['acked_requests'], **extra})


def run(bench, rows):
    if 'kraft' in bench.opts.peers:
        side_by_side([functools.partial(run_row, bench, row) for row in rows])
