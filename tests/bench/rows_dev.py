# SPDX-License-Identifier: Apache-2.0
"""How soon a test can use a cluster of its own.

S5  from starting `kraft-server --dev` to the acknowledgement of the first record, with acks=all

The time includes the format, reading the ports, and creating the topic. The row runs --pairs times, for the peer "kraft" only.
"""
import json
import os
import subprocess
import time
from types import SimpleNamespace

from brokers import kraft, wire

ROWS = ['S5']
FIGURES = [('ready_ms', 'ready ms', -1), ('first_ack_ms', 'first ack ms', -1)]
LIMITS = [('S5', 'first_ack_ms', 'S5 first ack ms', 100)]


def trial(bench):
    command = [os.path.join(bench.opts.programs, 'tools', 'kraft-server'), '--dev', '--port', '0']
    batch = wire.batch(time=int(time.time() * 1000))
    begun = time.monotonic()
    with subprocess.Popen(command, stdout=subprocess.PIPE, env={**os.environ, 'TMPDIR': bench.work}) as server:
        try:
            port = int(json.loads(server.stdout.readline())['bootstrap_servers'].rpartition(':')[2])
            ready = time.monotonic()
            with wire.Client(port) as client:
                (_, error, message), = client.create_topics(['first'])
                assert error == wire.NONE, message
                kraft.wait_for('an acknowledgement', lambda: client.produce('first', batch) == (wire.NONE, 0), step=0.001)
                return {'ready_ms': (ready - begun) * 1000, 'first_ack_ms': (time.monotonic() - begun) * 1000}
        finally:
            server.terminate()


def run(bench, rows):
    for _ in range(bench.opts.pairs if 'kraft' in bench.opts.peers else 0):
        bench.record('S5', SimpleNamespace(name='kraft'), trial(bench))
