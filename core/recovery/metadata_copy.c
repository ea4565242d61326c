// SPDX-License-Identifier: Apache-2.0
// Encodes and decodes a copy of the metadata.
#include "core/recovery/metadata_copy.h"

#include "core/metadata/replay.h"
#include "core/metadata/snapshot.h"
#include "core/protocol/gen/snapshot_footer_record.h"
#include "core/protocol/gen/snapshot_header_record.h"
#include "core/protocol/kraft_tags.h"
#include "core/record/builder.h"

#define TAG_COPY_HEADER 10001
#define BATCH_BYTES (256u << 10)   // a batch ends after the record that passes this
#define END_OFFSET_MAX (1LL << 60) // leaves room for the jumps of recoveries

void metadata_copy_init(struct metadata_copy *copy)
{
    kp_metadata_copy_header_init(&copy->header);
    copy->image = image_empty();
    arena_init(&copy->arena);
}

void metadata_copy_fini(struct metadata_copy *copy)
{
    image_unref(copy->image);
    arena_fini(&copy->arena);
}

void metadata_copy_set_image(struct metadata_copy *copy, const struct image *image)
{
    struct image *before = copy->image;
    copy->image = image_ref(image_visible(image));
    copy->header.end_offset = image_offset(image) + 1;
    copy->header.epoch = image_epoch(image);
    copy->header.generation = generation_of(image);
    image_unref(before);
}

void metadata_copy_set_marks(struct metadata_copy *copy, const struct history_marks *marks)
{
    copy->header.applied_epoch = marks->applied.epoch;
    copy->header.applied_end_offset = marks->applied.end;
    copy->header.older_than_logs = marks->doubt == HISTORY_DOUBT_REFUSED;
    if (marks->fence > copy->header.term)
        copy->header.term = marks->fence;
}

// ---- encoding -------------------------------------------------------------------------------------------
struct writer {
    const struct kp_metadata_copy_header *header; // of the copy
    struct builder batch;                         // being filled
    struct arena arena;                           // of one record
    struct strbuf *out;                           // takes the batches
    log_offset next;                              // base offset of the next batch
    struct errmsg *msg;                           // of the caller
};

static void begin_batch(struct writer *w, bool control)
{
    struct builder_options opts = BUILDER_OPTIONS_DEFAULT;
    opts.base_offset = w->next;
    opts.epoch = w->header->epoch;
    opts.control = control;
    builder_reset(&w->batch, &opts);
}

static int end_batch(struct writer *w)
{
    struct slice bytes;
    if (w->batch.count == 0)
        return 0;
    int err = builder_finish(&w->batch, &bytes, w->msg);
    if (err == 0) {
        strbuf_add_slice(w->out, bytes);
        w->next = batch_next_offset(bytes.data);
    }
    return err;
}

static int encode_message(struct writer *w, const struct kp_message_type *type, const void *message,
                          struct slice *out)
{
    size_t size = kp_message_size(type, message, 0);
    uint8_t *bytes = arena_alloc(&w->arena, size + 1);
    *out = slice_of(bytes, size);
    int err = kp_message_encode_into(type, message, bytes, 0);
    return err ? err_set(w->msg, err, "the copy cannot be encoded: %s", err_text(err)) : 0;
}

static int write_control(struct writer *w, enum control_type control, const struct kp_message_type *type,
                         const void *message)
{
    struct slice value;
    int err = encode_message(w, type, message, &value);
    if (err)
        return err;
    begin_batch(w, true);
    builder_append_control(&w->batch, w->header->time_ms, control, value);
    return end_batch(w);
}

static int write_header(struct writer *w)
{
    struct kp_unknown_tag tag = {.tag = TAG_COPY_HEADER};
    struct kp_snapshot_header_record record;
    kp_snapshot_header_record_init(&record);
    record.last_contained_log_timestamp = w->header->time_ms;
    record.unknown_tags.first = &tag;
    int err = encode_message(w, &kp_metadata_copy_header_type, w->header, &tag.bytes);
    return err ? err : write_control(w, CONTROL_SNAPSHOT_HEADER, &kp_snapshot_header_record_type, &record);
}

static int write_record(struct writer *w, const struct metadata_record *record)
{
    size_t size = metadata_record_size(record);
    uint8_t *value = arena_alloc(&w->arena, size + 1);
    int err = metadata_record_encode_into(record, value);
    if (err)
        return err_set(w->msg, err, "a %s cannot be encoded", metadata_record_type_name(record->type));
    builder_append(&w->batch, w->header->time_ms, SLICE_NULL, slice_of(value, size), NULL, 0);
    arena_reset(&w->arena);
    if (builder_size(&w->batch) < BATCH_BYTES)
        return 0;
    err = end_batch(w);
    begin_batch(w, false);
    return err;
}

static int write_records(struct writer *w, const struct image *image)
{
    struct image_snapshot *walk = image_snapshot_create(image);
    struct metadata_record record;
    int err = 0;
    begin_batch(w, false);
    while (err == 0 && image_snapshot_next(walk, &w->arena, &record))
        err = write_record(w, &record);
    image_snapshot_free(walk);
    return err ? err : end_batch(w);
}

int metadata_copy_encode(const struct metadata_copy *copy, bool with_records, struct strbuf *out,
                         struct errmsg *msg)
{
    struct writer w = {.header = &copy->header, .out = out, .msg = msg};
    struct kp_snapshot_footer_record footer;
    kp_snapshot_footer_record_init(&footer);
    builder_init(&w.batch, &BUILDER_OPTIONS_DEFAULT);
    arena_init(&w.arena);
    int err = write_header(&w);
    if (err == 0 && with_records)
        err = write_records(&w, copy->image);
    if (err == 0)
        err = write_control(&w, CONTROL_SNAPSHOT_FOOTER, &kp_snapshot_footer_record_type, &footer);
    arena_fini(&w.arena);
    builder_fini(&w.batch);
    return err;
}

// ---- decoding -------------------------------------------------------------------------------------------
struct reader {
    struct metadata_copy *copy;    // being filled
    struct image_builder *builder; // its image
    struct arena arena;            // of one record
    bool header, footer;           // have been read
    struct errmsg *msg;            // of the caller
};

static int read_header(struct reader *r, struct slice value)
{
    struct kp_metadata_copy_header *h = &r->copy->header;
    struct kp_snapshot_header_record record;
    struct kp_reader in;
    kp_reader_init(&in, value, &r->arena, NULL);
    if (kp_snapshot_header_record_decode(&record, &in, 0) != 0)
        return err_set(r->msg, ERR_CORRUPT, "its header is malformed");
    struct slice tag = kp_tag_get(&record.unknown_tags, TAG_COPY_HEADER);
    if (slice_is_null(tag))
        return err_set(r->msg, ERR_NOTFOUND, "it is a snapshot, but not a backup");
    kp_reader_init(&in, arena_dup_slice(&r->copy->arena, tag), &r->copy->arena, NULL);
    if (kp_metadata_copy_header_decode(h, &in, 0) != 0 || h->end_offset < 0 ||
        h->end_offset > END_OFFSET_MAX || h->applied_end_offset > END_OFFSET_MAX)
        return err_set(r->msg, ERR_CORRUPT, "its header is malformed");
    r->header = true;
    return 0;
}

static int read_record(struct reader *r, const uint8_t *batch, const struct record *record)
{
    enum control_type control = batch_is_control(batch) ? control_type_of(record->key) : CONTROL_UNKNOWN;
    if (!r->header && control == CONTROL_SNAPSHOT_HEADER)
        return read_header(r, record->value);
    if (!r->header || r->footer)
        return err_set(r->msg, ERR_CORRUPT, "it has records outside its header and footer");
    r->footer = control == CONTROL_SNAPSHOT_FOOTER;
    if (batch_is_control(batch))
        return 0;
    struct metadata_record decoded;
    int err = metadata_record_decode(&decoded, record->value, &r->arena, r->msg);
    if (err == 0)
        err =
            image_replay(r->builder, &decoded, r->copy->header.end_offset - 1, r->copy->header.epoch, r->msg);
    arena_reset(&r->arena);
    return err == 0 || err == ERR_UNSUPPORTED ? err : ERR_CORRUPT;
}

static int read_batch(struct reader *r, const uint8_t *batch)
{
    struct record_iter it;
    struct record record;
    int err = batch_check_crc(batch, r->msg);
    if (err)
        return err;
    record_iter_init(&it, batch, NULL, NULL);
    while (err == 0 && record_iter_next(&it, &record, r->msg) == 0)
        err = read_record(r, batch, &record);
    if (err == 0 && it.err != 0 && it.err != ERR_NOTFOUND)
        err = ERR_CORRUPT;
    record_iter_fini(&it);
    return err;
}

static int read_batches(struct reader *r, struct slice bytes)
{
    struct batch_iter it = batch_iter_of(bytes);
    for (log_offset next = 0; batch_iter_next(&it); next = batch_next_offset(it.batch)) {
        if (batch_base_offset(it.batch) != next)
            return err_set(r->msg, ERR_CORRUPT, "a part of it is missing");
        int err = read_batch(r, it.batch);
        if (err)
            return err;
    }
    if (!r->header)
        return err_set(r->msg, ERR_CORRUPT, "it is not a copy of the metadata");
    return r->footer && it.rest.len == 0 ? 0 : err_set(r->msg, ERR_CORRUPT, "it is truncated or damaged");
}

int metadata_copy_decode(struct metadata_copy *copy, struct slice bytes, struct errmsg *msg)
{
    struct reader r = {.copy = copy, .builder = image_builder_create(copy->image), .msg = msg};
    arena_init(&r.arena);
    int err = read_batches(&r, bytes);
    arena_fini(&r.arena);
    if (err) {
        image_builder_drop(r.builder);
        return err;
    }
    image_replay_offset(r.builder, copy->header.end_offset - 1, copy->header.epoch);
    image_unref(copy->image);
    copy->image = image_builder_finish(r.builder);
    return 0;
}

bool metadata_copy_has_header(struct slice bytes)
{
    struct batch_iter it = batch_iter_of(bytes);
    if (!batch_iter_next(&it))
        return false;
    struct metadata_copy copy;
    struct errmsg ignored;
    metadata_copy_init(&copy);
    struct reader r = {.copy = &copy, .builder = image_builder_create(copy.image), .msg = &ignored};
    arena_init(&r.arena);
    (void)read_batch(&r, it.batch);
    arena_fini(&r.arena);
    image_builder_drop(r.builder);
    metadata_copy_fini(&copy);
    return r.header;
}
