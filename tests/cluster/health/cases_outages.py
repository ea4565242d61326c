# SPDX-License-Identifier: Apache-2.0
"""Clients and replicas that are stuck while every node is up. An outage is listed once it has lasted for five seconds."""
import shutil

import group_wire
import kraft
import messages
import replicated
import txn_wire
import verifying
import wire
from cases_nodes import add_broker
from cases_tiers import start_with_remote_records
from problem_cases import case

OFFSETS = '__consumer_offsets'


def keep_failing(node, code, attempt):
    """Retries, as a client does, until the problem is listed."""
    def listed():
        attempt()
        return code in kraft.admin(node.address, 'health', '--output', 'json', check=False).stdout
    kraft.wait_for(code, listed, 60, 0.5)


@case('coordinator_not_loading')
def damaged_offsets(cluster, operator):
    node = cluster.single(extra=replicated.SETTINGS | {'offsets.topic.num.partitions': 1})
    replicated.Brokers([node]).create_topic('orders', [[1]])
    with group_wire.Member(group_wire.coordinator([node], 'g').port, 'g') as member:
        assert [member.commit('orders', offset) for offset in range(5)] == [wire.NONE] * 5
    node.stop()
    verifying.flip(verifying.segments(node, OFFSETS)[0])
    assert f'{OFFSETS}-0' in operator.sees(node.start())
    assert 'Groups can fall back to earlier offsets' in operator.follows()
    with group_wire.Member(group_wire.coordinator([node], 'g').port, 'g') as member:
        assert member.commit('orders', 5) == wire.NONE


@case('internal_topic_missing')
def more_replicas_than_brokers(cluster, operator):
    settings = replicated.SETTINGS | {'offsets.topic.num.partitions': 1, 'offsets.topic.replication.factor': 2}
    node = cluster.single(extra=dict(settings))

    def find_coordinator():
        with wire.Client(node.port) as client:
            client.send(10, 0, wire.string('g'))
            assert client.receive().i16() == 15  # COORDINATOR_NOT_AVAILABLE
    keep_failing(node, 'internal_topic_missing', find_coordinator)
    assert 'offsets.topic.replication.factor exceeds the number of brokers' in operator.sees(node)
    operator.follows()
    group_wire.coordinator([node, add_broker(cluster, node, 2, settings).start()], 'g')


@case('transaction_hanging')
def transaction_that_no_coordinator_knows(cluster, operator):
    node = cluster.single(extra={'transaction.state.log.num.partitions': 1, 'transaction.max.timeout.ms': 100,
                                 'transaction.partition.verification.enable': 'false'})
    replicated.Brokers([node]).create_topic('orders', [[1]])
    producer = txn_wire.Producer([node], 'lost', version=1, timeout_ms=100)
    assert producer.produce('orders', 'undecided') == wire.NONE
    assert operator.sees(node).endswith(': orders-0 at offset 0')
    assert 'Hanging' in operator.follows()
    kraft.admin(node.address, 'txn', 'abort', '--topic', 'orders:0', '--producer-id', str(producer.id))


@case('remote_reads_failing')
def damaged_objects(cluster, operator, tmp_path):
    node = start_with_remote_records(cluster, tmp_path / 'store')
    intact = {path: path.read_bytes() for path in (tmp_path / 'store').rglob('*.segment')}
    for path in intact:
        verifying.flip(path)

    def read():
        with wire.Client(node.port) as client:
            return client.fetch('orders', 0, max_wait=100)[2][0][3]
    keep_failing(node, 'remote_reads_failing', read)
    assert operator.sees(node).endswith(': orders-0 at offset 0')
    operator.follows()
    for path, content in intact.items():
        path.write_bytes(content)
    kraft.wait_for('the records', read)


@case('leader_not_serving')
def empty_leader_without_its_store(cluster, operator, tmp_path):
    store = tmp_path / 'store'
    node = start_with_remote_records(cluster, store)
    node.stop()
    shutil.rmtree(verifying.segments(node, 'orders')[0].parent)
    store.rename(tmp_path / 'share')
    store.mkdir()
    assert operator.sees(node.start()).endswith(': orders-0 (it waits for the object store)')
    operator.follows()
    (tmp_path / 'share').rename(store)


@case('move_stalled')
def move_of_another_tool_under_a_throttle_that_is_too_low(cluster, operator):
    brokers = replicated.start(cluster, 2, extra={'kraft.autopilot.interval.ms': 500})
    brokers.create_topic('t', [[11]], {'follower.replication.throttled.replicas': '0:12'})
    for _ in range(4):
        brokers.produce('t', wire.batch([bytes(900_000)]))
    node, rate = brokers[11], 'follower.replication.throttled.rate'
    kraft.admin(node.address, 'configs', 'alter', '--broker', '12', '--set', f'{rate}=2000')
    connection = messages.Connection(node.port)
    move = {'partitionIndex': 0, 'replicas': [12]}
    connection.call('AlterPartitionReassignments', 0, {'timeoutMs': 10000, 'topics': [{'name': 't', 'partitions': [move]}]})
    connection.close()
    assert 't-0' in operator.sees(node)
    assert rate in operator.follows()
    assert rate in operator.admin('partitions', 'explain', 't', '0').stdout
    kraft.admin(node.address, 'configs', 'alter', '--broker', '12', '--delete', rate)


@case('tiny_throttle', slow=False)
def plan_with_a_throttle_in_the_wrong_unit(cluster, operator):
    brokers = replicated.start(cluster, 2)
    brokers.create_topic('t', [[11]])
    for _ in range(4):
        brokers.produce('t', wire.batch([bytes(900_000)]))
    kraft.admin(brokers.bootstrap, 'partitions', 'move', 't', '0', '--to', '12', '--throttle', '50')
    assert operator.sees(brokers[11]).startswith('broker 12 ')
    operator.follows()
    kraft.admin(brokers.bootstrap, 'rebalance', '--resume', '--throttle', '50MB')


@case('tiny_throttle', slow=False)
def throttle_in_the_wrong_unit(cluster, operator):
    node = cluster.single()
    key = 'follower.replication.throttled.rate'
    kraft.admin(node.address, 'configs', 'alter', '--broker', '1', '--set', f'{key}=50')
    assert operator.sees(node).startswith('broker 1 ')
    assert key in operator.follows()
    kraft.admin(node.address, 'configs', 'alter', '--broker', '1', '--set', f'{key}=50000000')
