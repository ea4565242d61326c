# SPDX-License-Identifier: Apache-2.0
"""Today's programs do not run beside a release before 0.7.0, and it is always the newcomer that stops."""
import hashlib
from pathlib import Path

import pytest

import kraft
import quorum
import replicated
import wire
from kraft import start_all
from releases import LAST, release_tools, restart_as

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(600)]
ADVICE = 'upgrade the cluster to 0.7.0 first, or stop all of its nodes'


class OldCluster:
    """Three controllers and two brokers of an old release, with a topic."""

    def __init__(self, cluster, monkeypatch, release):
        self.program = release_tools(release) / 'kraft-server'
        with monkeypatch.context() as patch:
            patch.setattr(kraft, 'tool', lambda name: str(release_tools(release) / name))
            self.controllers, self.nodes = quorum.build(cluster, 3, 2, extra=replicated.SETTINGS)
        self.all = self.controllers + self.nodes
        start_all(self.all)
        self.brokers, self.written = replicated.Brokers(self.nodes), 0
        self.brokers.create_topic('t', [[11, 12]])
        self.write()

    def write(self):
        assert self.brokers.produce('t', wire.batch()) == self.written
        self.written += 1

    def stop(self):
        for node in self.nodes + self.controllers:
            node.stop()


@pytest.fixture(params=['0.5.0', '0.6.0'])
def old(cluster, monkeypatch, request):
    return OldCluster(cluster, monkeypatch, request.param)


def files_of(node):
    return {path: (path.stat().st_mode, path.stat().st_mtime_ns, path.is_file() and hashlib.sha256(path.read_bytes()).digest())
            for path in [Path(node.data), *Path(node.data).rglob('*')]}


def start_new(node, wait=False):
    node.program = kraft.tool('kraft-server')
    node.start(wait=wait)


def assert_exits(node):
    assert node.process.wait(120) == 1
    node.process = None
    assert ADVICE in node.log_tail(5)


def assert_refuses_to_start(node):
    before = files_of(node)
    start_new(node)
    assert_exits(node)
    assert files_of(node) == before


def test_no_node_starts_beside_the_running_cluster(cluster, old):
    for node in old.controllers[0], old.nodes[0]:
        node.stop()
        assert_refuses_to_start(node)
        node.program = old.program
        node.start()
        old.write()
    added = cluster.add(13, roles='broker', bootstrap=old.nodes[0].bootstrap)
    added.format(cluster.cluster_id)
    assert_refuses_to_start(added)


def test_controllers_that_were_all_stopped_find_the_running_brokers(old):
    for node in old.controllers:
        node.stop()
    for node in old.controllers:
        assert_refuses_to_start(node)
        node.program = old.program
    start_all(old.controllers)
    old.write()


def test_an_upgrade_to_the_previous_release_must_be_complete(cluster, old):
    for node in old.controllers + old.nodes[:1]:
        restart_as(node, LAST.tools / 'kraft-server')
        old.write()
    added = cluster.add(13, roles='broker', bootstrap=old.nodes[0].bootstrap)
    added.format(cluster.cluster_id)
    assert_refuses_to_start(added)
    old.controllers[0].stop()
    assert_refuses_to_start(old.controllers[0])
    restart_as(old.nodes[1], LAST.tools / 'kraft-server')
    start_new(old.controllers[0], wait=True)
    start_new(added, wait=True)
    old.write()


def test_a_controller_stops_at_the_heartbeat_of_a_broker_that_it_could_not_ask(old):
    for node in old.controllers:
        node.stop()
    with kraft.frozen(*old.nodes):
        for node in old.controllers:
            node.program = kraft.tool('kraft-server')
            node.extra_arguments = ['--override', 'broker.session.timeout.ms=120000']
        start_all(old.controllers)
    assert_exits(kraft.wait_for('a controller that stops', lambda: next((node for node in old.controllers if not node.running()), None), 120))
    for node in old.controllers:
        node.kill()
        node.program = old.program
    start_all(old.controllers)
    old.write()


def test_a_node_that_started_first_stops_when_the_others_are_old(old):
    old.stop()
    start_new(old.nodes[0])
    kraft.wait_for('start', lambda: 'version=0.8' in old.nodes[0].log_tail())
    start_all(old.controllers + old.nodes[1:])
    assert_exits(old.nodes[0])
    old.nodes[0].program = old.program
    old.nodes[0].start()
    old.write()


def test_an_empty_node_that_started_first_stops_too(cluster, old):
    old.stop()
    added = cluster.add(13, roles='broker', bootstrap=old.nodes[0].bootstrap)
    added.format(cluster.cluster_id)
    start_new(added)
    kraft.wait_for('start', lambda: 'version=0.8' in added.log_tail())
    start_all(old.all)
    assert_exits(added)
    old.write()


def test_a_cluster_that_was_stopped_whole_starts_and_sends_old_programs_away(old):
    old.stop()
    late_controller, late_broker = old.controllers[2], old.nodes[1]
    first = [node for node in old.all if node not in (late_controller, late_broker)]
    for node in first:
        node.program = kraft.tool('kraft-server')
    start_all(first)
    kraft.admin(old.nodes[0].address, 'topics', 'create', '--topic', 'kept', '--replication-factor', '1', '--config', 'kraft.protected=true')

    late_broker.start(wait=False)
    kraft.wait_for('refusal of the broker', lambda: 'UNSUPPORTED_VERSION' in late_broker.log_tail(), 60)
    late_controller.start(wait=False)
    kraft.wait_for('refusal of the controller', lambda: 'too old for this cluster' in late_controller.log_tail(), 60)
    assert all(node.running() for node in first)
    assert late_broker.id not in kraft.live_brokers(old.nodes[0].port)
    old.nodes[0].stop()
    old.nodes[0].start()

    for node in late_controller, late_broker:
        node.kill()
    for node in late_controller, late_broker:
        start_new(node, wait=True)
    old.write()
    kraft.admin(old.nodes[0].address, 'health', '--wait', '--timeout', '120', timeout=180)
