// SPDX-License-Identifier: Apache-2.0
// Every key of a KafkaTopic's spec has an effect or is refused. Its metadata and status may hold anything.
#include "tools/kraft-admin/apply/strimzi.h"

#include "core/metadata/topic_name.h"
#include "tools/kraft-admin/apply/scalars.h"

#define API_GROUP "kafka.strimzi.io/"

static const struct node *child(const struct node *map, const char *key)
{
    return map ? document_get(map, key) : NULL;
}

// `group` is labels or annotations.
static const char *metadata_text(const struct node *resource, const char *group, const char *key)
{
    const struct node *value = child(child(child(resource, "metadata"), group), key);
    return value ? value->text : NULL;
}

const char *strimzi_cluster(const struct node *resource)
{
    return metadata_text(resource, "labels", "strimzi.io/cluster");
}

bool strimzi_may_own_topics(const struct node *resource)
{
    static const char *const kinds[] = {"Kafka",       "KafkaNodePool",  "KafkaUser",
                                        "KafkaBridge", "KafkaRebalance", NULL};
    const char *version = document_text(resource, "apiVersion");
    return version && strncmp(version, API_GROUP, strlen(API_GROUP)) == 0 &&
           !document_is_one_of(document_text(resource, "kind"), kinds);
}

static bool is_annotated(const struct node *resource, const char *key, bool wanted)
{
    const char *text = metadata_text(resource, "annotations", key);
    bool value;
    return text && scalar_boolean(text, &value) && value == wanted;
}

// NULL if the topic is to be managed.
static const char *reason_to_leave(const struct node *resource, const char *name)
{
    if (is_annotated(resource, "strimzi.io/managed", false))
        return "strimzi.io/managed is false";
    if (is_annotated(resource, "strimzi.io/pause-reconciliation", true))
        return "strimzi.io/pause-reconciliation is true";
    return topic_name_is_internal(slice_str(name)) ? "the brokers manage it" : NULL;
}

static bool check_form(struct apply *p, const struct node *resource)
{
    static const char *const keys[] = {"apiVersion", "kind", "metadata", "spec", "status", NULL};
    static const char *const spec_keys[] = {"topicName", "partitions", "replicas", "config", NULL};
    int failures = p->failures;
    const char *version = apply_text(p, resource, "apiVersion");
    const struct node *spec = document_get(resource, "spec");
    if (!version || strncmp(version, API_GROUP, strlen(API_GROUP)) != 0) {
        apply_error(p, resource->place, "only Strimzi's KafkaTopic is known, whose apiVersion starts with %s",
                    API_GROUP);
    } else if (apply_check_keys(p, resource, keys) && spec && apply_check_keys(p, spec, spec_keys) &&
               apply_check_values(p, spec)) {
        (void)apply_number(p, spec, "replicas", 1, INT16_MAX); // to name it as the file does
        (void)apply_pairs(p, spec, "config");
    }
    return p->failures == failures;
}

static void add_as(struct apply *p, struct node *entry, const char *key, const struct node *value)
{
    if (!value)
        return;
    struct node *copy = arena_dup(&p->a->arena, value, sizeof *value);
    copy->key = key;
    copy->next = entry->first;
    entry->first = copy;
}

const struct node *strimzi_topic(struct apply *p, const struct node *resource)
{
    if (!check_form(p, resource))
        return NULL;
    const struct node *spec = document_get(resource, "spec");
    const struct node *name = child(spec, "topicName");
    if (!name)
        name = child(child(resource, "metadata"), "name");
    if (!name)
        apply_error(p, resource->place, "a KafkaTopic needs metadata.name or spec.topicName");
    if (!name || !apply_scalar(p, name))
        return NULL;
    const char *reason = reason_to_leave(resource, name->text);
    if (reason) {
        apply_warn(p, resource->place, "topic %s is left as it is, because %s", name->text, reason);
        apply_declare(p, resource->place, "topic", name->text);
        return NULL;
    }
    struct node *entry = arena_zalloc(&p->a->arena, sizeof *entry);
    entry->type = NODE_MAP;
    entry->place = resource->place;
    add_as(p, entry, "name", name);
    add_as(p, entry, "partitions", child(spec, "partitions"));
    add_as(p, entry, "replicationFactor", child(spec, "replicas"));
    add_as(p, entry, "configs", child(spec, "config"));
    return entry;
}
