# SPDX-License-Identifier: Apache-2.0
"""What a share group's members and administrators ask of the group coordinator, made by hand."""
import guarded
import kraft
from share_wire import RETRIABLE


class ShareMember(guarded.Connection):
    """A connection to the group's coordinator. Until it joins, it is an administrator."""

    def __init__(self, port, group, member_id='worker', user=None):
        super().__init__(port, user)
        self.group, self.id, self.epoch = group, member_id, 0
        self.assignment = {}  # topic id -> partitions

    def at(self, node):
        """The same member, connected to another broker."""
        moved = ShareMember(node.port, self.group, self.id)
        moved.epoch, moved.assignment = self.epoch, self.assignment
        return moved

    def heartbeat(self, topics=None):
        """The response. `topics` is needed to join."""
        answer = self.ask('ShareGroupHeartbeat', 1,
                          {'groupId': self.group, 'memberId': self.id, 'memberEpoch': self.epoch, 'subscribedTopicNames': topics})
        if answer['errorCode'] == 0:
            self.epoch = max(answer['memberEpoch'], 0)
        if answer['assignment']:
            self.assignment = {t['topicId']: t['partitions'] for t in answer['assignment']['topicPartitions']}
        return answer

    def join(self, *topics):
        """Sends heartbeats until the member has partitions of every topic, and returns them by topic id."""
        def assigned():
            answer = self.heartbeat(list(topics))
            assert answer['errorCode'] in (0, *RETRIABLE), answer
            return len(self.assignment) == len(topics) and self.assignment
        return kraft.wait_for(f'an assignment in {self.group}', assigned, 60, 0.05)

    def leave(self):
        self.epoch, self.assignment = -1, {}
        assert self.heartbeat()['errorCode'] == 0

    def describe(self):
        return self.ask('ShareGroupDescribe', 1, {'groupIds': [self.group]})['groups'][0]

    def offsets(self, topics=None):
        """{(topic, partition): (error, start offset, lag)}. `topics` maps names to partitions; None asks for all."""
        asked = topics and [{'topicName': name, 'partitions': partitions} for name, partitions in topics.items()]
        group = self.ask('DescribeShareGroupOffsets', 1, {'groups': [{'groupId': self.group, 'topics': asked}]})['groups'][0]
        assert group['errorCode'] == 0, group
        return {(t['topicName'], p['partitionIndex']): (p['errorCode'], p['startOffset'], p['lag'])
                for t in group['topics'] for p in t['partitions']}

    def reset(self, topic, starts):
        """The request's error, or else a list with that of each partition. `starts` maps partitions to offsets."""
        partitions = [{'partitionIndex': index, 'startOffset': start} for index, start in starts.items()]
        answer = self.ask('AlterShareGroupOffsets', 0, {'groupId': self.group, 'topics': [{'topicName': topic, 'partitions': partitions}]})
        return answer['errorCode'] or [p['errorCode'] for p in answer['responses'][0]['partitions']]

    def delete_offsets(self, topic):
        answer = self.ask('DeleteShareGroupOffsets', 0, {'groupId': self.group, 'topics': [{'topicName': topic}]})
        return answer['errorCode'] or answer['responses'][0]['errorCode']

    def delete_groups(self, *others):
        """The errors for this group and the others."""
        return [r['errorCode'] for r in self.ask('DeleteGroups', 2, {'groupsNames': [self.group, *others]})['results']]
