# SPDX-License-Identifier: Apache-2.0
"""kraft-admin history, undo and accept, and the console's: one entry for each event, also for losses and files that were set aside."""
import json
import re
import shutil
import subprocess
from pathlib import Path

import guarded
import kraft
import monitoring
import pytest
import replicated
import sites
import test_losses
import viewing
import wire
from terminal import at_terminal

REPLACED = ['losses', 'losses confirm', 'restores', 'restores confirm', 'log-dirs remove', 'replay']


def run(node, *args, **options):
    return kraft.admin(node.address, *args, **options)


def history(node, *args):
    return json.loads(run(node, 'history', *args, '-o', 'json').stdout)


def entry_that(node, words):
    return kraft.wait_for(words, lambda: next((entry for entry in history(node) if words in entry['what']), None), step=0.05)


def values(node, topic='t'):
    return run(node, 'consume', topic, '--from-beginning', '-e').stdout.split()


def elect_a_replica_that_is_behind(cluster, batches, configs=None, count=2):
    """Broker 12 leads t-0, and broker 11, which is down, has `batches` beyond its first record."""
    brokers = replicated.start(cluster, count)
    brokers.create_topic('t', [[11, 12]], configs)
    brokers.produce('t', sites.keyed(b'first', b'first'))
    brokers[12].stop()
    brokers.wait_isr('t', [11])
    for batch in batches:
        brokers.produce('t', batch)
    brokers[11].stop()
    run(brokers[12].start(), 'topics', 'elect', '--topic', 't', '--unclean')
    return brokers, brokers[12]


def bring_the_old_leader_back(brokers):
    brokers[11].start()
    brokers.wait_isr('t', [11, 12])
    return entry_that(brokers[12], 'lost at least')


def test_an_unclean_election_is_one_entry_whose_records_come_back_once(cluster):
    brokers, node = elect_a_replica_that_is_behind(cluster, [wire.batch([b'one', b'retried']), wire.batch([bytes(range(33, 127)) * 9000])] * 6,
                                                   {'internal.segment.bytes': 4500000})
    early, = history(node)
    assert 'a replica that is down' in early['next'] and 'nothing to bring back' not in early['next']
    refused = run(node, 'undo', early['id'], check=False)
    assert refused.returncode == 1 and 'nothing to bring back, but broker 11 is down' in refused.stderr
    brokers.produce('t', wire.batch([b'retried']))
    entry = bring_the_old_leader_back(brokers)
    assert history(node) == [entry] and entry['what'] == 't-0 lost at least 18 records in an unclean election'
    assert 'groups reset-offsets GROUP --topic=t:0 --to-offset 1' in entry['next']
    shown, = history(node, early['id'])
    assert shown['id'] == entry['id'] and shown['partitions'][0]['offsets'] == '1 to 18' and [file['broker'] for file in shown['files']] == [11, 11]

    stale = run(node, 'accept', early['id'], '--yes', check=False)
    assert stale.returncode == 1 and entry['id'] in stale.stderr
    assert 'Would bring back 17 records' in run(node, 'undo', entry['id'], '--dry-run').stdout
    for sent, present in (17, 1), (0, 18):
        report = json.loads(run(node, 'undo', entry['id'], '-o', 'json').stdout)
        assert (report['records'], report['present']) == (sent, present)
    assert [values(node).count(value) for value in ('first', 'one', 'retried')] == [1, 6, 6]

    assert 'may hold the last copy' in run(node, 'accept', entry['id'], '--dry-run').stdout
    status, asked = at_terminal(node, 'n\n', 'accept', entry['id'])
    assert status == 1 and '.cutoff' in asked and 'What this destroys' in asked and history(node) == [entry]
    run(node, 'accept', entry['id'])
    assert (history(node), list(Path(brokers[11].data).glob('t-0/*.cutoff'))) == ([], [])
    run(node, 'health')


@pytest.mark.slow
def test_an_undo_brings_no_old_value_back_over_a_newer_one(cluster):
    brokers, node = elect_a_replica_that_is_behind(cluster, [sites.keyed(b'a', b'old-a'), sites.keyed(b'b', b'only-b')], {'cleanup.policy': 'compact'})
    brokers.produce('t', sites.keyed(b'a', b'new-a'))
    entry = bring_the_old_leader_back(brokers)
    assert '1 whose key has been written again' in run(node, 'undo', entry['id']).stdout
    run(node, 'undo', entry['id'])
    assert values(node) == ['first', 'new-a', 'only-b']


@pytest.mark.slow
def test_an_accept_says_that_a_broker_is_down_and_its_files_are_listed_later(cluster):
    brokers, node = elect_a_replica_that_is_behind(cluster, [wire.batch([b'one'])])
    bring_the_old_leader_back(brokers)
    brokers[11].stop()
    assert 'broker 11 is down' in run(node, 'accept', history(node)[0]['id']).stderr
    brokers[11].start()
    entry = entry_that(node, 'committed records were cut off t-0')
    run(node, 'topics', 'alter', 't', '-c', 'message.timestamp.type=LogAppendTime')
    refused = kraft.wait_for('the config', lambda: (done := run(node, 'undo', entry['id'], '--dry-run', check=False)).returncode and done)
    assert 'LogAppendTime' in refused.stderr and 'kraft-admin replay --topic=t' in refused.stderr
    run(node, 'topics', 'alter', 't', '-c', 'message.timestamp.type=CreateTime')
    kraft.wait_for('the undo', lambda: run(node, 'undo', entry['id'], check=False).returncode == 0)
    assert values(node) == ['first', 'one']


def keep_as_a_stray(node, digit):
    return Path(shutil.copytree(Path(node.data, 't-0'), Path(node.data, f't-0.{digit:032}-stray')))


def test_a_stray_gives_back_only_records_of_its_own_topic_and_a_partial_undo_fails(cluster):
    node, brokers = test_losses.one_node(cluster)
    node.stop()
    own, foreign = keep_as_a_stray(node, 1), keep_as_a_stray(node, 2)
    (foreign / 'partition.metadata').write_text(f'version: 0\ntopic_id: {kraft.random_uuid()}')
    segment, = own.glob('*.log')
    segment.write_bytes(segment.read_bytes()[:2 * len(wire.batch())])
    test_losses.cut_the_log(node.start())
    node.start()
    brokers.produce('t', wire.batch([b'later']))
    done = run(node, 'undo', entry_that(node, 'lost at least 2 records')['id'], check=False)
    assert done.returncode == 1 and 'Brought back 1 record ' in done.stdout and 'not all is back' in done.stderr


def test_a_topic_that_refuses_its_records_does_not_hold_up_the_others(cluster):
    brokers = replicated.start(cluster, 2)
    for topic in 'a', 't':
        brokers.create_topic(topic, [[11, 12]], {'message.timestamp.type': 'LogAppendTime'} if topic == 'a' else None)
    brokers[12].stop()
    for topic in 'a', 't':
        brokers.wait_isr(topic, [11])
        brokers.produce(topic, wire.batch([b'one']))
    brokers[11].stop()
    node = brokers[12].start()
    for topic in 'a', 't':
        run(node, 'topics', 'elect', '--topic', topic, '--unclean')
    brokers[11].start()
    for topic in 'a', 't':
        brokers.wait_isr(topic, [11, 12])
    done = run(node, 'undo', entry_that(node, '2 partitions of 2 topics')['id'], check=False)
    assert done.returncode == 1 and 'not all is back: the records of a-0' in done.stderr and values(node) == ['one']


def test_a_power_cut_is_one_entry_with_nothing_to_bring_back(cluster):
    node, brokers = test_losses.one_node(cluster, kraft.UNSYNCED)
    brokers.create_topic('u', [[1]] * 3)
    test_losses.lose_power(node)
    entry, = history(node.start())
    assert (entry['type'], entry['what']) == ('crash', '4 partitions of 2 topics may have lost unsynced records in a crash')
    assert 'There is nothing to bring back.' in run(node, 'history', entry['id']).stdout
    for arguments, status in (['undo', entry['id']], 1), (['accept', entry['id'], 'f0'], 1), (['history', '../x'], 1), (['accept'], 2), (['undo'], 2):
        assert run(node, *arguments, check=False).returncode == status
    node.stop()
    assert history(node.start()) == [entry]
    run(node, 'accept', entry['id'], entry['id'])
    assert (history(node), test_losses.possible_losses(node)) == ([], 0)


def test_reading_a_file_needs_read_on_its_topic_and_an_accept_is_audited(cluster):
    node = guarded.Node(cluster, ['watcher', 'reader'])
    for user in 'watcher', 'reader':
        node.allow(user, 'describe', '--cluster')
    node.allow('reader', 'read', '--topic', 't')
    replicated.Brokers([node.server]).create_topic('t', [[1]])
    replicated.Brokers([node.server]).produce('t', wire.batch())
    name = f't-0/{0:020}.replaced-1.cutoff'
    Path(node.server.data, name).write_bytes(b'abc')
    request = {'directory': node.server.data, 'names': [name], 'read': True}
    with node.connect('watcher') as watcher, node.connect('reader') as reader:
        assert watcher.ask('ManageSetAside', 0, request)['errorCode'] in guarded.DENIALS
        assert reader.ask('ManageSetAside', 0, request)['data'] == 'YWJj'
        for wrong in {'names': [test_losses.SEGMENT]}, {'readFile': 1}, {'readFile': -1}, {'readPosition': -1}, {'names': []}, {'directory': None}:
            assert not reader.ask('ManageSetAside', 0, request | wrong).get('data'), wrong
    run(node.server, 'topics', 'delete', 't')
    deletion = entry_that(node.server, 't was deleted')['id']
    login = Path(cluster.root, 'watcher.properties')
    login.write_text(f'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={guarded.jaas([], "watcher")}\n')
    refused = kraft.admin(f'{kraft.HOST}:{node.ports["broker"]}', 'accept', deletion, '--dry-run', '--command-config', str(login), check=False)
    assert refused.returncode == 1 and 'needs DELETE' in refused.stderr
    run(node.server, 'accept', deletion)
    kraft.wait_for('the audit lines', lambda: re.search(r'(?s)set-aside data read by=User:reader.*entry accepted .*subject=t', node.server.log_tail(200)))


@pytest.mark.slow
def test_the_tail_of_a_failback_goes_once_to_the_cluster_that_is_mirrored(cluster):
    with kraft.Cluster() as other:
        east, west = (sites.Site([each.single(extra=dict(sites.SINGLE))]) for each in (other, cluster))
        east.create_topic('dr-t', [[1]])
        east.write('dr-t', b'copied')
        west.mirror('dr', east)
        sites.wait_equal(east, west, 'dr-t')
        west.promote('dr', '--force')
        east.write('dr-t', b'late', b'later')
        west.write('dr-t', b'new')
        west.admin('mirror', 'reverse', 'dr')
        entry = entry_that(east[1], 'a failback cut records off dr-t-0')
        wrong = east.admin('undo', entry['id'], '--source-server', east.bootstrap, check=False)
        assert wrong.returncode == 1 and 'not the cluster' in wrong.stderr
        login = Path(cluster.root, 'login.properties')
        login.write_text(f'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={guarded.jaas([])}\n')
        refused = east.admin('undo', entry['id'], '--source-config', str(login), check=False)
        assert refused.returncode == 1 and 'log in there' in refused.stderr
        for sent in 2, 0:
            assert f'Brought back {sent} records' in east.admin('undo', entry['id']).stdout
        assert west.values('dr-t') == ['copied', 'new', 'late', 'later']
        east.admin('accept', entry['id'])
        assert history(east[1]) == []


def test_the_console_lists_undoes_and_accepts(cluster):
    node = monitoring.single(cluster, viewing.ACTIONS_ON | kraft.UNSYNCED)
    brokers, viewer = replicated.Brokers([node]), viewing.Viewer(node)
    for topic in 't', 'u':
        brokers.create_topic(topic, [[1]])
        brokers.produce(topic, wire.batch([b'kept']))
    test_losses.lose_power(node)
    run(node.start(), 'topics', 'delete', 't')
    deletion, crash = viewer.ask('entries')['rows']
    assert [(row['id'], row['what']) for row in (deletion, crash)] == [(entry['id'], entry['what']) for entry in history(node)]
    assert viewer.act('undo', id=crash['id'])['error'] == 'needs_command'
    assert viewer.act('accept', id=crash['id'].split('-')[0])['error'] == 'changed'
    assert 'erased' in viewer.do('accept', id=deletion['id'], dry_run=True)['destroys'][0]['text']
    assert viewer.do('undo', id=deletion['id'], **{'as': 'back'})['topic'] == 'back'
    assert json.loads(run(node, 'undo', deletion['id'], '-o', 'json').stdout)['topic'] == 'back' and values(node, 'back') == ['kept']
    assert run(node, 'undo', deletion['id'], '--as', 'other', check=False).returncode == 1
    assert run(node, 'undo', deletion['id']).stdout == f'Entry {deletion["id"]} was undone earlier, and nothing was done now.\n'
    run(node, 'topics', 'delete', 'back')
    again = run(node, 'undo', deletion['id'], check=False)
    assert again.returncode == 1 and 'has been deleted again' in again.stderr
    for entry in history(node):
        viewer.do('accept', id=entry['id'])
    assert viewer.ask('entries')['rows'] == []


def test_the_replaced_commands_are_not_listed():
    def tool(*words):
        return subprocess.run([kraft.tool('kraft-admin'), *words], capture_output=True, text=True, check=True).stdout
    listed = re.findall(r'^  ([a-z][a-z-]*(?: [a-z-]+)?)(?:  |$)', tool('--help'), re.M)
    assert 'undo' in listed and not set(REPLACED) & set(listed) and len(listed) < 112
    for command in REPLACED:
        assert tool(*command.split(), '--help').startswith(f'kraft-admin {command}: ')


@pytest.mark.parametrize('past', ['migration', pytest.param('switchover', marks=pytest.mark.slow)])
def test_a_deletion_is_undone_whatever_mirrors_have_done_with_the_topic_before(cluster, past):
    with kraft.Cluster() as other:
        east, west = (sites.Site([each.single(extra=dict(sites.SINGLE))]) for each in (other, cluster))
        east.create_topic('dr-t', [[1]])
        east.write('dr-t', b'copied')
        west.mirror('dr', east)
        sites.wait_equal(east, west, 'dr-t')
        assert "a mirror's copy are not kept" in west.admin('topics', 'delete', 'dr-t', '--dry-run').stderr
        if past == 'migration':
            west.promote('dr', '--force')
        else:
            west.admin('mirror', 'reverse', 'dr')
            east.admin('mirror', 'reverse', 'dr')
        writer = west if past == 'migration' else east
        writer.write('dr-t', b'own')
        assert 'This can be undone' in writer.admin('topics', 'delete', 'dr-t', '--dry-run').stderr
        writer.admin('topics', 'delete', 'dr-t', '--yes')
        assert 'It has a new id' in writer.admin('undo', entry_that(writer[1], 'dr-t was deleted')['id']).stdout
        writer.write('dr-t', b'later')
        assert writer.values('dr-t') == ['copied', 'own', 'later']
