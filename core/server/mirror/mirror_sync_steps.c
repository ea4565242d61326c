// SPDX-License-Identifier: Apache-2.0
// Decides from a round's findings when a switch (core/metadata/mirror/mirror_switches.h) goes on to its next
// phase.
#include "core/base/hash.h"
#include "core/server/mirror/mirror_sync_priv.h"

#define LEVEL_ROUNDS 2       // in a row without an obstacle; all but the first are thorough
#define GONE_US 2000000      // outlasts answers from a broker that is behind
#define CLOSE_BEHIND_MS 3000 // before a fence, so that writes pause only briefly

static void go_to(struct sync_task *t, enum switch_phase phase)
{
    const struct sync_round *r = &t->round;
    struct kp_commit_mirror_request q = {.promote = phase == SWITCH_APPLYING};
    if (q.promote)
        q.caught_up = mirror_switch_digest(r->image, &r->mirror, &r->sw);
    else
        q.switch_phase = (int8_t)phase;
    sync__commit(t, &q);
}

static bool is_covered(const struct sync_task *t, const struct sync_topic *topic)
{
    return mirror_switch_covers(&t->round.sw, topic->name);
}

bool sync__is_promoting(const struct sync_task *t, const struct sync_topic *topic)
{
    return t->state == MIRROR_DRAINING && topic->local.ours && is_covered(t, topic);
}

// ---- the source's half

static bool has_promoted_any(const struct sync_round *r)
{
    for (size_t i = 0; i < r->topics_count; i++)
        if (r->topics[i]->source.offered && r->topics[i]->local.waiting > 0 && !r->topics[i]->source.mirrors)
            return true;
    return false;
}

// The id is the version at which the standby began the switch, so a later one proves that it has ended it.
void sync__step_give(struct sync_task *t)
{
    const struct sync_round *r = &t->round;
    const struct sync_peer *peer = &r->peer;
    if (r->sw.phase == SWITCH_UNDOING)
        return;
    if (peer->in_switch && peer->phase >= SWITCH_DONE)
        go_to(t, peer->phase);
    else if (peer->in_switch && peer->phase == SWITCH_READY && r->sw.phase == SWITCH_FENCING)
        go_to(t, SWITCH_RELEASED);
    else if (!peer->in_switch && peer->version > r->sw.id && peer->phase != SWITCH_APPLYING)
        go_to(t, has_promoted_any(r) ? SWITCH_DONE : SWITCH_UNDONE);
}

// ---- the checks before a fence

// Under load some transaction is always open, so only those count that were open at the first look.
void sync__note_progress(struct sync_task *t, const struct sync_topic *topic,
                         const mirror_partition_report *in)
{
    if (t->round.sw.phase != SWITCH_CHECKING)
        return;
    struct sync_partition *p = sync__partition(topic, in->partition_index);
    p->lags = in->lag_ms < 0 || in->lag_ms > CLOSE_BEHIND_MS;
    for (int32_t i = 0; i < in->transactions_count; i++) {
        uint64_t key =
            hash_pair(topic->name.data, topic->name.len,
                      ((uint64_t)in->transactions[i].first_offset << 20) + (uint64_t)in->partition_index);
        if (!t->knows_transactions)
            (void)hmap_put_u64(&t->transactions, key, t);
        p->old_transaction |= hmap_get_u64(&t->transactions, key) != NULL;
    }
}

// Each of these says what a partition waits for, as the end of a sentence; NULL if nothing.

static const char *wait_before_fence(struct sync_task *t, const struct sync_partition *p)
{
    if (!slice_equal_str(p->state, "copying") || p->source_end < 0)
        return sync_partition_wait(p, false, &t->batch);
    if (p->lags)
        return "is more than 3 s behind";
    return p->old_transaction ? "has a transaction that stays open; see 'kraft-admin txn list' at the source"
                              : NULL;
}

static const char *wait_of_copy(struct sync_task *t, const struct sync_topic *topic, int32_t index,
                                const struct mirrored_partition *stored)
{
    const struct sync_round *r = &t->round;
    const struct sync_partition *p = &topic->partitions[index];
    if (stored->cut_epoch >= 0 && !stored->cut_done)
        return "has not been cut yet";
    if (r->sw.phase == SWITCH_CHECKING)
        return wait_before_fence(t, p);
    if (r->sw.id < 0 && topic->source.taken_back)
        return "was made writable again at the source, which ends the switch; run 'kraft-admin mirror "
               "resume'";
    if (r->sw.kind == SWITCH_PROMOTE && r->peer.may_lift_fence)
        return "is read-only at the source only until another switch is undone there";
    return sync_partition_wait(p, r->switching || r->sw.kind == SWITCH_TAKE, &t->batch);
}

static const char *wait_of_promoted(struct sync_task *t, const struct sync_topic *topic,
                                    const struct mirrored_partition *stored)
{
    if (stored->mode == MIRROR_MODE_PROMOTED && stored->fork_offset < 0)
        return "has not stored its fork yet";
    bool has_original = topic->source.partitions > 0 && uuid_equal(topic->source.id, topic->local.source_id);
    if (t->round.sw.phase == SWITCH_CHECKING || !has_original || topic->source.mirrors)
        return NULL;
    return "is not read-only at the source yet";
}

// Lists what the partitions of the switch wait for, and adds up their ends at the source.
static bool is_level(struct sync_task *t, uint64_t *ends)
{
    const struct sync_round *r = &t->round;
    bool level = !r->changed, all_answered = true;
    for (size_t i = 0; i < r->topics_count; i++) {
        const struct sync_topic *topic = r->topics[i];
        if (!(topic->local.ours || (topic->local.promoted && r->sw.kind == SWITCH_TAKE)) ||
            !is_covered(t, topic))
            continue;
        for (int32_t j = 0; j < topic->local.partitions; j++) {
            struct mirrored_partition stored =
                mirrored_partition_of(r->image, topic->local.id, &topic->local.origin, j);
            const char *wait =
                topic->local.ours ? wait_of_copy(t, topic, j, &stored) : wait_of_promoted(t, topic, &stored);
            if (wait)
                sync__note(t, "partition " SLICE_FMT "-%d %s", SLICE_ARG(topic->name), j, wait);
            level &= !wait;
            *ends += topic->local.ours ? (uint64_t)topic->partitions[j].source_end : 0;
            all_answered &= !topic->local.ours || slice_equal_str(topic->partitions[j].state, "copying");
        }
    }
    t->knows_transactions |= all_answered;
    return level;
}

// Without a fence, only time shows that the source's producers have stopped.
static bool is_silent(struct sync_task *t, bool level, uint64_t ends)
{
    const struct sync_round *r = &t->round;
    mono_us now = node_now(t->home->requests.loop);
    if (ends != t->level_sum || t->level_since == 0) {
        t->level_since = now;
        t->level = 0;
    }
    t->level_sum = ends;
    if (r->sw.kind != SWITCH_PROMOTE || r->switching ||
        now - t->level_since >= (mono_us)r->sw.quiet_ms * 1000)
        return true;
    if (level)
        sync__note(t, "the source has not been without writes for %.4g s yet", (double)r->sw.quiet_ms / 1000);
    return false;
}

// A source that undoes its half may delete its mirror with it. It is always safe to give up here.
static bool has_source_given_up(struct sync_task *t)
{
    const struct sync_round *r = &t->round;
    bool had_joined = r->sw.phase != SWITCH_CHECKING;
    if (r->peer.in_switch || (had_joined && t->peer_seen == 0))
        t->peer_seen = r->started;
    if (r->peer.in_switch)
        return r->peer.phase == SWITCH_UNDONE;
    return (r->peer.forced && had_joined) || (t->peer_seen > 0 && r->started - t->peer_seen >= GONE_US);
}

// The ends are read last, so the groups of this round were copied with all records in place.
static void step_promotion(struct sync_task *t)
{
    const struct sync_round *r = &t->round;
    bool takes = r->sw.kind == SWITCH_TAKE;
    if (takes && has_source_given_up(t)) {
        go_to(t, SWITCH_UNDONE);
        return;
    }
    uint64_t ends = 0;
    bool level = is_level(t, &ends);
    if (r->sw.phase != SWITCH_CHECKING)
        level = is_silent(t, level, ends) && level;
    if (takes && !r->peer.in_switch && t->peer_seen == 0)
        sync__note(t, "the source does not know of the switch; run 'kraft-admin mirror reverse' again");
    t->level = level && (!takes || r->peer.in_switch) ? t->level + 1 : 0;
    if (t->level < LEVEL_ROUNDS)
        return;
    if (r->failed || r->refused)
        t->level = 0; // a lasting problem must not make every round a thorough one
    else if (r->sw.phase == SWITCH_CHECKING)
        go_to(t, SWITCH_DRAINING);
    else if (takes && r->sw.phase == SWITCH_DRAINING)
        go_to(t, SWITCH_READY);
    else if (!takes || r->peer.phase == SWITCH_RELEASED)
        go_to(t, SWITCH_APPLYING);
}

// ---- a discard

// A group may have read the records of the drill, whose offsets the source's records now take. So for a round
// the partitions count as before a failback's cut, with an unknown end.
void sync__mark_discarded(struct sync_task *t)
{
    struct sync_round *r = &t->round;
    for (size_t i = 0; i < r->topics_count; i++) {
        struct sync_topic *topic = r->topics[i];
        if (!topic->local.ours || !is_covered(t, topic))
            continue;
        for (int32_t j = 0; j < topic->local.partitions; j++) {
            struct mirrored_partition stored =
                mirrored_partition_of(r->image, topic->local.id, &topic->local.origin, j);
            if (stored.mode != MIRROR_MODE_COPY || stored.cut_epoch < 0 ||
                (r->sw.topics_count == 0 && stored.cut_kind != CUT_OF_DRILL))
                continue;
            topic->partitions[j].waiting = true;
            topic->partitions[j].source_fork = stored.cut_offset;
            topic->local.waiting++;
            r->waiting = true;
        }
    }
}

void sync__step(struct sync_task *t)
{
    const struct sync_round *r = &t->round;
    if (r->sw.phase <= SWITCH_READY)
        step_promotion(t);
    else if (r->local && !r->lowering_failed)
        go_to(t, SWITCH_DONE);
}
