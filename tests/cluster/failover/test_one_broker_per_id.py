# SPDX-License-Identifier: Apache-2.0
"""A replaced broker that wakes up, and a clone of a running one, stop and never displace the holder of their id."""
import shutil
import signal
from pathlib import Path

import disaster
import kraft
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
    old.start()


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


def test_the_other_voters_name_a_cloned_controller(cluster):
    witness, holder = disaster.start(cluster, controllers=2, brokers=1).controllers
    clone = twin_of(cluster, holder)
    with kraft.frozen(holder):
        shutil.copytree(holder.data, clone.data)
    clone.start(wait=False)
    disaster.wait_logged(witness, 'two processes connect as one controller')
