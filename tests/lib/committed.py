# SPDX-License-Identifier: Apache-2.0
"""Reads uncompressed partitions from one chosen replica, as a read_committed consumer would."""
import struct

import wire

TRANSACTIONAL, CONTROL = 0x10, 0x20


class Unreadable(Exception):
    pass


def take_varint(data, at):
    value = shift = 0
    while True:
        value |= (data[at] & 127) << shift
        at, shift = at + 1, shift + 7
        if data[at - 1] < 128:
            return (value >> 1) ^ -(value & 1), at


def take_bytes(data, at):
    size, at = take_varint(data, at)
    return (None, at) if size < 0 else (data[at:at + size], at + size)


def records(batch):
    """(offset, key, value) of each record."""
    at, base = 61, struct.unpack_from('>q', batch)[0]
    while at < len(batch):
        body, at = take_bytes(batch, at)
        delta, position = take_varint(body, take_varint(body, 1)[1])
        key, position = take_bytes(body, position)
        yield base + delta, key, take_bytes(body, position)[0]


def batches(data):
    at = 0
    while at + 61 <= len(data):
        size = 12 + struct.unpack_from('>i', data, at + 8)[0]
        if size < 61 or at + size > len(data):
            return
        yield data[at:at + size]
        at += size


def fetch(client, topic, partition, offset):
    """(high watermark, last stable offset, aborted transactions, bytes)"""
    asked = wire.array([wire.string(topic) + wire.array([struct.pack('>iiqqi', partition, -1, offset, -1, 1 << 20)])])
    r = client.call(wire.FETCH, 11, struct.pack('>iiiibii', -1, 0, 0, 1 << 20, 1, 0, -1) + asked + wire.array([]) + wire.string(''))
    r.i32(), r.i16(), r.i32(), r.i32(), r.string(), r.i32(), r.i32()
    error, high_watermark, stable = r.i16(), r.i64(), r.i64()
    r.i64()
    aborted = r.array(lambda: (r.i64(), r.i64())) or []
    r.i32()
    if error:
        raise Unreadable(f'error {error} at offset {offset}')
    return high_watermark, stable, aborted, r.bytes() or b''


def read(client, topic, partition=0):
    """The committed (key, value) pairs from offset 0 on. Unreadable on an error, or if a transaction is open."""
    found, offset = [], 0
    while True:
        high_watermark, stable, aborted, data = fetch(client, topic, partition, offset)
        if stable != high_watermark:
            raise Unreadable(f'a transaction is open at offset {stable}')
        if offset >= high_watermark:
            return found
        before = offset
        for batch in batches(data):
            base, attributes, last_delta, producer = struct.unpack_from('>q13xhi16xq', batch)
            begun = [a for a in aborted if a[0] == producer and a[1] <= base]
            if attributes & CONTROL:
                aborted = [a for a in aborted if a not in begun]
            elif not (attributes & TRANSACTIONAL and begun):
                try:
                    found += [(key, value) for at, key, value in records(batch) if at >= offset]
                except (IndexError, TypeError):
                    raise Unreadable(f'a malformed batch at offset {base}') from None
            offset = base + last_delta + 1
        if offset <= before:
            raise Unreadable(f'no batch at offset {before}')
