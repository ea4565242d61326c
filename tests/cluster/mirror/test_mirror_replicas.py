# SPDX-License-Identifier: Apache-2.0
"""Mirrors between clusters of three nodes, as leaders, controllers, disks and the link fail."""
import itertools
import shutil
from pathlib import Path

import kraft
import monitoring
import pytest
import quorum
import remote_wire
import replicated
import sasl
import sites
import txn_wire
import verifying
import wire
from sites import until, wait_equal

pytestmark = pytest.mark.slow
ALL = [1, 2, 3]


def three_nodes(cluster, settings):
    return quorum.build(cluster, 3, combined=True, extra=sites.SETTINGS | {'broker.session.timeout.ms': 3000} | settings)[0]


@pytest.fixture(scope='module')
def east():
    with kraft.Cluster() as cluster:
        for node in three_nodes(cluster, {}):
            sites.add_link(sasl.add_listeners(node, {}, LINK='PLAINTEXT'))
        kraft.start_all(cluster.nodes)
        yield sites.Site(cluster.nodes)
        for node in cluster.nodes:
            node.link.close()


@pytest.fixture(scope='module')
def west(tmp_path_factory):
    store = sites.tiering(tmp_path_factory.mktemp('store')) | {'default.replication.factor': 3}
    with kraft.Cluster() as cluster:
        kraft.start_all([monitoring.enable(node, {'offsets.topic.num.partitions': 1}) for node in three_nodes(cluster, store)])
        until('three brokers', lambda: all(len(kraft.live_brokers(node.port)) == 3 for node in cluster.nodes))
        yield sites.Site(cluster.nodes)


def active_controller(site):
    return site[quorum.wait_leader(site.running()[0], 60)]


def make_leader(site, topic, node):
    site.wait_isr(topic, ALL)
    site.admin('partitions', 'move', topic, '0', '--to', ','.join(map(str, sorted(ALL, key=lambda i: i != node.id))), '--wait')
    until('the election', lambda: (site.admin('topics', 'elect', '--topic', topic, check=False), site.wait_leader(topic) is node)[1])


def test_the_logs_stay_equal_when_leaders_and_controllers_die_and_the_link_is_cut(east, west):
    until('three brokers', lambda: all(len(kraft.live_brokers(node.port)) == 3 for node in east.nodes))
    east.create_topic('faults', [[1, 2, 3], [2, 3, 1], [3, 1, 2]])
    west.mirror('faults', east)
    wait_equal(east, west, 'faults', 3)
    numbers = itertools.count()

    def write():
        for partition in [0, 1, 2] * 10:
            east.write('faults', b'%d' % next(numbers), partition=partition)
    for site, choose in itertools.product((east, west), (lambda site: site.wait_leader('faults'), active_controller)):
        victim = choose(site)
        write()
        victim.kill()
        write()
        wait_equal(east, west, 'faults', 3)
        victim.start()
        for partition in range(3):
            site.wait_isr('faults', ALL, partition)
    with east.cut_off():
        write()
        west.wait_partition('faults', 'faults', state='retrying')
    wait_equal(east, west, 'faults', 3)
    for partition in range(3):
        west.wait_equal('faults', ALL, partition)
    assert sorted(map(int, west.values('faults'))) == list(range(next(numbers)))
    monitoring.until('all leaders in one console', lambda: [row['lag_records'] for row in monitoring.rows(west[2], 'mirrored', topic='faults')] == [0] * 3)


@pytest.mark.parametrize('step', ['draining', 'decided', 'written', 'done'])
def test_a_promotion_survives_a_crash(east, west, step):
    east.create_topic(step, [ALL])
    east.write(step, b'copied')
    assert txn_wire.Producer(east.nodes, step).send(step, 'open') == 0
    west.mirror(step, east)
    wait_equal(east, west, step)
    west.wait_isr(step, ALL)
    controller = active_controller(west)
    leader = next(node for node in west.nodes if node is not controller)
    follower = next(node for node in west.nodes if node not in (controller, leader))
    make_leader(west, step, leader)
    size = len(replicated.log_bytes(leader.data, step))
    with kraft.frozen(*{'decided': [leader], 'written': [follower]}.get(step, [])):
        force = () if step == 'draining' else ('--force',)
        kraft.admin(controller.address, 'mirror', 'promote', step, *force, '--wait', '60' if step == 'done' else '0', check=False)
        if step == 'written':
            until('the fork', lambda: len(replicated.log_bytes(leader.data, step)) > size)
        processes = [node.process for node in west.nodes]
        for process in processes:
            process.kill()
    for node in west.nodes:
        node.kill()
    kraft.start_all(west.nodes)
    assert west.status(step)['state'] == ('draining' if step == 'draining' else 'promoted')
    outcome, = west.promote(step, '--force')['partitions']
    assert outcome['fork_offset'] == 2
    assert west.write(step, b'new') == [4]  # behind one reset and one abort
    assert west.values(step) == ['copied', 'new']
    west.wait_equal(step, ALL)


def test_a_forced_promotion_fails_until_its_last_copies_can_be_committed(east, west):
    east.create_topic('short', [ALL], {'min.insync.replicas': '3'})
    west.mirror('short', east)
    west.wait_topic('short')
    west.wait_isr('short', ALL)
    leader = west.wait_leader('short')
    absent = next(node for node in west.nodes if node not in (leader, active_controller(west)))
    east.wait_isr('short', ALL)
    west.wait_partition('short', 'short', state='copying')
    with kraft.frozen(absent):  # it is still in the ISR, without which the leader would copy nothing
        east.write('short', b'uncommitted')
        until('the copy', lambda: b'uncommitted' in replicated.log_bytes(leader.data, 'short'))
        absent.process.kill()
    absent.kill()
    try:
        west.wait_isr('short', [node.id for node in west.running()])
        assert west.admin('mirror', 'promote', 'short', '--force', '--wait', '2', check=False).returncode == 1
        west.wait_partition('short', 'short', state='promoting')
        west.admin('topics', 'alter', 'short', '-c', 'min.insync.replicas=2')
        outcome, = west.promote('short', '--force')['partitions']
        assert outcome['fork_offset'] == 1
        assert west.values('short') == ['uncommitted']
        west.admin('topics', 'alter', 'short', '-c', 'min.insync.replicas=3')
        until('the reason', lambda: 'too few replicas in sync' in str(west.status('short')['partitions']))
        done = west.admin('mirror', 'promote', 'short', '--force', '--wait', '0', check=False)
        assert done.returncode == 1 and '0 of 1 partition can be written' in done.stdout
    finally:
        absent.start()
    west.wait_isr('short', ALL)


def test_colliding_producer_ids_lose_nothing_after_restarts_a_repair_and_a_tiered_rejoin(east, west):
    ids, expected = iter(range(5)), []

    def produce(site, producer_id, mark):
        for sequence in range(3):
            value = f'{mark}-{producer_id}-{sequence}'
            assert site.produce('ids', wire.batch([value.encode() + b' ' * 300], producer=(producer_id, 0, sequence))) >= len(expected)
            expected.append(value)
    east.create_topic('ids', [ALL])
    for producer_id in range(5):
        produce(east, producer_id, 'east')
    west.mirror('ids', east, '-c', 'internal.segment.bytes=1024')
    west.promote('ids')
    produce(west, next(ids), 'promoted')

    west.wait_equal('ids', ALL)
    for node in west.nodes:
        node.stop()
    kraft.start_all(west.nodes)
    produce(west, next(ids), 'restarted')

    west.wait_isr('ids', ALL)
    west[1].kill()
    for snapshot in Path(west[1].data, 'ids-0').glob('*.snapshot'):
        snapshot.unlink()
    make_leader(west, 'ids', west[1].start())
    produce(west, next(ids), 'recovered')

    log = west.wait_equal('ids', ALL)
    verifying.flip(verifying.segments(west[2], 'ids')[6])
    verifying.verify(west[2], '--topic', 'ids')
    until('the repair', lambda: replicated.log_bytes(west[2].data, 'ids') == log)
    make_leader(west, 'ids', west[2])
    produce(west, next(ids), 'repaired')

    west.admin('topics', 'alter', 'ids', '-c', 'remote.storage.enable=true', '-c', 'local.retention.bytes=1024')
    with wire.Client(west.wait_leader('ids').port) as client:
        until('local retention', lambda: remote_wire.list_offset(client, 'ids', remote_wire.LOCAL_START).offset > 20)
    west[3].stop()
    shutil.rmtree(Path(west[3].data, 'ids-0'))
    make_leader(west, 'ids', west[3].start())
    assert verifying.segments(west[3], 'ids')[0].stem != '0' * 20
    produce(west, next(ids), 'rejoined')
    assert west.values('ids') == expected


@pytest.mark.parametrize(('reason', 'later'), [('diverged', 3), ('shorter', 0)])
def test_an_unclean_election_at_the_source_stops_only_that_partition(east, west, reason, later):
    east.create_topic(reason, [[1, 2], [3, 2]])
    east.write(reason, b'both')
    west.mirror(reason, east)
    east.wait_isr(reason, [1, 2])
    east[2].stop()
    east.write(reason, b'lost')
    wait_equal(east, west, reason, 2)
    with east.cut_off():
        east[1].stop()
        east[2].start()
        east.admin('topics', 'elect', '--topic', reason, '--partition', '0', '--unclean')
        east.write(reason, *[b'other'] * later)
    assert reason in west.wait_partition(reason, reason, state='stopped')['reason']
    east.write(reason, b'goes-on', partition=1)
    west.wait_partition(reason, reason, 1, state='copying', end_offset=1)
    assert sorted(west.values(reason)) == ['both', 'goes-on', 'lost']
    assert west.wait_partition(reason, reason, state='stopped')['lag_records'] is None
    west.admin('mirror', 'recopy', reason, reason, '-p', '0')
    wait_equal(east, west, reason, 2)
    west.wait_equal(reason, ALL)
    assert any(b'lost' in path.read_bytes() for node in west.nodes for path in Path(node.data, f'{reason}-0').glob('*.cutoff'))
    east[1].start()
