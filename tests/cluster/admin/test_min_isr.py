# SPDX-License-Identifier: Apache-2.0
"""Writes go on while the replication factor rises, and a min.insync.replicas that would stop them is announced."""
import json
import subprocess

import foreign
import kraft
import monitoring
import pytest
import replicated
import viewing
import wire
from terminal import at_terminal

MIN_ISR = 'min.insync.replicas'
RATES = 'configs alter --all-brokers --set leader.replication.throttled.rate={0} --set follower.replication.throttled.rate={0}'
THROTTLED = {'leader.replication.throttled.replicas': '*', 'follower.replication.throttled.replicas': '*'}
ACLS = 'acls: [{principal: "User:app", operations: [Read], topic: t}]'
OPEN = {'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer', 'super.users': 'User:ANONYMOUS'}


def admin(brokers, line, **options):
    return kraft.admin(brokers[11].address, *line.split(), **options)


def own_minimum(brokers, topic):
    return json.loads(admin(brokers, f'topics describe {topic} -o json').stdout)[0]['configs'].get(MIN_ISR)


def partition(brokers, topic):
    return replicated.partitions(brokers[11], topic)[0]


def create_slow_topic(brokers, configs):
    """Topic t on broker 11. Its copy lasts until the throttle is lifted."""
    brokers.create_topic('t', [[11]], THROTTLED | configs)
    for _ in range(8):
        brokers.produce('t', wire.batch([b'x' * 900_000]))
    admin(brokers, RATES.format(1000))


def write_during_the_copy(brokers):
    kraft.wait_for('the move', lambda: len(partition(brokers, 't').replicas) == 2)
    brokers.produce('t', wire.batch([b'meanwhile']))
    assert partition(brokers, 't').isr == [11]


def start_with_a_broker_of_kafka(cluster):
    brokers = replicated.start(cluster, brokers=2, extra=OPEN)
    foreign.register_kafka_broker(brokers.controllers[0], 13)
    return brokers


@pytest.mark.slow
@pytest.mark.parametrize('before, command, file', [
    (2, 'topics alter t -r 2', ''), (1, f'topics alter t -r 2 -c {MIN_ISR}=2', ''),
    (1, 'apply -', f'topics: [{{name: t, replicationFactor: 2, configs: {{{MIN_ISR}: 2}}}}]')], ids=['factor', 'both', 'apply'])
def test_no_write_is_refused_and_no_command_waits_while_replicas_are_added(cluster, before, command, file):
    brokers = replicated.start(cluster, brokers=2)
    create_slow_topic(brokers, {MIN_ISR: before})
    assert admin(brokers, command, input=file).stderr == ''
    kraft.wait_for('the minimum', lambda: own_minimum(brokers, 't') == '2')
    write_during_the_copy(brokers)
    assert 'under_min_isr' not in admin(brokers, 'health -o json', check=False).stdout
    assert json.loads(admin(brokers, 'partitions explain t 0 -o json').stdout)['min_insync_replicas'] == 1
    assert json.loads(admin(brokers, f'topics alter t -c {MIN_ISR}=3 --dry-run -o json').stdout)['destroys'] == []


def test_a_minimum_above_the_isr_is_announced(cluster, tmp_path):
    brokers = monitoring.trio(cluster, combined=False, settings=viewing.ACTIONS_ON)
    brokers.create_topic('t', [[11, 12], [11, 12]])
    brokers.create_topic('single', [[11]])
    brokers[12].stop()
    kraft.wait_for('the smaller ISR', lambda: all(p.isr == [11] for p in replicated.partitions(brokers[11], 't')))
    file = tmp_path / 'cluster.yaml'
    file.write_text(f'topics: [{{name: t, configs: {{{MIN_ISR}: 2}}}}]')
    console = viewing.Viewer(brokers[11]).do('alter_topic', topic='t', configs={MIN_ISR: '2'}, dry_run=True)['destroys']
    for line in f'apply {file}', f'topics alter t -c {MIN_ISR}=2', f'configs alter t --set {MIN_ISR}=2', f'configs alter --all-brokers --set {MIN_ISR}=2':
        answer, = json.loads(admin(brokers, f'{line} --dry-run -o json').stdout)['destroys']
        assert (answer['subject'], answer['stopped'], answer['records']) == ('t', 2, 0), line
        assert [answer] == console
        status, shown = at_terminal(brokers[11], 'n\n', *line.split())
        assert status == 1 and 'refuses writes with acks=all in 2 partitions' in shown and 'cannot be undone' not in shown, shown
    brokers.produce('t', wire.batch([b'still']))


@pytest.mark.slow
def test_beside_a_broker_of_kafka_the_minimum_is_raised_after_the_copy_and_all_else_before(cluster):
    brokers = start_with_a_broker_of_kafka(cluster)
    create_slow_topic(brokers, {})
    with subprocess.Popen([kraft.tool('kraft-admin'), '-b', brokers[11].address, 'apply', '-'], stdin=subprocess.PIPE, text=True) as run:
        try:
            run.stdin.write(f'topics: [{{name: t, replicationFactor: 2, configs: {{{MIN_ISR}: 2}}}}]\n{ACLS}')
            run.stdin.close()
            kraft.wait_for('the ACL', lambda: 'User:app' in admin(brokers, 'acls list').stdout)
            write_during_the_copy(brokers)
            assert run.poll() is None
            admin(brokers, RATES.format('1GB'))
            assert run.wait(60) == 0
        finally:
            run.kill()
    kraft.wait_for('the minimum', lambda: own_minimum(brokers, 't') == '2')
    brokers.create_topic('altered', [[11]])
    assert 'after the copy' in admin(brokers, f'topics alter altered -r 2 -c {MIN_ISR}=2').stdout
    kraft.wait_for('the minimum', lambda: own_minimum(brokers, 'altered') == '2')


@pytest.mark.slow
def test_beside_a_broker_of_kafka_a_pause_is_announced_and_the_minimum_never_lowered_unasked(cluster, tmp_path):
    """A run that is killed could not put it back."""
    brokers = start_with_a_broker_of_kafka(cluster)
    brokers.create_topic('held', [[11]], {MIN_ISR: 2})
    file = tmp_path / 'cluster.yaml'
    file.write_text('topics: [{name: held, replicationFactor: 2}]')
    for line in f'apply {file}', 'topics alter held -r 2', f'topics alter held -r 2 -c {MIN_ISR}=2':
        status, shown = at_terminal(brokers[11], 'n\n', *line.split())
        assert status == 1 and shown.count('rejects acks=all') == shown.count('Continue?') == 1, shown
        assert 'no replica was moved' in shown or 'nothing was changed' in shown
    assert partition(brokers, 'held').replicas == [11]
    assert admin(brokers, 'apply - --dry-run', input=f'topics: [{{name: held, replicationFactor: 2, configs: {{{MIN_ISR}: 1}}}}]').stderr == ''
    done = admin(brokers, f'apply {file} -o json')
    assert done.stderr.count('rejects acks=all') == 1
    assert [change['kind'] for change in json.loads(done.stdout)['changes']] == ['topic']
    admin(brokers, 'rebalance --status --wait')
    assert own_minimum(brokers, 'held') == '2'
    brokers.create_topic('agreed', [[11]], {MIN_ISR: 2})
    assert at_terminal(brokers[11], 'y\n', 'topics', 'alter', 'agreed', '-r', '2', '--wait')[0] == 0
