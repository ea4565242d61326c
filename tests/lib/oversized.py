# SPDX-License-Identifier: Apache-2.0
"""Oversized requests for any API, made from its schema, and a node with little memory to send them to."""
import base64
import contextlib
import os
import select
import socket
import struct
from pathlib import Path

import guarded
import kraft
import monitoring
import wire

CAP_BYTES = 512 << 20
FORMATS = {'bool': '?', 'int8': 'b', 'int16': 'h', 'uint16': 'H', 'int32': 'i', 'uint32': 'I', 'int64': 'q', 'float64': 'd'}


def uvarint(n):
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + uvarint(n >> 7)


class Request:
    """Encodes one version of an API. Every array has one element, and `samples` gives values by field name or type."""

    def __init__(self, api, version, samples):
        self.api, self.version, self.samples = guarded.APIS[api], version, samples
        self.message = guarded.MESSAGES[f'{api}RequestData']
        self.flexible = version >= self.api.flexible

    def fields(self, layout):
        return [f for f in layout.fields if guarded.within(self.version, f.versions) and f.tag is None]

    def arrays(self, layout=None, path=()):
        """The path of field names to each array."""
        for field in self.fields(layout or self.message.structs[0]):
            if field.array:
                yield (*path, field.name)
            if field.is_struct:
                yield from self.arrays(self.message.struct(field.type), (*path, field.name))

    def length(self, n, code='i'):
        return uvarint(n + 1) if self.flexible else struct.pack('>' + code, n)

    def value(self, field, path, counts):
        if field.is_struct:
            present = b'\1' if not field.array and guarded.within(self.version, field.nullable) else b''
            return present + self.struct(self.message.struct(field.type), path, counts)
        sample = self.samples.get(field.name, self.samples.get(field.type))
        if field.type in FORMATS:
            return struct.pack('>' + FORMATS[field.type], sample or 0)
        if field.type == 'uuid':
            return base64.urlsafe_b64decode(sample + '==')
        return self.length(len(sample), 'h' if field.type == 'string' else 'i') + sample

    def struct(self, layout, path, counts):
        out = []
        for field in self.fields(layout):
            here = (*path, field.name)
            value = self.value(field, here, counts)
            if field.array:
                count = counts.get(here, 1)
                value = self.length(count) + value * max(count, 0)
            out.append(value)
        return b''.join(out) + b'\0' * self.flexible

    def frame(self, counts=None):
        """`counts` says how often to repeat the element of some arrays, by path; -1 makes one null."""
        header = struct.pack('>hhi', self.api.key, self.version, 1) + wire.string('oversized') + b'\0' * self.flexible
        return wire.data(header + self.struct(self.message.structs[0], (), counts or {}))

    def filled(self, path, count, size):
        """With `count` elements at `path`, or as many as fit into `size` bytes."""
        each = len(self.frame({path: 2})) - len(self.frame())
        return self.frame({path: min(count, size // each)})


def capped_node(cluster, settings=None):
    """A combined node that ends if it needs more than CAP_BYTES. Sanitizers reserve more, so there only its budget is set."""
    node = monitoring.enable(cluster.add(1), {
        'offsets.topic.replication.factor': 1, 'offsets.topic.num.partitions': 2, 'transaction.state.log.num.partitions': 2,
        'transaction.state.log.replication.factor': 1, 'transaction.state.log.min.isr': 1, 'group.initial.rebalance.delay.ms': 0,
        'kraft.memory.budget.bytes': CAP_BYTES // 8 * 5 if kraft.SANITIZED else None, **(settings or {})})
    node.format(cluster.cluster_id, '--standalone')
    return node.start(prefix=() if kraft.SANITIZED else ('prlimit', f'--data={CAP_BYTES}', '--core=0'))


def send_unread(port, frame, times=1):
    """A connection that has sent the frame, then as many of the repeats as the node takes, and reads nothing."""
    s = socket.socket()
    s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    s.settimeout(60)
    s.connect((kraft.HOST, port))
    with contextlib.suppress(BlockingIOError, ConnectionError):
        s.sendall(frame)
        s.setblocking(False)
        s.send(frame * (times - 1))
    return s


def has_reacted(s, seconds=0):
    """Whether the node has answered or closed the connection."""
    poll = select.poll()
    poll.register(s, select.POLLIN)
    return bool(poll.poll(seconds * 1000))


def processor_seconds(node):
    return sum(map(int, Path(f'/proc/{node.process.pid}/stat').read_text().split()[13:15])) / os.sysconf('SC_CLK_TCK')


def used(node, use):
    return monitoring.Metrics(node).values('kraft_memory_used_bytes', use=use)[0]


def refusals(node, use):
    return monitoring.Metrics(node).values('kraft_memory_refusals_total', use=use)[0]
