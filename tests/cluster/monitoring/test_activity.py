# SPDX-License-Identifier: Apache-2.0
"""The rates, latencies and refusals of clients, and the activity of brokers and partitions, in kraft-admin and the console."""
import json
import signal
import socket
import struct
import time

import guarded
import kraft
import monitoring
import pytest
import replicated
import sasl
import viewing
import wire
from monitoring import AWKWARD, Named, rows, until
from viewing import Viewer

BATCH, LARGE = wire.batch([b'v' * 100] * 10), wire.batch([b'v' * 5000])
SMALL_RECORDS = {'max.message.bytes': 2000}


def ask(node, command):
    return json.loads(kraft.admin(node.address, *command.split(), '-o', 'json').stdout)


def by_id(clients):
    return {row['client_id']: row for row in clients}


def refusal(row):
    return row['refusals'], row['last_error'], row['last_error_api'], row['last_error_topic']


def ask_metadata(client, topic):
    client.call(3, 4, wire.array([wire.string(topic)]) + b'\0')


def wait_closed(client):
    assert client.socket.recv(1) == b''


@pytest.fixture
def node(cluster):
    """It has no HTTP listener, and so no request metrics."""
    node = cluster.add(1, extra={'kraft.network.loops': 1})
    node.format(cluster.cluster_id, '--standalone')
    brokers = replicated.Brokers([node.start()])
    brokers.create_topic('images', [[1]], SMALL_RECORDS)
    brokers.produce('images', BATCH)
    return node


def test_each_kind_of_refusal_outlives_its_connection(node):
    kinds = {
        'large': (lambda c: c.produce('images', LARGE), 'MESSAGE_TOO_LARGE', 'Produce', 'images'),
        'unacked': (lambda c: (c.send_produce('images', LARGE, acks=0), wait_closed(c)), 'MESSAGE_TOO_LARGE', 'Produce', 'images'),
        'acks': (lambda c: c.produce('images', BATCH, acks=5), 'INVALID_REQUIRED_ACKS', 'Produce', 'images'),
        'partition': (lambda c: c.produce('images', BATCH, 9), 'UNKNOWN_TOPIC_OR_PARTITION', 'Produce', 'images'),
        'reader': (lambda c: c.fetch('images', 999), 'OFFSET_OUT_OF_RANGE', 'Fetch', 'images'),
        'topic': (lambda c: c.produce('imgaes', BATCH), 'UNKNOWN_TOPIC_OR_PARTITION', 'Produce', 'imgaes'),
        '\x1b[2J\x9b': (lambda c: ask_metadata(c, '\x1b[2J'), 'INVALID_TOPIC_EXCEPTION', 'Metadata', '\x1b[2J'),
        'group': (lambda c: c.call(12, 0, wire.string('') + bytes(4) + wire.string('m')), 'INVALID_GROUP_ID', 'Heartbeat', None),
        'version': (lambda c: (c.send(1, 0, b''), wait_closed(c)), 'UNSUPPORTED_VERSION', 'Fetch', None),
        'garbled': (lambda c: (c.send(0, 7, b'x'), wait_closed(c)), 'INVALID_REQUEST', 'Produce', None),
        'huge': (lambda c: (c.socket.sendall(struct.pack('>i', 200 << 20)), wait_closed(c)), 'MESSAGE_TOO_LARGE', None, None),
    }
    for name, (attempt, *_) in [*kinds.items()] * 2:
        with Named(node.port, name) as client:
            attempt(client)
    kraft.admin(node.address, 'topics', 'describe', 'missing', check=False)
    clients, of_topic = by_id(ask(node, 'clients list')), by_id(ask(node, 'clients list images'))
    for name, (_, error, api, topic) in kinds.items():
        assert refusal(clients[name]) == (2, error, api, topic), name
        assert refusal(of_topic[name]) == (2, error, api, None) if topic == 'images' else name not in of_topic
    assert clients['kraft-admin']['refusals'] == 0
    table = kraft.admin(node.address, 'clients', 'list').stdout
    assert 'MESSAGE_TOO_LARGE (Produce images, ' in table and table.replace('\n', '').isprintable()


def test_a_client_and_its_topic_agree_after_a_connection_closes(node):
    def both():
        return [by_id(ask(node, command)).get('pim') for command in ('clients list', 'clients list images')]
    with Named(node.port, 'pim') as staying:
        with Named(node.port, 'pim') as leaving:
            for client in staying, leaving, leaving:
                client.produce('images', BATCH)
            assert all(row['bytes_in'] <= row['total_in'] / 10 + 1 for row in both())
        until('the close', lambda: both()[0]['connections'] == 1)
        whole, topic = both()
        assert (whole['records'], topic['records'], whole['total_in']) == (30, 30, staying.sent + leaving.sent)
    until('the departure', lambda: both()[0] is None)


def test_a_failed_login_is_listed(cluster):
    node = sasl.add_listeners(cluster.add(1), {'sasl.enabled.mechanisms': 'PLAIN', 'listener.name.users.plain.sasl.jaas.config': guarded.jaas(['alice'])},
                              USERS='SASL_PLAINTEXT')
    node.format(cluster.cluster_id, '--standalone')
    with Named(node.start().ports['USERS'], 'stale') as client:
        client.call(17, 1, wire.string('PLAIN'))
        client.call(36, 0, wire.data(b'\0alice\0old'))
    assert refusal(by_id(ask(node, 'clients list'))['stale']) == (1, 'SASL_AUTHENTICATION_FAILED', 'SaslAuthenticate', None)


def test_a_batch_that_the_log_refuses_is_not_counted_as_written(node):
    with Named(node.port, 'skipper') as client:
        for sequence in 0, 7:
            client.produce('images', wire.batch(producer=(5, 0, sequence)))
        row = by_id(ask(node, 'clients list images'))['skipper']
    assert (row['records'], row['refusals'], row['last_error']) == (1, 1, 'OUT_OF_ORDER_SEQUENCE_NUMBER')


@pytest.mark.parametrize('count', [1000, pytest.param(100000, marks=[pytest.mark.extended, pytest.mark.timeout(500)])])
def test_a_flood_of_client_ids_takes_bounded_memory_and_hides_nobody(node, count):
    def visit(names, batch):
        clients = [Named(node.port, name, tells=False) for name in names]
        for client in clients:
            client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0))  # frees its port
            client.send_produce('images', batch)
        for client in clients:
            with client:
                client.produced()
    visit(['thumbnailer'] * 5, LARGE)
    visit(['nightly'] * 5, BATCH)
    batches, before = (wire.batch(), wire.batch(crc=1)), node.memory_kib()[1]
    for wave in range(count // 40):
        visit([f'{wave:0100}-{i}' for i in range(40)], batches[wave % 2])
    clients = by_id(ask(node, 'clients list images'))
    assert (clients['thumbnailer']['refusals'], clients['nightly']['records']) == (5, 50) and len(clients) < 300
    assert kraft.SANITIZED or node.memory_kib()[1] - before < 8000


def test_rates_and_waits_point_to_the_partition_and_the_broker(cluster):
    brokers = monitoring.trio(cluster, settings={**viewing.RECORDS_ON, 'kraft.failover.silence.ms': 0, 'kraft.demotion.mode': 'advise'})
    one = brokers[1]
    brokers.create_topic('idle', [[1]])
    brokers.create_topic('orders', [[1, 2, 3], [1, 2, 3], [2, 3, 1]])
    brokers.produce('orders', BATCH, 1)
    with Named(one.port, AWKWARD) as client:
        def is_waited_for():
            brokers[3].signal(signal.SIGSTOP)
            client.send_produce('orders', BATCH, 1)
            time.sleep(0.5)
            brokers[3].signal(signal.SIGCONT)
            client.produced()
            tables = ask(one, 'brokers list'), rows(one, 'brokers')
            return all(table[1]['wait_ms'] and (table[2]['wait_ms'] or 0) > max(200, 2 * table[1]['wait_ms']) for table in tables)
        until('the wait for broker 3', is_waited_for)
        client.fetch('orders', 0, 1)
        brokers.produce('orders', wire.batch())
        until('the small rate', lambda: rows(one, 'partitions', topic='orders')[0]['record_rate'])
        for clients in ask(one, 'clients list'), Viewer(one).ask('clients')['rows']:
            row = by_id(clients)[AWKWARD]
            assert row['batch_records'] == 10 and row['latency_us'] > 100000 and row['request_rate'] > 0 and refusal(row) == (0, None, None, None)
    for rare, hot, idle in ask(one, 'topics describe orders --size')[0]['partitions'], rows(one, 'partitions', topic='orders'):
        assert 0 < rare['record_rate'] <= 0.1 < hot['record_rate'] and hot['bytes_out'] > 0 == rare['bytes_out'] == idle['bytes_in']
    assert [row['bytes_in'] > 0 for row in ask(one, 'topics list --size')] == [False, True]
    assert [row['topic'] for row in rows(one, 'topics', sort='-rank')] == ['orders', 'idle']
    assert all(row['uptime_ms'] > 500 and 0 <= row['load_percent'] <= 100 for row in ask(one, 'brokers list') + rows(one, 'brokers'))


def test_a_single_record_shows_in_the_plots(cluster):
    node = monitoring.single(cluster)
    brokers = replicated.Brokers([node])
    brokers.create_topic('rare', [[1]])
    until('a first point', lambda: monitoring.get(node, '/api/v1/overview')['traffic'])
    brokers.produce('rare', wire.batch())
    until('the record', lambda: any(point['record_rate'] for point in monitoring.get(node, '/api/v1/overview')['traffic']))
    assert any(0 < (point['record_rate'] or 0) < 1 for point in monitoring.get(node, '/api/v1/history', topic='rare')['points'])
    points = monitoring.get(node, '/api/v1/overview')['traffic'] + monitoring.get(node, '/api/v1/history', topic='rare')['points']
    assert all(isinstance(row['records_in'], int | None) for row in points + rows(node, 'topics'))  # as in 0.5.0


def test_a_viewer_learns_nothing_of_a_topic_that_it_may_not_describe(cluster):
    node = monitoring.single(cluster, {**viewing.RECORDS_ON, **guarded.AUTHORIZER, 'allow.everyone.if.no.acl.found': 'true'})
    replicated.Brokers([node]).create_topic('secret', [[1]])
    guarded.acls(node, 'add', '--principal', 'User:alice', '--operation', 'write', '--topic', 'secret')
    until('the ACL', lambda: not ask(node, 'topics list'))
    with Named(node.port, 'denied') as client:
        ask_metadata(client, 'secret')
    viewer = Viewer(node)
    for clients in ask(node, 'clients list'), until('the row', lambda: viewer.ask('clients', search='denied')['rows']):
        assert refusal(by_id(clients)['denied']) == (1, 'TOPIC_AUTHORIZATION_FAILED', 'Metadata', None)
    assert viewer.refusal('clients', topic='secret') == 'denied' and not viewer.ask('clients', search='secret')['rows']
    guarded.acls(node, 'add', '--principal', 'User:ANONYMOUS', '--operation', 'describe', '--topic', 'secret')
    until('the name', lambda: by_id(ask(node, 'clients list'))['denied']['last_error_topic'] == 'secret')
    assert by_id(ask(node, 'clients list secret'))['denied']['role'] == 'unknown'


def test_the_probes_of_our_own_tool_are_no_refusals(cluster):
    node = cluster.single()
    kraft.admin(node.address, 'topics', 'create', 'probed')
    kraft.admin(node.address, 'groups', 'reset-offsets', 'idle', '-t', 'probed', '--to-earliest')
    kraft.admin(node.address, 'groups', 'describe', 'idle')
    assert 'NOT_FOUND' not in kraft.admin(node.address, 'clients', 'list').stdout
