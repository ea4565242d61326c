# SPDX-License-Identifier: Apache-2.0
"""The Helm chart under a real kubelet, while a default producer writes. The tests can run at the same time.

The image is made from the built programs. KRAFT_IMAGE_ARCHIVE names another one instead: the output of `docker save kraft:VERSION`.
"""
import contextlib
import functools
import json
import os
import re
import subprocess
import sys
import time
from pathlib import Path

import pytest

import certificates
import chart
import kraft
import kubelet
import prerequisites
from releases import LAST, release_tools

pytestmark = [pytest.mark.extended, pytest.mark.timeout(3000)]
WAIT_SECONDS_MAX = 3
PATIENCE = 600
VERSION = re.search(r'appVersion: (.*)', Path(chart.CHART, 'Chart.yaml').read_text())[1]
ZONE = 'topology.kubernetes.io/zone'
SHOP = {'topics': [{'name': 'events', 'partitions': 12}], 'users': [{'name': 'shop', 'passwordFile': 'shop'}], 'secretName': 'logins',
        'acls': [{'principal': 'User:shop', 'topic': 'events', 'group': 'check', 'operations': ['all']}]}


@pytest.fixture(scope='module')
def previous(tmp_path_factory):
    """The last release's tree."""
    kubelet.search_path()
    tree = tmp_path_factory.mktemp('previous')
    archive = subprocess.run(['git', '-C', kraft.TOP, 'archive', LAST.commit, 'deploy', 'LICENSE'], capture_output=True)
    if archive.returncode:
        prerequisites.missing(f'commit {LAST.commit} in this checkout')
    subprocess.run(['tar', '-x'], cwd=tree, input=archive.stdout, check=True)
    return tree


@pytest.fixture(scope='module')
def new_image(tmp_path_factory):
    kubelet.search_path()
    return os.environ.get('KRAFT_IMAGE_ARCHIVE') or kubelet.make_image(tmp_path_factory.mktemp('new'), f'kraft:{VERSION}', kraft.TOP, f'{kraft.BUILD}/tools')


@pytest.fixture(scope='module')
def images(previous, new_image, tmp_path_factory):
    old = kubelet.make_image(tmp_path_factory.mktemp('old'), 'kraft:previous', previous, release_tools(LAST.name))
    return [old, new_image]


def step(text):
    print(time.strftime('%T'), text, flush=True)


def annotation(one, name):
    return one['metadata'].get('annotations', {}).get(name, '')


class Release:
    def __init__(self, node):
        self.node, self.values, self.client = node, {}, {'bootstrap.servers': 'kraft:9092', 'log_level': 0}

    def helm(self, *options, source=chart.CHART, **values):
        return self.node.attempt('helm', 'upgrade', '--install', 'kraft', source, '--timeout', f'{PATIENCE}s', '--values', '-', *options,
                                 input=json.dumps(self.values | values))

    def change(self, *options, source=chart.CHART, **values):
        self.values |= values
        done = self.helm(*options, source=source)
        assert done.returncode == 0, done.stdout + done.stderr
        self.settle()

    def refusal(self, job, *options, **values):
        assert f'kraft-{job}' in self.helm(*options, **values).stderr
        return self.node.run('kubectl', 'logs', f'job/kraft-{job}')

    def apply(self, verb, objects, *options):
        if objects:
            self.node.run('kubectl', verb, *options, '-f', '-', input=json.dumps({'apiVersion': 'v1', 'kind': 'List', 'items': objects}))

    def outcome_of(self, job):
        """Why it has failed, or ''."""
        name = f'job/{job["metadata"]["name"]}'
        ended, = kraft.wait_for(name, lambda: [one for one in self.node.get(name)['status'].get('conditions', []) if one['type'] in ('Complete', 'Failed')],
                                PATIENCE, 2)
        log = self.node.attempt('kubectl', 'logs', '--pod-running-timeout=1s', name).stdout
        step(f'{name}: {ended["reason"]} {log}')
        return '' if ended['type'] == 'Complete' else f'{ended["reason"]}: {log}'

    def run_hooks(self, objects, phase):
        hooks = [one for one in objects if {f'{phase}-install', f'{phase}-upgrade'} & set(annotation(one, 'helm.sh/hook').split(','))]
        self.apply('delete', hooks, '--ignore-not-found')
        for weight in sorted({annotation(one, 'helm.sh/hook-weight') for one in hooks}, key=int):
            wave = [one for one in hooks if annotation(one, 'helm.sh/hook-weight') == weight]
            self.apply('create', wave)
            if failures := ''.join(self.outcome_of(one) for one in wave if one['kind'] == 'Job'):
                return failures
        self.apply('delete', hooks)
        return ''

    def sync(self, more=(), **values):
        """As Argo CD does: renders without the cluster, and takes the hooks of an installation and an upgrade alike. Gives what the failed ones said."""
        step(f'syncing {values}')
        rendered = self.node.run('helm', 'template', 'kraft', chart.CHART, '--values', '-', input=json.dumps(self.values | values))
        objects = list(chart.objects(rendered).values())
        if failures := self.run_hooks(objects, 'pre'):
            return failures
        self.values |= values
        self.apply('apply', [*more, *(one for one in objects if not annotation(one, 'helm.sh/hook'))])
        self.settle()
        return self.run_hooks(objects, 'post')

    def admin(self, *args, **options):
        return self.node.run('kubectl', 'exec', '-i', 'kraft-broker-0', '--', 'kraft-admin', *args, **options)

    def json(self, *args):
        return json.loads(self.admin(*args, '--output', 'json'))

    def pods(self):
        return {pod['metadata']['name']: pod['metadata'] for pod in self.node.get('pods', '-l', 'app=kraft')['items']}

    def settle(self):
        def updated(one):
            counts = {one['status'].get(key) for key in ('replicas', 'readyReplicas', 'updatedReplicas')}
            return counts == {one['spec']['replicas']} and one['status']['observedGeneration'] == one['metadata']['generation']
        kraft.wait_for('end of the update', lambda: all(map(updated, self.node.get('statefulsets')['items'])), PATIENCE, 2)
        self.admin('health', '--wait', PATIENCE)

    def is_dynamic(self):
        voters = [row for row in self.json('quorum', 'describe')['replicas'] if row['role'] != 'observer']
        assert len(voters) == 3
        return all(row['directory'] for row in voters)

    @contextlib.contextmanager
    def writing(self):
        stop = self.node.directory / f'stop-{time.monotonic_ns()}'
        writer = self.node.start(sys.executable, kubelet.FILES / 'writer.py', json.dumps(self.client), stop)
        kraft.wait_for('first acknowledgement', writer.lines, PATIENCE, 0.5)
        yield
        stop.touch()
        assert writer.wait(PATIENCE) == 0
        print(*writer.lines(), sep='\n')
        result = json.loads(writer.lines()[-1])
        assert result['acked'] == result['sent'] and result['lost'] == 0 and result['longest'] <= WAIT_SECONDS_MAX

    def roll(self):
        step('restarting the brokers')
        self.node.run('kubectl', 'rollout', 'restart', 'statefulset/kraft-broker')
        self.settle()

    def grow_and_shrink(self, shrink):
        step('adding a broker')
        before = self.pods()
        self.change(brokers={'replicas': 4})
        self.admin('rebalance', '--execute', '--wait')
        assert self.json('brokers', 'list')[3]['replicas'] > 0
        step('removing it')
        assert 'drainOnScaleDown' in self.refusal('before-upgrade', brokers={'replicas': 3})
        shrink()
        self.settle()
        assert [row['broker'] for row in self.json('brokers', 'list')] == [100, 101, 102]
        assert {name: pod['uid'] for name, pod in self.pods().items()} == {name: pod['uid'] for name, pod in before.items()}

    def racks(self):
        return [row['rack'] for row in self.json('brokers', 'list')]

    def label_host(self, zone):
        self.node.run('kubectl', 'label', '--overwrite', 'node/node', f'{ZONE}={zone}' if zone else f'{ZONE}-')

    def lose_volumes(self, *pods):
        step(f'losing the volumes of {pods}')
        self.node.run('kubectl', 'delete', 'pvc', '--wait=false', *(f'data-{pod}' for pod in pods))
        self.node.run('kubectl', 'delete', 'pod', *pods)
        self.settle()


@pytest.fixture
def start(background, tmp_path):
    nodes = []

    def start_node(images, dns_seconds):
        nodes.append(kubelet.Node(tmp_path / 'node', background, dns_seconds, images))
        step('Kubernetes is ready')
        return Release(nodes[0])
    yield start_node
    print(*(node.describe() for node in nodes))


def test_the_previous_chart_upgrades_and_changes_without_a_stall(start, images, previous):
    release = start(images, dns_seconds=30)
    release.change('--set', 'image.tag=previous', source=previous / 'deploy/helm/kraft')
    release.admin('topics', 'create', 'events', '--partitions', 12)
    with release.writing():
        step('upgrading')
        release.change('--reuse-values', '--set', 'image.tag=')
        release.roll()
        release.grow_and_shrink(lambda: release.node.run('helm', 'rollback', 'kraft', 2, '--timeout', f'{PATIENCE}s'))
        release.lose_volumes('kraft-controller-1', 'kraft-broker-1')
        assert release.is_dynamic()


def test_an_installation_upgrades_in_place_and_brokers_get_their_hosts_zone(start, images, previous):
    """The one host changes its label between the starts of pods, and so stands for three."""
    release = start(images, dns_seconds=2)
    release.change('--set', 'image.tag=previous', source=previous / 'deploy/helm/kraft', update={'dnsCacheSeconds': 4})
    release.admin('topics', 'create', 'events', '--partitions', 12)
    claims = [claim['metadata']['uid'] for claim in release.node.get('pvc')['items']]
    upgrade = '--reuse-values', '--set', 'image.tag=,zones.enabled=true,serviceAccount.create=true,networkPolicy.enabled=true'
    with release.writing():
        assert 'its host has no zone' in release.refusal('check-zones', *upgrade)

        step('upgrading one broker')
        release.label_host('a')
        done = release.helm(*upgrade, update={'strategy': 'OnDelete'})
        assert done.returncode == 0, done.stderr
        release.node.run('kubectl', 'delete', 'pod', 'kraft-broker-2')
        kraft.wait_for('one rack', lambda: release.racks() == [None, None, 'a'], PATIENCE, 2)
        release.admin('health', '--wait', PATIENCE)
        release.admin('topics', 'create', 'meanwhile', '--partitions', 3)

        step('upgrading the others')
        release.change('--reuse-values', update={'strategy': 'RollingUpdate'})
        assert release.racks() == ['a', 'a', 'a'] and LAST.name not in release.admin('brokers', 'list')

        step('starting a broker on a host without a zone')
        release.label_host(None)
        release.node.run('kubectl', 'delete', 'pod', 'kraft-broker-1')
        kraft.wait_for('the refusal', lambda: 'has no zone' in release.node.attempt('kubectl', 'logs', 'kraft-broker-1', '-c', 'zone').stdout, PATIENCE, 1)
        step('moving it to another zone')
        release.label_host('b')
        release.settle()
        assert release.racks() == ['a', 'b', 'a']
    assert [claim['metadata']['uid'] for claim in release.node.get('pvc')['items']] == claims

    step('reading in that zone')
    release.admin('topics', 'create', 'near', '--replica-assignment', '100:101:102')
    release.admin('produce', 'near', input='one\n')
    assert release.node.run(sys.executable, kubelet.FILES / 'reader.py', 'near', 'b').split() == ['101']
    print(release.admin('brokers', 'list'))


def test_bad_values_stop_no_write_and_the_manual_recovers_a_lost_quorum(start, new_image):
    release = start([new_image], dns_seconds=2)
    kubectl = functools.partial(release.node.run, 'kubectl')

    def await_log(text):
        kraft.wait_for(text, lambda: text in release.node.attempt('kubectl', 'logs', 'kraft-controller-0').stdout, PATIENCE, 2)

    assert 'log.retention.ms' in release.refusal('check-broker', config={'log.retention.ms': '7d'}) and not release.pods()
    release.change(update={'dnsCacheSeconds': 4})
    release.admin('topics', 'create', 'events', '--partitions', 12)
    with release.writing():
        before = release.pods()
        assert 'num.io.threads' in release.refusal('check-controller', controllers={'env': [{'name': 'KAFKA_NUM_IO_THREADS', 'value': 'many'}]})
        assert release.pods() == before

        step('a value that passes the check, and its correction')
        assert release.helm(brokers={'env': [{'name': 'KAFKA_LISTENERS', 'value': 'PLAINTEXT://192.0.2.1:9092'}]}).returncode == 0
        kraft.wait_for('the harm', lambda: release.json('brokers', 'list')[2]['state'] != 'running', PATIENCE, 2)
        release.change()

        step('losing all controllers')
        brokers = {name: pod['uid'] for name, pod in release.pods().items() if 'broker' in name}
        kubectl('delete', 'pvc', '--wait=false', *(f'data-kraft-controller-{n}' for n in range(3)))
        kubectl('delete', 'pod', '--now', '-l', 'role=controller')
        await_log('recover its quorum')
        steps = Path(kraft.TOP, 'docs/repair/container-repairs.md').read_text().split('## Recover a lost quorum on Kubernetes')[1].split('\n## ')[0]
        for command in re.findall(r'^ +(?:\$ )?((?:helm|kubectl) .*)', steps, re.M):
            step(command)
            release.node.run('sh', '-c', f'cd {kraft.TOP} && {command}')
            if 'delete pod' in command:
                await_log('this pod is held')
        assert release.is_dynamic() and all(release.pods()[name]['uid'] == uid for name, uid in brokers.items())


def secure(release, directory, *outside):
    """Gives the Secrets that the release needs from now on."""
    authority = certificates.Authority(directory)
    names = 'kraft', '*.kraft-controller', '*.kraft-controller.default.svc', '*.kraft-broker.default.svc'
    identity = authority.issue('kraft', names=','.join([*(f'DNS:{name}' for name in names), *outside]))
    secrets = (['tls', f'--from-file=tls.crt={identity.cert}', f'--from-file=tls.key={identity.key}', f'--from-file=ca.crt={authority.cert}'],
               ['logins', '--from-literal=node-password=of "the" $nodes', '--from-literal=shop=of the shop', '--from-literal=token=sixteen-characters'])
    release.values = {'tls': {'secretName': 'tls'}, 'sasl': {'secretName': 'logins'}, 'monitoring': {'consoleSecretName': 'logins'}}
    release.client |= {'security.protocol': 'SASL_SSL', 'ssl.ca.location': authority.cert, 'sasl.mechanism': 'SCRAM-SHA-512',
                       'sasl.username': 'shop', 'sasl.password': 'of the shop'}
    return [json.loads(release.node.run('kubectl', 'create', 'secret', 'generic', *secret, '--dry-run=client', '-o', 'json')) for secret in secrets]


def test_with_tls_and_logins(start, images, previous, tmp_path):
    release = start(images, dns_seconds=5)
    release.apply('create', secure(release, tmp_path))
    release.change('--set', 'image.tag=previous', source=previous / 'deploy/helm/kraft')
    release.admin('topics', 'create', 'events', '--partitions', 12)
    release.admin('users', 'set', '--user', 'shop', input='of the shop')
    release.admin('acls', 'add', '--principal', 'User:shop', '--operation', 'all', '--topic', 'events', '--group', 'check')
    with release.writing():
        step('upgrading')
        release.change(update={'dnsCacheSeconds': 10}, config={'kraft.http.tls': True, 'kraft.http.metrics': 'token'}, serviceAccount={'create': True})

    step('installing anew')
    release.node.run('helm', 'uninstall', 'kraft')
    kraft.wait_for('end of the pods', lambda: not release.pods(), PATIENCE, 2)
    release.node.run('kubectl', 'delete', 'pvc', '--all')
    release.change(apply=SHOP)
    assert release.is_dynamic()
    with release.writing():
        release.grow_and_shrink(lambda: release.change(brokers={'replicas': 3, 'drainOnScaleDown': True}))
        release.lose_volumes('kraft-controller-0', 'kraft-broker-1')
        assert release.is_dynamic()

        step('keeping a broker away')
        release.node.run('kubectl', 'cordon', 'node')
        release.node.run('kubectl', 'delete', 'pod', 'kraft-broker-1')
        release.node.run('kubectl', 'rollout', 'restart', 'statefulset/kraft-broker')
        kraft.wait_for('hold of the update', lambda: 'waiting to stop' in release.node.run('kubectl', 'logs', 'kraft-broker-2'), PATIENCE, 2)
        tolerant = {'replicas': 3, 'tolerations': [{'operator': 'Exists'}]}  # for the hooks' pods
        assert release.helm(brokers=tolerant, controllers={'tolerations': tolerant['tolerations']}).returncode != 0
        assert 'not healthy' in release.node.run('kubectl', 'logs', 'job/kraft-before-upgrade')
        assert [row['state'] for row in release.json('brokers', 'list')] == ['running', 'fenced', 'running']
        step('letting it back')
        release.node.run('kubectl', 'uncordon', 'node')
        release.settle()


def test_nodes_without_tls_move_to_scram_and_prometheus_gets_a_token(start, images, previous, tmp_path):
    def mechanisms():
        return {release.node.run('kubectl', 'exec', pod, '--', 'sed', '-n', 's/^sasl.mechanism.controller.protocol=//p',
                                 '/dev/shm/kraft-server.properties').split()[-1] for pod in release.pods()}

    def scrape(*options):
        return release.node.run('kubectl', 'exec', 'kraft-broker-0', '--', 'wget', '-qO-', *options, 'http://127.0.0.1:9404/metrics')

    release = start(images, dns_seconds=5)
    release.apply('create', secure(release, tmp_path))
    release.apply('create', [chart.definition('PodMonitor')])
    release.values = {'sasl': {'secretName': 'logins'}, 'update': {'dnsCacheSeconds': 10}, 'apply': SHOP}
    release.client['security.protocol'] = 'SASL_PLAINTEXT'
    release.change('--set', 'image.tag=previous', source=previous / 'deploy/helm/kraft')
    with release.writing():
        step('upgrading')
        release.change('--reuse-values', '--set', 'image.tag=', monitoring={'podMonitor': True})
        assert mechanisms() == {'PLAIN'} and release.node.get('networkpolicy/kraft-controller-port')
        kraft.wait_for('the advice to restart', lambda: all('Restart this pod' in release.node.run('kubectl', 'logs', pod) for pod in release.pods()),
                       PATIENCE, 2)
        step('restarting all pods')
        release.node.run('kubectl', 'rollout', 'restart', 'statefulset/kraft-controller', 'statefulset/kraft-broker')
        release.settle()
        assert mechanisms() == {'SCRAM-SHA-512'}
    token = release.node.run('kubectl', 'get', 'secret/kraft-metrics', '-o', 'go-template={{.data.token | base64decode}}')
    assert ['topic="events"' in text for text in (scrape(), scrape('--header', f'Authorization: Bearer {token}'))] == [False, True]


def test_the_rendered_chart_syncs_in_the_order_of_argo_cd_and_keeps_its_guards(start, new_image, tmp_path):
    release = start([new_image], dns_seconds=30)
    release.label_host('a')
    assert release.sync(secure(release, tmp_path), apply=SHOP, zones={'enabled': True}, serviceAccount={'create': True}) == ''
    with release.writing():
        first = release.pods()
        assert release.sync(config={'num.partitions': 2}) == ''
        before = release.pods()
        assert all(pod['uid'] != first[name]['uid'] for name, pod in before.items())
        assert 'DeadlineExceeded' in release.sync(image={'repository': 'localhost/kraft', 'tag': 'mistyped'}, update={'checkSeconds': 30})
        assert 'has 3 controllers, not 1' in release.sync(controllers={'replicas': 1})
        assert 'clusterId cannot change' in release.sync(clusterId='other')
        assert 'drainOnScaleDown' in release.sync(brokers={'replicas': 2})
        assert 'could not log in' in release.sync(sasl={'secretName': ''})
        refused = release.sync(tls={'secretName': 'none'}, sasl={'secretName': 'tls'}, zones={'enabled': True, 'label': 'example.com/room'})
        assert all(text in refused for text in ('the Secret none', 'the key node-password of the Secret tls', 'its host has no zone'))
        assert 'would leave one pending' in release.sync(zones={'enabled': True, 'label': 'kubernetes.io/os', 'spread': 'required'})
        assert release.pods() == before


def test_a_client_outside_writes_and_its_topic_gains_replicas_with_the_brokers(start, new_image, tmp_path):
    release = start([new_image], dns_seconds=2)
    host = release.node.get('nodes')['items'][0]['status']['addresses'][0]['address']
    assert release.sync(secure(release, tmp_path, f'IP:{host}'), apply=SHOP, external={'type': 'NodePort'}, controllers={'replicas': 1},
                        brokers={'replicas': 1}, update={'dnsCacheSeconds': 4}) == ''
    release.client['bootstrap.servers'] = f'{host}:31090'
    with release.writing():
        assert release.sync(brokers={'replicas': 3}) == ''
        kraft.wait_for('three replicas', lambda: {len(one['isr']) for one in release.json('topics', 'describe', 'events')[0]['partitions']} == {3}, PATIENCE, 2)
