// SPDX-License-Identifier: Apache-2.0
// LZ4 batches for the load generator, with values that compress about 2.5 times.
#include <lz4frame.h>
#include <stdlib.h>
#include <string.h>

#include "tests/bench/bench.h"

#define HEADER_BYTES 61
#define CODEC_LZ4 3
#define PHRASE_BYTES 16
#define PHRASES 16

// Replaces three quarters of a random value with recurring phrases. Short matches cost the decoder about what
// text does; a long run of one byte would be almost free.
static void make_compressible(uint8_t *value, size_t len, const uint8_t *phrases)
{
    for (size_t at = 0; at + PHRASE_BYTES <= len; at += PHRASE_BYTES)
        if (value[at] % 4 != 0)
            memcpy(value + at, phrases + (size_t)(value[at + 1] % PHRASES) * PHRASE_BYTES, PHRASE_BYTES);
}

uint32_t batch_build_lz4(struct out *o, size_t bytes, size_t record_bytes, uint64_t seed)
{
    struct out plain = {0};
    uint8_t phrases[PHRASES * PHRASE_BYTES];
    uint32_t count = batch_build(&plain, bytes, record_bytes, seed);
    if (plain.len < HEADER_BYTES + sizeof phrases)
        bench_die("--batch-bytes is too small for --lz4");
    const uint8_t *p = plain.data + HEADER_BYTES, *end = plain.data + plain.len;
    memcpy(phrases, p, sizeof phrases);
    for (uint32_t i = 0; i < count; i++) {
        for (int field = 0; field < 5; field++) // length, attributes, timestamp, offset, key
            (void)get_uvarint(&p, end);
        size_t len = get_uvarint(&p, end) / 2;
        make_compressible(plain.data + (p - plain.data), len, phrases);
        p += len + 1;
    }
    LZ4F_preferences_t format = {.frameInfo.blockMode = LZ4F_blockIndependent};
    size_t room = LZ4F_compressFrameBound(plain.len, &format);
    uint8_t *batch = malloc(HEADER_BYTES + room);
    size_t packed = LZ4F_compressFrame(batch + HEADER_BYTES, room, plain.data + HEADER_BYTES,
                                       plain.len - HEADER_BYTES, &format);
    if (LZ4F_isError(packed))
        bench_die("LZ4: %s", LZ4F_getErrorName(packed));
    size_t len = HEADER_BYTES + packed;
    memcpy(batch, plain.data, HEADER_BYTES);
    batch[22] = CODEC_LZ4;
    put_u32(batch + 8, (uint32_t)(len - 12));
    put_u32(batch + 17, batch_crc(batch, len));
    out_bytes(o, batch, len);
    free(batch);
    free(plain.data);
    return count;
}
