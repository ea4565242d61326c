# SPDX-License-Identifier: Apache-2.0
"""The controllers' side of silent failures: early elections, quick fencing, and a voter that was removed."""
import re
import signal
from contextlib import contextmanager
from pathlib import Path

import kraft
import quorum
import replicated
import wire

# Whatever happens within a test is not the doing of a session or of a channel's timeout.
QUICK_ONLY = {'broker.session.timeout.ms': 600000, 'controller.quorum.fetch.timeout.ms': 600000, 'kraft.failover.silence.ms': 250}


@contextmanager
def frozen(*nodes):
    for node in nodes:
        node.signal(signal.SIGSTOP)
    try:
        yield
    finally:
        for node in nodes:
            node.signal(signal.SIGCONT)


def logs(nodes):
    return ''.join(Path(node.log_path).read_text(errors='replace') for node in nodes)


def wait_line(nodes, pattern):
    return kraft.wait_for(f'log line {pattern}', lambda: re.search(pattern, logs(nodes)))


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
    with frozen(active):
        wait_line(brokers.controllers, f'the leader is silent.* leader={active.id} ')
        wait_line(brokers.nodes, rf'found the active controller.* channel=metadata controller=(?!{active.id})')
        brokers.create_topic('after', [[11]])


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
    topics = (f'bulk-{i}' for i in range(400))
    while first_segment.exists():
        brokers.create_topic(next(topics), [[active]], bulk)
    removed.start()
    wait_line([removed], 'snapshot loaded')
    brokers.create_topic('later', [[removed.id]])
    assert brokers.produce('t', wire.batch()) == 1
