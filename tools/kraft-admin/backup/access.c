// SPDX-License-Identifier: Apache-2.0
// Reads users, ACLs, quotas and the configs of groups from a copy of the metadata, as kraft-admin quorum
// backup does.
//
// They are kept in the JSON form of the requests that create them. The copy's other secrets are not kept.
#include "core/base/base64.h"
#include "core/metadata/backup_restores.h"
#include "core/metadata/mirror/mirrors.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/describe_cluster_request.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "core/protocol/gen/describe_mirrors_request.h"
#include "core/protocol/gen/describe_mirrors_response.h"
#include "core/protocol/gen/metadata_request.h"
#include "core/security/acl.h"
#include "tools/kraft-admin/backup/backup.h"
#include "tools/kraft-admin/controllers/quorum.h"
#include "tools/client/copy_file.h"

#define HIDDEN_TOPICS "any topic that this user may not describe is left out"

struct reader {
    struct arena *arena;
    json_t *access, *failed;
};

// NULL if it is not UTF-8, which makes json_pack fail.
static json_t *text_of(struct slice s)
{
    return s.len > 0 ? json_stringn((const char *)s.data, s.len) : json_string("");
}

static const char *base64_of(const struct reader *r, struct slice bytes)
{
    char *text = arena_alloc(r->arena, BASE64_ENCODED_BYTES(bytes.len));
    (void)base64_encode(BASE64_STANDARD, bytes, text);
    return text;
}

static int add(const struct reader *r, const char *kind, json_t *item)
{
    if (!json_object_get(r->access, kind))
        json_object_set_new(r->access, kind, json_array());
    if (json_array_append_new(json_object_get(r->access, kind), item) != 0)
        backup_note(r->failed, "%s whose names are not UTF-8 text are left out", kind);
    return 0;
}

static int add_user_cb(const struct image_scram *s, void *r)
{
    struct strbuf keys = {0};
    strbuf_add(&keys, s->stored_key.data, s->stored_key.len);
    strbuf_add(&keys, s->server_key.data, s->server_key.len);
    json_t *user = json_pack("{s:o, s:i, s:i, s:s, s:s}", "name", text_of(s->user), "mechanism", s->mechanism,
                             "iterations", s->iterations, "salt", base64_of(r, s->salt), "keys",
                             base64_of(r, strbuf_slice(&keys)));
    strbuf_fini(&keys);
    return add(r, "users", user);
}

static int add_acl_cb(const struct image_acl *acl, void *r)
{
    return add(r, "acls",
               json_pack("{s:i, s:o, s:i, s:o, s:o, s:i, s:i}", "resourceType", acl->resource_type,
                         "resourceName", text_of(acl->resource), "resourcePatternType", acl->pattern_type,
                         "principal", text_of(acl->principal), "host", text_of(acl->host), "operation",
                         acl->operation, "permissionType", acl->permission));
}

static int add_quota_cb(const struct image_quota *q, void *r)
{
    for (int32_t i = 0; i < q->parts_count; i++)
        if (!slice_is_utf8(q->parts[i].name))
            return add(r, "quotas", NULL);
    json_t *entity = json_array(), *values = json_array();
    for (int32_t i = 0; i < q->parts_count; i++)
        json_array_append_new(entity, json_pack("{s:o, s:o}", "entityType", admin_text(q->parts[i].type),
                                                "entityName", admin_text(q->parts[i].name)));
    for (int32_t i = 0; i < q->values_count; i++)
        json_array_append_new(values, json_pack("{s:o, s:f}", "key", admin_text(q->values[i].key), "value",
                                                q->values[i].value));
    return add(r, "quotas", json_pack("{s:o, s:o}", "entity", entity, "ops", values));
}

static int add_group_cb(const struct image_config *c, void *r)
{
    if (c->type != CONFIG_RESOURCE_GROUP)
        return 0;
    json_t *configs = json_array();
    for (int32_t i = 0; i < c->entries_count; i++)
        json_array_append_new(configs, json_pack("{s:o, s:o}", "name", admin_text(c->entries[i].key), "value",
                                                 admin_text(c->entries[i].value)));
    return add(r, "groups",
               json_pack("{s:i, s:o, s:o}", "resourceType", c->type, "resourceName", text_of(c->name),
                         "configs", configs));
}

// ---- what the user cannot see

static void note_hidden_groups(struct admin *a, json_t *left_out)
{
    struct kp_describe_cluster_request q;
    struct kp_describe_cluster_response r;
    kp_describe_cluster_request_init(&q);
    q.include_cluster_authorized_operations = true;
    if (admin_call(a, KP_API_DESCRIBE_CLUSTER, &q, &r) != 0 ||
        !(r.cluster_authorized_operations & (1 << ACL_DESCRIBE)))
        backup_note(left_out, "groups that this user may not describe are left out; with describe on the "
                              "cluster, they are named");
}

// A list of all topics is silent about those that the user may not describe, but a request by name is not.
static void note_hidden_topics(struct admin *a, const struct image *image, json_t *left_out)
{
    struct kp_metadata_request q = {
        .topics = arena_zalloc(&a->arena, (size_t)image_topic_count(image) * sizeof *q.topics)};
    struct kp_metadata_response r;
    for (const struct image_topic *t = NULL; (t = image_topic_next(image, t));)
        if (!topic_name_is_internal(topic_name(t)))
            q.topics[q.topics_count++].name = topic_name(t);
    int err = admin_call(a, KP_API_METADATA, &q, &r);
    if (err != 0)
        backup_note(left_out, HIDDEN_TOPICS);
    for (int32_t i = 0; err == 0 && i < r.topics_count; i++)
        if (r.topics[i].error_code == KE_TOPIC_AUTHORIZATION_FAILED)
            backup_note(left_out, "topic " SLICE_FMT " is left out, since this user may not describe it",
                        SLICE_ARG(r.topics[i].name));
}

static void note_unfinished(const struct image *image, const json_t *topics, struct arena *arena,
                            json_t *failed)
{
    for (const struct image_topic *t = NULL; (t = image_topic_next(image, t));) {
        if (!backup_restore_is_unfinished(backup_restore_of(image, topic_id(t))))
            continue;
        bool is_included = !topics;
        for (size_t i = 0; i < json_array_size(topics); i++)
            is_included |= slice_equal_str(topic_name(t), json_string_value(json_array_get(topics, i)));
        if (is_included)
            backup_note(failed, STILL_RESTORING, arena_printf(arena, SLICE_FMT, SLICE_ARG(topic_name(t))));
    }
}

static void add_name(json_t *names, struct slice name)
{
    json_object_setn_new(names, (const char *)name.data, name.len, json_true());
}

static void survey_image(const struct image *image, const struct topic_survey *survey)
{
    struct mirrored_topic copy;
    for (const struct image_topic *t = NULL; (t = image_topic_next(image, t));) {
        add_name(survey->existing, topic_name(t));
        if (mirrored_topic_of(image, topic_id(t), &copy) && !copy.promoted &&
            !backup_restore_is_source(&copy))
            add_name(survey->copies, topic_name(t));
    }
}

// For a user who may describe the cluster, but not read its metadata.
static void survey_mirrors(struct admin *a, const struct topic_survey *survey)
{
    struct kp_describe_mirrors_request q;
    struct kp_describe_mirrors_response r;
    kp_describe_mirrors_request_init(&q);
    if (admin_call(a, KP_API_DESCRIBE_MIRRORS, &q, &r) != 0)
        return;
    for (int32_t i = 0; i < r.mirrors_count; i++) {
        const struct kp_describe_mirrors_response_mirror *m = &r.mirrors[i];
        for (int32_t k = 0; k < m->topics_count; k++)
            if (m->topics[k].promotion.len == 0 &&
                !slice_equal_str(m->state, mirror_state_name(MIRROR_PROMOTED)))
                add_name(survey->copies, m->topics[k].name);
    }
}

static bool is_denial(int err, int16_t refusal)
{
    return err == ERR_STATE && refusal == KE_CLUSTER_AUTHORIZATION_FAILED;
}

static void read_copy(struct admin *a, json_t *access, json_t *left_out, json_t *failed,
                      const struct topic_survey *survey)
{
    struct reader r = {&a->arena, access, failed};
    struct metadata_copy copy;
    int64_t since_ms = 0;
    int16_t refusal = KE_NONE;
    int err;
    metadata_copy_init(&copy);
    do
        err = quorum_fetch_copy(a, &copy, &refusal);
    while (backup_may_pass(err) && !is_denial(err, refusal) && admin_retry(a, &since_ms));
    if (err == 0) {
        (void)image_scram_each(copy.image, add_user_cb, &r);
        (void)image_acl_each(copy.image, add_acl_cb, &r);
        (void)image_quota_each(copy.image, add_quota_cb, &r);
        (void)image_config_each(copy.image, add_group_cb, &r);
        note_unfinished(copy.image, NULL, &a->arena, failed);
        survey_image(copy.image, survey);
    } else if (is_denial(err, refusal)) {
        backup_note(left_out,
                    ACCESS_LEFT_OUT ", since they need cluster-action on the cluster or, without an "
                                    "authorizer, the brokers' own listener");
    } else {
        backup_note(err == ERR_UNSUPPORTED ? left_out : failed, ACCESS_LEFT_OUT ": %s", a->err.text);
    }
    if (err == 0)
        note_hidden_topics(a, copy.image, left_out);
    else
        backup_note(left_out, HIDDEN_TOPICS);
    metadata_copy_fini(&copy);
}

// The location of a few topics may belong to people who must not see the keys of all users.
void access_read(struct admin *a, const json_t *topics, json_t *access, json_t *left_out, json_t *failed,
                 const struct topic_survey *survey)
{
    json_object_clear(survey->existing);
    json_object_clear(survey->copies);
    if (topics) {
        struct metadata_copy copy;
        metadata_copy_init(&copy);
        if (quorum_fetch_copy(a, &copy, NULL) == 0) {
            note_unfinished(copy.image, topics, &a->arena, failed);
            survey_image(copy.image, survey);
        }
        metadata_copy_fini(&copy);
    } else {
        read_copy(a, access, left_out, failed, survey);
    }
    if (json_object_size(survey->existing) == 0)
        survey_mirrors(a, survey);
    note_hidden_groups(a, left_out);
}
