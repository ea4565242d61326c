# SPDX-License-Identifier: Apache-2.0
"""Mistakes of a first installation that must explain themselves: files of another user, and clients that are too old."""
import os
import shlex
import shutil
import socket
import struct
import subprocess

import pytest

import kraft
import tls_node
import wire

USER = 54321


@pytest.mark.skipif(os.geteuid() != 0, reason='needs root to act as two users')
def test_formatting_as_root_for_another_user_names_the_chown(cluster):
    os.chown(cluster.root, USER, USER)
    node = cluster.add(1)
    node.data, node.config = f"{node.data} team's $(x)", f'{node.config} *'
    node.write_config()
    formatted = subprocess.run([kraft.tool('kraft-format'), '-c', node.config, '-t', cluster.cluster_id, '--standalone'],
                               capture_output=True, text=True, check=True)
    assert shlex.split(formatted.stdout.split('start it with ')[1]) == ['kraft-server', node.config]
    remedy = formatted.stderr.split('first run: ')[1].strip()
    assert shlex.split(remedy) == ['chown', '-R', str(USER), node.data]
    node.program = shutil.copy(node.program, cluster.root)  # the build directory may be closed to that user
    as_user = ['setpriv', f'--reuid={USER}', f'--regid={USER}', '--clear-groups']
    for _ in range(2):  # the second time, only the directory itself has been given away
        assert node.start(wait=False, prefix=as_user).process.wait(30) == 1
        assert all(text in node.log_tail(1) for text in ('Permission denied', 'belongs to root', remedy))
        os.chown(node.data, USER, USER)
    subprocess.run(['sh', '-c', remedy], check=True)
    node.start(prefix=as_user).stop()


def test_the_printed_start_repeats_the_overrides_but_no_secret(cluster):
    node = cluster.add(1)
    node.write_config()
    elsewhere = ['--override', f'log.dirs={node.data} moved']
    formatted = subprocess.run([kraft.tool('kraft-format'), '-c', node.config, '-t', cluster.cluster_id, '--standalone', *elsewhere,
                                '--override', 'ssl.key.password=hidden'], capture_output=True, text=True, check=True)
    assert shlex.split(formatted.stdout.split('start it with ')[1]) == ['kraft-server', node.config, *elsewhere, '--override', 'ssl.key.password=VALUE']


@pytest.mark.parametrize('api,version,fields', [(wire.CREATE_TOPICS, 1, 'api_name=CreateTopics served_versions=2..'),
                                                (wire.PRODUCE, 2, 'api_name=Produce served_versions=3..'),
                                                (999, 0, 'api_name=unknown served_versions=none')])
def test_a_request_that_is_not_served_is_logged_with_its_client(shared_node, api, version, fields):
    with socket.create_connection((kraft.HOST, shared_node.port), timeout=30) as connection:
        connection.sendall(wire.data(struct.pack('>hhi', api, version, 1) + wire.string('old\nclient') + bytes(16)))
        assert connection.recv(1) == b''
    tls_node.wait_logged(shared_node, fields)
    line, = (line for line in shared_node.log_tail(100).splitlines() if fields in line)
    assert f'api={api} version={version} ' in line and kraft.HOST in line and (api == 999 or 'client_id="old\\x0aclient"' in line)
