# SPDX-License-Identifier: Apache-2.0
"""Problems of partitions that were restored from a copy."""
import json
import re

import kraft
import monitoring
import test_topic_backup
from problem_cases import case


@case('restore_unconfirmed', slow=False)
def restored_only_replica(cluster, operator):
    site = test_topic_backup.restored_topic(cluster)
    assert operator.sees(site.nodes[0]).endswith(': orders-0')
    operator.follows()
    assert 'loses 300 records' in operator.accepts('was restored', '--dry-run')
    operator.accepts('was restored')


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
