# SPDX-License-Identifier: Apache-2.0
"""The judge of histories is judged itself: what it must accept, and what it must refuse."""
import json

import pytest

import data_clients
import history
import metadata_clients
import wire

pytestmark = pytest.mark.slow


@pytest.mark.timeout(300)
def test_the_model_refuses_what_it_must():
    done = history.go('test', '-count=1', './...')
    assert done.returncode == 0, done.stdout + done.stderr


def record(path, steps):
    """Steps are (process, f, outcome, fields): one operation after the other."""
    h = history.History(path)
    for process, f, kind, asked, told in steps:
        op = h.invoke(process, f, 'topic', **asked)
        h.complete(process, op, f, 'topic', kind, **told)
    h.close()
    return path


GOOD = [('one', 'create', 'ok', {'partitions': 1}, {'outcome': 'ok', 'id': 'a'}),
        ('two', 'create', 'ok', {'partitions': 1}, {'outcome': 'exists'}),
        ('one', 'grow', 'ok', {'partitions': 4}, {'outcome': 'ok'}),
        ('two', 'read', 'ok', {}, {'outcome': 'present', 'id': 'a', 'partitions': 4, 'value': ''}),
        ('one', 'delete', 'info', {}, {}),
        ('two', 'create', 'ok', {'partitions': 2}, {'outcome': 'ok', 'id': 'b'})]


def test_a_recorded_history_is_accepted(tmp_path):
    illegal, undecided, topics, said = history.judge(record(tmp_path / 'history', GOOD))
    assert (illegal, undecided, topics) == (0, 0, 1), said


@pytest.mark.parametrize('number, told', [(2, {'outcome': 'ok', 'id': 'z'}), (4, {'outcome': 'present', 'id': 'a', 'partitions': 1, 'value': ''}),
                                          (6, {'outcome': 'ok', 'id': 'b', 'again': True})], ids=['a second winner', 'an old read', 'lost'])
def test_a_corrupted_history_is_refused(tmp_path, number, told):
    """One answer of a good history is changed: the judge names the topic and shows the operations that disagree."""
    path = record(tmp_path / 'history', GOOD)
    lines = [json.loads(line) for line in open(path)]
    if told.pop('again', False):  # nobody had asked for the delete
        lines = [line for line in lines if line['f'] != 'delete']
    for line in lines:
        if line['op'] == number and line['type'] == 'ok':
            line['value'] = told
    with open(path, 'w') as f:
        f.writelines(json.dumps(line) + '\n' for line in lines)
    illegal, _, _, said = history.judge(path)
    assert illegal == 1 and 'NOT LINEARIZABLE: topic topic' in said, said


@pytest.mark.parametrize('shown, wrong', [
    ([None, ('a', 1), ('a', 3), None, ('b', 1), ('b', 2)], False),
    ([('a', 1), ('b', 1), None], False),
    ([('a', 3), ('a', 1)], True),
    ([('a', 1), None, ('a', 1)], True),
    ([('a', 1), ('b', 1), ('a', 1)], True)], ids=['grows', 'replaced', 'fewer partitions', 'back from the dead', 'older'])
def test_a_view_that_goes_back_is_seen(shown, wrong):
    views = metadata_clients.Views()
    for what in shown:
        views.saw('broker/1', 'topic', what)
    views.saw('broker/2', 'topic', shown[0])  # another life of it may begin anywhere
    assert bool(views.wrong) == wrong


class Partition:
    """Answers fetches from some batches."""

    def __init__(self, *batches):
        self.batches = list(batches)

    def fetch(self, topic, at, partition):
        return 0, 0, [(partition, 0, sum(len(v) for _, v in self.batches), b''.join(wire.batch(v, base=o) for o, v in self.batches if o + len(v) > at))]


def test_a_reader_gives_offsets_and_values():
    load = data_clients.DataLoad(None, [], 1)
    assert load.read_all(Partition((0, [b'a']), (1, [b'b', b'c'])), 0) == [(0, b'a'), (1, b'b'), (2, b'c')]


def test_a_hole_in_a_partition_is_seen():
    with pytest.raises(AssertionError, match='offset 2 where 1 should be'):
        data_clients.DataLoad(None, [], 1).read_all(Partition((0, [b'a']), (2, [b'b'])), 0)


def test_other_bytes_at_an_offset_are_seen():
    load = data_clients.DataLoad(None, [], 1)
    load.read_all(Partition((0, [b'a'])), 0)
    with pytest.raises(AssertionError, match='different batches at 0'):
        load.read_all(Partition((0, [b'z'])), 0)
