# SPDX-License-Identifier: Apache-2.0
"""kraft-admin on one node: ranges of records, exact copies, trimming, and lists with sizes and lag."""
import base64
import json
import os
import time

import pytest

import kraft
import txn_wire
import wire
from terminal import at_terminal

HOUR = 3600000


class Topic:
    def __init__(self, node, name):
        self.node, self.name, self.now = node, name, int(time.time() * 1000)

    def admin(self, *args, status=0, **options):
        done = kraft.admin(self.node.address, *args, check=False, **options)
        assert done.returncode == status, done.stderr
        return done

    def run(self, command, *args, **options):
        return self.admin(*command.split(), self.name, *args, **options)

    def put(self, records, *args, **options):
        return self.run('produce', '-f', 'json', '-q', *args, input=''.join(json.dumps(r) + '\n' for r in records), **options)

    def values(self, *args):
        return sorted(self.run('consume', *args).stdout.split())

    def records(self):
        lines = self.run('consume', '--from-beginning', '-e', '-f', 'json').stdout.split('\n')[:-1]
        return sorted(map(json.loads, lines), key=lambda r: (r['partition'], r['offset']))

    def starts(self):
        return [row['start_offset'] for row in json.loads(self.run('topic offsets', '-o', 'json').stdout)]


def create(node, name, partitions=3):
    topic = Topic(node, name)
    topic.run('topic create', '-p', str(partitions), '-c', 'retention.ms=-1')
    kraft.wait_for('leaders', lambda: kraft.admin(node.address, 'topics', 'offsets', name, check=False).returncode == 0)
    return topic


@pytest.fixture
def topic(shared_node, request):
    return create(shared_node, request.node.name)


@pytest.fixture
def hourly(topic):
    """Records a to f, written 5.5 to 0.5 hours ago, in turn to partitions 0 and 1. Partition 2 is empty."""
    topic.put({'value': v, 'partition': i % 2, 'timestamp': topic.now - (5 - i) * HOUR - HOUR // 2} for i, v in enumerate('abcdef'))
    return topic


# ---- consume


def test_the_last_records(hourly):
    assert hourly.values('--last', '3') == list('def')
    assert hourly.values('--last', '99') == list('abcdef')
    assert hourly.values('--last', '2', '-p', '0') == list('ce')
    assert hourly.values('--last', '2', '--until', '2h') == list('cd')
    assert hourly.values('--offset', '-2', '-e') == list('cdef')
    assert hourly.values('--offset', '-1', '-p', '1', '-e') == ['f']


def test_the_last_records_are_counted_across_markers_and_aborted_records(cluster):
    topic = create(cluster.single(extra={'transaction.state.log.num.partitions': 1}), 'gaps', 1)
    producer = txn_wire.Producer([topic.node])
    for value in 'abcdefg':
        assert producer.send(topic.name, value) == 0 and producer.end(commit=value in 'abcf') == 0
    kraft.wait_for('the last marker', lambda: json.loads(topic.run('topic offsets', '-o', 'json').stdout)[0]['end_offset'] == 14)
    assert topic.values('--last', '3', '--isolation-level', 'read_uncommitted') == list('efg')
    assert topic.values('--last', '3', '--committed') == topic.values('--offset', '-3', '-e') == list('bcf')


def test_only_committed_records_are_printed_unless_a_level_is_named(cluster, tmp_path):
    topic = create(cluster.single(extra={'transaction.state.log.num.partitions': 1, 'offsets.topic.num.partitions': 1,
                                         'group.initial.rebalance.delay.ms': 0}), 'held', 1)
    producer = txn_wire.Producer([topic.node])
    assert (producer.send(topic.name, 'aborted'), producer.end(False), producer.send(topic.name, 'committed'), producer.end()) == (0, 0, 0, 0)
    assert producer.send(topic.name, 'open') == 0
    topic.put([{'value': 'plain'}])
    for line, printed in (('--from-beginning -e', 'committed\n'), ('--last 5', 'committed\n'), ('--from-beginning -e -g g', 'committed\n'),
                          ('--since 1h --idle-timeout 300', 'committed\n'), ('-p 0 --offset 4 --until 2999-01-01', '')):
        done = topic.run('consume', *line.split())
        assert done.stdout == printed and 'an open transaction holds back held-0 from offset 4 on' in done.stderr, line
    assert not topic.run('consume', '--from-beginning', '-n', '1').stderr
    (tmp_path / 'client').write_text('isolation.level=read_uncommitted\n')
    with_file = ('--from-beginning', '-e', '-F', tmp_path / 'client')
    assert topic.values(*with_file) == ['aborted', 'committed', 'open', 'plain']
    assert topic.values(*with_file, '--committed') == topic.values(*with_file, '--isolation-level', 'read_committed') == ['committed']
    assert producer.end() == 0
    kraft.wait_for('the rest', lambda: topic.values('--from-beginning', '-e') == ['committed', 'open', 'plain'])
    assert not topic.run('consume', '--last', '5').stderr


def test_the_last_records_can_be_followed(hourly, background):
    following = background(kraft.tool('kraft-admin'), 'consume', hourly.name, '--last', '1', '--follow', '-n', '2', '-b', hourly.node.address)
    kraft.wait_for('the last record', following.lines)
    hourly.put([{'value': 'g', 'partition': 2}])
    assert (following.wait(30), following.lines()) == (0, ['f', 'g'])


def test_a_time_range(hourly):
    assert hourly.values('--since', '4h', '--until', '1h') == list('cde')
    assert hourly.values('--until', '4h') == list('ab')
    assert hourly.values('--since', f'@{hourly.now - HOUR // 2}', '-e') == ['f']
    assert hourly.values('--since', '2001-02-03T04:05Z', '--until', 'now') == list('abcdef')
    assert hourly.values('--since', '1m', '-e') == hourly.values('--until', '7d') == []
    hourly.put([{'value': 'late', 'partition': 1, 'timestamp': hourly.now - 9 * HOUR}])
    assert hourly.values('--since', '1h', '-e') == ['f']


def test_contradictory_ranges_are_refused(topic):
    for args in ('--since 1h --until 2h', '--since 5', '--last 0', '--last 1 --since 1h', '--last 1 -g readers', '--until 1h --follow',
                 '--offset -9999999999', '-f %x', '-f %', '-f plain'):
        topic.run('consume', *args.split(), status=2)


def test_an_offset_outside_the_log_gets_the_range(hourly):
    assert 'valid offsets are 0 to 3' in hourly.run('consume', '-p', '1', '--offset', '999999', status=1).stderr


def test_a_template_prints_the_fields_of_a_record(topic):
    topic.put([{'key': 'k', 'value': None, 'partition': 2, 'timestamp': 5, 'headers': [{'key': 'a', 'value': '1'}]}], '-H', 'b=2')
    for end in '', '\\n':
        assert topic.run('consume', '--last', '1', '-f', '%t/%p@%o\\t%T %k=%v %h 9%%' + end).stdout == f'{topic.name}/2@0\t5 k=null a=1,b=2 9%\n'


# ---- produce


def test_json_output_is_replayed_exactly(topic):
    binary = {'base64': base64.b64encode(bytes(range(256))).decode()}
    data = [None, '', 'null', 'line\nbreak\r\0 \u2028 \U0001f600', '{"base64":"AA=="}', binary]
    records = [{'partition': p, 'offset': o, 'timestamp': [topic.now, 0, -1, topic.now - HOUR][o % 4], 'key': data[o % 6], 'value': data[o // 6],
                'headers': [{'key': key, 'value': value} for key in ('same', '') for value in data[:o % 7]]}
               for p in (0, 2) for o in range(36)]
    topic.put(records)
    assert topic.records() == records
    copy = create(topic.node, f'{topic.name}-copy')
    copy.run('topic alter', '-c', 'max.message.bytes=2KiB')  # batches have to be split
    copy.run('produce', '-f', 'json', input=topic.run('consume', '--from-beginning', '-e', '-f', 'json').stdout)
    assert copy.records() == records


def test_json_output_escapes_only_what_it_must_wherever_that_is(topic):
    texts = ['x' * at + special + 'é' * (at % 11) for special in '"\\\n\x1f\x7f/\ufffd' for at in range(26)]
    binary = {'base64': base64.b64encode(b'\xff' * 7000).decode()}
    records = [{'partition': 0, 'offset': o, 'timestamp': -1, 'key': None, 'value': value, 'headers': []} for o, value in enumerate([*texts, binary])]
    topic.put(records)
    expected = ''.join(json.dumps(r, ensure_ascii=False, separators=(',', ':')).replace('u001f', 'u001F') + '\n' for r in records)
    assert topic.run('consume', '--from-beginning', '-e', '-f', 'json').stdout == expected


def test_a_copy_of_many_partitions_is_not_sent_as_one_request(cluster, tmp_path):
    topic = create(cluster.single(extra={'socket.request.max.bytes': 18000000}), 'wide', 48)
    (tmp_path / 'input').write_text(''.join(json.dumps({'partition': p, 'value': 'x' * 400000}) + '\n' for p in range(48)))
    topic.run('produce', '-f', 'json', '--file', tmp_path / 'input', '--timeout', '10')
    assert [row['end_offset'] for row in json.loads(topic.run('topic offsets', '-o', 'json').stdout)] == [1] * 48


def test_json_input_becomes_the_bytes_that_it_names(topic):
    topic.put([{'partition': 0, 'key': {'base64': '/wD+'}, 'value': 'é'}])
    with wire.Client(topic.node.port) as client:
        assert b'\x06\xff\x00\xfe\x04\xc3\xa9\x00' in client.fetch(topic.name, 0)[2][0][3]


def test_a_bad_json_line_stops_after_the_lines_before_it(topic):
    bad = ['{', '[]', '{"id": 1}', '{"value": {"a": 1}}', '{"value": {"base64": "!"}}', '{"value": "v", "keys": "k"}',
           '{"value": "v", "headers": [{"key": null, "value": "v"}]}', '{"value": "v", "timestamp": 9223372036854775807}',
           '{"value": "v", "partition": -1}', '{"value": "v", "partition": 3}', '{"value": "v", "value": "w"}',
           '{"value": "\\ud83d"}', '{"value": "v", "offset": NaN}', '{"value": "v", "headers": ["k"]}']
    for line in bad:
        done = topic.run('produce', '-f', 'json', input=f'{{"value": "good"}}\n\n{line}\n{{"value": "later"}}\n', status=1)
        assert 'line 3: ' in done.stderr, line
    assert topic.values('--from-beginning', '-e') == ['good'] * len(bad)
    topic.put([{'value': 'placed', 'partition': 3}], '--repartition')
    assert 'placed' in topic.values('--from-beginning', '-e')


def test_lines_get_keys_headers_and_tombstones(topic):
    topic.run('produce', '-p', '0', '--key-separator', '=', '--tombstones', '-H', 'from=a=b', input='k=v\nk=\n')
    topic.run('produce', '-p', '0', '-k', 'fixed', input='\n')
    header = [{'key': 'from', 'value': 'a=b'}]
    assert [(r['key'], r['value'], r['headers']) for r in topic.records()] == [('k', 'v', header), ('k', None, header), ('fixed', '', [])]


def test_a_topic_is_created_only_on_request(shared_node):
    topic = Topic(shared_node, 'on-request')
    topic.run('produce', input='a\n', status=1)
    topic.run('produce', '--auto-create', input='b\n')
    assert topic.values('--last', '9') == ['b']


# ---- topics and groups


def test_trim_by_time_and_in_all_partitions(hourly):
    assert 'would start at offset 2' in hourly.run('topic trim', '--all-partitions', '--before', '3h', '--dry-run').stdout
    assert hourly.starts() == [0, 0, 0]
    assert json.loads(hourly.run('topic trim', '-p', '1', '--before', '4h', '-o', 'json').stdout)['start_offset'] == 1
    assert [row['start_offset'] for row in json.loads(hourly.run('topic trim', '--all-partitions', '--before', '1h', '-o', 'json').stdout)] == [3, 2, 0]
    assert hourly.values('--from-beginning', '-e') == ['f']
    assert f'{hourly.name}-2: OFFSET_OUT_OF_RANGE' in hourly.run('topic trim', '--all-partitions', '--before', '1', status=1).stderr
    hourly.run('topic trim', '--all-partitions', '--before', 'yesterday', status=2)
    assert at_terminal(hourly.node, '\n', 'topic', 'trim', hourly.name, '--all-partitions', '--before', '-1')[0] == 1 and hourly.starts() == [3, 2, 0]
    hourly.run('topic trim', '--all-partitions', '--before', '-1')
    assert hourly.starts() == [3, 3, 0]


def test_a_doubtful_trim_deletes_nothing(hourly):
    for args in '--before -1', '--before 1h --yes', '-p 0 --all-partitions --before 1', '-p 0 --before 2205-03-01', '-p 0 --before 6M':
        hourly.run('topic trim', *args.split(), status=2)
    assert hourly.starts() == [0, 0, 0]


def test_several_topics_are_all_handled(topic):
    names = ['first', 'second']
    made = topic.admin('topics', 'create', '--topic', 'first', '--topic', topic.name, 'second', 'first', '-o', 'json', status=1)
    assert [row['topic'] for row in json.loads(made.stdout)] == names and made.stderr.count('TOPIC_ALREADY_EXISTS') == 1
    assert [row['topic'] for row in json.loads(topic.admin('topics', 'describe', *names, '-o', 'json').stdout)] == names
    assert topic.admin('topics', 'delete', *names).stdout.count('deleted') == 2


def test_the_last_of_two_values_counts_with_a_warning(topic):
    for line in (f'topics offsets --topic absent --topic {topic.name}', f'topics alter --topic absent --topic {topic.name} --partitions 4',
                 f'topics describe --topic absent --topic {topic.name}',
                 'configs describe --broker 9 --broker 1', 'configs describe --broker-logger 9 --broker-logger 1',
                 'configs describe --group a --group b', 'quotas list --user a --user b', 'log-dirs --broker 9 --broker 1'):
        assert topic.admin(*line.split()).stderr.count('takes one value; using only the last') == 1, line
    assert topic.admin('topics', 'offsets', '--topic', topic.name, '--topic', topic.name).stderr == ''
    assert 'warning' not in topic.admin('groups', 'remove-members', '--all', '--group', 'a', '--group', 'b', status=2).stderr


def test_configs_take_units(topic):
    topic.admin('topic', 'create', 'units', '-c', 'retention.ms=7d', '-c', 'segment.bytes=1GiB')
    topic.admin('config', 'alter', 'units', '--set', 'retention.bytes=1.5GB', '--set', 'flush.ms=1m30s')
    assert json.loads(topic.admin('topic', 'describe', 'units', '-o', 'json').stdout)[0]['configs'] == {
        'retention.ms': '604800000', 'segment.bytes': '1073741824', 'retention.bytes': '1500000000', 'flush.ms': '90000'}
    for wrong in 'retention.ms=1GB', 'retention.ms=6M', 'retention.bytes=1.5', 'retention.bytes=7d', 'flush.messages=1k':
        assert 'INVALID_CONFIG' in topic.run('config alter', '--set', wrong, status=1).stderr


def test_lists_show_size_and_lag(hourly):
    stored = sum(os.path.getsize(f'{hourly.node.data}/{hourly.name}-{p}/{0:020}.log') for p in (0, 1))
    assert next(line for line in hourly.admin('topic', 'list').stdout.splitlines() if hourly.name in line).split()[3:5] == [str(stored), 'B']
    assert {row['topic']: row['bytes'] for row in json.loads(hourly.admin('topic', 'list', '--size', '-o', 'json').stdout)}[hourly.name] == stored
    hourly.admin('group', 'reset-offsets', 'lagging', '-t', hourly.name, '--to-offset', '1')
    assert [(g['group'], g['lag']) for g in json.loads(hourly.admin('group', 'list', '-o', 'json').stdout)] == [('lagging', 4)]


def test_a_terminal_is_asked_before_an_internal_topic_is_deleted(cluster):
    node = cluster.single()
    for answer, options, status, asked in ('\n', [], 1, True), ('no\n', [], 1, True), ('y\n', [], 0, True), ('', ['--yes'], 0, False):
        made = kraft.admin(node.address, 'topics', 'create', 'plain', '__consumer_offsets', '--if-not-exists').stdout
        assert bool(made) == (answer == '\n' or bool(options))
        result, shown = at_terminal(node, answer, 'topics', 'delete', 'plain', '__consumer_offsets', *options)
        assert (result, 'Continue?' in shown, shown.count('deleted topic')) == (status, asked, 0 if status else 2)
