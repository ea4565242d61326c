// SPDX-License-Identifier: Apache-2.0
// Writes v0 and v1 messages for tests.
#ifndef KRAFT_TESTS_LEGACY_FIXTURE_H
#define KRAFT_TESTS_LEGACY_FIXTURE_H

#include <zlib.h>

#include "core/base/strbuf.h"
#include "core/record/batch.h"

#define LZ4_HEADER_CHECKSUM_AT 6 // in a frame without a content size

struct legacy_spec {
    int magic;
    int attributes; // the codec, and BATCH_APPEND_TIME
    log_offset offset;
    time_ms timestamp; // left out of v0
    struct slice key, value;
};

static inline void legacy_add_number(struct strbuf *out, int64_t number, size_t size)
{
    uint8_t bytes[8];
    bytes_store_be64(bytes, (uint64_t)number);
    strbuf_add(out, bytes + 8 - size, size);
}

static inline void legacy_add_bytes(struct strbuf *out, struct slice bytes)
{
    legacy_add_number(out, slice_is_null(bytes) ? -1 : (int64_t)bytes.len, 4);
    if (bytes.len > 0)
        strbuf_add_slice(out, bytes);
}

static inline void legacy_seal(uint8_t *message, size_t size)
{
    batch_set_length(message, (int32_t)size - BATCH_OVERHEAD_BYTES);
    bytes_store_be32(message + 12, (uint32_t)crc32_z(0, message + 16, size - 16));
}

static inline void legacy_add(struct strbuf *out, struct legacy_spec m)
{
    size_t start = out->len;
    legacy_add_number(out, m.offset, 8);
    legacy_add_number(out, 0, 8); // length and checksum
    legacy_add_number(out, m.magic, 1);
    legacy_add_number(out, m.attributes, 1);
    if (m.magic == 1)
        legacy_add_number(out, m.timestamp, 8);
    legacy_add_bytes(out, m.key);
    legacy_add_bytes(out, m.value);
    legacy_seal((uint8_t *)out->data + start, out->len - start);
}

struct legacy_sink {
    struct codec_sink sink;
    struct strbuf packed;
};

static inline int legacy_sink_write(struct codec_sink *sink, const uint8_t *data, size_t len)
{
    strbuf_add(&((struct legacy_sink *)sink)->packed, data, len);
    return 0;
}

// Compresses `wrapper.value`, a sequence of messages. In v0, an LZ4 frame gets a wrong header checksum.
static inline void legacy_add_compressed(struct strbuf *out, struct legacy_spec wrapper)
{
    enum codec codec = (enum codec)(wrapper.attributes & BATCH_CODEC_MASK);
    struct legacy_sink sink = {.sink = {legacy_sink_write}};
    struct codec_writer *writer = codec_writer_open(codec, CODEC_LEVEL_DEFAULT, &sink.sink, NULL);
    (void)codec_writer_write(writer, wrapper.value.data, wrapper.value.len);
    (void)codec_writer_finish(writer);
    codec_writer_close(writer);
    if (codec == CODEC_LZ4 && wrapper.magic == 0)
        sink.packed.data[LZ4_HEADER_CHECKSUM_AT] ^= 0x18;
    wrapper.value = strbuf_slice(&sink.packed);
    legacy_add(out, wrapper);
    strbuf_fini(&sink.packed);
}

#endif
