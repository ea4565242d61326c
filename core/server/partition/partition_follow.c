// SPDX-License-Identifier: Apache-2.0
// A follower's appends, and the way to its truncations. Each checks the leader epoch under the partition's
// lock, so a late response of a former leader changes nothing.
#include "core/server/partition/partition_follow.h"

#include "core/base/prefetch.h"
#include "core/server/partition/partition_adoption.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_loss.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/partition/partition_throttle.h"
#include "core/server/partition/partition_truncate.h"
#include "core/server/partition/tier/partition_tier.h"
#include "core/server/partition/partition_write.h"
#include "core/server/partition/traffic.h"
#include "storage/log/log_damage.h"
#include "storage/log/log_reach.h"
#include "storage/log/log_prepare.h"
#include "storage/dir/log_synced.h"
#include "storage/log/log_age.h"

// Needs no lock: a thread that is stuck on a stalled disk may hold it for ever.
static bool is_offline(const struct partition *p, struct errmsg *why)
{
    const struct log_dir *dir = atomic_load(&p->dir);
    return dir != NULL && log_dir_is_offline(dir) &&
           err_set(why, ERR_OFFLINE, "%s", err_text(ERR_OFFLINE)) != 0;
}

static enum follow_result check(const struct partition *p, const struct follower_position *at,
                                struct errmsg *why)
{
    if (p->deleted || p->state.role != REPLICA_FOLLOWER || p->state.epoch != at->epoch)
        return FOLLOW_STALE;
    const struct restriction *r = restriction_against(partition_restrictions_locked(p), WORK_FOLLOW);
    if (r == NULL)
        return FOLLOW_READY;
    (void)err_set(why, ERR_AGAIN, "%s", r->sentence);
    return FOLLOW_FAILED;
}

// Whether the log may lack the leader's oldest records. A log that fills retention.bytes lacks none.
static bool start_is_unchecked(const struct partition *p)
{
    const struct log_config *c = p->rules->log;
    bool is_whole =
        c->cleanup_delete && c->retention_bytes >= 0 && plog_size(p->log) >= (uint64_t)c->retention_bytes;
    return p->state.unchecked_start > 0 && partition_start_to_check_locked(p) == p->state.unchecked_start &&
           !is_whole;
}

static int32_t mean_record_bytes(const struct partition *p)
{
    int64_t offsets = p->state.log_end - plog_start_offset(p->log);
    uint64_t mean = offsets > 0 ? plog_size(p->log) / (uint64_t)offsets : 0;
    return mean < INT32_MAX ? (int32_t)mean + 1 : INT32_MAX;
}

static enum follow_result read_position(struct partition *p, struct follower_position *at)
{
    at->last_epoch = plog_last_epoch(p->log);
    at->log_end = p->state.log_end;
    at->high_watermark = p->state.high_watermark;
    at->diverged = partition_has_diverged_locked(p);
    at->start_unchecked = at->diverged || start_is_unchecked(p);
    if (!at->start_unchecked)
        p->state.unchecked_start = 0;
    at->log_start = at->start_unchecked && !at->diverged ? p->state.unchecked_start : p->state.log_start;
    at->all_remote = partition_starts_remotely_locked(p) && plog_start_offset(p->log) == p->state.log_end;
    at->restart = partition_restart_locked(p);
    at->retention_ms = p->rules->log->cleanup_delete ? p->rules->log->retention_ms : -1;
    at->in_isr = partition_state_in_isr(&p->state, p->state.self);
    at->end_has_matched = p->matched.epoch == at->epoch && p->matched.offset == p->state.log_end;
    at->is_from_backup = p->rules->is_from_backup;
    at->synced = p->rules->log->flush_messages == 1;
    enum throttle_kind throttle = THROTTLE_FOLLOWER;
    at->throttled = !at->in_isr && partition_throttle_locked(p, p->state.self, &throttle);
    at->throttle = (uint8_t)throttle;
    at->need = partition_need_locked(p, p->state.self);
    at->record_bytes = at->in_isr ? 1 : mean_record_bytes(p);
    struct log_reach reach = plog_reach(p->log);
    at->is_idle = plog_is_idle(p->log);
    at->reach = reach.below;
    at->reach_epoch = reach.epoch;
    at->clean_offset = reach.clean_offset;
    at->unclean_epoch = p->unclean_epoch;
    if (!plog_is_loaded(p->log))
        return FOLLOW_READY;
    log_offset synced = plog_durable_offset(p->log);
    bool is_due = plog_flush_due(p->log) || (synced < p->sync_below && synced < at->log_end);
    if (!is_due)
        return FOLLOW_READY;
    at->durable = (struct epoch_end){plog_epoch_of(p->log, synced - 1), synced};
    return FOLLOW_UNFLUSHED;
}

enum follow_result partition_follow_position(struct partition *p, struct follower_position *at,
                                             struct errmsg *why)
{
    if (is_offline(p, why))
        return FOLLOW_FAILED;
    mutex_lock(&p->lock);
    enum follow_result result = check(p, at, why);
    if (result == FOLLOW_READY)
        result = read_position(p, at);
    mutex_unlock(&p->lock);
    return result;
}

void partition_follow_accept_start(struct partition *p)
{
    mutex_lock(&p->lock);
    p->state.unchecked_start = 0;
    mutex_unlock(&p->lock);
}

// The offsets are taken over even if the write fails: a higher log start may free a full disk.
static int append(struct partition *p, const struct follower_action *a, time_ms now, struct wake_list *wl,
                  struct errmsg *why)
{
    struct partition_state *s = &p->state;
    p->damage.full_resync = NULL;
    plog_purge_inherit(p->log, a->purged_below, a->records);
    plog_inherit_epoch_limit(p->log, a->epoch_limit);
    plog_inherit_age(p->log, a->segment_age_ms);
    int err = plog_append_copied(p->log, a->records, now, why);
    if (err == 0) {
        partition_extend_tail_locked(p, &a->records, 1);
        partition_appended_locked(p, a->records.len);
        log_synced_follows(p->log);
        if (s->leader != s->self && a->log_start >= 0 && a->log_start < plog_end_offset(p->log))
            p->matched = (struct epoch_end){.epoch = s->epoch, .offset = plog_end_offset(p->log)};
    }
    if (err == ERR_NOSPACE) // a full disk refuses without a message
        (void)err_set(why, err, "%s", err_text(err));
    bool moved = partition_state_learned(s, plog_end_offset(p->log), a->high_watermark, a->stock_leader);
    if (a->step == FOLLOWER_APPEND)
        partition_loss_fetched_locked(p, a->high_watermark, a->records.len > 0);
    if (p->copying && (a->step == FOLLOWER_APPEND || a->records.len > 0) && s->log_end >= a->high_watermark) {
        p->sync_below = s->log_end;
        p->copying = false;
    }
    traffic_add(p, TRAFFIC_REPLICATION_IN, (int64_t)a->records.len);
    p->follower_lag = a->high_watermark > s->log_end ? a->high_watermark - s->log_end : 0;
    log_offset start = a->log_start < s->high_watermark ? a->log_start : s->high_watermark;
    if (start > s->log_start && partition_advance_start_locked(p, start) == 0) {
        (void)partition_state_log_start(s, start);
        moved = true;
    }
    if (moved)
        partition_high_watermark_moved_locked(p, 0, wl);
    return err;
}

// One action of the follower, for the callbacks that continue it after the lock was released.
struct follow_step {
    struct partition *p;
    struct follower_position *at;
    const struct follower_action *action;
    time_ms now;
    struct wake_list *wl;
};

static int check_still_following(void *data, struct errmsg *why)
{
    const struct follow_step *f = data;
    enum follow_result result = check(f->p, f->at, why);
    if (result == FOLLOW_FAILED)
        return ERR_AGAIN;
    if (result == FOLLOW_STALE || f->p->state.log_end != f->at->log_end)
        return err_set(why, ERR_AGAIN, "the replica has changed meanwhile");
    return 0;
}

// Whether the action was decided for another state of the log. A diverged replica does nothing but a full
// resync, and whether records fit a log is known only once it is loaded.
static bool is_outdated(const struct partition *p, const struct follower_position *at,
                        const struct follower_action *a)
{
    bool resyncs = a->step == FOLLOWER_RESTART && a->full_resync != NULL;
    bool was_loaded =
        at->is_idle && !plog_is_idle(p->log) && a->step == FOLLOWER_APPEND && a->records.len > 0;
    return p->state.log_end != at->log_end || (partition_has_diverged_locked(p) && !resyncs) || was_loaded;
}

static struct log_reach reach_of_leader(const struct partition *p, const struct follower_action *a)
{
    return (struct log_reach){.below = a->reach.below,
                              .purge_below = a->reach.purge_below,
                              .clean_offset = a->reach.clean_offset,
                              .epoch = p->state.epoch,
                              .is_partial = !a->reach.is_told};
}

// A repair's cut has no epoch. It removes records that the leader has too, and is a loss of this replica.
static bool drops_divergent_end(const struct follower_action *a)
{
    return a->step == FOLLOWER_TRUNCATE && a->epoch >= 0;
}

// Whether the action needs file work. An idle follower leaves its log unloaded.
static bool would_block(struct partition *p, const struct follower_action *a, time_ms now)
{
    bool uses_log = a->records.len > 0 || a->log_start > p->state.log_start;
    return a->step != FOLLOWER_APPEND || (uses_log && partition_needs_load(p)) ||
           plog_ready_bytes(p->log, a->records, now) < a->records.len ||
           plog_reach_would_change(p->log, reach_of_leader(p, a), a->records);
}

enum follow_result partition_follow(struct partition *p, struct follower_position *at,
                                    const struct follower_action *a, time_ms now, struct wake_list *wl,
                                    struct errmsg *why)
{
    prefetch(p, sizeof *p);
    if (is_offline(p, why))
        return FOLLOW_FAILED;
    mutex_lock(&p->lock);
    if (p->log != NULL && a->records.len > 0)
        plog_prefetch(p->log);
    enum follow_result result = check(p, at, why);
    if (result == FOLLOW_READY && is_outdated(p, at, a))
        result = read_position(p, at);
    else if (result == FOLLOW_READY && would_block(p, a, now))
        result = FOLLOW_WOULD_BLOCK;
    else if (result == FOLLOW_READY)
        result = append(p, a, now, wl, why) == 0 ? read_position(p, at) : FOLLOW_FAILED;
    if (result == FOLLOW_WOULD_BLOCK && drops_divergent_end(a))
        plog_announce_truncation(p->log);
    mutex_unlock(&p->lock);
    return result;
}

static int append_step(void *data, struct slice batches, struct errmsg *why)
{
    struct follow_step *f = data;
    struct follower_action step = *f->action;
    step.records = batches;
    int err = check_still_following(f, why);
    if (err == 0)
        err = append(f->p, &step, f->now, f->wl, why);
    if (err == 0)
        f->at->log_end = f->p->state.log_end;
    return err;
}

// Releases the lock, so the replica is checked again.
static int inherit_reach(struct follow_step *f, struct errmsg *why)
{
    struct partition *p = f->p;
    f->at->log_end = p->state.log_end; // a restart has moved it
    int err =
        plog_reach_inherit(p->log, reach_of_leader(p, f->action), f->action->records, f->now, &p->lock, why);
    return err != 0 ? err : check_still_following(f, why);
}

static enum follow_result carry_out(struct follow_step *f, struct partition_cut *cut, struct errmsg *why)
{
    struct partition *p = f->p;
    const struct follower_action *a = f->action;
    int err =
        a->step == FOLLOWER_APPEND ? 0 : partition_truncate_locked(p, f->at, a, f->now, cut, f->wl, why);
    if (err == 0 && a->records.len > 0)
        err = inherit_reach(f, why);
    if (err == 0 && a->step == FOLLOWER_APPEND && a->records.len > 0)
        err = partition_append_in_steps_locked(p, a->records, f->now, append_step, f, why);
    else if (err == 0 && a->step != FOLLOWER_TRUNCATE)
        err = append(p, a, f->now, f->wl, why);
    if (err == 0)
        return read_position(p, f->at);
    return check(p, f->at, NULL) == FOLLOW_STALE ? FOLLOW_STALE : FOLLOW_FAILED;
}

enum follow_result partition_follow_blocking(struct partition *p, struct follower_position *at,
                                             const struct follower_action *a, time_ms now,
                                             struct wake_list *wl, struct errmsg *why)
{
    int16_t load_error = partition_load(p);
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    enum follow_result result = check(p, at, why);
    if (result == FOLLOW_READY && load_error != KE_NONE) {
        (void)err_set(why, ERR_IO, "the log cannot be loaded");
        result = FOLLOW_FAILED;
    }
    if (result == FOLLOW_READY && drops_divergent_end(a) && !is_outdated(p, at, a)) // releases the lock
        result = plog_prepare_truncation(p->log, &p->lock, why) == 0 ? check(p, at, why) : FOLLOW_FAILED;
    struct follow_step step = {.p = p, .at = at, .action = a, .now = now, .wl = wl};
    struct partition_cut cut = {.recheck = check_still_following, .data = &step};
    if (result == FOLLOW_READY)
        result = is_outdated(p, at, a) ? read_position(p, at) : carry_out(&step, &cut, why);
    if (drops_divergent_end(a) && p->log != NULL) // the cut may have been put off
        plog_withdraw_truncation(p->log);
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    partition_cut_checkpoint(&cut);
    return result;
}
