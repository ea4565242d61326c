# SPDX-License-Identifier: Apache-2.0
"""kraft-format adopt makes what is left of a cluster's ZooKeeper days readable, with the same offsets."""
import contextlib
import os
import re
import struct
import subprocess
from pathlib import Path

import pytest

import group_wire
import kraft
import legacy
import messages
import replicated
import wire
from foreign import as_left_by_kafka, contents, refusal

FAR = 2**31


def consume(node, topic):
    out = subprocess.run(['kcat', '-b', node.address, '-C', '-t', topic, '-e', '-q', '-X', 'check.crcs=true', '-X', 'fetch.wait.max.ms=10',
                          '-f', '%o|%T|%K|%k|%S|%s\n'], capture_output=True, check=True, timeout=60).stdout
    rows = (line.split(b'|') for line in out.splitlines())
    return [(int(o), int(t), None if kn == b'-1' else k, None if vn == b'-1' else v) for o, t, kn, k, vn, v in rows]


def old_group_records():
    """Offsets under both key versions and the first three value versions, and a group of value version 0."""
    def key(version, topic):
        return struct.pack('>h', version) + wire.string('g') + wire.string(topic) + bytes(4)

    def value(version, offset):
        times = struct.pack('>qq', 2**42, 2**43) if version == 1 else struct.pack('>q', 2**42)
        return struct.pack('>hq', version, offset) + wire.string('') + times
    group = b'\0\0' + wire.string('consumer') + struct.pack('>ihhi', 3, -1, -1, 0)
    pairs = [(key(0, 'a'), value(0, 10)), (key(1, 'b'), value(1, 11)), (key(1, 'c'), value(2, 12)), (key(0, 'd'), value(0, 13)),
             (key(1, 'd'), None), (b'\0\2' + wire.string('g'), group)]
    records = [(2 * i, legacy.TIME, k, v) for i, (k, v) in enumerate(pairs)]
    return legacy.message_set(0, legacy.NONE, records[:2]) + legacy.message_set(1, legacy.SNAPPY, records[2:])


def test_old_messages_are_served_and_replicated_after_adopt(cluster):
    brokers = replicated.start(cluster, brokers=2, extra={'offsets.topic.num.partitions': 1, 'log.retention.ms': -1})
    node, other = brokers.nodes
    for topic in 'old', '__consumer_offsets', *'abcd':
        brokers.create_topic(topic, [[node.id]], {'min.insync.replicas': 1})
    brokers.produce('old', wire.batch())
    with group_wire.Member(group_wire.coordinator([node], 'g').port, 'g') as member:
        assert member.commit('old', 1) == wire.NONE
    node.stop()

    sets, records = legacy.every_kind()
    folder = Path(node.data, 'old-0')
    legacy.put_log(folder, {0: b''.join(sets[:4]), 40: b''.join(sets[4:7]), 70: sets[7] + wire.batch([b'new'], base=80)})
    records.append((80, 1700000000000, None, b'new'))
    os.utime(folder / f'{0:020}.log', (1e9, 1e9))
    legacy.put_log(Path(node.data, '__consumer_offsets-0'), {0: old_group_records()})
    meta = Path(node.data, 'meta.properties')
    meta.write_text(meta.read_text().replace('version=1', 'version=0').replace('node.id', 'broker.id'))
    as_left_by_kafka(node.data)

    before = contents(node.data)
    assert 'kraft-format adopt' in refusal(node, node.data)
    assert '2 partitions must be converted' in legacy.adopt(node.config, '--dry-run')
    assert contents(node.data) == before
    assert 'Converted 1 partition.' in legacy.adopt(node.config, '--topic', 'old')
    assert 'Converted 1 partition.' in legacy.adopt(node.config)
    assert (folder / f'{0:020}.log').stat().st_mtime == 1e9  # v0 has no timestamps, so retention goes by this

    node.start()
    assert 'The node is running' in legacy.adopt(node.config, status=1)
    assert 'Nothing needs converting' in legacy.adopt(node.config, '--dry-run')
    assert brokers.produce('old', wire.batch()) == 81
    assert consume(node, 'old')[:-1] == records
    with group_wire.Member(group_wire.coordinator([node], 'g').port, 'g') as member:
        assert [member.committed(topic)[1] for topic in 'abcd'] == [10, 11, 12, -1]
    target = {'partitionIndex': 0, 'replicas': [node.id, other.id]}
    with contextlib.closing(messages.Connection(node.port)) as connection:
        connection.call('AlterPartitionReassignments', 0, {'timeoutMs': 30000, 'topics': [{'name': 'old', 'partitions': [target]}]})
    brokers.wait_isr('old', [node.id, other.id])
    brokers.wait_equal('old', [node.id, other.id])


def test_a_wide_segment_is_never_cut_after_a_crash(cluster):
    node = cluster.single(extra={'log.retention.ms': -1})
    brokers = replicated.Brokers([node])
    brokers.create_topic('wide', [[node.id]])
    brokers.produce('wide', wire.batch())
    node.stop()
    folder = Path(node.data, 'wide-0')
    data = wire.batch([b'a']) + wire.batch([b'b'], base=FAR + 1)  # looks like a flipped bit
    legacy.put_log(folder, {0: data})

    # Kafka was killed after Kraft was, so only its checkpoint shows who wrote last.
    for name in '.kafka_cleanshutdown', '.kraft-manifest':
        Path(node.data, name).unlink()
    Path(node.data, 'replication-offset-checkpoint').write_text('0\n1\nwide 0 1\n')
    assert re.search(r'2\^31.*kraft-format adopt', refusal(node, node.data))
    as_left_by_kafka(node.data, crashed=True)
    assert re.search(r'2\^31.*kraft-format adopt', refusal(node, node.data))
    assert (folder / f'{0:020}.log').read_bytes() == data

    assert 'not stopped cleanly' in legacy.adopt(node.config)
    node.start()
    assert brokers.produce('wide', wire.batch([b'c'])) == FAR + 2
    assert [(offset, value) for offset, _, _, value in consume(node, 'wide')] == [(0, b'a'), (FAR + 1, b'b'), (FAR + 2, b'c')]


def test_old_messages_that_the_inspection_misses_are_named_and_kept(cluster):
    node = cluster.single(extra={'log.retention.ms': -1, 'log.cleaner.backoff.ms': 100})
    brokers = replicated.Brokers([node])
    brokers.create_topic('t', [[node.id]])
    brokers.produce('t', wire.batch())
    node.stop()
    folder = Path(node.data, 't-0')
    snapshot = next(folder.glob('*.snapshot')).read_bytes()
    data = wire.batch([b'a' * 100_000]) + legacy.message(1, 1, legacy.TIME, b'k', b'old') + wire.batch([b'b'], base=2)
    legacy.put_log(folder, {0: data, 3: wire.batch([b'c'], base=3)})
    for name in 'recovery-point', 'replication':
        Path(node.data, f'{name}-offset-checkpoint').write_text('0\n1\nt 0 4\n')
    as_left_by_kafka(node.data)

    node.start(wait=False)  # it replays the log to find the producers
    assert node.process.wait(30) == 1
    assert re.search('v0 or v1.*kraft-format adopt', node.log_tail(1))

    (folder / f'{3:020}.snapshot').write_bytes(snapshot)
    node.start()
    kraft.admin(node.address, 'configs', 'alter', '--topic', 't', '--set', 'cleanup.policy=compact')
    kraft.wait_for('failed compaction', lambda: re.search('compact.*t-0.*v0 or v1.*kraft-format adopt', node.log_tail(100)))
    node.stop()
    assert (folder / f'{0:020}.log').read_bytes() == data
    assert 'Converted 1 partition.' in legacy.adopt(node.config)


@pytest.mark.skipif(os.geteuid() != 0, reason='only root can give files to another user')
@pytest.mark.parametrize('formatted_by_root', [False, True])
def test_root_does_not_convert_the_files_of_another_user(cluster, formatted_by_root):
    node = cluster.single()
    node.stop()
    Path(node.data, 'old-0').mkdir()
    legacy.put_log(Path(node.data, 'old-0'), {0: legacy.message(1, 0, legacy.TIME, None, b'v')})
    for path in Path(node.data).rglob('*'):
        if not (formatted_by_root and path.name == 'meta.properties'):
            os.chown(path, 1001, 1001)
    before = contents(node.data)
    assert '1 partition must be converted' in legacy.adopt(node.config, '--dry-run')
    assert 'belong to user 1001' in legacy.adopt(node.config, status=1)
    assert contents(node.data) == before


def test_every_setting_in_the_way_is_named(cluster):
    node = cluster.add(1)
    node.format(cluster.cluster_id, '--standalone')
    assert 'Nothing needs converting' in legacy.adopt(node.config)

    def said(*settings):
        return legacy.adopt(node.config, *(word for s in settings for word in ('--override', s)), status=1)
    out = said('log.segment.bytes=1000', 'create.topic.policy.class.name=a.Policy', 'authorizer.class.name=a.Authorizer',
               'listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT', 'inter.broker.protocol.version=2.8',
               'sasl.enabled.mechanisms=GSSAPI,NTLM')
    for words in 'log.segment.bytes', 'a.Policy', 'a.Authorizer', 'NTLM', 'inter.broker.protocol.version was removed', '4 blockers':
        assert words in out
    assert 'ssl.keystore.location' in said('listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SSL')
    assert 'still kept in ZooKeeper' in said('process.roles=', 'zookeeper.connect=zk:2181')
    assert 'belongs to node 1' in said('node.id=2')
