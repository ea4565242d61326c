# SPDX-License-Identifier: Apache-2.0
"""The commands of docs/reference/directory-restore.md restore a topic from its directories, and other ways lose nothing and say so."""
import json
import os
import re
import shutil
import struct
import subprocess
import textwrap
import time
from pathlib import Path

import kraft
import pytest
import replicated
import txn_wire
import wire

PAGE = Path(kraft.TOP, 'docs/reference/directory-restore.md').read_text()
BACK_UP, CREATE, NOTE_ID, PUT_BACK, READ, KEEP_ALL, REPLAY = map(textwrap.dedent, re.findall(r'```sh\n(.*?)```', PAGE, re.S))
# wire.batch() has old times, so the default retention takes its records at the first check.
SETTINGS = {'log.retention.ms': 604800000, 'log.retention.check.interval.ms': 50, 'kraft.log.retention.clock.wait.ms': 0}


def values(tag, count):
    return [f'{tag}{i:03}' for i in range(count)]


SAVED, SINCE = values('saved', 300), values('since', 20)


class Site:
    """A cluster in which every broker has a replica of orders-0, and a folder that stands for /backup on each."""

    def __init__(self, cluster, count, extra=None):
        self.brokers = replicated.start(cluster, count, extra={**SETTINGS, **(extra or {})})
        self.nodes, self.root = self.brokers.nodes, Path(cluster.root)
        self.ids = [node.id for node in self.nodes]
        for node in self.nodes:
            self.backup(node).mkdir()

    def backup(self, node):
        return self.root / f'backup-{node.id}'

    def run(self, commands, node=None):
        node = node or self.nodes[0]
        script = commands.replace('/backup', str(self.backup(node))).replace('/var/lib/kraft', node.data)
        script = script.replace('--replication-factor 3', f'--replication-factor {len(self.nodes)}')
        path = f'{Path(kraft.tool("kraft-admin")).parent}:{os.environ["PATH"]}'
        return subprocess.run(['bash', '-eo', 'pipefail', '-c', script], env={'PATH': path, 'KRAFT_BOOTSTRAP_SERVER': self.brokers.bootstrap},
                              stdout=subprocess.PIPE, text=True, timeout=60, check=True).stdout

    def admin(self, *args, check=True):
        return kraft.admin(self.brokers.bootstrap, *args, check=check).stdout

    def create(self):
        self.run(CREATE)
        self.brokers.wait_topic('orders')

    def keep_all(self):
        self.run(KEEP_ALL)

    def write(self, texts):
        for at in range(0, len(texts), 10):
            self.brokers.produce('orders', wire.batch([text.encode() for text in texts[at:at + 10]]))

    def read(self):
        return self.run(READ).split()

    def start_offset(self):
        with wire.Client(self.brokers.wait_leader('orders').port) as client:
            return client.list_offset('orders', -2)[-1]

    def settle(self):
        self.brokers.wait_isr('orders', self.ids)

    def restart(self, node):
        node.stop()
        node.start()
        self.settle()

    def fill_and_back_up(self):
        """The saved records have several leader epochs. Returns the copy."""
        self.brokers.create_topic('orders', [self.ids], {'retention.ms': -1})
        self.write(SAVED[:150])
        self.restart(self.brokers.wait_leader('orders'))
        self.write(SAVED[150:])
        self.nodes[0].stop()
        self.run(BACK_UP)
        self.nodes[0].start()
        self.settle()
        return self.backup(self.nodes[0]) / 'orders-0'

    def hand_out(self, copy):
        self.run(NOTE_ID)
        first = self.backup(self.nodes[0])
        if copy.parent != first:
            shutil.copytree(copy, first / 'orders-0')
        for node in self.nodes[1:]:
            shutil.copytree(first, self.backup(node), dirs_exist_ok=True)

    def put_back(self, stopped, restored):
        for node in stopped:
            node.stop()
        for node in restored:
            self.run(PUT_BACK, node)
        for node in stopped:
            node.start()

    def restores(self):
        return [(row['state'], row['offsets'], row['former_offsets']) for row in json.loads(self.admin('restores', '-o', 'json'))]

    def accept(self):
        """The id changes while brokers still report their part."""
        def is_accepted():
            entry, = (entry for entry in json.loads(self.admin('history', '-o', 'json')) if entry['type'] == 'restore')
            return kraft.admin(self.brokers.bootstrap, 'accept', entry['id'], check=False).returncode == 0
        self.keep_all()
        kraft.wait_for('the accept', is_accepted, step=0.05)

    def wait_restores(self, *expected):
        kraft.wait_for(f'restores {expected}', lambda: self.restores() == list(expected), step=0.05)
        self.settle()

    def health(self):
        report = json.loads(self.admin('health', '-o', 'json', check=False))
        return {problem['problem'] for problem in report['problems'] + report['warnings']} & {
            'records_lost', 'restore_unconfirmed', 'restore_set_aside', 'unreadable_records', 'damaged_replicas', 'files_replaced'}

    def set_aside(self, node):
        return b''.join(path.read_bytes() for path in sorted(Path(node.data, 'orders-0').glob('*.cutoff')))

    def check_that_it_goes_on(self, expected):
        """Each broker is killed once, and with that each leader."""
        for node in self.nodes:
            more = values(f'new{node.id}-', 10)
            self.write(more)
            expected = expected + more
            node.kill()
            node.start()
            self.settle()
            assert self.read() == expected
        self.brokers.wait_equal('orders', self.ids)


def counts():
    return [pytest.param(count, marks=[pytest.mark.slow] if count > 1 else []) for count in (1, 3)]


@pytest.mark.parametrize('count', counts())
def test_after_a_wrong_retention(cluster, count):
    site = Site(cluster, count)
    copy = site.fill_and_back_up()
    site.admin('topics', 'alter', 'orders', '-c', 'retention.ms=30')
    kraft.wait_for('expiry', lambda: site.start_offset() == 300, step=0.05)
    site.hand_out(copy)
    site.put_back(site.nodes, site.nodes)
    assert site.read() == SAVED
    site.wait_restores(('held', '0 to 299', None))
    for node in site.nodes:
        site.restart(node)
    assert site.read() == SAVED
    assert site.health() == {'restore_unconfirmed'}
    entry, = (entry['id'] for entry in json.loads(site.admin('history', '-o', 'json')) if entry['type'] == 'restore')
    for command in ['accept', entry], ['restores', 'confirm', 'orders']:
        assert 'Topic orders loses 300 records' in site.admin(*command, '--dry-run')
    site.accept()
    assert site.health() == set()
    site.check_that_it_goes_on(SAVED)


@pytest.mark.parametrize('count', counts())
def test_after_a_trim_with_records_written_since(cluster, count):
    site = Site(cluster, count, {'log.retention.check.interval.ms': 300000})  # only the read loads the log
    copy = site.fill_and_back_up()
    site.write(SINCE)
    site.admin('topics', 'trim', 'orders', '--partition', '0', '--before', '300')
    site.hand_out(copy)
    site.put_back(site.nodes, site.nodes)
    assert site.read() == SAVED
    site.wait_restores(('held', '0 to 299', '300 to 319'))
    assert site.health() == {'restore_unconfirmed', 'records_lost'}
    site.run(REPLAY)
    site.accept()
    assert site.health() == set()
    site.check_that_it_goes_on(SAVED + SINCE)


@pytest.mark.parametrize('count', counts())
def test_into_a_topic_that_was_created_again(cluster, count):
    site = Site(cluster, count)
    copy = site.fill_and_back_up()
    site.admin('topics', 'delete', 'orders')
    kraft.wait_for('deletion', lambda: not any(Path(node.data, 'orders-0').exists() for node in site.nodes))
    site.create()
    site.keep_all()
    site.write(SINCE)
    site.hand_out(copy)
    site.put_back(site.nodes, site.nodes)
    assert site.read() == SAVED
    site.wait_restores(('held', '0 to 299', '0 to 19'))
    assert site.health() == {'restore_unconfirmed', 'records_lost'}
    site.run(REPLAY.replace('--from 300', '--from 0'))
    site.accept()
    site.check_that_it_goes_on(SAVED + SINCE)


@pytest.mark.parametrize(('written', 'missing'), [(300, 'checksums'), (320, 'partition.metadata')])
def test_all_records_of_a_topic_that_was_created_again_are_listed_as_lost(cluster, written, missing):
    """Either file tells whose the copy is."""
    site = Site(cluster, 1)
    copy = site.fill_and_back_up()
    (copy / missing).write_text('')
    site.admin('topics', 'delete', 'orders')
    kraft.wait_for('deletion', lambda: not Path(site.nodes[0].data, 'orders-0').exists())
    site.create()
    site.keep_all()
    site.write(values('since', written))
    site.hand_out(copy)
    site.put_back(site.nodes, site.nodes)
    assert site.read() == SAVED
    assert [loss['offsets'] for loss in json.loads(site.admin('losses', '-o', 'json'))] == [f'0 to {written - 1}']


@pytest.mark.parametrize('count', counts())
def test_into_a_new_cluster(cluster, count):
    with kraft.Cluster() as old:
        copy = shutil.copytree(Site(old, 1).fill_and_back_up(), Path(cluster.root, 'orders-0'))
    site = Site(cluster, count)
    site.create()
    site.hand_out(copy)
    site.put_back(site.nodes, site.nodes)
    assert site.read() == SAVED
    site.wait_restores(('held', '0 to 299', None))
    assert site.health() == {'restore_unconfirmed'}
    site.accept()
    site.check_that_it_goes_on(SAVED)


@pytest.mark.parametrize('count', counts())
def test_transactions_that_are_open_in_the_copy_are_aborted_and_replayed_whole(cluster, count):
    site = Site(cluster, count, {'transaction.state.log.num.partitions': 1, 'transaction.state.log.min.isr': 1,
                                 'transaction.state.log.replication.factor': count})
    site.brokers.create_topic('orders', [site.ids], {'retention.ms': -1})
    aborted, committed, early = (txn_wire.Producer(site.nodes, name, version=1) for name in ('aborted', 'committed', 'early'))
    assert [aborted.send('orders', 'aborted'), committed.send('orders', 'debit'), early.send('orders', 'early'), early.end()] == [0] * 4

    def wait_end(offset):
        def end():
            with wire.Client(site.brokers.wait_leader('orders').port) as client:
                return client.list_offset('orders', -1)[-1]
        kraft.wait_for(f'the end at {offset}', lambda: end() == offset, step=0.05)

    def read():
        return txn_wire.read(site.nodes[0], 'orders')
    wait_end(4)
    kraft.wait_for('the completion', lambda: 'CompleteCommit' in site.admin('txn', 'list'))  # else a failover repeats the marker
    site.write(['plain'])
    site.nodes[0].stop()
    site.run(BACK_UP)
    site.nodes[0].start()
    site.settle()
    assert [aborted.end(commit=False), committed.send('orders', 'credit'), committed.end()] == [0] * 3
    wait_end(8)
    kraft.wait_for('the completions', lambda: site.admin('txn', 'list').count('Complete') == 3)
    site.hand_out(site.backup(site.nodes[0]) / 'orders-0')
    site.put_back(site.nodes, site.nodes)
    kraft.wait_for('the records behind the open transactions', lambda: read() == ['early', 'plain'], step=0.05)
    site.wait_restores(('held', '0 to 4', '0 to 7'))
    assert [loss['offsets'] for loss in json.loads(site.admin('losses', '-o', 'json'))] == ['5 to 7']
    site.accept()
    site.restart(site.brokers.wait_leader('orders'))
    again = txn_wire.Producer(site.nodes, 'aborted', version=1)
    assert [again.id, again.send('orders', 'new'), again.end()] == [aborted.id, 0, 0]
    wait_end(9)
    assert read() == ['early', 'new', 'plain']
    trial = ['replay', '--topic', 'orders', '--dry-run', *map(str, sorted(site.backup(site.nodes[0]).glob('replaced/orders-0/*.log')))]
    advice = '--whole-transactions --from 5 --to 4'
    assert advice in kraft.admin(site.brokers.bootstrap, *trial, '--from', '5').stderr
    assert 'Would produce 1 record ' in site.admin(*trial, *advice.split())
    site.run(REPLAY.replace('--from 300', '--from 5'))
    assert read() == ['credit', 'debit', 'early', 'new', 'plain']
    site.brokers.wait_equal('orders', site.ids)


def test_a_copy_that_lacks_nothing_keeps_its_transaction_open(cluster):
    site = Site(cluster, 1, {'transaction.state.log.num.partitions': 1, 'transaction.state.log.min.isr': 1,
                             'transaction.state.log.replication.factor': 1})
    site.brokers.create_topic('orders', [site.ids], {'retention.ms': -1})
    producer = txn_wire.Producer(site.nodes)
    assert producer.send('orders', 'debit') == 0
    site.nodes[0].stop()
    site.run(BACK_UP)
    site.nodes[0].start()
    site.hand_out(site.backup(site.nodes[0]) / 'orders-0')
    site.put_back(site.nodes, site.nodes)
    assert [producer.send('orders', 'credit'), producer.end()] == [0, 0]
    site.wait_restores(('held', '0 to 0', '0 to 0'))
    kraft.wait_for('the commit', lambda: txn_wire.read(site.nodes[0], 'orders') == ['credit', 'debit'], step=0.05)


@pytest.mark.slow
def test_a_copy_is_held_although_nobody_uses_it(cluster):
    site = Site(cluster, 1, {'log.retention.check.interval.ms': 300000})
    site.hand_out(site.fill_and_back_up())
    site.put_back(site.nodes, site.nodes)
    site.wait_restores(('held', '0 to 299', '0 to 299'))


def test_a_confirmation_lets_the_records_expire(cluster):
    site = restored_topic(cluster)
    site.admin('restores', 'confirm', 'orders')
    kraft.wait_for('expiry', lambda: site.start_offset() == 300, step=0.05)


def test_a_copy_is_held_although_its_broker_stopped_before_the_controller_knew(cluster):
    site = Site(cluster, 1, {'log.flush.start.offset.checkpoint.interval.ms': 50})
    (node,), (controller,) = site.nodes, site.brokers.controllers
    site.hand_out(site.fill_and_back_up())
    site.admin('topics', 'alter', 'orders', '-c', 'retention.ms=30')
    kraft.wait_for('expiry', lambda: site.start_offset() == 300, step=0.05)
    kraft.wait_for('the deletion', lambda: not Path(node.data, 'orders-0', f'{0:020}.log').exists(), step=0.05)
    starts = Path(node.data, 'log-start-offset-checkpoint')  # until then a kill leaves the notes of the log before the expiry
    kraft.wait_for('the checkpoint', lambda: 'orders 0 300' in starts.read_text().splitlines(), step=0.05)
    node.kill()
    controller.stop()
    site.run(PUT_BACK)
    node.start(wait=False)
    kraft.wait_for('adoption', lambda: 'adopted a log that was copied in' in Path(node.log_path).read_text())
    node.stop()
    controller.start()
    node.start()
    assert site.read() == SAVED
    site.wait_restores(('held', '0 to 299', None))


def test_a_producer_is_not_taken_for_one_in_the_copy(cluster):
    site = Site(cluster, 1, {'log.retention.check.interval.ms': 300000})  # the broker has ids before it notices the copy
    (node,), now = site.nodes, int(time.time() * 1000)
    site.brokers.create_topic('other', [site.ids])
    site.create()
    site.write(SINCE)
    theirs = wire.batch([b'theirs'], producer=(5000, 0, 0), time=now)
    site.brokers.produce('other', theirs)
    node.stop()
    copy = shutil.copytree(Path(node.data, 'other-0'), site.root / 'orders-0')
    node.start()
    site.hand_out(copy)
    site.put_back([node], [node])
    assert site.read() == ['theirs']
    with wire.Client(node.port) as client:
        answer = client.call(22, 0, wire.string(None) + struct.pack('>i', 1000))  # InitProducerId
        assert (answer.i32(), answer.i16()) == (0, wire.NONE) and answer.i64() > 5000
    site.restart(node)
    assert site.brokers.produce('orders', theirs) == 0
    with wire.Client(node.port) as client:
        assert client.produce('orders', wire.batch([b'ours'], producer=(5000, 0, 0), time=now + 1))[0] == 45  # out of order


@pytest.mark.parametrize('new_disk', [False, True])
def test_the_last_leaders_partition_is_moved_to_another_disk_by_hand(cluster, new_disk):
    site = Site(cluster, 2)
    leader, follower = site.nodes
    disk = site.root / 'second-disk'

    def add_disk():
        leader.extra['log.dirs'] = f'{leader.data},{disk}'
        leader.format(cluster.cluster_id, '--ignore-formatted')
    site.brokers.create_topic('orders', [site.ids], {'retention.ms': -1})
    site.write(SINCE)
    site.admin('topics', 'trim', 'orders', '--partition', '0', '--before', '10')
    if not new_disk:
        leader.stop()
        add_disk()
        leader.start()
        site.settle()
    follower.stop()
    site.write(SAVED[:10])
    leader.stop()
    if new_disk:
        add_disk()
    shutil.move(Path(leader.data, 'orders-0'), disk)
    kraft.start_all(site.nodes)
    site.settle()
    assert site.read() == SINCE[10:] + SAVED[:10]
    assert site.restores() == []
    assert site.set_aside(follower) == b''
    assert new_disk or site.health() == set()  # a broker with a new disk has no proof of its clean stop


def restored_topic(cluster):
    """Its records are older than its retention."""
    site = Site(cluster, 1)
    site.hand_out(site.fill_and_back_up())
    site.admin('topics', 'alter', 'orders', '-c', 'retention.ms=30')
    kraft.wait_for('expiry', lambda: site.start_offset() == 300, step=0.05)
    site.put_back(site.nodes, site.nodes)
    site.wait_restores(('held', '0 to 299', None))
    return site


def trimmed_topic(cluster, count):
    site = Site(cluster, count)
    site.hand_out(site.fill_and_back_up())
    site.write(SINCE)
    site.admin('topics', 'trim', 'orders', '--partition', '0', '--before', '300')
    return site


@pytest.mark.slow
def test_copies_on_one_broker_after_the_other_are_set_aside(cluster):
    site = trimmed_topic(cluster, 2)
    saved = replicated.log_bytes(site.backup(site.nodes[0]), 'orders')
    for done, node in enumerate(site.nodes, 1):
        site.put_back([node], [node])
        site.wait_restores(*[('set_aside', '0 to 299', '300 to 319')] * done)
        assert site.set_aside(node) == saved
    assert site.health() == {'restore_set_aside'}
    site.check_that_it_goes_on(SINCE)


@pytest.mark.slow
def test_a_copy_on_one_broker_is_fetched_by_those_whose_directory_was_removed(cluster):
    site = trimmed_topic(cluster, 2)
    for node in site.nodes:
        node.stop()
    shutil.rmtree(Path(site.nodes[1].data, 'orders-0'))
    site.run(PUT_BACK)
    kraft.start_all(site.nodes)
    site.wait_restores(('held', '0 to 299', '300 to 319'))
    site.check_that_it_goes_on(SAVED)


@pytest.mark.slow
def test_a_copy_with_the_leaders_offsets_and_epochs_but_other_records_is_set_aside(cluster):
    site = Site(cluster, 2)
    for topic, text in ('other', b'theirs'), ('orders', b'ours'):
        site.brokers.create_topic(topic, [site.ids], {'retention.ms': -1})
        site.brokers.produce(topic, wire.batch([text]))
    follower = site.nodes[1]
    follower.stop()
    copy = shutil.copytree(Path(follower.data, 'other-0'), site.root / 'orders-0')
    site.hand_out(copy)
    site.run(PUT_BACK, follower)
    follower.start()
    site.wait_restores(('set_aside', '0 to 0', '0 to 0'))
    assert b'theirs' in site.set_aside(follower)
    site.check_that_it_goes_on(['ours'])


@pytest.mark.slow
def test_a_copy_is_not_compacted_while_it_waits_for_the_other_replicas(cluster):
    site = Site(cluster, 2, {'log.cleaner.backoff.ms': 20})
    first, second = site.nodes
    site.brokers.create_topic('orders', [site.ids], {'retention.ms': -1})
    site.brokers.create_topic('other', [[first.id]], {'cleanup.policy': 'compact', 'segment.ms': 1})

    def write_keyed(topic):
        for text in SINCE[:3]:
            site.run(f'echo key={text} | kraft-admin produce --topic {topic} --key-separator =')

    def passes(topic):
        return Path(first.log_path).read_text().count(f'compacted a partition topic={topic} ')
    write_keyed('orders')
    first.stop()
    site.run(BACK_UP)
    first.start()
    site.settle()
    site.hand_out(site.backup(first) / 'orders-0')
    saved = replicated.log_bytes(site.backup(first), 'orders')
    site.admin('topics', 'alter', 'orders', '-c', 'cleanup.policy=compact', '-c', 'segment.ms=1')
    kraft.wait_for('compaction', lambda: site.read() == SINCE[2:3], step=0.05)
    first.kill()  # so that its start loads the log
    second.stop()
    for node in site.nodes:
        site.run(PUT_BACK, node)
    first.start()
    kraft.wait_for('the report', lambda: site.restores() == [('waiting', '0 to 2', '0 to 2')], step=0.05)
    for _ in range(2):  # the second pass follows a survey that began after the report
        before = passes('other')
        write_keyed('other')
        kraft.wait_for('a pass', lambda before=before: passes('other') > before)
    assert replicated.log_bytes(first.data, 'orders') == saved
    second.start()
    assert site.read() == SINCE[:3]
    site.wait_restores(('held', '0 to 2', '0 to 2'))


@pytest.mark.slow
def test_no_replay_is_advised_for_a_shorter_copy(cluster):
    site = Site(cluster, 2)
    site.hand_out(site.fill_and_back_up())
    site.write(SINCE[:10])
    second = site.nodes[1]
    second.stop()
    shutil.rmtree(site.backup(second) / 'orders-0')
    site.run(BACK_UP, second)
    second.start()
    site.settle()
    site.write(SINCE[10:])
    site.put_back(site.nodes, site.nodes)
    assert site.read() == SAVED + SINCE[:10]
    site.settle()
    kraft.wait_for('the decision', lambda: 'restore_set_aside' in site.health(), step=0.05)
    assert [loss['set_aside'] for loss in json.loads(site.admin('losses', '-o', 'json'))] == [[]]
    site.keep_all()
    site.admin('restores', 'confirm', 'orders')
    (loss,) = json.loads(site.admin('losses', '-o', 'json'))
    assert (loss['offsets'], loss['set_aside']) == ('310 to 319', [])


@pytest.mark.slow
def test_a_copy_that_is_put_in_under_a_running_broker_is_reported_until_the_restore_is_repeated(cluster):
    site = Site(cluster, 1, {'log.roll.ms': 2**60})  # so the open segment has a namesake in the copy
    site.hand_out(site.fill_and_back_up())
    site.write(SINCE)
    site.run(PUT_BACK)
    kraft.wait_for('the warning', lambda: site.health() == {'files_replaced'}, step=0.1)
    assert site.read() == SAVED + SINCE
    site.put_back(site.nodes, site.nodes)
    assert site.read() == SAVED
    site.wait_restores(('held', '0 to 299', '0 to 319'))
    assert site.health() == {'records_lost', 'restore_unconfirmed'}
    site.run(REPLAY)
    assert site.read() == SAVED + SINCE


@pytest.mark.slow
@pytest.mark.parametrize(('count', 'keeps_metadata'), [(1, False), (1, True), (2, False)])
def test_whole_log_directories_that_are_marked_as_restored_are_held(cluster, count, keeps_metadata):
    site = Site(cluster, count)
    site.fill_and_back_up()
    for node in site.nodes:
        node.stop()
    for node in site.nodes:
        shutil.copytree(node.data, site.backup(node) / 'all')
        node.start()
    site.settle()
    site.admin('topics', 'alter', 'orders', '-c', 'retention.ms=30')
    kraft.wait_for('expiry', lambda: site.start_offset() == 300, step=0.05)
    for node in site.nodes:
        node.stop()
    for node in site.nodes:
        if keeps_metadata:  # which is then longer than the manifest says
            shutil.rmtree(site.backup(node) / 'all' / '__cluster_metadata-0')
            shutil.move(Path(node.data, '__cluster_metadata-0'), site.backup(node) / 'all')
        shutil.rmtree(node.data)
        shutil.move(site.backup(node) / 'all', node.data)
        Path(node.data, 'orders-0', 'restored').touch()
        node.start()
    assert site.read() == SAVED
    site.wait_restores(('held', '0 to 299', '0 to 299'))
    assert site.read() == SAVED
    assert not any('could not be applied' in Path(node.log_path).read_text() for node in site.nodes)
