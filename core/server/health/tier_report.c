// SPDX-License-Identifier: Apache-2.0
// Joins the figures of the store, the uploader, the read cache and the local logs.
#include "core/server/health/tier_report.h"

#include "core/config/cleanup_pause.h"
#include "core/metadata/held_topics.h"
#include "core/metadata/image.h"
#include "core/metadata/tier_heads.h"
#include "core/server/broker/replica_sample.h"
#include "core/server/broker/tier/store_identity.h"
#include "core/server/partition/image_configs.h"
#include "core/server/tier/cache/remote_cache.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/replica_manager/topic_needs.h"
#include "core/server/tier/tier_figures.h"
#include "core/server/upkeep/tier/tier_resyncer.h"
#include "core/server/upkeep/upkeep.h"
#include "storage/store/store_stats.h"

#define ERROR_TEXTS_MAX 200 // in an outage, every partition has much the same one

struct collector {
    struct broker *broker;
    struct arena *arena;
    unsigned error_texts;
};

// A message may have been cut within a character, and strings on the wire must be UTF-8.
static struct slice keep_text(struct arena *arena, const char *text)
{
    char *copy = arena_printf(arena, "%s", text);
    bool valid = slice_is_utf8(slice_str(copy));
    for (char *c = copy; !valid && *c; c++)
        if ((unsigned char)*c >= 0x80)
            *c = '?';
    return slice_str(copy);
}

static struct slice error_of(struct collector *c, const struct tier_figures *f)
{
    if (f->status == TIER_NO_STORE && f->remote_objects > 0)
        return SLICE_LIT("the partition has remote records, but its leader has no store configured");
    if (f->status == TIER_NO_STORE && f->pending_segments > 0)
        return SLICE_LIT("segments wait for their upload, but the leader has no store configured");
    if (f->error[0] == '\0')
        return SLICE_NULL;
    return ++c->error_texts <= ERROR_TEXTS_MAX ? keep_text(c->arena, f->error)
                                               : SLICE_LIT("failed; ask for this topic alone to see why");
}

static void add_partition(struct collector *c, struct partition *p, partition_id index, tier_topic_report *t)
{
    static const char *const states[] = {
        [TIER_ON] = "tiered", [TIER_FROZEN] = "frozen", [TIER_NO_STORE] = "no store"};
    struct replica_sample local = replica_sample_one(c->broker, p);
    if (!local.measured) // a stalled disk may hold the lock that tier_figures_of needs
        return;
    struct tier_figures f;
    tier_figures_of(c->broker, p, &f);
    if (f.status == TIER_OFF)
        return;
    t->partitions[t->partitions_count++] = (tier_partition_report){.partition_index = index,
                                                                   .state = slice_str(states[f.status]),
                                                                   .log_start = local.log_start,
                                                                   .local_start = local.local_start,
                                                                   .high_watermark = local.high_watermark,
                                                                   .local_bytes = local.size,
                                                                   .remote_end = f.remote_end,
                                                                   .remote_bytes = f.remote_bytes,
                                                                   .remote_segments = f.remote_objects,
                                                                   .pending_bytes = f.pending_bytes,
                                                                   .pending_segments = f.pending_segments,
                                                                   .lag_ms = f.lag_ms,
                                                                   .missing_segments = f.missing_segments,
                                                                   .error = error_of(c, &f)};
}

static tier_topic_report describe_topic(struct collector *c, const struct held_topic *led,
                                        tier_partition_report *room)
{
    struct broker *b = c->broker;
    tier_topic_report t = {
        .name = topic_name(led->topic), .topic_id = topic_id(led->topic), .partitions = room};
    for (int32_t i = 0; i < led->count; i++) {
        struct partition *p = replica_manager_find(b->replicas, &t.topic_id, led->indexes[i]);
        if (p)
            add_partition(c, p, led->indexes[i], &t);
        partition_unref(p);
    }
    return t;
}

// A head outlasts the key while the tier is turned off, and after a restore of the metadata.
static bool is_tiered(const struct broker *b, const struct image *image, const struct image_topic *t)
{
    struct config_chain chain =
        image_configs(image, b->settings.config, b->settings.id, CONFIG_RESOURCE_TOPIC, topic_name(t));
    return config_resolve_bool(&chain, CONFIG_KIND_TOPIC, "remote.storage.enable") ||
           (b->store && tier_topic_has_head(image, t));
}

static void describe_store(struct broker *b, struct arena *arena, tier_report *out)
{
    struct store_stats stats;
    store_read_stats(b->store, &stats);
    out->location = keep_text(arena, store_location(b->store));
    out->failing = stats.failing || tier_removal_error_of(b, &stats.last_error, &stats.last_error_age_ms);
    out->last_error = stats.last_error_age_ms >= 0 ? keep_text(arena, stats.last_error.text) : SLICE_NULL;
    out->last_error_age_ms = stats.last_error_age_ms;
    out->cache_bytes = remote_cache_figures(b->env.remote).bytes;
    struct errmsg problem;
    out->store_id = b->store_identity ? (int64_t)store_identity_found(b->store_identity) : 0;
    out->blocked_replicas = tier_resyncer_failures(b->upkeep->resyncer, &problem);
    if ((b->store_identity && store_identity_is_wrong(b->store_identity, &problem)) ||
        out->blocked_replicas > 0) {
        out->failing = true;
        out->last_error = out->problem = keep_text(arena, problem.text);
        out->last_error_age_ms = 0;
    }
}

static void describe_cleanup(struct broker *b, const struct image *image, struct slice topic,
                             struct arena *arena, tier_report *out)
{
    struct config_chain chain =
        image_configs(image, b->settings.config, b->settings.id, CONFIG_RESOURCE_BROKER, SLICE_NULL);
    out->cleanup_paused = config_resolve_bool(&chain, CONFIG_KIND_BROKER, CLEANUP_PAUSED_KEY);
    struct held_topics held = held_topics_of(image, IMAGE_SET_REPLICA, b->settings.id, arena);
    for (int32_t i = 0; i < held.count; i++) {
        const struct image_topic *t = held.items[i].topic;
        bool counts = slice_is_null(topic) || slice_equal(topic, topic_name(t));
        const char *need = counts ? topic_unmet_need(&b->env, image, t) : NULL;
        if (need && out->unmet_topics++ == 0)
            out->unmet_need =
                slice_str(arena_printf(arena, SLICE_FMT ": %s", SLICE_ARG(topic_name(t)), need));
    }
}

tier_report tier_report_make(struct broker *b, const struct image *image, struct slice topic,
                             struct arena *arena)
{
    struct collector c = {.broker = b, .arena = arena};
    tier_report out = {.last_error_age_ms = -1};
    if (b->store)
        describe_store(b, arena, &out);
    describe_cleanup(b, image, topic, arena, &out);
    size_t led = (size_t)image_set_count(image, IMAGE_SET_LEADER, b->settings.id);
    tier_partition_report *room = NULL;
    struct held_topics held = held_topics_of(image, IMAGE_SET_LEADER, b->settings.id, arena);
    for (int32_t i = 0; i < held.count; i++) {
        const struct image_topic *t = held.items[i].topic;
        if ((!slice_is_null(topic) && !slice_equal(topic, topic_name(t))) || !is_tiered(b, image, t))
            continue;
        if (!room) {
            room = arena_alloc(arena, led * sizeof *room);
            out.topics = arena_alloc(arena, led * sizeof *out.topics);
        }
        tier_topic_report described = describe_topic(&c, &held.items[i], room);
        room += described.partitions_count;
        if (described.partitions_count > 0)
            out.topics[out.topics_count++] = described;
    }
    return out;
}
