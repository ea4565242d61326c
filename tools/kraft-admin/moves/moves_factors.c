// SPDX-License-Identifier: Apache-2.0
// Changes the replication factor of many topics with one run of the planner for each factor.
//
// A goal names its factor and its topics, as in "replication factor 3 for orders payments". The controller
// learns from it whose factor was named, and does not start the moves of a running goal again.
#include "core/base/hmap.h"
#include "core/metadata/private_state.h"
#include "core/protocol/gen/alter_move_plan_response.h"
#include "tools/kraft-admin/moves/moves.h"
#include "core/base/strbuf.h"

#define GOAL_PARTITIONS_MAX 5000 // unless one topic has more

typedef struct kp_alter_move_plan_request_move planned_move;

// The topics that get the same factor.
struct cohort {
    int32_t factor;
    struct bulk_change **changes;
    struct move_topic *topics; // of the changes
    int32_t count;
};

const char *moves_factor_prefix(struct admin *a, int32_t factor)
{
    return arena_printf(&a->arena, MOVE_GOAL_FACTOR "%d for ", factor);
}

void moves_index_factor_goals(struct admin *a, const struct kp_describe_move_plan_response *plan,
                              int32_t factor, struct hmap *goals)
{
    struct slice prefix = slice_str(moves_factor_prefix(a, factor));
    for (int32_t i = 0; moves_active(plan) && i < plan->goals_count; i++) {
        struct slice names = plan->goals[i];
        if (!private_state_take_prefix(&names, prefix))
            continue;
        while (names.len > 0)
            (void)hmap_put(goals, private_state_take_word(&names), &plan->goals[i]);
    }
}

static int32_t factor_of(const struct bulk_change *c)
{
    return *(const int32_t *)c->what;
}

// The open changes with the factor of the first of them. Empty if none is open.
static struct cohort next_cohort(struct admin *a, const struct bulk *b)
{
    struct cohort g = {.changes = arena_alloc(&a->arena, (b->count + 1) * sizeof(struct bulk_change *)),
                       .topics = arena_zalloc(&a->arena, (b->count + 1) * sizeof *g.topics)};
    for (size_t i = 0; i < b->count; i++) {
        struct bulk_change *c = b->changes[i];
        if (c->state != BULK_OPEN || (g.count > 0 && factor_of(c) != g.factor))
            continue;
        g.factor = factor_of(c);
        g.topics[g.count].name = c->name;
        g.changes[g.count++] = c;
    }
    return g;
}

int moves_plan_factor(struct admin *a, int32_t factor, struct move_topic *topics, int32_t count,
                      struct kp_alter_move_plan_request *request)
{
    const struct move_goal goal = {.scope = PLANNER_REQUIRED,
                                   .topics = topics,
                                   .topics_count = count,
                                   .factor = factor,
                                   .dry_run = true,
                                   .min_isr_ordered = true};
    json_t *report = json_object();
    int status = moves_request(a, MOVE_PLAN_START, request);
    if (status == ADMIN_OK)
        status = moves_plan(a, &goal, request, report);
    json_decref(report);
    return status == ADMIN_OK && request->partial ? ADMIN_REFUSED : status;
}

// The topics of one request.
struct goal {
    struct slice name;
    struct hmap members;   // their ids
    struct strbuf changes; // an array of pointers
};

// Takes the first open topic and those that can share its goal. A topic that a running goal names stays in
// that goal, or the controller would refuse its moves as a conflict with those that it has already.
static void gather_goal(struct admin *a, const struct cohort *g, int32_t first, const struct hmap *running,
                        struct goal *out)
{
    const struct slice *known = hmap_get(running, g->topics[first].name);
    struct strbuf name = {0};
    int64_t partitions = 0;
    strbuf_add_str(&name, moves_factor_prefix(a, g->factor));
    for (int32_t i = first; i < g->count; i++) {
        const struct move_topic *t = &g->topics[i];
        if (g->changes[i]->state != BULK_OPEN || hmap_get(running, t->name) != known)
            continue;
        partitions += t->moves;
        if (!known && i > first &&
            (name.len + 1 + t->name.len > MOVE_GOAL_BYTES_MAX || partitions > GOAL_PARTITIONS_MAX))
            break;
        strbuf_printf(&name, "%s" SLICE_FMT, i > first ? " " : "", SLICE_ARG(t->name));
        (void)hmap_put_uuid(&out->members, t->id, g->changes[i]);
        strbuf_add(&out->changes, (const void *)&g->changes[i], sizeof(struct bulk_change *));
    }
    out->name = known ? *known : arena_dup_slice(&a->arena, strbuf_slice(&name));
    strbuf_fini(&name);
}

// Sends those of the planned moves that belong to the goal. *error is the controller's answer.
static struct admin_result send_goal(struct admin *a, const struct goal *goal,
                                     const struct kp_alter_move_plan_request *planned, int *error)
{
    struct kp_alter_move_plan_request q = *planned;
    struct kp_alter_move_plan_response r;
    struct strbuf moves = {0};
    for (const planned_move *m = planned->moves; m < planned->moves + planned->moves_count; m++)
        if (hmap_get_uuid(&goal->members, m->topic_id))
            strbuf_add(&moves, m, sizeof *m);
    q.goal = goal->name;
    q.moves = (planned_move *)(void *)moves.data;
    q.moves_count = (int32_t)(moves.len / sizeof *q.moves);
    struct admin_result sent = admin_call_controller(a, ADMIN_NEEDED, KP_API_ALTER_MOVE_PLAN, &q, &r);
    strbuf_fini(&moves);
    *error = sent.failed ? KE_NONE : r.error_code;
    struct bulk_change **changes = (struct bulk_change **)(void *)goal->changes.data;
    for (size_t i = 0; !sent.failed && i < goal->changes.len / sizeof(struct bulk_change *); i++)
        bulk_answer(a, changes[i], r.error_code, r.error_message);
    return sent;
}

// Stops at the first refusal.
static struct admin_result send_goals(struct admin *a, const struct cohort *g, const struct hmap *running,
                                      const struct kp_alter_move_plan_request *planned, int *error)
{
    struct admin_result sent = ADMIN_SUCCESS;
    *error = KE_NONE;
    for (int32_t i = 0; i < g->count && !sent.failed && *error == KE_NONE; i++) {
        if (g->changes[i]->state != BULK_OPEN)
            continue;
        struct goal goal = {0};
        hmap_init(&goal.members, HMAP_UUID);
        gather_goal(a, g, i, running, &goal);
        sent = send_goal(a, &goal, planned, error);
        hmap_fini(&goal.members);
        strbuf_fini(&goal.changes);
    }
    return sent;
}

static struct admin_result start_cohort(struct admin *a, const struct cohort *g, int *error)
{
    struct kp_describe_move_plan_response plan;
    struct kp_alter_move_plan_request planned;
    struct admin_result result = moves_describe(a, ADMIN_NEEDED, MOVES_OF_PLAN, &plan);
    if (result.failed)
        return result;
    if (moves_plan_factor(a, g->factor, g->topics, g->count, &planned) != ADMIN_OK)
        return admin_failure(a, "the moves to the replication factor %d were not started", g->factor);
    struct hmap running;
    hmap_init(&running, HMAP_SLICE);
    moves_index_factor_goals(a, &plan, g->factor, &running);
    result = send_goals(a, g, &running, &planned, error);
    hmap_fini(&running);
    return result;
}

static void reopen(const struct cohort *g)
{
    for (int32_t i = 0; i < g->count; i++) {
        if (g->changes[i]->state == BULK_REFUSED) {
            g->changes[i]->state = BULK_OPEN;
            g->changes[i]->refusal = ADMIN_SUCCESS;
        }
    }
}

struct admin_result moves_send_factors(struct admin *a, const struct bulk *b)
{
    int attempts = 0; // in a row that have started nothing
    for (struct cohort g; !b->validate_only && (g = next_cohort(a, b)).count > 0;) {
        int error = KE_NONE;
        struct admin_result result = start_cohort(a, &g, &error);
        attempts = g.changes[0]->state == BULK_MADE ? 0 : attempts + 1;
        if (error == KE_INVALID_UPDATE_VERSION && attempts < MOVES_PLAN_ATTEMPTS)
            reopen(&g);
        else if (result.failed || error != KE_NONE)
            return result;
    }
    return ADMIN_SUCCESS;
}

struct admin_result moves_send_present_factors(struct admin *a, const struct bulk *b)
{
    const struct kp_alter_move_plan_request no_moves = {.action = MOVE_PLAN_START, .throttle = -1};
    struct admin_result sent = ADMIN_SUCCESS;
    struct hmap none;
    hmap_init(&none, HMAP_SLICE);
    int error = KE_NONE;
    for (struct cohort g;
         !b->validate_only && !sent.failed && error == KE_NONE && (g = next_cohort(a, b)).count > 0;)
        sent = send_goals(a, &g, &none, &no_moves, &error);
    return sent;
}
