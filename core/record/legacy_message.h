// SPDX-License-Identifier: Apache-2.0
// Recognizes messages in the formats v0 and v1, which Kafka wrote before 0.11. Kraft serves them once
// they are converted (legacy_convert.h).
//
//   offset size
//        0    8 offset (of the last inner message, if it is compressed)
//        8    4 length of what follows
//       12    4 CRC-32 (not CRC-32C) of what follows
//       16    1 magic, 0 or 1
//       17      attributes (1), timestamp (8, only in v1), key and value (each with a length of 4 bytes)
#ifndef KRAFT_RECORD_LEGACY_MESSAGE_H
#define KRAFT_RECORD_LEGACY_MESSAGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LEGACY_HEAD_BYTES 17 // up to and including the magic

// The size of the whole message that these bytes announce; 0 if they do not start a v0 or v1 message.
size_t legacy_message_size(const uint8_t head[LEGACY_HEAD_BYTES]);
// Whether `bytes` start with a whole v0 or v1 message whose checksum is right.
bool legacy_message_is_valid(const uint8_t *bytes, size_t len);

#endif
