// SPDX-License-Identifier: Apache-2.0
// Copies the ACLs of a mirror's topics, groups and transactions, and lists the SCRAM users that are missing.
//
// An ACL does not say who created it, so its row says whether both clusters have had it. If so, whichever
// lacks it has revoked it: it is deleted here if that is the source, and not created again if it is this
// cluster. During a drill here, ACLs are only revoked, and their rows keep the discard from bringing them
// back.
#include "core/metadata/acl_index.h"
#include "core/metadata/acl_text.h"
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

#define ACLS_BYTES_MAX (128U << 20)
#define BATCH_ACLS 1000
#define COMMON "common"
#define COPYING "copying" // stored by earlier releases: it may have been created without an answer

struct known_acl {
    struct image_acl acl;
    struct slice name; // of its row
    bool listed;       // by the source
    bool present;      // here
};

// While the source's list is compared.
struct comparison {
    struct sync_task *task;
    struct hmap by_name;
    struct strbuf name; // of the last ACL
    bool reversed;      // a topic had its original here
};

typedef bool topic_test(const struct sync_task *t, const struct sync_topic *topic);

// NULL if it is not copied.
static struct known_acl *add_acl(struct comparison *c, struct slice name)
{
    struct arena *arena = &c->task->round.arena;
    struct known_acl *k = hmap_get(&c->by_name, name);
    if (k)
        return k;
    k = arena_zalloc(arena, sizeof *k);
    k->name = arena_dup_slice(arena, name);
    if (!acl_text_parse(k->name, &k->acl) || !sync_acl_is_copied(&k->acl))
        return NULL;
    (void)hmap_put(&c->by_name, k->name, k);
    return k;
}

static void omit(struct sync_task *t, const struct image_acl *a, const char *before, const char *after)
{
    sync__omit(t, "%sthe ACL %s " SLICE_FMT " %s on %s " SLICE_FMT "%s, %s", before,
               acl_code_name(ACL_FIELD_PERMISSION, a->permission), SLICE_ARG(a->principal),
               acl_code_name(ACL_FIELD_OPERATION, a->operation),
               acl_code_name(ACL_FIELD_RESOURCE, a->resource_type), SLICE_ARG(a->resource),
               a->pattern_type == ACL_PREFIXED ? "*" : "", after);
}

// ---- which ones concern the mirror

// A right is revoked here also if its topic is gone at the source, waits for a cut or is in a drill.
static bool is_copy(const struct sync_task *t, const struct sync_topic *topic)
{
    if (topic && topic->local.promoted)
        return topic->local.origin.promotion == PROMOTION_DRILL;
    return topic && topic->local.ours;
}

static bool covers_a_topic(const struct sync_task *t, const struct image_acl *a, topic_test *counts)
{
    const struct sync_round *r = &t->round;
    if (a->pattern_type == ACL_LITERAL && !slice_equal_str(a->resource, "*"))
        return counts(t, hmap_get(&r->by_name, a->resource));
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
        if (counts(t, r->topics[low]))
            return true;
    }
    return false;
}

static bool concerns_mirror(const struct sync_task *t, const struct image_acl *a, topic_test *counts)
{
    if (a->resource_type == ACL_TOPIC)
        return covers_a_topic(t, a, counts);
    if (a->resource_type != ACL_GROUP)
        return true;
    bool one_group = a->pattern_type == ACL_LITERAL && !slice_equal_str(a->resource, "*");
    return one_group ? sync__matches(t->groups, a->resource) : t->groups != NULL;
}

// ---- changes

// What the row becomes when the ACL is created or deleted.
static struct slice row_after_change(struct sync_task *t, const struct known_acl *k)
{
    if (!k->present)
        return SLICE_LIT(COMMON);
    return t->round.only_revokes ? SLICE_LIT(COPIED_REVOKED) : sync__blank_row(t, COPIED_ACL, k->name);
}

static void take_result(struct sync_task *t, const struct known_acl *k, int16_t error, struct slice message)
{
    if (error != KE_NONE && !sync__is_outdated(t, error))
        sync__fail(t, "cannot %s an ACL here: %s", k->present ? "delete" : "create",
                   sync__error(t, error, message));
}

// `data` ends with NULL.
static void take_created(struct sync_task *t, void *data, const void *response, int16_t version)
{
    struct known_acl **sent = data;
    const struct kp_create_acls_response *in = response;
    for (int32_t i = 0; i < in->results_count && sent[i]; i++)
        take_result(t, sent[i], in->results[i].error_code, in->results[i].error_message);
}

static void take_deleted(struct sync_task *t, void *data, const void *response, int16_t version)
{
    struct known_acl **sent = data;
    const struct kp_delete_acls_response *in = response;
    for (int32_t i = 0; i < in->filter_results_count && sent[i]; i++)
        take_result(t, sent[i], in->filter_results[i].error_code, in->filter_results[i].error_message);
}

// Deletes the changed ACLs that are present, and creates the others.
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
    struct known_acl **created = arena_zalloc(&t->batch, (BATCH_ACLS + 1) * sizeof(struct known_acl *));
    struct known_acl **deleted = arena_zalloc(&t->batch, (BATCH_ACLS + 1) * sizeof(struct known_acl *));
    for (size_t i = 0; i < BATCH_ACLS && t->round.acl_changes[t->round.cursor]; i++) {
        struct known_acl *k = t->round.acl_changes[t->round.cursor++];
        const struct image_acl *a = &k->acl;
        struct kp_unknown_tags tags = {0};
        sync__tag_change(t, &tags, COPIED_ACL, k->name, row_after_change(t, k));
        *(k->present ? &deleted[delete.filters_count] : &created[create.creations_count]) = k;
        if (k->present)
            delete.filters[delete.filters_count++] =
                (struct kp_delete_acls_request_delete_acls_filter){.resource_type_filter = a->resource_type,
                                                                   .resource_name_filter = a->resource,
                                                                   .pattern_type_filter = a->pattern_type,
                                                                   .principal_filter = a->principal,
                                                                   .host_filter = a->host,
                                                                   .operation = a->operation,
                                                                   .permission_type = a->permission,
                                                                   .unknown_tags = tags};
        else
            create.creations[create.creations_count++] =
                (struct kp_create_acls_request_acl_creation){.resource_type = a->resource_type,
                                                             .resource_name = a->resource,
                                                             .resource_pattern_type = a->pattern_type,
                                                             .principal = a->principal,
                                                             .host = a->host,
                                                             .operation = a->operation,
                                                             .permission_type = a->permission,
                                                             .unknown_tags = tags};
    }
    if (create.creations_count > 0)
        sync__forward(t, &create_api, &create, (void *)created);
    if (delete.filters_count > 0)
        sync__forward(t, &delete_api, &delete, (void *)deleted);
    if (t->round.acl_changes[t->round.cursor])
        t->next = change_batch;
}

// ---- the comparison

static void add_listed(struct comparison *c, const struct kp_describe_acls_response *in)
{
    struct sync_task *t = c->task;
    bool of_cluster = false;
    for (int32_t i = 0; i < in->resources_count; i++) {
        const struct kp_describe_acls_response_describe_acls_resource *resource = &in->resources[i];
        of_cluster |= resource->resource_type == ACL_CLUSTER;
        for (int32_t j = 0; j < resource->acls_count && t->round.arena.used <= ACLS_BYTES_MAX; j++) {
            struct image_acl a = {.resource = resource->resource_name,
                                  .principal = resource->acls[j].principal,
                                  .host = resource->acls[j].host,
                                  .resource_type = resource->resource_type,
                                  .pattern_type = resource->pattern_type,
                                  .operation = resource->acls[j].operation,
                                  .permission = resource->acls[j].permission_type};
            struct known_acl *k = sync_acl_is_copied(&a) ? add_acl(c, acl_text_of(&a, &c->name)) : NULL;
            if (k)
                k->listed = true;
            else if (sync_acl_is_copied(&a))
                sync__refuse(t, "an ACL of %.40s on %.40s is too long to be copied; delete it at the source",
                             arena_printf(&t->round.arena, SLICE_FMT, SLICE_ARG(a.principal)),
                             arena_printf(&t->round.arena, SLICE_FMT, SLICE_ARG(a.resource)));
        }
    }
    if (of_cluster)
        sync__omit(t, "ACLs on the cluster, since a source does not decide who administers this one");
}

static void add_remembered(struct comparison *c)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&c->task->round.copied, &at));) {
        const struct copied_row *row = &((const struct sync_row *)slot->value)->newest;
        if (row->kind == COPIED_ACL && row->value.len > 0)
            (void)add_acl(c, row->name);
    }
}

static int mark_present(const struct image_acl *a, void *data)
{
    struct comparison *c = data;
    struct known_acl *k = hmap_get(&c->by_name, acl_text_of(a, &c->name));
    if (k)
        k->present = true;
    else if (c->reversed && sync_acl_is_copied(a) && concerns_mirror(c->task, a, sync__follows))
        omit(c->task, a, "the absence of ", "which the source may never have had");
    return 0;
}

// Returns whether it must be created or deleted.
static bool compare(struct sync_task *t, const struct known_acl *k)
{
    const struct sync_row *row = sync__row(t, COPIED_ACL, k->name, NO_PART);
    bool common = row && slice_equal_str(row->newest.value, COMMON);
    bool begun = row && !row->swapped && slice_equal_str(row->newest.value, COPYING);
    bool revoked = row && !row->swapped && slice_equal_str(row->newest.value, COPIED_REVOKED);
    if (!k->listed) {
        if (!common && !begun && !revoked)
            return false;
        bool follows = concerns_mirror(t, &k->acl, is_copy);
        if (t->round.only_revokes && follows && !revoked && !k->present)
            sync__remember(t, COPIED_ACL, k->name, NO_PART, SLICE_LIT(COPIED_REVOKED));
        if (!t->round.only_revokes && !k->present)
            sync__remember(t, COPIED_ACL, k->name, NO_PART, sync__blank_row(t, COPIED_ACL, k->name));
        return k->present && follows;
    }
    if (t->round.only_revokes || !concerns_mirror(t, &k->acl, sync__follows))
        return false;
    if (common && !k->present)
        omit(t, &k->acl, "", "which was removed here");
    if (!common && k->present)
        sync__remember(t, COPIED_ACL, k->name, NO_PART, SLICE_LIT(COMMON));
    return !common && !k->present;
}

static void compare_all(struct comparison *c)
{
    struct sync_round *r = &c->task->round;
    add_remembered(c);
    (void)image_acl_each(r->image, mark_present, c);
    r->acl_changes = arena_zalloc(&r->arena, (hmap_count(&c->by_name) + 1) * sizeof(struct known_acl *));
    size_t at = 0, count = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&c->by_name, &at));)
        if (compare(c->task, slot->value))
            r->acl_changes[count++] = slot->value;
    if (count > 0)
        c->task->next = change_batch;
}

static void take_acls(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct kp_describe_acls_response *in = response;
    if (in->error_code != KE_NONE) {
        sync__fail(t, "cannot list the source's ACLs: %s", sync__error(t, in->error_code, in->error_message));
        return;
    }
    struct comparison c = {.task = t, .reversed = sync__has_reversed_topic(&t->round)};
    hmap_init_for_peers(&c.by_name, HMAP_SLICE);
    add_listed(&c, in);
    if (t->round.arena.used > ACLS_BYTES_MAX)
        sync__fail(t, "the source has too many ACLs");
    else
        compare_all(&c);
    hmap_fini(&c.by_name);
    strbuf_fini(&c.name);
}

void sync__copy_acls(struct sync_task *t)
{
    static const struct sync_api api = {.what = "list the source's ACLs",
                                        .key = KP_API_DESCRIBE_ACLS,
                                        .version_min = 1,
                                        .version_max = 3,
                                        .take = take_acls};
    static const struct kp_describe_acls_request all = {.resource_type_filter = ACL_RESOURCE_ANY,
                                                        .pattern_type_filter = ACL_PATTERN_ANY,
                                                        .operation = ACL_OPERATION_ANY,
                                                        .permission_type = ACL_PERMISSION_ANY};
    if (!t->round.mirror.acls) {
        sync__omit(t, "ACLs, without --acls");
    } else if (t->round.knows_copied && !sync__source_may_drill(t, "ACLs")) {
        t->round.only_revokes = sync__drills_here(t, "new ACLs");
        sync__send(t, t->source, CLUSTER_ANY_BROKER, &api, &all, NULL);
    }
}

// ---- users

static void take_users(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct kp_describe_user_scram_credentials_response *in = response;
    t->users_refused = in->error_code == KE_CLUSTER_AUTHORIZATION_FAILED && !t->round.mirror.acls;
    sync_texts_clear(&t->missing_users);
    for (int32_t i = 0; i < in->results_count && t->missing_users.count < SYNC_USERS_MAX; i++) {
        bool missing = false;
        for (int32_t j = 0; j < in->results[i].credential_infos_count; j++)
            missing |= !image_scram(t->round.image, in->results[i].credential_infos[j].mechanism,
                                    in->results[i].user);
        if (missing)
            sync_texts_add(&t->missing_users, in->results[i].user);
    }
}

// The list is only advice, and Kafka before 2.7 cannot give it.
void sync__list_users(struct sync_task *t)
{
    static const struct sync_api api = {.key = KP_API_DESCRIBE_USER_SCRAM_CREDENTIALS, .take = take_users};
    static const struct kp_describe_user_scram_credentials_request all = {.users_count = -1};
    sync__omit(t, "passwords, delegation tokens, quotas and the configs of brokers");
    if (t->round.thorough && !t->users_refused)
        sync__send(t, t->source, CLUSTER_ANY_BROKER, &api, &all, NULL);
}
