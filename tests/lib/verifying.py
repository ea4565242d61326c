# SPDX-License-Identifier: Apache-2.0
"""Small logs of several segments to damage, and `kraft-admin partitions verify`."""
import os
from pathlib import Path

import kraft
import wire

BATCHES = 12


def batch(i, fill=b'v'):
    return wire.batch([b'%03d' % i + fill * 200])


def fill(brokers, topic, replicas):
    brokers.create_topic(topic, [replicas], {'internal.segment.bytes': 1024})
    for i in range(BATCHES):
        brokers.produce(topic, batch(i))
    return brokers.wait_equal(topic, replicas)


def segments(node, topic):
    return sorted(Path(node.data, f'{topic}-0').glob('*.log'))


def overwrite(path, position, data):
    with open(path, 'r+b') as f:
        f.seek(position)
        f.write(data)


def flip(path):
    overwrite(path, 100, bytes([path.read_bytes()[100] ^ 1]))


def lose_block(path, position=0):
    """Zeroes 4 KiB on the disk, so the file leaves the page cache."""
    with open(path, 'r+b') as f:
        os.pwrite(f.fileno(), bytes(4096), position)
        os.fsync(f.fileno())
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def verify(node, *args):
    return kraft.admin(node.address, 'partitions', 'verify', *args, check=False)
