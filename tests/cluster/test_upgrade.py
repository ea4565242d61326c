# SPDX-License-Identifier: Apache-2.0
"""The first release's directories open whole, and its clusters can be upgraded one node at a time."""
import hashlib
import json
import os
import subprocess
from pathlib import Path

import confluent_kafka
import pytest

import kraft
import quorum
import replicated
import wire

FIRST_RELEASE = 'cb9acf6'
STORED = Path(os.environ.get('KRAFT_SHARED', Path(kraft.TOP).parent / 'shared')) / 'dirs' / 'kraft'
ELR = 'eligible.leader.replicas.version=1'


def read(bootstrap, starts):
    """{(topic, partition): [(offset, key, value, headers)]} from the given offsets to the end."""
    consumer = confluent_kafka.Consumer({'bootstrap.servers': bootstrap, 'group.id': 'unused', 'enable.auto.commit': False,
                                         'enable.partition.eof': True, 'auto.offset.reset': 'error', 'fetch.wait.max.ms': 10})
    consumer.assign([confluent_kafka.TopicPartition(*place, offset) for place, offset in starts.items()])
    records, unfinished = {place: [] for place in starts}, set(starts)
    while unfinished:
        m = consumer.poll(30)
        assert m is not None, unfinished
        if m.error():
            assert m.error().code() == confluent_kafka.KafkaError._PARTITION_EOF, m.error()
            unfinished.discard((m.topic(), m.partition()))
        else:
            records[m.topic(), m.partition()].append((m.offset(), m.key(), m.value(), m.headers()))
    consumer.close()
    return records


def start_all(nodes):
    for node in nodes:
        node.start(wait=False)
    for node in nodes:
        node.wait_answer()


def unpack(cluster, name):
    subprocess.run(['tar', '-C', cluster.root, '-xf', STORED / f'{name}.tar.zst'], check=True)
    for number, home in enumerate(sorted(Path(cluster.root, name).glob('node*')), 1):
        node = cluster.add(number, port=17100 + number if name == 'trio' else None)  # the trio's ports are fixed
        text = (home / 'server.properties').read_text().replace('@DIR@', str(home))
        text = text.replace('@PORT1@', str(node.port)).replace('@CPORT1@', str(node.controller_port))
        Path(node.config).write_text(text + '\nlog.cleaner.enable=false\n')


@pytest.mark.skipif(not STORED.is_dir(), reason=f'{STORED} is missing; set KRAFT_SHARED')
@pytest.mark.parametrize('name', ['clean', 'killed', 'trio'])
def test_stored_directories_open_whole(cluster, name):
    unpack(cluster, name)
    start_all(cluster.nodes)
    brokers = replicated.Brokers(cluster.nodes)
    topics = json.loads((STORED / f'{name}.json').read_text())['topics']
    expected = {(topic, int(index)): row for topic, rows in topics.items() for index, row in rows.items()}
    found = read(brokers.bootstrap, {place: row[0] for place, row in expected.items()})
    for (topic, index), (_, end, count, digest) in expected.items():
        records = found[topic, index]
        assert len(records) == count, (topic, index)
        assert hashlib.sha256(''.join(map(repr, records)).encode()).hexdigest()[:32] == digest, (topic, index)
        assert brokers.produce(topic, wire.batch(records=wire.record(0, b'v', b'k')), index) == end
    configured = next(topic for topic in topics if topic.endswith('.keep-long'))
    assert '5000000' in kraft.admin(brokers.bootstrap, 'configs', 'describe', '--topic', configured).stdout


def test_a_removed_controller_can_be_unregistered(cluster):
    controllers, (broker,) = quorum.build(cluster, 2, 1)
    start_all(cluster.nodes)
    standby = next(node for node in controllers if node.id != quorum.leader_of(broker))

    def run(verb):
        return kraft.admin(broker.address, 'quorum', verb, '--node', str(standby.id), check=False)

    kraft.wait_for('refusal', lambda: 'is a voter' in run('unregister').stderr, step=0.1)
    assert run('remove').returncode == 0
    standby.stop()
    kraft.admin(broker.address, 'features', 'set', '--feature', 'metadata.version=33')
    assert run('unregister').returncode == 0
    assert 'not registered' in run('unregister').stderr


@pytest.fixture(scope='module')
def old_tools():
    """The first release's programs: from $KRAFT_OLD_TOOLS, or built from the git history."""
    if 'KRAFT_OLD_TOOLS' in os.environ:
        return Path(os.environ['KRAFT_OLD_TOOLS'])
    source = Path(kraft.BUILD, f'release-{FIRST_RELEASE}')
    if not (source / 'build' / 'build.ninja').exists():
        archive = subprocess.run(['git', '-C', kraft.TOP, 'archive', FIRST_RELEASE], capture_output=True, check=False)
        if archive.returncode:
            pytest.skip(f'commit {FIRST_RELEASE} is not in this checkout; set KRAFT_OLD_TOOLS')
        source.mkdir(exist_ok=True)
        subprocess.run(['tar', '-x'], cwd=source, input=archive.stdout, check=True)
        subprocess.run(['meson', 'setup', 'build', '-Doptimization=0'], cwd=source, check=True)
    subprocess.run(['ninja', '-C', 'build', 'tools/kraft-server', 'tools/kraft-format'], cwd=source, check=True)
    return source / 'build' / 'tools'


def restart_as(node, program):
    node.stop()
    node.program = program
    node.start()


def create_replicated(node, topic):
    return kraft.admin(node.address, 'topics', 'create', '--topic', topic, '--replication-factor', '2', check=False)


def assert_gate_names(node, culprit):
    kraft.wait_for(f'refusal that names {culprit}', lambda: f'{culprit} runs an older' in create_replicated(node, 'no').stderr,
                   step=0.2)
    assert 'no' not in quorum.topics(node)


@pytest.mark.extended
@pytest.mark.timeout(900)
@pytest.mark.parametrize('last', ['Broker', 'Controller'])
def test_rolling_upgrade(cluster, old_tools, monkeypatch, last):
    with monkeypatch.context() as patch:
        patch.setattr(kraft, 'tool', lambda name: str(old_tools / name))
        controllers, nodes = quorum.build(cluster, 3, 2, extra=replicated.SETTINGS)
    start_all(cluster.nodes)
    brokers, written = replicated.Brokers(nodes), []
    brokers.create_topic('t', [[11], [12]])
    *others, straggler = controllers + nodes if last == 'Broker' else nodes + controllers

    def write(value):
        for index in (0, 1):
            assert brokers.produce('t', wire.batch([value]), index) == len(written)
        written.append(value)

    write(b'old')
    for node in others:
        restart_as(node, kraft.tool('kraft-server'))
        write(b'after node %d' % node.id)
        assert 'INVALID_REPLICATION_FACTOR' in create_replicated(nodes[0], 'no').stderr
    straggler.stop()
    assert_gate_names(nodes[0], f'{last} {straggler.id}')
    assert 'runs an older' in kraft.admin(nodes[0].address, 'features', 'set', '--feature', ELR, check=False).stderr

    restart_as(straggler, kraft.tool('kraft-server'))
    kraft.wait_for('open gate', lambda: create_replicated(nodes[0], 'yes').returncode == 0, step=0.2)
    kraft.admin(nodes[0].address, 'features', 'set', '--feature', ELR)
    brokers.create_topic('r', [[11, 12]])
    brokers.produce('r', wire.batch())
    brokers.wait_equal('r', [11, 12])
    write(b'new')
    for records in read(brokers.bootstrap, {('t', 0): 0, ('t', 1): 0}).values():
        assert [record[2] for record in records] == written

    latecomer = cluster.add(13, roles='broker', bootstrap=nodes[0].bootstrap)
    latecomer.format(cluster.cluster_id, '--no-initial-controllers')
    restart_as(latecomer, old_tools / 'kraft-server')
    assert_gate_names(nodes[0], 'Broker 13')


@pytest.mark.extended
@pytest.mark.timeout(900)
def test_old_topics_get_more_replicas_and_old_brokers_read_the_plan(cluster, old_tools):
    (controller,), (first, second, latecomer) = quorum.build(cluster, 1, 3, extra=replicated.SETTINGS)
    first.program = latecomer.program = old_tools / 'kraft-server'
    start_all([controller, first, second])
    brokers = replicated.Brokers([first, second])
    brokers.create_topic('t', [[11]])
    brokers.produce('t', wire.batch())
    grow = ['topics', 'alter', '--topic', 't', '--replication-factor', '2', '--throttle', '1MB', '--wait']
    assert 'older Kraft' in kraft.admin(first.address, *grow, check=False).stderr
    assert 'Broker 11 runs an older' in kraft.admin(second.address, *grow, check=False).stderr
    restart_as(first, kraft.tool('kraft-server'))
    kraft.admin(second.address, *grow)
    brokers.wait_equal('t', [11, 12])
    assert replicated.partitions(latecomer.start(), 't')[0].isr == [11, 12]
