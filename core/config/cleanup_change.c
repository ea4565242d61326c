// SPDX-License-Identifier: Apache-2.0
// Resolves a topic's configs before and after some edits, as a broker does, and compares what they keep.
#include "core/config/cleanup_change.h"

#include "core/config/cleanup_pause.h"
#include "core/config/cutoff_limit.h"
#include "core/config/tier_config.h"
#include "core/config/topic_config.h"

#define NO_LIMIT (-1)
#define MIN_ISR_KEY "min.insync.replicas"

// The topic keys that cleanup_change_add compares. The broker keys behind them come from the table of keys.
static const char *const topic_keys[] = {"cleanup.policy",          "retention.ms",
                                         "retention.bytes",         "local.retention.ms",
                                         "local.retention.bytes",   "min.compaction.lag.ms",
                                         "delete.retention.ms",     TIER_ENABLE_KEY,
                                         "remote.log.copy.disable", "unclean.leader.election.enable"};

bool cleanup_change_depends_on(struct slice name)
{
    for (size_t i = 0; i < sizeof topic_keys / sizeof *topic_keys; i++) {
        const struct config_key *key = config_find(CONFIG_KIND_TOPIC, slice_str(topic_keys[i]));
        if (slice_equal_str(name, key->name))
            return true;
        for (int k = 0; k < CONFIG_BROKER_KEYS_MAX && key->broker_keys[k]; k++)
            if (slice_equal_str(name, key->broker_keys[k]))
                return true;
    }
    return slice_equal_str(name, CLEANUP_PAUSED_KEY);
}

bool cleanup_change_is_possible(const struct config_edits *edits)
{
    for (size_t i = 0; i < edits->count; i++)
        if (cleanup_change_depends_on(edits->pairs[i].name) ||
            slice_equal_str(edits->pairs[i].name, MIN_ISR_KEY))
            return true;
    return false;
}

bool cleanup_change_is_only_min_isr(const struct config_edits *edits)
{
    for (size_t i = 0; i < edits->count; i++)
        if (cleanup_change_depends_on(edits->pairs[i].name))
            return false;
    return !edits->lifts_hold;
}

bool cleanup_change_names_cutoff_limit(const struct config_edits *edits)
{
    for (size_t i = 0; edits->layer != CONFIG_SOURCE_TOPIC && i < edits->count; i++)
        if (slice_equal_str(edits->pairs[i].name, CUTOFF_LIMIT_KEY))
            return true;
    return false;
}

// ---- resolving

struct settings {
    const struct config_synonym *items;
    size_t count;
    const struct config_edits *edits; // on top of them; NULL: none
};

struct layer {
    const struct settings *settings;
    enum config_source source;
};

static struct slice layer_get(const void *data, struct slice key)
{
    const struct layer *layer = data;
    const struct settings *s = layer->settings;
    for (size_t i = 0; s->edits && s->edits->layer == layer->source && i < s->edits->count; i++)
        if (slice_equal(s->edits->pairs[i].name, key))
            return s->edits->pairs[i].value;
    for (size_t i = 0; i < s->count; i++)
        if (s->items[i].source == layer->source && slice_equal(s->items[i].name, key))
            return s->items[i].value;
    return SLICE_NULL;
}

struct policy {
    struct topic_config topic;
    struct tier_config tier;
    int64_t age_ms, size_bytes; // the retention in effect; negative: none
    int64_t cutoff_limit;
    bool paused;
};

static struct policy resolve(const struct settings *s)
{
    const struct layer topic = {s, CONFIG_SOURCE_TOPIC};
    const struct layer broker = {s, CONFIG_SOURCE_DYNAMIC_BROKER};
    const struct layer cluster = {s, CONFIG_SOURCE_DYNAMIC_CLUSTER};
    struct config_values file;
    config_values_init(&file);
    for (size_t i = 0; i < s->count; i++)
        if (s->items[i].source == CONFIG_SOURCE_FILE && !slice_is_null(s->items[i].value))
            config_values_set(&file, s->items[i].name, s->items[i].value, CONFIG_FROM_FILE, 0);
    const struct config_chain chain = {.resource = {layer_get, &topic},
                                       .broker = {layer_get, &broker},
                                       .cluster = {layer_get, &cluster},
                                       .file = &file};
    struct policy p = {.paused = config_resolve_bool(&chain, CONFIG_KIND_BROKER, CLEANUP_PAUSED_KEY)};
    p.cutoff_limit = config_resolve_long(&chain, CONFIG_KIND_BROKER, CUTOFF_LIMIT_KEY);
    topic_config_resolve(&chain, &p.topic);
    tier_config_resolve(&chain, &p.tier);
    p.age_ms = p.topic.cleanup_delete ? p.topic.retention_ms : NO_LIMIT;
    p.size_bytes = p.topic.cleanup_delete ? p.topic.retention_bytes : NO_LIMIT;
    config_values_fini(&file);
    return p;
}

// ---- comparing

static bool is_lower(int64_t limit, int64_t other)
{
    return limit >= 0 && (other < 0 || limit < other);
}

static void add_limit(struct cleanup_limit *limit, int64_t before, int64_t after, bool resumes)
{
    if (before < 0 || before > limit->former)
        limit->former = before < 0 ? INT64_MAX : before;
    bool lowered = is_lower(after, before);
    if (!lowered && !(resumes && after >= 0))
        return;
    if (!limit->applies || after < limit->value)
        limit->value = after;
    limit->applies = true;
    limit->lowered |= lowered;
}

static void add_min_isr(struct min_isr_change *change, int32_t before, int32_t after)
{
    if (after <= before)
        return;
    if (change->after == 0 || before < change->before)
        change->before = before;
    if (after > change->after)
        change->after = after;
}

// A local limit that only follows the total one is no change of its own.
static bool shortens_local_tier(const struct policy *before, const struct policy *after)
{
    return (is_lower(after->tier.local_retention_ms, before->tier.local_retention_ms) &&
            is_lower(after->tier.local_retention_ms, after->age_ms)) ||
           (is_lower(after->tier.local_retention_bytes, before->tier.local_retention_bytes) &&
            is_lower(after->tier.local_retention_bytes, after->size_bytes));
}

void cleanup_change_add(struct cleanup_change *change, const struct config_edits *edits,
                        const struct config_synonym *settings, size_t settings_count)
{
    const struct policy before = resolve(&(struct settings){settings, settings_count, NULL});
    const struct policy after = resolve(&(struct settings){settings, settings_count, edits});
    bool resumes = (before.paused || edits->lifts_hold) && !after.paused;
    add_limit(&change->age, before.age_ms, after.age_ms, resumes);
    add_limit(&change->size, before.size_bytes, after.size_bytes, resumes);
    add_min_isr(&change->min_isr, before.topic.min_insync_replicas, after.topic.min_insync_replicas);
    change->by_default = edits->layer != CONFIG_SOURCE_TOPIC;
    change->tiered |= before.tier.enabled || after.tier.enabled;
    change->was_compacted |= before.topic.cleanup_compact;
    if (after.topic.cleanup_compact) {
        change->starts_compaction |= !before.topic.cleanup_compact;
        change->hastens_compaction |=
            after.topic.min_compaction_lag_ms < before.topic.min_compaction_lag_ms ||
            after.topic.delete_retention_ms < before.topic.delete_retention_ms;
    }
    change->drops_remote_tier |= before.tier.enabled && !after.tier.enabled;
    change->shortens_local_tier |= after.tier.enabled && shortens_local_tier(&before, &after);
    change->elects_unclean |= after.topic.unclean_election && !before.topic.unclean_election;
}

bool cleanup_change_keeps_less(const struct cleanup_change *change)
{
    return change->age.lowered || change->size.lowered || change->starts_compaction ||
           change->hastens_compaction || change->drops_remote_tier || change->shortens_local_tier;
}

int64_t cleanup_change_cutoff_limit(const struct config_edits *edits, const struct config_synonym *settings,
                                    size_t settings_count)
{
    return resolve(&(struct settings){settings, settings_count, edits}).cutoff_limit;
}
