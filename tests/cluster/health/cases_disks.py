# SPDX-License-Identifier: Apache-2.0
"""Problems of disks and logs."""
import os

import kraft
import replicated
import test_give_up
import test_losses
import verifying
import wire
from cases_nodes import add_broker, pair
from problem_cases import case
from test_full_disk import Disk
from test_log_dirs import Disks


@case('log_dir_offline')
def unplugged_disk(cluster, operator):
    disks = Disks(cluster)
    disks.brokers.create_topic('t', [[1]])
    os.rename(disks.a, disks.a + '-unplugged')
    with wire.Client(disks.node.port) as client:
        client.produce('t', wire.batch())
    assert operator.sees(disks.node).endswith(disks.a)
    os.rename(disks.a + '-unplugged', disks.a)
    operator.follows()


def node_on_a_small_disk(cluster, stack):
    disk = Disk('tmpfs')
    stack.callback(disk.remove)
    node = cluster.single(extra={'log.dirs': os.path.join(disk.path, 'data'), 'metadata.log.dir': os.path.join(cluster.root, 'metadata')})
    replicated.Brokers([node]).create_topic('t', [[1]])
    return node, disk


@case('log_dir_full')
def full_disk(cluster, operator, stack):
    node, disk = node_on_a_small_disk(cluster, stack)
    ballast = disk.fill()
    with wire.Client(node.port) as client:
        assert client.produce('t', wire.batch([bytes(100000)]))[0] == wire.STORAGE_ERROR
    operator.sees(node)
    assert disk.path in operator.follows()
    os.remove(ballast)


@case('log_dir_low')
def almost_full_disk(cluster, operator, stack):
    node, disk = node_on_a_small_disk(cluster, stack)
    assert disk.remount('size=256m')
    ballast = disk.fill(leave=20 << 20)
    operator.sees(node)
    operator.follows()
    os.remove(ballast)


@case('unreadable_records', slow=False)
def damage_in_the_only_copy(cluster, operator):
    node = cluster.single(extra=replicated.SETTINGS)
    verifying.fill(replicated.Brokers([node]), 'alone', [1])
    verifying.flip(verifying.segments(node, 'alone')[0])
    verifying.verify(node)
    assert operator.sees(node).endswith(': alone-0')
    assert 'Gave up offsets 0-' in operator.follows()


@case('give_up_unfinished', slow=False)
def interrupted_give_up(cluster, operator):
    node = cluster.single(extra=replicated.SETTINGS)
    test_give_up.fill(replicated.Brokers([node]), 't', [1])
    test_give_up.store(node, 't', 3, 6)
    assert operator.sees(node).endswith(': t-0')
    assert 'Gave up offsets 3-5' in operator.follows()


@case('records_lost', slow=False)
def vanished_only_copy(cluster, operator):
    node, _ = test_losses.one_node(cluster)
    test_losses.remove_the_partition(node)
    assert operator.sees(node.start()).endswith(': t-0 (log_lost)')
    assert 'kraft-admin replay' in operator.follows()


@case('damaged_replicas')
def damage_whose_good_copy_is_slow(cluster, operator):
    brokers = pair(cluster, {'kraft.failover.silence.ms': 0, 'broker.session.timeout.ms': 600000})
    verifying.fill(brokers, 'both', [1, 2])
    verifying.lose_block(verifying.segments(brokers[1], 'both')[0])
    with kraft.frozen(brokers[2]):
        with wire.Client(brokers[1].port) as client:
            client.fetch('both', 0)
        assert operator.sees(brokers[1], health_options=['--timeout', '1']).endswith(': both-0')
        operator.follows()


@case('metadata_disk_full')
def full_disk_of_a_controller(cluster, operator, stack):
    disk = Disk('tmpfs')
    stack.callback(disk.remove)
    controller = cluster.add(1, roles='controller', extra={'log.dirs': os.path.join(disk.path, 'data')})
    controller.format(cluster.cluster_id, '--standalone')
    broker = add_broker(cluster, controller.start(), 2).start()
    ballast = disk.fill(leave=1 << 20)
    operator.sees(broker)
    assert 'KAFKA_STORAGE_ERROR' in kraft.admin(broker.address, 'topics', 'create', 't', check=False).stderr
    operator.follows()
    os.remove(ballast)
