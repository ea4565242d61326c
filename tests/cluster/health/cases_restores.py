# SPDX-License-Identifier: Apache-2.0
"""Problems of partitions that were restored from a copy."""
import json
import re
from pathlib import Path

import backups
import kraft
import monitoring
import sites
import test_topic_backup
from problem_cases import case


@case('restore_unconfirmed', slow=False)
def restored_only_replica(cluster, operator):
    site = test_topic_backup.restored_topic(cluster)
    assert operator.sees(site.nodes[0]).endswith(': orders-0')
    operator.follows()
    assert 'loses 300 records' in operator.accepts('was restored', '--dry-run')
    operator.accepts('was restored')


@case('restore_unfinished', slow=False)
def restore_that_has_met_a_damaged_file(cluster, operator):
    site = sites.Site([cluster.single(extra=dict(sites.SINGLE))])
    location = Path(cluster.root, 'backup')
    site.create_topic('orders', [[1]])
    site.write('orders', b'v')
    site.admin('backup', 'create', location)
    file, = location.glob('orders/1/0/*.log')
    intact = file.read_bytes()
    file.write_bytes(bytes(len(intact)))
    assert site.admin('backup', 'restore', location, 'orders', '--as', 'again', check=False).returncode == 1
    assert operator.sees(site[1]).endswith(': again')
    operator.follows()
    file.write_bytes(intact)
    site.admin('backup', 'restore', location, 'orders', '--as', 'again')


@case('backups_stopped')
def daily_backups_that_were_ended_on_purpose(cluster, operator):
    node = cluster.add(1, extra=dict(sites.SINGLE))
    clock = backups.Clock(node, cluster.root)
    node.format(cluster.cluster_id, '--standalone')
    site = sites.Site([node.start()])
    backups.filled(site, 'orders', b'v')
    for day in range(4):
        clock.set(24 * day)
        site.admin('backup', 'create', Path(cluster.root, 'backup'))
    clock.set(24 * 10)
    assert operator.sees(node).endswith('/backup (whole every 1 d, the last 7.0 d ago)')
    assert 'backup have stopped' in operator.follows()
    operator.accepts('have stopped')


@case('restore_set_aside')
def copy_on_one_of_two_replicas(cluster, operator):
    site = test_topic_backup.trimmed_topic(cluster, 2)
    site.put_back(site.nodes, site.nodes[:1])
    assert operator.sees(site.nodes[0]).endswith(': orders-0')
    assert 'was not used' in operator.follows()
    operator.accepts('was not used')


@case('commit_beyond_end')
def group_that_has_read_more_than_was_restored(cluster, operator):
    site = test_topic_backup.restored_topic(cluster)
    node = site.nodes[0]
    for group, offset in ('billing', 320), ('audit', 300):
        monitoring.commit([node], group, 'orders', offset)
    assert operator.sees(node).endswith(': billing in orders-0 (320, end 300)')
    operator.follows()
    described = kraft.admin(node.address, 'groups', 'describe', 'billing', '-o', 'json')
    row, = json.loads(described.stdout)['partitions']
    assert (row['lag'], row['beyond_end']) == (None, True)
    advice = kraft.admin(node.address, 'groups', 'describe', 'billing').stderr
    site.admin('groups', 'reset-offsets', 'billing', *re.search('reset-offsets with (.*)', advice)[1].split())
