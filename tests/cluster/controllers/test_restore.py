# SPDX-License-Identifier: Apache-2.0
"""kraft-admin quorum backup and kraft-format restore: old metadata is reconciled with the brokers' logs."""
import shutil
import stat
import struct
import subprocess
from pathlib import Path

import pytest

import disaster
import group_wire
import guarded
import kraft
import quorum
import replicated
import sasl
import wire
from disaster import refusal, succeed

INIT_PRODUCER_ID = 22


def producer_id(node):
    def attempt():
        with wire.Client(node.port) as client:
            r = client.call(INIT_PRODUCER_ID, 0, struct.pack('>hi', -1, 1000))
        return r.i32() == 0 and r.i16() == wire.NONE and (r.i64(),)
    return kraft.wait_for('producer id', attempt)[0]


def change_everything(brokers):
    """Returns with broker 11, the preferred leader and once in sync, short of one record of `old`."""
    address = brokers[12].address
    brokers.create_topic('young', [[11, 12], [12, 13]])
    kraft.admin(address, 'topics', 'delete', '--topic', 'again')
    kraft.wait_for('deletion', lambda: not any(replicated.partitions(n, 'again') for n in brokers.nodes))
    brokers.create_topic('again', [[13]])
    kraft.admin(address, 'topics', 'alter', '--topic', 'moved', '--replication-factor', '2', '--wait')
    for topic, partition in (('young', 0), ('young', 1), ('again', 0), ('moved', 0)):
        brokers.produce(topic, wire.batch([b'new']), partition)
    kraft.admin(address, 'groups', 'reset-offsets', '--group', 'g', '--topic', 'old', '--to-offset', '1')
    brokers[11].stop()
    assert brokers.produce('old', wire.batch([b'last'])) == 1


@pytest.mark.parametrize('elr', [1, pytest.param(0, marks=pytest.mark.slow)])
def test_a_backup_is_reconciled_with_the_logs_on_disk(cluster, tmp_path, elr):
    brokers = disaster.start(cluster, controllers=1, extra={'offsets.topic.num.partitions': 7},
                             options=[['--feature', f'eligible.leader.replicas.version={elr}']])
    controller, = brokers.controllers
    brokers.create_topic('old', [[11, 12, 13]], {'max.message.bytes': 54321})
    for topic in ('again', 'moved'):
        brokers.create_topic(topic, [[12]])
    for topic in ('old', 'again'):
        brokers.produce(topic, wire.batch([b'first']))
    backup = tmp_path / 'metadata.backup'
    assert disaster.ask(brokers[11], 'quorum', 'backup', backup)['topics'] == 3
    assert stat.S_IMODE(backup.stat().st_mode) == 0o600
    assert 'again' in subprocess.check_output([kraft.tool('kraft-dump'), 'log', '--records', backup], text=True)
    change_everything(brokers)
    used_id = producer_id(brokers[12])
    moved = sorted(replicated.partitions(brokers[12], 'moved')[0].replicas)
    stored = replicated.log_bytes(brokers[12].data, 'old')

    disaster.destroy(controller)
    kraft.wait_for('refusal', lambda: 'is serving clients' in refusal('restore', controller, '--backup', backup), step=0.1)
    for node in brokers.nodes:
        node.kill()
    disaster.lose_metadata(*brokers.nodes)
    succeed('export', brokers[13], '--file', tmp_path / 'node13')
    for node in (brokers[11], brokers[12]):
        node.start(wait=False)
    options = ('--backup', backup, '--from', tmp_path / 'node13')
    plan = disaster.wait_ready('restore', controller, *options)
    for line in ('young: not in the backup; adopted with 2 partitions', 'again: created again since the backup',
                 'moved: the replicas of 1 partition have moved', '__consumer_offsets: not in the backup; adopted with 7 partitions'):
        assert line in plan, plan
    assert 'add --without 13' in refusal('restore', controller, '--backup', backup)
    assert "use 'kraft-format restore" in refusal('recover', controller, '--from', backup)
    succeed('restore', controller, *options)

    controller.start()
    for node in (brokers[11], brokers[12]):
        node.wait_answer()
    assert replicated.partitions(brokers[11], 'old')[0].leader == -1, 'the log of broker 13 has not been compared'
    brokers[13].start()
    disaster.wait_brokers(brokers).wait_isr('old', [11, 12, 13])
    assert brokers.wait_equal('old', [11, 12, 13]) == stored
    for topic, partition, offset in (('old', 0, 2), ('young', 0, 1), ('young', 1, 1), ('again', 0, 1), ('moved', 0, 1)):
        assert brokers.produce(topic, wire.batch(), partition) == offset, topic
    assert sorted(replicated.partitions(brokers[12], 'moved')[0].replicas) == moved
    assert '54321' in kraft.admin(brokers[12].address, 'configs', 'describe', '--topic', 'old').stdout
    assert group_wire.Member(group_wire.coordinator(brokers.nodes, 'g').port, 'g').committed('old') == (wire.NONE, 1)
    assert producer_id(brokers[12]) > used_id + 1000
    assert not any(disaster.strays(n) or list(Path(n.data).glob('*/*.cutoff')) for n in brokers.nodes)


def test_a_single_node_on_an_old_copy_of_its_metadata(cluster, tmp_path):
    node = cluster.single()
    log = Path(node.data, disaster.METADATA_LOG)
    node.stop()
    shutil.copytree(log, tmp_path / 'copy')
    brokers = replicated.Brokers([node.start()])
    brokers.create_topic('young', [[1]] * 5)
    brokers.produce('young', wire.batch(), 4)
    node.stop()
    assert 'has newer metadata' in refusal('restore', node, '--backup', tmp_path / 'copy')
    shutil.rmtree(log)
    shutil.copytree(tmp_path / 'copy', log)

    assert 'its logs have seen offset' in disaster.wait_exit(node.start(wait=False))
    for _ in range(12):  # each registration brings the quorum nearer to that offset
        disaster.wait_exit(node.start(wait=False))
    assert not disaster.strays(node)
    assert 'kraft-format restore' in refusal('recover', node)
    assert 'young: not in the backup' in succeed('restore', node, '--backup', log)
    node.start()
    assert brokers.produce('young', wire.batch(), 4) == 1


@pytest.mark.parametrize('secret', ['user', 'password'])
def test_without_an_authorizer_clients_cannot_copy_secrets(cluster, tmp_path, secret):
    node = sasl.single(cluster, {'inter.broker.listener.name': 'INTERNAL'}, sasl.ADD_SCRAM if secret == 'user' else [], INTERNAL='PLAINTEXT')
    node.start()
    backup = tmp_path / 'backup'
    if secret == 'password':
        kraft.admin(node.address, 'quorum', 'backup', backup)
        kraft.admin(node.address, 'configs', 'alter', '--broker', '1', '--set', 'listener.name.internal.ssl.key.password=hidden')
    assert 'ask on the listener INTERNAL' in kraft.admin(node.address, 'quorum', 'backup', backup, check=False).stderr
    kraft.admin(f'{kraft.HOST}:{node.ports["INTERNAL"]}', 'quorum', 'backup', backup)


def test_secrets_need_an_explicit_right_even_if_everyone_is_allowed(cluster, tmp_path):
    node = cluster.single(extra={**guarded.AUTHORIZER, 'allow.everyone.if.no.acl.found': 'true'})
    node.stop()
    sasl.add_listeners(node, {**node.extra, 'super.users': 'User:ANONYMOUS', 'inter.broker.listener.name': 'SHARED',
                              'sasl.enabled.mechanisms': 'PLAIN', 'sasl.mechanism.inter.broker.protocol': 'PLAIN',
                              'listener.name.shared.plain.sasl.jaas.config': guarded.jaas(['node', 'guest'], 'node')}, SHARED='SASL_PLAINTEXT')
    node.start()
    kraft.admin(node.address, 'configs', 'alter', '--broker', '1', '--set', 'listener.name.shared.ssl.key.password=hidden')

    def backup(user):
        login = sasl.client_file(tmp_path / 'login', 'PLAIN', user, 'password')
        return kraft.admin(f'{kraft.HOST}:{node.ports["SHARED"]}', 'quorum', 'backup', tmp_path / user, '--command-config', login, check=False)
    assert 'holds secrets' in backup('guest').stderr and not (tmp_path / 'guest').exists()
    assert backup('node').returncode == 0
    guarded.acls(node, 'add', '--principal', 'User:guest', '--operation', 'cluster-action', '--cluster', '--force')
    kraft.wait_for('the backup', lambda: backup('guest').returncode == 0)


def test_bad_backups_are_refused(cluster, tmp_path):
    node = cluster.single()
    quorum.create_topic(node, 't')
    backup, bad = tmp_path / 'backup', tmp_path / 'bad'
    kraft.admin(node.address, 'quorum', 'backup', backup)
    notes = tmp_path / 'notes'
    for content, replaced in (b'node.id=1\n', False), (b'', True), (backup.read_bytes()[:-1], True):
        notes.write_bytes(content)
        done = kraft.admin(node.address, 'quorum', 'backup', notes, check=False)
        assert (done.returncode == 0, notes.read_bytes() != content, 'is no copy' not in done.stderr) == (replaced,) * 3
    assert 'not a regular file' in kraft.admin(node.address, 'quorum', 'backup', tmp_path, check=False).stderr
    node.stop()
    before, good = disaster.files_of(node), backup.read_bytes()
    for content in (b'', b'text\n', good[:-1], good[:300] + bytes([good[300] ^ 1]) + good[301:]):
        bad.write_bytes(content)
        assert 'cannot be used' in refusal('restore', node, '--backup', bad, '--ignore-newer')
    assert 'belongs to cluster' in refusal('restore', node, '--backup', backup, '--cluster-id', 'another')
    assert disaster.run('restore', node, '--backup', backup, '--without', 'x').returncode == 2
    assert disaster.files_of(node) == before
