# SPDX-License-Identifier: Apache-2.0
"""Makes the C tables of config keys from core/config/keys/*.table, whose format the README there describes.

Usage: config_keys.py OUTPUT TABLE...
"""
import json
import re
import sys
from dataclasses import dataclass, field
from pathlib import Path

# In upper case and after CONFIG_ or CONFIG_KIND_, these words are the constants of core/config/key.h.
KINDS = ('broker', 'topic', 'group', 'client_metrics', 'quota_client', 'quota_ip')
TYPES = ('boolean', 'string', 'int', 'short', 'long', 'double', 'list', 'class', 'password')
IMPORTANCES = ('high', 'medium', 'low')
DYNAMICS = ('per-broker', 'cluster-wide')
READ_ONCE = ('at-start', 'file-wins')
ROLES = ('broker-only', 'controller-only', 'both-roles')
FLAGS = ('required', 'internal', 'ours', *DYNAMICS, *READ_ONCE, *ROLES)
SYNONYMS_MAX = 3  # CONFIG_BROKER_KEYS_MAX

NAME = r'[a-z][a-z0-9._]*'
ROW = re.compile(r'''(?P<name>\S+) \s+ (?P<type>[^\s=]+)
                     (?: \s*=\s* (?P<default>\S+) )?
                     (?: \s+ (?P<valid> [\[(].*\]\S* (?:\sor\s\S+)? | non-\S+\s\S+ ) )?
                     (?P<words> (?:\s.*)? )''', re.VERBOSE)

# What core/config/check.c makes of a key's valid values depends on its type, and it accepts all values if it cannot read them.
NUMBER = r'-?\d+(\.\d+)?([eE]-?\d+)?'
RANGE = rf'\[{NUMBER},\.\.\.(,{NUMBER})?\]( or -1)?'
CHOICE = r'\[\w[\w:.-]*(, \w[\w:.-]*)*\]'
TEXT = rf'(\(case insensitive\) )?{CHOICE}|non-empty string|non-null string'
REPLICAS = re.escape('[partitionId]:[brokerId],[partitionId]:[brokerId],...')
VALID = {'short': RANGE, 'int': RANGE, 'long': RANGE, 'double': RANGE, 'string': TEXT, 'class': TEXT, 'password': TEXT,
         'list': f'{CHOICE}|{REPLICAS}|non-empty list'}


class TableError(Exception):
    """A mistake in a table, with its file and line."""

    def __init__(self, where: str, text: str) -> None:
        super().__init__(f'{where}: {text}')


@dataclass
class Key:
    where: str  # FILE:LINE of its row
    kind: str
    name: str
    type: str
    default: str | None
    valid: str | None
    importance: str
    flags: list[str]
    synonyms: list[str]
    description: list[str] = field(default_factory=list)  # its lines


def check_word(where: str, what: str, word: str, known: tuple[str, ...]) -> None:
    if word not in known:
        raise TableError(where, f'unknown {what} "{word}"; expected one of: {", ".join(known)}')


def parse_row(where: str, kind: str, line: str) -> Key:
    row = ROW.fullmatch(line)
    if not row or not re.fullmatch(NAME, row['name']):
        raise TableError(where, 'expected NAME TYPE [= DEFAULT] [VALID] IMPORTANCE [FLAG...] [synonyms KEY...], '
                                'or an indented description')
    check_word(where, 'type', row['type'], TYPES)
    words = row['words'].split()
    synonyms: list[str] = []
    if 'synonyms' in words:
        at = words.index('synonyms')
        words, synonyms = words[:at], words[at + 1:]
        if not 1 <= len(synonyms) <= SYNONYMS_MAX:
            raise TableError(where, f'expected 1 to {SYNONYMS_MAX} keys after "synonyms"')
    if not words:
        raise TableError(where, f'the importance is missing; expected one of: {", ".join(IMPORTANCES)}')
    importance, *flags = words
    check_word(where, 'importance', importance, IMPORTANCES)
    for flag in flags:
        check_word(where, 'flag', flag, FLAGS)
    return Key(where, kind, row['name'], row['type'], row['default'], row['valid'], importance, flags, synonyms)


def check_key(key: Key) -> None:
    """Refuses a key whose parts do not fit together."""
    dynamics = [flag for flag in key.flags if flag in DYNAMICS]
    if key.default and key.default != '""' and (key.default.startswith('[') or '"' in key.default):
        raise TableError(key.where, f'{key.default} is not a default; write one word without quotes, or "" for an empty one')
    if key.valid and not re.fullmatch(VALID.get(key.type, ''), key.valid):
        raise TableError(key.where, f'"{key.valid}" does not describe valid values of type {key.type}')
    if key.default and 'required' in key.flags:
        raise TableError(key.where, 'a required key has no default')
    if dynamics and key.kind != 'broker':
        raise TableError(key.where, f'only a broker key can be {dynamics[0]}')
    if len(dynamics) > 1:
        raise TableError(key.where, 'a key is either per-broker or cluster-wide')
    if not dynamics and any(flag in READ_ONCE for flag in key.flags):
        raise TableError(key.where, 'at-start and file-wins need per-broker or cluster-wide')
    roles = [flag for flag in key.flags if flag in ROLES]
    if roles and key.kind != 'broker':
        raise TableError(key.where, f'only a broker key can be {roles[0]}')
    if len(roles) > 1:
        raise TableError(key.where, f'a key is either {roles[0]} or {roles[1]}')
    if key.synonyms and key.kind not in ('topic', 'group'):
        raise TableError(key.where, 'only topic and group keys have synonyms')
    if key.description and not key.description[-1].endswith('.'):
        raise TableError(key.where, f'the description of {key.name} must end with a period')


def read_table(path: Path) -> list[Key]:
    kind = 'broker' if path.stem.startswith('broker_') else path.stem
    check_word(f'{path}:1', 'kind in the file name', kind, KINDS)
    keys: list[Key] = []
    role: list[str] = []  # of the rows that name none
    for number, line in enumerate(path.read_text(encoding='utf-8').splitlines(), 1):
        where, text = f'{path}:{number}', line.strip()
        if not text or text.startswith('#'):
            continue
        if line[0] == '[' and not keys:
            role = [text.strip('[]')]
            check_word(where, 'role', role[0], ROLES)
        elif not line[0].isspace():
            keys.append(parse_row(where, kind, text))
            if set(ROLES).isdisjoint(keys[-1].flags):
                keys[-1].flags += role
        elif re.match(rf'{NAME}\s+({"|".join(TYPES)})\b.*\s({"|".join(IMPORTANCES)})\b', text):
            raise TableError(where, 'a row must not be indented')
        elif not keys:
            raise TableError(where, 'a description must follow a row')
        else:
            keys[-1].description.append(text)
    if not keys:
        raise TableError(f'{path}:1', 'the table has no keys')
    return keys


def check_tables(tables: dict[str, list[Key]]) -> None:
    known: dict[tuple[str, str], Key] = {}
    for keys in tables.values():
        previous = ''
        for key in keys:
            check_key(key)
            first = known.setdefault((key.kind, key.name), key)
            if first is not key:
                raise TableError(key.where, f'duplicate key {key.name}; the first is at {first.where}')
            if key.name < previous:  # config_find() searches by bisection
                raise TableError(key.where, f'{key.name} must come before {previous}; rows are sorted by name')
            previous = key.name
    for key in known.values():
        for synonym in key.synonyms:
            if ('broker', synonym) not in known:
                raise TableError(key.where, f'the synonym {synonym} is not a broker key')


def c_constant(word: str) -> str:
    return 'CONFIG_' + word.upper().replace('-', '_')


def c_string(text: str) -> str:
    return json.dumps(text, ensure_ascii=False)


def c_key(key: Key) -> str:
    members = {'name': c_string(key.name), 'kind': c_constant(f'kind_{key.kind}'), 'type': c_constant(key.type),
               'importance': c_constant(key.importance)}
    if key.default:
        members['value'] = c_string(key.default.strip('"'))
    if key.valid:
        members['valid'] = c_string(key.valid)
    if key.synonyms:
        members['broker_keys'] = '{' + ', '.join(map(c_string, key.synonyms)) + '}'
    flags = []
    for flag in key.flags:
        if flag in DYNAMICS:
            members['dynamic'] = c_constant(flag)
        elif flag != 'both-roles':
            flags.append(flag)
    if key.description:
        members['doc'] = c_string(' '.join(key.description))
        flags.append('obeyed')
    if flags:
        members['flags'] = ' | '.join(map(c_constant, flags))
    return '{' + ',\n     '.join(f'.{name} = {value}' for name, value in members.items()) + '}'


def c_source(tables: dict[str, list[Key]]) -> str:
    lines = ['// SPDX-License-Identifier: Apache-2.0',
             '// The tables of config keys. Generated from core/config/keys by tools/generate/config_keys.py; do not edit.',
             '#include "core/config/table.h"',
             '']
    for name, keys in tables.items():
        lines.append(f'static const struct config_key {name}_keys[] = {{')
        lines += [f'    {c_key(key)},' for key in keys]
        lines += ['};', f'const struct config_table config__{name} = {{{name}_keys, {len(keys)}}};', '']
    lines.append('const struct config_table *const config__tables[] = {')
    lines += [f'    &config__{name},' for name in tables]
    lines += ['};', f'const size_t config__table_count = {len(tables)};', '']
    return '\n'.join(lines)


def main() -> int:
    if len(sys.argv) < 3:
        print(__doc__, file=sys.stderr)
        return 2
    output, *paths = map(Path, sys.argv[1:])
    try:
        tables = {path.stem: read_table(path) for path in paths}
        check_tables(tables)
    except TableError as error:
        print(error, file=sys.stderr)
        return 1
    output.write_text(c_source(tables), encoding='utf-8')
    return 0


if __name__ == '__main__':
    sys.exit(main())
