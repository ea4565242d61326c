// SPDX-License-Identifier: Apache-2.0
// Makes a topic's rules from the image and the broker's configuration.
#include "core/server/partition/topic_rules.h"

#include <stdio.h>
#include "core/base/mem.h"
#include "core/config/check.h"
#include "core/config/cleanup_pause.h"
#include "core/config/topic_config.h"
#include "core/controller/loss/restores.h"
#include "core/metadata/backup_restores.h"
#include "core/metadata/delta.h"
#include "core/metadata/image.h"
#include "core/metadata/min_isr.h"
#include "core/metadata/mirror/mirrors.h"
#include "core/metadata/private_state.h"
#include "core/metadata/topic_name.h"
#include "core/server/partition/broker_env.h"
#include "core/server/partition/image_configs.h"
#include "core/metadata/cleanup_hold.h"

_Static_assert(TOPIC_CODEC_NONE == (int)CODEC_NONE && TOPIC_CODEC_GZIP == (int)CODEC_GZIP &&
                   TOPIC_CODEC_SNAPPY == (int)CODEC_SNAPPY && TOPIC_CODEC_LZ4 == (int)CODEC_LZ4 &&
                   TOPIC_CODEC_ZSTD == (int)CODEC_ZSTD,
               "both lists have the numbers of the batch attributes");

static struct throttled_partitions throttled(const struct image *image, struct slice topic, const char *key,
                                             broker_id self)
{
    return throttled_partitions_parse(image_config_value(image, CONFIG_RESOURCE_TOPIC, topic, slice_str(key)),
                                      self);
}

// Internal topics are still compacted: their coordinators read only the last value of a key.
static void pause_cleanup(struct slice topic, struct log_config *log)
{
    log->retention_ms = log->retention_bytes = -1;
    if (!topic_name_is_internal(topic))
        log->min_compaction_lag_ms = INT64_MAX;
}

static bool is_restored(const struct image *image, struct slice name)
{
    const struct image_topic *t = image_topic_named(image, name);
    return t != NULL && restores_hold_topic(image, topic_id(t));
}

static bool is_from_backup(const struct image *image, struct slice name)
{
    const struct image_topic *t = image_topic_named(image, name);
    return t != NULL && backup_restore_of(image, topic_id(t)).phase != BACKUP_RESTORE_NONE;
}

// A restore goes on at the end of the log, so it would not miss what retention had deleted meanwhile.
static bool has_cleanup_hold(const struct image *image, struct slice name)
{
    const struct image_topic *t = image_topic_named(image, name);
    return t != NULL && (cleanup_hold_covers(image, topic_id(t)) ||
                         backup_restore_is_unfinished(backup_restore_of(image, topic_id(t))));
}

// Otherwise a copy could delete what its source still has.
static bool follows_source_start(const struct image *image, struct slice name)
{
    const struct image_topic *t = mirror_count(image) > 0 ? image_topic_named(image, name) : NULL;
    struct mirrored_topic origin;
    struct mirror m;
    return t != NULL && mirrored_topic_of(image, topic_id(t), &origin) && !origin.promoted &&
           mirror_find(image, origin.mirror, &m) && !m.keep;
}

bool topic_has_own_sync(const struct image *image, struct slice topic)
{
    struct slice text = image_config_value(image, CONFIG_RESOURCE_TOPIC, topic, SLICE_LIT("flush.messages"));
    int64_t messages;
    return text.len > 0 && config_read_long(text, &messages) && messages == 1;
}

static int is_of_synced_topic(const struct image_config *c, void *image)
{
    return c->type == CONFIG_RESOURCE_TOPIC && topic_has_own_sync(*(const struct image **)image, c->name);
}

// Whether some topic syncs each write, or a new one would.
static bool syncs_any_topic(const struct image *image, struct config_chain chain)
{
    chain.resource = (struct config_layer){0};
    return config_resolve_long(&chain, CONFIG_KIND_TOPIC, "flush.messages") == 1 ||
           image_config_each(image, is_of_synced_topic, (void *)&image) != 0;
}

// If a power cut left a partition ahead of the coordinator, that would give a producer's epoch out again. The
// next transaction's records would then pass for retries, and its marker would commit the unfinished one.
// If it took the offsets of a transaction and left its records, the input would be processed twice. A cluster
// that has never had a transaction does not pay for that. A flush key on these two topics is no way out: the
// records at stake are those of other topics.
static bool must_keep_up_with_synced_topics(const struct image *image, const struct config_chain *chain,
                                            struct slice topic)
{
    bool holds_txn_offsets = slice_equal_str(topic, TOPIC_CONSUMER_OFFSETS) &&
                             image_topic_named(image, SLICE_LIT(TOPIC_TRANSACTION_STATE)) != NULL;
    return (slice_equal_str(topic, TOPIC_TRANSACTION_STATE) || holds_txn_offsets) &&
           syncs_any_topic(image, *chain);
}

// The broker keys that topic_rules_make and topic_unmet_need read.
static bool is_inherited(struct slice name)
{
    static const char *const direct[] = {"producer.id.expiration.ms", CLEANUP_PAUSED_KEY,
                                         "log.cleaner.threads"};
    for (size_t i = 0; i < sizeof direct / sizeof *direct; i++)
        if (slice_equal_str(name, direct[i]))
            return true;
    for (const struct config_key *k = NULL; (k = config_key_next(CONFIG_KIND_TOPIC, k)) != NULL;)
        for (int i = 0; i < CONFIG_BROKER_KEYS_MAX && k->broker_keys[i]; i++)
            if (slice_equal_str(name, k->broker_keys[i]))
                return true;
    return false;
}

static bool inherited_key_differs(const struct image_config *c, const struct image *other)
{
    for (int32_t i = 0; c && i < c->entries_count; i++) {
        const struct image_config_entry *e = &c->entries[i];
        struct slice value = other ? image_config_value(other, c->type, c->name, e->key) : SLICE_NULL;
        if ((slice_is_null(value) || !slice_equal(value, e->value)) && is_inherited(e->key))
            return true;
    }
    return false;
}

bool topic_rules_inherit_change(const struct image_delta *delta, const struct delta_config *c, broker_id self)
{
    char own[16];
    (void)snprintf(own, sizeof own, "%d", self);
    struct private_section section;
    if (private_section_parse(PRIVATE_HOLD, c->type, c->name, &section))
        return true;
    if (private_section_parse(PRIVATE_DERIVED_CONFIGS, c->type, c->name, &section))
        return !delta->from || min_isr_goes_by_factor(delta->from) != min_isr_goes_by_factor(delta->to);
    return c->type == CONFIG_RESOURCE_BROKER && (c->name.len == 0 || slice_equal_str(c->name, own)) &&
           (inherited_key_differs(c->after, delta->from) || inherited_key_differs(c->before, delta->to));
}

struct topic_rules *topic_rules_make(const struct image *image, const struct broker_settings *s,
                                     struct slice topic)
{
    struct topic_config c;
    struct config_chain chain = image_configs(image, s->config, s->id, CONFIG_RESOURCE_TOPIC, topic);
    topic_config_resolve(&chain, &c);
    struct log_config log;
    log_config_defaults(&log);
    log.segment_bytes = c.segment_bytes;
    log.segment_ms = c.segment_ms;
    log.segment_jitter_ms = c.segment_jitter_ms;
    log.index_bytes_max = c.segment_index_bytes;
    log.index_interval_bytes = c.index_interval_bytes;
    log.retention_bytes = c.retention_bytes;
    log.retention_ms = c.retention_ms;
    log.retention_is_default = !config_is_set(&chain, CONFIG_KIND_TOPIC, "retention.ms");
    log.flush_messages = must_keep_up_with_synced_topics(image, &chain, topic) ? 1 : c.flush_messages;
    log.flush_ms = c.flush_ms;
    log.file_delete_delay_ms = c.file_delete_delay_ms;
    log.producer_expiration_ms = config_resolve_long(&chain, CONFIG_KIND_BROKER, "producer.id.expiration.ms");
    log.preallocate = c.preallocate;
    log.cleanup_delete = c.cleanup_delete;
    log.cleanup_compact = c.cleanup_compact;
    log.delete_retention_ms = c.delete_retention_ms;
    log.min_compaction_lag_ms = c.min_compaction_lag_ms;
    log.max_compaction_lag_ms = c.max_compaction_lag_ms;
    log.min_cleanable_ratio = c.min_cleanable_ratio;
    if (c.cleanup_compact && c.max_compaction_lag_ms < c.segment_ms) {
        log.segment_ms = c.max_compaction_lag_ms; // only closed segments are compacted
    }
    struct topic_rules *r = mem_zalloc(sizeof *r);
    atomic_init(&r->refs, 1);
    tier_config_resolve(&chain, &r->tier);
    bool held = is_restored(image, topic);
    bool paused = held || config_resolve_bool(&chain, CONFIG_KIND_BROKER, CLEANUP_PAUSED_KEY);
    r->is_from_backup = is_from_backup(image, topic);
    if (paused || has_cleanup_hold(image, topic))
        pause_cleanup(topic, &log);
    // A tiered topic from a backup may be larger than the disk. Local retention deletes no record, so it goes
    // on in such a topic.
    if (held || (paused && !r->is_from_backup))
        r->tier.local_retention_ms = r->tier.local_retention_bytes = -1;
    if (held) // the operator may yet take the copy back
        r->tier.frozen = r->tier.enabled;
    if (follows_source_start(image, topic))
        log.retention_ms = log.retention_bytes = -1;
    r->log = log_config_new(&log);
    r->tier.enabled = r->tier.enabled && !topic_name_is_internal(topic);
    bool by_factor =
        chain.min_isr_by_factor && !config_is_set(&chain, CONFIG_KIND_TOPIC, "min.insync.replicas");
    r->min_isr = by_factor ? MIN_ISR_BY_FACTOR : c.min_insync_replicas;
    r->throttled_leaders = throttled(image, topic, "leader.replication.throttled.replicas", s->id);
    r->throttled_followers = throttled(image, topic, "follower.replication.throttled.replicas", s->id);
    r->batches =
        (struct validate_rules){.producer_codec = c.codec == TOPIC_CODEC_PRODUCER,
                                .codec = c.codec == TOPIC_CODEC_PRODUCER ? CODEC_NONE : (enum codec)c.codec,
                                .level = c.codec_level,
                                .timestamp = c.append_time ? TIMESTAMP_APPEND : TIMESTAMP_CREATE,
                                .before_ms_max = c.timestamp_before_ms,
                                .after_ms_max = c.timestamp_after_ms,
                                .compacted = c.cleanup_compact,
                                .batch_bytes_max = (uint32_t)c.message_bytes_max,
                                .record_bytes_max = (uint32_t)c.unpacked_bytes_max};
    return r;
}

struct topic_rules *topic_rules_ref(struct topic_rules *r)
{
    (void)atomic_fetch_add_explicit(&r->refs, 1, memory_order_relaxed);
    return r;
}

void topic_rules_unref(struct topic_rules *r)
{
    if (r != NULL && atomic_fetch_sub_explicit(&r->refs, 1, memory_order_acq_rel) == 1) {
        log_config_unref(r->log);
        mem_free(r->throttled_leaders.indexes);
        mem_free(r->throttled_followers.indexes);
        mem_free(r);
    }
}
