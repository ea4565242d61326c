// SPDX-License-Identifier: Apache-2.0
// Notices damage on the fetch path.
//
// No checksum covers a batch's base offset, length or leader epoch. A follower compares each batch with the
// next one, and leaves a surprising last batch for its next fetch (core/replica/follower.c). That leaves the
// first batch of a response, which is checked here.
//
// The leader ends each response to a follower with the leader epoch, and compares the first batch header with
// its epoch history. If that header has another epoch or follows a gap, the batch is verified before it is
// sent, also for a repair. With a peer that runs Kafka or Kraft 0.1, the conversation is Kafka's.
#include "core/server/partition/read_guard.h"

#include "core/record/batch.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_priv.h"

// Several consumers, or one that waits for fetch.min.bytes, also read an offset more than once.
#define STUCK_MS 750
#define STUCK_CONSUMER_READS 3
#define STUCK_REPLICA_READS 2
#define CONSUMER_SAMPLE_MS 3000 // how long one consumer's offset is watched

static bool is_for_replica(const struct partition_read_args *args)
{
    return args->replica >= 0 || args->repair;
}

// With a replica of Kafka or Kraft 0.1, responses stay as Kafka sends them.
static bool is_for_own_replica(const struct partition_read_args *args)
{
    return is_for_replica(args) && !args->stock_replica;
}

log_offset read_guard_bound_locked(struct partition *p, const struct partition_read_args *args,
                                   log_offset bound)
{
    MUST_HOLD(&p->lock);
    if (!is_for_own_replica(args) || (p->state.epoch_start >= 0 && args->offset >= p->state.epoch_start))
        return bound;
    log_offset end = plog_start_after_epoch(p->log, plog_epoch_of(p->log, args->offset));
    return end > args->offset && end < bound ? end : bound;
}

static struct repeated_read *entry_of(struct partition *p, broker_id replica)
{
    for (int32_t i = 0; replica >= 0 && i < p->state.others_count; i++)
        if (p->state.others[i].id == replica)
            return &p->damage.reads[1 + i % (DAMAGE_READERS - 1)];
    return &p->damage.reads[0];
}

static bool is_stuck(struct partition *p, const struct partition_read_args *args, time_ms now)
{
    struct repeated_read *r = entry_of(p, args->replica);
    uint32_t age_ms = (uint32_t)now - r->first_ms;
    if (r->count == 0 || r->offset != args->offset) {
        if (r->count == 0 || is_for_replica(args) || age_ms > CONSUMER_SAMPLE_MS)
            *r = (struct repeated_read){.offset = args->offset, .first_ms = (uint32_t)now, .count = 1};
        return false;
    }
    r->count++;
    if (age_ms < STUCK_MS || r->count < (is_for_replica(args) ? STUCK_REPLICA_READS : STUCK_CONSUMER_READS))
        return false;
    r->count = 0;
    return true;
}

// Readers that keep up with the producers get what was just written, and are spared a system call.
static bool is_fresh(const struct partition *p, const struct partition_read_args *args,
                     const struct partition_read *out)
{
    return out->range.pos > 0 && out->range.next_offset == out->bound && !args->repair &&
           (args->replica < 0 || partition_state_in_isr(&p->state, args->replica));
}

static bool is_impossible(const struct partition *p, const struct partition_read_args *args,
                          const uint8_t *header, size_t range_bytes)
{
    log_offset base = batch_base_offset(header);
    return batch_magic(header) != BATCH_MAGIC ||
           batch_length(header) < BATCH_HEADER_BYTES - BATCH_OVERHEAD_BYTES ||
           batch_size(header) > range_bytes || base < 0 || base >= p->state.log_end ||
           batch_last_offset(header) < args->offset;
}

// A replica takes a gap for compaction, although a batch whose base offset has a flipped bit leaves one too.
static bool is_surprising(struct partition *p, const struct partition_read_args *args, const uint8_t *header,
                          size_t range_bytes)
{
    log_offset base = batch_base_offset(header);
    leader_epoch expected = plog_epoch_of(p->log, base > args->offset ? base : args->offset);
    leader_epoch epoch = batch_leader_epoch(header); // -1 if Kafka converted the batch from v0 or v1
    return (expected >= 0 && epoch != expected && epoch != -1) ||
           (base > args->offset && (is_for_own_replica(args) || batch_size(header) == range_bytes));
}

int read_guard_check_locked(struct partition *p, const struct partition_read_args *args,
                            const struct partition_read *out, time_ms now)
{
    MUST_HOLD(&p->lock);
    const struct plog_range *range = &out->range;
    log_offset bound = range->next_offset > args->offset ? range->next_offset : args->offset + 1;
    if (is_stuck(p, args, now))
        partition_suspect_locked(p, args->offset, bound);
    if (is_fresh(p, args, out))
        return 0;
    uint8_t header[BATCH_HEADER_BYTES];
    struct plog_range first = {.file = range->file, .pos = range->pos, .len = sizeof header};
    if (range->len < sizeof header)
        return ERR_CORRUPT;
    int err = plog_range_copy(&first, header);
    if (err != 0)
        return err;
    if (is_impossible(p, args, header, range->len))
        return ERR_CORRUPT;
    if (!is_surprising(p, args, header, range->len))
        return 0;
    if (is_for_replica(args))
        return partition_confirm_locked(p, args->offset, batch_next_offset(header)) ? 0 : ERR_BUSY;
    partition_suspect_locked(p, args->offset, bound);
    return 0;
}
