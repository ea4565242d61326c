# SPDX-License-Identifier: Apache-2.0
"""The cleaner in running brokers. Its rules and the crash matrix are in tests/unit/storage."""
import gzip
import json
import random
import subprocess
from pathlib import Path

import pytest

import kraft
import records
import replicated
import wire

CLEANER = {'log.cleaner.backoff.ms': 50}
THROTTLE = 'log.cleaner.io.max.bytes.per.second'
BROKER, TOPIC = 4, 2


def create(node, topic, *configs, replicas=1):
    configs = ('cleanup.policy=compact', 'max.compaction.lag.ms=100', *configs)
    kraft.admin(node.address, 'topics', 'create', '--topic', topic, '--partitions', '1', '--replication-factor', str(replicas),
                *[word for c in dict(c.split('=') for c in configs).items() for word in ('--config', '='.join(c))])


def write(node, topic, table, count=3000, keys=200, codec='none'):
    """Updates random keys, in the topic and in `table`."""
    updates = [(f'key-{random.randrange(keys)}', f'{random.random():.40f}') for _ in range(count)]
    table.update(updates)
    subprocess.run(['kcat', '-b', node.address, '-P', '-t', topic, '-K', '=', '-z', codec, '-X', 'batch.num.messages=200'],
                   input=''.join(f'{k}={v}\n' for k, v in updates), text=True, check=True, timeout=60)
    return table


def read(node, topic):
    out = subprocess.check_output(['kcat', '-b', node.address, '-C', '-t', topic, '-K', '=', '-eq', '-X', 'check.crcs=true',
                                   '-X', 'fetch.wait.max.ms=10'], text=True, timeout=60)
    return [tuple(line.split('=')) for line in out.splitlines()]


def wait_compacted(node, topic, table):
    kraft.wait_for(f'compaction of {topic}', lambda: sorted(read(node, topic)) == sorted(table.items()), 60, 0.1)


def files(node, topic, pattern):
    return sorted(Path(node.data, f'{topic}-0').glob(pattern))


def alter(node, kind, name, key, value):
    with wire.Client(node.port) as c:
        assert c.alter_config(kind, name, key, value)[0] == 0


def uncleanable(node):
    return json.loads(kraft.admin(node.address, 'log-dirs', '--output', 'json').stdout)[0]['uncleanable']


def test_every_codec_is_compacted_with_more_keys_than_the_map_holds(cluster):
    node = cluster.single(extra={**CLEANER, 'log.cleaner.threads': 2, 'log.cleaner.dedupe.buffer.size': 9000})
    tables = {}
    for codec in records.CODECS:
        create(node, codec, 'compression.type=' + codec.replace('none', 'uncompressed'))
        tables[codec] = write(node, codec, {})
    for number, codec in enumerate(records.CODECS):
        wait_compacted(node, codec, tables[codec])
        assert files(node, codec, '*.log')[0].read_bytes()[22] & 7 == number
    kraft.wait_for('the last passes', lambda: node.log_tail(1000).count('clean_offset=3000') == len(tables))
    node.stop()
    assert 'zstd 0 3000' in Path(node.data, 'cleaner-offset-checkpoint').read_text()


@pytest.mark.parametrize('end', ['stop', 'kill'])
def test_a_throttled_pass_holds_up_neither_clients_nor_a_restart(cluster, end):
    node = cluster.single(extra=CLEANER)
    create(node, 't')
    table = write(node, 't', {}, 20000, 10**9)
    kraft.wait_for('the first pass', lambda: 'clean_offset=20000' in node.log_tail())
    alter(node, BROKER, '', THROTTLE, '10000')  # the next pass would take minutes
    write(node, 't', table, 20, 2)
    kraft.wait_for('a pass under way', lambda: files(node, 't', '*.cleaned'))
    write(node, 't', table, 20, 2)
    assert len(read(node, 't')) > len(table)
    getattr(node, end)()
    assert bool(files(node, 't', '*.cleaned')) == (end == 'kill')
    node.start()
    assert dict(read(node, 't')) == table
    alter(node, BROKER, '', THROTTLE, '1e9')
    wait_compacted(node, 't', table)


def test_an_uncleanable_partition_is_reported_and_retried_and_stops_no_other(cluster):
    node = cluster.single(extra=CLEANER)
    create(node, 'bad', 'cleanup.policy=delete')
    table = write(node, 'bad', {})
    with open(files(node, 'bad', '*.log')[0], 'r+b', buffering=0) as segment:
        intact = segment.read(80)
        segment.seek(70)
        segment.write(b'damage')
        alter(node, TOPIC, 'bad', 'cleanup.policy', 'compact')
        [found] = kraft.wait_for('an uncleanable partition', lambda: uncleanable(node), step=0.1)
        assert found['topic'] == 'bad' and '00000000000000000000.log is damaged at byte 0' in found['reason']
        assert 'broker 1 cannot compact bad-0' in kraft.admin(node.address, 'log-dirs').stdout
        create(node, 'good')
        wait_compacted(node, 'good', write(node, 'good', {}))
        assert found['reason'] in node.log_tail(200)
        segment.seek(0)
        segment.write(intact)
    kraft.wait_for('the end of the report', lambda: not uncleanable(node))  # readers get CORRUPT_MESSAGE until the range is read again
    wait_compacted(node, 'bad', table)


def test_old_timestamps_do_not_cause_a_pass_for_every_append(cluster):
    node = cluster.single(extra=CLEANER)
    with wire.Client(node.port) as c:
        c.create_topics(['replayed'], configs=[('cleanup.policy', 'compact')])
        assert c.produce('replayed', wire.batch(records=wire.record(0, b'v', b'k'), time=1)) == (0, 0)
    create(node, 'live')
    wait_compacted(node, 'live', write(node, 'live', {}))
    assert len(files(node, 'replayed', '*.log')) == 1


def test_compact_and_delete_together(cluster):
    node = cluster.single(extra={**CLEANER, 'log.retention.check.interval.ms': 100})
    create(node, 't', 'cleanup.policy=compact,delete')
    wait_compacted(node, 't', write(node, 't', {}))
    alter(node, TOPIC, 't', 'retention.ms', '1')
    kraft.wait_for('retention', lambda: [f.name for f in files(node, 't', '*.log')] == [f'{3000:020}.log'])


def test_a_follower_catches_up_over_gaps_and_then_leads(cluster):
    brokers = replicated.start(cluster, 2, extra=CLEANER)
    leader, follower = brokers.nodes
    create(leader, 't', replicas=2)
    table = write(leader, 't', {})
    follower.stop()
    wait_compacted(leader, 't', write(leader, 't', table, 10000, 100))
    follower.start()
    brokers.wait_isr('t', [leader.id, follower.id])
    leader.stop()
    follower.kill()
    follower.start()
    wait_compacted(follower, 't', table)
    assert not files(follower, 't', '*.cutoff')


def test_max_decompressed_message_bytes_limits_each_record(cluster):
    def packed(values):
        return wire.batch(values, gzip.compress(b''.join(wire.record(i, v) for i, v in enumerate(values))), attributes=1)
    with wire.Client(cluster.single().port) as c:
        c.create_topics(['t'], configs=[('max.decompressed.message.bytes', '20000')])
        assert c.produce('t', packed([b'x' * 1000] * 100)) == (0, 0)
        assert c.produce('t', packed([b'x', b'x' * 20001]))[0] == wire.INVALID_RECORD
        assert c.end_offset('t') == 100


@pytest.mark.parametrize('compacted_beyond', [True, False])
def test_a_follower_gets_back_what_lost_records_had_replaced(cluster, compacted_beyond):
    brokers = replicated.start(cluster, 2, extra=CLEANER)
    brokers.create_topic('t', [[11, 12]], {'cleanup.policy': 'compact', 'max.compaction.lag.ms': 100})
    brokers.wait_leader('t')
    brokers.wait_isr('t', [11, 12])
    table = write(brokers[11], 't', {}, count=100, keys=20)
    wait_compacted(brokers[11], 't', table)
    if not compacted_beyond:
        alter(brokers[11], TOPIC, 't', 'max.compaction.lag.ms', '86400000')
    brokers[12].stop()
    lost = write(brokers[11], 't', dict(table), count=5, keys=20)
    if compacted_beyond:
        wait_compacted(brokers[11], 't', lost)
    brokers[11].stop()
    brokers[12].start()
    kraft.admin(brokers[12].address, 'topics', 'elect', '--topic', 't', '--unclean')
    brokers[11].start()
    brokers.wait_isr('t', [11, 12])
    brokers[12].stop()
    brokers.wait_leader('t')
    assert dict(read(brokers[11], 't')) == table
    assert ('copying the log again' in brokers[11].log_tail(1000)) == compacted_beyond
    kraft.wait_for('the loss', lambda: 'cause=truncated broker=11 from=100 to=105' in brokers.controllers[0].log_tail(1000))
    assert files(brokers[11], 't', '*committed*')
