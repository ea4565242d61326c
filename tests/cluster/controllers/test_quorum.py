# SPDX-License-Identifier: Apache-2.0
"""The controller quorum with real processes: formation, loss of the leader, restart of all, snapshots, membership."""
import json
import os
import re
import subprocess
import time

import pytest

import kraft
import messages
import quorum


def offsets(node):
    return {r['node']: r['log_end_offset'] for r in quorum.describe(node)['replicas']}


def by_name(text):
    return sorted(json.loads(text), key=lambda t: t['topic'])


def deaths_noticed(controllers):
    """How often a voter has stood for election because the leader's process was gone, without waiting for a timeout."""
    return sum(n.log_tail(10_000).count("the leader's process is gone") for n in controllers)


def test_three_controllers_and_a_broker_survive_the_death_of_the_leader(cluster):
    """CreateTopics succeeds again after each of two kills of the active controller."""
    controllers, (broker,) = quorum.build(cluster)
    for n in controllers + [broker]:
        n.start(wait=False)
    broker.wait_answer()
    quorum.create_topic(broker, 'before', 3)
    for round_ in range(2):
        leader, before = quorum.leader_of(broker), deaths_noticed(controllers)
        controllers[leader - 1].kill()
        quorum.create_topic(broker, f'after-{round_}')
        assert deaths_noticed(controllers) > before
        controllers[leader - 1].start()
        kraft.wait_for('return of the killed controller', lambda: len(set(offsets(broker).values())) == 1)


def test_three_combined_nodes_survive_the_death_of_the_leader(cluster):
    """The leader of three combined nodes dies: its broker is fenced before its session ends, and topics can be made through the others."""
    nodes, _ = quorum.build(cluster, combined=True, extra={'broker.session.timeout.ms': 600_000})
    for n in nodes:
        n.start(wait=False)
    for n in nodes:
        n.wait_answer()
    quorum.create_topic(nodes[0], 'before', 6)
    leader = quorum.leader_of(nodes[0])
    others = [n for n in nodes if n.id != leader]
    nodes[leader - 1].kill()
    quorum.create_topic(others[0], 'after', 6)
    assert deaths_noticed(others)

    def fenced():
        out = kraft.admin(others[0].address, 'topics', 'describe', '--topic', 'after', '--output', 'json').stdout
        return f'"leader": {leader}' not in out
    kraft.wait_for('fencing of the dead broker', fenced)


@pytest.mark.parametrize('static', [False, True], ids=['dynamic', 'static'])
def test_all_are_killed_and_come_back_with_the_same_image(cluster, static):
    """kill -9 of all three: topics are there again, all images are equal."""
    nodes, _ = quorum.build(cluster, combined=True, static=static)
    for n in nodes:
        n.start(wait=False)
    for n in nodes:
        n.wait_answer()
    for i in range(10):
        quorum.create_topic(nodes[i % 3], f'topic-{i}', 1 + i % 4)
    kraft.wait_for('topics on the first node', lambda: len(json.loads(quorum.topics(nodes[0]))) == 10)
    before = quorum.topics(nodes[0])
    for n in nodes:
        n.kill()
    for n in nodes:
        n.start(wait=False)
    for n in nodes:
        n.wait_answer()
    assert by_name(quorum.topics(nodes[0])) == by_name(before)
    kraft.wait_for('equal logs', lambda: len(set(offsets(nodes[0]).values())) == 1)
    for n in nodes:
        n.stop()
    images_are_equal_up_to_shutdown(nodes)


def images_are_equal_up_to_shutdown(nodes):
    """Nodes that stop one after the other do not all see the last records: compared at the smallest end."""
    at = min(last_offset(n) for n in nodes)
    dumps = [quorum.dump(n, '--at', str(at)) for n in nodes]
    assert dumps[0] and all(d == dumps[0] for d in dumps[1:]), f'the images at offset {at} differ'


def last_offset(node):
    """Offset of the last record in the node's metadata log."""
    directory = os.path.join(node.data, '__cluster_metadata-0')
    last = sorted(f for f in os.listdir(directory) if f.endswith('.log'))[-1]
    out = subprocess.run([kraft.tool('kraft-dump'), 'log', os.path.join(directory, last)], capture_output=True, text=True).stdout
    return max(int(m) for m in re.findall(r'lastOffset: (\d+)', out))


def test_a_controller_and_a_broker_catch_up_from_a_snapshot(cluster):
    """Both were down while the log was cut below a snapshot: they load it and go on."""
    keys = {'metadata.log.max.record.bytes.between.snapshots': 2000, 'metadata.log.segment.bytes': 8388608, 'metadata.max.retention.ms': 1,
            'metadata.max.retention.bytes': 1}
    controllers, (first, second) = quorum.build(cluster, brokers=2, extra=keys)
    for n in controllers + [first, second]:
        n.start(wait=False)
    first.wait_answer()
    second.wait_answer()
    quorum.create_topic(first, 'early')
    away = next(c for c in controllers if c.id != quorum.leader_of(first))
    away.stop()
    second.stop()
    for i in range(400):
        quorum.create_topic(first, f'topic-{i}', 200)
        # Some 15 kB a topic: members that lag by less than 2 MiB are served from memory. Each of the two may lead in a moment.
        if i >= 170 and not any(has_first_segment(c) for c in controllers if c is not away):
            break
        time.sleep(0.02)
    else:
        raise AssertionError('the logs of the controllers were never cut')
    away.start()
    second.start()
    kraft.wait_for('the controller that was away', lambda: len(set(offsets(first).values())) == 1, 20)
    kraft.wait_for('equal topics', lambda: by_name(quorum.topics(second)) == by_name(quorum.topics(first)))
    assert 'snapshot loaded' in second.log_tail(100), 'the broker did not need the snapshot'
    assert snapshots(away), 'the controller did not get a snapshot'


def has_first_segment(node):
    return '00000000000000000000.log' in os.listdir(os.path.join(node.data, '__cluster_metadata-0'))


def snapshots(node):
    directory = os.path.join(node.data, '__cluster_metadata-0')
    return [f for f in os.listdir(directory) if f.endswith('.checkpoint') and not f.startswith('00000000000000000000-')]


def test_a_voter_is_added_and_removed(cluster):
    """A fourth controller joins as voter and leaves again; the cluster goes on all the time."""
    controllers, (broker,) = quorum.build(cluster)
    for n in controllers + [broker]:
        n.start(wait=False)
    broker.wait_answer()
    fourth = cluster.add(4, roles='controller', bootstrap=controllers[0].bootstrap)
    fourth.format(cluster.cluster_id, '--no-initial-controllers')
    fourth.start()
    directory = directory_id(fourth)
    kraft.admin(broker.address, 'quorum', 'add', '--node', '4', '--directory-id', directory, '--listener', f'CONTROLLER://{kraft.HOST}:{fourth.controller_port}')
    assert sorted(voters(broker)) == [1, 2, 3, 4]
    quorum.create_topic(broker, 'with-four')
    kraft.admin(broker.address, 'quorum', 'remove', '--node', '4', '--directory-id', directory)
    assert sorted(voters(broker)) == [1, 2, 3]
    quorum.create_topic(broker, 'with-three')


def directory_id(node):
    with open(os.path.join(node.data, 'meta.properties')) as f:
        return re.search(r'directory.id=(\S+)', f.read()).group(1)


def voters(node):
    return [r['node'] for r in quorum.describe(node)['replicas'] if r['role'] in ('voter', 'leader')]


def test_a_planned_stop_hands_leadership_over(cluster):
    """SIGTERM to the active controller: the next one is elected before that process ends."""
    controllers, (broker,) = quorum.build(cluster)
    for n in controllers + [broker]:
        n.start(wait=False)
    broker.wait_answer()
    leader = quorum.leader_of(broker)
    controllers[leader - 1].stop()
    quorum.create_topic(broker, 'after')
    assert not deaths_noticed(controllers)
    assert quorum.leader_of(broker) != leader


def test_node_id_zero_works(cluster):
    """node.id=0 is a valid combined node."""
    node = cluster.add(0)
    node.format(cluster.cluster_id, '--standalone')
    node.start()
    quorum.create_topic(node, 'zero', 2)
    node.stop()
    node.start()
    assert 'zero' in quorum.topics(node)


def test_a_controller_joins_by_itself(cluster):
    """With controller.quorum.auto.join.enable a new controller becomes a voter without a command."""
    controllers, (broker,) = quorum.build(cluster, controllers=1)
    for n in controllers + [broker]:
        n.start(wait=False)
    broker.wait_answer()
    second = cluster.add(2, roles='controller', bootstrap=controllers[0].bootstrap, extra={'controller.quorum.auto.join.enable': 'true'})
    second.format(cluster.cluster_id, '--no-initial-controllers')
    second.start()
    kraft.wait_for('the second voter', lambda: sorted(voters(broker)) == [1, 2], 20)
    quorum.create_topic(broker, 'with-two')


def test_a_single_controller_may_move(cluster):
    """Nobody else could tell it where it is now."""
    node = cluster.add(1)
    node.format(cluster.cluster_id, '--standalone')
    node.start()
    quorum.create_topic(node, 'before')
    node.stop()
    node.controller_port = kraft.free_ports(1)[0]
    node.bootstrap = f'{node.host}:{node.controller_port}'
    node.write_config()
    node.start()
    quorum.create_topic(node, 'after')


def test_a_controller_that_moves_is_found_again(cluster):
    """A voter comes back on another port: the quorum learns it, and the cluster survives the death of another one."""
    controllers, (broker,) = quorum.build(cluster)
    for n in controllers + [broker]:
        n.start(wait=False)
    broker.wait_answer()
    moved = next(c for c in controllers if c.id != quorum.leader_of(broker))
    moved.stop()
    moved.controller_port = kraft.free_ports(1)[0]
    moved.write_config()
    moved.start()

    def known():
        out = kraft.admin(broker.address, 'quorum', 'describe', '--output', 'json').stdout
        return len(set(offsets(broker).values())) == 1 and out
    kraft.wait_for('the moved controller', known, 20)
    other = next(c for c in controllers if c.id not in (moved.id, quorum.leader_of(broker)))
    other.stop()
    quorum.create_topic(broker, 'after')


def test_an_observer_with_an_older_epoch_than_the_log_is_told_to_truncate(cluster):
    """Kafka's observers ignore a diverging epoch of -1."""
    node = cluster.single()
    partition = {'partition': 0, 'currentLeaderEpoch': quorum.describe(node)['epoch'], 'fetchOffset': 1, 'lastFetchedEpoch': 0,
                 'logStartOffset': 0, 'partitionMaxBytes': 1000}
    request = {'replicaId': 7, 'maxWaitMs': 0, 'minBytes': 0, 'maxBytes': 1000, 'isolationLevel': 0, 'sessionId': 0, 'sessionEpoch': -1,
               'topics': [{'topic': '__cluster_metadata', 'partitions': [partition]}], 'forgottenTopicsData': [], 'rackId': ''}
    connection = messages.Connection(node.controller_port)
    answer = connection.call('Fetch', 12, request)
    connection.close()
    assert answer['responses'][0]['partitions'][0]['divergingEpoch'] == {'epoch': 0, 'endOffset': 0}
