// SPDX-License-Identifier: Apache-2.0
// Every replica applies local retention by itself and by its own clock, because it deletes only copies.
//
// A segment goes only if:
//  - it ends at or below the committed remote end and the high watermark;
//  - the log fits the head, so that the store has the same records;
//  - this broker has read the tier from its own store, which may not be the leader's by mistake;
//  - the producer snapshot at its end is on disk.
#include "core/server/partition/local_retention.h"

#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_tier.h"
#include "core/server/partition/replica_internal.h"
#include "storage/log/log_prefix.h"

#define FLUSHES_MAX 8 // for one run; each covers a limited number of segments

static bool is_usable(const struct partition *p)
{
    return p->tier != NULL && p->log != NULL && !p->deleted && p->manager->broker->store != NULL;
}

// The end of the last range below `bound` that no other replica can repair; 0 none.
static log_offset damage_below(const struct partition *p, log_offset bound)
{
    log_offset end = 0;
    struct plog_damage d;
    while (!partition_expects_repair_locked(p) && partition_next_damage_locked(p, end, &d) && d.to <= bound)
        end = d.to;
    return end;
}

// A tier that is being turned off is about to lose its copies, and its last commit names the local start.
static log_offset bound_of(const struct partition *p)
{
    const struct remote_head *head = &p->tier->head;
    if (p->rules->tier.delete_on_disable)
        return 0;
    log_offset uploaded = head->objects > 0 ? head->end : 0;
    return uploaded < p->state.high_watermark ? uploaded : p->state.high_watermark;
}

static struct plog_local_retention rules_of(const struct partition *p, time_ms now)
{
    log_offset bound = bound_of(p);
    return (struct plog_local_retention){.now = now,
                                         .keep_ms = p->rules->tier.local_retention_ms,
                                         .keep_bytes = p->rules->tier.local_retention_bytes,
                                         .bound = bound,
                                         .damaged = damage_below(p, bound)};
}

// Asked again whenever the lock was released, because the tier may have been turned off meanwhile.
static bool may_drop_below(const struct partition *p, log_offset offset)
{
    return !p->deleted && offset > partition_local_start_locked(p) && offset <= bound_of(p) &&
           partition_fit_locked(p, &p->tier->head) == REMOTE_FITS;
}

// Returns true if expired segments wait for a flush.
static bool step_locked(struct partition *p, time_ms now, struct wake_list *wl)
{
    bool uploads = p->rules->tier.enabled && !p->rules->tier.frozen;
    if ((!uploads && !partition_starts_remotely_locked(p)) ||
        (!plog_is_loaded(p->log) && now <= p->tier->rests_until))
        return false;
    struct plog_local_retention rules = rules_of(p, now);
    struct plog_local_expiry expiry;
    int err = plog_local_expire(p->log, &rules, &p->lock, &expiry, NULL);
    p->tier->rests_until = expiry.rests_until;
    if (err != 0 || !may_drop_below(p, expiry.below))
        return false;
    p->tier->wants_confirmation |= !p->tier->confirmed;
    if (p->tier->confirmed && expiry.flushed) {
        if (plog_prefix_prepare(p->log, p->state.log_start, expiry.below, &p->lock, NULL) == 0 &&
            may_drop_below(p, expiry.below))
            (void)plog_advance_start(p->log, expiry.below, NULL);
        partition_note_damage_locked(p);
    }
    partition_tier_review_locked(p, wl);
    return p->tier->confirmed && !expiry.flushed;
}

static bool step(struct partition *p, time_ms now, struct wake_list *wl)
{
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    bool unflushed = is_usable(p) && step_locked(p, now, wl);
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    return unflushed;
}

void local_retention_run(struct partition *p, time_ms now, struct wake_list *wl)
{
    mutex_lock(&p->lock);
    bool usable = is_usable(p), start_lags = usable && p->state.log_start < p->tier->head.start;
    mutex_unlock(&p->lock);
    if (start_lags)
        (void)partition_load(p);
    for (unsigned flushes = 0; usable && step(p, now, wl) && flushes < FLUSHES_MAX; flushes++)
        (void)replica_flush_partition(p, wl);
}
