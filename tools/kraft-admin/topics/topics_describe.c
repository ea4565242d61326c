// SPDX-License-Identifier: Apache-2.0
// kraft-admin topics describe.
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "core/base/broker_list.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/topics/configs.h"
#include "tools/kraft-admin/session/names.h"
#include "tools/kraft-admin/topics/topic_figures.h"
#include "tools/kraft-admin/topics/topic_moves.h"
#include "tools/kraft-admin/topics/topics.h"

typedef struct kp_metadata_response_metadata_response_topic topic_metadata;
typedef struct kp_metadata_response_metadata_response_partition partition_metadata;

static const json_t *move_of(const json_t *moves, const topic_metadata *topic, const partition_metadata *p)
{
    return topic_moves_find(moves, topic->name, p->partition_index);
}

// The rule of core/health/image_problems.h.
static bool lacks_replica(const partition_metadata *p, const json_t *move)
{
    return p->isr_nodes_count < move_count_original(move, BROKER_LIST(p, replica_nodes));
}

static bool is_unhealthy(const partition_metadata *p, const json_t *move)
{
    return p->leader_id < 0 || lacks_replica(p, move) ||
           move_count_original(move, BROKER_LIST(p, offline_replicas)) > 0;
}

static const char *state_of(const partition_metadata *p, const json_t *move)
{
    if (p->leader_id < 0)
        return "no leader";
    if (lacks_replica(p, move))
        return "under-replicated";
    return p->isr_nodes_count < p->replica_nodes_count ? "moving" : "ok";
}

static int by_index(const void *a, const void *b)
{
    const partition_metadata *x = a, *y = b;
    return (x->partition_index > y->partition_index) - (x->partition_index < y->partition_index);
}

static json_t *partition_json(const partition_metadata *p, const json_t *move)
{
    return json_pack("{s:i, s:i, s:i, s:o, s:o, s:o, s:s}", "partition", p->partition_index, "leader",
                     p->leader_id, "leader_epoch", p->leader_epoch, "replicas",
                     admin_numbers_json(p->replica_nodes, p->replica_nodes_count), "isr",
                     admin_numbers_json(p->isr_nodes, p->isr_nodes_count), "offline",
                     admin_numbers_json(p->offline_replicas, p->offline_replicas_count), "state",
                     state_of(p, move));
}

static bool is_shown(const topic_metadata *topic, const json_t *moves, bool unhealthy_only)
{
    for (int32_t i = 0; unhealthy_only && i < topic->partitions_count; i++)
        if (is_unhealthy(&topic->partitions[i], move_of(moves, topic, &topic->partitions[i])))
            return true;
    return !unhealthy_only;
}

static int describe_one(struct admin *a, const topic_metadata *topic, const json_t *read_ahead,
                        const struct topic_figures *figures, const json_t *moves, bool unhealthy_only,
                        json_t *out)
{
    char id[UUID_TEXT_BYTES];
    json_t *partitions = json_array(), *configs = json_object();
    qsort(topic->partitions, (size_t)topic->partitions_count, sizeof(*topic->partitions), by_index);
    for (int32_t i = 0; i < topic->partitions_count; i++) {
        const json_t *move = move_of(moves, topic, &topic->partitions[i]);
        if (unhealthy_only && !is_unhealthy(&topic->partitions[i], move))
            continue;
        json_t *row = partition_json(&topic->partitions[i], move);
        topic_figures_show(figures, topic, i, 1, row);
        json_array_append_new(partitions, row);
    }
    int status = admin_report(a, configs_of_topic(a, read_ahead, topic->name, configs));
    for (void *it = json_object_iter(configs); it; it = json_object_iter_next(configs, it))
        json_object_iter_set_new(
            configs, it,
            configs_value_json(a, slice_str(json_object_iter_key(it)),
                               slice_str(json_string_value(json_object_iter_value(it)))));
    uuid_format(topic->topic_id, id);
    json_array_append_new(out,
                          json_pack("{s:o, s:s, s:b, s:O, s:i, s:O}", "topic", admin_text(topic->name),
                                    "topic_id", id, "internal", topic->is_internal, "configs", configs,
                                    "partition_count", topic->partitions_count, "partitions", partitions));
    json_decref(partitions);
    json_decref(configs);
    return status;
}

// No names stand for all topics. Those that fail are reported and left out.
static int find_topics(struct admin *a, const json_t *names, struct kp_metadata_response *out)
{
    const named_topic **found;
    if (json_array_size(names) == 0)
        return admin_report(a, admin_metadata(a, ADMIN_NEEDED, NULL, out));
    int rc = admin_find_topics(a, ADMIN_NEEDED, names, &found), status = ADMIN_OK;
    if (rc != 0)
        return admin_failed(a, rc);
    out->topics = arena_alloc(&a->arena, json_array_size(names) * sizeof *out->topics);
    for (size_t i = 0; i < json_array_size(names); i++) {
        if (!found[i])
            status = admin_refused(a, "%s: missing from the response", names_at(names, i));
        else if (found[i]->error_code != KE_NONE)
            status = admin_refusal(a, found[i]->name, found[i]->error_code, SLICE_NULL);
        else
            out->topics[out->topics_count++] = *found[i];
    }
    return status;
}

static bool is_limit(const json_t *configs, const char *key)
{
    const char *value = json_string_value(json_object_get(configs, key));
    return value && *value != '-';
}

// All topics without a policy of their own have the same one, so *inherited is asked for once.
static bool only_compacts(struct admin *a, const json_t *topic, const char **inherited)
{
    const char *policy =
        json_string_value(json_object_get(json_object_get(topic, "configs"), "cleanup.policy"));
    if (!policy && !*inherited) {
        struct slice value;
        (void)configs_value(a, ADMIN_OPTIONAL, CONFIG_RESOURCE_TOPIC,
                            json_string_value(json_object_get(topic, "topic")), "cleanup.policy", &value);
        *inherited = value.len > 0 ? arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(value)) : "";
    }
    policy = policy ? policy : *inherited;
    return strstr(policy, "compact") && !strstr(policy, "delete");
}

static void note_idle_retention(struct admin *a, const json_t *topics)
{
    static const char *const keys[] = {"retention.ms", "retention.bytes"};
    const char *inherited = NULL;
    const json_t *topic;
    for (size_t i = 0; (topic = json_array_get(topics, i)); i++)
        for (size_t k = 0; k < sizeof keys / sizeof *keys; k++)
            if (is_limit(json_object_get(topic, "configs"), keys[k]) && only_compacts(a, topic, &inherited))
                printf("%s has no effect on %s: its cleanup.policy is compact, without delete.\n", keys[k],
                       json_string_value(json_object_get(topic, "topic")));
}

int topics_describe(struct admin *a)
{
    static const struct view view = {
        .line = "topic {topic}  id {topic_id}  partitions {partition_count}{internal?  internal:}",
        .pairs = "configs",
        .rows = "partitions",
        .columns = {{"  PARTITION", "  {partition}"},
                    {TABLE_VITAL "LEADER", "{leader|none}"},
                    {TABLE_MINOR "EPOCH", "{leader_epoch}"},
                    {"REPLICAS", "{replicas}"},
                    {TABLE_VITAL "IN SYNC", "{isr}"},
                    {"STATE", "{state}"},
                    {"SIZE", "{bytes/size}"},
                    {"IN/S", "{bytes_in/size}"},
                    {TABLE_MINOR "OUT/S", "{bytes_out/size}"},
                    {"RECORDS/S", "{record_rate|-}"}}};
    bool unhealthy_only = args_flag(&a->args, "unhealthy");
    json_t *names;
    int status = names_select(a, NAMES_TOPIC, true, &names);
    if (status)
        return status;
    struct kp_metadata_response m = {0};
    status = find_topics(a, names, &m);
    bool all = json_array_size(names) == 0;
    if (status != ADMIN_OK && (all || m.topics_count == 0))
        return status;
    json_t *out = json_array(), *configs = json_object(), *moves = topic_moves_read_for(a, &m);
    int32_t shown = 0;
    for (int32_t i = 0; i < m.topics_count; i++) {
        if (!is_shown(&m.topics[i], moves, unhealthy_only))
            continue;
        json_object_setn_new(configs, (const char *)m.topics[i].name.data, m.topics[i].name.len, json_null());
        m.topics[shown++] = m.topics[i];
    }
    configs_read_ahead(a, configs, NULL);
    struct topic_figures figures;
    m.topics_count = shown;
    topic_figures_read(a, &m, &figures);
    for (int32_t i = 0; status != ADMIN_UNREACHABLE && i < shown; i++) {
        int one = describe_one(a, &m.topics[i], configs, &figures, moves, unhealthy_only, out);
        status = one == ADMIN_OK ? status : one;
    }
    json_decref(configs);
    json_decref(moves);
    topic_figures_fini(&figures);
    if (all)
        admin_sort(out, "topic");
    (void)admin_print(a, json_incref(out), &view);
    if (!a->json && isatty(STDOUT_FILENO))
        note_idle_retention(a, out);
    json_decref(out);
    return status;
}
