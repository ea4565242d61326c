// SPDX-License-Identifier: Apache-2.0
// Tries a drain or a rebalance on the inventory, and words the outcome as advice.
#include "tools/kraft-admin/moves/move_advice.h"

#include "tools/kraft-admin/controllers/quorum.h"
#include "tools/kraft-admin/moves/moves.h"

#define MEASURE_MS 2000 // for each broker: one that hangs must not hold up the command for a hint

static const struct inventory *read_quietly(struct admin *a, broker_id holder)
{
    struct inventory *inv = arena_alloc(&a->arena, sizeof *inv);
    struct admin_result result = inventory_read(a, ADMIN_OPTIONAL, NULL, holder, inv);
    if (result.failed)
        return NULL;
    inventory_measure(a, ADMIN_OPTIONAL_WITHIN(MEASURE_MS), inv);
    return inv;
}

// Only these decide whether a drain can complete, and a list with many absent brokers plans one for each.
static struct inventory held_by(struct admin *a, const struct inventory *inv,
                                const struct inventory_broker *b)
{
    struct inventory held = *inv;
    held.partitions = arena_alloc(&a->arena, ((size_t)b->replicas + 1) * sizeof *held.partitions);
    held.partitions_count = 0;
    for (int32_t i = 0; i < inv->partitions_count; i++)
        if (broker_list_has(BROKER_LIST(inv->partitions[i].info, replicas), b->info.broker_id))
            held.partitions[held.partitions_count++] = inv->partitions[i];
    return held;
}

// What must happen before the plan can complete; NULL if nothing.
static const char *first_need(struct admin *a, const struct inventory *inv, const struct planner_input *plan)
{
    static const char *const needs[PLANNER_OBSTACLES] = {
        [PLANNER_TOO_FEW_BROKERS] = "add or replace a broker first: every usable one has a replica of",
        [PLANNER_TOO_FEW_RACKS] = "add or replace a broker in its rack first: fewer racks would remain for",
        [PLANNER_NO_ROOM] = "add a disk or a broker first: none has room for"};
    const struct inventory_partition *first = NULL;
    const char *need = NULL;
    for (int32_t i = 0; i < plan->partitions_count; i++) {
        const struct planner_partition *p = &plan->partitions[i];
        bool moves = p->obstacle != PLANNER_FEASIBLE || broker_list_missing(p->target, p->replicas) > 0;
        if (moves && inv->partitions[i].info->leader < 0) { // this outweighs the other needs
            first = &inv->partitions[i];
            need = "keep its disks, which may hold a last copy: there is no leader to copy from for";
            break;
        }
        if (!need && p->obstacle != PLANNER_FEASIBLE) {
            first = &inv->partitions[i];
            need = needs[p->obstacle];
        }
    }
    return first ? arena_printf(&a->arena, "%s " SLICE_FMT "-%d", need, SLICE_ARG(first->topic->name),
                                first->info->partition_index)
                 : NULL;
}

// An operator's plan refuses a rebalance, and a drain of the same partitions. The autopilot's gives way.
static bool is_plan_running(struct admin *a)
{
    struct kp_describe_move_plan_response plan;
    struct admin_result result = moves_describe(a, ADMIN_OPTIONAL, MOVES_OF_PLAN, &plan);
    return result.failed || (moves_active(&plan) && !moves_are_autopilots(&plan));
}

const char *move_advice_drain(struct admin *a, const struct inventory *inv, broker_id id)
{
    static const char by_hand[] = "reassign its partitions";
    inv = inv ? inv : read_quietly(a, id);
    const struct inventory_broker *b = inv && !inv->from_metadata ? inventory_broker(inv, id) : NULL;
    if (!b)
        return by_hand;
    const struct inventory held = held_by(a, inv, b);
    const struct move_goal goal = {.scope = PLANNER_REQUIRED, .drain = broker_list_of(&id, 1)};
    const struct planner_input *plan = moves_try(a, &held, &goal);
    if (!plan)
        return by_hand;
    const char *need = first_need(a, &held, plan);
    if (need)
        return need;
    if (is_plan_running(a))
        return "let the running plan end first; 'kraft-admin rebalance --status' shows it";
    return arena_printf(&a->arena, "run: kraft-admin brokers drain --broker %d --wait", id);
}

// NULL if the quorum does not answer.
static const quorum_state *ask_quorum_quietly(struct admin *a)
{
    struct kp_describe_quorum_response response;
    const quorum_state *quorum = NULL;
    struct admin_result result = quorum_ask(a, ADMIN_OPTIONAL, &response, &quorum);
    return !result.failed ? quorum : NULL;
}

// A combined node that is only stopped and unregistered stays a voter, and the quorum bears one failure less.
// It leaves the quorum first, while its own vote can still help to commit that.
const char *move_advice_removal(struct admin *a, const struct inventory_broker *b)
{
    broker_id id = b->info.broker_id;
    const char *unregister = arena_printf(&a->arena, "%srun: kraft-admin brokers unregister --broker %d",
                                          b->info.fenced ? "" : "stop it and ", id);
    const quorum_state *quorum = ask_quorum_quietly(a);
    const replica_state *voter = quorum ? quorum_find_voter(quorum, id) : NULL;
    if (!voter)
        return unregister;
    const char *before = "";
    if (uuid_is_zero(voter->replica_directory_id))
        before = "make the static quorum dynamic, which needs every voter running, and ";
    return arena_printf(
        &a->arena, "first %s%stake this voter out of the quorum with 'kraft-admin quorum remove %d'. Then %s",
        before, quorum->current_voters_count == 1 ? "add another controller and " : "", id, unregister);
}

struct broker_list move_advice_rebalance(struct admin *a, const struct inventory *inv)
{
    const struct move_goal goal = {.scope = PLANNER_REBALANCE};
    inv = inv ? inv : read_quietly(a, INVENTORY_ALL);
    const struct planner_input *plan =
        inv && !inv->from_metadata && !is_plan_running(a) ? moves_try(a, inv, &goal) : NULL;
    if (!plan || first_need(a, inv, plan))
        return (struct broker_list){0};
    struct broker_list takers = broker_list_create(&a->arena, inv->brokers_count);
    for (const struct planner_partition *p = plan->partitions; p < plan->partitions + plan->partitions_count;
         p++)
        for (int32_t i = 0; i < p->target.count; i++)
            if (!broker_list_has(p->replicas, p->target.ids[i]) && !broker_list_has(takers, p->target.ids[i]))
                takers.ids[takers.count++] = p->target.ids[i];
    return takers;
}

const char *move_advice_stuck(struct admin *a, struct slice topic, partition_id index)
{
    struct kp_describe_move_plan_response all;
    struct admin_result result = moves_describe(a, ADMIN_OPTIONAL, MOVES_ALL, &all);
    for (int32_t i = 0; !result.failed && i < all.moves_count; i++) {
        const struct kp_describe_move_plan_response_move *m = &all.moves[i];
        if (m->running && m->partition_index == index && slice_equal(m->topic, topic) &&
            m->blocked_by.len > 0)
            return arena_printf(&a->arena, "its move is stuck: " SLICE_FMT, SLICE_ARG(m->blocked_by));
    }
    return NULL;
}
