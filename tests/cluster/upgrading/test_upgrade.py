# SPDX-License-Identifier: Apache-2.0
"""The directories of earlier releases open whole, and a cluster of the last one can be upgraded one node at a time.

The stored clusters have fixed ports, so all tests that start one belong in this file."""
import contextlib
import json
import re
import subprocess
import threading
from pathlib import Path

import confluent_kafka
import pytest

import backups
import kraft
import quorum
import replicated
import sasl
import sites
import steady_load
import stored
import test_tokens
import verifying
import wire
from kraft import start_all
from releases import BY_NAME, LAST, RELEASES, release_tools, restart_as, since
from stored import committed_offsets, read

FIRST = RELEASES[0]
LARGE = Path(kraft.SHARED, 'dirs', 'kraft')  # clusters of the first release that are too large for the repository
WITHDRAWN = {  # the manual has not had these options since 0.5.0
    'kraft-admin mirror reverse': ['--saved'],
    'kraft-admin replay': ['--force', '--fork', '--include-undecided', '--no-transaction', '--overwrite', '--overwrite-older', '--placement',
                           '--transaction-timeout']}
ELR = 'eligible.leader.replicas.version=1'


def test_each_stored_release_has_its_row():
    assert {path.parent.name for path in FIRST.stored.parent.glob('*/*.tar.xz')} == {*BY_NAME, stored.SITUATIONS.name}


@pytest.mark.parametrize('folder', [*(release.stored for release in RELEASES), stored.SITUATIONS], ids=lambda folder: folder.name)
def test_no_stored_file_has_a_path_of_the_machine_that_made_it(folder):
    assert stored.machine_paths(b'\0\x13/tmp/kraft-x/node1\0') == {b'/tmp/kraft-x/node1'}
    for path in folder.iterdir():
        found = stored.machine_paths(stored.content_of(path))
        assert not found, path


@pytest.mark.parametrize('name', ['clean', 'killed', 'trio'])
@pytest.mark.parametrize('folder', [
    pytest.param(FIRST.stored, id=FIRST.name),
    pytest.param(LARGE, id='large', marks=pytest.mark.skipif(not LARGE.is_dir(), reason=f'{LARGE} is missing; set KRAFT_SHARED'))])
def test_stored_directories_open_whole(cluster, folder, name):
    archive, = folder.glob(f'{name}.tar.*')
    stored.unpack(cluster, archive)
    start_all(cluster.nodes)
    brokers = sites.Site(cluster.nodes)
    topics = json.loads((folder / f'{name}.json').read_text())['topics']
    expected = {(topic, int(index)): row for topic, rows in topics.items() for index, row in rows.items()}
    stored.wait_readable(brokers, expected)
    found = read(brokers.bootstrap, {place: row[0] for place, row in expected.items()})
    for (topic, index), (_, end, count, digest) in expected.items():
        assert stored.partition_summary(found[topic, index]) == [count, digest], (topic, index)
        assert brokers.produce(topic, wire.batch(records=wire.record(0, b'v', b'k')), index) == end
    configured = next(topic for topic in topics if topic.endswith('.keep-long'))
    assert '5000000' in kraft.admin(brokers.bootstrap, 'configs', 'describe', '--topic', configured).stdout


def assert_serves_state(brokers, folder):
    """The cluster shows what the folder's state.json lists, and its own topics take writes."""
    expected = json.loads((folder / 'state.json').read_text())

    def admin(*args):
        return kraft.admin(brokers.bootstrap, *args, '--output', 'json').stdout

    kraft.wait_for('abort of the open transaction', lambda: 'CompleteAbort' in admin('txn', 'list') and 'Ongoing' not in admin('txn', 'list'), step=0.1)
    for topic, summary in expected['topics'].items():
        for index, partition in enumerate(replicated.partitions(brokers[1], topic)):
            brokers.wait_isr(topic, partition.replicas, index)
        assert stored.topic_summary(brokers, topic) == summary, topic
        if topic != 'mirrored':
            brokers.produce(topic, wire.batch(records=wire.record(0, b'v', b'k')))
    assert {group: committed_offsets(brokers.bootstrap, group) for group in expected['offsets']} == expected['offsets']
    assert all(f'"{word}"' in admin('acls', 'list') for acl in expected['acls'] for word in acl)
    assert all(f'"{user}"' in admin('users', 'list') for user in expected['users'])
    assert '123456' in admin('quotas', 'list')
    assert [row['broker'] for row in json.loads(admin('brokers', 'list')) if row['drained']] == [4]
    if 'queue' in expected:
        assert sorted(row['committed_offset'] for row in json.loads(admin('groups', 'describe', 'queue'))['partitions']) == expected['queue']


def ask(site, *command):
    return json.loads(site.admin(*command, '--output', 'json').stdout)


def start_stored(cluster, release):
    """Ends the stored maintenance of broker 1, which would keep it out of the ISRs."""
    start_all(cluster.nodes)
    site = sites.Site(cluster.nodes)
    if release in since('0.6.0'):
        sites.until('the active controller', lambda: site.admin('history', check=False).returncode == 0)
        assert ask(site, 'brokers', 'demote', '1', '--end')['changed']
    return site


def assert_has_autopilot_and_mirror(site):
    autopilot, mirror = ask(site, 'autopilot'), ask(site, 'mirror', 'status', 'site')
    assert (autopilot['mode'], autopilot['pinned']) == ('advise', ['plain'])
    assert (mirror['state'], [row['topic'] for row in mirror['topics']]) == ('paused', ['mirrored'])
    assert site.try_to_write('mirrored') == wire.POLICY_VIOLATION


def assert_has_unconfirmed_loss_and_restore(site):
    assert [(row['topic'], row['cause']) for row in ask(site, 'losses') if row['topic'] in ('lost', 'journaled')] == [('lost', 'log_lost')]
    assert [(row['topic'], row['partition'], row['state']) for row in ask(site, 'restores')] == [('restored', 0, 'held')]


@pytest.mark.parametrize('release', RELEASES[1:], ids=str)
def test_a_later_releases_directories_open_whole(cluster, release):
    stored.unpack(cluster, release.stored / 'state.tar.xz', '--xattrs')
    if release in since('0.4.0'):  # the records of this topic exist only in journals
        assert {path.stat().st_size for path in Path(cluster.root).glob('state/*/data/journaled-*/*.log')} == {0}
    site = start_stored(cluster, release)
    assert_serves_state(site, release.stored)
    if release in since('0.3.0'):
        assert_has_autopilot_and_mirror(site)
    if release in since('0.4.0'):
        assert_has_unconfirmed_loss_and_restore(site)
    if release in since('0.5.0'):
        assert 'is protected' in site.admin('topics', 'delete', 'plain', check=False).stderr
    if release in since('0.6.0'):
        assert any('777777' in row['what'] for row in ask(site, 'history', '--since', '2000-01-01T00:00Z'))


@pytest.mark.parametrize('release', since('0.5.0'), ids=str)
def test_a_releases_history_undoes_and_its_backup_restores(cluster, release):
    expected = json.loads((release.stored / 'brought-back.json').read_text())
    stored.unpack(cluster, release.stored / 'state.tar.xz', '--xattrs')
    site = start_stored(cluster, release)
    for index, partition in enumerate(replicated.partitions(site[1], 'trimmed')):
        site.wait_isr('trimmed', partition.replicas, index)
    assert stored.topic_summary(site, 'trimmed')[0] == 0

    def assert_has_records_of(original, topic):
        site.wait_topic(topic)
        assert stored.topic_summary(site, topic) == expected[original], topic

    entries = {entry['subject']: entry['id'] for entry in ask(site, 'history') if entry['type'] != 'set_aside'}
    for topic in 'deleted', 'trimmed':  # in the cluster of 0.5.0, another topic has taken the name "deleted"
        site.admin('undo', entries[topic], '--as', f'{topic}-undone')
        assert_has_records_of(topic, f'{topic}-undone')
    offsets = json.loads((release.stored / 'state.json').read_text())['offsets']
    for group in offsets:  # a restore refuses a group that has members
        assert committed_offsets(site.bootstrap, group) == offsets[group]
        site.admin('groups', 'remove-members', group, '--all', check=False)  # their sessions may have ended
    site.admin('backup', 'restore', Path(cluster.root, 'state/node1/backup'), 'plain', '--as', 'from-backup')
    assert_has_records_of('plain', 'from-backup')
    for group, rows in offsets.items():
        assert committed_offsets(site.bootstrap, group) == [['from-backup', *row[1:]] for row in rows] + rows
    if release in since('0.6.0'):  # the topic got one more record after the snapshot
        site.admin('backup', 'restore', Path(cluster.root, 'state/node1/backup-dated'), 'snapshot', '--at', 'newest', '--as', 'from-snapshot')
        assert_has_records_of('snapshot', 'from-snapshot')
        assert stored.topic_summary(site, 'snapshot')[0] == expected['snapshot'][0] + 1
        dated = backups.Backup(site, Path(cluster.root, 'state/node1/backup-dated'))
        assert [row['intact'] for row in dated.run('verify')] == [True]
        dated.run('create')
        dated.age_files()
        assert dated.run('expire', '--keep-last', '1')['snapshots'] == 1
        assert stored.topic_summary(site, dated.restore_at('snapshot')) == stored.topic_summary(site, 'snapshot')


def is_accepted(command, option):
    """For an option that has left the help: the program complains only about the one behind it."""
    program, *words = command.split()
    done = subprocess.run([kraft.tool(program), *words, option, '1', '--nonsense'], capture_output=True, text=True, check=False)
    return 'unknown option: --nonsense' in done.stderr


@pytest.mark.parametrize('release', since('0.2.0'), ids=str)
def test_everything_that_a_release_offered_is_still_there(cluster, release):
    surface = json.loads((release.stored / 'surface.json').read_text())
    offered = stored.names_of_a_node(cluster, surface['routes'])
    for command in (name for name in surface if name.startswith('kraft-')):
        offered[command] = re.findall(r'--?[\w-]+', stored.help_of(command)) + WITHDRAWN.get(command, [])
        offered[command] += [option for option in surface[command] if option not in offered[command] and is_accepted(command, option)]
    assert [(kind, name) for kind, names in surface.items() for name in names if name not in offered[kind]] == []


def test_a_removed_controller_can_be_unregistered(cluster):
    controllers, (broker,) = quorum.build(cluster, 2, 1)
    start_all(cluster.nodes)
    standby = next(node for node in controllers if node.id != quorum.leader_of(broker))

    def run(verb):
        return kraft.admin(broker.address, 'quorum', verb, '--node', str(standby.id), check=False)

    kraft.wait_for('refusal', lambda: 'is a voter' in run('unregister').stderr, step=0.1)
    assert run('remove').returncode == 0
    standby.stop()
    kraft.admin(broker.address, 'features', 'set', '--feature', 'metadata.version=33')
    assert run('unregister').returncode == 0
    assert 'not registered' in run('unregister').stderr


def test_a_cluster_of_the_first_release_gets_replicas_and_features(cluster):
    stored.unpack(cluster, FIRST.stored / 'trio.tar.xz')
    start_all(cluster.nodes)
    site = sites.Site(cluster.nodes)
    topic = next(topic for topic in json.loads((FIRST.stored / 'trio.json').read_text())['topics'] if topic.endswith('.keep-long'))
    sites.until('the open gate', lambda: site.admin('features', 'set', '--feature', ELR, check=False).returncode == 0)
    site.admin('topics', 'alter', topic, '--replication-factor', '3', '--wait')
    site.wait_isr(topic, [1, 2, 3])


class GroupMember:
    """The only member of a group, which reads 'events' and commits while the block runs.

    It waits for each commit, so that none that is repeated after a change of coordinator can arrive behind a later one.
    """

    def __init__(self, bootstrap, protocol):
        self.consumer = confluent_kafka.Consumer({'bootstrap.servers': bootstrap, 'group.id': protocol, 'group.protocol': protocol,
                                                  'auto.offset.reset': 'earliest', 'enable.auto.commit': False, 'log_level': 0})
        self.records, self.assignments, self.committed = [], [], 0
        self.consumer.subscribe(['events'], on_assign=lambda _, partitions: self.assignments.extend(p.partition for p in partitions))
        self.stop = threading.Event()
        self.thread = threading.Thread(target=self.consume)

    def consume(self):
        while not self.stop.is_set():
            self.records += [(m.partition(), m.offset(), m.value()) for m in self.consumer.consume(1000, 0.05) if not m.error()]
            if self.committed < len(self.records):
                self.commit()

    def commit(self):
        ends = {index: offset + 1 for index, offset, _ in self.records}
        with contextlib.suppress(confluent_kafka.KafkaException):  # the next turn tries again
            answers = self.consumer.commit(offsets=[confluent_kafka.TopicPartition('events', *end) for end in ends.items()], asynchronous=False)
            if not any(answer.error for answer in answers):
                self.committed = len(self.records)

    def wait_for(self, count):
        kraft.wait_for(f'{count} committed records in the group', lambda: self.committed >= count, 60)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stop.set()
        self.thread.join()
        self.consumer.close()


def wait_in_sync(brokers):
    for topic in 'events', 'ledger', '__consumer_offsets', '__transaction_state':
        for index in range(3):
            brokers.wait_isr(topic, [1, 2, 3], index)


def format_three(cluster, monkeypatch, tools, extra=None):
    """Three combined nodes that the programs in `tools` have formatted and will run."""
    settings = {**replicated.SETTINGS, 'min.insync.replicas': 2, 'group.initial.rebalance.delay.ms': 0,
                'offsets.topic.num.partitions': 3, 'transaction.state.log.num.partitions': 3, **(extra or {})}
    with monkeypatch.context() as patch:
        patch.setattr(kraft, 'tool', lambda name: str(tools / name))
        return quorum.build(cluster, 3, combined=True, extra=settings)[0]


def start_three(nodes):
    start_all(nodes)
    kraft.wait_for('complete list of brokers', lambda: all(len(kraft.live_brokers(node.port)) == 3 for node in nodes))
    return sites.Site(nodes)


def restart_under_load(brokers, steps, after_restart=lambda step: None):
    """Restarts nodes, given as (id, program), under a producer, two groups and transactions, which must lose nothing."""
    for topic in 'events', 'ledger':
        brokers.create_topic(topic, [[1, 2, 3], [2, 3, 1], [3, 1, 2]])
    ledger = confluent_kafka.Producer({'bootstrap.servers': brokers.bootstrap, 'transactional.id': 'ledger', 'log_level': 0})
    ledger.init_transactions(60)
    committed = []

    with contextlib.ExitStack() as stack:
        members = [stack.enter_context(GroupMember(brokers.bootstrap, protocol)) for protocol in ('classic', 'consumer')]
        with steady_load.Load(brokers, {'enable.idempotence': True}) as load:
            # Each restart happens inside a transaction, and every other one commits.
            for step, (node, program) in enumerate(steps):
                load.wait_for_more()
                for member in members:
                    member.wait_for(len(load.acked))
                ledger.begin_transaction()
                for index in range(3):
                    ledger.produce('ledger', b'%d' % step, partition=index)
                assert ledger.flush(60) == 0
                restart_as(brokers[node], program)
                wait_in_sync(brokers)
                kraft.admin(brokers.bootstrap, 'topics', 'elect', check=False)  # so that both releases lead and follow
                if step % 2 == 0:
                    ledger.commit_transaction(60)
                    committed.append(b'%d' % step)
                else:
                    ledger.abort_transaction(60)
                after_restart(step)
            load.wait_for_more()
        assert load.producer.flush(60) == 0 and not load.errors
        for member in members:
            member.wait_for(len(load.acked))

    found = read(brokers.bootstrap, {(topic, index): 0 for topic in ('events', 'ledger') for index in range(3)})
    assert sorted((index, record[0], record[2]) for index in range(3) for record in found['events', index]) == sorted(load.acked)
    for index in range(3):
        assert [record[2] for record in found['ledger', index]] == committed
        brokers.wait_equal('events', [1, 2, 3], index)
    ends = [['events', index, len(found['events', index])] for index in range(3)]
    for member, group in zip(members, ('classic', 'consumer')):
        assert sorted(member.records) == sorted(load.acked)
        assert sorted(member.assignments) == [0, 1, 2], 'the group lost its member'
        assert committed_offsets(brokers.bootstrap, group) == ends


def gate_level(node):
    """The lowest release level of the registered brokers and controllers, in this node's metadata log."""
    records = [json.loads(line) for line in quorum.dump(node).splitlines()]
    registrations = [record['data'] for record in records if record['type'] in ('RegisterBrokerRecord', 'RegisterControllerRecord')]
    return min(feature['maxSupportedVersion'] for data in registrations for feature in data['features'] if feature['name'] == 'kraft.release')


def feature_levels(site):
    return {row['feature']: row['level'] for row in ask(site, 'features', 'describe')}


def make_active(site, node):
    def is_active():
        site.admin('quorum', 'transfer', '--to', str(node.id), check=False)
        return quorum.wait_leader(node, 60) == node.id
    sites.until(f'node {node.id} as the active controller', is_active)


def assert_each_leads_one(site, topic):
    def balanced():
        site.admin('topics', 'elect', topic, check=False)
        return sorted(partition.leader for partition in replicated.partitions(site[1], topic)) == [1, 2, 3]
    sites.until(f'a leader of {topic} on each node', balanced)


def accepts_token(node, token):
    with test_tokens.log_in(node, token) as client:
        return client.error == wire.NONE and client.is_served()


@pytest.fixture
def source():
    with kraft.Cluster() as cluster:
        yield cluster


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_rolling_upgrade_and_back(cluster, source, monkeypatch):
    """Tokens, a mirror and the autopilot work after every restart, whichever release has the active controller."""
    previous = release_tools(LAST.name)
    old, new = previous / 'kraft-server', kraft.tool('kraft-server')
    with monkeypatch.context() as patch:
        patch.setattr(kraft, 'tool', lambda name: str(previous / name))
        east = sites.Site([source.single(extra=sites.SINGLE)])
    nodes = format_three(cluster, monkeypatch, previous, {**test_tokens.SETTINGS, 'delegation.token.secret.key': 'key'})
    west = start_three([sasl.add_listeners(node, {}, SASL='SASL_PLAINTEXT') for node in nodes])
    east.create_topic('copy', [[1]] * 3)
    west.mirror('copy', east, '--replication-factor', '3')
    west.wait_topic('copy')
    west.admin('autopilot', 'mode', 'advise')
    west.admin('autopilot', 'pin', 'copy')
    levels, tokens, pinned = feature_levels(west), [test_tokens.create(west[1], 'alice')], ['copy']

    def change_under(controller):
        make_active(west, controller)
        autopilot = ask(west, 'autopilot')
        assert (autopilot['mode'], sorted(autopilot['pinned'])) == ('advise', sorted(pinned))
        pinned.append(f'pinned-{len(pinned)}')
        west.create_topic(pinned[-1], [[1, 2, 3]])
        west.admin('autopilot', 'pin', pinned[-1])
        for node in nodes:
            kraft.admin(node.address, 'users', 'set', 'tried', input='secret')
        west.admin('mirror', 'pause', 'copy')
        west.admin('mirror', 'resume', 'copy')
        tokens.append(test_tokens.create(controller, 'alice'))

    def after_restart(step):
        if step == 1:  # so that brokers of each release copy from a source of the other
            restart_as(east[1], new)
        for topic in 'events', 'copy':
            assert_each_leads_one(west, topic)
        upgraded = all(node.program == new for node in nodes)
        sites.until('the expected level of the gate', lambda: (gate_level(west[1]) > LAST.level) == upgraded)
        current = kraft.admin(west.bootstrap, '--version').stdout.split()[1]
        releases = [current if node.program == new else LAST.name for node in nodes]
        for node in nodes:
            told = ['newer' if name == current and node.program != new else name for name in releases]  # it has no name for a later release
            sites.until('the releases', lambda: [row['release'] for row in ask(sites.Site([node]), 'cluster')['nodes']] == told)
        for controller in {node.program: node for node in nodes}.values():
            change_under(controller)
        for node in nodes:
            sites.until(f'logins with every token on node {node.id}', lambda node=node: all(accepts_token(node, token) for token in tokens))
        for index in range(3):
            east.write('copy', b'%d' % step, partition=index)
        sites.wait_equal(east, west, 'copy', 3)
        assert west.try_to_write('copy') == wire.POLICY_VIOLATION
        assert feature_levels(west) == levels

    restart_under_load(west, [(1, new), (2, new), (3, new), (1, old), (2, old), (3, old)], after_restart)


@pytest.mark.nightly
@pytest.mark.timeout(600)
def test_replicas_of_this_release_and_the_last_repair_each_other(cluster):
    previous = release_tools(LAST.name)
    (controller,), (old, new) = quorum.build(cluster, 1, 2, extra=replicated.SETTINGS)
    controller.program = old.program = previous / 'kraft-server'
    start_all([controller, old, new])
    kraft.wait_for('complete list of brokers', lambda: all(len(kraft.live_brokers(n.port)) == 2 for n in (old, new)))
    brokers = replicated.Brokers([old, new])
    logs = {}
    for leader, follower in (old, new), (new, old):
        for policy in 'delete', 'compact':
            for number, blocks in enumerate([{old: 2}, {new: 2}, {old: 1, new: 5}, {old: 2, new: 3}]):
                topic = f'{policy}-{leader.id}-{number}'
                brokers.create_topic(topic, [[leader.id, follower.id]], {'cleanup.policy': policy})
                for i in range(30):
                    brokers.produce(topic, wire.batch(records=wire.record(0, bytes(952), b'%02d' % i)))
                logs[topic] = brokers.wait_equal(topic, [old.id, new.id])
                assert len(logs[topic]) == 30 * 1024  # no batch lies in two blocks
                for node, block in blocks.items():
                    verifying.lose_block(verifying.segments(node, topic)[0], block * 4096)
    verifying.verify(new)
    kraft.wait_for('repair', lambda: all(replicated.log_bytes(node.data, topic) == log
                                         for topic, log in logs.items() for node in (old, new)), 90)
