# SPDX-License-Identifier: Apache-2.0
"""The scrubber and `kraft-admin partitions verify` with real brokers. The scrubber's schedule is in tests/unit."""
import json
import os
import pty
import subprocess
import termios

import guarded
import kraft
import monitoring
import pytest
import replicated
import wire
from monitoring import Metrics, problems, rows, until
from verifying import BATCHES, batch, fill, flip, overwrite, segments, verify

BROKER = 4
CLUSTER_AUTHORIZATION_FAILED = 31


def verify_json(node, *args):
    done = verify(node, *args, '--output', 'json')
    answer = json.loads(done.stdout)
    assert done.returncode == (0 if answer['intact'] else 1)
    return answer


def partition(node, topic, *args):
    found, = verify_json(node, '--topic', topic, *args)['partitions']
    return found


def committed_everywhere(node, topic):
    return until('the high watermarks', lambda: (found := partition(node, topic))['end_offset'] == BATCHES and found)


@pytest.fixture(scope='module')
def brokers():
    with kraft.Cluster() as cluster:
        yield monitoring.trio(cluster)


def test_intact_replicas_are_compared_unless_compacted(brokers):
    stored = fill(brokers, 'plain', [1, 2, 3])
    with wire.Client(brokers[1].port) as client:
        client.delete_records('plain', 5)
    found = committed_everywhere(brokers[1], 'plain')
    assert (found['state'], found['comparison'], found['start_offset']) == ('intact', 'equal', 5)
    assert [r['bytes'] >= len(stored) // BATCHES * (BATCHES - 5) for r in found['replicas']] == [True] * 3

    brokers.create_topic('table', [[1, 2], [2, 3]], {'cleanup.policy': 'compact'})
    brokers.produce('table', wire.batch(records=wire.record(0, b'v', b'k'), count=1), 1)
    found = partition(brokers[1], 'table', '--partition', '1')
    assert (found['partition'], found['state'], found['comparison']) == (1, 'intact', 'compacted') and found['bytes'] > 0
    assert 'Did not compare 2: compacted' in verify(brokers[1]).stdout


def test_damage_in_closed_and_active_segments_is_shown_and_repaired(brokers):
    stored = fill(brokers, 'hit', [1, 2, 3])
    committed_everywhere(brokers[1], 'hit')
    active = segments(brokers[2], 'hit')[-1]
    flip(segments(brokers[1], 'hit')[0])
    flip(active)
    done = verify(brokers[1], '--topic', 'hit')
    first = int(active.stem)
    assert done.returncode == 0, done.stdout
    assert 'hit-0 on broker 1: damage at offsets 0-2 (00000000000000000000.log, byte 0), repaired' in done.stdout
    assert f'hit-0 on broker 2: damage at offsets {first}-{BATCHES - 1} ({active.name}, byte 0), repaired' in done.stdout
    assert f'offsets 0-{BATCHES - 1}: equal' in done.stdout
    assert brokers.wait_equal('hit', [1, 2, 3]) == stored


def test_a_replica_with_other_valid_records_is_different(brokers):
    fill(brokers, 'odd', [1, 2, 3])
    committed_everywhere(brokers[1], 'odd')
    path = segments(brokers[3], 'odd')[0]
    original = path.read_bytes()
    overwrite(path, len(batch(0)) + 16, batch(1, b'w')[16:])  # keeps the offset and the leader epoch
    found = partition(brokers[1], 'odd')
    overwrite(path, 0, original)
    one, two, three = (r['digest'] for r in found['replicas'])
    assert found['state'] == 'different' and one == two != three


def test_the_scrubber_has_damage_repaired_unasked(brokers):
    stored = fill(brokers, 'quiet', [1, 2, 3])
    committed_everywhere(brokers[1], 'quiet')
    flip(segments(brokers[3], 'quiet')[1])
    with wire.Client(brokers[3].port) as client:
        assert client.alter_config(BROKER, '3', 'kraft.log.scrub.interval.ms', '1000')[0] == wire.NONE
    assert brokers.wait_equal('quiet', [1, 2, 3]) == stored
    until('the counters', lambda: all(Metrics(brokers[3]).values(f'kraft_{name}_total')[0] > 0 for name in
                                      ('damage_found', 'repairs', 'repair_bytes', 'scrub_bytes', 'scrub_passes')))
    until('the console', lambda: (row := rows(brokers[1], 'brokers', sort='id')[2])['repairs'] and row['scrub_completed'])


def test_a_terminal_gets_a_progress_bar(brokers):
    fill(brokers, 'shown', [1])
    ours, theirs = pty.openpty()
    termios.tcsetwinsize(theirs, (24, 100))
    subprocess.run([kraft.tool('kraft-admin'), 'partitions', 'verify', '--topic', 'shown', '--throttle', '6KB',
                    '--bootstrap-server', brokers[1].address], stderr=theirs, stdout=subprocess.DEVNULL, check=True, timeout=60)
    os.close(theirs)
    with open(ours, 'rb', buffering=0) as terminal:
        drawn = terminal.read(4096)
    assert b'#-' in drawn and b'[' + b'#' * 20 + b'] 100%' in drawn


@pytest.mark.parametrize('args, status, message', [
    ('--partition 0', 2, 'needs --topic'), ('--throttle fast', 2, 'takes a rate'), ('--topic none', 1, 'UNKNOWN_TOPIC')])
def test_bad_requests_are_explained(brokers, args, status, message):
    done = verify(brokers[1], *args.split())
    assert done.returncode == status and message in done.stderr


def test_damage_without_a_copy_and_a_stopped_broker_fail_the_command(cluster):
    one = monitoring.single(cluster, replicated.SETTINGS)
    two = cluster.add(2, roles='broker', bootstrap=one.bootstrap, extra=replicated.SETTINGS)
    two.format(cluster.cluster_id, '--no-initial-controllers')
    pair = replicated.Brokers([one, two.start()])
    fill(pair, 'alone', [1])
    fill(pair, 'both', [1, 2])
    two.stop()
    flip(segments(one, 'alone')[0])
    answer = verify_json(one)
    assert [(p['topic'], p['state']) for p in answer['partitions']] == [('alone', 'damaged'), ('both', 'unchecked')]
    assert [b['broker'] for b in answer['unchecked_brokers']] == [2]
    assert 'has the partitions 0 to 0' in verify(one, '--topic', 'alone', '--partition', '1').stderr
    assert Metrics(one).values('kraft_damaged_replicas') == [1]
    until('the console', lambda: any(p.startswith('A replica on broker 1 is damaged') for p in problems(one)))
    explained = kraft.admin(one.address, 'partitions', 'explain', '--topic', 'alone', '--partition', '0').stdout
    assert 'alone-0 is damaged' in explained and 'replica 1: damaged at offsets 0-2' in explained


def test_describing_needs_describe_and_reading_needs_alter(cluster):
    node = guarded.Node(cluster, ['watcher'])
    ranges = [{'topicId': node.create_topic('t'), 'endOffset': 1}]

    def errors():
        with node.connect('watcher') as connection:
            return [connection.ask('VerifyReplicas', 0, {'maxBytes': n, 'ranges': ranges})['errorCode'] for n in (0, 1)]
    node.allow('watcher', 'describe', '--cluster')
    assert errors() == [wire.NONE, CLUSTER_AUTHORIZATION_FAILED]
    node.allow('watcher', 'alter', '--cluster')
    assert errors() == [wire.NONE, wire.NONE]
