# SPDX-License-Identifier: Apache-2.0
"""Share groups as kraft-admin, the metrics and the console's API show and change them."""
import json
import re
import subprocess
from pathlib import Path

import pytest

import consumers
import kraft
import monitoring
import share_wire
import txn_wire
import wire
from monitoring import Metrics, rows, until
from share_wire import ACCEPT, REJECT, RELEASE, ShareSession

SETTINGS = {'share.coordinator.state.topic.num.partitions': 2, 'transaction.state.log.num.partitions': 1,
            'group.share.max.record.lock.duration.ms': 600000, 'group.share.record.lock.duration.ms': 600000,
            'group.share.max.session.timeout.ms': 600000, 'group.share.session.timeout.ms': 600000}


NODE_SETTINGS, NODE_SERVES_HTTP = SETTINGS, True


def admin(node, *args, **options):
    return kraft.admin(node.address, *args, **options)


def as_json(node, *args):
    return json.loads(admin(node, *args, '-o', 'json').stdout)


def queue(node, name, count, partitions=1):
    """A topic with the numbers below `count`, and a share group of the same name at its start."""
    admin(node, 'topics', 'create', name, '-p', str(partitions))
    for partition in range(partitions if count else 0):
        admin(node, 'produce', name, '--partition', str(partition), input=''.join(f'{n}\n' for n in range(partition, count, partitions)))
    admin(node, 'groups', 'reset-offsets', name, '--share', '--topic', name, '--to-earliest')


def consume(node, name, *options):
    return [int(line) for line in admin(node, 'consume', name, '--share-group', name, *options).stdout.split()]


def hold_all(node, name):
    """The session of a member that has acquired every record of the only partition, and that partition."""
    partition, = share_wire.join([node], name, 'holder', [name])
    session = ShareSession(node.port, name, [partition], 'holder')
    assert session.acquire()[partition][0][0] == 0
    return session, partition


def test_consume_takes_no_more_than_it_prints_and_drains_the_rest(node):
    queue(node, 'drain', 1200, partitions=2)
    first = [n for _ in range(3) for n in consume(node, 'drain', '--max-messages', '2')]
    assert len(first) == 6
    assert [(g['state'], g['type'], g['lag']) for g in as_json(node, 'groups', 'list', '--type', 'share', '--lag') if g['group'] == 'drain'] == [
        ('Empty', 'share', 1194)]
    assert sorted(first + consume(node, 'drain', '--exit-eof')) == list(range(1200))
    assert [(p['lag'], p['in_flight'], p['redelivered']) for p in consumers.describe(node.address, 'drain')['partitions']] == [(0, 0, 0)] * 2


def test_consume_accepts_nothing_that_it_could_not_write(node):
    queue(node, 'full', 5)
    with open('/dev/full', 'w') as full:
        done = subprocess.run([kraft.tool('kraft-admin'), 'consume', 'full', '--share-group', 'full', '-e', '--bootstrap-server', node.address],
                              stdout=full, stderr=subprocess.PIPE, text=True, timeout=60, check=False)
    assert done.returncode == 1 and 'the output cannot be written' in done.stderr
    assert sorted(consume(node, 'full', '-e')) == list(range(5))


def test_consume_passes_markers_and_leaves_on_a_signal(node, background):
    queue(node, 'marks', 0)
    follower = background(kraft.tool('kraft-admin'), 'consume', 'marks', '--share-group', 'marks', '--bootstrap-server', node.address)
    producer = txn_wire.Producer([node], 'marks')
    for value, commit in (('aborted', False), ('committed', True)):
        assert producer.send('marks', value) == producer.end(commit) == wire.NONE
    until('the last marker', lambda: consumers.committed(node.address, 'marks') == [4])
    follower.terminate()
    assert (follower.wait(60), follower.lines()) == (0, ['committed'])
    assert consumers.describe(node.address, 'marks')['state'] == 'Empty'


@pytest.mark.parametrize(('options', 'advice'), [(['--from-beginning'], 'share.auto.offset.reset'), (['--committed'], 'share.isolation.level'),
                                                 (['--group', 'g'], 'only one'), (['--partition', '0'], 'assigns the partitions')])
def test_consume_refuses_what_the_group_decides(node, options, advice):
    done = admin(node, 'consume', 'any', '--share-group', 'any', *options, check=False)
    assert done.returncode == 2 and advice in done.stderr


def test_reset_and_delete(node):
    queue(node, 'again', 10)
    session, _ = hold_all(node, 'again')
    for command in (['reset-offsets', 'again', '--all-topics', '--to-latest'], ['delete-offsets', 'again', 'again'], ['delete', 'again']):
        assert 'has members' in admin(node, 'groups', *command, check=False).stderr
        assert 'has members' in admin(node, 'groups', *command, '--dry-run', check=False).stderr
    assert session.acknowledge({}, close=True) == {}
    assert [m['member_id'] for m in as_json(node, 'groups', 'remove-members', 'again', '--all')] == ['holder']

    plan, = as_json(node, 'groups', 'reset-offsets', 'again', '--all-topics', '--shift-by', '7')['partitions']
    assert (plan['committed_offset'], plan['new_offset']) == (0, 7)
    assert consume(node, 'again', '-e') == [7, 8, 9]
    assert admin(node, 'groups', 'delete-offsets', 'again', 'again:0', check=False).returncode == 2
    assert admin(node, 'groups', 'delete-offsets', 'again', 'again').stdout == 'deleted the offset of again-0\n'
    assert consumers.describe(node.address, 'again')['partitions'] == []
    admin(node, 'groups', 'delete', 'again')
    assert consumers.describe(node.address, 'again') is None


def test_a_consumer_group_is_not_taken_for_a_share_group(node):
    admin(node, 'topics', 'create', 'classic', '-p', '1')
    monitoring.commit([node], 'classic', 'classic', 0)
    for command in (['consume', 'classic', '--share-group', 'classic'], ['groups', 'reset-offsets', 'classic', '--share', '--topic', 'classic', '--to-latest']):
        done = admin(node, *command, check=False)
        assert done.returncode == 1 and 'GROUP_ID_NOT_FOUND' in done.stderr
    assert consumers.describe(node.address, 'classic')['type'] == 'classic'


def test_every_view_shows_lag_holders_redeliveries_and_blocked_dead_letters(node):
    queue(node, 'shown', 10)
    admin(node, 'topics', 'create', 'dlq.shown', '-p', '1', '--config', 'errors.deadletterqueue.group.enable=true')
    admin(node, 'groups', 'alter', 'shown', '--config', 'errors.deadletterqueue.topic.name=dlq.shown')
    until('the config', lambda: consumers.describe(node.address, 'shown')['configs'] == {'errors.deadletterqueue.topic.name': 'dlq.shown'})
    admin(node, 'topics', 'delete', 'dlq.shown', '--yes')
    until('the deletion', lambda: 'dlq.shown' not in admin(node, 'topics', 'list').stdout)
    session, partition = hold_all(node, 'shown')
    acks = [(0, 1, ACCEPT), (2, 2, REJECT), (4, 5, RELEASE), (7, 9, ACCEPT)]
    assert session.acknowledge({partition: acks})[partition].ack_error == wire.NONE
    assert session.acquire() == {partition: [(4, 5, 2)]}

    expected = {'lag': 5, 'in_flight': 4, 'redelivered': 2, 'dead_letters_pending': 1, 'oldest_offset': 3, 'member_id': 'holder'}
    until('the failure', lambda: consumers.describe(node.address, 'shown')['partitions'][0]['dead_letter_error'])
    assert consumers.describe(node.address, 'shown')['partitions'][0].items() >= {**expected, 'committed_offset': 2}.items()
    text = admin(node, 'groups', 'describe', 'shown')
    assert re.search(r'^shown +0 +2 +10 +5 +\S+ +4 +2 +3 .* holder +[-.\d]+ +[-.\d]+$', text.stdout, re.M) and 'dead letters cannot be written' in text.stderr

    until('the console', lambda: any(row.items() >= expected.items() and row['dead_letter_error'] for row in rows(node, 'shares', group='shown')))
    until('the group', lambda: [(row['protocol'], row['members'], row['lag']) for row in rows(node, 'groups', topic='shown')] == [('share', 1, 5)])
    until('the problem', lambda: 'The dead letters of a share partition cannot be written' in monitoring.problems(node))
    assert not rows(node, 'offsets', group='shown')

    figures = {'kraft_share_group_lag': 5, 'kraft_share_group_acquired_records': 4, 'kraft_share_group_redeliveries_total': 2,
               'kraft_share_group_deliveries_total': 12, 'kraft_share_group_blocked_dead_letters': 1, 'kraft_share_group_members': 1,
               'kafka_server_sharepartitionmetrics_inflightmessagecount': 8}

    def scrape():
        m = Metrics(node)
        return all(m.values(name, group='shown') == [value] for name, value in figures.items()) and m
    m = until(f'metrics {figures}', scrape)
    assert not m.values('kafka_consumergroup_lag', consumergroup='shown')
    shipped = ''.join(Path(kraft.TOP, 'deploy/monitoring', name).read_text() for name in ('alerts.yml', 'dashboard.json'))
    assert set(re.findall(r'kraft_share_group_\w+', shipped)) <= set(m.series)

    admin(node, 'topics', 'create', 'dlq.shown', '-p', '1', '--config', 'errors.deadletterqueue.group.enable=true')
    until('the dead letter', lambda: Metrics(node).values('kraft_share_group_blocked_dead_letters', group='shown') == [0])
    session.close()


def test_the_lag_is_exported_without_members(node):
    queue(node, 'waiting', 7)
    until('the lag', lambda: [row['lag'] for row in rows(node, 'groups', group='waiting')] == [7])
    until('its metric', lambda: Metrics(node).values('kraft_share_group_lag', group='waiting', topic='waiting', partition=0) == [7])


@pytest.mark.slow
def test_the_tool_and_the_console_tell_the_same_outlook_and_rebalances(node):
    queue(node, 'slow', 5000)
    monitoring.add_awkward_group([node], 'slow')
    offsets = iter(range(5000))

    def both(group):
        return [consumers.describe(node.address, group), *rows(node, 'groups', group=group)]

    def all_are(outlook, written):
        admin(node, 'produce', 'slow', input='x\n' * written)
        consume(node, 'slow', '--max-messages', '2')
        monitoring.commit([node], 'plain', 'slow', next(offsets))
        seen = both('slow') + both('plain')
        return [row['outlook'] for row in seen] == [outlook] * 4 and seen

    for row in until('a growing lag', lambda: all_are('falling behind', 100)):
        assert row['write_rate'] > row['read_rate'] > 0 and row['catch_up_ms'] is None
    admin(node, 'groups', 'reset-offsets', 'plain', '--all-topics', '--shift-by', '1000')
    assert both('plain')[0]['read_rate'] is None  # a reset is no reading
    told, shown = both(monitoring.AWKWARD)
    (cause,), (row,) = told['rebalances'], rows(node, 'rebalances', group=monitoring.AWKWARD)
    assert told['rebalances_last_hour'] == shown['rebalances_last_hour'] == 1
    assert {**cause, 'group': monitoring.AWKWARD} == {**row, 'age': cause['age'], 'client_id': monitoring.AWKWARD, 'reason': 'joined'}
