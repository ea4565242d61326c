# SPDX-License-Identifier: Apache-2.0
"""The Helm chart, rendered. helm and the Kubernetes programs come from PATH, or else from conda-forge if micromamba is there."""
import collections
import json
import os
import shutil
import subprocess
from typing import Any

import kraft
import prerequisites

CHART = os.path.join(kraft.TOP, 'deploy/helm/kraft')
PACKAGES = {'helm': 'kubernetes-helm', 'kubectl': 'kubernetes-client', 'kube-apiserver': 'kubernetes-server', 'etcd': 'etcd'}
SECURED = {'tls': {'secretName': 'tls'}, 'sasl': {'secretName': 'logins'}, 'external': {'type': 'NodePort'},
           'monitoring': {'consoleSecretName': 'console', 'podMonitor': True, 'alerts': True, 'dashboard': True, 'labels': {'release': 'prometheus'}}}


def program(name):
    prefix = os.path.join(kraft.BUILD, 'conda', name)
    path = shutil.which(name) or os.path.join(prefix, 'bin', name)
    if not os.path.exists(path) and shutil.which('micromamba'):
        subprocess.run(['timeout', '100', 'micromamba', 'create', '-qy', '-p', prefix, '-c', 'conda-forge', PACKAGES[name]], capture_output=True)
    if not os.path.exists(path):
        prerequisites.missing(name)
    return path


def run(name, *args, check=True, **options):
    done = subprocess.run([program(name), *map(str, args)], capture_output=True, text=True, **options)
    assert (done.returncode == 0) == check, done.stdout + done.stderr
    return done.stdout if check else done.stderr


def objects(manifests):
    """By kind and name. kubectl converts the YAML, without asking any server."""
    text = run('kubectl', 'patch', '--local', '--kubeconfig', os.devnull, '--type=merge', '-p', '{}', '-o', 'json', '-f', '-', input=manifests)
    found = json.loads('[' + text.replace('\n}\n{', '\n},{') + ']')
    return {(one['kind'], one['metadata']['name']): one for one in found}


def template(values, **options):
    return run('helm', 'template', 'kraft', CHART, '--namespace', 'shop', '--values', '-', input=json.dumps(values), **options)


def definition(kind):
    """A stand-in for a definition of the Prometheus operator."""
    return {'apiVersion': 'apiextensions.k8s.io/v1', 'kind': 'CustomResourceDefinition', 'metadata': {'name': f'{kind.lower()}s.monitoring.coreos.com'},
            'spec': {'group': 'monitoring.coreos.com', 'scope': 'Namespaced', 'names': {'kind': kind, 'plural': f'{kind.lower()}s'}, 'versions': [
                {'name': 'v1', 'served': True, 'storage': True,
                 'schema': {'openAPIV3Schema': {'type': 'object', 'x-kubernetes-preserve-unknown-fields': True}}}]}}


def argo_waves(found: dict[tuple[str, str], Any]) -> list[set[tuple[str, str]]]:
    """The keys of these objects, in the steps in which Argo CD applies them. Its own annotations take the place of Helm's."""
    phases = {'PreSync': 0, 'pre-install': 0, 'pre-upgrade': 0, 'Sync': 1, 'PostSync': 2, 'post-install': 2, 'post-upgrade': 2}
    waves = collections.defaultdict(set)
    for key, one in found.items():
        notes = one['metadata'].get('annotations') or {}
        wave = int(notes.get('argocd.argoproj.io/sync-wave', notes.get('helm.sh/hook-weight', 0)))
        for hook in phases.keys() & notes.get('argocd.argoproj.io/hook', notes.get('helm.sh/hook', 'Sync')).split(','):
            waves[phases[hook], wave].add(key)
    return [waves[step] for step in sorted(waves)]
