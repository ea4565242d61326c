# SPDX-License-Identifier: Apache-2.0
"""Clients that write and read records while a cluster is ill-treated, and what must hold of what they were told.

An acknowledged record stays where it is, offsets are dense, no two readers see different bytes at an offset, and what an idempotent
producer sent is there at most once, however often it had to send it again.
"""
import glob
import hashlib
import os
import random
import struct
import threading
import time

import kraft
import metadata_clients
import wire

REPLICAS = 3
RETRIABLE = {3, 5, 6, 7, 56, 19, 20, 32, 78}  # also: the disk is full, the broker's clock is behind the record's


class Writer(threading.Thread):
    """Sends numbered values to one partition, one batch at a time; idempotent: the same batch again until it is answered."""

    def __init__(self, load, partition, idempotent, seed):
        super().__init__(name=f'writer-{partition}-{"idempotent" if idempotent else "plain"}', daemon=True)
        self.load, self.partition, self.idempotent, self.random = load, partition, idempotent, random.Random(seed)
        self.connection, self.error = None, None
        self.number, self.sequence, self.producer = 0, 0, (-1, -1)
        self.acked = {}    # value -> offset
        self.unsure = set()  # values that were perhaps stored

    def connect(self):
        s = self.load.leader_of(self.partition)
        self.connection = metadata_clients.Client(s.port, timeout=6, host=s.host, connect=self.load.hosts.connect)

    def drop(self):
        if self.connection:
            self.connection.close()
        self.connection = None

    def run(self):
        try:
            self.work()
        except Exception as e:  # noqa: BLE001 - told by the main thread
            self.error = e
        self.drop()

    def values(self):
        count = self.random.randrange(1, 4)
        out = []
        for _ in range(count):
            self.number += 1
            out.append(b'%s %d ' % (self.name.encode(), self.number) + b'x' * self.random.randrange(300))
        return out

    def work(self):
        pending = None
        while not self.load.done.is_set():
            self.load.done.wait(self.random.uniform(0, 0.06))
            try:
                if self.connection is None:
                    self.connect()
                if self.idempotent and self.producer[0] < 0:
                    error, *producer = self.connection.producer_id()
                    if error:
                        self.load.done.wait(0.05)
                        continue
                    self.producer, self.sequence = tuple(producer), 0
                if pending is None:
                    pending = self.values()
                batch = wire.batch(pending, time=int(time.time() * 1000), producer=(*self.producer, self.sequence if self.idempotent else -1))
                self.unsure.update(pending)
                error, offset = self.connection.produce(self.load.topic, batch, self.partition, timeout=5000)
            except OSError:
                self.drop()
                if not self.idempotent:
                    pending = None
                self.load.done.wait(0.05)
                continue
            if error == 0:
                for i, v in enumerate(pending):
                    self.acked[v] = offset + i
                self.unsure.difference_update(pending)
                self.sequence += len(pending)
                pending = None
            elif error in RETRIABLE:
                self.load.errors[error] = self.load.errors.get(error, 0) + 1
                self.drop()  # the leader may have changed
                if not self.idempotent:
                    pending = None
                self.load.done.wait(0.05)
            else:
                raise AssertionError(f'{self.name}: produce was answered {error} for sequence {self.sequence} of producer {self.producer}')


def parse(records):
    """[(offset, value)] and the bytes of each whole batch, [(base offset, bytes without what the broker stamps)]."""
    values, batches, at = [], [], 0
    while at + 12 <= len(records):
        base, length = struct.unpack_from('>qi', records, at)
        if at + 12 + length > len(records):
            break
        batch = records[at:at + 12 + length]
        count, pos = struct.unpack_from('>i', batch, 57)[0], 61
        for i in range(count):
            def varint(p):
                n = shift = 0
                while True:
                    b = batch[p]
                    n, shift, p = n | (b & 127) << shift, shift + 7, p + 1
                    if b < 128:
                        return (n >> 1) ^ -(n & 1), p
            size, pos = varint(pos)
            end = pos + size
            _, p = varint(pos + 1)
            delta, p = varint(p)
            assert delta == i, f'offsets inside the batch at {base} are not dense'
            key, p = varint(p)
            n, p = varint(p + max(key, 0))
            values.append((base + delta, batch[p:p + n]))
            pos = end
        batches.append((base, batch))
        at += 12 + length
    return values, batches


class Reader(threading.Thread):
    """Reads a partition from its start, again and again; all readers of a partition compare what they see."""

    def __init__(self, load, partition, number):
        super().__init__(name=f'reader-{partition}-{number}', daemon=True)
        self.load, self.partition, self.error, self.rounds = load, partition, None, 0

    def run(self):
        try:
            while not self.load.done.is_set():
                try:
                    start = self.load.some_start(self.partition)  # first, so that the leader is no older than the offset
                    s = self.load.leader_of(self.partition)
                    with wire.Client(s.port, timeout=6, host=s.host, connect=self.load.hosts.connect) as c:
                        self.load.read_all(c, self.partition, self.load.done, start)
                    self.rounds += 1
                except OSError:
                    pass
                self.load.done.wait(0.3)
        except Exception as e:  # noqa: BLE001 - told by the main thread
            self.error = e


class DataLoad:
    """One replicated topic with as many partitions as there are brokers."""

    def __init__(self, hosts, brokers, seed):
        self.by_id = {s.id: s for s in brokers}
        self.hosts, self.brokers, self.topic, self.done = hosts, brokers, 'records', threading.Event()
        self.random = random.Random(seed)
        self.errors, self.lock = {}, threading.Lock()
        self.seen = {}     # (partition, base offset) -> digest of the batch
        self.epochs = {}   # partition -> highest leader epoch seen
        self.sound = set()  # digests of batches whose checksum was computed
        self.partitions = range(len(brokers))

    def start(self):
        b = self.brokers[0]
        with metadata_clients.Client(b.port, host=b.host, connect=self.hosts.connect) as c:
            configs = [('min.insync.replicas', '2')]
            assert c.create_topics([self.topic], len(self.brokers), configs, replicas=REPLICAS)[0][1] == 0
        self.wait_in_sync()
        self.writers = [Writer(self, p, idempotent, self.random.randrange(1 << 32)) for p in self.partitions for idempotent in (False, True)]
        self.readers = [Reader(self, p, n) for p in self.partitions for n in range(2)]
        for t in self.writers + self.readers:
            t.start()

    def states(self, broker):
        with metadata_clients.Client(broker.port, timeout=1, host=broker.host, connect=self.hosts.connect) as c:
            return c.partitions(self.topic)

    def leader_of(self, partition):
        """The leader according to a random broker, which may be out of date; OSError if it names none.

        Like a stock client, it never returns to an older leader epoch: a deposed leader knows neither later sequences nor later offsets.
        """
        broker = random.choice(self.brokers)
        with metadata_clients.Client(broker.port, timeout=1, host=broker.host, connect=self.hosts.connect) as c:
            leader, epoch = c.leader_and_epoch(self.topic, partition)
        with self.lock:
            newest = self.epochs[partition] = max(epoch, self.epochs.get(partition, -1))
        if leader < 0 or epoch < newest:
            raise OSError(f'partition {partition} has no leader')
        return self.by_id[leader]

    def wait_in_sync(self):
        """Until all brokers show the same leaders and whole ISRs; returns that view."""
        def whole():
            try:
                first, *others = map(self.states, self.brokers)
            except OSError:
                return None
            in_sync = sum(leader >= 0 and len(isr) == REPLICAS for leader, _, isr in first.values())
            return first if in_sync == len(self.partitions) and all(view == first for view in others) else None
        return kraft.wait_for('whole ISR of every partition', whole, 60, 0.1)

    def wait_for_progress(self):
        """Until every writer has had one more batch acknowledged."""
        before = {w: len(w.acked) for w in self.writers}
        kraft.wait_for('acknowledgement for every writer', lambda: all(w.error or len(w.acked) > n for w, n in before.items()), 60, 0.1)

    def stored(self, server, partition, end):
        """The batches below an offset in a replica's segment files."""
        batches = []
        for path in sorted(glob.glob(os.path.join(server.data, f'{self.topic}-{partition}', '*.log'))):
            with open(path, 'rb') as f:
                batches += parse(f.read())[1]
        return [batch for base, batch in batches if base < end]

    def some_start(self, partition):
        """The first offset, or of a batch that somebody has seen."""
        with self.lock:
            return random.choice([0] + [o for p, o in self.seen if p == partition][-400:])

    def read_all(self, c, partition, until=None, at=0):
        """[(offset, value)] of the partition from an offset on; AssertionError where it disagrees with what was read before."""
        values = []
        while not (until and until.is_set()):
            error, _, answers = c.fetch(self.topic, at, partition)
            _, code, high, records = answers[0]
            if code in RETRIABLE:
                raise OSError(code)
            assert error == 0 and code == 0, f'partition {partition} at {at}: fetch was answered {error} {code}'
            if not records:
                assert at >= high or code, f'partition {partition}: nothing at {at}, high watermark {high}'
                return values
            got, batches = parse(records)
            with self.lock:
                for base, batch in batches:
                    digest = hashlib.md5(batch).digest()
                    before = self.seen.setdefault((partition, base), digest)
                    assert before == digest, f'partition {partition}: two readers saw different batches at {base}'
                    if digest not in self.sound:
                        assert wire.crc32c(batch[21:]) == struct.unpack_from('>I', batch, 17)[0], f'partition {partition}: the batch at {base} is damaged'
                        self.sound.add(digest)
            for offset, value in got:
                assert offset == at, f'partition {partition}: offset {offset} where {at} should be'
                at += 1
                values.append((offset, value))
        return values

    def stop(self):
        self.done.set()
        for t in self.writers + self.readers:
            t.join(60)
            assert not t.is_alive(), f'{t.name} hangs'
        for t in self.writers + self.readers:
            if t.error:
                raise t.error

    def check(self):
        """After the faults: everything that was acknowledged is where it was acknowledged, once. Gives (acked, stored)."""
        total = stored = 0
        for partition, (leader, replicas, _) in self.wait_in_sync().items():
            s = self.by_id[leader]
            with wire.Client(s.port, timeout=20, host=s.host, connect=self.hosts.connect) as c:
                values = self.read_all(c, partition)
            stored += len(values)
            expected = self.stored(s, partition, len(values))
            differing = [n for n in replicas if self.stored(self.by_id[n], partition, len(values)) != expected]
            assert expected and not differing, f'partition {partition}: the files of brokers {differing} differ from those of leader {leader}'
            where = {}
            for offset, value in values:
                where.setdefault(value, []).append(offset)
            for w in self.writers:
                if w.partition != partition:
                    continue
                total += len(w.acked)
                for value, offset in w.acked.items():
                    at = where.get(value, [])
                    assert offset in at, f'{w.name}: {value[:40]} was acknowledged at {offset} and is at {at}'
                    assert len(at) == 1, f'{w.name}: {value[:40]} is there {len(at)} times: {at}'
            for value, offsets in where.items():
                if b'-idempotent ' in value:
                    assert len(offsets) == 1, f'{value[:40]} of an idempotent producer is there {len(offsets)} times: {offsets}'
            high = max((o for (p, o) in self.seen if p == partition), default=-1)
            assert high < len(values), f'partition {partition}: a reader had seen a batch at {high}, and now it ends at {len(values)}'
        return total, stored
