// SPDX-License-Identifier: Apache-2.0
// The steps of the controller and of the operator, and those of a broker that concern the metadata.
//
// Except in steps_pipeline.c, no message is in flight between two steps. A delay is a step that is not taken
// yet, so a broker may act on old metadata, and a proposal may arrive, any number of steps later.
#include "tests/unit/core/search/steps.h"

#include "core/metadata/min_isr.h"
#include "tests/unit/core/search/decisions.h"
#include "tests/unit/core/search/real_replica.h"
#include "tests/unit/core/search/steps_priv.h"

static void offer_with(const struct taker *t, const struct state *next, const char *format, va_list args)
{
    int deposed = 0;
    FOR_EACH_BROKER (id)
        deposed += state_is_deposed(next, id);
    if (deposed <= bound.deposed_leaders)
        t->take(t->data, next, format, args);
}

void steps__offer(const struct taker *t, const struct state *next, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    offer_with(t, next, format, args);
    va_end(args);
}

bool steps__spend(uint8_t *count, int limit)
{
    if (limit == UNLIMITED)
        return true;
    return (*count)++ < limit;
}

// ---- asking the controller --------------------------------------------------------------------------------
static void apply_decision(struct state *s, const struct decision *d)
{
    const struct metadata *m = &d->metadata;
    // A move that completes may take away the only other replica that was known to be whole.
    bool removes_others = set_count(s->metadata.isr & m->replicas) == 1 && set_count(s->metadata.isr) > 1 &&
                          set_count(s->metadata.elr) == 0;
    s->metadata = *m;
    s->epoch += d->new_epochs;
    if (d->changes_partition)
        FOR_EACH_BROKER (id)
            s->replicas[id].leadership.is_current = false;
    s->history.loss_is_listed |= d->lists_loss;
    bool forgets_others = min_isr_effective(m->min_isr, set_count(m->replicas), m->uncounted) == 1 ||
                          bound.without_elr || removes_others;
    if (m->leader != NOBODY)
        s->history.has_led_alone = set_count(m->isr) == 1 && (forgets_others || s->history.has_led_alone);
}

// A new process reads the metadata before it acts. A proposal under way still names the earlier one.
static void begin_process(struct state *s, broker_id id)
{
    s->replicas[id].epoch = s->epoch;
    FOR_EACH_BROKER (leader) {
        struct leadership *l = &s->replicas[leader].leadership;
        l->restarted |= set_minus(l->proposed, l->isr) & set_of(id);
    }
}

void steps__ask(const struct taker *t, const struct state *s, struct request r, const char *format, ...)
{
    const struct decisions *all = decisions_of(s, r);
    for (const struct decision *d = all->items; d < all->items + all->count; d++) {
        struct state next = *s;
        apply_decision(&next, d);
        if (r.kind == REQUEST_REGISTER)
            begin_process(&next, r.broker);
        if (r.kind == REQUEST_ALTER_ISR)
            leader_take_verdict(&next, r.broker, d->error);
        va_list args;
        va_start(args, format);
        offer_with(t, &next, format, args);
        va_end(args);
    }
}

// ---- any broker -------------------------------------------------------------------------------------------
static void apply_metadata(const struct taker *t, struct state s, broker_id id)
{
    struct replica *r = &s.replicas[id];
    if (s.metadata.leader != id) {
        if (!set_has(s.metadata.replicas, id))
            *r = (struct replica){.phase = r->phase};
        r->leadership = (struct leadership){0};
        r->epoch = s.epoch;
        r->followed = set_of(s.metadata.leader);
        steps__offer(t, &s, "Broker %d learns that it does not lead.", id);
    } else if (!r->must_report_loss) { // otherwise it refuses to lead
        leader_apply_metadata(&s, id);
        if (s.metadata.took_over && r->phase == PHASE_READY_TO_STOP)
            r->phase = PHASE_HANDING_OVER;
        s.metadata.took_over = false;
        if (log_copy_begins_with(r->log, s.history.committed)) // a false alarm excuses no later loss
            s.history.loss_is_listed = false;
        steps__offer(t, &s, "Broker %d applies the metadata, in which it leads.", id);
    }
}

static void report_on_log(const struct taker *t, struct state s, broker_id id)
{
    const struct metadata *m = &s.metadata;
    struct replica *r = &s.replicas[id];
    if (!r->must_report_loss && (m->adding | m->removing) != 0 && set_has(m->isr, id))
        steps__ask(t, &s, request_of(REQUEST_REPORT_INTACT, id), "Broker %d reports that its log is intact.",
                   id);
    if (r->leadership.leads)
        return;
    r->epoch = s.epoch;
    if (r->must_report_loss) {
        struct request loss = request_of(REQUEST_REPORT_LOSS, id);
        loss.answer.former_end = r->former_end;
        r->must_report_loss = false;
        steps__ask(t, &s, loss, "Broker %d reports that it has lost records.", id);
    } else if (m->has_survey && m->notes[id].answer.source != ANSWER_OF_THIS_PROCESS) {
        struct request description = request_of(REQUEST_DESCRIBE_LOG, id);
        description.answer =
            (struct answer){ANSWER_OF_THIS_PROCESS, r->log, r->high_watermark, r->former_end};
        steps__ask(t, &s, description, "Broker %d describes its log to the controller.", id);
    }
}

static void act_as_broker(const struct taker *t, const struct state *s, broker_id id)
{
    const struct metadata *m = &s->metadata;
    const struct replica *r = &s->replicas[id];
    apply_metadata(t, *s, id);
    if (r->leadership.leads)
        steps__lead(t, s, id);
    if (set_has(m->fenced, id) && !r->must_report_loss && r->phase == PHASE_RUNNING)
        steps__ask(t, s, request_of(REQUEST_UNFENCE, id), "Broker %d is unfenced.", id);
    if (set_has(m->replicas, id))
        report_on_log(t, *s, id);
    if (bound.planned)
        steps__act_as_planned(t, s, id);
    else
        steps__fail(t, s, id);
}

// ---- the controller and the operator ----------------------------------------------------------------------
static void replace_controller(const struct taker *t, struct state s)
{
    s.metadata.has_survey = false;
    FOR_EACH_BROKER (id)
        s.metadata.notes[id].answer = (struct answer){0};
    steps__offer(t, &s, "Another controller becomes active.");
}

static void change_min_isr(const struct taker *t, struct state s)
{
    if (!steps__spend(&s.history.min_isr_changes, bound.min_isr_changes))
        return;
    for (int8_t min_isr = 1; min_isr <= 3; min_isr++)
        if (min_isr != s.metadata.min_isr)
            steps__ask(t, &s, (struct request){.kind = REQUEST_SET_MIN_ISR, .min_isr = min_isr},
                       "The operator sets min.insync.replicas to %d.", min_isr);
    if (bound.by_factor && s.metadata.min_isr != MIN_ISR_BY_FACTOR)
        steps__ask(t, &s, (struct request){.kind = REQUEST_SET_MIN_ISR, .min_isr = MIN_ISR_BY_FACTOR},
                   "The operator deletes min.insync.replicas.");
}

static void move(const struct taker *t, struct state s)
{
    const struct metadata *m = &s.metadata;
    if (!steps__spend(&s.history.moves, bound.moves))
        return;
    int fewest = bound.by_factor ? 1 : 2;
    for (broker_set target = 1; target <= set_of_all(); target++)
        if (set_count(target) >= fewest && set_count(target) <= 3 &&
            target != set_minus(m->replicas, m->removing))
            steps__ask(t, &s, (struct request){.kind = REQUEST_MOVE, .brokers = target},
                       "The operator moves the partition to %s.", set_name(target));
    if ((m->adding | m->removing) != 0)
        steps__ask(t, &s, (struct request){.kind = REQUEST_CANCEL_MOVE}, "The operator cancels the move.");
}

void steps_each(const struct state *s, step_fn *take, void *data)
{
    if (bound.planned && !steps__acks_are_at_stake(s))
        return;
    const struct taker t = {take, data};
    FOR_EACH_BROKER (id)
        act_as_broker(&t, s, id);
    if (s->metadata.leader == NOBODY)
        steps__ask(&t, s, (struct request){.kind = REQUEST_TICK}, "The controller tries to elect a leader.");
    else
        steps__ask(&t, s, (struct request){.kind = REQUEST_ELECT_PREFERRED},
                   "A preferred election is asked for.");
    if (s->metadata.has_survey)
        replace_controller(&t, *s);
    change_min_isr(&t, *s);
    move(&t, *s);
}
