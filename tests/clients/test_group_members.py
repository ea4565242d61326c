# SPDX-License-Identifier: Apache-2.0
"""Real client libraries in a group, while members join, leave and crash and the coordinator is killed."""
import contextlib
import os
import subprocess
import sys

import pytest

import consumers
import kafka
import kraft
import replicated
from feed import Feed

MEMBERS = os.path.join(kraft.TOP, 'tests', 'clients', 'members')
INSTALLED = os.path.join(kraft.BUILD, 'client-libraries')
PYTHON_VERSIONS = {'kafka-python': '2.2.15', 'aiokafka': '0.12.0', 'gssapi': '1.12.0'}
TOPIC, GROUP, PARTITIONS = 'events', 'readers', 6
COMMON = ['auto.offset.reset=earliest', 'auto.commit.interval.ms=200']
PROTOCOLS = {'classic': [*COMMON, 'session.timeout.ms=6000', 'heartbeat.interval.ms=300'], 'consumer': [*COMMON, 'group.protocol=consumer']}


def each(option, values):
    return [word for value in values for word in (option, value)]


def python_library(name):
    """Installs it if necessary, and returns its folder."""
    folder = os.path.join(INSTALLED, name)
    if not os.path.isdir(folder):
        subprocess.run([sys.executable, '-m', 'pip', 'install', '-q', '--target', folder, f'{name}=={PYTHON_VERSIONS[name]}'], check=True)
    return folder


def member_command(client, protocol, bootstrap):
    """Installs the library if necessary, and returns the command of a member."""
    settings, place = PROTOCOLS[protocol], [bootstrap, TOPIC, GROUP]
    folder = os.path.join(INSTALLED, client)
    if client == 'kcat':
        return ['kcat', '-b', bootstrap, '-uE', *each('-X', settings), '-G', GROUP, TOPIC]
    if client == 'java':
        return kafka.command(kafka.TOOLS + 'consumer.ConsoleConsumer', '--bootstrap-server', bootstrap, '--topic', TOPIC, '--group', GROUP,
                             *each('--command-property', settings))
    if client == 'kafkajs':
        subprocess.run(['npm', 'install', '--silent', '--no-audit', '--ignore-scripts', '--prefix', folder, 'kafkajs@2.2.4'], check=True)
        return ['env', f'NODE_PATH={folder}/node_modules', 'node', f'{MEMBERS}/member.js', *place]
    if client in ('franz-go', 'sarama'):
        subprocess.run(['go', 'build', '-buildvcs=false', '-o', f'{INSTALLED}/go-member', '.'], cwd=MEMBERS, check=True)
        return [f'{INSTALLED}/go-member', client, *place]
    if client in PYTHON_VERSIONS:
        python_library(client)
    return ['env', f'PYTHONPATH={folder}', sys.executable, f'{MEMBERS}/member.py', client, *place, *settings]


EXTENDED = [('java', 'classic'), ('java', 'consumer'), *((c, 'classic') for c in ('kafka-python', 'aiokafka', 'kafkajs', 'franz-go', 'sarama'))]


@pytest.mark.timeout(600)
@pytest.mark.parametrize('client,protocol', [('kcat', 'classic'), ('confluent', 'classic'), ('confluent', 'consumer'),
                                             *(pytest.param(*case, marks=pytest.mark.extended) for case in EXTENDED)])
def test_every_record_is_processed_and_committed(cluster, background, client, protocol):
    brokers = replicated.start(cluster, extra={**consumers.SETTINGS, 'min.insync.replicas': 2})
    brokers.create_topic(TOPIC, [[11 + (p + i) % 3 for i in range(3)] for p in range(PARTITIONS)])
    command, members = member_command(client, protocol, brokers.bootstrap), []

    def settle(size):
        """Waits for a group of this size that has processed all that is written so far."""
        group = consumers.wait_stable(brokers.bootstrap, GROUP, size, PARTITIONS)
        written = {str(n) for n in range(feed.count)}
        kraft.wait_for('every record', lambda: written <= {line for m in members for line in m.lines()}, 90, 0.1)
        return group

    with Feed(brokers.bootstrap, TOPIC, PARTITIONS) as feed:
        members.append(background(*command))
        settle(1)
        members += [background(*command), background(*command)]
        group = settle(3)
        assert group['type'] == protocol
        kraft.wait_for('commits', lambda: all(consumers.committed(brokers.bootstrap, GROUP)), 90, 0.2)
        before = consumers.committed(brokers.bootstrap, GROUP)
        brokers[group['coordinator']].kill()
        after = consumers.committed(brokers.bootstrap, GROUP)
        assert all(new >= old for new, old in zip(after, before, strict=True))
        # aiokafka never ends if it is stopped before it has found the new coordinator.
        kraft.wait_for('commits to the new coordinator',
                       lambda: all(new > old for new, old in zip(consumers.committed(brokers.bootstrap, GROUP), after, strict=True)), 90, 0.2)
        settle(3)
        brokers[group['coordinator']].start()
        # kcat commits, but does not print, a record that arrives together with the signal.
        with feed.paused if client == 'kcat' else contextlib.nullcontext():
            settle(3)
            members[0].terminate()
            members[0].wait(60)
        settle(2)
        members[1].kill()
    settle(1)
    kraft.wait_for('the last commits', lambda: sum(consumers.committed(brokers.bootstrap, GROUP)) == feed.count, 90, 0.2)
    members[2].terminate()
    members[2].wait(60)
    group = consumers.describe(brokers.bootstrap, GROUP)
    assert (group['state'], group['lag']) == ('Empty', 0)
