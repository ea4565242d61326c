# SPDX-License-Identifier: Apache-2.0
"""Recorded conversations of Apache Kafka with a scripted leader or follower, played against Kraft."""
import glob
import os
import re
import subprocess
import sys

import pytest

import kraft

VECTORS = os.path.join(kraft.TOP, '..', 'shared', 'vectors', 'replica')
SCENARIOS = sorted(path for role in ('leader', 'follower') for path in glob.glob(f'{VECTORS}/scenarios/{role}-*.jsonl'))
# Lines that differ because Kraft reports a new high watermark one response earlier, as the vectors' README allows.
EARLIER = {'follower-sessions.jsonl': ['9', '10']}

pytestmark = [pytest.mark.extended, pytest.mark.skipif(not SCENARIOS, reason='../shared/vectors/replica is absent')]


@pytest.mark.parametrize('scenario', SCENARIOS, ids=os.path.basename)
def test_the_conversation_matches(cluster, scenario):
    with open(os.path.join(VECTORS, 'server.properties')) as f:
        settings = dict(line.strip().split('=', 1) for line in f if not line.startswith('#'))
    node = cluster.add(1, extra=settings)
    node.format(cluster.cluster_id, '--standalone', '--feature', 'eligible.leader.replicas.version=1')
    node.start()
    played = subprocess.run([sys.executable, os.path.join(VECTORS, 'puppet.py'), '--bootstrap', node.address,
                             '--controller', f'{node.host}:{node.controller_port}', '--go-on', scenario],
                            capture_output=True, text=True, timeout=120, check=False)
    allowed = EARLIER.get(os.path.basename(scenario), [])
    assert (played.returncode, re.findall(r'  line (\d+)', played.stdout)) == (int(bool(allowed)), allowed), played.stdout + played.stderr
