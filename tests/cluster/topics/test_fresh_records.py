# SPDX-License-Identifier: Apache-2.0
"""Neither old timestamps nor a jump of a lone node's clock delete fresh records or offsets beyond an undo."""
import os
import pathlib
import re
import time

import kraft
import monitoring
import nemeses
import pytest
import replicated
import wire

DAY_S = 86400
OFTEN = {'log.retention.check.interval.ms': 50, 'offsets.retention.check.interval.ms': 100, 'offsets.topic.num.partitions': 2}
WEEK = {'retention.ms': 7 * DAY_S * 1000}


def batch(days_old=0):
    return wire.batch(time=int((time.time() - days_old * DAY_S) * 1000))


def log_start(node, topic):
    with wire.Client(node.port) as client:
        return client.list_offset(topic, -2)[2]


def wait_for_retention(brokers, node):
    """Until a whole round has passed."""
    for _ in range(2):
        end = brokers.produce('control', batch(30)) + 1
        kraft.wait_for('retention', lambda end=end: log_start(node, 'control') == end)


def offsets(node, group):
    return kraft.admin(node.address, 'groups', 'describe', group, '-o', 'json', check=False).stdout


def entry(node, text):
    return monitoring.until(text, lambda: re.search(rf'(?m)^(\d+) .*{text}', kraft.admin(node.address, 'history', '--wide').stdout))[1]


def lone_node(cluster, extra=None):
    node = monitoring.single(cluster, {**OFTEN, **(extra or {})})
    brokers = replicated.Brokers([node])
    brokers.create_topic('control', [[1]], {'retention.ms': 1})
    brokers.create_topic('t', [[1]])
    brokers.produce('t', wire.batch([b'a', b'b'], time=int(time.time() * 1000)))
    monitoring.commit([node], 'billing', 't', 1)
    return node, brokers


def restart(node, days_ahead):
    library = nemeses.faketime() or pytest.skip('libfaketime is not installed')
    node.stop()
    node.env = {'LD_PRELOAD': library, 'FAKETIME': f'+{days_ahead}d', 'FAKETIME_DONT_FAKE_MONOTONIC': '1', 'NO_FAKE_STAT': '1',
                'ASAN_OPTIONS': os.environ.get('ASAN_OPTIONS', '') + ':verify_asan_link_order=0'}
    node.start()


def test_a_lone_node_does_not_believe_a_jump_however_often_it_starts(cluster):
    node, brokers = lone_node(cluster, {'offsets.retention.minutes': 60})
    for _ in range(2):
        restart(node, 365)
        kraft.wait_for('the group', lambda: 'billing' in offsets(node, 'billing'))
        wait_for_retention(brokers, node)
    assert kraft.admin(node.address, 'consume', 't', '--group', 'billing', '--max-messages', '1').stdout == 'b\n'
    assert log_start(node, 't') == 0


def test_what_a_believed_jump_deletes_can_be_undone(cluster):
    node, _ = lone_node(cluster, {'kraft.log.retention.clock.wait.ms': 0})
    restart(node, 365)
    kraft.wait_for('retention', lambda: log_start(node, 't') == 2)
    entry(node, 'group billing had its offsets expire after their records')
    restart(node, 0)
    kraft.admin(node.address, 'undo', entry(node, 't had records expire early'), '--as', 'back', '--yes')
    assert kraft.admin(node.address, 'consume', 'back', '--group', 'billing', '--max-messages', '1').stdout == 'b\n'


def test_a_jump_that_was_believed_just_before_a_restart_is_still_one(cluster):
    node, _ = lone_node(cluster, {'kraft.log.retention.clock.wait.ms': 1000, 'log.retention.check.interval.ms': 10**9})
    restart(node, 365)
    time.sleep(2)  # the wait ends, and no retention runs
    node.extra['log.retention.check.interval.ms'] = 50
    node.write_config()
    restart(node, 365)
    kraft.wait_for('retention', lambda: log_start(node, 't') == 2)
    entry(node, 't had records expire early')


def test_old_timestamps_expire_although_the_time_for_an_undo_is_short(cluster):
    node, brokers = lone_node(cluster, {'kraft.undo.ms': 1000, 'log.retention.check.interval.ms': 700})
    brokers.create_topic('set', [[1]], WEEK)
    brokers.produce('set', batch(30))
    kraft.wait_for('retention', lambda: log_start(node, 'set') == 1, 30)


def test_a_job_that_comes_late_finds_its_offset_and_an_expired_one_comes_back(cluster):
    node, brokers = lone_node(cluster, {'kraft.log.retention.clock.wait.ms': 0, 'log.retention.hours': 720})
    monitoring.commit([node], 'behind', 'control', 0)
    wait_for_retention(brokers, node)
    restart(node, 8)
    entry(node, 'group behind had its offsets expire after their records')
    assert '"abandoned":true' in offsets(node, 'billing').replace(' ', '')
    node.extra['offsets.retention.minutes'] = 7 * 24 * 60
    node.write_config()
    restart(node, 8)
    expiry = entry(node, 'group billing had its offsets expire in 1 partition of t')
    assert 'group=billing partitions=1 offsets=t-0:1' in node.log_tail(200)
    kraft.admin(node.address, 'undo', expiry, '--yes')
    assert kraft.admin(node.address, 'consume', 't', '--group', 'billing', '--max-messages', '1').stdout == 'b\n'


def test_old_timestamps_count_only_under_a_retention_that_was_set_and_can_be_undone(cluster):
    node, brokers = lone_node(cluster)
    for topic, configs in {'unset': {}, 'set': WEEK}.items():
        brokers.create_topic(topic, [[1]], configs)
        brokers.produce(topic, batch(30))
    kraft.wait_for('retention', lambda: log_start(node, 'set') == 1)
    kraft.admin(node.address, 'undo', entry(node, 'set had records expire early'), '--as', 'back', '--yes')
    node.stop()
    node.start()
    wait_for_retention(brokers, node)
    for topic in ('unset', 'back'):
        assert kraft.admin(node.address, 'consume', topic, '--from-beginning', '--max-messages', '1').stdout == 'v\n'


def test_a_trim_of_old_timestamps_can_be_undone(cluster):
    node, brokers = lone_node(cluster, {'log.segment.delete.delay.ms': 0})
    brokers.create_topic('imported', [[1]], {'internal.segment.bytes': 1024})
    for _ in range(3):
        brokers.produce('imported', wire.batch([b'v' * 900]))
    kraft.admin(node.address, 'topics', 'trim', 'imported', '--all-partitions', '--before', '1d', '--yes')
    kraft.wait_for('kept segments', lambda: list(pathlib.Path(node.data).glob('imported-0.*-delete/removed-*')))
    time.sleep(2)  # for a review of the kept segments, which must leave no trace
    kraft.admin(node.address, 'undo', entry(node, 'imported was trimmed'), '--as', 'back', '--yes')
    assert log_start(node, 'back') == 0
    assert kraft.admin(node.address, 'consume', 'back', '--from-beginning', '--exit-eof').stdout.count('\n') == 3


def test_a_copy_is_as_old_as_its_original(cluster):
    brokers = replicated.start(cluster, 2, extra=OFTEN)
    brokers.create_topic('t', [[11, 12]])
    brokers[12].stop()
    brokers.wait_isr('t', [11])
    brokers.produce('t', batch(30))
    brokers[11].stop()
    written = time.time() - 6 * DAY_S
    os.utime(pathlib.Path(brokers[11].data, f't-0/{0:020}.log'), (written, written))
    for node in brokers[11], brokers[12]:
        node.start()
    brokers.wait_isr('t', [11, 12])
    brokers[12].stop()
    assert pathlib.Path(brokers[12].data, f't-0/{0:020}.log').stat().st_mtime == pytest.approx(written, abs=60)
