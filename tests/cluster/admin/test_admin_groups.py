# SPDX-License-Identifier: Apache-2.0
"""kraft-admin groups and consume --group, and the ACL requests of consoles."""
import datetime
import itertools
import json
import sys
import time

import pytest

import consumers
import group_wire
import kraft
import messages
import monitoring
import replicated
import txn_wire
import wire
from terminal import Terminal

HOUR = 3600000
START = int(time.time()) * 1000 - 10 * HOUR
NAMES = (f'name-{n}' for n in itertools.count())


NODE_SETTINGS = {**consumers.SETTINGS, 'group.consumer.session.timeout.ms': 60000}


class Group:
    """A group and a topic of the same name. Each of two partitions has ten records, one per hour until an hour ago."""

    def __init__(self, node):
        self.address, self.name = node.address, next(NAMES)
        self.consume = ['consume', '--topic', self.name, '--group', self.name, '--from-beginning']
        with wire.Client(node.port) as c:
            c.create_topics([self.name], 2)
            for partition, n in itertools.product(range(2), range(10)):
                assert c.produce(self.name, wire.batch([b'%d-%d' % (partition, n)], time=START + n * HOUR), partition) == (0, n)

    def run(self, verb, *args, **options):
        return kraft.admin(self.address, 'groups', verb, '--group', self.name, *args, **options)

    def reset(self, *args, **options):
        return self.run('reset-offsets', '--topic', self.name, *args, **options)

    def offsets(self):
        return consumers.committed(self.address, self.name)

    def member(self, *settings):
        return [sys.executable, f'{kraft.TOP}/tests/clients/members/member.py', 'confluent', self.address, self.name, self.name, *settings]


@pytest.fixture
def group(node):
    return Group(node)


def iso(ms, zone_hours):
    return datetime.datetime.fromtimestamp(ms / 1000, datetime.timezone(datetime.timedelta(hours=zone_hours))).isoformat()


def test_every_kind_of_reset(group):
    for how, offset in [('--to-earliest', 0), ('--to-latest', 10), ('--to-offset=7', 7), ('--to-offset=99', 10), ('--to-current', 4),
                        ('--shift-by=-3', 1), ('--shift-by=-9', 0), (f'--shift-by={2**63 - 1}', 10), ('--by-duration=2h30m', 8),
                        ('--by-duration=P1DT1S', 0), ('--by-duration=PT1M', 10), (f'--to-datetime={iso(START + 2 * HOUR, -5.5)}', 2),
                        (f'--to-datetime={iso(START + 2 * HOUR + 1, 0)[:-6]}', 3), ('--to-datetime=2001-02-03', 0)]:
        group.reset('--to-offset', '4')
        plan = json.loads(group.reset(how, '--dry-run', '--output', 'json').stdout)
        assert [(p['committed_offset'], p['new_offset']) for p in plan['partitions']] == [(4, offset)] * 2, how
        assert group.offsets() == [4, 4]
        group.run('reset-offsets', '--all-topics', how)
        assert group.offsets() == [offset] * 2, how


def test_a_reset_of_all_topics_covers_partitions_without_a_commit_or_names_them(group):
    group.run('reset-offsets', '--topic', f'{group.name}:0', '--to-offset', '4')
    for how, offsets in [('--to-earliest', [0, 0]), ('--to-latest', [10, 10]), ('--by-duration=2h30m', [8, 8]),
                         ('--shift-by=1', [5]), ('--to-current', [4]), ('--to-offset=7', [7])]:
        done = group.run('reset-offsets', '--all-topics', how, '--dry-run', '--output', 'json')
        assert [p['new_offset'] for p in json.loads(done.stdout)['partitions']] == offsets, how
        assert (f'{group.name}: partition 1 is left out' in done.stderr) == (len(offsets) == 1), how
    with Terminal(kraft.tool('kraft-admin'), 'groups', 'reset-offsets', group.name, '--to', 'start', '-b', group.address, typed='y\n') as terminal:
        status, shown = terminal.finish()
    question = shown.split('Continue?')[0]
    assert status == 0 and 'an offset in 1 partition without a commit' in question, shown
    assert [line.split()[1:4] for line in question.splitlines() if line.startswith(group.name)] == [['0', '4', '0'], ['1', '-', '0']]
    assert group.offsets() == [0, 0]


def test_bad_options_change_nothing(group):
    for args, status in [([], 2), (['--to-latest', '--to-earliest'], 2), (['--to-datetime=2025-02-30'], 2), (['--by-duration=P1M'], 2),
                         (['--by-duration=5'], 2), (['--to-offset=-1'], 2), (['--to-latest', '--topic', f'{group.name}:0,'], 2),
                         (['--to-latest', '--topic', f'{group.name}:2'], 1), (['--to-latest', '--topic=missing'], 1), (['--shift-by=1'], 1)]:
        assert group.reset(*args, check=False).returncode == status, args
    assert group.offsets() == []


def test_offsets_are_saved_to_a_file_and_restored(group, tmp_path):
    group.reset('--to-offset', '3')
    group.run('reset-offsets', '--topic', f'{group.name}:1', '--shift-by', '2')
    saved = group.reset('--to-current', '--export').stdout
    for text in (saved, '\ufeff# saved\r\n\r\n' + saved.replace(group.name, f'"{group.name}"').replace('\n', '\r\n')):
        group.reset('--to-latest')
        (tmp_path / 'saved').write_text(text)
        group.run('reset-offsets', '--from-file', tmp_path / 'saved')
        assert group.offsets() == [3, 5]


def test_offsets_are_read_as_spreadsheets_save_them(group, tmp_path):
    for text, encoding in [('sep=;\r\nTopic;Partition;Offset\r\n@;0;3\r\n;;\r\n@;1;5\r\n', 'utf-8-sig'), ('@\t0\t3\r\n@\t1\t5\r\n', 'utf-16'),
                           ('Saved today\n\nOffset,note,,topic,partition\n3.0,"a, b; c",,@,0\n5,,,@,1\n', 'ascii'),
                           ('"# saved, today",,\r"@","0","3",,\r@, 1, 5,,\r,,,,', 'ascii')]:
        group.reset('--to-latest')
        (tmp_path / 'saved').write_bytes(text.replace('@', group.name).encode(encoding))
        group.run('reset-offsets', '--from-file', tmp_path / 'saved')
        assert group.offsets() == [3, 5], text


def test_a_bad_file_names_its_line_and_changes_nothing(group, tmp_path):
    group.reset('--to-offset', '3')
    for line in ('T,1', 'T,1,x', 'T,1,-2', 'T,1,2,3', 'T,0,2', 'T,2,2', 'missing,0,2', 'T,1,99999999999999999999', 'T,1,2\0', 'T;1;1,234', 'T,1,"1,234"',
                 'T,1,1.2E+3', 'topic,offset,partition'):
        (tmp_path / 'bad').write_text(f'T,0,1\n\n{line}\n'.replace('T', group.name))
        done = group.run('reset-offsets', '--from-file', tmp_path / 'bad', check=False)
        assert done.returncode == 1 and 'line 3' in done.stderr, line
    for text, line in ('group,topic,partition,offset\nother,@,0,1', 1), ('topic,partition,offset,\n@,0,1,234', 2), ('offset,topic,partition\n1.000,@,0', 2):
        (tmp_path / 'bad').write_text(text.replace('@', group.name))
        assert f'line {line}: expected' in group.run('reset-offsets', '--from-file', tmp_path / 'bad', check=False).stderr
    (tmp_path / 'bad').write_text(f'{group.name},0,1\n', 'utf-16-le')
    assert 'save the file as UTF-8' in group.run('reset-offsets', '--from-file', tmp_path / 'bad', check=False).stderr
    assert group.offsets() == [3, 3]


def test_lag_in_records_and_in_time(group, background):
    group.reset('--to-latest')
    group.run('reset-offsets', '--topic', f'{group.name}:0', '--to-offset', '6')
    found = consumers.describe(group.address, group.name)
    assert [(p['lag'], p['lag_ms'] // HOUR, p['next_timestamp']) for p in found['partitions']] == [(4, 4, START + 6 * HOUR), (0, 0, None)]
    assert 'lag 4 (4h' in group.run('describe').stdout
    listed = json.loads(kraft.admin(group.address, 'groups', 'list', '--lag', '--state', 'empty', '--output', 'json').stdout)
    assert [(g['lag'], g['lag_ms'] // HOUR) for g in listed if g['group'] == group.name] == [(4, 4)]
    watch = background(kraft.tool('kraft-admin'), 'groups', 'describe', '--group', group.name, '--watch', '--interval=1', '--output=json',
                       '--bootstrap-server', group.address)
    kraft.wait_for('the first round', watch.lines)
    kraft.admin(group.address, 'topics', 'trim', '--topic', group.name, '--partition=0', '--before=8')
    kraft.wait_for('the age of the first record left', lambda: json.loads(watch.lines()[-1])['lag_ms'] // HOUR == 2)


def test_only_a_marker_is_no_lag_in_time_but_a_record_without_a_time_is_unknown(node, group):
    producer = txn_wire.Producer([node], group.name)
    assert producer.send(group.name, 'last') == producer.end() == wire.NONE
    with wire.Client(node.port) as client:
        kraft.wait_for('the marker', lambda: client.end_offset(group.name) == 12)
        assert client.produce(group.name, wire.batch([b'timeless'], time=-1), 1) == (0, 10)
    group.run('reset-offsets', '--topic', f'{group.name}:0', '--to-offset', '11')
    group.run('reset-offsets', '--topic', f'{group.name}:1', '--to-offset', '10')
    found = consumers.describe(group.address, group.name)
    assert [(p['lag'], p['lag_ms'], p['next_timestamp']) for p in found['partitions']] == [(1, 0, None), (1, None, None)]


def test_records_that_expired_unread_are_counted_and_the_advice_works(group):
    group.reset('--to-offset', '3')
    for partition, start in (0, 3), (1, 8):
        kraft.admin(group.address, 'topics', 'trim', '--topic', group.name, f'--partition={partition}', f'--before={start}')
    found = consumers.describe(group.address, group.name)
    assert (found['expired'], [p['expired'] for p in found['partitions']]) == (5, [0, 5])
    assert [g['expired'] for g in json.loads(group.run('list', '--lag', '--output=json').stdout)] == [5]
    advice, = group.run('describe').stderr.splitlines()
    assert '5 records expired unread' in advice
    group.run('reset-offsets', *advice.split('reset-offsets with ')[1].split())
    assert group.offsets() == [3, 8] and not group.run('describe').stderr


def test_changes_warn_of_a_consumer_that_commits_without_joining(node, group):
    other = Group(node)
    group.run('reset-offsets', '--topic', other.name, '--to-latest')
    assert not group.reset('--to-latest').stderr and 'may be in use' not in group.run('delete', '--dry-run').stderr
    group.run('delete-offsets', '--topic', other.name)
    before = time.time()
    monitoring.commit([node], group.name, group.name, 4, 2)
    found = consumers.describe(group.address, group.name)
    assert all(0 <= row['commit_age_ms'] <= (time.time() - before) * 1000 + 1 for row in (found, *found['partitions']))
    assert not group.reset('--to-current', '--export').stderr
    assert not group.run('reset-offsets', '--topic', other.name, '--to-latest').stderr
    selection = '--topic', group.name
    for line in (['reset-offsets', *selection, '--to-earliest'], ['reset-offsets', *selection, '--to-latest', '--dry-run'],
                 ['delete-offsets', *selection], ['delete', '--dry-run'], ['delete']):
        assert group.run(*line).stderr.count('may be in use') == 1, line


def test_the_log_names_a_refused_member(node, group):
    group_wire.coordinator([node], group.name)
    with group_wire.Member(node.port, group.name) as classic, group_wire.Member(node.port, group.name, 'm') as modern:
        classic.send_join(session_ms=1)
        assert classic.receive().i16() != wire.NONE and modern.beat(regex='(')[0] != wire.NONE
    for reason in 'INVALID_SESSION_TIMEOUT reason=Its session.timeout.ms is 1;', 'INVALID_REGULAR_EXPRESSION reason=The regular':
        line = f'member refused group={group.name} client=wire host={kraft.HOST} error={reason}'
        kraft.wait_for(line, lambda line=line: line in node.log_tail(100))


@pytest.mark.parametrize('protocol', ['classic', 'consumer'])
def test_a_group_can_be_changed_once_its_members_are_removed(group, background, protocol):
    group.reset('--to-latest')
    members = [background(*group.member(f'group.protocol={protocol}', f'group.instance.id={name}')) for name in 'ab']
    assert consumers.wait_stable(group.address, group.name, 2, 2)['type'] == protocol
    assert f'{group.name}:1' in group.run('describe', '--members').stdout
    assert 'has members' in group.reset('--to-earliest', check=False).stderr
    assert 'has members' in group.reset('--to-earliest', '--dry-run').stderr
    assert 'has members' in group.run('delete', check=False).stderr
    assert 'GROUP_SUBSCRIBED_TO_TOPIC' in group.run('delete-offsets', '--topic', group.name, check=False).stderr
    preview = group.run('delete-offsets', '--topic', group.name, '--dry-run', check=False)
    assert (preview.returncode, preview.stdout) == (1, 'no offset was deleted\n') and 'GROUP_SUBSCRIBED_TO_TOPIC' in preview.stderr
    kraft.admin(group.address, 'topics', 'create', f'unread-{protocol}')
    assert group.run('delete-offsets', '--topic', f'unread-{protocol}', '--dry-run').stderr == ''
    assert 'no member c' in group.run('remove-members', '--member=a', '--member=c', check=False).stderr
    for member in members:
        member.kill()
    group.run('remove-members', '--member=a')
    assert [m['instance_id'] for m in consumers.describe(group.address, group.name)['members']] == ['b']
    group.run('remove-members', '--all')
    group.run('delete-offsets', '--topic', f'{group.name}:0')
    assert group.offsets() == [10]
    group.run('delete')
    assert consumers.describe(group.address, group.name) is None


def test_delete_offsets_reports_only_offsets_that_existed(group):
    group.run('reset-offsets', '--topic', f'{group.name}:1', '--to-latest')
    assert group.run('delete-offsets', '--topic', group.name).stdout == f'deleted the offset of {group.name}-1\n'
    assert group.run('delete-offsets', '--topic', group.name).stdout == 'no offset was deleted\n'


def test_the_offsets_topic_cannot_be_given_more_partitions(group):
    group.reset('--to-latest')
    done = kraft.admin(group.address, 'topics', 'alter', '--topic=__consumer_offsets', '--partitions=61', check=False)
    assert done.returncode == 1 and 'lose their offsets' in done.stderr
    assert group.offsets() == [10, 10]


def test_produce_says_that_a_compacted_topic_needs_keys(node):
    kraft.admin(node.address, 'topics', 'create', '--topic=table', '--config', 'cleanup.policy=compact')
    done = kraft.admin(node.address, 'produce', '--topic=table', input='value\n', check=False)
    assert done.returncode == 1 and 'line 1' in done.stderr and 'without key' in done.stderr


def test_list_refuses_an_unknown_state(node):
    done = kraft.admin(node.address, 'groups', 'list', '--state=Stabel', check=False)
    assert done.returncode == 2 and 'Stable|Empty' in done.stderr


def start_two_coordinators(cluster, replicas):
    """Two brokers, of which one coordinates group a and the other group b."""
    brokers = replicated.start(cluster, 2)
    brokers.create_topic('t', [[11]])
    brokers.create_topic('__consumer_offsets', [[12, 11][:replicas], [11, 12][:replicas]], {'cleanup.policy': 'compact'})
    for name in 'ab':
        kraft.admin(brokers.bootstrap, 'groups', 'reset-offsets', '--group', name, '--topic=t', '--to-latest')
    return brokers


def test_list_follows_the_groups_of_a_killed_broker(cluster):
    brokers = start_two_coordinators(cluster, replicas=2)
    brokers[12].kill()
    listed = json.loads(kraft.admin(brokers[11].address, 'groups', 'list', '--timeout=40', '--output=json').stdout)
    assert [(g['group'], g['coordinator']) for g in listed] == [('a', 11), ('b', 11)]


def test_list_says_when_groups_may_have_no_coordinator(cluster):
    brokers = start_two_coordinators(cluster, replicas=1)
    brokers[12].kill()
    kraft.wait_for('fenced broker', lambda: len(kraft.live_brokers(brokers[11].port)) == 1, 40)
    done = kraft.admin(brokers[11].address, 'groups', 'list', '--lag', '--timeout=2', '--output=json', check=False)
    assert done.returncode != 0 and 'may be incomplete' in done.stderr
    assert [(g['group'], g['lag']) for g in json.loads(done.stdout)] == [('a', 0)]


def test_consume_commits_exactly_what_it_has_written(group, background):
    full = background('sh', '-c', 'exec "$@" >/dev/full', 'sh', kraft.tool('kraft-admin'), *group.consume, '--bootstrap-server', group.address)
    assert full.wait(60) == 1 and not any(group.offsets())
    first = kraft.admin(group.address, *group.consume, '--max-messages', '7').stdout.split()
    assert sum(group.offsets()) == len(first) == 7
    rest = kraft.admin(group.address, *group.consume, '--exit-eof').stdout.split()
    assert sorted(first + rest) == [f'{p}-{n}' for p in range(2) for n in range(10)]
    assert group.offsets() == [10, 10]


def test_consume_shares_a_growing_topic_with_another_client_and_outlives_a_restart(node, group, background):
    ours = background(kraft.tool('kraft-admin'), *group.consume, '--bootstrap-server', group.address)
    kraft.wait_for('commits', lambda: group.offsets() == [10, 10], step=0.2)
    other = background(*group.member('heartbeat.interval.ms=200'))
    consumers.wait_stable(group.address, group.name, 2, 2)
    kraft.admin(group.address, 'topics', 'alter', '--topic', group.name, '--partitions', '3')
    consumers.wait_stable(group.address, group.name, 2, 3)
    other.terminate()
    consumers.wait_stable(group.address, group.name, 1, 3)
    node.kill()
    node.start()
    kraft.admin(group.address, 'produce', '--topic', group.name, input='last\n')
    kraft.wait_for('the last record', lambda: ours.lines()[20:] == ['last'])
    ours.terminate()
    assert ours.wait(30) == 0
    found = consumers.describe(group.address, group.name)
    assert (found['state'], found['lag']) == ('Empty', 0)


def test_acl_requests_are_answered_with_security_disabled(node):
    access = {'operation': 3, 'permissionType': 3}
    pattern = {'resourceTypeFilter': 1, 'resourceNameFilter': None, 'patternTypeFilter': 1, 'principalFilter': None, 'hostFilter': None, **access}
    rule = {'resourceType': 2, 'resourceName': 't', 'resourcePatternType': 3, 'principal': 'User:a', 'host': '*', **access}
    c = messages.Connection(node.port)
    for version in (1, 3):
        answers = [c.call('DescribeAcls', version, pattern), *c.call('CreateAcls', version, {'creations': [rule] * 2})['results'],
                   *c.call('DeleteAcls', version, {'filters': [pattern]})['filterResults']]
        assert [a['errorCode'] for a in answers] == [54] * 4
    c.close()
