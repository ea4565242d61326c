# SPDX-License-Identifier: Apache-2.0
"""ListOffsets in the version that knows the places of a tiered partition."""
import collections
import struct

import wire
from group_wire import compact

LATEST, EARLIEST, MAX_TIMESTAMP, LOCAL_START, LAST_TIERED, NEXT_UPLOAD = -1, -2, -3, -4, -5, -6
Listed = collections.namedtuple('Listed', 'error timestamp offset epoch')


def list_offset(client, topic, timestamp, partition=0, timeout_ms=30000):
    asked = struct.pack('>iiqx', partition, -1, timestamp)
    body = struct.pack('>xibb', -1, 0, 2) + compact(topic) + b'\2' + asked + struct.pack('>xix', timeout_ms)
    return Listed(*struct.unpack('>hqqi3x', client.call(wire.LIST_OFFSETS, 11, body).body[-25:]))
