# SPDX-License-Identifier: Apache-2.0
"""The chart's pods and jobs as processes on loopback, with the rendered files and variables and the image's scripts."""
import contextlib
import io
import json
import os
import re
import signal
import subprocess
import tarfile
from pathlib import Path

import chart
import image
import kraft
import prerequisites
from releases import release_tools


class Rendering:
    """A chart with its values, and the image that it runs."""

    def __init__(self, values, tree=kraft.TOP, tools=f'{kraft.BUILD}/tools'):
        self.run, self.path = f'{tree}/deploy/image/run.sh', f'{tools}:{image.PATH}'
        self.found = chart.objects(chart.run('helm', 'template', 'kraft', f'{tree}/deploy/helm/kraft', '--values', '-', input=json.dumps(values)))

    def container(self, kind, name):
        return self.found[kind, name]['spec']['template']['spec']['containers'][0]

    def file(self, name):
        return next(one['data'][name] for (kind, _), one in self.found.items() if kind == 'ConfigMap' and name in one['data'])


def rendering_of(release, values, tree):
    archive = subprocess.run(['git', '-C', kraft.TOP, 'archive', release.commit, 'deploy'], capture_output=True, check=False)
    if archive.returncode:
        prerequisites.missing(f'commit {release.commit} in this checkout')
    with tarfile.open(fileobj=io.BytesIO(archive.stdout)) as files:
        files.extractall(tree)
    return Rendering(values, tree, release_tools(release.name))


class Pods(contextlib.AbstractContextManager):
    """Every Secret holds `secret`. The first broker stands for the brokers' Service."""

    def __init__(self, cluster, secret, controllers, brokers):
        self.cluster, self.secret, self.groups = cluster, secret, []
        self.controllers = [cluster.add(n, roles='controller') for n in range(controllers)]
        self.brokers = [cluster.add(100 + n, roles='broker') for n in range(brokers)]

    def __exit__(self, *_):
        for group in self.groups:  # what the scripts run beside a node ends with its container
            with contextlib.suppress(ProcessLookupError):
                os.killpg(group, signal.SIGKILL)

    @staticmethod
    def port(node):
        return node.port if node.roles == 'broker' else node.controller_port

    def localized(self, text, rendering, home):
        servers = ','.join(f'{kraft.HOST}:{node.controller_port}' for node in self.controllers)
        text = re.sub(r'(?m)^(controller.quorum.bootstrap.servers=).*', rf'\g<1>{servers}', text)
        text = text.replace('/etc/kraft-hold', f'{self.cluster.root}/hold')
        return text.replace('/var/lib/kafka/data', home).replace('/mnt/shared/config', f'{home}.config').replace('/etc/kafka/docker/run', rendering.run)

    def variables(self, container, rendering, node, home):
        listener = f'{"SASL_PLAINTEXT" if node.roles == "broker" else "CONTROLLER"}://{kraft.HOST}:{self.port(node)}'
        os.makedirs(home, exist_ok=True)
        os.makedirs(f'{home}.config', exist_ok=True)
        for stale in Path(f'{home}.config').iterdir():
            stale.unlink()
        return {one['name']: one.get('value', self.secret) for one in container['env']} | {
            'PATH': rendering.path, 'HOSTNAME': f'kraft-{node.roles}-{node.id % 100}', 'NAMESPACE': 'default', 'BROKERS': self.brokers[0].address,
            'KAFKA_LISTENERS': listener, 'KAFKA_CFG_ADVERTISED_LISTENERS': listener, 'KRAFT_HEALTH_PROPERTIES': f'{home}.config/node',
            'KRAFT_COMMAND_CONFIG': f'{home}.config/node.client'}

    def start(self, rendering, *nodes):
        for node in nodes or self.cluster.nodes:
            container = rendering.container('StatefulSet', f'kraft-{node.roles}')
            variables = self.variables(container, rendering, node, node.data)
            for name in 'server.properties', 'lifecycle.sh':
                Path(f'{node.data}.config', name).write_text(self.localized(rendering.file(name), rendering, node.data))
            # The start script of a broker looks for the file at the image's path unless it is told.
            script = Path(f'{node.data}.config/lifecycle.sh')
            script.write_text(script.read_text().replace('exec $run\n', 'exec $run --config="$properties"\n'))
            with open(node.log_path, 'ab') as log:
                node.process = subprocess.Popen(['bash', script, container['args'][-1]], env=variables, stdout=log, stderr=log, process_group=0)
            self.groups.append(node.process.pid)

    def stop(self, *nodes):
        for node in nodes or reversed(self.cluster.nodes):
            group = node.process.pid
            node.stop(90)
            with contextlib.suppress(ProcessLookupError):
                os.killpg(group, signal.SIGKILL)
            self.groups.remove(group)

    def admin(self, node, *args, **options):
        """As `kubectl exec` runs it."""
        return kraft.admin(f'{kraft.HOST}:{self.port(node)}', *args, '--command-config', f'{node.data}.config/node.client', timeout=200, **options)

    def settle(self):
        def serves(node):
            assert node.running(), node.log_tail()
            return image.health(f'{node.data}.config/node').returncode == 0
        for node in self.cluster.nodes:
            kraft.wait_for(f'the start of node {node.id}', lambda node=node: serves(node), 180, 0.5)
        self.admin(self.brokers[0], 'health', '--wait', '120', '--brokers', str(len(self.brokers)))

    def roll(self, rendering, nodes=None):
        """Each node must be back, and the cluster healthy, before the next one stops."""
        for node in nodes or reversed(self.cluster.nodes):
            self.stop(node)
            self.start(rendering, node)
            self.settle()

    def job(self, rendering, name):
        """Functions stand in for DNS and the pods' probes."""
        container, home = rendering.container('Job', name), f'{self.cluster.root}/job'
        script, *args = (self.localized(arg.replace('$$', '$'), rendering, home) for arg in container['args'][2:])
        return subprocess.run(['bash', '-c', 'getent() { :; }; nc() { false; }\n' + script, *args], capture_output=True, text=True, check=False,
                              env=self.variables(container, rendering, self.brokers[0], home) | {'NEEDS': ''})
