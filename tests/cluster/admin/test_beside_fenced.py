# SPDX-License-Identifier: Apache-2.0
"""Restarts beside a fenced broker that is still in its ISRs, as the brokers of a lost zone are for a while."""
import contextlib

import kraft
import messages
import monitoring
import releases
import replicated
import wire
from test_beside_demoted import wait_missing

SETTINGS = {'min.insync.replicas': 2, 'kraft.failover.silence.ms': 0, 'broker.session.timeout.ms': 600000, 'replica.lag.time.max.ms': 600000}


def call(controller, api, version, request):
    with contextlib.closing(messages.Connection(controller.controller_port)) as connection:
        return connection.call(api, version, request)


def register_14(controller, registration, previous_epoch):
    def accepted():
        answer = call(controller, 'BrokerRegistration', 3, {**registration, 'incarnationId': kraft.random_uuid(), 'previousBrokerEpoch': previous_epoch})
        return answer if answer['errorCode'] == wire.NONE else None
    return kraft.wait_for('the registration', accepted)['brokerEpoch']


def test_a_fenced_member_of_an_isr_does_not_count_for_a_restart(cluster):
    """Broker 14 is scripted. It stays in the ISR because it registers again with a controller that has not heard from it."""
    brokers = monitoring.trio(cluster, combined=False, settings=SETTINGS)
    controller = cluster.nodes[0]
    levels = {row['feature']: row['level'] for row in messages.vectors('features')} | {'kraft.release': releases.LAST.level}
    registration = {
        'brokerId': 14, 'rack': None, 'isMigratingZkBroker': False, 'logDirs': [kraft.random_uuid()],
        'clusterId': call(controller, 'DescribeCluster', 1, {'includeClusterAuthorizedOperations': False, 'endpointType': 2})['clusterId'],
        'listeners': [{'name': 'PLAINTEXT', 'host': kraft.HOST, 'port': brokers[13].port, 'securityProtocol': 0}],
        'features': [{'name': name, 'minSupportedVersion': 0, 'maxSupportedVersion': level} for name, level in levels.items()]}
    epoch = register_14(controller, registration, -1)
    heartbeat = {'brokerId': 14, 'brokerEpoch': epoch, 'currentMetadataOffset': epoch, 'wantFence': False, 'wantShutDown': False}
    assert not call(controller, 'BrokerHeartbeat', 0, heartbeat)['isFenced']
    brokers.create_topic('t', [[11, 12, 14]])
    wait_missing(brokers, [])
    controller.stop()
    controller.start()
    register_14(controller, registration, epoch)
    wait_missing(brokers, [(14, 'broker_down')])
    assert replicated.partitions(brokers[11], 't')[0].isr == [11, 12, 14]
