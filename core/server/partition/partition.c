// SPDX-License-Identifier: Apache-2.0
// A partition's life, its metadata changes and those who wait for it.
#include "core/server/partition/partition.h"

#include "core/base/assert.h"
#include "core/base/broker_list.h"
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/server/partition/partition_adoption.h"
#include "core/server/partition/partition_attempts.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_outages.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/partition/partition_query.h"
#include "core/server/request/error_map.h"
#include "core/server/partition/partition_loss.h"
#include "core/server/partition/mirror/partition_mirror.h"
#include "core/server/partition/tier/partition_tier.h"
#include "core/server/partition/partition_unresolved.h"
#include "core/server/partition/partition_usage.h"
#include "core/server/partition/traffic.h"
#include "storage/log/log_loan.h"
#include "storage/log/tier/log_prefix.h"

struct partition *partition_new(struct broker_env *env, struct uuid topic_id, partition_id index,
                                broker_id self, struct partition_log *log, struct topic_rules *rules)
{
    struct partition *p = mem_zalloc(sizeof *p);
    p->magic = PARTITION_MAGIC;
    atomic_init(&p->refs, 1);
    mutex_init(&p->lock, LOCK_PARTITION);
    mutex_init(&p->io_lock, LOCK_PARTITION_IO);
    p->env = env;
    p->hot.traffic = env != NULL ? traffic_acquire(env->traffic, topic_id) : NULL;
    p->topic_id = topic_id;
    p->index = index;
    p->log = log;
    atomic_init(&p->dir, log != NULL ? plog_dir(log) : NULL);
    atomic_init(&p->hot.unloaded, log != NULL && plog_is_idle(log));
    p->rules = topic_rules_ref(rules);
    list_init(&p->watches);
    list_init(&p->acks);
    list_init(&p->held);
    list_init(&p->flushes);
    partition_state_init(&p->state, self, log != NULL ? plog_start_offset(log) : 0,
                         log != NULL ? plog_end_offset(log) : 0, log != NULL ? plog_high_watermark(log) : 0);
    p->state.min_isr = rules->min_isr;
    if (env != NULL) {
        p->state.lag_ms_max = env->settings->replica_lag_time_ms_max;
    }
    return p;
}

struct partition *partition_ref(struct partition *p)
{
    (void)atomic_fetch_add_explicit(&p->refs, 1, memory_order_relaxed);
    return p;
}

struct uuid partition_topic_id(const struct partition *p)
{
    return p->topic_id;
}

partition_id partition_index(const struct partition *p)
{
    return p->index;
}

struct log_dir *partition_log_dir(const struct partition *p)
{
    return atomic_load(&p->dir);
}

void partition_unref(struct partition *p)
{
    if (p == NULL || atomic_fetch_sub_explicit(&p->refs, 1, memory_order_acq_rel) != 1) {
        return;
    }
    MUST(p->magic == PARTITION_MAGIC);
    MUST(list_is_empty(&p->watches) && list_is_empty(&p->acks) && list_is_empty(&p->held) &&
         list_is_empty(&p->flushes));
    p->magic = 0;
    if (p->log != NULL) {
        plog_drop(p->log);
    }
    log_tail_drop(&p->tail);
    plog_deleted_files_fini(&p->deleted_files);
    topic_rules_unref(p->rules);
    traffic_release(p->hot.traffic);
    partition_state_fini(&p->state);
    mem_free(p->tier);
    mem_free(p->reassignment);
    mem_free(p->mirror);
    mem_free(p->damage.given_up);
    partition_forget_outages(p);
    partition_forget_unresolved(p);
    partition_forget_attempts(p);
    partition_usage_fini(p);
    mutex_fini(&p->lock);
    mutex_fini(&p->io_lock);
    mem_free(p);
}

void partitions_sweep_tails(struct log_tails *all)
{
    for (struct log_tail *t = atomic_exchange(&all->listed, NULL), *next; t != NULL; t = next) {
        struct partition *p = LIST_ENTRY(t, struct partition, tail);
        bool stays = true;
        next = t->next;
        if (mutex_try_lock(&p->lock)) { // else it is in use, or its disk hangs
            log_tail_sweep(t);
            stays = t->is_listed = t->chunk != NULL;
            mutex_unlock(&p->lock);
        }
        if (stays)
            log_tails_list(all, t);
        else
            partition_unref(p);
    }
}

void partitions_forget_tails(struct log_tails *all)
{
    for (struct log_tail *t = atomic_exchange(&all->listed, NULL), *next; t != NULL; t = next) {
        next = t->next;
        partition_unref(LIST_ENTRY(t, struct partition, tail));
    }
}

// ---- waking ---------------------------------------------------------------------------------------------

// It reads first, so that busy loops do not fight over the flag.
static void note_moved_bounds(struct partition *p)
{
    if (p->state.role != REPLICA_FOLLOWER && p->env != NULL && !p->env->bounds_moved) {
        p->env->bounds_moved = true;
    }
}

void partition_wake_watches_locked(struct partition *p, size_t bytes, bool all, struct wake_list *wl)
{
    MUST_HOLD(&p->lock);
    note_moved_bounds(p);
    watches_signal(&p->watches, all ? WATCH_LOG_END | WATCH_HIGH_WATERMARK : WATCH_LOG_END, all ? 0 : bytes,
                   wl);
}

static void end_ack(struct partition_ack *ack, int16_t error, struct wake_list *wl)
{
    list_remove(&ack->link);
    ack->error = error;
    waiter_push(ack->waiter, wl);
}

void partition_wake_acks_locked(struct partition *p, struct wake_list *wl)
{
    MUST_HOLD(&p->lock);
    for (struct list_node *n; (n = list_first(&p->acks)) != NULL;) {
        struct partition_ack *ack = LIST_ENTRY(n, struct partition_ack, link);
        if (p->state.high_watermark <= ack->last_offset) {
            break;
        }
        end_ack(ack, partition_state_under_min_isr(&p->state) ? KE_NOT_ENOUGH_REPLICAS_AFTER_APPEND : KE_NONE,
                wl);
    }
}

void partition_high_watermark_moved_locked(struct partition *p, size_t bytes, struct wake_list *wl)
{
    MUST_HOLD(&p->lock);
    plog_set_high_watermark(p->log, p->state.high_watermark);
    partition_wake_acks_locked(p, wl);
    note_moved_bounds(p);
    watches_signal(&p->watches, WATCH_HIGH_WATERMARK, bytes, wl);
}

void partition_end_waits_locked(struct partition *p, int16_t error, struct wake_list *wl)
{
    MUST_HOLD(&p->lock);
    log_tail_drop(&p->tail);
    for (struct list_node *n; (n = list_first(&p->acks)) != NULL;) {
        end_ack(LIST_ENTRY(n, struct partition_ack, link), error, wl);
    }
    for (struct list_node *n; (n = list_first(&p->held)) != NULL;) {
        end_ack(LIST_ENTRY(n, struct partition_ack, link), error, wl);
    }
    for (struct list_node *n; (n = list_first(&p->flushes)) != NULL;) {
        end_ack(LIST_ENTRY(n, struct partition_ack, link), error, wl);
    }
    partition_wake_watches_locked(p, 0, true, wl);
}

bool partition_await_ack(struct partition *p, struct partition_ack *ack)
{
    bool waits = false;
    mutex_lock(&p->lock);
    ack->error = partition_check_locked(p, -1, WORK_LEAD);
    if (ack->error == KE_NONE && p->state.epoch != ack->epoch) {
        ack->error = KE_NOT_LEADER_OR_FOLLOWER;
    }
    if (ack->error == KE_NONE) {
        if (p->state.high_watermark > ack->last_offset) {
            ack->error =
                partition_state_under_min_isr(&p->state) ? KE_NOT_ENOUGH_REPLICAS_AFTER_APPEND : KE_NONE;
        } else {
            // Kept in order of offsets: appends of several loops may come here in another order.
            struct list_node *at = p->acks.head.prev;
            while (at != &p->acks.head &&
                   LIST_ENTRY(at, struct partition_ack, link)->last_offset > ack->last_offset) {
                at = at->prev;
            }
            list_insert_between(&ack->link, at, at->next);
            ack->error = PARTITION_ACK_PENDING;
            waits = true;
        }
    }
    mutex_unlock(&p->lock);
    return waits;
}

bool partition_hold_ack(struct partition *p, struct partition_ack *ack)
{
    struct wake_list wl = {.count = 0};
    mutex_lock(&p->lock);
    ack->error = partition_check_locked(p, -1, WORK_LEAD);
    if (ack->error == KE_NONE && p->state.epoch != ack->epoch) {
        ack->error = KE_NOT_LEADER_OR_FOLLOWER;
    }
    bool waits = ack->error == KE_NONE && ack_lease_replicated(&p->state) <= ack->last_offset;
    if (waits) {
        ack->error = PARTITION_ACK_PENDING;
        list_add_tail(&p->held, &ack->link);
        watches_signal(&p->watches, WATCH_LOG_END, 0, &wl); // followers may be waiting for more bytes
    } else if (ack->error == KE_NONE) {
        ack_lease_acknowledged(&p->state, ack->last_offset + 1);
    }
    mutex_unlock(&p->lock);
    wake_list_send(&wl);
    return waits;
}

void partition_release_held_locked(struct partition *p, log_offset below, struct wake_list *wl)
{
    MUST_HOLD(&p->lock);
    LIST_FOR_EACH_SAFE(node, &p->held)
    {
        struct partition_ack *ack = LIST_ENTRY(node, struct partition_ack, link);
        if (ack->last_offset < below) {
            ack_lease_acknowledged(&p->state, ack->last_offset + 1);
            end_ack(ack, KE_NONE, wl);
        }
    }
}

void partition_forget_ack(struct partition *p, struct partition_ack *ack)
{
    mutex_lock(&p->lock);
    list_remove(&ack->link);
    mutex_unlock(&p->lock);
}

bool partition_ack_is_done(struct partition *p, const struct partition_ack *ack)
{
    mutex_lock(&p->lock);
    bool done = !list_is_linked(&ack->link);
    mutex_unlock(&p->lock);
    return done;
}

// What a clean stop had left is damaged, however often it is read: the log ends before the damage from now
// on.
static int load_damaged(struct partition *p, struct errmsg *why)
{
    struct plog_recovery r;
    int err = plog_load_damaged(p->log, &r, why);
    if (err != 0) {
        return err;
    }
    if (p->env != NULL && (r.cut || plog_adoption(p->log).kind != PLOG_COPIED_IN)) {
        log_error(
            p->env->log, "log", "truncated a corrupt log after a clean shutdown",
            "log=%s-%d segment=%lld position=%llu bytes=%llu batches_after=%u kept_as=%s end_offset=%lld",
            plog_topic(p->log), p->index, (long long)r.cut_segment, (unsigned long long)r.cut_pos,
            (unsigned long long)r.cut_bytes, r.batches_after, r.kept_as, (long long)r.end_offset);
    }
    return 0;
}

void partition_log_adoption(struct log_sink *sink, const struct partition_log *log)
{
    struct plog_adoption a = plog_adoption(log);
    bool copied = a.kind == PLOG_COPIED_IN;
    log_write(sink, copied ? LOG_LEVEL_WARN : LOG_LEVEL_INFO, "log",
              copied ? "adopted a log that was copied in" : "adopted a log that other software has written",
              "log=%s-%d start_offset=%lld end_offset=%lld epoch=%d set_aside_bytes=%llu", plog_topic(log),
              plog_partition(log), (long long)a.start, (long long)a.end, a.highest_epoch,
              (unsigned long long)a.aside_bytes);
}

// The oldest segments may have been deleted while the broker was stopped.
static void report_missing_start(struct partition *p, log_offset start)
{
    log_offset had = p->state.log_start;
    start = start < p->state.log_end ? start : p->state.log_end;
    if (start <= had || p->env == NULL) {
        return;
    }
    log_warn(p->env->log, "log", "the oldest segments are missing; the log now starts after them",
             "log=%s-%d old_start=%lld new_start=%lld", plog_topic(p->log), p->index, (long long)had,
             (long long)start);
    if (p->state.role == REPLICA_LEADER || p->state.replicas_count == 1) { // a follower copies them again
        partition_report_removal_locked(p, REPORT_MISSING, had, start);
    }
}

// Replaces the partition's offsets, which are the manifest's until the load, by those of the log's files.
static void take_offsets(struct partition *p)
{
    bool copied = plog_adoption(p->log).kind == PLOG_COPIED_IN;
    log_offset start = plog_start_offset(p->log), end = plog_end_offset(p->log), had = p->state.log_end;
    if (copied && plog_prefix_start(p->log) >= 0) { // the adoption may have removed that file
        (void)plog_prefix_open(p->log, NULL);
    }
    if (partition_starts_remotely_locked(p) && p->state.log_start < start) {
        start = p->state.log_start;
    }
    report_missing_start(p, start);
    if (copied || end > had) {
        partition_state_replaced(&p->state, start, end, p->env != NULL ? node_wall(p->env->node) : 0);
    } else {
        partition_state_truncated(&p->state, end);
        (void)partition_state_log_start(&p->state, start);
    }
    plog_set_high_watermark(p->log, p->state.high_watermark);
    if (end < had && p->state.replicas_count == 1) {
        partition_report_only_loss_locked(p, log_loss_shortened(had));
    } else if (end < had) {
        partition_report_loss_locked(p, log_loss_shortened(had));
    }
    if (copied) {
        plog_adoption_save(p->log);
    }
    if (copied && p->env != NULL) {
        partition_log_adoption(p->env->log, p->log);
        p->env->aside_changed = true;
    }
}

// `err`: the result of plog_load.
static int16_t finish_load(struct partition *p, int err, struct errmsg *why)
{
    if (err == ERR_CORRUPT) { // it may have been the read alone
        err = plog_load(p->log, why);
    }
    if (err == ERR_CORRUPT) {
        err = load_damaged(p, why);
    }
    if (err == 0 && partition_needs_load(p)) {
        take_offsets(p);
        partition_note_adoption_locked(p);
        partition_inherit_txns_locked(p);
        partition_tier_review_locked(p, NULL);
    }
    if (err != 0 && p->load_error == KE_NONE && p->env != NULL) {
        log_error(p->env->log, "log", "log cannot be read", "log=%s-%d reason=%s", plog_topic(p->log),
                  p->index, why->text);
    }
    if (partition_needs_load(p)) {
        partition_note_damage_locked(p);
    }
    p->load_error = (int16_t)error_map(err);
    atomic_store(&p->hot.unloaded, err != 0);
    return p->load_error;
}

int16_t partition_load_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    if (p->load_error != KE_NONE && !plog_is_loaded(p->log)) {
        return p->load_error;
    }
    struct errmsg why = {.text = ""};
    int16_t error = finish_load(p, plog_load(p->log, &why), &why);
    if (error != KE_NONE)
        return error;
    return partition_check_locked(p, -1, WORK_USE);
}

int16_t partition_load(struct partition *p)
{
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    int16_t error = partition_check_locked(p, -1, WORK_LOAD);
    if (error == KE_NONE) {
        struct errmsg why = {.text = ""};
        error = finish_load(p, plog_load_unlocking(p->log, &p->lock, &why), &why);
    }
    // A resync from the tier and a claim need the loaded log.
    if (error == KE_NONE && !restriction_holds(partition_restrictions_locked(p), RESTRICTION_TIER_RESYNC))
        error = partition_check_locked(p, -1, WORK_USE);
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    return error;
}

bool partition_is_outdated_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    return partition_needs_load(p) && plog_is_loaded(p->log) &&
           (plog_adoption(p->log).kind == PLOG_COPIED_IN || plog_end_offset(p->log) != p->state.log_end);
}

int16_t partition_know_end_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    return plog_is_idle(p->log) || partition_is_outdated_locked(p) ? partition_load_locked(p) : KE_NONE;
}

bool partition_await_flush(struct partition *p, struct partition_ack *ack)
{
    mutex_lock(&p->lock);
    ack->error = partition_check_locked(p, -1, WORK_USE);
    bool waits = ack->error == KE_NONE && plog_durable_offset(p->log) <= ack->last_offset;
    if (waits) {
        ack->error = PARTITION_ACK_PENDING;
        list_add_tail(&p->flushes, &ack->link);
    }
    mutex_unlock(&p->lock);
    if (waits) {
        p->env->want_flush(p);
    }
    return waits;
}

void partition_want_flush(struct partition *p)
{
    p->env->want_flush(p);
}

// Raises the high watermark after a flush. A failed flush fails the acknowledgements of unsynced records.
static void release_synced(struct partition *p, int16_t error, struct wake_list *wl)
{
    if (partition_state_synced(&p->state, partition_unsynced_from(p), node_wall(p->env->node)))
        partition_high_watermark_moved_locked(p, 0, wl);
    if (error == KE_NONE)
        return;
    LIST_FOR_EACH_SAFE(node, &p->acks)
    {
        struct partition_ack *ack = LIST_ENTRY(node, struct partition_ack, link);
        if (ack->last_offset >= p->state.unsynced_from)
            end_ack(ack, error, wl);
    }
}

bool partition_flush_done_locked(struct partition *p, int16_t error, struct wake_list *wl)
{
    MUST_HOLD(&p->lock);
    log_offset flushed = p->log != NULL ? plog_durable_offset(p->log) : -1;
    if (p->log != NULL && p->state.unsynced_from != INT64_MAX)
        release_synced(p, error, wl);
    LIST_FOR_EACH_SAFE(node, &p->flushes)
    {
        struct partition_ack *ack = LIST_ENTRY(node, struct partition_ack, link);
        if (ack->last_offset < flushed)
            end_ack(ack, KE_NONE, wl);
        else if (error != KE_NONE)
            end_ack(ack, error, wl);
    }
    return p->log != NULL && !list_is_empty(&p->flushes);
}

void partition_watch_remove(struct partition *p, struct partition_watch *w)
{
    mutex_lock(&p->lock);
    watch_remove(w);
    mutex_unlock(&p->lock);
}

// ---- metadata -------------------------------------------------------------------------------------------

// Counts the followers that this leader has proposed to remove and that `a` has out of the ISR.
static void count_removals(const struct partition *p, const struct partition_assignment *a)
{
    static const enum traffic_counter counters[ISR_REMOVAL_COUNT] = {
        [ISR_REMOVAL_LAG] = TRAFFIC_ISR_LAGGING,
        [ISR_REMOVAL_SILENT] = TRAFFIC_ISR_SILENT,
        [ISR_REMOVAL_DISK_FULL] = TRAFFIC_ISR_FULL,
        [ISR_REMOVAL_DEMOTED] = TRAFFIC_ISR_DEMOTED};
    const struct partition_state *s = &p->state;
    for (const struct replica_progress *o = s->others; o < s->others + s->others_count; o++) {
        if (o->removal_reason != ISR_REMOVAL_NONE && partition_state_in_isr(s, o->id) &&
            !broker_list_has(broker_list_of(a->isr, a->isr_count), o->id)) {
            traffic_add(p, counters[o->removal_reason], 1);
        }
    }
}

enum partition_change partition_apply(struct partition *p, const struct partition_assignment *a, time_ms now,
                                      struct wake_list *wl)
{
    mutex_lock(&p->lock);
    log_offset before = p->state.high_watermark;
    bool leads_on = p->state.role == REPLICA_LEADER && a->epoch - 1 == p->state.epoch;
    int32_t isr_before = p->state.isr_count;
    bool shrinking = p->state.isr_change == ISR_SHRINKING;
    if (shrinking && a->partition_epoch > p->state.partition_epoch) {
        count_removals(p, a);
    }
    p->state.unsynced_from = p->log != NULL ? partition_unsynced_from(p) : INT64_MAX;
    enum partition_change change = partition_state_apply(&p->state, a, now);
    p->copying = a->copying;
    p->whole_since = a->whole_since;
    p->unclean_epoch = a->unclean_epoch;
    p->sync_below = a->copying ? p->state.log_end : 0;
    if (p->state.role == REPLICA_LEADER && isr_before > 0) {
        traffic_add(p, TRAFFIC_ISR_EXPANDS, p->state.isr_count - isr_before);
        traffic_add(p, shrinking ? TRAFFIC_ISR_SHRINKS : TRAFFIC_ISR_REMOVALS,
                    isr_before - p->state.isr_count);
    }
    if (change == PARTITION_CHANGE_FOLLOWER || (change == PARTITION_CHANGE_LEADER && !leads_on)) {
        partition_loss_end_resignation_locked(p);
        partition_inherit_txns_locked(p);
        partition_forget_outages(p);
        if (p->mirror != NULL) {
            partition_mirror_resign_locked(p);
        }
    }
    partition_review_loss_locked(p, change == PARTITION_CHANGE_LEADER);
    partition_review_adoption_locked(p);
    if (p->log != NULL) {
        // A log that was not used yet gets its entry when it is: before anything is appended or told.
        if (change == PARTITION_CHANGE_LEADER && !partition_epoch_is_low(p)) {
            (void)plog_assign_epoch(p->log, p->state.epoch, p->state.log_end, NULL);
        }
        if (change == PARTITION_CHANGE_LEADER && leads_on) {
            // A reassignment raises the epoch. Failing the waiting appends would cause retries.
            partition_wake_watches_locked(p, 0, true, wl);
        } else if (change == PARTITION_CHANGE_LEADER || change == PARTITION_CHANGE_FOLLOWER) {
            partition_end_waits_locked(p, KE_NOT_LEADER_OR_FOLLOWER, wl);
        }
        if (p->state.high_watermark != before) {
            partition_high_watermark_moved_locked(p, 0, wl);
        }
        partition_note_damage_locked(p);
        partition_tier_review_locked(p, wl);
        partition_want_sync_locked(p);
    }
    mutex_unlock(&p->lock);
    return change;
}

void partition_set_rules(struct partition *p, struct topic_rules *rules, time_ms now, struct wake_list *wl)
{
    mutex_lock(&p->lock);
    struct topic_rules *old = p->rules;
    p->rules = topic_rules_ref(rules);
    partition_tier_reconfigure_locked(p);
    if (p->log != NULL) {
        plog_set_config(p->log, rules->log);
        if (partition_state_set_min_isr(&p->state, rules->min_isr, now)) {
            partition_high_watermark_moved_locked(p, 0, wl);
        }
        partition_want_sync_locked(p);
    }
    // An idle log would otherwise keep unsynced what it acknowledged under the old setting.
    bool is_due =
        p->log != NULL && rules->log->flush_messages < old->log->flush_messages && plog_flush_due(p->log);
    mutex_unlock(&p->lock);
    if (is_due)
        partition_want_flush(p);
    topic_rules_unref(old);
}

// In a tiered log, a local start that is saved without its log start looks like lost segments.
int partition_note_log_start(struct partition *p)
{
    int err = partition_save_log_start(p);
    if (err != 0) {
        return err;
    }
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    if (p->log != NULL && !p->deleted) {
        err = plog_note_start(p->log, &p->lock);
    }
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    return err;
}

int16_t partition_persist_log_start(struct partition *p)
{
    if (partition_note_log_start(p) != 0) {
        return KE_KAFKA_STORAGE_ERROR;
    }
    struct log_dir *dir = atomic_load(&p->dir);
    return dir != NULL && log_dir_checkpoint_now(dir, NULL) == 0 ? KE_NONE : KE_KAFKA_STORAGE_ERROR;
}

// A checkpoint with the new local start, but without the saved log start, would look like lost segments.
int partition_advance_start_locked(struct partition *p, log_offset start)
{
    MUST_HOLD(&p->lock);
    if (p->tier != NULL && start > plog_start_offset(p->log))
        plog_hold_start(p->log);
    return plog_advance_start(p->log, start, NULL);
}

int16_t partition_delete_records(struct partition *p, log_offset offset, log_offset *target, log_offset *low,
                                 struct wake_list *wl)
{
    mutex_lock(&p->lock);
    int16_t error = partition_check_locked(p, -1, WORK_LEAD);
    // A trim waits for the controller after its logs were loaded, and this replica may have come meanwhile.
    // A load would block the data loop, so the client has to ask again.
    if (error == KE_NONE && partition_needs_load(p) && plog_is_idle(p->log)) {
        error = KE_NOT_LEADER_OR_FOLLOWER;
    }
    // A lost range blocks the followers, so the high watermark may never reach its end.
    bool gives_up = error == KE_NONE && partition_ends_lost_range_locked(p, offset);
    if (error == KE_NONE && !p->rules->log->cleanup_delete && !gives_up) {
        error = KE_POLICY_VIOLATION; // a compacted topic keeps the last value of every key
    }
    if (error == KE_NONE && !gives_up) {
        error = partition_check_locked(p, -1, WORK_TRIM);
    }
    if (error == KE_NONE) {
        log_offset to = offset == -1 ? p->state.high_watermark : offset;
        if (to < 0 || (to > p->state.high_watermark && !gives_up)) {
            error = KE_OFFSET_OUT_OF_RANGE;
        } else if (to > p->state.log_start) {
            error = (int16_t)error_map(partition_advance_start_locked(p, to));
            if (error == KE_NONE && partition_state_log_start(&p->state, to)) {
                partition_high_watermark_moved_locked(p, 0, wl);
            }
            partition_wake_watches_locked(p, 0, true, wl);
        }
    }
    *target = p->state.log_start;
    *low = error == KE_NONE ? partition_state_low_watermark(&p->state) : -1;
    mutex_unlock(&p->lock);
    return error;
}
