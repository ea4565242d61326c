# SPDX-License-Identifier: Apache-2.0
"""Share groups with real client libraries: the worker of the manual, and workers while workers, leaders and coordinators are killed."""
import collections
import json
import re
import subprocess
import sys
from pathlib import Path

import pytest

import consumers
import kafka
import kraft
import replicated
from feed import Feed

SOURCES = Path(kraft.TOP, 'tests/clients/members/share')
INSTALLED = Path(kraft.BUILD, 'client-libraries')
CONFLUENT = '2.16.2'  # the other tests use a version from before share groups
PARTITIONS, BROKERS, GROUP, LETTERS = 3, [11, 12, 13], 'workers', 'dlq.jobs'
SETTINGS = {**consumers.SETTINGS, 'offsets.topic.num.partitions': 1, 'share.coordinator.state.topic.num.partitions': 1,
            'group.share.min.session.timeout.ms': 6000, 'group.share.session.timeout.ms': 6000,
            'group.share.min.heartbeat.interval.ms': 300, 'group.share.heartbeat.interval.ms': 300,
            'group.share.min.record.lock.duration.ms': 5000, 'group.share.record.lock.duration.ms': 5000}
Acceptance = collections.namedtuple('Acceptance', 'deliveries polled confirmed')


def python_command(program):
    library = INSTALLED / f'confluent-kafka-{CONFLUENT}'
    if not library.is_dir():
        subprocess.run([sys.executable, '-m', 'pip', 'install', '-q', '--only-binary', ':all:', '--target', library,
                        f'confluent-kafka=={CONFLUENT}'], check=True)
    return ['env', f'PYTHONPATH={library}', sys.executable, '-u', program]


def worker_command(client):
    if client == 'java':
        classes = kafka.compile_source(f'{SOURCES}/ShareWorker.java', f'{kraft.BUILD}/java-classes')
        return kafka.command('ShareWorker', jars=f'{classes}:{kafka.classpath()}')
    if client == 'franz-go':
        subprocess.run(['go', 'build', '-buildvcs=false', '-o', INSTALLED / 'go-share-worker', '.'], cwd=SOURCES, check=True)
        return [INSTALLED / 'go-share-worker']
    return python_command(SOURCES / 'worker.py')


def values(address, topic):
    return kraft.admin(address, 'consume', topic, '--from-beginning', '-e').stdout.splitlines()


def is_drained(address, group, partitions):
    """False also while the group or a coordinator is not ready."""
    done = kraft.admin(address, 'groups', 'describe', group, '-o', 'json', check=False)
    return done.returncode == 0 and [p['lag'] for p in json.loads(done.stdout)['partitions']] == [0] * partitions


@pytest.mark.slow
@pytest.mark.timeout(300)
def test_the_worker_of_the_manual(cluster, background, tmp_path):
    page = Path(kraft.TOP, 'docs/develop/share-groups.md').read_text()
    (tmp_path / 'mailer.py').write_text(re.search(r'^```python\n(.*?)^```', page, re.M | re.S)[1])
    command, node = python_command(tmp_path / 'mailer.py'), cluster.single(extra=SETTINGS)
    subprocess.run(['bash', '-ec', re.search(r'^```sh\n(.*?)^```', page, re.M | re.S)[1]], check=True, timeout=60,
                   env={'PATH': f'{Path(kraft.tool("kraft-admin")).parent}:/usr/bin:/bin', 'KRAFT_BOOTSTRAP_SERVER': node.address})
    kraft.admin(node.address, 'produce', 'mail', '--key-separator', ':', '--tombstones', input='gone:\n')
    mailers = [background(*command, node.address) for _ in range(2)]
    kraft.wait_for('an empty queue', lambda: is_drained(node.address, 'mailers', 1), 120, 0.1)
    assert {line for mailer in mailers for line in mailer.lines()} == {'sent to ada@example.com', 'sent to bob@example.com'}
    assert set(values(node.address, 'dlq.mail')) == {'nobody', 'null'}


class Workers:
    def __init__(self, start):
        self.start = start
        self.running, self.dead = [start(), start()], []

    def printed(self, word, programs=None):
        """The numbers on each whole line that starts with the word."""
        texts = [program.out.read_text() for program in programs or self.running + self.dead]
        return [[int(n) for n in line.split()] for text in texts for line in re.findall(rf'^{word} (.*)\n', text, re.M)]

    def wait(self, what, condition):
        def checked():
            assert all(program.poll() is None for program in self.running), 'a worker has exited'
            return condition()
        kraft.wait_for(what, checked, 120, 0.1)

    def wait_progress(self, feed):
        """Until every worker, and every partition, has had a record confirmed that is written from now on."""
        first = feed.count

        def progressed():
            new = [[n for n, *_ in self.printed('accepted', [program]) if n >= first] for program in self.running]
            return all(new) and len({n % PARTITIONS for numbers in new for n in numbers}) == PARTITIONS
        self.wait('progress', progressed)

    def replace_oldest(self):
        self.running[0].kill()
        self.dead.append(self.running.pop(0))
        self.running.append(self.start())


def came_again(acceptances):
    """A library may hand out an old delivery late. Its acceptance is refused if the leader has changed, and otherwise its count is lower."""
    return any(b.polled > a.confirmed and b.deliveries >= a.deliveries for a in acceptances for b in acceptances)


def have_full_isrs(brokers):
    topics = ('jobs', LETTERS, '__consumer_offsets', '__share_group_state')
    return all({tuple(p.isr) for p in replicated.partitions(n, t)} == {tuple(BROKERS)} for n in brokers.nodes for t in topics)


def restart(brokers, workers, feed, topic):
    """Kills the leader of the topic's first partition, and brings it back once the workers have done without it."""
    victim = brokers.wait_leader(topic)
    victim.kill()
    workers.wait_progress(feed)
    victim.start()
    workers.wait('full ISRs', lambda: have_full_isrs(brokers))


@pytest.mark.timeout(900)
@pytest.mark.parametrize(('client', 'rounds'), [pytest.param('librdkafka', 1, marks=pytest.mark.slow),
                                                *(pytest.param(c, 3, marks=pytest.mark.extended) for c in ('librdkafka', 'java', 'franz-go'))])
def test_each_record_ends_accepted_once_or_as_a_dead_letter(cluster, background, client, rounds):
    command, brokers = worker_command(client), replicated.start(cluster, extra={**SETTINGS, 'min.insync.replicas': 2})
    brokers.create_topic('jobs', [BROKERS[p:] + BROKERS[:p] for p in range(PARTITIONS)])
    brokers.create_topic(LETTERS, [BROKERS[::-1]], {'errors.deadletterqueue.group.enable': 'true'})
    kraft.admin(brokers.bootstrap, 'groups', 'alter', GROUP, '--config', f'errors.deadletterqueue.topic.name={LETTERS}',
                '--config', 'errors.deadletterqueue.copy.record.enable=true')
    for node in brokers.nodes:
        kraft.wait_for('the configs', lambda n=node: LETTERS in kraft.admin(n.address, 'configs', 'describe', '--group', GROUP).stdout)
    kraft.admin(brokers.bootstrap, 'groups', 'reset-offsets', GROUP, '--share', '--topic', 'jobs', '--to-earliest')
    workers = Workers(lambda: background(*command, brokers.bootstrap))
    with Feed(brokers.bootstrap, 'jobs', PARTITIONS) as feed:
        workers.wait_progress(feed)
        workers.wait('full ISRs', lambda: have_full_isrs(brokers))
        for _ in range(rounds):
            workers.replace_oldest()
            for topic in ('jobs', '__share_group_state', '__consumer_offsets'):
                restart(brokers, workers, feed, topic)
    workers.wait('an empty queue', lambda: is_drained(brokers.bootstrap, GROUP, PARTITIONS))

    letters, accepted = {int(value) for value in values(brokers.bootstrap, LETTERS)}, collections.defaultdict(list)
    assert {n for n, in workers.printed('accepting')} | letters == set(range(feed.count))
    for number, *rest in workers.printed('accepted'):
        accepted[number].append(Acceptance(*rest))
    assert {n: found for n, found in accepted.items() if came_again(found)} == {}
    print(f'{feed.count} records, {len(accepted)} confirmed, {sum(len(found) > 1 for found in accepted.values())} twice, {len(letters)} dead letters')

    # Leaders and coordinators that have only the stored state deliver nothing either.
    for program in workers.running:
        program.kill()
    for node in brokers.nodes:
        node.kill()
    for node in brokers.nodes:
        node.start(wait=False)
    for node in brokers.nodes:
        node.wait_answer()
    assert kraft.admin(brokers.bootstrap, 'consume', 'jobs', '--share-group', GROUP, '-e', '--timeout', '120', timeout=200).stdout == ''
