# SPDX-License-Identifier: Apache-2.0
"""The image and the compose files on a real Docker engine. They use ports 9092 to 9095 and 9404 to 9416 of this machine."""
import collections
import json
import os
import shutil
import subprocess

import confluent_kafka
import pytest

import kraft
import monitoring
import prerequisites
from image import build_with_docker

pytestmark = [pytest.mark.extended, pytest.mark.timeout(900)]
DEPLOY = os.path.join(kraft.TOP, 'deploy')
BOOTSTRAP = {'bootstrap.servers': 'localhost:9092,localhost:9093', 'log_level': 0}


class Compose:
    def __init__(self):
        self.file = os.path.join(DEPLOY, 'compose.yaml')
        self.overrides = []  # further -f options

    def __call__(self, *args, **options):
        command = ['docker', 'compose', '-p', f'kraft-test-{os.getpid()}', '-f', self.file, *self.overrides, *args]
        done = subprocess.run(command, capture_output=True, text=True, **options)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def up(self, *services):
        self('up', '-d', '--wait', *services)

    def admin(self, service, *args, **options):
        return self('exec', '-T', service, 'kraft-admin', *args, **options)


@pytest.fixture(scope='module')
def image():
    if not shutil.which('docker') or subprocess.run(['docker', 'compose', 'ls'], capture_output=True).returncode != 0:
        prerequisites.missing('a running Docker engine and docker compose')
    build_with_docker()


@pytest.fixture
def compose(image):
    project = Compose()
    yield project
    print(project('logs', '--tail', '20'))
    project('--profile', 'spare', 'down', '-v', '-t', '0')


def produce(values, halfway=lambda: None):
    errors = []
    producer = confluent_kafka.Producer({**BOOTSTRAP, 'enable.idempotence': True})
    for i, value in enumerate(values):
        producer.produce('orders', value, key=value, on_delivery=lambda error, _: errors.append(error))
        if i % 100 == 0:
            producer.flush(30)
        if i == len(values) // 2 + 50:
            halfway()
    producer.flush(30)
    assert errors == [None] * len(values)


def consume(group, count):
    consumer = confluent_kafka.Consumer({**BOOTSTRAP, 'group.id': group, 'auto.offset.reset': 'earliest'})
    consumer.subscribe(['orders'])
    values = sorted(message.value() for message in consumer.consume(count, 60))
    consumer.close()
    return values


def replicas():
    topic = confluent_kafka.Producer(BOOTSTRAP).list_topics('orders', timeout=30).topics['orders']
    return [broker for partition in topic.partitions.values() for broker in partition.replicas]


def test_brokers_and_controllers_serve_the_console(compose):
    compose.up()
    for port in (9404, 9414):
        monitoring.until('the disks of all brokers', lambda: '"total":3' in monitoring.request(port, '/api/v1/disks').text)
        assert [monitoring.status(port, path) for path in ('/', '/metrics', '/readyz')] == [200] * 3
    assert compose('port', 'kafka-1', '9404') == '127.0.0.1:9404\n'


def test_the_cluster_survives_a_killed_broker_scales_and_keeps_its_data(compose):
    values = [b'%05d' % i for i in range(20000)]
    compose.up()
    compose.admin('kafka-1', 'topics', 'create', '--topic', 'orders', '--partitions', '12')
    produce(values, halfway=lambda: compose('kill', 'kafka-2'))
    assert len(replicas()) == 36
    assert consume('after-kill', len(values)) == values

    compose.up('kafka-2')  # first, or broker 4 could get the third replicas of __consumer_offsets and need no others
    compose.up('kafka-4')
    compose.admin('kafka-1', 'rebalance', '--execute', '--wait')
    assert 4 in replicas()
    compose.admin('kafka-1', 'brokers', 'drain', '--broker', '4', '--wait')
    compose('rm', '-sf', 'kafka-4')
    compose.admin('kafka-1', 'brokers', 'unregister', '--broker', '4')
    assert sorted(replicas()) == [1] * 12 + [2] * 12 + [3] * 12

    compose('down')
    compose.up()
    assert consume('after-restart', len(values)) == values


def test_the_commands_of_the_autopilot_page_fill_a_new_broker_and_replace_a_killed_one(compose):
    with open(os.path.join(kraft.TOP, 'docs/scale/autopilot.md')) as page:
        (function, *adding), killing = (block.split('```')[0].splitlines() for block in page.read().split('```sh\n')[1:3])

    def follow(lines):
        return subprocess.check_output(['sh', '-ec', '\n'.join([function, *lines])], cwd=DEPLOY, stdin=subprocess.DEVNULL, text=True,
                                       env=os.environ | {'COMPOSE_PROJECT_NAME': f'kraft-test-{os.getpid()}'}, timeout=120)

    def wait_for_replicas(counts):
        kraft.wait_for(f'replicas {counts}', lambda: collections.Counter(replicas()) == counts, 120, 1)
    lines = [f'{i}\n' for i in range(1000)]
    compose.up()
    compose.admin('kafka-1', 'topics', 'create', 'orders', '-p', '12')
    compose.admin('kafka-1', 'produce', 'orders', '--batch-bytes', '1024', input=''.join(lines))
    print(follow(adding))
    wait_for_replicas({1: 9, 2: 9, 3: 9, 4: 9})
    print(follow(killing))
    wait_for_replicas({1: 12, 3: 12, 4: 12})
    history = ' '.join(event['message'] for event in json.loads(monitoring.request(9404, '/api/v1/autopilot').text)['history'])
    assert 'fill brokers' in history and 'replace lost replicas' in history
    compose.up('kafka-2')
    kraft.wait_for('deletion of the old copies', lambda: '-stray' not in compose('exec', '-T', 'kafka-2', 'ls', '-R', '/var/lib/kafka/data'), 60, 1)
    assert 'deleted the old copy' in compose('logs', 'kafka-2')
    assert sorted(compose.admin('kafka-1', 'consume', 'orders', '--from-beginning', '-e').splitlines(True)) == sorted(lines)


def test_two_of_three_killed_brokers_serve_again(compose):
    compose.up()
    compose.admin('kafka-1', 'topics', 'create', '--topic', 'orders', '--partitions', '12')
    produce([b'%d' % i for i in range(200)])
    compose('kill', 'kafka-1', 'kafka-2', 'kafka-3')
    compose('start', 'kafka-1', 'kafka-2')
    produce([b'%d' % i for i in range(200, 400)])
    assert len(set(consume('after-crash', 400))) == 400


def test_the_tiered_cluster_serves_records_from_its_s3_server(compose):
    compose.overrides = ['-f', os.path.join(DEPLOY, 'compose.tiered.yaml')]
    server = json.loads(compose('config', '--format', 'json'))['services']['s3']['image']
    if subprocess.run(['docker', 'image', 'inspect', server], capture_output=True).returncode != 0:
        prerequisites.missing(f'docker pull {server}')
    compose.up()
    compose.admin('kafka-1', 'topics', 'create', 'history', '-p', '1', '-c', 'remote.storage.enable=true', '-c', 'segment.bytes=1048576',
                  '-c', 'local.retention.bytes=1048576', '-c', 'file.delete.delay.ms=0')
    lines = ''.join(f'{i}\n' for i in range(500000))
    compose.admin('kafka-1', 'produce', 'history', input=lines)

    def mostly_remote():
        topic, = json.loads(compose.admin('kafka-1', 'tier', 'status', '--output', 'json'))['topics']
        return topic['remote_bytes'] > 2 * topic['local_bytes']
    kraft.wait_for('removal of local segments', mostly_remote, 120, 2)
    assert compose.admin('kafka-1', 'consume', 'history', '--from-beginning', '-e') == lines


def test_two_sites_fail_over_and_back(compose, tmp_path):
    compose.file = os.path.join(DEPLOY, 'compose.sites.yaml')
    (tmp_path / 'no-ports.yaml').write_text('services: {east: {ports: !reset []}, west: {ports: !reset []}}')
    compose.overrides = ['-f', tmp_path / 'no-ports.yaml']

    def read(site):
        return compose.admin(site, 'consume', 'orders', '--from-beginning', '-e').split()
    compose.up()
    compose.admin('east', 'topics', 'create', 'orders', '-p', '1')
    compose.admin('east', 'produce', 'orders', input='first\n')
    compose.admin('west', 'mirror', 'create', 'dr', '--source', 'east:19092', '--topics', 'orders')
    monitoring.until('the copy', lambda: read('west') == ['first'])
    compose('kill', 'east')
    compose.admin('west', 'mirror', 'promote', 'dr', '--force')
    compose.admin('west', 'produce', 'orders', input='second\n')
    compose.up()
    compose.admin('west', 'mirror', 'reverse', 'dr')
    compose.admin('east', 'mirror', 'reverse', 'dr')
    compose.admin('east', 'produce', 'orders', input='third\n')
    monitoring.until('the copy', lambda: read('west') == ['first', 'second', 'third'])


def foreign(prefix, **more):
    return {prefix + name: value for name, value in {
        'NODE_ID': '0', 'PROCESS_ROLES': 'controller,broker', 'LISTENERS': 'PLAINTEXT://:9092,CONTROLLER://:9093',
        'ADVERTISED_LISTENERS': 'PLAINTEXT://localhost:9092', 'CONTROLLER_LISTENER_NAMES': 'CONTROLLER',
        'CONTROLLER_QUORUM_VOTERS': '0@kafka:9093'}.items()} | more


SERVICES = {
    'ours': None,
    'one setting, any user': {'user': '10001:10001', 'read_only': True, 'environment': {'KAFKA_NUM_PARTITIONS': '2'},
                              'volumes': ['data:/var/lib/kafka/data']},
    'apache': {'environment': foreign('KAFKA_', CLUSTER_ID='MkU3OEVBNTcwNTJENDM2Qk', KAFKA_LOG_DIRS='/tmp/kraft-combined-logs'),
               'volumes': ['data:/tmp/kraft-combined-logs'],
               'healthcheck': {'test': 'nc -z localhost 9092 && /opt/kafka/bin/kafka-broker-api-versions.sh --bootstrap-server localhost:9092'}},
    'apache, parent mounted': {'environment': foreign('KAFKA_'), 'volumes': ['data:/var/lib/kafka']},
    'bitnami': {'environment': foreign('KAFKA_CFG_', ALLOW_PLAINTEXT_LISTENER='yes'), 'volumes': ['data:/bitnami/kafka'],
                'healthcheck': {'test': 'kafka-topics.sh --list --bootstrap-server localhost:9092'}},
    'bitnami, parent mounted': {'environment': foreign('KAFKA_CFG_'), 'volumes': ['data:/bitnami']},
}


@pytest.mark.parametrize('name', SERVICES)
def test_one_node_keeps_its_data_over_down_and_up(compose, tmp_path, name):
    compose.file = os.path.join(DEPLOY, 'compose.single.yaml')
    if SERVICES[name]:
        compose.file = tmp_path / 'compose.yaml'
        service = {'image': 'kraft', 'pull_policy': 'never', 'ports': ['127.0.0.1:9092:9092'], **SERVICES[name]}
        compose.file.write_text(json.dumps({'services': {'kafka': service}, 'volumes': {'data': None}}))
    compose.up()
    produce([b'kept'])
    assert ('advertises only localhost' in compose('logs')) == (name != 'ours')
    compose('down')
    compose.up()
    assert compose.admin('kafka', 'consume', '--topic', 'orders', '--from-beginning', '--exit-eof') == 'kept\n'


def test_the_commands_of_the_security_page_lock_a_cluster(compose, tmp_path):
    shutil.copytree(DEPLOY, tmp_path / 'deploy', ignore=shutil.ignore_patterns('secrets'))
    compose.file = tmp_path / 'deploy/compose.secure.yaml'
    with open(os.path.join(kraft.TOP, 'docs/secure/security.md')) as page:
        script = ''.join(block.split('```')[0] for block in page.read().split('```sh')[1:])
    done = subprocess.run(['sh', '-c', script], cwd=tmp_path, env=os.environ | {'COMPOSE_PROJECT_NAME': f'kraft-test-{os.getpid()}'},
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300)
    print(done.stdout)
    for expected in '\nhello\n', 'Topic authorization failed', 'Authentication failed', 'User:shop is Denied', 'by=User:kraft-node':
        assert expected in done.stdout
    kraft.wait_for('renewal on four listeners of three nodes', lambda: compose('logs').count('stores loaded') == 24, step=0.5)
