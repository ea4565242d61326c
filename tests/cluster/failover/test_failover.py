# SPDX-License-Identifier: Apache-2.0
"""Elections among real processes: kills, restarts, empty disks, leader balance."""
import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

import kraft
import quorum
import replicated
import wire

NO_EXPIRY = {'broker.session.timeout.ms': 600000}  # whatever happens within a test is not the session's doing


def leader(node):
    return replicated.partitions(node, 't')[0].leader


def start(cluster, **extra):
    brokers = replicated.start(cluster, brokers=2, extra=NO_EXPIRY | extra)
    brokers.create_topic('t', [[11, 12]])
    brokers.produce('t', wire.batch())
    return brokers


def replace_disk(cluster, node):
    shutil.rmtree(node.data)
    node.format(cluster.cluster_id, '--no-initial-controllers')


def delete_folder(_cluster, node):
    shutil.rmtree(Path(node.data, 't-0'))


def delete_topic_id(_cluster, node):
    """What a power cut can leave of a young partition."""
    Path(node.data, 't-0', 'partition.metadata').unlink()
    Path(node.data, '.kafka_cleanshutdown').unlink()


def wipe_but_keep_the_directory_id(cluster, node):
    meta = Path(node.data, 'meta.properties')
    identity = meta.read_text()
    replace_disk(cluster, node)
    meta.write_text(identity)


def elect(node, *options):
    return json.loads(kraft.admin(node.address, 'topics', 'elect', '--topic', 't', '--output', 'json', *options).stdout)


def test_a_broker_with_an_empty_disk_catches_up_and_gets_its_leadership_back(cluster):
    brokers = start(cluster, **{'auto.leader.rebalance.enable': 'true', 'leader.imbalance.check.interval.seconds': 1})
    brokers[11].stop()
    assert brokers.produce('t', wire.batch()) == 1
    replace_disk(cluster, brokers[11])
    brokers[11].start()
    kraft.wait_for('preferred leader', lambda: leader(brokers[11]) == 11)
    assert brokers.produce('t', wire.batch()) == 2


@pytest.mark.parametrize('lose', [replace_disk, delete_folder, delete_topic_id, wipe_but_keep_the_directory_id])
def test_the_last_leader_does_not_erase_its_followers_after_losing_its_log(cluster, lose):
    brokers = start(cluster)
    stored = brokers.wait_equal('t', [11, 12])
    brokers[12].stop()
    brokers[11].stop()
    lose(cluster, brokers[11])
    brokers[11].start()
    controller = brokers.controllers[0]
    kraft.wait_for('warning', lambda: 'a replica lost its log' in controller.log_tail())
    assert leader(brokers[11]) == -1
    brokers[12].start()
    assert brokers.wait_leader('t').id == 12
    assert brokers.wait_equal('t', [11, 12]) == stored
    assert 'unclean election of the replica with the best log' in controller.log_tail()


def test_the_last_known_leader_takes_over_after_all_replicas_lost_power(cluster):
    brokers = start(cluster, **kraft.UNSYNCED)
    for node in brokers.nodes:
        node.kill()
        node.reboot()
    for node in brokers.nodes:
        node.start()
    brokers.wait_isr('t', [11, 12])
    assert brokers.produce('t', wire.batch()) == 1
    assert 'a crash may have cost unsynced records' in brokers.controllers[0].log_tail()


def test_one_command_elects_in_all_topics_if_the_last_leader_stays_away(cluster):
    brokers = start(cluster)
    brokers.create_topic('u', [[11, 12]])
    brokers[12].stop()
    brokers[11].stop()
    node = brokers[12].start()
    assert 'down (shutdown)' in kraft.admin(node.address, 'brokers', 'list').stdout
    command = re.search("'kraft-admin ([^']*)'", kraft.admin(node.address, 'partitions', 'explain', 't', '0').stdout)[1].split()
    refused = kraft.admin(node.address, *command, check=False)
    assert (refused.returncode, '--yes for all topics' in refused.stderr, leader(node)) == (2, True, -1)
    kraft.admin(node.address, *command, '--yes')
    assert [brokers.wait_leader(topic).id for topic in 'tu'] == [12, 12]


def test_a_dry_run_predicts_the_election_and_changes_nothing(cluster):
    brokers = start(cluster)
    assert elect(brokers[12], '--dry-run') == []
    brokers[11].stop()
    assert [row['candidates'] for row in elect(brokers[12], '--dry-run')] == [[]]
    brokers[11].start()
    brokers.wait_isr('t', [11, 12])
    assert [(row['leader'], row['candidates']) for row in elect(brokers[12], '--dry-run')] == [(12, [11])]
    assert elect(brokers[12]) == [{'topic': 't', 'partition': 0}]


def test_a_killed_node_may_return_at_once_on_another_port(cluster):
    node = cluster.single(extra=NO_EXPIRY)
    node.kill()
    node.port = kraft.free_ports(1)[0]
    node.write_config()
    node.start()
    assert 'DUPLICATE' not in node.log_tail(100)


def test_min_insync_replicas_in_a_brokers_file_is_not_lowered_silently(cluster):
    (controller,), (broker,) = quorum.build(cluster, 1, 1)
    broker.extra = {'min.insync.replicas': 2}
    broker.write_config()
    controller.start()
    broker.start()
    described = kraft.admin(broker.address, 'configs', 'describe', '--all-brokers').stdout
    assert 'min.insync.replicas 2' in ' '.join(described.replace('=', ' ').split())
    kraft.admin(broker.address, 'configs', 'alter', '--all-brokers', '--set', 'min.insync.replicas=1')
    kraft.wait_for('warning', lambda: 'cluster=1 file=2' in broker.log_tail())


def test_sigterm_at_any_point_of_the_start_is_an_orderly_stop(cluster):
    node = cluster.single()
    node.stop()
    for attempt in range(40):
        with subprocess.Popen([node.program, node.config], stderr=subprocess.PIPE, text=True) as process:
            for count, line in enumerate(process.stderr):
                if count > attempt % 10 or 'serving' in line:
                    break
            process.terminate()
            log = process.stderr.read()
        assert process.returncode == 0, log


def test_reconnecting_to_the_same_controller_is_logged_only_after_a_warning(cluster):
    brokers = replicated.start(cluster, brokers=1)
    brokers.create_topic('before', [[11]])
    brokers.controllers[0].kill()
    brokers.controllers[0].start()
    brokers.create_topic('after', [[11]])
    log = brokers[11].log_tail(1000)
    assert 1 <= log.count('found the active controller channel=forward') <= 1 + log.count('looking for another channel=forward')
