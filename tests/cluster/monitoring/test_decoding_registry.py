# SPDX-License-Identifier: Apache-2.0
"""How the console and kraft-admin consume use a registry: profiles, retries, outages, contexts and the forms of ids."""
import base64
import json
import types
import uuid

import kraft
import monitoring
import pytest
import replicated
import share_wire
import viewing
from schema_registry import Registry
from viewing import Viewer, avro_text

SETTINGS = {**viewing.RECORDS_ON, 'log.retention.ms': -1, 'offsets.topic.num.partitions': 1, 'share.coordinator.state.topic.num.partitions': 1}
QUICK = {'schema.registry.retries.wait.ms': 1}


@pytest.fixture(scope='module')
def site(tmp_path_factory):
    with kraft.Cluster() as cluster, Registry() as registry:
        node = monitoring.single(cluster, {**SETTINGS, 'kraft.schema.registry.url': registry.url})
        site = types.SimpleNamespace(node=node, registry=registry, profile=tmp_path_factory.mktemp('registry') / 'client.properties')
        fill(site, 'numbers', registry.avro('int') + b'\2', registry.avro('long') + b'\4')
        yield site
        node.stop()


@pytest.fixture
def registry(site):
    yield site.registry
    site.registry.failures, site.registry.hiccups, site.registry.authorization, site.registry.needs_subject = {}, [], None, False


def fill(site, topic, *values, key=None):
    brokers = replicated.Brokers([site.node])
    brokers.create_topic(topic, [[1]])
    brokers.produce(topic, viewing.batch([(key, value, []) for value in values]))


def run(site, *arguments, properties=(), decode=('--decode',)):
    """Runs consume with a profile that names the registry."""
    keys = {'schema.registry.url': site.registry.url, **dict(properties)}
    site.profile.write_text(''.join(f'{key}={value}\n' for key, value in keys.items()))
    done = kraft.admin(site.node.address, 'consume', *arguments, *decode, '--command-config', site.profile, check=False)
    return done.returncode, done.stdout, done.stderr


def consume(site, *arguments, properties=()):
    return run(site, *arguments, '--from-beginning', '--exit-eof', properties=properties)


def shown(site, topic):
    """The decoded values, which must be the same in both places."""
    texts = [record['value']['decoded']['text'] for record in Viewer(site.node).decoded_page(topic)['records']]
    assert consume(site, topic) == (0, ''.join(f'{text}\n' for text in texts), '')
    return [json.loads(text) for text in texts]


def record(name, **fields):
    return {'type': 'record', 'name': name, 'fields': [{'name': field, 'type': kind} for field, kind in fields.items()]}


def test_a_profile_names_the_registry_and_the_option_overrides_it(site):
    assert consume(site, 'numbers') == (0, '1\n2\n', '')
    assert consume(site, 'numbers', '--schema-registry', site.registry.url, properties={'schema.registry.url': 'wrong'}) == (0, '1\n2\n', '')


def test_a_profile_alone_leaves_the_bytes_as_they_are(site):
    whole, first, second = ('numbers', '--from-beginning', '--exit-eof'), '\0\0\0\0\1\2\n', '\0\0\0\0\2\4\n'
    code, printed, message = run(site, *whole, decode=())
    assert (code, printed) == (0, first + second) and 'schema.registry.url has no effect without --decode' in message
    assert run(site, *whole, '--schema-registry', 'none', decode=()) == (0, first + second, '')
    assert run(site, *whole, '--filter', 'value == 2', decode=()) == (0, second, '')


@pytest.mark.parametrize('properties', [
    {'basic.auth.user.info': 'ann:secret', 'basic.auth.credentials.source': 'USER_INFO'},
    {'schema.registry.basic.auth.user.info': 'ann:secret', 'basic.auth.user.info': 'bob:wrong'},
    {'basic.auth.credentials.source': 'SASL_INHERIT', 'security.protocol': 'PLAINTEXT',
     'sasl.jaas.config': 'org.apache.kafka.common.security.plain.PlainLoginModule required username="ann" password="secret";'}])
def test_a_profile_has_the_login(site, registry, properties):
    registry.authorization = 'Basic ' + base64.b64encode(b'ann:secret').decode()
    assert consume(site, 'numbers', properties=properties)[:2] == (0, '1\n2\n')


@pytest.mark.parametrize(('key', 'value', 'status'), [
    ('schema.registry.url', 'localhost:8081', 2), ('max.retries', 'many', 2), ('basic.auth.credentials.source', 'SASL_INHERIT', 2),
    ('basic.auth.credentials.source', 'CUSTOM', 0), ('bearer.auth.credentials.source', 'OAUTHBEARER', 0), ('schema.registry.proxy.host', 'proxy', 0)])
def test_a_key_that_is_wrong_or_has_no_effect_is_named(site, key, value, status):
    code, _, message = consume(site, 'numbers', properties={key: value})
    assert code == status and key in message


@pytest.mark.parametrize('hiccups', [[408, 429, 500, 502, 503], [504, 'hang up', 'proxy', 'gateway']], ids=str)
def test_hiccups_are_retried(site, registry, hiccups):
    registry.hiccups = list(hiccups)
    assert consume(site, 'numbers', properties=QUICK) == (0, '1\n2\n', '')
    assert not registry.hiccups


def test_the_console_retries_too(site, registry):
    fill(site, 'retried', registry.avro('int') + b'\2')
    registry.hiccups = [503]
    assert shown(site, 'retried') == [1]


@pytest.mark.parametrize(('hiccup', 'requests', 'reason'), [(503, 3, 'HTTP status 503'), ('proxy', 3, 'check its URL'), (401, 1, 'refuses access')])
def test_an_outage_fails_the_command(site, registry, hiccup, requests, reason):
    registry.hiccups = [hiccup] * 9
    code, printed, message = consume(site, 'numbers', properties={**QUICK, 'max.retries': 2})
    assert (code, printed, 9 - len(registry.hiccups)) == (1, '', requests) and reason in message


@pytest.mark.parametrize('answer', ['gateway', 'wrong path', 400, 404, 410, 422])
def test_only_the_registry_can_say_that_a_schema_is_missing(site, registry, answer):
    group = ('--group', f'foreign {answer}', '--filter', 'value > 0')
    registry.hiccups = [answer] * 9
    assert consume(site, 'numbers', *group, properties={**QUICK, 'max.retries': 1})[:2] == (1, '')
    registry.hiccups = []
    assert consume(site, 'numbers', *group)[:2] == (0, '1\n2\n')


def test_a_registry_without_guids_is_told_from_a_proxy(site, registry):
    fill(site, 'guid', b'\1' + b'\xff' * 20)
    registry.hiccups = ['gateway'] * 9
    assert consume(site, 'guid', properties={**QUICK, 'max.retries': 1})[:2] == (1, '')
    registry.hiccups = []
    assert consume(site, 'guid')[0] == 0
    registry.failures = {path.partition('?')[0]: 404 for path in registry.asked if '/guids/' in path}
    assert registry.failures and consume(site, 'guid')[0] == 0


def test_only_what_is_printed_needs_the_registry(site, registry):
    fill(site, 'keyed', b'plain', key=registry.avro('int') + b'\2')
    registry.failures = {'/schemas/ids/1': 403}
    assert consume(site, 'keyed') == consume(site, 'keyed', '-f', '%v') == (0, 'plain\n', '')
    for format_name in ('key-value', 'json', '%o %k'):
        assert consume(site, 'keyed', '-f', format_name)[:2] == (1, '')


def test_a_group_does_not_commit_past_an_outage(site, registry):
    registry.failures = {'/schemas/ids/2': 503}
    assert consume(site, 'numbers', '--group', 'export', properties=QUICK)[:2] == (1, '1\n')
    registry.failures = {}
    assert consume(site, 'numbers', '--group', 'export')[:2] == (0, '1\n2\n')


def test_a_new_group_keeps_its_start_through_an_outage(site, registry):
    registry.failures = {'/schemas/ids/1': 503}
    assert consume(site, 'numbers', '--group', 'new', properties=QUICK)[:2] == (1, '')
    registry.failures = {}
    assert run(site, 'numbers', '--group', 'new', '--exit-eof')[:2] == (0, '1\n2\n')


def test_a_share_group_does_not_accept_past_an_outage(site, registry):
    share_wire.configure(site.node.port, 'workers', 'share.auto.offset.reset', 'earliest')
    registry.failures = {'/schemas/ids/2': 503}
    assert run(site, 'numbers', '--share-group', 'workers', '--exit-eof', properties=QUICK)[:2] == (1, '1\n')
    registry.failures = {}
    assert run(site, 'numbers', '--share-group', 'workers', '--exit-eof')[:2] == (0, '2\n')


def test_an_outage_while_a_descriptor_is_asked_for_fails_too(site, registry):
    number = registry.add('unreadable', {'schemaType': 'PROTOBUF', 'schema': 'message M { a new kind of field }'})['id']
    fill(site, 'unreadable', number.to_bytes(5, 'big') + b'\0')
    registry.failures = {f'/schemas/ids/{number}?format=serialized&subject=unreadable-value': 503}
    code, printed, message = consume(site, 'unreadable', properties=QUICK)
    assert (code, printed) == (1, '') and 'its descriptor is needed' in message


def test_one_id_means_another_schema_in_each_context(site, registry):
    prefix = registry.avro(record('Temperature', room='string', celsius='long'), subject='rooms-value', id=900)
    registry.avro(record('Payment', payer='string', cents='long'), subject=':.shop:payments-value', id=900)
    registry.avro(record('Account', owner='string', number='long'), subject=':.bank:payments-key', id=900)
    data = prefix + avro_text('alice') + b'\4'
    fill(site, 'rooms', data)
    fill(site, 'payments', data, key=data)
    assert shown(site, 'rooms') + shown(site, 'payments') == [{'room': 'alice', 'celsius': 2}, {'payer': 'alice', 'cents': 2}]
    assert consume(site, 'rooms', 'payments', '-f', '%k %v')[1].splitlines().count('{"owner":"alice","number":2} {"payer":"alice","cents":2}') == 1


def test_references_stay_in_their_context_unless_they_name_another(site, registry):
    def referring(*subjects):
        return [{'name': subject, 'subject': subject, 'version': 1} for subject in subjects]
    for context, unit in (('', 'wrong'), (':.shop:', 'cents'), (':.post:', 'grams')):
        registry.avro(record(f'Unit_{unit}', **{unit: 'int'}), subject=f'{context}unit')
    registry.avro(record('Parcel', weight='Unit_grams'), subject=':.post:parcel', references=referring('unit'))
    order = record('Order', price='Unit_cents', parcel='Parcel')
    fill(site, 'orders', registry.avro(order, subject=':.shop:orders-value', references=referring('unit', ':.post:parcel')) + b'\2\4')
    assert shown(site, 'orders') == [{'price': {'cents': 1}, 'parcel': {'weight': {'grams': 2}}}]


def test_a_subject_need_not_be_named_after_the_topic(site, registry):
    registry.needs_subject = True
    fill(site, 'by-record-name', registry.avro(record('Event', n='int'), subject='Event') + b'\2')
    assert shown(site, 'by-record-name') == [{'n': 1}]


def test_a_guid_before_the_value(site, registry):
    guid = uuid.UUID(int=7 << 100)
    registry.avro('long', subject='guids', guid=str(guid))
    fill(site, 'guids', b'\1' + guid.bytes + b'\6')
    assert shown(site, 'guids') == [3]
    fill(site, 'no-guids', b'\1' * 20)
    assert consume(site, 'no-guids')[:2] == (0, '01' * 20 + '\n')


@pytest.mark.parametrize(('topic', 'schema'), [('blobs', 'bytes'), ('typed-blobs', {'type': 'bytes'})])
def test_the_schema_bytes_has_no_length(site, registry, topic, schema):
    blobs = [b'hello', b'\x06abc', b'']
    fill(site, topic, *(registry.avro(schema) + blob for blob in blobs), registry.avro(['null', 'bytes']) + b'\2\6abc')
    assert [base64.b64decode(text) for text in shown(site, topic)] == [*blobs, b'abc']


def proto(registry, subject, text, *imports):
    """Registers a .proto file, and returns the five bytes that name it."""
    references = [{'name': f'{name}.proto', 'subject': name, 'version': 1} for name in imports]
    return registry.add(subject, {'schemaType': 'PROTOBUF', 'schema': f'syntax = "proto3"; {text}', 'references': references})['id'].to_bytes(5, 'big')


def test_a_file_that_only_imports_another_stands_for_it(site, registry):
    proto(registry, 'inner', 'package p; message A { int32 a = 1; } message B { int32 b = 1; }')
    proto(registry, 'other', 'message Other {}')
    middle = proto(registry, 'middle', 'import public "inner.proto";', 'inner')
    outer = proto(registry, 'outer', 'import "other.proto"; import public "middle.proto";', 'middle', 'other')
    fill(site, 'imported', middle + b'\0\x08\1', outer + b'\2\2\x08\2')
    assert shown(site, 'imported') == [{'a': 1}, {'b': 2}]


def test_a_type_that_no_file_defines_is_named(site, registry):
    prefix = proto(registry, 'partial', 'message M { int32 a = 1; acme.Thing thing = 2; }')
    fill(site, 'partial', prefix + b'\0\x08\1', prefix + b'\0\x12\2\x08\7')
    code, printed, message = consume(site, 'partial')
    assert (code, printed) == (0, '{"a":1}\n{"a":0,"thing":{"1":7}}\n') and 'offset 1: the type acme.Thing is shown without names' in message
