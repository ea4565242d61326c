// SPDX-License-Identifier: Apache-2.0
// The table of internal topics.
#include "core/server/controller_client/internal_topics.h"

#include "core/config/resolve.h"
#include "core/metadata/release.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/errors.h"
#include "core/server/broker/broker.h"

#define CONFIGS_MAX 6
#define FACTOR_GROWING (-1) // the topic follows the cluster (core/controller/default_factor.h)

static const struct internal_topic {
    const char *name;
    const char *feature;                     // what needs it
    const char *partitions_key, *factor_key; // broker keys
    struct {
        const char *name;
        const char *value;      // a constant, or
        const char *broker_key; // where the value comes from
    } configs[CONFIGS_MAX];
} topics[INTERNAL_TOPICS] = {
    {
        .name = TOPIC_CONSUMER_OFFSETS,
        .feature = "consumer groups",
        .partitions_key = "offsets.topic.num.partitions",
        .factor_key = "offsets.topic.replication.factor",
        .configs = {{"cleanup.policy", .value = "compact"},
                    {"compression.type", .value = "producer"},
                    {"segment.bytes", .broker_key = "offsets.topic.segment.bytes"}},
    },
    {
        .name = TOPIC_TRANSACTION_STATE,
        .feature = "transactions",
        .partitions_key = "transaction.state.log.num.partitions",
        .factor_key = "transaction.state.log.replication.factor",
        .configs = {{"cleanup.policy", .value = "compact"},
                    {"compression.type", .value = "uncompressed"},
                    {"min.insync.replicas", .broker_key = "transaction.state.log.min.isr"},
                    {"segment.bytes", .broker_key = "transaction.state.log.segment.bytes"},
                    {"unclean.leader.election.enable", .value = "false"}},
    },
    {
        .name = TOPIC_SHARE_GROUP_STATE,
        .feature = "share groups",
        .partitions_key = "share.coordinator.state.topic.num.partitions",
        .factor_key = "share.coordinator.state.topic.replication.factor",
        // Only the coordinator knows which records are obsolete.
        .configs = {{"cleanup.policy", .value = "delete"},
                    {"compression.type", .value = "producer"},
                    {"min.insync.replicas", .broker_key = "share.coordinator.state.topic.min.isr"},
                    {"retention.bytes", .value = "-1"},
                    {"retention.ms", .value = "-1"},
                    {"segment.bytes", .broker_key = "share.coordinator.state.topic.segment.bytes"}},
    },
};

static bool has_stock_controller(const struct image *image)
{
    for (const struct image_controller *c = NULL; (c = image_controller_next(image, c)) != NULL;)
        if (release_of_controller(c) == RELEASE_STOCK)
            return true;
    return false;
}

// Kafka's controllers would take FACTOR_GROWING for default.replication.factor, which is usually 1.
static int16_t replication_factor(const struct internal_topic *t, const struct config_values *config,
                                  const struct image *image)
{
    int64_t factor =
        config_resolve_long(&(struct config_chain){.file = config}, CONFIG_KIND_BROKER, t->factor_key);
    if (config && !slice_is_null(config_values_get(config, t->factor_key)))
        return (int16_t)factor;
    if (!has_stock_controller(image))
        return FACTOR_GROWING;
    return (int16_t)(image_broker_count(image) < factor ? image_broker_count(image) : factor);
}

static void configure(const struct internal_topic *t, struct kp_create_topics_request_creatable_topic *out,
                      const struct config_values *config, const struct image *image, struct arena *arena)
{
    struct config_chain chain = {.file = config};
    out->num_partitions = (int32_t)config_resolve_long(&chain, CONFIG_KIND_BROKER, t->partitions_key);
    out->replication_factor = replication_factor(t, config, image);
    out->configs = arena_zalloc(arena, CONFIGS_MAX * sizeof *out->configs);
    for (int i = 0; i < CONFIGS_MAX && t->configs[i].name; i++) {
        const char *value = t->configs[i].value;
        if (!value)
            value = arena_printf(
                arena, "%lld",
                (long long)config_resolve_long(&chain, CONFIG_KIND_BROKER, t->configs[i].broker_key));
        out->configs[i].name = slice_str(t->configs[i].name);
        out->configs[i].value = slice_str(value);
        out->configs_count++;
    }
}

static const struct internal_topic *find(struct slice name)
{
    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++)
        if (slice_equal_str(name, topics[i].name))
            return &topics[i];
    return NULL;
}

void internal_topic_configure(struct kp_create_topics_request_creatable_topic *topic,
                              const struct config_values *config, const struct image *image,
                              struct arena *arena)
{
    const struct internal_topic *t = find(topic->name);
    if (t)
        configure(t, topic, config, image, arena);
}

const char *internal_topic_explain(const char *name, int16_t error, struct arena *arena)
{
    const struct internal_topic *t = find(slice_str(name));
    const char *why = kafka_error_name(error);
    if (t && error == KE_INVALID_REPLICATION_FACTOR)
        why = arena_printf(arena, "%s exceeds the number of brokers; add brokers, lower it or unset it",
                           t->factor_key);
    if (t && error == KE_POLICY_VIOLATION)
        why = arena_printf(arena, "a node runs a release without %s; finish the upgrade", t->feature);
    return arena_printf(arena, "%s cannot be created: %s.", name, why);
}

void internal_topic_note_failure(struct broker *b, const char *name, int16_t error)
{
    struct creation_failures *f = &b->creation_failures;
    ptrdiff_t i = find(slice_str(name)) - topics;
    mutex_lock(&f->lock);
    outage_note(&f->outages[i], node_clock(b->node));
    f->errors[i] = error;
    mutex_unlock(&f->lock);
}

const char *internal_topic_outage(struct broker *b, const struct image *image, int index, struct arena *arena)
{
    struct creation_failures *f = &b->creation_failures;
    mutex_lock(&f->lock);
    bool lasts = outage_length(&f->outages[index], node_clock(b->node)) >= OUTAGE_GRACE_US;
    int16_t error = f->errors[index];
    mutex_unlock(&f->lock);
    if (!lasts || image_topic_named(image, slice_str(topics[index].name)))
        return NULL;
    return internal_topic_explain(topics[index].name, error, arena);
}
