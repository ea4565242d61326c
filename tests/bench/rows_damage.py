# SPDX-License-Identifier: Apache-2.0
"""Repair and the scrubber. Only Kraft runs these rows.

D1   one flipped bit on the leader of a 4 GiB partition with three replicas: what that broker receives and writes until it is whole
D2   produce p99 at 2,000 requests/s while the scrubber reads cold segments at its default rate, and with the scrubber off
"""
import os
import signal
import subprocess
import time
from pathlib import Path

import kraft
import monitoring
import wire

MIB = 1 << 20
ROWS = ['D1', 'D2']
FIGURES = [('repair_ms', 'repair ms', -1), ('network_mb', 'MB received', -1), ('written_mb', 'MB written', -1),
           ('segments_received', 'segments received', -1), ('segments_written', 'segments written', -1), ('scrub_mb_per_s', 'scrubbed MB/s', 1),
           ('us_p99_unscrubbed', 'p99 us without the scrubber', -1), ('scrub_factor', 'p99 with / without the scrubber', -1)]
LIMITS = [('D1', 'segments_received', 'D1 segments received', 1), ('D2', 'scrub_factor', 'D2 p99 with / without the scrubber', 1.5)]
RATE = 'kraft.log.scrub.bytes.per.second'
LARGE_BATCHES = ['--batch-bytes', MIB, '--record-bytes', 1024, '--window', 5]


def listen(node):
    node.http_port, = kraft.free_ports(1)
    node.settings['http.listener'] = f'{kraft.HOST}:{node.http_port}'


def metric(node, name):
    return sum(monitoring.Metrics(node).values(name))


def admin(node, *args):
    return [node.tool('kraft-admin'), *map(str, args), '--bootstrap-server', f'{kraft.HOST}:{node.port}']


def segments(node, topic):
    return sorted(Path(node.dir, 'data', f'{topic}-0').glob('*.log'))


def written(node):
    """Bytes that the process has sent to the disk; tmpfs does not count."""
    lines = Path(f'/proc/{node.process.pid}/io').read_text().splitlines()
    return int(dict(line.split(': ') for line in lines)['write_bytes'])


def flip_middle(path):
    with open(path, 'r+b') as f:
        position = path.stat().st_size // 2 + 4096
        os.pwrite(f.fileno(), bytes([os.pread(f.fileno(), 1, position)[0] ^ 1]), position)
        os.fsync(f)


def repair_once(trio, topic):
    """The clock runs from the discovery. The bytes received include metadata and the verification's requests."""
    node = trio.nodes[trio.partitions(topic)[0].leader - 1]
    segment = segments(node, topic)[1]
    size = segment.stat().st_size
    flip_middle(segment)
    names = ('kraft_damage_found_total', 'kraft_repairs_total', 'kraft_net_received_bytes_total')
    (found, repairs, received), wrote = [metric(node, name) for name in names], written(node)
    with subprocess.Popen(admin(node, 'partitions', 'verify', '--topic', topic, '--wait', 120), stdout=subprocess.DEVNULL) as verify:
        kraft.wait_for('the discovery', lambda: metric(node, names[0]) > found, 120)
        begun = time.monotonic()
        kraft.wait_for('the repair', lambda: metric(node, names[1]) > repairs and not metric(node, 'kraft_damaged_replicas'), 120)
        seconds = time.monotonic() - begun
    assert verify.returncode == 0
    trio.wait_in_sync(topic)
    received, wrote = metric(node, names[2]) - received, written(node) - wrote
    return {'repair_ms': seconds * 1000, 'network_mb': received / 1e6, 'written_mb': wrote / 1e6,
            'segments_received': received / size, 'segments_written': wrote / size}


def repair(bench):
    segment_mib = 32 if bench.opts.short else 1024
    trio, topic = bench.trio('kraft', {RATE: 0}), bench.new_topic()
    for node in trio.nodes:
        listen(node)
    with trio:
        trio.create_topic(topic, 1, [1, 2, 3], {'segment.bytes': segment_mib * MIB})
        bench.load(trio, 'produce', '--topic', topic, *LARGE_BATCHES, '--acks', -1, '--requests', 4 * segment_mib)
        os.sync()
        for _ in range(bench.opts.pairs):
            bench.record('D1', trio, repair_once(trio, topic))


def evict(paths):
    for path in paths:
        with open(path) as f:
            os.fsync(f)
            os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def latency(bench, node):
    seconds, mebibytes = (2, 128) if bench.opts.short else (10, 1024)
    with wire.Client(node.port) as client:
        client.create_topics(['old'], configs=[('segment.bytes', str(mebibytes // 8 * MIB))])
    bench.load(node, 'produce', '--topic', 'old', *LARGE_BATCHES, '--requests', mebibytes)
    evict(segments(node, 'old'))
    load = ['produce', '--topic', 'latency', '--batch-bytes', 1024, '--record-bytes', 1024, '--window', 64, '--rate', 2000]
    bench.load(node, *load, '--create', '--seconds', 1)

    def measure(*change):
        subprocess.run(admin(node, 'configs', 'alter', '--broker', node.id, *change), stdout=subprocess.DEVNULL, check=True)
        time.sleep(1.2)  # the scrubber notices it within a second
        before = metric(node, 'kraft_scrub_bytes_total')
        result = bench.load(node, *load, '--seconds', seconds)
        return result | {'scrub_mb_per_s': (metric(node, 'kraft_scrub_bytes_total') - before) / 1e6 / result['seconds']}

    for _ in range(bench.opts.pairs):
        off, on = measure('--set', f'{RATE}=0'), measure('--delete', RATE)
        assert off['scrub_mb_per_s'] == 0 < on['scrub_mb_per_s']
        bench.record('D2', node, on | {'us_p99_unscrubbed': off['us_p99'], 'scrub_factor': on['us_p99'] / off['us_p99']})


def run(bench, rows):
    if 'kraft' not in bench.opts.peers:
        return
    if 'D1' in rows:
        repair(bench)
    if 'D2' in rows:
        node = bench.single('kraft')
        listen(node)
        node.settings['kraft.log.scrub.interval.ms'] = 1000
        try:
            node.start()
            kraft.wait_for('a live broker', lambda: kraft.live_brokers(node.port))
            latency(bench, node)
        finally:
            node.stop(signal.SIGKILL)
