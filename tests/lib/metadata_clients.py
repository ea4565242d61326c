# SPDX-License-Identifier: Apache-2.0
"""Clients that change and read metadata at the same names at the same time, and write down what they were told."""
import random
import struct
import threading
import time

import wire

RETENTION = 'retention.ms'
NOT_CONTROLLER, TIMED_OUT = 41, 7


def uvarint(n):
    out = b''
    while n > 127:
        out, n = out + bytes([n & 127 | 128]), n >> 7
    return out + bytes([n])


def compact(s):
    return b'\0' if s is None else uvarint(len(s.encode()) + 1) + s.encode()


class Reader(wire.Reader):
    """Also the compact forms of newer versions."""

    def uvarint(self):
        value = shift = 0
        while True:
            b = self.take('B')
            value |= (b & 127) << shift
            if b < 128:
                return value
            shift += 7

    def compact(self):
        n = self.uvarint()
        self.at += max(n - 1, 0)
        return self.body[self.at - n + 1:self.at].decode() if n else None

    def tags(self):
        for _ in range(self.uvarint()):
            self.uvarint()
            self.at += self.uvarint()

    def uuid(self):
        self.at += 16
        return self.body[self.at - 16:self.at].hex()

    def items(self, read):
        return [read() for _ in range(self.uvarint() - 1)]


class Client(wire.Client):
    """A connection with the requests of metadata."""

    def flexible(self, api, version, body):
        self.correlation += 1
        request = struct.pack('>hhi', api, version, self.correlation) + wire.string('wire') + b'\0' + body
        self.socket.sendall(struct.pack('>i', len(request)) + request)
        r = Reader(self.receive(self.correlation).body)
        r.tags()
        return r

    def create(self, name, partitions, validate=False, timeout=5000):
        """(error, topic id): CreateTopics v7."""
        r = self.flexible(wire.CREATE_TOPICS, 7, b'\x02' + compact(name) + struct.pack('>ih', partitions, 1) + b'\x01\x01\0' + struct.pack('>ib', timeout, validate) + b'\0')
        r.i32()
        assert r.uvarint() == 2
        r.compact()
        topic_id, error = r.uuid(), r.i16()
        return error, topic_id

    def delete(self, name, timeout=5000):
        return self.delete_topics([name], timeout)[0][1]

    def grow(self, name, count, timeout=5000):
        r = self.call(wire.CREATE_PARTITIONS, 0, wire.array([wire.string(name) + struct.pack('>i', count) + b'\xff\xff\xff\xff']) + struct.pack('>ib', timeout, 0))
        r.i32(), r.i32(), r.string()
        return r.i16()

    def set(self, name, value):
        return self.alter_config(2, name, RETENTION, value)[0]

    def configs(self, names):
        """{topic: value of the config, empty where it was never set; None: no such topic}; of one image."""
        r = self.call(32, 1, wire.array([b'\x02' + wire.string(n) + wire.array([wire.string(RETENTION)]) for n in names]) + b'\0')
        r.i32()
        found = {}
        for _ in range(r.i32()):
            error, _, _, name = r.i16(), r.string(), r.take('b'), r.string()
            value = None if error else ''
            for _ in range(r.i32()):
                r.string()
                setting, _, source, _ = r.string(), r.take('b'), r.take('b'), r.take('b')
                r.array(lambda: (r.string(), r.string(), r.take('b')))
                if source == 1:  # of the topic itself
                    value = setting
            assert error in (0, wire.UNKNOWN_TOPIC_OR_PARTITION), error
            found[name] = value
        return found

    def topics(self, names):
        """{topic: (id, partitions)}, None where there is none; Metadata v12."""
        body = uvarint(len(names) + 1) + b''.join(bytes(16) + compact(n) + b'\0' for n in names)
        r = self.flexible(wire.METADATA, 12, body + b'\0\0\0')
        r.i32()
        r.items(lambda: (r.i32(), r.compact(), r.i32(), r.compact(), r.tags()))
        r.compact(), r.i32()
        found = {}

        def partition():
            r.i16()
            index, _, _ = r.i32(), r.i32(), r.i32()
            for _ in range(3):
                r.items(r.i32)
            r.tags()
            return index

        def topic():
            error, name, topic_id, _, partitions = r.i16(), r.compact(), r.uuid(), r.take('b'), r.items(partition)
            r.i32(), r.tags()
            assert error in (0, wire.UNKNOWN_TOPIC_OR_PARTITION, 5), error
            found[name] = None if error == wire.UNKNOWN_TOPIC_OR_PARTITION else (topic_id, len(partitions))
        r.items(topic)
        return found

    def partitions(self, name):
        """{partition: (leader, replicas, ISR)} of a topic, as Metadata v1 shows it."""
        r = self.call(wire.METADATA, 1, wire.array([wire.string(name)]))
        r.array(lambda: (r.i32(), r.string(), r.i32(), r.string()))
        r.i32(), r.i32(), r.i16(), r.string(), r.take('b')
        return {p[1]: p[2:] for p in r.array(lambda: (r.i16(), r.i32(), r.i32(), r.array(r.i32), r.array(r.i32)))}

    def leader_and_epoch(self, name, partition):
        """As Metadata v7 shows them; (-1, -1) for an unknown partition."""
        r = self.call(wire.METADATA, 7, wire.array([wire.string(name)]) + b'\0')
        r.i32(), r.array(lambda: (r.i32(), r.string(), r.i32(), r.string())), r.string(), r.i32()
        r.i32(), r.i16(), r.string(), r.take('b')
        rows = r.array(lambda: (r.i16(), r.i32(), r.i32(), r.i32(), r.array(r.i32), r.array(r.i32), r.array(r.i32)))
        return {row[1]: row[2:4] for row in rows}.get(partition, (-1, -1))

    def leaders(self, name):
        return {partition: state[0] for partition, state in self.partitions(name).items()}

    def active_controller(self):
        """Node id; asked of a controller. -1: none known."""
        r = self.flexible(60, 1, b'\0\x02\0')
        r.i32()
        error = r.i16()
        r.compact(), r.take('b'), r.compact()
        return r.i32() if error == 0 else -1

    def producer_id(self):
        """(error, producer id, epoch)."""
        r = self.call(22, 0, wire.string(None) + struct.pack('>i', 60000))
        r.i32()
        return r.i16(), r.i64(), r.take('h')


class Views:
    """What each broker showed of each name, in order: once it has shown something newer, the older must not come back."""

    def __init__(self):
        self.lock, self.seen, self.wrong = threading.Lock(), {}, []

    def saw(self, who, name, what):
        """`what`: None or (topic id, partitions), read by the thread that now calls; reads of one broker do not overlap."""
        with self.lock:
            past = self.seen.setdefault((who, name), [])
            if past and past[-1] == what:
                return
            if what is not None:
                earlier = [p for p in past if p is not None and p[0] == what[0]]
                if earlier and past[-1] is None:
                    self.wrong.append(f'{who} showed topic {name} {what} again after it was gone: {past}')
                elif earlier and past[-1][0] != what[0]:
                    self.wrong.append(f'{who} showed topic {name} {what} again after its successor: {past}')
                elif earlier and past[-1][1] > what[1]:
                    self.wrong.append(f'{who} showed fewer partitions of {name} than before: {past}, {what}')
            past.append(what)


class MetadataClient(threading.Thread):
    """One client; speaks to one node after the other, one operation at a time."""

    def __init__(self, load, number, seed):
        super().__init__(name=f'client-{number}', daemon=True)
        self.load, self.number, self.random = load, number, random.Random(seed)
        self.sentinel, self.generation = f'sentinel-{number}', 0
        self.connection, self.server, self.via = None, None, None
        self.error = None

    # ---- connection ---------------------------------------------------------------------------------------
    def connect(self):
        """To a broker, or straight to the active controller."""
        load = self.load
        if load.direct and self.random.random() < 0.35:
            active = load.active()
            if active is None:
                return False
            self.server, self.via, port = active, 'controller', active.controller_port
        else:
            self.server = self.random.choice(load.brokers)
            self.via, port = 'broker', self.server.port
        try:
            self.connection = Client(port, timeout=load.patience, host=self.server.host, connect=load.hosts.connect)
            return True
        except OSError:
            return False

    def drop(self):
        if self.connection:
            self.connection.close()
        self.connection = None

    # ---- operations -----------------------------------------------------------------------------------------
    def ask(self, f, key, call, outcomes, **value):
        """One operation: `call` gives (error, fields of the answer); `outcomes` says what an error means."""
        h = self.load.history
        op = h.invoke(self.name, f, key, **value)
        began = time.monotonic()
        try:
            error, told = call()
        except OSError:
            self.drop()
            h.complete(self.name, op, f, key, 'info', repeats=self.via == 'broker', **value)
            return None
        # A broker that loses the controller sends the request again, after a pause of 20 ms at least.
        repeats = self.via == 'broker' and time.monotonic() - began > 0.018
        if error in outcomes:
            h.complete(self.name, op, f, key, 'ok', repeats=repeats, **{**value, 'outcome': outcomes[error], **told})
            return outcomes[error]
        if error == wire.STORAGE_ERROR and not repeats:  # no space: refused before anything was proposed
            h.complete(self.name, op, f, key, 'fail', **value, error=error)
            self.load.note_error(f, error)
            self.load.done.wait(0.05)
            return None
        # Nothing else says whether it was carried out: leadership may have been lost with the records on their way.
        h.complete(self.name, op, f, key, 'info', repeats=repeats, **value, error=error)
        self.load.note_error(f, error)
        if error == NOT_CONTROLLER:
            self.drop()
        return None

    def create(self, key):
        n = self.random.randrange(1, 4)
        c = self.connection

        def call():
            error, topic_id = c.create(key, n)
            return error, {'id': topic_id} if error == 0 else {}
        self.ask('create', key, call, {0: 'ok', wire.TOPIC_EXISTS: 'exists'}, partitions=n)

    def probe(self, key):
        self.ask('probe', key, lambda: (self.connection.create(key, 1, validate=True)[0], {}), {0: 'ok', wire.TOPIC_EXISTS: 'exists'})

    def delete(self, key):
        self.ask('delete', key, lambda: (self.connection.delete(key), {}), {0: 'ok', wire.UNKNOWN_TOPIC_OR_PARTITION: 'unknown'})

    def grow(self, key):
        n = self.random.randrange(2, 9)
        self.ask('grow', key, lambda: (self.connection.grow(key, n), {}),
                 {0: 'ok', wire.UNKNOWN_TOPIC_OR_PARTITION: 'unknown', wire.INVALID_PARTITIONS: 'invalid'}, partitions=n)

    def set(self, key):
        value = str(1000000 + self.load.next_value())
        self.ask('set', key, lambda: (self.connection.set(key, value), {}), {0: 'ok', wire.UNKNOWN_TOPIC_OR_PARTITION: 'unknown'}, value=value)

    def glance(self, key):
        """A read at a broker, which may be old but must not go back."""
        if self.via != 'broker':
            return
        with self.load.view_locks[self.server.id]:
            who = self.server.key
            found = self.connection.topics([key])[key]
            if who == self.server.key:
                self.load.views.saw(who, key, found)

    def read(self, key, patience=3.0):
        """A read that is not old: this client changes a topic of its own, waits until the broker shows that, then reads there."""
        if self.via != 'broker':
            return False
        h, since, who = self.load.history, self.load.history.now(), self.server.key
        self.generation += 1
        mark = str(2000000 + self.generation)
        if self.connection.set(self.sentinel, mark) != 0:
            return False
        end = time.monotonic() + patience
        while True:
            if self.connection.configs([self.sentinel])[self.sentinel] == mark:
                break
            if time.monotonic() > end:
                return False
            time.sleep(0.003)
        # The id and the partitions are the same before and after the value was read, so all three are of one instant.
        found = self.connection.topics([key])[key]
        value = self.connection.configs([key])[key]
        if who != self.server.key or self.connection.topics([key])[key] != found or (found is None) != (value is None):
            return False
        op = h.invoke(self.name, 'read', key, since=since)
        told = {'outcome': 'absent'} if found is None else {'outcome': 'present', 'id': found[0], 'partitions': found[1], 'value': value}
        h.complete(self.name, op, 'read', key, 'ok', **told)
        return True

    STEPS = [('create', 30), ('delete', 16), ('grow', 14), ('set', 16), ('probe', 6), ('read', 12), ('glance', 12)]

    def run(self):
        try:
            self.work()
        except Exception as e:  # noqa: BLE001 - told by the main thread
            self.error = e
        self.drop()

    def work(self):
        load = self.load
        names, weights = zip(*self.STEPS)
        while not load.done.is_set():
            load.done.wait(self.random.uniform(0, load.think))
            if self.connection is None and not self.connect():
                load.done.wait(0.02)
                continue
            if self.random.random() < 0.03:
                self.drop()
                continue
            key = load.key(self.random)
            try:
                getattr(self, self.random.choices(names, weights)[0])(key)
            except OSError:
                self.drop()


class MetadataLoad:
    """Some clients at a few names, which are left for new ones every few seconds, so that no name's history gets long."""

    def __init__(self, hosts, history, controllers, brokers, seed, clients=5, names=4, round_seconds=2.5, direct=True):
        self.hosts, self.history, self.controllers, self.brokers = hosts, history, controllers, brokers
        self.random, self.names, self.round_seconds, self.direct = random.Random(seed), names, round_seconds, direct
        self.done, self.views, self.patience, self.think = threading.Event(), Views(), 8.0, 0.03
        self.view_locks = {b.id: threading.Lock() for b in brokers}
        self.values, self.value_lock = 0, threading.Lock()
        self.errors = {}
        self.began = time.monotonic()
        self.clients = [MetadataClient(self, i, self.random.randrange(1 << 32)) for i in range(clients)]

    def next_value(self):
        with self.value_lock:
            self.values += 1
            return self.values

    def note_error(self, f, error):
        with self.value_lock:
            self.errors[f, error] = self.errors.get((f, error), 0) + 1

    def key(self, rng):
        round_ = int((time.monotonic() - self.began) / self.round_seconds)
        return f't{round_}-{rng.randrange(self.names)}'

    def active(self):
        """The server that leads, or None."""
        for c in self.random.sample(self.controllers, len(self.controllers)):
            try:
                with Client(c.controller_port, timeout=1.0, host=c.host, connect=self.hosts.connect) as client:
                    leader = client.active_controller()
                for s in self.controllers:
                    if s.id == leader:
                        return s
            except (OSError, AssertionError, struct.error):
                continue
        return None

    def prepare(self):
        """The topics by which the clients know how new a broker's image is."""
        b = self.brokers[0]
        with Client(b.port, host=b.host, connect=self.hosts.connect) as c:
            for client in self.clients:
                assert c.create(client.sentinel, 1)[0] == 0

    def start(self):
        self.prepare()
        self.began = time.monotonic()
        for c in self.clients:
            c.start()

    def stop(self):
        self.done.set()
        for c in self.clients:
            c.join(60)
            assert not c.is_alive(), f'{c.name} hangs'
        for c in self.clients:
            if c.error:
                raise c.error

    def last_reads(self):
        """After the faults: every name once more, at every broker."""
        rounds = int((time.monotonic() - self.began) / self.round_seconds) + 1
        client, missing = self.clients[0], []
        for b in self.brokers:
            client.drop()
            client.server, client.via = b, 'broker'
            client.connection = Client(b.port, timeout=20, host=b.host, connect=self.hosts.connect)
            for r in range(max(0, rounds - 12), rounds):
                for n in range(self.names):
                    if not client.read(f't{r}-{n}', 10):
                        missing.append((b.name, f't{r}-{n}'))
        client.drop()
        assert not missing, f'no new reading after the faults: {missing[:5]}'
