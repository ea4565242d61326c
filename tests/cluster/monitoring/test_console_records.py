# SPDX-License-Identifier: Apache-2.0
"""The console's routes for records, on a cluster without logins."""
import contextlib
import random
import socket
import types
from pathlib import Path

import kraft
import monitoring
import pytest
import records
import replicated
import txn_wire
import viewing
import wire
from monitoring import AWKWARD, Metrics, request, rows, until
from viewing import TIME, Viewer

LARGE = {'max.message.bytes': 50_000_000}


@pytest.fixture(scope='module')
def site():
    with kraft.Cluster() as cluster:
        node = monitoring.single(cluster, {**viewing.RECORDS_ON, 'log.retention.ms': -1, 'kraft.memory.budget.bytes': 160 << 20})
        yield types.SimpleNamespace(node=node, brokers=replicated.Brokers([node]), viewer=Viewer(node))
        node.stop()


def fill(site, topic, *batches, configs=None):
    site.brokers.create_topic(topic, [[1]], configs)
    for batch in batches:
        site.brokers.produce(topic, batch)


def test_records_are_off_unless_the_key_turns_them_on(cluster):
    viewer = Viewer(monitoring.single(cluster))
    assert [viewer.refusal(route, topic='t', partition=0, offset=0) for route in ('positions', 'records', 'record')] == ['records_off'] * 3
    assert viewer.ask('viewer')['records'] is False and viewer.refusal('acls') == 'no_authorizer'


def test_other_sites_cannot_ask_for_records(site):
    for route in ('positions', 'records', 'record', 'login'):
        path = f'/api/v1/{route}?topic=t&partition=0&offset=0'
        assert 'header_required' in request(site.node.http_port, path).text
        assert request(site.node.http_port, path, {'Kraft-Viewer': 'anonymous', 'Host': 'rebound.example'}).status == 421
        preflight = request(site.node.http_port, path, {'Origin': 'http://other.example', 'Access-Control-Request-Headers': 'kraft-viewer'}, 'OPTIONS')
        assert preflight.status == 405 and not preflight.headers['Access-Control-Allow-Origin']


def test_pages_start_at_an_offset_the_end_or_a_time(site):
    fill(site, 'pages', *(wire.batch([b'%d' % (10 * b + i) for i in range(10)], time=TIME + 1000 * b) for b in range(8)))
    viewer = site.viewer
    first = viewer.page('pages')
    assert (len(first['records']), first['next_offset'], first['end_offset']) == (50, 50, 80)
    assert viewer.values('pages', offset=18, end=21) == ['18', '19', '20']
    assert viewer.values('pages', offset=-2) == ['78', '79'] and viewer.values('pages', offset=-500, limit=1) == ['0']
    assert viewer.page('pages', offset=80).items() >= {'records': [], 'next_offset': 80}.items()
    assert [viewer.ask('positions', topic='pages', time=TIME + ms)['partitions'][0]['offset'] for ms in (0, 2500, 9000)] == [0, 30, 80]
    with wire.Client(site.node.port) as client:
        assert client.delete_records('pages', 15) == (15, wire.NONE)
    assert viewer.values('pages', limit=1) == ['15']
    assert viewer.ask('positions', topic='pages')['partitions'] == [
        {'partition': 0, 'leader': 1, 'error': None, 'start_offset': 15, 'stable_offset': 80, 'end_offset': 80}]


@pytest.mark.parametrize('query, status', [
    ({'topic': 'missing'}, 404), ({'topic': b'\xff<'}, 404), ({'partition': 1}, 404), ({'offset': 2}, 404), ({'offset': 2 ** 63 - 1}, 404),
    ({'partition': -1}, 400), ({'offset': 'x'}, 400), ({'limit': 501}, 400), ({'preview': 1 << 20}, 400), ({'show': 'some'}, 400),
    ({'search': 'x' * 257}, 400), ({'offset': -2 ** 63}, 200), ({'limit': 0}, 200), ({'preview': 0}, 200), ({'search': b'\xff' * 256}, 200),
])
def test_odd_parameters(site, query, status):
    if not replicated.partitions(site.node, 'odd'):
        fill(site, 'odd', wire.batch())
    site.viewer.ask('records', **{'topic': 'odd', 'partition': 0, **query})
    assert site.viewer.status == status


def test_contents_are_text_or_hex(site):
    fill(site, 'shapes', viewing.batch([
        (AWKWARD.encode(), AWKWARD.encode(), [(b'<b>', b'\x00\xff'), (b'null', None)]), (None, None, []), (b'', b'\xc3(\xed\xa0\x80', []),
        (b'\x1b[2J', '€'.encode() * 1000, [(b'%d' % i, b'') for i in range(1000)])]))
    markup, null, invalid, long = site.viewer.page('shapes')['records']
    assert markup['key'] == markup['value'] == {'size': len(AWKWARD.encode()), 'text': AWKWARD, 'truncated': False}
    assert [(h['key']['text'], h['value'] and h['value']['hex']) for h in markup['headers']] == [('<b>', '00ff'), ('null', None)]
    assert (null['key'], null['value'], invalid['key']['text'], invalid['value']['hex']) == (None, None, '', 'c328eda080')
    assert long['key']['hex'] == '1b5b324a' and long['value'] == {'size': 3000, 'text': '€' * 682, 'truncated': True}
    assert 0 < len(long['headers']) < long['headers_count'] == 1000 and long['timestamp'] == TIME + 3
    assert len(site.viewer.page('shapes', offset=3, preview=1 << 18)['records'][0]['headers']) == 1000
    text = request(site.node.http_port, '/api/v1/records?topic=shapes&partition=0', {'Kraft-Viewer': 'anonymous'}).text
    assert text.isascii() and '<' not in text
    raw = request(site.node.http_port, '/api/v1/record?topic=shapes&partition=0&offset=0&part=key', {'Kraft-Viewer': 'anonymous'})
    assert (raw.text, raw.headers['Content-Type'], raw.headers['X-Content-Type-Options']) == (AWKWARD, 'application/octet-stream', 'nosniff')
    assert site.viewer.refusal('record', topic='shapes', partition=0, offset=1) == 'not_found'


@pytest.mark.parametrize('codec', records.CODECS)
def test_every_codec_with_a_record_of_10_mb(site, codec):
    large = random.Random(1).randbytes(500).hex().encode() * 10_000 + b'Needle'
    fill(site, codec, configs=LARGE)
    viewing.produce_lines(site.node, codec, b'small' * 100 + b'\n' + large + b'\n', '--compression', codec)
    small, cut = (site.viewer.page(codec, offset=offset, limit=1)['records'][0] for offset in (0, 1))
    assert (small['value']['text'], cut['codec']) == ('small' * 100, codec)
    assert cut['value'] == {'size': len(large), 'text': large[:2048].decode(), 'truncated': True}
    match = site.viewer.page(codec, offset=1, search='needle')['records'][0]['match']
    assert match['position'] == 10_000_000 and match['excerpt']['text'] == large[-46:].decode()
    assert site.viewer.ask('record', topic=codec, partition=0, offset=1) == large
    until('the memory to be returned', lambda: Metrics(site.node).values('kraft_memory_used_bytes', use='requests')[0] < 4_000_000)


def test_records_beyond_the_memory_budget_are_refused_or_skipped(site):
    fill(site, 'huge', configs=LARGE)
    for codec in ('zstd', 'none'):
        viewing.produce_lines(site.node, 'huge', b'x' * 40_000_000 + b'\n', '--compression', codec)
        viewing.produce_lines(site.node, 'huge', b'after\n')
    assert [(r['offset'], r['kind']) for r in site.viewer.page('huge')['records']] == [(0, 'unreadable'), (1, 'record')]
    assert site.viewer.refusal('records', topic='huge', partition=0, offset=2) == 'out_of_memory'
    assert site.viewer.values('huge', offset=3) == ['after']


def test_a_search_looks_at_keys_values_and_headers(site):
    across_windows = [(None, b'.' * padding + b'neEDle', []) for padding in range(16377, 16386)]
    fill(site, 'hay', viewing.batch([(b'a NEEDLE', b'', []), (None, b'needl', []), (None, None, [(b'h', b'\xffneedle')]), *across_windows]))
    page = site.viewer.page('hay', search='Needle')
    assert [(r['match']['part'], r['match']['position']) for r in page['records']] == [('key', 2), ('header', 1), *(('value', p) for p in range(16377, 16386))]
    assert (page['scanned'], page['next_offset']) == (12, 12)


def test_a_search_finds_text_that_json_has_escaped(site):
    text, escaped = 'M\u00fcller/\U0001f600 "&"', rb'm\u00FCller\/\ud83d\ude00 \"\u0026\"'
    prefixes = [b'', rb'\u00e4\\\q', *(b'.' * padding for padding in range(16370, 16386))]
    others = [escaped.replace(b'm', b'm\\'), escaped[:5], escaped[:-1], rb'\ud83d']
    fill(site, 'escaped', viewing.batch([(None, value, []) for value in [*(prefix + escaped for prefix in prefixes), *others]]))
    assert [r['match']['position'] for r in site.viewer.page('escaped', search=text)['records']] == list(map(len, prefixes))


def test_a_search_goes_on_in_bounded_steps(site):
    fill(site, 'stack')
    viewing.produce_lines(site.node, 'stack', (b'x' * 999 + b'\n') * 5000 + b'needle\n')
    pages = [site.viewer.page('stack', search='needle')]
    while pages[-1]['next_offset'] < 5001:
        pages.append(site.viewer.page('stack', search='needle', offset=pages[-1]['next_offset']))
    assert len(pages) > 2 and sum(page['scanned'] for page in pages) == 5001
    assert [record['offset'] for page in pages for record in page['records']] == [5000]


def test_a_damaged_batch_does_not_hide_the_others(site):
    fill(site, 'damaged', *(wire.batch([value]) for value in (b'one', b'two', b'six')))
    with open(next(Path(site.node.data, 'damaged-0').glob('*.log')), 'r+b') as segment:
        segment.seek(segment.read().index(b'two'))
        segment.write(b'T')
    assert [record['kind'] for record in site.viewer.page('damaged')['records']] == ['record', 'unreadable', 'record']


def test_transactions_are_read_committed_unless_all_is_asked_for(site):
    fill(site, 'paid')
    producer = txn_wire.Producer([site.node], 'till')
    for value, commit in (('first', True), ('void', False), ('second', True)):
        assert producer.send('paid', value) == producer.end(commit) == wire.NONE
    assert producer.send('paid', 'open') == wire.NONE
    site.brokers.produce('paid', wire.batch([b'plain']))
    page = site.viewer.page('paid')
    assert [record['value']['text'] for record in page['records']] == ['first', 'second']
    assert page.items() >= {'aborted_left_out': 1, 'markers_left_out': 3, 'next_offset': 6, 'stable_offset': 6, 'end_offset': 8}.items()
    assert site.viewer.values('paid', offset=2) == ['second'] and site.viewer.values('paid', offset=6) == []
    kinds = [record['kind'] for offset in (0, 6) for record in site.viewer.page('paid', offset=offset, show='all')['records']]
    assert kinds == ['record', 'commit', 'aborted', 'abort', 'record', 'commit', 'undecided', 'record']

    txn_wire.Producer([site.node], 'idle')
    until('both ids', lambda: [(r['transactional_id'], r['state'], r['topics'], r['open_ms'] is None) for r in rows(site.node, 'transactions')] == [
        ('till', 'Ongoing', 'paid', False), ('idle', 'Empty', '', True)])


def test_topic_configs_name_their_source(site):
    fill(site, 'tuned', configs={'segment.ms': 60000})
    configs = [(row['name'], row['value'], row['source']) for row in until('the topic', lambda: rows(site.node, 'configs', topic='tuned'))]
    assert configs[:3] == [('segment.ms', '60000', 'topic'), ('retention.ms', '-1', 'node'), ('cleanup.policy', 'delete', 'default')]
    kraft.admin(site.node.address, 'configs', 'alter', '--all-brokers', '--set', 'min.insync.replicas=1')
    until("the cluster's value", lambda: ('min.insync.replicas', 'cluster') in [
        (row['name'], row['source']) for row in rows(site.node, 'configs', topic='tuned')])
    assert rows(site.node, 'configs', topic='missing') == []


def test_a_node_stops_while_reads_wait_for_a_frozen_leader(cluster):
    """The page is a controller's here, which reads from brokers like any other node."""
    brokers = monitoring.trio(cluster, combined=False, settings=viewing.RECORDS_ON)
    controller, = brokers.controllers
    brokers.create_topic('far', [[11]])
    brokers.produce('far', wire.batch([b'here']))
    until('the topic', lambda: rows(controller, 'topics', topic='far'))
    assert Viewer(controller).values('far') == ['here']
    with kraft.frozen(brokers[11]), contextlib.ExitStack() as stack:
        waiting = [stack.enter_context(socket.create_connection((kraft.HOST, controller.http_port), timeout=30)) for _ in range(10)]
        for connection, route in zip(waiting, ('records', 'positions') * 5, strict=True):
            connection.sendall(f'GET /api/v1/{route}?topic=far&partition=0 HTTP/1.0\r\nKraft-Viewer: anonymous\r\n\r\n'.encode())
        assert Viewer(controller).ask('viewer')['records']  # other routes do not wait for them
        controller.stop()  # asserts a clean exit
