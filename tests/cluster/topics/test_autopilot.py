# SPDX-License-Identifier: Apache-2.0
"""The autopilot on real processes, with shortened times and under a producer with acks=all."""
import collections
import glob
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import time
import urllib.request

import pytest

import kraft
import monitoring
import quorum
import replicated
import wire
from steady_load import Load

DEAD_AFTER_S = 3
QUICK = {'kraft.autopilot.interval.ms': 100, 'kraft.autopilot.dead.after.ms': 1000 * DEAD_AFTER_S,
         'kraft.autopilot.disk.high.percent': 100, 'auto.leader.rebalance.enable': 'true'}
CRAWL = {'kraft.autopilot.throttled.rate': 10_000}
FILLED_BYTES = 2_000_000  # more than one fetch carries


def run(brokers, command, check=True):
    return kraft.admin(','.join(n.address for n in brokers.running()), *command.split(), check=check, timeout=120)


def ask(brokers, command='autopilot'):
    return json.loads(run(brokers, f'{command} --output json').stdout)


def wait_status(brokers, what, holds, seconds=90):
    def look():
        done = run(brokers, 'autopilot --output json', check=False)
        status = done.returncode == 0 and json.loads(done.stdout)
        return status and holds(status) and status
    return kraft.wait_for(what, look, seconds, 0.1)


def reasons(status):
    return {wait['reason'] for wait in status['waits']}


def column(status, key):
    return {row['broker']: row[key] for row in status['brokers']}


def placement(brokers, topic='events'):
    return [p.replicas for p in replicated.partitions(brokers.running()[0], topic)]


def create_events(brokers, count, factor, filled=0, ids=None):
    ids = ids or [n.id for n in brokers.nodes]
    brokers.create_topic('events', [[ids[(p + r) % len(ids)] for r in range(factor)] for p in range(count)])
    for partition in range(count):
        for _ in range(filled // 100_000):
            brokers.produce('events', wire.batch([b'x' * 100_000]), partition)


def wait_in_sync(brokers, factor, without=None):
    def whole():
        partitions = replicated.partitions(brokers.running()[0], 'events')
        return all(len(p.isr) == len(p.replicas) == factor and without not in p.replicas for p in partitions)
    kraft.wait_for('full replication', whole, 120, 0.1)


def add_broker(cluster, brokers, extra=None):
    last = brokers.nodes[-1]
    node = cluster.add(last.id + 1, roles='broker', bootstrap=last.bootstrap, extra={**last.extra, **(extra or {})})
    node.write_config()
    brokers.nodes.append(node.start())
    return node


def folders(node, pattern='events-*'):
    return glob.glob(os.path.join(node.data, pattern))


@pytest.mark.slow
def test_a_dead_broker_is_replaced_and_its_old_copies_are_deleted_when_it_returns(cluster):
    brokers = replicated.start(cluster, brokers=5, extra={**QUICK, 'kraft.autopilot.dead.after.ms': 3_600_000})
    controller, = brokers.controllers
    controller.stop()
    monitoring.enable(controller).start()
    create_events(brokers, 10, 3)
    brokers.create_topic('lone', [[15]])
    assert 'only one replica: lone-0' in run(brokers, 'health').stdout
    before = placement(brokers)
    with Load(brokers) as load:
        load.wait_for_more()
        brokers[15].kill()
        status = wait_status(brokers, 'countdown', lambda s: 'countdown' in reasons(s))
        assert (status['mode'], status['history'], placement(brokers)) == ('heal', [], before)
        run(brokers, 'configs alter --all-brokers --set kraft.autopilot.dead.after.ms=1000')
        wait_in_sync(brokers, 3, without=15)
        load.wait_for_more()
    load.assert_nothing_lost()
    wait_status(brokers, 'the single replica', lambda s: 'no_leader' in reasons(s))
    shown = run(brokers, 'autopilot').stdout
    assert 'blocked: cannot replace lost replicas for lone-0' in shown and 'replace lost replicas: 6 moves' in shown
    assert re.search(r'6 moves, [\d.]+ k?B to copy', shown)
    assert len(folders(brokers[15])) == 6
    metrics = monitoring.Metrics(controller)
    assert metrics.values('kraft_autopilot_blocked') == metrics.values('kraft_autopilot_mode', mode='heal') == [1]
    assert metrics.values('kraft_autopilot_moves_total') == [6]
    brokers[15].start()
    kraft.wait_for('deletion of the old copies', lambda: not folders(brokers[15]), 60, 0.1)
    assert brokers.wait_leader('lone').id == 15


@pytest.mark.slow
def test_a_broker_that_was_cut_off_deletes_its_replaced_copies_only_when_told(cluster):
    brokers = replicated.start(cluster, brokers=4, extra={**QUICK, 'kraft.autopilot.dead.after.ms': 1000, 'broker.session.timeout.ms': 4000})
    create_events(brokers, 1, 3, 100_000, ids=[11, 12, 14])
    brokers[14].signal(signal.SIGSTOP)
    try:
        wait_in_sync(brokers, 3, without=14)
        kraft.admin(brokers[11].address, 'autopilot', 'pause')
        for turn in range(40):  # more metadata than one fetch carries, so that it first sees an old state
            kraft.admin(brokers[11].address, 'configs', 'alter', '--topic', 'events', '--set',
                        'leader.replication.throttled.replicas=' + ','.join(f'{p}:{100 + turn}' for p in range(1000, 4300)))
    finally:
        brokers[14].signal(signal.SIGCONT)
    kraft.wait_for('the stray', lambda: folders(brokers[14], 'events-*-stray'), 30, 0.1)
    run(brokers, 'autopilot resume')
    kraft.wait_for('deletion of the old copy', lambda: not folders(brokers[14]), 60, 0.1)


@pytest.mark.extended
def test_healing_outlives_the_active_controller_and_keeps_to_its_throttle(cluster):
    rate = 400_000
    brokers = replicated.start(cluster, brokers=5, controllers=3, extra={
        **QUICK, 'kraft.autopilot.interval.ms': 1000, 'kraft.autopilot.throttled.rate': rate})
    create_events(brokers, 10, 3, 2 * FILLED_BYTES)
    # The autopilot adds the write rate to its throttle, and the reports still show that of the filling.
    wait_status(brokers, 'quiet brokers', lambda s: sum(row['bytes'] >= 12 * FILLED_BYTES and row['traffic'] < rate // 10 for row in s['brokers']) == 5)
    with Load(brokers) as load:
        killed = time.monotonic()
        brokers[15].kill()
        wait_status(brokers, 'healing', lambda s: s['doing'])
        assert time.monotonic() - killed >= DEAD_AFTER_S
        active = quorum.leader_of(brokers[11])
        next(c for c in brokers.controllers if c.id == active).kill()
        wait_in_sync(brokers, 3, without=15)
        assert time.monotonic() - killed > 2 * FILLED_BYTES / rate
    load.assert_nothing_lost()
    assert len(ask(brokers)['history']) == 1


@pytest.mark.extended
def test_a_rolling_restart_and_a_flapping_broker_move_nothing_and_leaders_return(cluster):
    brokers = replicated.start(cluster, brokers=4, extra={**QUICK, 'kraft.autopilot.dead.after.ms': 20_000})
    create_events(brokers, 8, 3)
    run(brokers, 'autopilot mode balance')
    before = placement(brokers)
    with Load(brokers) as load:
        for turn, node in enumerate(brokers.nodes + [brokers[12]] * 20):
            node.stop() if turn < len(brokers.nodes) else node.kill()
            wait_status(brokers, 'absence', lambda s, node=node: not column(s, 'up')[node.id])
            node.start()
            wait_status(brokers, 'return', lambda s, node=node: column(s, 'up')[node.id])
            wait_in_sync(brokers, 3)
    status = wait_status(brokers, 'even leaders', lambda s: set(column(s, 'leaders').values()) == {2} and not s['waits'])
    assert placement(brokers) == before and len(status['history']) == 1
    load.assert_nothing_lost()  # last, because its consumer creates the offsets topic, which has leaders too


@pytest.mark.slow
def test_a_new_broker_is_advised_first_and_filled_in_the_mode_balance(cluster):
    brokers = replicated.start(cluster, extra=QUICK)
    create_events(brokers, 12, 3)
    http = kraft.free_ports(1)[0]
    add_broker(cluster, brokers, {'http.listener': f'{kraft.HOST}:{http}'})
    wait_status(brokers, 'the chosen replicas', lambda s: 'chosen' in reasons(s) and not s['proposal'])
    run(brokers, 'autopilot unpin events')
    with Load(brokers) as load:
        advice = wait_status(brokers, 'advice', lambda s: s['proposal'])
        assert advice['proposal']['goal'] == 'fill brokers' and column(advice, 'replicas')[14] == 0
        assert "run 'kraft-admin autopilot mode balance'" in run(brokers, 'autopilot').stdout
        with urllib.request.urlopen(f'http://{kraft.HOST}:{http}/api/v1/autopilot', timeout=30) as response:
            assert json.load(response).keys() == advice.keys()
        assert run(brokers, 'autopilot mode fast', check=False).returncode == 2
        assert 'does not exist' in run(brokers, 'autopilot pin events absent', check=False).stderr
        run(brokers, 'autopilot pin events')
        run(brokers, 'autopilot mode balance')
        status = wait_status(brokers, 'decision', lambda s: s['decided'])
        assert status['pinned'] == ['events'] and not status['proposal'] and not status['doing']
        run(brokers, 'autopilot unpin events')
        wait_status(brokers, 'balance', lambda s: not s['doing'] and set(column(s, 'leaders').values()) == {3}
                    and set(column(s, 'replicas').values()) == {9})
        load.wait_for_more()
    load.assert_nothing_lost()
    assert sum(len(folders(n, 'events-*-delete')) for n in brokers.nodes) <= 9


@pytest.mark.extended
def test_an_operators_plan_takes_over_and_a_cancel_pauses_the_autopilot(cluster):
    brokers = replicated.start(cluster, extra={**QUICK, **CRAWL})
    create_events(brokers, 4, 2, FILLED_BYTES)
    run(brokers, 'autopilot unpin events')
    run(brokers, 'autopilot mode balance')
    add_broker(cluster, brokers)
    wait_status(brokers, 'moves', lambda s: s['doing'])
    assert 'autopilot is paused too' in run(brokers, 'rebalance --cancel').stderr
    wait_status(brokers, 'pause', lambda s: s['paused'] and not s['doing'])
    run(brokers, 'autopilot resume')
    wait_status(brokers, 'moves', lambda s: s['doing'])
    move = kraft.wait_for('a move', lambda: ask(brokers, 'rebalance --status')['moves'])[0]
    assert 'it will start it again' in run(brokers, f'partitions move events {move["partition"]} --cancel').stderr
    run(brokers, 'brokers drain 11 --wait')
    assert all(11 not in replicas for replicas in placement(brokers))


@pytest.mark.extended
def test_a_move_whose_named_broker_dies_ends_on_another_and_says_so(cluster):
    brokers = replicated.start(cluster, 4, extra=QUICK)
    create_events(brokers, 1, 2, FILLED_BYTES)
    run(brokers, 'partitions move events 0 --to 11,13 --throttle 10000')
    kraft.wait_for('the move', lambda: 13 in placement(brokers)[0])
    brokers[13].kill()
    kraft.wait_for('the diversion', lambda: ask(brokers, 'rebalance --status')['diverted'], 90, 0.1)
    run(brokers, 'rebalance --resume --throttle 0')
    kraft.wait_for('the end', lambda: 'ended on other brokers' in run(brokers, 'rebalance --status').stdout, 90, 0.1)
    assert 'events-0 was diverted' in run(brokers, 'rebalance --status').stdout


@pytest.mark.parametrize('restarts', [pytest.param(False, marks=pytest.mark.slow), pytest.param(True, marks=pytest.mark.extended)])
def test_the_replicas_of_a_failed_disk_are_made_anew_on_the_other_disk_of_their_broker(cluster, restarts):
    brokers = replicated.start(cluster, brokers=2, extra={
        **QUICK, 'kraft.autopilot.dead.after.ms': 1000, 'replica.high.watermark.checkpoint.interval.ms': 200})
    good, bad = (os.path.join(cluster.root, name) for name in ('good', 'bad'))
    node = add_broker(cluster, brokers, {'log.dirs': f'{good},{bad}'})
    kraft.wait_for('the third broker', lambda: len(kraft.live_brokers(brokers[11].port)) == 3)
    create_events(brokers, 4, 3, 100_000)
    run(brokers, 'autopilot pause')
    assert len(glob.glob(f'{bad}/events-*')) == 2
    os.rename(bad, f'{bad}-unplugged')
    kraft.wait_for('the failure', lambda: any(13 not in p.isr for p in replicated.partitions(brokers[11], 'events')), 30, 0.1)
    if restarts:
        node.stop()
        pathlib.Path(bad).touch()
        node.start()
    run(brokers, 'autopilot resume')
    wait_status(brokers, 'the renewal', lambda s: not s['doing'] and any('replace lost' in e['message'] for e in s['history']))
    wait_in_sync(brokers, 3)
    for partition in range(4):
        assert replicated.log_bytes(good, 'events', partition) == replicated.log_bytes(brokers[11].data, 'events', partition) != b''


@pytest.mark.extended
def test_a_lower_throttle_in_a_brokers_file_holds_for_healing_and_the_replicas_are_given_back(cluster):
    brokers = replicated.start(cluster, extra={**QUICK, 'kraft.autopilot.dead.after.ms': 1000})
    create_events(brokers, 1, 3, 10 * FILLED_BYTES)
    spare = add_broker(cluster, brokers, {'follower.replication.throttled.rate': 1000})
    brokers[13].kill()
    kraft.wait_for('the first fetch', lambda: replicated.log_bytes(spare.data, 'events'), 30, 0.1)
    wait_status(brokers, 'the stall', lambda s: 'stalled' in reasons(s))
    assert 'does not gain' in run(brokers, 'rebalance --status').stdout
    run(brokers, f'configs alter --broker {spare.id} --set follower.replication.throttled.rate=100000000')
    wait_in_sync(brokers, 3, without=13)
    brokers[13].start()
    wait_in_sync(brokers, 3, without=spare.id)
    assert placement(brokers) == [[11, 12, 13]]


def start_with_disks(cluster, sizes):
    """Brokers on file systems of their own, each in its own mount namespace. Returns them and a way into each."""
    if subprocess.run(['unshare', '-rm', 'mount', '-t', 'tmpfs', 'none', cluster.root], capture_output=True, check=False).returncode:
        pytest.skip('needs user namespaces')
    settings = {**replicated.SETTINGS, **QUICK, 'kraft.autopilot.disk.high.percent': 80, 'log.segment.delete.delay.ms': 100}
    controllers, _ = quorum.build(cluster, 1, 0, extra=settings)
    controllers[0].start()
    nodes, disks = [], {}
    for index, megabytes in enumerate(sizes):
        node = cluster.add(11 + index, roles='broker', bootstrap=controllers[0].bootstrap)
        disk = node.data + '-disk'
        os.makedirs(disk)
        node.extra = {**settings, 'metadata.log.dir': node.data, 'log.dirs': f'{disk}/logs'}
        node.write_config()
        nodes.append(node.start(prefix=['unshare', '-rm', 'sh', '-c', f'mount -t tmpfs -o size={megabytes}m none "$0" && exec "$@"', disk]))
        disks[node.id] = f'/proc/{node.process.pid}/root{disk}'
    kraft.wait_for('all brokers', lambda: all(len(kraft.live_brokers(n.port)) == len(nodes) for n in nodes))
    return replicated.Brokers(nodes, controllers), disks


def fill_from_outside(disk, percent):
    usage = shutil.disk_usage(disk)
    with open(os.path.join(disk, 'other'), 'ab') as other:
        os.posix_fallocate(other.fileno(), other.tell(), max(1, usage.total * percent // 100 - usage.used))


@pytest.mark.extended
def test_a_small_disk_refuses_no_write_and_full_disks_move_nothing(cluster):
    brokers, disks = start_with_disks(cluster, [400, 400, 400, 100])
    create_events(brokers, 32, 2)
    batch = wire.batch([b'x' * 200_000])
    written = collections.Counter()
    while sum(shutil.disk_usage(d).used for d in disks.values()) < 0.58 * (1300 << 20):
        for partition in range(32):
            assert brokers.produce('events', batch, partition) == written[partition]
            written[partition] += 1
        # The disk itself is asked, because a fast machine writes several rounds between two reports.
        wait_status(brokers, 'relief', lambda s: shutil.disk_usage(disks[14]).used < 0.8 * (100 << 20) and not s['doing'])
    assert any('relieve disks' in event['message'] for event in ask(brokers)['history'])
    run(brokers, 'autopilot pause')
    before = wait_status(brokers, 'rest', lambda s: not s['doing']) and placement(brokers)
    for disk in disks.values():
        fill_from_outside(disk, 85)
    wait_status(brokers, 'reports', lambda s: min(column(s, 'disk_percent').values()) >= 84)
    run(brokers, 'autopilot resume')
    wait_status(brokers, 'lack of room', lambda s: s['decided'] and 'no_room' in reasons(s) and not s['doing'])
    assert placement(brokers) == before
    fill_from_outside(disks[14], 100)
    for partition in range(32):
        def accepted(partition=partition):
            with wire.Client(brokers.wait_leader('events', partition).port, timeout=40) as client:
                return client.produce('events', batch, partition, -1, timeout=30000)[0] == wire.NONE
        kraft.wait_for('write beside a full disk', accepted)


def wait_voters(brokers, ids, without=()):
    """Until exactly these nodes are voters and online, and none has one of those directories. Returns the directories."""
    def look():
        done = run(brokers, 'quorum describe --output json', check=False)
        rows = [r for r in (json.loads(done.stdout)['replicas'] if done.returncode == 0 else []) if r['role'] in ('leader', 'voter')]
        fine = sorted(r['node'] for r in rows) == sorted(ids) and all(r['state'] == 'online' and r['directory_id'] not in without for r in rows)
        return fine and {r['node']: r['directory_id'] for r in rows}
    return kraft.wait_for(f'the voters {ids}', look, 90, 0.2)


def wipe(cluster, node):
    node.kill()
    shutil.rmtree(node.data)
    node.format(cluster.cluster_id, '--no-initial-controllers')
    node.start(wait=False)


@pytest.mark.extended
def test_each_wiped_voter_is_replaced_without_a_command(cluster):
    brokers = replicated.start(cluster, brokers=1, controllers=3, extra=QUICK)
    brokers.create_topic('events', [[11]])
    directories = wait_voters(brokers, [1, 2, 3])
    with Load(brokers) as load:
        for node in brokers.controllers:
            wipe(cluster, node)
            directories = wait_voters(brokers, [1, 2, 3], without=[directories[node.id]])
            load.wait_for_more()
    load.assert_nothing_lost()
    assert sum('replace voter' in event['message'] for event in ask(brokers)['history']) >= 3


@pytest.mark.slow
def test_the_old_disk_of_a_replaced_voter_does_not_displace_its_stopped_successor(cluster):
    brokers = replicated.start(cluster, brokers=1, controllers=5, extra=QUICK)
    before = wait_voters(brokers, [1, 2, 3, 4, 5])
    node, witness = brokers.controllers[:2]
    node.stop()
    old_disk = shutil.copytree(node.data, f'{node.data}.old')
    wipe(cluster, node)
    successor = wait_voters(brokers, [1, 2, 3, 4, 5], without=[before[node.id]])[node.id]
    node.stop()
    shutil.rmtree(node.data)
    shutil.move(old_disk, node.data)

    def voters():
        done = run(brokers, 'quorum describe --output json', check=False)
        rows = json.loads(done.stdout)['replicas'] if done.returncode == 0 else []
        return {r['directory_id']: r['role'] != 'observer' for r in rows}
    node.start(wait=False)
    kraft.wait_for('the old disk as an observer', lambda: before[node.id] in voters(), 60, 0.2)
    wipe(cluster, witness)  # whose turn comes later

    def witness_is_replaced():
        now = voters()
        return sum(now.values()) == 5 and before[witness.id] not in now and now
    assert kraft.wait_for('the replacement of the witness', witness_is_replaced, 60, 0.2).get(successor)
    run(brokers, f'quorum replace --node {node.id}')


@pytest.mark.slow
def test_a_successor_that_vanishes_holds_up_no_other_voter_and_a_later_controller_adds_it(cluster):
    brokers = replicated.start(cluster, brokers=1, controllers=4, extra=QUICK)
    directories = wait_voters(brokers, [1, 2, 3, 4])
    active = quorum.leader_of(brokers[11])
    leader, first, *_ = sorted(brokers.controllers, key=lambda node: node.id != active)
    others = [node.id for node in brokers.controllers if node is not first]
    settings = first.extra
    with socket.socket() as refusing:  # the successor follows the log, but cannot be dialed and so not added
        refusing.bind((kraft.HOST, 0))
        first.extra = {**settings, 'advertised.listeners': f'CONTROLLER://{kraft.HOST}:{refusing.getsockname()[1]}'}
        wipe(cluster, first)
        wait_voters(brokers, others)
        first.kill()
    leader.stop()
    leader.start()
    wait_status(brokers, 'the missing voter', lambda s: 'voter' in reasons(s))
    wait_voters(brokers, others)
    wipe(cluster, leader)
    wait_voters(brokers, others, without=[directories[leader.id]])
    first.extra = settings
    first.write_config()
    first.start(wait=False)
    wait_voters(brokers, [1, 2, 3, 4], without=[directories[first.id]])
    wait_status(brokers, 'the end of the replacements', lambda s: 'voter' not in reasons(s))


@pytest.mark.slow
def test_the_history_keeps_200_decisions_and_the_status_shows_20(cluster):
    brokers = replicated.Brokers([cluster.single()])
    for _ in range(102):
        run(brokers, 'autopilot pause')
        run(brokers, 'autopilot resume')
    assert len(ask(brokers)['history']) == 200
    shown = run(brokers, 'autopilot').stdout
    assert shown.count('Z  ') == 20 and 'and 180 older' in shown
    assert run(brokers, 'autopilot --all').stdout.count('Z  ') == 200
