// SPDX-License-Identifier: Apache-2.0
// Follows the history's events in the image, and turns offsets into positions and back.
#include "core/group/undo/offset_history.h"

#include "core/group/offsets.h"
#include "core/metadata/delta.h"

void offset_history_init(struct offset_history *h)
{
    list_init(&h->reports);
    hmap_init(&h->undos, HMAP_U64);
    hmap_init(&h->topics, HMAP_U64);
    hmap_init(&h->awaited, HMAP_UUID);
    hmap_init(&h->share_events, HMAP_U64);
}

void offset_history_fini(struct offset_history *h)
{
    history_reports_free(h);
    former_offsets_fini(h);
    topic_positions_fini(h);
    share_positions_fini(h);
}

static bool follow_event(struct shard *s, log_offset id)
{
    struct event e;
    bool exists = event_find(s->image, id, &e);
    former_offsets_follow(s, id, exists && e.type == EVENT_OFFSETS_CHANGED ? &e : NULL);
    return topic_positions_follow(s, id, exists && e.type != EVENT_OFFSETS_CHANGED ? &e : NULL);
}

static void follow_all(struct shard *s)
{
    int32_t count = 0;
    const struct event *events = events_list(s->image, &s->scratch, &count);
    topic_positions_collect(s, events, count);
    for (int32_t i = 0; i < count; i++)
        (void)follow_event(s, events[i].id);
}

bool offset_history_follow(struct shard *s, const struct image_delta *delta)
{
    if (!delta) {
        follow_all(s);
        return true;
    }
    const struct delta_config *first = delta->configs;
    struct event *added = NULL;
    int32_t count = 0;
    log_offset id;
    for (int64_t i = 0; i < delta->configs_count; i++) {
        if (first[i].before || !event_of_resource(first[i].type, first[i].name, &id))
            continue;
        if (!added)
            added = ARENA_ARRAY(&s->scratch, added, delta->configs_count - i);
        count += event_find(s->image, id, &added[count]);
    }
    topic_positions_collect(s, added, count);
    bool is_due = false;
    for (int64_t i = 0; i < delta->configs_count; i++)
        if (event_of_resource(first[i].type, first[i].name, &id))
            is_due |= follow_event(s, id);
    return is_due;
}

struct position offset_history_position(struct slice group, struct uuid topic, partition_id index,
                                        const struct committed_offset *o, struct arena *arena)
{
    return (struct position){.group = group,
                             .topic = topic,
                             .partition = index,
                             .exists = o != NULL,
                             .epoch = o ? o->epoch : -1,
                             .offset = o ? o->offset : -1,
                             .metadata = o && o->metadata.len > 0 ? arena_dup_slice(arena, o->metadata)
                                                                  : SLICE_LIT("")};
}

// Clients ignore a partition's leader until its epoch has reached the committed one.
static leader_epoch epoch_in(const struct image_topic *t, const struct position *p)
{
    const struct image_partition *partition = topic_partition(t, p->partition);
    return uuid_equal(p->topic, topic_id(t)) || (partition && p->epoch <= partition->epoch) ? p->epoch : -1;
}

void offset_history_put_back(struct group *g, const struct image_topic *t, const struct position *p)
{
    struct kp_offset_commit_value value = {.offset = p->offset,
                                           .leader_epoch = epoch_in(t, p),
                                           .metadata = p->metadata,
                                           .commit_timestamp = g->shard->wall,
                                           .expire_timestamp = -1,
                                           .topic_id = topic_id(t)};
    time_ms consumed_at = g->consumed_at;
    if (offsets_are_orphans(g, topic_name(t)))
        offsets_delete_topic(g, topic_name(t));
    offsets_write(g, topic_name(t), p->partition, p->exists ? &value : NULL);
    journal_boundary(&g->shard->journal);
    g->consumed_at = consumed_at;
}
