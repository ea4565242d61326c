// SPDX-License-Identifier: Apache-2.0
// Describes a streams group, and gives its members' tasks the form of a consumer's partitions.
#include "core/base/strbuf.h"
#include "tools/kraft-admin/groups/groups.h"

int streams_group_describe(struct group_client *g, json_t **response)
{
    return admin_report(g->a,
                        group_call_if_served(g, KP_API_STREAMS_GROUP_DESCRIBE, STREAMS_GROUP_DESCRIBE_VERSION,
                                             json_pack("{s:[s]}", "groupIds", g->id), response));
}

// The names of the topics that each subtopology reads, by its id. Each also gets a row in `topics`.
static json_t *list_inputs(struct group_client *g, const json_t *topology, json_t *topics)
{
    json_t *inputs = group_hold(g, json_object());
    const json_t *s;
    for (size_t i = 0; (s = field_at(topology, "subtopologies", i)); i++) {
        json_t *names = json_array();
        json_array_extend(names, json_object_get(s, "sourceTopics"));
        for (size_t k = 0; field_at(s, "repartitionSourceTopics", k); k++)
            json_array_append(names, json_object_get(field_at(s, "repartitionSourceTopics", k), "name"));
        for (size_t k = 0; k < json_array_size(names); k++)
            (void)group_row(topics, json_string_value(json_array_get(names, k)), 0);
        json_object_set_new(inputs, field_text(s, "subtopologyId"), names);
    }
    return inputs;
}

int streams_group_repartition_topics(struct group_client *g, json_t **out)
{
    json_t *response;
    *out = group_hold(g, json_object());
    int status = streams_group_describe(g, &response);
    int error = group_error(response);
    if (status || error == KE_GROUP_ID_NOT_FOUND || error == KE_UNSUPPORTED_VERSION)
        return status;
    const json_t *topology = json_object_get(field_at(response, "groups", 0), "topology"), *s, *topic;
    for (size_t i = 0; (s = field_at(topology, "subtopologies", i)); i++)
        for (size_t k = 0; (topic = field_at(s, "repartitionSourceTopics", k)); k++)
            json_object_set_new(*out, field_text(topic, "name"), json_true());
    return admin_report(g->a, group_check(g, response));
}

// A subtopology has as many tasks as its largest topic has partitions, so a task may lack one of a smaller
// topic.
static json_t *partitions_of(const json_t *assignment, const json_t *inputs, json_t *existing)
{
    json_t *topics = json_array();
    const json_t *tasks;
    for (size_t i = 0; (tasks = field_at(assignment, "activeTasks", i)); i++) {
        for (size_t k = 0; field_at(inputs, field_text(tasks, "subtopologyId"), k); k++) {
            const char *name = json_string_value(field_at(inputs, field_text(tasks, "subtopologyId"), k));
            json_t *partitions = json_array();
            json_t *p;
            for (size_t n = 0; (p = field_at(tasks, "partitions", n)); n++)
                if (group_find_row(existing, name, json_integer_value(p)))
                    json_array_append(partitions, p);
            if (json_array_size(partitions) > 0)
                json_array_append_new(topics,
                                      json_pack("{s:s, s:O}", "topicName", name, "partitions", partitions));
            json_decref(partitions);
        }
    }
    return topics;
}

struct admin_result streams_groups_add_partitions(struct group_client *g, struct group_batch described)
{
    json_t *topics = group_hold(g, json_object());
    json_t *inputs = group_hold(g, json_array());
    json_t *existing = NULL;
    for (size_t i = 0; i < described.count; i++)
        json_array_append(inputs,
                          list_inputs(g, json_object_get(described.at[i]->answer, "topology"), topics));
    struct admin_result result =
        json_object_size(topics) > 0 ? group_partitions(g, topics, &existing) : ADMIN_SUCCESS;
    const json_t *member;
    for (size_t i = 0; !result.failed && i < described.count; i++)
        for (size_t k = 0; (member = field_at(described.at[i]->answer, "members", k)); k++) {
            json_t *assignment = json_object_get(member, "assignment");
            json_object_set_new(assignment, "topicPartitions",
                                partitions_of(assignment, json_array_get(inputs, i), existing));
        }
    return result;
}

// Names tasks as Kafka Streams does in its logs and state directories.
static void add_tasks(json_t *member, const char *key, const char *text_key, const json_t *assignment,
                      const char *role)
{
    struct strbuf text = {0};
    json_t *names = json_array();
    const json_t *tasks;
    for (size_t i = 0; (tasks = field_at(assignment, role, i)); i++) {
        for (size_t k = 0; field_at(tasks, "partitions", k); k++) {
            json_t *name = json_sprintf("%s_%lld", field_text(tasks, "subtopologyId"),
                                        json_integer_value(field_at(tasks, "partitions", k)));
            strbuf_printf(&text, "%s%s", text.len > 0 ? " " : "", name ? json_string_value(name) : "?");
            json_array_append_new(names, name);
        }
    }
    json_object_set_new(member, key, names);
    json_object_set_new(member, text_key, json_string(strbuf_text(&text)));
    strbuf_fini(&text);
}

void streams_member_add_tasks(json_t *member, const json_t *described)
{
    const json_t *assignment = json_object_get(described, "assignment");
    json_object_set(member, "process_id", json_object_get(described, "processId"));
    add_tasks(member, "active_tasks", "active_tasks_text", assignment, "activeTasks");
    add_tasks(member, "standby_tasks", "standby_tasks_text", assignment, "standbyTasks");
}
