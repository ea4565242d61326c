# SPDX-License-Identifier: Apache-2.0
"""A partition whose directory was replaced answers from its files, whichever request comes first."""
import shutil
import struct
from pathlib import Path

import pytest

import committed
import kraft
import wire

VALUES = [b'%d' % i for i in range(5)]
EARLIEST = -2
DELETE_RECORDS = 21


def eventually(call, expected):
    """Errors are retried, but the first answer must be the right one."""
    answer, = kraft.wait_for('an answer', lambda: (result := call())[0] == 0 and [result])
    assert answer[-1] == expected


@pytest.mark.parametrize('end', ['stop', 'kill', 'reboot'])
def test_the_first_request_sees_the_copy(cluster, end):
    node = cluster.single()
    homes = {name: Path(node.data, f'{name}-0') for name in ('start', 'end', 'write', 'foreign')}
    with wire.Client(node.port) as c:
        c.create_topics(['source', *homes], configs=[('retention.ms', '-1')])
        for offset, value in enumerate(VALUES):
            assert c.produce('source', wire.batch([value])) == (0, offset)
        for name in homes:
            assert c.produce(name, wire.batch([b'trimmed'])) == (0, 0)
            assert c.delete_records(name, 1) == (1, 0)
    (node.stop if end == 'stop' else node.kill)()
    if end == 'reboot':
        node.reboot()
    for name, home in homes.items():
        shutil.rmtree(home)
        shutil.copytree(Path(node.data, 'source-0'), home)
        if name != 'foreign':
            (home / 'partition.metadata').unlink()
        if end == 'reboot':  # nothing else tells a copy then
            (home / 'restored').touch()
    node.start()

    with wire.Client(node.port) as c:
        eventually(lambda: c.list_offset('start', EARLIEST), 0)
        eventually(lambda: c.list_offset('end', -1), len(VALUES))
        eventually(lambda: c.produce('write', wire.batch([b'new'])), len(VALUES))
        eventually(lambda: c.list_offset('foreign', -1), 0)
        assert [value for _, value in committed.read(c, 'start')] == VALUES
    log = node.log_tail(1000)
    assert log.count('adopted a log that was copied in log=end-0 start_offset=0 end_offset=5 ') == 1, log
    strays = [path.read_bytes() for path in Path(node.data).glob('foreign-0.*-stray/*.log')]
    copies = [data for data in strays if b'trimmed' not in data]  # after a crash, the journal's record of the replaced log is set aside too
    assert 'If it is a backup' in log and copies == [Path(node.data, 'source-0', f'{0:020}.log').read_bytes()], log


def test_a_backup_undoes_a_trim_of_several_partitions_after_a_kill(cluster, tmp_path):
    node = cluster.single()
    partitions = range(2)
    with wire.Client(node.port) as c:
        c.create_topics(['t'], partitions=len(partitions), configs=[('retention.ms', '-1')])
        for partition in partitions:
            assert c.produce('t', wire.batch(VALUES), partition) == (0, 0)
    node.stop()
    shutil.copytree(node.data, tmp_path / 'backup')
    node.start()
    with wire.Client(node.port) as c:
        for partition in partitions:
            eventually(lambda partition=partition: c.list_offset('t', EARLIEST, partition), 0)
        trims = wire.array([struct.pack('>iq', partition, 3) for partition in partitions])
        c.call(DELETE_RECORDS, 0, wire.array([wire.string('t') + trims]) + struct.pack('>i', 10000))
        assert [c.list_offset('t', EARLIEST, partition)[-1] for partition in partitions] == [3, 3]
    node.kill()
    for partition in partitions:
        shutil.copytree(tmp_path / 'backup' / f't-{partition}', Path(node.data, f't-{partition}'), dirs_exist_ok=True)
    node.start()
    with wire.Client(node.port) as c:
        for partition in partitions:
            eventually(lambda partition=partition: c.list_offset('t', EARLIEST, partition), 0)
