// SPDX-License-Identifier: Apache-2.0
// AlterMovePlan: starts, extends, pauses, resumes and cancels the move plan.
//
// The client computes the moves, which keeps the planner off the controller loop. The controller accepts them
// only if the partitions are still where the client saw them. Every action can be repeated without harm.
// The autopilot's moves make way, except for healing that is under way on other partitions. The operator's
// plan is then computed again on the replicas that this leaves.
#include "core/controller/autopilot/autopilot_state.h"
#include "core/controller/controller_defaults.h"
#include "core/controller/default_factor.h"
#include "core/controller/moves/drain.h"
#include "core/controller/moves/intent.h"
#include "core/controller/moves/plan_runner.h"
#include "core/controller/moves/reassignment.h"
#include "core/protocol/gen/alter_move_plan_request.h"
#include "core/protocol/gen/alter_move_plan_response.h"

#define GOAL_PARTIAL "partial" // the value of a goal that its moves do not reach
#define DRAIN_BROKERS_MAX 1000
#define MOVES_MAX 200000          // more would not fit in a batch; refused before time is spent on them
#define MOVE_SIZE_MAX (1LL << 52) // times IMAGE_REPLICAS_MAX, this does not overflow

typedef struct kp_alter_move_plan_request request;

// The moves of a start request.
struct proposal {
    struct plan_moves moves;    // in the request's order
    struct hmap by_partition;   // reassignment__key -> struct plan_move
    struct broker_list drained; // brokers that they empty
    bool partial;               // or leave some replicas on
    struct arena *arena;        // of the operation
};

static struct refusal outdated(struct controller *c)
{
    return controller__refuse(c, KE_INVALID_UPDATE_VERSION,
                              "The cluster changed while the plan was computed. Run the command again.");
}

static struct refusal too_large(struct controller *c)
{
    return controller__refuse(c, KE_POLICY_VIOLATION,
                              "The plan is too large to store. Move fewer partitions at a time.");
}

static bool intersects(struct broker_list a, struct broker_list b)
{
    return broker_list_missing(a, b) < a.count;
}

static bool well_formed(const struct plan_move *m)
{
    if (m->size < 0 || m->size > MOVE_SIZE_MAX || m->to.count == 0 ||
        m->from.count + m->to.count > IMAGE_REPLICAS_MAX)
        return false;
    for (int32_t i = 1; i < m->to.count; i++)
        if (broker_list_has(broker_list_of(m->to.ids, i), m->to.ids[i]))
            return false;
    return true;
}

static struct refusal read_proposal(struct controller *c, const request *in, struct proposal *out)
{
    if (in->goal.len == 0 || in->goal.len > MOVE_GOAL_BYTES_MAX)
        return controller__refuse(c, KE_INVALID_REQUEST, "A plan needs a goal of 1 to %d bytes.",
                                  MOVE_GOAL_BYTES_MAX);
    if (in->moves_count > MOVES_MAX)
        return too_large(c);
    out->moves.items = arena_alloc(c->arena, (size_t)in->moves_count * sizeof(struct plan_move) + 1);
    for (int32_t i = 0; i < in->moves_count; i++) {
        const struct kp_alter_move_plan_request_move *asked = &in->moves[i];
        struct plan_move *m = &out->moves.items[out->moves.count++];
        *m = (struct plan_move){.topic = asked->topic_id,
                                .index = asked->partition_index,
                                .size = asked->size,
                                .from = BROKER_LIST(asked, from),
                                .to = BROKER_LIST(asked, to)};
        if (!well_formed(m) || intersects(m->to, out->drained) ||
            hmap_put(&out->by_partition, reassignment__key(c->arena, m->topic, m->index), m))
            return controller__refuse(c, KE_INVALID_REQUEST,
                                      "Move %d has an invalid size or target, or repeats a partition.", i);
    }
    return NO_REFUSAL;
}

// The moves start from the current replicas and leave nothing on the drained brokers.
static struct refusal check_current(struct controller *c, const struct proposal *p)
{
    for (const struct plan_move *m = p->moves.items; m < p->moves.items + p->moves.count; m++) {
        const struct image_partition *now = image_partition(c->image, m->topic, m->index);
        if (!now || !broker_list_equal(reassignment__target(c->arena, now), m->from))
            return outdated(c);
        struct refusal no = drain__check_open(c, broker_list_minus(c->arena, m->to, m->from));
        if (no.code == KE_NONE)
            no = controller_defaults_check_move(c, image_topic(c->image, m->topic), m->index, m->to);
        if (no.code != KE_NONE)
            return no;
    }
    for (int32_t i = 0; !p->partial && i < p->drained.count; i++)
        for (struct image_walk w = {0}; image_walk_next(c->image, IMAGE_SET_REPLICA, p->drained.ids[i], &w);)
            if (!broker_list_has(PARTITION_LIST(w.partition, removing), p->drained.ids[i]) &&
                !hmap_get(&p->by_partition, reassignment__key(c->arena, topic_id(w.topic), w.index)))
                return outdated(c);
    return NO_REFUSAL;
}

static bool conflicts_with(struct controller *c, const struct proposal *p, struct plan_moves moves)
{
    for (const struct plan_move *m = moves.items; m < moves.items + moves.count; m++)
        if (intersects(m->to, p->drained) ||
            hmap_get(&p->by_partition, reassignment__key(c->arena, m->topic, m->index)))
            return true;
    return false;
}

static bool conflicts(struct controller *c, const struct proposal *p, const struct plan *plan)
{
    for (int64_t chunk = 0; chunk < plan->chunks; chunk++)
        if (conflicts_with(c, p, plan_read_chunk(c->image, chunk, c->arena)))
            return true;
    return conflicts_with(c, p, plan_read_running(c->image, c->arena));
}

static bool goal_known(struct controller *c, const request *in)
{
    for (int32_t i = 0; i < in->brokers_count; i++)
        if (image_broker(c->image, in->brokers[i]) && !drain__marked(c->image, in->brokers[i]))
            return false;
    return !slice_is_null(private_state_get(c->image, PRIVATE_PLAN_GOALS, in->goal));
}

static bool sets_factor(const request *in)
{
    struct slice goal = in->goal;
    return private_state_take_prefix(&goal, SLICE_LIT(MOVE_GOAL_FACTOR));
}

// Whether the operator has named the replicas, rather than left them to the planner of kraft-admin.
static bool names_replicas(const request *in)
{
    return in->brokers_count <= 0 && !sets_factor(in) && !slice_equal_str(in->goal, MOVE_GOAL_REBALANCE);
}

// A factor that the topic has already needs no move, and is the operator's choice all the same. The goal ends
// with the names of the topics. A drain that takes replicas away chooses nothing.
static void note_chosen_factors(struct controller *c, const request *in, struct plan_moves moves,
                                struct record_list *records)
{
    struct slice rest = in->goal;
    for (bool is_name = false; sets_factor(in) && rest.len > 0;) {
        struct slice word = private_state_take_word(&rest);
        const struct image_topic *t = is_name ? image_topic_named(c->image, word) : NULL;
        if (t)
            default_factor_stop(c->image, topic_id(t), records);
        is_name |= slice_equal_str(word, "for");
    }
    struct uuid last = UUID_ZERO;
    for (const struct plan_move *m = moves.items; names_replicas(in) && m < moves.items + moves.count; m++)
        if (m->from.count != m->to.count && !uuid_equal(m->topic, last))
            default_factor_stop(c->image, last = m->topic, records);
}

static struct refusal add_moves(struct plan_change *change, const request *in, struct plan_moves moves)
{
    struct controller *c = change->c;
    bool takes_over = plan_active(&change->plan) && autopilot_sole_goal(c->image);
    if (!plan_change_add(change, in->goal, slice_str(in->partial ? GOAL_PARTIAL : ""), moves))
        return too_large(c);
    if (takes_over) {
        change->plan.state = MOVE_PLAN_RUNNING;
        plan_change_throttle(change, in->throttle > 0 ? in->throttle : 0, change->plan.own_throttle);
    }
    struct intent_change intent;
    intent_begin(&intent, c, true, change->records);
    for (int32_t i = 0; i < moves.count; i++)
        intent_note_move(&intent, &moves.items[i], names_replicas(in));
    intent_end(&intent);
    return NO_REFUSAL;
}

static bool is_any(void *data, const struct plan_move *m, bool running)
{
    return true;
}

static bool leaves(void *brokers, const struct plan_move *m, bool running)
{
    return !m->goal && intersects(m->from, *(const struct broker_list *)brokers);
}

static bool is_in_the_way(void *proposal, const struct plan_move *m, bool running)
{
    const struct proposal *p = proposal;
    if (!m->goal)
        return false;
    return !running || !autopilot_goal_heals(m->goal) || intersects(m->from, p->drained) ||
           intersects(m->to, p->drained) ||
           hmap_get(&p->by_partition, reassignment__key(p->arena, m->topic, m->index));
}

static struct refusal adopt(struct plan_change *change, const request *in, struct proposal *p)
{
    struct controller *c = change->c;
    if (p->moves.count == 0 && sets_factor(in)) { // nothing is in the way of no move
        note_chosen_factors(c, in, p->moves, change->records);
        return NO_REFUSAL;
    }
    bool joins = p->moves.count == 0 && plan_active(&change->plan) && goal_known(c, in);
    if (!joins && !slice_is_null(autopilot_running_goal(c->image)) &&
        plan_change_withdraw(change, is_in_the_way, p) > 0) {
        plan_change_cancel_if_empty(change);
        autopilot_set_number(c->image, "yielded", c->next_offset, change->records);
        autopilot_remember(c, "withdrew its moves for an operator's plan", change->records);
        return outdated(c);
    }
    if (plan_active(&change->plan)) {
        bool conflict = conflicts(c, p, &change->plan);
        if (goal_known(c, in) && (conflict || p->moves.count == 0))
            return NO_REFUSAL;
        if (conflict)
            return controller__refuse(
                c, KE_REASSIGNMENT_IN_PROGRESS,
                "The running plan moves some of the same partitions. Wait for it with 'kraft-admin rebalance "
                "--status --wait', or end it with 'kraft-admin rebalance --cancel'.");
    }
    struct refusal no = check_current(c, p);
    if (no.code == KE_NONE && p->moves.count > 0)
        no = add_moves(change, in, p->moves);
    if (no.code == KE_NONE)
        note_chosen_factors(c, in, p->moves, change->records);
    for (int32_t i = 0; no.code == KE_NONE && i < p->drained.count; i++)
        if (image_broker(c->image, p->drained.ids[i]))
            drain__set_mark(c->image, p->drained.ids[i], true, change->records);
    return no;
}

static void set_limits(struct plan_change *change, const request *in)
{
    struct plan *plan = &change->plan;
    if (!plan_active(plan))
        return;
    if (in->concurrency > 0)
        plan->concurrency = in->concurrency;
    if (in->throttle >= 0 && in->throttle != plan->throttle)
        plan_change_throttle(change, in->throttle,
                             autopilot_sole_goal(change->c->image) ? 0 : plan->own_throttle);
}

static struct refusal start(struct plan_change *change, const request *in)
{
    struct proposal proposal = {
        .drained = BROKER_LIST(in, brokers), .partial = in->partial, .arena = change->c->arena};
    hmap_init_for_peers(&proposal.by_partition, HMAP_SLICE);
    struct refusal no = read_proposal(change->c, in, &proposal);
    if (no.code == KE_NONE)
        no = adopt(change, in, &proposal);
    if (no.code == KE_NONE && (in->moves_count > 0 || !autopilot_sole_goal(change->c->image)))
        set_limits(change, in);
    hmap_fini(&proposal.by_partition);
    return no;
}

static struct refusal undrain(struct plan_change *change, const request *in)
{
    struct controller *c = change->c;
    struct broker_list marked = broker_list_create(c->arena, in->brokers_count);
    for (int32_t i = 0; i < in->brokers_count; i++) {
        if (!image_broker(c->image, in->brokers[i]))
            return controller__refuse(c, KE_BROKER_ID_NOT_REGISTERED, "Broker %d is not registered.",
                                      in->brokers[i]);
        if (drain__marked(c->image, in->brokers[i]))
            marked.ids[marked.count++] = in->brokers[i];
    }
    for (int32_t i = 0; i < marked.count; i++)
        drain__set_mark(c->image, marked.ids[i], false, change->records);
    if (plan_change_withdraw(change, leaves, &marked) > 0)
        plan_change_cancel_if_empty(change);
    // Last, since a withdrawal may restore a mark.
    for (int32_t i = 0; i < in->brokers_count; i++)
        intent_release_broker(c->image, in->brokers[i], change->records);
    return NO_REFUSAL;
}

// Otherwise it might start at once what the operator has just cancelled.
static void pause_autopilot(struct plan_change *change)
{
    struct controller *c = change->c;
    bool acts = autopilot_mode(c->image) != AUTOPILOT_ADVISE || autopilot_sole_goal(c->image);
    if (!plan_active(&change->plan) || !acts || autopilot_paused(c->image))
        return;
    private_state_set(change->records, PRIVATE_AUTOPILOT, SLICE_LIT("paused"), SLICE_LIT("true"));
    autopilot_remember(c, "paused, because a plan was cancelled", change->records);
}

static struct refusal act(struct plan_change *change, const request *in)
{
    bool valid = in->brokers_count <= DRAIN_BROKERS_MAX && in->throttle >= -1 && in->concurrency >= 0;
    for (int32_t i = 0; i < in->brokers_count; i++)
        valid = valid && in->brokers[i] >= 0;
    if (!valid)
        return controller__refuse(change->c, KE_INVALID_REQUEST,
                                  "The brokers, the throttle or the concurrency are out of range.");
    switch (in->action) {
    case MOVE_PLAN_START:
        return start(change, in);
    case MOVE_PLAN_PAUSE:
    case MOVE_PLAN_RESUME:
        if (plan_active(&change->plan))
            change->plan.state = in->action == MOVE_PLAN_PAUSE ? MOVE_PLAN_PAUSED : MOVE_PLAN_RUNNING;
        set_limits(change, in);
        return NO_REFUSAL;
    case MOVE_PLAN_CANCEL:
        pause_autopilot(change);
        (void)plan_change_withdraw(change, is_any, NULL);
        if (plan_active(&change->plan))
            change->plan.state = MOVE_PLAN_CANCELLED;
        return NO_REFUSAL;
    case MOVE_PLAN_UNDRAIN:
        return undrain(change, in);
    default:
        return controller__refuse(change->c, KE_INVALID_REQUEST, "%d is not a valid plan action.",
                                  in->action);
    }
}

void controller_alter_plan(struct controller *c, const request *in, struct kp_alter_move_plan_response *out,
                           struct record_list *records)
{
    struct plan_change change;
    plan_change_begin(&change, c, records);
    struct refusal no = act(&change, in);
    plan_change_end(&change);
    *out = (struct kp_alter_move_plan_response){
        .error_code = (int16_t)no.code, .error_message = no.text, .changed = records->count > 0};
    out->partial = in->action == MOVE_PLAN_START && controller_plan_active(c->image) &&
                   slice_equal_str(private_state_get(c->image, PRIVATE_PLAN_GOALS, in->goal), GOAL_PARTIAL);
}
