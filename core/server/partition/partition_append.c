// SPDX-License-Identifier: Apache-2.0
// A leader's append: the checks of each batch, its offsets, one write, and the answers that need no wait.
//
// A *run* is the batches that have arrived for a partition together. It is written in *stretches*, each with
// one call of plog_append, so that many small batches cost one system call.
//
// The exceptions to Kafka's rule have their own files: foreign batches (partition_retry.h), restored
// transactions (partition_adoption.h), unresolved ones (partition_unresolved.h) and mirrors.
#include "core/server/partition/partition_priv.h"
#include "core/server/request/error_map.h"
#include "core/server/partition/partition.h"
#include "core/server/partition/partition_adoption.h"
#include "core/server/partition/partition_attempts.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_isr.h"
#include "core/server/partition/mirror/partition_mirror.h"
#include "core/server/partition/partition_retry.h"
#include "core/server/partition/partition_unresolved.h"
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

// ---- outcomes and the write ----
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

// ---- the producer ----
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

// The log knows no earlier batch of this producer, so Kafka accepts any sequence. But an earlier batch may be
// yet to come, because it was refused on the same connection or went to a former leader. It would be out of
// order for ever once this one is stored (first_batches.h). The first epoch has no former leader.
static bool may_overtake(const struct stretch *s, struct producer_states *states,
                         const struct append_entry *e, const struct producer_batch *b)
{
    bool is_oldest = s->p->state.epoch == 0 || producer_states_offer_first(states, b, s->now);
    return !is_oldest || e->follows_refused;
}

// Whether the entry has to be sent again because of its producer's open transaction.
static bool meets_unresolved(const struct stretch *s, struct append_entry *e, const struct producer_batch *b)
{
    if (e->marker != NULL)
        return partition_marker_is_overtaken_locked(s->p, e->marker->producer_id, e->arrival) ||
               !partition_admits_marker_locked(s->p, e->marker, e->resolves, s->next, e->span);
    return b->transactional && !partition_admits_txn_batch_locked(s->p, b->producer_id, b->producer_epoch);
}

static bool continues_batch(const uint8_t *before, const uint8_t *batch)
{
    int32_t expected = batch_last_sequence(before) == INT32_MAX ? 0 : batch_last_sequence(before) + 1;
    return batch_producer_epoch(before) == batch_producer_epoch(batch) &&
           batch_base_sequence(batch) == expected && !batch_is_control(before) &&
           batch_is_transactional(before) == batch_is_transactional(batch);
}

// The answer to a retry names the offsets of the stored batch. That batch may not be committed or flushed
// yet, so the retry waits for both as the original does: an earlier answer could outlive the records.
static void answer_duplicate(const struct stretch *s, struct append_entry *e,
                             const struct producer_duplicate *dup)
{
    e->error = KE_NONE;
    e->duplicate = true;
    e->stored_time = dup->timestamp;
    e->base_offset = dup->base_offset;
    e->last_offset = dup->last_offset;
    e->log_start = s->p->state.log_start;
    e->epoch = s->p->state.epoch;
    e->flush_due = plog_flush_due(s->p->log);
}

// The broker itself leaves a gap when it refuses a batch but not the next one, as when the ISR grows again
// while that one is on its way. Told of a gap, librdkafka takes a new epoch and sends again all that is
// unacknowledged, in all partitions. What was stored but not yet acknowledged would be stored twice, and no
// error would say so. So such a gap only asks for a retry. A full disk leaves gaps for as long as it is full,
// and in more partitions than a connection remembers.
static int16_t error_of_gap(const struct stretch *s, const struct append_entry *e)
{
    if (log_dir_is_full(plog_dir(s->p->log)))
        return KE_KAFKA_STORAGE_ERROR;
    return (int16_t)(e->follows_refused ? KE_NOT_ENOUGH_REPLICAS : error_map_producer(PRODUCER_OUT_OF_ORDER));
}

// Checks the entry against the batches that the log has of its producer. True: append it. False: the entry
// has its outcome.
static bool check_against_log(struct stretch *s, struct producer_states *states, struct append_entry *e)
{
    struct producer_batch b = producer_batch_of(e->batch);
    struct producer_duplicate dup = {0};
    enum producer_verdict verdict = e->marker != NULL ? producer_states_check_marker(states, e->marker)
                                                      : producer_states_admit(states, &b, e->guard, &dup);
    if (verdict == PRODUCER_NO_ROOM && producer_states_make_room(states, s->now)) {
        verdict = producer_states_admit(states, &b, e->guard, &dup);
    }
    bool is_first_batch = false;
    if (verdict != PRODUCER_OK && partition_may_hold_foreign_batches(s->p)) {
        struct foreign_verdict rechecked = partition_recheck_foreign_locked(s->p, states, e, verdict, &dup);
        verdict = rechecked.verdict;
        is_first_batch = rechecked.is_first_batch;
    }
    // These two refusals ask for a retry. Every client retries their error, even for its oldest batch.
    if (verdict == PRODUCER_OK && (is_first_batch || producer_states_find(states, b.producer_id) == NULL) &&
        may_overtake(s, states, e, &b)) {
        e->follows_refused = true;
        fail(s->p, e, KE_NOT_ENOUGH_REPLICAS);
        return false;
    }
    int16_t outdated =
        (int16_t)(verdict == PRODUCER_OK ? partition_admit_attempt_locked(s->p, e->marker, e->attempt)
                                         : KE_NONE);
    if (outdated != KE_NONE) {
        fail(s->p, e, outdated);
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
        answer_duplicate(s, e, &dup);
    } else if (verdict == PRODUCER_OUT_OF_ORDER) {
        fail(s->p, e, error_of_gap(s, e));
    } else {
        fail(s->p, e, (int16_t)error_map_producer(verdict));
    }
    return false;
}

// True: append the entry. False: it has its outcome.
//
// The log's producer state changes only with a write, so it does not know the batches of this stretch. A
// batch that continues its producer's last one there needs no other check. Any other batch of that producer
// could be a retry of it, so the stretch is written first.
static bool check_producer(struct stretch *s, struct append_entry *e)
{
    if (!batch_has_producer(e->batch) || e->admitted) {
        return true;
    }
    const uint8_t *before = find_producer(s, batch_producer_id(e->batch));
    if (before != NULL && continues_batch(before, e->batch)) {
        return true;
    }
    if (before != NULL) {
        write_out(s);
        if (s->failed != KE_NONE) {
            fail(s->p, e, s->failed);
            return false;
        }
    }
    struct producer_states *states = plog_producers(s->p->log);
    // Until the repair, a retry of a batch in the damaged range would look new.
    bool incomplete =
        plog_damage_hides_producers(s->p->log) && e->marker == NULL && partition_expects_repair_locked(s->p);
    if (states == NULL || incomplete) {
        fail(s->p, e, KE_KAFKA_STORAGE_ERROR);
        return false;
    }
    return check_against_log(s, states, e);
}

// ---- the exceptions ----
static bool reads_foreign_batch(const struct stretch *s, const struct append_entry *e)
{
    return !e->admitted && e->marker == NULL && s->failed == KE_NONE &&
           partition_may_hold_foreign_batches(s->p) && partition_recheck_would_block_locked(s->p, e->batch);
}

static bool awaits_abort_of_restored_txn(struct partition *p, const struct append_entry *e)
{
    bool may_have_any = p->adoption.abort_below > 0 || p->adoption.undo_epoch > 0; // saves a call
    return may_have_any && !e->admitted && partition_restored_txn_locked(p) != NULL;
}

// For a partition that is or was mirrored. True: the ordinary checks follow. False: the entry has its
// outcome.
static bool check_mirror(struct stretch *s, struct append_entry *e)
{
    int16_t error = KE_NONE;
    enum mirror_admission admission =
        partition_mirror_admit_locked(s->p, e->marker, s->failed == KE_NONE ? s->next : -1, &error);
    if (admission == MIRROR_ADMITS) {
        return true;
    }
    bool is_answered = admission == MIRROR_ADMITS_RETRY && !check_producer(s, e) && e->duplicate;
    if (!is_answered) {
        fail(s->p, e, error);
    }
    return false;
}

// ---- a run ----
static bool is_ready(const struct stretch *s, struct append_entry *e)
{
    batch_set_base_offset(e->batch, s->next);
    return plog_append_is_ready(s->p->log, e->batch, s->pending, s->now);
}

enum admission {
    ADMISSION_WRITE,      // it joins the stretch
    ADMISSION_ANSWERED,   // it has its outcome without a write: an error, or the offsets of a duplicate
    ADMISSION_NEEDS_DISK, // it ends the run, and is checked again after the file work
};

static enum admission refuse(struct stretch *s, struct append_entry *e, int16_t error)
{
    fail(s->p, e, error);
    return ADMISSION_ANSWERED;
}

// `is_prepared`: the file work for this entry has been done, on a thread that may block.
static enum admission admit(struct stretch *s, struct append_entry *e, bool is_prepared)
{
    struct partition *p = s->p;
    if (e->only_in_epoch && e->epoch != p->state.epoch) {
        return refuse(s, e, KE_NOT_LEADER_OR_FOLLOWER);
    }
    if (!is_prepared && reads_foreign_batch(s, e)) {
        return ADMISSION_NEEDS_DISK;
    }
    if (p->mirror != NULL && !check_mirror(s, e)) {
        return ADMISSION_ANSWERED;
    }
    if (e->acks == -1 && partition_state_under_min_isr(&p->state)) {
        return refuse(s, e, KE_NOT_ENOUGH_REPLICAS);
    }
    if (s->failed != KE_NONE) {
        return refuse(s, e, s->failed);
    }
    if (awaits_abort_of_restored_txn(p, e)) {
        return ADMISSION_NEEDS_DISK;
    }
    if (!check_producer(s, e)) {
        return ADMISSION_ANSWERED;
    }
    return is_ready(s, e) || is_prepared ? ADMISSION_WRITE : ADMISSION_NEEDS_DISK;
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

// Marks the entries that can be answered at once: those that are committed, and those with acks=1 while the
// leader has its lease (ack_lease.h). The others wait in partition_await_ack or partition_hold_ack.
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

// The reason for which a batch of this run was refused may be gone when the rest is appended. A later batch
// of the same producer could then be stored before the retry of the refused one, so it is marked.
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

// KE_NONE if this replica may write as the leader, with a log whose producers it knows.
static int16_t check_leader(struct partition *p)
{
    int16_t error = KE_NONE;
    if (p->log != NULL && (!plog_is_loaded(p->log) || partition_is_outdated_locked(p)) &&
        partition_may_locked(p, WORK_LEAD)) {
        error = partition_load_locked(p);
    }
    return error != KE_NONE ? error : partition_check_locked(p, -1, WORK_WRITE);
}

// Appends a run. Several loops append to one partition while its leadership changes. If the checks, the
// offsets and the write were separate steps, a deposed leader could write in its old epoch, two copies of a
// batch could both pass for new, and a failed write could leave a gap. So all of it is one critical section,
// and follows Kafka's rule:
//
//  1. Only the leader appends.
//  2. A batch with acks=all is refused while the ISR is below min.insync.replicas.
//  3. A batch of an idempotent producer must continue that producer's sequence. One that repeats a stored
//     batch is answered with the stored offsets (producer_states_check says what makes it a duplicate).
//  4. The batch gets the next offsets and the leader's epoch, and is written.
//
// A failed write gives out no offsets. It also fails every later batch of the run, or a producer's second
// batch could be stored without its first.
//
// A data loop must not wait for the disk. So a batch that needs a new file or a read ends the run, and *rest
// is left at it. partition_append does that work on a pool, and calls again with `prepared`. All checks are
// then repeated, because the partition may have changed while its lock was released.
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
    int16_t refused = check_leader(p);
    s.next = p->state.log_end;
    for (struct append_entry *e; (e = *rest) != NULL; *rest = e->next) {
        e->duplicate = e->flush_due = e->acked = false;
        enum admission admission =
            refused != KE_NONE ? refuse(&s, e, refused) : admit(&s, e, prepared && e == first);
        if (admission == ADMISSION_NEEDS_DISK) {
            break;
        }
        if (admission == ADMISSION_WRITE) {
            add(&s, e);
        }
        if (s.count == STRETCH_MAX) {
            write_out(&s);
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

// Does the file work for the first batch, which may be withdrawn meanwhile, and appends what is ready then.
static int prepare_and_append_locked(struct partition *p, struct append_entry **rest, time_ms now,
                                     struct wake_list *wl)
{
    MUST_HOLD(&p->lock);
    int err = partition_abort_restored_txns_locked(p, now, wl);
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
