# SPDX-License-Identifier: Apache-2.0
"""Large clusters, for the benchmarks of scale and their small guards: many real brokers, scripted ones, and what they cost."""
import concurrent.futures
import contextlib
import pathlib
import re
import selectors
import socket
import struct
import subprocess
import threading
import time
from collections.abc import Iterable, Iterator

import group_wire
import kraft
import quorum
import releases
import wire

API_VERSIONS, BROKER_REGISTRATION, BROKER_HEARTBEAT, ROLL_CALL = 18, 62, 63, 20012
SILENT_BROKERS_TAG, TOPIC_EXISTS = 10000, 36
ZONES, HEARTBEAT_S = 3, 2
FEATURES = {f'{name}.version': 99 for name in ('metadata', 'kraft', 'group', 'transaction', 'eligible.leader.replicas', 'share', 'streams')}


def varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7f | 0x80]) + varint(number >> 7)


def text(value: str) -> bytes:
    return varint(len(value) + 1) + value.encode()


def start(cluster: kraft.Cluster, controllers: int, brokers: int, settings: dict[str, object] | None = None) -> tuple[list[kraft.Node], list[kraft.Node]]:
    """Controllers, and brokers in three zones; all have an HTTP listener with a console."""
    voters, nodes = quorum.build(cluster, controllers, brokers, extra=settings)
    for node in cluster.nodes:
        node.http_port, = kraft.free_ports(1)
        node.extra = {**node.extra, 'http.listener': f'{kraft.HOST}:{node.http_port}', 'broker.rack': f'zone-{node.id % ZONES}'}
        node.write_config()
        node.start(wait=False)
    for node in cluster.nodes:
        node.wait_answer(120)
    return voters, nodes


def create_topics(controllers: list[kraft.Node], numbers: range, partitions: int) -> None:
    """The topics t0, t1 and so on, with three replicas."""
    def create(node: kraft.Node, some: range) -> bool:
        topics = [wire.string(f't{n}') + struct.pack('>ihii', partitions, 3, 0, 0) for n in some]
        with wire.Client(node.controller_port, 120) as client:
            r = client.call(wire.CREATE_TOPICS, 4, wire.array(topics) + struct.pack('>ib', 60000, 0))
        r.i32()
        return all(error in (wire.NONE, TOPIC_EXISTS) for _, error, _ in r.array(lambda: (r.string(), r.i16(), r.string())))
    step = max(1, 5000 // partitions)
    for at in range(0, len(numbers), step):
        kraft.wait_for('new topics', lambda at=at: any(create(node, numbers[at:at + step]) for node in controllers), 120, 0.2)


def commit_groups(nodes: list[kraft.Node], groups: int, topics: int, partitions: int) -> None:
    """Each group commits offset 0 in all partitions of one topic."""
    def commit(n: int) -> bool:
        found = group_wire.find(nodes[n % len(nodes)].port, f'group-{n}')
        if found.node < 0:
            return False
        with group_wire.Member(found.port, f'group-{n}') as member:
            return bool(member.commit(f't{n % topics}', 0, partitions) == wire.NONE)
    with concurrent.futures.ThreadPoolExecutor(32) as pool:
        list(pool.map(lambda n: kraft.wait_for('a commit', lambda: commit(n), 120, 0.2), range(groups)))


def received(nodes: list[kraft.Node]) -> dict[tuple[str, str], int]:
    """Bytes so far at both ends of each connection to these nodes' listeners, by local and remote address. Needs `ss`."""
    listeners = {f'{kraft.HOST}:{port}' for node in nodes for port in (node.port, node.controller_port)}
    ends = {}
    for line in subprocess.check_output(['ss', '-tinOH', 'state', 'established'], text=True).splitlines():
        local, remote = line.split()[2:4]
        if listeners & {local, remote}:
            count = re.search(r'bytes_received:(\d+)', line)
            ends[local, remote] = int(count[1]) if count else 0
    return ends


def loop_clock(node: kraft.Node) -> pathlib.Path:
    """The file whose first number is the CPU time of a controller's loop, in nanoseconds."""
    tasks = pathlib.Path(f'/proc/{node.process.pid}/task').iterdir()
    return next(task for task in tasks if (task / 'comm').read_text() == 'controller\n') / 'schedstat'


@contextlib.contextmanager
def turns(node: kraft.Node) -> Iterator[list[float]]:
    """Collects the milliseconds of CPU that a controller's loop spends between its answers to constant requests."""
    found: list[float] = []
    clock, done = loop_clock(node), threading.Event()

    def watch() -> None:
        with wire.Client(node.controller_port, 120) as client:
            before = int(clock.read_text().split()[0])
            while not done.wait(0.005):
                client.call(API_VERSIONS, 0, b'')
                now = int(clock.read_text().split()[0])
                found.append((now - before) / 1e6)
                before = now
    thread = threading.Thread(target=watch)
    thread.start()
    try:
        yield found
    finally:
        done.set()
        thread.join()


def fencings(controllers: list[kraft.Node]) -> dict[int, str]:
    """Why each broker was last fenced, from the logs."""
    log = ''.join(pathlib.Path(node.log_path).read_text() for node in controllers)
    return {int(broker): reason for broker, reason in re.findall(r'\bfenced a broker.* broker=(\d+) .*?reason=(\w+)', log)}


def departed(controllers: list[kraft.Node]) -> tuple[set[int], set[int]]:
    """The fenced brokers that lead nothing any more, and those that are in no ISR either, from the logs."""
    log = ''.join(pathlib.Path(node.log_path).read_text() for node in controllers)

    def brokers(pattern: str) -> set[int]:
        return {int(broker) for broker in re.findall(pattern, log)}
    out = brokers(r': fenced a broker broker=(\d+) (?!.*partitions_waiting)') | brokers(r'left its last ISR broker=(\d+)')
    return out | brokers(r': fenced a broker broker=(\d+) .*leaders_waiting=0 ') | brokers(r'its last leadership broker=(\d+)'), out


class Scripted:
    """Brokers that register, send heartbeats and answer liveness checks, all from one thread. They fetch and store nothing."""

    def __init__(self, cluster: kraft.Cluster, controllers: list[kraft.Node], count: int) -> None:
        self.cluster_id, self.controllers = cluster.cluster_id, controllers
        self.ids = range(100, 100 + count)
        self.address = socket.socket()  # of them all; it refuses connections
        self.address.bind((kraft.HOST, 0))
        self.epochs: dict[int, int] = {}
        self.served: dict[int, int] = {}  # by broker: the controller that last found it unfenced
        self.frozen: set[int] = set()
        self.tags = b'\0'  # of heartbeats
        self.term, self.leader, self.due = -1, -1, 0.0
        self.lines: dict[tuple[int, int, int], wire.Client] = {}  # by broker, controller and API
        self.waiting: set[tuple[int, int, int]] = set()
        self.selector, self.done = selectors.DefaultSelector(), threading.Event()
        self.loops = {broker: selectors.EpollSelector() for broker in self.ids}
        self.thread = threading.Thread(target=self.run, daemon=True)

    def __enter__(self) -> 'Scripted':
        for broker in self.ids:
            kraft.wait_for('a registration', lambda broker=broker: any(self.register(broker, node) for node in self.controllers), 60, 0.1)
        for key, port in (((b, n.id, api), n.controller_port) for b in self.ids for n in self.controllers for api in (ROLL_CALL, BROKER_HEARTBEAT)):
            self.lines[key] = wire.Client(port)
            self.loops[key[0]].register(self.lines[key].socket, selectors.EVENT_READ, key)
        for broker, loop in self.loops.items():
            self.selector.register(loop, selectors.EVENT_READ, broker)
        self.thread.start()
        kraft.wait_for('unfenced brokers', lambda: len(self.served) == len(self.ids), 60)
        return self

    def __exit__(self, *_: object) -> None:
        self.done.set()
        self.thread.join()
        for line in self.lines.values():
            line.close()
        for selector in (self.selector, *self.loops.values()):
            selector.close()
        self.address.close()

    def active(self) -> kraft.Node:
        return next(node for node in self.controllers if node.id == self.leader)

    def freeze(self, brokers: Iterable[int]) -> None:
        """They fall silent, and the others name them from now on."""
        self.frozen = set(brokers)
        named = b''.join(struct.pack('>i', broker) for broker in self.frozen)
        self.tags, self.due = b'\1' + varint(SILENT_BROKERS_TAG) + varint(len(named)) + named, 0

    def register(self, broker: int, node: kraft.Node) -> bool:
        listener = text('PLAINTEXT') + text(kraft.HOST) + struct.pack('>Hhb', self.address.getsockname()[1], 0, 0)
        features = [text(name) + struct.pack('>hhb', 0, level, 0) for name, level in {**FEATURES, 'kraft.release': releases.LAST.level}.items()]
        body = struct.pack('>bi', 0, broker) + text(self.cluster_id) + struct.pack('>qqb', 1, broker, 2) + listener
        body += varint(len(features) + 1) + b''.join(features) + text(f'zone-{broker % ZONES}') + struct.pack('>?bqqb', False, 2, 2, broker, 0)
        with wire.Client(node.controller_port) as client:
            error, self.epochs[broker] = struct.unpack_from('>5xhq', client.call(BROKER_REGISTRATION, 2, body).body)
        return bool(error == wire.NONE)

    def send(self, broker: int, controller: int, api: int) -> None:
        key = broker, controller, api
        if broker in self.frozen or key in self.waiting or key not in self.lines:
            return
        if api == ROLL_CALL:
            body = text(self.cluster_id) + struct.pack('>iiqqib', controller, broker, 1, broker, self.term, 0)
        else:
            body = struct.pack('>iqq??', broker, self.epochs[broker], 1 << 62, False, False) + self.tags
        self.waiting.add(key)
        with contextlib.suppress(OSError):  # receive() notices
            self.lines[key].send(api, 0, b'\0' + body)

    def receive(self, broker: int, controller: int, api: int) -> None:
        key = broker, controller, api
        try:
            body = self.lines[key].receive().body
        except OSError:
            self.loops[broker].unregister(self.lines[key].socket)
            self.lines.pop(key).close()
            return
        self.waiting.discard(key)
        if api == ROLL_CALL:
            leader, term = struct.unpack_from('>3xii', body)
            if leader >= 0 and term > self.term:
                self.term, self.leader, self.due = term, leader, 0
            self.send(*key)
        elif struct.unpack_from('>5xhx?', body) == (wire.NONE, False):
            self.served[broker] = controller

    def run(self) -> None:
        for broker in self.ids:
            for node in self.controllers:
                self.send(broker, node.id, ROLL_CALL)
        while not self.done.is_set():
            if time.monotonic() >= self.due:
                self.due = time.monotonic() + HEARTBEAT_S
                for broker in self.ids:
                    self.send(broker, self.leader, BROKER_HEARTBEAT)
            # A broker that answered one controller much sooner than another would seem to be cut off from that one.
            for broker, _ in self.selector.select(0.02):
                for line, _ in self.loops[broker.data].select(0):
                    self.receive(*line.data)
