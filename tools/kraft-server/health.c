// SPDX-License-Identifier: Apache-2.0
// The readiness check: one DescribeCluster request for each role of the node. A node with OAUTHBEARER is
// asked over HTTP if it can be, because a login would cost a token and depend on the provider.
#include "tools/kraft-server/health.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>

#include "core/config/check.h"
#include "core/config/listener_config.h"
#include "core/protocol/gen/describe_cluster_request.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/sasl_handshake_request.h"
#include "core/protocol/gen/sasl_handshake_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/security/sasl_config.h"
#include "tools/client/kclient.h"
#include "tools/kraft-server/health_http.h"

#define HEALTH_TIMEOUT_MS 2000 // below the three seconds that container health checks usually allow

enum role { ROLE_BROKER = 1, ROLE_CONTROLLER = 2 }; // DescribeCluster's endpoint types

static const char *local_host(struct slice host)
{
    if (host.len == 0 || slice_equal_str(host, "0.0.0.0"))
        return "127.0.0.1";
    return slice_equal_str(host, "::") ? "::1" : (const char *)host.data;
}

static int judge(const struct kp_describe_cluster_response *answer, enum role role, node_id id,
                 struct errmsg *msg)
{
    if (answer->error_code != KE_NONE)
        return err_set(msg, ERR_INVALID, "DescribeCluster failed with error %d", answer->error_code);
    if (role == ROLE_CONTROLLER && kp_tag_has(&answer->unknown_tags, KP_TAG_OBSERVER))
        return err_set(msg, ERR_NOTFOUND, "it is not a voter; its log names the command that makes it one");
    if (role == ROLE_CONTROLLER)
        return answer->controller_id >= 0 ? 0
                                          : err_set(msg, ERR_NOTFOUND,
                                                    "the quorum has no leader; check that a majority of the "
                                                    "controllers is running and that this one is a voter");
    for (int32_t i = 0; i < answer->brokers_count; i++)
        if (answer->brokers[i].broker_id == id)
            return 0;
    return err_set(msg, ERR_NOTFOUND,
                   "the controllers count it as down, or have not registered it; check that it can reach the "
                   "controllers");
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
        err = kclient_dial(&conn, local_host(listener->host), listener->port, &options, msg);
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

static bool offers(const struct server_config *config, const struct config_endpoint *listener,
                   enum sasl_mechanism mechanism)
{
    return sasl_is_required(listener->security) &&
           config_list_has(config_listener_get(&config->values, (const char *)listener->name.data,
                                               "sasl.enabled.mechanisms"),
                           sasl_mechanism_name(mechanism));
}

// A listener without its key set closes the connection at the handshake. One that cannot be reached with the
// node's own stores is not judged.
static int check_key_set(const struct server_config *config, struct config_endpoint listener,
                         struct errmsg *msg)
{
    struct kclient_security security;
    const struct kclient_options options = {
        .client_id = "kraft-health", .timeout_ms = HEALTH_TIMEOUT_MS, .security = &security};
    const struct kp_sasl_handshake_request request = {.mechanism =
                                                          slice_str(sasl_mechanism_name(SASL_OAUTHBEARER))};
    struct kp_sasl_handshake_response answer;
    struct kclient_conn *conn = NULL;
    struct arena arena;
    arena_init(&arena);
    listener.security =
        listener.security == SECURITY_SASL_SSL ? SECURITY_SSL : SECURITY_PLAINTEXT; // no login
    bool refused = kclient_security_of_node(&security, config, &listener, NULL) == 0 &&
                   kclient_dial(&conn, local_host(listener.host), listener.port, &options, msg) == 0 &&
                   kclient_call(conn, KP_API_SASL_HANDSHAKE, -1, &request, &answer, &arena, msg) != 0;
    kclient_hangup(conn);
    kclient_security_fini(&security);
    arena_fini(&arena);
    return refused ? err_set(msg, ERR_NOTFOUND,
                             "node %d is not ready: listener " SLICE_FMT
                             " has no OAuth key set yet; its log says why",
                             config->id, SLICE_ARG(listener.name))
                   : 0;
}

static int check_over_http(const struct server_config *config, struct errmsg *msg)
{
    int err = health_http_check(config, local_host(slice_str(config->http.host)), HEALTH_TIMEOUT_MS, msg);
    if (err != 0)
        err_prefix(msg, "%s %d is not ready", config->is_broker ? "broker" : "controller", config->id);
    return err;
}

int health_check(const struct server_config *config, struct errmsg *msg)
{
    int err = 0;
    for (uint32_t i = 0; err == 0 && i < config->listeners_count; i++) {
        bool oauth = offers(config, &config->listeners[i], SASL_OAUTHBEARER);
        // A login would make the node's health depend on the provider or the KDC.
        if (config->http.host && (oauth || offers(config, &config->listeners[i], SASL_GSSAPI)))
            return check_over_http(config, msg);
        if (oauth)
            err = check_key_set(config, config->listeners[i], msg);
    }
    if (err == 0 && config->is_controller)
        err = check_role(config, config->controller_listener, ROLE_CONTROLLER, msg);
    if (err == 0 && config->is_broker)
        err = check_role(config, server_config_listener(config, config->inter_broker_listener), ROLE_BROKER,
                         msg);
    return err;
}

int health_check_container(const char *properties, struct errmsg *msg)
{
    char path[PATH_MAX];
    char why[sizeof msg->text];
    (void)snprintf(path, sizeof path, "%s.pending", properties);
    FILE *pending = fopen(path, "re");
    if (!pending)
        return errno == ENOENT ? 0 : err_set(msg, ERR_IO, "%s: %s", path, strerror(errno));
    size_t len = fread(why, 1, sizeof why, pending);
    (void)fclose(pending);
    len -= len > 0 && why[len - 1] == '\n';
    return err_set(msg, ERR_NOTFOUND, "the node runs, but is not ready: %.*s", (int)len, why);
}
