// SPDX-License-Identifier: Apache-2.0
// Finds the copied offsets beyond a fork. A client's commit after the promotion has no origin, and stays.
#include "core/group/promoted_offsets.h"

#include "core/metadata/mirrors.h"

// -1 unless the offset is a copy, and the promotion has not waited for the source's records.
static log_offset limit_of(const struct image *image, const struct committed_offset *o)
{
    struct mirrored_topic topic;
    if (o->origin.on_copy || o->offset != o->origin.copied || !mirrored_topic_of(image, o->topic_id, &topic))
        return -1;
    if (topic.promotion != PROMOTION_FORCED && topic.promotion != PROMOTION_DRILL)
        return -1;
    return mirrored_partition_of(image, o->topic_id, &topic, o->partition).fork_offset;
}

// A later record would outweigh the transaction's.
static bool is_pending(struct group *g, struct slice topic, partition_id index)
{
    LIST_FOR_EACH(it, &g->pending)
    {
        if (offsets_find(hmap_get(&LIST_ENTRY(it, struct pending_offsets, of_group)->topics, topic), index))
            return true;
    }
    return false;
}

static void set_back(struct group *g, struct slice topic, const struct committed_offset *o, log_offset fork)
{
    struct arena *arena = &g->shard->scratch;
    struct kp_offset_commit_value value = {
        .offset = fork,
        .leader_epoch = -1,
        .metadata = o->metadata.len > 0 ? arena_dup_slice(arena, o->metadata) : SLICE_LIT(""),
        .commit_timestamp = g->shard->wall,
        .expire_timestamp = -1,
        .topic_id = o->topic_id};
    kp_tag_add_offset_origin(&value.unknown_tags, (struct offset_origin){.copied = fork}, arena);
    offsets_write(g, arena_dup_slice(arena, topic), o->partition, &value);
    journal_boundary(&g->shard->journal);
}

void promoted_offsets_limit(struct group *g)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&g->offsets, &at));) {
        const struct topic_offsets *t = slot->value;
        for (int32_t i = 0; i < t->count; i++) {
            const struct committed_offset *o = &t->items[i];
            log_offset fork = limit_of(g->shard->image, o);
            if (fork >= 0 && o->offset > fork && !is_pending(g, t->name, o->partition))
                set_back(g, t->name, o, fork);
        }
    }
}
