# SPDX-License-Identifier: Apache-2.0
"""Problems of disks and logs."""
import json
import os
import re
import subprocess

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


def states(node):
    return [row['status'] for row in json.loads(kraft.admin(node.address, 'log-dirs', '-o', 'json').stdout)]


@case('log_dir_missing', slow=False)
def idle_disk_that_is_unmounted(cluster, operator):
    disks = Disks(cluster)
    disks.node.stop()
    disks.node.extra |= {'replica.high.watermark.checkpoint.interval.ms': 3600000}  # a write would take it offline
    disks.node.write_config()
    disks.node.start()
    os.rename(disks.b, disks.b + '-unplugged')
    assert states(disks.node) == ['online', 'missing']
    os.mkdir(disks.b)
    assert states(disks.node) == ['online', 'missing']
    assert operator.sees(disks.node).endswith(disks.b)
    operator.follows()
    os.rename(disks.b + '-unplugged', disks.b)


def start_without_the_second_disk(cluster, operator):
    disks = Disks(cluster)
    disks.brokers.create_topic('t', [[1], [1]])
    for partition in 0, 1:
        disks.brokers.produce('t', wire.batch([b'saved']), partition)
    disks.node.stop()
    os.rename(disks.b, disks.b + '-unplugged')
    disks.node.start()
    assert states(disks.node) == ['online', 'replaced']
    disks.node.stop()
    assert operator.sees(disks.node.start()).endswith(disks.b)
    operator.follows()
    return disks


@case('log_dir_replaced', slow=False)
def disk_that_is_mounted_after_the_start(cluster, operator):
    disks = start_without_the_second_disk(cluster, operator)
    disks.node.stop()
    os.rename(disks.b, disks.b + '-stand-in')
    os.rename(disks.b + '-unplugged', disks.b)
    disks.node.start()
    assert kraft.admin(disks.node.address, 'consume', 't', '--from-beginning', '-e').stdout.split() == ['saved'] * 2


@case('log_dir_replaced')
def disk_whose_mark_is_deleted(cluster, operator):
    os.remove(os.path.join(start_without_the_second_disk(cluster, operator).b, '.kraft-new-disk'))


@case('log_dir_replaced', slow=False)
def disk_that_was_replaced(cluster, operator):
    """Neither an added directory nor paths that are swapped count as a replacement."""
    disks = start_without_the_second_disk(cluster, operator)
    operator.accepts(f'new disk at {disks.b}')
    assert states(disks.node) == ['online', 'online']
    disks.node.stop()
    for old, new in (disks.a, disks.a + '-moved'), (disks.b, disks.a), (disks.a + '-moved', disks.b):
        os.rename(old, new)
    disks.node.extra |= {'log.dirs': f'{disks.a},{disks.b},{disks.b}-added'}
    disks.node.write_config()
    assert states(disks.node.start()) == ['online'] * 3


def node_on_a_small_disk(cluster, stack):
    disk = Disk('tmpfs')
    stack.callback(disk.remove)
    node = cluster.single(extra={'log.dirs': os.path.join(disk.path, 'data'), 'metadata.log.dir': os.path.join(cluster.root, 'metadata')})
    replicated.Brokers([node]).create_topic('t', [[1]])
    return node, disk


@case('log_dir_full')
def full_disk(cluster, operator, stack):
    node, disk = node_on_a_small_disk(cluster, stack)
    replicated.Brokers([node]).produce('t', wire.batch())
    ballast = disk.fill()
    with wire.Client(node.port) as client:
        assert client.produce('t', wire.batch([bytes(100000)]))[0] == wire.STORAGE_ERROR
    assert '(largest topics: t ' in operator.sees(node)
    assert re.search(rf'{disk.path}/data .* t \d', operator.follows())
    os.remove(ballast)


@case('log_dir_low')
def almost_full_disk(cluster, operator, stack):
    node, disk = node_on_a_small_disk(cluster, stack)
    assert disk.remount('size=256m')
    ballast = disk.fill(leave=20 << 20)
    operator.sees(node)
    operator.follows()
    os.remove(ballast)


@case('drained_dir_in_use', slow=False)
def undo_onto_a_drained_disk(cluster, operator):
    """A replica that was there before the cordon is no problem."""
    old, new = (os.path.join(cluster.root, name) for name in ('old', 'new'))
    node = cluster.single(extra={'log.dirs': f'{old},{new}', 'metadata.log.dir': os.path.join(cluster.root, 'metadata')})
    brokers = replicated.Brokers([node])
    brokers.create_topic('t', [[1]])
    brokers.produce('t', wire.batch())
    kraft.admin(node.address, 'configs', 'alter', '--broker', '1', '--set', 'cordoned.log.dirs=*')
    assert 'drained disk' not in kraft.admin(node.address, 'health', check=False).stdout
    kraft.admin(node.address, 'topics', 'delete', 't', '--yes')
    entry, = json.loads(kraft.admin(node.address, 'history', '-o', 'json').stdout)
    kraft.admin(node.address, 'undo', entry['id'])
    assert operator.sees(node).endswith(old)
    node.stop()
    assert operator.sees(node.start()).endswith(old)
    assert old in operator.follows()
    kraft.admin(node.address, 'configs', 'alter', '--broker', '1', '--set', f'cordoned.log.dirs={old}')
    kraft.admin(node.address, 'log-dirs', 'drain', '1', old, '--wait')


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
    assert 't-0 may have lost records' in operator.follows()
    operator.accepts('t-0')


@case('unclean_shutdown', slow=False)
def power_cut_without_syncs(cluster, operator):
    node, _ = test_losses.one_node(cluster, kraft.UNSYNCED)
    test_losses.lose_power(node)
    assert operator.sees(node.start()) == 'a crash may have cost 1 partition its unsynced records'
    assert 'in a crash' in operator.follows()
    operator.accepts('crash')  # instead of a day's wait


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


@case('move_lacks_room')
def disk_that_fills_during_a_move(cluster, operator, stack):
    node, disk = node_on_a_small_disk(cluster, stack)
    assert disk.remount('size=256m')
    brokers = replicated.Brokers([node, add_broker(cluster, node, 2, {}).start()])
    brokers.create_topic('large', [[2]], {'retention.ms': -1})
    for _ in range(40):
        brokers.produce('large', wire.batch([bytes(1_000_000)]))
    kraft.admin(node.address, 'brokers', 'drain', '2', '--throttle', '10KB')
    kraft.wait_for('start of the copy', lambda: os.path.isdir(f'{disk.path}/data/large-0'))
    ballast = disk.fill(leave=35 << 20)
    kraft.admin(node.address, 'rebalance', '--resume', '--throttle', '1GB')
    operator.sees(node)
    assert 'broker 1 has no room ' in operator.admin('rebalance', '--status').stdout
    assert disk.free() > 24 << 20
    brokers.produce('t', wire.batch([bytes(1_000_000)]))
    operator.follows()
    os.remove(ballast)
    assert operator.admin('brokers', 'drain', '2', '--wait').returncode == 0


@case('log_dir_full')
def disk_without_inodes(cluster, operator, stack):
    node, disk = node_on_a_small_disk(cluster, stack)

    def leave_no_inode():
        usage = os.statvfs(disk.path)
        return disk.remount(f'size=256m,nr_inodes={usage.f_files - usage.f_ffree}')
    kraft.wait_for('a moment in which the node makes no file', leave_no_inode)
    with subprocess.Popen([kraft.tool('kraft-admin'), '-b', node.address, 'produce', 't', '--file', __file__, '--timeout', '100']):
        assert 'no inodes are left' in operator.sees(node)
        operator.follows()
        assert disk.remount('nr_inodes=10000')
