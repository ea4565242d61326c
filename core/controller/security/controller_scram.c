// SPDX-License-Identifier: Apache-2.0
// Checks changes of SCRAM credentials and derives the stored keys from the salted passwords.
#include "core/controller/security/controller_scram.h"

#include "core/controller/controller_priv.h"
#include "core/controller/security/controller_tokens.h"
#include "core/controller/security/lockout.h"
#include "core/protocol/kraft_tags.h"
#include "core/security/authorize.h"
#include "core/security/scram.h"

#define SALT_BYTES_MAX 1024 // every login carries it

typedef struct kp_alter_user_scram_credentials_request alter_request;
typedef struct kp_alter_user_scram_credentials_request_scram_credential_deletion deletion;
typedef struct kp_alter_user_scram_credentials_request_scram_credential_upsertion upsertion;
typedef struct kp_alter_user_scram_credentials_response alter_response;
typedef struct kp_alter_user_scram_credentials_response_alter_user_scram_credentials_result user_result;

// Makes one result for each user, and returns the result of each change, deletions first.
static user_result **list_users(const alter_request *in, struct arena *arena, alter_response *out)
{
    int32_t count = in->deletions_count + in->upsertions_count;
    user_result **results = arena_alloc(arena, ((size_t)count + 1) * sizeof(user_result *));
    struct hmap by_name;
    hmap_init_for_peers(&by_name, HMAP_SLICE);
    kp_alter_user_scram_credentials_response_init(out);
    out->results = arena_zalloc(arena, ((size_t)count + 1) * sizeof *out->results);
    for (int32_t i = 0; i < count; i++) {
        struct slice name =
            i < in->deletions_count ? in->deletions[i].name : in->upsertions[i - in->deletions_count].name;
        results[i] = hmap_get(&by_name, name);
        if (!results[i]) {
            results[i] = &out->results[out->results_count++];
            results[i]->user = name;
            (void)hmap_put(&by_name, name, results[i]);
        }
    }
    hmap_fini(&by_name);
    return results;
}

void controller_fail_scram(const alter_request *in, int16_t error, struct arena *arena, alter_response *out)
{
    (void)list_users(in, arena, out);
    for (int32_t i = 0; i < out->results_count; i++)
        out->results[i] = (user_result){.user = out->results[i].user, .error_code = error};
}

// A token must not outlast its end as a password, nor a deleted user return over its open connection.
static bool is_own_login(const struct controller *c, struct slice name)
{
    return c->caller && !c->caller->token_authenticated && slice_equal(name, c->caller->principal_name) &&
           (image_scram(c->image, SCRAM_SHA_256, name) || image_scram(c->image, SCRAM_SHA_512, name));
}

static struct refusal check_subject(struct controller *c, struct slice name, int8_t mechanism)
{
    if (name.len == 0)
        return controller__refuse(c, KE_UNACCEPTABLE_CREDENTIAL, "Username must not be empty");
    if (mechanism != SCRAM_SHA_256 && mechanism != SCRAM_SHA_512)
        return controller__refuse(c, KE_UNSUPPORTED_SASL_MECHANISM, "Unknown SCRAM mechanism");
    if (!is_own_login(c, name) && !authorize_explicit(c->caller, ACL_ALTER))
        return (struct refusal){
            KE_CLUSTER_AUTHORIZATION_FAILED,
            authorize_explicit_advice("Changing any password but the one you have", ACL_ALTER, c->arena)};
    return NO_REFUSAL;
}

static struct refusal check_deletion(struct controller *c, const deletion *d)
{
    struct refusal refusal = check_subject(c, d->name, d->mechanism);
    if (refusal.code != KE_NONE)
        return refusal;
    if (!image_scram(c->image, d->mechanism, d->name))
        return controller__refuse(c, KE_RESOURCE_NOT_FOUND, "The user has no %s credential",
                                  scram_mechanism_name((enum scram_mechanism)d->mechanism));
    return NO_REFUSAL;
}

static struct refusal delete_credential(struct controller *c, const deletion *d, bool forced,
                                        struct record_list *records)
{
    struct refusal refusal =
        lockout__delete_credential(c, image_scram(c->image, d->mechanism, d->name), forced, records);
    if (refusal.code != KE_NONE)
        return refusal;
    record_list_add(records, METADATA_REMOVE_USER_SCRAM_CREDENTIAL, 0)->body.remove_user_scram_credential =
        (struct kp_remove_user_scram_credential_record){.name = d->name, .mechanism = d->mechanism};
    return NO_REFUSAL;
}

static struct refusal check_restored(struct controller *c, const upsertion *u, struct slice keys)
{
    size_t len = scram_key_bytes((enum scram_mechanism)u->mechanism);
    if (keys.len != 2 * len || u->salt.len > SALT_BYTES_MAX || u->salted_password.len > 0)
        return controller__refuse(c, KE_UNACCEPTABLE_CREDENTIAL, "The keys or the salt have a wrong length");
    const struct image_scram *present = image_scram(c->image, u->mechanism, u->name);
    if (present && !slice_equal(present->stored_key, slice_of(keys.data, len)))
        return controller__refuse(c, KE_DUPLICATE_RESOURCE, "The user has another credential");
    return NO_REFUSAL;
}

static struct refusal check_upsertion(struct controller *c, const upsertion *u)
{
    struct refusal refusal = check_subject(c, u->name, u->mechanism);
    if (refusal.code != KE_NONE)
        return refusal;
    enum scram_mechanism mechanism = (enum scram_mechanism)u->mechanism;
    if (u->iterations < SCRAM_ITERATIONS_MIN || u->iterations > SCRAM_ITERATIONS_MAX)
        return controller__refuse(c, KE_UNACCEPTABLE_CREDENTIAL, "Iterations must be from %d to %d",
                                  SCRAM_ITERATIONS_MIN, SCRAM_ITERATIONS_MAX);
    if (kp_tag_has(&u->unknown_tags, KP_TAG_SCRAM_RESTORED))
        return check_restored(c, u, kp_tag_get(&u->unknown_tags, KP_TAG_SCRAM_RESTORED));
    if (u->salt.len > SALT_BYTES_MAX || u->salted_password.len == 0 ||
        u->salted_password.len > scram_key_bytes(mechanism))
        return controller__refuse(c, KE_UNACCEPTABLE_CREDENTIAL,
                                  "The salted password must have %zu bytes, and the salt at most %d",
                                  scram_key_bytes(mechanism), SALT_BYTES_MAX);
    return NO_REFUSAL;
}

static bool find_keys(const upsertion *u, struct scram_keys *keys)
{
    struct slice restored = kp_tag_get(&u->unknown_tags, KP_TAG_SCRAM_RESTORED);
    if (!slice_is_null(restored)) {
        keys->len = restored.len / 2;
        memcpy(keys->stored_key, restored.data, keys->len);
        memcpy(keys->server_key, restored.data + keys->len, keys->len);
        return true;
    }
    uint8_t salted[SCRAM_KEY_BYTES_MAX] = {0}; // Kafka accepts a short one, which HMAC pads like this
    memcpy(salted, u->salted_password.data, u->salted_password.len);
    return scram_derive_keys((enum scram_mechanism)u->mechanism, salted, keys);
}

static struct refusal set_credential(struct controller *c, const upsertion *u, bool forced,
                                     struct record_list *records)
{
    if (kp_tag_has(&u->unknown_tags, KP_TAG_SCRAM_RESTORED) && image_scram(c->image, u->mechanism, u->name))
        return NO_REFUSAL;
    struct scram_keys *keys = arena_alloc(c->arena, sizeof *keys);
    if (!find_keys(u, keys))
        return controller__refuse(c, KE_UNKNOWN_SERVER_ERROR, "OpenSSL failed to derive the keys");
    const struct image_scram next = {.user = u->name,
                                     .mechanism = u->mechanism,
                                     .iterations = u->iterations,
                                     .salt = u->salt,
                                     .stored_key = slice_of(keys->stored_key, keys->len)};
    struct refusal refusal =
        lockout__set_credential(c, &next, kp_tag_get(&u->unknown_tags, KP_TAG_SCRAM_KEY), forced, records);
    if (refusal.code != KE_NONE)
        return refusal;
    record_list_add(records, METADATA_USER_SCRAM_CREDENTIAL, 0)->body.user_scram_credential =
        (struct kp_user_scram_credential_record){.name = u->name,
                                                 .mechanism = u->mechanism,
                                                 .salt = u->salt,
                                                 .stored_key = slice_of(keys->stored_key, keys->len),
                                                 .server_key = slice_of(keys->server_key, keys->len),
                                                 .iterations = u->iterations};
    return NO_REFUSAL;
}

static struct refusal check_request(struct controller *c, int32_t count)
{
    if (count > CONTROLLER_RECORDS_MAX)
        return controller__refuse(c, KE_POLICY_VIOLATION, "A request can change at most %d credentials",
                                  CONTROLLER_RECORDS_MAX);
    if (image_metadata_version(c->image) < METADATA_VERSION_SCRAM)
        return controller__refuse(c, KE_UNSUPPORTED_VERSION, "SCRAM needs metadata.version 3.5-IV2 or later");
    return NO_REFUSAL;
}

static void set_result(user_result *result, struct refusal refusal)
{
    result->error_code = (int16_t)refusal.code;
    result->error_message = refusal.text;
}

void controller_change_credentials(struct controller *c, const alter_request *in, alter_response *out,
                                   struct record_list *records)
{
    bool forced = kp_tag_has(&in->unknown_tags, KP_TAG_FORCE);
    int32_t count = in->deletions_count + in->upsertions_count;
    user_result **results = list_users(in, c->arena, out);
    struct refusal of_all = check_request(c, count);
    int32_t *changes = arena_zalloc(c->arena, ((size_t)out->results_count + 1) * sizeof *changes); // by user
    for (int32_t i = 0; i < count; i++) { // a user's first error stands
        bool repeated = changes[results[i] - out->results]++ > 0;
        if (results[i]->error_code != KE_NONE)
            continue;
        if (of_all.code != KE_NONE)
            set_result(results[i], of_all);
        else if (repeated)
            set_result(results[i],
                       controller__refuse(c, KE_DUPLICATE_RESOURCE,
                                          "A user credential cannot be altered twice in the same request"));
        else
            set_result(results[i], i < in->deletions_count
                                       ? check_deletion(c, &in->deletions[i])
                                       : check_upsertion(c, &in->upsertions[i - in->deletions_count]));
    }
    for (int32_t i = 0; i < count; i++) {
        if (results[i]->error_code != KE_NONE)
            continue;
        if (i < in->deletions_count)
            set_result(results[i], delete_credential(c, &in->deletions[i], forced, records));
        else
            set_result(results[i],
                       set_credential(c, &in->upsertions[i - in->deletions_count], forced, records));
    }
}

// A request changes at most one credential of a user, so the image tells whether the other remains.
static void find_leavers(const struct controller *c, const struct record_list *records, struct hmap *leavers)
{
    for (uint32_t i = 0; i < records->count; i++) {
        if (records->items[i].type != METADATA_REMOVE_USER_SCRAM_CREDENTIAL)
            continue;
        const struct kp_remove_user_scram_credential_record *r =
            &records->items[i].body.remove_user_scram_credential;
        if (!image_scram(c->image, r->mechanism == SCRAM_SHA_256 ? SCRAM_SHA_512 : SCRAM_SHA_256, r->name))
            (void)hmap_put(leavers, r->name, leavers);
    }
}

void controller_alter_scram(struct controller *c, const alter_request *in, alter_response *out,
                            struct record_list *records)
{
    controller_change_credentials(c, in, out, records);
    struct hmap leavers;
    hmap_init_for_peers(&leavers, HMAP_SLICE);
    find_leavers(c, records, &leavers);
    bool fits = hmap_count(&leavers) == 0 || controller_end_tokens_of(c, &leavers, records);
    hmap_fini(&leavers);
    if (fits)
        return;
    record_list_cut(records, 0);
    struct refusal no =
        controller__refuse(c, KE_POLICY_VIOLATION,
                           "Deleting a user ends its delegation tokens, and these are too many "
                           "for one request. Delete fewer users, or expire some tokens first.");
    for (int32_t i = 0; i < out->results_count; i++)
        if (out->results[i].error_code == KE_NONE)
            set_result(&out->results[i], no);
}
