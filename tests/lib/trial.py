# SPDX-License-Identifier: Apache-2.0
"""A cluster of real processes on hosts of their own, load on it, a schedule of nemeses drawn from a seed, and the verdict."""
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import time

import data_clients
import delay_line
import history
import hosts
import kraft
import metadata_clients
import nemeses
import quorum

SETTINGS = {'log.segment.bytes': 1 << 20, 'metadata.log.max.record.bytes.between.snapshots': 100000, 'metadata.log.segment.bytes': 8 << 20,
            'log.retention.check.interval.ms': 1000, 'log.segment.delete.delay.ms': 200, 'replica.lag.time.max.ms': 2000,
            'log.retention.ms': -1, 'producer.id.expiration.ms': 2147483647}  # clocks jump; what is old by them stays


class World:
    """Controllers and brokers, apart or combined; use as a context manager."""

    def __init__(self, combined=False, clocks=True, disks=True, namespaces=True, static=False, disk_mib=96, program=None, env=None, brokers=3, round_trip=0):
        """`static`: a quorum that the configuration names. `program` and `env`: another kraft-server, and variables for it.
        `round_trip`: seconds between the nodes."""
        self.root = tempfile.mkdtemp(prefix=f'kraft-nemesis-{os.getpid()}-')
        self.servers, self.failed, self.kept, self.static = [], False, None, static
        self.claims, self.claim_lock = set(), threading.Lock()
        names = [f'node-{i}' for i in (1, 2, 3)] if combined else [f'controller-{i}' for i in (1, 2, 3)] + [f'broker-{i}' for i in range(11, 11 + brokers)]
        self.hosts = hosts.Hosts(names, namespaces)
        self.clock_files, self.delay = {}, None
        try:
            if round_trip:
                self.delay = delay_line.DelayLine(self.hosts, names, round_trip / 2)
            self.build(names, combined, clocks, disks and disk_mib, static, program, env or {})
        except BaseException:
            self.close()
            raise

    def build(self, names, combined, clocks, disk_mib, static, program, env):
        ids = {n: int(n.rsplit('-', 1)[1]) for n in names}
        ports = {n: (9092, 9093) if self.hosts.namespaces else kraft.free_ports(2) for n in names}
        voting = names[:3]
        at = {n: f'{self.hosts.addresses[n]}:{ports[n][1]}' for n in voting}
        directories = {n: kraft.random_uuid() for n in voting}
        voters = ','.join(f'{ids[n]}@{at[n]}:{directories[n]}' for n in voting)
        cluster_id = kraft.random_uuid()
        settings = dict(SETTINGS)
        if static:
            settings |= {'controller.quorum.voters': ','.join(f'{ids[n]}@{at[n]}' for n in voting), 'controller.quorum.bootstrap.servers': None}
        library = nemeses.faketime() if clocks else None
        for n in names:
            roles = 'broker,controller' if combined else 'controller' if n in voting else 'broker'
            s = hosts.Server(self.hosts, n, self.root, ids[n], roles, ports[n], ','.join(at.values()), settings)
            self.servers.append(s)
            s.program, s.env = program or s.program, dict(env)
            if disk_mib:
                try:
                    s.disk = hosts.Disk(s.data, disk_mib << 20)
                    s.data = os.path.join(s.data, 'log')
                except OSError:
                    disk_mib = 0
            if library:
                self.clock_files[n] = os.path.join(self.root, f'{n}.clock')
                self.set_clock(s, 0)
                s.env |= {'LD_PRELOAD': library, 'FAKETIME_TIMESTAMP_FILE': self.clock_files[n], 'FAKETIME_DONT_FAKE_MONOTONIC': '1',
                         'FAKETIME_CACHE_DURATION': '1', 'FAKETIME_NO_CACHE': '0'}
            s.format(cluster_id, *([] if static else ['--initial-controllers', voters] if n in voting else ['--no-initial-controllers']))
        self.controllers, self.brokers = self.servers[:3], self.servers if combined else self.servers[3:]

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        self.failed = self.failed or kind is not None
        self.close()

    def close(self):
        for s in self.servers:
            if s.disk:
                s.disk.thaw()  # what waits for a frozen disk cannot be killed
        for s in self.servers:
            s.kill()
        if self.failed or os.environ.get('KRAFT_KEEP'):
            self.keep()
        for s in self.servers:
            if s.disk:
                s.disk.remove()
        if self.delay:
            self.delay.close()
        self.hosts.close()
        shutil.rmtree(self.root, ignore_errors=True)

    def keep(self):
        """History, logs and the metadata directories of a failed run."""
        folder = os.path.join(kraft.BUILD, 'test-logs')
        os.makedirs(folder, exist_ok=True)
        self.kept = tempfile.mkdtemp(prefix='nemesis-', dir=folder)
        for name in os.listdir(self.root):
            path = os.path.join(self.root, name)
            if os.path.isfile(path) and not path.endswith('.image'):
                shutil.copy(path, self.kept)
        for s in self.servers:
            shutil.copytree(s.data, os.path.join(self.kept, s.name), ignore=shutil.ignore_patterns('ballast', 'lost+found'), dirs_exist_ok=True)
        print(f'history, logs and directories are kept in {self.kept}', file=sys.stderr)

    # ---- what nemeses need ----------------------------------------------------------------------------------
    def claim(self, *what):
        """Whether this was free: two nemeses do not do the same thing to the same one."""
        with self.claim_lock:
            if what in self.claims:
                return False
            self.claims.add(what)
            return True

    def unclaim(self, *what):
        with self.claim_lock:
            self.claims.discard(what)

    def set_clock(self, server, seconds):
        path = self.clock_files[server.name]
        with open(path + '.new', 'w') as f:
            f.write(f'{seconds:+d}\n')
        os.replace(path + '.new', path)

    def active(self):
        for c in random.sample(self.controllers, len(self.controllers)):
            try:
                with metadata_clients.Client(c.controller_port, timeout=0.5, host=c.host, connect=self.hosts.connect) as client:
                    leader = client.active_controller()
            except (OSError, AssertionError):
                continue
            for s in self.controllers:
                if s.id == leader:
                    return s
        return None

    # ---- life -------------------------------------------------------------------------------------------------
    def start(self):
        for s in self.servers:
            s.start()
        self.wait_all()

    def live(self):
        """Ids that every broker shows as live, or None where one does not answer."""
        shown = []
        for b in self.brokers:
            try:
                with metadata_clients.Client(b.port, timeout=2, host=b.host, connect=self.hosts.connect) as c:
                    r = c.call(3, 1, b'\0\0\0\0')
                    shown.append({x[0] for x in r.array(lambda: (r.i32(), r.string(), r.i32(), r.string()))})
            except OSError:
                return None
        return shown

    def wait_all(self, seconds=40):
        """Until every broker shows every broker."""
        want = {b.id for b in self.brokers}

        def all_live():
            for s in self.servers:
                assert s.running(), f'{s.name} ended by itself with {s.process and s.process.returncode}:\n{s.log_tail()}'
            shown = self.live()
            return shown is not None and all(x == want for x in shown)
        kraft.wait_for('cluster in which every broker shows every broker', all_live, seconds, 0.05)

    def assert_unhurt(self):
        """Nothing ended by itself, nothing was said that must not be."""
        for s in self.servers:
            with open(s.log_path, errors='replace') as f:
                text = f.read().replace('/damaged:0', '')  # an election lists each replica's damage
            for word in ('MUST(', 'assertion', 'Sanitizer', 'runtime error', 'corrupt', 'damaged'):
                line = next((x for x in text.splitlines() if word in x), None)
                assert line is None, f'{s.name} said: {line}'

    def use(self):
        """{name: (KiB of private memory, open descriptors)} of what runs."""
        return {s.name: (s.memory_kib()[1], len(os.listdir(f'/proc/{s.process.pid}/fd'))) for s in self.servers if s.running()}

    def assert_equal_images(self):
        """Stops all; the controllers' images are equal at the smallest end."""
        for s in self.brokers if self.brokers is not self.servers else []:
            s.stop(60)
        for s in self.controllers:
            s.stop(60)
        ends = []
        for s in self.controllers:
            folder = os.path.join(s.data, '__cluster_metadata-0')
            last = sorted(f for f in os.listdir(folder) if f.endswith('.log'))[-1]
            if os.path.getsize(os.path.join(folder, last)) == 0:  # it has just rolled
                ends.append(int(last.removesuffix('.log')) - 1)
                continue
            out = subprocess.run([kraft.tool('kraft-dump'), 'log', os.path.join(folder, last)], capture_output=True, text=True).stdout
            ends.append(max(int(m) for m in re.findall(r'lastOffset: (\d+)', out)))
        dumps = [quorum.dump(s, '--at', str(min(ends))) for s in self.controllers]
        assert dumps[0] and all(d == dumps[0] for d in dumps[1:]), f'the images at offset {min(ends)} differ'


class Schedule(threading.Thread):
    """One thread of nemeses, one after the other; a mixed run has several."""

    def __init__(self, world, h, kinds, seed, on, off, number=0, each=False):
        """`each`: all kinds once, in order; else drawn until `done` is set."""
        super().__init__(name=f'nemesis-{number}', daemon=True)
        self.world, self.history, self.random = world, h, random.Random(seed)
        self.kinds, self.on, self.off, self.each = kinds, on, off, each
        self.done, self.error, self.did, self.left_out = threading.Event(), None, [], {}

    def one(self, kind):
        n = kind(self.world, random.Random(self.random.randrange(1 << 32)))
        why = n.possible()
        if why:
            self.left_out[n.name] = why
            return
        self.history.remark(self.name, n.name, 'begin')
        whom = n.start()
        self.history.remark(self.name, n.name, f'hits {whom}')
        if whom is None:
            return
        at = time.monotonic()
        self.done.wait(self.random.uniform(*self.on))
        n.stop()
        self.history.remark(self.name, n.name, 'end')
        self.did.append(f'{n.name} {whom if len(whom) < 60 else whom[:57] + "..."} {time.monotonic() - at:.1f}s')

    def run(self):
        try:
            for kind in self.kinds if self.each else iter(lambda: self.random.choice(self.kinds), None):
                if self.done.is_set():
                    break
                self.one(kind)
                self.done.wait(self.random.uniform(*self.off))
        except Exception as e:  # noqa: BLE001 - told by the main thread
            self.error = e


def verdict(world, h, metadata, data, said):
    """What must hold after the faults; `said` collects a line for people."""
    began = time.monotonic()
    world.wait_all(60)
    data.wait_in_sync()
    data.wait_for_progress()
    said.append(f'all well again {time.monotonic() - began:.1f} s after the last nemesis')
    metadata.stop()
    data.stop()
    use = world.use()
    said.append(' '.join(f'{n}:{kib >> 10}MiB,{fds}fd' for n, (kib, fds) in use.items()))
    for name, (kib, fds) in use.items():
        assert fds <= 500 and (kib <= 100 << 10 or kraft.SANITIZED), f'{name} has {kib} KiB of private memory and {fds} descriptors'
    metadata.last_reads()
    acked, stored = data.check()
    h.close()
    said.append(f'{sum(h.counts.values())} metadata operations, {acked} of {stored} stored records acknowledged')
    said.append(' '.join(f'{f}:{o}={n}' for (f, o), n in sorted(h.counts.items())))
    if metadata.errors or data.errors:
        said.append(f'errors of metadata operations {metadata.errors}, of produce {data.errors}')
    illegal, undecided, topics, text = history.judge(h.path)
    said.append(text.splitlines()[-1])
    assert not illegal, text
    assert undecided <= topics // 8, text
    assert not metadata.views.wrong, '\n'.join(metadata.views.wrong[:5])
    world.assert_unhurt()
    world.assert_equal_images()


class Run:
    """A world with its load and what is printed about it."""

    def __init__(self, combined, seed, tell=print, **options):
        """`tell`: how lines get to people."""
        self.seed, self.said, self.tell = seed, [], tell
        self.random = random.Random(seed)
        self.metadata, self.data, self.schedules = None, None, []
        self.world = World(combined=combined, **options)
        self.history = history.History(os.path.join(self.world.root, 'history.jsonl'))
        tell(f'seed {seed}; {self.world.hosts.how}')

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.__exit__(Exception, None, None)
            raise
        return self

    def __exit__(self, kind, value, trace):
        for part in (*self.schedules, self.metadata, self.data):
            if part:
                part.done.set()
        self.history.close()
        self.world.__exit__(kind, value, trace)

    def start(self):
        self.world.start()
        draw = self.random.randrange
        self.metadata = metadata_clients.MetadataLoad(self.world.hosts, self.history, self.world.controllers, self.world.brokers, draw(1 << 32))
        self.data = data_clients.DataLoad(self.world.hosts, self.world.brokers, draw(1 << 32))
        self.data.start()
        self.metadata.start()

    def finish(self):
        schedules = self.schedules
        for s in schedules:
            s.done.set()
        for s in schedules:
            s.join(150)
            assert not s.is_alive(), f'{s.name} hangs'
        self.tell('\n'.join(f'{s.name}: ' + '; '.join(s.did) for s in schedules if s.did))
        left_out = {n: why for s in schedules for n, why in s.left_out.items()}
        if left_out:
            self.tell('left out: ' + '; '.join(f'{n}: {why}' for n, why in left_out.items()))
        for s in schedules:
            if s.error:
                raise s.error
        try:
            verdict(self.world, self.history, self.metadata, self.data, self.said)
        finally:
            self.tell('\n'.join(self.said))


def seed_of_run():
    return int(os.environ.get('KRAFT_SEED') or random.SystemRandom().randrange(1 << 32))
