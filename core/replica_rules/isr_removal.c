// SPDX-License-Identifier: Apache-2.0
// A leader's decisions about followers that are silent, demoted or have a full disk.
#include "core/replica_rules/isr_removal.h"

#include "core/base/backoff.h"
#include "core/metadata/demotion.h"
#include "core/replica_rules/partition_state.h"

#define QUICK_ISR_MIN 2 // a leader that is wrong about its followers must not end up with the only copy
#define REJOIN_DOUBLINGS_MAX 7 // 32 s by default
// A removal costs the producers about a period. That is worth a short ISR only if it comes again and again,
// so each such time without one halves the next wait.
#define FORGIVE_PERIODS 8

const char *isr_removal_reason_name(enum isr_removal_reason reason)
{
    static const char *const names[ISR_REMOVAL_COUNT] = {[ISR_REMOVAL_NONE] = "none",
                                                         [ISR_REMOVAL_LAG] = "lag",
                                                         [ISR_REMOVAL_SILENT] = "silent",
                                                         [ISR_REMOVAL_DISK_FULL] = "disk_full",
                                                         [ISR_REMOVAL_DEMOTED] = "demoted"};
    return (unsigned)reason < ISR_REMOVAL_COUNT ? names[reason] : "unknown";
}

bool isr_has_enough_members(const struct partition_state *s)
{
    int32_t responsive = s->isr_count;
    for (int32_t i = 0; i < s->others_count; i++)
        responsive -= (s->others[i].standing.silent || s->others[i].disk_full) &&
                      partition_state_in_isr(s, s->others[i].id);
    return responsive >= QUICK_ISR_MIN && responsive >= partition_state_min_isr(s);
}

// The offset that the high watermark could reach without the silent followers.
static log_offset responsive_end(const struct partition_state *s)
{
    log_offset end = s->log_end;
    for (int32_t i = 0; i < s->others_count; i++) {
        const struct replica_progress *o = &s->others[i];
        if (!o->standing.silent && o->log_end < end && partition_state_in_isr(s, o->id))
            end = o->log_end;
    }
    return end;
}

static bool is_silent_below(const struct partition_state *s, broker_id id, log_offset offset)
{
    for (int32_t i = 0; i < s->others_count; i++)
        if (s->others[i].id == id)
            return s->others[i].standing.silent && s->others[i].log_end < offset;
    return false;
}

int32_t isr_without_silent(const struct partition_state *s, broker_id *out)
{
    log_offset end = responsive_end(s);
    bool may_shrink = s->role == REPLICA_LEADER && s->isr_change == ISR_SETTLED && end > s->high_watermark &&
                      isr_has_enough_members(s);
    int32_t left = 0;
    for (int32_t i = 0; i < s->isr_count; i++)
        if (!may_shrink || !is_silent_below(s, s->isr[i], end))
            out[left++] = s->isr[i];
    return left;
}

static bool is_full(const struct partition_state *s, broker_id id)
{
    for (int32_t i = 0; i < s->others_count; i++)
        if (s->others[i].id == id)
            return s->others[i].disk_full;
    return false;
}

int32_t isr_without_full(const struct partition_state *s, broker_id *out)
{
    int32_t spare = s->isr_change == ISR_SETTLED ? s->isr_count - partition_state_min_isr(s) : 0, left = 0;
    for (int32_t i = 0; i < s->isr_count; i++) {
        if (spare > 0 && is_full(s, s->isr[i]))
            spare--;
        else
            out[left++] = s->isr[i];
    }
    return left;
}

// Members that are about to leave for another reason cannot take its place, and nor can a leader that stops.
bool isr_spares_demoted(const struct partition_state *s, broker_id id)
{
    struct isr_follower followers[PARTITION_STATE_REPLICAS_MAX];
    int32_t count = 0, place = -1;
    for (const struct replica_progress *o = s->others;
         o < s->others + s->others_count && count < PARTITION_STATE_REPLICAS_MAX; o++) {
        if (o->id == id)
            place = count;
        else if (!o->eligible || o->standing.silent || o->disk_full || !partition_state_in_isr(s, o->id))
            continue;
        followers[count++] =
            (struct isr_follower){.id = o->id, .state = o->demotion, .other_rack = o->other_rack};
    }
    if (place < 0)
        return false;
    int32_t needed = partition_state_min_isr(s) > QUICK_ISR_MIN ? partition_state_min_isr(s) : QUICK_ISR_MIN;
    demotion_choose_leavers(followers, count, s->demotion, needed + s->hand_over.stopping);
    return followers[place].leaves;
}

static bool may_leave(const struct partition_state *s, broker_id id)
{
    for (const struct replica_progress *o = s->others; o < s->others + s->others_count; o++)
        if (o->id == id)
            return demotion_leaves_isrs(o->demotion) && isr_spares_demoted(s, id);
    return false;
}

// One goes at a time, since each was judged with the others present.
int32_t isr_without_demoted(const struct partition_state *s, broker_id *out)
{
    int32_t left = 0;
    for (int32_t i = 0; i < s->isr_count; i++)
        if (s->isr_change != ISR_SETTLED || left < i || !may_leave(s, s->isr[i]))
            out[left++] = s->isr[i];
    return left;
}

void rejoin_backoff_removed(struct rejoin_backoff *b, uint32_t period_ms, mono_us now)
{
    if (b->pending)
        return;
    uint64_t forgiven = now > b->until ? (now - b->until) / ((mono_us)period_ms * 1000 * FORGIVE_PERIODS) : 0;
    b->removals = forgiven < b->removals ? b->removals - (uint32_t)forgiven : 0;
    if (b->removals <= REJOIN_DOUBLINGS_MAX)
        b->removals++;
    b->pending = true;
}

void rejoin_backoff_returned(struct rejoin_backoff *b, uint32_t period_ms, mono_us now)
{
    if (!b->pending)
        return;
    b->pending = false;
    b->until = now + backoff_ms(period_ms, UINT64_MAX, b->removals) * 1000;
}
