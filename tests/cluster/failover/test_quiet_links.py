# SPDX-License-Identifier: Apache-2.0
"""Connections and fetches that carry little."""
import os
from pathlib import Path

import kraft
import replicated
import wire

ESTABLISHED, KEEPALIVE_TIMER = '01', '02'  # in /proc/net/tcp


def seconds_to_probe(port):
    """Of each idle connection that was accepted at the port."""
    rows = [line.split() for table in Path('/proc/net').glob('tcp*') for line in table.read_text().splitlines()[1:]]
    timers = [row[5].split(':') for row in rows if int(row[1].split(':')[1], 16) == port and row[3] == ESTABLISHED]
    return [int(ticks, 16) / os.sysconf('SC_CLK_TCK') for kind, ticks in timers if kind == KEEPALIVE_TIMER]


def test_idle_connections_are_probed_before_a_firewall_forgets_them(cluster):
    brokers = replicated.start(cluster, 1)
    with wire.Client(brokers[11].port):
        for port in brokers[11].port, brokers.controllers[0].controller_port:
            assert max(kraft.wait_for('an idle connection', lambda port=port: seconds_to_probe(port))) <= 20


def test_acks_1_does_not_wait_until_the_followers_have_their_minimum_of_bytes(cluster):
    """Nothing else would end the wait before the client gives up."""
    ten_minutes = dict.fromkeys(['replica.fetch.wait.max.ms', 'replica.lag.time.max.ms', 'broker.session.timeout.ms'], 600000)
    brokers = replicated.start(cluster, 2, extra={'replica.fetch.min.bytes': 1 << 20, 'kraft.failover.silence.ms': 60000, **ten_minutes})
    brokers.create_topic('t', [[11, 12]])
    assert brokers.produce('t', wire.batch(), acks=1) == 0
    brokers.wait_equal('t', [11, 12])
