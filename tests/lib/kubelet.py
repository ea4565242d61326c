# SPDX-License-Identifier: Apache-2.0
"""A Kubernetes node with a real kubelet in namespaces of its own, and images for it that need neither Docker nor a compiler."""
import hashlib
import json
import os
import platform
import re
import shutil
import subprocess
from pathlib import Path

import kraft
import prerequisites

FILES = Path(kraft.TOP, 'tests/cluster/deploy/kubelet')
# Later releases need a newer containerd than Debian 12 has.
PACKAGES = ['kubernetes-server=1.34', 'kubernetes-node=1.34', 'kubernetes-client=1.34', 'kubernetes-helm', 'etcd', 'coredns']


def search_path():
    """A PATH with Kubernetes: from $KRAFT_KUBERNETES/bin, or else from conda-forge."""
    if os.geteuid() or not all(map(shutil.which, ['containerd', 'iptables', 'busybox', 'jq', '/bin/nc', '/usr/lib/cni/bridge'])):
        prerequisites.missing('root, and containerd, containernetworking-plugins, iptables, busybox, jq and netcat-openbsd')
    prefix = Path(os.environ.get('KRAFT_KUBERNETES') or Path(kraft.BUILD, 'conda/kubelet'))
    if not (prefix / 'bin/kubelet').exists():
        if not shutil.which('micromamba'):
            prerequisites.missing(f'micromamba, or KRAFT_KUBERNETES with {", ".join(PACKAGES)}')
        subprocess.run(['micromamba', 'create', '-qy', '-p', prefix, '-c', 'conda-forge', *PACKAGES], check=True)
    return f'{prefix}/bin:/usr/sbin:/usr/bin:/sbin:/bin'


def make_image(directory, tag, tree, tools):
    """The last stage of the tree's Dockerfile around the programs in `tools`, with this machine's libraries. It includes the pods' sandbox."""
    root = directory / 'root'
    (root / 'usr/bin').mkdir(parents=True)
    for name in 'kraft-server', 'kraft-format', 'kraft-admin', 'kraft-peers':
        program = Path(tools, name) if Path(tools, name).exists() else kraft.tool(name)
        subprocess.run(['install', '-s', program, root / 'usr/bin'], check=True)
    subprocess.run(['deploy/image/assemble.sh', root], cwd=tree, check=True)
    subprocess.run(['tar', '-C', root, '-cf', directory / 'layer.tar', '.'], check=True)
    layer = hashlib.sha256((directory / 'layer.tar').read_bytes()).hexdigest()
    stage = Path(tree, 'deploy/Dockerfile').read_text().split('FROM scratch')[1].replace('\\\n', ' ')
    user, env, command = (re.search(f'^{word} (.*)', stage, re.M)[1] for word in ('USER', 'ENV', 'CMD'))
    manifest = []
    for number, (name, words) in enumerate({tag: json.loads(command), 'localhost/sandbox:1': ['sleep', '86400']}.items()):
        (directory / f'{number}.json').write_text(json.dumps({
            'os': 'linux', 'architecture': {'x86_64': 'amd64', 'aarch64': 'arm64'}[platform.machine()],
            'config': {'User': user, 'Env': env.split(), 'Cmd': words}, 'rootfs': {'type': 'layers', 'diff_ids': [f'sha256:{layer}']}}))
        manifest.append({'Config': f'{number}.json', 'RepoTags': [name], 'Layers': ['layer.tar']})
    (directory / 'manifest.json').write_text(json.dumps(manifest))
    subprocess.run(['tar', '-cf', 'image.tar', 'manifest.json', '0.json', '1.json', 'layer.tar'], cwd=directory, check=True)
    return directory / 'image.tar'


class Node:
    def __init__(self, directory, background, dns_seconds, images):
        directory.mkdir()
        self.directory, self.background = directory, background
        self.env = {'PATH': search_path(), 'HOME': str(directory), 'KUBECONFIG': str(directory / 'kubeconfig')}
        self.process = background('unshare', '--net', '--mount', '--pid', '--uts', '--fork', '--kill-child', '--mount-proc',
                                  FILES / 'node.sh', dns_seconds, *images, cwd=directory, env=self.env)
        kraft.wait_for('Kubernetes', lambda: (directory / 'ready').exists() or self.process.poll() is not None, 600, 1)
        assert self.process.poll() is None
        first = Path(f'/proc/{self.process.pid}/task/{self.process.pid}/children').read_text().strip()
        self.enter = ['nsenter', '--target', first, '--net', '--mount', '--pid', '--uts']

    def start(self, *command):
        return self.background(*self.enter, *command, env=self.env)

    def attempt(self, *command, **options):
        return subprocess.run([*self.enter, *map(str, command)], env=self.env, capture_output=True, text=True, timeout=900, **{'input': '', **options})

    def run(self, *command, **options):
        done = self.attempt(*command, **options)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def get(self, *what):
        return json.loads(self.run('kubectl', 'get', *what, '-o', 'json'))

    def describe(self):
        """For a failed test. The logs of pods that still exist are under log/pods."""
        return self.attempt('kubectl', 'get', 'pods,statefulsets,jobs', '-o', 'wide').stdout + self.attempt(
            'kubectl', 'logs', '--selector', 'app', '--prefix', '--tail', '8', '--ignore-errors').stdout
