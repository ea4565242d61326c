// SPDX-License-Identifier: Apache-2.0
// Builds configuration chains over an image.
#include "core/server/partition/image_configs.h"

#include <stdio.h>

#include "core/metadata/cluster_defaults.h"
#include "core/metadata/min_isr.h"

static struct slice get_entry(const void *data, struct slice key)
{
    const struct image_config *c = data;
    int32_t low = 0, high = c->entries_count;
    while (low < high) {
        int32_t mid = low + (high - low) / 2;
        int cmp = slice_compare(c->entries[mid].key, key);
        if (cmp == 0)
            return c->entries[mid].value;
        if (cmp < 0)
            low = mid + 1;
        else
            high = mid;
    }
    return SLICE_NULL;
}

static struct config_layer layer_of(const struct image_config *c)
{
    return c ? (struct config_layer){get_entry, c} : (struct config_layer){NULL, NULL};
}

// A config has one value for the topic, so its first partition speaks for all. A topic that does not exist
// yet is taken to get a replica on each broker.
static const char *min_isr_by_factor(const struct image *image, struct slice name)
{
    const struct image_topic *t = name.len > 0 ? image_topic_named(image, name) : NULL;
    const struct image_partition *p = t ? topic_partition(t, 0) : NULL;
    int32_t replicas = p ? p->replicas_count - p->adding_count : image_broker_count(image);
    return min_isr_asked(MIN_ISR_BY_FACTOR, replicas) > 1 ? "2" : "1";
}

struct config_chain image_configs(const struct image *image, const struct config_values *file, node_id id,
                                  int8_t type, struct slice name)
{
    struct config_chain chain = {.file = file};
    if (!image)
        return chain;
    char broker[16];
    (void)snprintf(broker, sizeof broker, "%d", id);
    chain.broker = layer_of(image_config(image, CONFIG_RESOURCE_BROKER, slice_str(broker)));
    chain.cluster = layer_of(image_config(image, CONFIG_RESOURCE_BROKER, SLICE_LIT("")));
    const struct image_broker *self = image_broker(image, id);
    if (self ? cluster_defaults_bind(self) : type == CONFIG_RESOURCE_TOPIC && cluster_defaults_exist(image)) {
        chain.stored = layer_of(private_state_section(image, PRIVATE_TOPIC_DEFAULTS));
        chain.retained =
            layer_of(self ? private_section_entries(image, retained_defaults_section(id)) : NULL);
        chain.stored_before_0_8 = self && cluster_defaults_bound_before_0_8(self);
    }
    if (type != CONFIG_RESOURCE_BROKER)
        chain.resource = layer_of(image_config(image, type, name));
    if (type == CONFIG_RESOURCE_TOPIC && min_isr_goes_by_factor(image))
        chain.min_isr_by_factor = min_isr_by_factor(image, name);
    return chain;
}
