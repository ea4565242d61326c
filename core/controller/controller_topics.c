// SPDX-License-Identifier: Apache-2.0
// CreateTopics and DeleteTopics.
#include "core/config/normalize.h"
#include "core/controller/autopilot/autopilot_state.h"
#include "core/controller/controller_priv.h"
#include "core/controller/default_factor.h"
#include "core/controller/deleted_topics.h"
#include "core/controller/undo/topic_deleted.h"
#include "core/controller/moves/intent.h"
#include "core/controller/protected_topics.h"
#include "core/metadata/min_isr.h"
#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/create_topics_response.h"
#include "core/protocol/gen/delete_topics_request.h"
#include "core/protocol/gen/delete_topics_response.h"
#include "core/metadata/mirror/mirrors.h"
#include "core/metadata/topic_name.h"

#define SOURCE_DEFAULT 5 // the ConfigSource of a built-in value

typedef struct kp_create_topics_request_creatable_topic creatable_topic;
typedef struct kp_create_topics_response_creatable_topic_result created_topic;

// ---- judging
// -------------------------------------------------------------------------------------------------
struct refusal controller__check_topic_name(struct controller *c, struct slice name)
{
    const char *wrong = topic_name_check(name);
    struct slice shown =
        slice_of(name.data, name.len > TOPIC_NAME_BYTES_MAX ? TOPIC_NAME_BYTES_MAX : name.len);
    if (wrong)
        return controller__refuse(c, KE_INVALID_TOPIC_EXCEPTION,
                                  "Topic name '" SLICE_FMT "' is not allowed: %s.", SLICE_ARG(shown), wrong);
    if (slice_equal_str(name, TOPIC_CLUSTER_METADATA))
        return controller__refuse(c, KE_INVALID_REQUEST, "Topic '%s' is reserved and cannot be created.",
                                  TOPIC_CLUSTER_METADATA);
    if (image_topic_named(c->image, name))
        return controller__refuse(c, KE_TOPIC_ALREADY_EXISTS, "Topic '" SLICE_FMT "' already exists.",
                                  SLICE_ARG(name));
    const struct image_topic *other = image_topic_colliding(c->image, name);
    if (other)
        return controller__refuse(c, KE_INVALID_TOPIC_EXCEPTION,
                                  "Topic '" SLICE_FMT "' collides with the existing topic '" SLICE_FMT
                                  "': metric names do not distinguish '.' from '_'.",
                                  SLICE_ARG(name), SLICE_ARG(topic_name(other)));
    return NO_REFUSAL;
}

static struct refusal check_name(struct controller *c, struct slice name, struct hmap *shapes)
{
    struct refusal no = controller__check_topic_name(c, name);
    if (no.code != KE_NONE)
        return no;
    if (controller__seen(shapes, topic_name_shape(name, c->arena)))
        return controller__refuse(c, KE_INVALID_TOPIC_EXCEPTION,
                                  "Topic '" SLICE_FMT "' collides with another topic in this request.",
                                  SLICE_ARG(name));
    return NO_REFUSAL;
}

// The user's assignment as a placement: partitions 0 to n - 1, each once.
static struct refusal manual_placement(struct controller *c, const creatable_topic *in, struct placement *out)
{
    if (in->replication_factor != -1 || in->num_partitions != -1)
        return controller__refuse(
            c, KE_INVALID_REQUEST,
            "With a manual replica assignment, the partition count and replication factor must be -1.");
    int32_t count = in->assignments_count, factor = in->assignments[0].broker_ids_count;
    bool *seen = arena_zalloc(c->arena, (size_t)count * sizeof *seen);
    for (int32_t i = 0; i < count; i++) {
        int32_t index = in->assignments[i].partition_index;
        struct refusal no = NO_REFUSAL;
        if (index < 0 || index >= count)
            no = controller__refuse(c, KE_INVALID_REPLICA_ASSIGNMENT,
                                    "The assignment must number its %d partition(s) from 0 without a gap.",
                                    count);
        else if (seen[index])
            no = controller__refuse(c, KE_INVALID_REPLICA_ASSIGNMENT,
                                    "The assignment lists partition %d twice.", index);
        else
            no = controller__check_assignment(c, in->assignments[i].broker_ids,
                                              in->assignments[i].broker_ids_count, factor);
        if (no.code != KE_NONE)
            return no;
        seen[index] = true;
    }
    out->brokers = arena_alloc(c->arena, (size_t)count * (size_t)factor * sizeof *out->brokers);
    out->count = count;
    out->factor = factor;
    for (int32_t i = 0; i < count; i++)
        memcpy(out->brokers + (size_t)in->assignments[i].partition_index * (size_t)factor,
               in->assignments[i].broker_ids, (size_t)factor * sizeof *out->brokers);
    return NO_REFUSAL;
}

static int32_t partitions_asked(const struct controller *c, const creatable_topic *in)
{
    if (in->assignments_count > 0)
        return in->assignments_count;
    return in->num_partitions == -1 ? c->opts->num_partitions : in->num_partitions;
}

static struct refusal placement_of(struct controller *c, const creatable_topic *in, struct placement *out)
{
    if (in->assignments_count > 0)
        return manual_placement(c, in, out);
    int32_t count = partitions_asked(c, in);
    int32_t factor = in->replication_factor == -1 ? default_factor_of(c, in->name) : in->replication_factor;
    if (count < 1)
        return controller__refuse(c, KE_INVALID_PARTITIONS, "A topic needs at least one partition, not %d.",
                                  count);
    if (factor < 1)
        return controller__refuse(c, KE_INVALID_REPLICATION_FACTOR,
                                  "The replication factor must be at least 1, not %d.", factor);
    return controller__place(c, NULL, count, factor, out);
}

static struct refusal topic_configs(struct controller *c, const creatable_topic *in,
                                    struct image_config_entry **entries)
{
    int32_t count = in->configs_count > 0 ? in->configs_count : 0, out = 0;
    *entries = arena_alloc(c->arena, (size_t)count * sizeof **entries + 1);
    struct hmap seen;
    hmap_init_for_peers(&seen, HMAP_SLICE);
    struct refusal no = NO_REFUSAL;
    for (int32_t i = 0; i < count && no.code == KE_NONE; i++) {
        if (in->configs[i].name.len == 0)
            no = controller__refuse(c, KE_INVALID_CONFIG, "A config key is missing.");
        else if (slice_is_null(in->configs[i].value))
            no = controller__refuse(c, KE_INVALID_CONFIG, "The value of '" SLICE_FMT "' is missing.",
                                    SLICE_ARG(in->configs[i].name));
        else if (controller__seen(&seen, in->configs[i].name))
            no = controller__refuse(c, KE_INVALID_CONFIG, "Config '" SLICE_FMT "' is given twice.",
                                    SLICE_ARG(in->configs[i].name));
        else
            (*entries)[out++] = (struct image_config_entry){in->configs[i].name, in->configs[i].value};
    }
    hmap_fini(&seen);
    return no.code != KE_NONE
               ? no
               : controller__check_configs(c, CONFIG_RESOURCE_TOPIC, in->name, *entries, count);
}

struct uuid controller__new_topic_id(struct controller *c)
{
    for (;;) {
        uint64_t bits[2] = {c->random.next(c->random.data), c->random.next(c->random.data)};
        struct uuid id;
        if (uuid_from_random((const uint8_t *)bits, &id) && !image_topic(c->image, id))
            return id;
    }
}

// ---- the configs of the answer
// -------------------------------------------------------------------------------
struct config_answer {
    struct controller *c;                 // context
    const struct image_config_entry *own; // what the topic sets
    int32_t own_count;                    // of them
    created_topic *out;                   // being filled
    int32_t cap;                          // room
};

static void answer_key(void *to, struct slice key)
{
    struct config_answer *a = to;
    created_topic *out = a->out;
    if (out->configs_count == a->cap) {
        a->cap = a->cap ? a->cap * 2 : 40;
        struct kp_create_topics_response_creatable_topic_configs *more =
            arena_zalloc(a->c->arena, (size_t)a->cap * sizeof *more);
        if (out->configs_count > 0)
            memcpy(more, out->configs, (size_t)out->configs_count * sizeof *more);
        out->configs = more;
    }
    struct controller_config_info info = {0};
    const struct config_validator *v = a->c->opts->configs;
    v->info(v->data, a->c->image, CONFIG_RESOURCE_TOPIC, key, a->own, a->own_count, a->c->arena, &info);
    struct kp_create_topics_response_creatable_topic_configs *config = &out->configs[out->configs_count++];
    config->name = key;
    config->value = info.value;
    config->config_source = info.source;
    config->read_only = info.read_only;
    config->is_sensitive = info.sensitive;
    if (slice_equal_str(key, "min.insync.replicas") && info.source == SOURCE_DEFAULT &&
        min_isr_goes_by_factor(a->c->image))
        config->value = slice_str(
            arena_printf(a->c->arena, "%d", min_isr_asked(MIN_ISR_BY_FACTOR, out->replication_factor)));
    if (config->is_sensitive)
        config->value = SLICE_NULL;
}

static void answer_configs(struct controller *c, const struct image_config_entry *own, int32_t count,
                           created_topic *out)
{
    struct config_answer a = {c, own, count, out, 0};
    out->configs = arena_zalloc(c->arena, 1);
    out->configs_count = 0;
    const struct config_validator *v = c->opts->configs;
    if (v)
        v->each_key(v->data, CONFIG_RESOURCE_TOPIC, answer_key, &a);
    for (int32_t i = 0; v && i < count; i++) { // internal keys are listed only when they are set
        const struct config_key *key = config_find(CONFIG_KIND_TOPIC, own[i].key);
        if (key && (key->flags & CONFIG_INTERNAL))
            answer_key(&a, own[i].key);
    }
}

// ---- making
// --------------------------------------------------------------------------------------------------
static struct refusal topic_records(struct controller *c, const creatable_topic *in,
                                    const struct placement *placed, const struct image_config_entry *configs,
                                    struct uuid id, struct record_list *records)
{
    struct kp_topic_record *topic = &record_list_add(records, METADATA_TOPIC, 0)->body.topic;
    topic->name = in->name;
    topic->topic_id = id;
    if (in->replication_factor == -1 && in->assignments_count <= 0 && default_factor_named(c, in->name) == 0)
        default_factor_follow(c->image, records);
    for (int32_t i = 0; i < in->configs_count; i++) {
        struct kp_config_record *config = &record_list_add(records, METADATA_CONFIG, 0)->body.config;
        config->resource_type = CONFIG_RESOURCE_TOPIC;
        config->resource_name = in->name;
        config->name = configs[i].key;
        config->value = config_stored_value(CONFIG_KIND_TOPIC, configs[i].key, configs[i].value, c->arena);
        if (slice_equal_str(config->name, "min.insync.replicas"))
            controller__note_created_min_isr(c, in->name, config->value, records);
    }
    for (int32_t i = 0; i < placed->count; i++)
        if (!controller__add_partition(c, records, id, i,
                                       placed->brokers + (size_t)i * (size_t)placed->factor, placed->factor))
            return controller__refuse(
                c, KE_INVALID_REPLICA_ASSIGNMENT,
                "All replicas of partition %d are on brokers that are down or stopping.", i);
    return NO_REFUSAL;
}

static struct refusal create_topic(struct controller *c, const creatable_topic *in, struct hmap *shapes,
                                   bool may_describe_configs, created_topic *out, struct record_list *records)
{
    struct image_config_entry *configs;
    struct placement placed;
    struct refusal no = check_name(c, in->name, shapes);
    if (no.code == KE_NONE)
        no = topic_configs(c, in, &configs);
    if (no.code == KE_NONE)
        no = placement_of(c, in, &placed);
    if (no.code != KE_NONE)
        return no;
    uint32_t before = records->count;
    struct uuid id = controller__new_topic_id(c);
    no = topic_records(c, in, &placed, configs, id, records);
    if (no.code == KE_NONE && records->count > CONTROLLER_RECORDS_MAX)
        no = controller__refuse(c, KE_POLICY_VIOLATION,
                                "One request can create at most %d topics and partitions.",
                                CONTROLLER_RECORDS_MAX);
    if (no.code == KE_NONE)
        no = controller__charge_mutation(c, in->name, placed.count);
    if (no.code != KE_NONE) {
        record_list_cut(records, before);
        return no;
    }
    if (in->assignments_count > 0)
        intent_note_created(c, id, 0, placed.count, records);
    out->topic_id = id;
    if (!may_describe_configs) {
        out->topic_config_error_code = KE_TOPIC_AUTHORIZATION_FAILED;
        return no;
    }
    out->num_partitions = placed.count;
    out->replication_factor = (int16_t)placed.factor;
    answer_configs(c, configs, in->configs_count > 0 ? in->configs_count : 0, out);
    return no;
}

// More than one batch holds: refused as a whole, before any memory is spent on it.
static bool too_much(const struct controller *c, const struct kp_create_topics_request *in)
{
    int64_t records = 0;
    for (int32_t i = 0; i < in->topics_count && records <= CONTROLLER_RECORDS_MAX; i++) {
        int64_t partitions = partitions_asked(c, &in->topics[i]), configs = in->topics[i].configs_count;
        records += 1 + (partitions > 0 ? partitions : 0) + (configs > 0 ? configs : 0);
    }
    return records > CONTROLLER_RECORDS_MAX;
}

void controller_create_topics(struct controller *c, const struct kp_create_topics_request *in,
                              bool may_describe_configs, struct kp_create_topics_response *out,
                              struct record_list *records)
{
    kp_create_topics_response_init(out);
    if (in->validate_only)
        c->mutations = (struct mutation_budget){0};
    int32_t count = in->topics_count > 0 ? in->topics_count : 0;
    out->topics = arena_alloc(c->arena, (size_t)count * sizeof *out->topics + 1);
    struct hmap names, twice, shapes;
    hmap_init_for_peers(&names, HMAP_SLICE);
    hmap_init_for_peers(&twice, HMAP_SLICE);
    hmap_init_for_peers(&shapes, HMAP_SLICE);
    for (int32_t i = 0; i < count; i++)
        if (controller__seen(&names, in->topics[i].name))
            (void)controller__seen(&twice, in->topics[i].name);
    hmap_clear(&names);
    bool excessive = too_much(c, in);
    for (int32_t i = 0; i < count; i++) {
        const creatable_topic *topic = &in->topics[i];
        if (controller__seen(&names, topic->name))
            continue; // answered once
        created_topic *result = &out->topics[out->topics_count++];
        kp_create_topics_response_creatable_topic_result_init(result);
        result->name = topic->name;
        struct refusal no;
        if (hmap_get(&twice, topic->name))
            no = controller__refuse(c, KE_INVALID_REQUEST,
                                    "Topic '" SLICE_FMT "' is named twice in this request.",
                                    SLICE_ARG(topic->name));
        else if (excessive)
            no = controller__refuse(c, KE_POLICY_VIOLATION,
                                    "One request can create at most %d topics and partitions: split it.",
                                    CONTROLLER_RECORDS_MAX);
        else
            no = create_topic(c, topic, &shapes, may_describe_configs, result, records);
        result->error_code = (int16_t)no.code;
        result->error_message = no.text;
    }
    out->throttle_time_ms = c->mutations.throttle_ms;
    hmap_fini(&names);
    hmap_fini(&twice);
    hmap_fini(&shapes);
    if (in->validate_only)
        record_list_cut(records, 0);
}

// ---- DeleteTopics
// --------------------------------------------------------------------------------------------

// How often a request names each topic: counters in the arena.
struct mentions {
    struct hmap ids;   // of topics that exist, however they are named, and ids that no topic has
    struct hmap names; // that no topic has
};

// The topic's counter, 0 at first. NULL for an entry that gives both a name and an id, or neither.
static int32_t *mentions_of(struct controller *c, struct mentions *m, struct slice name, struct uuid id)
{
    bool by_name = !slice_is_null(name);
    if (by_name == !uuid_is_zero(id))
        return NULL;
    const struct image_topic *t = by_name ? image_topic_named(c->image, name) : NULL;
    bool by_id = t || !by_name;
    id = t ? topic_id(t) : id;
    int32_t *count = by_id ? hmap_get_uuid(&m->ids, id) : hmap_get(&m->names, name);
    if (count)
        return count;
    count = arena_zalloc(c->arena, sizeof *count);
    if (by_id)
        (void)hmap_put_uuid(&m->ids, id, count);
    else
        (void)hmap_put(&m->names, name, count);
    return count;
}

// A discard cannot bring a topic back. But it waits for every fork, so a topic that has lost a partition
// before its fork may go: nothing else would end the drill.
static struct refusal check_not_in_drill(struct controller *c, const struct image_topic *t)
{
    struct mirrored_topic origin;
    if (!mirrored_topic_of(c->image, topic_id(t), &origin) || origin.promotion != PROMOTION_DRILL)
        return NO_REFUSAL;
    for (partition_id i = 0; i < topic_partition_count(t); i++)
        if (topic_partition(t, i)->leader == LEADER_NONE &&
            mirrored_partition_of(c->image, topic_id(t), &origin, i).fork_offset < 0)
            return NO_REFUSAL;
    return controller__refuse(c, KE_POLICY_VIOLATION,
                              "The topic is in a drill of mirror '" SLICE_FMT "', which could not undo its "
                              "deletion. End the drill with 'kraft-admin mirror discard' first.",
                              SLICE_ARG(origin.mirror));
}

static struct refusal delete_topic(struct controller *c, struct slice name, struct uuid id, int16_t version,
                                   struct kp_delete_topics_response_deletable_topic_result *result,
                                   struct deletion_room *room, struct record_list *records)
{
    if (!c->opts->delete_topics)
        return controller__refuse(c, version >= 3 ? KE_TOPIC_DELETION_DISABLED : KE_INVALID_REQUEST,
                                  "Topics cannot be deleted here: delete.topic.enable is false.");
    bool by_name = !slice_is_null(name);
    if (by_name == !uuid_is_zero(id))
        return controller__refuse(c, KE_INVALID_REQUEST, "Give either the topic's name or its id, not both.");
    const struct image_topic *t = by_name ? image_topic_named(c->image, name) : image_topic(c->image, id);
    if (!t)
        return by_name ? controller__refuse(c, KE_UNKNOWN_TOPIC_OR_PARTITION, "There is no such topic.")
                       : controller__refuse(c, KE_UNKNOWN_TOPIC_ID, "There is no topic with this id.");
    if (records->count >= CONTROLLER_RECORDS_MAX)
        return controller__refuse(c, KE_POLICY_VIOLATION, "One request can delete at most %d topics.",
                                  CONTROLLER_RECORDS_MAX);
    struct refusal no = protected_topics__check_deletion(c, t);
    if (no.code == KE_NONE)
        no = check_not_in_drill(c, t);
    if (no.code == KE_NONE && !topic_deleted_reserve(c, t, room, records)) // Java's client then asks again
        no = controller__refuse(c, version >= 5 ? KE_THROTTLING_QUOTA_EXCEEDED : KE_POLICY_VIOLATION,
                                "The request deletes too many topics to keep this one for an undo. It was "
                                "not deleted; ask again.");
    if (no.code == KE_NONE)
        no = controller__charge_mutation(c, topic_name(t), topic_partition_count(t));
    if (no.code != KE_NONE)
        return no;
    record_list_add(records, METADATA_REMOVE_TOPIC, 0)->body.remove_topic.topic_id = topic_id(t);
    result->name = arena_dup_slice(c->arena, topic_name(t));
    result->topic_id = topic_id(t);
    return NO_REFUSAL;
}

// A topic that is named twice is not deleted and answered once, as Kafka does: the request is not what its
// sender meant.
void controller_delete_topics(struct controller *c, const struct kp_delete_topics_request *in,
                              int16_t version, struct kp_delete_topics_response *out,
                              struct record_list *records)
{
    kp_delete_topics_response_init(out);
    int32_t names = version < 6 && in->topic_names_count > 0 ? in->topic_names_count : 0;
    int32_t count = names + (version >= 6 && in->topics_count > 0 ? in->topics_count : 0);
    out->responses = arena_alloc(c->arena, (size_t)count * sizeof *out->responses + 1);
    int32_t **named = arena_alloc(c->arena, (size_t)count * sizeof *named + 1);
    struct deletion_room room = {0};
    struct mentions mentions;
    hmap_init_for_peers(&mentions.ids, HMAP_UUID);
    hmap_init_for_peers(&mentions.names, HMAP_SLICE);
    for (int32_t i = 0; i < count; i++) {
        named[i] = mentions_of(c, &mentions, i < names ? in->topic_names[i] : in->topics[i - names].name,
                               i < names ? UUID_ZERO : in->topics[i - names].topic_id);
        if (named[i])
            (*named[i])++;
    }
    for (int32_t i = 0; i < count; i++) {
        if (named[i] && *named[i] == 0)
            continue; // refused before
        struct kp_delete_topics_response_deletable_topic_result *result =
            &out->responses[out->responses_count++];
        kp_delete_topics_response_deletable_topic_result_init(result);
        result->name = i < names ? in->topic_names[i] : in->topics[i - names].name;
        result->topic_id = i < names ? UUID_ZERO : in->topics[i - names].topic_id;
        struct refusal no;
        if (named[i] && *named[i] > 1) {
            *named[i] = 0;
            no = controller__refuse(c, KE_INVALID_REQUEST, "The topic is named twice in this request.");
        } else {
            no = delete_topic(c, result->name, result->topic_id, version, result, &room, records);
        }
        result->error_code = (int16_t)no.code;
        result->error_message = no.text;
    }
    if (autopilot_keeps_notes(c->image))
        deleted_topics_note(c, records);
    topic_deleted_store_events(c, records);
    out->throttle_time_ms = c->mutations.throttle_ms;
    hmap_fini(&mentions.ids);
    hmap_fini(&mentions.names);
}
