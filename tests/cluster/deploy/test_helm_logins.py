# SPDX-License-Identifier: Apache-2.0
"""The chart with logins and without TLS: its nodes use SCRAM, and those of the last release's chart get there without a stop."""
import json
import shutil
import subprocess
from pathlib import Path

import pytest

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


def test_a_new_cluster_neither_sends_nor_accepts_plain_and_can_change_its_password(cluster):
    new = pods.Rendering(values(3, 1))
    with pods.Pods(cluster, PASSWORD, 3, 1) as release:
        release.start(new)
        release.settle()
        lose_volume(release, new, release.controllers[0])
        assert states(release) == [(SCRAM, False)] * 4
        assert release.job(new, 'kraft-before-upgrade').returncode == 0

        release.secret = 'another-password'
        release.admin(release.brokers[0], 'users', 'set', '--user', 'kraft-node', '--force', input=release.secret)
        release.stop()
        release.start(new)
        release.settle()
        assert states(release) == [(SCRAM, False)] * 4


def test_the_manual_recovers_a_lost_quorum_of_nodes_that_use_scram(cluster):
    new, hold = pods.Rendering(values(3, 1)), Path(cluster.root, 'hold')

    def run(node, verb, *options):
        subprocess.run([kraft.tool('kraft-format'), verb, '--config', f'{node.data}.config/node', *options], check=True, env={
            'KAFKA_PROCESS_ROLES': 'controller', 'KAFKA_LISTENERS': f'CONTROLLER://{kraft.HOST}:{node.controller_port}'})

    with pods.Pods(cluster, PASSWORD, 3, 1) as release:
        release.start(new)
        release.settle()
        hold.mkdir()
        for node in release.controllers:
            node.kill()
            shutil.rmtree(node.data)
            (hold / f'kraft-controller-{node.id}').touch()
        release.start(new, *release.controllers)
        kraft.wait_for('the hold', lambda: all('this pod is held' in node.log_tail() for node in release.controllers), 60, 0.2)
        first, *others = release.controllers
        run(first, 'recover', '--bootstrap-server', release.brokers[0].address, '--without', '1,2')
        (hold / 'kraft-controller-0').unlink()
        kraft.wait_for('a leader', lambda: release.admin(first, 'quorum', 'describe', check=False).returncode == 0, 60, 0.5)
        for node in others:
            run(node, 'rejoin')
        shutil.rmtree(hold)
        release.settle()
        kraft.wait_for('three voters', lambda: [row['role'] for row in json.loads(release.admin(
            release.brokers[0], 'quorum', 'describe', '-o', 'json').stdout)['replicas']].count('voter') == 2, 60, 0.5)
        assert states(release) == [(SCRAM, False)] * 4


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
