# SPDX-License-Identifier: Apache-2.0
"""Problems of the brokers' files and of topics' configs."""
import re
import time

import kraft
import replicated
import wire
from cases_nodes import add_broker, pair
from problem_cases import case

DAY_MS = 86400000


def restart_with(node, settings):
    node.stop()
    node.extra = node.extra | settings
    node.write_config()
    node.start()


@case('defaults_differ', slow=False)
def one_file_with_another_retention(cluster, operator):
    brokers = pair(cluster)
    brokers.create_topic('t', [[1, 2]])
    restart_with(brokers[2], {'log.retention.ms': 60000})
    assert operator.sees(brokers[1]).endswith('the cluster applies log.retention.ms=-1 but the file of broker 2 means log.retention.ms=60000')
    assert 'stored for the cluster; the file of broker 2 means log.retention.ms=60000' in operator.follows()
    assert "the cluster's default applies until" in brokers[2].log_tail(200)
    restart_with(brokers[1], {'log.retention.ms': 60000})
    assert '60000' in operator.admin('configs', 'describe', 't', '--key', 'retention.ms').stdout
    operator.admin('configs', 'alter', '--all-brokers', '--set', 'log.retention.ms=90000')
    restart_with(brokers[2], {})
    assert 'a dynamic config hides' in brokers[2].log_tail(200)


@case('defaults_differ', slow=False)
def an_edit_that_a_stopped_broker_holds_up(cluster, operator):
    brokers = pair(cluster)
    brokers.create_topic('t', [[1]])
    brokers[2].stop()
    restart_with(brokers[1], {'log.retention.ms': 60000})
    assert operator.sees(brokers[1]).endswith('means log.retention.ms=60000; broker 2 is down, and has not started with that value')
    operator.follows()
    restart_with(brokers[2], {'log.retention.ms': 60000})


@case('internal_topic_policy', slow=False)
def offsets_that_expire(cluster, operator):
    node = cluster.single(extra={'offsets.topic.num.partitions': 1, 'group.initial.rebalance.delay.ms': 0})
    replicated.Brokers([node]).create_topic('t', [[1]])
    kraft.admin(node.address, 'consume', 't', '--group', 'g', '-e')
    kraft.admin(node.address, 'configs', 'alter', '--topic', '__consumer_offsets', '--set', 'cleanup.policy=delete')
    assert operator.sees(node).endswith('__consumer_offsets needs cleanup.policy=compact')
    operator.follows()
    operator.admin('configs', 'alter', '--topic', '__consumer_offsets', '--set', 'cleanup.policy=compact')


@case('no_spare_replica', slow=False)
def as_many_replicas_as_the_minimum(cluster, operator):
    brokers = pair(cluster)
    brokers.create_topic('strict', [[1, 2]], {'min.insync.replicas': 2})
    assert operator.sees(brokers[1]).endswith(': strict-0')
    operator.follows()
    operator.admin('configs', 'alter', '--topic', 'strict', '--set', 'min.insync.replicas=1')


@case('elr_off', slow=False)
def a_cluster_from_before_eligible_leader_replicas(cluster, operator):
    first = cluster.add(1, extra=dict(replicated.SETTINGS))
    first.format(cluster.cluster_id, '--standalone', '--release-version', '3.9')
    first.start()
    second = add_broker(cluster, first, 2)
    second.start()
    brokers = replicated.Brokers([first, second])
    brokers.create_topic('single', [[1]], {'min.insync.replicas': 2})
    brokers.create_topic('loose', [[1, 2]])
    brokers.create_topic('strict', [[1, 2]], {'min.insync.replicas': 2})
    assert operator.sees(first).endswith('does not need: strict-0')
    assert re.search(r'metadata.version +21\b', operator.follows())
    features = re.findall(r'--feature [\w.]+=\d+', operator.seen['elr_off']['next'])
    assert operator.admin('features', 'set', *' '.join(features).split()).returncode == 0


@case('expired_on_arrival', slow=False)
def records_with_old_timestamps(cluster, operator):
    node = cluster.single(extra={'log.retention.check.interval.ms': 100})
    brokers = replicated.Brokers([node])
    brokers.create_topic('events', [[1]], {'retention.ms': 7 * DAY_MS})
    brokers.produce('events', wire.batch(time=int(time.time() * 1000) - 30 * DAY_MS))
    assert re.search(r'events \(30(\.0)? d old on arrival, retention.ms is 7 d\)$', operator.sees(node))
    assert re.search('expired on arrival.*log=events-0 rule=retention.ms from=0 to=1 ', node.log_tail())
    assert str(7 * DAY_MS) in operator.follows()
    operator.admin('configs', 'alter', '--topic', 'events', '--set', f'retention.ms={60 * DAY_MS}')
