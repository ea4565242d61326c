# SPDX-License-Identifier: Apache-2.0
"""What a failback must not leave behind, and the advice that goes with it."""
import contextlib
import gzip
import json
import os
import random
import signal
import subprocess
import time
from pathlib import Path

import kraft
import monitoring
import pytest
import txn_wire
import wire
from confluent_kafka import Consumer, Producer
from sites import Link, keyed, until, wait_equal
from terminal import Terminal
from test_mirror_drills import share_start
from test_mirror_switches import cutoff_files, held_after_the_fence, in_background, phase


def mirrored(east, west, name, configs=None):
    east.create_topic(name, [[1]], configs or {})
    east.produce(name, keyed(b'key', b'both'))
    west.mirror(name, east)
    wait_equal(east, west, name)


def problems(site, name):
    return str(site.status(name).get('problems'))


def undo(site, topic, *options, **how):
    """Undoes the site's entry with the topic's tail. The entry may have the tails of other tests, so those are removed."""
    for path in Path(site[1].data).glob('*/*-fork-*.cutoff'):
        if path.parent.name != f'{topic}-0':
            path.unlink()
    entry, = (row for row in json.loads(site.admin('history', '-o', 'json').stdout) if row['type'] == 'failback')
    return site.admin('undo', entry['id'], *options, **how)


def test_a_failback_waits_for_the_outcome_of_an_open_transaction(east, west):
    mirrored(east, west, 'paid')
    west.promote('paid', '--force')
    producer = txn_wire.Producer(east.nodes, 'paid')
    assert producer.send('paid', 'late') == 0
    assert 'paid-0 has an open transaction' in west.admin('mirror', 'reverse', 'paid', '--dry-run').stdout
    with in_background(west, 'mirror', 'reverse', 'paid') as command:
        until('the wait', lambda: 'once its open transactions have ended' in problems(east, 'paid'))
        assert east.status('paid')['topics'][0]['lag_ms'] is None
        assert 'still waits for its cut' in west.admin('mirror', 'delete', 'paid', check=False).stderr
        assert producer.end() == 0
        assert command.wait() == 0
    tail = cutoff_files(east, 'paid')
    west.create_topic('unpaid', [[1]])
    assert 'a tail of paid, not of unpaid' in west.admin('replay', '--topic', 'unpaid', '--dry-run', *tail).stderr
    west.admin('replay', '--topic', 'paid', '--partition', '0', *tail)
    assert west.values('paid') == ['both', 'late']


def test_a_failback_refuses_while_a_matching_topic_would_stay_writable_at_the_source(east, west):
    mirrored(east, west, 'left')
    west.promote('left')
    for site, topic in ((east, 'left-alone'), (east, 'left-twice'), (west, 'left-twice'), (east, 'left-out')):
        site.create_topic(topic, [[1]])
    east.write('left-alone', b'stranded')
    until('the problems', lambda: all(words in problems(west, 'left') for words in ('mirror_writable_twice', 'left-alone: only the old source')))
    done = west.admin('mirror', 'reverse', 'left', check=False)
    assert done.returncode == 1 and 'cuts nothing off' not in done.stdout
    assert 'only the source has topic left-alone' in done.stderr and 'its own topic left-twice' in done.stderr

    assert 'To keep it, leave it out, copy it with another mirror' in done.stderr
    west.admin('mirror', 'alter', 'left', '--exclude', 'left-out|left-alone')
    west.mirror('left-alone', east)
    west.admin('mirror', 'reverse', 'left-alone')
    east.admin('topics', 'delete', 'left-twice')
    until('no problem', lambda: problems(west, 'left') == '[]')
    west.admin('mirror', 'reverse', 'left')
    wait_equal(west, east, 'left-twice')
    assert west.values('left-alone') == ['stranded']
    assert problems(east, 'left') == '[]'


def test_a_failback_says_that_it_is_the_source_that_does_not_answer(east, west):
    mirrored(east, west, 'early')
    west.promote('early', '--force')
    with east.cut_off():
        done = west.admin('mirror', 'reverse', 'early', check=False)
    assert done.returncode == 3 and "also needs the mirror's source" in done.stderr


@pytest.mark.extended
def test_a_failback_that_loses_its_link_does_not_advise_promoting_the_old_source(east, west):
    mirrored(east, west, 'torn')
    west.promote('torn', '--force')
    way_back = Link(west[1].port)
    way_back.is_cut = True
    line = [kraft.tool('kraft-admin'), '-b', west.bootstrap, 'mirror', 'reverse', 'torn', '--deadline', '10', '--address', way_back.address]
    with contextlib.closing(way_back), subprocess.Popen(line, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as command:
        assert command.stderr.readline().startswith('waiting')
        with east.cut_off():
            said = command.stderr.read()
    assert command.returncode == 1 and 'Keep their clients here' in said and '--force' not in said


def test_a_failback_follows_a_log_that_has_no_records_left(east, west):
    mirrored(east, west, 'void')
    west.promote('void', '--force')
    west.admin('topics', 'trim', 'void', '-p', '0', '--before', '2')
    west.admin('mirror', 'reverse', 'void')
    east.wait_partition('void', 'void', state='copying', start_offset=2, end_offset=2)


def test_the_old_source_sends_a_late_producer_away_and_reports_its_own_promotion(east, west):
    mirrored(east, west, 'away')
    west.admin('mirror', 'reverse', 'away')
    refusal = east.admin('produce', 'away', input='late\n', check=False).stderr
    assert 'send this client there' in refusal and 'mirror promote' not in refusal
    east.promote('away')
    until('the problem', lambda: 'mirror_writable_twice' in problems(east, 'away'))


def test_a_pause_hides_no_topic_that_is_writable_twice(east, west):
    for topic in ('paused-a', 'paused-b'):
        east.create_topic(topic, [[1]])
    west.mirror('paused', east)
    for topic in ('paused-a', 'paused-b'):
        west.wait_partition('paused', topic, state='copying')
    west.admin('mirror', 'promote', 'paused', '--force', '--topics', 'paused-a')
    until('the problem', lambda: 'mirror_writable_twice' in problems(west, 'paused'))
    west.admin('mirror', 'pause', 'paused')
    west.wait_partition('paused', 'paused-b', state='paused')
    assert 'mirror_writable_twice' in problems(west, 'paused')


def test_an_old_copy_is_no_tail(east, west):
    mirrored(east, west, 'anew')
    west.admin('mirror', 'recopy', 'anew', 'anew', '-p', '0')
    old, = cutoff_files(west, 'anew')
    assert '.recopied-' in old.name and '-fork-' not in old.name
    assert old.name in west.admin('log-dirs', 'remove', '--broker', '1', '--reason', 'recopied', '--dry-run').stdout
    done = east.admin('replay', '--topic', 'anew', '--partition', '0', old, check=False)
    assert done.returncode == 2 and 'give --from' in done.stderr


def test_a_promotion_counts_none_of_a_sites_own_records_as_missing(east, west):
    mirrored(east, west, 'count')
    west.admin('mirror', 'reverse', 'count', '--topics', 'count')  # which keeps the mirror, as an interrupted command does
    west.write('count', *[b'west'] * 5)
    wait_equal(west, east, 'count')
    assert west.promote('count', '--force')['partitions'][0]['missing_records'] == 0
    east.promote('count', '--force')
    east.write('count', *[b'east'] * 3)
    until('the count', lambda: west.status('count')['source_ahead'] == 3)


def test_a_copy_that_hears_nothing_of_its_source_has_no_known_lag(east, west):
    mirrored(east, west, 'deaf')
    with east.cut_off():
        west.wait_partition('deaf', 'deaf', state='retrying', lag_records=None)
        assert west.promote('deaf', '--force')['partitions'][0]['missing_records'] is None


def test_a_transaction_that_the_fence_has_refused_leaves_no_tail(east, west):
    east.create_topic('idle', [[1]])
    east.write('idle', b'before')
    west.mirror('idle', east)
    with held_after_the_fence(east, west, 'idle') as producer:
        refused = txn_wire.Producer(east.nodes, 'idle-refused')
        assert refused.send('idle', 'refused') == wire.POLICY_VIOLATION
        assert refused.end(commit=False) == 0
        until('the abort', lambda: 'PrepareAbort' not in east.admin('txn', 'list').stdout)
        assert east.offset('idle') == 4
        assert producer.end() == 0


@pytest.mark.slow
def test_a_switch_that_is_canceled_at_the_source_ends_at_the_standby(east, west):
    mirrored(east, west, 'second-thought')
    assert txn_wire.Producer(east.nodes, 'second-thought').send('second-thought', 'open') == 0
    wait_equal(east, west, 'second-thought')
    with in_background(west, 'mirror', 'reverse', 'second-thought', '--deadline', '600') as command:
        until('both halves', lambda: phase(east, 'second-thought') and 'stays open' in (now := problems(west, 'second-thought'))
              and 'does not know' not in now)
        east.admin('mirror', 'resume', 'second-thought')
        assert command.wait() == 1
    assert west.status('second-thought')['switch']['reason'] == 'the other cluster has given it up'


def test_the_plan_warns_of_tombstones_that_may_be_gone(east, west):
    mirrored(east, west, 'brief', {'cleanup.policy': 'compact', 'delete.retention.ms': 1})
    west.promote('brief')
    west.produce('brief', keyed(b'key', None))
    until('the note', lambda: 'mirror recopy' in str(json.loads(west.admin('mirror', 'reverse', 'brief', '--dry-run', '-o', 'json').stdout)['plan']['notes']))


@pytest.mark.slow
@pytest.mark.parametrize('policy', ['delete', 'compact'])
def test_the_tail_begins_where_the_source_has_reused_the_offsets_of_lost_records(east, west, policy):
    name = f'reused-{policy}'
    mirrored(east, west, name, {'cleanup.policy': policy} | kraft.UNSYNCED_TOPIC)
    segment, = Path(east[1].data, f'{name}-0').glob('*.log')
    flushed = segment.stat().st_size
    for key in b'a', b'b':
        east.produce(name, keyed(key, b'unflushed'))
    wait_equal(east, west, name)
    east[1].kill()
    os.truncate(segment, flushed)
    west.promote(name, '--force')
    east[1].start()
    assert east.produce(name, keyed(b'a', b'stray')) == 1

    plan = json.loads(west.admin('mirror', 'reverse', name, '-o', 'json').stdout)['plan']
    assert [(cut['fork_offset'], cut['records']) for cut in plan['cuts']] == [(1, 1)]
    assert 'copied up to offset 3' in plan['notes'][0]
    for sent in 1, 0:
        assert f'Brought back {sent}' in undo(east, name).stdout
    wait_equal(west, east, name)
    assert east.values(name) == ['both', 'unflushed', 'unflushed', 'stray']


@pytest.mark.slow
def test_the_replay_of_an_earlier_tail_does_not_hide_a_later_one(east, west):
    mirrored(east, west, 'tails', {'cleanup.policy': 'compact'})
    for value in b'old', b'new':
        west.promote('tails', '--force')
        for key in b'key', b'other':
            east.produce('tails', keyed(key, value))
        west.admin('mirror', 'reverse', 'tails')
        east.admin('mirror', 'reverse', 'tails')
        wait_equal(east, west, 'tails')
    east.produce('tails', keyed(b'other', b'newest'))
    earlier, later = sorted(Path(east[1].data, 'tails-0').glob('*-fork-*.cutoff'))
    replay = ('replay', '--topic', 'tails', '--partition', '0')
    east.admin(*replay, earlier)
    refused = east.admin(*replay, later, check=False)
    assert refused.returncode == 1 and 'either may be the newer one' in refused.stderr
    assert east.values('tails') == ['both', 'newest', 'old']


@pytest.mark.parametrize('count', [2, 4])
def test_replay_looks_for_newer_values_in_other_partitions_once_some_were_added(east, west, count):
    name = f'grown-{count}'
    east.create_topic(name, [[1], [1]], {'cleanup.policy': 'compact'})
    east.produce(name, keyed(b'missed', b'before'), 1)
    west.mirror(name, east)
    wait_equal(east, west, name, 2)
    west.promote(name, '--force')
    for key in b'moved', b'deleted', b'missed':
        east.produce(name, keyed(key, b'tail-' + key))
    if count > 2:
        west.admin('topics', 'alter', name, '-p', str(count))
    west.produce(name, keyed(b'moved', b'new'), 1)
    west.produce(name, keyed(b'deleted', None), count - 1)
    west.admin('mirror', 'reverse', name)
    replay = ('replay', '--topic', name, '--partition', '0', '-o', 'json', *cutoff_files(east, name))
    if count == 2:
        assert json.loads(west.admin(*replay).stdout)['records'] == 3
        return
    refused = undo(east, name, check=False)
    assert refused.returncode == 1 and all(words in refused.stderr for words in ('more partitions', 'a topic of their own', 'kraft-dump'))


@pytest.mark.slow
def test_a_tail_is_replayed_to_its_own_partition_and_without_deleted_records(east, west):
    mirrored(east, west, 'erased')
    west.promote('erased', '--force')
    _, kept = east.write('erased', b'deleted', b'kept')
    with wire.Client(east[1].port) as client:
        assert client.delete_records('erased', kept) == (kept, wire.NONE)
    west.admin('mirror', 'reverse', 'erased')
    replay = ('replay', *cutoff_files(east, 'erased'), '--topic', 'erased', '--partition')
    assert 'a tail of partition 0' in west.admin(*replay, '1', check=False).stderr
    west.admin(*replay, '0')
    assert west.values('erased') == ['both', 'kept']


@pytest.mark.slow
def test_records_count_as_ahead_in_partitions_and_topics_that_were_never_copied(east, west):
    east.create_topic('ahead-again', [[1]])
    mirrored(east, west, 'ahead')
    west.promote('ahead')
    east.admin('topics', 'alter', 'ahead', '-p', '2')
    east.write('ahead', b'a', b'b', partition=1)
    until('the new partition', lambda: west.status('ahead')['source_ahead'] == 2 and 'mirror_writable_twice' in problems(west, 'ahead'))
    east.admin('topics', 'delete', 'ahead-again', '--yes')
    east.create_topic('ahead-again', [[1]])
    east.write('ahead-again', b'c')
    until('the new topic', lambda: west.status('ahead')['source_ahead'] == 3)
    assert 'nothing was deleted' in west.admin('mirror', 'delete', 'ahead', check=False).stderr


@pytest.mark.slow
def test_a_promotion_in_the_middle_of_a_new_copy_sets_the_groups_back(east, west):
    mirrored(east, west, 'refill')
    monitoring.commit(east.nodes, 'refill', 'refill', 1)
    for group in ('refill-jobs', 'refill-reset'):
        east.admin('groups', 'reset-offsets', group, '--share', '--topic', 'refill', '--to-latest')
        until('the start', lambda group=group: share_start(west, group) == 1)
    until('the offset', lambda: west.committed('refill', 'refill') == 1)
    with east.cut_off():
        west.admin('mirror', 'recopy', 'refill', 'refill', '-p', '0', '--force', '--wait', '0', check=False)
        until('the empty log', lambda: west.offset('refill') == 0)
        west.promote('refill', '--force')
        until('the fork', lambda: west.committed('refill', 'refill') == 0)
        west.write('refill', b'first', b'second')
        assert share_start(west, 'refill-jobs') == 0
        west.admin('groups', 'reset-offsets', 'refill-reset', '--share', '--topic', 'refill', '--to-offset', '1')
        assert west.admin('consume', 'refill', '--share-group', 'refill-jobs', '-n', '1').stdout == 'first\n'
        assert west.admin('consume', 'refill', '--share-group', 'refill-reset', '-n', '1').stdout == 'second\n'


@pytest.mark.slow
def test_a_cut_sets_back_groups_with_members_and_the_offsets_of_open_transactions(east, west):
    mirrored(east, west, 'live')
    west.promote('live', '--force')
    east.write('live', b'tail', b'tail')
    monitoring.commit(east.nodes, 'member', 'live', 3)
    monitoring.commit(east.nodes, 'job', 'live', 0)
    job = txn_wire.Producer(east.nodes, 'job')
    assert job.send_offset('job', 'live', 3) == 0
    member = Consumer({'bootstrap.servers': east[1].address, 'group.id': 'member', 'enable.auto.commit': False})
    try:
        member.subscribe(['live'])
        until('the assignment', lambda: member.poll(0.1) or member.assignment())
        west.admin('mirror', 'reverse', 'live')
    finally:
        member.close()
    assert job.end() == 0
    until('the marker', lambda: job.stable_offset('job', 'live') is not None)
    assert (east.committed('member', 'live'), east.committed('job', 'live')) == (1, 0)


@pytest.mark.slow
def test_a_paused_mirror_watches_the_source_of_its_promoted_topics(east, west):
    east.create_topic('dozing-copy', [[1]])
    mirrored(east, west, 'dozing')
    west.admin('mirror', 'pause', 'dozing')
    west.promote('dozing', '--force', '--topics', 'dozing')
    east.create_topic('dozing-new', [[1]])
    until('the problem', lambda: 'mirror_writable_twice' in problems(west, 'dozing'))
    assert west.status('dozing')['state'] == 'paused' and 'dozing-new' not in west.admin('topics', 'list').stdout


@pytest.mark.slow
def test_a_plan_that_grows_during_the_question_is_shown_again(east, west):
    mirrored(east, west, 'asked')
    west.promote('asked', '--force')
    with Terminal(kraft.tool('kraft-admin'), 'mirror', 'reverse', 'asked', '-b', west[1].address) as terminal:
        terminal.expect('Continue?')
        east.write('asked', b'meanwhile')
        terminal.type('y\n')
        terminal.expect('It cuts these tails off')
        east.write('asked', b'the same tail')
        terminal.type('y\n')
        terminal.expect('reversed mirror asked')


def test_a_batch_that_spans_the_fork_is_replayed_whole(west, tmp_path):
    west.create_topic('spans', [[1]])
    tail = tmp_path / f'{0:020}.committed-1-fork-2.cutoff'
    tail.write_bytes(wire.batch([b'a', b'b', b'c']))
    west.admin('replay', '--topic', 'spans', tail)
    assert west.values('spans') == ['a', 'b', 'c']
    tail = tmp_path / f'{0:020}.committed-1-from-0-fork-2.cutoff'
    tail.write_bytes(wire.batch([b'shared']) + (1).to_bytes(8, 'big') + wire.batch([b'd', b'e'])[8:])
    west.admin('replay', '--topic', 'spans', tail)
    assert west.values('spans')[3:] == ['d', 'e']


def stored(key, value, producer=-1):
    """The arguments of wire.batch for one record, which is in a transaction if it has a producer."""
    return {'records': wire.record(0, value, key), 'attributes': 0x10 * (producer >= 0), 'producer': (producer, 0, 0)}


def ended(producer, commit=True):
    return stored(bytes([0, 0, 0, commit]), bytes(6), producer) | {'attributes': 0x30}


def tail_file(directory, fork, *batches):
    path = directory / f'{0:020}.committed-1-{"from-0-" if fork else ""}fork-{fork}.cutoff'
    path.write_bytes(b''.join(wire.batch(base=offset, time=int(time.time() * 1000), **batch) for offset, batch in enumerate(batches)))
    return path


def test_a_transaction_that_spans_the_fork_undoes_nothing_that_followed_it_below_the_fork(west, tmp_path):
    west.create_topic('undo', [[1]], {'cleanup.policy': 'compact'})
    west.create_topic('undo-events', [[1]])
    below = [stored(key, key, 1) for key in (b'written', b'deleted', b'committed', b'aborted')]
    below += [stored(b'written', b'new'), {'records': keyed(b'deleted', None)[61:]}, stored(b'committed', b'new', 2), ended(2),
              stored(b'aborted', b'new', 3), ended(3, commit=False), stored(b'earlier', b'old'), stored(b'earlier', b'earlier', 1)]
    west.admin('produce', 'undo', '--key-separator', '=', input='copied=copied\n' * len(below))
    replay = ('replay', '-p', '0', '-o', 'json', tail_file(tmp_path, len(below), *below, ended(1)), '--topic')
    assert json.loads(west.admin(*replay, 'undo-events').stdout)['records'] == 5
    assert json.loads(west.admin(*replay, 'undo').stdout)['replaced'] == 3
    assert west.values('undo')[len(below):] == ['aborted', 'earlier']


def test_a_transaction_that_a_restored_source_commits_again_is_not_stored_twice(west, tmp_path):
    west.create_topic('again', [[1]])
    tail = tail_file(tmp_path, 1, stored(None, b'copied', 1), ended(1), stored(None, b'tail'))
    data = tail.read_bytes()
    west.produce('again', wire.batch([b'copied'], time=int.from_bytes(data[27:35], 'big')))
    west.admin('replay', '--topic', 'again', '-p', '0', '--missing-only', tail)
    assert west.values('again') == ['copied', 'tail']


def test_a_tail_can_be_replayed_into_a_compacted_topic_in_a_drill(east, west, tmp_path):
    mirrored(east, west, 'rehearsed', {'cleanup.policy': 'compact'})
    west.admin('mirror', 'drill', 'rehearsed')
    west.admin('replay', '--topic', 'rehearsed', '-p', '0', tail_file(tmp_path, 0, stored(b'other', b'tail')))
    assert west.values('rehearsed')[-1] == 'tail'
    west.admin('mirror', 'discard', 'rehearsed')


def test_replay_compresses_a_record_as_tightly_as_it_was_stored(west, tmp_path):
    value = bytes(random.Random(1).choices(b'ab', k=50000))
    packed = gzip.compress(wire.record(0, value), 9)
    west.create_topic('tight', [[1]], {'max.message.bytes': len(packed) + 100})
    west.admin('replay', '--topic', 'tight', tail_file(tmp_path, 0, stored(None, b'plain'), {'records': packed, 'attributes': 1}))
    assert west.values('tight') == ['plain', value.decode()]


def test_a_replay_that_fails_leaves_no_half_transaction(west, tmp_path):
    west.create_topic('half', [[1]], {'max.message.bytes': 1000})
    replay = ('replay', '--topic', 'half', tail_file(tmp_path, 0, stored(None, b'debit', 1), stored(None, bytes(2000), 1), ended(1)))
    done = west.admin(*replay, check=False)
    assert done.returncode == 1 and 'Produced 0' in done.stdout and 'MESSAGE_TOO_LARGE' in done.stderr and 'get none' in done.stderr
    west.write('half', b'later')
    assert west.values('half') == ['later']


@pytest.mark.slow
@pytest.mark.parametrize(('ending', 'atomic'), [(signal.SIGTERM, True), (signal.SIGKILL, True), (signal.SIGTERM, False)])
def test_a_replay_that_is_interrupted_leaves_nothing_or_says_where_to_continue(west, tmp_path, ending, atomic):
    """A quota holds it up after its first record."""
    name = f'{ending.name}-{atomic}'
    west.create_topic(name, [[1]], {'cleanup.policy': 'compact' if atomic else 'delete'})
    tail = tail_file(tmp_path, 0, *[stored(b'%d' % i, b'x' * 260000, 1 if atomic else -1) for i in range(8)], ended(1))
    replay = ('replay', '--topic', name, '-p', '0', tail)
    quota = ('quotas', 'set', '--client', name, '--quota')
    west.admin(*quota, 'producer_byte_rate=18000')
    with subprocess.Popen([kraft.tool('kraft-admin'), *replay, '-b', west.bootstrap, '--client-id', name], stderr=subprocess.PIPE, text=True) as command:
        until('the first record', lambda: west.offset(name) > 0)
        command.send_signal(ending)
        west.admin(*quota, 'producer_byte_rate=1G')
        advice = command.communicate()[1].partition('continue with')[2].split()
    assert command.returncode == (1 if ending == signal.SIGTERM else -ending)
    assert (west.values(name) == []) == atomic
    west.admin(*replay, *advice)
    assert len(west.values(name)) == 8


@pytest.mark.slow
@pytest.mark.parametrize('atomic', [True, False])
def test_an_undo_that_was_killed_stores_nothing_twice(east, west, atomic):
    """A quota holds it up after its first record."""
    name = f'killed-{atomic}'
    mirrored(east, west, name)
    west.promote(name, '--force')
    values = [str(number) * 260000 for number in range(8)]
    with_transaction = {'transactional.id': name} if atomic else {}
    producer = Producer({'bootstrap.servers': east.bootstrap, 'batch.num.messages': 1, **with_transaction})
    if atomic:
        producer.init_transactions()
        producer.begin_transaction()
    for value in values:
        producer.produce(name, value)
    assert producer.flush(60) == 0
    if atomic:
        producer.commit_transaction()
    west.admin('mirror', 'reverse', name)
    entry = json.loads(undo(east, name, '--dry-run', '-o', 'json').stdout)['id']
    end, quota = west.offset(name), ('quotas', 'set', '--client', 'kraft-admin', '--quota')
    west.admin(*quota, 'producer_byte_rate=18000')
    with subprocess.Popen([kraft.tool('kraft-admin'), 'undo', entry, '-b', east.bootstrap]) as command:
        until('the first record', lambda: west.offset(name) > end)
        command.kill()
    west.admin(*quota, 'producer_byte_rate=1G')
    assert len(west.values(name)) < 9
    east.admin('undo', entry)
    assert west.values(name) == ['both', *values]


def test_replay_warns_of_either_bound_inside_a_committed_transaction(west, tmp_path):
    def data(offset, value):
        return wire.batch([value], base=offset, attributes=0x10, producer=(1, 0, offset))
    commit = wire.batch(records=wire.record(0, bytes(6), bytes([0, 0, 0, 1])), base=3, attributes=0x30, producer=(1, 0, -1))
    (tmp_path / 'log').write_bytes(data(0, b'debit') + wire.batch([b'plain'], base=1) + data(2, b'credit') + commit + data(4, b'next'))
    west.create_topic('halves', [[1]])
    replay = ('replay', '--topic', 'halves', tmp_path / 'log')
    assert 'leaves out the beginning' in west.admin(*replay, '--dry-run', '--from', '1').stderr
    assert '--from 1 --to 2' in west.admin(*replay, '--dry-run', '--to', '0').stderr
    assert not west.admin(*replay, '--dry-run', '--to', '2').stderr
    assert not west.admin(*replay, '--whole-transactions', '--to', '0').stderr
    assert west.values('halves') == ['debit', 'credit']


@pytest.mark.slow
def test_status_lists_what_was_trimmed_here_before_a_cut(east, west):
    mirrored(east, west, 'head')
    west.promote('head', '--force')
    east.admin('topics', 'trim', 'head', '-p', '0', '--before', '1')
    west.admin('mirror', 'reverse', 'head')
    until('the line', lambda: 'offsets 0 to 0 of partition 0' in str(east.status('head')['not_copied']))
    east.admin('mirror', 'recopy', 'head', 'head', '-p', '0')
    wait_equal(west, east, 'head')
    assert east.values('head') == ['both'] and 'deleted here' not in str(east.status('head')['not_copied'])


@pytest.mark.slow
def test_a_late_answer_to_the_discard_of_a_drill_takes_back_no_real_promotion(east, west):
    east.create_topic('dawdle-forced', [[1]])
    mirrored(east, west, 'dawdle')
    west.promote('dawdle', '--force', '--topics', 'dawdle-forced')
    until('two writable sites', lambda: 'dawdle-forced' in str(west.status('dawdle')['problems']))
    west.admin('mirror', 'drill', 'dawdle')
    with Terminal(kraft.tool('kraft-admin'), 'mirror', 'discard', 'dawdle', '--force', '-b', west[1].address) as terminal:
        terminal.expect('Continue?')
        west.admin('mirror', 'discard', 'dawdle')
        west.promote('dawdle', '--force')
        west.write('dawdle', b'real')
        terminal.type('y\n')
        terminal.expect('POLICY_VIOLATION')
    assert west.values('dawdle') == ['both', 'real']


def test_deleting_a_mirror_waits_for_a_new_look_at_the_old_source(east, west):
    mirrored(east, west, 'hasty')
    west.promote('hasty')
    with east.cut_off():
        until('the failure', lambda: 'cannot list' in problems(west, 'hasty'))
        east.write('hasty', b'tail')
        with in_background(west, 'mirror', 'delete', 'hasty') as command:
            with pytest.raises(subprocess.TimeoutExpired):
                command.wait(1)
            east[1].link.is_cut = False
            assert command.wait() == 1
    assert west.status('hasty')['source_ahead'] == 1


@pytest.mark.slow
def test_the_mirror_of_a_lost_source_is_deleted_with_a_warning(east, west):
    mirrored(east, west, 'gone')
    with east.cut_off():
        west.promote('gone', '--force')
        assert 'may have records that this cluster lacks' in west.admin('mirror', 'delete', 'gone').stderr


@pytest.mark.slow
def test_deleting_a_mirror_warns_of_an_old_source_that_may_still_be_fenced(east, west):
    mirrored(east, west, 'unheard')
    west.admin('mirror', 'reverse', 'unheard', '--topics', 'unheard')
    with east.cut_off():
        west[1].stop()
        west[1].start()
        assert 'it stays read-only' in west.admin('mirror', 'delete', 'unheard').stderr


@pytest.mark.slow
def test_a_reversal_leaves_no_topic_writable_twice_that_the_old_source_has_copied_anew(east, west):
    east.create_topic('reborn-b', [[1]])
    mirrored(east, west, 'reborn')
    west.promote('reborn', '--force')
    east.admin('topics', 'delete', 'reborn')
    east.mirror('reborn', west, '--failback')
    wait_equal(west, east, 'reborn')
    east.promote('reborn', '--force')
    east.write('reborn', b'tail')
    done = west.admin('mirror', 'reverse', 'reborn', check=False)
    assert done.returncode == 1 and 'mirror discard reborn --force --topics reborn' in done.stderr
    until('the discard', lambda: east.admin('mirror', 'discard', 'reborn', '--force', '--topics', 'reborn', check=False).returncode == 0)
    west.admin('mirror', 'reverse', 'reborn')
    assert east.try_to_write('reborn') == east.try_to_write('reborn-b') == wire.POLICY_VIOLATION
    assert east.values('reborn') == ['both']
