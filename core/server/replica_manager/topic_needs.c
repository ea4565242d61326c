// SPDX-License-Identifier: Apache-2.0
// Compares a topic's configs with the broker's. Each mismatch would fill the disk without any error.
#include "core/server/replica_manager/topic_needs.h"

#include "core/config/check.h"
#include "core/config/tier_config.h"
#include "core/metadata/topic_name.h"
#include "core/server/partition/broker_env.h"
#include "core/server/partition/image_configs.h"

const char *topic_unmet_need(const struct broker_env *env, const struct image *image,
                             const struct image_topic *topic)
{
    const struct broker_settings *s = env->settings;
    struct config_chain chain =
        image_configs(image, s->config, s->id, CONFIG_RESOURCE_TOPIC, topic_name(topic));
    bool compacted =
        config_list_has(config_resolve_text(&chain, CONFIG_KIND_TOPIC, "cleanup.policy"), "compact");
    bool tiered = config_resolve_bool(&chain, CONFIG_KIND_TOPIC, TIER_ENABLE_KEY) &&
                  !topic_name_is_internal(topic_name(topic));
    if (tiered && env->store == NULL)
        return "it is tiered, but this broker has no store: set remote.log.storage.system.enable=true and a "
               "valid bucket or directory";
    if (tiered && compacted)
        return "it is tiered, but log.cleanup.policy makes it compacted: set cleanup.policy=delete on it";
    if (compacted && (!config_resolve_bool(&chain, CONFIG_KIND_BROKER, "log.cleaner.enable") ||
                      config_resolve_long(&chain, CONFIG_KIND_BROKER, "log.cleaner.threads") <= 0))
        return "it is compacted, but this broker's cleaner is off: check log.cleaner.enable and "
               "log.cleaner.threads";
    return NULL;
}
