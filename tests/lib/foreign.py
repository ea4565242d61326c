# SPDX-License-Identifier: Apache-2.0
"""Directories as Apache Kafka leaves them, a node that refuses to start on them, and the registration of a broker of Kafka."""
from pathlib import Path

import kraft
import messages


def contents(root):
    return {path: path.read_bytes() if path.is_file() else None for path in Path(root).rglob('*')}


def refusal(node, root):
    """Starts the node, which must exit without changing anything below `root`, and returns its last words."""
    before = contents(root)
    node.start(wait=False)
    assert node.process.wait(30) == 1, node.log_tail()
    assert contents(root) == before
    return node.log_tail(1)


def as_left_by_kafka(data, crashed=False):
    for path in Path(data).glob('.k*' if crashed else '.kraft-*'):
        path.unlink()
    if crashed:
        Path(data, 'replication-offset-checkpoint').write_text('0\n0\n')  # without Kraft's checksum


def register_kafka_broker(controller, broker):
    """It never runs, so it stays fenced."""
    connection = messages.Connection(controller.controller_port)
    cluster_id = connection.call('DescribeCluster', 1, {'includeClusterAuthorizedOperations': False, 'endpointType': 2})['clusterId']
    answer = connection.call('BrokerRegistration', 2, {
        'brokerId': broker, 'clusterId': cluster_id, 'incarnationId': kraft.random_uuid(), 'rack': None, 'isMigratingZkBroker': False,
        'listeners': [{'name': 'PLAINTEXT', 'host': kraft.HOST, 'port': kraft.free_ports(1)[0], 'securityProtocol': 0}],
        'features': [{'name': row['feature'], 'minSupportedVersion': 0, 'maxSupportedVersion': row['level']} for row in messages.vectors('features')],
        'logDirs': [kraft.random_uuid()]})
    connection.close()
    assert answer['errorCode'] == 0
