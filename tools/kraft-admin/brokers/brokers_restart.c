// SPDX-License-Identifier: Apache-2.0
// kraft-admin brokers can-restart: what stopping a node now would do to partitions and to the quorum.
//
// A risk blocks if waiting can remove it. One that exists even in a healthy cluster (a single replica, a
// single controller) is only reported, unless --strict is given; otherwise such a cluster could never be
// restarted.
#include "core/controller/restart_risk.h"
#include "core/health/problems_wire.h"
#include "core/protocol/gen/describe_problems_request.h"
#include "tools/kraft-admin/brokers/brokers.h"
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/controllers/quorum.h"

#define PARTITIONS_PRINTED 8 // of each risk in text

struct verdict {
    broker_id node;  // to be stopped
    int32_t margin;  // --margin
    bool strict;     // --strict
    bool blocked;    // some reason blocks
    json_t *reasons; // found so far
};

static enum restart_risk risk_of(const struct verdict *v, const struct inventory_partition *p)
{
    if (p->info->leader < 0 || !broker_list_has(BROKER_LIST(p->info, isr), v->node))
        return RISK_NONE;
    return restart_risk_of(p->info->replicas_count, p->info->isr_count, inventory_min_isr(p), v->margin);
}

static json_t *add_reason(struct verdict *v, const char *risk, bool avoidable, const char *message)
{
    json_t *reason =
        json_pack("{s:s, s:b, s:s}", "risk", risk, "blocking", avoidable || v->strict, "message", message);
    v->blocked = v->blocked || avoidable || v->strict;
    json_array_append_new(v->reasons, reason);
    return reason;
}

static void check_partitions(struct admin *a, struct verdict *v, const struct inventory *inv,
                             enum restart_risk risk)
{
    json_t *names = json_array();
    const char *examples = "";
    int count = 0;
    for (const struct inventory_partition *p = inv->partitions; p < inv->partitions + inv->partitions_count;
         p++) {
        if (risk_of(v, p) != risk || ++count > RISK_PARTITIONS_LISTED)
            continue;
        const char *name =
            arena_printf(&a->arena, SLICE_FMT "-%d", SLICE_ARG(p->topic->name), p->info->partition_index);
        json_array_append_new(names, json_string(name));
        if (count <= PARTITIONS_PRINTED + 1)
            examples = arena_printf(&a->arena, "%s%s%s", examples, count > 1 ? ", " : "",
                                    count <= PARTITIONS_PRINTED ? name : "...");
    }
    if (count > 0) {
        const char *message = arena_printf(&a->arena, "%d partition%s %s (%s)", count, count == 1 ? "" : "s",
                                           restart_risks[risk].effect, examples);
        json_object_update_new(
            add_reason(v, restart_risks[risk].name, restart_risks[risk].avoidable, message),
            json_pack("{s:i, s:O}", "count", count, "partitions", names));
    }
    json_decref(names);
}

static json_t *check_quorum(struct admin *a, struct verdict *v, const struct quorum_health *q)
{
    if (!broker_list_has(q->voters, v->node))
        return json_null();
    int32_t needed = q->voters.count / 2 + 1,
            left = q->caught_up.count - broker_list_has(q->caught_up, v->node);
    struct broker_list behind = broker_list_minus(&a->arena, q->voters, q->caught_up);
    if (q->voters.count == needed)
        (void)add_reason(v, "no_spare_voter", false,
                         "there will be no active controller meanwhile: the quorum needs every voter");
    else if (left < needed)
        (void)add_reason(v, "quorum", true,
                         arena_printf(&a->arena,
                                      "the quorum would lose its majority of %d: voter %s is down or behind",
                                      needed, admin_numbers(a, behind.ids, behind.count)));
    return json_pack("{s:i, s:o, s:o, s:i}", "leader", q->leader, "voters",
                     admin_numbers_json(q->voters.ids, q->voters.count), "caught_up",
                     admin_numbers_json(q->caught_up.ids, q->caught_up.count), "needed", needed);
}

static bool is_worse_after_restart(const struct problem_type *type)
{
    static const enum problem problems[] = {PROBLEM_FILES_DELETED, PROBLEM_METADATA_FILES_DAMAGED,
                                            PROBLEM_NEXT_START_FAILS};
    for (size_t i = 0; i < sizeof problems / sizeof *problems; i++)
        if (type == &problem_types[problems[i]])
            return true;
    return false;
}

// A node that is too old, or does not answer, has no such problem to tell.
static void check_problems(struct admin *a, struct verdict *v, const struct inventory_broker *broker,
                           bool is_voter)
{
    struct problems found = {.arena = &a->arena};
    struct kp_describe_problems_response r;
    if (broker && !broker->info.fenced &&
        admin_call_node(a, v->node, KP_API_DESCRIBE_PROBLEMS, -1,
                        &(struct kp_describe_problems_request){.cluster = false}, &r) == 0)
        problems_take_response(&found, &r);
    if (is_voter && admin_call(a, KP_API_DESCRIBE_PROBLEMS,
                               &(struct kp_describe_problems_request){.cluster = true}, &r) == 0)
        problems_take_response(&found, &r);
    for (const struct finding *f = found.first; f; f = f->next)
        if (f->subject.node == v->node && is_worse_after_restart(f->type))
            (void)add_reason(v, f->type->code, true, finding_message(f, &a->arena));
}

int brokers_restart_verdict(struct admin *a, broker_id node, json_t **out)
{
    struct verdict v = {.node = node, .strict = args_flag(&a->args, "strict")};
    struct quorum_health quorum;
    struct inventory inv;
    int64_t margin;
    *out = NULL;
    if (!args_number(&a->args, "margin", 0, INT16_MAX, 0, &margin))
        return admin_usage(a, "%s", a->args.error);
    int status = quorum_check_health(a, v.node, &quorum);
    if (status == ADMIN_OK)
        status = inventory_read(a, NULL, v.node, &inv);
    if (status != ADMIN_OK)
        return status;
    if (!inventory_broker(&inv, v.node) && !broker_list_has(quorum.voters, v.node) &&
        !broker_list_has(quorum.observers, v.node))
        return admin_refused(a, "node %d is neither a broker nor a controller of this cluster", v.node);
    v.margin = (int32_t)margin;
    v.reasons = json_array();
    json_t *voters = check_quorum(a, &v, &quorum);
    check_problems(a, &v, inventory_broker(&inv, v.node), broker_list_has(quorum.voters, v.node));
    for (enum restart_risk risk = 0; risk < RISK_NONE; risk++)
        check_partitions(a, &v, &inv, risk);
    *out = json_pack("{s:i, s:b, s:o, s:o}", "broker", v.node, "can_restart", !v.blocked, "reasons",
                     v.reasons, "quorum", voters);
    return ADMIN_OK;
}

int brokers_can_restart(struct admin *a)
{
    static const struct view answer = {
        .line = "node {broker} {can_restart?can be restarted:must not be restarted} now"};
    static const struct view reason = {.line = "  {blocking?blocked:warning}: {message}"};
    broker_id node;
    json_t *verdict = NULL;
    int status = admin_need_id(a, "broker", &node) ? brokers_restart_verdict(a, node, &verdict) : ADMIN_USAGE;
    if (status != ADMIN_OK)
        return status;
    (void)admin_print(a, json_incref(verdict), &answer);
    if (!a->json)
        view_print(&reason, json_object_get(verdict, "reasons"), stdout);
    status = json_is_true(json_object_get(verdict, "can_restart")) ? ADMIN_OK : ADMIN_REFUSED;
    json_decref(verdict);
    return status;
}
