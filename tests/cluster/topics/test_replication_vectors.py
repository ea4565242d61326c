# SPDX-License-Identifier: Apache-2.0
"""Recorded conversations of Apache Kafka with a scripted leader or follower, played against Kraft."""
import glob
import importlib
import os
import re

import pytest

import kraft
import recorded

VECTORS = os.path.join(kraft.SHARED, 'vectors', 'replica')
SCENARIOS = sorted(path for role in ('leader', 'follower') for path in glob.glob(f'{VECTORS}/scenarios/{role}-*.jsonl'))
# Lines that differ because Kraft reports something earlier: a new high watermark, as the vectors' README allows,
# and RECOVERED, for which a leader without a live follower writes a record of its own.
EARLIER = {'follower-sessions.jsonl': ['9', '10'], 'follower-after-unclean-election.jsonl': ['18']}
# Lines that differ because Kafka's answer can lose or hide a record. docs/reference/differences.md lists them.
SAFER = {'follower-new-leader.jsonl': ['14', '16'],  # a consumer is told the end of what may be committed
         'leader-high-watermark.jsonl': ['4', '7', '10', '16', '22'],  # the same by a follower
         'follower-joins-at-high-watermark.jsonl': ['13', '14', '16'],  # it joins only with the acks=1 records
         'follower-strangers.jsonl': ['6', '7'],  # a process that the leader has not heard of commits nothing
         'leader-transactions.jsonl': ['11', '13', '14']}  # an inherited transaction that no coordinator knows is aborted

pytestmark = [pytest.mark.extended, pytest.mark.skipif(not SCENARIOS, reason=f'{VECTORS} is missing; set KRAFT_SHARED')]


@pytest.fixture
def puppet(monkeypatch):
    """The player. Its follower may fetch only once, so it also waits until the broker has seen it unfenced."""
    monkeypatch.syspath_prepend(VECTORS)
    monkeypatch.setattr('sys.dont_write_bytecode', True)
    module = importlib.import_module('puppet')
    go = module.Broker.go

    def go_and_wait(broker, want):
        go(broker, want)
        if want == 'running':
            kraft.wait_for('the unfenced puppet', lambda: broker.id in kraft.live_brokers(broker.player.server[1]))
    monkeypatch.setattr(module.Broker, 'go', go_and_wait)
    return module


@pytest.mark.parametrize('scenario', SCENARIOS, ids=os.path.basename)
def test_the_conversation_matches(cluster, puppet, capsys, scenario):
    with open(os.path.join(VECTORS, 'server.properties')) as f:
        settings = dict(line.strip().split('=', 1) for line in f if not line.startswith('#'))
    node = cluster.add(1, extra=recorded.KAFKAS_DEFAULTS | settings)
    node.format(cluster.cluster_id, '--standalone', '--feature', 'eligible.leader.replicas.version=1')
    node.start()
    codec = puppet.Codec(os.path.join(VECTORS, '..', 'schemas.jsonl'))
    difference = puppet.play(codec, (node.host, node.port), (node.host, node.controller_port), scenario, go_on=True)
    report = f'{capsys.readouterr().out}  {difference}'
    assert set(re.findall(r'  line (\d+)', report)) == set((EARLIER | SAFER).get(os.path.basename(scenario), [])), report
