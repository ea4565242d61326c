# SPDX-License-Identifier: Apache-2.0
"""Lost records stay listed, and fail kraft-admin health, until an operator confirms them."""
import json
import os
import re
import shlex
import shutil
from pathlib import Path

import guarded
import kraft
import pytest
import replicated
import txn_wire
import wire
from test_log_dirs import Disks

SEGMENT = 't-0/00000000000000000000.log'


def losses(node):
    rows = json.loads(kraft.admin(node.address, 'losses', '--output', 'json').stdout)
    return [(f'{r["topic"]}-{r["partition"]}', r['cause'], r['broker'], r['from_offset'], r['to_offset']) for r in rows]


def wait_losses(node, *expected):
    kraft.wait_for(f'losses {expected}', lambda: len(losses(node)) >= len(expected), step=0.05)
    assert losses(node) == list(expected)


def health(node):
    return kraft.admin(node.address, 'health', check=False)


def possible_losses(node):
    """The number of partitions that a crash may have cost records, by the warning of health."""
    problems = json.loads(kraft.admin(node.address, 'health', '--output', 'json', check=False).stdout)['warnings']
    return sum(problem['count'] for problem in problems if problem['problem'] == 'unclean_shutdown')


def one_node(cluster, extra=None):
    """Its only replica of t-0 has three batches of one record."""
    node = cluster.single(extra={'metadata.log.dir': os.path.join(cluster.root, 'metadata'), **(extra or {})})
    brokers = replicated.Brokers([node])
    brokers.create_topic('t', [[1]])
    for _ in range(3):
        brokers.produce('t', wire.batch())
    return node, brokers


def remove_the_partition(node):
    node.stop()
    shutil.rmtree(Path(node.data, 't-0'))


def empty_the_directory(node):
    node.stop()
    for entry in Path(node.data).iterdir():
        if entry.name != 'meta.properties':
            shutil.rmtree(entry) if entry.is_dir() else entry.unlink()


def replace_the_directory(node):
    empty_the_directory(node)
    meta = Path(node.data, 'meta.properties')
    meta.write_text(re.sub(r'directory\.id=.*', f'directory.id={kraft.random_uuid()}', meta.read_text()))


def cut_the_log(node):
    node.stop()
    os.truncate(Path(node.data, SEGMENT), len(wire.batch()))


def lose_power(node):
    node.kill()
    node.reboot()


@pytest.mark.parametrize(('fault', 'next_offset', 'loss'), [
    (remove_the_partition, 0, ('log_lost', 1, 0, None)),
    (empty_the_directory, 0, ('log_lost', 1, 0, None)),
    (replace_the_directory, 0, ('log_lost', 1, 0, None)),
    (cut_the_log, 1, ('log_lost', 1, 1, 3))])
def test_an_only_replica_that_returns_with_less_is_listed_until_that_is_confirmed(cluster, fault, next_offset, loss):
    node, brokers = one_node(cluster)
    fault(node)
    node.start()
    assert brokers.produce('t', wire.batch()) == next_offset
    kraft.wait_for('the loss', lambda: ('t-0', *loss) in losses(node), step=0.05)
    node.stop()
    node.start()
    report = health(node)
    assert report.returncode == 1 and 'critical: 1 partition has, or may have, lost records: t-0 (' in report.stdout
    kraft.admin(node.address, 'losses', 'confirm', 't')
    node.kill()
    node.start()
    brokers.produce('t', wire.batch())
    assert losses(node) == [] and health(node).returncode == 0


def test_a_crash_that_proves_nothing_is_one_warning(cluster):
    node, brokers = one_node(cluster, kraft.UNSYNCED)
    brokers.create_topic('u', [[1]] * 3)
    lose_power(node)
    report = health(node.start())
    assert (report.returncode, report.stdout.count('warning:'), possible_losses(node), losses(node)) == (0, 1, 4, [])
    assert 'may have cost unsynced records of 4 partitions' in kraft.admin(node.address, 'losses').stdout
    kraft.admin(node.address, 'losses', 'confirm', '--all')
    assert possible_losses(node) == 0


def wait_for_promises(node):
    """The notes of syncs stand for a registration once their first slot names it."""
    kraft.wait_for('the sync notes', lambda: any(Path(node.data, '.kraft-synced').read_bytes()[:32]), step=0.02)


def test_a_power_cut_leaves_a_possible_loss_only_for_topics_that_may_have_had_unsynced_records(cluster):
    node, brokers = one_node(cluster, kraft.UNSYNCED)
    for topic in 'flushed', 'no-longer':
        brokers.create_topic(topic, [[1]], {'flush.messages': 1})
        brokers.produce(topic, wire.batch())
    brokers.create_topic('since', [[1]])
    brokers.produce('since', wire.batch())
    for topic, count in ('no-longer', 1000), ('since', 1):
        kraft.admin(node.address, 'configs', 'alter', '--topic', topic, '--set', f'flush.messages={count}')
    brokers.create_topic('u', [[1]], {'flush.messages': 1})  # once it takes records, the broker has those configs
    for topic in 'u', 'no-longer', 'since':
        brokers.produce(topic, wire.batch())
    wait_for_promises(node)
    lose_power(node)
    node.start()
    assert brokers.produce('flushed', wire.batch()) == 1
    assert [row['topic'] for row in json.loads(kraft.admin(node.address, 'losses', 'confirm', '--all', '-o', 'json').stdout)['losses']] == ['no-longer', 't']


def test_a_log_that_has_moved_to_another_disk_keeps_its_promise(cluster):
    disks = Disks(cluster)
    disks.brokers.create_topic('t', [[1]] * 4, {'flush.messages': 1})
    for partition in range(4):
        disks.brokers.produce('t', wire.batch(), partition)
    assert any(Path(disks.b).glob('t-*'))
    kraft.admin(disks.node.address, 'log-dirs', 'drain', '1', disks.b, '--wait')
    kraft.wait_for('the sync notes', lambda: any(Path(disks.a, '.kraft-synced').read_bytes()[:32]), step=0.02)
    lose_power(disks.node)
    assert possible_losses(disks.node.start()) == 0


def test_a_file_is_offered_only_for_records_that_the_log_lacks(cluster):
    node, brokers = one_node(cluster, kraft.UNSYNCED)
    lose_power(node)
    shutil.copy(Path(node.data, SEGMENT), Path(node.data, 't-0', f'{0:020}.replaced-1.cutoff'))
    assert 'cutoff' not in kraft.admin(node.start().address, 'losses').stdout
    cut_the_log(node)
    node.start()
    brokers.produce('t', wire.batch([b'later']))
    kraft.wait_for('the offer', lambda: '--from 1 ' in kraft.admin(node.address, 'losses').stdout)
    command, = re.findall(r'(?m)^ +kraft-admin (replay .*)', kraft.admin(node.address, 'losses').stdout)
    assert 'Produced 2 records' in kraft.admin(node.address, *shlex.split(command)).stdout


def test_the_printed_replay_leaves_out_what_was_sent_again(cluster):
    brokers = replicated.start(cluster, 2)
    brokers.create_topic('t', [[11, 12]])
    brokers.produce('t', wire.batch([b'same']))
    brokers[12].stop()
    brokers.wait_isr('t', [11])
    brokers.produce('t', wire.batch([b'same', b'twin', b'twin', b'retried']))
    brokers[11].stop()
    node = brokers[12].start()
    kraft.admin(node.address, 'topics', 'elect', '--topic', 't', '--unclean')
    brokers.produce('t', wire.batch([b'twin', b'retried']))
    brokers[11].start()
    brokers.wait_isr('t', [11, 12])
    command, = re.findall(r'(?m)^ +kraft-admin (replay .*)', kraft.admin(node.address, 'losses').stdout)
    for sent, present in (2, 2), (0, 4):
        report = json.loads(kraft.admin(node.address, *shlex.split(command), '--output', 'json').stdout)
        assert (report['records'], report['present']) == (sent, present)
    assert kraft.admin(node.address, 'consume', 't', '--from-beginning', '-e').stdout.split() == ['same', 'twin', 'retried', 'same', 'twin']


@pytest.mark.extended
def test_a_replay_counts_what_an_earlier_run_has_left_uncommitted(cluster, tmp_path):
    brokers = replicated.start(cluster, 2)
    brokers.create_topic('t', [[11, 12]], {'min.insync.replicas': 2})
    brokers[12].stop()
    brokers.wait_isr('t', [11])
    segment = tmp_path / f'{0:020}.log'
    segment.write_bytes(wire.batch([b'in flight']))
    brokers.append('t', segment.read_bytes())
    replay = (brokers[11].address, 'replay', '--topic', 't', '-p', '0', '--missing-only', '-o', 'json', str(segment))
    assert 'its replicas lag' in kraft.admin(*replay, '--dry-run', check=False).stderr
    brokers[12].start()
    brokers.wait_isr('t', [11, 12])
    assert json.loads(kraft.admin(*replay).stdout)['present'] == 1


def test_a_wait_for_health_ends_at_a_loss(cluster):
    node, _ = one_node(cluster)
    remove_the_partition(node)
    node.start()
    waited = kraft.admin(node.address, 'health', '--wait', check=False)
    assert (waited.returncode, 'kraft-admin history' in waited.stdout) == (1, True)


@pytest.mark.slow
@pytest.mark.parametrize('synced', [False, True])
def test_a_power_cut_that_lost_nothing_needs_no_person_and_leaves_no_file(cluster, synced):
    brokers = replicated.start(cluster, 2)
    brokers.create_topic('t', [[11, 12]], {} if synced else kraft.UNSYNCED_TOPIC)
    for _ in range(20):
        brokers.produce('t', wire.batch([bytes([1]) * 1000]))
    for node in brokers.nodes if synced else ():
        wait_for_promises(node)
    everyone = [*brokers.controllers, *brokers.nodes]
    for node in everyone:
        lose_power(node)
    if not synced:
        with Path(brokers[11].data, SEGMENT).open('r+b') as segment:
            os.pwrite(segment.fileno(), bytes(4096), 4096)
    kraft.start_all(everyone)
    brokers.wait_isr('t', [11, 12])
    assert (losses(brokers[11]), possible_losses(brokers[11]), health(brokers[11]).returncode) == ([], int(not synced), 0)
    assert 'unclean election' not in Path(brokers.controllers[0].log_path).read_text()
    kraft.wait_for('the end of the cutoff file', lambda: not list(Path(brokers[11].data).glob('t-0/*.cutoff')), step=0.05)


@pytest.mark.parametrize('power_cut', [False, True])
def test_a_bad_block_among_the_last_synced_records_takes_no_others_with_it(cluster, power_cut):
    node = cluster.single()
    brokers = replicated.Brokers([node])
    brokers.create_topic('t', [[1]], {'flush.messages': 1})
    for _ in range(20):
        brokers.produce('t', wire.batch([bytes([1]) * 1000]))
    node.kill()
    if power_cut:
        node.reboot()
    with Path(node.data, SEGMENT).open('r+b') as segment:
        os.pwrite(segment.fileno(), bytes(4096), 4096)
    node.start()
    assert brokers.produce('t', wire.batch()) == 20


def test_a_kill_is_no_loss_for_topics_with_similar_names(cluster):
    node = cluster.single()
    brokers = replicated.Brokers([node])
    for topic, partition in ('eu1', 1), ('eu2', 4):
        brokers.create_topic(topic, [[1]] * 5)
        brokers.produce(topic, wire.batch(), partition)
    node.kill()
    node.start()
    assert brokers.produce('eu1', wire.batch(), 1) == 1
    assert (losses(node), possible_losses(node)) == ([], 0)


@pytest.mark.parametrize(('first', 'second'), [(kraft.Node.kill, kraft.Node.stop), (kraft.Node.stop, kraft.Node.kill)])
def test_a_broker_that_ends_again_before_it_has_registered_loses_nothing(cluster, first, second):
    brokers = replicated.start(cluster, 1)
    node = brokers[11]
    brokers.create_topic('t', [[11]])
    brokers.produce('t', wire.batch())
    first(node)
    brokers.controllers[0].stop()
    logged = len(Path(node.log_path).read_text())
    node.start(wait=False)
    kraft.wait_for('open logs', lambda: 'recovered a log' in Path(node.log_path).read_text()[logged:] or
                   (first is kraft.Node.stop and not Path(node.data, '.kafka_cleanshutdown').exists()), step=0.01)
    second(node)
    kraft.start_all([*brokers.controllers, node])
    assert brokers.produce('t', wire.batch()) == 1
    assert (losses(node), possible_losses(node)) == ([], 0)


def test_missing_segments_of_an_only_replica_are_listed(cluster):
    node = cluster.single()
    brokers = replicated.Brokers([node])
    brokers.create_topic('t', [[1]], {'internal.segment.bytes': 100})
    for _ in range(3):
        brokers.produce('t', wire.batch([bytes(600000)]))
    node.stop()
    for file in Path(node.data, 't-0').glob(f'{0:020}.*'):
        file.unlink()
    node.start()
    brokers.produce('t', wire.batch())
    wait_losses(node, ('t-0', 'log_lost', 1, 0, 1))


def store_a_truncation(node):
    """Also a removal of another topic."""
    node.stop()
    own = Path(node.data, 't-0', 'partition.metadata').read_text().split()[-1]
    stored = Path(node.data, '.kraft-lost-logs')
    stored.write_text(f'0\n3\n#truncated-from:{own} 0 3\n#truncated-to:{own} 0 5\n#missing-to:{kraft.random_uuid()} 0 9\n')
    return stored


def test_a_start_reports_the_stored_truncation_of_its_own_topic(cluster):
    node, _ = one_node(cluster)
    stored = store_a_truncation(node)
    node.start()
    wait_losses(node, ('t-0', 'truncated', 1, 3, 5))
    kraft.wait_for('the end of the report', lambda: not stored.exists())


def test_an_unclean_election_is_listed_and_so_is_the_later_truncation(cluster):
    brokers = replicated.start(cluster, 2)
    brokers.create_topic('t', [[11, 12]])
    brokers.produce('t', wire.batch())
    brokers[12].stop()
    brokers.wait_isr('t', [11])
    brokers.produce('t', wire.batch([b'one', b'two']))
    brokers[11].stop()
    node = brokers[12].start()
    kraft.admin(node.address, 'topics', 'elect', '--topic', 't', '--unclean')
    assert [loss[:3] for loss in losses(node)] == [('t-0', 'unclean_election', 12)]
    shown = kraft.admin(node.address, 'losses').stdout
    assert 'kraft-admin replay' in shown
    brokers.produce('t', wire.batch())
    brokers[11].start()
    kraft.wait_for('the truncation', lambda: len(losses(node)) == 2, step=0.05)
    command, = re.findall(r'kraft-admin (losses confirm .*)', shown)
    assert 'confirmed: 1, newer and still listed: 1' in kraft.admin(node.address, *command.split()).stdout
    assert losses(node) == [('t-0', 'truncated', 11, 1, 3)]
    kraft.admin(node.address, 'topics', 'delete', 't')
    assert losses(node) == []


@pytest.mark.slow
def test_the_printed_replay_has_a_transaction_that_spans_segments(cluster):
    brokers = replicated.start(cluster, 2, extra={'transaction.state.log.num.partitions': 1, 'transaction.state.log.replication.factor': 1,
                                                  'transaction.state.log.min.isr': 1})
    brokers.create_topic('t', [[11, 12]], {'internal.segment.bytes': 100})
    brokers.produce('t', wire.batch([b'kept']))
    brokers[12].stop()
    brokers.wait_isr('t', [11])
    producer = txn_wire.Producer([brokers[11]])
    for letter in 'abc':
        assert producer.send('t', letter) == wire.NONE
    assert producer.end() == wire.NONE
    kraft.wait_for('the marker', lambda: brokers.produce('t', wire.batch([b'last'])) > 4)
    brokers[11].stop()
    node = brokers[12].start()
    kraft.admin(node.address, 'topics', 'elect', '--topic', 't', '--unclean')
    brokers[11].start()
    brokers.wait_isr('t', [11, 12])
    command, = re.findall(r'(?m)^ +kraft-admin (replay .*)', kraft.admin(node.address, 'losses').stdout)
    assert command.count('.cutoff') > 1
    kraft.admin(node.address, *shlex.split(command))
    values = kraft.admin(node.address, 'consume', 't', '--from-beginning', '-e', '--committed').stdout.split()
    assert values[:5] == ['kept', 'a', 'b', 'c', 'last']


@pytest.mark.slow
def test_crashes_restarts_a_wiped_follower_and_a_move_list_nothing(cluster):
    brokers = replicated.start(cluster, 3)
    brokers.create_topic('t', [[11, 12, 13]])
    brokers.create_topic('alone', [[11]])

    def settle():
        brokers.wait_isr('t', [11, 12, 13])
        for topic in 't', 'alone':
            brokers.produce(topic, wire.batch())
        assert losses(brokers[11]) == []
    settle()
    everyone = [*brokers.controllers, *brokers.nodes]
    for node in everyone:
        node.kill()
    kraft.start_all(everyone)
    settle()
    for node, end in (brokers[11], kraft.Node.kill), *((node, kraft.Node.stop) for node in brokers.nodes):
        end(node)
        node.start()
        settle()
    empty_the_directory(brokers[13])
    brokers[13].start()
    settle()
    kraft.admin(brokers[11].address, 'partitions', 'move', '--topic', 'alone', '--partition', '0', '--to', '12', '--wait')
    settle()


def test_confirming_needs_alter_on_the_cluster_and_is_audited(cluster):
    node = guarded.Node(cluster, ['reader', 'operator'], kraft.UNSYNCED)
    node.allow('reader', 'describe', '--cluster')
    node.allow('operator', 'alter', '--cluster')
    node.create_topic('t')
    lose_power(node.server)
    node.server.start()
    everything = {'topic': None, 'partitionIndex': -1}
    with node.connect('reader') as reader, node.connect('operator') as operator:
        loss, = reader.ask('DescribeLosses', 0, everything)['losses']
        confirmation = {**everything, 'upToId': loss['id']}
        assert reader.ask('ConfirmLosses', 0, confirmation)['errorCode'] in guarded.DENIALS
        assert operator.ask('ConfirmLosses', 0, confirmation)['confirmed'] == 1
    audited = re.compile(r'audit: loss confirmed .*User:operator.* topic=t partition=0 cause=unclean_shutdown')
    kraft.wait_for('the audit line', lambda: audited.search(node.server.log_tail(200)))


def test_a_confirmation_must_say_what_it_means(cluster):
    node = cluster.single()
    for arguments, status, message in (([], 2, 'either a topic or --all'), (['t', '--all'], 2, 'either a topic or --all'),
                                       (['--all', '--partition', '0'], 2, 'needs a topic'), (['missing'], 1, 'no such topic')):
        done = kraft.admin(node.address, 'losses', 'confirm', *arguments, check=False)
        assert done.returncode == status and message in done.stderr


@pytest.mark.parametrize('is_replaced', [True, False])
def test_a_disk_that_goes_before_the_controller_knows_its_replicas(cluster, is_replaced):
    """The broker stops right after the writes. A disk that is only added explains no missing log."""
    disks = Disks(cluster)
    disks.brokers.create_topic('t', [[1]] * 4)
    for partition in 0, 1:
        disks.brokers.produce('t', wire.batch(), partition)
    disks.node.stop()
    gone = {path.name for path in Path(disks.b).glob('t-*')} & {'t-0', 't-1'}
    assert gone
    if is_replaced:
        os.rename(disks.b, disks.b + '-unplugged')
    else:
        disks.node.extra |= {'log.dirs': f'{disks.a},{disks.b},{disks.b}-added'}
        disks.node.write_config()
    listed = {row[0] for row in losses(disks.node.start())}
    assert listed >= gone if is_replaced else not listed
