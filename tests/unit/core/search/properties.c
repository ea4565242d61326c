// SPDX-License-Identifier: Apache-2.0
// The properties: no committed record is lost or hidden, replicas agree, and a partition gets a leader.
#include "tests/unit/core/search/properties.h"

#include <string.h>

#include "tests/unit/core/search/decisions.h"
#include "tests/unit/core/search/real_replica.h"

#define COPIES 2 // of each committed record, by the min.insync.replicas of all bounds with storage faults

static bool is_whole(const struct state *s, broker_id id)
{
    return log_copy_begins_with(s->replicas[id].log, s->history.committed);
}

// Those that can have cost a replica committed records.
static int storage_faults(const struct state *s)
{
    return s->history.lost_logs + (bound.synced ? 0 : s->history.power_cuts);
}

static bool leader_lacks_records(const struct state *s)
{
    broker_id leader = s->metadata.leader;
    return leader != NOBODY && state_serves(s, leader) && !is_whole(s, leader);
}

static bool end_goes_back(const struct state *s)
{
    broker_id leader = s->metadata.leader;
    return leader != NOBODY && state_serves(s, leader) &&
           s->replicas[leader].high_watermark < s->history.committed.end && leader_tells_end(s, leader);
}

static bool replicas_disagree(const struct state *s)
{
    FOR_EACH_BROKER (id)
        if (log_copy_common_end(s->replicas[id].log, s->history.committed) < s->replicas[id].high_watermark)
            return true;
    return false;
}

// ---- a partition gets a leader ----------------------------------------------------------------------------
// Whether a running broker still has something to tell the controller, or an absent one is still in the ISR.
static bool awaits_broker(const struct state *s, broker_id id)
{
    const struct metadata *m = &s->metadata;
    if (set_has(m->fenced, id))
        return state_session_can_expire(s, id);
    bool owes_answer = m->has_survey && m->notes[id].answer.source != ANSWER_OF_THIS_PROCESS;
    return set_has(m->replicas, id) && (s->replicas[id].must_report_loss || owes_answer);
}

static bool is_at_rest(const struct state *s)
{
    FOR_EACH_BROKER (id)
        if (awaits_broker(s, id))
            return false;
    const struct decisions *all = decisions_of(s, (struct request){.kind = REQUEST_LAST_TICK});
    for (size_t i = 0; i < all->count; i++)
        if (memcmp(&all->items[i].metadata, &s->metadata, sizeof s->metadata) != 0)
            return false;
    return true;
}

// The controller must wait for an absent replica that may have the only copy of a record. That is so after a
// storage fault of another one, and after it has led alone. Without the ELR, the controller does not know who
// else has a copy.
static int tolerated_absences(const struct state *s)
{
    return storage_faults(s) > 0 || s->history.has_led_alone || bound.without_elr ? 0 : 1;
}

static bool stays_leaderless(const struct state *s)
{
    const struct metadata *m = &s->metadata;
    if (m->leader != NOBODY || s->history.committed.end == 0 ||
        set_count(m->replicas & m->fenced) > tolerated_absences(s))
        return false;
    FOR_EACH_BROKER (id)
        if (set_has(set_minus(m->replicas, m->fenced), id) && is_whole(s, id))
            return is_at_rest(s);
    return false;
}

// ---- the verdict ------------------------------------------------------------------------------------------
bool properties_excuse_loss(const struct state *s)
{
    return storage_faults(s) >= COPIES && s->history.loss_is_listed && leader_lacks_records(s);
}

const char *properties_violation(const struct state *s)
{
    if (leader_lacks_records(s))
        return s->history.loss_is_listed ? "The leader lacks a committed record that need not have been lost."
                                         : "The leader lacks a committed record, and no loss is listed.";
    if (end_goes_back(s))
        return "The leader tells readers that the log ends before a committed record.";
    if (replicas_disagree(s))
        return "A replica has other records than the committed ones below its high watermark.";
    if (stays_leaderless(s))
        return "The partition stays without a leader, although a running replica has every committed record.";
    return NULL;
}
