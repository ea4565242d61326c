// SPDX-License-Identifier: Apache-2.0
// The actions that create, configure, empty and delete topics.
#include "core/metadata/protection.h"
#include "core/metadata/topic_copy.h"
#include "core/metadata/topic_name.h"
#include "core/console/action.h"
#include "core/monitor/reply.h"

enum { OPERATION_SET, OPERATION_DELETE }; // of IncrementalAlterConfigs

// From an object of names and values, in which null restores the default. NULL: refused.
static json_t *list_configs(struct action *a, json_t *configs)
{
    bool valid = !configs || json_is_object(configs);
    json_t *list = json_array();
    for (void *it = json_object_iter(configs); it; it = json_object_iter_next(configs, it)) {
        json_t *value = json_object_iter_value(it);
        valid = valid && (json_is_string(value) || json_is_null(value));
        json_array_append_new(list, json_pack("{s:s, s:O, s:i}", "name", json_object_iter_key(it), "value",
                                              value, "configOperation",
                                              json_is_null(value) ? OPERATION_DELETE : OPERATION_SET));
    }
    if (valid)
        return list;
    json_decref(list);
    action_refuse(a, 400, "malformed", "configs must be an object whose values are strings or null.");
    return NULL;
}

// Only the controller knows the defaults of these two. It tells them to a viewer who may describe the
// configs.
static void preview_topic(struct action *a)
{
    const json_t *topic = json_item(json_array_get(a->responses, 0), "topics", 0);
    action_finish(a,
                  json_pack("{s:o, s:o}", "partitions", reply_number(json_number_of(topic, "numPartitions")),
                            "replication_factor", reply_number(json_number_of(topic, "replicationFactor"))));
}

void action_create_topic(struct action *a)
{
    json_int_t partitions = -1, replicas = -1;
    json_t *configs = NULL;
    if (!action_read(a, "{s?I, s?I, s?o}", "partitions", &partitions, "replication_factor", &replicas,
                     "configs", &configs))
        return;
    json_t *list = list_configs(a, configs);
    if (!list)
        return;
    action_send_json(a, ANY_BROKER, KP_API_CREATE_TOPICS, 7,
                     json_pack("{s:[{s:s, s:I, s:I, s:o}], s:i, s:b}", "topics", "name", a->subject,
                               "numPartitions", partitions, "replicationFactor", replicas, "configs", list,
                               "timeoutMs", ACTION_TIMEOUT_MS, "validateOnly", a->dry_run));
    action_then(a, a->dry_run ? preview_topic : action_succeed);
}

void action_alter_topic(struct action *a)
{
    json_t *configs = NULL;
    json_t *list = action_read(a, "{s:o}", "configs", &configs) ? list_configs(a, configs) : NULL;
    if (!list)
        return;
    action_send_json(a, ANY_BROKER, KP_API_INCREMENTAL_ALTER_CONFIGS, 1,
                     json_pack("{s:[{s:i, s:s, s:o}], s:b}", "resources", "resourceType",
                               CONFIG_RESOURCE_TOPIC, "resourceName", a->subject, "configs", list,
                               "validateOnly", a->dry_run));
    action_then(a, a->dry_run ? action_preview_configs : action_succeed);
}

static void preview_partitions(struct action *a)
{
    const struct image_topic *t = action_find_topic(a, a->subject);
    if (t)
        action_show_impact(a, &(struct impact_change){IMPACT_ADD_PARTITIONS, slice_str(a->subject),
                                                      .amount = json_number_of(a->input, "partitions"),
                                                      .partitions_count = topic_partition_count(t)});
}

void action_add_partitions(struct action *a)
{
    json_int_t partitions = 0;
    if (!action_read(a, "{s:I}", "partitions", &partitions))
        return;
    action_send_json(a, ANY_BROKER, KP_API_CREATE_PARTITIONS, 3,
                     json_pack("{s:[{s:s, s:I, s:n}], s:i, s:b}", "topics", "name", a->subject, "count",
                               partitions, "assignments", "timeoutMs", ACTION_TIMEOUT_MS, "validateOnly",
                               a->dry_run));
    action_then(a, a->dry_run ? preview_partitions : action_succeed);
}

// False: refused. Groups and transactions live in the internal topics.
static bool check_removable(struct action *a, enum protected_from change)
{
    struct slice name = slice_str(a->subject);
    if (topic_name_is_internal(name))
        action_refuse(a, 400, "internal_topic", "The console does not empty or delete internal topics.");
    else if (!topic_is_protected(a->image, name))
        return action_read(a, "{}");
    else if (action_check_right(a, ACL_DELETE, ACL_TOPIC, name))
        action_refuse(a, 409, kafka_error_name(KE_POLICY_VIOLATION), "%s",
                      protection_refusal(&a->arena, name, change));
    return false;
}

void action_empty_topic(struct action *a)
{
    const struct image_topic *t =
        check_removable(a, PROTECTED_FROM_TRIM) ? action_find_topic(a, a->subject) : NULL;
    if (!t)
        return;
    struct errmsg why;
    if (topic_explain_fixed(a->image, t, 0, &why)) {
        action_refuse(a, 409, kafka_error_name(KE_POLICY_VIOLATION), "%s", why.text);
        return;
    }
    for (partition_id i = 0; i < topic_partition_count(t); i++)
        if (!action_check_leader(a, t, i))
            return;
    if (a->dry_run) {
        action_preview_removal(a, IMPACT_TRIM);
        return;
    }
    for (const struct image_broker *b = NULL; (b = image_broker_next(a->image, b));) {
        json_t *led = json_array();
        for (partition_id i = 0; i < topic_partition_count(t); i++)
            if (topic_partition(t, i)->leader == b->id)
                json_array_append_new(led, json_pack("{s:i, s:i}", "partitionIndex", i, "offset", -1));
        if (json_array_size(led) > 0)
            action_send_json(a, b->id, KP_API_DELETE_RECORDS, 2,
                             json_pack("{s:[{s:s, s:O}], s:i}", "topics", "name", a->subject, "partitions",
                                       led, "timeoutMs", ACTION_TIMEOUT_MS));
        json_decref(led);
    }
    action_then(a, action_succeed);
}

void action_delete_topic(struct action *a)
{
    if (!check_removable(a, PROTECTED_FROM_DELETION))
        return;
    if (a->dry_run) {
        action_preview_removal(a, IMPACT_DELETE_TOPIC);
        return;
    }
    action_send_json(a, ANY_BROKER, KP_API_DELETE_TOPICS, 5,
                     json_pack("{s:[s], s:i}", "topicNames", a->subject, "timeoutMs", ACTION_TIMEOUT_MS));
    action_then(a, action_succeed);
}
