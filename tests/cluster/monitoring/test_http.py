# SPDX-License-Identifier: Apache-2.0
"""The HTTP listener of one node: limits, access, probes, paging and settings."""
import base64
import contextlib
import ctypes
import os
import pathlib
import random
import select
import socket
import subprocess

import group_wire
import kraft
import monitoring
import pytest
import replicated
import wire
from monitoring import AWKWARD, Metrics, get, request, rows, status, until

TOKEN = 'a-token-of-some-length'
GOOD = b'GET /livez HTTP/1.1\r\nHost: localhost\r\n'


NODE_SERVES_HTTP = True


def connect(node):
    return socket.create_connection((kraft.HOST, node.http_port), timeout=30)


def first_bytes(connection):
    try:
        return connection.recv(12)
    except ConnectionError:
        return b''


@pytest.mark.parametrize('sent, answers', [
    (GOOD + b'X: ' + b'x' * 9000 + b'\r\n\r\n', [b'431']),
    (b'GET /' + b'x' * 40000, [b'414', b'']),
    (GOOD + b'Content-Length: 1000000000\r\n\r\n', [b'413']),
    (GOOD + b'Transfer-Encoding: chunked\r\n\r\n', [b'413']),
    (GOOD.replace(b'GET', b'POST') + b'\r\n', [b'405']),
    (GOOD.replace(b'/livez', b'/../meta.properties') + b'\r\n', [b'404']),
    (GOOD.replace(b'/livez', b'/livez?' + b'a=1&' * 20) + b'\r\n', [b'400']),
    (GOOD + b'no colon\r\n\r\n', [b'400', b'']),
    (b'\x16\x03\x01\x02\x00\r\n\r\n', [b'400', b'']),
], ids=['header', 'path', 'body', 'chunks', 'method', 'file', 'parameters', 'malformed', 'binary'])
def test_bad_requests_are_refused(node, sent, answers):
    with connect(node) as connection:
        connection.sendall(sent)
        assert first_bytes(connection)[9:] in answers
    assert status(node.http_port, '/livez') == 200


def test_slow_clients_are_cut_and_lock_nobody_out(node):
    with contextlib.ExitStack() as stack:
        idle = [stack.enter_context(connect(node)) for _ in range(100)]
        assert status(node.http_port, '/livez') == 200
        slow = stack.enter_context(connect(node))
        slow.sendall(GOOD + b'X: ')
        until('cut of a client that keeps sending', lambda: select.select([slow], [], [], 0)[0] or slow.sendall(b'x'))
        assert {first_bytes(connection) for connection in [slow, *idle]} == {b''}


def test_mutated_and_abandoned_requests_do_no_harm(node):
    chance = random.Random(1)
    paths = [b'/api/v1/topics?search=%ff%00&sort=-lag&limit=3', b'/api/v1/offsets?group=&topic=x&offset=9', b'/can-restart?margin=1', b'/']
    for _ in range(400):
        sent = bytearray(GOOD.replace(b'/livez', chance.choice(paths)) + b'\r\n')
        for _ in range(chance.randrange(3)):
            sent[chance.randrange(len(sent))] = chance.randrange(256)
        with contextlib.suppress(ConnectionError), connect(node) as connection:
            connection.sendall(sent * 2)
    until('an answer', lambda: status(node.http_port, '/can-restart') == 200)


@contextlib.contextmanager
def frozen_thread(node, name):
    seize, interrupt, detach, any_thread = 0x4206, 0x4207, 17, 0x40000000
    thread, = [int(p.parent.name) for p in pathlib.Path(f'/proc/{node.process.pid}/task').glob('*/comm') if p.read_text().strip().endswith(name)]
    ptrace = ctypes.CDLL(None).ptrace
    if ptrace(seize, thread, None, None) != 0:
        pytest.skip('ptrace is not allowed')
    ptrace(interrupt, thread, None, None)
    os.waitpid(thread, any_thread)
    try:
        yield
    finally:
        ptrace(detach, thread, None, None)


def test_probes_do_not_wait_for_scrapes_and_scrapes_share_a_rendering(node):
    until('probes', lambda: status(node.http_port, '/startupz') == status(node.http_port, '/readyz') == 200)
    with contextlib.ExitStack() as stack:
        scrapes = [stack.enter_context(connect(node)) for _ in range(60)]
        with frozen_thread(node, 'monitor'):
            for scrape in scrapes:
                scrape.sendall(b'GET /metrics HTTP/1.0\r\n\r\n')
            until('refusals beyond the limit', lambda: len(select.select(scrapes, [], [], 0)[0]) >= 12)
            assert [status(node.http_port, path) for path in ('/livez', '/startupz', '/readyz', '/v1/ready')] == [200, 200, 200, 204]
        responses = [stack.enter_context(scrape.makefile('rb')).read() for scrape in scrapes]
    bodies = [response.partition(b'\r\n\r\n')[2] for response in responses if response[9:12] == b'200']
    assert len(bodies) == 48 and len(set(bodies)) == 1


def test_the_page_is_locked_down(node):
    page = request(node.http_port, '/')
    policy = page.headers['Content-Security-Policy']
    assert "default-src 'none'" in policy and "frame-ancestors 'none'" in policy and 'unsafe' not in policy
    assert [page.headers[name] for name in ('X-Content-Type-Options', 'Referrer-Policy', 'Cache-Control', 'Access-Control-Allow-Origin')] == [
        'nosniff', 'no-referrer', 'no-store', None]
    for path in ('/', '/api/v1/topics', '/metrics'):
        assert [status(node.http_port, path, Host=host) for host in ('LocalHost:1', '[::1]:1', '127.0.0.1.example')] == [200, 200, 421]


def test_tables_are_searched_sorted_and_paged(node):
    with wire.Client(node.port) as client:
        client.create_topics([f'page-{i:02}' for i in range(60)])
    until('topics', lambda: get(node, '/api/v1/topics', search='PAGE-')['total'] == 60)
    assert len(rows(node, 'topics')) == 50
    assert [row['topic'] for row in rows(node, 'topics', search='page', sort='-topic', offset=57, limit=2)] == ['page-02', 'page-01']
    for query in ('limit=501', 'offset=-1', 'offset=x', 'sort=colour'):
        assert status(node.http_port, f'/api/v1/topics?{query}') == 400


def test_topics_with_many_partitions_are_reported_whole(node):
    for topic in ('wide-a', 'wide-b'):
        replicated.Brokers([node]).create_topic(topic, [[1]] * 130)
    assert Metrics(node).values('kafka_log_log_size', topic='wide-a') == [0] * 130
    until('sizes', lambda: [row['size'] for row in rows(node, 'partitions', topic='wide-a', limit=500)] == [0] * 130)


def test_names_stay_text(node):
    replicated.Brokers([node]).create_topic('names', [[1], [1]])
    monitoring.add_awkward_group([node], 'names')
    for group in ('€' * 10000 + 'a', '€' * 10000 + 'b', 'zero\0byte'):
        monitoring.commit([node], group, 'names', 2 ** 63 - 1, partitions=2)
    until('groups', lambda: len(rows(node, 'groups', topic='names')) == 4 and rows(node, 'members'))
    assert [row['client_id'] for row in rows(node, 'members', group=AWKWARD)] == [AWKWARD]
    text = request(node.http_port, '/api/v1/groups').text
    assert text.isascii() and '<' not in text and len(text) < 4000
    metrics = Metrics(node)
    assert metrics.values('kafka_consumergroup_members', consumergroup=AWKWARD) == [1]
    assert len(metrics.values('kafka_consumergroup_current_offset')) == 7 and 'forged' not in metrics.series
    assert metrics.values('kafka_consumergroup_lag_sum') == [0]  # the other commits are beyond the end


def test_the_token_guards_the_console_and_is_never_shown(cluster):
    node = monitoring.single(cluster, {'kraft.http.token': TOKEN, 'kraft.http.hosts': 'a.example, b.example'})
    basic = 'Basic ' + base64.b64encode(f'anyone:{TOKEN}'.encode()).decode()
    for path in ('/', '/api/v1/brokers/'):
        for wrong in ('', 'Bearer ', f'Bearer {TOKEN[:-1]}', f'Bearer {TOKEN * 2}', 'Basic !', 'Basic ' + 'A' * 4000):
            assert status(node.http_port, f'{path}?token={TOKEN}', Authorization=wrong) == 401
        for right in (basic, f'Bearer {TOKEN}'):
            assert status(node.http_port, path, Authorization=right, Host='b.example') == 200
    metrics = request(node.http_port, '/metrics')
    configs = kraft.admin(node.address, 'configs', 'describe', '--broker', '1', '--all').stdout
    assert metrics.status == 200 and 'kraft.http.token' in configs and TOKEN not in metrics.text + configs + node.log_tail(1000)


@pytest.mark.parametrize('mode, expected', [('auto', 403), ('open', 200), ('off', 403)])
def test_the_console_must_be_opened_beyond_loopback(cluster, mode, expected):
    port, = kraft.free_ports(1)
    cluster.single(extra={'http.listener': f'0x7f.1:{port}', 'kraft.http.console': mode})  # a spelling that is not known as loopback
    assert [status(port, '/'), status(port, '/api/v1/topics')] == [expected] * 2
    assert status(port, '/metrics', Host='any.example') == 200


def test_bad_settings_name_their_key(cluster, node):
    other = monitoring.enable(cluster.add(1))
    other.format(cluster.cluster_id, '--standalone')
    for setting in ('http.listener=9404', f'http.listener=localhost:{node.http_port}', 'kraft.http.console=yes', 'kraft.http.token=hunter2',
                    'kraft.metrics.partition.topics=('):
        done = subprocess.run([other.program, '--override', setting, other.config], capture_output=True, text=True, timeout=60)
        assert done.returncode in (1, 2) and setting.split('=')[0] in done.stderr and 'hunter2' not in done.stderr


def test_settings_choose_the_series(cluster):
    node = monitoring.single(cluster, {'kraft.metrics.partition.topics': 'keep.*', 'kraft.metrics.confluent.names': 'true',
                                       'kraft.metrics.group.offsets.max': 2})
    for topic in ('keeper', 'no-keeper'):
        replicated.Brokers([node]).create_topic(topic, [[1]] * 3)
    monitoring.commit([node], 'large', 'keeper', 0, partitions=3)
    until('the group', lambda: rows(node, 'groups'))
    metrics = Metrics(node)
    assert metrics.values('kafka_log_log_size') == [0] * 3 and metrics.values('kafka_server_replicamanager_partitioncount') == [9]
    assert metrics.values('kraft_metrics_series_left_out') == [6, 3, 0, 0] and 'kafka_consumergroup_lag' not in metrics.series
    assert metrics.values('kafka_server_brokertopicmetrics_messagesinpersec', topic='') == [3]


@pytest.mark.slow
def test_groups_beyond_the_limit_are_counted_but_get_no_series(cluster):
    node = monitoring.single(cluster, {'offsets.topic.num.partitions': 1, 'kraft.metrics.group.offsets.max': 0})
    kraft.admin(node.address, 'topics', 'create', '--topic', 't')
    monitoring.commit([node], 'first', 't', 0)
    with group_wire.Member(node.port, None) as client:
        for client.group in map(str, range(20004)):
            assert client.commit('t', 0) == wire.NONE
    until('all groups', lambda: Metrics(node).values('kafka_coordinator_group_groupmetadatamanager_numgroupsempty') == [20005])
    metrics = Metrics(node)
    assert len(metrics.values('kafka_consumergroup_members')) == 20000 and metrics.values('kraft_metrics_series_left_out', kind='group') == [5]
    assert get(node, '/api/v1/overview')['totals']['groups'] == 20005


def test_probes_answer_during_recovery(cluster):
    node = monitoring.single(cluster)
    replicated.Brokers([node]).create_topic('slow', [[1]], kraft.UNSYNCED_TOPIC)  # a journal's scan would open the blocker first
    replicated.Brokers([node]).produce('slow', wire.batch())
    node.kill()
    blocker = os.path.join(node.data, 'slow-0', 'partition.metadata')
    os.unlink(blocker)
    os.mkfifo(blocker)  # opening it blocks the recovery
    node.start(wait=False)
    until('progress', lambda: status(node.http_port, '/startupz') and get(node, '/startupz')['remaining_bytes'] == len(wire.batch()))
    assert [status(node.http_port, path) for path in ('/livez', '/startupz', '/readyz', '/v1/ready', '/can-restart')] == [200, 503, 503, 503, 409]
    assert get(node, '/v1/broker-state') == {'brokerState': 2, 'recoveryState': {'remainingLogsToRecover': 1, 'remainingSegmentsToRecover': 1}}
    assert Metrics(node).values('kafka_log_logmanager_remaininglogstorecover') == [1]
    assert monitoring.problems(node) == ['This node is loading its logs'] and rows(node, 'brokers') == []
