// SPDX-License-Identifier: Apache-2.0
// kraft-admin topics describe.
#include <stdlib.h>

#include "tools/kraft-admin/topics/configs.h"
#include "tools/kraft-admin/session/names.h"
#include "tools/kraft-admin/topics/topics.h"

typedef struct kp_metadata_response_metadata_response_topic topic_metadata;
typedef struct kp_metadata_response_metadata_response_partition partition_metadata;

static bool is_unhealthy(const partition_metadata *p)
{
    return p->leader_id < 0 || p->isr_nodes_count < p->replica_nodes_count || p->offline_replicas_count > 0;
}

static int by_index(const void *a, const void *b)
{
    const partition_metadata *x = a, *y = b;
    return (x->partition_index > y->partition_index) - (x->partition_index < y->partition_index);
}

static json_t *partition_json(const partition_metadata *p)
{
    const char *state = p->leader_id < 0                              ? "no leader"
                        : p->isr_nodes_count < p->replica_nodes_count ? "under-replicated"
                                                                      : "ok";
    return json_pack("{s:i, s:i, s:i, s:o, s:o, s:o, s:s}", "partition", p->partition_index, "leader",
                     p->leader_id, "leader_epoch", p->leader_epoch, "replicas",
                     admin_numbers_json(p->replica_nodes, p->replica_nodes_count), "isr",
                     admin_numbers_json(p->isr_nodes, p->isr_nodes_count), "offline",
                     admin_numbers_json(p->offline_replicas, p->offline_replicas_count), "state", state);
}

static int describe_one(struct admin *a, const topic_metadata *topic, bool unhealthy_only, json_t *out)
{
    char id[UUID_TEXT_BYTES];
    bool shown = !unhealthy_only;
    json_t *partitions = json_array(), *configs = json_object();
    qsort(topic->partitions, (size_t)topic->partitions_count, sizeof(*topic->partitions), by_index);
    for (int32_t i = 0; i < topic->partitions_count; i++)
        if (!unhealthy_only || is_unhealthy(&topic->partitions[i])) {
            json_array_append_new(partitions, partition_json(&topic->partitions[i]));
            shown = true;
        }
    int status = shown ? configs_of_topic(a, topic->name, configs) : ADMIN_OK;
    for (void *it = json_object_iter(configs); it; it = json_object_iter_next(configs, it))
        json_object_iter_set_new(
            configs, it,
            configs_value_json(a, slice_str(json_object_iter_key(it)),
                               slice_str(json_string_value(json_object_iter_value(it)))));
    uuid_format(topic->topic_id, id);
    if (shown)
        json_array_append_new(out, json_pack("{s:o, s:s, s:b, s:O, s:i, s:O}", "topic",
                                             admin_text(topic->name), "topic_id", id, "internal",
                                             topic->is_internal, "configs", configs, "partition_count",
                                             topic->partitions_count, "partitions", partitions));
    json_decref(partitions);
    json_decref(configs);
    return status;
}

int topics_describe(struct admin *a)
{
    static const struct view view = {
        .line = "topic {topic}  id {topic_id}  partitions {partition_count}{internal?  internal:}",
        .pairs = "configs",
        .rows = "partitions",
        .columns = {{"  PARTITION", "  {partition}"},
                    {"LEADER", "{leader|none}"},
                    {"EPOCH", "{leader_epoch}"},
                    {"REPLICAS", "{replicas}"},
                    {"IN SYNC", "{isr}"},
                    {"STATE", "{state}"}}};
    bool unhealthy_only = args_flag(&a->args, "unhealthy"), answered = false;
    json_t *names;
    int status = names_select(a, NAMES_TOPIC, true, &names);
    if (status)
        return status;
    json_t *out = json_array();
    size_t next = 0;
    const char *name = names_at(names, next); // NULL asks for all
    do {
        struct kp_metadata_response m;
        int one = admin_metadata(a, name, &m);
        answered |= one == ADMIN_OK;
        for (int32_t i = 0; one == ADMIN_OK && i < m.topics_count; i++)
            one = describe_one(a, &m.topics[i], unhealthy_only, out);
        status = one == ADMIN_OK ? status : one;
    } while (status != ADMIN_UNREACHABLE && (name = names_at(names, ++next)));
    if (json_array_size(names) == 0)
        admin_sort(out, "topic");
    if (answered)
        (void)admin_print(a, out, &view);
    else
        json_decref(out);
    return status;
}
