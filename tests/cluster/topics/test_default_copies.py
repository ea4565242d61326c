# SPDX-License-Identifier: Apache-2.0
"""A factor and a minimum that nobody has named stay so beside a sample file, a backup and a mirror."""
import json

import kraft
import replicated
import sites
import wire
from backups import Backup
from confluent_kafka.admin import AdminClient, NewTopic


def minimum(node, topic):
    rows = json.loads(kraft.admin(node.address, 'configs', 'describe', topic, '--all', '-o', 'json').stdout)
    return next((row['value'], row['source']) for row in rows if row['key'] == 'min.insync.replicas')


def factor(node, topic):
    return len(kraft.wait_for('the topic', lambda: replicated.partitions(node, topic))[0].replicas)


def test_a_brokers_sample_file_does_not_decide_for_the_topics_created_through_it(cluster):
    brokers = replicated.start(cluster, extra={'auto.create.topics.enable': 'true'})
    brokers[11].stop()
    brokers[11].extra = {**brokers[11].extra, 'default.replication.factor': 1}
    brokers[11].write_config()
    brokers[11].start()
    client = AdminClient({'bootstrap.servers': brokers[11].address, 'allow.auto.create.topics': True, 'log_level': 0})
    with wire.Client(brokers[11].port) as connection:
        connection.call(wire.METADATA, 4, wire.array([wire.string('asked-for')]) + b'\1')
    assert factor(brokers[11], 'asked-for') == 3
    client.create_topics([NewTopic('created', 1, -1)])['created'].result(30)
    assert factor(brokers[11], 'created') == 3


def test_a_lone_nodes_backup_gets_the_defaults_of_the_cluster_that_restores_it(cluster, tmp_path):
    lone = sites.Site([cluster.single(extra=dict(sites.SINGLE))])
    backup = Backup(lone, tmp_path / 'backup')
    lone.admin('topics', 'create', 'unnamed')
    lone.admin('topics', 'create', 'named', '-r', '1')
    for topic in 'unnamed', 'named':
        lone.write(topic, b'a')
        backup.create(topic)
    with kraft.Cluster() as other:
        brokers = replicated.start(other)
        backup.site = sites.Site(brokers.nodes)
        for name, replicas, least in [(backup.restore('unnamed'), 3, '2'), (backup.restore('named'), 1, '1'),
                                      (backup.restore('named', '--replication-factor', '3'), 3, '2')]:
            assert (factor(brokers[11], name), minimum(brokers[11], name)) == (replicas, (least, 'default'))


def test_a_copy_on_two_brokers_does_not_take_the_minimum_of_three(cluster):
    source = replicated.start(cluster)
    kraft.admin(source.bootstrap, 'topics', 'create', 'orders')
    with kraft.Cluster() as other:
        target = replicated.start(other, brokers=2)
        kraft.admin(target.bootstrap, 'mirror', 'create', 'east', '--source', source.bootstrap, '--topics', 'orders')
        assert (factor(target[11], 'orders'), minimum(target[11], 'orders')) == (2, ('1', 'default'))
