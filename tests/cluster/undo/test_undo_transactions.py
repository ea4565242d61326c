# SPDX-License-Identifier: Apache-2.0
"""A group's position after an undo, if a transaction had sent an offset for it before the deletion or the trim."""
import kraft
import pytest
import sites
import txn_wire
import wire
from test_undo_offsets import GROUP, TOPIC, admin, entry_of
from test_undo_removal import EACH_BATCH, start, trim, write


def open_transaction(cluster):
    """The group has committed offset 1, and the producer's open transaction has sent offset 3."""
    site = sites.Site(start(cluster, configs=EACH_BATCH | {'retention.ms': -1}).nodes)
    write(site, 6)
    producer = txn_wire.Producer(site.nodes)
    assert producer.send_offset(GROUP, TOPIC, 1) == producer.end() == wire.NONE
    kraft.wait_for('the commit', lambda: producer.stable_offset(GROUP, TOPIC) == 1)
    assert producer.send_offset(GROUP, TOPIC, 3) == wire.NONE
    return site, producer


def wait_verdict(site, entry, is_refused):
    def agrees():
        return ('A transaction that is still open' in admin(site, 'undo', entry, '--dry-run', check=False).stderr) == is_refused
    kraft.wait_for('the verdict on the undo', agrees, step=0.1)


@pytest.mark.parametrize(('mistake', 'commits', 'restarts'), [('delete', True, False), ('delete', False, False), ('delete', True, True), ('trim', True, False)])
def test_the_undo_waits_for_the_transaction_and_follows_its_outcome(cluster, mistake, commits, restarts):
    site, producer = open_transaction(cluster)
    if mistake == 'trim':
        trim(site, 5)
    else:
        admin(site, 'topics', 'delete', TOPIC, '--yes')
    entry = entry_of(site, TOPIC)['id']
    wait_verdict(site, entry, is_refused=True)
    if restarts:
        site[11].stop()
        site[11].start()
    assert producer.end(commits) == wire.NONE
    wait_verdict(site, entry, is_refused=False)
    admin(site, 'undo', entry, '--as', 'back')
    assert site.committed(GROUP, 'back') == (3 if commits else 1)


def test_a_commit_for_a_namesake_does_not_wait_and_the_undo_names_the_doubt(cluster):
    site, _ = open_transaction(cluster)
    admin(site, 'topics', 'delete', TOPIC, '--yes')
    entry = entry_of(site, TOPIC)['id']
    wait_verdict(site, entry, is_refused=True)
    site.create_topic(TOPIC, [[11]])
    admin(site, 'groups', 'reset-offsets', GROUP, '--topic', TOPIC, '--to-offset', '0')
    done = admin(site, 'undo', entry, '--as', 'back', check=False)
    assert done.returncode == 1 and 'the positions of some groups were not kept' in done.stderr
    assert site.committed(GROUP, 'back') == 1
