# SPDX-License-Identifier: Apache-2.0
"""The autopilot.

V4  decisions for 100,000 partitions on 100 brokers that exist only as reports, and heartbeats meanwhile (Kraft only)
V5  one of five brokers is killed: from the timeout to full replication, over the time that its bytes take at the throttle
V6  three brokers grow to four at the default throttle: bytes copied, and the p99 of a producer with acks=all meanwhile
V7  another program fills a broker's disk: until the partitions that it leads and follows accept writes; needs user namespaces
V8  all nodes restart, with default settings: until the leaders are even
"""
import collections
import glob
import json
import os
import shutil
import signal
import struct
import subprocess
import time
import uuid

from brokers import HOST, kraft, wire
from rows_moves import BROKER_HEARTBEAT, NO_TAGS, THROTTLE, admin, call_flexible, register

ROWS = ['V4', 'V5', 'V6', 'V7', 'V8']
FIGURES = [('fill_ms', 'decision to fill 10 brokers ms', -1), ('heal_ms', 'decision to replace 10 brokers ms', -1),
           ('heartbeat_ms_max', 'slowest heartbeat ms', -1), ('heal_ratio', 'time to heal / bytes over throttle', -1),
           ('copied_ratio', 'bytes copied / necessary', -1), ('accepted_s', 'writes accepted after s', -1),
           ('even_s', 'leaders even after s', -1)]
MARKS = []
LIMITS = [('V4', 'fill_ms', 'V4 decision to fill ms', 1000), ('V4', 'heal_ms', 'V4 decision to heal ms', 1000),
          ('V4', 'heartbeat_ms_max', 'V4 slowest heartbeat ms', 200), ('V5', 'heal_ratio', 'V5 time to heal / bytes over throttle', 1.5),
          ('V6', 'copied_ratio', 'V6 bytes copied / necessary', 1.1), ('V6', 'p99_ratio', 'V6 produce p99, filling / idle', 4),
          ('V7', 'accepted_s', 'V7 writes accepted after s', 2), ('V8', 'even_s', 'V8 leaders even after s', 60)]

DESCRIBE_REPLICAS, REPORT_LOAD = 20000, 20026
DISK_BYTES, NEWEST_OFFSET = 1 << 44, 1 << 62
DECISIONS = 5  # seconds of each case
DEAD_AFTER_S, PARTITIONS = 2, 12
QUICK = {'kraft.autopilot.interval.ms': 200, 'kraft.autopilot.dead.after.ms': 1000 * DEAD_AFTER_S, 'kraft.autopilot.disk.high.percent': 100}


def varint(number):
    return bytes([number]) if number < 0x80 else bytes([number & 0x7f | 0x80]) + varint(number >> 7)


def read_varint(r):
    byte = r.take('B')
    return byte if byte < 0x80 else byte & 0x7f | read_varint(r) << 7


def read_list(r, item):
    return [item() for _ in range(read_varint(r) - 1)]


def read_bytes(r, count):
    return bytes(r.take('B') for _ in range(count))


def skip_tags(r):
    for _ in range(read_varint(r)):
        read_varint(r)
        read_bytes(r, read_varint(r))


def replica_reports(client):
    """The encoded replicas of each broker, with sizes from 1 MiB to 1 GiB and some traffic."""
    r = client.call(DESCRIBE_REPLICAS, 0, NO_TAGS + b'\0' + struct.pack('>i', -1) + NO_TAGS)
    reports = collections.defaultdict(list)

    def text():
        return read_bytes(r, read_varint(r) - 1)

    def partition(topic):
        index, leader = r.i32(), r.i32()
        replicas, *_ = [read_list(r, r.i32) for _ in range(7)]
        skip_tags(r)
        for broker in replicas:
            rate = 1000 * (broker == leader)
            reports[broker].append(topic + struct.pack('>iiiqqqq??', index, 0, -1, 1 << 20 + index % 11, rate, rate, -1, False, False) + NO_TAGS)

    def topic():
        _name, topic_id, _min_isr = text(), read_bytes(r, 16), r.i32()
        read_list(r, lambda: partition(topic_id))
        skip_tags(r)
    skip_tags(r), r.i16(), text()
    read_list(r, lambda: (r.i32(), text(), read_bytes(r, 12), skip_tags(r)))
    read_list(r, topic)
    return reports


def load_report(heartbeat, replicas):
    disk = uuid.uuid4().bytes + struct.pack('>iqqq?', 0, DISK_BYTES, DISK_BYTES // 2, 0, False) + NO_TAGS
    return (NO_TAGS + heartbeat[:12] + struct.pack('>q', NEWEST_OFFSET) + varint(2) + disk +
            varint(len(replicas) + 1) + b''.join(replicas) + varint(1) + NO_TAGS)


def watch(node, client, beats, reports, goal):
    """Reports once a second until the goal has been proposed a few times; returns the slowest decision and heartbeat in ms."""
    decisions, slowest, deadline = [], 0, time.monotonic() + 90
    while len(decisions) < DECISIONS:
        if time.monotonic() > deadline:
            raise SystemExit(f'the autopilot does not propose to {goal}')
        for broker, heartbeat in beats.items():
            client.call(REPORT_LOAD, 0, reports[broker])
            time.sleep(0.005)
            sent = time.monotonic()
            call_flexible(client, BROKER_HEARTBEAT, heartbeat)
            slowest = max(slowest, time.monotonic() - sent)
        status = json.loads(subprocess.check_output(admin(node, node.port, 'autopilot --output json')))
        if status['proposal'] and status['proposal']['goal'] == goal:
            decisions.append(status['decision_ms'])
    return max(decisions), 1000 * slowest


def decide_for_large_cluster(bench):
    node = bench.single('kraft')
    node.port = node.controller_port
    node.settings |= {'process.roles': 'controller', 'listeners': f'CONTROLLER://{HOST}:{node.port}',
                      'default.replication.factor': 3, 'broker.session.timeout.ms': 600_000,
                      'kraft.autopilot.interval.ms': 1000, 'kraft.autopilot.dead.after.ms': 4000}
    try:
        node.start()
        kraft.wait_for('active controller', lambda: not subprocess.run(
            admin(node, node.port, 'autopilot mode advise'), capture_output=True, check=False).returncode)
        with wire.Client(node.port, timeout=60) as client:
            beats = {broker: register(client, node, broker) for broker in range(100, 190)}
            for topic in range(10 if bench.opts.short else 100):
                subprocess.check_output(admin(node, node.port, f'topics create --topic t{topic} --partitions 1000'))
            beats |= {broker: register(client, node, broker) for broker in range(190, 200)}
            replicas = replica_reports(client)
            reports = {broker: load_report(heartbeat, replicas[broker]) for broker, heartbeat in beats.items()}
            fill_ms, filling = watch(node, client, beats, reports, 'fill brokers')
            for broker in range(100, 150, 5):
                call_flexible(client, BROKER_HEARTBEAT, beats.pop(broker)[:-2] + struct.pack('??', True, False))
            heal_ms, healing = watch(node, client, beats, reports, 'replace lost replicas')
        bench.record('V4', node, {'fill_ms': fill_ms, 'heal_ms': heal_ms, 'heartbeat_ms_max': max(filling, healing)})
    finally:
        node.stop()


def run_admin(trio, command):
    return subprocess.check_output(admin(trio.nodes[0], trio.port, command))


def fill(bench, trio, size):
    """A topic with three replicas, led by node 1, and `size` bytes in each partition."""
    trio.create_topic('filled', PARTITIONS, replicas=[1, 2, 3])
    bench.load(trio, 'produce', '--topic', 'filled', '--partitions', PARTITIONS, '--acks', -1, '--batch-bytes', 16384,
               '--record-bytes', 1024, '--requests', PARTITIONS * size // 16384)
    os.sync()


def stored_bytes(nodes):
    """Of that topic, with the replicas that wait for their deletion."""
    return sum(os.path.getsize(path) for node in nodes for path in glob.glob(f'{node.dir}/data/filled-*/*.log'))


def produce_steadily(bench, trio, seconds):
    return bench.load(trio, 'produce', '--topic', 'live', '--acks', -1, '--batch-bytes', 1024, '--record-bytes', 1024,
                      '--window', 64, '--rate', 1000, '--seconds', seconds)['us_p99']


def heal(bench):
    throttle, seconds = THROTTLE // 5, 4 if bench.opts.short else 10
    with bench.trio('kraft', QUICK | {'kraft.autopilot.throttled.rate': throttle}) as trio:
        trio.add_broker()
        trio.add_broker()
        fill(bench, trio, throttle * seconds // PARTITIONS)
        trio.create_topic('live', 1, replicas=[1, 2, 4])
        lost = stored_bytes(trio.nodes[2:3])
        trio.nodes[2].end(signal.SIGKILL)
        due = time.monotonic() + DEAD_AFTER_S

        def healed():
            produce_steadily(bench, trio, 0.1)
            return all(len(p.isr) == 3 and 3 not in p.replicas for p in trio.partitions('filled'))
        kraft.wait_for('full replication', healed, 120, 0)
        bench.record('V5', trio, {'heal_ratio': (time.monotonic() - due) / (lost / throttle)})


def grow(bench):
    seconds, moved = 3 if bench.opts.short else 8, 3 * PARTITIONS // 4
    with bench.trio('kraft', QUICK | {'log.segment.delete.delay.ms': 600_000}) as trio:
        fill(bench, trio, THROTTLE * (seconds + 1) // moved)
        trio.create_topic('live', 1, replicas=[1, 2, 3])
        run_admin(trio, 'autopilot unpin filled')
        run_admin(trio, 'autopilot pin live')  # the load generator follows no leader
        before = stored_bytes(trio.nodes)
        trio.add_broker()
        produce_steadily(bench, trio, 1)
        idle = produce_steadily(bench, trio, seconds)
        bench.prime(THROTTLE * seconds)
        run_admin(trio, 'autopilot mode balance')
        kraft.wait_for('the first copy', lambda: stored_bytes(trio.nodes[3:]), 60, 0.05)
        filling = produce_steadily(bench, trio, seconds)

        def even():
            status = json.loads(run_admin(trio, 'autopilot --output json'))
            return not status['doing'] and all(max(counts := [b[key] for b in status['brokers']]) - min(counts) <= 1 for key in ('replicas', 'leaders'))
        kraft.wait_for('even brokers', even, 120, 0.2)
        copied_ratio = (stored_bytes(trio.nodes) - before) / (before / 4)
        bench.record('V6', trio, {'copied_ratio': copied_ratio, 'us_p99': filling, 'p99_ratio': filling / idle})


def fill_disk(bench):
    trio = bench.trio('kraft')
    node, batch = trio.nodes[2], wire.batch([b'x' * 500_000])
    disk, command = f'{node.dir}/disk', node.command()
    node.settings |= {'metadata.log.dir': f'{node.dir}/data', 'log.dirs': f'{disk}/logs'}
    node.command = lambda: ['unshare', '-rm', 'sh', '-c', 'mount -t tmpfs -o size=100m none "$0" && exec "$@"', disk, *command]

    def accepts(topic):
        with wire.Client(trio.nodes[trio.partitions(topic)[0].leader - 1].port, timeout=40) as client:
            return client.produce(topic, batch, 0, -1, timeout=30000)[0] == wire.NONE
    with trio:
        topics = {'leads': [3, 1, 2], 'follows': [1, 2, 3]}
        for topic, replicas in topics.items():
            trio.create_topic(topic, 1, replicas=replicas)
            kraft.wait_for('a first write', lambda topic=topic: accepts(topic))
        inside = f'/proc/{node.process.pid}/root{disk}'
        with open(f'{inside}/other', 'wb') as other:
            os.posix_fallocate(other.fileno(), 0, shutil.disk_usage(inside).free)
        filled = time.monotonic()
        for topic in topics:
            kraft.wait_for('a write beside the full disk', lambda topic=topic: accepts(topic), 60, 0.01)
        bench.record('V7', trio, {'accepted_s': time.monotonic() - filled})


def restart(bench):
    with bench.trio('kraft') as trio:
        trio.create_topic('even', 42)
        for node in trio.nodes:
            node.end(signal.SIGKILL)
        begun = time.monotonic()
        for node in trio.nodes:
            node.launch()
        trio.wait_ready()
        trio.wait_in_sync('even')
        kraft.wait_for('even leaders', lambda: all(p.leader == p.replicas[0] for p in trio.partitions('even')), 400, 0.1)
        bench.record('V8', trio, {'even_s': time.monotonic() - begun})


def run(bench, rows):
    for row, measure in zip(ROWS, (decide_for_large_cluster, heal, grow, fill_disk, restart), strict=True):
        for _ in range(bench.opts.pairs if row in rows and 'kraft' in bench.opts.peers else 0):
            measure(bench)
