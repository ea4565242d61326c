# SPDX-License-Identifier: Apache-2.0
"""Records that kraft-admin and the console write from JSON, against confluent-kafka's serializers and deserializers."""
import base64
import json
import math
import random
import struct
import types
import uuid
from concurrent.futures import ThreadPoolExecutor

import kraft
import monitoring
import pytest
import replicated
import viewing
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory
from schema_registry import Registry
from test_decoding_serializers import (MONEY, ORDER, PROTO_FILES, built_in_types, context, message_classes, named_by, protoc, random_fields, random_order,
                                       record)
from viewing import ORDER_SCHEMA, Viewer, avro_order, avro_text

ORDER_JSON = '{"status": "paid", "total": 9007199254740993, "customer": "ada"}'
EDITABLE = ['--key-format', 'editable', '--value-format', 'editable']
ORDER_AVRO = avro_order('paid', 2 ** 53 + 1, 'ada')


@pytest.fixture(scope='module')
def site():
    with kraft.Cluster() as cluster, Registry() as registry:
        node = monitoring.single(cluster, {**viewing.ACTIONS_ON, 'log.retention.ms': -1, 'kraft.schema.registry.url': registry.url})
        yield types.SimpleNamespace(node=node, registry=registry, client=SchemaRegistryClient({'url': registry.url}), viewer=Viewer(node))
        node.stop()


def create(site, topic, *records):
    brokers = replicated.Brokers([site.node])
    brokers.create_topic(topic, [[1]])
    if records:
        brokers.produce(topic, viewing.batch(records))


def produce(site, topic, text, *options, **how):
    return kraft.admin(site.node.address, 'produce', topic, '--quiet', '--schema-registry', site.registry.url, *options, input=text, **how)


def consume(site, topic, *options):
    return kraft.admin(site.node.address, 'consume', topic, '--from-beginning', '--exit-eof', '-f', 'json', *options).stdout


def stored(site, topic):
    """Each record as the bytes of its key, its value and its headers."""
    def raw(data):
        return base64.b64decode(data['base64']) if isinstance(data, dict) else data if data is None else data.encode()
    lines = map(json.loads, consume(site, topic).split('\n')[:-1])
    return [(raw(line['key']), raw(line['value']), [(raw(h['key']), raw(h['value'])) for h in line['headers']]) for line in lines]


def written_again(site, topic, values):
    """What kraft-admin writes from the JSON that it prints for these values. The console must write the same from its own."""
    create(site, topic, *((None, value, []) for value in values))
    page = site.viewer.decoded_page(topic, preview=1 << 16)
    produce(site, topic, consume(site, topic, '--schema-registry', site.registry.url), '-f', 'json')
    for shown in (entry['value']['decoded'] for entry in page['records']):
        message = {'message': shown['type']} if shown['format'] == 'protobuf' else {}
        site.viewer.do('send_record', topic=topic, value={'json': shown['text'], 'schema': shown['schema_id'], **message})
    copies = [value for _, value, _ in stored(site, topic)[len(values):]]
    assert copies[:len(values)] == copies[len(values):]
    return copies[:len(values)]


def test_avro_reads_back_equal(site):
    site.client.register_schema('money', Schema(json.dumps(MONEY), 'AVRO'))
    serialize = AvroSerializer(site.client, Schema(json.dumps(ORDER), 'AVRO', [SchemaReference('common.Money', 'money', 1)]))
    values = [serialize(random_order(random.Random(seed)), context('avro')) for seed in range(40)]
    deserialize = AvroDeserializer(site.client)
    copies = written_again(site, 'avro', values)
    assert [deserialize(copy, context('avro')) for copy in copies] == [deserialize(value, context('avro')) for value in values]


@pytest.mark.parametrize('as_text', [False, True], ids=['descriptor', 'text'])
def test_protobuf_reads_back_equal(site, tmp_path, as_text):
    topic = f'protobuf-{as_text}'
    order, line, first, old = message_classes(tmp_path, 'shop.Order', 'shop.Order.Line', 'shop.First', 'Old')
    messages = [order(), line(sku='nested'), first(name='first'), *(order(**random_fields(random.Random(seed))) for seed in range(20)),
                old(id=0, part=[{'done': False}, {}])]
    serializers = {kind: ProtobufSerializer(kind, site.client) for kind in (order, line, first, old)}
    values = [serializers[type(message)](message, context('protobuf')) for message in messages]
    if as_text:
        site.client.register_schema('money-text', Schema(PROTO_FILES['money.proto'], 'PROTOBUF'))
        site.client.register_schema('new-value', Schema(PROTO_FILES['order.proto'], 'PROTOBUF', [SchemaReference('money.proto', 'money-text', 1)]))
        site.client.register_schema('old-value', Schema(PROTO_FILES['old.proto'], 'PROTOBUF'))
        values = [*(named_by(site, 'new', value) for value in values[:-1]), named_by(site, 'old', values[-1])]
    copies = written_again(site, topic, values)
    assert [ProtobufDeserializer(type(message))(copy, context(topic)) for message, copy in zip(messages, copies, strict=True)] == messages
    assert copies == values  # equal keys have equal bytes


def test_built_in_types_read_back_equal(site):
    message, value = built_in_types(site, in_range=True)
    copy, = written_again(site, 'built-in', [value])
    assert ProtobufDeserializer(type(message))(copy, context('built-in')) == message


EVENT = """syntax = "proto3"; import "google/protobuf/duration.proto"; import "google/protobuf/field_mask.proto"; import "google/protobuf/struct.proto";
    message Event { string user_id = 1 [deprecated = true, json_name = "user-id"]; google.protobuf.Duration took = 2; google.protobuf.FieldMask mask = 3;
        google.protobuf.Struct labels = 4; google.protobuf.Value any = 5; google.protobuf.ListValue list = 6; repeated google.protobuf.Value many = 7;
        map<string, google.protobuf.Value> named = 8; oneof o { google.protobuf.NullValue nothing = 9; } bytes data = 10; }"""
EVENTS = [{'user-id': 'x', 'data': '-_8'}, {'took': '-0.000000001s'}, {'took': '315576000000.999999999s'}, {'took': '0s'}, {'mask': 'userId,a.bC'},
          {'labels': {}}, {'labels': {'fields': {'a': 'b'}}}, {'labels': {'a': [None, 1.5, True, {'string_value': 'x'}, {}, []]}}, {'labels': None},
          {'any': None}, {'any': {}}, {'any': 0}, {'any': 'NaN'}, {'any': {'string_value': 1}}, {'list': []}, {'list': [[None]]},
          {'many': [None, False]}, {'mask': ''}, {'named': {'a': None}}, {'nothing': None}]


@pytest.mark.parametrize('as_text', [False, True], ids=['descriptor', 'text'])
def test_protobufs_own_json_gets_the_bytes_of_its_library(site, tmp_path, as_text):
    topic = f'dialect-{as_text}'
    (tmp_path / 'event.proto').write_text(EVENT)
    protoc(tmp_path, '--include_imports', '--descriptor_set_out=set', files=['event.proto'])
    pool, files = descriptor_pool.DescriptorPool(), descriptor_pb2.FileDescriptorSet.FromString((tmp_path / 'set').read_bytes()).file
    for file in files:
        pool.Add(file)
    event = message_factory.GetMessageClass(pool.FindMessageTypeByName('Event'))
    site.registry.add(f'{topic}-value', {'schemaType': 'PROTOBUF', 'schema': EVENT if as_text else base64.b64encode(files[-1].SerializeToString()).decode()})
    create(site, topic)
    produce(site, topic, '\n'.join(map(json.dumps, EVENTS)))
    values = [value for _, value, _ in stored(site, topic)]
    assert [value[6:] for value in values] == [json_format.ParseDict(document, event()).SerializeToString() for document in EVENTS]
    assert written_again(site, f'{topic}-again', values) == values


def test_a_schema_with_a_rule_for_writing_is_refused(site):
    def register(subject, phase, rule, **schema):
        rules = [{'name': 'off', 'mode': 'WRITE', 'disabled': True}, {'name': 'guard', **rule}]
        return site.registry.add(subject, {'schema': '"string"', 'ruleSet': {phase: rules}, **schema})['id']

    create(site, 'rules')
    refused = [register('rules-value', 'domainRules', {'type': 'ENCRYPT', 'mode': 'WRITEREAD'}), register('payload', 'encodingRules', {}),
               register('condition', 'domainRules', {'mode': 'WRITE', 'disabled': False}, schemaType='JSON', schema='{}')]
    for line, *options in (['"4111"'], ['{"value": "4111"}', '-f', 'json'], [f'{{"value": "4111", "value_schema_id": "{refused[1]}"}}', '-f', 'json'],
                           ['"4111"', '--value-schema', 'condition'], ['x', '--value-schema', 'none', '--key-schema', 'payload', '--key', '"4111"']):
        done = produce(site, 'rules', line, *options, check=False)
        assert done.returncode == 1 and 'has the rule "guard" for writing' in done.stderr, options
    for number in refused:
        assert 'has the rule "guard"' in site.viewer.act('send_record', topic='rules', value={'json': '"4111"', 'schema': str(number)})['message']
    assert stored(site, 'rules') == []
    for subject, phase, mode in ('reading', 'domainRules', 'READ'), ('migration', 'migrationRules', 'UPDOWN'):
        register(subject, phase, {'mode': mode})
        produce(site, 'rules', '"4111"', '--value-schema', subject)
    assert len(stored(site, 'rules')) == 2


def test_integer_headers_are_shown_as_numbers_and_keep_their_bytes(site):
    headers = [(b'offset', struct.pack('>q', 65)), (b'low', struct.pack('>q', -2 ** 63)), (b'partition', struct.pack('>i', -2)), (b'text', b'1234')]
    create(site, 'dead', (None, b'a', headers))
    line = consume(site, 'dead', '--decode', '--filter', 'headers.offset == 65 && headers.partition < 0 && headers.text == 1234 && headers.offset contains "A"')
    assert json.loads(line)['headers'][0]['value'] == '\0' * 7 + 'A'
    assert kraft.admin(site.node.address, 'consume', 'dead', '--from-beginning', '-e', '--decode', '-f', '%h').stdout.startswith('offset=65,')
    shown = site.viewer.decoded_page('dead')['records'][0]['headers']
    assert [header['value'].get('decoded', {}).get('text') for header in shown] == ['65', str(-2 ** 63), '-2', None]
    kraft.admin(site.node.address, 'produce', 'dead', '-f', 'json', input=line)
    assert stored(site, 'dead') == [(None, b'a', headers)] * 2


def test_lines_are_written_by_the_latest_schema_until_one_does_not_fit(site):
    site.registry.avro('long', subject='orders-value')
    value, key = site.registry.avro(ORDER_SCHEMA, subject='orders-value'), site.registry.avro('string', subject='orders-key')
    create(site, 'orders')
    done = produce(site, 'orders', f'{ORDER_JSON}\n\n{{"status": "paid", "total": 1.5}}\n{ORDER_JSON}\n', '--key', 'plain', check=False)
    assert (done.returncode, done.stderr) == (1, 'kraft-admin produce: line 3: value.total: expected an integer, not a fraction\n')
    produce(site, 'orders', f'"k"|{ORDER_JSON}\n"k"|\n', '--key-separator', '|', '--key-schema', 'latest', '--tombstones')
    produce(site, 'orders', f'{{"key": "k", "value": {ORDER_JSON}}}\n{{"value": null}}', '-f', 'json', '--key-schema', 'orders-key', '--key', '"k"')
    keyed = [(key + avro_text('k'), value + ORDER_AVRO, []), (key + avro_text('k'), None, [])]
    assert stored(site, 'orders') == [(b'plain', value + ORDER_AVRO, []), *keyed, *keyed]


def test_a_copy_keeps_ids_in_headers_and_what_stayed_hex(site):
    guid = uuid.uuid4()
    site.registry.avro('long', guid=str(guid), subject='by-guid')
    records = [(b'\xff\xfe', b'A', [(b'__value_schema_id', b'\1' + guid.bytes)]), (b'text', None, []), (None, site.registry.avro('null'), [])]
    create(site, 'headers', *records, (bytes(7) + b'\7', None, []))
    done = produce(site, 'headers', consume(site, 'headers', '--schema-registry', site.registry.url), '-f', 'json', check=False)
    assert done.returncode == 1 and 'line 4: the key is decoded' in done.stderr and '--key-format editable' in done.stderr
    assert stored(site, 'headers')[4:] == records
    create(site, 'headers-copy')
    produce(site, 'headers-copy', consume(site, 'headers', '--schema-registry', site.registry.url, *EDITABLE), '-f', 'json')
    assert stored(site, 'headers-copy') == stored(site, 'headers')


def test_unions_keep_their_branches(site):
    texts = {'type': 'map', 'values': 'string'}
    unions = [(['bytes', 'string'], b'\2\x08test'), (['string', 'bytes'], b'\2\2x'), (['int', 'long'], b'\2\2'),
              (['long', 'double'], b'\2' + struct.pack('<d', 5)), (['double', 'float'], b'\2' + struct.pack('<f', 0.1)),
              (['string', 'double'], b'\2' + struct.pack('<d', math.inf)), ([{'type': 'enum', 'name': 'E', 'symbols': ['A']}, 'string'], b'\2\2A'),
              ([texts, 'string'], b'\0\2\x0cstring\2x\0'), ([texts, 'string'], b'\2\2x'), ([record('A', id='int'), record('B', id='int')], b'\2\x0e')]
    records = [(None, site.registry.avro(record('R', x=union)) + value, []) for union, value in unions]
    create(site, 'unions', *records)
    plain = consume(site, 'unions', '--schema-registry', site.registry.url)
    assert [index for index, line in enumerate(plain.splitlines()) if 'value_branches' not in line] == [8]
    done = produce(site, 'unions', plain, '-f', 'json', check=False)
    assert done.returncode == 1 and 'line 1: the value does not tell which branch a union has: consume it with --value-format editable' in done.stderr
    editable = ['--schema-registry', site.registry.url, *EDITABLE]
    assert [json.loads(line)['value'] for line in consume(site, 'unions', *editable, '--filter', 'value.x.id == 7 || value.x == "test"').splitlines()] == [
        {'x': {'string': 'test'}}, {'x': {'B': {'id': 7}}}]
    produce(site, 'unions', consume(site, 'unions', *editable), '-f', 'json')
    assert stored(site, 'unions') == records * 2


def test_text_among_decoded_records_stays_text(site):
    number = site.registry.add('mixed-value', {'schemaType': 'JSON', 'schema': '{}'})['id']
    records = [(b'k', b'{"a": 1}', []), (None, b'\xff', []), (None, number.to_bytes(5, 'big') + b'{"a":1}', [])]
    create(site, 'mixed', *records)
    for line in consume(site, 'mixed').splitlines()[:2]:
        done = produce(site, 'mixed', line, '-f', 'json', check=False)
        assert done.returncode == 1 and 'line 1: the value was not decoded' in done.stderr
    produce(site, 'mixed', consume(site, 'mixed', '--schema-registry', site.registry.url, *EDITABLE), '-f', 'json')
    assert stored(site, 'mixed') == records * 2


def test_without_a_schema_nothing_is_sent(site):
    create(site, 'bare')
    done = produce(site, 'bare', ORDER_JSON, check=False)
    assert done.returncode == 1 and 'subject bare-value: the registry does not have it' in done.stderr
    done = kraft.admin(site.node.address, 'produce', 'bare', '--value-schema', '1', input=ORDER_JSON, check=False)
    assert done.returncode == 2 and 'needs --schema-registry' in done.stderr
    site.registry.avro(ORDER_SCHEMA, subject='shop.Order')
    answers = [site.viewer.act('send_record', topic='bare', value=value) for value in (
        {'json': ORDER_JSON}, {'json': ORDER_JSON, 'schema': '..'}, {'json': {}}, {'json': '{"status": "paid", "total": 1}', 'schema': 'shop.Order'})]
    assert [answer['error'] for answer in answers] == ['no_schema', 'malformed', 'malformed', 'does_not_fit']
    assert answers[-1]['message'] == 'value.customer: the field is missing, and has no default.'
    assert stored(site, 'bare') == []


def test_a_node_stops_while_a_record_waits_for_the_registry(cluster):
    with Registry() as registry, ThreadPoolExecutor(1) as pool:
        node = monitoring.single(cluster, {**viewing.ACTIONS_ON, 'kraft.schema.registry.url': registry.url})
        replicated.Brokers([node]).create_topic('late', [[1]])
        registry.answering.clear()
        answer = pool.submit(Viewer(node).act, 'send_record', topic='late', value={'json': '1'})
        kraft.wait_for('the request', lambda: registry.asked)
        node.stop()
        assert answer.result()['message'] == 'Nothing was sent: this node is stopping.'


def test_json_schema_is_named_with_a_warning(site):
    number = site.registry.add('readings-value', {'schemaType': 'JSON', 'schema': '{"type": "object"}'})['id']
    create(site, 'readings')
    assert 'does not check' in produce(site, 'readings', '{"id": 18446744073709551616}').stderr
    assert 'does not check' in site.viewer.do('send_record', topic='readings', value={'json': '{"id": 18446744073709551616}'})['warnings'][0]
    assert stored(site, 'readings') == [(None, number.to_bytes(5, 'big') + b'{"id":18446744073709551616}', [])] * 2
