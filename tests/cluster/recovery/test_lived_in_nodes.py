# SPDX-License-Identifier: Apache-2.0
"""The guide's procedures for lost brokers, disks and controllers, on the lived-in cluster."""
import json
import shutil
from pathlib import Path

import disaster
import kraft
import pytest
import quorum
import replicated
from lived_in import DISK_BYTES, PLAIN, READERS, TIERED, bytes_in
from sites import until

pytestmark = pytest.mark.slow


def test_the_cluster_has_its_past_and_passes_the_check_untouched(life):
    east = life.east
    assert sum(path.stat().st_size for path in east.store.rglob('*') if path.is_file()) > DISK_BYTES > bytes_in(east.disk(east[11]) / f'{TIERED}-0')
    assert not any(list(east.old_disk(node).glob('*-[0-9]')) for node in east.nodes)
    assert life.west.offset(PLAIN) < east.offset(PLAIN)
    assert all(words in life.export for words in ('alice', 'remote.storage.enable', 'consumer_byte_rate'))
    life.check()
    life.check()


def test_a_dead_broker_is_replaced_under_its_id_and_then_under_another(life):
    east = life.east
    east.unplug(east[11])
    east[11].format(east.cluster.cluster_id, '--no-initial-controllers')
    east[11].start()
    east.wait_in_sync()
    east[12].kill()  # so that the applications read what broker 11 has copied
    spare = east.add_broker(13).start()
    east.admin('brokers', 'drain', '12', '--wait', '--yes', timeout=300)
    east.admin('brokers', 'unregister', '12', '--yes')
    east.nodes.remove(east[12])
    east.wait_in_sync()
    life.check()
    east[11].stop()
    assert east.wait_leader(TIERED) is spare
    life.check()


def test_the_autopilot_replaces_a_dead_broker_and_a_rebalance_fills_it_when_it_returns(life):
    east = life.east
    east.add_broker(13).start()
    east.admin('log-dirs', 'drain', '13', east.old_disk(east[13]), '--wait', '--yes')
    east.admin('configs', 'alter', '--all-brokers', '--set', 'kraft.autopilot.dead.after.ms=1000', '--set', 'kraft.autopilot.interval.ms=200')
    east[12].kill()
    until('the healing', lambda: {row['broker']: row['replicas'] for row in east.ask('autopilot')['brokers']}.get(12) == 0)
    east.wait_in_sync()
    east.admin('configs', 'alter', '--all-brokers', '--delete', 'kraft.autopilot.dead.after.ms')
    life.check()
    east[12].start()
    until('the deletion of the old copies', lambda: not list(east.disk(east[12]).glob('*-stray')))
    east.admin('rebalance', '--execute', '--wait', '--yes', timeout=300)
    east.admin('health', '--wait', '60', timeout=120)
    east[11].stop()
    life.check()


def test_a_replaced_disk_that_has_the_only_copy_of_the_newest_records_is_reclaimed(life):
    east, node = life.east, life.east[11]
    east[12].stop()
    life.write(TIERED, 8)
    life.live()
    plug_in = east.unplug(node)
    node.format(east.cluster.cluster_id)
    node.start()
    disaster.wait_logged(east.controllers[0], 'a replica lost its log')
    node.stop()
    plug_in()
    assert 'kraft-format reclaim' in disaster.wait_exit(node.start(wait=False))
    disaster.succeed('reclaim', node)
    kraft.start_all(east.nodes)
    east.wait_in_sync()
    life.check()
    # Nobody else knew where the logs had ended, so the cluster cannot tell that the old disk is complete.
    assert 'may have, lost records' in east.admin('health', check=False).stdout
    east.admin('accept', east.entry('lost'), '--yes')
    east.admin('health', '--wait', '60', timeout=120)
    node.stop()
    life.check()


def test_after_a_power_cut_of_all_nodes_the_best_logs_lead(life):
    east = life.east
    east[12].kill()
    east.wait_isr(PLAIN, [11])
    life.write(PLAIN, 5)
    east.kill()
    for node in east.nodes:
        node.reboot()
    kraft.start_all([*east.controllers, east[12]])
    east[11].start()
    east.wait_in_sync()
    life.check()


def test_a_disk_fails_and_is_mounted_again_and_is_then_replaced(life):
    east, node = life.east, life.east[11]
    away = east.disk(node).with_name('away')
    east.disk(node).rename(away)
    east.disk(node).write_text('no directory')
    node.kill()
    node.start()
    assert 'KAFKA_STORAGE_ERROR' in east.admin('log-dirs', '--broker', '11', check=False).stdout
    east.nodes.reverse()  # the transactional producer asks the first broker, and takes its storage error as final
    life.check()
    east.disk(node).unlink()
    away.rename(east.disk(node))
    east.admin('log-dirs', 'retry', '11', timeout=120)
    east.wait_in_sync()
    node.stop()
    shutil.rmtree(east.disk(node))
    east.disk(node).mkdir()
    node.start()
    east.wait_in_sync()
    east.admin('accept', east.entry('new disk'), '--yes')
    assert not list(east.old_disk(node).glob('*-[0-9]')), 'replicas have landed on the drained disk'
    east[12].stop()
    life.check()


def test_a_full_disk_hands_over_and_catches_up(life):
    east = life.east
    east.disks[11].fill()
    for topic in READERS:
        life.write(topic, 5)
        life.check_topic(topic)
    east.disks[11].empty()
    east.wait_in_sync()
    life.live()
    east[12].stop()
    life.check()


def damage(site, node, topic):
    """A byte of the last batch, which no group has finished."""
    segment = max(path for path in (site.disk(node) / f'{topic}-0').glob('*.log') if path.stat().st_size)
    with segment.open('r+b') as file:
        file.seek(-3, 2)
        file.write(b'\xff')


def test_damage_is_repaired_from_a_replica_or_given_up_by_name(life):
    east = life.east
    for topic in READERS:
        damage(east, east[11], topic)
        assert 'repaired' in east.admin('partitions', 'verify', topic).stdout
    life.check()
    stored = east.admin('consume', PLAIN, '-p', '0', '--from-beginning', '--exit-eof', '-f', 'json').stdout.splitlines()
    with kraft.frozen(*east.nodes):
        for node in east.nodes:
            damage(east, node, PLAIN)
    assert east.admin('partitions', 'verify', PLAIN, '--wait', '0', check=False).returncode == 1
    named, = east.ask('partitions', 'give-up', PLAIN, '0', '--yes')['ranges']
    lost = {row['value'] for row in map(json.loads, stored) if named['start_offset'] <= row['offset'] < named['end_offset']}
    life.work.written[PLAIN] = [value for value in life.work.written[PLAIN] if value not in lost]
    life.write(PLAIN, 3)
    east.admin('accept', east.entry(f'{PLAIN}-0'), '--yes')
    life.check()


def test_an_unclean_election_names_its_loss_and_undo_brings_that_back(life):
    east = life.east
    east[12].stop()
    east.wait_isr(PLAIN, [11])
    life.write(PLAIN, 5)
    east[11].kill()
    east[12].start()
    for topic in *READERS, '__consumer_offsets', '__transaction_state', '__share_group_state':
        until(f'a leader of {topic}', lambda name=topic: east.admin('topics', 'elect', '--topic', name, '--unclean', '--yes', check=False)
              and all(partition.leader == 12 for partition in replicated.partitions(east[12], name)))
    east[11].start()
    east.wait_in_sync()
    assert east.admin('health', check=False).returncode == 1
    east.admin('undo', east.entry('unclean election'), '--yes')
    life.check()


@pytest.mark.parametrize('life', [{'controllers': 3}], indirect=True, ids=['dynamic'])
def test_the_active_controller_loses_its_disk_and_is_replaced(life):
    east = life.east
    leader = quorum.wait_leader(east[11])
    lost, *others = sorted(east.controllers, key=lambda node: node.id != leader)
    disaster.destroy(lost)
    life.live()
    lost.format(east.cluster.cluster_id, '--no-initial-controllers')
    lost.start(wait=False)
    east.admin('quorum', 'replace', '--node', str(lost.id), timeout=120)
    east.admin('health', '--wait', '60', timeout=120)
    east.wait_voters()
    others[0].kill()  # so that every change needs the new voter
    east[11].stop()
    life.check()


@pytest.mark.parametrize('life', [{'controllers': 3, 'first': 10}], indirect=True, ids=['dynamic'])
@pytest.mark.parametrize('loss', ['machine', 'metadata'])
def test_a_combined_node_is_replaced(life, loss):
    east, node = life.east, life.east[11]
    if loss == 'machine':
        east.unplug(node)
    else:
        node.kill()
        disaster.lose_metadata(node)
        Path(node.data, 'meta.properties').unlink()
    life.write(TIERED, 8)
    node.format(east.cluster.cluster_id, '--no-initial-controllers', *['--ignore-formatted'] * (loss == 'metadata'))
    node.start(wait=False)
    east.admin('quorum', 'replace', '--node', '11', timeout=120)
    east.admin('health', '--wait', '60', timeout=120)
    assert ("the replica's log directory is missing" in disaster.log_of(node)) == (loss == 'machine')
    east.wait_voters()
    east[12].stop()  # so that the new node has the only replicas, and every change needs its vote
    life.check()


def test_a_lost_quorum_is_recovered_from_the_brokers(life):
    east, controller = life.east, life.east.controllers[0]
    disaster.destroy(controller)
    options = '--bootstrap-server', east[11].address
    said = disaster.succeed('recover', controller, *options)
    controller.start()
    until('the quorum', lambda: east.admin('quorum', 'describe', check=False).returncode == 0)
    if 'cleanup resume' in said:
        east.admin('cleanup', 'resume', '--yes')
    east.wait_in_sync()
    life.check()


def test_the_metadata_is_restored_from_a_backup_that_is_older_than_the_records(life, tmp_path):
    east, controller = life.east, life.east.controllers[0]
    east.admin('quorum', 'backup', tmp_path / 'metadata.backup')
    life.write(TIERED, 16)
    life.live()
    east.kill()
    disaster.destroy(controller)
    disaster.lose_metadata(*east.nodes)
    for node in east.nodes:
        node.start(wait=False)
    disaster.wait_ready('restore', controller, '--backup', tmp_path / 'metadata.backup')
    disaster.succeed('restore', controller, '--backup', tmp_path / 'metadata.backup')
    controller.start()
    disaster.wait_brokers(east).wait_in_sync()
    east.admin('cleanup', 'resume', '--yes')
    life.check()
