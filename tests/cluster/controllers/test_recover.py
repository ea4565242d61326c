# SPDX-License-Identifier: Apache-2.0
"""kraft-format recover and rejoin: a quorum is rebuilt from the copies that are left, while the brokers serve."""
import shutil
import signal
import struct
import subprocess
from pathlib import Path

import pytest

import certificates
import disaster
import group_wire
import guarded
import kraft
import quorum
import replicated
import sasl
import steady_load
import wire
from disaster import ask, refusal, succeed

SECURED = {**guarded.AUTHORIZER, 'super.users': 'User:ANONYMOUS', 'offsets.topic.num.partitions': 2}


def fill(brokers, name):
    """Adds a topic with a config, an ACL and a committed offset."""
    ids = [n.id for n in brokers.nodes]
    brokers.create_topic(name, [ids], {'retention.ms': 123456789})
    for _ in range(3):
        brokers.produce(name, wire.batch())
    node = brokers.nodes[0]
    kraft.admin(node.address, 'acls', 'add', '--principal', 'User:alice', '--operation', 'read', '--topic', name)
    kraft.admin(node.address, 'groups', 'reset-offsets', '--group', name, '--topic', name, '--to-offset', '2')


def contents(brokers, names):
    node = brokers.nodes[0]
    return {'topics': disaster.topic_names(node), 'acls': ask(node, 'acls', 'list'),
            'configs': [ask(node, 'configs', 'describe', '--topic', name) for name in names],
            'offsets': [group_wire.Member(group_wire.coordinator(brokers.nodes, name).port, name).committed(name) for name in names]}


def voters(node):
    return sorted(r['node'] for r in quorum.describe(node)['replicas'] if r['role'] != 'observer')


def create_at_controllers(controllers, topic, partitions=1):
    """Creates a topic at whichever of these becomes active, without the help of a broker."""
    def created(node):
        entry = wire.string(topic) + struct.pack('>ih', partitions, 1) + wire.array([]) + wire.array([])
        with wire.Client(node.controller_port) as client:
            r = client.call(wire.CREATE_TOPICS, 4, wire.array([entry]) + struct.pack('>ib', 30000, 0))
        return r.take(f'{10 + len(topic)}xh') == wire.NONE
    kraft.wait_for('active controller', lambda: any(created(node) for node in controllers), step=0.05)


@pytest.mark.parametrize('static', [False, pytest.param(True, marks=pytest.mark.slow)])
def test_two_and_then_all_three_controllers_are_destroyed_under_load(cluster, static):
    brokers = disaster.start(cluster, static=static, extra=SECURED)
    first, second, third = brokers.controllers
    brokers.create_topic('events', [[11, 12, 13], [12, 13, 11], [13, 11, 12]])
    fill(brokers, 'before')
    pids = [n.process.pid for n in brokers.nodes]
    with steady_load.Load(brokers, {'enable.idempotence': True}) as load:
        load.wait_for_more()
        expected = contents(brokers, ['before'])
        assert expected['offsets'] == [(wire.NONE, 2)]
        disaster.destroy(second, third)
        assert 'is running' in refusal('recover', first, '--without', '2,3')
        first.kill()
        load.wait_for_more()

        untouched = disaster.files_of(first)
        plan = disaster.wait_ready('recover', first, '--without', '2,3')
        assert plan.count('not reached') == 2 and all(n.address in plan for n in brokers.nodes), plan
        assert 'add --without 2,3' in refusal('recover', first, '--without', '2')
        assert disaster.files_of(first) == untouched and not list(Path(brokers[11].data).glob('.kraft-quorum-fence'))
        succeed('recover', first, '--without', '2,3')
        assert set(untouched.values()) <= set(disaster.files_of(first).values()), 'the old log is kept'
        first.start()
        for node in (second, third):
            disaster.rejoin(node, brokers[11])
        fill(brokers, 'between')
        assert contents(brokers, ['before'])['offsets'] == expected['offsets'] and voters(brokers[11]) == [1, 2, 3]
        load.wait_for_more()

        expected = contents(brokers, ['before', 'between'])
        assert len(expected['acls']) == 2
        disaster.destroy(first, second, third)
        load.wait_for_more()
        assert 'no copy of the metadata was found' in refusal('recover', third)
        options = ('--bootstrap-server', brokers[12].address, '--without', '1,2')
        disaster.wait_ready('recover', third, *options)
        succeed('recover', third, *options)
        third.start()
        for node in (first, second):
            disaster.rejoin(node, brokers[11])
        brokers.create_topic('after', [[11, 12, 13]])
        assert contents(brokers, ['before', 'between']) == {**expected, 'topics': expected['topics'] | {'after'}}
        assert [n.process.pid for n in brokers.running()] == pids

        # The quorum tolerates a failure again, and moves leaders.
        third.kill()
        brokers[13].kill()
        load.wait_for_more()
    load.assert_nothing_lost()
    assert not any(disaster.strays(n) for n in brokers.nodes)


@pytest.mark.slow
def test_brokers_refuse_old_voters_that_return(cluster):
    brokers = disaster.start(cluster, brokers=2)
    founder, *old = brokers.controllers
    brokers.create_topic('kept', [[11, 12]])
    for node in old:
        node.kill()
    disaster.destroy(founder)
    options = ('--bootstrap-server', brokers[11].address, '--without', '2,3')
    disaster.wait_ready('recover', founder, *options)
    succeed('recover', founder, *options)

    # The old voters are a majority of their own, and the new quorum does not run yet.
    brokers[12].kill()
    for node in old:
        node.start()
    create_at_controllers(old, 'split')
    brokers[12].start(wait=False)
    for node in brokers.nodes:
        disaster.wait_logged(node, 'refused a controller from before the recovery')
    assert 'split' not in disaster.topic_names(brokers[11])

    founder.start()
    disaster.wait_brokers(brokers)
    kraft.wait_for('old voter that has stopped', lambda: any(not n.running() for n in old))
    assert 'kraft-format rejoin' in next(n for n in old if not n.running()).log_tail()
    for node in old:
        node.kill()
        disaster.rejoin(node, brokers[11])
    brokers.create_topic('new', [[11, 12]])
    assert all(disaster.topic_names(n) == {'kept', 'new'} for n in brokers.nodes)
    assert voters(brokers[11]) == [1, 2, 3] and 'split' not in quorum.dump(old[0])

    old[0].stop()
    member = disaster.files_of(old[0])
    assert 'already belongs' in succeed('rejoin', old[0])
    assert 'is active' in refusal('recover', old[0])
    assert disaster.files_of(old[0]) == member


@pytest.mark.slow
def test_recover_waits_until_the_brokers_notice_the_loss_and_rejoin_until_the_new_quorum_runs(cluster):
    brokers = disaster.start(cluster, 2, 1)
    leader = quorum.wait_leader(brokers[11])
    first, second = sorted(brokers.controllers, key=lambda node: node.id == leader)
    second.process.send_signal(signal.SIGSTOP)  # like a dead machine, it closes no connection
    disaster.destroy(first)
    succeed('recover', first, '--bootstrap-server', brokers[11].address, '--without', second.id)
    disaster.destroy(second)
    assert 'no running node knows' in refusal('rejoin', second, '--timeout', '1')
    line = [kraft.tool('kraft-format'), 'rejoin', '--config', second.config]
    with subprocess.Popen(line, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as rejoin:
        assert any('waiting for' in said for said in rejoin.stderr)
        first.start(wait=False)
        assert 'joins the quorum' in rejoin.stdout.read()
    assert rejoin.returncode == 0


def make_dynamic(node):
    node.extra = {**node.extra, 'controller.quorum.voters': None, 'controller.quorum.bootstrap.servers': node.bootstrap}
    node.write_config()


@pytest.mark.slow
@pytest.mark.parametrize('static,converted', [(False, False), (True, False), (True, True)])
def test_one_of_three_combined_nodes_is_left(cluster, static, converted):
    brokers = disaster.start(cluster, combined=True, static=static, extra={'broker.session.timeout.ms': 1500})
    survivor, *lost = brokers.nodes
    brokers.create_topic('t', [[2, 3, 1]])
    brokers.produce('t', wire.batch([b'one', b'two']))
    stored = brokers.wait_equal('t', [1, 2, 3])
    survivor.kill()
    disaster.destroy(*lost)
    if converted:
        make_dynamic(survivor)
    succeed('recover', survivor, '--without', '2,3')
    survivor.start(wait=not static or converted)
    for node in lost:
        if converted:
            assert 'the recovered quorum is dynamic' in refusal('rejoin', node)
            make_dynamic(node)
        disaster.rejoin(node, survivor)
    disaster.wait_brokers(brokers).wait_isr('t', [1, 2, 3])
    assert brokers.wait_equal('t', [1, 2, 3]) == stored
    assert brokers.produce('t', wire.batch()) == 2 and voters(survivor) == [1, 2, 3]


@pytest.mark.extended
def test_the_survivors_log_leads_if_a_combined_node_is_gone_for_good(cluster):
    brokers = disaster.start(cluster, combined=True, extra={'broker.session.timeout.ms': 4000})
    survivor, gone, empty = brokers.nodes
    brokers.create_topic('t', [[3, 2, 1]])
    brokers.produce('t', wire.batch([b'one', b'two']))
    stored = brokers.wait_equal('t', [1, 2, 3])
    survivor.kill()
    survivor.reboot()
    disaster.destroy(gone, empty)
    succeed('recover', survivor, '--without', '2,3')
    disaster.rejoin(empty, survivor.start())
    kraft.wait_for('fencing of broker 2', lambda: sorted(kraft.live_brokers(survivor.port)) == [1, 3])
    assert replicated.partitions(survivor, 't')[0].leader == -1
    kraft.admin(survivor.address, 'topics', 'elect', '--topic', 't', '--unclean')
    brokers.wait_isr('t', [1, 3])
    assert brokers.wait_equal('t', [1, 3]) == stored


@pytest.mark.slow
def test_copies_come_over_sasl_ssl_from_brokers_that_cannot_start(cluster, tmp_path):
    mechanism, authority = 'SCRAM-SHA-512', certificates.Authority(tmp_path)
    keys = {**sasl.listener_settings('CONTROLLER', [mechanism]), **sasl.listener_settings('INTERNAL', [mechanism]),
            'sasl.mechanism.controller.protocol': mechanism, 'sasl.mechanism.inter.broker.protocol': mechanism,
            'inter.broker.listener.name': 'INTERNAL', **authority.issue('node').properties(),
            **guarded.AUTHORIZER, 'super.users': 'User:ANONYMOUS;User:node'}
    (controller,), nodes = quorum.build(cluster, 1, 2, extra=replicated.SETTINGS, options=[sasl.ADD_SCRAM])
    for node in cluster.nodes:
        sasl.add_listeners(node, keys, controller='SASL_SSL', INTERNAL='SASL_SSL').start(wait=False)
    brokers = disaster.wait_brokers(replicated.Brokers(nodes))
    brokers.create_topic('t', [[11, 12]])
    brokers.produce('t', wire.batch())
    disaster.destroy(controller)
    for node in nodes:
        node.kill()
    for node in nodes:
        node.start(wait=False)

    address = f'{kraft.HOST}:{nodes[0].ports["INTERNAL"]}'
    assert f'{kraft.HOST}:{nodes[1].ports["INTERNAL"]}' in disaster.wait_ready('recover', controller, '-b', address)
    alice = sasl.client_file(tmp_path / 'alice', mechanism, extra={'security.protocol': 'SASL_SSL', **authority.properties()})
    assert 'CLUSTER_AUTHORIZATION_FAILED' in refusal('recover', controller, '-b', address, '--command-config', alice)
    with pytest.raises(OSError, match='closed|reset'):
        kraft.api_versions(nodes[0].port)
    succeed('recover', controller, '-b', address)
    controller.start(wait=False)
    assert disaster.wait_brokers(brokers).produce('t', wire.batch()) == 1


@pytest.mark.slow
def test_a_broker_that_was_left_out_and_knows_more_keeps_its_logs(cluster, tmp_path):
    brokers = disaster.start(cluster, controllers=1, brokers=2)
    (controller,), behind, ahead = brokers.controllers, brokers[11], brokers[12]
    behind.stop()
    brokers.create_topic('late', [[12]])
    brokers.produce('late', wire.batch())
    ahead.stop()
    disaster.destroy(controller)
    assert 'add --without 12' in refusal('recover', controller, '--from', behind.data)
    succeed('recover', controller, '--from', behind.data, '--without', 12)
    controller.start()
    behind.start()
    assert 'recovered without this broker' in disaster.wait_exit(ahead.start(wait=False))
    assert not disaster.strays(ahead)

    controller.stop()
    succeed('export', ahead, '--file', tmp_path / 'copy')
    assert 'it has the topic late' in refusal('recover', controller, '--from', tmp_path / 'copy')
    succeed('recover', controller, '--from', tmp_path / 'copy', '--source', 12)
    controller.start()
    ahead.start()
    assert disaster.wait_brokers(brokers).produce('late', wire.batch()) == 1


def test_a_running_broker_is_asked_although_its_directory_was_given(cluster):
    brokers = disaster.start(cluster, controllers=1, brokers=1, static=True)
    (controller,), broker = brokers.controllers, brokers[11]
    disaster.destroy(controller)
    disaster.wait_ready('recover', controller, '-b', broker.address)
    silent = f'{kraft.HOST}:{kraft.free_ports(1)[0]}'
    assert f'{silent} was not compared' in refusal('recover', controller, '-b', f'{broker.address},{silent}')
    assert broker.address in succeed('recover', controller, '--from', broker.data)
    assert Path(broker.data, '.kraft-quorum-fence').exists()


def test_a_recovery_is_abandoned_only_before_a_broker_has_followed_it(cluster, tmp_path):
    brokers = disaster.start(cluster, controllers=1, brokers=1, static=True)
    (controller,), broker = brokers.controllers, brokers[11]
    controller.stop()
    shutil.copytree(controller.data, tmp_path / 'old')
    disaster.wait_ready('recover', controller, '-b', broker.address)
    succeed('recover', controller, '-b', broker.address)
    assert 'node 11 is running: stop it first' in refusal('abandon', broker)
    broker.kill()
    assert 'has abandoned the recovery' in succeed('abandon', broker)
    assert 'nothing was changed' in succeed('abandon', broker)
    shutil.rmtree(controller.data)
    shutil.copytree(tmp_path / 'old', controller.data)
    kraft.start_all([controller, broker])
    disaster.wait_brokers(brokers).create_topic('old-again', [[11]])

    controller.stop()
    disaster.wait_ready('recover', controller, '-b', broker.address)
    succeed('recover', controller, '-b', broker.address)
    controller.start()
    brokers.create_topic('recovered', [[11]])
    broker.stop()
    assert 'already has metadata of the quorum' in refusal('abandon', broker)


def test_a_new_disk_does_not_stand_in_for_a_fence_that_cannot_be_read(cluster, tmp_path):
    brokers = disaster.start(cluster, controllers=1, brokers=1, static=True)
    (controller,), broker = brokers.controllers, brokers[11]
    controller.stop()
    disaster.wait_ready('recover', controller, '-b', broker.address)
    succeed('recover', controller, '-b', broker.address)
    broker.kill()
    broker.extra['log.dirs'] = f'{broker.data},{tmp_path / "new"}'
    broker.format(cluster.cluster_id, '--ignore-formatted')
    fence = Path(broker.data, '.kraft-quorum-fence')
    fence.rename(tmp_path / 'fence')
    fence.symlink_to(fence)
    abandoned = disaster.run('abandon', broker)
    assert abandoned.returncode != 0 and str(fence) in abandoned.stderr
    started = subprocess.run([kraft.tool('kraft-server'), broker.config], capture_output=True, text=True, timeout=60, check=False)
    assert started.returncode != 0 and str(fence) in started.stdout + started.stderr

    shutil.move(tmp_path / 'fence', fence)
    obstacle = tmp_path / 'new' / f'{fence.name}.tmp'  # the first writes of the fence fail there
    obstacle.mkdir()
    kraft.start_all([controller, broker])
    broker.stop()
    assert not (tmp_path / 'new' / '.kraft-applied-metadata').exists()
    broker.start()
    obstacle.rmdir()
    brokers.create_topic('later', [[11]])
    kraft.wait_for('the fence on the new disk', (tmp_path / 'new' / fence.name).exists)
    broker.stop()
    fence.unlink()
    fence.symlink_to(fence)
    broker.start()


def test_a_static_quorum_stays_static_if_its_broker_has_bootstrap_servers(cluster):
    (controller,), (broker,) = quorum.build(cluster, 1, 1, static=True)
    make_dynamic(broker)
    controller.start()
    broker.start()
    disaster.destroy(controller)
    assert 'The new quorum is static' in disaster.wait_ready('recover', controller, '-b', broker.address)


def test_a_new_cluster_ignores_the_hidden_files_of_its_predecessor(cluster):
    node = cluster.single()
    node.stop()
    succeed('recover', node)
    quorum.create_topic(node.start(), 'old')
    node.stop()
    for path in Path(node.data).glob('[!.]*'):  # as `rm -r data/*` does
        shutil.rmtree(path) if path.is_dir() else path.unlink()
    assert {'.kraft-applied-metadata', '.kraft-quorum-fence'} <= {path.name for path in Path(node.data).iterdir()}
    node.format(cluster.cluster_id, '--standalone')
    assert disaster.topic_names(node.start()) == set()


def put_controller_back_in_time(cluster, tmp_path):
    """Leaves the controller stopped on an older copy of its disk, where it will lead the same epoch again."""
    brokers = disaster.start(cluster, controllers=1, brokers=1, static=True)
    controller, = brokers.controllers
    controller.stop()
    shutil.copytree(controller.data, tmp_path / 'copy')
    controller.start()
    brokers.create_topic('young', [[11]])
    brokers.produce('young', wire.batch())
    disaster.destroy(controller)
    shutil.move(tmp_path / 'copy', controller.data)
    return brokers, controller


def test_a_serving_broker_refuses_a_controller_that_lacks_its_metadata(cluster, tmp_path):
    brokers, controller = put_controller_back_in_time(cluster, tmp_path)
    broker = brokers[11]
    with kraft.frozen(broker):
        create_at_controllers([controller.start()], 'other', 200)
    disaster.wait_logged(broker, 'so it refuses the controller')
    assert disaster.topic_names(broker) == {'young'}
    assert brokers.produce('young', wire.batch()) == 1

    controller.stop()
    assert '--source 11' in refusal('recover', controller)
    assert 'young: dropped; node 11 has' in succeed('recover', controller, '--source', 1, '--dry-run')
    assert 'other: dropped; node 1 has' in succeed('recover', controller, '--source', 11)
    controller.start()
    brokers.create_topic('new', [[11]])
    assert disaster.topic_names(broker) == {'young', 'new'}
    assert brokers.produce('young', wire.batch()) == 2


def test_a_starting_broker_sets_nothing_aside_unasked(cluster, tmp_path):
    brokers, controller = put_controller_back_in_time(cluster, tmp_path)
    broker = brokers[11]
    broker.kill()
    create_at_controllers([controller.start()], 'other', 200)
    assert 'kraft-format recover' in disaster.wait_exit(broker.start(wait=False))
    disaster.lose_metadata(broker)
    for _ in range(2):
        reason = disaster.wait_exit(broker.start(wait=False))
        assert 'does not know the topic of young-0, and this broker cannot tell whether it was deleted' in reason
    assert not disaster.strays(broker)
    broker.extra_arguments = ['--override', 'kraft.metadata.accept.older=true']
    broker.start().stop()
    assert disaster.strays(broker) == ['young-0']
    broker.extra_arguments = []
    broker.start()
