# SPDX-License-Identifier: Apache-2.0
"""Records of confluent-kafka's serializers, decoded by the console and by kraft-admin, against fastavro and protoc.

The registry is a stand-in, unless SCHEMA_REGISTRY_URL names a real one, in which these tests then register subjects.
"""
import base64
import datetime
import decimal
import importlib
import io
import json
import math
import os
import random
import struct
import subprocess
import types
import uuid

import fastavro
import kraft
import monitoring
import pytest
import replicated
import schema_registry
import viewing
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format

TEXTS = ['', 'plain', 'é€😀', '<img src=x>', '"\\\n\0\x1b\x7f']
LONGS = [0, -1, 2 ** 53 + 1, 2 ** 63 - 1, -2 ** 63]
DOUBLES = [0.0, 0.1, -1.5e300, 5e-324, 1 / 3, math.inf, -math.inf]
UTC = datetime.UTC


@pytest.fixture(scope='module')
def site():
    with kraft.Cluster() as cluster, schema_registry.Registry() as stand_in:
        url = os.environ.get('SCHEMA_REGISTRY_URL', stand_in.url)
        node = monitoring.single(cluster, {**viewing.RECORDS_ON, 'log.retention.ms': -1, 'kraft.schema.registry.url': url})
        yield types.SimpleNamespace(node=node, url=url, client=SchemaRegistryClient({'url': url}))
        node.stop()


def exact(text):
    return json.loads(text, parse_float=decimal.Decimal)


def decode(site, topic, values):
    """What kraft-admin prints for these values. The console must show the same."""
    brokers = replicated.Brokers([site.node])
    brokers.create_topic(topic, [[1]])
    brokers.produce(topic, viewing.batch([(None, value, []) for value in values]))
    done = kraft.admin(site.node.address, 'consume', topic, '--from-beginning', '--exit-eof', '--schema-registry', site.url)
    assert done.stderr == ''
    page = viewing.Viewer(site.node).decoded_page(topic, preview=1 << 16)
    assert [record['value']['decoded']['text'] + '\n' for record in page['records']] == done.stdout.splitlines(keepends=True)
    return [exact(line) for line in done.stdout.splitlines()]


def context(topic):
    return SerializationContext(topic, MessageField.VALUE)


def single(number):
    return struct.unpack('f', struct.pack('f', number))[0]


def assert_same(shown, expected):
    """Compares decoded JSON with the Python value that a reference decoder gives."""
    if isinstance(expected, dict):
        assert shown.keys() == expected.keys()
        for name, member in expected.items():
            assert_same(single(shown[name]) if name == 'ratio' else shown[name], member)
    elif isinstance(expected, list):
        for pair in zip(shown, expected, strict=True):
            assert_same(*pair)
    elif isinstance(expected, datetime.date | datetime.time):
        assert type(expected).fromisoformat(shown) == expected
    elif isinstance(expected, bytes):
        assert base64.b64decode(shown) == expected
    elif isinstance(expected, float | uuid.UUID):
        assert type(expected)(shown) == expected
    else:
        assert shown == expected and isinstance(shown, bool) == isinstance(expected, bool)


# ---- Avro

def record(name, **fields):
    return {'type': 'record', 'name': name, 'fields': [{'name': field, 'type': kind} for field, kind in fields.items()]}


def logical(kind, name, **more):
    return {'type': kind, 'logicalType': name, **more}


MONEY = record('common.Money', amount=logical('bytes', 'decimal', precision=28, scale=4),
               currency={'type': 'enum', 'name': 'Currency', 'symbols': ['EUR', 'USD']})
ORDER = record(
    'shop.Order', id='long', count='int', paid='boolean', ratio='float', score='double', note=['null', 'string', 'long'], blob='bytes', nothing='null',
    digest={'type': 'fixed', 'name': 'Digest', 'size': 3}, tags={'type': 'map', 'values': {'type': 'array', 'items': 'string'}}, total='common.Money',
    day=logical('int', 'date'), at=logical('long', 'timestamp-micros'), seen=logical('long', 'timestamp-millis'),
    local=logical('long', 'local-timestamp-millis'), opens=logical('int', 'time-millis'), closes=logical('long', 'time-micros'),
    token=logical('string', 'uuid'), parent=['null', 'Order'])


def random_order(r, depth=2):
    moment = datetime.datetime(1, 1, 2, tzinfo=UTC) + datetime.timedelta(days=r.randrange(3_650_000), microseconds=r.randrange(86400 * 10 ** 6))
    return {
        'id': r.choice(LONGS), 'count': r.choice([0, -2 ** 31, 2 ** 31 - 1]), 'paid': r.random() < 0.5, 'ratio': r.random(), 'score': r.choice(DOUBLES),
        'note': r.choice([None, *TEXTS, *LONGS]), 'blob': r.randbytes(r.randrange(6)), 'nothing': None, 'digest': r.randbytes(3),
        'tags': {text: r.sample(TEXTS, r.randrange(3)) for text in r.sample(TEXTS, r.randrange(3))},
        'total': {'amount': decimal.Decimal(r.randint(-10 ** (digits := r.randrange(27)), 10 ** digits)).scaleb(-4), 'currency': r.choice(['EUR', 'USD'])},
        'day': moment.date(), 'at': moment, 'seen': moment, 'local': moment.replace(tzinfo=None), 'opens': moment.time(), 'closes': moment.time(),
        'token': uuid.UUID(int=r.getrandbits(128)), 'parent': random_order(r, depth - 1) if depth and r.random() < 0.5 else None}


def test_avro_decodes_as_with_fastavro(site):
    subject = 'common/money & more'
    site.client.register_schema(subject, Schema(json.dumps(MONEY), 'AVRO'))
    serialize = AvroSerializer(site.client, Schema(json.dumps(ORDER), 'AVRO', [SchemaReference('common.Money', subject, 1)]))
    values = [serialize(random_order(random.Random(seed)), context('avro')) for seed in range(40)]
    named = {}
    fastavro.parse_schema(MONEY, named)
    schema = fastavro.parse_schema(ORDER, named)
    assert_same(decode(site, 'avro', values), [fastavro.schemaless_reader(io.BytesIO(value[5:]), schema) for value in values])


# ---- Protobuf

PROTO_FILES = {
    'money.proto': '''syntax = "proto3"; package common;
        enum Currency { EUR = 0; USD = -2; }
        message Money { sint64 cents = 1; Currency currency = 2; repeated int32 parts = 3 [packed = false]; }''',
    'order.proto': '''syntax = "proto3"; package shop;
        import "money.proto"; import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
        option java_package = "a;b}"; // a comment with a {
        service Shop { rpc Get(First) returns (stream Order) { option deprecated = true; } }
        message First { string name = 0x1 [deprecated = true]; reserved 2, 5 to 9; }
        /* message Gone { int32 id = 1; } */
        message Order {
          enum Status { NEW = 0; FAILED = 1; }
          message Line { string sku = 1; uint32 count = 2; }
          int64 id = 1; uint64 serial = 2; int32 small = 3; sint32 delta = 4; fixed64 wide = 5; sfixed64 signed_wide = 6; fixed32 narrow = 7;
          sfixed32 signed_narrow = 8; float ratio = 9; double score = 10; bool paid = 11; string note = 12; bytes blob = 13; Status status = 14;
          repeated Line lines = 15; repeated sint64 steps = 16; repeated double weights = 17; map<string, Line> by_name = 18; map<int64, string> by_id = 19;
          oneof payment { string card = 20; int32 voucher = 21; }
          optional int32 discount = 22; common.Money total = 23; google.protobuf.Timestamp at = 24; google.protobuf.UInt64Value boxed = 25;
          Order parent = 536870911;
        }''',
    'old.proto': '''syntax = "proto2";
        message Old { required int32 id = 1; optional string note = 2 [default = "x"]; repeated group Part = 3 { optional bool done = 4; } }''',
}


def plain(message):
    """A parsed message as dicts and lists, with the defaults of the fields that have no presence."""
    def value_of(field, value):
        return plain(value) if field.message_type else field.enum_type.values_by_number[value].name if field.enum_type else value
    out = {}
    for field in message.DESCRIPTOR.fields:
        value = getattr(message, field.name)
        if field.message_type and field.message_type.GetOptions().map_entry:
            out[field.name] = {str(key): value_of(field.message_type.fields[1], value[key]) for key in value}
        elif field.is_repeated:
            out[field.name] = [value_of(field, item) for item in value]
        elif not field.has_presence or message.HasField(field.name):
            out[field.name] = value_of(field, value)
    return out


def random_fields(r, depth=1):
    fields = {
        'id': r.choice(LONGS), 'serial': 2 ** 64 - 1, 'small': -2 ** 31, 'delta': r.randint(-2 ** 31, 2 ** 31 - 1), 'wide': r.getrandbits(64),
        'signed_wide': r.choice(LONGS), 'narrow': 2 ** 32 - 1, 'signed_narrow': -7, 'ratio': r.random(), 'score': r.choice(DOUBLES), 'paid': True,
        'note': r.choice(TEXTS), 'blob': r.randbytes(4),
        'status': 'FAILED', 'lines': [{'sku': text, 'count': 3} for text in TEXTS], 'steps': LONGS, 'weights': DOUBLES,
        'by_name': {'': {}, '<b>': {'count': 1}}, 'by_id': dict(zip(LONGS, TEXTS, strict=True)), **r.choice([{'card': ''}, {'voucher': 0}]), 'discount': 0,
        'total': r.choice([{}, {'cents': r.choice(LONGS), 'currency': 'USD', 'parts': [1, -1]}]), 'at': {'seconds': 1700000000, 'nanos': 5},
        'boxed': {'value': 2 ** 63}}
    return {name: value for name, value in {**fields, **({'parent': random_fields(r, 0)} if depth else {})}.items() if r.random() < 0.7}


def protoc(folder, *arguments, data=None, files=PROTO_FILES):
    return subprocess.run(['protoc', '-I.', *arguments, *files], cwd=folder, input=data, capture_output=True, check=True).stdout


def message_classes(folder, *names):
    for name, text in PROTO_FILES.items():
        (folder / name).write_text(text)
    protoc(folder, '--include_imports', '--descriptor_set_out=set')
    pool = descriptor_pool.DescriptorPool()
    for file in descriptor_pb2.FileDescriptorSet.FromString((folder / 'set').read_bytes()).file:
        pool.Add(file)
    return [message_factory.GetMessageClass(pool.FindMessageTypeByName(name)) for name in names]


def named_by(site, topic, value):
    """The same message with the schema of this topic."""
    return site.client.get_latest_version(f'{topic}-value').schema_id.to_bytes(5, 'big') + value[5:]


def read_by_protoc(folder, kind, data):
    return plain(text_format.Parse(protoc(folder, f'--decode={kind.DESCRIPTOR.full_name}', data=data), kind()))


@pytest.mark.parametrize('as_text', [False, True], ids=['descriptor', 'text'])
def test_protobuf_decodes_as_with_protoc(site, tmp_path, as_text):
    """Python's serializer registers descriptors, and Java's registers text."""
    topic = f'protobuf-{as_text}'
    order, line, first = message_classes(tmp_path, 'shop.Order', 'shop.Order.Line', 'shop.First')
    messages = [order(), line(sku='nested'), first(name='first'), *(order(**random_fields(random.Random(seed))) for seed in range(20))]
    if as_text:
        site.client.register_schema('money-text', Schema(PROTO_FILES['money.proto'], 'PROTOBUF'))
        site.client.register_schema(f'{topic}-value', Schema(PROTO_FILES['order.proto'], 'PROTOBUF', [SchemaReference('money.proto', 'money-text', 1)]))
    serializers = {kind: ProtobufSerializer(kind, site.client) for kind in (order, line, first)}
    values = [serializers[type(message)](message, context('protobuf')) for message in messages]
    values = [named_by(site, topic, value) for value in values] if as_text else values
    twice = order(voucher=1, steps=[1], total={'cents': 1}).SerializeToString() + order(card='c', steps=[2], total={'parts': [2]}).SerializeToString()
    payloads = [(type(message), value[len(value) - message.ByteSize():]) for message, value in zip(messages, values, strict=True)] + [(order, twice)]
    assert_same(decode(site, topic, [*values, values[0] + twice]), [read_by_protoc(tmp_path, *payload) for payload in payloads])


@pytest.mark.skipif('SCHEMA_REGISTRY_URL' in os.environ, reason='Karapace 6.2 cannot store the proto2 descriptors of this serializer')
def test_proto2_has_groups_and_shows_no_defaults(site, tmp_path):
    old, = message_classes(tmp_path, 'Old')
    value = ProtobufSerializer(old, site.client)(old(id=0, part=[{'done': False}, {}]), context('descriptor'))
    site.client.register_schema('proto2-value', Schema(PROTO_FILES['old.proto'], 'PROTOBUF'))
    assert_same(decode(site, 'proto2', [value, named_by(site, 'proto2', value)]), [read_by_protoc(tmp_path, old, value[6:])] * 2)


BUILT_IN_MODULES = {
    'google.protobuf': 'any api duration empty field_mask source_context struct timestamp type wrappers',
    'google.type': 'calendar_period color date datetime dayofweek decimal expr fraction interval latlng localized_text money month phone_number '
                   'postal_address quaternion timeofday',
    'confluent_kafka.schema_registry.confluent.types': 'decimal'}
RANGED_TYPES = 'Timestamp', 'Duration', 'Date', 'DateTime', 'TimeOfDay', 'Money'
IN_RANGE = {'year': 9999, 'month': 12, 'day': 0, 'hours': 24, 'minutes': 59, 'seconds': 60, 'nanos': 999999999}


def samples_of(descriptor, in_range):
    """Messages that each have one field set: to every value of an enum, and otherwise to one that tells its type from the others."""
    for field in descriptor.fields:
        by_type = {field.TYPE_STRING: 'text', field.TYPE_BYTES: b'\xff', field.TYPE_BOOL: True, field.TYPE_FLOAT: 0.5, field.TYPE_DOUBLE: 0.1,
                   field.TYPE_INT32: -2 ** 31, field.TYPE_UINT32: 2 ** 32 - 1, field.TYPE_INT64: -2 ** 63, field.TYPE_UINT64: 2 ** 64 - 1}
        usual = IN_RANGE.get(field.name) if in_range and descriptor.name in RANGED_TYPES else None
        for value in field.enum_type.values_by_number if field.enum_type else [by_type.get(field.type) if usual is None else usual]:
            message = message_factory.GetMessageClass(descriptor)()
            member = getattr(message, field.name)
            if field.message_type and field.message_type.GetOptions().map_entry:
                member['key'].SetInParent()
            elif field.is_repeated:
                member.append(message_factory.GetMessageClass(field.message_type)() if field.message_type else value)
            elif field.message_type:
                member.SetInParent()
            else:
                setattr(message, field.name, value)
            yield message


def built_in_types(site, in_range=False):
    """A message with samples of them all, and its value for a schema that has no references."""
    files = [importlib.import_module(f'{package}.{name}_pb2').DESCRIPTOR for package, names in BUILT_IN_MODULES.items() for name in names.split()]
    types_of_files = [kind for file in files for kind in (*file.message_types_by_name.values(), *file.enum_types_by_name.values())]
    holder = descriptor_pb2.FileDescriptorProto(name='built_in.proto', syntax='proto3', dependency=[file.name for file in files])
    fields, values = holder.message_type.add(name='BuiltIn').field, {}
    for number, kind in enumerate(types_of_files, 1):
        fields.add(name=f'field_{number}', number=number, label='LABEL_REPEATED', type_name=f'.{kind.full_name}')
        values[f'field_{number}'] = list(kind.values_by_number if hasattr(kind, 'values') else samples_of(kind, in_range))
    try:  # two files of tests call this, and may share a process
        holder = descriptor_pool.Default().FindFileByName(holder.name)
    except KeyError:
        holder = descriptor_pool.Default().AddSerializedFile(holder.SerializeToString())
    message = message_factory.GetMessageClass(holder.message_types_by_name['BuiltIn'])(**values)
    imports = ''.join(f'import "{file.name}";' for file in files)
    text = ''.join(f'repeated {field.type_name} {field.name} = {field.number};' for field in fields)
    number = site.client.register_schema('built-in-value', Schema(f'syntax = "proto3"; {imports} message BuiltIn {{ {text} }}', 'PROTOBUF'))
    return message, number.to_bytes(5, 'big') + b'\0' + message.SerializeToString()


def test_built_in_types_agree_with_their_descriptors(site):
    message, value = built_in_types(site)
    assert_same(decode(site, 'built-in', [value]), [plain(message)])


# ---- JSON Schema

def test_json_keeps_every_digit(site):
    schema = {'title': 'Reading', 'type': 'object', 'properties': {'id': {'type': 'integer'}}}
    documents = [{'id': number, 'texts': TEXTS, 'nested': [{'real': 0.1}, [], {}, None, True]} for number in (*LONGS, 2 ** 64 - 1)]
    serialize = JSONSerializer(json.dumps(schema), site.client)
    assert_same(decode(site, 'json', [serialize(document, context('json')) for document in documents]), documents)
