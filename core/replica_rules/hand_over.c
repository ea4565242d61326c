// SPDX-License-Identifier: Apache-2.0
// The leader's part in a planned change of leader.
#include "core/replica_rules/hand_over.h"

#include "core/base/broker_list.h"
#include "core/metadata/demotion.h"
#include "core/replica_rules/partition_state.h"

#define STOP_PATIENCE_MS 50 // followers that keep up catch up sooner than the controller could be asked
#define FETCH_PAUSE_MS 3000 // a follower that lacks records and pauses for longer is not copying

// ---- who has the records ----
static log_offset acknowledged_end(const struct partition_state *s)
{
    return s->lease.early_end < s->log_end ? s->lease.early_end : s->log_end;
}

// An earlier leader may have acknowledged any record that this one has inherited.
static log_offset needed_end(const struct partition_state *s)
{
    return acknowledged_end(s) > s->epoch_start ? acknowledged_end(s) : s->epoch_start;
}

// Members of the ISR and the ELR have the committed records, even if they have not fetched from this leader.
static bool has_reached(const struct partition_state *s, const struct replica_progress *o, log_offset end)
{
    return s->high_watermark >= end || o->log_end >= end;
}

static bool can_copy(const struct replica_progress *o)
{
    return o->eligible && !o->standing.silent && !o->disk_full;
}

static bool may_succeed(const struct partition_state *s, const struct replica_progress *o)
{
    return can_copy(o) && partition_state_in_isr(s, o->id) && has_reached(s, o, needed_end(s));
}

static bool is_electable(const struct partition_state *s, broker_id id)
{
    return partition_state_in_maximal_isr(s, id) || partition_state_in_elr(s, id);
}

// A follower that is away cannot show that it has the inherited records, and to disqualify it without need
// would make the partition wait for us. The leader that they came from has them. So has every eligible
// replica after a time without a leader, because the last one saw to that when it stopped. But a hand-over
// waits only for the successor, so any other follower may have stopped before it had copied them.
static bool is_trusted_with_inherited(const struct partition_state *s, const struct replica_progress *o)
{
    return !can_copy(o) && (s->hand_over.predecessor < 0 || s->hand_over.predecessor == o->id);
}

// Whether its election could lose acknowledged records.
static bool is_behind(const struct partition_state *s, const struct replica_progress *o)
{
    return is_electable(s, o->id) &&
           !has_reached(s, o, is_trusted_with_inherited(s, o) ? acknowledged_end(s) : needed_end(s));
}

// Only one that is better than `than` counts. With DEMOTION_STATES, any does.
static broker_id least_demoted_successor(const struct partition_state *s, enum demotion_state than)
{
    broker_id best = -1;
    for (const struct replica_progress *o = s->others; o < s->others + s->others_count; o++) {
        if (demotion_is_worse(than, o->demotion) && may_succeed(s, o)) {
            best = o->id;
            than = o->demotion;
        }
    }
    return best;
}

// ---- holding the answers ----
static broker_id proposed_successor(const struct partition_state *s)
{
    bool proposed =
        s->isr_change == ISR_SHRINKING && s->pending_isr_count == 1 && s->pending_isr[0] != s->self;
    return proposed ? s->pending_isr[0] : -1;
}

void hand_over_ask(struct partition_state *s, broker_id successor, time_ms now)
{
    if (s->hand_over.successor != successor || s->hand_over.asked > now)
        s->hand_over.asked = now;
    s->hand_over.successor = successor;
}

bool hand_over_is_due_to_demotion(const struct partition_state *s)
{
    for (const struct replica_progress *o = s->others;
         s->demotion != DEMOTION_NONE && o < s->others + s->others_count; o++)
        if (demotion_is_worse(s->demotion, o->demotion) && partition_state_in_isr(s, o->id))
            return true;
    return false;
}

bool hand_over_holds_acks(const struct partition_state *s, time_ms now)
{
    const struct leader_hand_over *h = &s->hand_over;
    bool tries =
        h->successor >= 0 && now >= h->asked && (now - h->asked) % HAND_OVER_RETRY_MS < HAND_OVER_HOLD_MS;
    return tries || h->stopping || proposed_successor(s) >= 0 || hand_over_is_due_to_demotion(s);
}

bool hand_over_waits_for(const struct partition_state *s, const struct replica_progress *o)
{
    return s->hand_over.stopping ? is_electable(s, o->id) : o->id == proposed_successor(s);
}

// ---- proposals ----
broker_id hand_over_named_successor(const struct partition_state *s)
{
    for (const struct replica_progress *o = s->others; o < s->others + s->others_count; o++)
        if (o->id == s->hand_over.successor && may_succeed(s, o))
            return o->id;
    return -1;
}

broker_id hand_over_better_successor(const struct partition_state *s)
{
    return least_demoted_successor(s, s->demotion);
}

// A successor cannot tell which of its records were acknowledged. So it would not know that an eligible
// replica lacks them when it stops in its turn, and that replica must go with the hand-over.
bool hand_over_disqualifies(const struct partition_state *s)
{
    bool hands_over = proposed_successor(s) >= 0;
    bool is_planned = s->hand_over.stopping ||
                      (hands_over && (s->hand_over.successor >= 0 || s->demotion != DEMOTION_NONE));
    if (!is_planned || s->isr_change != ISR_SHRINKING)
        return false;
    struct broker_list isr = hands_over ? broker_list_of(s->isr, s->isr_count)
                                        : broker_list_of(s->pending_isr, s->pending_isr_count);
    for (const struct replica_progress *o = s->others; o < s->others + s->others_count; o++)
        if (is_behind(s, o) && !broker_list_has(isr, o->id))
            return true;
    return false;
}

enum stop_step hand_over_stop_step(const struct partition_state *s, int64_t waited_ms, broker_id *out,
                                   int32_t *count)
{
    bool any_is_behind = false, any_can_copy = false;
    *count = 0;
    for (const struct replica_progress *o = s->others; o < s->others + s->others_count; o++) {
        any_is_behind |= is_behind(s, o);
        any_can_copy |= can_copy(o);
    }
    if (!any_is_behind)
        return STOP_READY;
    if (s->isr_change != ISR_SETTLED)
        return STOP_WAIT;
    if (any_can_copy && waited_ms < HAND_OVER_STOP_MS) {
        out[0] = waited_ms < STOP_PATIENCE_MS ? -1 : least_demoted_successor(s, DEMOTION_STATES);
        *count = out[0] >= 0;
        return out[0] >= 0 ? STOP_HAND_OVER : STOP_WAIT;
    }
    out[(*count)++] = s->self;
    for (const struct replica_progress *o = s->others; o < s->others + s->others_count; o++)
        if (partition_state_in_isr(s, o->id) && !is_behind(s, o))
            out[(*count)++] = o->id;
    return STOP_DISQUALIFY;
}

enum stop_progress hand_over_stop_progress(const struct partition_state *s, time_ms now)
{
    for (const struct replica_progress *o = s->others; o < s->others + s->others_count; o++)
        if (can_copy(o) && !has_reached(s, o, needed_end(s)) && now - o->last_fetch_ms < FETCH_PAUSE_MS)
            return STOP_PROGRESS_COPYING;
    return STOP_PROGRESS_WAITING;
}
