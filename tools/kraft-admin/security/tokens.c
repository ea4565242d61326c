// SPDX-License-Identifier: Apache-2.0
// kraft-admin tokens: delegation tokens. They are named by id, so that no HMAC is on a command line.
#include "tools/kraft-admin/security/tokens.h"

#include <time.h>

#include "core/base/base64.h"
#include "core/base/quantity.h"
#include "core/base/time_text.h"
#include "core/protocol/gen/create_delegation_token_request.h"
#include "core/protocol/gen/create_delegation_token_response.h"
#include "core/protocol/gen/describe_delegation_token_request.h"
#include "core/protocol/gen/describe_delegation_token_response.h"
#include "core/protocol/gen/expire_delegation_token_request.h"
#include "core/protocol/gen/expire_delegation_token_response.h"
#include "core/protocol/gen/renew_delegation_token_request.h"
#include "core/protocol/gen/renew_delegation_token_response.h"
#include "core/security/audit.h"
#include "core/security/scan.h"
#include "tools/kraft-admin/security/users.h"
#include "tools/kraft-admin/session/admin.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/session/dry_run.h"
#include "tools/kraft-admin/session/impact_report.h"
#include "tools/kraft-admin/text/units.h"
#include "tools/kraft-admin/session/bulk.h"

typedef struct kp_describe_delegation_token_response_described_delegation_token described_token;

// The responses have no message.
static int refusal(struct admin *a, const char *subject, int16_t error)
{
    static const struct {
        int16_t error;
        const char *advice;
    } reasons[] = {
        {KE_DELEGATION_TOKEN_AUTH_DISABLED, "set delegation.token.secret.key to the same value on all nodes"},
        {KE_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED,
         "log in by SASL or with a certificate, and not with a token"},
        {KE_DELEGATION_TOKEN_AUTHORIZATION_FAILED,
         "this needs the operation create-tokens on the owner, from an ACL, or a super user"},
        {KE_DELEGATION_TOKEN_OWNER_MISMATCH, "only the token's owner and its renewers may do this, but a "
                                             "super user can expire it if the controllers run Kraft"},
        {KE_DELEGATION_TOKEN_NOT_FOUND, "it was removed, or the nodes' delegation.token.secret.key differs"},
        {KE_INVALID_REQUEST, "the token has too many renewers, or its names are too long"},
        {KE_POLICY_VIOLATION, "there are too many tokens; expire some"},
        {KE_UNSUPPORTED_VERSION, "tokens need metadata.version 3.6-IV2"},
    };
    const char *advice = NULL;
    for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++)
        if (reasons[i].error == error)
            advice = reasons[i].advice;
    return admin_refusal(a, slice_str(subject), error, slice_str(advice));
}

static struct slice user_name(const char *text)
{
    struct slice name = slice_str(text);
    (void)scan_prefix(&name, "User:");
    return name;
}

static int read_duration(struct admin *a, const char *option, int64_t *ms)
{
    const char *text = args_value(&a->args, option);
    *ms = -1;
    if (text && (!quantity_duration(text, ms) || *ms <= 0))
        return admin_usage(a, "--%s takes a duration such as 30m or 2d", option);
    return ADMIN_OK;
}

static json_t *principal_json(struct admin *a, struct slice type, struct slice name)
{
    return admin_text(
        slice_str(arena_printf(&a->arena, SLICE_FMT ":" SLICE_FMT, SLICE_ARG(type), SLICE_ARG(name))));
}

static void set_time(struct admin *a, json_t *row, const char *key, int64_t ms)
{
    json_object_set_new(row, key, json_string(time_text_utc(ms, TO_THE_SECOND).text));
    json_object_set_new(row, arena_printf(&a->arena, "%s_ms", key), json_integer(ms));
}

static json_t *token_row(struct admin *a, const described_token *t, bool with_hmac)
{
    json_t *renewers = json_array();
    for (int32_t i = 0; i < t->renewers_count; i++)
        json_array_append_new(
            renewers, principal_json(a, t->renewers[i].principal_type, t->renewers[i].principal_name));
    json_t *row =
        json_pack("{s:o, s:o, s:o, s:o}", "id", admin_text(t->token_id), "owner",
                  principal_json(a, t->principal_type, t->principal_name), "requester",
                  principal_json(a, t->token_requester_principal_type, t->token_requester_principal_name),
                  "renewers", renewers);
    set_time(a, row, "issued", t->issue_timestamp);
    set_time(a, row, "expires", t->expiry_timestamp);
    set_time(a, row, "renewable_until", t->max_timestamp);
    if (with_hmac) {
        char *hmac = arena_alloc(&a->arena, BASE64_ENCODED_BYTES(t->hmac.len));
        (void)base64_encode(BASE64_STANDARD, t->hmac, hmac);
        json_object_set_new(row, "hmac", json_string(hmac));
    }
    return row;
}

static int describe(struct admin *a, const char *user, struct kp_describe_delegation_token_response *r)
{
    struct kp_describe_delegation_token_request_describe_delegation_token_owner only = {
        .principal_type = SLICE_LIT("User"), .principal_name = user_name(user)};
    struct kp_describe_delegation_token_request q = {.owners = &only, .owners_count = user ? 1 : -1};
    int rc = admin_call(a, KP_API_DESCRIBE_DELEGATION_TOKEN, &q, r);
    if (rc)
        return admin_failed(a, rc);
    return r->error_code ? refusal(a, "tokens", r->error_code) : ADMIN_OK;
}

// Listing fails where creating would: if tokens are off, or not for this kind of login.
static int preview_creation(struct admin *a)
{
    const char *owner = args_value(&a->args, "owner");
    int status = describe(a, owner, &(struct kp_describe_delegation_token_response){0});
    return status ? status : dry_run_would(a, "create a token that logs in as %s", owner ? owner : "you");
}

static int tokens_create(struct admin *a)
{
    static const struct view view = {
        .line = "created a token for {owner} that expires at {expires}; log in by SCRAM with\n"
                "  username=\"{id}\" password=\"{hmac}\" tokenauth=\"true\""};
    struct kp_create_delegation_token_request_creatable_renewers renewers[ARGS_OPTIONS_MAX] = {0};
    struct kp_create_delegation_token_request q = {.owner_principal_type = SLICE_LIT("User"),
                                                   .owner_principal_name =
                                                       user_name(args_value(&a->args, "owner")),
                                                   .renewers = renewers};
    described_token t = {.renewers = arena_zalloc(&a->arena, ARGS_OPTIONS_MAX * sizeof *t.renewers)};
    int next = 0;
    for (const char *name; (name = args_each(&a->args, "renewer", &next)); t.renewers_count++) {
        t.renewers[t.renewers_count].principal_type = renewers[t.renewers_count].principal_type =
            SLICE_LIT("User");
        t.renewers[t.renewers_count].principal_name = renewers[t.renewers_count].principal_name =
            user_name(name);
        users_warn_if_void(a, "renewer", user_name(name));
    }
    q.renewers_count = t.renewers_count;
    if (args_flag(&a->args, "owner") && q.owner_principal_name.len == 0)
        return admin_usage(a, "--owner is empty");
    if (args_flag(&a->args, "owner"))
        users_warn_if_void(a, "owner", q.owner_principal_name);
    if (read_duration(a, "max-life", &q.max_lifetime_ms) != ADMIN_OK)
        return ADMIN_USAGE;
    if (admin_is_dry(a))
        return preview_creation(a);
    struct kp_create_delegation_token_response r;
    int rc = admin_call(a, KP_API_CREATE_DELEGATION_TOKEN, &q, &r);
    if (rc)
        return admin_failed(a, rc);
    if (r.error_code)
        return refusal(a, "token", r.error_code);
    t.token_id = r.token_id;
    t.hmac = r.hmac;
    t.principal_type = r.principal_type;
    t.principal_name = r.principal_name;
    t.token_requester_principal_type = r.token_requester_principal_type;
    t.token_requester_principal_name = r.token_requester_principal_name;
    t.issue_timestamp = r.issue_timestamp_ms;
    t.expiry_timestamp = r.expiry_timestamp_ms;
    t.max_timestamp = r.max_timestamp_ms;
    return admin_print(a, token_row(a, &t, true), &view);
}

static int tokens_list(struct admin *a)
{
    bool with_hmac = args_flag(&a->args, "show-hmac");
    const struct view view = {.empty = "no delegation tokens",
                              .columns = {{"ID", "{id}"},
                                          {"OWNER", "{owner}"},
                                          {"RENEWERS", "{renewers|-}"},
                                          {"EXPIRES", "{expires}"},
                                          {"RENEWABLE-UNTIL", "{renewable_until}"},
                                          {with_hmac ? "HMAC" : NULL, "{hmac}"}}};
    struct kp_describe_delegation_token_response r;
    int status = describe(a, args_value(&a->args, "user"), &r);
    if (status)
        return status;
    json_t *rows = json_array();
    for (int32_t i = 0; i < r.tokens_count; i++)
        json_array_append_new(rows, token_row(a, &r.tokens[i], with_hmac));
    admin_sort(rows, "issued_ms");
    return admin_print(a, rows, &view);
}

// Reads the duration in `option`, and finds the HMAC of the token that --id names.
static int prepare_change(struct admin *a, const char *option, int64_t *period_ms, struct slice *hmac)
{
    const char *id = admin_need(a, "id");
    if (!id || read_duration(a, option, period_ms) != ADMIN_OK)
        return ADMIN_USAGE;
    struct kp_describe_delegation_token_response r;
    int status = describe(a, NULL, &r);
    if (status)
        return status;
    for (int32_t i = 0; i < r.tokens_count; i++) {
        if (slice_equal_str(r.tokens[i].token_id, id)) {
            *hmac = r.tokens[i].hmac;
            return ADMIN_OK;
        }
    }
    return admin_refusal(a, slice_str(id), KE_DELEGATION_TOKEN_NOT_FOUND,
                         SLICE_LIT("there is no such token, or this user may not see it"));
}

static int print_change(struct admin *a, int16_t error, int64_t expires_ms, bool removed)
{
    const struct view view = {.line =
                                  removed ? "removed the token {id}" : "the token {id} expires at {expires}"};
    const char *id = args_value(&a->args, "id");
    if (error)
        return refusal(a, id, error);
    json_t *row = json_pack("{s:o, s:b}", "id", admin_text(slice_str(id)), "removed", removed);
    set_time(a, row, "expires", expires_ms);
    return admin_print(a, row, &view);
}

static int tokens_renew(struct admin *a)
{
    struct kp_renew_delegation_token_request q = {0};
    struct kp_renew_delegation_token_response r;
    int status = prepare_change(a, "period", &q.renew_period_ms, &q.hmac);
    if (status)
        return status;
    if (admin_is_dry(a))
        return dry_run_would(
            a, "renew the token %s for %s, within its greatest lifetime", args_value(&a->args, "id"),
            q.renew_period_ms < 0 ? "the default period" : units_period(q.renew_period_ms).text);
    int rc = admin_call(a, KP_API_RENEW_DELEGATION_TOKEN, &q, &r);
    return rc ? admin_failed(a, rc) : print_change(a, r.error_code, r.expiry_timestamp_ms, false);
}

static int tokens_expire(struct admin *a)
{
    struct kp_expire_delegation_token_request q = {0};
    struct kp_expire_delegation_token_response r;
    int status = prepare_change(a, "after", &q.expiry_time_period_ms, &q.hmac);
    if (status)
        return status;
    if (admin_is_dry(a)) {
        const char *id = args_value(&a->args, "id"), *after = args_value(&a->args, "after");
        impact_report_add(a, &(struct impact_change){IMPACT_TOKEN, .subject = slice_str(id)}, NULL);
        return dry_run_would(a, "end the token %s %s%s", id, after ? "after " : "at once",
                             after ? after : "");
    }
    int rc = admin_call(a, KP_API_EXPIRE_DELEGATION_TOKEN, &q, &r);
    if (rc == 0 && q.expiry_time_period_ms < 0)
        admin_settle_repeated(a, &r.error_code, KE_DELEGATION_TOKEN_NOT_FOUND);
    return rc ? admin_failed(a, rc)
              : print_change(a, r.error_code, r.expiry_timestamp_ms, q.expiry_time_period_ms < 0);
}

// The answer also has the tokens that the user may only renew.
static void take_own(struct admin *a, const struct kp_describe_delegation_token_response *all,
                     struct slice user, struct kp_describe_delegation_token_response *out)
{
    struct strbuf own = {0};
    for (const described_token *t = all->tokens; t < all->tokens + all->tokens_count; t++)
        if (slice_equal(t->principal_name, user) || slice_equal(t->token_requester_principal_name, user))
            strbuf_add(&own, t, sizeof *t);
    out->tokens = arena_dup(&a->arena, strbuf_text(&own), own.len + 1);
    out->tokens_count = (int32_t)(own.len / sizeof *out->tokens);
    strbuf_fini(&own);
}

struct kp_describe_delegation_token_response *tokens_of_users(struct admin *a, const struct slice *users,
                                                              size_t count)
{
    struct kp_describe_delegation_token_response *out = arena_zalloc(&a->arena, (count + 1) * sizeof *out);
    for (size_t first = 0; first < count; first += BULK_CHANGES_MAX) {
        struct kp_describe_delegation_token_request_describe_delegation_token_owner owners[BULK_CHANGES_MAX] =
            {0};
        struct kp_describe_delegation_token_request q = {.owners = owners};
        struct kp_describe_delegation_token_response r;
        for (size_t i = first; i < count && q.owners_count < BULK_CHANGES_MAX; i++) {
            owners[q.owners_count].principal_type = SLICE_LIT("User");
            owners[q.owners_count++].principal_name = users[i];
        }
        if (admin_call(a, KP_API_DESCRIBE_DELEGATION_TOKEN, &q, &r) != 0 || r.error_code != KE_NONE)
            break;
        for (size_t i = first; i < first + (size_t)q.owners_count; i++)
            take_own(a, &r, users[i], &out[i]);
    }
    return out;
}

void tokens_report_end(struct admin *a, const struct kp_describe_delegation_token_response *tokens)
{
    for (int32_t i = 0; i < tokens->tokens_count; i++) {
        const described_token *t = &tokens->tokens[i];
        struct kp_expire_delegation_token_request q = {.hmac = t->hmac, .expiry_time_period_ms = -1};
        struct kp_expire_delegation_token_response r;
        bool ended = admin_call(a, KP_API_EXPIRE_DELEGATION_TOKEN, &q, &r) == 0 &&
                     (r.error_code == KE_NONE || r.error_code == KE_DELEGATION_TOKEN_NOT_FOUND);
        if (ended)
            (void)admin_refused(a, "note: the delegation token %s of %s has ended", AUDIT_TEXT(t->token_id),
                                AUDIT_TEXT(t->principal_name));
        else
            (void)admin_refused(
                a,
                "warning: the delegation token %s of %s may still log in; use kraft-admin tokens "
                "expire as one of its renewers, or as a super user once the controllers run Kraft",
                AUDIT_TEXT(t->token_id), AUDIT_TEXT(t->principal_name));
    }
}

static const struct args_option create_options[] = {
    {"owner", "NAME", "the user that the token logs in as (default: you)"},
    {"renewer", "NAME", "another user who may renew or expire it; repeatable"},
    {"max-life", "DURATION", "how long it can be renewed (default: the cluster's limit)"},
    {0},
};

static const struct args_option list_options[] = {
    {"user", "NAME", "show only tokens that this user owns, requested or may renew"},
    {"show-hmac", NULL, "also print each token's password"},
    {0},
};

static const struct args_option renew_options[] = {
    {"id", "ID", "the token"},
    {"period", "DURATION", "how long from now it stays valid (default: the cluster's limit)"},
    {0},
};

static const struct args_option expire_options[] = {
    {"id", "ID", "the token"},
    {"after", "DURATION", "let it expire after this time (default: remove it now)"},
    {0},
};

const struct admin_verb tokens_verbs[] = {
    {{.name = "tokens list",
      .flags = ADMIN_TABLES,
      .positional = "[USER]",
      .purpose = "list the delegation tokens that you may see",
      .options = list_options,
      .example = "kraft-admin tokens list"},
     tokens_list},
    {{.name = "tokens create",
      .flags = ADMIN_CHANGES,
      .purpose = "create a delegation token and print how to log in with it",
      .options = create_options,
      .refuses_repeats = true,
      .example = "kraft-admin tokens create --renewer scheduler --max-life 2d"},
     tokens_create},
    {{.name = "tokens renew",
      .flags = ADMIN_CHANGES,
      .positional = "ID",
      .purpose = "postpone the expiry of a delegation token",
      .options = renew_options,
      .example = "kraft-admin tokens renew q1Sh9ISyRmm0xAvRWkCg3w"},
     tokens_renew},
    {{.name = "tokens expire",
      .flags = ADMIN_CHANGES,
      .positional = "ID",
      .purpose = "expire a delegation token, and close the connections that use it",
      .options = expire_options,
      .example = "kraft-admin tokens expire q1Sh9ISyRmm0xAvRWkCg3w"},
     tokens_expire},
    {.run = NULL},
};
