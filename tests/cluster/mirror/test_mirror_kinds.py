# SPDX-License-Identifier: Apache-2.0
"""Every kind of log arrives equal, from Kraft and from releases of Apache Kafka, and consumers go on after the promotion."""
import json
import socket
import time
from pathlib import Path

import committed
import confluent_kafka.admin
import kafka
import kraft
import moving
import pytest
import quorum
import replicated
import sasl
import sites
from sites import EARLIEST, until

CODECS = ('none', 'gzip', 'snappy', 'lz4', 'zstd')
PATIENCE = moving.PATIENCE
KAFKA_SETTINGS = {key: value for key, value in sites.SINGLE.items() if not key.startswith(('replica.', 'group.consumer.'))} | {
    'log.cleaner.dedupe.buffer.size': 4 << 20}


def stored(node, topic):
    """The batches in the files, without their leader epochs."""
    return [batch[:12] + bytes(4) + batch[16:] for batch in committed.batches(replicated.log_bytes(node.data, topic))]


def write(node, topic, records, **settings):
    """One batch of (key, value) pairs."""
    producer = confluent_kafka.Producer({'bootstrap.servers': node.address, 'linger.ms': 1000, **settings})
    producer.list_topics(topic, PATIENCE)
    for key, value in records:
        producer.produce(topic, value, key)
    assert producer.flush(PATIENCE) == 0


def fill(node, name):
    """Returns the topics."""
    topics = codecs, transactions, trimmed, gaps = [f'{name}-{kind}' for kind in ('codecs', 'transactions', 'trimmed', 'gaps')]
    client = confluent_kafka.admin.AdminClient({'bootstrap.servers': node.address})
    configs = {codecs: {'max.message.bytes': 77777}, gaps: {'cleanup.policy': 'compact', 'segment.ms': 1, 'min.cleanable.dirty.ratio': 0}}
    for done in client.create_topics([confluent_kafka.admin.NewTopic(topic, 1, 1, config=configs.get(topic, {})) for topic in topics]).values():
        done.result(PATIENCE)
    for codec in CODECS:
        write(node, codecs, [(None, codec * 1000)], **{'compression.type': codec})
    producer = confluent_kafka.Producer({'bootstrap.servers': node.address, 'transactional.id': name, 'retry.backoff.ms': 10})
    producer.init_transactions(PATIENCE)
    for outcome, end in (('committed', producer.commit_transaction), ('aborted', producer.abort_transaction)):
        producer.begin_transaction()
        producer.produce(transactions, outcome)
        assert producer.flush(PATIENCE) == 0
        end(PATIENCE)
    write(node, trimmed, [(None, 'v')] * 30)
    for done in client.delete_records([confluent_kafka.TopicPartition(trimmed, 0, 15)]).values():
        done.result(PATIENCE)

    def has_gaps():
        write(node, gaps, [('key', str(time.time()))])
        batches = stored(node, gaps)
        return batches and sites.last_offset(batches[-1]) > len(batches)
    write(node, gaps, [('kept', 'v')])
    kraft.wait_for('compaction', has_gaps, PATIENCE, 0.05)
    reader = confluent_kafka.Consumer({'bootstrap.servers': node.address, 'group.id': name})
    reader.commit(offsets=[confluent_kafka.TopicPartition(codecs, 0, 3)], asynchronous=False)
    reader.close()
    return topics


def check_move(node, west, name, *source):
    codecs, transactions, trimmed, gaps = fill(node, name)
    west.admin('mirror', 'create', name, '--topics', f'{name}-.*', '--source', *source)
    for topic in (codecs, transactions, trimmed):
        until(f'the copy of {topic}', lambda topic=topic: stored(west[1], topic) == stored(node, topic))
    assert [batch[22] & 7 for batch in west.batches(codecs)] == [0, 1, 2, 3, 4]
    until('the start', lambda: west.offset(trimmed, EARLIEST) == 15)
    assert '77777' in west.admin('configs', 'describe', '--topic', codecs).stdout

    forks = {row['topic']: row['fork_offset'] for row in west.promote(name)['partitions']}
    assert forks == {codecs: 5, transactions: 4, trimmed: 30, gaps: sites.last_offset(stored(node, gaps)[-1]) + 1}
    assert west.values(transactions) == ['committed']

    def newest(batches):
        return {key: (offset, value) for batch in batches for offset, key, value in committed.records(batch) if key in (b'key', b'kept')}
    assert newest(west.batches(gaps)) == newest(stored(node, gaps))
    write(west[1], codecs, [(None, 'own')])
    assert west.admin('consume', codecs, '--group', name, '--exit-eof').stdout.split() == ['lz4' * 1000, 'zstd' * 1000, 'own']


def secure(node):
    return f'{kraft.HOST}:{node.ports["SECURE"]}', '--credentials', 'east'


def test_from_kraft_over_tls_and_scram(east, west):
    check_move(east[1], west, 'kraft', *secure(east[1]))
    assert 'alice' in until('missing users', lambda: west.status('kraft')['missing_users'])
    assert 'alice-secret' not in quorum.dump(west[1]) + Path(west[1].log_path).read_text() + json.dumps(west.status('kraft'))
    assert 'alice-secret' not in west.admin('configs', 'describe', '--broker', '1', '--all').stdout


def wait_listening(port):
    def listens():
        with socket.socket() as s:
            return s.connect_ex((kraft.HOST, port)) == 0
    kraft.wait_for(f'port {port}', listens, PATIENCE, 0.2)


@pytest.mark.extended
@pytest.mark.timeout(900)
@pytest.mark.parametrize('version', ['3.9.1', '4.4.0'])
def test_from_kafka_over_tls_and_scram(west, cluster, authority, version):
    node = moving.Node(cluster.root, 1)
    node.release = moving.Release(version)
    cluster.nodes.append(node)
    settings = KAFKA_SETTINGS | authority.issue('kafka').properties() | sasl.listener_settings('SECURE', ['SCRAM-SHA-512'])
    sasl.add_listeners(node, settings, SECURE='SASL_SSL').format(cluster.cluster_id, '--standalone', *sasl.ADD_SCRAM)
    node.run(moving.KAFKA)
    node.wait_answer(PATIENCE)
    check_move(node, west, f'kafka{version[0]}', *secure(node))
    assert 'cannot mirror' in west.admin('mirror', 'reverse', f'kafka{version[0]}', '--source-server', node.address, check=False).stderr


@pytest.mark.extended
@pytest.mark.timeout(900)
def test_from_the_oldest_kafka_with_zookeeper(west, background, tmp_path):
    jars = kafka.fetch(Path(__file__).with_name('kafka-2'), Path(kraft.BUILD, 'kafka-2-lib'))
    node = kraft.Node(str(tmp_path), 1, 'broker')
    node.extra = KAFKA_SETTINGS | {'broker.id': 1, 'zookeeper.connect': f'{kraft.HOST}:{node.controller_port}', 'zookeeper.session.timeout.ms': 60000}
    node.write_config()
    (tmp_path / 'zoo.cfg').write_text(f'dataDir={tmp_path}/zoo\nclientPortAddress={kraft.HOST}\nclientPort={node.controller_port}\nadmin.enableServer=false\n')
    background(*kafka.command('org.apache.zookeeper.server.ZooKeeperServerMain', tmp_path / 'zoo.cfg', jars=jars))
    wait_listening(node.controller_port)
    background(*kafka.command('kafka.Kafka', node.config, jars=jars))
    wait_listening(node.port)
    kraft.api_versions(node.port, PATIENCE)  # it listens before it answers
    until('the broker', lambda: kraft.live_brokers(node.port))
    check_move(node, west, 'kafka2', node.address)
