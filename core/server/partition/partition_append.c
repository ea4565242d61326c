// SPDX-License-Identifier: Apache-2.0
// The critical section of an append: checks, offsets, one write, log end, high watermark.
//
// A run of batches is cut into stretches that can be written at once. Happy path: check the batch's producer,
// stamp offset and epoch, go on; at the end one plog_append. A batch of a producer that has another batch in
// the stretch is checked against that one; where it does not follow it, the stretch is written first. A
// failed write fails the batches of its stretch and all after it: no offset was given out.
//
// A batch for which the log needs file work ends the run. partition_append does that work without the lock
// and goes on; the batch is then checked again, because the partition may have changed.
#include "core/server/partition/partition_priv.h"
#include "core/server/request/error_map.h"
#include "core/server/partition/partition.h"
#include "core/server/partition/partition_adoption.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_isr.h"
#include "core/server/partition/partition_retry.h"
#include "core/server/partition/partition_unresolved.h"
#include "core/server/partition/partition_write.h"
#include "core/server/partition/traffic.h"
#include "core/base/prefetch.h"
#include "core/record/batch.h"
#include "storage/log/log_prepare.h"

#define STRETCH_MAX 256 // batches of one write; more would only lengthen the critical section

struct stretch {
    struct partition *p;                       // whose lock is held
    struct append_entry *entries[STRETCH_MAX]; // batches to write
    struct slice bytes[STRETCH_MAX];           // their bytes
    unsigned count;
    size_t pending;  // their size
    log_offset next; // offset of the next batch
    time_ms now;     // wall clock
    size_t written;  // bytes written by all stretches
    bool has_marker; // it may release any number of bytes to committed reads
    int16_t failed;  // KE_NONE, or why nothing more is written
    int err;         // the same as ERR_ code
};

static void fail(struct partition *p, struct append_entry *e, int16_t error)
{
    e->error = error;
    e->base_offset = e->last_offset = -1;
    e->log_start = error_map_tells_log_start(error) ? p->state.log_start : -1;
    e->leader = p->state.leader;
    e->epoch = p->state.epoch;
}

void partition_refuse_append_locked(struct partition *p, struct append_entry *e, int16_t error)
{
    MUST_HOLD(&p->lock);
    e->duplicate = e->flush_due = e->acked = false;
    fail(p, e, error);
}

static void write_out(struct stretch *s)
{
    if (s->count == 0) {
        return;
    }
    struct partition *p = s->p;
    struct plog_append_result result = {0};
    int err = plog_append(p->log, s->bytes, s->count, 0, s->now, &result, NULL);
    if (err != 0) {
        s->err = err;
        s->failed = (int16_t)error_map(err);
        for (unsigned i = 0; i < s->count; i++) {
            fail(p, s->entries[i], s->failed);
        }
        s->next = plog_end_offset(p->log);
    } else {
        for (unsigned i = 0; i < s->count; i++) {
            s->written += s->entries[i]->size;
            s->entries[i]->flush_due = result.flush_due;
        }
        traffic_add(p, TRAFFIC_APPENDS, s->count);
        partition_extend_tail_locked(p, s->bytes, s->count);
    }
    s->count = 0;
    s->pending = 0;
}

// The youngest batch of this producer in the stretch, or NULL.
static const uint8_t *find_producer(const struct stretch *s, int64_t producer_id)
{
    for (unsigned i = s->count; i-- > 0;) {
        if (batch_producer_id(s->entries[i]->batch) == producer_id) {
            return s->entries[i]->batch;
        }
    }
    return NULL;
}

// Whether check_producer would read the log.
static bool is_compared_with_log(const struct stretch *s, const struct append_entry *e)
{
    struct partition *p = s->p;
    if (e->admitted || e->marker != NULL || s->failed != KE_NONE)
        return false;
    if (!partition_is_on_mirror_site(p) && p->adoption.copy_end <= 0 && p->adoption.undo_epoch <= 0)
        return false;
    const struct producer_states *states = plog_producers(p->log);
    struct producer_batch b = producer_batch_of(e->batch);
    struct producer_duplicate dup;
    return states != NULL && producer_states_check(states, &b, &dup) == PRODUCER_DUPLICATE &&
           partition_may_be_namesake_locked(p, e->batch, &dup);
}

// A producer may have gone on in another topic of this name, or have begun anew. So after an undo any
// sequence is a beginning, as in a new topic.
static bool is_first_since_undo(const struct partition *p, const struct producer_states *states,
                                int64_t producer_id)
{
    const struct producer_entry *e = producer_states_find(states, producer_id);
    return e != NULL && e->batches_count > 0 &&
           partition_precedes_undo_locked(p, e->batches[e->batches_count - 1].last_offset);
}

// Sequences that have gone back after an undo meet those of the batches from before it.
static bool goes_on_since_undo(const struct partition *p, const struct producer_states *states,
                               const struct producer_batch *b, const struct producer_duplicate *dup)
{
    const struct producer_entry *e = producer_states_find(states, b->producer_id);
    return partition_precedes_undo_locked(p, dup->last_offset) &&
           (int64_t)e->batches[e->batches_count - 1].last_sequence + 1 == b->base_sequence;
}

// Whether a batch that follows none in the log may have a predecessor that is yet to come. That one was
// refused on the same connection, or went to a former leader, of which there is none in the first epoch.
static bool may_overtake(const struct stretch *s, struct producer_states *states,
                         const struct append_entry *e, const struct producer_batch *b)
{
    bool is_oldest = s->p->state.epoch == 0 || producer_states_offer_first(states, b, s->now);
    return !is_oldest || e->follows_refused;
}

// Whether the entry has to wait until its producer's open transaction is resolved.
static bool meets_unresolved(const struct stretch *s, struct append_entry *e, const struct producer_batch *b)
{
    if (e->marker != NULL)
        return !partition_admits_marker_locked(s->p, e->marker, e->resolves, s->next, e->span);
    return b->transactional && !partition_admits_txn_batch_locked(s->p, b->producer_id, b->producer_epoch);
}

// True: append it. False: the entry has its outcome.
static bool check_producer(struct stretch *s, struct append_entry *e)
{
    if (!batch_has_producer(e->batch) || e->admitted) {
        return true;
    }
    const uint8_t *before = find_producer(s, batch_producer_id(e->batch));
    if (before != NULL) {
        int32_t expected = batch_last_sequence(before) == INT32_MAX ? 0 : batch_last_sequence(before) + 1;
        if (batch_producer_epoch(before) == batch_producer_epoch(e->batch) &&
            batch_base_sequence(e->batch) == expected && !batch_is_control(before) &&
            batch_is_transactional(before) == batch_is_transactional(e->batch)) {
            return true;
        }
        write_out(s);
        if (s->failed != KE_NONE) {
            fail(s->p, e, s->failed);
            return false;
        }
    }
    struct producer_batch b = producer_batch_of(e->batch);
    struct producer_duplicate dup = {0};
    struct producer_states *states = plog_producers(s->p->log);
    // Until the repair, a retry of a batch in the damaged range would look new.
    bool incomplete =
        plog_damage_hides_producers(s->p->log) && e->marker == NULL && partition_expects_repair_locked(s->p);
    if (states == NULL || incomplete) {
        fail(s->p, e, KE_KAFKA_STORAGE_ERROR);
        return false;
    }
    enum producer_verdict verdict = e->marker != NULL ? producer_states_check_marker(states, e->marker)
                                                      : producer_states_admit(states, &b, e->guard, &dup);
    if (verdict == PRODUCER_NO_ROOM && producer_states_make_room(states, s->now)) {
        verdict = producer_states_admit(states, &b, e->guard, &dup);
    }
    bool goes_on = false;
    if (verdict == PRODUCER_DUPLICATE && !partition_is_retry_locked(s->p, e->batch, &dup)) {
        verdict = PRODUCER_OUT_OF_ORDER;
        goes_on = goes_on_since_undo(s->p, states, &b, &dup);
    }
    bool begins_anew = verdict == PRODUCER_OUT_OF_ORDER && is_first_since_undo(s->p, states, b.producer_id);
    if (goes_on || begins_anew) {
        b.control = true; // so it need not follow the stored sequences, while the rules of transactions hold
        verdict = producer_states_admit(states, &b, e->guard, &dup);
    }
    if (verdict == PRODUCER_OK && (begins_anew || producer_states_find(states, b.producer_id) == NULL) &&
        may_overtake(s, states, e, &b)) {
        e->follows_refused = true;
        fail(s->p, e, KE_NOT_ENOUGH_REPLICAS); // every client retries that, even for its oldest batch
        return false;
    }
    if ((verdict == PRODUCER_OK || verdict == PRODUCER_OUT_OF_ORDER) && meets_unresolved(s, e, &b)) {
        fail(s->p, e, KE_NOT_ENOUGH_REPLICAS);
        return false;
    }
    if (verdict == PRODUCER_OK) {
        return true;
    }
    if (verdict == PRODUCER_DUPLICATE) {
        e->error = KE_NONE;
        e->duplicate = true;
        e->stored_time = dup.timestamp;
        e->base_offset = dup.base_offset;
        e->last_offset = dup.last_offset;
        e->log_start = s->p->state.log_start;
        e->epoch = s->p->state.epoch;
        e->flush_due = plog_flush_due(s->p->log); // what it repeats may not be on disk yet
        return false;
    }
    fail(s->p, e, (int16_t)error_map_producer(verdict));
    return false;
}

// Whether a marker ends no transaction and can go unwritten, as when a producer aborts after a fence refused
// it. A repeated marker must wait until the first is committed.
static bool ends_nothing(const struct stretch *s, const struct txn_marker *marker)
{
    struct partition *p = s->p;
    const struct producer_states *states = s->failed == KE_NONE ? plog_producers(p->log) : NULL;
    if (states == NULL || plog_damage_hides_producers(p->log) || plog_flush_due(p->log) ||
        p->state.high_watermark < s->next) {
        return false;
    }
    const struct producer_entry *e = producer_states_find(states, marker->producer_id);
    return e == NULL || e->txn_first_offset < 0;
}

// Checks a batch for a partition that is or was mirrored. A read-only partition acknowledges, without a
// write, a marker whose records it does not have. A demoted one also acknowledges a stored batch's retry.
static bool check_mirror(struct stretch *s, struct append_entry *e)
{
    struct partition *p = s->p;
    restriction_set set = partition_restrictions_locked(p);
    bool is_copy = restriction_holds(set, RESTRICTION_MIRROR_COPY),
         is_demoted = restriction_holds(set, RESTRICTION_DEMOTED);
    if (e->marker != NULL && (is_copy || (is_demoted && ends_nothing(s, e->marker)))) {
        if (is_demoted)
            producer_states_forget_transaction(plog_producers(p->log), e->marker->producer_id);
        fail(p, e, KE_NONE);
        return false;
    }
    const struct restriction *r = restriction_against(set, e->marker != NULL ? WORK_MARK : WORK_PRODUCE);
    if (r == NULL)
        return true;
    if (!is_demoted || check_producer(s, e) || !e->duplicate)
        fail(p, e, r->error);
    return false;
}

static bool is_ready(const struct stretch *s, struct append_entry *e)
{
    batch_set_base_offset(e->batch, s->next);
    return plog_append_is_ready(s->p->log, e->batch, s->pending, s->now);
}

static void add(struct stretch *s, struct append_entry *e)
{
    batch_set_leader_epoch(e->batch, s->p->state.epoch);
    e->error = KE_NONE;
    e->base_offset = s->next;
    s->next += batch_last_offset_delta(e->batch) + 1;
    e->last_offset = s->next - 1;
    e->log_start = s->p->state.log_start;
    e->leader = s->p->state.leader;
    e->epoch = s->p->state.epoch;
    s->entries[s->count] = e;
    s->bytes[s->count] = slice_of(e->batch, e->size);
    s->has_marker |= e->marker != NULL;
    s->pending += e->size;
    s->count++;
}

static void mark_acked(struct partition *p, struct append_entry *first, const struct append_entry *end,
                       time_ms now)
{
    bool enough = !partition_state_under_min_isr(&p->state), leased = false, asked = false;
    for (struct append_entry *e = first; e != end; e = e->next) {
        if (e->error != KE_NONE) {
            continue;
        }
        e->acked = enough && e->last_offset < p->state.high_watermark;
        if (!e->acked && e->acks == 1) {
            e->acked = leased = asked ? leased : partition_may_ack_locked(p, now);
            asked = true;
        }
    }
}

// What has refused a batch of this run may be over when the rest is appended.
static void mark_followers_of_refused(const struct append_entry *first, struct append_entry *rest)
{
    bool has_refused = false;
    for (const struct append_entry *e = first; e != rest; e = e->next) {
        has_refused |= e->error != KE_NONE;
    }
    for (struct append_entry *e = rest; has_refused && e != NULL; e = e->next) {
        e->follows_refused = e->marker == NULL;
    }
}

// Moves *rest to the first batch that is not ready. `prepared`: the first one is written in any case.
static int append_locked(struct partition *p, struct append_entry **rest, bool prepared, time_ms now,
                         struct wake_list *wl)
{
    MUST_HOLD(&p->lock);
    struct append_entry *first = *rest;
    struct stretch s;
    s.p = p;
    s.count = 0;
    s.now = now;
    s.written = 0;
    s.has_marker = false;
    s.failed = KE_NONE;
    s.err = 0;
    s.pending = 0;
    int16_t refused = KE_NONE;
    if (p->log != NULL && (!plog_is_loaded(p->log) || partition_is_outdated_locked(p)) &&
        partition_may_locked(p, WORK_LEAD)) {
        refused = partition_load_locked(p); // sequences of producers are on disk
    }
    if (refused == KE_NONE) {
        refused = partition_check_locked(p, -1, WORK_WRITE);
    }
    s.next = p->state.log_end;
    for (struct append_entry *e; (e = *rest) != NULL; *rest = e->next) {
        e->duplicate = e->flush_due = e->acked = false;
        if (refused != KE_NONE) {
            fail(p, e, refused);
        } else if (e->only_in_epoch && e->epoch != p->state.epoch) {
            fail(p, e, KE_NOT_LEADER_OR_FOLLOWER);
        } else if (!(prepared && e == first) && is_compared_with_log(&s, e)) {
            break;
        } else if (p->mirror != NULL && !check_mirror(&s, e)) {
            continue;
        } else if (e->acks == -1 && partition_state_under_min_isr(&p->state)) {
            fail(p, e, KE_NOT_ENOUGH_REPLICAS);
        } else if (s.failed != KE_NONE) {
            fail(p, e, s.failed);
        } else if ((p->adoption.abort_below > 0 || p->adoption.undo_epoch > 0) && !e->admitted &&
                   partition_restored_txn_locked(p)) {
            break;
        } else if (check_producer(&s, e)) {
            if (!is_ready(&s, e) && !(prepared && e == first)) {
                break;
            }
            add(&s, e);
            if (s.count == STRETCH_MAX) {
                write_out(&s);
            }
        }
    }
    if (refused == KE_NONE) {
        write_out(&s);
        if (s.written > 0) {
            partition_led_locked(p, s.written, s.has_marker ? 0 : s.written, now, wl);
        }
        mark_acked(p, first, *rest, now);
    }
    if (*rest != NULL) {
        mark_followers_of_refused(first, *rest);
    }
    // A later batch of a producer must not be written after an earlier one has failed.
    for (; s.failed != KE_NONE && *rest != NULL; *rest = (*rest)->next) {
        fail(p, *rest, s.failed);
    }
    return s.err;
}

int partition_try_append(struct partition *p, struct append_entry **first, time_ms now, struct wake_list *wl)
{
    prefetch(p, sizeof *p);
    mutex_lock(&p->lock);
    if (p->log != NULL) {
        plog_prefetch(p->log);
    }
    int err = append_locked(p, first, false, now, wl);
    mutex_unlock(&p->lock);
    return err;
}

static int prepare_locked(struct partition *p, const uint8_t *header, time_ms now)
{
    MUST_HOLD(&p->lock);
    if (!partition_may_locked(p, WORK_LEAD) || !plog_is_loaded(p->log)) {
        return 0; // the append reports it
    }
    uint8_t stamped[BATCH_HEADER_BYTES];
    struct errmsg why = {""};
    memcpy(stamped, header, sizeof stamped);
    batch_set_base_offset(stamped, p->state.log_end); // other loops may have appended since
    return plog_prepare_append(p->log, stamped, now, &p->lock, &why);
}

int partition_prepare_append(struct partition *p, const uint8_t *header, time_ms now)
{
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    int err = prepare_locked(p, header, now);
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    return err;
}

// The transaction of a restored log that is being aborted.
struct restored_txn {
    struct partition *p;
    int64_t producer_id;
};

static int check_still_oldest(void *data, struct errmsg *why)
{
    const struct restored_txn *v = data;
    const struct producer_entry *oldest = partition_restored_txn_locked(v->p);
    return oldest != NULL && oldest->producer_id == v->producer_id ? 0 : ERR_AGAIN;
}

// Aborts a restored transaction. The marker raises no epoch, or a fenced coordinator would retry for ever.
static int abort_locked(struct partition *p, struct producer_entry txn, time_ms now, struct wake_list *wl)
{
    MUST_HOLD(&p->lock);
    struct txn_marker marker = {.producer_id = txn.producer_id,
                                .producer_epoch = txn.producer_epoch,
                                .coordinator_epoch = txn.coordinator_epoch > 0 ? txn.coordinator_epoch : 0};
    struct restored_txn v = {p, txn.producer_id};
    struct errmsg why = {""};
    int err = partition_append_marker_locked(p, &marker, now, check_still_oldest, &v, wl, &why);
    if (err == 0)
        log_warn(p->env->log, "log",
                 partition_precedes_undo_locked(p, txn.txn_first_offset)
                     ? "aborted a transaction that was open before an undo"
                     : "aborted a transaction that was open in a restored copy",
                 "log=%s-%d producer_id=%lld first_offset=%lld", plog_topic(p->log), p->index,
                 (long long)txn.producer_id, (long long)txn.txn_first_offset);
    return err == ERR_AGAIN ? 0 : err;
}

static int abort_restored_locked(struct partition *p, time_ms now, struct wake_list *wl)
{
    MUST_HOLD(&p->lock);
    int err = 0;
    for (const struct producer_entry *txn; err == 0 && (txn = partition_restored_txn_locked(p)) != NULL;) {
        err = abort_locked(p, *txn, now, wl);
    }
    return err;
}

void partition_abort_restored_txns(struct partition *p, time_ms now)
{
    struct wake_list wl = {.count = 0};
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    (void)abort_restored_locked(p, now, &wl);
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    wake_list_send(&wl);
}

// Does the file work for the first batch, which may be withdrawn meanwhile, and appends what is ready then.
static int prepare_and_append_locked(struct partition *p, struct append_entry **rest, time_ms now,
                                     struct wake_list *wl)
{
    MUST_HOLD(&p->lock);
    int err = abort_restored_locked(p, now, wl);
    const struct append_entry *prepared = *rest;
    if (err == 0 && prepared != NULL) {
        err = prepare_locked(p, prepared->batch, now);
    }
    for (; err != 0 && *rest != NULL; *rest = (*rest)->next) {
        partition_refuse_append_locked(p, *rest, (int16_t)error_map(err));
    }
    return *rest != NULL ? append_locked(p, rest, *rest == prepared, now, wl) : err;
}

int partition_append(struct partition *p, struct append_entry **rest, time_ms now, struct wake_list *wl)
{
    mutex_lock(&p->lock);
    int err = *rest != NULL ? append_locked(p, rest, false, now, wl) : 0;
    bool needs_files = *rest != NULL;
    mutex_unlock(&p->lock);
    if (!needs_files) {
        return err;
    }
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    while (*rest != NULL) {
        err = prepare_and_append_locked(p, rest, now, wl);
    }
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    return err;
}

struct node_pool *partition_files_pool(const struct partition *p)
{
    return replica_dir_of(p->env, atomic_load(&p->dir))->files_pool;
}
