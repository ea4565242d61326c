# SPDX-License-Identifier: Apache-2.0
"""kraft-admin on many groups and topics: the requests do not grow with them, and follow leaders that move."""
import json
import struct

import group_wire
import kraft
import messages
import monitoring
import pytest
import replicated
import wire
from fake_kafka import FakeKafka
from kafka_disguise import INVALID_REQUEST, Disguise, receive_frame

FIRST_TIME = 1700000000000
NOT_LEADER_OR_FOLLOWER = 6
ASKED = ['Metadata', 'FindCoordinator', 'ListGroups', 'DescribeGroups', 'ConsumerGroupDescribe', 'OffsetFetch', 'ListOffsets',
         'DescribeConfigs', 'DeleteGroups', 'DescribeHistory']
SETTINGS = {'kraft.http.console': 'off', 'offsets.topic.num.partitions': 3, 'log.retention.ms': -1}


def ask(address, line):
    return json.loads(kraft.admin(address, *line.split(), '-o', 'json').stdout)


def fill(brokers, assignment, records):
    """The record at offset N is N milliseconds younger than the first."""
    brokers.create_topic('t', assignment)
    for partition in range(len(assignment)):
        brokers.produce('t', wire.batch(time=FIRST_TIME), partition)
        with wire.Client(brokers.wait_leader('t', partition).port) as client:
            for offset in range(1, records):
                assert client.produce('t', wire.batch(time=FIRST_TIME + offset), partition) == (wire.NONE, offset)


def commit(brokers, numbers, partitions):
    """Group N is at offset N."""
    for number in numbers:
        name = f'g{number:03}'
        with group_wire.Member(group_wire.coordinator(brokers.nodes, name).port, name) as member:
            assert member.commit('t', number, partitions) == wire.NONE


def requests(brokers, line, apis=ASKED):
    def total():
        metrics = monitoring.Metrics(*brokers.nodes)
        return sum(sum(metrics.values('kafka_network_requestmetrics_requests_total', request=api)) for api in apis)
    before = total()
    kraft.admin(brokers.bootstrap, *line.split())
    return total() - before


def assert_own_times(address, count):
    times = [{row['next_timestamp'] for row in group['partitions']} for group in ask(address, 'groups describe g*')]
    assert times == [{FIRST_TIME + number} for number in range(count)]


class EachPartitionOnce(Disguise):
    """Like Apache Kafka, it refuses a ListOffsets that names a partition twice."""
    refusals = 0

    def respond(self, server, request):
        server.sendall(struct.pack('>i', len(request)) + request)
        response = receive_frame(server)
        api, version = struct.unpack_from('>hh', request)
        if api != messages.apis()['ListOffsets']['key']:
            return response
        body = messages.turn('ListOffsetsResponseData', version, hex=response[5:].hex())['json']
        rows = [row for topic in body['topics'] for row in topic['partitions']]
        if len({row['partitionIndex'] for row in rows}) == len(rows):
            return response
        self.refusals += 1
        for row in rows:
            row.update(errorCode=INVALID_REQUEST, timestamp=-1, offset=-1)
        return response[:5] + bytes.fromhex(messages.turn('ListOffsetsResponseData', version, json=body)['hex'])


def test_the_time_lag_on_a_broker_that_takes_each_partition_once(cluster):
    port, = kraft.free_ports(1)
    node = cluster.single(extra={'advertised.listeners': f'PLAINTEXT://{kraft.HOST}:{port}', 'offsets.topic.num.partitions': 1, 'log.retention.ms': -1})
    with EachPartitionOnce(port, node.port) as proxy:
        brokers = replicated.Brokers([node])
        fill(brokers, [[1], [1]], 5)
        commit(brokers, range(5), 2)
        assert_own_times(node.address, 5)
        assert proxy.refusals > 0


def test_ten_times_the_groups_and_topics_take_no_more_requests(cluster):
    brokers = monitoring.trio(cluster, settings=SETTINGS)
    fill(brokers, [[1], [2], [3]], 300)
    lines = ['groups list --lag', 'groups list', 'groups describe g*', 'groups delete --regex g.* --dry-run', 'topics delete t --dry-run',
             'topics describe', 'topics describe u*', 'export', 'health']
    counts = []
    for numbers in range(30), range(30, 300):
        commit(brokers, numbers, 3)
        for number in numbers[::10]:
            brokers.create_topic(f'u{number}', [[1]])
        kraft.admin(brokers.bootstrap, 'health', '--wait', '30s')
        counts.append({line: requests(brokers, line) for line in lines})
    assert counts[1] == counts[0] and min(counts[0].values()) > 0
    assert [group['lag'] for group in ask(brokers.bootstrap, 'groups list')] == [3 * (300 - number) for number in range(300)]
    assert_own_times(brokers.bootstrap, 300)
    assert requests(brokers, 'groups delete --regex g.*') < 30
    assert ask(brokers.bootstrap, 'groups list') == []


@pytest.mark.slow
def test_groups_that_do_not_fit_one_response_are_asked_in_parts(cluster):
    """Each of the eight partitions of the offsets topic may add 16 MiB to a response, and one has 20 MB."""
    node = monitoring.single(cluster, SETTINGS | {'offsets.topic.num.partitions': 8, 'kraft.memory.budget.bytes': 512 << 20})
    brokers = replicated.Brokers([node])
    brokers.create_topic('t', [[node.id]] * 50)
    commit(brokers, range(8), 1)
    few = requests(brokers, 'groups list --lag', ['OffsetFetch'])
    entries = wire.array([struct.pack('>iq', p, 0) + wire.string('m' * 4000) for p in range(50)])
    for number in range(100):
        with group_wire.Member(node.port, f'{number:07b}'.replace('0', 'Aa').replace('1', 'BB')) as member:  # all have one hash
            assert member.call(group_wire.OFFSET_COMMIT, 5, member.identity() + wire.array([wire.string('t') + entries])).take('19xh') == wire.NONE
    assert [group['lag'] for group in ask(node.address, 'groups list --lag')[:100]] == [0] * 100
    assert few < requests(brokers, 'groups list --lag', ['OffsetFetch']) < 10


@pytest.mark.slow
def test_commands_outlast_a_dead_leader_and_coordinator(cluster, background):
    """The controller is frozen until all have begun, so the metadata still names the dead broker."""
    brokers = replicated.start(cluster, extra={'offsets.topic.num.partitions': 3})
    fill(brokers, [[11, 12], [12, 13], [13, 11]], 10)
    commit(brokers, range(6), 3)
    lines = ['topics offsets t', 'topics trim t --all-partitions --before 1', 'groups list --lag', 'groups describe g000 g001 g002',
             'groups reset-offsets new --topic t --to-latest --dry-run', 'groups delete g003 g004 g005']
    with kraft.frozen(*brokers.controllers):
        brokers[13].kill()
        running = [background(kraft.tool('kraft-admin'), *line.split(), '-b', brokers[11].address, '--timeout', '60', '-o', 'json')
                   for line in lines]
        assert kraft.admin(brokers[11].address, 'topics', 'offsets', 't', '--timeout', '1', check=False).returncode == 3
    assert [process.wait(90) for process in running] == [0] * len(lines), [process.err.read_text() for process in running]
    offsets, trimmed, listed, described, _, deleted = (json.loads(process.out.read_text()) for process in running)
    assert [row['end_offset'] for row in offsets] == [10] * 3 and [row['start_offset'] for row in trimmed] == [1] * 3
    assert [group['lag'] for group in listed[:3]] == [group['lag'] for group in described] == [30, 27, 24]
    assert len(deleted) == 3


def test_previews_ask_for_many_topics_together(cluster):
    """Topic N has N records, and every second one keeps them whatever the default."""
    brokers = replicated.Brokers([monitoring.single(cluster, SETTINGS)])
    lines = ['topics delete --regex u.* --dry-run', 'configs alter --all-brokers --set log.retention.ms=1000 --dry-run']
    counts = []
    for numbers in range(1, 3), range(3, 9):
        for n in numbers:
            brokers.create_topic(f'u{n}', [[1]] * n, {'retention.ms': '-1'} if n % 2 else None)
            brokers.produce(f'u{n}', wire.batch([b'x'] * n, time=FIRST_TIME), n - 1)
        counts.append([requests(brokers, line, ['Metadata', 'ListOffsets', 'DescribeConfigs', 'DescribeLogDirs']) for line in lines])
    assert counts[1] == counts[0]
    assert [(row['records'], row['destroys'][0]['records']) for row in ask(brokers.bootstrap, lines[0])] == [(n, n) for n in range(1, 9)]
    assert sorted(row['records'] for row in ask(brokers.bootstrap, lines[1])['destroys']) == [2, 4, 6, 8]


def test_a_restore_finds_all_coordinators_together(cluster, tmp_path):
    brokers = replicated.Brokers([monitoring.single(cluster, SETTINGS)])
    fill(brokers, [[1]], 10)
    commit(brokers, range(10), 1)
    ask(brokers.bootstrap, f'backup create {tmp_path}/b t')
    assert requests(brokers, f'backup restore {tmp_path}/b t --as u', ['FindCoordinator']) == 1
    assert [[row['committed_offset'] for row in group['partitions']] for group in ask(brokers.bootstrap, 'groups describe g*')] == [
        [number] * 2 for number in range(10)]


@pytest.fixture
def old_kafka():
    """Has the versions of Kafka 2.5, and a partition that ends at offset 9."""
    server = FakeKafka()
    versions = {'ApiVersions': 3, 'Metadata': 9, 'FindCoordinator': 3, 'DescribeGroups': 5, 'OffsetFetch': 7,
                'ListOffsets': 5, 'DeleteRecords': 1}
    node = {'nodeId': 1, 'host': kraft.HOST, 'port': server.port}
    server.answers = {
        'ApiVersions': {'apiKeys': [{'apiKey': messages.apis()[name]['key'], 'maxVersion': v} for name, v in versions.items()]},
        'Metadata': {'brokers': [node], **of_partition(leaderId=1, replicaNodes=[1], isrNodes=[1])},
        'FindCoordinator': node,
        'DescribeGroups': lambda q: {'groups': [{'groupId': name, 'groupState': 'Empty'} for name in q['groups']]},
        'OffsetFetch': lambda q: of_partition(committedOffset=len(q['groupId'])),
        'ListOffsets': lambda q: of_partition(offset=0 if q['topics'][0]['partitions'][0]['timestamp'] == -2 else 9)}
    yield server
    server.close()


def of_partition(**fields):
    return {'topics': [{'name': 't', 'partitions': [{'partitionIndex': 0, **fields}]}]}


def test_groups_on_a_kafka_that_takes_one_in_each_request(old_kafka):
    assert [group['lag'] for group in ask(old_kafka.address, 'groups describe a bb')] == [8, 7]
    assert ask(old_kafka.address, 'groups reset-offsets bb --all-topics --shift-by 1 --dry-run')['partitions'][0]['new_offset'] == 3


def test_a_repeated_trim_spares_what_was_written_since_the_first(old_kafka):
    offsets = []

    def trim(request):
        offsets.append(request['topics'][0]['partitions'][0]['offset'])
        old_kafka.answers['ListOffsets'] = of_partition(offset=20)
        return of_partition(lowWatermark=9, errorCode=NOT_LEADER_OR_FOLLOWER if len(offsets) == 1 else wire.NONE)
    old_kafka.answers['DeleteRecords'] = trim
    ask(old_kafka.address, 'topics trim t -p 0 --before -1')
    assert offsets == [9, 9]
