# SPDX-License-Identifier: Apache-2.0
"""The chart with logins and without TLS: its nodes use SCRAM, and those of the last release's chart get there without a stop."""
import json
import re
import shutil
import socket
import struct
import subprocess
from pathlib import Path

import pytest

import image
import kraft
import pods
import sasl
import wire
from releases import BY_NAME

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1200)]
PASSWORD = r'of "the" \nodes & $more'
SCRAM = 'SCRAM-SHA-512'


def values(controllers, brokers):
    return {'sasl': {'secretName': 'logins'}, 'controllers': {'replicas': controllers}, 'brokers': {'replicas': brokers}}


def sent(release, node):
    """The mechanisms with which the node logs in to the others."""
    rows = json.loads(release.admin(node, 'configs', 'describe', '--broker', str(node.id), '--all', '-o', 'json').stdout)
    return {row['value'] for row in rows if row['key'].startswith('sasl.mechanism.')}


def offers_plain(release, node):
    with sasl.Client(release.port(node)) as client:
        return client.handshake('PLAIN') == wire.NONE


def states(release):
    """For each node: what it sends, and whether it accepts PLAIN."""
    return [(*sorted(sent(release, node)), offers_plain(release, node)) for node in release.cluster.nodes]


def await_next_state(release, state):
    kraft.wait_for(state, lambda: all(Path(node.data, f'.logins-{state}').exists() for node in release.cluster.nodes), 180, 0.5)


def lose_volume(release, rendering, node):
    release.stop(node)
    shutil.rmtree(node.data)
    release.start(rendering, node)
    release.settle()


def voters(release):
    return [row for row in json.loads(release.admin(release.brokers[0], 'quorum', 'describe', '-o', 'json').stdout)['replicas'] if row['role'] != 'observer']


def hold(release, rendering, *nodes):
    """Starts these stopped pods without their nodes."""
    for node in nodes:
        hold_of(release, node).parent.mkdir(exist_ok=True)
        hold_of(release, node).touch()
        Path(node.log_path).write_text('')
    release.start(rendering, *nodes)
    kraft.wait_for('the hold', lambda: all('this pod is held' in node.log_tail() for node in nodes), 60, 0.2)


def hold_of(release, node):
    return Path(release.cluster.root, f'hold/kraft-{node.roles}-{node.id % 100}')


def kraft_format(node, verb, *options):
    """In a held controller."""
    subprocess.run([kraft.tool('kraft-format'), verb, '--config', f'{node.data}.config/node', *options], check=True, env={
        'KAFKA_PROCESS_ROLES': 'controller', 'KAFKA_LISTENERS': f'CONTROLLER://{kraft.HOST}:{node.controller_port}'})


def release_with_plain(release, *nodes):
    """By the command of the manual."""
    command = re.search(r"`kubectl exec POD -- sh -c '(.*?)'`", Path(kraft.TOP, 'docs/reference/helm-reference.md').read_text())[1]
    for node in nodes:
        subprocess.run(['sh', '-c', command.replace('/var/lib/kafka/data', node.data)], check=True)
    for node in nodes:
        hold_of(release, node).unlink()


def start_in_both(release, rendering):
    """As after the second step from the older chart."""
    release.start(rendering)
    release.settle()
    release.stop()
    for node in release.cluster.nodes:
        Path(node.data, '.logins-scram').rename(Path(node.data, '.logins-both'))
    release.start(rendering)
    release.settle()


def test_a_new_cluster_neither_sends_nor_accepts_plain_and_can_change_its_password(cluster):
    new = pods.Rendering(values(3, 1))
    with pods.Pods(cluster, PASSWORD, 3, 1) as release:
        release.start(new)
        release.settle()
        lose_volume(release, new, release.controllers[0])
        assert states(release) == [(SCRAM, False)] * 4
        assert release.job(new, 'kraft-before-upgrade').returncode == 0

        release.secret, absent = 'another-password', release.controllers[2]
        release.stop(absent)
        kraft.wait_for("the manual's warning", lambda: release.admin(release.brokers[0], 'health', check=False).returncode == 1, 60, 0.5)
        release.admin(release.brokers[0], 'users', 'set', '--user', 'kraft-node', '--force', input=release.secret)
        release.stop(*release.brokers, *release.controllers[:2])
        release.start(new)
        kraft.wait_for('a leader', lambda: release.admin(release.brokers[0], 'topics', 'create', 'orders', check=False).returncode == 0, 60, 0.5)
        assert image.health(f'{absent.data}.config/node').returncode != 0
        lose_volume(release, new, absent)
        assert states(release) == [(SCRAM, False)] * 4


@pytest.mark.parametrize('has_plain_users', [False, True])
def test_the_manual_recovers_a_lost_quorum_of_nodes_that_use_scram(cluster, has_plain_users):
    plain_users = {'config': {'listener.name.sasl_plaintext.plain.sasl.jaas.config':
                              'org.apache.kafka.common.security.plain.PlainLoginModule required user_shop="of-the-shop";'}}
    new = pods.Rendering(values(3, 1) | (plain_users if has_plain_users else {}))
    with pods.Pods(cluster, PASSWORD, 3, 1) as release:
        release.start(new)
        release.settle()
        for node in release.controllers:
            node.kill()
            shutil.rmtree(node.data)
        hold(release, new, *release.controllers)
        first, *others = release.controllers
        kraft_format(first, 'recover', '--bootstrap-server', release.brokers[0].address, '--without', '1,2')
        hold_of(release, first).unlink()
        kraft.wait_for('a leader', lambda: release.admin(first, 'quorum', 'describe', check=False).returncode == 0, 60, 0.5)
        for node in others:
            kraft_format(node, 'rejoin')
        for node in others:
            hold_of(release, node).unlink()
        release.settle()
        kraft.wait_for('three voters', lambda: len(voters(release)) == 3, 60, 0.5)
        assert states(release) == [(SCRAM, has_plain_users)] * 4


def test_a_new_broker_uses_scram_while_a_controller_is_down(cluster):
    new = pods.Rendering(values(3, 2))
    with pods.Pods(cluster, PASSWORD, 3, 2) as release:
        start_in_both(release, new)
        broker = release.brokers[1]
        release.stop(broker, release.controllers[0])
        shutil.rmtree(broker.data)
        release.start(new, broker)
        kraft.wait_for('the broker', lambda: image.health(f'{broker.data}.config/node').returncode == 0, 180, 0.5)
        assert sent(release, broker) == {SCRAM}


def test_a_stranger_at_the_address_of_a_controller_gets_no_password(cluster):
    new = pods.Rendering(values(3, 1))
    with pods.Pods(cluster, PASSWORD, 3, 1) as release:
        release.start(new)
        release.settle()
        gone, broker = release.controllers[0], release.brokers[0]
        release.stop(broker, gone)
        with socket.create_server((kraft.HOST, gone.controller_port)) as stranger:
            stranger.settimeout(60)
            release.start(new, broker)
            while True:
                with stranger.accept()[0] as caller:
                    if caller.recv(512).endswith(b'\xff\xff\0\x0d' + SCRAM.encode()):  # the script's handshake has no client id
                        caller.sendall(struct.pack('>iihih5s', 17, 0, 33, 1, 5, b'PLAIN'))
                        break
        release.start(new, gone)
        release.settle()
        assert states(release) == [(SCRAM, False)] * 4


def test_a_credential_that_is_changed_before_the_second_step_is_set_again(cluster):
    new = pods.Rendering(values(1, 1))
    with pods.Pods(cluster, PASSWORD, 1, 1) as release:
        release.start(new)
        release.settle()
        release.stop()
        hold(release, new, *cluster.nodes)
        release_with_plain(release, *cluster.nodes)
        release.settle()
        await_next_state(release, 'both')
        release.admin(release.brokers[0], 'users', 'set', '--user', 'kraft-node', '--force', input='not-that-of-the-secret')
        release.roll(new, release.controllers)
        assert sent(release, release.controllers[0]) == {'PLAIN'}
        release.roll(new, release.brokers)
        await_next_state(release, 'both')
        release.roll(new)
        assert states(release) == [(SCRAM, True)] * 2


def test_the_manual_lets_nodes_back_in_whose_password_is_lost(cluster):
    new = pods.Rendering(values(3, 1))
    with pods.Pods(cluster, 'the-lost-password', 3, 1) as release:
        release.start(new)
        release.settle()
        release.stop()
        release.secret = PASSWORD
        hold(release, new, *cluster.nodes)
        release_with_plain(release, *cluster.nodes)
        release.settle()
        await_next_state(release, 'both')
        release.roll(new)
        assert states(release) == [(SCRAM, True)] * 4


def test_the_manual_restores_a_backup_of_0_7_with_another_password(cluster, tmp_path):
    old, new = pods.rendering_of(BY_NAME['0.7.0'], values(3, 1), tmp_path), pods.Rendering(values(3, 1))
    with pods.Pods(cluster, 'the-lost-password', 3, 1) as release:
        (first, *others), broker = release.controllers, release.brokers[0]
        release.start(old)
        release.settle()
        release.admin(broker, 'users', 'set', '--user', 'shop', input='of-the-shop')
        release.admin(broker, 'quorum', 'backup', '--file', f'{tmp_path}/backup')
        release.stop()
        for node in cluster.nodes:
            shutil.rmtree(node.data)
        release.secret = PASSWORD
        hold(release, new, *cluster.nodes)
        kraft_format(first, 'restore', '--backup', f'{tmp_path}/backup', '--without', '1,2,100')
        release_with_plain(release, first, broker)
        kraft.wait_for('the credential', lambda: f'set the {SCRAM} credential of kraft-node' in first.log_tail(1000) + broker.log_tail(1000), 180, 0.5)
        for node in others:
            kraft_format(node, 'rejoin')
        release_with_plain(release, *others)
        release.admin(broker, 'cleanup', 'resume')
        release.settle()
        await_next_state(release, 'both')
        release.roll(new)
        assert states(release) == [(SCRAM, True)] * 4 and len(voters(release)) == 3 and 'shop' in release.admin(broker, 'users', 'list').stdout


def test_the_chart_of_0_7_rolls_to_scram(cluster, tmp_path):
    old, new = pods.rendering_of(BY_NAME['0.7.0'], values(3, 2), tmp_path), pods.Rendering(values(3, 2))
    with pods.Pods(cluster, PASSWORD, 3, 2) as release:
        release.start(old)
        release.settle()
        for job in 'kraft-check-broker', 'kraft-before-upgrade':
            done = release.job(new, job)
            assert done.returncode == 0, done.stderr
        release.roll(new, release.controllers[2:])
        lose_volume(release, new, release.brokers[1])
        release.roll(new, [release.controllers[1], release.brokers[0], release.controllers[0]])
        assert states(release) == [('PLAIN', True)] * 5

        await_next_state(release, 'both')
        release.roll(old, [release.controllers[2], release.controllers[1]])  # a rollback, and the next attempt
        release.roll(new, release.controllers[2:])
        assert sent(release, release.controllers[2]) == {'PLAIN'}
        lose_volume(release, new, release.controllers[1])
        await_next_state(release, 'both')
        lose_volume(release, new, release.brokers[1])
        assert states(release) == [('PLAIN', True), (SCRAM, True), ('PLAIN', True), ('PLAIN', True), (SCRAM, True)]
        release.roll(new, cluster.nodes[:4])
        assert states(release) == [(SCRAM, True)] * 5

        await_next_state(release, 'scram')
        release.roll(new)
        assert states(release) == [(SCRAM, False)] * 5


def test_a_stopped_cluster_whose_credential_is_outdated_is_not_locked_out(cluster, tmp_path):
    old, new = pods.rendering_of(BY_NAME['0.7.0'], values(1, 1), tmp_path), pods.Rendering(values(1, 1))
    with pods.Pods(cluster, 'the-first-password', 1, 1) as release:
        release.start(old)
        release.settle()
        release.stop()
        release.secret = PASSWORD
        release.start(old)
        release.settle()
        done = release.job(new, 'kraft-before-upgrade')
        assert done.returncode == 0, done.stderr

        release.stop()
        release.start(new)
        await_next_state(release, 'both')
        release.stop()
        release.start(new)
        release.settle()
        assert states(release) == [(SCRAM, True)] * 2
