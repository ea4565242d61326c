// SPDX-License-Identifier: Apache-2.0
// The dry run of an action that can destroy something: it fetches the facts and answers with impact_assess.
//
//   configs, from each broker with a replica --> undo --> sizes --> offsets --> segments --> readers
//
// The requests are made in the viewer's name. One that fails or is denied leaves its facts unknown.
#include "core/metadata/min_isr.h"
#include "core/metadata/release.h"
#include "core/console/action.h"
#include "core/security/authorize.h"

#define LIST_OFFSETS_VERSION 8 // the first with the local start

struct assessment {
    struct impact_change change;
    const struct image_topic *topic;
    struct config_edits edits;
    int64_t timestamps[IMPACT_PLACES];
    int places, asked;
    size_t brokers; // that were asked for readers
};

bool action_check_right(struct action *a, enum acl_operation operation, enum acl_resource type,
                        struct slice name)
{
    if (authorize(&a->viewer, operation, type, name))
        return true;
    action_refuse(a, 403, "denied", "%s", action_denial(a));
    return false;
}

void action_show_impact(struct action *a, const struct impact_change *change)
{
    action_finish(a, json_pack("{s:[o*]}", "destroys", impact_assess(change)));
}

static void take_undo(struct action *a)
{
    const json_t *response = json_array_get(a->responses, 0);
    bool told = response && json_number_of(response, "errorCode") == KE_NONE;
    a->undo = (struct impact_undo){.ms = told ? json_number_of(response, "undoMs") : IMPACT_UNKNOWN,
                                   .tiered = json_is_true(json_object_get(response, "isTiered")),
                                   .copy = json_is_true(json_object_get(response, "isCopy"))};
    a->ignores_failures = false;
    a->failure.status = 0;
    a->after_undo(a);
}

void action_read_undo(struct action *a, const char *topic, action_step *next)
{
    if (cluster_runs_kafka(a->image)) {
        a->undo = (struct impact_undo){.ms = 0};
        next(a);
        return;
    }
    a->after_undo = next;
    a->ignores_failures = true;
    action_send_json(a, ANY_BROKER, KP_API_DESCRIBE_HISTORY, 0,
                     json_pack("{s:b, s:s}", "forPreview", true, "topic", topic));
    action_then(a, take_undo);
}

static bool has_replica_on(const struct image_topic *t, const struct image_broker *b)
{
    for (partition_id i = 0; !b->fenced && i < topic_partition_count(t); i++) {
        const struct image_partition *p = topic_partition(t, i);
        for (int32_t k = 0; k < p->replicas_count; k++)
            if (partition_replicas(p)[k] == b->id)
                return true;
    }
    return false;
}

// Takes the request. Returns the number of brokers that are asked.
static size_t ask_replicas(struct action *a, int api, int16_t version, json_t *request)
{
    const struct assessment *s = a->state;
    size_t asked = 0;
    for (const struct image_broker *b = NULL; (b = image_broker_next(a->image, b));)
        if (has_replica_on(s->topic, b)) {
            action_send_json(a, b->id, api, version, json_incref(request));
            asked++;
        }
    json_decref(request);
    return asked;
}

// NULL: this element of a response is an error, or names no partition of the topic.
static struct impact_partition *partition_of(const struct assessment *s, const json_t *element)
{
    json_int_t index = json_number_of(element, "partitionIndex");
    if (index < 0 || index >= s->change.partitions_count || json_number_of(element, "errorCode") != KE_NONE)
        return NULL;
    return &s->change.partitions[index];
}

// ---- the steps, from the last to the first

static struct slice text_of(const json_t *object, const char *key)
{
    return slice_str(json_string_value(json_object_get(object, key)));
}

static void take_readers(struct action *a)
{
    struct assessment *s = a->state;
    struct strbuf ids = {0};
    size_t told = 0;
    for (size_t n = 0; n < json_array_size(a->responses); n++) {
        const json_t *response = json_array_get(a->responses, n);
        told += json_is_array(json_object_get(response, "readers")) &&
                json_number_of(response, "errorCode") == KE_NONE &&
                !json_is_true(json_object_get(response, "readersPartial"));
        for (size_t i = 0; json_item(response, "readers", i); i++) {
            struct slice id = text_of(json_item(response, "readers", i), "clientId");
            strbuf_add(&ids, &id, sizeof id);
        }
    }
    s->change.readers = (struct impact_readers){(const struct slice *)(void *)ids.data,
                                                ids.len / sizeof(struct slice), told == s->brokers};
    action_show_impact(a, &s->change);
    strbuf_fini(&ids);
}

static void ask_for_readers(struct action *a)
{
    struct assessment *s = a->state;
    s->brokers = ask_replicas(a, KP_API_DESCRIBE_CLIENTS, 0, json_pack("{s:s}", "topic", a->subject));
    action_then(a, take_readers);
}

static void take_segments(struct action *a)
{
    struct assessment *s = a->state;
    const json_t *log;
    for (size_t n = 0; n < json_array_size(a->responses); n++) {
        for (size_t i = 0; (log = json_item(json_array_get(a->responses, n), "logs", i)); i++) {
            size_t count = json_array_size(json_object_get(log, "bases"));
            int64_t *bases = arena_alloc(&a->arena, ((2 * count) + 1) * sizeof *bases),
                    *sizes = bases + count;
            for (size_t k = 0; k < count; k++) {
                bases[k] = json_integer_value(json_item(log, "bases", k));
                sizes[k] = json_integer_value(json_item(log, "sizes", k));
            }
            impact_add_segments(&s->change, (struct impact_segments){
                                                (partition_id)json_number_of(log, "partitionIndex"), bases,
                                                sizes, (int32_t)count, json_number_of(log, "keepableBytes")});
        }
    }
    if (impact_wants_readers(&s->change))
        ask_for_readers(a);
    else
        action_show_impact(a, &s->change);
}

static void ask_for_segments(struct action *a)
{
    const struct assessment *s = a->state;
    if (impact_wants_segments(&s->change))
        ask_replicas(a, KP_API_MANAGE_SET_ASIDE, 0, json_pack("{s:s}", "segmentsOf", a->subject));
    action_then(a, take_segments);
}

static void ask_for_offsets(struct action *a);

static void take_offsets(struct action *a)
{
    struct assessment *s = a->state;
    for (size_t n = 0; n < json_array_size(a->responses); n++) {
        const json_t *topic = json_item(json_array_get(a->responses, n), "topics", 0);
        for (size_t i = 0; json_item(topic, "partitions", i); i++) {
            const json_t *element = json_item(topic, "partitions", i);
            struct impact_partition *p = partition_of(s, element);
            if (p)
                p->offsets[s->asked] = json_number_of(element, "offset");
        }
    }
    if (++s->asked < s->places)
        ask_for_offsets(a);
    else
        ask_for_segments(a);
}

static void ask_for_offsets(struct action *a)
{
    const struct assessment *s = a->state;
    for (const struct image_broker *b = NULL; (b = image_broker_next(a->image, b));) {
        json_t *led = json_array();
        for (partition_id i = 0; i < topic_partition_count(s->topic); i++)
            if (topic_partition(s->topic, i)->leader == b->id)
                json_array_append_new(led, json_pack("{s:i, s:I}", "partitionIndex", i, "timestamp",
                                                     (json_int_t)s->timestamps[s->asked]));
        if (json_array_size(led) > 0)
            action_send_json(a, b->id, KP_API_LIST_OFFSETS, LIST_OFFSETS_VERSION,
                             json_pack("{s:i, s:[{s:s, s:O}]}", "replicaId", -1, "topics", "name", a->subject,
                                       "partitions", led));
        json_decref(led);
    }
    action_then(a, take_offsets);
}

static void take_sizes(struct action *a)
{
    struct assessment *s = a->state;
    for (size_t n = 0; n < json_array_size(a->responses); n++) {
        const json_t *directories = json_object_get(json_array_get(a->responses, n), "results");
        for (size_t d = 0; d < json_array_size(directories); d++) {
            const json_t *topic = json_item(json_array_get(directories, d), "topics", 0);
            for (size_t i = 0; json_item(topic, "partitions", i); i++) {
                const json_t *element = json_item(topic, "partitions", i);
                struct impact_partition *p = partition_of(s, element);
                if (p && json_number_of(element, "partitionSize") > p->bytes)
                    p->bytes = json_number_of(element, "partitionSize");
            }
        }
    }
    ask_for_offsets(a);
}

static void ask_for_sizes(struct action *a)
{
    struct assessment *s = a->state;
    s->change.undo = a->undo;
    a->ignores_failures = true;
    s->places = impact_questions(&s->change, node_wall(a->monitor->opts.node), s->timestamps);
    if (s->places == 0) {
        action_show_impact(a, &s->change);
        return;
    }
    json_t *indexes = json_array();
    for (partition_id i = 0; i < s->change.partitions_count; i++)
        json_array_append_new(indexes, json_integer(i));
    ask_replicas(a, KP_API_DESCRIBE_LOG_DIRS, 2,
                 json_pack("{s:[{s:s, s:o}]}", "topics", "topic", a->subject, "partitions", indexes));
    action_then(a, take_sizes);
}

static void ask_for_undo(struct action *a)
{
    const struct assessment *s = a->state;
    if (impact_wants_undo(&s->change))
        action_read_undo(a, a->subject, ask_for_sizes);
    else
        ask_for_sizes(a);
}

static void compare_configs(struct assessment *s, const json_t *result)
{
    struct strbuf settings = {0};
    for (size_t i = 0; json_item(result, "configs", i); i++) {
        const json_t *synonyms = json_object_get(json_item(result, "configs", i), "synonyms");
        for (size_t k = 0; k < json_array_size(synonyms); k++) {
            const json_t *found = json_array_get(synonyms, k);
            const struct config_synonym setting = {text_of(found, "name"), text_of(found, "value"),
                                                   (enum config_source)json_number_of(found, "source")};
            strbuf_add(&settings, &setting, sizeof setting);
        }
    }
    cleanup_change_add(&s->change.cleanup, &s->edits, (const struct config_synonym *)(void *)settings.data,
                       settings.len / sizeof(struct config_synonym));
    strbuf_fini(&settings);
}

static void take_configs(struct action *a)
{
    struct assessment *s = a->state;
    s->change.cleanup.unknown = true;
    s->change.cleanup.min_isr.alone = cleanup_change_is_only_min_isr(&s->edits);
    for (size_t n = 0; n < json_array_size(a->responses); n++) {
        const json_t *result = json_item(json_array_get(a->responses, n), "results", 0);
        if (result && json_number_of(result, "errorCode") == KE_NONE) {
            s->change.cleanup.unknown = false;
            compare_configs(s, result);
        }
    }
    ask_for_undo(a);
}

// NULL: refused.
static struct assessment *begin(struct action *a, enum impact_kind kind)
{
    const struct image_topic *t = action_find_topic(a, a->subject);
    if (!t)
        return NULL;
    struct assessment *s = a->state = arena_zalloc(&a->arena, sizeof *s);
    s->topic = t;
    s->change = (struct impact_change){kind, topic_name(t), .partitions_count = topic_partition_count(t)};
    s->change.partitions =
        arena_alloc(&a->arena, (size_t)topic_partition_count(t) * sizeof *s->change.partitions + 1);
    for (partition_id i = 0; i < topic_partition_count(t); i++) {
        const struct image_partition *p = topic_partition(t, i);
        s->change.partitions[i] = impact_partition(i, p->replicas_count);
        s->change.partitions[i].uncounted = min_isr_uncounted_of(a->image, p);
        s->change.partitions[i].in_sync = p->leader == LEADER_NONE ? 0 : p->isr_count;
        s->change.partitions[i].leaderless = p->leader == LEADER_NONE;
        if (kind == IMPACT_TRIM)
            s->change.partitions[i].offsets[IMPACT_CUT] = -1;
    }
    a->ignores_failures = true;
    return s;
}

void action_preview_removal(struct action *a, enum impact_kind kind)
{
    if (action_check_right(a, ACL_DELETE, ACL_TOPIC, slice_str(a->subject)) && begin(a, kind))
        ask_for_undo(a);
}

void action_preview_configs(struct action *a)
{
    struct assessment *s = begin(a, IMPACT_CONFIGS);
    if (!s)
        return;
    json_t *configs = json_object_get(a->input, "configs");
    struct config_pair *pairs = arena_alloc(&a->arena, json_object_size(configs) * sizeof *pairs + 1);
    s->edits = (struct config_edits){.layer = CONFIG_SOURCE_TOPIC, .pairs = pairs};
    for (void *it = json_object_iter(configs); it; it = json_object_iter_next(configs, it))
        pairs[s->edits.count++] = (struct config_pair){slice_str(json_object_iter_key(it)),
                                                       text_of(configs, json_object_iter_key(it))};
    if (!cleanup_change_is_possible(&s->edits)) {
        action_show_impact(a, &s->change);
        return;
    }
    ask_replicas(a, KP_API_DESCRIBE_CONFIGS, 4,
                 json_pack("{s:[{s:i, s:s, s:n}], s:b}", "resources", "resourceType", CONFIG_RESOURCE_TOPIC,
                           "resourceName", a->subject, "configurationKeys", "includeSynonyms", true));
    action_then(a, take_configs);
}
