# SPDX-License-Identifier: Apache-2.0
"""Promotion, planned switches and failback between two sites."""
import itertools
import json
import struct
import threading
import time
from pathlib import Path

import committed
import kraft
import monitoring
import pytest
import remote_wire
import txn_wire
import wire
from sites import until, wait_equal


class Writer(threading.Thread):
    """Numbers records over the partitions. When a site refuses one, it tries the other."""

    def __init__(self, topic, partitions, *both):
        super().__init__(daemon=True)
        self.topic, self.partitions, self.both = topic, partitions, both
        self.acked, self.longest_pause, self.ended = [], 0, threading.Event()

    def run(self):
        with wire.Client(self.both[0][1].port, 60) as first, wire.Client(self.both[1][1].port, 60) as second:
            clients, last = itertools.cycle((first, second)), time.monotonic()
            client = next(clients)
            while not self.ended.wait(0.002):
                partition, value = len(self.acked) % self.partitions, b'%d' % len(self.acked)
                error, offset = client.produce(self.topic, wire.batch([value]), partition, timeout=60000)
                if error:
                    client = next(clients)
                    continue
                self.acked.append((partition, offset, value))
                self.longest_pause, last = max(self.longest_pause, time.monotonic() - last), time.monotonic()

    def wait_for_more(self):
        goal = len(self.acked) + max(50, self.partitions)
        until('more records', lambda: len(self.acked) >= goal)


def stored(site, topic, partitions):
    return sorted((partition, offset, value) for partition in range(partitions) for batch in site.batches(topic, partition)
                  if not struct.unpack_from('>h', batch, 21)[0] & committed.CONTROL for offset, _, value in committed.records(batch))


def cutoff_files(site, topic):
    return sorted(Path(site[1].data).glob(f'{topic}-[0-9]*/*.cutoff'))


@pytest.mark.parametrize('partitions', [3, pytest.param(1000, marks=[pytest.mark.extended, pytest.mark.timeout(600)])])
def test_a_planned_switch_and_back_under_load_loses_and_repeats_nothing(east, west, partitions):
    name = f'switch{partitions}x'
    east.create_topic(name, [[1]] * partitions)
    west.mirror(name, east)
    writer = Writer(name, partitions, east, west)
    writer.start()
    try:
        for old, new in ((east, west), (west, east)):
            writer.wait_for_more()
            monitoring.commit(old.nodes, name, name, position := old.offset(name))
            writer.longest_pause = 0
            new.admin('mirror', 'reverse', name)
            writer.wait_for_more()
            print(f'writes paused for {writer.longest_pause:.2f} s')
            assert new.committed(name, name) == position
            assert old.try_to_write(name) == wire.POLICY_VIOLATION
            assert (old.status(name)['state'], new.status(name).get('state')) == ('mirroring', None)
    finally:
        writer.ended.set()
        writer.join()
    wait_equal(east, west, name, partitions)
    assert stored(west, name, partitions) == sorted(writer.acked)
    assert cutoff_files(east, name) + cutoff_files(west, name) == []


def test_reverse_changes_nothing_unless_it_reaches_the_source_and_the_mirror_runs(east, west):
    east.create_topic('careful', [[1]])
    west.mirror('careful', east)
    assert 'is not the source' in west.admin('mirror', 'reverse', 'careful', '--source-server', west.bootstrap, check=False).stderr
    west.admin('mirror', 'pause', 'careful')
    assert 'nothing was changed: careful-0 is paused' in west.admin('mirror', 'reverse', 'careful', check=False).stderr
    assert east.try_to_write('careful') == wire.NONE


def test_an_interrupted_switch_can_be_finished_or_canceled(east, west):
    for name in ('finish', 'cancel'):
        east.create_topic(name, [[1]])
        east.write(name, b'before')
        west.mirror(name, east)
        producer = txn_wire.Producer(east.nodes, name)
        assert producer.send(name, 'open') == 0  # which keeps the switch from finishing
        until('draining', lambda name=name: 'Run this command again' in west.admin('mirror', 'reverse', name, '--wait', '1', check=False).stderr
              and west.status(name)['state'] == 'draining')
        assert (east.try_to_write(name), west.try_to_write(name)) == (wire.POLICY_VIOLATION,) * 2
        if name == 'cancel':
            west.admin('mirror', 'resume', name)
            east.promote(name, '--force')
        assert producer.end() == 0
        if name == 'finish':
            west.admin('mirror', 'reverse', name)
        (west if name == 'finish' else east).write(name, b'after')
        wait_equal(east, west, name)
        assert east.values(name) == west.values(name) == ['before', 'open', 'after']


def test_a_forced_promotion_aborts_open_transactions_and_failback_keeps_the_tail(east, west):
    east.create_topic('forced', [[1]])
    east.write('forced', b'both')
    producer = txn_wire.Producer(east.nodes, 'forced')
    assert producer.send('forced', 'open') == 0
    west.mirror('forced', east)
    wait_equal(east, west, 'forced')
    with east.cut_off():
        east.write('forced', b'tail-1', b'tail-2')
        monitoring.commit(east.nodes, 'ahead', 'forced', 4)
        with kraft.frozen(east[1]):
            started = time.monotonic()
            text = west.admin('mirror', 'promote', 'forced', '--force').stdout
            west.write('forced', b'new')
            print(f'writable after {time.monotonic() - started:.2f} s')
            assert 'may have committed' in text and text.splitlines()[-1].split() == ['forced', '0', str(producer.id), '1']
            assert west.values('forced') == ['both', 'new']
        assert producer.end() == 0
    until('the marker', lambda: east.offset('forced') == 5)

    west.admin('mirror', 'reverse', 'forced')
    west.write('forced', b'newer')
    wait_equal(west, east, 'forced')
    assert east.values('forced') == ['both', 'new', 'newer']
    until('the lowered group', lambda: east.committed('ahead', 'forced') == 2)
    west.admin('replay', '--topic', 'forced', '--partition', '0', *cutoff_files(east, 'forced'))
    assert west.values('forced') == ['both', 'new', 'newer', 'tail-1', 'tail-2']


def test_a_failback_cuts_all_of_a_partition_that_was_never_mirrored(east, west):
    east.create_topic('grown', [[1]])
    west.mirror('grown', east)
    west.promote('grown', '--force')
    east.admin('topics', 'alter', 'grown', '--partitions', '2')
    east.write('grown', b'tail', partition=1)
    east.mirror('grown', west, '--failback')
    until('the advice', lambda: 'add partitions' in str(east.status('grown')['problems']))
    west.admin('topics', 'alter', 'grown', '--partitions', '2')
    west.write('grown', b'new', partition=1)
    wait_equal(west, east, 'grown', 2)
    assert len(cutoff_files(east, 'grown')) == 1


def test_a_failback_stops_if_the_tier_starts_beyond_the_fork(east, west):
    east.create_topic('expired', [[1]], {'remote.storage.enable': 'true', 'internal.segment.bytes': 1024, 'local.retention.bytes': 1})
    west.mirror('expired', east)
    west.promote('expired', '--force')
    west.write('expired', b'new')
    east.write('expired', *[b'v' * 600] * 4)
    with wire.Client(east[1].port) as client:
        until('local retention', lambda: remote_wire.list_offset(client, 'expired', remote_wire.LOCAL_START).offset >= 3)
        assert client.delete_records('expired', 4) == (4, wire.NONE)
    until('an empty tier', lambda: json.loads(east.admin('tier', 'status', 'expired', '-o', 'json').stdout)['topics'][0]['remote_segments'] == 0)
    east.mirror('expired', west, '--failback')
    assert 'uploaded' in east.wait_partition('expired', 'expired', state='stopped')['reason']


def test_a_switch_and_back_leaves_what_only_the_standby_has_kept(east, west):
    east.create_topic('archive', [[1]])
    east.write('archive', b'old')
    west.mirror('archive', east, '--keep')
    wait_equal(east, west, 'archive')
    with wire.Client(east[1].port) as client:
        assert client.delete_records('archive', 1) == (1, wire.NONE)
    for new in (west, east):
        new.admin('mirror', 'reverse', 'archive')
    end = east.write('archive', b'new')[0] + 1
    west.wait_partition('archive', 'archive', end_offset=end)
    assert west.values('archive') == ['old', 'new']


def test_a_switch_waits_for_every_topic_to_be_read_only_at_the_source(east, west):
    for topic in ('fence', 'fence-late'):
        east.create_topic(topic, [[1]])
    west.mirror('fence', east)
    east.mirror('fence', west, '--failback', '--exclude', 'fence-late')
    west.admin('mirror', 'promote', 'fence', '--wait', '0', check=False)
    until('the wait', lambda: 'fence-late-0 is not read-only' in str(west.status('fence')['problems']))
    east.wait_partition('fence', 'fence', state='waiting')
    west.admin('topics', 'delete', 'fence')  # its new copy has another id
    east.admin('mirror', 'alter', 'fence', '--unset', 'exclude')
    west.promote('fence')
    west.write('fence', b'v')
    wait_equal(west, east, 'fence')


def test_each_switch_forgets_the_producers_of_the_other_site(east, west):
    east.create_topic('chain', [[1]])
    batch = wire.batch([b'first'], producer=(7, 0, 0))
    east.produce('chain', batch)
    west.mirror('chain', east)
    for new in (west, east):
        new.admin('mirror', 'reverse', 'chain')
        offset = new.produce('chain', batch)
        assert new.produce('chain', batch) == offset  # a retry is still recognized
    assert east.values('chain') == ['first'] * 3
