// SPDX-License-Identifier: Apache-2.0
// Asks the cluster for the releases of its nodes.
#include "tools/kraft-admin/session/releases.h"

#include "core/metadata/release.h"
#include "core/protocol/gen/describe_cluster_request.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "core/protocol/kraft_tags.h"

enum { ENDPOINT_BROKERS = 1, ENDPOINT_CONTROLLERS = 2 };

struct releases releases_read(struct admin *a)
{
    struct releases found = {.told = SLICE_NULL};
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
    found.is_kraft = true;
    found.told = kp_tag_get(&r.unknown_tags, KP_TAG_RELEASES);
    return found;
}

json_t *releases_json(struct releases releases, node_id id)
{
    return admin_text(kp_tag_find_release(releases.told, id));
}

// Today's nodes do not run beside outdated ones. So if one of today's is listed, an outdated entry is the
// registration of a node that was stopped before the upgrade. Only a node of 0.7.0 would still wait for it.
// Returns the end of a sentence, or NULL if no node is outdated.
static const char *find_outdated(struct admin *a, struct slice told)
{
    static const char *const outdated[] = {"0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0"};
    if (kp_tag_find_node_of_release(told, release_name(RELEASE_CURRENT)) >= 0 &&
        kp_tag_find_node_of_release(told, release_name(RELEASE_PREVIOUS)) < 0)
        return NULL;
    const char *why = slice_is_null(told) ? "it has not told which releases its nodes run" : NULL;
    for (size_t i = 0; !why && i < sizeof outdated / sizeof *outdated; i++) {
        node_id id = kp_tag_find_node_of_release(told, outdated[i]);
        if (id >= 0)
            why = arena_printf(&a->arena, "node %d runs %s. Upgrade it first", id, outdated[i]);
    }
    return why;
}

int releases_refuse_outdated(struct admin *a, const char *cluster)
{
    const char *why = find_outdated(a, releases_read(a).told);
    if (!why)
        return ADMIN_OK;
    return admin_refused(a, "nothing was changed: every node of %s must run Kraft 0.7.0 or later, but %s",
                         cluster, why);
}

void releases_warn_of_outdated(struct admin *a)
{
    struct releases found = releases_read(a);
    const char *why = find_outdated(a, found.told);
    if (found.is_kraft && why)
        (void)admin_refused(a,
                            "warning: the programs of Kraft %s do not start beside a release before 0.7.0. "
                            "Every node of the cluster must first run 0.7.0 or later, but %s",
                            release_name(RELEASE_CURRENT), why);
}
