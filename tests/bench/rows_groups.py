# SPDX-License-Identifier: Apache-2.0
"""Consumer groups. G1 to G3 run on three nodes, with three replicas of the offsets topic.

G1   a classic group of 500: from the last JoinGroup to the last SyncGroup answer
G2   a KIP-848 group of 500 on 1,000 partitions, heartbeats every 100 ms: from a join or leave until all are reconciled
G3   offset commits on 100 connections, all for one group; G3b: each for a group of its own
G4   memory of one node with 10,000 classic groups of one member and ten offsets; G4b: KIP-848 groups
"""
import concurrent.futures
import contextlib
import itertools
import json
import os
import signal
import struct
import subprocess

import group_wire
import wire
from warm_up import warm_up

ROWS = ['G1', 'G2', 'G3', 'G3b', 'G4', 'G4b']
FIGURES = [('rebalance_ms', 'rebalance ms', -1), ('join_us', 'answer to the join, with the assignor, us', -1)]
MARKS = [('G2', 'rebalance_ms', 'G2 rebalance ms', 0.5, None, -1, ''),
         ('G3', 'requests_per_s', 'G3 commits/s, one group', 3, None, 1, ''),
         ('G3b', 'requests_per_s', 'G3 commits/s, 100 groups', 3, None, 1, '')]
LIMITS = [('G1', 'rebalance_ms', 'G1 rebalance ms', 300), ('G2', 'rebalance_ms', 'G2 rebalance ms', 250),
          ('G4', 'rss_mib', 'G4 RSS MiB, classic', 47.6), ('G4b', 'rss_mib', 'G4 RSS MiB, KIP-848', 47.6)]

TOPIC, MEMBERS, CONNECTIONS, GROUPS, OFFSETS, SESSION_MS = 'bench', 500, 100, 10000, 10, 600000
SETTINGS = {'group.initial.rebalance.delay.ms': 0, 'group.consumer.assignment.interval.ms': 0,
            'group.consumer.heartbeat.interval.ms': 100, 'group.consumer.min.heartbeat.interval.ms': 100,
            'group.consumer.session.timeout.ms': SESSION_MS, 'group.consumer.max.session.timeout.ms': SESSION_MS,
            'socket.listen.backlog.size': 1024}


def measure(bench, trio, row, run_number):
    def located(group):
        return [group, group_wire.coordinator(trio.nodes, group).port]

    group = f'{row}-{run_number}'
    if row == 'G1':
        args = ['classic', 11, *located(group), MEMBERS]
    elif row == 'G2':
        args = ['consumer', 5, *located(group), MEMBERS]
    else:
        groups = [group if row == 'G3' else f'{group}-{i}' for i in range(CONNECTIONS)]
        args = ['commit', 2000 if bench.opts.short else 10000, *(word for g in groups for word in located(g))]
    cpu = trio.cpu()
    program = os.path.join(bench.opts.build, 'tests', 'bench', 'bench_groups')
    result = json.loads(subprocess.check_output([program, *map(str, args)]))
    return result | {'cpu_us_per_request': (trio.cpu() - cpu) * 1e6 / result['requests']}


def run_replicated(bench, names, rows):
    run_numbers = itertools.count()

    def warm_round():
        return sum(measure(bench, trios[-1], row, next(run_numbers))['cpu_us_per_request'] for row in rows)

    with contextlib.ExitStack() as stack:
        trios = []
        for name in names:
            trio = stack.enter_context(bench.trio(name, SETTINGS))
            trios.append(trio)
            trio.create_topic(TOPIC, 2 * MEMBERS, replicas=[1])
            group_wire.coordinator(trio.nodes, 'first')
            trio.wait_in_sync(group_wire.OFFSETS_TOPIC)
            if name == 'kafka':
                warm_up(bench, trio, rows[0], warm_round)
            else:
                warm_round()
        for trio in bench.in_turns(trios):
            for row in rows:
                bench.record(row, trio, measure(bench, trio, row, next(run_numbers)))


def add_groups(port, numbers, classic):
    topic = struct.pack('>hi', 0, 1) + wire.string(TOPIC)
    partitions = wire.array([struct.pack('>i', p) for p in range(OFFSETS)])
    with group_wire.Member(port, '') as member:
        for number in numbers:
            member.group, member.id, member.epoch = f'application-{number}', '', -1
            assert member.commit(TOPIC, number, OFFSETS) == wire.NONE
            if classic:
                member.join_alone(topic + partitions + bytes(4), metadata=topic + bytes(4), session_ms=SESSION_MS)
            else:
                member.id = f'{number:022}'
                assert len(member.beat(TOPIC)[1]) == OFFSETS


def run_memory(bench, name, row):
    node, threads = bench.single(name), 8
    node.settings |= SETTINGS
    try:
        node.start()
        group_wire.coordinator([node], 'first')
        with wire.Client(node.port) as client:
            client.create_topics([TOPIC], OFFSETS)
        for number in range(500):  # until every shard has loaded
            group_wire.coordinator([node], f'application-{number}')
        with concurrent.futures.ThreadPoolExecutor(threads) as pool:
            list(pool.map(lambda first: add_groups(node.port, range(first, GROUPS, threads), row == 'G4'), range(threads)))
        bench.record(row, node, dict(zip(('rss_mib', 'anon_mib'), node.memory(), strict=True)))
    finally:
        node.stop(signal.SIGKILL)


def run(bench, rows):
    replicated = [row for row in rows if not row.startswith('G4')]
    names = [peer for peer in bench.opts.peers if peer != 'null']
    if replicated:
        run_replicated(bench, names, replicated)
    for name in names:
        for row in rows:
            if row not in replicated:
                run_memory(bench, name, row)
