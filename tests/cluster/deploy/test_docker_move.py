# SPDX-License-Identifier: Apache-2.0
"""The image takes over the volume of a compose file that was written for Apache's, Confluent's or Bitnami's image.

Those images are not pulled: Apache Kafka writes the data on this machine, and it is copied to where each image keeps it."""
import json

import pytest

import kraft
import moving
from test_docker import Compose, image  # noqa: F401 (a fixture)

pytestmark = [pytest.mark.extended, pytest.mark.timeout(900)]
LINES = ''.join(f'{i}\n' for i in range(1000))
NODE = {'NODE_ID': '1', 'PROCESS_ROLES': 'broker,controller', 'CONTROLLER_QUORUM_VOTERS': '1@localhost:9093',
        'LISTENERS': 'PLAINTEXT://:9092,CONTROLLER://:9093', 'ADVERTISED_LISTENERS': 'PLAINTEXT://localhost:9092',
        'CONTROLLER_LISTENER_NAMES': 'CONTROLLER'}


def variables(prefix):
    return {prefix + name: value for name, value in NODE.items()}


def layouts(cluster_id):
    """Name: the mount, the data directory, its owner, and the rest of the service."""
    return {
        'apache-defaults': ('/tmp/kraft-combined-logs', '/tmp/kraft-combined-logs', '1000:1000', {}),
        'apache': ('/tmp/kafka-logs', '/tmp/kafka-logs', '1000:1000', {'environment': variables('KAFKA_')}),
        'confluent': ('/var/lib/kafka/data', '/var/lib/kafka/data', '1000:1000', {'environment': {**variables('KAFKA_'), 'CLUSTER_ID': cluster_id}}),
        'bitnami': ('/bitnami', '/bitnami/kafka/data', '1001:0', {'environment': variables('KAFKA_CFG_'), 'user': '1001'}),
    }


@pytest.fixture(scope='module')
def kafka_node():
    with kraft.Cluster() as cluster:
        nodes = moving.Cluster(cluster, '4.4.0', controllers=1, brokers=0, dynamic=False)
        nodes.start()
        nodes.create_topics('orders')
        (node,) = nodes.nodes
        nodes.wait_in_sync('orders')
        kraft.admin(node.address, 'produce', '--topic', 'orders', input=LINES)
        nodes.wait_pruned()
        node.stop()
        yield node, cluster.cluster_id


@pytest.mark.usefixtures('image')
@pytest.mark.parametrize('layout', layouts(''))
def test_changing_the_image_line_keeps_the_data(kafka_node, layout, tmp_path):
    node, cluster_id = kafka_node
    mount, data, owner, rest = layouts(cluster_id)[layout]
    compose = Compose()
    compose.file = tmp_path / 'compose.yaml'
    compose.file.write_text(json.dumps({'services': {'kafka': {'image': 'kraft', 'pull_policy': 'never', 'volumes': [f'data:{mount}'], **rest}},
                                        'volumes': {'data': {}}}))
    try:
        compose('run', '--rm', '-T', '--user', '0', '-v', f'{node.data}:/from:ro', 'kafka',
                'bash', '-c', f'mkdir -p {data} && cp -R /from/. {data} && chown -R {owner} {mount}')
        compose.up()
        assert cluster_id in compose.admin('kafka', 'cluster')
        compose.admin('kafka', 'produce', '--topic', 'orders', input='more\n')
        assert compose.admin('kafka', 'consume', '--topic', 'orders', '--from-beginning', '--exit-eof') == LINES + 'more\n'
    finally:
        print(compose('logs', '--tail', '20'))
        compose('down', '-v', '-t', '0')
