# SPDX-License-Identifier: Apache-2.0
"""Decoding and filtering in the console's API and in kraft-admin consume, and registries that misbehave."""
import base64
import json
import struct
import types
import uuid

import certificates
import kraft
import monitoring
import pytest
import replicated
import viewing
import wire
from schema_registry import Registry
from viewing import ORDER_SCHEMA, Viewer, avro_order, avro_text

SETTINGS = {**viewing.RECORDS_ON, 'log.retention.ms': -1, 'offsets.topic.num.partitions': 1}
PREFIX = 'kraft.schema.registry.'


@pytest.fixture(scope='module')
def site():
    with kraft.Cluster() as cluster, Registry() as registry:
        node = monitoring.single(cluster, {**SETTINGS, PREFIX + 'url': registry.url + '/'})
        orders = registry.avro(ORDER_SCHEMA)
        fill(node, 'orders', *((b'%d' % i, orders + avro_order(('paid', 'failed')[i % 2], 10 * i, f'customer-{i}'), [(b'try', b'%d' % (i % 3))])
                               for i in range(20)),
             (None, b'\xff\xfe', []), (None, None, []))
        yield types.SimpleNamespace(node=node, registry=registry, viewer=Viewer(node))
        node.stop()


def fill(node, topic, *records):
    brokers = replicated.Brokers([node])
    brokers.create_topic(topic, [[1]])
    brokers.produce(topic, viewing.batch([record if isinstance(record, tuple) else (None, record, []) for record in records]))


def consume(node, topic, *options, **how):
    return kraft.admin(node.address, 'consume', topic, '--from-beginning', '--exit-eof', *options, **how)


def both(site, topic, *options, **query):
    """(format, text, note) of each value, which must be the same in both places."""
    lines = [json.loads(line) for line in consume(site.node, topic, '--schema-registry', site.registry.url, '-f', 'json', *options).stdout.splitlines()]
    fields = [record['value'] for record in site.viewer.decoded_page(topic, **query)['records']]
    shown = [(f['decoded']['format'], json.loads(f['decoded']['text']), f.get('note')) if 'decoded' in f else ('hex', f['hex'], f.get('note')) for f in fields]
    assert [(line['value_format'], line['value'], line.get('value_note')) for line in lines] == shown
    return shown


@pytest.mark.parametrize(('condition', 'offsets', 'undecoded'), [
    ('value.status == "failed" && value.total > 100', [11, 13, 15, 17, 19], 1), ('value.customer == "customer-1"', [1], 1),
    ('key >= 17 && headers.try != 0', [17, 19], 0), ('value == null || offset < 1', [0, 21], 1)])
def test_a_filter_selects_the_same_records_in_both_places(site, condition, offsets, undecoded):
    page = site.viewer.decoded_page('orders', filter=condition)
    assert ([record['offset'] for record in page['records']], page['undecoded_left_out'], page['next_offset']) == (offsets, undecoded, 22)
    done = consume(site.node, 'orders', '--schema-registry', site.registry.url, '--filter', condition, '-f', '%o')
    assert done.stdout.split() == [str(offset) for offset in offsets]
    assert ('left out 1 record that' in done.stderr) == bool(undecoded) == bool(page['undecoded_note'])


def test_a_wrong_filter_is_refused_with_its_place(site):
    assert site.viewer.refusal('records', topic='orders', partition=0, filter='value.status = 1') == 'bad_filter'
    for options, message in ((['--filter', 'value.status == failed'], "at 'failed': expected text in double quotes"),
                             (['--schema-registry', 'file:///x'], 'URLs')):
        done = consume(site.node, 'orders', *options, check=False)
        assert done.returncode == 2 and message in done.stderr and not done.stdout
    assert 'no other member' in kraft.admin(site.node.address, 'consume', 'orders', '--share-group', 'g', '--filter', 'key', check=False).stderr


def test_a_filter_alone_prints_the_bytes_and_counts_only_matches(site):
    fill(site.node, 'plain', *(b'{"n": %d}' % n for n in range(9)))
    assert consume(site.node, 'plain', '--filter', 'value.n > 3', '--max-messages', '2').stdout == '{"n": 4}\n{"n": 5}\n'


def test_search_finds_decoded_text(site):
    record, = site.viewer.decoded_page('orders', search='"TOTAL":170')['records']
    assert record['offset'] == 17 and record['match']['decoded'] and record['value']['decoded'].items() >= {'schema_id': '1', 'type': 'shop.Order'}.items()


def test_decoded_lines_cannot_be_produced_by_mistake(site):
    fill(site.node, 'strings', site.registry.avro('string') + avro_text('text'))
    line = consume(site.node, 'strings', '--schema-registry', site.registry.url, '-f', 'json').stdout
    assert kraft.admin(site.node.address, 'produce', 'strings', '-f', 'json', input=line, check=False).returncode != 0


def test_formats_that_need_no_registry(site):
    token = uuid.uuid4()
    fill(site.node, 'bare', struct.pack('>i', -5), struct.pack('>q', 42), struct.pack('>q', viewing.TIME), token.bytes,
         b'\x08\x96\x01\x12\x02hi\x1a\x02\x08\x01\x08\x02')
    assert [shown[:2] for shown in both(site, 'bare')] == [
        ('integer', -5), ('integer', 42), ('integer', viewing.TIME), ('uuid', str(token)), ('protobuf', {'1': [150, 2], '2': 'hi', '3': {'1': 1}})]
    fill(site.node, 'chosen', struct.pack('>d', 2.5), b'\x01')
    assert both(site, 'chosen', '--value-format', 'float', value_format='float') == [
        ('float', 2.5, None), ('hex', '01', 'it cannot be read as float: its size does not fit')]


def test_internal_topics(site):
    consume(site.node, 'orders', '--group', 'readers', '-f', '%o')
    condition = 'key.data.group == "readers" && value.data.offset == 22'
    assert {value['type'] for _, value, _ in both(site, '__consumer_offsets', '--filter', condition, filter=condition)} == {'OffsetCommitValue'}


def test_a_schema_id_in_a_header(site):
    guid = uuid.uuid4()
    site.registry.avro('long', guid=str(guid))
    fill(site.node, 'headers', (None, b'A', [(b'__value_schema_id', b'\1' + guid.bytes)]))
    assert both(site, 'headers') == [('avro', -33, None)]


def test_what_cannot_be_decoded_stays_hex_and_says_why(site):
    registry = site.registry
    circle = [registry.avro({'type': 'array', 'items': other}, subject=own, references=[{'name': other, 'subject': other, 'version': 1}])
              for own, other in ('ab', 'ba')]
    cases = {
        b'\0\0\0\1\0abcd': 'schema 256: the registry does not have it', registry.avro(ORDER_SCHEMA) + b'\2': 'ends too early', circle[0]: 'is not defined',
        registry.avro('int') + b'\2\2': 'left over', b'\xff\xfe': 'no known format',
        registry.avro({'type': 'array', 'items': 'null'}) + b'\xfe' + b'\xff' * 8 + b'\1\0': 'expands beyond',
        registry.avro({'type': 'record', 'name': 'Loop', 'fields': [{'name': 'again', 'type': 'Loop'}]}): 'nested too deeply',
        registry.avro('x', references=[{'name': 'x', 'subject': 'gone', 'version': 1}]): 'its reference gone: the registry does not have it',
        registry.avro('x' * (3 << 20)): 'over 2 MiB'}
    fill(site.node, 'bad', *cases)
    for (format_name, text, note), (value, reason) in zip(both(site, 'bad'), cases.items(), strict=True):
        assert (format_name, text) == ('hex', value.hex()) and reason in note
    done = consume(site.node, 'orders', '--decode')
    assert done.stdout.startswith('0000000001') and done.stderr.count('schema 1: give --schema-registry') == 1


def test_a_large_record_gets_more_memory(site):
    fill(site.node, 'large', site.registry.avro({'type': 'array', 'items': 'int'}) + wire.varint(50000) + b'\2' * 49999 + b'\4\0')
    record, = site.viewer.decoded_page('large', filter='value contains 2')['records']
    assert record['value']['decoded'].items() >= {'size': 100001, 'truncated': True}.items()


def test_a_proto_file_that_cannot_be_parsed_is_asked_for_as_a_descriptor(site):
    message = b'\x0a\x01M\x12\x07\x0a\x01a\x18\x01\x28\x05'  # message M { int32 a = 1; }
    prefixes = [site.registry.add(subject, {'schemaType': 'PROTOBUF', 'schema': schema})['id'].to_bytes(5, 'big')
                for subject, schema in (('future', base64.b64encode(b'\x22\x0c' + message).decode()), ('broken', 'message M { int32 a 1; }'))]
    site.registry.texts['future'] = 'message M { a new kind of field }'
    fill(site.node, 'descriptors', *(prefix + b'\0\x08\x07' for prefix in prefixes))
    future, broken = both(site, 'descriptors')
    assert future == ('protobuf', {'a': 7}, None) and "the .proto file has an unexpected '1'" in broken[2]


def test_a_failing_registry_ends_a_filter_before_its_group_moves_on(site):
    with Registry() as registry:
        registry.redirect = site.registry.url
        assert 'redirect that is not followed' in consume(site.node, 'orders', '--schema-registry', registry.url, check=False).stderr
        options = ['--group', 'careful', '--filter', 'value.total == 0', '-f', '%o', '--schema-registry']
        failed = consume(site.node, 'orders', *options, registry.url, check=False)
        assert failed.returncode == 1 and 'the filter needs schema 1' in failed.stderr
        assert consume(site.node, 'orders', *options, f'{registry.url},{site.registry.url}').stdout == '0\n'


def test_a_schema_that_is_refused_does_not_hide_the_others(site):
    site.registry.failures = {'/schemas/ids/403': 403, '/schemas/ids/500': 500}
    fill(site.node, 'refused', (403).to_bytes(5, 'big'), (500).to_bytes(5, 'big'), site.registry.avro('boolean') + b'\1')
    denied, failed, good = (record['value'] for record in site.viewer.decoded_page('refused')['records'])
    assert 'HTTP status 403' in denied['note'] and 'HTTP status 500' in failed['note']
    assert good['decoded']['text'] == 'true' and 'note' not in good
    done = consume(site.node, 'refused', '--schema-registry', site.registry.url, check=False)
    assert (done.returncode, done.stdout) == (1, '') and 'HTTP status 403' in done.stderr


def test_a_slow_registry_blocks_nothing(cluster, site):
    with Registry() as registry:
        node = monitoring.single(cluster, {**SETTINGS, PREFIX + 'url': registry.url})
        known, late = registry.avro('int'), registry.avro('long')
        fill(node, 'known', known + b'\2')
        fill(node, 'late', late + b'\2')
        viewer = Viewer(node)
        viewer.decoded_page('known')
        registry.answering.clear()
        for _ in range(10):
            page = viewer.page('late', schema_registry=site.registry.url, url=site.registry.url)
            assert page['schemas_pending'] and page['records'][0]['value']['note'] == 'schema 2: the registry has not answered yet'
        assert viewer.page('known')['records'][0]['value']['decoded']['text'] == '1'
        kraft.wait_for('the request', lambda: len(registry.asked) == 2)
        registry.answering.set()
        assert viewer.decoded_page('late')['records'][0]['value']['decoded']['text'] == '1'
        assert registry.asked == ['/schemas/ids/1?subject=known-value', '/schemas/ids/2?subject=late-value']
        registry.answering.clear()
        fill(node, 'never', registry.avro('null'))
        assert viewer.page('never')['schemas_pending']
        node.stop()


def test_logins_and_tls(cluster, tmp_path):
    authority = certificates.Authority(tmp_path)
    trust = {'ssl.truststore.location': authority.cert}
    stores = {**trust, 'ssl.keystore.location': authority.issue('client').pkcs12('secret'), 'ssl.keystore.password': 'secret'}
    login = {'basic.auth.user.info': 'user:pass:word'}
    with Registry(authority.issue('registry')) as registry:
        node = monitoring.single(cluster, {**SETTINGS, **{PREFIX + key: value for key, value in {'url': registry.url, **stores, **login}.items()}})
        fill(node, 'locked', registry.avro('int') + b'\2')

        def read(tls, more):
            lines = [*(f'schema.registry.{key}={value}' for key, value in tls.items()), *(f'{key}={value}' for key, value in more.items())]
            (tmp_path / 'client.properties').write_text('\n'.join(lines))
            done = consume(node, 'locked', '--schema-registry', registry.url, '--command-config', tmp_path / 'client.properties', check=False)
            assert (done.returncode == 0) == (done.stdout != '')
            return done.stdout + done.stderr
        registry.authorization = 'Basic ' + base64.b64encode(b'user:pass:word').decode()
        assert Viewer(node).decoded_page('locked')['records'][0]['value']['decoded']['text'] == '1'
        assert read(stores, login) == '1\n' and 'refuses access (HTTP status 401)' in read(stores, {})
        assert 'certificate' in read({}, login) and 'cannot be asked' in read(trust, {**login, 'max.retries': 0})
        client = authority.issue('other-client')
        assert read({'ssl.ca.location': authority.cert, 'ssl.certificate.location': client.cert, 'ssl.key.location': client.key}, login) == '1\n'
        registry.authorization = 'Bearer token'
        assert read(stores, {'bearer.auth.token': 'token'}) == '1\n'


def test_previews_show_the_payload_of_connects_envelope(site):
    columns = [{'type': 'bytes', 'name': 'org.apache.kafka.connect.data.Decimal', 'parameters': {'scale': '2'}, 'field': 'price'},
               {'type': 'int32', 'name': 'io.debezium.time.Date', 'field': 'due'}]
    envelope = json.dumps({'schema': {'type': 'struct', 'doc': 'long ' * 1000, 'fields': columns}, 'payload': {'price': 'big=', 'due': 20818}})
    other, payload = '{"schema": "v1", "payload": 1}', '{"payload":{"price":282.00,"due":"2026-12-31"}}'
    fill(site.node, 'connect', envelope.encode(), other.encode())
    first, second = (record['value'] for record in site.viewer.decoded_page('connect')['records'])
    assert (first['decoded']['format'], first['decoded']['text'], first['truncated']) == ('connect', payload, True)
    assert second == {'size': len(other), 'text': other, 'truncated': False}
    wanted = 'value.payload.price == 282 && value.payload.due == "2026-12-31" && value.schema.type == "struct" && value contains "big="'
    assert len(site.viewer.decoded_page('connect', filter=wanted)['records']) == 1
    assert consume(site.node, 'connect', '--decode', '--filter', wanted).stdout == envelope + '\n'
    assert consume(site.node, 'connect', '--value-format', 'connect', '--filter', wanted).stdout == payload + '\n'
