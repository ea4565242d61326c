// SPDX-License-Identifier: Apache-2.0
// Lists the batches of a range that partition_read has found, and marks the aborted ones.
#include "core/server/share/share_reader.h"

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "core/server/partition/partition_query.h"
#include "storage/chunk_file.h"

#define COPIED_BYTES_MAX (64u << 10)   // one read of this costs about as much as eight of a header
#define LARGE_BATCH_BYTES (8u << 10)   // from this average size on, only the headers are read
#define LARGE_STRETCH_BYTES (1u << 20) // of large batches
#define HEADER_READS_MAX 128           // for one stretch
#define BATCHES_AT_FIRST 8

size_t share_reader_read_bytes(bool large_batches)
{
    return large_batches ? LARGE_STRETCH_BYTES : COPIED_BYTES_MAX;
}

bool share_reader_has_large_batches(const struct share_reader *r)
{
    const struct read_batch *last = &r->batches[r->count - 1];
    return (last->pos + last->size) / r->count >= LARGE_BATCH_BYTES;
}

// A marker takes its transaction off the list, since the producer's next one may be committed.
static bool is_aborted(struct partition_read *read, const uint8_t *header)
{
    if (!batch_is_transactional(header))
        return false;
    for (unsigned i = 0; i < read->aborted_count; i++) {
        struct plog_aborted *a = &read->aborted[i];
        if (a->producer_id != batch_producer_id(header) || a->first_offset > batch_last_offset(header))
            continue;
        if (!batch_is_control(header))
            return true;
        a->producer_id = -1;
    }
    return false;
}

// Kafka delivers a marker, or a batch that compaction has emptied, and lets the client acknowledge the gap.
// librdkafka does not if it gets nothing else. Without a delivery limit, that offset would then hold back its
// partition for ever. So the broker passes such a batch itself.
static bool is_blank(const uint8_t *header)
{
    return batch_is_control(header) || batch_count(header) == 0;
}

// The bytes are verified, but memory can fail too, and a wrong offset would have records archived.
static bool is_plausible(const struct share_reader *r, const uint8_t *header, size_t bytes_left)
{
    return batch_length(header) >= BATCH_HEADER_BYTES - BATCH_OVERHEAD_BYTES &&
           batch_size(header) <= bytes_left && batch_last_offset_delta(header) >= 0 &&
           batch_base_offset(header) >= (r->count > 0 ? r->to : 0) &&
           batch_base_offset(header) < r->range.next_offset - batch_last_offset_delta(header) &&
           batch_last_offset(header) >= r->to;
}

static struct share_reader *add_batch(struct share_reader *r, struct read_batch b)
{
    if (r->count == r->cap) {
        r->cap *= 4;
        r = mem_realloc(r, sizeof *r + r->cap * sizeof b);
    }
    r->batches[r->count++] = b;
    r->to = b.last + 1;
    return r;
}

static int list_batches(struct share_reader **reader, struct partition_read *read)
{
    uint8_t copy[BATCH_HEADER_BYTES];
    struct share_reader *r = *reader;
    for (uint32_t pos = 0; pos < r->range.len && (r->memory || r->count < HEADER_READS_MAX);) {
        if (r->range.len - pos < sizeof copy)
            return ERR_CORRUPT;
        struct plog_range at = {.file = r->range.file, .pos = r->range.pos + pos, .len = sizeof copy};
        int err = r->memory ? 0 : plog_range_copy(&at, copy);
        if (err != 0)
            return err;
        const uint8_t *header = r->memory ? r->memory->data + pos : copy;
        if (!is_plausible(r, header, r->range.len - pos))
            return ERR_CORRUPT;
        r = *reader =
            add_batch(r, (struct read_batch){.first = batch_base_offset(header),
                                             .last = batch_last_offset(header),
                                             .pos = pos,
                                             .size = (uint32_t)batch_size(header),
                                             .is_skipped = is_aborted(read, header) || is_blank(header)});
        pos += (uint32_t)batch_size(header);
    }
    return 0;
}

static int16_t report_damage(struct partition *p, const struct share_reader *r)
{
    return partition_report_unreadable(p, r->from,
                                       r->range.next_offset > r->to ? r->range.next_offset : r->to + 1);
}

struct share_reader *share_reader_open(struct partition *p, log_offset offset, struct partition_read *read,
                                       int16_t *error)
{
    struct share_reader *r = mem_alloc(sizeof *r + BATCHES_AT_FIRST * sizeof *r->batches);
    *r = (struct share_reader){.from = offset, .to = offset, .range = read->range, .cap = BATCHES_AT_FIRST};
    int err = 0;
    if (r->range.len <= COPIED_BYTES_MAX || read->memory) {
        r->memory = chunk_alloc(r->range.len);
        err = partition_read_copy(read, r->memory->data);
    }
    read->range.file = NULL;
    if (err == 0)
        err = list_batches(&r, read);
    if (err == 0)
        return r;
    *error = report_damage(p, r);
    share_reader_close(r);
    return NULL;
}

void share_reader_close(struct share_reader *r)
{
    if (!r)
        return;
    plog_range_release(&r->range);
    chunk_unref(r->memory);
    mem_free(r);
}

bool share_reader_is_trusted(const struct share_reader *r, time_ms now)
{
    return r->memory || chunk_file_bytes(r->range.file) ||
           file_trust_holds(r->range.file, r->range.pos, r->range.pos + r->range.len, now);
}

size_t share_reader_memory(const struct share_reader *r)
{
    return r ? sizeof *r + r->cap * sizeof *r->batches + (r->memory ? r->memory->cap : 0) : 0;
}

const struct read_batch *share_reader_find(const struct share_reader *r, log_offset offset)
{
    uint32_t low = 0;
    uint32_t high = r->count - 1;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (r->batches[middle].last < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return &r->batches[low];
}

void share_reader_send(const struct share_reader *r, uint32_t pos, uint32_t len, struct rope *out)
{
    if (r->memory)
        rope_add_chunk(out, r->memory, pos, len);
    else
        rope_add_file(out, &r->range.file->rope, r->range.pos + pos, len);
}
