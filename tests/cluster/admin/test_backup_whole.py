# SPDX-License-Identifier: Apache-2.0
"""When a run of kraft-admin backup create is whole: beside trims, with rights that shrink, and on a standby."""
import itertools
import re
import threading

import guarded
import kraft
import monitoring
import pytest
import replicated
import s3_mock
import sasl
import sites
import txn_wire
import wire
from backups import Backup, filled, in_bucket, trim

SCRAM = 'SCRAM-SHA-512'


@pytest.fixture(scope='module')
def site():
    settings = sites.SINGLE | guarded.AUTHORIZER | {'super.users': 'User:ANONYMOUS'} | sasl.listener_settings('USERS', [SCRAM])
    with kraft.Cluster() as cluster:
        yield sites.Site([sasl.single(cluster, settings, (), USERS='SASL_PLAINTEXT').start()])


@pytest.mark.parametrize(('is_transactional', 'brokers'), [(False, 1), (True, 1), pytest.param(False, 3, marks=pytest.mark.slow)])
def test_a_run_completes_although_each_upload_meets_a_trim_of_every_topic(site, cluster, tmp_path, is_transactional, brokers):
    """The topics get each number together. A gap behind an open transaction begins a new series."""
    topics, numbers, lock = [f'trimmed{is_transactional:d}{name}' for name in 'ab'], itertools.count(), threading.Lock()
    if brokers > 1:
        site = sites.Site(replicated.start(cluster, extra=sites.SETTINGS).nodes)
    for topic, leader in zip(topics, (site.nodes[0], site.nodes[-1]), strict=True):
        site.create_topic(topic, [[leader.id]])
        site.write(topic, b'first')
        assert not is_transactional or txn_wire.Producer(site.nodes, topic).send(topic, 'open') == 0

    def work(_):
        with lock:
            number = b'%d' % next(numbers)
            for topic in topics:
                trim(site, topic, site.write(topic, b'done', number)[1])
    with s3_mock.S3Mock() as s3:
        backup = Backup(site, *in_bucket(s3, tmp_path))
        s3.intercept(work, method='PUT', pattern=r'\.log')
        assert [row['records'] for row in backup.run('create', *topics)] == [1, 1]
        assert [site.values(backup.restore_at(topic), 'read_uncommitted') for topic in topics] == [['0'], ['0']]


def test_trimmed_records_are_not_counted(site, tmp_path):
    backup = Backup(site, tmp_path / 'backup')
    filled(site, 'counted')
    site.produce('counted', wire.batch([b'v'] * 1000))
    trim(site, 'counted', 100)
    backup.create('counted', new_records=900, records=900)
    trim(site, 'counted', 900)
    backup.create('counted', new_records=0, records=100)
    assert [row['records'] for row in backup.run('list')] == [900, 100]


@pytest.fixture
def as_alice(site, tmp_path):
    """A location, a function that changes her rights, and one that runs a backup and returns its exit status."""
    backup, login = Backup(site, tmp_path / 'backup'), sasl.client_file(tmp_path / 'alice', SCRAM)
    site.admin('users', 'set', 'alice', input=sasl.PASSWORDS['alice'])

    def change(verb, rights):
        site.admin('acls', verb, '--principal', 'User:alice', *rights.split(), *['--yes', '--force'] * (verb == 'remove'))

    def run(*topics):
        done = kraft.admin(f'{kraft.HOST}:{site[1].ports["USERS"]}', *backup.command('create', *topics), '-F', login, check=False)
        backup.said = done.stderr
        return done.returncode
    yield backup, change, run
    change('remove', '')


def test_runs_fail_for_as_long_as_they_lack_what_a_right_has_hidden(site, as_alice, tmp_path):
    backup, change, run = as_alice
    for topic in 'seen-kept', 'seen-lost', 'seen-deleted':
        filled(site, topic, b'v')
        change('add', f'--operation read --operation describe-configs --topic {topic}')
    change('add', '--operation describe --operation cluster-action --cluster')
    assert [run(), run('seen-*')] == [0, 0]
    site.admin('topics', 'delete', 'seen-deleted')
    for topic in 'seen-lost', 'seen-deleted':
        change('remove', f'--topic {topic}')
    for topics in (), (), ('seen-*',):
        assert run(*topics) == 1 and 'seen-lost was not backed up' in backup.said and 'seen-deleted' not in backup.said
    assert run('seen-kept') == 0
    assert [row['state'] for row in backup.run('list')][2:] == ['incomplete'] * 3 + ['selected topics']
    change('add', '--operation read --operation describe-configs --topic seen-lost')
    assert run() == 0
    change('remove', '--operation cluster-action --cluster')
    assert run() == 1 and 'earlier snapshots have users' in backup.said and 'with a new location' in backup.said
    backup.location = tmp_path / 'new'
    assert run() == 0


def test_runs_fail_for_a_hidden_group_only_if_earlier_snapshots_have_it(site, as_alice):
    backup, change, run = as_alice
    filled(site, 'consumed', b'v')
    monitoring.commit(site.nodes, 'covered', 'consumed', 1)
    change('add', '--operation read --operation describe-configs --topic consumed')
    change('add', '--operation describe --group covered')
    change('add', '--operation describe --operation cluster-action --cluster')
    assert run() == 0
    monitoring.commit(site.nodes, 'foreign', 'consumed', 1)
    assert run() == 0 and 'group foreign is left out' in backup.said
    change('remove', '--group covered')
    for _ in range(2):
        assert run() == 1 and re.findall(r'have the positions of group (\w+)', backup.said) == ['covered']
    change('add', '--operation describe --group covered')
    assert run() == 0


def test_one_run_fails_for_a_topic_that_may_just_be_deleted(site, as_alice):
    """Without cluster-action, a topic that went with its ACLs looks like a hidden one."""
    backup, change, run = as_alice
    for topic in 'retired', 'remaining':
        filled(site, topic, b'v')
        change('add', f'--operation read --operation describe-configs --topic {topic}')
    assert run() == 0
    site.admin('topics', 'delete', 'retired')
    change('remove', '--topic retired')
    assert run() == 1 and 'retired was not backed up' in backup.said and 'Unless it was deleted' in backup.said
    assert run() == 0


def test_a_standby_with_transactions_is_not_whole_until_it_is_promoted(site, cluster, tmp_path):
    standby = sites.Site([cluster.single(extra=dict(sites.SINGLE))])
    backup = Backup(standby, tmp_path / 'backup')
    filled(site, 'dr', b'plain')
    standby.mirror('dr', site)
    standby.wait_partition('dr', 'dr', lag_records=0)
    backup.run('create')
    producer = txn_wire.Producer(site.nodes, 'dr')
    assert producer.send('dr', 'in a transaction') == producer.end() == 0
    sites.until('the marker', lambda: site.offset('dr') == 3)
    site.write('dr', b'plain')
    sites.wait_equal(site, standby, 'dr')
    for _ in range(2):  # the second run copies no batch, and its last one is plain
        backup.run('create', status=1)
        assert 'a mirror copies transactions into dr.' in backup.said
    standby.promote('dr')
    backup.run('create')
    assert [row['state'] for row in backup.run('list')] == ['whole', 'incomplete', 'incomplete', 'whole']


def test_the_marker_of_a_promotion_is_no_transaction(site, cluster, tmp_path):
    standby = sites.Site([cluster.single(extra=dict(sites.SINGLE))])
    backup = Backup(site, tmp_path / 'backup')
    filled(site, 'turned', b'plain')
    standby.mirror('turned', site)
    sites.wait_equal(site, standby, 'turned')
    standby.admin('mirror', 'reverse', 'turned')
    sites.until('the marker', lambda: site.offset('turned') == 2)
    for _ in range(2):  # the second run knows the marker only from the manifest
        backup.run('create', '--topic', 'turned')
    assert [row['state'] for row in backup.run('list')] == ['selected topics'] * 2
