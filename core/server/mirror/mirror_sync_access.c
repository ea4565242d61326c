// SPDX-License-Identifier: Apache-2.0
// Copies the ACLs of a mirror's topics, groups and transactions, and lists the SCRAM users that are missing.
//
// An ACL does not say who created it. So a local one is deleted only when the source was seen to lose it.
#include "core/base/mem.h"
#include "core/metadata/acl_index.h"
#include "core/protocol/gen/create_acls_request.h"
#include "core/protocol/gen/create_acls_response.h"
#include "core/protocol/gen/delete_acls_request.h"
#include "core/protocol/gen/delete_acls_response.h"
#include "core/protocol/gen/describe_acls_request.h"
#include "core/protocol/gen/describe_acls_response.h"
#include "core/protocol/gen/describe_user_scram_credentials_request.h"
#include "core/protocol/gen/describe_user_scram_credentials_response.h"
#include "core/security/acl.h"
#include "core/server/mirror/mirror_sync_priv.h"

#define ACL_BYTES_MAX 2048 // of the strings of one ACL
#define ACL_SET_BYTES_MAX (64U << 20)
#define BATCH_ACLS 1000

struct known_acl {
    struct image_acl acl;
    struct slice key;
    bool wanted;  // it concerns the mirror
    bool revoked; // it did, and the source has it no more
    bool present; // here
};

struct acl_set {
    struct arena arena;
    struct hmap by_key;
    struct known_acl **changes; // to make here
    size_t changes_count;
};

void sync__free_acls(struct sync_task *t)
{
    if (!t->acls)
        return;
    hmap_fini(&t->acls->by_key);
    arena_fini(&t->acls->arena);
    mem_free(t->acls);
    t->acls = NULL;
}

// Four codes, two lengths of two bytes, and the three strings. Null if they are too long.
#define KEY_HEAD_BYTES 8
static struct slice key_of(const struct image_acl *a, uint8_t out[KEY_HEAD_BYTES + ACL_BYTES_MAX])
{
    const struct slice parts[] = {a->resource, a->principal, a->host};
    const int8_t codes[] = {a->resource_type, a->pattern_type, a->operation, a->permission};
    const uint16_t lengths[] = {(uint16_t)a->resource.len, (uint16_t)a->principal.len};
    if (a->resource.len + a->principal.len + a->host.len > ACL_BYTES_MAX)
        return SLICE_NULL;
    memcpy(out, codes, sizeof codes);
    memcpy(out + sizeof codes, lengths, sizeof lengths);
    size_t len = KEY_HEAD_BYTES;
    for (size_t i = 0; i < 3; len += parts[i++].len)
        if (parts[i].len > 0)
            memcpy(out + len, parts[i].data, parts[i].len);
    return slice_of(out, len);
}

// NULL if the set has it already, or if it is too long.
static struct known_acl *add_acl(struct sync_task *t, struct acl_set *set, const struct image_acl *a)
{
    uint8_t buffer[KEY_HEAD_BYTES + ACL_BYTES_MAX];
    struct slice key = key_of(a, buffer);
    if (slice_is_null(key))
        sync__note(t, "an ACL of the source is too long to be copied");
    if (slice_is_null(key) || hmap_get(&set->by_key, key))
        return NULL;
    struct known_acl *k = arena_zalloc(&set->arena, sizeof *k);
    k->key = arena_dup_slice(&set->arena, key);
    k->acl = *a;
    k->acl.resource.data = k->key.data + KEY_HEAD_BYTES;
    k->acl.principal.data = k->acl.resource.data + a->resource.len;
    k->acl.host.data = k->acl.principal.data + a->principal.len;
    hmap_put(&set->by_key, k->key, k);
    return k;
}

static bool covers_a_topic(const struct sync_task *t, const struct image_acl *a)
{
    const struct sync_round *r = &t->round;
    if (a->pattern_type == ACL_LITERAL && !slice_equal_str(a->resource, "*"))
        return sync__follows(t, hmap_get(&r->by_name, a->resource));
    struct slice prefix = a->pattern_type == ACL_LITERAL ? SLICE_LIT("") : a->resource;
    size_t low = 0;
    for (size_t high = r->topics_count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (slice_compare(r->topics[middle]->name, prefix) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    for (; low < r->topics_count; low++) {
        struct slice name = r->topics[low]->name;
        if (name.len < prefix.len || memcmp(name.data, prefix.data, prefix.len) != 0)
            return false;
        if (sync__follows(t, r->topics[low]))
            return true;
    }
    return false;
}

static bool concerns_mirror(const struct sync_task *t, const struct image_acl *a)
{
    if (a->resource_type == ACL_TOPIC)
        return covers_a_topic(t, a);
    if (a->resource_type != ACL_GROUP)
        return true;
    bool one_group = a->pattern_type == ACL_LITERAL && !slice_equal_str(a->resource, "*");
    return one_group ? sync__matches(t->groups, a->resource) : t->groups != NULL;
}

static int mark_present(const struct image_acl *a, void *data)
{
    const struct acl_set *set = data;
    uint8_t buffer[KEY_HEAD_BYTES + ACL_BYTES_MAX];
    struct slice key = key_of(a, buffer);
    struct known_acl *k = slice_is_null(key) ? NULL : hmap_get(&set->by_key, key);
    if (k)
        k->present = true;
    return 0;
}

// ---- changes

static void take_created(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct kp_create_acls_response *in = response;
    for (int32_t i = 0; i < in->results_count; i++)
        if (in->results[i].error_code != KE_NONE) {
            sync__fail(t, "cannot create an ACL here: %s",
                       sync__error(t, in->results[i].error_code, in->results[i].error_message));
            return;
        }
}

static void take_deleted(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct kp_delete_acls_response *in = response;
    for (int32_t i = 0; i < in->filter_results_count; i++)
        if (in->filter_results[i].error_code != KE_NONE) {
            sync__fail(t, "cannot delete an ACL here: %s",
                       sync__error(t, in->filter_results[i].error_code, in->filter_results[i].error_message));
            return;
        }
}

static void change_batch(struct sync_task *t)
{
    static const struct sync_api create_api = {
        .what = "create ACLs here", .key = KP_API_CREATE_ACLS, .version_max = 3, .take = take_created};
    static const struct sync_api delete_api = {
        .what = "delete ACLs here", .key = KP_API_DELETE_ACLS, .version_max = 3, .take = take_deleted};
    struct kp_create_acls_request create = {0};
    struct kp_delete_acls_request delete = {0};
    arena_reset(&t->batch);
    create.creations = SYNC_ARRAY(&t->batch, create.creations, BATCH_ACLS);
    delete.filters = SYNC_ARRAY(&t->batch, delete.filters, BATCH_ACLS);
    for (size_t i = 0; i < BATCH_ACLS && t->round.cursor < t->acls->changes_count; i++) {
        const struct known_acl *k = t->acls->changes[t->round.cursor++];
        const struct image_acl *a = &k->acl;
        if (k->revoked)
            delete.filters[delete.filters_count++] =
                (struct kp_delete_acls_request_delete_acls_filter){.resource_type_filter = a->resource_type,
                                                                   .resource_name_filter = a->resource,
                                                                   .pattern_type_filter = a->pattern_type,
                                                                   .principal_filter = a->principal,
                                                                   .host_filter = a->host,
                                                                   .operation = a->operation,
                                                                   .permission_type = a->permission};
        else
            create.creations[create.creations_count++] =
                (struct kp_create_acls_request_acl_creation){.resource_type = a->resource_type,
                                                             .resource_name = a->resource,
                                                             .resource_pattern_type = a->pattern_type,
                                                             .principal = a->principal,
                                                             .host = a->host,
                                                             .operation = a->operation,
                                                             .permission_type = a->permission};
    }
    if (create.creations_count > 0)
        sync__forward(t, &create_api, &create, NULL);
    if (delete.filters_count > 0)
        sync__forward(t, &delete_api, &delete, NULL);
    if (t->round.cursor < t->acls->changes_count)
        t->next = change_batch;
}

// ---- the source's list

static void add_listed(struct sync_task *t, struct acl_set *set, const struct kp_describe_acls_response *in)
{
    for (int32_t i = 0; i < in->resources_count; i++) {
        const struct kp_describe_acls_response_describe_acls_resource *resource = &in->resources[i];
        for (int32_t j = 0; j < resource->acls_count && set->arena.used <= ACL_SET_BYTES_MAX; j++) {
            struct image_acl a = {.resource = resource->resource_name,
                                  .principal = resource->acls[j].principal,
                                  .host = resource->acls[j].host,
                                  .resource_type = resource->resource_type,
                                  .pattern_type = resource->pattern_type,
                                  .operation = resource->acls[j].operation,
                                  .permission = resource->acls[j].permission_type};
            struct known_acl *k = sync_acl_is_copied(&a) ? add_acl(t, set, &a) : NULL;
            if (k)
                k->wanted = concerns_mirror(t, &a);
        }
    }
}

static void add_revoked(struct sync_task *t, struct acl_set *set, const struct acl_set *before)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; before && (slot = hmap_next(&before->by_key, &at));) {
        const struct known_acl *old = slot->value;
        struct known_acl *k =
            old->wanted || (old->revoked && old->present) ? add_acl(t, set, &old->acl) : NULL;
        if (k)
            k->revoked = true;
    }
}

static void take_acls(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct kp_describe_acls_response *in = response;
    if (in->error_code != KE_NONE) {
        sync__fail(t, "cannot list the source's ACLs: %s", sync__error(t, in->error_code, in->error_message));
        return;
    }
    struct acl_set set = {0};
    arena_init(&set.arena);
    hmap_init_for_peers(&set.by_key, HMAP_SLICE);
    add_listed(t, &set, in);
    if (set.arena.used > ACL_SET_BYTES_MAX) {
        sync__fail(t, "the source has too many ACLs");
        hmap_fini(&set.by_key);
        arena_fini(&set.arena);
        return;
    }
    add_revoked(t, &set, t->acls);
    (void)image_acl_each(t->round.image, mark_present, &set);
    set.changes = arena_alloc(&set.arena, hmap_count(&set.by_key) * sizeof(struct known_acl *));
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&set.by_key, &at));) {
        struct known_acl *k = slot->value;
        if (k->present ? k->revoked : k->wanted)
            set.changes[set.changes_count++] = k;
    }
    sync__free_acls(t);
    t->acls = mem_dup(&set, sizeof set);
    if (set.changes_count > 0)
        t->next = change_batch;
}

static void build_acls(struct sync_task *t, void *data, void *request, int16_t version, struct arena *arena)
{
    *(struct kp_describe_acls_request *)request =
        (struct kp_describe_acls_request){.resource_type_filter = ACL_RESOURCE_ANY,
                                          .pattern_type_filter = ACL_PATTERN_ANY,
                                          .operation = ACL_OPERATION_ANY,
                                          .permission_type = ACL_PERMISSION_ANY};
}

void sync__copy_acls(struct sync_task *t)
{
    static const struct sync_api api = {.what = "list the source's ACLs",
                                        .key = KP_API_DESCRIBE_ACLS,
                                        .version_min = 1,
                                        .version_max = 3,
                                        .build = build_acls,
                                        .take = take_acls};
    if (t->round.thorough && t->round.mirror.acls && t->state != MIRROR_PROMOTED)
        sync__send(t, t->source, CLUSTER_ANY_BROKER, &api, NULL);
}

// ---- users

void sync__free_users(struct sync_task *t)
{
    while (t->users_count > 0)
        mem_free(t->users[--t->users_count]);
}

static void build_users(struct sync_task *t, void *data, void *request, int16_t version, struct arena *arena)
{
    ((struct kp_describe_user_scram_credentials_request *)request)->users_count = -1; // all
}

static void take_users(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct kp_describe_user_scram_credentials_response *in = response;
    t->users_refused = in->error_code == KE_CLUSTER_AUTHORIZATION_FAILED && !t->round.mirror.acls;
    sync__free_users(t);
    for (int32_t i = 0; i < in->results_count && t->users_count < SYNC_USERS_MAX; i++) {
        bool missing = false;
        for (int32_t j = 0; j < in->results[i].credential_infos_count; j++)
            missing |= !image_scram(t->round.image, in->results[i].credential_infos[j].mechanism,
                                    in->results[i].user);
        if (missing)
            t->users[t->users_count++] = sync__printable(in->results[i].user);
    }
}

// The list is only advice, and Kafka before 2.7 cannot give it.
void sync__list_users(struct sync_task *t)
{
    static const struct sync_api api = {
        .key = KP_API_DESCRIBE_USER_SCRAM_CREDENTIALS, .build = build_users, .take = take_users};
    if (t->round.thorough && !t->users_refused)
        sync__send(t, t->source, CLUSTER_ANY_BROKER, &api, NULL);
}
