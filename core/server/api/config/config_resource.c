// SPDX-License-Identifier: Apache-2.0
// Authorizes config resources, and reads and changes log levels (KIP-412).
#include "core/server/api/config/config_resource.h"

#include "core/base/loggers.h"
#include "core/config/check.h"
#include "core/config/resolve.h"
#include "core/metadata/image.h"
#include "core/security/audit.h"

enum { OP_SET = 0, OP_DELETE = 1 };

enum kafka_error config_resource_authorize(const struct request *rq, enum acl_operation operation,
                                           int8_t type, struct slice name)
{
    if (type == CONFIG_RESOURCE_TOPIC)
        return authorize(rq->ctx, operation, ACL_TOPIC, name) ? KE_NONE : KE_TOPIC_AUTHORIZATION_FAILED;
    if (type == CONFIG_RESOURCE_GROUP)
        return authorize(rq->ctx, operation, ACL_GROUP, name) ? KE_NONE : KE_GROUP_AUTHORIZATION_FAILED;
    if (type == CONFIG_RESOURCE_BROKER_LOGGER && operation == ACL_ALTER_CONFIGS && rq->listener->controller &&
        !rq->ctx->forwarded)
        operation = ACL_CLUSTER_ACTION;
    return authorize(rq->ctx, operation, ACL_CLUSTER, ACL_CLUSTER_NAME) ? KE_NONE
                                                                        : KE_CLUSTER_AUTHORIZATION_FAILED;
}

static struct loggers *own_loggers(struct request *rq, struct slice name, struct slice *message)
{
    int64_t id;
    if (config_read_long(name, &id) && id == rq->listener->node_id)
        return loggers_of(rq->loop->log);
    *message = SLICE_LIT("Send a broker logger request to the node whose id it names.");
    return NULL;
}

void config_loggers_describe(struct request *rq,
                             struct kp_describe_configs_response_describe_configs_result *out)
{
    const struct loggers *l = own_loggers(rq, out->resource_name, &out->error_message);
    if (!l) {
        out->error_code = KE_INVALID_REQUEST;
        return;
    }
    out->configs = arena_zalloc(&rq->arena, LOGGERS_MAX * sizeof *out->configs);
    for (int i = 0; logger_name(i); out->configs_count = ++i) {
        out->configs[i].name = slice_str(logger_name(i));
        out->configs[i].value = slice_str(loggers_get(l, i));
        out->configs[i].config_source = CONFIG_SOURCE_BROKER_LOGGER;
    }
}

static enum kafka_error refuse(struct slice *message, enum kafka_error error, const char *text)
{
    *message = slice_str(text);
    return error;
}

enum kafka_error config_loggers_alter(struct request *rq, const altered_resource *r, bool validate_only,
                                      struct slice *message)
{
    struct loggers *l = own_loggers(rq, r->resource_name, message);
    enum logger_level levels[LOGGERS_MAX] = {LOGGER_UNSET};
    bool named[LOGGERS_MAX] = {false};
    if (!l)
        return KE_INVALID_REQUEST;
    for (int32_t i = 0; i < r->configs_count; i++) {
        int index = logger_find(r->configs[i].name);
        bool set = r->configs[i].config_operation == OP_SET;
        if (!set && (r->configs[i].config_operation != OP_DELETE || index == LOGGER_ROOT))
            return refuse(message, KE_INVALID_REQUEST,
                          "A log level can only be set or, except for root, deleted.");
        if (index < 0)
            return refuse(message, KE_INVALID_CONFIG,
                          "Unknown logger. Describe the broker's loggers to list the names.");
        if (named[index])
            return refuse(message, KE_INVALID_REQUEST, "A logger is named twice.");
        named[index] = true;
        if (set && (levels[index] = logger_level_parse(r->configs[i].value)) == LOGGER_UNSET)
            return refuse(message, KE_INVALID_CONFIG,
                          "A log level must be FATAL, ERROR, WARN, INFO, DEBUG or TRACE.");
    }
    for (int i = 0; i < LOGGERS_MAX && !validate_only; i++)
        if (named[i]) {
            loggers_set(l, i, levels[i]);
            audit_change(l->output, rq->ctx, "log level changed", "logger=%s level=%s", logger_name(i),
                         loggers_get(l, i));
        }
    return KE_NONE;
}
