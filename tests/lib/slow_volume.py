# SPDX-License-Identifier: Apache-2.0
"""A file system on a block device that delays each read and write, so that the page cache and ext4's journal are real.

The device is a loop device over one FUSE file, which this module serves when it runs as a program. As on a cloud volume,
requests overlap and a cache flush is free. It needs root, /dev/fuse and loop devices.
"""
import contextlib
import ctypes
import errno
import heapq
import os
import select
import stat
import struct
import subprocess
import sys
import time
from collections.abc import Callable, Iterator

import hosts

# From <linux/fuse.h>, protocol 7.31.
FORGET, GETATTR, OPEN, READ, WRITE, STATFS, RELEASE, INIT, INTERRUPT = 2, 3, 14, 15, 16, 17, 18, 26, 36
ASYNC_READ, BIG_WRITES, ASYNC_DIO, MAX_PAGES = 1, 1 << 5, 1 << 15, 1 << 22
DIRECT_IO = 1
HEADER_BYTES, WRITE_HEADER_BYTES = 40, 80
REQUEST_BYTES_MAX, REQUESTS_MAX = 1 << 20, 128


@contextlib.contextmanager
def mounted(parent: str, name: str, size: int = 8 << 30) -> Iterator[tuple[str, Callable[[float], None]]]:
    """Yields a new directory under `parent`, and a function that sets the seconds of each request. They are 0 at first."""
    path = os.path.join(parent, f'kraft-nemesis-{os.getpid()}-{name}')  # hosts.sweep knows such names
    image = f'{path}.image'
    os.makedirs(path)
    with open(image, 'wb') as file:
        file.truncate(size)
    hosts.run('mkfs.ext4', '-q', '-b', '4096', '-E', 'lazy_itable_init=0', image)
    with contextlib.ExitStack() as undo:
        server = undo.enter_context(subprocess.Popen([sys.executable, __file__, image], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                     start_new_session=True))

        def set_delay(seconds: float) -> None:
            assert server.stdin
            os.write(server.stdin.fileno(), struct.pack('d', seconds))

        if not server.stdout or not server.stdout.readline():
            raise OSError('a slow volume needs root and /dev/fuse')
        undo.callback(hosts.run, 'umount', '-l', image)
        device = hosts.run('losetup', '--find', '--show', '--direct-io=on', image).strip()
        try:
            hosts.run('mount', device, path)
        finally:
            hosts.run('losetup', '--detach', device)  # takes effect at the unmount
        undo.callback(hosts.run, 'umount', '-l', path)
        undo.callback(set_delay, 0)
        yield path, set_delay


def execute(image: int, opcode: int, request: bytes) -> bytes | None:
    """The body of the reply, or None for an operation that the kernel can do without."""
    if opcode in (READ, WRITE):
        offset, length = struct.unpack_from('<8xQI', request, HEADER_BYTES)
        if opcode == READ:
            return os.pread(image, length, offset)
        return struct.pack('<I4x', os.pwrite(image, request[WRITE_HEADER_BYTES:], offset))
    return {
        INIT: struct.pack('<4I2H2IH34x', 7, 31, 0, ASYNC_READ | BIG_WRITES | ASYNC_DIO | MAX_PAGES, REQUESTS_MAX, REQUESTS_MAX,
                          REQUEST_BYTES_MAX, 1, REQUEST_BYTES_MAX // 4096),
        GETATTR: struct.pack('<Q8x2Q44x2I20x', 86400, 1, os.fstat(image).st_size, stat.S_IFREG | 0o600, 1),
        OPEN: struct.pack('<8xI4x', DIRECT_IO),
        STATFS: bytes(80),
        RELEASE: b'',
    }.get(opcode)


def serve(path: str) -> None:
    """Covers the file with a slow view of itself, until that is unmounted or standard input ends."""
    image, fuse = os.open(path, os.O_RDWR), os.open('/dev/fuse', os.O_RDWR)
    options = f'fd={fuse},rootmode={stat.S_IFREG:o},user_id=0,group_id=0,allow_other'
    if hosts.LIBC.mount(b'slow', path.encode(), b'fuse', 0, options.encode()) != 0:
        raise OSError(ctypes.get_errno(), 'mount')
    print('mounted', flush=True)
    delay = 0.0
    replies: list[tuple[float, bytes]] = []
    while True:
        ready = select.select([0, fuse], [], [], max(0, replies[0][0] - time.monotonic()) if replies else None)[0]
        if 0 in ready:
            if not (setting := os.read(0, 8)):
                return
            delay, = struct.unpack('d', setting)
        if fuse in ready:
            request = os.read(fuse, REQUEST_BYTES_MAX + 4096)
            opcode, unique = struct.unpack_from('<4xIQ', request)
            if opcode not in (FORGET, INTERRUPT):
                body = execute(image, opcode, request)
                reply = struct.pack('<IiQ', 16 + len(body or b''), -errno.ENOSYS if body is None else 0, unique) + (body or b'')
                heapq.heappush(replies, (time.monotonic() + (delay if opcode in (READ, WRITE) else 0), reply))
        while replies and replies[0][0] <= time.monotonic():
            os.write(fuse, heapq.heappop(replies)[1])


if __name__ == '__main__':
    try:
        serve(sys.argv[1])
    except OSError as error:
        if error.errno not in (errno.ENODEV, errno.ENOENT, errno.ECONNABORTED):  # unmounted
            raise
