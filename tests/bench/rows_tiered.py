# SPDX-License-Identifier: Apache-2.0
"""Tiered storage (Kraft only). O2, O2d and O3 need MinIO (tests/lib/s3_servers.py); the others use a directory store.

O1   draining a broker that holds 8 GB, with 95 % of it tiered and with none
O2   one consumer reads 4 GB of remote records; curl downloads the same objects, one after the other
O2d  the same with 30 ms added to each request
O3   p99 of small produce requests while another topic is uploaded without a rate limit, and while the store is paused
O4   the memory that 100,000 remote segments add to a broker, at rest and after a consumer has read them all

Use --work /dev/shm, so that the store does not compete for the disk, and curl 7.75 or later. A noisy machine lowers the factor of O3.
"""
import contextlib
import fcntl
import os
import shutil
import signal
import socket
import statistics
import subprocess
import threading
import time
from collections.abc import Iterator
from typing import Any

from brokers import HOST, Peer, kraft, wire

# isort: split
import remote_wire
import s3_servers
import s3_signature

ROWS = ['O1', 'O2', 'O2d', 'O3', 'O4']
FIGURES = [('untiered_s', 'untiered drain s', -1), ('tiered_s', 'tiered drain s', -1), ('tiered_percent', 'tiered %', 1),
           ('drain_ratio', 'drain time, tiered / untiered', -1), ('download_gb_per_s', 'plain download GB/s', 1),
           ('download_ratio', 'read time, consumer / plain download', -1), ('idle_us_p99', 'p99 us without uploads', -1),
           ('upload_gb_per_s', 'upload GB/s', 1), ('upload_p99_ratio', 'produce p99, uploading / idle', -1),
           ('resting_mib', 'added RSS MiB at rest', -1), ('read_mib', 'added RSS MiB after reading', -1)]
LIMITS = [('O1', 'drain_ratio', 'O1 drain time, tiered / untiered', 0.1),
          ('O2', 'download_ratio', 'O2 read time, consumer / plain download', 1.66),
          ('O2d', 'download_ratio', 'O2d read time, consumer / plain download', 1.66),
          ('O3', 'upload_p99_ratio', 'O3 produce p99, uploading / idle', 2),
          ('O4', 'resting_mib', 'O4 added RSS MiB at rest', 30), ('O4', 'read_mib', 'O4 added RSS MiB after reading', 30)]

MB = 1_000_000
DRAIN_PARTITIONS = 8
UPLOAD_SEGMENT_MB = 64
DELAY_SECONDS = 0.03
TOPIC_RESOURCE = 2
PROMPT = {'remote.log.manager.task.interval.ms': 200, 'log.retention.check.interval.ms': 200}


class DelayingProxy:
    """Passes connections on to a loopback port and delays each request; responses are spliced, which costs little."""

    def __init__(self, target: int) -> None:
        self.target, self.seconds = target, 0.0
        self.listener = socket.create_server((HOST, 0))
        self.endpoint = f'http://{HOST}:{self.listener.getsockname()[1]}'
        threading.Thread(target=self.accept, daemon=True).start()

    def close(self) -> None:
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    def serve(self, client: socket.socket) -> None:
        with contextlib.suppress(OSError), client, socket.create_connection((HOST, self.target)) as server:
            for end in (client, server):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            responses = threading.Thread(target=self.splice, args=(server, client), daemon=True)
            responses.start()
            try:
                while request := client.recv(1 << 20):
                    time.sleep(self.seconds)
                    server.sendall(request)
            finally:
                server.shutdown(socket.SHUT_RDWR)
                responses.join()

    @staticmethod
    def splice(source: socket.socket, sink: socket.socket) -> None:
        out, into = os.pipe()
        with contextlib.suppress(OSError):
            size = fcntl.fcntl(into, fcntl.F_SETPIPE_SZ, 1 << 20)
            while left := os.splice(source.fileno(), into, size):
                while left:
                    left -= os.splice(out, sink.fileno(), left)
            sink.shutdown(socket.SHUT_RDWR)
        os.close(out)
        os.close(into)


def admin(node: Any, *command: object) -> str:
    return subprocess.check_output([node.tool('kraft-admin'), *map(str, command), '-b', f'{HOST}:{node.port}'], text=True)


def directory_store(bench: Any) -> tuple[str, dict[str, object]]:
    root = os.path.join(bench.work, 'store')
    shutil.rmtree(root, ignore_errors=True)
    return root, {'remote.log.storage.system.enable': 'true', 'rsm.config.storage.root': root, **PROMPT}


@contextlib.contextmanager
def single_node(bench: Any, settings: dict[str, object]) -> Iterator[Peer]:
    node = bench.single('kraft')
    node.settings |= settings
    try:
        node.start()
        kraft.wait_for('live broker', lambda: kraft.live_brokers(node.port))
        yield node
    finally:
        node.stop()


@contextlib.contextmanager
def minio(bench: Any) -> Iterator[s3_servers.Minio]:
    if not s3_servers.Minio.program():
        raise SystemExit('O2, O2d and O3 need minio on the PATH')
    root = os.path.join(bench.work, 'minio')
    with s3_servers.Minio(root) as server:
        yield server
    shutil.rmtree(root)


def fill(bench: Any, peer: Any, topic: str, megabytes: int, partitions: int = 1) -> None:
    bench.load(peer, 'produce', '--topic', topic, '--partitions', partitions, '--batch-bytes', MB, '--record-bytes', 1024,
               '--requests', megabytes)


def share_below(port: int, topic: str, place: int, partition: int = 0) -> float:
    """The fraction of the partition's records that lie below one of the places of ListOffsets."""
    with wire.Client(port) as client:
        return remote_wire.list_offset(client, topic, place, partition).offset / client.end_offset(topic, partition)


def wait_for_share(port: int, topic: str, place: int, share: float, partitions: int = 1) -> None:
    kraft.wait_for(f'tiering of {topic}', lambda: all(share_below(port, topic, place, p) >= share for p in range(partitions)), 600, 0.1)


def drain(bench: Any, megabytes: int, tiered: bool) -> tuple[float, float]:
    """Seconds from the command's start until no partition is on the broker, and the tiered share."""
    root, settings = directory_store(bench)
    each = megabytes // DRAIN_PARTITIONS
    configs: dict[str, object] = {'min.insync.replicas': 1, 'segment.bytes': each * 19 // 100 * MB + MB // 2}  # five are closed
    if tiered:
        configs |= {'remote.storage.enable': 'true', 'local.retention.bytes': each * MB // 25}
    with bench.trio('kraft', settings if tiered else PROMPT) as trio:
        topic, share = bench.new_topic(), 0.0
        trio.create_topic(topic, DRAIN_PARTITIONS, replicas=[1], configs=configs)
        fill(bench, trio, topic, megabytes, DRAIN_PARTITIONS)
        if tiered:
            wait_for_share(trio.port, topic, remote_wire.NEXT_UPLOAD, 0.9, DRAIN_PARTITIONS)
            share = share_below(trio.port, topic, remote_wire.NEXT_UPLOAD)
        os.sync()  # writeback of the source must not fall into the move
        begun = time.monotonic()
        admin(trio.nodes[0], 'brokers', 'drain', 1)
        kraft.wait_for('end of the drain', lambda: all(1 not in p.replicas for p in trio.partitions(topic, trio.nodes[1])), 600, 0.01)
        seconds = time.monotonic() - begun
    shutil.rmtree(root, ignore_errors=True)
    return seconds, share


def compare_drains(bench: Any, megabytes: int) -> dict[str, float]:
    (untiered, _), (tiered, share) = drain(bench, megabytes, False), drain(bench, megabytes, True)
    return {'untiered_s': untiered, 'tiered_s': tiered, 'tiered_percent': 100 * share, 'drain_ratio': tiered / untiered}


def plain_download(endpoint: str, bucket: str, keys: list[str]) -> float:
    """GB/s of one curl that discards what it receives."""
    command = ['curl', '--silent', '--fail', '--noproxy', '*', '--aws-sigv4', f'aws:amz:{s3_signature.REGION}:s3', '--user',
               f'{s3_signature.ACCESS_KEY}:{s3_signature.SECRET_KEY}', '--header', 'x-amz-content-sha256: UNSIGNED-PAYLOAD',
               '--write-out', '%{size_download} %{time_total}\n']
    for key in keys:
        command += ['--output', os.devnull, f'{endpoint}/{bucket}/{key}']
    figures = [float(word) for word in subprocess.check_output(command, text=True).split()]
    return sum(figures[0::2]) / 1e9 / sum(figures[1::2])


def point_at(node: Any, endpoint: str) -> None:
    """Restarts the node, which empties its cache."""
    node.end()
    with open(node.config, 'a') as config:
        config.write(f'rsm.config.storage.s3.endpoint.url={endpoint}\n')
    node.launch()
    node.wait_ready()
    kraft.wait_for('live broker', lambda: kraft.live_brokers(node.port))


def compare_reads(bench: Any, rows: list[str], megabytes: int) -> None:
    topic, segment = bench.new_topic(), megabytes // 4
    with minio(bench) as server, contextlib.closing(DelayingProxy(server.port)) as proxy, \
            single_node(bench, server.settings() | PROMPT) as node:
        admin(node, 'topics', 'create', topic, '-c', 'remote.storage.enable=true', '-c', f'segment.bytes={segment * MB + MB // 2}',
              '-c', f'local.retention.bytes={MB // 2}')
        fill(bench, node, topic, megabytes + 1)
        wait_for_share(node.port, topic, remote_wire.LOCAL_START, 0.9)
        os.sync()
        keys = [key for key in server.keys() if key.endswith('.segment')]
        plain_download(server.endpoint, server.bucket, keys)  # into the server's page cache
        proxy.seconds = DELAY_SECONDS
        for row in rows * bench.opts.pairs:
            endpoint = server.endpoint if row == 'O2' else proxy.endpoint
            point_at(node, endpoint)
            download = plain_download(endpoint, server.bucket, keys)
            bench.prime(min(megabytes, 1000) * MB // 2)
            read = bench.timed(node, 'fetch', '--topic', topic, '--requests', megabytes)
            bench.record(row, node, {'gb_per_s': read['gb_per_s'], 'cpu_s_per_gb': read['cpu_s_per_gb'],
                                     'download_gb_per_s': download, 'download_ratio': download / read['gb_per_s']})


@contextlib.contextmanager
def on_core(core: int) -> Iterator[None]:
    """Programs that start meanwhile run on that core only."""
    before = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {core})
    try:
        yield
    finally:
        os.sched_setaffinity(0, before)


@contextlib.contextmanager
def core_kept_awake() -> Iterator[None]:
    """A virtual core that halts can take milliseconds to wake, which would inflate the latency without uploads."""
    with subprocess.Popen(['timeout', '300', 'chrt', '--idle', '0', 'sh', '-c', 'while :; do :; done']) as spinner:
        try:
            yield
        finally:
            spinner.terminate()


def produce_beside_uploads(bench: Any, node: Any, server: s3_servers.Minio, megabytes: int, turns: int) -> dict[str, float]:
    live, backlog = bench.new_topic(), bench.new_topic()
    admin(node, 'topics', 'create', live)
    admin(node, 'topics', 'create', backlog, '-c', f'segment.bytes={UPLOAD_SEGMENT_MB * MB + MB // 2}')
    fill(bench, node, backlog, megabytes)
    bench.prime(megabytes * MB // 2)
    os.sync()

    def p99() -> float:
        return float(bench.load(node, 'produce', '--topic', live, '--acks', -1, '--batch-bytes', 1024, '--record-bytes', 1024,
                                '--window', 64, '--rate', 2000, '--seconds', 1)['us_p99'])

    def p99_with_the_store_paused() -> float:
        server.process.send_signal(signal.SIGSTOP)
        try:
            time.sleep(0.5)  # until the uploader has filled its socket
            return p99()
        finally:
            server.process.send_signal(signal.SIGCONT)

    def stored() -> int:
        return UPLOAD_SEGMENT_MB * sum(key.startswith(node.cluster_id) and key.endswith('.segment') for key in server.keys())
    with wire.Client(node.port) as client:
        client.alter_config(TOPIC_RESOURCE, backlog, 'remote.storage.enable', 'true')
    kraft.wait_for('first upload', stored, 120, 0.1)
    with core_kept_awake():
        before = stored()
        pairs = [(p99_with_the_store_paused(), p99()) for _ in range(turns)]
        after = stored()
    if after == before:
        raise SystemExit('O3: nothing was uploaded during the measurement; the machine is too busy')
    if after >= megabytes - UPLOAD_SEGMENT_MB:
        raise SystemExit('O3: the uploads ended before the measurement; it needs more data on this machine')
    idle, uploading = (statistics.median(side) for side in zip(*pairs, strict=True))
    return {'idle_us_p99': idle, 'us_p99': uploading, 'upload_p99_ratio': uploading / idle, 'upload_gb_per_s': (after - before) / 1000 / turns}


def compare_latencies(bench: Any, megabytes: int, turns: int) -> None:
    """The store's core stands for another machine. The uploads share theirs with the data loop and the producer."""
    cores = sorted(os.sched_getaffinity(0))
    if len(cores) < 2:
        raise SystemExit('O3 needs two cores')
    for _ in range(bench.opts.pairs):
        with on_core(cores[1]), minio(bench) as server, on_core(cores[0]), single_node(bench, server.settings() | PROMPT) as node:
            bench.record('O3', node, produce_beside_uploads(bench, node, server, megabytes, turns))


def hold_segments(bench: Any, partitions: int, segments: int) -> None:
    root, settings = directory_store(bench)
    subprocess.check_call([os.path.join(bench.opts.build, 'tests', 'bench', 'fill_remote'), root, 'many', str(partitions), str(segments)])
    with single_node(bench, settings) as node:
        before = node.memory()[0]
        admin(node, 'tier', 'restore', 'many')
        time.sleep(2)  # every leader takes its partition over
        resting = node.memory()[0]
        records = admin(node, 'consume', 'many', '--from-beginning', '--exit-eof').count('\n')
        if records != partitions * segments:
            raise SystemExit(f'O4: read {records} of {partitions * segments} records')
        bench.record('O4', node, {'resting_mib': resting - before, 'read_mib': node.memory()[0] - before})
    shutil.rmtree(root)


def run(bench: Any, rows: list[str]) -> None:
    short = bench.opts.short
    if 'kraft' not in bench.opts.peers:
        return
    for _ in range(bench.opts.pairs if 'O1' in rows else 0):
        bench.record('O1', bench.single('kraft'), compare_drains(bench, 800 if short else 8000))
    if reads := [row for row in rows if row.startswith('O2')]:
        compare_reads(bench, reads, 1200 if short else 4000)
    if 'O4' in rows:
        hold_segments(bench, 100, 100 if short else 1000)
    if 'O3' in rows:
        compare_latencies(bench, 2000 if short else 4000, 3 if short else 9)
