# SPDX-License-Identifier: Apache-2.0
"""Group requests made by hand, one connection per member."""
import collections
import struct

import kraft
import wire

OFFSET_COMMIT, OFFSET_FETCH, FIND_COORDINATOR, JOIN_GROUP, HEARTBEAT, SYNC_GROUP = 8, 9, 10, 11, 12, 14
LIST_GROUPS, DELETE_GROUPS, CONSUMER_GROUP_HEARTBEAT = 16, 42, 68
LOAD_IN_PROGRESS, NOT_AVAILABLE, NOT_COORDINATOR, REBALANCE_IN_PROGRESS, UNSUPPORTED_VERSION = 14, 15, 16, 27, 35
OFFSETS_TOPIC = '__consumer_offsets'
GROUP, TRANSACTION = 0, 1  # kinds of coordinators

Found = collections.namedtuple('Found', 'error message node host port')


def compact(text):
    """A short string in a flexible version."""
    return b'\0' if text is None else bytes([len(text) + 1]) + text.encode()


def find(port, key, kind=GROUP):
    with wire.Client(port) as client:
        r = client.call(FIND_COORDINATOR, 2, wire.string(key) + bytes([kind]))
    r.i32()
    return Found(r.i16(), r.string(), r.i32(), r.string(), r.i32())


def coordinator(nodes, group):
    """The one of `nodes` that coordinates the group, once it has loaded."""
    def ready():
        found = find(nodes[0].port, group)
        node = next((n for n in nodes if n.id == found.node), None)
        if not node:
            return None
        with Member(node.port, group) as member:
            return member.committed('any')[0] == wire.NONE and node
    return kraft.wait_for(f'coordinator of {group}', ready, 60, 0.05)


class Member(wire.Client):
    """A member of either protocol; before it joins, a consumer that only commits."""

    def __init__(self, port, group, member_id='', epoch=-1):
        super().__init__(port, timeout=40)
        self.group, self.id, self.epoch = group, member_id, epoch

    def at(self, node):
        """The same member, connected to another broker."""
        return Member(node.port, self.group, self.id, self.epoch)

    def identity(self):
        return wire.string(self.group) + struct.pack('>i', self.epoch) + wire.string(self.id)

    def send_join(self, metadata=b'', session_ms=60000):
        protocols = wire.array([wire.string('range') + wire.data(metadata)])
        self.send(JOIN_GROUP, 1, wire.string(self.group) + struct.pack('>ii', session_ms, 60000) + wire.string(self.id)
                  + wire.string('consumer') + protocols)

    def joined(self):
        r = self.receive()
        error, self.epoch, _protocol, _leader, self.id = r.i16(), r.i32(), r.string(), r.string(), r.string()
        return error

    def sync(self, assignment=b''):
        """(error, assignment); a leader gives `assignment` to itself."""
        r = self.call(SYNC_GROUP, 0, self.identity() + wire.array([wire.string(self.id) + wire.data(assignment)]))
        return r.i16(), r.bytes()

    def join_alone(self, assignment=b'mine', **options):
        self.send_join(**options)
        assert self.joined() == wire.NONE
        assert self.sync(assignment) == (wire.NONE, assignment)

    def heartbeat(self):
        return self.call(HEARTBEAT, 0, self.identity()).i16()

    def beat(self, topic=None, regex=None):
        """A full ConsumerGroupHeartbeat that reports no partitions; (error, assigned partitions)."""
        topics = b'\2' + compact(topic) if topic else b'\1'
        r = self.call(CONSUMER_GROUP_HEARTBEAT, 1, b'\0' + compact(self.group) + compact(self.id)
                      + struct.pack('>ixxi', max(self.epoch, 0), 60000) + topics + compact(regex) + b'\0\1\0')
        error, assigned = r.take('5xh'), []
        if error == wire.NONE:
            self.epoch = r.take(f'{2 + len(self.id)}xi')
            for _ in range(r.take('5xB') - 1):
                assigned += [r.i32() for _ in range(r.take('16xB') - 1)]
                r.at += 1
        return error, assigned

    def commit(self, topic, offset, partitions=1):
        """Commits the offset for the first partitions; returns the first one's error."""
        entries = wire.array([struct.pack('>iq', p, offset) + wire.string('') for p in range(partitions)])
        r = self.call(OFFSET_COMMIT, 5, self.identity() + wire.array([wire.string(topic) + entries]))
        return r.take(f'{18 + len(topic)}xh')

    def committed(self, topic):
        """(error, offset) of partition 0, by version 1, which has no error for the group."""
        r = self.call(OFFSET_FETCH, 1, wire.string(self.group) + wire.array([wire.string(topic) + wire.array([bytes(4)])]))
        offset, _metadata, error = r.take(f'{14 + len(topic)}xq'), r.string(), r.i16()
        return error, offset
