# SPDX-License-Identifier: Apache-2.0
"""Hosts for nodes: each in a network namespace of its own on a bridge that nothing else is on, or an address of the loopback.

Namespaces need root and iproute2, cuts and resets need nft as well. Where namespaces cannot be made, each host is an address
127.x.y.z and there is no network nemesis; `Hosts.how` says which of the two it is, and why.
"""
import ctypes
import fcntl
import os
import random
import re
import signal
import socket
import subprocess
import sys
import threading

import kraft

LIBC = ctypes.CDLL(None, use_errno=True)
CLONE_NEWNET = 0x40000000
FS_IOC_SHUTDOWN, NO_FLUSH = 0x8004587D, 2
HOME = os.open('/proc/thread-self/ns/net', os.O_RDONLY | os.O_CLOEXEC) if os.path.exists('/proc/thread-self/ns/net') else -1
SUBNET = '10.77.0.'  # in namespaces that have no way out
CGROUP = '/sys/fs/cgroup/blkio'
RULES = '''table inet faults {
    set cut_from { type ipv4_addr; }
    set reset_from { type ipv4_addr; }
    set lossy_from { type ipv4_addr; }
    chain in {
        type filter hook input priority 0; policy accept;
        ip saddr @cut_from drop
        ip saddr @reset_from meta l4proto tcp reject with tcp reset
        ip saddr @lossy_from numgen random mod 100 < 25 drop
    }
    chain closed_in { type filter hook input priority 0; policy accept; }
    chain closed_out { type filter hook output priority 0; policy accept; }
}
'''


def run(*command, text=None):
    done = subprocess.run(command, input=text, capture_output=True, text=True)
    if done.returncode != 0:
        raise OSError(f'{" ".join(command)}: {(done.stderr or done.stdout).strip()}')
    return done.stdout


def alive(pid):
    return os.path.exists(f'/proc/{pid}')


def sweep():
    """Removes what test runs left that were killed: their servers, namespaces, frozen or mounted file systems, cgroups."""
    for name in os.listdir('/run/netns') if os.path.isdir('/run/netns') else []:
        m = re.match(r'kraft-(\d+)-\d+-', name)
        if m and not alive(m.group(1)):
            for pid in subprocess.run(['ip', 'netns', 'pids', name], capture_output=True, text=True).stdout.split():
                try:
                    os.kill(int(pid), signal.SIGKILL)
                except OSError:
                    pass
            subprocess.run(['ip', 'netns', 'delete', name], capture_output=True)
    with open('/proc/mounts') as f:
        mounts = [line.split()[1] for line in f]
    for path in mounts:
        m = re.search(r'/kraft-nemesis-(\d+)-', path)
        if m and not alive(m.group(1)):
            subprocess.run(['fsfreeze', '-u', path], capture_output=True)
            subprocess.run(['umount', '-l', path], capture_output=True)
    for name in os.listdir(CGROUP) if os.path.isdir(CGROUP) else []:
        m = re.match(r'kraft-(\d+)-', name)
        if m and not alive(m.group(1)):
            try:
                os.rmdir(os.path.join(CGROUP, name))
            except OSError:
                pass  # somebody is still in it


class Hosts:
    """Named hosts that reach each other; `clients` is one more, for who asks them."""

    count = 0

    def __init__(self, names, namespaces=True):
        Hosts.count += 1
        self.names = ['clients', *names]
        self.prefix = f'kraft-{os.getpid()}-{Hosts.count}-'
        self.made, self.namespaces, self.nft, self.shaped = [], False, False, set()
        self.addresses, self.lock = {}, threading.Lock()
        try:
            if not namespaces:
                raise OSError('not asked for')
            sweep()
            self.make()
            self.namespaces = True
            self.how = 'each host in a network namespace of its own'
        except OSError as e:
            self.close()
            net = f'127.{random.randrange(1, 250)}.{random.randrange(1, 250)}.'
            self.addresses = {n: f'{net}{i + 1}' for i, n in enumerate(self.names)}
            self.how = f'each host an address of the loopback, no network faults: {e}'
        if self.namespaces:
            try:
                for n in self.names:
                    self.inside(n, 'nft', '-f', '-', text=RULES)
                self.nft = True
            except OSError as e:
                self.how += f'; no cuts and resets: {e}'

    def make(self):
        bridge = self.prefix + 'bridge'
        run('ip', 'netns', 'add', bridge)
        self.made.append(bridge)
        run('ip', '-n', bridge, 'link', 'add', 'br0', 'type', 'bridge')
        run('ip', '-n', bridge, 'link', 'set', 'br0', 'up')
        for i, name in enumerate(self.names):
            space, address = self.prefix + name, f'{SUBNET}{i + 1}'
            run('ip', 'netns', 'add', space)
            self.made.append(space)
            run('ip', '-n', bridge, 'link', 'add', f'port{i}', 'type', 'veth', 'peer', 'name', 'eth0', 'netns', space)
            run('ip', '-n', bridge, 'link', 'set', f'port{i}', 'master', 'br0', 'up')
            run('ip', '-n', space, 'link', 'set', 'lo', 'up')
            run('ip', '-n', space, 'address', 'add', f'{address}/24', 'dev', 'eth0')
            run('ip', '-n', space, 'link', 'set', 'eth0', 'up')
            self.addresses[name] = address
            try:
                with self.within(name), open('/proc/sys/net/ipv4/tcp_congestion_control', 'w') as f:
                    f.write('cubic')
            except OSError:
                pass  # what the machine has will do

    def close(self):
        for space in self.made:
            subprocess.run(['ip', 'netns', 'delete', space], capture_output=True)
        self.made = []

    # ---- being on a host --------------------------------------------------------------------------------------
    def command(self, name):
        """What to put before a command so that it runs on the host."""
        return ('nsenter', f'--net=/run/netns/{self.prefix}{name}', '--') if self.namespaces else ()

    def inside(self, name, *command, text=None):
        return run('nsenter', f'--net=/run/netns/{self.prefix}{name}', '--', *command, text=text)

    def within(self, name):
        """Context: the calling thread is on the host; sockets that it opens stay there."""
        return Within(self, name)

    def connect(self, address, timeout=2.0, source='clients'):
        """A connection from a host, of whatever thread."""
        if self.made:
            with self.within(source):
                return socket.create_connection(address, timeout=timeout)
        return socket.create_connection(address, timeout=timeout)

    # ---- faults of the network ----------------------------------------------------------------------------------
    def element(self, verb, kind, at, source):
        with self.lock:
            self.inside(at, 'nft', verb, 'element', 'inet', 'faults', f'{kind}_from', '{', self.addresses[source], '}')

    def begin(self, kind, source, at):
        """`kind`: cut (nothing of `source` arrives at `at`), reset (answered with RST), lossy (a quarter is lost)."""
        self.element('add', kind, at, source)

    def end(self, kind, source, at):
        self.element('delete', kind, at, source)

    def close_port(self, name, port, direction, action):
        """No other node reaches that port of the host ('in'), or the host reaches it nowhere else ('out'). `action`: drop, refuse."""
        match = f'iifname eth0 ip saddr != {self.addresses["clients"]}' if direction == 'in' else 'oifname eth0'
        verdict = 'drop' if action == 'drop' else 'reject with tcp reset'
        self.inside(name, 'nft', f'add rule inet faults closed_{direction} {match} tcp dport {port} {verdict}')

    def open_ports(self, name):
        self.inside(name, 'nft', 'flush chain inet faults closed_in; flush chain inet faults closed_out')

    def cable(self, name, plugged):
        """Pulls the host's cable out of the bridge, or puts it back."""
        run('ip', '-n', self.prefix + 'bridge', 'link', 'set', f'port{self.names.index(name)}', 'up' if plugged else 'down')

    def slow(self, name, rate='256kbit'):
        """What the host sends goes through a thin pipe."""
        self.inside(name, 'tc', 'qdisc', 'add', 'dev', 'eth0', 'root', 'tbf', 'rate', rate, 'burst', '4kb', 'latency', '300ms')

    def fast(self, name):
        self.inside(name, 'tc', 'qdisc', 'del', 'dev', 'eth0', 'root')


class Within:
    def __init__(self, hosts, name):
        self.path = f'/run/netns/{hosts.prefix}{name}'
    def __enter__(self):
        fd = os.open(self.path, os.O_RDONLY | os.O_CLOEXEC)
        try:
            if LIBC.setns(fd, CLONE_NEWNET) != 0:
                raise OSError(ctypes.get_errno(), 'setns')
        finally:
            os.close(fd)

    def __exit__(self, *_):
        if LIBC.setns(HOME, CLONE_NEWNET) != 0:
            os._exit(70)  # a thread that is lost in another namespace would spoil everything after it


class Disk:
    """A small file system of a server's own: it can be filled, frozen and made slow. OSError where none can be mounted."""

    def __init__(self, path, size=96 << 20):
        self.path, self.ballast = path, os.path.join(path, 'ballast')
        self.image, self.device, self.group, self.lock = None, None, None, threading.Lock()
        os.makedirs(path, exist_ok=True)
        try:
            self.image = path + '.image'
            with open(self.image, 'wb') as f:
                f.truncate(size)
            run('mkfs.ext4', '-q', '-m', '0', self.image)
            run('mount', '-o', 'loop', self.image, path)
            at = os.stat(path).st_dev
            self.device = f'{os.major(at)}:{os.minor(at)}'
        except OSError:
            self.device = None
            run('mount', '-t', 'tmpfs', '-o', f'size={size}', 'tmpfs', path)

    def fill(self, leave=0):
        """Takes what space there is, but for `leave` bytes."""
        with open(self.ballast, 'ab') as f:
            for size in (256 << 20, 16 << 20, 1 << 20, 1 << 16, 4096):
                try:
                    while self.free() >= leave + size:
                        os.posix_fallocate(f.fileno(), f.tell(), size)
                        f.seek(0, os.SEEK_END)
                except OSError:
                    pass

    def free(self):
        s = os.statvfs(self.path)
        return s.f_bavail * s.f_frsize

    def empty(self):
        if os.path.exists(self.ballast):
            os.unlink(self.ballast)

    def cut_power(self):
        """From now on nothing reaches the device: no dirty page, and no transaction of ext4's own journal."""
        fd = os.open(self.path, os.O_RDONLY)
        try:
            fcntl.ioctl(fd, FS_IOC_SHUTDOWN, NO_FLUSH.to_bytes(4, sys.byteorder))
        finally:
            os.close(fd)

    def mount_again(self):
        """Mounts a copy, since any mount namespace that was made meanwhile keeps the old file system alive."""
        run('umount', self.path)
        run('cp', '--sparse=always', self.image, self.image + '.copy')
        os.replace(self.image + '.copy', self.image)
        run('mount', '-o', 'loop', self.image, self.path)

    def freeze(self):
        """Whoever writes waits."""
        run('fsfreeze', '-f', self.path)

    def thaw(self):
        subprocess.run(['fsfreeze', '-u', self.path], capture_output=True)

    def throttle(self, pid, writes):
        """The process's writes reach the device that many times a second; 0: as they come."""
        if self.group is None:
            self.group = os.path.join(CGROUP, f'kraft-{os.getpid()}-{self.device.replace(":", "-")}')
            os.makedirs(self.group, exist_ok=True)
        if writes:
            with open(os.path.join(self.group, 'cgroup.procs'), 'w') as f:
                f.write(str(pid))
        with open(os.path.join(self.group, 'blkio.throttle.write_iops_device'), 'w') as f:
            f.write(f'{self.device} {writes}')

    def remove(self):
        self.thaw()
        subprocess.run(['umount', '-l', self.path], capture_output=True)
        if self.group:
            try:
                os.rmdir(self.group)
            except OSError:
                pass


class Server(kraft.Node):
    """A node on a host."""

    def __init__(self, hosts, name, root, node_id, roles, ports, bootstrap, extra=None):
        super().__init__(root, node_id, roles=roles, port=ports[0], controller_port=ports[1], bootstrap=bootstrap, extra=extra)
        self.hosts, self.name, self.host = hosts, name, hosts.addresses[name]
        self.disk, self.incarnation, self.paused, self.frozen = None, 0, False, False
        self.killed = 0  # how often by the nemesis
        self.lock = threading.RLock()  # of start, kill, pause

    @property
    def key(self):
        """Who answers: a view that grows, until the process ends."""
        return f'{self.name}/{self.incarnation}'

    def start(self, wait=False, prefix=()):
        with self.lock:
            self.incarnation += 1
            super().start(wait=False, prefix=(*self.hosts.command(self.name), *prefix))
        if wait:
            self.wait_answer()
        return self
