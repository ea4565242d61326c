// SPDX-License-Identifier: Apache-2.0
// Reviews the autopilot's running round, and withdraws the moves that are no longer wanted or cannot finish.
//
// A move that has not started goes as soon as its reason does. One that is copying goes only if finishing it
// would be useless or harmful.
#include "core/autopilot/autopilot_model.h"

#define STALL_MS_MIN 60000 // whatever the interval: a slow start of a copy is no stall

struct review {
    struct model *m;
    enum autopilot_goal goal; // of the round
    bool held, unsettled, healing_due;
};

enum autopilot_goal autopilot__running_goal(const struct image *img)
{
    enum autopilot_goal goal = AUTOPILOT_TRAFFIC;
    while (goal > AUTOPILOT_NO_GOAL &&
           !slice_equal_str(autopilot_running_goal(img), autopilot_goal_name(goal)))
        goal--;
    return goal;
}

static int64_t size_on(const struct model *m, const struct plan_move *move, broker_id id)
{
    const struct model_broker *b = model_broker(m, id);
    const replica_load *r = b ? broker_load_replica(b->load, move->topic, move->index) : NULL;
    return r ? r->size : 0;
}

// Copies to one broker share its throttle, so it is enough that they gain together.
static void follow_backlogs(struct model *m, struct plan_moves running, bool plan_changed)
{
    int64_t *backlogs = arena_zalloc(m->context.arena, ((size_t)m->brokers_count + 1) * sizeof *backlogs);
    for (const struct plan_move *move = running.items; move < running.items + running.count; move++) {
        const struct image_partition *p = image_partition(m->d->image, move->topic, move->index);
        for (int32_t i = 0; p && i < p->adding_count; i++) {
            broker_id id = partition_adding(p)[i];
            int64_t gap = size_on(m, move, p->leader) - size_on(m, move, id);
            if (model_broker(m, id) && !partition_in_isr(p, id))
                backlogs[model_broker(m, id) - m->brokers] += 1 + (gap > 0 ? gap : 0);
        }
    }
    int64_t patience =
        model_ms(m, AUTOPILOT_SETTLE) > STALL_MS_MIN ? model_ms(m, AUTOPILOT_SETTLE) : STALL_MS_MIN;
    for (int32_t i = 0; i < m->brokers_count; i++) {
        struct broker_watch *w = m->brokers[i].watch;
        if (backlogs[i] == 0 || w->backlog == 0 || backlogs[i] < w->backlog || plan_changed) {
            w->backlog = backlogs[i];
            w->gained = m->d->watch.clock_ms;
        } else if (model_age(m, w->gained) >= patience) {
            w->shunned_until = m->d->watch.clock_ms + patience;
        }
    }
}

static bool has_no_room(const struct model *m, const struct model_broker *b, const struct plan_move *move)
{
    const replica_load *copy = broker_load_replica(b->load, move->topic, move->index);
    return b->load &&
           (copy ? broker_load_room(b->load, copy->dir, m->d->settings.high_percent) < 0 : b->load->crowded);
}

static const char *target_trouble(const struct model *m, const struct plan_move *move, broker_id id,
                                  bool running)
{
    const struct model_broker *b = model_broker(m, id);
    const struct image_partition *p = image_partition(m->d->image, move->topic, move->index);
    if (partition_in_isr(p, id))
        return NULL;
    if (!b || (!b->watch->up && (!running || model_age(m, b->watch->since) >= model_ms(m, AUTOPILOT_STALE))))
        return "its target is down";
    if (running && b->info && !image_broker_dir_online(b->info, partition_directory_of(p, id)))
        return "its target directory has failed";
    if (!running && m->plan_brokers[b - m->brokers].role != PLANNER_OPEN && b->fresh)
        return "its target takes no replicas";
    if (model_age(m, b->watch->shunned_until) < 0)
        return "the copy does not gain on its leader";
    return has_no_room(m, b, move) ? "its target disk is filling" : NULL;
}

static const char *why_withdraw(const struct review *r, const struct plan_move *move, bool running)
{
    const struct model *m = r->m;
    const struct image *img = m->d->image;
    const struct image_partition *p = image_partition(img, move->topic, move->index);
    if (!p)
        return NULL; // the runner skips it
    if (autopilot_mode(img) < (r->goal >= AUTOPILOT_FILL ? AUTOPILOT_BALANCE : AUTOPILOT_HEAL))
        return "the mode has changed";
    if (autopilot_pinned(img, move->topic))
        return "its topic was pinned";
    if (r->healing_due && r->goal != AUTOPILOT_REPLACE)
        return "lost replicas come first";
    if (!running && (r->held || (r->unsettled && r->goal >= AUTOPILOT_RACKS)))
        return "brokers are away or out of sync";
    if (p->leader == LEADER_NONE &&
        (!running || model_age(m, m->d->watch.settled_since) >= model_ms(m, AUTOPILOT_STALE)))
        return "its partition has no leader";
    for (int32_t i = 0; r->goal == AUTOPILOT_REPLACE && i < move->from.count; i++) {
        broker_id id = move->from.ids[i];
        const struct model_broker *b = model_broker(m, id);
        bool online =
            b && b->watch->up && b->info && image_broker_dir_online(b->info, partition_directory_of(p, id));
        if (!broker_list_has(move->to, id) && (running ? partition_in_isr(p, id) : online))
            return "the replica that it replaces is back";
    }
    const char *trouble = NULL;
    for (int32_t i = 0; !trouble && i < move->to.count; i++)
        if (!broker_list_has(move->from, move->to.ids[i]))
            trouble = target_trouble(m, move, move->to.ids[i], running);
    return trouble;
}

static void review_moves(const struct review *r, struct plan_moves moves, bool running, int64_t room)
{
    struct autopilot_decision *d = r->m->d;
    for (int32_t i = 0; i < moves.count && d->withdrawals.count < room; i++) {
        const char *why = why_withdraw(r, &moves.items[i], running);
        if (!why)
            continue;
        d->withdrawn_for = d->withdrawn_for ? d->withdrawn_for : why;
        d->withdrawals.items[d->withdrawals.count++] =
            (struct plan_move){.topic = moves.items[i].topic, .index = moves.items[i].index};
    }
}

void autopilot__review(struct model *m, bool held, bool unsettled, bool healing_due)
{
    struct autopilot_decision *d = m->d;
    struct review r = {m, autopilot__running_goal(d->image), held, unsettled, healing_due};
    struct plan plan = plan_read(d->image);
    struct plan_moves running =
        r.goal ? plan_read_running(d->image, m->context.arena) : (struct plan_moves){0};
    if (r.goal == AUTOPILOT_NO_GOAL) {
        for (int32_t i = 0; i < m->brokers_count; i++)
            m->brokers[i].watch->backlog = 0;
        return;
    }
    // A move that ends makes way for a pending one, which raises the backlog.
    follow_backlogs(m, running, model_age(m, d->watch.settled_since) <= model_ms(m, AUTOPILOT_STALE));
    d->withdrawals.items = arena_alloc(&d->arena, ((size_t)plan.moves_total + 1) * sizeof(struct plan_move));
    review_moves(&r, running, true, plan.moves_total);
    for (int64_t chunk = 0; chunk < plan.chunks; chunk++)
        review_moves(&r, plan_read_chunk(d->image, chunk, m->context.arena), false, plan.moves_total);
}
