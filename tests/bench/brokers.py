# SPDX-License-Identifier: Apache-2.0
"""The servers under measurement: Kraft, Apache Kafka and the null broker, alone or as a cluster of three."""
import base64
import os
import shutil
import signal
import struct
import subprocess
import sys
import time
from collections import namedtuple

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.append(os.path.join(TOP, 'tests', 'lib'))
import kraft  # noqa: E402
import wire  # noqa: E402

HOST = kraft.HOST
START_SECONDS = 120
NEVER = 2**63 - 1
SYNCED_TOPIC, UNSYNCED_TOPIC = {'flush.messages': 1}, {'flush.messages': NEVER}  # whatever the peer's default is
OWN_PEERS = ('kraft', 'unsynced', 'baseline')
Partition = namedtuple('Partition', 'error index leader replicas isr')


def new_cluster_id():
    return base64.urlsafe_b64encode(b'\x01' + os.urandom(15)).decode().rstrip('=')


def sync_settings(opts: object, peer: str) -> dict[str, int]:
    """What turns syncing off, for the peers that are to run so."""
    is_off = peer == 'unsynced' or (peer == 'kraft' and getattr(opts, 'unsynced', False))
    return {'log.flush.interval.messages': NEVER} if is_off else {}


class Peer:
    """One server process with its own directory. `settings` is its server.properties, and `environment` has further variables."""
    name = ''

    def __init__(self, opts, work, node_id=1):
        self.opts, self.id, self.process = opts, node_id, None
        self.dir = os.path.join(work, f'{self.name}-{node_id}')
        self.config = os.path.join(self.dir, 'server.properties')
        self.port, self.controller_port = kraft.free_ports(2)
        self.cluster_id = new_cluster_id()
        self.settings = {'process.roles': 'broker,controller', 'node.id': node_id,
                         'listeners': f'PLAINTEXT://{HOST}:{self.port},CONTROLLER://{HOST}:{self.controller_port}',
                         'controller.listener.names': 'CONTROLLER', 'log.dirs': f'{self.dir}/data',
                         'auto.create.topics.enable': 'false', 'log.segment.delete.delay.ms': 100, 'kraft.undo.ms': 0}
        self.settings |= sync_settings(opts, self.name)
        self.environment = {}

    def command(self):
        raise NotImplementedError

    def format(self, *options):
        raise NotImplementedError

    def prepare(self):
        """Creates and formats an empty directory."""
        shutil.rmtree(self.dir, ignore_errors=True)
        os.makedirs(self.dir)
        alone = 'controller.quorum.voters' not in self.settings
        defaults = {'controller.quorum.bootstrap.servers': f'{HOST}:{self.controller_port}',
                    'offsets.topic.replication.factor': 1} if alone else {}
        with open(self.config, 'w') as f:
            f.writelines(f'{key}={value}\n' for key, value in (defaults | self.settings).items())
        self.format('--cluster-id', self.cluster_id, '--config', self.config, *(['--standalone'] if alone else []))

    def launch(self):
        """Starts the process on the directory as it is, without waiting."""
        with open(os.path.join(self.dir, 'out.log'), 'ab') as log:
            self.process = subprocess.Popen(self.command(), stdout=log, stderr=log, env=os.environ | self.environment)

    def wait_ready(self):
        def answers():
            if self.process.poll() is not None:
                with open(os.path.join(self.dir, 'out.log')) as log:
                    raise SystemExit(f'{self.name} {self.id} stopped while starting:\n{log.read()[-2000:]}')
            try:
                return kraft.api_versions(self.port, timeout=5) is not None
            except OSError:
                return False
        kraft.wait_for(f'answer from {self.name} {self.id}', answers, START_SECONDS, step=0.001)

    def start(self):
        """Starts on an empty directory; returns the seconds until the first answer."""
        self.prepare()
        begun = time.monotonic()
        self.launch()
        self.wait_ready()
        return time.monotonic() - begun

    def end(self, how=signal.SIGTERM):
        """Ends the process and keeps its directory."""
        if self.process:
            self.process.send_signal(how)
            try:
                self.process.wait(60)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()
            self.process = None

    def stop(self, how=signal.SIGTERM):
        self.end(how)
        shutil.rmtree(self.dir, ignore_errors=True)

    def cpu(self):
        """CPU seconds of all threads, also of those that have ended."""
        return time.clock_gettime(~self.process.pid << 3 | 2)  # the clock that clock_getcpuclockid(3) names

    def faults(self):
        """Page faults since the start, minor and major."""
        with open(f'/proc/{self.process.pid}/stat') as f:
            fields = f.read().rsplit(')', 1)[1].split()
        return int(fields[7]) + int(fields[9])

    def memory(self):
        """(RSS, anonymous) in MiB."""
        with open(f'/proc/{self.process.pid}/status') as f:
            fields = dict(line.split(':', 1) for line in f if ':' in line)
        return tuple(int(fields[k].split()[0]) / 1024 for k in ('VmRSS', 'RssAnon'))


class Kraft(Peer):
    name = 'kraft'

    def tool(self, name):
        return os.path.join(getattr(self.opts, 'programs', self.opts.build), 'tools', name)

    def format(self, *options):
        subprocess.check_call([self.tool('kraft-format'), 'format', *options], stdout=subprocess.DEVNULL)

    def command(self):
        return [self.tool('kraft-server'), self.config]


class Unsynced(Kraft):
    """The same programs with syncing turned off, as it is in Kafka."""
    name = 'unsynced'


class Baseline(Kraft):
    """Another build of Kraft, for comparing two versions."""
    name = 'baseline'

    def tool(self, name):
        return os.path.join(self.opts.baseline, 'tools', name)


class Kafka(Peer):
    name = 'kafka'
    heap = '1g'
    jvm_options = ('-XX:+UseG1GC', '-XX:MaxGCPauseMillis=20', '-XX:InitiatingHeapOccupancyPercent=35')

    def java(self, heap):
        return ['java', f'-Xms{heap}', f'-Xmx{heap}', *self.jvm_options, '-cp', f'{self.opts.kafka}/*:{TOP}/tests/bench/kafka']

    def format(self, *options):
        subprocess.check_call([*self.java('256m'), '-XX:TieredStopAtLevel=1', 'kafka.tools.StorageTool', 'format', *options],
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def command(self):
        return [*self.java(self.heap), 'kafka.Kafka', self.config]


class Null(Peer):
    name = 'null'
    role = ()  # command line options of a member of a cluster

    def format(self, *options):
        """The null broker needs no formatting."""

    def command(self):
        return [os.path.join(self.opts.build, 'tests', 'bench', 'null_broker'), str(self.port), self.dir, *self.role]


PEERS = {p.name: p for p in (Kraft, Unsynced, Baseline, Kafka, Null)}


class Trio:
    """Three combined broker and controller nodes with ids 1 to 3. As a context manager it starts and stops them.

    `port`, `cpu` and `faults` let it stand in for a single Peer; the port is that of node 1.
    """

    def __init__(self, name, opts, work, settings=None):
        self.name, self.opts, self.work = name, opts, work
        self.nodes = [PEERS[name](opts, work, node_id) for node_id in (1, 2, 3)]
        self.port = self.nodes[0].port
        voters = ','.join(f'{n.id}@{HOST}:{n.controller_port}' for n in self.nodes)
        self.settings = {'controller.quorum.voters': voters, 'min.insync.replicas': 2} | (settings or {})
        for node in self.nodes:
            self.enlist(node)

    def enlist(self, node):
        node.cluster_id = self.nodes[0].cluster_id
        node.settings |= self.settings

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.stop()
            raise
        return self

    def __exit__(self, *_):
        self.stop()

    @property
    def bootstrap(self):
        return ','.join(f'{HOST}:{n.port}' for n in self.nodes)

    def running(self):
        return [n for n in self.nodes if n.process]

    def start(self):
        for node in self.nodes:
            node.prepare()
        for node in self.nodes:
            node.launch()
        self.wait_ready()

    def wait_ready(self):
        """Waits until every running node lists all of them as live."""
        ids = {n.id for n in self.running()}
        for node in self.running():
            node.wait_ready()
        kraft.wait_for('live brokers', lambda: all(ids <= set(kraft.live_brokers(n.port)) for n in self.running()),
                       START_SECONDS)

    def add_broker(self):
        """Starts one more node, without the controller role."""
        node = PEERS[self.name](self.opts, self.work, len(self.nodes) + 1)
        self.enlist(node)
        node.settings |= {'process.roles': 'broker', 'listeners': f'PLAINTEXT://{HOST}:{node.port}'}
        self.nodes.append(node)
        node.start()
        self.wait_ready()
        return node

    def stop(self):
        for node in self.nodes:
            node.stop(signal.SIGKILL)

    def cpu(self):
        return sum(n.cpu() for n in self.running())

    def faults(self):
        return sum(n.faults() for n in self.running())

    def create_topic(self, topic, partitions, replicas=None, configs=None):
        """Creates a topic of three replicas, or with the same `replicas` (leader first) for every partition."""
        if replicas:
            ids = wire.array([struct.pack('>i', r) for r in replicas])
            layout = struct.pack('>ih', -1, -1) + wire.array([struct.pack('>i', p) + ids for p in range(partitions)])
        else:
            layout = struct.pack('>ih', partitions, 3) + wire.array([])
        settings = wire.array([wire.string(k) + wire.string(str(v)) for k, v in (configs or {}).items()])
        with wire.Client(self.running()[0].port, timeout=START_SECONDS) as client:
            body = wire.array([wire.string(topic) + layout + settings]) + struct.pack('>ib', 60000, 0)
            answer = client.call(wire.CREATE_TOPICS, 4, body)
        answer.i32()
        _, error, message = answer.array(lambda: (answer.string(), answer.i16(), answer.string()))[0]
        if error:
            raise SystemExit(f'{self.name}: CreateTopics {topic}: error {error}: {message}')
        self.wait_in_sync(topic)

    def partitions(self, topic, node=None):
        """The topic's partitions as a node reports them; empty while it does not know the topic."""
        with wire.Client((node or self.running()[0]).port, timeout=START_SECONDS) as client:
            r = client.call(wire.METADATA, 1, wire.array([wire.string(topic)]))
        r.array(lambda: (r.i32(), r.string(), r.i32(), r.string()))
        _controller, _topics, _error, _name, _internal = r.i32(), r.i32(), r.i16(), r.string(), r.take('b')
        return r.array(lambda: Partition(r.i16(), r.i32(), r.i32(), r.array(r.i32), r.array(r.i32)))

    def write_first_record(self, topic: str, partition: Partition) -> None:
        """Returns once its leader has acknowledged one."""
        with wire.Client(self.nodes[partition.leader - 1].port) as client:
            kraft.wait_for('a first record', lambda: client.produce(topic, wire.batch(), partition.index)[0] == wire.NONE)

    def wait_in_sync(self, topic):
        """Waits until every running node reports a leader and a full ISR for each partition."""
        def in_sync(node):
            found = self.partitions(topic, node)
            return found and all(p.leader >= 0 and len(p.isr) == len(p.replicas) for p in found)
        kraft.wait_for(f'full ISR of {topic}', lambda: all(map(in_sync, self.running())), START_SECONDS, step=0.05)


class NullTrio(Trio):
    """Three null brokers: node 1 leads every partition and the others copy it."""

    def start(self):
        for node in self.nodes:
            node.role = ['--followers', '2'] if node.id == 1 else ['--leader', str(self.port)]
            node.start()

    def wait_in_sync(self, topic):
        """The followers hold every partition from the start."""
