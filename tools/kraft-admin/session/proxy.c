// SPDX-License-Identifier: Apache-2.0
// Tries one request of Kafka's and one of Kraft's on the same connection.
#include "tools/kraft-admin/session/proxy.h"

#include "core/protocol/gen/describe_cluster_request.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "core/protocol/gen/describe_problems_request.h"
#include "core/protocol/gen/describe_problems_response.h"

static int ask_kafkas(struct kclient_conn *conn, struct arena *arena)
{
    const struct kp_describe_cluster_request q = {.endpoint_type = 1};
    struct kp_describe_cluster_response r;
    struct errmsg ignored;
    return kclient_call(conn, KP_API_DESCRIBE_CLUSTER, -1, &q, &r, arena, &ignored);
}

static int ask_krafts(struct kclient_conn *conn, struct arena *arena)
{
    const struct kp_describe_problems_request q = {.cluster = false};
    struct kp_describe_problems_response r;
    struct errmsg ignored;
    return kclient_call(conn, KP_API_DESCRIBE_PROBLEMS, -1, &q, &r, arena, &ignored);
}

// Returns whether only Kraft's request has failed. A node answers both without a controller.
static bool try_both(const struct kclient_conn *like)
{
    struct kclient_conn *conn = NULL;
    struct errmsg ignored;
    struct arena arena;
    arena_init(&arena);
    bool is_filtered = kclient_dial(&conn, like->host, like->port, &like->opts, &ignored) == 0 &&
                       ask_kafkas(conn, &arena) == 0 && ask_krafts(conn, &arena) == ERR_RESET;
    kclient_hangup(conn);
    arena_fini(&arena);
    return is_filtered;
}

// A node also closes a connection when it stops, when it cannot forward a request, and when it wants a login.
// To blame a proxy for that would hide a fault. So the pattern must show again, on a new connection.
bool proxy_has_closed(const struct kclient_conn *closed)
{
    return closed != NULL && closed->fd < 0 && closed->reset_at_api_key >= KP_API_EXTENSION_BASE &&
           try_both(closed);
}

bool proxy_explain(const struct kclient *client, struct errmsg *err)
{
    const struct kclient_conn *found = proxy_has_closed(client->first) ? client->first : NULL;
    for (size_t i = 0; !found && i < client->brokers_count; i++)
        found = proxy_has_closed(client->brokers[i].conn) ? client->brokers[i].conn : NULL;
    if (found)
        (void)err_set(err, ERR_UNSUPPORTED,
                      "%s:%u " PROXY_SYMPTOM "; name a listener without a proxy in --bootstrap-server",
                      found->host, found->port);
    return found != NULL;
}
