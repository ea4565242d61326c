# SPDX-License-Identifier: Apache-2.0
"""The memory budget on a node with 512 MiB: crowds that hold memory, and real use that must still fit."""
import contextlib
import functools
import json
import socket
import struct

import group_wire
import guarded
import kraft
import monitoring
import oversized
import pytest
import txn_wire
import wire

MIB = 1 << 20
THROTTLING_QUOTA_EXCEEDED = 89
ALL_TOPICS = oversized.Request('Metadata', 7, {'string': b''}).frame({('topics',): -1})


@pytest.fixture
def node(cluster):
    node = oversized.capped_node(cluster)
    with wire.Client(node.port) as client:
        client.create_topics(['t'])
    return node


def growth_mib(node, before):
    """Of the peak of its resident memory; 0 under sanitizers."""
    with open(f'/proc/{node.process.pid}/status') as f:
        peak = next(int(line.split()[1]) for line in f if line.startswith('VmHWM'))
    return 0 if kraft.SANITIZED else peak - before >> 10


@contextlib.contextmanager
def crowd(node, frame, count, times=1):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(oversized.send_unread(node.port, frame, times)) for _ in range(count)]


def assert_serves(node):
    with wire.Client(node.port, timeout=60) as client:
        error, offset = client.produce('t', wire.batch())
        assert error == wire.NONE and client.fetch('t', offset)[2][0][3]


def wait_until_idle(node):
    kraft.wait_for('an idle budget', lambda: oversized.used(node, 'requests') < 4 * MIB, 60, 0.1)


def padded_fetch(padding):
    """Waits ten minutes for records, with an unknown tagged field."""
    values = {'string': b't', 'replicaId': -1, 'maxWaitMs': 600000, 'minBytes': MIB, 'maxBytes': MIB, 'partitionMaxBytes': MIB,
              'sessionEpoch': -1, 'currentLeaderEpoch': -1, 'lastFetchedEpoch': -1}
    frame = oversized.Request('Fetch', 12, values).frame({('forgottenTopicsData',): 0})
    return wire.data(frame[4:-1] + b'\1\x63' + oversized.uvarint(padding) + bytes(padding))


def test_a_client_that_does_not_read_is_paused_and_loses_nothing(node):
    with wire.Client(node.port, timeout=60) as client:
        client.create_topics(['wide'], 1000)
        before = node.memory_kib()[0]
        client.socket.sendall(ALL_TOPICS * 1500)  # 45 MiB of responses
        assert_serves(node)
        assert len({len(client.receive().body) for _ in range(1500)}) == 1
    assert growth_mib(node, before) < 30 and oversized.refusals(node, 'requests') == 0


def test_the_largest_of_many_clients_that_do_not_read_are_closed(node):
    echoed = oversized.Request('DescribeGroups', 5, {'string': b'x' * 30000}).frame({('groups',): 400})
    before = node.memory_kib()[0]
    with crowd(node, echoed, 50):  # 600 MiB of responses
        assert_serves(node)
        assert oversized.refusals(node, 'requests') > 0
    wait_until_idle(node)
    assert growth_mib(node, before) < 256


@pytest.mark.slow
def test_waiting_requests_are_charged_and_end_when_their_client_hangs_up(node):
    before = node.memory_kib()[0]
    with crowd(node, padded_fetch(20 * MIB), 30):
        assert_serves(node)
        kraft.wait_for('room for others', lambda: 20 * MIB < oversized.used(node, 'requests') <= 64 * MIB, 60, 0.1)
    wait_until_idle(node)
    assert growth_mib(node, before) < 256


@pytest.mark.skipif(kraft.SANITIZED, reason='sanitizers reserve memory of their own')
def test_an_idle_node_leaves_its_data_limit_to_the_budget(node):
    with open(f'/proc/{node.process.pid}/status') as f:
        assert next(int(line.split()[1]) for line in f if line.startswith('VmData')) < 48 << 10


def test_frames_that_only_begin_reserve_little(node):
    with crowd(node, struct.pack('>i', 100 * MIB) + bytes(32 << 10), 50):
        assert_serves(node)


def test_a_broker_forwards_no_request_with_too_many_elements(node):
    frame = oversized.Request('DeleteTopics', 4, {'string': b''}).frame({('topicNames',): 8000000})
    before = node.memory_kib()[0]
    with oversized.send_unread(node.port, frame) as s:
        assert oversized.has_reacted(s, 60) and s.recv(1) == b''
    assert 'could not be forwarded' not in node.log_tail() and 'needs too much memory' in node.log_tail()
    assert growth_mib(node, before) < 64


def test_a_broker_is_described_only_a_few_times_in_one_request(node):
    with guarded.Connection(node.port) as connection:
        results = connection.ask('DescribeConfigs', 4, {'resources': [{'resourceType': 4, 'resourceName': '1'}] * 100})['results']
    assert [r['errorCode'] for r in results] == [wire.NONE] * 16 + [wire.INVALID_REQUEST] * 84


def test_requests_for_100000_partitions_and_large_batches_fit(node):
    names = [f'topic-with-an-ordinary-name-{i}' for i in range(100000)]
    with wire.Client(node.port, timeout=60) as client:
        error, session, found = client.fetch(None, 0, epoch=0, topics=[(name, [(0, 0)]) for name in names[:50000]] + [('t', [(p, 0) for p in range(50000)])])
        assert (error, session, len(found)) == (wire.NONE, 0, 100000)  # unknown partitions earn no session
        assert client.call(wire.METADATA, 4, wire.array([wire.string(name) for name in names]) + b'\0').body.count(b'ordinary') == 100000
        assert client.produce('t', bytes(90 * MIB))[0] != wire.NONE  # answered, not closed
    assert oversized.used(node, 'fetch_sessions') == 0 and oversized.refusals(node, 'requests') == 0


def init_producer(client, transactional_id):
    def attempt():
        r = client.call(22, 1, wire.string(transactional_id) + struct.pack('>i', 60000))
        r.i32()
        error = r.i16()
        return error not in (group_wire.LOAD_IN_PROGRESS, group_wire.NOT_AVAILABLE, group_wire.NOT_COORDINATOR) and [error]
    return kraft.wait_for('a coordinator', attempt, 60)[0]


def reuse_id(client, transactional_id):
    """As by three producers in a row, so that the id is not spent."""
    return max(init_producer(client, transactional_id) for _ in range(3))


def test_spent_ids_are_forgotten_oldest_first_and_others_stay(cluster):
    node = oversized.capped_node(cluster, {'kraft.memory.budget.bytes': 16 * MIB, 'transaction.state.log.num.partitions': 4})
    with wire.Client(node.port) as client:
        client.create_topics(['t'])
    quiet, busy = txn_wire.Producer([node], 'quiet', version=1), txn_wire.Producer([node], 'busy')
    assert (quiet.send('t', 'a'), quiet.end(), quiet.send('t', 'b'), quiet.end(), busy.send('t', 'c')) == (wire.NONE,) * 5
    waiting, stopped, own = (txn_wire.Producer([node], name, version=1) for name in ('waiting', 'stopped-0-1', '7'))
    assert (stopped.send('t', 'e'), stopped.end(), own.send('t', 'f'), own.end()) == (wire.NONE,) * 4
    for first in 0, 1000:
        with wire.Client(node.port) as client:
            assert {init_producer(client, f'{i:0700}') for i in range(first, first + 1000)} == {wire.NONE}
        listed = json.loads(kraft.admin(node.address, 'txn', 'list', '--output', 'json').stdout)
        kept = {int(row['transactional_id']) - first for row in listed if row['transactional_id'].isdigit()}
        assert set(range(700, 1000)) <= kept <= set(range(450, 1000))
        metrics = monitoring.Metrics(node)
        assert metrics.values('kraft_memory_forgotten_total', use='transactions')[0] > 500
        assert metrics.values('kraft_memory_forgotten_idle_seconds', use='transactions')[0] < 300
        health = kraft.admin(node.address, 'health').stdout
        assert 'a share of the memory' not in health and 'transactional ids like 000' in health
        node.stop()
        node.start()
    assert (quiet.send('t', 'd'), quiet.end(), busy.end()) == (wire.NONE,) * 3
    assert (waiting.send('t', 'g'), waiting.end(), stopped.end(), own.end()) == (wire.NONE, wire.NONE, wire.NONE, txn_wire.FENCED)


def test_short_lived_groups_are_forgotten_within_the_largest_family(cluster):
    node = oversized.capped_node(cluster, {'kraft.memory.budget.bytes': 16 * MIB, 'offsets.topic.num.partitions': 1})
    group_wire.coordinator([node], 'any')
    with group_wire.Member(node.port, '') as member:
        def commit(group, times):
            member.group = group
            return max(member.commit('t', offset, 50) for offset in range(times))

        def offset_of(group):
            member.group = group
            return member.committed('t')[1]

        member.create_topics(['t'], 50)
        assert commit('quiet', 1) == wire.NONE and {commit(f'once-{i}', 1) for i in range(500)} == {wire.NONE}
        assert [offset_of(group) for group in ('quiet', 'once-0', 'once-400')] == [0, -1, 0]
        assert {commit(f'twice-{i}', 2) for i in range(500)} == {wire.NONE}
        assert [offset_of(group) for group in ('twice-0', 'twice-420', 'once-499', 'quiet')] == [-1, 1, 0, 0]
    assert oversized.refusals(node, 'groups') == 0


def test_a_user_keeps_its_names_while_another_floods_the_same_family_also_after_a_restart(cluster):
    node = guarded.Node(cluster, ['quiet', 'busy'], {'kraft.memory.budget.bytes': 16 * MIB, 'allow.everyone.if.no.acl.found': True})
    offsets = wire.array([wire.string('t') + wire.array([struct.pack('>iqh', 0, 1, 0)])])

    def take(user, numbers):
        with node.connect(user) as client:
            client.create_topics(['t'])
            for key_type in b'\0', b'\1':
                client.call(10, 2, wire.string('any') + key_type)
            for name in (f'task-{number:08000}' for number in numbers):
                assert init_producer(client, name) == wire.NONE
                commit = wire.string(name) + struct.pack('>ih', -1, 0) + offsets
                kraft.wait_for('a commit', lambda commit=commit: client.call(group_wire.OFFSET_COMMIT, 5, commit).take('19xh') == wire.NONE)
            names = ([row['transactionalId'] for row in client.ask('ListTransactions', 0, {})['transactionStates']],
                     [row['groupId'] for row in client.ask('ListGroups', 3, {})['groups']])
        return [{int(name[-4:]) for name in kind} for kind in names]

    take('quiet', range(10))
    take('busy', range(10, 30))
    node.server.stop()
    node.server.start()
    assert [kept & set(range(30)) for kept in take('busy', range(30, 300))] == [set(range(10))] * 2
    assert 'task-* of user busy last' in kraft.admin(node.server.address, 'health').stdout


def test_long_transactional_ids_are_refused_at_the_limit_and_stored_ones_load(node):
    group_wire.find(node.port, 'id', group_wire.TRANSACTION)
    with wire.Client(node.port) as client:
        stored = next(i for i in range(1000) if reuse_id(client, f'{i:032000}') == wire.POLICY_VIOLATION)
        assert stored > 300 and init_producer(client, 'ordinary') == wire.NONE
    node.stop()
    node.extra['kraft.memory.budget.bytes'] = 16 * MIB
    node.write_config()
    node.start()
    with wire.Client(node.port) as client:
        assert {init_producer(client, f'{i:032000}') for i in range(20)} == {wire.NONE}
        kraft.wait_for('memory_full', lambda: 'clients are refused' in kraft.admin(node.address, 'health', check=False).stdout)
        assert init_producer(client, 'new') == wire.POLICY_VIOLATION
    assert oversized.used(node, 'transactions') > stored * 32000


def test_a_flood_of_producers_is_refused_and_other_partitions_go_on(cluster):
    node = oversized.capped_node(cluster, {'kraft.memory.budget.bytes': 16 * MIB})
    with wire.Client(node.port) as client:
        client.create_topics(['t', 'other'])
        errors = [client.produce('t', wire.batch(producer=(producer, 0, 0)))[0] for producer in range(4000)]
        assert set(errors[:3500]) == {wire.NONE} and errors[-1] == THROTTLING_QUOTA_EXCEEDED
        assert client.produce('t', wire.batch(producer=(0, 0, 0))) == (wire.NONE, 0)  # a duplicate
        assert {client.produce('other', wire.batch(producer=(producer, 0, 0)))[0] for producer in range(100)} == {wire.NONE}
    assert MIB < oversized.used(node, 'producers') < MIB * 1.3 and oversized.refusals(node, 'producers') > 0


def test_a_client_that_floods_a_coordinator_with_ids_leaves_room_for_others(cluster):
    node = oversized.capped_node(cluster, {'kraft.memory.budget.bytes': 16 * MIB})
    group_wire.find(node.port, 'id', group_wire.TRANSACTION)
    from_elsewhere = functools.partial(socket.create_connection, source_address=('127.0.0.2', 0))
    with wire.Client(node.port) as client, wire.Client(node.port, connect=from_elsewhere) as other:
        assert any(reuse_id(client, f'{i:03000}') == wire.POLICY_VIOLATION for i in range(1000))
        assert init_producer(other, f'{1000:03000}') == init_producer(client, f'{0:03000}') == wire.NONE


def test_a_slow_pattern_holds_up_neither_other_listings_nor_a_stop(node):
    group_wire.find(node.port, 'id', group_wire.TRANSACTION)
    with guarded.Connection(node.port) as connection:
        assert init_producer(connection, 'a' * 32000) == init_producer(connection, 'zürich') == wire.NONE
        slow = oversized.Request('ListTransactions', 2, {'string': b'.*' * 1000 + b'x', 'durationFilter': -1})
        with oversized.send_unread(node.port, slow.frame(dict.fromkeys(slow.arrays(), 0))) as s:
            listed = connection.ask('ListTransactions', 2, {'transactionalIdPattern': 'z.rich'})['transactionStates']
            assert [t['transactionalId'] for t in listed] == ['zürich']
            assert not oversized.has_reacted(s)
            node.stop()
