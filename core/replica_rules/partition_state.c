// SPDX-License-Identifier: Apache-2.0
// Roles, ISR and high watermark of one partition replica, as a pure state machine.
#include "core/replica_rules/partition_state.h"

#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/metadata/demotion.h"
#include "core/metadata/min_isr.h"
#include "core/protocol/gen/errors.h"

#define DEFAULT_LAG_MS 30000      // replica.lag.time.max.ms
#define RECENT_FETCHES_PER_LAG 10 // a fetch is recent for 3 s by default

static bool contains(const broker_id *ids, int32_t count, broker_id id)
{
    for (int32_t i = 0; i < count; i++) {
        if (ids[i] == id) {
            return true;
        }
    }
    return false;
}

static void replace_ids(broker_id **to, int32_t *to_count, const broker_id *from, int32_t count)
{
    if (*to_count != count || *to == NULL) {
        *to = count > 0 ? mem_realloc(*to, (size_t)count * sizeof **to) : (mem_free(*to), NULL);
        *to_count = count;
    }
    for (int32_t i = 0; i < count; i++) {
        (*to)[i] = from[i];
    }
}

static struct replica_progress *find_other(const struct partition_state *s, broker_id id)
{
    for (int32_t i = 0; i < s->others_count; i++) {
        if (s->others[i].id == id) {
            return &s->others[i];
        }
    }
    return NULL;
}

static void check_offsets(const struct partition_state *s)
{
    MUST(s->log_start <= s->high_watermark);
    MUST(s->high_watermark <= s->log_end);
    MUST(s->epoch_start <= s->log_end);
}

static void check_members(const struct partition_state *s)
{
    for (int32_t i = 0; i < s->isr_count; i++) {
        MUST(contains(s->replicas, s->replicas_count, s->isr[i]));
    }
    for (int32_t i = 0; i < s->pending_isr_count; i++) {
        MUST(contains(s->isr, s->isr_count, s->pending_isr[i]));
    }
    MUST(s->isr_change != ISR_EXPANDING || find_other(s, s->pending_member) != NULL);
    MUST(s->role == REPLICA_LEADER || (s->others_count == 0 && s->isr_change == ISR_SETTLED));
}

static void raise_high_watermark(struct partition_state *s, log_offset mark)
{
    MUST(mark > s->high_watermark);
    for (int32_t i = 0; i < s->others_count; i++) {
        MUST(s->others[i].log_end >= mark || !partition_state_in_maximal_isr(s, s->others[i].id));
    }
    s->high_watermark = mark;
    check_offsets(s);
}

void partition_state_init(struct partition_state *s, broker_id self, log_offset log_start, log_offset log_end,
                          log_offset high_watermark)
{
    MUST(log_start >= 0 && log_start <= log_end);
    *s = (struct partition_state){.role = REPLICA_NONE,
                                  .self = self,
                                  .leader = -1,
                                  .epoch = -1,
                                  .partition_epoch = -1,
                                  .min_isr = 1,
                                  .hand_over = {.successor = -1, .predecessor = -1},
                                  .lag_ms_max = DEFAULT_LAG_MS,
                                  .epoch_start = -1,
                                  .log_start = log_start,
                                  .unchecked_start = log_start,
                                  .log_end = log_end,
                                  .unsynced_from = INT64_MAX};
    s->high_watermark = high_watermark < log_start ? log_start
                        : high_watermark > log_end ? log_end
                                                   : high_watermark;
}

void partition_state_fini(struct partition_state *s)
{
    mem_free(s->replicas);
    mem_free(s->isr);
    mem_free(s->elr);
    mem_free(s->pending_isr);
    mem_free(s->others);
    *s = (struct partition_state){0};
}

bool partition_state_in_isr(const struct partition_state *s, broker_id id)
{
    return contains(s->isr, s->isr_count, id);
}

bool partition_state_in_elr(const struct partition_state *s, broker_id id)
{
    return contains(s->elr, s->elr_count, id);
}

bool partition_state_others_in_elr(const struct partition_state *s)
{
    return s->elr_count > (partition_state_in_elr(s, s->self) ? 1 : 0);
}

bool partition_state_in_maximal_isr(const struct partition_state *s, broker_id id)
{
    // While shrinking the committed ISR is the larger one, while expanding the proposed one.
    return partition_state_in_isr(s, id) || (s->isr_change == ISR_EXPANDING && s->pending_member == id);
}

int32_t partition_state_min_isr(const struct partition_state *s)
{
    return min_isr_effective(s->min_isr, s->replicas_count, s->uncounted);
}

static bool is_kept_out(const struct partition_state *s, const struct replica_progress *o)
{
    if (o->standing.silent || o->disk_full) {
        return true;
    }
    return demotion_leaves_isrs(o->demotion) ? isr_spares_demoted(s, o->id)
                                             : o->standing.barred && isr_has_enough_members(s);
}

static bool waits_for(const struct partition_state *s, const struct replica_progress *o, time_ms now)
{
    bool keeps_up = o->eligible && o->kept_up && now - o->caught_up_ms <= s->lag_ms_max &&
                    o->epoch == o->registered_epoch && !is_kept_out(s, o);
    return keeps_up || partition_state_in_maximal_isr(s, o->id);
}

bool partition_state_waits_for(const struct partition_state *s, broker_id id, time_ms now)
{
    const struct replica_progress *o = find_other(s, id);
    return o != NULL && waits_for(s, o, now);
}

bool partition_state_is_demoted(const struct partition_state *s, broker_id id)
{
    const struct replica_progress *o = find_other(s, id);
    return o != NULL && demotion_leaves_isrs(o->demotion);
}

bool partition_state_refetches(const struct partition_state *s, broker_id id)
{
    const struct replica_progress *o = find_other(s, id);
    return o != NULL && o->refetches;
}

// KIP-966: nothing becomes visible while the ISR is below its minimum. Replicas that keep up count although
// they are not in the ISR yet, so that joining it is not a race against a moving mark.
static bool advance_high_watermark(struct partition_state *s, time_ms now)
{
    check_offsets(s);
    if (s->role != REPLICA_LEADER || partition_state_under_min_isr(s)) {
        return false;
    }
    log_offset mark = s->log_end < s->unsynced_from ? s->log_end : s->unsynced_from;
    for (int32_t i = 0; i < s->others_count; i++) {
        const struct replica_progress *o = &s->others[i];
        if (o->log_end < mark && waits_for(s, o, now)) {
            mark = o->log_end;
        }
    }
    if (mark <= s->high_watermark) {
        return false;
    }
    // One that is kept out of the ISR can fall far behind within the lag time. If it still counted as keeping
    // up when its demotion ends, all writes would wait until it had copied that backlog.
    for (int32_t i = 0; i < s->others_count; i++) {
        s->others[i].kept_up &= s->others[i].log_end >= mark;
    }
    raise_high_watermark(s, mark);
    return true;
}

bool partition_state_refresh(struct partition_state *s, time_ms now)
{
    for (int32_t i = 0; i < s->others_count; i++) {
        if (s->others[i].caught_up_ms > now) { // the clock was set back
            s->others[i].caught_up_ms = now;
        }
    }
    return advance_high_watermark(s, now);
}

void partition_state_drop_proposal(struct partition_state *s)
{
    for (int32_t i = 0; i < s->others_count; i++) {
        if (partition_state_in_isr(s, s->others[i].id)) {
            s->others[i].removal_reason = ISR_REMOVAL_NONE;
        }
    }
    s->isr_change = ISR_SETTLED;
    s->pending_member = -1;
    mem_free(s->pending_isr);
    s->pending_isr = NULL;
    s->pending_isr_count = 0;
}

// Keeps what is known of replicas that stay; within an epoch their progress stays true.
static void rebuild_others(struct partition_state *s, bool new_epoch)
{
    struct replica_progress *old = s->others;
    int32_t old_count = s->others_count;
    int32_t count = 0;
    for (int32_t i = 0; i < s->replicas_count; i++) {
        count += s->replicas[i] != s->self;
    }
    struct replica_progress *fresh = count > 0 ? mem_calloc((size_t)count, sizeof *fresh) : NULL;
    int32_t at = 0;
    for (int32_t i = 0; i < s->replicas_count; i++) {
        if (s->replicas[i] == s->self) {
            continue;
        }
        struct replica_progress *o = &fresh[at++];
        *o = (struct replica_progress){.id = s->replicas[i],
                                       .epoch = -1,
                                       .registered_epoch = -1,
                                       .log_end = -1,
                                       .sent_end = -1,
                                       .log_start = -1,
                                       .count.end = -1,
                                       .leader_end_at_fetch = -1};
        for (int32_t k = 0; k < old_count; k++) {
            if (old[k].id != o->id) {
                continue;
            }
            if (new_epoch) {
                o->eligible = old[k].eligible;
                o->registered_epoch = old[k].registered_epoch;
            } else {
                *o = old[k];
            }
        }
    }
    mem_free(old);
    s->others = fresh;
    s->others_count = count;
}

// Members of the ISR get the lag time anew from here, as they were in sync under the leader before.
static void start_lag_clocks(struct partition_state *s, time_ms now)
{
    for (int32_t i = 0; i < s->others_count; i++) {
        if (partition_state_in_isr(s, s->others[i].id) && s->others[i].caught_up_ms == 0) {
            s->others[i].caught_up_ms = now;
        }
    }
}

// The metadata comes from another node: an ISR member that is no replica is left out.
static void set_isr(struct partition_state *s, const struct partition_assignment *a)
{
    replace_ids(&s->elr, &s->elr_count, a->elr, a->elr_count);
    replace_ids(&s->isr, &s->isr_count, a->isr, a->isr_count);
    s->isr_count = 0;
    for (int32_t i = 0; i < a->isr_count; i++) {
        if (contains(a->replicas, a->replicas_count, a->isr[i])) {
            s->isr[s->isr_count++] = a->isr[i];
        }
    }
}

// Of a leader whose epoch ends now.
static struct unacknowledged_tail unacknowledged_tail_of(const struct partition_state *s)
{
    log_offset from = s->high_watermark > s->epoch_start ? s->high_watermark : s->epoch_start;
    return (struct unacknowledged_tail){s->epoch + 1, from > s->lease.early_end ? from : s->lease.early_end};
}

static enum partition_change assign(struct partition_state *s, const struct partition_assignment *a,
                                    time_ms now)
{
    MUST(a->replicas_count >= 0 && a->isr_count >= 0);
    if (a->epoch < s->epoch || a->partition_epoch <= s->partition_epoch) {
        return PARTITION_CHANGE_NONE;
    }
    bool new_epoch = a->epoch > s->epoch || s->role == REPLICA_NONE;
    bool lead = a->leader == s->self;
    if (new_epoch && s->role == REPLICA_LEADER && s->others_count > 0) { // an only replica notes no early_end
        s->unacknowledged = unacknowledged_tail_of(s);
    }
    replace_ids(&s->replicas, &s->replicas_count, a->replicas, a->replicas_count);
    s->uncounted = a->uncounted;
    set_isr(s, a);
    partition_state_drop_proposal(s);
    if (lead && s->leader != s->self) {
        s->hand_over.predecessor = s->leader;
    }
    s->leader = a->leader;
    s->epoch = a->epoch;
    s->partition_epoch = a->partition_epoch;
    s->recovering = a->recovering;
    if (!new_epoch) {
        if (s->role == REPLICA_LEADER) {
            rebuild_others(s, false);
            start_lag_clocks(s, now);
            (void)advance_high_watermark(s, now);
        }
        return PARTITION_CHANGE_ISR;
    }
    if (!lead) {
        s->role = REPLICA_FOLLOWER;
        // A leader that was fenced may be elected again, and must then know what the others lack.
        if (a->leader >= 0) {
            s->lease.early_end = 0;
        }
        s->hand_over.successor = -1;
        s->epoch_start = -1;
        mem_free(s->others);
        s->others = NULL;
        s->others_count = 0;
        return PARTITION_CHANGE_FOLLOWER;
    }
    s->role = REPLICA_LEADER;
    s->epoch_start = s->log_end;
    s->lease = (struct ack_lease){.early_end = s->lease.early_end};
    s->sync_timer = (struct copy_timer){0};
    rebuild_others(s, true);
    start_lag_clocks(s, now);
    (void)advance_high_watermark(s, now);
    return PARTITION_CHANGE_LEADER;
}

enum partition_change partition_state_apply(struct partition_state *s, const struct partition_assignment *a,
                                            time_ms now)
{
    enum partition_change change = assign(s, a, now);
    check_members(s);
    check_offsets(s);
    return change;
}

// A follower that restarts after a crash leaves the ISR and the ELR. A leader that has not heard so would
// still commit records with its fetches, although no election waits for that copy. So the new process has to
// ask again.
bool partition_state_refuses_fetch(const struct partition_state *s, broker_id id, broker_epoch epoch)
{
    const struct replica_progress *o = find_other(s, id);
    if (o == NULL || epoch < 0 || o->registered_epoch < 0) {
        return false;
    }
    return epoch < o->registered_epoch ||
           (epoch > o->registered_epoch && partition_state_in_maximal_isr(s, id));
}

// Producers must not wait for a returning follower only because it was in sync shortly before it left.
static void forget_that_it_kept_up(struct replica_progress *o)
{
    o->kept_up = false;
    o->timer = (struct copy_timer){0};
    o->leader_end_at_fetch = -1;
}

void partition_state_set_broker(struct partition_state *s, broker_id id, bool eligible,
                                broker_epoch registered_epoch)
{
    struct replica_progress *o = find_other(s, id);
    if (o != NULL) {
        if (o->eligible && !eligible) {
            forget_that_it_kept_up(o);
        }
        o->eligible = eligible;
        o->registered_epoch = registered_epoch;
    }
}

void partition_state_set_standing(struct partition_state *s, broker_id id, struct follower_standing standing)
{
    struct replica_progress *o = find_other(s, id);
    if (o != NULL) {
        if (standing.silent) {
            forget_that_it_kept_up(o);
        }
        o->standing = standing;
    }
}

void partition_state_set_disk_full(struct partition_state *s, broker_id id)
{
    struct replica_progress *o = find_other(s, id);
    if (o != NULL) {
        o->disk_full = o->log_end < s->log_end;
    }
}

void partition_state_sent(struct partition_state *s, broker_id id, size_t bytes)
{
    struct replica_progress *o = find_other(s, id);
    if (o != NULL) {
        o->count.sent = (int64_t)bytes;
    }
}

bool partition_state_appended(struct partition_state *s, log_offset log_end, time_ms now)
{
    MUST(log_end >= s->log_end);
    // A fetch session does not read idle partitions, so a follower at the log end was caught up until now.
    for (int32_t i = 0; i < s->others_count; i++) {
        struct replica_progress *o = &s->others[i];
        bool in_sync = partition_state_in_maximal_isr(s, o->id);
        if (o->log_end == s->log_end && in_sync) {
            o->caught_up_ms = now;
        }
        if (o->log_end < log_end && (in_sync || demotion_leaves_isrs(o->demotion) || waits_for(s, o, now))) {
            copy_timer_start(&o->timer, log_end, now);
        }
    }
    if (s->unsynced_from < log_end) {
        copy_timer_start(&s->sync_timer, log_end, now);
    }
    s->log_end = log_end;
    return advance_high_watermark(s, now);
}

bool partition_state_synced(struct partition_state *s, log_offset unsynced_from, time_ms now)
{
    s->unsynced_from = unsynced_from;
    copy_timer_reached(&s->sync_timer, unsynced_from, s->log_end, now);
    return advance_high_watermark(s, now);
}

bool partition_state_set_min_isr(struct partition_state *s, int32_t min_isr, time_ms now)
{
    s->min_isr = min_isr;
    return advance_high_watermark(s, now);
}

// The backlog is what a follower must copy beyond the high watermark before it is in sync: the records that
// were acknowledged with acks=1, and the whole log while the minimum keeps the high watermark from moving.
// Appends that wait for acks=all are no part of it, since there may always be more of them than a fetch
// holds.
static log_offset backlog_end(const struct partition_state *s)
{
    return partition_state_under_min_isr(s) || s->lease.early_end > s->log_end ? s->log_end
                                                                               : s->lease.early_end;
}

// Under steady load the backlog grows between any two fetches, and a follower would never reach its end. So
// it is enough to have what was there at the fetch before, if that was recent. A stopping leader
// makes no such allowance, since the controller may elect a new member at any moment.
static bool has_backlog(const struct partition_state *s, const struct replica_progress *o, log_offset offset,
                        time_ms now)
{
    bool recent =
        o->leader_end_at_fetch >= 0 && now - o->last_fetch_ms <= s->lag_ms_max / RECENT_FETCHES_PER_LAG;
    return offset >= backlog_end(s) || (recent && offset >= o->backlog_at_fetch && !s->hand_over.stopping);
}

// A follower with several fetches in flight is always a round trip behind. If each fetch were judged by the
// log end at the one before, it would never count as caught up under load. So a log end that has been sent
// whole stays the measure until the follower reports it. One that was not sent whole is replaced, as in
// Kafka.
static bool measure_is_on_its_way(const struct replica_progress *o)
{
    return o->log_end < o->leader_end_at_fetch && o->leader_end_at_fetch <= o->sent_end;
}

bool partition_state_fetched(struct partition_state *s, broker_id id, broker_epoch epoch, log_offset offset,
                             log_offset sent_end, log_offset follower_log_start, time_ms now)
{
    struct replica_progress *o = find_other(s, id);
    if (s->role != REPLICA_LEADER || o == NULL || offset > s->log_end || (epoch >= 0 && epoch < o->epoch)) {
        return false;
    }
    if (epoch != o->epoch) {
        forget_that_it_kept_up(o);
    }
    // Caught up is judged by what was there at the fetch before: a follower that keeps up under load stays.
    if (offset >= s->log_end) {
        o->kept_up = true;
        o->caught_up_ms = now;
    } else if (o->last_fetch_ms > 0 && offset >= o->leader_end_at_fetch && o->leader_end_at_fetch >= 0) {
        o->kept_up = true;
        o->caught_up_ms = o->caught_up_ms > o->last_fetch_ms ? o->caught_up_ms : o->last_fetch_ms;
    }
    copy_timer_reached(&o->timer, offset, s->log_end, now);
    o->count.copied += sent_end > o->sent_end ? o->count.sent : 0;
    bool was_sent = o->refetches || o->count.sent > 0 || o->sent_end > sent_end;
    o->refetches = offset == o->log_end && offset == sent_end && was_sent;
    o->count.sent = 0;
    o->disk_full = o->disk_full && offset == o->log_end;
    o->lacks_backlog = !has_backlog(s, o, offset, now);
    o->epoch = epoch;
    o->log_end = offset;
    o->sent_end = sent_end;
    o->log_start = follower_log_start;
    if (!measure_is_on_its_way(o)) {
        o->backlog_at_fetch = backlog_end(s);
        o->leader_end_at_fetch = s->log_end;
        o->last_fetch_ms = now;
    }
    return advance_high_watermark(s, now);
}

bool partition_state_learned(struct partition_state *s, log_offset log_end, log_offset high_watermark,
                             bool may_fall)
{
    MUST(log_end >= s->log_end);
    s->log_end = log_end;
    log_offset before = s->high_watermark;
    log_offset mark = high_watermark < log_end ? high_watermark : log_end;
    log_offset lowest = may_fall ? s->log_start : before;
    s->high_watermark = mark > lowest ? mark : lowest;
    check_offsets(s);
    return s->high_watermark != before;
}

void partition_state_truncated(struct partition_state *s, log_offset log_end)
{
    s->cuts++;
    s->log_end = log_end;
    if (s->epoch_start > log_end) { // of a leader whose log was damaged
        s->epoch_start = log_end;
    }
    if (s->log_start > log_end) {
        s->log_start = log_end;
    }
    if (s->unchecked_start > log_end) { // the log may still start above the leader's
        s->unchecked_start = log_end;
    }
    if (s->high_watermark > log_end) {
        s->high_watermark = log_end;
    }
    check_offsets(s);
}

static void forget_followers(struct partition_state *s, time_ms now)
{
    s->epoch_start = s->role == REPLICA_LEADER ? s->log_end : -1;
    for (int32_t i = 0; i < s->others_count; i++) {
        s->others[i].log_end = s->others[i].sent_end = -1;
        s->others[i].caught_up_ms = 0;
        forget_that_it_kept_up(&s->others[i]);
    }
    start_lag_clocks(s, now);
}

void partition_state_cut(struct partition_state *s, log_offset log_end, time_ms now)
{
    partition_state_truncated(s, log_end);
    forget_followers(s, now);
}

void partition_state_replaced(struct partition_state *s, log_offset log_start, log_offset log_end,
                              time_ms now)
{
    MUST(log_start >= 0 && log_start <= log_end);
    s->log_start = s->unchecked_start = log_start;
    s->high_watermark = s->high_watermark < log_start ? log_start : s->high_watermark;
    partition_state_truncated(s, log_end);
    forget_followers(s, now);
    (void)advance_high_watermark(s, now);
}

void partition_state_committed(struct partition_state *s, log_offset offset)
{
    if (offset > s->high_watermark && offset <= s->log_end) {
        s->high_watermark = offset;
    }
}

bool partition_state_log_start(struct partition_state *s, log_offset log_start)
{
    if (log_start <= s->log_start) {
        return false;
    }
    s->log_start = log_start;
    if (s->log_end < log_start) {
        s->log_end = log_start;
    }
    bool moves = s->high_watermark < log_start;
    if (moves) {
        s->high_watermark = log_start;
    }
    check_offsets(s);
    return moves;
}

bool partition_state_may_expand(const struct partition_state *s, broker_id id)
{
    const struct replica_progress *o = find_other(s, id);
    return s->role == REPLICA_LEADER && o != NULL && s->isr_change == ISR_SETTLED &&
           !partition_state_in_isr(s, id) && o->eligible && !is_kept_out(s, o) &&
           (o->epoch == -1 || o->epoch == o->registered_epoch) && o->log_end >= s->high_watermark &&
           o->log_end >= s->epoch_start && !o->lacks_backlog &&
           (o->log_start < 0 || o->log_start >= s->log_start);
}

int32_t partition_state_shrunk_isr(const struct partition_state *s, time_ms now, int64_t lag_ms,
                                   broker_id *out)
{
    int32_t left = 0;
    for (int32_t i = 0; i < s->isr_count; i++) {
        const struct replica_progress *o = find_other(s, s->isr[i]);
        bool lags = o != NULL && o->log_end != s->log_end && now - o->caught_up_ms > lag_ms;
        if (!lags || s->isr_change != ISR_SETTLED || s->role != REPLICA_LEADER) {
            out[left++] = s->isr[i];
        }
    }
    return left;
}

void partition_state_propose_expand(struct partition_state *s, broker_id id)
{
    MUST(s->isr_change == ISR_SETTLED);
    s->isr_change = ISR_EXPANDING;
    s->pending_member = id;
    check_members(s);
}

void partition_state_propose_shrink(struct partition_state *s, const broker_id *isr, int32_t isr_count)
{
    MUST(s->isr_change == ISR_SETTLED);
    s->isr_change = ISR_SHRINKING;
    replace_ids(&s->pending_isr, &s->pending_isr_count, isr, isr_count);
    check_members(s);
}

void partition_state_note_removal(struct partition_state *s, enum isr_removal_reason reason, time_ms now)
{
    MUST(s->isr_change == ISR_SHRINKING);
    for (int32_t i = 0; i < s->others_count; i++) {
        struct replica_progress *o = &s->others[i];
        if (partition_state_in_isr(s, o->id) && !contains(s->pending_isr, s->pending_isr_count, o->id)) {
            o->removal_reason = reason;
            o->removed_at = now;
        }
    }
}

int32_t partition_state_proposed_isr(const struct partition_state *s, broker_epoch own_epoch,
                                     struct isr_member *out)
{
    MUST(s->isr_change != ISR_SETTLED);
    bool expands = s->isr_change == ISR_EXPANDING;
    const broker_id *kept = expands ? s->isr : s->pending_isr;
    int32_t count = expands ? s->isr_count + 1 : s->pending_isr_count;
    for (int32_t i = 0; i < count; i++) {
        broker_id id = i < s->isr_count ? kept[i] : s->pending_member;
        const struct replica_progress *o = find_other(s, id);
        out[i] = (struct isr_member){id, o != NULL ? o->epoch : own_epoch};
    }
    return count;
}

enum isr_outcome partition_state_outcome(int16_t error)
{
    switch (error) {
    case KE_NONE:
    case KE_FENCED_LEADER_EPOCH:
    case KE_INVALID_UPDATE_VERSION:
    case KE_NEW_LEADER_ELECTED:
    case KE_UNKNOWN_TOPIC_ID:
    case KE_UNKNOWN_TOPIC_OR_PARTITION:
        return ISR_OUTCOME_IN_METADATA;
    case KE_INELIGIBLE_REPLICA:
    case KE_OPERATION_NOT_ATTEMPTED:
    case KE_INVALID_REQUEST:
        return ISR_OUTCOME_REFUSED;
    default:
        return ISR_OUTCOME_UNKNOWN;
    }
}

bool partition_state_knows_end(const struct partition_state *s)
{
    return s->role != REPLICA_LEADER || s->high_watermark >= s->epoch_start;
}

log_offset partition_state_low_watermark(const struct partition_state *s)
{
    log_offset low = s->log_start;
    for (int32_t i = 0; i < s->others_count; i++) {
        const struct replica_progress *o = &s->others[i];
        // A follower with a full disk may be unable to save its start, and would hold up every deletion.
        // Outside the ISR it cannot be elected, so it is not waited for.
        bool can_follow = o->eligible && !demotion_has_fault(o->demotion) && !o->disk_full;
        if ((can_follow || partition_state_in_maximal_isr(s, o->id)) && o->log_start < low) {
            low = o->log_start;
        }
    }
    return low;
}
