// SPDX-License-Identifier: Apache-2.0
// Answers to acks=1, and the planned changes of leader that must not lose those records.
#include "tests/unit/core/search/real_replica.h"
#include "tests/unit/core/search/steps_priv.h"

static void acknowledge(const struct taker *t, struct state s, broker_id id)
{
    uint8_t before = s.history.acknowledged;
    leader_acknowledge(&s, id);
    if (s.history.acknowledged != before)
        steps__offer(t, &s, "Broker %d answers a producer with acks=1.", id);
}

static void give_way(const struct taker *t, struct state s, broker_id id)
{
    if (leader_propose_named_successor(&s, id))
        steps__offer(t, &s, "Broker %d proposes the successor that the controller has named.", id);
}

// As in broker_lifecycle.c, the broker asks to shut down only once its leader is ready.
static void review_stop(const struct taker *t, const struct state *s, broker_id id)
{
    for (enum stop_clock clock = STOP_IN_TIME; clock <= STOP_OVERDUE; clock++) {
        struct state next = *s;
        bool is_ready = !s->replicas[id].leadership.leads || leader_prepare_stop(&next, id, clock);
        next.replicas[id].phase = is_ready ? PHASE_READY_TO_STOP : PHASE_HANDING_OVER;
        steps__offer(t, &next, "Broker %d is to stop, and %s.", id,
                     is_ready ? "finds that it may" : "works on its hand-over");
    }
}

static void start_again(const struct taker *t, struct state s, broker_id id)
{
    s.replicas[id].leadership = (struct leadership){0};
    s.replicas[id].phase = PHASE_RUNNING;
    s.replicas[id].followed = 0;
    steps__ask(t, &s, request_of(REQUEST_REGISTER, id), "Broker %d has stopped, and starts again.", id);
}

static bool can_be_acknowledged(const struct state *s, int record)
{
    FOR_EACH_BROKER (id) {
        const struct replica *r = &s->replicas[id];
        if (r->leadership.leads && r->epoch == s->record_epochs[record] &&
            (log_copy_records(r->log) >> record & 1))
            return true;
    }
    return false;
}

bool steps__acks_are_at_stake(const struct state *s)
{
    unsigned committed = log_copy_records(s->history.committed);
    for (int record = 0; record < s->history.records; record++)
        if (!(committed >> record & 1) &&
            ((s->history.acknowledged >> record & 1) || can_be_acknowledged(s, record)))
            return true;
    return s->history.records < bound.records;
}

void steps__act_as_planned(const struct taker *t, const struct state *s, broker_id id)
{
    const struct replica *r = &s->replicas[id];
    if (r->leadership.leads) {
        acknowledge(t, *s, id);
        give_way(t, *s, id);
    }
    bool is_active = !set_has(s->metadata.fenced, id);
    if (is_active && r->phase != PHASE_READY_TO_STOP)
        review_stop(t, s, id);
    if (is_active && r->phase == PHASE_READY_TO_STOP)
        steps__ask(t, s, request_of(REQUEST_SHUT_DOWN, id), "Broker %d asks to shut down.", id);
    if (!is_active && r->phase == PHASE_READY_TO_STOP)
        start_again(t, *s, id);
}
