// SPDX-License-Identifier: Apache-2.0
// Resolves the group coordinator's settings from the configuration file and the image.
#include "core/group/settings.h"

#include <stdio.h>

#include "core/config/check.h"
#include "core/config/resolve.h"
#include "core/group/names.h"
#include "core/metadata/formatted_defaults.h"
#include "core/metadata/release.h"

#define MINUTE_MS 60000

struct resource {
    const struct image *image;
    int8_t type;
    struct slice name; // a group, a node id, or empty for the cluster's defaults
};

static struct slice dynamic_value(const void *data, struct slice key)
{
    const struct resource *r = data;
    return image_config_value(r->image, r->type, r->name, key);
}

// What a config chain points to.
struct layers {
    char id[16];
    struct resource group, broker, cluster;
};

static struct config_chain chain_of(const struct shard *s, struct slice group_id, struct layers *l)
{
    (void)snprintf(l->id, sizeof l->id, "%d", s->broker);
    l->group = (struct resource){s->image, CONFIG_RESOURCE_GROUP, group_id};
    l->broker = (struct resource){s->image, CONFIG_RESOURCE_BROKER, slice_str(l->id)};
    l->cluster = (struct resource){s->image, CONFIG_RESOURCE_BROKER, SLICE_LIT("")};
    return (struct config_chain){.resource = {slice_is_null(group_id) ? NULL : dynamic_value, &l->group},
                                 .broker = {dynamic_value, &l->broker},
                                 .cluster = {dynamic_value, &l->cluster},
                                 .file = s->config};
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
    struct layers layers;
    struct config_chain c = chain_of(s, SLICE_NULL, &layers);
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
        .retention_is_set = config_is_set(&c, CONFIG_KIND_BROKER, "offsets.retention.minutes"),
        .retention_check_ms =
            config_resolve_long(&c, CONFIG_KIND_BROKER, "offsets.retention.check.interval.ms"),
    };
    share_broker_settings_read(s->image, s->config, s->broker, &out->share);
    read_assignors(config_resolve_text(&c, CONFIG_KIND_BROKER, "group.consumer.assignors"), out);
}

bool group_history_is_kept(const struct shard *s)
{
    struct layers layers;
    struct config_chain c = chain_of(s, SLICE_NULL, &layers);
    return cluster_undo_ms(s->image, config_resolve_text(&c, CONFIG_KIND_BROKER, UNDO_TIME_KEY)) > 0 &&
           !cluster_runs_kafka(s->image);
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

// A group's own value is clamped to the broker's bounds, which may have changed since. `min` may be NULL.
static int32_t bounded(const struct config_chain *c, const char *key, const char *min, const char *max)
{
    int32_t n = (int32_t)config_resolve_long(c, CONFIG_KIND_GROUP, key);
    override(&n, dynamic_value(c->resource.data, slice_str(key)), min ? number(c, min) : 0,
             max ? number(c, max) : INT32_MAX);
    return n;
}

void streams_settings_read(const struct shard *s, struct slice group_id, struct streams_settings *out)
{
    struct layers layers;
    struct config_chain c = chain_of(s, group_id, &layers);
    out->size_max = number(&c, "group.streams.max.size");
    out->session_timeout_ms =
        bounded(&c, "streams.session.timeout.ms", "group.streams.min.session.timeout.ms",
                "group.streams.max.session.timeout.ms");
    out->heartbeat_interval_ms =
        bounded(&c, "streams.heartbeat.interval.ms", "group.streams.min.heartbeat.interval.ms",
                "group.streams.max.heartbeat.interval.ms");
    out->assignment_interval_ms =
        bounded(&c, "streams.assignment.interval.ms", "group.streams.min.assignment.interval.ms",
                "group.streams.max.assignment.interval.ms");
    out->standby_replicas =
        bounded(&c, "streams.num.standby.replicas", NULL, "group.streams.max.standby.replicas");
    out->task_offset_interval_ms =
        bounded(&c, "streams.task.offset.interval.ms", "group.streams.min.task.offset.interval.ms", NULL);
    out->acceptable_recovery_lag =
        config_resolve_long(&c, CONFIG_KIND_GROUP, "streams.acceptable.recovery.lag");
    text_set(&out->required_tags,
             config_resolve_text(&c, CONFIG_KIND_GROUP, "streams.rack.aware.assignment.tags"));

    const struct config_key *delay =
        config_find(CONFIG_KIND_GROUP, SLICE_LIT("streams.initial.rebalance.delay.ms"));
    struct config_answer answer;
    config_resolve(&c, delay, slice_str(delay->name), &answer);
    out->initial_delay_ms = bounded(&c, delay->name, NULL, NULL);
    out->initial_delay_is_set = answer.source != CONFIG_SOURCE_DEFAULT;
}

static bool protocol_is_listed(const struct config_values *config, const char *protocol)
{
    struct slice list =
        config ? config_values_get(config, "group.coordinator.rebalance.protocols") : SLICE_NULL;
    bool listed = slice_is_null(list);
    for (struct slice name; !listed && config_list_next(&list, &name);)
        listed = text_equal_fold(name, protocol);
    return listed;
}

bool group_consumer_protocol_enabled(const struct image *image, const struct config_values *config)
{
    return protocol_is_listed(config, "consumer") &&
           image_feature_level(image, SLICE_LIT("group.version")) >= 1;
}

bool group_streams_enabled(const struct image *image, const struct config_values *config, struct errmsg *why)
{
    const char *remedy = NULL;
    if (image_feature_level(image, SLICE_LIT("streams.version")) < 1)
        remedy = "Turn them on with: kraft-admin features set --feature streams.version=1";
    else if (!protocol_is_listed(config, "streams"))
        remedy = "Add streams to group.coordinator.rebalance.protocols.";
    if (remedy)
        (void)err_set(why, ERR_UNSUPPORTED, "Streams groups are turned off. %s", remedy);
    return !remedy;
}
