# SPDX-License-Identifier: Apache-2.0
"""tests/vectors/make.py makes the stored vectors from Kafka's jars, and names what a tree lacks."""
import importlib
import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

import kraft
import messages
import pytest

TOP = Path(kraft.TOP)
RECORDED = {'metadata_log', 'replay'}  # from running clusters


@pytest.fixture
def gaps(monkeypatch):
    monkeypatch.syspath_prepend(TOP / 'tools/generate')
    monkeypatch.syspath_prepend(messages.VECTORS)
    return importlib.import_module('gaps')


@pytest.fixture
def tree(gaps, tmp_path):
    """A copy of the sources that are compared with Kafka."""
    for folder in gaps.SCHEMAS, gaps.KEYS:
        shutil.copytree(TOP / folder, tmp_path / folder)
    for file in gaps.LEVELS, gaps.API_LIST:
        (tmp_path / file).parent.mkdir(parents=True)
        shutil.copy(TOP / file, tmp_path / file)
    return tmp_path


def edit(path, pattern, replacement=''):
    text, count = re.subn(pattern, replacement, path.read_text(), count=1)
    assert count == 1, f'{path} has no {pattern}'
    path.write_text(text)


def report(gaps, tree):
    return [line for lines in gaps.find(gaps.Sources(tree), messages.vectors).values() for line in lines]


def make(*options):
    return subprocess.run([sys.executable, '-B', Path(messages.VECTORS, 'make.py'), *options], capture_output=True, text=True, check=False)


def take_out_last_fetch_version(tree):
    last = messages.apis()['Fetch']['max']
    edit(tree / 'core/protocol/schema/fetch.schema', rf'-{last} sent \d+', f'-{last - 1} sent {last - 1}')
    return last


def test_kraft_lacks_nothing_that_the_stored_vectors_have(gaps):
    assert report(gaps, TOP) == []


@pytest.mark.parametrize('file, pattern, replacement, line', [
    ('protocol/schema/fetch.schema', r' +highWatermark +int64 18\+.*\n', '',
     'FetchRequestData.topics.partitions.highWatermark is missing: int64 18+ = 9223372036854775807 tag 1  (after replicaDirectoryId)'),
    ('protocol/schema/fetch.schema', r'int32 12\+ = -1', 'int32 12+',
     'FetchRequestData.topics.partitions.lastFetchedEpoch differs: Kafka has "int32 12+ = -1", and Kraft "int32 12+"'),
    ('protocol/schema/fetch.schema', 'int32 4-14', 'int32', 'FetchRequestData.replicaId differs: Kafka has "int32 4-14 = -1", and Kraft "int32 = -1"'),
    ('protocol/schema/fetch.schema', r'request\n', 'request\n    extra int8\n', 'FetchRequestData.extra is not in Kafka'),
    ('protocol/schema/fetch.schema', r'flexible 12\+', 'flexible 13+', 'FetchResponseData differs: Kafka has the flexible versions 12+'),
    ('protocol/schema/heartbeat.schema', r'(?s).*', '', 'Heartbeat is missing: key 12 listeners broker'),
    ('protocol/schema/metadata/partition_record.schema', r'versions 0-\d+', 'versions 0-1', 'PartitionRecord version 2 is missing'),
    ('protocol/schema/metadata/no_op_record.schema', r'(?s).*', '', 'NoOpRecord is missing: key 20 versions 0-0 flexible 0+'),
    ('protocol/schema/errors.table', r'.* REQUEST_TIMED_OUT .*\n', '', 'REQUEST_TIMED_OUT is missing: 7 REQUEST_TIMED_OUT retriable'),
    ('config/keys/topic.table', r'segment\.ms  long.*\n', '',
     'topic key segment.ms is missing: long = 604800000 [1,...] medium synonyms log.roll.ms log.roll.hours'),
    ('metadata/metadata_version.c', r'\{33, .*?\},', '', 'metadata.version level 33 is missing: {33, "4.4-IV2", true, 4, ?, 2, 2, 18, 11}'),
    ('metadata/metadata_version.c', r'\{"share.version", 2, .*\n', '', 'share.version level 2 is missing: {"share.version", 2, 31, 0}'),
], ids=['field', 'default', 'end', 'extra', 'flexible', 'api', 'record-version', 'record', 'error', 'key', 'metadata-level', 'feature-level'])
def test_a_difference_is_named(gaps, tree, file, pattern, replacement, line):
    edit(tree / 'core' / file, pattern, replacement)
    assert line in report(gaps, tree)


def test_an_api_without_a_handler_is_named(gaps, tree):
    assert 'Heartbeat' not in gaps.unserved_apis(gaps.Sources(tree))
    edit(tree / gaps.API_LIST, r'API\(HEARTBEAT,.*\n')
    assert 'Heartbeat' in gaps.unserved_apis(gaps.Sources(tree))


def test_a_folder_without_jars_is_refused(tree):
    done = make('--jars', tree, '--tree', tree)
    assert done.returncode == 2
    assert 'name the folder libs of one release of Kafka' in done.stderr
    assert not (tree / 'tests').exists()


def without_compressed_bytes(line):
    """Those depend on the machine's zlib."""
    if line.get('what', '').startswith('gzip'):
        return [{**batch, 'size': None, 'crc': None} for batch in line['batches']]
    return line


@pytest.mark.slow
@pytest.mark.timeout(600)
def test_the_jars_give_the_stored_vectors_and_name_a_version_that_was_taken_out(tree):
    version = take_out_last_fetch_version(tree)
    done = make('--tree', tree)
    assert done.returncode == 1, done.stderr
    assert [line.strip() for line in done.stdout.splitlines() if line.startswith('  ')] == [f'Fetch version {version} is missing']
    made = {path.name.removesuffix('.jsonl.zst'): path for path in tree.glob('tests/vectors/*')}
    assert {*made, *RECORDED} == {path.name.removesuffix('.jsonl.zst') for path in Path(messages.VECTORS).glob('*.zst')}
    for name, path in made.items():
        assert 'Decompressed Size' in subprocess.run(['zstd', '-lv', path], check=True, capture_output=True, text=True).stdout  # for vectors.c
        lines = map(json.loads, subprocess.run(['zstdcat', path], check=True, capture_output=True).stdout.splitlines())
        for new, stored in zip(lines, messages.vectors(name), strict=True):
            assert without_compressed_bytes(new) == without_compressed_bytes(stored), name

    shutil.copy(TOP / 'core/protocol/schema/fetch.schema', tree / 'core/protocol/schema')
    done = make('--tree', tree)
    assert done.returncode == 0, done.stdout + done.stderr
    assert 'Changed files: none.' in done.stdout
