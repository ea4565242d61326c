# SPDX-License-Identifier: Apache-2.0
"""Other people's compose files with only the image changed, and the Helm chart's pods as containers.

The files are in $KRAFT_SHARED/compose. Their other services are left out, since no image is pulled. The networks have no way
out and publish no ports, and health checks run every second.
"""
import json
import os
import pathlib
import re
import subprocess

import pytest
from test_docker import compose, image  # noqa: F401

import certificates
import chart
import kraft
import sasl

pytestmark = [pytest.mark.extended, pytest.mark.timeout(900)]
SAMPLES = pathlib.Path(os.environ.get('KRAFT_SHARED', '/nonexistent'), 'compose')
APACHE = 'apache/docker/examples'
KAFKA_IMAGES = re.compile(r'(cp-kafka|cp-server|(apache|bitnami\w*|strimzi)/kafka)(:|$)')


def write(project, tmp_path, services, volumes=()):
    project.file = tmp_path / 'compose.json'
    project.file.write_text(json.dumps({'services': services, 'volumes': dict.fromkeys(volumes), 'networks': {'default': {'internal': True}}}))


@pytest.fixture
def sample(compose, tmp_path):  # noqa: F811
    def load(path, **variables):
        if not (SAMPLES / path).exists():
            write(compose, tmp_path, {'none': {'image': 'kraft'}})
            pytest.skip('needs the compose files of KRAFT_SHARED')
        compose.file = SAMPLES / path
        model = json.loads(compose('config', '--format', 'json', env=os.environ | {'IMAGE': 'apache/kafka'}))
        services = {name: one for name, one in model['services'].items() if KAFKA_IMAGES.search(one.get('image', '')) or name == 'kafka'}
        for service in services.values():
            for key in 'build', 'ports', 'networks', 'links', 'container_name':
                service.pop(key, None)
            service.update(image='kraft', pull_policy='never', environment=service.get('environment', {}) | variables,
                           depends_on={name: how for name, how in service.get('depends_on', {}).items() if name in services},
                           volumes=[volume for volume in service.get('volumes', []) if 'docker.sock' not in volume['target']])
            if 'healthcheck' in service:
                service['healthcheck']['interval'] = '1s'
        write(compose, tmp_path, services, model.get('volumes', {}))
        return compose
    return load


def finished(project, service):
    """The exit statuses of the service's containers, once they have ended."""
    return subprocess.check_output(['docker', 'wait', *project('ps', '-aq', service).split()], text=True, timeout=120).split()


def round_trip(project, service, address, *options, topic='trial'):
    common = ['--bootstrap-server', address, '--topic', topic, *options]
    project('exec', '-T', service, 'kafka-console-producer.sh', *common, input='hello\n')
    assert project('exec', '-T', service, 'kafka-console-consumer', *common, '--from-beginning', '--max-messages', '1') == 'hello\n'


def test_confluent_with_zookeeper_a_health_check_and_an_init_container(sample):
    project = sample('etf1/docker-compose.local.yml')
    project('up', '-d')
    assert finished(project, 'init-kafka') == ['0']
    assert project('logs', '--no-log-prefix', 'init-kafka').split()[-2:] == ['history', 'schedules']
    round_trip(project, 'kafka', 'kafka:29092', topic='history')


@pytest.mark.parametrize('file,service,topic', [('kafbat-ui.yaml', 'kafka1', 'second.users'), ('kafka-zookeeper.yaml', 'kafka', 'users')])
def test_confluent_with_cub_and_the_console_producer(sample, file, service, topic):
    project = sample(f'kafbat/documentation/compose/{file}')
    project('up', '-d')
    assert finished(project, 'kafka-init-topics') == ['0']
    assert project.admin(service, 'consume', '--topic', topic, '--from-beginning', '--exit-eof') == '{}\n'


def test_a_zookeeper_file_with_three_brokers_is_refused_until_it_names_voters(sample):
    project = sample('conduktor/zk-single-kafka-multiple.yml')
    project('up', '-d')
    kraft.wait_for('two refusals', lambda: project('logs').count('is not alone') >= 2, 60, 0.5)
    project('down', '-v', '-t', '0')
    project = sample('conduktor/zk-single-kafka-multiple.yml', KAFKA_CONTROLLER_QUORUM_VOTERS='1@kafka1:19099,2@kafka2:19099,3@kafka3:19099',
                     KAFKA_CONTROLLER_PASSWORD='secret')  # the file has an authorizer
    project.up()
    project('exec', '-T', 'kafka1', 'cub', 'kafka-ready', '-b', 'kafka2:19093', '3', '30')
    round_trip(project, 'kafka3', 'kafka1:19092')


@pytest.mark.parametrize('file,service,address', [
    ('conduktor/zk-single-kafka-single.yml', 'kafka1', 'kafka1:19092'),
    ('bitnami/docker-compose-cluster.yml', 'kafka-0', 'kafka-1:9092'),
    ('akvorado/docker/docker-compose.yml', 'kafka', 'kafka:9092'),
    (f'{APACHE}/docker-compose-files/cluster/isolated/plaintext/docker-compose.yml', 'kafka-1', 'kafka-2:19092'),
    ('quarkus/kafka-quickstart/docker-compose.yaml', 'kafka', 'kafka:9092'),
])
def test_a_record_passes(sample, file, service, address):
    project = sample(file)
    project.up()
    round_trip(project, service, address)


def test_apache_with_tls(sample):
    project = sample(f'{APACHE}/docker-compose-files/single-node/ssl/docker-compose.yml')
    project.up()
    round_trip(project, 'broker', 'broker:19093', '--command-config', '/dev/shm/kraft-server.properties.client')


def test_bitnami_with_zookeeper_sasl_and_its_own_entry_point(sample):
    project = sample('kafka-go/docker-compose.yml')
    project.up()
    for mechanism, user, password in ('PLAIN', 'adminplain', 'admin-secret'), ('SCRAM-SHA-512', 'adminscram', 'admin-secret-512'):
        login = ['security.protocol=SASL_PLAINTEXT', f'sasl.mechanism={mechanism}', f'sasl.jaas.config={sasl.login_entry(mechanism, user, password)}']
        round_trip(project, 'kafka', 'localhost:9093', *(f'--command-property={line}' for line in login))


def test_wurstmeister_creates_its_topic_and_cannot_be_scaled(sample):
    project = sample('wurstmeister/docker-compose-single-broker.yml', KAFKA_ADVERTISED_HOST_NAME='kafka')  # its README asks for this edit
    project.up()
    listing = ('run', '--rm', '-T', '--no-deps', 'kafka', 'kafka-topics.sh', '--zookeeper', 'zookeeper:2181', '--list')
    kraft.wait_for('the topic', lambda: project(*listing) == 'test\n', 60)
    round_trip(project, 'kafka', 'kafka:9092', topic='test')
    project('up', '-d', '--scale', 'kafka=2')
    kraft.wait_for('the refusal', lambda: 'is not alone' in project('logs'), 60, 0.5)


def containers_of(stateful_set, mounts, values):
    """What a kubelet would start, under the names that cluster DNS would give."""
    name, pod = stateful_set['metadata']['name'], stateful_set['spec']['template']['spec']['containers'][0]
    for host in (f'{name}-{n}' for n in range(stateful_set['spec']['replicas'])):
        env = {}
        for entry in pod['env']:
            source = next(iter(entry.get('valueFrom', {'': {}}).values()))
            env[entry['name']] = re.sub(r'\$\((\w+)\)', lambda m, env=env: env[m[1]], entry.get('value') or values[source.get('key') or source['fieldPath']])
        yield host, {'image': 'kraft', 'pull_policy': 'never', 'hostname': host, 'environment': env, 'read_only': True, 'cap_drop': ['ALL'],
                     'command': pod.get('args'), 'networks': {'default': {'aliases': [f'{host}.{name}', f'{host}.{name}.shop.svc']}},
                     'volumes': [f'{mounts[m["name"]]}:{m["mountPath"]}:ro' for m in pod['volumeMounts'] if m['name'] in mounts],
                     'healthcheck': {'start_period': '5m',
                                     'test': ['CMD', 'wget', '-qO-', f'http://127.0.0.1:9404{pod["readinessProbe"]["httpGet"]["path"]}']}}


def test_the_pods_of_the_secured_chart_form_a_cluster(compose, tmp_path):  # noqa: F811
    write(compose, tmp_path, {'none': {'image': 'kraft'}})
    objects, authority = chart.objects(chart.template(chart.SECURED)), certificates.Authority(tmp_path)
    identity = authority.issue('kraft', 'DNS:*.kraft-controller,DNS:*.kraft-controller.shop.svc,DNS:*.kraft-broker.shop.svc')
    files = {'config': {'server.properties': objects['ConfigMap', 'kraft']['data']['server.properties']},
             'lifecycle': next(one['data'] for (_, name), one in objects.items() if name.startswith('kraft-lifecycle')),
             'tls': {'tls.key': certificates.text(identity.key), 'tls.crt': certificates.text(identity.cert), 'ca.crt': certificates.text(authority.cert)}}
    for volume, contents in files.items():  # links into a hidden directory, as a kubelet makes them
        (tmp_path / volume / '..data').mkdir(parents=True)
        for name, text in contents.items():
            (tmp_path / volume / '..data' / name).write_text(text)
            (tmp_path / volume / name).symlink_to(f'..data/{name}')
    values = {'metadata.namespace': 'shop', 'status.hostIP': '127.0.0.1', 'node-password': 'a "node" secret', 'token': 'sixteen-characters'}
    write(compose, tmp_path, {host: service for role in ('controller', 'broker')
                              for host, service in containers_of(objects['StatefulSet', f'kraft-{role}'], {name: tmp_path / name for name in files}, values)})
    compose.up()
    compose.admin('kraft-broker-0', 'topics', 'create', '--topic', 'orders')
    compose.admin('kraft-broker-0', 'users', 'set', '--user', 'alice', input='alice-secret\n')
    alice = [f'--command-property={line}' for line in ('sasl.mechanism=SCRAM-SHA-512', f'sasl.jaas.config={sasl.login_entry("SCRAM-SHA-512", "alice")}')]
    outside = ('exec', '-T', 'kraft-broker-1', 'kafka-broker-api-versions', '--bootstrap-server', 'localhost:9094', *alice)
    assert re.findall(r'^127.0.0.1:(\d+)', compose(*outside), re.M) == ['31090', '31091', '31092']
    assert compose('exec', '-T', 'kraft-broker-1', 'kafka-topics', '--list', *alice) == ''
    compose.admin('kraft-broker-0', 'acls', 'add', '--principal', 'User:alice', '--operation', 'all', '--topic', 'orders')
    round_trip(compose, 'kraft-broker-2', 'kraft-broker-0.kraft-broker.shop.svc:9092', *alice, topic='orders')
    (container,) = objects['StatefulSet', 'kraft-broker']['spec']['template']['spec']['containers']
    compose('exec', '-T', 'kraft-broker-0', *container['lifecycle']['preStop']['exec']['command'])
