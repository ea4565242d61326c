# SPDX-License-Identifier: Apache-2.0
"""The guide's steps lock a running cluster, under a producer and two consumer groups."""
import collections
import concurrent.futures
import contextlib
import itertools
import json
import os
import pathlib
import re
import subprocess
import threading
import time

import pytest
from confluent_kafka import Consumer, Producer

import kraft
import quorum
import tls_node

PAGE = pathlib.Path(kraft.TOP, 'docs/secure/security.md')
PAUSE_SECONDS_MAX = 20  # for a busy machine; a client that waits for one of its timeouts takes longer
GROUPS = 'billing', 'shipping'
Instance = collections.namedtuple('Instance', 'working stopping')


class Client:
    """A client whose instances run in threads. It notes when it makes progress."""

    def __init__(self, name, settings):
        self.name, self.values, self.errors, self.times, self.instances = name, set(), [], [], []
        self.start(settings)

    def start(self, settings):
        instance = Instance(threading.Event(), threading.Event())
        thread = threading.Thread(target=self.run, args=({'client.id': self.name, 'log_level': 0, **settings}, instance))
        thread.start()
        self.instances.append((instance, thread))
        return instance

    def stop(self, keep=0):
        while len(self.instances) > keep:
            instance, thread = self.instances.pop(0)
            instance.stopping.set()
            thread.join()

    def move(self, settings):
        """The old instance stops once the new one works."""
        kraft.wait_for(f'new instance of {self.name}', self.start(settings).working.is_set, 60)
        self.stop(keep=1)

    def note(self, error, message):
        if error:
            self.errors.append(error)
        else:
            self.values.add(message.value())
            self.times.append(time.monotonic())

    def wait_for_more(self):
        goal = len(self.times) + 50
        kraft.wait_for(f'progress of {self.name}', lambda: len(self.times) >= goal or self.errors, 60)
        assert not self.errors

    def longest_pause(self, since):
        return max(b - a for a, b in itertools.pairwise(sorted(self.times)) if b > since)


class Writer(Client):
    numbers = itertools.count()

    def run(self, settings, instance):
        producer = Producer({**settings, 'enable.idempotence': True})
        while not instance.stopping.wait(0.01):
            value = b'%d' % next(self.numbers)
            producer.produce('orders', value, value, on_delivery=self.note)
            if producer.poll(0):
                instance.working.set()
        if producer.flush(60):
            self.errors.append('records were not acknowledged')


class Reader(Client):
    def run(self, settings, instance):
        with contextlib.closing(Consumer({**settings, 'group.id': self.name, 'auto.offset.reset': 'earliest'})) as consumer:
            consumer.subscribe(['orders'])
            while not instance.stopping.is_set():
                if (message := consumer.poll(0.1)) is not None:
                    self.note(message.error(), message)
                    instance.working.set()


class Guided:
    """Nodes as the guide sets them up, with ports of their own in place of its hosts and ports."""

    def __init__(self, cluster, combined):
        self.nodes, self.root, self.secrets = cluster.nodes, pathlib.Path(cluster.root), f'{cluster.root}/secrets'
        _, self.brokers = quorum.build(cluster, brokers=3, combined=combined)
        subprocess.run([f'{kraft.TOP}/deploy/make-secrets.sh', *(f'host{n.id}' for n in self.nodes)], env=os.environ | {'KRAFT_SECRETS': self.secrets},
                       check=True, capture_output=True)
        self.ports = {n.id: dict(zip(range(9092, 9097), [n.port, n.controller_port, *kraft.free_ports(3)], strict=True)) for n in self.nodes}
        self.admin_port, self.admin_options = 9092, []
        kraft.start_all(self.nodes)

    def addresses(self, port):
        return ','.join(f'{kraft.HOST}:{self.ports[broker.id][port]}' for broker in self.brokers)

    def admin(self, *args, **options):
        return kraft.admin(self.addresses(self.admin_port), *args, *self.admin_options, timeout=300, **options)

    def translate(self, node, text):
        text = text.replace('://:', '://host1:').replace('://host1:', f'://host{node.id}:').replace('/etc/kafka/secrets', f'{self.secrets}/host{node.id}')
        return re.sub(r'host(\d+):(\d+)', lambda m: f'{kraft.HOST}:{self.ports[int(m[1])][int(m[2])]}', text)

    def use_certificate(self):
        path = pathlib.Path(self.secrets, 'host1/admin.properties')
        path.write_text(self.translate(self.nodes[0], path.read_text()))
        self.admin_port, self.admin_options = 9094, ['--command-config', str(path)]

    def edit(self, node, block):
        keys = dict(line.split('=', 1) for line in self.translate(node, block).split())
        for key in keys.keys() & {'listeners', 'advertised.listeners'}:
            keys[key] = ','.join(listener for listener in keys[key].split(',')
                                 if ('controller' if listener.startswith(('CONTROLLER', 'QUORUM')) else 'broker') in node.roles)
        node.extra = node.extra | keys
        node.write_config()

    def roll(self, block=''):
        """The command that restarts a node leaves a file, and waits until this process has done the work."""
        def is_over():
            for node in self.nodes:
                if (request := self.root / f'restart-{node.id}').exists():
                    node.stop()
                    node.start(wait=False)
                    request.unlink()
            return rolling.done()

        for node in self.nodes:
            self.edit(node, block)
        command = f'cd {self.root}; touch restart-{{id}}; while [ -e restart-{{id}} ]; do sleep 0.05; done'
        with concurrent.futures.ThreadPoolExecutor() as pool:
            rolling = pool.submit(self.admin, 'brokers', 'rolling-restart', '--exec', command, '--step-timeout', '60')
            kraft.wait_for('end of the rolling restart', is_over, 300)
        assert rolling.result().stdout.count('restarted') == len(self.nodes)
        self.admin('health', '--wait', '--brokers', '3', '--timeout', '60')


@pytest.mark.slow
@pytest.mark.parametrize('combined', [True, False], ids=['combined', 'separate'])
def test_the_guide_locks_a_running_cluster_without_an_outage(cluster, combined):
    @contextlib.contextmanager
    def step(name):
        since = time.monotonic()
        yield
        for client in clients:
            client.wait_for_more()
        pauses = {client.name: round(client.longest_pause(since), 2) for client in clients}
        print(f'longest pauses in seconds, {name}: {pauses}')
        assert max(pauses.values()) < PAUSE_SECONDS_MAX, name

    section = PAGE.read_text().split('## Lock a running cluster')[1].split('\n## ')[0]
    opening, moving, closing = re.findall(r'```properties\n(.*?)```', section, re.DOTALL)
    guided = Guided(cluster, combined)
    guided.admin('topics', 'create', 'orders', '--partitions', '6')
    plain = {'bootstrap.servers': guided.addresses(9092)}
    writer, *readers = clients = [Writer('shop', plain), *(Reader(group, plain) for group in GROUPS)]
    with contextlib.ExitStack() as stack:
        for client in clients:
            stack.callback(client.stop)
        for client in clients:
            client.wait_for_more()
        with step('a plain rolling restart'):
            guided.roll()
        with step('opening the listeners'):
            guided.roll(opening)
        with step('moving the nodes'):
            kraft.wait_for('new listener of every voter', lambda: guided.admin('quorum', 'describe').stdout.count('QUORUM://') == 3, step=0.2)
            guided.roll(moving)
        with step('moving the clients'):
            guided.use_certificate()
            for client in clients:
                guided.admin('users', 'set', client.name, input=f'password-of-{client.name}\n')
            for client in clients:
                client.move({'bootstrap.servers': guided.addresses(9095), 'security.protocol': 'SASL_SSL', 'ssl.ca.location': f'{guided.secrets}/ca.crt',
                             'sasl.mechanism': 'SCRAM-SHA-512', 'sasl.username': client.name, 'sasl.password': f'password-of-{client.name}'})
                client.wait_for_more()
            users = [word for client in clients for word in ('--principal', f'User:{client.name}')]
            guided.admin('acls', 'add', *users, '--operation', 'read', '--operation', 'write', '--topic', 'orders')
            for group in GROUPS:
                guided.admin('acls', 'add', '--principal', f'User:{group}', '--operation', 'read', '--group', group)
        with step('closing the old listeners'):
            guided.roll(closing)
        writer.stop()
        kraft.wait_for('every record in both groups', lambda: all(reader.values >= writer.values for reader in readers), 60, 0.2)
    assert not [error for client in clients for error in client.errors]

    for ports in guided.ports.values():
        for old in 9092, 9093:
            with pytest.raises(ConnectionRefusedError):
                kraft.api_versions(ports[old])
    shop = tls_node.write_properties(f'{cluster.root}/shop.conf', {'security.protocol': 'SASL_SSL', 'ssl.ca.location': f'{guided.secrets}/ca.crt',
                                     'sasl.mechanism': 'SCRAM-SHA-512', 'sasl.username': 'shop', 'sasl.password': 'password-of-shop'})
    guided.admin('topics', 'create', 'payments')
    listed = kraft.admin(guided.addresses(9095), 'topics', 'list', '--output', 'json', '--command-config', shop).stdout
    assert [topic['topic'] for topic in json.loads(listed)] == ['orders']
