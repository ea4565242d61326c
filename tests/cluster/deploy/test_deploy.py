# SPDX-License-Identifier: Apache-2.0
"""kraft-server --health and the scripts in deploy/, run without Docker."""
import os
import subprocess

import kraft
import quorum
from image import IMAGE, health, start_like_a_container, variables


def test_health_follows_the_quorum_and_the_broker(cluster):
    controllers, (broker,) = quorum.build(cluster)
    assert health(controllers[0].config).returncode == 1
    controllers[0].start()
    broker.start(wait=False)
    alone = health(controllers[0].config)
    assert alone.returncode == 1 and 'no leader' in alone.stderr and 'is a voter' in alone.stderr
    assert health(broker.config).returncode == 1
    controllers[1].start()
    for node in (*controllers[:2], broker):
        kraft.wait_for('health', lambda: health(node.config).returncode == 0)
    controllers[1].kill()
    kraft.wait_for('lost quorum', lambda: health(controllers[0].config).returncode == 1, step=0.1)


def test_bitnami_variables_start_a_node_that_keeps_its_cluster_id(cluster):
    node = cluster.add(0)
    start_like_a_container(node, KAFKA_KRAFT_CLUSTER_ID='abcde', **variables(node, 'KAFKA_CFG_'))
    kraft.admin(node.address, 'topics', 'create', '--topic', 'kept')
    node.stop()
    start_like_a_container(node, **variables(node, 'KAFKA_CFG_'))
    assert 'abcde' in kraft.admin(node.address, 'cluster').stdout
    assert 'kept' in quorum.topics(node)


def test_arguments_count_as_variables(cluster):
    node = cluster.add(1)
    start_like_a_container(node, *(f'{name}={value}' for name, value in variables(node, 'KAFKA_').items()))
    assert '5L6g3nShT-eMCtK--X86sw' in kraft.admin(node.address, 'cluster').stdout


def test_a_pod_takes_its_id_and_address_from_its_ordinal(cluster):
    node = cluster.add(102)
    settings = variables(node, 'KAFKA_CFG_') | {'KAFKA_CFG_NODE_ID': '', 'KAFKA_CFG_ADVERTISED_LISTENERS': f'PLAINTEXT://127.0.0.{{ordinal}}:{node.port}'}
    start_like_a_container(node, HOSTNAME='kraft-broker-2.kraft-broker', NODE_ID_OFFSET='100', **settings)
    assert b'127.0.0.2' in kraft.call(node.port, 3, 1, bytes(4))


def test_a_second_controller_joins_instead_of_starting_its_own_cluster(cluster):
    first = cluster.add(1)
    second = cluster.add(2, bootstrap=first.bootstrap)
    start_like_a_container(first, KAFKA_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE='true', **variables(first, 'KAFKA_'))
    start_like_a_container(second, KAFKA_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE='true', **variables(second, 'KAFKA_'))
    assert sorted(kraft.live_brokers(second.port)) == [1, 2]


def test_quickstart_resolves_paths_from_the_callers_directory(tmp_path):
    deploy = os.path.dirname(IMAGE)
    assert '--cluster' in subprocess.check_output(['./quickstart.sh', '--help'], cwd=deploy, text=True)
    (tmp_path / 'lines').touch()
    done = subprocess.run([f'{deploy}/quickstart.sh', '--file', 'lines', '--data', 'here', '--stop'], cwd=tmp_path, capture_output=True, text=True)
    assert f'no node of {tmp_path}/here is running' in done.stderr
