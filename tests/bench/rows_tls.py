# SPDX-License-Identifier: Apache-2.0
"""TLS 1.3 with AES-128-GCM and a P-256 certificate, on one node. The null broker stands for plain OpenSSL with batched system calls.

X1p  produce 1 MiB batches, 5 in flight
X1f  fetch 1 MiB responses from the page cache
X2   full handshakes, one at a time, each followed by an ApiVersions request
"""
import contextlib
import copy
import signal

import certificates
import kraft

ROWS = ['X1p', 'X1f', 'X2']
FIGURES = [('handshakes_per_s', 'handshakes/s', 1), ('cpu_us_per_handshake', 'CPU us/handshake', -1)]
MARKS = [('X1p', 'gb_per_s', 'X1 TLS produce GB/s', 1.5, 0.8, 1, ''), ('X1f', 'gb_per_s', 'X1 TLS fetch GB/s', 1.5, 0.8, 1, ''),
         ('X2', 'cpu_us_per_handshake', 'X2 CPU us/handshake', 0.5, 1.15, -1, '')]

MIB = 1 << 20


def start(peer, identity):
    """Starts the peer with a TLS listener too, and returns a view of it whose port is that listener's."""
    port = peer.port if peer.name == 'null' else kraft.free_ports(1)[0]
    peer.role = ['--tls', identity.pem]
    peer.settings |= identity.properties() | {'listeners': f'{peer.settings["listeners"]},SSL://{kraft.HOST}:{port}',
                                              'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL'}
    peer.start()
    secured = copy.copy(peer)
    secured.port = port
    return secured


def measure(bench, peer, secured, rows):
    count, results = 1200, {}
    if bench.opts.short:
        count = 300 if peer.name == 'kafka' else 600
    if {'X1p', 'X1f'} & set(rows):
        bench.prime(count * MIB)
        topic = bench.new_topic()
        produce = ['produce', '--tls', '--topic', topic, '--batch-bytes', MIB, '--record-bytes', 1024, '--window', 5]
        bench.load(secured, *produce, '--create', '--requests', 16)
        results['X1p'] = bench.timed(secured, *produce, '--check', '--requests', count)
        results['X1f'] = bench.timed(secured, 'fetch', '--tls', '--topic', topic, '--requests', count)
        bench.drop_topic(peer, topic)
    if 'X2' in rows:
        got = bench.timed(secured, 'handshakes', '--tls', '--requests', count)
        results['X2'] = {'handshakes_per_s': count / got['seconds'], 'cpu_us_per_handshake': got['cpu_us_per_request']}
    return {row: results[row] for row in rows}


def run(bench, rows):
    identity, running = certificates.Authority(bench.work).issue('bench'), []
    with contextlib.ExitStack() as stack:
        for peer in [bench.single(name) for name in bench.opts.peers]:
            stack.callback(peer.stop, signal.SIGKILL)
            running.append((peer, start(peer, identity)))
            for _ in range(3 if peer.name == 'kafka' else 0):  # until the JVM has compiled its ciphers
                measure(bench, *running[-1], rows)
        for peer, secured in bench.in_turns(running):
            for row, result in measure(bench, peer, secured, rows).items():
                bench.record(row, peer, result)
