// SPDX-License-Identifier: Apache-2.0
// The table of internal topics.
#include "core/server/controller_client/internal_topics.h"

#include "core/config/resolve.h"
#include "core/metadata/topic_name.h"

#define CONFIGS_MAX 5
#define FACTOR_GROWING (-1) // the controller uses the brokers there are and adds replicas as more join

static const struct internal_topic {
    const char *name;
    const char *partitions_key, *factor_key; // broker keys
    struct {
        const char *name;
        const char *value;      // a constant, or
        const char *broker_key; // where the value comes from
    } configs[CONFIGS_MAX];
} topics[] = {
    {
        .name = TOPIC_CONSUMER_OFFSETS,
        .partitions_key = "offsets.topic.num.partitions",
        .factor_key = "offsets.topic.replication.factor",
        .configs = {{"cleanup.policy", .value = "compact"},
                    {"compression.type", .value = "producer"},
                    {"segment.bytes", .broker_key = "offsets.topic.segment.bytes"}},
    },
    {
        .name = TOPIC_TRANSACTION_STATE,
        .partitions_key = "transaction.state.log.num.partitions",
        .factor_key = "transaction.state.log.replication.factor",
        .configs = {{"cleanup.policy", .value = "compact"},
                    {"compression.type", .value = "uncompressed"},
                    {"min.insync.replicas", .broker_key = "transaction.state.log.min.isr"},
                    {"segment.bytes", .broker_key = "transaction.state.log.segment.bytes"},
                    {"unclean.leader.election.enable", .value = "false"}},
    },
};

static void configure(const struct internal_topic *t, struct kp_create_topics_request_creatable_topic *out,
                      const struct config_values *config, struct arena *arena)
{
    struct config_chain chain = {.file = config};
    bool factor_set = !slice_is_null(config_values_get(config, t->factor_key));
    out->num_partitions = (int32_t)config_resolve_long(&chain, CONFIG_KIND_BROKER, t->partitions_key);
    out->replication_factor =
        (int16_t)(factor_set ? config_resolve_long(&chain, CONFIG_KIND_BROKER, t->factor_key)
                             : FACTOR_GROWING);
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

void internal_topic_configure(struct kp_create_topics_request_creatable_topic *topic,
                              const struct config_values *config, struct arena *arena)
{
    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++)
        if (slice_equal_str(topic->name, topics[i].name))
            configure(&topics[i], topic, config, arena);
}
