# SPDX-License-Identifier: Apache-2.0
"""Moving replicas.

V1  a plan for 100,000 partitions on 100 brokers: the planner alone, the whole command, and heartbeats meanwhile (Kraft only)
V2  an unthrottled move of 4 GB in 8 partitions from one broker to another; a slow disk limits every peer (see --work)
V3  a move of 16 KiB batches (Java's default) throttled to 50 MB/s beside a producer with acks=all on the same brokers (Kraft only)
"""
import json
import os
import struct
import subprocess
import time
import uuid

from brokers import HOST, kraft, wire

ROWS = ['V1', 'V2', 'V3']
FIGURES = [('planner_ms', 'planner ms, slowest case', -1), ('plan_ms', 'rebalance --plan ms', -1),
           ('heartbeat_ms_max', 'slowest heartbeat ms', -1), ('throttle_error_percent', 'rate off the throttle %', -1),
           ('p99_ratio', 'produce p99, moving / idle', -1)]
MARKS = [('V2', 'gb_per_s', 'V2 move GB/s', 1.5, None, 1, '')]
LIMITS = [('V1', 'planner_ms', 'V1 planner ms', 1000), ('V1', 'plan_ms', 'V1 rebalance --plan ms', 1000),
          ('V1', 'heartbeat_ms_max', 'V1 slowest heartbeat ms', 200),
          ('V3', 'throttle_error_percent', 'V3 rate off the throttle %', 10), ('V3', 'p99_ratio', 'V3 produce p99, moving / idle', 2)]

ALTER_PARTITION_REASSIGNMENTS, BROKER_REGISTRATION, BROKER_HEARTBEAT = 45, 62, 63
NO_TAGS = b'\0'
FEATURES = {'metadata.version': 100, 'kraft.version': 1, 'eligible.leader.replicas.version': 1, 'group.version': 1,
            'transaction.version': 2, 'share.version': 2, 'streams.version': 1, 'kraft.release': 4}
PARTITIONS = 8
THROTTLE = 50_000_000


def compact(items):
    """A short string, or a short list of encoded items, as flexible versions write it."""
    return bytes([len(items) + 1]) + (items.encode() if isinstance(items, str) else b''.join(items))


def call_flexible(client, api, body, version=0):
    """Calls an API whose response starts with a throttle time and an error code; returns the rest."""
    answer = client.call(api, version, NO_TAGS + body + NO_TAGS)
    _tags, _throttle, error = answer.take('b'), answer.i32(), answer.i16()
    if error:
        raise SystemExit(f'API {api}: error {error}')
    return answer


def admin(node, port, command):
    return [node.tool('kraft-admin'), *command.split(), '--bootstrap-server', f'{HOST}:{port}']


def register(client, node, broker):
    """Registers a broker that exists only as heartbeats, and returns the body of those."""
    listener = compact('PLAINTEXT') + compact(HOST) + struct.pack('>Hh', node.controller_port, 0) + NO_TAGS
    features = [compact(name) + struct.pack('>hh', 0, level) + NO_TAGS for name, level in FEATURES.items()]
    body = struct.pack('>i', broker) + compact(node.cluster_id) + uuid.uuid4().bytes + compact([listener]) + compact(features)
    body += compact(f'rack{broker % 5}') + struct.pack('?', False) + compact([uuid.uuid4().bytes])
    epoch = call_flexible(client, BROKER_REGISTRATION, body, version=2).i64()
    heartbeat = struct.pack('>iqq??', broker, epoch, epoch, False, False)
    call_flexible(client, BROKER_HEARTBEAT, heartbeat)
    return heartbeat


def beat_during(client, heartbeat, command, linger=0):
    """Heartbeats while a command runs, and `linger` times more; returns its milliseconds and those of the slowest heartbeat."""
    begun, slowest = time.monotonic(), 0
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
        while process.poll() is None or (linger := linger - 1) >= 0:
            sent = time.monotonic()
            call_flexible(client, BROKER_HEARTBEAT, heartbeat)
            slowest = max(slowest, time.monotonic() - sent)
            time.sleep(0.005)
    if process.returncode:
        raise SystemExit(f'{command} failed')
    return 1000 * (time.monotonic() - begun), 1000 * slowest


def plan_large_cluster(bench):
    cases = json.loads(subprocess.check_output([os.path.join(bench.opts.build, 'tests', 'bench', 'bench_planner')]))
    node = bench.single('kraft')
    node.port = node.controller_port
    node.settings |= {'process.roles': 'controller', 'listeners': f'CONTROLLER://{HOST}:{node.port}',
                      'default.replication.factor': 3, 'broker.session.timeout.ms': 600_000}
    try:
        node.start()
        kraft.wait_for('active controller', lambda: not subprocess.run(admin(node, node.port, 'rebalance --status'), capture_output=True).returncode)
        with wire.Client(node.port) as client:
            for broker in range(100, 190):
                register(client, node, broker)
            for topic in range(100):
                subprocess.check_output(admin(node, node.port, f'topics create --topic t{topic} --partitions 1000'))
            for broker in range(190, 200):
                heartbeat = register(client, node, broker)
            plan_ms, planning = beat_during(client, heartbeat, admin(node, node.port, 'rebalance --plan'))
            _, starting = beat_during(client, heartbeat, admin(node, node.port, 'rebalance --execute --throttle 1MB'), linger=200)
            _, cancelling = beat_during(client, heartbeat, admin(node, node.port, 'rebalance --cancel'))
        bench.record('V1', node, {'planner_ms': max(cases.values()), 'plan_ms': plan_ms, 'heartbeat_ms_max': max(planning, starting, cancelling)})
    finally:
        node.stop()


def filled_topic(bench, trio, size, batch_bytes=1_000_000):
    """A topic with one replica on node 1; returns its name and its bytes."""
    topic = bench.new_topic()
    trio.create_topic(topic, PARTITIONS, replicas=[1], configs={'min.insync.replicas': 1})
    with wire.Client(trio.port) as client:  # Kafka lists a leader before it serves
        kraft.wait_for('serving leader', lambda: all(client.list_offset(topic, -1, p)[0] == wire.NONE for p in range(PARTITIONS)))
    written = bench.load(trio, 'produce', '--topic', topic, '--partitions', PARTITIONS, '--batch-bytes', batch_bytes,
                         '--record-bytes', 1024, '--requests', size // batch_bytes)
    os.sync()  # writeback of the source must not fall into the move
    bench.prime(size // 2)
    return topic, written['bytes']


def move(bench, trio, size):
    topic, size = filled_topic(bench, trio, size)
    partitions = [struct.pack('>i', p) + compact([struct.pack('>i', 2)]) + NO_TAGS for p in range(PARTITIONS)]
    begun, cpu = time.monotonic(), trio.cpu()
    with wire.Client(trio.port) as client:
        call_flexible(client, ALTER_PARTITION_REASSIGNMENTS, struct.pack('>i', 30000) + compact([compact(topic) + compact(partitions) + NO_TAGS]))
    kraft.wait_for('end of the move', lambda: all(p.replicas == [2] for p in trio.partitions(topic, trio.nodes[2])), 300, 0.03)
    result = {'gb_per_s': size / 1e9 / (time.monotonic() - begun), 'cpu_s_per_gb': (trio.cpu() - cpu) / (size / 1e9)}
    bench.drop_topic(trio, topic)
    return result


def throttled_move(bench, trio, seconds):
    topic, size = filled_topic(bench, trio, THROTTLE * (seconds + 2), batch_bytes=16384)
    live = bench.new_topic()
    trio.create_topic(live, 1, replicas=[1, 2, 3])

    def p99(duration):
        return bench.load(trio, 'produce', '--topic', live, '--acks', -1, '--batch-bytes', 1024, '--record-bytes', 1024,
                          '--window', 64, '--rate', 1000, '--seconds', duration)['us_p99']
    p99(1)
    idle = p99(seconds)
    begun = time.monotonic()
    subprocess.check_output(admin(trio.nodes[0], trio.port, f'topics alter --topic {topic} --replication-factor 2 --throttle {THROTTLE}'))
    moving = p99(seconds)
    kraft.wait_for('end of the move', lambda: all(len(p.isr) == 2 for p in trio.partitions(topic)), 300, 0.03)
    rate = size / (time.monotonic() - begun)
    bench.drop_topic(trio, topic)
    bench.drop_topic(trio, live)
    return {'gb_per_s': rate / 1e9, 'throttle_error_percent': abs(100 * rate / THROTTLE - 100), 'us_p99': moving, 'p99_ratio': moving / idle}


def run(bench, rows):
    opts = bench.opts
    for _ in range(opts.pairs if 'V1' in rows and 'kraft' in opts.peers else 0):
        plan_large_cluster(bench)
    for name in [name for name in opts.peers if 'V2' in rows and name != 'null']:
        with bench.trio(name) as trio:
            move(bench, trio, 200_000_000 if opts.short else 1_000_000_000)  # warms up the JVM
            for _ in range(opts.pairs):
                bench.record('V2', trio, move(bench, trio, 500_000_000 if opts.short else 4_000_000_000))
    if 'V3' in rows and 'kraft' in opts.peers:
        with bench.trio('kraft') as trio:
            for _ in range(opts.pairs):
                bench.record('V3', trio, throttled_move(bench, trio, 4 if opts.short else 10))
