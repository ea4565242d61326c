# SPDX-License-Identifier: Apache-2.0
"""Many written partitions on three nodes with three replicas. Run R1 with --peers kraft,baseline.

R1  30,000 partitions: their first writes, the longest pause of another topic meanwhile, and the return of a killed node
R2  the same with 100,000 partitions and 20,000 descriptors a process, followed by an orderly restart (Kraft only);
    also the time of kraft-admin health, with all nodes up and with one stopped
"""
import contextlib
import multiprocessing
import os
import resource
import signal
import struct
import subprocess
import time

from brokers import OWN_PEERS, kraft, wire

ROWS = ['R1', 'R2']
FIGURES = [('first_writes_s', 'first writes s', -1), ('pause_ms', 'longest pause of another topic ms', -1),
           ('recovery_s', 'killed node answers s', -1), ('in_sync_s', 'killed node in sync s', -1),
           ('restart_s', 'orderly restart until in sync s', -1), ('descriptors', 'descriptors of a node', -1),
           ('health_s', 'health s', -1), ('health_degraded_s', 'health with a node down s', -1)]
LIMITS = [('R1', 'in_sync_ratio', 'R1 time until in sync / baseline', 0.5), ('R1', 'pause_ratio', 'R1 longest pause / baseline', 0.2),
          ('R2', 'health_s', 'R2 health s', 2)]

TOPIC_PARTITIONS = 1000
DESCRIPTORS = 20_000
WAIT_SECONDS = 600
PROBE_PAUSE_SECONDS = 0.002


def connect(stack, trio):
    return {node.id: stack.enter_context(wire.Client(node.port, timeout=WAIT_SECONDS)) for node in trio.nodes}


def probe(trio, topic, ready, stop, longest):
    """Writes one record at a time to each partition in turn, and keeps the longest wait for an answer."""
    batch, partitions = wire.batch(time=int(time.time() * 1000)), trio.partitions(topic)
    with contextlib.ExitStack() as stack:
        clients = connect(stack, trio)
        while not stop.is_set():
            for p in partitions:
                sent = time.monotonic()
                error, _ = clients[p.leader].produce(topic, batch, p.index, timeout=WAIT_SECONDS * 1000)
                if error:
                    raise SystemExit(f'{trio.name}: produce to {topic}: error {error}')
                if ready.is_set():
                    longest.value = max(longest.value, time.monotonic() - sent)
                time.sleep(PROBE_PAUSE_SECONDS)
            ready.set()


def first_requests(trio, topic):
    """The body of one produce request for each leader, with a record for each of its partitions."""
    records, by_leader = wire.data(wire.batch(time=int(time.time() * 1000))), {}
    for p in trio.partitions(topic):
        by_leader.setdefault(p.leader, []).append(struct.pack('>i', p.index) + records)
    head = wire.string(None) + struct.pack('>hi', -1, WAIT_SECONDS * 1000)
    return {leader: head + wire.array([wire.string(topic) + wire.array(parts)]) for leader, parts in by_leader.items()}


def write_all(trio, requests):
    with contextlib.ExitStack() as stack:
        clients = connect(stack, trio)
        for bodies in requests:
            for leader, body in bodies.items():
                clients[leader].send(wire.PRODUCE, 7, body)
            for leader in bodies:
                if errors := {error for error, _ in clients[leader].produced() if error}:
                    raise SystemExit(f'{trio.name}: first writes: errors {errors}')


def first_writes(trio, topics, other):
    requests = [first_requests(trio, topic) for topic in topics]
    fork = multiprocessing.get_context('fork')
    ready, stop, longest = fork.Event(), fork.Event(), fork.Value('d', 0)
    prober = fork.Process(target=probe, args=(trio, other, ready, stop, longest), daemon=True)
    prober.start()
    kraft.wait_for(f'answers for {other}', ready.is_set, WAIT_SECONDS)
    begun = time.monotonic()
    write_all(trio, requests)
    seconds = time.monotonic() - begun
    stop.set()
    prober.join()
    if prober.exitcode:
        raise SystemExit(f'{trio.name}: the writer of {other} failed')
    return {'first_writes_s': seconds, 'pause_ms': 1000 * longest.value}


class IsrWatch:
    """Counts ISR members by the size of Metadata responses. Decoding them would compete with the servers for the cores."""

    def __init__(self, client, topics):
        self.client, self.topics = client, topics
        self.full = {topic: self.size(topic) for topic in topics}

    def size(self, topic):
        r = self.client.call(wire.METADATA, 1, wire.array([wire.string(topic)]))
        r.array(lambda: (r.i32(), r.string(), r.i32(), r.string()))
        return len(r.body) - r.at

    def wait(self, missing):
        """Waits until every partition's ISR lacks so many replicas."""
        for topic in self.topics:
            size = self.full[topic] - 4 * missing * TOPIC_PARTITIONS
            kraft.wait_for(f'ISR of {topic}', lambda t=topic, n=size: self.size(t) == n, WAIT_SECONDS, step=0.02)


def come_back(node, watch):
    """Seconds until a stopped node answers, and until it is in every ISR."""
    watch.wait(missing=1)
    begun = time.monotonic()
    node.launch()
    node.wait_ready()
    answers = time.monotonic() - begun
    watch.wait(missing=0)
    return answers, time.monotonic() - begun


def health_seconds(bench, trio, status):
    """The slowest of three runs."""
    command = [os.path.join(bench.opts.build, 'tools/kraft-admin'), 'health', '--bootstrap-server', f'{kraft.HOST}:{trio.port}']
    slowest = 0
    for _ in range(3):
        begun = time.monotonic()
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        slowest = max(slowest, time.monotonic() - begun)
        if done.returncode != status:
            raise SystemExit(f'{trio.name}: {done.stdout}{done.stderr}')
    return slowest


def measure(bench, name, partitions, restart):
    with bench.trio(name) as trio:
        other, *topics = [bench.new_topic() for _ in range(1 + partitions // TOPIC_PARTITIONS)]
        trio.create_topic(other, 3)
        for topic in topics:
            trio.create_topic(topic, TOPIC_PARTITIONS)
        os.sync()  # the removal of the previous run's files must not fall into this one
        result = first_writes(trio, topics, other)
        with wire.Client(trio.port, timeout=WAIT_SECONDS) as client:
            watch, victim = IsrWatch(client, topics), trio.nodes[2]
            victim.end(signal.SIGKILL)
            result['recovery_s'], result['in_sync_s'] = come_back(victim, watch)
            result['rss_mib'] = max(node.memory()[0] for node in trio.nodes)
            result['descriptors'] = max(len(os.listdir(f'/proc/{node.process.pid}/fd')) for node in trio.nodes)
            if restart:
                begun = time.monotonic()
                victim.end()
                come_back(victim, watch)
                result['restart_s'] = time.monotonic() - begun
                result['health_s'] = health_seconds(bench, trio, 0)
                victim.end()
                watch.wait(missing=1)
                result['health_degraded_s'] = health_seconds(bench, trio, 1)
                bench.record('R2', trio, result)  # before the clean-up, which takes minutes
                bench.save()
        return trio, result


def run(bench, rows):
    opts = bench.opts
    limit = min(DESCRIPTORS, resource.getrlimit(resource.RLIMIT_NOFILE)[1])
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))  # the servers inherit it
    for _ in range(opts.pairs if 'R1' in rows else 0):
        runs = {name: measure(bench, name, 3000 if opts.short else 30_000, False) for name in opts.peers if name in OWN_PEERS}
        if {'kraft', 'baseline'} <= runs.keys():
            ours, theirs = runs['kraft'][1], runs['baseline'][1]
            ours |= {'in_sync_ratio': ours['in_sync_s'] / theirs['in_sync_s'], 'pause_ratio': ours['pause_ms'] / theirs['pause_ms']}
        for trio, result in runs.values():
            bench.record('R1', trio, result)
    if 'R2' in rows and 'kraft' in opts.peers:
        measure(bench, 'kraft', 5000 if opts.short else 100_000, True)
