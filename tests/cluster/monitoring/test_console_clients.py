# SPDX-License-Identifier: Apache-2.0
"""Clients, writers, readers, throttles, latency, history and blocking transactions, as the console and kraft-admin report them."""
import json
import time

import group_wire
import kraft
import monitoring
import pytest
import txn_wire
import viewing
import wire
from monitoring import AWKWARD, Named, get, until
from viewing import Viewer

BATCH = wire.batch([b'v' * 100] * 10)


@pytest.fixture(scope='module')
def brokers():
    with kraft.Cluster() as cluster:
        brokers = monitoring.trio(cluster, settings={**viewing.ACTIONS_ON, 'kraft.http.transaction.warning.ms': 1000})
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
        return monitoring.Metrics(*brokers.nodes).values('kafka_consumergroup_lag_sum') == [expected] * 2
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


def test_readers_without_a_group_are_listed_and_named_in_previews(brokers):
    viewer = Viewer(brokers[1])
    brokers.create_topic('read', [[2, 3], [3, 2]])
    brokers.produce('read', BATCH)
    with Named(brokers[2].port, AWKWARD) as reader, Named(brokers[3].port, 'waiting') as waiting:
        reader.fetch('read', 0)
        _, session, _ = waiting.fetch('read', 0, 1, epoch=0)
        assert waiting.fetch('read', 0, session=session, epoch=1, topics=[]) == (0, session, [])
        with Named(brokers[3].port, 'heir') as heir:  # its fetch neither names the topic nor gets an answer about it
            assert heir.fetch('read', 0, session=session, epoch=2, topics=[]) == (0, session, [])
        found = [(row['client_id'], row['role'], row['total_out'], row['records']) for row in listed(brokers, '--topic', 'read')]
        assert found == [(AWKWARD, 'reader', len(BATCH), None), ('heir', 'reader', 0, None), ('waiting', 'reader', 0, None), ('wire', 'writer', 0, 10)]
    until('the departure', lambda: [(row['connections'], row['total_out']) for row in viewer.ask('readers', topic='read')['rows']]
          == [(0, len(BATCH)), (0, 0), (0, 0)])
    assert [row['client_id'] for row in viewer.ask('clients', topic='read')['rows']] == ['wire']
    impact, = json.loads(kraft.admin(brokers.bootstrap, 'topics', 'delete', 'read', '--dry-run', '-o', 'json').stdout)[0]['destroys']
    assert (impact['readers'], impact['readers_partial']) == ([AWKWARD, 'heir', 'waiting'], False)
    assert viewer.do('delete_topic', topic='read', dry_run=True)['destroys'] == [impact]
    trim = kraft.admin(brokers.bootstrap, 'topics', 'trim', 'read', '-p', '0', '--before', '1', '--dry-run').stdout
    assert trim.endswith(', waiting.\n') and '\r' not in trim


def test_a_throttled_client_is_named_by_each_kind_of_quota(cluster):
    node = monitoring.single(cluster, {'quota.window.size.seconds': 1000, 'kraft.network.loops': 1, **viewing.RECORDS_ON})
    limits = 'producer_byte_rate=1', 'consumer_byte_rate=1', 'request_percentage=50', 'controller_mutation_rate=0.001'
    for topic in 't', 'old':
        kraft.admin(node.address, 'topics', 'create', topic)
    kraft.admin(node.address, 'quotas', 'set', '--default-client', *(f'--quota={limit}' for limit in limits))
    until('the quotas', lambda: kraft.admin(node.address, 'quotas', 'list').stdout.count('<default>') == len(limits))
    with Named(node.port, AWKWARD) as writer, Named(node.port, 'reader') as reader, Named(node.port, 'deleter') as deleter, Named(node.port, 'calm') as calm:
        writer.produce('t', wire.batch([b'x' * 20000]))
        reader.fetch('t', 0)
        deleter.call(wire.DELETE_TOPICS, 3, wire.array([wire.string('old')]) + bytes(4))
        calm.produce('t', BATCH)
        paused = {row['client_id'] for row in json.loads(kraft.admin(node.address, 'clients', 'list', '-o', 'json').stdout) if row['throttled']}
        assert paused == {AWKWARD, 'reader', 'deleter'}
        until('the console', lambda: {row['client_id'] for row in Viewer(node).ask('clients')['rows'] if row['throttle_ms']} == paused)
        metrics = monitoring.Metrics(node)
    for kind, name in ('produce', AWKWARD), ('fetch', 'reader'), ('controllermutation', 'deleter'):
        assert metrics.values(f'kafka_server_{kind}_throttle_time', user='', client_id=name)[0] > 0, kind
    assert [metrics.values(f'kafka_server_{kind}_throttle_time', client_id='calm') for kind in ('produce', 'request')] == [[0], [0]]
    assert 1.8 < metrics.values('kafka_server_produce_byte_rate', client_id=AWKWARD)[0] < 2.2
    assert metrics.values('kafka_server_fetch_byte_rate', client_id='reader')[0] > 1 and metrics.values('kafka_server_request_request_time', client_id='calm')


def test_a_group_has_the_age_of_its_commit_and_what_has_expired(brokers):
    brokers.create_topic('short', [[2]])
    brokers.produce('short', BATCH)
    before = int(time.time())
    monitoring.commit(brokers.nodes, 'late', 'short', 2)
    kraft.admin(brokers.bootstrap, 'topics', 'trim', 'short', '-p', '0', '--before', '9')
    until('the expiry', lambda: [row['expired'] for row in monitoring.rows(brokers[1], 'offsets', group='late')] == [7])
    row, = monitoring.rows(brokers[1], 'groups', group='late')
    assert 0 <= row['commit_age_ms'] == row['outside_commit_age_ms'] <= (time.time() - before) * 1000
    committed, = until('the metric', lambda: monitoring.Metrics(*brokers.nodes).values('kraft_consumer_group_last_commit_timestamp_seconds', group='late'))
    assert before <= committed <= time.time()


def test_a_broker_has_its_own_rows(brokers):
    assert [row['id'] for row in monitoring.rows(brokers[1], 'brokers', broker=2)] == [2]
    assert [row['broker'] for row in monitoring.rows(brokers[1], 'disks', broker=2)] == [2]
    for table, key, older in ('disks', 'free_bytes', 'free'), ('brokers', 'broker', 'id'), ('quorum', 'node', 'id'):
        assert all(row[key] == row[older] for row in monitoring.rows(brokers[1], table))
    assert [(row['topic'], row['partition']) for row in monitoring.rows(brokers[1], 'partitions', broker=3)][:2] == [('orders', 1), ('other', 1)]


def test_the_headline_names_a_transaction_that_blocks_readers(brokers):
    producer = txn_wire.Producer(brokers.nodes, 'billing')
    assert producer.send('other', 'undecided') == wire.NONE
    until('the problem', lambda: any(text.startswith('Transaction billing has blocked readers of other for ') for text in monitoring.problems(brokers[1])))
    assert producer.end() == wire.NONE
    until('its end', lambda: not any('Transaction' in text for text in monitoring.problems(brokers[1])))
