// SPDX-License-Identifier: Apache-2.0
// Copies the configs that are set on a source's groups, such as a share group's isolation level.
//
// A group's row has its configs as last seen (mirror_sync_owners.h). Both clusters may be mirroring each
// other's groups, so a config is remembered only when the source changes it or the two agree: any other local
// change is for the other mirror.
#include "core/config/normalize.h"
#include "core/protocol/gen/describe_configs_request.h"
#include "core/protocol/gen/incremental_alter_configs_request.h"
#include "core/protocol/gen/incremental_alter_configs_response.h"
#include "core/protocol/gen/list_config_resources_request.h"
#include "core/protocol/gen/list_config_resources_response.h"
#include "core/server/mirror/mirror_sync_priv.h"

#define BATCH_GROUPS 100
#define CONFIG_VALUE_BYTES_MAX 512

enum { OPERATION_SET, OPERATION_DELETE };

typedef struct kp_incremental_alter_configs_request_alter_configs_resource altered_group;

struct configured_groups {
    struct slice *names; // that have configs at the source, or had
    size_t count;
    struct sync_names denied;
};

struct group_batch {
    const struct slice *names;
    int32_t count;
    struct slice seen[BATCH_GROUPS]; // for each altered group
    altered_group altered[BATCH_GROUPS];
    int32_t altered_count;
};

// ---- one group

static struct seen_value own_value(const struct config_key *key, struct slice text, struct arena *arena)
{
    if (slice_is_null(text))
        return (struct seen_value){0};
    return (struct seen_value){.kind = SEEN_OWN, .text = config_normalize(key, text, arena)};
}

static struct slice set_at_source(const described_configs *in, struct slice name)
{
    for (int32_t i = 0; i < in->configs_count; i++)
        if (in->configs[i].config_source == CONFIG_SOURCE_GROUP && slice_equal(in->configs[i].name, name))
            return in->configs[i].value;
    return SLICE_NULL;
}

static void omit_unusable(struct sync_task *t, const described_configs *in)
{
    for (int32_t i = 0; i < in->configs_count; i++)
        if (in->configs[i].config_source == CONFIG_SOURCE_GROUP &&
            (!config_find(CONFIG_KIND_GROUP, in->configs[i].name) ||
             in->configs[i].value.len > CONFIG_VALUE_BYTES_MAX))
            sync__omit(t, "group " SLICE_FMT ": " SLICE_FMT ", which this cluster does not take",
                       SLICE_ARG(in->resource_name), SLICE_ARG(in->configs[i].name));
}

// Adds the changes to `out`. Returns the group's new row, or null if nothing changes.
static struct slice compare_group(struct sync_task *t, const described_configs *in, altered_group *out)
{
    static const struct sync_row none;
    const struct sync_row *row = sync__row(t, COPIED_GROUP, out->resource_name, NO_PART);
    struct strbuf seen = {0};
    bool changed = false;
    row = row ? row : &none;
    for (const struct config_key *key = NULL; (key = config_key_next(CONFIG_KIND_GROUP, key));) {
        struct slice name = slice_str(key->name), theirs = set_at_source(in, name);
        struct slice ours =
            image_config_value(t->round.image, CONFIG_RESOURCE_GROUP, out->resource_name, name);
        struct seen_config before = sync_seen_find(row->newest.value, row->swapped, name);
        if (theirs.len > CONFIG_VALUE_BYTES_MAX)
            continue;
        struct seen_config now = {own_value(key, theirs, &t->batch), own_value(key, ours, &t->batch)};
        bool differs = !slice_equal(now.source.text, now.local.text);
        if (differs && sync_config_gives_way(now, before, row->swapped)) {
            out->configs[out->configs_count++] =
                (struct kp_incremental_alter_configs_request_alterable_config){
                    .name = name,
                    .config_operation = slice_is_null(theirs) ? OPERATION_DELETE : OPERATION_SET,
                    .value = now.source.text};
            now.local = now.source;
        } else if (differs && !slice_is_null(theirs)) {
            sync__omit(t, "group " SLICE_FMT ": %s is " SLICE_FMT " at the source, but was changed here",
                       SLICE_ARG(out->resource_name), key->name, SLICE_ARG(now.source.text));
        }
        bool is_news = !slice_equal(now.source.text, before.source.text) ||
                       (!differs && !slice_equal(now.local.text, before.local.text));
        changed |= is_news;
        sync_seen_add(&seen, name, is_news ? now : before);
    }
    struct slice text =
        changed || out->configs_count > 0 ? arena_dup_slice(&t->batch, strbuf_slice(&seen)) : SLICE_NULL;
    strbuf_fini(&seen);
    return text;
}

// ---- batches

static void take_altered(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct group_batch *batch = data;
    const struct kp_incremental_alter_configs_response *in = response;
    for (int32_t i = 0; i < batch->altered_count; i++) {
        struct slice group = batch->altered[i].resource_name;
        for (int32_t k = 0; k < in->responses_count; k++) {
            if (!slice_equal(in->responses[k].resource_name, group))
                continue;
            int16_t error = in->responses[k].error_code;
            if (error != KE_NONE && !sync__is_outdated(t, error))
                sync__refuse(
                    t, "group " SLICE_FMT ": its configs are refused here; set others in their place: %s",
                    SLICE_ARG(group), sync__error(t, error, in->responses[k].error_message));
        }
    }
}

static void take_group(struct sync_task *t, struct group_batch *batch, struct slice name,
                       const described_configs *in)
{
    if (in && in->error_code == KE_GROUP_AUTHORIZATION_FAILED) {
        sync_names_add(&t->round.configured->denied, name);
        return;
    }
    if (!in || in->error_code != KE_NONE) {
        sync__fail(t, "group " SLICE_FMT ": cannot read its configs at the source: %s", SLICE_ARG(name),
                   in ? sync__error(t, in->error_code, in->error_message) : "no answer");
        return;
    }
    altered_group *out = &batch->altered[batch->altered_count];
    *out = (altered_group){.resource_type = CONFIG_RESOURCE_GROUP, .resource_name = name};
    out->configs = SYNC_ARRAY(&t->batch, out->configs, config_key_count(CONFIG_KIND_GROUP));
    omit_unusable(t, in);
    struct slice seen = compare_group(t, in, out);
    if (slice_is_null(seen))
        return;
    if (seen.len == 0)
        seen = sync__blank_row(t, COPIED_GROUP, name);
    if (out->configs_count == 0) {
        sync__remember(t, COPIED_GROUP, name, NO_PART, seen);
        return;
    }
    sync__tag_change(t, &out->unknown_tags, COPIED_GROUP, name, seen);
    batch->seen[batch->altered_count++] = seen;
}

static void take_described(struct sync_task *t, void *data, const void *response, int16_t version)
{
    static const struct sync_api alter = {.what = "change the configs of groups here",
                                          .key = KP_API_INCREMENTAL_ALTER_CONFIGS,
                                          .version_max = 1,
                                          .take = take_altered};
    struct group_batch *batch = data;
    const struct kp_describe_configs_response *in = response;
    for (int32_t i = 0; i < batch->count; i++) {
        const described_configs *found = NULL;
        for (int32_t k = 0; !found && k < in->results_count && k < BATCH_GROUPS; k++)
            found = slice_equal(in->results[k].resource_name, batch->names[i]) ? &in->results[k] : NULL;
        take_group(t, batch, batch->names[i], found);
    }
    struct kp_incremental_alter_configs_request request = {.resources = batch->altered,
                                                           .resources_count = batch->altered_count};
    if (batch->altered_count > 0)
        sync__forward(t, &alter, &request, batch);
}

static void describe_batch(struct sync_task *t)
{
    static const struct sync_api describe = {.what = "read the configs of groups",
                                             .key = KP_API_DESCRIBE_CONFIGS,
                                             .version_min = 1,
                                             .version_max = 4,
                                             .take = take_described};
    const struct configured_groups *all = t->round.configured;
    size_t left = all->count - t->round.cursor;
    arena_reset(&t->batch);
    if (left == 0 && all->denied.count > 0)
        sync__omit(t, "the configs of these groups, for lack of DescribeConfigs on them at the source: %s",
                   sync_names_text(&all->denied, &t->batch));
    if (left == 0)
        return;
    struct group_batch *batch = arena_zalloc(&t->batch, sizeof *batch);
    batch->names = all->names + t->round.cursor;
    batch->count = left < BATCH_GROUPS ? (int32_t)left : BATCH_GROUPS;
    t->round.cursor += (size_t)batch->count;
    struct kp_describe_configs_request q = {.resources = SYNC_ARRAY(&t->batch, q.resources, batch->count)};
    for (int32_t i = 0; i < batch->count; i++)
        q.resources[q.resources_count++] = (struct kp_describe_configs_request_describe_configs_resource){
            .resource_type = CONFIG_RESOURCE_GROUP,
            .resource_name = batch->names[i],
            .configuration_keys_count = -1};
    sync__send(t, t->source, CLUSTER_ANY_BROKER, &describe, &q, batch);
    t->next = describe_batch;
}

// ---- the list

static void add_group(struct sync_task *t, struct hmap *named, struct slice name)
{
    struct configured_groups *all = t->round.configured;
    if (name.len == 0 || !sync__matches(t->groups, name) || hmap_get(named, name))
        return;
    (void)hmap_put(named, name, all);
    all->names[all->count++] = arena_dup_slice(&t->round.arena, name);
}

static void omit_all(struct sync_task *t)
{
    sync__omit(t, "the configs of groups, for lack of DescribeConfigs on the source's cluster");
}

static void take_list(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct kp_list_config_resources_response *in = response;
    struct sync_round *r = &t->round;
    if (in->error_code == KE_CLUSTER_AUTHORIZATION_FAILED) {
        t->group_configs_refused_until = r->started + SYNC_REFUSED_US;
        omit_all(t);
        return;
    }
    if (in->error_code != KE_NONE) {
        sync__omit(t, "the configs of groups, which the source does not list: %s",
                   kafka_error_name(in->error_code));
        return;
    }
    r->configured = arena_zalloc(&r->arena, sizeof *r->configured);
    r->configured->names = SYNC_ARRAY(&r->arena, r->configured->names,
                                      (size_t)in->config_resources_count + hmap_count(&r->copied));
    struct hmap named;
    hmap_init_for_peers(&named, HMAP_SLICE);
    for (int32_t i = 0; i < in->config_resources_count; i++)
        if (in->config_resources[i].resource_type == CONFIG_RESOURCE_GROUP)
            add_group(t, &named, in->config_resources[i].resource_name);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&r->copied, &at));) {
        const struct copied_row *row = &((const struct sync_row *)slot->value)->newest;
        if (row->kind == COPIED_GROUP && row->value.len > 0)
            add_group(t, &named, row->name);
    }
    hmap_fini(&named);
    t->next = describe_batch;
}

void sync__copy_group_configs(struct sync_task *t)
{
    static const struct sync_api list = {.what = "list the groups that have configs",
                                         .key = KP_API_LIST_CONFIG_RESOURCES,
                                         .version_min = 1, // Kafka 4.1
                                         .version_max = 1,
                                         .optional = true,
                                         .take = take_list};
    static int8_t type = CONFIG_RESOURCE_GROUP;
    const struct kp_list_config_resources_request q = {.resource_types = &type, .resource_types_count = 1};
    if (!t->round.knows_copied || !t->groups || sync__drills_here(t, "the configs of groups") ||
        sync__source_may_drill(t, "the configs of groups"))
        return;
    if (t->round.started < t->group_configs_refused_until)
        omit_all(t);
    else
        sync__send(t, t->source, CLUSTER_ANY_BROKER, &list, &q, NULL);
}
