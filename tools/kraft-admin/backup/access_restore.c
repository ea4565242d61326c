// SPDX-License-Identifier: Apache-2.0
// Adds the users, ACLs, quotas and group configs of a snapshot to a cluster. Repeating it changes nothing.
#include "core/base/base64.h"
#include "core/protocol/gen/alter_user_scram_credentials_request.h"
#include "core/protocol/gen/alter_user_scram_credentials_response.h"
#include "core/protocol/kraft_tags.h"
#include "tools/kraft-admin/backup/backup.h"
#include "tools/kraft-admin/session/group_client.h"

struct kind {
    const char *key, *noun;
    int api_key, version;
    const char *field; // of the request
    size_t items_max;  // in one request
};

// ACLs come in large requests, since a part of them may lock out the nodes where all of them do not.
static const struct kind kinds[] = {
    {"groups", "the configs of groups", KP_API_INCREMENTAL_ALTER_CONFIGS, 1, "resources", 200},
    {"quotas", "quotas", KP_API_ALTER_CLIENT_QUOTAS, 1, "entries", 500},
    {"acls", "ACLs", KP_API_CREATE_ACLS, 3, "creations", 5000},
};

static int send_items(struct group_client *g, const struct kind *kind, json_t *items)
{
    json_t *r;
    int64_t since_ms = 0;
    int err;
    do
        err =
            group_call_node(g, -1, kind->api_key, kind->version, json_pack("{s:O}", kind->field, items), &r);
    while ((err != 0 ? backup_may_pass(err) : kafka_error_is_retriable(group_error(r))) &&
           admin_retry(g->a, &since_ms));
    g->id = kind->noun;
    return err != 0 ? admin_failed(g->a, err) : admin_report(g->a, group_check(g, r));
}

static int restore_kind(struct group_client *g, const struct kind *kind, const json_t *all)
{
    int status = ADMIN_OK;
    for (size_t at = 0; status == ADMIN_OK && at < json_array_size(all); group_release(g)) {
        json_t *items = group_hold(g, json_array());
        while (at < json_array_size(all) && json_array_size(items) < kind->items_max)
            json_array_append(items, json_array_get(all, at++));
        status = send_items(g, kind, items);
    }
    return status;
}

static struct slice bytes_of(struct admin *a, const json_t *user, const char *key)
{
    struct slice text = slice_str(field_text(user, key));
    uint8_t *bytes = arena_alloc(&a->arena, BASE64_DECODED_BYTES(text.len) + 1);
    size_t len = 0;
    return base64_decode(BASE64_STANDARD, text, bytes, &len) ? slice_of(bytes, len) : SLICE_LIT("");
}

static int restore_user(struct admin *a, const json_t *user)
{
    arena_reset(&a->arena);
    const char *name = field_text(user, "name");
    struct kp_alter_user_scram_credentials_request_scram_credential_upsertion credential = {
        .name = slice_of(name, json_string_length(json_object_get(user, "name"))),
        .mechanism = (int8_t)field_number(user, "mechanism"),
        .iterations = (int32_t)field_number(user, "iterations"),
        .salt = bytes_of(a, user, "salt"),
        .salted_password = SLICE_LIT("")};
    kp_tag_add(&credential.unknown_tags, KP_TAG_SCRAM_RESTORED, bytes_of(a, user, "keys"), &a->arena);
    struct kp_alter_user_scram_credentials_request q = {.upsertions = &credential, .upsertions_count = 1};
    struct kp_alter_user_scram_credentials_response r;
    int64_t since_ms = 0;
    int err;
    do {
        err = admin_call(a, KP_API_ALTER_USER_SCRAM_CREDENTIALS, &q, &r);
        if (err == 0 && r.results_count != 1)
            err = err_set(&a->err, ERR_INVALID, "user %s: missing from the response", name);
    } while ((err != 0 ? backup_may_pass(err) : kafka_error_is_retriable(r.results[0].error_code)) &&
             admin_retry(a, &since_ms));
    if (err != 0)
        return admin_failed(a, err);
    int error = r.results[0].error_code;
    if (error == KE_DUPLICATE_RESOURCE)
        (void)admin_refused(a, "note: user %s keeps the password that it has in this cluster", name);
    else if (error == KE_UNACCEPTABLE_CREDENTIAL)
        return admin_refused(a, "user %s: the controller refuses its keys. Only Kraft restores users", name);
    else if (error != KE_NONE)
        return admin_refusal(a, credential.name, error, r.results[0].error_message);
    return ADMIN_OK;
}

// Users come last, so that none logs in before its limits apply.
int access_restore(struct admin *a, const json_t *access)
{
    struct group_client g;
    json_t *user;
    int status = admin_report(a, group_open(&g, a));
    for (size_t i = 0; status == ADMIN_OK && i < sizeof kinds / sizeof *kinds; i++)
        status = restore_kind(&g, &kinds[i], json_object_get(access, kinds[i].key));
    group_close(&g);
    for (size_t i = 0; status == ADMIN_OK && (user = field_at(access, "users", i)); i++)
        status = restore_user(a, user);
    if (status != ADMIN_OK)
        (void)admin_refused(a, "the topics are restored, but not all users, ACLs and quotas. Remove the "
                               "cause, and run the command again");
    return status;
}
