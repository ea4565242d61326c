# SPDX-License-Identifier: Apache-2.0
"""No single node's clock or log start decides what a replicated partition keeps."""
import os
import pathlib
import re
import time

import pytest

import kraft
import monitoring
import nemeses
import quorum
import replicated
import wire

DAY_MS = 86400000
SETTINGS = {'log.retention.check.interval.ms': 50}
CONTROL = 'control'  # a topic that keeps nothing, which shows that a node has applied retention


def batch(age_ms=0):
    return wire.batch(time=int(time.time() * 1000) - age_ms)


def log_start(node, topic):
    with wire.Client(node.port) as client:
        return client.list_offset(topic, -2)[2]


def put_clock_ahead(node):
    """From the node's next start on."""
    library = nemeses.faketime() or pytest.skip('libfaketime is not installed')
    node.env = {'LD_PRELOAD': library, 'FAKETIME': '+8d', 'FAKETIME_DONT_FAKE_MONOTONIC': '1',
                'ASAN_OPTIONS': os.environ.get('ASAN_OPTIONS', '') + ':verify_asan_link_order=0'}


def wait_for_retention(brokers, node):
    """Until a whole round has passed on a node whose clock is ahead."""
    for _ in range(2):
        end = brokers.produce(f'{CONTROL}{node.id}', batch()) + 1
        kraft.wait_for('retention', lambda end=end: log_start(node, f'{CONTROL}{node.id}') == end)


def test_a_follower_with_a_higher_log_start_copies_again_unless_the_records_have_expired(cluster):
    brokers = replicated.start(cluster, 2)
    topics = {'unlimited': (-1, 0), 'unexpired': (DAY_MS, 0), 'expired': (DAY_MS, 2 * DAY_MS)}
    for topic, (retention_ms, age_ms) in topics.items():
        brokers.create_topic(topic, [[11, 12]], {'retention.ms': retention_ms})
        for age in (age_ms, age_ms, 0):
            brokers.produce(topic, batch(age))
    brokers[12].stop()
    pathlib.Path(brokers[12].data, 'log-start-offset-checkpoint').write_text('0\n3\n' + ''.join(f'{topic} 0 2\n' for topic in topics))
    brokers[12].start()
    for topic in topics:
        brokers.wait_isr(topic, [11, 12])
    brokers[11].stop()
    assert {topic: log_start(brokers.wait_leader(topic), topic) for topic in topics} == {'unlimited': 0, 'unexpired': 0, 'expired': 2}
    assert sorted(path.parent.name for path in pathlib.Path(brokers[12].data).glob('*/*.cutoff')) == ['unexpired-0', 'unlimited-0']


@pytest.mark.parametrize('combined', [False, pytest.param(True, marks=pytest.mark.slow)], ids=['controller-witness', 'follower-witness'])
def test_a_clock_that_is_days_ahead_expires_nothing_as_leader_or_follower(cluster, combined):
    controllers, nodes = quorum.build(cluster, 3 if combined else 1, 3 if combined else 2, combined, {**replicated.SETTINGS, **SETTINGS})
    wrong, right = monitoring.enable(nodes[0]), nodes[1]
    put_clock_ahead(wrong)
    for node in cluster.nodes:
        node.start(wait=False)
    for node in nodes:
        node.wait_answer()
    kraft.wait_for('all brokers', lambda: len(kraft.live_brokers(wrong.port)) == len(nodes))
    brokers = replicated.Brokers(nodes, controllers)
    week = {'retention.ms': 7 * DAY_MS}
    brokers.create_topic(f'{CONTROL}{wrong.id}', [[wrong.id]], {'retention.ms': 1})
    for topic, replicas in {'led': [wrong.id, right.id], 'followed': [right.id, wrong.id], 'old': [wrong.id, right.id]}.items():
        brokers.create_topic(topic, [replicas], week)
        brokers.produce(topic, batch(8 * DAY_MS if topic == 'old' else 0))
    kraft.wait_for('retention on both replicas', lambda: not any(replicated.log_bytes(node.data, 'old') for node in (wrong, right)))
    brokers.create_topic('unreplicated', [[wrong.id]], week)
    brokers.produce('unreplicated', batch())
    wait_for_retention(brokers, wrong)
    assert log_start(wrong, 'unreplicated') == 0
    assert all(replicated.log_bytes(node.data, topic) for node in (wrong, right) for topic in ('led', 'followed'))
    assert monitoring.Metrics(wrong).values('kraft_clock_ahead_seconds')[0] > 7 * 86400

    right.stop()  # retention goes on without a live follower
    brokers.wait_isr('old', [wrong.id])
    brokers.produce('old', batch(8 * DAY_MS))
    kraft.wait_for('retention', lambda: log_start(wrong, 'old') == 2)
    assert log_start(wrong, 'led') == 0


def wait_logged(node, pattern):
    return monitoring.until(pattern, lambda: re.search(pattern, node.log_tail(500)))


def test_each_deletion_is_logged_with_its_rule_and_honest_timestamps_raise_no_warning(cluster):
    brokers = replicated.start(cluster, 2, extra=SETTINGS)
    brokers.create_topic('old', [[11, 12]])
    brokers.create_topic('large', [[11]], {'internal.segment.bytes': 1024})
    brokers.produce('old', batch(10000))
    for _ in range(3):
        brokers.produce('large', wire.batch([bytes(900)]))
    kraft.admin(brokers.bootstrap, 'configs', 'alter', '--topic', 'old', '--set', 'retention.ms=1', '--yes')
    kraft.admin(brokers.bootstrap, 'configs', 'alter', '--topic', 'large', '--set', 'retention.bytes=1', '--yes')
    wait_logged(brokers[11], r'deleted segments.* log=old-0 rule=retention.ms from=0 to=1 segments=1 bytes=\d+ limit=1 newest_timestamp=\d{13}')
    wait_logged(brokers[11], r'deleted segments.* log=large-0 rule=retention.bytes from=0 to=2 segments=2 bytes=\d+ limit=1')
    wait_logged(brokers[12], 'deleted segments.* log=old-0 rule=log_start_offset from=0 to=1 ')
    assert 'on arrival' not in brokers[11].log_tail(500) + kraft.admin(brokers.bootstrap, 'health', check=False).stdout


def test_a_replica_that_has_copied_old_records_blames_no_producer(cluster):
    brokers = replicated.start(cluster, 2, extra=SETTINGS)
    brokers.create_topic('t', [[11, 12]])
    brokers.produce('t', batch(30 * DAY_MS))
    brokers[11].stop()
    kraft.admin(brokers[12].address, 'configs', 'alter', '--topic', 't', '--set', f'retention.ms={DAY_MS}', '--yes')
    wait_logged(brokers[12], 'deleted segments.* log=t-0 rule=retention.ms')
    assert 'on arrival' not in brokers[12].log_tail(500)
