# SPDX-License-Identifier: Apache-2.0
"""A replaced machine, and a clone of a running one, stop and never displace the holder of their id."""
import shutil
import signal
from pathlib import Path

import disaster
import kraft
import pytest
import quorum
import replicated
import wire


def twin_of(cluster, node):
    """Another machine with the same node.id."""
    twin = cluster.add(99, roles=node.roles, bootstrap=node.bootstrap, extra=node.extra)
    twin.id = node.id
    twin.write_config()
    return twin


def last_words(node):
    assert node.process.wait(60) == 1
    return node.log_tail(5)


def reclaim(node):
    """Does what the node has advised."""
    assert "run 'kraft-format reclaim --config FILE' here" in node.log_tail(5)
    assert f'node {node.id} takes its id back' in disaster.succeed('reclaim', node)
    return node


def test_a_replaced_broker_stops_and_stays_stopped(cluster):
    brokers = replicated.start(cluster, brokers=2, extra={'broker.session.timeout.ms': 2000})
    old, new = brokers[12], twin_of(cluster, brokers[12])
    old.signal(signal.SIGSTOP)
    new.format(cluster.cluster_id, '--no-initial-controllers')
    brokers.nodes[1] = new.start()
    brokers.create_topic('t', [[12]])
    brokers.produce('t', wire.batch())
    new.stop()
    old.signal(signal.SIGCONT)
    assert f'Another process is broker 12, at {new.address}, and has replaced this one' in last_words(old)
    assert "Keep this machine's log directories" in last_words(old)
    assert '.kraft-replaced says. Keep' in last_words(old.start(wait=False))
    new.start()
    assert brokers.produce('t', wire.batch()) == 1

    new.stop()
    Path(old.data, '.kraft-replaced').unlink()
    assert 'broker 12 has since run on other log directories' in last_words(old.start(wait=False))
    reclaim(old).start()
    assert 'node 12 is running: stop it first' in disaster.refusal('reclaim', old)
    old.stop()
    assert 'broker 12 has since run on other log directories' in last_words(new.start(wait=False))


def test_a_disk_that_was_not_mounted_for_one_start_comes_back_with_its_records(cluster):
    brokers = replicated.start(cluster, brokers=1)
    node = brokers[11]
    brokers.create_topic('t', [[11]])
    brokers.produce('t', wire.batch())
    node.stop()
    disk = Path(node.data).rename(f'{node.data}.unmounted')
    node.format(cluster.cluster_id, '--no-initial-controllers')
    node.start().stop()
    shutil.rmtree(node.data)
    disk.rename(node.data)
    assert 'This machine or disk was replaced' in last_words(node.start(wait=False))
    reclaim(node).start()
    assert not list(Path(node.data).glob('.kraft-re[cp]l*'))
    assert brokers.produce('t', wire.batch()) == 1


def test_a_replaced_machine_is_refused_where_registrations_hold_no_directories(cluster):
    (controller,), (old,) = quorum.build(cluster, 1, 1, static=True, options=[['--release-version', '3.6']])
    kraft.start_all([controller, old])
    old.stop()
    old.start().stop()
    new = twin_of(cluster, old)
    new.format(cluster.cluster_id)
    new.start().stop()
    assert 'This machine or disk was replaced' in last_words(old.start(wait=False))
    new.start()


def test_a_backup_at_another_address_runs_once_it_has_reclaimed_the_id(cluster):
    brokers = replicated.start(cluster, brokers=1)
    lost, restored = brokers[11], twin_of(cluster, brokers[11])
    lost.stop()
    shutil.copytree(lost.data, restored.data)
    lost.start().stop()
    assert 'of which they are a backup' in last_words(restored.start(wait=False))
    reclaim(restored).start()


def test_a_clone_of_a_single_node_stops(cluster):
    holder = cluster.single()
    clone = twin_of(cluster, holder)
    with kraft.frozen(holder):
        shutil.copytree(holder.data, clone.data)
    assert f'Another process is controller 1, at {kraft.HOST}:{holder.controller_port}' in last_words(clone.start(wait=False))
    quorum.create_topic(holder, 'later')


def test_a_clone_of_a_running_broker_stops(cluster):
    brokers = replicated.start(cluster, brokers=1, extra={'broker.session.timeout.ms': 600000})
    holder, clone = brokers[11], twin_of(cluster, brokers[11])
    brokers.create_topic('t', [[11]])
    brokers.produce('t', wire.batch())
    with kraft.frozen(holder):
        shutil.copytree(holder.data, clone.data)
    clone.extra = {**clone.extra, 'advertised.listeners': f'PLAINTEXT://{holder.address}'}
    clone.write_config()
    assert "one of the two runs on a copy of the other's disk" in last_words(clone.start(wait=False))
    assert brokers.produce('t', wire.batch()) == 1
    assert Path(holder.log_path).read_text().count('lifecycle: registered') == 1


@pytest.mark.slow
@pytest.mark.parametrize('of_the_leader', [False, True], ids=['standby', 'active'])
@pytest.mark.parametrize('same_address', [False, True], ids=['own address', 'same address'])
def test_a_clone_of_a_running_controller_stops_and_stays_stopped(cluster, of_the_leader, same_address):
    brokers = disaster.start(cluster, controllers=3, brokers=1)
    active = quorum.wait_leader(brokers[11])
    holder = next(node for node in brokers.controllers if (node.id == active) == of_the_leader)
    clone = twin_of(cluster, holder)
    address = f'{kraft.HOST}:{holder.controller_port}'
    if same_address:
        clone.extra = {**clone.extra, 'advertised.listeners': f'CONTROLLER://{address}'}
        clone.write_config()
    with kraft.frozen(holder):
        shutil.copytree(holder.data, clone.data)
    assert f'Another process is controller {holder.id}, at {address}' in last_words(clone.start(wait=False))
    assert holder.running()
    holder.stop()
    assert f'another machine has taken over as controller {holder.id}' in last_words(clone.start(wait=False))
    brokers.create_topic('t', [[11]])


@pytest.mark.slow
def test_a_controller_that_was_left_behind_by_a_copy_of_its_disk_stops(cluster):
    brokers = disaster.start(cluster, controllers=3, brokers=1)
    old = brokers.controllers[0]
    new = twin_of(cluster, old)
    old.stop()
    shutil.copytree(old.data, new.data)
    disaster.wait_logged(new.start(wait=False), "updated this voter's endpoint")
    assert f'Another process is controller {old.id}, at {kraft.HOST}:{new.controller_port}' in last_words(old.start(wait=False))
    assert new.running()
    new.stop()
    disaster.wait_logged(reclaim(old).start(wait=False), "updated this voter's endpoint")
