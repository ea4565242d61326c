// SPDX-License-Identifier: Apache-2.0
// Asks the cluster for the releases of its nodes.
#include "tools/kraft-admin/session/releases.h"

#include "core/protocol/gen/describe_cluster_request.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "core/protocol/kraft_tags.h"
#include "tools/kraft-admin/session/asking.h"

enum { ENDPOINT_BROKERS = 1, ENDPOINT_CONTROLLERS = 2 };

static struct slice ask_others(struct admin *a, const struct kp_describe_cluster_request *q,
                               const struct kp_describe_cluster_response *listing)
{
    struct slice told = SLICE_NULL;
    struct kclient_calls calls = {.arena = &a->arena, .limits.dial_ms = ADMIN_OPTIONAL_DIAL_MS};
    for (int32_t i = 0; i < listing->brokers_count; i++)
        (void)kclient_calls_add(&calls, listing->brokers[i].broker_id, KP_API_DESCRIBE_CLUSTER, q);
    for (const struct kclient_node_call *call = kclient_calls_run(a->client, &calls); call;
         call = call->next) {
        struct kp_describe_cluster_response r;
        if (slice_is_null(told) && admin_answer(a, call, &r) == 0)
            told = kp_tag_get(&r.unknown_tags, KP_TAG_RELEASES);
    }
    return told;
}

struct releases releases_read(struct admin *a)
{
    struct releases found = {SLICE_NULL};
    struct kclient_conn *conn;
    struct errmsg unused;
    if (kclient_any(a->client, &conn, &unused) != 0)
        return found;
    bool is_broker = kclient_version(conn, KP_API_METADATA, -1) >= 0;
    bool is_kraft = kclient_version(conn, KP_API_DESCRIBE_REPLICAS, -1) >= 0;
    struct kp_describe_cluster_request q = {.endpoint_type =
                                                is_broker ? ENDPOINT_BROKERS : ENDPOINT_CONTROLLERS};
    struct kp_describe_cluster_response r;
    kp_tag_add_flag(&q.unknown_tags, KP_TAG_RELEASES, &a->arena);
    if (!is_kraft || kclient_call(conn, KP_API_DESCRIBE_CLUSTER, -1, &q, &r, &a->arena, &unused) != 0)
        return found;
    found.told = kp_tag_get(&r.unknown_tags, KP_TAG_RELEASES);
    if (slice_is_null(found.told) && is_broker)
        found.told = ask_others(a, &q, &r);
    return found;
}

json_t *releases_json(struct releases releases, node_id id)
{
    return admin_text(kp_tag_find_release(releases.told, id));
}

const char *releases_find_lacking(struct releases releases, enum capability what, struct arena *arena)
{
    if (slice_is_null(releases.told))
        return "no broker has told which releases the nodes run";
    for (int16_t level = RELEASE_FIRST; !release_can(level, what); level++) {
        node_id id = kp_tag_find_node_of_release(releases.told, release_name(level));
        if (id >= 0)
            return arena_printf(arena, "node %d runs %s", id, release_name(level));
    }
    return NULL;
}
