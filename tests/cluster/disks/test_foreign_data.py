# SPDX-License-Identifier: Apache-2.0
"""Data that Kraft does not understand stays byte for byte as it is, and the log says why."""
import os
import re
import shutil
import struct
import subprocess
from pathlib import Path

import pytest

import kraft
import legacy
import replicated
import wire
from foreign import as_left_by_kafka, contents, refusal

KAFKA_DIRS = Path(os.environ.get('KRAFT_SHARED', Path(kraft.TOP).parent / 'shared')) / 'dirs' / 'kafka-4.4-clean.tar.zst'
SEGMENT_RECORDS = 3
KAFKA_STORAGE_ERROR = 56


def segment(folder, base):
    return folder / f'{base:020}.log'


def batches(data):
    while data:
        size = 12 + struct.unpack_from('>i', data, 8)[0]
        yield data[:size]
        data = data[size:]


def write_segments(node, topic, *configs):
    """Offsets 0 to 8, three to a segment."""
    kraft.admin(node.address, 'topics', 'create', '--topic', topic, '--partitions', '1', '--config', 'segment.bytes=1048576',
                '--config', 'retention.ms=-1', *(word for config in configs for word in ('--config', config)))
    replicated.Brokers([node]).wait_topic(topic)
    for _ in range(3 * SEGMENT_RECORDS):
        replicated.Brokers([node]).produce(topic, wire.batch([b'x' * 300_000]))
    return Path(node.data, f'{topic}-0')


def old_message(offset, magic):
    return legacy.message(magic, offset, 0, None, b'v')


def replace_batch(base, index, change):
    def edit(folder):
        parts = list(batches(segment(folder, base).read_bytes()))
        parts[index] = change(parts[index])
        segment(folder, base).write_bytes(b''.join(parts))
        return segment(folder, base)
    return edit


def overwrite(pattern, at, new):
    def edit(folder):
        path = max(folder.glob(pattern))
        old = path.read_bytes()
        path.write_bytes(old[:at] + new + old[at + len(new):])
        return path.resolve()
    return edit


def widen_first_segment(folder):
    segment(folder, 3).unlink()
    segment(folder, 6).unlink()
    segment(folder, 2**31 + 10).touch()
    return replace_batch(0, 2, lambda batch: struct.pack('>q', 2**31 + 9) + batch[8:])(folder)


FOREIGN = [  # what is changed, whether it is still recognized after a crash, and what the message says
    (replace_batch(0, 0, lambda _: old_message(0, 0)), True, 'v0 or v1'),
    (replace_batch(3, 0, lambda _: old_message(3, 1)), True, 'v0 or v1'),
    (replace_batch(6, 0, lambda _: old_message(6, 1)), True, 'v0 or v1'),
    (replace_batch(6, 2, lambda _: old_message(8, 1)), True, 'v0 or v1'),
    (replace_batch(3, 0, lambda batch: batch[:16] + b'\3' + bytes(len(batch) - 17)), True, 'format version'),
    (widen_first_segment, True, '2^31'),
    (overwrite('../recovery-point-offset-checkpoint', 0, b'1\nanother layout\n'), True, 'format version'),
    (overwrite('../log-start-offset-checkpoint', 0, b'1'), False, 'format version'),
    (overwrite('leader-epoch-checkpoint', 0, b'1'), False, 'format version'),
    (overwrite('partition.metadata', len('version: '), b'1'), False, 'format version'),
    (overwrite('*.snapshot', 0, b'\0\2'), False, 'format version'),
]


def test_unknown_formats_stop_the_start_but_flipped_bits_do_not(cluster):
    node = cluster.single()
    folder = write_segments(node, 't')
    node.stop()
    original = shutil.copytree(node.data, Path(cluster.root, 'original'))

    def restore(crashed):
        shutil.rmtree(node.data)
        shutil.copytree(original, node.data)
        as_left_by_kafka(node.data, crashed)

    for edit, after_crash, words in FOREIGN:
        for crashed in {False, after_crash}:
            restore(crashed)
            path = edit(folder)
            message = refusal(node, node.data)
            assert str(path) in message and words in message and 'left untouched' in message

    restore(crashed=True)
    overwrite('../recovery-point-offset-checkpoint', 0, b'1')(folder)
    overwrite('*.log', 16, b'\3')(folder)
    node.start()


def test_a_tiered_partition_stays_offline_and_untouched(cluster):
    node = cluster.single(extra={'remote.log.storage.system.enable': 'true'})
    tiered, _, _ = (write_segments(node, topic, 'remote.storage.enable=true') for topic in ('tiered', 'local', 'trimmed'))
    kraft.admin(node.address, 'topics', 'trim', '--topic', 'trimmed', '--partition', '0', '--before', '4')
    node.stop()
    for path in tiered.glob(f'{0:020}.*'):
        path.unlink()
    as_left_by_kafka(node.data)
    before = contents(tiered)

    for end, stop in enumerate((node.kill, node.stop, node.stop), 9):
        node.start()
        assert re.search('stays offline.*tiered-0 .*remote storage', node.log_tail(200))
        with wire.Client(node.port) as client:
            assert client.produce('tiered', wire.batch())[0] == KAFKA_STORAGE_ERROR
        for topic in 'local', 'trimmed':
            assert replicated.Brokers([node]).produce(topic, wire.batch()) == end
        stop()
        assert contents(tiered) == before
        assert 'tiered 0 9\n' in Path(node.data, 'replication-offset-checkpoint').read_text()

    (tiered / 'leader-epoch-checkpoint').unlink()  # what the message advises for a topic that is not tiered
    assert replicated.Brokers([node.start()]).produce('tiered', wire.batch()) == 9


@pytest.mark.skipif(not KAFKA_DIRS.exists(), reason=f'{KAFKA_DIRS} is missing; set KRAFT_SHARED')
@pytest.mark.parametrize('quorum', ['dynamic', 'pruned static', 'no quorum-state'])
def test_a_kafka_controllers_directory_is_taken_over(cluster, quorum):
    subprocess.run(['tar', '-C', cluster.root, '-xf', KAFKA_DIRS], check=True)
    root = Path(cluster.root, 'clean')
    metadata = root / 'd1' / '__cluster_metadata-0'
    node = cluster.add(1, extra={'log.dirs': f'{root}/d1,{root}/d2', 'log.retention.ms': -1})
    if quorum == 'pruned static':
        node.extra |= {'controller.quorum.bootstrap.servers': None, 'controller.quorum.voters': f'1@{node.bootstrap}'}
        newest = max(metadata.glob('*.checkpoint'))
        header, *rest = batches(newest.read_bytes())
        for path in metadata.glob('0*'):
            path.unlink()
        offset, parts = 1, [wire.batch(records=header[61:62 + header[61] // 2], attributes=0x20)]  # without the voters
        for batch in rest:
            if batch is rest[-1] or not batch[22] & 0x20:
                parts.append(struct.pack('>q', offset) + batch[8:])
                offset += struct.unpack_from('>i', batch, 57)[0]
        newest.write_bytes(b''.join(parts))
        segment(metadata, int(newest.name[:20])).touch()
        (metadata / 'quorum-state').write_text('{"leaderId":1,"leaderEpoch":4,"votedId":1,"data_version":0}')
    elif quorum == 'dynamic':
        for path in sorted(metadata.glob('*.checkpoint'))[2:]:  # the topics are younger than what remains
            path.unlink()
    else:
        (metadata / 'quorum-state').unlink()
    node.write_config()
    if quorum == 'no quorum-state':
        assert re.search('quorum-state is missing.*left untouched', refusal(node, root))
        return
    for _ in range(2):
        node.start()
        assert replicated.Brokers([node]).produce('trimmed', wire.batch()) >= 5000
        node.stop()
        assert not list(root.glob('*/*-stray'))


@pytest.mark.skipif(not KAFKA_DIRS.exists(), reason=f'{KAFKA_DIRS} is missing; set KRAFT_SHARED')
@pytest.mark.parametrize('name', ['clean', 'crashed'])
def test_what_kraft_understands_of_kafkas_is_served(cluster, name):
    subprocess.run(['tar', '-C', cluster.root, '-xf', KAFKA_DIRS.with_name(f'kafka-4.4-{name}.tar.zst')], check=True)
    root = Path(cluster.root, name)
    for snapshot in sorted(root.glob('d1/__cluster_metadata-0/*.checkpoint'))[1:]:
        snapshot.unlink()
    node = cluster.add(1, extra={'log.dirs': f'{root}/d1,{root}/d2', 'log.retention.ms': -1, 'remote.log.storage.system.enable': 'true'})
    node.write_config()
    node.start()
    assert 'left untouched' not in node.log_tail(1000)
    assert replicated.Brokers([node]).produce('trimmed', wire.batch()) == 5000
