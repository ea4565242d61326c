// SPDX-License-Identifier: Apache-2.0
// RestoreTopic: a new topic and the heads of its partitions, in one batch.
//
// The topic gets a new id and each partition a new branch. The source's objects are thus borrowed: they are
// read, but never overwritten or deleted, even if both clusters have the same id.
#include "core/controller/tier/restore_topic.h"

#include "core/config/check.h"
#include "core/controller/controller_priv.h"
#include "core/controller/controller_producer_ids.h"
#include "core/controller/tier/tier_store.h"
#include "core/metadata/tier_heads.h"
#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/create_topics_response.h"
#include "core/protocol/gen/restore_topic_request.h"
#include "core/protocol/gen/restore_topic_response.h"

#define ENABLE_KEY "remote.storage.enable"
#define PARTITIONS_MAX (CONTROLLER_RECORDS_MAX / 2 - 100) // each takes two records; the rest is for configs
#define LEADER_EPOCH_MAX (INT32_MAX / 2)                  // leaves room for elections

static struct refusal check_source(struct controller *c, const struct kp_restore_topic_request *in)
{
    const struct image_topic *t = image_topic(c->image, in->source_id);
    if (t)
        return controller__refuse(c, KE_INVALID_REQUEST,
                                  "These objects belong to the topic '" SLICE_FMT
                                  "' of this cluster, whose retention would delete them.",
                                  SLICE_ARG(topic_name(t)));
    if (in->partitions_count > PARTITIONS_MAX)
        return controller__refuse(c, KE_POLICY_VIOLATION, "A restored topic can have at most %d partitions.",
                                  PARTITIONS_MAX);
    if (in->next_producer_id > REMOTE_NUMBER_MAX)
        return controller__refuse(c, KE_INVALID_REQUEST, "The next producer id is too large.");
    for (int32_t i = 0; i < in->partitions_count; i++)
        if (tier_section(c->image, in->source_id, i))
            return controller__refuse(c, KE_INVALID_REQUEST,
                                      "This cluster has deleted the topic, and is removing its objects.");
    return NO_REFUSAL;
}

// A partition without a head gets zeros.
static struct refusal parse_heads(struct controller *c, const struct kp_restore_topic_request *in,
                                  struct remote_head *heads)
{
    for (int32_t i = 0; i < in->partitions_count; i++) {
        struct slice text = in->partitions[i].head;
        if (!slice_is_null(text) &&
            (!remote_head_parse(text, &heads[i]) || heads[i].last_epoch > LEADER_EPOCH_MAX ||
             heads[i].id.sequence > REMOTE_NUMBER_MAX / 2))
            return controller__refuse(c, KE_INVALID_REQUEST, "The head of partition %d is not valid.", i);
    }
    return NO_REFUSAL;
}

static int64_t retention_of(const struct kp_create_topics_response_creatable_topic_result *topic)
{
    int64_t ms = -1;
    for (int32_t i = 0; i < topic->configs_count; i++)
        if (slice_equal_str(topic->configs[i].name, "retention.ms"))
            (void)config_read_long(topic->configs[i].value, &ms);
    return ms;
}

static struct refusal create(struct controller *c, const struct kp_restore_topic_request *in,
                             struct kp_restore_topic_response *out, struct record_list *records)
{
    struct kp_create_topics_request_creatable_topic topic = {.name = in->name,
                                                             .num_partitions = in->partitions_count,
                                                             .replication_factor = in->replication_factor};
    topic.configs = arena_zalloc(c->arena, ((size_t)in->configs_count + 1) * sizeof *topic.configs);
    topic.configs[0].name = SLICE_LIT(ENABLE_KEY);
    topic.configs[topic.configs_count++].value = SLICE_LIT("true");
    for (int32_t i = 0; i < in->configs_count; i++) {
        if (slice_equal_str(in->configs[i].name, ENABLE_KEY))
            return controller__refuse(c, KE_INVALID_CONFIG,
                                      "A restored topic always has " ENABLE_KEY "=true.");
        topic.configs[topic.configs_count].name = in->configs[i].name;
        topic.configs[topic.configs_count++].value = in->configs[i].value;
    }
    struct kp_create_topics_response created;
    if (in->validate_only)
        c->mutations = (struct mutation_budget){0};
    controller_create_topics(c, &(struct kp_create_topics_request){.topics = &topic, .topics_count = 1}, true,
                             &created, records);
    out->topic_id = created.topics[0].topic_id;
    out->retention_ms = retention_of(&created.topics[0]);
    return (struct refusal){(enum kafka_error)created.topics[0].error_code, created.topics[0].error_message};
}

// Recovery takes a leader epoch that goes back for damage.
static void continue_epochs(const struct remote_head *heads, struct record_list *records, uint32_t first)
{
    for (uint32_t i = first; i < records->count; i++) {
        struct kp_partition_record *r = &records->items[i].body.partition;
        if (records->items[i].type == METADATA_PARTITION && heads[r->partition_id].id.sequence > 0)
            r->leader_epoch = heads[r->partition_id].last_epoch + 1;
    }
}

static void adopt_head(struct controller *c, struct uuid topic, partition_id index, struct remote_head head,
                       struct record_list *records)
{
    head.id = (struct remote_id){head.id.sequence + 1, c->random.next(c->random.data)};
    head.branch = 1 + controller__random(c, UINT64_MAX);
    head.parent = 0;
    tier_head_set(records, topic, index, &head);
}

void controller_restore_topic(struct controller *c, const struct kp_restore_topic_request *in,
                              leader_epoch generation, struct kp_restore_topic_response *out,
                              struct record_list *records)
{
    uint32_t first = records->count;
    struct remote_head *heads = NULL;
    struct refusal no = controller__require_kraft(c, "use Kraft's tiered storage", KE_UNSUPPORTED_VERSION);
    if (no.code == KE_NONE)
        no = check_source(c, in);
    if (no.code == KE_NONE) {
        heads = arena_zalloc(c->arena, ((size_t)in->partitions_count + 1) * sizeof *heads);
        no = parse_heads(c, in, heads);
    }
    if (no.code == KE_NONE)
        no = create(c, in, out, records);
    out->error_code = (int16_t)no.code;
    out->error_message = no.text;
    if (no.code != KE_NONE || in->validate_only) {
        out->topic_id = UUID_ZERO;
        record_list_cut(records, first);
        return;
    }
    continue_epochs(heads, records, first);
    for (int32_t i = 0; i < in->partitions_count; i++) {
        heads[i].generation = generation;
        if (heads[i].id.sequence > 0)
            adopt_head(c, out->topic_id, i, heads[i], records);
    }
    // A block that a broker holds already may repeat an id, but these partitions start without producer
    // state.
    controller__skip_producer_ids(c, in->next_producer_id, records);
}
