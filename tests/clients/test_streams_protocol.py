# SPDX-License-Identifier: Apache-2.0
"""Kafka Streams 4.4 with group.protocol=streams counts exactly once while its instances and coordinators are killed."""
import os

import consumers
import kafka
import kraft
import pytest
import replicated
from feed import Feed

pytestmark = [pytest.mark.extended, pytest.mark.timeout(900)]
SOURCES = os.path.join(kraft.TOP, 'tests', 'clients', 'java')
# Compaction runs all the time, so that a new coordinator loads compacted records.
SETTINGS = {**consumers.SETTINGS, 'log.cleaner.backoff.ms': 500, 'log.cleaner.max.compaction.lag.ms': 1000, 'min.insync.replicas': 2,
            'transaction.state.log.num.partitions': 3, 'group.streams.num.standby.replicas': 1,
            'group.streams.session.timeout.ms': 15000, 'group.streams.min.session.timeout.ms': 15000,
            'group.streams.heartbeat.interval.ms': 1000, 'group.streams.min.heartbeat.interval.ms': 1000}


def wait(what, condition):
    return kraft.wait_for(what, condition, 300, 1)


def test_word_count_over_killed_instances_and_coordinators(cluster, background, tmp_path):
    jars = kafka.fetch(f'{SOURCES}/streams', os.path.join(kraft.BUILD, 'streams-lib'))
    brokers = replicated.start(cluster, extra=SETTINGS)
    for topic in 'lines', 'counts':
        brokers.create_topic(topic, [[11, 12, 13], [12, 13, 11]])

    def start(name):
        settings = {'application.id': 'words', 'bootstrap.servers': brokers.bootstrap, 'group.protocol': 'streams', 'num.stream.threads': 2,
                    'processing.guarantee': 'exactly_once_v2', 'replication.factor': 3, 'state.dir': tmp_path / name,
                    'commit.interval.ms': 2000, 'transaction.timeout.ms': 30000, 'statestore.cache.max.bytes': 0}
        path = tmp_path / f'{name}.properties'
        path.write_text(''.join(f'{key}={value}\n' for key, value in settings.items()))
        return background(*kafka.command(f'{SOURCES}/WordCount.java', path, jars=jars))

    def rows(isolation='read_committed'):
        done = kraft.admin(brokers.bootstrap, 'consume', '--topic', 'counts', '--from-beginning', '--exit-eof', '--format', 'key-value',
                           '--isolation-level', isolation, check=False)
        return [line.split() for line in done.stdout.splitlines()]

    def wait_for_the_feed():
        written = feed.count
        wait('the counts', lambda: len(rows()) > 2 * written)

    def stable_group():
        group = consumers.describe(brokers.bootstrap, 'words')
        return group and (group['type'], group['state'], group['member_count']) == ('streams', 'Stable', 4) and group

    with Feed(brokers.bootstrap, 'lines', 2, prefix='all ') as feed:
        instances = {name: start(name) for name in 'ab'}
        for name in 'ab':
            group = wait('both instances', stable_group)
            assert sorted(task for m in group['members'] for task in m['standby_tasks']) == ['1_0', '1_1']
            wait_for_the_feed()
            wait('an open transaction', lambda: len(rows('read_uncommitted')) > len(rows()))
            instances[name].kill()
            instances[name].wait()
            coordinator = brokers[group['coordinator']]
            coordinator.kill()
            wait_for_the_feed()
            coordinator.start()
            instances[name] = start(name)
        wait('both instances', stable_group)
        wait_for_the_feed()
    expected = sorted(row for n in range(feed.count) for row in (['all', str(n + 1)], [str(n), '1']))
    wait('every count', lambda: len(rows()) >= len(expected))
    assert sorted(rows()) == expected
