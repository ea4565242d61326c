# SPDX-License-Identifier: Apache-2.0
"""What a broker does for a move from Apache Kafka and back. test_move_from_kafka.py does it with the real thing."""
import json
import struct
import subprocess
from pathlib import Path

import pytest

import kraft
import messages
import quorum
import replicated
import wire
from kafka_disguise import Disguise

METADATA = '__cluster_metadata-0'
NO_OP = bytes([1, 20, 0, 0])
INIT_PRODUCER_ID = 22


def logged(node, text):
    return text in node.log_tail(100_000)


def voters_at(ports):
    return ','.join(f'{i}@{kraft.HOST}:{port}' for i, port in enumerate(ports, 1))


def test_a_combined_nodes_broker_follows_kafka_until_its_voter_has_a_leader(cluster):
    real, fronts = kraft.free_ports(3), kraft.free_ports(3)
    nodes = []
    for i, port in enumerate(real, 1):
        seen = [real[0], *fronts[1:]] if i == 1 else [fronts[0], *real[1:]]
        nodes.append(cluster.add(i, roles='broker,controller' if i == 1 else 'controller', controller_port=port, extra={
            **replicated.SETTINGS, 'controller.quorum.bootstrap.servers': None, 'controller.quorum.voters': voters_at(seen),
            'http.listener': f'{kraft.HOST}:{kraft.free_ports(1)[0]}'}))
        nodes[-1].format(cluster.cluster_id)
    node, brokers = nodes[0], replicated.Brokers(nodes[:1])
    with Disguise(fronts[1], real[1]) as second, Disguise(fronts[2], real[2]) as third:
        for n in nodes:
            n.start(wait=False)
        node.wait_answer(60)
        brokers.create_topic('before', [[1]])
        assert brokers.produce('before', wire.batch()) == 0
        health = [kraft.tool('kraft-server'), '--health', node.config]
        kraft.wait_for('health', lambda: subprocess.run(health, capture_output=True, check=False).returncode == 0)
        (row,) = json.loads(kraft.admin(node.address, 'brokers', 'list', '--output', 'json').stdout)
        assert (row['broker'], row['state'], row['replicas'], row['in_sync'], row['leaders']) == (1, 'running', 1, 1, 1)
        assert second.fetchers | third.fetchers == {-1}
        assert not second.unwelcome | third.unwelcome

        second.take_off()
        third.take_off()
        with Disguise(fronts[0], real[0], worn=False):
            kraft.wait_for('end of the fetching', lambda: logged(node, 'receiving the metadata log from the quorum again'), 60)
            brokers.create_topic('after', [[1]])
            assert [brokers.produce(topic, wire.batch()) for topic in ('before', 'after')] == [1, 0]
    assert not logged(node, 'fenced this broker')


def test_a_broker_advertises_no_forwarded_version_that_its_controller_lacks(cluster):
    def versions():
        rows = json.loads(kraft.admin(broker.address, 'apis', '--output', 'json').stdout)
        newest = {row['api']: row['max_version'] for row in rows}
        return [newest[api] for api in ('AlterPartitionReassignments', 'DescribeQuorum', 'UpdateFeatures', 'Fetch')]
    own = [messages.apis()[api]['max_stable'] for api in ('AlterPartitionReassignments', 'DescribeQuorum', 'UpdateFeatures', 'Fetch')]
    (controller,), (broker,) = quorum.build(cluster, 1, 1, static=True)
    front, = kraft.free_ports(1)
    broker.extra = broker.extra | {'controller.quorum.voters': voters_at([front])}
    broker.write_config()
    with Disguise(front, controller.controller_port) as disguise:
        kraft.start_all([controller, broker])
        kraft.admin(broker.address, 'features', 'set', '--release-version', '4.3', '--dry-run', '--timeout', '10')
        assert versions() == [0, 1, 1, own[-1]]  # the broker serves Fetch itself
        assert not disguise.unwelcome
        disguise.take_off()
        kraft.wait_for('the versions of the new controller', lambda: versions() == own)


def start_pair(cluster, extra=None):
    brokers = replicated.start(cluster, 1, 1, extra)
    return brokers.controllers[0], brokers[11]


def test_a_brokers_snapshots_name_the_voters_also_after_a_restart(cluster):
    controller, broker = start_pair(cluster, {'metadata.log.max.record.bytes.between.snapshots': 500})

    def newest():
        return max(Path(broker.data, METADATA).glob('*.checkpoint'), default=None)

    for topic in 'ab':
        before = newest()
        quorum.create_topic(broker, topic, 20)
        kraft.wait_for('snapshot', lambda before=before: newest() != before)
        broker.stop()
        text = subprocess.check_output([kraft.tool('kraft-dump'), 'log', '--records', newest()], text=True)
        assert 'KRAFT_VERSION' in text and f'"port":{controller.controller_port}' in text.split('KRAFT_VOTERS')[1].splitlines()[0]
        broker.start()


@pytest.mark.parametrize('uncommitted', [0, 1, 500])
def test_metadata_that_kafka_stored_but_never_committed_is_fetched_again(cluster, uncommitted):
    controller, broker = start_pair(cluster)
    quorum.create_topic(broker, 't')
    replicated.Brokers([broker]).wait_topic('t')
    replicated.Brokers([broker]).produce('t', wire.batch())
    broker.stop()
    controller.stop()
    log = rest = Path(controller.data, METADATA, f'{0:020}.log').read_bytes()
    while rest:
        base, size, epoch, last_delta = struct.unpack_from('>qii7xi', rest)
        rest = rest[12 + size:]
    for offset in range(base + last_delta + 1, base + last_delta + 1 + uncommitted):
        batch = wire.batch([NO_OP], base=offset)
        log += batch[:12] + struct.pack('>i', epoch) + batch[16:]
    Path(broker.data, METADATA, f'{0:020}.log').write_bytes(log)
    state = Path(broker.data, METADATA, 'quorum-state')
    state.write_text(json.dumps({'leaderId': 1, 'leaderEpoch': epoch, 'votedId': -1, 'data_version': 1}))
    for mark in Path(broker.data).glob('.k*'):
        mark.unlink()
    Path(broker.data, 'cleaner-offset-checkpoint').write_text('')  # as Kafka leaves it until it compacts

    controller.start()
    assert replicated.Brokers([broker.start()]).produce('t', wire.batch()) == 1
    assert len(list(Path(broker.data).glob(f'{METADATA}.*-stray'))) == min(uncommitted, 1)
    assert not state.exists() and not logged(broker, 'cleaner-offset-checkpoint')


def test_producers_can_start_while_there_is_no_controller(cluster):
    controller, broker = start_pair(cluster)

    def start_producers(count):
        with wire.Client(broker.port) as client:
            answers = [client.call(INIT_PRODUCER_ID, 0, struct.pack('>hi', -1, 60000)).body for _ in range(count)]
        return [struct.unpack('>hq2x', body[-12:]) for body in answers]

    def wait_reserved(end):
        kraft.wait_for(f'producer ids up to {end}', lambda: f'"nextProducerId":{end}' in quorum.dump(broker).replace(' ', ''), step=0.05)

    wait_reserved(1000)
    first = start_producers(900)
    wait_reserved(2000)
    controller.stop()
    assert first + start_producers(200) == [(0, i) for i in range(1100)]
