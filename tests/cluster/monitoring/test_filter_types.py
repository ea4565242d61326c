# SPDX-License-Identifier: Apache-2.0
"""What kraft-admin consume and the console's API say of filters that cannot be tested, and what a group then commits."""
import json
import subprocess

import kraft
import monitoring
import pytest
import viewing
from test_decoding import SETTINGS, consume, fill
from viewing import Viewer

ORDERS = [b'{"status": "failed", "total": 450, "score": NaN}', b'{"status": "paid", "total": "unknown"}', b'{"status": "paid", "total": 5}']
HELD = 'the group stays before the records that the filter could not test'


@pytest.fixture(scope='module')
def node():
    with kraft.Cluster() as cluster:
        started = monitoring.single(cluster, SETTINGS)
        fill(started, 'orders', *ORDERS)
        yield started
        started.stop()


def committed(node, group):
    plan = kraft.admin(node.address, 'groups', 'reset-offsets', group, '--all-topics', '--to', 'start', '--dry-run', '--output', 'json')
    return [row['committed_offset'] for row in json.loads(plan.stdout)['partitions']]


@pytest.mark.parametrize(('condition', 'offsets', 'uncompared', 'note'), [
    (f'timestamp > "2020-01-01" && timestamp >= "@{viewing.TIME}" && timestamp < "now"', [0, 1, 2], 0, None),
    ('value.score == "NaN"', [0], 0, None),
    ('value.total > 400', [0], 1, 'at offset 1 of partition 0, value.total is text'),
    ('value.stauts == "failed"', [], 0, 'no record has value.stauts; a similar name is status'),
    ('value contains "failed"', [0], 0, None)])
def test_both_places_name_what_could_not_be_tested(node, condition, offsets, uncompared, note):
    page, done = Viewer(node).page('orders', filter=condition), consume(node, 'orders', '--filter', condition, '-f', '%o')
    assert [record['offset'] for record in page['records']] == [int(line) for line in done.stdout.split()] == offsets
    assert page['uncompared'] == uncompared == done.stderr.count(f'{condition} could not be tested on 1 record:')
    notes = [text for row in page['conditions'] for text in (row['uncompared_note'], row['missing_note']) if text]
    assert len(notes) == len(done.stderr.splitlines()) == (note is not None)
    assert all(note in text and text in done.stderr for text in notes)


def test_all_filters_must_hold(node):
    filters = ('--filter', 'offset == 0 || offset == 1', '--filter', 'value.status == "paid"')
    assert consume(node, 'orders', *filters, '-f', '%o').stdout == '1\n'
    assert consume(node, 'orders', *filters, '--filter', 'key) || (value', check=False).returncode == 2


def test_a_time_that_is_none_is_refused(node):
    assert Viewer(node).refusal('records', topic='orders', partition=0, filter='timestamp > "yesterday"') == 'bad_filter'
    done = consume(node, 'orders', '--filter', 'timestamp > "yesterday"', check=False)
    assert done.returncode == 2 and 'an age such as 2h' in done.stderr


def test_a_corrected_filter_gets_the_records_of_its_group(node):
    for wrong in ('value.stauts == "failed"', 'value.stauts', 'value.status == "failed" && value.status > 1'):
        assert HELD in consume(node, 'orders', '--group', 'typo', '--filter', wrong).stderr
        assert committed(node, 'typo') == [0]
    done = consume(node, 'orders', '--group', 'typo', '--filter', 'value.status == "failed"', '-f', '%o')
    assert (done.stdout, done.stderr, committed(node, 'typo')) == ('0\n', '', [3])


def test_a_group_moves_on_if_the_filter_asks_for_a_rare_field_first(node):
    done = consume(node, 'orders', '--group', 'rare', '--filter', 'value.error != null && value.error.code == 5')
    assert 'no record has value.error' in done.stderr and HELD not in done.stderr
    assert committed(node, 'rare') == [3]


@pytest.mark.parametrize('group', [[], ['--group', 'follower']], ids=['alone', 'group'])
def test_a_command_without_an_end_warns_at_once(node, group):
    command = [kraft.tool('kraft-admin'), '-b', node.address, 'consume', 'orders', '--from-beginning', '--idle-timeout', '30000', *group]
    with subprocess.Popen([*command, '--filter', 'value.stauts == 1'], stderr=subprocess.PIPE, text=True) as follower:
        first = follower.stderr.readline()
        follower.terminate()
        rest = follower.stderr.read()
    assert 'so far, no record has value.stauts' in first
    assert (HELD in rest) == bool(group)
