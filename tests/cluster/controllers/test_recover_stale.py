# SPDX-License-Identifier: Apache-2.0
"""A quorum is recovered from a node that was away before the loss: what the others had is kept, or named as lost."""
import contextlib
import re
from pathlib import Path

import pytest

import disaster
import kraft
import quorum
import remote_wire
import replicated
import txn_wire
import wire
from disaster import succeed

ACCEPT_OLDER = ['--override', 'kraft.metadata.accept.older=true']
SHORT_SESSIONS = {'broker.session.timeout.ms': 2000}
ENDS_AT_5 = re.compile(rb'[0-9a-f]{16} \d+ \d+ 0 5 ')  # a head's parent, generation, last epoch, start and end
TIERED = {'remote.storage.enable': 'true', 'retention.ms': -1, 'file.delete.delay.ms': 0}


def until(what, condition):
    return kraft.wait_for(what, condition, 30, 0.1)


def write(brokers, *values, topic='t'):
    return [brokers.produce(topic, wire.batch([value.encode()])) for value in values]


def start_two(cluster, configs=None, extra=None):
    """Both brokers have the records a0 to a2 of the topic t, which broker 11 leads."""
    brokers = disaster.start(cluster, controllers=1, brokers=2, extra={**SHORT_SESSIONS, **(extra or {})})
    brokers.create_topic('t', [[11, 12]], configs)
    write(brokers, 'a0', 'a1', 'a2')
    return brokers


def go_on_without_11(brokers):
    brokers[11].kill()
    brokers.wait_isr('t', [12])
    write(brokers, 'b3', 'b4')


def recover_from_11(brokers):
    controller, = brokers.controllers
    disaster.destroy(controller)
    plan = succeed('recover', controller, '--from', brokers[11].data, '--without', 12)
    assert 'before you resume the cleanup' in plan
    kraft.start_all([controller, brokers[11]])


def assert_loss_is_named(node, offsets):
    """Returns the id of the history entry."""
    def entry():
        rows = kraft.admin(node.address, 'history').stdout.splitlines()
        return next((row.split()[0] for row in rows if 't-0 lost' in row), None)
    found = until('the loss in the history', entry)
    assert offsets in kraft.admin(node.address, 'history', found).stdout
    assert 'lost records: t-0' in kraft.admin(node.address, 'health', check=False).stdout
    return found


@pytest.mark.parametrize('trim', [1, pytest.param(4, marks=pytest.mark.slow)], ids=['below the fork', 'beyond the fork'])
def test_a_follower_that_starts_above_its_stale_leader_reports_the_committed_records_that_it_cuts(cluster, trim):
    brokers = start_two(cluster)
    go_on_without_11(brokers)
    with wire.Client(brokers[12].port) as client:
        assert client.delete_records('t', trim) == (trim, wire.NONE)
    brokers[12].stop()
    recover_from_11(brokers)
    assert write(brokers, 'c3', 'c4', 'c5') == [3, 4, 5], 'the end of the leader does not show the loss'
    brokers[12].extra_arguments = ACCEPT_OLDER
    brokers[12].start()
    brokers.wait_isr('t', [11, 12])
    brokers.wait_equal('t', [11, 12])
    entry = assert_loss_is_named(brokers[11], '3 to 4')
    assert 'unfinished' not in kraft.admin(brokers[11].address, 'history').stdout
    kraft.admin(brokers[11].address, 'undo', entry, '--yes')
    assert 'b4' in txn_wire.read(brokers[11], 't')


def store_settings(root):
    root.mkdir()
    return {'remote.log.storage.system.enable': 'true', 'rsm.config.storage.root': root, 'remote.log.manager.task.interval.ms': 50,
            'remote.log.manager.task.retry.backoff.max.ms': 500, 'kraft.remote.log.upload.interval.ms': 100,
            'kraft.remote.log.sweep.interval.ms': 100, 'kraft.remote.log.presence.interval.ms': 50}


def wait_uploaded(node, offset):
    def last_tiered():
        with wire.Client(node.port) as client:
            return remote_wire.list_offset(client, 't', remote_wire.LAST_TIERED).offset
    until(f'the upload of offset {offset}', lambda: last_tiered() >= offset)


def lose_12_after_its_uploads(brokers, store):
    """Returns the segments in the store."""
    def has_head_copy():
        with contextlib.suppress(FileNotFoundError):  # an older one is being deleted
            return any(ENDS_AT_5.search(path.read_bytes()) for path in store.glob('*/*/0/head/*'))
        return False
    until('the last head copy', has_head_copy)
    disaster.destroy(brokers[12])
    return set(store.rglob('*.segment'))


@pytest.mark.parametrize('knew_tier', [True, pytest.param(False, marks=pytest.mark.slow)], ids=['tiered before', 'tiered meanwhile'])
def test_a_stale_leader_takes_over_the_uploads_that_it_has_missed(cluster, tmp_path, knew_tier):
    store = tmp_path / 'store'
    brokers = start_two(cluster, TIERED if knew_tier else None, store_settings(store))
    if knew_tier:
        wait_uploaded(brokers[11], 2)
    go_on_without_11(brokers)
    if not knew_tier:
        kraft.admin(brokers[12].address, 'topics', 'alter', 't', '-c', 'remote.storage.enable=true')
    segments = lose_12_after_its_uploads(brokers, store)
    recover_from_11(brokers)
    if not knew_tier:
        disaster.wait_logged(brokers[11], 'restarted the log at the remote end')
        kraft.admin(brokers[11].address, 'topics', 'alter', 't', '-c', 'remote.storage.enable=true', '-c', 'file.delete.delay.ms=0')
    assert write(brokers, 'c5') == [5]
    kraft.admin(brokers[11].address, 'cleanup', 'resume', '--yes')
    wait_uploaded(brokers[11], 5)
    manifests = set(store.rglob('*.manifest'))
    write(brokers, 'c6')
    until('a deletion in the store', lambda: manifests - set(store.rglob('*.manifest')))
    assert segments <= set(store.rglob('*.segment'))
    assert txn_wire.read(brokers[11], 't') == ['a0', 'a1', 'a2', 'b3', 'b4', 'c5', 'c6']


@contextlib.contextmanager
def failing(store):
    """Brokers refuse a store without its identity."""
    identity, = store.glob('*/store')
    identity.rename(store.with_name('away'))
    yield
    store.with_name('away').rename(identity)


@pytest.mark.slow
def test_a_stale_leader_waits_for_the_store(cluster, tmp_path):
    store = tmp_path / 'store'
    brokers = start_two(cluster, TIERED, store_settings(store))
    wait_uploaded(brokers[11], 2)
    go_on_without_11(brokers)
    lose_12_after_its_uploads(brokers, store)
    with failing(store):
        recover_from_11(brokers)
        disaster.wait_logged(brokers[11], 'it waits for the object store')
        with wire.Client(brokers.wait_leader('t').port) as client:
            assert client.produce('t', wire.batch(), 0, -1)[0] in replicated.NOT_YET_LEADER
        brokers[12].format(cluster.cluster_id, '--no-initial-controllers')
        brokers[12].start()
    assert write(brokers, 'c5') == [5]
    brokers.wait_isr('t', [11, 12])  # the leader has learned of that broker while it waited


@pytest.mark.slow
def test_a_leader_that_has_run_through_the_recovery_serves_without_the_store(cluster, tmp_path):
    store = tmp_path / 'store'
    brokers = start_two(cluster, TIERED, store_settings(store))
    controller, = brokers.controllers
    wait_uploaded(brokers[11], 2)
    disaster.destroy(controller, brokers[12])
    with failing(store):
        options = '--bootstrap-server', brokers[11].address, '--without', 12
        disaster.wait_ready('recover', controller, *options)
        succeed('recover', controller, *options)
        controller.start()
        brokers.wait_isr('t', [11])
        assert write(brokers, 'c3') == [3]
    wait_uploaded(brokers[11], 3)


@pytest.mark.slow
def test_what_a_leader_took_before_it_found_an_unknown_tier_is_named_and_comes_back(cluster, tmp_path):
    store = tmp_path / 'store'
    brokers = start_two(cluster, None, store_settings(store))
    go_on_without_11(brokers)
    kraft.admin(brokers[12].address, 'topics', 'alter', 't', '-c', 'remote.storage.enable=true')
    lose_12_after_its_uploads(brokers, store)
    intact = {path: path.read_bytes() for path in store.glob('*/*/0/head/*')}
    for path in intact:
        path.write_bytes(b'unreadable')
    recover_from_11(brokers)
    assert write(brokers, 'c3') == [3]
    for path, content in intact.items():
        path.write_bytes(content)
    entry = assert_loss_is_named(brokers[11], '3 to 3')
    kraft.admin(brokers[11].address, 'undo', entry, '--yes', check=False)  # it also names the broker that is gone
    assert txn_wire.read(brokers[11], 't') == ['a0', 'a1', 'a2', 'b3', 'b4', 'c3']


@pytest.mark.slow
@pytest.mark.parametrize('way', ['recover', 'restore'])
def test_combined_nodes_that_have_rejoined_can_still_keep_their_newer_metadata(cluster, tmp_path, way):
    brokers = disaster.start(cluster, combined=True, extra=SHORT_SESSIONS)
    first, second, stale = brokers.nodes
    brokers.create_topic('t', [[3, 1, 2]])
    write(brokers, 'a0')
    stale.kill()
    brokers.wait_isr('t', [1, 2])
    missed = quorum.describe(first)['high_watermark']
    brokers.create_topic('newer', [[1, 2]])
    write(brokers, 'b1')
    write(brokers, 'n0', topic='newer')
    until('the marks', lambda: all(applied_end(node) > missed for node in (first, second)))
    for node in (first, second):
        node.kill()
    succeed('recover', stale, '--without', '1,2')
    stale.start()
    for node in (first, second):
        said = succeed('rejoin', node)
        assert f'recover --source {node.id}' in said and 'Start this controller' not in said
    assert 'recovered without this broker' in disaster.wait_exit(first.start(wait=False))
    first.kill()
    stale.kill()

    founder, *others = (first, second, stale) if way == 'recover' else (stale, first, second)
    succeed('export', others[1], '--file', tmp_path / 'copy')
    if way == 'recover':
        succeed('recover', founder, '--source', 1, '--from', others[0].data, '--from', tmp_path / 'copy')
    else:
        succeed('export', others[0], '--file', tmp_path / 'other')
        succeed('restore', founder, '--backup', Path(stale.data, disaster.METADATA_LOG), '--ignore-newer',
                '--from', tmp_path / 'other', '--from', tmp_path / 'copy')
    founder.start()
    for node in others:
        disaster.rejoin(node, founder)
    disaster.wait_brokers(brokers).wait_isr('t', [1, 2, 3])
    brokers.wait_leader('newer')
    assert (txn_wire.read(first, 't'), txn_wire.read(first, 'newer')) == (['a0', 'b1'], ['n0'])


def applied_end(node):
    mark = Path(node.data, '.kraft-applied-metadata')
    return int(mark.read_text().split()[1]) if mark.exists() else 0
