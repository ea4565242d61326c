// SPDX-License-Identifier: Apache-2.0
// Takes the time of a leader's refusals, failed loads and reads, and oldest open transaction.
#include "core/server/partition/partition_outages.h"

#include "core/base/mem.h"
#include "core/server/partition/partition_priv.h"
#include "storage/format/producer_state.h"

void partition_forget_outages(struct partition *p)
{
    mem_free(p->outages.share_group);
    p->outages = (struct partition_outages){0};
}

void partition_note_coordinator_load(struct partition *p, int err)
{
    mutex_lock(&p->lock);
    p->outages.coordinator_err = err;
    if (err == 0)
        p->outages.coordinator = (struct outage){0};
    mutex_unlock(&p->lock);
}

// Other readers may be served from other objects meanwhile, so only the offset that failed ends the outage.
void partition_note_remote_read_locked(struct partition *p, log_offset offset, bool failed)
{
    MUST_HOLD(&p->lock);
    if (failed) {
        p->outages.remote_offset = offset;
        outage_note(&p->outages.remote, node_clock(p->env->node));
    } else if (offset == p->outages.remote_offset) {
        p->outages.remote = (struct outage){0};
    }
}

// The outage follows one group at a time, until that group has state or stops asking.
void partition_note_share_state(struct partition *p, struct slice group, bool missing)
{
    mutex_lock(&p->lock);
    struct partition_outages *o = &p->outages;
    mono_us now = node_clock(p->env->node);
    if (missing && !outage_is_recent(&o->share_state, now)) {
        mem_free(o->share_group);
        o->share_group = slice_dup_str(group);
    }
    if (o->share_group && slice_equal_str(group, o->share_group)) {
        if (missing)
            outage_note(&o->share_state, now);
        else
            o->share_state = (struct outage){0};
    }
    mutex_unlock(&p->lock);
}

// The start of the oldest open transaction; -1 none. In a mirror's copy only the source can end one.
static log_offset first_open_offset(struct partition *p, restriction_set set)
{
    if (!plog_is_loaded(p->log) || restriction_holds(set, RESTRICTION_MIRROR_COPY) ||
        restriction_holds(set, RESTRICTION_FORK_UNWRITTEN))
        return -1;
    return producer_states_first_open(plog_producers(p->log));
}

// Returns for how long the condition has held at every review.
static mono_us follow(struct outage *o, bool holds, mono_us now)
{
    if (holds)
        outage_note(o, now);
    else
        *o = (struct outage){0};
    return outage_length(o, now);
}

static void review_locked(struct partition *p, int64_t transaction_ms_max, struct arena *arena,
                          struct leader_outages *out)
{
    MUST_HOLD(&p->lock);
    struct partition_outages *o = &p->outages;
    mono_us now = node_clock(p->env->node);
    restriction_set set = partition_restrictions_locked(p);
    const char *refusal = restriction_outage(set);
    if (follow(&o->refusal, refusal != NULL, now) >= OUTAGE_GRACE_US)
        out->refusal = refusal;
    if (follow(&o->coordinator, o->coordinator_err != 0, now) >= OUTAGE_GRACE_US)
        out->coordinator_err = o->coordinator_err;
    if (outage_length(&o->remote, now) >= OUTAGE_GRACE_US && o->remote_offset >= p->state.log_start)
        out->remote = o->remote_offset;
    if (outage_length(&o->share_state, now) >= OUTAGE_GRACE_US)
        out->share_group = arena_dup_slice(arena, slice_str(o->share_group));
    // A record's timestamp is the producer's choice, so it does not tell how old its transaction is.
    log_offset open = first_open_offset(p, set);
    if (open != o->transaction_offset)
        o->transaction = (struct outage){0};
    o->transaction_offset = open;
    if (follow(&o->transaction, open >= 0, now) >= ((mono_us)transaction_ms_max * 1000) + OUTAGE_GRACE_US)
        out->transaction = open;
}

struct leader_outages partition_review_outages(struct partition *p, int64_t transaction_ms_max,
                                               struct arena *arena)
{
    struct leader_outages out = {.remote = -1, .transaction = -1, .share_group = SLICE_NULL};
    if (!partition_lock_soon(p))
        return out;
    if (!p->deleted && p->log && !log_dir_is_offline(plog_dir(p->log)) && p->state.role == REPLICA_LEADER)
        review_locked(p, transaction_ms_max, arena, &out);
    mutex_unlock(&p->lock);
    return out;
}
