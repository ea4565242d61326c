// SPDX-License-Identifier: Apache-2.0
// Compares a group's offsets with the forks and cuts of their partitions.
#include "core/group/mirror/switched_offsets.h"

#include "core/metadata/mirror/mirror_switches.h"
#include "core/metadata/mirror/mirrors.h"

bool switched_offsets_come_late(const struct image *image, const struct image_topic *t,
                                const struct kp_unknown_tags *tags)
{
    struct uuid meant;
    struct mirrored_topic copy;
    if (!kp_tag_get_copy_id(tags, &meant))
        return false;
    return !uuid_equal(meant, topic_id(t)) || !mirrored_topic_of(image, meant, &copy) || copy.promoted;
}

bool switched_offsets_rewind(const struct image *image, const struct kp_unknown_tags *tags)
{
    struct uuid id;
    struct mirrored_topic copy;
    struct mirror m;
    if (!kp_tag_get_copy_id(tags, &id) || !image_topic(image, id) || !mirrored_topic_of(image, id, &copy))
        return false;
    for (partition_id i = 0; i < topic_partition_count(image_topic(image, id)); i++)
        if (mirrored_partition_of(image, id, &copy, i).mode == MIRROR_MODE_WAITING)
            return true;
    return mirror_find(image, copy.mirror, &m) && mirror_switch_of(image, &m).phase == SWITCH_REWINDING;
}

// A client's commit after a promotion has no origin.
static bool is_copy(const struct committed_offset *o)
{
    return !o->origin.on_copy && o->offset == o->origin.copied;
}

// Writes the stored offset again, at most as `limit`. That also outweighs the offsets of open transactions.
static void set_back(struct group *g, struct slice topic, partition_id index, log_offset limit)
{
    struct arena *arena = &g->shard->scratch;
    const struct committed_offset *o = offsets_find(hmap_get(&g->offsets, topic), index);
    struct kp_offset_commit_value value = {
        .leader_epoch = -1, .commit_timestamp = g->shard->wall, .expire_timestamp = -1};
    if (o) {
        value.offset = o->offset < limit ? o->offset : limit;
        value.metadata = o->metadata.len > 0 ? arena_dup_slice(arena, o->metadata) : SLICE_LIT("");
        value.topic_id = o->topic_id;
        struct offset_origin origin = is_copy(o) ? (struct offset_origin){.copied = value.offset} : o->origin;
        kp_tag_add_offset_origin(&value.unknown_tags, origin, arena);
    }
    offsets_write(g, arena_dup_slice(arena, topic), index, o ? &value : NULL);
    journal_boundary(&g->shard->journal);
}

// ---- forks

void switched_offsets_limit(struct group *g)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&g->offsets, &at));) {
        const struct topic_offsets *t = slot->value;
        for (int32_t i = 0; i < t->count; i++) {
            const struct committed_offset *o = &t->items[i];
            log_offset fork =
                is_copy(o) ? mirrored_partition_in(g->shard->image, o->topic_id, o->partition).fork_offset
                           : -1;
            if (fork >= 0 && o->offset > fork && !offsets_are_pending(g, t->name, o->partition))
                set_back(g, t->name, o->partition, fork);
        }
    }
}

// ---- cuts

// After a promotion, clients bring along the epochs of the other site, which say nothing here.
bool switched_offsets_is_cut_off(const struct image *image, struct uuid topic, partition_id index,
                                 log_offset offset, leader_epoch epoch)
{
    struct mirrored_partition p = mirrored_partition_in(image, topic, index);
    if (p.mode != MIRROR_MODE_COPY || p.cut_kind == CUT_OF_RECOPY)
        return false;
    return epoch >= 0 && epoch < p.cut_epoch && offset > p.cut_offset;
}

// -1 unless the partition has become a copy since the commit, and keeps what lies beyond as a tail.
static log_offset new_cut(const struct image *before, const struct image *image,
                          const struct committed_offset *o)
{
    struct mirrored_partition p = mirrored_partition_in(image, o->topic_id, o->partition);
    if (p.mode != MIRROR_MODE_COPY || p.cut_kind != CUT_OF_TAIL)
        return -1;
    bool is_older = before ? mirrored_partition_in(before, o->topic_id, o->partition).mode != MIRROR_MODE_COPY
                           : o->epoch >= 0 && o->epoch < p.cut_epoch;
    return is_older ? p.cut_offset : -1;
}

static void cut_in(struct group *g, const struct hmap *topics, const struct image *before)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(topics, &at));) {
        const struct topic_offsets *t = slot->value;
        for (int32_t i = t->count - 1; i >= 0; i--) { // backwards: `t` is freed with its last offset
            const struct committed_offset *o = &t->items[i];
            log_offset cut = is_copy(o) ? -1 : new_cut(before, g->shard->image, o);
            if (cut < 0 || o->offset <= cut)
                continue;
            // An earlier coordinator may have outweighed an open transaction's offset already.
            const struct committed_offset *stored =
                offsets_find(hmap_get(&g->offsets, t->name), o->partition);
            if (before || !stored || stored->order <= o->order)
                set_back(g, t->name, o->partition, cut);
        }
    }
}

void switched_offsets_cut(struct group *g, const struct image *before)
{
    cut_in(g, &g->offsets, before);
    LIST_FOR_EACH(it, &g->pending)
    {
        cut_in(g, &LIST_ENTRY(it, struct pending_offsets, of_group)->topics, before);
    }
}
