# SPDX-License-Identifier: Apache-2.0
"""The generator of the codec keeps Kraft's senders from writing 0 into a new field whose default is another value."""
import subprocess
import sys
from pathlib import Path

import kraft
import pytest

GENERATOR = Path(kraft.TOP, 'tools/generate/generate.py')
SCHEMAS = Path(kraft.TOP, 'core/protocol/schema')


def generate(folder, head, fields, *options):
    """Runs the generator on the API Example, whose request has `fields` from line 4 on."""
    indented = ''.join(f'    {line}\n' for line in fields.splitlines())
    (folder / 'example.schema').write_text(f'api Example {head} flexible 0+ listeners broker\nrequest\n    id int32\n{indented}response\n    id int32\n')
    return subprocess.run([sys.executable, '-B', GENERATOR, *(options or ['--list']), 'example.schema'],
                          cwd=folder, capture_output=True, text=True, check=False)


@pytest.mark.parametrize('field', [
    'epoch int32 1+ = -1', 'epoch int32 = -1 tag 0', 'epoch bool 1+ = true', 'epoch []int32? 1+ = null', 'epoch string? 1+',
])
def test_a_sent_field_whose_default_is_not_zero_stops_the_build_until_it_is_reviewed(tmp_path, field):
    done = generate(tmp_path, 'key 900 versions 0-1 sent 1', field)
    assert done.returncode == 1
    assert 'example.schema:4: a struct literal would not give epoch its default' in done.stderr
    assert generate(tmp_path, 'key 900 versions 0-1 sent 1', f'{field} reviewed').returncode == 0


@pytest.mark.parametrize('field', ['epoch int32', 'epoch string', 'epoch string? = null', 'epoch []int32?', 'epoch uuid'])
def test_a_field_whose_default_is_zero_needs_no_review(tmp_path, field):
    assert generate(tmp_path, 'key 900 versions 0-1 sent 1', field).returncode == 0


def test_a_nested_field_needs_its_review_when_its_struct_is_sent(tmp_path):
    fields = 'leaders []Leader 1+\n    epoch int32 = -1'
    assert generate(tmp_path, 'key 900 versions 0-1 sent 0', fields).returncode == 0
    assert 'struct kp_example_request_leader set .epoch' in generate(tmp_path, 'key 900 versions 0-1 sent 1', fields).stderr


def test_kraft_sends_the_highest_version_of_its_own_apis(tmp_path):
    assert 'sends Example up to version 1' in generate(tmp_path, 'key 20900 versions 0-1', 'epoch int32 1+ = -1').stderr


@pytest.mark.parametrize('sent', ['', 'sent 0', 'sent 3'])
def test_an_api_of_kafka_must_name_a_sent_version_that_it_has(tmp_path, sent):
    done = generate(tmp_path, f'key 900 versions 1-2 {sent}', '')
    assert done.returncode == 1
    assert 'example.schema:1: Example needs "sent N", the highest version from 1 to 2' in done.stderr


def test_a_new_version_does_not_raise_the_limit_of_the_senders(tmp_path):
    others = [*SCHEMAS.rglob('*.schema'), SCHEMAS / 'errors.table']
    done = generate(tmp_path, 'key 900 versions 0-5 sent 4', 'epoch int32 5+ = -1', '--out', '.', *others)
    assert (done.returncode, done.stderr) == (0, '')
    assert '[KP_API_SLOT(KP_API_EXAMPLE)] = 4,' in (tmp_path / 'sent_versions.h').read_text()
