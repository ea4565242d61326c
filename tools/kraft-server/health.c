// SPDX-License-Identifier: Apache-2.0
// The readiness check: one DescribeCluster request for each role of the node.
#include "tools/kraft-server/health.h"

#include "core/protocol/gen/describe_cluster_request.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "core/protocol/gen/errors.h"
#include "tools/client/kclient.h"

#define HEALTH_TIMEOUT_MS 2000 // below the three seconds that container health checks usually allow

enum role { ROLE_BROKER = 1, ROLE_CONTROLLER = 2 }; // DescribeCluster's endpoint types

static const char *local_host(const struct config_endpoint *listener)
{
    if (listener->host.len == 0 || slice_equal_str(listener->host, "0.0.0.0"))
        return "127.0.0.1";
    return slice_equal_str(listener->host, "::") ? "::1" : (const char *)listener->host.data;
}

static int judge(const struct kp_describe_cluster_response *answer, enum role role, node_id id,
                 struct errmsg *msg)
{
    if (answer->error_code != KE_NONE)
        return err_set(msg, ERR_INVALID, "DescribeCluster failed with error %d", answer->error_code);
    if (role == ROLE_CONTROLLER)
        return answer->controller_id >= 0 ? 0
                                          : err_set(msg, ERR_NOTFOUND,
                                                    "the quorum has no leader; check that a majority of the "
                                                    "controllers is running and that this one is a voter");
    for (int32_t i = 0; i < answer->brokers_count; i++)
        if (answer->brokers[i].broker_id == id)
            return 0;
    return err_set(msg, ERR_NOTFOUND,
                   "it is fenced or not registered; check that it can reach the controllers");
}

static int check_role(const struct server_config *config, const struct config_endpoint *listener,
                      enum role role, struct errmsg *msg)
{
    node_id id = config->id;
    struct kclient_security security;
    const struct kclient_options options = {
        .client_id = "kraft-health", .timeout_ms = HEALTH_TIMEOUT_MS, .security = &security};
    struct kp_describe_cluster_request request;
    struct kp_describe_cluster_response answer;
    struct kclient_conn *conn = NULL;
    struct arena arena;
    arena_init(&arena);
    kp_describe_cluster_request_init(&request);
    request.endpoint_type = (int8_t)role;
    int err = kclient_security_of_node(&security, config, listener, msg);
    if (err == 0)
        err = kclient_dial(&conn, local_host(listener), listener->port, &options, msg);
    if (err == 0)
        err = kclient_call(conn, KP_API_DESCRIBE_CLUSTER, -1, &request, &answer, &arena, msg);
    if (err == 0)
        err = judge(&answer, role, id, msg);
    if (err != 0)
        err_prefix(msg, "%s %d is not ready", role == ROLE_BROKER ? "broker" : "controller", id);
    kclient_hangup(conn);
    kclient_security_fini(&security);
    arena_fini(&arena);
    return err;
}

int health_check(const struct server_config *config, struct errmsg *msg)
{
    int err =
        config->is_controller ? check_role(config, config->controller_listener, ROLE_CONTROLLER, msg) : 0;
    if (err == 0 && config->is_broker)
        err = check_role(config, server_config_listener(config, config->inter_broker_listener), ROLE_BROKER,
                         msg);
    return err;
}
