# SPDX-License-Identifier: Apache-2.0
"""The guide's repairs with compose and on Kubernetes, on the lived-in cluster. The image's scripts run without a container."""
import functools
import subprocess
from pathlib import Path

import disaster
import image
import kraft
import pytest
from lived_in import TIERED
from sites import until

pytestmark = pytest.mark.slow
RUN = f'{image.IMAGE}/run.sh'
with_compose = pytest.mark.parametrize('life', [{'controllers': 3, 'static': True, 'first': 101}], indirect=True, ids=['static'])
on_kubernetes = pytest.mark.parametrize('life', [{'controllers': 3, 'first': 0}], indirect=True, ids=['dynamic'])


class Container:
    """Runs a node through the start script, which writes its configuration to `config`."""

    def __init__(self, site, node):
        self.node, self.config = node, f'{node.config}.written'
        self.env = {'PATH': image.PATH, 'BITNAMI_CONFIG': node.root, 'KRAFT_HEALTH_PROPERTIES': self.config, 'CLUSTER_ID': site.cluster.cluster_id}

    def shell(self, command):
        done = subprocess.run(['bash', '-c', command], env=self.env, capture_output=True, text=True, timeout=60, check=False)
        done.text = done.stdout + done.stderr
        return done

    def wait_healthy(self):
        image.wait_healthy(self.node, self.env)


class Service(Container):
    """As in compose.yaml, variables have all settings."""

    def __init__(self, site, node):
        super().__init__(site, node)
        for key, _, value in (line.partition('=') for line in Path(node.config).read_text().splitlines()):
            self.env['KAFKA_' + key.upper().replace('-', '___').replace('.', '_')] = value

    def up(self, **variables):
        self.node.stop()
        image.launch(self.node, **self.env, **variables)
        return self

    def format(self, arguments):
        """The page's shell function."""
        return self.shell(f'{RUN} --format-only --format-option=--dry-run; kraft-format {arguments} --config {self.config}')


class Pod(Container):
    """A controller that runs lifecycle.sh, with the test's folders in place of the pod's mounts."""

    def __init__(self, site, node, holds):
        super().__init__(site, node)
        name = f'kraft-controller-{node.id}'
        self.hold = holds / name
        self.env |= {'HOSTNAME': name, 'NODE_ID_OFFSET': '0', 'KAFKA_PROCESS_ROLES': 'controller', 'BROKERS': site[11].address}
        mounts = {'/etc/kafka/docker/run': RUN, '/mnt/shared/config/server.properties': node.config, '/etc/kraft-hold': holds,
                  '/etc/kraft-zone': holds / 'zone', '/var/lib/kafka/data': node.data}
        script = Path(kraft.TOP, 'deploy/helm/kraft/files/lifecycle.sh').read_text()
        self.script = functools.reduce(lambda text, path: text.replace(path, str(mounts[path])), mounts, script)

    def start_held(self):
        self.hold.touch()
        self.node.stop()
        image.launch(self.node, '-c', self.script, 'lifecycle.sh', 'start-controller', program='/bin/bash', **self.env)
        disaster.wait_logged(self.node, 'this pod is held')

    def format(self, arguments):
        return self.shell(f'kraft-format {arguments} --config {self.config}')


def succeed(container, arguments):
    done = container.format(arguments)
    assert done.returncode == 0, done.text


def check_without(life, controller):
    """The others must form the majority, and elect new leaders."""
    life.east.wait_voters()
    life.east.admin('health', '--wait', '60', timeout=120)
    controller.kill()
    life.east[11].stop()
    life.check()


@with_compose
def test_a_controllers_volume_is_replaced_with_compose(life):
    east, service = life.east, Service(life.east, life.east.controllers[1])
    disaster.destroy(service.node)
    life.live()
    assert 'disk-replaced' in disaster.wait_exit(service.up().node)
    service.node.kill()
    service.up(KRAFT_DISK_REPLACED='true').wait_healthy()
    service.up().wait_healthy()
    check_without(life, east.controllers[0])


@with_compose
def test_a_lost_quorum_is_recovered_with_compose(life):
    east = life.east
    first, *lost = (Service(east, node) for node in east.controllers)
    disaster.destroy(*east.controllers[1:])
    first.node.stop()
    life.write(TIERED, 8)  # the brokers cannot commit these uploads
    succeed(first, f'recover --bootstrap-server {east[11].address} --without 102,103')
    first.up()
    for service in lost:
        succeed(service, 'rejoin')
    for service in [service.up() for service in lost]:
        service.wait_healthy()
    check_without(life, first.node)


def test_a_broker_formats_an_empty_volume_with_compose_and_its_old_volume_is_reclaimed_in_a_shell(life):
    east, service = life.east, Service(life.east, life.east[11])
    plug_in = east.unplug(service.node)
    service.up().wait_healthy()
    east.admin('health', '--wait', '60', timeout=120)
    life.write(TIERED, 16)
    life.check()
    service.node.stop()
    plug_in()
    assert 'kraft-format reclaim' in disaster.wait_exit(service.up().node)
    service.node.kill()
    assert service.format('reclaim').returncode == 0
    service.up().wait_healthy()
    east.admin('health', '--wait', '60', timeout=120)
    east[12].stop()
    life.check()


@on_kubernetes
@pytest.mark.parametrize('volumes_left', [1, 0])
def test_a_lost_quorum_is_recovered_on_kubernetes(life, tmp_path, volumes_left):
    east = life.east
    first, *others = pods = [Pod(east, node, tmp_path) for node in east.controllers]
    disaster.destroy(*east.controllers[volumes_left:])
    for pod in pods:
        pod.start_held()
    succeed(first, f'recover --bootstrap-server {east[11].address} --without 1,2')
    first.hold.unlink()
    first.wait_healthy()
    for pod in others:
        succeed(pod, 'rejoin')
    for pod in others:
        pod.hold.unlink()
    until('the ready pods', lambda: all(image.health(**pod.env).returncode == 0 for pod in pods))
    check_without(life, first.node)
