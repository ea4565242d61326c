// SPDX-License-Identifier: Apache-2.0
// kraft-admin brokers can-restart: what stopping nodes now would do to partitions and to the quorum.
//
// A risk blocks if waiting can remove it. One that exists even in a healthy cluster (a single replica, a
// single controller) is only reported, unless --strict is given; otherwise such a cluster could never be
// restarted. A risk that comes from stopping several nodes together always blocks.
#include "core/base/hmap.h"
#include "core/controller/restart_risk.h"
#include "core/health/problems_wire.h"
#include "core/protocol/gen/describe_problems_request.h"
#include "tools/client/rejection.h"
#include "tools/kraft-admin/brokers/brokers.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/controllers/quorum.h"
#include "core/protocol/gen/describe_cluster_request.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "core/protocol/gen/reach_report.h"
#include "core/protocol/kraft_tags.h"
#include "tools/kraft-admin/session/releases.h"

#define PARTITIONS_PRINTED 8 // of each risk in text

struct verdict {
    struct broker_list nodes;    // to be stopped together
    struct hmap stops;           // has their ids
    const struct inventory *inv; // the cluster
    int32_t margin;              // --margin
    bool strict;                 // --strict
    bool blocked;                // some reason blocks
    json_t *reasons;             // found so far
};

static int32_t count_stopping(const struct verdict *v, struct broker_list ids)
{
    int32_t count = 0;
    for (int32_t i = 0; i < ids.count; i++)
        count += hmap_get_u64(&v->stops, (uint64_t)ids.ids[i]) != NULL;
    return count;
}

bool brokers_replica_counts(const partition_info *p, broker_id id)
{
    for (int32_t i = 0; i < p->removals_count; i++)
        if (p->removals[i].broker_id == id)
            return p->removals[i].spare;
    return broker_list_has(BROKER_LIST(p, isr), id);
}

void brokers_note_missing(const struct inventory *inv, const partition_info *p, broker_id id,
                          struct missing_brokers *out)
{
    const struct inventory_broker *b = inventory_broker(inv, id);
    struct missing_facts facts = {.down = !b || b->info.fenced || b->info.stopping,
                                  .dir_offline = broker_list_has(BROKER_LIST(p, offline), id),
                                  .copying = broker_list_has(BROKER_LIST(p, adding), id),
                                  .demoted = b && b->info.demotion.len > 0,
                                  .spare = brokers_replica_counts(p, id)};
    missing_brokers_add(out, id, missing_cause_of(facts));
}

static int32_t count_spares(const struct verdict *v, const partition_info *p)
{
    int32_t count = 0;
    for (int32_t i = 0; i < p->removals_count; i++)
        count += p->removals[i].spare && !hmap_get_u64(&v->stops, (uint64_t)p->removals[i].broker_id);
    return count;
}

// A fenced broker may not have left its ISRs yet (core/controller/departures.h).
static bool is_down(const struct verdict *v, broker_id id)
{
    const struct inventory_broker *b = inventory_broker(v->inv, id);
    return !b || b->info.fenced;
}

static int32_t count_staying(const struct verdict *v, const partition_info *p)
{
    int32_t count = 0;
    for (const broker_id *id = p->isr; id < p->isr + p->isr_count; id++)
        count += !hmap_get_u64(&v->stops, (uint64_t)*id) && !is_down(v, *id);
    return count;
}

static int32_t count_rejoining(const struct verdict *v, const struct inventory_partition *p)
{
    return restart_spares_taken(count_spares(v, p->info), count_staying(v, p->info), inventory_min_isr(p));
}

// That of the last replica to stop, for which the others are out of sync.
static enum restart_risk risk_of(const struct verdict *v, const struct inventory_partition *p)
{
    if (p->info->leader < 0 || count_stopping(v, BROKER_LIST(p->info, isr)) == 0)
        return RISK_NONE;
    int32_t staying = count_staying(v, p->info);
    return restart_risk_of(p->info->replicas_count, staying + count_rejoining(v, p) + 1, inventory_min_isr(p),
                           v->margin);
}

static void note_all_missing(const struct verdict *v, const struct inventory *inv,
                             const struct inventory_partition *p, struct missing_brokers *out)
{
    bool takes_spares = count_rejoining(v, p) == count_spares(v, p->info);
    for (const broker_id *id = p->info->replicas; id < p->info->replicas + p->info->replicas_count; id++)
        if (is_down(v, *id) || !(takes_spares ? brokers_replica_counts(p->info, *id)
                                              : broker_list_has(BROKER_LIST(p->info, isr), *id)))
            brokers_note_missing(inv, p->info, *id, out);
}

static json_t *missing_json(const struct missing_brokers *list)
{
    json_t *rows = json_array();
    for (const struct missing_broker *b = list->items; b < list->items + list->count; b++)
        json_array_append_new(
            rows, json_pack("{s:i, s:s}", "broker", b->id, "cause", missing_cause_name(b->cause)));
    return rows;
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
    struct missing_brokers missing = {0};
    int count = 0;
    for (const struct inventory_partition *p = inv->partitions; p < inv->partitions + inv->partitions_count;
         p++) {
        if (risk_of(v, p) != risk)
            continue;
        note_all_missing(v, inv, p, &missing);
        if (++count > RISK_PARTITIONS_LISTED)
            continue;
        const char *name =
            arena_printf(&a->arena, SLICE_FMT "-%d", SLICE_ARG(p->topic->name), p->info->partition_index);
        json_array_append_new(names, json_string(name));
        if (count <= PARTITIONS_PRINTED + 1)
            examples = arena_printf(&a->arena, "%s%s%s", examples, count > 1 ? ", " : "",
                                    count <= PARTITIONS_PRINTED ? name : "...");
    }
    if (count > 0) {
        const char *message =
            arena_printf(&a->arena, "%d partition%s %s (%s)%s", count, count == 1 ? "" : "s",
                         restart_risks[risk].effect, examples, missing_brokers_text(&missing, &a->arena));
        json_object_update_new(
            add_reason(v, restart_risks[risk].name, restart_risks[risk].avoidable, message),
            json_pack("{s:i, s:O, s:o}", "count", count, "partitions", names, "missing",
                      missing_json(&missing)));
    }
    json_decref(names);
}

static json_t *check_quorum(struct admin *a, struct verdict *v, const struct quorum_health *q)
{
    int32_t stopping = count_stopping(v, q->voters);
    if (stopping == 0)
        return json_null();
    int32_t needed = q->voters.count / 2 + 1, left = q->caught_up.count - count_stopping(v, q->caught_up);
    struct broker_list behind = broker_list_minus(&a->arena, q->voters, q->caught_up);
    if (stopping > 1 && q->voters.count - stopping < needed)
        (void)add_reason(
            v, "quorum", true,
            arena_printf(&a->arena,
                         "the quorum would lose its majority of %d: %d of its %d voters would stop", needed,
                         stopping, q->voters.count));
    else if (q->voters.count == needed)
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

static bool is_cut_from(const struct kp_reach_report *report, node_id node, node_id voter)
{
    for (int32_t i = 0; i < report->links_count; i++)
        if (report->links[i].to_controller && report->links[i].from_id == node &&
            report->links[i].to_id == voter)
            return true;
    return false;
}

// A broker may reach only some voters, as when the others have already given up the listener that it dials.
// It works while one of those is active. Without them it would be fenced, although the quorum keeps its
// majority.
static void check_links(struct admin *a, struct admin_patience patience, struct verdict *v,
                        const struct quorum_health *q)
{
    struct broker_list staying = broker_list_minus(&a->arena, q->voters, v->nodes);
    struct kp_describe_cluster_response r;
    struct kp_reach_report report;
    struct kp_reader reader;
    if (staying.count == 0 || staying.count == q->voters.count ||
        admin_call_within(a, patience, KP_API_DESCRIBE_CLUSTER,
                          &(struct kp_describe_cluster_request){.endpoint_type = 1}, &r) != 0)
        return;
    kp_reach_report_init(&report);
    kp_reader_init(&reader, kp_tag_get(&r.unknown_tags, KP_TAG_BROKEN_LINKS), &a->arena, NULL);
    if (!kp_tag_has(&r.unknown_tags, KP_TAG_BROKEN_LINKS) || kp_reach_report_decode(&report, &reader, 0) != 0)
        return;
    for (int32_t i = 0; i < r.brokers_count; i++) {
        broker_id id = r.brokers[i].broker_id;
        bool is_cut = !broker_list_has(v->nodes, id);
        for (int32_t k = 0; k < staying.count; k++)
            is_cut = is_cut && is_cut_from(&report, id, staying.ids[k]);
        if (is_cut)
            (void)add_reason(v, problem_types[PROBLEM_BROKEN_LINK].code, true,
                             arena_printf(&a->arena,
                                          "broker %d would have no controller: it cannot connect to voter %s",
                                          id, admin_numbers(a, staying.ids, staying.count)));
    }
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

static bool is_running(const struct verdict *v, const struct quorum_health *q, node_id id)
{
    return !is_down(v, id) || broker_list_has(q->caught_up, id);
}

// A node that rejects this client runs, and may have any problem. Its open connections hide an expired
// certificate, with which it would not return. So it must tell its problems before it stops. Only a node
// that gives no sign of life may stop unasked, because a restart is the cure for one that hangs.
static void take_answer(struct admin *a, struct verdict *v, const struct kclient_node_call *call,
                        struct problems *found)
{
    const struct kp_describe_problems_response *r = call->response;
    enum kclient_rejection rejection = kclient_rejection_of(a->client, call);
    bool is_denied = r && r->error_code == KE_CLUSTER_AUTHORIZATION_FAILED;
    if (r)
        problems_take_response(found, r);
    if (rejection == KCLIENT_EXPIRED) // it cannot tell whether the nodes see the same certificate
        problems_add(found, PROBLEM_CERTIFICATE_EXPIRED,
                     (struct problem_subject){.node = call->node, .between_nodes = true}, "%s",
                     call->failure);
    if ((rejection == KCLIENT_NOT_REJECTED && !is_denied) || !broker_list_has(v->nodes, call->node))
        return;
    enum problem problem =
        rejection == KCLIENT_EXPIRED ? PROBLEM_CERTIFICATE_EXPIRED : PROBLEM_BROKER_UNREACHABLE;
    (void)add_reason(v, problem_types[problem].code, true,
                     arena_printf(&a->arena,
                                  "node %d runs, but cannot be asked whether it would start again: %s",
                                  call->node, r ? kafka_error_name(r->error_code) : call->failure));
}

// A node with a valid certificate starts, but it cannot connect again to one whose certificate has expired.
// So no running node may stop until the others have loaded new ones. A node that is down has nothing to lose.
static void check_other_certificates(struct admin *a, struct verdict *v, const struct problems *found,
                                     const struct quorum_health *q)
{
    bool stops_any = false;
    for (int32_t i = 0; i < v->nodes.count; i++)
        stops_any |= is_running(v, q, v->nodes.ids[i]);
    for (const struct finding *f = found->first; f && stops_any; f = f->next)
        if (f->type == &problem_types[PROBLEM_CERTIFICATE_EXPIRED] && f->subject.between_nodes &&
            is_running(v, q, f->subject.node) && !broker_list_has(v->nodes, f->subject.node))
            (void)add_reason(v, f->type->code, true,
                             arena_printf(&a->arena, "a restarted node could not connect to node %d: %s",
                                          f->subject.node, finding_message(f, &a->arena)));
}

// A node that is too old has no such problem to tell.
static void check_problems(struct admin *a, struct admin_patience patience, struct verdict *v,
                           const struct quorum_health *q)
{
    struct problems found = {.arena = &a->arena};
    struct kp_describe_problems_response r;
    const struct kp_describe_problems_request own = {.cluster = false};
    struct kclient_calls calls = {.arena = &a->arena};
    for (int32_t i = 0; i < v->inv->brokers_count; i++)
        if (!v->inv->brokers[i].info.fenced)
            (void)kclient_calls_add(&calls, v->inv->brokers[i].info.broker_id, KP_API_DESCRIBE_PROBLEMS,
                                    &own);
    for (const struct kclient_node_call *call = kclient_calls_run(a->client, &calls); call; call = call->next)
        take_answer(a, v, call, &found);
    if (admin_call_within(a, patience, KP_API_DESCRIBE_PROBLEMS,
                          &(struct kp_describe_problems_request){.cluster = true}, &r) == 0)
        problems_take_response(&found, &r);
    for (const struct finding *f = found.first; f; f = f->next)
        if (broker_list_has(v->nodes, f->subject.node) && is_worse_after_restart(f->type))
            (void)add_reason(v, f->type->code, true, finding_message(f, &a->arena));
    check_other_certificates(a, v, &found, q);
}

struct admin_result brokers_restart_verdict(struct admin *a, struct admin_patience patience,
                                            struct broker_list nodes, json_t **out)
{
    struct inventory inv;
    struct verdict v = {.nodes = nodes, .inv = &inv, .strict = args_flag(&a->args, "strict")};
    struct quorum_health quorum;
    int64_t margin;
    *out = NULL;
    if (!args_number(&a->args, "margin", 0, INT16_MAX, 0, &margin))
        return admin_failure_of_usage(a, "%s", a->args.error);
    struct admin_result result = quorum_check_health(a, nodes.count == 1 ? nodes.ids[0] : -1, &quorum);
    if (!result.failed)
        result = inventory_read(a, patience, NULL, nodes.count == 1 ? nodes.ids[0] : INVENTORY_ALL, &inv);
    if (result.failed)
        return result;
    for (const broker_id *id = nodes.ids; id < nodes.ids + nodes.count; id++)
        if (!inventory_broker(&inv, *id) && !broker_list_has(quorum.voters, *id) &&
            !broker_list_has(quorum.observers, *id))
            return admin_failure(a, "node %d is neither a broker nor a controller of this cluster", *id);
    hmap_init(&v.stops, HMAP_U64);
    for (int32_t i = 0; i < nodes.count; i++)
        (void)hmap_put_u64(&v.stops, (uint64_t)nodes.ids[i], &v);
    v.margin = (int32_t)margin;
    v.reasons = json_array();
    json_t *voters = check_quorum(a, &v, &quorum);
    check_links(a, patience, &v, &quorum);
    check_problems(a, patience, &v, &quorum);
    for (enum restart_risk risk = 0; risk < RISK_NONE; risk++)
        check_partitions(a, &v, &inv, risk);
    hmap_fini(&v.stops);
    *out = json_pack("{s:i, s:b, s:o, s:o}", "broker", nodes.ids[0], "can_restart", !v.blocked, "reasons",
                     v.reasons, "quorum", voters);
    return ADMIN_SUCCESS;
}

// Adds the brokers of each --rack, and joins the names. A broker's own list could lack one that has just
// joined, so the active controller is asked.
static int add_racks(struct admin *a, struct broker_list *nodes, const char **names)
{
    struct inventory inv;
    int status = admin_report(a, inventory_read(a, ADMIN_NEEDED, NULL, INVENTORY_NONE, &inv)), next = 0;
    if (status != ADMIN_OK)
        return status;
    struct broker_list all = broker_list_create(&a->arena, inv.brokers_count + 1);
    if (nodes->count > 0)
        all.ids[all.count++] = nodes->ids[0];
    for (const char *rack; (rack = args_each(&a->args, "rack", &next));) {
        bool exists = false;
        for (const struct inventory_broker *b = inv.brokers; *rack && b < inv.brokers + inv.brokers_count;
             b++) {
            if (!slice_equal_str(b->info.rack, rack))
                continue;
            exists = true;
            if (!broker_list_has(all, b->info.broker_id))
                all.ids[all.count++] = b->info.broker_id;
        }
        if (!exists)
            return admin_refused(a, "no broker is in rack %s; 'kraft-admin brokers list' shows the racks",
                                 rack);
        *names = *names ? arena_printf(&a->arena, "%s,%s", *names, rack) : rack;
    }
    *nodes = all;
    return ADMIN_OK;
}

int brokers_can_restart(struct admin *a)
{
    static const struct view answer = {
        .line = "node {broker} {can_restart?can be restarted:must not be restarted} now"};
    static const struct view reason = {.line = "  {blocking?blocked:warning}: {message}"};
    static const struct view rack_answer = {
        .line = "rack {rack} {can_restart?can be restarted:must not be restarted} now: nodes {nodes}"};
    bool by_rack = args_flag(&a->args, "rack");
    const char *rack = NULL;
    broker_id node = -1;
    struct broker_list nodes = {.ids = &node, .count = !by_rack || args_flag(&a->args, "broker")};
    json_t *verdict = NULL;
    if (nodes.count > 0 && !admin_need_id(a, "broker", &node))
        return ADMIN_USAGE;
    int status = by_rack ? add_racks(a, &nodes, &rack) : ADMIN_OK;
    if (status != ADMIN_OK ||
        (status = admin_report(a, brokers_restart_verdict(a, ADMIN_NEEDED, nodes, &verdict))) != ADMIN_OK)
        return status;
    releases_warn_of_outdated(a);
    if (rack) {
        json_object_del(verdict, "broker");
        json_object_set_new(verdict, "rack", admin_text(slice_str(rack)));
        json_object_set_new(verdict, "nodes", admin_numbers_json(nodes.ids, nodes.count));
    }
    (void)admin_print(a, json_incref(verdict), rack ? &rack_answer : &answer);
    if (!a->json)
        view_print(&reason, json_object_get(verdict, "reasons"), stdout);
    status = json_is_true(json_object_get(verdict, "can_restart")) ? ADMIN_OK : ADMIN_REFUSED;
    json_decref(verdict);
    return status;
}
