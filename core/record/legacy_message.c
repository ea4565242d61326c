// SPDX-License-Identifier: Apache-2.0
// The frame and the checksum of v0 and v1 messages.
#include "core/record/legacy_message.h"

#include <zlib.h>

#include "core/base/bytes.h"
#include "core/record/batch.h"

#define CRC_AT 12
#define MAGIC_AT 16
#define V0_LENGTH_MIN 14 // null key and value
#define V1_LENGTH_MIN 22
#define LENGTH_MAX (128 << 20) // above the largest request that Kafka takes by default

size_t legacy_message_size(const uint8_t head[LEGACY_HEAD_BYTES])
{
    uint8_t magic = head[MAGIC_AT];
    int32_t length = batch_length(head);
    bool plausible =
        magic <= 1 && length >= (magic == 0 ? V0_LENGTH_MIN : V1_LENGTH_MIN) && length <= LENGTH_MAX;
    return plausible ? batch_size(head) : 0;
}

bool legacy_message_is_valid(const uint8_t *bytes, size_t len)
{
    size_t size = len >= LEGACY_HEAD_BYTES ? legacy_message_size(bytes) : 0;
    return size > 0 && size <= len &&
           crc32_z(0, bytes + MAGIC_AT, size - MAGIC_AT) == bytes_load_be32(bytes + CRC_AT);
}
