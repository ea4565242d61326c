// SPDX-License-Identifier: Apache-2.0
// From a goal to a round: the planner's input, the moves that are offered, and those that are made now.
//
// A round has about AUTOPILOT_SETTLE of copying for each target. Healing is added to the plan whenever none
// of the same or a higher risk is waiting there, so it neither waits for a slow copy nor queues far ahead.
#include <stdlib.h>

#include "core/autopilot/autopilot_goals.h"
#include "core/base/strbuf.h"
#include "core/base/unit_text.h"
#include "core/controller/moves/plan_runner.h"

#define ROOM_PLENTY (INT64_MAX / 2)
#define NAMED_BYTES 200 // a line of the history names no further move once its names are this long

// ---- the planner ----

static enum planner_freedom freedom_of(const struct model_partition *p)
{
    if (p->skip < SKIP_CUTOFF || p->choice != CHOICE_NONE || p->has_lost)
        return PLANNER_FIXED;
    return p->skip == SKIP_NONE ? PLANNER_FREE : PLANNER_RESTING;
}

void autopilot__reset_planner(struct model *m)
{
    for (int32_t i = 0; i < m->brokers_count; i++)
        m->plan_brokers[i].excess = 0;
    for (int32_t i = 0; i < m->partitions_count; i++) {
        struct planner_partition *plan = &m->plan_partitions[i];
        plan->replicas = plan->target = m->partitions[i].replicas;
        plan->leaving = plan->avoided = plan->disliked = (struct broker_list){0};
        plan->freedom = freedom_of(&m->partitions[i]);
        plan->factor = 0;
        plan->obstacle = PLANNER_FEASIBLE;
    }
}

void autopilot__add_leaving(struct model *m, struct planner_partition *p, broker_id id)
{
    p->leaving = broker_list_union(m->context.arena, p->leaving, broker_list_of(&id, 1));
}

static void describe_broker(struct model *m, int32_t at, int32_t mark, int32_t last_mark)
{
    const struct model_broker *b = &m->brokers[at];
    struct planner_broker *plan = &m->plan_brokers[at];
    plan->reluctant = b->shedding.offset >= 0 || b->last_resort;
    bool takes = (!b->closed || b->last_resort) && (!plan->reluctant || last_mark != mark);
    plan->role = takes ? PLANNER_OPEN : PLANNER_FROZEN;
    plan->room = plan->reserve = 0;
    plan->disk = 0;
    if (m->unhindered) {
        plan->room = ROOM_PLENTY;
    } else if (b->landing) {
        plan->room = model_disk_room(m, b->landing, mark);
        plan->reserve = model_disk_room(m, b->landing, last_mark) - plan->room;
        plan->disk = (int32_t)(b->landing - m->disks) + 1;
    }
}

void autopilot__run_planner(struct model *m, enum planner_scope scope, int32_t mark, int32_t last_mark)
{
    for (int32_t i = 0; i < m->brokers_count; i++)
        describe_broker(m, i, mark, last_mark);
    struct planner_input in = {.brokers = m->plan_brokers,
                               .brokers_count = m->brokers_count,
                               .partitions = m->plan_partitions,
                               .partitions_count = m->partitions_count,
                               .scope = scope};
    (void)planner_run(&in, m->context.arena);
}

enum skip autopilot__skip_for(enum planner_obstacle obstacle)
{
    static const enum skip skips[PLANNER_OBSTACLES] = {[PLANNER_FEASIBLE] = SKIP_NONE,
                                                       [PLANNER_TOO_FEW_BROKERS] = SKIP_TOO_FEW_BROKERS,
                                                       [PLANNER_TOO_FEW_RACKS] = SKIP_TOO_FEW_RACKS,
                                                       [PLANNER_NO_ROOM] = SKIP_NO_ROOM};
    return skips[obstacle];
}

struct plan_move *autopilot__offer(struct model *m, struct model_partition *p, enum autopilot_goal goal,
                                   struct broker_list to)
{
    struct offer *offer = &m->offers[m->offers_count++];
    *offer = (struct offer){p,
                            {.topic = topic_id(p->topic),
                             .index = p->index,
                             .size = p->size,
                             .from = p->replicas,
                             .to = to,
                             .goal = goal}};
    return &offer->move;
}

void autopilot__offer_targets(struct model *m, enum autopilot_goal goal)
{
    for (int32_t i = 0; i < m->partitions_count; i++)
        if (!broker_list_equal(m->plan_partitions[i].replicas, m->plan_partitions[i].target))
            (void)autopilot__offer(m, &m->partitions[i], goal, m->plan_partitions[i].target);
}

// ---- the round ----

// Moves are made in this order. Changes of leaders assume that all copies are made.
enum rank { RANK_AT_RISK, RANK_COPY, RANK_STALLING_AT_RISK, RANK_STALLING, RANK_LEADER, RANKS };

static enum rank rank_of(const struct model *m, const struct model_partition *p, const struct plan_move *move)
{
    if (plan_move_copies(move) == 0)
        return RANK_LEADER;
    bool at_risk = move->goal == AUTOPILOT_REPLACE && plan_is_at_risk(&m->context, p->topic, p->state);
    if (p->stalls)
        return at_risk ? RANK_STALLING_AT_RISK : RANK_STALLING;
    return at_risk ? RANK_AT_RISK : RANK_COPY;
}

// What the plan and the round ask of one broker.
struct share {
    int64_t bytes[RANKS];      // to copy to it, by moves of this rank and earlier ones
    int64_t rate_in, rate_out; // writes to the partitions that are copied to it and from it
};

struct round {
    struct model *m;
    struct share *shares; // by broker
    enum rank waiting;    // the first of the lost replicas that are pending in the plan; RANKS none
};

static struct share *share_of(const struct round *r, broker_id id)
{
    const struct model_broker *b = model_broker(r->m, id);
    return &r->shares[b ? b - r->m->brokers : r->m->brokers_count];
}

static void take_share(struct round *r, const struct model_partition *p, const struct plan_move *move,
                       enum rank rank)
{
    struct autopilot_decision *d = r->m->d;
    struct share *source = share_of(r, p->state->leader);
    for (int32_t i = 0; i < move->to.count; i++) {
        if (!plan_move_copies_to(move, move->to.ids[i]))
            continue;
        struct share *target = share_of(r, move->to.ids[i]);
        for (enum rank later = rank; later < RANKS; later++)
            target->bytes[later] += p->size;
        target->rate_in += p->write_rate;
        source->rate_out += p->write_rate;
        int64_t writes = target->rate_in > source->rate_out ? target->rate_in : source->rate_out;
        if (d->settings.throttle + writes > d->throttle)
            d->throttle = d->settings.throttle + writes;
    }
}

static bool fits(const struct round *r, const struct plan_move *move, enum rank rank)
{
    const struct autopilot_decision *d = r->m->d;
    if (d->moves.count == ROUND_MOVES_MAX || (move->goal == AUTOPILOT_REPLACE && rank >= r->waiting))
        return false;
    for (int32_t i = 0; move->goal && i < move->to.count; i++)
        if (plan_move_copies_to(move, move->to.ids[i]) &&
            share_of(r, move->to.ids[i])->bytes[rank] / d->settings.throttle * 1000 >
                model_ms(r->m, AUTOPILOT_SETTLE))
            return false;
    return true;
}

static void count_planned(struct round *r)
{
    const struct model *m = r->m;
    for (const struct model_partition *p = m->partitions; p < m->partitions + m->partitions_count; p++) {
        if (!p->own)
            continue;
        enum rank rank = rank_of(m, p, p->own);
        if (!p->own->trouble && p->own->goal <= m->offers->move.goal)
            take_share(r, p, p->own, rank);
        if (!p->own_runs && p->own->goal == AUTOPILOT_REPLACE && rank < r->waiting)
            r->waiting = rank;
    }
}

static int fewer_copies_first(const void *a, const void *b)
{
    const struct model_partition *x = ((const struct offer *)a)->partition,
                                 *y = ((const struct offer *)b)->partition;
    if (x->state->isr_count != y->state->isr_count)
        return x->state->isr_count - y->state->isr_count;
    return (x > y) - (x < y);
}

bool autopilot__make_round(struct model *m)
{
    struct autopilot_decision *d = m->d;
    if (m->offers_count == 0)
        return true;
    struct round r = {m, arena_zalloc(m->context.arena, ((size_t)m->brokers_count + 1) * sizeof *r.shares),
                      RANKS};
    qsort(m->offers, (size_t)m->offers_count, sizeof *m->offers, fewer_copies_first);
    count_planned(&r);
    size_t room = m->offers_count < ROUND_MOVES_MAX ? (size_t)m->offers_count : ROUND_MOVES_MAX;
    d->moves.items = arena_alloc(&d->arena, room * sizeof *d->moves.items);
    bool whole = true;
    for (enum rank rank = 0; rank < RANKS && (whole || rank < RANK_LEADER); rank++) {
        for (const struct offer *o = m->offers; o < m->offers + m->offers_count; o++) {
            if (rank_of(m, o->partition, &o->move) != rank)
                continue;
            if (!fits(&r, &o->move, rank)) {
                whole = false;
                continue;
            }
            take_share(&r, o->partition, &o->move, rank);
            struct plan_move *move = &d->moves.items[d->moves.count++];
            *move = o->move;
            move->from = broker_list_copy(&d->arena, move->from);
            move->to = broker_list_copy(&d->arena, move->to);
        }
    }
    return whole;
}

static void add_once(struct broker_list *list, broker_id id)
{
    if (!broker_list_has(*list, id))
        list->ids[list->count++] = id;
}

// The brokers that the history names: those that get replicas back, or else those that give something up.
static void add_concerned(const struct autopilot_decision *d, const struct plan_move *move,
                          struct broker_list *brokers)
{
    if (plan_move_renews(move))
        add_once(brokers, move->renewed);
    if (d->goal == AUTOPILOT_TRAFFIC)
        add_once(brokers, move->from.ids[0]);
    struct broker_list some = d->goal == AUTOPILOT_RETURN ? move->to : move->from;
    struct broker_list others = d->goal == AUTOPILOT_RETURN ? move->from : move->to;
    for (int32_t i = 0; i < some.count; i++)
        if (!broker_list_has(others, some.ids[i]))
            add_once(brokers, some.ids[i]);
}

static void name_partition(struct strbuf *out, const struct image *img, struct uuid topic, partition_id index)
{
    strbuf_printf(out, "%s" SLICE_FMT "-%d", out->len > 0 ? ", " : "",
                  SLICE_ARG(topic_name(image_topic(img, topic))), index);
}

// "orders-0 to 1,2,4, orders-1 to 2,3,4 and 7 more", with the replicas that each partition will have.
static const char *name_moves(const struct model *m)
{
    const struct autopilot_decision *d = m->d;
    struct strbuf text = {0};
    int32_t left = d->moves.count + d->transfers_count;
    for (int32_t i = 0; i < d->moves.count && text.len < NAMED_BYTES; i++, left--) {
        const struct plan_move *move = &d->moves.items[i];
        name_partition(&text, d->image, move->topic, move->index);
        for (int32_t k = 0; k < move->to.count; k++)
            strbuf_printf(&text, "%s%d", k == 0 ? " to " : ",", move->to.ids[k]);
    }
    for (int32_t i = 0; i < d->transfers_count && text.len < NAMED_BYTES; i++, left--) {
        name_partition(&text, d->image, d->transfers[i].topic, d->transfers[i].index);
        strbuf_printf(&text, " on %d", d->transfers[i].broker);
    }
    if (left > 0)
        strbuf_printf(&text, " and %d more", left);
    const char *names = text.len > 0 ? arena_printf(m->context.arena, " (%s)", strbuf_text(&text)) : "";
    strbuf_fini(&text);
    return names;
}

const char *autopilot__summarize(const struct model *m)
{
    struct autopilot_decision *d = m->d;
    struct broker_list brokers = broker_list_create(m->context.arena, m->brokers_count);
    int64_t bytes = 0;
    for (int32_t i = 0; i < d->transfers_count; i++) {
        bytes += d->transfers[i].size;
        add_once(&brokers, d->transfers[i].broker);
    }
    for (const struct plan_move *move = d->moves.items; move < d->moves.items + d->moves.count; move++) {
        bytes += move->size * plan_move_copies(move);
        add_concerned(d, move, &brokers);
    }
    const char *names = "";
    if (brokers.count > 0)
        names =
            arena_printf(m->context.arena, ", %s broker%s %d", d->goal == AUTOPILOT_RETURN ? "to" : "from",
                         brokers.count > 1 ? "s" : "", brokers.ids[0]);
    for (int32_t i = 1; i < brokers.count; i++)
        names = arena_printf(m->context.arena, "%s,%d", names, brokers.ids[i]);
    int32_t count = d->moves.count + d->transfers_count;
    return arena_printf(&d->arena, "%s: %s%s, %s to copy%s%s", autopilot_goal_name(d->goal),
                        units_count(count, "move").text,
                        d->transfers_count > 0 ? " between log directories" : "", units_bytes(bytes).text,
                        names, name_moves(m));
}
