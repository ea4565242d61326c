# SPDX-License-Identifier: Apache-2.0
"""What a cluster knows of its backups, the feature levels in a snapshot, and the guide's schedule."""
import json
import os
import re
import shlex
import subprocess
from pathlib import Path

import foreign
import guarded
import kraft
import monitoring
import pytest
import releases
import s3_mock
import s3_signature
import sasl
import sites
from backups import Backup, Clock, filled, in_bucket
from monitoring import Metrics

SCRAM = 'SCRAM-SHA-512'
AGE = 'kraft_backup_age_seconds'


def health(site):
    return json.loads(site.admin('health', '-o', 'json').stdout)


def stopped(site):
    return [warning['message'] for warning in health(site)['warnings'] if warning['problem'] == 'backups_stopped']


def test_all_views_give_the_age_of_the_last_whole_backup(cluster, tmp_path):
    node = monitoring.single(cluster, sites.SINGLE)
    site = sites.Site([node])
    filled(site, 'orders', b'v')
    whole, other = Backup(site, tmp_path / 'whole'), Backup(site, tmp_path / 'other')
    other.run('create', 'orders')
    other.run('create', '--dry-run')
    assert 'backup' not in health(site) and AGE not in Metrics(node).series

    whole.run('create')
    known = health(site)['backup']
    assert (known['location'], whole.said) == (str(whole.location), '')
    assert re.search(rf'\n  the last whole backup is .* old, in {whole.location}\n', site.admin('health').stdout)
    sites.until('the metric', lambda: Metrics(node).values(AGE))
    sites.until('the console', lambda: (monitoring.get(node, '/api/v1/overview')['backup'] or {}).get('time_ms') == known['time_ms'])

    whole.run('create', 'orders')
    site.write('orders', b'w')
    (other.location / 'orders/1/0').rename(tmp_path / 'moved')
    (other.location / 'orders/2').touch()
    other.run('create', status=1)
    assert health(site)['backup']['time_ms'] == known['time_ms']


def test_a_backup_says_that_a_dead_older_node_turns_the_watch_off(cluster, tmp_path):
    site = sites.Site([cluster.single(extra=dict(sites.SINGLE))])
    filled(site, 'orders', b'v')
    foreign.register_kafka_broker(site[1], 9)
    backup = Backup(site, tmp_path / 'backup')
    backup.run('create')
    assert 'note: the cluster does not notice when backups stop' in backup.said


def test_a_location_has_one_name_however_it_is_typed(cluster, tmp_path):
    site = sites.Site([cluster.single(extra=dict(sites.SINGLE))])
    filled(site, 'orders', b'v')
    (tmp_path / 'link').symlink_to(tmp_path)
    for typed in os.path.relpath(tmp_path / 'bk'), f'{tmp_path}/link/./bk/':
        Backup(site, typed).run('create')
        assert health(site)['backup']['location'] == str(tmp_path.resolve() / 'bk')
    with s3_mock.S3Mock() as server:
        location, *options = in_bucket(server, tmp_path)
        Backup(site, location + '/', *options).run('create')
    assert health(site)['backup']['location'] == location


def test_the_rights_of_the_guide_suffice(cluster, tmp_path):
    settings = sites.SINGLE | guarded.AUTHORIZER | {'super.users': 'User:ANONYMOUS'} | sasl.listener_settings('USERS', [SCRAM])
    site = sites.Site([sasl.single(cluster, settings, (), USERS='SASL_PLAINTEXT').start()])
    site.admin('users', 'set', 'alice', input=sasl.PASSWORDS['alice'])
    filled(site, 'orders', b'v')

    def back_up_with(*rights):
        for right in rights:
            site.admin('acls', 'add', '--principal', 'User:alice', *right.split())
        login = sasl.client_file(tmp_path / 'alice', SCRAM)
        return kraft.admin(f'{kraft.HOST}:{site[1].ports["USERS"]}', 'backup', 'create', tmp_path / 'backup', '-F', login).stderr
    said = back_up_with('--operation read --operation describe-configs --topic *', '--operation describe --group *')
    assert 'health' not in said and 'backup' not in health(site)
    assert back_up_with('--operation cluster-action --operation describe --cluster') == '' and 'backup' in health(site)


@pytest.mark.slow
def test_a_stopped_schedule_warns_until_it_runs_again_or_is_accepted(cluster, tmp_path):
    node = cluster.add(1, extra=dict(sites.SINGLE))
    clock = Clock(node, tmp_path)
    node.format(cluster.cluster_id, '--standalone')
    site = sites.Site([node.start()])
    filled(site, 'orders', b'v')
    near, far = Backup(site, tmp_path / 'near'), Backup(site, tmp_path / 'far')
    for day in range(14):
        clock.set(24 * day)
        assert day > 10 or not stopped(site)
        for backup in [near, far] if day < 9 else [near]:
            backup.run('create')
    node.stop()
    node.start()
    assert stopped(site) == [f'regular backups to 1 location have stopped: {far.location} (whole every 1 d, the last 5.0 d ago)']
    assert health(site)['backup']['location'] == str(near.location)

    entry, = json.loads(site.admin('history', '-o', 'json').stdout)
    assert (entry['type'], site.admin('undo', entry['id'], check=False).returncode) == ('backups_stopped', 1)
    site.admin('accept', entry['id'], '--dry-run')
    assert stopped(site)
    site.admin('accept', entry['id'])
    assert not stopped(site)

    clock.set(24 * 100)
    assert str(near.location) in stopped(site)[0] and str(far.location) not in stopped(site)[0]
    near.run('create')
    assert not stopped(site)


@pytest.mark.slow
@pytest.mark.parametrize('old', ['broker', 'controller'])
def test_a_backup_succeeds_beside_a_node_of_0_7(cluster, tmp_path, old):
    controller = cluster.add(1, roles='controller')
    broker = cluster.add(2, roles='broker', bootstrap=controller.bootstrap, extra=dict(sites.SINGLE))
    controller.format(cluster.cluster_id, '--standalone')
    broker.format(cluster.cluster_id, '--no-initial-controllers')
    node = broker if old == 'broker' else controller
    new, node.program = node.program, releases.release_tools('0.7.0') / 'kraft-server'
    kraft.start_all([controller, broker])
    site = sites.Site([broker])
    filled(site, 'orders', b'v')
    backup = Backup(site, tmp_path / 'backup')

    def knows_a_backup():
        site.admin('health', '--wait', '60')
        backup.run('create')
        assert backup.said == '' or (backup.said.count('\n') == 1 and 'is registered' in backup.said)
        return 'backup' in health(site)
    assert not knows_a_backup()
    old_program = node.program
    releases.restart_as(node, new)
    sites.until('the upgrade', knows_a_backup)
    releases.restart_as(node, old_program)
    assert not knows_a_backup()


# ---- feature levels

def levels(site):
    return {row['feature']: row['level'] for row in json.loads(site.admin('features', 'describe', '-o', 'json').stdout)}


def test_a_whole_restore_raises_the_feature_levels(cluster, tmp_path):
    """An ACL for a network needs the newest metadata.version, and a share group its own feature."""
    settings = sites.SINGLE | guarded.AUTHORIZER | {'super.users': 'User:ANONYMOUS', 'share.coordinator.state.topic.num.partitions': 1}
    source = sites.Site([cluster.single(extra=dict(settings))])
    source.admin('features', 'set', 'metadata.version=33')
    source.admin('features', 'set', 'transaction.version=1', '--downgrade')
    source.admin('acls', 'add', '--principal', 'User:alice', '--operation', 'read', '--topic', 'orders', '--host', '10.0.0.0/8')
    filled(source, 'orders', b'v', b'w')
    source.admin('groups', 'reset-offsets', 'jobs', '--share', '--topic', 'orders', '--to-offset', '1')
    Backup(source, tmp_path / 'backup').run('create')
    with kraft.Cluster() as other:
        node = other.add(1, extra=dict(settings))
        node.format(other.cluster_id, '--standalone', '--release-version', '4.0')
        target = sites.Site([node.start()])
        backup, before = Backup(target, tmp_path / 'backup'), levels(target)
        backup.run('restore', '--at', 'newest', '--dry-run')
        assert 'would raise metadata.version' in backup.said
        backup.restore('orders', '--at', 'newest', '-c', 'retention.ms=-1', '--skip-group', '*')
        assert levels(target) == before
        assert backup.run('restore', '--at', 'newest')[0]['groups'] == ['jobs']
        assert levels(target) == levels(source) | {'transaction.version': 2}
        assert '10.0.0.0/8' in target.admin('acls', 'list').stdout


# ---- the guide

def block(page, start):
    """The text of the page's first block of code with a line that begins so."""
    blocks = re.findall(r'^```\w+\n(.*?)^```', Path(kraft.TOP, 'docs', page).read_text(), re.M | re.S)
    return next(text for text in blocks if re.search(f'^{start}', text, re.M))


def test_the_schedule_of_the_guide_works_on_the_secured_cluster_of_the_guide(cluster, tmp_path):
    """Only paths, addresses and keys differ. In place of systemd, the test runs the unit's command with the file's variables."""
    node = cluster.add(1)
    clients, = kraft.free_ports(1)
    store = s3_mock.S3Mock('backups')
    store.region = 'eu-central-1'
    places = {'/etc/': f'{tmp_path}/etc/', ':9092': f':{clients}', ':9093': f':{node.controller_port}', ':9094': f':{node.port}',
              'https://s3.example.com': store.endpoint, ' -g kraft': '', '=KEY': f'={s3_signature.ACCESS_KEY}',
              '=SECRET': f'={s3_signature.SECRET_KEY}', **{f'host{i}': kraft.HOST for i in (1, 2, 3)}}

    def here(text):
        return re.sub('|'.join(map(re.escape, places)), lambda found: places[found[0]], text.replace('://:', '://host1:'))
    for folder in 'kafka', 'kraft', 'default':
        (tmp_path / 'etc' / folder).mkdir(parents=True)
    subprocess.run([Path(kraft.TOP, 'deploy/make-secrets.sh'), kraft.HOST], env=os.environ | {'KRAFT_SECRETS': str(tmp_path / 'made')}, check=True)
    login = (tmp_path / 'made' / kraft.HOST).rename(tmp_path / 'etc/kafka/secrets') / 'admin.properties'
    login.write_text(here(login.read_text()))
    node.extra |= dict(line.split('=', 1) for line in here(block('secure/security.md', 'listeners=CLIENTS')).splitlines())
    node.format(cluster.cluster_id, '--standalone')
    node.start(wait=False)
    kraft.admin(node.address, 'topics', 'create', 'orders', '-F', login, '--retry-connect', '60')

    (tmp_path / 's3.properties').write_text(here(block('prepare/backup.md', 'rsm.config')))
    subprocess.run(['sh', '-ec', 'systemctl() { :; }\n' + here(block('prepare/backup.md', 'systemctl'))], cwd=tmp_path, check=True)
    variables = dict(word.split('=', 1) for word in shlex.split((tmp_path / 'etc/default/kraft-backup').read_text()))
    unit = Path(kraft.TOP, 'deploy/systemd/kraft-backup.service.in').read_text()
    script = unit.split("'")[1].replace('$$', '$').replace('@bindir@', os.path.dirname(kraft.tool('kraft-admin')))
    with store:
        done = subprocess.run(['/bin/sh', '-c', script], env=variables, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, '')
    assert 'old, in s3://backups/prod' in kraft.admin(node.address, 'health', '-F', login).stdout
