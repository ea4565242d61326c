// SPDX-License-Identifier: Apache-2.0
// Encodes coordinator records and packs them into batches.
#include "core/shard/journal.h"

#include "core/base/assert.h"
#include "core/base/mem.h"

#define PREFIX_BYTES 2         // record type or value version
#define SMALL_RECORD_BYTES 512 // encoded on the stack
#define KEEP_BYTES (16U << 10) // larger buffers are released after use

void journal_init(struct journal *j)
{
    *j = (struct journal){0};
    builder_init(&j->open, &BUILDER_OPTIONS_DEFAULT);
}

void journal_fini(struct journal *j)
{
    builder_fini(&j->open);
    strbuf_fini(&j->batches);
}

void journal_add(struct journal *j, time_ms timestamp, const struct journal_record *record)
{
    size_t key_size = PREFIX_BYTES + kp_message_size(record->key_type, record->key, 0);
    size_t value_size =
        record->value ? PREFIX_BYTES + kp_message_size(record->value_type, record->value, record->version)
                      : 0;
    j->position++;
    j->failed |= builder_size(&j->open) + key_size + value_size > JOURNAL_BATCH_BYTES_MAX;
    if (j->failed)
        return;
    uint8_t small[SMALL_RECORD_BYTES];
    uint8_t *key = key_size + value_size <= sizeof small ? small : mem_alloc(key_size + value_size);
    uint8_t *value = record->value ? key + key_size : NULL;
    bytes_store_be16(key, (uint16_t)record->key_type->key);
    j->failed |= kp_message_encode_into(record->key_type, record->key, key + PREFIX_BYTES, 0) != 0;
    if (value) {
        bytes_store_be16(value, (uint16_t)record->version);
        j->failed |= kp_message_encode_into(record->value_type, record->value, value + PREFIX_BYTES,
                                            record->version) != 0;
    }
    if (!j->failed)
        builder_append(&j->open, timestamp, slice_of(key, key_size), slice_of(value, value_size), NULL, 0);
    if (key != small)
        mem_free(key);
}

static void close_batch(struct journal *j)
{
    struct slice batch;
    if (builder_finish(&j->open, &batch, NULL) == 0)
        strbuf_add_slice(&j->batches, batch);
    else
        j->failed = true;
    if (j->open.cap > KEEP_BYTES) {
        builder_fini(&j->open);
        builder_init(&j->open, &BUILDER_OPTIONS_DEFAULT);
    } else {
        builder_reset(&j->open, &BUILDER_OPTIONS_DEFAULT);
    }
}

void journal_boundary(struct journal *j)
{
    if (builder_size(&j->open) >= JOURNAL_BATCH_BYTES || j->open.opts.transactional)
        close_batch(j);
}

void journal_begin_transactional(struct journal *j, int64_t producer_id, int16_t producer_epoch)
{
    if (j->open.count > 0)
        close_batch(j);
    struct builder_options options = BUILDER_OPTIONS_DEFAULT;
    options.transactional = true;
    options.producer_id = producer_id;
    options.producer_epoch = producer_epoch;
    options.base_sequence = 0;
    builder_reset(&j->open, &options);
}

void journal_add_marker(struct journal *j, time_ms timestamp, const struct txn_marker *marker)
{
    journal_begin_transactional(j, marker->producer_id, marker->producer_epoch);
    struct slice batch;
    int err =
        builder_marker(&j->open, &j->open.opts, marker->commit, marker->coordinator_epoch, timestamp, &batch);
    MUST(err == 0);
    strbuf_add_slice(&j->batches, batch);
    builder_reset(&j->open, &BUILDER_OPTIONS_DEFAULT);
    j->position++;
}

struct slice journal_batches(struct journal *j)
{
    if (j->open.count > 0)
        close_batch(j);
    return strbuf_slice(&j->batches);
}

void journal_consume(struct journal *j, size_t bytes)
{
    if (bytes == 0)
        return;
    j->batches.len -= bytes;
    memmove(j->batches.data, j->batches.data + bytes, j->batches.len);
    if (j->batches.len == 0 && j->batches.cap > KEEP_BYTES)
        strbuf_fini(&j->batches);
}

int journal_record_type(const struct record *record, struct errmsg *msg)
{
    if (record->key.len >= PREFIX_BYTES &&
        (slice_is_null(record->value) || record->value.len >= PREFIX_BYTES))
        return bytes_load_be16(record->key.data);
    (void)err_set(msg, ERR_CORRUPT, "the key or the value is too short");
    return -1;
}

// Decodes what follows the prefix; NULL if it is malformed.
static void *decode(const struct kp_message_type *type, struct slice bytes, int version, struct arena *arena,
                    struct errmsg *msg)
{
    struct kp_reader reader;
    kp_reader_init(&reader, slice_of(bytes.data + PREFIX_BYTES, bytes.len - PREFIX_BYTES), arena, msg);
    void *message = arena_alloc(arena, type->size);
    return kp_message_decode(type, message, &reader, version) == 0 ? message : NULL;
}

bool journal_decode(const struct record *record, struct arena *arena, struct journal_record *out,
                    struct errmsg *msg)
{
    bool tombstone = slice_is_null(record->value);
    out->key = decode(out->key_type, record->key, 0, arena, msg);
    out->value =
        tombstone ? NULL
                  : decode(out->value_type, record->value, bytes_load_be16(record->value.data), arena, msg);
    return out->key && (tombstone || out->value);
}
