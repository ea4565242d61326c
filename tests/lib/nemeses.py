# SPDX-License-Identifier: Apache-2.0
"""What is done to a cluster of real processes: each nemesis is begun, lasts, and is ended; each says what it did in the history."""
import json
import os
import signal
import subprocess
import time

import hosts
import kraft


def faketime():
    """The library that bends a process's wall clock, or None."""
    for base in ('/usr/lib/x86_64-linux-gnu', '/usr/lib/aarch64-linux-gnu', '/usr/lib'):
        path = os.path.join(base, 'faketime', 'libfaketimeMT.so.1')
        if os.path.exists(path):
            return path
    return None


class Nemesis:
    """`start` draws whom it hits and says so in words; `stop` undoes it. None from `start`: nobody could be hit now."""

    name = ''

    def __init__(self, world, rng):
        self.world, self.random = world, rng

    def possible(self):
        """Why it cannot be done here, or None."""
        return None

    def free(self, servers):
        """Those that no other nemesis has stopped."""
        return [s for s in servers if s.running() and not s.paused and not s.frozen]

    def need_network(self):
        return None if self.world.hosts.nft else 'no network namespaces with nft'


class Kill(Nemesis):
    """kill -9, then a start. The victims' majority stays: one at a time."""

    name = 'kill'
    signal = signal.SIGKILL

    def whom(self):
        return self.world.servers

    def start(self):
        found = self.free(self.whom())
        if not found:
            return None
        self.victim = self.random.choice(found)
        with self.victim.lock:
            self.end()
        return self.victim.name

    def end(self):
        self.victim.killed += 1
        self.victim.kill()

    def stop(self):
        with self.victim.lock:
            if self.victim.process is None:
                self.victim.start()


class KillBroker(Kill):
    name = 'kill-broker'

    def whom(self):
        return self.world.brokers


class KillController(Kill):
    name = 'kill-controller'

    def whom(self):
        return self.world.controllers


class KillActive(Kill):
    name = 'kill-active-controller'

    def whom(self):
        active = self.world.active()
        return [active] if active else []


class KillAllControllers(Nemesis):
    """All of them at the same instant; what was answered must be there."""

    name = 'kill-all-controllers'

    def whom(self):
        return self.world.controllers

    def start(self):
        victims = self.free(self.whom())
        for s in victims:
            with s.lock:
                s.killed += 1
                s.kill()
        self.victims = victims
        return ' '.join(s.name for s in victims) or None

    def stop(self):
        for s in self.victims:
            with s.lock:
                if s.process is None:
                    s.start()


class KillEverything(KillAllControllers):
    name = 'kill-everything'

    def whom(self):
        return self.world.servers


class StopAndStart(Kill):
    """SIGTERM and a start: leadership is handed over, partitions are closed."""

    name = 'restart'

    def end(self):
        self.victim.stop(60)


class Pause(Nemesis):
    """SIGSTOP, SIGCONT: longer than the election timeout."""

    name = 'pause'

    def whom(self):
        return self.world.servers

    def start(self):
        found = self.free(self.whom())
        if not found:
            return None
        self.victim = self.random.choice(found)
        with self.victim.lock:
            if not self.victim.running():
                return None
            self.victim.paused = True
            self.victim.signal(signal.SIGSTOP)
        return self.victim.name

    def stop(self):
        with self.victim.lock:
            self.victim.paused = False
            if self.victim.process:
                self.victim.signal(signal.SIGCONT)


class PauseBroker(Pause):
    name = 'pause-broker'

    def whom(self):
        return self.world.brokers


class PauseActive(Pause):
    name = 'pause-active-controller'

    def whom(self):
        active = self.world.active()
        return [active] if active else []


class FlickerActive(PauseActive):
    """Stopped and continued again and again, each time about as long as an election takes."""

    name = 'flicker-active-controller'

    def start(self):
        hit = []
        for _ in range(3):
            who = super().start()
            if who:
                time.sleep(self.random.uniform(0.8, 2.2))
                super().stop()
                hit.append(who)
            time.sleep(self.random.uniform(0.1, 0.5))
        return ' '.join(hit) or None

    def stop(self):
        pass


class Link(Nemesis):
    """Something about the packets from some hosts to others."""

    kind = 'cut'

    def possible(self):
        return self.need_network()

    def pairs(self):
        """[(source, at)] of names."""
        raise NotImplementedError

    def start(self):
        self.hit = []
        for source, at in self.pairs():
            if self.world.claim(self.kind, source, at):
                self.world.hosts.begin(self.kind, source, at)
                self.hit.append((source, at))
        return ' '.join(f'{a}->{b}' for a, b in self.hit) or None

    def stop(self):
        for source, at in self.hit:
            self.world.hosts.end(self.kind, source, at)
            self.world.unclaim(self.kind, source, at)

    def names(self):
        return [s.name for s in self.world.servers]


class CutOneWay(Link):
    """Nothing that one controller sends arrives at another one."""

    name = 'cut-one-way'

    def pairs(self):
        a, b = self.random.sample(self.world.controllers, 2)
        return [(a.name, b.name)]


class MuteBroker(Link):
    """Nothing that one broker sends reaches the other brokers; clients still reach it."""

    name = 'mute-broker'

    def pairs(self):
        victim = self.random.choice(self.world.brokers)
        return [(victim.name, s.name) for s in self.world.brokers if s is not victim]


class CutBroker(Link):
    """One broker and every other node, both ways; clients still reach it, so its logs diverge."""

    name = 'cut-off-broker'

    def pairs(self):
        victim = self.random.choice(self.world.brokers).name
        return [p for n in self.names() if n != victim for p in ((n, victim), (victim, n))]


class DeafActive(Link):
    """The active controller hears nobody, and is heard by all."""

    name = 'deaf-active-controller'

    def pairs(self):
        active = self.world.active()
        return [(n, active.name) for n in self.names() if n != active.name] if active else []


class MuteActive(Link):
    """The active controller hears all, and nobody hears it."""

    name = 'mute-active-controller'

    def pairs(self):
        active = self.world.active()
        return [(active.name, n) for n in self.names() if n != active.name] if active else []


class CutActive(Link):
    """The active controller and the rest, both ways; clients still reach it."""

    name = 'cut-off-active-controller'

    def pairs(self):
        active = self.world.active()
        return [p for n in self.names() if active and n != active.name for p in ((n, active.name), (active.name, n))]


class CutFromVoters(Link):
    """The active controller and the other controllers, both ways; brokers and clients still reach it."""

    name = 'cut-off-from-voters'

    def pairs(self):
        active = self.world.active()
        return [p for s in self.world.controllers if active and s is not active for p in ((s.name, active.name), (active.name, s.name))]


class CutHalves(Link):
    """The hosts in two parts, which do not hear each other; clients are in both."""

    name = 'cut-in-two'

    def pairs(self):
        names = self.names()
        self.random.shuffle(names)
        half = names[:self.random.randrange(1, len(names))]
        return [p for a in half for b in names if b not in half for p in ((a, b), (b, a))]


class Resets(Link):
    """Connections between some hosts are answered with RST for a moment, again and again."""

    name = 'resets'
    kind = 'reset'

    def pairs(self):
        names = self.names() + ['clients']
        pairs = [(a, b) for a in names for b in names if a != b]
        return self.random.sample(pairs, len(pairs) // 3)

    def start(self):
        hit = 0
        for _ in range(8):
            hit += bool(super().start())
            time.sleep(0.05)
            super().stop()
            time.sleep(self.random.uniform(0.1, 0.4))
        self.hit = []
        return f'{hit} times' if hit else None


class Loss(Link):
    """A quarter of the packets of some links is lost."""

    name = 'loss'
    kind = 'lossy'

    def pairs(self):
        names = self.names()
        pairs = [(a, b) for a in names for b in names if a != b]
        return self.random.sample(pairs, len(pairs) // 3)


class ThinPipe(Nemesis):
    """What one host sends goes through a thin pipe: late and, where that does not suffice, lost."""

    name = 'thin-pipe'

    def possible(self):
        return self.need_network()

    def start(self):
        self.victim = self.random.choice(self.world.servers).name
        if not self.world.claim('thin', self.victim, ''):
            return None
        self.world.hosts.slow(self.victim)
        return self.victim

    def stop(self):
        self.world.hosts.fast(self.victim)
        self.world.unclaim('thin', self.victim, '')


class DiskFull(Nemesis):
    """Another program takes the rest of a disk, or all but a little."""

    name = 'disk-full'

    def possible(self):
        return None if all(s.disk for s in self.world.servers) else 'no small file system can be mounted'

    def whom(self):
        return self.world.servers

    def start(self):
        self.victim = self.random.choice(self.whom())
        if not self.world.claim('disk', self.victim.name, ''):
            return None
        leave = self.random.choice([0, 0, 1 << 20, 7 << 20])
        self.victim.disk.fill(leave)
        return f'{self.victim.name} leaving {leave} bytes'

    def stop(self):
        self.victim.disk.empty()
        self.world.unclaim('disk', self.victim.name, '')


class BrokerDiskFull(DiskFull):
    name = 'broker-disk-full'

    def whom(self):
        return self.world.brokers


class StuckDisk(Nemesis):
    """Who writes to one disk waits until it is over."""

    name = 'stuck-disk'

    def possible(self):
        return None if all(s.disk and s.disk.device for s in self.world.servers) else 'no file system that can be frozen'

    def start(self):
        found = self.free(self.world.servers)
        if not found:
            return None
        self.victim = self.random.choice(found)
        if not self.world.claim('disk', self.victim.name, ''):
            return None
        with self.victim.lock:  # a process that waits for a frozen disk cannot be killed
            self.victim.frozen = True
            self.victim.disk.freeze()
        return self.victim.name

    def stop(self):
        self.victim.disk.thaw()
        self.victim.frozen = False
        self.world.unclaim('disk', self.victim.name, '')


class SlowDisk(Nemesis):
    """One process's writes reach its disk a few times a second."""

    name = 'slow-disk'

    def possible(self):
        if not all(s.disk and s.disk.device for s in self.world.servers):
            return 'no block devices of their own'
        return None if os.path.exists(os.path.join(hosts.CGROUP, 'blkio.throttle.write_iops_device')) else 'no blkio cgroup that throttles'

    def start(self):
        found = self.free(self.world.servers)
        if not found:
            return None
        self.victim = self.random.choice(found)
        if not self.world.claim('disk', self.victim.name, ''):
            return None
        writes = self.random.choice([5, 20, 50])
        with self.victim.lock:
            if self.victim.running():
                self.victim.disk.throttle(self.victim.process.pid, writes)
        return f'{self.victim.name} {writes} writes a second'

    def stop(self):
        if self.victim.disk.group:
            self.victim.disk.throttle(0, 0)
        self.world.unclaim('disk', self.victim.name, '')


class ChangeVoters(Nemesis):
    """A voter is taken out of the quorum, and added again; either may stay unanswered while others do their worst."""

    name = 'change-voters'

    def possible(self):
        return 'the voters of a static quorum do not change' if self.world.static else None

    def admin(self, *words):
        b = self.random.choice(self.world.brokers)
        command = [*self.world.hosts.command('clients'), kraft.tool('kraft-admin'), 'quorum', *words, '--bootstrap-server', b.address]
        try:
            return subprocess.run(command, capture_output=True, text=True, timeout=15)
        except subprocess.TimeoutExpired:
            return None

    def voters(self):
        """{node id: directory id}, or None where nobody tells."""
        done = self.admin('describe', '--output', 'json')
        if done is None or done.returncode != 0:
            return None
        return {r['node']: r['directory_id'] for r in json.loads(done.stdout)['replicas'] if r['role'] in ('voter', 'leader')}

    def start(self):
        voters = self.voters()
        if not voters or len(voters) < 3 or not self.world.claim('voters'):
            return None
        self.victim = self.random.choice([s for s in self.world.controllers if s.id in voters])
        self.directory = voters[self.victim.id]
        done = self.admin('remove', '--node', str(self.victim.id), '--directory-id', self.directory)
        return f'{self.victim.name}: {"no answer" if done is None else "done" if done.returncode == 0 else (done.stderr or done.stdout).strip()[-80:]}'

    def stop(self):
        end = time.monotonic() + 90
        while True:
            voters = self.voters()
            if voters and self.victim.id in voters:
                break
            if time.monotonic() > end:
                raise AssertionError(f'{self.victim.name} could not be added to the voters again; they are {voters}')
            if voters:
                self.last = self.admin('add', '--node', str(self.victim.id), '--directory-id', self.directory, '--listener',
                                       f'CONTROLLER://{self.victim.host}:{self.victim.controller_port}')
            time.sleep(0.2)
        self.world.unclaim('voters')


class ClockJump(Nemesis):
    """The wall clock of one node jumps, and jumps back."""

    name = 'clock'

    def possible(self):
        return None if self.world.clock_files else 'libfaketime is not installed'

    def start(self):
        self.victim = self.random.choice(self.world.servers)
        by = self.random.choice([-86400 * 20, -3600, -7, 7, 3600, 86400 * 20])
        self.world.set_clock(self.victim, by)
        return f'{self.victim.name} by {by} s'

    def stop(self):
        self.world.set_clock(self.victim, 0)


ALL = [KillBroker, KillController, KillActive, KillAllControllers, StopAndStart, Pause, PauseActive, FlickerActive, CutOneWay, DeafActive, MuteActive, CutActive,
       CutFromVoters, CutHalves, Resets, Loss, ThinPipe, DiskFull, StuckDisk, SlowDisk, ClockJump, ChangeVoters, PauseBroker, MuteBroker, CutBroker,
       BrokerDiskFull, KillEverything]
