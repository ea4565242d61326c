# SPDX-License-Identifier: Apache-2.0
"""What an installation relies on: systemd notifications, permissions and man pages."""
import os
import re
import socket
import subprocess

import pytest

import kraft
import quorum
import replicated


def output(program, *args):
    return subprocess.check_output([kraft.tool(program), *args], text=True)


@pytest.mark.parametrize('abstract', [False, True])
def test_systemd_is_notified_when_the_node_serves_and_stops(cluster, abstract):
    path = os.path.join(cluster.root, 'notify')
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind('\0' * abstract + path)
        systemd.settimeout(30)
        node = cluster.add(1, env={'NOTIFY_SOCKET': '@' * abstract + path})
        node.format(cluster.cluster_id, '--standalone')
        node.start(wait=False)
        while (message := systemd.recv(200)).startswith(b'STATUS='):
            pass
        assert message.startswith(b'READY=1\n') and kraft.call(node.port, 18, 0, b'', timeout=30)
        node.stop()
        assert systemd.recv(200).startswith(b'STOPPING=1\n')
    log = node.log_tail(200)
    assert all(text in log for text in ('Transitioning from RECOVERY to RUNNING', 'Kafka Server started', '[KafkaServer id=1] started'))


@pytest.mark.parametrize('is_journal', [True, False])
def test_lines_for_the_journal_begin_with_their_priority(cluster, tmp_path, is_journal):
    node = cluster.add(1, extra={'no.such.key': 1})
    node.write_config()
    with (tmp_path / 'stream').open('w') as stream:
        identity = os.fstat(stream.fileno())
        environment = {'JOURNAL_STREAM': f'{identity.st_dev}:{identity.st_ino + (not is_journal)}'}
        subprocess.run([node.program, node.config], stderr=stream, env=environment, timeout=30)
    text = (tmp_path / 'stream').read_text()
    warning, error = ('<4>', '<3>') if is_journal else ('', '')
    assert re.search(rf'^{warning}\d\S+ WARN .*no.such.key', text, re.M) and re.search(rf'^{error}kraft-server: ', text, re.M)


@pytest.mark.slow
def test_a_node_without_a_quorum_does_not_hold_up_the_boot(cluster):
    path = os.path.join(cluster.root, 'notify')
    (node, *_), _ = quorum.build(cluster)
    node.env = {'NOTIFY_SOCKET': path}
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(path)
        systemd.settimeout(60)
        node.start(wait=False)
        assert [systemd.recv(200) for _ in range(3)][1:] == [b'STATUS=Waiting for the controller quorum', b'READY=1']


def test_other_users_cannot_read_the_metadata_log(cluster):
    brokers = replicated.start(cluster, brokers=1)
    for node in (*brokers.nodes, *brokers.controllers):
        directory = os.path.join(node.data, '__cluster_metadata-0')
        assert os.stat(directory).st_mode & 0o007 == 0
        node.stop()
        os.chmod(directory, 0o2775)  # as an older release left it on a volume that a group shares
        node.start(wait=False)
        kraft.wait_for('a narrower mode', lambda directory=directory: os.stat(directory).st_mode & 0o7777 == 0o2770)
        node.wait_answer()


@pytest.mark.parametrize(('umask', 'closed'), [(0o000, 0o027), (0o077, 0o077)])
def test_new_files_of_logs_tiers_and_backups_are_closed_to_other_accounts(cluster, tmp_path, request, umask, closed):
    """The tier's directory passes its group on, as a volume with Kubernetes' fsGroup does."""
    before = os.umask(umask)
    request.addfinalizer(lambda: os.umask(before))
    tier, backup, log, data = (tmp_path / name for name in ('tier', 'backup', 'server.log', 'above/data'))
    tier.mkdir()
    tier.chmod(0o2777)
    node = cluster.add(1, extra={'log.dirs': f'{data}/', 'remote.log.storage.system.enable': 'true', 'rsm.config.storage.root': tier,
                                 'remote.log.manager.task.interval.ms': 50})
    node.extra_arguments = [f'--log-file={log}']
    node.format(cluster.cluster_id, '--standalone')
    node.start()
    for topic in 'tiered', 'deleted':
        kraft.admin(node.address, 'topics', 'create', topic, '-c', 'remote.storage.enable=true', '-c', 'segment.bytes=1048576')
        kraft.admin(node.address, 'produce', topic, input=''.join(f'secret-{os.urandom(500).hex()}\n' for _ in range(2500)))
    kraft.admin(node.address, 'backup', 'create', backup)
    kraft.admin(node.address, 'topics', 'delete', 'deleted', '--yes')
    kraft.wait_for('an upload', lambda: subprocess.run(['grep', '-rqs', 'secret-', tier]).returncode == 0, 60, 0.1)
    node.stop()
    made = [log, data, backup, *(path for top in (data, tier, backup) for path in top.rglob('*'))]
    assert [path for path in made if path.stat().st_mode & closed] == []
    assert all(path.stat().st_mode & 0o2000 for path in tier.rglob('*') if path.is_dir())
    assert {path.stat().st_mode & 0o777 for path in made if path.is_file() and b'secret-' in path.read_bytes()} == {0o640 & ~umask}
    assert data.parent.stat().st_mode & 0o777 == 0o755 & ~umask


@pytest.mark.parametrize('command', ['kraft-server', 'kraft-format format', 'kraft-dump log', 'kraft-admin topics create'])
def test_the_man_page_has_every_option_of_the_help(command):
    page = output(command.split()[0], '--help=man')
    options = re.findall(r'^  (?:-\w, )?(--[\w-]+)', output(*command.split(), '--help'), re.M)
    assert len(options) > 2 and all('\\fB' + option.replace('-', '\\-') in page for option in options)
    assert set(re.findall(r"^[.'](\S*)", page, re.M)) <= {'TH', 'SH', 'SS', 'TP', 'PP', 'B', 'BR', 'EX', 'EE', 'RS', 'RE', 'nh', 'ad'}
