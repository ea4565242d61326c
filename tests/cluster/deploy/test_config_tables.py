# SPDX-License-Identifier: Apache-2.0
"""The generator of the config keys turns a row into C, and refuses a mistyped one with its file and line."""
import subprocess
import sys
from pathlib import Path

import kraft
import pytest

GENERATOR = Path(kraft.TOP, 'tools/generate/config_keys.py')
BROKER_LOG = 'log.roll.hours  int = 168  high\nlog.roll.ms  long  high  cluster-wide\n'


def generate(folder, table, text):
    """Runs the generator on `table`, whose `text` starts at line 3, and on two good broker keys."""
    (folder / 'broker_log.table').write_text(BROKER_LOG)
    (folder / table).write_text(f'# A comment.\n\n{text}\n')
    return subprocess.run([sys.executable, GENERATOR, 'keys.c', 'broker_log.table', table], cwd=folder, capture_output=True, text=True, check=False)


@pytest.mark.parametrize('table, text, members', [
    ('topic.table', 'a.ms  long = 7  [1,...,9] or -1  medium  synonyms log.roll.ms log.roll.hours\n    Says "when",\n    in two lines.',
     '.kind = CONFIG_KIND_TOPIC, .type = CONFIG_LONG, .importance = CONFIG_MEDIUM, .value = "7", .valid = "[1,...,9] or -1", '
     r'.broker_keys = {"log.roll.ms", "log.roll.hours"}, .doc = "Says \"when\", in two lines.", .flags = CONFIG_OBEYED'),
    ('broker_node.table', 'a.ms list = "" low per-broker at-start ours\n    # A comment is no description.',
     '.kind = CONFIG_KIND_BROKER, .type = CONFIG_LIST, .importance = CONFIG_LOW, .value = "", .dynamic = CONFIG_PER_BROKER, '
     '.flags = CONFIG_AT_START | CONFIG_OURS'),
    ('quota_ip.table', 'a.ms  int  high', '.kind = CONFIG_KIND_QUOTA_IP, .type = CONFIG_INT, .importance = CONFIG_HIGH'),
    ('broker_node.table', '[broker-only]\na.ms  int  high',
     '.kind = CONFIG_KIND_BROKER, .type = CONFIG_INT, .importance = CONFIG_HIGH, .flags = CONFIG_BROKER_ONLY'),
    ('broker_node.table', '[broker-only]\na.ms  int  high  both-roles', '.kind = CONFIG_KIND_BROKER, .type = CONFIG_INT, .importance = CONFIG_HIGH'),
], ids=['obeyed', 'flags', 'bare', 'role', 'exception'])
def test_a_row_becomes_a_key(tmp_path, table, text, members):
    done = generate(tmp_path, table, text)
    assert (done.returncode, done.stderr) == (0, '')
    assert f'{{.name = "a.ms", {members}}}' in ' '.join((tmp_path / 'keys.c').read_text().split())


@pytest.mark.parametrize('place, text, error', [
    ('topic.table:3', 'a  integer = 1  low', 'unknown type "integer"; expected one of: boolean, string, int,'),
    ('topic.table:3', 'a  int = 1  middle', 'unknown importance "middle"'),
    ('topic.table:3', 'a  int 1  low', 'unknown importance "1"'),
    ('topic.table:3', 'a  int = 1  [1,...]', 'the importance is missing'),
    ('topic.table:3', 'a  int  low  intern', 'unknown flag "intern"'),
    ('topic.table:3', 'a', 'expected NAME TYPE'),
    ('topic.table:3', 'a  int =  [1,...]  low', '[1,...] is not a default'),
    ('topic.table:3', 'a  string = "b"  low', '"b" is not a default'),
    ('topic.table:3', 'a  int  [1,..]  low', '"[1,..]" does not describe valid values of type int'),
    ('topic.table:3', 'a  string  [1,...]  low', '"[1,...]" does not describe valid values of type string'),
    ('topic.table:3', 'a  boolean  [true]  low', '"[true]" does not describe valid values of type boolean'),
    ('topic.table:3', 'a  int  low  synonyms log.roll.minutes', 'the synonym log.roll.minutes is not a broker key'),
    ('topic.table:3', 'a  int  low  synonyms a', 'the synonym a is not a broker key'),
    ('topic.table:3', 'a  int  low  synonyms', 'expected 1 to 3 keys'),
    ('topic.table:3', 'a  int  low  synonyms b c d e', 'expected 1 to 3 keys'),
    ('topic.table:3', 'a  int  low  cluster-wide', 'only a broker key can be cluster-wide'),
    ('topic.table:3', 'a  int  low  broker-only', 'only a broker key can be broker-only'),
    ('broker_node.table:3', 'a  int  low  broker-only both-roles', 'a key is either broker-only or both-roles'),
    ('broker_node.table:3', '[brokers]\na  int  low', 'unknown role "brokers"'),
    ('topic.table:4', 'a  int  low\na  long  low', 'duplicate key a; the first is at topic.table:3'),
    ('topic.table:4', 'b  int  low\na  int  low', 'a must come before b'),
    ('topic.table:3', '    Too early.', 'a description must follow a row'),
    ('topic.table:4', 'a  int  low\nNot indented.', 'expected NAME TYPE'),
    ('topic.table:4', 'a  int  low\n    b  int = 1  low\n    Of b.', 'a row must not be indented'),
    ('topic.table:3', 'a  int  low\n    synonyms log.roll.ms', 'the description of a must end with a period'),
    ('topic.table:1', '', 'the table has no keys'),
    ('topics.table:1', 'a  int  low', 'unknown kind in the file name "topics"'),
    ('broker_node.table:3', 'log.roll.ms  long  low', 'duplicate key log.roll.ms; the first is at broker_log.table:2'),
    ('broker_node.table:3', 'a  int  low  synonyms log.roll.ms', 'only topic and group keys have synonyms'),
    ('broker_node.table:3', 'a  int = 1  low  required', 'a required key has no default'),
    ('broker_node.table:3', 'a  int  low  per-broker cluster-wide', 'a key is either per-broker or cluster-wide'),
    ('broker_node.table:3', 'a  int  low  file-wins', 'at-start and file-wins need per-broker or cluster-wide'),
])
def test_a_mistake_is_refused_with_its_place(tmp_path, place, text, error):
    done = generate(tmp_path, place.split(':')[0], text)
    assert done.returncode == 1
    assert done.stderr.startswith(f'{place}: {error}')
    assert not (tmp_path / 'keys.c').exists()
