# SPDX-License-Identifier: Apache-2.0
"""What kraft-admin says that a change destroys, and when it asks."""
import json
import time

import kraft
import monitoring
import moving
import pytest
import replicated
import wire
from terminal import at_terminal

DAY = 86_400_000
SETTINGS = {'log.retention.ms': 7 * DAY, 'offsets.topic.num.partitions': 1, 'offsets.topic.replication.factor': 1}


@pytest.fixture(scope='module')
def brokers():
    with kraft.Cluster() as cluster:
        yield replicated.start(cluster, brokers=2, extra=SETTINGS)


def admin(brokers, line, **options):
    return kraft.admin(brokers[11].address, *line.split(), **options)


def own_configs(brokers, topic):
    return json.loads(admin(brokers, f'topics describe {topic} -o json').stdout)[0]['configs']


def fill(brokers, topic, configs):
    """Three records that are three days old, and two new ones."""
    brokers.create_topic(topic, [[11, 12]], configs)
    now = int(time.time() * 1000)
    brokers.produce(topic, wire.batch([b'old'] * 3, time=now - 3 * DAY))
    brokers.produce(topic, wire.batch([b'new'] * 2, time=now))


def destroyed(brokers, line, key='records', **options):
    answer = json.loads(admin(brokers, f'{line} --dry-run -o json', **options).stdout)
    return {row['subject']: row[key] for row in (answer[0] if isinstance(answer, list) else answer)['destroys']}


def test_a_dry_run_counts_what_would_go(brokers):
    fill(brokers, 'counted', {'retention.ms': 30 * DAY})
    monitoring.commit(brokers.nodes, 'reader', 'counted', 1)
    for line, key, count in [('topics alter counted -c retention.ms=1d', 'records', 3), ('configs alter counted --set retention.ms=1d', 'records', 3),
                             ('topics alter counted -c retention.bytes=0', 'records', 5), ('topics trim counted -p 0 --before 4', 'records', 4),
                             ('topics delete counted', 'bytes', len(replicated.log_bytes(brokers[11].data, 'counted'))),
                             ('topics alter counted -r 1', 'copies', 1), ('partitions move counted 0 --to 12 --change-factor', 'copies', 1)]:
        assert destroyed(brokers, line, key) == {'counted': count}, line
    assert destroyed(brokers, 'groups delete reader', 'offsets') == {'reader': 1}
    assert 'Group reader loses 1 offset,' in admin(brokers, 'groups delete-offsets reader counted --dry-run').stdout
    for line in 'topics alter counted -c retention.ms=60d', 'topics alter counted -c segment.ms=1h', 'partitions move counted 0 --to 12,11':
        assert destroyed(brokers, line) == {}, line
    file = 'topics: [{name: counted, configs: {retention.ms: 1d}}]'
    assert destroyed(brokers, 'apply -', input=file) == {'counted': 3}
    assert 'Topic counted loses 3 records (about ' in admin(brokers, 'apply - --dry-run', input=file).stdout
    assert own_configs(brokers, 'counted') == {'retention.ms': str(30 * DAY)}


def test_a_preview_says_for_how_long_a_change_can_be_undone(brokers):
    fill(brokers, 'undone', {'retention.ms': 30 * DAY})
    monitoring.commit(brokers.nodes, 'undone', 'undone', 1)
    for line, ms in [('topics delete undone', DAY), ('topics trim undone -p 0 --before 4', DAY), ('topics alter undone -c retention.ms=1d', DAY),
                     ('groups delete undone', DAY), ('topics alter undone -c cleanup.policy=compact', 0), ('topics alter undone -r 1', 0)]:
        assert destroyed(brokers, line, 'undo_ms') == {'undone': ms}, line
    reset = 'groups reset-offsets undone --all-topics --dry-run'
    assert 'This can be undone for 1 d' in admin(brokers, f'{reset} --to-earliest').stderr
    assert [json.loads(admin(brokers, f'{reset} --to-{target} -o json').stdout)['undo_ms'] for target in ('earliest', 'current')] == [DAY, 0]
    assert 'this can be undone only for a time.' in at_terminal(brokers[11], 'n\n', 'topics', 'delete', 'undone')[1]
    admin(brokers, 'configs alter --all-brokers --set kraft.undo.ms=0')
    shown = at_terminal(brokers[11], 'n\n', 'topics', 'delete', 'undone')[1]
    assert 'kraft.undo.ms is 0' in shown and 'this cannot be undone.' in shown
    admin(brokers, 'configs alter --all-brokers --delete kraft.undo.ms')


def test_defaults_reach_the_topics_without_a_value_of_their_own(brokers):
    fill(brokers, 'follows', {})
    fill(brokers, 'overrides', {'retention.ms': 30 * DAY})
    for scope in '--all-brokers', '--broker 12':
        lost = destroyed(brokers, f'configs alter {scope} --set log.retention.ms=1d')
        assert lost['follows'] == 3 and 'overrides' not in lost and '__consumer_offsets' not in lost
    assert destroyed(brokers, 'topics alter overrides --delete-config retention.ms') == {'overrides': 0}
    admin(brokers, 'cleanup pause')
    admin(brokers, f'configs alter --broker 12 --set log.retention.ms={DAY}')
    kraft.wait_for("the follower's default", lambda: destroyed(brokers, 'topics alter overrides --delete-config retention.ms') == {'overrides': 3})
    assert destroyed(brokers, 'cleanup resume') == {'follows': 3}
    assert at_terminal(brokers[11], 'n\n', 'cleanup', 'resume')[0] == 1
    admin(brokers, 'configs alter --broker 12 --delete log.retention.ms')
    admin(brokers, 'cleanup resume')


def test_a_terminal_is_asked_once_and_only_before_a_loss(brokers, tmp_path):
    fill(brokers, 'asked', {'retention.ms': 30 * DAY})
    file = tmp_path / 'cluster.yaml'
    file.write_text('topics: [{name: asked, partitions: 2, replicationFactor: 1, configs: {retention.ms: 1d}}]')
    for line, texts in [(f'apply {file}', ['loses 3 records', 'a single copy']), ('configs alter asked --set cleanup.policy=compact', ['is compacted']),
                        ('topics alter asked -p 2 -r 1 -c retention.ms=1d', ['loses 3 records', 'a single copy']),
                        ('partitions move asked 0 --to 11 --change-factor', ['a single copy'])]:
        status, shown = at_terminal(brokers[11], 'n\n', *line.split())
        assert status == 1 and shown.count('Continue?') == 1 and all(text in shown for text in texts), shown
    assert own_configs(brokers, 'asked') == {'retention.ms': str(30 * DAY)}
    assert [p.replicas for p in replicated.partitions(brokers[11], 'asked')] == [[11, 12]]
    for typed, line in ('', 'retention.ms=40d'), ('y\n', 'retention.ms=20d'), ('', 'retention.ms=10d --yes'):
        status, shown = at_terminal(brokers[11], typed, 'topics', 'alter', 'asked', '-c', *line.split())
        assert (status, 'Continue?' in shown) == (0, bool(typed)), shown
    assert 'What this destroys' in admin(brokers, 'apply -', input='topics: [{name: asked, configs: {retention.ms: 5d}}]').stdout
    assert own_configs(brokers, 'asked') == {'retention.ms': str(5 * DAY)}


@pytest.mark.extended
@pytest.mark.timeout(600)
def test_a_default_in_hours_is_found_on_apache_kafka(cluster):
    stock = moving.Cluster(cluster, '4', 1, 0, False)
    node, = stock.nodes
    node.extra['log.retention.hours'] = 720
    node.format(stock.id)
    node.run(moving.KAFKA)
    brokers = {11: node}
    admin(brokers, 'topics create follows --retry-connect 120', timeout=180)
    admin(brokers, 'topics create overrides -c retention.ms=60d')
    for topic in 'follows', 'overrides':
        admin(brokers, f'produce {topic}', input='paid\n')
    assert 'only until the age of 30 d' in destroyed(brokers, 'topics alter overrides --delete-config retention.ms', 'text')['overrides']
    assert destroyed(brokers, 'topics alter follows -c retention.ms=10d') == {'follows': 0}
    assert destroyed(brokers, 'topics alter follows -c retention.ms=40d') == {}
    assert destroyed(brokers, 'configs alter --all-brokers --set log.retention.ms=1') == {'follows': 1}
