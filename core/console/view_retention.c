// SPDX-License-Identifier: Apache-2.0
// Resolves a topic's cleanup policy and the limits of its retention.
#include "core/console/view_retention.h"

#include "core/config/normalize.h"
#include "core/server/partition/image_configs.h"

static int64_t limit_of(const struct config_chain *chain, const char *name)
{
    int64_t limit = config_resolve_long(chain, CONFIG_KIND_TOPIC, name);
    return limit < 0 ? -1 : limit;
}

static struct topic_retention resolve(const struct view *v, struct slice topic, struct arena *arena)
{
    const struct server_config *node = v->monitor->config;
    struct config_chain chain =
        image_configs(v->image, &node->values, node->id, CONFIG_RESOURCE_TOPIC, topic);
    const struct config_key *key = config_find(CONFIG_KIND_TOPIC, SLICE_LIT("cleanup.policy"));
    struct slice policy = config_resolve_text(&chain, CONFIG_KIND_TOPIC, key->name);
    return (struct topic_retention){.cleanup_policy = config_normalize(key, policy, arena),
                                    .ms = limit_of(&chain, "retention.ms"),
                                    .bytes = limit_of(&chain, "retention.bytes")};
}

struct topic_retention view_default_retention(const struct view *v, struct arena *arena)
{
    return resolve(v, SLICE_LIT(""), arena); // no topic has this name
}

struct topic_retention view_retention(const struct view *v, const struct image_topic *topic,
                                      struct topic_retention defaults, struct arena *arena)
{
    struct slice name = topic_name(topic);
    return image_config(v->image, CONFIG_RESOURCE_TOPIC, name) ? resolve(v, name, arena) : defaults;
}

bool topic_retention_applies(struct topic_retention retention)
{
    struct slice policy = retention.cleanup_policy;
    return policy.len > 0 && memmem(policy.data, policy.len, "delete", strlen("delete")) != NULL;
}
