# SPDX-License-Identifier: Apache-2.0
"""kraft-server --dev: what it serves, what it deletes and what it leaves alone."""
import contextlib
import json
import os
import re
import signal
import socket
import subprocess
import sys
import types
from pathlib import Path

import kraft
import pytest
import viewing
from confluent_kafka import Producer

COMMAND = [kraft.tool('kraft-server'), '--dev', '--port', '0']


@pytest.fixture(autouse=True)
def temporary(tmp_path, monkeypatch):
    """Where the servers of a test put their temporary data."""
    folder = tmp_path / 'temporary'
    folder.mkdir()
    monkeypatch.setenv('TMPDIR', str(folder))
    monkeypatch.chdir(tmp_path)
    return folder


@contextlib.contextmanager
def dev(*options):
    with subprocess.Popen([*COMMAND, *options], stdout=subprocess.PIPE, text=True, start_new_session=True) as process:
        try:
            line = json.loads(process.stdout.readline())
            yield types.SimpleNamespace(**line, process=process, address=line['bootstrap_servers'], http_port=int(line['console'].rpartition(':')[2]))
        finally:
            process.terminate()


def refusal(*options):
    done = subprocess.run([*COMMAND, *options], capture_output=True, text=True, timeout=60, check=False)
    assert done.stdout == ''
    return done.returncode, done.stderr


def values(server, topic):
    return kraft.admin(server.address, 'consume', topic, '--from-beginning', '--exit-eof', '--committed').stdout.split()


def is_gone(pid):
    try:
        return Path(f'/proc/{pid}/stat').read_text().rpartition(') ')[2].startswith('Z')
    except OSError:
        return True


def test_groups_transactions_queues_and_the_console_are_ready(temporary):
    Path('topics.yaml').write_text('topics: [{name: orders, partitions: 1}]')
    with dev('--apply', 'topics.yaml') as server:
        kraft.admin(server.address, 'groups', 'alter', 'workers', '--config', 'share.auto.offset.reset=earliest')
        assert viewing.Viewer(server).do('send_record', topic='orders', value='tea') == {'partition': 0, 'offset': 0}
        producer = Producer({'bootstrap.servers': server.address, 'transactional.id': 'shop'})
        producer.init_transactions(60)
        producer.begin_transaction()
        producer.produce('orders', b'jam')
        producer.commit_transaction(60)
        for reader in (['--group', 'billing', '--from-beginning'], ['--share-group', 'workers']):
            assert kraft.admin(server.address, 'consume', 'orders', '--max-messages', '2', *reader).stdout.split() == ['tea', 'jam']
        assert list(temporary.iterdir()) == [Path(server.data)]
        os.killpg(server.process.pid, signal.SIGINT)  # as Ctrl-C does
        assert (server.process.wait(60), server.process.stdout.read()) == (0, '')
        assert list(temporary.iterdir()) == []


def test_the_files_of_production_are_fitted_to_it_and_apply_stays_strict(capfd):
    own, strimzi = re.findall(r'```yaml\n(.*?)```', Path(kraft.TOP, 'docs/operate/apply.md').read_text(), re.S)
    Path('cluster.yaml').write_text(own)
    Path('strimzi.yaml').write_text(strimzi.replace('orders', 'prices'))
    Path('more.yaml').write_text(
        'topics: [{name: old, configs: {min.insync.replicas: 2, remote.storage.enable: true, local.retention.ms: 1h, message.format.version: "2.8"}}]\n'
        'users: [{name: bob, passwordEnv: NOT_SET}, {name: exported}, {name: carol, passwordFile: carol.txt}]')
    Path('carol.txt').write_text('secret')
    with dev('--apply', 'cluster.yaml', '--apply', 'strimzi.yaml', '--apply', 'more.yaml') as server:
        warnings = [line for line in capfd.readouterr().err.splitlines() if line.startswith('kraft-admin')]
        for words in ('orders: the replication factor is lowered from 3 to 1', 'prices: the replication', 'old: min.insync.replicas is lowered from 2 to 1',
                      'remote.storage.enable is turned off', 'message.format.version is skipped', 'ACLs are skipped', 'alice', 'bob', 'exported'):
            assert sum(words in line for line in warnings) == 1, warnings
        made = json.loads(kraft.admin(server.address, 'export', '-o', 'json').stdout)
        assert [(topic['name'], topic['partitions']) for topic in made['topics']] == [('old', 1), ('orders', 12), ('prices', 12)]
        assert [user['name'] for user in made['users']] == ['carol'] and len(made['quotas']) == 1
        kraft.admin(server.address, 'produce', 'old', '--acks', 'all', input='tea\n')
        assert kraft.admin(server.address, 'apply', 'strimzi.yaml', check=False).returncode == 1
        done = kraft.admin(server.address, 'apply', '--fit', 'brokers', 'strimzi.yaml', check=False)
        assert done.returncode == 4 and 'prices keeps its replication factor until 3 brokers run' in done.stderr


def test_a_killed_server_leaves_nothing_and_follows_no_link(temporary, tmp_path):
    (tmp_path / 'precious').mkdir()
    (tmp_path / 'precious/file').write_text('kept')
    with dev() as server:
        Path(server.data, 'link').symlink_to(tmp_path / 'precious')
        os.killpg(server.process.pid, signal.SIGKILL)
        kraft.wait_for('the end of the node and its data', lambda: is_gone(server.pids[0]) and not list(temporary.iterdir()), 60)
    assert (tmp_path / 'precious/file').read_text() == 'kept'


@pytest.mark.parametrize('options', [[], ['--data', 'kept']], ids=['temporary', 'kept'])
def test_only_a_kept_directory_is_synced(options):
    with dev(*options) as server:
        kraft.admin(server.address, 'topics', 'create', 'orders')
        kraft.admin(server.address, 'produce', 'orders', input='tea\n')
        assert ('1' in kraft.admin(server.address, 'configs', 'describe', 'orders', '--key', 'flush.messages').stdout.split()) == bool(options)
        kraft.wait_for('a journal only for kept data', lambda: Path(server.data, 'node-1/kraft-journal').exists() == bool(options))


def test_a_kept_directory_comes_back_on_other_ports():
    with dev('--data', 'new/my data') as server:
        assert 'add --auto-create' in kraft.admin(server.address, 'produce', 'orders', input='tea\n', check=False).stderr
        kraft.admin(server.address, 'produce', 'orders', '--auto-create', input='tea\n')
        assert 'in use by another' in refusal('--data', 'new/my data')[1]
    assert server.process.returncode == 0
    assert 'was made with --nodes 1' in refusal('--data', 'new/my data', '--nodes', '3')[1]
    with socket.socket() as held:
        held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        held.bind((kraft.HOST, 0))
        with dev('--data', 'new/my data', '--console-port', str(held.getsockname()[1])) as server:
            assert values(server, 'orders') == ['tea']
            assert server.http_port == held.getsockname()[1]


def test_the_directories_of_others_are_left_alone(tmp_path, monkeypatch, capfd):
    other = tmp_path / 'other'
    other.mkdir()
    (other / 'meta.properties').write_text('version=1')
    assert 'holds files that --dev has not made' in refusal('--data', 'other')[1]
    assert '--dev chooses log.dirs itself' in refusal('--override', f'log.dirs={other}')[1]
    monkeypatch.setenv('KAFKA_METADATA_LOG_DIR', str(other))
    with dev():
        assert 'ignores the variable KAFKA_METADATA_LOG_DIR' in capfd.readouterr().err
    assert [path.name for path in other.iterdir()] == ['meta.properties']


@pytest.mark.parametrize(('options', 'message'), [
    (['server.properties'], 'takes no properties file'), (['--nodes', '2'], '--nodes'), (['--health'], 'does not go with --dev'),
    (['--override', 'num.partitions=many'], 'num.partitions'), (['--apply', 'missing.yaml'], 'missing.yaml')])
def test_a_mistake_ends_it_and_leaves_nothing(temporary, options, message):
    status, errors = refusal(*options)
    assert (status, list(temporary.iterdir())) == (2, [])
    assert message in errors


def test_an_interrupted_apply_is_a_failure():
    os.mkfifo('endless.yaml')
    with subprocess.Popen([*COMMAND, '--data', 'kept', '--apply', 'endless.yaml'], stderr=subprocess.PIPE, text=True) as process:
        try:
            with open('endless.yaml', 'w'):  # returns once kraft-admin has opened it
                process.terminate()
                assert '--apply was interrupted' in process.communicate(timeout=60)[1] and process.returncode == 1
        finally:
            process.kill()


def test_a_port_in_use_is_named():
    with socket.create_server((kraft.HOST, 0)) as taken:
        status, errors = refusal('--console-port', str(taken.getsockname()[1]))
        assert status == 1 and f'port {taken.getsockname()[1]} cannot be used' in errors and '--console-port' in errors


@pytest.mark.slow
def test_three_nodes_outlive_one(temporary):
    with dev('--nodes', '3') as server:
        kraft.admin(server.address, 'produce', 'orders', '--auto-create', '--idempotent', input='tea\n')
        os.kill(server.pids[0], signal.SIGKILL)
        kraft.admin(server.address, 'produce', 'orders', '--idempotent', input='jam\n')
        assert values(server, 'orders') == ['tea', 'jam']
    assert (server.process.returncode, list(temporary.iterdir())) == (1, [])


def test_the_fixture_of_the_manual_works(temporary):
    example, = re.findall(r'## In pytest\n.*?```python\n(.*?)```', Path(kraft.TOP, 'docs/develop/development.md').read_text(), re.S)
    Path('test_example.py').write_text(example)
    environment = {**os.environ, 'PATH': f'{Path(COMMAND[0]).parent}:{os.environ["PATH"]}', 'PYTEST_DISABLE_PLUGIN_AUTOLOAD': '1'}
    done = subprocess.run([sys.executable, '-m', 'pytest', 'test_example.py'], env=environment, stdout=subprocess.PIPE, text=True, timeout=100, check=False)
    assert done.returncode == 0 and '1 passed' in done.stdout, done.stdout
    assert list(temporary.glob('kraft-*')) == []
