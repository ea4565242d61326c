# SPDX-License-Identifier: Apache-2.0
"""A stream thread's heartbeats, made by hand."""
import guarded
import kraft
from share_wire import RETRIABLE

MISSING_SOURCE, MISSING_INTERNAL = 1, 3


def word_count(group, replicas=0):
    """Reads the topic "lines", repartitions it, and keeps state."""
    shuffled = f'{group}-repartition'
    changelog = {'name': f'{group}-changelog', 'replicationFactor': replicas, 'topicConfigs': [{'key': 'cleanup.policy', 'value': 'compact'}]}
    return {'epoch': 0, 'subtopologies': [
        {'subtopologyId': '0', 'sourceTopics': ['lines'], 'repartitionSinkTopics': [shuffled]},
        {'subtopologyId': '1', 'repartitionSourceTopics': [{'name': shuffled}], 'stateChangelogTopics': [changelog]}]}


class StreamsMember(guarded.Connection):
    """A connection to the group's coordinator. The member is a process of its own."""

    def __init__(self, port, group, member_id='thread', topology=None, user=None):
        super().__init__(port, user)
        self.group, self.id, self.epoch = group, member_id, 0
        self.topology = topology or word_count(group)
        self.tasks = {'activeTasks': [], 'standbyTasks': [], 'warmupTasks': []}
        self.statuses = {}

    def at(self, node):
        """The same member, connected to another broker."""
        moved = StreamsMember(node.port, self.group, self.id, self.topology)
        moved.epoch, moved.tasks = self.epoch, self.tasks
        return moved

    def heartbeat(self):
        joining = {'topology': self.topology, 'rebalanceTimeoutMs': 600000, 'processId': f'process-{self.id}'} if self.epoch == 0 else {}
        answer = self.ask('StreamsGroupHeartbeat', 1, {'groupId': self.group, 'memberId': self.id, 'memberEpoch': self.epoch, **self.tasks, **joining})
        if answer['errorCode'] == 0:
            self.epoch = answer['memberEpoch']
            self.statuses = {s['statusCode']: s['statusDetail'] for s in answer['status']}
        if answer['activeTasks'] is not None:
            self.tasks = {role: answer[role] for role in self.tasks}
        return answer

    def names(self, role='activeTasks'):
        return {f'{t["subtopologyId"]}_{p}' for t in self.tasks[role] for p in t['partitions']}

    def until(self, what, condition):
        """Sends heartbeats, none of which may be refused."""
        def attempt():
            answer = self.heartbeat()
            assert answer['errorCode'] in (0, *RETRIABLE), answer
            return answer['errorCode'] == 0 and condition()
        kraft.wait_for(what, attempt, 120, 0.05)

    def leave(self):
        self.epoch = -1
        assert self.heartbeat()['errorCode'] == 0

    def describe(self):
        return self.ask('StreamsGroupDescribe', 1, {'groupIds': [self.group]})['groups'][0]
