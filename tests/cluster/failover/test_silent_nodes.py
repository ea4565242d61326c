# SPDX-License-Identifier: Apache-2.0
"""The controllers' side of silent failures: early elections, quick fencing, and a voter that was removed."""
import itertools
import re
import time
from pathlib import Path

import pytest

import kraft
import quorum
import replicated
import wire

# Whatever happens within a test is not the doing of a session or of a channel's timeout.
QUICK_ONLY = {'broker.session.timeout.ms': 600000, 'controller.quorum.fetch.timeout.ms': 600000, 'kraft.failover.silence.ms': 250}


def logs(nodes):
    return ''.join(Path(node.log_path).read_text(errors='replace') for node in nodes)


def wait_line(nodes, pattern):
    return kraft.wait_for(f'log line {pattern}', lambda: re.search(pattern, logs(nodes)))


def wait_watched(brokers, node):
    for witness in brokers.nodes:
        if witness is not node:
            wait_line([witness], rf'a broker answers probes broker={node.id}\b')


def start_combined(cluster, extra):
    nodes, _ = quorum.build(cluster, combined=True, extra=extra)
    for node in nodes:
        node.start(wait=False)
    for node in nodes:
        node.wait_answer()
    kraft.wait_for('complete list of brokers', lambda: all(len(kraft.live_brokers(n.port)) == 3 for n in nodes))
    return replicated.Brokers(nodes, nodes)


def test_brokers_follow_the_successor_of_a_frozen_controller(cluster):
    brokers = replicated.start(cluster, brokers=1, controllers=3, extra=QUICK_ONLY | {'broker.heartbeat.interval.ms': 100000})
    brokers.create_topic('before', [[11]])
    active = brokers.controllers[quorum.leader_of(brokers[11]) - 1]
    with kraft.frozen(active):
        wait_line(brokers.controllers, f'the leader is silent.* leader={active.id} ')
        wait_line(brokers.nodes, rf'found the active controller.* channel=metadata controller=(?!{active.id})')
        brokers.create_topic('after', [[11]])


def test_a_frozen_broker_is_fenced_and_returns(cluster):
    brokers = replicated.start(cluster, extra=QUICK_ONLY)
    brokers.create_topic('t', [[11, 12, 13]])
    brokers.produce('t', wire.batch())
    wait_watched(brokers, brokers[11])
    with kraft.frozen(brokers[11]):
        wait_line(brokers.controllers, r'WARN .*fenced a broker broker=11 .*reason=silent last_heartbeat_ms=\d+ leaders_moved=1 partitions_offline=0')
        assert replicated.Brokers(brokers.nodes[1:]).produce('t', wire.batch()) == 1
    wait_line(brokers.controllers, 'unfenced a broker that has returned broker=11 .*fenced_for=silent')
    brokers.wait_isr('t', [11, 12, 13])


def test_a_broker_that_was_fenced_during_a_pause_returns_at_once_and_accuses_nobody(cluster):
    brokers = replicated.start(cluster, extra=QUICK_ONLY | {'broker.heartbeat.interval.ms': 100000})
    for node in brokers.nodes:
        wait_watched(brokers, node)
    before = len(logs([brokers[11]]))
    with kraft.frozen(brokers[11]):
        wait_line(brokers.controllers, 'fenced a broker broker=11 .*reason=silent')
    wait_line(brokers.controllers, 'unfenced a broker that has returned broker=11 ')
    assert not re.search('a broker does not respond|no follower responds', logs([brokers[11]])[before:])


@pytest.mark.slow
def test_a_broker_that_has_registered_anew_is_probed_again(cluster):
    brokers = replicated.start(cluster, brokers=2, extra={'broker.session.timeout.ms': 2000})
    wait_watched(brokers, brokers[11])
    with kraft.frozen(brokers[11]):
        kraft.wait_for('unregistration', lambda: kraft.admin(brokers[12].address, 'brokers', 'unregister', '--broker', '11', check=False).returncode == 0,
                       step=0.3)
        before = len(logs([brokers[12]]))
    kraft.wait_for('probes of the new registration', lambda: 'answers probes broker=11' in logs([brokers[12]])[before:])


def test_a_frozen_active_controller_loses_its_partitions_except_those_that_only_it_has(cluster):
    brokers = start_combined(cluster, QUICK_ONLY)
    active = brokers[quorum.leader_of(brokers[1])]
    others = replicated.Brokers([n for n in brokers.nodes if n is not active])
    brokers.create_topic('shared', [[active.id] + [n.id for n in others.nodes]])
    brokers.create_topic('alone', [[active.id]])
    brokers.produce('shared', wire.batch())
    wait_watched(brokers, active)
    with kraft.frozen(active):
        wait_line(others.nodes, f'removed a silent broker from the ISRs.* broker={active.id} .*partitions=1 partitions_waiting=1')
        assert others.produce('shared', wire.batch()) == 1
        assert replicated.partitions(others.nodes[0], 'alone')[0].leader == active.id


@pytest.mark.slow
def test_nodes_that_are_frozen_together_accuse_nobody(cluster):
    brokers = start_combined(cluster, {'broker.session.timeout.ms': 4000, 'broker.heartbeat.interval.ms': 200})
    brokers.create_topic('t', [[1, 2, 3]])
    brokers.produce('t', wire.batch())
    for node in brokers.nodes:
        wait_watched(brokers, node)
    before = [len(logs([n])) for n in brokers.nodes]
    with kraft.frozen(*brokers.nodes):
        time.sleep(5)  # longer than the session and any election timeout
    assert brokers.produce('t', wire.batch()) == 1
    time.sleep(1)  # for a wrong verdict to show
    since = ''.join(logs([n])[start:] for n, start in zip(brokers.nodes, before))
    assert not re.search('fenced a broker|silent broker|quorum state changed', since), since


def test_a_removed_voter_gets_metadata_also_after_the_log_has_moved_on(cluster):
    brokers = start_combined(cluster, {'metadata.log.max.record.bytes.between.snapshots': 1 << 19, 'metadata.max.retention.bytes': 1})
    active = quorum.leader_of(brokers[1])
    removed = brokers[active % 3 + 1]
    kraft.admin(removed.address, 'quorum', 'remove', '--node', str(removed.id))
    brokers.create_topic('t', [[removed.id]])
    assert brokers.produce('t', wire.batch()) == 0
    removed.stop()
    bulk = {'leader.replication.throttled.replicas': ','.join(f'{i}:1' for i in range(4000))}
    first_segment = Path(brokers[active].data, '__cluster_metadata-0', f'{0:020}.log')
    for number in itertools.takewhile(lambda _: first_segment.exists(), range(400)):
        brokers.create_topic(f'bulk-{number}', [[active]], bulk)
    kraft.wait_for('deletion of the first segment', lambda: not first_segment.exists())
    removed.start()
    wait_line([removed], 'snapshot loaded')
    brokers.create_topic('later', [[removed.id]])
    assert brokers.produce('t', wire.batch()) == 1
