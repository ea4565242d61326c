// SPDX-License-Identifier: Apache-2.0
// The controller's operations for the autopilot: its rounds, its leaders, AlterAutopilot and
// DescribeAutopilot.
#include "core/config/check.h"
#include "core/autopilot/autopilot_model.h"
#include "core/base/unit_text.h"
#include "core/controller/moves/plan_runner.h"
#include "core/controller/moves/reassignment.h"
#include "core/protocol/gen/alter_autopilot_request.h"
#include "core/protocol/gen/alter_autopilot_response.h"
#include "core/protocol/gen/describe_autopilot_request.h"

#define PINS_MAX 1000 // of one request

// ---- rounds ----

// Images share what has not changed, and the decision keeps its own alive.
static bool is_same_section(const struct image *a, const struct image *b, enum private_kind kind)
{
    return private_state_section(a, kind) == private_state_section(b, kind);
}

bool autopilot_settings_hold(const struct autopilot_decision *d, const struct image *img)
{
    return is_same_section(d->image, img, PRIVATE_AUTOPILOT) &&
           is_same_section(d->image, img, PRIVATE_PINNED) &&
           is_same_section(d->image, img, PRIVATE_CONFIRMED) &&
           is_same_section(d->image, img, PRIVATE_VOTERS);
}

static bool has_same_brokers(const struct image *a, const struct image *b)
{
    for (const struct image_broker *broker = NULL; (broker = image_broker_next(a, broker)) != NULL;)
        if (image_broker(b, broker->id) != broker)
            return false;
    return true;
}

static const struct plan_move *find_listed(struct plan_moves listed, const struct plan_move *m)
{
    for (int32_t i = 0; m->goal && i < listed.count; i++)
        if (listed.items[i].index == m->index && uuid_equal(listed.items[i].topic, m->topic))
            return &listed.items[i];
    return NULL;
}

// Carries out one decision on the plan.
struct applying {
    struct plan_change change;
    const struct autopilot_decision *d;
};

static bool is_under_way(struct controller *c, const struct plan_move *m)
{
    return plan_move_is_under_way(c, m, image_partition(c->image, m->topic, m->index));
}

// Notes the setback of a running move that it picks.
static bool is_withdrawn(void *data, const struct plan_move *m, bool running)
{
    struct applying *a = data;
    const struct plan_move *listed = find_listed(a->d->withdrawals, m);
    if (listed && listed->trouble && running && is_under_way(a->change.c, m)) {
        struct plan_move failed = *m;
        failed.trouble = listed->trouble;
        autopilot_note_setback(a->change.c, &failed, AUTOPILOT_SETTLE * a->d->settings.interval_ms,
                               a->change.records);
    }
    return listed != NULL;
}

static void mark_stalls(struct applying *a)
{
    struct plan_moves running = plan_read_running(a->change.c->image, a->change.c->arena);
    for (struct plan_move *m = running.items; m < running.items + running.count; m++) {
        const struct plan_move *listed = find_listed(a->d->stalls, m);
        if (!listed)
            continue;
        m->trouble = listed->trouble;
        plan_write_running(m, true, a->change.records);
    }
}

// The plan follows the rate of each new round, unless an operator has set its throttle.
static void set_throttle(struct applying *a, bool is_new)
{
    const struct plan *plan = &a->change.plan;
    int64_t rate = a->d->throttle;
    if (is_new || (autopilot_sole_goal(a->change.c->image) && plan->own_throttle > 0))
        plan_change_throttle(&a->change, rate, rate);
    else if (!autopilot_sole_goal(a->change.c->image))
        plan_change_throttle(&a->change, plan->throttle, rate);
}

static bool start_round(struct applying *a)
{
    struct controller *c = a->change.c;
    const struct autopilot_decision *d = a->d;
    if (d->moves.count == 0 || !d->moves.items->goal) {
        plan_change_retarget(&a->change, d->moves);
        return true;
    }
    bool is_new = !plan_active(&a->change.plan);
    const char *goal = arena_printf(c->arena, AUTOPILOT_GOAL_PREFIX "%s", autopilot_goal_name(d->goal));
    if (!plan_change_add(&a->change, slice_str(goal), SLICE_LIT(""), d->moves))
        return false;
    set_throttle(a, is_new);
    return true;
}

// Whether nothing that the round was planned on has changed, except the progress of the plan.
static bool is_current(const struct autopilot_decision *d, const struct image *img)
{
    return autopilot_settings_hold(d, img) && has_same_brokers(d->image, img) &&
           !autopilot__hold(img).reason && is_same_section(d->image, img, PRIVATE_INTENT_SHED) &&
           (autopilot_goal_heals(d->goal) || !controller_plan_active(img));
}

static const char *change_plan(struct controller *c, const struct autopilot_decision *d,
                               struct record_list *records)
{
    struct applying a = {.d = d};
    plan_change_begin(&a.change, c, records);
    bool started = d->acts && is_current(d, c->image) && start_round(&a);
    if (d->stalls.count > 0)
        mark_stalls(&a);
    int64_t withdrawn = d->withdrawals.count > 0 ? plan_change_withdraw(&a.change, is_withdrawn, &a) : 0;
    if (withdrawn > 0 && autopilot_sole_goal(c->image))
        plan_change_cancel_if_empty(&a.change);
    plan_change_end(&a.change);
    if (withdrawn == 0)
        return started ? arena_printf(c->arena, "%s", d->summary) : NULL;
    return arena_printf(c->arena, "withdrew %s: %s%s%s", units_count(withdrawn, "move").text,
                        d->withdrawn_for, started ? "; " : "", started ? d->summary : "");
}

const char *autopilot_apply(struct controller *c, const struct autopilot_decision *d,
                            struct record_list *records)
{
    const char *line = NULL;
    if ((d->acts || d->withdrawals.count + d->stalls.count > 0) &&
        is_same_section(d->image, c->image, PRIVATE_PLAN_GOALS))
        line = change_plan(c, d, records);
    if (line)
        autopilot_remember(c, line, records);
    for (const struct stale_note *note = d->stale; note < d->stale + d->stale_count; note++)
        if (private_section_entries(d->image, *note->section) ==
            private_section_entries(c->image, *note->section))
            private_section_set(records, *note->section, note->key, SLICE_NULL);
    autopilot__note_absences(c, d, records);
    autopilot_sweep(c, records);
    return line;
}

bool autopilot_return_leaders(struct controller *c, struct autopilot_watch *w,
                              const struct autopilot_settings *settings, struct record_list *records)
{
    for (int32_t i = 0; settings->returns_leaders && i < w->brokers_count; i++) {
        struct broker_watch *b = &w->brokers[i];
        if (w->clock_ms - b->displaced_since < AUTOPILOT_LEADERS * settings->interval_ms ||
            !autopilot_engaged(c->image))
            continue;
        if (controller__elect_preferred(c, b->id, records))
            return true;
        b->displaced_since = w->clock_ms;
    }
    return false;
}

// ---- AlterAutopilot ----

static struct refusal set_mode(struct controller *c, int mode, struct record_list *records)
{
    if (mode < 0 || mode >= AUTOPILOT_MODES)
        return controller__refuse(c, KE_INVALID_REQUEST, "%d is not a mode of the autopilot.", mode);
    if (mode == (int)autopilot_mode(c->image))
        return NO_REFUSAL;
    struct refusal no = mode == AUTOPILOT_ADVISE
                            ? NO_REFUSAL
                            : controller__require_kraft(c, "work with the autopilot", KE_POLICY_VIOLATION);
    if (no.code != KE_NONE)
        return no;
    autopilot_set(c->image, PRIVATE_AUTOPILOT, SLICE_LIT("mode"), slice_str(autopilot_mode_name(mode)),
                  records);
    if (autopilot_number(c->image, "since") < 0)
        autopilot_set_number(c->image, "since", c->wall, records);
    return NO_REFUSAL;
}

static struct refusal set_pins(struct controller *c, const struct kp_alter_autopilot_request *in,
                               struct record_list *records)
{
    if (in->topics_count < 1 || in->topics_count > PINS_MAX)
        return controller__refuse(c, KE_INVALID_REQUEST, "Name from 1 to %d topics.", PINS_MAX);
    for (int32_t i = 0; i < in->topics_count; i++) {
        const struct image_topic *t = image_topic_named(c->image, in->topics[i]);
        if (!t)
            return controller__refuse(c, KE_UNKNOWN_TOPIC_OR_PARTITION,
                                      "The topic " SLICE_FMT " does not exist.", SLICE_ARG(in->topics[i]));
        autopilot_set_for_topic(c->image, PRIVATE_PINNED, topic_id(t),
                                in->action == AUTOPILOT_PIN ? SLICE_LIT("true") : SLICE_NULL, records);
        if (in->action == AUTOPILOT_UNPIN)
            intent_release_topic(c->image, t, records);
    }
    return NO_REFUSAL;
}

static struct refusal act(struct controller *c, const struct kp_alter_autopilot_request *in,
                          const char **line, struct record_list *records)
{
    switch (in->action) {
    case AUTOPILOT_SET_MODE:
        *line = arena_printf(c->arena, "the mode was set to %s", autopilot_mode_name(in->mode));
        return set_mode(c, in->mode, records);
    case AUTOPILOT_PAUSE:
    case AUTOPILOT_RESUME:
        *line = in->action == AUTOPILOT_PAUSE ? "paused" : "resumed";
        autopilot_set(c->image, PRIVATE_AUTOPILOT, SLICE_LIT("paused"),
                      in->action == AUTOPILOT_PAUSE ? SLICE_LIT("true") : SLICE_NULL, records);
        return NO_REFUSAL;
    case AUTOPILOT_PIN:
    case AUTOPILOT_UNPIN:
        *line = in->action == AUTOPILOT_PIN ? "topics were pinned" : "topics were unpinned";
        return set_pins(c, in, records);
    case AUTOPILOT_CONFIRM:
        *line = "the absent brokers were confirmed as lost";
        for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;)
            if (b->fenced)
                autopilot_set_for_node(c->image, PRIVATE_CONFIRMED, b->id, true, records);
        return NO_REFUSAL;
    default:
        return controller__refuse(c, KE_INVALID_REQUEST, "%d is not an action of the autopilot.", in->action);
    }
}

static bool is_pending(void *data, const struct plan_move *m, bool running)
{
    return m->goal && !running;
}

// No move starts under the old settings. The next decision looks at those that are copying.
void controller_alter_autopilot(struct controller *c, const struct kp_alter_autopilot_request *in,
                                struct kp_alter_autopilot_response *out, struct record_list *records)
{
    const char *line = "";
    struct refusal no = act(c, in, &line, records);
    if (no.code != KE_NONE)
        record_list_cut(records, 0);
    *out = (struct kp_alter_autopilot_response){
        .error_code = (int16_t)no.code, .error_message = no.text, .changed = records->count > 0};
    if (!out->changed)
        return;
    autopilot_remember(c, line, records);
    if (slice_is_null(autopilot_running_goal(c->image)))
        return;
    struct plan_change change;
    plan_change_begin(&change, c, records);
    if (plan_change_withdraw(&change, is_pending, NULL) > 0 && autopilot_sole_goal(c->image))
        plan_change_cancel_if_empty(&change);
    plan_change_end(&change);
}

// ---- DescribeAutopilot: the response outlives the image and the decision, so it has copies ----

static void describe_state(struct controller *c, struct kp_describe_autopilot_response *out)
{
    const struct image_config *pins = private_state_section(c->image, PRIVATE_PINNED);
    out->pinned = arena_alloc(c->arena, (size_t)pins->entries_count * sizeof *out->pinned + 1);
    for (int32_t i = 0; i < pins->entries_count; i++) {
        struct uuid id;
        const struct image_topic *t =
            uuid_parse(pins->entries[i].key, &id) ? image_topic(c->image, id) : NULL;
        if (t)
            out->pinned[out->pinned_count++] = arena_dup_slice(c->arena, topic_name(t));
    }
    const struct image_config *history = private_state_section(c->image, PRIVATE_HISTORY);
    out->history = arena_zalloc(c->arena, (size_t)history->entries_count * sizeof *out->history + 1);
    for (int32_t i = history->entries_count - 1; i >= 0; i--) {
        struct kp_describe_autopilot_response_event *event = &out->history[out->history_count++];
        event->message = arena_dup_slice(c->arena, history->entries[i].value);
        (void)config_read_long(plan_take_field(&event->message, ' '), &event->time_ms);
    }
    out->doing = arena_dup_slice(c->arena, autopilot_running_goal(c->image));
    struct plan plan = slice_is_null(out->doing) ? (struct plan){0} : plan_read(c->image);
    out->moves_done = plan.moves_done;
    out->moves_total = plan.moves_total - plan.moves_skipped;
    out->bytes_done = plan.bytes_done;
    out->bytes_total = plan.bytes_total;
}

static void propose(struct controller *c, const struct autopilot_decision *d, struct plan_move m,
                    int64_t bytes, int32_t limit, struct kp_describe_autopilot_response *out)
{
    out->proposed_moves++;
    out->proposed_bytes += bytes;
    if (out->moves_count >= limit)
        return;
    struct kp_describe_autopilot_response_move *move = &out->moves[out->moves_count++];
    *move = (struct kp_describe_autopilot_response_move){
        .topic = arena_dup_slice(c->arena, topic_name(image_topic(d->image, m.topic))),
        .partition_index = m.index,
        .bytes = bytes};
    BROKER_LIST_STORE(move, from, broker_list_copy(c->arena, m.from));
    BROKER_LIST_STORE(move, to, broker_list_copy(c->arena, m.to));
}

static void describe_proposal(struct controller *c, const struct autopilot_decision *d, int32_t limit,
                              struct kp_describe_autopilot_response *out)
{
    int32_t all = d->moves.count + d->transfers_count;
    limit = limit < 0 || limit > all ? all : limit;
    out->proposal = slice_str(autopilot_goal_name(d->goal));
    out->moves = arena_alloc(c->arena, (size_t)limit * sizeof *out->moves + 1);
    for (int32_t i = 0; i < d->moves.count; i++)
        propose(c, d, d->moves.items[i], d->moves.items[i].size * plan_move_copies(&d->moves.items[i]), limit,
                out);
    for (int32_t i = 0; i < d->transfers_count; i++) {
        const struct autopilot_transfer *t = &d->transfers[i];
        struct broker_list own = broker_list_of(&t->broker, 1);
        propose(c, d, (struct plan_move){.topic = t->topic, .index = t->index, .from = own, .to = own},
                t->size, limit, out);
    }
}

void controller_describe_autopilot(struct controller *c, const struct autopilot_decision *last,
                                   const struct kp_describe_autopilot_request *in,
                                   struct kp_describe_autopilot_response *out)
{
    *out = (struct kp_describe_autopilot_response){.mode = (int8_t)autopilot_mode(c->image),
                                                   .paused = autopilot_paused(c->image),
                                                   .decided = last && !last->early &&
                                                              autopilot_settings_hold(last, c->image)};
    describe_state(c, out);
    if (!last)
        return;
    out->decision_ms = last->took_ms;
    if (last->goal && (!last->acts || last->transfers_count > 0))
        describe_proposal(c, last, in->moves_limit, out);
    out->waits = arena_alloc(c->arena, (size_t)last->waits_count * sizeof *out->waits + 1);
    for (; out->waits_count < last->waits_count; out->waits_count++) {
        autopilot_wait *wait = &out->waits[out->waits_count];
        *wait = last->waits[out->waits_count];
        wait->message = arena_dup_slice(c->arena, wait->message);
    }
    out->brokers = arena_alloc(c->arena, (size_t)last->watch.brokers_count * sizeof *out->brokers + 1);
    for (; out->brokers_count < last->watch.brokers_count; out->brokers_count++) {
        broker_summary *b = &out->brokers[out->brokers_count];
        *b = last->brokers[out->brokers_count];
        b->rack = arena_dup_slice(c->arena, b->rack);
    }
}
