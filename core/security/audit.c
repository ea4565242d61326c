// SPDX-License-Identifier: Apache-2.0
// Formats audit lines. Decisions keep the wording of Kafka's authorizer log, which alerts search for.
#include "core/security/audit.h"

#include <stdio.h>

#include "core/base/hash.h"
#include "core/metadata/image.h"

#define DENIAL_PERIOD_US 10000000
#define DENIALS_PER_PERIOD 50 // for each of the authorizer's limits

struct audit_text audit_quote(struct slice text)
{
    struct audit_text out;
    bool quoted = text.len == 0;
    for (size_t i = 0; i < text.len && i < sizeof out.text; i++)
        quoted |= text.data[i] <= ' ' || text.data[i] == 0x7f || text.data[i] == '"' || text.data[i] == '\\';
    size_t at = 0;
    size_t taken = 0;
    if (quoted)
        out.text[at++] = '"';
    for (; taken < text.len && at + sizeof "\\x00...\"" <= sizeof out.text; taken++) {
        uint8_t c = text.data[taken];
        if (c < ' ' || c == 0x7f || c == '"' || c == '\\')
            at += (size_t)snprintf(out.text + at, sizeof out.text - at, "\\x%02x", c);
        else
            out.text[at++] = (char)c;
    }
    (void)snprintf(out.text + at, sizeof out.text - at, "%s%s", taken < text.len ? "..." : "",
                   quoted ? "\"" : "");
    return out;
}

void audit_change(struct log_sink *log, const struct request_context *ctx, const char *change,
                  const char *fields_fmt, ...)
{
    char fields[LOG_FIELDS_BYTES];
    va_list args;
    va_start(args, fields_fmt);
    (void)vsnprintf(fields, sizeof fields, fields_fmt, args);
    va_end(args);
    bool named = ctx->forwarded && !slice_equal_str(ctx->forwarder, "ANONYMOUS");
    log_info(log, "audit", change, "by=%s:%s from=" SLICE_FMT " %s%s%s", AUDIT_TEXT(ctx->principal_type),
             AUDIT_TEXT(ctx->principal_name), SLICE_ARG(ctx->client_host), fields, named ? " via=User:" : "",
             named ? AUDIT_TEXT(ctx->forwarder) : "");
}

static bool should_log(const struct request_context *ctx, bool allowed, uint32_t *suppressed)
{
    struct authorizer *a = ctx->authorizer;
    if (!a->log)
        return false;
    if (allowed)
        return atomic_load_explicit(&a->log->level, memory_order_relaxed) >= LOG_LEVEL_DEBUG;
    uint64_t hash = hash_bytes(ctx->principal_name.data, ctx->principal_name.len);
    return log_limit_allow(&a->denials[hash % AUTHORIZER_LOG_LIMITS], a->clock(a->node), DENIAL_PERIOD_US,
                           DENIALS_PER_PERIOD, suppressed);
}

void audit_decision(const struct request_context *ctx, enum acl_operation operation,
                    enum acl_resource resource, struct slice name, const struct acl_decision *decision)
{
    static const char *const resources[] = {
        [ACL_TOPIC] = "Topic",
        [ACL_GROUP] = "Group",
        [ACL_CLUSTER] = "Cluster",
        [ACL_TRANSACTIONAL_ID] = "TransactionalId",
        [ACL_DELEGATION_TOKEN] = "DelegationToken",
        [ACL_USER] = "User",
    };
    uint32_t suppressed = 0;
    if (!should_log(ctx, decision->allowed, &suppressed))
        return;
    struct log_sink *log = ctx->authorizer->log;
    if (suppressed > 0)
        log_info(log, "authorizer", "earlier denials were not logged", "count=%u", suppressed);
    char details[LOG_FIELDS_BYTES] = "";
    const struct image_acl *acl = decision->acl;
    if (acl)
        (void)snprintf(details, sizeof details, "(%s %s %s from %s on %s:%s)",
                       acl_code_name(ACL_FIELD_PERMISSION, acl->permission), AUDIT_TEXT(acl->principal),
                       acl_code_name(ACL_FIELD_OPERATION, acl->operation), AUDIT_TEXT(acl->host),
                       acl_code_name(ACL_FIELD_PATTERN, acl->pattern_type), AUDIT_TEXT(acl->resource));
    log_write(log, decision->allowed ? LOG_LEVEL_DEBUG : LOG_LEVEL_INFO, "authorizer", "Principal",
              "= %s:%s is %s operation = %s from host = " SLICE_FMT
              " on resource = %s:LITERAL:%s for request = %s with resourceRefCount = 1 based on rule %s%s",
              AUDIT_TEXT(ctx->principal_type), AUDIT_TEXT(ctx->principal_name),
              decision->allowed ? "Allowed" : "Denied", acl_code_name(ACL_FIELD_OPERATION, (int)operation),
              SLICE_ARG(ctx->client_host), resources[resource], AUDIT_TEXT(name),
              ctx->api_name ? ctx->api_name : "none", acl_rule_name(decision->rule), details);
}
