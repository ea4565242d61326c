// SPDX-License-Identifier: Apache-2.0
// kraft-admin apis and features: what the server can do, and what the cluster does.
#include "tools/kraft-admin/controllers/features.h"

#include <stdlib.h>

#include "core/base/version.h"
#include "core/metadata/metadata_version.h"
#include "core/protocol/gen/api_versions_request.h"
#include "core/protocol/gen/api_versions_response.h"
#include "core/protocol/gen/update_features_request.h"
#include "core/protocol/gen/update_features_response.h"
#include "core/protocol/repeats.h"

#define UPGRADE_ONLY 1 // types of a change, as UpdateFeatures has them
#define DOWNGRADE_SAFE 2
#define DOWNGRADE_ANY 3

static struct admin_result ask(struct admin *a, struct kp_api_versions_response *r)
{
    struct kp_api_versions_request q;
    struct kclient_conn *conn;
    kp_api_versions_request_init(&q);
    q.client_software_name = SLICE_LIT(KP_TOOLS_SOFTWARE);
    q.client_software_version = SLICE_LIT(KRAFT_VERSION);
    int rc = kclient_any(a->client, &conn, &a->err);
    if (rc == 0) // version 5 names the server that is expected, and we expect none
        rc = kclient_call(conn, KP_API_API_VERSIONS, kclient_version(conn, KP_API_API_VERSIONS, 4), &q, r,
                          &a->arena, &a->err);
    if (rc)
        return admin_failure_of_call(a, rc);
    return r->error_code ? admin_failure_of_refusal(a, SLICE_LIT("ApiVersions"), r->error_code, SLICE_NULL)
                         : ADMIN_SUCCESS;
}

struct admin_result features_level(struct admin *a, const char *name, int *level)
{
    struct kp_api_versions_response r = {0};
    struct admin_result result = ask(a, &r);
    *level = 0;
    for (int32_t i = 0; !result.failed && i < r.finalized_features_count; i++)
        if (slice_equal_str(r.finalized_features[i].name, name))
            *level = r.finalized_features[i].max_version_level;
    return result;
}

struct admin_result features_levels(struct admin *a, json_t *levels)
{
    struct kp_api_versions_response r = {0};
    struct admin_result result = ask(a, &r);
    for (int32_t i = 0; !result.failed && i < r.finalized_features_count; i++)
        json_object_setn_new(levels, (const char *)r.finalized_features[i].name.data,
                             r.finalized_features[i].name.len,
                             json_integer(r.finalized_features[i].max_version_level));
    return result;
}

static int apis(struct admin *a)
{
    struct kp_api_versions_response r;
    static const struct view view = {
        .columns = {{"KEY", "{key}"}, {"API", "{api|?}"}, {"VERSIONS", "{min_version}-{max_version}"}}};
    int status = admin_report(a, ask(a, &r));
    if (status)
        return status;
    json_t *rows = json_array();
    for (int32_t i = 0; i < r.api_keys_count; i++) {
        const struct kp_api_versions_response_api_version *v = &r.api_keys[i];
        const struct kp_api_info *api = kp_api_find(v->api_key);
        json_array_append_new(rows, json_pack("{s:i, s:s?, s:i, s:i}", "key", v->api_key, "api",
                                              api ? api->name : NULL, "min_version", v->min_version,
                                              "max_version", v->max_version));
    }
    return admin_print(a, rows, &view);
}

static int level_in(const struct kp_api_versions_response *r, struct slice feature)
{
    for (int32_t i = 0; i < r->finalized_features_count; i++)
        if (slice_equal(r->finalized_features[i].name, feature))
            return r->finalized_features[i].max_version_level;
    return 0;
}

// The release that a level of metadata.version stands for; else NULL.
static const char *name_of(struct slice feature, int level)
{
    const struct metadata_version *version = metadata_version_of((int16_t)level);
    return version && slice_equal_str(feature, "metadata.version") ? version->name : NULL;
}

static int features_describe(struct admin *a)
{
    struct kp_api_versions_response r;
    static const struct view view = {.columns = {{"FEATURE", "{feature}"},
                                                 {"LEVEL", "{level}"},
                                                 {"SUPPORTED", "{min_supported}-{max_supported}"}}};
    int status = admin_report(a, ask(a, &r));
    if (status)
        return status;
    json_t *rows = json_array();
    for (int32_t i = 0; i < r.supported_features_count; i++) {
        const struct kp_api_versions_response_supported_feature_key *f = &r.supported_features[i];
        int level = level_in(&r, f->name);
        json_array_append_new(
            rows, json_pack("{s:o, s:i, s:i, s:i, s:I, s:s*, s:s*, s:s*}", "feature", admin_text(f->name),
                            "level", level, "min_supported", f->min_version, "max_supported", f->max_version,
                            "epoch", (json_int_t)r.finalized_features_epoch, "level_name",
                            name_of(f->name, level), "min_supported_name", name_of(f->name, f->min_version),
                            "max_supported_name", name_of(f->name, f->max_version)));
    }
    admin_sort(rows, "feature");
    return admin_print(a, rows, &view);
}

// A number, or for metadata.version also a release name. Returns -1 for anything else.
static long parse_level(struct slice feature, const char *text)
{
    char *end;
    long level = strtol(text, &end, 10);
    if (end != text && !*end)
        return level;
    level = metadata_version_parse(slice_of(text, strlen(text)));
    return level > 0 && slice_equal_str(feature, "metadata.version") ? level : -1;
}

// A controller may accept a lower level as an upgrade that has already happened, and keep the higher one.
static int report_levels(struct admin *a, const struct kp_update_features_request *q)
{
    struct kp_api_versions_response known;
    bool answered = !ask(a, &known).failed;
    json_t *levels = json_object();
    for (int32_t i = 0; i < q->feature_updates_count; i++) {
        const struct kp_update_features_request_feature_update_key *u = &q->feature_updates[i];
        int level = answered ? level_in(&known, u->feature) : 0;
        bool stays = level > u->max_version_level && !u->allow_downgrade;
        json_object_setn_new(levels, (const char *)u->feature.data, u->feature.len,
                             json_integer(stays ? level : u->max_version_level));
        if (!a->json && stays)
            printf(SLICE_FMT " stays at level %d; --downgrade would lower it\n", SLICE_ARG(u->feature),
                   level);
        else if (!a->json)
            printf("%s " SLICE_FMT " at level %d\n", q->validate_only ? "would set" : "set",
                   SLICE_ARG(u->feature), u->max_version_level);
    }
    if (a->json)
        admin_print_json(json_pack("{s:i, s:b, s:O}", "features", q->feature_updates_count, "dry_run",
                                   q->validate_only, "levels", levels));
    json_decref(levels);
    return ADMIN_OK;
}

static void add_update(struct admin *a, struct kp_update_features_request *q,
                       struct kp_update_features_request_feature_update_key *updates, struct slice feature,
                       int16_t level)
{
    struct kp_update_features_request_feature_update_key *u = &updates[q->feature_updates_count++];
    kp_update_features_request_feature_update_key_init(u);
    u->feature = feature;
    u->max_version_level = level;
    u->upgrade_type = args_flag(&a->args, "unsafe")      ? DOWNGRADE_ANY
                      : args_flag(&a->args, "downgrade") ? DOWNGRADE_SAFE
                                                         : UPGRADE_ONLY;
    u->allow_downgrade = u->upgrade_type != UPGRADE_ONLY;
}

static int features_set(struct admin *a)
{
    struct kp_update_features_request q;
    struct kp_update_features_response r;
    struct kp_update_features_request_feature_update_key *updates =
        arena_zalloc(&a->arena, ARGS_OPTIONS_MAX * sizeof(*updates));
    int next = 0;
    kp_update_features_request_init(&q);
    q.feature_updates = updates;
    for (const char *text; (text = args_each(&a->args, "feature", &next));) {
        const char *equals = strchr(text, '=');
        struct slice feature = slice_of(text, strcspn(text, "="));
        long level = equals ? parse_level(feature, equals + 1) : -1;
        if (level < 0 || level > INT16_MAX)
            return admin_usage(
                a, "--feature must be NAME=LEVEL, such as group.version=1 or metadata.version=4.3-IV0");
        add_update(a, &q, updates, feature, (int16_t)level);
    }
    const char *release = args_value(&a->args, "release-version");
    int16_t version = release ? metadata_version_parse(slice_str(release)) : 0;
    if (release && (!version || q.feature_updates_count > 0))
        return admin_usage(a, "--release-version takes a release such as 4.3, and no --feature beside it");
    int32_t count;
    const struct feature_range *known = feature_ranges(&count);
    for (int32_t i = 0; release && i < count; i++) {
        struct slice feature = slice_str(known[i].name);
        int16_t level =
            slice_equal_str(feature, "metadata.version") ? version : feature_default(feature, version);
        if (level > 0 || args_flag(&a->args, "downgrade") || args_flag(&a->args, "unsafe"))
            add_update(a, &q, updates, feature, level);
    }
    if (q.feature_updates_count == 0)
        return admin_usage(a, "--feature NAME=LEVEL is needed");
    q.validate_only = args_flag(&a->args, "dry-run");
    int rc = admin_call(a, KP_API_UPDATE_FEATURES, &q, &r);
    if (rc)
        return admin_failed(a, rc);
    if (r.error_code)
        return admin_refusal(a, SLICE_LIT("features"), r.error_code, r.error_message);
    for (int32_t i = 0; i < r.results_count; i++)
        if (r.results[i].error_code)
            return admin_refusal(a, r.results[i].feature, r.results[i].error_code,
                                 r.results[i].error_message);
    return report_levels(a, &q);
}

static const struct args_option set_options[] = {
    {"feature", "NAME=LEVEL",
     "the new level, or a metadata.version such as 4.3-IV0; 0 disables the feature; repeatable"},
    {"release-version", "VERSION", "set every feature to its level in this release of Kafka, such as 4.3"},
    {"downgrade", NULL, "allow a downgrade that loses no metadata"},
    {"unsafe", NULL, "allow a downgrade that may lose metadata"},
    {0},
};

const struct admin_verb features_verbs[] = {
    {{.name = "apis",
      .flags = ADMIN_TABLES,
      .purpose = "list the APIs and versions that the server supports",
      .example = "kraft-admin apis"},
     apis},
    {{.name = "features describe",
      .flags = ADMIN_TABLES,
      .purpose = "show feature levels",
      .example = "kraft-admin features describe"},
     features_describe},
    {{.name = "features set",
      .flags = ADMIN_CHANGES,
      .positional = "FEATURE...",
      .purpose = "upgrade or downgrade features",
      .options = set_options,
      .example = "kraft-admin features set metadata.version=30 --dry-run"},
     features_set},
    {.run = NULL},
};
