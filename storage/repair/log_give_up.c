// SPDX-License-Identifier: Apache-2.0
// Finds what a log still has in a given-up range, and builds the batches that take its place.
#include "storage/repair/log_give_up.h"

#include "core/record/batch.h"
#include "core/record/builder.h"
#include "storage/repair/log_patch_impl.h"

// ---- what is left in the range ----------------------------------------------------------------------------
// The offsets of a range that lie in one segment, and that no later leader has given out again.
struct part {
    unsigned segment; // its index
    log_offset from, to;
};

static log_offset end_in_log(const struct partition_log *log, const struct given_up_range *range)
{
    const struct epoch_cache *epochs = &log->loaded->epochs;
    log_offset to = range->to < plog_end_offset(log) ? range->to : plog_end_offset(log);
    for (unsigned k = 0; k < epochs->count; k++)
        if (epochs->list[k].epoch > range->epoch && epochs->list[k].start < to)
            to = epochs->list[k].start;
    return to;
}

// Moves to the next part; begin with a zeroed one. False: there is none.
static bool next_part(const struct partition_log *log, const struct given_up_range *range, struct part *part)
{
    log_offset from = range->from > plog_start_offset(log) ? range->from : plog_start_offset(log);
    log_offset to = end_in_log(log, range);
    part->from = from > part->to ? from : part->to;
    if (part->from >= to || log->loaded->count == 0)
        return false;
    part->segment = plog__segment_index(log, part->from);
    log_offset segment_end = plog__segment_end(log, part->segment);
    part->to = to < segment_end ? to : segment_end;
    return true;
}

// Sets *found if the part has a batch with records.
static int find_records(struct partition_log *log, const struct part *part, bool *found, struct errmsg *msg)
{
    struct segment_reader r;
    int rc = plog__index(log, part->segment, false, msg);
    if (rc == 0)
        rc = plog__reader_open(&r, log, part->segment, msg);
    if (rc)
        return rc;
    segment_reader_seek(&r, part->from);
    struct slice b;
    while (!*found && r.next < part->to && (rc = segment_reader_next(&r, &b)) != ERR_NOTFOUND) {
        if (rc) // damage that is not recorded yet may be records too
            *found = r.flaw != FLAW_KNOWN && r.damage.to > part->from && r.damage.from < part->to;
        else
            *found = r.next > part->from && r.next <= part->to && batch_count(b.data) > 0 &&
                     !batch_is_control(b.data);
    }
    segment_reader_fini(&r);
    return 0;
}

static int find_remains(struct partition_log *log, const struct part *part, bool *found, struct errmsg *msg)
{
    const struct damaged_range *damage =
        plog__damaged_range_from(log->loaded->segments[part->segment], part->from);
    *found |= damage && damage->from < part->to;
    return *found ? 0 : find_records(log, part, found, msg);
}

static int condemn(struct partition_log *log, const struct part *part, bool *changed, struct errmsg *msg)
{
    struct plog_found first;
    struct plog_found behind;
    bool has_records = false;
    int rc = find_records(log, part, &has_records, msg);
    if (rc || !has_records)
        return rc;
    rc = plog__find(log, part->segment, part->from, &first, msg);
    if (rc == 0)
        rc = plog__find(log, part->segment, part->to, &behind, msg);
    if (rc)
        return rc;
    struct damaged_range damage = {
        .pos = first.pos,
        .end = behind.pos,
        .from = first.base >= 0 && first.base < part->from ? first.base : part->from,
        .to = behind.base >= 0 && behind.base < part->to && !behind.damaged ? behind.base : part->to,
        .undecided = -1};
    if (damage.from < damage.to)
        (void)plog__damaged_range_add(log, log->loaded->segments[part->segment], damage);
    *changed |= plog__damaged_range_from(log->loaded->segments[part->segment], part->from) != NULL;
    return 0;
}

static int each_part(const struct plog_owner *owner, const struct given_up_range *range,
                     int (*visit)(struct partition_log *, const struct part *, bool *, struct errmsg *),
                     bool *result, struct errmsg *msg)
{
    mutex_lock(owner->io_lock); // a patch that is being installed is not on disk yet
    mutex_lock(owner->lock);
    struct partition_log *log = *owner->log;
    int rc = log && log->loaded ? plog__need_online(log, msg)
                                : err_set(msg, ERR_CANCELED, "the log is not loaded");
    for (struct part part = {0}; rc == 0 && log && next_part(log, range, &part);)
        rc = visit(log, &part, result, msg);
    mutex_unlock(owner->lock);
    mutex_unlock(owner->io_lock);
    return rc;
}

int plog_is_gap(const struct plog_owner *owner, const struct given_up_range *range, bool *is_gap,
                struct errmsg *msg)
{
    bool remains = false;
    int rc = each_part(owner, range, find_remains, &remains, msg);
    *is_gap = rc == 0 && !remains;
    return rc;
}

int plog_mark_damaged(const struct plog_owner *owner, const struct given_up_range *range, bool *changed,
                      struct errmsg *msg)
{
    return each_part(owner, range, condemn, changed, msg);
}

// ---- the batches that take its place ----------------------------------------------------------------------
static leader_epoch epoch_at(const struct plog_patch *p, log_offset offset)
{
    leader_epoch known = epoch_cache_at(&p->history, offset);
    return known > p->epoch ? known : p->epoch;
}

static int add_marker(struct plog_patch *p, log_offset offset, const struct given_up_marker *marker,
                      struct errmsg *msg)
{
    struct builder_options options = BUILDER_OPTIONS_DEFAULT;
    options.base_offset = offset;
    options.epoch = epoch_at(p, offset);
    options.producer_id = marker->producer_id;
    options.producer_epoch = marker->producer_epoch;
    struct builder builder;
    struct slice batch;
    builder_init(&builder, &options);
    int rc = builder_marker(&builder, &options, marker->commit, 0, marker->timestamp, &batch);
    if (rc == 0)
        rc = plog_patch_add(p, batch, msg);
    builder_fini(&builder);
    return rc;
}

// Compaction leaves such batches too, so clients know them.
static int add_empty_batch(struct plog_patch *p, log_offset offset, struct errmsg *msg)
{
    uint8_t b[BATCH_HEADER_BYTES] = {0};
    batch_set_base_offset(b, offset);
    batch_set_length(b, BATCH_HEADER_BYTES - BATCH_OVERHEAD_BYTES);
    batch_set_leader_epoch(b, epoch_at(p, offset));
    batch_set_magic(b, BATCH_MAGIC);
    batch_set_base_timestamp(b, -1);
    batch_set_max_timestamp(b, -1);
    batch_set_producer_id(b, -1);
    batch_set_producer_epoch(b, -1);
    batch_set_base_sequence(b, -1);
    batch_seal(b);
    return plog_patch_add(p, slice_of(b, sizeof b), msg);
}

int plog_patch_give_up(struct plog_patch *p, const struct given_up_range *range, struct errmsg *msg)
{
    log_offset next = plog_patch_next(p);
    log_offset to = range->to < p->damage->to ? range->to : p->damage->to;
    if (next < range->from || next >= to || p->image_bytes > 0 || epoch_at(p, to - 1) > range->epoch)
        return ERR_NOTFOUND;
    p->gives_up = p->sparse = true;
    // The transaction index must forget the markers that go.
    p->has_producers |= p->has_aborted;
    p->has_transactions |= p->has_aborted;
    bool is_too_wide = to - 1 - p->base > INT32_MAX; // for one segment; the next patch goes on
    to = is_too_wide ? p->base + INT32_MAX + 1 : to;
    int rc = to > next ? 0 : err_set(msg, ERR_TOO_LARGE, "%s would exceed 2^31 offsets", p->path);
    for (int32_t i = 0; i < range->markers_count && rc == 0 && plog_patch_next(p) >= 0; i++) {
        log_offset offset = range->to - range->markers_count + i;
        if (offset >= next && offset < to)
            rc = add_marker(p, offset, &range->markers[i], msg);
    }
    if (rc == 0 && p->next < to && plog_patch_next(p) >= 0)
        rc = add_empty_batch(p, to - 1, msg);
    p->at_limit |= is_too_wide;
    return rc;
}
