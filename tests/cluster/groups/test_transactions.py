# SPDX-License-Identifier: Apache-2.0
"""Transactions in real processes: fencing, failover, restarts, compaction, the tools, and Kafka's recorded answers."""
import contextlib
import glob
import json
import os
import random
import signal
import struct
import subprocess
import sys

import kafka
import kraft
import monitoring
import pytest
import recorded
import replicated
import txn_wire
import wire
from terminal import at_terminal
from txn_wire import STATE_TOPIC, Producer, read

SETTINGS = {'transaction.state.log.num.partitions': 1, 'offsets.topic.num.partitions': 2, 'kraft.network.loops': 2}
UNVERIFIED = {'transaction.partition.verification.enable': 'false'}
RECORDED = os.path.join(kraft.SHARED, 'vectors', 'txn', 'flows')
both_versions = pytest.mark.parametrize('version', [1, 2])


def start_single(cluster, extra=None):
    node = cluster.single(extra=SETTINGS | (extra or {}))
    replicated.Brokers([node]).create_topic('t', [[node.id]] * 2)
    return node


def find_coordinator(brokers):
    kraft.wait_for(STATE_TOPIC, lambda: all(replicated.partitions(n, STATE_TOPIC) for n in brokers.nodes))
    return brokers.wait_leader(STATE_TOPIC)


def txn(node, *args):
    return json.loads(kraft.admin(node.address, 'txn', *args, '--output', 'json').stdout)


def wait_state(node, state):
    kraft.wait_for(state, lambda: txn(node, 'describe', '--transactional-id', 'tx')['state'] == state, 60, 0.05)


def wait_read(node, values, topic='t'):
    kraft.wait_for(f'committed {values}', lambda: read(node, topic) == values, 60, 0.05)


@both_versions
def test_records_and_offsets_commit_or_abort_together_across_restarts(cluster, version):
    node = start_single(cluster)
    p = Producer([node], version=version)
    assert (p.send('t', 'x'), p.send_offset('g', 't', 1), p.end(commit=False)) == (0, 0, 0)
    assert (p.send('t', 'a'), p.stable_offset('g', 't')) == (0, -1)
    assert (p.send('t', 'b', 1), p.send_offset('g', 't', 2)) == (0, 0)
    node.kill()
    node.start()
    assert (p.stable_offset('g', 't'), read(node, 't'), read(node, 't', 'read_uncommitted')) == (None, [], ['a', 'b', 'x'])
    node.stop()  # the markers will find logs that are not loaded
    node.start()
    assert p.end() == 0
    wait_state(node, 'CompleteCommit')
    assert (p.stable_offset('g', 't'), read(node, 't')) == (2, ['a', 'b'])
    node.stop()


@both_versions
def test_an_operator_commits_for_a_producer_or_learns_that_it_is_too_late(cluster, version):
    node = start_single(cluster)
    p = Producer([node], version=version)

    def commit():
        done = kraft.admin(node.address, 'txn', 'commit', 'tx', '--output', 'json', check=False)
        return done.returncode, done.stdout and json.loads(done.stdout)['outcome']

    assert commit() == (1, '')
    assert (p.send('t', 'a'), p.send_offset('g', 't', 2)) == (0, 0)
    assert [commit(), commit()] == [(0, 'committed')] * 2
    wait_read(node, ['a'])
    assert p.send('t', 'late') != 0
    wait_state(node, 'CompleteCommit')
    assert p.stable_offset('g', 't') == 2
    p = Producer([node], version=version)
    assert (p.send('t', 'b'), p.end(commit=False), commit()) == (0, 0, (1, 'aborted'))
    assert read(node, 't') == ['a']


def test_a_coordinator_that_may_be_deposed_tells_no_outcome(cluster):
    brokers = replicated.start(cluster, extra=SETTINGS)
    brokers.create_topic('t', [[11]])
    p = Producer(brokers.nodes)
    assert (p.send('t', 'a'), p.end()) == (0, 0)
    coordinator = find_coordinator(brokers)
    wait_state(coordinator, 'CompleteCommit')
    others = [n for n in brokers.controllers + brokers.nodes if n is not coordinator]
    try:
        for node in others:
            node.signal(signal.SIGSTOP)
        done = kraft.admin(coordinator.address, 'txn', 'commit', 'tx', '--timeout', '1', check=False)
    finally:
        for node in others:
            node.signal(signal.SIGCONT)
    assert done.returncode != 0 and not done.stdout
    assert txn(coordinator, 'commit', 'tx')['outcome'] == 'committed'
    coordinator.kill()
    assert txn(others[-1], 'commit', 'tx')['outcome'] == 'committed'


@both_versions
def test_fenced_and_confused_producers_append_nothing(cluster, version):
    node = start_single(cluster)
    old = Producer([node], version=version)
    assert old.send('t', 'old') == 0
    new = Producer([node], version=1)
    assert (old.produce('t', 'x'), old.produce('t', 'x', 1), old.end()) == (txn_wire.INVALID_EPOCH,) * 2 + (txn_wire.FENCED,)
    assert old.send_offset('g', 't', 1) in (txn_wire.INVALID_EPOCH, txn_wire.FENCED)
    assert (new.produce('t', 'x'), new.end()) == (txn_wire.ABORTABLE, txn_wire.INVALID_STATE)
    assert new.write_abort_marker('t', -1) == txn_wire.COORDINATOR_FENCED
    new.id += 1
    assert new.produce('t', 'x') == txn_wire.INVALID_ID_MAPPING
    assert (read(node, 't'), read(node, 't', 'read_uncommitted')) == ([], ['old'])


def test_a_request_cannot_carry_batches_of_two_producers(cluster):
    node = start_single(cluster)
    p, q = Producer([node], version=1), Producer([node], 'other', version=1)
    assert (p.add('t', 0), p.add('t', 1)) == (0, 0)
    batches = [struct.pack('>i', i) + wire.data(wire.batch(attributes=0x10, producer=(who.id, 0, 0))) for i, who in enumerate([q, p])]
    with wire.Client(node.port) as client:
        client.send(wire.PRODUCE, 7, wire.string('tx') + struct.pack('>hi', -1, 30000) + wire.array([wire.string('t') + wire.array(batches)]))
        assert client.produced() == [(txn_wire.INVALID_ID_MAPPING, -1)] * 2


def test_the_largest_timestamp_is_withheld_while_its_transaction_is_open(cluster):
    def offset_of_largest(isolation):
        body = struct.pack('>xibb2sbiiq3x', -1, isolation, 2, b'\2t', 2, 0, -1, -3)
        assert p.call(wire.LIST_OFFSETS, 7, body, 13) == 0
        return p.rest.take('8xq')

    node = start_single(cluster)
    replicated.Brokers([node]).produce('t', wire.batch())
    p = Producer([node])
    assert (p.send('t', 'a'), offset_of_largest(0), offset_of_largest(1)) == (0, 1, -1)


def test_a_commit_wakes_a_fetch_that_waits_for_more_bytes_than_the_marker_has(cluster):
    node = start_single(cluster)
    p = Producer([node])
    assert [p.send('t', 'a') for _ in range(10)] == [0] * 10
    with wire.Client(node.port) as client:
        topics = wire.array([wire.string('t') + struct.pack('>iiiqqi', 1, 0, -1, 0, -1, 1 << 20)])
        client.send(wire.FETCH, 11, struct.pack('>iiiibii', -1, 600000, 500, 1 << 20, 1, 0, -1) + topics + bytes(6))
        assert (read(node, 't'), p.end()) == ([], 0)
        assert len(client.fetched()[2][0][3]) > 500


def test_a_timeout_releases_readers_and_fences(cluster):
    node = start_single(cluster)
    slow, quick = Producer([node], timeout_ms=300), Producer([node], 'other')
    assert slow.send('t', 'x') in (0, txn_wire.INVALID_EPOCH)
    assert (quick.send('t', 'a'), quick.end()) == (0, 0)
    wait_read(node, ['a'])
    assert (slow.send('t', 'y'), slow.end()) == (txn_wire.INVALID_EPOCH, txn_wire.FENCED)


def test_pipelined_batches_wait_behind_the_one_being_verified(cluster):
    node = start_single(cluster)
    p = Producer([node])
    with wire.Client(node.port) as client:
        for i in range(10):
            client.send(*p.produce_request('t', str(i), i % 2))
        answers = [client.receive() for _ in range(10)]
    assert [(r.take('9xh'), r.i64()) for r in answers] == [(0, i // 2) for i in range(10)]


@both_versions
def test_a_new_coordinator_finishes_a_half_written_commit(cluster, version):
    brokers = replicated.start(cluster, extra=SETTINGS | {'transaction.state.log.min.isr': 1})
    p = Producer(brokers.nodes, version=version)
    coordinator = find_coordinator(brokers)
    absent, survivor = (n for n in brokers.nodes if n is not coordinator)
    brokers.create_topic('t', [[coordinator.id, survivor.id]])
    brokers.create_topic('u', [[absent.id]])
    assert (p.send('t', 'a'), p.send('u', 'b'), p.send_offset('g', 't', 5)) == (0, 0, 0)
    absent.kill()
    assert p.end() == 0
    coordinator.kill()
    wait_state(survivor, 'PrepareCommit')
    absent.start()
    wait_read(survivor, ['a'])
    wait_read(survivor, ['b'], 'u')
    assert (p.send('t', 'c'), p.stable_offset('g', 't')) == (0, 5)
    absent.stop()
    survivor.stop()


def test_open_and_aborted_transactions_move_with_their_partitions(cluster):
    brokers = replicated.start(cluster, 2, extra=SETTINGS | {'transaction.state.log.replication.factor': 1})
    p = Producer(brokers.nodes)
    old = find_coordinator(brokers)
    new = next(n for n in brokers.nodes if n is not old)
    brokers.create_topic('t', [[old.id]])
    assert (p.send('t', 'x'), p.end(commit=False), p.send('t', 'a')) == (0, 0, 0)
    kraft.admin(new.address, 'brokers', 'drain', '--broker', str(old.id), '--wait')
    old.stop()
    assert (p.send('t', 'b'), read(new, 't'), p.end()) == (0, [], 0)
    wait_read(new, ['a', 'b'])


def test_compaction_keeps_the_last_committed_value_and_the_open_transaction(cluster):
    node = start_single(cluster, {'log.cleaner.backoff.ms': 20, 'log.roll.ms': 1, 'log.retention.check.interval.ms': 50,
                                  'log.cleaner.min.cleanable.ratio': 0, 'log.cleanup.policy': 'compact'})
    p = Producer([node])
    for offset, (value, commit) in enumerate([('a', True), ('b', True), ('x', False)]):
        assert (p.send('t', value), p.send_offset('g', 't', offset), p.end(commit)) == (0, 0, 0)
    kraft.wait_for('compaction', lambda: read(node, 't', 'read_uncommitted') == ['b'], 60, 0.05)
    assert (p.send('t', 'y'), p.send_offset('g', 't', 9)) == (0, 0)
    kraft.wait_for('compacted state', lambda: replicated.log_bytes(node.data, STATE_TOPIC).count(b'\0\2tx') == 1, 60, 0.05)
    node.kill()
    node.start()
    assert (p.stable_offset('g', 't'), p.end(commit=False)) == (None, 0)
    wait_state(node, 'CompleteAbort')
    assert (p.stable_offset('g', 't'), read(node, 't')) == (1, ['b'])


def test_blockers_are_found_and_aborted(cluster):
    node = start_single(cluster, UNVERIFIED)
    assert (txn(node, 'list'), txn(node, 'blockers')) == ([], [])
    lost, slow, done = Producer([node], 'lost', version=1), Producer([node]), Producer([node], 'done')
    assert (lost.produce('t', 'x'), slow.send('t', 'y'), done.send('t', 'a'), done.end(), done.end(commit=False)) == (0,) * 5
    assert [t['transactional_id'] for t in txn(node, 'list', '--state', 'Ongoing')] == ['tx']
    assert txn(node, 'describe', '--transactional-id', 'tx')['topics'] == [{'topic': 't', 'partitions': [0]}]
    assert [(b['transactional_id'], b['state'], b['first_offset'], b['open_ms'] >= 0) for b in txn(node, 'blockers')] == [
        ('lost', 'Hanging', 0, True), ('tx', 'Ongoing', 1, True)]
    assert txn(node, 'blockers', '--older-than', '1h') == txn(node, 'blockers', '--topic', 't:1') == []
    for args, status, message in [(f'abort --topic t --producer-id {slow.id}', 1, 'abort it with --transactional-id'),
                                  ('abort --topic t --producer-id 999', 1, 'no open transaction'),
                                  ('abort --transactional-id done', 1, 'nothing was changed'),
                                  ('describe --transactional-id nobody', 1, 'does not exist'),
                                  ('abort --topic t', 2, 'give either'), ('list --state open', 2, 'Ongoing')]:
        refused = kraft.admin(node.address, 'txn', *args.split(), check=False)
        assert refused.returncode == status and message in refused.stderr, refused.stderr
    txn(node, 'abort', '--topic', 't:0', '--producer-id', str(lost.id))
    assert read(node, 't') == []
    txn(node, 'abort', '--transactional-id', 'tx')
    assert (read(node, 't'), txn(node, 'blockers'), slow.end()) == (['a'], [], txn_wire.FENCED)


def test_an_abort_shows_what_it_destroys_and_a_terminal_is_asked(cluster):
    node = start_single(cluster, UNVERIFIED)
    lost, job = Producer([node], 'lost', version=1), Producer([node], version=1)
    assert (job.add('t', 1), job.send('t', 'a'), job.send('t', 'b'), job.send_offset('g', 't', 1), lost.produce('t', 'x', 1)) == (0,) * 5
    offsets, records, producer = txn(node, 'abort', 'tx', '--dry-run')['destroys']
    assert [part['subject'] for part in (offsets, records, producer)] == ['__consumer_offsets', 't', 'tx']
    assert records['records'] == 2 and records['text'].startswith('Topic t loses the records of the transaction')
    assert 'within 2 offsets' in records['text'] and '2 records' not in records['text']
    hanging = 'abort', '--topic', 't:1', '--producer-id', str(lost.id)
    assert txn(node, *hanging, '--dry-run')[0]['destroys'][0]['records'] == 1
    for args in ('abort', 'tx'), hanging:
        status, shown = at_terminal(node, 'n\n', 'txn', *args)
        assert status == 1 and 'Topic t loses the records' in shown
    assert len(txn(node, 'blockers', '--topic', 't')) == 2
    assert at_terminal(node, 'y\n', 'txn', 'abort', 'tx')[0] == 0
    assert job.end() == txn_wire.FENCED


def test_timeouts_are_counted(cluster):
    node = monitoring.single(cluster, SETTINGS)
    replicated.Brokers([node]).create_topic('t', [[node.id]])
    assert monitoring.Metrics(node).values('kraft_transaction_timeouts_total') == [0]
    assert Producer([node], version=1, timeout_ms=50).add('t') == 0
    wait_state(node, 'CompleteAbort')
    assert monitoring.Metrics(node).values('kraft_transaction_timeouts_total') == [1]


def test_damaged_requests_leave_logs_that_load(cluster):
    node, dice = start_single(cluster), random.Random(1)
    p = Producer([node], version=1)
    assert (p.send('t', 'x'), p.send_offset('g', 't', 1), p.write_abort_marker('t', 0), p.end()) == (0,) * 4
    for api, version, body in [r for r in p.requests if r[0] != txn_wire.INIT_PRODUCER_ID] * 60:
        damaged = bytearray(body)
        damaged[dice.randrange(len(body))] = dice.choice([0, 1, 2, 127, 128, 255])
        with wire.Client(node.port) as client, contextlib.suppress(OSError):
            client.call(api, version, bytes(damaged))
    node.stop()
    fresh = Producer([node.start()], 'fresh')
    assert (fresh.send_offset('h', 't', 3), fresh.end()) == (0, 0)
    kraft.wait_for('offset', lambda: fresh.stable_offset('h', 't') == 3)


@pytest.mark.slow
def test_kafkas_transactions_command(cluster):
    def tool(args):
        out = kafka.tool('TransactionsCommand', '--bootstrap-server', node.address, *args.split())
        return [line.split() for line in out.splitlines()[1:]]

    node = start_single(cluster, UNVERIFIED)
    lost, slow = Producer([node], 'lost', version=1), Producer([node])
    assert (lost.produce('t', 'x'), slow.send('t', 'y')) == (0, 0)
    assert tool('list --transactional-id-pattern t.') == [['tx', '1', str(slow.id), 'Ongoing']]
    assert tool('describe --transactional-id tx')[0][-1] == 't-0'
    assert [row[:3] for row in tool('find-hanging --topic t --max-transaction-timeout 0')] == [['t', '0', str(lost.id)]]
    tool('abort --topic t --partition 0 --start-offset 0')
    tool('forceTerminateTransaction --transactionalId tx')
    assert (txn(node, 'blockers'), slow.end()) == ([], txn_wire.FENCED)


@pytest.mark.extended
@pytest.mark.skipif(not os.path.isdir(RECORDED), reason=f'{RECORDED} is missing; set KRAFT_SHARED')
@pytest.mark.parametrize('initials', ['a-f', 'g-m', 'n-p', 'q-z'])
def test_conversations_recorded_from_kafka(cluster, initials, tmp_path):
    with open(os.path.join(RECORDED, 'server.properties')) as f:
        node = cluster.single(extra=SETTINGS | recorded.KAFKAS_DEFAULTS | dict(line.strip().split('=') for line in f if '=' in line))
    # Kraft has no two-phase commit, and does not let a fenced producer abort its successor's transaction.
    scenarios = [name for name in sorted(glob.glob(f'{RECORDED}/[{initials}]*.jsonl'))
                 if not os.path.basename(name).startswith(('prepared-', 'init-while-open-old-epoch'))]
    late_commit = (txn_wire.INVALID_STATE, txn_wire.FENCED)
    scenarios = recorded.with_errors(scenarios, tmp_path, {('timeout', 7): late_commit, ('end-abort-repeated', 9): late_commit})
    for path in scenarios:
        # It expects a record to be newer than the marker before it, and a fast machine writes both in one millisecond.
        if path.name == 'read-list-offsets.jsonl':
            path.write_text(path.read_text().replace('"api":"DescribeTransactions"', '"times":200,"api":"DescribeTransactions"', 1))
    subprocess.run([sys.executable, f'{RECORDED}/play.py', '--bootstrap', node.address, *scenarios], check=True)
    node.stop()
