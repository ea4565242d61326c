# SPDX-License-Identifier: Apache-2.0
"""What a silent failure of one of three combined nodes costs librdkafka and Java producers on default settings.

N1u N1f N1c  a follower is unplugged, frozen, or cut from the leader alone: pause of acks
N2u N2f N2c  the same when that follower is the active controller
N3 N3a       the leader is unplugged, until Metadata names its successor; in N3a it is the active controller
N4 N4a       the leader is cut from the other nodes but not from clients: pause of acks; in N4a it is the active controller
N5           the leader is unplugged under producers with SHORT_TIMEOUTS: pause of acks
N5d          the same with default settings; a fifth of the trials and not for the baseline, as each takes a minute

Each node has a network namespace, which needs root, iproute2 and nft. Every trial gets a new cluster and new producers, and
the rows run side by side. --pairs is the number of trials. The pause is the longest time without an ack, so it includes up to
PERIOD_MS between two records. A trial ends after CAP_SECONDS (a third of that with --short) and then counts as that long.
"""
import contextlib
import functools
import itertools
import os
import signal
import statistics
import sys
import time
from collections import namedtuple

from hosted_trio import HostedTrio, pause, side_by_side, wait
from rows_failover import HERE, StockProducer

import kafka

CAP_SECONDS, CLIENT_CAP_SECONDS = 15, 75
PERIOD_MS = 20
SETTLE_SECONDS = 1.5  # of steady acks before the failure
TAIL_SECONDS = 1.5    # of steady acks after it, so that a second pause is not missed
TOPIC = 'silent'
CLIENTS = ('librdkafka', 'java')
SHORT_TIMEOUTS = {'librdkafka': 'socket.timeout.ms=2000 request.timeout.ms=1500 socket.connection.setup.timeout.ms=1000',
                  'java': 'request.timeout.ms=2000 socket.connection.setup.timeout.ms=1000'}


def unplug(trio, undo, victim, _leader):
    undo.callback(trio.hosts.cable, victim.name, True)
    trio.hosts.cable(victim.name, False)


def freeze(_trio, _undo, victim, _leader):
    victim.signal(signal.SIGSTOP)


def cut(trio, undo, victim, other):
    for source, at in itertools.permutations((victim.name, other.name)):
        trio.hosts.begin('cut', source, at)
        undo.callback(trio.hosts.end, 'cut', source, at)


def isolate(trio, undo, victim, _leader):
    for other in trio.nodes:
        if other is not victim:
            cut(trio, undo, victim, other)


# The victim leads or follows, and is the active controller or not. Floor and goal are in seconds.
Failure = namedtuple('Failure', 'cause leads is_controller figure floor goal')
FAILURES = {
    **{f'N1{c.__name__[0]}': Failure(c, False, False, 'pause_s', 1, 0.3) for c in (unplug, freeze, cut)},
    **{f'N2{c.__name__[0]}': Failure(c, False, True, 'pause_s', 2, 1) for c in (unplug, freeze, cut)},
    'N3': Failure(unplug, True, False, 'successor_s', 3, 2.5),
    'N3a': Failure(unplug, True, True, 'successor_s', 3, 2.5),
    'N4': Failure(isolate, True, False, 'pause_s', 4, 3),
    'N4a': Failure(isolate, True, True, 'pause_s', 4, 3),
    'N5': Failure(unplug, True, False, 'pause_s', None, None),
    'N5d': Failure(unplug, True, False, 'pause_s', None, None),
}
ROWS = list(FAILURES)
FIGURES = [('pause_s', 'pause s', -1), ('successor_s', 'new leader in Metadata s', -1), ('capped', 'trial ended at its cap (1 = yes)', -1)]


def result_names(row):
    return [f'{row}-{client}' for client in CLIENTS] if FAILURES[row].figure == 'pause_s' else [row]


LIMITS = [(name, f.figure, f'{name} {kind} s', limit) for row, f in FAILURES.items() if f.floor for name in result_names(row)
          for kind, limit in (('floor', f.floor), ('goal', f.goal))]


def now():
    return time.monotonic_ns() / 1e9


def longest_pause(producer, failed, cap):
    """Seconds; None until the producer has had acks for TAIL_SECONDS for records sent after the failure, or the cap is reached."""
    assert producer.process.poll() is None, f'{producer.process.args} ended'
    acks = [(sent / 1e9, acked / 1e9) for _, sent, acked in list(producer.acks)]
    resumed = next((acked for sent, acked in acks if sent > failed), None)
    if resumed is not None and acks[-1][1] > resumed + TAIL_SECONDS:
        return min(cap, max(b - a for (_, a), (_, b) in itertools.pairwise(acks) if b > failed))
    return cap if now() - acks[-1][1] > cap else None


def time_to_successor(trio, victim, begun, cap):
    """Until both other nodes name another leader."""
    for node in trio.nodes:
        while node is not victim and now() < begun + cap and trio.partition(TOPIC, node).leader in (victim.id, -1):
            pause(0.02)
    return min(cap, now() - begun)


def cast(trio, failure):
    """(victim, replicas). The active controller is the victim or the third replica."""
    controller = trio.nodes[trio.quorum()['leader'] - 1]
    first, second = (node for node in trio.nodes if node is not controller)
    victim, third = (controller, second) if failure.is_controller else (second, controller)
    return victim, [victim, first, third] if failure.leads else [first, victim, third]


def start_producer(trio, client, classes):
    program = [sys.executable, f'{HERE}/ack_times.py'] if client == 'librdkafka' else \
        ['java', '-Xmx128m', *kafka.JVM, '-cp', f'{kafka.classpath()}:{classes}', 'AckTimes']
    return StockProducer([*trio.hosts.command('clients'), *program, trio.bootstrap, TOPIC, '1', str(PERIOD_MS)])


def trial(trio, row, producer_of, cap):
    """One figure for each of the row's result names."""
    failure = FAILURES[row]
    victim, replicas = cast(trio, failure)
    trio.create_topic(TOPIC, replicas)
    producers = [producer_of(trio, client) for client in CLIENTS]
    for client, producer in zip(CLIENTS, producers, strict=True):
        producer.renew(f'bootstrap.servers={trio.bootstrap} {SHORT_TIMEOUTS[client] if row == "N5" else ""}')
        producer.acks.clear()
    wait('acks', lambda: all(producer.acks for producer in producers))
    pause(SETTLE_SECONDS)
    before = trio.partition(TOPIC, victim)
    if (before.leader, len(before.isr)) != (replicas[0].id, 3) or (trio.quorum()['leader'] == victim.id) != failure.is_controller:
        print(f'{row} {trio.name}: roles changed before the failure, see {trio.keep_logs()}', file=sys.stderr)
        return None
    with contextlib.ExitStack() as undo:
        begun = now()
        failure.cause(trio, undo, victim, replicas[0])
        failed = now()
        if failure.figure == 'successor_s':
            return [time_to_successor(trio, victim, begun, cap)]
        return [wait('end of the pause', functools.partial(longest_pause, producer, failed, cap), 0.1) for producer in producers]


def cap_of(bench, row):
    return CLIENT_CAP_SECONDS if row == 'N5d' else CAP_SECONDS / (3 if bench.opts.short else 1)


def run_row(bench, row, classes, network):
    peers = [peer for peer in bench.opts.peers if peer in ('kraft', 'unsynced') or (peer == 'baseline' and row != 'N5d')]
    trials, cap = -(-bench.opts.pairs // 5) if row == 'N5d' else bench.opts.pairs, cap_of(bench, row)
    ports, producers = itertools.count(9092, 2), {}  # new ports, so that no producer of an earlier trial finds the cluster

    def producer_of(trio, client):
        if client == 'librdkafka' and client in producers:  # only a JVM is worth keeping
            producers.pop(client).close()
        if client not in producers:
            producers[client] = start_producer(trio, client, classes)
        return producers[client]

    try:
        for _, peer in itertools.product(range(trials), peers):
            for _ in range(3):
                with HostedTrio(bench, peer, network, next(ports)) as trio:
                    figures = trial(trio, row, producer_of, cap)
                    if figures and os.environ.get('KRAFT_KEEP'):
                        print(f'{row} {peer}: logs in {trio.keep_logs()}', file=sys.stderr)
                if figures:
                    break
            else:
                raise SystemExit(f'{row} {peer}: three clusters in a row were not steady')
            for name, seconds in zip(result_names(row), figures, strict=True):
                bench.record(name, trio, {FAILURES[row].figure: seconds, 'capped': int(seconds >= cap)})
    finally:
        for producer in producers.values():
            producer.close()


def summary(bench, rows):
    def text(seconds, cap):
        return f'over {cap:g} s' if seconds >= cap else f'{seconds:.2f} s'

    for row in rows:
        for name in result_names(row):
            cells = []
            for peer, trials in bench.results.get(name, {}).items():
                values, cap = [t[FAILURES[row].figure] for t in trials], cap_of(bench, row)
                cells.append(f'{peer} {text(statistics.median(values), cap)} (longest of {len(values)}: {text(max(values), cap)})')
            print(f'{name}: ' + ', '.join(cells))


def run(bench, rows):
    classes = kafka.compile_source(f'{HERE}/kafka/AckTimes.java', os.path.join(bench.work, 'classes'))
    side_by_side([functools.partial(run_row, bench, row, classes) for row in rows])
    summary(bench, rows)
