# SPDX-License-Identifier: Apache-2.0
"""Two clusters for tests of mirroring, the link between them, and the comparison of their logs."""
import contextlib
import json
import select
import socket
import struct
import threading
import time

import committed
import consumers
import group_wire
import kraft
import replicated
import wire

SETTINGS = {**replicated.SETTINGS, **consumers.SETTINGS, 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1,
            'transaction.state.log.min.isr': 1, 'log.cleaner.backoff.ms': 50, 'log.retention.check.interval.ms': 100,
            'log.segment.delete.delay.ms': 0}
SINGLE = {**SETTINGS, 'offsets.topic.replication.factor': 1, 'transaction.state.log.replication.factor': 1}
COMPACTED = {'cleanup.policy': 'compact', 'max.compaction.lag.ms': 50, 'min.cleanable.dirty.ratio': 0}
LATEST, EARLIEST = -1, -2


def until(what, condition):
    return kraft.wait_for(what, condition, 60, 0.05)


def tiering(store):
    return {'remote.log.storage.system.enable': 'true', 'rsm.config.storage.root': store, 'remote.log.manager.task.interval.ms': 50}


def keyed(key, value, age_ms=0):
    """A batch of one record; a value of None is a tombstone."""
    body = bytes(3) + wire.varint(len(key)) + key + (wire.varint(-1) if value is None else wire.varint(len(value)) + value) + b'\0'
    return wire.batch(records=wire.varint(len(body)) + body, time=int(time.time() * 1000) - age_ms)


def last_offset(batch):
    return sum(struct.unpack_from('>q15xi', batch))


class Link:
    """Passes connections on to a port. While it is cut, it closes them. It calls `before[API]` once, ahead of the next such request."""

    def __init__(self, target):
        self.target, self.is_cut, self.before = target, False, {}
        self.listener = socket.create_server((kraft.HOST, 0))
        self.address = f'{kraft.HOST}:{self.listener.getsockname()[1]}'
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError), self.listener:
            while True:
                threading.Thread(target=self.carry, args=(self.listener.accept()[0],), daemon=True).start()

    def carry(self, near):
        with contextlib.suppress(OSError), near, socket.create_connection((kraft.HOST, self.target)) as far:
            while not self.is_cut:
                for ready in select.select([near, far], [], [], 0.2)[0]:
                    data = ready.recv(1 << 16)
                    if not data or self.is_cut:
                        return
                    if ready is near and (action := self.before.pop(int.from_bytes(data[4:6], 'big'), None)):
                        action()
                    (far if ready is near else near).sendall(data)

    def close(self):
        self.is_cut = True
        self.listener.shutdown(socket.SHUT_RDWR)


def add_link(node):
    """Advertises a Link in place of the listener LINK, which sasl.add_listeners has added."""
    node.link = Link(node.ports['LINK'])
    addresses = {name: f'{kraft.HOST}:{port}' for name, port in node.ports.items()} | {'LINK': node.link.address}
    node.extra['advertised.listeners'] = ','.join(f'{name}://{address}' for name, address in addresses.items())
    node.write_config()


class Site(replicated.Brokers):
    """A running cluster. A test gives its mirror the name with which the names of its topics begin."""

    def admin(self, *args, **options):
        return kraft.admin(','.join(node.address for node in self.running()), *args, **options)

    def wait_leader(self, topic, partition=0):
        return self.nodes[0] if len(self.nodes) == 1 else super().wait_leader(topic, partition)

    def mirror(self, name, source, *options):
        """Creates a mirror of a site, through its links if it has any."""
        address = ','.join(node.link.address if hasattr(node, 'link') else node.address for node in source.nodes)
        return self.admin('mirror', 'create', name, '--source', address, '--topics', f'{name}.*', *options)

    def status(self, name):
        return json.loads(self.admin('mirror', 'status', name, '-o', 'json', check=False).stdout or '{"partitions": []}')

    def wait_partition(self, name, topic, partition=0, **wanted):
        """Returns the partition's row of `mirror status` once it has these values."""
        wanted |= {'topic': topic, 'partition': partition}
        return until(wanted, lambda: next((row for row in self.status(name)['partitions'] if row.items() >= wanted.items()), None))

    def promote(self, name, *options):
        return json.loads(self.admin('mirror', 'promote', name, '-o', 'json', '--quiet-for', '0', *options).stdout)

    @contextlib.contextmanager
    def cut_off(self):
        for node in self.nodes:
            node.link.is_cut = True
        try:
            yield
        finally:
            for node in self.nodes:
                node.link.is_cut = False

    def write(self, topic, *values, partition=0):
        """One batch for each value."""
        return [self.produce(topic, wire.batch([value], time=int(time.time() * 1000)), partition) for value in values]

    def try_to_write(self, topic):
        with wire.Client(self.wait_leader(topic).port) as client:
            return client.produce(topic, wire.batch())[0]

    def offset(self, topic, which=LATEST, partition=0):
        with wire.Client(self.wait_leader(topic, partition).port) as client:
            return client.list_offset(topic, which, partition)[2]

    def batches(self, topic, partition=0):
        """What the leader serves, without the leader epochs; None if it cannot serve all of it yet."""
        found, offset, end = [], self.offset(topic, EARLIEST, partition), self.offset(topic, LATEST, partition)
        with wire.Client(self.wait_leader(topic, partition).port) as client:
            while offset < end:
                (_, error, _, data), = client.fetch(topic, offset, partition, max_wait=5000)[2]
                more = [batch[:12] + bytes(4) + batch[16:] for batch in committed.batches(data)]
                if error or not more:
                    return None
                found, offset = found + more, last_offset(more[-1]) + 1
        return found if min(offset, end) >= 0 else None

    def values(self, topic, isolation='read_committed'):
        return self.admin('consume', topic, '--from-beginning', '--exit-eof', '--isolation-level', isolation).stdout.split()

    def committed(self, group, topic):
        with group_wire.Member(group_wire.coordinator(self.running(), group).port, group) as member:
            return member.committed(topic)[1]


def wait_equal(source, copy, topic, partitions=1):
    """Until both sites serve the same batches, checksums included, from the same start."""
    until(f'copy of {topic}', lambda: all(len(replicated.partitions(node, topic)) >= partitions for node in copy.running()))

    def view(site, partition):
        return site.offset(topic, EARLIEST, partition), site.batches(topic, partition)
    for partition in range(partitions):
        until(f'equal logs of {topic}-{partition}', lambda p=partition: (ours := view(copy, p))[1] is not None and ours == view(source, p))
