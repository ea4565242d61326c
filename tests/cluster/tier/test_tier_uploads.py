# SPDX-License-Identifier: Apache-2.0
"""Uploads by real nodes: large segments, Kafka's own tiered partitions, and metadata that is older than the store."""
import json
import os
import re
import shutil
import struct
import time
from pathlib import Path

import disaster
import kraft
import monitoring
import pytest
import remote_wire
import replicated
import wire
from foreign import as_left_by_kafka, contents

TIERED = {'remote.storage.enable': 'true', 'internal.segment.bytes': 1024, 'local.retention.bytes': 1024, 'retention.ms': -1}
KAFKA_STORAGE_ERROR = 56


def settings(store):
    return {'remote.log.storage.system.enable': 'true', 'rsm.config.storage.root': store, 'log.segment.delete.delay.ms': 0,
            'remote.log.manager.task.interval.ms': 50, 'log.retention.check.interval.ms': 50, 'kraft.remote.log.sweep.interval.ms': 200,
            'kraft.remote.log.presence.interval.ms': 50}


def names(store, pattern='*'):
    """Without the store's identity, which stays for good."""
    found = [Path(folder, name) for folder, _, files in os.walk(store) for name in files if Path(name).match(pattern)]
    return [path for path in found if not re.fullmatch(r'[^/]+/store/\w+', str(path.relative_to(store)))]


def listed(node, topic, what):
    with wire.Client(node.port) as client:
        return remote_wire.list_offset(client, topic, what).offset


def value(offset, mark=b'a'):
    return b'%s%05d' % (mark, offset) * 100


def batch_of(values):
    return wire.batch(values, time=int(time.time() * 1000))  # an old one would close the segment


def fill(node, topic, first, end, mark=b'a'):
    """Each record has a segment. Returns once all but the last are uploaded, and all but two have left the disk."""
    for offset in range(first, end):
        assert replicated.Brokers([node]).produce(topic, batch_of([value(offset, mark)])) == offset
    kraft.wait_for('local retention', lambda: listed(node, topic, remote_wire.LOCAL_START) >= end - 2)
    kraft.wait_for('upload', lambda: listed(node, topic, remote_wire.NEXT_UPLOAD) == end - 1)


def is_at_rest(store):
    """Whether each partition has one manifest and one head copy, which names it."""
    for partition in Path(store).glob('*/*/0'):
        manifests, head_copies = names(partition, '*.manifest'), names(partition / 'head')
        if len(manifests) != 1 or len(head_copies) != 1 or head_copies[0].name[:20] < manifests[0].name[:20]:
            return False
    return True


def wait_at_rest(store):
    """After fill: an old manifest goes only once the new one has its head copy."""
    kraft.wait_for('last head copy', lambda: is_at_rest(store))


def read(node, topic, end):
    """The batches from offset 0 on."""
    batches = []

    def more():
        with wire.Client(node.port) as client:
            (_, error, _, data), = client.fetch(topic, len(batches), max_wait=200)[2]
        assert error != wire.OFFSET_OUT_OF_RANGE
        while len(data) >= 12 and len(data) >= (size := 12 + struct.unpack_from('>i', data, 8)[0]):
            batches.append(data[:size])
            data = data[size:]
        return len(batches) >= end
    kraft.wait_for('records', more)
    return batches


def check_values(node, topic, values):
    assert all(expected in batch for expected, batch in zip(values, read(node, topic, len(values)), strict=True))


def create(node, topic, **configs):
    replicated.Brokers([node]).create_topic(topic, [[node.id]], TIERED | configs)


def lift_size_limit(node, topic):
    kraft.admin(node.address, 'topics', 'alter', topic, '-c', 'retention.bytes=-1')
    kraft.wait_for('new limit', lambda: '4000' not in json.dumps(disaster.ask(node, 'configs', 'describe', '--topic', topic)))


def health(node):
    return kraft.admin(node.address, 'health', check=False).stdout


def resume_cleanup(node):
    kraft.admin(node.address, 'cleanup', 'resume')


def back_up(node, path):
    disaster.ask(node, 'quorum', 'backup', path)
    return path


def test_a_segment_of_several_chunks_is_uploaded_from_the_disk(cluster, tmp_path):
    node = cluster.single(extra=settings(tmp_path))
    create(node, 't', **{'internal.segment.bytes': 9 << 20, 'local.retention.bytes': -2, 'remote.log.copy.disable': 'true'})
    batch = batch_of([os.urandom(700_001)])
    for _ in range(14):
        replicated.Brokers([node]).produce('t', batch)
    local = Path(node.data, 't-0', f'{0:020}.log')
    stored = local.read_bytes()
    with local.open('rb') as file:
        os.fsync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    kraft.admin(node.address, 'topics', 'alter', 't', '-c', 'remote.log.copy.disable=false', '-c', 'local.retention.bytes=700000')
    kraft.wait_for('local retention', lambda: listed(node, 't', remote_wire.LOCAL_START) >= 13)
    assert b''.join(read(node, 't', 13)[:13]) == stored


def test_what_kafka_has_tiered_stays_offline_beside_a_store(cluster, tmp_path):
    node = cluster.single(extra={'remote.log.storage.system.enable': 'true'})
    for topic in 'theirs', 'ours':
        create(node, topic)
        for offset in range(3):
            replicated.Brokers([node]).produce(topic, batch_of([value(offset)]))
    node.stop()
    theirs = Path(node.data, 'theirs-0')
    for path in theirs.glob(f'{0:020}.*'):
        path.unlink()
    as_left_by_kafka(node.data)
    before = contents(theirs)
    node.extra |= settings(tmp_path)
    node.write_config()
    fill(node.start(), 'ours', 3, 5)
    with wire.Client(node.port) as client:
        assert client.produce('theirs', wire.batch())[0] == KAFKA_STORAGE_ERROR
    node.stop()
    assert contents(theirs) == before
    assert len(list(tmp_path.glob('*/*/0'))) == 1


def test_a_restore_adopts_the_heads_that_its_backup_lacks(cluster, tmp_path):
    store = tmp_path / 'store'
    node = cluster.single(extra=settings(store))
    create(node, 'old', **{'retention.bytes': 4000})
    fill(node, 'old', 0, 4)
    backup = back_up(node, tmp_path / 'backup')
    lift_size_limit(node, 'old')
    fill(node, 'old', 4, 10)
    create(node, 'young')
    fill(node, 'young', 0, 10)
    wait_at_rest(store)
    node.stop()
    disaster.lose_metadata(node)
    disaster.succeed('restore', node, '--backup', backup)
    node.start()
    kraft.wait_for('adoption', lambda: listed(node, 'old', remote_wire.NEXT_UPLOAD) == 9)
    for topic in 'old', 'young':
        kraft.wait_for('adoption', lambda topic=topic: listed(node, topic, remote_wire.EARLIEST) == 0)
        check_values(node, topic, [value(offset) for offset in range(10)])
    kraft.wait_for('a status without the topic keys', lambda: 'frozen' in kraft.admin(node.address, 'tier', 'status', 'young', check=False).stdout)
    replicated.Brokers([node]).produce('old', batch_of([value(10)]))
    kraft.wait_for('upload', lambda: listed(node, 'old', remote_wire.NEXT_UPLOAD) == 10)  # retention comes before it
    assert listed(node, 'old', remote_wire.EARLIEST) == 0
    assert 'cleanup resume' in health(node)
    resume_cleanup(node)
    kraft.wait_for('the old limit', lambda: listed(node, 'old', remote_wire.EARLIEST) > 0)

    with wire.Client(node.port) as client:
        client.delete_topics(['old', 'young'])
    kraft.wait_for('empty store', lambda: not names(store))  # the branches were its own again


@pytest.mark.slow
def test_a_backup_that_starts_a_second_cluster_harms_neither(cluster, tmp_path):
    store = tmp_path / 'store'
    first = cluster.single(extra=settings(store))
    create(first, 't')
    fill(first, 't', 0, 6)
    backup = back_up(first, tmp_path / 'backup')
    fill(first, 't', 6, 10)
    wait_at_rest(store)
    first.stop()
    with kraft.Cluster() as other:
        second = other.add(1, extra=settings(store))
        second.write_config()
        disaster.succeed('restore', second, '--backup', backup)
        resume_cleanup(second.start())
        first.start()
        kraft.wait_for('realignment', lambda: listed(second, 't', remote_wire.LATEST) == 5)
        fill(second, 't', 5, 9, b'b')
        fill(first, 't', 10, 13)
        check_values(second, 't', [value(offset, b'a' if offset < 5 else b'b') for offset in range(9)])
        kept = set(names(store, '*.segment'))
        with wire.Client(second.port) as client:
            client.delete_topics(['t'])
        kraft.wait_for('deletion', lambda: kept - set(names(store, '*.segment')))
        second.stop()
    check_values(first, 't', [value(offset) for offset in range(13)])


def test_a_second_cluster_from_a_backup_cannot_delete_an_idle_tier(cluster, tmp_path):
    """The first cluster has committed nothing since the backup, so the store shows no sign of it."""
    store = tmp_path / 'store'
    first = cluster.single(extra=settings(store))
    create(first, 't')
    fill(first, 't', 0, 4)
    wait_at_rest(store)
    backup = back_up(first, tmp_path / 'backup')
    first.stop()
    theirs = set(names(store, '*.segment'))
    with kraft.Cluster() as other:
        second = other.add(1, extra=settings(store))
        second.write_config()
        disaster.succeed('restore', second, '--backup', backup)
        resume_cleanup(second.start())
        kraft.wait_for('realignment', lambda: listed(second, 't', remote_wire.LATEST) == 3)
        fill(second, 't', 3, 6, b'b')
        with wire.Client(second.port) as client:
            client.delete_topics(['t'])
        kraft.wait_for('deletion', lambda: set(names(store, '*.segment')) <= theirs)
        second.stop()
    assert set(names(store, '*.segment')) == theirs
    check_values(first.start(), 't', [value(offset) for offset in range(4)])


@pytest.mark.slow
def test_a_clone_of_the_disks_cannot_delete_an_idle_tier(cluster, tmp_path):
    """The interval of the leases is long, so that a stall of the machine does not look like a stop.

    The quorums are static, so the clone does not know the original's address. Otherwise it would find that and stop.
    """
    def add_only_voter(to):
        node = to.add(1, extra=patient)
        node.extra = patient | {'controller.quorum.bootstrap.servers': None, 'controller.quorum.voters': f'1@{node.host}:{node.controller_port}'}
        node.write_config()
        return node

    store = tmp_path / 'store'
    patient = settings(store) | {'kraft.remote.log.presence.interval.ms': 1000, 'kraft.remote.log.sweep.interval.ms': 3600000}
    first = add_only_voter(cluster)
    first.format(cluster.cluster_id)
    create(first.start(), 't')
    fill(first, 't', 0, 4)
    with kraft.Cluster() as other:
        clone = add_only_voter(other)
        with kraft.frozen(first):
            shutil.copytree(first.data, clone.data, dirs_exist_ok=True)
        clone.start()
        with wire.Client(clone.port) as client:
            assert client.delete_topics(['t']) == [('t', wire.NONE)]

        def is_deleted():
            """A clone that has moved to its own branch before the deletion removes that, and then its lease."""
            log = clone.log_tail(1000)
            return 'keeping them' in log or ('are never deleted' in log and len(names(store / cluster.cluster_id / 'presence')) == 1)
        kraft.wait_for('the end of the tier deletion', is_deleted, 60)
    check_values(first, 't', [value(offset) for offset in range(4)])


@pytest.mark.slow
def test_a_restore_does_not_adopt_the_head_of_a_second_cluster(cluster, tmp_path):
    def head_copies():
        return set(names(store, '0*-*-*'))

    def restore(node, backup):
        """Returns once the leader has committed a head."""
        before = head_copies()
        disaster.succeed('restore', node, '--backup', backup)
        resume_cleanup(node.start())
        kraft.wait_for('claim', lambda: head_copies() - before)

    store = tmp_path / 'store'
    first = cluster.single(extra=settings(store))
    create(first, 't')
    fill(first, 't', 0, 4)
    wait_at_rest(store)
    early = back_up(first, tmp_path / 'early')
    first.stop()
    disaster.lose_metadata(first)
    restore(first, early)
    wait_at_rest(store)
    late = back_up(first, tmp_path / 'late')
    first.stop()
    with kraft.Cluster() as other:
        second = other.add(1, extra=settings(store))
        second.write_config()
        restore(second, early)
        kraft.wait_for('realignment', lambda: listed(second, 't', remote_wire.LATEST) == 3)
        claimed = head_copies()
        kraft.admin(second.address, 'topics', 'alter', 't', '-c', 'retention.ms=1')
        kraft.wait_for('expiry', lambda: listed(second, 't', remote_wire.EARLIEST) == 3)
        kraft.wait_for('its head copy', lambda: head_copies() - claimed)
        second.stop()
    disaster.lose_metadata(first)
    restore(first, late)
    fill(first, 't', 4, 5)
    check_values(first, 't', [value(offset) for offset in range(5)])


def test_a_restored_topic_whose_tier_was_deleted_takes_writes(cluster, tmp_path):
    store = tmp_path / 'store'
    node = cluster.single(extra=settings(store))
    create(node, 't')
    fill(node, 't', 0, 4)
    backup = back_up(node, tmp_path / 'backup')
    with wire.Client(node.port) as client:
        client.delete_topics(['t'])
    kraft.wait_for('empty store', lambda: not names(store))
    node.stop()
    disaster.lose_metadata(node)
    assert 'that the store still has' in disaster.succeed('restore', node, '--backup', backup)
    node.start()
    kraft.wait_for('an empty tier', lambda: listed(node, 't', remote_wire.EARLIEST) == 3)
    assert replicated.Brokers([node]).produce('t', batch_of([value(3)])) == 3


def test_an_empty_mount_point_is_not_used_until_it_is_adopted(cluster, tmp_path):
    store = tmp_path / 'store'
    node = cluster.single(extra=settings(store))
    create(node, 'old')
    fill(node, 'old', 0, 4)
    node.stop()
    store.rename(tmp_path / 'share')
    store.mkdir()
    create(node.start(), 'new')
    for offset in range(4):
        replicated.Brokers([node]).produce('new', batch_of([value(offset)]))
    kraft.wait_for('the problem', lambda: "not the cluster's store" in health(node))
    assert kraft.admin(node.address, 'tier', 'status', check=False).returncode == 1
    assert not list(store.iterdir()) and listed(node, 'new', remote_wire.LOCAL_START) == 0

    assert "is now the cluster's store" in kraft.admin(node.address, 'tier', 'adopt', '1').stdout
    fill(node, 'new', 4, 5)
    kraft.wait_for('the loss', lambda: 'old-0: the store has lost the manifest' in health(node))


def test_a_dry_run_counts_the_records_that_only_the_store_holds(cluster, tmp_path):
    node = monitoring.single(cluster, settings(tmp_path))
    replicated.Brokers([node]).create_topic('t', [[1]], TIERED)
    fill(node, 't', 0, 6)

    def lost(*changes):
        done = kraft.admin(node.address, 'topics', 'alter', 't', *(f'--config={change}' for change in changes), '--dry-run', '-o', 'json')
        return [row['records'] for row in json.loads(done.stdout)['destroys']]
    assert lost('remote.storage.enable=false', 'remote.log.delete.on.disable=true') == [listed(node, 't', remote_wire.LOCAL_START)] == [4]
    assert lost('local.retention.bytes=1') == [0] and lost('local.retention.bytes=1GB') == []
    assert 'cannot be undone: the records of a tiered topic' in kraft.admin(node.address, 'topics', 'delete', 't', '--dry-run').stderr


def test_local_and_remote_retention_log_their_rules(cluster, tmp_path):
    node = cluster.single(extra=settings(tmp_path))
    brokers = replicated.Brokers([node])
    brokers.create_topic('t', [[1]], TIERED)
    for offset in range(4):
        brokers.produce('t', wire.batch([value(offset)]))
    monitoring.until('local retention', lambda: 'that the store has log=t-0 rule=local.retention.bytes from=0 ' in node.log_tail(200))
    kraft.admin(node.address, 'configs', 'alter', '--topic', 't', '--set', 'retention.ms=1000', '--yes')
    monitoring.until('remote retention', lambda: 'from the store log=t-0 rule=retention.ms from=0 ' in node.log_tail(200))
