# SPDX-License-Identifier: Apache-2.0
"""Delays the packets between hosts in user space, through TUN devices, so that it works on kernels without netem."""
import collections
import contextlib
import fcntl
import os
import select
import socket
import struct
import threading
import time

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000
MTU = 16000            # fewer and larger packets than on the bridge
PACKETS_MAX = 10000    # on their way; further ones are dropped, as a router would


class DelayLine:
    """Every packet from one of `names` to another arrives `seconds` late, or with `only` each to and from that host. Other hosts are reached as before."""

    def __init__(self, hosts, names, seconds, only=None):
        self.seconds, self.devices, self.closing = seconds, {}, False
        for name in names:
            with hosts.within(name):
                device = os.open('/dev/net/tun', os.O_RDWR | os.O_CLOEXEC)
                fcntl.ioctl(device, TUNSETIFF, struct.pack('16sH22x', b'delay0', IFF_TUN | IFF_NO_PI))
            self.devices[socket.inet_aton(hosts.addresses[name])] = device
            hosts.inside(name, 'ip', 'link', 'set', 'delay0', 'mtu', str(MTU), 'up')
            for other in names:
                if other != name and only in (None, name, other):
                    hosts.inside(name, 'ip', 'route', 'add', hosts.addresses[other], 'dev', 'delay0', 'src', hosts.addresses[name])
        self.thread = threading.Thread(target=self.carry, daemon=True)
        self.thread.start()

    def carry(self):
        queue = collections.deque()
        while not self.closing:
            wait = max(queue[0][0] - time.monotonic(), 0) if queue else 0.1
            for device in select.select(self.devices.values(), [], [], wait)[0]:
                packet = os.read(device, MTU)
                target = self.devices.get(packet[16:20]) if packet[0] >> 4 == 4 else None
                if target is not None and len(queue) < PACKETS_MAX:
                    queue.append((time.monotonic() + self.seconds, target, packet))
            while queue and queue[0][0] <= time.monotonic():
                with contextlib.suppress(OSError):
                    os.write(*queue.popleft()[1:])

    def close(self):
        """The devices and their routes go with the descriptors."""
        self.closing = True
        self.thread.join()
        for device in self.devices.values():
            os.close(device)
