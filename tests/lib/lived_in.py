# SPDX-License-Identifier: Apache-2.0
"""A cluster that has been lived in, its standby, and what their applications must see after a recovery.

A feature that keeps state adds that to `LivedIn`, so that every procedure in tests/cluster/recovery meets it.
"""
import contextlib
import copy
import dataclasses
import itertools
import json
import os
import shutil
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import disaster
import guarded
import hosts
import kraft
import quorum
import sasl
import sites
import txn_wire
from sites import Site, until

DISK_BYTES = 64 << 20  # with less than 32 MiB free, a broker keeps nothing for an undo
EVENT_BYTES = 250_000
SCRAM, MIRROR = 'SCRAM-SHA-512', 'dr'
TIERED, COMPACTED, TRANSACTIONAL, TRIMMED, QUEUE, PLAIN = 'events', 'prices', 'payments', 'counts-repartition', 'jobs', 'orders'
READERS = {TIERED: 'archive', COMPACTED: 'cache', TRANSACTIONAL: 'ledger', TRIMMED: 'counts', QUEUE: 'workers', PLAIN: 'billing'}
PARTITIONS = dict.fromkeys(READERS, 1) | {TRANSACTIONAL: 2, PLAIN: 2}
TIERING = {'remote.storage.enable': 'true', 'local.retention.bytes': 1 << 20}
CONFIGS: dict[str, dict[str, Any]] = {TIERED: TIERING | {'segment.bytes': 1 << 20, 'retention.ms': 365 * 86400000}, COMPACTED: sites.COMPACTED}
SETTINGS = sites.SETTINGS | guarded.AUTHORIZER | {
    'super.users': 'User:ANONYMOUS', 'default.replication.factor': 2, 'offsets.topic.replication.factor': 2,
    'transaction.state.log.replication.factor': 2, 'share.coordinator.state.topic.replication.factor': 2,
    'share.coordinator.state.topic.num.partitions': 1, 'share.coordinator.state.topic.min.isr': 1,
    'log.retention.check.interval.ms': 500, 'log.cleaner.backoff.ms': 500, 'kraft.log.retention.clock.wait.ms': 0}


def short(value: str) -> str:
    """Keeps the padding of a large record out of a failure's message."""
    name = value.rstrip('.')
    return f'{name}+{len(value) - len(name)}' if name != value else name


def by_partition(values: list[str]) -> list[str]:
    """A value is TOPIC/PARTITION/NUMBER. The order within each partition stays."""
    return sorted(values, key=lambda value: value.split('/')[:2])


@dataclasses.dataclass
class Work:
    """What the applications know. Values are short, and each is written once."""

    written: dict[str, list[str]] = dataclasses.field(default_factory=lambda: {topic: [] for topic in READERS})
    finished: set[str] = dataclasses.field(default_factory=set)  # by the group that reads the value's topic
    prices: dict[str, str] = dataclasses.field(default_factory=dict)  # the last value of each key of the compacted topic

    def unfinished(self, topic: str) -> list[str]:
        return [value for value in self.written[topic] if value not in self.finished]


class Place(Site):
    """A controller and two brokers. Each broker has a small disk and a second log directory.

    `shape` gives another quorum, as for `quorum.build`. A controller with a broker's id makes that a combined node.
    """

    def __init__(self, stack: contextlib.ExitStack, store: Path | None = None, **shape: Any) -> None:
        self.stack, self.disks = stack, dict[int, hosts.Disk]()
        self.cluster = kraft.Cluster()
        self.mounts = stack.enter_context(contextlib.ExitStack())
        stack.push(self.end)
        self.store = store or Path(self.cluster.root, 'store')
        self.store.mkdir(exist_ok=True)
        settings = SETTINGS | sites.tiering(self.store) | {'remote.log.manager.task.interval.ms': 500}
        super().__init__([], quorum.build(self.cluster, brokers=0, extra=settings, **{'controllers': 1} | shape)[0])
        self.add_broker(11)
        self.add_broker(12)
        self.start()

    def end(self, kind: Any, *_: Any) -> None:
        """The disks lie in the cluster's directory, so they go after the nodes and before that."""
        for node in self.cluster.nodes:
            node.kill()
            node.reboot()
        self.mounts.close()
        self.cluster.end(kind is not None)

    def add_broker(self, node_id: int) -> kraft.Node:
        """Formatted, but not started."""
        self.disks[node_id] = hosts.Disk(f'{self.cluster.root}/disk-{node_id}', DISK_BYTES)
        self.mounts.callback(self.disks[node_id].remove)
        voter = next((node for node in self.controllers if node.id == node_id), None)
        node = voter or self.cluster.add(node_id, roles='broker', bootstrap=self.controllers[0].bootstrap, extra=self.controllers[0].extra)
        if voter:
            voter.roles = 'broker,controller'
        directories = {'log.dirs': f'{self.disk(node)},{self.old_disk(node)}', 'metadata.log.dir': node.data}
        sasl.add_listeners(node, directories | sasl.listener_settings('USERS', [SCRAM]), USERS='SASL_PLAINTEXT')
        node.format(self.cluster.cluster_id, *(['--ignore-formatted', '--no-initial-controllers'] if voter else []))
        self.nodes.append(node)
        return node

    def disk(self, node: kraft.Node) -> Path:
        return Path(self.disks[node.id].path, 'logs')

    def old_disk(self, node: kraft.Node) -> Path:
        return Path(f'{node.data}-old')

    def unplug(self, node: kraft.Node) -> Callable[[], None]:
        """The broker's machine dies and loses its disks. Returns what mounts them again, in place of later ones."""
        node.kill()
        node.reboot()
        folders = self.disk(node), self.old_disk(node), Path(node.data)
        for folder in folders:
            folder.rename(f'{folder}.unplugged')

        def plug_in() -> None:
            for folder in folders:
                shutil.rmtree(folder, ignore_errors=True)
                Path(f'{folder}.unplugged').rename(folder)
        return plug_in

    def ask(self, *args: Any) -> Any:
        return json.loads(self.admin(*args, '-o', 'json').stdout)

    def entry(self, *words: str) -> str:
        """The id of the newest entry of the history that has these words."""
        def find() -> str | None:
            lines = self.admin('history', '--wide').stdout.splitlines()
            return next((str(line.split()[0]) for line in lines if all(word in line for word in words)), None)
        return str(until(f'an entry with {words}', find))

    def wait_in_sync(self) -> None:
        def is_in_sync() -> bool:
            done = self.admin('topics', 'describe', '--unhealthy', check=False)
            return done.returncode == 0 and not done.stdout.strip()
        kraft.wait_for('all replicas in sync', is_in_sync, 120, 0.3)

    def wait_voters(self) -> None:
        """Until each controller is a voter that has the whole log."""
        def is_whole() -> bool:
            done = self.admin('quorum', 'describe', '-o', 'json', check=False)
            rows = json.loads(done.stdout)['replicas'] if done.returncode == 0 else []
            voters = [(row['node'], row['state'], row['lag']) for row in rows if row['role'] in ('leader', 'voter')]
            return sorted(voters) == [(node.id, 'online', 0) for node in self.controllers]
        kraft.wait_for('all voters', is_whole, 120, 0.3)

    def drain_old_disks(self) -> None:
        for node in self.nodes:
            self.admin('log-dirs', 'drain', str(node.id), self.old_disk(node), '--wait', '--yes')

    def kill(self) -> None:
        for node in self.cluster.nodes:
            node.kill()

    def start(self) -> None:
        kraft.start_all(list(dict.fromkeys([*self.controllers, *self.nodes])))
        disaster.wait_brokers(self)


class LivedIn:
    """`east` takes the writes, and `west` is its standby. The applications use `site`, and `work` is what they know.

    The mirror is paused, and `west` has the state `copied`. Since then every topic has grown and every group has moved on.
    """

    def __init__(self, stack: contextlib.ExitStack, **shape: Any) -> None:
        self.stack, self.work, self.numbers = stack, Work(), itertools.count()
        self.site = self.east = Place(stack, **shape)
        self.west = Place(stack)
        self.move_in()
        self.write(TIERED, 8)
        self.replace_prices()
        self.live()
        self.east.drain_old_disks()
        self.west.drain_old_disks()
        self.switch_to(self.west)
        self.live()
        self.switch_to(self.east)
        self.outgrow_the_disk()
        self.wait_for_standby()
        self.west.admin('mirror', 'pause', MIRROR)
        for topic, count in PARTITIONS.items():
            for index in range(count):
                self.west.wait_partition(MIRROR, topic, index, state='paused')
        self.copied = copy.deepcopy(self.work)
        self.write(TIERED, 8)
        self.live()
        self.export = self.east.admin('export').stdout

    def move_in(self) -> None:
        east, west = self.east, self.west
        for topic, group in READERS.items():
            east.create_topic(topic, [[11, 12], [12, 11]][:PARTITIONS[topic]], CONFIGS.get(topic))
            east.admin('groups', 'reset-offsets', group, '--topic', topic, '--to-earliest', *['--share'] * (topic == QUEUE))
        for site in east, west:  # a mirror copies neither passwords nor quotas
            site.admin('users', 'set', 'alice', input=sasl.PASSWORDS['alice'])
            site.admin('quotas', 'set', '--user', 'alice', '--quota', 'consumer_byte_rate=50000000')
        east.admin('acls', 'add', '--principal', 'User:alice', '--operation', 'read', '--topic', PLAIN, '--group', READERS[PLAIN])
        west.admin('mirror', 'create', MIRROR, '--source', east.bootstrap, '--topics', '|'.join(READERS), '--acls')
        west.wait_topic(TIERED)
        west.admin('topics', 'alter', TIERED, *(f'--config={key}={value}' for key, value in TIERING.items()))

    # ---- the applications

    def new_values(self, topic: str, count: int, index: int = 0) -> list[str]:
        return [f'{topic}/{index}/{next(self.numbers)}'.ljust(EVENT_BYTES if topic == TIERED else 0, '.') for _ in range(count)]

    def write(self, topic: str, count: int) -> None:
        """To each partition. The compacted topic gets new keys, so that its group misses nothing."""
        for index in range(PARTITIONS[topic]):
            values = self.new_values(topic, count, index)
            self.send(topic, index, [(short(value), value) for value in values])
            self.work.written[topic] += map(short, values)

    def send(self, topic: str, index: int, records: list[tuple[str, str | None]]) -> None:
        lines = ''.join(json.dumps({'key': key, 'value': value}) + '\n' for key, value in records)
        self.site.admin('produce', topic, '-p', str(index), '-f', 'json', '--idempotent', input=lines)
        if topic == COMPACTED:
            self.work.prices = {key: value for key, value in (self.work.prices | dict(records)).items() if value is not None}

    def replace_prices(self) -> None:
        """The group sees old values and a tombstone, and then compaction removes the old values."""
        self.send(COMPACTED, 0, [('tea', 'old'), ('milk', 'old')])
        self.send(COMPACTED, 0, [('tea', 'new'), ('milk', None)])
        self.read(COMPACTED, '--exit-eof')
        until('compaction', lambda: 'old' not in self.site.values(COMPACTED))

    def pay(self) -> None:
        """Transactions over both partitions, of which one is aborted."""
        producer = txn_wire.Producer(self.site.nodes, 'shop')
        for commits in True, False, True:
            values = [self.new_values(TRANSACTIONAL, 1, index)[0] for index in range(2)]
            assert [producer.send(TRANSACTIONAL, value, index) for index, value in enumerate(values)] == [0, 0]
            assert producer.end(commits) == 0
            self.work.written[TRANSACTIONAL] += values * commits
        until('the markers', lambda: set(values) <= set(self.site.values(TRANSACTIONAL)))

    def read(self, topic: str, *options: str, name: str | None = None) -> list[str]:
        """As the topic's group, in the topic `name` if that differs. A group without a position gets nothing, as by default."""
        member = ('--share-group', READERS[topic]) if topic == QUEUE else ('--group', READERS[topic], '--committed')
        values = [short(value) for value in self.site.admin('consume', name or topic, *member, *options, timeout=120).stdout.split()]
        self.work.finished.update(values)
        return values

    def trim(self) -> None:
        """As Kafka Streams trims a repartition topic behind its group."""
        self.site.admin('topics', 'trim', TRIMMED, '-p', '0', '--before', str(self.site.committed(READERS[TRIMMED], TRIMMED)))
        self.work.written[TRIMMED] = self.work.unfinished(TRIMMED)

    def live(self) -> None:
        """Every topic grows, and every group finishes a part of its backlog."""
        self.pay()
        for topic in READERS:
            if topic != TRANSACTIONAL:
                self.write(topic, 2 if topic == TIERED else 10)
            self.read(topic, '-n', '1' if topic in (TIERED, TRANSACTIONAL) else '4')
        self.trim()

    @contextlib.contextmanager
    def trimming(self) -> Iterator[None]:
        """Meanwhile the trimmed topic loses one finished record after another, which leaves the group's backlog as it is."""
        first = self.site.offset(TRIMMED, sites.EARLIEST)
        self.write(TRIMMED, 60)
        self.read(TRIMMED, '-n', '60')
        last, stop = self.site.committed(READERS[TRIMMED], TRIMMED), threading.Event()

        def trim_on(site: Site) -> None:
            for offset in itertools.takewhile(lambda _: not stop.wait(0.05), range(first + 1, last + 1)):
                site.admin('topics', 'trim', TRIMMED, '-p', '0', '--before', str(offset))
        thread = threading.Thread(target=trim_on, args=(self.site,))
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()

    # ---- the past

    def outgrow_the_disk(self) -> None:
        """In steps, since neither site has room for much that is not uploaded."""
        def is_uploaded() -> bool:
            copies = (site.disk(node) / f'{TIERED}-0' for site in (self.east, self.west) for node in site.nodes)
            return all(bytes_in(folder) < 4 << 20 for folder in copies)
        while len(self.work.written[TIERED]) * EVENT_BYTES <= DISK_BYTES:
            self.write(TIERED, 65)
            until('the copy', lambda: self.west.offset(TIERED) == self.east.offset(TIERED))
            until('the uploads', is_uploaded)

    def wait_for_standby(self) -> None:
        """Until it has all records, and the positions of all groups."""
        def state(site: Place) -> Any:
            ends = [site.offset(topic, which, index) for topic, count in PARTITIONS.items() for index in range(count)
                    for which in (sites.EARLIEST, sites.LATEST)]
            return ends, [positions(site, group) for group in READERS.values()]
        wanted = state(self.east)
        kraft.wait_for('the standby', lambda: state(self.west) == wanted, 60, 0.5)

    def switch_to(self, site: Place) -> None:
        site.admin('mirror', 'reverse', MIRROR, '--yes', timeout=120)
        self.site = site

    def new_place(self, store: Path | None = None) -> Place:
        """An empty cluster of the same shape, which the applications use from now on."""
        self.site = Place(self.stack, store)
        self.site.drain_old_disks()
        return self.site

    # ---- the check

    def check_topic(self, topic: str) -> None:
        """Its group gets exactly what it had not finished, and a new reader gets all that was not trimmed."""
        wanted = by_partition(self.work.unfinished(topic))
        assert wanted, f'the test has left no backlog in {topic}'
        got = self.read(topic, '--exit-eof')
        assert by_partition(got) == wanted, f'group {READERS[topic]} got {got} instead of {wanted}'
        if topic == COMPACTED:
            lines = self.site.admin('consume', topic, '--from-beginning', '--exit-eof', '-f', 'json').stdout.splitlines()
            last = {row['key']: row['value'] for row in map(json.loads, lines)}
            assert {key: value for key, value in last.items() if value is not None} == self.work.prices
        elif topic != TRIMMED:
            assert by_partition([short(value) for value in self.site.values(topic)]) == by_partition(self.work.written[topic]), topic

    def check(self) -> None:
        """All groups, the export and a user's login. Then the applications go on, which leaves a backlog for the next check."""
        failures = []
        for topic in READERS:
            try:
                self.check_topic(topic)
            except AssertionError as failure:
                failures.append(str(failure))
        assert not failures, '\n'.join(failures)
        export = self.site.admin('export').stdout
        assert export == self.export, f'the export was\n{self.export}\nand is\n{export}'
        assert sasl.accepts(self.site.running()[0].ports['USERS'], SCRAM)
        self.live()


def bytes_in(folder: Path) -> int:
    total = 0
    for entry in os.scandir(folder):
        with contextlib.suppress(FileNotFoundError):
            total += entry.stat().st_size
    return total


def positions(site: Place, group: str) -> Any:
    done = site.admin('groups', 'describe', group, '-o', 'json', check=False)
    rows = json.loads(done.stdout or '{}').get('partitions', [])
    return [(row['partition'], row.get('committed_offset'), row.get('start_offset')) for row in rows]
