// SPDX-License-Identifier: Apache-2.0
// The rules of ownership.
#include "core/server/mirror/mirror_sync_owners.h"

static bool is_untouched_copy(const struct sync_offset *o)
{
    return !o->origin.on_copy && o->offset == o->origin.copied;
}

bool sync_offset_gives_way(const struct sync_offset *local, const struct sync_offset *source,
                           log_offset log_end, bool reversed)
{
    if (local->offset < 0 || is_untouched_copy(local))
        return true;
    bool came_from_here = reversed && is_untouched_copy(source);
    if (!local->origin.on_copy) // from the time when the topic could be written here
        return !came_from_here || source->offset == local->offset;
    if (local->age_ms < SYNC_READER_QUIET_MS)
        return false;
    if (source->offset == local->offset || local->offset > log_end)
        return true;
    // No reader is sent back.
    return !came_from_here && source->offset != local->origin.copied && source->offset > local->offset;
}

static struct slice own_text(struct seen_value v)
{
    return v.kind == SEEN_INHERITED ? SLICE_NULL : v.text;
}

bool sync_config_gives_way(struct seen_config now, struct seen_config before, bool source_first)
{
    bool source_changed = before.source.unsent || !slice_equal(now.source.text, before.source.text);
    if (before.local.kind == SEEN_OVERRIDE) // that setting is gone
        return true;
    if (!slice_equal(own_text(now.local), own_text(before.local)))
        return source_changed && source_first;
    if (source_changed)
        return true;
    // The source may have its own value only because it has copied what is inherited here.
    if (now.local.kind == SEEN_INHERITED && slice_equal(now.source.text, now.local.text))
        return now.source.kind != before.source.kind;
    // If they were equal and neither has changed, a default has.
    return slice_equal(before.source.text, before.local.text);
}

bool sync_config_is_unsent(struct seen_config now, struct seen_config before, bool reversed)
{
    if (slice_equal(now.source.text, now.local.text))
        return false;
    return slice_equal(now.local.text, before.local.text) ? before.local.unsent : reversed;
}
