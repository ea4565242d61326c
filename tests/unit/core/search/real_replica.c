// SPDX-License-Identifier: Apache-2.0
// Loads a replica into a struct partition_state, lets the decider act, and stores the result.
#include "tests/unit/core/search/real_replica.h"

#include <string.h>

#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/metadata/min_isr.h"
#include "core/replica_rules/divergence.h"
#include "core/replica_rules/fetch_pipeline.h"
#include "core/replica_rules/truncation.h"
#include "core/replica_rules/partition_state.h"

#define NOW_MS 1
#define LATER_MS 10000000 // by then the high watermark has stopped waiting for followers outside the ISR
#define BROKER_EPOCH 1    // of all brokers; `restarted` tells the processes apart
#define PARTITION_EPOCH 1 // of a leader, whether it is current or not

static broker_id *list_of(broker_set set, int32_t *count)
{
    broker_id *ids = mem_alloc(BROKERS_MAX * sizeof *ids);
    *count = set_to_list(set, 0, ids);
    return ids;
}

static void load_proposal(const struct leadership *l, struct partition_state *p)
{
    broker_id joining = set_only(set_minus(l->proposed, l->isr));
    if (joining != NOBODY) {
        p->isr_change = ISR_EXPANDING;
        p->pending_member = joining;
    } else if (l->proposed != 0) {
        p->isr_change = ISR_SHRINKING;
        p->pending_isr = list_of(l->proposed, &p->pending_isr_count);
    }
}

// Outside planned bounds any follower passes for eligible, since the leader may have missed its fencing. Each
// has just fetched while there was no backlog, so it joins the ISR as early as it ever can.
static void load_followers(const struct leadership *l, struct partition_state *p)
{
    p->others = mem_alloc(BROKERS_MAX * sizeof *p->others);
    FOR_EACH_BROKER (id)
        if (id != p->self && set_has(l->replicas, id))
            p->others[p->others_count++] = (struct replica_progress){.id = id,
                                                                     .eligible = !set_has(l->fenced, id),
                                                                     .epoch = BROKER_EPOCH,
                                                                     .registered_epoch = BROKER_EPOCH,
                                                                     .log_end = l->follower_ends[id],
                                                                     .log_start = -1,
                                                                     .last_fetch_ms = NOW_MS};
}

static void load(const struct state *s, broker_id id, struct partition_state *p)
{
    const struct replica *r = &s->replicas[id];
    const struct leadership *l = &r->leadership;
    partition_state_init(p, id, 0, r->log.end, r->high_watermark);
    if (bound.synced)
        p->unsynced_from = r->synced_end;
    p->leader = set_only(r->followed);
    if (!l->leads)
        return;
    p->role = REPLICA_LEADER;
    p->leader = id;
    p->epoch = r->epoch;
    p->partition_epoch = PARTITION_EPOCH;
    p->recovering = l->recovering;
    p->min_isr = l->min_isr;
    p->uncounted = l->uncounted;
    p->epoch_start = l->epoch_start;
    p->replicas = list_of(l->replicas, &p->replicas_count);
    p->isr = list_of(l->isr, &p->isr_count);
    if (l->elr != 0)
        p->elr = list_of(l->elr, &p->elr_count);
    p->lease.early_end = l->early_end;
    p->hand_over = (struct leader_hand_over){.successor = set_only(l->successor),
                                             .predecessor = set_only(r->followed),
                                             .stopping = r->phase != PHASE_RUNNING};
    load_proposal(l, p);
    load_followers(l, p);
}

static broker_set proposed_isr(const struct partition_state *p)
{
    struct isr_member members[BROKERS_MAX + 1];
    int32_t count = p->isr_change == ISR_SETTLED ? 0 : partition_state_proposed_isr(p, BROKER_EPOCH, members);
    broker_set isr = 0;
    for (int32_t i = 0; i < count; i++)
        isr |= set_of(members[i].id);
    return isr;
}

// Frees `p`, and notes what the leader has committed. Records that contradict earlier ones are left for the
// properties to find.
static void store_leader(struct state *s, struct partition_state *p)
{
    MUST(p->role == REPLICA_LEADER);
    (void)partition_state_refresh(p, LATER_MS);
    struct replica *r = &s->replicas[p->self];
    struct leadership *l = &r->leadership;
    r->high_watermark = (uint8_t)p->high_watermark;
    r->followed = set_of(p->hand_over.predecessor);
    *l = (struct leadership){.leads = true,
                             .is_current = l->is_current,
                             .recovering = p->recovering,
                             .min_isr = (int8_t)p->min_isr,
                             .uncounted = (uint8_t)p->uncounted,
                             .epoch_start = (uint8_t)p->epoch_start,
                             .replicas = set_of_list(p->replicas, p->replicas_count),
                             .isr = set_of_list(p->isr, p->isr_count),
                             .proposed = proposed_isr(p),
                             .restarted = p->isr_change == ISR_SETTLED ? 0 : l->restarted,
                             .pipeline = l->pipeline,
                             .elr = l->elr,
                             .fenced = l->fenced,
                             .successor = l->successor,
                             .early_end = (uint8_t)p->lease.early_end,
                             .disqualifies = l->proposed == 0
                                                 ? hand_over_disqualifies(p)
                                                 : l->disqualifies && p->isr_change != ISR_SETTLED};
    for (const struct replica_progress *o = p->others; o < p->others + p->others_count; o++)
        l->follower_ends[o->id] = o->log_end < 0 ? 0 : (uint8_t)o->log_end;
    partition_state_fini(p);
    struct log_copy committed = log_copy_prefix(r->log, r->high_watermark);
    if (log_copy_begins_with(committed, s->history.committed))
        s->history.committed = committed;
}

// ---- a leader ---------------------------------------------------------------------------------------------
// As in replica_apply.c, a higher minimum takes effect before the assignment, and a lower one after it.
void leader_apply_metadata(struct state *s, broker_id id)
{
    const struct metadata *m = &s->metadata;
    struct replica *r = &s->replicas[id];
    broker_id replicas[BROKERS_MAX], isr[BROKERS_MAX];
    struct partition_assignment assignment = {.leader = id,
                                              .epoch = s->epoch,
                                              .partition_epoch = PARTITION_EPOCH + !r->leadership.is_current,
                                              .recovering = m->recovering,
                                              .replicas = replicas,
                                              .replicas_count = set_to_list(m->replicas, 0, replicas),
                                              .uncounted = m->uncounted,
                                              .isr = isr,
                                              .isr_count = set_to_list(m->isr, 0, isr)};
    struct partition_state p;
    load(s, id, &p);
    if (min_isr_exceeds(m->min_isr, p.min_isr))
        (void)partition_state_set_min_isr(&p, m->min_isr, LATER_MS);
    if (partition_state_apply(&p, &assignment, LATER_MS) == PARTITION_CHANGE_LEADER)
        r->leadership.pipeline = (struct pipeline){0};
    (void)partition_state_set_min_isr(&p, m->min_isr, LATER_MS);
    r->epoch = s->epoch;
    r->leadership.is_current = true;
    if (bound.planned) {
        r->leadership.elr = m->elr;
        r->leadership.fenced = m->fenced & m->replicas;
        r->leadership.successor = m->successor;
    }
    store_leader(s, &p);
}

void leader_append(struct state *s, broker_id id)
{
    struct replica *r = &s->replicas[id];
    struct partition_state p;
    load(s, id, &p);
    uint8_t record = s->history.records++;
    s->record_epochs[record] = r->epoch;
    r->log.records[r->log.end++] = record;
    (void)partition_state_appended(&p, r->log.end, NOW_MS);
    store_leader(s, &p);
}

void leader_sync(struct state *s, broker_id id)
{
    struct replica *r = &s->replicas[id];
    struct partition_state p;
    load(s, id, &p);
    r->synced_end = r->log.end;
    (void)partition_state_synced(&p, r->synced_end, LATER_MS);
    store_leader(s, &p);
}

void leader_propose_shrink(struct state *s, broker_id id, broker_set isr)
{
    broker_id ids[BROKERS_MAX];
    struct partition_state p;
    load(s, id, &p);
    partition_state_propose_shrink(&p, ids, set_to_list(isr, 0, ids));
    store_leader(s, &p);
}

// A leader commits by its old ISR while it shrinks it, so a shrink needs to stay under way only for acks=1.
void leader_take_verdict(struct state *s, broker_id id, int16_t error)
{
    struct leadership *l = &s->replicas[id].leadership;
    bool matters = bound.planned || set_minus(l->proposed, l->isr) != 0;
    if (matters && partition_state_outcome(error) != ISR_OUTCOME_REFUSED)
        return;
    struct partition_state p;
    load(s, id, &p);
    partition_state_drop_proposal(&p);
    store_leader(s, &p);
}

bool leader_tells_end(const struct state *s, broker_id id)
{
    struct partition_state p;
    load(s, id, &p);
    bool tells = partition_state_knows_end(&p);
    partition_state_fini(&p);
    return tells;
}

// ---- a planned change of leader ----
// The time is one at which a named successor alone holds no answers.
void leader_acknowledge(struct state *s, broker_id id)
{
    const struct replica *r = &s->replicas[id];
    struct partition_state p;
    load(s, id, &p);
    log_offset end = hand_over_holds_acks(&p, HAND_OVER_HOLD_MS) ? ack_lease_replicated(&p) : p.log_end;
    for (log_offset offset = 0; offset < end; offset++) {
        uint8_t record = r->log.records[offset];
        if (s->record_epochs[record] == r->epoch) {
            ack_lease_acknowledged(&p, offset + 1);
            s->history.acknowledged |= (uint8_t)(1u << record);
        }
    }
    store_leader(s, &p);
}

bool leader_propose_named_successor(struct state *s, broker_id id)
{
    struct partition_state p;
    load(s, id, &p);
    broker_id successor = p.isr_change == ISR_SETTLED ? hand_over_named_successor(&p) : NOBODY;
    if (successor != NOBODY)
        partition_state_propose_shrink(&p, &successor, 1);
    store_leader(s, &p);
    return successor != NOBODY;
}

bool leader_prepare_stop(struct state *s, broker_id id, enum stop_clock clock)
{
    struct partition_state p;
    load(s, id, &p);
    p.hand_over.stopping = true;
    broker_id ids[BROKERS_MAX];
    int32_t count;
    int64_t waited_ms = clock == STOP_OVERDUE ? HAND_OVER_STOP_MS : HAND_OVER_STOP_MS - 1;
    enum stop_step step = hand_over_stop_step(&p, waited_ms, ids, &count);
    if (step == STOP_HAND_OVER || step == STOP_DISQUALIFY)
        partition_state_propose_shrink(&p, ids, count);
    store_leader(s, &p);
    return step == STOP_READY;
}

// ---- a fetch ----------------------------------------------------------------------------------------------
static struct epoch_end end_of_epoch(const struct state *s, struct log_copy log, leader_epoch epoch)
{
    int end = log.end;
    while (end > 0 && s->record_epochs[log.records[end - 1]] > epoch)
        end--;
    return (struct epoch_end){.epoch = end > 0 ? s->record_epochs[log.records[end - 1]] : epoch,
                              .offset = end};
}

static leader_epoch last_epoch_of(const struct state *s, struct log_copy log)
{
    return log.end > 0 ? s->record_epochs[log.records[log.end - 1]] : -1;
}

static bool diverges(const struct state *s, struct log_copy log, broker_id leader)
{
    leader_epoch last_epoch = last_epoch_of(s, log);
    return log.end > 0 && divergence_exists((struct epoch_end){last_epoch, log.end},
                                            end_of_epoch(s, s->replicas[leader].log, last_epoch));
}

static void truncate_follower(struct state *s, broker_id id, broker_id leader)
{
    struct replica *r = &s->replicas[id];
    struct follower_position at = {.epoch = r->epoch,
                                   .last_epoch = last_epoch_of(s, r->log),
                                   .log_end = r->log.end,
                                   .high_watermark = r->high_watermark};
    struct epoch_end leaders = end_of_epoch(s, s->replicas[leader].log, at.last_epoch);
    struct follower_response response = {
        .diverging_epoch = leaders.epoch, .diverging_end = leaders.offset, .purged_below = -1};
    struct follower_action action = follower_on_fetch(&at, &response, NULL);
    MUST(action.step == FOLLOWER_TRUNCATE);
    int end = (int)truncation_offset(&at, &action, end_of_epoch(s, r->log, action.epoch).offset);
    if (bound.late_flushes && r->untruncated.end == 0)
        r->untruncated = r->log;
    r->log = log_copy_prefix(r->log, end);
    if (r->high_watermark > end)
        r->high_watermark = (uint8_t)end;
    if (r->synced_end > end)
        r->synced_end = (uint8_t)end;
}

// Returns where the leader reads for that follower.
static int count_fetch(struct state *s, broker_id id, broker_id leader, int position,
                       struct fetch_cursor cursor)
{
    struct partition_state p;
    load(s, leader, &p);
    fetch_cursor_seek(&cursor, &p, position);
    (void)partition_state_fetched(&p, id, BROKER_EPOCH, position, cursor.offset, 0, NOW_MS);
    // The controller would refuse an outdated proposal, and meanwhile that would only delay commits.
    if (s->replicas[leader].leadership.is_current && partition_state_may_expand(&p, id))
        partition_state_propose_expand(&p, id);
    store_leader(s, &p);
    return (int)cursor.offset;
}

enum fetch_result follower_fetch(struct state *s, broker_id id, broker_id leader)
{
    struct replica *r = &s->replicas[id];
    r->epoch = s->replicas[leader].epoch;
    r->followed = set_of(leader);
    if (bound.synced)
        r->synced_end = r->log.end;
    if (diverges(s, r->log, leader)) {
        truncate_follower(s, id, leader);
        return FETCH_TRUNCATED;
    }
    (void)count_fetch(s, id, leader, r->log.end, FETCH_CURSOR_NONE);
    return FETCH_COUNTED;
}

static void append_response(struct state *s, broker_id id, broker_id leader, struct response response)
{
    struct replica *r = &s->replicas[id];
    struct partition_state p;
    load(s, id, &p);
    for (int offset = response.from; offset < response.to && r->log.end < RECORDS_MAX; offset++)
        r->log.records[r->log.end++] = s->replicas[leader].log.records[offset];
    (void)partition_state_learned(&p, r->log.end, response.high_watermark, false);
    r->high_watermark = (uint8_t)p.high_watermark;
    partition_state_fini(&p);
}

void follower_take_response(struct state *s, broker_id id, broker_id leader, int end)
{
    append_response(s, id, leader,
                    (struct response){.from = s->replicas[id].log.end,
                                      .to = (uint8_t)end,
                                      .high_watermark = s->replicas[leader].high_watermark});
}

// ---- a pipeline -------------------------------------------------------------------------------------------
// Only the order of serials matters, so every message is either outdated or has this one.
#define SERIAL 1

static void start_anew(struct pipeline *p)
{
    p->sent_end = -1;
    p->newest.is_outdated = p->has_position;
    for (int i = 0; i < p->fetches_count; i++)
        p->fetches[i].is_outdated = true;
    for (int i = 0; i < p->responses_count; i++)
        p->responses[i].is_outdated = true;
}

void follower_begin_pipeline(struct state *s, broker_id id, broker_id leader)
{
    s->replicas[id].epoch = s->replicas[leader].epoch;
    s->replicas[leader].leadership.pipeline = (struct pipeline){.follower = set_of(id), .sent_end = -1};
    follower_send_fetch(s, id, leader);
}

void follower_send_fetch(struct state *s, broker_id id, broker_id leader)
{
    struct pipeline *p = &s->replicas[leader].leadership.pipeline;
    struct follower_cursor cursor = {p->sent_end, SERIAL};
    struct log_copy log = s->replicas[id].log;
    p->fetches[p->fetches_count++] =
        (struct fetch){log, follower_cursor_ask(&cursor, log.end, SERIAL), false};
    p->sent_end = (int8_t)cursor.sent_end;
}

// Every read of the partition counts the position again, as in partition_read.c.
static void read_for_pipeline(struct state *s, broker_id leader)
{
    struct pipeline *p = &s->replicas[leader].leadership.pipeline;
    if (!diverges(s, p->newest.log, leader))
        p->cursor = (int8_t)count_fetch(s, set_only(p->follower), leader, p->newest.log.end,
                                        (struct fetch_cursor){.offset = p->cursor});
}

void leader_take_fetch(struct state *s, broker_id leader)
{
    struct pipeline *p = &s->replicas[leader].leadership.pipeline;
    if (!p->fetches[0].reads_on)
        p->cursor = -1;
    p->has_position = true;
    p->newest = (struct fetch){.log = p->fetches[0].log, .is_outdated = p->fetches[0].is_outdated};
    memmove(p->fetches, p->fetches + 1, --p->fetches_count * sizeof *p->fetches);
    p->fetches[p->fetches_count] = (struct fetch){0};
    read_for_pipeline(s, leader);
}

void leader_send_response(struct state *s, broker_id leader, int records_max)
{
    struct replica *r = &s->replicas[leader];
    struct pipeline *p = &r->leadership.pipeline;
    struct response response = {.diverges = true, .is_outdated = p->newest.is_outdated};
    response.from = response.to = p->newest.log.end;
    if (!diverges(s, p->newest.log, leader)) {
        read_for_pipeline(s, leader);
        response.diverges = false;
        response.from = (uint8_t)p->cursor;
        response.to = (uint8_t)(p->cursor + records_max < r->log.end ? p->cursor + records_max : r->log.end);
        response.high_watermark = r->high_watermark;
        p->cursor = (int8_t)response.to;
    }
    p->responses[p->responses_count++] = response;
}

void follower_read_response(struct state *s, broker_id id, broker_id leader, enum response_fate fate)
{
    struct pipeline *p = &s->replicas[leader].leadership.pipeline;
    struct response response = p->responses[0];
    memmove(p->responses, p->responses + 1, --p->responses_count * sizeof *p->responses);
    p->responses[p->responses_count] = (struct response){0};
    struct follower_cursor cursor = {p->sent_end, SERIAL};
    if (fate == RESPONSE_IS_DROPPED || follower_cursor_is_newer(&cursor, response.is_outdated ? 0 : SERIAL))
        return;
    const struct log_copy *log = &s->replicas[id].log;
    bool applies =
        follower_cursor_take(&cursor, (struct kp_span){response.from, response.to}, log->end, false);
    if (applies && response.diverges)
        truncate_follower(s, id, leader);
    else if (applies)
        append_response(s, id, leader, response);
    p->sent_end = (int8_t)cursor.sent_end;
    if (!follower_cursor_is_at(&cursor, log->end))
        start_anew(p);
}
