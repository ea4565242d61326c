# SPDX-License-Identifier: Apache-2.0
"""Problems of partitions that were restored from a copy."""
import test_topic_backup
from problem_cases import case


@case('restore_unconfirmed', slow=False)
def restored_only_replica(cluster, operator):
    site = test_topic_backup.restored_topic(cluster)
    assert operator.sees(site.nodes[0]).endswith(': orders-0')
    assert 'loses 300 records' in operator.follows()
    site.admin('restores', 'confirm', 'orders')


@case('restore_set_aside')
def copy_on_one_of_two_replicas(cluster, operator):
    site = test_topic_backup.trimmed_topic(cluster, 2)
    site.put_back(site.nodes, site.nodes[:1])
    assert operator.sees(site.nodes[0]).endswith(': orders-0')
    assert 'put the same' in operator.follows()
    site.admin('restores', 'confirm', 'orders')
