// SPDX-License-Identifier: Apache-2.0
// Streams the chosen records of a batch into a new one.
#include "core/record/filter.h"

#include "core/record/record_parse.h"
#include "core/record/source.h"

struct filtering {
    struct codec_sink sink;      // first, so that it can be cast back
    struct strbuf *out;          // receives the packed records
    struct source source;        // records of the old batch
    struct codec_writer *writer; // records of the new batch
    time_ms base_timestamp;      // of the new batch
    time_ms max_timestamp;       // of the records kept so far
};

static int sink_write(struct codec_sink *sink, const uint8_t *data, size_t len)
{
    strbuf_add(((struct filtering *)sink)->out, data, len);
    return 0;
}

// Copies one record, with its timestamp delta relative to the new base timestamp.
static int copy_record(struct filtering *f, const uint8_t *batch, const struct record_head *head)
{
    uint64_t timestamp = (uint64_t)batch_base_timestamp(batch) + (uint64_t)head->timestamp_delta;
    int64_t delta = (int64_t)(timestamp - (uint64_t)f->base_timestamp);
    uint64_t rest = (uint64_t)head->body - (uint64_t)(head->offset_at - head->length_bytes);
    uint64_t body = 1 + varlong_size(delta) + rest;
    if (body > INT32_MAX)
        return ERR_TOO_LARGE;
    if ((time_ms)timestamp > f->max_timestamp)
        f->max_timestamp = (time_ms)timestamp;
    uint8_t front[RECORD_HEAD_BYTES_MAX];
    size_t len = varint_write(front, (int32_t)body);
    front[len++] = f->source.p[head->attributes_at];
    len += varlong_write(front + len, delta);
    f->source.p += head->offset_at;
    int rc = codec_writer_write(f->writer, front, len);
    return rc ? rc : source_copy(&f->source, rest, f->writer);
}

static int copy_records(struct filtering *f, const uint8_t *batch, const struct batch_filter *filter)
{
    for (int32_t kept = 0; kept < filter->count;) {
        struct record_head head;
        int rc = source_need(&f->source, RECORD_HEAD_BYTES_MAX);
        if (rc == 0)
            rc = record_head_parse(f->source.p, f->source.end, &head);
        if (rc)
            return rc;
        bool keep = head.offset_delta == filter->deltas[kept];
        rc = keep ? copy_record(f, batch, &head)
                  : source_skip(&f->source, head.length_bytes + (uint64_t)head.body);
        if (rc)
            return rc;
        kept += keep;
    }
    return codec_writer_finish(f->writer);
}

int batch_filter(const uint8_t *batch, const struct batch_filter *filter, struct codec_cache *cache,
                 struct strbuf *out)
{
    size_t start = out->len;
    strbuf_add(out, batch, BATCH_HEADER_BYTES);
    struct filtering f = {.sink = {sink_write}, .out = out, .base_timestamp = -1, .max_timestamp = -1};
    int attributes = batch_attributes(batch);
    if (filter->count == 0) {
        attributes &= ~(BATCH_CODEC_MASK | BATCH_DELETE_HORIZON);
    } else {
        bool stamp = filter->delete_horizon >= 0;
        attributes |= stamp ? BATCH_DELETE_HORIZON : 0;
        f.base_timestamp = stamp ? filter->delete_horizon : batch_base_timestamp(batch);
        int rc = source_open(&f.source, batch, cache, UINT64_MAX);
        if (rc)
            return rc;
        f.writer = codec_writer_open(batch_codec(batch), CODEC_LEVEL_DEFAULT, &f.sink, cache);
        rc = copy_records(&f, batch, filter);
        codec_writer_close(f.writer);
        source_close(&f.source);
        if (rc)
            return rc;
    }
    if (out->len - start > BATCH_BYTES_MAX)
        return ERR_TOO_LARGE;
    uint8_t *b = (uint8_t *)out->data + start;
    batch_set_length(b, (int32_t)(out->len - start - BATCH_OVERHEAD_BYTES));
    batch_set_attributes(b, (int16_t)attributes);
    batch_set_base_timestamp(b, f.base_timestamp);
    if (filter->count > 0 && !batch_is_append_time(batch))
        batch_set_max_timestamp(b, f.max_timestamp);
    batch_set_count(b, filter->count);
    batch_seal(b);
    return 0;
}
