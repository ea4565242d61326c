# SPDX-License-Identifier: Apache-2.0
"""The examples of the pages on faults print what the manual shows."""
import re
from datetime import UTC, datetime
from pathlib import Path

import disaster
import examples
import kraft
import monitoring
import pytest
import replicated
import test_repair
from example_cluster import SETTINGS, until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


def test_troubleshooting(site):
    site.start()
    site.create_topic('orders', [[1, 2, 3], [2, 3, 1]])
    site.create_topic('audit', [[1, 3]], {'min.insync.replicas': 2})
    site.make_active(1)
    site[3].kill()
    with site.page('troubleshooting') as page:
        page.until('health', status=1, figures=['2 of 3 brokers', '3 partitions are under-replicated'])
        page.until('--unhealthy')
        page.until('explain')


def test_damage(site):
    site.start(3, {'kraft.log.scrub.bytes.per.second': 0})
    site.fill('orders', 100, '-c index.interval.bytes=0')
    batch = list(test_repair.batches(site.wait_equal('orders', [1, 2, 3])))[3][1]
    until('a commit on every replica', lambda: 'offsets 0-99: equal' in site.admin('partitions verify orders').stdout)
    test_repair.flip(site[2], 'orders', batch)
    with site.page('damage') as page:
        page.run('partitions verify')
        for node in site.nodes:
            test_repair.flip(node, 'orders', batch)
        page.until('--dry-run')
        page.run('give-up')


def lose_records_in_an_unclean_election(site):
    site.add_broker(4)
    site.create_topic('payments', [[1, 4]], {'min.insync.replicas': 1})
    site.write('payments', 1200)
    site[4].stop()
    site.write('payments', 40)
    site[1].stop()
    site.start_nodes(site[4])
    until('an unclean election', lambda: site.admin('topics elect payments --unclean', check=False).returncode == 0)
    site.wait_leader('payments')
    site.start_nodes(site[1])
    site.wait_isr('payments', [1, 4])


def test_undo(site):
    site.start()
    for topic in 'orders', 'audit':
        site.fill(topic, 300)
    site.admin('groups reset-offsets billing --topic orders --to-offset 100')
    lose_records_in_an_unclean_election(site)
    for mistake in 'groups reset-offsets billing --topic orders --to-latest', 'topics trim audit --all-partitions --before 250', 'topics delete orders':
        site.admin(mistake)
    with site.page('undo', {'/var/lib/kraft': site[1].data}) as page:
        listed = page.until('history', figures=['at least 40 records', '200 forward', '250 offsets'])
        for name, words in ('412', 'was deleted'), ('405', 'was trimmed'), ('398', 'was reset'), ('371-kqzd', 'lost at least'):
            page.names[f' {name}'] = ' ' + re.search(rf'(?m)^(\S+) .* {words}', listed)[1]
        page.run('undo 412', 'undo 405', 'history 398', 'undo 398')
        since = datetime.now(UTC).isoformat(timespec='milliseconds')
        for topic in 'refunds', 'invoices':
            site.fill(topic, 1)
            site.admin(f'topics delete {topic}')
        site.admin('topics create invoices')
        page.names['10m'] = since
        page.run('--since', 'history 371')
        page.run('undo 371', figures=['40 records'])
        page.run('--dry-run', 'accept')
    site.wait_healthy()


def test_backup(site):
    site.start(1)
    site.fill('orders', 300, '-p 3')
    site.admin('groups reset-offsets billing --topic orders --to-earliest')
    with site.page('backup', {'/backup': Path(site.cluster.root, 'saved')}) as page:
        page.run('backup create', figures=['1 +300 +300 '])
        site.write('orders', 20)
        page.run('backup create', figures=['1 +20 +320 '])
        page.run('backup list', 'backup verify', figures=[' 320 '])
        page.run('backup expire', figures=['deleted 1 snapshot and 0 files'])
        site.admin('topics delete orders')
        page.run('backup restore', figures=[' 320 '])
        page.run('cleanup resume')
        page.run('--as', figures=[' 320 '])


def test_a_copied_directory_after_a_wrong_retention(site):
    site.start(3, {'log.retention.check.interval.ms': 100, 'kraft.log.retention.clock.wait.ms': 0, 'log.segment.delete.delay.ms': 3600000,
                   'kraft.undo.ms': 0, 'kraft.log.sync.point.interval.ms': 500})  # retention waits until a log has left the journal
    site.fill('orders', 300)
    backup = Path(site.cluster.root, 'backup')
    backup.mkdir()
    with site.page('directory-restore', {'/backup': backup, '/var/lib/kraft': site[3].data}) as page:
        site[3].stop()
        page.script('cp -a /var/lib/kraft/orders-0 /backup/')
        site.start_nodes(site[3])
        site.wait_healthy()
        site.write('orders', 20)
        monitoring.commit(site.nodes, 'billing', 'orders', 320)  # without a leader epoch, so it does not go back by itself
        site.admin('topics alter orders -c retention.ms=30')
        until('expiry on every replica', lambda: not any(replicated.log_bytes(node.data, 'orders') for node in site.nodes))
        site.admin('topics alter orders -c retention.ms=30d')
        deleted = ' '.join(map(str, Path(site.wait_leader('orders').data, 'orders-0').glob('*.log.deleted')))
        assert 'Would produce 20 records' in site.admin(f'replay --topic orders --from 300 --dry-run {deleted}').stdout
        page.script('.topic_id')
        for node in site.nodes:
            node.stop()
        for node in site.nodes:
            page.names['/var/lib/kraft'] = node.data
            page.script('/backup/replaced/; fi')
        site.start_nodes(*site.nodes)
        page.script('consume orders --from-beginning --exit-eof')
        site.wait_isr('orders', [1, 2, 3])
        listed = page.until('history', figures=['at least 20 records'])
        page.names[' 104-kqzd'] = ' ' + re.search(r'(?m)^(\S+) .* was restored', listed)[1]
        page.until('--dry-run', figures=[r'\Awould accept .*\n\Z'])
        advice = site.admin('losses').stdout
        assert 'orders-0 was restored from a copy that ends before offset 300' in advice and 'unmounted' not in advice
        page.script('retention.ms=-1')
        page.until('history 104', figures=['300 to 319'])
        page.names[' 104-kqzd'] = ' ' + re.search(r'(?m)^(\S+) .* was restored', site.admin('history').stdout)[1]
        page.run('accept')
        page.until('health', figures=[r'billing in orders-0 \(320, end 300\)'])
        page.until('groups describe', figures=['320 +300 +- ', '--to-offset 300'])
        page.run('reset-offsets', figures=['320 +300 '])
        page.until('health', figures=[r'\Ahealthy.*\n  the cluster survives.*\n\Z'])
    with site.page('record-commands') as page:
        site.admin('topics create orders-restored')
        page.run('consume')
        page.run('produce', figures=['300 records'])


def test_recovery(cluster):
    brokers = disaster.start(cluster, extra=SETTINGS)
    first, second, third = brokers.controllers
    kraft.admin(brokers.bootstrap, 'topics', 'create', 'orders', '-p', '3')
    brokers.wait_topic('orders')
    until('equal copies', lambda: len({replicated.log_bytes(node.data, '__cluster_metadata') for node in brokers.nodes}) == 1)
    disaster.destroy(first, second, third)
    names = {'controller1.properties': first.config, 'controller2.properties': second.config, 'host11:9092': brokers[11].address}
    with examples.Page('recovery', cluster, brokers[11].address, names) as page:
        disaster.wait_ready('recover', first, '--bootstrap-server', brokers[11].address, '--without', '2,3')
        page.until('--dry-run', status=1)
        page.run('--without')
        first.start()
        disaster.wait_ready('rejoin', second)
        page.run('rejoin')
        second.start(wait=False)
        page.run('quorum add')
        disaster.rejoin(third, brokers[11])
        page.until('quorum describe')
        page.until('health')
