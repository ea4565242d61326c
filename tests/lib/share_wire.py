# SPDX-License-Identifier: Apache-2.0
"""Share group requests made by hand: a member's heartbeats, and its share session with one broker."""
import collections
import struct
import uuid

import group_wire
import kraft
import wire

SHARE_GROUP_HEARTBEAT, SHARE_FETCH, SHARE_ACKNOWLEDGE = 76, 78, 79
GAP, ACCEPT, RELEASE, REJECT, RENEW = range(5)
NOT_LEADER, INVALID_RECORD_STATE, SESSION_NOT_FOUND, INVALID_SESSION_EPOCH, SESSION_LIMIT_REACHED = 6, 121, 122, 123, 133
RETRIABLE = (14, 15, 16)  # the coordinator is loading, unavailable or elsewhere
GROUP_RESOURCE = 32

# `acquired` is a list of (first, last, delivery count), and `leader` is (id, epoch).
Answer = collections.namedtuple('Answer', 'error ack_error leader records acquired')


def uvarint(n):
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + uvarint(n >> 7)


def text(value):
    return b'\0' if value is None else uvarint(len(value.encode()) + 1) + value.encode()


def array(items):
    return uvarint(len(items) + 1) + b''.join(items)


class Reader(wire.Reader):
    """For flexible versions without tagged fields."""

    def length(self):
        value = shift = 0
        while (byte := self.take('B')) > 127:
            value, shift = value | (byte & 127) << shift, shift + 7
        return (value | byte << shift) - 1

    def raw(self, n):
        self.at += n
        return self.body[self.at - n:self.at]

    def bytes(self):
        return self.raw(n) if (n := self.length()) >= 0 else None

    def array(self, read):
        return [read() for _ in range(self.length())]

    def struct(self, *fields):
        values = tuple(read() for read in fields)
        assert self.take('B') == 0
        return values

    def structs(self, *fields):
        return self.array(lambda: self.struct(*fields))

    def topic_id(self):
        return self.raw(16)


def configure(port, group, key, value):
    """Sets a group key, and waits until this broker has it."""
    def applied():
        r = client.call(32, 1, wire.array([bytes([GROUP_RESOURCE]) + wire.string(group) + wire.array([wire.string(key)])]) + b'\0')
        return wire.string(key) + wire.string(str(value)) in r.body
    with wire.Client(port) as client:
        assert client.alter_config(GROUP_RESOURCE, group, key, str(value))[0] == wire.NONE
        kraft.wait_for(f'{key} of {group}', applied, 60, 0.01)


def heartbeat(client, group, member, epoch, topics=None):
    """(error, member epoch, assigned partitions as (topic id, index) or None)."""
    names = b'\0' if topics is None else array([text(t) for t in topics])
    r = Reader(client.call(SHARE_GROUP_HEARTBEAT, 1, b'\0' + text(group) + text(member) + struct.pack('>ix', epoch) + names + b'\0').body[5:])
    error, _message, _member, epoch, _interval = r.i16(), r.bytes(), r.bytes(), r.i32(), r.i32()
    if r.take('b') < 0:
        return error, epoch, None
    return error, epoch, [(topic, p) for topic, partitions in r.structs(r.topic_id, lambda: r.array(r.i32)) for p in partitions]


def join(nodes, group, member, topics, count=1):
    """Joins, which initializes the group's state, and returns the member's partitions once there are `count` of them."""
    epoch = 0

    def assigned():
        nonlocal epoch
        error, new_epoch, partitions = heartbeat(client, group, member, epoch, topics)
        if error in RETRIABLE:
            return None
        assert error == wire.NONE, error
        epoch = new_epoch
        return partitions if len(partitions or ()) >= count else None
    with wire.Client(group_wire.coordinator(nodes, group).port, timeout=60) as client:
        return sorted(kraft.wait_for(f'assignment in {group}', assigned, 120, 0.02))


class ShareSession(wire.Client):
    """Partitions are (topic id, index). `acks` maps them to lists of (first, last, type or list of types).

    A request returns {partition: Answer}, and leaves the response's own error in `error`.
    """

    def __init__(self, port, group, partitions=(), member=None, **options):
        super().__init__(port, timeout=60, **options)
        self.group, self.member, self.partitions = group, member or str(uuid.uuid4()), list(partitions)
        self.epoch, self.error, self.throttle_ms = 0, None, 0

    def send_request(self, api, fields, partitions, acks, tail):
        def batch(first, last, types):
            return struct.pack('>qq', first, last) + array([bytes([t]) for t in ([types] if isinstance(types, int) else types)]) + b'\0'
        topics = collections.defaultdict(list)
        for topic, index in dict.fromkeys([*partitions, *acks]):
            topics[topic].append(struct.pack('>i', index) + array([batch(*a) for a in acks.get((topic, index), ())]) + b'\0')
        self.send(api, 2, b'\0' + text(self.group) + text(self.member) + struct.pack('>i', self.epoch) + fields
                  + array([topic + array(named) + b'\0' for topic, named in topics.items()]) + tail)
        self.epoch += 1

    def response(self):
        r = Reader(self.receive().body[1:])
        self.throttle_ms, self.error, _message, _lock_ms = r.i32(), r.i16(), r.bytes(), r.i32()
        return r

    def send_fetch(self, acks=None, wait_ms=500, max_records=500, max_bytes=1 << 20, record_limit=False):
        fields = struct.pack('>iiiiibb', wait_ms, 1, max_bytes, max_records, max_records, record_limit, False)
        self.send_request(SHARE_FETCH, fields, self.partitions if self.epoch == 0 else (), acks or {}, b'\1\0')

    def fetched(self):
        r = self.response()
        topics = r.structs(r.topic_id, lambda: r.structs(r.i32, r.i16, r.bytes, r.i16, r.bytes, lambda: r.struct(r.i32, r.i32),
                                                         r.bytes, lambda: r.structs(r.i64, r.i64, r.i16)))
        return {(topic, p[0]): Answer(p[1], p[3], *p[5:]) for topic, partitions in topics for p in partitions}

    def fetch(self, acks=None, **options):
        self.send_fetch(acks, **options)
        return self.fetched()

    def acquire(self, **options):
        """Fetches until it has records, and returns {partition: acquired ranges}."""
        def attempt():
            answers = self.fetch(**options)
            assert self.error == wire.NONE, self.error
            return {partition: a.acquired for partition, a in answers.items() if a.acquired}
        return kraft.wait_for(f'records for {self.group}', attempt, 60, 0.01)

    def acknowledge(self, acks, renew=False, close=False):
        self.epoch = -1 if close else self.epoch
        self.send_request(SHARE_ACKNOWLEDGE, bytes([renew]), (), acks, b'\0')
        r = self.response()
        topics = r.structs(r.topic_id, lambda: r.structs(r.i32, r.i16, r.bytes, lambda: r.struct(r.i32, r.i32)))
        return {(topic, p[0]): Answer(wire.NONE, p[1], p[3], b'', []) for topic, partitions in topics for p in partitions}
