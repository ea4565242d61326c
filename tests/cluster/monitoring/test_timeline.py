# SPDX-License-Identifier: Apache-2.0
"""The timeline of changes, in kraft-admin history --since and in the console."""
import json
import re
import shutil
from pathlib import Path

import disaster
import guarded
import kraft
import monitoring
import pytest
import quorum
import releases
import replicated
import wire
from terminal import Terminal
from viewing import Viewer


def run(node, line, *more, **options):
    return kraft.admin(node.address, *line.split(), *more, **options)


def timeline(node):
    return json.loads(run(node, 'history --since 1h -o json').stdout)


def told(rows, *kinds):
    return [row['what'] for row in rows if row['kind'] in kinds]


def wait_told(node, pattern):
    return monitoring.until(pattern, lambda: next(filter(None, (re.search(pattern, row['what']) for row in reversed(timeline(node)))), None))


def test_changes_are_listed_with_their_former_values_and_no_secret(cluster):
    node = monitoring.single(cluster, {**guarded.AUTHORIZER, 'super.users': 'User:ANONYMOUS', 'auto.create.topics.enable': 'true'})
    acl, quota = '--principal User:bob --operation read --topic t', 'quotas set --user bob --client app --quota producer_byte_rate'
    run(node, 'topics create t -p 1 -c max.message.bytes=1000')
    replicated.Brokers([node]).produce('t', wire.batch())
    steps = {
        'topics alter t -c max.message.bytes=2000': 'topic t: max.message.bytes went from 1000 to 2000',
        'topics alter t -c max.message.bytes=3000 --dry-run': None,
        'topics alter t -p 3': 'topic t went from 1 to 3 partitions',
        'configs alter --broker 1 --set listener.name.x.ssl.key.password=hunter1':
            'broker 1: listener.name.x.ssl.key.password went from the default to [hidden]',
        'configs alter --broker 1 --set listener.name.x.ssl.key.password=hunter2': 'broker 1: listener.name.x.ssl.key.password went from [hidden] to [hidden]',
        f'{quota}=5000': 'user bob, client-id app: producer_byte_rate went from the default to 5000',
        f'{quota}=6000': 'user bob, client-id app: producer_byte_rate went from 5000 to 6000',
        f'acls add {acl}': 'ACL added: ALLOW User:bob to READ TOPIC:LITERAL:t from *',
        f'acls remove {acl}': 'ACL removed: ALLOW User:bob to READ TOPIC:LITERAL:t from *',
        'users set bob --password-file /dev/stdin --mechanism SCRAM-SHA-256': 'user bob was created for SCRAM-SHA-256',
        'users delete bob': 'user bob was deleted for SCRAM-SHA-256',
        'autopilot pause': 'autopilot: paused',
        'topics trim t -p 0 --before 1': 't was trimmed by 1 offset in 1 partition',
        'topics delete t': 'topic t was deleted',
    }
    for line in steps:
        run(node, line, input='hunter3\n')
    with guarded.Connection(node.port) as client:
        client.ask('Metadata', 12, {'topics': [{'name': 'typo'}], 'allowAutoTopicCreation': True})
    wait_told(node, 'typo')
    wait_told(node, 'became the active controller')
    rows = timeline(node)
    assert [row['what'] for row in rows if row['by'] == 'User:ANONYMOUS' and not row['subject'].startswith('__')] == [
        'topic t was created with 1 partition', *filter(None, steps.values()), 'topic typo was auto-created with 1 partition']
    assert 'hunter' not in json.dumps(rows)
    monitoring.until('the same rows', lambda: Viewer(node).ask('timeline')['rows'][::-1] == [
        {key: row[key] for key in row.keys() - {'time'}} for row in timeline(node)])

    entry, = (row['entry'] for row in rows if row['what'] == 'topic t was deleted')
    run(node, f'undo {entry}')
    assert entry not in [row['entry'] for row in timeline(node)]
    assert 'no change' in run(node, 'history --since 2h --until 1h').stdout
    for wrong in '--since soon', '--since 1h --until 2h', '5 --since 1h':
        assert run(node, f'history {wrong}', check=False).returncode == 2


def test_the_newest_changes_come_first_in_a_watch_and_by_descending_time(cluster):
    node = cluster.single()
    run(node, 'topics create', *(f't{n}' for n in range(20)))
    run(node, 'topics alter t0 -c segment.ms=1h -c max.message.bytes=5000')  # two rows of one millisecond
    wait_told(node, 'became the active controller')
    monitoring.until('the reverse', lambda: json.loads(run(node, 'history --since 1h --sort -time -o json').stdout) == timeline(node)[::-1])
    with Terminal(kraft.tool('kraft-admin'), 'history', '--since=1h', '--watch', '-b', node.address, size=(14, 200)) as terminal:
        terminal.expect('more lines')
        assert 'topic t19 ' in terminal.text() and 'topic t1 ' not in terminal.text()


def test_a_lowered_retention_is_one_row_for_each_viewer(cluster):
    node = guarded.Node(cluster, ['reader'])
    node.allow('reader', 'describe', '--topic', 't')
    run(node.server, 'topics create t -p 1 -c retention.ms=7d')
    run(node.server, 'topics alter t -c retention.ms=1h')
    row, = (row for row in timeline(node.server) if 'retention' in row['what'])
    assert (row['what'], row['value']) == ('topic t: retention.ms went from 604800000 (7 d) to 3600000 (1 h)', '3600000')
    with node.connect('reader') as client:
        sent = client.ask('DescribeHistory', 0, {'wantsTimeline': True})['changes']
    assert [change['entry'] for change in sent if change['kind'] == 'records'] == [row['entry']]


def test_a_viewer_sees_only_what_it_may_describe(cluster):
    node = guarded.Node(cluster, ['owner', 'reader', 'watcher', 'member', 'stranger'])
    monitoring.enable(node.server)
    node.server.stop()
    node.server.start()
    node.allow('owner', 'describe-configs', '--topic', 'mine')
    node.allow('reader', 'describe', '--topic', 'mine')
    node.allow('watcher', 'describe', '--cluster')
    node.allow('member', 'describe', '--group', 'g')
    for line in ('topics create mine other', 'topics alter mine -c segment.ms=900000', 'topics alter other -c segment.ms=900000',
                 'quotas set --user u --quota producer_byte_rate=9', 'groups reset-offsets g --topic other --to-earliest', 'groups delete g'):
        run(node.server, line)
    wait_told(node.server, 'group g')
    for user, wanted in {'owner': {'config'}, 'reader': {'topic'}, 'watcher': {'acl', 'node'}, 'member': {'offsets'}, 'stranger': set()}.items():
        with node.connect(user) as client:
            sent = client.ask('DescribeHistory', 0, {'wantsTimeline': True}).get('changes', [])
        viewer = Viewer(node.server)
        assert viewer.log_in(user, 'password') is None
        for rows in sent, viewer.ask('timeline')['rows']:
            assert {row['kind'] for row in rows} == wanted and 'other' not in json.dumps(rows), user
            assert any(row['host'] for row in rows) == (user == 'watcher')
    assert 'rows' not in Viewer(node.server).ask('timeline')


def test_a_flood_pushes_out_only_its_own_kind_and_all_outlives_a_snapshot(cluster):
    node = cluster.single(extra={'metadata.log.max.record.bytes.between.snapshots': 20000})
    run(node, 'topics create t -p 1')
    with guarded.Connection(node.port) as client:
        for rate, count in enumerate([200, 200, 201, 10000], 1):  # the last leaves little room in its batch
            entries = [{'entity': [{'entityType': 'client-id', 'entityName': f'\x1b\t\0{"é" * 200 * (i == 0)}{i}'}],
                        'ops': [{'key': 'producer_byte_rate', 'value': float(rate)}]} for i in range(count)]
            assert not any(guarded.error_codes(client.ask('AlterClientQuotas', 1, {'entries': entries})))
    kraft.wait_for('a snapshot', lambda: any(int(path.name[:20]) > 10000 for path in Path(node.data).glob('*/0*.checkpoint')))
    node.stop()
    rows = timeline(node.start())
    quotas = told(rows, 'quota')
    assert len(quotas) == 500 and [what.split()[0] for what in quotas if 'at once' in what] == ['2', '9992']
    assert all(what.isprintable() for what in quotas) and quotas[-2] == r'client-id \x1b\x09\x007: producer_byte_rate went from 3 to 4'
    assert told(rows, 'topic', 'gap') == ['topic t was created with 1 partition', 'earlier changes of the kind quota are no longer kept']


def test_it_outlives_the_active_controller_and_tells_of_its_end(cluster):
    brokers = monitoring.trio(cluster)
    former = brokers[int(wait_told(brokers[1], r'controller (\d) became')[1])]
    other = brokers[former.id % 3 + 1]
    run(other, 'topics create t')
    former.kill()
    for words in f'controller [^{former.id}] became', f'controller {former.id} stopped answering', f'broker {former.id} left':
        wait_told(other, words)
    former.start()
    for words in f'controller {former.id} answers again', f'broker {former.id} restarted', 'topic t was created':
        wait_told(other, words)
    run(other, f'brokers demote {other.id}')
    wait_told(former, f'broker {other.id} was demoted for maintenance')


def test_it_tells_of_a_replaced_voter(cluster):
    brokers = disaster.start(cluster, brokers=1)
    broker = brokers.nodes[0]
    node = brokers.controllers[int(wait_told(broker, r'controller (\d) became')[1]) % 3]
    node.kill()
    shutil.rmtree(node.data)
    node.format(cluster.cluster_id, '--no-initial-controllers')
    node.start(wait=False)
    monitoring.until('the replacement', lambda: run(broker, f'quorum replace {node.id}', check=False).returncode == 0)
    # The controller may look at the quorum between the two steps.
    wait_told(broker, f'controller {node.id} (was replaced in|joined) the quorum')
    assert len([row for row in told(timeline(broker), 'node') if re.search('(replaced in|joined) the quorum', row)]) == 1


@pytest.mark.slow
def test_an_upgrade_is_told_and_keeps_the_timeline(cluster):
    (controller,), (broker,) = quorum.build(cluster, 1, 1, False, replicated.SETTINGS)
    controller.program = broker.program = releases.release_tools(releases.LAST.name) / 'kraft-server'
    kraft.start_all([controller, broker])
    run(broker, 'topics create t --replication-factor 1')
    wait_told(broker, 'topic t was created')
    for role, node in ('broker', broker), ('controller', controller):
        releases.restart_as(node, kraft.tool('kraft-server'))
        wait_told(broker, f'{role} .* restarted, and went from {releases.LAST}')
    wait_told(broker, 'topic t was created')


@pytest.mark.slow
def test_a_balancers_throttles_push_out_no_other_change(cluster):
    node = cluster.single()
    run(node, 'topics create t0')
    run(node, 'topics alter t0 -c max.message.bytes=2000')
    for batch in range(250):
        run(node, f'configs alter --topic t0 --set leader.replication.throttled.replicas={batch}:1 --set follower.replication.throttled.replicas={batch}:1')
    run(node, 'configs alter --broker 1 --set leader.replication.throttled.rate=5000000 --set replica.alter.log.dirs.io.max.bytes.per.second=5000000')
    rows = timeline(node)
    assert told(rows, 'config') == ['topic t0: max.message.bytes went from the default to 2000']
    assert len(told(rows, 'throttle')) == 500 and told(rows, 'gap') == ['earlier changes of the kind throttle are no longer kept']
