# SPDX-License-Identifier: Apache-2.0
"""Whole moves under the conditions of production: logins, tiers, small disks, and Apache Kafka as the source."""
import json

import confluent_kafka
import hosts
import kraft
import monitoring
import moving
import pytest
import quorum
import remote_wire
import replicated
import sites
import wire
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, ResourceType
from sites import until, wait_equal

pytestmark = [pytest.mark.extended, pytest.mark.timeout(900)]
TIERED = {'remote.storage.enable': 'true', 'internal.segment.bytes': 1024, 'local.retention.bytes': 1}


def wait_uploaded(site, topic, offset):
    with wire.Client(site[1].port) as client:
        until('local retention', lambda: remote_wire.list_offset(client, topic, remote_wire.LOCAL_START).offset > offset)


def idempotent_producer_id(site, topic):
    producer = confluent_kafka.Producer({'bootstrap.servers': site.bootstrap, 'enable.idempotence': True})
    producer.produce(topic, b'own', partition=0)
    assert producer.flush(moving.PATIENCE) == 0
    return int.from_bytes(site.batches(topic)[-1][43:51], 'big')


def test_a_tiered_topic_over_tls_with_a_login_skips_a_deleted_range_and_is_promoted(east, west, cluster, tmp_path):
    login = {key: value for key, value in west[1].extra.items() if key.startswith('kraft.mirror.east.')}
    standby = sites.Site([cluster.single(extra=sites.SINGLE | login | sites.tiering(tmp_path / 'store'))])
    east.create_topic('secure', [[1]], TIERED)
    east.write('secure', *[b'v' * 600] * 6)
    wait_uploaded(east, 'secure', 3)
    standby.admin('mirror', 'create', 'secure', '--source', f'{kraft.HOST}:{east[1].ports["SECURE"]}', '--topics', 'secure', '--credentials', 'east',
                  *(word for key, value in TIERED.items() for word in ('-c', f'{key}={value}')))
    wait_equal(east, standby, 'secure')
    wait_uploaded(standby, 'secure', 3)

    standby[1].stop()
    east.write('secure', *[b'w' * 600] * 10)
    east.admin('topics', 'trim', 'secure', '-p', '0', '--before', '9')
    monitoring.commit(east.nodes, 'secure', 'secure', 12)
    standby[1].start()
    standby.wait_partition('secure', 'secure', start_offset=9, end_offset=16, skipped_records=3)
    wait_uploaded(standby, 'secure', 12)
    wait_equal(east, standby, 'secure')
    standby.promote('secure')
    standby.write('secure', b'own')
    assert standby.committed('secure', 'secure') == 12 and len(standby.values('secure')) == 8


def test_a_move_from_three_nodes_of_kafka_keeps_replicas_groups_and_producers_apart(cluster):
    source = moving.Cluster(cluster, '4.4.0', 3, 0, False)
    source.start()
    source.create_topics('moved', partitions=3)
    source.wait_in_sync('moved')
    producer = confluent_kafka.Producer(source.settings() | {'enable.idempotence': True})
    for number in range(300):
        producer.produce('moved', b'%d' % number, partition=number % 3)
    assert producer.flush(moving.PATIENCE) == 0
    reader = confluent_kafka.Consumer(source.settings() | {'group.id': 'reader'})
    reader.commit(offsets=[confluent_kafka.TopicPartition('moved', 0, 40)], asynchronous=False)
    reader.close()
    admin, level = AdminClient(source.settings()), ConfigEntry('share.isolation.level', 'read_committed', incremental_operation=AlterConfigOpType.SET)
    for done in admin.incremental_alter_configs([ConfigResource(ResourceType.GROUP, 'jobs', incremental_configs=[level])]).values():
        done.result(moving.PATIENCE)

    with kraft.Cluster() as own:
        kraft.start_all(quorum.build(own, 3, combined=True, extra=sites.SETTINGS)[0])
        until('three brokers', lambda: all(len(kraft.live_brokers(node.port)) == 3 for node in own.nodes))
        west = sites.Site(own.nodes)
        west.admin('mirror', 'create', 'moved', '--source', source.settings()['bootstrap.servers'], '--topics', 'moved')
        until('the group', lambda: west.committed('reader', 'moved') == 40)
        until('its config', lambda: 'read_committed' in west.admin('configs', 'describe', '--group', 'jobs').stdout)
        west.promote('moved')
        assert sorted(map(int, west.values('moved'))) == list(range(300))
        assert [len(partition.replicas) for partition in replicated.partitions(west[1], 'moved')] == [3] * 3
        configs = AdminClient({'bootstrap.servers': west.bootstrap})
        (described,) = configs.describe_configs([ConfigResource(ResourceType.TOPIC, 'moved')]).values()
        assert described.result(moving.PATIENCE)['min.insync.replicas'].value == '2'
        assert 1 << 46 <= idempotent_producer_id(west, 'moved') < 1 << 53


def test_a_follower_with_a_small_disk_leaves_room_and_catches_up_when_the_source_shrinks(east, cluster, tmp_path):
    try:
        disk = hosts.Disk(str(tmp_path / 'disk'), 48 << 20)
    except OSError:
        pytest.skip('needs the right to mount a file system')
    try:
        leader = cluster.single(extra=dict(sites.SINGLE))
        follower = cluster.add(2, roles='broker', bootstrap=f'{kraft.HOST}:{leader.controller_port}',
                               extra=sites.SINGLE | {'log.dirs': f'{disk.path}/logs', 'metadata.log.dir': f'{cluster.root}/metadata'})
        follower.format(cluster.cluster_id, '--no-initial-controllers')
        west = sites.Site([leader, follower.start()])
        until('two brokers', lambda: len(kraft.live_brokers(leader.port)) == 2)
        west.create_topic('other', [[2]])
        east.create_topic('small', [[1]], {'segment.bytes': 1 << 20})
        west.mirror('small', east, '--replication-factor', '2')
        west.wait_topic('small')
        west.admin('partitions', 'move', 'small', '0', '--to', '1,2', '--wait')
        until('the election', lambda: (west.admin('topics', 'elect', '--topic', 'small', check=False), west.wait_leader('small') is leader)[1])
        east.write('small', *[b'v' * 500_000] * 120)
        west.wait_partition('small', 'small', end_offset=120)
        until('the reason', lambda: 'disk of broker 2 is nearly full' in json.dumps(west.status('small')))
        west.write('other', b'v' * 500_000)
        east.admin('topics', 'trim', 'small', '-p', '0', '--before', '110')
        west.wait_isr('small', [1, 2])
    finally:
        for node in cluster.nodes:
            node.kill()
        disk.remove()
