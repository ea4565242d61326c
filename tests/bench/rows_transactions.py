# SPDX-License-Identifier: Apache-2.0
"""Transactions of version 2. T1 and T2 run on three nodes with three replicas and 1 KiB records.

T1   transactions of one record, one after the other; T1b: 50 such producers on 6 partitions
T2   throughput that a commit every 100 ms costs an idempotent producer with 5 requests in flight
T3   memory of one node with 100,000 idle transactional ids
"""
import contextlib
import json
import os
import signal
import struct
import subprocess

import group_wire
import kraft
import wire
from warm_up import warm_up

ROWS = ['T1', 'T1b', 'T2', 'T3']
FIGURES = [('transactions_per_s', 'transactions/s', 1), ('cpu_us_per_transaction', 'CPU us/transaction', -1),
           ('loss_percent', '% of throughput lost', -1)]
MARKS = [('T1', 'transactions_per_s', 'T1 transactions/s, 1 producer', 4, None, 1, ''),
         ('T1b', 'transactions_per_s', 'T1 transactions/s, 50 producers', 4, None, 1, '')]
LIMITS = [('T2', 'loss_percent', 'T2 % of throughput lost', 3), ('T3', 'rss_mib', 'T3 RSS MiB', 47.6)]

INIT_PRODUCER_ID, PRODUCERS, PARTITIONS, IDLE_IDS, CONNECTIONS = 22, 50, 6, 100000, 50
RETRIABLE = (group_wire.LOAD_IN_PROGRESS, group_wire.NOT_AVAILABLE, group_wire.NOT_COORDINATOR)
SETTINGS = {'log.retention.ms': -1}
# With the default of 20 ms, Kafka would sleep through most of each transaction.
KAFKA_SETTINGS = SETTINGS | {'add.partitions.to.txn.retry.backoff.ms': 1}


def send_init(client, transactional_id):
    client.send(INIT_PRODUCER_ID, 1, wire.string(transactional_id) + struct.pack('>i', 60000))


def initialized(client):
    error = client.receive().take('4xh')
    assert error == wire.NONE or error in RETRIABLE, error
    return error == wire.NONE


def coordinator_port(node, transactional_id):
    def loaded():
        found = group_wire.find(node.port, transactional_id, group_wire.TRANSACTION)
        if found.error:
            return None
        with wire.Client(found.port) as client:
            send_init(client, transactional_id)
            return initialized(client) and found.port
    return kraft.wait_for(f'coordinator of {transactional_id}', loaded, 120, 0.05)


def measure(bench, trio, row):
    topic = bench.new_topic()
    trio.create_topic(topic, PARTITIONS)
    leaders = {p.index: trio.nodes[p.leader - 1].port for p in trio.partitions(topic)}
    for partition in trio.partitions(topic):
        trio.write_first_record(topic, partition)
    args = ['loss' if row == 'T2' else 'rate', (2000 if bench.opts.short else 8000) * (2 if row == 'T2' else 1), topic]
    for number in range(PRODUCERS if row == 'T1b' else 1):
        port = coordinator_port(trio, f'producer-{number}')
        remote = [p for p in sorted(leaders) if leaders[p] != port]  # the usual case in a larger cluster
        partition = remote[number % len(remote)]
        args += [f'producer-{number}', port, partition, leaders[partition]]
    bench.prime(200 << 20)
    cpu = trio.cpu()
    program = os.path.join(bench.opts.build, 'tests', 'bench', 'bench_transactions')
    result = json.loads(subprocess.check_output([program, *map(str, args)]))
    if row != 'T2':
        result['cpu_us_per_transaction'] = (trio.cpu() - cpu) * 1e6 / result['transactions']
    bench.drop_topic(trio, topic)
    return result


def run_replicated(bench, names, rows):
    with contextlib.ExitStack() as stack:
        trios = []
        for name in names:
            trios.append(stack.enter_context(bench.trio(name, KAFKA_SETTINGS if name == 'kafka' else SETTINGS)))
            for row in rows * (4 if name == 'kafka' else 1):  # warms the cluster up
                measure(bench, trios[-1], row)
            if name == 'kafka':  # many producers have the JVM compile sooner
                warm_up(bench, trios[-1], 'T1', lambda: measure(bench, trios[-1], 'T1b')['cpu_us_per_transaction'])
        for trio in bench.in_turns(trios):
            for row in rows:
                bench.record(row, trio, measure(bench, trio, row))


def run_memory(bench, name):
    node = bench.single(name)
    node.settings |= {'transaction.state.log.replication.factor': 1, 'transaction.state.log.min.isr': 1}
    with contextlib.ExitStack() as stack:
        stack.callback(node.stop, signal.SIGKILL)
        node.start()
        port = coordinator_port(node, 'first')
        clients = [stack.enter_context(wire.Client(port)) for _ in range(CONNECTIONS)]
        for first in range(0, IDLE_IDS, CONNECTIONS):
            ids = {f'payments-pipeline-{first + i}': client for i, client in enumerate(clients)}
            for transactional_id, client in ids.items():
                send_init(client, transactional_id)
            for transactional_id, client in ids.items():
                if not initialized(client):
                    coordinator_port(node, transactional_id)
        bench.record('T3', node, dict(zip(('rss_mib', 'anon_mib'), node.memory(), strict=True)))


def run(bench, rows):
    names = [peer for peer in bench.opts.peers if peer != 'null']
    if replicated := [row for row in rows if row != 'T3']:
        run_replicated(bench, names, replicated)
    if 'T3' in rows:
        for name in names:
            run_memory(bench, name)
