// SPDX-License-Identifier: Apache-2.0
// Reports the damage of this broker's replicas, and decides which suspicions are worth a check.
#include "core/server/partition/partition_damage.h"

#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/server/partition/partition_loss.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/partition/tier/partition_tier.h"
#include "storage/layout.h"
#include "storage/log/tier/log_prefix.h"
#include "storage/log/log_purge.h"

#define LOG_PERIOD_US 10000000
#define LOG_LINES 50

struct damage_stats damage_stats(struct broker_env *env)
{
    struct damage_counts *t = &env->damage;
    return (struct damage_stats){.found = atomic_load(&t->found),
                                 .repairs = atomic_load(&t->repairs),
                                 .bytes_copied = atomic_load(&t->bytes_copied),
                                 .damaged_replicas = atomic_load(&t->damaged_replicas),
                                 .unrepairable = atomic_load(&t->unrepairable)};
}

bool damage_may_log(struct broker_env *env)
{
    return log_limit_allow(&env->damage.log_limit, node_clock(env->node), LOG_PERIOD_US, LOG_LINES, NULL);
}

struct plog_owner partition_log_owner(struct partition *p)
{
    return (struct plog_owner){.io_lock = &p->io_lock, .lock = &p->lock, .log = &p->log};
}

// ---- known damage ---------------------------------------------------------------------------------------

// The ranges that reach above the local start. Free the result, which may be NULL.
static struct plog_damage *list_damage(const struct partition *p, unsigned *count)
{
    *count = 0;
    if (p->log == NULL || p->deleted || !plog_is_damaged(p->log))
        return NULL;
    unsigned all = plog_damage_list(p->log, NULL, 0);
    struct plog_damage *ranges = mem_calloc(all + 1, sizeof *ranges);
    (void)plog_damage_list(p->log, ranges, all);
    for (unsigned i = 0; i < all; i++)
        if (ranges[i].to > partition_local_start_locked(p))
            ranges[(*count)++] = ranges[i];
    return ranges;
}

bool partition_next_damage_locked(const struct partition *p, log_offset offset, struct plog_damage *out)
{
    MUST_HOLD(&p->lock);
    unsigned count, i = 0;
    struct plog_damage *ranges = list_damage(p, &count);
    while (i < count && ranges[i].to <= offset)
        i++;
    if (i < count)
        *out = ranges[i];
    mem_free(ranges);
    return i < count;
}

int64_t partition_damaged_offsets_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    unsigned count;
    struct plog_damage *ranges = list_damage(p, &count);
    int64_t offsets = 0;
    for (unsigned i = 0; i < count; i++) {
        log_offset start = partition_local_start_locked(p);
        log_offset from = ranges[i].from > start ? ranges[i].from : start;
        offsets += ranges[i].to > from ? ranges[i].to - from : 1;
    }
    mem_free(ranges);
    return offsets;
}

bool partition_trusts_locked(const struct partition *p, broker_id replica)
{
    MUST_HOLD(&p->lock);
    return partition_state_in_elr(&p->state, replica) || partition_state_in_isr(&p->state, replica);
}

struct repair_source_state partition_source_state_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    struct plog_damage first;
    struct repair_source_state s = {.purged_below = REPAIR_PURGED_UNKNOWN, .first_stored = -1};
    if (p->log == NULL || !plog_is_loaded(p->log))
        return s;
    s.purged_below = plog_purged_below(p->log);
    s.damaged = partition_next_damage_locked(p, 0, &first);
    log_offset start = partition_local_start_locked(p);
    s.first_stored = s.damaged && first.missing && first.from <= start ? first.to : start;
    return s;
}

// Moves the local start past missing segments. The log start stays, as the store has the oldest records.
static void skip_missing_locally(struct partition *p, log_offset offset)
{
    log_offset old_start = plog_start_offset(p->log), remote_end = p->tier->head.end;
    if (offset <= old_start)
        return;
    int err = offset <= remote_end ? plog_prefix_extend(p->log, p->state.log_start, offset, NULL, NULL)
                                   : plog_advance_start(p->log, offset, NULL);
    if (err != 0)
        return;
    p->tier->sought_epochs = false;
    log_offset lost_from = remote_end > old_start ? remote_end : old_start;
    log_warn(p->env->log, "log", "the oldest local segments are missing; the store is used instead",
             "log=%s-%d old_local_start=%lld new_local_start=%lld lost_offsets=%lld", plog_topic(p->log),
             p->index, (long long)old_start, (long long)offset,
             (long long)(offset > lost_from ? offset - lost_from : 0));
    if (lost_from < offset)
        partition_report_removal_locked(p, REPORT_MISSING, lost_from, offset);
    partition_state_committed(&p->state, offset);
    plog_set_high_watermark(p->log, p->state.high_watermark);
}

void partition_skip_missing_locked(struct partition *p, log_offset offset)
{
    MUST_HOLD(&p->lock);
    if (partition_starts_remotely_locked(p)) {
        skip_missing_locally(p, offset);
        return;
    }
    log_offset old_start = p->state.log_start;
    if (offset <= old_start || plog_advance_start(p->log, offset, NULL) != 0)
        return;
    log_warn(p->env->log, "log", "the oldest segments are missing; the log now starts after them",
             "log=%s-%d old_start=%lld new_start=%lld", plog_topic(p->log), p->index, (long long)old_start,
             (long long)offset);
    partition_report_removal_locked(p, REPORT_MISSING, old_start, offset);
    if (partition_state_log_start(&p->state, offset))
        plog_set_high_watermark(p->log, p->state.high_watermark);
}

bool partition_expects_repair_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    return p->state.replicas_count > 1 && p->damage.state <= REPAIR_EXPECTED;
}

bool partition_ends_lost_range_locked(const struct partition *p, log_offset offset)
{
    MUST_HOLD(&p->lock);
    struct plog_damage d;
    return offset > 0 && !partition_expects_repair_locked(p) &&
           partition_next_damage_locked(p, offset - 1, &d) && d.to == offset;
}

int16_t partition_damage_error_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    return partition_expects_repair_locked(p) ? KE_KAFKA_STORAGE_ERROR : KE_CORRUPT_MESSAGE;
}

static void log_damage(struct partition *p, const struct plog_damage *d)
{
    char dir[LAYOUT_PATH_BYTES];
    plog_path(p->log, dir, sizeof dir);
    if (damage_may_log(p->env))
        log_error(p->env->log, "repair", d->missing ? "log has lost records" : "log is damaged",
                  "log=%s-%d file=%s/%020lld.log position=%llu first_offset=%lld last_offset=%lld",
                  plog_topic(p->log), p->index, dir, (long long)d->segment, (unsigned long long)d->position,
                  (long long)d->from, (long long)d->to - 1);
}

static void set_state(struct partition *p, enum repair_state state)
{
    struct damage_counts *t = &p->env->damage;
    enum repair_state old = p->damage.state;
    MUST((state == REPAIR_NONE) == (p->damage.ranges == 0));
    (void)atomic_fetch_add(&t->damaged_replicas, (state != REPAIR_NONE) - (old != REPAIR_NONE));
    (void)atomic_fetch_add(&t->unrepairable, (state > REPAIR_EXPECTED) - (old > REPAIR_EXPECTED));
    p->damage.state = state;
}

void partition_wake_repairer_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    struct damage_listener *listener = p->env->damage.listener;
    if (listener != NULL)
        listener->found(listener, p);
}

static void begin_repair(struct partition *p)
{
    set_state(p, REPAIR_EXPECTED);
    partition_wake_repairer_locked(p);
}

// `fresh`: the range that a check has just discovered; NULL if it is not known which are new.
static void report(struct partition *p, const struct plog_damage *fresh)
{
    struct damage_counts *t = &p->env->damage;
    unsigned count, known = p->damage.ranges;
    struct plog_damage *ranges = list_damage(p, &count);
    bool news = count > known || (count > 0 && fresh != NULL);
    p->damage.ranges = count;
    if (news && fresh != NULL && count <= known + 1)
        log_damage(p, fresh);
    else
        for (unsigned i = 0; news && i < count; i++)
            log_damage(p, &ranges[i]);
    mem_free(ranges);
    // A new leader changes what a repair can do, and a damaged one should hand over without a backoff.
    bool elected = count > 0 && p->damage.state != REPAIR_NONE && p->damage.epoch != p->state.epoch;
    p->damage.epoch = p->state.epoch;
    if (news)
        (void)atomic_fetch_add(&t->found, count > known ? count - known : 1);
    if (news || elected) // the last verdict may be from a time when the other replicas were down
        begin_repair(p);
}

void partition_note_damage_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    if (p->env == NULL || p->log == NULL || (p->damage.ranges == 0 && !plog_is_damaged(p->log)))
        return;
    if (p->state.role == REPLICA_LEADER && p->state.replicas_count == 1)
        partition_skip_missing_locked(p, partition_source_state_locked(p).first_stored);
    report(p, NULL);
}

void partition_request_repair_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    mem_free(list_damage(p, &p->damage.ranges));
    if (p->damage.ranges > 0)
        begin_repair(p);
    partition_note_damage_locked(p);
}

const char *partition_full_resync_reason_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    return partition_check_locked(p, p->damage.full_resync_epoch, WORK_USE) == KE_NONE ? p->damage.full_resync
                                                                                       : NULL;
}

void partition_request_full_resync_locked(struct partition *p, leader_epoch epoch,
                                          const struct follower_action *a, log_offset diverges_at)
{
    MUST_HOLD(&p->lock);
    if (p->state.epoch == epoch && partition_full_resync_reason_locked(p) == NULL) {
        // The controller only hears of a lost log, and the copy may never begin. So the reason is logged now.
        if (p->env != NULL)
            log_info(p->env->log, "replica", "the log is incomplete until it has been copied from the leader",
                     "log=%s-%d reason=%s", plog_topic(p->log), p->index, a->full_resync);
        partition_report_loss_locked(p, log_loss_shortened(diverges_at > 0 ? diverges_at : p->state.log_end));
        partition_wake_repairer_locked(p);
    }
    p->damage.full_resync = a->full_resync;
    p->damage.leader_start = a->offset;
    p->damage.diverges_at = diverges_at;
    p->damage.full_resync_epoch = epoch;
}

void partition_request_full_resync(struct partition *p, leader_epoch epoch, const struct follower_action *a)
{
    mutex_lock(&p->lock);
    bool is_repeated = partition_full_resync_reason_locked(p) != NULL; // a divergence may be known by now
    partition_request_full_resync_locked(p, epoch, a, is_repeated ? p->damage.diverges_at : 0);
    mutex_unlock(&p->lock);
}

bool partition_end_repair_locked(struct partition *p, enum repair_state state)
{
    MUST_HOLD(&p->lock);
    report(p, NULL);
    bool whole = p->damage.ranges == 0;
    set_state(p, whole ? REPAIR_NONE : state);
    partition_tier_note_damage_locked(p);
    return whole;
}

int partition_verify(struct partition *p, const struct plog_check_args *args, struct plog_check_result *out,
                     struct errmsg *msg)
{
    struct plog_owner owner = partition_log_owner(p);
    mutex_lock(&p->lock);
    bool unloaded = p->log != NULL && !plog_is_loaded(p->log);
    mutex_unlock(&p->lock);
    if (unloaded)
        (void)partition_load(p); // plog_check reports a log that is still not loaded
    int err = plog_check(&owner, args, out, msg);
    mutex_lock(&p->lock);
    if (p->env != NULL && err == 0 && out->damaged && out->discovered)
        report(p, &out->damage);
    partition_note_damage_locked(p);
    mutex_unlock(&p->lock);
    return err;
}

// ---- suspicions -----------------------------------------------------------------------------------------

void partition_suspect_locked(struct partition *p, log_offset from, log_offset bound)
{
    MUST_HOLD(&p->lock);
    struct plog_damage known;
    if (p->env == NULL)
        return;
    partition_note_damage_locked(p);
    if (partition_next_damage_locked(p, from, &known) && known.from <= from)
        return;
    if (p->damage.suspected || node_clock(p->env->node) < p->damage.quiet_until)
        return;
    p->damage.suspected = true;
    p->env->verify(p, from, bound < p->state.log_end ? bound : p->state.log_end);
}

void partition_suspect(struct partition *p, log_offset from, log_offset bound)
{
    mutex_lock(&p->lock);
    partition_suspect_locked(p, from, bound);
    mutex_unlock(&p->lock);
}
