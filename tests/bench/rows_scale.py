# SPDX-License-Identifier: Apache-2.0
"""Large clusters on default settings (Kraft only). Use --work /dev/shm; --short makes each a fraction of its size.

C1  6 and 60 real brokers with consoles, each with 360 replicas and 100 groups: idle traffic, memory and connections; needs `ss`
C2  three controllers, 500 scripted brokers and a million partitions: a drain's plan, a lost zone and a change of controller
C3  the idle controller's longest turn with 20,000 and 200,000 partitions, on 100 scripted brokers
C4  until a frozen one of 12 real brokers is fenced, with 36,000 and 360,000 partitions
"""
import contextlib
import resource
import statistics
import tempfile
import time
import types
from collections.abc import Iterator
from typing import Any

from brokers import HOST, kraft, wire

# isort: split
import large
import monitoring

ROWS = ['C1', 'C2', 'C3', 'C4']
FIGURES = [(key, label, -1) for key, label in {
    'few_mb_per_s': 'idle MB/s, 6 brokers', 'idle_mb_per_s': 'idle MB/s', 'few_mib': 'MiB of a broker among 6', 'broker_mib': 'MiB of a broker',
    'memory_growth': 'memory, many / few', 'connections': 'idle connections', 'busy_connections': 'connections after writes',
    'console_s': 'to open the console s', 'drain_plan_s': "a drain's plan s", 'plan_turn_ms': 'longest turn meanwhile ms',
    'zone_leaders_s': "to move a lost zone's leaders s", 'zone_s': 'until it has left its ISRs s', 'zone_cpu_s': "the loop's CPU for that s",
    'zone_turn_ms': 'longest turn meanwhile, zone ms', 'change_s': 'change of controller s',
    'stray_elections': 'needless elections', 'stray_fencings': 'needless fencings', 'controller_mib': 'MiB of the controller',
    'small_turn_ms': 'longest idle turn, small ms', 'turn_ms': 'longest idle turn ms', 'turn_growth': 'longest turn, large / small',
    'small_fence_s': 'to fence, small s', 'fence_s': 'to fence s', 'fence_growth': 'to fence, large / small'}.items()]
LIMITS = [('C1', 'idle_mb_per_s', 'C1 idle MB/s', 1), ('C1', 'memory_growth', 'C1 memory among 60 / among 6', 2),
          ('C1', 'connections', 'C1 idle connections', 7500), ('C2', 'stray_elections', 'C2 needless elections', 0),
          ('C2', 'stray_fencings', 'C2 needless fencings', 0), ('C2', 'zone_s', 'C2 s until a lost zone has left its ISRs', 60),
          ('C2', 'zone_turn_ms', 'C2 longest turn meanwhile ms', 500), ('C3', 'turn_growth', 'C3 longest turn, 200,000 / 20,000 partitions', 2),
          ('C4', 'fence_growth', 'C4 time to fence, 360,000 / 36,000 partitions', 3)]

Figures = dict[str, float]
SETTLE_S = 35  # until the leaders are known to be still, and the connections for lag have closed
TOPIC_PARTITIONS = 100


@contextlib.contextmanager
def timed(figures: Figures, key: str) -> Iterator[None]:
    begun = time.monotonic()
    yield
    figures[key] = time.monotonic() - begun


def idle_cluster(brokers: int) -> Figures:
    with kraft.Cluster() as cluster:
        controllers, nodes = large.start(cluster, 3, brokers)
        large.create_topics(controllers, range(6 * brokers), 20)
        large.commit_groups(nodes, 100 * brokers, 6 * brokers, 20)
        time.sleep(SETTLE_S)
        before, begun = large.received(cluster.nodes), time.monotonic()
        time.sleep(15)
        after = large.received(cluster.nodes)
        figures = {'idle_mb_per_s': sum(count - before.get(end, 0) for end, count in after.items()) / 1e6 / (time.monotonic() - begun),
                   'connections': len(after) / 2, 'broker_mib': statistics.mean(node.memory_kib()[1] for node in nodes) / 1024}
        for node in nodes:
            with wire.Client(node.port) as client:
                next((t, p) for t in range(6 * brokers) for p in range(20) if client.produce(f't{t}', wire.batch(), p)[0] == wire.NONE)
        time.sleep(11)
        figures['busy_connections'] = len(large.received(cluster.nodes)) / 2
        with timed(figures, 'console_s'):
            assert monitoring.get(nodes[0], '/api/v1/overview')['traffic']
        return figures


def real_brokers(short: bool) -> Figures:
    few, many = idle_cluster(6), idle_cluster(18 if short else 60)
    return many | {'few_mb_per_s': few['idle_mb_per_s'], 'few_mib': few['broker_mib'], 'memory_growth': many['broker_mib'] / few['broker_mib']}


def longest_idle_turn(node: kraft.Node, times: int = 3) -> float:
    """Of ten seconds, in which every periodic task runs; the median of several."""
    def once() -> float:
        with large.turns(node) as turns:
            time.sleep(10)
        return max(turns)
    return statistics.median(once() for _ in range(times))


def scripted_brokers(short: bool) -> Figures:
    with kraft.Cluster() as cluster:
        controllers, _ = large.start(cluster, 3, 0)
        with large.Scripted(cluster, controllers, 100 if short else 500) as brokers:
            large.create_topics(controllers, range(20 * len(brokers.ids)), TOPIC_PARTITIONS)
            term = brokers.term
            figures = {'turn_ms': longest_idle_turn(brokers.active(), 1)}
            with large.turns(brokers.active()) as turns, timed(figures, 'drain_plan_s'):
                kraft.admin(f'{HOST}:{brokers.active().controller_port}', 'brokers', 'drain', str(brokers.ids[0]), '--dry-run', timeout=300)
            figures['plan_turn_ms'] = max(turns)
            zone = set(brokers.ids[2::large.ZONES])
            clock = large.loop_clock(brokers.active())
            cpu_ns = int(clock.read_text().split()[0])
            with large.turns(brokers.active()) as turns, timed(figures, 'zone_s'):
                with timed(figures, 'zone_leaders_s'):
                    brokers.freeze(zone)
                    kraft.wait_for('a zone without leaders', lambda: zone <= large.departed(controllers)[0], 300, 0.25)
                kraft.wait_for('a zone outside the ISRs', lambda: zone <= large.departed(controllers)[1], 300, 0.25)
            figures['zone_cpu_s'] = (int(clock.read_text().split()[0]) - cpu_ns) / 1e9
            time.sleep(5)
            old = brokers.active()
            figures |= {'zone_turn_ms': max(turns), 'stray_elections': brokers.term - term, 'controller_mib': old.memory_kib()[1] / 1024}
            with timed(figures, 'change_s'):
                old.kill()
                kraft.wait_for('a new controller', lambda: all(brokers.served[b] == brokers.leader != old.id for b in set(brokers.ids) - zone), 120)
            time.sleep(10)  # a session
            return figures | {'stray_fencings': len(large.fencings(controllers).keys() - zone)}


def idle_controller(short: bool) -> Figures:
    topics = 50 if short else 200
    with kraft.Cluster() as cluster:
        controllers, _ = large.start(cluster, 1, 0)
        with large.Scripted(cluster, controllers, 100):
            large.create_topics(controllers, range(topics), TOPIC_PARTITIONS)
            small = longest_idle_turn(controllers[0])
            large.create_topics(controllers, range(topics, 10 * topics), TOPIC_PARTITIONS)
            grown = longest_idle_turn(controllers[0])
    return {'small_turn_ms': small, 'turn_ms': grown, 'turn_growth': grown / small}


def wait_until_quiet(nodes: list[kraft.Node]) -> None:
    def cpu() -> float:
        return sum(time.clock_gettime(~node.process.pid << 3 | 2) for node in nodes)  # the id of that process's CPU clock

    def is_quiet() -> bool:
        before = cpu()
        time.sleep(3)
        return cpu() - before < 1
    kraft.wait_for('a quiet cluster', is_quiet, 600)


def time_to_fence(topics: int) -> float:
    with kraft.Cluster() as cluster:
        controllers, nodes = large.start(cluster, 1, 12, {'kraft.failover.silence.ms': 250})  # the default's wait would hide the growth
        large.create_topics(controllers, range(topics), TOPIC_PARTITIONS)
        wait_until_quiet(cluster.nodes)
        time.sleep(20)  # the patience of the probes has grown under that load
        victim = next(node for node in nodes if node.id not in large.fencings(controllers))
        with kraft.frozen(victim):
            begun = time.monotonic()
            kraft.wait_for('a fencing', lambda: victim.id in large.fencings(controllers), 120, 0.02)
            return time.monotonic() - begun


def frozen_broker(short: bool) -> Figures:
    topics = 36 if short else 360
    small, grown = time_to_fence(topics), time_to_fence(10 * topics)
    return {'small_fence_s': small, 'fence_s': grown, 'fence_growth': grown / small}


def run(bench: Any, rows: list[str]) -> None:
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    usual = kraft.BUILD, tempfile.tempdir
    builds = {'kraft': bench.opts.programs, 'baseline': bench.opts.baseline}
    try:
        for row, measure in zip(ROWS, (real_brokers, scripted_brokers, idle_controller, frozen_broker), strict=True):
            for peer in [name for name in bench.opts.peers if name in builds and row in rows] * bench.opts.pairs:
                kraft.BUILD, tempfile.tempdir = builds[peer], bench.work
                bench.record(row, types.SimpleNamespace(name=peer), measure(bench.opts.short))
    finally:
        kraft.BUILD, tempfile.tempdir = usual
