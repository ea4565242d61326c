# SPDX-License-Identifier: Apache-2.0
"""Steady loads from `kraft-admin bench` on three nodes: three replicas, acks=all, records of 1,000 bytes, leaders on every node.

L3   end-to-end latency at rising rates, until the cluster cannot keep up; each rate is reported as a row, such as L3-20MB
P10  the highest produce rate over a minute, after the page cache has filled, with rolls and retention
Q3   a soak of --soak-seconds at a light load, with rolls, retention and three kinds of consumer; only Kraft

They run once per peer, whatever --pairs says.
"""
import contextlib
import glob
import json
import os
import statistics
import subprocess
import sys
import time

MB = 1_000_000
ROWS = ['L3', 'P10', 'Q3']
FIGURES = [('achieved', 'share of the offered rate', 1), ('slowest_gb_per_s', 'GB/s in the slowest 10 s', 1),
           ('memory_growth', 'anonymous memory, end over start', -1), ('descriptor_growth', 'descriptors, end over start', -1),
           ('p99_growth', 'p99, end over start', -1), ('descriptors', 'descriptors', -1), ('cores', 'cores used by the nodes', -1)]
LIMITS = [('Q3', 'memory_growth', 'Q3 memory growth', 1.1), ('Q3', 'descriptor_growth', 'Q3 descriptor growth', 1.1),
          ('Q3', 'p99_growth', 'Q3 p99 growth', 1.5)]
SETTINGS = {'log.retention.check.interval.ms': 1000, 'group.initial.rebalance.delay.ms': 0}
SWEEP_MB_PER_S = [1, 2, 5, 10, 20, 50, 100, 200, 500]
OVERLOADED = 0.8  # a sweep ends below this share of the offered rate; one late record can cost a few percent
SOAK_SAMPLES = 30


def admin(bench, trio, *args):
    return [os.path.join(bench.opts.build, 'tools', 'kraft-admin'), '--bootstrap-server', trio.bootstrap, *map(str, args)]


def bench_command(bench, trio, *args):
    return admin(bench, trio, 'bench', *args, '--quiet', '--output', 'json')


def retention(segment_bytes, partition_bytes):
    return {'segment.bytes': segment_bytes, 'retention.bytes': partition_bytes, 'file.delete.delay.ms': 100}


def latencies(meter):
    return {f'us_{name}': value for name, value in (meter['latency_us'] or {}).items()}


def sweep_point(bench, trio, mb_per_s, seconds):
    """None if the cluster was so overloaded that the warm-up did not finish."""
    command = bench_command(bench, trio, '--rate', f'{mb_per_s}MB', '--warmup', 1, '--duration', seconds, '--timeout', 10)
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True)
    if not done.stdout:
        return None
    meter = json.loads(done.stdout)['end_to_end']
    return {'achieved': meter['bytes_per_second'] / (mb_per_s * MB), **latencies(meter)}


def sweep(bench, trio):
    seconds = 1 if bench.opts.short else 4
    if trio.name == 'kafka':
        sweep_point(bench, trio, 5, 8 * seconds)  # warms the JVMs
    for mb_per_s in SWEEP_MB_PER_S[::3] if bench.opts.short else SWEEP_MB_PER_S:
        result = sweep_point(bench, trio, mb_per_s, seconds) or {'achieved': 0}
        bench.record(f'L3-{mb_per_s}MB', trio, result)
        if result['achieved'] < OVERLOADED:
            break


def sustained(bench, trio):
    """Retention keeps 13 GB on the three nodes, far more than the kernel leaves dirty, so every byte reaches the disk."""
    warmup, seconds, interval = (1, 2, 1) if bench.opts.short else (20, 60, 10)
    configs = [f'--config={key}={value}' for key, value in retention(128 * MB, 700 * MB).items()]
    before, begun = trio.cpu(), time.monotonic()
    result = json.loads(subprocess.check_output(bench_command(
        bench, trio, 'produce', '--rate', 'max', '--partitions', 6, '--batch-bytes', MB // 2, *configs,
        '--warmup', warmup, '--duration', seconds, '--interval', interval)))
    rates = [row['produce']['bytes_per_second'] / 1e9 for row in result['intervals']]
    bench.record('P10', trio, {'gb_per_s': result['produce']['bytes_per_second'] / 1e9, 'slowest_gb_per_s': min(rates),
                               'cores': (trio.cpu() - before) / (time.monotonic() - begun), 'rates': rates, 'retries': result['retries']})


@contextlib.contextmanager
def running(command, **options):
    with subprocess.Popen(command, **options) as process:
        try:
            yield process
        finally:
            process.terminate()


def sample(trio):
    """Memory and descriptors are the sums over the nodes."""
    rss, anon = map(sum, zip(*(node.memory() for node in trio.nodes), strict=True))
    disk = 0
    for path in (path for node in trio.nodes for path in glob.glob(f'{node.dir}/data/*/*')):
        with contextlib.suppress(FileNotFoundError):
            disk += os.stat(path).st_blocks * 512
    return {'rss_mib': rss, 'anon_mib': anon, 'descriptors': sum(len(os.listdir(f'/proc/{n.process.pid}/fd')) for n in trio.nodes),
            'disk_gb': disk / 1e9, 'load': os.getloadavg()[0]}


def soak_interval(bench, trio, until):
    """A new group member follows the topic, and another consumer reads old segments for a second."""
    with running(admin(bench, trio, 'consume', '--topic', 'soak', '--group', 'soak'), stdout=subprocess.DEVNULL) as member:
        subprocess.run(bench_command(bench, trio, 'consume', '--existing-topic', 'soak', '--rate', '20MB', '--warmup', 0, '--duration', 1),
                       check=True, stdout=subprocess.DEVNULL)
        time.sleep(max(0, until - time.monotonic()))
        assert member.poll() is None, 'the group member has failed'
        return sample(trio)


def growth(samples, key):
    """The last sixth over the second sixth. Retention begins during the first."""
    part = len(samples) // 6
    return statistics.median(s[key] for s in samples[-part:]) / statistics.median(s[key] for s in samples[part:2 * part])


def print_samples(samples):
    keys = ['seconds', 'rss_mib', 'anon_mib', 'descriptors', 'disk_gb', 'us_p50', 'us_p99', 'us_p999', 'load']
    for cells in [keys, ['---'] * len(keys), *([round(s[key], 1) for key in keys] for s in samples)]:
        print('| ' + ' | '.join(map(str, cells)) + ' |', file=sys.stderr)


def soak(bench, trio):
    """Each of the 12 partitions rolls every 10 s and keeps 80 s, which is 1.3 GB on the three nodes."""
    interval, warmup = max(2, bench.opts.soak_seconds // SOAK_SAMPLES), 2
    count = max(6, bench.opts.soak_seconds // interval)
    trio.create_topic('soak', 12, configs=retention(4 * MB, 32 * MB))
    command = bench_command(bench, trio, '--existing-topic', 'soak', '--rate', '5MB', '--linger', 20, '--warmup', warmup,
                            '--duration', count * interval + 1, '--interval', interval)
    samples, cpu, begun = [], trio.cpu(), time.monotonic() + warmup
    with running(command, stdout=subprocess.PIPE) as load:
        time.sleep(warmup)
        while len(samples) < count and load.poll() is None:
            samples.append(soak_interval(bench, trio, begun + (len(samples) + 1) * interval))
        output = load.communicate()[0]
    if load.returncode != 0:
        raise SystemExit(f'Q3: the load failed after {len(samples)} samples: {samples}')
    result = json.loads(output)
    assert result['end_to_end']['records'] >= result['produce']['records'], 'acknowledged records were not read'
    for row, measured in zip(samples, result['intervals'], strict=False):
        row |= {'seconds': measured['elapsed_ms'] // 1000, **latencies(measured['end_to_end'])}
    samples = [row for row in samples if 'us_p99' in row]
    print_samples(samples)
    bench.record('Q3', trio, {'memory_growth': growth(samples, 'anon_mib'), 'descriptor_growth': growth(samples, 'descriptors'),
                              'p99_growth': growth(samples, 'us_p99'), 'cores': (trio.cpu() - cpu) / (time.monotonic() - begun),
                              **samples[-1], **latencies(result['end_to_end']), 'samples': samples,
                              'retries': result['retries'], 'leader_changes': result['leader_changes']})


def run(bench, rows):
    loads = [load for row, load in (('L3', sweep), ('P10', sustained)) if row in rows]
    for name in (peer for peer in bench.opts.peers if loads and peer != 'null'):
        with bench.trio(name, SETTINGS | ({'log.initial.task.delay.ms': 0} if name == 'kafka' else {})) as trio:
            for load in loads:
                load(bench, trio)
    if 'Q3' in rows and 'kraft' in bench.opts.peers:
        with bench.trio('kraft', SETTINGS) as trio:
            soak(bench, trio)
