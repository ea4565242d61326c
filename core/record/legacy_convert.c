// SPDX-License-Identifier: Apache-2.0
// Decodes v0 and v1 messages and builds batches from them.
#include "core/record/legacy_convert.h"

#include <assert.h> // static_assert, which xxhash.h uses

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "core/record/legacy_message.h"

#define UNPACK_STEP_BYTES (16U << 10)
#define LZ4_FLAGS_AT 4 // behind the frame's magic number
#define LZ4_HAS_CONTENT_SIZE 0x08
#define LZ4_HAS_DICTIONARY 0x01

struct message {
    size_t size;       // with the offset and length
    log_offset offset; // as stored
    int8_t magic;      // 0 or 1
    enum codec codec;  // of the value
    bool append_time;  // LogAppendTime
    time_ms timestamp; // -1 in v0
    struct slice key, value;
};

void legacy_converter_init(struct legacy_converter *c)
{
    *c = (struct legacy_converter){.unpacked_bytes_max = LEGACY_UNPACKED_BYTES_MAX,
                                   .cache = codec_cache_create()};
    builder_init(&c->builder, &BUILDER_OPTIONS_DEFAULT);
}

void legacy_converter_fini(struct legacy_converter *c)
{
    builder_fini(&c->builder);
    codec_cache_destroy(c->cache);
    strbuf_fini(&c->unpacked);
    strbuf_fini(&c->frame);
}

// Takes a key or value from [*p, end). A negative length stands for null.
static bool take_bytes(const uint8_t **p, const uint8_t *end, struct slice *out)
{
    if (end - *p < 4)
        return false;
    int32_t len = (int32_t)bytes_load_be32(*p);
    *p += 4;
    if (len > end - *p)
        return false;
    *out = len < 0 ? SLICE_NULL : slice_of(*p, (size_t)len);
    *p += out->len;
    return true;
}

// Decodes the message that `bytes` start with.
static int decode(struct slice bytes, struct message *m, struct errmsg *msg)
{
    *m = (struct message){.timestamp = -1};
    if (!legacy_message_is_valid(bytes.data, bytes.len))
        return err_set(msg, ERR_CORRUPT, "a message is incomplete or fails its checksum");
    const uint8_t *p = bytes.data + LEGACY_HEAD_BYTES;
    uint8_t attributes = *p++;
    m->size = batch_size(bytes.data);
    m->offset = batch_base_offset(bytes.data);
    m->magic = batch_magic(bytes.data);
    m->codec = (enum codec)(attributes & BATCH_CODEC_MASK);
    if (m->magic == 1) {
        m->append_time = (attributes & BATCH_APPEND_TIME) != 0;
        m->timestamp = (time_ms)bytes_load_be64(p);
        p += 8;
    }
    const uint8_t *end = bytes.data + m->size;
    if (!take_bytes(&p, end, &m->key) || !take_bytes(&p, end, &m->value) || p != end)
        return err_set(msg, ERR_CORRUPT, "the key and value of a message do not fill it");
    if (m->offset < 0 || m->offset == INT64_MAX)
        return err_set(msg, ERR_CORRUPT, "a message has the offset %lld", (long long)m->offset);
    return 0;
}

// Before 0.10, Kafka included the magic number in the frame's header checksum, which the LZ4 library
// rejects. The message's own checksum has covered the header already.
static struct slice correct_lz4_header(struct legacy_converter *c, struct slice frame)
{
    if (frame.len <= LZ4_FLAGS_AT)
        return frame;
    uint8_t flags = frame.data[LZ4_FLAGS_AT];
    size_t len = 2U + (flags & LZ4_HAS_CONTENT_SIZE ? 8U : 0U) + (flags & LZ4_HAS_DICTIONARY ? 4U : 0U);
    if (frame.len <= LZ4_FLAGS_AT + len)
        return frame;
    strbuf_clear(&c->frame);
    strbuf_add_slice(&c->frame, frame);
    c->frame.data[LZ4_FLAGS_AT + len] = (char)(XXH32(frame.data + LZ4_FLAGS_AT, len, 0) >> 8);
    return strbuf_slice(&c->frame);
}

static int unpack(struct legacy_converter *c, const struct message *wrapper, struct errmsg *msg)
{
    if (wrapper->codec >= CODEC_COUNT || wrapper->value.len == 0)
        return err_set(msg, ERR_CORRUPT, "a compressed message has an unknown codec or no value");
    struct slice packed =
        wrapper->codec == CODEC_LZ4 ? correct_lz4_header(c, wrapper->value) : wrapper->value;
    struct codec_reader *reader = codec_reader_open(wrapper->codec, packed, c->cache);
    uint8_t step[UNPACK_STEP_BYTES];
    size_t got;
    int rc;
    strbuf_clear(&c->unpacked);
    while ((rc = codec_reader_read(reader, step, sizeof step, &got)) == 0 && got > 0) {
        if (c->unpacked.len + got > c->unpacked_bytes_max) {
            rc = ERR_TOO_LARGE;
            break;
        }
        strbuf_add(&c->unpacked, step, got);
    }
    codec_reader_close(reader);
    return rc ? err_set(msg, rc, "a %s message cannot be decompressed: %s", codec_name(wrapper->codec),
                        err_text(rc))
              : 0;
}

// What must be added to the offsets of the messages in `set` so that the last has the wrapper's.
static int find_shift(const struct message *wrapper, struct slice set, int64_t *shift, struct errmsg *msg)
{
    log_offset last = -1;
    for (size_t at = 0, size; at < set.len; at += size) {
        size = set.len - at >= LEGACY_HEAD_BYTES ? legacy_message_size(set.data + at) : 0;
        if (size == 0 || size > set.len - at || batch_base_offset(set.data + at) <= last)
            return err_set(msg, ERR_CORRUPT, "a compressed message holds incomplete or unordered messages");
        last = batch_base_offset(set.data + at);
    }
    if (last < 0 || last > wrapper->offset || (wrapper->magic == 0 && last != wrapper->offset))
        return err_set(msg, ERR_CORRUPT, "a compressed message does not end at its offset %lld",
                       (long long)wrapper->offset);
    *shift = wrapper->offset - last;
    return 0;
}

static int add_record(struct builder *b, const struct message *m, log_offset offset, struct errmsg *msg)
{
    if (m->codec != CODEC_NONE)
        return err_set(msg, ERR_CORRUPT, "a compressed message holds another compressed one");
    if (b->count == 0)
        b->opts.base_offset = offset;
    int64_t time_delta;
    if (offset - b->opts.base_offset >= INT32_MAX ||
        (b->count > 0 && !b->opts.append_time &&
         __builtin_sub_overflow(m->timestamp, b->base_timestamp, &time_delta)))
        return err_set(msg, ERR_TOO_LARGE, "the offsets or timestamps of a message are too far apart");
    builder_append_at(b, (int32_t)(offset - b->opts.base_offset), m->timestamp, m->key, m->value, NULL, 0);
    return 0;
}

static int add_inner_records(struct legacy_converter *c, const struct message *wrapper, log_offset from,
                             struct errmsg *msg)
{
    int64_t shift = 0;
    int rc = unpack(c, wrapper, msg);
    struct slice set = strbuf_slice(&c->unpacked);
    rc = rc ? rc : find_shift(wrapper, set, &shift, msg);
    struct message m;
    for (size_t at = 0; rc == 0 && at < set.len; at += m.size) {
        rc = decode(slice_of(set.data + at, set.len - at), &m, msg);
        if (rc == 0 && m.offset + shift >= from)
            rc = add_record(&c->builder, &m, m.offset + shift, msg);
    }
    return rc;
}

int legacy_convert(struct legacy_converter *c, struct slice message, log_offset from, leader_epoch epoch,
                   struct slice *batch, struct errmsg *msg)
{
    struct message m;
    int rc = decode(message, &m, msg);
    if (rc)
        return rc;
    if (m.size != message.len || m.offset < from)
        return err_set(msg, ERR_CORRUPT, "the message at offset %lld is out of place", (long long)m.offset);
    struct builder_options options = BUILDER_OPTIONS_DEFAULT;
    options.epoch = epoch;
    options.codec = m.codec;
    options.append_time = m.append_time;
    options.append_timestamp = m.timestamp;
    builder_reset(&c->builder, &options);
    rc = m.codec == CODEC_NONE ? add_record(&c->builder, &m, m.offset, msg)
                               : add_inner_records(c, &m, from, msg);
    return rc ? rc : builder_finish(&c->builder, batch, msg);
}
