# SPDX-License-Identifier: Apache-2.0
"""Compares Kafka's tables in the vectors with Kraft's sources.

Both sides of a comparison are written in the language of Kraft's source file, so a line of the report can be copied into it.
"""
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import config_keys
import schema
from headers import EXTENSION_BASE

Row = dict[str, Any]  # a line of a file of vectors

SCHEMAS = 'core/protocol/schema'
ERRORS = 'core/protocol/schema/errors.table'
KEYS = 'core/config/keys'
LEVELS = 'core/metadata/metadata_version.c'
API_LIST = 'core/server/api/api_list.h'
SOURCE_ERRORS = (schema.SchemaError, config_keys.TableError)

KEY_KINDS = {'client-metrics': 'client_metrics', 'user-client-quota': 'quota_client', 'ip-quota': 'quota_ip'}
# Kafka has these too, but not in the table of its broker: its authorizer reads the first two, and the others can only be set at run time.
# Kraft's, where it leaves Kafka's on purpose.
SAFER_DEFAULTS = {'log.flush.interval.messages': '1', 'flush.messages': '1', 'share.isolation.level': 'read_committed'}
KEYS_OF_NO_TABLE = ('allow.everyone.if.no.acl.found', 'super.users', 'follower.replication.throttled.rate', 'leader.replication.throttled.rate',
                    'replica.alter.log.dirs.io.max.bytes.per.second')
ZERO_UUID = 'A' * 22


class Sources:
    """What a tree of Kraft declares."""

    def __init__(self, tree: Path) -> None:
        self.errors = schema.parse_errors(tree / ERRORS)
        self.messages, self.apis = schema.load(sorted((tree / SCHEMAS).rglob('*.schema')))
        self.keys = [key for table in sorted((tree / KEYS).glob('*.table')) for key in config_keys.read_table(table)]
        self.levels = (tree / LEVELS).read_text()
        self.api_list = (tree / API_LIST).read_text()


def compare(kafka: dict[str, str], kraft: dict[str, str]) -> Iterator[str]:
    """The differences of two tables, each of which maps a name to its declaration."""
    for name, declaration in kafka.items():
        if name not in kraft:
            yield f'{name} is missing: {declaration}'
        elif declaration != kraft[name]:
            yield f'{name} differs: Kafka has "{declaration}", and Kraft "{kraft[name]}"'
    yield from (f'{name} is not in Kafka' for name in kraft if name not in kafka)


def words(*parts: object) -> str:
    return ' '.join(str(part) for part in parts if part)


# ---- APIs and messages

def versions_within(limits: tuple[int, int] | None, outer: range) -> range:
    return range(max(limits[0], outer.start), min(limits[1] + 1, outer.stop)) if limits else range(0)


def versions_text(versions: range, outer: range) -> str:
    """As a field writes them: not at all if they are those of its struct."""
    if versions == outer:
        return ''
    if not versions:
        return 'none'
    if versions.stop == outer.stop:
        return f'{versions.start}+'
    return f'{versions.start}-{versions[-1]}' if len(versions) > 1 else str(versions.start)


def version_gaps(name: str, kafka: tuple[int, int], kraft: tuple[int, int]) -> Iterator[str]:
    in_kafka, in_kraft = range(kafka[0], kafka[1] + 1), range(kraft[0], kraft[1] + 1)
    yield from (f'{name} version {version} is missing' for version in in_kafka if version not in in_kraft)
    yield from (f'{name} version {version} is not in Kafka' for version in in_kraft if version not in in_kafka)


def api_text(key: int, listeners: list[str], forwarded: bool, stable: int | None) -> str:
    return words(f'key {key}', listeners and words('listeners', *listeners), forwarded and 'forwarded', stable is not None and f'stable {stable}')


def api_gaps(sources: Sources, rows: list[Row]) -> Iterator[str]:
    kraft = {api.name: api for api in sources.apis if api.key < EXTENSION_BASE and not api.removed}
    kafka = {row['name']: row for row in rows if row['max'] >= 0}
    yield from compare(
        {name: api_text(row['key'], row['listeners'], row['forwardable'], row['max_stable'] if row['max_stable'] < row['max'] else None)
         for name, row in kafka.items()},
        {name: api_text(api.key, api.listeners, api.forwarded, api.stable if api.stable < api.versions[1] else None) for name, api in kraft.items()})
    for name, row in kafka.items():
        if name in kraft:
            yield from version_gaps(name, (row['min'], row['max']), kraft[name].versions)


def field_text(field: schema.Field, outer: range) -> str:
    versions = versions_within(field.versions, outer)
    nullable = versions_within(field.nullable, versions)
    kind = '[]' * field.array + field.type + (f'?{versions_text(nullable, versions)}' if nullable else '')
    default = str(field.default).lower() if field.default else ''
    return words(kind, versions_text(versions, outer), default and f'= {default}', field.tag is not None and f'tag {field.tag}', field.oldform and 'oldform')


def field_of(row: Row) -> schema.Field:
    """One of Kafka's fields, as if Kraft's schema had it."""
    field = schema.Field(row['name'])
    field.array = row['type'].startswith('[]')
    field.type = row.get('struct') or row['type'].removeprefix('[]').replace('boolean', 'bool')
    field.versions = schema.parse_range(row['versions'])
    field.nullable = schema.parse_range(row.get('nullable', ''))
    default = row.get('default', 0)
    field.default = 'null' if default is None else None if default == ZERO_UUID else default
    field.tag = row.get('tag')
    field.oldform = row.get('compact') is False
    return field


def kafka_fields(rows: list[Row], path: str, outer: range) -> Iterator[tuple[str, str]]:
    for row in rows:
        field = field_of(row)
        yield f'{path}.{field.name}', field_text(field, outer)
        yield from kafka_fields(row.get('fields', []), f'{path}.{field.name}', versions_within(field.versions, outer))


def kraft_fields(message: schema.Message, struct: schema.Struct, path: str, outer: range) -> Iterator[tuple[str, str]]:
    for field in struct.fields:
        yield f'{path}.{field.name}', field_text(field, outer)
        if field.is_struct:
            yield from kraft_fields(message, message.struct(field.type), f'{path}.{field.name}', versions_within(field.versions, outer))


def with_places(kafka: dict[str, str], kraft: dict[str, str]) -> dict[str, str]:
    """Adds to each missing field the one that it follows, because their order is that of the bytes."""
    placed, last = {}, {}
    for path, text in kafka.items():
        struct, _, name = path.rpartition('.')
        place = f'after {last[struct]}' if struct in last else 'first'
        placed[path] = text if path in kraft else f'{text}  ({place})'
        last[struct] = name
    return placed


def message_gaps(sources: Sources, rows: list[Row]) -> Iterator[str]:
    """Kraft's fields are read over Kafka's versions, so that a field which ends with a new version is found too."""
    messages = {message.name: message for message in sources.messages}
    for row in rows:
        name, limits = row['message'], schema.parse_range(row['versions'])
        versions = range(limits[0], limits[1] + 1)
        flexible = versions_within(schema.parse_range(row.get('flexible', '')), versions)
        kraft = {}
        if message := messages.get(name):
            if message.kind not in ('request', 'response'):  # api_gaps has those
                yield from version_gaps(name, limits, message.versions)
            if flexible != versions_within((message.flexible, schema.ANY), versions):
                yield f'{name} differs: Kafka has the flexible versions {row.get("flexible", "none")}'
            kraft = dict(kraft_fields(message, message.structs[0], name, versions))
        else:
            head = words(row['api_key'] >= 0 and f'key {row["api_key"]}', f'versions {row["versions"]}', flexible and f'flexible {row["flexible"]}')
            yield f'{name} is missing: {head}'
        yield from compare(with_places(dict(kafka_fields(row['fields'], name, versions)), kraft), kraft)


def unserved_apis(sources: Sources) -> list[str]:
    return [api.name for api in sources.apis if not api.removed and f'\nAPI({schema.snake(api.name).upper()},' not in sources.api_list]


def error_gaps(sources: Sources, rows: list[Row]) -> Iterator[str]:
    def text(code: int, name: str, retriable: bool) -> str:
        return f'{code} {name} {"retriable" if retriable else "-"}'

    return compare({row['name']: text(row['code'], row['name'], row['retriable']) for row in rows},
                   {name: text(code, name, retriable) for code, name, retriable, _ in sources.errors})


# ---- config keys and feature levels

def key_text(kind: str, default: str | None, valid: str | None, importance: str, flags: list[str], synonyms: list[str]) -> str:
    shared_flags = [flag for flag in ('required', 'internal', *config_keys.DYNAMICS) if flag in flags]
    return words(kind.lower(), default is not None and '= ' + (default or '""'), valid, importance.lower(), *shared_flags,
                 synonyms and words('synonyms', *synonyms))


def config_gaps(sources: Sources, rows: list[Row]) -> Iterator[str]:
    kafka = {}
    for row in rows:
        flags = [flag for flag in ('required', 'internal') if row.get(flag)] + [row.get('dynamic', '')]
        synonyms = row.get('server_keys') or ([row['server_key']] if 'server_key' in row else [])
        name = f'{KEY_KINDS.get(row["kind"], row["kind"])} key {row["name"]}'
        kafka[name] = key_text(row['type'], SAFER_DEFAULTS.get(row['name'], row.get('default')), row.get('valid'), row['importance'], flags, synonyms)
    return compare(kafka, {
        f'{key.kind} key {key.name}':
            key_text(key.type, key.default and key.default.strip('"'), key.valid, key.importance, key.flags, key.synonyms if key.kind == 'topic' else [])
        for key in sources.keys if 'ours' not in key.flags and key.name not in KEYS_OF_NO_TABLE})


def level_gaps(sources: Sources, rows: list[Row]) -> Iterator[str]:
    """Kafka has no table of the versions of BrokerRegistrationChangeRecord, so that column is "?". Its unreleased levels do not count."""
    numbers = {row['name']: row['level'] for row in rows if 'name' in row}
    kafka, kraft = {}, {}
    for row in (row for row in rows if row['production']):
        if row['feature'] == 'metadata.version':
            cells = [row['level'], f'"{row["name"]}"', str(row['changes_metadata']).lower(), row['register_broker'], '?',
                     row['partition_record'], row['partition_change'], row['fetch_request'], row['list_offsets']]
        else:
            cells = [f'"{row["feature"]}"', row['level'], numbers[row['bootstrap']], row['dependencies'].get('metadata.version', 0)]
        kafka[f'{row["feature"]} level {row["level"]}'] = '{' + ', '.join(map(str, cells)) + '}'
    for text in re.findall(r'\{(\d+,\s+"[^{}]*)\}', sources.levels):
        cells = re.split(r',\s+', text)
        kraft[f'metadata.version level {cells[0]}'] = '{' + ', '.join([*cells[:4], '?', *cells[5:]]) + '}'
    for match in re.finditer(r'\{"([\w.]+)", (\d+), \d+, \d+\}', sources.levels):
        kraft[f'{match[1]} level {match[2]}'] = match[0]
    return compare(kafka, kraft)


def find(sources: Sources, vectors: Callable[[str], list[Row]]) -> dict[str, list[str]]:
    """The lines of the report by their titles; empty if there is no difference. `vectors` gives the rows of a file."""
    sections = {f'APIs and versions ({SCHEMAS}):': api_gaps(sources, vectors('apis')),
                f'Messages and fields ({SCHEMAS}):': message_gaps(sources, vectors('schemas')),
                f'Errors ({ERRORS}):': error_gaps(sources, vectors('errors')),
                f'Config keys ({KEYS}):': config_gaps(sources, vectors('configs')),
                f'Metadata and feature levels ({LEVELS}):': level_gaps(sources, vectors('features'))}
    return {title: lines for title, section in sections.items() if (lines := list(section))}
