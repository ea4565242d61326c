// SPDX-License-Identifier: Apache-2.0
// Decides how viewers are admitted, and checks and audits what they read.
#include "core/console/viewer.h"

#include "core/base/hash.h"
#include "core/config/check.h"
#include "core/config/listener_config.h"
#include "core/monitor/reply.h"
#include "core/security/audit.h"
#include "core/security/authorize.h"
#include "core/server/request/login.h"

#define AUDIT_PERIOD_US (60 * SECOND_US) // a page that follows a topic reads it every second

enum viewer_access { ADMIT_ANONYMOUS, ADMIT_BY_LOGIN, NOT_READY, NO_SASL_LISTENER, NOT_ENCRYPTED };

static const char *const obstacles[] = {
    [NOT_READY] = "This node is still starting. Try again in a moment.",
    [NO_SASL_LISTENER] = "This cluster checks who its clients are, but this node has no SASL listener for "
                         "clients to check your login with. Open the console of a broker that has one.",
    [NOT_ENCRYPTED] = "Logins are off because this connection is not encrypted. Set kraft.http.tls=true, or "
                      "kraft.http.login.plaintext=true behind a proxy that ends TLS.",
};

static bool is_sasl_for_brokers(const struct server_config *c, const struct config_endpoint *e)
{
    return c->is_broker && sasl_is_required(e->security) && !server_config_is_controller_listener(c, e->name);
}

// The users of the inter-broker listener count only if clients have no SASL listener of their own.
const struct sasl_policy *viewer_policy(const struct monitor *m, uint32_t listener)
{
    const struct server_config *c = m->config;
    const struct config_endpoint *e = &c->listeners[listener];
    if (!is_sasl_for_brokers(c, e))
        return NULL;
    for (uint32_t i = 0; slice_equal_str(e->name, c->inter_broker_listener) && i < c->listeners_count; i++)
        if (i != listener && is_sasl_for_brokers(c, &c->listeners[i]))
            return NULL;
    return &server_sasl_listener(m->server, e)->policy;
}

static bool asks_for_certificates(const struct server_config *c, const struct config_endpoint *e)
{
    struct slice auth =
        config_trim(config_listener_get(&c->values, (const char *)e->name.data, "ssl.client.auth"));
    return e->security == SECURITY_SSL && !server_config_is_controller_listener(c, e->name) && auth.len > 0 &&
           !text_equal_fold(auth, "none");
}

// A controller does not know the brokers' settings, so it assumes the stricter case.
static bool clients_are_authenticated(const struct monitor *m)
{
    bool found = !m->broker && m->config->authorizer;
    for (uint32_t i = 0; i < m->config->listeners_count; i++)
        found = found || asks_for_certificates(m->config, &m->config->listeners[i]);
    for (const struct image_broker *b = NULL; (b = image_broker_next(m->image, b));)
        for (const struct image_endpoint *e = b->endpoints; e < b->endpoints + b->endpoints_count; e++)
            found = found || sasl_is_required(e->security_protocol) ||
                    (!m->broker && e->security_protocol == SECURITY_SSL);
    return found;
}

static enum viewer_access access_of(struct monitor *m)
{
    const struct http_config *http = &m->config->http;
    if (!m->server || (m->broker && !atomic_load(&m->server->broker_accepts))) // the ACLs are not loaded
        return NOT_READY;
    monitor_refresh_image(m);
    for (uint32_t i = 0; i < m->config->listeners_count; i++)
        if (viewer_policy(m, i))
            return http->tls || http->loopback || http->plaintext_logins ? ADMIT_BY_LOGIN : NOT_ENCRYPTED;
    return clients_are_authenticated(m) ? NO_SASL_LISTENER : ADMIT_ANONYMOUS;
}

static bool refuse_obstacles(struct http_call *call, enum viewer_access access)
{
    if (!call->viewer)
        reply_error(
            call, 400, "header_required",
            "Send the header \"Kraft-Viewer: anonymous\", or \"Kraft-Viewer: Session ID\" after a login.");
    else if (access == NOT_READY)
        reply_error(call, 503, "unavailable", "%s", obstacles[access]);
    else if (obstacles[access])
        reply_error(call, 403, "login_impossible", "%s", obstacles[access]);
    else
        return false;
    return true;
}

bool viewer_may_log_in(struct monitor *m, struct http_call *call)
{
    enum viewer_access access = access_of(m);
    if (refuse_obstacles(call, access))
        return false;
    if (access == ADMIT_ANONYMOUS)
        reply_error(call, 400, "no_logins", "This cluster has no logins.");
    return access == ADMIT_BY_LOGIN;
}

struct request_context viewer_context(const struct monitor *m, const struct http_call *call,
                                      const struct viewer_session *s)
{
    struct request_context ctx = {.principal_type = SLICE_LIT("User"),
                                  .principal_name = s ? s->user : SLICE_LIT("ANONYMOUS"),
                                  .client_host = slice_str(call->client),
                                  .listener_name = SLICE_LIT(HTTP_LISTENER_NAME),
                                  .api_name = "Console"};
    if (m->config->authorizer)
        authorizer_attach(&m->server->authorizer, image_visible(m->image), &ctx);
    return ctx;
}

void viewer_describe(struct monitor *m, struct http_call *call)
{
    enum viewer_access access = access_of(m);
    const struct viewer_session *s = access == ADMIT_BY_LOGIN ? viewer_session_of(m, call) : NULL;
    bool password = false, token = false;
    for (uint32_t i = 0; access == ADMIT_BY_LOGIN && i < m->config->listeners_count; i++) {
        const struct sasl_policy *policy = viewer_policy(m, i);
        for (int k = 0; policy && k < SASL_MECHANISMS; k++)
            *(k == SASL_OAUTHBEARER ? &token : &password) |= policy->enabled[k] && k != SASL_GSSAPI;
    }
    reply_json(call, 200,
               json_pack("{s:b, s:b, s:b, s:b, s:b, s:b, s:o}", "records", m->config->http.records, "actions",
                         m->config->http.actions, "schemas", m->schemas != NULL, "acls",
                         m->config->authorizer, "password_login", password, "token_login", token, "user",
                         s ? reply_string(s->user) : json_null()));
}

static bool is_audit_due(struct monitor *m, const struct request_context *ctx, struct slice resource)
{
    struct viewers *v = viewers_of(m);
    uint64_t key = hash_bytes_seeded(ctx->principal_name.data, ctx->principal_name.len, v->seed);
    key = hash_bytes_seeded(ctx->client_host.data, ctx->client_host.len, key);
    key = hash_bytes_seeded(resource.data, resource.len, key);
    size_t slot = key % VIEWER_AUDIT_SLOTS;
    if (v->audited[slot].key == key && monitor_now(m) < v->audited[slot].time + AUDIT_PERIOD_US)
        return false;
    v->audited[slot].key = key;
    v->audited[slot].time = monitor_now(m);
    return true;
}

bool viewer_identify(struct monitor *m, struct http_call *call, struct request_context *ctx)
{
    enum viewer_access access = access_of(m);
    if (refuse_obstacles(call, access))
        return false;
    struct viewer_session *s = access == ADMIT_BY_LOGIN ? viewer_session_of(m, call) : NULL;
    if (access == ADMIT_BY_LOGIN && !s) { // 401 would make the browser ask for the console's token
        reply_error(call, 403, "login_required",
                    "Log in as a SASL user of this cluster. That user's rights then apply.");
        return false;
    }
    if (s)
        s->used = monitor_now(m);
    *ctx = viewer_context(m, call, s);
    return true;
}

bool viewer_may_read(struct monitor *m, struct http_call *call, struct slice topic)
{
    struct request_context ctx;
    if (!viewer_identify(m, call, &ctx))
        return false;
    if (!authorize(&ctx, ACL_READ, ACL_TOPIC, topic)) {
        reply_error(call, 403, "denied", "User:%s does not have the right Read on this topic.",
                    AUDIT_TEXT(ctx.principal_name));
        return false;
    }
    if (image_topic_named(m->image, topic) && is_audit_due(m, &ctx, topic))
        audit_change(m->server->log, &ctx, "records viewed", "topic=%s", AUDIT_TEXT(topic));
    return true;
}

bool viewer_may_describe(struct monitor *m, struct http_call *call, bool configs)
{
    struct request_context ctx;
    if (!viewer_identify(m, call, &ctx))
        return false;
    if (!authorize(&ctx, configs ? ACL_DESCRIBE_CONFIGS : ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME)) {
        reply_error(call, 403, "denied", "User:%s does not have the right %s on the cluster.",
                    AUDIT_TEXT(ctx.principal_name), configs ? "DescribeConfigs" : "Describe");
        return false;
    }
    return true;
}
