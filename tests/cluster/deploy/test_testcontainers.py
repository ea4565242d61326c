# SPDX-License-Identifier: Apache-2.0
"""Testcontainers' Kafka modules start the image with the lines of docs/develop/development.md, and so does its CI service."""
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import confluent_kafka
import pytest

import image
import kafka
import kraft
import prerequisites

PAGE = Path(kraft.TOP, 'docs/develop/development.md')
PROGRAMS = Path(__file__).parent / 'testcontainers'
INSTALLED = Path(kraft.BUILD, 'testcontainers')
IMAGE = 'kraft:0.8.0'
# The modules pull no helper images, and connect over loopback even if this machine looks like a container.
ENVIRONMENT = {'TESTCONTAINERS_RYUK_DISABLED': 'true', 'TESTCONTAINERS_CHECKS_DISABLE': 'true',
               'TESTCONTAINERS_HOST_OVERRIDE': '127.0.0.1', 'TESTCONTAINERS_CONNECTION_MODE': 'docker_host'}
pytestmark = pytest.mark.timeout(1800)


def block(heading):
    return re.search(rf'^#+ {heading}\n.*?^```\w+\n(.*?)^```', PAGE.read_text(), re.M | re.S)[1]


def docker(*args, **options):
    return subprocess.check_output(['docker', *args], text=True, **options).strip()


def project(tool, *files):
    """A folder for what `tool` installs, with copies of these files."""
    if not shutil.which(tool):
        prerequisites.missing(tool)
    folder = INSTALLED / Path(tool).name
    folder.mkdir(parents=True, exist_ok=True)
    for name in files:
        shutil.copy2(PROGRAMS / name, folder)
    return folder


def java_command(source):
    folder = project('mvn', source)
    jars = kafka.fetch(PROGRAMS, folder / 'lib')
    subprocess.run(['javac', '-proc:none', '-cp', jars, source], cwd=folder, check=True)
    return kafka.command(Path(source).stem, jars=f'{jars}:{folder}')


def python_command(source):
    library = project(sys.executable) / 'lib'
    if not library.is_dir():
        subprocess.run([sys.executable, '-m', 'pip', 'install', '-q', '--target', library, 'testcontainers==4.15.0'], check=True)
    return ['env', f'PYTHONPATH={library}', sys.executable, PROGRAMS / source]


def node_command(source):
    folder = project('npm', source)
    subprocess.run(['npm', 'install', '--silent', '--no-audit', '--ignore-scripts', '--prefix', folder, '@testcontainers/kafka@11.14.0'], check=True)
    return ['node', folder / source]


def go_command(source):
    folder = project('go', source, 'go.mod')
    subprocess.run(['go', 'build', '-mod=mod', '-buildvcs=false', '-o', 'start', '.'], cwd=folder, check=True)
    return [folder / 'start']


def rust_command(source):
    folder = project('cargo', source, 'Cargo.toml')
    subprocess.run(['cargo', 'build', '-q', '--target-dir', 'target'], cwd=folder, check=True)
    return [folder / 'target/debug/start']


MODULES = {'Java': ('Start.java', java_command), 'Spring Boot': ('StartSpring.java', java_command), 'Python': ('start.py', python_command),
           'Node': ('start.mjs', node_command), 'Go': ('start.go', go_command), 'Rust': ('start.rs', rust_command)}


@pytest.fixture(scope='module')
def tagged():
    image.build_with_docker()
    docker('tag', 'kraft', IMAGE)


@pytest.fixture
def create(tagged):
    """Creates containers that are removed at the end."""
    names = []

    def container(*args):
        names.append(docker('create', *args))
        return names[-1]
    yield container
    for name in names:
        print(docker('logs', name))
        docker('rm', '-fv', name)


def pass_a_record(servers):
    """From a transaction to a group, because each needs an internal topic."""
    producer = confluent_kafka.Producer({'bootstrap.servers': servers, 'transactional.id': 'shop'})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce('orders', b'tea')
    producer.commit_transaction(60)
    consumer = confluent_kafka.Consumer({'bootstrap.servers': servers, 'group.id': 'billing', 'auto.offset.reset': 'earliest'})
    consumer.subscribe(['orders'])
    assert consumer.poll(60).value() == b'tea'
    consumer.close()


@pytest.mark.parametrize('module', MODULES)
def test_the_program_has_the_lines_of_the_manual(module):
    program = (PROGRAMS / MODULES[module][0]).read_text()
    lines = [line.strip() for line in block(module).splitlines()]
    assert lines and [line for line in lines if line not in program] == []


@pytest.mark.extended
@pytest.mark.parametrize('module', MODULES)
def test_the_module_starts_the_image(tagged, module):
    source, prepare = MODULES[module]
    with subprocess.Popen(prepare(source), stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=os.environ | ENVIRONMENT, text=True) as program:
        servers = next((line.split()[1] for line in program.stdout if line.startswith('servers ')), 'no address')
        assert re.fullmatch(r'(127\.0\.0\.1|localhost):\d+', servers)
        published = f'127.0.0.1:{servers.rpartition(":")[2]}->'
        assert re.search(rf'^{IMAGE} .*{published}', docker('ps', '--format', '{{.Image}} {{.Ports}}'), re.M)
        pass_a_record(servers)
        program.communicate()
    assert program.returncode == 0


DOTNET = {'LISTENERS': 'PLAINTEXT://:9092,BROKER://:9093,CONTROLLER://:9094', 'INTER_BROKER_LISTENER_NAME': 'BROKER',
          'LISTENER_SECURITY_PROTOCOL_MAP': 'BROKER:PLAINTEXT,CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT',
          'BROKER_ID': 1, 'NODE_ID': 1, 'CONTROLLER_QUORUM_VOTERS': '1@localhost:9094', 'GROUP_INITIAL_REBALANCE_DELAY_MS': 0,
          'OFFSETS_TOPIC_REPLICATION_FACTOR': 1, 'OFFSETS_TOPIC_NUM_PARTITIONS': 1, 'LOG_FLUSH_INTERVAL_MESSAGES': 2**63 - 1,
          'TRANSACTION_STATE_LOG_REPLICATION_FACTOR': 1, 'TRANSACTION_STATE_LOG_MIN_ISR': 1}
DOTNET_VENDORS = {  # further settings, the script's steps, and the message that the module waits for
    'Apache': ({'CONTROLLER_LISTENER_NAMES': 'CONTROLLER', 'PROCESS_ROLES': 'broker,controller'},
               ['exec /etc/kafka/docker/run'], 'Transitioning from RECOVERY to RUNNING'),
    'Confluent': ({'ZOOKEEPER_CONNECT': 'localhost:2181'},
                  ['echo >/etc/confluent/docker/ensure', 'echo clientPort=2181 >zookeeper.properties',
                   'zookeeper-server-start zookeeper.properties &', 'exec /etc/confluent/docker/run'], '[KafkaServer id=1] started')}


@pytest.mark.extended
@pytest.mark.parametrize('vendor', DOTNET_VENDORS)
def test_the_steps_of_the_module_for_dotnet_start_the_image(create, tmp_path, vendor):
    """Its container waits for a script, which the module writes once the engine has chosen the port."""
    settings, steps, message = DOTNET_VENDORS[vendor]
    name = create(*(f'-eKAFKA_{key}={value}' for key, value in (DOTNET | settings).items()), '-eCLUSTER_ID=4L6g3nShT-eMCtK--X86sw',
                  '-p127.0.0.1::9092', '--entrypoint=/bin/sh', IMAGE, '-c', 'until [ -f /testcontainers.sh ]; do sleep 0.1; done; /testcontainers.sh')
    docker('start', name)
    servers = docker('port', name, '9092')
    address = docker('inspect', '--format', '{{.NetworkSettings.Networks.bridge.IPAddress}}', name)
    script = tmp_path / 'testcontainers.sh'
    script.write_text('\n'.join(['#!/bin/bash', f'export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://{servers},BROKER://{address}:9093,', *steps, '']))
    script.chmod(0o755)
    docker('cp', script, f'{name}:/')
    kraft.wait_for(message, lambda: message in docker('logs', name, stderr=subprocess.DEVNULL), 60, 0.2)
    pass_a_record(servers)


@pytest.mark.extended
def test_the_ci_service_serves_once_it_is_healthy(create):
    """GitHub Actions creates the container with these ports, and waits for its health. It uses port 9092 of this machine."""
    service = dict(re.findall(r'^ +(\w+): (.*)', block('A service container in CI'), re.M))
    name = create('-p', '127.0.0.1:' + service['ports'].strip('["]'), service['image'].split('/')[-1])
    docker('start', name)
    kraft.wait_for('health', lambda: docker('inspect', '--format', '{{.State.Health.Status}}', name) == 'healthy', 60, 0.2)
    pass_a_record('localhost:9092')
