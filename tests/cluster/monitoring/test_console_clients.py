# SPDX-License-Identifier: Apache-2.0
"""Clients, writers, latency, history and blocking transactions, as the console and kraft-admin report them."""
import json
import struct
import time

import group_wire
import kraft
import monitoring
import pytest
import txn_wire
import viewing
import wire
from monitoring import AWKWARD, get, until
from viewing import Viewer

BATCH = wire.batch([b'v' * 100] * 10)


class Named(wire.Client):
    """Has a client id of its own, and tells its software."""

    def __init__(self, port, name):
        super().__init__(port)
        self.name, self.sent = name, 0
        self.call(18, 3, b'\0\x05test\x041.2\0')

    def send(self, api, version, body):
        self.correlation += 1
        frame = wire.data(struct.pack('>hhi', api, version, self.correlation) + wire.string(self.name) + body)
        self.socket.sendall(frame)
        self.sent += len(frame)
        return self.correlation


@pytest.fixture(scope='module')
def brokers():
    with kraft.Cluster() as cluster:
        brokers = monitoring.trio(cluster, settings={**viewing.RECORDS_ON, 'kraft.http.transaction.warning.ms': 1000})
        for topic in ('orders', 'other', 'past'):
            brokers.create_topic(topic, [[2], [3]])
        yield brokers
        for node in brokers.nodes:
            node.stop()


def listed(brokers, *options):
    return json.loads(kraft.admin(brokers.bootstrap, 'clients', 'list', *options, '--output', 'json').stdout)


@pytest.mark.slow
def test_history_is_kept_while_nobody_looks(brokers):
    """The metrics of a coordinator show its rounds, without making them detailed."""
    def lag_is(expected):
        return monitoring.Metrics(brokers[1]).values('kafka_consumergroup_lag_sum') == [expected]
    names = (f'near-{n}' for n in range(100))
    near = next(name for name in names if group_wire.coordinator(brokers.nodes, name) is brokers[1])
    far = next(name for name in names if group_wire.coordinator(brokers.nodes, name) is not brokers[1])
    for group in (far, near):
        monitoring.commit(brokers.nodes, group, 'past', 0)
    until('a quiet round', lambda: lag_is(0))
    brokers.produce('past', wire.batch([b'v'] * 70))
    until('another', lambda: lag_is(70))
    opened = time.time() * 1000
    monitoring.commit(brokers.nodes, far, 'past', 70)

    def earlier(**subject):
        return get(brokers[1], '/api/v1/history', **subject)['points']
    assert max(point['lag'] or 0 for point in earlier(group=far)) == max(point['lag'] or 0 for point in earlier(topic='past', group=far)) == 70
    assert any(point['records_in'] > 0 and point['time'] < opened + 5000 for point in earlier(topic='past'))
    assert {point['bytes_in'] for point in earlier(topic='other')} == {0} and earlier(topic='missing') == earlier(broker=9) == []
    assert 70 in monitoring.rows(brokers[1], 'groups', group=near)[0]['lag_trend']
    assert any(point['produce_p99_us'] for point in earlier(broker=2)) and not any(point['produce_p99_us'] for point in earlier(broker=1))
    assert any(0 < (point['produce_p50_us'] or 0) <= point['produce_p99_us'] for point in get(brokers[1], '/api/v1/overview')['traffic'])


def test_a_client_is_one_row_across_brokers_and_its_writes_are_counted(brokers):
    viewer = Viewer(brokers[1])
    brokers.produce('other', BATCH, 1)
    with Named(brokers[2].port, AWKWARD) as first, Named(brokers[3].port, AWKWARD) as second, Named(brokers[2].port, 'idle'):
        for client, topic, partition in ((first, 'orders', 0), (first, 'other', 0), (first, 'orders', 0), (second, 'orders', 1)):
            client.produce(topic, BATCH, partition)
        first.produce('orders', wire.batch(crc=1))
        identity = {'client_id': AWKWARD, 'user': 'ANONYMOUS', 'host': kraft.HOST, 'software': 'test 1.2', 'brokers': [2, 3], 'connections': 2}
        client, writer = {**identity, 'total_in': first.sent + second.sent, 'records': 40}, {**identity, 'total_in': 3 * len(BATCH), 'records': 30}
        everybody = listed(brokers)
        assert any(client.items() <= row.items() and row['total_out'] > 0 for row in everybody) and not any(row['node'] for row in everybody)
        assert [writer.items() <= row.items() for row in listed(brokers, '--topic', 'orders')] == [True]
        until('the client', lambda: any(client.items() <= row.items() for row in viewer.ask('clients')['rows']))
        assert [writer.items() <= row.items() for row in viewer.ask('clients', topic='orders')['rows']] == [True]
        on_three = viewer.ask('clients', broker=3)['rows']
        assert any(row['node'] for row in on_three) and 'idle' not in [row['client_id'] for row in on_three]

        def has_a_rate():
            second.produce('orders', BATCH, 1)
            return viewer.ask('clients', topic='orders')['rows'][0]['bytes_in'] > 0
        until('a rate', has_a_rate)
    until('the departure', lambda: [row['connections'] for row in viewer.ask('clients', topic='orders')['rows']] == [0])
    assert not viewer.ask('clients', search='idle')['rows']
    table = kraft.admin(brokers.bootstrap, 'clients', 'list', 'orders').stdout
    assert table.count('\n') == 2 and '\r' not in table and 'test 1.2' in table


def test_a_broker_has_its_own_rows(brokers):
    assert [row['id'] for row in monitoring.rows(brokers[1], 'brokers', broker=2)] == [2]
    assert [row['broker'] for row in monitoring.rows(brokers[1], 'disks', broker=2)] == [2]
    assert [(row['topic'], row['partition']) for row in monitoring.rows(brokers[1], 'partitions', broker=3)][:2] == [('orders', 1), ('other', 1)]


def test_the_headline_names_a_transaction_that_blocks_readers(brokers):
    producer = txn_wire.Producer(brokers.nodes, 'billing')
    assert producer.send('other', 'undecided') == wire.NONE
    until('the problem', lambda: any(text.startswith('Transaction billing has blocked readers of other for ') for text in monitoring.problems(brokers[1])))
    assert producer.end() == wire.NONE
    until('its end', lambda: not any('Transaction' in text for text in monitoring.problems(brokers[1])))
