# SPDX-License-Identifier: Apache-2.0
"""Client quotas and connection limits on real nodes. Windows of 1,000 seconds make the results independent of timing."""
import functools
import json
import select
import socket
import struct

import confluent_kafka
import pytest

import kraft
import messages
import sasl
import wire

LONG_WINDOWS = {'quota.window.size.seconds': 1000, 'kraft.network.loops': 1}  # a rate of 1 allows 10,000 at once
THROTTLING_QUOTA_EXCEEDED = 89
BROKER = 4


def quotas(node, *args, **options):
    return kraft.admin(node.address, 'quotas', *args, **options)


def listed(node, *args):
    return [tuple(row.values()) for row in json.loads(quotas(node, 'list', '--output', 'json', *args).stdout)]


def set_quota(node, key, value, *entity):
    quotas(node, 'set', *entity, '--quota', f'{key}={value}')
    kraft.wait_for('quota', lambda: (key, value) in [row[3:] for row in listed(node, *entity)])


def start(cluster, **extra):
    node = cluster.single(extra={**LONG_WINDOWS, **extra})
    with wire.Client(node.port) as client:
        client.create_topics(['t'])
        kraft.wait_for('leader', lambda: client.list_offset('t', -1)[0] == 0)
    return node


def produce(client, size):
    """Returns the throttle time."""
    answer = client.receive(client.send_produce('t', wire.batch([b'x' * size])))
    return struct.unpack('>i', answer.body[-4:])[0]


def ping(client):
    client.send(18, 0, b'')
    return client


def is_silent(client):
    return not select.select([client.socket], [], [], 0.2)[0]


def is_served(client):
    try:
        return ping(client).receive().i16() == 0
    except TimeoutError:
        raise
    except OSError:
        return False


def connect(port, source):
    return wire.Client(port, connect=functools.partial(socket.create_connection, source_address=(source, 0)))


def test_quotas_are_set_listed_kept_and_removed(cluster):
    node = cluster.single()
    quotas(node, 'set', '--default-ip', '--quota', 'connection_creation_rate=900')
    quotas(node, 'set', '--user', 'ann', '--quota', 'producer_byte_rate=10M', '--quota', 'request_percentage=0.25')
    quotas(node, 'set', '--user', 'ann', '--default-client', '--quota', 'consumer_byte_rate=1KiB')
    assert 'would set' in quotas(node, 'set', '--user', 'bob', '--quota', 'producer_byte_rate=1', '--dry-run').stdout
    node.stop()
    node.start()
    rows = [('ann', '<default>', None, 'consumer_byte_rate', 1024), ('ann', None, None, 'producer_byte_rate', 10**7),
            ('ann', None, None, 'request_percentage', 0.25), (None, None, '<default>', 'connection_creation_rate', 900)]
    assert listed(node) == rows
    assert listed(node, '--user', 'ann') == rows[:3] and listed(node, '--default-client') == rows[:1]
    assert '0.25' in quotas(node, 'list').stdout
    quotas(node, 'remove', '--user', 'ann')
    quotas(node, 'remove', '--default-ip', '--quota', 'connection_creation_rate')
    kraft.wait_for('removal', lambda: listed(node) == rows[:1])
    node.stop()


@pytest.mark.parametrize('arguments,message', [
    ('--quota producer_byte_rate=1', '--user, --client, --ip'),
    ('--user a --client-id b --quota producer_byte_rate=1', 'use --client'),
    ('--user a --quota producer_byte_rate=fast', 'KEY=NUMBER'),
    ('--user a --quota consumer_byte_rate=1 --quota producer_byte_rate=0', 'greater than 0'),
    ('--user a --quota producer_byte_rate=1.5', 'whole number'),
    ('--user a --quota producer_byte_rate=1e30', 'at most'),
    ('--user a --quota request_percentage=1 --quota request_percentage=2', 'twice'),
    ('--user a --quota connection_creation_rate=1', 'use producer_byte_rate'),
    ('--user= --quota producer_byte_rate=1', 'empty'),
    ('--user a --ip ::1 --quota connection_creation_rate=1', 'cannot also'),
    ('--ip nowhere --quota connection_creation_rate=1', 'not a valid IP'),
])
def test_a_bad_quota_is_refused_whole(shared_node, arguments, message):
    done = quotas(shared_node, 'set', *arguments.split(), check=False)
    assert done.returncode != 0 and message in done.stderr
    assert listed(shared_node) == []


def test_a_producer_gets_its_response_and_is_then_muted(cluster):
    node = start(cluster, **{'kraft.network.loops': 2})
    first, second = wire.Client(node.port), wire.Client(node.port)
    set_quota(node, 'producer_byte_rate', 1, '--client', 'wire')
    for client in (first, second):  # each loop gets the image at its own time
        kraft.wait_for('quota', lambda c=client: b'wire' in c.call(48, 0, bytes(5)).body)
    assert produce(first, 6000) == 0
    assert 2_000_000 < produce(second, 6000) < 2_300_000
    assert is_silent(ping(second))
    kraft.admin(node.address, 'produce', '--topic', 't', input='x' * 20000)  # another client id
    assert first.end_offset('t') == 3
    quotas(node, 'remove', '--client', 'wire')
    kraft.wait_for('removal', lambda: b'wire' not in first.call(48, 0, bytes(5)).body)
    assert produce(first, 6000) == 0
    node.stop()


def test_quotas_follow_the_login_also_through_forwarding(cluster):
    node = sasl.single(cluster, sasl.listener_settings('S', ['PLAIN']) | LONG_WINDOWS, S='SASL_PLAINTEXT').start()
    set_quota(node, 'producer_byte_rate', 1, '--user', 'alice')
    set_quota(node, 'controller_mutation_rate', 0.001, '--user', 'alice')

    def login(user):
        client = sasl.Client(node.ports['S'])
        assert client.login('PLAIN', user) == 0
        return client

    for user, throttled in (('alice', True), ('node', False)):
        wire.Client(node.port).create_topics(['t'])
        assert (produce(login(user), 12000) > 0) == throttled
        assert (login(user).call(wire.DELETE_TOPICS, 3, wire.array([wire.string('t')]) + bytes(4)).i32() > 0) == throttled


@pytest.mark.parametrize('acks', [0, -1])
def test_pipelined_requests_stop_at_the_quota(cluster, acks):
    node = start(cluster)
    set_quota(node, 'producer_byte_rate', 1, '--default-user')
    client, other, batch = wire.Client(node.port), wire.Client(node.port), wire.batch([b'x' * 4000])
    client.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
    for _ in range(8):
        client.send_produce('t', batch, acks=acks)
    client.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)
    kraft.wait_for('records', lambda: other.end_offset('t') >= 3)
    assert other.end_offset('t') == 3


def test_a_throttled_fetch_is_empty_and_keeps_its_session(cluster):
    node = start(cluster)
    client = wire.Client(node.port)
    for _ in range(3):
        produce(client, 6000)
    set_quota(node, 'consumer_byte_rate', 1, '--client', 'wire')
    _, session, [(_, _, _, records)] = client.fetch('t', 0, epoch=0)
    assert 6000 < len(records) < 10000
    assert client.fetch('t', 1, session=session, epoch=1) == (0, session, [])
    assert is_silent(ping(client))
    assert wire.Client(node.port).fetch('t', 1, epoch=0) == (0, 0, [])
    set_quota(node, 'consumer_byte_rate', 2, '--client', 'wire')
    _, _, [(_, _, _, records)] = wire.Client(node.port).fetch('t', 1, session=session, epoch=2, topics=[])
    assert len(records) > 12000


def test_a_batch_larger_than_the_quota_is_delivered_once(cluster):
    node = start(cluster)
    client = wire.Client(node.port)
    produce(client, 30000)
    set_quota(node, 'consumer_byte_rate', 1, '--client', 'wire')
    assert len(client.fetch('t', 0)[2][0][3]) > 30000
    assert is_silent(ping(client))
    assert wire.Client(node.port).fetch('t', 0)[2] == []


def test_request_time_throttles_local_and_forwarded_requests_for_one_window(cluster):
    node = start(cluster)
    set_quota(node, 'request_percentage', 1e-12, '--client', 'wire')
    client = wire.Client(node.port)
    assert kraft.wait_for('throttle', lambda: produce(client, 5000)) == 1_000_000
    assert messages.Connection(node.port, 'wire').call('DeleteTopics', 5, {'topicNames': ['x'], 'timeoutMs': 0})['throttleTimeMs'] == 1_000_000
    client = wire.Client(node.port)
    client.send_produce('t', wire.batch(), acks=0)
    assert is_served(client)


def test_replication_is_not_throttled(cluster):
    node = start(cluster)
    follower = cluster.add(2, roles='broker', bootstrap=node.bootstrap, extra=LONG_WINDOWS)
    follower.format(cluster.cluster_id)
    follower.start()
    set_quota(node, 'consumer_byte_rate', 1, '--default-user')
    kraft.admin(node.address, 'topics', 'create', '--topic', 'r', '--replication-factor', '2', '--config', 'min.insync.replicas=2')
    for _ in range(3):
        kraft.admin(node.address, 'produce', '--topic', 'r', '--acks', 'all', input='x' * 30000)


def test_mutations_are_refused_or_delayed_by_version(cluster):
    node = start(cluster)
    set_quota(node, 'controller_mutation_rate', 0.001, '--client', 'test')

    def call(api, version, field, **body):
        answer = messages.Connection(node.port).call(api, version, {'timeoutMs': 1000, **body})
        return [topic['errorCode'] for topic in answer[field]], round(answer['throttleTimeMs'] / 1e6)

    def create(version, *names, validate=False):
        topics = [{'name': name, 'numPartitions': 2, 'replicationFactor': 1, 'assignments': [], 'configs': []} for name in names]
        return call('CreateTopics', version, 'topics', topics=topics, validateOnly=validate)

    more = {'topics': [{'name': 'a', 'count': 5, 'assignments': None}], 'validateOnly': False}
    assert create(7, 'a', 'b', validate=True) == ([0, 0], 0)
    assert create(7, 'a', 'b') == ([0, THROTTLING_QUOTA_EXCEEDED], 2)
    assert call('CreatePartitions', 3, 'results', **more) == ([THROTTLING_QUOTA_EXCEEDED], 2)
    assert call('DeleteTopics', 5, 'responses', topicNames=['a']) == ([THROTTLING_QUOTA_EXCEEDED], 2)
    assert create(5, 'b') == ([0], 4)
    assert call('CreatePartitions', 2, 'results', **more) == ([0], 7)
    assert call('DeleteTopics', 4, 'responses', topicNames=['a']) == ([0], 12)
    auto = messages.Connection(node.port).call('Metadata', 4, {'topics': [{'name': 'auto'}], 'allowAutoTopicCreation': True})
    assert round(auto['throttleTimeMs'] / 1e6) == 13
    kraft.admin(node.address, 'topics', 'delete', '--topic', 'auto')


def test_kraft_admin_waits_for_the_mutation_quota(cluster):
    node = start(cluster, **{'controller.quota.window.num': 1})
    set_quota(node, 'controller_mutation_rate', 20, '--default-client')

    def topics(line, **options):
        return kraft.admin(node.address, 'topics', *line.split(), **options)

    topics('create --topic a --partitions 30')  # each step leaves a debt for the next
    topics('create --topic b --partitions 10')
    topics('alter --topic b --partitions 20')
    assert topics('delete --topic b --topic t --topic a').stdout.count('deleted topic') == 3
    topics('create --topic large --partitions 2000')
    refused = topics('create --topic late --timeout 5', check=False)
    assert refused.returncode == 1 and 'THROTTLING_QUOTA_EXCEEDED' in refused.stderr and 'raise --timeout' in refused.stderr


def test_a_stock_client_is_throttled_and_loses_nothing(cluster):
    node = start(cluster, **{'quota.window.size.seconds': 1, 'quota.window.num': 2})
    for key in ('producer_byte_rate', 'consumer_byte_rate'):
        set_quota(node, key, 100_000, '--default-client')
    values, throttles = [b'a' * 130_000, b'b' * 1000], []
    config = {'bootstrap.servers': node.address, 'throttle_cb': lambda event: throttles.append(event.throttle_time)}
    producer = confluent_kafka.Producer(config)
    for value in values:
        producer.produce('t', value)
        assert producer.flush(30) == 0
    assert max(throttles) > 0
    consumer = confluent_kafka.Consumer({**config, 'group.id': 'g', 'enable.auto.commit': False})
    consumer.assign([confluent_kafka.TopicPartition('t', 0, 0)])
    assert [message.value() for message in consumer.consume(2, 30)] == values
    consumer.close()


# ---- connections

def with_client_listener(cluster, extra):
    """A node whose PLAINTEXT listener is for brokers; also returns the port for clients."""
    node, (port,) = cluster.add(1), kraft.free_ports(1)
    node.extra = {'listeners': f'PLAINTEXT://{node.address},CLIENT://{node.host}:{port},CONTROLLER://{node.bootstrap}',
                  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT', **extra}
    node.format(cluster.cluster_id, '--standalone')
    return node.start(), port


def configure(client, key, value):
    """The second response comes after the first change was applied."""
    for _ in range(2):
        assert client.alter_config(BROKER, '', key, str(value))[0] == 0


def test_connections_over_a_listeners_limit_wait(cluster):
    node, port = with_client_listener(cluster, {'listener.name.client.max.connections': 2, 'kraft.network.loops': 3})
    clients = [ping(wire.Client(port)) for _ in range(5)]
    assert clients[0].receive() and clients[1].receive() and is_silent(clients[2])
    clients[0].close()
    assert clients[2].receive() and is_silent(clients[3])
    configure(wire.Client(node.port), 'listener.name.client.max.connections', 3)
    assert clients[3].receive() and is_silent(clients[4])
    node.stop()


def test_a_broker_connection_evicts_the_least_recently_used_client(cluster):
    node, port = with_client_listener(cluster, {'kraft.network.loops': 2})
    operator = wire.Client(node.port)
    configure(operator, 'max.connections', 3)
    busy, idle = wire.Client(port), wire.Client(port)
    assert is_served(idle) and is_silent(ping(wire.Client(port))) and is_served(busy)
    assert is_served(wire.Client(node.port))
    assert idle.socket.recv(1) == b'' and is_served(busy)
    node.stop()


def test_connections_per_address_with_overrides(cluster):
    node = cluster.single()
    operator = wire.Client(node.port)
    assert 'HOST:COUNT' in operator.alter_config(BROKER, '', 'max.connections.per.ip.overrides', 'localhost')[1]
    assert 'every client' in operator.alter_config(BROKER, '', 'max.connections.per.ip', '0')[1]
    configure(operator, 'max.connections.per.ip.overrides', '127.0.0.3:2, localhost:100, [::2]:0')
    configure(operator, 'max.connections.per.ip', 1)
    clients = [connect(node.port, f'127.0.0.{last}') for last in (2, 2, 3, 3, 3)]
    assert sum(map(is_served, clients[:2])) == 1 and sum(map(is_served, clients[2:])) == 2
    for client in clients:
        client.close()
    for address in ('127.0.0.1', '127.0.0.2'):
        kraft.wait_for('connection', lambda source=address: is_served(connect(node.port, source)))
    assert 'limit=max.connections.per.ip client=127.0.0.' in node.log_tail()
    node.stop()


def test_the_controller_can_undo_a_limit_that_locks_everybody_out(cluster):
    node = cluster.single()
    close = ('configs', 'alter', '--all-brokers', '--set', 'max.connections=0')
    assert 'no broker would accept' in wire.Client(node.port).alter_config(BROKER, '', 'max.connections', '0')[1]
    assert '--force' in kraft.admin(node.address, *close, '--dry-run', check=False).stderr
    kraft.admin(node.address, *close, '--force')
    waiting = ping(wire.Client(node.port))
    assert is_silent(waiting)
    kraft.admin(node.bootstrap, 'configs', 'alter', '--all-brokers', '--delete', 'max.connections')
    assert waiting.receive()


@pytest.mark.parametrize('key', ['max.connection.creation.rate', 'listener.name.client.max.connection.creation.rate'])
def test_connections_over_the_rate_wait(cluster, key):
    node, port = with_client_listener(cluster, LONG_WINDOWS)
    configure(wire.Client(node.port), key, 0)
    assert is_served(wire.Client(port)) and is_silent(ping(wire.Client(port)))
    assert is_served(wire.Client(node.port))


def test_an_address_over_its_rate_is_closed(cluster):
    node = cluster.single(extra={'quota.window.num': 3})
    set_quota(node, 'connection_creation_rate', 100_000, '--ip', '127.0.0.1')
    set_quota(node, 'connection_creation_rate', 1, '--default-ip')
    kraft.wait_for('refusal', lambda: not is_served(connect(node.port, '127.0.0.2')))
    assert is_served(connect(node.port, '127.0.0.3'))
    assert all(is_served(wire.Client(node.port)) for _ in range(10))
    kraft.wait_for('recovery', lambda: is_served(connect(node.port, '127.0.0.2')))
    node.stop()
