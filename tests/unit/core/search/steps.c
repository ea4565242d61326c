// SPDX-License-Identifier: Apache-2.0
// The steps of brokers, of the controller and of the operator.
//
// No message is in flight between two steps. A delay is a step that is not taken yet, so a broker may act on
// old metadata, and a proposal may arrive, any number of steps later.
#include "tests/unit/core/search/steps.h"

#include "tests/unit/core/search/decisions.h"
#include "tests/unit/core/search/real_replica.h"

struct taker {
    step_fn *take;
    void *data;
};

static void offer_with(const struct taker *t, const struct state *next, const char *format, va_list args)
{
    int deposed = 0;
    FOR_EACH_BROKER (id)
        deposed += state_is_deposed(next, id);
    if (deposed <= bound.deposed_leaders)
        t->take(t->data, next, format, args);
}

__attribute__((format(printf, 3, 4))) static void offer(const struct taker *t, const struct state *next,
                                                        const char *format, ...)
{
    va_list args;
    va_start(args, format);
    offer_with(t, next, format, args);
    va_end(args);
}

// Counts one more event of a kind. False if the bound allows none.
static bool spend(uint8_t *count, int limit)
{
    if (limit == UNLIMITED)
        return true;
    return (*count)++ < limit;
}

// ---- asking the controller --------------------------------------------------------------------------------
static void apply_decision(struct state *s, const struct decision *d)
{
    const struct metadata *m = &d->metadata;
    s->metadata = *m;
    s->epoch += d->new_epochs;
    if (d->changes_partition)
        FOR_EACH_BROKER (id)
            s->replicas[id].leadership.is_current = false;
    s->history.loss_is_listed |= d->lists_loss;
    if (m->leader != NOBODY)
        s->history.has_led_alone = set_count(m->isr) == 1 && (m->min_isr == 1 || s->history.has_led_alone);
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

// Offers one step for each decision that the controller can make.
__attribute__((format(printf, 4, 5))) static void ask(const struct taker *t, const struct state *s,
                                                      struct request r, const char *format, ...)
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

static struct request request_of(enum request_kind kind, broker_id id)
{
    return (struct request){.kind = (uint8_t)kind, .broker = (int8_t)id};
}

// ---- restarts ---------------------------------------------------------------------------------------------
static struct request registration(broker_id id, enum stop_kind stop)
{
    return (struct request){.kind = REQUEST_REGISTER, .broker = (int8_t)id, .stop = (uint8_t)stop};
}

// The broker notices a loss only if its log ends below the checkpointed high watermark.
static void return_with(const struct taker *t, struct state s, broker_id id, struct log_copy log)
{
    struct replica *r = &s.replicas[id];
    uint8_t checkpoint = r->high_watermark;
    r->log = log;
    r->untruncated = (struct log_copy){0};
    r->synced_end = bound.synced ? log.end : 0;
    if (checkpoint > log.end) {
        r->high_watermark = log.end;
        r->must_report_loss = true;
        r->former_end = checkpoint > r->former_end ? checkpoint : r->former_end;
    }
    bool has_flag = bound.synced && !r->must_report_loss;
    ask(t, &s, registration(id, has_flag ? STOP_POWER_CUT_SYNCED : STOP_POWER_CUT),
        "Broker %d returns from a power cut with the log %s and a checkpointed high watermark of %d.", id,
        log_copy_name(log), checkpoint);
}

// Where a truncation is undone, the storage layer keeps the high watermark out of the records that return.
static void cut_power(const struct taker *t, struct state s, broker_id id)
{
    const struct replica *r = &s.replicas[id];
    if (!spend(&s.history.power_cuts, bound.power_cuts))
        return;
    for (int end = r->synced_end; end <= r->log.end; end++)
        return_with(t, s, id, log_copy_prefix(r->log, end));
    if (r->untruncated.end > 0 && r->high_watermark <= log_copy_common_end(r->log, r->untruncated))
        return_with(t, s, id, r->untruncated);
}

static void lose_log(const struct taker *t, struct state s, broker_id id)
{
    if (!spend(&s.history.lost_logs, bound.lost_logs))
        return;
    s.replicas[id] = (struct replica){.must_report_loss = true, .former_end = END_UNKNOWN};
    ask(t, &s, registration(id, STOP_LOSSLESS), "Broker %d returns from an orderly stop without its log.",
        id);
    ask(t, &s, registration(id, STOP_POWER_CUT), "Broker %d returns from a crash without its log.", id);
}

// Nobody can tell a broker that is down from a slow one, so a process ends only when the next one registers.
// Its checkpoint can have any age.
static void restart(const struct taker *t, struct state s, broker_id id)
{
    struct replica *r = &s.replicas[id];
    r->leadership = (struct leadership){0};
    if (!r->must_report_loss)
        r->former_end = 0;
    for (int checkpoint = r->high_watermark; checkpoint >= 0; checkpoint--) {
        r->high_watermark = (uint8_t)checkpoint;
        ask(t, &s, registration(id, STOP_LOSSLESS),
            "Broker %d restarts with its whole log and a checkpointed high watermark of %d.", id, checkpoint);
        cut_power(t, s, id);
    }
    lose_log(t, s, id);
}

// ---- a leader and its followers ---------------------------------------------------------------------------
static void fetch(const struct taker *t, struct state s, broker_id id, broker_id leader)
{
    if (follower_fetch(&s, id, leader) == FETCH_TRUNCATED) {
        offer(t, &s, "Broker %d fetches from %d and truncates its log.", id, leader);
        return;
    }
    offer(t, &s, "Broker %d fetches from %d, and the response is lost.", id, leader);
    int from = s.replicas[id].log.end, to = s.replicas[leader].log.end;
    for (int end = from < to ? from + 1 : to; end <= to; end++) {
        struct state next = s;
        follower_take_response(&next, id, leader, end);
        offer(t, &next, "Broker %d fetches from %d.", id, leader);
    }
}

static void send_proposal(const struct taker *t, const struct state *s, broker_id id, bool repeated,
                          const char *verb)
{
    const struct leadership *l = &s->replicas[id].leadership;
    struct request r = request_of(REQUEST_ALTER_ISR, id);
    r.brokers = l->proposed;
    r.restarted = l->restarted;
    r.repeated = repeated;
    ask(t, s, r, "Broker %d %s %s.", id, verb, set_name(l->proposed));
}

// A leader may remove any followers, or hand over to any of them. That covers each choice of isr_removal.c.
// It proposes the same ISR to say that it has recovered.
static void shrink_isr(const struct taker *t, const struct state *s, broker_id id)
{
    const struct leadership *l = &s->replicas[id].leadership;
    for (broker_set kept = l->isr; kept != 0; kept = (broker_set)(kept - 1) & l->isr) {
        bool stays = set_has(kept, id);
        if (stays ? kept == l->isr && !l->recovering : set_count(kept) > 1)
            continue;
        struct state next = *s;
        leader_propose_shrink(&next, id, kept);
        send_proposal(t, &next, id, false, stays ? "asks for the ISR" : "hands over to");
    }
}

static void lead(const struct taker *t, const struct state *s, broker_id id)
{
    const struct replica *r = &s->replicas[id];
    const struct leadership *l = &r->leadership;
    if (s->history.records < bound.records) {
        struct state next = *s;
        leader_append(&next, id);
        offer(t, &next, "Broker %d appends the record %c.", id, 'a' + s->history.records);
    }
    if (bound.synced && r->synced_end < r->log.end) {
        struct state next = *s;
        leader_sync(&next, id);
        offer(t, &next, "Broker %d syncs its log.", id);
    }
    if (l->is_current && l->proposed == 0)
        shrink_isr(t, s, id);
    if (l->is_current && l->proposed != 0) {
        send_proposal(t, s, id, false, "asks for the ISR");
        send_proposal(t, s, id, true, "asks once more for the ISR");
    }
    FOR_EACH_BROKER (other) {
        const struct replica *follower = &s->replicas[other];
        if (set_has(l->replicas, other) && !follower->leadership.leads && follower->epoch <= r->epoch)
            fetch(t, *s, other, id);
    }
}

// ---- any broker -------------------------------------------------------------------------------------------
static void apply_metadata(const struct taker *t, struct state s, broker_id id)
{
    struct replica *r = &s.replicas[id];
    if (s.metadata.leader != id) {
        if (!set_has(s.metadata.replicas, id))
            *r = (struct replica){0};
        r->leadership = (struct leadership){0};
        r->epoch = s.epoch;
        offer(t, &s, "Broker %d learns that it does not lead.", id);
    } else if (!r->must_report_loss) { // otherwise it refuses to lead
        leader_apply_metadata(&s, id);
        if (log_copy_begins_with(r->log, s.history.committed)) // a false alarm excuses no later loss
            s.history.loss_is_listed = false;
        offer(t, &s, "Broker %d applies the metadata, in which it leads.", id);
    }
}

static void report_on_log(const struct taker *t, struct state s, broker_id id)
{
    const struct metadata *m = &s.metadata;
    struct replica *r = &s.replicas[id];
    if (!r->must_report_loss && (m->adding | m->removing) != 0 && set_has(m->isr, id))
        ask(t, &s, request_of(REQUEST_REPORT_INTACT, id), "Broker %d reports that its log is intact.", id);
    if (r->leadership.leads)
        return;
    r->epoch = s.epoch;
    if (r->must_report_loss) {
        struct request loss = request_of(REQUEST_REPORT_LOSS, id);
        loss.answer.former_end = r->former_end;
        r->must_report_loss = false;
        ask(t, &s, loss, "Broker %d reports that it has lost records.", id);
    } else if (m->has_survey && m->notes[id].answer.source != ANSWER_OF_THIS_PROCESS) {
        struct request description = request_of(REQUEST_DESCRIBE_LOG, id);
        description.answer =
            (struct answer){ANSWER_OF_THIS_PROCESS, r->log, r->high_watermark, r->former_end};
        ask(t, &s, description, "Broker %d describes its log to the controller.", id);
    }
}

static void act_as_broker(const struct taker *t, const struct state *s, broker_id id)
{
    const struct metadata *m = &s->metadata;
    const struct replica *r = &s->replicas[id];
    apply_metadata(t, *s, id);
    if (r->leadership.leads)
        lead(t, s, id);
    if (state_session_can_expire(s, id))
        ask(t, s, request_of(REQUEST_EXPIRE_SESSION, id), "The session of broker %d expires.", id);
    if (set_has(m->fenced, id) && !r->must_report_loss)
        ask(t, s, request_of(REQUEST_UNFENCE, id), "Broker %d is unfenced.", id);
    if (set_has(m->replicas, id))
        report_on_log(t, *s, id);
    if (r->untruncated.end > 0) {
        struct state next = *s;
        next.replicas[id].untruncated = (struct log_copy){0};
        offer(t, &next, "Broker %d flushes its truncation.", id);
    }
    restart(t, *s, id);
}

// ---- the controller and the operator ----------------------------------------------------------------------
static void replace_controller(const struct taker *t, struct state s)
{
    s.metadata.has_survey = false;
    FOR_EACH_BROKER (id)
        s.metadata.notes[id].answer = (struct answer){0};
    offer(t, &s, "Another controller becomes active.");
}

static void change_min_isr(const struct taker *t, struct state s)
{
    if (!spend(&s.history.min_isr_changes, bound.min_isr_changes))
        return;
    for (uint8_t min_isr = 1; min_isr <= 3; min_isr++)
        if (min_isr != s.metadata.min_isr)
            ask(t, &s, (struct request){.kind = REQUEST_SET_MIN_ISR, .min_isr = min_isr},
                "The operator sets min.insync.replicas to %d.", min_isr);
}

static void move(const struct taker *t, struct state s)
{
    const struct metadata *m = &s.metadata;
    if (!spend(&s.history.moves, bound.moves))
        return;
    for (broker_set target = 1; target <= set_of_all(); target++)
        if (set_count(target) >= 2 && set_count(target) <= 3 && target != set_minus(m->replicas, m->removing))
            ask(t, &s, (struct request){.kind = REQUEST_MOVE, .brokers = target},
                "The operator moves the partition to %s.", set_name(target));
    if ((m->adding | m->removing) != 0)
        ask(t, &s, (struct request){.kind = REQUEST_CANCEL_MOVE}, "The operator cancels the move.");
}

void steps_each(const struct state *s, step_fn *take, void *data)
{
    const struct taker t = {take, data};
    FOR_EACH_BROKER (id)
        act_as_broker(&t, s, id);
    if (s->metadata.leader == NOBODY)
        ask(&t, s, (struct request){.kind = REQUEST_TICK}, "The controller tries to elect a leader.");
    else
        ask(&t, s, (struct request){.kind = REQUEST_ELECT_PREFERRED}, "A preferred election is asked for.");
    if (s->metadata.has_survey)
        replace_controller(&t, *s);
    change_min_isr(&t, *s);
    move(&t, *s);
}
