// SPDX-License-Identifier: Apache-2.0
// Ends a transaction: records the decision, has the markers written, and records the completion.
//
// Markers leave only after the decision is committed. They are retried until each partition has one, is past
// it, or no longer exists; a coordinator that loads a decision starts over with all its partitions.
#include <inttypes.h>

#include "core/base/backoff.h"
#include "core/base/mem.h"
#include "core/txn/state.h"

#define RETRY_MS_MIN 4
#define RETRY_MS_MAX 512 // a failure that lasts until this pause is logged
#define ID_WAIT_MS 100
#define WARNING_PERIOD_US 60000000

static bool decide(struct shard *s, struct shard_call *call, struct txn *t, bool commit, bool bumps_epoch,
                   enum txn_certainty certainty)
{
    if (bumps_epoch && t->epoch >= TXN_EPOCH_LAST) {
        t->next_id = txn_take_id(s, call);
        if (t->next_id == TXN_NONE)
            return false;
    }
    if (bumps_epoch && t->epoch <= TXN_EPOCH_LAST)
        t->last_epoch = t->epoch++;
    if (t->state != TXN_ONGOING)
        t->started_at = s->wall;
    t->bumps_epoch = bumps_epoch;
    t->certainty = (uint8_t)certainty;
    txn_enter(s, t, commit ? TXN_PREPARE_COMMIT : TXN_PREPARE_ABORT, t->producer_id);
    return true;
}

bool txn_decide(struct shard *s, struct shard_call *call, struct txn *t, bool commit, bool bumps_epoch)
{
    return decide(s, call, t, commit, bumps_epoch, TXN_CERTAIN);
}

bool txn_fence(struct shard *s, struct shard_call *call, struct txn *t)
{
    bool is_presumed = t->certainty == TXN_AFTER_LOSS || t->certainty == TXN_PRESUMED_ABORT;
    enum txn_certainty certainty = is_presumed ? TXN_PRESUMED_ABORT : TXN_CERTAIN;
    if (txn_level(s) >= TXN_LEVEL_BUMPS)
        return decide(s, call, t, false, true, certainty);
    if (t->epoch <= TXN_EPOCH_LAST)
        t->epoch++;
    t->last_epoch = TXN_NONE;
    return decide(s, call, t, false, false, certainty);
}

void txn_time_out(struct shard *s, struct shard_timer *timer)
{
    struct txn *t = LIST_ENTRY(timer, struct txn, timer);
    if (!txn_fence(s, NULL, t)) {
        shard_timer_start(s, timer, ID_WAIT_MS, txn_time_out);
        return;
    }
    s->timeouts++;
    log_info(s->log, "txn", "transaction timed out and is aborted",
             "transactional_id=" SLICE_FMT " producer=%" PRId64 " timeout_ms=%d", SLICE_ARG(txn_id(t)),
             t->producer_id, t->timeout_ms);
}

void txn_abort_discarded(struct shard *s, struct shard_timer *timer)
{
    struct txn *t = LIST_ENTRY(timer, struct txn, timer);
    if (txn_fence(s, NULL, t))
        log_warn(s->log, "txn", "transaction is aborted, because a mirror has discarded its records",
                 "transactional_id=" SLICE_FMT " producer=%" PRId64, SLICE_ARG(txn_id(t)), t->producer_id);
    else
        shard_timer_start(s, timer, ID_WAIT_MS, txn_abort_discarded);
}

static void complete(struct shard *s, struct txn *t)
{
    int64_t producer_id = t->producer_id;
    if (t->next_id != TXN_NONE) {
        producer_id = t->next_id;
        t->next_id = TXN_NONE;
        t->epoch = 0;
    }
    t->defers = false;
    txn_enter(s, t, t->state == TXN_PREPARE_COMMIT ? TXN_COMPLETE_COMMIT : TXN_COMPLETE_ABORT, producer_id);
    s->unhurried++; // without this record, the next coordinator only repeats the markers
}

// ---- markers

static void send_markers(struct shard *s, struct shard_timer *timer);

static void stop_deferring(struct shard *s, struct shard_timer *timer)
{
    struct txn *t = LIST_ENTRY(timer, struct txn, timer);
    t->defers = false;
    shard_resume(s, t, KE_NONE);
}

static void retry_later(struct shard *s, struct txn *t, const struct txn_partition *failed)
{
    int64_t pause_ms = (int64_t)backoff_ms(RETRY_MS_MIN, RETRY_MS_MAX, t->failures + 1U);
    shard_timer_start(s, &t->timer, pause_ms, send_markers);
    if (pause_ms < RETRY_MS_MAX)
        t->failures++;
    else if (log_limit_allow(&txn_shard_of(s)->marker_warnings, (mono_us)s->now * 1000, WARNING_PERIOD_US, 1,
                             NULL))
        log_warn(s->log, "txn", "cannot write a transaction marker, retrying",
                 "transactional_id=" SLICE_FMT " topic=" SLICE_FMT " partition=%d error=%s",
                 SLICE_ARG(txn_id(t)), SLICE_ARG(failed->topic), failed->index,
                 kafka_error_name(failed->error));
}

// The remaining partitions have later transactions of the producer, which the coordinator's log has lost. So
// this one has ended there, and no retry could succeed. The next commit must not take in what is open there,
// so they get an abort marker with the highest epoch, which retires the producer id. False: no new id is at
// hand.
static bool retire_producer(struct shard *s, struct txn *t, const struct txn_partition *ahead)
{
    int16_t epoch = t->epoch;
    t->epoch = TXN_EPOCH_LAST;
    if (epoch > TXN_EPOCH_LAST || !txn_fence(s, NULL, t)) {
        t->epoch = epoch;
        return false;
    }
    log_warn(s->log, "txn", "a partition knows a later epoch of the producer; aborting what is open there",
             "transactional_id=" SLICE_FMT " topic=" SLICE_FMT " partition=%d", SLICE_ARG(txn_id(t)),
             SLICE_ARG(ahead->topic), ahead->index);
    return true;
}

static void take_results(struct shard *s, struct txn *t, struct txn_partitions results)
{
    const struct txn_partition *failed = NULL;
    bool all_ahead = true;
    txn_set_clear(&t->partitions);
    for (int32_t i = 0; i < results.count; i++) {
        if (results.items[i].error != KE_NONE && txn_partition_exists(s, &results.items[i])) {
            failed = &results.items[i];
            all_ahead &= failed->error == KE_INVALID_PRODUCER_EPOCH;
            txn_set_add(&t->partitions, failed->topic, failed->index);
        }
    }
    if (failed && all_ahead && retire_producer(s, t, failed))
        return;
    if (failed)
        retry_later(s, t, failed);
    else
        complete(s, t);
    stop_deferring(s, &t->timer);
}

static void note_outcomes(const struct txn_action *a)
{
    for (int32_t i = 0; i < a->partitions.count; i++) {
        const struct txn_partition *p = &a->partitions.items[i];
        if (p->error == KE_NONE)
            txn_outcomes_note(&a->txn->outcomes, p->index, p->span, a->marker.commit);
    }
}

static void markers_tried(struct shard *s, struct shard_action *action)
{
    struct txn_action *a = LIST_ENTRY(action, struct txn_action, base);
    if (s) {
        note_outcomes(a);
        take_results(s, a->txn, a->partitions);
    }
    arena_fini(&a->arena);
    mem_free(a);
}

// The markers of a loaded decision may have been sent before the load. A marker that raises the producer's
// epoch cannot be taken for that of a later transaction.
static enum attempt_kind next_attempt(const struct txn *t)
{
    if (t->bumps_epoch)
        return ATTEMPT_UNTOLD;
    return t->failures > 0 || t->position == SHARD_POSITION_LOADED ? ATTEMPT_REPEATED : ATTEMPT_FIRST;
}

static void send_markers(struct shard *s, struct shard_timer *timer)
{
    struct txn *t = LIST_ENTRY(timer, struct txn, timer);
    struct txn_action *a = mem_alloc(sizeof *a);
    *a = (struct txn_action){
        .base.finish = markers_tried,
        .kind = TXN_WRITE_MARKERS,
        .marker = {.producer_id = t->producer_id,
                   .producer_epoch = t->epoch,
                   .commit = t->state == TXN_PREPARE_COMMIT,
                   .bumps_epoch = t->bumps_epoch,
                   .is_presumed = t->certainty == TXN_PRESUMED_ABORT},
        .attempt = next_attempt(t),
        .txn = t,
    };
    arena_init(&a->arena);
    a->partitions = txn_set_list(&t->partitions, &a->arena);
    shard_act(s, &a->base);
}

// The time for which calls are deferred counts from the decision, not from each call, so a stuck transaction
// does not keep delaying the others in a broker's batched request.
void txn_start_markers(struct shard *s, struct txn *t)
{
    t->failures = 0;
    t->defers = true;
    shard_timer_start(s, &t->timer, txn_shard_of(s)->defer_ms, stop_deferring);
    send_markers(s, &t->timer);
}
