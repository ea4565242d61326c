# SPDX-License-Identifier: Apache-2.0
"""Routine work under load raises no critical problem, neither in kraft-admin health nor in a node's log."""
import json
import re
import threading
import time

import disaster
import kraft
import pytest
import replicated
from cases_nodes import add_broker
from steady_load import Load

SETTINGS = replicated.SETTINGS | {'min.insync.replicas': 2}


class Watcher(threading.Thread):
    """Runs kraft-admin health without a pause until the block ends."""

    def __init__(self, brokers):
        super().__init__()
        self.brokers, self.stop, self.answers, self.critical = brokers, threading.Event(), 0, []

    def run(self):
        while not self.stop.wait(0.02):
            done = kraft.admin(self.brokers.bootstrap, 'health', '--output', 'json', check=False)
            if done.stdout:
                self.answers += 1
                self.critical += [problem['message'] for problem in json.loads(done.stdout)['problems'] if problem['severity'] == 'critical']

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stop.set()
        self.join()


def do_routine_work(brokers):
    for node in brokers.nodes:
        node.stop()
        node.start()
        kraft.admin(brokers.bootstrap, 'health', '--wait', '60', '--brokers', '4', timeout=90)
    kraft.admin(brokers.bootstrap, 'brokers', 'drain', '--broker', '4', '--wait', timeout=120)
    kraft.admin(brokers.bootstrap, 'rebalance', '--execute', '--wait', timeout=120)


@pytest.mark.timeout(1200)
@pytest.mark.parametrize('seconds', [pytest.param(0, id='once', marks=pytest.mark.slow), pytest.param(600, id='ten-minutes', marks=pytest.mark.extended)])
def test_a_rolling_restart_a_drain_and_a_rebalance_raise_no_critical_problem(cluster, seconds):
    brokers = disaster.start(cluster, combined=True, extra=SETTINGS)
    fourth = add_broker(cluster, brokers[1], 4, SETTINGS).start()
    brokers = replicated.Brokers([*brokers.nodes, fourth])
    kraft.admin(brokers.bootstrap, 'topics', 'create', 'events', '-p', '12', '-r', '3')
    kraft.admin(brokers.bootstrap, 'health', '--wait', '60', '--brokers', '4')
    end, rounds = time.monotonic() + seconds, 0
    with Watcher(brokers) as watcher:
        while not rounds or time.monotonic() < end:
            with Load(brokers) as load:
                load.wait_for_more()
                do_routine_work(brokers)
                load.wait_for_more()
            assert load.producer.flush(60) == 0 and not load.errors
            rounds += 1
    assert watcher.answers > rounds and not watcher.critical, '\n'.join(watcher.critical)
    assert [line for node in brokers.nodes for line in re.findall('.*severity=critical.*', disaster.log_of(node))] == []
