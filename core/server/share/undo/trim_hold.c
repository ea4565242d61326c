// SPDX-License-Identifier: Apache-2.0
// A trim or a lowered retention takes records that a group has not finished, while the group's coordinator
// reads the stored start offset for the undo. If the new start were stored first, the undo would take those
// records for finished. So the write waits until the event has the group's position, or for
// POSITIONS_HOLD_MS. Ordinary retention has no event, and delays nothing.
#include "core/server/share/undo/trim_hold.h"

#include "core/controller/undo/positions.h"
#include "core/controller/undo/removal.h"
#include "core/server/partition/partition_query.h"
#include "core/server/share/share_partition_priv.h"

bool trim_holds_write(const struct share_partition *sp, const struct image *image)
{
    if (!share_partition__is_ready(sp) || sp->log_start <= sp->window.start)
        return false;
    const struct image_topic *t = image_topic(image, sp->key.topic_id);
    if (!t)
        return false;
    time_ms now = node_wall(sp->leader->broker->node);
    struct reported_trim trim = partition_reported_trim(sp->partition);
    bool is_event_coming = positions_are_held(trim.time, now), is_awaited = false;
    partition_id shard = positions_shard_of(image, sp->key.group);
    struct arena arena;
    arena_init(&arena);
    int32_t count = 0;
    const struct event *events = events_about(image, topic_name(t), &arena, &count);
    for (int32_t i = 0; i < count; i++) {
        const struct event *e = &events[i];
        if (e->type != EVENT_RECORDS_REMOVED || !uuid_equal(e->topic_id, sp->key.topic_id) ||
            !removal_is_of_present_round(image, e))
            continue;
        struct removed_ranges ranges = removal_of_partition(image, e->id, sp->key.partition).ranges;
        is_event_coming &= removed_ranges_next(&ranges, trim.to - 1) != trim.to - 1;
        is_awaited |= positions_await_share_groups(image, e, shard) &&
                      positions_are_held(positions_held_since(image, e->id), now);
    }
    arena_fini(&arena);
    return is_event_coming || is_awaited;
}
