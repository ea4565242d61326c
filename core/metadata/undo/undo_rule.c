// SPDX-License-Identifier: Apache-2.0
// Reads the facts about a topic that decide on its undo, and judges them.
#include "core/metadata/undo/undo_rule.h"

#include "core/config/check.h"
#include "core/config/tier_config.h"
#include "core/metadata/tier_heads.h"
#include "core/metadata/topic_copy.h"
#include "core/metadata/topic_name.h"

struct undo_facts undo_facts_by_configs(const struct image *image, const struct image_topic *t)
{
    struct slice tiering =
        image_config_value(image, CONFIG_RESOURCE_TOPIC, topic_name(t), SLICE_LIT(TIER_ENABLE_KEY));
    return (struct undo_facts){.topic = topic_name(t),
                               .partitions_count = topic_partition_count(t),
                               .tiered = text_equal_fold(tiering, "true"),
                               .copy = topic_follows_source(image, topic_id(t))};
}

struct undo_facts undo_facts_of(const struct image *image, const struct image_topic *t)
{
    struct undo_facts facts = undo_facts_by_configs(image, t);
    facts.tiered = facts.tiered || tier_topic_has_head(image, t);
    return facts;
}

const char *undo_obstacle(struct undo_facts facts)
{
    if (topic_name_is_internal(facts.topic))
        return "the records of an internal topic are not kept";
    if (facts.tiered)
        return "the records of a tiered topic are not kept";
    if (facts.partitions_count > UNDO_PARTITIONS_MAX)
        return "the topic has too many partitions";
    if (facts.copy)
        return "the records of a mirror's copy are not kept";
    return NULL;
}
