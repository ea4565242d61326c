// SPDX-License-Identifier: Apache-2.0
// Resolves the group coordinator's settings from the configuration file and the image.
#include "core/group/settings.h"

#include <stdio.h>

#include "core/config/check.h"
#include "core/config/resolve.h"
#include "core/group/names.h"
#include "core/metadata/image.h"

#define MINUTE_MS 60000

struct broker_resource {
    const struct image *image;
    struct slice name; // node id, or empty for the cluster's defaults
};

static struct slice dynamic_value(const void *data, struct slice key)
{
    const struct broker_resource *r = data;
    return image_config_value(r->image, CONFIG_RESOURCE_BROKER, r->name, key);
}

static int32_t number(const struct config_chain *chain, const char *key)
{
    return (int32_t)config_resolve_long(chain, CONFIG_KIND_BROKER, key);
}

static void read_assignors(struct slice list, struct group_settings *out)
{
    for (struct slice name; config_list_next(&list, &name);) {
        const struct assignor *a = assignor_find(name);
        if (a && group_settings_assignor(out, slice_str(a->name)) < 0)
            out->assignors[out->assignors_count++] = a;
    }
    if (out->assignors_count == 0)
        out->assignors[out->assignors_count++] = &assignor_uniform;
}

void group_settings_read(const struct shard *s, struct group_settings *out)
{
    char id[16];
    (void)snprintf(id, sizeof id, "%d", s->broker);
    struct broker_resource broker = {s->image, slice_str(id)};
    struct broker_resource cluster = {s->image, SLICE_LIT("")};
    struct config_chain c = {
        .broker = {dynamic_value, &broker}, .cluster = {dynamic_value, &cluster}, .file = s->config};
    struct slice policy = config_resolve_text(&c, CONFIG_KIND_BROKER, "group.consumer.migration.policy");
    bool both_ways = text_equal_fold(policy, "bidirectional");
    *out = (struct group_settings){
        .classic_size_max = number(&c, "group.max.size"),
        .initial_delay_ms = number(&c, "group.initial.rebalance.delay.ms"),
        .session_timeout_ms_min = number(&c, "group.min.session.timeout.ms"),
        .session_timeout_ms_max = number(&c, "group.max.session.timeout.ms"),
        .consumer_size_max = number(&c, "group.consumer.max.size"),
        .regex_refresh_ms = number(&c, "group.consumer.regex.refresh.interval.ms"),
        .consumer = {number(&c, "group.consumer.session.timeout.ms"),
                     number(&c, "group.consumer.heartbeat.interval.ms"),
                     number(&c, "group.consumer.assignment.interval.ms")},
        .consumer_min = {number(&c, "group.consumer.min.session.timeout.ms"),
                         number(&c, "group.consumer.min.heartbeat.interval.ms"),
                         number(&c, "group.consumer.min.assignment.interval.ms")},
        .consumer_max = {number(&c, "group.consumer.max.session.timeout.ms"),
                         number(&c, "group.consumer.max.heartbeat.interval.ms"),
                         number(&c, "group.consumer.max.assignment.interval.ms")},
        .may_upgrade = both_ways || text_equal_fold(policy, "upgrade"),
        .may_downgrade = both_ways || text_equal_fold(policy, "downgrade"),
        .metadata_bytes_max = number(&c, "offset.metadata.max.bytes"),
        .retention_ms = (int64_t)number(&c, "offsets.retention.minutes") * MINUTE_MS,
        .retention_check_ms =
            config_resolve_long(&c, CONFIG_KIND_BROKER, "offsets.retention.check.interval.ms"),
    };
    share_broker_settings_read(s->image, s->config, s->broker, &out->share);
    read_assignors(config_resolve_text(&c, CONFIG_KIND_BROKER, "group.consumer.assignors"), out);
}

// The broker's bounds may have changed since the value was set, so it is clamped.
static void override(int32_t *setting, struct slice value, int32_t min, int32_t max)
{
    int64_t n;
    if (config_read_long(value, &n))
        *setting = n < min ? min : n > max ? max : (int32_t)n;
}

struct consumer_settings group_settings_for(const struct group_settings *settings, const struct image *image,
                                            struct slice group_id)
{
    struct consumer_settings out = settings->consumer;
    const struct consumer_settings *min = &settings->consumer_min;
    const struct consumer_settings *max = &settings->consumer_max;
    const struct image_config *own = image_config(image, CONFIG_RESOURCE_GROUP, group_id);
    for (int32_t i = 0; own && i < own->entries_count; i++) {
        const struct image_config_entry *e = &own->entries[i];
        if (slice_equal_str(e->key, "consumer.session.timeout.ms"))
            override(&out.session_timeout_ms, e->value, min->session_timeout_ms, max->session_timeout_ms);
        else if (slice_equal_str(e->key, "consumer.heartbeat.interval.ms"))
            override(&out.heartbeat_interval_ms, e->value, min->heartbeat_interval_ms,
                     max->heartbeat_interval_ms);
        else if (slice_equal_str(e->key, "consumer.assignment.interval.ms"))
            override(&out.assignment_interval_ms, e->value, min->assignment_interval_ms,
                     max->assignment_interval_ms);
    }
    return out;
}

int32_t group_settings_assignor(const struct group_settings *settings, struct slice name)
{
    for (int32_t i = 0; i < settings->assignors_count; i++)
        if (slice_equal_str(name, settings->assignors[i]->name))
            return i;
    return -1;
}

bool group_consumer_protocol_enabled(const struct image *image, const struct config_values *config)
{
    struct slice list =
        config ? config_values_get(config, "group.coordinator.rebalance.protocols") : SLICE_NULL;
    bool listed = slice_is_null(list);
    for (struct slice name; !listed && config_list_next(&list, &name);)
        listed = text_equal_fold(name, "consumer");
    return listed && image_feature_level(image, SLICE_LIT("group.version")) >= 1;
}
