# SPDX-License-Identifier: Apache-2.0
"""Metrics, probes and the console's API in clusters, as nodes fail and return."""
import contextlib
import os
import re
import signal
import time
from pathlib import Path

import certificates
import kraft
import monitoring
import pytest
import quorum
import replicated
import sasl
import txn_wire
import wire
from monitoring import Metrics, get, problems, rows, status, until
from test_log_dirs import Disks
from test_sasl_nodes import AUTHORIZER, node_settings, start_all

TOPICS = 'kafka_server_brokertopicmetrics_'
ERRORS = 'kafka_network_requestmetrics_errors_total'
UNSTABLE = 'kafka_cluster_partition_laststableoffsetlag'
MONITORING = Path(kraft.TOP, 'deploy', 'monitoring')
# What the dashboards of Strimzi and kafka_exporter query, by family.
DASHBOARD_METRICS = {
    'kafka': 'brokers broker_info topic_partitions',
    'kafka_cluster_partition': 'atminisr insyncreplicascount replicascount underminisr underreplicated',
    'kafka_consumergroup': 'current_offset current_offset_sum lag lag_sum members',
    'kafka_controller_controllereventmanager': 'eventqueueprocessingtimems eventqueuetimems',
    'kafka_controller_controllerstats': 'uncleanleaderelections_total',
    'kafka_controller_kafkacontroller': 'activebrokercount activecontrollercount fencedbrokercount globalpartitioncount globaltopiccount '
                                        'lastappliedrecordlagms metadataerrorcount offlinepartitionscount preferredreplicaimbalancecount',
    'kafka_coordinator_group_groupmetadatamanager': 'numgroups numgroupscompletingrebalance numgroupsdead numgroupsempty numgroupspreparingrebalance '
                                                    'numgroupsstable',
    'kafka_log_log': 'logendoffset logstartoffset numlogsegments size',
    'kafka_log_logflushstats': 'logflushrateandtimems',
    'kafka_log_logmanager': 'offlinelogdirectorycount remaininglogstorecover remainingsegmentstorecover',
    'kafka_network_requestchannel': 'requestqueuesize responsequeuesize',
    'kafka_network_requestmetrics': 'errors_total localtimems remotetimems requestqueuetimems requests_total responsequeuetimems throttletimems '
                                    'totaltimems',
    'kafka_network_socketserver': 'networkprocessoravgidle_percent',
    'kafka_server': 'delayedoperationpurgatory_purgatorysize kafkarequesthandlerpool_requesthandleravgidle_percent replicafetchermanager_maxlag '
                    'socket_server_metrics_connection_count socketservermetrics_connections',
    'kafka_server_brokermetadatametrics': 'last_applied_record_lag_ms last_applied_record_offset metadata_apply_error_count metadata_load_error_count',
    'kafka_server_brokertopicmetrics': 'bytesin_total bytesout_total bytesrejected_total failedfetchrequests_total failedproducerequests_total '
                                       'fetchmessageconversions_total messagesin_total producemessageconversions_total replicationbytesin_total '
                                       'replicationbytesout_total totalfetchrequests_total totalproducerequests_total',
    'kafka_server_fetchsessioncache': 'incrementalfetchsessionevictions_total numincrementalfetchpartitionscached numincrementalfetchsessions',
    'kafka_server_kafkaserver': 'brokerstate linux_disk_read_bytes linux_disk_write_bytes',
    'kafka_server_raftchannelmetrics': 'incoming_byte_total outgoing_byte_total request_total response_total',
    'kafka_server_raftmetrics': 'append_records_rate commit_latency_avg commit_latency_max current_epoch current_leader current_state current_vote '
                                'election_latency_avg election_latency_max fetch_records_rate high_watermark log_end_offset poll_idle_ratio_avg',
    'kafka_server_replicamanager': 'atminisrpartitioncount isrexpands_total isrshrinks_total leadercount offlinereplicacount partitioncount '
                                   'reassigningpartitions underminisrpartitioncount underreplicatedpartitions',
    'kafka_topic_partition': 'current_offset in_sync_replica leader leader_is_preferred oldest_offset replicas under_replicated_partition',
    'process': 'cpu_seconds_total max_fds open_fds resident_memory_bytes start_time_seconds virtual_memory_bytes',
}


def risks(node, **query):
    return {reason['risk'] for reason in get(node, '/can-restart', **query)['reasons'] if reason['blocking']}


@pytest.fixture(scope='module')
def busy():
    """A controller and three brokers. Each partition of `orders` has a batch from two hours ago and one from an hour ago."""
    with kraft.Cluster() as cluster:
        brokers = monitoring.trio(cluster, combined=False)
        brokers.create_topic('orders', [[11, 12], [12, 13], [13, 11]], {'flush.messages': 1})
        for hours in (2, 1):
            for partition in range(3):
                brokers.produce('orders', wire.batch([b'v'] * 5, time=int(time.time() - hours * 3600) * 1000), partition)
        for group, offset in (('slow', 6), ('done', 10)):
            monitoring.commit(brokers.nodes, group, 'orders', offset, partitions=3)
        until('lag', lambda: sorted(Metrics(*cluster.nodes).values('kafka_consumergroup_lag_sum')) == [0, 12])
        brokers.all = cluster.nodes
        yield brokers
        for node in reversed(cluster.nodes):
            node.stop()


def test_traffic_and_errors_are_counted_exactly(busy):
    size, damaged = len(wire.batch([b'v'] * 5)), wire.batch(crc=1)
    with wire.Client(busy[11].port) as client:
        assert client.produce('orders', damaged)[0] == wire.CORRUPT_MESSAGE
        client.fetch('orders', 0)
        client.call(wire.METADATA, 1, wire.array([wire.string('bad name')]))
    m = Metrics(busy[11])
    for name, expected in (('messagesin', 10), ('bytesin', 2 * size), ('bytesout', 2 * size), ('bytesrejected', len(damaged)), ('failedproducerequests', 1)):
        assert m.values(f'{TOPICS}{name}_total', topic='orders') == [expected], name
        assert sum(m.values(f'{TOPICS}{name}_total')) == 2 * m.values(f'{TOPICS}{name}_total', topic='')[0]
    assert m.values('kraft_produce_refused_total', reason='CORRUPT_MESSAGE') == [1]
    assert m.values(ERRORS, request='Metadata', error='INVALID_TOPIC_EXCEPTION') == [1]
    assert m.values('kafka_network_requestmetrics_requests_total', request='Produce', version=7) == [3]
    assert m.values('kraft_request_duration_seconds_bucket', api='FetchConsumer', le='+Inf') == [1]
    assert m.values('kraft_request_stage_duration_seconds_sum', api='Produce', stage='remote')[0] > 0
    assert m.values('kafka_server_delayedoperationpurgatory_purgatorysize', delayedoperation='Produce') == [0]
    assert m.values('kraft_fsync_duration_seconds_count')[0] >= 2


def test_each_series_of_the_exporter_has_one_source(busy):
    m = Metrics(*busy.all)
    assert m.values('kafka_brokers') == m.values('kafka_topic_partitions', topic='orders') == [3]
    assert m.values('kafka_topic_partition_current_offset', topic='orders') == [10] * 3
    assert m.values('kafka_consumergroup_lag', consumergroup='slow') == [4] * 3
    assert [age // 3600 for age in m.values('kraft_consumer_group_lag_seconds', group='slow')] == [1] * 3
    assert m.values('kraft_consumer_group_lag_seconds', group='done') == [0] * 3


def test_every_node_shows_the_whole_cluster(busy):
    for node in (busy[12], busy.controllers[0]):
        until('lag', lambda: [(row['group'], row['lag']) for row in rows(node, 'groups')] == [('slow', 12), ('done', 0)])
        assert rows(node, 'topics')[0].items() >= {'topic': 'orders', 'records': 30, 'groups': 2, 'slowest_group': 'slow', 'lag': 12}.items()
        assert [row['leader'] for row in rows(node, 'partitions', topic='orders')] == [11, 12, 13]
        assert [row['role'] for row in rows(node, 'quorum')] == ['leader'] + ['observer'] * 3
        assert [row['path'] for row in rows(node, 'disks', sort='broker')] == [broker.data for broker in busy.nodes]
    assert len(Metrics(*busy.all).values('kafka_consumergroup_lag_sum')) == 2


def test_the_alerts_and_the_dashboard_use_existing_names(busy):
    alerts = (MONITORING / 'alerts.yml').read_text()
    used = set(re.findall(r'\b(?:kafka|kraft|process)_\w+', alerts + (MONITORING / 'dashboard.json').read_text()))
    unused = ('kraft_broker_demoted', 'kraft_demoted_', 'kraft_tls_', 'kraft_oauth_', 'kraft_share_group_', 'kraft_tier_', 'kraft_mirror_',
              'kraft_backup_', f'{TOPICS}remote')  # features that this cluster does not use
    until('the first examination', lambda: 'kraft_survival' in Metrics(*busy.all).series)
    assert {name for name in used - set(Metrics(*busy.all).series) if not name.startswith(unused)} == {'kafka_cluster'}


def test_the_names_of_existing_dashboards_are_exported(busy):
    wanted = {f'{family}_{name}' for family, names in DASHBOARD_METRICS.items() for name in names.split()}
    assert wanted - set(Metrics(*busy.all).series) == set()


def test_an_unregistered_broker_leaves_the_quorum_table(cluster):
    brokers = monitoring.trio(cluster, combined=False)
    until('all members', lambda: len(rows(brokers[11], 'quorum')) == 4)
    brokers[13].stop()
    kraft.admin(brokers[11].address, 'brokers', 'unregister', '--broker', '13')
    until('the removal', lambda: sorted(row['id'] for row in rows(brokers[11], 'quorum')) == [1, 11, 12])


def test_an_open_transaction_shows_and_its_marker_is_no_time_lag(cluster):
    node = monitoring.single(cluster, {'transaction.state.log.replication.factor': 1, 'transaction.state.log.min.isr': 1})
    replicated.Brokers([node]).create_topic('t', [[1]])
    producer = txn_wire.Producer([node])
    assert producer.send('t', 'value') == wire.NONE
    until('the open transaction', lambda: Metrics(node).values(UNSTABLE, topic='t') == [1])
    assert producer.end() == wire.NONE
    until('its end', lambda: Metrics(node).values(UNSTABLE, topic='t') == [0])
    monitoring.commit([node], 'reader', 't', 1)
    until('the marker', lambda: [(row['lag'], row['lag_ms']) for row in rows(node, 'offsets')] == [(1, 0)])
    assert Metrics(node).values(ERRORS, request='EndTxn', error='NONE') == [1]


def test_a_commit_beyond_the_end_has_no_lag(cluster):
    node = monitoring.single(cluster)
    brokers = replicated.Brokers([node])
    brokers.create_topic('t', [[1], [1]])
    brokers.produce('t', wire.batch([b'v'] * 5), 1)
    monitoring.commit([node], 'reader', 't', 2, partitions=2)
    until('both ends', lambda: {row['end_offset']: row['lag'] for row in rows(node, 'offsets')} == {0: None, 5: 3})
    assert [(row['lag'], row['lag_reported']) for row in rows(node, 'groups')] == [(None, 3)]
    until('the one series', lambda: Metrics(node).values('kafka_consumergroup_lag') == [3])


@pytest.mark.slow
def test_a_secured_cluster_is_surveyed_and_shows_no_secret(cluster, tmp_path):
    settings = node_settings('PLAIN') | certificates.Authority(tmp_path).issue('node').properties() | AUTHORIZER | {'offsets.topic.replication.factor': 2}
    quorum.build(cluster, 1, 2, extra=replicated.SETTINGS)
    for node in cluster.nodes:
        sasl.add_listeners(node, settings | sasl.listener_settings('S', ['PLAIN']), controller='SASL_SSL', INTERNAL='SASL_SSL', S='SASL_PLAINTEXT')
    controller, broker = (monitoring.enable(node) for node in cluster.nodes[:2])  # the other broker has no HTTP
    brokers = start_all(cluster)
    brokers.create_topic('t', [[12]])
    brokers.produce('t', wire.batch())
    monitoring.commit(brokers.nodes, 'reader', 't', 0)
    for node in (controller, broker):
        until('lag', lambda: [row['lag'] for row in rows(node, 'groups')] == [1])
    with sasl.Client(broker.ports['S']) as client:
        client.login('PLAIN', 'alice', 'wrong-secret')
    m = Metrics(broker)
    assert m.values(ERRORS, request='SaslAuthenticate', error='SASL_AUTHENTICATION_FAILED') == [1]
    assert m.values('kraft_tls_certificate_expiry_timestamp_seconds', listener='INTERNAL')[0] > time.time()
    assert '-secret' not in str(m.series)


@pytest.mark.slow
def test_a_stalled_disk_does_not_stall_the_listener(cluster):
    node = monitoring.single(cluster)
    for topic in ('stalled', 'healthy'):
        replicated.Brokers([node]).create_topic(topic, [[1]])
        replicated.Brokers([node]).produce(topic, wire.batch())
    node.stop()
    epochs = Path(node.data, 'stalled-0', 'leader-epoch-checkpoint')
    epochs.unlink()
    os.mkfifo(epochs)  # each attempt to load the log now blocks
    os.truncate(Path(node.data, 'stalled-0', f'{0:020}.log'), 0)
    replicated.Brokers([node.start()]).wait_leader('stalled')
    replaced = []

    def release_one_attempt():
        """A new pipe takes the name first, or the next attempts could pass while the old one is open for writing."""
        fresh = Path(cluster.root, 'pipe')
        replaced.append(Path(cluster.root, f'pipe-{len(replaced)}'))
        os.link(epochs, replaced[-1])
        os.mkfifo(fresh)
        fresh.replace(epochs)
        for pipe in replaced:
            with contextlib.suppress(OSError):  # nobody waits at this one
                os.close(os.open(pipe, os.O_WRONLY | os.O_NONBLOCK))
                return True
        return False
    with wire.Client(node.port) as blocked:
        blocked.send_produce('stalled', wire.batch())
        until('a scrape during the load', lambda: Metrics(node).values('kafka_log_log_logendoffset') == [1, 1])
        until('a waiting load', release_one_attempt)  # the load finds the damage, and is repeated with the partition's lock held
        until('a scrape without the stalled log', lambda: Metrics(node).values('kafka_log_log_logendoffset') == [1])
        until('the same in the console', lambda: [row['records'] for row in rows(node, 'topics')] == [1, None])
        assert status(node.http_port, '/livez') == 200


@pytest.mark.slow
def test_moves_and_unclean_elections_show(cluster):
    brokers = monitoring.trio(cluster, combined=False)
    brokers.create_topic('risky', [[12, 13]], {'unclean.leader.election.enable': 'true'})
    brokers.create_topic('large', [[11]])
    batch = wire.batch([bytes(100000)])
    for _ in range(50):
        brokers.produce('large', batch)
    kraft.admin(brokers[11].address, 'topics', 'alter', '--topic', 'large', '--replication-factor', '3', '--throttle', '1KB')
    until('the move', lambda: [(row['topic'], sorted(row['to']), row['size']) for row in rows(brokers[11], 'moves')] == [('large', [12, 13], 50 * len(batch))])
    assert get(brokers[11], '/api/v1/overview')['plan']['state'] == 'running' and not rows(brokers[11], 'partitions')

    def unclean():
        return Metrics(*brokers.controllers).values('kafka_controller_controllerstats_uncleanleaderelections_total')
    brokers[13].stop()
    brokers[12].kill()
    assert unclean() == [0]
    brokers[13].start()
    until('the election', lambda: unclean() == [1])


@pytest.mark.slow
def test_a_frozen_controller_is_left_for_its_successor(cluster):
    brokers = monitoring.trio(cluster)
    leader = quorum.wait_leader(brokers[1])
    other = brokers[leader % 3 + 1]
    until('a quorum', lambda: get(other, '/api/v1/overview')['quorum'])
    brokers[leader].signal(signal.SIGSTOP)
    until('the successor', lambda: f'Voter {leader} is down or behind' in problems(other))


@pytest.mark.slow
def test_a_failed_directory_shows_until_the_restart_in_place(cluster):
    disks = Disks(cluster)
    disks.node.stop()
    node = monitoring.enable(disks.node).start()
    disks.brokers.create_topic('t', [[1]])
    os.rename(disks.a, disks.a + '-unplugged')
    with wire.Client(node.port) as client:
        client.produce('t', wire.batch())
    until('the failure', lambda: 'A disk of broker 1 has failed' in problems(node))
    assert Metrics(node).values('kafka_log_logmanager_offlinelogdirectorycount') == [1]
    os.rename(disks.a + '-unplugged', disks.a)
    kraft.admin(node.address, 'log-dirs', 'retry', '--broker', '1')
    until('the repair', lambda: Metrics(node).values('kafka_log_logmanager_offlinelogdirectorycount') == [0])
    node.stop()


def test_readiness_does_not_wait_for_a_quorum(cluster):
    (controller, *_), (broker,) = quorum.build(cluster)
    for node in (controller, broker):
        monitoring.enable(node).start(wait=False)
        until('start', lambda: status(node.http_port, '/startupz') == 200)
    assert [status(controller.http_port, path) for path in ('/livez', '/readyz', '/v1/ready')] == [200, 200, 204]
    assert status(broker.http_port, '/readyz') == 503 and get(broker, '/readyz')['state'] == 'starting'
    assert Metrics(controller, broker).values('kafka_server_raft_metrics_current_leader') == [-1, -1]


def test_a_restarted_broker_can_be_ready_only_once_it_is_in_sync(cluster):
    (controller,), nodes = quorum.build(cluster, 1, 2, extra={**replicated.SETTINGS, 'broker.session.timeout.ms': 60000})
    for node in (controller, *nodes):
        monitoring.enable(node).start(wait=False)
    leader, follower = nodes
    until('both brokers', lambda: all(status(node.http_port, '/readyz?replicas=1') == 200 for node in nodes))
    brokers = replicated.Brokers(nodes, [controller])
    brokers.create_topic('t', [[leader.id, follower.id]])
    follower.stop()
    brokers.wait_isr('t', {leader.id})
    leader.signal(signal.SIGSTOP)
    follower.start(wait=False)
    until('plain readiness', lambda: status(follower.http_port, '/readyz') == 200)
    assert get(follower, '/readyz', replicas=1)['state'] == 'catching_up'
    leader.signal(signal.SIGCONT)
    until('readiness', lambda: status(follower.http_port, '/readyz?replicas=1') == 200)


@pytest.mark.slow
def test_failures_show_and_block_restarts(cluster):
    brokers = monitoring.trio(cluster)
    one, two, three = brokers.nodes
    brokers.create_topic('safe', [[1, 2, 3], [3, 1, 2]], {'min.insync.replicas': 2})
    brokers.create_topic('lone', [[3]])
    until('permission', lambda: status(three.http_port, '/can-restart') == 200)
    until('strict refusal', lambda: risks(three, strict=1, margin=1) == {'single_replica', 'under_margin'})

    three.kill()
    expected = ['1 partition is offline', 'Broker 3 is down', 'Voter 3 is down or behind', '2 partitions are under-replicated']
    until('problems', lambda: problems(one)[:4] == expected)
    until('refusal', lambda: risks(one) == {'quorum', 'under_min_isr'})
    assert [(row['topic'], row['state']) for row in rows(one, 'partitions')][0] == ('lone', 'offline')
    until('a leaderless series', lambda: Metrics(one, two).values('kafka_topic_partition_leader', topic='lone') == [-1])
    assert Metrics(one).values('kafka_server_replicamanager_underreplicatedpartitions') == [2]

    two.kill()
    until('lost quorum', lambda: problems(one)[0].startswith('No active controller'))
    assert [status(one.http_port, path) for path in ('/livez', '/readyz', '/can-restart')] == [200, 200, 409]

    two.start(wait=False)
    three.start()
    until('permission', lambda: status(one.http_port, '/can-restart') == 200 and not rows(one, 'partitions'))
    until('one source', lambda: Metrics(*brokers.nodes).values('kafka_cluster_partition_underreplicated') == [0] * 3)
    assert sum(Metrics(*brokers.nodes).values('kafka_server_replicamanager_isrexpands_total')) >= 2
