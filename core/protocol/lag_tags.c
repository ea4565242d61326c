// SPDX-License-Identifier: Apache-2.0
// The layouts of the tags about lag: a big-endian int64, and a DescribeBrokerStats response with one group.
#include "core/protocol/lag_tags.h"

#include "core/base/bytes.h"

static void add_figure(struct kp_unknown_tags *tags, uint32_t tag, int64_t figure, struct arena *arena)
{
    uint8_t value[sizeof figure];
    bytes_store_be64(value, (uint64_t)figure);
    kp_tag_add(tags, tag, slice_of(value, sizeof value), arena);
}

static int64_t get_figure(const struct kp_unknown_tags *tags, uint32_t tag)
{
    struct slice value = kp_tag_get(tags, tag);
    return value.len >= sizeof(int64_t) ? (int64_t)bytes_load_be64(value.data) : -1;
}

void kp_tag_add_progress(struct kp_unknown_tags *tags, int64_t per_hour, struct arena *arena)
{
    add_figure(tags, KP_TAG_PROGRESS, per_hour, arena);
}

int64_t kp_tag_get_progress(const struct kp_unknown_tags *tags)
{
    return get_figure(tags, KP_TAG_PROGRESS);
}

void kp_tag_add_commit_interval(struct kp_unknown_tags *tags, int64_t ms, struct arena *arena)
{
    add_figure(tags, KP_TAG_COMMIT_INTERVAL, ms, arena);
}

int64_t kp_tag_get_commit_interval(const struct kp_unknown_tags *tags)
{
    return get_figure(tags, KP_TAG_COMMIT_INTERVAL);
}

void kp_tag_add_waited(struct kp_unknown_tags *tags, int64_t ms, struct arena *arena)
{
    add_figure(tags, KP_TAG_WAITED, ms, arena);
}

int64_t kp_tag_get_waited(const struct kp_unknown_tags *tags)
{
    return get_figure(tags, KP_TAG_WAITED);
}

void kp_tag_add_rebalances(struct kp_unknown_tags *tags, struct kp_describe_broker_stats_response_group row,
                           struct arena *arena)
{
    const struct kp_message_type *type = &kp_describe_broker_stats_response_type;
    struct kp_describe_broker_stats_response stats;
    kp_describe_broker_stats_response_init(&stats);
    stats.groups = &row;
    stats.groups_count = 1;
    size_t size = kp_message_size(type, &stats, 0);
    uint8_t *bytes = arena_alloc(arena, size);
    if (kp_message_encode_into(type, &stats, bytes, 0) == 0)
        kp_tag_add(tags, KP_TAG_REBALANCES, slice_of(bytes, size), arena);
}

const struct kp_describe_broker_stats_response_group *
kp_tag_get_rebalances(const struct kp_unknown_tags *tags, struct arena *arena)
{
    struct slice value = kp_tag_get(tags, KP_TAG_REBALANCES);
    struct kp_describe_broker_stats_response stats;
    struct kp_reader reader;
    if (value.len == 0)
        return NULL;
    kp_reader_init(&reader, value, arena, NULL);
    if (kp_describe_broker_stats_response_decode(&stats, &reader, 0) != 0 || stats.groups_count != 1)
        return NULL;
    return stats.groups;
}
