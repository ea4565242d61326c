// SPDX-License-Identifier: Apache-2.0
// Snapshots of a replica, and the operations that the layers above need under its lock.
#include "core/server/partition/partition_query.h"

#include <stdio.h>
#include "core/base/arena.h"
#include "core/server/partition/mirror/partition_mirror.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/request/error_map.h"
#include "storage/compaction/compaction.h"
#include "storage/repair/log_verify.h"
#include "storage/log/log_visit.h"

static struct partition_snapshot snapshot_locked(const struct partition *p, int16_t error)
{
    MUST_HOLD(&p->lock);
    const struct partition_state *s = &p->state;
    return (struct partition_snapshot){.error = error,
                                       .role = s->role,
                                       .leader = s->leader,
                                       .epoch = s->epoch,
                                       .log_start = s->log_start,
                                       .high_watermark = s->high_watermark,
                                       .log_end = s->log_end,
                                       .low_watermark =
                                           error == KE_NONE ? partition_state_low_watermark(s) : -1,
                                       .knows_end = partition_state_knows_end(s),
                                       .under_min_isr = partition_state_under_min_isr(s),
                                       .replicated = s->isr_count > 1};
}

struct partition_snapshot partition_snapshot(struct partition *p)
{
    mutex_lock(&p->lock);
    struct partition_snapshot snapshot = snapshot_locked(p, partition_check_locked(p, -1, WORK_LEAD));
    mutex_unlock(&p->lock);
    return snapshot;
}

bool partition_has_stopped_leading(struct partition *p)
{
    if (!mutex_try_lock(&p->lock))
        return false;
    bool leads = partition_may_locked(p, WORK_LEAD);
    mutex_unlock(&p->lock);
    return !leads;
}

struct topic_rules *partition_rules(struct partition *p, log_offset *log_start)
{
    mutex_lock(&p->lock);
    struct topic_rules *rules = topic_rules_ref(p->rules);
    *log_start = p->state.log_start;
    mutex_unlock(&p->lock);
    return rules;
}

struct partition_snapshot partition_followers(struct partition *p, struct arena *arena,
                                              struct follower_snapshot **followers, int32_t *count)
{
    mutex_lock(&p->lock);
    struct partition_snapshot snapshot = snapshot_locked(p, partition_check_locked(p, -1, WORK_LEAD));
    *count = p->state.others_count;
    *followers = arena_alloc(arena, (size_t)*count * sizeof **followers + 1);
    for (int32_t i = 0; i < *count; i++)
        (*followers)[i] = (struct follower_snapshot){
            p->state.others[i], partition_state_in_isr(&p->state, p->state.others[i].id)};
    mutex_unlock(&p->lock);
    return snapshot;
}

broker_id partition_best_follower(struct partition *p, log_offset offset,
                                  bool (*suits)(void *data, broker_id id), void *data)
{
    broker_id best = -1;
    log_offset best_end = -1;
    mutex_lock(&p->lock);
    for (int32_t i = 0; p->state.role == REPLICA_LEADER && i < p->state.others_count; i++) {
        const struct replica_progress *o = &p->state.others[i];
        if (o->log_end > best_end && o->log_start <= offset && offset <= o->log_end &&
            partition_state_in_isr(&p->state, o->id) && suits(data, o->id)) {
            best = o->id;
            best_end = o->log_end;
        }
    }
    mutex_unlock(&p->lock);
    return best;
}

static struct producer_states *producers_locked(struct partition *p, bool leader_only, int16_t *error)
{
    MUST_HOLD(&p->lock);
    *error = partition_check_locked(p, -1, leader_only ? WORK_LEAD : WORK_USE);
    if (*error == KE_NONE) {
        *error = partition_load_locked(p);
    }
    struct producer_states *states = *error == KE_NONE ? plog_producers(p->log) : NULL;
    if (states == NULL && *error == KE_NONE) {
        *error = KE_KAFKA_STORAGE_ERROR;
    }
    return states;
}

bool partition_read_producers(struct partition *p, bool leader_only,
                              int16_t (*look)(const struct producer_states *producers, void *data),
                              void *data, int16_t *error)
{
    mutex_lock(&p->lock);
    const struct producer_states *producers = producers_locked(p, leader_only, error);
    if (producers)
        *error = look(producers, data);
    mutex_unlock(&p->lock);
    return producers != NULL;
}

int16_t partition_guard_producer(struct partition *p, const struct producer_batch *batch, bool bumps_epoch,
                                 time_ms now, producer_guard *guard)
{
    int16_t error;
    mutex_lock(&p->lock);
    struct producer_states *producers = producers_locked(p, true, &error);
    if (producers)
        error = (int16_t)error_map_producer(producer_states_guard(producers, batch, bumps_epoch, now, guard));
    mutex_unlock(&p->lock);
    return error;
}

int16_t partition_end_of_epoch(struct partition *p, leader_epoch current_epoch, bool leader_only,
                               leader_epoch epoch, leader_epoch *found, log_offset *end)
{
    mutex_lock(&p->lock);
    int16_t error = partition_check_locked(p, current_epoch, WORK_CONSUME | (leader_only ? WORK_LEAD : 0));
    if (error == KE_NONE)
        error = partition_know_end_locked(p); // "unknown" would say that records are lost
    if (error != KE_NONE || !partition_end_of_epoch_locked(p, epoch, found, end))
        *end = *found = -1;
    mutex_unlock(&p->lock);
    return error;
}

int partition_read_as_leader(struct partition *p, leader_epoch epoch, struct plog_read_args *args,
                             struct slice *batches, struct errmsg *why)
{
    mutex_lock(&p->lock);
    int err = partition_check_locked(p, epoch, WORK_LEAD) == KE_NONE ? 0 : ERR_NOTLEADER;
    args->bound = p->state.log_end;
    if (args->offset < p->state.log_start)
        args->offset = p->state.log_start;
    if (err == 0 && batches)
        err = plog_read_verified(p->log, args, &p->lock, batches, why);
    mutex_unlock(&p->lock);
    return err;
}

void partition_note_reported_trim(struct partition *p, struct reported_trim trim)
{
    mutex_lock(&p->lock);
    p->reported_trim_to = trim.to;
    p->reported_trim_time = trim.time;
    mutex_unlock(&p->lock);
}

struct reported_trim partition_reported_trim(struct partition *p)
{
    mutex_lock(&p->lock);
    struct reported_trim trim = {p->reported_trim_to, p->reported_trim_time};
    mutex_unlock(&p->lock);
    return trim;
}

static void ignore_change(void *data, struct partition_watch *w) {}

bool partition_watch_end(struct partition *p, leader_epoch since, struct partition_watch *watch,
                         struct waiter *waiter, struct partition_snapshot *out, log_offset *last_stable)
{
    mutex_lock(&p->lock);
    int16_t error = partition_check_locked(p, -1, WORK_LEAD);
    if (error == KE_NONE)
        error = partition_know_end_locked(p);
    *out = snapshot_locked(p, error);
    // A mirror cuts the log of a leader that stays. A reader that went on would take what it knows of the cut
    // records for the new ones at their offsets, and skip these.
    bool is_next = out->epoch - 1 == since && !(p->mirror && partition_mirror_has_switched_locked(p, since));
    bool leads_on = error == KE_NONE && (since < 0 || out->epoch == since || is_next);
    // An empty log has nothing to hold back, and asking it would load it for every idle queue.
    bool is_empty = out->high_watermark <= out->log_start;
    if (leads_on && last_stable)
        *last_stable = is_empty ? out->high_watermark : plog_last_stable(p->log, out->high_watermark);
    if (leads_on && watch && !list_is_linked(&watch->link)) {
        watch_set_collect(watch->set, ignore_change, NULL);
        (void)watch_set_park(watch->set, waiter, 1);
        list_add_tail(&p->watches, &watch->link);
    }
    mutex_unlock(&p->lock);
    return leads_on;
}

bool partition_storage(struct partition *p, struct arena *arena, struct partition_storage *out)
{
    mutex_lock(&p->lock);
    bool found = p->log != NULL;
    if (found) {
        const char *failure = compaction_failure(p->log);
        *out = (struct partition_storage){.dir = plog_dir(p->log),
                                          .size = (int64_t)plog_size(p->log),
                                          .uncleanable = failure ? arena_dup_slice(arena, slice_str(failure))
                                                                 : SLICE_NULL};
        (void)snprintf(out->topic, sizeof out->topic, "%s", plog_topic(p->log));
    }
    if (found && p->move && p->move->target != out->dir) {
        out->moving_to = p->move->target;
        out->moved_bytes = (int64_t)p->move->copied_bytes;
        out->move_lag = p->state.log_end > p->move->copied_end ? p->state.log_end - p->move->copied_end : 0;
    }
    mutex_unlock(&p->lock);
    return found;
}

int16_t partition_health(struct partition *p, struct partition_health *out)
{
    int16_t error = KE_NONE;
    mutex_lock(&p->lock);
    if (p->deleted) {
        error = KE_UNKNOWN_TOPIC_OR_PARTITION;
    } else if (p->log == NULL || log_dir_is_offline(plog_dir(p->log))) {
        error = KE_KAFKA_STORAGE_ERROR;
    } else {
        out->local_start = plog_start_offset(p->log);
        out->high_watermark = p->state.high_watermark;
        out->log_end = plog_end_offset(p->log);
        out->size = (int64_t)plog_size(p->log);
        out->compacted = plog_may_be_compacted(p->log);
        out->damage_count = plog_damage_list(p->log, out->damage, PLOG_DAMAGE_MAX);
    }
    mutex_unlock(&p->lock);
    return error;
}

struct repair_source_state partition_source_state(struct partition *p)
{
    mutex_lock(&p->lock);
    struct repair_source_state state = partition_source_state_locked(p);
    mutex_unlock(&p->lock);
    return state;
}

bool partition_ends_lost_range(struct partition *p, log_offset offset)
{
    mutex_lock(&p->lock);
    bool ends = partition_ends_lost_range_locked(p, offset);
    mutex_unlock(&p->lock);
    return ends;
}

int16_t partition_report_unreadable(struct partition *p, log_offset from, log_offset bound)
{
    mutex_lock(&p->lock);
    int16_t error = partition_check_locked(p, -1, WORK_LEAD);
    if (error == KE_NONE) {
        partition_suspect_locked(p, from, bound);
        error = partition_damage_error_locked(p);
    }
    mutex_unlock(&p->lock);
    return error;
}
