# SPDX-License-Identifier: Apache-2.0
"""Controllers whose metadata log is damaged or outdated, and the commands for what does not heal by itself."""
import shutil
from pathlib import Path

import pytest

import disaster
import kraft
import replicated
import wire


def flip_a_bit_in(node, word):
    path = Path(node.data, disaster.METADATA_LOG, f'{0:020}.log')
    data = bytearray(path.read_bytes())
    data[data.index(word)] ^= 1
    path.write_bytes(data)


def wait_healthy(node):
    kraft.admin(node.address, 'health', '--wait', '60', timeout=90)


@pytest.mark.parametrize('static', [False, pytest.param(True, marks=pytest.mark.extended)])
def test_a_combined_node_keeps_its_partitions_whatever_happens_to_its_metadata(cluster, tmp_path, static):
    brokers = disaster.start(cluster, combined=True, static=static)
    first, _, node = brokers.nodes
    log = Path(node.data, disaster.METADATA_LOG)
    brokers.create_topic('single-copy', [[node.id]])
    assert brokers.produce('single-copy', wire.batch()) == 0

    node.stop()
    shutil.copytree(log, tmp_path / 'older')
    flip_a_bit_in(node, b'single-copy')
    node.start(wait=False)
    disaster.wait_logged(node, 'has the metadata log again')
    wait_healthy(first)
    assert brokers.produce('single-copy', wire.batch()) == 1

    node.kill()
    shutil.rmtree(log)
    shutil.copytree(tmp_path / 'older', log)
    node.start()
    wait_healthy(first)
    assert brokers.produce('single-copy', wire.batch()) == 2

    node.stop()  # 'Replace a controller' in the manual
    shutil.rmtree(log)
    Path(node.data, 'meta.properties').unlink()
    node.format(cluster.cluster_id, '--ignore-formatted', *([] if static else ['--no-initial-controllers']))
    node.extra_arguments = ['--disk-replaced'] if static else []
    node.start(wait=False)
    if not static:
        kraft.admin(first.address, 'quorum', 'replace', '--node', str(node.id))
    wait_healthy(first)
    assert brokers.produce('single-copy', wire.batch()) == 3


@pytest.mark.slow
def test_a_removed_voter_that_lost_its_vote_and_its_former_peers_is_told_how_to_join(cluster, tmp_path):
    brokers = disaster.start(cluster, controllers=3, brokers=1)
    node, gone, _ = brokers.controllers
    assert 'were deleted' not in disaster.log_of(node)  # a new voter has no quorum-state until its first election
    for removed in node, gone:
        kraft.admin(brokers.bootstrap, 'quorum', 'remove', str(removed.id))
        removed.stop()
    Path(node.data, disaster.METADATA_LOG, 'quorum-state').unlink()
    disaster.wait_logged(node.start(wait=False), 'shows a leader, stop this controller, move __cluster_metadata-0 and meta.properties')
    node.stop()
    for name in disaster.METADATA_LOG, 'meta.properties':
        shutil.move(Path(node.data, name), tmp_path)
    node.format(cluster.cluster_id, '--no-initial-controllers', '--ignore-formatted')
    disaster.wait_logged(node.start(wait=False), 'follows the quorum as an observer', count=2)
    kraft.admin(brokers.bootstrap, 'quorum', 'add', '--node', str(node.id))


def test_a_single_node_refuses_a_damaged_log_and_a_restore_names_what_it_drops(cluster):
    node = cluster.single()
    brokers = replicated.Brokers([node])
    for name in 'damaged', 'intact':
        brokers.create_topic(name, [[1]], {'retention.ms': 123456789})
        brokers.produce(name, wire.batch())
    node.stop()
    flip_a_bit_in(node, b'damaged')
    log = Path(node.data, disaster.METADATA_LOG)
    before = (log / f'{0:020}.log').read_bytes()
    assert 'This is the only voter' in disaster.wait_exit(node.start(wait=False))
    assert (log / f'{0:020}.log').read_bytes() == before

    assert 'kraft-format restore' in disaster.refusal('recover', node)
    plan = disaster.succeed('restore', node, '--backup', log)
    # One has the topic's retention, and one says that its replicas were chosen.
    assert 'Intact changes behind the damage' in plan and '2 ConfigRecord' in plan and 'for the topics intact.' in plan, plan
    node.start()
    assert brokers.produce('intact', wire.batch()) == 1


def test_health_asks_for_the_voters_that_a_recovery_left_out(cluster):
    brokers = disaster.start(cluster, controllers=2, combined=True)
    first, second = brokers.nodes
    first.kill()
    second.kill()
    disaster.succeed('recover', first, '--without', second.id)
    first.start()
    disaster.succeed('rejoin', second)
    second.start(wait=False)
    kraft.wait_for('the advice', lambda: f'quorum add {second.id}' in kraft.admin(first.address, 'health', check=False).stdout, 30, 0.1)
    kraft.admin(first.address, 'quorum', 'add', str(second.id))
    kraft.admin(first.address, 'cleanup', 'resume')
    wait_healthy(first)
