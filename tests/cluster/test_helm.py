# SPDX-License-Identifier: Apache-2.0
"""The Helm chart: its defaults equal the plain manifests, and a Kubernetes API server accepts both."""
import json
import re
import subprocess

import pytest

import certificates
import chart
import kraft

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]
PLAIN = f'{kraft.TOP}/deploy/kubernetes'
VARIANTS = {
    'default': {},
    'secured': chart.SECURED,
    'small': {'controllers': {'replicas': 1}, 'brokers': {'replicas': 1, 'storage': {'className': 'fast', 'size': '1Ti'}}, 'fsGroup': None},
    'outside': {'tls': {'secretName': 'tls', 'combinedPem': 'both.pem', 'clientAuth': 'required'}, 'image': {'pullSecrets': ['registry']},
                'external': {'type': 'LoadBalancer', 'host': 'k{ordinal}.example.com', 'annotations': {'dns': 'k{ordinal}'}, 'sourceRanges': ['192.0.2.0/24']},
                'brokers': {'onePerHost': True, 'nodeSelector': {'disk': 'ssd'}, 'tolerations': [{'operator': 'Exists'}], 'podAnnotations': {'a': 'b'},
                            'env': [{'name': 'KAFKA_BROKER_RACK', 'value': 'one'}]}},
}


def essence(manifests):
    """Without what Helm and Kustomize each add to track a release and a changed ConfigMap."""
    found = chart.objects(manifests)
    for one in found.values():
        one['metadata'] = one['metadata']['name']
        if one['kind'] == 'ConfigMap':
            one['data'] = [line for line in one['data']['server.properties'].splitlines() if not line.startswith('#')]
        if one['kind'] == 'StatefulSet':
            one['spec']['template']['metadata'].pop('annotations', None)
    return found


def test_the_plain_manifests_equal_the_charts_defaults():
    plain = chart.run('kubectl', 'kustomize', PLAIN)
    hashed = re.search(r'kind: ConfigMap\nmetadata:\n  name: (\S+)', plain)[1]
    assert essence(plain.replace(hashed, 'kraft')) == essence(chart.template({}))


def test_the_chart_has_the_version_of_the_release():
    version = subprocess.check_output([kraft.tool('kraft-server'), '--version'], text=True).split()[-1]
    assert f'appVersion: {version}\n' in chart.run('helm', 'show', 'chart', chart.CHART)


@pytest.mark.parametrize('name', VARIANTS)
def test_lint(name, tmp_path):
    (tmp_path / 'values').write_text(json.dumps(VARIANTS[name]))
    chart.run('helm', 'lint', '--strict', chart.CHART, '--values', tmp_path / 'values')


@pytest.mark.parametrize('values,message', [
    ({'external': {'type': 'NodePort'}}, 'open the cluster to anyone'),
    ({'external': {'type': 'LoadBalancer', 'host': 'one.example.com', 'allowAnonymous': True}}, 'a name of its own'),
    ({'tls': {'clientAuth': 'required'}}, 'need tls.secretName'),
    ({'broker': {'replicas': 5}}, 'broker'),
    ({'brokers': {'replicas': 0}}, 'replicas'),
])
def test_bad_values_are_refused(values, message):
    assert message in chart.template(values, check=False)


def test_settings_keep_their_form():
    text = chart.template({**chart.SECURED, 'config': {'log.retention.bytes': 10 ** 12, 'log.cleaner.min.cleanable.ratio': 0.25, 'super.users': 'User:ops'}})
    lines = chart.objects(text)['ConfigMap', 'kraft']['data']['server.properties'].splitlines()
    assert lines[-3:] == ['super.users=User:kraft-node;User:ops', 'log.cleaner.min.cleanable.ratio=0.25', 'log.retention.bytes=1000000000000']


@pytest.fixture
def api_server(background, tmp_path):
    """The options that lead kubectl and helm to it."""
    client, peer, port = kraft.free_ports(3)
    authority = certificates.Authority(tmp_path)
    server, admin = authority.issue('server'), authority.issue('/O=system:masters/CN=admin')
    etcd, peers = f'http://{kraft.HOST}:{client}', f'http://{kraft.HOST}:{peer}'
    background(chart.program('etcd'), '--data-dir', tmp_path / 'etcd', '--unsafe-no-fsync', '--listen-client-urls', etcd, '--advertise-client-urls', etcd,
               '--listen-peer-urls', peers, '--initial-advertise-peer-urls', peers, '--initial-cluster', f'default={peers}')
    background(chart.program('kube-apiserver'), '--etcd-servers', etcd, '--bind-address', kraft.HOST, '--advertise-address', kraft.HOST, '--secure-port', port,
               '--endpoint-reconciler-type=none', '--tls-cert-file', server.cert, '--tls-private-key-file', server.key, '--client-ca-file', authority.cert,
               '--service-account-key-file', server.cert, '--service-account-signing-key-file', server.key, '--service-account-issuer', 'test',
               '--service-cluster-ip-range', '192.0.2.0/24')
    (tmp_path / 'config').write_text(json.dumps({
        'apiVersion': 'v1', 'kind': 'Config', 'current-context': 't', 'contexts': [{'name': 't', 'context': {'cluster': 't', 'user': 't'}}],
        'clusters': [{'name': 't', 'cluster': {'server': f'https://{kraft.HOST}:{port}', 'certificate-authority': authority.cert}}],
        'users': [{'name': 't', 'user': {'client-certificate': admin.cert, 'client-key': admin.key}}]}))
    options = ['--kubeconfig', tmp_path / 'config']
    ready = [chart.program('kubectl'), *options, 'get', '--raw', '/readyz']
    kraft.wait_for('the API server', lambda: subprocess.run(ready, capture_output=True).returncode == 0, 200, 1)
    return options


@pytest.mark.extended
def test_an_api_server_accepts_the_chart_and_the_manifests(api_server):
    def kubectl(*args, **options):
        return chart.run('kubectl', *api_server, '--warnings-as-errors', *args, **options)

    def helm_install(name, values, **options):
        return chart.run('helm', *api_server, 'upgrade', '--install', name, chart.CHART, '-n', name, '--values', '-', input=json.dumps(values), **options)

    for kind in 'PodMonitor', 'PrometheusRule':  # stand-ins for the definitions of the Prometheus operator
        kubectl('create', '-f', '-', input=json.dumps({
            'apiVersion': 'apiextensions.k8s.io/v1', 'kind': 'CustomResourceDefinition', 'metadata': {'name': f'{kind.lower()}s.monitoring.coreos.com'},
            'spec': {'group': 'monitoring.coreos.com', 'scope': 'Namespaced', 'names': {'kind': kind, 'plural': f'{kind.lower()}s'}, 'versions': [
                {'name': 'v1', 'served': True, 'storage': True,
                 'schema': {'openAPIV3Schema': {'type': 'object', 'x-kubernetes-preserve-unknown-fields': True}}}]}}))
    for name in 'plain', *VARIANTS:
        if name != 'default':
            kubectl('create', 'namespace', name)
        kubectl('label', 'namespace', name, 'pod-security.kubernetes.io/warn=restricted')
    kubectl('apply', '-n', 'plain', '--validate=strict', '-k', PLAIN)
    for name, values in VARIANTS.items():
        kubectl('create', '-n', name, '--dry-run=server', '--validate=strict', '-f', '-', input=chart.template(values))
        helm_install(name, values)
    helm_install('default', {'brokers': {'replicas': 5}})
    assert 'cannot change' in helm_install('default', {'controllers': {'replicas': 5}}, check=False)
