# SPDX-License-Identifier: Apache-2.0
"""kraft-admin on several nodes and disks: health, rolling restarts, and moves of single partitions."""
import json
import os

import pytest

import kraft
import monitoring
import quorum
import replicated
import wire

DISK_RATE = 'replica.alter.log.dirs.io.max.bytes.per.second'


def admin(address, *args, status=0):
    done = kraft.admin(address, *args, check=False)
    assert done.returncode == status, done.stdout + done.stderr
    return done


def admin_json(address, *args, status=0):
    return json.loads(admin(address, *args, '-o', 'json', status=status).stdout)


def problems(address, *args):
    done = kraft.admin(address, 'health', '-o', 'json', *args, check=False)
    found = {p['problem'] for p in json.loads(done.stdout)['problems']}
    assert done.returncode == bool(found)
    return found


def start_combined(cluster):
    nodes, _ = quorum.build(cluster, combined=True, extra={**replicated.SETTINGS, 'min.insync.replicas': 2})
    for node in nodes:
        node.start(wait=False)
    brokers = replicated.Brokers(nodes)
    admin(brokers.bootstrap, 'health', '--wait', '40s', '--brokers', '3')
    return brokers


class Roll:
    """A rolling restart whose command only notes the node and returns; the test does the restarting."""

    def __init__(self, background, brokers, path, *args):
        self.path = path
        path.touch()
        self.process = background(kraft.tool('kraft-admin'), 'brokers', 'rolling-restart', '-b', brokers.bootstrap, '-o', 'json',
                                  '--exec', f'echo noise; echo {{id}} >>{path}', *args)

    def asked(self):
        return [int(word) for word in self.path.read_text().split()]

    def wait_asked(self, count):
        kraft.wait_for(f'command {count}', lambda: len(self.asked()) >= count, 60)
        assert len(self.asked()) == count
        return self.asked()[-1]

    def wait_said(self, text):
        kraft.wait_for(f'"{text}"', lambda: text in self.process.err.read_text(), 60)

    def states(self, status):
        assert self.process.wait(60) == status
        return [(row['node'], row['state']) for row in json.loads(self.process.out.read_text())]


# ---- health


@pytest.mark.slow
def test_health_names_what_is_wrong(cluster):
    brokers = start_combined(cluster)
    brokers.create_topic('spread', [[1, 2, 3]])
    brokers.create_topic('single', [[3]])
    report = admin_json(brokers[1].address, 'health')
    assert (report['healthy'], report['brokers_up'], report['partitions'], report['controller']) == (True, 3, 2, quorum.leader_of(brokers[1]))
    assert admin(brokers[1].address, 'health').stderr == ''
    assert problems(brokers[1].address, '--brokers', '4') == {'too_few_brokers'}
    brokers[3].stop()
    assert admin(brokers[3].address, 'health', status=3).stdout == ''
    expected = {'broker_down', 'voter_behind', 'offline_partitions', 'under_replicated_partitions'}
    kraft.wait_for('the problems', lambda: problems(brokers[1].address) == expected, 40)
    assert {row['topic']: row['bytes'] for row in admin_json(brokers[1].address, 'topics', 'list', '--size')} == {'spread': 0, 'single': -1}
    brokers[3].start(wait=False)
    assert admin(brokers[3].address, 'health', '--wait').stdout.startswith('healthy: 3 of 3 brokers up')


@pytest.mark.slow
def test_health_does_not_wait_for_a_dead_former_controller(cluster):
    """The next active controller has never heard from it. To wait for it in vain takes about 40 polls."""
    brokers = monitoring.trio(cluster)
    leader = quorum.wait_leader(brokers[1])
    survivor = brokers[leader % 3 + 1]
    brokers[leader].kill()
    kraft.wait_for('the problems', lambda: problems(survivor.address) == {'broker_down', 'voter_behind'})

    def polls():
        return sum(monitoring.Metrics(survivor).values('kafka_network_requestmetrics_requests_total', request='DescribeQuorum'))

    def is_brief():
        before = polls()
        return 'voter_behind' in problems(survivor.address) and 0 < polls() - before < 20
    kraft.wait_for('a brief check', is_brief)


@pytest.mark.slow
def test_health_and_lists_do_not_wait_for_frozen_nodes(cluster):
    brokers = replicated.start(cluster, 2, extra={'broker.session.timeout.ms': 600000})
    brokers.create_topic('far', [[12]])
    # A broker that stops between its first word and its first connection counts as a broken link.
    kraft.wait_for('a first probe', lambda: 'answers probes broker=12' in brokers[11].log_tail(100))
    with kraft.frozen(brokers[12], *brokers.controllers):
        listed = kraft.admin(f'{brokers[12].address},{brokers[11].address}', 'topics', 'list', '--timeout', '1h')
        assert listed.stdout.split()[-1] == '-'
        assert problems(brokers[11].address, '--timeout', '1', '--wait') == {'no_controller', 'broker_unreachable'}


# ---- rolling restart


@pytest.mark.slow
def test_a_rolling_restart_waits_for_each_node(cluster, background, tmp_path):
    brokers = start_combined(cluster)
    brokers.create_topic('t', [[1, 2, 3], [2, 3, 1], [3, 1, 2]])
    active = quorum.leader_of(brokers[1])
    order = [*sorted({1, 2, 3} - {active}), active]
    roll = Roll(background, brokers, tmp_path / 'asked')
    for count, node in enumerate((brokers[i] for i in order), 1):
        assert roll.wait_asked(count) == node.id
        assert [row['in_sync'] for row in admin_json(brokers.bootstrap, 'brokers', 'list')] == [3] * 3
        if count == 1:
            roll.wait_said(f'node {node.id} has not stopped')
        (node.kill if count == 2 else node.stop)()
        brokers.produce('t', wire.batch([b'x']))
        assert len(roll.asked()) == count and roll.process.poll() is None
        node.start(wait=False)
    assert roll.states(0) == [(i, 'restarted') for i in order]
    assert [(row['replicas'], row['in_sync']) for row in admin_json(brokers.bootstrap, 'brokers', 'list')] == [(3, 3)] * 3


@pytest.mark.slow
def test_a_rolling_restart_includes_controllers_and_stops_before_an_unsafe_step(cluster, background, tmp_path):
    brokers = replicated.start(cluster, 2)
    brokers.create_topic('t', [[11, 12]])
    assert [row['node'] for row in admin_json(brokers.bootstrap, 'brokers', 'rolling-restart', '--exec', 'false', '--dry-run')] == [1, 11, 12]
    brokers[12].stop()
    roll = Roll(background, brokers, tmp_path / 'asked', '1', '11')
    assert roll.wait_asked(1) == 1
    brokers.controllers[0].stop()
    brokers.controllers[0].start()
    roll.wait_said('without node 11, 1 partition')
    assert roll.asked() == [1]
    assert 'broker 12 is down' in admin(brokers.bootstrap, 'brokers', 'rolling-restart', '--exec', 'false', '--step-timeout', '1', status=1).stderr
    brokers[12].start()
    assert roll.wait_asked(2) == 11
    brokers[11].stop()
    brokers[11].start()
    assert roll.states(0) == [(1, 'restarted'), (11, 'restarted')]


def test_a_command_that_fails_or_restarts_nothing_ends_the_restart(shared_node):
    roll = 'brokers', 'rolling-restart', '--step-timeout', '1', '--exec'
    failed = admin(shared_node.address, *roll, 'echo "{id} {host}:{port} ${NODE_HOST}"; exit 7', status=1)
    assert f'\n1 {shared_node.address} {shared_node.host}\n' in failed.stderr and 'status 7' in failed.stderr and 'left: 1' in failed.stderr
    assert 'node 1 has not stopped' in admin(shared_node.address, *roll, 'true', status=1).stderr
    assert 'neither' in admin(shared_node.address, *roll, 'true', '9', status=1).stderr


def test_a_closed_connection_is_not_taken_for_a_restart(cluster):
    node = cluster.single(extra={'connections.max.idle.ms': 2000})
    done = kraft.admin(node.address, 'brokers', 'rolling-restart', '--step-timeout', '2', '--exec', 'sleep 4', '-o', 'json', check=False)
    assert done.returncode in (1, 3)  # the last poll may find its own connection closed too
    assert 'restarting node 1' in done.stderr
    assert json.loads(done.stdout)[0]['state'] == 'left'


def test_names_from_the_cluster_stay_text(cluster, tmp_path):
    rack = f"$(touch {tmp_path}/run)'; touch {tmp_path}/run; '{{id}}"
    node = cluster.single(extra={'broker.rack': rack})
    other = cluster.add(2, roles='broker', bootstrap=node.bootstrap)
    other.extra = {'advertised.listeners': f'PLAINTEXT://-x.invalid:{other.port}'}
    other.format(cluster.cluster_id, '--no-initial-controllers')
    other.start()
    kraft.wait_for('both brokers', lambda: len(kraft.live_brokers(node.port)) == 2)
    admin(node.address, 'brokers', 'rolling-restart', '1', '--exec', f'printf %s "$NODE_RACK" >{tmp_path}/rack; false', status=1)
    assert (tmp_path / 'rack').read_text() == rack
    assert 'no plain host name' in admin(node.address, 'brokers', 'rolling-restart', '--dry-run', '--exec', 'echo {host}', status=1).stderr
    assert os.listdir(tmp_path) == ['rack']


# ---- moves


def test_one_partition_moves_between_brokers(cluster):
    brokers = replicated.start(cluster)
    brokers.create_topic('t', [[11, 12], [11, 12]])
    brokers.produce('t', wire.batch([b'kept']), partition=1)

    def move(*args, status=0):
        return admin(brokers.bootstrap, 'partition', 'move', 't', '1', *args, status=status)

    def wait_replicas(replicas):
        expected = [replicated.Partition(11, [11, 12], [11, 12]), replicated.Partition(replicas[0], replicas, sorted(replicas))]
        kraft.wait_for(f'replicas {replicas}', lambda: replicated.partitions(brokers[11], 't') == expected)

    assert '--change-factor' in move('--to', '13', status=1).stderr
    for wrong in ['--to', '11,99'], ['--from', '11', '--to', '12'], ['--from', '13', '--to', '14']:
        move(*wrong, status=1)
    assert '1 partition to change' in move('--from', '11', '--to', '13', '--dry-run').stdout
    wait_replicas([11, 12])
    move('--from', '11', '--to', '13', '--wait')
    wait_replicas([13, 12])
    assert b'kept' in brokers.wait_equal('t', [12, 13], 1)
    assert 'nothing to move' in move('--from', '11', '--to', '13', '--wait').stdout
    move('--to', '12,13', '--wait')
    wait_replicas([12, 13])
    assert 'is not being moved' in move('--cancel').stdout
    move('--to', '12,13,11', '--change-factor', '--wait')
    wait_replicas([12, 13, 11])


def test_a_running_move_is_healthy_and_can_be_cancelled(cluster):
    brokers = replicated.start(cluster, 2, extra={'replica.fetch.max.bytes': 1})
    brokers.create_topic('t', [[11]])
    for _ in range(8):
        brokers.produce('t', wire.batch([bytes(10000)]))
    admin(brokers.bootstrap, 'partitions', 'move', 't', '0', '--to', '12', '--throttle', '1')
    kraft.wait_for('the move', lambda: len(replicated.partitions(brokers[11], 't')[0].replicas) == 2)
    assert problems(brokers.bootstrap) == set()
    assert admin_json(brokers.bootstrap, 'partitions', 'move', 't', '0', '--cancel')['changed']
    kraft.wait_for('the old replicas', lambda: replicated.partitions(brokers[11], 't')[0].replicas == [11])


def test_a_replica_changes_its_disk_and_a_disk_is_emptied(cluster):
    a, b, c = (os.path.join(cluster.root, name) for name in 'abc')
    node = cluster.single(extra={**replicated.SETTINGS, 'log.dirs': f'{a},{b},{c}'})
    brokers = replicated.Brokers([node])
    brokers.create_topic('t', [[1]] * 6)
    for partition in range(6):
        brokers.produce('t', wire.batch([b'%d' % partition * 1000]), partition)

    def dirs():
        return [(row['replicas'], row['status']) for row in admin_json(node.address, 'log-dirs')]

    index = next(p for p in range(6) if os.path.isdir(f'{a}/t-{p}'))
    admin(node.address, 'partitions', 'move', 't', str(index), '--broker', '1', '--directory', b + '/', '--wait')
    assert 'metadata log' in admin(node.address, 'log-dirs', 'drain', '1', a, '--dry-run').stderr
    assert c in admin(node.address, 'log-dirs', 'drain', '1', '/no/such', status=1).stderr
    assert dirs() == [(1, 'online'), (3, 'online'), (2, 'online')]
    drained = admin(node.address, 'log-dirs', 'drain', '1', b, '--to', c, '--wait')
    assert drained.stdout.count('moved') == 3 and 'warning' not in drained.stderr
    assert dirs() == [(1, 'online'), (0, 'cordoned'), (5, 'online')]
    assert len(admin_json(node.address, 'log-dirs', 'drain', '1', c, '--wait')) == 5
    assert dirs() == [(6, 'online'), (0, 'cordoned'), (0, 'cordoned')]
    assert 'no other usable' in admin(node.address, 'log-dirs', 'drain', '1', a, status=1).stderr
    assert sorted(admin(node.address, 'consume', 't', '--last', '9').stdout.split()) == [str(p) * 1000 for p in range(6)]
    admin(node.address, 'log-dirs', 'undrain', '1', b)
    assert dirs() == [(6, 'online'), (0, 'online'), (0, 'cordoned')]


@pytest.mark.parametrize(('reason', 'suffix'), [('committed', 'committed-1'), ('damaged', 'damaged')])
def test_a_move_between_disks_does_not_delete_committed_cutoff_files(cluster, reason, suffix):
    a, b = (os.path.join(cluster.root, name) for name in 'ab')
    node = cluster.single(extra={**replicated.SETTINGS, 'log.dirs': f'{a},{b}'})
    brokers = replicated.Brokers([node])
    brokers.create_topic('t-1', [[1]])
    brokers.produce('t-1', wire.batch([b'x']))
    source, target = (a, b) if os.path.isdir(f'{a}/t-1-0') else (b, a)
    cutoff = f'{source}/t-1-0/{0:020}.{suffix}.cutoff'
    with open(cutoff, 'wb') as file:
        file.write(wire.batch([b'the last copy']))
    assert cutoff in admin(node.address, 'log-dirs', 'drain', '1', source, '--wait', status=1).stderr
    assert cutoff in admin(node.address, 'partitions', 'move', 't-1', '0', '--broker', '1', '--directory', target, status=1).stderr
    admin(node.address, 'log-dirs', 'remove', '--broker', '1', '--reason', reason)
    assert 'moved' in admin(node.address, 'log-dirs', 'drain', '1', source, '--wait').stdout


def test_a_drain_without_a_cordon_fails_if_replicas_arrive_meanwhile(cluster, background):
    a, b = (os.path.join(cluster.root, name) for name in 'ab')
    node = cluster.add(1, extra={**replicated.SETTINGS, 'log.dirs': f'{a},{b}'})
    node.format(cluster.cluster_id, '--standalone', '--release-version', '4.0')
    brokers = replicated.Brokers([node.start()])
    admin(node.address, 'configs', 'alter', '--broker', '1', '--set', f'{DISK_RATE}=1')
    brokers.create_topic('t', [[1]])
    for _ in range(8):
        brokers.produce('t', wire.batch([bytes(10000)]))
    source = a if os.path.isdir(f'{a}/t-0') else b
    drain = background(kraft.tool('kraft-admin'), 'log-dirs', 'drain', '1', source, '--wait', '-b', node.address)
    kraft.wait_for('the copy', lambda: any(name.endswith('-future') for name in os.listdir(b if source == a else a)))
    brokers.create_topic('late', [[1]] * 4)
    admin(node.address, 'configs', 'alter', '--broker', '1', '--delete', DISK_RATE)
    assert drain.wait(30) == 1 and 'is not empty: late-' in drain.err.read_text()


@pytest.mark.slow
def test_undrain_ends_the_moves_and_a_waiting_drain_says_so(cluster, background):
    a, b = (os.path.join(cluster.root, name) for name in 'ab')
    node = cluster.single(extra={**replicated.SETTINGS, 'log.dirs': f'{a},{b}'})
    brokers = replicated.Brokers([node])
    admin(node.address, 'configs', 'alter', '--broker', '1', '--set', f'{DISK_RATE}=1')
    brokers.create_topic('t', [[1]])
    for _ in range(8):
        brokers.produce('t', wire.batch([bytes(10000)]))
    source = a if os.path.isdir(f'{a}/t-0') else b
    drain = background(kraft.tool('kraft-admin'), 'log-dirs', 'drain', '1', source, '--wait', '--timeout', '2', '-b', node.address)
    kraft.wait_for('progress', lambda: '0/1 partitions' in drain.err.read_text())
    admin(node.address, 'log-dirs', 'undrain', '1', source)
    assert drain.wait(30) == 1 and 'is not moving t-0' in drain.err.read_text() and os.path.isdir(f'{source}/t-0')
    assert '100%' not in drain.err.read_text()


# ---- racks


def start_racks(cluster, settings=None):
    """Rack a has the brokers 11 and 12, b has 13 and 14, and c has 15."""
    controllers, nodes = quorum.build(cluster, 1, 5, extra={**replicated.SETTINGS, 'min.insync.replicas': 2, **(settings or {})})
    for node, rack in zip(nodes, 'aabbc'):
        monitoring.enable(node, {'broker.rack': rack})
    kraft.start_all(controllers + nodes)
    brokers = replicated.Brokers(nodes, controllers)
    admin(brokers.bootstrap, 'health', '--wait', '40s', '--brokers', '5')
    return brokers


@pytest.mark.slow
def test_a_lost_rack_is_one_problem(cluster):
    brokers = start_racks(cluster, {'kraft.failover.silence.ms': 0, 'broker.session.timeout.ms': 600000})
    address = brokers[11].address

    def found(code, *args):
        report = admin_json(address, 'health', *args, status=1)
        return [(p['node'], p['count']) for p in report['problems'] if p['problem'] == code], *report['lost_racks']
    with kraft.frozen(brokers[13], brokers[14]):
        singles, rack = found('broker_unreachable', '--timeout', '2')
        assert (singles, rack['rack'], rack['nodes']) == ([(13, 1), (14, 1)], 'b', [13, 14])
    for node_id in 12, 13, 14, 15:
        brokers[node_id].stop()
    kraft.wait_for('one broker', lambda: len(kraft.live_brokers(brokers[11].port)) == 1)
    singles, rack = found('broker_down')
    assert (rack['message'], rack['problem']) == ('rack b is lost: brokers 13, 14 are down', 'broker_down')
    assert singles == [(12, 1), (13, 1), (14, 1), (15, 1)]
    text = admin(address, 'health', status=1).stdout
    assert text.count('rack b is lost') == 1 and [i for i in range(11, 16) if f'broker {i} is down' in text] == [12, 15]
    admin(address, *rack['next'].split("'kraft-admin ")[1].split("'")[0].split())
    listed = admin(address, 'brokers', 'list').stdout
    assert listed.count('rack b is lost') == 1 and 'Broker 12 is down' in listed and 'Broker 13' not in listed
    kraft.wait_for('the console', lambda: 'Rack b is lost' in monitoring.request(brokers[11].http_port, '/api/v1/overview').text, step=0.2)
    kraft.wait_for('one entry for all', lambda: [p['message'] for p in monitoring.get(brokers[11], '/api/v1/overview')['problems']
                                                 if p['problem'] == 'broker_down'] == ['4 brokers are down'], step=0.2)


@pytest.mark.slow
def test_a_rack_restarts_together_where_every_partition_can_spare_it(cluster, background, tmp_path):
    brokers = start_racks(cluster)
    brokers.create_topic('t', [[11, 13, 15], [12, 14, 15], [13, 14, 15]])
    check = [brokers.bootstrap, 'brokers', 'can-restart', '--rack']
    assert admin_json(*check, 'a')['nodes'] == [11, 12]
    assert [(r['risk'], r['partitions']) for r in admin_json(*check, 'b', status=1)['reasons']] == [('under_min_isr', ['t-2'])]
    assert [r['risk'] for r in admin_json(*check, 'a', '1', '--strict', status=1)['reasons']] == ['no_spare_voter']
    assert 'no broker is in rack d' in admin(*check, 'd', status=1).stderr
    admin(*check, 'c', '--rack', 'a', status=1)
    admin(*check, 'a', '15', '1', status=2)
    command = [brokers.bootstrap, 'brokers', 'rolling-restart', '--by-rack', '--exec', 'test {id} = 11']
    assert [(row['step'], row['node']) for row in admin_json(*command, '--dry-run')] == [(1, 1), (2, 11), (2, 12), (3, 13), (4, 14), (5, 15)]
    said = admin(*command, '12', '15', '11', '--step-timeout', '1', status=1).stderr
    assert 'node 11 has not stopped' in said and 'left: 11 12 15' in said  # the one whose command succeeded is awaited

    roll = Roll(background, brokers, tmp_path / 'asked', '--by-rack', '11', '13', '12')
    roll.wait_asked(2)
    brokers[11].stop()
    brokers[12].stop()
    brokers[11].start()
    roll.wait_said('node 12 does not answer')
    assert sorted(roll.asked()) == [11, 12]
    admin(*check, 'c', status=1)
    brokers[12].start()
    assert roll.wait_asked(3) == 13
    brokers[13].stop()
    brokers[13].start()
    assert roll.states(0) == [(i, 'restarted') for i in (11, 12, 13)]


def test_a_rack_with_a_majority_of_the_voters_restarts_one_by_one(cluster):
    brokers = monitoring.trio(cluster, settings={'broker.rack': 'a'})
    assert '3 of its 3 voters would stop' in admin(brokers.bootstrap, 'brokers', 'can-restart', '--rack', 'a', status=1).stdout
    plan = admin_json(brokers.bootstrap, 'brokers', 'rolling-restart', '--by-rack', '--exec', 'false', '--dry-run')
    assert [row['step'] for row in plan] == [1, 2, 3]
