# SPDX-License-Identifier: Apache-2.0
"""Rows on one node about stock clients, compression, syncs and cold reads. The null broker takes no part.

P5j  records of 100 bytes from Kafka's ProducerPerformance, on default settings
P5r  the same from librdkafka, through kcat
P8   LZ4 batches of 64 KiB that compress 2.5 times, 5 in flight; GB/s counts compressed bytes
P9   flush.messages=1, acks=all, 1 KiB requests over 100 partitions, 64 in flight on one connection
P9b  the same with one connection per partition and one request in flight on each
F4   one consumer reads segments that are not in the page cache
F5   produce p99 at 50 MB/s beside four such consumers, over p99 alone
"""
import concurrent.futures
import contextlib
import functools
import glob
import os
import re
import signal
import subprocess
import threading
import time

from brokers import HOST, Kafka, kraft
from warm_up import warm_up

MIB = 1 << 20
ROWS = ['P5j', 'P5r', 'P8', 'P9', 'P9b', 'F4', 'F5']
FIGURES = [('records_per_s', 'records/s', 1), ('file_gb_per_s', 'GB/s of a plain cold read', 1),
           ('cold_p99_ratio', 'p99 beside cold readers over p99 alone', -1), ('alone_us_p99', 'p99 us alone', -1),
           ('readers_gb_per_s', 'GB/s of the cold readers', 1)]
MARKS = [('P5j', 'cpu_s_per_gb', 'P5 Java, CPU-s/GB', 1 / 3, None, -1, ''),
         ('P5r', 'cpu_s_per_gb', 'P5 librdkafka, CPU-s/GB', 1 / 3, None, -1, ''),
         ('P8', 'gb_per_s', 'P8 GB/s', 2, None, 1, ''),
         ('P9', 'requests_per_s', 'P9 1 connection, requests/s', 5, None, 1, ''),
         ('P9b', 'requests_per_s', 'P9 100 connections, requests/s', 5, None, 1, ''),
         ('F4', 'gb_per_s', 'F4 GB/s', 1, None, 1, '')]
LIMITS = [('F5', 'cold_p99_ratio', 'F5 p99 ratio', 5)]
RECORD_BYTES = 100
COLD_TOPICS = [f'cold-{i}' for i in range(4)]


def scaled(bench, amount):
    return amount // 4 if bench.opts.short else amount


def create_topic(bench, peer, topic, partitions=1, *options):
    """Creates the topic and the files of its partitions."""
    subprocess.run([os.path.join(bench.opts.build, 'tools', 'kraft-admin'), '--bootstrap-server', f'{HOST}:{peer.port}', 'topics',
                    'create', '--topic', topic, '--partitions', str(partitions), *options], check=True, stdout=subprocess.DEVNULL)
    bench.load(peer, 'produce', '--topic', topic, '--create', '--partitions', partitions, '--requests', partitions)


@contextlib.contextmanager
def new_topic(bench, peer, partitions=1, *options):
    topic = bench.new_topic()
    create_topic(bench, peer, topic, partitions, *options)
    yield topic
    bench.drop_topic(peer, topic)


def send_with_java(bench, peer, topic, records):
    """Returns the tool's own rate, which leaves out the start of its JVM."""
    done = subprocess.run([*Kafka(bench.opts, bench.work).java('512m'), 'org.apache.kafka.tools.ProducerPerformance', '--topic', topic,
                           '--bootstrap-server', f'{HOST}:{peer.port}', '--num-records', str(records), '--record-size',
                           str(RECORD_BYTES), '--throughput', '-1'], check=True, capture_output=True, text=True)
    sent, rate = re.findall(r'^(\d+) records sent, ([\d.]+) records/sec', done.stdout, re.M)[-1]
    assert int(sent) == records, done.stdout
    return float(rate)


def send_with_librdkafka(bench, peer, topic, records):
    path = os.path.join(bench.work, 'lines')
    if not os.path.exists(path):
        with open(path, 'w') as f:
            f.writelines(os.urandom(RECORD_BYTES // 2).hex() + '\n' for _ in range(records))
    begun = time.monotonic()
    subprocess.run(['kcat', '-P', '-b', f'{HOST}:{peer.port}', '-t', topic, '-l', path], check=True)
    return records / (time.monotonic() - begun)


def stock_client(send, bench, peer):
    records = scaled(bench, 2_000_000)
    bench.prime(records * RECORD_BYTES)
    with new_topic(bench, peer) as topic:
        before = peer.cpu()
        rate = send(bench, peer, topic, records)
        return {'records_per_s': rate, 'cpu_s_per_gb': (peer.cpu() - before) / (records * RECORD_BYTES / 1e9)}


def compressed(bench, peer):
    requests = scaled(bench, 16000)
    bench.prime(requests * 26000)
    with new_topic(bench, peer) as topic:
        return bench.timed(peer, 'produce', '--topic', topic, '--check', '--lz4', '--batch-bytes', 65536, '--requests', requests)


def synced(connections, window, bench, peer):
    with new_topic(bench, peer, 100, '--config', 'flush.messages=1') as topic:
        os.sync()  # earlier rows' dirty pages would share the disk
        return bench.timed(peer, 'produce', '--topic', topic, '--check', '--acks', -1, '--partitions', 100, '--conns', connections,
                           '--window', window, '--seconds', 1 if bench.opts.short else 2)


def segments(peer, topic):
    return sorted(glob.glob(f'{peer.dir}/data/{topic}-0/*.log'))


def evict(peer, topic):
    for path in segments(peer, topic):
        with open(path, 'rb') as f:
            os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def cold_batches(bench):
    return scaled(bench, 256)


def fill_cold_topics(bench, peer):
    for topic in COLD_TOPICS:
        create_topic(bench, peer, topic)
        bench.load(peer, 'produce', '--topic', topic, '--batch-bytes', MIB, '--requests', cold_batches(bench))
    os.sync()  # only clean pages can be evicted
    for topic in COLD_TOPICS:  # a virtual disk can be much slower on the first read
        read_cold(bench, peer, topic)


def read_cold(bench, peer, topic):
    evict(peer, topic)
    return bench.load(peer, 'fetch', '--topic', topic, '--requests', cold_batches(bench))


def plain_cold_read(peer, topic):
    """GB/s of read(2) on the same files."""
    evict(peer, topic)
    block, size, begun = bytearray(MIB), 0, time.monotonic()
    for path in segments(peer, topic):
        with open(path, 'rb', buffering=0) as f:
            while count := f.readinto(block):
                size += count
    return size / (time.monotonic() - begun) / 1e9


def cold_fetch(bench, peer):
    before = peer.cpu()
    passes = [read_cold(bench, peer, topic) for topic in COLD_TOPICS]
    gb = sum(p['bytes'] for p in passes) / 1e9
    return {'gb_per_s': gb / sum(p['seconds'] for p in passes), 'cpu_s_per_gb': (peer.cpu() - before) / gb,
            'file_gb_per_s': plain_cold_read(peer, COLD_TOPICS[0])}


def keep_reading_cold(bench, peer, topic, stop):
    """Real consumers run on other machines, so these get the lowest priority. Returns the bytes that it read."""
    os.setpriority(os.PRIO_PROCESS, threading.get_native_id(), 19)
    size = 0
    while not stop.is_set():
        size += read_cold(bench, peer, topic)['bytes']
    return size


def beside_cold_readers(bench, peer):
    def produce():
        return bench.load(peer, 'produce', '--topic', topic, '--batch-bytes', 16384, '--rate', 3050, '--seconds', seconds)

    seconds, stop = scaled(bench, 4), threading.Event()
    bench.prime(seconds * 50_000_000)
    with new_topic(bench, peer) as topic, concurrent.futures.ThreadPoolExecutor(len(COLD_TOPICS)) as pool:
        alone, begun = produce(), time.monotonic()
        readers = [pool.submit(keep_reading_cold, bench, peer, name, stop) for name in COLD_TOPICS]
        try:
            beside = produce()
        finally:
            stop.set()
        size = sum(reader.result() for reader in readers)
        return {'cold_p99_ratio': beside['us_p99'] / alone['us_p99'], 'us_p99': beside['us_p99'], 'alone_us_p99': alone['us_p99'],
                'readers_gb_per_s': size / (time.monotonic() - begun) / 1e9}


LOADS = {'P5j': functools.partial(stock_client, send_with_java), 'P5r': functools.partial(stock_client, send_with_librdkafka),
         'P8': compressed, 'P9': functools.partial(synced, 1, 64), 'P9b': functools.partial(synced, 100, 1),
         'F4': cold_fetch, 'F5': beside_cold_readers}


def warm_round(bench, peer, rows):
    before = peer.cpu()
    for row in rows:
        LOADS[row](bench, peer)
    return peer.cpu() - before


def run(bench, rows):
    with contextlib.ExitStack() as running:
        peers = [bench.single(name) for name in bench.opts.peers if name != 'null']
        for peer in peers:
            running.callback(peer.stop, signal.SIGKILL)
            peer.start()
            kraft.wait_for('a live broker', functools.partial(kraft.live_brokers, peer.port))
            if {'F4', 'F5'} & set(rows):
                fill_cold_topics(bench, peer)
            if peer.name == 'kafka':
                warm_up(bench, peer, rows[0], functools.partial(warm_round, bench, peer, rows))
        for row in rows:
            for peer in bench.in_turns(peers):
                bench.record(row, peer, LOADS[row](bench, peer))
