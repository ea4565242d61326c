# SPDX-License-Identifier: Apache-2.0
"""Growing and shrinking a cluster of real processes with kraft-admin, and the commands that say what is safe."""
import contextlib
import json
import os
import pty
import re
import shutil
import signal
import subprocess
import threading

import pytest

import kafka
import kraft
import quorum
import replicated
import wire
from steady_load import Load

CRAWL = ('--throttle', '10KB')  # a filled topic then stays mid-move until the throttle is lifted


def run(brokers, command, *more, check=True):
    return kraft.admin(brokers.bootstrap, *command.split(), *more, check=check, timeout=120)


def ask(brokers, command, *more, check=True):
    return json.loads(run(brokers, command, *more, '--output', 'json', check=check).stdout)


def refusal(brokers, command, status=1):
    done = run(brokers, command, check=False)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stderr


@contextlib.contextmanager
def in_background(brokers, command, stderr=subprocess.PIPE):
    with subprocess.Popen([kraft.tool('kraft-admin'), *command.split(), '--bootstrap-server', brokers.bootstrap],
                          stdout=subprocess.PIPE, stderr=stderr, text=True) as process:
        watchdog = threading.Timer(120, process.kill)
        watchdog.start()
        try:
            yield process
        finally:
            watchdog.cancel()
            process.kill()


def column(brokers, key):
    return {row['broker']: row[key] for row in ask(brokers, 'brokers list')}


def add_broker(cluster, brokers, extra=None):
    last = brokers.nodes[-1]
    node = cluster.add(last.id + 1, roles='broker', bootstrap=last.bootstrap, extra={**last.extra, **(extra or {})})
    node.write_config()  # and no kraft-format
    brokers.nodes.append(node.start())
    return node


def kill(brokers, node_id):
    brokers[node_id].kill()
    kraft.wait_for(f'fencing of {node_id}', lambda: column(brokers, 'state')[node_id] == 'fenced', 30, 0.1)


def create_filled(brokers, assignment, configs=None):
    """The topic 'events' with 3 MB in each partition, more than one fetch carries."""
    brokers.create_topic('events', assignment, configs)
    batch = wire.batch([b'x' * 100_000])
    for partition in range(len(assignment)):
        for _ in range(30):
            brokers.produce('events', batch, partition)


def running_move(brokers):
    def find():
        return next((m for m in ask(brokers, 'rebalance --status')['moves'] if m['running'] and set(m['to']) - set(m['from'])), None)
    return kraft.wait_for('running move', find, 30, 0.05)


def assert_no_throttle(brokers):
    controller = next(c for c in brokers.controllers if c.running())
    kraft.wait_for('end of the throttle', lambda: not re.search(r'"name":"[^"]*throttled', quorum.dump(controller)), 20, 0.1)


def move_undisturbed(brokers, command):
    assert ask(brokers, command, '--wait')['status']['state'] == 'done'


def move_with_kills(brokers, command):
    """Kills the source of a running move, a target and the active controller, while a command waits for the plan."""
    run(brokers, command, *CRAWL, '--concurrency', '2')
    with in_background(brokers, f'{command} --wait') as waiting:
        assert 'already in progress' in waiting.stdout.readline()
        move = running_move(brokers)
        for victim in brokers.wait_leader('events', move['partition']).id, (set(move['to']) - set(move['from'])).pop():
            kill(brokers, victim)
            brokers[victim].start()
        active = brokers.controllers[quorum.leader_of(brokers[11]) - 1]
        active.kill()
        assert ask(brokers, 'rebalance --status')['state'] == 'running'
        run(brokers, 'rebalance --resume --throttle 100MB')
        output = waiting.communicate()
        assert waiting.returncode == 0, output
    active.start()
    kraft.wait_for('full ISRs', lambda: column(brokers, 'in_sync') == column(brokers, 'replicas'), 30, 0.1)
    assert ask(brokers, 'rebalance --execute --wait')['copies'] == 0  # returns the leaders that the kills moved


@pytest.mark.parametrize('move', [move_undisturbed, pytest.param(move_with_kills, marks=pytest.mark.slow)])
def test_three_brokers_become_four_and_three_again_under_load(cluster, move):
    brokers = replicated.start(cluster, controllers=3, extra={'kraft.autopilot.interval.ms': 100})
    create_filled(brokers, [[11, 12, 13], [12, 13, 11], [13, 11, 12]] * 4, {'min.insync.replicas': 2})
    # While the load reports show the filling as traffic, a plan also passes leaders on from busy brokers.
    kraft.wait_for('three quiet brokers', lambda: sum(row['bytes'] >= 36_000_000 and row['traffic'] < 1000
                                                      for row in ask(brokers, 'autopilot status')['brokers']) == 3, 60, 0.1)
    with Load(brokers) as load:
        load.wait_for_more()
        add_broker(cluster, brokers)
        assert 'rebalance --execute' in run(brokers, 'brokers describe --broker 14').stdout
        assert ask(brokers, 'rebalance --plan')['copies'] == 9
        move(brokers, 'rebalance --execute')
        assert column(brokers, 'replicas') == {11: 9, 12: 9, 13: 9, 14: 9}
        assert column(brokers, 'leaders') == {11: 3, 12: 3, 13: 3, 14: 3}
        assert ask(brokers, 'rebalance --execute --wait')['moves'] == []
        load.wait_for_more()
        move(brokers, 'brokers drain --broker 14')
        assert ask(brokers, 'brokers drain --broker 14 --wait')['moves'] == []
        kraft.wait_for('empty broker', lambda: column(brokers, 'bytes')[14] == 0, 20, 0.1)
        brokers[14].stop()
        assert run(brokers, 'brokers unregister --broker 14').stderr == ''
        assert column(brokers, 'replicas') == {11: 12, 12: 12, 13: 12}
        assert column(brokers, 'leaders') == {11: 4, 12: 4, 13: 4}
        load.wait_for_more()
    load.assert_nothing_lost()
    for partition in range(12):
        assert len(brokers.wait_equal('events', [11, 12, 13], partition)) > 3_000_000
    assert_no_throttle(brokers)


@pytest.mark.parametrize('unregistered', [False, True])
def test_a_dead_broker_is_drained_from_the_other_replicas(cluster, unregistered):
    brokers = replicated.start(cluster)
    create_filled(brokers, [[13, 11], [12, 13]])
    kill(brokers, 13)
    if unregistered:
        assert 'brokers drain --broker 13' in run(brokers, 'brokers unregister --broker 13').stderr
    assert 'holds no replicas' in run(brokers, 'brokers drain --broker 13 --wait').stdout
    for partition in range(2):
        brokers.wait_equal('events', [11, 12], partition)


def test_a_drain_that_leaves_too_few_brokers_or_racks_moves_the_rest(cluster):
    brokers = replicated.start(cluster, brokers=2, extra={'broker.rack': 'a'})
    add_broker(cluster, brokers, {'broker.rack': 'b'})
    for topic, replicas in ('wide', [11, 12, 13]), ('spread', [11, 13]):
        brokers.create_topic(topic, [replicas])
    create_filled(brokers, [[13]])
    message = refusal(brokers, 'brokers drain --broker 13 ' + ' '.join(CRAWL))
    assert 'leaves out replicas' in refusal(brokers, 'brokers drain --broker 13')
    refusal(brokers, 'brokers drain --broker 13 --throttle 0 --wait')
    assert 'too few brokers (2 usable) for the replicas of: wide\n' in message and 'racks would remain for the replicas of: spread\n' in message
    assert column(brokers, 'state')[13] == 'draining' and column(brokers, 'replicas')[13] == 2
    assert 'Nothing was moved' in refusal(brokers, 'brokers drain --broker 13')
    run(brokers, 'topics delete --topic wide')
    run(brokers, 'brokers drain --broker 13 --allow-fewer-racks --wait')
    brokers[13].stop()
    brokers[13].start()
    run(brokers, 'topics create --topic later --partitions 6 --replication-factor 1')
    assert column(brokers, 'state')[13] == 'drained'
    assert [ask(brokers, 'brokers undrain --broker 13')['changed'] for _ in range(2)] == [True, False]
    run(brokers, 'rebalance --execute --wait')
    assert column(brokers, 'replicas') == {11: 3, 12: 3, 13: 3}


def test_the_replication_factor_goes_up_and_down(cluster):
    brokers = replicated.start(cluster)
    create_filled(brokers, [[11]] * 3)
    alter = 'topics alter --topic events --wait --replication-factor'
    assert 'too few brokers' in refusal(brokers, f'{alter} 4')
    assert ask(brokers, alter, '3', '--dry-run')['copies'] == 6
    assert [ask(brokers, alter, '3')['copies'] for _ in range(2)] == [6, 0]
    brokers.wait_equal('events', [11, 12, 13])
    run(brokers, alter, '2')
    assert column(brokers, 'replicas') == {11: 2, 12: 2, 13: 2}
    run(brokers, 'topics alter --topic events --config min.insync.replicas=3')
    assert run(brokers, alter, '3', '--dry-run').stderr == ''


def test_waiting_shows_progress_and_why_a_move_is_stuck(cluster):
    brokers = replicated.start(cluster, brokers=2)
    create_filled(brokers, [[11], [11]])
    run(brokers, 'rebalance --execute', *CRAWL)
    name = f"events-{running_move(brokers)['partition']}"
    assert ask(brokers, 'rebalance --pause')['state'] == 'paused'
    assert 'rebalance --cancel' in refusal(brokers, 'brokers drain --broker 12')
    screen, terminal = pty.openpty()
    with in_background(brokers, 'rebalance --resume --wait', terminal), open(screen, 'rb') as shown:
        os.close(terminal)
        bar = shown.read(60)
        assert bar.startswith(b'\r\x1b[K[') and b'-] ' in bar and b'of 3.0 MB' in bar
    with in_background(brokers, 'rebalance --status --wait') as waiting:
        assert '0/1 partitions' in waiting.stderr.readline()
        brokers[12].kill()
        assert f'{name} is stuck: broker 12 is down\n' in waiting.stderr
        assert [ask(brokers, 'rebalance --cancel')['state'] for _ in range(2)] == ['cancelled'] * 2
        assert waiting.wait() == 1
    kraft.wait_for('the old replicas', lambda: column(brokers, 'replicas') == {11: 2, 12: 0})
    assert_no_throttle(brokers)


def risks(brokers, node_id, *options):
    """The blocking risks, after checking that the exit code agrees."""
    done = run(brokers, f'brokers can-restart --broker {node_id} --output json', *options, check=False)
    blocking = {reason['risk'] for reason in json.loads(done.stdout)['reasons'] if reason['blocking']}
    assert done.returncode == bool(blocking)
    return blocking


def test_can_restart_guards_partitions_and_the_quorum(cluster):
    brokers = replicated.start(cluster, controllers=3)
    brokers.create_topic('safe', [[11, 12, 13]], {'min.insync.replicas': 2})
    brokers.create_topic('thin', [[11, 13]])
    brokers.create_topic('lone', [[11]])
    assert risks(brokers, 11) == set()
    assert risks(brokers, 11, '--strict', '--margin', '1') == {'single_replica', 'under_margin'}
    kill(brokers, 13)
    assert risks(brokers, 11) == {'offline', 'under_min_isr'} and risks(brokers, 13) == set()
    kraft.wait_for('healthy quorum', lambda: risks(brokers, 1) == set())
    for voter in 2, 1, 1:
        assert ask(brokers, f'quorum transfer --to {voter}')['leader'] == voter == quorum.leader_of(brokers[11])
    brokers.controllers[2].kill()
    assert risks(brokers, 2) == {'quorum'}
    assert 'down or behind' in refusal(brokers, 'quorum transfer --to 3')
    assert ask(brokers, 'quorum transfer')['leader'] == 2


def test_explain_names_the_cause_the_time_and_the_remedy(cluster):
    brokers = replicated.start(cluster, extra={'replica.lag.time.max.ms': 1500, 'broker.session.timeout.ms': 60000})
    brokers.create_topic('events', [[11, 12, 13]], {'min.insync.replicas': 2})
    brokers.produce('events', wire.batch())
    explain = 'partitions explain --topic events --partition 0'
    kraft.wait_for('healthy partition', lambda: ask(brokers, explain)['state'] == 'healthy', 20, 0.1)
    kill(brokers, 13)
    brokers[12].signal(signal.SIGSTOP)
    brokers.produce('events', wire.batch(), acks=1)
    brokers.wait_isr('events', [11])
    answer = ask(brokers, explain)
    _, paused, dead = answer['replicas']
    assert answer['state'] == 'under_min_isr'
    assert paused['cause'] in ('lagging', 'not_fetching') and paused['lag'] == 1 and 1500 <= paused['caught_up_age_ms'] < 60000
    assert dead['cause'] == 'broker_down' and 'no heartbeat' in dead['since']
    assert 'add or replace a broker first' in dead['remedy']


def test_explain_tells_a_lost_log_from_a_broker_that_is_down(cluster):
    brokers = replicated.start(cluster)
    brokers.create_topic('events', [[12, 13]])
    brokers.produce('events', wire.batch())
    kill(brokers, 13)
    kill(brokers, 12)
    explain = 'partitions explain --topic events --partition 0'
    assert 'when broker 12 returns' in ask(brokers, explain)['remedy']
    shutil.rmtree(brokers[12].data)
    brokers[12].format(cluster.cluster_id, '--no-initial-controllers')
    brokers[12].start()
    kraft.wait_for('lost log', lambda: [r['cause'] for r in ask(brokers, explain)['replicas']] == ['log_lost', 'broker_down'], 20, 0.1)
    assert ask(brokers, explain)['remedy'].startswith('no replica is known')


def test_only_a_new_broker_formats_itself(cluster):
    brokers = replicated.start(cluster, brokers=1)
    add_broker(cluster, brokers, {'log.dirs': f'{cluster.root}/new/disk1,{cluster.root}/new/disk2'})
    node = brokers[11]
    node.stop()
    shutil.rmtree(node.data)  # as if its disk were not mounted
    for words in 'the cluster knows node 11', 'no active Kraft controller':
        assert node.start(wait=False).process.wait(30) == 1
        assert words in node.log_tail(1) and not os.path.exists(node.data)
        brokers.controllers[0].kill()


def test_bad_arguments_are_explained(cluster):
    brokers = replicated.Brokers([cluster.single()])
    for command, status, words in [
            ('rebalance', 2, 'one of --plan'), ('rebalance --plan --execute', 2, 'one of --plan'),
            ('rebalance --execute --throttle fast', 2, 'bytes per second'), ('rebalance --status --throttle 1M', 2, '--resume'),
            ('brokers drain', 2, '--broker'), ('brokers drain --broker 1,x', 2, 'broker ids'),
            ('brokers drain --broker 9', 1, 'not registered'), ('brokers undrain --broker 9', 1, 'not registered'),
            ('brokers can-restart --broker 9', 1, 'neither'), ('quorum transfer', 1, 'no other voter'),
            ('topics alter --topic none --replication-factor 1', 1, 'UNKNOWN_TOPIC'),
            ('partitions explain --topic none --partition 0', 1, 'UNKNOWN_TOPIC')]:
        assert words in refusal(brokers, command, status), command
    assert ask(brokers, 'rebalance --cancel')['state'] == 'none'
    assert risks(brokers, 1, '--strict') == {'no_spare_voter'}
    assert max(key for key, _, _ in kraft.api_versions(brokers[1].port)) < 1000  # Kraft's own keys stay hidden


def test_topics_without_a_named_factor_follow_the_cluster_up_and_down(cluster):
    brokers = replicated.start(cluster, brokers=1, extra={'kraft.autopilot.interval.ms': 300})
    for topic in '__consumer_offsets', 'events', 'named-later':
        run(brokers, f'topics create --topic {topic} --partitions 3')
    run(brokers, 'topics create --topic named --replication-factor 1')
    run(brokers, 'topics alter --topic named-later --replication-factor 1')

    def wait_for_factor(count):
        expected = {'__consumer_offsets': {count}, 'events': {count}, 'named': {1}, 'named-later': {1}}
        kraft.wait_for(f'{count} replicas in sync', lambda: expected == {
            topic: {len(p.isr) for p in replicated.partitions(brokers[11], topic)} for topic in expected}, 60, 0.1)

    def minimum():
        rows = ask(brokers, 'configs describe --topic events --all')
        return next(row['value'] for row in rows if row['key'] == 'min.insync.replicas')

    with Load(brokers) as load:
        for count in 2, 3:
            add_broker(cluster, brokers)
            wait_for_factor(count)
            load.wait_for_more()
            assert minimum() == ('2' if count == 3 else '1')
        assert '2 topics will have only 2 replicas' in run(brokers, 'brokers drain --broker 13 --wait').stderr
        wait_for_factor(2)
        assert minimum() == '1'
        run(brokers, 'brokers undrain --broker 13')
        wait_for_factor(3)
        load.wait_for_more()
    load.assert_nothing_lost()


def test_one_of_three_replicas_acknowledges_nothing_unless_somebody_asks_for_that(cluster):
    brokers = replicated.start(cluster)
    brokers.create_topic('events', [[11, 12, 13]])
    brokers.create_topic('pair', [[11, 12]])
    brokers.create_topic('asked', [[11, 12, 13]], {'min.insync.replicas': '1'})
    brokers[12].stop()
    brokers.produce('events', wire.batch([b'two']))
    brokers[13].stop()
    for topic in 'pair', 'asked':
        brokers.produce(topic, wire.batch([b'one']))
    brokers.wait_isr('events', [11])
    assert '(min.insync.replicas 2)' in run(brokers, 'partitions explain --topic events --partition 0', check=False).stdout
    with wire.Client(brokers[11].port) as client:
        assert client.produce('events', wire.batch([b'one']), 0, -1)[0] == 19  # NOT_ENOUGH_REPLICAS


@pytest.mark.slow
@pytest.mark.timeout(400)
def test_the_stock_tools_reassign_and_read_a_log_with_a_plan(cluster, tmp_path):
    brokers = replicated.start(cluster)
    create_filled(brokers, [[11, 12]])
    plan = tmp_path / 'plan.json'
    plan.write_text(json.dumps({'version': 1, 'partitions': [{'topic': 'events', 'partition': 0, 'replicas': [11, 13]}]}))

    def stock(*options):
        return kafka.tool('reassign.ReassignPartitionsCommand', '--bootstrap-server', brokers.bootstrap, '--reassignment-json-file', plan, *options)
    assert 'Successfully started' in stock('--execute', '--throttle', 1000)
    assert 'Successfully cancelled' in stock('--cancel')
    kraft.wait_for('the old replicas', lambda: column(brokers, 'replicas') == {11: 1, 12: 1, 13: 0})
    stock('--execute', '--throttle', 100_000_000)
    brokers.wait_isr('events', [11, 13])
    assert 'is completed' in stock('--verify')
    assert_no_throttle(brokers)
    run(brokers, 'brokers drain --broker 13 --wait')
    segment = os.path.join(brokers.controllers[0].data, '__cluster_metadata-0', f'{0:020}.log')
    dumped = kafka.tool('DumpLogSegments', '--cluster-metadata-decoder', '--files', segment)
    assert '"resourceName":"plan.running"' in dumped and 'Error at' not in dumped


@pytest.mark.parametrize(('target', 'factor'), [('11,13', 2), ('11,12,13', 3)])
def test_the_replication_factor_during_a_move_is_that_of_its_target(cluster, tmp_path, target, factor):
    brokers = replicated.start(cluster)
    create_filled(brokers, [[11, 12]])
    run(brokers, f'partitions move events 0 --to {target} --change-factor --throttle 1kB')
    kraft.wait_for('the new replica', lambda: 13 in ask(brokers, 'topics describe events')[0]['partitions'][0]['replicas'])
    assert [row['replication_factor'] for row in ask(brokers, 'topics list')] == [factor]
    assert f'replicationFactor: {factor}' in run(brokers, 'export').stdout
    run(brokers, 'backup create', tmp_path / 'backup', 'events')
    run(brokers, 'backup restore', tmp_path / 'backup', 'events', '--as', 'restored')
    assert len(ask(brokers, 'topics describe restored')[0]['partitions'][0]['replicas']) == factor


def test_an_export_and_a_backup_warn_if_no_controller_lists_the_moves(cluster, tmp_path):
    brokers = replicated.start(cluster)
    create_filled(brokers, [[11, 12]])
    run(brokers, 'partitions move events 0 --to 11,13 --throttle 1kB')
    kraft.wait_for('the new replica', lambda: 13 in ask(brokers, 'topics describe events')[0]['partitions'][0]['replicas'])
    warning = 'may be recorded too high'
    assert warning not in run(brokers, 'export').stderr
    brokers.controllers[0].kill()
    assert warning in run(brokers, 'export').stderr
    assert warning in run(brokers, 'backup create', tmp_path / 'backup', 'events').stderr


def test_a_move_makes_no_partition_under_replicated(cluster):
    brokers = replicated.start(cluster)
    create_filled(brokers, [[11, 12]])
    run(brokers, 'partitions move events 0 --to 11,13 --throttle 1kB')

    def partition():
        return ask(brokers, 'topics describe events')[0]['partitions'][0]
    kraft.wait_for('the new replica', lambda: 13 in partition()['replicas'])
    assert partition()['state'] == 'moving' and ask(brokers, 'topics describe --unhealthy') == []
    kill(brokers, 12)
    kraft.wait_for('the missing replica', lambda: partition()['state'] == 'under-replicated')
    assert [topic['topic'] for topic in ask(brokers, 'topics describe --unhealthy')] == ['events']


def test_the_preview_of_a_drain_counts_elections_apart_from_changes(cluster):
    brokers = replicated.start(cluster, extra={'auto.leader.rebalance.enable': 'false'})
    brokers.create_topic('events', [[11, 12], [12, 11]] * 4 + [[11, 13]])
    brokers[12].stop()
    brokers[12].start()
    kraft.wait_for('full ISRs', lambda: column(brokers, 'in_sync') == column(brokers, 'replicas'), 30, 0.1)
    plan = ask(brokers, 'brokers drain 13 --dry-run')
    elections = sum(move['from'] == move['to'] for move in plan['moves'])
    assert elections > 1 and plan['partitions'] == len(plan['moves'])
    preview = run(brokers, 'brokers drain 13 --dry-run').stdout
    rows = [line.split() for line in preview.splitlines() if line.startswith('events ')]
    assert len(rows) == len(plan['moves']) - elections and all(row[2] != row[3] for row in rows)
    assert re.search(f': {len(rows)} partitions? to change, 1 replica to copy .*, {elections} preferred leaders to elect\n', preview)


def test_missing_replicas_are_described_without_a_controller(cluster):
    brokers = replicated.start(cluster)
    brokers.create_topic('events', [[11, 12]])
    kill(brokers, 12)
    kraft.wait_for('the missing replica', lambda: json.loads(kraft.admin(brokers[11].address, 'topics', 'describe', '--unhealthy', '-o', 'json').stdout))
    brokers.controllers[0].kill()
    assert 'under-replicated' in kraft.admin(brokers[11].address, 'topics', 'describe', '--unhealthy').stdout
