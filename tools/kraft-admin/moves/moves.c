// SPDX-License-Identifier: Apache-2.0
// Submits plans to the active controller; kraft-admin rebalance.
#include "tools/kraft-admin/moves/moves.h"

#include "core/base/hmap.h"
#include "core/base/shell_word.h"
#include "core/controller/autopilot/autopilot_state.h"
#include "core/protocol/gen/alter_move_plan_response.h"
#include "core/protocol/gen/describe_autopilot_request.h"
#include "core/protocol/gen/describe_autopilot_response.h"
#include "tools/kraft-admin/moves/move_advice.h"
#include "tools/kraft-admin/session/dry_run.h"
#include "tools/kraft-admin/text/units.h"
#include "tools/kraft-admin/session/impact_report.h"

int moves_request(struct admin *a, enum move_plan_action action, struct kp_alter_move_plan_request *out)
{
    int64_t concurrency;
    const char *throttle = args_value(&a->args, "throttle");
    kp_alter_move_plan_request_init(out);
    out->action = (int8_t)action;
    if (throttle && !units_parse_rate(throttle, &out->throttle))
        return admin_usage(
            a, "--throttle takes bytes per second, such as 5000000, 50MB or 1GiB; 0 means no limit");
    if (!args_number(&a->args, "concurrency", 1, 256, 0, &concurrency))
        return admin_usage(a, "%s", a->args.error);
    out->concurrency = (int32_t)concurrency;
    return ADMIN_OK;
}

int moves_send(struct admin *a, const struct kp_alter_move_plan_request *request, bool *changed)
{
    struct kp_alter_move_plan_response r;
    int status = admin_report(a, admin_call_controller(a, ADMIN_NEEDED, KP_API_ALTER_MOVE_PLAN, request, &r));
    if (status != ADMIN_OK)
        return status;
    *changed = r.changed;
    return r.error_code ? admin_refusal(a, SLICE_LIT("plan"), r.error_code, r.error_message) : ADMIN_OK;
}

bool moves_are_autopilots(const struct kp_describe_move_plan_response *plan)
{
    for (int32_t i = 0; i < plan->goals_count; i++)
        if (!autopilot_is_own_goal(plan->goals[i]))
            return false;
    return plan->goals_count > 0;
}

// The autopilot's plan gives way. Sets *running if the active plan pursues this goal already. It may
// do so as a part of a goal with several topics, which then becomes *name.
static int find_goal(struct admin *a, const struct move_goal *goal, struct slice *name, bool *running)
{
    struct kp_describe_move_plan_response plan;
    int status = admin_report(a, moves_describe(a, ADMIN_NEEDED, MOVES_OF_PLAN, &plan));
    if (status != ADMIN_OK || !moves_active(&plan) || moves_are_autopilots(&plan))
        return status;
    struct hmap goals;
    hmap_init(&goals, HMAP_SLICE);
    moves_index_factor_goals(a, &plan, goal->factor, &goals);
    const struct slice *shared = goal->topic ? hmap_get(&goals, slice_str(goal->topic)) : NULL;
    hmap_fini(&goals);
    *name = shared ? *shared : *name;
    for (int32_t i = 0; i < plan.goals_count; i++)
        *running = *running || slice_equal(plan.goals[i], *name);
    if (!*running && goal->scope == PLANNER_REBALANCE)
        return admin_refused(a, "another plan is moving replicas. Wait for it with 'kraft-admin rebalance "
                                "--status --wait', or end it with 'kraft-admin rebalance --cancel'.");
    return ADMIN_OK;
}

// A drain or rebalance that is running is joined with an empty plan, which only updates its limits. Its
// intermediate state must not be planned on.
static int submit(struct admin *a, const struct move_goal *goal, struct kp_alter_move_plan_request *request,
                  json_t *report)
{
    struct kp_alter_move_plan_response r = {.error_code = KE_INVALID_UPDATE_VERSION};
    bool running = false;
    request->goal = slice_str(goal->name);
    int status = find_goal(a, goal, &request->goal, &running);
    BROKER_LIST_STORE(request, brokers, goal->drain);
    for (int attempt = 0;
         status == ADMIN_OK && r.error_code == KE_INVALID_UPDATE_VERSION && attempt < MOVES_PLAN_ATTEMPTS;
         attempt++) {
        running = running && attempt == 0;
        if (!running || goal->topic)
            status = moves_plan(a, goal, request, report);
        if (status == ADMIN_OK)
            status =
                admin_report(a, admin_call_controller(a, ADMIN_NEEDED, KP_API_ALTER_MOVE_PLAN, request, &r));
    }
    json_object_set_new(report, "already_running", json_boolean(running));
    if (status == ADMIN_OK && running && !goal->topic && r.partial) {
        request->partial = true;
        json_object_set_new(report, "complete", json_false());
        (void)admin_refused(a,
                            "the running plan leaves out replicas that had no place to go. Run the command "
                            "again when it has ended.");
    }
    return status == ADMIN_OK && r.error_code ? admin_refusal(a, request->goal, r.error_code, r.error_message)
                                              : status;
}

static const char *cancel_command(struct admin *a, struct slice topic, partition_id index)
{
    return arena_printf(&a->arena, "kraft-admin partitions move --topic %s --partition %d --cancel",
                        shell_word(topic).text, index);
}

static int refuse_misplaced(struct admin *a, const struct inventory_partition *p)
{
    const partition_info *info = p->info;
    const char *advice = "Run the command again.";
    if (info->adding_count + info->removing_count > 0)
        advice =
            arena_printf(&a->arena,
                         "It is still running: watch it with 'kraft-admin rebalance --status --wait', or "
                         "revert it with '%s'. Then run the command again.",
                         cancel_command(a, p->topic->name, info->partition_index));
    return admin_refused(a, SLICE_FMT "-%d is on brokers %s because of another reassignment. %s",
                         SLICE_ARG(p->topic->name), info->partition_index,
                         admin_numbers(a, info->replicas, info->replicas_count), advice);
}

// Moves can be skipped or withdrawn, so the end of the plan does not prove that the goal was reached.
static int verify(struct admin *a, const struct move_goal *goal)
{
    struct inventory inv = {0};
    int status = goal->scope == PLANNER_REBALANCE
                     ? ADMIN_OK
                     : admin_report(a, inventory_read(a, ADMIN_NEEDED, goal->topic, INVENTORY_ALL, &inv));
    for (int32_t i = 0; status == ADMIN_OK && i < inv.partitions_count; i++) {
        const struct inventory_partition *p = &inv.partitions[i];
        struct broker_list replicas = BROKER_LIST(p->info, replicas);
        bool misplaced = goal->target.count > 0 ? p->info->partition_index == goal->partition &&
                                                      !broker_list_equal(replicas, goal->target)
                                                : goal->topic && replicas.count != goal->factor;
        if (misplaced || broker_list_missing(replicas, goal->drain) < replicas.count)
            status = refuse_misplaced(a, p);
    }
    for (int32_t i = 0; status == ADMIN_OK && !a->json && i < goal->drain.count; i++) {
        broker_id id = goal->drain.ids[i];
        printf("Broker %d holds no replicas.\n", id);
        const struct inventory_broker *b = inventory_broker(&inv, id);
        if (b && !goal->keeps_last_copy)
            printf("To remove it, %s\n", move_advice_removal(a, b));
    }
    return status;
}

static int follow(struct admin *a, const struct move_goal *goal, json_t *report)
{
    bool wait = args_flag(&a->args, "wait"),
         joined = json_is_true(json_object_get(report, "already_running"));
    if (!a->json && joined)
        printf("%s: already in progress\n", goal->name);
    else if (!a->json)
        moves_print_plan(report, false);
    int status = ADMIN_OK;
    if (joined || json_array_size(json_object_get(report, "moves")) > 0) {
        json_t *progress;
        status = moves_status(a, MOVES_OF_PLAN, wait, &progress);
        if (progress && !a->json && wait)
            moves_print_status(progress);
        else if (progress && !a->json)
            puts("The controller is moving the replicas. To watch: kraft-admin rebalance --status --wait");
        json_object_set_new(report, "status", progress);
    }
    return status == ADMIN_OK && wait && !json_is_false(json_object_get(report, "complete")) ? verify(a, goal)
                                                                                             : status;
}

int moves_run(struct admin *a, const struct move_goal *goal)
{
    struct kp_alter_move_plan_request request;
    int status = moves_request(a, MOVE_PLAN_START, &request);
    if (status != ADMIN_OK)
        return status;
    json_t *report = json_pack("{s:o, s:s*, s:b, s:[]}", "goal", admin_text(slice_str(goal->name)), "topic",
                               goal->topic, "dry_run", goal->dry_run, "moves");
    status = goal->dry_run ? moves_plan(a, goal, &request, report) : submit(a, goal, &request, report);
    bool planned = status == ADMIN_OK;
    if (planned && !goal->dry_run)
        status = follow(a, goal, report);
    else if (planned && !a->json)
        moves_print_plan(report, true);
    if (planned && a->json)
        (void)admin_print_json(impact_report_attach(a, json_incref(report)));
    json_decref(report);
    return status == ADMIN_OK && request.partial ? ADMIN_REFUSED : status;
}

static struct move_goal factor_goal(struct admin *a, const char *topic, int32_t factor, bool dry_run)
{
    return (struct move_goal){.name = arena_printf(&a->arena, "%s%s", moves_factor_prefix(a, factor), topic),
                              .scope = PLANNER_REQUIRED,
                              .topic = topic,
                              .factor = factor,
                              .dry_run = dry_run};
}

int moves_set_factor(struct admin *a, const char *topic, int32_t factor, bool min_isr_ordered)
{
    struct move_goal goal = factor_goal(a, topic, factor, args_flag(&a->args, "dry-run"));
    goal.min_isr_ordered = min_isr_ordered;
    return moves_run(a, &goal);
}

bool moves_can_set_factor(struct admin *a, const char *topic, int32_t factor)
{
    const struct move_goal goal = factor_goal(a, topic, factor, true);
    return moves_can_plan(a, &goal);
}

static int show_status(struct admin *a)
{
    json_t *progress;
    int status = moves_status(a, MOVES_ALL, args_flag(&a->args, "wait"), &progress);
    if (progress && a->json)
        (void)admin_print_json(json_incref(progress));
    else if (progress)
        moves_print_status(progress);
    if (status == ADMIN_OK && args_flag(&a->args, "wait") &&
        json_array_size(json_object_get(progress, "diverted")) > 0)
        status =
            admin_refused(a, "not every partition is on the brokers that were named. The autopilot moves it "
                             "there once they can take it; see 'kraft-admin autopilot'");
    json_decref(progress);
    return status;
}

static void warn_of_paused_autopilot(struct admin *a)
{
    struct kp_describe_autopilot_response r;
    if (admin_call(a, KP_API_DESCRIBE_AUTOPILOT, &(struct kp_describe_autopilot_request){0}, &r) == 0 &&
        r.paused)
        (void)admin_refused(a, "warning: the autopilot is paused too, until 'kraft-admin autopilot resume'");
}

// Another tool keeps its own account of its moves and their throttle, so these commands leave them alone.
static int refuse_others(struct admin *a, const struct kp_describe_move_plan_response *all)
{
    const struct kp_describe_move_plan_response_move *m = &all->moves[all->moves_count - 1];
    return admin_refused(
        a,
        "no plan is running, and this does not apply to the %s outside a plan that 'kraft-admin rebalance "
        "--status' lists. The broker configs leader.replication.throttled.rate and "
        "follower.replication.throttled.rate set the speed of such a move, and '%s' reverts one.",
        units_count(all->others_total, "move").text, cancel_command(a, m->topic, m->partition_index));
}

static int preview_steering(struct admin *a, enum move_plan_action action,
                            const struct kp_describe_move_plan_response *plan)
{
    if (!moves_active(plan))
        return dry_run_would(a, "change nothing: no plan is running");
    struct units_phrase left = units_count((int64_t)plan->moves_total - plan->moves_done, "move");
    if (action == MOVE_PLAN_CANCEL)
        return dry_run_would(
            a, "cancel the plan with %s left, revert the running ones and pause the autopilot", left.text);
    return dry_run_would(a, "%s the plan with %s left", action == MOVE_PLAN_PAUSE ? "pause" : "resume",
                         left.text);
}

static int steer(struct admin *a, enum move_plan_action action)
{
    struct kp_alter_move_plan_request request;
    struct kp_describe_move_plan_response all;
    bool changed;
    int status = moves_request(a, action, &request);
    if (status == ADMIN_OK)
        status = admin_report(a, moves_describe(a, ADMIN_NEEDED, MOVES_ALL, &all));
    if (status != ADMIN_OK)
        return status;
    if (!moves_active(&all) && all.others_total > 0 && all.moves_count > 0)
        return refuse_others(a, &all);
    if (admin_is_dry(a))
        return preview_steering(a, action, &all);
    status = moves_send(a, &request, &changed);
    if (status == ADMIN_OK && action == MOVE_PLAN_CANCEL && changed)
        warn_of_paused_autopilot(a);
    return status == ADMIN_OK ? show_status(a) : status;
}

static int rebalance(struct admin *a)
{
    const struct args *args = &a->args;
    bool plan = args_flag(args, "plan"), execute = args_flag(args, "execute"),
         status = args_flag(args, "status");
    bool pause = args_flag(args, "pause"), resume = args_flag(args, "resume"),
         cancel = args_flag(args, "cancel");
    plan |= admin_is_dry(a) && !(execute || status || pause || resume || cancel);
    if (plan + execute + status + pause + resume + cancel != 1)
        return admin_usage(a, "give one of --plan, --execute, --status, --pause, --resume and --cancel");
    if ((status || cancel) && (args_value(args, "throttle") || args_value(args, "concurrency")))
        return admin_usage(a, "use --resume to change --throttle or --concurrency of a running plan");
    if ((plan || pause || cancel) && args_flag(args, "wait"))
        return admin_usage(a, "--wait goes with --execute, --status or --resume");
    if (plan || execute)
        return moves_run(a, &(struct move_goal){.name = MOVE_GOAL_REBALANCE,
                                                .scope = PLANNER_REBALANCE,
                                                .dry_run = plan || admin_is_dry(a)});
    if (pause || resume)
        return steer(a, pause ? MOVE_PLAN_PAUSE : MOVE_PLAN_RESUME);
    return cancel ? steer(a, MOVE_PLAN_CANCEL) : show_status(a);
}

static const struct args_option rebalance_options[] = {
    {"plan", NULL, "show the moves that would even out the brokers, as --dry-run does"},
    {"execute", NULL, "start those moves"},
    {"status", NULL, "show the current or the last plan, and all other running moves"},
    {"pause", NULL, "start no further moves; running ones finish"},
    {"resume", NULL, "continue a paused plan, or change the limits of a running one"},
    {"cancel", NULL, "end the plan, revert its running moves and pause the autopilot"},
    MOVE_OPTIONS,
    {0},
};

const struct admin_verb rebalance_verbs[] = {
    {{.name = "rebalance",
      .operands_first = true,
      .flags = ADMIN_CHANGES | ADMIN_TABLES,
      .purpose = "spread replicas, leaders and bytes evenly over the brokers",
      .options = rebalance_options,
      .details = "--status, --pause, --resume and --cancel also apply to a drain or a change of replication "
                 "factor. All six can be written as verbs, as in 'rebalance pause'.",
      .example = "kraft-admin rebalance --execute --throttle 50MB --wait"},
     rebalance},
    {.run = NULL},
};
