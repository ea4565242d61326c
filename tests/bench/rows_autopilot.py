# SPDX-License-Identifier: Apache-2.0
"""The autopilot.

V4  decisions for 100,000 partitions on 100 brokers that exist only as reports, and heartbeats meanwhile (Kraft only)
"""
import collections
import json
import struct
import subprocess
import time
import uuid

from brokers import HOST, kraft, wire
from rows_moves import BROKER_HEARTBEAT, NO_TAGS, admin, call_flexible, register

ROWS = ['V4']
FIGURES = [('fill_ms', 'decision to fill 10 brokers ms', -1), ('heal_ms', 'decision to replace 10 brokers ms', -1),
           ('heartbeat_ms_max', 'slowest heartbeat ms', -1)]
MARKS = []
LIMITS = [('V4', 'fill_ms', 'V4 decision to fill ms', 1000), ('V4', 'heal_ms', 'V4 decision to heal ms', 1000),
          ('V4', 'heartbeat_ms_max', 'V4 slowest heartbeat ms', 200)]

DESCRIBE_REPLICAS, REPORT_LOAD = 20000, 20026
DISK_BYTES, NEWEST_OFFSET = 1 << 44, 1 << 62
DECISIONS = 5  # seconds of each case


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


def run(bench, rows):
    for _ in range(bench.opts.pairs if 'V4' in rows and 'kraft' in bench.opts.peers else 0):
        decide_for_large_cluster(bench)
