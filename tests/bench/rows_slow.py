# SPDX-License-Identifier: Apache-2.0
"""What slowness costs three combined nodes and their stock producers, all on default settings. README.md has the method.

N10l N10d N10p     one standby's link, disk or processor is slow: time until p99 is within three times the usual one; also Kafka
N10la N10da N10pa  the same for the active controller
N11l N11d N11p     the standby's fault lasts for --duration seconds: demotions and fencings
N12                a saturated cluster with one zone 30 ms away, for --duration seconds: the same
N12r               the same with records of 900 kB
N13                all disks take 300 ms a request, and the active controller is killed: time until all partitions take writes
N14                2,000 TLS and SCRAM logins reach one broker at once: the producers' p99 over the usual one
N15                an acks=1 topic gets more than the links can copy: latency of another topic

N11 and N12 run once, side by side. The others run one at a time, --pairs times. The nodes' logs are kept.
"""
import contextlib
import functools
import json
import os
import subprocess
import sys
import time
from collections.abc import Callable
from typing import Any

import stock_writes
from brokers import OWN_PEERS
from hosted_trio import NAMES, HostedTrio, pause, side_by_side, wait
from rows_failover import HERE
from rows_false_alarms import FULL_LOADS, PARTITIONS, SETTINGS, Load, count_alarms, end
from stock_writes import WINDOW_SECONDS, Writer

import certificates
import hosts
import kafka
import login_wave
import sasl
import slow_volume
import slowness
from delay_line import DelayLine

RECOVERY_ROWS = [f'N10{resource}{role}' for role in ('', 'a') for resource in 'ldp']
LASTING_ROWS = ['N11l', 'N11d', 'N11p', 'N12', 'N12r']
ROWS = [*RECOVERY_ROWS, *LASTING_ROWS, 'N13', 'N14', 'N15']
FIGURES = [('until_usual_s', 'until p99 is within 3 times the usual, s', -1), ('usual_p99_ms', 'usual p99 ms', -1),
           ('fault_p50_ms', 'p50 ms under the fault', -1), ('fault_p99_ms', 'p99 ms under the fault', -1),
           ('p99_over_usual', 'p99 over the usual', -1), ('demotions', 'demotions', -1), ('verdicts', 'demotions and fencings', -1),
           ('slow_broker', 'health lists slow_broker (1 = yes)', 1), ('late_percent', '% of writes over 3 times the usual p99', -1),
           ('failed_logins', 'failed logins', -1), ('wave_s', 'until the last login, s', -1)]
LIMITS = [*((f'{row}-{client}', key, f'{row}-{client} {kind}', limit)
            for rows, key, floor, goal in ((RECOVERY_ROWS, 'until_usual_s', 30, 10), (['N13'], 'pause_s', 10, 5), (['N14'], 'p99_over_usual', 10, 3))
            for row in rows for client in ('librdkafka', 'java') for kind, limit in (('floor', floor), ('goal', goal))),
          *((row, 'verdicts', f'{row} {kind}', limit) for row in LASTING_ROWS[:3] for kind, limit in (('floor', 5), ('goal', 1))),
          *((row, 'verdicts', f'{row} demotions and fencings', 0) for row in LASTING_ROWS[3:]),
          ('N14', 'failed_logins', 'N14 failed logins', 0)]
RECORD_BYTES = 2000  # about 1 MB/s from both producers
CAP_SECONDS = 60
ONSET_SECONDS = 20  # a fault may take this long to show, so an earlier recovery must still hold then
LINK_SHARE, DISK_SECONDS, PROCESSOR_SHARE = 0.75, 0.1, 0.03
ZONE_ROUND_TRIP_SECONDS = 0.03
# Two generators saturate. The third rests between its records, so that TCP has to open its window for each.
LARGE_LOADS = [['--record-bytes', 900_000, '--batch-bytes', 900_000, *more] for more in (['--window', 5], ['--conns', 4, '--window', 1], ['--rate', 2])]
ALL_DISKS_SECONDS = 0.3
LOGINS, LOGIN_PORT = 2000, 9094
NARROW_BYTES_PER_SECOND, FLOOD_BATCH_BYTES, FLOOD_SECONDS = 3_000_000, 16384, 45


class Trial(contextlib.ExitStack):
    """One run of a row on a new cluster."""

    def __init__(self, bench: Any, row: str, peer: str, network: hosts.Hosts) -> None:
        super().__init__()
        self.bench, self.row, self.network = bench, row, network
        self.trio = HostedTrio(bench, peer, network)
        self.set_delay: dict[int, Callable[[float], None]] = {}
        self.writers: list[Writer] = []
        self.before: Any = None

    def mount_volumes(self) -> None:
        for node in self.trio.nodes:
            path, self.set_delay[node.id] = self.enter_context(slow_volume.mounted(self.bench.work, self.network.prefix + node.name))
            node.data = os.path.join(path, 'data')

    def start_nodes(self) -> None:
        self.enter_context(self.trio)
        self.callback(lambda: print(f'{self.row} {self.trio.name}: the logs are in {self.trio.keep_logs()}', file=sys.stderr))
        for set_delay in self.set_delay.values():
            self.callback(set_delay, 0)
        self.before = count_alarms(self.trio) if self.trio.name != 'kafka' else None

    def start_writers(self, record_bytes: int = RECORD_BYTES, configs: tuple[str, ...] = ()) -> None:
        self.writers = stock_writes.start(self, self.trio, classes_of(self.bench), record_bytes, configs)

    def node(self, is_controller: bool) -> Any:
        leader = self.trio.quorum()['leader']
        return next(node for node in self.trio.nodes if (node.id == leader) == is_controller)

    def begin(self, fault: str) -> float:
        print(f'{self.row} {self.trio.name}: {fault} at {time.strftime("%T", time.gmtime())}', file=sys.stderr)
        return time.monotonic()

    def record(self, writer: Writer, **figures: float) -> None:
        self.bench.record(f'{self.row}-{writer.client}', self.trio, {'usual_p99_ms': writer.usual_p99 * 1000, **figures})

    def record_latencies(self, start: float, stop: float) -> None:
        for writer in self.writers:
            p50, p99 = (writer.quantile(share, start, stop) for share in (0.5, 0.99))
            self.record(writer, fault_p50_ms=p50 * 1000, fault_p99_ms=p99 * 1000, p99_over_usual=p99 / writer.usual_p99)

    def record_verdicts(self, **figures: float) -> None:
        """What the cluster has done since its start."""
        assert all(node.running() for node in self.trio.nodes), f'{self.row}: a node has ended'
        if self.trio.name == 'kafka':
            return
        counts = count_alarms(self.trio)
        counts.subtract(self.before)
        demotions = sum(node.log_tail(10**7).count('broker demoted') for node in self.trio.nodes)
        self.bench.record(self.row, self.trio, {**counts, 'demotions': demotions, 'verdicts': demotions + counts['fencings'],
                                                'slow_broker': int('"slow_broker"' in self.trio.run_admin('health').stdout), **figures})


def classes_of(bench: Any) -> str:
    return str(kafka.compile_source(f'{HERE}/kafka/AckTimes.java', os.path.join(bench.work, 'classes')))


def slow_one_node(trial: Trial) -> float:
    """Starts the cluster, the load and then the fault that the row's name selects. Returns the time of that."""
    resource = trial.row[3]
    if resource == 'd':
        trial.mount_volumes()
    trial.start_nodes()
    trial.start_writers(configs=('flush.messages=1',) if resource == 'd' else ())
    victim = trial.node(is_controller=trial.row.endswith('a'))
    if resource == 'l':
        written = sum(writer.usual_rate for writer in trial.writers) * RECORD_BYTES
        trial.enter_context(slowness.narrow_link(trial.network, victim.name, LINK_SHARE * written))
    elif resource == 'd':
        trial.set_delay[victim.id](DISK_SECONDS)
    else:
        trial.enter_context(slowness.slow_processor(victim.process, PROCESSOR_SHARE))
    return trial.begin(f'node {victim.id} became slow')


def is_usual(writer: Writer, start: float) -> bool:
    """Judges the window from `start` on, once it is over. A producer that waits for acks or has stopped sending fails it."""
    stop, limit = start + WINDOW_SECONDS, 3 * writer.usual_p99
    pause(max(0, stop + limit + 1 - time.monotonic()))
    return writer.acked_until() >= stop and len(writer.latencies(start, stop)) >= 0.8 * writer.usual_rate * WINDOW_SECONDS and \
        writer.quantile(0.99, start, stop) <= limit


def recovery(trial: Trial) -> None:
    begun = slow_one_node(trial)
    for writer in trial.writers:
        seconds = next((s for s in range(CAP_SECONDS) if is_usual(writer, begun + s) and is_usual(writer, begun + max(s, ONSET_SECONDS))),
                       CAP_SECONDS)
        stop = min(writer.acked_until(), begun + seconds + WINDOW_SECONDS)
        last = {'fault_p99_ms': writer.quantile(0.99, stop - WINDOW_SECONDS, stop) * 1000} if stop > begun + 1 else {}
        trial.record(writer, until_usual_s=seconds, capped=int(seconds == CAP_SECONDS), **last)
    trial.record_verdicts()


def lasting_fault(trial: Trial) -> None:
    begun, seconds = slow_one_node(trial), trial.bench.opts.duration
    pause(seconds + 1)
    for writer in trial.writers:
        found = writer.latencies(begun, begun + seconds)
        prompt = sum(latency <= 3 * writer.usual_p99 for latency in found)
        trial.record(writer, late_percent=100 - 100 * prompt / max(len(found), writer.usual_rate * seconds))
    trial.record_verdicts()


def distant_zone(trial: Trial) -> None:
    trio = trial.trio
    trial.enter_context(contextlib.closing(DelayLine(trial.network, NAMES, ZONE_ROUND_TRIP_SECONDS / 2, only=NAMES[-1])))
    for node in trio.nodes:
        node.extra = node.extra | SETTINGS | {'broker.rack': f'zone-{node.id}'}
    trial.start_nodes()
    trial.start_writers()
    for i, node in enumerate(trio.nodes):
        trio.create_topic(node.name, trio.nodes[i:] + trio.nodes[:i], PARTITIONS)
    loads = [trial.enter_context(contextlib.closing(Load(trial.bench, trio, node, options)))
             for node, options in zip(trio.nodes, LARGE_LOADS if trial.row == 'N12r' else FULL_LOADS, strict=True)]
    begun = trial.begin('the full load began')
    while time.monotonic() < begun + trial.bench.opts.duration:
        for load in loads:
            load.keep_running()
        pause(0.05)
    for load in loads:
        wait('end of the load', load.collect)
    assert all(load.totals['acked_requests'] for load in loads), f'{trial.row}: a generator wrote nothing'
    trial.record_verdicts(gb_per_s=sum(load.totals['bytes'] for load in loads) / (time.monotonic() - begun) / 1e9)
    trial.record_latencies(begun, begun + trial.bench.opts.duration)


def slow_failover(trial: Trial) -> None:
    trial.mount_volumes()
    trial.start_nodes()
    trial.start_writers()
    for set_delay in trial.set_delay.values():
        set_delay(ALL_DISKS_SECONDS)
    pause(WINDOW_SECONDS)
    victim = trial.node(is_controller=True)
    victim.process.kill()
    killed = trial.begin(f'node {victim.id} was killed')
    for writer in trial.writers:
        wait('acks after the kill', lambda w=writer: w.acked_until() > killed, 0.5)
        first = {partition: acked / 1e9 for partition, sent, acked in reversed(list(writer.producer.acks)) if sent / 1e9 > killed}
        trial.record(writer, pause_s=max(first.values()) - killed)


def logins(trial: Trial) -> None:
    authority = certificates.Authority(trial.bench.work)
    identity = authority.issue('node', ','.join(f'IP:{node.host}' for node in trial.trio.nodes), key=['rsa:2048'])
    for node in trial.trio.nodes:
        node.extra = node.extra | identity.properties() | sasl.listener_settings('SASL_SSL', [login_wave.MECHANISM]) | {
            'listeners': f'PLAINTEXT://{node.address},CONTROLLER://{node.host}:{node.controller_port},SASL_SSL://{node.host}:{LOGIN_PORT}',
            'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL',
            'inter.broker.listener.name': 'SASL_SSL', 'sasl.mechanism.inter.broker.protocol': login_wave.MECHANISM}
    trial.trio.format_options = sasl.ADD_SCRAM
    trial.start_nodes()
    victim = trial.node(is_controller=False)
    wave = subprocess.Popen([*trial.network.command('clients'), sys.executable, login_wave.__file__, victim.host, str(LOGIN_PORT),
                             authority.cert, str(LOGINS)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    trial.callback(end, wave)
    assert wave.stdout and wave.stdout.readline() == 'ready\n'
    trial.start_writers()
    begun = trial.begin(f'the logins reached node {victim.id}')
    succeeded = int(wave.communicate('\n')[0])
    ended = time.monotonic()
    trial.record_latencies(begun, ended)
    trial.record_verdicts(failed_logins=LOGINS - succeeded, wave_s=ended - begun)


def lagging_topic(trial: Trial) -> None:
    trio, leader = trial.trio, trial.trio.nodes[0]
    trial.start_nodes()
    trio.create_topic('flood', trio.nodes, stock_writes.PARTITIONS)
    for name in NAMES:
        trial.enter_context(slowness.narrow_link(trial.network, name, NARROW_BYTES_PER_SECOND))
    trial.start_writers(RECORD_BYTES // 10)
    begun = trial.begin('the flood began')
    copied = NARROW_BYTES_PER_SECOND / 2  # the leader sends each record twice
    flood = trial.network.inside('clients', os.path.join(trial.bench.opts.build, 'tests', 'bench', 'load'), 'produce', *map(str, [
        '--host', leader.host, '--port', leader.port, '--topic', 'flood', '--partitions', stock_writes.PARTITIONS, '--acks', 1, '--window', 1024,
        '--batch-bytes', FLOOD_BATCH_BYTES, '--rate', int(1.5 * copied / FLOOD_BATCH_BYTES), '--seconds', FLOOD_SECONDS]))
    trial.record_latencies(begun, begun + FLOOD_SECONDS)
    trial.record_verdicts(gb_per_s=json.loads(flood)['gb_per_s'])


def run_trial(bench: Any, row: str, peer: str, network: hosts.Hosts) -> None:
    scenarios = {'N10': recovery, 'N11': lasting_fault, 'N12': distant_zone, 'N13': slow_failover, 'N14': logins, 'N15': lagging_topic}
    with Trial(bench, row, peer, network) as trial:
        scenarios[row[:3]](trial)


def run(bench: Any, rows: list[str]) -> None:
    classes_of(bench)
    own = [peer for peer in bench.opts.peers if peer in OWN_PEERS]
    for row in (row for row in rows if row not in LASTING_ROWS):
        for peer in bench.in_turns([peer for peer in bench.opts.peers if peer != 'null'] if row in RECOVERY_ROWS else own):
            side_by_side([functools.partial(run_trial, bench, row, peer)])
            bench.save()
    if lasting := [functools.partial(run_trial, bench, row, peer) for row in rows if row in LASTING_ROWS for peer in own]:
        side_by_side(lasting)
