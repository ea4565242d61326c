// SPDX-License-Identifier: Apache-2.0
// Reviews the autopilot's moves in the plan: marks those that have stalled, and withdraws those that are no
// longer wanted or cannot finish.
//
//   pending -> running -> stalled    its slot is free, and it goes on if it gains again
//                 |          |
//                 +----------+-----> withdrawn with a setback, if the copy was at fault (autopilot_notes.h)
//
// A move that has not started goes as soon as its reason does. One that is copying goes only if finishing it
// would be useless or harmful.
#include "core/autopilot/autopilot_goals.h"
#include "core/base/unit_text.h"
#include "core/config/check.h"
#include "core/config/tier_config.h"
#include "core/controller/default_factor.h"
#include "core/controller/moves/plan_throttle.h"

// Whatever the interval, a slow start of a copy is no stall.
#define STALL_MS_MIN 5000
#define WITHDRAW_MS_MIN 60000
#define FETCHES_BYTES (16 << 20)  // under a throttle, a broker may pause for as long as these take
#define OVERSHOOT 2               // points by which a disk may pass the mark that a move was planned for
#define BACKLOG_UNKNOWN INT64_MAX // the leader has not reported

struct review {
    struct model *m;
    bool unsettled, healing_due;
    int64_t *gained; // by broker: when a copy to it last gained; -1 never
    int32_t stalled[TROUBLES];
    const struct model_partition *first_stalled[TROUBLES];
    bool repeated[TROUBLES]; // one of them is healing, and was withdrawn more than once
    int64_t held_rate;       // the lowest throttle of an operator that holds a copy back; INT64_MAX none
};

// ---- progress ----

static int64_t size_on(const struct model *m, const struct model_partition *p, broker_id id)
{
    const replica_load *r = model_report(model_broker(m, id), p);
    return r ? r->size : 0;
}

static int64_t backlog_of(const struct model *m, const struct model_partition *p)
{
    int64_t backlog = 0;
    for (int32_t i = 0; i < p->own->to.count; i++) {
        broker_id id = p->own->to.ids[i];
        int64_t gap = size_on(m, p, p->state->leader) - size_on(m, p, id);
        if (plan_move_copies_to(p->own, id) && !partition_in_isr(p->state, id))
            backlog += 1 + (gap > 0 ? gap : 0);
    }
    return backlog == 0 || model_report(model_broker(m, p->state->leader), p) ? backlog : BACKLOG_UNKNOWN;
}

static struct copy_watch *watch_of(const struct autopilot_watch *w, const struct plan_move *move)
{
    for (struct copy_watch *c = w->copies; c < w->copies + w->copies_count; c++)
        if (c->index == move->index && uuid_equal(c->topic, move->topic))
            return c;
    return NULL;
}

static void follow_copies(struct review *r)
{
    struct model *m = r->m;
    struct autopilot_watch *w = &m->d->watch;
    struct copy_watch *copies =
        arena_alloc(&m->d->arena, ((size_t)m->own_moves[AUTOPILOT_NO_GOAL] + 1) * sizeof *copies);
    int32_t count = 0;
    for (const struct model_partition *p = m->partitions; p < m->partitions + m->partitions_count; p++) {
        int64_t backlog = p->own && p->own_runs ? backlog_of(m, p) : 0;
        if (backlog == 0)
            continue;
        const struct copy_watch *seen = watch_of(w, p->own);
        struct copy_watch *c = &copies[count++];
        *c = seen ? *seen : (struct copy_watch){p->own->topic, p->index, backlog, w->clock_ms, -1};
        if (backlog < c->backlog) {
            c->gained = c->backlog == BACKLOG_UNKNOWN ? c->gained : w->clock_ms;
            c->backlog = backlog;
        }
        for (int32_t i = 0; i < p->own->to.count; i++) {
            int64_t *gained = &r->gained[model_broker(m, p->own->to.ids[i]) - m->brokers];
            if (plan_move_copies_to(p->own, p->own->to.ids[i]) && c->gained > *gained)
                *gained = c->gained;
        }
    }
    w->copies = copies;
    w->copies_count = count;
}

static int64_t longest(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static enum move_trouble cause_of_stall(const struct model *m, const struct model_partition *p, int64_t rate)
{
    if (rate <= p->write_rate)
        return TROUBLE_THROTTLE;
    bool tiered = false;
    struct slice value = image_config_value(m->d->image, CONFIG_RESOURCE_TOPIC, topic_name(p->topic),
                                            SLICE_LIT(TIER_ENABLE_KEY));
    return value.len > 0 && config_read_bool(value, &tiered) && tiered ? TROUBLE_TIER : TROUBLE_NO_GAIN;
}

// Why a running copy has stalled, if it has. Sets *for_good once it has had its time. Copies to one broker
// share its throttle, so it is enough that one of them gains.
static enum move_trouble find_stall(struct review *r, const struct model_partition *p, bool *for_good)
{
    const struct model *m = r->m;
    struct copy_watch *c = watch_of(&m->d->watch, p->own);
    if (!c)
        return TROUBLE_NONE;
    int64_t rate = INT64_MAX;
    for (int32_t i = 0; i < p->own->to.count; i++) {
        broker_id id = p->own->to.ids[i];
        if (!plan_move_copies_to(p->own, id))
            continue;
        int64_t allowed = throttle_rate_between(m->d->image, p->state->leader, id);
        rate = allowed < rate ? allowed : rate;
        c->active = longest(c->active, r->gained[model_broker(m, id) - m->brokers]);
    }
    if (rate < m->d->watch.plan.own_throttle && rate < r->held_rate)
        r->held_rate = rate;
    int64_t idle = model_age(m, c->active) - (rate > p->write_rate ? 1000LL * FETCHES_BYTES / rate : 0);
    int64_t patience = longest(model_ms(m, AUTOPILOT_RESTART), STALL_MS_MIN);
    *for_good = idle >= longest(model_ms(m, AUTOPILOT_SETTLE), WITHDRAW_MS_MIN);
    bool still_stalled = p->own->trouble && (c->gained < 0 || model_age(m, c->gained) >= patience);
    return idle >= patience || still_stalled ? cause_of_stall(m, p, rate) : TROUBLE_NONE;
}

// ---- withdrawals ----

static bool is_filling(const struct model *m, const struct model_broker *b, const struct model_partition *p)
{
    const replica_load *copy = model_report(b, p);
    const struct model_disk *disk = copy && b->disks ? b->disks[copy->dir] : b->landing;
    int32_t mark = 0;
    if (p->own->goal == AUTOPILOT_REPLACE || m->optional_mark > 0)
        mark = AUTOPILOT_DISK_URGENT;
    return disk && disk->used > disk->capacity * (m->d->settings.high_percent + mark + OVERSHOOT) / 100;
}

static enum move_trouble target_trouble(const struct model *m, const struct model_partition *p,
                                        const struct model_broker *b)
{
    if (!b->watch->up && (!p->own_runs || model_age(m, b->watch->since) >= model_ms(m, AUTOPILOT_STALE)))
        return TROUBLE_TARGET_DOWN;
    if (p->own_runs && b->info &&
        !image_broker_dir_online(b->info, partition_directory_of(p->state, b->watch->id)))
        return TROUBLE_DIR_FAILED;
    return is_filling(m, b, p) ? TROUBLE_DISK_FILLING : TROUBLE_NONE;
}

static const char *why_target_fails(const struct model *m, const struct model_partition *p,
                                    const struct model_broker *b, enum move_trouble *trouble)
{
    if (partition_in_isr(p->state, b->watch->id))
        return NULL;
    bool must_finish = p->own_runs && p->own->goal == AUTOPILOT_REPLACE;
    if (b->shedding.emptied || (b->shedding.offset > m->d->watch.planned_offset && !must_finish))
        return "an operator has taken replicas from its target";
    *trouble = target_trouble(m, p, b);
    if (*trouble)
        return move_trouble_text(*trouble);
    bool takes = !b->closed || (b->last_resort && autopilot_goal_heals(p->own->goal));
    return !p->own_runs && !takes && b->fresh ? "its target takes no replicas" : NULL;
}

static bool is_replaced_back(const struct model *m, const struct model_partition *p)
{
    for (int32_t i = 0; p->own->goal == AUTOPILOT_REPLACE && i < p->own->from.count; i++) {
        broker_id id = p->own->from.ids[i];
        const struct model_broker *b = model_broker(m, id);
        bool online = b && b->watch->up && b->info &&
                      image_broker_dir_online(b->info, partition_directory_of(p->state, id));
        if (!broker_list_has(p->own->to, id) && (p->own_runs ? partition_in_isr(p->state, id) : online))
            return true;
    }
    return false;
}

// Sets *trouble if the copy itself is at fault.
static const char *why_withdraw(const struct review *r, const struct model_partition *p,
                                enum move_trouble *trouble)
{
    const struct model *m = r->m;
    const struct plan_move *move = p->own;
    bool optional = !autopilot_goal_heals(move->goal), running = p->own_runs;
    if (autopilot_mode(m->d->image) < autopilot_goal_mode(move->goal))
        return "the mode has changed";
    if (autopilot_pinned(m->d->image, move->topic))
        return "its topic was pinned";
    if (move->goal == AUTOPILOT_GROW && !running && !topic_follows_cluster(m->d->image, move->topic))
        return "an operator has named its replication factor";
    if (optional && (r->healing_due || p->has_lost))
        return "lost replicas come first";
    if (!running && (m->hold.reason || (r->unsettled && optional)))
        return "brokers are down or out of sync";
    if (!running && p->asked_runs)
        return "an operator is moving its partition";
    if (p->state->leader == LEADER_NONE &&
        (!running || model_age(m, m->d->watch.settled_since) >= model_ms(m, AUTOPILOT_STALE)))
        return "its partition has no leader";
    if (is_replaced_back(m, p))
        return "the replica that it replaces is back";
    const char *why = NULL;
    for (int32_t i = 0; !why && i < move->to.count; i++)
        if (plan_move_copies_to(move, move->to.ids[i]))
            why = why_target_fails(m, p, model_broker(m, move->to.ids[i]), trouble);
    return why;
}

static void list_move(struct plan_moves *list, const struct plan_move *move, enum move_trouble trouble)
{
    list->items[list->count++] =
        (struct plan_move){.topic = move->topic, .index = move->index, .trouble = trouble};
}

static void count_stall(struct review *r, const struct model_partition *p, enum move_trouble stall)
{
    const struct copy_watch *c = p->own_runs ? watch_of(&r->m->d->watch, p->own) : NULL;
    bool repeated = p->setback.count > 1 && (!p->own || autopilot_goal_heals(p->own->goal));
    if (!stall && repeated && (!c || c->gained < 0)) // the block lasts until a new attempt gains
        stall = p->setback.trouble;
    if (!stall)
        return;
    if (r->stalled[stall]++ == 0)
        r->first_stalled[stall] = p;
    r->repeated[stall] = r->repeated[stall] || repeated;
}

static void review_move(struct review *r, const struct model_partition *p)
{
    struct autopilot_decision *d = r->m->d;
    bool for_good = false;
    enum move_trouble stall = p->own_runs ? find_stall(r, p, &for_good) : TROUBLE_NONE,
                      trouble = TROUBLE_NONE;
    const char *why = why_withdraw(r, p, &trouble);
    if (!why && for_good) {
        trouble = stall;
        why = move_trouble_text(stall);
    }
    count_stall(r, p, stall);
    if (why) {
        d->withdrawn_for = d->withdrawn_for ? d->withdrawn_for : why;
        list_move(&d->withdrawals, p->own, trouble);
    } else if (stall != p->own->trouble) {
        list_move(&d->stalls, p->own, stall);
    }
}

static void report(const struct review *r)
{
    for (enum move_trouble trouble = TROUBLE_NO_GAIN; trouble < TROUBLES; trouble++)
        if (r->stalled[trouble] > 0)
            autopilot__wait(r->m, "stalled", r->repeated[trouble], "the move of %s is held up: %s",
                            autopilot__name_partitions(r->m, r->first_stalled[trouble], r->stalled[trouble]),
                            move_trouble_text(trouble));
    if (r->held_rate < INT64_MAX)
        autopilot__wait(r->m, "throttle", false, "an operator's throttle holds its copies to %s/s",
                        units_bytes(r->held_rate).text);
}

void autopilot__review(struct model *m, bool unsettled, bool healing_due)
{
    struct autopilot_decision *d = m->d;
    size_t room = (size_t)m->own_moves[AUTOPILOT_NO_GOAL] + 1;
    struct review r = {.m = m,
                       .unsettled = unsettled,
                       .healing_due = healing_due,
                       .gained =
                           arena_alloc(m->context.arena, ((size_t)m->brokers_count + 1) * sizeof *r.gained),
                       .held_rate = INT64_MAX};
    for (int32_t i = 0; i < m->brokers_count; i++)
        r.gained[i] = -1;
    follow_copies(&r);
    d->withdrawals.items = arena_alloc(&d->arena, room * sizeof(struct plan_move));
    d->stalls.items = arena_alloc(&d->arena, room * sizeof(struct plan_move));
    for (const struct model_partition *p = m->partitions; p < m->partitions + m->partitions_count; p++) {
        if (p->own)
            review_move(&r, p);
        else if (p->has_lost && p->setback.count > 1 && (d->early || p->backoff_ms == 0)) // between attempts
            count_stall(&r, p, TROUBLE_NONE);
    }
    report(&r);
}
