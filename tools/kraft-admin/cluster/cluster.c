// SPDX-License-Identifier: Apache-2.0
// kraft-admin cluster: brokers and the active controller.
#include "core/protocol/gen/describe_cluster_request.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "core/protocol/gen/unregister_broker_request.h"
#include "core/protocol/gen/unregister_broker_response.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/session/dry_run.h"
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/session/releases.h"
#include "tools/kraft-admin/brokers/brokers.h"
#include "tools/kraft-admin/controllers/quorum.h"
#include "tools/kraft-admin/storage/kept_records.h"

#define LEADER_TIMEOUT_MS 1000 // the rest of the answer needs no quorum, and must not wait for one

// A broker names any broker as the controller, since clients cannot reach the real one. Returns -1 if there
// is none, or if the user may not describe the quorum.
static node_id active_controller(struct admin *a)
{
    struct kp_describe_quorum_response r;
    const quorum_state *s;
    return quorum_ask(a, ADMIN_OPTIONAL_WITHIN(LEADER_TIMEOUT_MS), &r, &s).failed ? -1 : s->leader_id;
}

static int cluster(struct admin *a)
{
    struct kp_describe_cluster_request q;
    struct kp_describe_cluster_response r;
    static const struct view view = {.line = "cluster {cluster_id}  controller {controller|none}",
                                     .rows = "nodes",
                                     .columns = {{"NODE", "{node}{controller? *:}"},
                                                 {TABLE_VITAL "HOST", "{host}"},
                                                 {TABLE_VITAL "PORT", "{port}"},
                                                 {"RACK", "{rack|-}"},
                                                 {"STATE", "{fenced?down:running}"},
                                                 {"RELEASE", "{release|-}"}}};
    kp_describe_cluster_request_init(&q);
    q.include_fenced_brokers = true;
    q.endpoint_type = args_flag(&a->args, "controllers") ? 2 : 1;
    int rc = admin_call(a, KP_API_DESCRIBE_CLUSTER, &q, &r);
    if (rc)
        return admin_failed(a, rc);
    if (r.error_code)
        return admin_refusal(a, SLICE_LIT("cluster"), r.error_code, r.error_message);
    struct releases releases = releases_read(a);
    if (q.endpoint_type == 1)
        r.controller_id = active_controller(a);
    json_t *nodes = json_array();
    for (int32_t i = 0; i < r.brokers_count; i++) {
        const struct kp_describe_cluster_response_describe_cluster_broker *b = &r.brokers[i];
        json_array_append_new(nodes,
                              json_pack("{s:i, s:o, s:i, s:o, s:b, s:b, s:o}", "node", b->broker_id, "host",
                                        admin_text(b->host), "port", b->port, "rack", admin_text(b->rack),
                                        "fenced", b->is_fenced, "controller", b->broker_id == r.controller_id,
                                        "release", releases_json(releases, b->broker_id)));
        if (q.endpoint_type == 1)
            json_object_set_new(json_array_get(nodes, (size_t)i), "broker", json_integer(b->broker_id));
    }
    admin_sort(nodes, "node");
    return admin_print(a,
                       json_pack("{s:o, s:i, s:o}", "cluster_id", admin_text(r.cluster_id), "controller",
                                 r.controller_id, "nodes", nodes),
                       &view);
}

static int preview_unregister(struct admin *a, broker_id id)
{
    struct inventory inv = {0};
    int status = admin_report(a, inventory_read_overview(a, ADMIN_NEEDED, &inv));
    if (status != ADMIN_OK)
        return status;
    const struct inventory_broker *b = inventory_broker(&inv, id);
    if (!inv.from_metadata && (!b || !b->registered))
        return admin_refused(a, "broker %d is not registered", id);
    if (!inv.from_metadata && !b->info.fenced)
        return admin_refused(a, "broker %d is still running: stop it before you unregister it", id);
    (void)brokers_warn_of_replicas(a, id);
    return dry_run_would(a, "unregister broker %d", id);
}

static bool confirm_kept_records(struct admin *a, broker_id id)
{
    struct kept_records kept = {.step = KEPT_BEFORE_UNREGISTRATION, .brokers = broker_list_of(&id, 1)};
    kept_records_find(a, &kept);
    kept_records_warn(a, &kept);
    bool is_confirmed =
        kept.last_copies == 0 || admin_is_dry(a) ||
        admin_confirm(a, "this unregisters broker %d, so an undo goes without its last copies.", id);
    kept_records_fini(&kept);
    return is_confirmed;
}

static int unregister(struct admin *a)
{
    struct kp_unregister_broker_request q;
    struct kp_unregister_broker_response r;
    int64_t id;
    const char *text = admin_need(a, "broker");
    if (!text)
        return ADMIN_USAGE;
    if (!args_number(&a->args, "broker", 0, INT32_MAX, -1, &id))
        return admin_usage(a, "%s", a->args.error);
    if (!confirm_kept_records(a, (broker_id)id))
        return admin_refused(a, "nothing was changed");
    if (admin_is_dry(a))
        return preview_unregister(a, (broker_id)id);
    kp_unregister_broker_request_init(&q);
    q.broker_id = (int32_t)id;
    int rc = admin_call(a, KP_API_UNREGISTER_BROKER, &q, &r);
    if (rc)
        return admin_failed(a, rc);
    admin_settle_repeated(a, &r.error_code, KE_BROKER_ID_NOT_REGISTERED);
    if (r.error_code)
        return admin_refusal(a, slice_str(text), r.error_code, r.error_message);
    static const struct view view = {.line = "broker {broker} is no longer registered"};
    return admin_print(
        a, json_pack("{s:i, s:i}", "broker", (int)id, "replicas", brokers_warn_of_replicas(a, q.broker_id)),
        &view);
}

static const struct args_option cluster_options[] = {
    {"controllers", NULL, "list the controllers instead; connect to a controller listener"},
    {0},
};
static const struct args_option unregister_options[] = {
    {"broker", "ID", "a broker that has stopped for good (required)"},
    {0},
};

const struct admin_verb cluster_verbs[] = {
    {{.name = "cluster",
      .flags = ADMIN_TABLES,
      .purpose = "list the brokers",
      .options = cluster_options,
      .example = "kraft-admin cluster"},
     cluster},
    {{.name = "brokers unregister",
      .flags = ADMIN_CHANGES,
      .positional = "BROKER",
      .purpose = "remove the registration of a stopped broker",
      .options = unregister_options,
      .example = "kraft-admin brokers unregister 4"},
     unregister},
    {.run = NULL},
};
