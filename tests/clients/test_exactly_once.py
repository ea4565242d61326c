# SPDX-License-Identifier: Apache-2.0
"""Consume-transform-produce pipelines on real client libraries, while workers, brokers and coordinators are killed."""
import os
import subprocess
import sys

import pytest

import consumers
import group_wire
import kafka
import kraft
import replicated
from feed import Feed

SOURCES = os.path.join(kraft.TOP, 'tests', 'clients', 'members', 'pipeline')
PARTITIONS, BROKERS, GROUP, WORKERS = 6, [11, 12, 13], 'pipeline', ['worker-a', 'worker-b']
SETTINGS = {**consumers.SETTINGS, 'min.insync.replicas': 2, 'transaction.state.log.num.partitions': 3,
            'transaction.abort.timed.out.transaction.cleanup.interval.ms': 500}


def worker_command(client):
    if client == 'java':
        classes = kafka.compile_source(f'{SOURCES}/Pipeline.java', os.path.join(kraft.BUILD, 'java-classes'))
        return kafka.command('Pipeline', jars=f'{classes}:{kafka.classpath()}')
    if client == 'franz-go':
        program = os.path.join(kraft.BUILD, 'client-libraries', 'go-pipeline')
        subprocess.run(['go', 'build', '-buildvcs=false', '-o', program, '.'], cwd=SOURCES, check=True)
        return [program]
    return [sys.executable, f'{SOURCES}/pipeline.py']


class Workers:
    """Keeps one process running for each transactional id."""

    def __init__(self, start):
        self.start = start
        self.lives = {name: [start(name)] for name in WORKERS}

    def wait(self, what, condition):
        def supervised():
            for name, lives in self.lives.items():
                if lives[-1].poll() is not None:
                    lives.append(self.start(name))
            return condition()
        return kraft.wait_for(what, supervised, 120, 0.1)

    def commits(self, name):
        return sum(life.lines().count('committed') for life in self.lives[name])

    def wait_progress(self):
        before = {name: self.commits(name) for name in self.lives}
        self.wait('commits of every worker', lambda: all(self.commits(name) >= count + 2 for name, count in before.items()))

    def kill(self, name):
        self.lives[name][-1].kill()


def output(brokers, isolation):
    """The values of each partition."""
    lines = subprocess.check_output(['kcat', '-b', brokers.bootstrap, '-Ceqt', 'output', '-X', f'isolation.level={isolation}',
                                     '-X', 'fetch.wait.max.ms=20', '-f', '%p %s\n'], text=True, timeout=60)
    rows = [line.split() for line in lines.splitlines()]
    return [[value for partition, value in rows if int(partition) == p] for p in range(PARTITIONS)]


def has_aborted_records(brokers):
    return any(len(values) > len(set(values)) for values in output(brokers, 'read_uncommitted'))


def restart(brokers, workers, broker):
    broker.kill()
    workers.wait_progress()
    broker.start()
    topics = ('input', 'output', '__consumer_offsets', '__transaction_state')
    workers.wait('full ISRs', lambda: all(p.isr == BROKERS for n in brokers.nodes for t in topics for p in replicated.partitions(n, t)))


def coordinator(brokers, key, kind):
    return brokers[kraft.wait_for('a coordinator', lambda: max(group_wire.find(brokers[11].port, key, kind).node, 0))]


@pytest.mark.timeout(600)
@pytest.mark.parametrize('client', [pytest.param('librdkafka', marks=pytest.mark.slow),
                                    *(pytest.param(client, marks=pytest.mark.extended) for client in ('java', 'franz-go'))])
def test_each_input_is_in_the_output_once(cluster, background, client):
    command, brokers = worker_command(client), replicated.start(cluster, extra=SETTINGS)
    for topic in ('input', 'output'):
        brokers.create_topic(topic, [BROKERS[p % 3:] + BROKERS[:p % 3] for p in range(PARTITIONS)])
    with Feed(brokers.bootstrap, 'input', PARTITIONS) as feed:
        workers = Workers(lambda name: background(*command, brokers.bootstrap, name))
        workers.wait_progress()
        while True:  # until a successor has had to abort something
            workers.kill('worker-a')
            workers.wait_progress()
            if has_aborted_records(brokers):
                break
        restart(brokers, workers, coordinator(brokers, 'worker-b', group_wire.TRANSACTION))
        restart(brokers, workers, coordinator(brokers, GROUP, group_wire.GROUP))
        restart(brokers, workers, brokers.wait_leader('output'))
        # This worker has no successor, so a new coordinator must time its transaction out.
        workers.lives.pop('worker-b')[-1].kill()
        restart(brokers, workers, coordinator(brokers, 'worker-b', group_wire.TRANSACTION))
    workers.wait('the last offsets', lambda: consumers.committed(brokers.bootstrap, GROUP) == [feed.count // PARTITIONS] * PARTITIONS)
    expected = [[f'done-{n}' for n in range(p, feed.count, PARTITIONS)] for p in range(PARTITIONS)]
    workers.wait('the last records', lambda: [values[-1:] for values in output(brokers, 'read_committed')] == [values[-1:] for values in expected])
    assert output(brokers, 'read_committed') == expected
