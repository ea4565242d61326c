# SPDX-License-Identifier: Apache-2.0
"""What short-lived clients leave behind, on one node with the memory budget of the chart's 2 GiB container.

T4   2,000,000 transactional ids, of which a tenth commits a record, and 200,000 groups that commit once or twice; --short: a tenth
     of both on a tenth of the budget, which ends before the memory for producers levels off. The run fails if one is refused, if health
     finds the memory low, or if a producer or group that is there from the start gets an error or loses its offset: busy and quiet
     ones, a stopped job that repeats its last commit, a producer that waits for its first transaction, and a group with one commit.
"""
import contextlib
import signal
import struct
import sys
import time
import types

import group_wire
import kraft
import txn_wire
import wire
from brokers import OWN_PEERS
from rows_transactions import coordinator_port

ROWS = ['T4']
FIGURES = [('ids_per_s', 'ids/s', 1), ('late_growth_percent', '% growth of anonymous memory in the last quarter', -1)]
LIMITS = [('T4', 'late_growth_percent', 'T4 % growth of memory in the last quarter', 5)]

BUDGET_BYTES, ROUNDS, IDS_PER_ROUND, GROUPS_PER_ROUND, PARTITIONS, TOPIC = (2 << 30) // 8 * 5, 2000, 1000, 100, 6, 'bench'


def exchange(client, api, version, bodies, error_at):
    """Sends all requests at once, and gives their answers, each behind its error code."""
    first = client.correlation + 1
    for body in bodies:
        client.send(api, version, body)
    answers = [client.receive(first + i) for i in range(len(bodies))]
    for answer in answers:
        answer.at = error_at
        if error := answer.i16():
            raise SystemExit(f'T4: API {api} was refused with error {error}')
    return answers


def take_ids(client, names):
    """As a sink does for each checkpoint; most of its subtasks have nothing to write."""
    granted = exchange(client, txn_wire.INIT_PRODUCER_ID, 1, [name + struct.pack('>i', 900000) for name in names], 4)
    writers = [(name, answer.i64(), answer.i16()) for name, answer in zip(names[::10], granted[::10], strict=True)]
    identities = [name + struct.pack('>qh', producer, epoch) for name, producer, epoch in writers]
    partition = struct.pack('>i', 1) + wire.string(TOPIC) + struct.pack('>ii', 1, 0)
    exchange(client, txn_wire.ADD_PARTITIONS, 2, [identity + partition for identity in identities], 18 + len(TOPIC))
    now = int(time.time() * 1000)
    exchange(client, wire.PRODUCE, 7, [name + struct.pack('>hi', -1, 30000) + partition
                                       + wire.data(wire.batch(attributes=0x10, producer=(producer, epoch, 0), time=now))
                                       for name, producer, epoch in writers], 14 + len(TOPIC))
    exchange(client, txn_wire.END_TXN, 2, [identity + b'\1' for identity in identities], 4)


def commit_groups(client, names):
    offsets = wire.array([wire.string(TOPIC) + wire.array([struct.pack('>iqh', p, 1, 0) for p in range(PARTITIONS)])])
    exchange(client, group_wire.OFFSET_COMMIT, 5, [name + struct.pack('>ih', -1, 0) + offsets for name in names + names[::2]], 18 + len(TOPIC))


def transact(producer):
    assert (producer.send(TOPIC, 'lasting', 1), producer.end()) == (wire.NONE, wire.NONE)


@contextlib.contextmanager
def bystanders(node):
    """Applications that have hardly used their names, and come back after the block."""
    stopped = [txn_wire.Producer([node], f'invoices-{task}-{checkpoint}', version=1) for checkpoint in range(120) for task in range(8)]
    for producer in stopped:
        assert (producer.send('others', producer.name), producer.end()) == (wire.NONE, wire.NONE)
    waiting = txn_wire.Producer([node], 'payments')
    with group_wire.Member(node.port, 'nightly-export') as nightly:
        assert nightly.commit('others', 2 * len(stopped)) == wire.NONE  # each record has its marker
    yield
    assert {producer.end() for producer in stopped} == {wire.NONE}
    assert (waiting.send('others', waiting.name), waiting.end()) == (wire.NONE, wire.NONE)
    with group_wire.Member(node.port, 'nightly-export') as nightly:
        assert nightly.committed('others') == (wire.NONE, 2 * len(stopped))
    reader = types.SimpleNamespace(address=f'{kraft.HOST}:{node.port}')
    kraft.wait_for('each record once', lambda: txn_wire.read(reader, 'others') == sorted(producer.name for producer in (*stopped, waiting)))


def soak(node, rounds):
    with contextlib.ExitStack() as stack:
        client = stack.enter_context(wire.Client(node.port, timeout=120))
        client.create_topics([TOPIC, 'others'], PARTITIONS)
        for number in range(500):  # until every shard has loaded
            coordinator_port(node, f'first-{number}')
            group_wire.coordinator([node], f'first-{number}')
        stack.enter_context(bystanders(node))
        busy, quiet = (txn_wire.Producer([node], name, version=1) for name in ('busy', 'quiet'))
        reader, idle = (stack.enter_context(group_wire.Member(node.port, name)) for name in ('reader', 'idle'))
        idle.join_alone(session_ms=1800000)
        assert idle.commit(TOPIC, 7) == wire.NONE
        for _ in range(2):
            transact(quiet)
        begun, memory = time.monotonic(), []
        for n in range(rounds):
            take_ids(client, [wire.string(f'orders-sink-{subtask}-{n}') for subtask in range(IDS_PER_ROUND)])
            commit_groups(client, [wire.string(f'task-{n}-{i}') for i in range(GROUPS_PER_ROUND)])
            transact(busy)
            assert reader.committed(TOPIC) == (wire.NONE, n - 1) and reader.commit(TOPIC, n) == wire.NONE
            if (n + 1) % (rounds // 8) == 0:
                memory.append(node.memory()[1])
                print(f'T4 {node.name}: {(n + 1) * IDS_PER_ROUND} ids, {memory[-1]:.0f} MiB', file=sys.stderr, flush=True)
        seconds = time.monotonic() - begun
        transact(quiet)
        assert (idle.heartbeat(), idle.committed(TOPIC)) == (wire.NONE, (wire.NONE, 7))
    health = kraft.admin(f'{kraft.HOST}:{node.port}', 'health').stdout
    assert 'a share of the memory' not in health and 'ids orders-sink-*-* last' in health and 'groups task-*-* last' in health, health
    return {'ids_per_s': rounds * IDS_PER_ROUND / seconds, 'late_growth_percent': 100 * (memory[-1] / memory[-3] - 1),
            'rss_mib': node.memory()[0], 'anon_mib': memory[-1]}


def run(bench, _rows):
    divisor = 10 if bench.opts.short else 1
    for name in (peer for peer in bench.opts.peers if peer in OWN_PEERS):
        node = bench.single(name)
        node.settings |= {'kraft.memory.budget.bytes': BUDGET_BYTES // divisor, 'group.initial.rebalance.delay.ms': 0}
        try:
            node.start()
            bench.record('T4', node, soak(node, ROUNDS // divisor))
        finally:
            node.stop(signal.SIGKILL)
