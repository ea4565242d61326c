# SPDX-License-Identifier: Apache-2.0
"""The group coordinator in real processes: failover, replication of its writes, its topic, and Kafka's recorded answers."""
import concurrent.futures
import glob
import os
import random
import signal
import struct
import subprocess
import sys

import group_wire
import kraft
import pytest
import recorded
import replicated
import wire
from group_wire import NOT_AVAILABLE, NOT_COORDINATOR, OFFSETS_TOPIC, Member, coordinator

SETTINGS = {'group.initial.rebalance.delay.ms': 0, 'group.consumer.assignment.interval.ms': 0,
            'offsets.topic.num.partitions': 1, 'kraft.network.loops': 2}
RECORDED = os.path.join(kraft.SHARED, 'vectors', 'groups')


def start_single(cluster, extra=None):
    node = cluster.single(extra=SETTINGS | (extra or {}))
    with wire.Client(node.port) as client:
        client.create_topics(['t'], partitions=2)
    return node


def start_brokers(cluster, count, extra=None):
    """(brokers, the coordinator of every group, another broker)."""
    brokers = replicated.start(cluster, count, extra=SETTINGS | (extra or {}))
    brokers.create_topic('t', [[11], [12]])
    leader = coordinator(brokers.nodes, 'g')
    return brokers, leader, next(n for n in brokers.nodes if n is not leader)


def test_members_and_offsets_survive_a_killed_coordinator(cluster):
    brokers, old, other = start_brokers(cluster, 3)
    classic, modern = Member(old.port, 'g'), Member(old.port, 'h', 'm')
    classic.join_alone()
    assert modern.beat('t') == (0, [0, 1])
    assert (classic.commit('t', 7), classic.at(other).commit('t', 8)) == (0, NOT_COORDINATOR)
    assert classic.at(other).committed('t') == (NOT_COORDINATOR, -1)
    old.kill()
    new = coordinator(brokers.running(), 'g')
    assert classic.at(new).committed('t') == (0, 7)
    assert classic.at(new).heartbeat() == 0
    assert classic.at(new).sync() == (0, b'mine')
    assert modern.at(new).beat('t') == (0, [0, 1])
    assert Member(new.port, 'h', 'second').beat('t') == (0, [])


def test_acknowledged_commits_survive_kills_in_mid_stream(cluster):
    brokers, leader, _ = start_brokers(cluster, 3, {'min.insync.replicas': 2})
    acked = [0]

    def commit_until_closed(member):
        while member.commit('t', acked[0] + 1) == 0:
            acked[0] += 1

    for _ in range(3):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            goal = acked[0] + 50
            writer = pool.submit(commit_until_closed, Member(leader.port, 'g'))
            try:
                kraft.wait_for('commits', lambda goal=goal: acked[0] >= goal)
            finally:
                leader.kill()
        assert isinstance(writer.exception(), OSError)
        killed, leader = leader, coordinator(brokers.running(), 'g')
        assert Member(leader.port, 'g').committed('t') in [(0, acked[0]), (0, acked[0] + 1)]
        killed.start()
        brokers.wait_isr(OFFSETS_TOPIC, [11, 12, 13])


def test_a_commit_is_neither_answered_nor_visible_before_it_is_replicated(cluster):
    _, leader, follower = start_brokers(cluster, 2, {'offsets.commit.timeout.ms': 300, 'broker.session.timeout.ms': 60000})
    member, bystander = Member(leader.port, 'g'), Member(leader.port, 'h')
    kraft.wait_for('first commit', lambda: bystander.commit('t', 1) == 0)
    follower.signal(signal.SIGSTOP)
    os.waitpid(follower.process.pid, os.WUNTRACED)
    assert member.commit('t', 2) == NOT_AVAILABLE
    assert member.committed('t') == (NOT_COORDINATOR, -1)
    assert bystander.committed('t') == (0, 1)
    follower.signal(signal.SIGCONT)
    kraft.wait_for('replicated commit', lambda: member.committed('t') == (0, 2))


def test_below_the_minimum_isr_changes_are_refused_and_reads_go_on(cluster):
    brokers, leader, follower = start_brokers(cluster, 2, {'min.insync.replicas': 2})
    member = Member(leader.port, 'g')
    member.join_alone()
    assert member.commit('t', 1) == 0
    follower.kill()
    brokers.wait_isr(OFFSETS_TOPIC, [leader.id])
    assert member.commit('t', 2) == NOT_AVAILABLE
    assert (member.heartbeat(), member.committed('t')) == (0, (0, 1))
    follower.start()
    kraft.wait_for('accepted commit', lambda: member.commit('t', 3) == 0)


def test_deleting_the_offsets_topic_releases_held_joins_and_forgets_the_groups(cluster):
    node = coordinator([start_single(cluster)], 'g')
    first, second = Member(node.port, 'g'), Member(node.port, 'g')
    first.join_alone()
    assert first.commit('t', 1) == 0
    second.send_join()
    kraft.wait_for('rebalance', lambda: first.heartbeat() == group_wire.REBALANCE_IN_PROGRESS)
    assert first.delete_topics([OFFSETS_TOPIC]) == [(OFFSETS_TOPIC, 0)]
    assert second.joined() == NOT_COORDINATOR
    coordinator([node], 'g')
    assert first.committed('t') == (0, -1)
    node.stop()


def test_requests_span_shards_and_survive_a_restart(cluster):
    node = start_single(cluster, {'offsets.topic.num.partitions': 7, 'log.flush.interval.messages': 1})
    groups = [f'g{i:02}' for i in range(20)]
    for group in groups:
        assert Member(coordinator([node], group).port, group).commit('t', 1) == 0
    with wire.Client(node.port) as client:
        r = client.call(group_wire.DELETE_GROUPS, 0, wire.array([wire.string(g) for g in groups[:10] * 2]))
    r.i32()
    assert r.array(lambda: (r.string(), r.i16())) == [(g, 0) for g in groups[:10]]
    node.stop()
    node.start()
    for group in groups:
        coordinator([node], group)
    with wire.Client(node.port) as client:
        r = client.call(group_wire.LIST_GROUPS, 0, b'')
    assert r.i16() == 0
    assert sorted(r.array(lambda: (r.string(), r.string()))) == [(g, '') for g in groups[10:]]


@pytest.mark.slow
def test_a_change_too_large_for_the_log_is_dropped_and_the_rest_kept(cluster):
    node = coordinator([start_single(cluster)], 'g')
    small, large = Member(node.port, 'g'), Member(node.port, 'h')
    small.join_alone()
    large.send_join()
    assert large.joined() == 0
    assert large.sync(bytes(17 << 20)) == (-1, b'')
    assert Member(node.port, 'mixed', 'm').beat('t')[0] == 0
    huge = Member(node.port, 'mixed')
    huge.send_join(metadata=bytes(33 << 20))
    assert huge.joined() == NOT_AVAILABLE
    kraft.wait_for('accepted commit', lambda: small.commit('t', 1) == 0)
    node.stop()


def test_groups_load_from_a_compacted_log(cluster):
    node = coordinator([start_single(cluster, {'offsets.topic.segment.bytes': 1 << 20, 'log.cleaner.backoff.ms': 50})], 'g')
    quiet, busy = Member(node.port, 'g', 'm'), Member(node.port, 'b' * 10000)
    assert quiet.beat('t') == (0, [0, 1])
    assert [busy.commit('t', offset) for offset in range(120)] == [0] * 120
    kraft.wait_for('compaction', lambda: len(replicated.log_bytes(node.data, OFFSETS_TOPIC)) < 500000)
    node.kill()
    coordinator([node.start()], 'g')
    assert (quiet.at(node).beat('t'), busy.at(node).committed('t')) == ((0, [0, 1]), (0, 119))


def test_of_stored_transactions_only_committed_ones_are_loaded(cluster):
    def commit(base, producer, offset):
        key = b'\0\1' + wire.string('g') + wire.string('t') + bytes(4)
        value = struct.pack('>hqihq', 3, offset, -1, 0, 0)
        return wire.batch(records=wire.record(0, value, key), attributes=0x10, base=base, producer=(producer, 0, 0))

    def marker(base, producer, committed):
        record = wire.record(0, bytes(6), struct.pack('>hh', 0, committed))
        return wire.batch(records=record, attributes=0x30, base=base, producer=(producer, 0, -1))

    node = coordinator([start_single(cluster)], 'g')
    assert Member(node.port, 'g').commit('t', 1) == 0
    node.kill()
    with open(f'{node.data}/{OFFSETS_TOPIC}-0/{0:020}.log', 'ab') as log:
        log.write(commit(1, 7, 70) + commit(2, 8, 80) + marker(3, 7, True) + marker(4, 8, False) + commit(5, 9, 90))
    coordinator([node.start()], 'g')
    assert Member(node.port, 'g').committed('t') == (0, 70)


def test_damaged_requests_leave_a_log_that_loads(cluster):
    node, dice, requests = coordinator([start_single(cluster)], 'g'), random.Random(1), []

    class Recorded(Member):
        def send(self, *request):
            requests.append(request)
            return super().send(*request)

    classic, modern = Recorded(node.port, 'g'), Recorded(node.port, 'g', 'm')
    classic.join_alone(bytes(10), metadata=bytes(2) + wire.array([wire.string('t')]) + bytes(4))
    assert (classic.heartbeat(), classic.commit('t', 1), classic.committed('t')) == (0, 0, (0, 1))
    assert (modern.beat('t')[0], modern.beat(regex='(t|u)+')[0]) == (0, 0)
    for api, version, body in dice.choices(requests, k=2000):
        damaged = bytearray(body)
        damaged[dice.randrange(len(body))] = dice.choice([0, 1, 0x7f, 0x80, 0xff, dice.randrange(256)])
        with wire.Client(node.port) as client:
            client.send(api, version, bytes(damaged))
            assert classic.committed('t')[0] == 0
    node.stop()
    coordinator([node.start()], 'g')
    assert Member(node.port, 'new', 'm').beat('t') == (0, [0, 1])


def test_a_replication_factor_that_was_set_is_kept_to(cluster):
    found = group_wire.find(start_single(cluster, {'offsets.topic.replication.factor': 2}).port, 'g')
    assert found.error == NOT_AVAILABLE
    assert 'offsets.topic.replication.factor' in found.message


def test_the_consumer_protocol_follows_the_feature_level(cluster):
    node = cluster.add(1, extra=SETTINGS)
    node.format(cluster.cluster_id, '--standalone', '--feature', 'group.version=0')
    member = Member(coordinator([node.start()], 'g').port, 'g', 'm')
    member.create_topics(['logs-1', 'other'], partitions=2)
    assert member.beat(regex='logs-.*') == (group_wire.UNSUPPORTED_VERSION, [])
    kraft.admin(node.address, 'features', 'set', '--feature', 'group.version=1')
    kraft.wait_for('assignment', lambda: member.beat(regex='logs-.*') == (0, [0, 1]))
    node.stop()


def test_config_resources_are_listed_by_type(cluster):
    topic, broker, group = 2, 4, 32
    client = wire.Client(start_single(cluster).port)

    def listed(*types):
        r = client.call(74, 1, bytes([0, len(types) + 1, *types, 0]))
        return r.take('5xh'), {(r.take(f'{r.take("B") - 1}s'), r.take('bx')) for _ in range(r.take('B') - 1)}

    assert client.alter_config(group, 'g', 'consumer.session.timeout.ms', '50000')[0] == 0
    assert client.alter_config(group, 'h', 'consumer.session.timeout.ms', '5')[0] == wire.INVALID_CONFIG
    kraft.wait_for('group config', lambda: listed(group) == (0, {(b'g', group)}))
    assert listed(topic, broker) == (0, {(b't', topic), (b'1', broker)})
    assert listed(127) == (group_wire.UNSUPPORTED_VERSION, set())


@pytest.mark.extended
@pytest.mark.skipif(not os.path.isdir(RECORDED), reason=f'{RECORDED} is missing; set KRAFT_SHARED')
@pytest.mark.parametrize('subject', ['admin', 'classic', 'consumer', 'migrate', 'offsets'])
def test_conversations_recorded_from_kafka(cluster, subject, tmp_path):
    with open(os.path.join(RECORDED, 'server.properties')) as f:
        node = cluster.single(extra=SETTINGS | recorded.KAFKAS_DEFAULTS | dict(line.strip().split('=') for line in f if '=' in line))
    scenarios = sorted(glob.glob(f'{RECORDED}/{subject}-*.jsonl'))
    join_again = (69, 25)  # UNKNOWN_MEMBER_ID instead of GROUP_ID_NOT_FOUND
    lines = [('classic-unknown-group', 6), ('consumer-unknown', 2), ('consumer-unknown', 3), ('migrate-static', 9)]
    scenarios = recorded.with_errors(scenarios, tmp_path, dict.fromkeys(lines, join_again))
    replay = [sys.executable, f'{RECORDED}/replay.py', '--bootstrap', node.address]
    appears = [path for path in scenarios if 'consumer-topic-appears' in str(path)]
    subprocess.run([*replay, *(path for path in scenarios if path not in appears)], check=True)
    for path in appears:  # the answers are Kafka's, but the group also gets the offset 0 in the new topic
        output = subprocess.run([*replay, path], capture_output=True, text=True, check=False).stdout
        assert output.startswith('consumer-topic-appears: log: OffsetCommit') and 'want 0 records, got 2: [{"offset": 0,' in output, output
    node.stop()
