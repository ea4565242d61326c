# SPDX-License-Identifier: Apache-2.0
"""The cost of the HTTP listener. Only Kraft runs these rows, beside itself with the listener off or unused.

H1   a scrape of one node with 10,000 partitions that hold records
H2   produce p99 at 2,000 requests/s on that node, with a scrape every 15 s and without
H3   the load of P4a (1 KiB requests, 64 in flight) with the listener, and so with all counters, and without
H4   memory of an idle node that has served scrapes and the console, and that has the URL of a schema registry
H5   a filter that matches nothing, over 200 MB of Avro records of 160 bytes, through the console's API; then the node's memory
"""
import os
import signal
import socket
import statistics
import struct
import threading
import time

import kraft
import monitoring
import schema_registry
import viewing
import wire

ROWS = ['H1', 'H2', 'H3', 'H4', 'H5']
FIGURES = [('scrape_ms', 'scrape ms', -1), ('scrape_mb', 'scrape MB', -1), ('cost_percent', 'cost %', -1),
           ('scan_mb_per_s', 'scan MB/s', 1), ('scan_mb_per_cpu_s', 'scan MB per CPU s', 1), ('scan_ms_per_100_mb', 'ms per 100 MB', -1)]
LIMITS = [('H1', 'scrape_ms', 'H1 scrape ms', 100), ('H2', 'cost_percent', 'H2 rise of p99 %', 10),
          ('H3', 'cost_percent', 'H3 loss of requests/s %', 3), ('H4', 'rss_mib', 'H4 RSS MiB', 11.4),
          ('H5', 'scan_ms_per_100_mb', 'H5 ms per 100 MB of Avro', 1000)]
TOPICS, PARTITIONS = 100, 100


def scrape(node):
    """(milliseconds, megabytes). The body is discarded, as a remote Prometheus costs the node's machine nothing."""
    begun, size, buffer = time.monotonic(), 0, bytearray(1 << 18)
    with socket.create_connection((kraft.HOST, node.http_port), timeout=30) as connection:
        connection.sendall(b'GET /metrics HTTP/1.0\r\n\r\n')
        assert kraft.receive(connection, 12).endswith(b'200')
        while received := connection.recv_into(buffer):
            size += received
    return (time.monotonic() - begun) * 1000, size / 1e6


def idle_memory(bench, node):
    for path in ('/metrics', '/', '/api/v1/overview', '/api/v1/topics', '/metrics'):
        assert monitoring.status(node.http_port, path) == 200
    time.sleep(5 if bench.opts.short else bench.opts.idle)
    bench.record('H4', node, dict(zip(('rss_mib', 'anon_mib'), node.memory())))


def loss_of_rate(bench, node, plain):
    """Many short runs in turn, because the machine's speed drifts by more than the effect."""
    topic, ratios = bench.new_topic(), []
    load = ['produce', '--topic', topic, '--create', '--window', 64, '--requests', 5000]
    for turn in range(80):
        rates = {peer: bench.load(peer, *load)['requests_per_s'] for peer in ((plain, node) if turn % 2 else (node, plain))}
        ratios.append(rates[node] / rates[plain])
    for peer in (node, plain):
        bench.drop_topic(peer, topic)
    return 1 - statistics.median(ratios)


def counting(bench, node):
    plain = type(node)(bench.opts, bench.work, node_id=2)
    try:
        plain.start()
        for _ in range(max(3, bench.opts.pairs)):
            bench.record('H3', node, {'cost_percent': 100 * loss_of_rate(bench, node, plain)})
    finally:
        plain.stop(signal.SIGKILL)


def add_partitions(node):
    batch = wire.batch(time=int(time.time() * 1000))
    with wire.Client(node.port) as client:
        for topic in (f'application-{i}' for i in range(TOPICS)):
            client.create_topics([topic], PARTITIONS)
            for partition in range(PARTITIONS):
                kraft.wait_for('an append', lambda: client.produce(topic, batch, partition)[0] == wire.NONE)


def latency(bench, node):
    seconds = 15  # the interval in deploy/monitoring/prometheus.yml
    load = ['produce', '--topic', 'latency', '--window', 64, '--rate', 2000]
    os.sync()  # writing back 10,000 new logs would disturb the first runs
    bench.load(node, *load, '--create', '--seconds', 5)
    for _ in range(max(3, bench.opts.pairs)):
        quiet = bench.load(node, *load, '--seconds', seconds)
        scraper = threading.Timer(seconds / 2, scrape, [node])
        scraper.start()
        scraped = bench.load(node, *load, '--seconds', seconds)
        scraper.join()
        bench.record('H2', node, scraped | {'cost_percent': 100 * (scraped['us_p99'] / quiet['us_p99'] - 1)})


def avro_orders(registry, count):
    """Each has 25 values, among them a timestamp, a decimal, a union, an enum and an array of records."""
    def record(name, **fields):
        return {'type': 'record', 'name': name, 'fields': [{'name': field, 'type': kind} for field, kind in fields.items()]}
    prefix = registry.avro(record(
        'Order', id='long', at={'type': 'long', 'logicalType': 'timestamp-millis'}, customer='string', email='string', coupon=['null', 'string'],
        status={'type': 'enum', 'name': 'Status', 'symbols': ['paid', 'failed']}, total={'type': 'bytes', 'logicalType': 'decimal', 'precision': 9, 'scale': 2},
        lines={'type': 'array', 'items': record('Line', sku='string', count='int', price='double')},
        address=record('Address', street='string', city='string', zip='int')))
    text, number = viewing.avro_text, wire.varint
    for i in range(count):
        lines = b''.join(text(f'sku-{i + j:08}') + number(j) + struct.pack('<d', i / 7) for j in range(3))
        yield (prefix + number(10 ** 9 + i) + number(viewing.TIME + i) + text(f'customer-{i}') + text(f'customer-{i}@example.com') + number(0) + number(i % 2)
               + number(2) + struct.pack('>h', i) + number(3) + lines + number(0) + text(f'{i} Harbour Street') + text('Wellington') + number(6011))


def filtered_scan(bench, node, registry):
    batch = viewing.batch([(None, value, []) for value in avro_orders(registry, 3000)], time=int(time.time() * 1000))
    batches, viewer = (20 if bench.opts.short else 200) * 10 ** 6 // len(batch), viewing.Viewer(node)
    with wire.Client(node.port) as client:
        client.create_topics(['avro'], 1)
        for _ in range(batches):
            kraft.wait_for('an append', lambda: client.produce('avro', batch)[0] == wire.NONE)
    assert len(viewer.decoded_page('avro', filter='value.status == "failed" && value.total > 10')['records']) == 50
    for _ in range(bench.opts.pairs):
        offset, size, begun, cpu = 0, 0, time.monotonic(), node.cpu()
        while offset < 3000 * batches:
            page = viewer.page('avro', offset=offset, filter='value.status == "failed" && value.total > 100')
            assert not page['records'] and not page['undecoded_left_out']
            offset, size = page['next_offset'], size + page['scanned_bytes'] / 1e6
        seconds = time.monotonic() - begun
        bench.record('H5', node, {'scan_mb_per_s': size / seconds, 'scan_mb_per_cpu_s': size / (node.cpu() - cpu),
                                  'scan_ms_per_100_mb': 1e5 * seconds / size, 'rss_mib': node.memory()[0]})


def run(bench, rows):
    if 'kraft' not in bench.opts.peers:
        return
    node = bench.single('kraft')
    node.http_port, = kraft.free_ports(1)
    registry = schema_registry.Registry()
    node.settings |= {'http.listener': f'{kraft.HOST}:{node.http_port}', 'kraft.http.records': 'true', 'kraft.schema.registry.url': registry.url}
    try:
        node.start()
        if 'H4' in rows:
            idle_memory(bench, node)
        if 'H5' in rows:
            filtered_scan(bench, node, registry)
        if 'H3' in rows:
            counting(bench, node)
        if 'H1' in rows or 'H2' in rows:
            add_partitions(node)
        for _ in range(bench.opts.pairs if 'H1' in rows else 0):
            bench.record('H1', node, dict(zip(('scrape_ms', 'scrape_mb'), statistics.median_low(scrape(node) for _ in range(5)))))
        if 'H2' in rows:
            latency(bench, node)
    finally:
        registry.stop()
        node.stop(signal.SIGKILL)
