# SPDX-License-Identifier: Apache-2.0
"""The examples of the pages on running a cluster print what the manual shows."""
import concurrent.futures
import re
import shutil
from pathlib import Path

import disaster
import kraft
import pytest
from example_cluster import ExampleCluster, until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


def test_setting_up_and_growing(site):
    site.format()
    addresses = {f'host{node.id}:9093': f'{node.host}:{node.controller_port}' for node in site.nodes}
    with site.page('setup', addresses | {'host1:9092': site[1].address}) as page:
        page.env |= {f'd{node.id}': kraft.random_uuid() for node in site.nodes}
        formatting = page.take('kraft-format format')
        for node in reversed(site.nodes):
            shutil.rmtree(node.data)
            shutil.copy(node.config, page.folder / 'server.properties')
            page.check(formatting, 0, (), 0)
        site.start_nodes(*site.nodes)
        page.run('health', figures=['3 of 3 brokers'])
    site.fill('orders', 1000, '-p 4')
    with site.page('operations') as page:
        page.until('health')
        page.until('brokers list')
        page.until('quorum describe')
        page.run('quorum backup')
    site.add_broker(4)
    with site.page('brokers') as page:
        page.until('--plan')
        page.run('--execute')
        page.until('brokers list', figures=[r'(?m)^4 .* 3 +3 '])
        page.run('drain')
        site[4].stop()
        site.wait_gone(4)
        page.run('unregister')
        site.fill('audit', 100, '-r 1')
        page.run('topics alter')
        page.until('topics describe', figures=[r'\d,\d,\d +\d,\d,\d'])


def test_replicas_follow_the_brokers(site):
    site.start(1, {'kraft.autopilot.interval.ms': 250})
    with site.page('replicas') as page:
        page.run('topics create', figures=['replication factor 1'])
        site.write('orders', 1000)
        site.add_broker(2)
        site.add_broker(3)
        page.until('topics describe', figures=[r'(?s)(\d,\d,\d +\d,\d,\d +ok.*){3}'])
        page.until('configs describe', figures=['2 +default'])
        site.admin('rebalance --status --wait')
        page.run('drain', figures=['only 2 replicas'])


def test_moving_replicas(site):
    site.start()
    site.add_broker(4)
    site.create_topic('orders', [[1, 2, 3]])
    site.admin('produce orders --batch-bytes 100000', input=('x' * 999 + '\n') * 5000)
    with site.page('reassignment', {'--throttle 10MB': '--throttle 1kB'}) as page:
        page.run('partitions move')
        page.until('--status')
        page.run('--resume')
        page.until('topics describe', figures=['4,2,3'])


def test_restarting_and_upgrading(site):
    site.start(3, {'auto.leader.rebalance.enable': 'false'})
    site.fill('orders', 100, '-p 3')
    site.wait_healthy()
    ssh = Path(site.cluster.root, 'ssh')  # asks this test to restart the node
    ssh.write_text('#!/bin/sh\ntouch "restart-$NODE_ID"\n')
    ssh.chmod(0o755)
    with site.page('restarting', {'ssh ': './ssh '}) as page, concurrent.futures.ThreadPoolExecutor() as pool:
        page.until('--dry-run')
        rolling = pool.submit(page.run, 'rolling-restart')
        while not rolling.done():
            until('a restart or the end', lambda: list(page.folder.glob('restart-*')) or rolling.done())
            for asked in list(page.folder.glob('restart-*')):
                asked.unlink()
                node = site[int(asked.name.removeprefix('restart-'))]
                node.stop()
                node.start(wait=False)
        rolling.result()
        site[3].stop()
        page.until('can-restart', status=1)
    site.start_nodes(site[3])
    site.wait_healthy()
    with site.page('failover') as page:
        page.run('topics elect')
    with site.page('upgrading', {'server.properties': site[1].config}) as page:
        page.run('--check-config')
        page.until('brokers list')
    with site.page('slow-brokers') as page:
        page.run('demote 3')
        page.run('--end')


def test_disks(site):
    site.start()
    node, disk = site[2], Path(site.cluster.root, 'disk2')
    node.stop()
    node.extra = node.extra | {'log.dirs': f'{node.data},{disk}'}
    node.format(site.cluster.cluster_id, '--ignore-formatted', '--no-initial-controllers')
    site.start_nodes(node)
    site.fill('orders', 100, '-p 4 -c segment.ms=1')  # so that the next write needs a new file
    site.wait_healthy()
    unplugged = disk.rename(disk.with_name('unplugged'))

    def has_failed():
        site.write('orders', 100)
        return 'STORAGE_ERROR' in site.admin('log-dirs --broker 2', check=False).stdout
    until('an offline directory', has_failed)
    with site.page('disks', {'/disk2': disk}) as page:
        page.until('log-dirs')
        unplugged.rename(disk)
        page.run('retry')
        site.wait_healthy()
        node.stop()
        disk.rename(unplugged)
        site.start_nodes(node)
        page.until('health', figures=['new log directory in place of a former one'])
        page.names['f204518-kqzd'] = re.search(r'(\S+) .* found a new disk', page.until('history'))[1]
        page.run('accept')
        site.wait_healthy()
        page.run('drain', 'undrain')


def test_replacing_a_controller(site):
    site.start()
    site.fill('orders', 100, '-p 3')
    site.make_active(1)
    disaster.destroy(site[2])
    with site.page('controllers', {'controller2.properties': site[2].config}) as page:
        page.until('quorum describe', figures=[r'(?m)^2 +voter .* down '])
        page.run('kraft-format format')
        site[2].start(wait=False)
        page.run('quorum replace', 'health')
        assert 'has not joined' not in site.admin('health', check=False).stdout


def test_tiered_storage(site):
    store = Path(site.cluster.root, 'tier')
    store.mkdir()
    settings = {'remote.log.storage.system.enable': 'true', 'rsm.config.storage.root': store, 'log.segment.bytes': 1 << 20,
                'remote.log.manager.task.interval.ms': 100, 'log.retention.check.interval.ms': 100}
    site.start(1, settings)
    site.admin('topics create orders')
    site.admin('produce orders', input=('x' * 999 + '\n') * 5500)
    with site.page('tiered-storage', {'sudo -u kraft ': '', '=10GB': '=1MiB', '/etc/kraft/server.properties': site[1].config}) as page:
        page.run('tier check', 'topics alter')
        until('local retention', lambda: len(list(Path(site[1].data, 'orders-0').glob('*.log'))) <= 3)
        page.until('tier status')
        site[1].stop()
        with kraft.Cluster() as cluster:
            successor = ExampleCluster(cluster)
            successor.start(1, settings)
            page.env['KRAFT_BOOTSTRAP_SERVER'] = successor[1].address
            page.until('tier list')
            page.run('tier restore')
            assert successor.admin('consume orders --from-beginning -n 1').stdout == 'x' * 999 + '\n'


def journal_of(*nodes):
    return 'sort ' + ' '.join(node.log_path for node in nodes)


def test_what_the_autopilot_did(site):
    site.start(3, {'kraft.autopilot.interval.ms': 200, 'kraft.autopilot.dead.after.ms': 1000})
    site.fill('orders', 1000, '-p 4')
    site.admin('autopilot mode balance')
    node = site.add_broker(4)
    until('a filled broker', lambda: site.replicas_of(4) == 3)
    node.kill()
    until('healing', lambda: site.replicas_of(4) == 0)
    site.start_nodes(node)
    until('the replicas back', lambda: site.replicas_of(4) == 3)
    with site.page('autopilot', {'journalctl -u kraft --since yesterday': journal_of(*site.nodes)}) as page:
        page.until('kraft-admin autopilot', figures=[r'to broker 4 \((orders-\d to \d,\d,\d(, |\))){3}'])
        page.until('journalctl')


def test_a_dead_broker(site):
    site.start(3, {'kraft.autopilot.interval.ms': 200})
    node = site.add_broker(4)
    site.fill('orders', 1000, '-p 4')
    site.wait_healthy()
    node.kill()
    with site.page('dead-broker', {'journalctl -u kraft': journal_of(node)}) as page:
        page.until('health', status=1)
        page.until('autopilot')
        site.admin('configs alter --all-brokers --set kraft.autopilot.dead.after.ms=1000')
        until('healing', lambda: site.replicas_of(4) == 0)
        page.until('autopilot', figures=[r'(?m)^4 .* down +0 +0 ', 'doing: nothing'])
        page.until('--unhealthy')
        # It then gives nothing back for six minutes.
        site.admin('configs alter --all-brokers --set kraft.autopilot.interval.ms=1000 --delete kraft.autopilot.dead.after.ms')
        site.start_nodes(node)
        until('deletion of the strays', lambda: 'deleted the old copy' in disaster.log_of(node) and not disaster.strays(node))
        page.run('rebalance')
        page.until('health')
        page.until('journalctl')
        node.kill()
        site.wait_gone(4)
        site.admin('brokers drain 4 --throttle 100MB --wait')
        page.run('unregister')
        page.until('health', figures=['3 of 3 brokers'])


def test_what_changed_last_night(site):
    site.start()
    site.make_active(3)
    for command in ('topics create orders drafts -p 3 -c max.message.bytes=500000', 'topics alter orders -c max.message.bytes=200000',
                    'topics alter orders -p 9', 'quotas set --client importer --quota producer_byte_rate=1M', 'topics delete drafts'):
        site.admin(command)
    until('the first look at the voters', lambda: 'controller 3 became' in site.admin('history --since 1h').stdout)
    site[3].kill()
    until('the absence', lambda: 'controller 3 stopped' in site.admin('history --since 1h').stdout)
    site.start_nodes(site[3])
    with site.page('timeline') as page:
        page.until('history', figures=['from 500000 to 200000', 'from 3 to 9'])
