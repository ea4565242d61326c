# SPDX-License-Identifier: Apache-2.0
"""What happens to a partition while the segments of a trim are still on their way into the kept log."""
import contextlib
import time
from pathlib import Path

import kraft
import pytest
import test_hung_node
import wire
from sites import keyed
from test_hung_node import hung, trio
from test_undo_offsets import TOPIC, admin
from test_undo_removal import EACH_BATCH, QUICK, offsets_in, removals, trim, undo, write

library, pytestmark = test_hung_node.library, test_hung_node.pytestmark


@pytest.fixture
def brokers(cluster, library):
    return trio(cluster, library, False, QUICK | {'kraft.log.dir.stall.timeout.ms': 60000})


def by_retention(brokers):
    brokers.create_topic(TOPIC, [[11]], EACH_BATCH)
    write(brokers, 6)
    trim(brokers, 3)


def by_compaction(brokers):
    brokers.create_topic(TOPIC, [[11]], {'cleanup.policy': 'compact,delete'})
    for offset in range(6):
        assert brokers.produce(TOPIC, keyed(b'key', b'%d' % offset)) == offset
    trim(brokers, 3)
    admin(brokers, 'topics', 'alter', TOPIC, '--config', 'max.compaction.lag.ms=50', '--yes')


@contextlib.contextmanager
def unfinished_trim(brokers, take_out):
    first = Path(brokers[11].data, f'{TOPIC}-0', f'{0:020}.log.deleted')
    with hung(brokers[11], first):
        take_out(brokers)
        kraft.wait_for('the first segment to leave the log', first.exists)
        yield


def move(brokers):
    admin(brokers, 'partitions', 'move', TOPIC, '0', '--from', '11', '--to', '12')
    with wire.Client(brokers[12].port) as client:
        kraft.wait_for('the move', lambda: client.list_offset(TOPIC, -1)[0] == wire.NONE)


def delete(brokers):
    with wire.Client(brokers[12].port) as client:
        client.delete_topics([TOPIC])


@pytest.mark.parametrize('take_out, leave', [(by_retention, move), (by_retention, delete), (by_compaction, delete)])
def test_a_replica_that_leaves_meanwhile_takes_no_removed_segment_with_it(brokers, take_out, leave):
    with unfinished_trim(brokers, take_out):
        leave(brokers)
        time.sleep(1)  # for the log's directory to be renamed, if nothing holds that back
    kraft.wait_for('the replica to go', lambda: not Path(brokers[11].data, f'{TOPIC}-0').exists())
    assert offsets_in(brokers, undo(brokers, removals(brokers)[0]['id'])) == [0, 1, 2]


def test_an_undo_waits_for_a_segment_that_compaction_has_replaced(brokers):
    with unfinished_trim(brokers, by_compaction):
        assert 'not undone yet' in admin(brokers, 'undo', removals(brokers)[0]['id'], '--as', 'back', '--timeout', '4s', check=False).stderr
    kraft.wait_for('the undo', lambda: removals(brokers)[0]['state'] == 'undone')
    assert offsets_in(brokers, 'back') == [0, 1, 2]
