// SPDX-License-Identifier: Apache-2.0
// The id, the leaders and the configs of a topic that is backed up or restored.
#include "core/base/mem.h"
#include "core/config/check.h"
#include "core/metadata/image.h"
#include "core/protocol/gen/describe_configs_request.h"
#include "core/protocol/gen/describe_configs_response.h"
#include "core/protocol/kraft_tags.h"
#include "tools/kraft-admin/backup/backup.h"
#include "tools/kraft-admin/topics/topic_moves.h"

#define SOURCE_TOPIC 1 // of a config in DescribeConfigs

// Partitions that were added since the first call are left out.
int live_topic_find(struct admin *a, struct live_topic *t)
{
    struct kp_metadata_response m;
    int err = admin_find_leaders(a, t->name, &m);
    return err != 0 ? err : live_topic_take(t, &m.topics[0], &a->err);
}

// A partition has more replicas during a move.
static int16_t fewest_replicas(const struct kp_metadata_response_metadata_response_topic *topic)
{
    int32_t fewest = INT16_MAX;
    for (int32_t i = 0; i < topic->partitions_count; i++)
        if (topic->partitions[i].replica_nodes_count > 0 && topic->partitions[i].replica_nodes_count < fewest)
            fewest = topic->partitions[i].replica_nodes_count;
    return (int16_t)fewest;
}

int live_topic_take(struct live_topic *t, const struct kp_metadata_response_metadata_response_topic *found,
                    struct errmsg *why)
{
    if (!uuid_is_zero(t->id) && !uuid_equal(t->id, found->topic_id))
        return err_set(why, ERR_STATE, "%s was deleted and created again", t->name);
    if (found->partitions_count == 0 || found->partitions_count < t->partitions_count)
        return err_set(why, ERR_AGAIN, "the broker does not know all partitions of %s", t->name);
    t->id = found->topic_id;
    if (!t->partitions) {
        t->replication_factor = fewest_replicas(found);
        t->may_be_moving = topic_may_be_moving(found);
        t->partitions_count = t->partitions_count > 0 ? t->partitions_count : found->partitions_count;
        t->partitions = mem_calloc((size_t)t->partitions_count, sizeof *t->partitions);
        for (int32_t i = 0; i < t->partitions_count; i++)
            t->partitions[i] = (struct live_partition){.leader = -1, .epoch = -1, .start = -1, .end = -1};
    }
    for (int32_t i = 0; i < found->partitions_count; i++) {
        const struct kp_metadata_response_metadata_response_partition *p = &found->partitions[i];
        if (p->partition_index >= 0 && p->partition_index < t->partitions_count) {
            t->partitions[p->partition_index].leader = p->leader_id;
            t->partitions[p->partition_index].epoch = p->leader_epoch;
        }
    }
    return 0;
}

void live_topic_fini(struct live_topic *t)
{
    mem_free(t->partitions);
}

int live_topic_configs(struct admin *a, struct live_topic *t, json_t *own, json_t *all)
{
    struct kp_describe_configs_request_describe_configs_resource topic = {.resource_type =
                                                                              CONFIG_RESOURCE_TOPIC,
                                                                          .resource_name = slice_str(t->name),
                                                                          .configuration_keys_count = -1};
    struct kp_describe_configs_request q = {.resources = &topic, .resources_count = 1};
    struct kp_describe_configs_response r;
    int64_t since_ms = 0;
    int err;
    do
        err = admin_call(a, KP_API_DESCRIBE_CONFIGS, &q, &r);
    while (backup_may_pass(err) && admin_retry(a, &since_ms));
    if (err != 0)
        return admin_failed(a, err);
    if (r.results_count != 1)
        return admin_refused(a, "%s: missing from the response", t->name);
    if (r.results[0].error_code != KE_NONE)
        return backup_refusal(a, t->name, r.results[0].error_code, r.results[0].error_message);
    t->follows_cluster = kp_tag_has(&r.results[0].unknown_tags, KP_TAG_DEFAULT_FACTOR);
    for (int32_t i = 0; i < r.results[0].configs_count; i++) {
        const struct kp_describe_configs_response_describe_configs_resource_result *c =
            &r.results[0].configs[i];
        const char *key = arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(c->name));
        if (slice_is_null(c->value))
            continue;
        json_object_set_new(all, key, admin_text(c->value));
        if (own && c->config_source == SOURCE_TOPIC)
            json_object_set_new(own, key, admin_text(c->value));
    }
    return ADMIN_OK;
}

bool live_topic_has_policy(const json_t *configs, const char *policy)
{
    const char *text = json_string_value(json_object_get(configs, "cleanup.policy"));
    return text && strstr(text, policy);
}

bool live_topic_has_flag(const json_t *configs, const char *key)
{
    const char *text = json_string_value(json_object_get(configs, key));
    return text && text_equal_fold(slice_str(text), "true");
}

int64_t live_topic_limit(const json_t *configs, const char *key)
{
    const char *text = json_string_value(json_object_get(configs, key));
    int64_t number;
    return text && config_read_long(slice_str(text), &number) ? number : -1;
}
