# SPDX-License-Identifier: Apache-2.0
"""The share coordinator of a real node, asked as another broker would ask it."""
import json
import subprocess
from pathlib import Path

import guarded
import kraft
import replicated
import wire
from share_wire import RETRIABLE

STATE_TOPIC, GROUP = '__share_group_state', 'jobs:eu'
INVALID_REQUEST, FENCED_LEADER_EPOCH, FENCED_STATE_EPOCH = 42, 74, 124
ACKNOWLEDGED = 2


def ask(node, api, topic_id, **fields):
    """The result for partition 0, once the coordinator has loaded."""
    def attempt():
        body = {'groupId': GROUP, 'topics': [{'topicId': topic_id, 'partitions': [fields]}]}
        result = connection.ask(api, guarded.APIS[api].versions[1], body)['results'][0]['partitions'][0]
        return result['errorCode'] not in RETRIABLE and result
    with guarded.Connection(node.port) as connection:
        return kraft.wait_for(f'answer to {api}', attempt)


def find(node, key, version=6):
    with guarded.Connection(node.port) as connection:
        return connection.ask('FindCoordinator', version, {'keyType': 2, 'coordinatorKeys': [key]})['coordinators'][0]


def start(cluster):
    """A node with a share coordinator, and the id of its topic."""
    node = cluster.single(extra={'share.coordinator.state.topic.num.partitions': 1, 'share.coordinator.state.topic.prune.interval.ms': 50})
    replicated.Brokers([node]).create_topic('t', [[node.id]])
    with guarded.Connection(node.port) as connection:
        topic = connection.ask('Metadata', 12, {'topics': [{'name': 't'}]})['topics'][0]['topicId']
    kraft.wait_for('a share coordinator', lambda: find(node, f'{GROUP}:{topic}:0')['nodeId'] == node.id)
    return node, topic


def test_state_is_fenced_pruned_and_survives_a_kill(cluster):
    node, topic = start(cluster)
    assert find(node, f'{topic}:0')['errorCode'] == find(node, f'{GROUP}:{topic}:0', version=5)['errorCode'] == INVALID_REQUEST

    assert ask(node, 'ReadShareGroupState', topic)['errorCode'] == INVALID_REQUEST
    assert ask(node, 'InitializeShareGroupState', topic, stateEpoch=3, startOffset=-1)['errorCode'] == 0
    assert ask(node, 'ReadShareGroupState', topic, leaderEpoch=2)['startOffset'] == -1
    batches = [{'firstOffset': 12, 'lastOffset': 15, 'deliveryState': ACKNOWLEDGED, 'deliveryCount': 1}]
    for state_epoch, leader_epoch, error in ((3, 1, FENCED_LEADER_EPOCH), (2, 2, FENCED_STATE_EPOCH), (3, 2, 0)):
        assert ask(node, 'WriteShareGroupState', topic, stateEpoch=state_epoch, leaderEpoch=leader_epoch, startOffset=10,
                   deliveryCompleteCount=4, stateBatches=batches)['errorCode'] == error
    with wire.Client(node.port) as client:
        kraft.wait_for('a pruned log', lambda: client.list_offset(STATE_TOPIC, -2)[-1] == 3)

    node.kill()
    dump = subprocess.check_output([kraft.tool('kraft-dump'), 'log', '--records', *Path(node.data).glob(f'{STATE_TOPIC}-0/*.log')], text=True)
    assert all(text in dump for text in ('ShareSnapshotValue', 'ShareUpdateValue', json.dumps(GROUP)))
    node.start()
    state = ask(node, 'ReadShareGroupState', topic, leaderEpoch=2)
    assert (state['stateEpoch'], state['startOffset'], state['stateBatches']) == (3, 10, batches)
    summary = ask(node, 'ReadShareGroupStateSummary', topic)
    assert (summary['leaderEpoch'], summary['startOffset'], summary['deliveryCompleteCount']) == (2, 10, 4)
    assert ask(node, 'DeleteShareGroupState', topic)['errorCode'] == 0
    assert ask(node, 'ReadShareGroupStateSummary', topic)['startOffset'] == -1
    assert 'would lose their state' in kraft.admin(node.address, 'topics', 'alter', '--topic', STATE_TOPIC, '--partitions', '2', check=False).stderr


def test_one_request_cannot_merge_a_large_state_over_and_over(cluster):
    node, topic = start(cluster)
    assert ask(node, 'InitializeShareGroupState', topic)['errorCode'] == 0
    batches = [{'firstOffset': 2 * i, 'lastOffset': 2 * i, 'deliveryState': ACKNOWLEDGED} for i in range(5000)]
    assert ask(node, 'WriteShareGroupState', topic, stateBatches=batches)['errorCode'] == 0
    with guarded.Connection(node.port) as connection:
        answer = connection.ask('WriteShareGroupState', 1, {'groupId': GROUP, 'topics': [{'topicId': topic, 'partitions': [{}] * 1000}]})
    errors = guarded.error_codes(answer)
    assert (errors[0], errors[-1]) == (0, 15)
    assert len(ask(node, 'ReadShareGroupState', topic)['stateBatches']) == len(batches)
