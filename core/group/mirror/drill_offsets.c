// SPDX-License-Identifier: Apache-2.0
// The note of a commit in a drill, in big-endian numbers:
//
//    0 int32  the fork epoch of the drill
//    4 int64  the offset before it; -1 none
//   12 int64  `copied` of that offset's origin
//   20 int8   its `on_copy`
//   21        its metadata
#include "core/group/mirror/drill_offsets.h"

#include "core/base/bytes.h"
#include "core/metadata/mirror/mirrors.h"

enum { AT_EPOCH = 0, AT_OFFSET = 4, AT_COPIED = 12, AT_ON_COPY = 20, AT_METADATA = 21 };

// -1 if the partition is not in a drill.
static leader_epoch drill_of(const struct image *image, struct uuid topic, partition_id index)
{
    struct mirrored_topic origin;
    if (!mirrored_topic_of(image, topic, &origin) || origin.promotion != PROMOTION_DRILL)
        return -1;
    struct mirrored_partition p = mirrored_partition_of(image, topic, &origin, index);
    return p.fork_kind == FORK_OF_DRILL ? p.fork_epoch : -1;
}

static bool has_note(const struct committed_offset *o)
{
    return o && o->before_drill.len >= AT_METADATA;
}

static log_offset offset_before(const struct committed_offset *o)
{
    return has_note(o) ? (log_offset)bytes_load_be64(o->before_drill.data + AT_OFFSET) : o->offset;
}

struct slice drill_offsets_note(const struct image *image, struct uuid topic, partition_id index,
                                const struct committed_offset *stored, struct arena *arena)
{
    static const struct committed_offset none = {.offset = -1, .origin.copied = -1};
    leader_epoch drill = drill_of(image, topic, index);
    if (drill < 0)
        return SLICE_NULL;
    if (has_note(stored))
        return arena_dup_slice(arena, stored->before_drill);
    const struct committed_offset *o = stored ? stored : &none;
    uint8_t *note = arena_alloc(arena, AT_METADATA + o->metadata.len);
    bytes_store_be32(note + AT_EPOCH, (uint32_t)drill);
    bytes_store_be64(note + AT_OFFSET, (uint64_t)o->offset);
    bytes_store_be64(note + AT_COPIED, (uint64_t)o->origin.copied);
    note[AT_ON_COPY] = o->origin.on_copy;
    if (o->metadata.len > 0)
        memcpy(note + AT_METADATA, o->metadata.data, o->metadata.len);
    return slice_of(note, AT_METADATA + o->metadata.len);
}

bool drill_offsets_need(const struct group *g, struct slice topic, partition_id index)
{
    const struct committed_offset *o = offsets_find(hmap_get(&g->offsets, topic), index);
    return o && offset_before(o) >= 0 && drill_of(g->shard->image, o->topic_id, index) >= 0;
}

bool drill_offsets_need_any(const struct group *g)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&g->offsets, &at));) {
        const struct topic_offsets *t = slot->value;
        for (int32_t i = 0; i < t->count; i++)
            if (drill_offsets_need(g, t->name, t->items[i].partition))
                return true;
    }
    return false;
}

// ---- the end of a drill

// A new coordinator's image may be older than the drill.
static bool is_over(const struct image *image, const struct committed_offset *o)
{
    leader_epoch drill = (leader_epoch)bytes_load_be32(o->before_drill.data + AT_EPOCH);
    const struct image_partition *p = image_partition(image, o->topic_id, o->partition);
    return p && p->epoch >= drill && drill_of(image, o->topic_id, o->partition) != drill;
}

// The record also outweighs those of open transactions, which come before it.
static void take_back(struct group *g, struct slice topic, const struct committed_offset *o)
{
    struct arena *arena = &g->shard->scratch;
    struct slice note = arena_dup_slice(arena, o->before_drill);
    struct kp_offset_commit_value value = {.offset = offset_before(o),
                                           .leader_epoch = -1,
                                           .metadata =
                                               slice_of(note.data + AT_METADATA, note.len - AT_METADATA),
                                           .commit_timestamp = g->shard->wall,
                                           .expire_timestamp = -1,
                                           .topic_id = o->topic_id};
    struct offset_origin origin = {(log_offset)bytes_load_be64(note.data + AT_COPIED),
                                   note.data[AT_ON_COPY] != 0};
    kp_tag_add_offset_origin(&value.unknown_tags, origin, arena);
    offsets_write(g, topic, o->partition, value.offset >= 0 ? &value : NULL);
    journal_boundary(&g->shard->journal);
}

static void take_back_in(struct group *g, const struct hmap *topics)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(topics, &at));) {
        const struct topic_offsets *t = slot->value;
        for (int32_t i = t->count - 1; i >= 0; i--) { // backwards: `t` is freed with its last offset
            const struct committed_offset *o = &t->items[i];
            if (!has_note(o) || !is_over(g->shard->image, o))
                continue;
            const struct committed_offset *stored =
                offsets_find(hmap_get(&g->offsets, t->name), o->partition);
            if (!stored || stored->order <= o->order)
                take_back(g, arena_dup_slice(&g->shard->scratch, t->name), o);
        }
    }
}

void drill_offsets_take_back(struct group *g)
{
    take_back_in(g, &g->offsets);
    LIST_FOR_EACH(it, &g->pending)
    {
        take_back_in(g, &LIST_ENTRY(it, struct pending_offsets, of_group)->topics);
    }
}
