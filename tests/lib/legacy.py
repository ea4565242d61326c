# SPDX-License-Identifier: Apache-2.0
"""Messages in the formats v0 and v1, as Kafka before 0.11 stored them. A record is (offset, timestamp, key, value)."""
import gzip
import struct
import subprocess
import zlib
from pathlib import Path

import kraft

NONE, GZIP, SNAPPY, LZ4 = range(4)
APPEND_TIME = 8
TIME = 1500000000000


def sized(data):
    return struct.pack('>i', -1) if data is None else struct.pack('>i', len(data)) + data


def message(magic, offset, timestamp, key, value, attributes=0):
    body = bytes([magic, attributes]) + (struct.pack('>q', timestamp) if magic else b'') + sized(key) + sized(value)
    return struct.pack('>qiI', offset, 4 + len(body), zlib.crc32(body)) + body


def compress(codec, magic, data):
    """Snappy and LZ4 get one literal, which is enough to exercise their framing."""
    if codec == GZIP:
        return gzip.compress(data)
    if codec == SNAPPY:
        assert 1 << 7 <= len(data) < 1 << 14
        block = bytes([len(data) & 127 | 128, len(data) >> 7, 61 << 2]) + struct.pack('<H', len(data) - 1) + data
        return b'\x82SNAPPY\0' + struct.pack('>ii', 1, 1) + sized(block)
    header_checksum = b'\x82' if magic else b'\x1a'  # v0 included the magic number in it
    return b'\x04\x22\x4d\x18\x60\x40' + header_checksum + struct.pack('<I', len(data) | 1 << 31) + data + bytes(4)


def message_set(magic, codec, records, attributes=0):
    if codec == NONE:
        return b''.join(message(magic, *record, attributes) for record in records)
    shift = records[0][0] if magic else 0
    inner = b''.join(message(magic, offset - shift, *rest) for offset, *rest in records)
    return message(magic, *records[-1][:2], None, compress(codec, magic, inner), attributes | codec)


def every_kind():
    """Eight message sets with gaps, null keys and tombstones, and their records as a consumer sees them."""
    sets, seen = [], []
    for number, (magic, codec) in enumerate((m, c) for m in (0, 1) for c in (NONE, GZIP, SNAPPY, LZ4)):
        offsets = [10 * number + i for i in (0, 1, 4, 8, 9)]
        records = [(o, TIME + o, None if o % 10 == 1 else b'k%d' % o, None if o % 10 == 4 else b'value-%d' % o) for o in offsets]
        stamped = magic == 1 and codec == GZIP
        sets.append(message_set(magic, codec, records, APPEND_TIME if stamped else 0))
        seen += [(o, -1 if magic == 0 else records[-1][1] if stamped else t, k, v) for o, t, k, v in records]
    return sets, seen


def put_log(folder, segments):
    """Replaces the files of a partition, except its topic id, by segments given as {base offset: bytes}."""
    for path in Path(folder).iterdir():
        if path.name != 'partition.metadata':
            path.unlink()
    for base, data in segments.items():
        Path(folder, f'{base:020}.log').write_bytes(data)
        Path(folder, f'{base:020}.index').touch()
        Path(folder, f'{base:020}.timeindex').touch()


def adopt(config, *options, status=0):
    """Runs kraft-format adopt and returns what it printed."""
    done = subprocess.run([kraft.tool('kraft-format'), 'adopt', '--config', config, *options], capture_output=True, text=True, timeout=60)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout
