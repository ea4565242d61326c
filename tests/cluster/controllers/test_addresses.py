# SPDX-License-Identifier: Apache-2.0
"""The guide's files work where a machine's own name is 127.0.1.1, and addresses that cannot work are named."""
import re
import subprocess
from pathlib import Path

import examples
import hosts
import kraft
import pytest


def check_config(cluster, settings):
    node = cluster.add(1, extra=settings)
    node.write_config()
    return subprocess.run([node.program, '--check-config', node.config], capture_output=True, text=True, check=False)


@pytest.mark.parametrize(('peer', 'warns'), [('192.0.2.2', True), ('127.0.0.2', False)])
def test_loopback_is_named_if_a_peer_is_elsewhere(cluster, peer, warns):
    done = check_config(cluster, {'controller.quorum.bootstrap.servers': f'localhost:9093,{peer}:9093'})
    assert (done.returncode, 'listens only on loopback' in done.stdout) == (0, warns)


@pytest.mark.parametrize('second', ['LOCALHOST', '127.0.0.1'])
def test_one_address_for_two_voters_is_refused(cluster, second):
    done = check_config(cluster, {'controller.quorum.bootstrap.servers': None, 'controller.quorum.voters': f'1@localhost:9093,2@{second}:9093'})
    assert done.returncode == 2 and 'have one address' in done.stderr


def test_the_files_of_the_guide_form_a_cluster_on_debians_hosts(cluster, request):
    names = ['host1', 'host2', 'host3', 'host4']
    machines = hosts.Hosts(names)
    request.addfinalizer(machines.close)
    if not machines.namespaces:
        pytest.skip('needs network namespaces')
    combined, broker = (re.search(r'```properties\n(.*?)```', examples.page_path(page).read_text(), re.S)[1] for page in ('setup', 'brokers'))
    voters = ','.join(f'{i}@host{i}:9093:{kraft.random_uuid()}' for i in (1, 2, 3))
    for node_id, name in enumerate(names, 1):
        node, table = cluster.add(node_id), Path(cluster.root, name)
        table.write_text(''.join(f'{"127.0.1.1" if other == name else machines.addresses[other]} {other}\n' for other in names))
        inside = [*machines.command(name), 'unshare', '-m', 'sh', '-c', 'mount --bind "$0" /etc/hosts && exec "$@"', table]
        text = broker if node_id == 4 else combined.replace('//host1', f'//{name}').replace('node.id=1', f'node.id={node_id}')
        Path(node.config).write_text(text.replace('/var/lib/kraft', node.data))
        if node_id < 4:
            subprocess.run([*inside, kraft.tool('kraft-format'), 'format', '-c', node.config, '-t', cluster.cluster_id, '-I', voters], check=True)
        else:
            subprocess.run([*inside, kraft.tool('kraft-admin'), '-b', 'host1:9092', 'health', '--wait', '60', '--brokers', '3'], check=True)
        node.start(wait=False, prefix=inside)
    for command in 'health --wait 60 --brokers 4', 'topics create t -p 4', f'produce t --file {table}':
        subprocess.run([*inside, kraft.tool('kraft-admin'), '-b', 'host1:9092', *command.split()], check=True)
