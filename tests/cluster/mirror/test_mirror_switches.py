# SPDX-License-Identifier: Apache-2.0
"""Promotion, planned switches and failback between two sites."""
import contextlib
import itertools
import json
import socket
import struct
import subprocess
import threading
import time
from pathlib import Path

import committed
import confluent_kafka
import kraft
import monitoring
import pytest
import txn_wire
import wire
from sites import SINGLE, Site, keyed, until, wait_equal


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


def test_a_repeated_reverse_confirms_the_switch_and_does_not_switch_back(east, west):
    east.create_topic('repeated', [[1]])
    west.mirror('repeated', east)
    wait_equal(east, west, 'repeated')
    done = east.admin('mirror', 'reverse', 'repeated', '--source-server', west.bootstrap, check=False)
    assert done.returncode == 1 and 'no finished switch' in done.stderr
    west.admin('mirror', 'reverse', 'repeated')
    done = west.admin('mirror', 'reverse', 'repeated', check=False)
    assert done.returncode == 1 and 'To confirm such a switch' in done.stderr
    again = 'mirror', 'reverse', 'repeated', '--source-server', east.bootstrap
    assert 'was reversed before' in west.admin(*again).stdout
    assert (east.try_to_write('repeated'), west.try_to_write('repeated')) == (wire.POLICY_VIOLATION, wire.NONE)
    east.promote('repeated', '--force')
    assert west.admin(*again, check=False).returncode == 1


def in_background(site, *args):
    return subprocess.Popen([kraft.tool('kraft-admin'), '-b', site.bootstrap, *args], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                            stderr=subprocess.DEVNULL)


def phase(site, name):
    return (site.status(name).get('switch') or {}).get('phase')


@contextlib.contextmanager
def held_after_the_fence(east, west, name):
    """A switch without its command. The transaction of the producer that it yields began too late for the checks, and keeps it from ending."""
    early, late = (txn_wire.Producer(east.nodes, f'{name}-{which}') for which in ('early', 'late'))
    assert early.send(name, 'aborted') == 0
    wait_equal(east, west, name)
    with in_background(west, 'mirror', 'reverse', name, '--deadline', '600') as command:
        until('the checks', lambda: 'stays open' in str(west.status(name)['problems']) and phase(east, name))
        command.kill()
    assert late.send(name, 'open') == early.end(commit=False) == 0
    until('the fence', lambda: (rows := east.status(name)['partitions']) and rows[0]['state'] == 'waiting' and rows[0]['end_offset'] == 4)
    west.wait_partition(name, name, end_offset=4)
    yield late


def test_a_transaction_that_stays_open_keeps_a_switch_from_fencing_until_it_is_undone(east, west):
    east.create_topic('stuck', [[1]])
    assert txn_wire.Producer(east.nodes, 'stuck').send('stuck', 'open') == 0
    west.mirror('stuck', east)
    wait_equal(east, west, 'stuck')
    with in_background(west, 'mirror', 'reverse', 'stuck', '--deadline', '600') as command:
        until('the obstacle', lambda: 'transaction that stays open' in str(west.status('stuck')['problems']) and phase(east, 'stuck'))
        command.kill()
    assert east.status('stuck')['switch']['id'] == west.status('stuck')['switch']['id']
    east.write('stuck', b'still writable')
    west.admin('mirror', 'resume', 'stuck')
    until('the end at the source', lambda: 'state' not in east.status('stuck'))
    done = west.admin('mirror', 'reverse', 'stuck', '--deadline', '1', check=False)
    assert done.returncode == 1 and 'its deadline has passed' in done.stderr and 'Both clusters are as they were' in done.stderr
    assert (east.try_to_write('stuck'), west.try_to_write('stuck')) == (wire.NONE, wire.POLICY_VIOLATION)


@pytest.mark.parametrize('ending', ['finish', 'cancel', 'force'])
def test_a_switch_that_lost_its_command_after_the_fence_leaves_one_site_writable(east, west, ending):
    name = f'half{ending}'
    east.create_topic(name, [[1]])
    east.write(name, b'before')
    west.mirror(name, east)
    with held_after_the_fence(east, west, name) as producer:
        assert (east.try_to_write(name), west.try_to_write(name)) == (wire.POLICY_VIOLATION,) * 2
        if ending == 'cancel':
            west.admin('mirror', 'resume', name)
        if ending == 'force':
            assert east.promote(name, '--force')['partitions'][0]['fork_offset'] == 4
            until('the end at the standby', lambda: phase(west, name) == 'undone')
        assert producer.end() == 0
    writer, reader = (west, east) if ending == 'finish' else (east, west)
    until('writes', lambda: writer.wait_partition(name, name, state='promoted') if ending == 'finish' else phase(east, name) in (None, 'done'))
    writer.write(name, b'after')
    wait_equal(writer, reader, name)
    assert reader.try_to_write(name) == wire.POLICY_VIOLATION
    assert east.values(name) == west.values(name) == ['before', 'open', 'after']


def test_a_fence_is_a_problem_before_the_deadline_once_the_standby_is_silent(east, west):
    east.create_topic('orphan', [[1]])
    east.write('orphan', b'before')
    west.mirror('orphan', east)
    with held_after_the_fence(east, west, 'orphan') as producer:
        west[1].stop()
        until('the problem', lambda: 'mirror_writable_nowhere' in str(east.status('orphan')['problems']))
        east.admin('mirror', 'resume', 'orphan')
        assert producer.end() == 0
    west[1].start()


@pytest.mark.parametrize('paused', [False, True])
def test_health_hides_no_topic_that_is_writable_twice_after_a_promotion_or_restart(east, west, paused):
    name = 'dozed' if paused else 'forgot'

    def check():
        report = json.loads(west.admin('health', '-o', 'json', check=False).stdout)
        if any(row['problem'] == 'mirror_writable_twice' and row['mirror'] == name for row in report['problems']):
            return 'twice'
        return 'unchecked' if any(name in row['message'] for row in report['not_checked']) else 'clean'

    east.create_topic(name, [[1]])
    east.create_topic(f'{name}-copy', [[1]])
    west.mirror(name, east)
    west.wait_partition(name, name, state='copying')
    assert check() == 'clean'
    west.promote(name, '--force', *(['--topics', name] if paused else []))
    assert check() != 'clean'
    if paused:
        west.admin('mirror', 'pause', name)
    east.write(name, b'tail')
    until('the tail', lambda: west.status(name)['source_ahead'] == 1)
    west[1].stop()
    with kraft.frozen(east[1]):
        west[1].start()
        report = json.loads(west.admin('health', '-o', 'json', check=False).stdout)
        assert not report['complete'] and name in str(report['not_checked'])
        assert check() == 'twice'
        assert west.status(name)['source_ahead'] == 1
    until('a round', lambda: west.status(name)['writers_checked'])
    assert check() == 'twice'


def test_a_promoted_standby_reports_the_writes_that_reach_its_source_from_a_third_site(east, west, cluster):
    north = Site([cluster.single(extra=dict(SINGLE))])
    east.create_topic('third', [[1]])
    east.write('third', b'all')
    west.mirror('third', east)
    wait_equal(east, west, 'third')
    north.mirror('third', west)
    wait_equal(west, north, 'third')
    north.promote('third', '--force')
    until('a clean check', lambda: not north.status('third')['problems'])
    east.write('third', b'lacking')
    until('the problem', lambda: 'mirror_writable_twice' in str(north.status('third')['problems']))
    assert 'that this cluster lacks' in north.admin('mirror', 'delete', 'third', check=False).stderr


def test_two_sites_that_were_both_promoted_say_so_and_meet_at_the_first_fork(east, west):
    east.create_topic('brain', [[1]])
    east.write('brain', b'both')
    west.mirror('brain', east)
    wait_equal(east, west, 'brain')
    with held_after_the_fence(east, west, 'brain') as producer:
        east.promote('brain', '--force')
        west.promote('brain', '--force')
        assert producer.end() == 0
    east.write('brain', b'east')
    west.write('brain', b'west')
    for site in (east, west):
        until('the problem', lambda site=site: 'mirror_writable_twice' in str(site.status('brain')['problems']))
    plan = json.loads(east.admin('mirror', 'reverse', 'brain', '-o', 'json').stdout)['plan']
    assert [(cut['fork_offset'], cut['records']) for cut in plan['cuts']] == [(4, 3)]  # two markers and a record
    wait_equal(east, west, 'brain')
    assert west.values('brain') == ['both', 'open', 'east']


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
            assert 'may have committed' in text and ['forced', '0', str(producer.id), '1'] in map(str.split, text.splitlines())
            assert west.values('forced') == ['both', 'new']
        assert producer.end() == 0
    until('the marker', lambda: east.offset('forced') == 5)

    plan = west.admin('mirror', 'reverse', 'forced', '--dry-run').stdout
    assert plan.splitlines()[3].split()[:4] == ['forced', '0', '2', '3'] and 'state' not in east.status('forced')
    west.admin('mirror', 'reverse', 'forced')
    west.write('forced', b'newer')
    wait_equal(west, east, 'forced')
    assert east.values('forced') == ['both', 'new', 'newer']
    until('the lowered group', lambda: east.committed('ahead', 'forced') == 2)
    west.admin('replay', '--topic', 'forced', '--partition', '0', *cutoff_files(east, 'forced'))
    assert west.values('forced') == ['both', 'new', 'newer', 'open', 'tail-1', 'tail-2']  # the transaction had committed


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
    east.wait_partition('fence', 'fence', state='waiting')
    west.admin('mirror', 'promote', 'fence', '--wait', '0', '--quiet-for', '0', check=False)
    until('the wait', lambda: 'fence-late-0 is not read-only' in str(west.status('fence')['problems']))
    west.admin('topics', 'delete', 'fence')  # its new copy has another id
    east.admin('mirror', 'alter', 'fence', '--unset', 'exclude')
    west.promote('fence')
    west.write('fence', b'v')
    wait_equal(west, east, 'fence')


@pytest.mark.slow
def test_a_promotion_waits_for_a_fence_that_is_announced_but_late(east, west):
    west.admin('mirror', 'create', 'soon', '--source', east[1].address, '--topics', 'soon')
    east.admin('mirror', 'create', 'soon', '--source', west[1].address, '--topics', 'soon', '--failback', '--exclude', 'unrelated')
    until('the contact', lambda: east.status('soon').get('source_cluster_id'))
    with socket.create_server(('127.0.0.1', 0)) as silent:
        east.admin('mirror', 'alter', 'soon', '--source', f'127.0.0.1:{silent.getsockname()[1]}')
        east.create_topic('soon', [[1]])
        west.wait_partition('soon', 'soon', state='copying')
        west.admin('mirror', 'promote', 'soon', '--wait', '0', '--quiet-for', '0', check=False)
        until('the wait', lambda: 'soon-0 is not read-only' in str(west.status('soon')['problems']))
        east.admin('mirror', 'alter', 'soon', '--exclude', 'so.*')
        west.promote('soon')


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


def test_a_namesake_is_refused_on_either_site_also_by_a_topic_that_was_never_mirrored(east, west):
    east.create_topic('moved', [[1]])
    west.mirror('moved', east)
    west.wait_partition('moved', 'moved', state='copying')
    west.admin('mirror', 'reverse', 'moved')
    for site in (east, west):
        site.create_topic('local', [[1]])
        first = wire.batch([b'first'], producer=(7, 0, 0), time=1000)
        assert site.produce('local', first) == site.produce('local', first)
        with wire.Client(site[1].port) as client:
            assert client.produce('local', wire.batch([b'other'], producer=(7, 0, 0), time=2000))[0] == 45  # OUT_OF_ORDER_SEQUENCE_NUMBER


def test_a_producer_from_before_the_mirror_goes_on_committing_offsets(cluster, east):
    site = Site([cluster.single(extra=SINGLE)])
    site.create_topic('input', [[1]])
    client = {'bootstrap.servers': site[1].address, 'log_level': 0}
    producer = confluent_kafka.Producer({**client, 'transactional.id': 'job'})
    producer.init_transactions(60)
    east.create_topic('beside', [[1]])
    site.mirror('beside', east)
    site.wait_partition('beside', 'beside', state='copying')
    consumer = confluent_kafka.Consumer({**client, 'group.id': 'job'})
    for offset in range(3):
        producer.begin_transaction()
        producer.send_offsets_to_transaction([confluent_kafka.TopicPartition('input', 0, offset)], consumer.consumer_group_metadata(), 30)
        producer.commit_transaction(30)
    assert consumer.committed([confluent_kafka.TopicPartition('input', 0)], 30)[0].offset == 2
    consumer.close()


def test_a_tail_of_a_compacted_topic_brings_back_no_value_that_was_replaced(east, west):
    east.create_topic('table', [[1]], {'cleanup.policy': 'compact'})
    east.produce('table', keyed(b'shared', b'old'))
    west.mirror('table', east)
    wait_equal(east, west, 'table')
    west.promote('table', '--force')
    for key in (b'changed', b'deleted', b'late'):
        east.produce('table', keyed(key, b'east-' + key))
    for key, value in ((b'shared', b'new'), (b'changed', b'west'), (b'deleted', None)):
        west.produce('table', keyed(key, value))
    west.admin('mirror', 'reverse', 'table')
    before, tail = cutoff_files(east, 'table')
    assert tail.name.endswith('-fork-1.cutoff') and '.replaced-' in before.name and b'old' in before.read_bytes()
    assert 'tail' in east.admin('log-dirs', 'remove', '--broker', '1', '--reason', 'tail', '--dry-run').stdout
    for records in (1, 0):
        outcome = json.loads(west.admin('replay', '--topic', 'table', '--partition', '0', before, tail, '-o', 'json').stdout)
        assert (outcome['records'], outcome['replaced']) == (records, 3 - records)
    wait_equal(west, east, 'table')


def test_a_compacted_log_that_a_crash_left_with_its_tail_cut_off_is_copied_anew(east, west):
    east.create_topic('halfway', [[1]], {'cleanup.policy': 'compact'})
    east.produce('halfway', keyed(b'key', b'value'))
    west.mirror('halfway', east)
    wait_equal(east, west, 'halfway')
    Path(east[1].data, 'halfway-0', f'{1:020}.committed-1-fork-1.cutoff').write_bytes(keyed(b'key', b'tail'))
    west.admin('mirror', 'reverse', 'halfway')
    assert 'log=halfway-0 fork=1 old_end=1 new_end=0' in east[1].log_tail(1000)
    wait_equal(west, east, 'halfway')


def test_replay_finishes_a_tail_but_refuses_while_newer_keys_may_be_hidden(east, west):
    def replay(*options):
        return west.admin('replay', '--topic', 'purged', '--partition', '0', *cutoff_files(east, 'purged'), *options, check=False)
    east.create_topic('purged', [[1]], {'cleanup.policy': 'compact', 'delete.retention.ms': 1})
    east.produce('purged', keyed(b'shared', b'old'))
    west.mirror('purged', east)
    wait_equal(east, west, 'purged')
    west.promote('purged', '--force')
    for key, value in ((b'twice', b'first'), (b'twice', b'second'), (b'deleted', b'stale')):
        east.produce('purged', keyed(key, value))
    west.produce('purged', keyed(b'deleted', None))
    west.admin('mirror', 'reverse', 'purged')
    assert replay('--to', '1').returncode == replay().returncode == 0
    assert west.values('purged')[-2:] == ['first', 'second']

    east.admin('mirror', 'pause', 'purged')
    west.admin('topics', 'alter', 'purged', '-c', 'max.compaction.lag.ms=50', '-c', 'min.cleanable.dirty.ratio=0')
    until('the purge', lambda: west.produce('purged', keyed(b'other', b'v')) and b'deleted' not in b''.join(west.batches('purged') or [b'deleted']))
    refused = replay()
    assert refused.returncode == 1 and 'delete.retention.ms' in refused.stderr and 'stale' not in west.values('purged')
    west.admin('topics', 'alter', 'purged', '-c', 'delete.retention.ms=86400000')
    assert replay().returncode == 1


def test_replay_leaves_out_a_transaction_whose_beginning_is_not_in_the_tail(east, west):
    def replay(*files):
        outcome = json.loads(west.admin('replay', '--topic', 'headless', '--dry-run', '-o', 'json', *files).stdout)
        return outcome['records'], outcome['undecided']
    east.create_topic('headless', [[1]], {'internal.segment.bytes': 1024})
    producer = txn_wire.Producer(east.nodes, 'headless')
    filler = b'x' * 930  # has a segment to itself
    assert producer.send('headless', 'first') == 0
    east.write('headless', filler)
    west.mirror('headless', east)
    wait_equal(east, west, 'headless')
    west.promote('headless', '--force')
    assert producer.send('headless', 'second') == 0
    east.write('headless', filler)
    assert producer.send('headless', 'third') == producer.end() == 0
    assert producer.send('headless', 'whole') == producer.end() == 0
    until('the markers', lambda: east.offset('headless') == 8)
    west.admin('mirror', 'reverse', 'headless')
    files = cutoff_files(east, 'headless')
    assert replay(*files) == (5, 0)
    assert replay(*files[1:]) == (2, 2)
    assert replay(files[0], *files[2:]) == (2, 3)


def test_each_site_keeps_its_overrides_through_a_switch_and_back(east, west):
    def retention(site):
        return json.loads(site.admin('topics', 'describe', 'own', '-o', 'json').stdout)[0]['configs']['retention.ms']
    east.create_topic('own', [[1]], {'retention.ms': -1})
    east.write('own', b'old')
    west.mirror('own', east, '-c', 'retention.ms=86400000', '--throttle', '1MB')
    settings = west.status('own')['settings']
    assert json.loads(west.admin('mirror', 'reverse', 'own', '-o', 'json').stdout)['plan']['configs'] == []
    with wire.Client(west[1].port) as client:
        assert client.delete_records('own', 1) == (1, wire.NONE)
    west.write('own', b'new')
    east.admin('mirror', 'reverse', 'own')
    assert east.values('own') == ['old', 'new']
    assert (retention(east), retention(west)) == ('-1', '86400000')
    assert west.status('own')['settings'] | {'source': ''} == settings | {'source': ''}


def test_applications_move_one_at_a_time_and_back(east, west):
    def writers():
        return [[site.try_to_write(topic) for site in (east, west)].index(wire.NONE) for topic in topics]
    topics = ('wave-a', 'wave-b')
    for topic in topics:
        east.create_topic(topic, [[1]])
    west.mirror('wave', east)
    assert 'no topic of mirror wave matches' in west.admin('mirror', 'reverse', 'wave', '--topics', 'wave-c', check=False).stderr
    for site, topic, expected in ((west, 'wave-a', [1, 0]), (west, 'wave-b', [1, 1]), (east, 'wave-a', [0, 1])):
        site.admin('mirror', 'reverse', 'wave', '--topics', topic)
        assert writers() == expected
    for topic in topics:
        wait_equal(east, west, topic)
    until('no problem', lambda: east.status('wave')['problems'] + west.status('wave')['problems'] == [])
    assert [row['topic'] for row in west.promote('wave', '--topics', 'wave-a')['partitions']] == ['wave-a']
    assert west.status('wave')['state'] == 'mirroring'


def test_a_planned_promotion_needs_silence_and_every_matching_topic(east, west):
    for site, topic in ((east, 'quiet'), (east, 'quiet-own'), (west, 'quiet-own')):
        site.create_topic(topic, [[1]])
    west.mirror('quiet', east)
    west.wait_partition('quiet', 'quiet', state='copying')
    done = west.admin('mirror', 'promote', 'quiet', '--quiet-for', '0', '--deadline', '1', check=False)
    assert done.returncode == 1 and 'its deadline has passed' in done.stderr
    west.admin('mirror', 'alter', 'quiet', '--exclude', 'quiet-own')
    west.admin('mirror', 'promote', 'quiet', '--quiet-for', '300', '--wait', '0', check=False)
    until('the wait', lambda: 'without writes for 300 s' in str(west.status('quiet')['problems']))
    assert west.try_to_write('quiet') == wire.POLICY_VIOLATION


def test_a_drill_is_discarded_without_a_full_copy_or_a_trace(east, west):
    east.create_topic('drill', [[1]], {'cleanup.policy': 'compact', 'internal.segment.bytes': 1024, 'min.cleanable.dirty.ratio': 0})
    east.produce('drill', keyed(b'key', b'real'))
    west.mirror('drill', east)
    wait_equal(east, west, 'drill')
    for _ in range(2):
        west.admin('mirror', 'drill', 'drill')
        fork = east.offset('drill')
        for _ in range(6):
            west.produce('drill', keyed(b'key', b'test' * 150))
        monitoring.commit(west.nodes, 'tester', 'drill', west.offset('drill'))
        east.produce('drill', keyed(b'other%d' % fork, b'meanwhile'))
        assert [problem['problem'] for problem in west.status('drill')['problems']] == ['mirror_drill']
        for command in (('mirror', 'promote', 'drill', '--force'), ('mirror', 'reverse', 'drill'), ('mirror', 'delete', 'drill'),
                        ('topics', 'alter', 'drill', '--partitions', '2')):
            assert 'mirror discard' in west.admin(*command, check=False).stderr
        west.admin('mirror', 'discard', 'drill')
        wait_equal(east, west, 'drill')
        assert west.committed('tester', 'drill') == -1
        assert f'log=drill-0 fork={fork} old_end={fork + 7} new_end={fork}' in west[1].log_tail(1000)
    assert 'state' not in east.status('drill') and west.try_to_write('drill') != wire.NONE


def test_a_drill_that_ends_without_the_source_leaves_no_group_beyond_the_cut(east, west):
    east.create_topic('alone', [[1]])
    east.write('alone', b'real')
    west.mirror('alone', east)
    wait_equal(east, west, 'alone')
    west.admin('mirror', 'drill', 'alone')
    monitoring.commit(west.nodes, 'alone', 'alone', west.write('alone', *[b'test'] * 5)[-1] + 1)
    with east.cut_off():
        assert west.admin('mirror', 'discard', 'alone', '--wait', '0', check=False).returncode == 1
        west.promote('alone', '--force')
        assert west.committed('alone', 'alone') == -1


def test_a_promotion_by_mistake_can_be_discarded_and_keeps_its_records(east, west):
    east.create_topic('oops', [[1]])
    west.mirror('oops', east)
    west.promote('oops', '--force')
    west.write('oops', b'stray')
    east.write('oops', b'real')
    assert 'not for a drill' in west.admin('mirror', 'discard', 'oops', check=False).stderr
    until('the problem', lambda: (now := west.status('oops'))['source_ahead'] and 'mirror_writable_twice' in str(now['problems']))
    assert 'nothing was deleted' in west.admin('mirror', 'delete', 'oops', check=False).stderr
    west.admin('mirror', 'discard', 'oops', '--force')
    wait_equal(east, west, 'oops')
    assert [b'stray' in path.read_bytes() for path in cutoff_files(west, 'oops')] == [True]


def test_the_plan_names_the_starts_and_configs_that_the_source_takes_over(east, west):
    east.create_topic('plan', [[1]], {'retention.ms': -1})
    east.write('plan', b'a', b'b', b'c')
    west.mirror('plan', east)
    wait_equal(east, west, 'plan')
    until('a whole round', lambda: west.status('plan')['offsets_age_ms'] is not None)
    west.promote('plan')
    east.admin('topics', 'alter', 'plan', '-c', 'segment.ms=7200000')
    west.admin('topics', 'alter', 'plan', '-c', 'retention.ms=3600000')
    with wire.Client(west[1].port) as client:
        assert client.delete_records('plan', 2) == (2, wire.NONE)
    assert json.loads(west.admin('mirror', 'reverse', 'plan', '--keep', '--dry-run', '-o', 'json').stdout)['plan']['starts'] == []
    plan = json.loads(west.admin('mirror', 'reverse', 'plan', '-o', 'json').stdout)['plan']
    assert plan['starts'] == [{'topic': 'plan', 'partition': 0, 'now': 0, 'then': 2, 'records': 2}]
    assert plan['configs'] == [{'topic': 'plan', 'config': 'retention.ms', 'now': '-1', 'then': '3600000'}]
    wait_equal(west, east, 'plan')
    until('the config', lambda: json.loads(east.admin('topics', 'describe', 'plan', '-o', 'json').stdout)[0]['configs'] ==
          {'retention.ms': '3600000', 'segment.ms': '7200000'})


def test_a_reversal_does_not_wait_for_a_copy_whose_original_is_deleted(east, west):
    for topic in 'bereft-gone', 'bereft-moves':
        east.create_topic(topic, [[1]])
    west.mirror('bereft', east)
    for topic in 'bereft-gone', 'bereft-moves':
        west.wait_partition('bereft', topic, state='copying')
    east.admin('topics', 'delete', 'bereft-gone')
    plan = json.loads(west.admin('mirror', 'reverse', 'bereft', '--topics', 'bereft-moves', '-o', 'json').stdout)['plan']
    assert plan['new_topics'] == []
