// SPDX-License-Identifier: Apache-2.0
// The properties: no committed record is lost or hidden, replicas agree, and a partition gets a leader.
#include "tests/unit/core/search/properties.h"

#include <string.h>

#include "core/metadata/min_isr.h"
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

static bool leader_lacks_acknowledged(const struct state *s)
{
    broker_id leader = s->metadata.leader;
    return leader != NOBODY && state_serves(s, leader) &&
           (s->history.acknowledged & ~log_copy_records(s->replicas[leader].log)) != 0;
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

static bool record_has_two_offsets(const struct state *s)
{
    unsigned at_first = 0, at_second = 0;
    FOR_EACH_BROKER (id) {
        struct log_copy log = s->replicas[id].log;
        at_first |= log_copy_records(log_copy_prefix(log, 1));
        at_second |= log.end > 1 ? 1u << log.records[1] : 0;
    }
    return (at_first & at_second) != 0;
}
_Static_assert(RECORDS_MAX == 2, "record_has_two_offsets looks at two offsets");

// A move that raised the minimum would stop the writes of a partition whose other replica is away. One that
// lowered it early would let three replicas acknowledge a record that only one has.
static bool minimum_ignores_the_factor(const struct state *s)
{
    const struct metadata *m = &s->metadata;
    int promised = set_count(set_minus(m->replicas, m->adding)) >= 3 ? 2 : 1;
    return m->min_isr == MIN_ISR_BY_FACTOR && m->leader != NOBODY &&
           min_isr_effective(m->min_isr, set_count(m->replicas), m->uncounted) != promised;
}

// ---- a partition gets a leader ----------------------------------------------------------------------------
static bool can_change_metadata(const struct state *s, struct request r)
{
    const struct decisions *all = decisions_of(s, r);
    for (size_t i = 0; i < all->count; i++)
        if (memcmp(&all->items[i].metadata, &s->metadata, sizeof s->metadata) != 0)
            return true;
    return false;
}

// Whether a running broker still has something to tell the controller, or an absent one's session matters.
static bool awaits_broker(const struct state *s, broker_id id)
{
    const struct metadata *m = &s->metadata;
    if (set_has(m->fenced, id))
        return can_change_metadata(s, request_of(REQUEST_EXPIRE_SESSION, id));
    bool owes_answer = m->has_survey && m->notes[id].answer.source != ANSWER_OF_THIS_PROCESS;
    return set_has(m->replicas, id) && (s->replicas[id].must_report_loss || owes_answer);
}

static bool is_at_rest(const struct state *s)
{
    FOR_EACH_BROKER (id)
        if (awaits_broker(s, id))
            return false;
    return !can_change_metadata(s, (struct request){.kind = REQUEST_LAST_TICK});
}

// The controller must wait for an absent replica that may have the only copy of a record. That is so after a
// storage fault of another one, after it has led alone, and where producers use acks=1.
static int tolerated_absences(const struct state *s)
{
    return storage_faults(s) > 0 || s->history.has_led_alone || bound.planned ? 0 : 1;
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
    if (leader_lacks_acknowledged(s))
        return "The leader lacks a record that was acknowledged with acks=1, although nothing has failed.";
    if (end_goes_back(s))
        return "The leader tells readers that the log ends before a committed record.";
    if (replicas_disagree(s))
        return "A replica has other records than the committed ones below its high watermark.";
    if (record_has_two_offsets(s))
        return "A follower has appended a record without the one before it.";
    if (minimum_ignores_the_factor(s))
        return "The minimum ISR does not go by the replicas that the partition has without those of a move.";
    if (stays_leaderless(s))
        return "The partition stays without a leader, although a running replica has every committed record.";
    return NULL;
}
