// SPDX-License-Identifier: Apache-2.0
// A read of a partition for a consumer or a follower: epoch checks, divergence, bounds, the range of bytes.
#include "core/base/mem.h"
#include "core/base/prefetch.h"
#include "core/record/batch.h"
#include "core/replica_rules/divergence.h"
#include "core/replica_rules/fetch_pipeline.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/request/error_map.h"
#include "core/server/partition/partition.h"
#include "core/server/partition/partition_isr.h"
#include "core/server/partition/partition_throttle.h"
#include "core/server/partition/tier/partition_tier.h"
#include "core/server/partition/tier/remote_read.h"
#include "storage/format/producer_state.h"
#include "storage/repair/log_patch.h"
#include "storage/log/log_age.h"

#define STUCK_MS 750
#define STUCK_CONSUMER_READS 3
#define STUCK_REPLICA_READS 2
#define CONSUMER_SAMPLE_MS 3000 // how long one consumer's offset is watched

static void refuse(struct partition_read *out, int16_t error)
{
    out->error = error;
    out->high_watermark = out->last_stable = -1;
    out->log_start = -1;
}

bool partition_end_of_epoch_locked(struct partition *p, leader_epoch epoch, leader_epoch *found,
                                   log_offset *end)
{
    MUST_HOLD(&p->lock);
    if (epoch < 0 || epoch > plog_last_epoch(p->log)) {
        return false;
    }
    if (plog_end_of_epoch(p->log, epoch, found, end)) {
        return true;
    }
    // Older than anything here: it ended where the first known epoch began.
    *found = epoch;
    *end = plog_start_after_epoch(p->log, epoch);
    return *end >= 0;
}

// Whether a follower may end in an epoch that lies wholly in a damaged range, which a rebuilt epoch history
// lacks. That follower may have the only intact batches, so it must not truncate before the repair.
static bool may_end_in_lost_epoch(struct partition *p, const struct partition_read_args *args)
{
    struct plog_damage range;
    return args->reader == READER_FOLLOWER && partition_trusts_locked(p, args->replica) &&
           partition_next_damage_locked(p, args->offset - 1, &range) && range.from < args->offset;
}

// KIP-595: the asker's last epoch ends earlier here than where it stands. True: told so (or refused).
static bool diverges(struct partition *p, const struct partition_read_args *args, struct partition_read *out)
{
    if (args->last_epoch < 0) {
        return false;
    }
    leader_epoch found = -1;
    log_offset end = -1;
    if (!partition_end_of_epoch_locked(p, args->last_epoch, &found, &end)) {
        refuse(out, KE_OFFSET_OUT_OF_RANGE);
        return true;
    }
    if (found < args->last_epoch && end >= args->offset && may_end_in_lost_epoch(p, args)) {
        refuse(out, KE_KAFKA_STORAGE_ERROR);
        return true;
    }
    if (divergence_exists((struct epoch_end){args->last_epoch, args->offset},
                          (struct epoch_end){found, end})) {
        out->diverging_epoch = found;
        out->diverging_end = end;
        return true;
    }
    return false;
}

// Reads from the tail in memory, except for a repair, which asks what the disk has.
static bool read_tail(struct partition *p, const struct partition_read_args *args, struct partition_read *out)
{
    struct plog_read_args r = {
        .offset = args->offset, .bound = out->bound, .max_bytes = args->max_bytes, .min_one = args->min_one};
    struct plog_range range;
    struct plog_lack lack;
    if (reader_is_repair(args->reader) || !log_tail_read(&p->tail, p->log, &r, &range))
        return false;
    if (args->committed && plog_cached_aborted_in(p->log, args->offset, range.next_offset, &lack,
                                                  &out->aborted, &out->aborted_count, NULL) != 0)
        return false;
    out->memory = chunk_ref(p->tail.chunk);
    out->range = range;
    return true;
}

static void refuse_for(struct partition *p, const struct partition_read_args *args,
                       struct partition_read *out, int err)
{
    log_offset bound = out->range.next_offset > args->offset ? out->range.next_offset : args->offset + 1;
    plog_range_release(&out->range);
    out->range = (struct plog_range){0};
    if (err == ERR_CORRUPT || err == ERR_IO) {
        partition_suspect_locked(p, args->offset, bound);
        refuse(out, partition_damage_error_locked(p));
        if (args->reader == READER_FOLLOWER) // it can help with the repair only below its own high watermark
            out->high_watermark = p->state.high_watermark;
    } else {
        refuse(out, (int16_t)error_map(err));
    }
}

// Whether a reader keeps asking for the same records, which it may have found damaged although they never
// left memory. Several consumers, or a wait for fetch.min.bytes, also read an offset more than once. A
// follower has not asked for the records at a cursor, and those reads must not hide the repeated ones.
static bool is_stuck(struct partition *p, const struct partition_read_args *args, time_ms now)
{
    if (args->cursor != NULL) {
        return false;
    }
    struct repeated_read *r = &p->damage.reads[0];
    for (int32_t i = 0; args->reader == READER_FOLLOWER && i < p->state.others_count; i++) {
        if (p->state.others[i].id == args->replica) {
            r = &p->damage.reads[1 + i % (DAMAGE_READERS - 1)];
        }
    }
    bool replica = reader_is_replica(args->reader);
    uint32_t age_ms = (uint32_t)now - r->first_ms;
    if (r->count == 0 || r->offset != args->offset) {
        if (r->count == 0 || replica || age_ms > CONSUMER_SAMPLE_MS) {
            *r = (struct repeated_read){.offset = args->offset, .first_ms = (uint32_t)now, .count = 1};
        }
        return false;
    }
    if (++r->count < (replica ? STUCK_REPLICA_READS : STUCK_CONSUMER_READS) || age_ms < STUCK_MS) {
        return false;
    }
    r->count = 0;
    return true;
}

static int find_range(struct partition *p, const struct partition_read_args *args, time_ms now,
                      struct partition_read *out)
{
    log_offset local_start = plog_start_offset(p->log); // a follower skips segments that were lost
    out->cold_offset =
        args->reader == READER_FOLLOWER && args->offset < local_start ? local_start : args->offset;
    const struct plog_verified *v = partition_read_verified(args);
    struct plog_read_args r = {.offset = out->cold_offset,
                               .bound = out->bound,
                               .max_bytes = args->max_bytes,
                               .min_one = args->min_one,
                               .nowait = true,
                               .lack = &out->lack,
                               .verified = v,
                               .now = now};
    int err = plog_read(p->log, &r, &out->range, NULL);
    if (out->lack.kind != PLOG_LACKS_NOTHING) {
        return err;
    }
    bool ends_early = v->from <= r.offset && r.offset < v->to && v->to < out->bound;
    if (err == 0 && out->range.len == 0 && args->min_one && ends_early) {
        err = ERR_AGAIN; // only a gap was verified, which says nothing about the rest
    }
    return err == ERR_AGAIN && v->from == r.offset && v->error != 0 ? v->error : err;
}

// Makes an empty batch at the last offset, for a compacted log that a cut has left ending in a gap. A
// reader reaches the log end only with a batch. Without it, a follower could not join the ISR, and a mirror,
// a backup or a consumer that reads to the end would wait for the next write.
static void read_log_end(struct partition *p, time_ms now, struct partition_read *out)
{
    out->memory = chunk_alloc(BATCH_HEADER_BYTES);
    out->range = (struct plog_range){.len = BATCH_HEADER_BYTES, .next_offset = p->state.log_end};
    uint8_t *b = memset(out->memory->data, 0, BATCH_HEADER_BYTES);
    batch_set_base_offset(b, p->state.log_end - 1);
    batch_set_length(b, BATCH_HEADER_BYTES - BATCH_OVERHEAD_BYTES);
    batch_set_leader_epoch(b, plog_epoch_of(p->log, p->state.log_end - 1));
    batch_set_magic(b, BATCH_MAGIC);
    batch_set_base_timestamp(b, now);
    batch_set_max_timestamp(b, now);
    batch_set_producer_id(b, -1);
    batch_set_producer_epoch(b, -1);
    batch_set_base_sequence(b, -1);
    batch_seal(b);
}

// The replica that asks picks the good batches from them.
static bool read_remains(struct partition *p, const struct partition_read_args *args,
                         struct partition_read *out)
{
    const struct plog_verified *copied = partition_read_verified(args);
    if (copied->remains != NULL && copied->end > 0) {
        out->memory = chunk_ref(copied->remains);
        out->range = (struct plog_range){.len = (size_t)copied->end, .next_offset = args->offset};
        return true;
    }
    out->remains = args->reader == READER_REPAIR_UNVERIFIED && copied->remains == NULL &&
                   plog_remains_find(p->log, args->offset, &out->range);
    out->cold = out->remains;
    return out->remains;
}

static void read_bytes(struct partition *p, const struct partition_read_args *args, time_ms now,
                       struct partition_read *out)
{
    if ((args->max_bytes == 0 && !args->min_one) || read_tail(p, args, out) || read_remains(p, args, out)) {
        return;
    }
    int err = find_range(p, args, now, out);
    if (err == ERR_AGAIN) {
        out->cold = true;
        return;
    }
    out->at_end = err == 0 && out->range.len == 0 && args->min_one && !plog_is_damaged(p->log);
    if (out->at_end && out->bound == p->state.log_end && !reader_is_repair(args->reader)) {
        plog_range_release(&out->range);
        read_log_end(p, now, out);
        return;
    }
    if (err == 0 && out->range.next_offset >= out->bound) {
        log_tail_note_reader(&p->tail, out->range.len);
    }
    if (err == 0 && out->range.len > 0 && is_stuck(p, args, now)) {
        partition_suspect_locked(p, args->offset, out->range.next_offset);
    }
    if (err == 0 && args->committed && out->range.len > 0) {
        err = plog_cached_aborted_in(p->log, args->offset, out->range.next_offset, &out->lack, &out->aborted,
                                     &out->aborted_count, NULL);
    }
    if (err == ERR_AGAIN) {
        out->cold = true;
        return;
    }
    if (err != 0) {
        refuse_for(p, args, out, err);
    }
    out->older_segment = out->range.len > 0 && !out->range.limited && out->range.next_offset < out->bound;
}

static void read_from_store(struct partition *p, struct partition_read_args args, time_ms now,
                            struct partition_read *out)
{
    if ((args.max_bytes == 0 && !args.min_one) || remote_read_locked(p, &args, now, out)) {
        return;
    }
    args.offset = partition_local_start_locked(p);
    if (args.offset < out->bound) {
        read_bytes(p, &args, now, out);
    }
}

// A follower that producers wait for is never held back.
static bool is_catch_up(const struct partition *p, const struct partition_read_args *args, time_ms now)
{
    return p->env != NULL && args->reader == READER_FOLLOWER && (args->max_bytes > 0 || args->min_one) &&
           !partition_state_waits_for(&p->state, args->replica, now);
}

// Only a wait shows that the rate is too low for all. A follower's own order has no effect then, since it
// cannot tell which of its partitions the throttle holds back.
static void read_throttled(struct partition *p, struct partition_read_args args, enum throttle_kind kind,
                           unsigned rank, time_ms now, struct partition_read *out)
{
    struct throttle *throttle = &p->env->throttles[kind];
    struct copy_order *order = &p->env->throttle_orders[kind];
    out->throttled_ms = copy_order_wait_ms(order, rank, -1, now);
    if (out->throttled_ms > 0) {
        return;
    }
    struct throttle_grant grant = throttle_ask(throttle, node_clock(p->env->node));
    out->throttled_ms = grant.wait_ms;
    if (grant.wait_ms > 0) {
        copy_order_want(order, rank, args.replica, now);
        return;
    }
    args.max_bytes = args.max_bytes < (size_t)grant.bytes ? args.max_bytes : (size_t)grant.bytes;
    read_bytes(p, &args, now, out);
    out->charged = !out->cold;
    out->throttle = (uint8_t)kind;
    throttle_charge(throttle, out->charged ? (int64_t)out->range.len : 0);
}

// A throttled copy leaves room on the link, a demoted follower lags for reasons of its own, and one with a
// full disk stores nothing. Others would wait for them in vain, even the drain that would free that disk.
static void read_catch_up(struct partition *p, const struct partition_read_args *args, time_ms now,
                          struct partition_read *out)
{
    enum follower_need need = partition_need_locked(p, args->replica);
    unsigned rank = copy_rank(need, partition_is_adding_locked(p, args->replica));
    bool is_demoted = partition_state_is_demoted(&p->state, args->replica);
    enum throttle_kind kind;
    out->throttled_ms = copy_order_wait_ms(&p->env->link_order, rank, args->replica, now);
    if (out->throttled_ms > 0) {
        return;
    }
    if (!is_demoted && partition_throttle_locked(p, args->replica, &kind)) {
        read_throttled(p, *args, kind, rank, now, out);
        return;
    }
    read_bytes(p, args, now, out);
    bool wants_more = out->range.len > 0 && out->range.next_offset < out->bound &&
                      !partition_state_refetches(&p->state, args->replica);
    if (wants_more && (!is_demoted || need == NEED_MIN_ISR)) {
        copy_order_want(&p->env->link_order, rank, args->replica, now);
    }
}

// Reads at `args->offset`. A cursor is set only if that lies beyond the follower's position.
static void read_records(struct partition *p, const struct partition_read_args *args, time_ms now,
                         struct partition_read *out)
{
    if (args->offset >= out->bound) {
        log_tail_note_reader(&p->tail, 0);
        out->at_end = true;
    } else if (is_catch_up(p, args, now)) {
        read_catch_up(p, args, now, out);
    } else if (args->reader != READER_FOLLOWER && args->offset < partition_local_start_locked(p)) {
        read_from_store(p, *args, now, out);
    } else {
        read_bytes(p, args, now, out);
    }
}

static void read_at_cursor(struct partition *p, struct partition_read_args args, time_ms now,
                           struct partition_read *out)
{
    if (args.cursor->offset > args.offset) {
        args.offset = args.cursor->offset;
    } else {
        args.cursor = NULL;
    }
    read_records(p, &args, now, out);
}

static unsigned work_of(const struct partition_read_args *args)
{
    unsigned leads = args->any_replica ? 0 : WORK_LEAD;
    if (args->reader == READER_FOLLOWER)
        return WORK_LEAD;
    if (reader_is_repair(args->reader))
        return leads | WORK_REPAIR;
    return leads | (args->reader == READER_MIRROR ? WORK_MIRROR : WORK_CONSUME);
}

// Tells a consumer where the log ends. A new leader's high watermark can lie below acknowledged records: it
// was learned one fetch late, and cannot rise while the ISR is below its minimum. A follower's always trails.
// A consumer that reads to the end would stop there, and take the rest for missing. So such a replica names
// the offset up to which records may have been committed. It still serves only those below `bound`, and the
// consumer waits for the others. An error would do that too, but some libraries pass it to the application.
static void tell_end(struct partition *p, struct partition_read *out)
{
    log_offset end = p->state.role == REPLICA_LEADER ? p->state.epoch_start : p->state.log_end;
    if (end <= out->high_watermark)
        return;
    const struct producer_states *producers = plog_producers(p->log);
    log_offset open = producers != NULL ? producer_states_first_open(producers) : -1;
    log_offset stable = open >= 0 && open < end ? open : end;
    out->high_watermark = end;
    if (stable > out->last_stable)
        out->last_stable = stable;
}

void partition_read(struct partition *p, const struct partition_read_args *args, time_ms now,
                    struct partition_read *out, struct wake_list *wl)
{
    prefetch(p, sizeof *p);
    *out = (struct partition_read){
        .high_watermark = -1, .last_stable = -1, .log_start = -1, .diverging_epoch = -1, .diverging_end = -1};
    mutex_lock(&p->lock);
    if (args->watch != NULL) {
        list_remove(&args->watch->link); // what this read changes is in its result
    }
    bool follower = args->reader == READER_FOLLOWER;
    out->leader = p->state.leader;
    out->epoch = p->state.epoch;
    int16_t error = partition_check_locked(p, args->current_epoch, work_of(args));
    if (error == KE_NONE && follower) {
        bool known = false;
        for (int32_t i = 0; i < p->state.replicas_count; i++) {
            known |= p->state.replicas[i] == args->replica;
        }
        known &= args->replica != p->state.self;
        // An unknown follower with the current epoch has newer metadata, and shall ask again.
        error = known                      ? KE_NONE
                : args->current_epoch >= 0 ? KE_UNKNOWN_LEADER_EPOCH
                                           : KE_NOT_LEADER_OR_FOLLOWER;
    }
    if (error == KE_NONE) {
        error = partition_know_end_locked(p);
    }
    if (error != KE_NONE) {
        refuse(out, error);
        mutex_unlock(&p->lock);
        return;
    }
    out->high_watermark = p->state.high_watermark;
    out->last_stable = plog_last_stable(p->log, p->state.high_watermark);
    out->log_start = p->state.log_start;
    if (reader_is_replica(args->reader)) {
        out->bound = p->state.log_end;
    } else {
        out->bound = args->committed ? out->last_stable : out->high_watermark;
    }
    if (args->cursor != NULL) {
        fetch_cursor_seek(args->cursor, &p->state, args->offset);
    }
    // An offset below the start wins over divergence, but that over one above the end: a log that has more
    // than ours is told where to cut.
    if (args->offset < p->state.log_start) {
        refuse(out, KE_OFFSET_OUT_OF_RANGE);
    } else if (follower && partition_sends_to_store_locked(p, args->offset, args->last_epoch)) {
        refuse(out, KE_OFFSET_MOVED_TO_TIERED_STORAGE);
    } else if (diverges(p, args, out)) {
        // told, or refused
    } else if (args->offset > p->state.log_end) {
        refuse(out, KE_OFFSET_OUT_OF_RANGE);
    } else if (follower && (error = partition_fetched_by_locked(p, args, now, wl)) != KE_NONE) {
        refuse(out, error);
    } else {
        out->high_watermark = p->state.high_watermark;
        out->last_stable = follower ? plog_last_stable(p->log, out->high_watermark) : out->last_stable;
        if (args->cursor != NULL) {
            read_at_cursor(p, *args, now, out);
        } else {
            read_records(p, args, now, out);
        }
    }
    if (follower && out->range.len > 0) {
        partition_state_sent(&p->state, args->replica, out->range.len);
        out->segment_age_s = (int32_t)(plog_age_to_tell(p->log, out->range.next_offset - 1, now) / 1000);
    }
    if (!reader_is_replica(args->reader) && out->error == KE_NONE) {
        tell_end(p, out);
    }
    out->holds_acks = out->range.len > 0 && !list_is_empty(&p->held);
    // A follower that has all records of a leader which ends below its reach must still hear of that.
    bool has_news = out->range.len > 0 || (follower && plog_ends_below_reach(p->log));
    if (args->reader != READER_CONSUMER && has_news) {
        out->delete_retention_ms = p->rules->log->delete_retention_ms;
        struct log_reach reach;
        plog_reach_of_leader(p->log, &reach, &out->purge);
        out->reach.below = reach.below;
        out->reach.purge_below = reach.purge_below;
        out->reach.clean_offset = reach.clean_offset;
        if (out->purge.below > 0 || reach.below > 0 || p->rules->log->cleanup_compact)
            out->tells = follower && !reach.is_partial ? READ_TELLS_REACH : READ_TELLS_PURGE;
        // A follower cannot find a divergence below the limit, so that must all be committed.
        log_offset limit = plog_epoch_limit(p->log);
        out->epoch_limit = args->offset < limit && limit <= p->state.high_watermark ? limit : 0;
    }
    if (args->watch != NULL) {
        args->watch->wakes_on = args->wakes_on;
        list_add_tail(&p->watches, &args->watch->link);
    }
    mutex_unlock(&p->lock);
}

int partition_read_copy(const struct partition_read *read, void *buf)
{
    if (read->memory == NULL) {
        return plog_range_copy(&read->range, buf);
    }
    memcpy(buf, read->memory->data + read->range.pos, read->range.len);
    return 0;
}

void partition_read_release(struct partition_read *read)
{
    plog_range_release(&read->range);
    chunk_unref(read->memory);
    read->memory = NULL;
    if (read->aborted != NULL) {
        mem_free(read->aborted);
        read->aborted = NULL;
    }
}
