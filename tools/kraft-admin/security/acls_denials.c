// SPDX-License-Identifier: Apache-2.0
// Asks all nodes whom a change of the ACLs or of the default would cut off.
#include "core/security/lost_rights.h"
#include "tools/kraft-admin/security/acls.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/session/impact_report.h"

// A hung broker must not hold up a change of ACLs for long. A relay takes up to two seconds.
#define ANSWER_MS 5000

static struct acl_denials ask_nodes(struct admin *a, const lost_rights_question *q)
{
    const struct admin_patience patience = ADMIN_OPTIONAL_WITHIN(ANSWER_MS);
    lost_rights_question relayed = *q;
    relayed.relay = true;
    struct kclient_calls calls = {.arena = &a->arena, .limits = patience.limits};
    bool has_brokers = kclient_refresh_within(a->client, patience.limits, &a->err) == 0;
    size_t brokers = has_brokers ? a->client->brokers_count : 0, count = 0;
    lost_rights_answer *answers = arena_alloc(&a->arena, (brokers + 1) * sizeof *answers);
    count += admin_call_within(a, patience, KP_API_DESCRIBE_LOST_RIGHTS, &relayed, answers) == 0;
    node_id first = count > 0 && answers->reports_count > 0 ? answers->reports->node_id : -1;
    for (size_t i = 0; i < brokers; i++)
        if (a->client->brokers[i].id != first)
            (void)kclient_calls_add(&calls, a->client->brokers[i].id, KP_API_DESCRIBE_LOST_RIGHTS, q);
    for (const struct kclient_node_call *call = kclient_calls_run(a->client, &calls); call; call = call->next)
        count += admin_answer(a, call, &answers[count]) == 0;
    return acl_denials_of(answers, count);
}

// What can be said without the nodes, as for Apache Kafka.
static bool may_take_rights(struct admin *a, const lost_rights_question *q)
{
    bool adds = false;
    for (const acl_change *c = q->changes; c < q->changes + q->changes_count; c++) {
        if (c->removes == (c->permission == ACL_ALLOW))
            return true;
        adds |= !c->removes;
    }
    return adds && acls_fetch_default(a) != ACL_DEFAULT_DENIES;
}

struct acl_denials acls_ask_denials(struct admin *a, const struct acl_list *added,
                                    const struct acl_list *removed)
{
    lost_rights_question q = {.changes_count = added->count + removed->count};
    if (q.changes_count == 0)
        return (struct acl_denials){.outcome = DENIALS_IMPOSSIBLE};
    q.changes = arena_alloc(&a->arena, (size_t)q.changes_count * sizeof *q.changes);
    for (int32_t i = 0; i < added->count; i++)
        q.changes[i] = lost_rights_change(&added->items[i], false);
    for (int32_t i = 0; i < removed->count; i++)
        q.changes[added->count + i] = lost_rights_change(&removed->items[i], true);
    struct acl_denials d =
        q.changes_count > LOST_RIGHTS_CHANGES_MAX
            ? (struct acl_denials){.outcome = DENIALS_UNKNOWN, .error = KE_MESSAGE_TOO_LARGE}
            : ask_nodes(a, &q);
    if (d.outcome == DENIALS_UNKNOWN && !may_take_rights(a, &q))
        d.outcome = DENIALS_IMPOSSIBLE;
    return d;
}

void acls_warn_of_denials(struct admin *a, const struct acl_denials *d)
{
    struct strbuf text = {0};
    acl_denials_describe(d, &text);
    if (text.len > 0)
        (void)admin_refused(a, "warning: %s", strbuf_text(&text));
    impact_report_print_denied(d->rows, stderr);
    strbuf_fini(&text);
}

void acls_preview_denials(struct admin *a, const struct acl_denials *d)
{
    struct strbuf watch = {0};
    if (a->json) // the document is the list of ACLs
        acls_warn_of_denials(a, d);
    if (json_array_size(d->rows) == 0 && !acl_denials_are_partial(d))
        acl_denials_describe_watch(d, &watch);
    if (watch.len > 0)
        (void)admin_refused(a, "This cuts off no known client. %s", strbuf_text(&watch));
    strbuf_fini(&watch);
}

// A row without a name may be about the topic.
static json_t *rows_of_topic(json_t *all, const char *topic)
{
    json_t *rows = json_array();
    for (size_t i = 0; i < json_array_size(all); i++) {
        json_t *row = json_array_get(all, i);
        const char *name = json_string_value(json_object_get(row, "name"));
        bool is_topic = strcmp(json_string_value(json_object_get(row, "resource_type")), "TOPIC") == 0;
        if (!topic ||
            (is_topic && (name ? strcmp(name, topic) == 0 : json_is_true(json_object_get(row, "hidden")))))
            json_array_append(rows, row);
    }
    return rows;
}

static void print_without_acl(const struct acl_denials *d, json_t *rows)
{
    struct strbuf watch = {0};
    acl_denials_describe_watch(d, &watch);
    impact_report_print_denied(rows, stdout);
    if (json_array_size(rows) == 0 && json_array_size(d->unasked) == 0 && !d->truncated)
        (void)puts(d->outcome == DENIALS_JUDGED ? "No known client depends on allow.everyone.if.no.acl.found."
                                                : "No node has allow.everyone.if.no.acl.found=true.");
    if (watch.len > 0)
        (void)puts(strbuf_text(&watch));
    strbuf_fini(&watch);
}

static int show_without_acl(struct admin *a, const struct acl_denials *d, const char *topic)
{
    if (d->outcome == DENIALS_NO_ACLS)
        return admin_refused(a, "ACLs are off. Set authorizer.class.name on every node.");
    struct strbuf gaps = {0};
    acl_denials_describe_gaps(d, &gaps);
    json_t *rows = rows_of_topic(d->rows, topic);
    if (a->json)
        (void)admin_print_json(
            json_pack("{s:O, s:o, s:O, s:b}", "denied", rows, "watched_ms",
                      d->outcome == DENIALS_JUDGED ? json_integer(d->watched_ms) : json_null(), "unasked",
                      d->unasked, "partial", gaps.len > 0));
    else if (d->outcome != DENIALS_UNKNOWN)
        print_without_acl(d, rows);
    int status = gaps.len > 0 ? admin_refused(a, "the list is incomplete. %s", strbuf_text(&gaps)) : ADMIN_OK;
    json_decref(rows);
    strbuf_fini(&gaps);
    return status;
}

int acls_list_clients_without(struct admin *a, const char *topic)
{
    struct acl_denials d = ask_nodes(a, &(lost_rights_question){.without_default = true});
    int status = show_without_acl(a, &d, topic);
    acl_denials_fini(&d);
    return status;
}
