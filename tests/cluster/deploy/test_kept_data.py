# SPDX-License-Identifier: Apache-2.0
"""Neither the default directory, nor another run of the quickstart, nor a purge of the package costs records."""
import contextlib
import os
import random
import shutil
import socket
import subprocess
from pathlib import Path

import kraft
import pytest

TOP = Path(kraft.TOP)
REFUSAL = 'log.dirs is not set'


def run(*command, **options):
    return subprocess.run(command, capture_output=True, text=True, timeout=120, check=False, **options)


# ---- the default directory


@pytest.fixture
def in_own_tmp(tmp_path):
    """A prefix for PROGRAM FILE OPTION..., which runs the program with the file last and with a folder of the test as /tmp."""
    (tmp_path / 'tmp').mkdir()
    script = 'exec 3<"$1" && cp "$2" "$0/node.properties" && mount --bind "$0" /tmp && shift 2 && exec /proc/self/fd/3 "$@" /tmp/node.properties'
    prefix = ['unshare', '--map-root-user', '--mount', 'sh', '-c', script, tmp_path / 'tmp']
    if run(*prefix[:3], 'mount', '--bind', tmp_path / 'tmp', '/tmp').returncode != 0:
        pytest.skip('needs a mount namespace')
    return prefix


def format_in(prefix, node, *options):
    node.write_config()
    return run(*prefix, kraft.tool('kraft-format'), node.config, 'format', '--cluster-id', 'abc', *options, '--config')


@pytest.mark.parametrize('roles, key, is_enough', [('broker,controller', 'log.dir', True), ('controller', 'metadata.log.dir', True),
                                                   ('broker,controller', 'metadata.log.dir', False), ('controller', 'log.dirs', True)])
def test_a_format_needs_a_directory_for_all_that_the_node_stores(cluster, in_own_tmp, roles, key, is_enough):
    node = cluster.add(1, roles=roles, extra={'log.dirs': None} | {key: '/tmp/stated'})
    done = format_in(in_own_tmp, node, '--standalone')
    assert (done.returncode == 0, REFUSAL in done.stderr) == (is_enough, not is_enough), done.stderr


@pytest.mark.parametrize('roles', ['broker,controller', 'broker'])
def test_a_new_node_without_a_directory_is_neither_formatted_nor_started(cluster, in_own_tmp, tmp_path, roles):
    node = cluster.add(1, roles=roles, extra={'log.dirs': None})
    for done in format_in(in_own_tmp, node, '--no-initial-controllers'), run(*in_own_tmp, node.program, node.config):
        assert done.returncode != 0 and REFUSAL in done.stderr, done.stderr
    assert not (tmp_path / 'tmp/kafka-logs').exists()


def test_a_node_that_is_formatted_in_the_default_directory_starts(cluster, in_own_tmp):
    node = cluster.add(1, extra={'log.dirs': '/tmp/kafka-logs'})
    assert format_in(in_own_tmp, node, '--standalone').returncode == 0
    node.extra['log.dirs'] = None
    assert format_in(in_own_tmp, node, '--standalone', '--ignore-formatted').returncode == 0
    node.start(prefix=in_own_tmp)
    assert '/tmp/kafka-logs' in kraft.admin(node.address, 'log-dirs').stdout


# ---- the quickstart


@pytest.fixture
def quickstart(tmp_path):
    """Runs a copy of the script that installs and builds nothing."""
    (tmp_path / 'deploy').mkdir()
    (tmp_path / 'build').mkdir()
    (tmp_path / 'build/build.ninja').touch()
    (tmp_path / 'build/tools').symlink_to(Path(kraft.tool('kraft-server')).parent)
    (tmp_path / 'LICENSE').write_text('a line\n')
    script = shutil.copy(TOP / 'deploy/quickstart.sh', tmp_path / 'deploy')
    for stub in 'setup.sh', 'ninja':
        (tmp_path / 'deploy' / stub).write_text('#!/bin/sh\n')
        (tmp_path / 'deploy' / stub).chmod(0o755)

    def call(*options, status=0):
        done = run(script, *map(str, options), env={'PATH': f'{tmp_path}/deploy:{os.environ["PATH"]}'})
        assert status in (None, done.returncode), done.stdout + done.stderr
        return done
    yield call
    call('--stop', status=None)


def free_port_pairs():
    """The first ports of two free neighbours each, from above the ranges of the test workers."""
    for port in random.sample(range(29000, 32000, 2), 100):
        with contextlib.suppress(OSError):
            for each in port, port + 1:
                socket.create_server((kraft.HOST, each)).close()
            yield port


def test_the_quickstart_keeps_an_edited_file_and_its_ports(quickstart, tmp_path):
    ports = free_port_pairs()
    first, second, file = next(ports), next(ports), tmp_path / 'data/server.properties'
    quickstart('--port', first)
    quickstart('--stop')
    assert 'keeping' not in quickstart('--port', second).stdout
    quickstart('--stop')
    edited = file.read_text() + 'log.retention.ms=-1\n'
    file.write_text(edited)
    assert f'--port {first} contradicts {file}' in quickstart('--port', first, status=1).stderr
    assert f'Kraft runs on 127.0.0.1:{second} ' in quickstart().stdout
    assert file.read_text() == edited
    assert kraft.admin(f'127.0.0.1:{second}', 'consume', 'quickstart', '--from-beginning', '-e').stdout == 'a line\n' * 3


# ---- the package


def test_a_purge_keeps_the_records_and_says_where(tmp_path):
    def purge():
        return run('sh', TOP / 'deploy/debian/postrm', 'purge', env={'DPKG_ROOT': tmp_path, 'PATH': os.environ['PATH']})
    data = tmp_path / 'var/lib/kraft'
    (data / 'server').mkdir(parents=True)
    (data / 'server/meta.properties').touch()
    done = purge()
    assert done.returncode == 0 and 'stay in /var/lib/kraft' in done.stdout and (data / 'server/meta.properties').exists()
    shutil.rmtree(data / 'server')
    for _ in 'empty', 'gone':
        done = purge()
        assert (done.returncode, done.stdout, data.exists()) == (0, '', False)
