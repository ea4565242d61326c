# SPDX-License-Identifier: Apache-2.0
"""What a closed port costs a librdkafka producer on default settings, for each rule of tests/lib/closed_ports.py.

N9c  three combined nodes
N9s  three controllers and three brokers

A result is named after the victim's role, the listener, the direction and the firewall's action. Its figures are the longest time
without an ack on any partition and, where the victim must stop being the active controller, the time until another one is.
Each row takes every rule once, whatever --pairs says, on one cluster of the peer "kraft". It needs root, iproute2 and nft.
"""
import time
from types import SimpleNamespace

from brokers import kraft

import closed_ports

ROWS = ['N9c', 'N9s']
FIGURES = [('pause_s', 'pause s', -1), ('hand_over_s', 'new controller s', -1)]
LIMITS = [(f'N9-{rule}', figure, f'N9 {rule} {label} {kind} s', limit) for rule in closed_ports.RULES
          for figure, label in (('pause_s', 'pause'), ('hand_over_s', 'new controller')) if rule.deposes or figure == 'pause_s'
          for kind, limit in (('floor', 3), ('goal', 1))]
SETTLE_SECONDS = 1  # of steady acks before the rule
TAIL_SECONDS = 2    # and after the cluster has got round it, so that a second pause is not missed


def trial(cluster, rule):
    cluster.settle()
    victim = cluster.cast(rule)
    with closed_ports.TimedLoad(cluster.brokers) as load:
        load.wait_for_every_partition()
        time.sleep(SETTLE_SECONDS)
        begun = time.monotonic()
        with cluster.closed(rule, victim) as hand_over:
            load.wait_for_every_partition()
            time.sleep(TAIL_SECONDS)
            load.wait_for_every_partition()
            pause = load.longest_pause(begun)
    load.assert_nothing_lost()
    return {'pause_s': pause} | ({'hand_over_s': hand_over} if rule.deposes else {})


def run(bench, rows):
    if 'kraft' not in bench.opts.peers:
        return
    kraft.BUILD = bench.opts.build
    for row in rows:
        layout = next(name for name in closed_ports.LAYOUTS if name[0] == row[-1])
        with closed_ports.make_hosts(layout) as network:
            if not network.nft:
                raise SystemExit(f'these rows need root, iproute2 and nft: {network.how}')
            with closed_ports.started(layout, network) as cluster:
                for rule in closed_ports.RULES:
                    if rule.layout == layout:
                        bench.record(f'N9-{rule}', SimpleNamespace(name='kraft'), trial(cluster, rule))
