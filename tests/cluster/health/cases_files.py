# SPDX-License-Identifier: Apache-2.0
"""Problems of files that somebody has deleted or edited under a running node, and of settings that stop writes."""
import json
import os
import re
import resource
import shutil
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import guarded
import kraft
import quorum
import replicated
import sasl
import test_journal
import test_losses
import verifying
import wire
from cases_disks import node_on_a_small_disk
from problem_cases import case
from test_full_disk import Disk


def restart_blockers(through, node):
    done = kraft.admin(through.address, 'brokers', 'can-restart', str(node.id), '--output', 'json', check=False)
    return [reason['risk'] for reason in json.loads(done.stdout)['reasons'] if reason['blocking']]


@case('files_deleted')
def segment_deleted_on_a_full_disk(cluster, operator, stack):
    node, disk = node_on_a_small_disk(cluster, stack)
    replicated.Brokers([node]).produce('t', wire.batch())
    segment, = Path(disk.path, 'data', 't-0').glob('*.log')
    records, ballast = segment.read_bytes(), disk.fill()
    segment.unlink()
    assert 'cannot be written back: the disk has no room' in verifying.verify(node).stdout
    assert operator.sees(node).endswith(': t-0')
    assert restart_blockers(node, node) == ['files_deleted']
    operator.follows()
    os.remove(ballast)
    kraft.wait_for('the segment', segment.exists)
    assert segment.read_bytes() == records


@case('files_replaced', slow=False)
def shorter_copies_in_the_place_of_an_open_segment(cluster, operator, tmp_path):
    node, _ = test_losses.one_node(cluster)
    segment, = Path(node.data, 't-0').glob('*.log')
    records = segment.read_bytes()
    for size in (10, 20):
        (tmp_path / 'copy').write_bytes(records[:size])
        segment.unlink()
        shutil.move(tmp_path / 'copy', segment)
        assert verifying.verify(node).returncode == 0
    assert [path.stat().st_size for path in sorted(segment.parent.glob('*.found.cutoff*'))] == [10, 20]
    operator.sees(node)
    assert 'files that were put into t-0' in operator.follows()
    operator.accepts('t-0')
    assert segment.read_bytes() == records


@case('out_of_descriptors')
def limit_of_open_files_lowered_under_a_running_broker(cluster, operator):
    node = cluster.single()
    replicated.Brokers([node]).create_topic('t', [[1]], {'internal.segment.bytes': 1024})
    pid = node.process.pid
    limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    with wire.Client(node.port) as client, ThreadPoolExecutor() as pool:
        assert client.produce('t', wire.batch([bytes(600)]))[0] == wire.NONE
        seen = pool.submit(operator.sees, node)
        while not wait([seen], 0.2).done:  # in between, health can connect
            resource.prlimit(pid, resource.RLIMIT_NOFILE, (3, limits[1]))
            client.produce('t', wire.batch([bytes(600)]))
            resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)
        seen.result()
        operator.follows()
        assert client.produce('t', wire.batch())[0] == wire.NONE


@case('journal_damaged', slow=False)
def journal_deleted_under_a_running_broker(cluster, operator):
    node = cluster.single(extra={'log.flush.interval.messages': 1, 'kraft.log.journal.bytes': 1 << 20})
    brokers = replicated.Brokers([node])
    brokers.create_topic('t', [[1]])
    test_journal.wait_for_journal(node)
    brokers.produce('t', wire.batch())
    Path(node.data, 'kraft-journal').unlink()
    assert operator.sees(node).endswith(node.data)
    operator.follows()
    node.stop()
    node.start()


@case('journal_not_replayed', slow=False)
def other_software_has_run_without_the_journal(cluster, operator):
    node = cluster.single(extra={'log.flush.interval.messages': 1, 'kraft.log.journal.bytes': 1 << 20})
    brokers = replicated.Brokers([node])
    brokers.create_topic('t', [[1]])
    test_journal.wait_for_journal(node)
    brokers.produce('t', wire.batch())
    node.kill()
    node.reboot()
    with next(Path(node.data, 't-0').glob('*.log')).open('r+b') as segment:  # its own record, in a later leader epoch
        os.pwrite(segment.fileno(), (1).to_bytes(4, 'big'), 12)
    for name in 'leader-epoch-checkpoint', 'checksums':
        Path(node.data, 't-0', name).unlink(missing_ok=True)
    node.start()
    assert operator.sees(node).endswith(node.data)
    assert 'until accepted' in operator.follows()
    operator.accepts('t-0')


@case('directory_gone', slow=False)
def directory_of_an_idle_log_moved_away(cluster, operator, tmp_path):
    node, _ = test_losses.one_node(cluster)
    node.stop()
    node.start()
    shutil.move(Path(node.data, 't-0'), tmp_path)
    assert verifying.verify(node).returncode == 1
    assert operator.sees(node).endswith(': t-0')
    operator.follows()
    shutil.move(tmp_path / 't-0', node.data)
    assert verifying.verify(node).returncode == 0


@case('metadata_files_damaged')
def metadata_disk_taken_away(cluster, operator):
    node, _ = test_losses.one_node(cluster)
    metadata = Path(cluster.root, 'metadata')
    away = metadata.rename(Path(cluster.root, 'away'))
    operator.sees(node)
    assert 'metadata_files_damaged' in restart_blockers(node, node)
    operator.follows()
    away.rename(metadata)


@case('next_start_fails')
def identity_deleted(cluster, operator):
    node = cluster.single()
    identity = Path(node.data, 'meta.properties')
    identity.unlink()
    lines, = re.findall(r'meta.properties is gone; its lines were (.*)', operator.sees(node))
    assert restart_blockers(node, node) == ['next_start_fails']
    operator.follows()
    identity.write_text(lines.replace(' ', '\n'))


@case('next_start_fails')
def mistyped_file_of_a_standby_controller(cluster, operator):
    controllers, (broker,) = quorum.build(cluster, controllers=2)
    kraft.start_all(cluster.nodes)
    standby, = (node for node in controllers if node.id != quorum.leader_of(broker))
    with open(standby.config, 'a') as config:
        config.write('log.retention.ms=7d\n')
    assert re.match(f'node {standby.id} would fail .*Invalid value 7d for configuration log.retention.ms', operator.sees(broker))
    assert restart_blockers(broker, standby) == ['next_start_fails']
    operator.follows()
    standby.write_config()


@case('standby_disk_full')
def full_disk_of_a_standby_controller(cluster, operator, stack):
    disk = Disk('tmpfs')
    stack.callback(disk.remove)
    controllers, (broker,) = quorum.build(cluster)
    standby = controllers[-1]
    standby.extra = {'log.dirs': shutil.move(standby.data, disk.path)}
    standby.write_config()
    kraft.start_all([*controllers[:-1], broker])
    standby.start()
    ballast = disk.fill(leave=1 << 20)
    assert f'controller {standby.id} is full' in operator.sees(broker)
    operator.follows()
    os.remove(ballast)


@case('batch_limit_too_low', slow=False)
def limit_of_batches_without_its_unit(cluster, operator):
    node, _ = test_losses.one_node(cluster)
    kraft.admin(node.address, 'topics', 'create', 'least', '--config', 'max.message.bytes=68')
    kraft.admin(node.address, 'configs', 'alter', '--all-brokers', '--set', 'message.max.bytes=67', '--yes')
    assert operator.sees(node).endswith(': t (67 bytes)')
    with wire.Client(node.port) as client:
        assert [client.produce(topic, wire.batch([b'']))[0] == wire.NONE for topic in ('t', 'least')] == [False, True]
    assert '67' in operator.follows()
    kraft.admin(node.address, 'configs', 'alter', '--all-brokers', '--delete', 'message.max.bytes', '--yes')


@case('hidden_problems', slow=False)
def loss_seen_by_a_user_without_rights(cluster, operator, tmp_path):
    guard = guarded.Node(cluster, ['monitor'])
    node, login = guard.server, ('--command-config', sasl.client_file(tmp_path / 'monitor.properties', 'PLAIN', 'monitor', 'password'))
    entrance = kraft.Node(cluster.root, node.id, port=guard.ports['broker'])
    shown = kraft.admin(entrance.address, 'health', *login).stdout
    assert shown.startswith('healthy as far as checked: ') and '\n  not checked: ' in shown
    report = json.loads(kraft.admin(entrance.address, 'health', '--output', 'json', *login).stdout)
    assert (report['complete'], [row['check'] for row in report['not_checked']]) == (False, ['details'])

    brokers = replicated.Brokers([node])
    brokers.create_topic('secret', [[1]])
    brokers.produce('secret', wire.batch())
    node.stop()
    shutil.rmtree(Path(node.data, 'secret-0'))
    node.start()
    operator.sees(entrance, *login)
    assert 'secret' not in json.dumps(operator.problems())
    operator.follows()
    assert 'secret-0' in kraft.admin(node.address, 'health', check=False).stdout
    kraft.admin(node.address, 'losses', 'confirm', 'secret')
